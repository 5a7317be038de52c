//! Finds the silences that may match an alert, without trying all of them.
//!
//! Each matcher set is indexed under one of its matchers that has few possible values (`=`, or `=~` of plain
//! alternatives) or a fixed prefix (`=~"web-.*"`), choosing the one with the fewest entries so far. An alert is
//! compared only with the entries under its own labels, and with the few silences that cannot be indexed.

use std::{
    collections::{BTreeMap, HashMap},
    hash::{BuildHasherDefault, Hasher},
    sync::Arc,
};

use xxhash_rust::xxh64::xxh64;

use super::model::{MatcherSets, Silence};
use crate::alert::{Labels, matcher::Matcher};

/// A silence's sequence number in the table, which is never reused.
pub(super) type Slot = u64;

/// A matcher such as `=~"a|b|c"` is used to index its silence only if it has at most this many alternatives.
const LITERALS_MAX: usize = 64;

/// The maximum length in bytes of a prefix by which silences are indexed, as for `=~"web-.*"`. Longer prefixes are
/// truncated, because each distinct length costs every alert one more lookup.
const PREFIX_BYTES_MAX: usize = 32;

/// Makes the index prefer an exact matcher to a prefix matcher such as `=~"web-.*"`, which costs every alert extra
/// lookups. A silence is indexed by the matcher that the fewest other silences share, and a prefix matcher counts as
/// shared by this many more.
const PREFIX_COST: usize = 8;

/// A hasher that returns its input, because the index keys are hashes already.
#[derive(Default)]
struct Identity(u64);

impl Hasher for Identity {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, _: &[u8]) {}

    fn write_u64(&mut self, value: u64) {
        self.0 = value;
    }
}

#[derive(Default)]
pub(super) struct Index {
    /// The silences that require an exact label value, by the hash of the label's name and value. Each list is sorted
    /// by the silences' sequence numbers. Collisions are harmless, since each silence that is found is then matched in
    /// full.
    by_value: ByHash<Vec<IndexEntry>>,
    /// The silences by the hash of a label's name and a prefix of its value.
    by_prefix: ByHash<PrefixBucket>,
    /// Says which prefixes of a label's value have to be looked up in the index, for matchers such as `=~"web-.*"`. It
    /// maps the hash of a label name to the prefix lengths in use, and each length to its number of distinct prefixes.
    lengths: ByHash<BTreeMap<usize, usize>>,
    /// The silences that have no matcher by which they could be indexed, sorted by sequence number. They have to be
    /// tried for every alert.
    unindexed: Vec<IndexEntry>,
    size: usize,
}

type ByHash<T> = HashMap<u64, T, BuildHasherDefault<Identity>>;

struct PrefixBucket {
    prefix: Prefix,
    silences: Vec<IndexEntry>,
}

/// A prefix that a matcher such as `=~"web-.*"` requires of a label's value, in hashed form for the index.
#[derive(Clone, Copy)]
struct Prefix {
    name: u64,
    length: usize,
    key: u64,
}

impl Prefix {
    fn of(name: &str, prefix: &str) -> Self {
        let prefix = prefix.as_bytes();
        let prefix = prefix.get(..PREFIX_BYTES_MAX).unwrap_or(prefix);
        let name = xxh64(name.as_bytes(), 0);
        Prefix { name, length: prefix.len(), key: prefix_key(name, prefix) }
    }
}

/// The hashes by which a silence can be looked up through one of its matchers: one for each value that the matcher
/// accepts, or one for the prefix that it requires.
enum MatcherKeys {
    Values(Vec<u64>),
    Prefix(Prefix),
}

/// A silence in the index: its sequence number and its matchers. The matchers are kept here, because fetching them from
/// the table of silences would cost more than matching them.
type IndexEntry = (Slot, MatcherSets);

/// The hashes of the label values or prefixes under which a silence is indexed. Empty if none of its matchers can be
/// indexed.
pub(super) type IndexKeys = Box<[u64]>;

fn value_key(name: &str, value: &str) -> u64 {
    xxh64(value.as_bytes(), xxh64(name.as_bytes(), 0))
}

