//! The dedup stage: decides whether a flush has to notify an integration, and why (docs/developing/notifying.md). As in
//! Alertmanager, the group's alerts are compared with the last message in the notification log. Pure.
//!
//! A message is *due* if it has to be sent. A *firing* is one span of an alert, from its start to its resolution (its
//! *end*). A group is *open* if its last message listed a firing alert, so that a pager has an open incident for it.
//! Times in examples are seconds.

use std::{
    cell::{LazyCell, OnceCell},
    collections::HashSet,
    time::Duration,
};

use chrono::TimeDelta;

use super::{Reason, owed::Owed};
use crate::{
    alert::Phase,
    base::{
        clock::{Time, delta},
        durations::{CLOCK_ERROR, ON_TIME},
    },
    state::nflog::{AlertHash, History, LastStatus, LogEntry},
};

pub use super::fact::{Fact, Muting, Told};

/// The settings of the route and the integration that the dedup stage depends on.
#[derive(Clone, Copy, Debug)]
pub struct Terms {
    pub send_resolved: bool,
    pub group_interval: Duration,
    pub repeat_interval: Duration,
}

/// The flush being evaluated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Flush {
    /// The time for which the flush was scheduled.
    pub tick: Time,
    /// When the group started over, or was last reloaded. A message of an earlier flush cannot stand in for this flush.
    /// `None` for a new group, which a peer may have begun earlier.
    pub since: Option<Time>,
    /// Whether another route has the same key and receiver. The groups of both then share a log entry, but each keeps
    /// its own schedule.
    pub shares_entry: bool,
}

impl Flush {
    /// Whether a logged message of the flush at `tick` may belong to this group's current schedule.
    #[must_use]
    pub fn owns(&self, tick: Time) -> bool {
        !self.shares_entry && Some(tick) >= self.since
    }
}

/// The dedup stage's result for one alert: how the next message lists it, and whether it makes that message due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// The alert is listed as firing, and makes the message due because the receiver lacks it.
    NewFiring,
    /// The alert is listed as firing. The receiver has it already, so it is due again only as a repeat.
    Firing,
    /// The alert is listed as firing, but makes no message due, not even a repeat. For example, it is acknowledged.
    QuietFiring,
    /// The alert is listed as resolved, and makes the message due because the receiver has it as firing.
    End,
    /// The alert is listed as resolved. The receiver never had it as firing, so it makes a message due only if the
    /// group is open.
    UnknownEnd,
    /// The alert is listed as resolved, but makes no message due while other alerts fire. For example, the last message
    /// already had an earlier resolution of it.
    QuietEnd,
    /// The alert has ended, but is in its grace period, in which its sender may post it again after this node was down.
    /// It is left out, and a message that would close the group's incident waits for the grace period.
    Awaited,
    LeftOut,
}

impl Standing {
    const COUNT: usize = Standing::LeftOut as usize + 1;

    #[must_use]
    pub fn is_firing(self) -> bool {
        matches!(self, Standing::NewFiring | Standing::Firing | Standing::QuietFiring)
    }

    #[must_use]
    pub fn is_end(self) -> bool {
        matches!(self, Standing::End | Standing::UnknownEnd | Standing::QuietEnd)
    }
}

/// Compares a group's alerts with the notification log's entry for one integration.
pub struct Dedup<'a> {
    entry: Option<&'a LogEntry>,
    owed: Option<&'a Owed>,
    now: Time,
    /// When the request of the last message began, computed on first use.
    last_sent: OnceCell<Option<Time>>,
}

impl<'a> Dedup<'a> {
    #[must_use]
    pub fn new(entry: Option<&'a LogEntry>, owed: Option<&'a Owed>, now: Time) -> Self {
        Dedup { entry, owed, now, last_sent: OnceCell::new() }
    }

