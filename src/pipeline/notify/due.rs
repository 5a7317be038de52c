//! Decides whether a flush has to notify an integration, and why. A notification is due when the status that the
//! receiver got last differs from the status at this flush (docs/developing/notifying.md).
//!
//! An undelivered firing stays due as a firing after the alert has ended. An end that a flush has seen counts even
//! with `send_resolved: false`, so the next firing is notified.
//!
//! Pure: facts and a log entry in, a reason out.

use std::time::Duration;

use super::{Reason, mixed};
use crate::{
    alert::Alert,
    base::clock::{self, Time, delta},
    state::nflog::{AlertHash, Fired, History, Known, LastStatus, LogEntry, Resolved, Writer},
};

/// A notification sent within this time after its flush is on time. Covers questions and the wait for the position.
const ON_TIME: Duration = Duration::from_secs(5);

/// The state of one alert at one flush.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fact {
    pub hash: AlertHash,
    pub period: u64,
    pub accepted_at: Time,
    /// The last post.
    pub updated_at: Time,
    /// The newest start that a sender gave in this period.
    pub newest_start: Time,
    pub ends_at: Option<Time>,
    pub explicit: bool,
    /// Evaluated once for the whole flush.
    pub resolved: bool,
    /// It is resolved, but only by an expiry that is in doubt: this node or an unreachable peer may have later posts.
    pub held: bool,
    /// Inhibited, silenced, or its route is muted by a time interval now.
    pub muted: bool,
    /// Since when acknowledgements match it, if nothing else would mute it. It is muted then only while it fires.
    pub acknowledged_at: Option<Time>,
    /// It was read from disk at the start, and no sender has said since that it still fires.
    pub unconfirmed: bool,
    /// The same after its grace period, while no sender has posted anything. This node may be a copy that nobody posts to.
    pub unheard: bool,
    /// It is resolved, but fired when a still undelivered notification became due.
    pub was_due: bool,
    /// It fires, but was resolved when an unconfirmed notification became due. The receiver may believe that it is
    /// resolved.
    pub was_over: bool,
}

impl Fact {
    /// For an alert that nothing else mutes.
    #[must_use]
    pub fn acknowledged(self, since: Option<Time>) -> Fact {
        Fact { muted: since.is_some() && !self.resolved, acknowledged_at: since, ..self }
    }

    /// Whether notifications leave it out, whatever the receiver knows.
    #[must_use]
    pub fn is_hidden(&self) -> bool {
        self.muted && self.acknowledged_at.is_none()
    }

    /// Whether a firing that was due and not delivered is still sent.
    fn is_still_wanted(&self) -> bool {
        !self.muted && self.acknowledged_at.is_none()
    }

    /// The end to log, which is never before the start of a firing that it ended.
    #[must_use]
    pub fn end_for_log(&self) -> Option<Time> {
        self.ends_at.map(|end| end.max(self.newest_start))
    }

    #[must_use]
    pub fn of(alert: &Alert, hash: AlertHash, now: Time) -> Self {
        Fact {
            hash,
            period: alert.period,
            accepted_at: alert.accepted_at,
            updated_at: alert.updated_at,
            newest_start: alert.newest_start(),
            ends_at: alert.ends_at,
            explicit: alert.explicit,
            resolved: alert.resolved_at(now),
            held: false,
            muted: false,
            acknowledged_at: None,
            unconfirmed: false,
            unheard: false,
            was_due: false,
            was_over: false,
        }
    }
}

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
    /// When the group was reset, for example by a reload. Earlier notifications do not delay this flush.
    pub reset_at: Option<Time>,
}

/// The role of one alert in the next notification.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// It makes a notification due.
    Due,
    /// It is over, but its firing was due and not delivered. It is due as firing; its end follows.
    Missed,
    /// Its end is in doubt, or it is acknowledged. It is due for nothing, and is included as the receiver knows it: firing.
    Held,
    /// It is included if a notification is sent for another reason.
    Current,
    /// It is left out: its resolution was notified, or this copy is stale.
    LeftOut,
}

