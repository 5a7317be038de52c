//! Rate-limited logging of traffic from outside the cluster.

use std::{collections::BTreeMap, net::SocketAddr, time::Duration};

use parking_lot::Mutex;
use tokio::time::Instant;

/// The minimum time between two warnings about rejected traffic that give the same explanation. A misconfigured node
/// retries forever, and would otherwise flood the log.
const AGAIN_AFTER: Duration = Duration::from_hours(1);

/// Logs warnings about traffic that is rejected as not from this cluster. It remembers when each explanation was last
/// logged, to limit the rate.
#[derive(Debug, Default)]
pub(super) struct RejectedTrafficLog(Mutex<BTreeMap<&'static str, Instant>>);

impl RejectedTrafficLog {
    /// Logs that traffic from `from` was rejected, at most once an hour per reason. `reason` is a value of the label of
    /// `alertmanager_cluster_strangers_total`.
    pub fn log(&self, reason: &'static str, from: SocketAddr, now: Instant) {
        self.log_once(reason, explained(reason), from, now);
    }

    /// Logs that an Alertmanager tried to join although the cluster uses `--cluster.secret-file`.
    pub fn log_alertmanager(&self, from: SocketAddr, now: Instant) {
        let why = "the sender is an Alertmanager, which cannot join a cluster with --cluster.secret-file; set that flag \
                   only after the last Alertmanager is replaced";
        self.log_once("foreign", why, from, now);
    }

    fn log_once(&self, reason: &str, why: &'static str, from: SocketAddr, now: Instant) {
        let mut logged = self.0.lock();
        if logged.get(why).is_some_and(|last| now.saturating_duration_since(*last) < AGAIN_AFTER) {
            return;
        }

        logged.insert(why, now);
        tracing::warn!(component = "cluster", from = %from.ip(), reason, "rejected cluster traffic: {why}");
    }
}

fn explained(reason: &str) -> &'static str {
    match reason {
        "seal" => {
            "the sender has a different --cluster.secret-file, or none; a secret is added, changed or removed in \
                   three steps (docs/cluster.md)"
        }
        "label" => "the sender has a different --cluster.label",
        "tls" => "the sender's --cluster.tls-config does not match",
        "version" => "the sender's release is too old or too new",
        _ => "the sender is neither Carillon nor Alertmanager (perhaps a port scan), or only the sender uses TLS",
    }
}
