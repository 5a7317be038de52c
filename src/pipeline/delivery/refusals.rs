//! Remembers recent permanent failures of notifications (*refusals*), such as for a revoked token, so that the web
//! pages can show them. Such a notification leaves the queue, so nothing else remembers it. No decision depends on
//! these records.

use std::{collections::HashMap, time::Duration};

use tokio::time::Instant;

use super::state::DeliveryStatus;
use crate::{
    base::clock::{Time, delta},
    state::nflog::LogKey,
};

/// The maximum number of notifications whose permanent failure is remembered.
const KEYS_MAX: usize = 4_096;
/// A notification's permanent failure is remembered for `group_interval` plus this margin. The margin gives the next
/// flush's attempt time to finish.
const MARGIN: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(crate) struct Refusals(HashMap<LogKey, Refusal>);

struct Refusal {
    since: Instant,
    /// When this permanent failure is forgotten. If the notification is still needed, the next flush tries again before
    /// then.
    until: Instant,
    count: u32,
    error: String,
    /// When the group was last notified successfully, copied from the notification log at the time of this failure. If
    /// the log later shows another time, some node or Alertmanager has succeeded since.
    notified_at: Option<Time>,
}

impl Refusals {
    /// Records a permanent failure for `key`. Returns `false` if it is dropped because `KEYS_MAX` is reached.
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

    /// Forgets the failures that have expired, and those of notifications that have been delivered since. `notified_at`
    /// looks up the time of the last success in the notification log.
    pub fn prune(&mut self, now: Instant, notified_at: impl Fn(&LogKey) -> Option<Time>) {
        self.0.retain(|key, refusal| refusal.until > now && refusal.notified_at == notified_at(key));
    }

    /// Returns each remembered failure as a status for display. `now` and `instant` are the current time on the wall
    /// clock and on the monotonic clock.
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
