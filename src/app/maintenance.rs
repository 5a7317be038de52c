//! Periodic tasks: garbage collection, the on-call sweep, and writing Alertmanager's snapshot files.

use std::{collections::HashSet, sync::Arc, time::Duration};

use tokio::{sync::Mutex, task::JoinSet, time::MissedTickBehavior};

use super::{Node, State};
use crate::{
    alert::Fingerprint,
    alert_store::Alerts,
    api::Api,
    clock::Clock,
    dispatch::Dispatcher,
    nflog::{AlertHash, Nflog},
    on_call::{Sweeper, SweeperParts},
    replication::AlertKeeper,
    server_flags::Options,
    silence::Silences,
};

/// The tasks that run at the intervals of the flags. Dropped with the server.
pub(super) struct Maintenance {
    tasks: JoinSet<()>,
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
    /// Snapshots are written one at a time.
    snapshots: Mutex<()>,
}

impl Maintenance {
    pub fn start(options: &Options, node: &Node, api: &Arc<Api>) -> Self {
        let state = &node.state;
        let sweeper = Sweeper::new(SweeperParts {
            api: Arc::clone(api),
            peer: node.peer(),
            pauses: node.pauses.clone(),
            retention: options.retention,
        });
        let janitor = Arc::new(Janitor {
            clock: api.clock.clone(),
            alerts: Arc::clone(&state.alerts),
            silences: Arc::clone(&state.silences),
            nflog: Arc::clone(&state.nflog),
            keeper: state.keeper.clone(),
            dispatcher: api.dispatcher.clone(),
            sweeper: Arc::clone(&sweeper),
            snapshots: Mutex::default(),
        });
        let mut tasks = JoinSet::new();
        tasks.spawn(sweeper.run());
        let worker = Arc::clone(&janitor);
        tasks.spawn(every(options.alerts_gc_interval, move || {
            worker.collect_alerts();
            std::future::ready(())
        }));
        let worker = Arc::clone(&janitor);
        tasks.spawn(every(options.maintenance_interval, move || Arc::clone(&worker).snapshot()));
        let worker = Arc::clone(&janitor);
        tasks.spawn(every(options.dispatch_maintenance_interval, move || {
            worker.dispatcher.maintain();
            std::future::ready(())
        }));
        Maintenance { tasks, janitor }
    }

    /// Writes alerts as they are, and both snapshot files.
    pub async fn save(&self, state: &State) {
        state.keeper.persist_all(&state.alerts.snapshot());
        Arc::clone(&self.janitor).snapshot().await;
    }

    /// Stops the tasks and saves the state.
    pub async fn finish(mut self, state: &State) {
        self.tasks.shutdown().await;
        self.save(state).await;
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
    /// Drops resolved alerts that neither a notification nor the sweep needs.
    fn collect_alerts(&self) {
        let gone: Vec<Fingerprint> =
            self.alerts.gc(self.clock.now(), &|entry| self.dispatcher.holds(entry) || self.sweeper.holds(entry));
        self.keeper.remove(&gone);
        self.dispatcher.forget(&gone, |fingerprint| self.alerts.get(fingerprint));
        gone.into_iter().for_each(|fingerprint| self.silences.forget(fingerprint));
    }

    /// Collects garbage in silences and the notification log and writes their snapshots, on a blocking thread.
    async fn snapshot(self: Arc<Self>) {
        let _one_at_a_time = self.snapshots.lock().await;
        let worker = Arc::clone(&self);
        let written = tokio::task::spawn_blocking(move || {
            let now = worker.clock.now();
            let alive: HashSet<AlertHash> =
                worker.alerts.snapshot().iter().map(|e| AlertHash::of(e.labels())).collect();
            (worker.silences.maintain(now), worker.nflog.maintain(now, &|hash| alive.contains(&hash)))
        });
        let Ok((silences, nflog)) = written.await else { return };
        for (what, outcome) in [("silences", silences), ("nflog", nflog)] {
            if let Err(error) = outcome {
                tracing::error!(component = what, err = %error, "the snapshot could not be written; the old one stays");
            }
        }
    }
}
