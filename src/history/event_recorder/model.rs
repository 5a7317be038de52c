//! The events that can be recorded. An event shares its strings with the alert or silence that it is about.

use std::{sync::Arc, time::Duration};

use crate::{
    alert::{Alert, Fingerprint, Labels, matcher::Matcher},
    config::InhibitRule,
    state::{nflog::AlertHash, silence::Silence},
};

/// An event for the outputs of `event_recorder`.
#[derive(Clone, Debug)]
pub enum Event {
    Startup {
        version: &'static str,
        build_context: String,
    },
    Shutdown,
    /// A new alert was received.
    AlertCreated(Alert),
    /// An alert was added to a group.
    AlertGrouped {
        alert: Alert,
        group: Arc<Group>,
    },
    /// An alert that is already in a group was posted again. The event is written as `alertGrouped`, and only to
    /// outputs that have a `name`, since these use the schema of Alertmanager 0.35.
    AlertReposted {
        alert: Alert,
        group: Arc<Group>,
    },
    /// A resolved alert was removed from its group after the notification.
    AlertResolved {
        alert: Alert,
        group: Arc<Group>,
    },
    /// An integration has sent a notification.
    Notification(Box<Notification>),
    SilenceCreated(Silence),
    SilenceUpdated(Silence),
    /// An alert was silenced when its group was flushed.
    SilenceMutedAlert {
        silence: Arc<Silence>,
        alert: Fingerprint,
        labels: Labels,
    },
    InhibitionMutedAlert {
        rule: Arc<InhibitRule>,
        alert: Fingerprint,
        labels: Labels,
        source: Fingerprint,
    },
}

impl Event {
    /// Returns the event's value for the metrics' label `event_type`.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Event::Startup { .. } => "alertmanager_startup_event",
            Event::Shutdown => "alertmanager_shutdown_event",
            Event::AlertCreated(_) => "alert_created",
            Event::AlertGrouped { .. } | Event::AlertReposted { .. } => "alert_grouped",
            Event::AlertResolved { .. } => "alert_resolved",
            Event::Notification(_) => "notification",
            Event::SilenceCreated(_) => "silence_created",
            Event::SilenceUpdated(_) => "silence_updated",
            Event::SilenceMutedAlert { .. } => "silence_muted_alert",
            Event::InhibitionMutedAlert { .. } => "inhibition_muted_alert",
        }
    }
}

/// The aggregation group that an event is about.
#[derive(Clone, Debug)]
pub struct Group {
    pub key: Arc<str>,
    pub labels: Labels,
    pub receiver: Arc<str>,
}

#[derive(Clone, Debug)]
pub struct Notification {
    pub group: Arc<Group>,
    /// The matchers of the group's route.
    pub matchers: Vec<Matcher>,
    /// A UUID of the group, which changes when the group is deleted and created again.
    pub group_uuid: String,
    /// The alerts in the notification.
    pub alerts: Vec<Alert>,
    pub firing: Vec<AlertHash>,
    pub resolved: Vec<AlertHash>,
    /// The alerts of the group that were silenced, inhibited or muted by a time interval.
    pub muted: Vec<Alert>,
    pub repeat_interval: Duration,
    /// Why the notification was due, as in the payloads' field `notification_reason`.
    pub reason: Reason,
    /// The sequence number of the flush, which is written as `flushId`.
    pub flush: u64,
    /// The integration's type, such as `webhook`, and its index in the receiver.
    pub integration: (&'static str, usize),
}

/// Why a notification was sent, as the event recorder reports it: for example new alerts, resolved alerts or a repeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    Unspecified,
    FirstNotification,
    NewAlerts,
    SomeResolved,
    AllResolved,
    Repeat,
}
