//! The rule for what the log keeps, shares and hashes. Pure.
//!
//! An entry lasts until it expires, and peers get it for that long. Each flush renews it while the receiver has one of
//! the group's alerts as firing, so an open firing reaches a new node at any age.
//!
//! Its *core* is its count, its times and the open firings of its last message, and no node forgets a part of that.
//! Each node forgets the other histories at its own time (`past`, `removal`), so nodes compare only cores.

use std::{cmp::Reverse, time::Duration};

use super::{AlertHash, History, LogEntry, PAST_KEPT};
use crate::base::{
    clock::{Time, delta},
    durations::RECENT_END,
};

impl LogEntry {
    /// Resolutions are kept for the retention. Without any, twice the repeat interval is enough.
    pub(super) fn end_of_life(&self, done: Time, repeat_interval: Duration, retention: Duration) -> Time {
        let holds_ends = self.history.iter().any(|(_, history)| history.resolved.is_some());
        let life = if holds_ends { retention } else { retention.min(repeat_interval.saturating_mul(2)) };
        done.checked_add_signed(delta(life)).unwrap_or(Time::MAX_UTC)
    }

    pub(super) fn is_core(&self, history: &History) -> bool {
        history.open_firing().is_some_and(|fired| self.is_in_last(fired.done))
    }

    /// What maintenance leaves of the entry. An expired one stays while an `alive` alert awaits its resolution,
    /// because a node that was down has yet to renew it.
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

    /// Drops the histories from a peer's entry that this node has forgotten for their age. Open firings stay at any
    /// age, unless the entry has expired: then it comes from a node that was away, and they may have ended long ago.
    pub(super) fn decline_old(&mut self, now: Time, retention: Duration, mine: Option<&LogEntry>) {
        let is_current = self.expires_at > now;

        self.history.retain(|alert, history| {
            let is_old = history.last_noted().is_some() && !is_recent(history, now, retention);
            let is_mine = || mine.is_some_and(|mine| mine.history(alert).is_some());
            // A node without the entry has forgotten nothing, so it also takes firings whose end was only noted.
            let is_open = || if mine.is_some() { history.open_firing().is_some() } else { history.may_be_firing() };
            !is_old || is_mine() || (is_current && is_open())
        });
    }

    /// The hash by which nodes notice that they differ.
    pub(super) fn core_hash(&self) -> u64 {
        self.hash_with(self.histories().filter(|(_, history)| self.is_core(history)))
    }

    /// Until when nodes compare the entry. They soon stop for a closed one, which a node may shed for room. A node that
    /// has missed the closing message still counts its open copy, so that difference is noticed at any time. A node
    /// that has to shed a newer or an open entry differs from its peers until that entry is no longer compared.
    pub(super) fn compared_until(&self) -> Time {
        if self.histories().any(|(_, history)| self.is_core(history)) {
            return self.expires_at;
        }
        self.expires_at.min(self.notified_at.checked_add_signed(RECENT_END).unwrap_or(Time::MAX_UTC))
    }

    /// The hash that selects the entries of an exchange. It covers what a peer would keep, so that both sides of a
    /// partition also learn the other's earlier messages.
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
