//! When a failed notification is tried again, and why then: see [`next_attempt`]. Pure.
//!
//! From that time on the node may ask its peers. Its turn, a peer's request and a chat's rate limit can still delay the
//! request, as they can delay a first one.

use std::{cmp, time::Duration};

use tokio::time::Instant;

use super::attempt::{CutOff, Failure};
use crate::{
    base::durations::{LOGIN_PAUSE, LONGEST_WAIT, RETRY_AFTER_MAX, RETRY_PAUSE},
    pipeline::notify::Progress,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct NextAttempt {
    pub at: Instant,
    pub cause: RetryCause,
}

/// The rule that has set the time of a retry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RetryCause {
    BackOff,
    RetryAfter,
    /// The request was cancelled in order to send newer content.
    Outdated,
    RefusedLogin,
    /// Nothing fires in the group any more, and such groups retry in turns.
    SharedProbe,
    Flush,
    /// A flush wanted the retry sooner, but the pause after a request without an answer lets a peer with a working path
    /// ask first.
    Unanswered,
    ReceiverIsBack,
    Reload,
}

/// What the time of the next attempt depends on, as it was known when the last one failed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LastFailure {
    at: Instant,
    back_off: Duration,
    retry_after: Option<Duration>,
    /// The earliest time that is free among the groups that retry in turns; `None` if this group does not wait for them.
    probe_turn: Option<Instant>,
    is_outdated: bool,
    is_refused_login: bool,
    pub is_unanswered: bool,
}

/// An event that asks for the next attempt at the given time, if it would otherwise come later.
#[derive(Clone, Copy, Debug)]
pub(crate) enum CutShort {
    Flush(Instant),
    ReceiverIsBack(Instant),
    Reload(Instant),
}

/// Returns the time of the attempt that follows `failure`, and its cause.
pub(crate) fn next_attempt(failure: &LastFailure, cut_short: Option<CutShort>) -> NextAttempt {
    let after = |wait, cause| NextAttempt { at: failure.at + wait, cause };

    let mut planned = match failure.retry_after {
        _ if failure.is_refused_login => after(LOGIN_PAUSE, RetryCause::RefusedLogin),
        _ if failure.is_outdated => after(RETRY_PAUSE, RetryCause::Outdated),
        Some(wait) if wait > failure.back_off => after(wait, RetryCause::RetryAfter),
        _ => after(failure.back_off, RetryCause::BackOff),
    };
    if let Some(at) = failure.probe_turn {
        planned = planned.or_later(NextAttempt { at, cause: RetryCause::SharedProbe });
    }

    let wanted = match cut_short {
        None => return planned,
        Some(CutShort::ReceiverIsBack(at)) => NextAttempt { at, cause: RetryCause::ReceiverIsBack },
        Some(CutShort::Reload(at)) => NextAttempt { at, cause: RetryCause::Reload },
        Some(CutShort::Flush(_)) if failure.retry_after.is_some() || failure.is_outdated => return planned,
        Some(CutShort::Flush(at)) if failure.is_unanswered => {
            NextAttempt { at, cause: RetryCause::Flush }.or_later(after(RETRY_PAUSE, RetryCause::Unanswered))
        }
        Some(CutShort::Flush(at)) => NextAttempt { at, cause: RetryCause::Flush },
    };
    planned.or_earlier(wanted)
}

impl LastFailure {
    /// `back_off` counts from `at`, the time of the failure, however long the attempt took.
    pub fn new(failure: &Failure, at: Instant, back_off: Duration, probe_turn: Option<Instant>) -> Self {
        let error = &failure.error;
        let retry_after_max = if error.reason.slows_retries() { RETRY_AFTER_MAX } else { LONGEST_WAIT.start };

        LastFailure {
            at,
            back_off,
            retry_after: error.retry_after.map(|wait| wait.min(retry_after_max)),
            probe_turn,
            is_outdated: failure.cut_off == Some(CutOff::Outdated),
            is_refused_login: failure.repeats_login,
            is_unanswered: error.progress == Progress::Ambiguous,
        }
    }
}

