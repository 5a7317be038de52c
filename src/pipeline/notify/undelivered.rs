//! Tracks the firing alerts that a flush has found due for one integration, and that no node has delivered yet. Pure.
//!
//! Alertmanager retries the content of a flush until the next flush. So an alert that fires at the flush at 30 s and
//! resolves at 40 s is still sent as firing when its receiver recovers at 50 s. Carillon rebuilds the content for each
//! attempt, and this list keeps such an alert in the message as firing. A firing is given up only after a failure,
//! never because of a wait for a peer or a rate limit. A firing that is muted meanwhile stays in the list only if the
//! alert still fires when the mute ends.

use std::sync::Arc;

use tokio::time::Instant;

use super::snapshot::{AlertSnapshot, Muting};
use crate::state::nflog::{AlertHash, LogEntry};

/// The undelivered firings of one group at one integration, each with the deadline of its retries.
#[derive(Debug, Default)]
pub struct UndeliveredFirings {
    /// The firings, sorted by the hash of their alert.
    firings: Vec<Firing>,
    last_answer: FailureKind,
}

/// How the receiver answered a request that failed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FailureKind {
    /// There was no answer: the request was cancelled, or this node has made none yet.
    #[default]
    None,
    /// The request failed with an error that allows a retry.
    Error,
    /// The request was rejected permanently, perhaps because of one of its alerts. The peers may still deliver it until
    /// `peers_try_until`.
    Refusal { peers_try_until: Instant },
}

/// One undelivered firing. The struct is kept small, because an alert storm needs one for each alert and integration.
#[derive(Debug)]
struct Firing {
    alert: AlertHash,
    /// When the alert was last notified as firing, as the log had it at the flush, in nanoseconds since 1970. A later
    /// time in the log shows that some node has delivered this firing.
    logged: i64,
    retry_state: Arc<RetryState>,
}

#[derive(Clone, Copy, Debug)]
enum RetryState {
    /// The firing is retried until this instant.
    RetriedUntil(Instant),
    /// Like `RetriedUntil`, but the alert was silenced or inhibited when it was last evaluated.
    Suspended(Instant),
    /// This node has given the firing up. It counts as never delivered from this instant, by which the peers have tried
    /// too.
    LostFrom(Instant),
}

fn logged(entry: Option<&LogEntry>, alert: AlertHash) -> i64 {
    entry.and_then(|entry| entry.history(alert)?.fired?.answered_at.timestamp_nanos_opt()).unwrap_or(i64::MIN)
}

impl Firing {
    fn retried_until(&self) -> Option<Instant> {
        match *self.retry_state {
            RetryState::RetriedUntil(until) | RetryState::Suspended(until) => Some(until),
            RetryState::LostFrom(_) => None,
        }
    }

    fn is_undelivered(&self, entry: Option<&LogEntry>) -> bool {
        logged(entry, self.alert) <= self.logged
    }
}

impl UndeliveredFirings {
    /// Adds `alerts`, which a flush has found due as firing, to be retried until `until`. Drops the firings that
    /// `entry` shows as delivered. Returns whether any of `alerts` is new to the list.
    pub fn add(&mut self, alerts: impl Iterator<Item = AlertHash>, entry: Option<&LogEntry>, until: Instant) -> bool {
        self.firings.retain(|firing| firing.is_undelivered(entry));
        let before = self.firings.len();

        let retry_state = Arc::new(RetryState::RetriedUntil(until));
        self.firings.extend(alerts.map(|alert| Firing {
            alert,
            logged: logged(entry, alert),
            retry_state: retry_state.clone(),
        }));

        // An alert that was in the list already keeps the later of its deadlines.
        self.firings.sort_unstable_by_key(|firing| (firing.alert, std::cmp::Reverse(firing.retried_until())));
        self.firings.dedup_by_key(|firing| firing.alert);
        self.firings.shrink_to_fit();

        self.firings.len() > before
    }

    #[must_use]
    pub fn has(&self, alert: AlertHash, entry: Option<&LogEntry>) -> bool {
        self.deadline(alert, entry).is_some()
    }

