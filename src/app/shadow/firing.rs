//! Tracks one period in which an alert fires: when each receiver should be notified, and whether Alertmanager and
//! Carillon have done so. A shadow node (`--shadow.of`) compares the two by this.
//!
//! "Theirs" means Alertmanager's, and "ours" means Carillon's.

use std::sync::Arc;

use chrono::TimeDelta;

use super::routing::{GroupId, Routing, flush_time, is_muted};
use crate::{
    alert::{Fingerprint, Labels},
    base::clock::{Time, delta},
    config::Route,
    history::shadow::{Cause, Deliberate, Notices, SeenFiring, TIMER_MARGIN, Timing},
};

/// One period in which an alert fires, with what Alertmanager and Carillon have notified about it. It is saved as a
/// [`SeenFiring`], but uses lists in place of that type's maps, which take several times the memory.
pub struct Firing {
    pub labels: Labels,
    pub fingerprint: Fingerprint,
    /// The alert's `startsAt` as Alertmanager lists it.
    pub starts_at: Time,
    pub listed_at: Time,
    pub from: Time,
    pub until: Option<Time>,
    pub active_since: Option<Time>,
    active_seconds: i64,
    pub is_old: bool,
    pub has_changed: bool,
    lag: TimeDelta,
    pub watches: Vec<ReceiverWatch>,
}

/// For one firing alert and one receiver: when a notification is expected, and whether Alertmanager and Carillon have
/// sent one.
pub struct ReceiverWatch {
    pub receiver: Arc<str>,
    pub paths: Vec<Path>,
    /// The longest time that the alert may wait for a flush on its fastest route to this receiver. `slowest` is the
    /// same for its slowest route.
    quickest: TimeDelta,
    slowest: TimeDelta,
    timing: Timing,
    pub integration_watches: Vec<IntegrationWatch>,
}

/// A route of Alertmanager's configuration that the alert matches, with the alert's group on that route.
pub struct Path {
    pub route: Arc<Route>,
    pub group: GroupId,
    /// The time by which the alert's group must have been flushed with the alert in it, if it stays unmuted. `None`
    /// while the alert is muted.
    pub flushed_by: Option<Time>,
}

/// For one firing alert and one integration: whether and when Alertmanager and Carillon have each notified it.
#[derive(Default)]
pub struct IntegrationWatch {
    pub name: String,
    pub theirs: Side,
    pub ours: Side,
    pub cause: Option<Cause>,
    pub deliberate: Option<Deliberate>,
    /// When Alertmanager first sent another "firing" notification for the alert although it had already ended.
    pub stale_repeat: Option<Time>,
}

/// What either Alertmanager or Carillon has sent to one integration about one firing alert.
#[derive(Clone, Copy, Default)]
pub struct Side {
    pub notified_at: Option<Time>,
    /// Whether this side (Alertmanager or Carillon) may have missed that the alert ended and fired again. It then has
    /// no reason to notify the alert a second time.
    pub continues: bool,
    /// Whether this side (Alertmanager or Carillon) may have notified the alert as firing, and is not known to have
    /// notified it as resolved.
    pub may_be_firing: bool,
}

impl Side {
    fn continuing(continues: bool) -> Self {
        Side { notified_at: None, continues, may_be_firing: continues }
    }

    /// Records that this side (Alertmanager or Carillon) notified the alert at `at`. Returns whether that is its first
    /// notification since the alert began to fire.
    pub fn notify(&mut self, at: Time) -> bool {
        let is_first = self.notified_at.is_none();
        self.notified_at.get_or_insert(at);
        self.may_be_firing = true;
        is_first
    }
}

fn find_or_add<T>(list: &mut Vec<T>, is_it: impl Fn(&T) -> bool, new: impl FnOnce() -> T) -> &mut T {
    let index = list.iter().position(is_it).unwrap_or(list.len());
    if index == list.len() {
        list.reserve_exact(1);
        list.push(new());
    }
    &mut list[index]
}

