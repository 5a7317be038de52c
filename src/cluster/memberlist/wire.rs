//! The format of memberlist's packets and stream messages, and of the records that Alertmanager puts into them. No I/O.
//!
//! ```text
//! packet   [label] [checksum] [compression] [compound] message
//! stream   [label] [compression] message         only the dialing side writes a label
//! message  type 1 | MessagePack map | data
//! ```
//!
//! Two messages crash Alertmanager up to 0.34: a member with one to five version bytes, and compressed data that is
//! empty. Neither can be written: [`Node::versions`] has a fixed length, and the writer never compresses.

use std::net::{IpAddr, SocketAddr};

use bytes::Bytes;
use prost::Message as _;
use weezl::{BitOrder, LzwStatus, decode::Decoder};

use super::msgpack::{Fields, MapWriter, number, prefixed, take};

/// The protocol versions that Alertmanager announces: the lowest, highest and current version of memberlist, then the
/// same three of its delegate.
pub const VERSIONS: [u8; 6] = [1, 5, 2, 0, 0, 0];
/// The maximum size of a packet that this node sends.
pub const PACKET_BYTES_MAX: usize = 1400;
/// The maximum size of a packet that this node accepts, both before and after decompression.
pub const RECEIVED_PACKET_BYTES_MAX: usize = 64 << 10;
/// The maximum size of a stream message, as in memberlist. A compressed message may expand to twice this size.
pub const STREAM_BYTES_MAX: usize = 20 << 20;
const NODES_MAX: usize = 1024;
/// The maximum size of a member's name, and also of its meta data.
const NODE_FIELD_BYTES_MAX: usize = 512;
const LAYERS_MAX: u32 = 4;

const PING: u8 = 0;
const INDIRECT_PING: u8 = 1;
const ACK: u8 = 2;
const SUSPECT: u8 = 3;
const ALIVE: u8 = 4;
const DEAD: u8 = 5;
const PUSH_PULL: u8 = 6;
const COMPOUND: u8 = 7;
const USER: u8 = 8;
const COMPRESSED: u8 = 9;
const NACK: u8 = 11;
const CHECKSUM: u8 = 12;
const ERROR: u8 = 13;
const LABEL: u8 = 244;

static CRC_32: crc::Crc<u32> = crc::Crc::<u32>::new(&crc::CRC_32_ISO_HDLC);

/// The reason why bytes could not be decoded as a memberlist message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WireError {
    /// The bytes end before the message does. On a stream, the caller reads more and decodes again.
    #[error("incomplete message")]
    Incomplete,
    #[error("malformed message")]
    Malformed,
    #[error("message too large")]
    TooLarge,
    #[error("different --cluster.label")]
    Label,
}

/// A member, as memberlist's messages describe it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node {
    pub name: String,
    pub address: SocketAddr,
    /// The version number of the statements about this member. The member raises it to refute a report that it is
    /// suspect or dead.
    pub incarnation: u32,
    /// The member's meta data, which marks a Carillon node. An Alertmanager has none, and passes on that of others
    /// unread.
    pub meta: Vec<u8>,
    pub versions: [u8; 6],
}

/// A member's state in a push-pull.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeState {
    Alive = 0,
    Suspect = 1,
    Dead = 2,
    Left = 3,
}

/// A memberlist ping, which asks the member named `node` to show with an [`Ack`] that it is alive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ping {
    pub seq: u32,
    pub node: String,
    pub source_node: String,
    /// The address to send the ack to. With `None`, it goes to the source of the packet.
    pub source: Option<SocketAddr>,
}

/// The answer to the [`Ping`] with the sequence number `seq`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ack {
    pub seq: u32,
    pub payload: Vec<u8>,
}

/// The body of a `Suspect` or `Dead` message: the member `from` reports that the member `node` does not answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    pub node: String,
    pub incarnation: u32,
    pub from: String,
}

