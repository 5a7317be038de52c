//! One delivery as a machine: an [`Event`] goes in, and an [`Action`] comes out. Pure.

use std::time::Duration;

use tokio::time::Instant;

use super::attempt::{CutOff, Failure};
use crate::{
    base::{
        clock::{Time, delta},
        durations::{CLOCK_DRIFT, CUT_OFF_AFTER_MIN, RECIPIENT_WAIT, RETRY_PAUSE, THROTTLED_RECIPIENT_WAIT},
    },
    pipeline::notify::{
        Progress,
        floor::Floor,
        retry::{BackOff, Failures},
    },
};

pub(crate) struct Delivery {
    stage: Stage,
    /// When the notification became due.
    since: Instant,
    failures: Failures,
    floor: Floor,
    /// The longest wait for Alertmanagers so far.
    delay: Duration,
    /// A flush wants a request by then, whatever the back-off of any node says.
    urged: Option<Instant>,
    /// No request comes before this: the receiver has asked for that, or may still be handling the last one.
    asked_for: Option<Instant>,
    /// The last request got no answer.
    is_unanswered: bool,
    /// A mute has suspended it since its last failure.
    was_muted: bool,
    /// When a mail server first deferred an address.
    deferred_since: Option<Instant>,
    /// One of those replies has said that the deferral will pass.
    was_throttled: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// Waits for a slot in its lane.
    Queued,
    /// Its attempt waits for the peers. With `is_woken`, something that it may wait for has changed meanwhile.
    Asking { is_woken: bool },
    /// With `lacks_news`, a flush has found a new firing since the request began.
    Sending { began: Instant, lacks_news: bool },
    /// Waits for the timer of this instant. Its other timers are stale.
    Asleep(Instant),
}

#[derive(Clone, Copy)]
pub(crate) enum Event<'a> {
    /// A flush has found something due again. `urged` is when it wants the next request at the latest.
    Flushed {
        has_news: bool,
        urged: Option<Instant>,
        group_interval: Duration,
    },
    /// A peer's claim, the log or the members have changed.
    Woken,
    /// Another group has reached the receiver.
    ReceiverIsBack,
    /// The new configuration may have mended what failed. With `has_changed`, the integration has other settings.
    Reloaded {
        has_changed: bool,
    },
    /// Its sleep is over, and it needs a slot in its lane.
    Resumed,
    AttemptBegins,
    RequestBegins,
    /// The attempt has ended with this floor, and this wait for Alertmanagers.
    AttemptEnded {
        floor: Floor,
        delay: Duration,
    },
    /// The attempt may not send before this instant.
    Waits(Instant),
    /// All that it has to send is muted.
    Muted,
    /// The request has failed, which begins a back-off: see [`Failures::add`].
    Failed {
        failure: &'a Failure,
        elsewhere: u32,
        back_off: BackOff,
        random: f64,
    },
    /// The lane allows the failed request to be repeated at `retry_at`. The next attempt has this floor.
    Retries {
        failure: &'a Failure,
        retry_at: Instant,
        floor: Floor,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    None,
    SleepUntil(Instant),
    CancelRequest,
}

/// A delivery in progress.
#[derive(Clone, Debug, PartialEq)]
pub struct DeliveryStatus {
    pub since: Time,
    /// Attempts that failed since the last success.
    pub failures: u32,
    pub error: Option<String>,
    pub next_try: Option<Time>,
    pub is_running: bool,
}

impl Delivery {
    pub fn new(since: Instant, floor: Floor) -> Self {
        Delivery {
            stage: Stage::Queued,
            since,
            failures: Failures::default(),
            floor,
            delay: Duration::ZERO,
            urged: None,
            asked_for: None,
            is_unanswered: false,
            was_muted: false,
            deferred_since: None,
            was_throttled: false,
        }
    }

    pub fn stage(&self) -> Stage {
        self.stage
    }

    pub fn since(&self) -> Instant {
        self.since
    }

    pub fn failures(&self) -> &Failures {
        &self.failures
    }

    pub fn floor(&self) -> Floor {
        self.floor
    }

    pub fn delay(&self) -> Duration {
        self.delay
    }

    pub fn deferred_until(&self) -> Option<Instant> {
        let wait = if self.was_throttled { THROTTLED_RECIPIENT_WAIT } else { RECIPIENT_WAIT };
        Some(self.deferred_since? + wait)
    }

    pub fn is_unanswered(&self) -> bool {
        self.is_unanswered
    }

    /// A reload resets the count of failures, but not this. After a mute, only a new failure counts.
    pub fn has_failed(&self) -> bool {
        self.failures.last_text().is_some() && !self.was_muted
    }

