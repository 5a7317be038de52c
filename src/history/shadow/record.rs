//! The lines of a shadow's record. Fields with a default are missing in the lines of older releases.

use std::collections::{BTreeMap, BTreeSet};

use chrono::TimeDelta;
use serde::{Deserialize, Serialize};

use crate::base::clock::Time;

/// By how much a timer may be late on a busy machine.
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

/// It holds until the next one.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Reading {
    pub at: Time,
    /// The shadow has just started.
    pub is_first: bool,
    /// Why this time is a gap.
    pub trouble: Option<String>,
    #[serde(default)]
    pub configurations: Likeness,
}

/// How the two configurations compare.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Likeness {
    #[default]
    NotRead,
    Unreadable,
    Same,
    /// With the names of the parts that differ.
    Different(String),
}

/// The time in which Alertmanager lists an alert. It is written again whenever it changes, and its last line counts.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct SeenFiring {
    pub labels: BTreeMap<String, String>,
    /// When the shadow first saw it.
    pub from: Time,
    pub until: Option<Time>,
    /// Since when Alertmanager lists it as not suppressed.
    pub active_since: Option<Time>,
    /// The longest earlier time of that kind.
    pub active_seconds: i64,
    /// It began before the shadow started.
    #[serde(default)]
    pub is_old: bool,
    pub receivers: BTreeMap<String, Notices>,
}

/// What one receiver got of one firing.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Notices {
    /// The longest wait for a flush, with the pause between two readings.
    pub flush_seconds: i64,
    /// The first notification of each integration.
    pub alertmanager: BTreeMap<String, Time>,
    pub carillon: BTreeMap<String, Time>,
    #[serde(default)]
    pub timing: Option<Timing>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub causes: BTreeMap<String, Cause>,
    /// It is apart from `causes`, because older releases would refuse a line with a cause that they do not know.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub deliberate: BTreeMap<String, Deliberate>,
    /// When Alertmanager first repeated its notification after the firing's end.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub stale_repeats: BTreeMap<String, Time>,
    /// The integrations for which the program may have missed the short pause before this firing.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub continued_by_alertmanager: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub continued_by_carillon: BTreeSet<String>,
}

/// When a page is owed, by the timers of Alertmanager's configuration.
#[derive(Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub struct Timing {
    /// By how much the shadow may lag behind.
    pub lag_seconds: i64,
    /// The end of `group_wait`, if the firing has opened its group.
    pub first_flush: Option<Time>,
    /// At this reading it had been unmuted for so long that a flush must have seen it.
    pub due: Option<Time>,
    /// It was routed here, and not muted, at some reading.
    pub was_unmuted: bool,
}

/// What stood in one program's way when the other notified.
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
    /// The only one in Alertmanager's way.
    StillLogged,
}

impl Cause {
    /// Whether it holds whatever the shadow knew of other alerts, and whenever it flushed.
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

/// A row of docs/differences.md that has decided on a notification.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Deliberate {
    AllSourcesInhibit,
    ExtendedAcknowledgement,
    NewFiring,
    NewFiringUnderAcknowledgement,
}

impl Deliberate {
    /// Whether Carillon sends less for it. Otherwise it sends more.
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

/// Alertmanager has notified firings that no reading has shown. Its log names only their group.
#[derive(Clone, Serialize, Deserialize)]
pub struct Unseen {
    pub at: Time,
    pub group: String,
    pub receiver: String,
    pub integration: String,
    pub count: usize,
}

/// Messages of one integration that would have had a fallback text.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Fallback {
    /// The time and the fault of the last one.
    pub at: Time,
    pub fault: String,
    pub receiver: String,
    pub integration: String,
    pub count: usize,
}

/// The notifications of both programs since the reading before, while there is no notification log.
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
