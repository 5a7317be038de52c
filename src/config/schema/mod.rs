//! The file as it is written: one structure for each of its maps, with keys in the order of a dump,
//! defaults, and the checks that need nothing but the structure itself.
//!
//! What one part takes from another (globals, names that must exist) is [`super::inherit`]'s business.

pub mod chat;
pub mod mail;
pub mod observe;
pub mod paging;
pub mod route;
pub mod top;

use crate::settings::{at_most_one, exactly_one, http, required};

/// A call of a shipped template with the notification as its data.
macro_rules! shipped {
    ($name:literal) => {
        concat!("{{ template \"", $name, "\" . }}").to_owned()
    };
}

pub(crate) use shipped;
