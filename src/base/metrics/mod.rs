//! All metrics of the program, under Alertmanager's names (docs/reference/metrics.md).
//!
//! Modules get an `Arc<Metrics>` and update the fields that concern them. A field is named like its metric without the
//! `alertmanager_` prefix. Values that must be computed (silences by state) are refreshed by a hook before each scrape.
//! This module knows nothing of what the numbers mean.

mod process;
mod summary;
mod table;

use std::sync::{Arc, Weak};

use prometheus::{Encoder, IntGauge, Opts, Registry, TextEncoder};
pub use summary::Summary;
pub use table::Metrics;
use table::Registrar;

use crate::base::clock::Clock;

/// The values of the label `reason` in `alertmanager_notifications_failed_total`.
pub const FAILURE_REASONS: [&str; 13] = [
    "other",
    "clientError",
    "serverError",
    "authError",
    "rateLimited",
    "contextCanceled",
    "contextDeadlineExceeded",
    "templateError",
    "fileReadError",
    "configError",
    "encodingError",
    "requestError",
    "missingContext",
];

/// The values of the label `limit` in `alertmanager_limit_reached_total`.
const LIMITS: [&str; 14] = [
    "claims",
    "decision_runs",
    "decision_size",
    "decisions",
    "kept_mails",
    "live_pages",
    "log",
    "nflog",
    "outbox",
    "recent_firings",
    "refusals",
    "shadow",
    "undelivered_alarms",
    "untold_resolution_age",
];

/// Selects the optional labels and metrics.
#[derive(Clone, Copy, Debug, Default)]
pub struct MetricsOptions {
    /// Whether the feature `receiver-name-in-metrics` is enabled.
    pub receiver_name: bool,
    /// Whether the feature `group-key-in-metrics` is enabled.
    pub group_key: bool,
    /// Whether the feature `alert-names-in-metrics` is enabled.
    pub alert_name: bool,
    /// Whether this node is part of a cluster.
    pub cluster: bool,
}

/// Information about this build, mostly for the labels of `alertmanager_build_info`. `version` is the Alertmanager
/// version that Carillon is compatible with.
#[derive(Clone, Copy, Debug)]
pub struct BuildInfo {
    pub version: &'static str,
    pub revision: &'static str,
    pub branch: &'static str,
    pub build_user: &'static str,
    pub build_date: &'static str,
    pub go_version: &'static str,
    pub goos: &'static str,
    pub goarch: &'static str,
    pub tags: &'static str,
}

type Hook = dyn Fn(&Metrics) + Send + Sync;

/// A guard for a callback that [`Metrics::before_scrape`] runs before each scrape. Dropping it unregisters the
/// callback. `Metrics` cannot own the callback, because that refers to objects which hold the `Metrics`, which would be
/// a reference cycle.
#[must_use = "the hook ends when this is dropped"]
pub struct ScrapeHook(Arc<Hook>);

impl Metrics {
    /// Creates and registers all metrics. Series that Alertmanager has from the start exist at zero.
    #[must_use]
    pub fn new(options: MetricsOptions, build: BuildInfo, clock: &Clock) -> Arc<Self> {
        let metrics = Metrics::register(options);
        let registrar = Registrar(&metrics.registry);
        metrics.cluster_enabled.set(i64::from(options.cluster));
        registrar.add(build_info(build)).set(1);
        registrar.add(Ok::<_, prometheus::Error>(process::ProcessMetrics::new(clock.now())));

        metrics.start_at_zero();
        Arc::new(metrics)
    }

    /// Returns the registry, for modules that register their own collectors.
    #[must_use]
    pub fn registry(&self) -> &Registry {
        &self.registry
    }

    #[must_use]
    pub fn options(&self) -> MetricsOptions {
        self.options
    }

    /// Returns the label values of the notification metrics for one integration of one receiver. The receiver is
    /// included only with the feature `receiver-name-in-metrics`.
    #[must_use]
    pub fn integration_labels<'a>(&self, integration: &'a str, receiver: &'a str) -> Vec<&'a str> {
        if self.options.receiver_name { vec![integration, receiver] } else { vec![integration] }
    }

    /// Resets the notification metrics that are labelled by receiver. Removes all their series, and creates new ones at
    /// zero for each (integration, receiver) pair in `receivers`. Does nothing without the feature
    /// `receiver-name-in-metrics`.
    pub fn reset_notifications<'a>(&self, receivers: impl IntoIterator<Item = (&'a str, &'a str)>) {
        if !self.options.receiver_name {
            return;
        }

        self.notifications_total.reset();
        self.notifications_degraded_total.reset();
        self.notifications_failed_total.reset();
        self.notification_requests_total.reset();
        self.notification_requests_failed_total.reset();
        self.notification_latency_seconds.reset();

