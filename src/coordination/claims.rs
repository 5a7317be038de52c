//! Keeps the table of claims in step with the peers'. The rules for claims are in `notify::peer`.

use std::{sync::Arc, time::Duration};

use parking_lot::{Mutex, MutexGuard};
use prometheus::IntCounter;
use tokio::{sync::Notify, time::Instant};

use super::{
    membership::Membership,
    message::{self, ClaimUpdates},
};
use crate::{
    cluster::Notice,
    metrics::Metrics,
    nflog::LogKey,
    notify::peer::claims::{Claim, Claims, Name},
};

const RENEWALS_PER_PACKET: usize = 16;
/// How long a changed claim waits for others to share its message.
const BATCH_WINDOW: Duration = Duration::from_millis(2);

pub(super) struct SharedClaims {
    membership: Arc<Membership>,
    table: Mutex<Claims>,
    unsent: Mutex<Vec<Claim>>,
    queued: Notify,
    limit_reached: IntCounter,
}

impl SharedClaims {
    pub fn new(membership: Arc<Membership>, first_seq: u64, metrics: &Metrics) -> Self {
        SharedClaims {
            membership,
            table: Mutex::new(Claims::new(first_seq)),
            unsent: Mutex::default(),
            queued: Notify::new(),
            limit_reached: metrics.limit_reached_total.with_label_values(&["claims"]),
        }
    }

    pub fn lock(&self) -> MutexGuard<'_, Claims> {
        self.table.lock()
    }

    /// Queues a changed claim of this node for the peers.
    pub fn announce(&self, claim: Claim) {
        self.unsent.lock().push(claim);
        self.queued.notify_one();
    }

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

    /// Renews the claims on notifications in flight, and drops expired ones.
    pub fn renew(&self, now: Instant) {
        let claims = self.lock().renewals(now);
        for part in claims.chunks(RENEWALS_PER_PACKET) {
            self.send(part.to_vec(), Notice::Periodic);
        }
        let mut table = self.lock();
        table.sweep(now);
        self.limit_reached.inc_by(table.take_ignored());
    }

    /// Applies a peer's updates. Returns the keys that this node should decide again.
    pub fn receive(&self, from: &str, updates: ClaimUpdates, now: Instant) -> Vec<LogKey> {
        let (roster, mut table) = (self.membership.roster(), self.lock());
        let mut released = Vec::new();
        for (holder, claim) in updates.claims {
            let holder: Name = holder.as_deref().unwrap_or(from).into();
            if holder != roster.me {
                released.extend(table.receive(&holder, &claim, Duration::ZERO, now));
            }
        }
        released
    }

    fn send(&self, claims: Vec<Claim>, notice: Notice) {
        let claims = claims.into_iter().map(|claim| (None, claim)).collect();
        if let Some(cluster) = self.membership.cluster() {
            cluster.announce(message::encode(&ClaimUpdates { claims }), notice);
        }
    }
}
