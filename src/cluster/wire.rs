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
/// The lowest protocol version that this release supports. `VERSION_MAX` is the highest.
pub(super) const VERSION_MIN: u8 = 1;
pub(super) const VERSION_MAX: u8 = 1;
pub(super) const FLAG_SEALED: u8 = 1;

/// The maximum size of a whole datagram.
pub(super) const PACKET_BYTES_MAX: usize = 1400;
pub(super) const PACKET_HEAD_BYTES: usize = 12;
/// The size of the start of a datagram's body, before the message's fields: the id of the sending process, the packet
/// number and the message kind.
pub(super) const BODY_HEAD_BYTES: usize = 17;
/// The number of bytes that encryption adds: the nonce and the authentication tag.
pub(super) const SEAL_BYTES: usize = 24 + 16;
/// The maximum size of a SWIM packet, so that it fits in an encrypted datagram.
pub(super) const SWIM_BYTES_MAX: usize = PACKET_BYTES_MAX - PACKET_HEAD_BYTES - BODY_HEAD_BYTES - SEAL_BYTES;
/// The maximum encoded size of a changed record that is gossiped. It must fit in a packet beside a SWIM header with two
/// long node names.
pub(super) const GOSSIP_BYTES_MAX: usize = 900;
/// The maximum size of a message that is sent over UDP.
pub(super) const UDP_MESSAGE_BYTES_MAX: usize = SWIM_BYTES_MAX;

pub(super) type ClusterId = [u8; 8];

pub(super) fn cluster_id(label: &str) -> ClusterId {
    let hash = Sha256::digest([b"carillon cluster ", label.as_bytes()].concat());
    let mut id = ClusterId::default();
    id.copy_from_slice(&hash[..8]);
    id
}

/// A reading of the wall clock, as Unix time in nanoseconds.
pub(super) type Wall = i64;

/// Returns the peer's wall clock minus this node's. `sent` is this node's time when it sent a request, and `theirs` is
/// the time in the reply. The peer is assumed to have read its clock halfway through `round_trip`.
pub(super) fn clock_offset(sent: Wall, theirs: Wall, round_trip: Duration) -> TimeDelta {
    let half = i64::try_from(round_trip.as_nanos() / 2).unwrap_or(0);
    TimeDelta::nanoseconds(theirs.saturating_sub(sent).saturating_sub(half))
}

/// A message between two nodes. A kind that this release does not know is decoded as [`Message::Unknown`].
#[derive(Clone, Debug)]
pub(super) enum Message {
    /// A membership packet, encoded by the SWIM library foca.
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
    Heartbeat(Heartbeat),
    Done,
    Unknown(u8),
}

/// A request (a "question") from the node `from`. The peer replies with an [`Answer`] that has the same `nonce`.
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

/// Tells the process `origin` which of its changed records the node `from` has received: all sequence numbers up to
/// `upto`, and the later ones that are set in the bitmap `bits`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Ack {
    pub from: String,
    pub origin: u64,
    pub upto: u64,
    pub bits: Vec<u64>,
}

/// A changed record on its way to the peers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Delta {
    /// The random id of the process that made this change to the record.
    pub origin: u64,
    /// The sequence number of this change. Each process numbers its own changes consecutively.
    pub number: u64,
    pub kind: Kind,
    /// The hash of the record's key.
    pub key: u64,
    /// The version of the record. If two changes to one record are queued, the higher version replaces the lower.
    pub version: u64,
    pub record: Blob,
}

/// A batch of changed records from the process `origin`, sent over TCP.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Deltas {
    pub origin: u64,
    /// The lowest sequence number that the receiving node still has to expect from the sender. Changes with lower
    /// numbers were acknowledged, superseded or covered by a state exchange.
    pub low: u64,
    pub deltas: Vec<Delta>,
}

/// Asks a peer whether its state is the same as this node's, by sending a checksum for each kind of record.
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

/// A counter that tells peers whether a node has settled, that is, caught up with their state. It starts at 1 and rises
/// with each change: even means settled, and odd unsettled. If messages are reordered, the highest value wins.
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

