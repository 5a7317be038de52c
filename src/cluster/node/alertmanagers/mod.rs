//! This node's membership in a cluster of Alertmanagers: drives the [`MemberTable`], sends records to the
//! Alertmanagers, and starts the streams to them. While no Alertmanager is known, it has no timers and sends nothing.

mod exchanges;
mod link;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    sync::Arc,
    time::Duration,
};

use futures_util::future::{join_all, try_join_all};
use tokio::{sync::Semaphore, time::Instant};

pub(in crate::cluster) use self::link::ReadGuard;
use self::{
    exchanges::Exchanges,
    link::{Link, Read},
};
use super::{deltas::Change, transport::Transport};
use crate::cluster::{
    Member, MemberState, ReadReason, Urgency,
    env::{Env, Event},
    identity::Identity,
    memberlist::{
        META, MemberTable, Output, Remote,
        records::{self, Record},
        streams::{self, StreamEvent},
        wire::{Message, PACKET_BYTES_MAX, Part, Ping, WireError},
    },
    metrics::UPDATE,
    peers::{Peer, Peers, Status},
};

/// The maximum number of records from one Alertmanager that are forwarded to the other members in a packet each. More
/// go in a TCP batch, which waits `FORWARD_WAIT` for further records.
const FORWARDED_PACKETS_MAX: usize = 8;
const FORWARD_WAIT: Duration = Duration::from_millis(100);
/// An urgent record that fits in a packet goes to an Alertmanager twice: at once as a packet, and again in a TCP batch.
/// Under TLS the batch waits this long, because each batch costs a TLS handshake, and a packet is lost only if its
/// connection breaks.
const TLS_BATCH_WAIT: Duration = Duration::from_secs(5);
/// How long an address counts as leading to a live Alertmanager after one answered there. This applies to addresses
/// that no member advertises, as behind a NAT.
const ALIAS_REACHED_FOR: Duration = Duration::from_secs(60);
/// The time without an ack after which UDP to an Alertmanager counts as broken.
const UDP_TIMEOUT: Duration = Duration::from_secs(10);
const TCP_PINGS_MAX: usize = 64;

pub(super) struct Alertmanagers {
    env: Arc<Env>,
    member_table: MemberTable,
    /// The pending sends and reads for each live Alertmanager, by its address.
    links: BTreeMap<SocketAddr, Link>,
    /// The addresses of the live Carillon peers that understand memberlist's packets.
    carillon_peers: Vec<SocketAddr>,
    exchanges: Exchanges,
    /// When the next periodic push-pull is due.
    exchange_at: Instant,
    /// The addresses at which an Alertmanager has answered although none advertises them, each with the time of the
    /// answer.
    aliases: BTreeMap<SocketAddr, Instant>,
    tcp_pings: Arc<Semaphore>,
    /// This node's memberlist incarnation at the last [`Alertmanagers::advance`], kept to detect that it has changed.
    /// `live` is kept likewise for the set of live Alertmanagers.
    incarnation: u32,
    live: BTreeSet<(String, SocketAddr)>,
    is_mixed: bool,
}

impl Alertmanagers {
    pub fn new(env: Arc<Env>, own: &Identity, now: Instant) -> Self {
        // The generation in seconds gives a restarted node a higher incarnation than its previous process, and than any
        // Alertmanager of the same name.
        let incarnation = u32::try_from(own.generation / 1000).unwrap_or(1);
        Alertmanagers {
            member_table: MemberTable::new(&own.name, own.address, incarnation, META, now),
            links: BTreeMap::new(),
            carillon_peers: Vec::new(),
            exchanges: Exchanges::default(),
            exchange_at: now + env.config.push_pull_interval,
            aliases: BTreeMap::new(),
            tcp_pings: Arc::new(Semaphore::new(TCP_PINGS_MAX)),
            incarnation,
            live: BTreeSet::new(),
            is_mixed: false,
            env,
        }
    }

    pub fn live_addresses(&self) -> impl Iterator<Item = SocketAddr> {
        self.links.keys().copied()
    }

    /// Whether `address` leads to a live Alertmanager.
    pub fn is_at(&self, address: SocketAddr) -> bool {
        self.links.contains_key(&address) || self.aliases.contains_key(&address)
    }

