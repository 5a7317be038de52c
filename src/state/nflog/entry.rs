//! Log entries as pure values: no clock, no disk, no lock.
//!
//! A [`LogEntry`] belongs to one group, receiver and integration. For each alert it keeps the newest "firing" and the
//! newest "resolved" notification: which node sent it, when, and whether that node knew of the other one. Merging is
//! commutative, associative and idempotent, so the order in which entries arrive does not matter (docs/developing/notifying.md).

use std::{collections::HashSet, fmt, sync::Arc, time::Duration};

use xxhash_rust::xxh64::{Xxh64, xxh64};

use super::notified::Histories;
pub use crate::integrations::{Memory, MemoryValue};
use crate::{
    alert::{Alert, Labels},
    base::clock::{self, Time, delta},
};

/// Notifications of different nodes that are closer than this have no certain order.
const ORDER_UNCERTAINTY: chrono::TimeDelta = clock::TOLERANCE.checked_mul(4).unwrap();

/// The period assumed for entries of Alertmanager, which has no periods.
pub const LOWEST_PERIOD: u64 = 1;

/// The identity of an entry: one integration of one receiver, for one group.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogKey {
    pub group_key: Arc<str>,
    pub receiver: Arc<str>,
    /// Lower-case name of the kind: `webhook`, `email` …
    pub integration: Arc<str>,
    /// Among the integrations of this kind in the receiver, from 0.
    pub index: u32,
}

/// `<group key>:<receiver>/<integration>/<index>`, as Alertmanager writes it.
impl fmt::Display for LogKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}/{}/{}", self.group_key, self.receiver, self.integration, self.index)
    }
}

/// xxHash64 of an alert's labels: the name of an alert inside an entry (tests/alertmanager/pipeline.md).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AlertHash(pub u64);

impl AlertHash {
    #[must_use]
    pub fn of(labels: &Labels) -> Self {
        // One buffer is faster than streaming: xxHash takes 32 bytes at a time, and most texts are shorter.
        let mut text = Vec::with_capacity(256);
        for (name, value) in labels.iter() {
            text.extend_from_slice(name.as_bytes());
            text.push(0xFF);
            text.extend_from_slice(value.as_bytes());
            text.push(0xFF);
        }
        AlertHash(xxh64(&text, 0))
    }
}

/// The node that sent a notification; 0 for Alertmanager, which does not record it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Writer(pub u64);

impl Writer {
    pub const UNKNOWN: Writer = Writer(0);

    /// The id of the node with this name.
    #[must_use]
    pub fn named(node: &str) -> Self {
        // 0 is `UNKNOWN`.
        Writer(xxh64(node.as_bytes(), 0).max(1))
    }
}

/// The latest notification of an alert as firing.
///
/// `done` and `sent` are merged separately and may come from different requests: a node that is paused during its
/// request sees the answer after other nodes have sent newer ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Fired {
    /// When the last answer arrived.
    pub done: Time,
    /// The node that got this answer.
    pub writer: Writer,
    /// When the last request began.
    pub sent: Time,
    /// The alert's period in this request.
    pub period: u64,
    /// `done` of the newest "resolved" that a writer knew when it began.
    pub saw: Option<Time>,
}

/// The latest notification of an alert as resolved. Merged like [`Fired`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Resolved {
    pub done: Time,
    pub writer: Writer,
    pub sent: Time,
    pub period: u64,
    /// A sender resolved the alert; otherwise it expired.
    pub explicit: bool,
    /// The end in the notification.
    pub ends_at: Time,
    /// `done` of the newest "firing" that a writer knew when it began.
    pub saw: Option<Time>,
}

impl Resolved {
    /// Whether this is the end of the firing that the alert shows, and not of one before it: numbers of periods begin
    /// anew when an alert was forgotten.
    #[must_use]
    pub fn is_end_of(&self, alert: &Alert) -> bool {
        let is_of_period = self.writer == Writer::UNKNOWN || self.period >= alert.period;
        is_of_period && alert.accepted_at <= self.done && alert.newest_start() <= self.ends_at
    }
}

