//! Reads a group's entries in the notification log, from which a flush decides whether there is anything new to send.

use std::{cell::LazyCell, collections::HashSet, sync::Arc};

use super::group::{Group, GroupState};
use crate::{
    alert::Phase,
    base::clock::{Time, delta},
    pipeline::{
        notify::dedup::{AlertSnapshot, Dedup, Muting},
        routing::plan::IntegrationInfo,
    },
    state::nflog::{LogEntry, LogKey, Nflog, PAST_KEPT},
};

/// An integration of the group's receiver, with its entry in the notification log.
pub(crate) struct IntegrationEntry {
    pub integration: Arc<IntegrationInfo>,
    pub key: LogKey,
    pub entry: Option<Arc<LogEntry>>,
}

impl IntegrationEntry {
    pub fn dedup(&self, now: Time) -> Dedup<'_> {
        Dedup::new(self.entry.as_deref(), None, now)
    }
}

/// Reads the log entry of each integration for a flush. It also maintains the entries: it prunes alerts that have left
/// the group, and renews an entry that would expire while the receiver has an alert as firing.
pub(crate) fn integration_entries(
    nflog: &Nflog,
    group: &Group,
    state: &GroupState,
    snapshots: &[AlertSnapshot],
    now: Time,
) -> Vec<IntegrationEntry> {
    let members = LazyCell::new(|| snapshots.iter().map(|snapshot| snapshot.hash).collect::<HashSet<_>>());
    let is_hidden = snapshots.iter().all(|snapshot| matches!(snapshot.muting, Muting::Interval | Muting::Suppressed));

    let integration_entry = |integration: &Arc<IntegrationInfo>| {
        let key = integration.log_key(&group.key);
        let mut entry = if is_hidden { nflog.peek(&key) } else { nflog.entry(&key) };

        // Routes with the same key and receiver share the entry. This group then has only some of the entry's alerts,
        // and cannot tell which ones may be pruned.
        let has_long_past = entry.as_ref().is_some_and(|entry| entry.histories().len() > snapshots.len() + PAST_KEPT);
        if has_long_past && !state.route.shares_name {
            entry = nflog.forget_past(&key, now, |alert| members.contains(&alert));
        }

        // Under a mute or a long `repeat_interval`, no notification renews the entry. An expired entry is not sent to a
        // new node, which then could not resolve the entry's alerts.
        let expires = |entry: &LogEntry| entry.expires_at - now < delta(state.route.route.group_interval);
        if entry.as_ref().is_some_and(|entry| expires(entry) && is_needed(entry, snapshots)) {
            nflog.renew(&key);
        }

        IntegrationEntry { integration: integration.clone(), entry, key }
    };
    state.route.integrations.iter().map(integration_entry).collect()
}

/// Whether the notification log's `entry` must be kept from expiring, because it lists one of the group's alerts
/// (`snapshots`) as firing. An alert whose state is uncertain does not count: this node may have restored it from disk
/// after the peers resolved and forgot it.
fn is_needed(entry: &LogEntry, snapshots: &[AlertSnapshot]) -> bool {
    let is_certain = |snapshot: &AlertSnapshot| snapshot.phase == Phase::Firing || snapshot.phase.is_resolved();
    snapshots.iter().any(|snapshot| is_certain(snapshot) && entry.has_as_firing(snapshot.hash))
}
