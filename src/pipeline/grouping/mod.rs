//! The aggregation groups: which alerts each group has, and when it is flushed.
//!
//! | file | job |
//! |---|---|
//! | `schedule`, `members`, `group` | the flush times, the alerts and the remaining state of one group |
//! | `account` | what the history needs to know of a member's current firing |
//! | `timers`, `finished`, `groups` | the timers, the resolved alerts that have left their groups, and all groups |
//! | `target`, `logs` | a group's integrations, and their entries in the notification log |
//! | `observer` | the callbacks through which `pipeline::report` learns of changes in a group |
//! | `joining` | decides whether one alert joins one group, and what that means for the group's flush times |
//! | `placement` | adds an alert to one group for each of its routes |
//! | `follow` | moves a group to the flush times of a peer's notification |
//! | `sweep` | removes resolved alerts, and then the group if it is empty |
//!
//! The folder uses these terms:
//!
//! * An alert is *only on disk* if it was loaded at the start, and no sender or peer has confirmed it since.
//! * An expired alert is *held* if its "resolved" is postponed, because this node may have missed a later post.
//! * A group *starts over* if it waits for `group_wait` again, like a new group. That happens where Alertmanager would
//!   have deleted the group and created another.
//! * A *tick* is the time for which a flush is scheduled.

pub(super) mod account;
pub(super) mod finished;
pub(super) mod follow;
pub(super) mod group;
pub(super) mod groups;
mod joining;
pub(super) mod logs;
pub(super) mod members;
pub(super) mod observer;
pub(super) mod placement;
pub(super) mod schedule;
pub(super) mod sweep;
pub(super) mod target;
pub(super) mod timers;