/// The latest known end, notified or not. Stops stale copies from firing again. The higher period wins, then an
/// explicit end, then the later one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Known {
    pub period: u64,
    pub explicit: bool,
    pub ends_at: Time,
}

/// The notification history of one alert at one integration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    pub fired: Option<Fired>,
    pub resolved: Option<Resolved>,
    pub known: Option<Known>,
    /// When a node of an earlier release last failed to deliver the firing. It is only passed on, so that all copies are equal.
    pub missed: Option<Time>,
}

/// The status of an alert in the last notification that the receiver got.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LastStatus<'a> {
    /// Never notified.
    None,
    Fired(&'a Fired),
    Resolved(&'a Resolved),
    /// Two nodes sent "firing" and "resolved" concurrently. The current status has to be sent again.
    Unsure,
}

impl History {
    /// Whether a sender has ended the firing that was last notified, since it was.
    #[must_use]
    pub fn has_ended_since(&self) -> bool {
        let LastStatus::Fired(fired) = self.last_status() else { return false };
        self.known.is_some_and(|end| end.explicit && fired.period <= end.period && fired.sent < end.ends_at)
    }

    /// The status that the receiver got last.
    #[must_use]
    #[inline]
    pub fn last_status(&self) -> LastStatus<'_> {
        match (&self.fired, &self.resolved) {
            (None, None) => LastStatus::None,
            (Some(fired), None) => LastStatus::Fired(fired),
            (None, Some(resolved)) => LastStatus::Resolved(resolved),
            (Some(fired), Some(resolved)) => later_of(fired, resolved),
        }
    }

    /// The highest period in this history. An alert record below it is stale.
    #[must_use]
    pub fn highest_period(&self) -> u64 {
        let fired = self.fired.map_or(0, |f| f.period);
        let resolved = self.resolved.as_ref().map_or(0, |r| r.period);
        let known = self.known.as_ref().map_or(0, |k| k.period);
        fired.max(resolved).max(known)
    }

    /// When the alert was last notified, if ever.
    #[must_use]
    pub fn last_notified(&self) -> Option<Time> {
        self.fired.map(|f| f.done).max(self.resolved.as_ref().map(|r| r.done))
    }

    /// When the alert was last notified or missed.
    pub(super) fn last_noted(&self) -> Option<Time> {
        self.last_notified().max(self.missed)
    }

    /// When the last request with this alert began.
    #[must_use]
    pub fn last_begun(&self) -> Option<Time> {
        self.fired.map(|f| f.sent).max(self.resolved.as_ref().map(|r| r.sent))
    }

    pub(super) fn join(&mut self, other: &History) {
        match (&mut self.fired, &other.fired) {
            (Some(mine), Some(theirs)) => mine.join(theirs),
            (mine, theirs) => *mine = mine.or(*theirs),
        }
        match (&mut self.resolved, &other.resolved) {
            (Some(mine), Some(theirs)) => mine.join(theirs),
            (mine, theirs) => *mine = mine.or(*theirs),
        }
        self.known = self.known.max(other.known);
        self.missed = self.missed.max(other.missed);
    }
}

impl Fired {
    fn join(&mut self, other: &Fired) {
        (self.done, self.writer) = (self.done, self.writer).max((other.done, other.writer));
        (self.sent, self.period) = (self.sent, self.period).max((other.sent, other.period));
        self.saw = self.saw.max(other.saw);
    }
}

impl Resolved {
    fn join(&mut self, other: &Resolved) {
        (self.done, self.writer) = (self.done, self.writer).max((other.done, other.writer));
        let notified = |status: &Resolved| (status.sent, status.period, status.explicit, status.ends_at);
        (self.sent, self.period, self.explicit, self.ends_at) = notified(self).max(notified(other));
        self.saw = self.saw.max(other.saw);
    }
}

