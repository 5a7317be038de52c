//! The messages between nodes. docs/developing/cluster-protocol.md has their framing and the rules for compatible
//! changes.
//!
//! A message is one byte for its kind and a bincode body, so the order of fields and variants is part of the protocol.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use bytes::Bytes;
use chrono::TimeDelta;
use foca::{Incarnation, Member, State};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::{
    Kind,
    codec::{Blob, CodecError, decode_any, encode},
    digest::{Digest, Root},
    identity::Identity,
};

pub(super) const MAGIC: [u8; 2] = [0xCA, 0x52];
/// The supported protocol versions.
pub(super) const VERSION_MIN: u8 = 1;
pub(super) const VERSION_MAX: u8 = 1;
pub(super) const FLAG_SEALED: u8 = 1;

/// A whole datagram.
pub(super) const PACKET_BYTES_MAX: usize = 1400;
pub(super) const PACKET_HEAD_BYTES: usize = 12;
/// Instance, number and kind.
pub(super) const BODY_HEAD_BYTES: usize = 17;
/// Seal: nonce and tag.
pub(super) const SEAL_BYTES: usize = 24 + 16;
/// The largest packet of foca.
pub(super) const SWIM_BYTES_MAX: usize = PACKET_BYTES_MAX - PACKET_HEAD_BYTES - BODY_HEAD_BYTES - SEAL_BYTES;
/// The largest gossiped delta. It must fit beside a header with two long names.
pub(super) const GOSSIP_BYTES_MAX: usize = 900;
/// The largest message sent over UDP.
pub(super) const UDP_MESSAGE_BYTES_MAX: usize = SWIM_BYTES_MAX;

pub(super) type ClusterId = [u8; 8];

pub(super) fn cluster_id(label: &str) -> ClusterId {
    let hash = Sha256::digest([b"carillon cluster ", label.as_bytes()].concat());
    let mut id = ClusterId::default();
    id.copy_from_slice(&hash[..8]);
    id
}

/// Unix time in nanoseconds.
pub(super) type Wall = i64;

/// The peer's clock minus ours, assuming that it read its clock halfway through the round trip.
pub(super) fn clock_offset(sent: Wall, theirs: Wall, round_trip: Duration) -> TimeDelta {
    let half = i64::try_from(round_trip.as_nanos() / 2).unwrap_or(0);
    TimeDelta::nanoseconds(theirs.saturating_sub(sent).saturating_sub(half))
}

/// One message; unknown kinds are [`Message::Unknown`].
#[derive(Clone, Debug)]
pub(super) enum Message {
    /// A packet of foca.
    Swim(Bytes),
    Call(Call),
    Answer(Answer),
    Notice(Notice),
    Ack(Ack),
    Deltas(Deltas),
    Compare(Compare),
    Compared(Compared),
    Leaving(Leaving),
    Hello(Box<Hello>),
    Refused(Refused),
    Digests(Digests),
    Records(Records),
    Settling(Settling),
    Reconnect(Reconnect),
    Heartbeat(Heartbeat),
    Done,
    Unknown(u8),
}

/// A question.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Call {
    pub from: String,
    pub nonce: u64,
    pub payload: Blob,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Answer {
    pub from: String,
    pub nonce: u64,
    pub payload: Option<Blob>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Notice {
    pub from: String,
    pub nonce: u64,
    pub payload: Blob,
}

/// Which deltas of `origin` the node `from` holds: all up to `upto`, and beyond it those whose bits are set.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Ack {
    pub from: String,
    pub origin: u64,
    pub upto: u64,
    pub bits: Vec<u64>,
}

/// A changed record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Delta {
    /// Instance of the node it started from.
    pub origin: u64,
    /// Rises by one with each delta of the origin.
    pub number: u64,
    pub kind: Kind,
    /// Hash of the record's key.
    pub key: u64,
    /// Of two deltas of one key the higher replaces the lower.
    pub version: u64,
    pub record: Blob,
}

/// Deltas of one origin over TCP.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Deltas {
    pub origin: u64,
    /// No lower number will be sent: those were acknowledged, replaced or covered by an exchange.
    pub low: u64,
    pub deltas: Vec<Delta>,
}

/// Asks whether the receiver's digests have these roots.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Compare {
    pub from: String,
    pub nonce: u64,
    pub roots: Vec<(Kind, Root)>,
    pub phase: Phase,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Compared {
    pub from: String,
    pub nonce: u64,
    pub wall: Wall,
    pub same: bool,
    pub phase: Phase,
}

