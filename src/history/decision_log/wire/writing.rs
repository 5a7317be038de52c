//! Encodes decisions and the other records.

use std::{mem, sync::Arc};

use bytes::Bytes;
use prost::{Message as _, encoding};

use super::{
    AlertMessage, AttemptMessage, BRIEF, BreakMessage, CUT, DECISIONS, DecisionMessage, GROUPS, GroupMessage,
    INHIBITED, LABELS, LabelsMessage, MUTE_INTERVALS, MutedMessage, NAMES, NO_DECISION, NODE, NOTIFIED, NamesMessage,
    OUTSIDE_ACTIVE_INTERVALS, OutcomeMessage, REPEATS, RESOLVED, RepeatMessage, ReportedMessage, SILENCES,
    dictionary::Written, index_of, label_bytes, micros,
};
use crate::{
    alert::{Fingerprint, Labels},
    base::{clock::Time, text::cut_bytes},
    history::decision_log::{
        files::Share,
        model::{Attempt, Decision, Muted, Outcome, Phase, Status, Why},
        record::{Fact, Record},
        repeats::Repeat,
    },
    state::alert_store::FiringNote,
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

/// Encodes decisions for a log file or for an answer to a peer. It remembers which label sets and groups it has already
/// written there, so as not to repeat them.
#[derive(Debug, Default)]
pub struct Dictionary {
    written: Written,
    /// The size in bytes of the label sets in the current block.
    sets_bytes: usize,
    /// A message that is reused for each decision, to save allocations.
    message: DecisionMessage,
    /// The same for firings.
    firing: DecisionMessage,
    scratch: Vec<u8>,
}

impl Dictionary {
    pub fn of(share: Share) -> Self {
        Dictionary {
            written: Written::of(share),
            sets_bytes: 0,
            message: DecisionMessage::default(),
            firing: DecisionMessage::default(),
            scratch: Vec::new(),
        }
    }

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

    pub fn write_repeat(out: &mut Vec<u8>, repeat: &Repeat) {
        let repeat = RepeatMessage {
            id: repeat.id,
            count: repeat.count,
            last: micros(repeat.last),
            after: repeat.after.clone(),
        };
        encoding::message::encode(REPEATS, &repeat, out);
    }

    pub fn write_record(&mut self, out: &mut Vec<u8>, record: &Record) {
        match record {
            Record::Decision(decision) => self.write_decision(out, decision),
            Record::Fact(stamp, fact) => self.write_fact(out, stamp.id, stamp.at, fact),
        }
    }

    pub fn write_fact(&mut self, out: &mut Vec<u8>, id: u64, at: Time, fact: &Fact) {
        let mut message = DecisionMessage { id, at: micros(at), outcome: NO_DECISION, ..DecisionMessage::default() };
        match fact {
            Fact::Firing(note, receivers) => return self.write_firing(out, id, at, note, receivers),
            Fact::Silence(silence) => {
                message.silence = Some(silence.version.to_vec());
                message.repeated = silence.count.saturating_sub(1);
                message.last = micros(silence.last).saturating_sub(micros(at));
            }
            Fact::Outcomes(all) => {
                for shared in all {
                    let outcome = OutcomeMessage::of(shared, at, |by| self.write_muted(out, &mut message.muted_by, by));
                    message.outcomes.push(outcome);
                }
            }
            Fact::Break(it) => message.interruption = Some(Box::new(BreakMessage::of(it))),
            Fact::Departure { peer, address } => {
                message.interruption = Some(Box::new(BreakMessage::departure(at)));
                message.order.push(peer.to_string());
                message.address = address.as_deref().map(str::to_owned);
            }
            Fact::Reload => message.is_reload = true,
        }
        append(&message, &mut self.scratch, out);
    }

    /// Appends `decision` to `out`, together with any of its label sets and its group that were not written before.
    pub fn write_decision(&mut self, out: &mut Vec<u8>, decision: &Decision) {
        let mut message = mem::take(&mut self.message);
        message.fill(decision);
        message.group = self.write_group(out, decision);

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

        append(&message, &mut self.scratch, out);
        self.message = message;
    }

    /// Appends the record of a firing to `out`, together with its labels unless they were written before.
    pub fn write_firing(&mut self, out: &mut Vec<u8>, id: u64, at: Time, note: &FiringNote, receivers: &[Arc<str>]) {
        self.write_labels(out, note.fingerprint, Some(&note.labels));

        self.firing.id = id;
        self.firing.at = micros(at);
        self.firing.outcome = NO_DECISION;
        self.firing.firing_record.get_or_insert_default().fill(note, receivers, at);
        append(&self.firing, &mut self.scratch, out);
    }

    fn write_labels(&mut self, out: &mut Vec<u8>, fingerprint: Fingerprint, labels: Option<&Labels>) {
        let Some(labels) = labels else { return };
        // The cheap checks come first, since most label sets were written before.
        if self.sets_bytes >= SETS_BYTES_MAX || !self.written.is_new_set(fingerprint) {
            return;
        }

        let labels = &*label_bytes::shortened(labels);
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
                key: cut_bytes(&group.key, 4 * TEXT_BYTES_MAX),
                receiver: cut_bytes(&decision.receiver, TEXT_BYTES_MAX),
                route: cut_bytes(&group.route, TEXT_BYTES_MAX),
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
        self.outcome = index_of(&Outcome::ALL, &decision.outcome);
        self.repeated_after.clone_from(&decision.repeated_after);
        self.reported = decision.reported.iter().map(ReportedMessage::of).collect();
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
        self.silence_ended = decision.silence_ended.as_deref().map(|id| cut_bytes(id, NAME_BYTES_MAX));
    }
}

impl AttemptMessage {
    fn of(attempt: &Attempt, at: i64) -> Self {
        AttemptMessage {
            number: attempt.number,
            requested_at: micros(attempt.requested_at).saturating_sub(at),
            took: u64::try_from(attempt.took.as_micros()).unwrap_or(u64::MAX),
            error: attempt.error.as_deref().map(|error| cut_bytes(error, TEXT_BYTES_MAX)),
            kind: attempt.kind.as_deref().map(str::to_owned),
            handed_over: attempt.handed_over,
        }
    }
}

fn names(list: &[Arc<str>]) -> Vec<String> {
    list.iter().take(NAMES_MAX).map(|name| cut_bytes(name, NAME_BYTES_MAX)).collect()
}

/// The length precedes the message. Encoding into `scratch` is cheaper than computing the length in advance.
fn append(message: &DecisionMessage, scratch: &mut Vec<u8>, out: &mut Vec<u8>) {
    scratch.clear();
    message.encode_raw(scratch);
    encoding::bytes::encode(DECISIONS, scratch, out);
}
