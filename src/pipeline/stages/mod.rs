//! The stages that decide what a message contains, in their order:
//!
//! | stage | question | file | rules |
//! |---|---|---|---|
//! | inhibit | Does another alert inhibit this one? | `mute` | `pipeline::inhibit` |
//! | mute | Does a time interval mute the route? | `mute` | `notify::mute` |
//! | silence | Does a silence match? | `mute` | `state::silence` |
//! | dedup | Do the alerts differ from the last message? | `content` | `notify::dedup` |
//!
//! Each flush runs these stages itself, so a group with nothing to send needs no task. The wait and send stages follow
//! in `delivery`, which runs these stages again after each wait. `between_flushes` has the extra rules for those runs.

pub(crate) mod between_flushes;
pub(super) mod content;
pub(super) mod mute;
