//! The rules for what the notification log keeps, replicates and hashes. Pure.
//!
//! An entry is kept and replicated until it expires. Each flush renews it while the receiver has one of the group's
//! alerts as firing, so such an alert's history reaches a new node at any age.
//!
//! An entry's *core* is its count, its times, and the histories of the alerts that were firing in its last notification
//! and have not ended since. No node drops any of that. Each node drops the other histories at its own time (`past`,
//! `removal`), so nodes compare only cores.

use std::{cmp::Reverse, time::Duration};

use super::{AlertHash, History, LogEntry, PAST_KEPT};
use crate::base::{
    clock::{Time, delta},
    durations::RECENT_END,
};

impl LogEntry {
    /// Returns when the entry expires after a notification at `answered_at`. An entry with a resolution is kept for
    /// `retention`. For any other, twice the `repeat_interval` is enough.
    pub(super) fn end_of_life(&self, answered_at: Time, repeat_interval: Duration, retention: Duration) -> Time {
        let holds_ends = self.history.iter().any(|(_, history)| history.resolved.is_some());
        let lifetime = if holds_ends { retention } else { retention.min(repeat_interval.saturating_mul(2)) };
        answered_at.checked_add_signed(delta(lifetime)).unwrap_or(Time::MAX_UTC)
    }

    /// Whether the alert of `history` was firing in the last notification and has not ended since. No node drops such a
    /// history.
    pub(super) fn is_core(&self, history: &History) -> bool {
        history.open_firing().is_some_and(|fired| self.is_in_last(fired.answered_at))
    }

    /// Returns what garbage collection keeps of the entry, or `None` if the whole entry goes. An expired entry stays
    /// while it has an `alive` alert as firing, because a node that was down has yet to renew it.
    pub(super) fn kept(&self, now: Time, retention: Duration, alive: &dyn Fn(AlertHash) -> bool) -> Option<LogEntry> {
        let is_awaited = |alert: AlertHash, history: &History| history.may_be_firing() && alive(alert);
        if self.expires_at <= now && !self.histories().any(|(alert, history)| is_awaited(alert, history)) {
            return None;
        }

        let mut kept = self.clone();
        kept.history.retain(|alert, history| {
            is_recent(history, now, retention) || self.is_core(history) || is_awaited(alert, history)
        });
        Some(kept.without_past(now, alive).unwrap_or(kept))
    }

    /// Drops from a peer's entry the histories that are older than `retention`, unless this node's entry `mine` has
    /// them too. Firing alerts stay at any age, unless the entry has expired. It then comes from a node that was
    /// offline, and they may have ended long ago.
    pub(super) fn drop_old_from_peer(&mut self, now: Time, retention: Duration, mine: Option<&LogEntry>) {
        let is_current = self.expires_at > now;

        self.history.retain(|alert, history| {
            let is_old = history.last_noted().is_some() && !is_recent(history, now, retention);
            let is_mine = || mine.is_some_and(|mine| mine.history(alert).is_some());
            // A node without the entry has dropped nothing, so it also takes the firing alerts whose end was recorded
            // but not notified.
            let is_open = || if mine.is_some() { history.open_firing().is_some() } else { history.may_be_firing() };
            !is_old || is_mine() || (is_current && is_open())
        });
    }

    /// Returns the hash that nodes compare periodically to detect differences. It covers only the parts of the entry
    /// that no node drops.
    pub(super) fn core_hash(&self) -> u64 {
        self.hash_with(self.histories().filter(|(_, history)| self.is_core(history)))
    }

    /// Returns until when the entry is part of the digest that nodes compare periodically.
    ///
    /// An entry without firing alerts leaves the digest soon, because a node may evict it. A node that has missed the
    /// final "resolved" still has its firing copy in the digest, so that difference is noticed at any time. A node that
    /// has to evict a recent or a firing entry differs from its peers until that entry leaves the digest.
    pub(super) fn compared_until(&self) -> Time {
        if self.histories().any(|(_, history)| self.is_core(history)) {
            return self.expires_at;
        }
        self.expires_at.min(self.notified_at.checked_add_signed(RECENT_END).unwrap_or(Time::MAX_UTC))
    }

    /// Returns the hash that decides whether the entry is sent in a full state exchange. It covers all that a peer
    /// would keep, so that both sides of a partition also learn the other's earlier notifications.
    pub(super) fn exchange_hash(&self, now: Time, retention: Duration) -> u64 {
        let (mut kept, mut past): (Vec<_>, Vec<_>) =
            self.histories().partition(|(_, history)| history.open_firing().is_some());

        past.retain(|(_, history)| is_recent(history, now, retention));
        past.sort_unstable_by_key(|(alert, history)| (Reverse(history.last_changed()), *alert));
        kept.extend(past.into_iter().take(PAST_KEPT));

        self.hash_with(kept.into_iter())
    }
}

fn is_recent(history: &History, now: Time, retention: Duration) -> bool {
    history.last_noted().is_some_and(|noted| now - noted < delta(retention))
}
