//! Sends messages to peers over the UDP socket and the outgoing TCP streams, and receives datagrams.
//! [`Traffic::channels`] is the only place that chooses between UDP and TCP.

use std::{collections::BTreeMap, io, net::SocketAddr, sync::Arc, time::Duration};

use bytes::Bytes;
use tokio::{
    sync::mpsc::{self, error::TrySendError},
    time::{Instant, sleep},
};

use super::heartbeat;
use crate::cluster::{
    Notice,
    env::{Env, ReplyTo},
    identity::Identity,
    memberlist,
    network::Datagrams,
    peers::{Peer, Peers, Status},
    route::Route,
    streams::{
        keyring::ReplayFilter,
        link,
        queue::{BATCHES_SHARE, Link},
    },
    wire::{
        BODY_HEAD_BYTES, FLAG_SEALED, MAGIC, Message, PACKET_HEAD_BYTES, UDP_MESSAGE_BYTES_MAX, VERSION_MAX,
        VERSION_MIN,
    },
};

/// When the table of outgoing streams to peers reaches this size, the streams that have closed are removed from it.
const LINKS_MAX: usize = 2048;
const PACKET_LINKS_MAX: usize = 512;

/// The class of a message, which decides whether it goes over UDP, TCP or both.
#[derive(Clone, Copy, Debug)]
pub(super) enum Traffic {
    Membership,
    Question,
    /// The retry of a request to a peer that got no answer over UDP.
    QuestionRetry,
    /// The answer to a peer's request that came over UDP. A request that comes on a stream is answered on that stream.
    Answer,
    Notice(Notice),
    /// The messages `Settling` and `Leaving`, which announce a change of this node's status.
    Lifecycle,
    /// The acknowledgement of changed records that came by gossip.
    Ack,
    Batch,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Channels {
    pub udp: bool,
    pub tcp: bool,
}

impl Traffic {
    /// Returns the transports for this class of message. `fits` says that there is a UDP socket and the message fits in
    /// a datagram. `fallback` says that UDP to the peer has failed recently.
    ///
    /// Messages with a deadline prefer UDP, because under packet loss a stream stalls for seconds behind a batch.
    /// `cluster/tests/transports.rs` measures it.
    fn channels(self, fits: bool, fallback: bool) -> Channels {
        match self {
            Traffic::Membership | Traffic::Question | Traffic::Answer | Traffic::Notice(Notice::Periodic) => {
                Channels { udp: fits, tcp: !fits || fallback }
            }
            Traffic::Lifecycle | Traffic::Notice(Notice::Once) => Channels { udp: fits, tcp: true },
            Traffic::QuestionRetry | Traffic::Batch | Traffic::Ack => Channels { udp: false, tcp: true },
        }
    }
}

pub(super) struct Transport {
    env: Arc<Env>,
    /// The UDP socket, or `None` with TLS, which uses no UDP.
    udp: Option<Box<dyn Datagrams>>,
    packets_sent: u64,
    replay_filter: ReplayFilter,
    /// The outgoing message stream to each peer, by name: the dialed address and the stream's send queue.
    links: BTreeMap<Arc<str>, (SocketAddr, Link)>,
    /// The send queues of the connections that carry memberlist's packets under TLS, by address.
    packet_links: BTreeMap<SocketAddr, mpsc::Sender<Vec<u8>>>,
}

impl Transport {
    pub fn new(env: Arc<Env>, udp: Option<Box<dyn Datagrams>>) -> Self {
        Transport {
            env,
            udp,
            packets_sent: 0,
            replay_filter: ReplayFilter::default(),
            links: BTreeMap::new(),
            packet_links: BTreeMap::new(),
        }
    }

    pub fn has_udp(&self) -> bool {
        self.udp.is_some()
    }

    /// Returns the transports that `message` takes to a peer whose UDP works.
    pub fn channels(&self, traffic: Traffic, message: &[u8]) -> Channels {
        traffic.channels(self.fits(message), false)
    }

    fn fits(&self, message: &[u8]) -> bool {
        self.has_udp() && message.len() <= UDP_MESSAGE_BYTES_MAX
    }

    /// Sends an encoded message to each peer in `to`. It never waits: if a stream's queue is full, the message is
    /// dropped.
    pub fn send<'a>(
        &mut self,
        to: impl IntoIterator<Item = &'a Peer>,
        traffic: Traffic,
        message: &Bytes,
        now: Instant,
    ) {
        for peer in to {
            let channels = traffic.channels(self.fits(message), peer.needs_tcp_fallback(now));
            self.transmit(&peer.identity.name, &peer.route, channels, message);
        }
    }

