//! Membership and transport. This module handles only names and bytes: the [`State`] interprets records, and the
//! [`Handler`] interprets questions and notices. docs/developing/cluster-protocol.md specifies the protocol.
//!
//! * [`Cluster::broadcast`] replicates a changed record reliably. A record on its way to the peers is a *delta*.
//! * [`Cluster::call`] sends a *question*: a request to several peers, which must answer before a deadline.
//! * [`Cluster::announce`] sends a *notice*: a message to all peers that needs no answer.
//! * [`Cluster::view`] lists the members.
//!
//! An *exchange* is a full state sync between two nodes, like memberlist's push-pull. A node has *settled* once it has
//! exchanged state with its peers after its start or after a pause of its process.
//!
//! `node` is the task that makes all decisions. Its state is in modules without I/O: `swim` (foca), `peers`, `route`,
//! `delivery`, `calls`, `discovery` and `settle`. Each TCP stream runs in a task of its own: `handshake`, then `link`
//! or `exchange`. The format is in `wire`, `codec`, `frames` and `keyring`. [`network`] abstracts the sockets, and
//! [`sim`] simulates them. [`memberlist`] is Alertmanager's protocol, spoken on the same port while the cluster has
//! Alertmanagers. `guard` decides which peers get private state.

mod calls;
mod clocks;
pub(crate) mod codec;
mod delivery;
mod digest;
mod discovery;
mod env;
mod guard;
mod handle;
mod identity;
pub mod memberlist;
pub mod metrics;
pub mod network;
mod node;
mod peers;
mod rejected_traffic;
mod route;
mod settle;
pub mod sim;
mod streams;
mod swim;
mod wire;

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "tests look at virtual time")]
pub(crate) mod tests;

use std::{collections::BTreeSet, net::SocketAddr, sync::Arc, time::Duration};

use bytes::Bytes;
use chrono::TimeDelta;
use futures_util::future::BoxFuture;
use tokio::time::Instant;

pub use self::{
    digest::{Digest, Scope, Tally},
    guard::{HasLogins, Sharing},
    handle::{Answers, Cluster},
    metrics::ClusterMetrics,
    network::{Datagrams, Network, Stream},
    streams::{
        keyring::{KeyError, SecretKey},
        tls::{ClusterTls, TlsFileError},
    },
};
use crate::base::{clock::Clock, host_port::HostPort, memory_plan::MemoryPlan, random::Random};

/// Identifies a kind of replicated record. The [`State`] assigns the numbers.
pub type Kind = u8;

/// The maximum length of a node's name, in bytes. Longer names would leave no room for gossiped records in a packet.
pub const NAME_LENGTH_MAX: usize = 128;

/// The maximum size of a record that is sent to peers. It is low enough that a message with such a record and a batch
/// of others stays within the size limit for messages.
pub const RECORD_BYTES_MAX: usize = 8 << 20;

/// An iterator over the encoded records that a peer lacks. It encodes them one by one, because together they may be as
/// large as the node's whole state.
pub type Missing<'a> = Box<dyn Iterator<Item = Bytes> + Send + 'a>;

/// The records that nodes replicate. The methods are called from several tasks, and must not block for long.
pub trait State: Send + Sync + 'static {
    /// Returns the supported kinds of records. Gossip of other kinds is forwarded but not stored.
    fn kinds(&self) -> Vec<Kind>;
    /// Returns the name of `kind` in metrics. The kinds named `sil` and `nfl` are shared with Alertmanagers.
    fn name(&self, kind: Kind) -> &'static str;
    /// Whether records of `kind` are withheld from a peer that gets only [`Sharing::Public`]. They are never gossiped.
    fn is_private(&self, _kind: Kind) -> bool {
        false
    }
    /// Returns a digest (hash summary) of all records of `kind`, for comparison with a peer's. `scope` selects which
    /// data of each record is hashed.
    fn digest(&self, kind: Kind, scope: Scope) -> Digest;
    /// Returns the encoded records that a peer with the digest `theirs` may lack.
    fn missing(&self, kind: Kind, scope: Scope, theirs: &Digest) -> Missing<'_>;
    /// Merges an encoded record. `from` is the name of the peer that sent it, or empty if that is unknown.
    fn merge(&self, kind: Kind, record: &[u8], from: &str) -> Merge;
    /// Converts `record` to the form that is sent to Alertmanagers. If that form comes back and is merged, it must not
    /// change the stored record.
    fn for_alertmanager(&self, _kind: Kind, record: Bytes) -> Bytes {
        record
    }
}

