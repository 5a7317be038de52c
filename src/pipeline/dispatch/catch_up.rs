//! Catching up: after a start or a long pause, a node takes its groups' flush times from a peer that kept flushing
//! meanwhile. Without such a peer, it flushes as a restarted Alertmanager would, and the notification log prevents
//! duplicates.

use std::{collections::HashMap, sync::Arc};

use parking_lot::{Mutex, RwLock};
use tokio::time::{Instant, timeout};

use crate::{
    alert::Fingerprint,
    base::{blocking, clock::Clock, durations::CATCH_UP_SETTLE_MAX},
    pipeline::{
        delivery::queue::Deliveries,
        grouping::{groups::Groups, placement::Placer},
        notify::{Peer, peer::PeerGroup},
        parts::DispatcherParts,
        routing::{plan::Epoch, tree::RouteIndex},
    },
    state::alert_store::Alerts,
};

/// Limits the size of the answer to a peer that copies this node's flush times after a start or a pause. Each group and
/// each ended alert counts as one item. For groups that do not fit, the peer keeps its own flush times.
const SHARED_MAX: usize = 50_000;

pub(super) struct CatchUp {
    clock: Clock,
    peer: Peer,
    alerts: Arc<Alerts>,
    placer: Arc<Placer>,
    groups: Arc<Groups>,
    deliveries: Arc<Deliveries>,
    /// The start time of the last completed copying of the peers' flush times, which a node does after a start or a
    /// pause.
    last_run_at: Mutex<Option<Instant>>,
}

impl CatchUp {
    pub fn new(parts: &DispatcherParts, placer: Arc<Placer>, groups: Arc<Groups>, deliveries: Arc<Deliveries>) -> Self {
        CatchUp {
            clock: parts.clock.clone(),
            peer: parts.peer.clone(),
            alerts: parts.alerts.clone(),
            placer,
            groups,
            deliveries,
            last_run_at: Mutex::default(),
        }
    }

    pub fn is_needed(&self) -> bool {
        !self.peer.is_alone()
            && self.last_run_at.lock().is_none_or(|at| Some(at) < self.alerts.pauses().long_pause_ended_at())
    }

    /// Asks the peers for their groups, and adopts their flush times. The caller must flush no group meanwhile.
    ///
    /// A process that is paused again and again skips this, so that its flushes do not wait.
    pub async fn run(&self, epoch: &RwLock<Epoch>) {
        let began = self.clock.monotonic();
        if self.peer.position().others > 0 && !self.alerts.pauses().is_starved() {
            if let Some(settling) = self.peer.settling() {
                let _ = timeout(CATCH_UP_SETTLE_MAX, settling).await;
            }

            let asked_in = blocking::read(epoch).number;
            let groups = self.peer.groups().await;
            let epoch = blocking::read(epoch);
            if epoch.number == asked_in {
                for theirs in &groups {
                    self.adopt(&epoch, theirs);
                }
            }
        }

        *self.last_run_at.lock() = Some(began);
    }

    /// Returns this node's groups, for a peer that copies their flush times after a start or a pause. Unconfirmed
    /// alerts restored from disk are left out. Returns `None` while this node still has to copy flush times itself.
    pub fn shared(&self) -> Option<Vec<PeerGroup>> {
        let now = self.clock.now();
        if self.is_needed() {
            return None;
        }

        let mut shared = Vec::new();
        let mut remaining = SHARED_MAX;
        for group in &self.groups.all() {
            let state = group.lock();
            if state.members.iter().all(|member| member.only_on_disk) {
                continue;
            }

            let confirmed = state.members.iter().filter(|member| !member.only_on_disk);
            let ends: Vec<_> = confirmed.filter_map(|member| member.to_peer_end(now)).collect();
            let size = 1 + ends.len();
            if size > remaining {
                continue;
            }

            remaining -= size;
            shared.push(PeerGroup {
                id: (state.route.index.0, group.fingerprint.0),
                times: state.schedule.flush_times(),
                is_sending: state.pending.iter().any(|pending| self.deliveries.status(&pending.key).is_some()),
                ends,
            });
        }
        Some(shared)
    }

    fn adopt(&self, epoch: &Epoch, theirs: &PeerGroup) {
        let (route_index, fingerprint) = theirs.id;
        let Some(route) = epoch.route(RouteIndex(route_index)) else { return };
        let ends: HashMap<Fingerprint, _> = theirs.ends.iter().map(|end| (Fingerprint(end.alert), *end)).collect();
        for entry in ends.keys().filter_map(|alert| self.alerts.get(*alert)) {
            self.placer.place_as_peer(epoch, route, &entry);
        }

        let Some(group) = self.groups.get((route.index, Fingerprint(fingerprint))) else { return };
        let state = &mut *group.lock();
        let now = self.clock.now();
        self.placer.drop_past_ends(&group, state, theirs.times.flushed_at, |alert| ends.contains_key(&alert));
        if state.removed {
            return;
        }

        for member in state.members.iter_mut() {
            if let Some(end) = ends.get(&member.entry.fingerprint()) {
                member.adopt(*end, now);
            }
        }

        let interval = route.route.group_interval;
        state.schedule.adopt(theirs.times, interval, interval.max(route.route.group_wait), now);
        // If the peer is still sending, flush now. This node has to find that notification due too, or it could not
        // take over.
        if theirs.is_sending && theirs.times.flushed_at.is_some() {
            state.schedule.add_flush(now);
        } else {
            self.placer.note_refused_ends(&group, state);
        }
        self.groups.set_timer(&group, state);
    }
}
