//! Recent permanent failures, such as a revoked token. They end their delivery, so they are remembered here for the
//! web pages. No decision depends on them.

use std::{collections::HashMap, time::Duration};

use tokio::time::Instant;

use super::state::DeliveryStatus;
use crate::{
    base::clock::{Time, delta},
    state::nflog::LogKey,
};

/// Further refusals are not remembered.
const KEYS_MAX: usize = 4_096;
/// Allows for the time that the next attempt takes.
const MARGIN: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(crate) struct Refusals(HashMap<LogKey, Refusal>);

struct Refusal {
    since: Instant,
    /// The next flush tries again before this, if the notification is still due.
    until: Instant,
    count: u32,
    error: String,
    /// The time of the last notification. It changes when any node succeeds, an Alertmanager too.
    notified_at: Option<Time>,
}

impl Refusals {
    /// Returns false at the limit.
    pub fn add(
        &mut self,
        key: &LogKey,
        error: String,
        notified_at: Option<Time>,
        group_interval: Duration,
        now: Instant,
    ) -> bool {
        let earlier = self.0.remove(key).filter(|earlier| earlier.until > now && earlier.notified_at == notified_at);
        if self.0.len() >= KEYS_MAX {
            return false;
        }

        let since = earlier.as_ref().map_or(now, |earlier| earlier.since);
        let count = earlier.map_or(1, |earlier| earlier.count.saturating_add(1));
        let until = now + group_interval + MARGIN;
        self.0.insert(key.clone(), Refusal { since, until, count, error, notified_at });
        true
    }

    /// Forgets notifications that have been delivered or are no longer tried.
    pub fn prune(&mut self, now: Instant, notified_at: impl Fn(&LogKey) -> Option<Time>) {
        self.0.retain(|key, refusal| refusal.until > now && refusal.notified_at == notified_at(key));
    }

    /// `now` and `instant` are the same moment on the two clocks.
    pub fn statuses(&self, now: Time, instant: Instant) -> impl Iterator<Item = (LogKey, DeliveryStatus)> {
        self.0.iter().map(move |(key, refusal)| {
            let status = DeliveryStatus {
                since: now - delta(instant.saturating_duration_since(refusal.since)),
                failures: refusal.count,
                error: Some(refusal.error.clone()),
                next_try: None,
                is_running: false,
            };
            (key.clone(), status)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[allow(clippy::disallowed_methods, reason = "any instant will do")]
    fn refusals_are_counted_limited_and_forgotten() {
        let key = |n: usize| LogKey {
            group_key: n.to_string().into(),
            receiver: "r".into(),
            integration: "webhook".into(),
            index: 0,
        };
        let mut refusals = Refusals::default();
        let start = Instant::now();
        let interval = Duration::from_secs(300);

        let mut add = |n, now| refusals.add(&key(n), "401".into(), None, interval, now);
        assert!((0..KEYS_MAX).all(|n| add(n, start)) && !add(KEYS_MAX, start));
        assert!(add(0, start + interval) && add(1, start + interval));

        let now = Time::UNIX_EPOCH + delta(interval + MARGIN);
        let instant = start + interval + MARGIN;
        refusals.prune(instant, |delivered| (*delivered == key(1)).then_some(now));
        let left: Vec<_> = refusals.statuses(now, instant).map(|(key, s)| (key, s.since, s.failures)).collect();
        assert_eq!(left, [(key(0), Time::UNIX_EPOCH, 2)]);
    }
}
