//! One node: the whole server except for its HTTP sockets and signal handling. The program, the simulation and the
//! tests all build their nodes here.
//!
//! The node's futures are boxed, because each test program would otherwise compile them again.

use std::{pin::pin, sync::Arc, time::Duration};

use futures_util::future::BoxFuture;

use super::{
    BUILD, Env, Machine, Opened, StartError, State, Telemetry, cluster_setup,
    maintenance::Maintenance,
    receiver_test::Tester,
    reload::{Planner, ReloadError, Reloader},
    shadow,
};
use crate::{
    base::{
        clock::Clock,
        logging,
        metrics::{Metrics, ScrapeHook},
    },
    cluster::ClusterError,
    config::server_flags::Options,
    history::decision_log::{ReadLimiter, Reader},
    pipeline::{
        coordination::Coordinator,
        dispatch::{Dispatcher, DispatcherParts},
        intake::Intake,
        notify::Peer,
    },
    web::api::{Api, Handles, ReceiverTests},
};

/// How long a node without peers waits at shutdown for notifications in flight. It is short, because no node accepts
/// alerts meanwhile.
const DRAIN_ALONE: Duration = Duration::from_secs(5);
/// How long a node with live peers waits at shutdown for notifications in flight. The peers accept alerts meanwhile,
/// and would send an interrupted notification again. Kubernetes kills the process after 30 s.
const DRAIN_AMONG_PEERS: Duration = Duration::from_secs(20);

/// How long to wait after dropping the cluster, so that its tasks end and its port is free again.
const SOCKETS_CLOSE: Duration = Duration::from_millis(200);

/// The connected parts of one server: state, dispatcher, API and periodic tasks.
///
/// A dropped node is freed once its tasks have ended, by [`Node::stop`] or with their runtime. This requires that there
/// are no reference cycles: no callback may own a part that owns the callback.
pub struct Node {
    pub opened: Opened,
    pub api: Arc<Api>,
    telemetry: Telemetry,
    reloader: Reloader,
    maintenance: Maintenance,
    external_url: String,
    _scrape_hook: ScrapeHook,
}

impl Node {
    /// Opens the data directory with [`Opened::new`], and builds the node with [`Node::new`].
    ///
    /// # Errors
    /// Fails if the data directory cannot be used, or if the configuration is invalid.
    pub fn open(options: Options, machine: Machine, external_url: &str) -> Result<Self, StartError> {
        Node::new(Opened::new(options, machine)?, external_url)
    }

    /// Loads the configuration and connects the parts. The API answers, but nothing is notified before [`Node::start`].
    ///
    /// # Errors
    /// Fails if the configuration cannot be loaded or applied.
    pub fn new(opened: Opened, external_url: &str) -> Result<Self, StartError> {
        let env = &opened.env;
        let state = &opened.state;
        let telemetry = Telemetry::start(&opened);

        tracing::info!(file = %env.options.config_file.display(), "Loading configuration file");
        let planner = Planner::new(env, &telemetry);
        let loaded = planner.load()?;
        let plan = planner.plan(&loaded)?;

        let peer = (env.machine.peer)(opened.coordinator.as_ref());
        let dispatcher = Dispatcher::new(dispatcher_parts(&opened, &telemetry, peer.clone(), external_url), &plan);
        let reloader = Reloader::new(planner, loaded, state, &dispatcher);
        let scrape_hook = refresh_before_scrapes(&env.metrics, state, &dispatcher, &reloader, &env.clock);
        let api = build_api(&opened, &telemetry, &reloader, dispatcher, external_url);
        let maintenance = Maintenance::new(&opened, &api, peer, external_url);

        let external_url = external_url.to_owned();
        Ok(Node { opened, api, telemetry, reloader, maintenance, external_url, _scrape_hook: scrape_hook })
    }

