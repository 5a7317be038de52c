//! Tracks when alerts are posted to this node, to tell whether it may have missed posts ([`PostGaps`]). Also computes
//! how long to wait for an alert to be posted again after a restart or a pause.

use chrono::TimeDelta;
use tokio::time::Instant;

use crate::{
    alert::{Alert, Answered, PostGaps},
    base::{
        clock::{Clock, Time},
        durations::{GRACE_MAX, GRACE_MIN, HOLD},
    },
};

/// Returns until when the node waits for `alert` to be posted again. `from` is the time at which the node restarted, or
/// resumed after a pause.
///
/// The wait is half of the time from a post to its `endsAt`, within fixed bounds. Prometheus normally posts four times
/// before `endsAt`, so an alert without a post by then is over.
pub(super) fn grace_until(alert: &Alert, from: Time) -> Time {
    let Some(end) = alert.ends_at else { return from + GRACE_MAX };

    // A one-time event is not posted again. It waits only for a script that retries its resolution, and has to be
    // notified before it ends.
    if alert.is_event() && end > from {
        return from + GRACE_MIN.min((end - from) / 2);
    }

    let lifetime = if alert.explicit { alert.fires_until().unwrap_or(end) - end } else { end - alert.updated_at };
    from + (lifetime / 2).clamp(GRACE_MIN, GRACE_MAX)
}

/// The facts from which this node judges whether it has missed posts of alerts, such as its start time and the time of
/// the last post.
#[derive(Debug)]
pub(super) struct PostTracker {
    started_at: Time,
    holds_until: Instant,
    last_post: Option<Time>,
    /// When this node last saw a sign of a load balancer: it received an alert whose previous post had gone only to a
    /// peer.
    balanced_at: Option<Instant>,
    pub clock_lead: TimeDelta,
    pub may_be_copy: bool,
}

impl PostTracker {
    pub fn new(clock: &Clock) -> Self {
        PostTracker {
            started_at: clock.now(),
            holds_until: clock.monotonic() + HOLD,
            last_post: None,
            balanced_at: None,
            clock_lead: TimeDelta::zero(),
            may_be_copy: false,
        }
    }

    pub fn note_post(&mut self, clock: &Clock) {
        self.last_post = Some(clock.now());
        self.may_be_copy = false;
    }

    /// Records a sign that a load balancer spreads posts over the nodes: an alert was just posted here, but its
    /// previous post went only to a peer. `missed` is the time of that previous post.
    pub fn note_missed(&mut self, missed: Time, clock: &Clock) {
        if missed > self.started_at {
            self.balanced_at = Some(clock.monotonic());
        }
    }

    pub fn post_gaps(&self, clock: &Clock) -> PostGaps {
        let now = clock.monotonic();
        PostGaps {
            started_at: (now < self.holds_until).then_some(self.started_at),
            last_post: self.last_post,
            is_balanced: self.balanced_at.is_some_and(|at| now < at + 2 * HOLD),
            may_be_copy: self.may_be_copy,
            answered: Answered::All,
            clock_lead: self.clock_lead,
        }
    }
}
