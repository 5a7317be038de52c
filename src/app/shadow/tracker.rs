//! Follows each firing that Alertmanager lists, and records when Alertmanager and Carillon each first notify it.

use std::{
    cell::LazyCell,
    collections::{BTreeMap, BTreeSet},
};

use chrono::TimeDelta;

use super::{
    cause::{TheirNotification, acknowledged_at},
    firing::Firing,
    routing::{GroupId, Routing, flush_time, integration_name},
    source::{ListedAlert, Log, Logged, State},
};
use crate::{
    base::clock::Time,
    history::shadow::{Cause, Deliberate, Line, SeenFiring, Unseen},
    integrations::Notification,
    pipeline::on_call::MISSING_ALERT,
    state::nflog::{AlertHash, LogKey, Nflog},
    web::api::Api,
};

/// The maximum time after its flush at which a slow notification is expected to appear in Alertmanager's log.
const DELIVERY_MAX: TimeDelta = TimeDelta::minutes(1);
/// If this node's view of Alertmanager lags by no more than this, its polls are assumed to see every alert. With a
/// longer lag, an alert that fires for just one Prometheus evaluation interval may fall between two polls.
const CLOSE_LAG_MAX: TimeDelta = TimeDelta::seconds(20);
/// The time allowed for copying the alerts of one poll of Alertmanager into this node. A flush that is due sooner may
/// miss the new alerts.
const COPY_TIME: TimeDelta = TimeDelta::seconds(1);

/// What is needed to process one poll of Alertmanager: this node's state, both routing trees, and the poll's timing.
pub struct Round<'a> {
    pub api: &'a Api,
    pub nflog: &'a Nflog,
    pub routing: &'a Routing,
    pub now: Time,
    /// How far this node's copy of the alerts may be behind Alertmanager.
    pub lag: TimeDelta,
    /// Whether the polling of Alertmanager was interrupted or briefly stalled before this poll, so that flushes may be
    /// overdue.
    pub follows_gap: bool,
    /// The maximum number of pairs of a firing alert and a receiver whose notifications are compared at one time.
    pub watches_max: usize,
}

#[derive(Default)]
pub struct Tracker {
    /// For each alert, the latest period in which it fired, with what Alertmanager and Carillon have notified about it.
    firings: BTreeMap<AlertHash, Firing>,
    /// The records of earlier firings of alerts that have since fired again. Each is kept until its comparison with
    /// Alertmanager has been saved.
    replaced: Vec<Firing>,
    /// Alertmanager's notification log as the last poll found it.
    log: Option<Log>,
    /// When Alertmanager was first polled.
    began_at: Option<Time>,
    /// The hashes of the alerts that Alertmanager had already notified as firing when it was first polled.
    notified_before: BTreeSet<u64>,
    reloaded_at: Option<Time>,
    watched: Option<Watched>,
    /// Whether the last poll of Alertmanager found more firing alerts than may be tracked ([`Round::watches_max`]).
    pub is_full: bool,
}

/// An unbroken period in which one clustered Alertmanager process was polled so often that hardly any firing alert can
/// have been missed.
#[derive(Clone, Copy)]
struct Watched {
    since: Time,
    /// The start time of the Alertmanager process that was polled throughout this period.
    started_at: Time,
}

impl Round<'_> {
    fn is_held(&self, firing: &Firing) -> bool {
        self.api.alerts.get(firing.fingerprint).is_some_and(|entry| self.api.dispatcher.has_in_group(&entry))
    }

    /// Whether Carillon's notification log entry for `key` has listed `alert` as firing since before the last restart
    /// or reload (`reset_at`). If so, Carillon may have missed that the alert ended in between.
    fn is_left_open(&self, key: &LogKey, alert: AlertHash, reset_at: Option<Time>) -> bool {
        self.nflog.peek(key).is_some_and(|ours| Some(ours.notified_at) < reset_at && ours.has_as_firing(alert))
    }

    /// Returns Carillon's groups whose first flush is over or imminent, so that a new alert has to wait for a later
    /// one.
    fn running_groups(&self) -> BTreeSet<GroupId> {
        let groups = self.api.dispatcher.group_snapshots(self.now).into_iter();
        let running = groups.filter(|group| group.has_flushed || group.next_flush - self.now < COPY_TIME);
        running.map(|group| self.routing.group_of(&group.route, &group.labels)).collect()
    }
}

impl Tracker {
    /// Routes all tracked alerts again, after Alertmanager's or Carillon's configuration has changed.
    pub fn reroute(&mut self, routing: &Routing, now: Time) {
        self.reloaded_at = Some(now);
        for firing in self.firings.values_mut() {
            firing.route(routing);
        }
    }

