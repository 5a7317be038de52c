//! This node's data directory, the state in it, and its membership in the cluster.

use std::{sync::Arc, time::Duration};

use super::{Env, StartError, State, cluster_setup, hostname};
use crate::{
    cluster::{ClusterMetrics, ClusterParts, network},
    coordination::{Coordinator, CoordinatorParts, recall_correction},
    decision_log::{Decisions, Reader},
    dispatch::Dispatcher,
    notify::Peer,
    outbox::Outbox,
    replication::Pauses,
    storage::{Background, Disk, Store, WriterMode},
};

/// Changes queued for the peers. Any beyond this reach them with the next state exchange.
const OUTBOX_MAX: usize = 200_000;
/// How long shutdown waits for pending writes of the cluster's files.
const FILES_GRACE: Duration = Duration::from_secs(2);

/// The parts that do not depend on the configuration file.
pub(super) struct Node {
    /// The name in the cluster, or else the host name.
    pub name: String,
    pub state: State,
    pub decisions: Decisions,
    pub pauses: Pauses,
    /// `None` when clustering is off.
    pub coordinator: Option<Coordinator>,
    member: Option<Member>,
    store: Store,
}

/// What a member of a cluster keeps on disk.
struct Member {
    files: Arc<Background>,
    identity: cluster_setup::Identity,
}

impl Member {
    fn open(env: &Env, store: &Store) -> Result<Option<Self>, StartError> {
        let Some(cluster) = &env.options.cluster else { return Ok(None) };
        let files = Arc::new(Background::start(Arc::<dyn Disk>::clone(store.disk())).map_err(StartError::Thread)?);
        recall_correction(&env.correction, Arc::<Background>::clone(&files));
        let identity = cluster_setup::Identity::of(cluster, &*files, &env.random)?;
        Ok(Some(Member { files, identity }))
    }
}

impl Node {
    /// Opens and reads the data directory. Does not contact the peers yet.
    pub fn open(env: &Env) -> Result<Self, StartError> {
        let Env { options, clock, metrics, .. } = env;
        let store = Store::open(&options.storage_path, Arc::clone(metrics))?;
        let member = Member::open(env, &store)?;
        let outbox = if member.is_some() { Outbox::bounded(OUTBOX_MAX) } else { Outbox::none() };
        let name = member.as_ref().map_or_else(hostname, |member| member.identity.name.clone());
        let (state, grace_periods) = State::open(env, &name, &outbox, &store)?;
        let decisions = Decisions::open(options.decisions, &name, store.disk(), clock, metrics, WriterMode::Thread);
        let pauses = Pauses::new(clock, &state.alerts, &state.nflog, &state.keeper);
        let coordinator = options.cluster.as_ref().map(|cluster| {
            Coordinator::new(CoordinatorParts {
                clock: clock.clone(),
                correction: env.correction.clone(),
                metrics: Arc::clone(metrics),
                replica: cluster_setup::replica(&state),
                outbox,
                grace_periods,
                pauses: pauses.clone(),
                decisions: Reader::new(decisions.clone(), &name, None),
                peer_timeout: cluster.peer_timeout,
            })
        });
        Ok(Node { name, state, decisions, pauses, coordinator, member, store })
    }

    pub fn peer(&self) -> Peer {
        self.coordinator.as_ref().map_or_else(Peer::alone, Coordinator::peer)
    }

    /// Does nothing when clustering is off.
    pub async fn join_cluster(&self, env: &Env, dispatcher: &Dispatcher) -> Result<(), StartError> {
        let (Some(coordinator), Some(member), Some(cluster)) = (&self.coordinator, &self.member, &env.options.cluster)
        else {
            return Ok(());
        };
        let config = cluster_setup::config(cluster, &member.identity, Arc::<Background>::clone(&member.files))?;
        let metrics = ClusterMetrics::new(env.metrics.registry());
        if config.tls.is_some() {
            metrics.show_tls(env.metrics.registry());
        }
        coordinator.remember_peers(Arc::<Background>::clone(&member.files));
        let network = Arc::new(network::System);
        let parts = ClusterParts { network, clock: env.system_clock.clone(), random: env.random.clone(), metrics };
        coordinator.join(config, parts, dispatcher).await?;
        Ok(())
    }

    /// Finishes pending writes and closes the data directory.
    pub async fn close(self) {
        if let Some(Member { files, .. }) = self.member {
            // The store is closed even if this fails.
            let _ = tokio::task::spawn_blocking(move || files.finish(FILES_GRACE)).await;
        }
        if let Err(error) = self.store.close().await {
            tracing::error!(err = %error, "the store could not be closed cleanly; what was acknowledged is on disk");
        }
    }
}
