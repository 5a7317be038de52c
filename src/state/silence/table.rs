//! All silences of this node, their states, and which alerts they match. Pure: no lock, no clock.
//!
//! States change with time alone. Two sets ordered by start and by end yield the silences whose state has changed since
//! the last call, so counting by state and removing ended silences from the index need no scan.
//!
//! Each silence has a *slot*, a sequence number. For each alert, the matching active and pending silences are cached
//! with the last slot that was tried, so only newer silences have to be matched. A silence gets a new slot if its
//! matchers change or it becomes active again. Start and end are checked at each query.
//!
//! Silences that ended within the last hour have a separate index (`ended`).

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    hint::black_box,
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
};

use chrono::TimeDelta;

use super::{
    ended::Ended,
    index::{Index, IndexKeys, Slot},
    model::{MatcherSets, Silence, SilenceId, fits},
};
use crate::{
    alert::{Fingerprint, FingerprintMap, Labels},
    base::{clock::Time, shrink::shrink},
};

/// If at most this many silences were added since an alert was last checked, each of them is matched against the alert
/// directly. With more, the index is used.
const SCAN_MAX: u64 = 8;

#[derive(Default)]
pub(super) struct SilenceTable {
    records: BTreeMap<Slot, Entry>,
    by_id: HashMap<SilenceId, Slot>,
    last_slot: Slot,
    index: Index,
    /// The silences that had not started when states were last updated (`advanced_to`), as start time and sequence
    /// number.
    pending: BTreeSet<(Time, Slot)>,
    /// The silences that were active when states were last updated (`advanced_to`), as end time and sequence number.
    active: BTreeSet<(Time, Slot)>,
    /// The silences that ended within the last hour, as of the last update of states (`advanced_to`).
    ended: Ended,
    /// A shortcut for [`SilenceTable::lifted`], the search for recently ended silences. Before this Unix time in
    /// milliseconds, the search is sure to find nothing and can be skipped. 0 if no such time is known.
    none_ends_until: Arc<AtomicI64>,
    /// The time for which the silences were last sorted into pending, active and ended. `None` before the first use.
    advanced_to: Option<Time>,
    cached: FingerprintMap<CachedMatches>,
    /// The ids of the silences that renew themselves: acknowledgements (`ACK!`) and recurring silences (`EVERY!`).
    renewable: BTreeSet<SilenceId>,
}

struct Entry {
    silence: Arc<Silence>,
    /// The hashes of label values or prefixes under which the silence is indexed. `None` if it is not in the index,
    /// because it has ended or has invalid matchers.
    keys: Option<IndexKeys>,
}

/// The cached set of silences that match one alert.
struct CachedMatches {
    /// The sequence number of the newest silence that has been matched against the alert. Later queries only have to
    /// try newer silences.
    up_to: Slot,
    slots: Box<[Slot]>,
    /// Whether this alert's cached list of matching silences was read since the last garbage collection. If not, the
    /// next one drops it.
    is_used: bool,
}

/// Counts, for the metrics, how many silences a query compared with an alert, and how many it could skip.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct QueryCost {
    pub scanned: u64,
    pub skipped: u64,
}

/// The number of silences in each state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    pub active: usize,
    pub pending: usize,
    pub expired: usize,
}

impl SilenceTable {
    pub fn len(&self) -> usize {
        self.records.len()
    }

    /// Returns the number of silences in the index, which has the active and pending ones.
    pub fn indexed(&self) -> usize {
        self.index.len()
    }

    pub fn get(&self, id: &str) -> Option<&Arc<Silence>> {
        let slot = self.by_id.get(id)?;
        self.records.get(slot).map(|entry| &entry.silence)
    }

    /// Returns the time for which the silences were last sorted into pending, active and ended. A query for an earlier
    /// time has to sort them all again, which costs as much as loading them.
    pub fn advanced_to(&self) -> Option<Time> {
        self.advanced_to
    }

    /// Iterates over all silences, including those with invalid matchers.
    pub fn all(&self) -> impl ExactSizeIterator<Item = &Arc<Silence>> {
        self.records.values().map(|entry| &entry.silence)
    }