/// The result of merging a record into the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Merge {
    Changed,
    Known,
    /// The record is malformed, or of an unknown kind.
    Unreadable,
}

/// Handles the requests (questions) and one-way messages (notices) that peers send.
pub trait Handler: Send + Sync + 'static {
    /// Answers a request from the peer `from`, with no more than `sharing` allows. Yields `None` if `payload` is not
    /// understood, or must not be answered.
    fn call(&self, from: String, sharing: Sharing, payload: Bytes) -> BoxFuture<'static, Option<Bytes>>;
    /// Handles a one-way message from the peer `from`. Each message is passed once, in any order. Must not block.
    fn notice(&self, from: &str, payload: Bytes);
}

/// Selects the transports over which a changed record is sent. A [private](State::is_private) one goes only over TCP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Urgency {
    /// The record is gossiped. Bursts and large records go over TCP instead.
    Normal,
    /// The record is gossiped, and at the same time sent over TCP to every live member.
    AtOnce,
}

/// Whether a notice, a one-way message to all peers, may be lost. This selects its transport.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Notice {
    /// The sending node repeats the notice, so a single copy may be lost.
    Periodic,
    /// The notice is sent only once and must arrive, so it goes over both UDP and TCP.
    Once,
}

/// Why this node reads the state of the cluster's Alertmanagers before it notifies. The value is sent between nodes, so
/// the order of the variants is part of the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum ReadReason {
    /// This is a precaution, since no Alertmanager has an earlier peer position than this node. Such reads of an
    /// Alertmanager's state rarely find anything new, so they are limited to a small bandwidth.
    Routine,
    /// This node is about to notify in place of an Alertmanager that should have done so by now. It reads the
    /// Alertmanagers' state first, in case only the gossip of the log entry was lost.
    Takeover,
}

/// A callback that persists the node's generation, so that no later start reuses it. The generation is a number by
/// which peers tell the newer of two identities with the same name.
pub type SaveGeneration = Arc<dyn Fn(u64) + Send + Sync>;

/// The dependencies that the caller injects into the cluster.
pub struct ClusterParts {
    pub network: Arc<dyn Network>,
    /// The clock without the cluster's correction. The peers' clock offsets are measured against it.
    pub clock: Clock,
    pub random: Random,
    pub metrics: ClusterMetrics,
}

/// The settings of a cluster node, mostly from the `--cluster.*` flags.
#[derive(Clone)]
pub struct ClusterConfig {
    /// The node's name, which stays the same across restarts.
    pub name: String,
    /// The version of this program, which is shown to peers.
    pub version: String,
    pub listen: HostPort,
    pub advertise: Option<SocketAddr>,
    /// Whether a public IP address may be chosen as the advertised address when the machine has no private one.
    pub allow_public_address: bool,
    /// The values of `--cluster.peer`, each as `host:port`.
    pub peers: Vec<String>,
    /// The [`View::resolved_addresses`] that the previous run saved. They stand in for host names that DNS cannot
    /// resolve now, and show which peers were removed from the flags.
    pub previous_addresses: Vec<ResolvedAddress>,
    pub label: String,
    /// The encryption keys. The first key encrypts, and any key decrypts. If there are none, traffic is not encrypted.
    pub keys: Vec<SecretKey>,
    /// The TLS configuration. If it is set, all traffic goes over TLS and UDP is not used.
    pub tls: Option<ClusterTls>,
    /// With logins, and without keys or TLS, only the peers that `peers` leads to get private state.
    pub has_logins: HasLogins,
    /// The highest generation (version number of this node's identity) that an earlier run saved with
    /// `save_generation`, or 0 if none was saved.
    pub generation: u64,
    pub save_generation: SaveGeneration,
    pub peers_resolve_timeout: Duration,
    pub gossip_interval: Duration,
    /// The cap on the average time between two comparisons of this node's state with a peer's. Each wait varies at
    /// random by up to 20 %.
    pub push_pull_interval: Duration,
    pub tcp_timeout: Duration,
    pub probe_timeout: Duration,
    pub probe_interval: Duration,
    pub settle_timeout: Duration,
    pub reconnect_interval: Duration,
    pub reconnect_timeout: Duration,
    /// In an alert storm the queues between nodes hold copies of the alerts, so a limit on the number of messages would
    /// not bound them.
    pub memory: MemoryPlan,
}

