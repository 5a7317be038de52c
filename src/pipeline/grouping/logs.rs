//! Reads the notification log's entries with which a flush compares its group.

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

/// An integration of the group's receiver, with its entry in the notification log.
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

/// Reads the log entry of each integration for a flush. It also maintains the entries: it prunes alerts that have left
/// the group, and renews an entry that would expire while the receiver has an alert as firing.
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

        // Routes with the same key and receiver share the entry. This group then has only some of the entry's alerts,
        // and cannot tell which ones may be pruned.
        let has_long_past = entry.as_ref().is_some_and(|entry| entry.histories().len() > facts.len() + PAST_KEPT);
        if has_long_past && !state.route.shares_name {
            entry = nflog.forget_past(&key, now, |alert| members.contains(&alert));
        }

        // Under a mute or a long `repeat_interval`, no notification renews the entry. An expired entry is not sent to a
        // new node, which then could not resolve the entry's alerts.
        let expires = |entry: &LogEntry| entry.expires_at - now < delta(state.route.route.group_interval);
        if entry.as_ref().is_some_and(|entry| expires(entry) && is_needed(entry, facts)) {
            nflog.renew(&key);
        }

        Candidate { integration: integration.clone(), entry, key }
    };
    state.route.integrations.iter().map(candidate).collect()
}

/// Whether `entry` has one of the alerts in `snapshots` as firing. Alerts whose state is in doubt do not count: peers
/// may have resolved and forgotten an alert that this node has only on disk.
fn is_needed(entry: &LogEntry, facts: &[Fact]) -> bool {
    let is_certain = |fact: &Fact| fact.phase == Phase::Firing || fact.phase.is_resolved();
    facts.iter().any(|fact| is_certain(fact) && entry.has_as_firing(fact.hash))
}
