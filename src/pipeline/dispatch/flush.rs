//! The flush of a group: finds what is due, submits it for delivery, removes resolved alerts, and schedules the next flush.

use std::{cell::LazyCell, collections::HashSet, sync::Arc};

use tokio::time::Instant;

use super::{
    DispatcherParts,
    attempt::{Attempt, Outcome, Target, Wait, WaitReason},
    content::{self, Composer},
    delivery::Deliveries,
    group::{Group, GroupState},
    groups::Groups,
    members::{Member, Members, Role},
    plan::IntegrationInfo,
    report::Reporter,
    schedule::SAME_FLUSH,
    stages::{self, Evaluation},
};
use crate::{
    alert::{Absence, Phase},
    base::clock::{Clock, Time, delta},
    net::trace::Span,
    pipeline::notify::{
        Peer,
        due::{Dedup, Fact, Muting, Standing, Told},
        owed::Answer,
        retry::EPISODE_MIN,
    },
    state::{
        alert_store::{Alerts, END_DUE_MAX},
        nflog::{LogEntry, LogKey, Nflog, PAST_KEPT},
    },
};

/// A larger group is copied for each of several integrations only when there is room for its message.
const PREPARED_ALERTS_MAX: usize = 1000;

pub(super) struct Flusher {
    clock: Clock,
    started_at: Time,
    alerts: Arc<Alerts>,
    nflog: Arc<Nflog>,
    peer: Peer,
    composer: Composer,
    groups: Arc<Groups>,
    deliveries: Arc<Deliveries>,
    reporter: Arc<Reporter>,
}

/// An integration of the group's receiver, with its log entry.
struct Candidate {
    integration: Arc<IntegrationInfo>,
    key: LogKey,
    entry: Option<Arc<LogEntry>>,
}

impl Candidate {
    fn dedup(&self, now: Time) -> Dedup<'_> {
        Dedup::new(self.entry.as_deref(), None, now)
    }
}

impl Flusher {
    pub fn new(
        parts: &DispatcherParts,
        groups: Arc<Groups>,
        deliveries: Arc<Deliveries>,
        reporter: Arc<Reporter>,
    ) -> Self {
        Flusher {
            clock: parts.clock.clone(),
            started_at: parts.clock.now(),
            alerts: parts.alerts.clone(),
            nflog: parts.nflog.clone(),
            peer: parts.peer.clone(),
            composer: Composer::new(parts),
            groups,
            deliveries,
            reporter,
        }
    }

