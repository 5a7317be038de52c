//! Exports traces by OTLP, as the `tracing` section configures it (tests/alertmanager/configuration.md). One background
//! task takes finished spans from the tracer's queue and sends them to the collector in batches. No other work waits
//! for that task.

mod collector;
mod config;
mod exporter;

#[cfg(test)]
mod tests;

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use parking_lot::Mutex;
use prometheus::{IntCounter, IntCounterVec, Opts, Registry};
use tokio::task::JoinHandle;

use self::{
    collector::Collector,
    exporter::{Exporter, LossWarnings, Running},
};
pub use self::{
    collector::SetupError,
    config::{TracingClient, TracingConfig},
};
use crate::{
    base::{clock::Clock, random::Random},
    net::{
        http_client::ClientOptions,
        settings::TlsConfig,
        trace::{
            Queue, Tracer,
            wire::{KeyValue, Resource, Scope},
        },
    },
};

/// The time limit for exporting the queued spans, at a reload and at shutdown.
const CLOSE_GRACE: Duration = Duration::from_secs(5);
const SERVICE: &str = "alertmanager";

/// The error for a `tracing` section that cannot be applied. The previous tracing configuration stays active.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("failed to build a new tracer provider: {0}")]
pub struct ApplyError(#[from] SetupError);

/// Exports the spans of a [`Tracer`] to the collector that the `tracing` section names.
pub struct TraceExport {
    tracer: Tracer,
    clock: Clock,
    random: Random,
    /// The exporter's metrics, which are registered when tracing is first enabled.
    metrics: OnceLock<TraceMetrics>,
    registry: Registry,
    resource: Resource,
    scope: Scope,
    setup: Mutex<Setup>,
}

/// The `tracing` configuration that is in effect, and the background exporter that was started for it.
#[derive(Default)]
struct Setup {
    config: Option<TracingConfig>,
    running: Option<Running>,
    /// The tasks of replaced exporters that are still sending their queued spans.
    draining: Vec<JoinHandle<()>>,
}

/// Identifies this process in exported spans.
#[derive(Clone, Copy, Debug)]
pub struct Service<'a> {
    pub version: &'a str,
    /// The value of `service.instance.id`, which tells the nodes of a cluster apart.
    pub instance: &'a str,
}

#[derive(Clone, Debug)]
struct TraceMetrics {
    exported: IntCounter,
    /// Counts the spans that were not exported. The label `reason` says whether they were lost in the `queue` or at the
    /// `collector`.
    lost: IntCounterVec,
}

impl TraceMetrics {
    #[allow(clippy::expect_used, reason = "names and labels are constants of this function")]
    fn new(registry: &Registry) -> Self {
        let name = "alertmanager_tracing_spans_exported_total";
        let exported = IntCounter::new(name, "Spans that the collector accepted.").expect("a valid metric");
        let lost = Opts::new("alertmanager_tracing_spans_lost_total", "Spans that were dropped or rejected.");
        let lost = IntCounterVec::new(lost, &["reason"]).expect("a valid metric");

        registry.register(Box::new(exported.clone())).expect("a metric of a new name");
        registry.register(Box::new(lost.clone())).expect("a metric of a new name");
        for reason in ["queue", "collector"] {
            lost.with_label_values(&[reason]);
        }

        TraceMetrics { exported, lost }
    }
}

impl TraceExport {
    /// Creates the exporter for `tracer`. It exports nothing until [`TraceExport::apply`] gives it a configuration.
    #[must_use]
    pub fn new(tracer: &Tracer, service: Service<'_>, clock: &Clock, random: &Random, registry: &Registry) -> Self {
        TraceExport {
            tracer: tracer.clone(),
            clock: clock.clone(),
            random: random.clone(),
            metrics: OnceLock::new(),
            registry: registry.clone(),
            resource: resource(service),
            scope: Scope { name: SERVICE.to_owned(), version: service.version.to_owned() },
            setup: Mutex::default(),
        }
    }

    /// Starts exporting spans as `config` says, or stops if it is `None`. The previous exporter sends its remaining
    /// spans in the background. This reads certificate files, and must be called within a Tokio runtime.
    ///
    /// # Errors
    /// The endpoint, headers or TLS settings are unusable. The previous configuration stays active.
    pub fn apply(&self, config: Option<&TracingConfig>, options: &ClientOptions) -> Result<(), ApplyError> {
        let mut setup = self.setup.lock();
        // With TLS settings, even an unchanged section is applied again, because its certificate files may have
        // changed.
        let has_tls = config.is_some_and(|config| config.tls != TlsConfig::default());
        if setup.config.as_ref() == config && !has_tls {
            return Ok(());
        }

        let next = config.map(|config| self.start(config, options)).transpose()?;
        match (&next, config) {
            (Some(running), Some(config)) => self.tracer.record(Arc::clone(&running.queue), config.sampling_fraction),
            _ => self.tracer.stop(),
        }
        setup.config = config.cloned();

        setup.draining.retain(|draining| !draining.is_finished());
        if let Some(old) = std::mem::replace(&mut setup.running, next) {
            setup.draining.push(tokio::spawn(old.close(CLOSE_GRACE)));
        }

        match config {
            None => tracing::info!(component = "tracing", "Tracing provider uninstalled."),
            Some(config) => tracing::info!(
                component = "tracing",
                endpoint = config.endpoint,
                sampling_fraction = config.sampling_fraction,
                "Successfully installed a new tracer provider."
            ),
        }
        Ok(())
    }

    /// Stops the tracer. Returns when the collector has all finished spans, or after a few seconds.
    pub async fn close(&self) {
        self.tracer.stop();

        let Setup { running, draining, .. } = std::mem::take(&mut *self.setup.lock());
        if let Some(running) = running {
            running.close(CLOSE_GRACE).await;
        }
        for draining in draining {
            // No timeout is needed here, because the task ends within `CLOSE_GRACE`.
            let _ = draining.await;
        }
    }

    fn start(&self, config: &TracingConfig, options: &ClientOptions) -> Result<Running, SetupError> {
        let collector = Collector::new(config, options)?;
        let metrics = self.metrics.get_or_init(|| TraceMetrics::new(&self.registry));
        let queue = Arc::new(Queue::counting(metrics.lost.with_label_values(&["queue"])));

        let exporter = Exporter {
            collector,
            queue: Arc::clone(&queue),
            resource: self.resource.clone(),
            scope: self.scope.clone(),
            clock: self.clock.clone(),
            random: self.random.clone(),
            metrics: metrics.clone(),
            warnings: LossWarnings::default(),
        };
        Ok(Running { queue, task: tokio::spawn(exporter.run()) })
    }
}

/// Checks whether [`TraceExport::apply`] would accept `config`, given the current contents of its files.
///
/// # Errors
/// The endpoint, headers or TLS settings are unusable.
pub fn check(config: &TracingConfig, options: &ClientOptions) -> Result<(), SetupError> {
    Collector::new(config, options).map(drop)
}

fn resource(service: Service<'_>) -> Resource {
    Resource {
        attributes: vec![
            KeyValue::new("service.name", SERVICE),
            KeyValue::new("service.version", service.version),
            KeyValue::new("service.instance.id", service.instance),
            KeyValue::new("telemetry.sdk.language", "rust"),
            KeyValue::new("telemetry.sdk.name", env!("CARGO_PKG_NAME")),
            KeyValue::new("telemetry.sdk.version", env!("CARGO_PKG_VERSION")),
        ],
    }
}
