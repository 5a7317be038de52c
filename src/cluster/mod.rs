//! Membership and transport. This module handles only names and bytes: the [`State`] interprets records, and the
//! [`Handler`] questions and notices. docs/developing/cluster-protocol.md specifies the protocol.
//!
//! * [`Cluster::broadcast`] replicates a changed record reliably.
//! * [`Cluster::call`] asks peers a question, with a deadline.
//! * [`Cluster::announce`] sends a notice that needs no answer.
//! * [`Cluster::view`] lists the members.
//!
//! `node` is the task that makes all decisions, on state without I/O: `swim` (foca), `peers`, `route`, `delivery`,
//! `calls`, `discovery`, `settle`. Streams run in tasks of their own: `handshake`, then `link` or `exchange`. The
//! format is in `wire`, `codec`, `frames` and `seal`. [`network`] abstracts the sockets and [`sim`] simulates them.
//! [`memberlist`] is Alertmanager's protocol, spoken on the same port while the cluster has Alertmanagers.

mod calls;
mod clocks;
pub(crate) mod codec;
mod delivery;
mod digest;
mod discovery;
mod env;
mod handle;
mod identity;
pub mod memberlist;
pub mod metrics;
pub mod network;
mod node;
mod peers;
mod route;
mod settle;
pub mod sim;
mod strangers;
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
    handle::{Answers, Cluster},
    metrics::ClusterMetrics,
    network::{Datagrams, Network, Stream},
    streams::{
        seal::{KeyError, SecretKey},
        tls::{ClusterTls, TlsFileError},
    },
};
use crate::base::{clock::Clock, host_port::HostPort, random::Random};

/// Identifies a kind of replicated record. The [`State`] assigns the numbers.
pub type Kind = u8;

/// Name length that still leaves room for deltas in a packet.
pub const NAME_LENGTH_MAX: usize = 128;

/// A larger record is not sent. With the others in its frame it stays below the largest message.
pub const RECORD_BYTES_MAX: usize = 8 << 20;

/// Encoded records, made one by one, since all together may be as large as the node's state.
pub type Missing<'a> = Box<dyn Iterator<Item = Bytes> + Send + 'a>;

/// The records that nodes share. Called from several tasks; must not block for long.
pub trait State: Send + Sync + 'static {
    /// The supported kinds. Gossip of other kinds is forwarded but not stored.
    fn kinds(&self) -> Vec<Kind>;
    /// What a kind is called in metrics. The kinds `sil` and `nfl` are shared with Alertmanagers.
    fn name(&self, kind: Kind) -> &'static str;
    /// The digest of all records of `kind`.
    fn digest(&self, kind: Kind, scope: Scope) -> Digest;
    /// The encoded records that a peer with the digest `theirs` may lack.
    fn missing(&self, kind: Kind, scope: Scope, theirs: &Digest) -> Missing<'_>;
    /// Merges a record from the peer `from` (empty if unknown).
    fn merge(&self, kind: Kind, record: &[u8], from: &str) -> Merge;
    /// The form of a record that Alertmanagers get. Merging it into the whole record must change nothing.
    fn for_alertmanager(&self, _kind: Kind, record: Bytes) -> Bytes {
        record
    }
}

/// What a record did to the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Merge {
    Changed,
    Known,
    /// Malformed, or of an unknown kind.
    Unreadable,
}

/// Handles peers' questions and notices.
pub trait Handler: Send + Sync + 'static {
    /// Answers a question from the peer `from`; `None` if it is not understood.
    fn call(&self, from: String, payload: Bytes) -> BoxFuture<'static, Option<Bytes>>;
    /// Called once per notice, in any order. Must not block.
    fn notice(&self, from: &str, payload: Bytes);
}

/// How a delta is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Urgency {
    /// Gossip, or TCP for bursts and large records.
    Normal,
    /// Gossip and TCP to every live member, both at once.
    AtOnce,
}

/// Whether the loss of a notice matters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Notice {
    /// The sender repeats it, so one may be lost.
    Periodic,
    /// Sent only once, so it must arrive.
    Once,
}

/// Why the Alertmanagers' state is read before a notification. Sent between nodes, so the order is part of the
/// protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum ReadReason {
    /// No Alertmanager goes before this node. Such reads rarely find anything, and get a small budget.
    Routine,
    /// An Alertmanager should have notified by now, so its log entry may have been lost.
    Takeover,
}

/// Persists a generation, so that it is never reused.
pub type SaveGeneration = Arc<dyn Fn(u64) + Send + Sync>;

/// What a node runs on.
pub struct ClusterParts {
    pub network: Arc<dyn Network>,
    /// The uncorrected clock: peers' offsets are measured against it.
    pub clock: Clock,
    pub random: Random,
    pub metrics: ClusterMetrics,
}

/// The `--cluster.*` flags.
#[derive(Clone)]
pub struct ClusterConfig {
    /// Stable across restarts.
    pub name: String,
    /// Version of the program, shown to peers.
    pub version: String,
    pub listen: HostPort,
    pub advertise: Option<SocketAddr>,
    /// Let a public address be found and advertised.
    pub allow_public_address: bool,
    /// `host:port` each.
    pub peers: Vec<String>,
    /// [`View::found`] of the previous run, for names that cannot be looked up now, and to see which peers were
    /// taken out of the flags.
    pub found_before: Vec<Found>,
    pub label: String,
    /// The first key encrypts, and any decrypts. Empty: no encryption.
    pub keys: Vec<SecretKey>,
    /// Everything over TLS, no UDP.
    pub tls: Option<ClusterTls>,
    /// The highest generation that was ever saved; 0: none.
    pub generation: u64,
    pub save_generation: SaveGeneration,
    pub peers_resolve_timeout: Duration,
    pub gossip_interval: Duration,
    /// Upper bound of the time between comparisons of state.
    pub push_pull_interval: Duration,
    pub tcp_timeout: Duration,
    pub probe_timeout: Duration,
    pub probe_interval: Duration,
    pub settle_timeout: Duration,
    pub reconnect_interval: Duration,
    pub reconnect_timeout: Duration,
}

