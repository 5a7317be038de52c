//! Starts and stops the dispatcher, with the configuration that it runs.

use std::{pin::pin, sync::Arc};

use super::{
    DRAIN_ALONE, Env, Node, StartError, State, Telemetry, drain_time,
    maintenance::Maintenance,
    reload::{Planner, Reloader},
};
use crate::{
    clock::Clock,
    config::{self, LoadOptions},
    dispatch::{Dispatcher, DispatcherParts},
    logging,
    metrics::Metrics,
};

pub(super) struct Pipeline {
    pub dispatcher: Dispatcher,
    pub reloader: Reloader,
}

impl Pipeline {
    /// Loads the configuration, joins the cluster and starts to notify.
    pub async fn start(env: &Env, node: &Node, telemetry: &Telemetry, external_url: &str) -> Result<Self, StartError> {
        let (options, state) = (&env.options, &node.state);
        let load_options = LoadOptions { mode: options.features.parse_mode() };
        tracing::info!(file = %options.config_file.display(), "Loading configuration file");
        let loaded = config::load(&options.config_file, &load_options)?;
        let planner = Planner::new(env, telemetry);
        let plan = planner.plan(&loaded)?;
        planner.begin_events(&loaded).await;
        telemetry.record_startup();

        let dispatcher = Dispatcher::new(dispatcher_parts(env, node, telemetry, external_url), &plan);
        node.join_cluster(env, &dispatcher).await?;
        dispatcher.start(&|| state.alerts.snapshot());
        if node.coordinator.is_none() {
            tokio::spawn(node.pauses.clone().keep_beating());
        }
        let reloader = Reloader::new(planner, loaded, load_options, &state.alerts, &dispatcher);
        refresh_before_scrapes(&env.metrics, state, &dispatcher, &env.clock);
        Ok(Pipeline { dispatcher, reloader })
    }

    /// Waits for notifications in flight, leaves the cluster and saves the state.
    pub async fn stop(self, node: &Node, maintenance: Maintenance) {
        let mut drained = pin!(self.dispatcher.shutdown(drain_time(node.coordinator.as_ref())));
        if tokio::time::timeout(DRAIN_ALONE, &mut drained).await.is_err() {
            // Save now, because some service managers kill the process before the drain ends.
            maintenance.save(&node.state).await;
            drained.await;
        }
        if let Some(coordinator) = &node.coordinator {
            coordinator.leave().await;
        }
        maintenance.finish(&node.state).await;
    }
}

fn dispatcher_parts(env: &Env, node: &Node, telemetry: &Telemetry, external_url: &str) -> DispatcherParts {
    DispatcherParts {
        clock: env.clock.clone(),
        random: env.random.clone(),
        metrics: Arc::clone(&env.metrics),
        nflog: Arc::clone(&node.state.nflog),
        silences: Arc::clone(&node.state.silences),
        peer: node.peer(),
        pauses: node.pauses.clone(),
        decisions: node.decisions.clone(),
        events: telemetry.events.clone(),
        tracer: telemetry.tracer.clone(),
        external_url: external_url.into(),
        start_at: env.started + env.options.dispatch_start_delay,
    }
}

fn refresh_before_scrapes(metrics: &Arc<Metrics>, state: &State, dispatcher: &Dispatcher, clock: &Clock) {
    let (silences, dispatcher, clock) = (Arc::clone(&state.silences), dispatcher.clone(), clock.clone());
    let runtime = tokio::runtime::Handle::current().metrics();
    metrics.before_scrape(move |metrics| {
        let counts = silences.counts(clock.now());
        for (name, count) in [("active", counts.active), ("pending", counts.pending), ("expired", counts.expired)] {
            metrics.silences.with_label_values(&[name]).set(i64::try_from(count).unwrap_or(i64::MAX));
        }
        dispatcher.count_alerts();
        let dropped = metrics.limit_reached_total.with_label_values(&["log"]);
        dropped.inc_by(logging::dropped_lines().saturating_sub(dropped.get()));
        let tasks = runtime.num_alive_tasks();
        metrics.runtime_tasks.set(i64::try_from(tasks).unwrap_or(i64::MAX));
    });
}