fn later_of<'a>(fired: &'a Fired, resolved: &'a Resolved) -> LastStatus<'a> {
    let fired_knew = fired.saw.is_some_and(|saw| saw >= resolved.done);
    let resolved_knew = resolved.saw.is_some_and(|saw| saw >= fired.done);
    if fired_knew && !resolved_knew {
        return LastStatus::Fired(fired);
    }
    if resolved_knew && !fired_knew {
        return LastStatus::Resolved(resolved);
    }
    let gap = (resolved.sent - fired.done).max(fired.sent - resolved.done);
    if !fired_knew && fired.writer != resolved.writer && gap <= ORDER_UNCERTAINTY {
        return LastStatus::Unsure;
    }
    // One writer, or far apart: the clock decides, and "firing" is the safer of two equals.
    if fired.done >= resolved.done { LastStatus::Fired(fired) } else { LastStatus::Resolved(resolved) }
}

/// The notification history of one key.
#[derive(Clone, Debug, PartialEq)]
pub struct LogEntry {
    /// Counts notifications. A node writes the highest count that it has seen, plus one.
    pub log_count: u64,
    /// When the newest notification was answered.
    pub notified_at: Time,
    /// The flush time of the newest notification. Later flushes and `repeat_interval` count from it on all nodes, so a
    /// slow receiver does not shift them.
    pub due_at: Time,
    /// When the entry may be removed, unless a resolution is outstanding (see `Nflog::maintain`).
    pub expires_at: Time,
    /// What the integration keeps about the group (thread ids and the like).
    pub memory: Memory,
    /// `notified_at` of the notification that set `memory`.
    pub memory_at: Time,
    history: Histories,
}

impl LogEntry {
    /// Builds an entry from decoded parts. Histories may be in any order; those of one alert are merged.
    #[must_use]
    pub fn new(
        log_count: u64,
        notified_at: Time,
        expires_at: Time,
        memory: (Memory, Time),
        history: impl IntoIterator<Item = (AlertHash, History)>,
    ) -> Self {
        LogEntry::of(log_count, notified_at, expires_at, memory, history.into_iter().collect())
    }

    fn of(
        log_count: u64,
        notified_at: Time,
        expires_at: Time,
        (memory, memory_at): (Memory, Time),
        history: Histories,
    ) -> Self {
        LogEntry { log_count, notified_at, due_at: notified_at, expires_at, memory, memory_at, history }
    }

    /// The history of this alert, if it has one.
    #[must_use]
    pub fn history(&self, hash: AlertHash) -> Option<&History> {
        self.history.get(hash)
    }

