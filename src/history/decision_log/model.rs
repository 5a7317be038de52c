//! A decision as the log keeps it: plain values. How they are encoded is in `wire`.
//!
//! The texts of the enums are values of the API.

use std::{fmt, str::FromStr, sync::Arc, time::Duration};

use crate::{
    alert::{Fingerprint, Labels},
    base::clock::Time,
};

/// Alerts that a decision lists; [`Totals`] counts all.
pub const ALERTS_MAX: usize = 256;

/// A flush of a group after which nothing was sent, or one attempt to send.
#[derive(Clone, Debug, PartialEq)]
pub struct Decision {
    /// The node that decided.
    pub node: Arc<str>,
    /// Ascending number, unique together with `node`.
    pub id: u64,
    pub at: Time,
    /// When the same was decided for the last time in a row.
    pub last: Time,
    /// How often the same was decided in a row.
    pub count: u64,
    pub outcome: Outcome,
    pub why: Why,
    pub receiver: Arc<str>,
    /// `None` if the decision is about all integrations of the receiver.
    pub integration: Option<Slot>,
    pub group: Arc<Group>,
    /// When the flush began.
    pub tick: Option<Time>,
    /// When the group is considered again: the repeat if nothing is due, the latest time to check on the other node if
    /// it was left to that, or the next attempt after a failure.
    pub until: Option<Time>,
    /// Up to [`ALERTS_MAX`].
    pub alerts: Vec<Alert>,
    /// Those of `alerts` that count as notified, though a limit such as `max_alerts` has kept them out of the message.
    pub cut: Vec<Fingerprint>,
    pub totals: Totals,
    /// The silence whose end made the notification due.
    pub silence_ended: Option<Arc<str>>,
    /// The claim of another node that this one left it to.
    pub claim: Option<Claim>,
    /// Names of the live nodes by position, if that decided.
    pub order: Vec<Arc<str>>,
    pub attempt: Option<Attempt>,
    /// The resulting entry of the notification log.
    pub log: Option<Logged>,
}

impl Decision {
    /// A decision without the optional parts. The log sets node, time and number.
    #[must_use]
    pub fn new(outcome: Outcome, why: Why, receiver: Arc<str>, group: Arc<Group>) -> Self {
        Decision {
            node: "".into(),
            id: 0,
            at: Time::UNIX_EPOCH,
            last: Time::UNIX_EPOCH,
            count: 1,
            outcome,
            why,
            receiver,
            integration: None,
            group,
            tick: None,
            until: None,
            alerts: Vec::new(),
            cut: Vec::new(),
            totals: Totals::default(),
            silence_ended: None,
            claim: None,
            order: Vec::new(),
            attempt: None,
            log: None,
        }
    }

    /// Whether this is another node's notification, as this node found it in the notification log.
    #[must_use]
    pub fn is_witnessed(&self) -> bool {
        self.why == Why::NotifiedElsewhere && self.log.is_some()
    }

    /// Approximate bytes in memory. It takes fewer when it is encoded.
    #[must_use]
    pub fn size(&self) -> usize {
        let of_alert = |alert: &Alert| size_of::<Alert>() + alert.labels.as_ref().map_or(0, Labels::size);
        let alerts: usize = self.alerts.iter().map(of_alert).sum();
        let group = self.group.key.len() + self.group.route.len() + self.group.labels.size();
        let error = self.attempt.as_ref().and_then(|attempt| attempt.error.as_ref()).map_or(0, String::len);

        2 * size_of::<Decision>() + group + alerts + error
    }

    /// Number of alerts that are counted but not listed.
    #[must_use]
    pub fn omitted(&self) -> usize {
        (self.totals.all() as usize).saturating_sub(self.alerts.len())
    }
}

/// What the decision led to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The notification was sent.
    Notified,
    /// Only resolved alerts, which this integration does not send. The notification log was updated.
    LoggedOnly,
    /// Sending failed.
    Failed,
    /// Every alert of the group is muted.
    Muted,
    /// Postponed, usually because another node sends it or has an earlier position.
    Deferred,
    /// No notification is due.
    NotDue,
    /// The program stopped while it was sending.
    Stopped,
}

