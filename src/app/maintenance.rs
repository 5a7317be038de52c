//! The periodic tasks of a node: garbage collection, the on-call features (such as extending acknowledgements),
//! recording expiries, checking secret files, and writing the snapshot files of the silences and the notification log.

use std::{collections::HashSet, sync::Arc, time::Duration};

use arc_swap::ArcSwap;
use tokio::{sync::Mutex, task::JoinSet, time::MissedTickBehavior};

use super::{
    Opened,
    memory::{self, Memory},
};
use crate::{
    alert::{Entry, has_heartbeat_name},
    base::{
        allocator,
        clock::{Clock, delta},
        storage::WriterMode,
        tasks::{Vital, lasting},
    },
    config::{Loaded, secret_files},
    history::decision_log::Decisions,
    pipeline::{
        intake::Intake,
        notify::Peer,
        on_call::{Sweeper, SweeperParts, listed_as_undelivered},
    },
    state::{
        alert_store::{Alerts, copies_fire_until},
        nflog::{AlertHash, Nflog},
        outbox::shared_until,
        replication::STORED_END_AGE_MAX,
        silence::Silences,
    },
    web::api::Api,
};

/// The time between two garbage collections of resolved alerts while the alerts' memory budget is nearly used up.
const CROWDED_GC_INTERVAL: Duration = Duration::from_secs(10);

/// The time between two returns of free memory to the system while alerts take over half of their budget. An alert
/// storm frees tens of megabytes a second, which the allocator would keep for a second or longer.
const PURGE_INTERVAL: Duration = Duration::from_millis(250);
/// How long those returns go on afterwards. Most memory is freed only when a storm's last groups have ended.
const PURGE_AFTER_STORM: Duration = Duration::from_secs(60);

/// The time between two checks of the secret files, which can appear and disappear without a reload.
const SECRET_FILES_INTERVAL: Duration = Duration::from_secs(10);

/// The time between two checks of the memory limit, which changes when the container is resized.
const LIMIT_INTERVAL: Duration = Duration::from_secs(20);
/// When the stored alerts have grown or shrunk by more than this many bytes, the allocator's free memory is returned to
/// the system. Either change leaves much memory free.
const RELEASE_AFTER_BYTES: usize = 8 << 20;

/// Owns a node's periodic tasks, which run at the intervals that the flags give. Dropping it stops them.
pub(super) struct Maintenance {
    tasks: parking_lot::Mutex<JoinSet<()>>,
    janitor: Arc<Janitor>,
}

struct Janitor {
    clock: Clock,
    config: Arc<ArcSwap<Loaded>>,
    alerts: Arc<Alerts>,
    silences: Arc<Silences>,
    nflog: Arc<Nflog>,
    decisions: Decisions,
    intake: Intake,
    sweeper: Arc<Sweeper>,
    writer: WriterMode,
    peer: Peer,
    has_copies: bool,
    retention: Duration,
    gc_interval: Duration,
    /// A lock that lets only one task write the snapshot files at a time.
    snapshots: Mutex<()>,
}

impl Maintenance {
    pub fn new(opened: &Opened, api: &Arc<Api>, peer: Peer, external_url: &str) -> Self {
        let state = &opened.state;
        let sweeper = Sweeper::new(SweeperParts {
            clock: api.clock.clone(),
            started_at: api.started_at,
            config: Arc::clone(&api.config),
            intake: api.intake.clone(),
            peer: peer.clone(),
            external_url: external_url.into(),
            is_shadow: opened.env.options.shadow.is_some(),
            retention: opened.env.options.retention,
        });

        let janitor = Arc::new(Janitor {
            clock: api.clock.clone(),
            config: Arc::clone(&api.config),
            alerts: Arc::clone(&state.alerts),
            silences: Arc::clone(&state.silences),
            nflog: Arc::clone(&state.nflog),
            decisions: opened.decisions.clone(),
            intake: api.intake.clone(),
            sweeper,
            peer,
            has_copies: opened.has_copies,
            retention: opened.env.options.retention,
            gc_interval: opened.env.options.alerts_gc_interval,
            writer: opened.env.machine.writer,
            snapshots: Mutex::default(),
        });
        Maintenance { tasks: parking_lot::Mutex::default(), janitor }
    }

