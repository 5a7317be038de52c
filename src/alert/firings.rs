//! Tells the firings of one alert apart, a firing being one period from a start to an end. The predicates decide
//! whether two copies, posts or notifications of the alert are about the same firing, and which is the later. Pure.
//!
//! Each alert counts its firings, but that number alone cannot decide, because a node that has forgotten the alert
//! counts from 1 again. Times alone cannot either, because scripts backdate their ends and reuse their starts. So the
//! predicates combine whichever numbers and times their callers have.

use super::{Alert, Posted};
use crate::base::{
    clock::{self, Time},
    durations::{ALERTMANAGER_WAIT_MAX, CLOCK_ERROR, CLOCK_WRONG, END_REPEATED_FOR, HOLD, NETWORK_DELAY},
};

/// An event in an alert's life, either an end or a notification. It has the event's time, and how often the alert had
/// fired by then.
#[derive(Clone, Copy, Debug)]
pub struct Dated {
    pub firing_number: u64,
    pub at: Time,
}

/// Whether an alert began to fire after `end`, so that `end` belongs to an earlier firing. `accepted_at` is when a node
/// first received the firing, and `newest_start` is its latest posted `startsAt`.
#[must_use]
#[inline]
pub fn began_after(accepted_at: Time, newest_start: Time, end: Time) -> bool {
    accepted_at.max(newest_start) > end
}

/// Whether a resolution ends an alert whose latest posted `startsAt` is `newest_start`. `through` is the latest start
/// to which that resolution applies.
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

/// Whether the copy `lower` is a later firing of the alert than the copy `higher`, although it has the lower
/// `firing_number`. Example: firing 3 ends at 10:00, and a new node gives the number 1 to the firing that starts at
/// 11:00.
pub(super) fn follows(lower: &Alert, higher: &Alert) -> bool {
    let began = lower.starts_at.min(lower.accepted_at);
    lower.firing_number < higher.firing_number && lower.has_fired() && higher.ends_at.is_some_and(|end| end < began)
}

/// Whether the copy `new` is a later firing of the alert than the copy `old`, which a post resolved, although the
/// `firing_number` of `new` is not higher. That is assumed if a node first received `new` long after `old` ended (more
/// than `HOLD`). The starts are not compared, because a script may reuse its start.
pub(super) fn came_long_after(new: &Alert, old: &Alert) -> bool {
    let is_later = |end: Time| new.accepted_at - end.max(old.accepted_at) > clock::delta(HOLD);
    old.explicit && new.firing_number <= old.firing_number && new.has_fired() && old.ends_at.is_some_and(is_later)
}

/// Whether two copies of an alert are one uninterrupted firing, although `lower` has a lower `firing_number` than
/// `higher`. Example: a node misses some posts, sees the alert expire, and counts the next post as firing 2. Its peer
/// has had all posts, and then gets a newer one, still as firing 1.
pub(super) fn continues(lower: &Alert, higher: &Alert) -> bool {
    lower.firing_number < higher.firing_number
        && !lower.explicit
        && !higher.explicit
        && lower.updated_at > higher.updated_at
}

/// Whether a resolution on one node also ends the alert on a node that has counted more firings of it. `lower` is the
/// copy that was resolved at `end`, and `higher` is the copy with the higher count. Example: this node has had firing 3
/// since time 160, and a peer that missed two firings resolves its firing 1 at 170.
///
/// A resolution is not trusted if the peer may have mistaken a firing post for it. That happens if the peer's clock is
/// far ahead, or if the peer was paused and read the post only after its `endsAt`. The sign of such a pause is a firing
/// post with the same start between `end` and the resolution's arrival.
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

/// Whether a peer's firing `alert` is in fact already over. `end` is the resolution that this node remembered when it
/// garbage-collected its own copy.
#[must_use]
pub fn is_collected_end_of(end: Dated, alert: &Alert) -> bool {
    alert.firing_number <= end.firing_number
        && alert.newest_start() < end.at
        && !clock::is_after(alert.accepted_at, end.at, NETWORK_DELAY)
}

/// Whether a "resolved" notification is about the current firing of `alert`, and not an earlier one. It was sent at
/// `notified_at`, and gave `ends_at` as the end. `firing_number` is the alert's count of firings at that time, or
/// `None` if the sender was an Alertmanager, which keeps no such count.
#[must_use]
pub fn is_notified_end_of(firing_number: Option<u64>, ends_at: Time, notified_at: Time, alert: &Alert) -> bool {
    firing_number.is_none_or(|firing_number| firing_number >= alert.firing_number)
        && alert.accepted_at <= notified_at
        && alert.newest_start() <= ends_at
}

/// Whether an alert's `end` came after its "firing" notification `notified`, and ends that firing or a later one.
#[must_use]
pub fn ends_notified(end: Dated, notified: Dated) -> bool {
    notified.firing_number <= end.firing_number && notified.at < end.at
}

/// Whether an alert's `end` belongs to an earlier firing than its "firing" notification `notified`, and so does not end
/// the notified firing.
#[must_use]
pub fn precedes_notified(end: Dated, notified: Dated) -> bool {
    end.firing_number < notified.firing_number && end.at <= notified.at
}

/// Whether an alert was resolved clearly before an Alertmanager notified it as firing, so that it must have fired
/// again. `end_posted_at` is when the resolution was posted, and `notified_at` the time of the notification. A margin
/// applies, because Alertmanager sends alerts as they were before it waited for its peers.
#[must_use]
pub fn precedes_alertmanagers(end_posted_at: Time, notified_at: Time) -> bool {
    notified_at - end_posted_at > ALERTMANAGER_WAIT_MAX
}
