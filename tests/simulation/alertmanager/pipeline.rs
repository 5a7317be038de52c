//! Alertmanager's pipeline: copy the group, settle, drop silenced alerts, wait by position, compare with the last log
//! entry, send, log.

use std::{collections::BTreeMap, sync::Arc};

use carillon::alert::Posted;
use futures_util::future::join_all;
use tokio::time::{sleep, sleep_until, timeout};
use xxhash_rust::xxh64::xxh64;

use super::{Alertmanager, records::Entry};
use crate::{
    node::wall,
    receiver::{Request, Status, duration},
    scenario::{Ms, SECOND},
    senders::PostedAlert,
};

const SETTLE: Ms = 10 * SECOND;

/// By the number of the alert.
pub type Group = BTreeMap<usize, Alert>;

#[derive(Clone, Copy)]
pub struct Alert {
    posted: PostedAlert,
    hash: u64,
    updated: Ms,
}

impl Alertmanager {
    pub fn ingest(self: &Arc<Self>, group: usize, posted: PostedAlert, post: &Posted<'_>) {
        let pairs = post.labels.iter().flat_map(|(name, value)| [name.as_bytes(), b"\xff", value.as_bytes(), b"\xff"]);
        let alert = Alert { posted, hash: xxh64(&pairs.collect::<Vec<_>>().concat(), 0), updated: self.now() };
        let mut state = self.state.lock();
        if !state.groups.contains_key(&group) {
            let wait = self.around.scenario.group_wait;
            let is_old = posted.starts_at + wait < self.now();
            tokio::spawn(Arc::clone(self).run_group(group, if is_old { 0 } else { wait }));
        }
        state.groups.entry(group).or_default().insert(posted.alert, alert);
    }

    async fn run_group(self: Arc<Self>, group: usize, wait: Ms) {
        let scenario = &self.around.scenario;
        sleep(duration(wait)).await;
        loop {
            let (now, next) = (self.now(), sleep(duration(scenario.group_interval)));
            let batch = self.state.lock().groups[&group].clone();
            let limit = scenario.group_interval + self.position() * scenario.peer_timeout();
            if timeout(duration(limit), self.flush(group, &batch, now)).await == Ok(true) {
                let groups = &mut self.state.lock().groups;
                let alerts = groups.get_mut(&group).expect("only this task removes it");
                alerts.retain(|number, alert| {
                    batch.get(number).is_none_or(|old| old.posted.ends_at > now || old.updated != alert.updated)
                });
                if alerts.is_empty() {
                    groups.remove(&group);
                    return;
                }
            }
            next.await;
        }
    }

    /// Returns whether all integrations succeeded.
    async fn flush(&self, group: usize, batch: &Group, tick: Ms) -> bool {
        sleep_until(self.started.0 + duration(SETTLE)).await;
        let is_muted = |alert: &Alert| self.is_silenced("number", &alert.posted.alert.to_string());
        let batch: Vec<Alert> = batch.values().copied().filter(|alert| !is_muted(alert)).collect();
        if batch.is_empty() {
            return true;
        }
        sleep(duration(self.position() * self.around.scenario.peer_timeout())).await;
        let integrations = 0..self.around.scenario.integrations;
        !join_all(integrations.map(|integration| self.notify(group, integration, &batch, tick))).await.contains(&false)
    }

    async fn notify(&self, group: usize, integration: usize, batch: &[Alert], tick: Ms) -> bool {
        let (mut entry, mut statuses) = (Entry::new(group, integration), Vec::new());
        for Alert { posted, hash, .. } in batch {
            let firing = posted.ends_at > tick;
            (if firing { &mut entry.firing } else { &mut entry.resolved }).push(*hash);
            statuses.push(Status { alert: posted.alert, period: posted.period.try_into().expect("few"), firing });
        }
        let repeat = self.around.scenario.repeat_interval;
        let reason = {
            let state = self.state.lock();
            let logged = state.records.entry(group, integration);
            reason(logged, &entry, tick.saturating_sub(repeat)).filter(|_| !state.is_leaving)
        };
        let Some(reason) = reason else { return true };
        let (receiver, (node, life)) = (&self.around.receiver, self.process);
        let sent = self.now().min(receiver.state().now);
        let request =
            Request { node, life, integration, reason, statuses, sent, decided: wall(tick), taken: None, ended: None };
        let is_sent = receiver.send(request).await.is_ok();
        if is_sent {
            self.state.lock().merge(&entry.logged(self.now(), self.now() + 2 * repeat), self.now());
        }
        is_sent
    }
}

fn reason(logged: Option<&Entry>, batch: &Entry, repeat_before: Ms) -> Option<&'static str> {
    let Some(logged) = logged else { return (!batch.firing.is_empty()).then_some("Alertmanager: no entry") };
    if batch.firing.iter().any(|hash| !logged.firing.contains(hash)) {
        Some("Alertmanager: new alerts")
    } else if batch.firing.is_empty() {
        (!logged.firing.is_empty()).then_some("Alertmanager: all resolved")
    } else if batch.resolved.iter().any(|hash| !logged.resolved.contains(hash)) {
        Some("Alertmanager: some resolved")
    } else {
        logged.is_older_than(repeat_before).then_some("Alertmanager: repeat")
    }
}
