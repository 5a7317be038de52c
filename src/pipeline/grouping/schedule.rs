//! Computes when a group is flushed (docs/developing/notifying.md). Pure: events go in, and the time of the next flush
//! comes out.
//!
//! As in Alertmanager, a group is first flushed `group_wait` after its first alert, and then every `group_interval`,
//! whether anything is due or not. Each of these times is a *tick*, and together they form the group's *grid*. Nodes
//! whose grids differ all move to the grid of the newest notification.

use std::time::Duration;

use chrono::TimeDelta;

use crate::{
    alert::Alert,
    base::{
        clock::{Time, delta},
        durations::{CLOCK_ERROR, PAUSE_MISSES_FLUSHES, SAME_FLUSH},
    },
    pipeline::notify::{
        dedup::Flush,
        grid::{last_until, nanos, next_after, plus},
        peer::FlushTimes,
    },
};

/// The flush times of one group.
#[derive(Clone, Copy, Debug)]
pub struct Schedule {
    /// The time of the next flush.
    next: Time,
    /// One of the group's regular flush times. All others lie a whole number of `group_interval`s from it.
    anchor: Time,
    /// The scheduled time of the last regular flush. It differs from `flushed_at` if an extra flush has run since, for
    /// example because of a reload.
    last_tick: Time,
    /// The time before which logged notifications belong to an earlier group with the same key. It is set, for example,
    /// at a reload and when the group begins again with `group_wait`. `None` means that any notification may be this
    /// group's.
    since: Option<Time>,
    /// When the group got its first alert.
    began_at: Time,
    flushed_at: Option<Time>,
    reloaded_at: Option<Time>,
}

/// What the arrival of an alert means for its group's flush times.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Arrival {
    /// The alert is the first of a new group.
    Opens,
    /// The alert is the first of a group that a reload has created.
    OpensAtReload,
    /// The alert is resolved and its group was deleted here, but a peer has notified it as firing in the flush at
    /// `last_tick`. The group is created again to send the resolution.
    Reopens { last_tick: Time },
    /// Alertmanager would have deleted the group, and would create a new one for this alert.
    StartsOver {
        /// Whether the group still has firing alerts that were restored from disk and are not confirmed yet. A first
        /// flush that is already scheduled for them is then not postponed.
        keeps_wait: bool,
    },
    /// The alert reached some node before the group was created here, so the first flush may come sooner. Example: a
    /// peer got alert a at 0, and this node gets b at 1 and a at 2. On both nodes, `group_wait` counts from 0.
    AmongFirst,
    /// The alert changes no flush time, and waits for the group's next flush.
    Follows,
}

/// When an alert began, and when a node accepted it.
#[derive(Clone, Copy, Debug)]
pub struct Onset {
    pub starts_at: Time,
    pub accepted_at: Time,
}

impl Onset {
    pub fn of(alert: &Alert) -> Self {
        Onset { starts_at: alert.starts_at, accepted_at: alert.accepted_at }
    }

    /// Returns the time of the first flush for a group that begins with this alert. An alert that has fired for longer
    /// than `group_wait` is flushed at once.
    pub fn first_tick(self, group_wait: Duration, now: Time) -> Time {
        if self.starts_at + delta(group_wait) < now {
            now
        } else {
            (self.accepted_at.min(now) + delta(group_wait)).max(now)
        }
    }
}

impl Schedule {
    /// Creates the schedule of a new group that is first flushed at `first_tick`. Notifications from before `now` may
    /// count as this group's, because a peer may have created the group earlier.
    pub fn new(first_tick: Time, now: Time) -> Self {
        Schedule {
            next: first_tick,
            anchor: first_tick,
            last_tick: now,
            since: None,
            began_at: now,
            flushed_at: None,
            reloaded_at: None,
        }
    }

    /// Creates the schedule of a group that waits for `group_wait` again, and ignores all notifications from before
    /// `now`.
    fn starting_over(first_tick: Time, now: Time) -> Self {
        Schedule { since: Some(now), ..Schedule::new(first_tick, now) }
    }

    /// Creates a schedule that continues the flush times of a peer, whose last notification was from the flush at
    /// `tick`.
    fn continuing(tick: Time, interval: Duration, now: Time) -> Self {
        let next = next_after(tick, now - TimeDelta::nanoseconds(1), interval);
        Schedule { anchor: tick, flushed_at: Some(tick), ..Schedule::new(next, now) }
    }

