//! The rules for what the notification log keeps, replicates and hashes. Pure.
//!
//! An entry is kept and replicated until it expires. Each flush extends it while the receiver believes that one of the
//! group's alerts fires. So a new node gets the history of such an alert, however old it is.
//!
//! An entry's *core* is its notification count, its times, and the histories of the alerts that were firing in its last
//! notification and have not ended since. A node keeps the core as long as it keeps the entry. Each node drops the
//! other histories at its own time (`past`, `removal`), so the periodic comparison between nodes covers only cores.

use std::{cmp::Reverse, time::Duration};

use super::{AlertHash, History, LogEntry, PAST_KEPT};
use crate::base::{
    clock::{Time, delta},
    durations::RECENT_END,
};

impl LogEntry {
    /// Returns when the log entry expires after a notification at `answered_at`. An entry that records a "resolved"
    /// notification is kept for `retention`. Any other is kept for twice the `repeat_interval`, but at most for
    /// `retention`.
    pub(super) fn end_of_life(&self, answered_at: Time, repeat_interval: Duration, retention: Duration) -> Time {
        let holds_ends = self.history.iter().any(|(_, history)| history.resolved.is_some());
        let lifetime = if holds_ends { retention } else { retention.min(repeat_interval.saturating_mul(2)) };
        answered_at.checked_add_signed(delta(lifetime)).unwrap_or(Time::MAX_UTC)
    }

    /// Whether the alert of `history` was firing in the log entry's last notification and has not ended since. A node
    /// keeps such a history as long as it keeps the entry.
    pub(super) fn is_core(&self, history: &History) -> bool {
        history.open_firing().is_some_and(|fired| self.is_in_last(fired.answered_at))
    }

    /// Garbage-collects one log entry: returns the part to keep, or `None` if the whole entry is to be removed. `alive`
    /// says whether an alert is still in the alert store. An expired entry stays while it lists a stored alert as
    /// firing, because a node that was down has had no chance to extend the entry.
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

    /// Removes outdated alerts from a log entry that a peer sent, before it is merged. An alert's history is dropped if
    /// it is older than `retention` and is not in `mine`, this node's copy of the entry.
    ///
    /// Firing alerts are exempt, unless the whole entry has expired. An expired entry comes from a node that was
    /// offline, so its alerts may have ended long ago.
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

    /// Returns the hash of the log entry that nodes compare periodically to detect differences. An alert is included
    /// only if it was firing in the last notification and has not ended since. Other alerts would cause false
    /// differences, because nodes drop them at different times.
    pub(super) fn core_hash(&self) -> u64 {
        self.hash_with(self.histories().filter(|(_, history)| self.is_core(history)))
    }

    /// Returns until when the log entry is included in the periodic comparison of hashes between nodes.
    ///
    /// An entry with firing alerts is compared until it expires, so a node that missed the final "resolved" is always
    /// noticed. An entry without firing alerts is compared only briefly, because nodes may evict it. A node that has to
    /// evict an entry that is still compared differs from its peers until this time.
    pub(super) fn compared_until(&self) -> Time {
        if self.histories().any(|(_, history)| self.is_core(history)) {
            return self.expires_at;
        }
        self.expires_at.min(self.notified_at.checked_add_signed(RECENT_END).unwrap_or(Time::MAX_UTC))
    }

    /// Returns the hash by which two nodes decide, in a full state exchange, whether to send this log entry. It
    /// includes alerts that have ended, as long as a peer would keep them. So after a network partition each side also
    /// learns of the other side's earlier notifications.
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