    /// The only way in which a delivery changes.
    pub fn on(&mut self, event: Event<'_>, now: Instant) -> Action {
        match event {
            Event::Flushed { urged, .. } => self.urged = urged.or(self.urged),
            Event::Reloaded { .. } => self.failures.reset(),
            Event::ReceiverIsBack => self.failures.shorten_back_off(),
            Event::Muted => self.was_muted = true,
            Event::Resumed => self.stage = Stage::Queued,
            Event::AttemptBegins => {
                self.stage = Stage::Asking { is_woken: false };
                if let Some(at) = self.urged_at() {
                    self.end_back_off(at.max(now));
                }
            }
            Event::RequestBegins => {
                self.stage = Stage::Sending { began: now, lacks_news: false };
                self.urged.take_if(|at| *at <= now);
            }
            Event::AttemptEnded { floor, delay } => {
                self.floor = floor;
                self.delay = delay;
            }
            Event::Failed { failure, elsewhere, back_off, random } => {
                self.failures.add(&failure.error, now, elsewhere, back_off, random);
                self.was_muted = false;
                self.is_unanswered = failure.error.progress == Progress::Ambiguous;
                self.was_throttled |= failure.error.progress == Progress::Throttled;
                if matches!(failure.error.progress, Progress::Deferred | Progress::Throttled) {
                    self.deferred_since.get_or_insert(now);
                }
                if failure.cut_off == Some(CutOff::Outdated) {
                    self.failures.skip_back_off(now);
                }
            }
            Event::Woken | Event::Waits(_) | Event::Retries { .. } => {}
        }

        self.react(event, now)
    }

    /// The part of an event's effect that depends on the stage.
    fn react(&mut self, event: Event<'_>, now: Instant) -> Action {
        match (event, self.stage) {
            (Event::Flushed { has_news, group_interval, .. }, Stage::Sending { began, lacks_news }) => {
                let lacks_news = lacks_news || has_news;
                self.stage = Stage::Sending { began, lacks_news };

                // The time doubles with each failure, so that a slow receiver gets through in the end.
                let after = group_interval.max(CUT_OFF_AFTER_MIN).saturating_mul(1 << self.failures.count().min(10));
                if lacks_news && now + CLOCK_DRIFT >= began + after { Action::CancelRequest } else { Action::None }
            }
            (Event::Reloaded { has_changed: true }, Stage::Sending { .. }) => Action::CancelRequest,
            (Event::Woken | Event::Flushed { urged: Some(_), .. }, Stage::Asking { .. }) => {
                self.stage = Stage::Asking { is_woken: true };
                Action::None
            }
            (Event::Woken | Event::Flushed { urged: Some(_), .. }, Stage::Asleep(until)) if until > now => {
                self.sleep(now)
            }
            (Event::ReceiverIsBack | Event::Reloaded { .. }, Stage::Asleep(_)) => {
                self.end_back_off(now);
                self.sleep(now)
            }
            (Event::Waits(_), Stage::Asking { is_woken: true }) => self.sleep(now),
            (Event::Waits(until), _) => self.sleep(until),
            (Event::Retries { failure, retry_at, floor }, _) => self.retry(failure, retry_at, floor, now),
            _ => Action::None,
        }
    }

    /// Sleeps until `retry_at`, or less long if a flush has urged the delivery.
    fn retry(&mut self, failure: &Failure, retry_at: Instant, floor: Floor, now: Instant) -> Action {
        if failure.cut_off == Some(CutOff::AtLimit) {
            self.failures.double_limit();
        }
        self.failures.retry_at = Some(retry_at);
        self.floor = floor;

        self.asked_for = if failure.error.retry_after.is_some() || failure.cut_off == Some(CutOff::Outdated) {
            Some(retry_at)
        } else if failure.error.progress == Progress::Ambiguous {
            // After a request without an answer, the pause lets a peer with a working path ask first.
            Some(retry_at.min(now + RETRY_PAUSE))
        } else {
            None
        };

        let until = self.urged_at().map_or(retry_at, |at| at.clamp(now, retry_at.max(now)));
        self.sleep(until)
    }

    fn sleep(&mut self, until: Instant) -> Action {
        self.stage = Stage::Asleep(until);
        Action::SleepUntil(until)
    }

    fn urged_at(&self) -> Option<Instant> {
        self.urged.map(|at| at.max(self.asked_for.unwrap_or(at)))
    }

    /// Ends the back-off at `at` at the latest. A node that has not failed has none, so its floor stays.
    fn end_back_off(&mut self, at: Instant) {
        if let Some(retry_at) = &mut self.failures.retry_at {
            *retry_at = at.min(*retry_at);
            self.floor.end_back_off(at);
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
                _ => None,
            },
            is_running: matches!(self.stage, Stage::Asking { .. } | Stage::Sending { .. }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{base::clock::Clock, pipeline::notify::retry};

    #[test]
    fn an_urged_delivery_pauses_only_after_a_request_without_an_answer() {
        let now = Clock::system().monotonic();
        let minute = Duration::from_secs(60);
        for (progress, pause) in [(Progress::Ambiguous, RETRY_PAUSE), (Progress::NotSent, Duration::ZERO)] {
            let floor = Floor::new(now, minute);
            let mut delivery = Delivery::new(now, floor);
            delivery.on(Event::RequestBegins, now);
            delivery.on(Event::Flushed { has_news: true, urged: Some(now), group_interval: minute }, now);

            let mut failure = Failure::new(retry::cut_off(minute), None);
            failure.error.progress = progress;
            let action = delivery.on(Event::Retries { failure: &failure, retry_at: now + minute, floor }, now);
            assert_eq!(action, Action::SleepUntil(now + pause));
        }
    }
}
