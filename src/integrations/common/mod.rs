//! The code that integrations share: inheritance from `global`, rendering, length limits, JSON and HTTP requests.

pub mod address;
pub mod choice;
pub mod http_status;
pub mod inherit;
pub mod json;
pub mod limit;
pub mod markup;
pub mod message;
pub mod payload;
pub mod sender;
pub mod shorten;
pub mod substitute;
pub mod text;
