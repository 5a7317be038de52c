//! The protobuf encoding of decisions, on disk and between nodes.
//!
//! A label set or a group is written once per file, or once per answer to a peer. A list of label names, which several
//! label sets share, is written once per block. Decisions refer to all of these by hash, so a reader needs the whole
//! file. Unknown fields are ignored, so that older and newer nodes can read each other's decisions.

use std::{cell::RefCell, collections::HashMap, mem, sync::Arc, time::Duration};

use bytes::Bytes;
use prost::{Message as _, encoding};

use super::{
    dictionary::Written,
    label_bytes::{self, LABELS_BYTES_MAX, Pairs},
    model::{Alert, Attempt, Claim, Decision, Group, Logged, Muted, Outcome, Phase, Slot, Status, Totals, Why},
    repeats::Repeat,
};
use crate::{
    alert::{Fingerprint, FingerprintMap, Interner, Labels, sort_pairs, value_in},
    base::clock::Time,
};

/// The maximum length in bytes of an error message, a receiver name or a route name in the log. Longer ones are
/// truncated.
const TEXT_BYTES_MAX: usize = 2 << 10;
/// The maximum number of silence ids or time interval names that are logged as the reason for muting an alert.
const NAMES_MAX: usize = 16;
const NAME_BYTES_MAX: usize = 256;
/// The maximum total size in bytes of the label sets in one block, the checksummed unit of a log file. Beyond it,
/// alerts are written without their labels.
const SETS_BYTES_MAX: usize = 2 << 20;

/// The protobuf field number of the node name in a [`Block`]. The constants below are the numbers of its other fields.
const NODE: u32 = 1;
const LABELS: u32 = 2;
const GROUPS: u32 = 3;
const DECISIONS: u32 = 4;
const REPEATS: u32 = 5;
const NAMES: u32 = 6;

/// The protobuf message that holds a batch of decisions, with the labels and groups that they refer to. A log file, or
/// an answer to a peer, is a sequence of such blocks. [`Dictionary`] writes them field by field.
///
/// Groups and decisions are decoded only when they are needed, because a fully decoded file takes six times its size.
#[derive(Clone, PartialEq, prost::Message)]
struct Block {
    /// The name of the node that made the decisions.
    #[prost(string, tag = "1")]
    node: String,
    #[prost(message, repeated, tag = "2")]
    labels: Vec<LabelsMessage>,
    #[prost(bytes = "bytes", repeated, tag = "3")]
    groups: Vec<Bytes>,
    #[prost(bytes = "bytes", repeated, tag = "4")]
    decisions: Vec<Bytes>,
    #[prost(message, repeated, tag = "5")]
    repeats: Vec<RepeatMessage>,
    #[prost(message, repeated, tag = "6")]
    names: Vec<NamesMessage>,
}

/// A view of a [`Block`] that decodes only its decisions.
#[derive(Clone, PartialEq, prost::Message)]
struct BlockDecisions {
    #[prost(message, repeated, tag = "4")]
    decisions: Vec<DecisionMessage>,
}

