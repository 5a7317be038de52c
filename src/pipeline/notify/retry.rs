//! How failures of one key are followed up: back-off, the limit of one attempt, and the accounting of an episode
//! ("Retries" in docs/developing/notifying.md). Alertmanager counts for each flush (tests/alertmanager/pipeline.md).
//!
//! Here the back-off counts the key's failures on all nodes, and across flushes. It is [`FIRST_BACK_OFF`] after the
//! first failure, grows by the factor 1.5 with each further one, varies by ± 50 %, and is at most [`longest_wait`].
//!
//! The nodes take turns within that one back-off, while Alertmanagers each retry by themselves. So that a new firing
//! gets as many attempts as they would make, k nodes use the factor 1 + 0.5 / k, and a k-th of the longest wait.

use std::{collections::VecDeque, time::Duration};

use tokio::time::Instant;

use super::{FailureReason, NotifyError, Progress};
use crate::base::durations::{
    ATTEMPT_LIMIT, ATTEMPT_LIMIT_MAX, BACK_OFF_MAX, EPISODE_MIN, FIRST_BACK_OFF, LONGEST_WAIT, RETRY_AFTER_MAX,
    RETRY_PAUSE,
};

/// One Alertmanager waits longer by this share after each failure.
const GROWTH: f64 = 0.5;
/// Jitter: ± 50 %.
const SPREAD: f64 = 0.5;
/// When its receiver is back, a back-off goes on as after so many failures. The shorter waits before that would not
/// spread a backlog over a rate limit, and would only cost requests.
const STEPS_AFTER_OUTAGE: u32 = 6;

/// So many answers show how long a receiver usually takes.
const ANSWERS_MIN: usize = 3;
const ANSWERS_KEPT: usize = 32;

/// How long the last accepted requests of one integration took on this node.
#[derive(Debug, Default)]
pub struct Pace(VecDeque<Duration>);

impl Pace {
    pub fn add(&mut self, took: Duration) {
        self.0.truncate(ANSWERS_KEPT - 1);
        self.0.push_front(took);
    }

    /// How long a request may plausibly take, which is four times the longest recent one. `None` if there is too
    /// little to go by.
    #[must_use]
    pub fn plausible(&self) -> Option<Duration> {
        if self.0.len() < ANSWERS_MIN {
            return None;
        }
        Some(self.estimate())
    }

    /// The same from however few answers; zero without any.
    #[must_use]
    pub fn estimate(&self) -> Duration {
        self.0.iter().max().map_or(Duration::ZERO, |longest| *longest * 4)
    }
}

/// The waits between the attempts of all nodes for one key.
#[derive(Clone, Copy, Debug)]
pub struct BackOff {
    /// The longest wait of one sender.
    pub longest: Duration,
    /// The attempts are as frequent as those of so many senders that each retry by themselves. It is at least 1.
    pub senders: u32,
}

impl BackOff {
    /// The wait after the attempt number `failures` (from 1) has failed; `random` is uniform in [0, 1).
    fn after(self, failures: u32, random: f64) -> Duration {
        let steps = i32::try_from(failures.saturating_sub(1).min(64)).unwrap_or(64);
        let factor = 1.0 + GROWTH / f64::from(self.senders);
        let plain = (FIRST_BACK_OFF.as_secs_f64() * factor.powi(steps)).min(BACK_OFF_MAX.as_secs_f64());

        let spread = Duration::from_secs_f64(plain * (1.0 - SPREAD + 2.0 * SPREAD * random));

        // The longest wait has jitter too, or all groups that have reached it would retry in step. Several senders
        // get less of it, so that they make no more requests than as many Alertmanagers.
        let jitter = SPREAD / f64::from(self.senders).powi(2) * (1.0 - random);
        spread.min((self.longest / self.senders).mul_f64(1.0 - jitter))
    }
}

/// Whether more frequent attempts do no harm. Each request without an answer may be a copy, and a rate limit asks for
/// fewer.
#[must_use]
pub fn allows_haste(error: &NotifyError) -> bool {
    error.progress != Progress::Ambiguous && error.reason != FailureReason::RateLimited
}

/// The longest wait between two attempts for groups with this `group_interval`.
#[must_use]
pub fn longest_wait(group_interval: Duration) -> Duration {
    (group_interval * 4 / 5).clamp(LONGEST_WAIT.start, LONGEST_WAIT.end)
}

/// The retry state of a key, from its first failure until it is notified or no longer due.
#[derive(Clone, Debug)]
pub struct Failures {
    /// Attempts that failed since the last success, over all episodes.
    count: u32,
    /// How many failures of all nodes count for the back-off.
    steps: u32,
    /// How many failures of the peers add nothing more to `steps`.
    elsewhere: u32,
    /// How long the next attempt may take.
    pub attempt_limit: Duration,
    /// The next attempt is due then.
    pub retry_at: Option<Instant>,
    last_text: Option<String>,
}

