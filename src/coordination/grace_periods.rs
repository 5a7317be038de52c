//! Alerts that expired while this node was down or paused, or just after, count as firing for a grace period in case
//! their sender is only late. That is a local guess: it is not replicated, and peers' records override it.

use std::collections::HashMap;

use crate::{
    alert::{Alert, Fingerprint},
    alert_store::{Alerts, grace_until},
    clock::Time,
    nflog::{AlertHash, LastStatus, LogEntry},
};

/// The alerts that are in a grace period.
#[derive(Debug, Default)]
pub struct GracePeriods(HashMap<Fingerprint, Grace>);

#[derive(Debug)]
struct Grace {
    hash: AlertHash,
    ended_at: Time,
    until: Time,
}

impl Grace {
    /// Restores the original end, unless the alert has been refreshed.
    fn end(&self, alert: &mut Alert) {
        if alert.ends_at == Some(self.until) {
            alert.ends_at = Some(self.ended_at);
        }
    }
}

impl GracePeriods {
    /// For the alerts loaded from disk (see [`Alerts::restore`]).
    #[must_use]
    pub fn of(restored: &[Alert], start: Time) -> Self {
        let mut grace_periods = GracePeriods::default();
        grace_periods.add(restored, start);
        grace_periods
    }

    /// Starts grace periods at `start`.
    pub fn add(&mut self, alerts: &[Alert], start: Time) {
        let grace = |alert: &Alert| {
            let until = grace_until(alert, start)?;
            let ended_at = alert.ends_at.unwrap_or(start);
            Some((alert.fingerprint(), Grace { hash: AlertHash::of(&alert.labels), ended_at, until }))
        };
        self.0.extend(alerts.iter().filter_map(grace));
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether the alert fires only because of its grace period.
    #[must_use]
    pub fn holds(&self, alert: Fingerprint, ends_at: Option<Time>) -> bool {
        !self.0.is_empty() && self.0.get(&alert).is_some_and(|grace| ends_at == Some(grace.until))
    }

    /// Ends the grace period if a peer's record covers this firing or a later one. Call before merging, where the
    /// extended end would win.
    pub fn end_for_record(&mut self, record: &Alert, alerts: &Alerts) {
        let fingerprint = record.fingerprint();
        let Some(grace) = self.0.get(&fingerprint) else { return };
        if let Some(entry) = alerts.get(fingerprint) {
            let mut alert = entry.lock();
            if record.period < alert.period {
                return;
            }
            grace.end(&mut alert);
        }
        self.0.remove(&fingerprint);
    }

    /// Ends the grace periods of alerts that the log entry records as resolved.
    pub fn end_for_resolved(&mut self, logged: &LogEntry, alerts: &Alerts) {
        self.0.retain(|fingerprint, grace| {
            let LastStatus::Resolved(end) = logged.status(grace.hash) else { return true };
            let Some(entry) = alerts.get(*fingerprint) else { return false };
            let mut alert = entry.lock();
            let is_over = end.is_end_of(&alert);
            if is_over {
                grace.end(&mut alert);
            }
            !is_over
        });
    }

    /// Drops grace periods that are over.
    pub fn expire(&mut self, now: Time) {
        self.0.retain(|_, grace| grace.until > now);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::{
        alert::Labels,
        alert_store::AlertsConfig,
        nflog::{History, Memory, Resolved, Writer},
    };

    #[test]
    fn a_logged_resolution_ends_the_grace_period_of_its_own_firing_only() {
        let at = |seconds| Time::from_timestamp(seconds, 0).unwrap();
        let alert = Alert {
            labels: [("alertname", "Disk")].into_iter().collect(),
            annotations: Labels::default(),
            generator_url: "".into(),
            starts_at: at(0),
            ends_at: Some(at(60)),
            updated_at: at(0),
            timeout: false,
            period: 2,
            accepted_at: at(0),
            explicit: false,
            bounds: None,
        };
        for (period, is_over) in [(1, false), (2, true)] {
            let alerts = Alerts::new(AlertsConfig { per_alertname_limit: 0, retention: Duration::from_secs(3600) });
            let mut grace_periods = GracePeriods::of(std::slice::from_ref(&alert), at(100));
            alerts.restore([alert.clone()], at(100));
            let (done, sent, ends_at) = (at(70), at(70), at(60));
            let end = Resolved { done, writer: Writer(1), sent, period, explicit: false, ends_at, saw: None };
            let history = (AlertHash::of(&alert.labels), History { resolved: Some(end), ..History::default() });
            grace_periods.end_for_resolved(&LogEntry::new(1, done, at(999), (Memory::new(), done), [history]), &alerts);
            let after = alerts.get(alert.fingerprint()).unwrap().alert();
            assert_eq!(after.resolved_at(at(100)), is_over);
            assert_eq!(grace_periods.holds(alert.fingerprint(), after.ends_at), !is_over, "a guess must stay local");
        }
    }
}
