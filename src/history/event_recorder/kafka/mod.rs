//! The Kafka output. All records have the host name as their key, so they go to one partition.
//!
//! One task asks a broker for that partition's leader, connects to it, and sends one batch at a time, which
//! keeps the order. After an error it starts over with the same batch, so a lost response causes duplicates.

mod connection;
mod error;
#[cfg(test)]
mod tests;
mod wire;

use std::{io, time::Duration};

use bytes::Bytes;
use prometheus::IntCounterVec;
use tokio::{
    sync::{Semaphore, mpsc},
    task::JoinSet,
    time::{Instant, sleep, sleep_until},
};

use self::{
    connection::{Connection, Connector},
    error::Error,
    wire::{Acks, Compression, Request},
};
use super::outputs::{OutputError, Workers};
use crate::{
    base::{
        clock::Clock,
        host_port::{HostPort, HostPortError},
    },
    config::model::EventKafkaOutput,
    net::http_client::{Dialer, client_config},
};

const DEFAULT_PORT: u16 = 9092;
/// How many events the queue holds in addition to the configured `buffer_size`. Alertmanager's Kafka client library
/// buffers that many on its own, and a burst that fits there must fit here too.
const CLIENT_BUFFER: usize = 10_000;
/// The size in bytes at which no more events are added to a batch. It is half of what brokers accept by default.
const BATCH_BYTES: usize = 512 << 10;
/// The maximum size of one event in bytes. Brokers close the connection on a request above 100 MiB, so such a request
/// would be retried for ever.
const EVENT_BYTES_MAX: usize = 64 << 20;
const BACKOFF_MIN: Duration = Duration::from_millis(100);
const BACKOFF_MAX: Duration = Duration::from_secs(10);
/// How long the producer uses a Kafka partition's leader before it looks up the leader again. The topic may have gained
/// partitions by then, and firewalls drop idle connections.
const LEADER_AGE_MAX: Duration = Duration::from_secs(180);
/// The maximum number of brokers that are remembered from metadata, in addition to the configured ones.
const LEARNED_MAX: usize = 100;
/// The longest throttle time that the producer accepts from a broker.
const THROTTLE_MAX: Duration = Duration::from_mins(5);

struct Producer {
    label: String,
    configured: Vec<HostPort>,
    /// The brokers that can be asked for metadata: the configured ones, and those learned from earlier metadata. The
    /// broker at the front is asked. After any failure it moves to the back, since its metadata may be stale.
    brokers: Vec<HostPort>,
    /// The time before which nothing is sent, because a broker that enforces a quota would not read it (KIP-219).
    throttled_until: Instant,
    connector: Connector,
    topic: String,
    key: Bytes,
    acks: Acks,
    compression: Compression,
    clock: Clock,
    errors: IntCounterVec,
    leader: Option<Leader>,
}

struct Leader {
    connection: Connection,
    partition: i32,
    valid_until: Instant,
}

/// Returns the sorted broker addresses and the topic as one text. It identifies the output in metrics and logs if the
/// configuration gives it no `name`.
pub fn target(config: &EventKafkaOutput) -> String {
    let mut brokers = config.brokers.clone();
    brokers.sort();
    format!("{}/{}", brokers.join(","), config.topic)
}

/// Starts the producer. It connects when the first event arrives.
pub fn start(
    config: &EventKafkaOutput,
    label: &str,
    instance: &str,
    clock: &Clock,
    errors: &IntCounterVec,
) -> Result<Workers, OutputError> {
    for (key, value) in [("topic", &config.topic), ("client_id", &config.client_id)] {
        if value.len() > wire::STRING_BYTES_MAX {
            return Err(OutputError::KafkaTooLong(key));
        }
    }
    if let Some(tls) = &config.tls {
        client_config(tls).map_err(OutputError::KafkaTls)?;
    }

    let brokers: Result<_, _> = config.brokers.iter().map(|broker| address(broker)).collect();
    let brokers: Vec<HostPort> = brokers.map_err(OutputError::KafkaBroker)?;
    let producer = Producer {
        label: label.to_owned(),
        configured: brokers.clone(),
        brokers,
        throttled_until: clock.monotonic(),
        connector: Connector {
            dialer: Dialer::new(clock.clone()),
            tls: config.tls.clone(),
            client_id: config.client_id.clone(),
        },
        topic: config.topic.clone(),
        key: Bytes::from(instance.to_owned()),
        acks: match config.acks.as_str() {
            "none" => Acks::None,
            "all" => Acks::All,
            _ => Acks::Leader,
        },
        compression: match config.compression.as_str() {
            "gzip" => Compression::Gzip,
            "snappy" => Compression::Snappy,
            "lz4" => Compression::Lz4,
            "zstd" => Compression::Zstd,
            _ => Compression::None,
        },
        clock: clock.clone(),
        errors: errors.clone(),
        leader: None,
    };

    let (queue, events) = mpsc::channel(config.buffer_size.saturating_add(CLIENT_BUFFER).min(Semaphore::MAX_PERMITS));
    Ok(Workers { queue, tasks: JoinSet::from_iter([producer.run(events)]) })
}

