//! What has become of an undelivered alert, and of the alarm that reports it. The answers rest on the configuration,
//! the alerts, the silences and the notification log, so all nodes give the same.

use std::{sync::Arc, time::Duration};

use parking_lot::RwLockReadGuard;

use crate::{
    alert::{Alert, Entry, Labels},
    base::{
        clock::{Time, delta},
        durations::{NETWORK_DELAY, ON_TIME},
    },
    pipeline::{
        grouping::{group::Group, groups::Groups},
        notify::{
            due::{Dedup, Fact, Told},
            mute::{Mute, MuteStages},
        },
        routing::{
            plan::{Epoch, RouteInfo},
            tree,
            watches::Watched,
        },
    },
    state::{
        nflog::{AlertHash, LogEntry, Nflog},
        silence::Silences,
    },
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    /// It fires, and the receiver still lacks it.
    Waiting,
    /// It has ended, and the receiver never had it.
    Over,
    /// It was delivered, is muted, or no longer goes to that receiver.
    Settled,
}

/// When a new alarm would be sent.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AlarmTimers {
    pub group_wait: Duration,
    /// The `group_interval`, if the alarm would join a group that exists. It is zero if that group will be gone
    /// within `group_wait`.
    pub joins_interval: Option<Duration>,
}

/// One moment of the dispatcher. A reload waits until it is dropped.
pub(crate) struct Fates<'a> {
    pub(super) epoch: RwLockReadGuard<'a, Epoch>,
    pub(super) groups: &'a Groups,
    pub(super) nflog: &'a Nflog,
    pub(super) silences: &'a Silences,
    pub now: Time,
}

impl Fates<'_> {
    /// Of an alert whose delivery has failed at `failed_at`.
    pub fn of(&self, entry: &Entry, watched: &Watched, failed_at: Time) -> Fate {
        let alert = entry.alert();
        let fires = entry.may_fire(self.now);

        // Several routes may lead to the receiver. One that is not due yet must not keep the alarm firing.
        let mut is_delivered = false;
        let mut lacking = Vec::new();
        let routes = self.epoch.router.walk(&alert.labels).into_iter().filter_map(|index| self.epoch.route(index));
        for route in routes.filter(|route| route.receiver.name == watched.receiver) {
            let group_key = tree::group_key(&route.route, &alert.labels);
            let of_kind = route.integrations.iter().filter(|integration| *integration.kind() == watched.kind);
            let mut logs = of_kind.map(|integration| self.nflog.peek(&integration.log_key(&group_key)));
            if logs.all(|log| log.is_some_and(|log| self.has_firing(route, &log, &alert, failed_at))) {
                is_delivered = true;
            } else if !fires || route.intervals.muting(self.now).is_none() {
                lacking.push(route);
            }
        }

        let is_due =
            |route: &RouteInfo| self.group(route, &alert.labels).is_some_and(|group| !group.lock().pending.is_empty());
        if !lacking.into_iter().any(|route| !is_delivered || is_due(route)) {
            return Fate::Settled;
        }

        match self.mute(&alert.labels) {
            None if fires => Fate::Waiting,
            // Its inhibitor may have come after its end.
            None | Some(Mute::Inhibited { .. }) if !fires => Fate::Over,
            _ => Fate::Settled,
        }
    }

    fn group(&self, route: &RouteInfo, labels: &Labels) -> Option<Arc<Group>> {
        self.groups.get((route.index, tree::group_fingerprint(&route.route, labels)))
    }

    /// Whether the receiver has got this firing. A peer may have delivered it before this node has failed.
    fn has_firing(&self, route: &RouteInfo, log: &LogEntry, alert: &Alert, failed_at: Time) -> bool {
        let hash = AlertHash::of(&alert.labels);
        let Some(fired) = last_fired(log, hash) else { return false };
        if fired >= failed_at - NETWORK_DELAY {
            return true;
        }
        if alert.resolved_at(self.now) {
            return fired >= alert.accepted_at;
        }

        // The first test spares a pass over the entry for each alert of a storm.
        fired == log.notified_at
            && Dedup::new(Some(log), None, self.now).told(&self.fact(route, alert, hash)) == Told::Firing
    }

    /// The alert as delivery sees it. Only its group knows whether it has ended since the last delivered message.
    fn fact(&self, route: &RouteInfo, alert: &Alert, hash: AlertHash) -> Fact {
        let in_group = self.group(route, &alert.labels).and_then(|group| {
            let mut state = group.lock();
            Some(state.members.get_mut(alert.fingerprint())?.fact_without_hold(self.now))
        });
        in_group.unwrap_or_else(|| Fact::of(alert, hash, self.now))
    }

    fn mute(&self, labels: &Labels) -> Option<Mute> {
        let stages =
            MuteStages { inhibitor: &self.epoch.inhibitor, silences: self.silences, interval: None, now: self.now };
        stages.mute(labels.fingerprint(), labels)
    }

    /// Those of the fallback route that waits least. `None` if no fallback route takes such an alarm.
    pub fn timers(&self, alarm: &Labels) -> Option<AlarmTimers> {
        let first = self.fallbacks(alarm).min_by_key(|one| one.route.group_wait)?;
        let group_wait = first.route.group_wait;

        let interval = |group: Arc<Group>| {
            let state = group.lock();
            let is_over = state.members.iter().all(|member| member.entry.resolved_at(self.now));
            let ends_in_time = is_over && state.schedule.next() - self.now <= delta(group_wait);
            if ends_in_time { Duration::ZERO } else { first.route.group_interval }
        };
        Some(AlarmTimers { group_wait, joins_interval: self.group(first, alarm).map(interval) })
    }

    /// Whether the alarm is muted, or some fallback has got it and each other one has had its turn.
    pub fn is_reported(&self, alarm: &Alert) -> bool {
        let hash = AlertHash::of(&alarm.labels);
        let has_it = |route: &RouteInfo| {
            let group_key = tree::group_key(&route.route, &alarm.labels);
            let mut logs = route.integrations.iter().filter_map(|one| self.nflog.peek(&one.log_key(&group_key)));
            logs.any(|log| last_fired(&log, hash) >= Some(alarm.starts_at))
        };
        let had_turn = |route: &RouteInfo| self.now - alarm.accepted_at > delta(route.route.group_wait + ON_TIME);

        let (told, others): (Vec<_>, Vec<_>) = self.fallbacks(&alarm.labels).partition(|route| has_it(route));
        (!told.is_empty() && others.iter().all(|route| had_turn(route))) || self.mute(&alarm.labels).is_some()
    }

    fn fallbacks(&self, alarm: &Labels) -> impl Iterator<Item = &Arc<RouteInfo>> {
        let routes = self.epoch.watches.routes_of(&self.epoch.router, alarm);
        routes.into_iter().filter_map(|index| self.epoch.route(index))
    }
}

fn last_fired(log: &LogEntry, alert: AlertHash) -> Option<Time> {
    Some(log.history(alert)?.fired?.done)
}
