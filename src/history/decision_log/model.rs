//! The types that describe a decision: what the dispatcher did at a flush or in an attempt to notify, and why. They are
//! plain values, and the module `wire` encodes them.
//!
//! The enums' `as_str` texts appear in the HTTP API.

use std::{fmt, str::FromStr, sync::Arc, time::Duration};

use chrono::TimeDelta;

use crate::{
    alert::{Fingerprint, Labels},
    base::clock::Time,
};

/// The maximum number of alerts that one logged decision lists individually. Further alerts of the group are only
/// counted, in [`Totals`].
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
    /// For a failed attempt, when each repetition was made, in milliseconds after `at`, ascending. Releases before 0.11.0
    /// only counted them.
    pub repeated_after: Vec<u32>,
    pub outcome: Outcome,
    pub why: Why,
    pub receiver: Arc<str>,
    /// The integration that the decision is about, or `None` if it is about all integrations of the receiver.
    pub integration: Option<Slot>,
    pub group: Arc<Group>,
    /// The time at which the flush began.
    pub tick: Option<Time>,
    /// When the next step is expected after this decision. If no notification was needed, this is the time of the next
    /// repeat. If a peer is to send, it is when this node checks whether the peer did. After a failure, it is the time
    /// of the retry.
    pub until: Option<Time>,
    /// The alerts of the group, at most [`ALERTS_MAX`] of them.
    pub alerts: Vec<Alert>,
    /// The alerts that a limit such as `max_alerts` kept out of the message. They still count as notified.
    pub cut: Vec<Fingerprint>,
    pub totals: Totals,
    /// The id of the silence that had just ended, if its end is the reason for this notification.
    pub silence_ended: Option<Arc<str>>,
    /// The peer to which this node left the notification, and how far that peer had got with sending it.
    pub claim: Option<Claim>,
    /// The names of the live nodes, ordered by peer position. Empty unless this node waited for a node with a lower
    /// position to send first.
    pub order: Vec<Arc<str>>,
    pub attempt: Option<Attempt>,
    /// The entry of the notification log that resulted from the decision.
    pub log: Option<Logged>,
    /// For each `NotificationUndelivered` that the message has as firing, the alerts that it reports.
    pub reported: Vec<Reported>,
}

/// The undelivered alerts that the `NotificationUndelivered` alert `alarm` told a fallback of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reported {
    pub alarm: Fingerprint,
    pub listed: Vec<Fingerprint>,
    pub counted: Counted,
}

/// Which further alerts a `NotificationUndelivered` alert counts after its list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Counted {
    None,
    /// Those with the name that its label `alert` has.
    OfOneName,
    OfAnyName,
}

impl Counted {
    /// An index in this list is stored on disk and sent to peers, so add new values at the end.
    pub const ALL: [Counted; 3] = [Counted::None, Counted::OfOneName, Counted::OfAnyName];
}

impl Decision {
    /// Returns a decision without the optional parts. The log fills in the node, the time and the id.
    #[must_use]
    pub fn new(outcome: Outcome, why: Why, receiver: Arc<str>, group: Arc<Group>) -> Self {
        Decision {
            node: Arc::default(),
            id: 0,
            at: Time::UNIX_EPOCH,
            last: Time::UNIX_EPOCH,
            count: 1,
            repeated_after: Vec::new(),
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
            reported: Vec::new(),
        }
    }

    /// Returns the first and the last time between `from` and `until` at which the decision was made, and how often. If
    /// the repetitions were only counted, all of them are.
    #[must_use]
    pub fn made_between(&self, from: Time, until: Time) -> Option<(Time, Time, u64)> {
        if self.repeated_after.len() as u64 + 1 != self.count {
            return (from <= self.last && self.at <= until).then_some((self.at, self.last, self.count));
        }

        let later = |after: &u32| self.at.checked_add_signed(TimeDelta::milliseconds((*after).into()));
        let all = std::iter::once(self.at).chain(self.repeated_after.iter().filter_map(later));
        let mut within = all.filter(|at| (from..=until).contains(at));
        let first = within.next()?;
        Some(within.fold((first, first, 1), |(first, _, count), at| (first, at, count + 1)))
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

        2 * size_of::<Decision>() + group + alerts + error + size_of_val(&*self.repeated_after)
    }

    /// Returns how many alerts of the group are only counted in this decision, and not listed individually.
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
    /// The notification was postponed, usually because another node is sending it, or has a lower peer position and so
    /// sends first.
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
            Outcome::Notified => "notified",
            Outcome::LoggedOnly => "logged_only",
            Outcome::Failed => "failed",
            Outcome::Muted => "muted",
            Outcome::Deferred => "deferred",
            Outcome::NotDue => "not_due",
            Outcome::Stopped => "stopped",
        }
    }
}

