//! One aggregation group: its alerts, its route, and when it looks next. Data under a lock; what is done with
//! it is in `flush` and `engine`.

use std::sync::{Arc, atomic::AtomicUsize};

use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;

use super::{
    members::{Member, Members},
    plan::RouteInfo,
};
use crate::{
    alert::{Entry, Fingerprint, Labels},
    clock::Time,
    decision_log::{Group as Named, Run},
    notify::{
        due::Flush,
        peer::{Life, Mark},
    },
};

pub(super) struct Group {
    /// Of the group labels.
    pub fingerprint: Fingerprint,
    pub labels: Labels,
    /// `<route key>:<group labels>`, the name in the notification log and in payloads.
    pub key: Arc<str>,
    /// No other group of this node has or had it.
    pub number: u64,
    /// Its place among all groups when they were last listed: a hint for sorting them again.
    pub place: AtomicUsize,
    /// As the decision log names it.
    pub named: Mutex<Option<Arc<Named>>>,
    state: Mutex<GroupState>,
}

pub(super) struct GroupState {
    pub route: Arc<RouteInfo>,
    pub members: Members,
    /// When the group looks next, by the wall clock …
    pub tick: Time,
    /// … and by the monotonic one; the queue's slot of another moment is out of date.
    pub wake: Instant,
    /// A moment of the grid of ticks.
    pub anchor: Time,
    pub anchor_source: AnchorSource,
    /// The group began anew then: flushes of before count neither for its rhythm nor as having just notified.
    pub reset_at: Option<Time>,
    /// It began anew for one of its alerts: after a start or a reload once for those that only the disk knew.
    pub was_reset: bool,
    pub has_flushed: bool,
    /// How often it has looked.
    pub flushes: u64,
    /// Names of the intervals that muted the route at the last look.
    pub muted_by: Vec<Arc<str>>,
    /// What was decided last, and how often: for all integrations at once, then for each.
    pub runs: Vec<Run>,
    /// As rendered for the last notification.
    pub route_labels: Labels,
    /// Empty and out of the map: whoever still holds it starts over.
    pub removed: bool,
}

/// Where the grid of a group's ticks comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AnchorSource {
    /// From its first alert, and the log was not asked yet whether there was another one before.
    Unknown,
    /// From its first alert.
    FirstAlert,
    /// From the last notification that is in the log.
    LastNotification,
}

impl Group {
    pub fn new(fingerprint: Fingerprint, labels: Labels, key: Arc<str>, number: u64, state: GroupState) -> Self {
        let place = AtomicUsize::new(usize::MAX);
        Group { fingerprint, labels, key, number, place, named: Mutex::default(), state: Mutex::new(state) }
    }

    pub fn lock(&self) -> MutexGuard<'_, GroupState> {
        self.state.lock()
    }
}

impl GroupState {
    /// The state of a group that has no alert and no timer yet.
    pub fn new(route: Arc<RouteInfo>, now: Time, instant: Instant) -> Self {
        GroupState {
            route,
            members: Members::default(),
            tick: now,
            wake: instant,
            anchor: now,
            anchor_source: AnchorSource::Unknown,
            reset_at: None,
            was_reset: false,
            has_flushed: false,
            flushes: 0,
            muted_by: Vec::new(),
            runs: Vec::new(),
            route_labels: Labels::default(),
            removed: false,
        }
    }

    /// The run of the integration at this place; `None`: of all of them.
    pub fn run(&mut self, place: Option<usize>) -> &mut Run {
        let place = place.map_or(0, |place| place + 1);
        if self.runs.len() <= place {
            self.runs.resize_with(place + 1, Run::default);
        }
        &mut self.runs[place]
    }

    /// How each alert stands, for peers to compare with their own.
    pub fn marks(&self, now: Time) -> Vec<Mark> {
        let mark = |member: &Member| {
            let alert = member.entry.lock();
            let state = Life::of(alert.explicit, alert.ends_at, now);
            Mark { alert: member.entry.fingerprint(), period: alert.period, state }
        };
        self.members.iter().map(mark).collect()
    }

    /// The flush of this moment of the grid.
    pub fn flush(&self, tick: Time) -> Flush {
        // Routes that share a name share what the log says of the last notification: each keeps its own rhythm.
        let anew = if self.route.shares_name { Some(tick) } else { self.reset_at };
        Flush { tick, anew }
    }

    /// Whether nothing fires here any more but `alert`, and looks have seen that: for this alert, which is news, it is as if
    /// there was no group. What only the disk knows to fire counts as over if `is_unheard` says that no receiver knows it.
    pub fn is_over_for(&self, alert: Fingerprint, now: Time, is_unnotified: impl Fn(&Entry) -> bool) -> bool {
        let is_over = |member: &Member| {
            let entry = &member.entry;
            let is_known = member.seen_resolved || (!self.has_flushed && entry.resolved_at(now));
            let is_same = entry.fingerprint() == alert;
            let is_new = !self.has_flushed && is_same;
            // It may have ended since, and fire again.
            let was_unconfirmed = is_same && member.was_unconfirmed && !self.was_reset;
            is_known || is_new || ((was_unconfirmed || entry.unconfirmed_until().is_some()) && is_unnotified(entry))
        };
        // Of a group that an event has founded, or begun anew, the first look is still to come.
        let is_old = self.has_flushed || (self.anchor_source != AnchorSource::Unknown && !self.was_reset);
        // The newest are last, mostly.
        is_old && self.members.iter().rev().all(is_over)
    }

    /// The alert belongs here under the configuration `routed`.
    pub fn add(&mut self, entry: &Arc<Entry>, routed: u64, now: Time) {
        match self.members.get_mut(entry.fingerprint()) {
            Some(member) => {
                member.routed = routed;
                if !Arc::ptr_eq(&member.entry, entry) {
                    member.entry = entry.clone();
                }
            }
            None => self.members.push(Member::new(entry.clone(), routed, now)),
        }
    }
}
