//! memberlist's TCP streams, which carry one request per connection. Each stream runs in a task of its own, and reaches
//! the member table by sending [`StreamEvent`]s to the node's task.

use std::{io, net::SocketAddr, sync::Arc};

use prost::Message as _;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    sync::oneshot,
    time::{Instant, timeout},
};

use super::{
    META,
    records::{self, Record},
    tls,
    wire::{Ack, FullState, Node, NodeState, Part, Ping, STREAM_BYTES_MAX, StreamMessage, WireError},
};
use crate::cluster::{
    env::{Env, Event},
    metrics::{FULL_STATE, UPDATE},
    network::Stream,
    streams::{frames::StreamError, handshake},
};

const READ_STEP_BYTES: usize = 16 << 10;

type Nodes = Vec<(Node, NodeState)>;

/// An event that the task of a memberlist stream reports to the node's task.
#[derive(Debug)]
pub(in crate::cluster) enum StreamEvent {
    /// Hands the node's task the member list that arrived in a push-pull, which may be empty. The task replies on the
    /// channel with this node's own member list, to send to the other side.
    Members(Nodes, oneshot::Sender<Nodes>),
    Ping(Ping, oneshot::Sender<Option<Ack>>),
    Ack(Ack),
    /// A memberlist packet has arrived over a TLS connection, from this address.
    Packet(Vec<u8>, SocketAddr),
    /// These records from one Alertmanager were new to this node, so the other members may lack them too.
    Merged(Vec<Record>),
    /// This node dialed `to` in search of a peer, found an Alertmanager there, and completed a push-pull with it.
    Joined {
        to: SocketAddr,
        started: Instant,
    },
    Exchanged {
        to: SocketAddr,
        started: Instant,
        succeeded: bool,
    },
    Sent {
        to: SocketAddr,
        succeeded: bool,
    },
    /// A read of the state of the Alertmanager at `to` has ended. `bytes` is the size of the state, or `None` if the
    /// read failed.
    Read {
        to: SocketAddr,
        bytes: Option<usize>,
    },
}

/// Exchanges members and records with `to`, which makes this node a member of its cluster. Fails unless an Alertmanager
/// answers.
pub(in crate::cluster) async fn push_pull(env: &Env, to: SocketAddr) -> Result<(), StreamError> {
    let nodes = members(env, Vec::new()).await?;
    let (nodes, state) = call_push_pull(env, to, || own_state(env, false, nodes)).await?;
    let is_alertmanager = is_alertmanager_at(to, &nodes);

    members(env, nodes).await?;
    merge_state(env, &state).await;

    if is_alertmanager { Ok(()) } else { Err(StreamError::NoPreface) }
}

/// Fetches and merges the state of the Alertmanager at `to`, without sending any. Returns the state's size in bytes.
pub(in crate::cluster) async fn read(env: &Env, to: SocketAddr) -> Result<usize, StreamError> {
    let request = || StreamMessage::PushPull { join: false, nodes: Vec::new(), state: FullState::default() };
    let (nodes, state) = call_push_pull(env, to, request).await?;

    members(env, nodes).await?;
    let changed = merge_state(env, &state).await;
    env.report(Event::Memberlist(StreamEvent::Merged(changed))).await;

    Ok(state.encoded_len())
}

/// Tells the Alertmanager at `to` that this node has left. All records are sent along, since some may still be queued.
pub(in crate::cluster) async fn leave(env: &Env, to: SocketAddr, own: Node) -> Result<(), StreamError> {
    call_push_pull(env, to, || own_state(env, false, vec![(own, NodeState::Left)])).await.map(drop)
}

/// Sends the records in `part` to `to`, and waits until the other side has closed the stream. The protocol has no other
/// acknowledgement.
pub(in crate::cluster) async fn send(env: &Env, to: SocketAddr, part: Part) -> Result<(), StreamError> {
    count_sent(env, UPDATE, part.data.len());

    with_tcp_timeout(env, async {
        let mut stream = request(env, to, || StreamMessage::User(part)).await?;
        match stream.read_u8().await {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(()),
            Err(error) => Err(error.into()),
            Ok(_) => Err(StreamError::Malformed),
        }
    })
    .await
}

pub(in crate::cluster) async fn ping(env: &Env, to: SocketAddr, ping: Ping) -> Result<Ack, StreamError> {
    match call(env, to, || StreamMessage::Ping(ping)).await? {
        StreamMessage::Ack(ack) => Ok(ack),
        _ => Err(StreamError::Malformed),
    }
}

/// Serves an accepted memberlist stream. `head` holds its first two bytes, which were already read.
pub(in crate::cluster) async fn serve(
    env: &Arc<Env>,
    mut stream: Box<dyn Stream>,
    head: [u8; 2],
    from: SocketAddr,
) -> Result<(), StreamError> {
    let mut received = head.to_vec();
    if env.config.tls.is_some() {
        tls::receive_packets(env, &mut stream, head, from).await?;
        received.clear();
    }

    let request = with_tcp_timeout(env, receive(env, &mut stream, received, &env.config.label)).await?;
    if env.keyring.encrypts() {
        env.reject_alertmanager(from);
        return Ok(());
    }

    match request {
        StreamMessage::PushPull { join, nodes, state } => {
            let own_nodes = members(env, nodes).await?;
            let answer = own_state(env, join, own_nodes).encode("");
            let written = with_tcp_timeout(env, write(env, &mut stream, &answer)).await;
            merge_state(env, &state).await;
            written
        }
        StreamMessage::User(part) => {
            let changed = records::merge_all(env, &[part], UPDATE).await;
            env.report(Event::Memberlist(StreamEvent::Merged(changed))).await;
            Ok(())
        }
        StreamMessage::Ping(ping) => match ask_node(env, |reply| StreamEvent::Ping(ping, reply)).await? {
            Some(ack) => with_tcp_timeout(env, write(env, &mut stream, &StreamMessage::Ack(ack).encode(""))).await,
            None => Ok(()),
        },
        StreamMessage::Ack(_) | StreamMessage::Error(_) => Err(StreamError::Malformed),
    }
}

