//! The stages that decide what a message has, in their order:
//!
//! | stage | question | file | rules |
//! |---|---|---|---|
//! | inhibit | Does another alert keep this one back? | `mute` | `pipeline::inhibit` |
//! | mute | Does a time interval mute the route? | `mute` | `notify::mute` |
//! | silence | Does a silence match? | `mute` | `state::silence` |
//! | dedup | Does the last message lack something? | `content` | `notify::due` |
//!
//! Each flush runs them, so a group with nothing due costs no task. The stages wait and send follow in `delivery`,
//! which runs these again after each wait.

pub(super) mod content;
pub(super) mod mute;
pub(crate) mod retried;
