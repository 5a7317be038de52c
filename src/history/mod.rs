//! What has happened. Nothing is decided from it.
//!
//! [`decision_log`] records what was notified or not, and why. [`account`] tells the records of all nodes as one past,
//! for pages and reports. [`event_recorder`] writes Alertmanager's events to files, webhooks and Kafka. [`shadow`]
//! compares a shadow's notifications with those of its Alertmanager.

pub mod account;
pub mod decision_log;
pub mod event_recorder;
pub mod shadow;