    /// Returns when the retries of `alert` end; `None` if it is not in the list, was delivered, or was given up.
    #[must_use]
    pub fn deadline(&self, alert: AlertHash, entry: Option<&LogEntry>) -> Option<Instant> {
        let firing = &self.firings[self.index_of(alert)?];
        if firing.is_undelivered(entry) { firing.retried_until() } else { None }
    }

    fn index_of(&self, alert: AlertHash) -> Option<usize> {
        self.firings.binary_search_by_key(&alert, |firing| firing.alert).ok()
    }

    /// Suspends the retries of `alert`, because it is silenced or inhibited.
    pub fn suspend(&mut self, alert: AlertHash) {
        if let Some(index) = self.index_of(alert)
            && let RetryState::RetriedUntil(until) = *self.firings[index].retry_state
        {
            self.firings[index].retry_state = Arc::new(RetryState::Suspended(until));
        }
    }

    /// Suspends the firings that are silenced or inhibited in `snapshots`, and resumes those whose mute has ended. A
    /// firing that ended while it was suspended is dropped instead. Returns whether any was dropped.
    pub fn follow_mutes(&mut self, snapshots: &[AlertSnapshot]) -> bool {
        let mut over = Vec::new();
        for snapshot in snapshots {
            if !matches!(snapshot.muting, Muting::None | Muting::Interval) {
                self.suspend(snapshot.hash);
            } else if let Some(index) = self.index_of(snapshot.hash)
                && let RetryState::Suspended(until) = *self.firings[index].retry_state
            {
                if snapshot.phase.is_over() {
                    over.push(snapshot.hash);
                } else {
                    self.firings[index].retry_state = Arc::new(RetryState::RetriedUntil(until));
                }
            }
        }

        over.sort_unstable();
        self.firings.retain(|firing| over.binary_search(&firing.alert).is_err());
        !over.is_empty()
    }

    /// Returns the earliest deadline of the firings that are still retried; `None` if there is no such firing.
    #[must_use]
    pub fn first_deadline(&self, entry: Option<&LogEntry>) -> Option<Instant> {
        self.firings.iter().filter(|firing| firing.is_undelivered(entry)).filter_map(Firing::retried_until).min()
    }

    /// Whether this node's last request failed with an error. If not, the firings have only been waiting, for a peer or
    /// for a request that hangs.
    #[must_use]
    pub fn got_error(&self) -> bool {
        self.last_answer != FailureKind::None
    }

    /// Records the failure of a request that began at `began` with the alerts `sent`, which must be sorted. Gives up
    /// the firings whose deadline had passed by then, and after a permanent rejection also those in `sent`. Returns
    /// whether any firing was given up.
    pub fn failed(&mut self, sent: &[AlertHash], began: Instant, answer: FailureKind) -> bool {
        self.last_answer = answer;
        let (refused, lost_from) = match answer {
            FailureKind::Refusal { peers_try_until } => (sent, peers_try_until),
            FailureKind::None | FailureKind::Error => (&[][..], began),
        };
        let given_up = Arc::new(RetryState::LostFrom(lost_from));

        let mut has_ended = false;
        for firing in &mut self.firings {
            let Some(until) = firing.retried_until() else { continue };
            // The deadline applies even to a firing that was muted meanwhile, and so was not in the request.
            if until <= began || refused.binary_search(&firing.alert).is_ok() {
                firing.retry_state = given_up.clone();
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

    /// Removes the firings that this node has given up and that the peers have had time to try. Returns the alerts
    /// among them that no node has delivered, sorted.
    pub fn take_given_up(&mut self, entry: Option<&LogEntry>, now: Instant) -> Vec<AlertHash> {
        let failed =
            self.firings.extract_if(.., |firing| matches!(*firing.retry_state, RetryState::LostFrom(at) if at <= now));
        failed.filter(|firing| firing.is_undelivered(entry)).map(|firing| firing.alert).collect()
    }
}
