//! All alerts of this node, in memory.
//!
//! Takes posts of senders and records from peers and disk, and returns what changed as pairs of [`Entry`] and
//! [`Change`]. A refresh only moves times inside the entry, which groups and the inhibitor read directly. Merge rules:
//! docs/alertmanager/api.md.
//!
//! One lock guards the map, and a batch of posts takes it once. Callbacks run without it.

mod absence;
mod forgotten;
mod late_posts;
mod limit;

use std::{hint::black_box, sync::Arc, time::Duration};

use chrono::TimeDelta;
use parking_lot::{RwLock, RwLockReadGuard, RwLockWriteGuard};

pub use self::absence::{Doubts, GRACE_MAX, HOLD};
use self::{
    absence::{Hearing, grace_until},
    forgotten::Tombstones,
    late_posts::Late,
    limit::Limiter,
};
use crate::{
    alert::{
        Alert, Change, END_REPEATED_FOR, Entry, Fingerprint, FingerprintMap, Interner, Lookahead, PREFETCH_BATCH,
        Posted, absorb, accept, change_between, effective_time, merge_across_periods, prefetch, prefetch_annotations,
    },
    clock::{self, Clock, Time, delta},
    pauses::Pauses,
};

/// The longest time for which an end is kept because what it ended would still fire.
const END_KEPT_MAX: TimeDelta = TimeDelta::days(30);

/// Until when a copy of this resolved alert may fire, on a node that is away or in a backup. So long its end has to be
/// stored and shared.
#[must_use]
pub fn copies_fire_until(alert: &Alert) -> Option<Time> {
    let until = alert.fires_until().filter(|_| alert.explicit)?;
    Some(until.min(alert.accepted_at.max(alert.ends_at?).checked_add_signed(END_KEPT_MAX)?))
}

/// Settings of the store.
#[derive(Clone, Copy, Debug)]
pub struct AlertsConfig {
    /// `--alerts.per-alertname-limit`; 0: none.
    pub per_alertname_limit: usize,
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
}

/// The alert store.
#[derive(Debug)]
pub struct Alerts {
    inner: RwLock<Inner>,
    clock: Clock,
    pauses: Pauses,
    hearing: Hearing,
    retention: Duration,
}

#[derive(Debug)]
struct Inner {
    entries: FingerprintMap<Arc<Entry>>,
    /// The last explicit resolution of each alert, to recognize repetitions.
    ended: FingerprintMap<Ended>,
    limiter: Limiter,
    tombstones: Tombstones,
    texts: Interner,
}

/// Prometheus repeats a resolution for 15 minutes. If the other of two replicas meanwhile says that the
/// alert fires (again), these repetitions must not end it each time.
#[derive(Debug)]
struct Ended {
    starts_at: Time,
    ends_at: Time,
    /// Start of the firing post that opened a new period since.
    refired_by: Option<Time>,
}

impl Alerts {
    #[must_use]
    pub fn new(config: AlertsConfig, clock: &Clock) -> Self {
        let inner = Inner {
            entries: FingerprintMap::default(),
            ended: FingerprintMap::default(),
            limiter: Limiter::new(config.per_alertname_limit),
            tombstones: Tombstones::default(),
            texts: Interner::default(),
        };
        let (pauses, hearing) = (Pauses::new(clock), Hearing::new(clock));
        Alerts { inner: RwLock::new(inner), clock: clock.clone(), pauses, hearing, retention: config.retention }
    }

    /// The pause detector of the process.
    #[must_use]
    pub fn pauses(&self) -> &Pauses {
        &self.pauses
    }

    /// A sender has posted.
    pub fn note_post(&self) {
        self.hearing.note_post(&self.clock);
    }

