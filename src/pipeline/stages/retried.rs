//! Builds the content of an attempt that runs between two flushes, such as a retry. The attempt sees the group's
//! current alerts and silences. These rules keep it from sending changes that should wait for the next flush.

use std::{mem, sync::Arc};

use tokio::time::Instant;

use super::{
    content::{self, Composer, Content},
    mute::Evaluation,
};
use crate::{
    pipeline::{
        grouping::{
            group::{GroupState, Pending},
            members::Member,
            target::Target,
        },
        notify::{
            due::{Dedup, Fact, Muting, Standing, Told},
            mute::Suppression,
        },
    },
    state::nflog::LogEntry,
};

/// The state from which the content for one integration of a group is rebuilt between two flushes.
pub(crate) struct Retried<'a> {
    pub target: &'a Target,
    pub state: &'a mut GroupState,
    pub entry: Option<Arc<LogEntry>>,
    pub now: Instant,
}

impl Retried<'_> {
    /// Builds the message from the group's current state. Once a silence or an inhibition has suspended the retries,
    /// only what the last flush found due causes a message. The exception is a new firing alert while an alert of the
    /// group is inhibited.
    pub fn content(mut self, composer: &Composer, mut found: Evaluation, ends_wait_until: Option<Instant>) -> Content {
        let has_dropped = self.pending().is_some_and(|pending| pending.owed.follow_mutes(&found.facts));
        let has_suspended = self.has_suspended(&found);
        let was_suspended =
            self.pending().is_some_and(|pending| mem::replace(&mut pending.is_suspended, has_suspended));
        self.keep_back(&mut found);

        let mut content = composer.content(self.target, self.state, &found, self.entry.clone(), ends_wait_until);
        content.has_suspended = has_suspended;

        let has_met_mute = has_suspended || was_suspended || has_dropped;
        // A silence shows that a person knows of the problem, and an inhibition does not. The new alert may be the
        // critical one that has replaced an undelivered warning. Resolutions wait for their flush even then, or a short
        // recovery would close the incident.
        let may_replace_inhibited = content.is_page() && found.suppressed.has(Suppression::Inhibition);
        if has_met_mute && !may_replace_inhibited && !content.log_only && !self.has_unmuted(&found) {
            content.reason = None;
            content.ends_wait_until = None;
        }
        content
    }

    /// Marks as muted the alerts that have to wait for the next flush: those that the last flush found muted, and those
    /// that are in `group_wait` because the group has started over. An alert that the receiver has as firing is exempt.
    /// It pages nobody, and a message without it might close its incident.
    fn keep_back(&self, found: &mut Evaluation) {
        let dedup = Dedup::new(self.entry.as_deref(), None, found.now);
        let has_started_over = self.state.schedule.flushed_at().is_none();

        for (member, fact) in self.state.members.iter().zip(&mut found.facts) {
            let is_in_group_wait = has_started_over && !member.may_leave() && self.owed_until(fact).is_none();
            if (member.muted || is_in_group_wait) && !fact.is_muted() && dedup.told(fact) != Told::Firing {
                fact.muting = Muting::Suppressed;
            }
        }
    }

    /// Whether a firing, resolution or repeat of the last flush is undelivered, and blocked only by a mute that has
    /// begun since.
    fn has_suspended(&self, found: &Evaluation) -> bool {
        let is_retried = |fact: &Fact| self.owed_until(fact).is_some_and(|until| self.now < until);
        self.of_flush(found).any(|(_, fact)| fact.muting != Muting::None && is_retried(fact))
            || self.has_end_or_repeat(found, Fact::is_muted)
    }

    /// Whether a firing, resolution or repeat of the last flush is undelivered, and not blocked by a mute.
    fn has_unmuted(&self, found: &Evaluation) -> bool {
        let may_be_sent = |fact: &Fact| matches!(fact.muting, Muting::None | Muting::Interval);
        found.facts.iter().any(|fact| may_be_sent(fact) && self.owed_until(fact).is_some())
            || self.has_end_or_repeat(found, |fact| !fact.is_muted())
    }

    /// Whether a resolution or a repeat of the last flush is still due among the alerts that `is_selected` accepts, if
    /// their current muting is ignored.
    fn has_end_or_repeat(&self, found: &Evaluation, is_selected: fn(&Fact) -> bool) -> bool {
        let dedup = Dedup::new(self.entry.as_deref(), None, found.now);
        let terms = content::terms(&self.state.route, &self.target.integration);

        let mut facts = Vec::new();
        for (member, fact) in self.of_flush(found).filter(|(_, fact)| is_selected(fact)) {
            let (standing, without_mute) = dedup.standing(&Fact { muting: Muting::None, ..*fact });
            let is_found_end = standing == Standing::End && terms.send_resolved && member.may_leave();
            if is_found_end || standing == Standing::Firing {
                facts.push(without_mute);
            }
        }

        !facts.is_empty() && dedup.reason(&facts, terms, self.state.flush(), None).is_some()
    }

    /// Returns the alerts that were not muted at the last flush, each with its current snapshot.
    fn of_flush<'f>(&'f self, found: &'f Evaluation) -> impl Iterator<Item = (&'f Member, &'f Fact)> {
        self.state.members.iter().zip(&found.facts).filter(|(member, _)| !member.muted)
    }

    fn pending(&mut self) -> Option<&mut Pending> {
        self.state.pending.iter_mut().find(|pending| pending.key == self.target.key)
    }

    fn owed_until(&self, fact: &Fact) -> Option<Instant> {
        self.state.pending(&self.target.key)?.owed.deadline(fact.hash, self.entry.as_deref())
    }
}
