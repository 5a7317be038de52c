//! The history of silences: each version once, from the records of all nodes and from the silences that are stored.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, HashMap, HashSet},
    sync::Arc,
};

use chrono::TimeDelta;

use super::{AlertTimeline, Gap, MergedHistory, footprint};
use crate::{
    alert::FingerprintMap,
    base::clock::Time,
    history::decision_log::{Muted, SilenceRecord},
    state::silence::{self, Act, END_KEPT_FOR, Silence, SilenceId, Version},
};

/// Two changes of one kind within this time are the same change, seen before and after an automatic renewal.
const SAME_CHANGE: TimeDelta = TimeDelta::milliseconds(1);

#[derive(Debug, Default)]
pub struct SilenceHistory {
    /// The versions of each silence, oldest first.
    by_id: BTreeMap<SilenceId, Vec<Recorded>>,
    /// The silences that somebody has ended, by the time of that. `None` stands for several.
    ended_at: HashMap<Time, Option<SilenceId>>,
}

/// A version of a silence, and how often the change that made it was repeated.
#[derive(Clone, Debug)]
pub struct Recorded {
    pub version: Version,
    /// How many extensions in a row this version stands for. 1 for any other version.
    pub count: u64,
    /// The time of the last of those extensions, or else of the version.
    pub last: Time,
}

/// A change of a silence, by a person or a program.
#[derive(Clone, Copy)]
pub struct Change<'a> {
    pub act: Act,
    pub recorded: &'a Recorded,
    pub before: Option<&'a Version>,
    /// The end that the silence had after the change, and after all its repetitions.
    pub ends_at: Time,
}

/// Collects the encoded versions, which most nodes have alike, so that each is decoded once.
pub(super) struct Records {
    seen: HashMap<Box<[u8]>, Seen>,
    pub bytes: usize,
    bytes_max: usize,
    /// Whether records were left out because they did not fit into memory.
    pub is_cut: bool,
}

struct Seen {
    count: u64,
    last: Time,
    /// Whether the version was found to concern the history's alerts.
    is_concerned: bool,
}

impl Records {
    /// The records get a quarter of `bytes_max`, the memory of the whole history.
    pub fn within(bytes_max: usize) -> Self {
        Records { seen: HashMap::new(), bytes: 0, bytes_max: bytes_max / 4, is_cut: false }
    }

    /// Adds `record`. `until` is the end of the period. If memory is short, the versions that
    /// do not concern the alerts of `history` are dropped first.
    pub fn add(&mut self, record: &SilenceRecord, until: Time, history: Option<&MergedHistory>) {
        let encoded = &record.version;
        let seen = self.seen.entry(encoded.clone()).or_insert_with(|| {
            self.bytes += footprint::silence(encoded);
            Seen { count: 0, last: record.last, is_concerned: false }
        });
        seen.count = seen.count.max(record.count);
        seen.last = seen.last.max(record.last);

        if self.bytes > self.bytes_max {
            if let Some(history) = history {
                self.keep_concerned(history);
            }
            if self.bytes > self.bytes_max / 8 * 7 {
                self.drop_furthest(until);
            }
        }
    }

    fn keep_concerned(&mut self, history: &MergedHistory) {
        let unchecked = self.seen.iter_mut().filter(|(_, seen)| !seen.is_concerned);
        let (versions, unchecked): (Vec<_>, Vec<_>) =
            unchecked.filter_map(|(encoded, seen)| Some((Version::decode(encoded)?, seen))).unzip();

        // A version may have other times than the silence had in the end.
        let concerned = history.are_concerned(&Vec::from_iter(&versions), |_, _| true);
        for (seen, is_concerned) in unchecked.into_iter().zip(concerned) {
            seen.is_concerned = is_concerned;
        }
        self.keep(|seen| seen.is_concerned);
    }

    fn keep(&mut self, is_kept: impl Fn(&Seen) -> bool) {
        self.seen.retain(|_, seen| is_kept(seen));
        self.bytes = self.seen.keys().map(|encoded| footprint::silence(encoded)).sum();
    }

    /// Drops the quarter of the records that is furthest from `until`, the end of the period.
    fn drop_furthest(&mut self, until: Time) {
        let distance = |seen: &Seen| (seen.last - until).abs();
        let mut distances = Vec::from_iter(self.seen.values().map(distance));
        distances.sort_unstable();

        let limit = distances.get(distances.len() / 4 * 3).copied().unwrap_or_default();
        self.keep(|seen| distance(seen) < limit);
        self.is_cut = true;
    }

