//! Opens the event recorder's outputs for one configuration, and passes events to each output in its schema and
//! encoding.

use std::{collections::HashMap, io, sync::Arc, time::Duration};

use bytes::Bytes;
use futures_util::future::join_all;
use prometheus::IntCounter;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, mpsc},
    task::JoinSet,
    time::timeout,
};

use super::{
    Event, EventMetrics, kafka,
    lines::{FileOutput, LineOutput},
    schema::{Encoding, Record, Schema},
    webhook,
};
use crate::{
    base::host_port::HostPortError,
    config::model::EventRecorderConfig,
    net::http_client::{ClientOptions, HttpConfigError},
};

/// The assumed size of an event in bytes, used to derive a memory limit for an output's queue from its capacity in
/// events. Counting events is not enough, because one event may list all alerts of a large group.
const BYTES_PER_EVENT: usize = 2 << 10;
const QUEUE_BYTES_MIN: usize = 16 << 20;
const QUEUE_BYTES_MAX: usize = 256 << 20;

/// Why an output cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum OutputError {
    #[error("file {path}: {source}")]
    File { path: String, source: io::Error },
    #[error("webhook: {0}")]
    Webhook(HttpConfigError),
    #[error("kafka: brokers: {0}")]
    KafkaBroker(HostPortError),
    #[error("kafka: tls_config: {0}")]
    KafkaTls(HttpConfigError),
    #[error("kafka: {0} is too long")]
    KafkaTooLong(&'static str),
}

impl OutputError {
    /// Returns the type of the failed output: `file`, `webhook` or `kafka`.
    pub(super) fn output_type(&self) -> &'static str {
        match self {
            OutputError::File { .. } => "file",
            OutputError::Webhook(_) => "webhook",
            OutputError::KafkaBroker(_) | OutputError::KafkaTls(_) | OutputError::KafkaTooLong(_) => "kafka",
        }
    }
}

#[derive(Default)]
pub struct Outputs {
    local: Vec<(Identity, LineOutput)>,
    remote: Vec<Remote>,
}

/// An output's type, its label in metrics, and the schema of its events.
struct Identity {
    kind: &'static str,
    /// The value of the label `output` in metrics and log lines.
    label: String,
    schema: Schema,
}

impl Identity {
    /// Chooses an output's metric label and event schema. With a configured `name`, the output gets the schema of
    /// Alertmanager 0.35, which requires names. Without one, it gets the schema of earlier releases, which reject
    /// names, and its label uses `target`, the destination.
    fn new(kind: &'static str, name: &str, target: &str) -> Self {
        let (schema, suffix) = if name.is_empty() { (Schema::V1, target) } else { (Schema::V2, name) };
        let label = if suffix.is_empty() { kind.to_owned() } else { format!("{kind}:{suffix}") };
        Identity { kind, label, schema }
    }
}

/// An output's queue, and the tasks that send its events over the network. The tasks end when the queue is closed and
/// empty.
pub struct Workers {
    pub queue: mpsc::Sender<Bytes>,
    pub tasks: JoinSet<()>,
}

/// An output that sends events over the network: a webhook or a Kafka topic.
struct Remote {
    identity: Identity,
    encoding: Encoding,
    workers: Workers,
    drops: IntCounter,
    /// Limits the bytes that are queued or in flight, with one permit for each byte.
    byte_budget: Arc<Semaphore>,
    bytes_max: u32,
}

