//! Connections to and from other programs.
//!
//! [`settings`] has the values that their configuration shares: secrets, URLs, `http_config`. [`tls`] and
//! [`http_client`] connect with them. `web_file` is the file of `--web.config.file`. [`trace`] records spans, and
//! [`otlp`] exports them.

pub mod http_client;
pub mod otlp;
pub mod settings;
pub mod tls;
pub mod trace;
pub(crate) mod web_file;
