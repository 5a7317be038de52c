//! The silences that ended within the last hour, used to notify their alerts again. They have a separate index, so that
//! they do not slow down lookups of active silences.

use std::collections::BTreeMap;

use chrono::TimeDelta;

use super::{
    index::{Index, Places, Slot},
    model::Silence,
};
use crate::{alert::Labels, base::clock::Time};

/// How long the end of a silence remains a reason to notify its alerts again.
pub const END_KEPT_FOR: TimeDelta = TimeDelta::hours(1);

#[derive(Default)]
pub(super) struct Ended {
    index: Index,
    /// The index keys of each silence, ordered by its end.
    places: BTreeMap<(Time, Slot), Places>,
}

impl Ended {
    pub fn is_empty(&self) -> bool {
        self.places.is_empty()
    }

    /// Returns when the most recently ended silence ended, or `None` if there is none.
    pub fn latest(&self) -> Option<Time> {
        self.places.last_key_value().map(|((end, _), _)| *end)
    }

    /// Adds a silence that has ended, unless it ended too long before `now`.
    pub fn insert(&mut self, slot: Slot, silence: &Silence, now: Time) {
        if silence.is_usable() && silence.ends_at >= now - END_KEPT_FOR {
            let places = self.index.insert(slot, silence);
            self.places.insert((silence.ends_at, slot), places);
        }
    }

    pub fn remove(&mut self, slot: Slot, silence: &Silence) {
        if let Some(places) = self.places.remove(&(silence.ends_at, slot)) {
            self.index.remove(slot, &places);
        }
    }

    /// Drops the silences that ended more than an hour before `now`.
    pub fn drop_old(&mut self, now: Time) {
        while let Some(first) = self.places.first_entry()
            && first.key().0 < now - END_KEPT_FOR
        {
            let ((_, slot), places) = first.remove_entry();
            self.index.remove(slot, &places);
        }
    }

    /// Visits the silences that may match these labels, possibly more than once.
    pub fn candidates(&self, labels: &Labels, mut each: impl FnMut(Slot)) {
        self.index.candidates(labels, 0, |slot, _| each(slot));
    }
}