/// A memberlist message that travels in a packet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    Ping(Ping),
    /// Asks the receiving member to ping `target` and to relay the ack. With `nack`, it must also report if no ack
    /// comes.
    IndirectPing {
        ping: Ping,
        target: SocketAddr,
        nack: bool,
    },
    Ack(Ack),
    Nack {
        seq: u32,
    },
    Alive(Node),
    Suspect(Report),
    /// Reports a member as dead. A member that reports itself has left gracefully.
    Dead(Report),
    User(Part),
}

/// A memberlist message that travels on a TCP stream. A connection carries one request, and at most one answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StreamMessage {
    /// Carries the sending member's member list and state, and is answered with those of the receiving member. An empty
    /// push-pull reads a node's state without joining its cluster.
    PushPull {
        join: bool,
        nodes: Vec<(Node, NodeState)>,
        state: FullState,
    },
    /// Carries silences or log entries. There is no answer: the receiving member just closes the stream.
    User(Part),
    Ping(Ping),
    Ack(Ack),
    Error(String),
}

/// A list of records of one kind, as in Alertmanager's `clusterpb.Part`.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Part {
    /// The kind of the records: `sil` for silences, or `nfl` for the notification log.
    #[prost(string, tag = "1")]
    pub key: String,
    /// The encoded records, each preceded by its length.
    #[prost(bytes = "bytes", tag = "2")]
    pub data: Bytes,
}

/// All silences and log entries of a node, as a push-pull carries them.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct FullState {
    #[prost(message, repeated, tag = "1")]
    pub parts: Vec<Part>,
}

/// Whether a memberlist packet or stream can start with `byte`. Carillon's own protocol never starts with such a byte.
#[must_use]
pub fn is_first_byte(byte: u8) -> bool {
    byte <= ERROR || byte == LABEL
}

impl Part {
    /// Builds a part of the kind `key` from encoded `records`.
    #[must_use]
    pub fn new(key: &str, records: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Self {
        let mut data = Vec::new();
        for record in records {
            prost::encoding::encode_varint(record.as_ref().len() as u64, &mut data);
            data.extend_from_slice(record.as_ref());
        }
        Part { key: key.to_owned(), data: data.into() }
    }

    /// Iterates over the encoded records. A truncated record yields an error and ends the iteration.
    pub fn records(&self) -> impl Iterator<Item = Result<&[u8], WireError>> {
        let mut rest = &self.data[..];
        std::iter::from_fn(move || {
            if rest.is_empty() {
                return None;
            }

            let length = prost::encoding::decode_varint(&mut rest).map_err(|_| WireError::Malformed);
            let record = length.and_then(|length| take(&mut rest, length));
            if record.is_err() {
                rest = &[];
            }
            Some(record)
        })
    }
}

impl Message {
    /// Encodes a packet with only this message, for the cluster with `label`.
    #[must_use]
    pub fn encode(&self, label: &str) -> Vec<u8> {
        let mut out = label_header(label);
        match self {
            Message::Ping(ping) => ping.write(&mut begin(PING, &mut out)),
            Message::IndirectPing { ping, target, nack } => {
                let mut map = begin(INDIRECT_PING, &mut out);
                ping.write(&mut map);
                map.flag("Nack", *nack).number("Port", target.port()).bytes("Target", octets(*target));
            }
            Message::Ack(ack) => ack.write(&mut begin(ACK, &mut out)),
            Message::Nack { seq } => _ = begin(NACK, &mut out).number("SeqNo", *seq),
            Message::Alive(node) => node.write("Node", &mut begin(ALIVE, &mut out)),
            Message::Suspect(report) => report.write(&mut begin(SUSPECT, &mut out)),
            Message::Dead(report) => report.write(&mut begin(DEAD, &mut out)),
            Message::User(part) => {
                out.push(USER);
                out.extend(part.encode_to_vec());
            }
        }

        out
    }

