//! Warns of a route whose flushes can miss its active hours day after day, so that nothing is sent. This can happen
//! because a group is flushed every `group_interval`, counted from its first alert, and not when a time interval begins
//! or ends.

use std::{
    collections::{BTreeSet, HashMap},
    ops::Range,
    time::Duration,
};

use chrono::{DurationRound as _, TimeDelta};

use super::findings::Lint;
use crate::{
    alert::timeinterval::TimeInterval,
    base::clock::{Time, delta},
    carillonctl::configuration::note::Kind,
    config::{Config, Route},
    go::text::format_prometheus_duration,
};

const DAY: i64 = 24 * 60 * 60;
/// On how many consecutive days a route's flushes must miss its active hours before a warning is given. A route that
/// misses fewer days merely sends late.
const MISSED_DAYS_MIN: usize = 7;
/// How far ahead to check whether a route's flushes keep falling outside its active time intervals. It is long enough
/// to see a monthly interval being missed `MISSED_DAYS_MIN` times.
const HORIZON: TimeDelta = TimeDelta::days(250);

/// The longest gap between two time ranges, in seconds, across which they count as one range. People write a whole day
/// as 00:01 to 23:59, and mean no pause at midnight, whether in active or in mute intervals.
const MIDNIGHT_GAP: i64 = 120;

/// A time range in which a route may notify, in seconds since the start of the current day (UTC).
type Window = Range<i64>;

/// Remembers for which route settings the flushes can keep missing the route's active hours, as computed by
/// [`missed_window`]. The key is a route's active intervals, mute intervals and `group_interval`.
type Checked<'c> = HashMap<(&'c [String], &'c [String], Duration), Option<Duration>>;

impl<'c> Lint<'c> {
    pub fn missed_hours(&mut self, now: Time) {
        let config = self.config;
        self.missed_hours_below(&config.route, "route", now, &mut Checked::new());
    }

    fn missed_hours_below(&mut self, route: &'c Route, path: &str, now: Time, checked: &mut Checked<'c>) {
        let config = self.config;
        let key = (&*route.active_time_intervals, &*route.mute_time_intervals, route.group_interval);

        if can_be_muted_and_notifies(config, route)
            && let Some(window) = *checked.entry(key).or_insert_with(|| missed_window(config, route, now))
        {
            let what = format!(
                "with group_interval {}, a group's flushes can miss the route's hours day after day, and it is not sent",
                format_prometheus_duration(route.group_interval)
            );
            let advice = format!(
                "set group_interval to {} or less; repeat_interval keeps the reminders rare",
                format_prometheus_duration(window)
            );
            self.add(Kind::GroupInterval, &self.at(path, "group_interval"), what, &advice);
        }

        for (index, child) in route.routes.iter().enumerate() {
            self.missed_hours_below(child, &format!("{path}.routes[{index}]"), now, checked);
        }
    }
}

fn can_be_muted_and_notifies(config: &Config, route: &Route) -> bool {
    let has_intervals = !route.active_time_intervals.is_empty() || !route.mute_time_intervals.is_empty();
    let has_integrations = config.receiver(&route.receiver).is_some_and(|it| !it.integrations.is_empty());
    let keeps_alerts = route.routes.iter().all(|child| !child.matchers.is_empty());
    has_intervals && has_integrations && keeps_alerts
}

/// Checks whether the flushes of `route` can keep missing the periods in which its time intervals let it notify. If so,
/// returns the median length of those periods that are shorter than `group_interval`.
fn missed_window(config: &Config, route: &Route, now: Time) -> Option<Duration> {
    let interval = delta(route.group_interval).num_seconds().max(1);
    let windows = windows(config, route, now);
    let short = || windows.iter().filter(|window| window.end - window.start < interval);

    // In the worst case, a group is flushed just as some window closes.
    let phases: BTreeSet<i64> = short().map(|window| window.end % interval).collect();
    if !phases.into_iter().any(|phase| keeps_missing(&windows, phase, interval)) {
        return None;
    }

    let mut lengths: Vec<u64> = short().map(|window| window.end.abs_diff(window.start)).collect();
    lengths.sort_unstable();
    lengths.get(lengths.len() / 2).copied().map(Duration::from_secs)
}

fn keeps_missing(windows: &[Window], phase: i64, interval: i64) -> bool {
    let mut days = BTreeSet::new();
    windows.iter().any(|window| {
        let next_flush = window.start + (phase - window.start).rem_euclid(interval);
        if window.contains(&next_flush) {
            days.clear();
        } else {
            days.insert(next_flush / DAY);
        }
        days.len() >= MISSED_DAYS_MIN
    })
}

