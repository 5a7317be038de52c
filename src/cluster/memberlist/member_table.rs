//! The member table of a memberlist cluster. Messages and the time go in, and [`Output`]s come out. No I/O.
//!
//! A member is live while it answers this node, whatever others report. Carillon nodes do not probe each other here,
//! because their own protocol does that.

use std::{collections::BTreeMap, net::SocketAddr, time::Duration};

use tokio::time::Instant;

use super::wire::{Ack, Message, Node, NodeState, Part, Ping, Report, VERSIONS};

/// The marker by which a Carillon node identifies itself, in its memberlist meta data and in the payload of its acks.
pub const META: &[u8] = b"carillon";

const PING_INTERVAL: Duration = Duration::from_secs(1);
/// How long after a member's last ack this node may skip pinging it, provided that the member itself keeps pinging this
/// node.
const ACK_FRESH_FOR: Duration = Duration::from_secs(3);
/// How long a member may be silent before it is pinged over TCP too.
const SILENT_AFTER: Duration = Duration::from_millis(2500);
/// How long a member may be silent before it counts as down. Alertmanager takes about as long to declare a member dead.
const DOWN_AFTER: Duration = Duration::from_secs(5);
/// How long the Alertmanagers are assumed to still count a dead member for their positions. They count it until their
/// suspicion ends, which may take 24 s.
const COUNTED_FOR: Duration = Duration::from_secs(30);
const FORGET_AFTER: Duration = Duration::from_secs(60);
/// How long an indirect ping waits for its target before a nack is sent. It is less than the 500 ms for which the
/// requesting member waits.
const NACK_AFTER: Duration = Duration::from_millis(400);
const REFUTE_INTERVAL: Duration = Duration::from_millis(200);
const MEMBERS_MAX: usize = 256;
const PINGS_MAX: usize = 4096;

/// This node's state in a memberlist cluster: its own entry, the other members and the pings in flight.
#[derive(Debug)]
pub struct MemberTable {
    own: Node,
    members: BTreeMap<String, Remote>,
    /// The unanswered pings by sequence number, each with the time at which it was sent. Acks are matched by number and
    /// not by address, because a new process may have taken the address.
    pings: BTreeMap<u32, (Instant, Purpose)>,
    seq: u32,
    ping_at: Instant,
    refute_at: Instant,
    output: Vec<Output>,
}

/// Another member of the memberlist cluster.
#[derive(Debug)]
pub struct Remote {
    pub node: Node,
    /// The round-trip time of the last ping that the member answered in a packet, and when the ack arrived. `None`
    /// before the first such ack.
    pub round_trip: Option<(Duration, Instant)>,
    pub known_since: Instant,
    /// When the member last answered a ping, pinged this node, or was announced with a new incarnation.
    seen_at: Instant,
    has_answered: bool,
    /// Whether the member has left, or this node has taken over its address. The entry is kept, so that old gossip does
    /// not bring the member back.
    is_gone: bool,
    /// The incarnation at which other members suspect this member, or `None` if no suspicion is pending.
    suspected: Option<u32>,
}

/// An action that the caller of [`MemberTable`] has to carry out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    Send(SocketAddr, Message),
    /// Send the ping over a TCP stream, and pass the answer to [`MemberTable::on_stream_ack`].
    PingOverTcp(SocketAddr, Ping),
    /// Exchange state with the member at this address.
    PushPull(SocketAddr),
    /// Merge these silences or log entries into the node's state.
    Records(Part),
    /// Asks the caller to count in the metrics that a member or a ping was dropped because its table is full.
    LimitReached,
}

#[derive(Debug)]
enum Purpose {
    Probe(String),
    /// The ping checks whether the given member is really alive. An `Alive` message announced it, but contradicts the
    /// table and has no higher incarnation. The message may still be true, because a restarted Alertmanager begins at
    /// incarnation 1.
    Verify(Node),
    Relay {
        seq: u32,
        to: SocketAddr,
        nack_at: Option<Instant>,
    },
}

impl Remote {
    fn new(node: Node, is_gone: bool, now: Instant) -> Self {
        Remote { node, round_trip: None, known_since: now, seen_at: now, has_answered: false, is_gone, suspected: None }
    }

    #[must_use]
    pub fn is_live(&self, now: Instant) -> bool {
        !self.is_gone && now < self.seen_at + DOWN_AFTER
    }

    /// Whether the member is live and has itself answered a ping, as opposed to only being announced by another member.
    #[must_use]
    pub fn is_confirmed(&self, now: Instant) -> bool {
        self.has_answered && self.is_live(now)
    }

