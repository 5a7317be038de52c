//! What a node knows and shares with its peers: alerts ([`alert_store`]), silences ([`silence`]), and what each
//! receiver was notified of ([`nflog`]).
//!
//! Local changes leave through the [`outbox`]. [`replication`] merges the peers' records, and keeps alerts on disk.
//! Nothing here decides whether to notify.

pub mod alert_store;
pub mod nflog;
pub mod outbox;
pub mod replication;
pub mod silence;
