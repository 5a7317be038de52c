//! The alerts of one group. Most groups hold a few, some a hundred thousand: a list that is sorted on demand, with an
//! index by fingerprint only if it is long.

use std::{mem, sync::Arc};

use crate::{
    alert::{Column, Entry, Fingerprint, FingerprintMap, Lookahead, prefetch, prefetch_labels},
    base::clock::Time,
    pipeline::notify::{due::Fact, mute::Suppression},
    state::nflog::AlertHash,
};

const INDEX_FROM: usize = 24;

/// An alert's state at its group's last flush, for `alertmanager_alerts{state}`. The greatest counts for an alert that
/// is in several groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum AlertState {
    /// Not flushed yet.
    Unprocessed,
    Active,
    /// Inhibited or silenced.
    Suppressed,
}

/// One alert in one group, with what the group remembers of it.
#[derive(Debug)]
pub(super) struct Member {
    pub entry: Arc<Entry>,
    pub hash: AlertHash,
    pub state: AlertState,
    /// Muted at the last flush, by any stage.
    pub muted: bool,
    pub was_acknowledged: bool,
    /// Resolved at the last flush, or when it joined.
    pub seen_resolved: bool,
    /// At the last flush it was restored from disk and not yet posted again.
    pub was_unconfirmed: bool,
    /// The last flush held its expiry.
    pub was_held: bool,
    /// The configuration under which the alert was last routed here.
    pub routed: u64,
}

impl Member {
    pub fn new(entry: Arc<Entry>, routed: u64, now: Time) -> Self {
        let (hash, seen_resolved) = (AlertHash::of(entry.labels()), entry.resolved_at(now));
        Member {
            entry,
            hash,
            state: AlertState::Unprocessed,
            muted: false,
            was_acknowledged: false,
            seen_resolved,
            was_unconfirmed: false,
            was_held: false,
            routed,
        }
    }

    /// Stores what a flush found.
    pub fn note(&mut self, fact: &Fact, suppression: Option<Suppression>) {
        (self.muted, self.was_acknowledged) = (fact.muted, fact.acknowledged_at.is_some());
        self.state = match suppression {
            Some(Suppression::Inhibition | Suppression::Silence) => AlertState::Suppressed,
            // Time intervals mute the group, not the alert.
            Some(Suppression::ActiveTimeInterval | Suppression::MuteTimeInterval) | None => AlertState::Active,
        };
        (self.seen_resolved, self.was_unconfirmed) = (fact.resolved && !fact.held, fact.unconfirmed);
        self.was_held = fact.held;
    }
}

#[derive(Debug, Default)]
pub(super) struct Members {
    list: Vec<Member>,
    index: Option<Box<Index>>,
    /// Members were added since the last sort.
    unsorted: bool,
}

/// Indices into the list.
#[derive(Debug)]
struct Index(FingerprintMap<usize>);

impl Members {
    pub fn len(&self) -> usize {
        self.list.len()
    }

    pub fn is_empty(&self) -> bool {
        self.list.is_empty()
    }

