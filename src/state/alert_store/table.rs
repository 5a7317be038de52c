//! The alerts by fingerprint, with what is counted and remembered about them. The caller holds the store's lock.

use std::{collections::HashMap, sync::Arc};

use chrono::TimeDelta;

use super::{
    AlertsConfig, PutOutcome,
    absence::grace_until,
    budget::{self, Admission, Budget, NameId, Newcomer},
    forgotten::Tombstones,
    late_posts::{self, Late},
    limit::Limiter,
};
use crate::{
    alert::{
        Alert, Change, END_REPEATED_FOR, Entry, Fingerprint, FingerprintMap, Interner, Posted, absorb, accept,
        change_between, effective_time, is_one_post, merge_into_own, prefetch, prefetch_annotations,
    },
    base::{
        clock::{self, Time, delta},
        shrink::shrink,
    },
};

/// For so long after an alert found no room, resolved ones are collected early.
const CROWDED_FOR: TimeDelta = TimeDelta::hours(1);

#[derive(Debug)]
pub(super) struct Table {
    pub entries: FingerprintMap<Arc<Entry>>,
    /// The last explicit resolution of each alert, to recognize repetitions.
    ended: FingerprintMap<Ended>,
    limiter: Limiter,
    tombstones: Tombstones,
    texts: Interner,
    pub budget: Budget,
    /// Alerts that have given way, and that the other parts of the node still hold.
    pub evicted: Vec<Arc<Entry>>,
    /// When an alert last found no room.
    pub full_at: Option<Time>,
    /// When one last found little. The peers of a full node get only what fits there.
    crowded_at: Option<Time>,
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

impl Table {
    pub fn new(config: AlertsConfig) -> Self {
        Table {
            entries: FingerprintMap::default(),
            ended: FingerprintMap::default(),
            limiter: Limiter::new(config.per_alertname_limit),
            tombstones: Tombstones::within(config.memory_max),
            texts: Interner::default(),
            budget: Budget::new(config.memory_max),
            evicted: Vec::new(),
            full_at: None,
            crowded_at: None,
        }
    }

    /// Prefetches what a refresh of these alerts reads.
    pub fn prefetch(&self, batch: &[Posted<'_>]) {
        let known = batch.iter().filter_map(|posted| self.entries.get(&posted.fingerprint));
        let entries: Vec<&Entry> = known.map(|entry| &**entry).collect();
        prefetch(entries.iter().copied());
        prefetch_annotations(entries.into_iter());
    }

    /// The post ends the alert by this machine's clock, but not by the slower one of a peer that this node follows. Either
    /// may be right, so the alert runs until the posted end and no longer.
    pub fn allow_earlier_end(&self, posted: &Posted<'_>) {
        if let Some(entry) = self.entries.get(&posted.fingerprint) {
            let mut alert = entry.lock();
            alert.timeout |= alert.ends_at.is_some_and(|end| end - posted.ends_at > clock::TOLERANCE);
        }
    }

    /// Applies a post that may have waited since `stopped_at`.
    pub fn put_late(&mut self, posted: &Posted<'_>, stopped_at: Time, now: Time, outcome: &mut PutOutcome) {
        let known = self.entries.get(&posted.fingerprint).map(|entry| entry.alert());
        match late_posts::classify(posted, known.as_ref(), stopped_at, now) {
            Late::Old => outcome.refreshed += 1,
            Late::End(at) | Late::Anew(at) => self.put(posted, at, outcome),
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
                    || (alert.has_expired(until) && now - stopped_at > delta(crate::base::pauses::LOSES_POSTS))
                {
                    entry.begin_grace(until, false);
                }
            }
        }
    }

    pub fn put(&mut self, posted: &Posted<'_>, now: Time, outcome: &mut PutOutcome) {
        if !self.limiter.admits(posted, &self.entries, now) {
            outcome.limited.push(posted.name().into());
            return;
        }
        let Some(entry) = self.entries.get(&posted.fingerprint) else {
            let fires = posted.ends_at > now;
            if !self.make_room(Newcomer::posted(posted, fires), now) {
                self.limiter.forget(posted.name(), posted.fingerprint);
                // The end of an unknown alert changes nothing.
                outcome.refused += usize::from(fires);
                return;
            }
            let period = self.tombstones.period_for(posted.fingerprint, fires);
            let alert = accept(posted, period, now, &mut self.texts);
            let entry = Arc::new(Entry::with_fingerprint(posted.fingerprint, alert));
            self.add(&entry);
            if let Some(ended) = Ended::of(posted, now) {
                self.ended.insert(posted.fingerprint, ended);
            }
            outcome.changes.push((entry, Change::New));
            return;
        };
        match refresh(entry, &mut self.ended, &mut self.texts, posted, now) {
            Change::Refreshed => outcome.refreshed += 1,
            change => {
                reweigh(entry, &mut self.budget);
                outcome.changes.push((Arc::clone(entry), change));
            }
        }
    }

    /// Merges a peer's record.
    pub fn insert(&mut self, alert: &Alert, now: Time) -> Option<(Arc<Entry>, Change)> {
        // While room is short, what is over is collected early, and peers must not bring it back.
        let is_collected =
            alert.resolved_at(now) && self.is_crowded(now) && !self.entries.contains_key(&alert.fingerprint());
        if is_collected { None } else { self.restore(alert, now) }
    }