    /// Returns the addresses of the Carillon nodes that the Alertmanagers list as members and that are not in `peers`.
    pub fn unknown_peers(&self, peers: &Peers) -> Vec<SocketAddr> {
        let unknown =
            self.member_table.members().filter(|member| member.is_carillon() && peers.get(&member.node.name).is_none());
        unknown.map(|member| member.node.address).filter(|address| peers.at(*address).is_none()).collect()
    }

    pub fn deadline(&self) -> Option<Instant> {
        self.links.values().filter_map(Link::deadline).chain(self.member_table.deadline()).min()
    }

    /// Runs the pings, push-pulls and sends that are due. Returns whether the set of live Alertmanagers has changed.
    pub fn advance(&mut self, transport: &mut Transport, now: Instant) -> bool {
        self.member_table.advance(now);
        let changed = self.follow_members(now);
        for output in self.member_table.take_output() {
            self.on_output(output, transport, now);
        }

        self.start_exchanges(now);
        self.send_batches(now);
        changed
    }

    fn send_batches(&mut self, now: Instant) {
        for (&to, link) in &mut self.links {
            let Some(parts) = link.take_batch(now) else { continue };
            spawn(&self.env, move |env| async move {
                let sends: Vec<_> = parts.into_iter().map(|part| streams::send(&env, to, part)).collect();
                Some(StreamEvent::Sent { to, succeeded: try_join_all(sends).await.is_ok() })
            });
        }
    }

    /// Handles a pause in which this process did not run for `delay`: postpones the members' timeouts, and requests a
    /// push-pull with each Alertmanager.
    pub fn on_pause(&mut self, delay: Duration, now: Instant) {
        self.member_table.postpone(delay);
        self.exchange_with_all(now);
    }

    /// Sends a local change to every live Alertmanager, if it is a silence or a log entry.
    pub fn send(&mut self, change: &Change, transport: &mut Transport, now: Instant) {
        let Some(key) = records::key_of(&self.env, change.kind) else { return };
        if self.links.is_empty() {
            return;
        }

        let record = (key, self.env.state.for_alertmanager(change.kind, change.record.clone()));
        // A packet needs no new connection, and does not wait behind a stalled batch.
        let is_sent = change.urgency == Urgency::AtOnce && self.send_packet(&record, self.links.keys(), transport);

        let send_at = if is_sent && !transport.has_udp() { now + TLS_BATCH_WAIT } else { now };
        self.queue(&[record], send_at);
    }

    /// Starts fetching and merging the state of each Alertmanager whose rate limit allows it. Each read holds a clone
    /// of `guard` until it ends, so that the caller can wait for all of them.
    pub fn read(&mut self, reason: ReadReason, guard: &ReadGuard, now: Instant) {
        for (&to, link) in &mut self.links {
            match link.read(reason, guard, now) {
                Read::Start => spawn(&self.env, move |env| async move {
                    Some(StreamEvent::Read { to, bytes: streams::read(&env, to).await.ok() })
                }),
                Read::Skipped => count_read(&self.env, "skipped"),
                Read::Shared => {}
            }
        }
    }

    /// Tells the live Alertmanagers that this node leaves. One that misses the message finds out by probing.
    pub async fn leave(&self) {
        let leaves: Vec<_> =
            self.links.keys().map(|to| streams::leave(&self.env, *to, self.member_table.own().clone())).collect();
        join_all(leaves).await;
    }

    pub fn on_packet(&mut self, packet: &[u8], from: SocketAddr, now: Instant) {
        match Message::decode(packet, &self.env.config.label) {
            Ok(_) if self.env.keyring.encrypts() => self.env.reject_alertmanager(from),
            Ok(_) if !self.env.shared().open => {}
            Ok(messages) => {
                for message in messages {
                    self.member_table.on_message(message, from, now);
                }
            }
            Err(error) => {
                let reason = if error == WireError::Label { "label" } else { "foreign" };
                self.env.count_rejected(reason);
                self.env.rejected_traffic.log(reason, from, now);
            }
        }
    }

