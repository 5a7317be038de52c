//! Drops the histories of alerts that have left a group from its log entry, so that the entry does not grow without
//! bound. Pure.
//!
//! Such a history has only one use: it keeps a node that was offline from notifying the alert's end again. So a node
//! that was offline for longer than the history is kept may repeat a "resolved" notification.

use std::{cmp::Reverse, collections::HashSet};

use super::{AlertHash, History, LogEntry};
use crate::base::{
    clock::Time,
    durations::{CLOCK_ERROR, RECENT_END},
};

/// How many former alerts of a group its log entry remembers in the long term, for up to `--data.retention`. The alerts
/// that changed last are kept.
pub const PAST_KEPT: usize = 32;
/// The most former alerts of a group that its log entry remembers in the short term. This higher limit applies to
/// alerts that ended or were notified within the last `RECENT_END`.
const RECENT_KEPT: usize = 512;
/// How many former alerts of a group its log entry remembers even when memory is short. The latest of them show whether
/// the receiver has closed the group's incident.
const FEWEST_KEPT: usize = 4;

/// Returns how many former alerts each log entry may remember, so that all entries together remember at most
/// `total_max`. `counts` has each entry's present number. The entries with the most give way first.
pub(super) fn kept_of_each(counts: &[usize], total_max: usize) -> usize {
    let fits = |kept: &usize| counts.iter().map(|count| count.min(kept)).sum::<usize>() <= total_max;
    let choices = Vec::from_iter(FEWEST_KEPT + 1..=RECENT_KEPT);
    FEWEST_KEPT + choices.partition_point(fits)
}

impl LogEntry {
    /// Returns a smaller copy of the log entry, without the notification histories of alerts that have left the group.
    /// The most recent of those alerts are kept. `None` if there is nothing to drop.
    ///
    /// `is_current` says whether an alert is in the group. An alert that was firing in the last notification is kept in
    /// any case, because after a restart it may just not have been posted yet.
    #[must_use]
    pub fn without_past(&self, now: Time, is_current: impl Fn(AlertHash) -> bool) -> Option<LogEntry> {
        let past = self.surplus(now, |alert, history| is_current(alert) || self.is_core(history));
        (!past.is_empty()).then(|| self.without(&past))
    }

    /// Returns the alerts that are neither in the alert store (`alive`) nor in the entry's core, the most recent first.
    pub(super) fn gone_alerts(&self, alive: &dyn Fn(AlertHash) -> bool) -> Vec<AlertHash> {
        let gone = self.newest_first(|alert, history| alive(alert) || self.is_core(history));
        gone.into_iter().map(|(_, alert)| alert).collect()
    }

    /// Trims a log entry after a merge, by dropping the histories of long-gone alerts that only the peer still had.
    /// Otherwise two nodes would keep sending each other what they have already dropped. `self` is the merged entry,
    /// `mine` this node's copy, and `theirs` the peer's.
    pub fn drop_surplus_from_peer(&mut self, mine: &LogEntry, theirs: &LogEntry, now: Time) {
        if self.histories().len() > mine.histories().len().max(PAST_KEPT) {
            let mut past = self.surplus(now, |_, history| history.last_noted().is_some_and(|at| theirs.is_in_last(at)));
            let is_open = |alert| self.history(alert).and_then(History::open_firing).is_some();
            past.retain(|alert| mine.history(*alert).is_none() && !is_open(*alert));
            *self = self.without(&past);
        }
    }

    /// Returns the time of the log entry's latest attempt to notify. Failed attempts count too, but only older releases
    /// of Carillon logged them.
    pub(super) fn last_noted(&self) -> Time {
        self.histories().filter_map(|(_, history)| history.last_noted()).fold(self.notified_at, Time::max)
    }

    /// Whether an alert that was notified at `noted` was part of the entry's last notification, judging by the time.
    #[must_use]
    pub fn is_in_last(&self, noted: Time) -> bool {
        self.due_at.min(self.notified_at) - noted <= CLOCK_ERROR
    }

    /// Returns the alerts whose histories can be dropped from the log entry. Alerts for which `stays` returns `true`
    /// are kept, and so are the most recent of the others.
    fn surplus(&self, now: Time, stays: impl Fn(AlertHash, &History) -> bool) -> HashSet<AlertHash> {
        let past = self.newest_first(stays);
        let recent = past.partition_point(|(Reverse(at), _)| at.is_some_and(|at| now - at < RECENT_END));
        past.iter().skip(recent.clamp(PAST_KEPT, RECENT_KEPT)).map(|(_, alert)| *alert).collect()
    }

    /// Returns the alerts for which `stays` returns `false`, sorted by the time of their last change.
    fn newest_first(&self, stays: impl Fn(AlertHash, &History) -> bool) -> Vec<(Reverse<Option<Time>>, AlertHash)> {
        let past = self.histories().filter(|(alert, history)| !stays(*alert, history));
        let mut past: Vec<_> = past.map(|(alert, history)| (Reverse(history.last_changed()), alert)).collect();
        past.sort_unstable();
        past
    }
}