    fn history(&self, alert: AlertHash) -> Option<&'a History> {
        self.entry?.history(alert)
    }

    /// Whether a request that was answered at `answered_at` belongs to the last message. If requests of two nodes
    /// overlap, both do.
    fn is_in_last(&self, done: Time) -> bool {
        self.entry.is_some_and(|entry| {
            done == entry.notified_at || Some(done) >= *self.last_sent.get_or_init(|| last_sent(entry))
        })
    }

    /// Returns how the receiver was last notified of the alert.
    #[must_use]
    pub fn told(&self, fact: &Fact) -> Told {
        self.history(fact.hash).map_or(Told::Nothing, |history| self.told_by(history, fact))
    }

    #[inline]
    fn told_by(&self, history: &History, fact: &Fact) -> Told {
        match fact.told(history, |done| self.is_in_last(done)) {
            // Example: a peer notifies this alert at 30. A partitioned node lacks the alert, and its "all resolved" of
            // the same flush arrives at 36.
            Told::Firing if self.may_be_closed() => Told::Open,
            told => told,
        }
    }

    fn may_be_closed(&self) -> bool {
        self.entry.is_some_and(LogEntry::may_be_closed)
    }

    /// Returns the alert's status in the next message, and its snapshot. The snapshot is changed to resolved if the log
    /// has a resolution that this node's copy has missed.
    #[must_use]
    #[inline]
    pub fn standing(&self, fact: &Fact) -> (Standing, Fact) {
        use Phase::{Awaited, Ended, Expired, Firing, Held, Unconfirmed};

        let history = self.history(fact.hash);
        let missed_end = history.and_then(|history| fact.with_missed_end(history, self.now));
        let fact = missed_end.unwrap_or(*fact);
        let told = history.map_or(Told::Nothing, |history| self.told_by(history, &fact));

        // Example: a mute time interval begins at 50, and the firing from 30 is still undelivered at the flush at 60.
        // If the receiver has failed, the retries end there, as in Alertmanager. If the firing has only waited for a
        // peer, it is still sent.
        let owed = self.owed.filter(|owed| !owed.got_error() || fact.muting != Muting::Interval);
        let is_owed = || owed.is_some_and(|owed| owed.has(fact.hash, self.entry));

        let was_closed_after = |at: Time| history.and_then(|history| history.resolved).is_some_and(|end| end.done > at);
        // Example: a script gives all its firings the same dates. "Resolved" was sent at 60, and the next firing comes
        // at 70 and ends at 95. By the dates, the receiver has this firing's resolution. But no "resolved" was sent
        // after the firing came, so it stays undelivered.
        let is_closed = || {
            let ended_at = fact.accepted_at.max(fact.ends_at.min(fact.updated_at));
            told == Told::Over && fact.phase.is_over() && (missed_end.is_some() || was_closed_after(ended_at))
        };

        let standing = match (fact.muting, fact.phase, told) {
            (Muting::None | Muting::Interval, ..) if is_owed() && !is_closed() => Standing::NewFiring,
            (Muting::UntilResolved, Expired | Ended, Told::Firing | Told::Open) => Standing::End,
            (Muting::Suppressed | Muting::Interval | Muting::UntilResolved, ..)
            | (_, Awaited | Held | Expired | Ended, Told::Over) => Standing::LeftOut,

            (Muting::None, Firing, Told::Firing) => Standing::Firing,
            (Muting::None, Firing, _) => Standing::NewFiring,
            (_, Expired | Ended, Told::Firing | Told::Open) => Standing::End,
            (Muting::None, Expired | Ended, Told::Nothing) => Standing::UnknownEnd,
            (_, Expired | Ended, _) => Standing::QuietEnd,

            // An acknowledged alert goes to no new receiver. It is only sent to correct a receiver that was told
            // "resolved" after the acknowledgement.
            (Muting::Acknowledged(_), Firing, Told::Firing | Told::Open) => Standing::QuietFiring,
            (Muting::Acknowledged(since), Firing, _) if was_closed_after(since) => Standing::NewFiring,

            (_, Unconfirmed, Told::Firing) => Standing::QuietFiring,
            (_, Awaited, Told::Firing) => Standing::Awaited,
            (_, Firing | Unconfirmed | Awaited | Held, _) => Standing::LeftOut,
        };
        (standing, fact)
    }

    /// Returns why the integration must be notified now; `None` if nothing is due.
    ///
    /// `lifted(index, since)` returns whether a silence of the alert `snapshots[index]` has ended after `since`, which
    /// makes a repeat due. `lifted` is `None` if no silence has ended recently.
    #[must_use]
    pub fn reason(
        &self,
        facts: &[Fact],
        terms: Terms,
        flush: Flush,
        lifted: Option<&dyn Fn(usize, Time) -> bool>,
    ) -> Option<Reason> {
        let made_at = self.made_at(facts, terms, flush);
        let found = self.standings(facts, terms, flush, made_at);
        let has = |standing| found[standing as usize];
        let is_open = || self.entry.is_some_and(says_firing);

        if has(Standing::NewFiring) {
            return Some(if is_open() { Reason::NewAlertsAdded } else { Reason::FirstNotification });
        }

        if !has(Standing::Firing) && !has(Standing::QuietFiring) {
            let has_other_end = has(Standing::UnknownEnd) || has(Standing::QuietEnd);
            let closes = has(Standing::End) || (has_other_end && is_open());
            let waits = || has(Standing::Awaited) || self.would_close_through_silence(facts);
            return (closes && !waits()).then_some(Reason::AllAlertsResolved);
        }

        if terms.send_resolved && (has(Standing::End) || has(Standing::UnknownEnd)) {
            return Some(Reason::SomeAlertsResolved);
        }

        let is_repeat =
            has(Standing::Firing) && made_at.is_none() && self.is_repeat_due(facts, terms, flush.tick, lifted);
        is_repeat.then_some(Reason::RepeatIntervalElapsed)
    }

    /// Whether all resolutions in the message are silenced ones, while another notified alert may still fire. The
    /// message would close that alert's incident, and Alertmanager sends nothing in this case.
    ///
    /// An unmuted resolution does close the incident, as in Alertmanager. Otherwise a long silence would keep the
    /// incident open, and the group's later alerts would page nobody.
    fn would_close_through_silence(&self, facts: &[Fact]) -> bool {
        let standings = || facts.iter().map(|fact| self.standing(fact));
        let may_fire = |fact: &Fact| !fact.phase.is_over() || fact.phase == Phase::Awaited;
        let is_open = |fact: &Fact| may_fire(fact) && matches!(self.told(fact), Told::Firing | Told::Open);

        standings().all(|(standing, fact)| !standing.is_end() || fact.muting == Muting::UntilResolved)
            && standings().any(|(_, fact)| is_open(&fact))
    }

    /// Returns for each [`DedupStatus`] whether some alert has it for the purposes of this flush. `made_at` is the
    /// result of [`Dedup::made_at`].
    fn standings(&self, facts: &[Fact], terms: Terms, flush: Flush, made_at: Option<Time>) -> [bool; Standing::COUNT] {
        // Example: a peer has sent this flush's message at 30. An alert from 32 waits for the next flush, as it would
        // on a single node. An alert from 20 that the message lacked is still due: the peer did not have the alert, or
        // was delaying its resolution.
        let is_later = |change: Time| made_at.is_some_and(|at| change > at);

        // Example: two sites with different configurations have the same group key, and each site's message lacks the
        // other's alerts. They would page alternately at every flush. The other site's "resolved" does count, since it
        // may close this site's incident.
        let own_sent = LazyCell::new(|| self.last_sent_of_group(facts));
        let is_still_told = |fact: &Fact| {
            let is_current = |done| flush.tick < plus(done, terms.repeat_interval) && Some(done) >= *own_sent;
            fact.phase == Phase::Firing
                && !self.may_be_closed()
                && self.told(fact) == Told::Open
                && self.history(fact.hash).is_some_and(|history| fact.told(history, is_current) == Told::Firing)
        };

        let mut found = [false; Standing::COUNT];
        for fact in facts {
            let standing = match self.standing(fact) {
                // Example: an acknowledged alert resolves at 60 and fires again at 70. Without `send_resolved` the
                // receiver has heard of no resolution, so there is nothing to correct.
                (Standing::NewFiring, Fact { muting: Muting::Acknowledged(_), .. }) if !terms.send_resolved => {
                    Standing::LeftOut
                }
                (Standing::NewFiring, fact) if is_later(fact.accepted_at) || is_still_told(&fact) => {
                    Standing::QuietFiring
                }
                (standing, fact) if standing.is_end() && is_later(fact.ends_at) => Standing::LeftOut,
                (standing, _) => standing,
            };
            found[standing as usize] = true;
        }
        found
    }

    /// Returns when the request of this group's last message began. Ignores another node's messages that listed only
    /// firing alerts which this group lacks. `None` if no alert of the group was notified as firing.
    fn last_sent_of_group(&self, facts: &[Fact]) -> Option<Time> {
        let members: HashSet<AlertHash> = facts.iter().map(|fact| fact.hash).collect();
        let own = facts.iter().filter_map(|fact| self.history(fact.hash)?.fired).max_by_key(|fired| fired.sent)?;

        let is_foreign = |alert: AlertHash, history: &History| {
            let LastStatus::Fired(fired) = history.last_status() else { return false };
            let has_ended_since = history.known.is_some_and(|end| end.ends_at >= fired.sent);
            fired.writer != own.writer && !members.contains(&alert) && !has_ended_since
        };

        let histories = self.entry?.histories().filter(|(alert, history)| !is_foreign(*alert, history));
        histories.filter_map(|(_, history)| history.last_begun()).max()
    }

    /// Returns the flush time of the last message, if that message already covers `flush`; otherwise `None`.
    ///
    /// It does so if some node sent it for a flush less than `group_interval` before this one, and it listed one of the
    /// group's alerts as firing. A flush time far in the future comes from a wrong clock and is ignored.
    #[must_use]
    pub fn made_at(&self, facts: &[Fact], terms: Terms, flush: Flush) -> Option<Time> {
        let entry = self.entry?;
        let interval = terms.group_interval;

        // Example: a peer's message is for its flush at 30.002. This node's flush at 330.001 is the next flush, not the
        // same one.
        let is_before_next = flush.tick + tick_tolerance(interval) < plus(entry.due_at, interval);
        let is_within = is_before_next && entry.due_at <= plus(flush.tick, interval);
        let stands_for_flush = is_within && flush.owns(entry.due_at) && self.continues(facts);
        stands_for_flush.then_some(entry.due_at)
    }

    /// Whether the last message listed one of the firings in `snapshots`. If not, the message may be from a node with
    /// another configuration, whose groups have the same keys.
    #[must_use]
    pub fn continues(&self, facts: &[Fact]) -> bool {
        facts.iter().any(|fact| self.told(fact) == Told::Firing)
    }

    /// Whether an alert that the last message listed as firing still fires, muted or not.
    #[must_use]
    pub fn last_still_fires(&self, facts: &[Fact]) -> bool {
        facts.iter().any(|fact| !fact.phase.is_over() && self.told(fact) == Told::Firing)
    }

    fn is_repeat_due(
        &self,
        facts: &[Fact],
        terms: Terms,
        tick: Time,
        lifted: Option<&dyn Fn(usize, Time) -> bool>,
    ) -> bool {
        let Some(entry) = self.entry else { return false };
        let outlasts_silence = |lifted: &dyn Fn(usize, Time) -> bool| {
            facts.iter().enumerate().any(|(place, fact)| {
                fact.muting == Muting::None
                    && fact.phase == Phase::Firing
                    && matches!(entry.status(fact.hash), LastStatus::Fired(status) if lifted(place, status.sent))
            })
        };

        let tick = tick + tick_tolerance(terms.group_interval);
        // The first comparison is cheap, and saves idle groups a pass over the entry.
        let is_over = plus(entry.due_at, terms.repeat_interval) <= tick
            && repeat_at(entry, terms.group_interval, terms.repeat_interval) <= tick;
        is_over || lifted.is_some_and(outlasts_silence)
    }
}

