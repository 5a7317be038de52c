//! One attempt to notify one integration of one group, as plain data: `Deliveries` creates it, `Courier` runs it, and
//! `Reporter` describes it.

use std::{sync::Arc, time::Duration};

use tokio::time::Instant;

use crate::{
    base::clock::Time,
    integrations::Cut,
    net::trace::{self, Span},
    pipeline::{
        grouping::target::Target,
        notify::{FailureReason, NotifyError, Reason, Receipt, decide::Wait, floor::Floor, peer::Failing},
        stages::content::Content,
    },
    state::{
        nflog::{AlertHash, LogEntry},
        silence::SilenceId,
    },
};

/// An attempt that has a slot in its lane.
pub(crate) struct Attempt {
    pub target: Target,
    /// When the notification became due.
    pub since: Instant,
    /// How many attempts failed before this one.
    pub failures: u32,
    /// The request before this attempt got no answer.
    pub follows_unanswered: bool,
    /// Until when a mail waits for an address that the server defers.
    pub deferred_until: Option<Instant>,
    /// The end of this node's back-off.
    pub retry_at: Option<Instant>,
    /// The time limit of the request, unless a peer has announced a longer one.
    pub limit: Duration,
    pub floor: Floor,
    /// The longest wait for Alertmanagers since the notification became due.
    pub delay: Duration,
    /// The floor has started it, or has let it send.
    pub is_forced: bool,
    /// The trace of the flush that found the notification due.
    pub trace: Option<trace::Context>,
    /// Keeps the span of that flush open, if the flush started this attempt itself.
    pub flush_span: Span,
    /// The last flush before its content was built, by its number in the group.
    pub flush: Option<u64>,
    /// The content that this flush built. An attempt that had to wait builds its own.
    pub prepared: Option<Content>,
    /// Set when sending begins.
    pub request: Option<Request>,
}

/// What an attempt sends.
pub(crate) struct Request {
    pub reason: Option<Reason>,
    /// The silence whose end made the notification due.
    pub silence_ended: Option<SilenceId>,
    /// See [`Content::causes`].
    pub causes: Vec<AlertHash>,
    /// Sorted.
    pub alerts: Vec<AlertHash>,
    /// See [`Content::log_only`].
    pub log_only: bool,
    /// See [`Content::is_takeover`].
    pub is_takeover: bool,
    /// See [`Content::has_suspended`].
    pub has_suspended: bool,
    pub sent: Time,
    pub began: Instant,
    pub episode: EpisodeChange,
}

/// How a request affects the count of notifications: see [`crate::pipeline::notify::retry::Episode`].
#[derive(Clone, Copy)]
pub(crate) struct EpisodeChange {
    /// The request is the first of an episode.
    pub begins: bool,
    /// The previous episode timed out with this reason, and has not been counted as failed yet.
    pub previous_failed: Option<FailureReason>,
}

/// How a request ended.
pub(crate) enum Response {
    Accepted(Receipt),
    Failed(Failure),
    /// Cancelled by the shutdown.
    Abandoned,
}

/// How an attempt ended.
pub(crate) enum Outcome {
    Notified {
        /// The log entry with this notification in it.
        entry: Arc<LogEntry>,
        /// Why it was not sent as configured.
        faults: Option<String>,
        cut: Cut,
    },
    NotDue(NotDue),
    Wait(Wait),
    Failed(Failure),
    /// Cancelled by the shutdown.
    Abandoned,
}

/// Nothing is due any more.
#[derive(Default)]
pub(crate) struct NotDue {
    /// The log entry that the alerts were compared with.
    pub entry: Option<Arc<LogEntry>>,
    /// Expired alerts that would be due if all peers were reachable.
    pub held_ends: Option<HeldEnds>,
}

/// Expired alerts are not notified as resolved, because peers that may still receive them are unreachable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeldEnds {
    /// The first of them is notified then at the latest.
    pub until: Time,
    pub peers: Vec<Arc<str>>,
}

pub(crate) struct Failure {
    pub error: NotifyError,
    pub cut_off: Option<CutOff>,
    /// The receiver has refused the page for good, and gets a shorter one next.
    pub is_shortened: bool,
    /// The mail server has refused the login, and this node tries it again before the next flush.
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
    /// It lacks alerts that have arrived since it began, or a reload has changed its integration.
    Outdated,
}

/// The state of the delivery when the attempt ended.
#[derive(Default)]
pub(crate) struct FollowUp {
    /// Attempts that failed before this one. A reload resets the count, even during an attempt.
    pub earlier_failures: u32,
    /// Requests of the current episode, this one included.
    pub requests: u32,
    /// After a failure: when the next attempt is made, and whether a peer may make it.
    pub failing: Option<Failing>,
    /// This failure makes the episode a failed notification.
    pub episode_failed: Option<FailureReason>,
}

/// A finished attempt.
pub(crate) struct Record<'a> {
    pub attempt: &'a Attempt,
    pub outcome: Outcome,
    pub follow_up: FollowUp,
}

impl Request {
    pub fn new(content: &Content, sent: Time, began: Instant, episode: EpisodeChange) -> Self {
        let mut alerts: Vec<AlertHash> = content.firing().chain(content.resolved()).collect();
        alerts.sort_unstable();

        Request {
            reason: content.reason,
            silence_ended: content.silence_ended.clone(),
            causes: content.causes.clone(),
            alerts,
            log_only: content.log_only,
            is_takeover: content.is_takeover,
            has_suspended: content.has_suspended,
            sent,
            began,
            episode,
        }
    }
}