/// Tells the peers that the node `from` has caught up with their state, or has to catch up again.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Settling {
    pub from: String,
    pub instance: u64,
    pub phase: Phase,
}

/// Tells the peers that the node `identity` is shutting down gracefully.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Leaving {
    pub identity: Identity,
}

/// What a stream is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "u32", into = "u32")]
pub(super) enum Purpose {
    /// The stream carries messages in both directions until it becomes idle.
    Messages,
    /// The stream carries one exchange of member tables and state.
    Exchange,
    /// The stream only checks that the peer is alive, and ends after the handshake.
    Probe,
    /// A purpose that a later version has added. The stream is closed after the handshake.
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

/// The handshake message, which is the first frame of a stream in each direction.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Hello {
    pub purpose: Purpose,
    pub identity: Identity,
    /// A random number that identifies the sending process. It changes with each start.
    pub instance: u64,
    /// The uptime of the sending process. If two nodes have the same name, the older one stays in the cluster.
    pub age_ms: u64,
    pub wall: Wall,
    pub version: String,
    pub kinds: Vec<Kind>,
    /// The sequence number of the sending node's newest changed record. It is read before the states are compared, so a
    /// state exchange on this stream covers all changes up to this number.
    pub newest: u64,
    /// The sending node's member table. It includes the receiving node, which can then refute a suspicion about itself.
    pub members: Vec<WireMember>,
    pub phase: Phase,
    /// The optional features that the sending node supports, one bit each.
    pub features: u64,
    pub addressee: Addressee,
    /// For each of `members`, the milliseconds since it went down or left, or 0 if it is live.
    pub gone_ms: Vec<u64>,
    /// The addresses that the sending node's `--cluster.peer` resolved to before its restart and no longer does.
    /// Addresses at which it has seen a live member are left out.
    pub dropped: Vec<SocketAddr>,
}

/// The node that the dialing side intends to reach. Any other node refuses the handshake, because the address may have
/// passed to a node of another cluster, and the two clusters must not merge.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Addressee {
    Anyone,
    Named(Arc<str>),
    /// The named node may accept the handshake. So may a successor at its address that would not dial back by itself:
    /// one that has no peers configured (a seed), or one that already knows the dialing node.
    NamedOrSeed(Arc<str>),
}

/// The feature bits of a handshake: [`Heartbeat`] messages, memberlist's packets, and the scopes of digests. Every node
/// has these features. The field cannot go, because a peer finds the later ones by their position.
pub(super) const FEATURES: u64 = 0b111;

/// The compressed form of a SWIM ping or ack that has no piggybacked updates. It is used only between processes that
/// have completed a handshake.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Heartbeat {
    /// The [`identity_hash`] of the sending node. `to` is that of the receiving node.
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

/// An entry of the SWIM member table, as it is sent in a handshake.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct WireMember {
    pub identity: Identity,
    pub incarnation: Incarnation,
    pub state: WireState,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "u32", into = "u32")]
pub(super) enum WireState {
    /// The member is alive. Any state that a later version adds is decoded as this one.
    Alive,
    Suspect,
    Down,
    /// The member has left gracefully.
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
    /// The dialed node is not the one that the dialing side asked for (the [`Addressee`]).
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

/// Generates `Message::encode` and `Message::decode` from the list of kind numbers. These numbers must never change.
macro_rules! kinds {
    ($($number:literal $name:ident),* $(,)?) => {
        impl Message {
            /// Encodes the message as one byte for its kind, followed by its body.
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

            /// Decodes a message. An unknown kind yields [`Message::Unknown`].
            ///
            /// # Errors
            /// Fails if the body is malformed.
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

// 0.11.0 sends the kind 16, so no new message may have it.
kinds! {
    3 Call, 4 Answer, 5 Notice, 6 Ack, 7 Deltas, 8 Compare, 9 Compared, 10 Leaving, 11 Hello, 12 Refused, 13 Digests,
    14 Records, 15 Settling, 17 Heartbeat,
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