    pub fn next(&self) -> Time {
        self.next
    }

    /// Returns the time of the last flush, or `None` while the group waits for its first.
    pub fn flushed_at(&self) -> Option<Time> {
        self.flushed_at
    }

    pub fn last_flush(&self, shares_entry: bool) -> Flush {
        Flush { tick: self.last_tick, since: self.since, shares_entry }
    }

    /// Whether an alert is one of the group's very first: some node had already accepted it when this node created the
    /// group. `onset` has the time of that acceptance.
    pub fn began_with(&self, onset: Onset) -> bool {
        onset.accepted_at <= self.began_at
    }

    /// Whether the group waits for a first flush that is later than `tick`.
    pub fn waits_beyond(&self, tick: Time) -> bool {
        self.flushed_at.is_none() && tick < self.next
    }

    /// Adds an extra flush at `at`, if that is before the next flush. The regular flush times do not move.
    pub fn add_flush(&mut self, at: Time) {
        self.next = self.next.min(at);
    }

    /// Updates the flush times for an alert that has joined the group. `tick` is the first flush that a new group would
    /// have for this alert.
    pub fn alert_arrived(&mut self, arrival: Arrival, tick: Time, interval: Duration, now: Time) {
        match arrival {
            Arrival::Opens => *self = Schedule::new(tick, now),
            Arrival::OpensAtReload => *self = Schedule::starting_over(tick, now),
            Arrival::Reopens { last_tick } => *self = Schedule::continuing(last_tick, interval, now),
            Arrival::StartsOver { keeps_wait } => {
                let before = std::mem::replace(self, Schedule::starting_over(tick, now));
                // A notification that is still being retried belongs to the earlier flush, and must not count as the
                // new group's.
                self.last_tick = before.last_tick;
                if keeps_wait && before.flushed_at.is_none() {
                    self.add_flush(before.next);
                }
            }
            Arrival::AmongFirst if self.waits_beyond(tick) => self.move_to(tick),
            Arrival::AmongFirst | Arrival::Follows => {}
        }
    }

    /// Adds an extra flush when a sender or a peer confirms an alert that was restored from disk. `tick` is when the
    /// alert was originally due to be flushed. The restart thus does not make it wait for `group_wait` a second time,
    /// or for a flush that was lost.
    ///
    /// The flush is at least [`SAME_FLUSH`] away, so that the other alerts of the same post can join first.
    pub fn disk_alert_confirmed(&mut self, tick: Time, now: Time) {
        self.add_flush(tick.max(now + SAME_FLUSH));
    }

    /// Moves the next flush to `tick`. If that is the group's first flush, all later ones move with it.
    pub fn move_to(&mut self, tick: Time) {
        self.next = tick;
        if self.flushed_at.is_none() {
            self.anchor = tick;
        }
    }

    /// Records a flush at `now`, and schedules the next one.
    pub fn flushed(&mut self, interval: Duration, now: Time) {
        // A timer may fire an instant early. One that is much earlier means that the wall clock was set back.
        let moment = if self.next - now > SAME_FLUSH { now } else { now.max(self.next) };

        if now - self.next > delta(PAUSE_MISSES_FLUSHES) {
            // As in Alertmanager, a late flush shifts all later ones. That is undone if a peer turns out to have sent
            // this flush's notification.
            self.anchor = now;
            self.since = Some(self.next - CLOCK_ERROR);
        }

        self.flushed_at = Some(moment);
        self.move_grid(self.anchor, interval);
    }

    /// Whether a flush at `tick` is out of step with this group's regular flushes, which come once every `interval`.
    pub fn differs_from(&self, tick: Time, interval: Duration) -> bool {
        last_until(tick, self.last_flush_or_start(), interval) != self.last_tick
    }

    /// Aligns the group's flush times with those of a peer, which sent a notification from its flush at `tick`.
    /// `is_first` says whether the current flush is the group's first. Returns `false` if the current flush has to be
    /// skipped in favour of the next one.
    pub fn peer_sent(&mut self, tick: Time, interval: Duration, is_first: bool) -> bool {
        self.move_grid(tick, interval);
        let is_about_to_come = self.next - self.last_flush_or_start() < SAME_FLUSH.min(delta(interval / 2));
        !is_about_to_come && (!is_first || self.last_tick == tick)
    }

