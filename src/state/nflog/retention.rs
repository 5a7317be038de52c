//! How long an entry and its histories are kept. Pure.

use std::time::Duration;

use super::{entry::LogEntry, history::LastStatus, key::AlertHash};
use crate::base::clock::{Time, delta};

impl LogEntry {
    /// Resolutions are kept for the retention. Without any, twice the repeat interval is enough.
    pub(super) fn end_of_life(&self, done: Time, repeat_interval: Duration, retention: Duration) -> Time {
        let holds_ends = self.history.iter().any(|(_, history)| history.resolved.is_some());
        let life = if holds_ends { retention } else { retention.min(repeat_interval.saturating_mul(2)) };
        done.checked_add_signed(delta(life)).unwrap_or(Time::MAX_UTC)
    }

    /// Drops histories older than `retention` whose alert is resolved or not `alive`. Returns whether any was dropped.
    pub fn trim(&mut self, now: Time, retention: Duration, alive: &dyn Fn(AlertHash) -> bool) -> bool {
        let Some(horizon) = now.checked_sub_signed(delta(retention)) else { return false };

        self.history.retain(|hash, history| {
            let is_recent = history.last_noted().is_some_and(|noted| noted > horizon);
            let is_open = || matches!(history.last_status(), LastStatus::Fired(_) | LastStatus::Unsure);
            is_recent || (is_open() && alive(hash))
        })
    }

    /// Drops histories from a peer's entry that are older than `retention` and not in `mine`.
    pub fn trim_to(&mut self, now: Time, retention: Duration, mine: Option<&LogEntry>) {
        let Some(horizon) = now.checked_sub_signed(delta(retention)) else { return };
        let is_mine = |hash| mine.is_some_and(|mine| mine.history(hash).is_some());
        self.history.retain(|hash, history| history.last_noted().is_none_or(|noted| noted > horizon) || is_mine(hash));
    }

    /// Whether an existing alert was notified as firing, so that its resolution is outstanding.
    #[must_use]
    pub fn awaits_resolution(&self, alive: &dyn Fn(AlertHash) -> bool) -> bool {
        self.history.iter().any(|(hash, history)| {
            matches!(history.last_status(), LastStatus::Fired(_) | LastStatus::Unsure) && alive(hash)
        })
    }
}
