//! Decides which addresses to dial for a state exchange, and retries with backoff.
//!
//! Between retries, an unreachable address gets `Reconnect` datagrams. A node that receives one dials back immediately,
//! so nodes rejoin about a second after a partition heals, however far the backoff has grown.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    sync::Arc,
    time::Duration,
};

use tokio::{task::AbortHandle, time::Instant};

use super::{addresses::AddressBook, alertmanagers::Alertmanagers};
use crate::cluster::{
    Member, MemberlessAddress,
    env::Env,
    identity::Identity,
    peers::{Peer, Peers, Status},
    streams::exchange,
    swim::Swim,
    wire::Addressee,
};

/// The maximum number of concurrent state exchanges that this node starts.
const RUNNING_MAX: usize = 32;
const RETRY_MIN: Duration = Duration::from_secs(1);
/// The time between two `Reconnect` datagrams, which ask an unreachable address to dial this node. `RECONNECTS_MAX`
/// limits the number of addresses per round.
const RECONNECT_INTERVAL: Duration = Duration::from_millis(900);
const RECONNECTS_MAX: usize = 64;
/// How long after this node began to dial a peer it ignores the peer's `Reconnect` datagrams, which ask it to dial
/// again.
const RECONNECT_PAUSE: Duration = Duration::from_millis(300);
/// The maximum number of remembered addresses of other nodes that use this node's name. `CONFLICT_ATTEMPTS_MAX` limits
/// the attempts to reach each of them.
const CONFLICTS_MAX: usize = 16;
const CONFLICT_ATTEMPTS_MAX: u32 = 3;

pub(super) struct Dialer {
    env: Arc<Env>,
    targets: BTreeMap<SocketAddr, Target>,
    /// The addresses of other nodes that use this node's name, each with the number of failed attempts to reach it.
    conflicts: BTreeMap<SocketAddr, u32>,
    /// The generation (version number of the node's identity) with which this process started. Earlier processes of
    /// this node had lower ones, so a member with the same name and a higher one may be a name conflict.
    first_generation: u64,
}

/// An address that this node keeps dialing, until a state exchange there succeeds or is no longer needed.
struct Target {
    reason: Reason,
    next_at: Instant,
    failures: u32,
    running: Option<AbortHandle>,
    /// When the last attempt to dial this address began.
    began: Instant,
    connected: bool,
    reconnect_at: Instant,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reason {
    /// The address comes from `--cluster.peer`, and no live member is there. While the guard is on, a member counts
    /// only once it has answered there.
    Configured,
    /// The address belongs to a Carillon node that this node knows only from an Alertmanager's member list.
    Announced,
    Down,
    /// The address belongs to a live member whose state may differ from this node's.
    OutOfSync,
    NameConflict,
}

impl Target {
    fn new(reason: Reason, now: Instant) -> Self {
        let reconnect_at = now + RECONNECT_INTERVAL;
        Target { reason, next_at: now, failures: 0, running: None, began: now, connected: false, reconnect_at }
    }

    fn is_unreachable(&self) -> bool {
        self.reason == Reason::Down || (self.reason == Reason::Configured && self.failures > 0)
    }

    /// Schedules an immediate new attempt, because the peer has sent `Reconnect`. A running attempt that has not
    /// connected is aborted, since its SYN was probably lost in the partition.
    fn on_reconnect(&mut self, now: Instant) {
        let has_just_begun = now.saturating_duration_since(self.began) < RECONNECT_PAUSE;
        let is_exchanging = self.running.is_some() && self.connected;
        if has_just_begun || is_exchanging {
            return;
        }

        if let Some(task) = self.running.take() {
            task.abort();
        }
        self.next_at = now;
    }
}

impl Dialer {
    pub fn new(env: Arc<Env>, first_generation: u64) -> Self {
        Dialer { env, targets: BTreeMap::new(), conflicts: BTreeMap::new(), first_generation }
    }

    pub fn is_idle(&self) -> bool {
        self.targets.is_empty()
    }

    /// Returns the number of addresses that cannot be reached and at which no member is known.
    pub fn never_reached(&self, addresses: &AddressBook, peers: &Peers, alertmanagers: &[Member]) -> usize {
        let is_unknown = |address| {
            addresses.peer_at(address, peers).is_none() && alertmanagers.iter().all(|member| member.address != address)
        };
        self.targets.iter().filter(|(address, target)| target.failures > 0 && is_unknown(**address)).count()
    }