    pub fn finish(self) -> SilenceHistory {
        let mut history = SilenceHistory::default();
        for (encoded, Seen { count, last, .. }) in self.seen {
            let Some(version) = Version::decode(&encoded) else { continue };
            let last = if count > 1 { last } else { version.silence.updated_at };
            history.versions_mut(&version.silence.id).push(Recorded { version, count, last });
        }

        for versions in history.by_id.values_mut() {
            // A node that has missed a version may take an edit for the creation, or an extension for an edit.
            let doubt = |act| match act {
                Some(Act::Ended | Act::Extended) => 0,
                Some(Act::Edited) => 1,
                Some(Act::Created) => 2,
                None => 3,
            };
            versions.sort_by_key(|it| (it.at(), doubt(it.version.act), Reverse(it.count)));
            versions.dedup_by_key(|it| it.at());

            if let Some(ended) = versions.last().filter(|last| last.version.act == Some(Act::Ended)) {
                let id = ended.version.silence.id.clone();
                history.ended_at.entry(ended.at()).and_modify(|known| *known = None).or_insert(Some(id));
            }
        }
        history
    }
}

impl Recorded {
    #[must_use]
    pub fn at(&self) -> Time {
        self.version.silence.updated_at
    }
}

impl SilenceHistory {
    fn versions_mut(&mut self, id: &SilenceId) -> &mut Vec<Recorded> {
        self.by_id.entry(id.clone()).or_insert_with(|| Vec::with_capacity(1))
    }

    /// Adds a silence that this node has stored. It replaces the record of the same version, which may be cut.
    fn add_stored(&mut self, silence: Arc<Silence>) {
        let last = silence.updated_at;
        let versions = self.versions_mut(&silence.id);
        let mut version = Version::of(silence);

        match versions.binary_search_by_key(&last, Recorded::at) {
            Ok(index) => {
                version.act = versions[index].version.act;
                versions[index].version = version;
            }
            Err(index) => versions.insert(index, Recorded { version, count: 1, last }),
        }
    }

    /// Returns the last version of each silence, in the order of the ids.
    pub fn latest(&self) -> impl Iterator<Item = &Version> {
        self.by_id.values().filter_map(|versions| Some(&versions.last()?.version))
    }

    /// Returns the silence `id` as it was at the time `at`, or its first known version if that is younger.
    #[must_use]
    pub fn at(&self, id: &str, at: Time) -> Option<&Version> {
        let versions = self.by_id.get(id)?;
        let known = versions.partition_point(|it| it.at() - at <= SAME_CHANGE);
        Some(&versions.get(known.saturating_sub(1))?.version)
    }

    /// Returns the silence that was ended by the request that made `version`. An edit of matchers does that, and gives
    /// both the same time.
    #[must_use]
    pub fn replaced_by(&self, version: &Version) -> Option<&Version> {
        let id = self.ended_at.get(&version.silence.updated_at)?.as_ref().filter(|id| **id != version.silence.id)?;
        Some(&self.by_id.get(id)?.last()?.version)
    }

    /// Returns the recorded changes of the silence `id`, oldest first.
    #[must_use]
    pub fn changes(&self, id: &str) -> Vec<Change<'_>> {
        let mut changes: Vec<Change<'_>> = Vec::new();
        let versions = self.by_id.get(id).map(Vec::as_slice).unwrap_or_default();
        for (index, recorded) in versions.iter().enumerate() {
            let ends_at = recorded.version.silence.ends_at;
            let act = recorded.version.act.filter(|act| *act != Act::Created || index == 0);

            // After a restart, a node records an extension that the other nodes only count.
            let covers = |last: &&mut Change<'_>| {
                recorded.at() - last.recorded.last <= SAME_CHANGE && act.is_none_or(|act| act == last.act)
            };
            if let Some(last) = changes.last_mut().filter(covers) {
                if last.recorded.count > 1 {
                    last.ends_at = ends_at;
                }
            } else if let Some(act) = act {
                changes.push(Change { act, recorded, before: versions[..index].last().map(|it| &it.version), ends_at });
            }
        }
        changes
    }
}

