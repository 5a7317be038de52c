//! The log entries with which a group is compared.

use std::{cell::LazyCell, collections::HashSet, sync::Arc};

use super::group::{Group, GroupState};
use crate::{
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

/// Reads the entries for a flush, and keeps them in step with the group: they forget past alerts, and outlive a mute.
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

        // No repeat renews the entry of muted alerts. A new node does not get an expired entry, and could not resolve
        // them.
        let expires = |entry: &Arc<LogEntry>| entry.expires_at - now < delta(state.route.route.group_interval);
        if facts.iter().all(Fact::is_muted) && entry.as_ref().is_some_and(|entry| expires(entry) && entry.is_open()) {
            nflog.renew(&key);
        }

        Candidate { integration: integration.clone(), entry, key }
    };
    state.route.integrations.iter().map(candidate).collect()
}
