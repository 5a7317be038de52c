//! The data that all cluster tasks of a node share, and the events by which they report to the node's main task.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    net::SocketAddr,
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use chrono::TimeDelta;
use parking_lot::{Mutex, MutexGuard};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, mpsc},
    time::Instant,
};

use super::{
    ClusterConfig, ClusterMetrics, ClusterParts, Handler, Kind, Network, Sharing, State,
    guard::PortGuard,
    identity::Identity,
    memberlist::streams::StreamEvent,
    rejected_traffic::RejectedTrafficLog,
    streams::{frames::StreamError, keyring::Keyring, queue::Link},
    swim::Verdict,
    wire::{ClusterId, Hello, Message, Phase, Wall, WireMember, cluster_id},
};
use crate::base::{clock::Clock, random::Random};

const EVENTS_MAX: usize = 1024;
const HANDLERS_MAX: usize = 256;

/// The configuration and dependencies that all cluster tasks of a node share, such as the network, clock and metrics.
pub(super) struct Env {
    pub config: ClusterConfig,
    pub network: Arc<dyn Network>,
    pub clock: Clock,
    pub random: Random,
    pub metrics: ClusterMetrics,
    pub state: Arc<dyn State>,
    pub handler: Arc<dyn Handler>,
    pub keyring: Keyring,
    pub guard: PortGuard,
    pub cluster: ClusterId,
    /// A random number that identifies this process. It changes with each start.
    pub instance: u64,
    pub started: Instant,
    pub rejected_traffic: RejectedTrafficLog,
    /// Limits how many requests from peers, state comparisons included, are being answered at once.
    pub handlers: Arc<Semaphore>,
    events: mpsc::Sender<Event>,
    shared: Mutex<Shared>,
}

/// The state that the node's main task writes, and that the tasks of handshakes and exchanges read.
pub(super) struct Shared {
    pub identity: Identity,
    /// The member table. Each member comes with the time at which it went down or left, or `None` if it is live.
    pub members: Vec<(WireMember, Option<Instant>)>,
    /// The sequence number of this node's newest delta (changed record).
    pub newest: u64,
    pub phase: Phase,
    /// The address of each live peer by name, and the random id of its process if known. Used to detect name conflicts.
    pub names: BTreeMap<Arc<str>, (SocketAddr, Option<u64>)>,
    /// Whether this node accepts connections as a member. It does not while it is leaving or has lost a name conflict.
    pub open: bool,
    /// Whether this node is a seed: its `--cluster.peer` resolves to no other node, so the others have to dial it.
    pub is_seed: bool,
    /// The addresses that were removed from `--cluster.peer` across the last restart. Handshakes tell the peers of them
    /// in [`Hello::dropped`].
    pub dropped: Vec<SocketAddr>,
}

/// An event that a stream, probe, lookup or handler task reports to the node's main task.
#[derive(Debug)]
pub(super) enum Event {
    Connected(Box<Handshake>),
    /// A full state exchange with `peer` has succeeded, so it has this node's changes up to the sequence number
    /// `newest`. `to` is the dialed address, or `None` if the peer dialed.
    Exchanged {
        to: Option<SocketAddr>,
        peer: Box<Hello>,
        newest: u64,
        changed: usize,
        started: Instant,
    },
    ExchangeFailed {
        to: SocketAddr,
        error: StreamError,
    },
    Message {
        from: Process,
        message: Message,
        reply: Link,
        /// The message's share of what its stream may read ahead.
        _share: Option<OwnedSemaphorePermit>,
    },
    /// A message stream that this node opened has ended.
    LinkClosed {
        name: Arc<str>,
        to: SocketAddr,
        error: Option<StreamError>,
    },
    /// A message stream that a peer opened has ended without the closing `Done` message, so the peer may have crashed.
    IncomingBroken(Process),
    Probed {
        identity: Identity,
        at: SocketAddr,
        verdict: Verdict,
        was_suspect: bool,
    },
    /// The DNS lookup of the `--cluster.peer` at `index` has finished.
    Resolved {
        index: usize,
        result: io::Result<Vec<SocketAddr>>,
    },
    Handled(Handled),
    Memberlist(StreamEvent),
}

