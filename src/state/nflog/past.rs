//! Drops old histories from a log entry, so that its size stays in proportion to its group's current size. Pure.
//!
//! A *past* alert is one that has left its group. Its history only keeps a node that was offline from notifying its end
//! again. So a node that was offline for longer than the history is kept may repeat a "resolved".

use std::{cmp::Reverse, collections::HashSet};

use super::{AlertHash, History, LogEntry};
use crate::base::{
    clock::Time,
    durations::{CLOCK_ERROR, RECENT_END},
};

/// The number of alerts that have left the group whose histories an entry keeps, for up to `--data.retention`. The
/// newest are kept.
pub const PAST_KEPT: usize = 32;
/// The maximum number of histories that an entry keeps of alerts that left the group within the last `RECENT_END`.
const RECENT_KEPT: usize = 512;

impl LogEntry {
    /// Returns a copy without the surplus histories of alerts that have left the group, or `None` if there is no
    /// surplus.
    ///
    /// `is_current` says whether an alert is in the group. An alert that was firing in the last notification is kept in
    /// any case, because after a restart it may just not have been posted yet.
    #[must_use]
    pub fn without_past(&self, now: Time, is_current: impl Fn(AlertHash) -> bool) -> Option<LogEntry> {
        let past = self.surplus(now, |alert, history| is_current(alert) || self.is_core(history));
        (!past.is_empty()).then(|| self.without(&past))
    }

    /// Drops the surplus histories that came from a peer, after its entry `theirs` was merged with `mine` into `self`.
    /// Otherwise two nodes would keep sending each other histories that they have dropped.
    pub fn drop_surplus_from_peer(&mut self, mine: &LogEntry, theirs: &LogEntry, now: Time) {
        if self.histories().len() > mine.histories().len().max(PAST_KEPT) {
            let mut past = self.surplus(now, |_, history| history.last_noted().is_some_and(|at| theirs.is_in_last(at)));
            let is_open = |alert| self.history(alert).and_then(History::open_firing).is_some();
            past.retain(|alert| mine.history(*alert).is_none() && !is_open(*alert));
            *self = self.without(&past);
        }
    }

    /// Returns the time of the entry's latest notification, including failed ones that an earlier release logged.
    pub(super) fn last_noted(&self) -> Time {
        self.histories().filter_map(|(_, history)| history.last_noted()).fold(self.notified_at, Time::max)
    }

    /// Whether an alert that was notified at `noted` was part of the entry's last notification, judging by the time.
    #[must_use]
    pub fn is_in_last(&self, noted: Time) -> bool {
        self.due_at.min(self.notified_at) - noted <= CLOCK_ERROR
    }

    /// Returns the alerts whose histories can be dropped: those that `stays` rejects, except the newest.
    fn surplus(&self, now: Time, stays: impl Fn(AlertHash, &History) -> bool) -> HashSet<AlertHash> {
        let past = self.histories().filter(|(alert, history)| !stays(*alert, history));
        let mut past: Vec<_> = past.map(|(alert, history)| (Reverse(history.last_changed()), alert)).collect();
        past.sort_unstable();

        let recent = past.partition_point(|(Reverse(at), _)| at.is_some_and(|at| now - at < RECENT_END));
        past.iter().skip(recent.clamp(PAST_KEPT, RECENT_KEPT)).map(|(_, alert)| *alert).collect()
    }
}
