//! Alertmanager's event recorder: writes events to the outputs of the section `event_recorder`
//! (docs/reference/event-recorder.md).
//!
//! Other modules call [`Events::record`]. That costs nothing without outputs, and never waits: an event that does not
//! fit into the queue is dropped and counted. One task encodes events and passes them to the outputs: files and
//! standard output take lines, webhooks and Kafka have queues and workers of their own. Nothing reads the events back,
//! and nothing depends on them.

mod encoder;
mod kafka;
mod lines;
mod model;
mod outputs;
mod schema;
mod webhook;

#[cfg(test)]
mod tests;

use std::{
    fmt,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use prometheus::{IntCounterVec, IntGauge, Opts, Registry};
use tokio::{
    sync::{Mutex, mpsc, oneshot},
    task::JoinHandle,
};

pub use self::{
    model::{Event, Group, Notification, Reason},
    outputs::OutputError,
};
use self::{outputs::Outputs, schema::Record};
use crate::{
    base::{clock::Clock, tasks::vital},
    config::model::EventRecorderConfig,
    net::http_client::ClientOptions,
};

/// The maximum number of events in the writer's queue. Further events are dropped.
const QUEUE_MAX: usize = 8192;
/// The maximum number of events that are written together.
const BATCH_MAX: usize = 256;
/// How long an output that a reload has replaced may take to send its remaining events.
const REPLACED_GRACE: Duration = Duration::from_secs(30);

/// A callback that returns this node's position in the cluster, or 0 if there is no cluster.
pub type Position = Arc<dyn Fn() -> u32 + Send + Sync>;

/// A handle to the event recorder. Clones share the same recorder.
#[derive(Clone)]
pub struct Events(Option<Arc<Inner>>);

struct Inner {
    instance: String,
    clock: Clock,
    metrics: EventMetrics,
    queue: mpsc::Sender<Item>,
    has_outputs: AtomicBool,
    takes_reposts: AtomicBool,
    position: OnceLock<Position>,
    writer: Mutex<Option<JoinHandle<()>>>,
}

/// A message to the task that writes events: an event to write, or new outputs to switch to.
enum Item {
    Event(Box<Record>),
    /// Tells the writer task to switch to these outputs. Once all earlier events are written, it returns the old
    /// outputs through the channel.
    Outputs(Outputs, oneshot::Sender<Outputs>),
}

/// The event recorder's Prometheus metrics. They have the same names as in Alertmanager.
#[derive(Clone, Debug)]
pub struct EventMetrics {
    recorded: IntCounterVec,
    bytes: IntCounterVec,
    dropped: IntCounterVec,
    kafka_errors: IntCounterVec,
    output_drops: IntCounterVec,
    queue_length: IntGauge,
}

impl EventMetrics {
    /// Creates and registers the metrics.
    #[must_use]
    #[allow(clippy::expect_used, reason = "names and labels are constants of this function")]
    pub fn new(registry: &Registry) -> Self {
        let counter = |name: &str, help: &str, labels: &[&str]| {
            let counter = IntCounterVec::new(Opts::new(format!("alertmanager_{name}"), help), labels);
            let counter = counter.expect("a valid metric");
            registry.register(Box::new(counter.clone())).expect("a metric of a new name");
            counter
        };

        let queue_length = IntGauge::new("alertmanager_event_recorder_queue_length", "Events that wait to be written.");
        let queue_length = queue_length.expect("a valid metric");
        registry.register(Box::new(queue_length.clone())).expect("a metric of a new name");

        let of_output = &["event_type", "output"][..];
        EventMetrics {
            recorded: counter(
                "events_recorded_total",
                "Events written to an output, or not.",
                &["event_type", "output", "result"],
            ),
            bytes: counter("event_recorder_bytes_written_total", "Bytes of events written.", of_output),
            dropped: counter("events_dropped_total", "Events dropped because too many waited.", &["event_type"]),
            kafka_errors: counter(
                "event_kafka_produce_errors_total",
                "Failed attempts to produce events to Kafka.",
                &["output", "error_type"],
            ),
            output_drops: counter(
                "event_output_drops_total",
                "Events dropped by an output because too many waited for it.",
                &["output"],
            ),
            queue_length,
        }
    }
}

impl fmt::Debug for Events {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0.is_some() { "Events" } else { "Events(off)" })
    }
}

impl Events {
    /// Returns a recorder that is switched off, and drops all events.
    #[must_use]
    pub fn off() -> Self {
        Events(None)
    }

    /// Starts a recorder without outputs; [`Events::begin`] adds them. Must be called inside a tokio runtime.
    #[must_use]
    pub fn start(instance: &str, clock: &Clock, metrics: EventMetrics) -> Self {
        let (queue, items) = mpsc::channel(QUEUE_MAX);
        let inner = Arc::new(Inner {
            instance: instance.to_owned(),
            clock: clock.clone(),
            metrics: metrics.clone(),
            queue,
            has_outputs: AtomicBool::new(false),
            takes_reposts: AtomicBool::new(false),
            position: OnceLock::new(),
            writer: Mutex::default(),
        });

        let handle = tokio::spawn(vital("event recorder", write_events(items, instance.to_owned(), metrics)));
        if let Ok(mut slot) = inner.writer.try_lock() {
            *slot = Some(handle);
        }
        Events(Some(inner))
    }

    /// Sets the callback that provides the events' field `clusterPosition`.
    pub fn set_position(&self, position: Position) {
        if let Some(inner) = &self.0 {
            // Called once, after the cluster has started.
            let _ = inner.position.set(position);
        }
    }

