//! Decides whether a flush has to notify an integration, and why. A notification is due when the status that the
//! receiver got last differs from the status at this flush (docs/notifying.md).
//!
//! An undelivered firing notification stays due after the alert has ended. An end that a flush has seen counts even
//! with `send_resolved: false`, so the next firing is notified.
//!
//! Pure: facts and a log entry in, a reason out.

use std::time::Duration;

use super::Reason;
use crate::{
    alert::Alert,
    clock::{Time, delta},
    nflog::{AlertHash, Fired, History, Known, LastStatus, LogEntry, Resolved, Writer},
};

/// A notification sent within this time after its flush is on time. Covers questions and the wait for the position.
const ON_TIME: Duration = Duration::from_secs(5);
/// An Alertmanager sends alerts as they were before it waited for its position, which takes less than this.
const ALERTMANAGER_WAIT_MAX: Duration = Duration::from_secs(120);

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
    /// It has expired but counts as firing for now, because a peer that may have newer posts did not answer.
    pub held: bool,
    /// Inhibited, silenced, or its route is muted by a time interval now.
    pub muted: bool,
    /// It was read from disk at the start, and no sender has said since that it still fires.
    pub unconfirmed: bool,
    /// It is resolved, but fired when a still undelivered notification became due.
    pub was_due: bool,
    /// It fires, but was resolved when an unconfirmed notification became due. The receiver may believe that it is
    /// resolved.
    pub was_over: bool,
}

impl Fact {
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
            unconfirmed: false,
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
    if is_stale(fact, history) {
        return Standing::LeftOut;
    }
    match (history.last_status(), fact.resolved) {
        // The receiver may have "resolved" already, and a guess must not undo that. The end is due after the hold.
        (LastStatus::Unsure, false) if fact.held && history.resolved.is_some_and(|end| !is_newer(fact, &end)) => {
            Standing::LeftOut
        }
        (LastStatus::Fired(status), true) if is_refired_by_alertmanager(fact, status) => Standing::LeftOut,
        (LastStatus::Unsure, _) | (LastStatus::Fired(_), true) => Standing::Due,
        (LastStatus::None | LastStatus::Resolved(_), false) if fact.unconfirmed => Standing::LeftOut,
        (LastStatus::None, false) => Standing::Due,
        (LastStatus::Fired(status), false) => after_fired(fact, status, history.known.as_ref()),
        (LastStatus::Resolved(status), false) if is_ended_by_alertmanager(fact, status, history) => Standing::LeftOut,
        (LastStatus::Resolved(status), false) => after_resolved(fact, status),
        (LastStatus::None, true) => if_missed(fact, history, Standing::Current),
        (LastStatus::Resolved(status), true)
            if is_newer(fact, status) && fact.end_for_log() != Some(status.ends_at) =>
        {
            if_missed(fact, history, Standing::LeftOut)
        }
        (LastStatus::Resolved(_), true) => Standing::LeftOut,
    }
}

/// For a resolved alert that the receiver does not know as firing: due only if its firing was due and not delivered.
fn if_missed(fact: &Fact, history: &History, otherwise: Standing) -> Standing {
    let missed = fact.was_due
        || history.missed.is_some_and(|missed| history.last_notified().is_none_or(|notified| notified < missed));
    if missed && !fact.muted { Standing::Due } else { otherwise }
}

/// For a firing alert that was notified as firing: due only if a flush has seen an end in between.
fn after_fired(fact: &Fact, status: &Fired, known: Option<&Known>) -> Standing {
    let began_since = |end: &Known| status.sent < end.ends_at && end.ends_at < fact.newest_start.max(fact.accepted_at);
    // Alertmanager's notifications are not counted in the log, so they do not clear `was_over`.
    let is_notified = status.writer == Writer::UNKNOWN && status.sent >= fact.newest_start;
    let is_another = (fact.was_over && !is_notified) || known.is_some_and(began_since);
    if is_another && !fact.unconfirmed { Standing::Due } else { Standing::Current }
}

fn after_resolved(fact: &Fact, status: &Resolved) -> Standing {
    // An expiry is undone by a later end, unless that end has passed too.
    let revived = !status.explicit && !fact.held && fact.ends_at.is_none_or(|end| end > status.ends_at);
    if is_newer(fact, status) || revived { Standing::Due } else { Standing::LeftOut }
}

