//! Drives the claim protocol (`notify::peer::claims`), by which the nodes agree on who sends a notification. A *claim*
//! is a node's statement that it is asking or sending for one log key.
//!
//! The protocol itself does no I/O. This module, its only user, feeds it the time, the members, the notification log
//! and the peers' messages, and sends the claims that it returns.

use std::{collections::HashMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use prometheus::IntCounter;
use tokio::{sync::Notify, time::Instant};

use super::{
    membership::Membership,
    message::{self, Answer, ClaimUpdates},
};
use crate::{
    base::{
        clock::{Clock, delta},
        durations::NETWORK_DELAY,
        metrics::Metrics,
        pauses::Pauses,
    },
    cluster::Notice,
    pipeline::notify::peer::{
        AttemptEnd, Order, PeerAttempts, PeerWaits, Step,
        claims::{Claim, Claims, KeyId, Name, Reply, Roster},
    },
    state::{
        nflog::{LogKey, Nflog, NodeHash},
        replication::Replica,
    },
};

const RENEWALS_PER_PACKET: usize = 16;
/// How long a changed claim (this node's announcement that its attempt to notify has ended or failed) is delayed, so
/// that more claims can share the same message.
const BATCH_WINDOW: Duration = Duration::from_millis(2);

pub(super) struct ClaimDriver {
    clock: Clock,
    membership: Arc<Membership>,
    nflog: Arc<Nflog>,
    pauses: Pauses,
    protocol: Mutex<Claims>,
    unsent: Mutex<Vec<Claim>>,
    queued: Notify,
    limit_reached: IntCounter,
}

/// The methods with which this node's delivery attempts agree with the peers on who sends a notification.
impl ClaimDriver {
    pub fn new(clock: Clock, membership: Arc<Membership>, replica: &Replica, metrics: &Metrics) -> Self {
        // The first sequence number comes from the clock, so that the numbers keep rising across restarts.
        let first_seq = clock.now().timestamp_nanos_opt().unwrap_or_default().max(0).cast_unsigned();
        ClaimDriver {
            clock,
            membership,
            nflog: Arc::clone(&replica.nflog),
            pauses: replica.alerts.pauses().clone(),
            protocol: Mutex::new(Claims::new(first_seq)),
            unsent: Mutex::default(),
            queued: Notify::new(),
            limit_reached: metrics.limit_reached_total.with_label_values(&["claims"]),
        }
    }

    pub fn peer_attempts(&self, key: &LogKey, log_count: u64) -> PeerAttempts {
        self.protocol.lock().peer_attempts(KeyId::of(key), log_count, &self.membership.roster(), self.clock.monotonic())
    }

    /// Returns how long the notification for `key` has to wait for peers. It waits for peers at an earlier position,
    /// and for peers that have announced that they are sending it. `base` is when it became due, and `log_count` is the
    /// number of notifications logged for `key`.
    ///
    /// `delay` is the additional wait for Alertmanagers. As in Alertmanager, it applies only to the first attempt, and
    /// not to retries.
    pub fn peer_waits(&self, key: &LogKey, log_count: u64, base: Instant, delay: Duration) -> PeerWaits {
        let roster = self.membership.roster();
        let mut protocol = self.protocol.lock();
        let base = if delay.is_zero() || protocol.has_failed(KeyId::of(key)) { base } else { base + delay };
        protocol.peer_waits(key, log_count, base, &roster, self.clock.monotonic())
    }

    pub fn failed_on_peers(&self) -> HashMap<KeyId, u64> {
        let roster = self.membership.roster();
        self.protocol.lock().failed_on_peers(&roster)
    }

    pub fn order(&self, key: &LogKey, log_count: u64) -> Order {
        let key = KeyId::of(key);
        let roster = self.membership.roster();
        let protocol = self.protocol.lock();
        Order {
            nodes: protocol.order(key, log_count, &roster),
            holder: protocol.holder(key, log_count, self.clock.monotonic()),
        }
    }

    /// Records that this node is asking its peers for permission to notify `key`, and returns the claim that announces
    /// this to them. Also returns the unreachable peers that have to be asked too, because they may still be sending.
    pub fn ask(
        &self,
        key: KeyId,
        log_count: u64,
        limit: Duration,
        roster: &Roster,
        now: Instant,
    ) -> (Claim, Vec<Name>) {
        let mut protocol = self.protocol.lock();
        let holders = protocol.unreachable_holders(key, log_count, roster, now);
        (protocol.ask(key, log_count, limit, now), holders)
    }

    pub fn on_answer(&self, from: &Name, key: KeyId, answer: Answer, roster: &Roster) {
        let now = self.clock.monotonic();
        let mut protocol = self.protocol.lock();

        if let Some(claim) = answer.own.filter(|claim| claim.key == key) {
            protocol.receive(from, &claim, Duration::ZERO, now);
        }
        for (holder, claim, age) in answer.others.into_iter().filter(|(_, claim, _)| claim.key == key) {
            let age = Duration::from_millis(age.min(86_400_000));
            protocol.receive_relayed(&holder.as_str().into(), &roster.me, &claim, age, now);
        }

        if !answer.yes {
            protocol.refused(key, now);
        }
    }

    pub fn step(&self, key: &LogKey, step: Step) -> bool {
        let id = KeyId::of(key);
        let roster = self.membership.roster();
        if matches!(step, Step::Begin { .. }) {
            // A claim relayed in an answer can arrive after the log entry that releases it.
            self.on_log_entry(key);
            if let Some(woke_at) = self.pauses.woke_at() {
                self.protocol.lock().invalidate_question(id, woke_at);
            }
        }

        let (is_allowed, claim) = self.protocol.lock().step(id, step, &roster, self.clock.monotonic());
        tracing::trace!(component = "cluster", me = %roster.me, at = %self.clock.now(), key = ?id, ?step, is_allowed, "claim");

        if step == Step::End(AttemptEnd::Notified) {
            self.on_log_entry(key);
        }
        if let Some(claim) = claim {
            self.unsent.lock().push(claim);
            self.queued.notify_one();
        }
        is_allowed
    }
}

/// The methods that handle membership changes, and the peers' requests and announcements about who sends a
/// notification.
impl ClaimDriver {
    /// Returns the nodes that compete with the peer `from` for the notification that it asks to send (`claim`). These
    /// are the nodes that already have this node's permission to send it, although they come after `from` in the order
    /// of sending. The request has to be forwarded to them before it is answered.
    pub fn rivals(&self, from: &Name, claim: &Claim, log_count: u64, roster: &Roster) -> Vec<Name> {
        self.protocol.lock().rivals(from, claim, log_count, roster, self.clock.monotonic())
    }

    pub fn on_forwarded_answer(&self, rival: &Name, key: KeyId, answer: &Answer) {
        self.protocol.lock().consulted(rival, key, answer.own.as_ref(), self.clock.monotonic());
    }

    pub fn answer(&self, from: &Name, claim: &Claim, log_count: u64, roster: &Roster) -> Reply {
        self.protocol.lock().answer(from, claim, log_count, roster, self.clock.monotonic())
    }

    /// Stores the peer `from`'s `updates` on which nodes are sending which notifications. Returns the keys of the local
    /// deliveries that were waiting for those nodes, and should now be woken.
    pub fn on_updates(&self, from: &str, updates: ClaimUpdates) -> Vec<LogKey> {
        let now = self.clock.monotonic();
        let roster = self.membership.roster();
        let mut protocol = self.protocol.lock();

        let mut released = Vec::new();
        for (holder, claim) in updates.claims {
            let holder: Name = holder.as_deref().unwrap_or(from).into();
            if holder != roster.me {
                released.extend(protocol.receive(&holder, &claim, Duration::ZERO, now));
            }
        }
        released
    }

    /// Handles a new notification log entry for `key`. If the entry shows that a node has finished a notification that
    /// it had announced, that node no longer counts as sending.
    pub fn on_log_entry(&self, key: &LogKey) {
        let Some(entry) = self.nflog.peek(key) else { return };
        let now = self.clock.now();
        let monotonic = self.clock.monotonic();

        self.protocol.lock().note_logged(KeyId::of(key), entry.log_count, |holder, began| {
            let began = self.pauses.earliest_sent(began);
            // Allow for the error of both clocks, and for the time that the claim took to arrive.
            let began = now - delta(monotonic.saturating_duration_since(began)) - NETWORK_DELAY;
            entry.has_notification_by(NodeHash::named(holder), began)
        });
    }

    pub fn on_peer_lost(&self, name: &Name, now: Instant) {
        self.protocol.lock().peer_lost(name, now);
    }

    /// Returns the keys of all deliveries that are waiting for a peer. Call it when the nodes' positions have changed,
    /// and wake those deliveries.
    pub fn on_new_order(&self) -> Vec<LogKey> {
        self.protocol.lock().waiting()
    }
}

/// The methods that tell the peers which notifications this node is about to send or is sending.
impl ClaimDriver {
    pub async fn run(self: Arc<Self>) {
        loop {
            self.queued.notified().await;
            tokio::time::sleep(BATCH_WINDOW).await;
            self.flush();
        }
    }

    pub fn flush(&self) {
        let claims = std::mem::take(&mut *self.unsent.lock());
        if !claims.is_empty() {
            self.send(claims, Notice::Once);
        }
    }

    /// Tells the peers again which notifications this node is still sending, and drops such announcements (claims) that
    /// have expired.
    pub fn renew(&self, now: Instant) {
        let claims = self.protocol.lock().renewals(now);
        for part in claims.chunks(RENEWALS_PER_PACKET) {
            self.send(part.to_vec(), Notice::Periodic);
        }

        let mut protocol = self.protocol.lock();
        protocol.sweep(now);
        self.limit_reached.inc_by(protocol.take_ignored());
    }

    fn send(&self, claims: Vec<Claim>, notice: Notice) {
        let claims = claims.into_iter().map(|claim| (None, claim)).collect();
        if let Some(cluster) = self.membership.cluster() {
            cluster.announce(message::encode(&ClaimUpdates { claims }), notice);
        }
    }
}