    /// The status of this alert that the receiver got last.
    #[must_use]
    pub fn status(&self, hash: AlertHash) -> LastStatus<'_> {
        self.history(hash).map_or(LastStatus::None, History::last_status)
    }

    /// Whether the receiver may believe that this alert fires.
    #[must_use]
    pub fn has_as_firing(&self, hash: AlertHash) -> bool {
        matches!(self.status(hash), LastStatus::Fired(_) | LastStatus::Unsure)
    }

    /// The note that this end was seen, for an alert that fires as far as the receiver knows; `None`: a later end
    /// or a later firing is known.
    #[must_use]
    pub fn note_of(&self, end: End) -> Option<(AlertHash, Known)> {
        let history = self.history(end.alert)?;
        let LastStatus::Fired(status) = history.last_status() else { return None };
        if history.known.is_some_and(|known| known.ends_at > status.sent) {
            return None;
        }
        // The end belongs to a firing before the notified one.
        if status.period > end.period && end.ends_at <= status.sent {
            return None;
        }
        // With a slow receiver the firing may have been sent after its end.
        let ends_at = end.ends_at.max(status.sent + chrono::TimeDelta::nanoseconds(1));
        // The higher period wins the merge, and this node may have forgotten the numbers.
        let period = end.period.max(history.known.map_or(0, |known| known.period));
        Some((end.alert, Known { period, explicit: end.explicit, ends_at: clamp(ends_at) }))
    }

    /// The histories of all alerts, in order of hashes.
    pub fn histories(&self) -> impl ExactSizeIterator<Item = (AlertHash, &History)> + Clone {
        self.history.iter()
    }

    /// Whether a notification of `writer` was answered at or after `since`.
    #[must_use]
    pub fn has_notification_by(&self, writer: Writer, since: Time) -> bool {
        let fired = |history: &History| history.fired.map(|status| (status.writer, status.done));
        let resolved = |history: &History| history.resolved.map(|status| (status.writer, status.done));
        let mut statuses = self.history.iter().flat_map(|(_, history)| [fired(history), resolved(history)]).flatten();
        statuses.any(|(by, done)| by == writer && done >= since)
    }

    /// Whether the receiver may believe that some alert fires.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.history
            .iter()
            .any(|(_, history)| matches!(history.last_status(), LastStatus::Fired(_) | LastStatus::Unsure))
    }

    /// Merges another copy into this one.
    pub fn join(&mut self, other: &LogEntry) {
        self.log_count = self.log_count.max(other.log_count);
        self.notified_at = self.notified_at.max(other.notified_at);
        self.due_at = self.due_at.max(other.due_at);
        self.expires_at = self.expires_at.max(other.expires_at);
        if self.remembers_less_than(other) {
            self.memory_at = other.memory_at;
            self.memory.clone_from(&other.memory);
        }
        self.history.join(&other.history);
    }

    /// The newer memory wins; of two that are equally new the one of greater rank.
    fn remembers_less_than(&self, other: &LogEntry) -> bool {
        let by_content = || self.memory != other.memory && memory_rank(&self.memory) < memory_rank(&other.memory);
        self.memory_at < other.memory_at || (self.memory_at == other.memory_at && by_content())
    }

    /// `current` with one more delivered notification.
    #[must_use]
    pub fn after(current: Option<&LogEntry>, delivered: &Delivered, writer: Writer, retention: Duration) -> LogEntry {
        // All its alerts get the same times, after those of the message before. So a slow clock loses nothing in the merge.
        let earliest = delivered
            .seen
            .as_ref()
            .and_then(|seen| seen.last_noted().checked_add_signed(chrono::TimeDelta::nanoseconds(1)));
        let sent = clamp(earliest.map_or(delivered.sent, |earliest| earliest.max(delivered.sent)));
        let done = clamp(delivered.done.max(sent));
        let history: Histories = delivered.statuses(writer, sent, done).collect();
        let memory = delivered.memory.clone().map(|memory| (memory, done));
        let mut entry = LogEntry::of(1, done, done, memory.unwrap_or((Memory::new(), Time::MIN_UTC)), history);
        entry.due_at = clamp(delivered.due);
        if let Some(current) = current {
            entry.join(current);
            entry.log_count = current.log_count.saturating_add(1);
        }
        entry.expires_at = entry.expires_at.max(entry.end_of_life(done, delivered.repeat_interval, retention));
        entry
    }

    /// `current` with these notes. Notes do not count as notifications and do not move flush times.
    #[must_use]
    pub fn noted(current: Option<&LogEntry>, notes: &[(AlertHash, Known)], now: Time, retention: Duration) -> LogEntry {
        let history =
            notes.iter().map(|(alert, end)| (*alert, History { known: Some(*end), ..History::default() })).collect();
        let never = Time::UNIX_EPOCH;
        let mut entry = LogEntry::of(0, never, never, (Memory::new(), Time::MIN_UTC), history);
        entry.expires_at = now.checked_add_signed(delta(retention)).unwrap_or(Time::MAX_UTC);
        if let Some(current) = current {
            entry.join(current);
        }
        entry
    }

    /// Resolutions are kept for the retention. Without any, twice the repeat interval is enough.
    fn end_of_life(&self, done: Time, repeat_interval: Duration, retention: Duration) -> Time {
        let holds_ends = self.history.iter().any(|(_, history)| history.resolved.is_some());
        let life = if holds_ends { retention } else { retention.min(repeat_interval.saturating_mul(2)) };
        done.checked_add_signed(delta(life)).unwrap_or(Time::MAX_UTC)
    }

    /// Drops histories older than `retention` whose alert is resolved or not `alive`. Returns whether any was dropped.
    pub fn trim(&mut self, now: Time, retention: Duration, alive: &dyn Fn(AlertHash) -> bool) -> bool {
        let Some(horizon) = now.checked_sub_signed(delta(retention)) else { return false };
        self.history.retain(|hash, history| {
            history.last_noted().is_some_and(|noted| noted > horizon)
                || (!matches!(history.last_status(), LastStatus::Resolved(_) | LastStatus::None) && alive(hash))
        })
    }

    pub(super) fn without(&self, alerts: &HashSet<AlertHash>) -> LogEntry {
        let mut entry = self.clone();
        entry.history.retain(|alert, _| !alerts.contains(&alert));
        entry
    }

    /// A copy that shares no allocation with this one.
    pub(super) fn unshared(&self) -> LogEntry {
        let history = self.history.iter().map(|(alert, history)| (alert, history.clone())).collect();
        LogEntry { history, memory: self.memory.clone(), ..*self }
    }

    /// Entries with at most `count` histories each, whose join is this one.
    pub(super) fn parts(&self, count: usize) -> impl Iterator<Item = LogEntry> {
        self.history.chunks(count).map(|history| LogEntry { history, memory: self.memory.clone(), ..*self })
    }

    /// Whether a clock that was far ahead wrote to it.
    #[must_use]
    pub fn is_from_the_future(&self, now: Time) -> bool {
        self.notified_at.max(self.due_at) - now > clock::WRONG
    }

    /// The same last statuses, notified no later than `now`, so that what happens from now on comes after them.
    #[must_use]
    pub fn dated_back(&self, now: Time) -> LogEntry {
        let (past, cap) = (now - clock::TOLERANCE, |at: Time| at.min(now - clock::TOLERANCE));
        let back = |history: &History| {
            let is_resolved = matches!(history.last_status(), LastStatus::Resolved(_));
            History {
                fired: history.fired.filter(|_| !is_resolved).map(|old| Fired {
                    done: cap(old.done),
                    sent: cap(old.sent),
                    saw: None,
                    ..old
                }),
                resolved: history.resolved.filter(|_| is_resolved).map(|old| Resolved {
                    done: cap(old.done),
                    sent: cap(old.sent),
                    ends_at: cap(old.ends_at),
                    saw: None,
                    ..old
                }),
                known: history.known.filter(|known| known.ends_at <= past),
                missed: None,
            }
        };
        let history = self.history.iter().map(|(hash, history)| (hash, back(history))).collect();
        let memory = (self.memory.clone(), cap(self.memory_at));
        LogEntry::of(self.log_count, cap(self.notified_at), self.expires_at, memory, history)
    }

    /// Drops histories from a peer's entry that are older than `retention` and not in `mine`.
    pub fn trim_to(&mut self, now: Time, retention: Duration, mine: Option<&LogEntry>) {
        let Some(horizon) = now.checked_sub_signed(delta(retention)) else { return };
        let is_mine = |hash| mine.is_some_and(|mine| mine.history(hash).is_some());
        self.history.retain(|hash, history| history.last_noted().is_none_or(|noted| noted > horizon) || is_mine(hash));
    }

    /// A hash of the content, for comparing with peers.
    #[must_use]
    pub fn content_hash(&self) -> u64 {
        let mut hash = Xxh64::new(0);
        let mut add = |number: u64| hash.update(&number.to_le_bytes());
        let nanos = |at: Time| clamp(at).timestamp_nanos_opt().unwrap_or(0).cast_unsigned();
        for number in [self.log_count, nanos(self.notified_at), nanos(self.expires_at), nanos(self.memory_at)] {
            add(number);
        }
        add(nanos(self.due_at));
        for (alert, history) in self.history.iter() {
            add(alert.0);
            if let Some(status) = history.fired {
                let saw = status.saw.map_or(0, nanos);
                [nanos(status.done), nanos(status.sent), saw, status.period, status.writer.0]
                    .into_iter()
                    .for_each(&mut add);
            }
            if let Some(status) = history.resolved {
                let saw = status.saw.map_or(0, nanos);
                [nanos(status.done), nanos(status.sent), saw, status.period, status.writer.0, 1]
                    .into_iter()
                    .for_each(&mut add);
            }
            if let Some(known) = history.known {
                [nanos(known.ends_at), known.period, 2 + u64::from(known.explicit)].into_iter().for_each(&mut add);
            }
            if let Some(missed) = history.missed {
                [nanos(missed), 4].into_iter().for_each(&mut add);
            }
        }
        hash.digest()
    }

    /// Whether an existing alert was notified as firing, so that its resolution is outstanding.
    #[must_use]
    pub fn awaits_resolution(&self, alive: &dyn Fn(AlertHash) -> bool) -> bool {
        self.history.iter().any(|(hash, history)| {
            matches!(history.last_status(), LastStatus::Fired(_) | LastStatus::Unsure) && alive(hash)
        })
    }

    /// Converts an entry of Alertmanager, which lists only its last batch and has no periods. Periods are inferred from
    /// `before`, our own entry. A batch has all firing alerts of its group, so an alert missing from a newer batch has
    /// ended.
    #[must_use]
    pub fn from_alertmanager(batch: &ListedBatch, before: Option<&LogEntry>) -> LogEntry {
        let at = clamp(batch.timestamp);
        let history_before = |hash: &u64| before.and_then(|entry| entry.history(AlertHash(*hash)));
        let mut history = Vec::with_capacity(batch.firing.len() + batch.resolved.len());
        for hash in &batch.firing {
            let period = history_before(hash).map_or(LOWEST_PERIOD, |known| period_of_listed_firing(known, at));
            let fired = Fired { done: at, period, writer: Writer::UNKNOWN, sent: at, saw: None };
            history.push((AlertHash(*hash), History { fired: Some(fired), ..History::default() }));
        }
        for hash in &batch.resolved {
            history.push((AlertHash(*hash), ended(history_before(hash), at)));
        }
        if let Some(before) = before.filter(|before| before.notified_at < at) {
            let listed: HashSet<u64> = batch.firing.iter().chain(&batch.resolved).copied().collect();
            for (hash, known) in before.histories() {
                let is_open = matches!(known.last_status(), LastStatus::Fired(_) | LastStatus::Unsure);
                if is_open && !listed.contains(&hash.0) {
                    history.push((hash, ended(Some(known), at)));
                }
            }
        }
        LogEntry::new(0, at, batch.expires_at, (batch.memory.clone(), at), history)
    }

    /// The firing (or unsure) and the resolved hashes: the two lists that Alertmanager reads.
    ///
    /// Nothing is listed as firing after a notification without firing alerts, although a muted alert may still be open.
    /// Alertmanager would otherwise repeat that notification.
    #[must_use]
    pub fn listed(&self) -> (Vec<u64>, Vec<u64>) {
        let (mut firing, mut resolved) = (Vec::with_capacity(self.history.len()), Vec::new());
        let (mut last_fired, mut last_resolved) = (None, None);
        for (hash, history) in self.history.iter() {
            match history.last_status() {
                LastStatus::Fired(_) | LastStatus::Unsure => {
                    firing.push(hash.0);
                    last_fired = last_fired.max(history.last_notified());
                }
                LastStatus::Resolved(status) => {
                    resolved.push(hash.0);
                    last_resolved = last_resolved.max(Some(status.sent));
                }
                LastStatus::None => {}
            }
        }
        if last_resolved > last_fired {
            firing.clear();
        }
        (firing, resolved)
    }
}