    /// Decodes all messages in `packet`. `Alive` messages with an invalid member are left out, because passing such a
    /// member on could crash an Alertmanager.
    ///
    /// # Errors
    /// Fails if the packet has another label than `label`, is malformed, or decompresses to more than
    /// [`RECEIVED_PACKET_BYTES_MAX`].
    pub fn decode(packet: &[u8], label: &str) -> Result<Vec<Message>, WireError> {
        let (theirs, body) = split_label(packet)?;

        let mut messages = Vec::new();
        let mut budget = RECEIVED_PACKET_BYTES_MAX;
        read_layer(body, LAYERS_MAX, &mut budget, &mut messages)?;

        if theirs == label.as_bytes() { Ok(messages) } else { Err(WireError::Label) }
    }

    fn read(kind: u8, fields: &Fields<'_>) -> Result<Option<Message>, WireError> {
        Ok(Some(match kind {
            PING => Message::Ping(Ping::read(fields)?),
            INDIRECT_PING => Message::IndirectPing {
                ping: Ping::read(fields)?,
                target: address(fields, "Target", "Port")?.ok_or(WireError::Malformed)?,
                nack: fields.flag("Nack"),
            },
            ACK => Message::Ack(Ack::read(fields)?),
            NACK => Message::Nack { seq: fields.number("SeqNo")? },
            ALIVE => return Ok(Node::read("Node", fields)?.map(Message::Alive)),
            SUSPECT => Message::Suspect(Report::read(fields)?),
            DEAD => Message::Dead(Report::read(fields)?),
            _ => return Err(WireError::Malformed),
        }))
    }
}

impl StreamMessage {
    /// Encodes the message for a stream. `label` is the cluster's label in a request, and empty in an answer.
    #[must_use]
    pub fn encode(&self, label: &str) -> Vec<u8> {
        let mut out = label_header(label);
        match self {
            StreamMessage::PushPull { join, nodes, state } => {
                begin(PUSH_PULL, &mut out)
                    .flag("Join", *join)
                    .number("Nodes", nodes.len() as u64)
                    .number("UserStateLen", state.encoded_len() as u64);
                for (node, state) in nodes {
                    node.write("Name", MapWriter::new(&mut out).number("State", *state as u8));
                }
                out.extend(state.encode_to_vec());
            }
            StreamMessage::User(part) => {
                begin(USER, &mut out).number("UserMsgLen", part.encoded_len() as u64);
                out.extend(part.encode_to_vec());
            }
            StreamMessage::Ping(ping) => ping.write(&mut begin(PING, &mut out)),
            StreamMessage::Ack(ack) => ack.write(&mut begin(ACK, &mut out)),
            StreamMessage::Error(text) => _ = begin(ERROR, &mut out).bytes("Error", text),
        }

        out
    }

    /// Decodes a message from the `bytes` received so far. `label` is the cluster's label for a request, and empty for
    /// an answer.
    ///
    /// # Errors
    /// Returns [`WireError::Incomplete`] until the whole message has arrived, because only its structure shows where it
    /// ends. The other errors are final.
    pub fn decode(bytes: &[u8], label: &str) -> Result<StreamMessage, WireError> {
        let (theirs, body) = split_label(bytes)?;
        let message = match body {
            [COMPRESSED, compressed @ ..] => {
                let plain = decompress(compressed, 2 * STREAM_BYTES_MAX)?;
                Self::read(&plain).map_err(|_| WireError::Malformed)?
            }
            plain => Self::read(plain)?,
        };

        if theirs == label.as_bytes() { Ok(message) } else { Err(WireError::Label) }
    }

    fn read(mut input: &[u8]) -> Result<StreamMessage, WireError> {
        let kind = *input.split_off_first().ok_or(WireError::Incomplete)?;
        let fields = Fields::read(&mut input)?;

        Ok(match kind {
            PUSH_PULL => StreamMessage::PushPull {
                join: fields.flag("Join"),
                nodes: read_nodes(&mut input, fields.number("Nodes")?)?,
                state: read_state(take(&mut input, fields.number("UserStateLen")?)?)?,
            },
            USER => StreamMessage::User(read_part(take(&mut input, fields.number("UserMsgLen")?)?)?),
            PING => StreamMessage::Ping(Ping::read(&fields)?),
            ACK => StreamMessage::Ack(Ack::read(&fields)?),
            ERROR => StreamMessage::Error(fields.text("Error")?),
            _ => return Err(WireError::Malformed),
        })
    }
}

impl Node {
    fn write(&self, name_key: &str, map: &mut MapWriter<'_>) {
        map.bytes("Addr", octets(self.address)).number("Incarnation", self.incarnation).bytes("Meta", &self.meta);
        map.bytes(name_key, &self.name).number("Port", self.address.port()).bytes("Vsn", self.versions);
    }