/// Returns when `repeat_interval` elapses for `entry`. The interval counts from the flush time of the last
/// notification, so that a slow receiver does not shift it. If the request began late, it counts from the request.
#[must_use]
pub fn repeat_at(entry: &LogEntry, group_interval: Duration, repeat_interval: Duration) -> Time {
    // This keeps the gap between a message and its repeat above `repeat_interval` minus half a `group_interval`.
    let on_time = delta(ON_TIME).min(delta(group_interval / 2) - tick_tolerance(group_interval));
    let late = last_sent(entry).and_then(|sent| sent.checked_sub_signed(on_time));

    let counts_from = late.map_or(entry.due_at, |late| late.max(entry.due_at));
    plus(counts_from, repeat_interval)
}

/// Returns how far two nodes' times for the same flush may differ. Each node derives its flush times from the moment at
/// which it read the first post.
fn tick_tolerance(group_interval: Duration) -> TimeDelta {
    CLOCK_ERROR.min(delta(group_interval / 10))
}

fn plus(at: Time, interval: Duration) -> Time {
    at.checked_add_signed(delta(interval)).unwrap_or(Time::MAX_UTC)
}

/// Whether the last message in `entry` listed firing alerts, which means that the group is open.
#[must_use]
pub fn says_firing(entry: &LogEntry) -> bool {
    let sent = last_sent(entry);
    entry.histories().any(|(_, history)| match history.last_status() {
        LastStatus::Fired(fired) => Some(fired.done) >= sent && !entry.may_be_closed(),
        LastStatus::Unsure => true,
        LastStatus::Resolved(_) | LastStatus::None => false,
    })
}

fn last_sent(entry: &LogEntry) -> Option<Time> {
    entry.histories().filter_map(|(_, history)| history.last_begun()).max()
}

#[cfg(test)]
mod tests;
