//! Tells the decision log what each integration got of each firing, and what held back the others.
//!
//! Each member of a group has an account of its current firing. That an integration has the firing, or that a
//! request with it has failed, is recorded at once. That it lacks the firing in the end is recorded only when the
//! account is closed, so a lost record never makes a lack. A question gets what closing the open accounts would record.
//!
//! This file says when accounts are looked at, and `books` has the rules.

mod books;

use std::sync::Arc;

use self::books::Books;
use super::decisions::MuteCauses;
use crate::{
    alert::{Entry, Fingerprint},
    base::clock::Clock,
    history::decision_log::{Decisions, Scope, SharedOutcome, Standing},
    pipeline::{
        delivery::attempt::{Outcome, Record, Request},
        grouping::{
            account::Held,
            group::{Group, GroupState},
            logs::IntegrationEntry,
            members::Member,
            target::Target,
        },
        parts::DispatcherParts,
        routing::{
            plan::{Epoch, IntegrationInfo, RouteInfo},
            tree::RouteIndex,
        },
        stages::mute::Evaluation,
    },
    state::{nflog::Nflog, silence::Silences},
};

pub(crate) struct OutcomeWriter {
    decisions: Decisions,
    clock: Clock,
    nflog: Arc<Nflog>,
    silences: Arc<Silences>,
}

impl OutcomeWriter {
    pub fn new(parts: &DispatcherParts) -> Self {
        OutcomeWriter {
            decisions: parts.decisions.clone(),
            clock: parts.clock.clone(),
            nflog: parts.nflog.clone(),
            silences: parts.silences.clone(),
        }
    }

    /// Notes what a flush has made of each firing, once it has submitted what is due. `logs` are the entries that it
    /// has read, and `is_first` says whether it ends `group_wait`.
    pub fn flush(&self, state: &mut GroupState, found: &Evaluation, logs: &[IntegrationEntry], is_first: bool) {
        if !self.decisions.takes_outcomes() {
            return;
        }

        let GroupState { route, members, pending, mutes_hash, .. } = state;
        let causes = found.suppressed.causes_hash();
        let has_same_mutes = std::mem::replace(mutes_hash, causes) == causes;
        let mut mutes = None;
        let mut books = Books::new(route, logs, is_first, found.now);

        for (member, snapshot) in members.iter_mut().zip(&found.snapshots) {
            let account = &mut member.account;
            if account.is_open && !snapshot.phase.is_over() && !account.is_outdated(&member.entry) {
                if account.is_settled {
                    continue;
                }
                if account.held == Held::Muted && snapshot.is_muted() && has_same_mutes {
                    account.held_at = found.now;
                    continue;
                }
            }

            books.catch_up(member, !snapshot.phase.is_over());
            let is_retried = || {
                logs.iter().any(|log| {
                    let pending = pending.iter().find(|pending| pending.key == log.key);
                    pending.is_some_and(|pending| pending.undelivered.has(snapshot.hash, log.entry.as_deref()))
                })
            };
            if !snapshot.phase.is_over() {
                let causes = || MuteCauses::new(route, &self.silences, found.now);
                let muted = snapshot.is_muted().then(|| mutes.get_or_insert_with(causes).of(&member.entry)).flatten();
                let is_due = !snapshot.is_muted() && is_retried();
                books.hold(&mut member.account, muted, is_due);
            } else if member.account.is_open && !is_retried() {
                books.close(member, |_| Scope::Until(found.now), false);
            }
            self.record_if_full(&mut books);
        }
        self.decisions.record_outcomes(books.take());
    }

    /// Notes that `request` begins. A retry has the alerts as they are now, so it can have firings that no flush has seen.
    pub fn request(&self, target: &Target, request: &Request) {
        if !self.decisions.takes_outcomes() {
            return;
        }

        let state = &mut *target.group.lock();
        let is_unseen = |member: &Member| {
            let account = &member.account;
            account.is_outdated(&member.entry) || (account.is_open && account.held == Held::Unflushed)
        };
        let Some(index) = index_of(state, target).filter(|_| state.members.iter().any(is_unseen)) else { return };

        self.visit(&target.group, state, |books, member| {
            if is_unseen(member) && has_as_firing(request, member) {
                books.catch_up(member, false);
                books.request_begins(&mut member.account, index);
            }
        });
    }