/// Compares an alert with its notification history.
#[must_use]
pub fn standing(fact: &Fact, history: Option<&History>) -> Standing {
    let nothing = History::default();
    let history = history.unwrap_or(&nothing);
    let standing = unacknowledged(fact, history);
    let Some(since) = fact.acknowledged_at.filter(|_| !fact.resolved) else { return standing };
    // An acknowledgement brings in no further receiver, and leaves none believing that the alert is over.
    match (standing, history.last_status()) {
        (Standing::Due, LastStatus::Resolved(end)) if end.done > since => Standing::Due,
        (Standing::LeftOut, _) | (_, LastStatus::None | LastStatus::Resolved(_)) => Standing::LeftOut,
        (_, LastStatus::Fired(_) | LastStatus::Unsure) => Standing::Held,
    }
}

fn unacknowledged(fact: &Fact, history: &History) -> Standing {
    if is_stale(fact, history) {
        return Standing::LeftOut;
    }
    if let Some(standing) = mixed::standing(fact, history) {
        return standing;
    }
    match (history.last_status(), fact.resolved) {
        // The receiver may have "resolved" already, and a guess must not undo that. The end is due after the hold.
        (LastStatus::Unsure, true) if fact.held && history.resolved.is_some_and(|end| !is_newer(fact, &end)) => {
            Standing::LeftOut
        }
        (LastStatus::Unsure | LastStatus::Fired(_), true) if fact.held => Standing::Held,
        // It fired again after the notified firing had ended. The note alone may be from a node that missed the notification.
        (LastStatus::Fired(status), true)
            if history.undelivered_since().is_some()
                && fact.is_still_wanted()
                && (fact.period > status.period || fact.accepted_at > status.done) =>
        {
            Standing::Missed
        }
        (LastStatus::Unsure, _) | (LastStatus::Fired(_), true) => Standing::Due,
        (LastStatus::None | LastStatus::Resolved(_), false) if fact.unconfirmed => Standing::LeftOut,
        (LastStatus::None, false) => Standing::Due,
        (LastStatus::Fired(status), false) => after_fired(fact, status, history.known.as_ref()),
        (LastStatus::Resolved(status), false) => after_resolved(fact, status),
        (LastStatus::None, true) => {
            if_missed(fact, history, if fact.held { Standing::LeftOut } else { Standing::Current })
        }
        (LastStatus::Resolved(status), true)
            if is_newer(fact, status) && fact.end_for_log() != Some(status.ends_at) =>
        {
            if_missed(fact, history, Standing::LeftOut)
        }
        (LastStatus::Resolved(_), true) => Standing::LeftOut,
    }
}

/// For a resolved alert that the receiver does not know as firing.
fn if_missed(fact: &Fact, history: &History, otherwise: Standing) -> Standing {
    let missed = fact.was_due || history.undelivered_since().is_some();
    if missed && fact.is_still_wanted() { Standing::Missed } else { otherwise }
}

/// For a firing alert that was notified as firing: due only if a flush has seen an end in between.
fn after_fired(fact: &Fact, status: &Fired, known: Option<&Known>) -> Standing {
    let began_since = |end: &Known| status.sent < end.ends_at && end.ends_at < fact.newest_start.max(fact.accepted_at);
    let is_another = (fact.was_over && !mixed::has_notified(fact, status)) || known.is_some_and(began_since);
    if is_another && !fact.unconfirmed { Standing::Due } else { Standing::Current }
}

fn after_resolved(fact: &Fact, status: &Resolved) -> Standing {
    // An expiry is undone by a later end.
    let revived = !status.explicit && fact.ends_at.is_none_or(|end| end > status.ends_at);
    if is_newer(fact, status) || revived || is_posted_since(fact, status.done) {
        Standing::Due
    } else {
        Standing::LeftOut
    }
}

