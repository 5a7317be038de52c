//! Blocks notifications until the node has *settled*, which means that it has exchanged state with its peers. The gate
//! closes again after the process was paused.
//!
//! It also says until when a node that started without any state keeps searching for peers that have some.

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use tokio::{sync::Notify, time::Instant};

use super::membership::Membership;
use crate::{
    base::{clock::Clock, durations::AFTER_PAUSE, pauses::Pauses},
    cluster::ClusterConfig,
    state::replication::Replica,
};

/// How often a task that waits for permission to start notifying checks whether the node has exchanged state with its
/// peers. It has to poll, because a wake-up can fall between its check and its wait.
const POLL: Duration = Duration::from_millis(250);
/// The number of gossip intervals for which a node without `--cluster.peer` waits for other nodes to dial it.
/// `SEED_WAIT_MAX` caps that wait.
const SEED_INTERVALS: u32 = 10;
const SEED_WAIT_MAX: Duration = Duration::from_secs(3);

pub(super) struct Gate {
    clock: Clock,
    membership: Arc<Membership>,
    pauses: Pauses,
    closed_until: OnceLock<Instant>,
    began_empty: OnceLock<bool>,
    opened: Notify,
}

impl Gate {
    pub fn new(clock: Clock, membership: Arc<Membership>, pauses: Pauses) -> Self {
        Gate {
            clock,
            membership,
            pauses,
            closed_until: OnceLock::new(),
            began_empty: OnceLock::new(),
            opened: Notify::new(),
        }
    }

    pub fn on_join(&self, config: &ClusterConfig, replica: &Replica) {
        // Only the first start on a data directory counts, or a node in a crash loop would never notify.
        let is_first_start = config.generation == 0;
        self.began_empty
            .get_or_init(|| is_first_start && replica.nflog.is_empty() && replica.silences.all().is_empty());

        if config.peers.is_empty() {
            let wait = (config.gossip_interval * SEED_INTERVALS).min(SEED_WAIT_MAX).min(config.settle_timeout);
            self.closed_until.get_or_init(|| self.clock.monotonic() + wait);
        }
    }

    pub fn is_open(&self) -> bool {
        let closed_until = self.pauses.woke_at().map(|at| at + AFTER_PAUSE).max(self.closed_until.get().copied());
        let is_settled = self.membership.view().is_some_and(|view| view.settled);
        is_settled && closed_until <= Some(self.clock.monotonic())
    }

    /// Returns the time until which this node keeps searching for peers after it started with no saved state. Stale DNS
    /// answers may hide peers at first. Returns `None` if the node started with state, has run on this data directory
    /// before, or is not searching.
    pub fn search_until(&self) -> Option<Instant> {
        if self.began_empty.get() == Some(&true) { self.membership.view()?.search_until } else { None }
    }

    pub async fn opened(&self) {
        while !self.is_open() {
            let _ = tokio::time::timeout(POLL, self.opened.notified()).await;
        }
    }

    pub fn wake_if_open(&self) {
        if self.is_open() {
            self.opened.notify_waiters();
        }
    }
}
