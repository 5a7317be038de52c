//! Holds the receiver's record against the storm.
//!
//! Each alert must arrive once as firing, whatever the mute does, and not after its "resolved". Half of the
//! backlog must arrive within the time that the rate limit needs for all groups, plus [`BACKLOG_WITHIN`]. The requests
//! may be [`REQUESTS_FACTOR`] times as many as Alertmanager's back-off makes on each node.
//!
//! A refused login is tried only [`LOGINS`] times, so an alert may wait for its second flush, and be over by then.

use super::{
    FIRST_FLUSH, GROUPS, SECOND_FLUSH, Storm,
    service::{Kind, Request},
};

/// After an outage, three Alertmanagers have delivered most groups within so many seconds.
const BACKLOG_WITHIN: f64 = 15.0;
/// Carillon may make so many requests for each of Alertmanager's.
const REQUESTS_FACTOR: f64 = 1.5;

/// How often the nodes together try a refused password for one flush.
const LOGINS: usize = 3;

type Check = fn(&Storm, &[Request]) -> Option<String>;

pub fn harms(storm: &Storm, requests: &[Request]) -> Vec<String> {
    let checks: &[Check] = match storm.kind {
        Kind::Login => &[false_firings, late_after_refused_login, wrong_number_of_logins],
        _ => &[false_firings, lost_or_repeated, slow_backlog, too_many_requests],
    };
    checks.iter().filter_map(|check| check(storm, requests)).collect()
}

/// When the service accepted the group as firing.
fn arrivals(requests: &[Request], group: usize) -> impl Iterator<Item = f64> {
    requests.iter().filter(move |one| one.group == group && one.is_firing && one.is_accepted).map(|one| one.at)
}

fn false_firings(_: &Storm, requests: &[Request]) -> Option<String> {
    let mut ends = requests.iter().filter(|one| one.is_accepted && !one.is_firing);
    let end = ends.find(|end| arrivals(requests, end.group).any(|at| at > end.at))?;
    Some(format!("FALSE: group {} came as firing after its \"resolved\"", end.group))
}

fn lost_or_repeated(_: &Storm, requests: &[Request]) -> Option<String> {
    let count = (0..GROUPS).filter(|group| arrivals(requests, *group).count() != 1).count();
    (count > 0).then(|| format!("NOT ONCE: {count} alerts were lost or repeated"))
}

/// Only the time counts in which the service is up.
fn slow_backlog(storm: &Storm, requests: &[Request]) -> Option<String> {
    let mut delays = Vec::new();
    for group in 0..GROUPS {
        let due = storm.back_at.max(storm.alerts[group].start + FIRST_FLUSH) as f64;
        delays.push(arrivals(requests, group).next().unwrap_or(f64::INFINITY) - due);
    }

    delays.sort_by(f64::total_cmp);
    let median = *delays.get(delays.len() / 2)?;
    let bound = storm.kind.seconds_for(GROUPS) + BACKLOG_WITHIN;
    (median > bound).then(|| format!("SLOW: half of the backlog took {median:.0} s, and may take {bound:.0} s"))
}

/// A rate limit counts as an outage for the time that all groups need to pass it.
fn too_many_requests(storm: &Storm, requests: &[Request]) -> Option<String> {
    let limited_for = storm.kind.seconds_for(GROUPS);
    let down_for = (storm.back_at - FIRST_FLUSH) as f64;
    let ends = requests.iter().filter(|one| one.is_accepted && !one.is_firing).count();

    let of_one_node = GROUPS * attempts_within(down_for + limited_for) + ends * attempts_within(limited_for);
    let theirs = storm.nodes * of_one_node;
    let ours = requests.len();
    (ours as f64 > REQUESTS_FACTOR * theirs as f64)
        .then(|| format!("MANY: {ours} requests for Alertmanager's {theirs}"))
}

fn late_after_refused_login(storm: &Storm, requests: &[Request]) -> Option<String> {
    let is_wrong = |group: &usize| {
        let life = &storm.alerts[*group];
        match arrivals(requests, *group).collect::<Vec<_>>()[..] {
            [] => life.end == u64::MAX,
            [at] => at > (life.start + SECOND_FLUSH) as f64 + BACKLOG_WITHIN,
            _ => true,
        }
    };
    let count = (0..GROUPS).filter(is_wrong).count();
    (count > 0).then(|| format!("NOT ONCE: {count} alerts were lost, late or repeated"))
}

/// Only a success before the second flush ends a group's logins early.
fn wrong_number_of_logins(storm: &Storm, requests: &[Request]) -> Option<String> {
    let is_wrong = |group: &usize| {
        let is_first =
            |one: &&Request| one.group == *group && one.at < (storm.alerts[*group].start + SECOND_FLUSH) as f64;
        let refused = requests.iter().filter(is_first).filter(|one| !one.is_accepted).count();
        let has_succeeded = requests.iter().filter(is_first).any(|one| one.is_accepted);
        refused > LOGINS || (refused < LOGINS && !has_succeeded)
    };
    let count = (0..GROUPS).filter(is_wrong).count();
    (count > 0).then(|| format!("LOGINS: {count} groups did not try the password {LOGINS} times"))
}

/// How often one Alertmanager offers a message that is refused for so many seconds, with the attempt that succeeds.
fn attempts_within(seconds: f64) -> usize {
    let mut attempts = 1;
    let mut waited = 0.0;
    let mut wait: f64 = 0.5;
    while waited < seconds {
        attempts += 1;
        waited += wait;
        wait = (wait * 1.5).min(60.0);
    }
    attempts
}

#[test]
fn the_attempts_are_those_that_alertmanager_was_seen_to_make() {
    // Three Alertmanagers had 38 mails refused in 150 s.
    let refused = 3 * (attempts_within(150.0) - 1);
    assert!(refused.abs_diff(38) <= 1, "{refused}");
}
