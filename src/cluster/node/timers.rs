//! The node's periodic timers. In a stable cluster they are rounded to the clock's coarse grid and fire together, so
//! that an idle process rarely wakes.

use std::{sync::Arc, time::Duration};

use tokio::{sync::Notify, time::Instant};

use crate::base::{
    clock::{Clock, Time, delta},
    durations::CLOCK_STEP,
};

/// How long housekeeping, such as forgetting dead peers, may be delayed in a stable cluster, so that it can share a
/// wake-up with another timer.
const HOUSEKEEPING_SLACK: Duration = Duration::from_millis(1500);
/// The delay from which a wake-up counts as late, meaning that the process was not scheduled in time.
const LATE: Duration = Duration::from_millis(200);
/// The number of punctual timer wake-ups that lower the node's health score by one. Each late wake-up raises the score
/// by one, so as in memberlist, 0 is healthy.
const WAKE_UPS_PER_POINT: i64 = 64;
const HEALTH_SCORE_MAX: i64 = 7;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Activity {
    Settling,
    Dialing,
    /// The node has caught up with its peers' state, and has no address left to dial.
    Stable,
}

pub(super) struct Timers {
    clock: Clock,
    /// Wakes the task that waits in `Cluster::tick`.
    tick: Arc<Notify>,
    tick_at: Instant,
    housekeeping_at: Instant,
    lateness: i64,
    /// The monotonic time and the wall time at which the event loop last woke, kept to detect jumps of the wall clock.
    woke: (Instant, Time),
}

impl Timers {
    pub fn new(clock: Clock, tick: Arc<Notify>, now: Instant) -> Self {
        Timers { woke: (now, clock.now()), clock, tick, tick_at: now, housekeeping_at: now, lateness: 0 }
    }

    /// Returns when the node's event loop has to wake next: for its periodic timers, or for `other`, the deadline of
    /// other work. With a stable `activity`, the time is rounded up so that timers fire together.
    pub fn deadline(&self, other: Instant, activity: Activity) -> Instant {
        self.tick_at.min(match activity {
            Activity::Stable => self.clock.coarse(other.min(self.housekeeping_at + HOUSEKEEPING_SLACK)),
            Activity::Settling | Activity::Dialing => other.min(self.housekeeping_at),
        })
    }

    pub fn tick(&mut self, now: Instant) {
        if self.tick_at <= now {
            self.tick_at = self.clock.coarse(now + Duration::from_millis(1));
            self.tick.notify_one();
        }
    }

    /// Returns whether the periodic housekeeping, such as forgetting dead peers, is due. If so, schedules the next
    /// round, whose interval depends on the node's `activity`.
    pub fn take_housekeeping(&mut self, activity: Activity, now: Instant) -> bool {
        let interval = match activity {
            Activity::Settling => Duration::from_millis(100),
            Activity::Dialing => Duration::from_millis(500),
            Activity::Stable => Duration::from_secs(1),
        };

        let is_due = self.housekeeping_at <= now;
        if is_due {
            self.housekeeping_at = now + interval;
        }
        is_due
    }

    /// Records that the event loop woke `delay` after its deadline, and returns whether that counts as late. Late
    /// wake-ups worsen the node's health score, and punctual ones improve it.
    pub fn on_wake_up(&mut self, delay: Duration) -> bool {
        let is_late = delay >= LATE;
        let step = if is_late { WAKE_UPS_PER_POINT } else { -1 };
        self.lateness = (self.lateness + step).clamp(0, HEALTH_SCORE_MAX * WAKE_UPS_PER_POINT);
        is_late
    }

    /// Returns whether the wall clock has jumped against the monotonic clock since the last call.
    pub fn has_clock_stepped(&mut self) -> bool {
        let instant = self.clock.monotonic();
        let wall = self.clock.now();
        let (last_instant, last_wall) = std::mem::replace(&mut self.woke, (instant, wall));

        let step = wall - last_wall - delta(instant - last_instant);
        step.abs() > CLOCK_STEP
    }

    pub fn health_score(&self) -> i64 {
        (self.lateness + WAKE_UPS_PER_POINT - 1) / WAKE_UPS_PER_POINT
    }
}
