//! The state that alerts had while their notification was due and could not be delivered. Pure.

use std::collections::{BTreeMap, HashSet};

use crate::{base::clock::Time, pipeline::notify::due::Fact, state::nflog::AlertHash};

/// Entries beyond two for each alert of the group, from which on those of alerts that have left it are dropped.
const GONE_MAX: usize = 4_096;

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

    /// Adds the unmuted alerts of a flush. `facts` has all alerts of the group.
    pub fn add_facts(&mut self, now: Time, count: u64, facts: &[Fact]) {
        let unmuted = || facts.iter().filter(|fact| !fact.muted);
        let firing = unmuted().filter(|fact| !fact.resolved && !fact.unconfirmed).map(|fact| fact.hash);
        let ended = unmuted().filter(|fact| fact.resolved && fact.explicit).map(|fact| fact.hash);
        self.add(now, count, firing, ended);
        if self.firing.len() + self.ended.len() > 2 * facts.len() + GONE_MAX {
            let members: HashSet<AlertHash> = facts.iter().map(|fact| fact.hash).collect();
            self.firing.retain(|alert, _| members.contains(alert));
            self.ended.retain(|alert| members.contains(alert));
            self.ended.shrink_to_fit();
        }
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

#[cfg(test)]
mod tests {
    use super::*;

    fn fact(hash: u64, resolved: bool) -> Fact {
        let at = Time::default();
        Fact {
            hash: AlertHash(hash),
            period: 1,
            accepted_at: at,
            updated_at: at,
            newest_start: at,
            ends_at: None,
            explicit: resolved,
            resolved,
            held: false,
            muted: false,
            acknowledged_at: None,
            unconfirmed: false,
            unheard: false,
            was_due: false,
            was_over: false,
        }
    }

    #[test]
    fn alerts_that_have_left_the_group_do_not_add_up() {
        let (mut backlog, now) = (Backlog::default(), Time::default());
        backlog.add_facts(now, 0, &[fact(0, false)]);
        for flush in 0..200 {
            let passing = (1..=100).map(|alert| fact(flush * 100 + alert, alert > 50));
            let facts: Vec<Fact> = passing.chain([fact(0, true)]).collect();
            backlog.add_facts(now, 0, &facts);
            assert!(backlog.firing.len() + backlog.ended.len() <= 2 * facts.len() + GONE_MAX);
        }
        let mut stayed = [fact(0, true)];
        backlog.apply(&mut stayed, 0);
        assert!(stayed[0].was_due);
    }
}
