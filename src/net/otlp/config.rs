//! The settings of the exporter.

use std::time::Duration;

use crate::net::settings::{HeaderValueSource, TlsConfig};

/// `tracing`: where spans go.
#[derive(Clone, Debug, PartialEq)]
pub struct TracingConfig {
    pub client: TracingClient,
    /// `host:port`.
    pub endpoint: String,
    /// Share of root spans that are recorded, 0 to 1.
    pub sampling_fraction: f64,
    pub insecure: bool,
    /// Files are relative to the working directory. Ignored when `insecure`.
    pub tls: TlsConfig,
    pub headers: Vec<(String, Vec<HeaderValueSource>)>,
    pub gzip: bool,
    /// `None`: the exporter's own.
    pub timeout: Option<Duration>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TracingClient {
    Grpc,
    Http,
}
