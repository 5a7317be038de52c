//! Starts, connects and stops the parts of the server.
//!
//! [`run`] opens the data directory ([`Opened`]), loads the configuration and starts to notify ([`Node`]), then serves
//! HTTP and handles reloads. Shutdown goes in reverse: stop accepting requests, finish the notifications in flight, and
//! write the state. [`rehearse`] is a dry run of the start, which neither listens nor writes. Tests and [`rehearsal`]
//! build the same [`Node`] with other dependencies ([`Machine`]).

mod auto_reload;
mod cluster_setup;
pub mod demo;
mod descriptors;
mod env;
mod external_url;
mod handover;
mod machine;
mod maintenance;
mod memory;
mod node;
mod opened;
mod receiver_test;
pub mod rehearsal;
mod reload;
mod reload_summary;
pub mod shadow;
mod signals;
mod state;
mod supervisor;
mod telemetry;

use std::{net::SocketAddr, sync::Arc, time::Duration};

use tokio::{
    runtime::Runtime,
    sync::{mpsc, watch},
};

use crate::{
    base::{
        metrics::BuildInfo,
        storage::{DryRunDisk, OpenError, WriterMode},
        tasks::{self, lasting},
    },
    cluster::ClusterError,
    config::{
        ConfigError,
        server_flags::{Features, Options},
    },
    state::{nflog, silence},
    web::{
        server::{self, ReloadFailed, ReloadRequest, Web},
        ui::{Ui, UiParts},
    },
};
use env::Env;
use external_url::{ExternalUrlError, external_url};
pub use machine::{Machine, Notifiers, PeerSource};
pub use node::Node;
pub use opened::Opened;
use shadow::{Shadow, ShadowError};
use signals::{Signal, Signals};
pub use state::State;
use supervisor::Supervisor;
use telemetry::Telemetry;

/// The build information that the server reports. `version` is the Alertmanager release that Carillon replaces, and
/// Carillon's own version is in `revision`. Clients expect a plain semantic version of Alertmanager in `version`
/// (tests/alertmanager/deployers.md).
pub const BUILD: BuildInfo = BuildInfo {
    version: "0.35.1",
    revision: concat!("carillon-", env!("CARILLON_VERSION")),
    branch: "carillon",
    build_user: "carillon",
    build_date: env!("CARILLON_BUILD_DATE"),
    go_version: "none (Rust)",
    goos: if cfg!(target_os = "macos") { "darwin" } else { std::env::consts::OS },
    goarch: if cfg!(target_arch = "x86_64") {
        "amd64"
    } else if cfg!(target_arch = "aarch64") {
        "arm64"
    } else {
        std::env::consts::ARCH
    },
    tags: "unknown",
};

/// How long shutdown waits for requests in flight.
const WEB_GRACE: Duration = Duration::from_secs(2);

