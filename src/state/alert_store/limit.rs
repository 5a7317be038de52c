//! `--alerts.per-alertname-limit`: limits the number of alerts with the same name.
//!
//! An alert that is already counted is always updated. When a name is at the limit, a new alert replaces the one that
//! ends first, if that one has ended or is only known from disk. The replaced alert is no longer counted, but stays in
//! the store until it is garbage-collected. If it fires again, it is subject to the limit like a new alert.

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
    /// The maximum number of alerts with one name. With 0 there is no limit, and nothing is counted.
    limit: usize,
    names: HashMap<Box<str>, AlertsOfName>,
}

/// The alerts of one `alertname` that count towards the limit.
#[derive(Debug, Default)]
struct AlertsOfName {
    /// The alerts of one `alertname`, ordered by end time. A stored end time may be too early, because it is not
    /// updated when a repeated post only extends the alert.
    by_end: BTreeSet<(Time, Fingerprint)>,
    end_of: HashMap<Fingerprint, Time>,
}

impl Limiter {
    pub(super) fn new(limit: usize) -> Self {
        Limiter { limit, names: HashMap::new() }
    }

    /// Whether the limit on alerts per name lets `posted` into the store. An admitted new alert counts towards the
    /// limit from then on.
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

    /// Counts an alert from a peer or from the disk towards `--alerts.per-alertname-limit`. Unlike a posted alert, it
    /// is counted even if its name is already at the limit.
    pub(super) fn count(&mut self, entry: &Entry) {
        if self.limit > 0 {
            let end = end_of(entry);
            self.name(entry.name()).add(entry.fingerprint(), end);
        }
    }

    /// Updates the end time that the limiter remembers for `entry`. Call it when the alert changes, because its end may
    /// have moved to an earlier time.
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
    /// Frees room under the limit by no longer counting the alert that ended first. Returns `false` if no alert of this
    /// name has ended.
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

            // The alert was refreshed since it was recorded. Sort it in by its new end, and look at the next.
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

/// Returns the time from which `entry` may give up its place under the per-name limit to a new alert. That is normally
/// its end. An alert that was resolved by a post, or loaded from disk and not yet confirmed, may be replaced at once.
fn end_of(entry: &Entry) -> Time {
    let alert = entry.lock();
    if alert.explicit || entry.source() == Source::Disk {
        Time::MIN_UTC
    } else {
        alert.ends_at.unwrap_or(Time::MAX_UTC)
    }
}
