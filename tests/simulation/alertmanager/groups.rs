//! Alertmanager's groups. A posted alert joins one group for each route that takes it. Each group has a task that
//! flushes it after `group_wait`, and then at each `group_interval`, until no alert is left.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    pin::pin,
    sync::Arc,
};

use tokio::{
    task::AbortHandle,
    time::{sleep, timeout},
};

use super::{
    Alert, Alertmanager,
    Difference::{NewFiring, ResolvedAfterMute, StartsOver},
    Luck, State,
    flush::{Batch, Flush},
};
use crate::{
    process::Wall,
    receiver::duration,
    routing::{Config, Route},
    scenario::{Ms, SECOND},
};

const FLUSH_TIME_MIN: Ms = 10 * SECOND;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct GroupId {
    /// The route's place in the tree.
    place: Vec<usize>,
    pub key: Arc<str>,
}

/// Dropping it cancels its flush.
pub struct Group {
    pub alerts: BTreeMap<u64, Alert>,
    /// Those of them that only [`ResolvedAfterMute`] keeps.
    kept: BTreeSet<u64>,
    /// For [`StartsOver`]: the last flush found all alerts resolved, and none has fired since.
    is_over: bool,
    /// Some integration has finished the last flush.
    pub is_done_for_some: bool,
    route: Route,
    flushed_at: Option<Wall>,
    reloaded_at: Option<Wall>,
    next_flush: Wall,
    task: AbortHandle,
    /// For [`StartsOver`]: the group before this one, whose retries go on until this one's first flush.
    predecessor: Option<Box<Group>>,
}

impl Drop for Group {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Alertmanager {
    /// Puts the alert into its groups, and starts those that do not run.
    pub(super) fn route(self: &Arc<Self>, state: &mut State, alert: &Alert) {
        let config = Arc::clone(&state.config);
        for taken in config.routes_of(&alert.labels) {
            let id = GroupId { place: taken.place, key: taken.group_key };
            let fires = alert.ends_at > self.now();
            if state.groups.get(&id).is_none_or(|group| self.is_replaced(group, fires)) {
                self.start_group(state, &id, taken.route, alert);
            }

            let group = state.groups.get_mut(&id).expect("it was made");
            if fires {
                group.is_over = false;
            }
            group.kept.remove(&alert.hash);
            group.alerts.insert(alert.hash, alert.clone());
        }
    }

    /// Whether the next alert begins a new group in the place of this one.
    fn is_replaced(&self, group: &Group, alert_fires: bool) -> bool {
        let has_only_kept_alerts = group.kept.len() == group.alerts.len();
        let starts_over = self.differences.has(StartsOver) && alert_fires && group.is_over && group.is_done_for_some;
        has_only_kept_alerts || starts_over
    }

    /// The new group takes over the alerts of the one that it replaces.
    fn start_group(self: &Arc<Self>, state: &mut State, id: &GroupId, route: &Route, first: &Alert) {
        let wait = if self.is_older_than_group_wait(first, route) { 0 } else { route.group_wait };
        let run = Arc::clone(self).run_group(id.clone(), Arc::clone(&state.config), route.clone(), wait, None);
        let task = tokio::spawn(run).abort_handle();

        let replaced = state.groups.remove(id).map(Box::new);
        let group = Group {
            alerts: replaced.as_ref().map(|old| old.alerts.clone()).unwrap_or_default(),
            kept: replaced.as_ref().map(|old| old.kept.clone()).unwrap_or_default(),
            is_over: false,
            is_done_for_some: false,
            route: route.clone(),
            flushed_at: None,
            reloaded_at: None,
            next_flush: self.now() + wait.cast_signed(),
            task,
            predecessor: if self.differences.has(StartsOver) { replaced } else { None },
        };
        state.groups.insert(id.clone(), group);
    }

    fn is_older_than_group_wait(&self, alert: &Alert, route: &Route) -> bool {
        alert.starts_at + route.group_wait.cast_signed() < self.now()
    }

