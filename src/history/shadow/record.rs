//! The JSON lines in which a shadow stores its observations. A shadow is a node that polls a running Alertmanager and
//! only pretends to notify, so that their notifications can be compared.
//!
//! Fields with a serde default may be missing in lines from older releases.

use std::collections::{BTreeMap, BTreeSet};

use chrono::TimeDelta;
use serde::{Deserialize, Serialize};

use crate::base::clock::Time;

/// How long after its deadline a notification still counts as on time, because timers fire late on a busy machine.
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

/// The result of one poll of Alertmanager. It says whether Carillon's notifications could be compared with
/// Alertmanager's, from `at` until the next stored poll.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Reading {
    pub at: Time,
    /// Whether this is the first stored poll of Alertmanager since this node started. If so, the time since the
    /// previous stored poll counts as downtime.
    pub is_first: bool,
    /// The problem that prevents the comparison with Alertmanager from this poll until the next stored one, as a text
    /// for users. `None` if there is no problem.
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
    /// Carillon's configuration differs from Alertmanager's. The string names the parts that differ.
    Different(String),
}

/// One firing of an alert, that is, an unbroken period in which Alertmanager's API lists the alert. Each change is
/// appended to the file as a new JSON line, and only the last line of a firing counts.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct SeenFiring {
    pub labels: BTreeMap<String, String>,
    /// When this node first saw the alert in Alertmanager's list, which begins this firing.
    pub from: Time,
    pub until: Option<Time>,
    /// The time since which Alertmanager has listed the alert as active, that is, not suppressed. `None` while the
    /// alert is suppressed, and after it has ended.
    pub active_since: Option<Time>,
    /// The longest time in seconds for which Alertmanager listed the alert as active (not suppressed) without a break.
    /// A period that is still going on is not included.
    pub active_seconds: i64,
    /// Whether the alert was already firing when this node began to poll Alertmanager. Its first notification may then
    /// be unknown, so it is not compared.
    #[serde(default)]
    pub is_old: bool,
    pub receivers: BTreeMap<String, Notices>,
}

/// When Alertmanager and Carillon notified one receiver of one alert firing, and what may explain a difference between
/// them. The maps are keyed by integration name.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Notices {
    /// The longest time in seconds that the alert may have to wait for a flush to this receiver, including the delay of
    /// polling Alertmanager. If several routes lead to the receiver, the one with the shortest wait is used.
    pub flush_seconds: i64,
    /// When Alertmanager first sent a notification of this alert firing, by integration name.
    pub alertmanager: BTreeMap<String, Time>,
    pub carillon: BTreeMap<String, Time>,
    #[serde(default)]
    pub timing: Option<Timing>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub causes: BTreeMap<String, Cause>,
    /// For each integration name, the documented reason why Carillon notified differently from Alertmanager on purpose.
    /// It is not stored in `causes`, because older releases would reject a line with an unknown cause.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub deliberate: BTreeMap<String, Deliberate>,
    /// When Alertmanager first repeated its "firing" notification although the alert had already ended, by integration
    /// name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub stale_repeats: BTreeMap<String, Time>,
    /// The integrations for which a missing notification by Alertmanager is no error. The alert resolved and fired
    /// again so quickly that Alertmanager may have seen one unbroken firing, which it had already notified.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub continued_by_alertmanager: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub continued_by_carillon: BTreeSet<String>,
}

/// The deadlines for the first notification of a firing alert, according to the timers in Alertmanager's configuration.
/// They decide whether a notification counts as late or missed.
#[derive(Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub struct Timing {
    /// The maximum delay in seconds with which this node sees a change in the Alertmanager that it polls.
    pub lag_seconds: i64,
    /// When `group_wait` ends, if the alert created a new aggregation group. `None` if it joined an existing one, or
    /// may have.
    pub first_flush: Option<Time>,
    /// The deadline for the alert's first notification. It is set to the current time when a poll of Alertmanager first
    /// shows that the alert has been unmuted long enough for a flush. `None` until then.
    pub due: Option<Time>,
    /// Whether any poll of Alertmanager found the alert routed to this receiver and not muted.
    pub was_unmuted: bool,
}

/// Why Carillon did not send a notification that Alertmanager sent, or the other way round.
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
    /// Alertmanager did not notify although the alert fired again, because its notification log still listed the alert
    /// as notified. All other variants explain why Carillon did not notify.
    StillLogged,
}

impl Cause {
    /// Whether this cause alone proves that Carillon would have missed a notification that Alertmanager sent. That is
    /// so if Carillon lacks the route or the integration. Other causes depend on the timing of flushes, or on what this
    /// node knew about other alerts.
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
    /// Whether this intended difference makes Carillon omit a notification that Alertmanager sends. If `false`, it
    /// makes Carillon send an additional one.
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

/// Alerts that Alertmanager's notification log shows as notified, but that this node saw in none of its polls of
/// Alertmanager. Only their group and their number are known, because that log has no labels of alerts.
#[derive(Clone, Serialize, Deserialize)]
pub struct Unseen {
    pub at: Time,
    pub group: String,
    pub receiver: String,
    pub integration: String,
    pub count: usize,
}

/// Counts the messages of one integration for which a template failed in Carillon, so that Carillon would have sent a
/// fallback text.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Fallback {
    /// When a template of this integration last failed, so that a fallback text was needed.
    pub at: Time,
    pub fault: String,
    pub receiver: String,
    pub integration: String,
    pub count: usize,
}

/// How many notifications Alertmanager and Carillon each sent since the previous poll of Alertmanager, by type of
/// integration. These totals are stored only while Alertmanager's notification log cannot be read.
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
