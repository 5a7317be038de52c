//! Predicates that decide whether two copies of an alert, posts or notifications are about the same firing, and which
//! of two firings is the later. Pure.
//!
//! Firing numbers alone cannot decide that, because a node that has forgotten an alert numbers its firings from 1
//! again. Times alone cannot either, because scripts backdate their ends and reuse their starts. Each predicate uses
//! what its caller can know.

use super::{Alert, Posted};
use crate::base::{
    clock::{self, Time},
    durations::{ALERTMANAGER_WAIT_MAX, CLOCK_ERROR, CLOCK_WRONG, END_REPEATED_FOR, HOLD, NETWORK_DELAY},
};

/// The time of an alert's end or of a notification, with the number of the firing that it belongs to.
#[derive(Clone, Copy, Debug)]
pub struct Dated {
    pub firing_number: u64,
    pub at: Time,
}

/// Whether a firing was accepted or started after `end`, and so is not the firing that ended then.
#[must_use]
#[inline]
pub fn began_after(accepted_at: Time, newest_start: Time, end: Time) -> bool {
    accepted_at.max(newest_start) > end
}

/// Whether a resolution that applies to the starts up to `through` also ends the firing with `newest_start`.
pub(super) fn covers(through: Time, newest_start: Time) -> bool {
    through >= newest_start
}

/// Whether the post's start or end lies within the time range of `alert`. This is how Alertmanager recognises the same
/// firing.
pub(super) fn overlaps(posted: &Posted<'_>, alert: &Alert) -> bool {
    let is_inside = |at: Time| at > alert.starts_at && alert.ends_at.is_none_or(|end| at < end);
    is_inside(posted.starts_at) || is_inside(posted.ends_at)
}

/// Whether `posted` is the late resolution of an earlier firing, and so must not end `alert`. That happens in two ways:
///
/// * One Prometheus of a pair resolves the alert at time 30, and repeats that for 15 minutes. The other posts it as
///   firing at 40, with its own start.
/// * Behind a load balancer, "ended at 107" arrives after "fires since 112".
///
/// If this guess is wrong, the alert fires until it expires. So the guess is made only for an alert that expires soon.
pub(super) fn ends_an_earlier_firing(posted: &Posted<'_>, alert: &Alert, now: Time) -> bool {
    let start = posted.starts_at;
    let newest_start = alert.newest_start();
    let is_recent = |at: Time| at - newest_start < NETWORK_DELAY;

    let is_repeated = alert.firing_number > 1
        && start != newest_start
        && clock::is_after(alert.accepted_at, posted.ends_at, CLOCK_ERROR);
    // Some scripts give the time of each post as the start, and backdate their end. Their newest start is only the time
    // of their last post, and no new firing.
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

/// Whether `lower` is the later firing, although its firing number is below that of `higher`. Example: firing 3 ended
/// at time 100, and a new node gives the number 1 to the firing that starts at 200.
pub(super) fn follows(lower: &Alert, higher: &Alert) -> bool {
    let began = lower.starts_at.min(lower.accepted_at);
    lower.firing_number < higher.firing_number && lower.has_fired() && higher.ends_at.is_some_and(|end| end < began)
}

/// Whether `new` is a later firing than the explicitly resolved `old`, although its firing number is not higher. A
/// script may reuse its start, so the test is that `new` was accepted more than `HOLD` after the end of `old`.
pub(super) fn came_long_after(new: &Alert, old: &Alert) -> bool {
    let is_later = |end: Time| new.accepted_at - end.max(old.accepted_at) > clock::delta(HOLD);
    old.explicit && new.firing_number <= old.firing_number && new.has_fired() && old.ends_at.is_some_and(is_later)
}

/// Whether `lower` and `higher` are the same firing under different firing numbers. Example: a node gets no post from
/// time 0 to 300, sees the alert expire, and begins firing 2 at 310. Its peer has had all posts, and gets another for
/// firing 1 at 320.
pub(super) fn continues(lower: &Alert, higher: &Alert) -> bool {
    lower.firing_number < higher.firing_number
        && !lower.explicit
        && !higher.explicit
        && lower.updated_at > higher.updated_at
}

/// Whether the resolution of `lower` at `end` also ends `higher`, which has a higher firing number. Example: this node
/// has had firing 3 since time 160, and a peer that missed two firings resolves its firing 1 at 170.
///
/// The resolution does not count if the peer's clock is so far ahead that it takes each firing post for a resolution.
/// Nor does it count if the same start was posted as firing between `end` and the resolution's arrival, because a
/// paused peer reads a firing post only after its `endsAt`.
pub(super) fn ends_higher(lower: &Alert, end: Time, higher: &Alert) -> bool {
    let is_doubtful = |end| lower.fires_until() <= Some(end) && clock::is_after(lower.updated_at, end, CLOCK_WRONG);
    let goes_on = lower.newest_start() == higher.newest_start()
        && !higher.explicit
        && clock::is_after(higher.updated_at, end, CLOCK_ERROR)
        && clock::is_after(lower.updated_at, higher.updated_at, CLOCK_ERROR);

    lower.firing_number < higher.firing_number
        && lower.has_fired()
        && !goes_on
        && !lower.ends_at.is_some_and(is_doubtful)
        && end > higher.accepted_at
}

/// Whether `end`, which was remembered of a garbage-collected alert, ends the firing in the peer's copy `alert`.
#[must_use]
pub fn is_collected_end_of(end: Dated, alert: &Alert) -> bool {
    alert.firing_number <= end.firing_number
        && alert.newest_start() < end.at
        && !clock::is_after(alert.accepted_at, end.at, NETWORK_DELAY)
}

/// Whether the "resolved" notification that was sent at `notified_at` is about the current firing of `alert`.
/// `firing_number` is `None` if an Alertmanager sent it, since Alertmanager does not number firings.
#[must_use]
pub fn is_notified_end_of(firing_number: Option<u64>, ends_at: Time, notified_at: Time, alert: &Alert) -> bool {
    firing_number.is_none_or(|firing_number| firing_number >= alert.firing_number)
        && alert.accepted_at <= notified_at
        && alert.newest_start() <= ends_at
}

/// Whether `end` is the end of the firing that was `notified`, or of a later firing.
#[must_use]
pub fn ends_notified(end: Dated, notified: Dated) -> bool {
    notified.firing_number <= end.firing_number && notified.at < end.at
}

/// Whether `end` belongs to a firing before the one that was `notified`.
#[must_use]
pub fn precedes_notified(end: Dated, notified: Dated) -> bool {
    end.firing_number < notified.firing_number && end.at <= notified.at
}

/// Whether an end that was posted at `end_posted_at` belongs to a firing before the one that an Alertmanager notified
/// at `notified_at`. There is a margin, because Alertmanager sends alerts as they were before its peer wait.
#[must_use]
pub fn precedes_alertmanagers(end_posted_at: Time, notified_at: Time) -> bool {
    notified_at - end_posted_at > ALERTMANAGER_WAIT_MAX
}
