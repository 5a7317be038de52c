//! Limits the alerts that a node attaches to its answers while the memory for alerts is short. Pure.
//!
//! Full nodes have kept different alerts of a storm, most of all after one of them was away. Every answer would then
//! carry megabytes of alerts, for which the asker has no room either. Alerts that are left out still reach it as deltas,
//! or with the next exchange of state.

use std::time::Duration;

use tokio::time::Instant;

use crate::base::memory_plan::MemoryPlan;

/// A group's alerts are always attached if they take at most this many bytes, so that a storm does not affect the
/// questions about other groups.
const FREE_BYTES: usize = 32 << 10;
const PERIOD: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct Ration {
    period_ends_at: Option<Instant>,
    spent: usize,
}

impl Ration {
    /// Whether an answer may carry a group's alerts of `bytes`, which are then counted.
    pub fn allows(&mut self, bytes: usize, plan: MemoryPlan, now: Instant) -> bool {
        if bytes <= FREE_BYTES {
            return true;
        }
        if self.period_ends_at.is_none_or(|end| end <= now) {
            *self = Ration { period_ends_at: Some(now + PERIOD), spent: 0 };
        }

        let is_allowed = self.spent < plan.peer_answer_alerts();
        self.spent = self.spent.saturating_add(bytes);
        is_allowed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn large_groups_share_a_ration_for_each_second_and_small_ones_need_none() {
        let now = crate::base::clock::Clock::system().monotonic();
        let mut ration = Ration::default();
        let mut allows = |bytes, at| ration.allows(bytes, MemoryPlan { alerts: 64 << 20 }, at);

        assert_eq!([1 << 20; 3].map(|bytes| allows(bytes, now)), [true, true, false]);
        assert!(allows(FREE_BYTES, now));
        assert!(allows(50 << 20, now + PERIOD), "no group is too large for its turn");
    }
}