impl ClusterConfig {
    /// With the defaults of the flags.
    #[must_use]
    pub fn new(name: impl Into<String>, listen: HostPort) -> Self {
        ClusterConfig {
            name: name.into(),
            version: env!("CARILLON_VERSION").to_owned(),
            listen,
            advertise: None,
            allow_public_address: false,
            peers: Vec::new(),
            found_before: Vec::new(),
            label: String::new(),
            keys: Vec::new(),
            tls: None,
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
    /// Did not answer a probe; counts as alive.
    Suspect,
    /// Stopped answering without leaving.
    Down,
}

/// What a member runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Program {
    Carillon,
    Alertmanager,
}

/// One known node.
#[derive(Clone, Debug, PartialEq)]
pub struct Member {
    pub name: String,
    pub address: SocketAddr,
    pub generation: u64,
    pub state: MemberState,
    /// It has exchanged state with its peers and may notify.
    pub settled: bool,
    pub is_self: bool,
    /// Time since its state was last compared with ours.
    pub last_exchange: Option<Duration>,
    /// Its clock minus ours.
    pub clock_offset: Option<TimeDelta>,
    pub round_trip: Option<Duration>,
    /// Whether its UDP packets arrive; `None` if it joined too recently to know, and with TLS, which uses none.
    pub udp: Option<bool>,
    /// Whether its TCP port answers; `None`: not tried yet.
    pub tcp: Option<bool>,
    /// The latest round trip over each transport.
    pub udp_took: Option<Duration>,
    pub tcp_took: Option<Duration>,
    /// Deltas that it has not acknowledged yet.
    pub lag: usize,
    /// Version of its program; empty as long as it is not known.
    pub version: String,
}

impl Member {
    /// A live, settled peer of which nothing has been measured.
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

/// The cluster at one moment. Members are in the order of their names.
#[derive(Clone, Debug, Default)]
pub struct View {
    /// The Carillon nodes, this one included.
    pub members: Vec<Member>,
    /// They share silences and the notification log, but no alerts, and cannot be asked.
    pub alertmanagers: Vec<Member>,
    /// Alertmanagers that have just left, or whose address has passed to a member of another name. The others may still
    /// count them.
    pub replaced: Vec<String>,
    /// The addresses that `--cluster.peer` leads to.
    pub configured: BTreeSet<SocketAddr>,
    pub absent: Vec<Absent>,
    /// The size of the table of peers, which also has those that have left.
    pub peers_held: usize,
    pub settled: bool,
    /// This node has just started, and until then DNS may hide peers that it has not reached.
    pub search_until: Option<Instant>,
    /// How often this process was paused for a second or more.
    pub gaps: u64,
    /// Why this node was refused by the others.
    pub refused: Option<String>,
    /// Configured peers that are host names.
    pub names: Vec<LookedUp>,
    pub found: Vec<Found>,
    /// `--cluster.peer` leads, or may lead, to a Carillon node other than this one.
    pub expects_peers: bool,
    /// Only traffic that is sealed by a secret is accepted.
    pub is_sealed: bool,
    /// [`View::clock_correction`] of the view before this one.
    pub last_correction: TimeDelta,
}

/// An address that `--cluster.peer` led to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    pub host: String,
    pub address: SocketAddr,
    /// The node that was there. Empty if the flag has the address itself.
    pub name: String,
}

/// An address in `--cluster.peer` at which there is no member, not even one that is down.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Absent {
    pub address: SocketAddr,
    /// The peer that was there, and the time since it left.
    pub left: Option<(String, Duration)>,
}

/// A host name, and how many peers it leads to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LookedUp {
    pub host: String,
    pub addresses: usize,
    /// The last lookup failed, so the addresses are from an earlier one.
    pub is_failing: bool,
}

impl View {
    /// The members of both programs, sorted by name.
    #[must_use]
    pub fn all(&self) -> Vec<(&Member, Program)> {
        let mut all: Vec<_> = self.members.iter().map(|member| (member, Program::Carillon)).collect();
        all.extend(self.alertmanagers.iter().map(|member| (member, Program::Alertmanager)));
        all.sort_by(|(a, _), (b, _)| a.name.cmp(&b.name));
        all
    }

    /// The Alertmanagers that have a position.
    pub fn live_alertmanagers(&self) -> impl Iterator<Item = &Member> {
        self.alertmanagers.iter().filter(|member| member.is_live())
    }

    /// Live Carillon nodes, this one included.
    pub fn live(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|member| member.is_live())
    }

    /// The members that have a position: this node and the live, settled peers. A starting peer delays nobody.
    pub fn ready(&self) -> impl Iterator<Item = &Member> {
        self.live().filter(|member| member.settled || member.is_self)
    }

    /// Index of this node among the live members of both programs.
    #[must_use]
    pub fn position(&self) -> usize {
        self.all().iter().filter(|(member, _)| member.is_live()).position(|(member, _)| member.is_self).unwrap_or(0)
    }
}
