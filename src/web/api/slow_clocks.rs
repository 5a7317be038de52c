//! Notices a sender whose clock is so far behind that its firing alerts have ended when they arrive.
//!
//! Such a sender moves `endsAt` forward with each post. A sender that repeats a resolution does not.

use std::collections::HashMap;

use chrono::TimeDelta;
use parking_lot::Mutex;

use crate::{
    alert::{Fingerprint, Posted},
    base::clock::Time,
    go::url::Parts,
};

/// How long after its `endsAt` an alert must arrive to raise the suspicion that its sender's clock is behind.
const LATE: TimeDelta = TimeDelta::minutes(1);
/// How often an alert's `endsAt` must move forward, while still in the past, before a warning says that its sender's
/// clock is behind. Once is not enough, because two Prometheus servers resolve an alert one after the other.
const ADVANCES_MIN: u8 = 2;
/// How long evidence is collected that a sender's clock is behind, namely alerts that have already ended when they
/// arrive. The evidence is then discarded. At most one warning is logged in this time.
const WINDOW: TimeDelta = TimeDelta::minutes(10);
const WATCHED_MAX: usize = 1024;

#[derive(Default)]
pub(super) struct SlowClocks(Mutex<Window>);

#[derive(Default)]
struct Window {
    since: Time,
    has_warned: bool,
    /// For up to [`WATCHED_MAX`] alerts that arrived more than [`LATE`] after their end: each alert's latest `endsAt`,
    /// and how often that has moved forward. The key is the fingerprint and `startsAt`.
    ends: HashMap<(Fingerprint, Time), (Time, u8)>,
}

impl SlowClocks {
    pub fn warn_of(&self, batch: &[Posted<'_>], now: Time) {
        let Some(alert) = self.find(batch, now) else { return };

        let host = Parts::split(&alert.generator_url).host.unwrap_or_default();
        tracing::warn!(
            component = "api",
            alertname = format!("{:.200}", alert.name()),
            sender = format!("{host:.200}"),
            ended_seconds_ago = (now - alert.ends_at).num_seconds(),
            "a sender's clock seems to be behind: its alerts have ended when they arrive, although their end keeps advancing"
        );
    }

    /// Returns an alert of `batch` whose `endsAt` keeps advancing although it is in the past, the sign of a slow clock.
    /// `None` if there is no such alert, or if one was already returned within the last [`WINDOW`].
    fn find<'b, 'p>(&self, batch: &'b [Posted<'p>], now: Time) -> Option<&'b Posted<'p>> {
        let latest_end = now - LATE;
        let mut late = batch.iter().filter(|alert| alert.ends_at < latest_end).peekable();
        late.peek()?;

        let mut window = self.0.lock();
        if (now - window.since).abs() >= WINDOW {
            *window = Window { since: now, ..Window::default() };
        }
        if window.has_warned {
            return None;
        }

        let found = late.find(|alert| window.count_advances(alert) >= ADVANCES_MIN)?;
        *window = Window { since: now, has_warned: true, ends: HashMap::new() };
        Some(found)
    }
}

impl Window {
    fn count_advances(&mut self, alert: &Posted<'_>) -> u8 {
        let firing = (alert.fingerprint, alert.starts_at);
        if self.ends.len() >= WATCHED_MAX && !self.ends.contains_key(&firing) {
            return 0;
        }

        let (end, advances) = self.ends.entry(firing).or_insert((alert.ends_at, 0));
        if alert.ends_at > *end {
            *end = alert.ends_at;
            *advances += 1;
        }
        *advances
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::alert::Zones;

    /// Posts an alert once a minute for 30 minutes, and returns the minutes that cause a warning. `times` maps the
    /// current minute to the alert's start and end.
    fn warnings(times: impl Fn(i64) -> (i64, i64)) -> Vec<i64> {
        let at = |minute: i64| Time::UNIX_EPOCH + TimeDelta::days(1) + TimeDelta::minutes(minute);
        let clocks = SlowClocks::default();

        let warns = |minute: &i64| {
            let (start, end) = times(*minute);
            let alert = Posted {
                fingerprint: Fingerprint(1),
                labels: Vec::new(),
                annotations: Vec::new(),
                generator_url: "".into(),
                starts_at: at(start),
                ends_at: at(end),
                timeout: false,
                start_given: true,
                zones: Zones::default(),
            };
            clocks.find(&[alert], at(*minute)).is_some()
        };
        (0..30).filter(warns).collect()
    }

    #[test]
    fn an_end_that_advances_in_the_past_causes_few_warnings() {
        assert_eq!(warnings(|minute| (-6, minute - 2)), [2, 14, 26]);
    }

    #[test]
    fn firing_alerts_and_repeated_resolutions_cause_no_warning() {
        assert_eq!(warnings(|minute| (0, minute + 4)), [0; 0], "an alert that fires");
        assert_eq!(warnings(|_| (-9, -3)), [0; 0], "a repeated resolution");
        assert_eq!(warnings(|minute| (-9, -4 + minute % 2)), [0; 0], "the resolutions of a pair");
        assert_eq!(warnings(|minute| (minute - 3, minute - 2)), [0; 0], "short firings that are posted late");
    }
}
