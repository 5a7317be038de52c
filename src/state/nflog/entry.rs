//! The entries of the notification log, and how two copies of one merge. Pure: no clock, no disk, no lock.
//!
//! A [`LogEntry`] belongs to one group, receiver and integration. For each alert it keeps the newest "firing" and the
//! newest "resolved" notification: which node sent it, when, and whether that node knew of the other one. Merging is
//! commutative, associative and idempotent, so the order in which entries arrive does not matter
//! (docs/developing/notifying.md).

use std::{collections::HashSet, sync::Arc, time::Duration};

use xxhash_rust::xxh64::Xxh64;

use super::{
    history::{Fired, History, LastStatus, LatestEnd, Resolved},
    key::{AlertHash, NodeHash},
    notified::Histories,
};
use crate::{
    alert::firings::{self, Dated},
    base::clock::{Time, delta},
    integrations::ReceiverData,
};

/// The notification history of one group at one integration of a receiver.
#[derive(Clone, Debug, PartialEq)]
pub struct LogEntry {
    /// How many notifications have been logged for this group and integration. A node that notifies writes the highest
    /// count that it has seen, plus one.
    pub log_count: u64,
    /// When the receiver answered the newest notification.
    pub notified_at: Time,
    /// The time of the group's flush that led to the newest notification. All nodes count later flushes and
    /// `repeat_interval` from this time, so a slow receiver does not shift them.
    pub due_at: Time,
    /// When the log entry expires, and is no longer sent to peers. An expired entry is not deleted while its group
    /// exists and it lists a stored alert as firing, because the next flush of the group may extend the entry.
    pub expires_at: Time,
    /// The data that the integration keeps about the group, such as the id of a chat thread.
    pub receiver_data: ReceiverData,
    /// When the integration's own data in `receiver_data`, such as a chat thread's id, was last set by a notification.
    /// When two copies of the log entry are merged, the newer data wins.
    pub receiver_data_at: Time,
    pub(super) history: Histories,
}

impl LogEntry {
    /// Builds an entry from decoded parts. Histories may be in any order; those of one alert are merged.
    #[must_use]
    pub fn new(
        log_count: u64,
        notified_at: Time,
        expires_at: Time,
        receiver_data: (ReceiverData, Time),
        history: impl IntoIterator<Item = (AlertHash, History)>,
    ) -> Self {
        LogEntry::of(log_count, notified_at, expires_at, receiver_data, history.into_iter().collect())
    }

    pub(super) fn of(
        log_count: u64,
        notified_at: Time,
        expires_at: Time,
        (receiver_data, receiver_data_at): (ReceiverData, Time),
        history: Histories,
    ) -> Self {
        LogEntry { log_count, notified_at, due_at: notified_at, expires_at, receiver_data, receiver_data_at, history }
    }

    /// Returns the notification history of the alert with `hash`, or `None` if the entry has none.
    #[must_use]
    pub fn history(&self, hash: AlertHash) -> Option<&History> {
        self.history.get(hash)
    }