    /// After a reload that keeps the timers: a group that is past its `group_wait` gets one extra flush. As after
    /// any reload, an alert that is older than `group_wait` ends the wait. Within `group_wait` of the previous reload,
    /// the extra flush waits until each alert is that old.
    pub(super) fn resume_groups(self: &Arc<Self>, state: &mut State) {
        for (id, group) in &mut state.groups {
            let route = &group.route;
            let was_flushed = group.flushed_at.is_some();
            let ends_wait = |alert: &Alert| alert.ends_at > self.now() && self.is_older_than_group_wait(alert, route);
            let group_wait = route.group_wait.cast_signed();
            let follows_reload = group.reloaded_at.replace(self.now()).is_some_and(|at| self.now() - at < group_wait);

            let flush_at = if was_flushed && follows_reload {
                let young = group.alerts.values().filter(|alert| !self.is_older_than_group_wait(alert, route));
                young.map(|alert| alert.came_at + group_wait).fold(self.now(), Wall::max).min(group.next_flush)
            } else if was_flushed || group.alerts.values().any(ends_wait) {
                self.now()
            } else {
                group.next_flush
            };
            let wait = (flush_at - self.now()).max(0).cast_unsigned();
            let is_extra = was_flushed && (wait == 0 || flush_at < group.next_flush);
            let tick = is_extra.then(|| group.next_flush - route.group_interval.cast_signed());

            let run = Arc::clone(self).run_group(id.clone(), Arc::clone(&state.config), route.clone(), wait, tick);
            let old_task = mem::replace(&mut group.task, tokio::spawn(run).abort_handle());
            old_task.abort();
        }
    }

    /// The last flush, and the next one of each group, as far as they notify anybody.
    pub fn flush_times(&self) -> Vec<Wall> {
        let state = self.state.lock();
        let groups = state.groups.values().filter(|group| !state.config.receivers[&group.route.receiver].is_empty());
        groups.map(|group| group.next_flush).chain(state.flushed_at).collect()
    }

    /// [`NewFiring`] has to know a firing for as long as a group has it.
    pub(super) fn collect_alerts(&self) {
        let State { alerts, groups, .. } = &mut *self.state.lock();
        alerts.collect(self.now(), |alert| {
            self.differences.has(NewFiring) && groups.values().any(|group| group.alerts.contains_key(&alert))
        });
    }

    /// Whether a group has an alert that has expired.
    pub fn has_expired_alert(&self) -> bool {
        let state = self.state.lock();
        let mut alerts = state.groups.values().flat_map(|group| group.alerts.values());
        alerts.any(|alert| alert.has_expired(self.now()))
    }

    /// The task of a group. After a reload, `tick` says when the timer of the task before it last fired.
    async fn run_group(
        self: Arc<Self>,
        id: GroupId,
        config: Arc<Config>,
        route: Route,
        wait: Ms,
        mut tick: Option<Wall>,
    ) {
        let Rhythm { lag, mut shift, interval } = Rhythm::of(self.setup.luck, route.group_interval);
        sleep(duration(wait + lag + self.draw_drift())).await;

        loop {
            let at = self.now();
            let flush = Flush { config: &config, route: &route, id: &id, at, tick: tick.take().unwrap_or(at) };
            let spent = (at - flush.tick).cast_unsigned();
            let next_tick = sleep(duration(interval.saturating_sub(spent) + shift + self.draw_drift()));
            shift = 0;

            let batch = self.begin(&flush);
            let limit = route.group_interval.max(FLUSH_TIME_MIN).saturating_sub(spent) + self.wait();
            if self.flush_within(limit, &flush, &batch).await {
                let lives_on = self.sweep(&flush, &batch);
                if !lives_on {
                    return;
                }
            }

            next_tick.await;
            if self.has_started_over(&flush) {
                return;
            }
        }
    }

