//! Computes how long notifications are delayed by a time interval, or by a node's wait for gossip to settle.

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

/// Returns the next time that lies outside all `intervals`, such as the end of a mute. If `outside` is true, the search
/// starts outside them, and finds the next time inside one. Returns `None` if that is more than two weeks away.
pub fn next_change(intervals: &[&TimeInterval], now: Time, outside: bool) -> Option<Time> {
    let holds = |at| intervals.iter().any(|interval| interval.contains(at)) != outside;

    let minute = chrono::DurationRound::duration_trunc(now, chrono::TimeDelta::minutes(1)).ok()?;
    let near = (1..=1_440).map(chrono::TimeDelta::minutes);
    let quarter = chrono::DurationRound::duration_trunc(now, chrono::TimeDelta::minutes(15)).ok()?;
    let far = (97..=14 * 96).map(|n| quarter + chrono::TimeDelta::minutes(n * 15));

    near.map(|ahead| minute + ahead).chain(far).find(|at| !holds(*at))
}

/// Returns a phrase such as `, or until 04:01:00 at the latest` that says when this node stops waiting for gossip to
/// settle. It is empty if that time has passed, as when a node has to settle again after a pause.
pub fn settles_by(cluster: &ClusterStatus, time: &LocalTime, started_at: Time) -> Html {
    let by = started_at + delta(cluster.setup.settle_timeout);
    if by > time.now { html!(", or until {} at the latest", time.clock(by)) } else { Html::default() }
}