    /// Whether the member has given no sign of life for [`SILENT_AFTER`], and so has missed the last pings.
    #[must_use]
    pub fn is_silent(&self, now: Instant) -> bool {
        now > self.seen_at + SILENT_AFTER
    }

    /// Whether to ping the member in this round. The ping is skipped if the member has just pinged this node and its
    /// last ack is recent. This saves CPU time: answering a ping costs an Alertmanager more than merging a record.
    fn needs_ping(&self, now: Instant) -> bool {
        let Some((_, acked_at)) = self.round_trip else { return true };
        let has_pinged = acked_at < self.seen_at && now < self.seen_at + PING_INTERVAL;
        !has_pinged || now >= acked_at + ACK_FRESH_FOR
    }

    #[must_use]
    pub fn is_carillon(&self) -> bool {
        self.node.meta.starts_with(META)
    }
}

impl MemberTable {
    /// Creates a member table that holds only this node. `meta` is its memberlist meta data: with [`META`] it is a
    /// Carillon node and probes only Alertmanagers. With any other value, it probes all members, as an Alertmanager
    /// does.
    #[must_use]
    pub fn new(name: &str, address: SocketAddr, incarnation: u32, meta: &[u8], now: Instant) -> Self {
        let own = Node { name: name.to_owned(), address, incarnation, meta: meta.to_vec(), versions: VERSIONS };
        MemberTable {
            own,
            members: BTreeMap::new(),
            pings: BTreeMap::new(),
            seq: 0,
            ping_at: now,
            refute_at: now,
            output: Vec::new(),
        }
    }

    #[must_use]
    pub fn own(&self) -> &Node {
        &self.own
    }

    /// Returns the other members that have not left, sorted by name.
    pub fn members(&self) -> impl Iterator<Item = &Remote> {
        self.members.values().filter(|member| !member.is_gone)
    }

    /// Returns the members that this node probes. On a Carillon node, these are the Alertmanagers.
    pub fn probed(&self) -> impl Iterator<Item = &Remote> {
        self.members().filter(|member| self.probes(member))
    }

    /// Returns the live members among those that this node probes.
    pub fn live(&self, now: Instant) -> impl Iterator<Item = &Remote> {
        self.probed().filter(move |member| member.is_live(now))
    }

    /// Returns the members that the Alertmanagers may still count when they compute their peer positions: live ones,
    /// and those that have recently died or left. Only members that this node probes are included, so no Carillon
    /// peers.
    pub fn counted(&self, now: Instant) -> impl Iterator<Item = &Remote> {
        let has_left = move |member: &Remote| member.is_gone && member.node.address != self.own.address;
        // The Alertmanagers may learn that a member has left a moment later than this node does.
        let counted_for = move |member: &Remote| if has_left(member) { DOWN_AFTER } else { COUNTED_FOR };
        self.members.values().filter(move |member| self.probes(member) && now < member.seen_at + counted_for(member))
    }

    /// Returns the members to list in a push-pull: this node, and the live members that have answered its pings.
    #[must_use]
    pub fn nodes(&self, now: Instant) -> Vec<(Node, NodeState)> {
        let others = self.probed().filter(|member| member.is_confirmed(now)).map(|member| &member.node);
        std::iter::once(&self.own).chain(others).map(|node| (node.clone(), NodeState::Alive)).collect()
    }

    /// Removes and returns the actions that the caller has to carry out.
    pub fn take_output(&mut self) -> Vec<Output> {
        std::mem::take(&mut self.output)
    }

    /// Returns when to call [`MemberTable::advance`] next, or `None` while there are no members and no pings in flight.
    #[must_use]
    pub fn deadline(&self) -> Option<Instant> {
        if self.members.is_empty() && self.pings.is_empty() {
            return None;
        }

        let nacks = self.pings.values().filter_map(|(_, purpose)| match purpose {
            Purpose::Relay { nack_at, .. } => *nack_at,
            Purpose::Probe(_) | Purpose::Verify(_) => None,
        });
        Some(nacks.fold(self.ping_at, Instant::min))
    }

    /// Sends the pings and nacks that are due, and forgets members that are long gone.
    pub fn advance(&mut self, now: Instant) {
        self.send_due_nacks(now);
        if now < self.ping_at {
            return;
        }

        self.ping_at = now + PING_INTERVAL;
        self.pings.retain(|_, (sent, _)| now < *sent + DOWN_AFTER);
        self.members.retain(|_, member| now < member.seen_at + FORGET_AFTER);

        self.probe_members(now);
        self.confirm_suspicions_of_silent(now);
    }

    fn send_due_nacks(&mut self, now: Instant) {
        for (_, purpose) in self.pings.values_mut() {
            if let Purpose::Relay { seq, to, nack_at } = purpose
                && nack_at.take_if(|at| *at <= now).is_some()
            {
                self.output.push(Output::Send(*to, Message::Nack { seq: *seq }));
            }
        }
    }