    /// Updates the tracked alerts from those that Alertmanager lists in `state`, and begins to track new ones. Call
    /// this before the alerts are copied into this node, which may notify them at once.
    pub fn note_listed(&mut self, state: &State, round: &Round<'_>) {
        if self.began_at.is_none() {
            self.begin(state, round);
        }

        let mut new = Vec::new();
        for alert in &state.alerts {
            match self.firings.get_mut(&AlertHash::of(&alert.labels)) {
                Some(firing) if goes_on(firing, alert) => {
                    firing.listed_at = round.now;
                    firing.set_active(alert.is_active(), round.routing, round.now);
                }
                _ => new.push(alert),
            }
        }

        self.is_full = false;
        if !new.is_empty() {
            self.add_firings(&new, round);
        }
        self.note_watched(state, round);
    }

    fn note_watched(&mut self, state: &State, round: &Round<'_>) {
        let is_close = state.has_peers && round.lag <= CLOSE_LAG_MAX && !self.is_full;
        let unbroken = self.watched.filter(|watched| watched.started_at == state.started_at && !round.follows_gap);
        self.watched = is_close.then(|| unbroken.unwrap_or(Watched { since: round.now, started_at: state.started_at }));
    }

    /// Handles the first poll of Alertmanager, and remembers what it had already notified. Alerts that this node has
    /// stored from its previous run are tracked as having fired before the comparison began.
    fn begin(&mut self, state: &State, round: &Round<'_>) {
        self.began_at = Some(round.now);
        let entries = state.log.iter().flat_map(Log::values);
        self.notified_before = entries.flat_map(|entry| entry.firing.iter().copied()).collect();

        let stored = round.api.alerts.snapshot().into_iter().filter(|entry| entry.name() != MISSING_ALERT);
        for entry in stored.take(round.watches_max) {
            let alert = entry.alert();
            let mut firing = Firing::new(&alert.labels, alert.starts_at, round.routing, round.lag, round.now);
            firing.is_old = true;
            firing.listed_at = alert.updated_at.min(round.now - round.lag);
            firing.assume_maybe_notified(round.routing);
            self.firings.insert(AlertHash::of(&alert.labels), firing);
        }
    }

    fn add_firings(&mut self, alerts: &[&ListedAlert], round: &Round<'_>) {
        let Round { routing, now, .. } = *round;
        let occupied = self.occupied_groups(now);
        let running = LazyCell::new(|| round.running_groups());
        let mut watches: usize = self.firings.values().map(|firing| firing.watches.len()).sum();

        for alert in alerts {
            if watches >= round.watches_max {
                self.is_full = true;
                return;
            }

            let hash = AlertHash::of(&alert.labels);
            let mut firing = Firing::new(&alert.labels, alert.starts_at, routing, round.lag, now);
            firing.is_old = self.is_from_before(hash, alert, now);
            watches += firing.watches.len();

            if let Some(mut before) = self.firings.remove(&hash) {
                before.end(routing, now);
                firing.follow_on(&before, round.is_held(&before));
                self.replaced.push(before);
            }

            if firing.is_old || round.follows_gap {
                firing.assume_maybe_notified(routing);
            } else {
                let ours = routing.our_router.targets(&alert.labels);
                let is_ours = |group: GroupId| ours.iter().any(|route| routing.group_of(route, &alert.labels) == group);
                firing.open_groups(|group| !occupied.contains(&group) || (is_ours(group) && !running.contains(&group)));
            }

            firing.set_active(alert.is_active(), routing, now);
            self.firings.insert(hash, firing);
        }
    }

    /// Returns the groups that Alertmanager may have at `now`: those with an alert that fires, or that has ended but
    /// may still await its last flush.
    fn occupied_groups(&self, now: Time) -> BTreeSet<GroupId> {
        let mut groups = BTreeSet::new();
        for firing in self.firings.values() {
            let paths = firing.watches.iter().flat_map(|watch| &watch.paths);
            let recent = paths.filter(|path| firing.may_be_in_group(flush_time(&path.route), now));
            groups.extend(recent.map(|path| path.group));
        }
        groups
    }

    /// Whether `alert` began to fire before this node first polled Alertmanager. Such an alert may show up only in a
    /// later poll, because a restarted Alertmanager lists an old alert only after its next post.
    fn is_from_before(&mut self, hash: AlertHash, alert: &ListedAlert, now: Time) -> bool {
        let began_at = self.began_at.unwrap_or(now);
        let was_notified = self.notified_before.remove(&hash.0);
        began_at == now || (was_notified && alert.starts_at < began_at)
    }