    fn read(name_key: &str, fields: &Fields<'_>) -> Result<Option<Node>, WireError> {
        let name = fields.text(name_key)?;
        let meta = fields.bytes("Meta")?;
        let incarnation = fields.number("Incarnation")?;
        let address = address(fields, "Addr", "Port")?;
        let versions = fields.bytes("Vsn")?;

        let Some(address) = address else { return Ok(None) };
        let Ok(versions) = versions.try_into() else { return Ok(None) };
        let is_valid = !name.is_empty() && name.len().max(meta.len()) <= NODE_FIELD_BYTES_MAX;
        Ok(is_valid.then(|| Node { name, address, incarnation, meta: meta.to_vec(), versions }))
    }
}

impl Ping {
    fn write(&self, map: &mut MapWriter<'_>) {
        map.bytes("Node", &self.node).number("SeqNo", self.seq).bytes("SourceNode", &self.source_node);
        if let Some(source) = self.source {
            map.bytes("SourceAddr", octets(source)).number("SourcePort", source.port());
        }
    }

    fn read(fields: &Fields<'_>) -> Result<Ping, WireError> {
        Ok(Ping {
            seq: fields.number("SeqNo")?,
            node: fields.text("Node")?,
            source_node: fields.text("SourceNode")?,
            source: address(fields, "SourceAddr", "SourcePort")?,
        })
    }
}

impl Ack {
    fn write(&self, map: &mut MapWriter<'_>) {
        map.bytes("Payload", &self.payload).number("SeqNo", self.seq);
    }

    fn read(fields: &Fields<'_>) -> Result<Ack, WireError> {
        Ok(Ack { seq: fields.number("SeqNo")?, payload: fields.bytes("Payload")?.to_vec() })
    }
}

impl Report {
    fn write(&self, map: &mut MapWriter<'_>) {
        map.bytes("From", &self.from).number("Incarnation", self.incarnation).bytes("Node", &self.node);
    }

    fn read(fields: &Fields<'_>) -> Result<Report, WireError> {
        Ok(Report {
            node: fields.text("Node")?,
            incarnation: fields.number("Incarnation")?,
            from: fields.text("From")?,
        })
    }
}

fn begin(kind: u8, out: &mut Vec<u8>) -> MapWriter<'_> {
    out.push(kind);
    MapWriter::new(out)
}

/// Returns the header that carries `label`, or no bytes if the label is empty. A label over 255 bytes is truncated.
/// That is harmless, because Alertmanager refuses to start with such a label.
fn label_header(label: &str) -> Vec<u8> {
    match u8::try_from(label.len()).unwrap_or(u8::MAX) {
        0 => Vec::new(),
        length => [&[LABEL, length], &label.as_bytes()[..length.into()]].concat(),
    }
}

fn split_label(bytes: &[u8]) -> Result<(&[u8], &[u8]), WireError> {
    let Some(mut rest) = bytes.strip_prefix(&[LABEL]) else { return Ok((&[], bytes)) };
    Ok((prefixed(&mut rest, 1)?, rest))
}