    /// Handles the group's timer that was set for `at`. Returns the attempts that the caller has to run.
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
        let found = stages::evaluate(state, &self.composer.silences, &absence, now);
        state.members.iter_mut().zip(&found.facts).for_each(|(member, fact)| member.note_muting(fact));
        self.reporter.evaluated(state, &found);
        let candidates = self.candidates(group, state, &found);
        let is_on_time = self.follow_log(state, &candidates, &found, is_first);
        let attempts = if is_on_time { self.dispatch(group, state, &found, &candidates, &absence) } else { Vec::new() };
        if !state.removed {
            if let Some(until) = found.grace_until {
                state.schedule.add_flush(until);
            }
            self.groups.set_timer(group, state);
        }
        attempts
    }

    /// Moves an open group to the flush times of its last message, whichever node sent it. Returns `false` if this flush
    /// then has to wait for the next of those times.
    fn follow_log(&self, state: &mut GroupState, candidates: &[Candidate], found: &Evaluation, is_first: bool) -> bool {
        let interval = state.route.route.group_interval;
        let entries = candidates.iter().filter_map(|one| Some((one.entry.as_ref()?.due_at, one)));
        let newest = entries.filter(|(at, _)| Some(*at) >= state.flush().since).max_by_key(|(at, _)| *at);
        let Some((tick, candidate)) = newest.filter(|(at, _)| state.schedule.differs_from(*at, interval)) else {
            return true;
        };
        // Nobody may have made the flushes since a message from before this node's start, unless Alertmanagers have.
        let is_current = tick >= self.started_at || self.peer.outlook(&candidate.key, 0).follows_alertmanagers;
        if is_current && candidate.dedup(found.now).continues(&found.facts) {
            return state.schedule.peer_sent(tick, interval, is_first);
        }
        if is_first {
            state.schedule.disown(tick);
        }
        true
    }

    fn candidates(&self, group: &Group, state: &GroupState, found: &Evaluation) -> Vec<Candidate> {
        let facts = &found.facts;
        let members = LazyCell::new(|| facts.iter().map(|fact| fact.hash).collect::<HashSet<_>>());
        let is_hidden = facts.iter().all(|fact| matches!(fact.muting, Muting::Interval | Muting::Suppressed));
        let candidate = |integration: &Arc<IntegrationInfo>| {
            let key = integration.log_key(&group.key);
            let mut entry = if is_hidden { self.nflog.peek(&key) } else { self.nflog.entry(&key) };
            // Routes with one name share the entry, so that this group has only some of its alerts.
            if entry.as_ref().is_some_and(|entry| entry.histories().len() > facts.len() + PAST_KEPT)
                && !state.route.shares_name
            {
                entry = self.nflog.forget_past(&key, found.now, |alert| members.contains(&alert));
            }
            // No repeat renews the entry of muted alerts. A new node does not get an expired entry, and could not resolve them.
            let expires =
                |entry: &Arc<LogEntry>| entry.expires_at - found.now < delta(state.route.route.group_interval);
            if facts.iter().all(Fact::is_muted) && entry.as_ref().is_some_and(|entry| expires(entry) && entry.is_open())
            {
                self.nflog.renew(&key);
            }
            Candidate { integration: integration.clone(), entry, key }
        };
        state.route.integrations.iter().map(candidate).collect()
    }

    /// Runs the dedup stage for each integration, and submits what is due.
    fn dispatch(
        &self,
        group: &Arc<Group>,
        state: &mut GroupState,
        found: &Evaluation,
        candidates: &[Candidate],
        absence: &Absence,
    ) -> Vec<Attempt> {
        let (route, now) = (state.route.clone(), found.now);
        let terms = |candidate: &Candidate| content::terms(&route, &candidate.integration);
        let (due, not_due): (Vec<_>, Vec<_>) = candidates.iter().partition(|one| {
            let dedup = Dedup::new(one.entry.as_deref(), state.pending(&one.key).map(|pending| &pending.owed), now);
            self.composer.reason(state, found, &dedup, terms(one)).0.is_some()
        });
        for Candidate { key, integration, entry } in &not_due {
            if self.settle(group, state, integration, key, entry.as_deref()) {
                self.deliveries.wake(key);
            }
        }
        let not_due = not_due.iter().map(|candidate| (&candidate.integration, candidate.entry.as_deref()));
        let tick = state.flush().tick;
        let span = self.reporter.flush(group, state, found, tick, not_due);
        let attempts =
            due.into_iter().filter_map(|candidate| self.submit(group, state, found, candidate, &span)).collect();

        let has_ends = found.facts.iter().any(|fact| fact.phase.is_over());
        // If another node has made this flush already, what ended since then belongs to the next one.
        let made = candidates.iter().filter(|_| has_ends);
        let made_at = made.filter_map(|one| one.dedup(now).made_at(&found.facts, terms(one), state.flush())).max();
        for (member, fact) in state.members.iter_mut().zip(&found.facts) {
            if !fact.phase.is_over() || made_at.is_none_or(|at| fact.ends_at <= at) {
                member.note_phase(fact, now);
            }
        }
        if has_ends {
            self.sweep(group, state, absence, now);
        }
        attempts
    }

    /// Notes the firings that are owed now, and starts or urges their delivery. Returns the attempt if it can start.
    fn submit(
        &self,
        group: &Arc<Group>,
        state: &mut GroupState,
        found: &Evaluation,
        candidate: &Candidate,
        span: &Span,
    ) -> Option<Attempt> {
        let (Candidate { integration, key, entry }, dedup) = (candidate, candidate.dedup(found.now));
        let new = found.facts.iter().filter(|fact| dedup.standing(fact).0 == Standing::NewFiring).map(|fact| fact.hash);
        // The last Alertmanager of a cluster would try for so long.
        let (position, interval) = (self.peer.position(), state.route.route.group_interval);
        let spent = (found.now - state.flush().tick).to_std().unwrap_or_default();
        let until = self.clock.monotonic()
            + interval.max(EPISODE_MIN).saturating_sub(spent)
            + position.peer_timeout * position.others;
        let has_live =
            state.members.iter().zip(&found.facts).any(|(member, fact)| !member.is_stored && !fact.phase.is_over());
        let is_for_stored = !has_live && state.members.iter().any(|member| member.is_stored);
        let pending = state.pending_mut(key);
        let has_news = pending.owed.add(new, entry.as_deref(), until);
        let last_call = pending.owed.first_deadline(entry.as_deref()).filter(|first| *first + interval / 2 < until);
        let given_up = pending.owed.take_given_up(entry.as_deref());
        pending.outlives_group = (pending.owed.got_error() || is_for_stored)
            && !has_live
            && !(integration.send_resolved && entry.as_deref().is_some_and(LogEntry::is_open));
        self.reporter.never_delivered(group, state, integration, &given_up);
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
        let given_up = state.pending.swap_remove(place).owed.take_given_up(entry);
        state.pending.shrink_to_fit();
        self.reporter.never_delivered(group, state, integration, &given_up);
        true
    }

    /// Books the end of an attempt in its group, and runs `finish` under the group's lock, so that no flush comes between.
    /// `finish` learns whether a flush has found a firing or an end that the attempt did not have.
    pub fn conclude<T>(&self, attempt: &Attempt, outcome: &Outcome, finish: impl FnOnce(bool) -> T) -> T {
        let (Target { group, integration, key, .. }, state) = (&attempt.target, &mut *attempt.target.group.lock());
        let (entry, has_flushed_since) =
            (self.nflog.peek(key), !state.removed && attempt.flush.is_some_and(|flush| flush != state.flushes));
        let Some(pending) = state.pending.iter_mut().find(|pending| pending.key == *key) else { return finish(false) };
        let mut has_given_up = false;
        if let (Outcome::Failed(failure), Some(request)) = (outcome, &attempt.request) {
            let answer = match (failure.cut_off, failure.error.retry) {
                (Some(_), _) => Answer::None,
                (None, true) => Answer::Error,
                (None, false) => Answer::Refusal,
            };
            has_given_up = pending.owed.failed(&request.alerts, request.began, answer);
            pending.is_shortened &= failure.error.retry;
        } else if matches!(outcome, Outcome::Wait(Wait { reason: WaitReason::PeerRetries, .. })) {
            // The peer's failures stand for this node's, so both give a firing up at the same time.
            has_given_up = pending.owed.failed(&[], self.clock.monotonic(), Answer::Error);
        }
        // Example: a slow request with "firing" lasts from 0 to 70, and the flush at 60 finds the end. Alertmanager sends it at 70.
        let has_ends_left = matches!(outcome, Outcome::Notified { .. })
            && integration.send_resolved
            && lacks_an_end(entry.as_deref(), &state.members, self.clock.now())
            && std::mem::replace(&mut pending.followed_up, state.flushes) != state.flushes;
        let goes_on = has_ends_left || (has_flushed_since && pending.owed.first_deadline(entry.as_deref()).is_some());
        // In a group that has started over, what is owed waits for the first flush.
        let is_done = !has_flushed_since && !goes_on && (state.schedule.flushed_at().is_some() || state.removed);
        if matches!(outcome, Outcome::Notified { .. } | Outcome::NotDue(_)) && is_done {
            self.settle(group, state, integration, key, entry.as_deref());
        }
        let finished = finish(goes_on);
        if has_given_up {
            // Nothing may be due any more, and the group must not outlive its last alert by a back-off.
            self.deliveries.wake(key);
        }
        finished
    }

    /// Removes the resolved alerts that were only waiting for the delivery that has just ended.
    pub fn delivered(&self, group: &Arc<Group>) {
        let (absence, state) = (self.alerts.absence(), &mut *group.lock());
        if !state.removed && state.pending.is_empty() && state.members.iter().any(Member::may_leave) {
            self.sweep(group, state, &absence, self.clock.now());
        }
    }

    /// As in Alertmanager, the alerts that a flush has found resolved leave once all integrations have succeeded, and the group
    /// goes with the last. One whose "resolved" is muted or held stays, without keeping the group's timer alive.
    fn sweep(&self, group: &Arc<Group>, state: &mut GroupState, absence: &Absence, now: Time) {
        let (route, is_settled) = (state.route.clone(), state.pending.is_empty());
        let candidate = |integration: &Arc<IntegrationInfo>| {
            let key = integration.log_key(&group.key);
            Candidate { integration: integration.clone(), entry: self.nflog.peek(&key), key }
        };
        let candidates: Vec<Candidate> = route.integrations.iter().map(candidate).collect();
        let logs: Vec<_> = candidates.iter().map(|one| (one.integration.send_resolved, one.dedup(now))).collect();
        // Ended alerts must not cost a live one its place in memory.
        let kept_for =
            if self.alerts.is_nearly_full() { delta(route.route.group_interval.max(EPISODE_MIN)) } else { END_DUE_MAX };
        let mut ends = Vec::new();
        state.members.retain(|member| {
            let Some(fact) = member.may_leave().then(|| member.fact(absence, now)).filter(|fact| fact.phase.is_over())
            else {
                return true;
            };
            let is_awaited = |(takes_ends, log): &(bool, Dedup<'_>)| {
                (*takes_ends || !fact.phase.is_resolved()) && matches!(log.told(&fact), Told::Firing | Told::Open)
            };
            if !is_settled || logs.iter().any(is_awaited) {
                // The end itself may be any old date, or stale from the disk.
                let since = fact.ends_at.max(fact.updated_at).max(absence.started_at.unwrap_or(Time::MIN_UTC));
                if now - since <= if fact.phase.is_resolved() { kept_for + SAME_FLUSH } else { END_DUE_MAX } {
                    member.role = if is_settled { Role::Idle } else { member.role };
                    return true;
                }
                self.reporter.end_given_up();
            }
            self.reporter.alert_resolved(group, &route, &member.entry);
            self.groups.finished.insert(member.hash, member.entry.fingerprint());
            ends.push(fact.end());
            false
        });
        // Where the receiver was not told, the log remembers the end, so that the next firing is a new one.
        candidates.iter().for_each(|candidate| self.nflog.note_ends(&candidate.key, &ends));
        if state.members.is_empty() {
            self.groups.remove(group, state);
        }
    }
}

/// Whether the receiver lacks an unmuted end that a flush has found.
fn lacks_an_end(entry: Option<&LogEntry>, members: &Members, now: Time) -> bool {
    let dedup = Dedup::new(entry, None, now);
    members.iter().filter(|member| member.may_leave() && !member.muted).any(|member| {
        let (standing, fact) = dedup.standing(&member.fact(&Absence::default(), now));
        // An idle alert that has only expired may be held.
        standing.is_end() && (member.role == Role::Over || fact.phase == Phase::Ended)
    })
}