    /// Queues `message`, an encoded batch of changed records, on the stream to the peer `to`. Returns false if there is
    /// no stream, or its queue is full.
    pub fn send_batch(&mut self, to: &Peer, message: &Bytes) -> bool {
        self.transmit(&to.identity.name, &to.route, self.channels(Traffic::Batch, message), message)
    }

    /// Returns how many more bytes of batches should be queued for the peer `to`.
    pub fn room_for_batches(&self, to: &Peer) -> usize {
        let dialed = self.links.get(&to.identity.name).map(|(_, link)| link.clone()).filter(|link| !link.is_closed());
        let link = dialed.or_else(|| to.route.stream());
        link.map_or(self.env.config.memory.peer_unwritten() / BATCHES_SHARE, |link| link.room_for_batches())
    }

    /// Sends a SWIM packet to the member `to`. A plain ping or ack is compressed into a `Heartbeat` message where
    /// possible.
    pub fn send_swim(&mut self, to: &Identity, packet: Bytes, peers: &Peers, now: Instant) {
        let peer = peers.get(&to.name);
        let needs_fallback = peer.is_some_and(|peer| peer.needs_tcp_fallback(now));
        let mut channels = Traffic::Membership.channels(self.has_udp(), needs_fallback);
        // foca keeps sending to members that have left. Their addresses must not be dialed.
        channels.tcp &= peer.is_some_and(|peer| !matches!(peer.status(), Status::Left(_)));

        let may_compress =
            !channels.tcp && peer.is_some_and(|peer| peer.identity == *to && peer.accepts_heartbeats(now));
        let heartbeat = if may_compress { heartbeat::compress(&packet) } else { None };
        let message = heartbeat.map_or(Message::Swim(packet), Message::Heartbeat);

        let advertised = Route::new(to.address, false);
        let route = peer.filter(|peer| peer.identity.address == to.address).map_or(&advertised, |peer| &peer.route);
        self.transmit(&to.name, route, channels, &message.encode().into());
    }

    /// Sends `message` back over the transport that the request came by. A reply that is too large for a datagram goes
    /// over the stream to `peer` instead.
    pub fn reply(&mut self, to: &ReplyTo, peer: Option<&Peer>, message: Bytes) {
        match to {
            ReplyTo::Udp(source) => {
                let channels = self.channels(Traffic::Answer, &message);
                if channels.udp {
                    self.send_packet(*source, &message);
                } else if let Some(peer) = peer {
                    self.transmit(&peer.identity.name, &peer.route, channels, &message);
                }
            }
            ReplyTo::Stream(stream) => {
                if let Err(TrySendError::Full(())) = stream.try_send(message) {
                    self.env.limit_reached("stream_queue");
                }
            }
        }
    }

    fn transmit(&mut self, name: &Arc<str>, route: &Route, channels: Channels, message: &Bytes) -> bool {
        if channels.udp
            && let Some(address) = route.datagrams()
        {
            self.send_packet(address, message);
        }
        if !channels.tcp {
            return true;
        }

        let Some(link) = self.link(name, route) else { return false };
        let is_queued = link.try_send(message.clone()).is_ok();
        if !is_queued {
            self.env.limit_reached("stream_queue");
        }
        is_queued
    }

    /// Sends `message` in a datagram with the cluster's header, encrypted if there is a secret. Does nothing without a
    /// UDP socket.
    fn send_packet(&mut self, to: SocketAddr, message: &[u8]) {
        self.packets_sent += 1;

        let mut head = [0u8; PACKET_HEAD_BYTES];
        head[..2].copy_from_slice(&MAGIC);
        head[2] = VERSION_MIN;
        head[3] = if self.env.keyring.encrypts() { FLAG_SEALED } else { 0 };
        head[4..].copy_from_slice(&self.env.cluster);

        let body = [&self.env.instance.to_le_bytes()[..], &self.packets_sent.to_le_bytes(), message].concat();
        let packet = [&head[..], &self.env.keyring.seal(&head, body)].concat();
        self.send_datagram(to, &packet);
    }

