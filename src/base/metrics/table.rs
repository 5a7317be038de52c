//! The table of metrics. One row defines a metric's field, name, type, labels and help text.

use std::sync::Weak;

use parking_lot::Mutex;
use prometheus::{
    Gauge, Histogram, HistogramOpts, HistogramVec, IntCounter, IntCounterVec, IntGauge, IntGaugeVec, Opts, Registry,
    core::Collector,
};

use super::{Hook, MetricsOptions, Summary};

const SECONDS: &[f64] = prometheus::DEFAULT_BUCKETS;

/// Generates the struct [`Metrics`] from a table with one row per metric. A row has the form
/// `field: Type = method(arguments);`, where `method` is the method of `Registrar` that creates the metric. The
/// metric's name is derived from `field`.
macro_rules! metrics {
    (|$options:ident| $($(#[$doc:meta])* $field:ident: $type:ty = $method:ident($($argument:expr),+);)+) => {
        /// The registry and every metric in it.
        pub struct Metrics {
            pub(super) registry: Registry,
            pub(super) options: MetricsOptions,
            pub(super) hooks: Mutex<Vec<Weak<Hook>>>,
            $($(#[$doc])* pub $field: $type,)+
        }

        impl Metrics {
            pub(super) fn register($options: MetricsOptions) -> Self {
                let registry = Registry::new();
                Metrics {
                    $($field: Registrar(&registry).$method(stringify!($field), $($argument),+),)+
                    registry,
                    $options,
                    hooks: Mutex::default(),
                }
            }
        }
    };
}

metrics! { |options|
    alerts: IntGaugeVec =
        gauges(alert_labels(options), "Alerts in aggregation groups that are not resolved, by state.");
    alerts_received_total: IntCounterVec = counters(&["status", "version"], "Alerts received, valid or not.");
    alerts_invalid_total: IntCounterVec = counters(&["version"], "Received alerts that were not valid.");
    alerts_per_alert_limit: IntGauge = gauge("Limit of alerts of one alertname; 0 means none.");
    /// Counts the alerts that the per-alertname limit has dropped. It has the label `alertname` with the feature
    /// `alert-names-in-metrics`, and otherwise no label.
    alerts_limited_total: IntCounterVec =
        counters(limited_labels(options), "Alerts dropped by the limit for one alertname.");
    alerts_subscriber_channel_writes_total: IntCounterVec =
        counters(&["subscriber"], "Alerts handed on to a part of the program.");
    http_request_duration_seconds: HistogramVec =
        histograms(&["handler", "method", "code"], SECONDS, "How long HTTP requests took.");
    http_response_size_bytes: HistogramVec =
        histograms(&["handler", "method"], &[1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8], "Size of HTTP answers.");
    http_requests_in_flight: IntGaugeVec = gauges(&["method"], "HTTP requests under way.");
    http_concurrency_limit_exceeded_total: IntCounterVec =
        counters(&["method"], "HTTP requests refused because too many were under way.");

    config_hash: Gauge = float_gauge("Hash of the loaded configuration file.");
    config_last_reload_successful: IntGauge = gauge("Whether the last attempt to load the configuration succeeded.");
    config_last_reload_success_timestamp_seconds: Gauge =
        float_gauge("When the configuration was last loaded with success, Unix time.");
    receivers: IntGauge = gauge("Receivers that routes use.");
    integrations: IntGauge = gauge("Integrations of the receivers that routes use.");
    inhibition_rules: IntGauge = gauge("Inhibition rules of the configuration.");

    dispatcher_aggregation_groups: IntGauge = gauge("Aggregation groups that exist.");
    dispatcher_alert_processing_duration_seconds: Summary = summary("Time to find the groups of one alert.");
    dispatcher_aggregation_group_limit_reached_total: IntCounter = counter("Alerts dropped by the limit of groups.");
    dispatcher_aggregation_group_creation_retries_total: IntCounter = counter("Creations of a group that lost a race.");
    dispatcher_aggregation_group_creation_given_up_total: IntCounter = counter("Alerts dropped after lost races.");

    /// Counts the notifications by `integration`, and by `receiver_name` if that feature is enabled.
    /// [`Metrics::integration_labels`] returns the label values.
    notifications_total: IntCounterVec = counters(notification_labels(options), "Notifications due, sent or failed.");
    /// Counts the failed notifications. It has the labels of `notifications_total`, and `reason`.
    notifications_failed_total: IntCounterVec = counters(failure_labels(options), "Notifications that failed.");
    notification_requests_total: IntCounterVec =
        counters(notification_labels(options), "Attempts to deliver a notification.");
    notification_requests_failed_total: IntCounterVec =
        counters(notification_labels(options), "Attempts to deliver a notification that failed.");
    notification_latency_seconds: HistogramVec = histograms(
        notification_labels(options), &[1.0, 5.0, 10.0, 15.0, 20.0],
        "How long an attempt to deliver a notification took."
    );
    notifications_suppressed_total: IntCounterVec =
        counters(&["reason"], "Alerts left out of notifications, counted at each flush.");

    silences: IntGaugeVec = gauges(&["state"], "Silences by state.");
    silences_queries_total: IntCounter = counter("Queries for silences.");
    silences_query_errors_total: IntCounter = counter("Queries for silences that failed.");
    silences_query_duration_seconds: Histogram = histogram(SECONDS, "How long queries for silences took.");
    silences_query_silences_scanned_total: IntCounter = counter("Silences that were matched against alerts.");
    silences_query_silences_skipped_total: IntCounter =
        counter("Silences whose match was known or excluded by an index.");
    silences_gossip_messages_propagated_total: IntCounter = counter("Received silences that were passed on.");
    silences_gc_duration_seconds: Summary = summary("How long removing old silences took.");
    silences_gc_errors_total: IntCounter = counter("Failures while removing old silences.");
    silences_snapshot_duration_seconds: Summary = summary("How long writing the silence snapshot took.");
    silences_snapshot_size_bytes: IntGauge = gauge("Size of the last silence snapshot.");
    silences_maintenance_total: IntCounter = counter("Maintenance runs over silences.");
    silences_maintenance_errors_total: IntCounter = counter("Maintenance runs over silences that failed.");
    silences_matcher_compile_errors_total: IntCounterVec =
        counters(&["stage"], "Silences whose matchers could not be compiled.");
    silences_state_size: IntGauge = gauge("Silences held, expired ones included.");
    silences_matcher_index_size: IntGauge = gauge("Silences in the matcher index.");
    silences_version_index_size: IntGauge = gauge("Silences in the version index.");

    nflog_queries_total: IntCounter = counter("Queries to the notification log.");
    nflog_query_errors_total: IntCounter = counter("Queries to the notification log that found nothing.");
    nflog_query_duration_seconds: Histogram = histogram(SECONDS, "How long queries to the notification log took.");
    nflog_gossip_messages_propagated_total: IntCounter = counter("Received log entries that were passed on.");
    nflog_gc_duration_seconds: Summary = summary("How long removing old log entries took.");
    nflog_snapshot_duration_seconds: Summary = summary("How long writing the notification log snapshot took.");
    nflog_snapshot_size_bytes: IntGauge = gauge("Size of the last notification log snapshot.");
    nflog_maintenance_total: IntCounter = counter("Maintenance runs over the notification log.");
    nflog_maintenance_errors_total: IntCounter = counter("Maintenance runs over the notification log that failed.");

    /// Counts the connections that integrations tried to open, by `dialer_name`, which is the integration. Like the
    /// other `conntrack_*` fields, it is exposed as `net_conntrack_dialer_conn_*`.
    conntrack_attempted_total: IntCounterVec =
        counters(&["dialer_name"], "Connections that a receiver's client tried to open.");
    conntrack_established_total: IntCounterVec =
        counters(&["dialer_name"], "Connections that a receiver's client opened.");
    conntrack_closed_total: IntCounterVec =
        counters(&["dialer_name"], "Connections of a receiver's client that were closed.");
    conntrack_failed_total: IntCounterVec =
        counters(&["dialer_name", "reason"], "Connections that a receiver's client failed to open.");
    promhttp_requests_total: IntCounterVec = counters(&["code"], "Scrapes by HTTP status.");
    promhttp_requests_in_flight: IntGauge = gauge("Scrapes under way.");

    /// Whether clustering is enabled (1) or not (0). The `cluster` module registers all other cluster metrics.
    cluster_enabled: IntGauge = gauge("Whether this node runs as part of a cluster.");

    // Alertmanager does not have the following.
    alerts_memory_bytes: IntGauge = gauge("What alerts and their groups take of --alerts.max-memory.");
    alerts_memory_limit_bytes: IntGauge = gauge("--alerts.max-memory; 0 means no limit.");
    alerts_refused_total: IntCounter = counter("Posts of new firing alerts that were refused because --alerts.max-memory is full.");
    alerts_evicted_total: IntCounter = counter("Alerts of the largest alertname that were dropped to make room for others.");
    alerts_undelivered_total: IntCounter = counter("Firings that ended and were never delivered, once for each integration.");
    config_ignored_parts: IntGauge = gauge("Parts of the running configuration files that have no effect.");
    config_unusable_files: IntGauge = gauge("Files of secrets and certificates that the running configuration needs and cannot use.");
    store_degraded: IntGauge = gauge("1 while the durable store cannot be written, else 0.");
    store_write_errors_total: IntCounter = counter("Failed commits of the durable store.");
    store_commits_total: IntCounter = counter("Commits of the durable store.");
    store_queue_length: IntGauge = gauge("Records that wait to be written to the durable store.");
    store_queue_full_total: IntCounter =
        counter("Records that were not queued for the durable store because its queue was full.");
    notifications_in_flight: IntGauge = gauge("Attempts to deliver a notification under way.");
    notifications_in_flight_limit_reached_total: IntCounter =
        counter("Attempts that waited because too many were under way.");
    notification_failing_seconds: IntGaugeVec =
        gauges(notification_labels(options), "For how long the oldest notification that fails has been due; 0 if none fails.");
    notifications_degraded_total: IntCounterVec =
        counters(failure_labels(options), "Notifications that were accepted, but not as configured.");
    notifications_forced_total: IntCounter =
        counter("Notifications sent by the floor: an Alertmanager would have sent by then, and something still said wait.");
    alert_posts_failed_total: IntCounterVec = counters(&["code"], "Posts of alerts that did not succeed, by their status.");
    alert_posts_forbidden_timestamp_seconds: IntGauge = gauge("When a post of alerts was last turned away, Unix time.");
    alert_posts_unauthorized_timestamp_seconds: IntGauge = gauge("When a post of alerts last got 401, Unix time.");
    foreign_alerts_total: IntCounter = counter("Alerts not taken from a peer because it has another configuration.");
    /// Counts the requests, bodies and connections that the HTTP server refused at a limit, by `limit`.
    http_limit_reached_total: IntCounterVec =
        counters(&["limit"], "Requests and connections refused at a limit of the server.");
    decisions_recorded_total: IntCounter = counter("Decisions written to the decision log, repetitions not counted.");
    decisions_size_bytes: IntGauge = gauge("Size of the decision log on disk.");
    decisions_write_errors_total: IntCounter = counter("Writes to the decision log that failed.");
    runtime_tasks: IntGauge = gauge("Tasks that run: connections, attempts to deliver, and the parts of the server.");
    /// Counts how often an internal limit was reached, by `limit`. `LIMITS` lists the label's values.
    limit_reached_total: IntCounterVec = counters(&["limit"], "Times that an internal limit was reached.");
}

fn alert_labels(options: MetricsOptions) -> &'static [&'static str] {
    if options.group_key { &["group_key", "state"] } else { &["state"] }
}

fn limited_labels(options: MetricsOptions) -> &'static [&'static str] {
    if options.alert_name { &["alertname"] } else { &[] }
}

fn notification_labels(options: MetricsOptions) -> &'static [&'static str] {
    if options.receiver_name { &["integration", "receiver_name"] } else { &["integration"] }
}

fn failure_labels(options: MetricsOptions) -> &'static [&'static str] {
    if options.receiver_name { &["integration", "receiver_name", "reason"] } else { &["integration", "reason"] }
}

