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
            dedup::{AlertSnapshot, Dedup, DedupStatus, Muting, NotifiedAs},
            mute::Suppression,
        },
    },
    state::nflog::LogEntry,
};

/// Rebuilds a group's message to one integration for an attempt that runs between two flushes, such as a retry.
pub(crate) struct BetweenFlushes<'a> {
    pub target: &'a Target,
    pub state: &'a mut GroupState,
    pub entry: Option<Arc<LogEntry>>,
    pub now: Instant,
}

impl BetweenFlushes<'_> {
    /// Builds the message from the group's current alerts and mutes, which are in `found`.
    ///
    /// Once a silence or an inhibition has interrupted the retries, a message is sent only for what the last flush
    /// wanted to send. The exception is a new firing alert while another alert of the group is inhibited, unless
    /// the receiver has rejected such an early message since the flush.
    pub fn content(mut self, composer: &Composer, mut found: Evaluation, ends_wait_until: Option<Instant>) -> Content {
        let has_dropped = self.pending().is_some_and(|pending| pending.undelivered.follow_mutes(&found.snapshots));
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
        let was_refused = self.pending().is_some_and(|pending| pending.has_refused_early);
        let may_replace_inhibited =
            content.has_new_firing() && found.suppressed.has(Suppression::Inhibition) && !was_refused;
        if has_met_mute && !content.log_only && !self.has_unmuted(&found) {
            content.is_early = may_replace_inhibited;
            if !may_replace_inhibited {
                content.reason = None;
                content.ends_wait_until = None;
            }
        }
        content
    }

    /// Marks alerts in `found` as muted if a retry must not send them before the next flush. These are alerts that were
    /// muted at the last flush, or that still wait for a restarted `group_wait`.
    ///
    /// An alert that the receiver already knows as firing is not marked. It pages nobody, and a message without it
    /// might close its incident.
    fn keep_back(&self, found: &mut Evaluation) {
        let dedup = Dedup::new(self.entry.as_deref(), None, found.now);
        let has_started_over = self.state.schedule.flushed_at().is_none();

        for (member, snapshot) in self.state.members.iter().zip(&mut found.snapshots) {
            let is_in_group_wait = has_started_over && !member.may_leave() && self.retry_deadline(snapshot).is_none();
            if (member.muted || is_in_group_wait)
                && !snapshot.is_muted()
                && dedup.notified_as(snapshot) != NotifiedAs::Firing
            {
                snapshot.muting = Muting::Suppressed;
            }
        }
    }

    /// Whether something that the last flush wanted to send is still undelivered, and is held back only because it was
    /// muted after that flush. That can be a firing alert, a resolution or a repeat.
    fn has_suspended(&self, found: &Evaluation) -> bool {
        let is_retried = |snapshot: &AlertSnapshot| self.retry_deadline(snapshot).is_some_and(|until| self.now < until);
        self.of_flush(found).any(|(_, snapshot)| snapshot.muting != Muting::None && is_retried(snapshot))
            || self.has_end_or_repeat(found, AlertSnapshot::is_muted)
    }

    /// Whether something that the last flush wanted to send is still undelivered and is not muted. That can be a firing
    /// alert, a resolution or a repeat.
    fn has_unmuted(&self, found: &Evaluation) -> bool {
        let may_be_sent = |snapshot: &AlertSnapshot| matches!(snapshot.muting, Muting::None | Muting::Interval);
        found.snapshots.iter().any(|snapshot| may_be_sent(snapshot) && self.retry_deadline(snapshot).is_some())
            || self.has_end_or_repeat(found, |snapshot| !snapshot.is_muted())
    }

    /// Whether a resolution or a repeat that the last flush wanted to send is still undelivered. Only alerts that
    /// `is_selected` accepts are considered, and they are treated as if they were not muted.
    fn has_end_or_repeat(&self, found: &Evaluation, is_selected: fn(&AlertSnapshot) -> bool) -> bool {
        let dedup = Dedup::new(self.entry.as_deref(), None, found.now);
        let settings = content::dedup_settings(&self.state.route, &self.target.integration);

        let mut snapshots = Vec::new();
        for (member, snapshot) in self.of_flush(found).filter(|(_, snapshot)| is_selected(snapshot)) {
            let (dedup_status, without_mute) = dedup.dedup_status(&AlertSnapshot { muting: Muting::None, ..*snapshot });
            let is_found_end = dedup_status == DedupStatus::End && settings.send_resolved && member.may_leave();
            if is_found_end || dedup_status == DedupStatus::Firing {
                snapshots.push(without_mute);
            }
        }

        !snapshots.is_empty() && dedup.reason(&snapshots, settings, self.state.flush(), None).is_some()
    }

    /// Returns the alerts that were not muted at the last flush, each with its current snapshot.
    fn of_flush<'f>(&'f self, found: &'f Evaluation) -> impl Iterator<Item = (&'f Member, &'f AlertSnapshot)> {
        self.state.members.iter().zip(&found.snapshots).filter(|(member, _)| !member.muted)
    }

    fn pending(&mut self) -> Option<&mut Pending> {
        self.state.pending.iter_mut().find(|pending| pending.key == self.target.key)
    }

    fn retry_deadline(&self, snapshot: &AlertSnapshot) -> Option<Instant> {
        self.state.pending(&self.target.key)?.undelivered.deadline(snapshot.hash, self.entry.as_deref())
    }
}
