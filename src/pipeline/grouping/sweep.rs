//! Removes resolved alerts from their groups.

use std::sync::Arc;

use super::{
    group::{Group, GroupState},
    groups::Groups,
    logs::IntegrationEntry,
    members::{Member, Role},
    observer::Observer,
};
use crate::{
    alert::{PostGaps, own::is_drill_alert},
    base::{
        clock::{Clock, Time, delta},
        durations::{DRILL_END_DUE_MAX, END_DUE_MAX, EPISODE_MIN, SAME_FLUSH},
    },
    pipeline::{
        notify::dedup::{Dedup, NotifiedAs},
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

    /// Removes from `group` the resolved alerts that need no more notification, after a delivery has ended. Does
    /// nothing if another integration still has a notification to deliver.
    pub fn delivered(&self, group: &Arc<Group>) {
        let post_gaps = self.alerts.post_gaps();
        let state = &mut *group.lock();
        if !state.removed && state.pending.is_empty() && state.members.iter().any(Member::may_leave) {
            self.sweep(group, state, &post_gaps, self.clock.now());
        }
    }

    /// Removes the alerts that a flush has found resolved, once all integrations have been notified, as Alertmanager
    /// does. Removes the group too if that leaves it empty.
    ///
    /// An alert whose "resolved" is muted or postponed stays for up to [`END_DUE_MAX`]. It is marked as idle, so that
    /// the group's next alert waits only for `group_wait`.
    pub fn sweep(&self, group: &Arc<Group>, state: &mut GroupState, post_gaps: &PostGaps, now: Time) {
        let route = state.route.clone();
        let is_all_delivered = state.pending.is_empty();
        let integration_entry = |integration: &Arc<IntegrationInfo>| {
            let key = integration.log_key(&group.key);
            IntegrationEntry { integration: integration.clone(), entry: self.nflog.peek(&key), key }
        };
        let integration_entries: Vec<IntegrationEntry> = route.integrations.iter().map(integration_entry).collect();
        let logs: Vec<_> =
            integration_entries.iter().map(|one| (one.integration.send_resolved, one.dedup(now))).collect();

        // Resolved alerts must not take the memory that a firing one needs. So while the memory budget is nearly used
        // up, they are kept for only one `group_interval`.
        let kept_for =
            if self.alerts.is_nearly_full() { delta(route.route.group_interval.max(EPISODE_MIN)) } else { END_DUE_MAX };

        if is_all_delivered {
            self.observer.alerts_leave(group, state, &Member::may_leave, None);
        }

        let mut ends = Vec::new();
        state.members.retain(|member| {
            if !member.may_leave() {
                return true;
            }
            let snapshot = member.snapshot(post_gaps, now);
            if !snapshot.phase.is_over() {
                return true;
            }

            let is_awaited = |(takes_ends, log): &(bool, Dedup<'_>)| {
                (*takes_ends || !snapshot.phase.is_resolved())
                    && matches!(log.notified_as(&snapshot), NotifiedAs::Firing | NotifiedAs::MaybeFiring)
            };
            if !is_all_delivered || logs.iter().any(is_awaited) {
                // `ends_at` alone is not enough: a sender may have backdated it, or it may be a stale value from disk.
                let since =
                    snapshot.ends_at.max(snapshot.updated_at).max(post_gaps.started_at.unwrap_or(Time::MIN_UTC));
                let limit = if snapshot.phase.is_resolved() { kept_for + SAME_FLUSH } else { END_DUE_MAX };
                let is_drill = is_drill_alert(member.entry.labels());
                let limit = if is_drill { limit.min(DRILL_END_DUE_MAX) } else { limit };
                if now - since <= limit {
                    if is_all_delivered {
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
            ends.push(snapshot.end());
            false
        });

        // Where the receiver still has an alert as firing, the log records its end, so that the next firing counts as
        // new.
        for integration_entry in &integration_entries {
            self.nflog.note_ends(&integration_entry.key, &ends);
        }

        if state.members.is_empty() {
            self.groups.remove(group, state);
        }
    }
}
