//! The history of silences: each version once, from the records of all nodes and from the silences that are stored.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

use chrono::TimeDelta;

use super::footprint;
use crate::{
    base::clock::Time,
    history::decision_log::Decision,
    state::silence::{Act, Silence, SilenceId, Version},
};

/// Two changes of one kind within this time are the same change, seen before and after an automatic renewal.
const SAME_CHANGE: TimeDelta = TimeDelta::milliseconds(1);

#[derive(Debug, Default)]
pub struct SilenceHistory {
    /// The versions of each silence, oldest first.
    by_id: BTreeMap<SilenceId, Vec<Recorded>>,
    /// Whether records were left out because they did not fit into memory.
    pub is_cut: bool,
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
    /// The end that the silence had after the change, and after all its repetitions.
    pub ends_at: Time,
}

/// Collects the encoded versions, which most nodes have alike, so that each is decoded once.
#[derive(Default)]
pub(super) struct Records {
    seen: HashMap<Box<[u8]>, Seen>,
    pub bytes: usize,
    is_cut: bool,
}

struct Seen {
    count: u64,
    last: Time,
}

impl Records {
    /// Adds `decision`, which is the record of the version `encoded`.
    pub fn add(&mut self, encoded: &[u8], decision: &Decision) {
        let seen = self.seen.entry(encoded.into()).or_insert_with(|| {
            self.bytes += footprint::silence(encoded);
            Seen { count: 0, last: decision.last }
        });
        seen.count = seen.count.max(decision.count);
        seen.last = seen.last.max(decision.last);
    }

    /// Drops the quarter of the records that is furthest from `until`, the end of the period.
    pub fn make_room(&mut self, until: Time) {
        let distance = |seen: &Seen| (seen.last - until).abs();
        let mut distances = Vec::from_iter(self.seen.values().map(distance));
        distances.sort_unstable();

        let limit = distances.get(distances.len() / 4 * 3).copied().unwrap_or_default();
        self.seen.retain(|_, seen| distance(seen) < limit);
        self.bytes = self.seen.keys().map(|encoded| footprint::silence(encoded)).sum();
        self.is_cut = true;
    }

    pub fn finish(self) -> SilenceHistory {
        let mut history = SilenceHistory { is_cut: self.is_cut, ..SilenceHistory::default() };
        for (encoded, Seen { count, last }) in self.seen {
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
    pub(super) fn add_stored(&mut self, silence: Arc<Silence>) {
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

    /// Returns the recorded changes of the silence `id`, oldest first.
    #[must_use]
    pub fn changes(&self, id: &str) -> Vec<Change<'_>> {
        let mut changes: Vec<Change<'_>> = Vec::new();
        for (index, recorded) in self.by_id.get(id).into_iter().flatten().enumerate() {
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
                changes.push(Change { act, recorded, ends_at });
            }
        }
        changes
    }
}
