//! The only module that reads a clock.
//!
//! Alerts, silences and time intervals use wall time, and timers use monotonic time. Both come from one [`Clock`] that
//! `app` passes down, so that a simulation can replace them: under tokio's paused time, [`Clock::simulated`] advances
//! with the timers. To sleep, use `tokio::time`.

use std::{
    sync::{
        Arc, OnceLock,
        atomic::{AtomicI64, Ordering},
    },
    time::Duration,
};

use chrono::{DateTime, TimeDelta, Utc};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::durations::CLOCK_STEP;

/// A wall-clock time in UTC. Where Alertmanager uses Go's zero time (0001-01-01T00:00:00Z), Carillon uses an
/// `Option<Time>` that is `None`.
pub type Time = DateTime<Utc>;

/// Whether `at` is more than `margin` after `other`. It compares before it subtracts, because comparing is far cheaper
/// and this runs for each alert of a post or flush.
#[must_use]
#[inline]
pub fn is_after(at: Time, other: Time, margin: TimeDelta) -> bool {
    at > other && at - other > margin
}

/// A handle to the wall and monotonic clocks of this process, or of one simulated node.
#[derive(Clone, Debug)]
pub struct Clock {
    source: Source,
    correction: Option<Correction>,
}

/// An offset that is added to the wall clock, so that the nodes of a cluster agree on the time. Clones share the
/// offset.
#[derive(Clone, Default)]
pub struct Correction(Arc<Shared>);

#[derive(Default)]
struct Shared {
    nanos: AtomicI64,
    /// The monotonic time and the corrected wall time of the last clock reading that had a large offset added. If the
    /// machine's own clock later agrees with that reading, it has been fixed, and the offset is no longer added.
    applied: Mutex<Option<(Instant, Time)>>,
}

impl Correction {
    /// Sets the offset that is added to the wall clock. An offset of more than about 292 years is ignored.
    pub fn set(&self, correction: TimeDelta) {
        if let Some(nanos) = correction.num_nanoseconds() {
            self.0.nanos.store(nanos, Ordering::Relaxed);
            *self.0.applied.lock() = None;
        }
    }

    #[must_use]
    pub fn get(&self) -> TimeDelta {
        TimeDelta::nanoseconds(self.0.nanos.load(Ordering::Relaxed))
    }

    /// Returns the offset to add to the machine's wall time `own`.
    ///
    /// Returns zero once the machine's clock has been fixed, that is, has jumped to the corrected time. Adding the
    /// offset would then make the time wrong until the peers' clocks are measured again.
    fn at(&self, own: Time, monotonic: impl FnOnce() -> Instant) -> TimeDelta {
        let correction = self.get();
        if correction.abs() <= CLOCK_STEP * 2 {
            return correction;
        }

        let mut applied = self.0.applied.lock();
        let now = monotonic();
        let error = applied.map(|(at, time)| own - time - delta(now.saturating_duration_since(at)));
        if error.is_some_and(|error| error.abs() < CLOCK_STEP) {
            return TimeDelta::zero();
        }

        *applied = own.checked_add_signed(correction).map(|time| (now, time));
        correction
    }
}

impl std::fmt::Debug for Correction {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Correction").field(&self.get()).finish()
    }
}

#[derive(Clone, Debug)]
enum Source {
    System,
    /// A simulated clock. Its wall time is `start`, plus the virtual time that has passed on tokio's clock since
    /// `origin`, plus `error`.
    Virtual {
        origin: Instant,
        start: Time,
        error: Correction,
    },
}

/// The instant at which tokio's timer wheel started. [`Clock::coarse`] rounds timers to fixed steps from this instant.
static TIMERS_BEGAN: OnceLock<Instant> = OnceLock::new();

/// Records when tokio's timers started. Call this right after the runtime has been built, or else [`Clock::coarse`]
/// does not round.
#[allow(clippy::disallowed_methods, reason = "the clock module is where clocks are read")]
pub fn timers_begin() {
    TIMERS_BEGAN.get_or_init(Instant::now);
}

impl Clock {
    /// The step to which [`Clock::coarse`] rounds up the deadlines of inexact timers, so that they fire together. It is
    /// also the longest delay that this rounding adds.
    pub const COARSE: Duration = Duration::from_millis(512);