    /// Returns the acknowledgements (`ACK!`) and recurring silences (`EVERY!`) in any state, ordered by id.
    pub fn renewable(&self) -> Vec<Arc<Silence>> {
        self.renewable.iter().filter_map(|id| self.get(id.as_str())).cloned().collect()
    }

    pub fn counts(&mut self, now: Time) -> Counts {
        self.advance(now);

        // Silences that end exactly at `now` are still in `active`, but count as expired.
        let ending = self.active.iter().take_while(|(end, _)| *end <= now).count();
        let active = self.active.len() - ending;
        Counts { active, pending: self.pending.len(), expired: self.records.len() - active - self.pending.len() }
    }

    /// Adds a silence, or replaces the one of the same id.
    pub fn put(&mut self, silence: Arc<Silence>, now: Time) {
        self.advance(now);
        let slot = match self.by_id.get(&silence.id).copied() {
            Some(slot) => self.slot_for_edit(slot, &silence, now),
            None => self.next_slot(),
        };

        self.none_ends_until.store(0, Ordering::Relaxed);
        self.by_id.insert(silence.id.clone(), slot);
        if silence.is_renewable() {
            self.renewable.insert(silence.id.clone());
        } else {
            self.renewable.remove(&silence.id);
        }

        let keys = self.records.remove(&slot).and_then(|entry| entry.keys);
        self.records.insert(slot, Entry { silence, keys });
        self.track_state(slot, now);
    }

    fn next_slot(&mut self) -> Slot {
        self.last_slot += 1;
        self.last_slot
    }

    /// Returns the sequence number for `edited`, the new version of the silence numbered `slot`. The number is new if
    /// the matchers changed or an ended silence is revived, so that alerts are matched against the silence again.
    fn slot_for_edit(&mut self, slot: Slot, edited: &Silence, now: Time) -> Slot {
        self.untrack_state(slot);
        let Some(entry) = self.records.get(&slot) else { return self.next_slot() };
        let returns = entry.keys.is_none() && edited.ends_at >= now;
        if entry.silence.matcher_sets == edited.matcher_sets && !returns {
            return slot;
        }

        self.unindex(slot);
        self.records.remove(&slot);
        self.next_slot()
    }

    /// Files the silence with the sequence number `slot` as pending, active or ended. A pending or active silence is
    /// also added to the index by labels, unless its matchers are invalid.
    fn track_state(&mut self, slot: Slot, now: Time) {
        let Some(entry) = self.records.get_mut(&slot) else { return };
        let silence = &entry.silence;
        if !silence.has_begun(now) {
            self.pending.insert((silence.starts_at, slot));
        } else if now <= silence.ends_at {
            self.active.insert((silence.ends_at, slot));
        } else {
            return self.retire(slot, now);
        }

        if entry.keys.is_none() && silence.is_usable() {
            entry.keys = Some(self.index.insert(slot, silence));
        }
    }

    fn untrack_state(&mut self, slot: Slot) {
        if let Some(entry) = self.records.get(&slot) {
            self.pending.remove(&(entry.silence.starts_at, slot));
            self.active.remove(&(entry.silence.ends_at, slot));
            self.ended.remove(slot, &entry.silence);
        }
    }

    /// Moves a silence that has ended out of the index, and frees its compiled expressions.
    fn retire(&mut self, slot: Slot, now: Time) {
        self.unindex(slot);
        if let Some(entry) = self.records.get(&slot) {
            entry.silence.release();
            self.ended.insert(slot, &entry.silence, now);
        }
    }

    fn unindex(&mut self, slot: Slot) {
        if let Some(keys) = self.records.get_mut(&slot).and_then(|entry| entry.keys.take()) {
            self.index.remove(slot, &keys);
        }
    }

    /// Updates the states of the silences that have started or ended by `now`.
    fn advance(&mut self, now: Time) {
        match self.advanced_to {
            Some(advanced_to) if now < advanced_to => return self.recompute_states(now),
            Some(advanced_to) if now == advanced_to => return,
            _ => self.advanced_to = Some(now),
        }

        while let Some(&(start, slot)) = self.pending.first()
            && start <= now
        {
            self.pending.pop_first();
            if let Some(entry) = self.records.get(&slot) {
                self.active.insert((entry.silence.ends_at, slot));
            }
        }

        while let Some(&(end, slot)) = self.active.first()
            && end < now
        {
            self.active.pop_first();
            self.retire(slot, now);
        }

        self.ended.drop_old(now);
    }

