//! The checked model: what the rest of the program reads. Every default is filled in, every reference
//! resolved, every matcher compiled. How it is read from YAML, and written back masked, is elsewhere.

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
    /// In file order, unused ones included.
    pub receivers: Vec<Arc<Receiver>>,
    /// The same receivers.
    pub receivers_by_name: Arc<HashMap<Arc<str>, Arc<Receiver>>>,
    /// Globs, relative ones already joined to the file's folder.
    pub templates: Vec<PathBuf>,
    /// `time_intervals` and `mute_time_intervals`: one namespace.
    pub time_intervals: BTreeMap<String, Arc<TimeInterval>>,
    /// `None`: no block in the file, tracing is off.
    pub tracing: Option<TracingConfig>,
    /// `None`: no block in the file. Acts only with the feature flag `event-recorder`.
    pub event_recorder: Option<EventRecorderConfig>,
}

impl Config {
    /// The receiver of that name.
    #[must_use]
    pub fn receiver(&self, name: &str) -> Option<&Arc<Receiver>> {
        self.receivers_by_name.get(name)
    }
}

/// The parts of `global` that are used at run time. Integrations inherit theirs at load time.
#[derive(Clone, Debug)]
pub struct Global {
    /// How long an alert without `endsAt` fires. Zero: it is resolved on arrival.
    pub resolve_timeout: Duration,
    pub http: HttpConfig,
}

/// One node of the routing tree, inheritance applied (except the intervals, which are not inherited).
#[derive(Clone, Debug)]
pub struct Route {
    pub receiver: Arc<str>,
    pub group_by: Vec<String>,
    /// `group_by: ['...']`.
    pub group_by_all: bool,
    /// Sorted by name, value, type.
    pub matchers: Matchers,
    pub continue_: bool,
    pub group_wait: Duration,
    pub group_interval: Duration,
    pub repeat_interval: Duration,
    pub mute_time_intervals: Vec<String>,
    pub active_time_intervals: Vec<String>,
    /// Template strings, parent's merged in.
    pub labels: BTreeMap<String, String>,
    pub routes: Vec<Arc<Route>>,
    /// Keys from the root joined by `/`; shared by siblings of equal matchers
    /// (tests/alertmanager/matchers-and-time.md).
    pub key: Arc<str>,
    /// Like `key` with `/index` after each level: unique.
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

    /// The name and the template of each label.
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
    /// Includes `name`.
    pub labels: Labels,
    /// In dump order of the lists, then list order.
    pub integrations: Vec<IntegrationConfig>,
}

/// `event_recorder`: where events are written.
#[derive(Clone, Debug, Default)]
pub struct EventRecorderConfig {
    pub files: Vec<EventFileOutput>,
    pub webhooks: Vec<EventWebhookOutput>,
    pub kafkas: Vec<EventKafkaOutput>,
    /// The name of each output.
    pub stdouts: Vec<String>,
}

#[derive(Clone, Debug)]
pub struct EventFileOutput {
    /// Empty if none is given, as for all outputs.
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

/// Several events in one request, as a JSON array.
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
    /// `json` or `protobuf`.
    pub format: String,
    /// `none`, `leader` or `all`.
    pub acks: String,
    /// `none`, `gzip`, `snappy`, `lz4` or `zstd`.
    pub compression: String,
    pub buffer_size: usize,
    /// `None`: plaintext.
    pub tls: Option<TlsConfig>,
}
