//! `--alerts.per-alertname-limit`: so many alerts of one name, and no more.
//!
//! A known alert is always updated. When a name is full, a new alert takes the place of the one that
//! ends first, if that one has already ended or only a disk knows it; the alert that lost its place stays in the store
//! until it is cleaned up, and needs a place again when it fires anew.

use std::{
    collections::{BTreeSet, HashMap},
    hash::BuildHasher,
    sync::Arc,
};

use crate::{
    alert::{Entry, Fingerprint, Posted, Source},
    base::clock::Time,
};

#[derive(Debug)]
pub(super) struct Limiter {
    /// 0: no limit, and nothing is counted.
    limit: usize,
    names: HashMap<Box<str>, AlertsOfName>,
}

/// The alerts of one name.
#[derive(Debug, Default)]
struct AlertsOfName {
    /// Sorted by the end at the last change. Refreshes, which only move an end later, do not update it.
    by_end: BTreeSet<(Time, Fingerprint)>,
    end_of: HashMap<Fingerprint, Time>,
}

impl Limiter {
    pub(super) fn new(limit: usize) -> Self {
        Limiter { limit, names: HashMap::new() }
    }

    /// Whether the post may enter; a new alert that may is counted.
    pub(super) fn admits<S: BuildHasher>(
        &mut self,
        posted: &Posted<'_>,
        entries: &HashMap<Fingerprint, Arc<Entry>, S>,
        now: Time,
    ) -> bool {
        if self.limit == 0 {
            return true;
        }

        let counted = |name: &AlertsOfName| name.end_of.contains_key(&posted.fingerprint);
        let is_counted = self.names.get(posted.name()).is_some_and(counted);
        let is_over = posted.ends_at <= now;
        if is_counted || (is_over && entries.contains_key(&posted.fingerprint)) {
            return true;
        }

        let limit = self.limit;
        let name = self.name(posted.name());
        let admitted = name.end_of.len() < limit || name.evict_ended(entries, now);
        if admitted {
            name.add(posted.fingerprint, posted.ends_at);
        }
        admitted
    }

    /// Counts an alert that came in past the limit.
    pub(super) fn count(&mut self, entry: &Entry) {
        if self.limit > 0 {
            let end = end_of(entry);
            self.name(entry.name()).add(entry.fingerprint(), end);
        }
    }

    /// The alert's end may have become earlier.
    pub(super) fn changed(&mut self, entry: &Entry) {
        if self.limit > 0
            && let Some(name) = self.names.get_mut(entry.name())
            && name.end_of.contains_key(&entry.fingerprint())
        {
            name.add(entry.fingerprint(), end_of(entry));
        }
    }

    pub(super) fn forget(&mut self, name_text: &str, fingerprint: Fingerprint) {
        let Some(name) = self.names.get_mut(name_text) else { return };
        name.remove(fingerprint);
        if name.end_of.is_empty() {
            self.names.remove(name_text);
        }
    }

    fn name(&mut self, name: &str) -> &mut AlertsOfName {
        self.names.entry(name.into()).or_default()
    }
}

impl AlertsOfName {
    /// Makes room by dropping the alert that ended first. `false`: none has ended.
    fn evict_ended<S: BuildHasher>(&mut self, entries: &HashMap<Fingerprint, Arc<Entry>, S>, now: Time) -> bool {
        while let Some((end, fingerprint)) = self.by_end.first().copied() {
            let actual = entries.get(&fingerprint).map_or(end, |entry| end_of(entry));
            if actual <= now {
                self.remove(fingerprint);
                return true;
            }
            if actual == end {
                return false;
            }

            // It was refreshed since: put it where it belongs and look at the next.
            self.add(fingerprint, actual);
        }

        false
    }

    fn add(&mut self, fingerprint: Fingerprint, end: Time) {
        self.remove(fingerprint);
        self.by_end.insert((end, fingerprint));
        self.end_of.insert(fingerprint, end);
    }

    fn remove(&mut self, fingerprint: Fingerprint) {
        if let Some(end) = self.end_of.remove(&fingerprint) {
            self.by_end.remove(&(end, fingerprint));
        }
    }
}

/// Until when the alert keeps its place.
fn end_of(entry: &Entry) -> Time {
    let alert = entry.lock();
    if alert.explicit || entry.source() == Source::Disk {
        Time::MIN_UTC
    } else {
        alert.ends_at.unwrap_or(Time::MAX_UTC)
    }
}
