//! The background tasks that follow the cluster's membership and the time. They update the nodes' positions, repeat
//! this node's announcements of the notifications that it is sending, help to detect pauses of the process, and correct
//! the clock.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use chrono::TimeDelta;

use super::{claims::ClaimDriver, gate::Gate, membership::Membership, records::Records};
use crate::{
    base::{
        clock::{Clock, Correction},
        durations::{CLAIM_RENEWAL, CLOCK_ERROR, CLOCK_LEAD_MIN, HEARTBEAT},
    },
    cluster::View,
    history::decision_log::Reader,
};

pub(super) struct Monitor {
    pub clock: Clock,
    pub correction: Correction,
    pub membership: Arc<Membership>,
    pub claims: Arc<ClaimDriver>,
    pub records: Arc<Records>,
    pub gate: Arc<Gate>,
    pub decisions: Reader,
    pub clock_is_disputed: AtomicBool,
}

impl Monitor {
    pub async fn watch_members(self: Arc<Self>) {
        let Some(mut changed) = self.membership.cluster().map(|cluster| cluster.watch()) else { return };
        self.apply_view();
        while changed.changed().await.is_ok() {
            self.apply_view();
        }
    }

    pub async fn run_ticks(self: Arc<Self>) {
        let mut renewed = self.clock.monotonic();
        let mut followed = Arc::default();
        while let Some(cluster) = self.membership.cluster() {
            let _ = tokio::time::timeout(HEARTBEAT, cluster.tick()).await;
            let now = self.clock.monotonic();
            self.records.alerts().pauses().beat();

            if now.saturating_duration_since(renewed) >= CLAIM_RENEWAL {
                renewed = now;
                self.claims.renew(now);
            }

            let view = cluster.view();
            if !Arc::ptr_eq(&view, &followed) {
                self.follow_measurements(&view);
                followed = view;
            }
            self.gate.wake_if_open();
        }
    }

    pub fn apply_view(&self) {
        let Some(cluster) = self.membership.cluster() else { return };
        let view = cluster.view();
        let now = self.clock.monotonic();

        for name in self.membership.take_lost(&view, now) {
            self.claims.on_peer_lost(&name, now);
            let member = view.members.iter().find(|member| *member.name == *name);
            self.decisions.note_departure(&name, member.map(|member| member.address));
        }
        if self.membership.update_order(cluster.name(), &view) {
            for key in self.claims.on_new_order() {
                self.records.wake_group(&key);
            }
        }

        self.follow_measurements(&view);
        self.gate.wake_if_open();
    }

    /// Acts on the parts of `view` whose change wakes no watcher: the peers' clocks and their resolved addresses.
    fn follow_measurements(&self, view: &View) {
        self.correct_clock(view);
        self.note_disputed_clock(view);
        self.membership.save_peers(view);
    }

    fn note_disputed_clock(&self, view: &View) {
        let peer = if view.settled { view.disputed_clock(self.correction.get()) } else { None };
        let lead = peer.and_then(|peer| peer.clock_offset).map(|offset| self.correction.get() - offset);
        self.records.alerts().set_clock_lead(lead.filter(|lead| *lead > CLOCK_LEAD_MIN).unwrap_or_default());

        let has_warned = self.clock_is_disputed.swap(peer.is_some(), Ordering::Relaxed);
        if !has_warned && let Some(peer) = peer {
            tracing::warn!(
                component = "cluster",
                peer = peer.name,
                offset_ms = peer.clock_offset.unwrap_or_default().num_milliseconds(),
                "a peer's clock differs and no majority says which is right; this node keeps its time"
            );
        }
    }

    /// Adjusts this node's clock to the time on which the majority of the members agrees ([`View::clock_correction`]).
    fn correct_clock(&self, view: &View) {
        // Keep the current correction until a peer's clock has been measured again.
        let is_measured = view.members.iter().any(|member| member.clock_offset.is_some());
        if !is_measured && view.members.len() > 1 {
            return;
        }

        // A cluster of two nodes drops an earlier correction, because it cannot have a majority for one.
        let is_pair = view.settled && view.members.len() + view.memberless.len() < 3;
        let current = self.correction.get();
        let wanted = if is_pair { view.clock_correction() } else { view.clock_correction_after(current) };
        let wanted = if wanted.abs() < CLOCK_ERROR { TimeDelta::zero() } else { wanted };

        let is_noise = !wanted.is_zero() && (wanted - current).abs() < CLOCK_ERROR;
        if wanted == current || is_noise {
            return;
        }

        if wanted.is_zero() {
            tracing::info!(component = "cluster", "this node goes by its own clock again");
        } else {
            tracing::warn!(
                component = "cluster",
                correction_ms = wanted.num_milliseconds(),
                "this node's clock differs from the majority's; using the majority's time"
            );
        }
        self.correction.set(wanted);
    }
}
