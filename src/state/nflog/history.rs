//! The notification history of one alert at one integration, and how two copies of it merge. Pure.

use super::key::Writer;
use crate::{
    alert::{
        Alert,
        firings::{self, Dated},
    },
    base::{clock::Time, durations::NETWORK_DELAY},
};

/// The latest notification of an alert as firing.
///
/// `answered_at` and `requested_at` are merged separately, and may come from different requests. A node that is paused
/// during its request sees the answer after other nodes have sent newer requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Fired {
    /// When the receiver's latest answer arrived.
    pub done: Time,
    /// The node that got the answer at `answered_at`.
    pub writer: Writer,
    /// When the last request began.
    pub sent: Time,
    /// The alert's firing number in the request at `requested_at`.
    pub period: u64,
    /// The `answered_at` of the newest "resolved" notification that the sending node knew of when its request began.
    /// `None` if it knew of none.
    pub saw: Option<Time>,
}

/// The latest notification of an alert as resolved. Merged like [`Fired`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Resolved {
    pub done: Time,
    pub writer: Writer,
    pub sent: Time,
    pub period: u64,
    /// Whether the alert was resolved explicitly, by a post. Otherwise it expired.
    pub explicit: bool,
    /// The alert's end, as the notification gave it.
    pub ends_at: Time,
    /// The `answered_at` of the newest "firing" notification that the sending node knew of when its request began.
    /// `None` if it knew of none.
    pub saw: Option<Time>,
}

impl Resolved {
    /// Whether this notification resolved the current firing of `alert`, and not an earlier one.
    #[must_use]
    pub fn is_end_of(&self, alert: &Alert) -> bool {
        let period = (self.writer != Writer::UNKNOWN).then_some(self.period);
        firings::is_notified_end_of(period, self.ends_at, self.done, alert)
    }
}

/// The latest end of an alert that any node has seen, whether it was notified or not. It keeps a stale copy of the
/// alert from being notified as firing. A merge prefers the higher firing number, then an explicit resolution, then the
/// later time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Known {
    pub period: u64,
    pub explicit: bool,
    pub ends_at: Time,
}

/// The notification history of one alert at one integration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    pub fired: Option<Fired>,
    pub resolved: Option<Resolved>,
    pub known: Option<Known>,
    /// When a node of an earlier release last failed to deliver the firing. This release never sets it, but passes it
    /// on so that all copies are equal.
    pub missed: Option<Time>,
}