impl Outcome {
    /// The index in this list is stored on disk and sent to other nodes: append new outcomes at the end.
    pub const ALL: [Outcome; 7] = [
        Outcome::Notified,
        Outcome::LoggedOnly,
        Outcome::Failed,
        Outcome::Muted,
        Outcome::Deferred,
        Outcome::NotDue,
        Outcome::Stopped,
    ];

    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Outcome::Notified => "told",
            Outcome::LoggedOnly => "noted",
            Outcome::Failed => "failed",
            Outcome::Muted => "quiet",
            Outcome::Deferred => "left",
            Outcome::NotDue => "not_due",
            Outcome::Stopped => "stopped",
        }
    }

    /// In the glossary's words; [`Outcome::as_str`] has those of the first release.
    #[must_use]
    pub fn plain(self) -> &'static str {
        match self {
            Outcome::Notified => "notified",
            Outcome::LoggedOnly => "logged_only",
            Outcome::Muted => "muted",
            Outcome::Deferred => "deferred",
            other => other.as_str(),
        }
    }
}

/// The text is no outcome.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown outcome {0:?}, expected one of told, noted, failed, quiet, left, not_due, stopped")]
pub struct UnknownOutcome(String);

impl FromStr for Outcome {
    type Err = UnknownOutcome;

    fn from_str(text: &str) -> Result<Self, UnknownOutcome> {
        let found = Outcome::ALL.into_iter().find(|outcome| [outcome.as_str(), outcome.plain()].contains(&text));
        found.ok_or_else(|| UnknownOutcome(text.to_owned()))
    }
}

/// The reason of a decision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Why {
    // Why a notification was due, as `notification_reason` in payloads.
    FirstNotification,
    NewAlertsAdded,
    SomeAlertsResolved,
    AllAlertsResolved,
    RepeatIntervalElapsed,
    /// Silenced, inhibited, or muted by time intervals.
    Muted,
    /// The receiver was notified of the same alerts, and `repeat_interval` has not passed.
    NothingNew,
    /// A notification was due when the flush began, but the alerts were resolved, muted or notified meanwhile.
    NoLongerDue,
    /// Live nodes with an earlier position go first.
    EarlierPosition,
    /// Another node has claimed the notification or sends it.
    Claimed,
    /// Another node has sent the notification.
    NotifiedElsewhere,
    /// This node waits after a failure, or for the rate limit of a chat.
    BackOff,
    ProgramEnds,
    /// An alert has timed out, and nodes that may have a newer version of it cannot be reached. Without
    /// [`Decision::until`]: this node has started empty, and has yet to find its peers.
    PeersUnreachable,
    /// The listed alerts ended before the integration accepted their firing, and are not tried again.
    NeverDelivered,
}

impl Why {
    /// As [`Outcome::ALL`].
    pub const ALL: [Why; 15] = [
        Why::FirstNotification,
        Why::NewAlertsAdded,
        Why::SomeAlertsResolved,
        Why::AllAlertsResolved,
        Why::RepeatIntervalElapsed,
        Why::Muted,
        Why::NothingNew,
        Why::NoLongerDue,
        Why::EarlierPosition,
        Why::Claimed,
        Why::NotifiedElsewhere,
        Why::BackOff,
        Why::ProgramEnds,
        Why::PeersUnreachable,
        Why::NeverDelivered,
    ];

    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Why::FirstNotification => "first notification",
            Why::NewAlertsAdded => "new alerts added",
            Why::SomeAlertsResolved => "some alerts resolved",
            Why::AllAlertsResolved => "all alerts resolved",
            Why::RepeatIntervalElapsed => "repeat interval elapsed",
            Why::Muted => "muted",
            Why::NothingNew => "nothing new",
            Why::NoLongerDue => "no longer owed",
            Why::EarlierPosition => "turn of another node",
            Why::Claimed => "claimed by another node",
            Why::NotifiedElsewhere => "told by another node",
            Why::BackOff => "back-off",
            Why::ProgramEnds => "program ends",
            Why::PeersUnreachable => "peers out of sight",
            Why::NeverDelivered => "never delivered",
        }
    }

    /// As [`Outcome::plain`].
    #[must_use]
    pub fn plain(self) -> &'static str {
        match self {
            Why::NoLongerDue => "no longer due",
            Why::NotifiedElsewhere => "notified by another node",
            Why::PeersUnreachable => "peers unreachable",
            other => other.as_str(),
        }
    }
}