/// Starts at 1 and rises whenever the node becomes settled (even) or unsettled (odd). The highest value wins.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Phase(pub u64);

impl Phase {
    pub const FIRST: Phase = Phase(1);

    pub fn is_settled(self) -> bool {
        self.0.is_multiple_of(2)
    }

    pub fn next(self) -> Phase {
        Phase(self.0.saturating_add(1))
    }
}

/// A node has settled, or has to settle again.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Settling {
    pub from: String,
    pub instance: u64,
    pub phase: Phase,
}

/// The node is shutting down.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Leaving {
    pub identity: Identity,
}

/// Asks an unreachable node to dial the sender immediately.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Reconnect {
    pub identity: Identity,
}

/// What a stream is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "u32", into = "u32")]
pub(super) enum Purpose {
    /// Messages in both directions, until idle.
    Messages,
    /// One exchange of members and state.
    Exchange,
    /// Only the handshake.
    Probe,
    /// From a later version. The stream is closed after the handshake.
    Unknown,
}

impl From<u32> for Purpose {
    fn from(number: u32) -> Self {
        [Purpose::Messages, Purpose::Exchange, Purpose::Probe]
            .into_iter()
            .find(|purpose| u32::from(*purpose) == number)
            .unwrap_or(Purpose::Unknown)
    }
}

impl From<Purpose> for u32 {
    fn from(purpose: Purpose) -> Self {
        match purpose {
            Purpose::Messages => 0,
            Purpose::Exchange => 1,
            Purpose::Probe => 2,
            Purpose::Unknown => u32::MAX,
        }
    }
}

/// The first frame in each direction.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Hello {
    pub purpose: Purpose,
    pub identity: Identity,
    /// Random for each start of a process.
    pub instance: u64,
    /// How long the process has been up: of two nodes of one name the older one stays.
    pub age_ms: u64,
    pub wall: Wall,
    pub version: String,
    pub kinds: Vec<Kind>,
    /// Number of the newest delta, taken before any digest of this exchange.
    pub newest: u64,
    /// The sender's member table. It includes the receiver, which can then refute a suspicion.
    pub members: Vec<WireMember>,
    pub phase: Phase,
    /// Optional features that the sender supports, one bit each.
    pub features: u64,
    pub addressee: Addressee,
    /// For each of `members`, how long it has been gone; 0 if it is live. Empty up to release 0.4.0.
    pub gone_ms: Vec<u64>,
    /// Addresses that the sender's flags led to before its start and no longer do. It saw no live member there.
    pub dropped: Vec<SocketAddr>,
}

/// Whom the dialer means. An address may have passed to a node of another cluster, which must not take it for a member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Addressee {
    Anyone,
    Named(Arc<str>),
    /// Or a successor that would not dial back: one that has no peers configured, or knows the dialer already.
    NamedOrSeed(Arc<str>),
}

/// It understands [`Heartbeat`]s.
pub(super) const FEATURE_HEARTBEATS: u64 = 1;
/// The node understands memberlist's packets. The next bit is `digest::FEATURE_SCOPES`.
pub(super) const FEATURE_MEMBERLIST: u64 = 2;

/// A compressed SWIM ping or ack without updates, between processes that have completed a handshake.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Heartbeat {
    /// The [`identity_hash`] of the sender and of the receiver.
    pub from: u32,
    pub to: u32,
    pub incarnation: Incarnation,
    pub number: u8,
    pub is_answer: bool,
}

#[allow(clippy::cast_possible_truncation, reason = "32 bits of the hash are enough")]
pub(super) fn identity_hash(identity: &Identity) -> u32 {
    Digest::hash(&encode(identity)) as u32
}

/// A member as foca knows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct WireMember {
    pub identity: Identity,
    pub incarnation: Incarnation,
    pub state: WireState,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "u32", into = "u32")]
pub(super) enum WireState {
    /// Also any state added by a later version.
    Alive,
    Suspect,
    Down,
    /// Sent `Leaving`.
    Left,
}

impl From<u32> for WireState {
    fn from(number: u32) -> Self {
        match number {
            1 => WireState::Suspect,
            2 => WireState::Down,
            3 => WireState::Left,
            _ => WireState::Alive,
        }
    }
}

