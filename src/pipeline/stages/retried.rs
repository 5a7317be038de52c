//! An attempt between two flushes has the group's alerts of its own moment. These rules tie it to what the last flush
//! has found.

use tokio::time::Instant;

use super::{content, mute::Evaluation};
use crate::{
    pipeline::{
        grouping::{group::GroupState, target::Target},
        notify::due::{Dedup, Fact, Muting, Standing, Told},
    },
    state::nflog::LogEntry,
};

/// One integration of a group, between two flushes.
pub(crate) struct Retried<'a> {
    pub target: &'a Target,
    pub state: &'a GroupState,
    pub entry: Option<&'a LogEntry>,
}

impl Retried<'_> {
    /// Leaves out what has to wait for the next flush: the alerts that the last flush found muted, and those with
    /// which the group has started over. An alert that the receiver has as firing is exempt: it pages nobody, and a
    /// message without it might close its incident.
    pub fn keep_back(&self, found: &mut Evaluation) {
        let dedup = Dedup::new(self.entry, None, found.now);
        let has_started_over = self.state.schedule.flushed_at().is_none();

        for (member, fact) in self.state.members.iter().zip(&mut found.facts) {
            let is_in_group_wait = has_started_over && !member.may_leave() && self.owed_until(fact).is_none();
            if (member.muted || is_in_group_wait) && !fact.is_muted() && dedup.told(fact) != Told::Firing {
                fact.muting = Muting::Suppressed;
            }
        }
    }

    /// Whether an undelivered firing, end or repeat of the last flush is kept back only by a mute that has begun since.
    pub fn has_suspended(&self, found: &Evaluation, now: Instant) -> bool {
        let dedup = Dedup::new(self.entry, None, found.now);
        let terms = content::terms(&self.state.route, &self.target.integration);

        let mut unmuted = Vec::new();
        for (member, fact) in self.state.members.iter().zip(&found.facts) {
            if member.muted || fact.muting == Muting::None {
                continue;
            }
            if self.owed_until(fact).is_some_and(|until| now < until) {
                return true;
            }

            let (standing, without_mute) = dedup.standing(&Fact { muting: Muting::None, ..*fact });
            let is_found_end = standing == Standing::End && terms.send_resolved && member.may_leave();
            if fact.is_muted() && (is_found_end || standing == Standing::Firing) {
                unmuted.push(without_mute);
            }
        }

        !unmuted.is_empty() && dedup.reason(&unmuted, terms, self.state.flush(), None).is_some()
    }

    fn owed_until(&self, fact: &Fact) -> Option<Instant> {
        self.state.pending(&self.target.key)?.owed.deadline(fact.hash, self.entry)
    }
}