impl Default for Failures {
    fn default() -> Self {
        Failures { count: 0, steps: 0, elsewhere: 0, attempt_limit: ATTEMPT_LIMIT, retry_at: None, last_text: None }
    }
}

impl Failures {
    /// Records an attempt that failed at `now` and may be repeated, and sets `retry_at`. The back-off counts from the
    /// failure, however long the attempt took. It grows with the failures `elsewhere` too.
    pub fn add(&mut self, error: &NotifyError, now: Instant, elsewhere: u32, back_off: BackOff, random: f64) {
        self.count = self.count.saturating_add(1);
        self.steps = self.steps.saturating_add(1).saturating_add(elsewhere.saturating_sub(self.elsewhere));
        self.elsewhere = self.elsewhere.max(elsewhere);

        let wait = back_off.after(self.steps, random);
        let believed = if error.reason == FailureReason::RateLimited { RETRY_AFTER_MAX } else { LONGEST_WAIT.start };
        let asked_for = error.retry_after.unwrap_or_default().min(believed);
        self.retry_at = Some(now + wait.max(asked_for));

        if self.last_text.as_deref() != Some(error.message.as_str()) {
            self.last_text = Some(error.message.clone());
        }
    }

    /// Replaces the current back-off with the shortest wait, for an attempt that was cut off to send newer content.
    pub fn skip_back_off(&mut self, now: Instant) {
        self.retry_at = Some(now + RETRY_PAUSE);
    }

    /// Restarts the back-off from its first step.
    pub fn reset(&mut self) {
        self.count = 0;
        self.steps = 0;
        self.elsewhere = 0;
    }

    /// The outage is over, so its failures say nothing about the next one, which is often a rate limit.
    pub fn shorten_back_off(&mut self) {
        self.steps = self.steps.min(STEPS_AFTER_OUTAGE);
        // Each peer retries its whole backlog at once too, which would bring the long waits back.
        self.elsewhere = u32::MAX;
    }

    /// Attempts that failed since the last success, or since the configuration changed.
    #[must_use]
    pub fn count(&self) -> u32 {
        self.count
    }

    /// The error message of the last failed attempt.
    #[must_use]
    pub fn last_text(&self) -> Option<&str> {
        self.last_text.as_deref()
    }

    /// Call it when an attempt was cut off at its limit, so that a slow receiver is not cut off on every attempt.
    pub fn double_limit(&mut self) {
        self.attempt_limit = (self.attempt_limit * 2).min(ATTEMPT_LIMIT_MAX);
    }
}

/// One notification as the metrics count it: from its first attempt until a success or a deadline. After the deadline
/// it counts as failed, and the next attempt starts a new episode.
#[derive(Clone, Debug)]
pub struct Episode {
    deadline: Instant,
    pub attempts: u32,
    pub last_reason: Option<FailureReason>,
    /// Already counted as a failed notification.
    pub is_counted: bool,
}

impl Episode {
    #[must_use]
    pub fn begin(now: Instant, group_interval: Duration) -> Self {
        Episode { deadline: now + group_interval.max(EPISODE_MIN), attempts: 0, last_reason: None, is_counted: false }
    }

    #[must_use]
    pub fn is_over(&self, now: Instant) -> bool {
        now >= self.deadline
    }

    /// Under which reason the episode counts as failed.
    #[must_use]
    pub fn failure(&self) -> FailureReason {
        self.last_reason.unwrap_or(FailureReason::ContextDeadlineExceeded)
    }
}

/// The error of an attempt that was cut off.
#[must_use]
pub fn cut_off(limit: Duration) -> NotifyError {
    NotifyError {
        message: format!("no answer within {} s", limit.as_secs()),
        retry: true,
        reason: FailureReason::ContextDeadlineExceeded,
        progress: Progress::Ambiguous,
        retry_after: None,
        counts_at_once: false,
        may_be_content: false,
        is_of_template: false,
    }
}

