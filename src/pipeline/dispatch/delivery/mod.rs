//! The notifications that are due, and when each gets its next attempt.
//!
//! A delivery lasts from the flush that finds a notification due until it is sent, no longer due, or refused permanently
//! (the next flush then finds it again). There is at most one for a key. It is queued in its lane, running an attempt, or
//! asleep on a timer; only a running one has a task.
//!
//! An [`Attempt`] that is returned from here occupies a slot in its lane. The caller has to run it, and then call
//! [`Deliveries::finish`] and [`Deliveries::release_slot`].

mod backlog;
mod refusals;
mod state;

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
};

use parking_lot::Mutex;
use tokio::{sync::Notify, time::Instant};

use self::{
    refusals::Refusals,
    state::{Delivery, Stage},
};
use super::{
    DispatcherParts,
    attempt::{Attempt, CutOff, EpisodeChange, Failure, FollowUp, Outcome, Target},
    content::{Content, Evaluation},
    group::Group,
    groups::Groups,
    log_notes,
    plan::IntegrationInfo,
    timers::{Timer, Timers},
    views::DeliveryStatus,
};
use crate::{
    base::{
        clock::{Clock, Time},
        metrics::Metrics,
        random::Random,
    },
    net::trace::Span,
    pipeline::notify::{
        Peer, Progress,
        due::Fact,
        floor::{ALERTMANAGER_SETTLES, Floor},
        lanes::{self, Lane, Lanes},
        peer::{End, Failing},
        retry::{self, Failures},
    },
    state::nflog::{LogKey, Nflog},
};

/// After so many failures, a group in which nothing fires any more shares probes with others of its kind.
const FAILURES_UNTIL_SHARED: u32 = 3;

pub(super) struct Deliveries {
    clock: Clock,
    random: Random,
    metrics: Arc<Metrics>,
    nflog: Arc<Nflog>,
    peer: Peer,
    timers: Arc<Timers>,
    started: Instant,
    table: Mutex<Table>,
    /// Signalled when the last slot is released.
    idle: Notify,
}

struct Table {
    lanes: Lanes<LogKey>,
    by_key: HashMap<LogKey, Delivery>,
    refusals: Refusals,
    stopped: bool,
}

impl Deliveries {
    pub fn new(parts: &DispatcherParts, timers: Arc<Timers>) -> Self {
        Deliveries {
            clock: parts.clock.clone(),
            random: parts.random.clone(),
            metrics: parts.metrics.clone(),
            nflog: parts.nflog.clone(),
            peer: parts.peer.clone(),
            timers,
            started: parts.clock.monotonic(),
            table: Mutex::new(Table {
                lanes: Lanes::new(parts.open_files_max),
                by_key: HashMap::new(),
                refusals: Refusals::default(),
                stopped: false,
            }),
            idle: Notify::new(),
        }
    }

    /// Starts a delivery for what a flush found due, or updates the one in progress. `count` is the log entry's count of
    /// notifications.
    pub fn submit(&self, target: Target, found: &Evaluation, count: u64, flush_span: &Span) -> Option<Attempt> {
        let mut table = self.table.lock();
        let now = self.clock.monotonic();
        if let Some(delivery) = table.by_key.get_mut(&target.key) {
            delivery.group = target.group;
            delivery.backlog.add_facts(found.now, count, &found.facts);
            delivery.cut_off_for_new_alerts(&found.facts, target.route.route.group_interval, now);
            delivery.is_over = found.facts.iter().all(|fact| fact.resolved || fact.is_hidden());
            if !delivery.is_over && table.lanes.stop_sharing(&target.integration.lane, &target.key) {
                table.by_key.get_mut(&target.key)?.floor = self.floor_from(now, &target.integration);
                self.retry_now(&mut table, vec![target.key.clone()]);
            }
            drop(table);
            // The delivery may end with a request that is in flight already, and lacks these.
            let firing = found.facts.iter().filter(|fact| !(fact.muted || fact.resolved || fact.unconfirmed));
            log_notes::missed(&self.nflog, &target.key, firing.map(|fact| fact.hash), found.now);
            return None;
        }
        let floor = self.floor_from(now, &target.integration);
        let has_slot = self.take_slot(&mut table, &target, floor);
        let delivery = Delivery::new(target.group.clone(), now, floor, flush_span.context().cloned());
        let delivery = table.by_key.entry(target.key.clone()).or_insert(delivery);
        if !has_slot {
            delivery.backlog.add_facts(found.now, count, &found.facts);
            return None;
        }
        Some(Attempt { flush_span: flush_span.clone(), ..delivery.begin_attempt(target) })
    }