/// Unwraps the checksum, compression and compound layers of `input`, at most `layers` deep, and appends the messages to
/// `out`. `budget` is the number of bytes that the packet's compressed parts may still expand to in total.
fn read_layer(mut input: &[u8], layers: u32, budget: &mut usize, out: &mut Vec<Message>) -> Result<(), WireError> {
    let layers = layers.checked_sub(1).ok_or(WireError::Malformed)?;

    match *input.split_off_first().ok_or(WireError::Incomplete)? {
        CHECKSUM => {
            let checksum = number(&mut input, 4)?;
            if checksum != u64::from(CRC_32.checksum(input)) {
                return Err(WireError::Malformed);
            }
            read_layer(input, layers, budget, out)?;
        }
        COMPRESSED => {
            let plain = decompress(input, *budget)?;
            *budget -= plain.len();
            read_layer(&plain, layers, budget, out)?;
        }
        COMPOUND => {
            let count = number(&mut input, 1)?;
            let mut lengths = take(&mut input, 2 * count)?;
            for _ in 0..count {
                let length = number(&mut lengths, 2)?;
                let part = take(&mut input, length)?;
                read_layer(part, layers, budget, out)?;
            }
        }
        USER => out.push(Message::User(read_part(input)?)),
        kind => out.extend(Message::read(kind, &Fields::read(&mut input)?)?),
    }

    Ok(())
}

fn read_nodes(input: &mut &[u8], count: usize) -> Result<Vec<(Node, NodeState)>, WireError> {
    if count > NODES_MAX {
        return Err(WireError::TooLarge);
    }

    let mut nodes = Vec::new();
    for _ in 0..count {
        let fields = Fields::read(input)?;
        let node = Node::read("Name", &fields)?;
        let states = [NodeState::Alive, NodeState::Suspect, NodeState::Dead, NodeState::Left];
        let state = states.get(fields.number::<usize>("State")?).copied();
        nodes.extend(node.zip(state));
    }

    Ok(nodes)
}

fn read_part(bytes: &[u8]) -> Result<Part, WireError> {
    Part::decode(bytes).map_err(|_| WireError::Malformed)
}

/// Decodes the state in a push-pull. It reads part by part and limits their number, because millions of empty parts
/// would take 28 times their encoded size in memory.
fn read_state(mut input: &[u8]) -> Result<FullState, WireError> {
    const PART_TAG: u8 = 0x0A;
    const PARTS_MAX: usize = 16;

    let mut parts = Vec::new();
    while input.split_off_first() == Some(&PART_TAG) {
        if parts.len() == PARTS_MAX {
            return Err(WireError::TooLarge);
        }
        parts.push(Part::decode_length_delimited(&mut input).map_err(|_| WireError::Malformed)?);
    }

    Ok(FullState { parts })
}

/// Decompresses a message to at most `limit` bytes. memberlist's only algorithm is LZW, as used in GIF.
fn decompress(mut input: &[u8], limit: usize) -> Result<Vec<u8>, WireError> {
    let mut compressed = Fields::read(&mut input)?.bytes("Buf")?;
    let mut decoder = Decoder::new(BitOrder::Lsb, 8);
    let mut plain = Vec::new();
    let mut chunk = [0; 4096];

    loop {
        let step = decoder.decode_bytes(compressed, &mut chunk);
        compressed = &compressed[step.consumed_in..];
        plain.extend_from_slice(&chunk[..step.consumed_out]);

        match step.status {
            _ if plain.len() > limit => return Err(WireError::TooLarge),
            Ok(LzwStatus::Done) => return Ok(plain),
            Ok(LzwStatus::Ok) => {}
            Ok(LzwStatus::NoProgress) if step.consumed_in + step.consumed_out > 0 => {}
            Ok(LzwStatus::NoProgress) | Err(_) => return Err(WireError::Malformed),
        }
    }
}

fn octets(address: SocketAddr) -> Vec<u8> {
    match address.ip().to_canonical() {
        IpAddr::V4(ip) => ip.octets().to_vec(),
        IpAddr::V6(ip) => ip.octets().to_vec(),
    }
}

fn address(fields: &Fields<'_>, ip_key: &str, port_key: &str) -> Result<Option<SocketAddr>, WireError> {
    let bytes = fields.bytes(ip_key)?;
    let port: u16 = fields.number(port_key)?;
    if port == 0 {
        return Ok(None);
    }

    let ip = <[u8; 4]>::try_from(bytes).map(IpAddr::from).or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from));
    Ok(ip.ok().map(|ip| SocketAddr::new(ip.to_canonical(), port)))
}
