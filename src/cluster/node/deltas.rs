//! Reliable delivery of deltas, which are changed records. [`DeltaSender`] numbers, sends and resends them, and
//! [`DeltaReceiver`] merges and acknowledges them.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use bytes::Bytes;
use tokio::time::Instant;

use super::transport::{Traffic, Transport};
use crate::cluster::{
    Kind, Merge, Sharing, Urgency,
    codec::Blob,
    delivery::{BATCH_BYTES_MAX, Log},
    env::{Env, Process},
    metrics::UPDATE,
    peers::{Peer, Peers},
    swim::{GOSSIP_BACKLOG_MAX, Swim},
    wire::{Ack, Delta, Deltas, Message},
};

/// The maximum number of simultaneous changes that are gossiped. Larger bursts go over TCP, because a packet holds only
/// about four changed records.
const GOSSIPED_AT_ONCE: usize = 8;
/// How long a TCP batch of changed records is delayed, so that more changes can join it. Changes of private records
/// that follow each other within this time are a burst.
const BATCH_WAIT: Duration = Duration::from_millis(10);
/// How long the acknowledgement of a peer's changed records is delayed, so that it can cover more of them.
const ACK_WAIT: Duration = Duration::from_millis(200);
const RESEND_CHECK: Duration = Duration::from_millis(250);
const ACKS_DUE_MAX: usize = 4096;

/// A record that has changed on this node and is to be sent to the peers. It gets its sequence number when it is sent.
#[derive(Debug)]
pub(in crate::cluster) struct Change {
    pub kind: Kind,
    pub key: u64,
    pub version: u64,
    pub record: Bytes,
    pub urgency: Urgency,
}

pub(super) struct DeltaSender {
    env: Arc<Env>,
    log: Log,
    /// When to send each live peer a TCP batch of all changed records that it has not acknowledged, or `None` if no
    /// batch is scheduled.
    batch_at: Option<Instant>,
    /// Whether batches were left unsent because a stream had no room. The next acknowledgement then schedules a batch.
    is_held_back: bool,
    /// Until when a change of a private record counts as part of a burst, because another one came just before it.
    private_burst_until: Instant,
    resend_at: Instant,
}

pub(super) struct DeltaReceiver {
    env: Arc<Env>,
    /// When to acknowledge the changed records received from each peer process, by the id of that process.
    acks_due: BTreeMap<u64, Instant>,
}

impl DeltaSender {
    pub fn new(env: Arc<Env>, now: Instant) -> Self {
        let log = Log::new(env.instance, env.config.memory.peer_unacknowledged());
        DeltaSender { log, env, batch_at: None, is_held_back: false, private_burst_until: now, resend_at: now }
    }

    /// Returns the number of this node's changed records that `peer` has not acknowledged.
    pub fn lag(&self, peer: &Peer) -> usize {
        self.log.lag(&peer.acked)
    }

    /// Numbers `changes` and sends them to the peers. A few small changes are gossiped immediately. For bursts, large
    /// records and urgent changes, a TCP batch is scheduled.
    ///
    /// Private records, which are the alerts, go only in batches, and at once outside a burst. Not every member may get
    /// them, and they change too often for gossip, which carries a record 27 times among three nodes. So no third node
    /// relays one around a broken link before the next comparison of digests.
    pub fn send(&mut self, changes: Vec<Change>, peers: &mut Peers, swim: &mut Swim, now: Instant) {
        let is_burst = changes.len() > GOSSIPED_AT_ONCE || swim.gossip_backlog() > GOSSIP_BACKLOG_MAX;
        let is_private_burst = is_burst || now < self.private_burst_until;
        let is_alone = peers.live().next().is_none();

        for Change { kind, key, version, record, urgency } in changes {
            let (delta, dropped) = self.log.add(kind, key, version, record, now);
            if dropped {
                self.env.metrics.messages_pruned_total.inc();
                peers.request_exchange_with_all();
            }
            if is_alone {
                self.prune(peers);
                continue;
            }

            let is_private = self.env.state.is_private(kind);
            if is_private {
                self.private_burst_until = now + BATCH_WAIT;
            }
            if is_burst || is_private || !swim.broadcast(&delta) {
                self.batch_at.get_or_insert(now + BATCH_WAIT);
            }
            if urgency == Urgency::AtOnce || (is_private && !is_private_burst) {
                self.flush(now);
            }

            self.env.metrics.messages_sent_total.with_label_values(&[UPDATE]).inc();
            self.env.metrics.messages_sent_size_total.with_label_values(&[UPDATE]).inc_by(delta.record.0.len() as u64);
        }

        self.env.shared().newest = self.log.newest();
        if !is_alone && swim.gossip_backlog() > 0 {
            swim.gossip(now);
        }
    }

    /// Makes the next [`DeltaSender::advance`] send every changed record that a peer has not acknowledged.
    pub fn flush(&mut self, now: Instant) {
        self.batch_at = Some(now);
    }

    pub fn deadline(&self) -> Option<Instant> {
        let resend_at = if self.log.is_empty() { None } else { Some(self.resend_at) };
        self.batch_at.into_iter().chain(resend_at).min()
    }

