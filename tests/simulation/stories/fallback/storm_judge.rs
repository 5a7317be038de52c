//! What the fallback promises in a storm: each undelivered alert is listed or counted in time, in few messages, and
//! each alarm ends. A needless message is accepted.

use std::collections::BTreeSet;

use carillon::alert::Alert;

use super::{
    Firing, Life,
    judge::{Course, NEVER, annotation, fires, repeated_message},
    services::{FALLBACK, Request},
};

/// Each of the two waves may get four alarms of single names, and one for the rest.
const ALARMS_MAX: usize = 10;

pub fn harms(life: &Life, requests: &[Request]) -> Vec<String> {
    let sent = requests.iter().filter(|request| request.kind == FALLBACK);
    let sent = sent.flat_map(|request| request.alerts.iter().map(|alarm| (request.at, alarm)));
    let (firing, ended): (Vec<_>, Vec<_>) = sent.partition(|(_, alarm)| fires(alarm));

    let mut harms = Vec::from_iter(repeated_message(requests));
    for alert in &life.alerts {
        let counting = firing.iter().find(|(at, alarm)| *at > alert.during.start as f64 && may_count(alarm, alert));
        let late = Course::of(life, alert, requests).late(counting.map_or(NEVER, |(at, _)| *at));
        harms.extend(late.map(|harm| format!("{harm}: {}", alert.instance)));
    }

    for (at, alarm) in &firing {
        if ended.iter().all(|(_, end)| end.labels != alarm.labels) {
            harms.push(format!("OPEN, the alarm of {at:.0} is never resolved"));
        }
    }

    let alarms: BTreeSet<_> = firing.iter().map(|(_, alarm)| alarm.fingerprint()).collect();
    if alarms.len() > ALARMS_MAX {
        harms.push(format!("FLOOD of {} alarms", alarms.len()));
    }
    harms
}

/// Whether the alarm counts alerts that it does not list, and its title admits this one.
fn may_count(alarm: &Alert, alert: &Firing) -> bool {
    let title = alarm.labels.get("alert").unwrap_or_default();
    annotation(alarm, "description").contains("and at least") && (title == alert.name || title.ends_with(" more"))
}