/// Creates metrics and registers them in a registry. Neither step can fail, because names and labels are constants.
pub(super) struct Registrar<'a>(pub &'a Registry);

#[allow(clippy::expect_used, reason = "names and labels are constants, and tests register all of them")]
impl Registrar<'_> {
    pub fn add<C: Collector + Clone + 'static>(&self, collector: Result<C, prometheus::Error>) -> C {
        let collector = collector.expect("names and labels are valid");
        self.0.register(Box::new(collector.clone())).expect("names are unique");
        collector
    }

    fn counter(&self, name: &str, help: &str) -> IntCounter {
        self.add(IntCounter::new(metric_name(name), help))
    }

    fn counters(&self, name: &str, labels: &[&str], help: &str) -> IntCounterVec {
        self.add(IntCounterVec::new(Opts::new(metric_name(name), help), labels))
    }

    fn gauge(&self, name: &str, help: &str) -> IntGauge {
        self.add(IntGauge::new(metric_name(name), help))
    }

    fn float_gauge(&self, name: &str, help: &str) -> Gauge {
        self.add(Gauge::new(metric_name(name), help))
    }

    fn gauges(&self, name: &str, labels: &[&str], help: &str) -> IntGaugeVec {
        self.add(IntGaugeVec::new(Opts::new(metric_name(name), help), labels))
    }

    fn histogram(&self, name: &str, buckets: &[f64], help: &str) -> Histogram {
        self.add(Histogram::with_opts(HistogramOpts::new(metric_name(name), help).buckets(buckets.to_vec())))
    }

    fn histograms(&self, name: &str, labels: &[&str], buckets: &[f64], help: &str) -> HistogramVec {
        self.add(HistogramVec::new(HistogramOpts::new(metric_name(name), help).buckets(buckets.to_vec()), labels))
    }

    fn summary(&self, name: &str, help: &str) -> Summary {
        self.add(Summary::new(metric_name(name), help))
    }
}

/// Returns the name of the metric for the field `field`. The prefix is `alertmanager_`, except that metrics which
/// Alertmanager gets from Go libraries have those libraries' prefixes.
fn metric_name(field: &str) -> String {
    match field.split_once('_') {
        Some(("conntrack", rest)) => format!("net_conntrack_dialer_conn_{rest}"),
        Some(("promhttp", rest)) => format!("promhttp_metric_handler_{rest}"),
        _ => format!("alertmanager_{field}"),
    }
}