impl CutShort {
    pub fn at(self) -> Instant {
        let (CutShort::Flush(at) | CutShort::ReceiverIsBack(at) | CutShort::Reload(at)) = self;
        at
    }
}

impl NextAttempt {
    pub fn or_earlier(self, other: Self) -> Self {
        cmp::min_by_key(self, other, |next| next.at)
    }

    fn or_later(self, other: Self) -> Self {
        cmp::max_by_key(other, self, |next| next.at)
    }
}

impl RetryCause {
    pub fn as_str(self) -> &'static str {
        match self {
            RetryCause::BackOff => "backoff",
            RetryCause::RetryAfter => "Retry-After",
            RetryCause::Outdated => "the last request was cancelled as outdated",
            RetryCause::RefusedLogin => "pause after a refused login",
            RetryCause::SharedProbe => "turn among the groups in which nothing fires",
            RetryCause::Flush => "a flush cut the backoff short",
            RetryCause::Unanswered => "pause after a request without an answer",
            RetryCause::ReceiverIsBack => "another group's request succeeded",
            RetryCause::Reload => "reload",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{CutShort::*, *};
    use crate::{
        base::clock::Clock,
        pipeline::notify::{FailureReason, retry},
    };

    const fn seconds(count: u64) -> Duration {
        Duration::from_secs(count)
    }

    fn refusal(reason: FailureReason, retry_after: Option<u64>) -> Failure {
        let mut failure = Failure::new(retry::cut_off(seconds(60)), None);
        failure.error.progress = Progress::Refused;
        failure.error.reason = reason;
        failure.error.retry_after = retry_after.map(seconds);
        failure
    }

    #[test]
    fn each_rule_gives_its_time_and_its_cause() {
        let now = Clock::system().monotonic();
        let at = |second| now + seconds(second);
        let last = |failure: Failure| LastFailure::new(&failure, now, seconds(5), None);

        let refused = last(refusal(FailureReason::ServerError, None));
        let busy = last(refusal(FailureReason::ServerError, Some(600)));
        let limited = |wait| last(refusal(FailureReason::RateLimited, Some(wait)));
        let login = last(Failure { repeats_login: true, ..refusal(FailureReason::Other, None) });
        let unanswered = last(Failure::new(retry::cut_off(seconds(60)), Some(CutOff::AtLimit)));
        let outdated = last(Failure::new(retry::cut_off(seconds(60)), Some(CutOff::Outdated)));
        let in_turn = |second| LastFailure { probe_turn: Some(at(second)), ..refused };

        let cases = [
            (refused, None, seconds(5), RetryCause::BackOff),
            (limited(2), None, seconds(5), RetryCause::BackOff),
            (limited(30), None, seconds(30), RetryCause::RetryAfter),
            (limited(600), None, seconds(60), RetryCause::RetryAfter),
            (busy, None, seconds(8), RetryCause::RetryAfter),
            (login, None, LOGIN_PAUSE, RetryCause::RefusedLogin),
            (outdated, None, RETRY_PAUSE, RetryCause::Outdated),
            (in_turn(2), None, seconds(5), RetryCause::BackOff),
            (in_turn(9), None, seconds(9), RetryCause::SharedProbe),
            (refused, Some(Flush(at(2))), seconds(2), RetryCause::Flush),
            (refused, Some(Flush(at(7))), seconds(5), RetryCause::BackOff),
            (limited(30), Some(Flush(at(2))), seconds(30), RetryCause::RetryAfter),
            (outdated, Some(Flush(now)), RETRY_PAUSE, RetryCause::Outdated),
            (unanswered, Some(Flush(now)), RETRY_PAUSE, RetryCause::Unanswered),
            (unanswered, Some(Flush(at(4))), seconds(4), RetryCause::Flush),
            (limited(30), Some(ReceiverIsBack(at(2))), seconds(2), RetryCause::ReceiverIsBack),
            (login, Some(Reload(at(2))), seconds(2), RetryCause::Reload),
        ];
        for (failure, cut_short, wait, cause) in cases {
            let expected = NextAttempt { at: now + wait, cause };
            assert_eq!(next_attempt(&failure, cut_short), expected, "{failure:?} {cut_short:?}");
        }
    }
}
