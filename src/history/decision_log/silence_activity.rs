//! An index of when each silence last muted firing alerts, so that the web UI need not search the log for that.
//!
//! The index is updated when a decision is logged. Repetitions do not update it: their time is taken from
//! [`super::repeats::Runs`] when the index is queried. Activity from before the node's start is read from the files
//! once, in the background.

use std::{
    collections::{HashMap, hash_map::Entry},
    sync::Arc,
};

use prost::Message as _;

use super::{
    model::{Decision, Muted, Status},
    wire::Records,
};
use crate::base::{clock::Time, shrink::shrink};

/// The maximum number of silences in the index, which take about 10 MB. Further silences are not tracked.
const SILENCES_MAX: usize = 100_000;
/// The maximum number of silence ids in one request to a peer.
pub const IDS_MAX: usize = 1_000;

/// A silence, and how many firing alerts it muted at a flush.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Silenced {
    pub id: Arc<str>,
    alerts: u32,
    /// Whether `alerts` is only a lower bound, because the decision does not list all alerts of a large group.
    or_more: bool,
}

/// The last flush at which a silence muted firing alerts. Other alerts of the flushed group may have been notified.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Activity {
    pub at: Time,
    /// The number of alerts that the silence muted in the flushed group.
    pub alerts: u32,
    /// Whether the silence may have muted more alerts than were counted, because the log lists only some alerts of a
    /// large group.
    pub or_more: bool,
}

/// Remembers for each silence when it last muted alerts and how many, according to this node's decision log.
#[derive(Debug, Default)]
pub struct ActivityIndex {
    last: HashMap<Arc<str>, Activity>,
    /// Since when this index has tracked which silences muted alerts. It knows nothing of earlier flushes.
    since: Time,
}

/// One node's answer to a request for when certain silences last muted alerts. `last` has an entry for each requested
/// silence, in the order of the request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeActivity {
    pub last: Vec<Option<Activity>>,
    pub since: Time,
}

/// When silences last muted alerts, combined from the answers of all nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SilenceActivity {
    last: HashMap<Arc<str>, Activity>,
    /// How far back the information on muting by silences is complete on all nodes that answered. A silence may have
    /// muted alerts before this time without that being known. `None` if no node keeps a decision log.
    pub since: Option<Time>,
    /// The names of the nodes that did not answer.
    pub unanswered: Vec<Arc<str>>,
}

/// Returns the silences that muted firing alerts in `decision`.
#[must_use]
pub fn silenced_in(decision: &Decision) -> Vec<Silenced> {
    let mut found: Vec<Silenced> = Vec::new();
    if decision.totals.muted == 0 {
        return found;
    }

    let or_more = decision.omitted() > 0;
    // Resolved alerts are not counted, since for most of them no notification would have been due anyway.
    for alert in decision.alerts.iter().filter(|alert| alert.status == Status::Firing) {
        let Some(Muted::Silences(ids)) = alert.muted.as_deref() else { continue };
        for id in ids {
            match found.iter_mut().find(|known| known.id == *id) {
                Some(known) => known.alerts += 1,
                None => found.push(Silenced { id: Arc::clone(id), alerts: 1, or_more }),
            }
        }
    }

    found
}

impl ActivityIndex {
    /// Returns an empty index that knows nothing of the time before `now`.
    #[must_use]
    pub fn since(now: Time) -> Self {
        ActivityIndex { since: now, ..ActivityIndex::default() }
    }

    /// Records that the silences in `silenced` muted alerts at the time `at`.
    pub fn note(&mut self, silenced: &[Silenced], at: Time) {
        for Silenced { id, alerts, or_more } in silenced {
            self.put(id, Activity { at, alerts: *alerts, or_more: *or_more });
        }
    }

    fn put(&mut self, id: &Arc<str>, last: Activity) {
        let is_full = self.last.len() >= SILENCES_MAX;
        match self.last.entry(Arc::clone(id)) {
            Entry::Occupied(mut known) => {
                known.get_mut().keep_newer(last);
            }
            Entry::Vacant(vacant) if !is_full => {
                vacant.insert(last);
            }
            Entry::Vacant(_) => {}
        }
    }

    /// Updates the index from `records`, one file of the decision log. Files must be added newest first. `repeats`
    /// carries the last times of repeated decisions from newer files to older ones, and this call adds to it.
    pub fn read(&mut self, records: &Records, repeats: &mut HashMap<u64, Time>) {
        for repeat in &records.repeats {
            let last = repeats.entry(repeat.id).or_insert(repeat.last);
            *last = repeat.last.max(*last);
        }

        for message in records.messages() {
            let mut silenced: Vec<(&str, u32)> = Vec::new();
            for (id, alerts) in message.silenced() {
                match silenced.iter_mut().find(|(known, _)| *known == id) {
                    Some((_, count)) => *count = count.saturating_add(alerts),
                    None => silenced.push((id, alerts)),
                }
            }

            let repeated = repeats.get(&message.id).copied();
            let at = repeated.map_or(message.last(), |last| last.max(message.last()));
            for (id, alerts) in silenced {
                self.put(&id.into(), Activity { at, alerts, or_more: message.has_more() });
            }
        }
    }