    /// Returns the status in which the receiver last got the alert with `hash`.
    #[must_use]
    pub fn status(&self, hash: AlertHash) -> LastStatus<'_> {
        self.history(hash).map_or(LastStatus::None, History::last_status)
    }

    /// Whether the receiver may believe that the alert with `hash` is firing, judging by the notifications that it was
    /// sent.
    #[must_use]
    pub fn has_as_firing(&self, hash: AlertHash) -> bool {
        self.history(hash).is_some_and(History::may_be_firing)
    }

    /// Prepares a note for the log entry that an alert has stopped firing, before the receiver is told. Returns the
    /// alert's hash and the end to store. `None` if no note is needed: the alert was not last notified as firing, its
    /// end is already recorded, or `end` belongs to an earlier firing.
    #[must_use]
    pub fn note_of(&self, end: End) -> Option<(AlertHash, LatestEnd)> {
        let history = self.history(end.alert)?;
        let LastStatus::Fired(status) = history.last_status() else { return None };
        if history.latest_end.is_some_and(|latest_end| latest_end.ends_at > status.requested_at) {
            return None;
        }
        if firings::precedes_notified(Dated { firing_number: end.firing_number, at: end.ends_at }, status.dated()) {
            return None;
        }

        // With a slow receiver the firing may have been sent after its end.
        let ends_at = end.ends_at.max(status.requested_at + chrono::TimeDelta::nanoseconds(1));
        // The higher firing number wins the merge, and this node may have restarted its numbering.
        let firing_number = end.firing_number.max(history.latest_end.map_or(0, |latest_end| latest_end.firing_number));
        Some((end.alert, LatestEnd { firing_number, explicit: end.explicit, ends_at: clamp(ends_at) }))
    }

    /// The histories of all alerts, in order of hashes.
    pub fn histories(&self) -> impl ExactSizeIterator<Item = (AlertHash, &History)> + Clone {
        self.history.iter()
    }

    /// Whether this log entry records a notification that a given node delivered at or after `since`. `node_hash` is
    /// the hash of that node's name.
    #[must_use]
    pub fn has_notification_by(&self, node_hash: NodeHash, since: Time) -> bool {
        let fired = |history: &History| history.fired.map(|status| (status.node_hash, status.answered_at));
        let resolved = |history: &History| history.resolved.map(|status| (status.node_hash, status.answered_at));

        let mut statuses = self.history.iter().flat_map(|(_, history)| [fired(history), resolved(history)]).flatten();
        statuses.any(|(by, answered_at)| by == node_hash && answered_at >= since)
    }

    /// Whether the receiver has accepted a notification with a firing alert after `at`.
    #[must_use]
    pub fn has_firing_after(&self, at: Time) -> bool {
        self.history.iter().filter_map(|(_, history)| history.fired).any(|fired| fired.answered_at > at)
    }

    /// Whether the receiver may believe that at least one alert of the group is firing, judging by the notifications
    /// that it was sent.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.history.iter().any(|(_, history)| history.may_be_firing())
    }

    /// Whether the group's last notification had no firing alert. A paging service may then have closed the incident,
    /// even if some alert was never notified as resolved. Notifications can overlap, so both the last one started and
    /// the last one answered count.
    #[must_use]
    pub fn may_be_closed(&self) -> bool {
        self.history.may_be_closed()
    }

    /// Merges `other`, another copy of the same notification log entry, into `self`.
    pub fn join(&mut self, other: &LogEntry) {
        self.log_count = self.log_count.max(other.log_count);
        self.notified_at = self.notified_at.max(other.notified_at);
        self.due_at = self.due_at.max(other.due_at);
        self.expires_at = self.expires_at.max(other.expires_at);

        if self.has_older_data_than(other) {
            self.receiver_data_at = other.receiver_data_at;
            self.receiver_data.clone_from(&other.receiver_data);
        }

        self.history.join(&other.history);
    }

    /// Whether a merge should take the integration's data (such as a chat thread's id) from `other`. The newer data
    /// wins, and [`data_rank`] breaks a tie.
    fn has_older_data_than(&self, other: &LogEntry) -> bool {
        let by_content = || {
            self.receiver_data != other.receiver_data
                && data_rank(&self.receiver_data) < data_rank(&other.receiver_data)
        };

        self.receiver_data_at < other.receiver_data_at
            || (self.receiver_data_at == other.receiver_data_at && by_content())
    }

    /// Returns the log entry `current` updated with the notification `delivered`. `current` is `None` for a group's
    /// first notification to this integration.
    #[must_use]
    pub fn after(
        current: Option<&LogEntry>,
        delivered: &Delivered,
        node_hash: NodeHash,
        retention: Duration,
    ) -> LogEntry {
        // All alerts of the notification get the same times, later than those of the previous notification. So the
        // entry of a node with a slow clock does not lose the merge.
        let earliest = delivered
            .prior_entry
            .as_ref()
            .and_then(|prior_entry| prior_entry.last_noted().checked_add_signed(chrono::TimeDelta::nanoseconds(1)));
        let requested_at =
            clamp(earliest.map_or(delivered.requested_at, |earliest| earliest.max(delivered.requested_at)));
        let answered_at = clamp(delivered.answered_at.max(requested_at));

        let history: Histories = delivered.statuses(node_hash, requested_at, answered_at).collect();
        let receiver_data = match &delivered.receiver_data {
            Some(receiver_data) => (receiver_data.clone(), answered_at),
            None => (ReceiverData::new(), Time::MIN_UTC),
        };
        let mut entry = LogEntry::of(1, answered_at, answered_at, receiver_data, history);
        entry.due_at = clamp(delivered.due);

        if let Some(current) = current {
            entry.join(current);
            entry.log_count = current.log_count.saturating_add(1);
        }
        entry.expires_at = entry.expires_at.max(entry.end_of_life(answered_at, delivered.repeat_interval, retention));
        entry
    }

    /// Returns a copy of the log entry `current` which records that some alerts have stopped firing. `notes` lists
    /// those alerts and their ends. The copy is kept for at least `retention` from `now`. It does not count as a
    /// notification, and does not move the group's flush times.
    #[must_use]
    pub fn noted(
        current: Option<&LogEntry>,
        notes: &[(AlertHash, LatestEnd)],
        now: Time,
        retention: Duration,
    ) -> LogEntry {
        let history = notes
            .iter()
            .map(|(alert, end)| (*alert, History { latest_end: Some(*end), ..History::default() }))
            .collect();
        let never = Time::UNIX_EPOCH;
        let mut entry = LogEntry::of(0, never, never, (ReceiverData::new(), Time::MIN_UTC), history);
        entry.expires_at = now.checked_add_signed(delta(retention)).unwrap_or(Time::MAX_UTC);

        if let Some(current) = current {
            entry.join(current);
        }
        entry
    }

    pub(super) fn without(&self, alerts: &HashSet<AlertHash>) -> LogEntry {
        let mut entry = self.clone();
        entry.history.retain(|alert, _| !alerts.contains(&alert));
        entry
    }

    /// Returns a deep copy of the log entry, which shares no allocation with the original.
    pub(super) fn unshared(&self) -> LogEntry {
        let history = self.history.iter().map(|(alert, history)| (alert, history.clone())).collect();
        LogEntry { history, receiver_data: self.receiver_data.clone(), ..*self }
    }

    /// Splits the log entry into smaller entries with at most `count` alerts each. Merging them yields this entry
    /// again.
    pub(super) fn parts(&self, count: usize) -> impl Iterator<Item = LogEntry> {
        self.history.chunks(count).map(|history| LogEntry {
            history,
            receiver_data: self.receiver_data.clone(),
            ..*self
        })
    }

    /// Returns a hash of the whole entry. Nodes compare it, so all releases have to compute the same value.
    #[must_use]
    pub fn content_hash(&self) -> u64 {
        self.hash_with(self.histories())
    }

    /// Hashes the log entry's notification count and timestamps, together with the given alerts' `histories`.
    pub(super) fn hash_with<'a>(&self, histories: impl Iterator<Item = (AlertHash, &'a History)>) -> u64 {
        let mut hash = Xxh64::new(0);
        let mut add = |numbers: &[u64]| {
            for number in numbers {
                hash.update(&number.to_le_bytes());
            }
        };
        let nanos = |at: Time| clamp(at).timestamp_nanos_opt().unwrap_or(0).cast_unsigned();

        add(&[self.log_count, nanos(self.notified_at), nanos(self.expires_at)]);
        add(&[nanos(self.receiver_data_at), nanos(self.due_at)]);

        for (alert, history) in histories {
            add(&[alert.0]);
            if let Some(status) = history.fired {
                let saw = status.saw.map_or(0, nanos);
                add(&[
                    nanos(status.answered_at),
                    nanos(status.requested_at),
                    saw,
                    status.firing_number,
                    status.node_hash.0,
                ]);
            }
            if let Some(status) = history.resolved {
                let saw = status.saw.map_or(0, nanos);
                add(&[
                    nanos(status.answered_at),
                    nanos(status.requested_at),
                    saw,
                    status.firing_number,
                    status.node_hash.0,
                    1,
                ]);
            }
            if let Some(latest_end) = history.latest_end {
                add(&[nanos(latest_end.ends_at), latest_end.firing_number, 2 + u64::from(latest_end.explicit)]);
            }
            if let Some(missed) = history.missed {
                add(&[nanos(missed), 4]);
            }
        }

        hash.digest()
    }
}