impl From<WireState> for u32 {
    fn from(state: WireState) -> Self {
        match state {
            WireState::Alive => 0,
            WireState::Suspect => 1,
            WireState::Down => 2,
            WireState::Left => 3,
        }
    }
}

impl WireMember {
    pub fn into_foca(self) -> Member<Identity> {
        let state = match self.state {
            WireState::Alive => State::Alive,
            WireState::Suspect => State::Suspect,
            WireState::Down | WireState::Left => State::Down,
        };
        Member::new(self.identity, self.incarnation, state)
    }
}

/// Why a handshake is rejected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Refused {
    /// The node has dialed itself.
    Yourself,
    /// The live node at this address has the dialer's name.
    NameTaken { address: SocketAddr },
    /// The dialed node is leaving, or has lost a name conflict.
    NotAMember,
    /// The dialed node is not the [`Addressee`].
    SomeoneElse,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Digests {
    pub digests: Vec<(Kind, Digest)>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Records {
    pub kind: Kind,
    pub records: Vec<Blob>,
}

/// Assigns the kind numbers, which must never change.
macro_rules! kinds {
    ($($number:literal $name:ident),* $(,)?) => {
        impl Message {
            /// Kind and body.
            pub fn encode(&self) -> Vec<u8> {
                let (kind, body) = match self {
                    Message::Swim(bytes) => (1, bytes.to_vec()),
                    Message::Done => (2, Vec::new()),
                    $(Message::$name(message) => ($number, encode(message)),)*
                    Message::Unknown(kind) => (*kind, Vec::new()),
                };

                let mut out = Vec::with_capacity(body.len() + 1);
                out.push(kind);
                out.extend_from_slice(&body);
                out
            }

            /// # Errors
            /// A malformed body.
            pub fn decode(bytes: &Bytes) -> Result<Message, CodecError> {
                let Some(kind) = bytes.first() else { return Ok(Message::Unknown(0)) };
                let body = bytes.slice(1..);

                Ok(match kind {
                    1 => Message::Swim(body),
                    2 => Message::Done,
                    $($number => Message::$name(decode_any(&body)?),)*
                    other => Message::Unknown(*other),
                })
            }
        }
    };
}

kinds! {
    3 Call, 4 Answer, 5 Notice, 6 Ack, 7 Deltas, 8 Compare, 9 Compared, 10 Leaving, 11 Hello, 12 Refused, 13 Digests,
    14 Records, 15 Settling, 16 Reconnect, 17 Heartbeat,
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn no_bytes_make_the_reader_panic(bytes in prop::collection::vec(any::<u8>(), 0..300)) {
            let _ = Message::decode(&bytes.into());
        }
    }

    #[test]
    fn a_message_of_a_later_version_with_more_fields_is_read() {
        let mut bytes = Message::Ack(Ack { from: "a".into(), origin: 1, upto: 2, bits: vec![3] }).encode();
        bytes.extend_from_slice(b"more");
        assert!(matches!(Message::decode(&bytes.into()), Ok(Message::Ack(Ack { upto: 2, .. }))));
        assert!(matches!(Message::decode(&vec![200, 1, 2].into()), Ok(Message::Unknown(200))));
    }

    #[test]
    fn a_message_of_an_earlier_version_with_fewer_fields_is_read() {
        let compared = Compared { from: "a".into(), nonce: 1, wall: 2, same: true, phase: Phase(3) };
        let bytes = Message::Compared(compared).encode();
        let earlier = bytes[..bytes.len() - 1].to_vec();

        assert!(matches!(Message::decode(&earlier.into()), Ok(Message::Compared(c)) if c.same && c.phase == Phase(0)));
        assert!(Phase(0).is_settled(), "a node that sends no phase counts as settled");
    }

    #[test]
    fn unknown_purposes_and_member_states_are_accepted() {
        assert_eq!(
            [0, 1, 2, 3].map(Purpose::from),
            [Purpose::Messages, Purpose::Exchange, Purpose::Probe, Purpose::Unknown]
        );
        assert_eq!([0, 1, 2, 3, 4].map(|n| u32::from(WireState::from(n))), [0, 1, 2, 3, 0]);
    }

    #[test]
    fn a_false_length_allocates_no_memory() {
        // Notice { from: "", nonce: 0, payload: 4 GiB }
        let mut bytes = vec![5, 0, 0, 252];
        bytes.extend_from_slice(&u32::MAX.to_le_bytes());
        assert!(Message::decode(&bytes.into()).is_err());
    }
}