/// Why the server does not start, or cannot go on.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error(transparent)]
    Store(#[from] OpenError),
    #[error("error loading silences: {0}")]
    Silences(#[from] silence::LoadError),
    #[error("error loading the notification log: {0}")]
    Nflog(#[from] nflog::LoadError),
    #[error("error loading configuration file: {0}")]
    Config(#[from] ConfigError),
    #[error("error loading configuration file: {0}")]
    Apply(#[from] reload::ApplyError),
    #[error(transparent)]
    ExternalUrl(#[from] ExternalUrlError),
    #[error(transparent)]
    Web(#[from] server::WebError),
    #[error("no thread for small files: {0}")]
    Thread(std::io::Error),
    #[error("signals cannot be received: {0}")]
    Signals(std::io::Error),
    #[error(transparent)]
    ClusterSetup(#[from] cluster_setup::SetupError),
    #[error(transparent)]
    Died(#[from] tasks::Death),
    #[error("cluster: {0}")]
    Cluster(#[from] ClusterError),
    #[error("--shadow.of: {0}")]
    Shadow(#[from] ShadowError),
}

/// Returns the text that `--version` prints.
#[must_use]
pub fn version_text() -> String {
    format!(
        "alertmanager, version {} (branch: {}, revision: {})\n  build user:       {}\n  build date:       {}\n  \
         go version:       {}\n  platform:         {}/{}\n  tags:             {}\n",
        BUILD.version,
        BUILD.branch,
        BUILD.revision,
        BUILD.build_user,
        BUILD.build_date,
        BUILD.go_version,
        BUILD.goos,
        BUILD.goarch,
        BUILD.tags
    )
}

/// Runs the server on `runtime` until SIGTERM or SIGINT.
///
/// It is not `async`, because a future is compiled again in each crate that polls it.
///
/// # Errors
/// Returns why the server could not start, or which of its vital tasks has died.
pub fn run(runtime: &Runtime, options: Options, machine: Machine) -> Result<(), StartError> {
    runtime.block_on(serve(options, machine))
}

async fn serve(mut options: Options, machine: Machine) -> Result<(), StartError> {
    log_start(&options);
    let mut signals = Signals::new()?;
    let supervisor = Supervisor::from_environment();

    let mut machine = Machine { open_files_max: descriptors::raise(), ..machine };
    let shadow = Shadow::prepare(&mut options, &mut machine).await?;
    let Prepared { node, web, external_url, api_location } = prepare(options, machine, false).await?;
    if let Some(shadow) = &shadow {
        shadow.check_addresses(&web.addresses())?;
    }

    let node = node.start().await?;
    let reader = shadow.map_or_else(|| handover::start(&node, api_location), |shadow| shadow.start(&node));

    let api = Arc::clone(&node.api);
    let env = &node.opened.env;
    let ui = Ui::new(UiParts {
        api: Arc::clone(&api),
        random: env.machine.random.clone(),
        external_url,
        flags: env.options.flags.clone(),
    });

    let (reload_sender, mut reload_requests) = mpsc::channel(16);
    let (stop, stopped) = watch::channel(false);
    let server = tokio::spawn(lasting("web server", web.serve(api, ui, reload_sender, stopped, WEB_GRACE)));
    let health = tokio::spawn(lasting("health", node.api.dispatcher.watch(env.machine.stall_limit)));
    supervisor.watch(node.api.dispatcher.clone());
    supervisor.ready("Serving");

    tokio::select! {
        () = reload_until_stopped(&node, &supervisor, &mut signals, &mut reload_requests) => health.abort(),
        // Exit at once, since a clean stop might wait for the dead task. The data directory survives this like a kill.
        death = tasks::death() => return Err(death.into()),
    }

    tracing::info!("Received SIGTERM, exiting gracefully...");
    supervisor.stopping();
    drop(reader);
    let _ = stop.send(true);
    if let Err(error) = server.await {
        tracing::error!(err = %error, "the web server did not end cleanly");
    }

    node.stop().await;
    tracing::info!("See you next time!");
    Ok(())
}

fn log_start(options: &Options) {
    tracing::info!(version = BUILD.version, branch = BUILD.branch, revision = BUILD.revision, "Starting Alertmanager");
    if options.ignores_peers {
        tracing::warn!("--cluster.peer has no effect: this node runs alone, because --cluster.listen-address is empty");
    }

    for flag in options.flags.iter().filter(|flag| flag.is_of_connect_api() && !flag.is_default) {
        tracing::warn!("--{} is without effect: there is no Connect API", flag.name);
    }
    for feature in &options.features.enabled {
        match Features::why_without_effect(feature) {
            Some(reason) => tracing::warn!(feature, reason, "feature is without effect"),
            None => tracing::warn!(feature, "experimental feature enabled"),
        }
    }
}

/// Reloads the configuration on SIGHUP, on `POST /-/reload` and by `--config.auto-reload`, until SIGTERM or SIGINT.
async fn reload_until_stopped(
    node: &Node,
    supervisor: &Supervisor,
    signals: &mut Signals,
    requests: &mut mpsc::Receiver<ReloadRequest>,
) {
    loop {
        let request = tokio::select! {
            Some(request) = requests.recv() => Some(request),
            () = node.files_changed() => None,
            signal = signals.next() => match signal {
                Signal::Reload => None,
                Signal::Stop => return,
            }
        };

        supervisor.reloading();
        let outcome = node.reload().await;
        supervisor.ready(serving(outcome.is_ok()));

        if let Some(request) = request {
            // The client may have disconnected.
            let _ = request.send(outcome.map_err(|error| ReloadFailed(error.to_string())));
        }
    }
}

/// Returns the status text for the service manager after a reload that succeeded or failed.
fn serving(is_reloaded: bool) -> &'static str {
    if is_reloaded {
        "Serving"
    } else {
        "Serving with the old configuration: the new one could not be loaded, see the log"
    }
}

/// The result of a dry run of the start: a node that has loaded everything, but will never serve or notify.
pub struct Rehearsal {
    pub node: Node,
    /// The address that the node would advertise to its peers, or `None` if clustering is off.
    pub advertised: Option<SocketAddr>,
}

/// Does a dry run of the start: follows the steps of [`run`], but opens no port, changes no file, and contacts no peer
/// or receiver.
///
/// # Errors
/// Returns why the server would not start. A port or a data directory that is already in use is not detected.
pub async fn rehearse(options: Options) -> Result<Rehearsal, StartError> {
    let disk = Arc::new(DryRunDisk::new(&options.storage_path)?);
    let machine = Machine { disk: Some(disk), writer: WriterMode::Task, ..Machine::system() };
    let Prepared { node, .. } = prepare(options, machine, true).await?;
    let advertised = node.opened.rehearse_joining().await?;
    Ok(Rehearsal { node, advertised })
}

struct Prepared {
    node: Node,
    web: Web,
    external_url: String,
    api_location: handover::ApiLocation,
}

/// Does the steps of the start that precede joining the cluster: opens the data directory, binds the web server's
/// sockets, and loads the configuration.
async fn prepare(options: Options, machine: Machine, is_rehearsal: bool) -> Result<Prepared, StartError> {
    let opened = Opened::new(options, Machine { memory: memory::available("/".as_ref()), ..machine })?;
    let Env { options, machine, memory, .. } = &opened.env;
    let budget = if memory.plan.alerts == usize::MAX { 0 } else { memory.plan.alerts };
    tracing::info!(bytes = budget, "memory for alerts (--alerts.max-memory)");

    let web_options = web_options(options, machine.open_files_max, is_rehearsal)?;
    let route_prefix = web_options.route_prefix.clone();
    let web = Web::bind(web_options).await?;

    let port = web.addresses().first().map_or(9093, SocketAddr::port);
    let external_url = external_url(options.web.external_url.as_deref(), port)?.text;
    let api_location = handover::ApiLocation { port, route_prefix };
    Ok(Prepared { node: Node::new(opened, &external_url)?, web, external_url, api_location })
}

fn web_options(
    options: &Options,
    open_files_max: Option<u64>,
    is_rehearsal: bool,
) -> Result<server::WebOptions, ExternalUrlError> {
    let given = &options.web;
    // The prefix does not depend on the port, which is known only when the sockets are open.
    let route_prefix = external_url(given.external_url.as_deref(), 0)?.route_prefix(given.route_prefix.as_deref());

    Ok(server::WebOptions {
        listen_addresses: given.listen_addresses.clone(),
        systemd_socket: given.systemd_socket,
        config_file: given.config_file.clone(),
        route_prefix,
        cors_origin: given.cors_origin.clone(),
        access: given.access.clone(),
        get_concurrency: given.get_concurrency,
        timeout: if given.timeout.is_zero() { None } else { Some(given.timeout) },
        open_files_max,
        is_rehearsal,
    })
}

/// Returns the machine's host name, or `localhost` if the system does not provide one.
fn hostname() -> String {
    crate::base::host_port::hostname().unwrap_or_else(|| "localhost".to_owned())
}
