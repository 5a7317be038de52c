//! Finds the alerts that are evicted first when memory is short: those that are resolved, or only known from disk.

use std::{collections::BTreeMap, sync::Arc};

use chrono::TimeDelta;

use super::budget::NameId;
use crate::{
    alert::{Entry, Fingerprint, FingerprintMap, Source},
    base::clock::Time,
};

/// The minimum time between two searches for candidates. A search scans all alerts, and an alert storm needs a
/// candidate for each new alert.
const SEARCH_INTERVAL: TimeDelta = TimeDelta::seconds(1);

type Entries = FingerprintMap<Arc<Entry>>;

/// The alerts that were resolved or only known from disk at the last search, and so are evicted first. An alert may
/// have been posted again since.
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
    /// Takes a candidate to evict: one of `name`, or else any alert from disk that may be stale. `None` if there is
    /// none.
    ///
    /// With `from_any_name`, any other candidate for the same receivers will do. That is not allowed for an alert
    /// storm, so that it cannot cost other alerts their "resolved" notification.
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

    /// Adds an alert that was resolved since the last search.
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
