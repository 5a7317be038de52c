//! What all parts of the configuration file share: secrets, durations, URLs, `http_config` and `tls_config`.

mod checks;
pub mod client;
pub mod http;
pub mod paths;
mod secret;
pub mod values;

pub use checks::{at_most_one, exactly_one, inline_or_file, required, required_as};
pub use client::{
    Authorization, BasicAuth, HeaderValueSource, HttpConfig, OAuth2, OAuth2Jwt, ProxyConfig, TextSource, TlsConfig,
    TlsVersion,
};
pub use secret::{Secret, SecretSource};
