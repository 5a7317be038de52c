//! Every test of whether two records, posts or notifications are about one firing, and which of two firings is the
//! later. Pure.
//!
//! Periods alone cannot tell, because a node that has forgotten an alert numbers its firings from 1 again. Times alone
//! cannot either, because scripts date their ends back and repeat their starts. Each test uses what its caller can
//! know.

use super::{Alert, Posted};
use crate::base::{
    clock::{self, Time},
    durations::{ALERTMANAGER_WAIT_MAX, CLOCK_ERROR, CLOCK_WRONG, END_REPEATED_FOR, HOLD, NETWORK_DELAY},
};

/// An end or a notification of the firing with this number.
#[derive(Clone, Copy, Debug)]
pub struct Dated {
    pub period: u64,
    pub at: Time,
}

/// Whether a firing is another than the one that ended at `end`.
#[must_use]
#[inline]
pub fn began_after(accepted_at: Time, newest_start: Time, end: Time) -> bool {
    accepted_at.max(newest_start) > end
}

/// Whether an end that covers the starts up to `through` also ends the newest firing of its period.
pub(super) fn covers(through: Time, newest_start: Time) -> bool {
    through >= newest_start
}

/// Alertmanager's own test for "the same firing".
pub(super) fn overlaps(posted: &Posted<'_>, alert: &Alert) -> bool {
    let is_inside = |at: Time| at > alert.starts_at && alert.ends_at.is_none_or(|end| at < end);
    is_inside(posted.starts_at) || is_inside(posted.ends_at)
}

/// A resolution can come after the next firing in two ways:
///
/// * Of a Prometheus pair, one resolves at 30 and repeats that for 15 minutes. The other posts "firing" at 40, with a
///   start of its own.
/// * Behind a load balancer, "ended at 107" is overtaken by "fires since 112".
///
/// If this guess is wrong, the alert fires until it expires, so it is made only for an alert that expires soon.
pub(super) fn ends_an_earlier_firing(posted: &Posted<'_>, alert: &Alert, now: Time) -> bool {
    let start = posted.starts_at;
    let newest_start = alert.newest_start();
    let is_recent = |at: Time| at - newest_start < NETWORK_DELAY;

    let is_repeated =
        alert.period > 1 && start != newest_start && clock::is_after(alert.accepted_at, posted.ends_at, CLOCK_ERROR);
    // Some senders give the time of each post as the start, and date their end back. Their newest start is their last
    // post.
    let is_overtaken = (alert.starts_at..newest_start).contains(&posted.ends_at)
        && (is_recent(now) || (start == alert.starts_at && !is_recent(alert.updated_at) && !posted.is_from_script()));
    if !is_repeated && !is_overtaken {
        return false;
    }

    let has_own_start = posted.start_given && start < posted.ends_at;
    let ended_recently = || now - posted.ends_at < END_REPEATED_FOR;
    let expires_soon = || !alert.has_expired(now) && alert.ends_at.is_some_and(|end| end - now < END_REPEATED_FOR);
    has_own_start && ended_recently() && expires_soon()
}

/// Whether the record with the lower period is the later firing. Example: period 3 ended at 100, and a new node gives
/// the number 1 to the firing from 200.
pub(super) fn follows(lower: &Alert, higher: &Alert) -> bool {
    let began = lower.starts_at.min(lower.accepted_at);
    lower.period < higher.period && lower.has_fired() && higher.ends_at.is_some_and(|end| end < began)
}

/// The same for a script that repeats its start: the firing is new if it came when the old end was no longer shared.
pub(super) fn came_long_after(new: &Alert, old: &Alert) -> bool {
    let is_later = |end: Time| new.accepted_at - end.max(old.accepted_at) > clock::delta(HOLD);
    old.explicit && new.period <= old.period && new.has_fired() && old.ends_at.is_some_and(is_later)
}

/// Whether both are one firing. Example: a node gets no post from 0 to 300, sees the alert expire, and begins period 2
/// at 310. Its peer has had all posts, and gets another for period 1 at 320.
pub(super) fn continues(lower: &Alert, higher: &Alert) -> bool {
    lower.period < higher.period && !lower.explicit && !higher.explicit && lower.updated_at > higher.updated_at
}

/// Whether the `end` of the lower period ends the higher one. Example: this node has period 3 since 160, and a peer
/// that missed two firings has ended its period 1 at 170. That end counts, unless the peer's clock is so far ahead that
/// it takes each firing post for an end. Nor does it count if the same start was posted as firing between that end and
/// its arrival: a paused peer reads a post after its end.
pub(super) fn ends_higher(lower: &Alert, end: Time, higher: &Alert) -> bool {
    let is_doubtful = |end| lower.fires_until() <= Some(end) && clock::is_after(lower.updated_at, end, CLOCK_WRONG);
    let goes_on = lower.newest_start() == higher.newest_start()
        && !higher.explicit
        && clock::is_after(higher.updated_at, end, CLOCK_ERROR)
        && clock::is_after(lower.updated_at, higher.updated_at, CLOCK_ERROR);

    lower.period < higher.period
        && lower.has_fired()
        && !goes_on
        && !lower.ends_at.is_some_and(is_doubtful)
        && end > higher.accepted_at
}

/// Whether the end in a tombstone is that of the firing in a peer's record.
#[must_use]
pub fn is_collected_end_of(end: Dated, alert: &Alert) -> bool {
    alert.period <= end.period
        && alert.newest_start() < end.at
        && !clock::is_after(alert.accepted_at, end.at, NETWORK_DELAY)
}

/// Whether a notified end is that of the alert's firing. An Alertmanager's notification has no period.
#[must_use]
pub fn is_notified_end_of(period: Option<u64>, ends_at: Time, notified_at: Time, alert: &Alert) -> bool {
    period.is_none_or(|period| period >= alert.period)
        && alert.accepted_at <= notified_at
        && alert.newest_start() <= ends_at
}

/// Whether the end is that of the notified firing, or of a later one.
#[must_use]
pub fn ends_notified(end: Dated, notified: Dated) -> bool {
    notified.period <= end.period && notified.at < end.at
}

/// Whether the end belongs to a firing before the notified one.
#[must_use]
pub fn precedes_notified(end: Dated, notified: Dated) -> bool {
    end.period < notified.period && end.at <= notified.at
}

/// The same for an Alertmanager's notification. It sends alerts as they were before it waited for its position.
#[must_use]
pub fn precedes_alertmanagers(end_posted_at: Time, notified_at: Time) -> bool {
    notified_at - end_posted_at > ALERTMANAGER_WAIT_MAX
}
