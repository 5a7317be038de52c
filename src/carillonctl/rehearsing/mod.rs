//! The commands that try a configuration before it is deployed: `diff`, `preview` and `test`. They use rehearsals
//! (`app::rehearsal`), which run the real pipeline in virtual time and send nothing.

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
