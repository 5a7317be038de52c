//! The code shared by all forms and buttons that change silences: choosing matchers, saving, and confirming the change.
//!
//! A form may arrive twice, and at two nodes. No node remembers it. Instead, a new silence gets its id from the form
//! (`saving`), and a button that changes times says which times it was shown with (`shared::former`).

pub(super) mod done;
pub(super) mod group_scopes;
pub(super) mod heartbeats;
pub(super) mod lines;
pub(super) mod reschedule;
pub(super) mod saving;
pub(super) mod selection;
pub(super) mod sight;
pub(super) mod successor;
pub(super) mod twins;
