//! Arithmetic on a *grid*: times that are a whole number of intervals apart, as the flushes of a group are. Pure.

use std::time::Duration;

use chrono::TimeDelta;

use crate::base::clock::Time;

/// Returns the first time after `now` that is a whole number of `interval`s from `anchor`. It is at most one `interval`
/// away, even if the wall clock was set back.
#[must_use]
pub fn next_after(anchor: Time, now: Time, interval: Duration) -> Time {
    let interval = nanos(interval);
    let since = span(anchor, now).rem_euclid(interval);
    plus(now, interval - since)
}

/// Returns the last time at or before `now` that is a whole number of `interval`s from `anchor`.
#[must_use]
pub fn last_until(anchor: Time, now: Time, interval: Duration) -> Time {
    plus(now, -span(anchor, now).rem_euclid(nanos(interval)))
}

pub(crate) fn nanos(interval: Duration) -> i128 {
    i128::try_from(interval.as_nanos()).unwrap_or(i128::MAX / 4).max(1_000_000)
}

fn span(from: Time, to: Time) -> i128 {
    let whole = |at: Time| i128::from(at.timestamp()) * 1_000_000_000 + i128::from(at.timestamp_subsec_nanos());
    whole(to) - whole(from)
}

pub(crate) fn plus(at: Time, nanos: i128) -> Time {
    let nanos = i64::try_from(nanos).unwrap_or(i64::MAX);
    at.checked_add_signed(TimeDelta::nanoseconds(nanos)).unwrap_or(at)
}