/// One integration of the receiver.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Slot {
    /// `webhook`, `email` …
    pub kind: Arc<str>,
    /// Index among those of the same type in the receiver, from 0.
    pub index: u32,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Group {
    /// The group key, as in the notification log and in payloads.
    pub key: Arc<str>,
    pub labels: Labels,
    /// The route's unique name.
    pub route: Arc<str>,
}

/// Counts of all alerts of the group. A muted alert is not counted as firing or resolved.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Totals {
    pub firing: u32,
    pub resolved: u32,
    pub muted: u32,
}

impl Totals {
    #[must_use]
    pub fn all(self) -> u32 {
        self.firing.saturating_add(self.resolved).saturating_add(self.muted)
    }
}

/// One alert at the time of the decision.
#[derive(Clone, Debug, PartialEq)]
pub struct Alert {
    pub fingerprint: Fingerprint,
    /// `None` if they were too large to be kept, or lost with a damaged part of the file.
    pub labels: Option<Labels>,
    /// In a notification: as it was sent.
    pub status: Status,
    /// Of its firing, in whole seconds. `None` in records before format 5.
    pub starts_at: Option<Time>,
    /// `None` while it fires.
    pub ends_at: Option<Time>,
    /// Whether it was in the notification, the failed attempt, or the update of the notification log.
    pub notified: bool,
    /// Alerts with the same reason share it.
    pub muted: Option<Arc<Muted>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    Firing,
    Resolved,
}

impl Status {
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Status::Firing => "firing",
            Status::Resolved => "resolved",
        }
    }
}

/// Why an alert is muted. Only the first stage that mutes it is given.
#[derive(Clone, Debug, PartialEq)]
pub enum Muted {
    /// Ids of the silences.
    Silences(Vec<Arc<str>>),
    Inhibited {
        source: Fingerprint,
        labels: Option<Labels>,
        /// Index in `inhibit_rules`, from 0.
        rule: u32,
    },
    MuteIntervals(Vec<Arc<str>>),
    OutsideActiveIntervals(Vec<Arc<str>>),
}

/// Another node's claim on the notification.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claim {
    pub holder: Arc<str>,
    pub phase: Phase,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    Asking,
    Sending,
    Failing,
    Notified,
}

impl Phase {
    /// As [`Outcome::ALL`].
    pub const ALL: [Phase; 4] = [Phase::Asking, Phase::Sending, Phase::Failing, Phase::Notified];

    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Phase::Asking => "asking",
            Phase::Sending => "sending",
            Phase::Failing => "failing",
            Phase::Notified => "told",
        }
    }
}

/// One attempt to send.
#[derive(Clone, Debug, PartialEq)]
pub struct Attempt {
    /// Number since the last success, from 1.
    pub number: u32,
    pub sent: Time,
    pub took: Duration,
    /// The error without secrets.
    pub error: Option<String>,
    /// For a failure, the label `reason` of the metrics. A delivery may have [`Attempt::SHORTENED`].
    pub kind: Option<Arc<str>>,
    /// Whether the next attempt is left to the node with the next position.
    pub handed_over: bool,
}

impl Attempt {
    /// The `kind` of a delivery whose text was cut, if it is not known which alerts that left out.
    pub const SHORTENED: &str = "shortened";

    #[must_use]
    pub fn is_shortened(&self) -> bool {
        self.kind.as_deref() == Some(Self::SHORTENED)
    }
}

/// The entry of the notification log after the decision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Logged {
    /// Number of notifications that the entry counts.
    pub notifications: u64,
    pub at: Time,
}

impl fmt::Display for Slot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}[{}]", self.kind, self.index)
    }
}