    /// Whether any output is open, so that events are recorded. If not, [`Events::record`] does not even build its
    /// event.
    #[must_use]
    pub fn is_recording(&self) -> bool {
        self.0.as_ref().is_some_and(|inner| inner.has_outputs.load(Ordering::Relaxed))
    }

    /// Whether any output wants an event each time that a known alert is posted again ([`Event::AlertReposted`]). Only
    /// outputs with the schema of Alertmanager 0.35 do.
    #[must_use]
    pub fn takes_reposts(&self) -> bool {
        self.0.as_ref().is_some_and(|inner| inner.takes_reposts.load(Ordering::Relaxed))
    }

    /// Queues the event that `make` returns. If the queue is full, drops the event and counts it in a metric.
    pub fn record(&self, make: impl FnOnce() -> Event) {
        let Some(inner) = &self.0 else { return };
        if !self.is_recording() {
            return;
        }

        let event = make();
        let kind = event.kind();
        let position = inner.position.get().map_or(0, |position| position());

        // Reposts come in thousands. They may fill only half of the queue, so that they displace no other events.
        let is_excess = matches!(event, Event::AlertReposted { .. }) && inner.queue.capacity() < QUEUE_MAX / 2;
        let is_dropped = if is_excess {
            true
        } else {
            let record = Record { event, at: inner.clock.now(), position };
            inner.queue.try_send(Item::Event(Box::new(record))).is_err()
        };

        if is_dropped {
            inner.metrics.dropped.with_label_values(&[kind]).inc();
        }
        inner.show_length();
    }

    /// Opens the outputs in `config` when the node starts. An output that cannot be used is logged and left out.
    pub async fn begin(&self, config: Option<&EventRecorderConfig>, options: &ClientOptions) {
        let Some(inner) = &self.0 else { return };
        let (outputs, errors) = Outputs::open(config, &inner.instance, options, &inner.metrics);
        for error in errors {
            tracing::error!(
                component = "eventrecorder",
                err = %error,
                "Failed to create {} event recorder output",
                error.output_type()
            );
        }

        inner.replace(outputs).await;
    }

    /// Replaces the outputs after a reload. Earlier events still go to the old ones. If one of the new outputs cannot
    /// be used, the old ones stay.
    ///
    /// # Errors
    /// Returns the error of the first output that cannot be used.
    pub async fn apply(
        &self,
        config: Option<&EventRecorderConfig>,
        options: &ClientOptions,
    ) -> Result<(), OutputError> {
        let Some(inner) = &self.0 else { return Ok(()) };
        let (outputs, errors) = Outputs::open(config, &inner.instance, options, &inner.metrics);
        if let Some(error) = errors.into_iter().next() {
            return Err(error);
        }

        inner.replace(outputs).await;
        Ok(())
    }

    /// Writes the queued events, and waits up to `limit` for webhooks and Kafka. Later events are dropped.
    pub async fn close(&self, limit: Duration) {
        let Some(inner) = &self.0 else { return };
        inner.has_outputs.store(false, Ordering::Relaxed);

        let (done, replaced) = oneshot::channel();
        if inner.queue.send(Item::Outputs(Outputs::default(), done)).await.is_ok()
            && let Ok(old) = replaced.await
        {
            old.close(limit).await;
        }

        if let Some(writer) = inner.writer.lock().await.take() {
            writer.abort();
        }
    }
}

impl Inner {
    async fn replace(&self, outputs: Outputs) {
        let has_outputs = !outputs.is_empty();
        let takes_reposts = outputs.take_reposts();

        let (done, replaced) = oneshot::channel();
        // An error means that the writer has ended, which it does only when the program stops.
        if self.queue.send(Item::Outputs(outputs, done)).await.is_ok()
            && let Ok(old) = replaced.await
        {
            self.has_outputs.store(has_outputs, Ordering::Relaxed);
            self.takes_reposts.store(takes_reposts, Ordering::Relaxed);
            tokio::spawn(old.close(REPLACED_GRACE));
        }
    }

    fn show_length(&self) {
        let length = self.queue.max_capacity() - self.queue.capacity();
        self.metrics.queue_length.set(i64::try_from(length).unwrap_or(i64::MAX));
    }
}

/// The task that passes events to the current outputs.
async fn write_events(mut items: mpsc::Receiver<Item>, instance: String, metrics: EventMetrics) {
    let mut outputs = Outputs::default();
    let mut batch = Vec::with_capacity(BATCH_MAX);
    while items.recv_many(&mut batch, BATCH_MAX).await > 0 {
        metrics.queue_length.set(i64::try_from(items.len()).unwrap_or(i64::MAX));

        let mut records = Vec::new();
        for item in batch.drain(..) {
            match item {
                Item::Event(record) => records.push(*record),
                Item::Outputs(new, done) => {
                    outputs.write(std::mem::take(&mut records), &instance, &metrics).await;
                    // If the caller no longer waits, the old outputs are dropped here.
                    let _ = done.send(std::mem::replace(&mut outputs, new));
                }
            }
        }

        outputs.write(records, &instance, &metrics).await;
        // Let the outputs' workers run, or a burst would overflow their queues.
        tokio::task::yield_now().await;
    }
}

impl EventMetrics {
    fn count(&self, event_type: &str, output: &str, is_written: bool, bytes: usize) {
        let result = if is_written { "success" } else { "error" };
        self.recorded.with_label_values(&[event_type, output, result]).inc();
        if is_written {
            self.bytes.with_label_values(&[event_type, output]).inc_by(bytes as u64);
        }
    }
}