    pub fn on_event(&mut self, event: StreamEvent, transport: &mut Transport, now: Instant) {
        match event {
            // This node takes no part while another node has its name.
            StreamEvent::Members(..) | StreamEvent::Ping(..) if !self.env.shared().open => {}
            // Sending a reply fails only if its stream has ended.
            StreamEvent::Members(theirs, reply) => {
                self.member_table.on_nodes(theirs, now);
                let _ = reply.send(self.member_table.nodes(now));
            }
            StreamEvent::Ping(ping, reply) => _ = reply.send(self.member_table.on_ping(&ping, now)),
            StreamEvent::Ack(ack) => self.member_table.on_stream_ack(ack, now),
            StreamEvent::Packet(packet, from) => self.on_packet(&packet, from, now),
            StreamEvent::Merged(records) => self.forward(records, transport, now),
            StreamEvent::Joined { to, .. } => _ = self.aliases.insert(to, now),
            StreamEvent::Exchanged { to, started, succeeded } => self.on_exchanged(to, started, succeeded, now),
            StreamEvent::Sent { to, succeeded } => {
                let Some(link) = self.links.get_mut(&to) else { return };
                link.on_sent(succeeded);
                if !succeeded {
                    self.env.metrics.oversized_failure_total.with_label_values(&["stream"]).inc();
                    self.exchanges.request(to, now);
                }
            }
            StreamEvent::Read { to, bytes } => {
                count_read(&self.env, if bytes.is_some() { "success" } else { "failure" });
                if let Some(link) = self.links.get_mut(&to) {
                    link.on_read(bytes, now);
                }
            }
        }
    }

    /// Reconciles memberlist's member table with `peers`, the table of Carillon nodes. It marks the peers that an
    /// Alertmanager has replaced, announces the Alertmanagers to the peers, and confirms suspicions of peers that are
    /// gone.
    pub fn reconcile(&mut self, peers: &mut Peers, transport: &mut Transport, now: Instant) {
        self.carillon_peers =
            peers.live().filter(|peer| peer.has_shaken_hands()).map(|peer| peer.identity.address).collect();

        for member in self.member_table.probed().filter(|member| member.is_confirmed(now) && !member.is_silent(now)) {
            peers.on_replaced(&member.node.name, member.node.address, now);

            // This node does not gossip in memberlist, so its peers would otherwise not learn of an Alertmanager that
            // joined through it.
            let packet = Message::Alive(member.node.clone()).encode(&self.env.config.label);
            for to in &self.carillon_peers {
                transport.send_memberlist(*to, &packet);
            }
        }

        for peer in peers.iter().filter(|peer| !peer.is_live()) {
            if self.live.iter().all(|(name, _)| **name != *peer.identity.name) {
                self.member_table.confirm_suspicion(&peer.identity.name, now);
            }
        }

        self.update_is_mixed(peers, now);
    }

    /// Logs when the first Alertmanager has joined the cluster, and when the last one is gone.
    fn update_is_mixed(&mut self, peers: &Peers, now: Instant) {
        let first = self.current(peers, now).next().map(|member| member.node.clone());
        let was_mixed = std::mem::replace(&mut self.is_mixed, first.is_some());

        match (was_mixed, first) {
            (false, Some(node)) => tracing::info!(
                peer = node.name,
                address = %node.address,
                "found an Alertmanager in the cluster; sharing silences and the notification log with it"
            ),
            (true, None) => tracing::info!("the last Alertmanager is gone from the cluster"),
            _ => {}
        }
    }

    /// Returns the Alertmanagers as members for the view, sorted by name.
    pub fn members(&self, peers: &Peers, now: Instant) -> Vec<Member> {
        self.current(peers, now).map(|remote| self.member(remote, now)).collect()
    }

    /// Returns the names of the Alertmanagers that have left or been replaced, but that the other Alertmanagers may
    /// still count when they compute their peer positions. See [`View::replaced`](crate::cluster::View::replaced).
    pub fn replaced(&self, peers: &Peers, now: Instant) -> Vec<String> {
        let is_member =
            |name: &str| peers.get(name).is_some() || self.current(peers, now).any(|member| member.node.name == name);
        self.member_table
            .counted(now)
            .map(|member| &member.node.name)
            .filter(|name| !is_member(name))
            .cloned()
            .collect()
    }

