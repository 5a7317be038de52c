//! Senders that are no nodes of this cluster: what the log says of them.

use std::{collections::BTreeMap, net::SocketAddr, time::Duration};

use parking_lot::Mutex;
use tokio::time::Instant;

/// A node with a wrong setting calls again and again.
const AGAIN_AFTER: Duration = Duration::from_hours(1);

/// When each reason was told last.
#[derive(Debug, Default)]
pub(super) struct Strangers(Mutex<BTreeMap<&'static str, Instant>>);

impl Strangers {
    /// `from` was refused, `reason` being the label of the metric: a line, unless there was one of that kind lately.
    pub fn log(&self, reason: &'static str, from: SocketAddr, now: Instant) {
        let mut logged = self.0.lock();
        if logged.get(reason).is_some_and(|last| now.saturating_duration_since(*last) < AGAIN_AFTER) {
            return;
        }
        logged.insert(reason, now);
        tracing::warn!(component = "cluster", from = %from.ip(), reason, "refused: {}", explained(reason));
    }
}

fn explained(reason: &str) -> &'static str {
    match reason {
        "seal" => "it has another --cluster.secret-file, or none",
        "label" => "it has another --cluster.label",
        "tls" => "its --cluster.tls-config does not fit ours",
        "version" => "its release is too old or too new",
        _ => "it is no node of this program: an Alertmanager, or a port scan",
    }
}
