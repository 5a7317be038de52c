//! The silences that ended within the last hour, used to notify their alerts again. They have a separate index, so that
//! they do not slow down lookups of active silences.

use std::collections::BTreeMap;

use chrono::TimeDelta;

use super::{
    index::{Index, IndexKeys, Slot},
    model::{MatcherSets, Silence},
};
use crate::{alert::Labels, base::clock::Time};

/// How long the end of a silence remains a reason to notify its alerts again.
pub const END_KEPT_FOR: TimeDelta = TimeDelta::hours(1);

#[derive(Default)]
pub(super) struct Ended {
    index: Index,
    /// The recently ended silences, ordered by their end. Each maps to the hashes under which it is indexed, which are
    /// needed to remove it from the index.
    keys: BTreeMap<(Time, Slot), IndexKeys>,
}

impl Ended {
    pub fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    /// Returns when the most recently ended silence ended, or `None` if there is none.
    pub fn latest(&self) -> Option<Time> {
        self.keys.last_key_value().map(|((end, _), _)| *end)
    }

    /// Adds a silence that has ended, unless it ended too long before `now`.
    pub fn insert(&mut self, slot: Slot, silence: &Silence, now: Time) {
        if silence.is_usable() && silence.ends_at >= now - END_KEPT_FOR {
            let keys = self.index.insert(slot, silence);
            self.keys.insert((silence.ends_at, slot), keys);
        }
    }

    pub fn remove(&mut self, slot: Slot, silence: &Silence) {
        if let Some(keys) = self.keys.remove(&(silence.ends_at, slot)) {
            self.index.remove(slot, &keys);
        }
    }

    /// Drops the silences that ended more than an hour before `now`.
    pub fn drop_old(&mut self, now: Time) {
        while let Some(first) = self.keys.first_entry()
            && first.key().0 < now - END_KEPT_FOR
        {
            let ((_, slot), keys) = first.remove_entry();
            self.index.remove(slot, &keys);
        }
    }

    /// Calls `each` with the sequence number and the matchers of every recently ended silence that may match `labels`.
    /// A silence may be reported more than once.
    pub fn candidates(&self, labels: &Labels, each: impl FnMut(Slot, &MatcherSets)) {
        self.index.candidates(labels, 0, each);
    }
}
