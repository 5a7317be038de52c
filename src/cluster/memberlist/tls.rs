//! Alertmanager's transport under `--cluster.tls-config`. There is no UDP: packets travel as frames on a long-lived
//! connection, and a stream starts with one empty frame.
//!
//! Alertmanager drops whatever follows a frame in the same TLS record, so each frame is flushed by itself.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use prost::Message as _;
use tokio::{
    io::{AsyncRead, AsyncReadExt},
    sync::mpsc,
    time::timeout,
};

use super::{
    streams::{StreamEvent, with_tcp_timeout, write},
    wire::RECEIVED_PACKET_BYTES_MAX,
};
use crate::cluster::{
    env::{Env, Event},
    network::Stream,
    streams::{frames::StreamError, handshake},
};

const VERSION: &str = "v0.1.0";
const QUEUE_MAX: usize = 256;
/// The time without a packet after which a connection is closed.
const IDLE: Duration = Duration::from_secs(60);

/// A message of Alertmanager's TLS transport. On the wire, its length precedes it as four little-endian bytes.
#[derive(Clone, PartialEq, prost::Message)]
struct Frame {
    #[prost(string, tag = "1")]
    version: String,
    /// Whether the frame carries a packet, as opposed to starting a stream. Alertmanager declares this as an enum of
    /// two values.
    #[prost(bool, tag = "2")]
    is_packet: bool,
    /// The sending node's listen address, which may be a wildcard such as `0.0.0.0:9094`.
    #[prost(string, tag = "3")]
    from: String,
    #[prost(bytes = "vec", tag = "4")]
    packet: Vec<u8>,
}

impl Frame {
    fn to_bytes(&self) -> Vec<u8> {
        let length = u32::try_from(self.encoded_len()).unwrap_or(u32::MAX);
        [&length.to_le_bytes()[..], &self.encode_to_vec()].concat()
    }
}

/// Returns the encoded empty frame that tells the other side that this TLS connection carries a memberlist stream, and
/// not packets.
pub(super) fn stream_frame() -> Vec<u8> {
    Frame { version: VERSION.to_owned(), ..Frame::default() }.to_bytes()
}

/// Opens a TLS connection to `to` for memberlist's packets. Returns its send queue, which closes when the connection
/// ends.
pub(in crate::cluster) fn open(env: &Arc<Env>, to: SocketAddr) -> mpsc::Sender<Vec<u8>> {
    let env = Arc::clone(env);
    let (sender, queue) = mpsc::channel(QUEUE_MAX);
    tokio::spawn(async move {
        if send_packets(&env, to, queue).await.is_err() {
            env.metrics.tls.write_errors_total.with_label_values(&["packet"]).inc();
        }
    });
    sender
}

async fn send_packets(env: &Env, to: SocketAddr, mut queue: mpsc::Receiver<Vec<u8>>) -> Result<(), StreamError> {
    let from = env.shared().identity.address.to_string();
    let mut stream = with_tcp_timeout(env, handshake::open_stream(env, to)).await?;

    loop {
        let packet = tokio::select! {
            biased;
            // The other side never writes, so a read completes only when the connection ends.
            _ = stream.read_u8() => None,
            packet = timeout(IDLE, queue.recv()) => packet.ok().flatten(),
        };
        let Some(packet) = packet else { return Ok(()) };

        env.metrics.tls.packet_bytes_sent_total.inc_by(packet.len() as u64);
        let frame = Frame { version: VERSION.to_owned(), is_packet: true, from: from.clone(), packet };
        with_tcp_timeout(env, write(env, &mut stream, &frame.to_bytes())).await?;
    }
}

/// Reads packets from an accepted connection and passes them to the node's task. Returns `Ok` when a frame says that a
/// stream starts instead. `head` holds the connection's first two bytes, which were already read.
pub(super) async fn receive_packets(
    env: &Env,
    stream: &mut Box<dyn Stream>,
    head: [u8; 2],
    remote: SocketAddr,
) -> Result<(), StreamError> {
    let mut input = head.as_slice().chain(stream);
    let mut frame = with_tcp_timeout(env, read_frame(env, &mut input)).await?;
    while frame.is_packet {
        env.metrics.tls.packet_bytes_received_total.inc_by(frame.packet.len() as u64);

        let mut from = frame.from.parse().unwrap_or(remote);
        if from.ip().is_unspecified() {
            from.set_ip(remote.ip());
        }
        env.report(Event::Memberlist(StreamEvent::Packet(frame.packet, from))).await;

        frame = timeout(2 * IDLE, read_frame(env, &mut input)).await.map_err(|_| StreamError::Timeout)??;
    }

    Ok(())
}

async fn read_frame(env: &Env, input: &mut (impl AsyncRead + Unpin)) -> Result<Frame, StreamError> {
    let length = input.read_u32_le().await? as usize;
    if length > RECEIVED_PACKET_BYTES_MAX {
        return Err(env.count_rejected("foreign"));
    }

    let mut body = vec![0; length];
    input.read_exact(&mut body).await?;

    match Frame::decode(&*body) {
        Ok(frame) if frame.version == VERSION => Ok(frame),
        _ => Err(env.count_rejected("foreign")),
    }
}
