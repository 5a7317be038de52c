//! What a log entry forgets, so that it stays in proportion to its group as it is now. Pure.
//!
//! The history of an alert that has left its group only keeps a node that was away from notifying its end again. So
//! a node that was away for longer than a history is kept may repeat a "resolved".

use std::{cmp::Reverse, collections::HashSet};

use super::{AlertHash, History, LogEntry};
use crate::base::{
    clock::Time,
    durations::{CLOCK_ERROR, RECENT_END},
};

/// So many past alerts are kept, the newest ones, for up to `--data.retention`.
pub const PAST_KEPT: usize = 32;
/// So many are kept of those that are recent.
const RECENT_KEPT: usize = 512;

impl LogEntry {
    /// Without the past alerts that need not be kept; `None` if there are none. An alert is past if it is not current,
    /// and was not firing in the last notification: after a start it may only not have been posted yet.
    #[must_use]
    pub fn without_past(&self, now: Time, is_current: impl Fn(AlertHash) -> bool) -> Option<LogEntry> {
        let past = self.surplus(now, |alert, history| is_current(alert) || self.is_core(history));
        (!past.is_empty()).then(|| self.without(&past))
    }

    /// After a peer's entry `theirs` was joined with `mine` into this one: drops again what this node would have
    /// forgotten. Otherwise two nodes would hand it back and forth.
    pub fn decline_past(&mut self, mine: &LogEntry, theirs: &LogEntry, now: Time) {
        if self.histories().len() > mine.histories().len().max(PAST_KEPT) {
            let mut past = self.surplus(now, |_, history| history.last_noted().is_some_and(|at| theirs.is_in_last(at)));
            let is_open = |alert| self.history(alert).and_then(History::open_firing).is_some();
            past.retain(|alert| mine.history(*alert).is_none() && !is_open(*alert));
            *self = self.without(&past);
        }
    }

    /// When any alert was last notified or missed.
    pub(super) fn last_noted(&self) -> Time {
        self.histories().filter_map(|(_, history)| history.last_noted()).fold(self.notified_at, Time::max)
    }

    /// Whether what was noted then is as new as the last notification.
    #[must_use]
    pub fn is_in_last(&self, noted: Time) -> bool {
        self.due_at.min(self.notified_at) - noted <= CLOCK_ERROR
    }

    fn surplus(&self, now: Time, stays: impl Fn(AlertHash, &History) -> bool) -> HashSet<AlertHash> {
        let past = self.histories().filter(|(alert, history)| !stays(*alert, history));
        let mut past: Vec<_> = past.map(|(alert, history)| (Reverse(history.last_changed()), alert)).collect();
        past.sort_unstable();

        let recent = past.partition_point(|(Reverse(at), _)| at.is_some_and(|at| now - at < RECENT_END));
        past.iter().skip(recent.clamp(PAST_KEPT, RECENT_KEPT)).map(|(_, alert)| *alert).collect()
    }
}