    /// Handles the [`Timer::Resume`] that was set for `at`.
    pub fn resume(&self, key: &LogKey, at: Instant) -> Option<Attempt> {
        let is_current = |delivery: &&Delivery| delivery.stage == Stage::Asleep(at);
        let group = self.table.lock().by_key.get(key).filter(is_current)?.group.clone();
        let Some(target) = Target::find(group, key) else {
            self.table.lock().by_key.remove(key);
            self.peer.end(key, End::NotDue);
            return None;
        };
        let mut table = self.table.lock();
        let floor = table.by_key.get(key)?.floor;
        let has_slot = self.take_slot(&mut table, &target, floor);
        let delivery = table.by_key.get_mut(key)?;
        delivery.stage = Stage::Queued;
        has_slot.then(|| delivery.begin_attempt(target))
    }

    /// Handles a [`Timer::Floor`]: starts the delivery if it still waits in its lane.
    pub fn force(&self, key: &LogKey) -> Option<Attempt> {
        let now = self.clock.monotonic();
        let is_overdue = |delivery: &&Delivery| delivery.stage == Stage::Queued && delivery.floor.at() <= now;
        let group = self.table.lock().by_key.get(key).filter(is_overdue)?.group.clone();
        let target = Target::find(group, key)?;
        let mut table = self.table.lock();
        if table.stopped || table.by_key.get(key)?.stage != Stage::Queued {
            return None;
        }
        if !table.lanes.force(&target.integration.lane, key) {
            self.timers.set(now + lanes::WAIT_MAX, Timer::Floor(Box::new(key.clone())));
            return None;
        }
        self.count_running(&table);
        Some(Attempt { is_forced: true, ..table.by_key.get_mut(key)?.begin_attempt(target) })
    }

    /// The next queued delivery that the limits allow to start.
    pub fn next_queued(&self) -> Option<Attempt> {
        loop {
            let mut table = self.table.lock();
            if table.stopped {
                return None;
            }
            let (lane, key) = table.lanes.start_next(self.clock.monotonic())?;
            self.count_running(&table);
            let group = table.by_key.get(&key).map(|delivery| delivery.group.clone());
            // A group must not be locked under the table's lock.
            drop(table);
            let target = group.and_then(|group| Target::find(group, &key));
            let mut table = self.table.lock();
            if let (Some(target), Some(delivery)) = (target, table.by_key.get_mut(&key)) {
                return Some(delivery.begin_attempt(target));
            }
            table.remove(&lane, &key);
            self.peer.end(&key, End::NotDue);
            drop(table);
            self.release_slot(&lane);
        }
    }

    /// Registers a request whose content was built at `content_at`. The returned signal asks to cancel it. `None` if
    /// there is no such delivery.
    pub fn begin_request(&self, target: &Target, content_at: Time) -> Option<(Arc<Notify>, EpisodeChange)> {
        let (interval, now) = (target.route.route.group_interval, self.clock.monotonic());
        Some(self.table.lock().by_key.get_mut(&target.key)?.begin_request(content_at, interval, now))
    }

    /// Adds content that was not delivered to the backlog, so that its alerts are notified even if they resolve meanwhile.
    pub fn postpone(&self, key: &LogKey, content: &Content) {
        if let Some(delivery) = self.table.lock().by_key.get_mut(key) {
            delivery.backlog.add(
                content.notification.now,
                content.log_count(),
                content.firing(),
                content.explicit_ends(),
            );
        }
    }

