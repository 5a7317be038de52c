//! One aggregation group: its alerts, its route and its schedule. `placement` and `flush` change it.

use std::sync::{Arc, atomic::AtomicUsize};

use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;

use super::{
    members::{Member, Members},
    plan::RouteInfo,
};
use crate::{
    alert::{Entry, Fingerprint, Labels},
    base::clock::Time,
    history::decision_log::{Group as Named, Run},
    pipeline::notify::{
        due::{self, Fact, Flush},
        peer::{Life, Mark},
    },
    state::nflog::LogEntry,
};

pub(super) struct Group {
    /// Of the group labels.
    pub fingerprint: Fingerprint,
    pub labels: Labels,
    /// `<route key>:<group labels>`, the name in the notification log and in payloads.
    pub key: Arc<str>,
    /// Unique among all groups that this node ever had.
    pub number: u64,
    /// Its index in the last sorted listing of all groups, which speeds up the next sort.
    pub place: AtomicUsize,
    /// Its description for the decision log, cached.
    pub named: Mutex<Option<Arc<Named>>>,
    state: Mutex<GroupState>,
}

pub(super) struct GroupState {
    pub route: Arc<RouteInfo>,
    pub members: Members,
    /// The next flush, by the wall clock.
    pub tick: Time,
    /// The next flush, by the monotonic clock. Timers for other instants are stale.
    pub wake: Instant,
    /// Any point on the grid of flush times.
    pub anchor: Time,
    pub anchor_source: AnchorSource,
    /// When the schedule was last reset. Earlier notifications neither anchor the schedule nor delay the next one.
    pub reset_at: Option<Time>,
    /// An alert has reset the schedule. Restored alerts may do so only once after a start or a reload.
    pub was_reset: bool,
    pub has_flushed: bool,
    pub flushes: u64,
    /// The current runs of equal decisions: one for the whole group, then one for each integration.
    pub runs: Vec<Run>,
    /// As rendered for the last notification.
    pub route_labels: Labels,
    /// Removed from the map. Callers must look the group up again.
    pub removed: bool,
}

/// Where [`GroupState::anchor`] comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AnchorSource {
    /// From its first alert, until the first flush has checked the log for an earlier notification.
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
        // Held while silences and inhibition rules are matched.
        crate::base::blocking::lock(&self.state)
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
            runs: Vec::new(),
            route_labels: Labels::default(),
            removed: false,
        }
    }

    /// The run of the integration with this index, or of the whole group for `None`.
    pub fn run(&mut self, place: Option<usize>) -> &mut Run {
        let place = place.map_or(0, |place| place + 1);
        if self.runs.len() <= place {
            self.runs.resize_with(place + 1, Run::default);
        }
        &mut self.runs[place]
    }

    /// The state of each alert, for peers to compare with their own.
    pub fn marks(&self, logged: Option<&LogEntry>, now: Time) -> Vec<Mark> {
        let mark = |member: &Member| {
            let alert = member.entry.lock();
            // Notified as firing after its end: a peer may have a later firing under the same number. Peers send their
            // copy of an alert that has only expired.
            let fired = || logged?.history(member.hash)?.fired.map(|fired| fired.sent);
            // The same holds for a copy that fires, and that the log has ended.
            let is_ended = || due::with_known_end(logged, &Fact::of(&alert, member.hash, now)).explicit;
            let is_doubtful = if alert.explicit { fired() > alert.ends_at } else { is_ended() };
            let state = if is_doubtful { Life::Expired } else { Life::of(alert.explicit, alert.ends_at, now) };
            Mark { alert: member.entry.fingerprint(), period: alert.period, state }
        };
        self.members.iter().map(mark).collect()
    }

    /// The flush at this point of the grid.
    pub fn flush(&self, tick: Time) -> Flush {
        // Routes with the same key share a log entry, but each keeps its own schedule.
        let reset_at = if self.route.shares_name { Some(tick) } else { self.reset_at };
        Flush { tick, reset_at }
    }

    /// Whether flushes have seen all alerts resolved, so that the newly firing `alert` starts the group over. An
    /// alert in doubt counts as resolved if `is_unnotified` holds for it.
    pub fn is_over_for(&self, alert: Fingerprint, now: Time, is_unnotified: impl Fn(&Entry) -> bool) -> bool {
        let is_over = |member: &Member| {
            let entry = &member.entry;
            // A hold postpones a "resolved", and no other alert's page.
            let is_in_doubt = member.was_held || entry.unconfirmed_until().is_some();
            let is_known = member.seen_resolved || ((is_in_doubt || !self.has_flushed) && entry.resolved_at(now));
            let is_same = entry.fingerprint() == alert;
            let is_new = !self.has_flushed && is_same;
            // It may have ended since, and fire again.
            let was_in_doubt = is_same && (member.was_held || (member.was_unconfirmed && !self.was_reset));
            is_known || is_new || ((was_in_doubt || entry.unconfirmed_until().is_some()) && is_unnotified(entry))
        };
        // A group that an alert has just created or reset is still in its group_wait.
        let is_old = self.has_flushed || (self.anchor_source != AnchorSource::Unknown && !self.was_reset);
        // In reverse, because firing alerts tend to be at the end.
        is_old && self.members.iter().rev().all(is_over)
    }

    /// Adds the alert, or confirms that it belongs here under the configuration number `routed`.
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