    /// Recomputes states after the clock was set back, since ended silences may be active again.
    fn recompute_states(&mut self, now: Time) {
        self.advanced_to = Some(now);
        self.pending.clear();
        self.active.clear();

        let silences: Vec<Arc<Silence>> = self.all().cloned().collect();
        for silence in silences {
            self.put(silence, now);
        }
    }

    /// The active silences that match an alert.
    pub fn silenced_by(
        &mut self,
        alert: Fingerprint,
        labels: &Labels,
        now: Time,
        cost: &mut QueryCost,
    ) -> Vec<Arc<Silence>> {
        self.advance(now);

        let up_to = self.cached.get(&alert).map_or(0, |cached| cached.up_to);
        if up_to < self.last_slot {
            self.update_cache(alert, labels, up_to, cost);
        }

        let Some(cached) = self.cached.get_mut(&alert) else { return Vec::new() };
        cached.is_used = true;
        let fitting = cached.slots.iter().filter_map(|slot| self.records.get(slot));
        fitting.filter(|entry| entry.silence.silences_at(now)).map(|entry| Arc::clone(&entry.silence)).collect()
    }

    /// Returns the silences that match `labels` and are pending, active or recently ended.
    pub fn matching(&self, labels: &Labels) -> Vec<Arc<Silence>> {
        let mut slots = BTreeSet::new();
        self.candidates(labels, |slot, sets| {
            if fits(sets, labels) {
                slots.insert(slot);
            }
        });
        slots.iter().filter_map(|slot| self.records.get(slot)).map(|entry| Arc::clone(&entry.silence)).collect()
    }

    /// Returns how many silences [`SilenceTable::matching`] has to compare with `labels`.
    pub fn candidate_count(&self, labels: &Labels) -> usize {
        let mut count = 0;
        self.candidates(labels, |_, _| count += 1);
        count
    }

    fn candidates(&self, labels: &Labels, mut each: impl FnMut(Slot, &MatcherSets)) {
        self.index.candidates(labels, 0, &mut each);
        self.ended.candidates(labels, each);
    }

    fn update_cache(&mut self, alert: Fingerprint, labels: &Labels, up_to: Slot, cost: &mut QueryCost) {
        let mut fitting: Vec<Slot> = match self.cached.get(&alert) {
            Some(cached) => cached.slots.iter().copied().filter(|slot| self.is_indexed(*slot)).collect(),
            None => Vec::new(),
        };

        let before = cost.scanned;
        let mut attempt = |slot: Slot, sets: &MatcherSets| {
            cost.scanned += 1;
            if fits(sets, labels) && !fitting.contains(&slot) {
                fitting.push(slot);
            }
        };

        if self.last_slot - up_to <= SCAN_MAX {
            let newer = self.records.range(up_to + 1..).filter(|(_, entry)| entry.keys.is_some());
            for (slot, entry) in newer {
                attempt(*slot, &entry.silence.matcher_sets);
            }
        } else {
            self.index.candidates(labels, up_to, attempt);
        }

        cost.skipped += (self.index.len() as u64).saturating_sub(cost.scanned - before);
        self.cached.insert(alert, CachedMatches { up_to: self.last_slot, slots: fitting.into(), is_used: true });
    }

    /// Returns a shared timestamp with which callers can skip [`SilenceTable::lifted`], the search for recently ended
    /// silences, without taking a lock. Before this Unix time in milliseconds, the search is sure to find nothing. It
    /// is 0 if no such time is known.
    pub fn none_ends_until(&self) -> Arc<AtomicI64> {
        Arc::clone(&self.none_ends_until)
    }

