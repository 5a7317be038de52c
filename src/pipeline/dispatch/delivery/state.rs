//! The state of one delivery, between and during its attempts.

use std::{sync::Arc, time::Duration};

use tokio::{sync::Notify, time::Instant};

use super::backlog::Backlog;
use crate::{
    base::clock::{Time, delta},
    net::trace::{self, Span},
    pipeline::{
        dispatch::{
            attempt::{Attempt, EpisodeChange, FollowUp, Outcome, Target},
            group::Group,
            views::DeliveryStatus,
        },
        notify::{
            due::Fact,
            floor::Floor,
            retry::{Episode, Failures},
        },
    },
};

/// New alerts never cut off a request that is younger, however short `group_interval` is.
const CUT_OFF_AFTER_MIN: Duration = Duration::from_secs(10);
/// How far the wall clock, which times the flushes, may drift from the monotonic one within a `group_interval`.
const CLOCK_DRIFT: Duration = Duration::from_millis(100);

pub(super) struct Delivery {
    pub group: Arc<Group>,
    pub stage: Stage,
    pub failures: Failures,
    pub floor: Floor,
    /// See [`Attempt::delay`].
    pub delay: Duration,
    /// Something that it may be waiting for has changed during its attempt.
    pub is_woken: bool,
    /// Nothing in the group fired at its last flush.
    pub is_over: bool,
    pub backlog: Backlog,
    /// Resolved alerts were left out of the last content because of an orphaned request.
    pub holds_ends: bool,
    since: Instant,
    episode: Option<Episode>,
    in_flight: Option<InFlight>,
    trace: Option<trace::Context>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    /// Waits for a slot in its lane.
    Queued,
    Running,
    /// Waits for the timer of this instant. Its other timers are stale.
    Asleep(Instant),
}

struct InFlight {
    began: Instant,
    /// When the request's content was built.
    content_at: Time,
    cancel: Arc<Notify>,
}

impl Delivery {
    pub fn new(group: Arc<Group>, since: Instant, floor: Floor, trace: Option<trace::Context>) -> Self {
        Delivery {
            group,
            stage: Stage::Queued,
            failures: Failures::default(),
            floor,
            delay: Duration::ZERO,
            is_woken: false,
            is_over: false,
            backlog: Backlog::default(),
            holds_ends: false,
            since,
            episode: None,
            in_flight: None,
            trace,
        }
    }

    pub fn is_asleep(&self) -> bool {
        matches!(self.stage, Stage::Asleep(_))
    }

    pub fn begin_attempt(&mut self, target: Target) -> Attempt {
        (self.stage, self.is_woken) = (Stage::Running, false);
        Attempt {
            target,
            since: self.since,
            failures: self.failures.count(),
            retry_at: self.failures.retry_at,
            limit: self.failures.attempt_limit,
            floor: self.floor,
            delay: self.delay,
            is_forced: false,
            trace: self.trace.clone(),
            flush_span: Span::default(),
            prepared: None,
            request: None,
        }
    }

    /// See [`super::Deliveries::begin_request`].
    pub fn begin_request(
        &mut self,
        content_at: Time,
        group_interval: Duration,
        now: Instant,
    ) -> (Arc<Notify>, EpisodeChange) {
        let previous = self.episode.take_if(|episode| episode.is_over(now));
        let previous_failed = previous.filter(|episode| !episode.is_counted).map(|episode| episode.failure());
        let begins = self.episode.is_none();
        self.episode.get_or_insert_with(|| Episode::begin(now, group_interval)).attempts += 1;
        let cancel = Arc::new(Notify::new());
        self.in_flight = Some(InFlight { began: now, content_at, cancel: cancel.clone() });
        (cancel, EpisodeChange { begins, previous_failed })
    }

    /// Closes the request and books the outcome in the episode.
    pub fn end_attempt(&mut self, outcome: &Outcome) -> FollowUp {
        self.in_flight = None;
        let mut episode_failed = None;
        if let Outcome::Failed(failure) = outcome {
            let error = &failure.error;
            let is_counted = self.episode.as_ref().is_some_and(|episode| episode.is_counted);
            episode_failed = ((!error.retry || error.counts_at_once) && !is_counted).then_some(error.reason);
            if let Some(episode) = &mut self.episode {
                episode.is_counted |= error.counts_at_once;
                episode.last_reason = Some(error.reason);
            }
        }
        let requests = self.episode.as_ref().map_or(1, |episode| episode.attempts);
        FollowUp { earlier_failures: self.failures.count(), requests, failing: None, episode_failed }
    }

    /// Cancels a request that has been unanswered for long if it lacks a firing alert. The time doubles with each
    /// failure, so that a slow receiver gets through eventually.
    pub fn cut_off_for_new_alerts(&self, facts: &[Fact], group_interval: Duration, now: Instant) {
        let Some(request) = &self.in_flight else { return };
        let after = group_interval.max(CUT_OFF_AFTER_MIN).saturating_mul(1 << self.failures.count().min(10));
        let is_new = |fact: &Fact| !fact.resolved && !fact.muted && fact.accepted_at > request.content_at;
        if now + CLOCK_DRIFT >= request.began + after && facts.iter().any(is_new) {
            request.cancel.notify_one();
        }
    }

    /// `now` and `instant` are the same moment on the two clocks.
    pub fn status(&self, now: Time, instant: Instant) -> DeliveryStatus {
        DeliveryStatus {
            since: now - delta(instant.saturating_duration_since(self.since)),
            failures: self.failures.count(),
            error: self.failures.last_text().map(str::to_owned),
            next_try: match self.stage {
                Stage::Asleep(until) => Some(now + delta(until.saturating_duration_since(instant))),
                Stage::Queued | Stage::Running => None,
            },
            is_running: self.stage == Stage::Running,
        }
    }
}
