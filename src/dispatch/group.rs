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
    alert::{Entry, Fingerprint, Labels, Lookahead, prefetch, prefetch_labels},
    clock::Time,
    config::model::Receiver,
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
    pub rhythm: Rhythm,
    /// The group began anew then: flushes of before count neither for its rhythm nor as having just notified.
    pub anew: Option<Time>,
    /// It began anew for one of its alerts: after a start or a reload once for those that only the disk knew.
    pub has_begun_anew: bool,
    pub has_looked: bool,
    /// How often it has looked.
    pub looks: u64,
    /// Names of the intervals that muted the route at the last look.
    pub muted_by: Vec<Arc<str>>,
    /// What was decided last, and how often: for all integrations at once, then for each.
    pub runs: Vec<Run>,
    /// As rendered for the last notification.
    pub route_labels: Labels,
    /// Empty and out of the map: whoever still holds it starts over.
    pub gone: bool,
}

/// Where the grid of a group's ticks comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rhythm {
    /// From its first alert, and the log was not asked yet whether there was another one before.
    Unknown,
    /// From its first alert.
    Own,
    /// From the last notification that is in the log.
    Told,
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
        let anew = if self.route.shares_name { Some(tick) } else { self.anew };
        Flush { tick, anew }
    }

    /// Whether nothing fires here any more but `alert`, and looks have seen that: for this alert, which is news, it is as if
    /// there was no group. What only the disk knows to fire counts as over if `is_unheard` says that no receiver knows it.
    pub fn is_over_for(&self, alert: Fingerprint, now: Time, is_unheard: impl Fn(&Entry) -> bool) -> bool {
        let is_over = |member: &Member| {
            let entry = &member.entry;
            let is_known = member.seen_over || (!self.has_looked && entry.resolved_at(now));
            let is_same = entry.fingerprint() == alert;
            let is_new = !self.has_looked && is_same;
            // It may have ended since, and fire again.
            let was_in_doubt = is_same && member.was_in_doubt && !self.has_begun_anew;
            is_known || is_new || ((was_in_doubt || entry.unconfirmed_until().is_some()) && is_unheard(entry))
        };
        // Of a group that an event has founded, or begun anew, the first look is still to come.
        let is_old = self.has_looked || (self.rhythm != Rhythm::Unknown && !self.has_begun_anew);
        // The newest are last, mostly.
        is_old && self.members.iter().rev().all(is_over)
    }

    /// The alert belongs here under the configuration `routed`.
    pub fn take_in(&mut self, entry: &Arc<Entry>, routed: u64, now: Time) {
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

/// Which alerts of a group a reader wants.
#[derive(Clone, Copy, Debug)]
pub enum Selection<W> {
    None,
    All,
    /// Those whose labels it accepts.
    By(W),
}

/// A group as the API shows it.
#[derive(Clone, Debug)]
pub struct GroupView {
    pub key: Arc<str>,
    pub labels: Labels,
    pub receiver: Arc<Receiver>,
    pub route_labels: Labels,
    /// Names of the time intervals that muted the group at its last look.
    pub muted_by: Vec<Arc<str>>,
    /// In the order of notifications: by job, then instance, then all labels. Resolved ones that are still owed
    /// are among them.
    pub alerts: Vec<(Fingerprint, Arc<Entry>)>,
}

impl GroupView {
    /// See [`super::Dispatcher::groups`].
    pub(super) fn of<W: Fn(&Labels) -> bool>(
        group: &Group,
        select: impl Fn(&Labels, &Receiver) -> Selection<W>,
    ) -> Option<Self> {
        let mut state = group.lock();
        if state.gone {
            return None;
        }
        state.members.sort();
        let accepts = match select(&group.labels, &state.route.receiver) {
            Selection::None => return None,
            Selection::All => None,
            Selection::By(accepts) => Some(accepts),
        };
        let members: Vec<&Arc<Entry>> = state.members.iter().map(|member| &member.entry).collect();
        let members = Lookahead::new(members).prefetching(|few| {
            let few = few.iter().map(|entry| &***entry);
            prefetch(few.clone());
            if accepts.is_some() {
                prefetch_labels(few);
            }
        });
        let mut alerts: Vec<_> = members.map(|entry| (entry.fingerprint(), Arc::clone(entry))).collect();
        let view = GroupView {
            key: group.key.clone(),
            labels: group.labels.clone(),
            receiver: state.route.receiver.clone(),
            route_labels: state.route_labels.clone(),
            muted_by: state.muted_by.clone(),
            alerts: Vec::new(),
        };
        drop(state);
        // Not under the lock: expressions may be slow.
        if let Some(accepts) = accepts {
            alerts.retain(|(_, alert)| accepts(alert.labels()));
        }
        (!alerts.is_empty()).then_some(GroupView { alerts, ..view })
    }
}
