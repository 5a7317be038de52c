//! The validated configuration, which the rest of the program reads. Every default is filled in, every reference
//! resolved, and every matcher parsed. `schema` decodes it from YAML, and `dump` writes it back.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use crate::{
    alert::{Labels, matcher::Matchers, timeinterval::TimeInterval},
    integrations::IntegrationConfig,
    net::{
        otlp::TracingConfig,
        settings::{HttpConfig, Secret, TlsConfig},
    },
};

#[derive(Clone, Debug)]
pub struct Config {
    pub global: Global,
    pub route: Arc<Route>,
    pub inhibit_rules: Vec<InhibitRule>,
    /// All receivers in the order of the file, including those that no route uses.
    pub receivers: Vec<Arc<Receiver>>,
    /// The same receivers as in `receivers`, by name.
    pub receivers_by_name: Arc<HashMap<Arc<str>, Arc<Receiver>>>,
    /// The glob patterns of the template files. Relative ones are already resolved against the configuration's folder.
    pub templates: Vec<PathBuf>,
    /// The entries of `time_intervals` and `mute_time_intervals` by name. The two lists share one namespace.
    pub time_intervals: BTreeMap<String, Arc<TimeInterval>>,
    /// The `tracing` block. `None` if the file has none, which turns tracing off.
    pub tracing: Option<TracingConfig>,
    /// The `event_recorder` block, or `None` if the file has none. It takes effect only with the feature flag
    /// `event-recorder`.
    pub event_recorder: Option<EventRecorderConfig>,
}

impl Config {
    /// Returns the receiver called `name`, if there is one.
    #[must_use]
    pub fn receiver(&self, name: &str) -> Option<&Arc<Receiver>> {
        self.receivers_by_name.get(name)
    }
}

/// The settings from the `global` section that are needed at run time. The defaults for integrations are not here,
/// because they are copied into each integration at load time.
#[derive(Clone, Debug)]
pub struct Global {
    /// How long an alert without `endsAt` fires. With zero it is resolved on arrival.
    pub resolve_timeout: Duration,
    pub http: HttpConfig,
}

/// One node of the routing tree, with the settings inherited from its parent filled in. Time intervals are not
/// inherited.
#[derive(Clone, Debug)]
pub struct Route {
    pub receiver: Arc<str>,
    pub group_by: Vec<String>,
    /// Whether alerts are grouped by all labels (`group_by: ['...']`).
    pub group_by_all: bool,
    /// The route's own matchers, sorted by name, value and operator.
    pub matchers: Matchers,
    pub continue_: bool,
    pub group_wait: Duration,
    pub group_interval: Duration,
    pub repeat_interval: Duration,
    pub mute_time_intervals: Vec<String>,
    pub active_time_intervals: Vec<String>,
    /// The route's labels, including those inherited from its parent. The values are templates.
    pub labels: BTreeMap<String, String>,
    pub routes: Vec<Arc<Route>>,
    /// The route's key, with which its group keys begin: the matchers of all routes from the root to this one, joined
    /// by `/`. Siblings with equal matchers have the same key (tests/alertmanager/matchers-and-time.md).
    pub key: Arc<str>,
    /// A unique id of the route: the matchers of all routes from the root to this one. Below the root, each is followed
    /// by that route's index among its siblings.
    pub id: Arc<str>,
}

impl Route {
    /// This route and all below it, each before its children.
    #[must_use]
    pub fn all_routes(&self) -> Vec<&Route> {
        std::iter::once(self).chain(self.routes.iter().flat_map(|child| child.all_routes())).collect()
    }

    /// The receivers of this route and of all below it.
    #[must_use]
    pub fn used_receivers(&self) -> HashSet<&str> {
        self.all_routes().into_iter().map(|route| &*route.receiver).collect()
    }

    /// Returns the ids of the routes below this one that are not grouped although an ancestor is. The status lists them
    /// separately, because Alertmanager's configuration dump leaves out `group_by: []`.
    #[must_use]
    pub fn ungrouped_ids(&self) -> Vec<&str> {
        let is_grouped = |route: &Route| route.group_by_all || !route.group_by.is_empty();
        if !is_grouped(self) {
            return self.routes.iter().flat_map(|child| child.ungrouped_ids()).collect();
        }

        self.all_routes().into_iter().filter(|below| !is_grouped(below)).map(|below| &*below.id).collect()
    }

    /// Returns the name and the template of each of the route's labels.
    #[must_use]
    pub fn label_templates(&self) -> Vec<(&str, &str)> {
        self.labels.iter().map(|(name, text)| (name.as_str(), text.as_str())).collect()
    }
}

#[derive(Clone, Debug)]
pub struct InhibitRule {
    pub name: String,
    pub source: Matchers,
    pub target: Matchers,
    pub equal: Vec<String>,
}

#[derive(Clone, Debug)]
pub struct Receiver {
    pub name: Arc<str>,
    /// The receiver's labels, which always include `name`.
    pub labels: Labels,
    /// The receiver's integrations, grouped by kind in the order in which `/api/v2/status` shows them. Those of one
    /// kind keep their order in the file.
    pub integrations: Vec<IntegrationConfig>,
}

/// The `event_recorder` section of the configuration: the files, webhooks, Kafka topics and standard output to which
/// events are written.
#[derive(Clone, Debug, Default)]
pub struct EventRecorderConfig {
    pub files: Vec<EventFileOutput>,
    pub webhooks: Vec<EventWebhookOutput>,
    pub kafkas: Vec<EventKafkaOutput>,
    /// The names of the event recorder's `stdout_outputs`, which write events to standard output.
    pub stdouts: Vec<String>,
}

#[derive(Clone, Debug)]
pub struct EventFileOutput {
    /// The name that the configuration gives to this output of the event recorder. Empty if it gives none.
    pub name: String,
    pub path: PathBuf,
}

#[derive(Clone, Debug)]
pub struct EventWebhookOutput {
    pub name: String,
    pub url: Secret,
    pub http: HttpConfig,
    pub timeout: Duration,
    pub workers: usize,
    pub max_retries: usize,
    pub retry_backoff: Duration,
    pub batch: Option<EventBatch>,
}

/// The limits for sending several events in one webhook request, as a JSON array.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EventBatch {
    pub max_events: usize,
    pub max_bytes: usize,
    pub flush_interval: Duration,
}

#[derive(Clone, Debug)]
pub struct EventKafkaOutput {
    pub name: String,
    pub brokers: Vec<String>,
    pub topic: String,
    pub client_id: String,
    /// The encoding of events: `json` or `protobuf`.
    pub format: String,
    /// Which brokers have to acknowledge a write: `none`, `leader` or `all`.
    pub acks: String,
    /// The compression codec: `none`, `gzip`, `snappy`, `lz4` or `zstd`.
    pub compression: String,
    pub buffer_size: usize,
    /// The TLS settings, or `None` for a plaintext connection.
    pub tls: Option<TlsConfig>,
}
