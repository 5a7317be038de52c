//! Finds the alerts that are evicted first when memory is short: resolved alerts, and alerts that were loaded from disk
//! and have not been confirmed by a post or a peer since.

use std::{collections::BTreeMap, sync::Arc};

use chrono::TimeDelta;

use super::budget::NameId;
use crate::{
    alert::{Entry, Fingerprint, FingerprintMap, Source},
    base::clock::Time,
};

/// The minimum time between two searches for alerts to evict. A search scans all alerts, which is too slow to repeat
/// for each new alert of a storm.
const SEARCH_INTERVAL: TimeDelta = TimeDelta::seconds(1);

type Entries = FingerprintMap<Arc<Entry>>;

/// A cached list of the alerts to evict first: those that were resolved, or loaded from disk and not yet confirmed. The
/// list can be outdated, because an alert may have been posted again since it was made.
#[derive(Debug, Default)]
pub(super) struct EvictionCandidates {
    searched_at: Time,
    by_name: BTreeMap<NameId, Vec<Fingerprint>>,
    stale: Vec<Fingerprint>,
}

fn is_candidate(entry: &Entry, now: Time) -> bool {
    entry.source() == Source::Disk || entry.resolved_at(now)
}

fn pop(list: &mut Vec<Fingerprint>, entries: &Entries, now: Time) -> Option<Fingerprint> {
    while let Some(alert) = list.pop() {
        if entries.get(&alert).is_some_and(|entry| is_candidate(entry, now)) {
            return Some(alert);
        }
    }
    None
}

impl EvictionCandidates {
    /// Picks a resolved or unconfirmed alert to evict, so that a new alert fits into memory. `None` if none is
    /// suitable. `name` identifies the `alertname` and the receivers of the alert that would be evicted otherwise, or
    /// of the new alert if there is no such alert. A candidate with that name and those receivers is the first choice.
    /// The second is one that was loaded from disk and may have ended meanwhile.
    ///
    /// If `from_any_name` is set, the third choice is a candidate with another name but the same receivers. The caller
    /// does not set it for an alert storm, because an evicted alert may lose its "resolved" notification.
    pub fn take(&mut self, name: NameId, from_any_name: bool, entries: &Entries, now: Time) -> Option<Fingerprint> {
        if (now - self.searched_at).abs() >= SEARCH_INTERVAL {
            self.search(entries, now);
        }

        let own = self.by_name.get_mut(&name).and_then(|list| pop(list, entries, now));
        let mut found = own.or_else(|| pop(&mut self.stale, entries, now));
        while found.is_none() && from_any_name {
            let (&other, list) = self.by_name.range_mut(name.neighbours()).next()?;
            found = pop(list, entries, now);
            if list.is_empty() {
                self.by_name.remove(&other);
            }
        }

        found
    }

    /// Adds a newly resolved alert to the eviction candidates, without waiting for the next scan of all alerts.
    pub fn add(&mut self, entry: &Entry) {
        self.by_name.entry(NameId::of(entry)).or_default().push(entry.fingerprint());
    }

    fn search(&mut self, entries: &Entries, now: Time) {
        *self = EvictionCandidates { searched_at: now, ..EvictionCandidates::default() };

        for (alert, entry) in entries.iter().filter(|(_, entry)| is_candidate(entry, now)) {
            self.by_name.entry(NameId::of(entry)).or_default().push(*alert);
            if entry.may_be_stale(now) {
                self.stale.push(*alert);
            }
        }
    }
}
