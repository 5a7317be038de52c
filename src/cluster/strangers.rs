//! Rate-limited logging of traffic from outside the cluster.

use std::{collections::BTreeMap, net::SocketAddr, time::Duration};

use parking_lot::Mutex;
use tokio::time::Instant;

/// A misconfigured node retries forever.
const AGAIN_AFTER: Duration = Duration::from_hours(1);

/// When each reason was last logged.
#[derive(Debug, Default)]
pub(super) struct Strangers(Mutex<BTreeMap<&'static str, Instant>>);

impl Strangers {
    /// `reason` is the label of `alertmanager_cluster_strangers_total`.
    pub fn log(&self, reason: &'static str, from: SocketAddr, now: Instant) {
        let mut logged = self.0.lock();
        if logged.get(reason).is_some_and(|last| now.saturating_duration_since(*last) < AGAIN_AFTER) {
            return;
        }
        logged.insert(reason, now);
        tracing::warn!(component = "cluster", from = %from.ip(), reason, "rejected cluster traffic: {}", explained(reason));
    }
}

fn explained(reason: &str) -> &'static str {
    match reason {
        "seal" => "the sender has a different --cluster.secret-file, or none",
        "label" => "the sender has a different --cluster.label",
        "tls" => "the sender's --cluster.tls-config does not match",
        "version" => "the sender's release is too old or too new",
        _ => "the sender is not Carillon (perhaps Alertmanager or a port scan)",
    }
}
