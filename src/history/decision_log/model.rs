//! The types that describe a decision in the log. They are plain values, and `wire` encodes them.
//!
//! The API uses the texts of the enums as values.

use std::{fmt, str::FromStr, sync::Arc, time::Duration};

use crate::{
    alert::{Fingerprint, Labels},
    base::clock::Time,
};

/// The maximum number of alerts that a decision lists. [`Totals`] also counts the unlisted alerts.
pub const ALERTS_MAX: usize = 256;

/// The record of one attempt to send a notification, or of one flush of a group after which nothing was sent.
#[derive(Clone, Debug, PartialEq)]
pub struct Decision {
    /// The name of the node that made the decision.
    pub node: Arc<str>,
    /// The decision's sequence number on its node. It is unique only together with `node`.
    pub id: u64,
    pub at: Time,
    /// The time of the decision's last repetition. It equals `at` if the decision was not repeated.
    pub last: Time,
    /// The number of times in a row that this decision was made.
    pub count: u64,
    pub outcome: Outcome,
    pub why: Why,
    pub receiver: Arc<str>,
    /// The integration that the decision is about, or `None` if it is about all integrations of the receiver.
    pub integration: Option<Slot>,
    pub group: Arc<Group>,
    /// The time at which the flush began.
    pub tick: Option<Time>,
    /// When the group is considered again. This is the time of the repeat if nothing is due, the deadline for checking
    /// on a peer if the notification was left to that peer, or the time of the retry after a failure.
    pub until: Option<Time>,
    /// The alerts of the group, at most [`ALERTS_MAX`] of them.
    pub alerts: Vec<Alert>,
    /// The alerts that a limit such as `max_alerts` kept out of the message. They still count as notified.
    pub cut: Vec<Fingerprint>,
    pub totals: Totals,
    /// The id of the silence whose end made the notification due.
    pub silence_ended: Option<Arc<str>>,
    /// The claim of the peer to which this node left the notification.
    pub claim: Option<Claim>,
    /// The names of the live nodes in the order of their positions. Empty unless this node waited for an earlier one.
    pub order: Vec<Arc<str>>,
    pub attempt: Option<Attempt>,
    /// The entry of the notification log that resulted from the decision.
    pub log: Option<Logged>,
}

impl Decision {
    /// Returns a decision without the optional parts. The log fills in the node, the time and the id.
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

    /// Whether this decision records a notification that a peer sent, and that this node found in the notification log.
    #[must_use]
    pub fn is_peer_notification(&self) -> bool {
        self.why == Why::NotifiedElsewhere && self.log.is_some()
    }

    /// Returns the approximate size of the decision in memory, in bytes. The encoded decision is smaller.
    #[must_use]
    pub fn size(&self) -> usize {
        let of_alert = |alert: &Alert| size_of::<Alert>() + alert.labels.as_ref().map_or(0, Labels::size);
        let alerts: usize = self.alerts.iter().map(of_alert).sum();
        let group = self.group.key.len() + self.group.route.len() + self.group.labels.size();
        let error = self.attempt.as_ref().and_then(|attempt| attempt.error.as_ref()).map_or(0, String::len);

        2 * size_of::<Decision>() + group + alerts + error
    }

    /// Returns the number of alerts that `totals` counts but `alerts` does not list.
    #[must_use]
    pub fn omitted(&self) -> usize {
        (self.totals.all() as usize).saturating_sub(self.alerts.len())
    }
}

/// What a decision led to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The notification was sent.
    Notified,
    /// There were only resolved alerts, which this integration does not send. Only the notification log was updated.
    LoggedOnly,
    /// Sending failed.
    Failed,
    /// Every alert of the group is muted.
    Muted,
    /// The notification was postponed, usually because another node is sending it or has an earlier position.
    Deferred,
    /// No notification is due.
    NotDue,
    /// The program stopped while it was sending.
    Stopped,
}

impl Outcome {
    /// All outcomes. An outcome's index in this list is stored on disk and sent to peers, so add new ones at the end.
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

