//! The alerts that match the source side of some rule. A lookup passes over few that cannot inhibit: those that match
//! both sides are filed apart, and so are those that have run out, if there are many.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

use chrono::TimeDelta;

use crate::{
    alert::{Entry, Fingerprint},
    base::{clock::Time, shrink::shrink},
};

/// A lookup that passes over more sources that are over has them put aside.
pub(super) const PASSED_MAX: usize = 32;
/// Those are looked at again so often. A grace period, or a clock that is set back, revives one without a change.
const RECHECK_AFTER: TimeDelta = TimeDelta::seconds(1);

#[derive(Debug, Default)]
pub(super) struct Sources {
    /// By the hash of the labels that have to be equal.
    pub slots: HashMap<u64, Slot>,
    /// Where each source is in `slots`.
    places: HashMap<Fingerprint, Vec<Place>>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Place {
    pub rule: usize,
    pub equal: u64,
    /// The source also matches the target side, so it cannot inhibit alerts that match both sides.
    pub is_target: bool,
}

/// The rule, [`Place::is_target`], and the source.
type Key = (usize, bool, Fingerprint);

#[derive(Debug, Default)]
pub(super) struct Slot {
    sources: BTreeMap<Key, Arc<Entry>>,
    /// Over at `checked_at`.
    aside: BTreeMap<Key, Arc<Entry>>,
    checked_at: Time,
}

impl Slot {
    pub fn len(&self) -> usize {
        self.sources.len()
    }

    /// The first rule from this index on that has a source here.
    pub fn rule_from(&self, index: usize) -> Option<usize> {
        self.sources.range((index, false, Fingerprint(0))..).next().map(|((rule, ..), _)| *rule)
    }

    /// In the order of fingerprints.
    pub fn of(&self, rule: usize, is_target: bool) -> impl Iterator<Item = &Arc<Entry>> {
        let range = (rule, is_target, Fingerprint(0))..=(rule, is_target, Fingerprint(u64::MAX));
        self.sources.range(range).map(|(_, entry)| entry)
    }

    pub fn needs_recheck(&self, now: Time) -> bool {
        // `now` may lie before the last check without a wrong clock: a long listing asks about the time at which it
        // began, while flushes ask about the present.
        !self.aside.is_empty() && (now - self.checked_at > RECHECK_AFTER || self.checked_at - now > RECHECK_AFTER * 60)
    }

    pub fn tidy(&mut self, now: Time) {
        let revived: Vec<_> = self.aside.extract_if(.., |_, entry| entry.may_fire(now)).collect();
        self.aside.extend(self.sources.extract_if(.., |_, entry| !entry.may_fire(now)));
        self.sources.extend(revived);
        self.checked_at = now;
    }
}

impl Sources {
    pub fn is_empty(&self) -> bool {
        self.places.is_empty()
    }

    pub fn add(&mut self, entry: &Arc<Entry>, places: Vec<Place>) {
        let fingerprint = entry.fingerprint();
        for place in &places {
            let slot = self.slots.entry(place.equal).or_default();
            let key = place.key(fingerprint);
            slot.aside.remove(&key);
            slot.sources.insert(key, Arc::clone(entry));
        }
        self.places.insert(fingerprint, places);
    }

    pub fn entry(&self, fingerprint: Fingerprint) -> Option<&Arc<Entry>> {
        let place = self.places.get(&fingerprint)?.first()?;
        self.slots.get(&place.equal)?.sources.get(&place.key(fingerprint))
    }

    pub fn remove(&mut self, fingerprint: Fingerprint) {
        for place in self.places.remove(&fingerprint).unwrap_or_default() {
            let Some(slot) = self.slots.get_mut(&place.equal) else { continue };
            slot.sources.remove(&place.key(fingerprint));
            slot.aside.remove(&place.key(fingerprint));
            if slot.sources.is_empty() && slot.aside.is_empty() {
                self.slots.remove(&place.equal);
            }
        }

        shrink!(self.places);
        shrink!(self.slots);
    }
}

impl Place {
    fn key(&self, source: Fingerprint) -> Key {
        (self.rule, self.is_target, source)
    }
}
