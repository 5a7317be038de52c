//! Until when notifications wait, for a time interval or for a node that settles.

use crate::{
    alert::timeinterval::TimeInterval,
    base::clock::{Time, delta},
    web::{
        api::ClusterStatus,
        ui::{
            html::{Html, html},
            times::LocalTime,
        },
    },
};

/// When the intervals next end or, with `outside`, begin. Searches two weeks ahead.
pub fn next_change(intervals: &[&TimeInterval], now: Time, outside: bool) -> Option<Time> {
    let holds = |at| intervals.iter().any(|interval| interval.contains(at)) != outside;

    let minute = chrono::DurationRound::duration_trunc(now, chrono::TimeDelta::minutes(1)).ok()?;
    let near = (1..=1_440).map(chrono::TimeDelta::minutes);
    let quarter = chrono::DurationRound::duration_trunc(now, chrono::TimeDelta::minutes(15)).ok()?;
    let far = (97..=14 * 96).map(|n| quarter + chrono::TimeDelta::minutes(n * 15));

    near.map(|ahead| minute + ahead).chain(far).find(|at| !holds(*at))
}

/// `, or until 04:01:00 at the latest`. Empty after that time, which happens when a paused node settles again.
pub fn settles_by(cluster: &ClusterStatus, time: &LocalTime, started_at: Time) -> Html {
    let by = started_at + delta(cluster.setup.settle_timeout);
    if by > time.now { html!(", or until {} at the latest", time.clock(by)) } else { Html::default() }
}
