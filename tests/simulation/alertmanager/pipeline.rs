//! Alertmanager's pipeline: copy the group, settle, drop muted alerts, wait by position, compare with the last log entry,
//! send until the flush's time is over, log.

use std::{collections::BTreeMap, sync::Arc};

use futures_util::future::join_all;
use tokio::{
    task::AbortHandle,
    time::{sleep, timeout},
};

use super::{Alert, Alertmanager, Luck, Message, State, records::Entry};
use crate::{
    process::Wall,
    receiver::duration,
    routing::{Config, Route},
    scenario::{Ms, SECOND},
};

const FLUSH_TIME_MIN: Ms = 10 * SECOND;
const BACK_OFF_FIRST: Ms = 500;
const BACK_OFF_MAX: Ms = 60 * SECOND;

/// The route's place and the group key.
pub type GroupId = (Vec<usize>, Arc<str>);

/// Dropping it cancels its flush.
pub struct Group {
    alerts: BTreeMap<u64, Alert>,
    task: AbortHandle,
}

impl Drop for Group {
    fn drop(&mut self) {
        self.task.abort();
    }
}

struct Flush<'a> {
    config: &'a Arc<Config>,
    route: &'a Route,
    group_key: &'a Arc<str>,
    at: Wall,
}

impl Alertmanager {
    pub(super) fn route(self: &Arc<Self>, state: &mut State, alert: &Alert) {
        let config = Arc::clone(&state.config);
        for taken in config.routes_of(&alert.labels) {
            let group = state.groups.entry((taken.place, taken.group_key)).or_insert_with_key(|id| {
                let is_old = alert.starts_at + taken.route.group_wait.cast_signed() < self.now();
                let wait = if is_old { 0 } else { taken.route.group_wait };
                let run = Arc::clone(self).run_group(id.clone(), Arc::clone(&config), taken.route.clone(), wait);
                Group { alerts: BTreeMap::new(), task: tokio::spawn(run).abort_handle() }
            });
            group.alerts.insert(alert.hash, alert.clone());
        }
    }

    async fn run_group(self: Arc<Self>, id: GroupId, config: Arc<Config>, route: Route, wait: Ms) {
        let (lag, mut shift, interval) = match self.setup.luck {
            Luck::Usual | Luck::Drifting(_) => (0, 0, route.group_interval),
            Luck::Shifted { lag, percent } => (lag, route.group_interval * percent / 100, route.group_interval),
            Luck::EveryPhase => (0, 0, SECOND),
        };
        let drift =
            || if let Luck::Drifting(most) = self.setup.luck { self.state.lock().rng.between(0, most) } else { 0 };
        sleep(duration(wait + lag + drift())).await;
        loop {
            let next = sleep(duration(interval + std::mem::take(&mut shift) + drift()));
            let flush = Flush { config: &config, route: &route, group_key: &id.1, at: self.now() };
            let batch: Vec<Alert> = self.state.lock().groups[&id].alerts.values().cloned().collect();
            let limit = route.group_interval.max(FLUSH_TIME_MIN) + self.wait();
            if timeout(duration(limit), self.flush(&flush, &batch)).await == Ok(true) {
                let groups = &mut self.state.lock().groups;
                let alerts = &mut groups.get_mut(&id).expect("its task ends with it").alerts;
                for resolved in batch.iter().filter(|alert| alert.ends_at <= flush.at) {
                    if alerts[&resolved.hash].version == resolved.version {
                        alerts.remove(&resolved.hash);
                    }
                }
                if alerts.is_empty() {
                    groups.remove(&id);
                    return;
                }
            }
            next.await;
        }
    }

    /// Returns whether all integrations succeeded.
    async fn flush(&self, flush: &Flush<'_>, batch: &[Alert]) -> bool {
        drop(self.is_settled.subscribe().wait_for(|is_settled| *is_settled).await);
        let is_muted = |alert: &Alert| {
            let (state, now) = (self.state.lock(), self.now());
            flush.route.is_muted(flush.at)
                || state.alerts.inhibit(&alert.labels, &flush.config.inhibit, now)
                || state.records.is_silenced(&alert.labels, now)
        };
        let batch: Vec<&Alert> = batch.iter().filter(|alert| !is_muted(alert)).collect();
        let integrations = 0..flush.config.receivers[&flush.route.receiver].len();
        if batch.is_empty() || integrations.is_empty() {
            return true;
        }
        sleep(duration(self.wait())).await;
        !join_all(integrations.map(|index| self.notify(flush, index, &batch))).await.contains(&false)
    }

    async fn notify(&self, flush: &Flush<'_>, index: usize, batch: &[&Alert]) -> bool {
        let Route { receiver, repeat_interval, .. } = flush.route;
        let send_resolved = flush.config.receivers[receiver][index].send_resolved;
        let mut entry = Entry::new(flush.group_key, receiver, index);
        for alert in batch {
            (if alert.ends_at > flush.at { &mut entry.firing } else { &mut entry.resolved }).push(alert.hash);
        }
        let repeat_before = flush.at - repeat_interval.cast_signed();
        let reason = reason(self.state.lock().records.entry(&entry), &entry, send_resolved, repeat_before);
        let Some(reason) = reason else { return true };
        let statuses = batch.iter().map(|alert| ((*alert).clone(), alert.ends_at > flush.at));
        let alerts: Vec<(Alert, bool)> = statuses.filter(|(_, fires)| *fires || send_resolved).collect();
        let message = || Message {
            config: Arc::clone(flush.config),
            receiver: receiver.clone(),
            index,
            group_key: Arc::clone(flush.group_key),
            reason,
            alerts: alerts.clone(),
            flushed_at: flush.at,
        };
        if !alerts.is_empty() && !self.retry(message).await {
            return false;
        }
        let (now, kept) = (self.now(), self.setup.timers.retention.min(2 * repeat_interval));
        self.state.lock().merge(&entry.logged(now, now + kept.cast_signed()), now);
        self.wake.notify_one();
        true
    }

    /// Sends until the receiver accepts or refuses for good. The back-off counts from the start of an attempt.
    async fn retry(&self, message: impl Fn() -> Message) -> bool {
        let mut back_off = BACK_OFF_FIRST;
        loop {
            let next = sleep(duration(self.state.lock().rng.between(back_off / 2, back_off * 3 / 2)));
            match (self.setup.send)(message()).await {
                Ok(()) => return true,
                Err(refusal) if !refusal.retry => return false,
                Err(_) => next.await,
            }
            back_off = (back_off * 3 / 2).min(BACK_OFF_MAX);
        }
    }
}

fn reason(logged: Option<&Entry>, batch: &Entry, send_resolved: bool, repeat_before: Wall) -> Option<&'static str> {
    let Some(logged) = logged else { return (!batch.firing.is_empty()).then_some("Alertmanager: no entry") };
    if batch.firing.iter().any(|hash| !logged.firing.contains(hash)) {
        Some("Alertmanager: new alerts")
    } else if batch.firing.is_empty() {
        (!logged.firing.is_empty()).then_some("Alertmanager: all resolved")
    } else if send_resolved && batch.resolved.iter().any(|hash| !logged.resolved.contains(hash)) {
        Some("Alertmanager: some resolved")
    } else {
        logged.is_older_than(repeat_before).then_some("Alertmanager: repeat")
    }
}
