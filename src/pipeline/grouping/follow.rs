//! Keeps the flush times of a group equal on all nodes.

use super::{group::GroupState, logs::IntegrationEntry};
use crate::{
    base::clock::Time,
    pipeline::{
        notify::{Peer, dedup::AlertSnapshot},
        parts::DispatcherParts,
    },
};

pub(crate) struct Follower {
    started_at: Time,
    peer: Peer,
}

impl Follower {
    pub fn new(parts: &DispatcherParts) -> Self {
        Follower { started_at: parts.clock.now(), peer: parts.peer.clone() }
    }

    /// Aligns the group's flush times with its newest notification in the log, whichever node sent it, so that all
    /// nodes flush together. That notification counts only if it listed one of the group's alerts as firing, and that
    /// alert has not ended and fired again since. `is_first` says whether this is the group's first flush.
    ///
    /// Returns `false` if the current flush has to be skipped in favour of the next one on the new schedule.
    pub fn follow_log(
        &self,
        state: &mut GroupState,
        integration_entries: &[IntegrationEntry],
        snapshots: &[AlertSnapshot],
        is_first: bool,
        now: Time,
    ) -> bool {
        let interval = state.route.route.group_interval;
        let entries = integration_entries.iter().filter_map(|one| Some((one.entry.as_ref()?.due_at, one)));
        let newest = entries.filter(|(at, _)| state.flush().owns(*at)).max_by_key(|(at, _)| *at);
        let Some((tick, integration_entry)) = newest else { return true };
        if !state.schedule.differs_from(tick, interval) {
            return true;
        }

        // A first flush follows a notification from before this node's start only if somebody kept flushing the group.
        // Example: the last notification is from 30, and the only node is down from 50 to 70. Nobody has made the flush
        // at 60, so the first flush must not wait until 90. A peer that gave this node the group's times has made the
        // flush at 60, and so have Alertmanagers that have been notifying the group.
        let is_current = !is_first
            || tick >= self.started_at
            || self.peer.peer_attempts(&integration_entry.key, 0).follows_alertmanagers;
        if is_current && integration_entry.dedup(now).continues(snapshots) {
            return state.schedule.peer_sent(tick, interval, is_first);
        }

        if is_first {
            state.schedule.disown(tick);
        }
        true
    }
}