    /// See [`backlog::Backlog::apply`].
    pub fn apply_backlog(&self, key: &LogKey, facts: &mut [Fact], count: u64) {
        if let Some(delivery) = self.table.lock().by_key.get(key) {
            delivery.backlog.apply(facts, count);
        }
    }

    /// See [`Deliveries::wake_if_holding_ends`].
    pub fn set_holds_ends(&self, key: &LogKey, holds_ends: bool) {
        if let Some(delivery) = self.table.lock().by_key.get_mut(key) {
            delivery.holds_ends = holds_ends;
        }
    }

    /// Ends the delivery or schedules its next attempt, and ends this node's claim.
    pub fn finish(&self, attempt: &Attempt, outcome: &Outcome) -> FollowUp {
        let target = &attempt.target;
        let (key, lane) = (&target.key, &target.integration.lane);
        // The claim ends under the lock. Otherwise the key's next attempt could start first, and lose its claim.
        let mut table = self.table.lock();
        let (mut follow_up, mut is_woken) = (FollowUp::default(), false);
        if let Some(delivery) = table.by_key.get_mut(key) {
            (delivery.floor, delivery.delay) = (attempt.floor, attempt.delay);
            (is_woken, follow_up) = (delivery.is_woken, delivery.end_attempt(outcome));
        }
        match outcome {
            Outcome::Notified { .. } => {
                let failed_before = table.lanes.succeeded(lane, key);
                for key in &failed_before {
                    if let Some(delivery) = table.by_key.get_mut(key) {
                        delivery.floor.end_back_off(self.clock.monotonic());
                    }
                }
                self.retry_now(&mut table, failed_before);
                table.by_key.remove(key);
                self.peer.end(key, End::Notified);
            }
            Outcome::NotDue(_) => {
                table.remove(lane, key);
                self.peer.end(key, End::NotDue);
            }
            Outcome::Wait(wait) => {
                self.peer.end(key, End::SteppedBack);
                self.sleep(&mut table, key, if is_woken { self.clock.monotonic() } else { wait.until });
            }
            Outcome::Failed(failure) => {
                follow_up.failing = self.fail(&mut table, target, failure);
                self.peer.end(key, follow_up.failing.map_or(End::NotDue, End::Failed));
            }
            Outcome::Abandoned => {
                table.by_key.remove(key);
                self.peer.end(key, End::Failed(self.abandoned(key)));
            }
        }
        follow_up
    }

    pub fn release_slot(&self, lane: &Lane) {
        let mut table = self.table.lock();
        table.lanes.leave(lane);
        self.count_running(&table);
        if table.lanes.running() == 0 {
            self.idle.notify_waiters();
        }
    }

    /// Makes a delivery that sleeps, or is about to, decide again. Its back-off still applies.
    pub fn wake(&self, key: &LogKey) {
        let mut table = self.table.lock();
        let now = self.clock.monotonic();
        let Some(delivery) = table.by_key.get_mut(key) else { return };
        delivery.is_woken = true;
        if matches!(delivery.stage, Stage::Asleep(until) if until > now) && !table.stopped {
            self.sleep(&mut table, key, now);
        }
    }

