//! Keeps a group's record of what each integration is owed in step with its deliveries.

use std::sync::Arc;

use tokio::time::Instant;

use super::{
    attempt::{Attempt, FollowUp, Outcome},
    queue::Deliveries,
};
use crate::{
    alert::Phase,
    base::{
        clock::{Clock, Time},
        durations::EPISODE_MIN,
    },
    net::trace::Span,
    pipeline::{
        grouping::{
            group::{Group, GroupState, Pending},
            logs::Candidate,
            members::{Members, Role},
            observer::Observer,
            target::Target,
        },
        notify::{
            Peer,
            decide::{Wait, WaitReason},
            due::{Dedup, Standing},
            owed::FailureKind,
        },
        parts::DispatcherParts,
        routing::plan::IntegrationInfo,
        stages::{content::Composer, mute::Evaluation},
    },
    state::nflog::{LogEntry, LogKey, Nflog},
};

/// A larger group is copied for each of several integrations only when there is room for its message.
const PREPARED_ALERTS_MAX: usize = 1000;

pub(crate) struct Bookkeeper {
    clock: Clock,
    nflog: Arc<Nflog>,
    peer: Peer,
    composer: Composer,
    deliveries: Arc<Deliveries>,
    observer: Arc<dyn Observer>,
}

impl Bookkeeper {
    pub fn new(parts: &DispatcherParts, deliveries: Arc<Deliveries>, observer: Arc<dyn Observer>) -> Self {
        Bookkeeper {
            clock: parts.clock.clone(),
            nflog: parts.nflog.clone(),
            peer: parts.peer.clone(),
            composer: Composer::new(parts),
            deliveries,
            observer,
        }
    }

    /// Notes the firings that are owed now, and starts or urges their delivery. Returns the attempt if it can start.
    pub fn submit(
        &self,
        group: &Arc<Group>,
        state: &mut GroupState,
        found: &Evaluation,
        candidate: &Candidate,
        span: &Span,
    ) -> Option<Attempt> {
        let Candidate { integration, key, entry } = candidate;
        let dedup = candidate.dedup(found.now);
        let new = found.facts.iter().filter(|fact| dedup.standing(fact).0 == Standing::NewFiring).map(|fact| fact.hash);
        let until = self.end_of_retries(state, found.now);
        let interval = state.route.route.group_interval;
        let has_live =
            state.members.iter().zip(&found.facts).any(|(member, fact)| !member.is_stored && !fact.phase.is_over());

        let pending = state.pending_mut(key);
        let has_news = pending.owed.add(new, entry.as_deref(), until);
        let last_call = pending.owed.first_deadline(entry.as_deref()).filter(|first| *first + interval / 2 < until);
        let awaits_end = integration.send_resolved && entry.as_deref().is_some_and(LogEntry::is_open);
        pending.outlives_group = !has_live && !awaits_end;
        pending.refused_logins = 0;
        pending.is_suspended = false;
        pending.has_tried_forms = false;

        let given_up = pending.owed.take_given_up(entry.as_deref(), self.clock.monotonic());
        self.observer.never_delivered(group, state, integration, &given_up);

        let target = Target {
            group: group.clone(),
            route: state.route.clone(),
            integration: integration.clone(),
            key: key.clone(),
        };
        let is_over = found.facts.iter().all(|fact| fact.phase.is_over() || fact.is_muted());
        let mut attempt = self.deliveries.submit(target, has_news, last_call, is_over, span)?;

        attempt.flush = Some(state.flushes);
        if found.facts.len() <= PREPARED_ALERTS_MAX || state.route.integrations.len() == 1 {
            attempt.prepared = Some(self.composer.content(&attempt.target, state, found, entry.clone(), None));
        }
        Some(attempt)
    }

    /// Until when the last Alertmanager of a cluster would retry what the group's last flush has found.
    fn end_of_retries(&self, state: &GroupState, now: Time) -> Instant {
        let position = self.peer.position();
        let spent = (now - state.flush().tick).to_std().unwrap_or_default();
        let left = state.route.route.group_interval.max(EPISODE_MIN).saturating_sub(spent);
        self.clock.monotonic() + left + position.peer_timeout * position.others
    }

    /// A flush has found nothing due for this integration, so a delivery that still waits decides again.
    pub fn withdraw(&self, group: &Group, state: &mut GroupState, candidate: &Candidate) {
        let Candidate { key, integration, entry } = candidate;
        if self.settle(group, state, integration, key, entry.as_deref()) {
            self.deliveries.wake(key);
        }
    }