    /// Marks the tracked alerts that Alertmanager no longer lists as ended. If this node still keeps its copy of one,
    /// as after a restart of Alertmanager, that alert is only marked as inactive.
    pub fn note_vanished(&mut self, round: &Round<'_>) {
        let Round { api, routing, now, .. } = *round;

        for firing in self.firings.values_mut() {
            if firing.listed_at == now || firing.until.is_some() {
                continue;
            }

            if api.alerts.get(firing.fingerprint).is_some_and(|entry| !entry.lock().explicit) {
                firing.set_active(false, routing, now);
            } else {
                firing.end(routing, now);
            }
        }
    }

    /// Finds alerts under an acknowledgement (an `ACK!` silence) that Carillon has notified and Alertmanager has not,
    /// and marks that difference as intended. Carillon notifies a new firing despite such a silence, while Alertmanager
    /// mutes it.
    pub fn note_acknowledged(&mut self, round: &Round<'_>) {
        let is_muted = |firing: &Firing| firing.until.is_none() && firing.active_since.is_none();

        for firing in self.firings.values_mut().filter(|firing| firing.has_changed && is_muted(firing)) {
            let Some(since) = acknowledged_at(firing, round.api, round.now) else { continue };
            for integration_watch in firing.watches.iter_mut().flat_map(|watch| &mut watch.integration_watches) {
                if integration_watch.theirs.notified_at.is_none()
                    && integration_watch.ours.notified_at >= Some(since + round.lag)
                {
                    integration_watch.deliberate = Some(Deliberate::NewFiringUnderAcknowledgement);
                }
            }
        }
    }

    /// Records the notifications that are new in Alertmanager's notification `log` since the last poll. Some may be
    /// about alerts that this node has not seen or does not track. Returns their counts, as lines for the saved
    /// comparison.
    pub fn note_log(&mut self, log: Log, round: &Round<'_>) -> Vec<Line> {
        let before = self.log.take();
        let mut unseen = Vec::new();
        // All integrations of a receiver notify the same firings, so each firing is counted once per receiver.
        let mut counted = BTreeSet::new();

        for (key, entry) in &log {
            let last = before.as_ref().and_then(|log| log.get(key));
            let is_from_before = before.is_none() && self.began_at.is_some_and(|began| entry.at <= began);
            if is_from_before || last.is_some_and(|last| entry.at <= last.at) {
                continue;
            }

            let integration = integration_name(&key.integration, key.index);
            let unfollowed = self.note_entry(key, &integration, entry, last, round);
            let count = unfollowed.into_iter().filter(|alert| counted.insert((&key.receiver, *alert))).count();
            if count > 0 {
                let group = key.group_key.to_string();
                let receiver = key.receiver.to_string();
                unseen.push(Line::Unseen(Unseen { at: entry.at, group, receiver, integration, count }));
            }
        }

        drop(counted);
        self.log = Some(log);
        unseen
    }

    /// Records that Alertmanager has notified the alerts in its notification log `entry`. `last` is the same entry at
    /// the previous poll. Returns the hashes of the entry's alerts whose current firing this node does not track.
    fn note_entry(
        &mut self,
        key: &LogKey,
        integration: &str,
        entry: &Logged,
        last: Option<&Logged>,
        round: &Round<'_>,
    ) -> Vec<u64> {
        let is_near_reload = self.reloaded_at.is_some_and(|reload| entry.at - reload < DELIVERY_MAX);
        let reset_at = self.reloaded_at.or(self.began_at);
        let mut unfollowed = Vec::new();

        for &alert in &entry.firing {
            let is_repeated = last.is_some_and(|last| last.has(alert));
            let Some(firing) = self.firings.get_mut(&AlertHash(alert)) else {
                if !is_repeated || !self.is_full {
                    unfollowed.push(alert);
                }
                continue;
            };

            let is_old = firing.is_old;
            let is_over = firing.until.is_some_and(|until| until < entry.at);
            let may_be_stale = self.watched.is_some_and(|watched| may_be_stale(firing, entry, watched));
            let integration_watch = firing.watch(&key.receiver).integration_watch(integration);
            if is_repeated && (is_old || integration_watch.theirs.continues) {
                continue;
            }
            if !integration_watch.theirs.notify(entry.at) {
                if !is_over || is_repeated {
                    continue;
                }

                if may_be_stale {
                    integration_watch.stale_repeat.get_or_insert(entry.at);
                    firing.has_changed = true;
                } else {
                    unfollowed.push(alert);
                }
                continue;
            }

            if integration_watch.ours.notified_at.is_none() && integration_watch.cause.is_none() {
                integration_watch.ours.continues |= round.is_left_open(key, AlertHash(alert), reset_at);
                let notification =
                    TheirNotification { firing, receiver: &key.receiver, integration, at: entry.at, is_near_reload };
                let cause = notification.cause(round.routing, round.api, round.now);
                let deliberate =
                    cause.and_then(|cause| notification.deliberate(cause, round.routing, round.api, round.now));

                let integration_watch = firing.watch(&key.receiver).integration_watch(integration);
                integration_watch.cause = cause;
                integration_watch.deliberate = deliberate;
            }
            firing.has_changed = true;
        }
        unfollowed
    }

