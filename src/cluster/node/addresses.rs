//! The addresses behind `--cluster.peer`: resolves them periodically and learns which node answers at each.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    net::SocketAddr,
    sync::Arc,
    time::Duration,
};

use tokio::time::{Instant, timeout};

use crate::cluster::{
    discovery::Discovery,
    env::{Env, Event},
    identity::Identity,
};

/// Time between DNS lookups.
const REFRESH: Duration = Duration::from_secs(15);
const REFRESH_UNSETTLED: Duration = Duration::from_secs(1);

pub(super) struct AddressBook {
    env: Arc<Env>,
    discovery: Discovery,
    /// Indexes of the configured names being resolved.
    resolving: BTreeSet<usize>,
    refresh_at: Instant,
    advertised: SocketAddr,
    /// Other addresses that turned out to lead to this node.
    own_aliases: BTreeSet<SocketAddr>,
    /// Addresses that lead to a peer which advertises a different one.
    aliases: BTreeMap<SocketAddr, Arc<str>>,
}

impl AddressBook {
    pub fn new(env: Arc<Env>, discovery: Discovery, advertised: SocketAddr, now: Instant) -> Self {
        let (resolving, own_aliases, aliases) = Default::default();
        AddressBook { env, discovery, resolving, refresh_at: now, advertised, own_aliases, aliases }
    }

    pub fn discovery(&self) -> &Discovery {
        &self.discovery
    }

    pub fn is_own(&self, address: SocketAddr) -> bool {
        address == self.advertised || self.own_aliases.contains(&address)
    }

    pub fn has_own_family(&self, address: SocketAddr) -> bool {
        address.is_ipv4() == self.advertised.is_ipv4()
    }

    /// The configured addresses, except this node's.
    pub fn configured(&self) -> BTreeSet<SocketAddr> {
        self.discovery.addresses().into_iter().filter(|address| !self.is_own(*address)).collect()
    }

    /// The name of the peer for which `address` is an alias.
    pub fn alias(&self, address: SocketAddr) -> Option<&str> {
        self.aliases.get(&address).map(|name| &**name)
    }

    /// All addresses that lead to this peer.
    pub fn of(&self, peer: &Identity) -> BTreeSet<SocketAddr> {
        let aliases = self.aliases.iter().filter(|(_, name)| **name == peer.name);
        aliases.map(|(address, _)| *address).chain([peer.address]).collect()
    }

    pub fn reached_self(&mut self, dialed: SocketAddr) {
        self.own_aliases.insert(dialed);
    }

    pub fn reached(&mut self, dialed: SocketAddr, peer: &Identity) {
        if dialed != peer.address {
            self.aliases.insert(dialed, Arc::clone(&peer.name));
        }
    }

    /// Drops aliases that are no longer configured.
    pub fn expire(&mut self) {
        let listed = self.discovery.addresses();
        self.aliases.retain(|address, _| listed.contains(address));
        self.own_aliases.retain(|address| listed.contains(address));
    }

    pub fn deadline(&self) -> Instant {
        self.refresh_at
    }

    /// Starts the lookups if they are due. Results arrive as [`Event::Resolved`].
    pub fn advance(&mut self, is_settled: bool, now: Instant) {
        if self.refresh_at > now {
            return;
        }
        self.refresh_at = now + if is_settled { REFRESH } else { REFRESH_UNSETTLED };
        for (index, host, port) in self.discovery.names() {
            if !self.resolving.insert(index) {
                continue;
            }
            let (env, host) = (Arc::clone(&self.env), host.to_owned());
            tokio::spawn(async move {
                let result = timeout(env.config.peers_resolve_timeout, env.network.lookup(&host, port)).await;
                let result = result.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
                env.report(Event::Resolved { index, result }).await;
            });
        }
    }

    pub fn on_resolved(&mut self, index: usize, result: &io::Result<Vec<SocketAddr>>) {
        self.resolving.remove(&index);
        let is_first_failure = self.discovery.found(index, result);
        if let (true, Err(error)) = (is_first_failure, result) {
            let peer = self.env.config.peers.get(index).map_or("", String::as_str);
            tracing::warn!(peer, error = %error, "cannot resolve peer, retrying");
        }
    }
}