/// The status of an alert in the last notification that the receiver got.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LastStatus<'a> {
    /// The alert was never notified.
    None,
    Fired(&'a Fired),
    Resolved(&'a Resolved),
    /// Two nodes sent "firing" and "resolved" concurrently. The current status has to be sent again.
    Unsure,
}

impl History {
    /// Whether the alert was last notified as firing, and has been resolved explicitly since.
    #[must_use]
    pub fn has_ended_since(&self) -> bool {
        let LastStatus::Fired(fired) = self.last_status() else { return false };
        self.known.is_some_and(|end| {
            end.explicit && firings::ends_notified(Dated { period: end.period, at: end.ends_at }, fired.dated())
        })
    }

    /// Returns the status in which the receiver last got the alert.
    #[must_use]
    #[inline]
    pub fn last_status(&self) -> LastStatus<'_> {
        match (&self.fired, &self.resolved) {
            (None, None) => LastStatus::None,
            (Some(fired), None) => LastStatus::Fired(fired),
            (None, Some(resolved)) => LastStatus::Resolved(resolved),
            (Some(fired), Some(resolved)) => later_of(fired, resolved),
        }
    }

    /// Whether the receiver may believe that the alert fires.
    pub(super) fn may_be_firing(&self) -> bool {
        matches!(self.last_status(), LastStatus::Fired(_) | LastStatus::Unsure)
    }

    /// Returns the last notification if it said "firing" and no end was recorded since, and `None` otherwise.
    pub(super) fn open_firing(&self) -> Option<&Fired> {
        let LastStatus::Fired(fired) = self.last_status() else { return None };
        self.known.is_none_or(|end| end.ends_at <= fired.sent).then_some(fired)
    }

    /// Returns the highest firing number in this history. A copy of the alert with a lower number is stale.
    #[must_use]
    pub fn highest_period(&self) -> u64 {
        let fired = self.fired.map_or(0, |f| f.period);
        let resolved = self.resolved.as_ref().map_or(0, |r| r.period);
        let known = self.known.as_ref().map_or(0, |k| k.period);
        fired.max(resolved).max(known)
    }

    /// When the alert was last notified, if ever.
    #[must_use]
    pub fn last_notified(&self) -> Option<Time> {
        self.fired.map(|f| f.done).max(self.resolved.as_ref().map(|r| r.done))
    }

    /// Returns when the alert was last notified, or when an earlier release last failed to notify it, whichever is
    /// later.
    pub(super) fn last_noted(&self) -> Option<Time> {
        self.last_notified().max(self.missed)
    }

    /// Returns the latest of the alert's last notification, its last failed notification and its recorded end.
    pub(super) fn last_changed(&self) -> Option<Time> {
        self.last_noted().max(self.known.map(|end| end.ends_at))
    }

    /// When the last request with this alert began.
    #[must_use]
    pub fn last_begun(&self) -> Option<Time> {
        self.fired.map(|f| f.sent).max(self.resolved.as_ref().map(|r| r.sent))
    }

    pub(super) fn join(&mut self, other: &History) {
        match (&mut self.fired, &other.fired) {
            (Some(mine), Some(theirs)) => mine.join(theirs),
            (mine, theirs) => *mine = mine.or(*theirs),
        }
        match (&mut self.resolved, &other.resolved) {
            (Some(mine), Some(theirs)) => mine.join(theirs),
            (mine, theirs) => *mine = mine.or(*theirs),
        }

        self.known = self.known.max(other.known);
        self.missed = self.missed.max(other.missed);
    }
}

impl Fired {
    pub(super) fn dated(&self) -> Dated {
        Dated { period: self.period, at: self.sent }
    }

    fn join(&mut self, other: &Fired) {
        (self.done, self.writer) = (self.done, self.writer).max((other.done, other.writer));
        (self.sent, self.period) = (self.sent, self.period).max((other.sent, other.period));
        self.saw = self.saw.max(other.saw);
    }
}

impl Resolved {
    fn join(&mut self, other: &Resolved) {
        (self.done, self.writer) = (self.done, self.writer).max((other.done, other.writer));
        let notified = |status: &Resolved| (status.sent, status.period, status.explicit, status.ends_at);
        (self.sent, self.period, self.explicit, self.ends_at) = notified(self).max(notified(other));
        self.saw = self.saw.max(other.saw);
    }
}

fn later_of<'a>(fired: &'a Fired, resolved: &'a Resolved) -> LastStatus<'a> {
    let fired_knew = fired.saw.is_some_and(|saw| saw >= resolved.done);
    let resolved_knew = resolved.saw.is_some_and(|saw| saw >= fired.done);
    if fired_knew && !resolved_knew {
        return LastStatus::Fired(fired);
    }
    if resolved_knew && !fired_knew {
        return LastStatus::Resolved(resolved);
    }

    let gap = (resolved.sent - fired.done).max(fired.sent - resolved.done);
    let are_concurrent = !fired_knew && fired.writer != resolved.writer && gap <= NETWORK_DELAY;
    if are_concurrent {
        return LastStatus::Unsure;
    }

    // If one node sent both, or they are far apart in time, the clock decides. At equal times "firing" is the safer
    // answer.
    if fired.done >= resolved.done { LastStatus::Fired(fired) } else { LastStatus::Resolved(resolved) }
}