    /// Sends the peers the scheduled TCP batch of changed records, or resends those whose acknowledgement is overdue.
    pub fn advance(&mut self, peers: &mut Peers, transport: &mut Transport, now: Instant) {
        let is_batch_due = self.batch_at.take_if(|at| *at <= now).is_some();
        let is_resend_due = !self.log.is_empty() && self.resend_at <= now;
        if !is_batch_due && !is_resend_due {
            return;
        }
        self.resend_at = now + RESEND_CHECK;

        self.withhold(peers);

        // Most peers lack the same deltas, so the last encoding is reused.
        let mut last: Option<(Vec<Delta>, u64, Bytes)> = None;
        for peer in peers.live_mut() {
            let room = transport.room_for_batches(peer).div_ceil(BATCH_BYTES_MAX);
            let next_batch = || self.log.batch(&mut peer.acked, is_batch_due, now);
            let batches: Vec<_> = std::iter::from_fn(next_batch).take(room).collect();
            self.is_held_back |= batches.len() == room;

            for (low, deltas) in batches {
                self.count_batch(&deltas, !is_batch_due);
                let message = match last.take() {
                    Some((same, same_low, message)) if same_low == low && same == deltas => message,
                    _ => Message::Deltas(Deltas { origin: self.env.instance, low, deltas: deltas.clone() })
                        .encode()
                        .into(),
                };

                if !transport.send_batch(peer, &message) {
                    self.env.metrics.oversized_dropped_total.with_label_values(&["stream"]).inc();
                    peer.acked.forget_sent();
                }
                last = Some((deltas, low, message));
            }
        }
    }

    /// Notes for each live peer which kinds of records it must not get.
    fn withhold(&mut self, peers: &mut Peers) {
        for peer in peers.live_mut() {
            peer.acked.withheld = match self.env.guard.sharing(peer.instance()) {
                Sharing::All => Vec::new(),
                Sharing::Public => self.env.state.kinds(),
            };
            peer.acked.withheld.retain(|kind| self.env.state.is_private(*kind));
        }

        // No acknowledgement comes for a record that no peer gets.
        if self.env.guard.is_on() {
            self.prune(peers);
        }
    }

    fn count_batch(&self, deltas: &[Delta], is_resent: bool) {
        if is_resent {
            self.env.metrics.deltas_resent_total.inc_by(deltas.len() as u64);
        }
        for delta in deltas {
            self.env.metrics.oversized_sent_total.with_label_values(&[self.env.state.name(delta.kind)]).inc();
        }
    }

    pub fn on_ack(&mut self, ack: &Ack, peers: &mut Peers, now: Instant) {
        if ack.origin != self.env.instance {
            return;
        }

        if let Some(peer) = peers.get_mut(&ack.from) {
            peer.acked.acknowledge(ack);
        }
        if std::mem::take(&mut self.is_held_back) {
            self.flush(now);
        }
        self.prune(peers);
    }

    /// Stops keeping the changed records that all live peers have acknowledged, since they need no resending.
    pub fn prune(&mut self, peers: &Peers) {
        self.log.prune(peers.live().map(|peer| &peer.acked));
    }
}

impl DeltaReceiver {
    pub fn new(env: Arc<Env>) -> Self {
        DeltaReceiver { env, acks_due: BTreeMap::new() }
    }

    pub fn on_gossip(&mut self, deltas: &[Delta], peers: &Peers, now: Instant) {
        for delta in deltas {
            if self.acks_due.len() < ACKS_DUE_MAX {
                self.acks_due.entry(delta.origin).or_insert(now + ACK_WAIT);
            }

            let from = peers.by_instance(delta.origin).map_or("", |peer| &peer.identity.name);
            self.merge(delta, from);
        }
    }

    /// Merges a batch of changed records that the process `from` sent over TCP, and returns the encoded
    /// acknowledgement. Returns `None` and ignores the batch if it names another process as the author of the changes.
    pub fn on_batch(&mut self, batch: &Deltas, from: &Process, swim: &Swim) -> Option<Bytes> {
        if batch.origin != from.instance {
            self.env.metrics.malformed_total.inc();
            return None;
        }

        swim.received(|received| received.raise(batch.origin, batch.low.saturating_sub(1)));
        for delta in batch.deltas.iter().filter(|delta| delta.origin == batch.origin) {
            if swim.received(|received| received.insert(delta.origin, delta.number)) {
                self.merge(delta, &from.name);
            }
        }

        self.acks_due.remove(&batch.origin);
        Some(self.ack(batch.origin, swim))
    }

    pub fn deadline(&self) -> Option<Instant> {
        self.acks_due.values().min().copied()
    }

    /// Acknowledges the changed records received from peers, once the delay for collecting them has passed.
    pub fn advance(&mut self, peers: &Peers, swim: &Swim, transport: &mut Transport, now: Instant) {
        let due: Vec<u64> = self.acks_due.iter().filter(|(_, at)| **at <= now).map(|(origin, _)| *origin).collect();
        for origin in due {
            self.acks_due.remove(&origin);
            // Before the first handshake, the origin's address is unknown. The origin will then resend the deltas.
            if let Some(peer) = peers.by_instance(origin) {
                transport.send([peer], Traffic::Ack, &self.ack(origin, swim), now);
            }
        }
    }

    fn ack(&self, origin: u64, swim: &Swim) -> Bytes {
        let ack = swim.received(|received| received.ack(origin, &self.env.config.name));
        Message::Ack(ack).encode().into()
    }

    fn merge(&self, delta: &Delta, from: &str) {
        let Blob(record) = &delta.record;
        self.env.metrics.messages_received_total.with_label_values(&[UPDATE]).inc();
        self.env.metrics.messages_received_size_total.with_label_values(&[UPDATE]).inc_by(record.len() as u64);

        let known = self.env.state.kinds().contains(&delta.kind);
        if known && self.env.state.merge(delta.kind, record, from) == Merge::Unreadable {
            self.env.metrics.malformed_total.inc();
        }
    }
}