impl MergedHistory {
    /// Adds those of this node's `stored` silences that may have concerned the history's alerts. They have the
    /// automatic renewals, which are not recorded, and may be older than the records.
    pub fn add_stored_silences(&mut self, stored: Vec<Arc<Silence>>) {
        let starts = self.alerts.values().filter_map(|timeline| Some(timeline.firings.first()?.start));
        let from = starts.fold(self.from, Time::min);

        for silence in stored {
            if silence.is_usable() && from - silence.ends_at <= END_KEPT_FOR {
                self.silences.add_stored(silence);
            }
        }
    }

    /// Like [`SilenceHistory::at`], but returns no younger version if that of the time may have been dropped.
    #[must_use]
    pub fn silence_at(&self, id: &str, at: Time) -> Option<&Version> {
        let is_whole = !self.gaps.iter().any(Gap::is_of_silences);
        self.silences.at(id, at).filter(|version| is_whole || version.silence.updated_at - at <= SAME_CHANGE)
    }

    /// Returns for each alert the acknowledgements among `silences` that covered one of its firings, oldest first.
    pub(super) fn acknowledgements<'s>(
        &self,
        silences: impl Iterator<Item = &'s Silence>,
    ) -> FingerprintMap<Vec<&'s Silence>> {
        let all = Vec::from_iter(silences.filter(|silence| silence.acknowledgement().is_some()));
        let alerts = self.alerts.iter().map(|(alert, timeline)| (&timeline.labels, (*alert, timeline)));

        let mut found = FingerprintMap::<Vec<&Silence>>::default();
        silence::candidates(&all, &alerts, |index, labels, (alert, timeline)| {
            let silence = all[index];
            let firing = timeline.firing_at(silence.ends_at);
            if firing.is_some_and(|it| it.start <= silence.ends_at && silence.starts_at <= it.until(Time::MAX_UTC))
                && silence.matches(labels)
            {
                found.entry(*alert).or_default().push(silence);
            }
        });

        for of_alert in found.values_mut() {
            of_alert.sort_by_key(|silence| (silence.starts_at, &silence.id));
            of_alert.dedup_by_key(|silence| &silence.id);
        }
        found
    }

    /// Returns the ids of the acknowledgements among `latest` that ended while a newer one by somebody else covered
    /// one of their alerts.
    pub(super) fn taken_over<'s>(&self, latest: &[&'s Version]) -> HashSet<&'s str> {
        let mut ids = HashSet::new();
        for of_alert in self.acknowledgements(latest.iter().map(|version| &*version.silence)).values() {
            for old in of_alert {
                let later = &of_alert[of_alert.partition_point(|other| other.starts_at < old.starts_at)..];
                let mut during = later.iter().take_while(|other| other.starts_at <= old.ends_at);
                if during.any(|other| old.ends_at < other.ends_at && other.created_by != old.created_by) {
                    ids.insert(old.id.as_str());
                }
            }
        }
        ids
    }

    /// Returns the last version of each silence that muted an alert, or that matched one while it fired.
    pub(super) fn concerned_silences(&self) -> Vec<&Version> {
        let latest = Vec::from_iter(self.silences.latest());
        let concerned = self.are_concerned(&latest, |timeline, silence| {
            timeline.firing_at(silence.ends_at).is_some_and(|firing| firing.meets(silence, self.until))
        });
        latest
            .into_iter()
            .zip(concerned)
            .filter_map(|(version, is_concerned)| is_concerned.then_some(version))
            .collect()
    }

    /// Returns for each of `versions` whether a decision names its silence, or it matches an alert for which it `counts`.
    fn are_concerned(
        &self,
        versions: &[&Version],
        counts: impl Fn(&AlertTimeline, &Silence) -> bool + Copy,
    ) -> Vec<bool> {
        let mut named: HashSet<&str> =
            self.notifications.iter().filter_map(|sent| sent.silence_ended.as_deref()).collect();
        for mute in self.alerts.values().flat_map(|timeline| &timeline.mutes) {
            if let Muted::Silences(ids) = &*mute.by {
                named.extend(ids.iter().map(|id| &**id));
            }
        }

        let is_named = |version: &Version| named.contains(version.silence.id.as_str());
        let others = Vec::from_iter(versions.iter().filter(|it| !is_named(it)).map(|version| &*version.silence));
        let alerts = self.alerts.values().map(|it| (&it.labels, move |silence: &Silence| counts(it, silence)));
        let mut matched = silence::matching(&others, &alerts).into_iter();
        versions.iter().map(|version| is_named(version) || matched.next() == Some(true)).collect()
    }
}
