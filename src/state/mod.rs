//! The state that a node keeps and shares with its peers: alerts ([`alert_store`]), silences ([`silence`]), and the
//! notification log ([`nflog`]).
//!
//! Local changes go to the peers through the [`outbox`]. [`replication`] merges the peers' records, and keeps alerts on
//! disk. Nothing here decides whether to notify.

pub mod alert_store;
pub mod nflog;
pub mod outbox;
pub mod replication;
pub mod silence;
