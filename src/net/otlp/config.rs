//! The `tracing` section of the configuration, in the form that the OTLP exporter uses.

use std::time::Duration;

use crate::net::settings::{HeaderValueSource, TlsConfig};

/// The `tracing` section of the configuration: where and how spans are exported.
#[derive(Clone, Debug, PartialEq)]
pub struct TracingConfig {
    pub client: TracingClient,
    /// The collector's address, as `host:port`.
    pub endpoint: String,
    /// The sampling rate, from 0 to 1, for traces that start in this process.
    pub sampling_fraction: f64,
    pub insecure: bool,
    /// The TLS settings for connecting to the collector, unless `insecure` is set. Their file paths are relative to the
    /// working directory.
    pub tls: TlsConfig,
    pub headers: Vec<(String, Vec<HeaderValueSource>)>,
    pub gzip: bool,
    /// The time limit for one export request. `None` means the default of 10 s.
    pub timeout: Option<Duration>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TracingClient {
    Grpc,
    Http,
}
