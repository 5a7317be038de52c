//! The aggregation groups that exist, and their flush timers.

use std::{
    collections::HashMap,
    mem,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
};

use parking_lot::Mutex;
use tokio::time::Instant;

use super::{
    finished::Finished,
    group::{Group, GroupState},
    members::AlertState,
    timers::{Timer, Timers},
};
use crate::{
    alert::Fingerprint,
    base::{
        clock::{Clock, Time, delta},
        metrics::Metrics,
        shrink::shrink,
    },
    pipeline::{parts::DispatcherParts, routing::tree::RouteIndex},
};

/// Identifies a group by the index of its route and the fingerprint of its group labels.
pub(crate) type GroupId = (RouteIndex, Fingerprint);

/// The estimated memory of one group with its timer, without its alerts.
const GROUP_BYTES: usize = 1024;
/// What a group takes for each integration: its entry in the notification log, and the state of a delivery.
const INTEGRATION_BYTES: usize = 1024;

pub(crate) struct Groups {
    clock: Clock,
    metrics: Arc<Metrics>,
    timers: Arc<Timers>,
    start_at: Instant,
    by_id: Mutex<HashMap<GroupId, Arc<Group>>>,
    /// The estimated memory of the groups in `by_id`.
    bytes: AtomicUsize,
    pub finished: Finished,
}

impl Groups {
    pub fn new(parts: &DispatcherParts, timers: Arc<Timers>) -> Self {
        Groups {
            clock: parts.clock.clone(),
            metrics: parts.metrics.clone(),
            timers,
            start_at: parts.start_at,
            by_id: Mutex::default(),
            bytes: AtomicUsize::new(0),
            finished: Finished::default(),
        }
    }

    pub fn get(&self, id: GroupId) -> Option<Arc<Group>> {
        self.by_id.lock().get(&id).cloned()
    }

    /// Returns all groups, in no particular order.
    pub fn all(&self) -> Vec<Arc<Group>> {
        self.by_id.lock().values().cloned().collect()
    }

    pub fn bytes(&self) -> usize {
        self.bytes.load(Relaxed)
    }

    /// Adds `group`. Returns `false`, and changes nothing, if a group with this `id` exists already.
    pub fn insert(&self, id: GroupId, group: &Arc<Group>, state: &GroupState) -> bool {
        let mut by_id = self.by_id.lock();
        if by_id.contains_key(&id) {
            return false;
        }

        by_id.insert(id, group.clone());
        self.bytes.fetch_add(bytes_of(state), Relaxed);
        self.set_gauge(by_id.len());
        true
    }

    pub fn remove(&self, group: &Arc<Group>, state: &mut GroupState) {
        state.removed = true;

        let id = (state.route.index, group.fingerprint);
        let mut by_id = self.by_id.lock();
        if by_id.get(&id).is_some_and(|known| Arc::ptr_eq(known, group)) {
            by_id.remove(&id);
            self.bytes.fetch_sub(bytes_of(state), Relaxed);
        }
        self.set_gauge(by_id.len());
    }

    /// Re-indexes the groups at a reload, and returns those that remain. `update` gives a group its new route, or
    /// returns `false` to have the group removed.
    pub fn reroute(&self, mut update: impl FnMut(&Arc<Group>, &mut GroupState) -> bool) -> Vec<Arc<Group>> {
        let mut groups: Vec<Arc<Group>> = mem::take(&mut *self.by_id.lock()).into_values().collect();
        groups.retain(|group| {
            let mut state = group.lock();
            self.bytes.fetch_sub(bytes_of(&state), Relaxed);
            let stays = !state.removed && update(group, &mut state);
            state.removed = !stays;
            if stays && self.by_id.lock().insert((state.route.index, group.fingerprint), group.clone()).is_none() {
                self.bytes.fetch_add(bytes_of(&state), Relaxed);
            }
            stays
        });

        self.set_gauge(self.by_id.lock().len());
        groups
    }

    /// Sets the timer for the group's next flush, or for the end of `--dispatch.start-delay` if that is later.
    pub fn set_timer(&self, group: &Arc<Group>, state: &mut GroupState) {
        let next = state.schedule.next();
        state.timer_at = self.clock.instant_of(next);
        if state.timer_at < self.start_at {
            state.timer_at = self.start_at;
            let delay_ends = self.clock.now() + delta(self.start_at - self.clock.monotonic());
            state.schedule.move_to(next.max(delay_ends));
        }

        self.timers.set(state.timer_at, Timer::Flush(group.clone()));
    }

    /// Frees the unused capacity of the table of groups, which an alert storm may have left very large.
    pub fn shrink(&self) {
        shrink!(*self.by_id.lock());
    }

    /// Updates the gauge `alertmanager_alerts`. Does nothing until `--dispatch.start-delay` is over.
    pub fn count_alerts(&self) {
        if self.clock.monotonic() < self.start_at {
            return;
        }

        let now = self.clock.now();
        if self.metrics.options().group_key {
            self.count_by_group(now);
        } else {
            self.count_by_state(now);
        }
    }

    fn count_by_group(&self, now: Time) {
        self.metrics.alerts.reset();
        for group in self.all() {
            let counts = count(group.lock().members.iter().filter(|m| !m.entry.resolved_at(now)).map(|m| m.state));
            for (state, count) in counts {
                self.metrics.alerts.with_label_values(&[&*group.key, state]).set(count);
            }
        }
    }

    fn count_by_state(&self, now: Time) {
        // An alert may be in several groups. It is counted once, with the greatest of its states.
        let mut by_alert: HashMap<Fingerprint, AlertState> = HashMap::new();
        for group in self.all() {
            for member in group.lock().members.iter().filter(|m| !m.entry.resolved_at(now)) {
                let known = by_alert.entry(member.entry.fingerprint()).or_insert(member.state);
                *known = (*known).max(member.state);
            }
        }

        for (state, count) in count(by_alert.into_values()) {
            self.metrics.alerts.with_label_values(&[state]).set(count);
        }
    }

    fn set_gauge(&self, groups: usize) {
        self.metrics.dispatcher_aggregation_groups.set(i64::try_from(groups).unwrap_or(i64::MAX));
    }
}

fn bytes_of(state: &GroupState) -> usize {
    GROUP_BYTES + INTEGRATION_BYTES * state.route.integrations.len().max(1)
}

fn count(states: impl Iterator<Item = AlertState>) -> [(&'static str, i64); 3] {
    let mut counts = [("unprocessed", 0), ("active", 0), ("suppressed", 0)];
    for state in states {
        counts[state as usize].1 += 1;
    }
    counts
}