/// An encoded event in an output's queue. It counts against the queue's limit in bytes until it is dropped.
struct Queued {
    bytes: Bytes,
    _permit: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for Queued {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Outputs {
    /// Opens the outputs in `config`. Returns those that can be used, and an error for each of the others.
    pub fn open(
        config: Option<&EventRecorderConfig>,
        instance: &str,
        options: &ClientOptions,
        metrics: &EventMetrics,
    ) -> (Self, Vec<OutputError>) {
        let mut outputs = Outputs::default();
        let mut errors = Vec::new();
        let Some(config) = config else { return (outputs, errors) };

        for output in &config.files {
            let path = output.path.display().to_string();
            match FileOutput::open(&output.path) {
                Ok(file) => outputs.local.push((Identity::new("file", &output.name, &path), LineOutput::File(file))),
                Err(source) => errors.push(OutputError::File { path, source }),
            }
        }
        outputs.local.extend(config.stdouts.iter().map(|name| (Identity::new("stdout", name, ""), LineOutput::Stdout)));

        let mut add_remote = |identity: Identity, encoding, started| match started {
            Ok(workers) => {
                let drops = metrics.output_drops.with_label_values(&[&identity.label]);
                outputs.remote.push(Remote::new(identity, encoding, workers, drops));
            }
            Err(error) => errors.push(error),
        };
        for output in &config.webhooks {
            let identity = Identity::new("webhook", &output.name, &webhook::without_secrets(&output.url.0));
            let started = webhook::start(output, &identity.label, options).map_err(OutputError::Webhook);
            add_remote(identity, Encoding::Json, started);
        }
        for output in &config.kafkas {
            let identity = Identity::new("kafka", &output.name, &kafka::target(output));
            let started = kafka::start(output, &identity.label, instance, &options.clock, &metrics.kafka_errors);
            let encoding = if output.format == "protobuf" { Encoding::Protobuf } else { Encoding::Json };
            add_remote(identity, encoding, started);
        }

        (outputs, errors)
    }

    pub fn is_empty(&self) -> bool {
        self.local.is_empty() && self.remote.is_empty()
    }

    /// Whether any output wants an event each time that a known alert is posted again ([`Event::AlertReposted`]). Only
    /// outputs with the schema of Alertmanager 0.35 do.
    pub fn take_reposts(&self) -> bool {
        let local = self.local.iter().map(|(identity, _)| identity);
        local.chain(self.remote.iter().map(|remote| &remote.identity)).any(|identity| identity.schema == Schema::V2)
    }

    /// Writes `records` to the local outputs and queues them for the remote ones. Each event is encoded once for each
    /// combination of schema and encoding in use.
    pub async fn write(&mut self, records: Vec<Record>, instance: &str, metrics: &EventMetrics) {
        if records.is_empty() {
            return;
        }

        let mut batch = Batch { records, instance: instance.to_owned(), encoded: HashMap::new() };
        for remote in &self.remote {
            remote.enqueue(batch.encoded(remote.identity.schema, remote.encoding), metrics);
        }
        if self.local.is_empty() {
            return;
        }

        let mut local = std::mem::take(&mut self.local);
        let metrics = metrics.clone();
        let written = tokio::task::spawn_blocking(move || {
            for (identity, output) in &mut local {
                write_lines(output, &identity.label, batch.encoded(identity.schema, Encoding::Json), &metrics);
            }
            local
        });
        // An error means that the runtime is shutting down.
        self.local = written.await.unwrap_or_default();
    }

    /// Closes the queues, and waits up to `limit` for the queued events to be sent.
    pub async fn close(self, limit: Duration) {
        join_all(self.remote.into_iter().map(|remote| remote.close(limit))).await;
    }
}

/// An encoded event: the name of its type, for metrics, and its bytes.
type Encoded = (&'static str, Bytes);

struct Batch {
    records: Vec<Record>,
    instance: String,
    encoded: HashMap<(Schema, Encoding), Vec<Encoded>>,
}

impl Batch {
    fn encoded(&mut self, schema: Schema, encoding: Encoding) -> &[Encoded] {
        let encode = |record: &Record| (record.event.kind(), record.encode(&self.instance, schema, encoding).into());
        let is_taken = |record: &&Record| schema == Schema::V2 || !matches!(record.event, Event::AlertReposted { .. });

        self.encoded
            .entry((schema, encoding))
            .or_insert_with(|| self.records.iter().filter(is_taken).map(encode).collect())
    }
}

impl Remote {
    fn new(identity: Identity, encoding: Encoding, workers: Workers, drops: IntCounter) -> Self {
        let bytes =
            workers.queue.max_capacity().saturating_mul(BYTES_PER_EVENT).clamp(QUEUE_BYTES_MIN, QUEUE_BYTES_MAX);
        let byte_budget = Arc::new(Semaphore::new(bytes));
        let bytes_max = u32::try_from(bytes).unwrap_or(u32::MAX);
        Remote { identity, encoding, workers, drops, byte_budget, bytes_max }
    }

    /// Queues the encoded event `bytes`, or returns `false` if the queue is full. An event that is larger than the
    /// queue's whole limit in bytes is accepted if nothing else is queued or in flight.
    fn offer(&self, bytes: &Bytes) -> bool {
        let size = u32::try_from(bytes.len()).unwrap_or(u32::MAX).min(self.bytes_max);
        let Ok(permit) = Arc::clone(&self.byte_budget).try_acquire_many_owned(size) else { return false };
        self.workers.queue.try_send(Bytes::from_owner(Queued { bytes: bytes.clone(), _permit: permit })).is_ok()
    }

    fn enqueue(&self, events: &[Encoded], metrics: &EventMetrics) {
        let Identity { kind, label, .. } = &self.identity;
        let mut dropped = 0;
        for (event_type, bytes) in events {
            if !self.offer(bytes) {
                dropped += 1;
            }
            metrics.count(event_type, label, true, bytes.len());
        }

        if dropped > 0 {
            self.drops.inc_by(dropped);
            let queue = if *kind == "kafka" { "Kafka event recorder buffer" } else { "Event recorder webhook queue" };
            tracing::warn!(component = "eventrecorder", output = label, dropped, "{queue} full, dropping event");
        }
    }

    async fn close(self, limit: Duration) {
        let Identity { kind, label, .. } = self.identity;
        let Workers { queue, mut tasks } = self.workers;
        drop(queue);

        let all_done = async { while tasks.join_next().await.is_some() {} };
        if timeout(limit, all_done).await.is_err() {
            tracing::warn!(
                component = "eventrecorder",
                output = label,
                "Event recorder {kind} shutdown timed out, dropping events"
            );
        }
    }
}

fn write_lines(output: &mut LineOutput, label: &str, events: &[Encoded], metrics: &EventMetrics) {
    let mut text = Vec::with_capacity(events.iter().map(|(_, line)| line.len() + 1).sum());
    for (_, line) in events {
        text.extend_from_slice(line);
        text.push(b'\n');
    }

    let written = output.write(&text);
    for (event_type, line) in events {
        metrics.count(event_type, label, written.is_ok(), line.len() + 1);
    }
    if let Err(error) = written {
        tracing::error!(component = "eventrecorder", output = label, err = %error, "Failed to write event");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_events_fill_a_queue_by_their_bytes() {
        let (queue, mut events) = mpsc::channel(1_024);
        let workers = Workers { queue, tasks: JoinSet::new() };
        let drops = IntCounter::new("drops", "-").unwrap();
        let remote = Remote::new(Identity::new("webhook", "", ""), Encoding::Json, workers, drops);
        let half = Bytes::from(vec![1; QUEUE_BYTES_MIN / 2]);
        let huge = Bytes::from(vec![2; QUEUE_BYTES_MIN + 1]);

        assert_eq!([&half, &half, &half].map(|event| remote.offer(event)), [true, true, false]);
        assert!(events.try_recv().unwrap() == half);
        assert!(!remote.offer(&huge));
        assert!(events.try_recv().unwrap() == half);
        assert!(remote.offer(&huge));
    }
}
