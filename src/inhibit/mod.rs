//! Inhibition: while a source alert fires, the targets of its rule are not notified.
//!
//! The inhibitor observes new and changed alerts, and finds the source that inhibits a label set. It does not depend on
//! routes or silences, so a muted source still inhibits. The rules are in docs/alertmanager/pipeline.md. Unlike
//! Alertmanager 0.34.0, it keeps all sources for each combination of equal labels, and tries them in order of
//! fingerprint.
//!
//! To avoid trying every rule, both sides of the rules are indexed by matcher values ([`index`]), and sources by the
//! values of their `equal` labels. A lookup uses the index with fewer candidates.

mod index;

use std::{
    collections::{BTreeMap, HashMap},
    hash::{BuildHasher as _, Hash as _, Hasher as _, RandomState},
    sync::Arc,
    time::Duration,
};

use parking_lot::{RwLock, RwLockReadGuard, RwLockWriteGuard};

use self::index::Index;
use crate::{
    alert::{Entry, Fingerprint, Labels, matcher::Matchers},
    clock::{Time, delta},
    config::InhibitRule,
};

/// A lookup drops sources that ended this long ago. One that fires again is observed again. The margin covers clocks
/// and calls that are slightly out of order.
const DROP_AFTER: Duration = Duration::from_secs(300);

/// The inhibition rules and their source alerts.
#[derive(Debug)]
pub struct Inhibitor {
    rules: Vec<Rule>,
    /// The rules as configured.
    given: Vec<Arc<InhibitRule>>,
    by_source: Index,
    by_target: Index,
    /// The distinct `equal` lists, each sorted. Many rules share one.
    equals: Vec<Vec<String>>,
    hasher: RandomState,
    sources: RwLock<Sources>,
}

#[derive(Debug)]
struct Rule {
    source: Matchers,
    target: Matchers,
    /// Index into [`Inhibitor::equals`].
    equal: usize,
}

/// The alerts that match the source side of some rule.
#[derive(Debug, Default)]
struct Sources {
    /// By the hash of the labels that have to be equal.
    slots: HashMap<u64, Slot>,
    /// Where each source is in `slots`.
    places: HashMap<Fingerprint, Vec<Place>>,
}

/// By rule, then by source.
type Slot = BTreeMap<(usize, Fingerprint), Source>;

#[derive(Clone, Copy, Debug)]
struct Place {
    rule: usize,
    equal: u64,
}

#[derive(Debug)]
struct Source {
    entry: Arc<Entry>,
    /// The source also matches the target side, so it cannot inhibit alerts that match both sides.
    is_target: bool,
}

impl Inhibitor {
    #[must_use]
    pub fn new(rules: &[InhibitRule]) -> Self {
        let sorted = |rule: &InhibitRule| {
            let mut names = rule.equal.clone();
            names.sort_unstable();
            names.dedup();
            names
        };
        let mut equals: Vec<Vec<String>> = rules.iter().map(sorted).collect();
        equals.sort_unstable();
        equals.dedup();
        let place_of = |rule: &InhibitRule| equals.binary_search(&sorted(rule)).unwrap_or_default();
        Inhibitor {
            by_source: Index::new(rules.iter().map(|rule| &*rule.source)),
            by_target: Index::new(rules.iter().map(|rule| &*rule.target)),
            rules: rules
                .iter()
                .map(|rule| Rule { source: rule.source.clone(), target: rule.target.clone(), equal: place_of(rule) })
                .collect(),
            given: rules.iter().cloned().map(Arc::new).collect(),
            equals,
            hasher: RandomState::new(),
            sources: RwLock::default(),
        }
    }

    /// Records a new or changed alert. Idempotent.
    pub fn observe(&self, entry: &Arc<Entry>) {
        let labels = entry.labels();
        let mut found: Vec<(Place, bool)> = Vec::new();
        self.by_source.for_each(labels, |index| {
            if let Some(rule) = self.rules.get(index).filter(|rule| rule.source.matches(labels)) {
                let place = Place { rule: index, equal: self.equal_hash(rule.equal, labels) };
                found.push((place, rule.target.matches(labels)));
            }
            true
        });
        if !found.is_empty() {
            self.write().add(entry, found);
        }
    }

    /// Removes an alert that has left the alert store.
    pub fn forget(&self, fingerprint: Fingerprint) {
        self.write().remove(fingerprint);
    }

    /// The source that inhibits these labels at `now`, and its rule's index. The first rule wins, and within it the
    /// active source with the lowest fingerprint.
    #[must_use]
    pub fn inhibited_by(&self, labels: &Labels, now: Time) -> Option<(Fingerprint, usize)> {
        let mut stale = Vec::new();
        let found = self.find(labels, now, &mut stale);
        self.drop_stale(&stale, now);
        found
    }

    /// The rule with this index.
    #[must_use]
    pub fn rule(&self, index: usize) -> Option<Arc<InhibitRule>> {
        self.given.get(index).cloned()
    }

    /// The source alert that [`Inhibitor::inhibited_by`] returned.
    #[must_use]
    pub fn source(&self, fingerprint: Fingerprint) -> Option<Arc<Entry>> {
        self.read().entry(fingerprint).cloned()
    }

