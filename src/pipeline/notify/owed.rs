//! The firings that flushes have found due for one integration, and that are not delivered yet. Pure.
//!
//! Alertmanager retries the content of a flush until the next one. So an alert that fires at the flush at 30 and ends at
//! 40 is still sent as firing when its receiver comes back at 50. Here each attempt has the current content, and this list
//! keeps such a firing in it. A firing is given up only after a failure: a wait for a peer or a rate limit loses nothing.

use std::sync::Arc;

use tokio::time::Instant;

use crate::state::nflog::{AlertHash, LogEntry};

#[derive(Debug, Default)]
pub struct Owed {
    /// Sorted by hash.
    firings: Vec<Firing>,
    last_answer: FailureKind,
}

/// What the receiver answered to a request that has failed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FailureKind {
    /// The request was cut off, or this node has made none yet.
    #[default]
    None,
    /// The request may be repeated.
    Error,
    /// The request was refused for good, perhaps for an alert in it.
    Refusal,
}

/// It is kept small, because a storm needs one for each alert and integration.
#[derive(Debug)]
struct Firing {
    alert: AlertHash,
    /// The alert's last "firing" in the log at the flush, in nanoseconds. That changes when any node delivers it.
    logged: i64,
    /// When the retries of its flush end; `None` once they have failed.
    until: Option<Arc<Instant>>,
}

fn logged(entry: Option<&LogEntry>, alert: AlertHash) -> i64 {
    entry.and_then(|entry| entry.history(alert)?.fired?.done.timestamp_nanos_opt()).unwrap_or(i64::MIN)
}

impl Firing {
    fn is_undelivered(&self, entry: Option<&LogEntry>) -> bool {
        logged(entry, self.alert) <= self.logged
    }
}

impl Owed {
    /// Adds the firings that a flush has found due. Returns whether any of them is new here.
    pub fn add(&mut self, alerts: impl Iterator<Item = AlertHash>, entry: Option<&LogEntry>, until: Instant) -> bool {
        self.firings.retain(|firing| firing.is_undelivered(entry));
        let (before, until) = (self.firings.len(), Arc::new(until));
        self.firings.extend(alerts.map(|alert| Firing {
            alert,
            logged: logged(entry, alert),
            until: Some(until.clone()),
        }));
        self.firings.sort_unstable_by_key(|firing| (firing.alert, std::cmp::Reverse(firing.until.as_deref().copied())));
        self.firings.dedup_by_key(|firing| firing.alert);
        self.firings.shrink_to_fit();
        self.firings.len() > before
    }

    #[must_use]
    pub fn has(&self, alert: AlertHash, entry: Option<&LogEntry>) -> bool {
        let found =
            self.firings.binary_search_by_key(&alert, |firing| firing.alert).ok().and_then(|at| self.firings.get(at));
        found.is_some_and(|firing| firing.until.is_some() && firing.is_undelivered(entry))
    }

    /// When the retries of the oldest undelivered firing end.
    #[must_use]
    pub fn first_deadline(&self, entry: Option<&LogEntry>) -> Option<Instant> {
        self.firings
            .iter()
            .filter(|firing| firing.is_undelivered(entry))
            .filter_map(|firing| firing.until.as_deref().copied())
            .min()
    }

    /// Whether this node's last request got an error. If not, its firings have only waited, behind a peer or a request that hangs.
    #[must_use]
    pub fn got_error(&self) -> bool {
        self.last_answer != FailureKind::None
    }

    /// Whether a firing is owed, and no request has got an error.
    #[must_use]
    pub fn is_under_way(&self) -> bool {
        !self.firings.is_empty() && !self.got_error()
    }

    /// A request with these alerts, which are sorted, has failed. Returns whether that ended the retries of any firing.
    pub fn failed(&mut self, sent: &[AlertHash], began: Instant, answer: FailureKind) -> bool {
        self.last_answer = answer;
        let mut has_ended = false;
        for firing in &mut self.firings {
            // A firing that was muted meanwhile is in no request, and its retries end all the same.
            let is_refused = answer == FailureKind::Refusal && sent.binary_search(&firing.alert).is_ok();
            has_ended |= firing.until.take_if(|until| is_refused || **until <= began).is_some();
        }
        has_ended
    }

    /// Removes the firings whose retries have failed, and returns those that no other node has delivered, sorted.
    pub fn take_given_up(&mut self, entry: Option<&LogEntry>) -> Vec<AlertHash> {
        let failed = self.firings.extract_if(.., |firing| firing.until.is_none());
        failed.filter(|firing| firing.is_undelivered(entry)).map(|firing| firing.alert).collect()
    }
}
