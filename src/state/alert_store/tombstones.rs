//! Tombstones, which remember of each garbage-collected alert when it ended and how often it has fired (its firing
//! number).
//!
//! Peers and the notification log remember firing numbers for longer than this node keeps the alert. If numbering
//! restarted at 1, a peer's copy of the old, resolved alert would win over the new firing. The end is kept because a
//! peer that was offline may still send the alert as firing.

use std::collections::VecDeque;

use super::firing_notes::PastEnd;
use crate::{
    alert::{
        Alert, Fingerprint, FingerprintMap,
        firings::{self, Dated},
    },
    base::{clock::Time, memory_plan::MemoryPlan, shrink::shrink},
};

/// The maximum number of tombstones, the small records of garbage-collected alerts. This many take about 12 MB. Beyond
/// it the oldest is dropped, because the peers have garbage-collected that alert too by then.
const TOMBSTONES_MAX: usize = 200_000;
const TOMBSTONE_BYTES: usize = 64;

#[derive(Debug)]
pub(super) struct Tombstones {
    count_max: usize,
    by_alert: FingerprintMap<Tombstone>,
    /// The queue in which tombstones expire, oldest first: each one's expiry time and its alert's fingerprint. An alert
    /// that was garbage-collected twice appears twice.
    order: VecDeque<(Seconds, Fingerprint)>,
}

/// Seconds since 1970, in 32 bits to keep tombstones small.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Seconds(u32);

impl Seconds {
    fn of(at: Time) -> Self {
        Seconds(narrow(at.timestamp().max(0).cast_unsigned()))
    }
}

fn narrow(number: u64) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

#[derive(Debug)]
struct Tombstone {
    firing_number: u32,
    until: Seconds,
    /// When a post resolved the garbage-collected alert. `None` if the alert expired instead.
    ended: Option<Time>,
    /// When the alert's last firing ended or expired. 0 if only an end was posted.
    fired_until: Seconds,
}

impl Tombstones {
    pub(super) fn within(budget: usize) -> Self {
        let count_max = TOMBSTONES_MAX.min(MemoryPlan { alerts: budget }.tombstones() / TOMBSTONE_BYTES);
        Tombstones { count_max, by_alert: FingerprintMap::default(), order: VecDeque::new() }
    }

    pub(super) fn len(&self) -> usize {
        self.by_alert.len().max(self.order.len())
    }

    pub(super) fn insert(&mut self, fingerprint: Fingerprint, alert: &Alert, until: Time) {
        // A script may backdate its end to before the firing was accepted.
        let ended = if alert.explicit { alert.ends_at.max(Some(alert.accepted_at)) } else { None };
        let until = Seconds::of(until);
        let fired_until = alert.ends_at.filter(|_| alert.has_fired()).map_or(Seconds(0), Seconds::of);
        let tombstone = Tombstone { firing_number: narrow(alert.firing_number), until, ended, fired_until };
        self.by_alert.insert(fingerprint, tombstone);
        self.order.push_back((until, fingerprint));

        while self.order.len() > self.count_max {
            self.drop_oldest();
        }
    }

    /// Returns how often an alert that is being added to the store has fired. The result is 1 if the alert is unknown.
    /// If it was garbage-collected earlier, its remembered count is taken out of this table, and is raised by one if
    /// `fires` is set.
    pub(super) fn firing_number_for(&mut self, fingerprint: Fingerprint, fires: bool) -> u64 {
        match self.by_alert.remove(&fingerprint) {
            Some(tombstone) if fires => u64::from(tombstone.firing_number) + 1,
            Some(tombstone) => tombstone.firing_number.into(),
            None => 1,
        }
    }

    pub(super) fn past_end(&self, fingerprint: Fingerprint) -> Option<PastEnd> {
        let tombstone = self.by_alert.get(&fingerprint)?;
        let at = Time::from_timestamp(tombstone.fired_until.0.into(), 0)?;
        Some(PastEnd { at, is_explicit: tombstone.ended.is_some() })
    }

    /// Checks whether a peer's firing `alert` is outdated, because this node has already seen it resolved and has
    /// garbage-collected it. Returns the time of that resolution, or `None` if the copy is not outdated.
    pub(super) fn end_of(&self, alert: &Alert) -> Option<Time> {
        if alert.explicit {
            return None;
        }

        let tombstone = self.by_alert.get(&alert.fingerprint())?;
        let at = tombstone.ended?;
        firings::is_collected_end_of(Dated { firing_number: tombstone.firing_number.into(), at }, alert).then_some(at)
    }

    pub(super) fn expire(&mut self, now: Time) {
        let now = Seconds::of(now);
        while self.order.front().is_some_and(|(until, _)| *until <= now) {
            self.drop_oldest();
        }

        shrink!(self.order);
        shrink!(self.by_alert);
    }

    fn drop_oldest(&mut self) {
        let Some((until, fingerprint)) = self.order.pop_front() else { return };
        if self.by_alert.get(&fingerprint).is_some_and(|tombstone| tombstone.until <= until) {
            self.by_alert.remove(&fingerprint);
        }
    }
}
