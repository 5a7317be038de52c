//! The settings of the exporter.

use std::time::Duration;

use crate::net::settings::{HeaderValueSource, TlsConfig};

/// The `tracing` section of the configuration: where and how spans are exported.
#[derive(Clone, Debug, PartialEq)]
pub struct TracingConfig {
    pub client: TracingClient,
    /// The collector's address, as `host:port`.
    pub endpoint: String,
    /// The fraction of the traces that start in this process that are recorded, from 0 to 1.
    pub sampling_fraction: f64,
    pub insecure: bool,
    /// The TLS settings, which `insecure` turns off. Their files are relative to the working directory.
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