    pub fn start(&self, opened: &Opened) {
        let options = &opened.env.options;
        let janitor = &self.janitor;
        let mut tasks = self.tasks.lock();

        if opened.coordinator.is_none() {
            tasks.spawn(lasting("pauses", janitor.alerts.pauses().clone().keep_beating()));
        }
        tasks.spawn(lasting("on-call sweep", Arc::clone(&janitor.sweeper).run()));
        tasks.spawn(lasting("expiries", opened.decisions.clone().keep_recording_expiries()));

        let worker = Arc::clone(janitor);
        tasks.spawn(every(options.alerts_gc_interval, move || {
            worker.collect_alerts();
            std::future::ready(())
        }));

        if opened.env.machine.memory.is_some() && options.alerts_memory_max.is_none() {
            let worker = Arc::clone(janitor);
            let options = options.clone();
            tasks.spawn(every(LIMIT_INTERVAL, move || {
                if let Some(bytes) = memory::available("/".as_ref()) {
                    worker.follow_limit(Memory::of(&options, Some(bytes)));
                }
                std::future::ready(())
            }));
        }

        // A run in virtual time must not depend on the system's files and threads.
        if matches!(janitor.writer, WriterMode::Thread) {
            let config = Arc::clone(&janitor.config);
            tasks.spawn(every(SECRET_FILES_INTERVAL, move || check_secret_files(config.load_full())));
            tasks.spawn(lasting("purge", purge_in_storms(Arc::clone(&janitor.alerts))));
        }

        if janitor.alerts.memory_max() < usize::MAX {
            let worker = Arc::clone(janitor);
            let mut used = [0; 4];
            tasks.spawn(every(CROWDED_GC_INTERVAL, move || {
                worker.release_memory(&mut used);
                std::future::ready(())
            }));
        }

        let worker = Arc::clone(janitor);
        tasks.spawn(every(STORED_END_AGE_MAX, move || {
            worker.persist_alerts();
            std::future::ready(())
        }));

        let worker = Arc::clone(janitor);
        tasks.spawn(every(options.maintenance_interval, move || Arc::clone(&worker).snapshot_and_shrink()));

        let worker = Arc::clone(janitor);
        tasks.spawn(every(options.dispatch_maintenance_interval, move || {
            worker.intake.dispatcher.maintain();
            worker.intake.keep_budget(worker.clock.now());
            std::future::ready(())
        }));
    }

    /// Writes the current alerts to disk, and the snapshot files of the silences and the notification log.
    pub async fn save(&self) {
        self.janitor.persist_alerts();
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
    let _vital = Vital("maintenance");
    let mut ticks = tokio::time::interval(interval);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks.tick().await; // The first tick comes at once.

    loop {
        ticks.tick().await;
        work().await;
    }
}

async fn purge_in_storms(alerts: Arc<Alerts>) {
    let mut left = Duration::ZERO;
    loop {
        tokio::time::sleep(if left.is_zero() { CROWDED_GC_INTERVAL } else { PURGE_INTERVAL }).await;
        let is_storm = alerts.memory_used() > alerts.memory_max() / 2;
        left = if is_storm { PURGE_AFTER_STORM } else { left.saturating_sub(PURGE_INTERVAL) };
        if !left.is_zero() {
            allocator::purge_all_workers();
        }
    }
}

/// Checks whether the secret files of `loaded` can be used, and logs what has changed since the last check.
async fn check_secret_files(loaded: Arc<Loaded>) {
    if !loaded.secret_files.any_in_use() {
        return;
    }

    let before = loaded.secret_files.unusable();
    let files = Arc::clone(&loaded.secret_files);
    let _ = tokio::task::spawn_blocking(move || files.check()).await;
    let now = loaded.secret_files.unusable();

    let known: HashSet<&String> = before.iter().collect();
    let new: Vec<String> = now.iter().filter(|line| !known.contains(line)).cloned().collect();
    for warning in secret_files::warnings(&new) {
        tracing::warn!(component = "configuration", "{warning}");
    }
    if now.is_empty() && !before.is_empty() {
        tracing::info!(component = "configuration", "all secret files can be used again");
    }
}

impl Janitor {
    fn persist_alerts(&self) {
        self.intake.persister.persist_all(&self.sweeper.without_retired(self.alerts.snapshot()));
    }

    fn follow_limit(&self, memory: Memory) {
        if memory.plan.alerts != self.alerts.memory_max() {
            tracing::info!(
                bytes = memory.plan.alerts,
                "the memory limit has changed, and so has the memory for alerts"
            );
            self.alerts.set_memory_max(memory.plan.alerts);
            self.intake.metrics.alerts_memory_limit_bytes.set(i64::try_from(memory.plan.alerts).unwrap_or(0));
            self.intake.keep_budget(self.clock.now());
        }
    }

