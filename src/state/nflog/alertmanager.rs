//! Converts notification log entries between Carillon's form and Alertmanager's. Carillon's has a history for each
//! alert, whereas Alertmanager's only lists the alerts of the last notification. Pure.

use std::collections::HashSet;

use super::{
    entry::{LogEntry, clamp},
    history::{Fired, History, LastStatus, Resolved},
    key::{AlertHash, NodeHash},
};
use crate::{base::clock::Time, integrations::ReceiverData};

/// The firing number that is assumed for the alerts in a log entry written by Alertmanager. Carillon counts how often
/// each alert has fired, and Alertmanager does not.
pub const LOWEST_FIRING_NUMBER: u64 = 1;

/// A log entry as Alertmanager writes it, which lists only the alerts of the last notification.
#[derive(Clone, Debug)]
pub struct ListedBatch {
    pub timestamp: Time,
    pub expires_at: Time,
    pub firing: Vec<u64>,
    pub resolved: Vec<u64>,
    pub receiver_data: ReceiverData,
}

impl LogEntry {
    /// Converts `batch`, a log entry written by Alertmanager, to Carillon's form. `before` is this node's entry for the
    /// same group and integration, or `None` to convert `batch` on its own.
    ///
    /// Alertmanager does not count an alert's firings, so the counts are inferred from `before`. A notification has all
    /// firing alerts of its group, so an alert of `before` that is missing from a newer `batch` has ended.
    #[must_use]
    pub fn from_alertmanager(batch: &ListedBatch, before: Option<&LogEntry>) -> LogEntry {
        let at = clamp(batch.timestamp);
        let history_before = |hash: &u64| before.and_then(|entry| entry.history(AlertHash(*hash)));

        let mut history = Vec::with_capacity(batch.firing.len() + batch.resolved.len());
        for hash in &batch.firing {
            let firing_number =
                history_before(hash).map_or(LOWEST_FIRING_NUMBER, |prior| number_of_listed_firing(prior, at));
            let fired =
                Fired { answered_at: at, firing_number, node_hash: NodeHash::UNKNOWN, requested_at: at, saw: None };
            history.push((AlertHash(*hash), History { fired: Some(fired), ..History::default() }));
        }
        for hash in &batch.resolved {
            history.push((AlertHash(*hash), ended(history_before(hash), at)));
        }

        if let Some(before) = before.filter(|before| before.notified_at < at) {
            let listed: HashSet<u64> = batch.firing.iter().chain(&batch.resolved).copied().collect();
            for (hash, prior) in before.histories() {
                let is_open = matches!(prior.last_status(), LastStatus::Fired(_) | LastStatus::Unsure);
                if is_open && !listed.contains(&hash.0) {
                    history.push((hash, ended(Some(prior), at)));
                }
            }
        }

        LogEntry::new(0, at, batch.expires_at, (batch.receiver_data.clone(), at), history)
    }

    /// Returns the two lists of alert hashes that a log entry has in Alertmanager's form: the alerts that may be
    /// firing, and the resolved ones.
    ///
    /// The first list is empty after a notification without firing alerts, even if a muted alert was last notified as
    /// firing. Alertmanager would otherwise repeat that notification.
    #[must_use]
    pub fn listed(&self) -> (Vec<u64>, Vec<u64>) {
        let mut firing = Vec::with_capacity(self.history.len());
        let mut resolved = Vec::new();
        let mut last_fired = None;
        let mut last_resolved = None;

        for (hash, history) in self.history.iter() {
            match history.last_status() {
                LastStatus::Fired(_) | LastStatus::Unsure => {
                    firing.push(hash.0);
                    last_fired = last_fired.max(history.last_notified());
                }
                LastStatus::Resolved(status) => {
                    resolved.push(hash.0);
                    last_resolved = last_resolved.max(Some(status.answered_at));
                }
                LastStatus::None => {}
            }
        }

        if last_resolved > last_fired {
            firing.clear();
        }
        (firing, resolved)
    }
}

/// Infers how often an alert has fired, for a "firing" notification that Alertmanager sent at `at`. `prior` is the
/// alert's notification history so far. If that ends with an earlier "resolved", the count goes up by one. The alert
/// store will count the same way when the alert is posted.
fn number_of_listed_firing(prior: &History, at: Time) -> u64 {
    let highest = prior.highest_firing_number().max(LOWEST_FIRING_NUMBER);
    match prior.last_status() {
        LastStatus::Resolved(end) if end.answered_at < at => highest.max(end.firing_number.saturating_add(1)),
        _ => highest,
    }
}

/// Builds the notification history of an alert that Alertmanager notified as resolved at `at` or before. The count of
/// the alert's firings is taken from `prior`, its previous history.
fn ended(prior: Option<&History>, at: Time) -> History {
    let firing_number =
        prior.map_or(LOWEST_FIRING_NUMBER, |prior| prior.highest_firing_number().max(LOWEST_FIRING_NUMBER));
    let resolved = Resolved {
        answered_at: at,
        firing_number,
        node_hash: NodeHash::UNKNOWN,
        explicit: false,
        ends_at: at,
        requested_at: at,
        saw: None,
    };
    History { resolved: Some(resolved), ..History::default() }
}
