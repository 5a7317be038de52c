//! The commands that try a configuration before it is deployed, on the real pipeline (`app::rehearsal`).

pub(super) mod destinations;
pub(super) mod diff;
pub(super) mod effects;
pub(super) mod preview;
pub(super) mod renames;
mod rendered;
mod settings;
pub(super) mod test;
pub(super) mod unsendable;
pub(super) mod wording;
