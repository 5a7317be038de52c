//! The aggregation groups: which alerts each has, and when it is flushed.
//!
//! | file | job |
//! |---|---|
//! | `schedule`, `members`, `group` | the times and the alerts of one group |
//! | `timers`, `finished`, `groups` | all groups, their timers, and the alerts that have left them |
//! | `target`, `logs` | a group's integrations, and their log entries |
//! | `observer` | what the reports get to hear |
//! | `joining` | decides whether one alert joins one group, and as what |
//! | `placement` | adds an alert to one group for each of its routes |
//! | `follow` | moves a group to the flush times of a peer's message |
//! | `sweep` | removes resolved alerts, and the group with the last |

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