/// A view of a [`GroupMessage`] that decodes only the hash by which decisions refer to the group.
#[derive(Clone, Copy, PartialEq, prost::Message)]
struct GroupNumber {
    #[prost(fixed64, tag = "1")]
    number: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
struct LabelsMessage {
    #[prost(fixed64, tag = "1")]
    fingerprint: u64,
    /// The hash that identifies this label set's list of names. The names themselves are stored in a [`NamesMessage`].
    #[prost(fixed64, tag = "3")]
    names: u64,
    /// The label values, in the format of [`Labels::values_text`].
    #[prost(bytes = "bytes", tag = "4")]
    values: Bytes,
}

/// A list of label names that several label sets share. They refer to it by its hash, `number`.
#[derive(Clone, PartialEq, prost::Message)]
struct NamesMessage {
    #[prost(fixed64, tag = "1")]
    number: u64,
    #[prost(string, repeated, tag = "2")]
    names: Vec<String>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct GroupMessage {
    #[prost(fixed64, tag = "1")]
    number: u64,
    #[prost(string, tag = "2")]
    key: String,
    #[prost(string, tag = "3")]
    receiver: String,
    #[prost(string, tag = "4")]
    route: String,
    #[prost(bytes = "vec", tag = "5")]
    labels: Vec<u8>,
}

/// The encoded form of a [`Decision`]. Times are in microseconds: `at` since 1970, and the others relative to `at`.
#[derive(Clone, PartialEq, prost::Message)]
pub struct DecisionMessage {
    #[prost(uint64, tag = "1")]
    pub id: u64,
    #[prost(sint64, tag = "2")]
    at: i64,
    #[prost(sint64, tag = "3")]
    last: i64,
    /// The number of repetitions, not counting the first decision.
    #[prost(uint64, tag = "4")]
    repeated: u64,
    #[prost(uint32, tag = "5")]
    outcome: u32,
    #[prost(uint32, tag = "6")]
    why: u32,
    #[prost(fixed64, tag = "7")]
    group: u64,
    #[prost(string, tag = "8")]
    kind: String,
    #[prost(uint32, tag = "9")]
    index: u32,
    #[prost(sint64, optional, tag = "10")]
    tick: Option<i64>,
    #[prost(sint64, optional, tag = "11")]
    until: Option<i64>,
    #[prost(message, repeated, tag = "12")]
    alerts: Vec<AlertMessage>,
    /// The distinct reasons for which alerts were muted. Each muted alert refers to one by its index.
    #[prost(message, repeated, tag = "13")]
    muted_by: Vec<MutedMessage>,
    #[prost(uint32, tag = "14")]
    firing: u32,
    #[prost(uint32, tag = "15")]
    resolved: u32,
    #[prost(uint32, tag = "16")]
    muted: u32,
    #[prost(string, optional, tag = "17")]
    holder: Option<String>,
    #[prost(uint32, tag = "18")]
    phase: u32,
    #[prost(string, repeated, tag = "19")]
    order: Vec<String>,
    #[prost(message, optional, tag = "20")]
    attempt: Option<AttemptMessage>,
    #[prost(uint64, optional, tag = "21")]
    notifications: Option<u64>,
    #[prost(sint64, tag = "22")]
    logged: i64,
    #[prost(string, optional, tag = "23")]
    silence_ended: Option<String>,
    #[prost(bytes = "vec", optional, tag = "24")]
    silence: Option<Vec<u8>>,
}

/// The value of [`DecisionMessage::outcome`] in the record of a silence. It is no index in [`Outcome::ALL`], so that
/// releases without such records skip them.
const OF_SILENCE: u32 = 100;

#[derive(Clone, Copy, PartialEq, prost::Message)]
struct AlertMessage {
    #[prost(fixed64, tag = "1")]
    fingerprint: u64,
    /// A combination of the bits [`RESOLVED`], [`NOTIFIED`], [`CUT`] and [`BRIEF`]. Readers ignore bits that they do
    /// not know.
    #[prost(uint32, tag = "2")]
    flags: u32,
    /// Why the alert is muted, as a 1-based index into the decision's list of reasons, [`DecisionMessage::muted_by`].
    /// It is 0 if the alert is not muted.
    #[prost(uint32, tag = "3")]
    muted_by: u32,
    /// How many whole seconds before the decision the alert began to fire.
    #[prost(sint64, optional, tag = "4")]
    started: Option<i64>,
    #[prost(sint64, optional, tag = "5")]
    ended: Option<i64>,
}

const RESOLVED: u32 = 1;
const NOTIFIED: u32 = 2;
const CUT: u32 = 4;
/// The alert ended after its start, but within the same second. Whole seconds alone would show an end without a firing.
const BRIEF: u32 = 8;

/// The value of [`MutedMessage::stage`] for an alert that silences mute. The constants below stand for the other ways
/// of muting.
const SILENCES: u32 = 1;
const INHIBITED: u32 = 2;
const MUTE_INTERVALS: u32 = 3;
const OUTSIDE_ACTIVE_INTERVALS: u32 = 4;

#[derive(Clone, PartialEq, prost::Message)]
struct MutedMessage {
    #[prost(uint32, tag = "1")]
    stage: u32,
    #[prost(string, repeated, tag = "2")]
    names: Vec<String>,
    #[prost(fixed64, tag = "3")]
    source: u64,
    #[prost(uint32, tag = "4")]
    rule: u32,
}

#[derive(Clone, PartialEq, prost::Message)]
struct AttemptMessage {
    #[prost(uint32, tag = "1")]
    number: u32,
    #[prost(sint64, tag = "2")]
    requested_at: i64,
    #[prost(uint64, tag = "3")]
    took: u64,
    #[prost(string, optional, tag = "4")]
    error: Option<String>,
    #[prost(string, optional, tag = "5")]
    kind: Option<String>,
    #[prost(bool, tag = "6")]
    handed_over: bool,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
struct RepeatMessage {
    #[prost(uint64, tag = "1")]
    id: u64,
    #[prost(uint64, tag = "2")]
    count: u64,
    #[prost(sint64, tag = "3")]
    last: i64,
}

/// Encodes decisions for a log file or for an answer to a peer. It remembers which label sets and groups it has already
/// written there, so as not to repeat them.
#[derive(Debug, Default)]
pub struct Dictionary {
    written: Written,
    /// The size in bytes of the label sets in the current block.
    sets_bytes: usize,
    /// A message that is reused for each decision, to save allocations.
    message: DecisionMessage,
    scratch: Vec<u8>,
}

impl Dictionary {
    pub fn clear(&mut self) {
        self.written.clear();
    }

