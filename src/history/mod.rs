//! What has happened. Nothing is decided from it.
//!
//! [`decision_log`] records what was notified or not, and why, for the Why page. [`event_recorder`] writes Alertmanager's
//! events to files, webhooks and Kafka.

pub mod account;
pub mod decision_log;
pub mod event_recorder;