    /// Joins the cluster and starts to notify. If a live peer has the same generated name, the data directory must be a
    /// copy of that peer's, and the node is reopened under a new name.
    ///
    /// # Errors
    /// Fails if the cluster's addresses or files cannot be used.
    pub fn start(self) -> BoxFuture<'static, Result<Self, StartError>> {
        Box::pin(self.join_under_free_name())
    }

    async fn join_under_free_name(self) -> Result<Self, StartError> {
        match self.join().await {
            Err(StartError::Cluster(ClusterError::NameTaken { name, address })) if self.opened.rename() => {
                tracing::warn!(
                    component = "cluster",
                    name,
                    address,
                    "the data directory is a copy of a live node's; taking a new name"
                );
                let node = self.reopen().await?;
                node.join().await.map(|()| node)
            }
            joined => joined.map(|()| self),
        }
    }

    async fn reopen(self) -> Result<Self, StartError> {
        self.close().await;

        let options = self.opened.env.options.clone();
        let machine = self.opened.env.machine.clone();
        let external_url = self.external_url.clone();
        drop(self);

        tokio::time::sleep(SOCKETS_CLOSE).await;
        Node::open(options, machine, &external_url)
    }

    async fn join(&self) -> Result<(), StartError> {
        let opened = &self.opened;
        let dispatcher = &self.api.dispatcher;
        self.reloader.begin_events().await;

        self.telemetry.record_startup();
        opened.join_cluster(&self.api.intake).await?;

        opened.decisions.record_start();
        dispatcher.start(&|| opened.state.alerts.snapshot());
        self.api.intake.keep_budget(self.api.clock.now());
        self.maintenance.start(opened);
        Ok(())
    }

    /// Reads the configuration again, and applies it if it is valid.
    ///
    /// # Errors
    /// Returns why the new configuration was rejected. The old one then stays in effect.
    pub fn reload(&self) -> BoxFuture<'_, Result<(), ReloadError>> {
        Box::pin(self.reloader.reload())
    }

    /// Waits until `--config.auto-reload` calls for a reload. Without that flag, it never returns.
    pub(super) async fn files_changed(&self) {
        self.reloader.files_changed().await;
    }

    /// Waits for notifications in flight, leaves the cluster, saves the state and closes the data directory.
    pub fn stop(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.drain().await;
            if let Some(coordinator) = &self.opened.coordinator {
                coordinator.leave().await;
            }

            self.maintenance.finish().await;
            self.close().await;
        })
    }

    async fn drain(&self) {
        let coordinator = self.opened.coordinator.as_ref();
        let has_peers =
            coordinator.and_then(Coordinator::view).is_some_and(|view| view.live().any(|member| !member.is_self));
        let grace = if has_peers { DRAIN_AMONG_PEERS } else { DRAIN_ALONE };

        let mut drained = pin!(self.api.dispatcher.shutdown(grace));
        if tokio::time::timeout(DRAIN_ALONE, &mut drained).await.is_err() {
            // Save now, because some service managers kill the process before the drain ends.
            self.maintenance.save().await;
            drained.await;
        }

        self.opened.env.kept_mails.give_up_all();
    }

    async fn close(&self) {
        self.opened.decisions.close().await;
        self.telemetry.close().await;
        self.opened.close().await;
    }
}

fn dispatcher_parts(opened: &Opened, telemetry: &Telemetry, peer: Peer, external_url: &str) -> DispatcherParts {
    let env = &opened.env;
    DispatcherParts {
        clock: env.clock.clone(),
        random: env.machine.random.clone(),
        metrics: Arc::clone(&env.metrics),
        nflog: Arc::clone(&opened.state.nflog),
        silences: Arc::clone(&opened.state.silences),
        peer,
        alerts: Arc::clone(&opened.state.alerts),
        open_files_max: env.machine.open_files_max,
        decisions: opened.decisions.clone(),
        events: telemetry.events.clone(),
        tracer: env.machine.tracer.clone(),
        external_url: external_url.into(),
        start_at: env.started + env.options.dispatch_start_delay,
    }
}

