//! From a changed alert to a sent notification (docs/developing/notifying.md).
//!
//! An alert passes four folders, and none of them imports from a later one (`tests/modules.rs`):
//!
//! | folder | job |
//! |---|---|
//! | `routing` | finds the alert's routes |
//! | `grouping` | adds it to a group for each, and says when that group is flushed |
//! | `stages` | inhibit, mute, silence and dedup: what is due at a flush |
//! | `delivery` | wait and send: which node sends it, and when it is tried again |
//!
//! The other parts stand beside that way:
//!
//! | part | job |
//! |---|---|
//! | [`notify`] | the pure rules that the four apply |
//! | [`inhibit`] | inhibition rules, with an index of the alerts that inhibit |
//! | `views`, `report` | show groups to the API and the pages, and describe what was decided |
//! | [`dispatch`] | the tasks that drive the four, and their interface |
//! | [`intake`] | the one door: posted alerts, and those of peers, reach the disk, the peers and the dispatcher |
//! | [`coordination`] | carries questions, claims and records between this node and its peers |
//! | [`on_call`] | extends acknowledgements, continues recurring silences, watches expected alerts and receivers |
//!
//! A reason to hold a notification back belongs in `notify::mute` if people ask for it, and in `notify::decide` if the
//! nodes need it. `notify::floor` bounds the second kind, and `tests/simulation` compares both with a model of
//! Alertmanager.

pub mod coordination;
mod delivery;
pub mod dispatch;
mod grouping;
pub mod inhibit;
pub mod intake;
pub mod notify;
pub mod on_call;
mod parts;
mod report;
mod routing;
mod stages;
mod views;

pub use routing::tree::Router;