    /// Returns the configured addresses that cannot be reached, and whose node has left or was never seen.
    pub fn memberless(
        &self,
        addresses: &AddressBook,
        peers: &Peers,
        alertmanagers: &[Member],
        now: Instant,
    ) -> Vec<MemberlessAddress> {
        let failing =
            self.targets.iter().filter(|(_, target)| target.reason == Reason::Configured && target.failures > 0);
        let memberless = |address: SocketAddr| {
            // A node that came back under a new name and failed again is a member, although its old name has left.
            let is_down_there = |peer: &Peer| {
                matches!(peer.status(), Status::Down(_)) && addresses.of(&peer.identity).contains(&address)
            };
            if peers.iter().any(is_down_there) {
                return None;
            }

            let left = match addresses.peer_at(address, peers) {
                Some(peer) => {
                    let Status::Left(at) = peer.status() else { return None };
                    Some((peer.identity.name.to_string(), now.saturating_duration_since(at)))
                }
                // A host with an IPv4 and an IPv6 address usually listens on only one of them.
                None if !addresses.has_own_family(address) => return None,
                None => None,
            };
            alertmanagers.iter().all(|member| member.address != address).then_some(MemberlessAddress { address, left })
        };

        failing.filter_map(|(address, _)| memberless(*address)).collect()
    }

    /// Updates the set of addresses to dial, and starts the exchanges that are due.
    pub fn dial(
        &mut self,
        addresses: &AddressBook,
        peers: &Peers,
        alertmanagers: &Alertmanagers,
        swim: &Swim,
        now: Instant,
    ) {
        self.find_conflicts(swim);

        let mut wanted = self.wanted(addresses, peers);
        for address in alertmanagers.unknown_peers(peers) {
            if wanted.iter().all(|(other, _)| *other != address) {
                wanted.push((address, Reason::Announced));
            }
        }
        // An Alertmanager's entry outlives its process by some seconds, in which a peer may have taken its address.
        wanted.retain(|(address, reason)| *reason == Reason::OutOfSync || !alertmanagers.is_at(*address));

        self.set_targets(wanted, now);
        self.start_due(addresses, peers, now);
    }

    /// Replaces the addresses to dial with `wanted`. An address whose exchange is running is kept unchanged.
    fn set_targets(&mut self, wanted: Vec<(SocketAddr, Reason)>, now: Instant) {
        let kept: BTreeSet<SocketAddr> = wanted.iter().map(|(address, _)| *address).collect();
        self.targets.retain(|address, target| target.running.is_some() || kept.contains(address));

        for (address, reason) in wanted {
            let target = self.targets.entry(address).or_insert_with(|| Target::new(reason, now));
            if target.reason != reason && target.running.is_none() {
                *target = Target::new(reason, now);
            }
        }
    }

    fn start_due(&mut self, addresses: &AddressBook, peers: &Peers, now: Instant) {
        let running = self.targets.values().filter(|target| target.running.is_some()).count();
        let due = self.targets.iter_mut().filter(|(_, target)| target.running.is_none() && target.next_at <= now);

        for (address, target) in due.take(RUNNING_MAX.saturating_sub(running)) {
            let addressee = match (target.reason, peers.at(*address)) {
                (Reason::Configured, _) => addresses.addressee(*address, now),
                (Reason::Down | Reason::OutOfSync, Some(peer)) => Addressee::Named(Arc::clone(&peer.identity.name)),
                _ => Addressee::Anyone,
            };

            target.running = Some(exchange::start(&self.env, *address, addressee));
            target.began = now;
            target.connected = false;
        }
    }

    /// Looks in the member table for other nodes with this node's name, so that they get dialed. Two nodes with one
    /// name can join through different peers at the same time. A handshake between the two then decides which one
    /// stays.
    fn find_conflicts(&mut self, swim: &Swim) {
        let own = swim.identity();
        let is_listed =
            |address| swim.members().any(|other| other.id().name == own.name && other.id().address == address);
        self.conflicts.retain(|address, attempts| *attempts < CONFLICT_ATTEMPTS_MAX || is_listed(*address));

        let conflicts = swim.members().map(foca::Member::id).filter(|other| {
            other.name == own.name && other.address != own.address && other.generation > self.first_generation
        });

        for other in conflicts.take(CONFLICTS_MAX.saturating_sub(self.conflicts.len())) {
            self.conflicts.entry(other.address).or_default();
        }
    }