fn prefix_key(name: u64, prefix: &[u8]) -> u64 {
    xxh64(prefix, !name)
}

impl Index {
    /// Returns the number of silences in the index.
    pub fn len(&self) -> usize {
        self.size
    }

    /// Adds `silence` to the index under its sequence number `slot`. Returns the hashes under which it was filed, which
    /// are needed to remove it.
    pub fn insert(&mut self, slot: Slot, silence: &Silence) -> IndexKeys {
        self.size += 1;

        let mut keys = Vec::new();
        for set in silence.matcher_sets.iter() {
            let Some(found) = self.cheapest(set) else {
                insert_sorted(&mut self.unindexed, slot, &silence.matcher_sets);
                return Box::default();
            };
            match found {
                MatcherKeys::Values(found) => keys.extend(found.into_iter().map(|key| (key, None))),
                MatcherKeys::Prefix(prefix) => keys.push((prefix.key, Some(prefix))),
            }
        }
        keys.sort_unstable_by_key(|(key, _)| *key);
        keys.dedup_by_key(|(key, _)| *key);

        for (key, prefix) in &keys {
            let silences = match prefix {
                None => self.by_value.entry(*key).or_default(),
                Some(prefix) => self.entries_under(*prefix),
            };
            insert_sorted(silences, slot, &silence.matcher_sets);
        }

        keys.into_iter().map(|(key, _)| key).collect()
    }

    pub fn remove(&mut self, slot: Slot, keys: &IndexKeys) {
        self.size = self.size.saturating_sub(1);
        if keys.is_empty() {
            remove_sorted(&mut self.unindexed, slot);
        }

        for key in keys {
            if let Some(silences) = self.by_value.get_mut(key) {
                remove_sorted(silences, slot);
                if silences.is_empty() {
                    self.by_value.remove(key);
                }
            }

            if let Some(bucket) = self.by_prefix.get_mut(key) {
                remove_sorted(&mut bucket.silences, slot);
                if bucket.silences.is_empty() {
                    let Prefix { name, length, .. } = bucket.prefix;
                    self.by_prefix.remove(key);
                    self.forget_length(name, length);
                }
            }
        }
    }

    /// Returns the list of silences that are indexed by the label value prefix `prefix`. An empty list is created if
    /// there is none yet.
    fn entries_under(&mut self, prefix: Prefix) -> &mut Vec<IndexEntry> {
        let bucket = self.by_prefix.entry(prefix.key).or_insert_with(|| {
            *self.lengths.entry(prefix.name).or_default().entry(prefix.length).or_default() += 1;
            PrefixBucket { prefix, silences: Vec::new() }
        });
        &mut bucket.silences
    }

    fn forget_length(&mut self, name: u64, length: usize) {
        let Some(lengths) = self.lengths.get_mut(&name) else { return };
        if let Some(keys) = lengths.get_mut(&length) {
            *keys -= 1;
            if *keys == 0 {
                lengths.remove(&length);
            }
        }

        if lengths.is_empty() {
            self.lengths.remove(&name);
        }
    }

    /// Calls `each` for the silences that may match `labels`, possibly more than once. Silences are numbered in the
    /// order in which they were added, and only numbers above `newer_than` are visited.
    pub fn candidates(&self, labels: &Labels, newer_than: Slot, mut each: impl FnMut(Slot, &MatcherSets)) {
        let mut all_newer = |entries: &[IndexEntry]| {
            let from = entries.partition_point(|(slot, _)| *slot <= newer_than);
            for (slot, sets) in entries.iter().skip(from) {
                each(*slot, sets);
            }
        };

        for (name, value) in labels.iter() {
            if let Some(entries) = self.by_value.get(&value_key(name, value)) {
                all_newer(entries);
            }
        }
        if !self.by_prefix.is_empty() {
            self.with_prefixes_of(labels, &mut all_newer);
        }
        all_newer(&self.unindexed);
    }

    fn with_prefixes_of(&self, labels: &Labels, mut each: impl FnMut(&[IndexEntry])) {
        for (name, value) in labels.iter() {
            let name = xxh64(name.as_bytes(), 0);
            for length in self.lengths.get(&name).into_iter().flat_map(BTreeMap::keys) {
                let Some(prefix) = value.as_bytes().get(..*length) else { break };
                if let Some(bucket) = self.by_prefix.get(&prefix_key(name, prefix)) {
                    each(&bucket.silences);
                }
            }
        }
    }

