//! Repairs a notification log entry whose timestamps lie far in the future because a clock was wrong. Left alone, such
//! an entry would win every merge against later notifications. Pure.

use super::{
    entry::LogEntry,
    history::{Fired, History, LastStatus, Resolved},
};
use crate::base::{
    clock::Time,
    durations::{CLOCK_ERROR, CLOCK_WRONG},
};

impl LogEntry {
    /// Whether the entry's times are far later than `now`, which means that a wrong clock dated it.
    #[must_use]
    pub fn is_from_the_future(&self, now: Time) -> bool {
        self.notified_at.max(self.due_at) - now > CLOCK_WRONG
    }

    /// Returns a copy of a future-dated log entry with its notification times moved back to before `now`, so that new
    /// notifications count as later. Each alert keeps its last notified status.
    #[must_use]
    pub fn dated_back(&self, now: Time) -> LogEntry {
        let past = now - CLOCK_ERROR;
        let history = self.history.iter().map(|(hash, history)| (hash, no_later_than(history, past))).collect();
        let receiver_data = (self.receiver_data.clone(), self.receiver_data_at.min(past));

        LogEntry::of(self.log_count, self.notified_at.min(past), self.expires_at, receiver_data, history)
    }
}

/// Returns a copy of an alert's `history` that keeps only the last notification, with all times capped at `past`.
fn no_later_than(history: &History, past: Time) -> History {
    let cap = |at: Time| at.min(past);
    let mut capped = History {
        latest_end: history.latest_end.filter(|latest_end| latest_end.ends_at <= past),
        ..History::default()
    };

    if let LastStatus::Resolved(&old) = history.last_status() {
        capped.resolved = Some(Resolved {
            answered_at: cap(old.answered_at),
            requested_at: cap(old.requested_at),
            ends_at: cap(old.ends_at),
            saw: None,
            ..old
        });
    } else if let Some(old) = history.fired {
        capped.fired =
            Some(Fired { answered_at: cap(old.answered_at), requested_at: cap(old.requested_at), saw: None, ..old });
    }
    capped
}