impl ClusterConfig {
    /// Returns a configuration with the default values of the flags.
    #[must_use]
    pub fn new(name: impl Into<String>, listen: HostPort) -> Self {
        ClusterConfig {
            name: name.into(),
            version: env!("CARILLON_VERSION").to_owned(),
            listen,
            advertise: None,
            allow_public_address: false,
            peers: Vec::new(),
            previous_addresses: Vec::new(),
            label: String::new(),
            keys: Vec::new(),
            tls: None,
            has_logins: Arc::new(|| false),
            generation: 0,
            save_generation: Arc::new(|_| {}),
            peers_resolve_timeout: Duration::from_secs(15),
            gossip_interval: Duration::from_millis(200),
            push_pull_interval: Duration::from_secs(60),
            tcp_timeout: Duration::from_secs(10),
            probe_timeout: Duration::from_millis(500),
            probe_interval: Duration::from_secs(1),
            settle_timeout: Duration::from_secs(60),
            reconnect_interval: Duration::from_secs(10),
            reconnect_timeout: Duration::from_secs(6 * 3600),
            memory: MemoryPlan::UNLIMITED,
        }
    }
}

/// Why a node cannot be part of the cluster.
#[derive(Debug, thiserror::Error)]
pub enum ClusterError {
    #[error("cannot listen on the cluster address {address}: {source}")]
    Listen { address: String, source: std::io::Error },
    #[error("--cluster.peer {peer:?}: {source}")]
    Peer { peer: String, source: crate::base::host_port::HostPortError },
    #[error("no private address was found to advertise to peers; set --cluster.advertise-address")]
    NoAddress,
    #[error("the name {0:?} cannot be used: --cluster.peer-name must have 1 to {NAME_LENGTH_MAX} bytes")]
    Name(String),
    #[error(
        "the name {name:?} is in use by a live node at {address}; every node needs a --cluster.peer-name of its own \
         (and a --storage.path of its own)"
    )]
    NameTaken { name: String, address: String },
}

/// A member's state according to the failure detector.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberState {
    Alive,
    /// The member did not answer a probe, but still counts as alive.
    Suspect,
    /// The member stopped answering without leaving gracefully.
    Down,
}

/// The program that a member runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Program {
    Carillon,
    Alertmanager,
}

/// A node of the cluster, as this node sees it.
#[derive(Clone, Debug, PartialEq)]
pub struct Member {
    pub name: String,
    pub address: SocketAddr,
    pub generation: u64,
    pub state: MemberState,
    /// Whether the member has caught up with its peers' state since its start or last pause, and may therefore notify.
    pub settled: bool,
    pub is_self: bool,
    /// The time since the member's state was last compared or exchanged with this node's, or `None` if it never was.
    pub last_exchange: Option<Duration>,
    /// The member's wall clock minus this node's, or `None` if it has not been measured.
    pub clock_offset: Option<TimeDelta>,
    pub round_trip: Option<Duration>,
    /// Whether the member's UDP packets arrive. `None` if it joined too recently to tell, and with TLS, which uses no
    /// UDP.
    pub udp: Option<bool>,
    /// Whether the member's TCP port answers, or `None` if it has not been tried yet.
    pub tcp: Option<bool>,
    /// The latest round-trip time to the member over UDP, or `None` if none was measured. `tcp_took` is the same for
    /// TCP.
    pub udp_took: Option<Duration>,
    pub tcp_took: Option<Duration>,
    /// The number of this node's changed records that the member has not acknowledged yet.
    pub lag: usize,
    /// The version of the member's program, or an empty string while it is unknown.
    pub version: String,
}

impl Member {
    /// Returns a live peer that has caught up with the cluster's state. Its round-trip times and clock offset are
    /// unknown.
    #[must_use]
    pub fn new(name: String, address: SocketAddr) -> Self {
        Member {
            name,
            address,
            generation: 0,
            state: MemberState::Alive,
            settled: true,
            is_self: false,
            last_exchange: None,
            clock_offset: None,
            round_trip: None,
            udp: None,
            tcp: None,
            udp_took: None,
            tcp_took: None,
            lag: 0,
            version: String::new(),
        }
    }

