//! Converts the validated configuration file to the model that the rest of the program reads.

use std::{collections::BTreeMap, path::PathBuf, sync::Arc, time::Duration};

use super::{
    model::{
        Config, EventBatch, EventFileOutput, EventKafkaOutput, EventRecorderConfig, EventWebhookOutput, Global,
        InhibitRule, Receiver, Route,
    },
    schema::{
        observe, route as file_route,
        top::{self, File},
    },
};
use crate::{
    alert::{
        Labels,
        matcher::{MatchOp, Matcher, Matchers},
        timeinterval::TimeInterval,
    },
    go::yaml::decode::{Dump as _, Stop, Structure as _},
    net::{
        otlp::{TracingClient, TracingConfig},
        settings::{
            Secret,
            client::{headers, http_config, tls_config},
            http::Http,
            values::{MatcherList, Pattern},
        },
    },
};

/// Converts the decoded configuration `file` to the [`Config`] that the program runs with. `file` must have been
/// validated, and its integrations must have inherited their defaults from `global`.
///
/// # Errors
/// A regular expression does not compile, or there is no route. Neither can happen with a validated file.
pub fn config(file: &File) -> Result<Config, Stop> {
    let global = file.global.as_deref().cloned().unwrap_or_else(top::Global::initial);
    let root = file.route.as_deref().ok_or_else(|| Stop::because("no routes provided"))?;

    let receivers: Vec<_> = file.receivers.iter().map(|receiver| Arc::new(receiver_of(receiver))).collect();
    let by_name = receivers.iter().map(|receiver| (Arc::clone(&receiver.name), Arc::clone(receiver))).collect();

    Ok(Config {
        global: Global {
            resolve_timeout: global.resolve_timeout.0,
            http: http_config(global.http_config.as_deref().unwrap_or(&Http::initial())),
        },
        route: Arc::new(route(root, &Inherited::default(), None)?),
        inhibit_rules: file.inhibit_rules.iter().map(inhibit_rule).collect::<Result<_, _>>()?,
        receivers,
        receivers_by_name: Arc::new(by_name),
        templates: file.templates.iter().map(PathBuf::from).collect(),
        time_intervals: time_intervals(file),
        tracing: file.tracing.as_deref().map(tracing),
        event_recorder: (!file.event_recorder.is_zero()).then(|| event_recorder(&file.event_recorder)),
    })
}

/// The settings that a route inherits from its parent.
struct Inherited {
    receiver: Arc<str>,
    group_by: Vec<String>,
    group_by_all: bool,
    group_wait: Duration,
    group_interval: Duration,
    repeat_interval: Duration,
    labels: BTreeMap<String, String>,
    key: String,
    id: String,
}

impl Default for Inherited {
    fn default() -> Self {
        Inherited {
            receiver: Arc::from(""),
            group_by: Vec::new(),
            group_by_all: false,
            group_wait: Duration::from_secs(30),
            group_interval: Duration::from_secs(300),
            repeat_interval: Duration::from_secs(4 * 3600),
            labels: BTreeMap::new(),
            key: String::new(),
            id: String::new(),
        }
    }
}

/// Converts a route and its children. `index` is its position among its siblings, or `None` for the root.
fn route(file: &file_route::Route, parent: &Inherited, index: Option<usize>) -> Result<Route, Stop> {
    let matchers = matchers(&file.match_equal, &file.match_re.0, &file.matchers)?;
    let receiver = if file.receiver.is_empty() { parent.receiver.clone() } else { Arc::from(file.receiver.as_str()) };
    let (group_by, group_by_all) = match &file.group_by.0 {
        None => (parent.group_by.clone(), parent.group_by_all),
        Some(names) if names.iter().any(|name| name == file_route::ALL_LABELS) => (Vec::new(), true),
        Some(names) => (names.clone(), false),
    };

    let mut labels = parent.labels.clone();
    labels.extend(file.labels.iter().map(|(name, value)| (name.clone(), value.clone())));
    let (key, id) = match index {
        None => (matchers.to_string(), matchers.to_string()),
        Some(index) => (format!("{}/{matchers}", parent.key), format!("{}/{matchers}/{index}", parent.id)),
    };

    let own = Inherited {
        receiver,
        group_by,
        group_by_all,
        group_wait: file.group_wait.map_or(parent.group_wait, |wait| wait.0),
        group_interval: file.group_interval.map_or(parent.group_interval, |interval| interval.0),
        repeat_interval: file.repeat_interval.map_or(parent.repeat_interval, |interval| interval.0),
        labels,
        key,
        id,
    };

    let routes = file
        .routes
        .iter()
        .flatten()
        .enumerate()
        .map(|(index, child)| route(child, &own, Some(index)).map(Arc::new))
        .collect::<Result<_, _>>()?;

    Ok(Route {
        receiver: own.receiver,
        group_by: own.group_by,
        group_by_all: own.group_by_all,
        matchers,
        continue_: file.continue_,
        group_wait: own.group_wait,
        group_interval: own.group_interval,
        repeat_interval: own.repeat_interval,
        mute_time_intervals: file.mute_time_intervals.clone(),
        active_time_intervals: file.active_time_intervals.clone(),
        labels: own.labels,
        routes,
        key: own.key.into(),
        id: own.id.into(),
    })
}