    /// Returns the Alertmanagers whose name or address has not passed to another process.
    fn current(&self, peers: &Peers, now: Instant) -> impl Iterator<Item = &Remote> {
        self.member_table.probed().filter(move |member| {
            let name = &member.node.name;
            let address = member.node.address;
            let is_peer = peers.get(name).is_some_and(|peer| !matches!(peer.status(), Status::Left(_)))
                || peers.at(address).is_some_and(Peer::is_live);
            !is_peer && (member.is_live(now) || !self.links.contains_key(&address))
        })
    }

    fn member(&self, remote: &Remote, now: Instant) -> Member {
        let link = self.links.get(&remote.node.address);
        let (round_trip, acked_at) = remote.round_trip.unzip();
        let udp = if now < acked_at.unwrap_or(remote.known_since) + UDP_TIMEOUT {
            acked_at.map(|_| true)
        } else {
            Some(false)
        };
        let state = match (remote.is_live(now), remote.is_silent(now)) {
            (false, _) => MemberState::Down,
            // Without UDP, a member is pinged over TCP only once it has become silent, so its silence is no sign of a
            // failure.
            (true, true) if udp != Some(false) => MemberState::Suspect,
            (true, _) => MemberState::Alive,
        };

        let has_udp = self.env.config.tls.is_none();
        Member {
            generation: remote.node.incarnation.into(),
            state,
            last_exchange: link.and_then(|link| link.exchanged_at).map(|at| now.saturating_duration_since(at)),
            round_trip,
            udp: if has_udp { udp } else { None },
            tcp: link.and_then(|link| link.tcp_works),
            udp_took: if has_udp { round_trip } else { None },
            tcp_took: if has_udp { None } else { round_trip },
            lag: link.map_or(0, Link::lag),
            ..Member::new(remote.node.name.clone(), remote.node.address)
        }
    }

    /// Creates a send queue (`Link`) for each Alertmanager that has become live, and removes those of the Alertmanagers
    /// that are gone. Returns whether the set of live Alertmanagers has changed.
    fn follow_members(&mut self, now: Instant) -> bool {
        let current = || self.member_table.live(now).map(|member| (&member.node.name, member.node.address));
        let changed = !current().eq(self.live.iter().map(|(name, address)| (name, *address)));
        if changed {
            let live: BTreeSet<_> = current().map(|(name, address)| (name.clone(), address)).collect();
            for (peer, address) in self.live.difference(&live) {
                tracing::debug!(peer, %address, "Alertmanager left or is down");
                self.env.metrics.peers_left_total.inc();
                self.aliases.clear();
            }

            for (peer, address) in live.difference(&self.live) {
                tracing::debug!(peer, %address, "Alertmanager joined");
                self.env.metrics.peers_joined_total.inc();
                self.links.entry(*address).or_insert_with(|| Link::new(now));
                self.exchanges.request(*address, now);
            }

            self.links.retain(|linked, _| live.iter().any(|(_, address)| address == linked));
            self.live = live;
        }

        self.aliases.retain(|address, at| now < *at + ALIAS_REACHED_FOR && !self.links.contains_key(address));
        changed
    }

    fn on_output(&mut self, output: Output, transport: &mut Transport, now: Instant) {
        match output {
            Output::Send(to, message) => transport.send_memberlist(to, &message.encode(&self.env.config.label)),
            Output::PingOverTcp(to, ping) => self.ping_over_tcp(to, ping),
            Output::PushPull(to) => self.exchanges.request(to, now),
            Output::Records(part) => {
                let changed: Vec<_> = records::merge(&self.env, &part, UPDATE).flatten().collect();
                self.forward(changed, transport, now);
            }
            Output::LimitReached => self.env.limit_reached("memberlist_table"),
        }
    }

    fn ping_over_tcp(&self, to: SocketAddr, ping: Ping) {
        let Ok(permit) = Arc::clone(&self.tcp_pings).try_acquire_owned() else {
            return self.env.limit_reached("memberlist_table");
        };

        spawn(&self.env, move |env| async move {
            let _permit = permit;
            streams::ping(&env, to, ping).await.ok().map(StreamEvent::Ack)
        });
    }

