//! Runs one flush of a group: the stages find which notifications are due, and `delivery` takes them over.

use std::sync::Arc;

use tokio::time::Instant;

use crate::{
    alert::Absence,
    base::clock::Clock,
    pipeline::{
        delivery::{attempt::Attempt, pending::Bookkeeper},
        grouping::{
            follow::Follower,
            group::{Group, GroupState},
            groups::Groups,
            logs::{self, Candidate},
            sweep::GroupSweeper,
        },
        notify::due::Dedup,
        parts::DispatcherParts,
        report::Reporter,
        stages::{
            content::{self, Composer},
            mute::{self, Evaluation},
        },
    },
    state::{alert_store::Alerts, nflog::Nflog},
};

pub(super) struct Flusher {
    clock: Clock,
    alerts: Arc<Alerts>,
    nflog: Arc<Nflog>,
    follower: Follower,
    composer: Composer,
    groups: Arc<Groups>,
    bookkeeper: Arc<Bookkeeper>,
    sweeper: Arc<GroupSweeper>,
    reporter: Arc<Reporter>,
}

impl Flusher {
    pub fn new(
        parts: &DispatcherParts,
        groups: Arc<Groups>,
        bookkeeper: Arc<Bookkeeper>,
        sweeper: Arc<GroupSweeper>,
        reporter: Arc<Reporter>,
    ) -> Self {
        Flusher {
            clock: parts.clock.clone(),
            alerts: parts.alerts.clone(),
            nflog: parts.nflog.clone(),
            follower: Follower::new(parts),
            composer: Composer::new(parts),
            groups,
            bookkeeper,
            sweeper,
            reporter,
        }
    }

    /// Flushes `group`, unless the timer that was set for `at` is stale. Returns the attempts that the caller has to
    /// run.
    pub fn flush(&self, group: &Arc<Group>, at: Instant) -> Vec<Attempt> {
        let absence = self.alerts.absence();
        let state = &mut *group.lock();
        if state.removed || state.wake != at {
            return Vec::new();
        }

        let now = self.clock.now();
        let is_first = state.schedule.flushed_at().is_none();
        state.schedule.flushed(state.route.route.group_interval, now);
        state.flushes += 1;

        let found = mute::evaluate(state, &self.composer.silences, &absence, now);
        for (member, fact) in state.members.iter_mut().zip(&found.facts) {
            member.note_muting(fact);
        }
        for pending in &mut state.pending {
            pending.owed.follow_mutes(&found.facts);
        }
        self.reporter.evaluated(state, &found);

        let candidates = logs::candidates(&self.nflog, group, state, &found.facts, now);
        let is_on_time = self.follower.follow_log(state, &candidates, &found.facts, is_first, now);
        let mut attempts = Vec::new();
        if is_on_time {
            attempts = self.dispatch(group, state, &found, &candidates);
            self.note_phases(group, state, &found, &candidates, &absence);
        }

        if !state.removed {
            if let Some(until) = found.grace_until {
                state.schedule.add_flush(until);
            }
            self.groups.set_timer(group, state);
        }
        attempts
    }

    /// Runs the dedup stage for each integration, and submits the due notifications for delivery. Returns the attempts
    /// that can start now.
    fn dispatch(
        &self,
        group: &Arc<Group>,
        state: &mut GroupState,
        found: &Evaluation,
        candidates: &[Candidate],
    ) -> Vec<Attempt> {
        let (due, not_due): (Vec<_>, Vec<_>) = candidates.iter().partition(|one| self.is_due(state, found, one));
        for candidate in &not_due {
            self.bookkeeper.withdraw(group, state, candidate);
        }

        let not_due = not_due.iter().map(|candidate| (&candidate.integration, candidate.entry.as_deref()));
        let tick = state.flush().tick;
        let span = self.reporter.flush(group, state, found, tick, not_due);

        let mut attempts = Vec::new();
        for candidate in due {
            attempts.extend(self.bookkeeper.submit(group, state, found, candidate, &span));
        }
        attempts
    }

    fn is_due(&self, state: &GroupState, found: &Evaluation, candidate: &Candidate) -> bool {
        let owed = state.pending(&candidate.key).map(|pending| &pending.owed);
        let dedup = Dedup::new(candidate.entry.as_deref(), owed, found.now);
        let terms = content::terms(&state.route, &candidate.integration);

        let (reason, _) = self.composer.reason(state, found, &dedup, terms);
        reason.is_some()
    }

    /// Records in each member which phase the flush has found, and removes the resolved members that no notification
    /// still needs.
    fn note_phases(
        &self,
        group: &Arc<Group>,
        state: &mut GroupState,
        found: &Evaluation,
        candidates: &[Candidate],
        absence: &Absence,
    ) {
        let now = found.now;
        let has_ends = found.facts.iter().any(|fact| fact.phase.is_over());
        let made_at = |candidate: &Candidate| {
            let terms = content::terms(&state.route, &candidate.integration);
            candidate.dedup(now).made_at(&found.facts, terms, state.flush())
        };
        let made_at = if has_ends { candidates.iter().filter_map(made_at).max() } else { None };

        for (member, fact) in state.members.iter_mut().zip(&found.facts) {
            // If another node has already made this flush, an alert that has ended since then belongs to the next
            // flush.
            let ended_later = fact.phase.is_over() && made_at.is_some_and(|at| fact.ends_at > at);
            if !ended_later {
                member.note_phase(fact, now);
            }
        }

        if has_ends {
            self.sweeper.sweep(group, state, absence, now);
        }
    }
}
