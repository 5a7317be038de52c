//! Connects the cluster, which only moves bytes, with a node's state and notification pipeline, which know nothing of
//! the network.
//!
//! Before a node notifies, it sends its peers a *question*, which asks for their consent and for any state that it
//! lacks. A *claim* is a node's statement that it is asking or sending for one group and integration. A node has
//! *settled* when it has exchanged state with its peers since its start or its last pause. A *record* is an encoded
//! silence, log entry or alert.
//!
//! This file builds the parts and starts their tasks. A part uses only parts above it:
//!
//! | part | job |
//! |---|---|
//! | `membership` | the cluster handle, the order of the nodes, missing peers |
//! | `gate` | whether this node may notify yet |
//! | `publish` | sends local changes |
//! | `claims` | drives the claim protocol |
//! | `mismatched_peers` | tracks peers with another configuration |
//! | `records` | merges peers' records and finds those that peers lack; the cluster's `State` |
//! | `alertmanagers` | waits for Alertmanagers in the cluster, and reads their state |
//! | `asking` | the question before each notification (docs/developing/notifying.md) |
//! | `expiring`, `reachability`, `decision_queries` | the other requests to peers |
//! | `ration` | limits the alerts in answers during an alert storm |
//! | `answering` | answers all requests; the cluster's `Handler` |
//! | `monitor` | reacts to changes of membership, renews claims and corrects the clock |
//! | `peer` | the pipeline's interface to all this |
//!
//! The parts that the pipeline calls are built in [`Coordinator::new`]. The parts that call the pipeline are built in
//! [`Coordinator::join`], when the pipeline exists.

mod alertmanagers;
mod answering;
mod asking;
mod claims;
mod decision_queries;
mod expiring;
mod gate;
mod membership;
mod message;
mod mismatched_peers;
mod monitor;
mod peer;
mod publish;
mod ration;
mod reachability;
mod records;
mod restart_state;

#[cfg(test)]
mod tests;

