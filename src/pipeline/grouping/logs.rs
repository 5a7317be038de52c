//! The log entries with which a group is compared.

use std::{cell::LazyCell, collections::HashSet, sync::Arc};

use super::group::{Group, GroupState};
use crate::{
    alert::Phase,
    base::clock::{Time, delta},
    pipeline::{
        notify::due::{Dedup, Fact, Muting},
        routing::plan::IntegrationInfo,
    },
    state::nflog::{LogEntry, LogKey, Nflog, PAST_KEPT},
};

/// An integration of the group's receiver, with its log entry.
pub(crate) struct Candidate {
    pub integration: Arc<IntegrationInfo>,
    pub key: LogKey,
    pub entry: Option<Arc<LogEntry>>,
}

impl Candidate {
    pub fn dedup(&self, now: Time) -> Dedup<'_> {
        Dedup::new(self.entry.as_deref(), None, now)
    }
}

/// Reads the entries for a flush, and keeps them in step with the group: they forget past alerts, and last as long
/// as an incident is open.
pub(crate) fn candidates(
    nflog: &Nflog,
    group: &Group,
    state: &GroupState,
    facts: &[Fact],
    now: Time,
) -> Vec<Candidate> {
    let members = LazyCell::new(|| facts.iter().map(|fact| fact.hash).collect::<HashSet<_>>());
    let is_hidden = facts.iter().all(|fact| matches!(fact.muting, Muting::Interval | Muting::Suppressed));

    let candidate = |integration: &Arc<IntegrationInfo>| {
        let key = integration.log_key(&group.key);
        let mut entry = if is_hidden { nflog.peek(&key) } else { nflog.entry(&key) };

        // Routes with one name share the entry. This group has only some of its alerts then, and cannot tell which
        // are past.
        let has_long_past = entry.as_ref().is_some_and(|entry| entry.histories().len() > facts.len() + PAST_KEPT);
        if has_long_past && !state.route.shares_name {
            entry = nflog.forget_past(&key, now, |alert| members.contains(&alert));
        }

        // Under a mute or a long `repeat_interval` no message renews the entry. A new node does not get an expired one,
        // and could not resolve its alerts.
        let expires = |entry: &LogEntry| entry.expires_at - now < delta(state.route.route.group_interval);
        if entry.as_ref().is_some_and(|entry| expires(entry) && is_needed(entry, facts)) {
            nflog.renew(&key);
        }

        Candidate { integration: integration.clone(), entry, key }
    };
    state.route.integrations.iter().map(candidate).collect()
}

/// Whether the receiver has one of these alerts as firing. An alert that only a disk knows does not count: peers may
/// have resolved and forgotten it.
fn is_needed(entry: &LogEntry, facts: &[Fact]) -> bool {
    let is_certain = |fact: &Fact| fact.phase == Phase::Firing || fact.phase.is_resolved();
    facts.iter().any(|fact| is_certain(fact) && entry.has_as_firing(fact.hash))
}