/// Returns a sort key for an integration's data. A merge of log entries uses it to choose between data of the same age.
/// The order is arbitrary, but the same on every node.
fn data_rank(receiver_data: &ReceiverData) -> Vec<u8> {
    let mut rank = format!("{receiver_data:?}").into_bytes();
    rank.push(0);
    rank
}

/// Says that an alert has stopped firing: which alert, when, and whether a post resolved it or it expired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct End {
    pub alert: AlertHash,
    pub firing_number: u64,
    pub explicit: bool,
    pub ends_at: Time,
}

/// A delivered notification, to be logged.
#[derive(Clone, Debug)]
pub struct Delivered {
    /// The group's notification log entry as it was when the request to the receiver began. `None` if there was no
    /// entry yet.
    pub prior_entry: Option<Arc<LogEntry>>,
    /// The time of the flush that the notification belongs to.
    pub due: Time,
    /// When the request to the receiver began. The time is from this node's clock, corrected for its offset from the
    /// peers' clocks.
    pub requested_at: Time,
    /// When the receiver answered the notification. The time is from this node's clock, corrected for its offset from
    /// the peers' clocks.
    pub answered_at: Time,
    /// The firing alerts of the notification. Each is given by its hash and its firing number, which counts how often
    /// the alert has fired.
    pub firing: Vec<(AlertHash, u64)>,
    /// The resolved alerts. With `send_resolved: false` they are logged, although the message did not have them.
    pub resolved: Vec<End>,
    /// What the integration wants to remember about the group, such as the id of a chat thread. `None` keeps the data
    /// that is already in the log.
    pub receiver_data: Option<ReceiverData>,
    pub repeat_interval: Duration,
}

