//! The firings that flushes have found due for one integration, and that are not delivered yet. Pure.
//!
//! Alertmanager retries the content of a flush until the next one. So an alert that fires at the flush at 30 and ends
//! at 40 is still sent as firing when its receiver comes back at 50. Here each attempt has the current content, and
//! this list keeps such a firing in it. A firing is given up only after a failure: a wait for a peer or a rate limit
//! loses nothing. One that is muted meanwhile stays owed only if it still fires when the mute ends.

use std::sync::Arc;

use tokio::time::Instant;

use super::fact::{Fact, Muting};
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
    Refusal { peers_try_until: Instant },
}

/// It is kept small, because a storm needs one for each alert and integration.
#[derive(Debug)]
struct Firing {
    alert: AlertHash,
    /// The alert's last "firing" in the log at the flush, in nanoseconds. That changes when any node delivers it.
    logged: i64,
    term: Arc<Term>,
}

#[derive(Clone, Copy, Debug)]
enum Term {
    /// The retries of its flush end at this instant.
    RetriedUntil(Instant),
    /// The same, and the alert was silenced or inhibited when it was last seen.
    Suspended(Instant),
    /// This node has given it up. It counts as never delivered from this instant, when the peers have tried too.
    LostFrom(Instant),
}

fn logged(entry: Option<&LogEntry>, alert: AlertHash) -> i64 {
    entry.and_then(|entry| entry.history(alert)?.fired?.done.timestamp_nanos_opt()).unwrap_or(i64::MIN)
}

impl Firing {
    fn retried_until(&self) -> Option<Instant> {
        match *self.term {
            Term::RetriedUntil(until) | Term::Suspended(until) => Some(until),
            Term::LostFrom(_) => None,
        }
    }

    fn is_undelivered(&self, entry: Option<&LogEntry>) -> bool {
        logged(entry, self.alert) <= self.logged
    }
}

impl Owed {
    /// Adds the firings that a flush has found due. Returns whether any of them is new here.
    pub fn add(&mut self, alerts: impl Iterator<Item = AlertHash>, entry: Option<&LogEntry>, until: Instant) -> bool {
        self.firings.retain(|firing| firing.is_undelivered(entry));
        let before = self.firings.len();

        let term = Arc::new(Term::RetriedUntil(until));
        self.firings.extend(alerts.map(|alert| Firing { alert, logged: logged(entry, alert), term: term.clone() }));

        // An alert that was owed already keeps its latest deadline.
        self.firings.sort_unstable_by_key(|firing| (firing.alert, std::cmp::Reverse(firing.retried_until())));
        self.firings.dedup_by_key(|firing| firing.alert);
        self.firings.shrink_to_fit();

        self.firings.len() > before
    }

    #[must_use]
    pub fn has(&self, alert: AlertHash, entry: Option<&LogEntry>) -> bool {
        self.deadline(alert, entry).is_some()
    }

    /// When the retries of this firing end; `None` if it is not owed.
    #[must_use]
    pub fn deadline(&self, alert: AlertHash, entry: Option<&LogEntry>) -> Option<Instant> {
        let firing = &self.firings[self.place(alert)?];
        if firing.is_undelivered(entry) { firing.retried_until() } else { None }
    }

    fn place(&self, alert: AlertHash) -> Option<usize> {
        self.firings.binary_search_by_key(&alert, |firing| firing.alert).ok()
    }

    /// Notes that the alert is silenced or inhibited.
    pub fn suspend(&mut self, alert: AlertHash) {
        if let Some(place) = self.place(alert)
            && let Term::RetriedUntil(until) = *self.firings[place].term
        {
            self.firings[place].term = Arc::new(Term::Suspended(until));
        }
    }

    /// Suspends the firings that are muted. Of those whose mute has ended, it forgets the ones that are over, and
    /// returns whether there were any.
    pub fn follow_mutes(&mut self, facts: &[Fact]) -> bool {
        let mut over = Vec::new();
        for fact in facts {
            if !matches!(fact.muting, Muting::None | Muting::Interval) {
                self.suspend(fact.hash);
            } else if let Some(place) = self.place(fact.hash)
                && let Term::Suspended(until) = *self.firings[place].term
            {
                if fact.phase.is_over() {
                    over.push(fact.hash);
                } else {
                    self.firings[place].term = Arc::new(Term::RetriedUntil(until));
                }
            }
        }

        over.sort_unstable();
        self.firings.retain(|firing| over.binary_search(&firing.alert).is_err());
        !over.is_empty()
    }

    /// When the retries of the oldest undelivered firing end.
    #[must_use]
    pub fn first_deadline(&self, entry: Option<&LogEntry>) -> Option<Instant> {
        self.firings.iter().filter(|firing| firing.is_undelivered(entry)).filter_map(Firing::retried_until).min()
    }

    /// Whether this node's last request got an error. If not, its firings have only waited, behind a peer or a request
    /// that hangs.
    #[must_use]
    pub fn got_error(&self) -> bool {
        self.last_answer != FailureKind::None
    }

    /// A request with these alerts, which are sorted, has failed. Returns whether that ended the retries of any firing.
    pub fn failed(&mut self, sent: &[AlertHash], began: Instant, answer: FailureKind) -> bool {
        self.last_answer = answer;
        let (refused, lost_from) = match answer {
            FailureKind::Refusal { peers_try_until } => (sent, peers_try_until),
            FailureKind::None | FailureKind::Error => (&[][..], began),
        };
        let given_up = Arc::new(Term::LostFrom(lost_from));

        let mut has_ended = false;
        for firing in &mut self.firings {
            let Some(until) = firing.retried_until() else { continue };
            // A firing that was muted meanwhile is in no request, and its retries end all the same.
            if until <= began || refused.binary_search(&firing.alert).is_ok() {
                firing.term = given_up.clone();
                has_ended = true;
            }
        }
        has_ended
    }

    /// Keeps only the undelivered firings that this node has given up. Returns whether there are any.
    pub fn keep_refused(&mut self, entry: Option<&LogEntry>) -> bool {
        self.firings.retain(|firing| firing.retried_until().is_none() && firing.is_undelivered(entry));
        !self.firings.is_empty()
    }

    /// Removes the firings that all nodes have given up, and returns those that none has delivered, sorted.
    pub fn take_given_up(&mut self, entry: Option<&LogEntry>, now: Instant) -> Vec<AlertHash> {
        let failed = self.firings.extract_if(.., |firing| matches!(*firing.term, Term::LostFrom(at) if at <= now));
        failed.filter(|firing| firing.is_undelivered(entry)).map(|firing| firing.alert).collect()
    }
}