    pub fn iter(&self) -> std::slice::Iter<'_, Member> {
        self.list.iter()
    }

    pub fn iter_mut(&mut self) -> std::slice::IterMut<'_, Member> {
        self.list.iter_mut()
    }

    pub fn get_mut(&mut self, fingerprint: Fingerprint) -> Option<&mut Member> {
        let place = self.place(fingerprint)?;
        self.list.get_mut(place)
    }

    pub fn contains(&self, fingerprint: Fingerprint) -> bool {
        self.place(fingerprint).is_some()
    }

    fn place(&self, fingerprint: Fingerprint) -> Option<usize> {
        match &self.index {
            Some(index) => index.0.get(&fingerprint).copied(),
            None => self.list.iter().position(|member| member.entry.fingerprint() == fingerprint),
        }
    }

    /// Adds an alert that is not in the list.
    pub fn push(&mut self, member: Member) {
        let fingerprint = member.entry.fingerprint();
        if self.list.is_empty() {
            // Many groups never hold more than one.
            self.list.reserve_exact(1);
        }
        self.unsorted = !self.list.is_empty();
        self.list.push(member);
        match &mut self.index {
            Some(index) => {
                index.0.insert(fingerprint, self.list.len() - 1);
            }
            None if self.list.len() >= INDEX_FROM => self.reindex(),
            None => {}
        }
    }

    /// Puts them into the order of notifications: by the labels `job`, then `instance` (alerts that have the label
    /// come first), then by all labels.
    pub fn sort(&mut self) {
        if !mem::take(&mut self.unsorted) {
            return;
        }
        let order = {
            let (mut jobs, mut instances) = (Column::new("job"), Column::new("instance"));
            let entries = Lookahead::new(self.list.iter().map(|member| &*member.entry).collect()).prefetching(|few| {
                prefetch(few.iter().copied());
                prefetch_labels(few.iter().copied());
            });
            let mut keys: Vec<_> = entries
                .enumerate()
                .map(|(place, entry)| {
                    let labels = entry.labels();
                    let (job, instance) = (jobs.get(labels), instances.get(labels));
                    ((job.is_none(), job, instance.is_none(), instance, labels), place)
                })
                .collect();
            // The stable sort is fast on nearly sorted input.
            keys.sort();
            keys.into_iter().map(|(_, place)| place).collect::<Vec<_>>()
        };
        let mut taken: Vec<Option<Member>> = self.list.drain(..).map(Some).collect();
        self.list.extend(order.into_iter().filter_map(|place| taken.get_mut(place).and_then(Option::take)));
        if self.index.is_some() {
            self.reindex();
        }
    }

    /// Keeps the members that `keep` accepts; returns whether any was removed.
    pub fn retain(&mut self, keep: impl FnMut(&Member) -> bool) -> bool {
        let before = self.list.len();
        self.list.retain(keep);
        let changed = self.list.len() < before;
        if changed {
            self.index = None;
            if self.list.len() >= INDEX_FROM {
                self.reindex();
            }
            if self.list.len() * 4 < self.list.capacity() {
                self.list.shrink_to(self.list.len() * 2);
            }
        }
        changed
    }

    fn reindex(&mut self) {
        let places = self.list.iter().enumerate().map(|(place, member)| (member.entry.fingerprint(), place));
        self.index = Some(Box::new(Index(places.collect())));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{alert::Alert, base::clock::Clock};

    fn entry(name: usize) -> Arc<Entry> {
        let now = Clock::system().now();
        Arc::new(Entry::new(Alert {
            labels: [("alertname", name.to_string())].into_iter().collect(),
            annotations: [("", ""); 0].into_iter().collect(),
            generator_url: "".into(),
            starts_at: now,
            ends_at: None,
            updated_at: now,
            timeout: false,
            period: 1,
            accepted_at: now,
            explicit: false,
            zones: Default::default(),
            bounds: None,
        }))
    }

    #[test]
    fn every_member_is_found_whether_the_list_is_indexed_or_not() {
        let entries: Vec<_> = (0..3 * INDEX_FROM).map(entry).collect();
        let mut members = Members::default();
        for (place, entry) in entries.iter().enumerate() {
            members.push(Member::new(entry.clone(), 1, Clock::system().now()));
            assert!(entries.iter().take(place + 1).all(|entry| members.contains(entry.fingerprint())), "{place}");
            assert!(entries.iter().skip(place + 1).all(|entry| !members.contains(entry.fingerprint())), "{place}");
        }
        for keep in [40, 10, 0] {
            members.retain(|member| entries.iter().take(keep).any(|e| Arc::ptr_eq(e, &member.entry)));
            let found = entries.iter().filter(|entry| members.contains(entry.fingerprint())).count();
            assert_eq!((members.len(), found, members.is_empty()), (keep, keep, keep == 0));
        }
    }
    #[test]
    fn readers_get_them_by_job_then_instance_then_the_rest() {
        let named = |pairs: &[(&str, &str)]| Alert { labels: pairs.iter().copied().collect(), ..entry(0).alert() };
        let sorted = [
            named(&[("alertname", "z"), ("instance", "1"), ("job", "a")]),
            named(&[("alertname", "a"), ("instance", "2"), ("job", "a")]),
            named(&[("alertname", "b"), ("instance", "2"), ("job", "a")]),
            named(&[("alertname", "a"), ("job", "a")]),
            named(&[("alertname", "a"), ("instance", "1"), ("job", "b")]),
            named(&[("alertname", "a"), ("instance", "1")]),
            named(&[("alertname", "a")]),
        ];
        let mut members = Members::default();
        for place in [3, 6, 0, 2, 5, 1, 4] {
            members.push(Member::new(Arc::new(Entry::new(sorted[place].clone())), 1, Clock::system().now()));
            members.sort();
            assert!(members.iter().all(|member| members.contains(member.entry.fingerprint())));
        }
        let found: Vec<_> = members.iter().map(|member| member.entry.labels().clone()).collect();
        assert_eq!(found, sorted.map(|alert| alert.labels));
    }
}