    pub fn forget_ended_groups(&mut self) {
        self.written.forget_ended_groups();
    }

    /// Begins a [`Block`] of the decisions of `node` in `out`. The other methods append to this block.
    pub fn begin(&mut self, out: &mut Vec<u8>, node: &str) {
        self.sets_bytes = 0;
        self.written.clear_names();
        encoding::string::encode(NODE, &node.to_owned(), out);
    }

    pub fn write_repeat(out: &mut Vec<u8>, repeat: Repeat) {
        let repeat = RepeatMessage { id: repeat.id, count: repeat.count, last: micros(repeat.last) };
        encoding::message::encode(REPEATS, &repeat, out);
    }

    /// Appends `decision` to `out`, together with any of its label sets and its group that were not written before.
    pub fn write_decision(&mut self, out: &mut Vec<u8>, decision: &Decision) {
        let mut message = mem::take(&mut self.message);
        message.fill(decision);
        message.group = if decision.silence.is_some() { 0 } else { self.write_group(out, decision) };

        let mut before: Option<(&Arc<Muted>, u32)> = None;
        for alert in &decision.alerts {
            self.write_labels(out, alert.fingerprint, alert.labels.as_ref());
            let muted_by = match (&alert.muted, before) {
                (None, _) => 0,
                (Some(muted), Some((same, index))) if Arc::ptr_eq(muted, same) || muted == same => index,
                (Some(muted), _) => {
                    let index = self.write_muted(out, &mut message.muted_by, muted);
                    before = Some((muted, index));
                    index
                }
            };

            let resolved = if alert.status == Status::Resolved { RESOLVED } else { 0 };
            let notified = if alert.notified { NOTIFIED } else { 0 };
            let cut = if decision.cut.contains(&alert.fingerprint) { CUT } else { 0 };
            let is_brief = |(start, end): (Time, Time)| start < end && start.timestamp() == end.timestamp();
            let brief = if alert.starts_at.zip(alert.ends_at).is_some_and(is_brief) { BRIEF } else { 0 };
            let seconds_ago = |at: Time| decision.at.timestamp() - at.timestamp();
            message.alerts.push(AlertMessage {
                fingerprint: alert.fingerprint.0,
                flags: resolved | notified | cut | brief,
                muted_by,
                started: alert.starts_at.map(seconds_ago),
                ended: alert.ends_at.map(seconds_ago),
            });
        }

        // The length precedes the message. Encoding into a buffer is cheaper than computing the length in advance.
        self.scratch.clear();
        message.encode_raw(&mut self.scratch);
        encoding::bytes::encode(DECISIONS, &self.scratch, out);
        self.message = message;
    }

    fn write_labels(&mut self, out: &mut Vec<u8>, fingerprint: Fingerprint, labels: Option<&Labels>) {
        let Some(labels) = labels else { return };
        // The cheap checks come first, since most label sets were written before.
        if self.sets_bytes >= SETS_BYTES_MAX
            || !self.written.is_new_set(fingerprint)
            || labels.size() > LABELS_BYTES_MAX
        {
            return;
        }

        let names = self.write_names(out, labels);
        let values = Bytes::copy_from_slice(labels.values_text().as_bytes());
        self.sets_bytes += values.len();
        encoding::message::encode(LABELS, &LabelsMessage { fingerprint: fingerprint.0, names, values }, out);
    }