impl Delivered {
    fn statuses(
        &self,
        node_hash: NodeHash,
        requested_at: Time,
        answered_at: Time,
    ) -> impl Iterator<Item = (AlertHash, History)> {
        let prior_history = |alert| self.prior_entry.as_ref()?.history(alert);

        let firing = self.firing.iter().map(move |(alert, firing_number)| {
            let saw = prior_history(*alert).and_then(|prior| prior.resolved).map(|end| end.answered_at);
            let fired = Fired { answered_at, firing_number: *firing_number, node_hash, requested_at, saw };
            (*alert, History { fired: Some(fired), ..History::default() })
        });

        let resolved = self.resolved.iter().map(move |end| {
            let saw = prior_history(end.alert).and_then(|prior| prior.fired).map(|fired| fired.answered_at);
            let End { firing_number, explicit, ends_at, .. } = *end;
            let resolved = Resolved { answered_at, firing_number, node_hash, explicit, ends_at, requested_at, saw };
            (end.alert, History { resolved: Some(resolved), latest_end: Some(latest_end(end)), ..History::default() })
        });

        firing.chain(resolved)
    }
}

fn latest_end(end: &End) -> LatestEnd {
    LatestEnd { firing_number: end.firing_number, explicit: end.explicit, ends_at: end.ends_at }
}

/// Clamps `at` to the years 1677 to 2262. That is the range of the 64-bit nanoseconds on disk and on the wire, so all
/// copies of an entry stay equal.
#[must_use]
pub fn clamp(at: Time) -> Time {
    match at.timestamp_nanos_opt() {
        Some(_) => at,
        None if at.timestamp() < 0 => Time::from_timestamp_nanos(i64::MIN),
        None => Time::from_timestamp_nanos(i64::MAX - 1),
    }
}
