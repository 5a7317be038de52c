//! Throttles the log lines about a failing integration: the first failure is logged at once, and later ones are summed
//! up in one line a minute. Pure.

use std::{collections::HashMap, time::Duration};

use tokio::time::Instant;

use crate::pipeline::notify::limiter::IntegrationKey;

const INTERVAL: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(super) struct Throttle(HashMap<IntegrationKey, Streak>);

struct Streak {
    since: Instant,
    logged_at: Instant,
    /// The number of this integration's failures since one was last logged.
    unlogged: u64,
}

impl Throttle {
    /// Counts a failure. Returns the number of failures to report if a line should be logged now, and otherwise `None`.
    pub fn add(&mut self, integration_key: &IntegrationKey, now: Instant) -> Option<u64> {
        let Some(streak) = self.0.get_mut(integration_key) else {
            self.0.insert(integration_key.clone(), Streak { since: now, logged_at: now, unlogged: 0 });
            return Some(1);
        };

        streak.unlogged += 1;
        if now < streak.logged_at + INTERVAL {
            return None;
        }

        streak.logged_at = now;
        Some(std::mem::take(&mut streak.unlogged))
    }

    /// Notes a successful delivery to an integration. If its recovery should be logged now, returns how long it had
    /// been failing.
    ///
    /// A recovery counts only when the last line is a minute old. Otherwise a receiver that refuses some messages would
    /// cause a line for each one that it accepts.
    pub fn end(&mut self, integration_key: &IntegrationKey, now: Instant) -> Option<Duration> {
        if self.0.is_empty() {
            return None;
        }

        let Streak { since, logged_at, .. } = *self.0.get(integration_key)?;
        if now < logged_at + INTERVAL {
            return None;
        }

        self.0.remove(integration_key);
        Some(now.saturating_duration_since(since))
    }

    /// Forgets the integrations for which no failure was logged in the last ten minutes.
    pub fn sweep(&mut self, now: Instant) {
        self.0.retain(|_, streak| now < streak.logged_at + 10 * INTERVAL);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_receiver_that_keeps_failing_is_logged_once_a_minute() {
        let integration_key = IntegrationKey { receiver: "team".into(), kind: "webhook", index: 0 };
        let start = crate::base::clock::Clock::system().monotonic();
        let mut throttle = Throttle::default();
        let lines: Vec<u64> =
            (0..150).filter_map(|s| throttle.add(&integration_key, start + Duration::from_secs(s))).collect();
        assert_eq!(lines, [1, 60, 60]);

        let at = |seconds| start + Duration::from_secs(seconds);
        assert_eq!(throttle.end(&integration_key, at(150)), None, "the last line is young");
        assert_eq!(throttle.end(&integration_key, at(200)), Some(Duration::from_secs(200)));
        assert_eq!(throttle.add(&integration_key, at(201)), Some(1));
    }
}
