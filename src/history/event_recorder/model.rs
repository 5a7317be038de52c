//! The events that can be recorded. They share their texts with the alerts and silences that they are about.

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
    /// An alert that is in a group was posted again. Written as `alertGrouped`, to outputs with a name only.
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
    /// The label `event_type` of the metrics.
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
    /// Of the group's route.
    pub matchers: Vec<Matcher>,
    /// Changes when the group is created again.
    pub group_uuid: String,
    /// The alerts in the notification.
    pub alerts: Vec<Alert>,
    pub firing: Vec<AlertHash>,
    pub resolved: Vec<AlertHash>,
    /// Alerts of the group that were silenced, inhibited or muted.
    pub muted: Vec<Alert>,
    pub repeat_interval: Duration,
    /// `notification_reason` of payloads.
    pub reason: Reason,
    /// Number of the flush.
    pub flush: u64,
    /// Type (`webhook`) and index in the receiver.
    pub integration: (&'static str, usize),
}

/// Why the notification was due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    Unspecified,
    FirstNotification,
    NewAlerts,
    SomeResolved,
    AllResolved,
    Repeat,
}
