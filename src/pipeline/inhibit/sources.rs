//! Stores the alerts that match the source side of some inhibition rule, so that a lookup quickly finds one that
//! inhibits a target. To keep lookups short, two kinds of sources are stored apart: those that also match their rule's
//! target side, and, if there are many, those that have resolved.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

use chrono::TimeDelta;

use crate::{
    alert::{Entry, Fingerprint},
    base::{clock::Time, shrink::shrink},
};

/// The maximum number of resolved source alerts that a lookup may have to skip. Beyond it, they are moved to
/// [`Slot::inactive`], which lookups do not search.
pub(super) const SKIPPED_MAX: usize = 32;
/// How often source alerts that were set aside as resolved are checked again. An unchanged alert can count as firing
/// again: the clock may be set back, or its expiry may be postponed because this node was down.
const RECHECK_AFTER: TimeDelta = TimeDelta::seconds(1);

#[derive(Debug, Default)]
pub(super) struct Sources {
    /// The sources, grouped by the hash of their values for a rule's `equal` labels.
    pub slots: HashMap<u64, Slot>,
    /// Where each source is stored in `slots`, once for each rule that it matches.
    locations: HashMap<Fingerprint, Vec<SourceLocation>>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct SourceLocation {
    pub rule: usize,
    pub equal: u64,
    /// Whether the source also matches the rule's target side. If so, it cannot inhibit alerts that match both sides.
    pub is_target: bool,
}

/// The sort key of a source alert within its [`Slot`]: the rule's index, whether the alert also matches the rule's
/// target side, and the alert's fingerprint.
type Key = (usize, bool, Fingerprint);

/// A bucket of source alerts that have the same values for one list of `equal` labels.
#[derive(Debug, Default)]
pub(super) struct Slot {
    sources: BTreeMap<Key, Arc<Entry>>,
    /// The sources that had ended at `checked_at`. Lookups do not visit them.
    inactive: BTreeMap<Key, Arc<Entry>>,
    checked_at: Time,
}

impl Slot {
    pub fn len(&self) -> usize {
        self.sources.len()
    }

    /// Returns the index of the first inhibition rule at or after `index` that has a source alert in this bucket.
    /// Sources that were set aside as resolved do not count.
    pub fn rule_from(&self, index: usize) -> Option<usize> {
        self.sources.range((index, false, Fingerprint(0))..).next().map(|((rule, ..), _)| *rule)
    }

    /// Returns this bucket's source alerts for the inhibition rule with index `rule`, sorted by fingerprint. If
    /// `is_target` is set, returns only alerts that also match the rule's target side, and otherwise only alerts that
    /// do not.
    pub fn of(&self, rule: usize, is_target: bool) -> impl Iterator<Item = &Arc<Entry>> {
        let range = (rule, is_target, Fingerprint(0))..=(rule, is_target, Fingerprint(u64::MAX));
        self.sources.range(range).map(|(_, entry)| entry)
    }

    pub fn needs_recheck(&self, now: Time) -> bool {
        // `now` may lie before the last check without a wrong clock: a long listing asks about the time at which it
        // began, while flushes ask about the present.
        !self.inactive.is_empty()
            && (now - self.checked_at > RECHECK_AFTER || self.checked_at - now > RECHECK_AFTER * 60)
    }

    /// Moves the sources that have ended to `inactive`, and moves back those that may fire again.
    pub fn tidy(&mut self, now: Time) {
        let revived: Vec<_> = self.inactive.extract_if(.., |_, entry| entry.may_fire(now)).collect();
        self.inactive.extend(self.sources.extract_if(.., |_, entry| !entry.may_fire(now)));
        self.sources.extend(revived);
        self.checked_at = now;
    }
}

impl Sources {
    pub fn is_empty(&self) -> bool {
        self.locations.is_empty()
    }

    pub fn add(&mut self, entry: &Arc<Entry>, locations: Vec<SourceLocation>) {
        let fingerprint = entry.fingerprint();
        for location in &locations {
            let slot = self.slots.entry(location.equal).or_default();
            let key = location.key(fingerprint);
            slot.inactive.remove(&key);
            slot.sources.insert(key, Arc::clone(entry));
        }
        self.locations.insert(fingerprint, locations);
    }

    pub fn entry(&self, fingerprint: Fingerprint) -> Option<&Arc<Entry>> {
        let location = self.locations.get(&fingerprint)?.first()?;
        self.slots.get(&location.equal)?.sources.get(&location.key(fingerprint))
    }

    pub fn remove(&mut self, fingerprint: Fingerprint) {
        for location in self.locations.remove(&fingerprint).unwrap_or_default() {
            let Some(slot) = self.slots.get_mut(&location.equal) else { continue };
            slot.sources.remove(&location.key(fingerprint));
            slot.inactive.remove(&location.key(fingerprint));
            if slot.sources.is_empty() && slot.inactive.is_empty() {
                self.slots.remove(&location.equal);
            }
        }

        shrink!(self.locations);
        shrink!(self.slots);
    }
}

impl SourceLocation {
    fn key(&self, source: Fingerprint) -> Key {
        (self.rule, self.is_target, source)
    }
}