        for (integration, receiver) in receivers {
            self.start_integration(&[integration, receiver]);
        }
    }

    /// Runs `hook` right before each scrape, until the returned guard is dropped.
    pub fn before_scrape(&self, hook: impl Fn(&Metrics) + Send + Sync + 'static) -> ScrapeHook {
        let hook = ScrapeHook(Arc::new(hook));
        self.hooks.lock().push(Arc::downgrade(&hook.0));
        hook
    }

    /// Runs the hooks, and renders all metrics in the text exposition format (version 0.0.4), sorted by name.
    ///
    /// # Errors
    /// Fails if a collector returns an invalid metric family.
    pub fn scrape(&self) -> Result<Vec<u8>, prometheus::Error> {
        for hook in self.hooks.lock().iter().filter_map(Weak::upgrade) {
            hook(self);
        }

        let mut text = Vec::with_capacity(64 * 1024);
        TextEncoder::new().encode(&self.registry.gather(), &mut text)?;
        Ok(text)
    }

    fn start_at_zero(&self) {
        for status in ["firing", "resolved"] {
            self.alerts_received_total.with_label_values(&[status, "v2"]);
        }
        self.alerts_invalid_total.with_label_values(&["v2"]);
        self.http_requests_in_flight.with_label_values(&["get"]);
        self.http_concurrency_limit_exceeded_total.with_label_values(&["get"]);

        for state in ["active", "pending", "expired"] {
            self.silences.with_label_values(&[state]);
        }
        for stage in ["index", "load_snapshot"] {
            self.silences_matcher_compile_errors_total.with_label_values(&[stage]);
        }

        for limit in ["connections", "rate"] {
            self.http_limit_reached_total.with_label_values(&[limit]);
        }
        for limit in LIMITS {
            self.limit_reached_total.with_label_values(&[limit]);
        }
        if !self.options.alert_name {
            self.alerts_limited_total.with_label_values(&[] as &[&str]);
        }
        for code in ["200", "500", "503"] {
            self.promhttp_requests_total.with_label_values(&[code]);
        }
    }

    /// Exports the notification metrics with the value zero for each integration in `names`, so that they exist before
    /// the first notification. Does nothing if these metrics are labelled by receiver.
    pub fn start_integrations(&self, names: &[&str]) {
        if !self.options.receiver_name {
            for &integration in names {
                self.start_integration(&[integration]);
            }
        }
    }

    fn start_integration(&self, labels: &[&str]) {
        self.notifications_total.with_label_values(labels);
        self.notification_requests_total.with_label_values(labels);
        self.notification_requests_failed_total.with_label_values(labels);
        self.notification_latency_seconds.with_label_values(labels);

        for reason in FAILURE_REASONS {
            let mut labels = labels.to_vec();
            labels.push(reason);
            self.notifications_failed_total.with_label_values(&labels);
        }
    }
}

fn build_info(build: BuildInfo) -> Result<IntGauge, prometheus::Error> {
    let opts = Opts::new("alertmanager_build_info", "Always 1; the labels say what was built.")
        .const_label("branch", build.branch)
        .const_label("goarch", build.goarch)
        .const_label("goos", build.goos)
        .const_label("goversion", build.go_version)
        .const_label("revision", build.revision)
        .const_label("tags", build.tags)
        .const_label("version", build.version);
    IntGauge::with_opts(opts)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::integrations::FailureReason;

    const BUILD: BuildInfo = BuildInfo {
        version: "0.34.0",
        revision: "r",
        branch: "carillon",
        build_user: "u",
        build_date: "d",
        go_version: "none",
        goos: "linux",
        goarch: "amd64",
        tags: "",
    };

    #[test]
    fn series_of_every_integration_and_reason_start_at_zero() {
        assert_eq!(FAILURE_REASONS, FailureReason::ALL.map(FailureReason::as_str));

        let metrics = Metrics::new(MetricsOptions::default(), BUILD, &Clock::system());
        metrics.start_integrations(crate::integrations::NAMES);
        let text = String::from_utf8(metrics.scrape().unwrap()).unwrap();

        for integration in crate::integrations::NAMES {
            for reason in FAILURE_REASONS {
                let line = format!(
                    "alertmanager_notifications_failed_total{{integration=\"{integration}\",reason=\"{reason}\"}} 0"
                );
                assert!(text.contains(&line), "{line}");
            }
        }
        assert!(text.contains("# TYPE alertmanager_silences_gc_duration_seconds summary\n"));
    }

    #[test]
    fn with_receiver_names_only_configured_integrations_exist() {
        let metrics =
            Metrics::new(MetricsOptions { receiver_name: true, ..MetricsOptions::default() }, BUILD, &Clock::system());
        metrics.reset_notifications([("webhook", "team")]);
        let text = String::from_utf8(metrics.scrape().unwrap()).unwrap();
        let series: Vec<&str> = text.lines().filter(|l| l.starts_with("alertmanager_notifications_total")).collect();
        assert_eq!(series, ["alertmanager_notifications_total{integration=\"webhook\",receiver_name=\"team\"} 0"]);
    }

    #[test]
    fn hooks_refresh_values_before_a_scrape() {
        let metrics = Metrics::new(MetricsOptions::default(), BUILD, &Clock::system());
        let _hook = metrics.before_scrape(|m| m.silences.with_label_values(&["active"]).set(7));
        let text = String::from_utf8(metrics.scrape().unwrap()).unwrap();
        assert!(text.contains("alertmanager_silences{state=\"active\"} 7\n"));
    }
}
