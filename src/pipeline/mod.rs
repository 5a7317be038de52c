//! From a changed alert to a sent notification (docs/developing/notifying.md).
//!
//! | part | job |
//! |---|---|
//! | [`intake`] | the one door: posted alerts, and those of peers, reach the disk, the peers and the groups |
//! | [`dispatch`] | routes, groups and their timers. `dispatch::arbiter` takes one notification from due to sent |
//! | [`notify`] | the rules that `dispatch` applies: what is muted, what is due, whose turn it is, when to retry |
//! | [`inhibit`] | inhibition rules, with an index of the alerts that inhibit |
//! | [`coordination`] | carries questions, claims and records between this node and its peers |
//! | [`on_call`] | extends acknowledgements, continues recurring silences, watches expected alerts |
//!
//! A reason to hold a notification back belongs in `notify::mute` if people ask for it, and in `notify::decide` if the nodes
//! need it. `notify::floor` bounds the second kind, and `tests/simulation` compares both with a model of Alertmanager.

pub mod coordination;
pub mod dispatch;
pub mod inhibit;
pub mod intake;
pub mod notify;
pub mod on_call;
