//! The state that alerts had while their notification was due and could not be delivered. Pure.

use std::collections::BTreeMap;

use crate::{clock::Time, nflog::AlertHash, notify::due::Fact};

#[derive(Default)]
pub(super) struct Backlog {
    /// When each firing alert was first due. It is notified even if it resolves before the delivery.
    firing: BTreeMap<AlertHash, Time>,
    /// Alerts with an explicit end, sorted. Expired alerts are left out: their firing may continue.
    ended: Vec<AlertHash>,
    /// The log entry's count of notifications when `ended` was collected. A newer notification makes it obsolete.
    count: u64,
}

impl Backlog {
    /// `count` is the log entry's count of notifications at `now`.
    pub fn add(
        &mut self,
        now: Time,
        count: u64,
        firing: impl Iterator<Item = AlertHash>,
        ended: impl Iterator<Item = AlertHash>,
    ) {
        if self.count != count {
            self.ended.clear();
            self.count = count;
        }
        firing.for_each(|alert| _ = self.firing.entry(alert).or_insert(now));
        self.ended.extend(ended);
        self.ended.sort_unstable();
        self.ended.dedup();
    }

    /// Adds the unmuted alerts of a flush.
    pub fn add_facts(&mut self, now: Time, count: u64, facts: &[Fact]) {
        let unmuted = || facts.iter().filter(|fact| !fact.muted);
        let firing = unmuted().filter(|fact| !fact.resolved && !fact.unconfirmed).map(|fact| fact.hash);
        let ended = unmuted().filter(|fact| fact.resolved && fact.explicit).map(|fact| fact.hash);
        self.add(now, count, firing, ended);
    }

    /// Marks the alerts that have resolved, or fired again, while the notification was waiting.
    pub fn apply(&self, facts: &mut [Fact], count: u64) {
        if self.firing.is_empty() && self.ended.is_empty() {
            return;
        }
        for fact in facts {
            // This node may have learned of the end late, so the times are compared.
            let is_before_end = |due: &Time| fact.ends_at.is_none_or(|end| *due < end);
            fact.was_due = fact.resolved && self.firing.get(&fact.hash).is_some_and(is_before_end);
            fact.was_over = !fact.resolved && self.count == count && self.ended.binary_search(&fact.hash).is_ok();
        }
    }
}