/// Alertmanager said "firing" at `at`. After an end that we know to be older it was a new period, which
/// our own store will number one higher when the alert is posted again.
fn period_of_listed_firing(known: &History, at: Time) -> u64 {
    let highest = known.highest_period().max(LOWEST_PERIOD);
    match known.last_status() {
        LastStatus::Resolved(end) if end.done < at => highest.max(end.period.saturating_add(1)),
        _ => highest,
    }
}

/// Alertmanager said "resolved" at `at`, or must have said it before.
fn ended(known: Option<&History>, at: Time) -> History {
    let period = known.map_or(LOWEST_PERIOD, |known| known.highest_period().max(LOWEST_PERIOD));
    let (writer, explicit) = (Writer::UNKNOWN, false);
    let resolved = Resolved { done: at, period, writer, explicit, ends_at: at, sent: at, saw: None };
    History { resolved: Some(resolved), ..History::default() }
}

/// Equal content has equal rank; the order itself means nothing, it only has to be the same everywhere.
fn memory_rank(memory: &Memory) -> Vec<u8> {
    let mut rank = format!("{memory:?}").into_bytes();
    rank.push(0);
    rank
}

/// The last notification, as an entry of Alertmanager records it.
#[derive(Clone, Debug)]
pub struct ListedBatch {
    pub timestamp: Time,
    pub expires_at: Time,
    pub firing: Vec<u64>,
    pub resolved: Vec<u64>,
    pub memory: Memory,
}

