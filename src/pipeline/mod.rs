//! The notification pipeline: from a changed alert to a sent notification (docs/developing/notifying.md).
//!
//! # Alertmanager's stages
//!
//! The stages are listed in Alertmanager's order. The paths are relative to this folder.
//!
//! | stage | files |
//! |---|---|
//! | `GossipSettle` | `coordination/gate.rs`, awaited in `delivery/wait.rs` |
//! | `Inhibit` | `inhibit/mod.rs`, applied in `notify/mute.rs`, which `stages/mute.rs` calls for each alert |
//! | `TimeActive`, `TimeMute` | `notify/mute.rs`, called by `stages/mute.rs` |
//! | `Silence` | `notify/mute.rs`, called by `stages/mute.rs`; the silences are in `src/state/silence` |
//! | `Wait` | `delivery/wait.rs`, with the rules in `notify/decide.rs` |
//! | `Dedup` | `notify/dedup.rs`, called by `stages/content.rs` |
//! | `Retry` | `delivery/queue.rs` and `delivery/state.rs`, with the backoff in `notify/retry.rs` |
//! | `SetNotifies` | `dispatch/attempt.rs`, which calls `Nflog::record` |
//! | gossip of the log | `Nflog::put` queues, `coordination/publish.rs` sends, `coordination/records.rs` merges |
//!
//! Unlike Alertmanager, Carillon runs `Dedup` before `Wait` too, so that a group with nothing to send needs no task.
//! The stages that mute and `Dedup` run again after each wait and before each retry. The request itself is made in
//! `delivery/send.rs`.
//!
//! # Folders
//!
//! An alert passes through four folders, and none of them imports from a later one (`tests/modules.rs`):
//!
//! | folder | job |
//! |---|---|
//! | `routing` | finds the alert's routes |
//! | `grouping` | adds the alert to one group for each route, and schedules the group's flushes |
//! | `stages` | inhibit, mute, silence and dedup: finds what a flush has to send |
//! | `delivery` | wait and send: decides which node sends a notification, and when it is retried |
//!
//! The other modules support or drive those four:
//!
//! | module | job |
//! |---|---|
//! | [`notify`] | the pure rules that the four folders apply |
//! | [`inhibit`] | inhibition rules, with an index of their source alerts |
//! | `views`, `report` | show groups to the API and the web pages, and describe what was decided |
//! | [`dispatch`] | the tasks that drive the four folders, and their public interface |
//! | [`intake`] | passes changed alerts, from senders or peers, to the disk, the peers and the dispatcher |
//! | [`coordination`] | exchanges records with the peers, and agrees with them on which node sends |
//! | [`on_call`] | extends acknowledgements, continues recurring silences, watches expected alerts and receivers |
//!
//! A new reason to delay a notification belongs in `notify::mute` if users configure it, and in `notify::decide` if the
//! nodes need it to coordinate. `notify::send_deadline` limits delays of the second kind. `tests/simulation` compares
//! both kinds with a model of Alertmanager.
//!
//! # Terms
//!
//! * A *key* is a group, its receiver and one of the receiver's integrations. The notification log has one entry for
//!   each key.
//! * A *firing* is one span of an alert, from its start to its resolution (its *end*).
//! * A notification is *due* if the dedup stage finds that it has to be sent.
//! * A *delivery* consists of all *attempts* to send one due notification.
//! * A *claim* is a node's announcement to its peers that it is about to send, or is sending, for a key.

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