    fn probe_members(&mut self, now: Instant) {
        let due = self.probed().filter(|member| member.needs_ping(now));
        let probed: Vec<_> = due.map(|member| (member.node.clone(), member.is_silent(now))).collect();
        for (node, is_silent) in probed {
            self.ping(&node.name, node.address, Purpose::Probe(node.name.clone()), is_silent, now);
        }
    }

    fn confirm_suspicions_of_silent(&mut self, now: Instant) {
        let silent = self.members.values().filter(|member| self.probes(member) && member.is_silent(now));
        let names: Vec<_> = silent.map(|member| member.node.name.clone()).collect();
        for name in names {
            self.confirm_suspicion(&name, now);
        }
    }

    /// Moves each member's last sign of life forward by `delay`, a time in which this process was paused. Otherwise the
    /// members would look silent.
    pub fn postpone(&mut self, delay: Duration) {
        for member in self.members.values_mut() {
            member.seen_at += delay;
        }
    }

    /// Tells the live members that this node suspects the member `name` too, if others already suspect it. In a cluster
    /// of four or more, memberlist's suspicion lasts 24 s without such a confirmation, instead of 4 s.
    pub fn confirm_suspicion(&mut self, name: &str, now: Instant) {
        let Some(incarnation) = self.members.get_mut(name).and_then(|member| member.suspected.take()) else { return };

        let report = Report { node: name.to_owned(), incarnation, from: self.own.name.clone() };
        let to: Vec<_> = self.live(now).map(|member| member.node.address).collect();
        self.output.extend(to.into_iter().map(|to| Output::Send(to, Message::Suspect(report.clone()))));
    }

    /// Handles one message from a packet that came from the address `from`.
    pub fn on_message(&mut self, message: Message, from: SocketAddr, now: Instant) {
        match message {
            Message::Ping(ping) => {
                if let Some(ack) = self.on_ping(&ping, now) {
                    self.output.push(Output::Send(ping.source.unwrap_or(from), Message::Ack(ack)));
                }
            }
            Message::IndirectPing { ping, target, nack } => {
                let to = ping.source.unwrap_or(from);
                let nack_at = nack.then_some(now + NACK_AFTER);
                self.ping(&ping.node, target, Purpose::Relay { seq: ping.seq, to, nack_at }, false, now);
            }
            Message::Ack(ack) => self.on_ack(ack, true, now),
            Message::Nack { .. } => {}
            Message::Alive(node) => self.on_alive(node, Some(from), now),
            Message::Suspect(report) => {
                self.on_report(&report.node, report.incarnation, NodeState::Suspect, Some(from), now)
            }
            Message::Dead(report) => {
                let state = if report.node == report.from { NodeState::Left } else { NodeState::Dead };
                self.on_report(&report.node, report.incarnation, state, Some(from), now);
            }
            Message::User(part) => self.output.push(Output::Records(part)),
        }
    }

    /// Handles a ping and returns its ack. A ping for another name gets `None`, or else the previous owner of this
    /// address would stay a member. If the pinging member is unknown, a push-pull with it is requested.
    pub fn on_ping(&mut self, ping: &Ping, now: Instant) -> Option<Ack> {
        let is_sender = |member: &Remote| member.node.name == ping.source_node;
        if !self.probed().any(is_sender) {
            if let Some(source) = ping.source
                && source != self.own.address
            {
                self.output.push(Output::PushPull(source));
            }
        } else if let Some(member) = self.members.get_mut(&ping.source_node) {
            member.seen_at = now;
        }

        let is_for_this_node = ping.node.is_empty() || ping.node == self.own.name;
        is_for_this_node.then(|| Ack { seq: ping.seq, payload: self.own.meta.clone() })
    }

    /// Handles the ack for a ping that was sent because of [`Output::PingOverTcp`].
    pub fn on_stream_ack(&mut self, ack: Ack, now: Instant) {
        self.on_ack(ack, false, now);
    }

    /// Merges the member list of a push-pull. Call it before answering, so that the answer refutes any false report
    /// about this node.
    pub fn on_nodes(&mut self, nodes: Vec<(Node, NodeState)>, now: Instant) {
        for (node, state) in nodes {
            match state {
                NodeState::Alive => self.on_alive(node, None, now),
                _ => self.on_report(&node.name, node.incarnation, state, None, now),
            }
        }
    }

    fn probes(&self, member: &Remote) -> bool {
        !member.is_carillon() || self.own.meta != META
    }

