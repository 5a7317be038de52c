//! Tombstones: the last firing number and the end of each garbage-collected alert.
//!
//! Peers and the notification log remember firing numbers for longer than this node keeps the alert. If numbering
//! restarted at 1, a peer's record of the old end would win over the new firing. The end is kept because a peer that
//! was offline may still send the alert as firing.

use std::collections::VecDeque;

use crate::{
    alert::{
        Alert, Fingerprint, FingerprintMap,
        firings::{self, Dated},
    },
    base::{clock::Time, shrink::shrink},
};

/// The maximum number of tombstones, about 12 MB. Beyond it the oldest is dropped, whose alert the peers have
/// garbage-collected as well by then.
const TOMBSTONES_MAX: usize = 200_000;
/// The number of bytes of the memory budget for which one tombstone is allowed. This limits tombstones to a sixteenth
/// of the budget.
const BUDGET_PER_TOMBSTONE: usize = 16 * 64;

#[derive(Debug)]
pub(super) struct Tombstones {
    count_max: usize,
    by_alert: FingerprintMap<Tombstone>,
    /// The expiry time and the alert of each tombstone, oldest first. An alert that was garbage-collected twice appears
    /// twice.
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
    /// When the alert was resolved explicitly. `None` if it expired.
    ended: Option<Time>,
}

impl Tombstones {
    pub(super) fn within(budget: usize) -> Self {
        let count_max = TOMBSTONES_MAX.min(budget / BUDGET_PER_TOMBSTONE);
        Tombstones { count_max, by_alert: FingerprintMap::default(), order: VecDeque::new() }
    }

    pub(super) fn len(&self) -> usize {
        self.by_alert.len().max(self.order.len())
    }

    pub(super) fn insert(&mut self, fingerprint: Fingerprint, alert: &Alert, until: Time) {
        // A script may backdate its end to before the firing was accepted.
        let ended = if alert.explicit { alert.ends_at.max(Some(alert.accepted_at)) } else { None };
        let until = Seconds::of(until);
        self.by_alert.insert(fingerprint, Tombstone { firing_number: narrow(alert.firing_number), until, ended });
        self.order.push_back((until, fingerprint));

        while self.order.len() > self.count_max {
            self.drop_oldest();
        }
    }

    /// Removes the tombstone of an alert that is new to the store, and returns the alert's firing number. That is the
    /// next number if it `fires`, the old number if the post only repeats its resolution, and 1 without a tombstone.
    pub(super) fn firing_number_for(&mut self, fingerprint: Fingerprint, fires: bool) -> u64 {
        match self.by_alert.remove(&fingerprint) {
            Some(tombstone) if fires => u64::from(tombstone.firing_number) + 1,
            Some(tombstone) => tombstone.firing_number.into(),
            None => 1,
        }
    }

    /// If a peer's copy `alert` is a firing that this node has seen resolved and has garbage-collected, returns the end
    /// of that firing.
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
