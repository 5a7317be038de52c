//! Anti-entropy: periodically compares checksums of this node's state with those of each peer in turn, and requests a
//! full state exchange if they differ.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use tokio::time::Instant;

use super::transport::Transport;
use crate::cluster::{
    Scope,
    env::{Env, ReplyTo},
    peers::{Peer, Peers},
    wire::{Compare, Compared, Message, Phase, Wall, clock_offset},
};

/// The initial interval between two comparisons of this node's state with a peer's. The interval doubles up to
/// `INTERVAL_MAX` while nothing changes.
const INTERVAL_MIN: Duration = Duration::from_secs(5);
const INTERVAL_MAX: Duration = Duration::from_secs(20);
const PENDING_MAX: usize = 64;

pub(super) struct Comparisons {
    env: Arc<Env>,
    /// The requests to compare state that peers have not answered yet, by the nonce that identifies each.
    pending: BTreeMap<u64, Pending>,
    /// The name of the peer with which this node last compared its state. The peers are chosen in the order of their
    /// names.
    last: Arc<str>,
    next_at: Instant,
    interval: Duration,
}

struct Pending {
    peer: Arc<str>,
    sent_at: Instant,
    wall: Wall,
}

impl Comparisons {
    pub fn new(env: Arc<Env>, now: Instant) -> Self {
        let last = env.config.name.as_str().into();
        Comparisons { env, pending: BTreeMap::new(), last, next_at: now + INTERVAL_MIN, interval: INTERVAL_MIN }
    }

    pub fn deadline(&self) -> Instant {
        self.next_at
    }

    pub fn advance(&mut self, phase: Phase, peers: &Peers, transport: &mut Transport, now: Instant) {
        if self.next_at <= now {
            self.start(phase, peers, transport);
            self.schedule(now);
            self.interval = (2 * self.interval).min(INTERVAL_MAX);
        }
    }

    /// Resets the interval between comparisons to its minimum, because something has changed and the states may now
    /// differ.
    pub fn on_activity(&mut self, now: Instant) {
        if self.interval > INTERVAL_MIN {
            self.interval = INTERVAL_MIN;
            self.schedule(now);
        }
    }

    pub fn expire(&mut self, now: Instant) {
        self.pending.retain(|_, pending| now.saturating_duration_since(pending.sent_at) < self.env.config.tcp_timeout);
    }

    fn schedule(&mut self, now: Instant) {
        let interval = self.env.config.push_pull_interval.min(self.interval);
        self.next_at = now + interval.mul_f64(0.8 + 0.4 * self.env.random.unit_f64());
    }

    /// Returns the next live peer to compare with, in the order of names. A peer with an unanswered comparison may be
    /// unreachable, so it is chosen only if there is no other.
    fn choose<'a>(&self, peers: &'a Peers) -> Option<&'a Peer> {
        let is_free = |peer: &&Peer| self.pending.values().all(|pending| pending.peer != peer.identity.name);
        let free: Vec<_> = peers.live().filter(is_free).collect();
        let candidates = if free.is_empty() { peers.live().collect() } else { free };
        candidates.iter().find(|peer| peer.identity.name > self.last).or(candidates.first()).copied()
    }

    fn start(&mut self, phase: Phase, peers: &Peers, transport: &mut Transport) {
        if self.pending.len() >= PENDING_MAX {
            return;
        }

        let Some(peer) = self.choose(peers) else { return };
        self.last = Arc::clone(&peer.identity.name);
        let Some(link) = transport.link(&peer.identity.name, &peer.route) else { return };

        let env = Arc::clone(&self.env);
        let nonce = self.env.random.next_u64();
        let pending =
            Pending { peer: Arc::clone(&peer.identity.name), sent_at: env.clock.monotonic(), wall: env.wall() };
        self.pending.insert(nonce, pending);

        let kinds = env.shared_kinds(env.guard.sharing(peer.instance()));
        // Computing the digest of a large state must not block the node's task.
        tokio::spawn(async move {
            let roots = kinds.into_iter().map(|kind| (kind, env.state.digest(kind, Scope::Core).root())).collect();
            let compare = Compare { from: env.config.name.clone(), nonce, roots, phase };
            // If the queue is full, the next comparison is soon enough.
            let _ = link.try_send(Message::Compare(compare).encode().into());
        });
    }

    pub fn on_compare(&self, compare: Compare, reply_to: ReplyTo, phase: Phase, peers: &Peers) {
        let ReplyTo::Stream(stream) = reply_to else { return };
        let Ok(permit) = Arc::clone(&self.env.handlers).try_acquire_owned() else { return };

        let peer = peers.get(&compare.from);
        let kinds = self.env.shared_kinds(self.env.guard.sharing(peer.and_then(Peer::instance)));
        let env = Arc::clone(&self.env);
        tokio::spawn(async move {
            let _permit = permit;
            // Kinds that only one side knows or shares are not compared.
            let agrees =
                |(kind, root): &(_, _)| !kinds.contains(kind) || env.state.digest(*kind, Scope::Core).root() == *root;
            let same = compare.roots.iter().all(agrees);

            let compared =
                Compared { from: env.config.name.clone(), nonce: compare.nonce, wall: env.wall(), same, phase };
            let _ = stream.try_send(Message::Compared(compared).encode().into());
        });
    }

    /// Handles a peer's answer to a comparison, and updates its clock offset. Returns whether the states differ, so
    /// that an exchange is needed.
    pub fn on_compared(&mut self, compared: &Compared, peers: &mut Peers, now: Instant) -> bool {
        let Some(pending) = self.pending.remove(&compared.nonce) else { return false };
        let Some(peer) = peers.get_mut(&compared.from) else { return false };

        let took = now.saturating_duration_since(pending.sent_at);
        let offset = clock_offset(pending.wall, compared.wall, took);
        peer.on_compared(compared.same, (took, offset), now);

        if !compared.same {
            self.on_activity(now);
        }
        !compared.same
    }
}