/// The end of one alert.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct End {
    pub alert: AlertHash,
    pub period: u64,
    pub explicit: bool,
    pub ends_at: Time,
}

/// A delivered notification, to be logged.
#[derive(Clone, Debug)]
pub struct Delivered {
    /// The entry as it was when the request began.
    pub seen: Option<Arc<LogEntry>>,
    /// The flush time that it belongs to.
    pub due: Time,
    /// When the request began, by the corrected clock.
    pub sent: Time,
    /// When the receiver had answered, by the corrected clock.
    pub done: Time,
    /// Every firing alert of the notification with its period.
    pub firing: Vec<(AlertHash, u64)>,
    /// Every resolved alert. With `send_resolved: false` they are logged but not in the message.
    pub resolved: Vec<End>,
    /// Replaces the memory when given.
    pub memory: Option<Memory>,
    pub repeat_interval: Duration,
}

impl Delivered {
    fn statuses(&self, writer: Writer, sent: Time, done: Time) -> impl Iterator<Item = (AlertHash, History)> {
        let seen = |alert| self.seen.as_ref()?.history(alert);
        let firing = self.firing.iter().map(move |(alert, period)| {
            let saw = seen(*alert).and_then(|seen| seen.resolved).map(|end| end.done);
            let fired = Fired { done, period: *period, writer, sent, saw };
            (*alert, History { fired: Some(fired), ..History::default() })
        });
        let resolved = self.resolved.iter().map(move |end| {
            let saw = seen(end.alert).and_then(|seen| seen.fired).map(|fired| fired.done);
            let (explicit, ends_at) = (end.explicit, end.ends_at);
            let resolved = Resolved { done, period: end.period, writer, explicit, ends_at, sent, saw };
            (end.alert, History { resolved: Some(resolved), known: Some(known(end)), ..History::default() })
        });
        firing.chain(resolved)
    }
}

fn known(end: &End) -> Known {
    Known { period: end.period, explicit: end.explicit, ends_at: end.ends_at }
}

/// Clamps to the years 1677 to 2262, which 64-bit nanoseconds can hold on disk and wire, so that all copies are equal.
#[must_use]
pub fn clamp(at: Time) -> Time {
    match at.timestamp_nanos_opt() {
        Some(_) => at,
        None if at.timestamp() < 0 => Time::from_timestamp_nanos(i64::MIN),
        None => Time::from_timestamp_nanos(i64::MAX - 1),
    }
}