    /// Wakes deliveries that sleep because their resolved alerts have to wait: firing alerts do not have to.
    pub fn wake_if_holding_ends<'a>(&self, keys: impl Iterator<Item = &'a LogKey>) {
        let mut table = self.table.lock();
        for key in keys {
            if table.by_key.get(key).is_some_and(|delivery| delivery.holds_ends && delivery.is_asleep()) {
                self.sleep(&mut table, key, self.clock.monotonic());
            }
        }
    }

    /// Resets all back-offs, and retries at once.
    pub fn retry_all(&self) {
        let mut table = self.table.lock();
        table.lanes.reset();
        table.by_key.values_mut().for_each(|delivery| delivery.failures.reset());
        let keys = table.by_key.keys().cloned().collect();
        self.retry_now(&mut table, keys);
    }

    /// After a reload: moves deliveries of removed groups to the new group with the same key and receiver.
    pub fn move_to_successors(&self, groups: &Groups) {
        let mut stale: Vec<(LogKey, Arc<Group>)> =
            self.table.lock().by_key.iter().map(|(key, delivery)| (key.clone(), delivery.group.clone())).collect();
        stale.retain(|(_, group)| group.lock().removed);
        if stale.is_empty() {
            return;
        }
        let name = |group: &Group| (group.key.clone(), group.lock().route.receiver.name.clone());
        let by_name: HashMap<_, _> = groups.all().into_iter().map(|group| (name(&group), group)).collect();
        let mut table = self.table.lock();
        for (key, _) in stale {
            let successor = by_name.get(&(key.group_key.clone(), key.receiver.clone()));
            if let (Some(successor), Some(delivery)) = (successor, table.by_key.get_mut(&key)) {
                delivery.group = successor.clone();
            }
        }
    }

    pub fn contains_any(&self, mut keys: impl Iterator<Item = LogKey>) -> bool {
        let table = self.table.lock();
        keys.any(|key| table.by_key.contains_key(&key))
    }

    pub fn status(&self, key: &LogKey) -> Option<DeliveryStatus> {
        Some(self.table.lock().by_key.get(key)?.status(self.clock.now(), self.clock.monotonic()))
    }

    /// See [`super::Dispatcher::failing_deliveries`].
    pub fn failing(&self) -> Vec<(LogKey, DeliveryStatus)> {
        fn integration(key: &LogKey) -> (&str, &str, u32) {
            (&key.receiver, &key.integration, key.index)
        }
        let (now, instant) = (self.clock.now(), self.clock.monotonic());
        let mut table = self.table.lock();
        table.refusals.prune(instant, |key| self.notified_at(key));
        let failed = table.by_key.iter().filter(|(_, delivery)| delivery.failures.count() > 0);
        let failed: HashSet<_> = failed.map(|(key, _)| integration(key)).collect();
        let waiting = table.by_key.iter().filter(|(key, delivery)| {
            delivery.failures.count() > 0 || (delivery.stage == Stage::Queued && failed.contains(&integration(key)))
        });
        let waiting = waiting.map(|(key, delivery)| (key.clone(), delivery.status(now, instant)));
        waiting.chain(table.refusals.statuses(now, instant)).collect()
    }

    /// Frees the capacity that an alert storm has left behind.
    pub fn shrink(&self) {
        let Table { lanes, by_key, refusals, .. } = &mut *self.table.lock();
        lanes.shrink();
        refusals.prune(self.clock.monotonic(), |key| self.notified_at(key));
        if by_key.capacity() > 4 * by_key.len().max(64) {
            by_key.shrink_to(2 * by_key.len());
        }
    }

    /// No attempt starts from now on.
    pub fn stop(&self) {
        self.table.lock().stopped = true;
    }

    /// Returns when no attempt is running.
    pub async fn until_idle(&self) {
        loop {
            let idle = self.idle.notified();
            if self.table.lock().lanes.running() == 0 {
                return;
            }
            idle.await;
        }
    }

    /// The floor of a notification that is due at `due`.
    fn floor_from(&self, due: Instant, integration: &IntegrationInfo) -> Floor {
        let settled = if self.peer.is_alone() { due } else { due.max(self.started + ALERTMANAGER_SETTLES) };
        Floor::new(settled + self.peer.position().wait, integration.timeout)
    }

    /// Takes a slot in the lane, or queues the key and returns `false`.
    fn take_slot(&self, table: &mut Table, target: &Target, floor: Floor) -> bool {
        if table.stopped {
            return false;
        }
        let now = self.clock.monotonic();
        let has_slot = table.lanes.enter(&target.integration.lane, &target.key, now);
        if has_slot {
            self.count_running(table);
        } else {
            self.metrics.notifications_in_flight_limit_reached_total.inc();
            self.timers.set(now + lanes::WAIT_MAX, Timer::Lanes);
            self.timers.set(floor.at().max(now + 2 * lanes::WAIT_MAX), Timer::Floor(Box::new(target.key.clone())));
        }
        has_slot
    }

    fn count_running(&self, table: &Table) {
        self.metrics.notifications_in_flight.set(i64::try_from(table.lanes.running()).unwrap_or(i64::MAX));
    }

    fn sleep(&self, table: &mut Table, key: &LogKey, until: Instant) {
        if let Some(delivery) = table.by_key.get_mut(key) {
            delivery.stage = Stage::Asleep(until);
            self.timers.set(until, Timer::Resume(Box::new(key.clone())));
        }
    }

    /// Ends the back-off of those of these deliveries that are asleep.
    fn retry_now(&self, table: &mut Table, keys: Vec<LogKey>) {
        let now = self.clock.monotonic();
        let mut timers = Vec::new();
        for key in keys {
            if let Some(delivery) = table.by_key.get_mut(&key).filter(|delivery| delivery.is_asleep()) {
                (delivery.stage, delivery.failures.retry_at) = (Stage::Asleep(now), Some(now));
                timers.push(Timer::Resume(Box::new(key)));
            }
        }
        self.timers.set_all(now, timers);
    }

    /// Schedules the retry, if there is one. Returns what the peers need to know.
    fn fail(&self, table: &mut Table, target: &Target, failure: &Failure) -> Option<Failing> {
        let (key, lane, interval) = (&target.key, &target.integration.lane, target.route.route.group_interval);
        let (now, log_count) = (self.clock.monotonic(), self.notifications_logged(key));
        let Delivery { failures, floor, is_over, .. } = table.by_key.get_mut(key)?;
        if failure.cut_off == Some(CutOff::AtLimit) {
            failures.double_limit();
        }
        let limit = failures.attempt_limit;
        if !failure.error.retry {
            table.remove(lane, key);
            if !table.refusals.add(key, failure.error.message.clone(), self.notified_at(key), interval, now) {
                self.metrics.limit_reached_total.with_label_values(&["refusals"]).inc();
            }
            // Each peer tries once; this node waits for the next flush.
            let retry_at = now + interval / 2;
            return Some(Failing { retry_at, hand_over: true, permanent: true, given_up: false, limit, log_count });
        }
        let (elsewhere, longest) = (self.peer.outlook(key, log_count).failures, retry::longest_wait(interval));
        failures.add(&failure.error, now, elsewhere, longest, self.random.unit_f64());
        let given_up = failure.cut_off == Some(CutOff::ForNewAlerts);
        if given_up {
            failures.skip_back_off(now);
        }
        let mut retry_at = failures.retry_at.unwrap_or(now);
        if *is_over && failures.count() >= FAILURES_UNTIL_SHARED {
            retry_at = *failures.retry_at.insert(table.lanes.share_probe(lane, key, retry_at));
        }
        // Nodes that all fail share one back-off, and take turns.
        let position = self.peer.position();
        *floor = Floor::new(retry_at + position.wait + longest * position.others.min(2), target.integration.timeout);
        table.lanes.failed(lane, key);
        self.sleep(table, key, retry_at);
        let hand_over = failure.cut_off.is_some() || failure.error.progress == Progress::NotSent;
        Some(Failing { retry_at, hand_over, permanent: false, given_up, limit, log_count })
    }

    /// Lets the peers take over at once.
    fn abandoned(&self, key: &LogKey) -> Failing {
        let (log_count, limit) = (self.notifications_logged(key), Failures::default().attempt_limit);
        Failing {
            retry_at: self.clock.monotonic(),
            hand_over: true,
            permanent: false,
            given_up: true,
            limit,
            log_count,
        }
    }

    fn notified_at(&self, key: &LogKey) -> Option<Time> {
        // An entry that has only notes is dated 1970.
        self.nflog.peek(key).map(|entry| entry.notified_at).filter(|at| *at > Time::UNIX_EPOCH)
    }

    fn notifications_logged(&self, key: &LogKey) -> u64 {
        self.nflog.peek(key).map_or(0, |entry| entry.log_count)
    }
}

impl Table {
    fn remove(&mut self, lane: &Lane, key: &LogKey) {
        self.by_key.remove(key);
        self.lanes.forget(lane, key);
    }
}