    fn write_names(&mut self, out: &mut Vec<u8>, labels: &Labels) -> u64 {
        let (number, is_new) = self.written.names(labels);
        if is_new {
            let names = NamesMessage { number, names: labels.names().map(str::to_owned).collect() };
            self.sets_bytes += names.encoded_len();
            encoding::message::encode(NAMES, &names, out);
        }
        number
    }

    fn write_group(&mut self, out: &mut Vec<u8>, decision: &Decision) -> u64 {
        let group = &decision.group;
        let (number, is_new) = self.written.group(group, &decision.receiver);
        if is_new {
            let mut message = GroupMessage {
                number,
                key: cut(&group.key, 4 * TEXT_BYTES_MAX),
                receiver: cut(&decision.receiver, TEXT_BYTES_MAX),
                route: cut(&group.route, TEXT_BYTES_MAX),
                labels: Vec::with_capacity(128),
            };
            label_bytes::write(&group.labels, &mut message.labels);
            encoding::message::encode(GROUPS, &message, out);
        }
        number
    }

    /// Adds the reason `muted` to `list` unless it is already there. Returns its index in `list`, from 1.
    fn write_muted(&mut self, out: &mut Vec<u8>, list: &mut Vec<MutedMessage>, muted: &Muted) -> u32 {
        let message = match muted {
            Muted::Silences(ids) => MutedMessage { stage: SILENCES, names: names(ids), ..MutedMessage::default() },
            Muted::Inhibited { source, labels, rule } => {
                self.write_labels(out, *source, labels.as_ref());
                MutedMessage { stage: INHIBITED, source: source.0, rule: *rule, names: Vec::new() }
            }
            Muted::MuteIntervals(list) => {
                MutedMessage { stage: MUTE_INTERVALS, names: names(list), ..MutedMessage::default() }
            }
            Muted::OutsideActiveIntervals(list) => {
                MutedMessage { stage: OUTSIDE_ACTIVE_INTERVALS, names: names(list), ..MutedMessage::default() }
            }
        };

        let index = list.iter().position(|known| *known == message).unwrap_or_else(|| {
            list.push(message);
            list.len() - 1
        });
        u32::try_from(index + 1).unwrap_or(0)
    }
}

impl DecisionMessage {
    /// Copies `decision` into this message, except for the group and the alerts, which the caller adds.
    fn fill(&mut self, decision: &Decision) {
        let at = micros(decision.at);
        let since = |time: Time| micros(time).saturating_sub(at);

        self.alerts.clear();
        self.muted_by.clear();
        self.order.clear();
        self.kind.clear();

        self.id = decision.id;
        self.at = at;
        self.last = since(decision.last);
        self.repeated = decision.count.saturating_sub(1);
        self.silence = decision.silence.as_deref().map(<[u8]>::to_vec);
        self.outcome = if self.silence.is_some() { OF_SILENCE } else { index_of(&Outcome::ALL, &decision.outcome) };
        self.why = index_of(&Why::ALL, &decision.why);

        if let Some(slot) = &decision.integration {
            self.kind.push_str(&slot.kind);
        }
        self.index = decision.integration.as_ref().map_or(0, |slot| slot.index);
        self.tick = decision.tick.map(since);
        self.until = decision.until.map(since);

        self.firing = decision.totals.firing;
        self.resolved = decision.totals.resolved;
        self.muted = decision.totals.muted;

        self.holder = decision.claim.as_ref().map(|claim| claim.holder.to_string());
        self.phase = decision.claim.as_ref().map_or(0, |claim| index_of(&Phase::ALL, &claim.phase));
        self.order.extend(decision.order.iter().map(ToString::to_string));

        self.attempt = decision.attempt.as_ref().map(|attempt| AttemptMessage::of(attempt, at));
        self.notifications = decision.log.map(|log| log.notifications);
        self.logged = decision.log.map_or(0, |log| since(log.at));
        self.silence_ended = decision.silence_ended.as_deref().map(|id| cut(id, NAME_BYTES_MAX));
    }
}

impl AttemptMessage {
    fn of(attempt: &Attempt, at: i64) -> Self {
        AttemptMessage {
            number: attempt.number,
            requested_at: micros(attempt.requested_at).saturating_sub(at),
            took: u64::try_from(attempt.took.as_micros()).unwrap_or(u64::MAX),
            error: attempt.error.as_deref().map(|error| cut(error, TEXT_BYTES_MAX)),
            kind: attempt.kind.as_deref().map(str::to_owned),
            handed_over: attempt.handed_over,
        }
    }

