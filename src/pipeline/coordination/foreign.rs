//! Peers with another configuration. The same receiver may be somebody else there, so their alerts are not taken. That
//! is normal for the minute of a rolling change, and worth knowing otherwise.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::base::{clock::Clock, metrics::Metrics};

/// While alerts differ, a peer offers them at every comparison of state, which is more often than this.
const SHOWN_FOR: Duration = Duration::from_secs(90);

pub(super) struct Foreign {
    clock: Clock,
    metrics: Arc<Metrics>,
    /// When each last offered an alert.
    seen: Mutex<BTreeMap<String, Instant>>,
}

impl Foreign {
    pub fn new(clock: Clock, metrics: Arc<Metrics>) -> Self {
        Foreign { clock, metrics, seen: Mutex::default() }
    }

    /// An alert of `peer` was not taken.
    pub fn note(&self, peer: &str) {
        self.metrics.foreign_alerts_total.inc();

        let mut seen = self.seen.lock();
        let now = self.clock.monotonic();
        seen.retain(|_, at| now < *at + SHOWN_FOR);

        let is_new = seen.insert(peer.to_owned(), now).is_none();
        if is_new {
            tracing::warn!(
                component = "cluster",
                peer,
                "peer has another configuration; each node notifies only the alerts that are posted to it until both have the same file"
            );
        }
    }

    pub fn peers(&self) -> Vec<String> {
        let now = self.clock.monotonic();
        self.seen.lock().iter().filter(|(_, at)| now < **at + SHOWN_FOR).map(|(peer, _)| peer.clone()).collect()
    }
}
