//! Holds notifications back until the node has settled, and again after the process was paused.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::{sync::Notify, time::Instant};

use super::membership::Membership;
use crate::{clock::Clock, cluster::ClusterConfig};

/// Ticks further apart than this mean that the process was paused.
const PAUSE: Duration = Duration::from_secs(1);
/// Time for the cluster's task to notice the pause too and become unsettled.
const AFTER_PAUSE: Duration = Duration::from_millis(500);
/// Waiters also poll, because a wake-up can fall between their check and their wait.
const POLL: Duration = Duration::from_millis(250);
/// How long a node without `--cluster.peer` waits for others to dial it: in gossip intervals, and at most.
const SEED_INTERVALS: u32 = 10;
const SEED_WAIT_MAX: Duration = Duration::from_secs(3);

pub(super) struct Gate {
    clock: Clock,
    membership: Arc<Membership>,
    times: Mutex<Times>,
    opened: Notify,
}

struct Times {
    last_tick: Instant,
    closed_until: Instant,
}

impl Gate {
    pub fn new(clock: Clock, membership: Arc<Membership>) -> Self {
        let now = clock.monotonic();
        Gate {
            clock,
            membership,
            times: Mutex::new(Times { last_tick: now, closed_until: now }),
            opened: Notify::new(),
        }
    }

    pub fn on_join(&self, config: &ClusterConfig) {
        if config.peers.is_empty() {
            let wait = (config.gossip_interval * SEED_INTERVALS).min(SEED_WAIT_MAX).min(config.settle_timeout);
            self.times.lock().closed_until = self.clock.monotonic() + wait;
        }
    }

    /// Returns whether the process was paused since the last tick.
    pub fn tick(&self, now: Instant) -> bool {
        let was_paused = self.was_paused(now);
        let mut times = self.times.lock();
        times.last_tick = now;
        if was_paused {
            times.closed_until = times.closed_until.max(now + AFTER_PAUSE);
        }
        was_paused
    }

    /// True from the end of a pause until the next tick.
    pub fn was_paused(&self, now: Instant) -> bool {
        now.saturating_duration_since(self.times.lock().last_tick) > PAUSE
    }

    pub fn is_open(&self) -> bool {
        let now = self.clock.monotonic();
        let is_settled = self.membership.view().is_some_and(|view| view.settled);
        is_settled && !self.was_paused(now) && now >= self.times.lock().closed_until
    }

    pub async fn opened(&self) {
        while !self.is_open() {
            let _ = tokio::time::timeout(POLL, self.opened.notified()).await;
        }
    }

    pub fn wake_if_open(&self) {
        if self.is_open() {
            self.opened.notify_waiters();
        }
    }
}