/// The error of an attempt that had no connection yet when a peer delivered.
#[must_use]
pub fn overtaken(waited: Duration) -> NotifyError {
    let message = format!("not connected within {} s, and another node has delivered meanwhile", waited.as_secs());
    NotifyError { message, progress: Progress::NotSent, ..cut_off(waited) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error(text: &str, retry_after: Option<u64>) -> NotifyError {
        NotifyError {
            message: text.to_owned(),
            retry: true,
            reason: FailureReason::ServerError,
            progress: Progress::Refused,
            retry_after: retry_after.map(Duration::from_secs),
            counts_at_once: false,
            may_be_content: false,
            is_of_template: false,
        }
    }

    fn alone(longest: Duration) -> BackOff {
        BackOff { longest, senders: 1 }
    }

    fn back_off(failures: u32, random: f64) -> Duration {
        alone(BACK_OFF_MAX * 2).after(failures, random)
    }

    fn now() -> Instant {
        crate::base::clock::Clock::system().monotonic()
    }

    #[test]
    fn back_off_grows_by_half_from_500_ms_and_stays_at_60_s() {
        let middle = |failures| back_off(failures, 0.5).as_millis();
        assert_eq!((middle(1), middle(2), middle(3)), (500, 750, 1125));
        assert_eq!(middle(13), 60_000);
        assert_eq!(middle(u32::MAX), 60_000);
    }

    #[test]
    fn back_off_is_spread_by_half_to_both_sides() {
        assert_eq!(back_off(1, 0.0), Duration::from_millis(250));
        assert!(back_off(1, 0.999_999) < Duration::from_millis(750));
        assert!(back_off(100, 0.999_999) < Duration::from_secs(90));
    }

    #[test]
    fn haste_is_only_for_failures_that_cost_no_copy_and_ask_for_no_patience() {
        assert!(allows_haste(&error("503", None)));
        assert!(allows_haste(&NotifyError { progress: Progress::NotSent, ..error("no connection", None) }));
        assert!(!allows_haste(&cut_off(ATTEMPT_LIMIT)));
        assert!(!allows_haste(&NotifyError { reason: FailureReason::RateLimited, ..error("429", None) }));
    }

    #[test]
    fn skipping_the_back_off_leaves_a_pause_and_keeps_the_count() {
        let mut failures = Failures::default();
        let now = now();
        failures.add(&error("x", None), now, 0, alone(LONGEST_WAIT.end), 0.5);
        assert_eq!(failures.retry_at, Some(now + FIRST_BACK_OFF));

        failures.skip_back_off(now);
        assert_eq!((failures.retry_at, failures.count()), (Some(now + RETRY_PAUSE), 1));
    }

    #[test]
    fn retry_after_is_honoured_up_to_a_minute_of_a_rate_limit_and_briefly_otherwise() {
        let mut failures = Failures::default();
        let failed_at = now();
        let mut after = |asked, reason| {
            let error = NotifyError { reason, ..error("x", Some(asked)) };
            failures.add(&error, failed_at, 0, alone(LONGEST_WAIT.start), 0.5);
            failures.retry_at.map(|at| (at - failed_at).as_secs())
        };

        assert_eq!([30, 600].map(|asked| after(asked, FailureReason::RateLimited)), [Some(30), Some(60)]);
        assert_eq!(after(600, FailureReason::from_status(503)), Some(8));
    }

    #[test]
    fn attempts_of_other_nodes_count_and_no_wait_is_longer_than_a_part_of_the_group_interval() {
        let failed_at = now();
        let wait = |elsewhere, interval| {
            let mut failures = Failures::default();
            let back_off = alone(longest_wait(Duration::from_secs(interval)));
            failures.add(&error("x", None), failed_at, elsewhere, back_off, 0.5);
            failures.retry_at.map(|at| (at - failed_at).as_millis())
        };

        assert_eq!((wait(0, 10), wait(2, 10)), (Some(500), Some(1125)));
        assert_eq!((wait(50, 1), wait(50, 20), wait(50, 300)), (Some(6_000), Some(12_000), Some(22_500)));
    }

    #[test]
    fn the_longest_wait_has_jitter_below_it() {
        let waits = [0.0, 1.0].map(|random| alone(LONGEST_WAIT.end).after(100, random).as_secs());
        assert_eq!(waits, [15, 30]);
    }

    #[test]
    fn the_failures_of_an_outage_count_no_longer_when_the_receiver_is_back() {
        let now = now();
        let mut failures = Failures::default();
        failures.add(&error("503", None), now, 40, alone(LONGEST_WAIT.end), 0.5);
        failures.shorten_back_off();
        failures.add(&error("429", None), now, 43, alone(LONGEST_WAIT.end), 0.5);

        assert_eq!(failures.retry_at.map(|at| (at - now).as_millis()), Some(5695));
    }

    #[test]
    fn the_limit_of_an_attempt_doubles_up_to_ten_minutes() {
        let mut failures = Failures::default();
        let limits: Vec<u64> = (0..5)
            .map(|_| {
                failures.double_limit();
                failures.attempt_limit.as_secs()
            })
            .collect();
        assert_eq!(limits, [120, 240, 480, 600, 600]);
    }

    #[test]
    fn an_episode_lasts_a_group_interval_but_ten_seconds_at_least() {
        let start = now();
        let short = Episode::begin(start, Duration::from_secs(1));
        assert!(!short.is_over(start + Duration::from_millis(9_999)) && short.is_over(start + Duration::from_secs(10)));

        let long = Episode::begin(start, Duration::from_secs(300));
        assert!(!long.is_over(start + Duration::from_secs(299)));
        assert_eq!(long.failure(), FailureReason::ContextDeadlineExceeded);
    }
}