/// Identifies one process of a peer, by the peer's name and a random `instance` number that changes with each restart.
#[derive(Clone, Debug)]
pub(super) struct Process {
    pub name: Arc<str>,
    pub instance: u64,
}

#[derive(Clone, Debug)]
pub(super) enum ReplyTo {
    Udp(SocketAddr),
    Stream(Link),
}

/// The finished answer to a peer's request, with the address or stream to send it to.
#[derive(Debug)]
pub(super) struct Handled {
    pub from: String,
    pub nonce: u64,
    pub answer: Option<Bytes>,
    pub reply_to: ReplyTo,
}

/// What a successful handshake has revealed about a peer: its `Hello` message, and its round-trip time and clock offset
/// if this node dialed.
#[derive(Debug)]
pub(super) struct Handshake {
    pub hello: Hello,
    /// The address that this node dialed, or `None` if the peer dialed.
    pub dialed: Option<SocketAddr>,
    /// The round-trip time, and the peer's wall clock minus this node's. `None` if the peer dialed.
    pub measured: Option<(Duration, TimeDelta)>,
}

impl Env {
    pub fn new(
        config: ClusterConfig,
        parts: ClusterParts,
        identity: Identity,
        state: Arc<dyn State>,
        handler: Arc<dyn Handler>,
    ) -> (Arc<Env>, mpsc::Receiver<Event>) {
        let ClusterParts { network, clock, random, metrics } = parts;
        let (events, receiver) = mpsc::channel(EVENTS_MAX);

        let shared = Shared {
            identity,
            members: Vec::new(),
            newest: 0,
            phase: Phase::FIRST,
            names: BTreeMap::new(),
            open: true,
            is_seed: config.peers.is_empty(),
            dropped: Vec::new(),
        };
        let env = Env {
            keyring: Keyring::new(config.keys.clone(), random.clone()),
            guard: PortGuard::off(),
            cluster: cluster_id(&config.label),
            instance: random.next_u64(),
            started: clock.monotonic(),
            rejected_traffic: RejectedTrafficLog::default(),
            handlers: Arc::new(Semaphore::new(HANDLERS_MAX)),
            shared: Mutex::new(shared),
            config,
            network,
            clock,
            random,
            metrics,
            state,
            handler,
            events,
        };

        env.guard.set(env.needs_guard().then(BTreeSet::new));
        (Arc::new(env), receiver)
    }

    pub fn shared(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock()
    }

    /// Whether anybody can join over the cluster port, although the web port asks for a login.
    pub fn needs_guard(&self) -> bool {
        self.config.tls.is_none() && self.keyring.accepts(false) && (self.config.has_logins)()
    }

    /// Returns the kinds of records that are compared and exchanged with a peer that gets `sharing`.
    pub fn shared_kinds(&self, sharing: Sharing) -> Vec<Kind> {
        let mut kinds = self.state.kinds();
        kinds.retain(|kind| sharing == Sharing::All || !self.state.is_private(*kind));
        kinds
    }

    pub fn wall(&self) -> Wall {
        self.clock.now().timestamp_nanos_opt().unwrap_or(0)
    }

    /// Counts a packet or stream that is rejected as not from this cluster, and returns the matching error.
    pub fn count_rejected(&self, reason: &'static str) -> StreamError {
        self.metrics.strangers_total.with_label_values(&[reason]).inc();
        StreamError::NotFromCluster(reason)
    }

    /// Counts and logs a memberlist message that is rejected because this node encrypts its traffic with a secret.
    pub fn reject_alertmanager(&self, from: SocketAddr) {
        self.count_rejected("foreign");
        self.rejected_traffic.log_alertmanager(from, self.clock.monotonic());
    }

    pub fn limit_reached(&self, limit: &'static str) {
        self.metrics.limit_reached_total.with_label_values(&[limit]).inc();
    }

    /// Passes `event` to the node's main task. The event is dropped if that task has ended.
    pub async fn report(&self, event: Event) {
        let _ = self.events.send(event).await;
    }
}

impl Process {
    pub fn of(hello: &Hello) -> Self {
        Process { name: Arc::clone(&hello.identity.name), instance: hello.instance }
    }
}