    /// Ignores the notification of the flush at `tick` from now on, because it belongs to an earlier group with the
    /// same key.
    pub fn disown(&mut self, tick: Time) {
        self.since = Some(self.last_flush_or_start().min(tick + TimeDelta::nanoseconds(1)));
    }

    /// Schedules an immediate flush after a reload, as Alertmanager does, unless the group is still in its
    /// `group_wait`. With `has_new_interval`, the later flushes count from `now`.
    ///
    /// If the previous reload was less than `group_wait` ago, the flush waits for `newest_tick`, at which the group's
    /// newest alert has had its `group_wait`. Alertmanager may wait that long too, since it lets a random alert decide.
    /// Otherwise a busy group would send a message at each of many reloads.
    pub fn reloaded(&mut self, has_new_interval: bool, group_wait: Duration, newest_tick: Time, now: Time) {
        let previous = self.reloaded_at.replace(now);
        if self.flushed_at.is_none() {
            return;
        }

        if !has_new_interval && previous.is_some_and(|at| now - at < delta(group_wait)) {
            self.add_flush(newest_tick);
        } else {
            self.next = now;
        }
        self.since = Some(now);
        if has_new_interval {
            self.anchor = now;
        }
    }

    /// Returns the flush times in the form that is sent to a peer which catches up after a start or a pause.
    pub fn flush_times(&self) -> FlushTimes {
        FlushTimes { next: self.next, anchor: self.anchor, since: self.since, flushed_at: self.flushed_at }
    }

    /// Takes over the flush times of a peer that kept flushing while this node was down or paused. The next flush is at
    /// most `wait_max` after `now`.
    pub fn adopt(&mut self, theirs: FlushTimes, interval: Duration, wait_max: Duration, now: Time) {
        self.next = theirs.next.min(plus(now, nanos(wait_max)));
        self.anchor = theirs.anchor;
        self.since = theirs.since;
        self.flushed_at = theirs.flushed_at;

        self.last_tick = last_until(self.anchor, self.last_flush_or_start(), interval);
    }

    fn last_flush_or_start(&self) -> Time {
        self.flushed_at.unwrap_or(self.began_at)
    }