    fn read(&self, at: i64) -> Attempt {
        Attempt {
            number: self.number,
            requested_at: time(at.saturating_add(self.requested_at)),
            took: Duration::from_micros(self.took),
            error: self.error.clone(),
            kind: self.kind.as_deref().map(Arc::from),
            handed_over: self.handed_over,
        }
    }
}

fn index_of<T: PartialEq>(all: &[T], one: &T) -> u32 {
    all.iter().position(|other| other == one).and_then(|index| u32::try_from(index).ok()).unwrap_or(0)
}

fn names(list: &[Arc<str>]) -> Vec<String> {
    list.iter().take(NAMES_MAX).map(|name| cut(name, NAME_BYTES_MAX)).collect()
}

fn cut(text: &str, bytes_max: usize) -> String {
    if text.len() <= bytes_max {
        text.to_owned()
    } else {
        format!("{}…", &text[..text.floor_char_boundary(bytes_max)])
    }
}

fn micros(time: Time) -> i64 {
    time.timestamp_micros()
}

fn time(micros: i64) -> Time {
    Time::from_timestamp_micros(micros).unwrap_or(Time::UNIX_EPOCH)
}

/// The content of one file of the decision log, or of a peer's answer. Decisions and labels are decoded only on demand,
/// so this keeps the encoded bytes in memory.
#[derive(Debug, Default)]
pub struct Records {
    /// The alerts' label sets by fingerprint. Each is the hash of its list of label names, and its encoded values.
    labels: FingerprintMap<(u64, Bytes)>,
    names: HashMap<u64, Vec<String>>,
    groups: HashMap<u64, Bytes>,
    texts: RefCell<Interner>,
    /// The blocks that have decisions, in the order in which they were read.
    pub batches: Vec<Batch>,
    pub repeats: Vec<Repeat>,
}

/// The decisions of one block, still encoded.
#[derive(Debug)]
pub struct Batch {
    /// The name of the node that made the decisions.
    pub node: Arc<str>,
    /// The id of the block's first decision. In a file, this is the block's lowest id.
    pub first: u64,
    block: Bytes,
}

impl Batch {
    /// Decodes the decisions of this block.
    ///
    /// # Errors
    /// Fails if one of the decisions is not a valid message.
    pub fn messages(&self) -> Result<Vec<DecisionMessage>, prost::DecodeError> {
        Ok(BlockDecisions::decode(&*self.block)?.decisions)
    }
}

/// A label set that is decoded lazily, since a search reads only a few labels of many sets.
#[derive(Clone, Copy, Debug)]
pub struct Set<'a> {
    names: &'a [String],
    values: &'a str,
}

impl<'a> Set<'a> {
    fn value(self, index: usize) -> Option<&'a str> {
        value_in(self.values, self.names.len(), index)
    }

    /// Returns the value of the label named `wanted`, or an empty string if the set has no such label.
    #[must_use]
    pub fn get(self, wanted: &str) -> &'a str {
        let index = self.names.iter().position(|name| name == wanted);
        index.and_then(|index| self.value(index)).unwrap_or("")
    }

    /// Returns all label values and names of the set.
    pub fn texts(self) -> impl Iterator<Item = &'a str> {
        let values = (0..self.names.len()).filter_map(move |index| self.value(index));
        values.chain(self.names.iter().map(String::as_str))
    }

    /// Builds the [`Labels`] of this set. Returns `None` if a name has no value.
    fn labels(self, texts: &mut Interner) -> Option<Labels> {
        let value = |(index, name): (usize, &'a String)| Some((name.as_str(), self.value(index)?));
        let mut pairs = self.names.iter().enumerate().map(value).collect::<Option<Vec<_>>>()?;
        sort_pairs(&mut pairs);
        Some(texts.labels(&pairs))
    }
}

