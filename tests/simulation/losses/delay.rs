//! Measures how long an alert's first notification took from the flush at which it was due.

use super::{Course, Told, notified};
use crate::{
    flushes::next_tick,
    node::PEER_TIMEOUT,
    receiver::Request,
    scenario::{Ms, SECOND},
};

/// The delay from a flush to its request, for questions.
const QUESTIONS: Ms = 250;

impl Course<'_> {
    /// Records the delay, and checks it in the classes that promise a limit.
    pub(super) fn delay(&mut self) {
        let Some(firing) = self.life.firings.first() else { return };
        let Some(post) = firing.accepted.first() else { return };
        let Some(&Told { at, status }) = self.notified.first() else { return };

        let due = self.due(post.at + QUESTIONS);
        if status.period != 0 || firing.ends <= due || self.was_quiet(0, at) {
            return;
        }

        let delay = at.saturating_sub(due);
        self.verdict.delays.push(delay);

        let limit = u64::try_from(PEER_TIMEOUT.as_millis()).unwrap_or(Ms::MAX) + 5 * SECOND;
        if self.scenario.class.must_notify_in_time() && delay > limit {
            self.verdict.late += 1;
            let text = format!("LATE a{}: its first notification was due at {due}, {delay} ms before", self.alert);
            self.verdict.violation(at, text);
        }
    }

    /// The group's first flush after `accepted`: on its schedule if it is open, else `group_wait` after the first
    /// alert.
    fn due(&self, accepted: Ms) -> Ms {
        // A request may leave long after its tick, where others failed before it.
        let taken = self.requests_of_group().filter(|request| request.taken.is_some_and(|at| at < accepted));
        let last = taken.map(|request| self.first_try(request)).max();
        if let Some(last) = last
            && self.is_open(accepted)
        {
            return next_tick(last, accepted, self.scenario.group_interval);
        }

        let first = self.first_post(accepted) + self.scenario.group_wait;
        if accepted <= first { first } else { next_tick(first, accepted, self.scenario.group_interval) }
    }

    /// The requests of the alert's group to this integration.
    fn requests_of_group(&self) -> impl Iterator<Item = &Request> {
        self.requests.iter().filter(|request| {
            let group = request.statuses.first().map(|status| self.facts.alerts[status.alert].group);
            request.integration == self.integration && group == Some(self.life.group)
        })
    }

    /// When the first attempt of this notification of the group was sent.
    fn first_try(&self, request: &Request) -> Ms {
        let notified = self
            .requests_of_group()
            .filter(|other| other.taken.is_some() && other.sent < request.sent)
            .map(|other| other.sent)
            .max();

        self.requests_of_group()
            .map(|other| other.sent)
            .filter(|sent| *sent <= request.sent && notified.is_none_or(|notified| *sent > notified))
            .min()
            .unwrap_or(request.sent)
    }

    /// Whether the receiver believes at `at` that something in the group fires.
    fn is_open(&self, at: Ms) -> bool {
        let believes = |alert: usize| {
            let notified = notified(self.requests, self.integration, alert);
            let last = notified.iter().take_while(|told| told.at < at).last();
            last.is_some_and(|told| told.status.firing)
        };

        self.facts.alerts.iter().enumerate().any(|(alert, life)| life.group == self.life.group && believes(alert))
    }

    /// When the oldest firing of the group that lasts beyond `now` was first accepted. It is `now` at the latest.
    fn first_post(&self, now: Ms) -> Ms {
        self.facts
            .alerts
            .iter()
            .filter(|alert| alert.group == self.life.group)
            .flat_map(|alert| &alert.firings)
            .filter(|firing| firing.ends > now)
            .filter_map(|firing| firing.accepted.first())
            .map(|post| post.at)
            .fold(now, Ms::min)
    }
}