    /// Finds a silence whose end is a reason to notify the alert with `labels` again. The silence must match, have
    /// lasted at least `least`, and have ended within the last hour. It must also have ended after `notified`, when the
    /// alert was last notified. Of several, the one that ended last is returned.
    pub fn lifted(&mut self, labels: &Labels, notified: Time, least: TimeDelta, now: Time) -> Option<&Arc<Silence>> {
        self.advance(now);

        // Silences that end exactly at `now` are still in `active`.
        let mut ending = self.active.iter().take_while(|(end, _)| *end <= now).peekable();
        if self.ended.latest().is_none_or(|end| end <= notified) && ending.peek().is_none() {
            self.note_next_end();
            return None;
        }

        let mut last: Option<&Arc<Silence>> = None;
        let mut attempt = |slot: Slot| {
            let Some(Entry { silence, .. }) = self.records.get(&slot) else { return };
            let is_later = last.is_none_or(|last| (last.ends_at, &last.id) < (silence.ends_at, &silence.id));
            if is_later && silence.kept_quiet(notified, least) && silence.matches(labels) {
                last = Some(silence);
            }
        };

        for (_, slot) in ending {
            attempt(*slot);
        }
        self.ended.candidates(labels, |slot, _| attempt(slot));
        last
    }

    fn note_next_end(&self) {
        if self.ended.is_empty() {
            // A pending silence cannot end before its start.
            let next =
                [&self.active, &self.pending].into_iter().filter_map(|set| set.first()).map(|(time, _)| *time).min();
            let next = next.map_or(i64::MAX, |time| time.timestamp_millis());
            self.none_ends_until.store(next, Ordering::Relaxed);
        }
    }

    fn is_indexed(&self, slot: Slot) -> bool {
        self.records.get(&slot).is_some_and(|entry| entry.keys.is_some())
    }

    /// Prefetches the remembered lists of matching silences for `alerts` into the CPU cache, to speed up the queries
    /// that follow.
    pub fn prefetch(&self, alerts: impl Iterator<Item = Fingerprint>) {
        black_box(alerts.filter_map(|alert| self.cached.get(&alert)).fold(0, |sum, cached| sum ^ cached.up_to));
    }

    /// Forgets which silences match `alert`, to free the memory of that cached result.
    pub fn forget(&mut self, alert: Fingerprint) {
        self.cached.remove(&alert);
        shrink!(self.cached);
    }

    /// Removes the silences that are past their `expires_at`, and returns their ids. Also drops the cached matches that
    /// were not used since the last call.
    pub fn collect_garbage(&mut self, now: Time) -> Vec<SilenceId> {
        self.advance(now);

        // A group or a web page may query an alert after `forget`, which caches its matches again.
        self.cached.retain(|_, cached| std::mem::take(&mut cached.is_used));
        shrink!(self.cached);
        shrink!(self.by_id);

        // Matching an expired silence compiles its expressions again, so free them once more.
        for entry in self.records.values().filter(|entry| entry.keys.is_none()) {
            entry.silence.release();
        }

        self.remove_if(|silence| silence.expires_at <= now)
    }

    pub fn remove_if(&mut self, goes: impl Fn(&Silence) -> bool) -> Vec<SilenceId> {
        let garbage: Vec<Slot> =
            self.records.iter().filter(|(_, entry)| goes(&entry.silence)).map(|(slot, _)| *slot).collect();
        garbage.into_iter().filter_map(|slot| self.remove(slot)).collect()
    }

    fn remove(&mut self, slot: Slot) -> Option<SilenceId> {
        self.untrack_state(slot);
        self.unindex(slot);

        let entry = self.records.remove(&slot)?;
        self.by_id.remove(&entry.silence.id);
        self.renewable.remove(&entry.silence.id);
        Some(entry.silence.id.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cached_matches_that_are_not_queried_are_dropped() {
        let mut table = SilenceTable { last_slot: 1, ..SilenceTable::default() };
        let now = Time::default();
        let labels = Labels::from_pairs([("a", "b")]);
        let ask = |table: &mut SilenceTable, alert| {
            table.silenced_by(Fingerprint(alert), &labels, now, &mut QueryCost::default())
        };

        ask(&mut table, 1);
        ask(&mut table, 2);
        table.collect_garbage(now);
        assert_eq!(table.cached.len(), 2);

        ask(&mut table, 2);
        table.collect_garbage(now);
        assert!(table.cached.keys().eq([&Fingerprint(2)]));
    }
}