/// Whether an Alertmanager answered at `address`, judging by the member list `nodes` in its push-pull.
///
/// The answer does not say which member sent it. If no member advertises `address`, as behind a NAT or a Kubernetes
/// service, any of them may have answered.
fn is_alertmanager_at(address: SocketAddr, nodes: &Nodes) -> bool {
    let alive = || nodes.iter().filter(|(_, state)| *state == NodeState::Alive).map(|(node, _)| node);
    let is_alias = alive().all(|node| node.address != address);
    alive().any(|node| !node.meta.starts_with(META) && (is_alias || node.address == address))
}

fn own_state(env: &Env, join: bool, nodes: Nodes) -> StreamMessage {
    let state = records::full_state(env);
    count_sent(env, FULL_STATE, state.encoded_len());
    StreamMessage::PushPull { join, nodes, state }
}

async fn merge_state(env: &Env, state: &FullState) -> Vec<Record> {
    let changed = records::merge_all(env, &state.parts, FULL_STATE).await;
    env.metrics.exchanged_records_total.inc_by(changed.len() as u64);
    changed
}

fn count_sent(env: &Env, msg_type: &str, bytes: usize) {
    env.metrics.messages_sent_total.with_label_values(&[msg_type]).inc();
    env.metrics.messages_sent_size_total.with_label_values(&[msg_type]).inc_by(bytes as u64);
}

async fn members(env: &Env, theirs: Nodes) -> Result<Nodes, StreamError> {
    ask_node(env, |reply| StreamEvent::Members(theirs, reply)).await
}

async fn ask_node<T>(env: &Env, event: impl FnOnce(oneshot::Sender<T>) -> StreamEvent) -> Result<T, StreamError> {
    let (reply, replied) = oneshot::channel();
    env.report(Event::Memberlist(event(reply))).await;
    replied.await.map_err(|_| io::Error::other("this node is not a member").into())
}

async fn call_push_pull(
    env: &Env,
    to: SocketAddr,
    message: impl FnOnce() -> StreamMessage,
) -> Result<(Nodes, FullState), StreamError> {
    match call(env, to, message).await? {
        StreamMessage::PushPull { nodes, state, .. } => Ok((nodes, state)),
        StreamMessage::Error(text) => Err(io::Error::other(format!("Alertmanager answered {text:.200}")).into()),
        _ => Err(StreamError::Malformed),
    }
}

async fn call(
    env: &Env,
    to: SocketAddr,
    message: impl FnOnce() -> StreamMessage,
) -> Result<StreamMessage, StreamError> {
    with_tcp_timeout(env, async {
        let mut stream = request(env, to, message).await?;
        receive(env, &mut stream, Vec::new(), "").await
    })
    .await
}

/// Connects to `to`, writes a request and returns the stream. `message` is called only once there is a connection,
/// because the request may hold the whole state.
async fn request(
    env: &Env,
    to: SocketAddr,
    message: impl FnOnce() -> StreamMessage,
) -> Result<Box<dyn Stream>, StreamError> {
    let mut stream = handshake::open_stream(env, to).await?;
    if env.config.tls.is_some() {
        write(env, &mut stream, &tls::stream_frame()).await?;
    }

    let bytes = message().encode(&env.config.label);
    write(env, &mut stream, &bytes).await?;
    Ok(stream)
}

pub(super) async fn with_tcp_timeout<T>(
    env: &Env,
    work: impl Future<Output = Result<T, StreamError>>,
) -> Result<T, StreamError> {
    timeout(env.config.tcp_timeout, work).await.unwrap_or(Err(StreamError::Timeout))
}

/// Writes `bytes` and flushes the stream. Under TLS, the flush ends the TLS record.
pub(super) async fn write(env: &Env, stream: &mut Box<dyn Stream>, bytes: &[u8]) -> Result<(), StreamError> {
    env.metrics.stream_sent_bytes_total.inc_by(bytes.len() as u64);
    stream.write_all(bytes).await?;
    Ok(stream.flush().await?)
}

async fn receive(
    env: &Env,
    stream: &mut Box<dyn Stream>,
    mut received: Vec<u8>,
    label: &str,
) -> Result<StreamMessage, StreamError> {
    loop {
        match StreamMessage::decode(&received, label) {
            Ok(message) => return Ok(message),
            Err(WireError::Incomplete) if received.len() < STREAM_BYTES_MAX => {}
            Err(WireError::Incomplete | WireError::TooLarge) => {
                env.limit_reached("memberlist_state");
                return Err(io::Error::other(WireError::TooLarge).into());
            }
            Err(WireError::Label) => return Err(env.count_rejected("label")),
            Err(WireError::Malformed) => return Err(env.count_rejected("foreign")),
        }

        received.reserve(READ_STEP_BYTES);
        match stream.read_buf(&mut received).await? {
            0 => return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into()),
            length => env.metrics.stream_received_bytes_total.inc_by(length as u64),
        }
    }
}
