//! Periodic tasks: garbage collection, the on-call sweep, and writing Alertmanager's snapshot files.

use std::{collections::HashSet, sync::Arc, time::Duration};

use tokio::{sync::Mutex, task::JoinSet, time::MissedTickBehavior};

use super::Opened;
use crate::{
    alert::{Entry, Fingerprint},
    alert_store::{Alerts, copies_fire_until},
    api::Api,
    clock::Clock,
    dispatch::Dispatcher,
    nflog::{AlertHash, Nflog},
    notify::Peer,
    on_call::{Sweeper, SweeperParts},
    replication::AlertKeeper,
    silence::Silences,
    storage::WriterMode,
};

/// The tasks that run at the intervals of the flags. Dropped with the server.
pub(super) struct Maintenance {
    tasks: parking_lot::Mutex<JoinSet<()>>,
    janitor: Arc<Janitor>,
}

struct Janitor {
    clock: Clock,
    alerts: Arc<Alerts>,
    silences: Arc<Silences>,
    nflog: Arc<Nflog>,
    keeper: AlertKeeper,
    dispatcher: Dispatcher,
    sweeper: Arc<Sweeper>,
    writer: WriterMode,
    has_cluster: bool,
    /// Snapshots are written one at a time.
    snapshots: Mutex<()>,
}

impl Maintenance {
    pub fn new(opened: &Opened, api: &Arc<Api>, peer: Peer) -> Self {
        let state = &opened.state;
        let sweeper =
            Sweeper::new(SweeperParts { api: Arc::clone(api), peer, retention: opened.env.options.retention });
        let janitor = Arc::new(Janitor {
            clock: api.clock.clone(),
            alerts: Arc::clone(&state.alerts),
            silences: Arc::clone(&state.silences),
            nflog: Arc::clone(&state.nflog),
            keeper: state.keeper.clone(),
            dispatcher: api.dispatcher.clone(),
            sweeper,
            has_cluster: opened.coordinator.is_some(),
            writer: opened.env.machine.writer,
            snapshots: Mutex::default(),
        });
        Maintenance { tasks: parking_lot::Mutex::default(), janitor }
    }

    pub fn start(&self, opened: &Opened) {
        let (options, janitor, mut tasks) = (&opened.env.options, &self.janitor, self.tasks.lock());
        if opened.coordinator.is_none() {
            tasks.spawn(janitor.alerts.pauses().clone().keep_beating());
        }
        tasks.spawn(Arc::clone(&janitor.sweeper).run());
        let worker = Arc::clone(janitor);
        tasks.spawn(every(options.alerts_gc_interval, move || {
            worker.collect_alerts();
            std::future::ready(())
        }));
        let worker = Arc::clone(janitor);
        tasks.spawn(every(options.maintenance_interval, move || Arc::clone(&worker).snapshot()));
        let worker = Arc::clone(janitor);
        tasks.spawn(every(options.dispatch_maintenance_interval, move || {
            worker.dispatcher.maintain();
            std::future::ready(())
        }));
    }

    /// Writes alerts as they are, and both snapshot files.
    pub async fn save(&self) {
        self.janitor.keeper.persist_all(&self.janitor.alerts.snapshot());
        Arc::clone(&self.janitor).snapshot().await;
    }

    /// Stops the tasks and saves the state.
    pub async fn finish(&self) {
        let mut tasks = std::mem::take(&mut *self.tasks.lock());
        tasks.shutdown().await;
        self.save().await;
    }
}

async fn every<F: Future<Output = ()>>(interval: Duration, mut work: impl FnMut() -> F) {
    let mut ticks = tokio::time::interval(interval);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks.tick().await; // the first is at once
    loop {
        ticks.tick().await;
        work().await;
    }
}

impl Janitor {
    /// Drops resolved alerts that neither a notification, nor the sweep, nor a peer needs.
    fn collect_alerts(&self) {
        let now = self.clock.now();
        let ends_a_copy = |entry: &Entry| self.has_cluster && copies_fire_until(&entry.lock()) > Some(now);
        let is_needed = |entry: &Entry| {
            entry.may_fire(now) || ends_a_copy(entry) || self.dispatcher.holds(entry) || self.sweeper.holds(entry)
        };
        let gone: Vec<Fingerprint> = self.alerts.gc(now, &is_needed);
        self.keeper.remove(&gone);
        self.dispatcher.forget(&gone, |fingerprint| self.alerts.get(fingerprint));
        gone.into_iter().for_each(|fingerprint| self.silences.forget(fingerprint));
    }

    /// Collects garbage in silences and the notification log and writes their snapshots, on a blocking thread.
    async fn snapshot(self: Arc<Self>) {
        let _one_at_a_time = self.snapshots.lock().await;
        let worker = Arc::clone(&self);
        let write = move || {
            let now = worker.clock.now();
            let alive: HashSet<AlertHash> =
                worker.alerts.snapshot().iter().map(|e| AlertHash::of(e.labels())).collect();
            (worker.silences.maintain(now), worker.nflog.maintain(now, &|hash| alive.contains(&hash)))
        };
        let written = match self.writer {
            WriterMode::Thread => tokio::task::spawn_blocking(write).await,
            WriterMode::Task => Ok(write()),
        };
        let Ok((silences, nflog)) = written else { return };
        for (what, outcome) in [("silences", silences), ("nflog", nflog)] {
            if let Err(error) = outcome {
                tracing::error!(component = what, err = %error, "the snapshot could not be written; the old one stays");
            }
        }
    }
}
