//! Tombstones: the last period and the end of each garbage-collected alert.
//!
//! Peers and the notification log remember periods for longer than this node keeps the alert. If numbering restarted at
//! 1, a peer's record of the old end would win over the new firing. The end is kept because a peer that was away may
//! still send the alert as firing.

use std::collections::VecDeque;

use crate::{
    alert::{
        Alert, Fingerprint, FingerprintMap,
        firings::{self, Dated},
    },
    base::{clock::Time, shrink::shrink},
};

/// About 12 MB. Beyond it the oldest is dropped: by then peers have cleaned up as well.
const TOMBSTONES_MAX: usize = 200_000;
/// They take no more than a sixteenth of the memory budget.
const BUDGET_PER_TOMBSTONE: usize = 16 * 64;

#[derive(Debug)]
pub(super) struct Tombstones {
    count_max: usize,
    periods: FingerprintMap<Tombstone>,
    /// In order of `until`. An alert that was collected twice appears twice.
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
    period: u32,
    until: Seconds,
    /// If a sender ended it.
    ended: Option<Time>,
}

impl Tombstones {
    pub(super) fn within(budget: usize) -> Self {
        let count_max = TOMBSTONES_MAX.min(budget / BUDGET_PER_TOMBSTONE);
        Tombstones { count_max, periods: FingerprintMap::default(), order: VecDeque::new() }
    }

    pub(super) fn len(&self) -> usize {
        self.periods.len().max(self.order.len())
    }

    pub(super) fn insert(&mut self, fingerprint: Fingerprint, alert: &Alert, until: Time) {
        // A script may date its end back to before its firing came.
        let ended = if alert.explicit { alert.ends_at.max(Some(alert.accepted_at)) } else { None };
        let until = Seconds::of(until);
        self.periods.insert(fingerprint, Tombstone { period: narrow(alert.period), until, ended });
        self.order.push_back((until, fingerprint));

        while self.order.len() > self.count_max {
            self.drop_oldest();
        }
    }

    /// The period of an alert that is new to the store: the next one if it fires, the old one if the
    /// post only repeats that it is over.
    pub(super) fn period_for(&mut self, fingerprint: Fingerprint, fires: bool) -> u64 {
        match self.periods.remove(&fingerprint) {
            Some(tombstone) if fires => u64::from(tombstone.period) + 1,
            Some(tombstone) => tombstone.period.into(),
            None => 1,
        }
    }

    /// The explicit end of the firing in a peer's record, if it is known.
    pub(super) fn end_of(&self, alert: &Alert) -> Option<Time> {
        if alert.explicit {
            return None;
        }

        let tombstone = self.periods.get(&alert.fingerprint())?;
        let at = tombstone.ended?;
        firings::is_collected_end_of(Dated { period: tombstone.period.into(), at }, alert).then_some(at)
    }

    pub(super) fn expire(&mut self, now: Time) {
        let now = Seconds::of(now);
        while self.order.front().is_some_and(|(until, _)| *until <= now) {
            self.drop_oldest();
        }

        shrink!(self.order);
        shrink!(self.periods);
    }

    fn drop_oldest(&mut self) {
        let Some((until, fingerprint)) = self.order.pop_front() else { return };
        if self.periods.get(&fingerprint).is_some_and(|tombstone| tombstone.until <= until) {
            self.periods.remove(&fingerprint);
        }
    }
}