    /// Merges a record. `None` if nothing changed, or there is no room.
    pub fn restore(&mut self, alert: &Alert, now: Time) -> Option<(Arc<Entry>, Change)> {
        let Some(entry) = self.entries.get(&alert.fingerprint()) else {
            if !self.make_room(Newcomer::record(alert, !alert.explicit), now) {
                return None;
            }
            let mut alert = self.shared(alert);
            if let Some(end) = self.tombstones.end_of(&alert) {
                alert.end_at(end);
            }
            let entry = Arc::new(Entry::new(alert));
            self.limiter.count(&entry);
            self.add(&entry);
            return Some((entry, Change::New));
        };
        let mut held = entry.lock();
        let merged = merge_into_own(&held, alert, now);
        if merged == *held {
            return None;
        }
        let change = change_between(&held, &merged, now);
        *held = merged;
        drop(held);
        reweigh(entry, &mut self.budget);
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

    fn add(&mut self, entry: &Arc<Entry>) {
        entry.set_weight(budget::weight(&entry.lock()));
        self.budget.add(NameId::of(entry.name()), entry.fingerprint(), entry.weight());
        self.entries.insert(entry.fingerprint(), Arc::clone(entry));
    }

    /// Whether an alert has found little or no room within [`CROWDED_FOR`].
    pub fn is_crowded(&self, now: Time) -> bool {
        self.full_at.max(self.crowded_at).is_some_and(|at| (now - at).abs() < CROWDED_FOR)
    }

    /// Whether the alert may enter. Others give way if that is needed and fair.
    fn make_room(&mut self, new: Newcomer, now: Time) -> bool {
        if self.budget.is_nearly_full() {
            self.crowded_at = Some(now);
        }
        loop {
            match self.budget.admission(new) {
                Admission::Admit => return true,
                Admission::Evict(alert) => self.evict(alert, now),
                Admission::Refuse => {
                    self.full_at = Some(now);
                    return false;
                }
            }
        }
    }

    /// Removes the newest alert of its name. Its sender will post it again.
    pub fn evict(&mut self, fingerprint: Fingerprint, now: Time) {
        let Some(entry) = self.entries.remove(&fingerprint) else { return };
        self.ended.remove(&fingerprint);
        self.limiter.forget(entry.name(), fingerprint);
        self.budget.pop(NameId::of(entry.name()), entry.weight());
        self.evicted.push(entry);
        self.full_at = Some(now);
    }

    /// Removes these resolved alerts, except those that were updated since the time beside them. Returns which went.
    pub fn collect(&mut self, over: Vec<(Arc<Entry>, Time)>, now: Time, remember_until: Time) -> Vec<Fingerprint> {
        let (mut gone, mut freed) = (Vec::with_capacity(over.len()), HashMap::<NameId, usize>::new());
        for (entry, updated_at) in over {
            let fingerprint = entry.fingerprint();
            let alert = entry.lock();
            if alert.updated_at != updated_at
                || !self.entries.get(&fingerprint).is_some_and(|held| Arc::ptr_eq(held, &entry))
            {
                continue;
            }
            self.entries.remove(&fingerprint);
            self.ended.remove(&fingerprint);
            self.limiter.forget(entry.name(), fingerprint);
            self.tombstones.insert(fingerprint, alert.period, alert.ends_at.filter(|_| alert.explicit), remember_until);
            *freed.entry(NameId::of(entry.name())).or_default() += entry.weight();
            gone.push(fingerprint);
        }
        for (name, bytes) in freed {
            self.budget.retain(name, bytes, |alert| self.entries.contains_key(alert));
        }
        self.tombstones.expire(now);
        self.texts.sweep();
        shrink!(self.entries);
        shrink!(self.ended);
        gone
    }
}

/// Charges the budget for texts that have changed.
fn reweigh(entry: &Entry, budget: &mut Budget) {
    let (before, weight) = (entry.weight(), budget::weight(&entry.lock()));
    if weight != before {
        entry.set_weight(weight);
        budget.resize(NameId::of(entry.name()), before, entry.weight());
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
        // The sender says that it has fired all along, and posts were missed. What is posted only once is another event,
        // unless a grace period says that posts may be missing.
        let goes_on = now < posted.ends_at
            && alert.has_expired(now)
            && (!is_one_post(alert.accepted_at, alert.updated_at)
                || entry.grace_until().is_some_and(|until| now < until))
            && alert.ends_at.is_some_and(|end| posted.starts_at < end);
        if goes_on {
            alert.ends_at = Some(posted.ends_at);
        }
        let mut recurs = false;
        if entry.unconfirmed_until().is_some() {
            recurs = posted.start_given && alert.has_expired(now) && is_one_post(alert.accepted_at, alert.updated_at);
            // After a restart Alertmanager has no far end that could outlast this post's.
            alert.timeout |= alert.ends_at.is_some_and(|end| clock::is_after(end, posted.ends_at, END_REPEATED_FOR));
        }
        let change = match absorb(&mut alert, posted, now, texts) {
            _ if goes_on => Change::Refired,
            Change::Refired if recurs => Change::Recurred,
            change => change,
        };
        (change, alert.period != period, alert.explicit)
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