    fn draw_drift(&self) -> Ms {
        match self.setup.luck {
            Luck::Drifting(most) => self.state.lock().rng.between(0, most),
            _ => 0,
        }
    }

    /// Returns whether all integrations have succeeded in time, and the group is still the same.
    async fn flush_within(&self, limit: Ms, flush: &Flush<'_>, batch: &Batch) -> bool {
        let mut flushing = pin!(self.flush(flush, batch));
        let outcome = timeout(duration(limit), &mut flushing).await;
        if !self.has_started_over(flush) {
            return outcome == Ok(true);
        }

        if outcome.is_err() {
            flushing.await;
        }
        false
    }

    /// Whether a new group, which is still in its `group_wait`, has replaced that of the flush.
    pub(super) fn has_started_over(&self, flush: &Flush<'_>) -> bool {
        self.state.lock().groups[flush.id].flushed_at.is_none()
    }

    /// The alerts of the group at this moment.
    pub(super) fn batch(&self, id: &GroupId) -> Batch {
        let state = self.state.lock();
        let alerts = state.groups[id].alerts.values();
        alerts.map(|alert| (alert.clone(), alert.ends_at > self.now())).collect()
    }

    /// Notes that the flush has begun, and returns its alerts.
    fn begin(&self, flush: &Flush<'_>) -> Batch {
        let batch = self.batch(flush.id);
        let state = &mut *self.state.lock();

        let group = state.groups.get_mut(flush.id).expect("its task ends with it");
        group.flushed_at = Some(flush.at);
        group.next_flush = flush.tick + flush.route.group_interval.cast_signed();
        group.is_over = batch.iter().all(|(_, fires)| !fires);
        group.is_done_for_some = false;
        group.predecessor = None;

        for (alert, _) in &batch {
            state.last_flushes.insert(Arc::clone(&alert.labels), flush.at);
        }

        for index in flush.integrations() {
            state.flushed_at = Some(flush.at);
            let ended = batch.iter().filter(|(_, fires)| !fires).map(|(alert, _)| (alert.hash, flush.at));
            state.notified_mut(flush, index).ended.extend(ended);
        }
        batch
    }

    /// Removes the resolved alerts of a flush that has succeeded. Returns whether the group lives on.
    fn sweep(&self, flush: &Flush<'_>, batch: &Batch) -> bool {
        let State { groups, notified, .. } = &mut *self.state.lock();
        let group = groups.get_mut(flush.id).expect("its task ends with it");

        for (alert, fires) in batch {
            if *fires || group.alerts[&alert.hash].version != alert.version {
                continue;
            }

            let awaits_end = |index| flush.sends_resolved(index) && notified[&flush.destination(index)].is_open(alert);
            if self.differences.has(ResolvedAfterMute) && flush.integrations().any(awaits_end) {
                group.kept.insert(alert.hash);
                continue;
            }

            group.kept.remove(&alert.hash);
            group.alerts.remove(&alert.hash);
            for (destination, notified) in notified.iter_mut() {
                if destination.group == *flush.id {
                    notified.swept.insert(alert.hash, flush.at);
                }
            }
        }

        let lives_on = !group.alerts.is_empty();
        if !lives_on {
            groups.remove(flush.id);
        }
        lives_on
    }
}

/// What [`Luck`] makes of a group's timer.
struct Rhythm {
    /// The first flush is later by this much.
    lag: Ms,
    /// The first interval is longer by this much.
    shift: Ms,
    interval: Ms,
}

impl Rhythm {
    fn of(luck: Luck, interval: Ms) -> Self {
        match luck {
            Luck::Usual | Luck::Drifting(_) => Rhythm { lag: 0, shift: 0, interval },
            Luck::Shifted { lag, percent } => Rhythm { lag, shift: interval * percent / 100, interval },
            Luck::EveryPhase => Rhythm { lag: 0, shift: 0, interval: SECOND },
        }
    }
}
