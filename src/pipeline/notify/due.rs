//! The dedup stage: whether a flush has to notify an integration, and why (docs/developing/notifying.md). It is
//! Alertmanager's test against the last message. Pure: facts and a log entry in, a reason out.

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

/// The settings that decide what is due.
#[derive(Clone, Copy, Debug)]
pub struct Terms {
    pub send_resolved: bool,
    pub group_interval: Duration,
    pub repeat_interval: Duration,
}

/// The flush being evaluated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Flush {
    /// Its scheduled time.
    pub tick: Time,
    /// When the group began, or was last reloaded. Earlier notifications do not stand for this flush.
    pub since: Option<Time>,
    /// Another route has the same key and receiver. The two share a log entry, but each keeps its own schedule.
    pub shares_entry: bool,
}

impl Flush {
    /// Whether a logged message of the flush at `tick` may be this group's.
    #[must_use]
    pub fn owns(&self, tick: Time) -> bool {
        !self.shares_entry && Some(tick) >= self.since
    }
}

/// The role of one alert in the next message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// It is listed as firing, and makes the message due.
    NewFiring,
    /// It is listed as firing, and is repeated.
    Firing,
    /// It is listed as firing, as the receiver knows it, and causes nothing.
    QuietFiring,
    /// It is listed as resolved, and makes the message due: the receiver has it as firing.
    End,
    /// It is listed as resolved. The receiver never had it, so it makes a message due only in an open group.
    UnknownEnd,
    /// It is listed as resolved, and causes nothing.
    QuietEnd,
    /// It is left out, and a message that would close its group's incident waits for its grace period.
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