    /// Garbage-collects alerts if their memory budget is nearly used up, bounds what the notification log remembers of
    /// them, and returns free memory to the system. `used` has the alerts' size in bytes at the last four calls, newest
    /// first.
    fn release_memory(&self, used: &mut [usize; 4]) {
        let is_crowded = self.alerts.is_crowded(self.clock.now());
        if is_crowded {
            self.collect_alerts();
        }
        self.nflog.limit_past(self.alerts.memory_plan().past_alerts(), || self.alive());

        used.rotate_right(1);
        used[0] = self.alerts.memory_used();
        let has_moved = used.iter().any(|before| before.abs_diff(used[0]) > RELEASE_AFTER_BYTES);
        if is_crowded || has_moved {
            self.decisions.forget_ended_groups();
            allocator::purge_all_workers();
        }
    }

    /// Garbage-collects the resolved alerts, except those still needed for a notification, for a peer, for the web UI's
    /// wall screen, or to detect missing and undelivered alerts. Also shrinks the notification log to its memory limit.
    fn collect_alerts(&self) {
        let now = self.clock.now();
        // Resolved alerts are kept for a returning node that may have missed their end, but not if memory is short.
        let has_room = !self.alerts.is_crowded(now);
        let keeps_ends = self.has_copies && has_room;
        let ends_a_copy = |entry: &Entry| keeps_ends && copies_fire_until(&entry.lock()) > Some(now);
        // If an alert were dropped while the digest for state exchanges still counts it, the peers would send it back.
        let has_peers = self.peer.position().others > 0;
        let is_shared = |entry: &Entry| keeps_ends && has_peers && shared_until(&entry.lock()) >= now;
        // Without the expired heartbeat alert, the wall screen would turn green while its sender is still dead.
        let is_lost_heartbeat = |entry: &Entry| {
            let alert = entry.lock();
            let is_recent = alert.ends_at.is_some_and(|end| now - end < delta(self.retention));
            has_room && !alert.explicit && is_recent && has_heartbeat_name(alert.name())
        };

        let undelivered = listed_as_undelivered(&self.intake, now);
        let is_needed = |entry: &Entry| {
            entry.may_fire(now)
                || ends_a_copy(entry)
                || is_shared(entry)
                || self.intake.dispatcher.has_in_group(entry)
                || self.sweeper.still_needs(entry)
                || undelivered.contains(&entry.fingerprint())
        };

        let gone = self.alerts.gc(now, &|entry| is_needed(entry) || is_lost_heartbeat(entry));
        self.intake.removed(&gone);
        self.intake.keep_budget(now);

        let is_long_over = |entry: &Entry| entry.lock().ends_at.is_some_and(|end| now - end >= delta(self.gc_interval));
        let mut only_for_wall = self.alerts.snapshot();
        only_for_wall.retain(|entry| is_long_over(entry) && is_lost_heartbeat(entry) && !is_needed(entry));
        self.sweeper.retire(&only_for_wall, now);

        let bytes_max = self.alerts.memory_plan().past_log_entries(self.alerts.is_crowded(now));
        if self.nflog.bytes() > bytes_max {
            let alive = self.alive();
            self.nflog.evict(bytes_max, &|alert| alive.contains(&alert));
        }

        if !gone.is_empty() {
            self.intake.persister.shrink();
        }
    }

    fn alive(&self) -> HashSet<AlertHash> {
        self.alerts.snapshot().iter().map(|entry| AlertHash::of(entry.labels())).collect()
    }

    /// Writes the snapshots, and has the database compacted. A stop leaves out the latter: it wakes the writer, which
    /// would notice a backup in the database's place so early that the last flush overwrites it.
    async fn snapshot_and_shrink(self: Arc<Self>) {
        Arc::clone(&self).snapshot().await;
        self.intake.persister.shrink();
    }

    /// Garbage-collects the silences and the notification log, and writes their snapshot files on a blocking thread.
    async fn snapshot(self: Arc<Self>) {
        let _one_at_a_time = self.snapshots.lock().await;
        let worker = Arc::clone(&self);
        let write = move || {
            let now = worker.clock.now();
            worker.intake.persister.outbox().expire(now);
            worker.nflog.remove_unused(now, |keys| worker.intake.dispatcher.unused_keys(keys));

            let alive = worker.alive();
            let silences = worker.silences.maintain(now);
            if silences.is_ok() {
                worker.nflog.mark_snapshots(now);
            }
            (silences, worker.nflog.maintain(now, &|hash| alive.contains(&hash)))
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