fn build_api(
    opened: &Opened,
    telemetry: &Telemetry,
    reloader: &Reloader,
    dispatcher: Dispatcher,
    external_url: &str,
) -> Arc<Api> {
    let Env { options, machine, clock, pacers, metrics, started_at, .. } = &opened.env;
    let coordinator = opened.coordinator.as_ref();
    let api = Api::new(Handles {
        clock: clock.clone(),
        started_at: *started_at,
        build: BUILD,
        mode: options.features.parse_mode(),
        metrics: Arc::clone(metrics),
        config: reloader.current(),
        reload_error: reloader.last_error(),
        alerts: Arc::clone(&opened.state.alerts),
        silences: Arc::clone(&opened.state.silences),
        intake: Intake {
            alerts: Arc::clone(&opened.state.alerts),
            persister: opened.state.persister.clone(),
            silences: Arc::clone(&opened.state.silences),
            dispatcher: dispatcher.clone(),
            metrics: Arc::clone(metrics),
            events: telemetry.events.clone(),
            last_refusal_minute: Arc::default(),
            last_eviction_minute: Arc::default(),
        },
        dispatcher,
        shadow: shadow::log(opened),
        body_bytes_max: opened.env.memory.body,
        decisions: Reader::new(opened.decisions.clone(), &opened.name, coordinator.map(Coordinator::ask_peers))
            .with_limiter(history_read_limiter(opened)),
        events: telemetry.events.clone(),
        tracer: machine.tracer.clone(),
        cluster: cluster_setup::status(coordinator, options.cluster.as_ref()),
    });

    let tester = Tester {
        pacers: pacers.clone(),
        current: reloader.current(),
        clock: clock.clone(),
        random: machine.random.clone(),
        external_url: external_url.into(),
    };

    if let Some(coordinator) = coordinator {
        api.set_reachability_source(cluster_setup::reachability_source(coordinator));
    }
    if options.shadow.is_none() {
        api.enable_receiver_tests(ReceiverTests { open: options.web.enable_receiver_test, run: tester.into_handle() });
    }
    api
}

fn refresh_before_scrapes(
    metrics: &Metrics,
    state: &State,
    dispatcher: &Dispatcher,
    reloader: &Reloader,
    clock: &Clock,
) -> ScrapeHook {
    let config = reloader.current();
    let silences = Arc::clone(&state.silences);
    let dispatcher = dispatcher.clone();
    let clock = clock.clone();
    let alerts = Arc::clone(&state.alerts);
    let runtime = tokio::runtime::Handle::current().metrics();

    metrics.before_scrape(move |metrics| {
        let counts = silences.counts(clock.now());
        for (name, count) in [("active", counts.active), ("pending", counts.pending), ("expired", counts.expired)] {
            metrics.silences.with_label_values(&[name]).set(i64::try_from(count).unwrap_or(i64::MAX));
        }

        dispatcher.count_alerts();
        dispatcher.measure_failures();
        metrics.alerts_memory_bytes.set(i64::try_from(alerts.memory_used()).unwrap_or(i64::MAX));

        let unusable_files = config.load().secret_files.unusable().len();
        metrics.config_unusable_files.set(i64::try_from(unusable_files).unwrap_or(i64::MAX));

        let dropped = metrics.limit_reached_total.with_label_values(&["log"]);
        dropped.inc_by(logging::dropped_lines().saturating_sub(dropped.get()));
        let tasks = runtime.num_alive_tasks();
        metrics.runtime_tasks.set(i64::try_from(tasks).unwrap_or(i64::MAX));
    })
}

fn history_read_limiter(opened: &Opened) -> ReadLimiter {
    let alerts = Arc::clone(&opened.state.alerts);
    ReadLimiter::within(move || alerts.memory_max())
}

#[cfg(test)]
mod tests {
    use std::{
        net::IpAddr,
        sync::{
            Weak,
            atomic::{AtomicBool, Ordering},
        },
    };

    use tokio::{runtime::Runtime, time::sleep};

    use super::*;
    use crate::{
        alert::{Labels, Posted, Zones},
        base::{clock::Time, storage::MemoryDisk},
        cluster::sim::SimNet,
        integrations::{Notification, Notifier, NotifyFuture},
    };

    const CONFIG: &str = "route: {receiver: a}\nreceivers: [{name: a, webhook_configs: [{url: 'http://a.invalid/'}]}]";

    /// The flags of each node in two setups: a single node, and a cluster of two.
    const SITES: [&[&str]; 2] = [
        &["--cluster.listen-address="],
        &[
            "--cluster.listen-address=10.0.0.1:9094",
            "--cluster.listen-address=10.0.0.2:9094 --cluster.peer=10.0.0.1:9094",
        ],
    ];

