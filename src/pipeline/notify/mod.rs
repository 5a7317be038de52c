//! The rules of notifying: what is due for an integration, whether this node may send it now, and when to retry.
//!
//! Delivery is level-triggered, so there is no queue of old messages. The group's unmuted alerts are compared with the
//! notification log, and the difference is due until some node has sent it. The rules are pure, one file each:
//!
//! * [`mute`]: inhibition, active time, mute time and silences;
//! * `fact`: what a receiver was told of one alert;
//! * [`due`]: the difference, and the notification's reason;
//! * [`owed`]: the firings that stay due through the retries of their flush;
//! * [`decide`](mod@decide): skip, wait, ask the peers, or send;
//! * [`migration`]: how Alertmanagers in the cluster change that;
//! * [`grid`]: the times of flushes;
//! * [`floor`]: when it is sent whatever else says wait;
//! * [`retry`]: back-off, time limits and the counting of failures;
//! * [`lanes`]: how many attempts may run at once.
//!
//! [`peer`] is the interface to the cluster. `grouping`, `stages` and `delivery` apply these rules.
//! Nothing here knows gossip, HTTP routes or disks.

pub mod decide;
pub mod due;
mod fact;
pub mod floor;
pub mod grid;
pub mod integration;
pub mod lanes;
pub mod migration;
pub mod mute;
pub mod owed;
pub mod peer;
pub mod retry;

pub use crate::integrations::{
    FailureReason, Faults, HandedOver, Notification, Notifier, NotifyError, NotifyFuture, Progress, Reason, Receipt,
    ReceiverData, ReceiverValue,
};
pub use integration::Integration;
pub use peer::Peer;