    fn find(&self, labels: &Labels, now: Time, stale: &mut Vec<Fingerprint>) -> Option<(Fingerprint, usize)> {
        let sources = self.read();
        if sources.places.is_empty() {
            return None;
        }
        let rules = self.by_target.count(labels);
        if self.equals.len() < rules {
            let slots = (0..self.equals.len()).filter_map(|equal| sources.slots.get(&self.equal_hash(equal, labels)));
            let slots: Vec<&Slot> = slots.collect();
            if slots.iter().map(|slot| slot.len()).sum::<usize>() < rules {
                let firsts = slots.into_iter().filter_map(|slot| self.first_in(slot, labels, now, stale));
                return firsts.min_by_key(|(_, rule)| *rule);
            }
        }
        let mut found = None;
        self.by_target.for_each(labels, |index| {
            let Some(rule) = self.rules.get(index).filter(|rule| rule.target.matches(labels)) else { return true };
            let slot = sources.slots.get(&self.equal_hash(rule.equal, labels));
            found = slot.and_then(|slot| self.active_source(index, slot, labels, now, stale));
            found.is_none()
        });
        found
    }

    /// The source and index of the first rule in this slot that inhibits.
    fn first_in(
        &self,
        slot: &Slot,
        labels: &Labels,
        now: Time,
        stale: &mut Vec<Fingerprint>,
    ) -> Option<(Fingerprint, usize)> {
        let mut from = 0;
        while let Some(((index, _), _)) = slot.range((from, Fingerprint(0))..).next() {
            let is_target = self.rules.get(*index).is_some_and(|rule| rule.target.matches(labels));
            if is_target && let Some(found) = self.active_source(*index, slot, labels, now, stale) {
                return Some(found);
            }
            from = index + 1;
        }
        None
    }

    /// The first source of this rule that fires and may inhibit these labels.
    fn active_source(
        &self,
        index: usize,
        slot: &Slot,
        labels: &Labels,
        now: Time,
        stale: &mut Vec<Fingerprint>,
    ) -> Option<(Fingerprint, usize)> {
        let rule = self.rules.get(index)?;
        let equal = self.equals.get(rule.equal)?;
        // The slot's key is a hash, so the values are compared as well.
        let is_equal =
            |source: &Labels| equal.iter().all(|name| source.get(name).unwrap_or("") == labels.get(name).unwrap_or(""));
        let mut both_sides = None;
        for ((_, fingerprint), source) in slot.range((index, Fingerprint(0))..=(index, Fingerprint(u64::MAX))) {
            if !source.entry.may_fire(now) {
                if is_stale(&source.entry, now) {
                    stale.push(*fingerprint);
                }
                continue;
            }
            let is_of_both = source.is_target && *both_sides.get_or_insert_with(|| rule.source.matches(labels));
            if !is_of_both && is_equal(source.entry.labels()) {
                return Some((*fingerprint, index));
            }
        }
        None
    }

    fn drop_stale(&self, stale: &[Fingerprint], now: Time) {
        if stale.is_empty() {
            return;
        }
        let mut sources = self.write();
        for fingerprint in stale {
            // It may have been observed anew since.
            if sources.entry(*fingerprint).is_some_and(|entry| is_stale(entry, now)) {
                sources.remove(*fingerprint);
            }
        }
    }

    /// `equal` is an index into `equals`.
    fn equal_hash(&self, equal: usize, labels: &Labels) -> u64 {
        let mut hasher = self.hasher.build_hasher();
        equal.hash(&mut hasher);
        for name in self.equals.get(equal).into_iter().flatten() {
            labels.get(name).unwrap_or("").hash(&mut hasher);
        }
        hasher.finish()
    }

    fn read(&self) -> RwLockReadGuard<'_, Sources> {
        self.sources.read()
    }

    fn write(&self) -> RwLockWriteGuard<'_, Sources> {
        self.sources.write()
    }
}

impl Sources {
    fn add(&mut self, entry: &Arc<Entry>, found: Vec<(Place, bool)>) {
        let fingerprint = entry.fingerprint();
        self.places.insert(fingerprint, found.iter().map(|(place, _)| *place).collect());
        for (place, is_target) in found {
            let source = Source { entry: Arc::clone(entry), is_target };
            self.slots.entry(place.equal).or_default().insert((place.rule, fingerprint), source);
        }
    }

    fn entry(&self, fingerprint: Fingerprint) -> Option<&Arc<Entry>> {
        let place = self.places.get(&fingerprint)?.first()?;
        Some(&self.slots.get(&place.equal)?.get(&(place.rule, fingerprint))?.entry)
    }

    fn remove(&mut self, fingerprint: Fingerprint) {
        for place in self.places.remove(&fingerprint).unwrap_or_default() {
            let Some(slot) = self.slots.get_mut(&place.equal) else { continue };
            slot.remove(&(place.rule, fingerprint));
            if slot.is_empty() {
                self.slots.remove(&place.equal);
            }
        }
    }
}

fn is_stale(entry: &Entry, now: Time) -> bool {
    !entry.may_fire(now - delta(DROP_AFTER))
}

#[cfg(test)]
mod tests;
