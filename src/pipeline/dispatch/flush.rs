//! The flush of a group: finds what is due, submits it for delivery, removes resolved alerts, and schedules the next flush.

use std::{cell::LazyCell, collections::HashSet, iter, sync::Arc};

use chrono::TimeDelta;
use tokio::time::Instant;

use super::{
    DispatcherParts,
    attempt::{Attempt, Target},
    content::{self, Batch, Evaluation},
    delivery::Deliveries,
    flush_times,
    group::{AnchorSource, Group, GroupState},
    groups::Groups,
    log_notes,
    plan::IntegrationInfo,
    report::Reporter,
};
use crate::{
    alert::is_one_post,
    base::clock::{Clock, Time},
    net::trace::Span,
    pipeline::notify::due::{self, Fact, Flush},
    state::{
        alert_store::{Alerts, END_DUE_MAX},
        nflog::{AlertHash, History, LogEntry, LogKey, Nflog, PAST_KEPT},
        silence::Silences,
    },
};

/// A timer that fires earlier than this means that the wall clock was set back.
const CLOCK_STEP: TimeDelta = TimeDelta::seconds(1);

pub(super) struct Flusher {
    clock: Clock,
    alerts: Arc<Alerts>,
    nflog: Arc<Nflog>,
    silences: Arc<Silences>,
    external_url: Arc<str>,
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

impl Flusher {
    pub fn new(
        parts: &DispatcherParts,
        groups: Arc<Groups>,
        deliveries: Arc<Deliveries>,
        reporter: Arc<Reporter>,
    ) -> Self {
        Flusher {
            clock: parts.clock.clone(),
            alerts: parts.alerts.clone(),
            nflog: parts.nflog.clone(),
            silences: parts.silences.clone(),
            external_url: parts.external_url.clone(),
            groups,
            deliveries,
            reporter,
        }
    }

    /// Handles the group's timer that was set for `at`. Returns the attempts that the caller has to run.
    pub fn flush(&self, group: &Arc<Group>, at: Instant) -> Vec<Attempt> {
        let doubts = self.alerts.doubts();
        let state = &mut *group.lock();
        if state.removed || state.wake != at {
            return Vec::new();
        }
        let now = self.clock.now();
        state.members.sort();
        state.flushes += 1;
        let found = content::evaluate(state, &self.silences, doubts, now);
        self.reporter.evaluated(state, &found);

        let candidates = self.candidates(group, state, &found);
        let Some(tick) = align_with_log(state, &candidates, now) else {
            self.schedule_next(group, state, now);
            return Vec::new();
        };
        let flush = state.flush(tick);
        // Another node has made this flush already. Alerts that resolved since then belong to the next one.
        let is_logged = |candidate: &Candidate| candidate.entry.as_ref().is_some_and(|entry| entry.due_at == tick);
        let keep_after = (tick < state.tick && candidates.iter().any(is_logged)).then_some(tick);
        let (due, not_due) = self.partition_due(state, &found, candidates, flush);
        if found.facts.iter().any(|fact| !fact.resolved) {
            self.deliveries.wake_if_holding_ends(due.iter().chain(&not_due).map(|candidate| &candidate.key));
        }
        for candidate in not_due.iter().filter(|candidate| !candidate.integration.send_resolved) {
            log_notes::ends(&self.nflog, &candidate.key, candidate.entry.as_deref(), &found.facts);
        }
        self.note_events(group, state, found.facts.iter().copied().filter(|fact| fact.held));
        let not_due = not_due.iter().map(|candidate| (&candidate.integration, candidate.entry.as_deref()));
        let span = self.reporter.flush(group, state, &found, tick, not_due);
        let attempts = self.submit(group, state, due, &found, flush, &span);

        if found.facts.iter().any(|fact| fact.resolved) {
            self.remove_resolved(group, state, keep_after, now);
        }
        self.schedule_next(group, state, now);
        if let Some(until) = found.grace_until.filter(|until| *until < state.tick && !state.removed) {
            self.groups.schedule(group, state, until);
        }
        attempts
    }

    /// Removes the resolved alerts that were only waiting for the notification that has just been sent.
    pub fn notified(&self, group: &Arc<Group>) {
        let mut state = group.lock();
        if state.removed {
            return;
        }
        let (now, doubts) = (self.clock.now(), self.alerts.doubts());
        if self.remove_resolved(group, &mut state, None, now) {
            // The notification has listed them as firing once more.
            self.note_events(
                group,
                &state,
                state.members.iter().map(|member| content::fact_of(member, &member.entry.lock(), doubts, now)),
            );
        }
    }

