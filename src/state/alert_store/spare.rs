//! The alerts that give up their room in memory to a live one: those that are over, and those that only a disk knows.

use std::{collections::BTreeMap, sync::Arc};

use chrono::TimeDelta;

use super::budget::NameId;
use crate::{
    alert::{Entry, Fingerprint, FingerprintMap, Source},
    base::clock::Time,
};

/// A search passes all alerts, and a storm asks for room with each of its own.
const SEARCH_INTERVAL: TimeDelta = TimeDelta::seconds(1);

type Entries = FingerprintMap<Arc<Entry>>;

/// The result of the last search. An alert in it may have been posted again since.
#[derive(Debug, Default)]
pub(super) struct Spare {
    searched_at: Time,
    by_name: BTreeMap<NameId, Vec<Fingerprint>>,
    stale: Vec<Fingerprint>,
}

fn is_spare(entry: &Entry, now: Time) -> bool {
    entry.source() == Source::Disk || entry.resolved_at(now)
}

fn pop(list: &mut Vec<Fingerprint>, entries: &Entries, now: Time) -> Option<Fingerprint> {
    while let Some(alert) = list.pop() {
        if entries.get(&alert).is_some_and(|entry| is_spare(entry, now)) {
            return Some(alert);
        }
    }
    None
}

impl Spare {
    /// One of this name, or else any stale one. With `from_any_name`, it may be any of the name's destination; a storm
    /// does not get those, so that it costs no other alert its "resolved".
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

    /// A sender has resolved the alert since the last search.
    pub fn add(&mut self, entry: &Entry) {
        self.by_name.entry(NameId::of(entry)).or_default().push(entry.fingerprint());
    }

    fn search(&mut self, entries: &Entries, now: Time) {
        *self = Spare { searched_at: now, ..Spare::default() };

        for (alert, entry) in entries.iter().filter(|(_, entry)| is_spare(entry, now)) {
            self.by_name.entry(NameId::of(entry)).or_default().push(*alert);
            if entry.may_be_stale(now) {
                self.stale.push(*alert);
            }
        }
    }
}
