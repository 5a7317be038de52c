//! The node's periodic timers. In a stable cluster they share the clock's coarse ticks, so an idle process rarely
//! wakes.

use std::{sync::Arc, time::Duration};

use tokio::{sync::Notify, time::Instant};

use crate::base::{
    clock::{Clock, Time, delta},
    durations::CLOCK_STEP,
};

/// How far housekeeping may be put off in a stable cluster, to share a wake-up.
const HOUSEKEEPING_SLACK: Duration = Duration::from_millis(1500);
/// A wake-up later than this means that the process did not get to run.
const LATE: Duration = Duration::from_millis(200);
/// A late wake-up adds a point to the health score; this many punctual ones remove it.
const WAKE_UPS_PER_POINT: i64 = 64;
const HEALTH_SCORE_MAX: i64 = 7;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Activity {
    Settling,
    Dialing,
    /// Settled, and connected to all known peers.
    Stable,
}

pub(super) struct Timers {
    clock: Clock,
    /// Behind `Cluster::tick`.
    tick: Arc<Notify>,
    tick_at: Instant,
    housekeeping_at: Instant,
    lateness: i64,
    /// The last wake-up, by both clocks.
    woke: (Instant, Time),
}

impl Timers {
    pub fn new(clock: Clock, tick: Arc<Notify>, now: Instant) -> Self {
        Timers { woke: (now, clock.now()), clock, tick, tick_at: now, housekeeping_at: now, lateness: 0 }
    }

    /// The next wake-up for these timers and for `other`, a deadline that need not be exact.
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

    /// Returns whether housekeeping is due, and schedules the next round if so.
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

    /// Returns whether the wake-up counts as late.
    pub fn on_wake_up(&mut self, delay: Duration) -> bool {
        let is_late = delay >= LATE;
        let step = if is_late { WAKE_UPS_PER_POINT } else { -1 };
        self.lateness = (self.lateness + step).clamp(0, HEALTH_SCORE_MAX * WAKE_UPS_PER_POINT);
        is_late
    }

    /// Whether the wall clock was set since the last call.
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
