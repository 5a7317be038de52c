//! The history of alerts and notifications, kept for users and for other programs. Sending notifications never depends
//! on it.
//!
//! [`decision_log`] records what was notified or not, and why. [`merged`] combines the decision logs of all nodes into
//! one history, for the web UI and for reports. [`event_recorder`] writes Alertmanager's events to files, webhooks and
//! Kafka. [`shadow`] compares the notifications of a running Alertmanager with those that Carillon would have sent.

pub mod decision_log;
pub mod event_recorder;
pub mod merged;
pub mod shadow;
