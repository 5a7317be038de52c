//! The dependencies that are injected into a node: clock, random numbers, disk, network, configuration file and
//! notifiers. The server uses the real ones, and tests and the simulation replace some of them.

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

/// A callback that loads `--config.file`, at the start and at each reload.
pub type ConfigSource = Arc<dyn Fn(&Path, &LoadOptions) -> Result<Loaded, ConfigError> + Send + Sync>;

/// A callback that builds the notifier for one integration of the named receiver.
pub type Notifiers =
    Arc<dyn Fn(&str, &IntegrationConfig, &BuildContext) -> Result<Arc<dyn Notifier>, BuildError> + Send + Sync>;

/// A callback that builds the pipeline's interface to the peers. Tests wrap it to disable one mechanism at a time.
pub type PeerSource = Arc<dyn Fn(Option<&Coordinator>) -> Peer + Send + Sync>;

#[derive(Clone)]
pub struct Machine {
    pub clock: Clock,
    /// Whether the node, when it is in a cluster, adjusts its clock to the time that most of its peers show.
    pub corrects_clock: bool,
    pub random: Random,
    pub tracer: Tracer,
    /// The disk for the node's data. `None` means the directory `--storage.path`.
    pub disk: Option<Arc<dyn Disk>>,
    /// Whether files are written on a separate thread. With [`WriterMode::Task`] nothing waits for another thread, so
    /// that a run in virtual time is reproducible.
    pub writer: WriterMode,
    pub network: Arc<dyn Network>,
    /// The maximum number of open file descriptors, or `None` if there is no limit.
    pub open_files_max: Option<u64>,
    /// The bytes of memory that the process may use, or `None` if that is not known.
    pub memory: Option<u64>,
    /// How long one flush or reload may block all others before the node reports itself as unhealthy.
    pub stall_limit: Duration,
    pub config: ConfigSource,
    pub notifiers: Notifiers,
    pub peer: PeerSource,
}

impl Machine {
    /// Returns the real dependencies: the system's clock, random numbers, files and network.
    #[must_use]
    pub fn system() -> Self {
        Machine::with(Clock::system(), Random::system())
    }

    /// Returns dependencies for a node with an in-memory disk and seeded random numbers. The callback `config` supplies
    /// the text of the configuration file.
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
