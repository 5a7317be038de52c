//! Removes resolved alerts from their groups.

use std::sync::Arc;

use super::{
    group::{Group, GroupState},
    groups::Groups,
    logs::Candidate,
    members::{Member, Role},
    observer::Observer,
};
use crate::{
    alert::{Absence, own::is_drill_alert},
    base::{
        clock::{Clock, Time, delta},
        durations::{DRILL_END_DUE_MAX, END_DUE_MAX, EPISODE_MIN, SAME_FLUSH},
    },
    pipeline::{
        notify::due::{Dedup, Told},
        parts::DispatcherParts,
        routing::plan::IntegrationInfo,
    },
    state::{alert_store::Alerts, nflog::Nflog},
};

pub(crate) struct GroupSweeper {
    clock: Clock,
    alerts: Arc<Alerts>,
    nflog: Arc<Nflog>,
    groups: Arc<Groups>,
    observer: Arc<dyn Observer>,
}

impl GroupSweeper {
    pub fn new(parts: &DispatcherParts, groups: Arc<Groups>, observer: Arc<dyn Observer>) -> Self {
        GroupSweeper {
            clock: parts.clock.clone(),
            alerts: parts.alerts.clone(),
            nflog: parts.nflog.clone(),
            groups,
            observer,
        }
    }

    /// Removes the resolved alerts that were only waiting for the delivery that has just ended.
    pub fn delivered(&self, group: &Arc<Group>) {
        let absence = self.alerts.absence();
        let state = &mut *group.lock();
        if !state.removed && state.pending.is_empty() && state.members.iter().any(Member::may_leave) {
            self.sweep(group, state, &absence, self.clock.now());
        }
    }

    /// As in Alertmanager, the alerts that a flush has found resolved leave once all integrations have succeeded, and
    /// the group goes with the last. One whose "resolved" is muted or held stays, without keeping the group's timer
    /// alive.
    pub fn sweep(&self, group: &Arc<Group>, state: &mut GroupState, absence: &Absence, now: Time) {
        let route = state.route.clone();
        let is_settled = state.pending.is_empty();
        let candidate = |integration: &Arc<IntegrationInfo>| {
            let key = integration.log_key(&group.key);
            Candidate { integration: integration.clone(), entry: self.nflog.peek(&key), key }
        };
        let candidates: Vec<Candidate> = route.integrations.iter().map(candidate).collect();
        let logs: Vec<_> = candidates.iter().map(|one| (one.integration.send_resolved, one.dedup(now))).collect();

        // Ended alerts must not cost a live one its place in memory. So while the budget is nearly full, they get only
        // one `group_interval`.
        let kept_for =
            if self.alerts.is_nearly_full() { delta(route.route.group_interval.max(EPISODE_MIN)) } else { END_DUE_MAX };

        let mut ends = Vec::new();
        state.members.retain(|member| {
            if !member.may_leave() {
                return true;
            }
            let fact = member.fact(absence, now);
            if !fact.phase.is_over() {
                return true;
            }

            let is_awaited = |(takes_ends, log): &(bool, Dedup<'_>)| {
                (*takes_ends || !fact.phase.is_resolved()) && matches!(log.told(&fact), Told::Firing | Told::Open)
            };
            if !is_settled || logs.iter().any(is_awaited) {
                // The end itself may be any old date, or stale from the disk.
                let since = fact.ends_at.max(fact.updated_at).max(absence.started_at.unwrap_or(Time::MIN_UTC));
                let limit = if fact.phase.is_resolved() { kept_for + SAME_FLUSH } else { END_DUE_MAX };
                let is_drill = is_drill_alert(member.entry.labels());
                let limit = if is_drill { limit.min(DRILL_END_DUE_MAX) } else { limit };
                if now - since <= limit {
                    if is_settled {
                        member.role = Role::Idle;
                    }
                    return true;
                }
                if !is_drill {
                    self.observer.end_given_up();
                }
            }

            self.observer.alert_resolved(group, &route, &member.entry);
            self.groups.finished.insert(member.hash, member.entry.fingerprint());
            ends.push(fact.end());
            false
        });

        // Where the receiver was not told, the log remembers the end, so that the next firing is a new one.
        for candidate in &candidates {
            self.nflog.note_ends(&candidate.key, &ends);
        }

        if state.members.is_empty() {
            self.groups.remove(group, state);
        }
    }
}
