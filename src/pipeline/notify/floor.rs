//! The floor: a few seconds after an Alertmanager in this node's position would send, this node sends.
//!
//! Everything that Carillon does before it sends rests on an assumption: that the node will settle, that a claim will
//! end, that a lane will move. The floor knows none of them, so that a wrong one costs a duplicate and never a page.
//! Only these come before it: the log, another process's request in flight, the retries of a peer that got the post,
//! the group's own back-off, a service's rate limit, room for a large message, an empty node's search for its peers,
//! and one more wait after a pause ("The floor" in docs/developing/notifying.md). Pure.

use std::time::Duration;

use tokio::time::Instant;

use crate::base::durations::{ATTEMPT_LIMIT_MAX, FLOOR_SLACK, FLOOR_SLACK_STARVED};

/// The latest moment of one notification's next attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Floor {
    /// When an Alertmanager would send.
    moment: Instant,
    /// Requests in flight move `moment`, but not beyond this.
    bound: Instant,
    was_paused: bool,
    is_starved: bool,
}

impl Floor {
    /// For a notification that an Alertmanager would send at `moment`. `timeout` is that of the integration.
    #[must_use]
    pub fn new(moment: Instant, timeout: Duration) -> Self {
        Floor { moment, bound: moment + ATTEMPT_LIMIT_MAX.max(timeout), was_paused: false, is_starved: false }
    }

    /// From then on this node does not wait for its turn.
    #[must_use]
    pub fn moment(&self) -> Instant {
        self.moment
    }

    /// From then on this node asks its peers without having settled; `None`: at once.
    #[must_use]
    pub fn asks_at(&self) -> Option<Instant> {
        (!self.is_starved).then_some(self.moment + FLOOR_SLACK / 3)
    }

    /// From then on this node waits for nothing.
    #[must_use]
    pub fn at(&self) -> Instant {
        self.moment + if self.is_starved { FLOOR_SLACK_STARVED } else { FLOOR_SLACK }
    }

    /// Another process has said that its request is in flight, which is believed until `until`.
    pub fn in_flight(&mut self, until: Instant) {
        self.moment = self.moment.max(until.min(self.bound));
    }

    /// The group's back-off or the service's rate limit allows no attempt before `at`.
    pub fn not_before(&mut self, at: Instant) {
        let delay = at.saturating_duration_since(self.moment);
        self.moment += delay;
        self.bound += delay;
    }

    /// The receiver works again, so no node's back-off counts any more.
    pub fn end_back_off(&mut self, now: Instant) {
        self.moment = self.moment.min(now);
    }

    /// This process went on after a pause. It gets one more chance to learn what its peers did meanwhile, but only one.
    /// If it is paused again and again, that chance is short.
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
    async fn only_a_back_off_moves_the_floor_without_end() {
        let start = crate::base::clock::Clock::system().monotonic();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut floor = Floor::new(at(15), Duration::ZERO);
        assert_eq!(floor.at(), at(21));

        for second in [10, 100, 200] {
            floor.woke(at(second), false);
        }
        assert_eq!(floor.at(), at(106), "one pause counts");

        floor.in_flight(at(150));
        assert_eq!(floor.at(), at(156));
        floor.in_flight(at(9000));
        assert_eq!(floor.at(), at(706), "ten minutes at most");

        floor.not_before(at(9000));
        assert_eq!(floor.at(), at(9006));

        floor.woke(at(9002), true);
        assert_eq!((floor.asks_at(), floor.at()), (None, at(9001)), "a starved process waits for one answer");
    }
}
