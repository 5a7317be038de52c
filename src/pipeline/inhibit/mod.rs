//! Inhibition: while a source alert fires, the targets of its rule are not notified.
//!
//! The inhibitor observes new and changed alerts, and finds the source that inhibits a label set. It does not depend on
//! routes or silences, so a muted source still inhibits. The rules are in tests/alertmanager/pipeline.md. Unlike
//! Alertmanager 0.34.0, it keeps all sources for each combination of equal labels, and tries them in order of
//! fingerprint.
//!
//! To avoid trying every rule, both sides of the rules are indexed by matcher values ([`index`]), and sources by the
//! values of their `equal` labels. A lookup uses the index with fewer candidates.

mod index;
mod sources;

use std::{
    cell::LazyCell,
    collections::HashMap,
    hash::{BuildHasher as _, Hash as _, Hasher as _, RandomState},
    sync::Arc,
};

use parking_lot::{RwLock, RwLockReadGuard, RwLockWriteGuard};

use self::{
    index::Index,
    sources::{SKIPPED_MAX, Slot, SourceLocation, Sources},
};
use crate::{
    alert::{Entry, Fingerprint, Labels, Source, matcher::Matchers, own},
    base::clock::Time,
    config::InhibitRule,
};

/// Finds out whether an alert is inhibited, and by which alert. It holds the inhibition rules, and the alerts that
/// match their source side.
#[derive(Debug)]
pub struct Inhibitor {
    rules: Vec<Rule>,
    /// The rules as configured, in the same order as `rules`.
    configured: Vec<Arc<InhibitRule>>,
    by_source: Index,
    by_target: Index,
    /// The distinct `equal` lists of the rules, each sorted. Many rules share one list.
    equals: Vec<Vec<String>>,
    hasher: RandomState,
    sources: RwLock<Sources>,
    /// The alerts that existed before this node's restart and may be targets of an inhibition rule. A source alert that
    /// was loaded from disk and not posted since may have ended meanwhile. Such a source may therefore inhibit only the
    /// alerts in this map. That also holds for a one-time event, whose resolution is not posted again either.
    restored: RwLock<HashMap<Fingerprint, Arc<Entry>>>,
}

#[derive(Debug)]
struct Rule {
    source: Matchers,
    target: Matchers,
    /// The rule's list of `equal` labels, as an index into [`Inhibitor::equals`].
    equal: usize,
}