/// Whether an Alertmanager has notified a later firing, which began while this node was down.
fn is_refired_by_alertmanager(fact: &Fact, status: &Fired) -> bool {
    status.writer == Writer::UNKNOWN && fact.explicit && plus(fact.updated_at, ALERTMANAGER_WAIT_MAX) < status.sent
}

/// Whether this copy has missed an end that an Alertmanager has notified. Its entry does not say which firing ended, or
/// why, so only a later post shows that the alert still fires.
fn is_ended_by_alertmanager(fact: &Fact, status: &Resolved, history: &History) -> bool {
    let was_notified = history.fired.is_some_and(|fired| fired.sent >= fact.newest_start);
    // Posts that waited during a pause are dated to its start, and an end among them may be taken for a firing.
    let began_in_pause = fact.updated_at < fact.newest_start && fact.newest_start < status.sent;
    status.writer == Writer::UNKNOWN && fact.updated_at <= status.sent && (was_notified || began_in_pause)
}

/// Whether this is a later firing than the one notified as resolved. The period alone is not enough: a node that had
/// forgotten the alert restarts the numbering, and one that missed the end keeps the old number.
fn is_newer(fact: &Fact, status: &Resolved) -> bool {
    if status.writer == Writer::UNKNOWN {
        // Alertmanager has no periods.
        return fact.newest_start > status.sent;
    }
    let began_since = fact.period == status.period && fact.newest_start > status.ends_at;
    fact.period > status.period || fact.accepted_at > status.done || began_since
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

fn after_known_end(history: Option<&History>, fact: &Fact) -> Fact {
    match history.and_then(|history| history.known.as_ref()) {
        Some(known) if !fact.resolved && is_ended_by(known, fact) => {
            Fact { resolved: true, explicit: true, ends_at: Some(known.ends_at), ..*fact }
        }
        _ => *fact,
    }
}

fn is_ended_by(known: &Known, fact: &Fact) -> bool {
    // Nodes may number the same firing differently, so the times decide.
    let began_before = fact.accepted_at <= known.ends_at && fact.newest_start <= known.ends_at;
    known.explicit && known.period <= fact.period && began_before
}

/// [`standing`], with the history and the known end from `entry`.
#[must_use]
pub fn standing_in(entry: Option<&LogEntry>, fact: &Fact) -> Standing {
    let history = entry.and_then(|entry| entry.history(fact.hash));
    standing(&after_known_end(history, fact), history)
}

/// Why the integration must be notified now; `None` if nothing is due. Muted alerts are skipped.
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
    if entry.is_some_and(|entry| was_notified_at(entry, flush, terms.group_interval)) {
        return None;
    }
    let mut sum = Sum::default();
    for fact in facts.iter().filter(|fact| !fact.muted) {
        // One look-up per alert: this is the hot path of idle groups.
        let history = entry.and_then(|entry| entry.history(fact.hash));
        let fact = &after_known_end(history, fact);
        sum.add(fact, standing(fact, history), entry);
    }
    if sum.firing_due {
        let first = entry.is_none_or(|entry| !says_firing(entry));
        Some(if first { Reason::FirstNotification } else { Reason::NewAlertsAdded })
    } else if !sum.firing && (if terms.send_resolved { sum.resolved_due } else { sum.ended }) {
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
    is_repeat_over(entry, tick, terms) || lifted.is_some_and(any_back)
}

/// Whether `repeat_interval` has elapsed at `tick`. It counts from the flush time of the newest notification, so that a
/// slow receiver does not shift it, or from the request if that was late.
fn is_repeat_over(entry: &LogEntry, tick: Time, terms: Terms) -> bool {
    let is_over = plus(entry.due_at, terms.repeat_interval) <= tick;
    let tolerance = ON_TIME.min(terms.group_interval / 2);
    let left = entry.histories().flat_map(|(_, history)| sendings(history)).map(|(_, sent)| sent).max();
    is_over && left.is_none_or(|sent| plus(sent, terms.repeat_interval) <= plus(tick, tolerance))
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
    resolved_due: bool,
    /// An alert was notified as firing and is resolved now.
    ended: bool,
}

impl Sum {
    fn add(&mut self, fact: &Fact, standing: Standing, entry: Option<&LogEntry>) {
        let is_due = standing == Standing::Due;
        if !fact.resolved {
            self.firing |= standing != Standing::LeftOut;
            self.repeatable |= standing != Standing::LeftOut && !fact.unconfirmed;
            self.firing_due |= is_due;
        } else if is_due {
            self.resolved_due = true;
            self.ended |= was_notified_firing(entry, fact);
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

/// Whether a resolved alert has to stay in its group because its resolution is due, now or after a mute. Without
/// `send_resolved`, resolutions are logged when the last alert of the group ends.
#[must_use]
pub fn keeps(entry: Option<&LogEntry>, fact: &Fact, terms: Terms, any_firing: bool) -> bool {
    if standing_in(entry, fact) != Standing::Due {
        return false;
    }
    terms.send_resolved || (!any_firing && was_notified_firing(entry, fact))
}

fn was_notified_firing(entry: Option<&LogEntry>, fact: &Fact) -> bool {
    entry.is_some_and(|entry| matches!(entry.status(fact.hash), LastStatus::Fired(_) | LastStatus::Unsure))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::nflog::{Delivered, ListedBatch, Note};

    const WAIT: Duration = Duration::from_secs(30);

    fn at(seconds: i64) -> Time {
        Time::from_timestamp(1_800_000_000 + seconds, 0).unwrap()
    }

    /// An alert of the first period that was accepted at 0.
    fn fact(hash: u64, ended: Option<i64>) -> Fact {
        Fact {
            hash: AlertHash(hash),
            period: 1,
            accepted_at: at(0),
            updated_at: at(0),
            newest_start: at(0),
            ends_at: Some(at(ended.unwrap_or(1_000_000))),
            explicit: ended.is_some(),
            resolved: ended.is_some(),
            held: false,
            muted: false,
            unconfirmed: false,
            was_due: false,
            was_over: false,
        }
    }

    /// The log after one notification for each pair of second and facts.
    fn history(log_count: &[(i64, &[Fact])]) -> LogEntry {
        let mut entry: Option<LogEntry> = None;
        for (seconds, facts) in log_count {
            let resolved = facts.iter().filter(|fact| fact.resolved).map(|fact| crate::nflog::End {
                alert: fact.hash,
                period: fact.period,
                explicit: fact.explicit,
                ends_at: fact.ends_at.unwrap(),
            });
            let delivered = Delivered {
                seen: entry.clone().map(std::sync::Arc::new),
                due: at(*seconds),
                sent: at(*seconds),
                done: at(*seconds),
                firing: facts.iter().filter(|fact| !fact.resolved).map(|fact| (fact.hash, fact.period)).collect(),
                resolved: resolved.collect(),
                known: vec![],
                memory: None,
                repeat_interval: WAIT,
            };
            entry = Some(LogEntry::after(entry.as_ref(), &delivered, Writer::named("n"), WAIT));
        }
        entry.unwrap()
    }

    fn terms(send_resolved: bool) -> Terms {
        Terms { send_resolved, group_interval: Duration::from_secs(1), repeat_interval: Duration::from_secs(3600) }
    }

    fn reason(entry: Option<&LogEntry>, facts: &[Fact], send_resolved: bool, tick: i64) -> Option<Reason> {
        due(entry, facts, terms(send_resolved), flush(tick), None)
    }

    fn flush(tick: i64) -> Flush {
        Flush { tick: at(tick), reset_at: None }
    }

    #[test]
    fn entries_of_alertmanager_are_compared_by_time() {
        let listed = |second, firing, resolved| {
            let batch = ListedBatch {
                timestamp: at(second),
                expires_at: at(9000),
                firing,
                resolved,
                memory: Default::default(),
            };
            LogEntry::from_alertmanager(&batch, None)
        };
        let second_firing = Fact { period: 2, ..fact(1, None) };
        let mut entry = listed(30, vec![1], vec![]);
        assert_eq!(standing_in(Some(&entry), &Fact { was_over: true, ..second_firing }), Standing::Current);
        let after_firing_at = |second| standing_in(Some(&listed(second, vec![1], vec![])), &fact(1, Some(0)));
        assert_eq!([30, 600].map(after_firing_at), [Standing::Due, Standing::LeftOut]);
        entry.join(&listed(60, vec![], vec![1]));
        for (case, fact, expected) in [
            ("missed the end", second_firing, Standing::LeftOut),
            ("held", Fact { held: true, ends_at: Some(at(50)), ..second_firing }, Standing::LeftOut),
            ("waited for its turn", Fact { was_due: true, period: 2, ..fact(1, Some(50)) }, Standing::LeftOut),
            ("posted since", Fact { updated_at: at(61), ..second_firing }, Standing::Due),
            ("began in their wait", Fact { newest_start: at(55), updated_at: at(55), ..second_firing }, Standing::Due),
        ] {
            assert_eq!(standing_in(Some(&entry), &fact), expected, "{case}");
        }
    }

    #[test]
    fn reasons_are_those_of_alertmanager() {
        let (a, b) = (fact(1, None), fact(2, None));
        let (a_over, b_over) = (fact(1, Some(50)), fact(2, Some(50)));
        let open = history(&[(30, &[a])]);
        let both = history(&[(30, &[a, b])]);
        let closed = history(&[(30, &[a]), (60, &[a_over])]);
        let again = Fact { period: 2, accepted_at: at(70), ..a };
        type Row<'a> = (Option<&'a LogEntry>, &'a [Fact], bool, Option<Reason>);
        let table: [Row<'_>; 12] = [
            (None, &[a], true, Some(Reason::FirstNotification)),
            (None, &[fact(1, Some(20))], true, None),
            (Some(&closed), &[again], true, Some(Reason::FirstNotification)),
            (Some(&open), &[a, b], true, Some(Reason::NewAlertsAdded)),
            (Some(&both), &[a_over, b_over], true, Some(Reason::AllAlertsResolved)),
            (Some(&both), &[a_over, b_over], false, Some(Reason::AllAlertsResolved)),
            (Some(&closed), &[a_over], true, None),
            (Some(&both), &[a_over, b], true, Some(Reason::SomeAlertsResolved)),
            (Some(&both), &[a_over, b], false, None),
            (Some(&both), &[a, b], true, None),
            (Some(&both), &[a], true, None),
            (Some(&both), &[], true, None),
        ];
        for (entry, facts, send_resolved, want) in table {
            assert_eq!(reason(entry, facts, send_resolved, 330), want, "{facts:?}");
        }
    }

    #[test]
    fn the_repeat_counts_from_the_tick_unless_the_notification_left_long_after_it() {
        let a = fact(1, None);
        let terms = Terms { group_interval: Duration::from_secs(300), ..terms(true) };
        let due_at = |left: i64, tick: i64| {
            let mut entry = history(&[(left, &[a])]);
            entry.due_at = at(30);
            due(Some(&entry), &[a], terms, flush(tick), None).is_some()
        };
        assert!(due_at(34, 3630) && !due_at(34, 3629), "a question and a turn");
        assert!(!due_at(290, 3630) && due_at(290, 3930), "the receiver was out");
    }

    #[test]
    fn the_repeat_is_due_at_the_tick_itself() {
        let a = fact(1, None);
        let open = history(&[(30, &[a])]);
        assert_eq!(reason(Some(&open), &[a], true, 3629), None);
        assert_eq!(reason(Some(&open), &[a], true, 3630), Some(Reason::RepeatIntervalElapsed));
        let over = history(&[(30, &[a]), (60, &[fact(1, Some(50))])]);
        assert_eq!(reason(Some(&over), &[fact(1, Some(50))], true, 99_999), None);
    }

    #[test]
    fn muted_alerts_neither_cause_nor_repeat_anything() {
        let muted = Fact { muted: true, ..fact(1, None) };
        assert_eq!(reason(None, &[muted], true, 30), None);
        assert_eq!(reason(Some(&history(&[(30, &[fact(1, None)])])), &[muted], true, 99_999), None);
    }

    #[test]
    fn an_end_that_others_know_ends_a_firing_of_before_it_however_it_is_numbered_here() {
        let closed = history(&[(30, &[fact(1, None)]), (60, &[fact(1, Some(50))])]);
        let waited = Fact { period: 2, accepted_at: at(45), newest_start: at(48), ..fact(1, None) };
        assert_eq!(standing_in(Some(&closed), &waited), Standing::LeftOut);
        let later = Fact { newest_start: at(55), ..waited };
        assert_eq!(standing_in(Some(&closed), &later), Standing::Due);
    }

    #[test]
    fn a_firing_that_one_sender_ended_and_another_still_sees_is_notified_once() {
        let notified_firing = history(&[(30, &[fact(1, None)])]);
        let goes_on = Fact { period: 2, accepted_at: at(90), newest_start: at(10), ..fact(1, None) };
        assert_eq!(standing_in(Some(&notified_firing), &goes_on), Standing::Current);
        let over = Fact { ends_at: Some(at(100)), explicit: true, resolved: true, ..goes_on };
        assert_eq!(standing_in(Some(&notified_firing), &over), Standing::Due);
        let closed = history(&[(30, &[fact(1, None)]), (60, &[fact(1, Some(50))])]);
        assert_eq!(standing_in(Some(&closed), &goes_on), Standing::Due, "its end was told, and is not true");
    }

    #[test]
    fn a_firing_that_began_after_the_notified_end_counts_as_new_though_its_period_is_the_same() {
        let closed = history(&[(30, &[fact(1, None)]), (60, &[fact(1, Some(50))])]);
        let again = Fact { newest_start: at(55), ..fact(1, None) };
        assert_eq!(standing_in(Some(&closed), &again), Standing::Due);
        let over = Fact { newest_start: at(55), ..fact(1, Some(100)) };
        assert_eq!(standing_in(Some(&closed), &over), Standing::LeftOut, "nobody heard that it fired again");
        let closed = history(&[(30, &[fact(1, None)]), (60, &[fact(1, Some(50))]), (90, &[again]), (120, &[over])]);
        assert_eq!(standing_in(Some(&closed), &again), Standing::LeftOut);
        assert_eq!(standing_in(Some(&closed), &over), Standing::LeftOut);
    }

    #[test]
    fn an_end_that_its_sender_dates_before_the_start_is_known_as_the_end_of_that_firing() {
        let odd = Fact { newest_start: at(55), ..fact(1, Some(50)) };
        assert_eq!((odd.end_for_log(), fact(1, Some(50)).end_for_log()), (Some(at(55)), Some(at(50))));
        let closed = history(&[(30, &[fact(1, None)]), (60, &[Fact { ends_at: odd.end_for_log(), ..odd }])]);
        assert_eq!(standing_in(Some(&closed), &odd), Standing::LeftOut);
    }

    #[test]
    fn a_copy_older_than_the_notified_end_is_left_out() {
        let closed = history(&[(30, &[fact(1, None)]), (60, &[fact(1, Some(50))])]);
        assert_eq!(standing_in(Some(&closed), &fact(1, None)), Standing::LeftOut);
        let first = Fact { period: 1, ..fact(1, None) };
        let second = history(&[(30, &[Fact { period: 2, ..first }])]);
        assert_eq!(standing_in(Some(&second), &first), Standing::LeftOut);
    }

    #[test]
    fn an_alert_whose_numbering_was_forgotten_counts_as_new_by_its_acceptance() {
        let fifth = Fact { period: 5, ..fact(1, Some(50)) };
        let closed = history(&[(30, &[Fact { period: 5, ..fact(1, None) }]), (60, &[fifth])]);
        let reborn = Fact { period: 1, accepted_at: at(100), ..fact(1, None) };
        assert_eq!(standing_in(Some(&closed), &reborn), Standing::Due);
    }

    #[test]
    fn an_alert_whose_numbering_was_forgotten_is_notified_to_its_end() {
        let earlier = Fact { period: 3, ..fact(1, None) };
        let earlier_over = Fact { period: 3, ..fact(1, Some(50)) };
        let reborn = Fact { accepted_at: at(100), newest_start: at(100), ..fact(1, None) };
        let over = Fact { accepted_at: at(100), newest_start: at(100), ..fact(1, Some(150)) };
        let open = history(&[(30, &[earlier]), (60, &[earlier_over]), (130, &[reborn])]);
        assert_eq!(standing_in(Some(&open), &reborn), Standing::Current);
        assert_eq!(standing_in(Some(&open), &over), Standing::Due);
        let closed = history(&[(30, &[earlier]), (60, &[earlier_over]), (130, &[reborn]), (160, &[over])]);
        assert_eq!(standing_in(Some(&closed), &over), Standing::LeftOut);
        assert_eq!(standing_in(Some(&closed), &reborn), Standing::LeftOut, "an old copy");
    }

    #[test]
    fn an_end_that_was_only_concluded_is_taken_back_by_a_later_sign_of_life() {
        let expired = Fact { explicit: false, ..fact(1, Some(50)) };
        let closed = history(&[(30, &[fact(1, None)]), (60, &[expired])]);
        assert_eq!(standing_in(Some(&closed), &fact(1, None)), Standing::Due);
        assert_eq!(standing_in(Some(&closed), &expired), Standing::LeftOut);
    }

    #[test]
    fn a_somewhat_later_end_that_has_passed_too_is_no_sign_of_life_though_somebody_did_not_answer() {
        let expired = Fact { explicit: false, ..fact(1, Some(50)) };
        let closed = history(&[(30, &[fact(1, None)]), (60, &[expired])]);
        let held = Fact { ends_at: Some(at(51)), resolved: false, held: true, ..expired };
        assert_eq!(standing_in(Some(&closed), &held), Standing::LeftOut);
        let open = history(&[(30, &[fact(1, None)])]);
        assert_eq!(standing_in(Some(&open), &held), Standing::Current, "and nothing is concluded from it");
    }

    #[test]
    fn an_expired_alert_that_may_have_been_notified_as_resolved_does_not_fire_while_a_peer_is_missing() {
        let expired = Fact { explicit: false, ..fact(1, Some(50)) };
        let mut concurrent = history(&[(60, &[expired])]).history(expired.hash).unwrap().clone();
        let writer = Writer::named("other");
        concurrent.fired = Some(Fired { done: at(60), writer, sent: at(60), period: 1, saw: None });
        assert_eq!(concurrent.last_status(), LastStatus::Unsure);
        let held = Fact { resolved: false, held: true, ..expired };
        assert_eq!(standing(&held, Some(&concurrent)), Standing::LeftOut);
        for certain in [expired, fact(1, None), Fact { period: 2, ..held }] {
            assert_eq!(standing(&certain, Some(&concurrent)), Standing::Due, "{certain:?}");
        }
    }

    #[test]
    fn a_group_of_which_only_departed_alerts_were_notified_firing_is_closed() {
        let (a, b) = (fact(1, None), fact(2, None));
        let entry = history(&[(30, &[a, b]), (60, &[b]), (90, &[fact(2, Some(80))])]);
        assert!(!says_firing(&entry), "a was told firing at 30 and has left");
        assert!(says_firing(&history(&[(30, &[a, b]), (60, &[b])])));
    }

    #[test]
    fn without_send_resolved_only_an_end_of_what_was_notified_is_kept_and_only_as_the_last() {
        let notified_firing = history(&[(30, &[fact(1, None)])]);
        let over = fact(1, Some(50));
        assert!(keeps(Some(&notified_firing), &over, terms(false), false));
        assert!(!keeps(Some(&notified_firing), &over, terms(false), true));
        let missed = Fact { was_due: true, ..over };
        assert!(!keeps(None, &missed, terms(false), false));
        assert!(keeps(None, &missed, terms(true), true));
    }

    #[test]
    fn an_end_is_due_only_if_the_receiver_had_to_hear_of_the_firing() {
        let over = fact(1, Some(500));
        assert_eq!(standing(&over, None), Standing::Current, "it fired between two flushes, or was muted");
        assert_eq!(standing(&Fact { was_due: true, ..over }, None), Standing::Due);
        assert_eq!(standing(&Fact { was_due: true, muted: true, ..over }, None), Standing::Current);
        let missed = |at| History { missed: Some(at), ..History::default() };
        assert_eq!(standing(&over, Some(&missed(at(40)))), Standing::Due, "after a restart");
        let closed = history(&[(30, &[fact(1, None)]), (60, &[fact(1, Some(50))])]);
        let again = Fact { period: 2, accepted_at: at(70), newest_start: at(70), ..fact(1, Some(90)) };
        let noted = |at| LogEntry::noted(Some(&closed), &[(AlertHash(1), Note::Missed(at))], at, WAIT);
        assert_eq!(standing_in(Some(&closed), &again), Standing::LeftOut);
        assert_eq!(standing_in(Some(&noted(at(80))), &again), Standing::Due);
        assert_eq!(standing_in(Some(&noted(at(20))), &again), Standing::LeftOut, "that was before the end was told");
    }

    #[test]
    fn repeated_ends_are_no_news() {
        let closed = history(&[(30, &[fact(1, None)]), (60, &[fact(1, Some(50))])]);
        for (end, start) in [(50, 0), (120, 0), (120, 120)] {
            let repeated = Fact { newest_start: at(start), ..fact(1, Some(end)) };
            assert_eq!(standing_in(Some(&closed), &repeated), Standing::LeftOut, "{end} {start}");
        }
    }

    #[test]
    fn firing_again_is_news_only_if_a_flush_has_seen_the_end() {
        let open = history(&[(30, &[fact(1, None)])]);
        let again = Fact { period: 2, accepted_at: at(90), newest_start: at(89), ..fact(1, None) };
        assert_eq!(standing_in(Some(&open), &again), Standing::Current, "it flaps");
        assert_eq!(standing_in(Some(&open), &Fact { was_over: true, ..again }), Standing::Due);
        let end = Known { period: 1, explicit: true, ends_at: at(50) };
        let seen = LogEntry::noted(Some(&open), &[(AlertHash(1), Note::Ended(end))], at(60), WAIT);
        assert_eq!(standing_in(Some(&seen), &again), Standing::Due);
        assert!(says_firing(&seen) && seen.due_at == open.due_at, "nobody was notified");
        let delivered = Delivered {
            seen: None,
            due: at(90),
            sent: at(91),
            done: at(91),
            firing: vec![(AlertHash(1), 2)],
            resolved: vec![],
            known: vec![],
            memory: None,
            repeat_interval: WAIT,
        };
        let notified = LogEntry::after(Some(&seen), &delivered, Writer::named("n"), WAIT);
        assert_eq!(standing_in(Some(&notified), &again), Standing::Current);
    }

    #[test]
    fn what_only_the_disk_knows_is_news_when_a_sender_confirms_it() {
        let doubtful = Fact { unconfirmed: true, ..fact(1, None) };
        assert_eq!(standing(&doubtful, None), Standing::LeftOut);
        let open = history(&[(30, &[fact(1, None)])]);
        assert_eq!(standing_in(Some(&open), &doubtful), Standing::Current, "the receiver knows of it");
        assert_eq!(reason(Some(&open), &[doubtful], true, 99_999), None, "and is not told again");
    }

    #[test]
    fn what_still_fires_when_its_silence_ends_is_notified_again() {
        let (a, b) = (fact(1, None), fact(2, None));
        let open = history(&[(30, &[a, b])]);
        let reason = |facts: &[Fact]| {
            due(Some(&open), facts, terms(true), flush(330), Some(&|place, since| place == 1 && since == at(30)))
        };
        assert_eq!(reason(&[a, b]), Some(Reason::RepeatIntervalElapsed));
        assert_eq!(reason(&[a, Fact { muted: true, ..b }]), None);
        assert_eq!(reason(&[a, fact(2, Some(50))]), Some(Reason::SomeAlertsResolved));
    }

    #[test]
    fn a_group_that_begins_anew_does_not_wait_for_the_flush_before() {
        let (a, b) = (fact(1, None), fact(2, None));
        let open = history(&[(30, &[a])]);
        let terms = Terms { group_interval: Duration::from_secs(300), ..terms(true) };
        let due = |reset_at| due(Some(&open), &[a, b], terms, Flush { tick: at(40), reset_at }, None);
        assert_eq!((due(None), due(Some(at(40)))), (None, Some(Reason::NewAlertsAdded)));
    }
}
