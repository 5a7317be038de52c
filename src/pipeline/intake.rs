//! The single entry point for changes of alerts. Every change in the alert store, whether by a post, a peer or garbage
//! collection, is passed on from here to the disk, the peers, the inhibitor, the groups and the silences.

use std::sync::{
    Arc,
    atomic::{AtomicI64, Ordering},
};

use crate::{
    alert::{Change, Entry, Fingerprint, Posted},
    base::{clock::Time, metrics::Metrics},
    go::text::quote,
    history::event_recorder::{Event, Events},
    pipeline::dispatch::Dispatcher,
    state::{
        alert_store::{Alerts, Usage},
        replication::AlertPersister,
        silence::Silences,
    },
};

/// Where a change of alerts came from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A client, such as Prometheus, posted the change to this node. This node sends it to the peers.
    Sender,
    /// A peer sent the change. That peer informs the other peers itself.
    Peer,
}

/// Stores posted alerts, and propagates changes in the alert store to the rest of the node.
#[derive(Clone)]
pub struct Intake {
    pub alerts: Arc<Alerts>,
    pub persister: AlertPersister,
    pub silences: Arc<Silences>,
    pub dispatcher: Dispatcher,
    pub metrics: Arc<Metrics>,
    pub events: Events,
    pub last_refusal_minute: Arc<AtomicI64>,
    pub last_eviction_minute: Arc<AtomicI64>,
}

/// Logs each posted alert at level `debug`, in Alertmanager's format: `alert=Hello[d2c6efc][active]`.
fn log_received(batch: &[Posted<'_>], now: Time) {
    if !tracing::enabled!(tracing::Level::DEBUG) {
        return;
    }

    for posted in batch {
        let state = if posted.ends_at > now { "active" } else { "resolved" };
        let alert = format!("{}[{:.7}][{state}]", posted.name(), posted.fingerprint.to_string());
        tracing::debug!(component = "dispatcher", alert, "Received alert");
    }
}

/// Limits a log message to one a minute: returns whether `now` is in a different minute than at the previous call.
/// `last` stores the previous call's minute, counted from 1970.
pub fn is_new_minute(last: &AtomicI64, now: Time) -> bool {
    let minute = now.timestamp() / 60;
    last.swap(minute, Ordering::Relaxed) != minute
}

impl Intake {
    /// Stores posted alerts, and returns how many were refused for lack of memory. A post that only refreshes a known
    /// alert updates that alert's times in place. All other changes are passed on by [`Intake::changed`].
    pub fn accept(&self, batch: &[Posted<'_>], now: Time) -> usize {
        log_received(batch, now);
        let outcome = self.alerts.put(batch, now);
        self.report_limited(&outcome.limited);
        self.record_events(batch, &outcome.changes);

        if !outcome.changes.is_empty() {
            self.changed(&outcome.changes, Origin::Sender, now);
            self.metrics
                .alerts_subscriber_channel_writes_total
                .with_label_values(&["inhibitor"])
                .inc_by(outcome.changes.len() as u64);
        }

        if outcome.refused > 0 {
            self.metrics.alerts_refused_total.inc_by(outcome.refused as u64);
            if is_new_minute(&self.last_refusal_minute, now) {
                tracing::error!(component = "provider", "{}", self.refusal(outcome.refused));
            }
        }
        outcome.refused
    }

    /// Returns the error message for `count` alerts that were refused for lack of memory.
    #[must_use]
    pub fn refusal(&self, count: usize) -> String {
        format!("new alerts were refused ({count}), all others accepted: {}", self.shortage())
    }

    fn shortage(&self) -> String {
        let Usage { limit, largest, .. } = self.alerts.usage();
        let shown = |name: String| quote(&name.chars().take(200).collect::<String>());
        let cause =
            largest.map(|name| format!(", and alertname {} takes the most of it", shown(name))).unwrap_or_default();

        let mebibytes = limit >> 20;
        format!("the memory for alerts is full (--alerts.max-memory={mebibytes}MB){cause}")
    }

    fn record_events(&self, batch: &[Posted<'_>], changes: &[(Arc<Entry>, Change)]) {
        for (entry, _) in changes.iter().filter(|(_, change)| *change == Change::New) {
            self.events.record(|| Event::AlertCreated(entry.alert()));
        }

        if self.events.takes_reposts() {
            for entry in batch.iter().filter_map(|posted| self.alerts.get(posted.fingerprint)) {
                self.dispatcher.report_repost(&entry);
            }
        }
    }

    fn report_limited(&self, names: &[Box<str>]) {
        for name in names {
            let labels: &[&str] = if self.metrics.options().alert_name { &[name] } else { &[] };
            self.metrics.alerts_limited_total.with_label_values(labels).inc();
        }

        if let Some(name) = names.first() {
            tracing::warn!(component = "provider", alertname = %name, dropped = names.len(), "Alerts dropped: limit per alertname reached");
        }
    }

    /// Propagates `changes`, which the alert store has already applied, to the disk, the peers and the dispatcher. Then
    /// evicts alerts if they exceed their memory limit.
    pub fn changed(&self, changes: &[(Arc<Entry>, Change)], origin: Origin, now: Time) {
        match origin {
            Origin::Sender => self.persister.persist_changes(changes),
            Origin::Peer => {
                for (entry, change) in changes {
                    self.persister.persist_merged(entry, *change);
                }
            }
        }
        self.dispatcher.observe(changes);
        self.dispatcher.wake_history(changes.len());

        // An alert may have been evicted before the dispatcher saw its change. It would then stay in its groups for
        // ever.
        let is_gone =
            |entry: &&Arc<Entry>| self.alerts.get(entry.fingerprint()).is_none_or(|held| !Arc::ptr_eq(&held, entry));
        if self.alerts.is_crowded(now) {
            let gone: Vec<_> = changes.iter().map(|(entry, _)| entry).filter(is_gone).cloned().collect();
            self.remove_evicted(&gone);
        }

        self.keep_budget(now);
    }

    /// Evicts alerts if the alerts and their aggregation groups together exceed the memory limit for alerts. The
    /// evicted alerts are also removed from the groups, the disk and the caches.
    pub fn keep_budget(&self, now: Time) {
        loop {
            let evicted = self.alerts.take_evicted(self.dispatcher.groups_bytes(), now);
            if evicted.is_empty() {
                return;
            }

            self.metrics.alerts_evicted_total.inc_by(evicted.len() as u64);
            self.remove_evicted(&evicted);

            if is_new_minute(&self.last_eviction_minute, now) {
                tracing::warn!(component = "provider", "alerts were dropped to make room: {}", self.shortage());
            }
        }
    }

    /// Removes the alerts in `gone` from the disk, the inhibitor and the caches. The store must have dropped them
    /// already, and no group may still contain them.
    pub fn removed(&self, gone: &[Fingerprint]) {
        self.persister.remove(gone);
        self.dispatcher.wake_history(gone.len());
        self.dispatcher.forget(gone, |fingerprint| self.alerts.get(fingerprint));
        for fingerprint in gone {
            self.silences.forget(*fingerprint);
        }
    }

    fn remove_evicted(&self, evicted: &[Arc<Entry>]) {
        if !evicted.is_empty() {
            self.dispatcher.evict(evicted);
            self.removed(&evicted.iter().map(|entry| entry.fingerprint()).collect::<Vec<_>>());
        }
    }
}
