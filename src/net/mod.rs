//! The networking code: the HTTP client, TLS, their settings, and tracing.
//!
//! [`settings`] has the configuration values that these connections share: secrets, URLs and `http_config`. [`tls`] and
//! [`http_client`] use them to connect. `web_file` reads `--web.config.file`. [`trace`] records spans, and [`otlp`]
//! exports them.

pub mod http_client;
pub mod otlp;
pub mod settings;
pub mod tls;
pub mod trace;
pub(crate) mod web_file;