impl Firing {
    /// Starts to track an alert that was first seen firing in Alertmanager at `now`. `lag` is how far this node's copy
    /// of the alerts may be behind Alertmanager.
    pub fn new(labels: &Labels, starts_at: Time, routing: &Routing, lag: TimeDelta, now: Time) -> Self {
        let mut firing = Firing {
            labels: labels.clone(),
            fingerprint: labels.fingerprint(),
            starts_at,
            listed_at: now,
            from: now,
            until: None,
            active_since: None,
            active_seconds: 0,
            is_old: false,
            has_changed: false,
            lag,
            watches: Vec::new(),
        };
        firing.route(routing);
        firing
    }

    /// Finds the alert's receivers under both Alertmanager's and Carillon's configuration. The expected flush times are
    /// counted anew, because a reload may reset any group.
    pub fn route(&mut self, routing: &Routing) {
        for watch in &mut self.watches {
            watch.paths.clear();
        }

        for route in routing.their_router.routes_of(&self.labels) {
            let group = routing.group_of(route, &self.labels);
            let watch = self.watch(&route.receiver);
            watch.add_flush_time(flush_time(route));
            watch.paths.push(Path { route: Arc::clone(route), group, flushed_by: None });
        }

        for route in routing.our_router.routes_of(&self.labels) {
            let watch = self.watch(&route.receiver);
            if watch.paths.is_empty() {
                watch.add_flush_time(flush_time(route));
            }
        }
    }

    pub fn watch(&mut self, receiver: &Arc<str>) -> &mut ReceiverWatch {
        let new = || ReceiverWatch {
            receiver: Arc::clone(receiver),
            paths: Vec::new(),
            quickest: TimeDelta::zero(),
            slowest: TimeDelta::zero(),
            timing: Timing::default(),
            integration_watches: Vec::new(),
        };
        find_or_add(&mut self.watches, |watch| watch.receiver == *receiver, new)
    }

    /// Expects the alert's first flush `group_wait` after its arrival, on each route where the alert joins a new group.
    /// The callback `is_new` says whether a group has not been flushed yet.
    pub fn open_groups(&mut self, is_new: impl Fn(GroupId) -> bool) {
        for watch in &mut self.watches {
            for path in watch.paths.iter_mut().filter(|path| is_new(path.group)) {
                path.flushed_by = self.from.checked_add_signed(delta(path.route.group_wait));
            }
            watch.timing.first_flush = watch.paths.iter().filter_map(|path| path.flushed_by).min();
        }
    }

    /// Handles an alert that fires again; `before` is its previous firing. Alertmanager or Carillon may have missed the
    /// gap between the two, and would then send no new notification. This is noted for each integration. `is_held` says
    /// whether a group in Carillon still has the previous firing.
    pub fn follow_on(&mut self, before: &Firing, is_held: bool) {
        for old in &before.watches {
            let is_short_pause = before.may_be_in_group(old.slowest, self.from);
            // Carillon's copy may have fired for longer than the alert in an Alertmanager that was down.
            let was_just_listed = self.from - before.listed_at - before.lag <= old.slowest;

            for integration_watch in &old.integration_watches {
                let new = self.watch(&old.receiver).integration_watch(&integration_watch.name);
                new.theirs = Side::continuing(integration_watch.theirs.may_be_firing && was_just_listed);
                new.ours = Side::continuing(integration_watch.ours.may_be_firing && (is_short_pause || is_held));
            }
        }
    }

    /// Assumes that Carillon may already have notified this alert, so that the comparison with Alertmanager does not
    /// report a missing notification. This is for an alert that began to fire while Alertmanager was not being polled.
    pub fn assume_maybe_notified(&mut self, routing: &Routing) {
        for watch in &mut self.watches {
            for name in routing.our_integrations(&watch.receiver) {
                let integration_watch = watch.integration_watch(&name);
                integration_watch.ours = Side::continuing(true);
                integration_watch.theirs.may_be_firing |= self.is_old;
            }
        }
    }

    pub fn may_be_in_group(&self, flush_time: TimeDelta, now: Time) -> bool {
        self.until.is_none_or(|until| now - until - self.lag <= flush_time)
    }

    /// Whether the firing has ended, and all its groups must have been flushed since then.
    pub fn is_past(&self, now: Time) -> bool {
        !self.watches.iter().any(|watch| self.may_be_in_group(watch.slowest, now))
    }

