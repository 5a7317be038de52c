//! Looks up what has become of an undelivered alert, and of the `NotificationUndelivered` alert (the *alarm*) that
//! reports it. A *fallback* is a route that takes such alarms.
//!
//! The answers depend on the configuration, the alerts, the silences and the notification log. All nodes share those,
//! and so give the same answers.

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
            dedup::{AlertSnapshot, Dedup, NotifiedAs},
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

/// What has become of an alert whose delivery has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum UndeliveredStatus {
    /// The alert still fires, and the receiver has not been notified of it.
    Waiting,
    /// The alert has ended, and the receiver was never notified of it.
    Over,
    /// The alert needs no reporting any more: it was delivered, is muted, or is no longer routed to that receiver.
    Cleared,
}

/// The `group_wait` and `group_interval` that decide how soon a new `NotificationUndelivered` alert would be sent on
/// its route.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AlarmTimers {
    pub group_wait: Duration,
    /// How long a new `NotificationUndelivered` alert may wait if it joins an existing group: the route's
    /// `group_interval`, or zero if that group will be gone within `group_wait`. `None` if there is no group to join.
    pub joins_interval: Option<Duration>,
}

/// A view of the dispatcher's state at `now`, for queries about undelivered alerts. It holds the configuration's read
/// lock, so a reload waits until it is dropped.
pub(crate) struct UndeliveredLookup<'a> {
    pub(super) epoch: RwLockReadGuard<'a, Epoch>,
    pub(super) groups: &'a Groups,
    pub(super) nflog: &'a Nflog,
    pub(super) silences: &'a Silences,
    pub now: Time,
}

impl UndeliveredLookup<'_> {
    /// Returns whether the alert in `entry` is still undelivered, has ended undelivered, or needs no reporting any
    /// more. Its delivery to the integrations `watched` failed at `failed_at`.
    pub fn status_of(&self, entry: &Entry, watched: &Watched, failed_at: Time) -> UndeliveredStatus {
        let alert = entry.alert();
        let fires = entry.may_fire(self.now);

        // Several routes may lead to the receiver. Once one has delivered, another that is not due yet must not keep
        // the alarm firing.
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
            return UndeliveredStatus::Cleared;
        }

        match self.mute(&alert.labels) {
            None if fires => UndeliveredStatus::Waiting,
            // An ended alert counts even if it is inhibited now, because the inhibition may have begun after its end.
            None | Some(Mute::Inhibited { .. }) if !fires => UndeliveredStatus::Over,
            _ => UndeliveredStatus::Cleared,
        }
    }

    fn group(&self, route: &RouteInfo, labels: &Labels) -> Option<Arc<Group>> {
        self.groups.get((route.index, tree::group_fingerprint(&route.route, labels)))
    }

    /// Whether `log` shows that the receiver was notified of the current firing of `alert`. A peer may have delivered
    /// it even before this node failed at `failed_at`.
    fn has_firing(&self, route: &RouteInfo, log: &LogEntry, alert: &Alert, failed_at: Time) -> bool {
        let hash = AlertHash::of(&alert.labels);
        let Some(fired) = last_fired(log, hash) else { return false };
        if fired >= failed_at - NETWORK_DELAY {
            return true;
        }
        if alert.resolved_at(self.now) {
            return fired >= alert.accepted_at;
        }

        // The cheap first test avoids a scan of the log entry for each alert of a storm.
        fired == log.notified_at
            && Dedup::new(Some(log), None, self.now).notified_as(&self.snapshot(route, alert, hash))
                == NotifiedAs::Firing
    }

    /// Returns the alert's state as the dedup stage sees it. That comes from its group if possible, because only the
    /// group knows whether the alert has ended since the last notification.
    fn snapshot(&self, route: &RouteInfo, alert: &Alert, hash: AlertHash) -> AlertSnapshot {
        let in_group = self.group(route, &alert.labels).and_then(|group| {
            let mut state = group.lock();
            Some(state.members.get_mut(alert.fingerprint())?.snapshot_without_hold(self.now))
        });
        in_group.unwrap_or_else(|| AlertSnapshot::of(alert, hash, self.now))
    }

    fn mute(&self, labels: &Labels) -> Option<Mute> {
        let stages =
            MuteStages { inhibitor: &self.epoch.inhibitor, silences: self.silences, interval: None, now: self.now };
        stages.mute(labels.fingerprint(), labels)
    }

    /// Returns the `group_wait` and `group_interval` that would delay a `NotificationUndelivered` alert with the labels
    /// `alarm`. If several routes for that alert match, the one with the shortest `group_wait` is used. Returns `None`
    /// if none matches.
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

    /// Whether the `NotificationUndelivered` alert `alarm` needs no more time to reach its receivers. That is so if it
    /// is muted. It is also so once one route has delivered it, and `group_wait` has passed on all its other routes.
    pub fn is_reported(&self, alarm: &Alert) -> bool {
        let hash = AlertHash::of(&alarm.labels);
        let has_it = |route: &RouteInfo| {
            let group_key = tree::group_key(&route.route, &alarm.labels);
            let mut logs = route.integrations.iter().filter_map(|one| self.nflog.peek(&one.log_key(&group_key)));
            logs.any(|log| last_fired(&log, hash) >= Some(alarm.starts_at))
        };
        let had_turn = |route: &RouteInfo| self.now - alarm.accepted_at > delta(route.route.group_wait + ON_TIME);

        let (notified, others): (Vec<_>, Vec<_>) = self.fallbacks(&alarm.labels).partition(|route| has_it(route));
        (!notified.is_empty() && others.iter().all(|route| had_turn(route))) || self.mute(&alarm.labels).is_some()
    }

    fn fallbacks(&self, alarm: &Labels) -> impl Iterator<Item = &Arc<RouteInfo>> {
        let routes = self.epoch.watches.routes_of(&self.epoch.router, alarm);
        routes.into_iter().filter_map(|index| self.epoch.route(index))
    }
}

fn last_fired(log: &LogEntry, alert: AlertHash) -> Option<Time> {
    Some(log.history(alert)?.fired?.answered_at)
}
