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

/// The maximum number of alternatives in a matcher that is used as an index key.
const LITERALS_MAX: usize = 64;

/// The maximum length in bytes of an indexed prefix. Longer ones are truncated, because each length in use costs every
/// alert a lookup.
const START_MAX: usize = 32;

/// The penalty, in index entries, for indexing a silence by a prefix rather than a whole value. Prefixes cost every
/// alert extra lookups.
const START_COST: usize = 8;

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
    /// The silences by the hash of a label's name and value, each list sorted by slot. Collisions are harmless, since
    /// every candidate is matched.
    filed: ByHash<Vec<Filed>>,
    /// The silences by the hash of a label's name and a prefix of its value.
    begun: ByHash<Begun>,
    /// For the hash of each label name, the prefix lengths in use, each with its number of keys.
    lengths: ByHash<BTreeMap<usize, usize>>,
    /// The silences that have no indexable matcher, sorted by slot. They are candidates for every alert.
    unfiled: Vec<Filed>,
    size: usize,
}

type ByHash<T> = HashMap<u64, T, BuildHasherDefault<Identity>>;

struct Begun {
    start: Start,
    silences: Vec<Filed>,
}

/// A prefix of a label's value.
#[derive(Clone, Copy)]
struct Start {
    name: u64,
    length: usize,
    place: u64,
}

impl Start {
    fn of(name: &str, start: &str) -> Self {
        let start = start.as_bytes();
        let start = start.get(..START_MAX).unwrap_or(start);
        let name = xxh64(name.as_bytes(), 0);
        Start { name, length: start.len(), place: place_of_start(name, start) }
    }
}

/// The keys under which a matcher set can be indexed.
enum Place {
    Values(Vec<u64>),
    Start(Start),
}

/// A silence in the index. Its matchers are stored with its slot, because looking them up would cost more than matching
/// them.
type Filed = (Slot, MatcherSets);

/// The keys under which a silence is indexed. Empty if it has no indexable matcher.
pub(super) type Places = Box<[u64]>;

fn place_of(name: &str, value: &str) -> u64 {
    xxh64(value.as_bytes(), xxh64(name.as_bytes(), 0))
}

fn place_of_start(name: u64, start: &[u8]) -> u64 {
    xxh64(start, !name)
}

impl Index {
    /// Returns the number of silences in the index.
    pub fn len(&self) -> usize {
        self.size
    }

    /// Adds a silence and returns its keys.
    pub fn insert(&mut self, slot: Slot, silence: &Silence) -> Places {
        self.size += 1;

        let mut places = Vec::new();
        for set in silence.matcher_sets.iter() {
            let Some(found) = self.cheapest(set) else {
                insert_sorted(&mut self.unfiled, slot, &silence.matcher_sets);
                return Box::default();
            };
            match found {
                Place::Values(found) => places.extend(found.into_iter().map(|place| (place, None))),
                Place::Start(start) => places.push((start.place, Some(start))),
            }
        }
        places.sort_unstable_by_key(|(place, _)| *place);
        places.dedup_by_key(|(place, _)| *place);

        for (place, start) in &places {
            let silences = match start {
                None => self.filed.entry(*place).or_default(),
                Some(start) => self.begun(*start),
            };
            insert_sorted(silences, slot, &silence.matcher_sets);
        }

        places.into_iter().map(|(place, _)| place).collect()
    }

    pub fn remove(&mut self, slot: Slot, places: &Places) {
        self.size = self.size.saturating_sub(1);
        if places.is_empty() {
            remove_sorted(&mut self.unfiled, slot);
        }

        for place in places {
            if let Some(silences) = self.filed.get_mut(place) {
                remove_sorted(silences, slot);
                if silences.is_empty() {
                    self.filed.remove(place);
                }
            }

            if let Some(begun) = self.begun.get_mut(place) {
                remove_sorted(&mut begun.silences, slot);
                if begun.silences.is_empty() {
                    let Start { name, length, .. } = begun.start;
                    self.begun.remove(place);
                    self.forget_length(name, length);
                }
            }
        }
    }

    /// Returns the list of silences under `prefix`, which is created if it is new.
    fn begun(&mut self, start: Start) -> &mut Vec<Filed> {
        let begun = self.begun.entry(start.place).or_insert_with(|| {
            *self.lengths.entry(start.name).or_default().entry(start.length).or_default() += 1;
            Begun { start, silences: Vec::new() }
        });
        &mut begun.silences
    }

