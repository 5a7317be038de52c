//! One attempt to notify one integration of one group, as plain data. `Deliveries` creates it, `AttemptRunner` runs it,
//! and `Reporter` logs and counts it.

use std::{sync::Arc, time::Duration};

use tokio::time::Instant;

use crate::{
    base::clock::Time,
    integrations::Cut,
    net::trace::{self, Span},
    pipeline::{
        grouping::target::Target,
        notify::{
            FailureReason, NotifyError, Reason, Receipt, decide::Wait, peer::Failing, send_deadline::SendDeadline,
        },
        stages::content::Content,
    },
    state::{
        nflog::{AlertHash, LogEntry},
        silence::SilenceId,
    },
};

/// One try to send a notification, from the wait stage to the receiver's answer. It occupies a slot of the
/// `AttemptLimiter`.
pub(crate) struct Attempt {
    pub target: Target,
    /// When the notification became due.
    pub since: Instant,
    /// How many attempts failed before this one.
    pub failures: u32,
    /// Whether the previous request got no answer.
    pub follows_unanswered: bool,
    /// Until when a mail is retried for a recipient that the server defers; `None` if no recipient was deferred.
    pub deferred_until: Option<Instant>,
    /// When this node's backoff ends; `None` if this node has not failed.
    pub retry_at: Option<Instant>,
    /// The timeout of the request, unless a peer has announced a longer one.
    pub limit: Duration,
    pub send_deadline: SendDeadline,
    /// The longest wait for the cluster's Alertmanagers that has applied since the notification became due.
    pub delay: Duration,
    /// Whether the send deadline has cut short one of this attempt's waits.
    pub is_forced: bool,
    /// The trace of the flush that found the notification due.
    pub trace: Option<trace::Context>,
    /// The span of that flush, which stays open while the attempt runs. It is empty unless the flush itself started
    /// this attempt.
    pub flush_span: Span,
    /// The group's count of flushes when the content was built; `None` before it is built.
    pub flush: Option<u64>,
    /// The content that the flush built, if it started this attempt. An attempt that had to wait builds its own.
    pub prepared: Option<Content>,
    /// The request of this attempt; `None` until sending begins.
    pub request: Option<Request>,
}

/// A summary of the request that an attempt sends.
pub(crate) struct Request {
    pub reason: Option<Reason>,
    /// The silence whose end caused this repeat; `None` if the notification has another cause.
    pub silence_ended: Option<SilenceId>,
    /// The first alerts that caused the message, in a large group only: see [`Content::causes`].
    pub causes: Vec<AlertHash>,
    /// The hashes of all firing and resolved alerts in the message, sorted.
    pub alerts: Vec<AlertHash>,
    /// Whether only the notification log is written, and nothing is sent.
    pub log_only: bool,
    /// Whether all alerts that cause the message were posted only to other nodes.
    pub posted_elsewhere: bool,
    /// Whether the message lacks something that the last flush found due, because that has been muted since.
    pub has_suspended: bool,
    pub requested_at: Time,
    pub began: Instant,
    pub episode: EpisodeChange,
}

/// How a request changes the notification metrics. They count the attempts of one
/// [`Episode`](crate::pipeline::notify::retry::Episode) as one notification.
#[derive(Clone, Copy)]
pub(crate) struct EpisodeChange {
    /// Whether the request is the first of an episode, and so counts as a new notification.
    pub begins: bool,
    /// The reason under which the previous episode has to be counted as failed, because its deadline has passed; `None`
    /// if there is nothing to count.
    pub previous_failed: Option<FailureReason>,
}

/// How a request ended.
pub(crate) enum Response {
    Accepted(Receipt),
    Failed(Failure),
    /// The shutdown cancelled the request.
    Abandoned,
}

/// How an attempt ended.
pub(crate) enum Outcome {
    Notified {
        /// The log entry after this notification was recorded.
        entry: Arc<LogEntry>,
        /// A description of how the message was degraded; `None` if it was sent as configured.
        degradations: Option<String>,
        cut: Cut,
    },
    NotDue(NotDue),
    Wait(Wait),
    Failed(Failure),
    /// The shutdown cancelled the attempt.
    Abandoned,
}

/// The details of an attempt that found nothing left to send.
#[derive(Default)]
pub(crate) struct NotDue {
    /// The log entry that the alerts were compared with.
    pub entry: Option<Arc<LogEntry>>,
    /// The resolutions that would be sent if all peers were reachable; `None` if there are none.
    pub held_ends: Option<HeldEnds>,
}

/// Describes expired alerts whose resolution is delayed (*held*), because unreachable `peers` may still get posts of
/// them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeldEnds {
    /// The latest time at which the first of these alerts is notified as resolved.
    pub until: Time,
    pub peers: Vec<Arc<str>>,
}

pub(crate) struct Failure {
    pub error: NotifyError,
    /// Why this node cancelled the request; `None` if the request failed in another way.
    pub cut_off: Option<CutOff>,
    /// Whether the receiver has permanently rejected the content of a message with a new firing alert, and the next
    /// attempt sends a shorter message.
    pub is_shortened: bool,
    /// Whether the mail server has refused the login, and this node tries again before the next flush.
    pub repeats_login: bool,
}

impl Failure {
    pub fn new(error: NotifyError, cut_off: Option<CutOff>) -> Self {
        Failure { error, cut_off, is_shortened: false, repeats_login: false }
    }

    /// Whether another attempt follows before the next flush.
    pub fn is_retried(&self) -> bool {
        self.error.retry || self.is_shortened || self.repeats_login
    }
}

/// Why an unanswered request was cancelled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CutOff {
    AtLimit,
    /// The request lacks alerts that have arrived since it began, or a reload has changed its integration.
    Outdated,
}

/// The state of a delivery at the end of an attempt, for the logs and metrics.
#[derive(Default)]
pub(crate) struct FollowUp {
    /// The number of attempts that failed before this one. A reload resets the count, even during an attempt.
    pub earlier_failures: u32,
    /// The number of requests, this one included, that the metrics count as the current notification.
    pub requests: u32,
    /// When the next attempt is made, and whether a peer may make it; `None` unless the attempt failed.
    pub failing: Option<Failing>,
    /// The reason under which the metrics now count the notification as failed; `None` if they do not.
    pub episode_failed: Option<FailureReason>,
}

/// A finished attempt with its outcome, as it is passed to `Reporter`.
pub(crate) struct Record<'a> {
    pub attempt: &'a Attempt,
    pub outcome: Outcome,
    pub follow_up: FollowUp,
}

impl Request {
    pub fn new(content: &Content, requested_at: Time, began: Instant, episode: EpisodeChange) -> Self {
        let mut alerts: Vec<AlertHash> = content.firing().chain(content.resolved()).collect();
        alerts.sort_unstable();

        Request {
            reason: content.reason,
            silence_ended: content.silence_ended.clone(),
            causes: content.causes.clone(),
            alerts,
            log_only: content.log_only,
            posted_elsewhere: content.posted_elsewhere,
            has_suspended: content.has_suspended,
            requested_at,
            began,
            episode,
        }
    }
}