    /// Notes how an attempt has ended for the firings in its request. If a peer has sent them, the log says so.
    pub fn attempt(&self, record: &Record<'_>) {
        if !self.decisions.takes_outcomes() || matches!(record.outcome, Outcome::Wait(_) | Outcome::Abandoned) {
            return;
        }

        let target = &record.attempt.target;
        let state = &mut *target.group.lock();
        let Some(index) = index_of(state, target) else { return };

        let Some(request) = &record.attempt.request else {
            if matches!(record.outcome, Outcome::NotDue(_)) {
                self.visit(&target.group, state, |books, member| books.catch_up(member, false));
            }
            return;
        };
        let (standing, at, cut) = match &record.outcome {
            _ if request.log_only || request.alerts.len() == request.resolved.len() => return,
            Outcome::Notified { cut, entry, .. } => (Standing::Sent, entry.notified_at, &*cut.alerts),
            Outcome::Failed(failure) => {
                (Standing::Failed(failure.error.message.as_str().into()), request.requested_at, &[][..])
            }
            _ => return,
        };

        self.visit(&target.group, state, |books, member| {
            if has_as_firing(request, member) {
                let is_cut = cut.binary_search(&member.entry.fingerprint()).is_ok();
                let standing = if is_cut { &Standing::Cut } else { &standing };
                books.request_ended(member, index, standing, request.requested_at, at);
            }
        });
    }

    /// Closes the accounts of the members that `leaves` selects. `reloaded` is the new configuration, if that takes
    /// them from the group or changes its integrations.
    pub fn close(
        &self,
        group: &Group,
        state: &mut GroupState,
        leaves: &dyn Fn(&Member) -> bool,
        reloaded: Option<&Epoch>,
    ) {
        let is_open = |member: &Member| leaves(member) && has_open_account(member);
        if !self.decisions.takes_outcomes() || !state.members.iter().any(is_open) {
            return;
        }

        let route = Arc::clone(&state.route);
        self.visit(group, state, |books, member| {
            if !is_open(member) {
                return;
            }

            books.catch_up(member, false);
            let (entry, now) = (Arc::clone(&member.entry), books.now);
            let fires = !entry.resolved_at(now);
            // A request with the firing may be on its way, and no account would learn how it ends.
            if reloaded.is_some() && member.account.is_due() {
                member.account.held = Held::Passed;
            }

            let is_gone = |index| reloaded.is_some_and(|epoch| !still_reaches(epoch, &entry, &route, index));
            books.close(member, |index| if is_gone(index) { Scope::SoFar } else { Scope::Until(now) }, fires);
        });
    }

    /// Returns the outcomes of `alert` so far in `group`, and records nothing.
    pub fn present(&self, group: &Group, alert: Fingerprint) -> Vec<SharedOutcome> {
        let state = &mut *group.lock();
        let now = self.clock.now();
        let logs = self.logs(group, &state.route);
        let mut books = Books::new(&state.route, &logs, state.schedule.flushed_at().is_none(), now);

        if let Some(member) = state.members.get_mut(alert) {
            let kept = member.account.clone();
            books.catch_up(member, !member.entry.resolved_at(now));
            books.tell(member);
            member.account = kept;
        }
        books.take()
    }

    /// Calls `each` for the members of `group`, and records the outcomes.
    fn visit(&self, group: &Group, state: &mut GroupState, mut each: impl FnMut(&mut Books<'_>, &mut Member)) {
        let now = self.clock.now();
        let logs = self.logs(group, &state.route);
        let mut books = Books::new(&state.route, &logs, state.schedule.flushed_at().is_none(), now);

        for member in state.members.iter_mut() {
            each(&mut books, member);
            self.record_if_full(&mut books);
        }
        self.decisions.record_outcomes(books.take());
    }

    fn logs(&self, group: &Group, route: &RouteInfo) -> Vec<IntegrationEntry> {
        let entry = |integration: &Arc<IntegrationInfo>| {
            let key = integration.log_key(&group.key);
            IntegrationEntry { integration: Arc::clone(integration), entry: self.nflog.peek(&key), key }
        };
        route.integrations.iter().map(entry).collect()
    }

    fn record_if_full(&self, books: &mut Books<'_>) {
        if books.is_full() {
            self.decisions.record_outcomes(books.take());
        }
    }
}

fn index_of(state: &GroupState, target: &Target) -> Option<usize> {
    state.route.integrations.iter().position(|it| it.integration_key == target.integration.integration_key)
}

fn has_as_firing(request: &Request, member: &Member) -> bool {
    request.alerts.binary_search(&member.hash).is_ok() && request.resolved.binary_search(&member.hash).is_err()
}

fn has_open_account(member: &Member) -> bool {
    member.account.is_open || member.account.is_outdated(&member.entry)
}

/// Whether `epoch` routes `alert` to the integration that had this `index` in the `former` route, or to its receiver if
/// that had none and has none.
fn still_reaches(epoch: &Epoch, alert: &Entry, former: &RouteInfo, index: usize) -> bool {
    let has_it = |route: &RouteInfo| match former.integrations.get(index) {
        Some(integration) => route.integrations.iter().any(|it| it.integration_key == integration.integration_key),
        None => route.receiver.name == former.receiver.name && route.integrations.is_empty(),
    };
    let is_route_with_it = |index: &RouteIndex| epoch.route(*index).is_some_and(|route| has_it(route));
    epoch.router.paths_of(alert.fingerprint(), alert.labels()).routes.iter().any(is_route_with_it)
}
