//! Opens this node's data directory and the state in it, and joins the cluster.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use super::{Env, Machine, StartError, State, cluster_setup, hostname};
use crate::{
    base::storage::{Background, Disk, SmallFiles, Store, WriterMode},
    cluster::{Cluster, ClusterConfig, ClusterMetrics, ClusterParts},
    config::server_flags::Options,
    history::decision_log::{Decisions, DecisionsConfig, Reader},
    pipeline::{
        coordination::{Coordinator, CoordinatorParts},
        intake::Intake,
    },
    state::outbox::Outbox,
};

/// The maximum number of changes that are queued for the peers. Further changes reach them with the next state
/// exchange.
const OUTBOX_MAX: usize = 200_000;
/// How long shutdown waits for pending writes of the cluster's files.
const FILES_GRACE: Duration = Duration::from_secs(2);

/// The parts of a node that do not depend on the configuration file.
pub struct Opened {
    /// The node's name in the cluster, or the host name if clustering is off.
    pub name: String,
    pub state: State,
    /// The node's link to the cluster, or `None` if clustering is off.
    pub coordinator: Option<Coordinator>,
    pub store: Store,
    pub(super) env: Env,
    pub(super) decisions: Decisions,
    /// Whether other nodes may have copies of this node's alerts: it is in a cluster, or its data directory once was.
    pub(super) has_copies: bool,
    member: Option<Member>,
}

/// The files and the identity that a node has only as a member of a cluster.
struct Member {
    files: Arc<dyn SmallFiles>,
    /// The background thread that writes `files`, or `None` if they are written directly.
    writer: Option<Arc<Background>>,
    identity: cluster_setup::Identity,
}

impl Member {
    fn open(env: &Env, store: &Store) -> Result<Option<Self>, StartError> {
        let Some(cluster) = &env.options.cluster else { return Ok(None) };

        let disk: Arc<dyn SmallFiles> = Arc::<dyn Disk>::clone(store.disk());
        let writer = match env.machine.writer {
            WriterMode::Thread => Some(Arc::new(Background::start(Arc::clone(&disk)).map_err(StartError::Thread)?)),
            WriterMode::Task => None,
        };
        let files = writer.clone().map_or(disk, |writer| writer as _);

        let identity = cluster_setup::Identity::of(cluster, &*files, &env.machine)?;
        Ok(Some(Member { files, writer, identity }))
    }
}

impl Opened {
    /// Opens and reads the data directory. Does not contact the peers yet. Must be called inside a tokio runtime.
    ///
    /// # Errors
    /// Fails if the data directory cannot be opened or read.
    pub fn new(options: Options, machine: Machine) -> Result<Self, StartError> {
        let env = Env::new(options, machine);
        let Env { options, machine, clock, metrics, .. } = &env;
        let store = match &machine.disk {
            Some(disk) => Store::on(Arc::clone(disk), Arc::clone(metrics), machine.writer)?,
            None => Store::open(&options.storage_path, Arc::clone(metrics))?,
        };

        let member = Member::open(&env, &store)?;
        let outbox = if member.is_some() { Outbox::bounded(OUTBOX_MAX) } else { Outbox::none() };
        let name = member.as_ref().map_or_else(hostname, |member| member.identity.name.clone());
        let state = State::open(&env, &name, &outbox, &store)?;

        let has_copies = member.is_some() || matches!(store.disk().read(cluster_setup::FILE), Ok(Some(_)));
        if member.is_none() && has_copies {
            state.alerts.set_may_be_copy();
            tracing::warn!(
                path = store.disk().path_of(cluster_setup::FILE),
                "clustering is off, but the data is that of a cluster's node, so stored alerts are not notified before the \
                 first post; if this is no copy and clustering stays off, delete this file"
            );
        }

        let limits = DecisionsConfig { bytes_max: options.decisions_bytes_max, age_max: options.decisions_age_max };
        let decisions = Decisions::open(limits, &name, store.disk(), clock, metrics, machine.writer);
        state.silences.set_recorder(decisions.silence_recorder());
        decisions.watch(&state.alerts);
        if options.shadow.is_some() {
            state.alerts.set_has_one_sender();
        }

        let coordinator = options.cluster.as_ref().map(|cluster| {
            Coordinator::new(CoordinatorParts {
                clock: clock.clone(),
                correction: env.correction.clone(),
                metrics: Arc::clone(metrics),
                replica: state.replica(),
                outbox,
                decisions: Reader::new(decisions.clone(), &name, None),
                peer_timeout: cluster.peer_timeout,
            })
        });

        Ok(Opened { name, state, coordinator, store, env, decisions, has_copies, member })
    }

    /// Builds the cluster's configuration, or returns `None` if clustering is off.
    fn cluster_config(&self) -> Result<Option<ClusterConfig>, StartError> {
        let Some(member) = &self.member else { return Ok(None) };
        let Some(cluster) = &self.env.options.cluster else { return Ok(None) };
        let web_file = self.env.options.web.config_file.clone();
        let config = cluster_setup::config(cluster, web_file, &member.identity, Arc::clone(&member.files))?;
        Ok(Some(ClusterConfig { memory: self.env.memory.plan, ..config }))
    }

    /// Does a dry run of [`Opened::join_cluster`], without listening. Returns the address that the node would
    /// advertise, or `None` if clustering is off.
    pub(super) async fn rehearse_joining(&self) -> Result<Option<SocketAddr>, StartError> {
        let Some(config) = self.cluster_config()? else { return Ok(None) };
        Ok(Some(Cluster::rehearse(&config, &*self.env.machine.network).await?))
    }

    /// Starts the cluster, and has the peers' alerts passed to `intake`. Does nothing if clustering is off.
    pub(super) async fn join_cluster(&self, intake: &Intake) -> Result<(), StartError> {
        let env = &self.env;
        let Some(config) = self.cluster_config()? else { return Ok(()) };
        let Some(coordinator) = &self.coordinator else { return Ok(()) };
        let Some(member) = &self.member else { return Ok(()) };

        let metrics = ClusterMetrics::new(env.metrics.registry());
        if config.tls.is_some() {
            metrics.register_tls(env.metrics.registry());
        }

        coordinator.remember_peers(Arc::clone(&member.files));
        let Machine { network, clock, random, .. } = env.machine.clone();
        let parts = ClusterParts { network, clock, random, metrics };
        coordinator.join(config, parts, intake).await?;
        Ok(())
    }

    /// Generates and saves another node name for the next start. Returns `false`, and does nothing, if clustering is
    /// off or the name comes from `--cluster.peer-name`.
    pub(super) fn rename(&self) -> bool {
        let Some(member) = &self.member else { return false };
        let is_generated = self.env.options.cluster.as_ref().is_some_and(|cluster| cluster.peer_name.is_none());
        if !is_generated {
            return false;
        }

        member.identity.rename(&*member.files, &self.env.machine);
        true
    }

    /// Finishes pending writes and closes the data directory.
    pub async fn close(&self) {
        if let Some(writer) = self.member.as_ref().and_then(|member| member.writer.clone()) {
            // The store is closed even if this fails.
            let _ = tokio::task::spawn_blocking(move || writer.finish(FILES_GRACE)).await;
        }

        if let Err(error) = self.store.close().await {
            tracing::error!(err = %error, "the store could not be closed cleanly");
        }
    }
}