    /// Rounds `at` up to the next point of a coarse grid, so that timers which need not be exact fire together.
    ///
    /// The grid matches tokio's timer wheel, which keeps timers that are more than 64 ms away in slots of 64 ms. A
    /// timer that is not due at the edge of a slot wakes the process twice: to move it to a finer slot, and to fire it.
    #[must_use]
    pub fn coarse(&self, at: Instant) -> Instant {
        self.round_up(at, Self::COARSE)
    }

    /// Rounds `at` down to the edge of a slot of tokio's timer wheel, so that a timer which must not be late wakes the
    /// process only once.
    #[must_use]
    pub fn slot_before(&self, at: Instant) -> Instant {
        const SLOT: Duration = Duration::from_millis(64);

        self.round_up(at - SLOT, SLOT)
    }

    fn round_up(&self, at: Instant, step: Duration) -> Instant {
        /// How much earlier than the exact rounded time a timer is set. Tokio rounds deadlines up to whole
        /// milliseconds, and its timers started slightly before [`timers_begin`] was called. Without this margin, the
        /// timer would fall into the next slot of tokio's timer wheel.
        const TICK: Duration = Duration::from_millis(1);

        let began = match &self.source {
            Source::System => TIMERS_BEGAN.get().copied(),
            Source::Virtual { origin, .. } => Some(*origin),
        };
        let Some(began) = began else { return at };

        let past_grid = (at + TICK).saturating_duration_since(began).as_nanos() % step.as_nanos();
        if past_grid == 0 { at } else { at + step - Duration::from_nanos_u128(past_grid) }
    }

    /// Returns the machine's real clocks.
    #[must_use]
    pub fn system() -> Self {
        Clock { source: Source::System, correction: None }
    }

    /// Returns this clock with `correction` added to its wall time.
    #[must_use]
    pub fn corrected(self, correction: Correction) -> Self {
        Clock { correction: Some(correction), ..self }
    }

    /// Returns a simulated clock whose wall time is `start` now, and advances with tokio's timers.
    #[must_use]
    pub fn simulated(start: Time) -> Self {
        Clock::simulated_with_error(start, Correction::default())
    }

    /// Like [`Clock::simulated`], but the wall time is off by `error`, which can be changed while the clock runs.
    #[must_use]
    #[allow(clippy::disallowed_methods, reason = "the clock module is where clocks are read")]
    pub fn simulated_with_error(start: Time, error: Correction) -> Self {
        Clock { source: Source::Virtual { origin: Instant::now(), start, error }, correction: None }
    }

    /// Returns the wall time, including the cluster's correction if there is one.
    #[must_use]
    pub fn now(&self) -> Time {
        let own = self.own();
        match &self.correction {
            Some(correction) => own.checked_add_signed(correction.at(own, || self.monotonic())).unwrap_or(own),
            None => own,
        }
    }

    #[allow(clippy::disallowed_methods, reason = "the clock module is where clocks are read")]
    fn own(&self) -> Time {
        match &self.source {
            Source::System => Utc::now(),
            Source::Virtual { origin, start, error } => {
                *start + delta(Instant::now().saturating_duration_since(*origin)) + error.get()
            }
        }
    }

    /// Returns the monotonic time. It has tokio's type, so that it can be passed to `sleep_until`.
    #[must_use]
    #[allow(clippy::disallowed_methods, reason = "the clock module is where clocks are read")]
    pub fn monotonic(&self) -> Instant {
        Instant::now()
    }

    /// Returns the monotonic time at which the wall clock will show `at`, provided that it is not adjusted. Returns the
    /// current time if `at` has passed.
    #[must_use]
    pub fn instant_of(&self, at: Time) -> Instant {
        let ahead = (at - self.now()).to_std().unwrap_or(Duration::ZERO);
        // A deadline centuries away must not overflow the timer.
        self.monotonic() + ahead.min(Duration::from_secs(10 * 365 * 86_400))
    }
}

/// Converts a `Duration` to a `TimeDelta`, saturating at about 292 million years.
#[must_use]
pub fn delta(duration: Duration) -> TimeDelta {
    TimeDelta::from_std(duration).unwrap_or(TimeDelta::MAX)
}
