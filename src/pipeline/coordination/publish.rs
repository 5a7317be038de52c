//! Sends local changes to the peers. Silences and log entries go immediately. Alerts are usually posted to every node,
//! so only the first node by name sends them immediately; the others wait briefly and skip those that a peer has sent.

use std::{
    collections::{HashMap, VecDeque},
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use tokio::time::Instant;

use super::{membership::Membership, message::kind_number};
use crate::{
    alert::{Alert, Entry, Fingerprint},
    base::{clock::Clock, metrics::Metrics, shrink::shrink},
    cluster::Urgency,
    state::{
        nflog::AlertHash,
        outbox::{Delta, Kind, Outbox},
        replication::Replica,
    },
};

/// The maximum number of local changes that are taken at a time from the queue of changes for the peers.
const DRAIN_MAX: usize = 1024;
/// How long a node delays sending an alert, for each node whose name sorts before its own. An earlier node has
/// usually got the same post, and sends it first. `WAIT_MAX` caps the total.
const WAIT_STEP: Duration = Duration::from_millis(40);
const WAIT_MAX: Duration = Duration::from_millis(200);

pub(super) struct Publisher {
    clock: Clock,
    metrics: Arc<Metrics>,
    outbox: Outbox,
    replica: Arc<Replica>,
    membership: Arc<Membership>,
    waiting: Mutex<Unpublished>,
}

#[derive(Debug, Default)]
struct Unpublished {
    order: VecDeque<(Instant, Arc<Entry>)>,
    /// The alerts that are delayed, each with its state. An alert is dropped from here if a peer sends the
    /// same state first.
    alerts: HashMap<Fingerprint, AlertSignature>,
}

/// The fields by which two nodes' copies of an alert count as the same state. Expiry and acceptance times are left out,
/// because they differ between nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct AlertSignature {
    firing_number: u64,
    explicit: bool,
    ended_at: Option<i64>,
    text: u64,
}

impl AlertSignature {
    fn of(alert: &Alert) -> Self {
        AlertSignature {
            firing_number: alert.firing_number,
            explicit: alert.explicit,
            ended_at: if alert.explicit { alert.ends_at.map(|end| end.timestamp_micros()) } else { None },
            text: AlertHash::of(&alert.annotations).0,
        }
    }
}

impl Publisher {
    pub fn new(
        clock: Clock,
        metrics: Arc<Metrics>,
        outbox: Outbox,
        replica: Arc<Replica>,
        membership: Arc<Membership>,
    ) -> Self {
        Publisher { clock, metrics, outbox, replica, membership, waiting: Mutex::default() }
    }