/// The later post decides, whatever numbers and starts say: a wrong clock may have dated those.
fn is_posted_since(fact: &Fact, at: Time) -> bool {
    clock::is_after(fact.updated_at, at, clock::TOLERANCE * 4)
}

/// Whether this is a later firing than the one notified as resolved. The period alone is not enough: a node that had
/// forgotten the alert restarts the numbering, and one that missed the end keeps the old number.
fn is_newer(fact: &Fact, status: &Resolved) -> bool {
    let began_since = fact.period == status.period && fact.newest_start > status.ends_at;
    mixed::is_newer(fact, status)
        .unwrap_or(fact.period > status.period || fact.accepted_at > status.done || began_since)
}

/// Whether the log has a later firing than this copy. A lower period that was accepted later is not stale, because a
/// node that had forgotten the alert restarts the numbering.
fn is_stale(fact: &Fact, history: &History) -> bool {
    let fired = history.fired.map(|status| (status.period, status.done));
    let resolved = history.resolved.as_ref().map(|status| (status.period, status.done));
    let known = history.known.as_ref().map(|known| (known.period, known.ends_at));
    let later = [fired, resolved, known].into_iter().flatten().filter(|(period, _)| fact.period < *period);
    later.map(|(_, notified)| notified).any(|notified| fact.accepted_at <= notified)
}

/// Applies the logged explicit end of the same firing, which wins over any firing copy.
#[must_use]
pub fn with_known_end(entry: Option<&LogEntry>, fact: &Fact) -> Fact {
    after_known_end(entry.and_then(|entry| entry.history(fact.hash)), fact)
}

#[inline]
fn after_known_end(history: Option<&History>, fact: &Fact) -> Fact {
    match history.and_then(|history| Some((history.known.as_ref()?, history.resolved.as_ref()))) {
        Some((known, notified)) if (!fact.resolved || fact.held) && is_ended_by(known, notified, fact) => {
            Fact { resolved: true, held: false, explicit: true, ends_at: Some(known.ends_at), ..*fact }
        }
        _ => *fact,
    }
}

fn is_ended_by(known: &Known, notified: Option<&Resolved>, fact: &Fact) -> bool {
    // Nodes may number the same firing differently, so the times decide.
    let began_before = fact.accepted_at <= known.ends_at && fact.newest_start <= known.ends_at;
    // The end of this very firing post looked like a resolution to a clock that is ahead.
    let is_same_post = !fact.resolved && fact.ends_at == Some(known.ends_at);
    // A sender may date its end back, so within one firing only a post after the notification is surely later.
    let fires_on = || {
        (known.period < fact.period && is_posted_since(fact, known.ends_at))
            || notified.is_some_and(|status| status.ends_at == known.ends_at && is_posted_since(fact, status.done))
    };
    known.explicit && known.period <= fact.period && began_before && !is_same_post && !fires_on()
}

/// [`standing`], with the history and the known end from `entry`.
#[must_use]
pub fn standing_in(entry: Option<&LogEntry>, fact: &Fact) -> Standing {
    let history = entry.and_then(|entry| entry.history(fact.hash));
    standing_among(entry, &after_known_end(history, fact), history)
}

/// A firing that began after the notified one is due if the group was notified without the alert in between. The log may
/// have forgotten that end, and got the old firing back from a node that was away.
fn standing_among(entry: Option<&LogEntry>, fact: &Fact, history: Option<&History>) -> Standing {
    let is_back = || {
        let last = entry.zip(history.and_then(|history| history.fired.as_ref()));
        last.is_some_and(|(entry, fired)| {
            fired.done < fact.accepted_at && !entry.is_in_last(fired.done) && fired.writer != Writer::UNKNOWN
        })
    };
    match standing(fact, history) {
        Standing::Current if !fact.resolved && !fact.unconfirmed && is_back() => Standing::Due,
        standing => standing,
    }
}

