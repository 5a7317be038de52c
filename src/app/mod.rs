//! Starts, connects and stops the parts of the server.
//!
//! [`run`] opens the data directory (`node`), loads the configuration and starts the dispatcher (`pipeline`), then
//! serves HTTP and handles reloads. Shutdown goes in reverse: stop accepting requests, finish notifications in flight,
//! write the state.

mod cluster_setup;
pub mod demo;
mod descriptors;
mod external_url;
mod maintenance;
mod node;
mod pipeline;
mod receiver_test;
mod reload;
mod signals;
mod state;
mod supervisor;

use std::{sync::Arc, time::Duration};

use tokio::{
    sync::{mpsc, watch},
    time::Instant,
};

use crate::{
    api::{Api, Handles, ReceiverTests},
    clock::{Clock, Correction, Time},
    cluster::ClusterError,
    config::ConfigError,
    coordination::Coordinator,
    decision_log::Reader,
    event_recorder::{Event, EventMetrics, Events},
    integrations::Pacers,
    metrics::{BuildInfo, Metrics, MetricsOptions},
    nflog,
    otlp::{self, TraceExport},
    random::Random,
    server_flags::Options,
    silence::{self, SilenceChange},
    storage::OpenError,
    trace::Tracer,
    ui::{Ui, UiParts},
    web::{self, ReloadFailed, ReloadRequest, Web},
};
use external_url::{ExternalUrlError, external_url};
use maintenance::Maintenance;
use node::Node;
use pipeline::Pipeline;
use receiver_test::Tester;
use reload::Reloader;
pub use reload::warn_of_routes;
use signals::{Signal, Signals};
use state::State;
use supervisor::Supervisor;

/// The Alertmanager version that this one is a drop-in for, and the own version beside it: clients want a plain
/// semantic version of Alertmanager (docs/alertmanager/deployers.md).
pub const BUILD: BuildInfo = BuildInfo {
    version: "0.35.1",
    revision: concat!("carillon-", env!("CARILLON_VERSION")),
    branch: "carillon",
    build_user: "carillon",
    build_date: env!("CARILLON_BUILD_DATE"),
    go_version: "none (Rust)",
    goos: std::env::consts::OS,
    goarch: if cfg!(target_arch = "x86_64") {
        "amd64"
    } else if cfg!(target_arch = "aarch64") {
        "arm64"
    } else {
        std::env::consts::ARCH
    },
    tags: "unknown",
};

/// How long a single node waits for notifications in flight at shutdown. Short, because no node accepts alerts
/// meanwhile.
const DRAIN_ALONE: Duration = Duration::from_secs(5);
/// The same with peers, which accept alerts and would repeat an interrupted notification. Kubernetes kills after 30 s.
const DRAIN_AMONG_PEERS: Duration = Duration::from_secs(20);
/// How long shutdown waits for the event recorder's outputs.
const EVENTS_GRACE: Duration = Duration::from_secs(5);
/// How long shutdown waits for requests in flight.
const WEB_GRACE: Duration = Duration::from_secs(2);

