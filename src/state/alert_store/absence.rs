//! What follows from the posts that this node may have missed, while it was down or paused.
//!
//! An alert's end is always its sender's word. What is here is a guess beside it: it postpones the "resolved" of an expired
//! alert, and lets it inhibit for a moment. It makes nothing due, and reaches neither the peers nor the disk.

use std::{sync::OnceLock, time::Duration};

use chrono::TimeDelta;
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::{
    alert::{Alert, Entry},
    base::clock::{Clock, Time},
};

const GRACE_MIN: TimeDelta = TimeDelta::seconds(10);
/// The longest grace period.
pub const GRACE_MAX: TimeDelta = TimeDelta::seconds(120);
/// How long an expired alert may yet be posted, by a sender that restarts or that reaches only an unreachable peer.
/// Prometheus waits up to ten minutes before it fires again after a restart.
pub const HOLD: Duration = Duration::from_secs(15 * 60);

/// When a grace period ends that begins at `from`. Senders post four times per lifetime, so half a lifetime without a post
/// means that the alert is over.
pub(super) fn grace_until(alert: &Alert, from: Time) -> Time {
    from + alert.ends_at.map_or(GRACE_MAX, |end| (end - alert.updated_at) / 2).clamp(GRACE_MIN, GRACE_MAX)
}

/// Whether this node hears from senders.
#[derive(Debug)]
pub(super) struct Hearing {
    /// No post that this process has taken is older, even if the clock was put back.
    started_at: Mutex<Time>,
    first_post: OnceLock<Instant>,
}

impl Hearing {
    pub fn new(clock: &Clock) -> Self {
        Hearing { started_at: Mutex::new(clock.now()), first_post: OnceLock::new() }
    }

    pub fn note_post(&self, clock: &Clock) {
        self.first_post.get_or_init(|| clock.monotonic());
    }

    /// Posts are being taken with this date.
    pub fn note_time(&self, now: Time) {
        let mut started_at = self.started_at.lock();
        *started_at = now.min(*started_at);
    }

    pub fn doubts(&self, clock: &Clock) -> Doubts {
        let has_heard_enough = self.first_post.get().is_some_and(|first| clock.monotonic() >= *first + HOLD);
        Doubts {
            unheard_before: (!has_heard_enough).then(|| *self.started_at.lock()),
            hears_nobody: self.first_post.get().is_none(),
        }
    }
}

/// Which expiries this node cannot vouch for, at one moment.
#[derive(Clone, Copy, Debug, Default)]
pub struct Doubts {
    /// The start of the process, until it has received posts for [`HOLD`].
    unheard_before: Option<Time>,
    hears_nobody: bool,
}

impl Doubts {
    /// Whether the alert of this entry has expired, and is not to be notified as resolved yet.
    #[must_use]
    #[inline]
    pub fn hold(&self, entry: &Entry, alert: &Alert, now: Time) -> bool {
        let is_unheard = || self.unheard_before.is_some_and(|start| alert.updated_at < start);
        alert.has_expired(now) && (is_unheard() || entry.grace_until().is_some_and(|until| now < until))
    }

    /// Whether no sender has posted since the start.
    #[must_use]
    pub fn hears_nobody(&self) -> bool {
        self.hears_nobody
    }

    /// Since when the alerts are held that were last posted before this process started.
    #[must_use]
    pub fn since(&self) -> Option<Time> {
        self.unheard_before
    }
}