/// Why the integration must be notified now; `None` if nothing is due. Hidden alerts are skipped.
///
/// `lifted(index, since)` returns whether a silence that muted this alert since then has ended, which makes a repeat
/// due. It is `None` if no silence has ended recently.
#[must_use]
pub fn due(
    entry: Option<&LogEntry>,
    facts: &[Fact],
    terms: Terms,
    flush: Flush,
    lifted: Option<&dyn Fn(usize, Time) -> bool>,
) -> Option<Reason> {
    let is_recent = |entry: &&LogEntry| {
        was_notified_at(entry, flush, terms.group_interval) && is_about(entry, facts.iter().map(|fact| fact.hash))
    };
    if let Some(entry) = entry.filter(is_recent) {
        // That notification covers only what its node had. One with another configuration takes no alerts from this one.
        let was_passed_over = |fact: &Fact| {
            let is_new = !(fact.resolved || fact.muted || fact.unconfirmed)
                && entry.history(fact.hash).is_none_or(|h| h.fired.is_none());
            is_new
                && plus(fact.accepted_at, terms.group_interval) < entry.due_at
                && standing_in(Some(entry), fact) == Standing::Due
        };
        return facts.iter().any(was_passed_over).then_some(Reason::NewAlertsAdded);
    }
    let mut sum = Sum::default();
    for fact in facts.iter().filter(|fact| !fact.is_hidden()) {
        // One look-up per alert: this is the hot path of idle groups.
        let history = entry.and_then(|entry| entry.history(fact.hash));
        let fact = &after_known_end(history, fact);
        match standing_among(entry, fact, history) {
            // The end before this acknowledged firing was only logged.
            Standing::Due if fact.muted && !fact.resolved && !terms.send_resolved => {}
            standing => sum.add(fact, standing),
        }
    }
    if sum.firing_due {
        // An entry that has only notes is of a group that was never notified.
        let first = entry.is_none_or(|entry| entry.notified_at == Time::UNIX_EPOCH || !says_firing(entry));
        Some(if first { Reason::FirstNotification } else { Reason::NewAlertsAdded })
    } else if !sum.firing && sum.resolved_due {
        Some(Reason::AllAlertsResolved)
    } else if sum.firing && sum.resolved_due && terms.send_resolved {
        Some(Reason::SomeAlertsResolved)
    } else if sum.repeatable && entry.is_some_and(|entry| is_repeat_due(entry, facts, terms, flush.tick, lifted)) {
        Some(Reason::RepeatIntervalElapsed)
    } else {
        None
    }
}

/// Whether any node has notified this open group less than `group_interval` before this flush. A flush time far in the
/// future comes from a wrong clock and is ignored.
fn was_notified_at(entry: &LogEntry, flush: Flush, group_interval: Duration) -> bool {
    let is_within = flush.tick < plus(entry.due_at, group_interval) && entry.due_at <= plus(flush.tick, group_interval);
    is_within && flush.reset_at.is_none_or(|reset_at| entry.due_at >= reset_at) && says_firing(entry)
}

/// Whether the last notification had one of these alerts. A node with another configuration has the same keys.
pub fn is_about(entry: &LogEntry, mut alerts: impl Iterator<Item = AlertHash>) -> bool {
    alerts.any(|alert| entry.history(alert).and_then(History::last_notified).is_some_and(|at| entry.is_in_last(at)))
}

fn is_repeat_due(
    entry: &LogEntry,
    facts: &[Fact],
    terms: Terms,
    tick: Time,
    lifted: Option<&dyn Fn(usize, Time) -> bool>,
) -> bool {
    let any_back = |lifted: &dyn Fn(usize, Time) -> bool| {
        facts.iter().enumerate().any(|(place, fact)| {
            let fires = !fact.muted && !fact.resolved && !fact.unconfirmed;
            fires && matches!(entry.status(fact.hash), LastStatus::Fired(status) if lifted(place, status.sent))
        })
    };
    // The first test spares idle groups a pass over the entry.
    let is_over = plus(entry.due_at, terms.repeat_interval) <= tick
        && repeat_at(entry, terms.group_interval, terms.repeat_interval) <= tick;
    is_over || lifted.is_some_and(any_back)
}

