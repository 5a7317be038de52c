//! Infers from outside when a group may have flushed: every `group_interval` after a notification, `group_wait` after
//! an alert began, before each request, and when a node resumes.

use crate::{
    receiver::Request,
    scenario::{Ms, SECOND, Scenario},
    senders::{Facts, Firing},
};

/// The longest delay from a flush to its request, for questions and positions.
pub const TURNS: Ms = 3 * SECOND;

#[derive(Clone, Copy)]
pub struct Flushes<'a> {
    pub scenario: &'a Scenario,
    pub facts: &'a Facts,
    pub requests: &'a [Request],
}

impl Flushes<'_> {
    fn requests(&self, group: usize) -> impl Iterator<Item = &Request> {
        let is_of = move |request: &&Request| {
            request.statuses.first().is_some_and(|status| self.facts.alerts[status.alert].group == group)
        };
        self.requests.iter().filter(is_of)
    }

    /// Whether an open group may have flushed within this span.
    pub fn may_fall(&self, group: usize, from: Ms, to: Ms) -> bool {
        // With retries and slow requests, or with Alertmanager's own timers, flush times cannot be inferred.
        if !self.scenario.class.is_receiver_well() || self.scenario.class.migration {
            return true;
        }

        let from = from.saturating_sub(TURNS);
        let to = to.saturating_add(TURNS);

        // Any earlier request counts: one that waited for a dead node's request is off schedule.
        let mut before = self.requests(group).filter(|request| request.sent < from);
        let has_tick = before.any(|request| next_tick(request.sent, from, self.scenario.group_interval) <= to);
        if has_tick || self.requests(group).any(|request| (from..=to).contains(&request.sent)) {
            return true;
        }

        // A node that missed a flush time flushes when it resumes or starts.
        self.facts.paths.wakes().any(|at| (from..=to).contains(&at))
    }

    /// The same, of a group that may have been closed before.
    pub fn may_begin(&self, group: usize, from: Ms, to: Ms) -> bool {
        if self.may_fall(group, from, to) {
            return true;
        }

        let firings = self.facts.alerts.iter().filter(|alert| alert.group == group).flat_map(|alert| &alert.firings);
        let mut flushes = firings.filter_map(|firing| self.first_flush(firing));
        flushes.any(|at| (from..=to.saturating_add(TURNS)).contains(&at))
    }

    /// When a group flushes that this firing has opened. An alert that is older than `group_wait` does not wait.
    fn first_flush(&self, firing: &Firing) -> Option<Ms> {
        let accepted = firing.accepted.first()?.at;
        let has_waited = firing.starts + self.scenario.group_wait < accepted;
        Some(if has_waited { accepted } else { accepted + self.scenario.group_wait })
    }
}

/// The first tick from `from` on in the rhythm of a notification.
pub fn next_tick(notified: Ms, from: Ms, interval: Ms) -> Ms {
    notified + from.saturating_sub(notified).div_ceil(interval).max(1) * interval
}

#[cfg(test)]
mod tests {
    use super::next_tick;

    #[test]
    fn ticks_come_at_whole_intervals_after_a_notification() {
        assert_eq!([90, 100, 101, 120, 121].map(|from| next_tick(100, from, 20)), [120, 120, 120, 120, 140]);
    }
}
