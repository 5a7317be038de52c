//! The send deadline: this node sends at the latest a few seconds after an Alertmanager in its position would. Pure.
//!
//! Every wait before sending rests on an assumption: that gossip will settle, or that a peer will finish sending.
//! The deadline ignores those assumptions, so that a wrong one causes a duplicate and never a lost notification. Only
//! the following cancel or postpone the deadline (docs/developing/notifying.md):
//!
//! * a log entry which shows that the notification was sent;
//! * another process's request in flight, and the first minute of the retries of a peer that got the post;
//! * the group's own backoff, a service's rate limit, and the wait for room in the integration's share;
//! * a new `group_wait`, if the group has started over after a request without an answer;
//! * the turns of nodes that go first: those that got the post, and Alertmanagers that have been notifying the group;
//! * the search for peers by a node that started without state;
//! * one more wait after the process was paused.

use std::time::Duration;

use tokio::time::Instant;

use crate::base::durations::{ATTEMPT_LIMIT_MAX, SEND_DEADLINE_SLACK, SEND_DEADLINE_SLACK_STARVED};

/// The time at which this node stops waiting for its peers and sends a notification anyway. Unless it is postponed, it
/// is a few seconds after an Alertmanager in the same position would send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SendDeadline {
    /// When an Alertmanager would send, plus any postponements. The deadline is a few seconds later.
    moment: Instant,
    /// The latest time to which peers can postpone this node's sending by reporting that they are still sending
    /// themselves.
    bound: Instant,
    /// Whether the deadline was already postponed because this process was paused. Only one pause may postpone it.
    was_paused: bool,
    /// Whether this process keeps being paused, for example for lack of CPU time. If so, the node waits less for its
    /// peers before it sends.
    is_starved: bool,
}

impl SendDeadline {
    /// Returns the deadline of a notification that an Alertmanager would send at `moment`. `timeout` is the
    /// integration's request timeout.
    #[must_use]
    pub fn new(moment: Instant, timeout: Duration) -> Self {
        SendDeadline { moment, bound: moment + ATTEMPT_LIMIT_MAX.max(timeout), was_paused: false, is_starved: false }
    }

    /// Returns the time from which this node's position in the cluster no longer delays the notification. The deadline
    /// itself is a few seconds later.
    #[must_use]
    pub fn moment(&self) -> Instant {
        self.moment
    }

    /// Returns when this node stops waiting for gossip to settle, and asks its peers for permission to send. `None`
    /// means at once, which is the case if this process keeps being paused, for example for lack of CPU time.
    #[must_use]
    pub fn asks_at(&self) -> Option<Instant> {
        (!self.is_starved).then_some(self.moment + SEND_DEADLINE_SLACK / 3)
    }

    /// Returns the deadline itself, from which this node sends without waiting for its peers.
    #[must_use]
    pub fn at(&self) -> Instant {
        self.moment + if self.is_starved { SEND_DEADLINE_SLACK_STARVED } else { SEND_DEADLINE_SLACK }
    }

    /// Postpones the deadline because another process reports a request in flight. The report is valid until `until`.
    pub fn in_flight(&mut self, until: Instant) {
        self.moment = self.moment.max(until.min(self.bound));
    }

    /// Postpones the deadline because no attempt is allowed before `at`, for example by a backoff or a rate limit.
    /// Unlike [`Self::in_flight`], this has no upper limit.
    pub fn not_before(&mut self, at: Instant) {
        let delay = at.saturating_duration_since(self.moment);
        self.moment += delay;
        self.bound += delay;
    }

    /// Undoes postponements of the deadline, so that it is at most a few seconds after `now`. It is called when the
    /// retry backoff that the nodes share has ended early.
    pub fn end_back_off(&mut self, now: Instant) {
        self.moment = self.moment.min(now);
    }

    /// Postpones the deadline after this process was paused, to give it time to learn what its peers did meanwhile.
    /// `at` is when it resumed. Only one pause can postpone the deadline. `is_starved` says that such pauses keep
    /// happening, and shortens the extra time.
    pub fn woke(&mut self, at: Instant, is_starved: bool) {
        self.is_starved |= is_starved;
        if at > self.moment && !self.was_paused {
            self.was_paused = true;
            self.not_before(at);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_back_off_postpones_the_send_deadline_without_limit() {
        let start = crate::base::clock::Clock::system().monotonic();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut send_deadline = SendDeadline::new(at(15), Duration::ZERO);
        assert_eq!(send_deadline.at(), at(21));

        for second in [10, 100, 200] {
            send_deadline.woke(at(second), false);
        }
        assert_eq!(send_deadline.at(), at(106), "one pause counts");

        send_deadline.in_flight(at(150));
        assert_eq!(send_deadline.at(), at(156));
        send_deadline.in_flight(at(9000));
        assert_eq!(send_deadline.at(), at(706), "ten minutes at most");

        send_deadline.not_before(at(9000));
        assert_eq!(send_deadline.at(), at(9006));

        send_deadline.woke(at(9002), true);
        assert_eq!(
            (send_deadline.asks_at(), send_deadline.at()),
            (None, at(9001)),
            "a starved process waits for one answer"
        );
    }
}
