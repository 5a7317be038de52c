//! All alerts of this node, in memory.
//!
//! Takes posts of senders and records from peers and disk, and returns what changed as pairs of [`Entry`] and
//! [`Change`]. A refresh only moves times inside the entry, which groups and the inhibitor read directly. Merge rules:
//! tests/alertmanager/api.md.
//!
//! One lock guards the map, and a batch of posts takes it once. Callbacks run without it.

mod absence;
mod budget;
mod dropped;
mod limit;
mod spare;
mod table;
mod tombstones;

use std::{
    hint::black_box,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use parking_lot::{Mutex, RwLock, RwLockReadGuard, RwLockWriteGuard};

use self::{
    absence::{Hearing, grace_until},
    table::Table,
};
use crate::{
    alert::{Absence, Alert, Change, Entry, Fingerprint, Lookahead, PREFETCH_BATCH, Posted, Source},
    base::{
        clock::{Clock, Time},
        durations::END_KEPT_MAX,
        pauses::Pauses,
    },
};

pub use self::{
    budget::Routing,
    dropped::{DropCause, DroppedNames},
};

/// Until when a copy of this resolved alert may fire, on a node that is away or in a backup. So long its end has to be
/// stored and shared.
#[must_use]
pub fn copies_fire_until(alert: &Alert) -> Option<Time> {
    if !alert.explicit {
        return None;
    }

    let until = alert.fires_until()?;
    let ended_at = alert.accepted_at.max(alert.ends_at?);
    Some(until.min(ended_at.checked_add_signed(END_KEPT_MAX)?))
}

/// Settings of the store.
#[derive(Clone, Copy, Debug)]
pub struct AlertsConfig {
    /// `--alerts.per-alertname-limit`; 0: none.
    pub per_alertname_limit: usize,
    /// `--alerts.max-memory`, in bytes.
    pub memory_max: usize,
    /// How long the last period of a forgotten alert is remembered: the retention of the notification
    /// log, which also counts in periods.
    pub retention: Duration,
}

/// What one batch of posts did.
#[derive(Debug, Default)]
pub struct PutOutcome {
    /// In order of the batch; an alert posted twice may appear twice.
    pub changes: Vec<(Arc<Entry>, Change)>,
    /// Posts that only moved times.
    pub refreshed: usize,
    /// `alertname` of each post that was dropped because its name is at the limit.
    pub limited: Vec<Box<str>>,
    /// New firing alerts for which the memory budget has no room.
    pub refused: usize,
    /// The last post of one of these alerts that only a peer got.
    missed_post: Option<Time>,
}

/// How much of the memory budget is in use.
#[derive(Clone, Debug)]
pub struct Usage {
    pub bytes: usize,
    pub limit: usize,
    /// When an alert was last refused, or gave way.
    pub full_at: Option<Time>,
    /// The alert name that takes the most room, unless all are small.
    pub largest: Option<String>,
}

/// The alert store.
#[derive(Debug)]
pub struct Alerts {
    inner: RwLock<Table>,
    clock: Clock,
    pauses: Pauses,
    hearing: Mutex<Hearing>,
    /// The limit of the budget, for readers that hold other locks.
    memory_max: AtomicUsize,
}

impl Alerts {
    #[must_use]
    pub fn new(config: AlertsConfig, clock: &Clock) -> Self {
        Alerts {
            inner: RwLock::new(Table::new(config)),
            clock: clock.clone(),
            pauses: Pauses::new(clock),
            hearing: Mutex::new(Hearing::new(clock)),
            memory_max: config.memory_max.into(),
        }
    }

    /// The pause detector of the process.
    #[must_use]
    pub fn pauses(&self) -> &Pauses {
        &self.pauses
    }

    /// A sender has posted.
    pub fn note_post(&self) {
        self.hearing.lock().note_post(&self.clock);
    }

    /// Applies the alerts of one request.
    pub fn put(&self, batch: &[Posted<'_>], now: Time) -> PutOutcome {
        // After a pause, the grace periods have to begin before the posts that end them.
        let _ = self.absence();

        let mut outcome = PutOutcome::default();
        let mut inner = self.write();
        for chunk in batch.chunks(PREFETCH_BATCH) {
            inner.prefetch(chunk);
            for posted in chunk {
                inner.put(posted, now, &mut outcome);
            }
        }
        drop(inner);

        if let Some(at) = outcome.missed_post {
            self.hearing.lock().note_missed(at, &self.clock);
        }
        outcome
    }

    /// Merges a peer's record. Returns `None` if nothing changed.
    ///
    /// The limit per alert name does not apply, because another node has accepted the alert. The memory budget does.
    pub fn insert(&self, alert: &Alert, now: Time) -> Option<(Arc<Entry>, Change)> {
        self.write().insert(alert, Source::Peer, now)
    }

    /// The same for a record that the peer has only from a disk.
    pub fn insert_stored(&self, alert: &Alert, now: Time) -> Option<(Arc<Entry>, Change)> {
        self.write().insert(alert, Source::Disk, now)
    }

    /// Loads an alert from disk at the start, and returns whether there was room. While this node was down, an alert
    /// that fires may have ended, and one that is over may have been posted: both get a grace period. A script's end
    /// gets none, because only a rule repeats its end. `is_in_doubt` says whether an alert that is over gets one.
    pub fn restore(&self, alert: &Alert, start: Time, is_in_doubt: impl FnOnce() -> bool) -> bool {
        let Some((entry, _)) = self.write().restore(alert, Source::Disk, start) else { return false };

        let is_ended_by_script = alert.explicit && alert.is_from_script();
        if !is_ended_by_script && (!alert.resolved_at(start) || is_in_doubt()) {
            entry.set_grace(Some(grace_until(alert, start)));
        }
        true
    }

    /// Charges the budget with what the groups take now. Returns the alerts that have given way since the last call;
    /// the caller removes them from all other parts.
    pub fn take_evicted(&self, groups_bytes: usize, now: Time) -> Vec<Arc<Entry>> {
        let mut inner = self.write();
        inner.budget.groups = groups_bytes;

        if inner.budget.excess().is_some() {
            inner.route_all();
        }
        while let Some(alert) = inner.budget.excess() {
            inner.evict(alert, now);
        }

        std::mem::take(&mut inner.evicted)
    }

    /// `--alerts.max-memory`, in bytes.
    #[must_use]
    pub fn memory_max(&self) -> usize {
        self.memory_max.load(Ordering::Relaxed)
    }

    /// Alerts beyond a lower limit give way at the next [`Alerts::take_evicted`].
    pub fn set_memory_max(&self, bytes: usize) {
        self.write().budget.limit = bytes;
        self.memory_max.store(bytes, Ordering::Relaxed);
    }

    /// Tells the budget where the configuration sends alerts.
    pub fn set_routing(&self, routing: Routing) {
        self.write().set_routing(routing);
    }

    /// The bytes of the budget that are in use.
    #[must_use]
    pub fn memory_used(&self) -> usize {
        self.read().budget.used()
    }

    #[must_use]
    pub fn usage(&self) -> Usage {
        let inner = self.read();
        let largest = inner.budget.of_largest().and_then(|alert| inner.entries.get(&alert));
        let largest = largest.map(|entry| entry.name().to_owned());

        Usage { bytes: inner.budget.used(), limit: inner.budget.limit, full_at: inner.full_at, largest }
    }

    #[must_use]
    pub fn dropped(&self) -> DroppedNames {
        self.read().dropped.clone()
    }

    /// Whether room was short within the last hour.
    #[must_use]
    pub fn is_crowded(&self, now: Time) -> bool {
        self.read().is_crowded(now)
    }

    /// Whether room is short now.
    #[must_use]
    pub fn is_nearly_full(&self) -> bool {
        self.read().budget.is_nearly_full()
    }

    /// Sets [`Absence::may_be_copy`] until the next post.
    pub fn set_may_be_copy(&self) {
        self.hearing.lock().may_be_copy = true;
    }

    /// Sets [`Absence::clock_lead`].
    pub fn set_clock_lead(&self, lead: chrono::TimeDelta) {
        self.hearing.lock().clock_lead = lead;
    }

    /// Which posts this node may have missed. After a long pause it first gives a grace period to the alerts that ran
    /// out meanwhile, or soon will.
    #[must_use]
    pub fn absence(&self) -> Absence {
        // Under the lock, no other caller can miss both the pause and the grace periods.
        let hearing = self.hearing.lock();
        if let Some(since) = self.pauses.take_missed_posts() {
            self.give_grace_after_pause(since);
        }

        hearing.absence(&self.clock)
    }

    fn give_grace_after_pause(&self, since: Time) {
        let now = self.clock.now();
        let mut count = 0;
        for entry in self.snapshot() {
            let alert = entry.lock();
            let until = grace_until(&alert, now);
            if alert.has_expired(until) && !alert.resolved_at(since) {
                entry.set_grace(Some(until));
                count += 1;
            }
        }

        tracing::warn!(
            alerts = count,
            seconds = (now - since).num_seconds(),
            "process was paused or the clock jumped forward; alerts that expired meanwhile are not notified as \
             resolved until their senders have had time to repeat them"
        );
    }

    #[must_use]
    pub fn get(&self, fingerprint: Fingerprint) -> Option<Arc<Entry>> {
        self.read().entries.get(&fingerprint).map(Arc::clone)
    }

    /// Every alert, resolved ones included, in no particular order.
    #[must_use]
    pub fn snapshot(&self) -> Vec<Arc<Entry>> {
        self.collect(|_, entry| Arc::clone(entry))
    }

    /// The same, each with its fingerprint.
    #[must_use]
    pub fn fingerprinted(&self) -> Vec<(Fingerprint, Arc<Entry>)> {
        self.collect(|fingerprint, entry| (fingerprint, Arc::clone(entry)))
    }

    fn collect<T>(&self, item: impl Fn(Fingerprint, &Arc<Entry>) -> T) -> Vec<T> {
        let inner = self.read();
        let entries = inner.entries.iter().map(|(fingerprint, entry)| (*fingerprint, entry)).collect();

        // Prefetches the reference counts.
        let look = |chunk: &[(_, &Arc<Entry>)]| {
            black_box(chunk.iter().fold(0, |sum, (_, entry)| sum ^ Arc::strong_count(entry)));
        };
        Lookahead::new(entries).prefetching(look).map(|(fingerprint, entry)| item(fingerprint, entry)).collect()
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.read().entries.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// How many collected alerts are remembered.
    #[must_use]
    pub fn tombstones(&self) -> usize {
        self.read().tombstones.len()
    }

    /// Removes alerts that are resolved at `now`, unless `is_needed` keeps them.
    ///
    /// `is_needed` runs without any lock held. An alert that is posted again later gets a new entry, reported as
    /// [`Change::New`], with a higher period.
    pub fn gc(&self, now: Time, is_needed: &dyn Fn(&Entry) -> bool) -> Vec<Fingerprint> {
        let over: Vec<(Arc<Entry>, Time)> =
            self.snapshot().into_iter().filter_map(|entry| over_since(entry, now)).collect();
        let free: Vec<_> = over.into_iter().filter(|(entry, _)| !is_needed(entry)).collect();

        self.write().collect(free, now)
    }

    fn read(&self) -> RwLockReadGuard<'_, Table> {
        self.inner.read()
    }

    fn write(&self) -> RwLockWriteGuard<'_, Table> {
        self.inner.write()
    }
}

/// The entry with its last update, if it is resolved.
fn over_since(entry: Arc<Entry>, now: Time) -> Option<(Arc<Entry>, Time)> {
    let alert = entry.lock();
    if !alert.resolved_at(now) {
        return None;
    }

    let updated_at = alert.updated_at;
    drop(alert);
    Some((entry, updated_at))
}

#[cfg(test)]
mod tests;
