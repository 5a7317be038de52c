//! The rules of notifying: what an integration has to be sent (is *due*), whether this node may send it now, and when
//! to retry.
//!
//! Delivery is level-triggered, so there is no queue of old messages. The group's unmuted alerts are compared with the
//! notification log, and the difference is due until some node has sent it. The rules are pure, and each file has one
//! topic:
//!
//! * [`mute`]: inhibition, active time, mute time and silences;
//! * `snapshot`: one alert at one flush, and how it was last notified;
//! * [`dedup`]: the comparison with the log, and the notification's reason;
//! * [`undelivered`]: the firing alerts that stay due during the retries of their flush, even if they resolve;
//! * [`decide`](mod@decide): whether to skip, wait, ask the peers, or send;
//! * [`migration`]: how Alertmanagers in the cluster change this node's wait;
//! * [`grid`]: arithmetic on flush times;
//! * [`send_deadline`]: the time at which this node stops waiting for its peers and sends;
//! * [`retry`]: backoff, timeouts and the counting of failures;
//! * [`limiter`]: each integration's share of memory and attempts;
//! * [`failed_jobs`]: which retries come early, and which take turns.
//!
//! [`peer`] is the interface to the cluster. `grouping`, `stages` and `delivery` apply these rules. Nothing here
//! depends on gossip, HTTP routes or disks.

pub mod decide;
pub mod dedup;
pub mod failed_jobs;
pub mod grid;
pub mod integration;
pub mod limiter;
pub mod migration;
pub mod mute;
pub mod peer;
pub mod retry;
pub mod send_deadline;
mod snapshot;
pub mod undelivered;

pub use crate::integrations::{
    BodySent, Degradations, FailureReason, Notification, Notifier, NotifyError, NotifyFuture, Progress, Reason,
    Receipt, ReceiverData, ReceiverValue,
};
pub use integration::Integration;
pub use peer::Peer;
