//! Follows each firing, and notes when each program first notifies it.

use std::collections::BTreeMap;

use chrono::TimeDelta;

use super::source::{Log, State};
use crate::{
    alert::{Fingerprint, Labels},
    base::clock::{Time, delta},
    config::Route,
    history::shadow::{Line, Notices, SeenFiring},
    integrations::Notification,
    state::nflog::{AlertHash, LogKey},
    web::api::Api,
};

#[derive(Default)]
pub struct Tracker {
    firings: BTreeMap<AlertHash, Tracked>,
    /// The time of each entry of Alertmanager's log at the last reading.
    logged: BTreeMap<LogKey, Time>,
    has_begun: bool,
}

struct Tracked {
    firing: SeenFiring,
    fingerprint: Fingerprint,
    /// It fired before the shadow started, and is not compared.
    is_old: bool,
    has_changed: bool,
    listed_at: Time,
    /// The shortest flush of its routes. It also stands for a receiver that only Alertmanager's file gives it.
    flush_seconds: i64,
}

impl Tracked {
    fn new(labels: &Labels, routes: &[&Route], slack: TimeDelta, now: Time) -> Self {
        let mut firing = SeenFiring {
            labels: labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
            from: now,
            ..SeenFiring::default()
        };

        for route in routes {
            let seconds = delta(route.group_wait.max(route.group_interval)).num_seconds() + slack.num_seconds();
            let notices = firing
                .receivers
                .entry(route.receiver.to_string())
                .or_insert(Notices { flush_seconds: seconds, ..Notices::default() });
            notices.flush_seconds = notices.flush_seconds.min(seconds);
        }

        let flush_seconds = firing.receivers.values().map(|notices| notices.flush_seconds).min().unwrap_or_default();
        Tracked {
            firing,
            fingerprint: labels.fingerprint(),
            is_old: false,
            has_changed: false,
            listed_at: now,
            flush_seconds,
        }
    }

    fn set_state(&mut self, fires: bool, is_active: bool, now: Time) {
        let firing = &mut self.firing;
        self.has_changed |= fires != firing.until.is_none() || is_active != firing.active_since.is_some();
        firing.until = if fires { None } else { firing.until.or(Some(now)) };

        if is_active {
            firing.active_since.get_or_insert(now);
        } else if let Some(since) = firing.active_since.take() {
            firing.active_seconds = firing.active_seconds.max((now - since).num_seconds());
        }
    }

    fn note(
        &mut self,
        receiver: &str,
        side: fn(&mut Notices) -> &mut BTreeMap<String, Time>,
        integration: &str,
        at: Time,
    ) {
        let unrouted = Notices { flush_seconds: self.flush_seconds, ..Notices::default() };
        let times = side(self.firing.receivers.entry(receiver.to_owned()).or_insert(unrouted));
        self.has_changed |= !times.contains_key(integration);
        times.entry(integration.to_owned()).or_insert(at);
    }
}

impl Tracker {
    /// `slack` is by how much the shadow may lag behind.
    pub fn observe(&mut self, state: &State, api: &Api, slack: TimeDelta, now: Time) {
        let loaded = api.config.load();
        let routes = loaded.config.route.all_routes();
        for alert in &state.alerts {
            let tracked = self.firings.entry(AlertHash::of(&alert.labels)).or_insert_with(|| {
                let own =
                    api.dispatcher.routes_of(&alert.labels).into_iter().filter_map(|index| routes.get(index).copied());
                Tracked { is_old: !self.has_begun, ..Tracked::new(&alert.labels, &own.collect::<Vec<_>>(), slack, now) }
            });
            tracked.listed_at = now;
            tracked.set_state(true, alert.status.state != "suppressed", now);
        }
        self.has_begun = true;

        // The node's copy outlasts a restart of Alertmanager.
        for tracked in self.firings.values_mut().filter(|tracked| tracked.listed_at != now) {
            let fires = api.alerts.get(tracked.fingerprint).is_some_and(|entry| !entry.resolved_at(now));
            tracked.set_state(fires, false, now);
        }

        if let Ok(log) = &state.log {
            self.note_logged(log);
        }
    }

    /// Notes what Alertmanager has notified since the last reading.
    fn note_logged(&mut self, log: &Log) {
        for (key, at, alerts) in log.iter().filter(|(key, at, _)| self.logged.get(key) < Some(at)) {
            let integration = format!("{}[{}]", key.integration, key.index);
            for alert in alerts {
                if let Some(tracked) = self.firings.get_mut(&AlertHash(*alert)) {
                    tracked.note(&key.receiver, |notices| &mut notices.alertmanager, &integration, *at);
                }
            }
        }

        self.logged = log.iter().map(|(key, at, _)| (key.clone(), *at)).collect();
    }

    pub fn note_own(&mut self, sent: &Notification, integration: &str) {
        for alert in sent.alerts.iter().filter(|alert| !alert.resolved_at(sent.now)) {
            if let Some(tracked) = self.firings.get_mut(&AlertHash::of(&alert.labels)) {
                tracked.note(&sent.receiver, |notices| &mut notices.carillon, integration, sent.now);
            }
        }
    }

    /// The lines to write. A firing is forgotten when it has been over for a flush.
    pub fn take_changes(&mut self, now: Time) -> Vec<Line> {
        let mut lines = Vec::new();
        self.firings.retain(|_, Tracked { firing, is_old, has_changed, flush_seconds, .. }| {
            let is_notified =
                firing.receivers.values().any(|it| !it.alertmanager.is_empty() || !it.carillon.is_empty());
            if std::mem::take(has_changed) && is_notified && !*is_old {
                lines.push(Line::Firing(firing.clone()));
            }

            firing.until.is_none_or(|until| (now - until).num_seconds() <= *flush_seconds)
        });
        lines
    }
}