fn address(broker: &str) -> Result<HostPort, HostPortError> {
    match broker.parse() {
        Err(HostPortError::MissingPort(_)) => format!("{broker}:{DEFAULT_PORT}").parse(),
        parsed => parsed,
    }
}

impl Producer {
    async fn run(mut self, mut events: mpsc::Receiver<Bytes>) {
        while let Some(first) = events.recv().await {
            let mut size = first.len();
            let mut batch = vec![first];
            while size < BATCH_BYTES
                && let Ok(event) = events.try_recv()
            {
                size += event.len();
                batch.push(event);
            }

            self.deliver(&batch).await;
        }
    }

    /// Sends a `batch` of events to Kafka. A batch that is too large is split in halves, repeatedly. So an event is
    /// dropped for its size only if it is too large on its own.
    async fn deliver(&mut self, batch: &[Bytes]) {
        let mut parts = vec![batch];
        while let Some(part) = parts.pop() {
            match self.produce_with_retries(part).await {
                Ok(()) => {}
                Err(error) if error.is_too_large() && part.len() > 1 => {
                    let (first, second) = part.split_at(part.len() / 2);
                    parts.extend([second, first]);
                }
                Err(error) => self.report(&error, part.len()),
            }
        }
    }

    async fn produce_with_retries(&mut self, events: &[Bytes]) -> Result<(), Error> {
        if events.iter().any(|event| event.len() > EVENT_BYTES_MAX) {
            return Err(Error::Oversized);
        }

        let key = self.key.clone();
        let events = events.to_vec();
        let compression = self.compression;
        let time_ms = self.clock.now().timestamp_millis();
        let batch = tokio::task::spawn_blocking(move || wire::record_batch(&key, &events, time_ms, compression));
        let batch = batch.await.map_err(io::Error::other).flatten().map_err(Error::Encoding)?;

        let mut backoff = BACKOFF_MIN;
        loop {
            match self.produce(&batch).await {
                Err(error) if !error.is_final() => self.report(&error, 0),
                result => return result,
            }

            self.brokers.rotate_left(1);
            sleep(backoff).await;
            backoff = (backoff * 2).min(BACKOFF_MAX);
        }
    }

    /// Makes one attempt to send the encoded `batch` to the broker that leads the Kafka partition. The connection is
    /// kept only if the attempt succeeds.
    async fn produce(&mut self, batch: &[u8]) -> Result<(), Error> {
        if self.clock.monotonic() < self.throttled_until {
            sleep_until(self.throttled_until).await;
        }

        let now = self.clock.monotonic();
        self.leader.take_if(|leader| now >= leader.valid_until || !leader.connection.is_idle());
        let mut leader = match self.leader.take() {
            Some(leader) => leader,
            None => self.connect_to_leader().await?,
        };

        leader.connection.send(&Request::produce(&self.topic, leader.partition, self.acks, batch)).await?;
        if self.acks != Acks::None {
            let (code, throttle) = wire::read_produced(&leader.connection.receive().await?)?;
            self.throttled_until = self.clock.monotonic() + throttle.min(THROTTLE_MAX);
            Error::check(code)?;
        }

        self.leader = Some(leader);
        Ok(())
    }

    async fn connect_to_leader(&mut self) -> Result<Leader, Error> {
        let broker = self.brokers.first().ok_or(Error::NO_LEADER)?.clone();
        let mut connection = self.connector.connect(&broker).await?;
        connection.send(&Request::metadata(&self.topic)).await?;
        let metadata = connection.receive().await?;
        self.learn(wire::read_brokers(&metadata)?);

        let (partition, leader) = wire::read_leader(&metadata, &self.key)?;
        if leader != broker {
            connection = self.connector.connect(&leader).await?;
        }
        Ok(Leader { connection, partition, valid_until: self.clock.monotonic() + LEADER_AGE_MAX })
    }

    fn learn(&mut self, mut named: Vec<HostPort>) {
        named.truncate(LEARNED_MAX);
        // A broker that is still starting lists no brokers, so the known ones are kept.
        if !named.is_empty() {
            self.brokers.retain(|broker| self.configured.contains(broker) || named.contains(broker));
        }

        named.retain(|broker| !self.brokers.contains(broker));
        self.brokers.append(&mut named);
    }

    fn report(&self, error: &Error, dropped: usize) {
        self.errors.with_label_values(&[self.label.as_str(), error.label()]).inc();
        tracing::warn!(
            component = "eventrecorder",
            output = self.label,
            dropped,
            err = %error,
            "Kafka event recorder produce failed"
        );
    }
}
