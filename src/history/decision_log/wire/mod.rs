//! The protobuf encoding of decisions, on disk and between nodes.
//!
//! A label set or a group is written once per file, or once per answer to a peer. A list of label names, which several
//! label sets share, is written once per block. Decisions refer to all of these by hash, so a reader needs the whole
//! file. Unknown fields are ignored, so that older and newer nodes can read each other's decisions.

mod dictionary;
mod facts;
mod label_bytes;
mod reading;
mod writing;

use bytes::Bytes;

use self::facts::{BreakMessage, FiringMessage, OutcomeMessage, ReportedMessage};
pub use self::{label_bytes::shortened, reading::Records, writing::Dictionary};
use crate::base::clock::Time;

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
    /// The label values, in the format of [`crate::alert::Labels::values_text`].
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

/// The encoded form of a [`super::Record`]. Times are in microseconds: `at` since 1970, and the others relative to `at`.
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
    #[prost(uint32, repeated, tag = "25")]
    repeated_after: Vec<u32>,
    #[prost(message, repeated, tag = "26")]
    reported: Vec<ReportedMessage>,
    #[prost(message, optional, boxed, tag = "27")]
    firing_record: Option<Box<FiringMessage>>,
    #[prost(message, optional, boxed, tag = "28")]
    interruption: Option<Box<BreakMessage>>,
    #[prost(message, repeated, tag = "29")]
    outcomes: Vec<OutcomeMessage>,
    #[prost(bool, tag = "30")]
    is_reload: bool,
    #[prost(string, optional, tag = "31")]
    address: Option<String>,
}

/// The value of [`DecisionMessage::outcome`] in a record that is no decision. It is no index in [`super::Outcome::ALL`].
const NO_DECISION: u32 = 100;

#[derive(Clone, Copy, PartialEq, prost::Message)]
struct AlertMessage {
    #[prost(fixed64, tag = "1")]
    fingerprint: u64,
    /// A combination of the bits [`RESOLVED`], [`NOTIFIED`], [`CUT`] and [`BRIEF`]. Readers ignore bits that they do not
    /// know, such as the 16 of 0.11.0.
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

#[derive(Clone, PartialEq, prost::Message)]
struct RepeatMessage {
    #[prost(uint64, tag = "1")]
    id: u64,
    #[prost(uint64, tag = "2")]
    count: u64,
    #[prost(sint64, tag = "3")]
    last: i64,
    #[prost(uint32, repeated, tag = "4")]
    after: Vec<u32>,
}

fn index_of<T: PartialEq>(all: &[T], one: &T) -> u32 {
    all.iter().position(|other| other == one).and_then(|index| u32::try_from(index).ok()).unwrap_or(0)
}

fn micros(time: Time) -> i64 {
    time.timestamp_micros()
}

fn time(micros: i64) -> Time {
    Time::from_timestamp_micros(micros).unwrap_or(Time::UNIX_EPOCH)
}