    /// What was posted once, or delivered only after its end, is an event. Its expiry is noted even while it is held, so that
    /// the next firing is another one.
    fn note_events(&self, group: &Group, state: &GroupState, facts: impl Iterator<Item = Fact>) {
        let expired: Vec<Fact> = facts.filter(|fact| fact.resolved && !fact.explicit).collect();
        for integration in state.route.integrations.iter().filter(|_| !expired.is_empty()) {
            let key = integration.log_key(&group.key);
            let Some(entry) = self.nflog.peek(&key) else { continue };
            let is_event = |fact: &&Fact| {
                let was_missed =
                    |past: &History| past.missed.is_some() && past.fired.map(|fired| fired.sent) > fact.ends_at;
                (!fact.unconfirmed && is_one_post(fact.accepted_at, fact.updated_at))
                    || entry.history(fact.hash).is_some_and(was_missed)
            };
            let events: Vec<Fact> = expired.iter().filter(is_event).map(|fact| Fact { held: false, ..*fact }).collect();
            log_notes::ends(&self.nflog, &key, Some(&entry), &events);
        }
    }

    /// Empty if all alerts are hidden.
    fn candidates(&self, group: &Group, state: &GroupState, found: &Evaluation) -> Vec<Candidate> {
        let facts = &found.facts;
        if facts.iter().all(Fact::is_hidden) {
            return Vec::new();
        }
        let members = LazyCell::new(|| facts.iter().map(|fact| fact.hash).collect::<HashSet<_>>());
        let candidate = |integration: &Arc<IntegrationInfo>| {
            let key = integration.log_key(&group.key);
            let mut entry = self.nflog.entry(&key);
            // Routes with one name share the entry, so that this group has only some of its alerts.
            if entry.as_ref().is_some_and(|entry| entry.histories().len() > facts.len() + PAST_KEPT)
                && !state.route.shares_name
            {
                entry = self.nflog.forget_past(&key, found.now, |alert| members.contains(&alert));
            }
            Candidate { integration: integration.clone(), entry, key }
        };
        state.route.integrations.iter().map(candidate).collect()
    }

    /// The candidates for which a notification is due, and the others.
    fn partition_due(
        &self,
        state: &GroupState,
        found: &Evaluation,
        candidates: Vec<Candidate>,
        flush: Flush,
    ) -> (Vec<Candidate>, Vec<Candidate>) {
        let (interval, now) = (state.route.route.group_interval, found.now);
        let lifted = |index: usize, since: Time| {
            let member = state.members.iter().nth(index);
            member.is_some_and(|member| self.silences.lifted(member.entry.labels(), since, interval, now).is_some())
        };
        let lifted: Option<&dyn Fn(usize, Time) -> bool> = self.silences.may_be_lifted(now).then_some(&lifted);
        candidates.into_iter().partition(|candidate| {
            let terms = content::terms(&state.route, &candidate.integration);
            due::due(candidate.entry.as_deref(), &found.facts, terms, flush, lifted).is_some()
        })
    }

    /// Returns the attempts that can start now, with their content.
    fn submit(
        &self,
        group: &Arc<Group>,
        state: &GroupState,
        due: Vec<Candidate>,
        found: &Evaluation,
        flush: Flush,
        span: &Span,
    ) -> Vec<Attempt> {
        let (mut attempts, mut entries) = (Vec::with_capacity(due.len()), Vec::new());
        for Candidate { integration, key, entry } in due {
            let target = Target { group: group.clone(), route: state.route.clone(), integration, key };
            let count = entry.as_deref().map_or(0, |entry| entry.log_count);
            if let Some(attempt) = self.deliveries.submit(target, found, count, span) {
                attempts.push(attempt);
                entries.push(entry);
            }
        }
        if !attempts.is_empty() {
            let batches =
                iter::repeat_n(Batch::as_evaluated(group, state, found, flush, self.alerts.doubts()), attempts.len());
            for ((attempt, entry), batch) in attempts.iter_mut().zip(entries).zip(batches) {
                let integration = &attempt.target.integration;
                attempt.prepared = Some(batch.content(integration, entry, &self.silences, &self.external_url));
            }
        }
        attempts
    }

