//! Logs failed TLS handshakes, with a rate limit on the warnings.

use std::{collections::BTreeMap, io, net::IpAddr, time::Duration};

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::base::clock::Clock;

/// The minimum time between two warnings about the same peer and reason. A peer with the wrong certificate retries for
/// ever.
const AGAIN_AFTER: Duration = Duration::from_mins(10);
/// The maximum number of warnings within [`AGAIN_AFTER`], over all peers.
const WARNINGS_MAX: usize = 32;

/// A rate-limited log of failed TLS handshakes. It remembers when it last warned about each peer and reason.
#[derive(Debug, Default)]
pub struct RefusalLog(Mutex<BTreeMap<(IpAddr, String), Instant>>);

impl RefusalLog {
    /// Logs a failed TLS handshake with `peer`. It is a warning if one side rejected the other, and that was not logged
    /// recently. Repeats, and connections that merely close, as health checks do, are logged at level `debug`.
    pub fn log(&self, component: &'static str, peer: IpAddr, error: &io::Error) {
        let peer = peer.to_canonical();
        if error.kind() == io::ErrorKind::InvalidData && self.is_due(peer, error.to_string()) {
            tracing::warn!(component, %peer, err = %error, "TLS handshake error");
        } else {
            tracing::debug!(component, %peer, err = %error, "TLS handshake error");
        }
    }

    fn is_due(&self, peer: IpAddr, reason: String) -> bool {
        let now = Clock::system().monotonic();
        let key = (peer, reason);
        let mut warned = self.0.lock();
        warned.retain(|_, at| now.saturating_duration_since(*at) < AGAIN_AFTER);

        let is_due = warned.len() < WARNINGS_MAX && !warned.contains_key(&key);
        if is_due {
            warned.insert(key, now);
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn warnings_are_limited_for_each_peer_and_reason_and_in_all() {
        let refusals = RefusalLog::default();
        let is_due = |host: u8, reason: &str| refusals.is_due([10, 0, 0, host].into(), reason.to_owned());
        assert_eq!([is_due(0, "a"), is_due(0, "a"), is_due(0, "b"), is_due(1, "a")], [true, false, true, true]);
        assert_eq!((2..200).filter(|host| is_due(*host, "a")).count(), WARNINGS_MAX - 3);

        tokio::time::advance(AGAIN_AFTER).await;
        assert!(is_due(0, "a"));
    }
}