    pub fn end(&mut self, routing: &Routing, now: Time) {
        self.set_active(false, routing, now);
        self.has_changed |= self.until.is_none();
        self.until.get_or_insert(now);
    }

    /// Updates whether the alert is active, and when its notifications are due. An alert is active if Alertmanager
    /// lists it as neither silenced nor inhibited.
    pub fn set_active(&mut self, is_active: bool, routing: &Routing, now: Time) {
        self.has_changed |= is_active != self.active_since.is_some();
        if is_active {
            self.active_since.get_or_insert(now);
        } else if let Some(since) = self.active_since.take() {
            self.active_seconds = self.active_seconds.max((now - since).num_seconds());
        }

        for watch in &mut self.watches {
            let before = watch.timing;
            watch.advance(is_active, routing, now);
            self.has_changed |= watch.timing != before;
        }
    }

    /// Returns this firing's entry for the saved comparison with Alertmanager. Returns `None` if it has not changed
    /// since the last call, or if neither Alertmanager nor Carillon has notified it.
    pub fn take_change(&mut self) -> Option<SeenFiring> {
        if !std::mem::take(&mut self.has_changed) {
            return None;
        }

        let is_notified =
            |it: &IntegrationWatch| it.theirs.notified_at.is_some() || (it.ours.notified_at.is_some() && !self.is_old);
        let notified: Vec<&ReceiverWatch> =
            self.watches.iter().filter(|watch| watch.integration_watches.iter().any(is_notified)).collect();
        if notified.is_empty() {
            return None;
        }

        Some(SeenFiring {
            labels: self.labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
            from: self.from,
            until: self.until,
            active_since: self.active_since,
            active_seconds: self.active_seconds,
            is_old: self.is_old,
            receivers: notified.iter().map(|watch| (watch.receiver.to_string(), watch.notices(self.lag))).collect(),
        })
    }
}

impl ReceiverWatch {
    pub fn integration_watch(&mut self, name: &str) -> &mut IntegrationWatch {
        let new = || IntegrationWatch { name: name.to_owned(), ..IntegrationWatch::default() };
        find_or_add(&mut self.integration_watches, |integration_watch| integration_watch.name == name, new)
    }

    fn add_flush_time(&mut self, time: TimeDelta) {
        self.quickest = if self.quickest.is_zero() { time } else { self.quickest.min(time) };
        self.slowest = self.slowest.max(time);
    }

    fn advance(&mut self, is_active: bool, routing: &Routing, now: Time) {
        for path in &mut self.paths {
            if !is_active || is_muted(&routing.theirs, &path.route, now) {
                path.flushed_by = None;
                continue;
            }

            self.timing.was_unmuted = true;
            match path.flushed_by {
                None => path.flushed_by = now.checked_add_signed(flush_time(&path.route)),
                Some(by) if self.timing.due.is_none() && now - by >= TIMER_MARGIN => self.timing.due = Some(now),
                Some(_) => {}
            }
        }
    }

    fn notices(&self, lag: TimeDelta) -> Notices {
        let mut notices = Notices {
            flush_seconds: self.quickest.num_seconds() + lag.num_seconds(),
            timing: Some(Timing { lag_seconds: lag.num_seconds(), ..self.timing }),
            ..Notices::default()
        };

        for IntegrationWatch { name, theirs, ours, cause, deliberate, stale_repeat } in &self.integration_watches {
            notices.alertmanager.extend(theirs.notified_at.map(|at| (name.clone(), at)));
            notices.carillon.extend(ours.notified_at.map(|at| (name.clone(), at)));
            notices.causes.extend(cause.map(|cause| (name.clone(), cause)));
            notices.deliberate.extend(deliberate.map(|difference| (name.clone(), difference)));
            notices.stale_repeats.extend(stale_repeat.map(|at| (name.clone(), at)));
            if theirs.continues {
                notices.continued_by_alertmanager.insert(name.clone());
            }
            if ours.continues {
                notices.continued_by_carillon.insert(name.clone());
            }
        }
        notices
    }
}
