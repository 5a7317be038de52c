//! What a group keeps of an alert's current firing for the history. `report::outcomes` writes it and reads it, and
//! nothing that is sent depends on it.

use std::sync::Arc;

use smallvec::SmallVec;

use crate::{
    alert::{Alert, Entry},
    base::clock::Time,
    history::decision_log::Muted,
};

/// The struct is kept small, because each alert has one on each of its routes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Account {
    /// A moment of the firing, in microseconds since 1970, which names it in the records. A later
    /// [`Entry::firing_mark`] is that of another firing.
    pub firing: i64,
    /// Whether the account still has to be closed.
    pub is_open: bool,
    /// Whether the receiver could not have got the firing before this account was opened.
    pub is_from_start: bool,
    /// Whether no flush can change the account while the firing lasts.
    pub is_settled: bool,
    pub held: Held,
    /// The first flush that found the firing due, the last that muted it, or the first [`Mark::Requested`].
    pub held_at: Time,
    /// The cause of [`Held::Muted`].
    pub muted: Option<Arc<Muted>>,
    /// What is recorded for each integration. Missing ones are [`Mark::None`].
    marks: SmallVec<Mark, 16>,
}

/// What the flushes have made of a firing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Held {
    #[default]
    Unflushed,
    /// A flush has neither muted it nor found it due.
    Passed,
    Muted,
    Due,
}

/// How far the firing has got at one integration. All from [`Mark::Open`] on are recorded at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Mark {
    None,
    /// A request has taken it along before any flush saw it, as a retry does.
    Requested,
    Open,
    Failed,
    Logged,
    Cut,
    Sent,
}

impl Account {
    /// Opens an account of the firing that `entry` was last marked with.
    pub fn of_mark(entry: &Entry) -> Self {
        // An alert from disk gets a mark if it goes on after it had expired while the node was down.
        let is_from_start = !entry.was_restored();
        Account { firing: entry.firing_mark(), is_open: true, is_from_start, ..Account::default() }
    }

    /// Opens an account of a firing that began earlier. If `alert` has ended, the account is closed from the start.
    pub fn of_running(entry: &Entry, alert: &Alert, is_from_start: bool, now: Time) -> Self {
        // The mark does not outlast a restart, and the last post is surely within the current firing.
        let firing = entry.firing_mark().max(alert.updated_at.timestamp_micros());
        Account { firing, is_open: !alert.resolved_at(now), is_from_start, ..Account::default() }
    }

    pub fn is_outdated(&self, entry: &Entry) -> bool {
        self.firing < entry.firing_mark()
    }

    pub fn mark(&self, integration: usize) -> Mark {
        self.marks.get(integration).copied().unwrap_or(Mark::None)
    }

    /// Whether a request with the firing may be on its way.
    pub fn is_due(&self) -> bool {
        self.held == Held::Due || (self.held == Held::Unflushed && self.marks.contains(&Mark::Requested))
    }

    /// Sets the mark of an `integration`, of which the receiver has `count`.
    pub fn set_mark(&mut self, integration: usize, mark: Mark, count: usize) {
        self.marks.resize(count, Mark::None);
        if let Some(known) = self.marks.get_mut(integration) {
            *known = mark;
        }
        self.is_settled = self.marks.iter().all(|mark| *mark >= Mark::Logged);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_account_and_the_mark_of_its_alert_take_64_bytes() {
        assert!(size_of::<Account>() + size_of::<i64>() <= 64, "{}", size_of::<Account>());
    }
}
