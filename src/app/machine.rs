//! What a node takes from the world around it. The server has the system's; tests and the simulation replace parts.

use std::{path::Path, sync::Arc, time::Duration};

use crate::{
    base::{
        clock::Clock,
        random::Random,
        storage::{Disk, MemoryDisk, WriterMode},
    },
    cluster::{Network, network},
    config::{self, ConfigError, LoadOptions, Loaded},
    integrations::{self, BuildContext, BuildError, IntegrationConfig, Notifier},
    net::trace::Tracer,
    pipeline::{coordination::Coordinator, notify::Peer},
};

/// Reads `--config.file`, at the start and at each reload.
pub type ConfigSource = Arc<dyn Fn(&Path, &LoadOptions) -> Result<Loaded, ConfigError> + Send + Sync>;

/// Builds one integration of the named receiver.
pub type Notifiers =
    Arc<dyn Fn(&str, &IntegrationConfig, &BuildContext) -> Result<Arc<dyn Notifier>, BuildError> + Send + Sync>;

/// Gives the pipeline its view of the peers. Tests wrap it to break one mechanism.
pub type PeerSource = Arc<dyn Fn(Option<&Coordinator>) -> Peer + Send + Sync>;

#[derive(Clone)]
pub struct Machine {
    pub clock: Clock,
    /// Whether a member of a cluster corrects `clock` by its peers' clocks.
    pub corrects_clock: bool,
    pub random: Random,
    pub tracer: Tracer,
    /// `None`: the directory `--storage.path`.
    pub disk: Option<Arc<dyn Disk>>,
    /// With [`WriterMode::Task`] nothing waits for another thread, so that a run in virtual time replays.
    pub writer: WriterMode,
    pub network: Arc<dyn Network>,
    /// The limit of file descriptors; `None`: there is none.
    pub open_files_max: Option<u64>,
    /// The bytes that the process may use; `None`: not known.
    pub memory: Option<u64>,
    /// The node is unhealthy when one flush or reload has blocked all others for so long.
    pub stall_limit: Duration,
    pub config: ConfigSource,
    pub notifiers: Notifiers,
    pub peer: PeerSource,
}

impl Machine {
    /// The machine that this process runs on.
    #[must_use]
    pub fn system() -> Self {
        Machine::with(Clock::system(), Random::system())
    }

    /// A machine whose disk is in memory. `config` returns the text of the configuration file.
    #[must_use]
    pub fn in_memory(
        clock: Clock,
        seed: u64,
        disk: MemoryDisk,
        config: impl Fn() -> String + Send + Sync + 'static,
    ) -> Self {
        Machine {
            disk: Some(Arc::new(disk)),
            writer: WriterMode::Task,
            config: Arc::new(move |_, options| config::parse(&config(), Path::new("/"), options)),
            ..Machine::with(clock, Random::seeded(seed))
        }
    }

    fn with(clock: Clock, random: Random) -> Self {
        Machine {
            tracer: Tracer::new(&clock, &random),
            clock,
            corrects_clock: true,
            random,
            disk: None,
            writer: WriterMode::Thread,
            network: Arc::new(network::System),
            open_files_max: None,
            memory: None,
            stall_limit: Duration::from_secs(120),
            config: Arc::new(config::load),
            notifiers: Arc::new(|_, config, context| integrations::build(config, context).map(Arc::from)),
            peer: Arc::new(|coordinator| coordinator.map_or_else(Peer::alone, Coordinator::peer)),
        }
    }
}
