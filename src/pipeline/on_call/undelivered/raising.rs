//! Decides how many new `NotificationUndelivered` alerts (*alarms*) to raise, and when, for the undelivered alerts that
//! none reports yet.

use std::{collections::BTreeMap, time::Duration};

use chrono::TimeDelta;
use xxhash_rust::xxh64::xxh64;

use super::{
    alarm::{Alarm, level},
    text::{self, ALERT_LABEL},
};
use crate::{
    alert::{Labels, Posted, own::UNDELIVERED_ID},
    pipeline::{
        delivery::failed_first_attempts::FailedFirstAttempt,
        dispatch::undelivered::{AlarmTimers, UndeliveredLookup},
        on_call::alarm_post::{ALARM_LIFETIME, post},
        routing::watches::Watched,
    },
};

/// The maximum number of separate `NotificationUndelivered` alerts for one integration within [`STORM_WINDOW`]. Beyond
/// it, all further undelivered alerts are reported together in one.
const SINGLE_ALARMS_MAX: usize = 4;
const STORM_WINDOW: TimeDelta = TimeDelta::minutes(5);
/// The time within which the next node will have tried a notification that the receiver refused from this node. It
/// assumes the default peer timeout.
const TAKEOVER_TIME: Duration = Duration::from_secs(20);
/// The minimum wait between a failed delivery and raising `NotificationUndelivered`. The wait lets the other groups
/// that were flushed at the same time fail too, so that one report can list the most severe alerts of all of them.
const GATHER_TIME: Duration = Duration::from_secs(1);
/// How late the notification of a `NotificationUndelivered` alert may be. It is on time if it is sent one `group_wait`
/// after the delivery failed.
const LATENESS_MAX: Duration = Duration::from_secs(15);

/// Builds new `NotificationUndelivered` alerts for the failed deliveries to one kind of integration in one receiver.
pub struct AlarmRaiser<'a> {
    pub watched: &'a Watched,
    /// The `NotificationUndelivered` alerts that already exist for this receiver and kind of integration.
    pub alarms: &'a [Alarm],
    pub lookup: &'a UndeliveredLookup<'a>,
    pub has_peers: bool,
    pub external_url: &'a str,
}

impl AlarmRaiser<'_> {
    /// Returns new `NotificationUndelivered` alerts for the failed deliveries in `uncovered`, which none reports yet.
    /// There is one for each alert name, or a single one if that would make too many. Each lists its most severe alert
    /// first.
    pub fn posts(&self, mut uncovered: Vec<&FailedFirstAttempt>) -> Vec<Posted<'static>> {
        sort_for_listing(&mut uncovered);
        let mut by_name: BTreeMap<&str, Vec<&FailedFirstAttempt>> = BTreeMap::new();
        for failure in &uncovered {
            by_name.entry(failure.entry.name()).or_default().push(failure);
        }

        let alarms_left = self.alarms_left();
        if by_name.len() <= alarms_left {
            by_name.values().filter_map(|alerts| self.post(alerts, false)).collect()
        } else {
            self.post(&uncovered, alarms_left == 0).into_iter().collect()
        }
    }

    /// Returns how many more separate `NotificationUndelivered` alerts may be raised before [`SINGLE_ALARMS_MAX`] is
    /// reached. Resolved ones do not count, so that a short outage does not keep the next alert from being raised early.
    fn alarms_left(&self) -> usize {
        let is_recent = |alarm: &&Alarm| alarm.is_open && self.lookup.now - alarm.alert.accepted_at < STORM_WINDOW;
        let weight = |alarm: &Alarm| if alarm.has_unlisted { SINGLE_ALARMS_MAX } else { 1 };
        SINGLE_ALARMS_MAX.saturating_sub(self.alarms.iter().filter(is_recent).map(weight).sum())
    }

    /// Returns the post that raises one `NotificationUndelivered` for all `alerts`. Returns `None` if it is too early,
    /// or if no route for `NotificationUndelivered` would take it. `is_storm` says that [`SINGLE_ALARMS_MAX`] is
    /// reached, in which case the alert is never raised ahead of time.
    fn post(&self, alerts: &[&FailedFirstAttempt], is_storm: bool) -> Option<Posted<'static>> {
        let now = self.lookup.now;
        let first = alerts.first()?;
        let labels = self.new_labels(first, &text::title(alerts))?;

        let failed_at = alerts.iter().map(|failure| failure.failed_at).min()?.min(now);
        let failed_for = (now - failed_at).to_std().unwrap_or_default();
        if !is_time_to_raise(failed_for, self.lookup.timers(&labels)?, is_storm, self.has_peers) {
            return None;
        }

        let link = format!("{}/why/{}", self.external_url, first.entry.fingerprint());
        Some(post(&labels, &text::annotations(self.watched, alerts), &link, failed_at, now + ALARM_LIFETIME))
    }

    /// Returns the labels for a new `NotificationUndelivered` alert, with an id that no existing one has. The id is
    /// derived from `first`, the first undelivered alert that it lists, so two nodes that report it choose the same
    /// labels.
    fn new_labels(&self, first: &FailedFirstAttempt, title: &str) -> Option<Labels> {
        let firing = xxh64(&first.entry.fingerprint().digits(), first.entry.lock().firing_number);
        let labels = |number: u64| {
            let id = format!("{:06x}", firing.wrapping_add(number) & 0xff_ffff);
            self.watched.alarm_labels(&[(ALERT_LABEL, title), (UNDELIVERED_ID, &id)])
        };

        let is_new = |labels: &Labels| self.alarms.iter().all(|alarm| alarm.alert.labels != *labels);
        (0..=self.alarms.len() as u64).map(labels).find(is_new)
    }
}