/// Compares alerts with one log entry.
pub struct Dedup<'a> {
    entry: Option<&'a LogEntry>,
    owed: Option<&'a Owed>,
    now: Time,
    /// When the last message was sent.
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

    /// Requests of two nodes that overlap are both the last message.
    fn is_in_last(&self, done: Time) -> bool {
        self.entry.is_some_and(|entry| {
            done == entry.notified_at || Some(done) >= *self.last_sent.get_or_init(|| last_sent(entry))
        })
    }

    #[must_use]
    pub fn told(&self, fact: &Fact) -> Told {
        self.history(fact.hash).map_or(Told::Nothing, |history| self.told_by(history, fact))
    }

    #[inline]
    fn told_by(&self, history: &History, fact: &Fact) -> Told {
        match fact.told(history, |done| self.is_in_last(done)) {
            // Example: a peer pages this alert at 30. A node that is cut off lacks it, and its "all resolved" of the
            // same flush arrives at 36.
            Told::Firing if self.may_be_closed() => Told::Open,
            told => told,
        }
    }

    fn may_be_closed(&self) -> bool {
        self.entry.is_some_and(LogEntry::may_be_closed)
    }

    /// The alert's role, and the alert with the end that this copy has missed, if there is one.
    #[must_use]
    #[inline]
    pub fn standing(&self, fact: &Fact) -> (Standing, Fact) {
        use Phase::{Awaited, Ended, Expired, Firing, Held, Unconfirmed};

        let history = self.history(fact.hash);
        let missed_end = history.and_then(|history| fact.with_missed_end(history, self.now));
        let fact = missed_end.unwrap_or(*fact);
        let told = history.map_or(Told::Nothing, |history| self.told_by(history, &fact));

        // Example: quiet hours begin at 50, and the page from 30 is still owed at the flush at 60. If the receiver has
        // failed, its retries end there, as in Alertmanager. If it has only waited for a peer, it is still sent.
        let owed = self.owed.filter(|owed| !owed.got_error() || fact.muting != Muting::Interval);
        let is_owed = || owed.is_some_and(|owed| owed.has(fact.hash, self.entry));

        let was_closed_after = |at: Time| history.and_then(|history| history.resolved).is_some_and(|end| end.done > at);
        // Example: a script gives all its firings the same dates. "Resolved" was sent at 60, and the next firing comes
        // at 70 and is over at 95. By its dates the receiver has its end, but no "resolved" was sent after that, so it
        // stays owed.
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

            // An acknowledgement brings in no further receiver, and leaves none believing that the alert is over.
            (Muting::Acknowledged(_), Firing, Told::Firing | Told::Open) => Standing::QuietFiring,
            (Muting::Acknowledged(since), Firing, _) if was_closed_after(since) => Standing::NewFiring,

            (_, Unconfirmed, Told::Firing) => Standing::QuietFiring,
            (_, Awaited, Told::Firing) => Standing::Awaited,
            (_, Firing | Unconfirmed | Awaited | Held, _) => Standing::LeftOut,
        };
        (standing, fact)
    }

    /// Why the integration must be notified now; `None` if nothing is due.
    ///
    /// `lifted(index, since)` returns whether a silence of this alert has ended since then, which makes a repeat due.
    /// It is `None` if no silence has ended recently.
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

    /// Whether only silenced ends would close the incident of a notified alert that still fires. Alertmanager sends
    /// nothing then. An unmuted end does close it, as in Alertmanager. Otherwise a long silence would keep the incident
    /// open, and the group's later alerts would call nobody.
    fn would_close_through_silence(&self, facts: &[Fact]) -> bool {
        let standings = || facts.iter().map(|fact| self.standing(fact));
        let may_fire = |fact: &Fact| !fact.phase.is_over() || fact.phase == Phase::Awaited;
        let is_open = |fact: &Fact| may_fire(fact) && matches!(self.told(fact), Told::Firing | Told::Open);

        standings().all(|(standing, fact)| !standing.is_end() || fact.muting == Muting::UntilResolved)
            && standings().any(|(_, fact)| is_open(&fact))
    }

    /// Which standings count for this flush, indexed by [`Standing`]. `made_at` is from [`Dedup::made_at`].
    fn standings(&self, facts: &[Fact], terms: Terms, flush: Flush, made_at: Option<Time>) -> [bool; Standing::COUNT] {
        // Example: a peer has sent this flush's message at 30. An alert from 32 waits for the next flush, as on one
        // node. One from 20 that the message lacked is still due: the peer did not have it, or held its end.
        let is_later = |change: Time| made_at.is_some_and(|at| change > at);

        // Example: two sites with different files have one group key, and each message lacks the other site's alerts.
        // They would page in turns at every flush. The other site's "resolved" does count, since it may close this
        // incident.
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
                // Example: an acknowledged alert ends at 60 and fires again at 70. Without `send_resolved` the receiver
                // has heard of no end, so there is nothing to correct.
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

    /// When the last message was sent, without another node's messages that had only firing alerts which this group
    /// lacks.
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

    /// The flush time of the last message, if some node has sent that less than `group_interval` before this flush and
    /// left the group open. A flush time far in the future comes from a wrong clock and is ignored.
    #[must_use]
    pub fn made_at(&self, facts: &[Fact], terms: Terms, flush: Flush) -> Option<Time> {
        let entry = self.entry?;
        let interval = terms.group_interval;

        // Example: a peer's message is of its flush at 30.002. This node's flush at 330.001 is the next one.
        let is_before_next = flush.tick + tick_tolerance(interval) < plus(entry.due_at, interval);
        let is_within = is_before_next && entry.due_at <= plus(flush.tick, interval);
        let stands_for_flush = is_within && flush.owns(entry.due_at) && self.continues(facts);
        stands_for_flush.then_some(entry.due_at)
    }

    /// Whether the last message had one of these firings. A node with another configuration has the same keys.
    #[must_use]
    pub fn continues(&self, facts: &[Fact]) -> bool {
        facts.iter().any(|fact| self.told(fact) == Told::Firing)
    }

    /// Whether a firing of the last message goes on, muted or not.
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
        // The first test spares idle groups a pass over the entry.
        let is_over = plus(entry.due_at, terms.repeat_interval) <= tick
            && repeat_at(entry, terms.group_interval, terms.repeat_interval) <= tick;
        is_over || lifted.is_some_and(outlasts_silence)
    }
}

/// When `repeat_interval` has elapsed. It counts from the flush time of the newest notification, so that a slow
/// receiver does not shift it, or from the request if that was late.
#[must_use]
pub fn repeat_at(entry: &LogEntry, group_interval: Duration, repeat_interval: Duration) -> Time {
    // No repeat follows a message sooner than half a `group_interval` before its time.
    let on_time = delta(ON_TIME).min(delta(group_interval / 2) - tick_tolerance(group_interval));
    let late = last_sent(entry).and_then(|sent| sent.checked_sub_signed(on_time));

    let counts_from = late.map_or(entry.due_at, |late| late.max(entry.due_at));
    plus(counts_from, repeat_interval)
}

/// Each node takes its flush times from its own reading of the first post, so they may differ by this much.
fn tick_tolerance(group_interval: Duration) -> TimeDelta {
    CLOCK_ERROR.min(delta(group_interval / 10))
}

fn plus(at: Time, interval: Duration) -> Time {
    at.checked_add_signed(delta(interval)).unwrap_or(Time::MAX_UTC)
}

/// Whether the last message had firing alerts: the group is open.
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
