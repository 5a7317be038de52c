//! Defines the sections of the configuration file other than integrations: their keys, their defaults, and the checks
//! that involve only one section. Keys are declared in the order in which the API shows them.

pub mod observe;
pub mod route;
pub mod top;

use crate::net::settings::{http, required, required_as};
