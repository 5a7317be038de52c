//! The blocks of the file other than integrations: their keys in the order of a dump, their defaults, and the checks
//! that need only the block itself.

pub mod observe;
pub mod route;
pub mod top;

use crate::net::settings::{http, required, required_as};