    fn on_ack(&mut self, ack: Ack, is_packet: bool, now: Instant) {
        let Some((sent, purpose)) = self.pings.remove(&ack.seq) else { return };

        let is_carillon = ack.payload.starts_with(META);
        let member = match purpose {
            Purpose::Relay { seq, to, .. } => {
                return self.output.push(Output::Send(to, Message::Ack(Ack { seq, ..ack })));
            }
            Purpose::Probe(name) => self.members.get_mut(&name),
            Purpose::Verify(node) if node.meta.starts_with(META) != is_carillon => None,
            Purpose::Verify(node) => self.members.get_mut(&node.name).map(|member| {
                // Keep the higher incarnation. The member will find it in the next push-pull, and raise its own above
                // it.
                let incarnation = node.incarnation.max(member.node.incarnation);
                *member = Remote::new(Node { incarnation, ..node }, false, now);
                member
            }),
        };
        let Some(member) = member else { return };

        member.seen_at = now;
        member.has_answered = true;
        member.suspected = None;
        if is_carillon {
            member.node.meta = META.to_vec();
        }
        if is_packet {
            member.round_trip = Some((now.saturating_duration_since(sent), now));
        }
    }

    /// Handles the announcement that `node` is alive. `from` is the source of the packet, or `None` if the announcement
    /// came in a push-pull.
    fn on_alive(&mut self, node: Node, from: Option<SocketAddr>, now: Instant) {
        if node.name == self.own.name {
            if node.incarnation >= self.own.incarnation && node != self.own {
                self.refute(node.incarnation, from, now);
            }
            return;
        }

        let is_predecessor = node.address == self.own.address;
        let is_full = self.members.len() >= MEMBERS_MAX;
        let is_probed = !node.meta.starts_with(META) || self.own.meta != META;

        match self.members.get_mut(&node.name) {
            Some(known) if !is_probed && !known.is_gone && known.node == node => known.seen_at = now,
            None if is_full => self.output.push(Output::LimitReached),
            Some(known) if node.incarnation <= known.node.incarnation => {
                let has_moved = known.node.address != node.address && known.is_silent(now);
                let contradicts_table = || known.is_gone || has_moved || known.node.meta != node.meta;
                if !is_predecessor && contradicts_table() {
                    self.ping(&node.name, node.address, Purpose::Verify(node.clone()), from.is_none(), now);
                }
            }
            _ => {
                let member = Remote::new(node.clone(), is_predecessor, now);
                if !is_predecessor && is_probed {
                    self.ping(&node.name, node.address, Purpose::Probe(node.name.clone()), false, now);
                }
                self.members.insert(node.name, member);
            }
        }
    }

    fn on_report(&mut self, name: &str, incarnation: u32, state: NodeState, from: Option<SocketAddr>, now: Instant) {
        if name == self.own.name {
            // An old incarnation is refuted too, because it means that the last refutation was lost.
            return self.refute(incarnation, from, now);
        }

        let Some(member) = self.members.get_mut(name) else { return };
        if incarnation < member.node.incarnation {
            return;
        }

        match state {
            NodeState::Left => {
                member.is_gone = true;
                member.node.incarnation = incarnation;
            }
            NodeState::Suspect => member.suspected = Some(incarnation),
            NodeState::Alive | NodeState::Dead => {}
        }
    }

    fn refute(&mut self, incarnation: u32, from: Option<SocketAddr>, now: Instant) {
        self.own.incarnation = self.own.incarnation.max(incarnation.saturating_add(1));
        if now < self.refute_at {
            return;
        }
        self.refute_at = now + REFUTE_INTERVAL;

        let mut to: Vec<_> = self.probed().map(|member| member.node.address).chain(from).collect();
        to.sort_unstable();
        to.dedup();

        self.output.extend(to.into_iter().map(|to| Output::Send(to, Message::Alive(self.own.clone()))));
    }

    fn ping(&mut self, name: &str, to: SocketAddr, purpose: Purpose, also_tcp: bool, now: Instant) {
        // Other pings get only a part of the table, so that they cannot crowd out probes. The number of members already
        // bounds the probes.
        let is_probe = matches!(purpose, Purpose::Probe(_));
        let limit = if is_probe { PINGS_MAX } else { PINGS_MAX / 4 };
        if self.pings.len() >= limit {
            return self.output.push(Output::LimitReached);
        }

        self.seq = self.seq.wrapping_add(1);
        self.pings.insert(self.seq, (now, purpose));

        let ping = Ping {
            seq: self.seq,
            node: name.to_owned(),
            source_node: self.own.name.clone(),
            source: Some(self.own.address),
        };
        if also_tcp {
            self.output.push(Output::PingOverTcp(to, ping.clone()));
        }
        self.output.push(Output::Send(to, Message::Ping(ping)));
    }
}