    /// Applies the alerts of one request.
    pub fn put(&self, batch: &[Posted<'_>], now: Time) -> PutOutcome {
        let mut outcome = PutOutcome::default();
        let (moment, own_now) = (now - delta(self.pauses.longest_wait()), now - self.clock.correction());
        let mut inner = self.write();
        for chunk in batch.chunks(PREFETCH_BATCH) {
            inner.prefetch(chunk);
            for posted in chunk {
                if now < posted.ends_at && posted.ends_at <= own_now {
                    inner.allow_earlier_end(posted);
                }
                if moment < now {
                    inner.put_late(posted, moment, now, &mut outcome);
                } else {
                    inner.put(posted, now, &mut outcome);
                }
            }
        }
        outcome
    }

    /// Merges a peer's record. Returns `None` if nothing changed.
    ///
    /// The limit per alert name does not apply, because another node has accepted the alert.
    pub fn insert(&self, alert: &Alert, now: Time) -> Option<(Arc<Entry>, Change)> {
        self.write().insert(alert, now)
    }

    /// Loads alerts from disk at the start. Those that fire may have ended while this node was down, and those that have
    /// expired may have been posted: both are unconfirmed for a grace period. `expired_from` says from when that of an
    /// expired one counts, if it gets one.
    pub fn restore(&self, alerts: Vec<Alert>, start: Time, mut expired_from: impl FnMut(&Alert) -> Option<Time>) {
        let mut inner = self.write();
        for alert in alerts {
            let Some((entry, _)) = inner.insert(&alert, start).filter(|_| !alert.explicit) else { continue };
            if let Some(from) = if alert.has_expired(start) { expired_from(&alert) } else { Some(start) } {
                entry.begin_grace(grace_until(&alert, from), true);
            }
        }
    }

    /// Which expiries are in doubt now. After a long pause it first gives a grace period to the alerts that ran out
    /// meanwhile, or soon will.
    #[must_use]
    pub fn doubts(&self) -> Doubts {
        if let Some(since) = self.pauses.take_missed_posts() {
            let (now, mut count) = (self.clock.now(), 0);
            for entry in self.snapshot() {
                let alert = entry.lock();
                let until = grace_until(&alert, now);
                if alert.has_expired(until) && !alert.resolved_at(since) {
                    entry.begin_grace(until, entry.unconfirmed_until().is_some());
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
        self.hearing.doubts(&self.clock)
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

    /// Removes alerts that are resolved at `now`, unless `is_needed` keeps them.
    ///
    /// `is_needed` runs without any lock held. An alert that is posted again later gets a new entry, reported as
    /// [`Change::New`], with a higher period.
    pub fn gc(&self, now: Time, is_needed: &dyn Fn(&Entry) -> bool) -> Vec<Fingerprint> {
        let over: Vec<(Arc<Entry>, Time)> =
            self.snapshot().into_iter().filter_map(|entry| over_since(entry, now)).collect();
        let free: Vec<_> = over.into_iter().filter(|(entry, _)| !is_needed(entry)).collect();
        let mut gone = Vec::with_capacity(free.len());
        let mut inner = self.write();
        for (entry, updated_at) in free {
            if inner.forget(&entry, updated_at, now + delta(self.retention)) {
                gone.push(entry.fingerprint());
            }
        }
        inner.tombstones.expire(now);
        inner.texts.sweep();
        shrink(&mut inner.entries);
        shrink(&mut inner.ended);
        gone
    }

    fn read(&self) -> RwLockReadGuard<'_, Inner> {
        self.inner.read()
    }

    fn write(&self) -> RwLockWriteGuard<'_, Inner> {
        self.inner.write()
    }
}

/// The entry with its last update, if it is resolved.
fn over_since(entry: Arc<Entry>, now: Time) -> Option<(Arc<Entry>, Time)> {
    let updated_at = {
        let alert = entry.lock();
        alert.resolved_at(now).then_some(alert.updated_at)
    }?;
    Some((entry, updated_at))
}

impl Inner {
    /// Prefetches what a refresh of these alerts reads.
    fn prefetch(&self, batch: &[Posted<'_>]) {
        let known = batch.iter().filter_map(|posted| self.entries.get(&posted.fingerprint));
        let entries: Vec<&Entry> = known.map(|entry| &**entry).collect();
        prefetch(entries.iter().copied());
        prefetch_annotations(entries.into_iter());
    }

    /// The post ends the alert by this machine's clock, but not by the slower one of a peer that this node follows. Either
    /// may be right, so the alert runs until the posted end and no longer.
    fn allow_earlier_end(&self, posted: &Posted<'_>) {
        if let Some(entry) = self.entries.get(&posted.fingerprint) {
            let mut alert = entry.lock();
            alert.timeout |= alert.ends_at.is_some_and(|end| end - posted.ends_at > clock::TOLERANCE);
        }
    }

    /// Applies a post that may have waited since `stopped_at`.
    fn put_late(&mut self, posted: &Posted<'_>, stopped_at: Time, now: Time, outcome: &mut PutOutcome) {
        let known = self.entries.get(&posted.fingerprint).map(|entry| entry.alert());
        match late_posts::classify(posted, known.as_ref(), stopped_at, now) {
            Late::Old => outcome.refreshed += 1,
            Late::End(at) => self.put(posted, at, outcome),
            Late::Fires { updated_at } => {
                let changes = outcome.changes.len();
                self.put(posted, stopped_at, outcome);
                let Some(entry) = self.entries.get(&posted.fingerprint) else { return };
                let mut alert = entry.lock();
                // A flush may have seen it expired since the pause, and taken it out of its group.
                if known.is_some_and(|known| known.resolved_at(now)) && !alert.resolved_at(now) {
                    outcome.refreshed -= usize::from(outcome.changes.len() == changes);
                    outcome.changes.truncate(changes);
                    outcome.changes.push((Arc::clone(entry), Change::Refired));
                }
                if !alert.explicit {
                    alert.updated_at = updated_at;
                }
                // Later posts may have been lost, and one that has run out may have been a resolution.
                let until = grace_until(&alert, now);
                if alert.has_expired(now)
                    || (alert.has_expired(until) && now - stopped_at > delta(crate::pauses::LOSES_POSTS))
                {
                    entry.begin_grace(until, false);
                }
            }
        }
    }

    fn put(&mut self, posted: &Posted<'_>, now: Time, outcome: &mut PutOutcome) {
        if !self.limiter.admits(posted, &self.entries, now) {
            outcome.limited.push(posted.name().into());
            return;
        }
        let Some(entry) = self.entries.get(&posted.fingerprint) else {
            let period = self.tombstones.period_for(posted.fingerprint, posted.ends_at > now);
            let alert = accept(posted, period, now, &mut self.texts);
            let entry = Arc::new(Entry::with_fingerprint(posted.fingerprint, alert));
            self.entries.insert(posted.fingerprint, Arc::clone(&entry));
            if let Some(ended) = Ended::of(posted, now) {
                self.ended.insert(posted.fingerprint, ended);
            }
            outcome.changes.push((entry, Change::New));
            return;
        };
        match refresh(entry, &mut self.ended, &mut self.texts, posted, now) {
            Change::Refreshed => outcome.refreshed += 1,
            change => outcome.changes.push((Arc::clone(entry), change)),
        }
    }

    fn insert(&mut self, alert: &Alert, now: Time) -> Option<(Arc<Entry>, Change)> {
        let Some(entry) = self.entries.get(&alert.fingerprint()) else {
            let mut alert = self.shared(alert);
            if let Some(end) = self.tombstones.end_of(&alert) {
                alert.end_at(end);
            }
            let entry = Arc::new(Entry::new(alert));
            self.limiter.count(&entry);
            self.entries.insert(entry.fingerprint(), Arc::clone(&entry));
            return Some((entry, Change::New));
        };
        let mut held = entry.lock();
        let merged = merge_across_periods(&held, alert);
        if merged == *held {
            return None;
        }
        let change = change_between(&held, &merged, now);
        *held = merged;
        drop(held);
        Some((Arc::clone(entry), confirmed(entry, change, alert.resolved_at(now))))
    }

    /// A copy with interned texts.
    fn shared(&mut self, alert: &Alert) -> Alert {
        Alert {
            labels: self.texts.share_names(&alert.labels),
            annotations: self.texts.share_names(&alert.annotations),
            generator_url: self.texts.share(&alert.generator_url),
            ..alert.clone()
        }
    }

    /// Removes the alert, unless it was updated since `updated_at`.
    fn forget(&mut self, entry: &Arc<Entry>, updated_at: Time, remember_until: Time) -> bool {
        let fingerprint = entry.fingerprint();
        let ours = self.entries.get(&fingerprint).is_some_and(|held| Arc::ptr_eq(held, entry));
        let last = {
            let alert = entry.lock();
            (alert.updated_at == updated_at).then(|| (alert.period, alert.ends_at.filter(|_| alert.explicit)))
        };
        let (true, Some((period, ended))) = (ours, last) else { return false };
        self.entries.remove(&fingerprint);
        self.ended.remove(&fingerprint);
        self.limiter.forget(entry);
        self.tombstones.insert(fingerprint, period, ended, remember_until);
        true
    }
}

/// Applies a post to a known alert.
fn refresh(
    entry: &Entry,
    ends: &mut FingerprintMap<Ended>,
    texts: &mut Interner,
    posted: &Posted<'_>,
    now: Time,
) -> Change {
    let now = effective_time(entry, posted, now);
    if ends.get(&posted.fingerprint).is_some_and(|ended| ended.is_repeated_by(posted, now)) {
        let mut alert = entry.lock();
        let Some(ran_out) = alert.ends_at.filter(|end| !alert.explicit && *end <= now) else {
            return Change::Refreshed;
        };
        // The other sender has stopped posting, so the repeated resolution counts.
        alert.end_at(ran_out);
        return Change::Resolved;
    }
    let (change, period_began, is_ended) = {
        let mut alert = entry.lock();
        let period = alert.period;
        // The sender says that it has fired all along, and posts were missed. What is posted only once is another event.
        let goes_on = now < posted.ends_at
            && alert.has_expired(now)
            && (alert.updated_at > alert.accepted_at || entry.grace_until().is_some())
            && alert.ends_at.is_some_and(|end| posted.starts_at < end);
        if goes_on {
            alert.ends_at = Some(posted.ends_at);
        }
        let change = absorb(&mut alert, posted, now, texts);
        (if goes_on { Change::Refired } else { change }, alert.period != period, alert.explicit)
    };
    // A resolution that was ignored as outdated is not remembered.
    if let Some(ended) = Ended::of(posted, now).filter(|_| is_ended) {
        ends.insert(posted.fingerprint, ended);
    } else if period_began && let Some(ended) = ends.get_mut(&posted.fingerprint) {
        ended.refired_by = Some(posted.starts_at);
    }
    confirmed(entry, change, posted.ends_at <= now)
}

/// Turns the change into [`Change::Confirmed`] if it is the first firing report of an unconfirmed alert.
fn confirmed(entry: &Entry, change: Change, is_over: bool) -> Change {
    let is_first = !is_over && entry.confirm();
    match change {
        Change::Refreshed | Change::Extended | Change::Changed if is_first => {
            Change::Confirmed { is_news: change.is_news() }
        }
        _ => change,
    }
}

/// Frees memory after many removals.
fn shrink<T>(map: &mut FingerprintMap<T>) {
    if map.capacity() > 4 * map.len().max(64) {
        map.shrink_to(2 * map.len());
    }
}

impl Ended {
    /// The resolution that `posted` is, if it is one.
    fn of(posted: &Posted<'_>, now: Time) -> Option<Self> {
        let over = posted.ends_at <= now;
        over.then_some(Ended { starts_at: posted.starts_at, ends_at: posted.ends_at, refired_by: None })
    }

    /// The same resolution again, although a sender with another start has opened a new period since.
    fn is_repeated_by(&self, posted: &Posted<'_>, now: Time) -> bool {
        posted.ends_at <= now
            && now - posted.ends_at < END_REPEATED_FOR
            && posted.ends_at == self.ends_at
            && posted.starts_at == self.starts_at
            && self.refired_by.is_some_and(|start| start != posted.starts_at)
    }
}

#[cfg(test)]
mod tests;