    /// Sends a memberlist packet over UDP, or over a long-lived connection under TLS. The packet may be lost.
    pub fn send_memberlist(&mut self, to: SocketAddr, packet: &[u8]) {
        if self.has_udp() {
            return self.send_datagram(to, packet);
        }

        self.packet_links.retain(|_, link| !link.is_closed());
        if self.packet_links.len() < PACKET_LINKS_MAX {
            self.packet_links.entry(to).or_insert_with(|| memberlist::tls::open(&self.env, to));
        }

        let is_queued = self.packet_links.get(&to).is_some_and(|link| link.try_send(packet.to_vec()).is_ok());
        if !is_queued {
            self.env.limit_reached("stream_queue");
        }
    }

    fn send_datagram(&self, to: SocketAddr, packet: &[u8]) {
        let Some(udp) = &self.udp else { return };
        if udp.send(to, packet).is_ok() {
            self.env.metrics.packets_sent_total.inc();
            self.env.metrics.packets_sent_bytes_total.inc_by(packet.len() as u64);
        }
    }

    /// Waits for the next datagram. Without a UDP socket, it never returns.
    pub async fn receive(&self, buffer: &mut [u8]) -> io::Result<(usize, SocketAddr)> {
        match &self.udp {
            Some(udp) => udp.receive(buffer).await,
            None => std::future::pending().await,
        }
    }

    /// Checks, decrypts and decodes a datagram. Returns the random id of the sending process and the message, or `None`
    /// if the datagram is malformed or not from this cluster. Rejected datagrams are counted in the metrics.
    pub fn open_packet(&mut self, packet: &[u8], from: SocketAddr, now: Instant) -> Option<(u64, Message)> {
        let reject = |reason: &'static str| {
            self.env.count_rejected(reason);
            self.env.rejected_traffic.log(reason, from, now);
            None
        };

        let Some((head, sealed)) = packet.split_at_checked(PACKET_HEAD_BYTES) else { return reject("foreign") };
        if head[..2] != MAGIC {
            return reject("foreign");
        }
        if !(VERSION_MIN..=VERSION_MAX).contains(&head[2]) {
            return reject("version");
        }
        if head[4..] != self.env.cluster {
            return reject("label");
        }

        let is_sealed = head[3] & FLAG_SEALED != 0;
        if !self.env.keyring.accepts(is_sealed) {
            return reject("seal");
        }
        let body = if is_sealed { self.env.keyring.open(head, sealed) } else { Some(sealed.to_vec()) };
        let Some(body) = body else { return reject("seal") };

        let sender = u64::from_le_bytes(*body.first_chunk()?);
        let number = u64::from_le_bytes(*body.get(8..)?.first_chunk()?);
        if is_sealed && !self.replay_filter.is_new(sender, number) {
            return reject("seal");
        }

        let Ok(message) = Message::decode(&Bytes::from(body).slice(BODY_HEAD_BYTES - 1..)) else {
            self.env.metrics.malformed_total.inc();
            return None;
        };
        Some((sender, message))
    }

    /// Returns the send queue of the stream to the peer `name`, and opens a stream if there is none. If the peer has no
    /// usable address, returns the queue of the stream that the peer opened, if any.
    pub fn link(&mut self, name: &Arc<str>, route: &Route) -> Option<Link> {
        let Some(to) = route.address() else { return route.stream() };
        if let Some((_, link)) = self.links.get(name).filter(|(dialed, link)| *dialed == to && !link.is_closed()) {
            return Some(link.clone());
        }

        if self.links.len() >= LINKS_MAX {
            self.links.retain(|_, (_, link)| !link.is_closed());
        }

        let link = link::open(&self.env, name, to);
        self.links.insert(Arc::clone(name), (to, link.clone()));
        Some(link)
    }

    /// Stops using the stream to the peer `name`. The next message opens a new one.
    pub fn drop_link(&mut self, name: &str) {
        self.links.remove(name);
    }

    pub fn drop_all_links(&mut self) {
        self.links.clear();
    }

    pub fn on_link_closed(&mut self, name: &str) {
        // A new stream may already have replaced the closed one.
        if self.links.get(name).is_some_and(|(_, link)| link.is_closed()) {
            self.drop_link(name);
        }
    }

    /// Waits until all queued messages are written.
    pub async fn flush(&self) {
        while self.links.values().any(|(_, link)| !link.is_closed() && !link.is_empty()) {
            sleep(Duration::from_millis(10)).await;
        }

        // The last message has left its queue, but perhaps not the socket.
        sleep(Duration::from_millis(50)).await;
    }
}