/// Sorts undelivered `alerts` for the description of `NotificationUndelivered`, the most severe first. Within a
/// severity, each name comes once before any comes twice, because only ten alerts are listed.
fn sort_for_listing(alerts: &mut Vec<&FailedFirstAttempt>) {
    alerts.sort_by_cached_key(|failure| failure.entry.labels().clone());

    let mut namesakes = BTreeMap::new();
    let mut ranked = Vec::new();
    for failure in alerts.drain(..) {
        let level = level(&failure.entry);
        let count: &mut usize = namesakes.entry((level, failure.entry.name())).or_default();
        *count += 1;
        ranked.push(((level, *count), failure));
    }

    ranked.sort_by_key(|(rank, _)| *rank);
    alerts.extend(ranked.into_iter().map(|(_, failure)| failure));
}

/// Whether to raise `NotificationUndelivered` now, when a delivery has been failing for `failed_for`. The aim is that
/// it is sent about its route's `group_wait` after the failure.
///
/// Its `startsAt` is the time of the failure. So it is flushed at once if that is longer ago than `group_wait`, and
/// otherwise waits for a whole `group_wait`. It is raised early where possible, because it would be lost if this node
/// died before raising it.
fn is_time_to_raise(failed_for: Duration, timers: AlarmTimers, is_storm: bool, has_peers: bool) -> bool {
    let AlarmTimers { group_wait, joins_interval } = timers;
    let least = if has_peers || is_storm { TAKEOVER_TIME } else { GATHER_TIME };
    if failed_for > group_wait.max(least) {
        return true;
    }
    if is_storm || group_wait < TAKEOVER_TIME || failed_for < GATHER_TIME {
        return false;
    }

    match joins_interval {
        Some(interval) => failed_for + interval >= group_wait + LATENESS_MAX,
        None => failed_for <= LATENESS_MAX,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_alarm_is_raised_as_early_as_its_group_wait_allows() {
        let secs = Duration::from_secs;
        let first_time = |from, wait, interval: Option<u64>, is_storm, has_peers| {
            let timers = AlarmTimers { group_wait: secs(wait), joins_interval: interval.map(secs) };
            (from..1000).find(|second| is_time_to_raise(secs(*second), timers, is_storm, has_peers)).unwrap()
        };

        assert_eq!(first_time(0, 60, None, false, true), 1);
        assert_eq!(first_time(40, 60, None, false, true), 61, "it must not wait twice");
        assert_eq!(first_time(0, 60, None, true, true), 61, "a storm is gathered");
        assert_eq!(first_time(0, 60, Some(300), false, true), 1, "the flush after the next would be too late");
        assert_eq!(first_time(0, 60, Some(30), false, true), 45);
        assert_eq!(first_time(0, 5, None, false, true), 21, "a peer may take over");
        assert_eq!(first_time(0, 5, None, false, false), 6);
    }
}