    fn wanted(&self, addresses: &AddressBook, peers: &Peers) -> Vec<(SocketAddr, Reason)> {
        let mut wanted = Vec::new();
        for address in addresses.configured() {
            let is_reached = if self.env.guard.is_on() {
                peers.live().any(|peer| peer.is_listed_at(address))
            } else {
                addresses.peer_at(address, peers).is_some_and(Peer::is_live)
            };
            if !is_reached {
                wanted.push((address, Reason::Configured));
            }
        }

        for (address, _) in self.conflicts.iter().filter(|(_, attempts)| **attempts < CONFLICT_ATTEMPTS_MAX) {
            wanted.push((*address, Reason::NameConflict));
        }

        for peer in peers.iter() {
            let advertised = peer.identity.address;
            let (address, reason) = match (peer.status(), peer.route.address()) {
                (Status::Live, Some(address)) if peer.needs_exchange() => (address, Reason::OutOfSync),
                (Status::Down(_), _) if !peer.route.leads_here() && !addresses.discovery().has_vanished(advertised) => {
                    (advertised, Reason::Down)
                }
                _ => continue,
            };
            if !addresses.is_own(address) && wanted.iter().all(|(other, _)| *other != address) {
                wanted.push((address, reason));
            }
        }

        wanted
    }

    pub fn on_connected(&mut self, to: SocketAddr) {
        if let Some(target) = self.targets.get_mut(&to) {
            target.connected = true;
        }
    }

    pub fn on_exchanged(&mut self, to: SocketAddr) {
        self.end_conflict(to);
        if self.targets.remove(&to).is_some_and(|target| target.reason == Reason::Configured) {
            self.env.metrics.refresh_join_total.inc();
        }
    }

    /// Schedules a retry after a state exchange with `to` has failed. Returns true if this is the first of consecutive
    /// failures.
    ///
    /// The backoff grows only once this node has caught up with its peers (`is_settled`), and only if `udp_works`.
    /// Without UDP, the peer could not cut a long delay short with a `Reconnect` datagram.
    pub fn on_failed(&mut self, to: SocketAddr, is_settled: bool, udp_works: bool, now: Instant) -> bool {
        let Some(target) = self.targets.get_mut(&to) else { return false };
        target.running = None;
        target.failures += 1;

        let doublings = if udp_works { target.failures.min(8) - 1 } else { 0 };
        let back_off = (RETRY_MIN * 2u32.pow(doublings)).min(self.env.config.reconnect_interval);
        let delay = if is_settled { back_off } else { RETRY_MIN };
        target.next_at = now + delay.mul_f64(0.9 + 0.2 * self.env.random.unit_f64());

        match target.reason {
            Reason::Configured => self.env.metrics.refresh_join_failed_total.inc(),
            Reason::Down => self.env.metrics.reconnections_failed_total.inc(),
            Reason::NameConflict => *self.conflicts.entry(to).or_default() += 1,
            Reason::OutOfSync | Reason::Announced => {}
        }
        target.failures == 1
    }

    pub fn remove(&mut self, to: SocketAddr) {
        self.end_conflict(to);
        self.targets.remove(&to);
    }

    /// Stops dialing `at` to check for a name conflict, because no second node with this node's name answered there.
    fn end_conflict(&mut self, at: SocketAddr) {
        if let Some(attempts) = self.conflicts.get_mut(&at) {
            *attempts = CONFLICT_ATTEMPTS_MAX;
        }
    }

    /// Schedules another state exchange with `to` immediately, because the one that has just ended may have missed
    /// changes.
    pub fn repeat(&mut self, to: SocketAddr, now: Instant) {
        if let Some(target) = self.targets.get_mut(&to) {
            target.running = None;
            target.next_at = now;
        }
    }

    /// Dials the addresses of `--cluster.peer` that are not reached without further delay.
    pub fn retry_configured(&mut self, now: Instant) {
        for target in self.targets.values_mut().filter(|target| target.reason == Reason::Configured) {
            target.on_reconnect(now);
            target.next_at = now;
        }
    }

    pub fn skip_back_off(&mut self, now: Instant) {
        for target in self.targets.values_mut() {
            target.next_at = now;
        }
    }

    /// Returns the unreachable addresses to which to send a `Reconnect` datagram now, which asks them to dial this
    /// node. Also schedules the next datagram for each.
    pub fn take_reconnects(&mut self, now: Instant) -> Vec<SocketAddr> {
        let due = self.targets.iter_mut().filter(|(_, target)| target.is_unreachable() && target.reconnect_at <= now);
        let mut addresses = Vec::new();
        for (address, target) in due.take(RECONNECTS_MAX) {
            target.reconnect_at = now + RECONNECT_INTERVAL;
            addresses.push(*address);
        }
        addresses
    }

    pub fn on_reconnect(&mut self, from: &Identity, addresses: &AddressBook, peers: &mut Peers, now: Instant) {
        let mut is_target = false;
        for address in addresses.of(from) {
            if let Some(target) = self.targets.get_mut(&address) {
                target.on_reconnect(now);
                is_target = true;
            }
        }

        // Only the peer noticed the partition. A handshake reconciles the two member tables.
        if !is_target && let Some(peer) = peers.get_mut(&from.name).filter(|peer| peer.identity == *from) {
            peer.request_exchange(RECONNECT_INTERVAL, now);
        }
    }
}