    /// Records that Carillon would have sent the notification `sent` to the integration in `key`.
    pub fn note_own(&mut self, sent: &Notification, key: &LogKey) {
        let integration = integration_name(&key.integration, key.index);
        let their_entry = self.log.as_ref().and_then(|log| log.get(key));

        for alert in &sent.alerts {
            let hash = AlertHash::of(&alert.labels);
            let Some(firing) = self.firings.get_mut(&hash) else { continue };
            let starts_at = firing.starts_at;
            let watch = firing.watch(&sent.receiver);
            let has_other_groups = watch.paths.len() > 1;
            let integration_watch = watch.integration_watch(&integration);

            if alert.resolved_at(sent.now) {
                integration_watch.ours.may_be_firing &= has_other_groups;
            } else if integration_watch.ours.notify(sent.now) {
                if integration_watch.theirs.notified_at.is_none() {
                    let logged = their_entry.filter(|entry| entry.has(hash.0));
                    integration_watch.cause = logged.map(|_| Cause::StillLogged);
                    integration_watch.deliberate =
                        logged.filter(|entry| entry.at < starts_at).map(|_| Deliberate::NewFiring);
                }
                firing.has_changed = true;
            }
        }
    }

    /// Records that Carillon could not build the message for the notification `unsent` to `integration`.
    pub fn note_unbuilt(&mut self, unsent: &Notification, integration: &str) {
        for alert in unsent.alerts.iter().filter(|alert| !alert.resolved_at(unsent.now)) {
            let Some(firing) = self.firings.get_mut(&AlertHash::of(&alert.labels)) else { continue };
            let integration_watch = firing.watch(&unsent.receiver).integration_watch(integration);

            if integration_watch.ours.notified_at.is_none() && integration_watch.cause != Some(Cause::NoMessage) {
                integration_watch.cause = Some(Cause::NoMessage);
                integration_watch.deliberate = None;
                firing.has_changed = true;
            }
        }
    }

    /// Whether all alerts in the notification `sent` were already firing before this node began to compare itself with
    /// Alertmanager.
    pub fn are_old(&self, sent: &Notification) -> bool {
        sent.alerts.iter().all(|alert| self.firings.get(&AlertHash::of(&alert.labels)).is_some_and(|it| it.is_old))
    }

    /// Returns up to `count` tracked alerts whose comparison with Alertmanager has changed and must be saved, and marks
    /// them as saved.
    pub fn take_changes(&mut self, count: usize) -> Vec<SeenFiring> {
        let all = self.replaced.iter_mut().chain(self.firings.values_mut());
        all.filter_map(Firing::take_change).take(count).collect()
    }

    /// Stops tracking the ended alerts whose comparison is saved. An alert stays while Alertmanager or Carillon may
    /// still notify it, or may mistake its next firing for the old one.
    pub fn forget(&mut self, round: &Round<'_>) {
        let long_ago = round.now - DELIVERY_MAX;
        self.replaced.retain(|firing| firing.has_changed);
        self.firings.retain(|_, firing| firing.has_changed || !firing.is_past(long_ago) || round.is_held(firing));
    }
}

/// Whether Alertmanager's log `entry` may be just a delayed notification. The entry lists an alert as firing after its
/// `firing` ended, which would otherwise mean that the alert has fired again.
///
/// An Alertmanager sends a flush's content only after waiting for its peer position, so it may say "firing" after the
/// end. That explains an entry only if it came soon, and if the polls (`watched`) cannot have missed another firing.
fn may_be_stale(firing: &Firing, entry: &Logged, watched: Watched) -> bool {
    let is_soon = firing.until.is_some_and(|until| entry.at - until <= DELIVERY_MAX);
    is_soon && watched.since <= firing.listed_at
}

/// Whether `alert`, as Alertmanager now lists it, has fired without a break since `firing` began. A `startsAt` after
/// the last poll shows that the alert has ended and fired again in between.
fn goes_on(firing: &Firing, alert: &ListedAlert) -> bool {
    let has_new_start = alert.starts_at > firing.starts_at && alert.starts_at > firing.listed_at;
    firing.until.is_none() && !has_new_start
}