    /// Chooses the matcher of `set` by which to index a silence: the one whose values or prefix the fewest other
    /// silences share. Returns the hashes to file the silence under, or `None` if no matcher can be indexed.
    fn cheapest(&self, set: &[Matcher]) -> Option<MatcherKeys> {
        let mut best: Option<(usize, MatcherKeys)> = None;
        for matcher in set {
            if !matcher.start().is_empty() {
                let prefix = Prefix::of(matcher.name(), matcher.start());
                let cost = PREFIX_COST + self.by_prefix.get(&prefix.key).map_or(0, |bucket| bucket.silences.len());
                if best.as_ref().is_none_or(|(least, _)| cost < *least) {
                    best = Some((cost, MatcherKeys::Prefix(prefix)));
                }
                continue;
            }

            let Some(literals) = matcher.literals().filter(|literals| literals.len() <= LITERALS_MAX) else { continue };
            // An empty value also matches alerts without the label, which a lookup by the alert's labels would miss.
            if literals.iter().any(str::is_empty) {
                continue;
            }

            let keys: Vec<u64> = literals.iter().map(|value| value_key(matcher.name(), value)).collect();
            let cost = keys.iter().map(|key| 1 + self.by_value.get(key).map_or(0, Vec::len)).sum();
            if best.as_ref().is_none_or(|(least, _)| cost < *least) {
                best = Some((cost, MatcherKeys::Values(keys)));
            }
        }

        match best? {
            // A matcher without alternatives yields no keys, so its silence goes into `unindexed`.
            (_, MatcherKeys::Values(values)) if values.is_empty() => None,
            (_, key) => Some(key),
        }
    }
}

fn insert_sorted(entries: &mut Vec<IndexEntry>, slot: Slot, sets: &MatcherSets) {
    // New silences have the highest slot. Only the index of ended silences gets them in another order.
    let at = match entries.last() {
        Some((last, _)) if slot < *last => entries.partition_point(|(other, _)| *other < slot),
        _ => entries.len(),
    };
    entries.insert(at, (slot, Arc::clone(sets)));
}

fn remove_sorted(entries: &mut Vec<IndexEntry>, slot: Slot) {
    if let Ok(at) = entries.binary_search_by_key(&slot, |(slot, _)| *slot) {
        entries.remove(at);
    }
    if entries.len() * 4 < entries.capacity() {
        entries.shrink_to_fit();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        alert::matcher::{ParseMode, parse_matchers},
        base::clock::Time,
    };

    #[test]
    fn a_pattern_is_indexed_by_its_prefix_and_removed_completely() {
        let long = "x".repeat(PREFIX_BYTES_MAX + 5);
        let patterns = ["web-1.*".to_owned(), "web-.+".to_owned(), "db-.*".to_owned(), format!("{long}.*")];
        let mut index = Index::default();
        let mut keys = Vec::new();
        for (slot, pattern) in (1..).zip(&patterns) {
            let matchers = parse_matchers(ParseMode::Fallback, &format!("pod=~\"{pattern}\"")).unwrap();
            let silence = Silence::with_matchers("id", matchers, Time::UNIX_EPOCH, Time::UNIX_EPOCH, Time::UNIX_EPOCH);
            keys.push((slot, index.insert(slot, &silence)));
        }

        let found = |index: &Index, pod: &str| {
            let mut slots = Vec::new();
            index.candidates(&[("pod", pod)].into_iter().collect(), 0, |slot, _| slots.push(slot));
            slots.sort_unstable();
            slots
        };
        assert_eq!(found(&index, "web-17"), [1, 2]);
        assert_eq!(found(&index, "web-2"), [2]);
        assert!(found(&index, "web").is_empty());
        assert_eq!(found(&index, &long), [4]);

        for (slot, keys) in keys {
            index.remove(slot, &keys);
        }
        assert!(index.by_prefix.is_empty() && index.lengths.is_empty() && index.unindexed.is_empty());
    }
}