    /// Removes resolved alerts that are due for no integration, and the group if that empties it. All stay while a
    /// delivery is in progress, because its next attempt sends the whole group. So do those that ended after `keep_after`.
    /// Returns whether any stays.
    fn remove_resolved(&self, group: &Arc<Group>, state: &mut GroupState, keep_after: Option<Time>, now: Time) -> bool {
        let resolved = state.members.iter().filter(|member| member.entry.resolved_at(now)).count();
        let firing = state.members.len() - resolved;
        if resolved > 0 {
            let any_firing = firing > 0;
            let (route, doubts) = (&state.route, self.alerts.doubts());
            let key = |integration: &Arc<IntegrationInfo>| integration.log_key(&group.key);
            let is_busy = self.deliveries.contains_any(route.integrations.iter().map(key));
            let log_of = |integration: &Arc<IntegrationInfo>| {
                (content::terms(route, integration), self.nflog.peek(&key(integration)))
            };
            let logs: Vec<_> = if is_busy { Vec::new() } else { route.integrations.iter().map(log_of).collect() };
            let is_due =
                |fact: &Fact| logs.iter().any(|(terms, entry)| due::keeps(entry.as_deref(), fact, *terms, any_firing));
            state.members.retain(|member| {
                let muted = member.muted || member.was_acknowledged;
                let fact = Fact { muted, ..content::fact_of(member, &member.entry.lock(), doubts, now) };
                if !fact.resolved || keep_after.is_some_and(|after| fact.ends_at > Some(after)) {
                    return true;
                }
                if is_busy || is_due(&fact) {
                    // The end itself may be any old date, or stale from the disk.
                    let known_since = fact.ends_at.max(Some(fact.updated_at)).max(doubts.since().filter(|_| fact.held));
                    if known_since.is_none_or(|since| now - since <= END_DUE_MAX) {
                        return true;
                    }
                    self.reporter.end_given_up();
                }
                self.reporter.alert_resolved(group, route, &member.entry);
                self.groups.finished.insert(member.hash, member.entry.fingerprint());
                false
            });
        }
        if state.members.is_empty() {
            self.groups.remove(group, state);
        }
        state.members.len() > firing
    }

    fn schedule_next(&self, group: &Arc<Group>, state: &mut GroupState, now: Time) {
        if state.removed {
            return;
        }
        let after = if state.tick - now > CLOCK_STEP { now } else { now.max(state.tick) };
        let tick = flush_times::next_after(state.anchor, after, state.route.route.group_interval);
        self.groups.schedule(group, state, tick);
    }
}

/// Moves an open group to the schedule of its last notification, whichever node sent it. Returns the flush time on that
/// schedule that this flush stands for; `None` if the group is new here and has to wait for the next one.
fn align_with_log(state: &mut GroupState, candidates: &[Candidate], now: Time) -> Option<Time> {
    let is_new = state.anchor_source == AnchorSource::Unknown;
    state.has_flushed = true;
    let reset_at = state.flush(state.tick).reset_at;
    let entries = candidates.iter().filter_map(|candidate| candidate.entry.as_deref());
    let newest = entries.filter(|entry| reset_at.is_none_or(|at| entry.due_at >= at)).max_by_key(|entry| entry.due_at);
    if is_new && newest.is_some_and(|entry| is_about_other_alerts(entry, state)) {
        (state.anchor_source, state.reset_at) = (AnchorSource::FirstAlert, Some(state.tick));
        return Some(state.tick);
    }
    let last = |anchor| flush_times::last_until(anchor, state.tick, state.route.route.group_interval);
    let moves = |entry: &&LogEntry| {
        last(entry.due_at) != state.tick
            && due::says_firing(entry)
            && due::is_about(entry, state.members.iter().map(|member| member.hash))
    };
    let Some(anchor) = newest.filter(moves).map(|entry| entry.due_at) else {
        if is_new {
            state.anchor_source = AnchorSource::FirstAlert;
        }
        return Some(state.tick);
    };
    // Timers are a little late. A flush time between this one and now would otherwise be skipped.
    let tick = flush_times::last_until(anchor, now.max(state.tick), state.route.route.group_interval);
    (state.anchor_source, state.anchor) = (AnchorSource::LastNotification, anchor);
    (!is_new).then_some(tick)
}

/// Whether all firing alerts of the last notification have left the group, because a reload routed them elsewhere.
fn is_about_other_alerts(entry: &LogEntry, state: &GroupState) -> bool {
    let notified: HashSet<AlertHash> = due::notified_firing(entry).collect();
    !notified.is_empty() && state.members.iter().all(|member| !notified.contains(&member.hash))
}