    fn forget_length(&mut self, name: u64, length: usize) {
        let Some(lengths) = self.lengths.get_mut(&name) else { return };
        if let Some(places) = lengths.get_mut(&length) {
            *places -= 1;
            if *places == 0 {
                lengths.remove(&length);
            }
        }

        if lengths.is_empty() {
            self.lengths.remove(&name);
        }
    }

    /// Calls `each` for the silences that may match `labels` and whose slot is above `newer_than`. A silence may be
    /// visited more than once.
    pub fn candidates(&self, labels: &Labels, newer_than: Slot, mut each: impl FnMut(Slot, &MatcherSets)) {
        let mut all_newer = |filed: &[Filed]| {
            let from = filed.partition_point(|(slot, _)| *slot <= newer_than);
            for (slot, sets) in filed.iter().skip(from) {
                each(*slot, sets);
            }
        };

        for (name, value) in labels.iter() {
            if let Some(filed) = self.filed.get(&place_of(name, value)) {
                all_newer(filed);
            }
        }
        if !self.begun.is_empty() {
            self.with_beginnings_of(labels, &mut all_newer);
        }
        all_newer(&self.unfiled);
    }

    fn with_beginnings_of(&self, labels: &Labels, mut each: impl FnMut(&[Filed])) {
        for (name, value) in labels.iter() {
            let name = xxh64(name.as_bytes(), 0);
            for length in self.lengths.get(&name).into_iter().flat_map(BTreeMap::keys) {
                let Some(start) = value.as_bytes().get(..*length) else { break };
                if let Some(begun) = self.begun.get(&place_of_start(name, start)) {
                    each(&begun.silences);
                }
            }
        }
    }

    /// Picks the matcher of `set` whose index keys have the fewest entries so far, and returns its keys. `None` if no
    /// matcher can be indexed.
    fn cheapest(&self, set: &[Matcher]) -> Option<Place> {
        let mut best: Option<(usize, Place)> = None;
        for matcher in set {
            if !matcher.start().is_empty() {
                let start = Start::of(matcher.name(), matcher.start());
                let cost = START_COST + self.begun.get(&start.place).map_or(0, |begun| begun.silences.len());
                if best.as_ref().is_none_or(|(least, _)| cost < *least) {
                    best = Some((cost, Place::Start(start)));
                }
                continue;
            }

            let Some(literals) = matcher.literals().filter(|literals| literals.len() <= LITERALS_MAX) else { continue };
            // An empty value also matches alerts without the label, which a lookup by the alert's labels would miss.
            if literals.iter().any(str::is_empty) {
                continue;
            }

            let places: Vec<u64> = literals.iter().map(|value| place_of(matcher.name(), value)).collect();
            let cost = places.iter().map(|place| 1 + self.filed.get(place).map_or(0, Vec::len)).sum();
            if best.as_ref().is_none_or(|(least, _)| cost < *least) {
                best = Some((cost, Place::Values(places)));
            }
        }

        match best? {
            // A matcher without alternatives yields no keys, so its silence goes into `unindexed`.
            (_, Place::Values(values)) if values.is_empty() => None,
            (_, place) => Some(place),
        }
    }
}

fn insert_sorted(filed: &mut Vec<Filed>, slot: Slot, sets: &MatcherSets) {
    // New silences have the highest slot. Only the index of ended silences gets them in another order.
    let at = match filed.last() {
        Some((last, _)) if slot < *last => filed.partition_point(|(other, _)| *other < slot),
        _ => filed.len(),
    };
    filed.insert(at, (slot, Arc::clone(sets)));
}

fn remove_sorted(filed: &mut Vec<Filed>, slot: Slot) {
    if let Ok(at) = filed.binary_search_by_key(&slot, |(slot, _)| *slot) {
        filed.remove(at);
    }
    if filed.len() * 4 < filed.capacity() {
        filed.shrink_to_fit();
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
        let long = "x".repeat(START_MAX + 5);
        let patterns = ["web-1.*".to_owned(), "web-.+".to_owned(), "db-.*".to_owned(), format!("{long}.*")];
        let mut index = Index::default();
        let mut places = Vec::new();
        for (slot, pattern) in (1..).zip(&patterns) {
            let matchers = parse_matchers(ParseMode::Fallback, &format!("pod=~\"{pattern}\"")).unwrap();
            let silence = Silence::with_matchers("id", matchers, Time::UNIX_EPOCH, Time::UNIX_EPOCH, Time::UNIX_EPOCH);
            places.push((slot, index.insert(slot, &silence)));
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

        for (slot, places) in places {
            index.remove(slot, &places);
        }
        assert!(index.begun.is_empty() && index.lengths.is_empty() && index.unfiled.is_empty());
    }
}