    #[must_use]
    pub fn is_live(&self) -> bool {
        self.state != MemberState::Down
    }
}

/// A snapshot of the cluster as this node sees it. Members are sorted by name.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct View {
    /// The Carillon nodes, this one included.
    pub members: Vec<Member>,
    /// The members that run Alertmanager. They share silences and the notification log, but no alerts, and do not
    /// answer Carillon's requests between nodes.
    pub alertmanagers: Vec<Member>,
    /// The names of Alertmanagers that have just left, or whose address now belongs to a member of another name. The
    /// remaining Alertmanagers may still count them when they compute their positions.
    pub replaced: Vec<String>,
    /// The addresses that `--cluster.peer` resolves to, without this node's own.
    pub configured: BTreeSet<SocketAddr>,
    pub memberless: Vec<MemberlessAddress>,
    /// The number of entries in the table of peers, including peers that have left.
    pub peer_table_len: usize,
    pub settled: bool,
    /// The end of the search for peers after this node's start. Until then, stale DNS answers may hide peers that the
    /// node has not reached. `None` once the search is over.
    pub search_until: Option<Instant>,
    /// The number of times that this process was paused for a second or more.
    pub pause_count: u64,
    /// The error message if the peers have refused this node because its name is taken.
    pub refused: Option<String>,
    /// The lookup status of each `--cluster.peer` that is a host name.
    pub host_lookups: Vec<HostLookup>,
    pub resolved_addresses: Vec<ResolvedAddress>,
    /// Whether `--cluster.peer` resolves, or may yet resolve, to a Carillon node other than this one.
    pub expects_peers: bool,
    /// Whether this node accepts only traffic that is encrypted with `--cluster.secret-file`.
    pub is_sealed: bool,
    /// The names of the peers that get only [`Sharing::Public`].
    pub unlisted: Vec<String>,
    /// The offset that the previous snapshot of the cluster said to add to this node's wall clock.
    /// [`View::clock_correction`] may keep it while no majority agrees on the time.
    pub last_correction: TimeDelta,
}

/// An address that a `--cluster.peer` resolved to, with the node that answered there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResolvedAddress {
    pub host: String,
    pub address: SocketAddr,
    /// The name of the node that answered at the address. Empty if the `--cluster.peer` value is an IP address.
    pub name: String,
}

/// An unreachable address from `--cluster.peer` at which no member is known, not even one that is down.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberlessAddress {
    pub address: SocketAddr,
    /// The name of the peer that had this address, and the time since it left. `None` if no peer is known to have had
    /// it.
    pub left: Option<(String, Duration)>,
}

/// The lookup status of a host name in `--cluster.peer`: how many addresses it resolves to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostLookup {
    pub host: String,
    pub addresses: usize,
    /// Whether the last lookup failed. Any addresses are then from an earlier lookup.
    pub is_failing: bool,
}

impl View {
    /// Returns the Carillon nodes and the Alertmanagers together, sorted by name.
    #[must_use]
    pub fn all(&self) -> Vec<(&Member, Program)> {
        let mut all: Vec<_> = self.members.iter().map(|member| (member, Program::Carillon)).collect();
        all.extend(self.alertmanagers.iter().map(|member| (member, Program::Alertmanager)));
        all.sort_by(|(a, _), (b, _)| a.name.cmp(&b.name));
        all
    }

    /// Returns the Alertmanagers that are not down. Only these have a position in the order of notifying.
    pub fn live_alertmanagers(&self) -> impl Iterator<Item = &Member> {
        self.alertmanagers.iter().filter(|member| member.is_live())
    }

    /// Returns the live Carillon nodes, this one included.
    pub fn live(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|member| member.is_live())
    }

    /// Returns the Carillon nodes that have a position in the order of notifying: this node, and the live peers that
    /// have caught up with the cluster's state. A peer that is still starting is left out, so that nobody waits for it.
    pub fn ready(&self) -> impl Iterator<Item = &Member> {
        self.live().filter(|member| member.settled || member.is_self)
    }

    /// Returns the index of this node among the live Carillon nodes and Alertmanagers, sorted by name.
    #[must_use]
    pub fn position(&self) -> usize {
        self.all().iter().filter(|(member, _)| member.is_live()).position(|(member, _)| member.is_self).unwrap_or(0)
    }
}
