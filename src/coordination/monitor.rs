//! Reacts to changes of membership and to the passing of time: positions, claim renewals, pauses, clock correction.

use std::{sync::Arc, time::Duration};

use chrono::TimeDelta;

use super::{claims::SharedClaims, gate::Gate, membership::Membership, records::Records};
use crate::{
    clock::{Clock, Correction},
    cluster::View,
    replication::Pauses,
};

/// The longest time between ticks. The cluster's tick normally comes sooner.
const TICK_MAX: Duration = Duration::from_millis(750);
const RENEWAL: Duration = Duration::from_secs(1);
/// Smaller differences between clocks are not corrected.
const CLOCK_NOISE: TimeDelta = TimeDelta::milliseconds(250);

pub(super) struct Monitor {
    pub clock: Clock,
    pub correction: Correction,
    pub pauses: Pauses,
    pub membership: Arc<Membership>,
    pub claims: Arc<SharedClaims>,
    pub records: Arc<Records>,
    pub gate: Arc<Gate>,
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
        while let Some(cluster) = self.membership.cluster() {
            let _ = tokio::time::timeout(TICK_MAX, cluster.tick()).await;
            let now = self.clock.monotonic();
            self.pauses.beat();
            if self.gate.tick(now) {
                self.claims.lock().invalidate_questions();
            }
            if now.saturating_duration_since(renewed) >= RENEWAL {
                renewed = now;
                self.claims.renew(now);
                self.records.expire_grace_periods();
            }
            self.apply_view();
        }
    }

    pub fn apply_view(&self) {
        let Some(cluster) = self.membership.cluster() else { return };
        let (view, now) = (cluster.view(), self.clock.monotonic());
        for name in self.membership.take_lost(&view, now) {
            self.claims.lock().peer_lost(&name, now);
        }
        if self.membership.update_order(cluster.name(), &view) {
            let waiting = self.claims.lock().waiting();
            waiting.iter().for_each(|key| self.records.wake_group(key));
        }
        self.correct_clock(&view);
        self.membership.save_peers(&view);
        self.gate.wake_if_open();
    }

    /// Follows the median of the members' clocks.
    fn correct_clock(&self, view: &View) {
        // Keep the correction from before the restart until a peer's clock has been measured.
        if !view.members.iter().any(|member| member.clock_offset.is_some()) {
            return;
        }
        let (wanted, current) = (view.clock_correction(), self.correction.get());
        let wanted = if wanted.abs() < CLOCK_NOISE { TimeDelta::zero() } else { wanted };
        if wanted == current || ((wanted - current).abs() < CLOCK_NOISE && !wanted.is_zero()) {
            return;
        }
        tracing::warn!(
            component = "cluster",
            correction_ms = wanted.num_milliseconds(),
            "this node's clock differs from the cluster's median; using the median for deadlines"
        );
        self.correction.set(wanted);
    }
}