fn windows(config: &Config, route: &Route, now: Time) -> Vec<Window> {
    let named = |names: &[String]| -> Vec<&TimeInterval> {
        names.iter().filter_map(|name| config.time_intervals.get(name)).map(AsRef::as_ref).collect()
    };
    let active = named(&route.active_time_intervals);
    let mute = named(&route.mute_time_intervals);

    let start = now.duration_trunc(TimeDelta::days(1)).unwrap_or(now);
    let seconds = |time: Time| (time - start).num_seconds();
    let mut windows: Vec<Window> = Vec::new();
    let mut at = start;
    while at - start < HORIZON {
        let minutes = active.iter().chain(&mute).map(|interval| interval.steady_minutes(at)).min().unwrap_or(60);
        let until = at + TimeDelta::minutes(minutes);

        let holds = |intervals: &[&TimeInterval]| intervals.iter().any(|interval| interval.contains(at));
        if (active.is_empty() || holds(&active)) && !holds(&mute) {
            match windows.last_mut().filter(|last| seconds(at) - last.end <= MIDNIGHT_GAP) {
                Some(last) => last.end = seconds(until),
                None => windows.push(seconds(at)..seconds(until)),
            }
        }
        at = until;
    }

    windows.retain(|window| !active.is_empty() || window.end - window.start > MIDNIGHT_GAP);
    windows
}

#[cfg(test)]
mod tests {
    use super::{super::tests::notes, *};

    const OFFICE: &str = "times: [{start_time: '09:00', end_time: '17:00'}]";
    const NIGHT: &str = "times: [{start_time: '00:00', end_time: '08:00'}, {start_time: '18:00', end_time: '24:00'}]";

    fn advice(every: &str, key: &str, spec: &str) -> Option<String> {
        let file = format!(
            "route: {{receiver: r, group_interval: {every}, routes: [{{matchers: [a=b], {key}_time_intervals: [t]}}]}}\n\
             time_intervals: [{{name: t, time_intervals: [{{{spec}}}]}}]\n\
             receivers: [{{name: r, webhook_configs: [{{url: 'http://127.0.0.1/'}}]}}]"
        );
        notes(&file).into_iter().find(|note| note.kind == Some(Kind::GroupInterval)).map(|note| note.allowed)
    }

    #[test]
    fn flushes_that_keep_missing_the_hours_are_reported_with_an_interval_that_does_not() {
        for (every, key, spec, enough) in [
            ("24h", "active", OFFICE, "8h"),
            ("23h", "active", OFFICE, "8h"),
            ("12h", "mute", NIGHT, "10h"),
            ("24h", "active", &format!("{OFFICE}, weekdays: [monday], location: Asia/Kathmandu"), "8h"),
            ("24h", "active", &format!("{OFFICE}, days_of_month: ['1'], location: Europe/Berlin"), "8h"),
            ("1w", "mute", "weekdays: [saturday, sunday]", "5d"),
            ("5m", "active", "times: [{start_time: '09:00', end_time: '09:01'}]", "1m"),
        ] {
            let said = advice(every, key, spec).unwrap_or_default();
            assert!(said.starts_with(&format!("set group_interval to {enough} ")), "{every} {spec}: {said}");
            assert_eq!(advice(enough, key, spec), None, "{enough} {spec}");
        }
    }

    #[test]
    fn a_route_that_merely_sends_late_or_is_muted_on_purpose_gets_no_warning() {
        for (every, key, spec) in [
            ("9h", "active", OFFICE),
            ("10h", "active", &format!("{OFFICE}, weekdays: ['monday:friday']")),
            ("18h", "mute", NIGHT),
            ("24h", "mute", "weekdays: [saturday, sunday]"),
            ("2d", "active", "weekdays: [monday]"),
            ("24h", "mute", "months: [august]"),
            ("5m", "mute", "times: [{start_time: '00:00', end_time: '23:59'}]"),
            ("5m", "mute", "times: [{start_time: '00:01', end_time: '23:59'}]"),
            ("24h", "active", "times: [{start_time: '00:00', end_time: '23:59'}], weekdays: ['monday:friday']"),
            ("24h", "active", "years: ['2020']"),
        ] {
            assert_eq!(advice(every, key, spec), None, "{every} {spec}");
        }
    }
}
