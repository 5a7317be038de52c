//! One flush of a group. It waits until the cluster has settled, drops the muted alerts, waits for the members before
//! this one, and then notifies all integrations of the receiver side by side.

use std::{collections::BTreeSet, ops::Range, sync::Arc};

use futures_util::future::join_all;
use tokio::time::sleep;

use super::{
    Alert, Alertmanager,
    Difference::{EndsPassSilences, NewAlertWhileMuted},
    State,
    differences::Notified,
    groups::GroupId,
};
use crate::{
    process::Wall,
    receiver::duration,
    routing::{Config, Route},
};

pub struct Flush<'a> {
    pub config: &'a Arc<Config>,
    pub route: &'a Route,
    pub id: &'a GroupId,
    pub at: Wall,
    /// When the group's timer last fired: `at`, but for the extra flush of a reload that keeps the timer.
    pub tick: Wall,
}

/// Alerts, with whether each fires.
pub type Batch = Vec<(Alert, bool)>;

/// One integration of one group.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct Destination {
    pub group: GroupId,
    index: usize,
}

impl Flush<'_> {
    /// The indices of the receiver's integrations.
    pub(super) fn integrations(&self) -> Range<usize> {
        0..self.config.receivers[&self.route.receiver].len()
    }

    pub(super) fn sends_resolved(&self, index: usize) -> bool {
        self.config.receivers[&self.route.receiver][index].send_resolved
    }

    pub(super) fn destination(&self, index: usize) -> Destination {
        Destination { group: self.id.clone(), index }
    }
}

impl State {
    pub(super) fn notified_mut(&mut self, flush: &Flush<'_>, index: usize) -> &mut Notified {
        self.notified.entry(flush.destination(index)).or_default()
    }
}

impl Alertmanager {
    /// Returns whether all integrations succeeded.
    pub(super) async fn flush(&self, flush: &Flush<'_>, batch: &Batch) -> bool {
        drop(self.is_settled.subscribe().wait_for(|is_settled| *is_settled).await);

        let unmuted = self.unmuted(flush, batch.clone());
        let muted = &hashes_of(batch) - &hashes_of(&unmuted);
        if unmuted.is_empty() || flush.integrations().is_empty() {
            for index in flush.integrations() {
                self.state.lock().notified_mut(flush, index).undelivered.clear();
            }
            return true;
        }

        sleep(duration(self.wait())).await;

        let integrations = flush.integrations().map(|index| self.flush_integration(flush, index, &unmuted, &muted));
        let are_done = join_all(integrations).await;
        !are_done.contains(&false)
    }

    async fn flush_integration(&self, flush: &Flush<'_>, index: usize, batch: &Batch, muted: &BTreeSet<u64>) -> bool {
        let is_done = self.notify(flush, index, batch, muted).await;

        let state = &mut *self.state.lock();
        let group = state.groups.get_mut(flush.id).expect("its task ends with it");
        group.is_done_for_some |= is_done;
        state.notified_mut(flush, index).undelivered.clear();
        is_done
    }

    /// The alerts that no time interval, inhibition or silence mutes.
    pub(super) fn unmuted(&self, flush: &Flush<'_>, mut batch: Batch) -> Batch {
        if flush.route.is_muted(flush.at) {
            return Batch::new();
        }

        let state = self.state.lock();
        let now = self.now();
        if self.differences.has(NewAlertWhileMuted) && flush.route.is_muted(now) {
            batch.retain(|(alert, _)| alert.came_at <= flush.at);
        }

        batch.retain(|(alert, _)| !state.alerts.inhibit(&alert.labels, &flush.config.inhibit, now));
        batch.retain(|(alert, fires)| {
            let passes_silences = self.differences.has(EndsPassSilences) && !fires && alert.is_surely_over(now);
            passes_silences || !state.records.is_silenced(&alert.labels, now)
        });
        batch
    }
}

fn hashes_of(batch: &Batch) -> BTreeSet<u64> {
    batch.iter().map(|(alert, _)| alert.hash).collect()
}