    /// Returns the outcome's name in today's terms. [`Outcome::as_str`] returns the first release's name for it.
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

/// The error for a text that names no [`Outcome`].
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

/// The reason for a decision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Why {
    // The first five say why a notification was due, like `notification_reason` in payloads.
    FirstNotification,
    NewAlertsAdded,
    SomeAlertsResolved,
    AllAlertsResolved,
    RepeatIntervalElapsed,
    /// The alerts are silenced, inhibited, or muted by time intervals.
    Muted,
    /// The receiver was already notified of the same alerts, and `repeat_interval` has not passed.
    NothingNew,
    /// A notification was due when the flush began, but the alerts were resolved, muted or notified meanwhile.
    NoLongerDue,
    /// Live nodes with an earlier position in the cluster get to send first.
    EarlierPosition,
    /// Another node has announced that it will send the notification, or is sending it.
    Claimed,
    /// Another node has sent the notification.
    NotifiedElsewhere,
    /// This node is in its backoff after a failure, or waits for the rate limit of a chat service.
    BackOff,
    ProgramEnds,
    /// An alert has expired, but peers that may have a newer post of it cannot be reached. If [`Decision::until`] is
    /// `None`, the cause is instead that this node started without data and has not found its peers yet.
    PeersUnreachable,
    /// The listed alerts ended before the integration accepted a notification of their firing. They are not retried.
    NeverDelivered,
}

impl Why {
    /// All reasons. A reason's index in this list is stored on disk and sent to peers, so add new ones at the end.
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

    /// Returns the reason's text in today's terms. [`Why::as_str`] returns the first release's text for it.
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

/// Identifies one integration of a receiver, such as `webhook[0]`.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Slot {
    /// The type of the integration, such as `webhook` or `email`.
    pub kind: Arc<str>,
    /// The integration's index among the receiver's integrations of the same type, from 0.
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

/// The numbers of a group's alerts, including the unlisted ones. A muted alert counts as neither firing nor resolved.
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

/// The state of one alert at the time of a decision.
#[derive(Clone, Debug, PartialEq)]
pub struct Alert {
    pub fingerprint: Fingerprint,
    /// The alert's labels, or `None` if they were too large to log or were lost with a damaged part of the file.
    pub labels: Option<Labels>,
    /// Whether the alert was firing or resolved. For an alert in a notification, this is the status that was sent.
    pub status: Status,
    /// The start of the alert's firing, in whole seconds. `None` in older records, which did not have this field.
    pub starts_at: Option<Time>,
    /// The end of the alert's firing, or `None` if it was still firing.
    pub ends_at: Option<Time>,
    /// Whether the alert was in the notification, in the failed attempt, or in the update of the notification log.
    pub notified: bool,
    /// Why the alert was muted, or `None` if it was not. Alerts that are muted for the same reason share the `Arc`.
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
    /// Silences mute the alert. The variant has their ids.
    Silences(Vec<Arc<str>>),
    Inhibited {
        source: Fingerprint,
        labels: Option<Labels>,
        /// The rule's index in `inhibit_rules`, from 0.
        rule: u32,
    },
    MuteIntervals(Vec<Arc<str>>),
    OutsideActiveIntervals(Vec<Arc<str>>),
}

/// A peer's claim on a notification: its announcement that it is about to send, is sending or has sent it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claim {
    pub holder: Arc<str>,
    pub phase: Phase,
}

/// How far the peer that holds a [`Claim`] has got with the notification.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    Asking,
    Sending,
    Failing,
    Notified,
}

impl Phase {
    /// All phases. A phase's index in this list is stored on disk and sent to peers, so add new ones at the end.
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

/// One attempt to send a notification.
#[derive(Clone, Debug, PartialEq)]
pub struct Attempt {
    /// The attempt's number, counted from 1 since the last success.
    pub number: u32,
    pub requested_at: Time,
    pub took: Duration,
    /// The error message, without secrets. For a successful attempt, it says how the message was degraded, if it was.
    pub error: Option<String>,
    /// For a failure, the value of the metrics' label `reason`. For a success, [`Attempt::SHORTENED`] or `None`.
    pub kind: Option<Arc<str>>,
    /// Whether the next attempt is left to the node with the next position.
    pub handed_over: bool,
}

impl Attempt {
    /// The `kind` of a successful attempt whose text was truncated, if it is not known which alerts were left out.
    pub const SHORTENED: &str = "shortened";

    #[must_use]
    pub fn is_shortened(&self) -> bool {
        self.kind.as_deref() == Some(Self::SHORTENED)
    }
}

/// A summary of the notification log's entry after a decision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Logged {
    /// The number of notifications that the entry has counted.
    pub notifications: u64,
    pub at: Time,
}

impl fmt::Display for Slot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}[{}]", self.kind, self.index)
    }
}
