//! This node's own status: starting, settling (catching up with its peers' state), settled, or refused because its name
//! is taken.

use std::{collections::BTreeSet, net::SocketAddr, sync::Arc, time::Duration};

use tokio::{sync::oneshot, time::Instant};

use super::{addresses::AddressBook, alertmanagers::Alertmanagers};
use crate::cluster::{
    ClusterError,
    env::Env,
    peers::Peers,
    settle::{Search, Settle, Settled},
    wire::{Phase, Settling},
};

/// The maximum time that `Cluster::start` waits for the first attempts to reach the peers.
const START_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) struct Readiness {
    env: Arc<Env>,
    settle: Settle,
    search: Search,
    /// The counter, as last announced to the peers, that says whether this node has caught up with their state.
    phase: Phase,
    /// The number of times that this process did not run for a second or more, for example because it was stopped.
    pause_count: u64,
    refused: Option<String>,
    /// The channel on which `Cluster::start` waits for its result, or `None` once the result is sent.
    started: Option<oneshot::Sender<Result<(), ClusterError>>>,
}

impl Readiness {
    pub fn new(env: Arc<Env>, started: oneshot::Sender<Result<(), ClusterError>>) -> Self {
        let settle = Settle::new(env.started, env.config.settle_timeout, env.config.peers_resolve_timeout);
        let search = Search::new(env.started, env.config.settle_timeout);
        Readiness { env, settle, search, phase: Phase::FIRST, pause_count: 0, refused: None, started: Some(started) }
    }

    pub fn is_settled(&self) -> bool {
        self.settle.is_settled()
    }

    pub fn search_until(&self) -> Option<Instant> {
        self.search.until()
    }

    pub fn phase(&self) -> Phase {
        self.phase
    }

    pub fn pause_count(&self) -> u64 {
        self.pause_count
    }

    pub fn refused(&self) -> Option<&str> {
        self.refused.as_deref()
    }

    /// Counts a state exchange with the peer at `addresses` towards this node having caught up. Returns false and
    /// ignores the exchange if it `began` before the process was last paused, because it may have missed changes.
    pub fn on_exchanged(&mut self, addresses: BTreeSet<SocketAddr>, began: Instant) -> bool {
        if began < self.settle.since() {
            return false;
        }

        let now = self.env.clock.monotonic();
        for address in addresses {
            self.settle.exchanged(address);
            self.search.exchanged(address, now);
        }
        true
    }

    pub fn on_exchange_failed(&mut self, address: SocketAddr) {
        self.settle.failed(address);
    }

    pub fn on_pause(&mut self, length: Duration, now: Instant) {
        tracing::warn!(seconds = length.as_secs_f64(), "process was paused; synchronizing state before resuming");
        self.env.metrics.gaps_total.inc();
        self.pause_count += 1;
        self.settle.start_over(now);
    }

    /// Records that the peers refuse this node because the node at `address` has its name. Returns whether this is the
    /// first refusal.
    pub fn on_name_taken(&mut self, address: SocketAddr) -> bool {
        let name = &self.env.config.name;
        let error = ClusterError::NameTaken { name: name.clone(), address: address.to_string() };
        self.env.metrics.peer_name_conflicts_total.inc();

        let is_first = self.refused.replace(error.to_string()).is_none();
        if is_first {
            // During the start, the caller of `Cluster::start` gets the error and decides how to report it.
            if self.started.is_none() {
                tracing::error!(name, address = %address, "{error}");
            }
            self.env.shared().open = false;
        }

        self.finish_start(Err(error));
        is_first
    }

    /// Records that a peer has accepted this node. Returns whether that ends a name conflict.
    pub fn on_accepted(&mut self, now: Instant) -> bool {
        let was_refused = self.refused.take().is_some();
        if was_refused {
            tracing::info!("name conflict is over; rejoining the cluster");
            self.env.shared().open = true;
            self.settle.start_over(now);
        }
        was_refused
    }

    /// Marks the node as *settled* if it has caught up with its peers' state or waited long enough, and returns whether
    /// that has just happened. After the start it waits for the configured peers, and after a pause of the process for
    /// the live ones.
    pub fn check_settled(
        &mut self,
        addresses: &AddressBook,
        peers: &Peers,
        alertmanagers: &Alertmanagers,
        now: Instant,
    ) -> bool {
        let wanted = if self.pause_count > 0 {
            peers.live().filter_map(|peer| peer.route.address()).chain(alertmanagers.live_addresses()).collect()
        } else {
            addresses.configured()
        };

        let discovery = addresses.discovery();
        match self.settle.check(now, &wanted, discovery.is_resolved(), !discovery.is_empty()) {
            None => return false,
            Some(Settled::With(peers)) => tracing::info!(peers, "gossip settled; proceeding"),
            Some(Settled::Without(missing)) => {
                let missing: Vec<String> = missing.iter().map(ToString::to_string).collect();
                tracing::warn!(missing = missing.join(", "), "gossip not settled but continuing anyway");
            }
        }
        true
    }

    pub fn check_search(&mut self, addresses: &AddressBook, now: Instant) {
        if self.search.until().is_none() {
            return;
        }

        // A host with an IPv4 and an IPv6 address usually listens on only one of them.
        let mut wanted = addresses.configured();
        wanted.retain(|address| addresses.has_own_family(*address));

        let discovery = addresses.discovery();
        self.search.check(now, &wanted, discovery.is_resolved(), discovery.names().next().is_some());
    }

    /// Returns the message that tells the peers that this node has caught up with their state, or has to catch up
    /// again. Returns `None` if that has not changed since the last call. Peers give only a node that has caught up a
    /// position in the order of notifying.
    pub fn next_phase(&mut self) -> Option<Settling> {
        if self.is_settled() == self.phase.is_settled() {
            return None;
        }

        self.phase = self.phase.next();
        self.env.shared().phase = self.phase;
        Some(Settling { from: self.env.config.name.clone(), instance: self.env.instance, phase: self.phase })
    }

    /// Lets `Cluster::start` return once every configured peer has had the chance to report a name conflict.
    pub fn check_started(&mut self, addresses: &AddressBook, now: Instant) {
        if self.started.is_none() {
            return;
        }

        let has_timed_out = now >= self.env.started + START_TIMEOUT;
        let all_tried = || addresses.discovery().is_resolved() && self.settle.has_tried(&addresses.configured());
        if self.is_settled() || has_timed_out || all_tried() {
            self.finish_start(Ok(()));
        }
    }

    fn finish_start(&mut self, result: Result<(), ClusterError>) {
        if let Some(started) = self.started.take() {
            // The caller may have been cancelled.
            let _ = started.send(result);
        }
    }
}