    /// Nothing is due for this integration. Returns whether something was until now.
    fn settle(
        &self,
        group: &Group,
        state: &mut GroupState,
        integration: &Arc<IntegrationInfo>,
        key: &LogKey,
        entry: Option<&LogEntry>,
    ) -> bool {
        let Some(place) = state.pending.iter().position(|pending| pending.key == *key) else { return false };
        let pending = &mut state.pending[place];
        let given_up = pending.owed.take_given_up(entry, self.clock.monotonic());

        // A later flush reports what the peers have made of a firing that was refused here.
        if pending.owed.keep_refused(entry) {
            pending.outlives_group = true;
        } else {
            state.pending.swap_remove(place);
            state.pending.shrink_to_fit();
        }

        self.observer.never_delivered(group, state, integration, &given_up);
        true
    }

    /// By when each peer has had its turn at a message that is refused now, and the last one has its answer.
    fn end_of_turns(&self) -> Instant {
        let position = self.peer.position();
        let turns = if position.others == 0 { 0 } else { position.others + 1 };
        self.clock.monotonic() + position.peer_timeout * turns
    }

    /// Books the end of an attempt in its group and in its delivery. It holds the group's lock, so that no flush comes
    /// between.
    pub fn conclude(&self, attempt: &Attempt, outcome: &Outcome) -> FollowUp {
        let Target { group, integration, key, .. } = &attempt.target;
        let state = &mut *group.lock();
        let entry = self.nflog.peek(key);
        if integration.is_watched {
            self.deliveries.missed.note(attempt, outcome, state, entry.as_deref(), &self.clock);
        }

        let Some(pending) = state.pending.iter_mut().find(|pending| pending.key == *key) else {
            return self.deliveries.finish(attempt, outcome, false);
        };

        let has_given_up = self.book_failure(pending, attempt, outcome);

        // Example: a slow request with "firing" lasts from 0 to 70, and the flush at 60 finds the end. Alertmanager
        // sends it at 70.
        let has_ends_left = matches!(outcome, Outcome::Notified { .. })
            && integration.send_resolved
            && lacks_an_end(entry.as_deref(), &state.members, self.clock.now())
            && pending.followed_up != state.flushes;
        if has_ends_left {
            pending.followed_up = state.flushes;
        }

        let has_flushed_since = !state.removed && attempt.flush.is_some_and(|flush| flush != state.flushes);
        let has_firings_left = has_flushed_since && pending.owed.first_deadline(entry.as_deref()).is_some();
        let has_muted_left = matches!(outcome, Outcome::Notified { .. })
            && attempt.request.as_ref().is_some_and(|request| request.has_suspended);
        let goes_on = has_ends_left || has_firings_left || has_muted_left;

        // In a group that has started over, the first flush settles what is left.
        let has_started_over = !state.removed && state.schedule.flushed_at().is_none();
        let may_owe_more = goes_on || has_flushed_since || has_started_over;
        if matches!(outcome, Outcome::Notified { .. } | Outcome::NotDue(_)) && !may_owe_more {
            self.settle(group, state, integration, key, entry.as_deref());
        }

        let follow_up = self.deliveries.finish(attempt, outcome, goes_on);
        if has_given_up {
            // Perhaps nothing is due any more, and the group must not outlive its last alert by a back-off.
            self.deliveries.wake(key);
        }
        follow_up
    }

    /// Notes a failure of this node or of a peer, if the outcome is one. Returns whether a firing is given up by it.
    fn book_failure(&self, pending: &mut Pending, attempt: &Attempt, outcome: &Outcome) -> bool {
        match (outcome, &attempt.request) {
            (Outcome::Failed(failure), Some(request)) => {
                let answer = match failure.cut_off {
                    Some(_) => FailureKind::None,
                    None if failure.is_retried() => FailureKind::Error,
                    None => FailureKind::Refusal { peers_try_until: self.end_of_turns() },
                };
                pending.is_shortened &= failure.is_retried();
                pending.has_tried_forms |= failure.error.may_be_content && failure.error.retry;
                pending.owed.failed(&request.alerts, request.began, answer)
            }
            // Only a failure ends the retries of a firing, and this node makes no request while a peer retries. So the
            // wait counts as a failed request, and both nodes give the firing up at the same time.
            (Outcome::Wait(Wait { reason: WaitReason::PeerRetries, .. }), _) => {
                pending.owed.failed(&[], self.clock.monotonic(), FailureKind::Error)
            }
            _ => false,
        }
    }
}

/// Whether the receiver lacks an unmuted end that a flush has found.
fn lacks_an_end(entry: Option<&LogEntry>, members: &Members, now: Time) -> bool {
    let dedup = Dedup::new(entry, None, now);
    members.iter().filter(|member| member.may_leave() && !member.muted).any(|member| {
        let (standing, fact) = dedup.standing(&member.fact_without_hold(now));
        // An idle alert that has only expired may be held.
        standing.is_end() && (member.role == Role::Over || fact.phase == Phase::Ended)
    })
}