/// When `repeat_interval` has elapsed. It counts from the flush time of the newest notification, so that a slow receiver
/// does not shift it, or from the request if that was late.
#[must_use]
pub fn repeat_at(entry: &LogEntry, group_interval: Duration, repeat_interval: Duration) -> Time {
    let tolerance = delta(ON_TIME.min(group_interval / 2));
    let sent = entry.histories().flat_map(|(_, history)| sendings(history)).map(|(_, sent)| sent).max();
    let late = sent.and_then(|sent| sent.checked_sub_signed(tolerance));
    plus(late.map_or(entry.due_at, |late| late.max(entry.due_at)), repeat_interval)
}

fn plus(at: Time, interval: Duration) -> Time {
    at.checked_add_signed(delta(interval)).unwrap_or(Time::MAX_UTC)
}

/// Summary of a group's alerts.
#[derive(Default)]
#[allow(clippy::struct_excessive_bools, reason = "independent questions")]
struct Sum {
    firing: bool,
    /// A firing alert is confirmed.
    repeatable: bool,
    firing_due: bool,
    /// An alert was notified as firing and is resolved now.
    resolved_due: bool,
}

impl Sum {
    fn add(&mut self, fact: &Fact, standing: Standing) {
        match standing {
            Standing::LeftOut => {}
            Standing::Held => self.firing = true,
            Standing::Missed => (self.firing, self.firing_due) = (true, true),
            Standing::Due | Standing::Current if !fact.resolved => {
                self.firing = true;
                self.repeatable |= !fact.unconfirmed && !fact.unheard;
                self.firing_due |= standing == Standing::Due;
            }
            Standing::Due => self.resolved_due = true,
            Standing::Current => {}
        }
    }
}

/// Whether the newest notification of the entry had firing alerts: the group is open.
#[must_use]
pub fn says_firing(entry: &LogEntry) -> bool {
    notified_firing(entry).next().is_some()
}

/// The firing alerts of the newest notification. Alerts that were only in earlier notifications do not count.
pub fn notified_firing(entry: &LogEntry) -> impl Iterator<Item = AlertHash> {
    let newest = newest_sending(entry).map(|(_, sent)| sent);
    let fires = move |history: &History| match (history.last_status(), newest) {
        (LastStatus::Fired(status), Some(newest)) => status.sent == newest || status.done > newest,
        (LastStatus::Unsure, Some(_)) => true,
        (LastStatus::Fired(_) | LastStatus::Unsure | LastStatus::Resolved(_) | LastStatus::None, _) => false,
    };
    entry.histories().filter(move |(_, history)| fires(history)).map(|(alert, _)| alert)
}

/// `done` and `sent` of the newest notification.
fn newest_sending(entry: &LogEntry) -> Option<(Time, Time)> {
    entry.histories().filter_map(|(_, history)| last_sending(history)).max()
}

/// `done` and `sent` of an alert's newest notification.
fn last_sending(history: &History) -> Option<(Time, Time)> {
    sendings(history).max()
}

/// `done` and `sent` of an alert's last firing and last resolved notification.
fn sendings(history: &History) -> impl Iterator<Item = (Time, Time)> {
    let fired = history.fired.map(|status| (status.done, status.sent));
    let resolved = history.resolved.as_ref().map(|status| (status.done, status.sent));
    fired.into_iter().chain(resolved)
}

/// Whether a resolved alert has to stay in its group because something about it is due, now or later. Without
/// `send_resolved`, resolutions are logged when the last alert of the group ends.
#[must_use]
pub fn keeps(entry: Option<&LogEntry>, fact: &Fact, terms: Terms, any_firing: bool) -> bool {
    match standing_in(entry, fact) {
        Standing::Missed | Standing::Held => true,
        Standing::Due => terms.send_resolved || !any_firing,
        Standing::Current | Standing::LeftOut => false,
    }
}

#[cfg(test)]
mod tests;
