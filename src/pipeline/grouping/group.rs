//! One aggregation group: its alerts, its route and its schedule.

use std::sync::{Arc, atomic::AtomicUsize};

use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;

use super::{
    members::{Member, Members},
    schedule::Schedule,
};
use crate::{
    alert::{Fingerprint, Labels, Source},
    base::clock::Time,
    history::decision_log::{Group as Named, Run},
    pipeline::{
        notify::{
            due::{Fact, Flush},
            owed::Owed,
            peer::{Life, Mark},
        },
        routing::plan::RouteInfo,
    },
    state::nflog::{LogEntry, LogKey},
};

pub(crate) struct Group {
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

pub(crate) struct GroupState {
    pub route: Arc<RouteInfo>,
    pub members: Members,
    /// After a change, `Groups::set_timer` has to follow.
    pub schedule: Schedule,
    /// The next flush, by the monotonic clock. Timers for other instants are stale.
    pub wake: Instant,
    /// The integrations for which a flush has found something due that is not delivered yet.
    pub pending: Vec<Pending>,
    pub flushes: u64,
    /// The current runs of equal decisions: one for the whole group, then one for each integration.
    pub runs: Vec<Run>,
    /// Removed from the map. Callers must look the group up again.
    pub removed: bool,
}

pub(crate) struct Pending {
    pub key: LogKey,
    pub owed: Owed,
    /// The receiver has refused a page with resolved or stored alerts, and the next attempt leaves those out.
    pub is_shortened: bool,
    /// The last attempt found that something of its flush was muted since.
    pub is_suspended: bool,
    /// The receiver has refused the plainer forms too, since the last flush.
    pub has_tried_forms: bool,
    /// How often the mail server has refused this node's login since the last flush.
    pub refused_logins: u32,
    /// The last flush, by [`GroupState::flushes`], whose ends got an attempt of their own after a delivered message.
    pub followed_up: u64,
    /// At the last flush, only firings that are over or stored were left. One Alertmanager has closed the group by
    /// then.
    pub outlives_group: bool,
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
            schedule: Schedule::new(now, now),
            wake: instant,
            pending: Vec::new(),
            flushes: 0,
            runs: Vec::new(),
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

    /// The last flush.
    pub fn flush(&self) -> Flush {
        self.schedule.last_flush(self.route.shares_name)
    }

    /// Whether the group is over for some integration, so that the next alert gets `group_wait`. What another
    /// integration has not delivered yet must not delay that page.
    pub fn is_dormant(&mut self) -> bool {
        if !self.members.has_active() {
            return true;
        }
        if self.pending.is_empty() {
            return false;
        }

        let still_open = self.pending.iter().filter(|pending| !pending.outlives_group).count();
        still_open < self.route.integrations.len()
            && self.members.iter().all(|member| member.is_stored || member.may_leave())
    }

    pub fn pending(&self, key: &LogKey) -> Option<&Pending> {
        self.pending.iter().find(|pending| pending.key == *key)
    }

    pub fn pending_mut(&mut self, key: &LogKey) -> &mut Pending {
        let place = self.pending.iter().position(|pending| pending.key == *key).unwrap_or_else(|| {
            self.pending.reserve_exact(1);
            self.pending.push(Pending {
                key: key.clone(),
                owed: Owed::default(),
                is_shortened: false,
                is_suspended: false,
                has_tried_forms: false,
                refused_logins: 0,
                followed_up: 0,
                outlives_group: false,
            });
            self.pending.len() - 1
        });
        &mut self.pending[place]
    }

    /// The state of each alert, for peers to compare with their own.
    pub fn marks(&self, logged: Option<&LogEntry>, now: Time) -> Vec<Mark> {
        let mark = |member: &Member| {
            let alert = member.entry.lock();

            // Peers send their copy of an alert that is marked as expired, so a doubtful one gets that mark.
            // Example: this copy ended at 50, and the log has "firing" from 70. A peer may have a later firing with
            // this number.
            let fired = || logged?.history(member.hash)?.fired.map(|fired| fired.sent);
            // Example: this copy fires by a post from 40, and the log has an end at 50. A peer has the ended record.
            let missed_end = || Fact::of(&alert, member.hash, now).with_missed_end(logged?.history(member.hash)?, now);

            let is_doubtful = if alert.explicit {
                fired() > alert.ends_at
            } else {
                member.entry.source() == Source::Disk || missed_end().is_some()
            };

            let state = if is_doubtful { Life::Expired } else { Life::of(&alert, now) };
            Mark { alert: member.entry.fingerprint(), period: alert.period, state }
        };

        self.members.iter().map(mark).collect()
    }
}
