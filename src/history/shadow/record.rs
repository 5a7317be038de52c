//! The JSON lines that a shadow writes to its record. Fields with a default are missing in lines from older releases.
//!
//! A *reading* is one poll of Alertmanager's state. "Both programs" are Alertmanager and Carillon.

use std::collections::{BTreeMap, BTreeSet};

use chrono::TimeDelta;
use serde::{Deserialize, Serialize};

use crate::base::clock::Time;

/// The delay that a timer is allowed on a busy machine.
pub const TIMER_MARGIN: TimeDelta = TimeDelta::seconds(2);

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Line {
    Reading(Reading),
    Firing(SeenFiring),
    Unseen(Unseen),
    Fallback(Fallback),
    Counts(Counts),
}

/// The result of one poll of Alertmanager: whether the shadow could compare, from `at` until the next `Reading`.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Reading {
    pub at: Time,
    /// Whether this is the first reading since the shadow started.
    pub is_first: bool,
    /// Why the shadow cannot compare during this time, or `None` if it can.
    pub trouble: Option<String>,
    #[serde(default)]
    pub configurations: ConfigMatch,
}

/// Whether Carillon's configuration matches Alertmanager's.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum ConfigMatch {
    #[default]
    NotRead,
    Unreadable,
    Same,
    /// The configurations differ. The text names the parts in which they do.
    Different(String),
}

/// One firing of an alert, that is, a period in which Alertmanager lists the alert. The line is written again whenever
/// it changes, and the last version counts.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct SeenFiring {
    pub labels: BTreeMap<String, String>,
    /// When the shadow first saw the firing.
    pub from: Time,
    pub until: Option<Time>,
    /// Since when Alertmanager has listed the alert as not suppressed. `None` if it is suppressed or has ended.
    pub active_since: Option<Time>,
    /// The length in seconds of the longest earlier period in which the alert was not suppressed.
    pub active_seconds: i64,
    /// Whether the firing began before the shadow started.
    #[serde(default)]
    pub is_old: bool,
    pub receivers: BTreeMap<String, Notices>,
}

/// The notifications that both programs sent to one receiver about one firing. The maps are by integration name.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Notices {
    /// The longest wait for a flush on the receiver's fastest route, plus the shadow's lag, in seconds.
    pub flush_seconds: i64,
    /// When Alertmanager first notified each integration. `carillon` has the same for Carillon.
    pub alertmanager: BTreeMap<String, Time>,
    pub carillon: BTreeMap<String, Time>,
    #[serde(default)]
    pub timing: Option<Timing>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub causes: BTreeMap<String, Cause>,
    /// The deliberate difference that applies to each integration. It is not part of `causes`, because older releases
    /// would reject a line with a cause that they do not know.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub deliberate: BTreeMap<String, Deliberate>,
    /// When Alertmanager first notified each integration of the firing again after the firing had ended.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub stale_repeats: BTreeMap<String, Time>,
    /// The integrations for which Alertmanager may have taken this firing for a continuation of the previous one,
    /// because the pause between them was short. `continued_by_carillon` has the same for Carillon.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub continued_by_alertmanager: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub continued_by_carillon: BTreeSet<String>,
}

/// When a firing's first notification is due, according to the timers of Alertmanager's configuration.
#[derive(Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub struct Timing {
    /// The maximum number of seconds by which the shadow may be behind Alertmanager.
    pub lag_seconds: i64,
    /// The end of `group_wait` if the firing created a new group, and otherwise `None`.
    pub first_flush: Option<Time>,
    /// The time of the first reading at which the alert had been unmuted for long enough that a flush must have had it.
    pub due: Option<Time>,
    /// Whether at some reading the alert was routed to this receiver and not muted.
    pub was_unmuted: bool,
}

/// What kept one of the two programs from sending a notification that the other one sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Cause {
    NoRoute,
    NoIntegration,
    TimeInterval,
    Inhibition,
    Silence,
    LongerTimers,
    NoMessage,
    /// Alertmanager's notification log still had an earlier firing of the alert. All other causes apply to Carillon.
    StillLogged,
}

impl Cause {
    /// Whether the cause is independent of the timing of flushes, and of what the shadow knew about other alerts.
    #[must_use]
    pub fn is_certain(self) -> bool {
        matches!(self, Cause::NoRoute | Cause::NoIntegration)
    }

    pub(super) fn text(self) -> &'static str {
        match self {
            Cause::NoRoute => "Carillon does not route it to this receiver",
            Cause::NoIntegration => "Carillon's receiver has no such integration",
            Cause::TimeInterval => "a time interval muted it in Carillon",
            Cause::Inhibition => "it was inhibited in Carillon",
            Cause::Silence => "it was silenced in Carillon",
            Cause::LongerTimers => "Carillon's route has a longer group_wait or group_interval",
            Cause::NoMessage => "Carillon could not build the message",
            Cause::StillLogged => "Alertmanager's log still had an earlier firing of it",
        }
    }
}

/// A deliberate difference from Alertmanager, listed in docs/differences.md, that caused or prevented a notification.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Deliberate {
    AllSourcesInhibit,
    ExtendedAcknowledgement,
    NewFiring,
    NewFiringUnderAcknowledgement,
}

impl Deliberate {
    /// Whether this difference makes Carillon send fewer notifications than Alertmanager. The others make it send more.
    pub(super) fn holds_back(self) -> bool {
        matches!(self, Deliberate::AllSourcesInhibit | Deliberate::ExtendedAcknowledgement)
    }

    pub(super) fn text(self) -> &'static str {
        match self {
            Deliberate::AllSourcesInhibit => {
                "a deliberate difference: an alert that inhibits it still fired, and Alertmanager up to 0.34.0 \
                 remembers only one of several such alerts"
            }
            Deliberate::ExtendedAcknowledgement => {
                "a deliberate difference: Carillon extends an ACK! silence while its alerts fire; \
                 --silences.disable-acknowledgements turns that off"
            }
            Deliberate::NewFiring => {
                "a deliberate difference: Carillon notifies an alert that fires again, while Alertmanager's log still \
                 had an earlier firing of it"
            }
            Deliberate::NewFiringUnderAcknowledgement => {
                "a deliberate difference: Carillon notifies an alert that fires again under an ACK! silence; \
                 --silences.disable-acknowledgements turns that off"
            }
        }
    }
}

/// Firings that Alertmanager notified, but that the shadow saw in none of its readings. Only their group and their
/// number are known, because the notification log has no labels of alerts.
#[derive(Clone, Serialize, Deserialize)]
pub struct Unseen {
    pub at: Time,
    pub group: String,
    pub receiver: String,
    pub integration: String,
    pub count: usize,
}

/// Counts the messages of one integration in which Carillon would have replaced a failed template by a substitute text.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Fallback {
    /// The time of the last such message. `fault` says what went wrong in it.
    pub at: Time,
    pub fault: String,
    pub receiver: String,
    pub integration: String,
    pub count: usize,
}

/// The numbers of notifications that both programs sent since the previous reading, by type of integration. This line
/// is written only while Alertmanager's notification log cannot be read.
#[derive(Clone, Serialize, Deserialize)]
pub struct Counts {
    pub at: Time,
    pub by_kind: BTreeMap<String, Sent>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sent {
    pub alertmanager: u64,
    pub carillon: u64,
}