    type Parts = Vec<(&'static str, Weak<dyn Send + Sync>)>;

    /// A receiver that never answers, so that a notification is still in flight at the end of the test.
    #[derive(Default)]
    struct Hanging {
        was_called: AtomicBool,
    }

    impl Notifier for Hanging {
        fn notify<'a>(&'a self, _: &'a Notification) -> NotifyFuture<'a> {
            self.was_called.store(true, Ordering::Relaxed);
            Box::pin(std::future::pending())
        }
    }

    fn runtime() -> Runtime {
        tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap()
    }

    fn weak(part: &Arc<impl Send + Sync + 'static>) -> Weak<dyn Send + Sync> {
        Arc::downgrade(part) as _
    }

    fn alive(parts: &Parts) -> Vec<&'static str> {
        parts.iter().filter(|(_, part)| part.strong_count() > 0).map(|(name, _)| *name).collect()
    }

    fn post(api: &Api) {
        let now = api.clock.now();
        let pairs = [("alertname", "Down")];
        let posted = Posted {
            fingerprint: Labels::from_pairs(pairs).fingerprint(),
            labels: pairs.into_iter().map(|(name, value)| (name.into(), value.into())).collect(),
            annotations: Default::default(),
            generator_url: "".into(),
            starts_at: now,
            ends_at: now + chrono::TimeDelta::hours(1),
            timeout: false,
            start_given: true,
            zones: Zones::default(),
        };
        api.intake.accept(&[posted], now);
    }

    /// Starts nodes that have been reloaded and are notifying an alert. Also returns weak references to the parts that
    /// nearly all other parts hold, which show whether a node was freed.
    async fn busy_nodes(site: &[&str]) -> (Vec<Node>, Parts) {
        let net = SimNet::new(1);
        let clock = Clock::simulated(Time::from_timestamp(1_800_000_000, 0).unwrap());
        let receiver = Arc::new(Hanging::default());
        let mut nodes = Vec::new();
        let mut parts = vec![("notifier", weak(&receiver))];

        for (number, flags) in (1_u8..).zip(site) {
            let receiver = Arc::clone(&receiver);
            let machine = Machine {
                network: net.host(IpAddr::from([10, 0, 0, number])),
                notifiers: Arc::new(move |_, _, _| Ok(receiver.clone())),
                ..Machine::in_memory(clock.clone(), number.into(), MemoryDisk::new(), || CONFIG.to_owned())
            };
            let options = Options::of_line(&format!("{flags} --enable-feature=event-recorder")).unwrap();
            let node = Node::open(options, machine, "http://am").unwrap().start().await.unwrap();
            post(&node.api);
            node.reload().await.unwrap();

            parts.extend([
                ("metrics", weak(&node.api.metrics)),
                ("configuration", weak(&node.api.config)),
                ("silences", weak(&node.api.silences)),
                ("alerts", weak(&node.api.alerts)),
                ("the alert", weak(&node.api.alerts.snapshot()[0])),
            ]);
            nodes.push(node);
        }

        sleep(Duration::from_secs(45)).await;
        assert!(receiver.was_called.load(Ordering::Relaxed));
        for coordinator in nodes.iter().flat_map(|node| &node.opened.coordinator) {
            assert_eq!(coordinator.view().unwrap().live().count(), site.len());
        }
        (nodes, parts)
    }

    #[test]
    fn a_node_that_is_dropped_with_its_runtime_is_freed() {
        for site in SITES {
            let runtime = runtime();
            let (nodes, parts) = runtime.block_on(busy_nodes(site));

            drop(nodes);
            drop(runtime);
            assert!(alive(&parts).is_empty(), "{site:?}: {:?}", alive(&parts));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_stopped_node_is_freed_while_its_runtime_goes_on() {
        for site in SITES {
            let (nodes, parts) = busy_nodes(site).await;
            for node in nodes {
                node.stop().await;
            }

            sleep(Duration::from_secs(60)).await;
            assert!(alive(&parts).is_empty(), "{site:?}: {:?}", alive(&parts));
        }
    }
}
