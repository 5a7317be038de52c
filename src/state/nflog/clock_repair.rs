//! Repairs an entry that a wrong clock has dated far ahead, since it would outrank all that follows. Pure.

use super::{
    entry::LogEntry,
    history::{Fired, History, LastStatus, Resolved},
};
use crate::base::{
    clock::Time,
    durations::{CLOCK_ERROR, CLOCK_WRONG},
};

impl LogEntry {
    /// Whether a clock that was far ahead wrote to it.
    #[must_use]
    pub fn is_from_the_future(&self, now: Time) -> bool {
        self.notified_at.max(self.due_at) - now > CLOCK_WRONG
    }

    /// The same last statuses, notified no later than `now`, so that what happens from now on comes after them.
    #[must_use]
    pub fn dated_back(&self, now: Time) -> LogEntry {
        let past = now - CLOCK_ERROR;
        let cap = |at: Time| at.min(now - CLOCK_ERROR);
        let back = |history: &History| {
            let is_resolved = matches!(history.last_status(), LastStatus::Resolved(_));
            History {
                fired: history.fired.filter(|_| !is_resolved).map(|old| Fired {
                    done: cap(old.done),
                    sent: cap(old.sent),
                    saw: None,
                    ..old
                }),
                resolved: history.resolved.filter(|_| is_resolved).map(|old| Resolved {
                    done: cap(old.done),
                    sent: cap(old.sent),
                    ends_at: cap(old.ends_at),
                    saw: None,
                    ..old
                }),
                known: history.known.filter(|known| known.ends_at <= past),
                missed: None,
            }
        };
        let history = self.history.iter().map(|(hash, history)| (hash, back(history))).collect();
        let receiver_data = (self.receiver_data.clone(), cap(self.receiver_data_at));
        LogEntry::of(self.log_count, cap(self.notified_at), self.expires_at, receiver_data, history)
    }
}