    pub async fn run(self: Arc<Self>) {
        let mut next = None;
        loop {
            let due = async {
                match next {
                    Some(at) => tokio::time::sleep_until(at).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                () = self.outbox.filled() => {}
                () = due => {}
            }

            next = self.publish(false);
        }
    }

    /// Sends all queued changes before this node leaves the cluster. Also sends the firing alerts that were refreshed,
    /// because the peers may not know their latest `endsAt`.
    pub fn publish_before_leaving(&self) {
        self.publish(true);

        let now = self.clock.now();
        if self.membership.live_peers().is_empty() {
            return;
        }

        let is_refreshed = |entry: &&Arc<Entry>| {
            let alert = entry.lock();
            !alert.resolved_at(now) && alert.updated_at > alert.accepted_at
        };
        for entry in self.replica.alerts.snapshot().iter().filter(is_refreshed) {
            self.broadcast_alert(entry);
        }
    }

    /// Cancels the delayed send of an alert that a peer has sent in the same state.
    pub fn on_received(&self, alert: Fingerprint, record: &Alert) {
        let mut waiting = self.waiting.lock();
        let is_same = |known: &AlertSignature| *known == AlertSignature::of(record);
        if waiting.alerts.get(&alert).is_some_and(is_same) {
            waiting.alerts.remove(&alert);
        }
    }

    /// Handles a peer's copy of an alert that changed nothing here. It may be old, so it cancels a delayed send only if
    /// it shows the same firing post of Prometheus, which has reached this node a moment later than the peer.
    pub fn on_unused(&self, record: &Alert) {
        let Some(own) = self.replica.alerts.get(record.fingerprint()) else { return };
        let is_same_post = |own: &Alert| {
            (own.starts_at, own.ends_at, &own.generator_url)
                == (record.starts_at, record.ends_at, &record.generator_url)
        };
        let is_covered = !record.explicit && !record.is_from_script() && is_same_post(&own.lock());
        if is_covered {
            self.on_received(own.fingerprint(), record);
        }
    }

    fn wait(&self, entry: Arc<Entry>, until: Instant) {
        let mut waiting = self.waiting.lock();
        let is_new = waiting.alerts.insert(entry.fingerprint(), AlertSignature::of(&entry.lock())).is_none();
        if is_new {
            waiting.order.push_back((until, entry));
        }
    }

    /// Removes and returns the alerts that were delayed until `now` or earlier, or every one if `all` is set.
    /// Also returns when the next delay ends, or `None` if no alert is left.
    fn take_due(&self, now: Instant, all: bool) -> (Vec<Arc<Entry>>, Option<Instant>) {
        let mut waiting = self.waiting.lock();
        let mut due = Vec::new();
        while let Some((_, entry)) = waiting.order.pop_front_if(|(at, _)| all || *at <= now) {
            if waiting.alerts.remove(&entry.fingerprint()).is_some() {
                due.push(entry);
            }
        }

        shrink!(waiting.order);
        shrink!(waiting.alerts);
        (due, waiting.order.front().map(|(at, _)| *at))
    }

    /// Sends the queued local changes to the peers. An alert is first delayed, in case a peer sends it, unless `all` is
    /// set or this node is the first by name. Returns when to call again, or `None` if no alert is delayed.
    fn publish(&self, all: bool) -> Option<Instant> {
        let now = self.clock.monotonic();
        loop {
            let (deltas, dropped) = self.outbox.drain(DRAIN_MAX);
            if dropped {
                // Anti-entropy repairs the loss.
                self.metrics.limit_reached_total.with_label_values(&["outbox"]).inc();
            }
            if deltas.is_empty() {
                break;
            }

            let wait = self.alert_wait();
            for delta in deltas {
                match delta {
                    Delta::Record { kind, key, bytes } => self.broadcast(kind, &key, bytes),
                    Delta::Alert(entry) if wait.is_zero() => self.broadcast_alert(&entry),
                    Delta::Alert(entry) => self.wait(entry, now + wait),
                }
            }
        }

        let (due, next) = self.take_due(now, all);
        for entry in &due {
            self.broadcast_alert(entry);
        }
        next
    }

    fn alert_wait(&self) -> Duration {
        let roster = self.membership.roster();
        let position = roster.live.iter().position(|name| *name == roster.me).unwrap_or(0);
        (WAIT_STEP * u32::try_from(position).unwrap_or(u32::MAX)).min(WAIT_MAX)
    }

    fn broadcast_alert(&self, entry: &Entry) {
        self.broadcast(Kind::Alert, &entry.fingerprint().0.to_be_bytes(), self.replica.share(entry));
    }

    fn broadcast(&self, kind: Kind, key: &[u8], record: Vec<u8>) {
        let Some(cluster) = self.membership.cluster() else { return };

        // A log entry releases a claim, so peers are waiting for it.
        let urgency = if kind == Kind::Log { Urgency::AtOnce } else { Urgency::Normal };
        let version = self.clock.now().timestamp_nanos_opt().unwrap_or_default().max(0).cast_unsigned();
        cluster.broadcast(kind_number(kind), key, version, record.into(), urgency);
    }
}
