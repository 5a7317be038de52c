//! Records of what has happened, for people and for other programs. No notification depends on them.
//!
//! [`decision_log`] records what was notified or not, and why. [`merged`] combines the decision logs of all nodes into
//! one history, for the web UI and for reports. [`event_recorder`] writes Alertmanager's events to files, webhooks and
//! Kafka. [`shadow`] compares the notifications of an Alertmanager with those that a shadow node beside it would have
//! sent.

pub mod decision_log;
pub mod event_recorder;
pub mod merged;
pub mod shadow;
