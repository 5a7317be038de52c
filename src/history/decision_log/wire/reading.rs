//! Decodes decisions and the other records, each only when it is needed.

use std::{cell::RefCell, collections::HashMap, sync::Arc, time::Duration};

use bytes::Bytes;
use prost::Message as _;

use super::{
    AlertMessage, AttemptMessage, BRIEF, Block, BlockDecisions, CUT, DecisionMessage, GroupMessage, GroupNumber,
    INHIBITED, MUTE_INTERVALS, MutedMessage, NOTIFIED, OUTSIDE_ACTIVE_INTERVALS, RESOLVED, RepeatMessage,
    ReportedMessage, SILENCES, label_bytes::Pairs, micros, time,
};
use crate::{
    alert::{Fingerprint, FingerprintMap, Interner, Labels, sort_pairs, value_in},
    base::clock::Time,
    history::decision_log::{
        model::{Alert, Attempt, Claim, Decision, Group, Logged, Muted, Outcome, Phase, Slot, Status, Totals, Why},
        record::{Break, Fact, Record, SilenceRecord, Stamp},
        repeats::Repeat,
    },
    state::alert_store::FiringNote,
};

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
        let repeat = |it: RepeatMessage| Repeat { id: it.id, count: it.count, last: time(it.last), after: it.after };
        self.repeats.extend(block.repeats.into_iter().map(repeat));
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

    /// Decodes `message` as a record of `node`. Returns `None` if this release does not know its kind.
    #[must_use]
    pub fn record(&self, node: &Arc<str>, message: &DecisionMessage) -> Option<Record> {
        if message.outcome().is_some() && !message.is_of_silence() {
            return Some(Record::Decision(Box::new(self.decision(node, message)?)));
        }
        Some(Record::Fact(Stamp { node: Arc::clone(node), id: message.id, at: message.at() }, self.fact(message)?))
    }

    fn fact(&self, message: &DecisionMessage) -> Option<Fact> {
        if let Some(firing) = &message.firing_record {
            let labels = self.labels(Fingerprint(firing.fingerprint)).unwrap_or_default();
            let receivers = firing.receivers.iter().map(|name| self.shared(name)).collect();
            return Some(Fact::Firing(firing.read(message.at, labels)?, receivers));
        }
        if !message.outcomes.is_empty() {
            let mutes = self.mutes(message);
            let all = message.outcomes.iter().filter_map(|it| it.read(message.at, &mutes, |text| self.shared(text)));
            return Some(Fact::Outcomes(all.collect()));
        }
        if let Some(version) = message.silence.as_deref() {
            let count = message.repeated.saturating_add(1);
            return Some(Fact::Silence(SilenceRecord { version: version.into(), count, last: message.last() }));
        }
        if message.is_departure() {
            let address = message.address.as_deref().map(Arc::from);
            return Some(Fact::Departure { peer: self.shared(message.order.first()?), address });
        }
        message.interruption().map(Fact::Break).or(message.is_reload.then_some(Fact::Reload))
    }

    fn mutes(&self, message: &DecisionMessage) -> Vec<Option<Arc<Muted>>> {
        message.muted_by.iter().map(|muted| self.muted(muted).map(Arc::new)).collect()
    }

    /// Decodes `message` as a decision of `node`. Returns `None` if this release does not know its outcome or reason.
    #[must_use]
    pub fn decision(&self, node: &Arc<str>, message: &DecisionMessage) -> Option<Decision> {
        let at = message.at;
        let since = |offset: i64| time(at.saturating_add(offset));

        let muted = self.mutes(message);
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
            outcome: message.outcome()?,
            why: Why::ALL.get(message.why as usize).copied()?,
            receiver,
            integration: (!message.kind.is_empty()).then(slot),
            group,
            tick: message.tick.map(since),
            until: message.until.map(since),
            alerts: message.alerts.iter().map(alert).collect(),
            cut: message.flagged(CUT).collect(),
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
            repeated_after: message.repeated_after.clone(),
            reported: message.reported.iter().map(ReportedMessage::read).collect(),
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

    pub fn alerts(&self) -> impl Iterator<Item = Fingerprint> + '_ {
        let of_firing = self.firing_record.as_ref().map(|firing| firing.fingerprint);
        let of_outcomes = self.outcomes.iter().flat_map(|outcome| &outcome.alerts).copied();
        self.alerts.iter().map(|alert| alert.fingerprint).chain(of_firing).chain(of_outcomes).map(Fingerprint)
    }

    #[must_use]
    pub fn interruption(&self) -> Option<Break> {
        self.interruption.as_ref()?.read()
    }

    pub fn is_of_firing(&self) -> bool {
        self.firing_record.is_some()
    }

    pub fn is_departure(&self) -> bool {
        self.interruption.as_ref().is_some_and(|it| it.is_departure())
    }

    pub fn is_reload(&self) -> bool {
        self.is_reload
    }

    #[must_use]
    pub fn may_fire_by(&self, until: Time) -> bool {
        self.firing_record.as_ref().is_some_and(|firing| firing.concerns(self.at, until))
    }

    #[must_use]
    pub fn has_reports(&self) -> bool {
        !self.reported.is_empty()
    }

    fn flagged(&self, bit: u32) -> impl Iterator<Item = Fingerprint> {
        self.alerts.iter().filter(move |alert| alert.flags & bit != 0).map(|alert| Fingerprint(alert.fingerprint))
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

    /// Returns the note without its labels if this is the record of a firing.
    pub fn firing_note(&self) -> Option<FiringNote> {
        self.firing_record.as_ref()?.read(self.at, Labels::default())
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
        self.repeated_after.extend(repeat.after);
        self.repeated_after.sort_unstable();
    }
}

impl AttemptMessage {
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
