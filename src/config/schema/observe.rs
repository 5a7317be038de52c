//! Defines the keys, defaults and checks of the configuration sections `tracing` and `event_recorder`.

use std::{
    collections::{BTreeMap, HashSet},
    sync::Arc,
};

use super::{
    http::{Header, Http, Tls},
    required,
};
use crate::{
    go::yaml::{
        decode::{Decoder, Dump as _, Stop},
        structure::structure,
    },
    net::settings::values::{PromDuration, SecretUrl},
};

structure! {
    Tracing "tracing" checked {
        client_type: String = "grpc".to_owned();
        endpoint: String;
        sampling_fraction: f64;
        insecure: bool;
        tls_config: Option<Box<Tls>>;
        headers: Option<BTreeMap<String, Header>>;
        compression: String;
        timeout: PromDuration;
    }
}

impl Tracing {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        if !matches!(self.client_type.as_str(), "grpc" | "http") {
            return Err(Stop::because(format!(
                "expected tracing client type to be http or grpc, but got {}",
                self.client_type
            )));
        }

        required(!self.endpoint.is_empty(), "tracing endpoint must be set")?;

        if !matches!(self.compression.as_str(), "" | "gzip") {
            return Err(Stop::because(format!(
                "invalid compression type {} provided, valid options: gzip",
                self.compression
            )));
        }
        Ok(())
    }
}

structure! {
    EventRecorder "event_recorder" checked {
        file_outputs: Vec<FileOutput>;
        webhook_outputs: Vec<WebhookOutput>;
        kafka_outputs: Vec<KafkaOutput>;
        stdout_outputs: Vec<StdoutOutput>;
    }
}

impl EventRecorder {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        check_names("file", self.file_outputs.iter().map(|output| &output.name))?;
        check_names("webhook", self.webhook_outputs.iter().map(|output| &output.name))?;
        check_names("kafka", self.kafka_outputs.iter().map(|output| &output.name))?;
        check_names("stdout", self.stdout_outputs.iter().map(|output| &output.name))
    }
}

/// Validates the `names` given to the event recorder's outputs of one `kind`. Names are optional, so that files written
/// for Alertmanager 0.34 still load.
fn check_names<'a>(kind: &str, names: impl Iterator<Item = &'a String>) -> Result<(), Stop> {
    let mut seen = HashSet::new();
    for name in names.filter(|name| !name.is_empty()) {
        if !seen.insert(name) {
            return Err(Stop::because(format!("event_recorder {kind} output name {name:?} is not unique")));
        }
    }
    Ok(())
}

structure! {
    FileOutput "file_outputs" checked {
        name: String;
        path: String, always;
    }
}

impl FileOutput {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        required(!self.path.is_empty(), "event_recorder file output requires a path")
    }
}

structure! {
    WebhookOutput "webhook_outputs" checked {
        name: String;
        url: Option<SecretUrl>;
        http_config: Option<Arc<Http>>;
        timeout: PromDuration;
        workers: i64;
        max_retries: i64;
        retry_backoff: PromDuration;
        batch: bool;
        batch_max_events: i64;
        batch_max_bytes: i64;
        batch_flush_interval: PromDuration;
    }
}

impl WebhookOutput {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        required(self.url.is_some(), "event_recorder webhook output requires a url")?;

        required(
            self.batch_max_events >= 0 && self.batch_max_bytes >= 0,
            "event_recorder webhook output: batch_max_events and batch_max_bytes must not be negative",
        )?;
        let batch_keys =
            self.batch_max_events != 0 || self.batch_max_bytes != 0 || !self.batch_flush_interval.is_zero();
        required(self.batch || !batch_keys, "event_recorder webhook output: batch_* keys require batch: true")
    }
}

structure! {
    KafkaOutput "kafka_outputs" checked {
        name: String;
        brokers: Vec<String>, always;
        topic: String, always;
        client_id: String;
        format: String;
        acks: String;
        compression: String;
        buffer_size: i64;
        tls_config: Option<Box<Tls>>;
    }
}

impl KafkaOutput {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        required(!self.brokers.is_empty(), "event_recorder kafka output requires at least one of brokers")?;
        required(!self.brokers.iter().any(String::is_empty), "event_recorder kafka output: empty entry in brokers")?;
        required(!self.topic.is_empty(), "event_recorder kafka output requires a topic")?;

        let known = [
            ("format", &self.format, &["", "json", "protobuf"][..]),
            ("acks", &self.acks, &["", "none", "leader", "all"]),
            ("compression", &self.compression, &["", "none", "gzip", "snappy", "lz4", "zstd"]),
        ];
        for (key, value, allowed) in known {
            if !allowed.contains(&value.as_str()) {
                return Err(Stop::because(format!("event_recorder kafka output: unknown {key} {value}")));
            }
        }
        Ok(())
    }
}

structure! {
    StdoutOutput "stdout_outputs" {
        name: String;
    }
}
