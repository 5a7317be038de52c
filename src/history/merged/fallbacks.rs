//! Finds the alerts that a fallback was told of. Pure.

use super::{Fallback, MergedHistory};
use crate::{
    alert::{Fingerprint, Labels, alarm_text::ALERT_LABEL},
    base::clock::Time,
    history::decision_log::{Counted, Reported},
};

/// A `NotificationUndelivered` alert in a message that a fallback has accepted.
pub(super) struct Alarm {
    pub message: Fallback,
    pub reported: Reported,
    pub labels: Labels,
    /// When the first of the reported alerts failed.
    pub start: Time,
}

impl MergedHistory {
    /// Adds the messages that have the `alarms`.
    pub(super) fn add_fallbacks(&mut self, mut alarms: Vec<Alarm>) {
        fn message(alarm: &Alarm) -> impl Ord {
            (alarm.message.at, alarm.message.target.order())
        }
        alarms.retain(|alarm| (self.from..=self.until).contains(&alarm.message.at));
        alarms.sort_by(|a, b| (message(a), a.reported.alarm).cmp(&(message(b), b.reported.alarm)));

        for of_message in alarms.chunk_by(|a, b| message(a) == message(b)) {
            let mut alerts = Vec::from_iter(of_message.iter().flat_map(|alarm| self.reported_by(alarm)));
            alerts.sort_unstable();
            alerts.dedup();
            if !alerts.is_empty() {
                self.fallbacks.push(Fallback { alerts, ..of_message[0].message.clone() });
            }
        }
    }

    /// Returns the alerts that `alarm` lists or counts. A list of all alerts of a storm would be unbounded.
    fn reported_by(&self, alarm: &Alarm) -> Vec<Fingerprint> {
        let Alarm { reported, labels, .. } = alarm;
        let mut alerts = Vec::from_iter(reported.listed.iter().copied().filter(|it| self.alerts.contains_key(it)));

        for failure in self.failures.iter().filter(|failure| {
            reported.counted != Counted::None
                && labels.get("receiver") == Some(&failure.target.receiver)
                && labels.get("integration") == Some(&failure.target.integration.kind)
        }) {
            let is_counted = |alert: &&Fingerprint| {
                let name = self.alerts.get(alert).and_then(|timeline| timeline.labels.get("alertname"));
                (reported.counted == Counted::OfAnyName || name == labels.get(ALERT_LABEL))
                    && !failure.delivered_before.contains(alert)
            };
            let parts = failure.parts.iter().filter(|part| (alarm.start..=alarm.message.at).contains(&part.from));
            alerts.extend(parts.flat_map(|part| &part.alerts).filter(is_counted));
        }
        alerts
    }
}