    fn move_grid(&mut self, anchor: Time, interval: Duration) {
        self.anchor = anchor;
        self.last_tick = last_until(anchor, self.last_flush_or_start(), interval);
        self.next = next_after(anchor, self.last_flush_or_start(), interval);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn at(seconds: f64) -> Time {
        #[allow(clippy::cast_possible_truncation, reason = "test times are small")]
        let millis = (seconds * 1000.0).round() as i64;
        Time::from_timestamp_millis(1_700_000_000_000 + millis).unwrap()
    }

    const INTERVAL: Duration = Duration::from_secs(300);

    fn begin(now: f64, starts_at: f64, accepted_at: f64) -> Time {
        Onset { starts_at: at(starts_at), accepted_at: at(accepted_at) }.first_tick(Duration::from_secs(30), at(now))
    }

    fn flushed(first_tick: f64, now: f64) -> Schedule {
        let mut schedule = Schedule::new(at(first_tick), at(0.0));
        schedule.flushed(INTERVAL, at(now));
        schedule
    }

    #[test]
    fn each_kind_of_arrival_gets_its_timer() {
        let waiting = Schedule::new(at(110.0), at(80.0));
        let running = flushed(30.0, 30.0);
        let starts_over = |keeps_wait| Arrival::StartsOver { keeps_wait };

        // The alert arrives at 100. Each row has the schedule, the arrival, the alert's own first flush time, the next
        // two flushes, and whether the group ignores earlier notifications.
        let table = [
            (waiting, Arrival::Opens, 130.0, [130.0, 430.0], false),
            (waiting, Arrival::OpensAtReload, 130.0, [130.0, 430.0], true),
            (waiting, Arrival::Reopens { last_tick: at(20.0) }, 130.0, [320.0, 620.0], false),
            (running, starts_over(false), 130.0, [130.0, 430.0], true),
            (waiting, starts_over(false), 130.0, [130.0, 430.0], true),
            (waiting, starts_over(true), 130.0, [110.0, 130.0], true),
            (running, starts_over(true), 400.0, [400.0, 700.0], true),
            (waiting, Arrival::AmongFirst, 105.0, [105.0, 405.0], false),
            (waiting, Arrival::AmongFirst, 130.0, [110.0, 410.0], false),
            (running, Arrival::AmongFirst, 105.0, [330.0, 630.0], false),
            (waiting, Arrival::Follows, 105.0, [110.0, 410.0], false),
            (running, Arrival::Follows, 105.0, [330.0, 630.0], false),
        ];

        for (row, (mut schedule, arrival, tick, flushes, disowns)) in table.into_iter().enumerate() {
            schedule.alert_arrived(arrival, at(tick), INTERVAL, at(100.0));
            let first = schedule.next();
            schedule.flushed(INTERVAL, first);

            assert_eq!([first, schedule.next()], flushes.map(at), "row {row}");
            assert_eq!(schedule.since.is_some(), disowns, "row {row}");
        }
    }

    #[test]
    fn a_confirmed_alert_waits_only_for_the_rest_of_its_first_wait() {
        for (tick, next) in [(100.0, 101.0), (110.0, 110.0), (400.0, 330.0)] {
            let mut schedule = flushed(30.0, 30.0);
            schedule.disk_alert_confirmed(at(tick), at(100.0));
            assert_eq!(schedule.next(), at(next));
        }
    }

    #[test]
    fn only_a_flush_that_is_seconds_late_moves_the_later_ones() {
        assert_eq!([30.0, 32.0, 90.0].map(|now| flushed(30.0, now).next()), [330.0, 330.0, 390.0].map(at));
    }

    #[test]
    fn a_reload_adds_a_flush_and_only_a_new_interval_moves_the_later_ones() {
        for (has_new_interval, next) in [(false, 330.0), (true, 400.0)] {
            let mut schedule = flushed(30.0, 30.0);
            schedule.reloaded(has_new_interval, Duration::from_secs(30), at(120.0), at(100.0));
            assert_eq!(schedule.next(), at(100.0));
            schedule.flushed(INTERVAL, at(100.0));
            assert_eq!(schedule.next(), at(next));
        }
    }

    #[test]
    fn a_peers_flush_times_are_adopted_but_the_wait_is_capped() {
        for (theirs, next) in [(30.0, 330.0), (9000.0, 400.0)] {
            let mut schedule = Schedule::starting_over(at(100.0), at(100.0));
            schedule.adopt(flushed(theirs, theirs).flush_times(), INTERVAL, INTERVAL, at(100.0));
            assert_eq!(schedule.next(), at(next));
        }
    }

    #[test]
    fn a_new_group_waits_group_wait_from_the_acceptance() {
        assert_eq!(begin(0.0, 0.0, 0.0), at(30.0));
        assert_eq!(begin(9.0, -10.0, 0.0), at(30.0), "a node that receives it later has the same tick");
    }

    #[test]
    fn an_alert_that_fires_longer_than_group_wait_is_due_at_once() {
        assert_eq!(begin(0.0, -30.1, 0.0), at(0.0));
        assert_eq!(begin(0.0, -30.0, 0.0), at(30.0), "not at the limit itself");
    }

    #[test]
    fn a_group_that_was_notified_goes_on_in_its_schedule() {
        assert_eq!(Schedule::continuing(at(10.0), INTERVAL, at(1000.0)).next(), at(1210.0));
        assert_eq!(
            Schedule::continuing(at(10.0), INTERVAL, at(310.0)).next(),
            at(310.0),
            "a tick that is just due is taken"
        );
    }

    #[test]
    fn ticks_lie_on_the_grid_and_after_now() {
        let interval = Duration::from_secs(10);
        assert_eq!(next_after(at(2.0), at(2.0), interval), at(12.0));
        assert_eq!(next_after(at(2.0), at(35.0), interval), at(42.0));
        assert_eq!(last_until(at(2.0), at(35.0), interval), at(32.0));
        assert_eq!(last_until(at(2.0), at(32.0), interval), at(32.0));
    }

    proptest! {
        #[test]
        fn the_next_tick_is_at_most_one_interval_away(anchor in -1e9..1e9, now in -1e9..1e9, seconds in 1u64..100_000) {
            let anchor = at(anchor);
            let now = at(now);
            let interval = Duration::from_secs(seconds);
            let next = next_after(anchor, now, interval);
            prop_assert!(next > now && next - now <= delta(interval));
            let last = last_until(anchor, now, interval);
            prop_assert!(last <= now && next - last == delta(interval));
        }
    }
}
