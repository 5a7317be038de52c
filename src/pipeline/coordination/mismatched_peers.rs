//! Tracks the peers whose configuration differs from this node's. Their alerts are ignored, because a receiver of the
//! same name may be somebody else there. A mismatch is normal for a minute during a rolling change, and worth a warning
//! otherwise.

use std::{
    collections::BTreeMap,
    sync::{Arc, Once},
    time::Duration,
};

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::base::{clock::Clock, metrics::Metrics};

/// How long a peer is reported as having a different configuration, after this node last ignored one of its alerts for
/// that reason. The peer offers such alerts again at every comparison of state, which happens more often than this.
const SHOWN_FOR: Duration = Duration::from_secs(90);

pub(super) struct MismatchedPeers {
    clock: Clock,
    metrics: Arc<Metrics>,
    /// For each peer whose configuration differs from this node's, when it last offered an alert.
    offered_at: Mutex<BTreeMap<String, Instant>>,
    destination_logged: Once,
}

impl MismatchedPeers {
    pub fn new(clock: Clock, metrics: Arc<Metrics>) -> Self {
        MismatchedPeers { clock, metrics, offered_at: Mutex::default(), destination_logged: Once::new() }
    }

    /// Records that an alert from `peer` was ignored because its configuration differs. Logs a warning unless that is
    /// already known.
    pub fn note(&self, peer: &str) {
        self.metrics.foreign_alerts_total.inc();

        let mut offered_at = self.offered_at.lock();
        let now = self.clock.monotonic();
        offered_at.retain(|_, at| now < *at + SHOWN_FOR);

        let is_new = offered_at.insert(peer.to_owned(), now).is_none();
        if is_new {
            tracing::warn!(
                component = "cluster",
                peer,
                "peer has another configuration; each node notifies only the alerts that are posted to it until both have the same file"
            );
        }
    }

    /// Logs, once in the life of the process, that an alert from `peer` was ignored because its destination differs.
    /// That is no fault, since each site or node may have a URL of its own.
    pub fn note_destination(&self, peer: &str) {
        self.destination_logged.call_once(|| {
            tracing::info!(
                component = "cluster",
                peer,
                "peer has another URL or key in a receiver's file; while that lasts, neither node takes over the other's alerts that are routed to that receiver, not even for their other receivers"
            );
        });
    }

    pub fn peers(&self) -> Vec<String> {
        let now = self.clock.monotonic();
        self.offered_at.lock().iter().filter(|(_, at)| now < **at + SHOWN_FOR).map(|(peer, _)| peer.clone()).collect()
    }
}