    /// Forwards `records` from one Alertmanager to all other members, because an Alertmanager's own gossip reaches
    /// three members at most. Carillon peers get them only if they are few and small enough for packets, and otherwise
    /// catch up at their next comparison of state.
    fn forward(&mut self, mut records: Vec<Record>, transport: &mut Transport, now: Instant) {
        // If there is only one Alertmanager, the records came from it.
        let has_others = self.links.len() > 1;
        if records.len() <= FORWARDED_PACKETS_MAX {
            records.retain(|record| {
                let is_sent = if has_others {
                    self.send_packet(record, self.links.keys().chain(&self.carillon_peers), transport)
                } else {
                    self.send_packet(record, self.carillon_peers.iter(), transport)
                };
                !is_sent
            });
        }

        if has_others {
            self.queue(&records, now + FORWARD_WAIT);
        }
    }

    /// Sends a record in one packet to each address in `to`. Returns false if the record does not fit in a packet.
    fn send_packet<'a>(
        &self,
        (key, record): &Record,
        to: impl Iterator<Item = &'a SocketAddr>,
        transport: &mut Transport,
    ) -> bool {
        let packet = Message::User(Part::new(key, [record])).encode(&self.env.config.label);
        if packet.len() > PACKET_BYTES_MAX {
            return false;
        }

        for address in to {
            transport.send_memberlist(*address, &packet);
        }
        true
    }

    fn queue(&mut self, records: &[Record], send_at: Instant) {
        for (to, link) in &mut self.links {
            for record in records {
                if !link.push(record, send_at) {
                    self.env.limit_reached("memberlist_queue");
                    self.exchanges.request(*to, send_at);
                    break;
                }
            }
        }
    }

    fn exchange_with_all(&mut self, now: Instant) {
        for to in self.links.keys() {
            self.exchanges.request(*to, now);
        }
    }

    fn start_exchanges(&mut self, now: Instant) {
        // A raised incarnation means that this node has refuted a report of its death. The packets of that refutation
        // may be lost, and Alertmanagers send no records to a member that they think dead.
        if self.incarnation != self.member_table.own().incarnation {
            self.incarnation = self.member_table.own().incarnation;
            self.exchange_with_all(now);
        }

        if self.exchange_at <= now {
            self.exchange_at = now + self.env.config.push_pull_interval;
            if let Some((to, _)) = self.links.iter().min_by_key(|(_, link)| link.exchanged_at) {
                self.exchanges.request(*to, now);
            }
        }

        for to in self.exchanges.take_due(now) {
            spawn(&self.env, move |env| async move {
                let result = streams::push_pull(&env, to).await;
                if let Err(error) = &result {
                    tracing::debug!(address = %to, %error, "cannot exchange state with Alertmanager");
                }
                Some(StreamEvent::Exchanged { to, started: now, succeeded: result.is_ok() })
            });
        }
    }

    fn on_exchanged(&mut self, to: SocketAddr, started: Instant, succeeded: bool, now: Instant) {
        self.exchanges.on_ended(to, started, now);

        let Some(link) = self.links.get_mut(&to) else { return };
        link.tcp_works = Some(succeeded);
        if succeeded {
            link.exchanged_at = Some(now);
            self.env.metrics.exchanges_total.inc();
        } else {
            self.exchanges.request(to, now);
        }
    }
}

fn count_read(env: &Env, result: &str) {
    env.metrics.alertmanager_reads_total.with_label_values(&[result]).inc();
}

/// Runs the memberlist request `stream` in a task of its own, and reports its result to the node's task.
fn spawn<F>(env: &Arc<Env>, stream: impl FnOnce(Arc<Env>) -> F)
where
    F: Future<Output = Option<StreamEvent>> + Send + 'static,
{
    let stream = stream(Arc::clone(env));
    let env = Arc::clone(env);

    tokio::spawn(async move {
        if let Some(event) = stream.await {
            env.report(Event::Memberlist(event)).await;
        }
    });
}