impl Records {
    /// Parses `bytes`, one block of a log file or of a peer's answer, and adds its decisions, labels and groups to
    /// `self`.
    ///
    /// # Errors
    /// Fails if `bytes` is not a valid block.
    pub fn read(&mut self, bytes: Bytes) -> Result<(), prost::DecodeError> {
        let block = Block::decode(bytes.clone())?;
        self.names.extend(block.names.into_iter().map(|names| (names.number, names.names)));
        let sets = block.labels.into_iter().map(|set| (Fingerprint(set.fingerprint), (set.names, set.values)));
        self.labels.extend(sets);

        for group in block.groups {
            self.groups.insert(GroupNumber::decode(&*group)?.number, group);
        }

        if let Some(first) = block.decisions.first() {
            let first = DecisionMessage::decode(&**first)?.id;
            self.batches.push(Batch { node: block.node.into(), first, block: bytes });
        }
        self.repeats.extend(block.repeats.iter().map(|r| Repeat { id: r.id, count: r.count, last: time(r.last) }));
        Ok(())
    }

    /// Returns the decisions of all blocks in order, skipping the blocks that cannot be decoded.
    pub fn messages(&self) -> impl DoubleEndedIterator<Item = DecisionMessage> {
        self.batches.iter().flat_map(|batch| batch.messages().unwrap_or_default())
    }

    /// Returns the lowest decision id in the file, or `u64::MAX` if the file has no decisions.
    #[must_use]
    pub fn first(&self) -> u64 {
        self.batches.iter().map(|batch| batch.first).min().unwrap_or(u64::MAX)
    }

    fn shared(&self, text: &str) -> Arc<str> {
        self.texts.borrow_mut().share(text)
    }

    /// Returns the labels of the alert with `fingerprint`, or `None` if these blocks do not have them.
    #[must_use]
    pub fn set(&self, fingerprint: Fingerprint) -> Option<Set<'_>> {
        let (names, values) = self.labels.get(&fingerprint)?;
        Some(Set { names: self.names.get(names)?, values: std::str::from_utf8(values).ok()? })
    }

    fn labels(&self, fingerprint: Fingerprint) -> Option<Labels> {
        self.set(fingerprint)?.labels(&mut self.texts.borrow_mut())
    }

    /// Looks up the receiver and the aggregation group that the decision `message` refers to. Both are empty if they
    /// were stored in a damaged part of the file.
    #[must_use]
    pub fn group(&self, message: &DecisionMessage) -> (Arc<str>, Arc<Group>) {
        let known = self.groups.get(&message.group).and_then(|bytes| GroupMessage::decode(&**bytes).ok());
        let GroupMessage { key, receiver, route, labels, .. } = known.unwrap_or_default();

        let labels = Pairs(&labels).labels().unwrap_or_default();
        (self.shared(&receiver), Arc::new(Group { key: key.into(), labels, route: self.shared(&route) }))
    }

    /// Decodes `message` as a decision of `node`. Returns `None` if this version does not know its outcome or reason.
    #[must_use]
    pub fn decision(&self, node: &Arc<str>, message: &DecisionMessage) -> Option<Decision> {
        let at = message.at;
        let since = |offset: i64| time(at.saturating_add(offset));

        let muted: Vec<Option<Arc<Muted>>> =
            message.muted_by.iter().map(|muted| self.muted(muted).map(Arc::new)).collect();
        let alert = |alert: &AlertMessage| Alert {
            fingerprint: Fingerprint(alert.fingerprint),
            labels: self.labels(Fingerprint(alert.fingerprint)),
            status: if alert.flags & RESOLVED != 0 { Status::Resolved } else { Status::Firing },
            starts_at: message.before(alert.started),
            ends_at: message.end_of(alert),
            notified: alert.flags & NOTIFIED != 0,
            muted: (alert.muted_by as usize).checked_sub(1).and_then(|index| muted.get(index).cloned().flatten()),
        };

        let (receiver, group) = self.group(message);
        let phase = Phase::ALL.get(message.phase as usize).copied();
        let slot = || Slot { kind: self.shared(&message.kind), index: message.index };

        Some(Decision {
            node: Arc::clone(node),
            id: message.id,
            at: time(at),
            last: since(message.last),
            count: message.repeated.saturating_add(1),
            outcome: if message.is_of_silence() { Outcome::NotDue } else { message.outcome()? },
            why: Why::ALL.get(message.why as usize).copied()?,
            receiver,
            integration: (!message.kind.is_empty()).then(slot),
            group,
            tick: message.tick.map(since),
            until: message.until.map(since),
            alerts: message.alerts.iter().map(alert).collect(),
            cut: message.cut().collect(),
            totals: message.totals(),
            silence_ended: message.silence_ended.as_deref().map(Arc::from),
            claim: message
                .holder
                .as_deref()
                .zip(phase)
                .map(|(holder, phase)| Claim { holder: self.shared(holder), phase }),
            order: message.order.iter().map(|name| self.shared(name)).collect(),
            attempt: message.attempt.as_ref().map(|attempt| attempt.read(at)),
            log: message.notifications.map(|notifications| Logged { notifications, at: since(message.logged) }),
            silence: message.silence.as_deref().map(Box::from),
        })
    }

    fn muted(&self, message: &MutedMessage) -> Option<Muted> {
        let names = || message.names.iter().map(|name| self.shared(name)).collect();
        let source = Fingerprint(message.source);

        Some(match message.stage {
            SILENCES => Muted::Silences(names()),
            INHIBITED => Muted::Inhibited { source, labels: self.labels(source), rule: message.rule },
            MUTE_INTERVALS => Muted::MuteIntervals(names()),
            OUTSIDE_ACTIVE_INTERVALS => Muted::OutsideActiveIntervals(names()),
            _ => return None,
        })
    }
}