/// Why the server does not start.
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
    Web(#[from] web::WebError),
    #[error("no thread for small files: {0}")]
    Thread(std::io::Error),
    #[error("signals cannot be received: {0}")]
    Signals(std::io::Error),
    #[error(transparent)]
    ClusterSetup(#[from] cluster_setup::SetupError),
    #[error("cluster: {0}")]
    Cluster(#[from] ClusterError),
}

/// The text of `--version`.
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

/// Runs the server until SIGTERM or SIGINT.
///
/// # Errors
/// Why it could not start.
pub async fn run(options: Options) -> Result<(), StartError> {
    tracing::info!(version = BUILD.version, branch = BUILD.branch, revision = BUILD.revision, "Starting Alertmanager");
    for feature in &options.features.enabled {
        tracing::warn!(feature, "experimental feature enabled");
    }
    let mut signals = Signals::new()?;
    let supervisor = Supervisor::from_environment();
    let open_files_max = descriptors::raise();
    let env = Env::new(options);

    let node = Node::open(&env)?;
    let telemetry = Telemetry::start(&env, &node);
    let web = Web::bind(web_options(&env.options, open_files_max)?).await?;
    let port = web.addresses().first().map_or(9093, std::net::SocketAddr::port);
    let external_url = external_url(env.options.web.external_url.as_deref(), port)?.text;
    let pipeline = Pipeline::start(&env, &node, &telemetry, &external_url).await?;

    let api = build_api(&env, &node, &telemetry, &pipeline, &external_url);
    let maintenance = Maintenance::start(&env.options, &node, &api);
    let ui = Ui::new(UiParts {
        api: Arc::clone(&api),
        random: env.random.clone(),
        external_url,
        flags: env.options.flags.clone(),
    });
    let (reload_sender, mut reload_requests) = mpsc::channel(16);
    let (stop, stopped) = watch::channel(false);
    let server = tokio::spawn(web.serve(api, ui, reload_sender, stopped, WEB_GRACE));
    supervisor.ready("Serving");

    reload_until_stopped(&pipeline.reloader, &supervisor, &mut signals, &mut reload_requests).await;

    tracing::info!("Received SIGTERM, exiting gracefully...");
    supervisor.stopping();
    let _ = stop.send(true);
    if let Err(error) = server.await {
        tracing::error!(err = %error, "the web server did not end cleanly");
    }
    pipeline.stop(&node, maintenance).await;
    node.decisions.close().await;
    telemetry.close().await;
    node.close().await;
    tracing::info!("See you next time!");
    Ok(())
}

/// What every step of the start needs.
struct Env {
    options: Options,
    /// In a cluster, corrected to what most nodes' clocks show.
    clock: Clock,
    system_clock: Clock,
    correction: Correction,
    random: Random,
    pacers: Pacers,
    metrics: Arc<Metrics>,
    started: Instant,
    started_at: Time,
}

impl Env {
    fn new(options: Options) -> Self {
        let (system_clock, correction) = (Clock::system(), Correction::default());
        let clock = match options.cluster {
            Some(_) => system_clock.clone().corrected(correction.clone()),
            None => system_clock.clone(),
        };
        let (started, started_at) = (clock.monotonic(), clock.now());
        let metrics = Metrics::new(metrics_options(&options), BUILD, &clock);
        metrics.start_integrations(crate::integrations::NAMES);
        metrics.alerts_per_alert_limit.set(i64::try_from(options.per_alertname_limit).unwrap_or(i64::MAX));
        Env {
            options,
            clock,
            system_clock,
            correction,
            random: Random::system(),
            pacers: Pacers::default(),
            metrics,
            started,
            started_at,
        }
    }
}

/// The event recorder and tracing. Their outputs come from the configuration file.
struct Telemetry {
    events: Events,
    tracer: Tracer,
    traces: Arc<TraceExport>,
}

impl Telemetry {
    fn start(env: &Env, node: &Node) -> Self {
        let Env { options, clock, random, metrics, .. } = env;
        let events = recorder(options, clock, metrics, &node.state, node.coordinator.as_ref());
        let service = otlp::Service { version: BUILD.version, instance: &node.name };
        let tracer = Tracer::new(clock, random);
        let traces = Arc::new(TraceExport::new(&tracer, service, clock, random, metrics.registry()));
        Telemetry { events, tracer, traces }
    }

    fn record_startup(&self) {
        self.events.record(|| Event::Startup { version: BUILD.version, build_context: build_context() });
    }

    async fn close(self) {
        self.events.record(|| Event::Shutdown);
        self.events.close(EVENTS_GRACE).await;
        self.traces.close().await;
    }
}

fn build_api(env: &Env, node: &Node, telemetry: &Telemetry, pipeline: &Pipeline, external_url: &str) -> Arc<Api> {
    let (options, coordinator) = (&env.options, node.coordinator.as_ref());
    let api = Api::new(Handles {
        clock: env.clock.clone(),
        started_at: env.started_at,
        build: BUILD,
        mode: options.features.parse_mode(),
        metrics: Arc::clone(&env.metrics),
        config: pipeline.reloader.current(),
        alerts: Arc::clone(&node.state.alerts),
        silences: Arc::clone(&node.state.silences),
        dispatcher: pipeline.dispatcher.clone(),
        records: node.state.keeper.clone(),
        decisions: Reader::new(node.decisions.clone(), &node.name, coordinator.map(Coordinator::ask_peers)),
        events: telemetry.events.clone(),
        tracer: telemetry.tracer.clone(),
        cluster: cluster_setup::status(coordinator, options.cluster.as_ref()),
    });
    let tester = Tester {
        pacers: env.pacers.clone(),
        current: pipeline.reloader.current(),
        clock: env.clock.clone(),
        random: env.random.clone(),
        external_url: external_url.into(),
    };
    if let Some(coordinator) = coordinator {
        api.set_reachability_source(cluster_setup::reachability_source(coordinator));
    }
    api.enable_receiver_tests(ReceiverTests { open: options.web.enable_receiver_test, run: tester.into_handle() });
    api
}

/// Reloads the configuration on SIGHUP and on `POST /-/reload`. Returns on SIGTERM or SIGINT.
async fn reload_until_stopped(
    reloader: &Reloader,
    supervisor: &Supervisor,
    signals: &mut Signals,
    requests: &mut mpsc::Receiver<ReloadRequest>,
) {
    loop {
        let request = tokio::select! {
            Some(request) = requests.recv() => Some(request),
            signal = signals.next() => match signal {
                Signal::Reload => None,
                Signal::Stop => return,
            }
        };
        supervisor.reloading();
        let outcome = reloader.reload().await;
        supervisor.ready(serving(outcome.is_ok()));
        if let Some(request) = request {
            // The client may have disconnected.
            let _ = request.send(outcome.map_err(|error| ReloadFailed(error.to_string())));
        }
    }
}

/// How long shutdown waits for notifications in flight.
#[must_use]
pub fn drain_time(coordinator: Option<&Coordinator>) -> Duration {
    let has_peers =
        coordinator.and_then(Coordinator::view).is_some_and(|view| view.live().any(|member| !member.is_self));
    if has_peers { DRAIN_AMONG_PEERS } else { DRAIN_ALONE }
}

/// What the service manager shows after a reload.
fn serving(is_reloaded: bool) -> &'static str {
    if is_reloaded {
        "Serving"
    } else {
        "Serving with the old configuration: the new one could not be loaded, see the log"
    }
}

/// Starts the event recorder, if its feature is on, and subscribes it to changes of silences.
fn recorder(
    options: &Options,
    clock: &Clock,
    metrics: &Metrics,
    state: &State,
    coordinator: Option<&Coordinator>,
) -> Events {
    if !options.features.event_recorder {
        return Events::off();
    }
    let events = Events::start(&hostname(), clock, EventMetrics::new(metrics.registry()));
    if let Some(coordinator) = coordinator.cloned() {
        let position = move || coordinator.view().map_or(0, |view| u32::try_from(view.position()).unwrap_or(u32::MAX));
        events.set_position(Arc::new(position));
    }
    let recorder = events.clone();
    state.silences.set_watcher(Box::new(move |change, silence| {
        recorder.record(|| match change {
            SilenceChange::Created => Event::SilenceCreated(silence.clone()),
            SilenceChange::Updated => Event::SilenceUpdated(silence.clone()),
        });
    }));
    events
}

fn build_context() -> String {
    format!(
        "(go={}, platform={}/{}, user={}, date={}, tags={})",
        BUILD.go_version, BUILD.goos, BUILD.goarch, BUILD.build_user, BUILD.build_date, BUILD.tags
    )
}

fn web_options(options: &Options, open_files_max: Option<u64>) -> Result<web::WebOptions, ExternalUrlError> {
    let given = &options.web;
    // The prefix does not depend on the port, which is known only when the sockets are open.
    let route_prefix = external_url(given.external_url.as_deref(), 0)?.route_prefix(given.route_prefix.as_deref());
    Ok(web::WebOptions {
        listen_addresses: given.listen_addresses.clone(),
        systemd_socket: given.systemd_socket,
        config_file: given.config_file.clone(),
        route_prefix,
        cors_origin: given.cors_origin.clone(),
        get_concurrency: given.get_concurrency,
        timeout: Some(given.timeout).filter(|timeout| !timeout.is_zero()),
        open_files_max,
    })
}

fn metrics_options(options: &Options) -> MetricsOptions {
    MetricsOptions {
        receiver_name: options.features.receiver_name_in_metrics,
        group_key: options.features.group_key_in_metrics,
        alert_name: options.features.alert_names_in_metrics,
        cluster: options.cluster.is_some(),
    }
}

/// The machine's name; `localhost` where the system does not tell.
fn hostname() -> String {
    crate::host_port::hostname().unwrap_or_else(|| "localhost".to_owned())
}