/// One search for the source that inhibits a label set.
struct Lookup<'a> {
    labels: &'a Labels,
    now: Time,
    /// The keys of the buckets of source alerts ([`Slot`]s) to clean up after this search. The cleanup sets resolved
    /// alerts aside, so that later searches skip them, and brings back those that may fire again.
    untidy: Vec<u64>,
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

        let index_of = |rule: &InhibitRule| equals.binary_search(&sorted(rule)).unwrap_or_default();
        Inhibitor {
            by_source: Index::new(rules.iter().map(|rule| &*rule.source)),
            by_target: Index::new(rules.iter().map(|rule| &*rule.target)),
            rules: rules
                .iter()
                .map(|rule| Rule { source: rule.source.clone(), target: rule.target.clone(), equal: index_of(rule) })
                .collect(),
            configured: rules.iter().cloned().map(Arc::new).collect(),
            equals,
            hasher: RandomState::new(),
            sources: RwLock::default(),
            restored: RwLock::default(),
        }
    }

    /// Records a new or changed alert as a source of the rules that it matches. Idempotent.
    pub fn observe(&self, entry: &Arc<Entry>) {
        let labels = entry.labels();
        let mut found: Vec<SourceLocation> = Vec::new();
        self.by_source.for_each(labels, |index| {
            if let Some(rule) = self.rules.get(index).filter(|rule| applies_to(&rule.source, labels)) {
                let equal = self.equal_hash(rule.equal, labels);
                let is_target = applies_to(&rule.target, labels);
                found.push(SourceLocation { rule: index, equal, is_target });
            }
            true
        });

        let is_from_before_start = entry.was_restored() || entry.source() == Source::Disk;
        if is_from_before_start && self.by_target.count(labels) > 0 {
            self.restored.write().insert(entry.fingerprint(), entry.clone());
        }
        if !found.is_empty() {
            self.write().add(entry, found);
        }
    }

    /// Removes an alert that has left the alert store.
    pub fn forget(&self, fingerprint: Fingerprint) {
        self.write().remove(fingerprint);
        self.restored.write().remove(&fingerprint);
    }

    /// Returns the source alert that inhibits `labels` at `now`, and the index of the rule; `None` if nothing inhibits
    /// them. The first rule wins, and within it the firing source with the lowest fingerprint.
    #[must_use]
    pub fn inhibited_by(&self, labels: &Labels, now: Time) -> Option<(Fingerprint, usize)> {
        if self.rules.is_empty() {
            return None;
        }

        let mut lookup = Lookup { labels, now, untidy: Vec::new() };
        let found = self.find(&mut lookup);
        if lookup.untidy.is_empty() {
            return found;
        }

        let mut sources = self.write();
        for equal in &lookup.untidy {
            if let Some(slot) = sources.slots.get_mut(equal) {
                slot.tidy(now);
            }
        }
        drop(sources);

        self.find(&mut lookup)
    }

    /// Returns the configured rule at `index`, as [`Inhibitor::inhibited_by`] reports it.
    #[must_use]
    pub fn rule(&self, index: usize) -> Option<Arc<InhibitRule>> {
        self.configured.get(index).cloned()
    }

    /// Returns the source alert with `fingerprint`, as [`Inhibitor::inhibited_by`] reports it.
    #[must_use]
    pub fn source(&self, fingerprint: Fingerprint) -> Option<Arc<Entry>> {
        self.read().entry(fingerprint).cloned()
    }

    fn find(&self, lookup: &mut Lookup<'_>) -> Option<(Fingerprint, usize)> {
        let sources = self.read();
        let labels = lookup.labels;
        if sources.is_empty() {
            return None;
        }

        let rules = self.by_target.count(labels);
        if self.equals.len() < rules {
            let slots = (0..self.equals.len()).filter_map(|equal| self.slot(&sources, equal, lookup));
            let slots: Vec<(u64, &Slot)> = slots.collect();
            if slots.iter().map(|(_, slot)| slot.len()).sum::<usize>() < rules {
                let firsts = slots.into_iter().filter_map(|slot| self.first_in(slot, lookup));
                return firsts.min_by_key(|(_, rule)| *rule);
            }
        }

        let mut found = None;
        self.by_target.for_each(labels, |index| {
            let Some(rule) = self.rules.get(index).filter(|rule| applies_to(&rule.target, labels)) else { return true };
            found = self.slot(&sources, rule.equal, lookup).and_then(|slot| self.active_source(index, slot, lookup));
            found.is_none()
        });
        found
    }

    /// Finds the source alerts that agree with the alert in `lookup` on one list of `equal` labels. The parameter
    /// `equal` is that list's index in `self.equals`. Returns the key of their bucket and the bucket; `None` if there
    /// is no such source.
    fn slot<'s>(&self, sources: &'s Sources, equal: usize, lookup: &mut Lookup<'_>) -> Option<(u64, &'s Slot)> {
        let hash = self.equal_hash(equal, lookup.labels);
        let slot = sources.slots.get(&hash)?;
        if slot.needs_recheck(lookup.now) {
            lookup.untidy.push(hash);
        }
        Some((hash, slot))
    }

    /// Searches `slot`, a bucket of source alerts, for one that inhibits the alert in `lookup`. Returns that source and
    /// the index of its rule. The first rule in the configuration wins.
    fn first_in(&self, (hash, slot): (u64, &Slot), lookup: &mut Lookup<'_>) -> Option<(Fingerprint, usize)> {
        let mut from = 0;
        while let Some(index) = slot.rule_from(from) {
            let is_target = self.rules.get(index).is_some_and(|rule| applies_to(&rule.target, lookup.labels));
            if is_target && let Some(found) = self.active_source(index, (hash, slot), lookup) {
                return Some(found);
            }
            from = index + 1;
        }
        None
    }

    /// Searches `slot`, a bucket of source alerts, for a firing one that inhibits the alert in `lookup` by the rule at
    /// `index`. Returns the lowest such fingerprint, together with `index`.
    fn active_source(
        &self,
        index: usize,
        (hash, slot): (u64, &Slot),
        lookup: &mut Lookup<'_>,
    ) -> Option<(Fingerprint, usize)> {
        let rule = self.rules.get(index)?;
        let labels = lookup.labels;
        let equal = self.equals.get(rule.equal)?;

        // The slot's key is a hash, so the values are compared as well.
        let is_equal =
            |source: &Labels| equal.iter().all(|name| source.get(name).unwrap_or("") == labels.get(name).unwrap_or(""));

        // Example: a node restarts at 0 s with a source on disk, which may have ended meanwhile. The source inhibits
        // targets that are known only from disk too. Until its grace period ends at 120 s, it also inhibits targets
        // that fired before the restart, but no new ones.
        let target = LazyCell::new(|| self.restored.read().get(&labels.fingerprint()).cloned());
        let reaches = |source: &Entry| {
            source.source() != Source::Disk
                || target.as_ref().is_some_and(|target| {
                    target.source() == Source::Disk || (target.was_restored() && source.is_in_grace(lookup.now))
                })
        };

        let mut skipped = 0;
        let mut first = |is_target: bool| {
            for source in slot.of(index, is_target) {
                if !source.may_fire(lookup.now) {
                    skipped += 1;
                } else if reaches(source) && is_equal(source.labels()) {
                    return Some(source.fingerprint());
                }
            }
            None
        };

        // A source that matches both sides of the rule does not inhibit an alert that does so too.
        let may_be_of_both = slot.of(index, true).next().is_some() && !applies_to(&rule.source, labels);
        let of_one_side = first(false);
        let of_both_sides = if may_be_of_both { first(true) } else { None };
        let found = of_one_side.into_iter().chain(of_both_sides).min();

        if skipped > SKIPPED_MAX {
            lookup.untidy.push(hash);
        }
        found.map(|source| (source, index))
    }

    /// Hashes the values that `labels` has for the label names in `equals[equal]`. Source alerts are stored in buckets
    /// under this hash, so that a target finds those with equal labels.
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

/// Whether `side`, the source or target matchers of an inhibition rule, applies to an alert with `labels`.
fn applies_to(side: &Matchers, labels: &Labels) -> bool {
    side.matches(labels) && !own::spares(side, labels)
}

#[cfg(test)]
mod tests;
