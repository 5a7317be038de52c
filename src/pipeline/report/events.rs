//! Reports to the event recorder what happens to alerts in their groups.

use std::sync::Arc;

use xxhash_rust::xxh64::xxh64;

use crate::{
    alert::{Alert, Entry},
    base::clock::Time,
    history::event_recorder::{self, Event, Events, Notification},
    pipeline::{
        grouping::{
            group::{Group, GroupState},
            target::Target,
        },
        notify::{
            Reason,
            mute::{Mute, MuteStages},
        },
        parts::DispatcherParts,
        routing::plan::RouteInfo,
        stages::content::Content,
    },
    state::silence::Silences,
};

pub(super) struct EventWriter {
    events: Events,
    silences: Arc<Silences>,
}

impl EventWriter {
    pub fn new(parts: &DispatcherParts) -> Self {
        EventWriter { events: parts.events.clone(), silences: parts.silences.clone() }
    }

    pub fn record(&self, event: Event) {
        self.events.record(|| event);
    }

    pub fn record_grouped(&self, group: &Group, route: &RouteInfo, entry: &Entry) {
        self.events.record(|| Event::AlertGrouped { alert: entry.alert(), group: named(group, route) });
    }

    pub fn record_reposted(&self, group: &Group, route: &RouteInfo, entry: &Entry) {
        self.events.record(|| Event::AlertReposted { alert: entry.alert(), group: named(group, route) });
    }

    pub fn record_resolved(&self, group: &Group, route: &RouteInfo, entry: &Entry) {
        self.events.record(|| Event::AlertResolved { alert: entry.alert(), group: named(group, route) });
    }

    /// Records an event for each silence or inhibition rule that mutes an alert at this flush.
    pub fn record_mutes(&self, state: &GroupState, now: Time) {
        if !self.events.is_recording() {
            return;
        }

        let inhibitor = &state.route.inhibitor;
        let stages = MuteStages { inhibitor, silences: &self.silences, interval: None, now };
        for entry in state.members.iter().filter(|member| member.is_muted()).map(|member| &member.entry) {
            match stages.mute(entry.fingerprint(), entry.labels()) {
                Some(Mute::Inhibited { source, rule }) => {
                    let Some(rule) = inhibitor.rule(rule) else { continue };
                    self.events.record(|| Event::InhibitionMutedAlert {
                        rule,
                        alert: entry.fingerprint(),
                        labels: entry.labels().clone(),
                        source,
                    });
                }
                Some(Mute::Silenced(ids, _)) => {
                    for silence in ids.iter().filter_map(|id| self.silences.find(id.as_str())) {
                        self.events.record(|| Event::SilenceMutedAlert {
                            silence,
                            alert: entry.fingerprint(),
                            labels: entry.labels().clone(),
                        });
                    }
                }
                Some(Mute::Interval(_)) | None => {}
            }
        }
    }

    /// Builds the event to record if the receiver accepts `content`. Returns `None` if the event recorder is off.
    pub fn notification_event(&self, target: &Target, content: &Content) -> Option<Event> {
        if !self.events.is_recording() {
            return None;
        }

        let Target { group, route, integration, .. } = target;
        let firing = content.firing().collect();
        let resolved = content.resolved().collect();

        let state = group.lock();
        Some(Event::Notification(Box::new(Notification {
            group: named(group, route),
            matchers: route.route.matchers.iter().cloned().collect(),
            group_uuid: uuid_of(group),
            alerts: content.notification.alerts.clone(),
            firing,
            resolved,
            muted: muted_alerts(&state, content.notification.now),
            repeat_interval: route.route.repeat_interval,
            reason: reason(content.notification.reason),
            flush: state.flushes,
            integration: (integration.integration_key.kind, integration.integration_key.index),
        })))
    }
}

/// A UUID that changes when a group with the same key is created again.
fn uuid_of(group: &Group) -> String {
    let text = format!("{} {}", group.number, group.key);
    let mut bytes = [0; 16];
    bytes[..8].copy_from_slice(&xxh64(text.as_bytes(), 0).to_be_bytes());
    bytes[8..].copy_from_slice(&xxh64(text.as_bytes(), 1).to_be_bytes());
    uuid::Builder::from_random_bytes(bytes).into_uuid().to_string()
}

fn named(group: &Group, route: &RouteInfo) -> Arc<event_recorder::Group> {
    Arc::new(event_recorder::Group {
        key: group.key.clone(),
        labels: group.labels.clone(),
        receiver: route.receiver.name.clone(),
    })
}

/// The group's muted alerts as a notification would have them: firing ones have no end.
fn muted_alerts(state: &GroupState, now: Time) -> Vec<Alert> {
    let as_notified = |alert: Alert| if alert.resolved_at(now) { alert } else { Alert { ends_at: None, ..alert } };
    state.members.iter().filter(|member| member.is_muted()).map(|member| as_notified(member.entry.alert())).collect()
}

fn reason(reason: Reason) -> event_recorder::Reason {
    match reason {
        Reason::FirstNotification => event_recorder::Reason::FirstNotification,
        Reason::NewAlertsAdded => event_recorder::Reason::NewAlerts,
        Reason::SomeAlertsResolved => event_recorder::Reason::SomeResolved,
        Reason::AllAlertsResolved => event_recorder::Reason::AllResolved,
        Reason::RepeatIntervalElapsed => event_recorder::Reason::Repeat,
        Reason::Unknown | Reason::None => event_recorder::Reason::Unspecified,
    }
}