pub(super) fn inhibit_rule(file: &file_route::InhibitRule) -> Result<InhibitRule, Stop> {
    Ok(InhibitRule {
        name: file.name.clone(),
        source: matchers(&file.source_match, &file.source_match_re.0, &file.source_matchers)?,
        target: matchers(&file.target_match, &file.target_match_re.0, &file.target_matchers)?,
        equal: file.equal.clone(),
    })
}

pub(super) fn matchers(
    equal: &BTreeMap<String, String>,
    patterns: &BTreeMap<String, Pattern>,
    list: &MatcherList,
) -> Result<Matchers, Stop> {
    let mut all = list.0.clone();
    for (name, value) in equal {
        all.push(Matcher::new(MatchOp::Equal, name.as_str(), value.as_str())?);
    }
    for (name, pattern) in patterns {
        // Route and group keys show the expression with its anchors.
        let value = Pattern::anchored(pattern.0.as_deref().unwrap_or_default());
        all.push(Matcher::new(MatchOp::Regex, name.as_str(), value)?);
    }

    Ok(Matchers::new(all))
}

fn receiver_of(file: &top::Receiver) -> Receiver {
    Receiver {
        name: Arc::from(file.name.as_str()),
        labels: Labels::from_pairs(&file.labels),
        integrations: file.integrations.configs(),
    }
}

fn time_intervals(file: &File) -> BTreeMap<String, Arc<TimeInterval>> {
    let interval = |specs: &[file_route::Spec]| {
        Arc::new(TimeInterval { specs: specs.iter().map(file_route::Spec::model).collect() })
    };

    let muting = file.mute_time_intervals.iter().map(|named| (named.name.clone(), interval(&named.time_intervals)));
    let others = file.time_intervals.iter().map(|named| (named.name.clone(), interval(&named.time_intervals)));
    muting.chain(others).collect()
}

fn tracing(file: &observe::Tracing) -> TracingConfig {
    TracingConfig {
        client: if file.client_type == "http" { TracingClient::Http } else { TracingClient::Grpc },
        endpoint: file.endpoint.clone(),
        sampling_fraction: file.sampling_fraction,
        insecure: file.insecure,
        tls: file.tls_config.as_deref().map(tls_config).unwrap_or_default(),
        headers: file.headers.as_ref().map(headers).unwrap_or_default(),
        gzip: file.compression == "gzip",
        timeout: (!file.timeout.is_zero()).then_some(file.timeout.0),
    }
}

fn event_recorder(file: &observe::EventRecorder) -> EventRecorderConfig {
    EventRecorderConfig {
        files: file
            .file_outputs
            .iter()
            .map(|output| EventFileOutput { name: output.name.clone(), path: PathBuf::from(&output.path) })
            .collect(),
        webhooks: file.webhook_outputs.iter().map(event_webhook).collect(),
        kafkas: file.kafka_outputs.iter().map(event_kafka).collect(),
        stdouts: file.stdout_outputs.iter().map(|output| output.name.clone()).collect(),
    }
}

/// Converts a configured count, such as a number of workers. Returns `default` if `given` is zero or negative.
fn count(given: i64, default: usize) -> usize {
    usize::try_from(given).ok().filter(|count| *count > 0).unwrap_or(default)
}

fn interval(given: Duration, default: Duration) -> Duration {
    if given.is_zero() { default } else { given }
}

fn event_webhook(file: &observe::WebhookOutput) -> EventWebhookOutput {
    EventWebhookOutput {
        name: file.name.clone(),
        url: Secret(file.url.as_ref().map(|url| url.0.to_string()).unwrap_or_default().into()),
        http: http_config(file.http_config.as_deref().unwrap_or(&Http::initial())),
        timeout: interval(file.timeout.0, Duration::from_secs(10)),
        workers: count(file.workers, 4),
        max_retries: count(file.max_retries, 3),
        retry_backoff: interval(file.retry_backoff.0, Duration::from_millis(500)),
        batch: file.batch.then(|| EventBatch {
            max_events: count(file.batch_max_events, 100),
            max_bytes: count(file.batch_max_bytes, 1_048_576),
            flush_interval: interval(file.batch_flush_interval.0, Duration::from_millis(100)),
        }),
    }
}

fn event_kafka(file: &observe::KafkaOutput) -> EventKafkaOutput {
    let or = |given: &str, default: &str| if given.is_empty() { default.to_owned() } else { given.to_owned() };
    EventKafkaOutput {
        name: file.name.clone(),
        brokers: file.brokers.clone(),
        topic: file.topic.clone(),
        client_id: or(&file.client_id, "alertmanager"),
        format: or(&file.format, "json"),
        acks: or(&file.acks, "leader"),
        compression: or(&file.compression, "none"),
        buffer_size: count(file.buffer_size, 1024),
        tls: file.tls_config.as_deref().map(tls_config),
    }
}