impl DecisionMessage {
    #[must_use]
    pub fn outcome(&self) -> Option<Outcome> {
        Outcome::ALL.get(self.outcome as usize).copied()
    }

    #[must_use]
    pub fn is_of_silence(&self) -> bool {
        self.silence.is_some()
    }

    #[must_use]
    pub fn at(&self) -> Time {
        time(self.at)
    }

    #[must_use]
    pub fn last(&self) -> Time {
        time(self.at.saturating_add(self.last))
    }

    #[must_use]
    pub fn totals(&self) -> Totals {
        Totals { firing: self.firing, resolved: self.resolved, muted: self.muted }
    }

    pub fn alerts(&self) -> impl ExactSizeIterator<Item = Fingerprint> + '_ {
        self.alerts.iter().map(|alert| Fingerprint(alert.fingerprint))
    }

    fn cut(&self) -> impl Iterator<Item = Fingerprint> {
        self.alerts.iter().filter(|alert| alert.flags & CUT != 0).map(|alert| Fingerprint(alert.fingerprint))
    }

    /// Returns which silences muted firing alerts in this decision, as pairs of silence id and number of alerts. Only
    /// alerts that the decision lists are counted, each once for every silence that muted it. An id may appear in
    /// several pairs.
    pub fn silenced(&self) -> impl Iterator<Item = (&str, u32)> {
        let silences = self.muted_by.iter().zip(1..).filter(|(muted, _)| muted.stage == SILENCES);
        silences.flat_map(|(muted, index)| {
            let firing = self.alerts.iter().filter(|alert| alert.muted_by == index && alert.flags & RESOLVED == 0);
            let count = u32::try_from(firing.count()).unwrap_or(u32::MAX);
            muted.names.iter().map(move |id| (id.as_str(), count)).filter(|(_, count)| *count > 0)
        })
    }

    fn before(&self, seconds: Option<i64>) -> Option<Time> {
        Time::from_timestamp(self.at.div_euclid(1_000_000).checked_sub(seconds?)?, 0)
    }

    fn end_of(&self, alert: &AlertMessage) -> Option<Time> {
        let fraction = chrono::TimeDelta::microseconds((alert.flags & BRIEF != 0).into());
        self.before(alert.ended)?.checked_add_signed(fraction)
    }

    /// Returns the fingerprint, start time and end time of each alert in this decision that had stopped firing.
    pub fn ended(&self) -> impl Iterator<Item = (Fingerprint, Time, Time)> {
        self.alerts.iter().filter_map(|alert| {
            Some((Fingerprint(alert.fingerprint), self.before(alert.started)?, self.end_of(alert)?))
        })
    }

    /// Whether the group had more alerts than the decision lists.
    pub fn has_more(&self) -> bool {
        self.totals().all() as usize > self.alerts.len()
    }

    /// Sets how often this decision was repeated, and when last. The values come from `repeat`, a later entry in the
    /// log.
    pub fn repeat(&mut self, repeat: Repeat) {
        self.repeated = self.repeated.max(repeat.count.saturating_sub(1));
        self.last = self.last.max(micros(repeat.last).saturating_sub(self.at));
    }
}
