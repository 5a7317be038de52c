//! [`Cluster`], through which the rest of the program starts and stops its cluster node, lists the members, and sends
//! changes and requests to peers.

use std::{
    collections::BTreeSet,
    io,
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use arc_swap::ArcSwap;
use bytes::Bytes;
use chrono::TimeDelta;
use tokio::{
    sync::{Notify, mpsc, oneshot, watch},
    task::JoinHandle,
    time::timeout,
};

use super::{
    ClusterConfig, ClusterError, ClusterMetrics, ClusterParts, Handler, Kind, Member, NAME_LENGTH_MAX, Network, Notice,
    ReadReason, State, Urgency, View,
    digest::Digest,
    discovery::Discovery,
    env::Env,
    identity::Identity,
    metrics::REJECTION_REASONS,
    network::{
        Datagrams,
        address::{self, Addresses},
    },
    node::{Change, Command, Node, Question},
    streams::link,
};
use crate::base::{sockets, tasks::lasting};

/// The maximum number of attempts to find a port that is free for both TCP and UDP, as in Alertmanager. It applies if
/// the configured port is 0.
const PORT_TRIES_MAX: usize = 10;

/// A handle to this process's cluster node. Clones refer to the same node. The node runs until [`Cluster::leave`] is
/// called or all clones are dropped.
#[derive(Clone)]
pub struct Cluster(Arc<Inner>);

struct Inner {
    name: String,
    address: SocketAddr,
    commands: mpsc::Sender<Command>,
    view: Arc<ArcSwap<View>>,
    changed: watch::Receiver<u64>,
    tick: Arc<Notify>,
    metrics: ClusterMetrics,
    tasks: Vec<JoinHandle<()>>,
}

impl Drop for Inner {
    fn drop(&mut self) {
        for task in &self.tasks {
            task.abort();
        }
    }
}

/// The peers' answers to a [`Cluster::call`], in the order of their arrival.
pub struct Answers(mpsc::Receiver<(String, Bytes)>);

impl Answers {
    /// Waits for the next answer, and returns it with the peer's name. Returns `None` once all peers have answered or
    /// the deadline has passed.
    pub async fn next(&mut self) -> Option<(String, Bytes)> {
        self.0.recv().await
    }
}

impl Cluster {
    /// Starts the node. Returns after the first attempt to reach each configured peer, or after two seconds.
    ///
    /// # Errors
    /// Fails if the name or a peer is invalid, if the address cannot be used, or if another live node has the same
    /// name.
    pub async fn start(
        config: ClusterConfig,
        parts: ClusterParts,
        state: Arc<dyn State>,
        handler: Arc<dyn Handler>,
    ) -> Result<Cluster, ClusterError> {
        let addresses = prepare(&config, &*parts.network).await?;
        let (listener, udp, advertised) = listen(&config, addresses, &*parts.network).await?;

        let discovery = Discovery::new(&config.peers)?;
        if address::peers_cannot_reach(advertised, &Vec::from_iter(discovery.addresses())) {
            tracing::warn!(
                address = %advertised,
                "this node advertises itself on an unroutable address; set --cluster.advertise-address"
            );
        }

        // The generation is based on the clock, so that it also rises when the data directory was lost.
        let millis = u64::try_from(parts.clock.now().timestamp_millis()).unwrap_or(0);
        let identity = Identity::new(&config.name, advertised, millis.max(config.generation.saturating_add(1)));
        (config.save_generation)(identity.generation);

        let name = config.name.clone();
        let metrics = parts.metrics.clone();
        metrics.create_series(&name, &*state);

        let (env, events) = Env::new(config, parts, identity, state, handler);
        let (node, running) = Node::new(&env, events, discovery, udp);
        let tasks = vec![
            tokio::spawn(lasting("cluster listener", link::serve(env, listener))),
            tokio::spawn(lasting("cluster", node.run())),
        ];
        let inner = Inner {
            name,
            address: advertised,
            commands: running.commands,
            view: running.view,
            changed: running.changed,
            tick: running.tick,
            metrics,
            tasks,
        };
        let cluster = Cluster(Arc::new(inner));

        match running.started.await {
            Ok(Err(error)) => Err(error),
            // `Err`: the task has ended already.
            Ok(Ok(())) | Err(_) => Ok(cluster),
        }
    }

    /// Runs the checks of [`Cluster::start`] without starting the node. Returns the address that the node would
    /// advertise.
    ///
    /// # Errors
    /// Fails if the name is invalid or the address cannot be used.
    pub async fn rehearse(config: &ClusterConfig, network: &dyn Network) -> Result<SocketAddr, ClusterError> {
        let Addresses { listen, advertised } = prepare(config, network).await?;
        sockets::check(listen).map_err(|source| ClusterError::Listen { address: listen.to_string(), source })?;
        Ok(advertised)
    }

    #[must_use]
    pub fn name(&self) -> &str {
        &self.0.name
    }

    /// Returns the address that this node advertises to its peers.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.0.address
    }

    /// Returns the latest snapshot of the cluster's members and their status, as this node sees them.
    #[must_use]
    pub fn view(&self) -> Arc<View> {
        self.0.view.load_full()
    }

    /// Returns the cell that holds the latest view. Unlike a handle, it does not keep the node running.
    #[cfg(test)]
    pub(super) fn view_source(&self) -> Arc<ArcSwap<View>> {
        Arc::clone(&self.0.view)
    }

    /// Returns this node and all Carillon peers that have not left, sorted by name.
    #[must_use]
    pub fn members(&self) -> Vec<Member> {
        self.view().members.clone()
    }

    /// Returns the index of this node among the live members, sorted by name.
    #[must_use]
    pub fn position(&self) -> usize {
        self.view().position()
    }

    /// Returns the offset to add to this node's wall clock. See [`View::clock_correction`].
    #[must_use]
    pub fn clock_correction(&self) -> TimeDelta {
        self.view().clock_correction()
    }

    #[must_use]
    pub fn is_settled(&self) -> bool {
        self.view().settled
    }

    /// Returns the number of packets and streams that were rejected as not from this cluster, for each reason.
    #[must_use]
    pub fn rejected_traffic(&self) -> [(&'static str, u64); REJECTION_REASONS.len()] {
        REJECTION_REASONS.map(|reason| (reason, self.0.metrics.strangers_total.with_label_values(&[reason]).get()))
    }

    /// Waits until state has been exchanged with all reachable peers, or until `--cluster.settle-timeout` has passed.
    pub async fn settled(&self) {
        let mut changed = self.watch();
        while !self.is_settled() {
            if changed.changed().await.is_err() {
                return;
            }
        }
    }

    /// Returns a receiver that is notified when [`Cluster::view`] changes. A change of measurements alone, such as
    /// round-trip times, does not notify it.
    #[must_use]
    pub fn watch(&self) -> watch::Receiver<u64> {
        let mut changed = self.0.changed.clone();
        changed.mark_unchanged();
        changed
    }

    /// Waits for the node's next periodic wake-up, which comes about twice a second. Periodic work that waits here
    /// causes no additional wake-ups of the process. Only one task may wait at a time.
    pub async fn tick(&self) {
        self.0.tick.notified().await;
    }

    /// Sends a changed record to all peers. Call it after applying the change to the [`State`]. If a lower `version` of
    /// the same `key` is still queued, this record replaces it.
    pub fn broadcast(&self, kind: Kind, key: &[u8], version: u64, record: Bytes, urgency: Urgency) {
        if record.len() > super::RECORD_BYTES_MAX {
            tracing::warn!(bytes = record.len(), "a record is too large to be sent to the peers");
            return self.0.metrics.limit_reached_total.with_label_values(&["record"]).inc();
        }

        let key = Digest::hash(key);
        self.command(Command::Broadcast(Change { kind, key, version, record, urgency }));
    }

    /// Sends the request `payload` to `peers`, even to those that are down. Returns the answers that arrive within
    /// `limit`.
    #[must_use]
    pub fn call(&self, peers: impl IntoIterator<Item = String>, payload: Bytes, limit: Duration) -> Answers {
        let mut peers: BTreeSet<String> = peers.into_iter().collect();
        peers.remove(&self.0.name);

        let (answers, receiver) = mpsc::channel(peers.len().max(1));
        if !peers.is_empty() {
            self.command(Command::Call(Question { peers, payload, limit, answers }));
        }
        Answers(receiver)
    }

    /// Fetches and merges the state of each live Alertmanager, except those that were read too recently. This may take
    /// as long as `--cluster.tcp-timeout`. The reads continue if the future is dropped.
    pub async fn read_alertmanagers(&self, reason: ReadReason) {
        let (guard, mut ended) = mpsc::channel(1);
        self.command(Command::ReadAlertmanagers(reason, guard));
        ended.recv().await;
    }

    /// Sends `payload` to all live peers as a one-way message. `notice` says whether the message may be lost.
    pub fn announce(&self, payload: Bytes, notice: Notice) {
        self.command(Command::Announce(payload, notice));
    }

    /// Leaves the cluster gracefully: delivers the pending changes, informs the peers and stops the node.
    pub async fn leave(&self) {
        let (done, left) = oneshot::channel();
        self.command(Command::Leave { done });
        // An error means that the node has already stopped.
        let _ = left.await;
    }

    /// Pauses the node's task for `time`, as SIGSTOP would. Only simulations use this.
    #[doc(hidden)]
    pub fn stall(&self, time: Duration) {
        self.command(Command::Stall(time));
    }

    fn command(&self, command: Command) {
        if self.0.commands.try_send(command).is_err() {
            // Anti-entropy repairs a dropped delta. A dropped question counts as unanswered.
            self.0.metrics.limit_reached_total.with_label_values(&["commands"]).inc();
        }
    }
}

async fn prepare(config: &ClusterConfig, network: &dyn Network) -> Result<Addresses, ClusterError> {
    if config.name.is_empty() || config.name.len() > NAME_LENGTH_MAX {
        return Err(ClusterError::Name(config.name.clone()));
    }

    let listen = &config.listen;
    let is_name = !listen.host.is_empty() && listen.ip().is_none();
    let named = if is_name { addresses_of_name(config, network).await } else { Vec::new() };
    let is_discovering = config.advertise.is_none() && listen.ip().is_none_or(|ip| ip.is_unspecified());
    let own = if is_name || is_discovering { network.own_addresses() } else { Vec::new() };
    let addresses = address::choose(config, &named, &own)?;

    if is_name && addresses.listen.ip().is_unspecified() {
        tracing::warn!(
            component = "cluster",
            host = listen.host,
            "--cluster.listen-address has no IP address; listening on all addresses"
        );
    }
    if is_discovering && addresses.advertised.ip().is_unspecified() {
        tracing::warn!(component = "cluster", "couldn't deduce an advertise address: {}", ClusterError::NoAddress);
    }

    Ok(addresses)
}

async fn addresses_of_name(config: &ClusterConfig, network: &dyn Network) -> Vec<IpAddr> {
    // No name server knows `[IPV6,IPV4]`, which the Prometheus operator writes on some dual-stack pods.
    if config.listen.host.contains(',') {
        return Vec::new();
    }

    let found = timeout(config.peers_resolve_timeout, network.lookup(&config.listen.host, 0)).await;
    found.into_iter().flatten().flatten().map(|address| address.ip()).collect()
}

type Listening = (Box<dyn super::network::Listener>, Option<Box<dyn Datagrams>>, SocketAddr);

async fn listen(
    config: &ClusterConfig,
    addresses: Addresses,
    network: &dyn Network,
) -> Result<Listening, ClusterError> {
    let Addresses { listen: wanted, mut advertised } = addresses;
    let failed = |source| ClusterError::Listen { address: wanted.to_string(), source };

    let mut tries_left = if wanted.port() == 0 { PORT_TRIES_MAX } else { 1 };
    loop {
        tries_left -= 1;
        let listener = network.listen(wanted).await.map_err(failed)?;

        // With port 0, UDP must use the port that TCP got.
        let bound = listener.local().map_err(failed)?;
        let udp = match &config.tls {
            Some(_) => None,
            None => match network.bind(bound).await {
                Err(error) if error.kind() == io::ErrorKind::AddrInUse && tries_left > 0 => continue,
                udp => Some(udp.map_err(failed)?),
            },
        };

        if advertised.port() == 0 {
            advertised.set_port(bound.port());
        }
        return Ok((listener, udp, advertised));
    }
}