/// The error for a text that names no [`Outcome`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown outcome {0:?}, expected one of notified, logged_only, failed, muted, deferred, not_due, stopped")]
pub struct UnknownOutcome(String);

impl FromStr for Outcome {
    type Err = UnknownOutcome;

    fn from_str(text: &str) -> Result<Self, UnknownOutcome> {
        let found = match text {
            // Scripts ask the API with this word.
            "told" => Some(Outcome::Notified),
            _ => Outcome::ALL.into_iter().find(|outcome| outcome.as_str() == text),
        };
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
    /// A notification was due when the flush began, but before it was sent its alerts were resolved, muted or already
    /// notified.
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
    /// The "resolved" notification of an expired alert is held back, because Prometheus may still be sending the alert
    /// to peers that this node cannot reach. The variant is also used, with [`Decision::until`] set to `None`, while a
    /// node that started without data has not found its peers yet.
    PeersUnreachable,
    /// The decision's alerts ended before their "firing" notification could be delivered to the integration. The
    /// notification is not retried.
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
            Why::NoLongerDue => "no longer due",
            Why::EarlierPosition => "turn of another node",
            Why::Claimed => "claimed by another node",
            Why::NotifiedElsewhere => "notified by another node",
            Why::BackOff => "back-off",
            Why::ProgramEnds => "program ends",
            Why::PeersUnreachable => "peers unreachable",
            Why::NeverDelivered => "never delivered",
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
    /// The unique name of the route that the aggregation group belongs to.
    pub route: Arc<str>,
}

/// How many alerts of a group were firing, resolved and muted at a decision. It counts all alerts, even if the decision
/// lists only some. A muted alert counts as neither firing nor resolved.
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
    /// The alert's labels, with long values cut. `None` if they were lost with a damaged part of the file.
    pub labels: Option<Labels>,
    /// Whether the alert was firing or resolved. For an alert in a notification, this is the status that was sent.
    pub status: Status,
    /// When the alert began to fire, in whole seconds. `None` in decisions from older releases, which did not log it.
    pub starts_at: Option<Time>,
    /// The end of the alert's firing, or `None` if it was still firing.
    pub ends_at: Option<Time>,
    /// Whether the alert was in the notification that was sent or attempted. For a decision that only updated the
    /// notification log, it says whether the alert was in that update.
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

/// Why an alert is muted: by silences, an inhibition or time intervals. If several apply, only the one that was checked
/// first is given.
#[derive(Clone, Debug, PartialEq)]
pub enum Muted {
    /// The silences with these ids mute the alert.
    Silences(Vec<Arc<str>>),
    Inhibited {
        source: Fingerprint,
        labels: Option<Labels>,
        /// The index in `inhibit_rules`, from 0, of the rule that inhibits the alert.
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

impl Claim {
    /// Stands for a peer whose name this node did not know, as right after its start.
    pub const UNKNOWN_HOLDER: &str = "another node";
}

/// How far a peer has got with a notification that it has announced it will send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    Asking,
    Sending,
    Failing,
    Notified,
}

impl Phase {
    /// All phases that a peer goes through to send a notification. A phase's index in this list is stored on disk and
    /// sent to peers, so add new ones at the end.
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
    /// The error message of a failed attempt, without secrets. After a success, it says what was wrong with the message
    /// that was sent, such as a failed template, or is `None`.
    pub error: Option<String>,
    /// The category of a failure, as in the label `reason` of the metrics for failed notifications. After a success, it
    /// is [`Attempt::SHORTENED`] if truncation may have removed other alerts than those in [`Decision::cut`], or
    /// `None`.
    pub kind: Option<Arc<str>>,
    /// Whether this node, after this failed attempt, leaves the retry to the node with the next peer position.
    pub handed_over: bool,
}

impl Attempt {
    /// The value of [`Attempt::kind`] for a message that was sent with truncated text, when it is not known which
    /// alerts the truncation removed.
    pub const SHORTENED: &str = "shortened";

    #[must_use]
    pub fn is_shortened(&self) -> bool {
        self.kind.as_deref() == Some(Self::SHORTENED)
    }
}

/// A summary of the notification log's entry after a decision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Logged {
    /// How many notifications the notification log has counted for this group and integration.
    pub notifications: u64,
    pub at: Time,
}

impl fmt::Display for Slot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}[{}]", self.kind, self.index)
    }
}