    /// Extends the period that the index covers back to `began`, the start of the oldest file. Call this after all
    /// files have been read.
    pub fn reaches_back(&mut self, began: Option<Time>) {
        if let Some(began) = began {
            self.since = self.since.min(began);
        }
    }

    /// Forgets the silences that last muted alerts before `oldest`.
    pub fn forget_before(&mut self, oldest: Time) {
        self.last.retain(|_, last| last.at >= oldest);
        shrink!(self.last);
        self.since = self.since.max(oldest);
    }

    #[must_use]
    pub fn known(&self, ids: &[Arc<str>]) -> NodeActivity {
        NodeActivity { last: ids.iter().map(|id| self.last.get(id).copied()).collect(), since: self.since }
    }
}

impl Activity {
    fn keep_newer(&mut self, other: Activity) {
        if (other.at, other.alerts) > (self.at, self.alerts) {
            *self = other;
        }
    }
}

impl SilenceActivity {
    /// Starts to combine the nodes' answers on when the silences `ids` last muted alerts, beginning with this node's
    /// answer `own`. `own` is `None` if this node's decision log is off.
    #[must_use]
    pub fn of(own: Option<NodeActivity>, ids: &[Arc<str>]) -> Self {
        let mut all = SilenceActivity::default();
        all.take(own, ids);
        all
    }

    /// Merges in what the peer `node` says about when the silences `ids` last muted alerts. `answer` is `None` if the
    /// peer did not answer, and `Some(None)` if its decision log is off.
    pub fn add(&mut self, node: &Arc<str>, answer: Option<Option<NodeActivity>>, ids: &[Arc<str>]) {
        match answer {
            Some(known) => self.take(known, ids),
            None if self.unanswered.contains(node) => {}
            None => self.unanswered.push(Arc::clone(node)),
        }
    }

    fn take(&mut self, known: Option<NodeActivity>, ids: &[Arc<str>]) {
        let Some(known) = known else { return };

        self.since = self.since.max(Some(known.since));
        for (id, last) in ids.iter().zip(known.last) {
            let Some(last) = last else { continue };
            self.last.entry(Arc::clone(id)).or_insert(last).keep_newer(last);
        }
    }

    #[must_use]
    pub fn get(&self, id: &str) -> Option<Activity> {
        self.last.get(id).copied()
    }
}

#[derive(Clone, PartialEq, prost::Message)]
struct QuestionMessage {
    #[prost(string, repeated, tag = "1")]
    ids: Vec<String>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct AnswerMessage {
    #[prost(bool, tag = "1")]
    off: bool,
    /// The answering node has tracked which silences muted alerts since this time, in microseconds since 1970.
    #[prost(sint64, tag = "2")]
    since: i64,
    /// When each requested silence last muted alerts. Silences that are not known to have muted any are left out.
    #[prost(message, repeated, tag = "3")]
    last: Vec<ActivityMessage>,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
struct ActivityMessage {
    /// The silence's index in the request, from 0.
    #[prost(uint32, tag = "1")]
    index: u32,
    #[prost(sint64, tag = "2")]
    at: i64,
    #[prost(uint32, tag = "3")]
    alerts: u32,
    #[prost(bool, tag = "4")]
    or_more: bool,
}

pub fn write_question(ids: &[Arc<str>]) -> Vec<u8> {
    QuestionMessage { ids: ids.iter().map(|id| (**id).to_owned()).collect() }.encode_to_vec()
}

/// Decodes the silence ids in a peer's request. Returns `None` if the request is invalid or has too many ids.
pub fn read_question(bytes: &[u8]) -> Option<Vec<Arc<str>>> {
    let message = QuestionMessage::decode(bytes).ok()?;
    if message.ids.len() > IDS_MAX {
        return None;
    }

    Some(message.ids.iter().map(|id| id.as_str().into()).collect())
}

/// Encodes `known`, which says when the requested silences last muted alerts, as the answer to a peer. `known` is
/// `None` if this node's decision log is off.
pub fn write_answer(known: Option<&NodeActivity>) -> Vec<u8> {
    let Some(known) = known else {
        return AnswerMessage { off: true, ..AnswerMessage::default() }.encode_to_vec();
    };

    let last = known.last.iter().zip(0..).filter_map(|(last, index)| {
        let Activity { at, alerts, or_more } = (*last)?;
        Some(ActivityMessage { index, at: at.timestamp_micros(), alerts, or_more })
    });
    AnswerMessage { off: false, since: known.since.timestamp_micros(), last: last.collect() }.encode_to_vec()
}

/// Decodes a peer's answer about `ids`. Returns `None` if it is invalid, and `Some(None)` if the peer's log is off.
#[allow(clippy::option_option, reason = "two things that may be missing")]
pub fn read_answer(bytes: &[u8], ids: &[Arc<str>]) -> Option<Option<NodeActivity>> {
    let message = AnswerMessage::decode(bytes).ok()?;
    if message.off {
        return Some(None);
    }

    let mut last = vec![None; ids.len()];
    for ActivityMessage { index, at, alerts, or_more } in message.last {
        if let Some(slot) = usize::try_from(index).ok().and_then(|index| last.get_mut(index)) {
            *slot = Time::from_timestamp_micros(at).map(|at| Activity { at, alerts, or_more });
        }
    }

    Some(Some(NodeActivity { last, since: Time::from_timestamp_micros(message.since)? }))
}
