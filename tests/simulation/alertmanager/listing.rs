//! What Alertmanager's API and its cluster port show to a shadow.

use std::{sync::Arc, time::Duration};

use carillon::{
    alert::Labels,
    app::shadow::source::{ListedAlert, ListedStatus, State, log_of},
    base::clock::Time,
};

use super::{Alert, Alertmanager};
use crate::process::time_of;

impl Alertmanager {
    pub fn listing(&self, started_at: Time, config: &Arc<str>) -> State {
        let state = self.state.lock();
        let now = self.now();

        // A time interval does not show in the list of alerts.
        let listed = |alert: &Alert| {
            let is_muted = state.records.is_silenced(&alert.labels, now)
                || state.alerts.inhibit(&alert.labels, &state.config.inhibit, now);
            ListedAlert {
                labels: Labels::from_pairs(alert.labels.iter()),
                annotations: Labels::from_pairs([("note", alert.note.to_string())]),
                generator_url: "http://prometheus.invalid/".to_owned(),
                starts_at: time_of(alert.starts_at),
                ends_at: time_of(alert.ends_at),
                status: ListedStatus { state: if is_muted { "suppressed" } else { "active" }.to_owned() },
            }
        };

        State {
            started_at,
            has_peers: self.setup.cluster.is_some(),
            config: Arc::clone(config),
            alerts: state.alerts.all().iter().filter(|alert| alert.ends_at > now).map(listed).collect(),
            silences: state.records.listed_silences(),
            log: Ok(log_of(&state.records.all())),
            counters: None,
            took: Duration::ZERO,
        }
    }
}