use std::{net::SocketAddr, sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::task::JoinHandle;

use self::{
    alertmanagers::Alertmanagers,
    answering::Answerer,
    asking::{Asker, Questions},
    claims::ClaimDriver,
    gate::Gate,
    membership::Membership,
    mismatched_peers::MismatchedPeers,
    monitor::Monitor,
    peer::ClusterPeer,
    publish::Publisher,
    records::{JoinedRecords, Records},
    restart_state::SavedPeers,
};
use crate::{
    base::{
        clock::{Clock, Correction},
        metrics::Metrics,
        storage::SmallFiles,
        tasks::lasting,
    },
    cluster::{Cluster, ClusterConfig, ClusterError, ClusterParts, View},
    history::decision_log::{AskPeers, Reader},
    pipeline::{intake::Intake, notify::Peer},
    state::{outbox::Outbox, replication::Replica},
};

pub use self::{
    reachability::{Reachability, SeenMember},
    restart_state::load_addresses,
};

/// The dependencies of a [`Coordinator`].
pub struct CoordinatorParts {
    /// The clock that the whole node uses. Its time already includes the field `correction`, an offset that brings it
    /// in line with most peers' clocks.
    pub clock: Clock,
    pub correction: Correction,
    pub metrics: Arc<Metrics>,
    pub replica: Replica,
    /// The queue of local changes to silences, the notification log and alerts that have to be sent to the peers.
    pub outbox: Outbox,
    /// Read access to the decision log, which records why notifications were or were not sent. It serves the peers'
    /// queries.
    pub decisions: Reader,
    /// The value of `--cluster.peer-timeout`.
    pub peer_timeout: Duration,
}

/// Connects this node's state and notification pipeline to the cluster. Clones share the same state.
#[derive(Clone)]
pub struct Coordinator {
    clock: Clock,
    membership: Arc<Membership>,
    gate: Arc<Gate>,
    publisher: Arc<Publisher>,
    claims: Arc<ClaimDriver>,
    alertmanagers: Arc<Alertmanagers>,
    questions: Arc<Questions>,
    records: JoinedRecords,
    replica: Arc<Replica>,
    mismatched: Arc<MismatchedPeers>,
    correction: Correction,
    decisions: Reader,
    tasks: Arc<Mutex<Vec<JoinHandle<()>>>>,
}

impl Coordinator {
    /// Creates the coordinator. No task runs until [`Coordinator::join`].
    #[must_use]
    pub fn new(parts: CoordinatorParts) -> Self {
        let clock = parts.clock;
        let membership = Arc::new(Membership::new(parts.peer_timeout));
        let gate = Arc::new(Gate::new(clock.clone(), membership.clone(), parts.replica.alerts.pauses().clone()));
        let replica = Arc::new(parts.replica);
        let mismatched = Arc::new(MismatchedPeers::new(clock.clone(), parts.metrics.clone()));
        let publisher = Arc::new(Publisher::new(
            clock.clone(),
            parts.metrics.clone(),
            parts.outbox,
            replica.clone(),
            membership.clone(),
        ));

        Coordinator {
            claims: Arc::new(ClaimDriver::new(clock.clone(), membership.clone(), &replica, &parts.metrics)),
            alertmanagers: Arc::new(Alertmanagers::new(membership.clone(), replica.nflog.clone())),
            questions: Arc::default(),
            records: JoinedRecords::default(),
            correction: parts.correction,
            decisions: parts.decisions,
            tasks: Arc::default(),
            clock,
            membership,
            gate,
            publisher,
            replica,
            mismatched,
        }
    }

    /// Loads the peers known before the restart, and saves them from now on. Call before [`Coordinator::join`].
    pub fn remember_peers(&self, disk: Arc<dyn SmallFiles>) {
        self.membership.set_saved_peers(SavedPeers::load(disk, self.clock.monotonic()));
    }

    /// Returns the handle through which the notification pipeline uses the cluster.
    #[must_use]
    pub fn peer(&self) -> Peer {
        let Coordinator { clock, membership, claims, gate, alertmanagers, questions, records, .. } = self.clone();
        let config_hash = self.replica.config_hash.clone();
        Peer::among(Arc::new(ClusterPeer {
            clock,
            membership,
            claims,
            gate,
            alertmanagers,
            questions,
            config_hash,
            records,
        }))
    }

    /// Joins the cluster and starts the coordinator's tasks. Peers' alerts reach the dispatcher from now on, even if it
    /// has not been started yet.
    ///
    /// # Errors
    /// Fails if [`Cluster::start`] fails.
    pub async fn join(&self, config: ClusterConfig, parts: ClusterParts, intake: &Intake) -> Result<(), ClusterError> {
        let Coordinator { clock, publisher, claims, replica, mismatched, .. } = self.clone();
        let records = Arc::new(Records { clock, replica, mismatched, claims, publisher, intake: intake.clone() });
        self.records.get_or_init(|| Arc::downgrade(&records));

        let Coordinator { clock, decisions, membership, claims, alertmanagers, .. } = self.clone();
        let answerer = Answerer {
            clock,
            decisions,
            membership,
            claims,
            alertmanagers,
            records: records.clone(),
            ration: Arc::default(),
        };

        let Coordinator { clock, membership, claims, alertmanagers, questions, .. } = self.clone();
        let asker = Arc::new(Asker { clock, membership, claims, alertmanagers, questions, records: records.clone() });

        let Coordinator { clock, correction, membership, claims, gate, decisions, .. } = self.clone();
        let monitor = Arc::new(Monitor {
            clock,
            correction,
            membership,
            claims,
            gate,
            decisions,
            records: records.clone(),
            clock_is_disputed: false.into(),
        });

        self.gate.on_join(&config, &self.replica);
        let cluster = Cluster::start(config, parts, records.clone(), Arc::new(answerer)).await?;
        self.membership.set_cluster(Some(cluster));
        monitor.apply_view();

        *self.tasks.lock() = vec![
            tokio::spawn(lasting("members", monitor.clone().watch_members())),
            tokio::spawn(lasting("cluster ticks", monitor.run_ticks())),
            tokio::spawn(lasting("claims", self.claims.clone().run())),
            tokio::spawn(lasting("questions", asker.run())),
            tokio::spawn(lasting("deltas", self.publisher.clone().run())),
            tokio::spawn(lasting(
                "expiring alerts",
                expiring::run(self.clock.clone(), self.membership.clone(), records),
            )),
        ];
        Ok(())
    }

    /// The cluster as this node sees it; `None` before [`Coordinator::join`].
    #[must_use]
    pub fn view(&self) -> Option<Arc<View>> {
        self.membership.view()
    }

    /// This node's name and address; `None` before [`Coordinator::join`].
    #[must_use]
    pub fn own(&self) -> Option<(String, SocketAddr)> {
        self.membership.cluster().map(|cluster| (cluster.name().to_owned(), cluster.address()))
    }

    /// Counts of rejected packets and streams, by reason.
    #[must_use]
    pub fn rejected_traffic(&self) -> Vec<(&'static str, u64)> {
        self.membership.cluster().map_or_else(Vec::new, |cluster| cluster.rejected_traffic().into())
    }

    /// Returns the names of the peers whose alerts this node has recently ignored, because their configuration differs.
    #[must_use]
    pub fn mismatched_peers(&self) -> Vec<String> {
        self.mismatched.peers()
    }

    /// Whether this node has exchanged state with its peers since its start or its last pause, and so may notify.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        self.gate.is_open()
    }

    /// Asks every known node which peers it reaches. Returns one report for each node, including this one, sorted by
    /// name. Takes at most a second.
    pub async fn reachability(&self) -> Vec<Reachability> {
        reachability::collect(&self.membership, &self.replica.config_hash).await
    }

    /// Returns a callback that sends a query to the peers' decision logs, which record why notifications were or were
    /// not sent.
    #[must_use]
    pub fn ask_peers(&self) -> AskPeers {
        decision_queries::ask_peers(self.membership.clone())
    }

    /// Sends pending changes and leaves the cluster. Call after the dispatcher has stopped.
    pub async fn leave(&self) {
        self.publisher.publish_before_leaving();
        self.claims.flush();

        if let Some(cluster) = self.membership.cluster() {
            cluster.leave().await;
        }
        self.stop();
    }

    /// Stops without informing the peers.
    pub fn stop(&self) {
        for task in self.tasks.lock().drain(..) {
            task.abort();
        }
        self.membership.set_cluster(None);
    }

    /// Pauses the cluster's task, as SIGSTOP would. For simulations.
    #[doc(hidden)]
    pub fn stall(&self, time: Duration) {
        if let Some(cluster) = self.membership.cluster() {
            cluster.stall(time);
        }
    }
}
