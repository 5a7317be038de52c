//! Keeps the flush times of a group equal on all nodes.

use super::{group::GroupState, logs::Candidate};
use crate::{
    base::clock::Time,
    pipeline::{
        notify::{Peer, due::Fact},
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

    /// Moves an open group to the flush times of its last message, whichever node sent it. Returns `false` if this
    /// flush then has to wait for the next of those times.
    pub fn follow_log(
        &self,
        state: &mut GroupState,
        candidates: &[Candidate],
        facts: &[Fact],
        is_first: bool,
        now: Time,
    ) -> bool {
        let interval = state.route.route.group_interval;
        let entries = candidates.iter().filter_map(|one| Some((one.entry.as_ref()?.due_at, one)));
        let newest = entries.filter(|(at, _)| state.flush().owns(*at)).max_by_key(|(at, _)| *at);
        let Some((tick, candidate)) = newest else { return true };
        if !state.schedule.differs_from(tick, interval) {
            return true;
        }

        // Example: the last message is from 30, and the only node is down from 50 to 70. Nobody has made the flush at
        // 60, so its first flush must not wait until 90. A peer that gave it the group's times has made that flush, and
        // so have Alertmanagers that have been notifying the group.
        let is_current =
            !is_first || tick >= self.started_at || self.peer.outlook(&candidate.key, 0).follows_alertmanagers;
        if is_current && candidate.dedup(now).continues(facts) {
            return state.schedule.peer_sent(tick, interval, is_first);
        }

        if is_first {
            state.schedule.disown(tick);
        }
        true
    }
}
