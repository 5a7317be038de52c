//! TLS for all clients and servers, built on OpenSSL. It accepts and refuses what Go's `crypto/tls` and `crypto/x509`
//! do by default.
//!
//! Versions, cipher suites, curves and signatures are all set here, so the system's `openssl.cnf` does not choose them.
//! `tests/reports/cases/certificates.py` compares the result with Alertmanager.

mod client;
mod context;
mod error;
mod fields;
mod identity;
mod name;
mod refusals;
mod roots;
mod server;
mod stream;
mod verify;

#[cfg(test)]
mod tests;

pub use client::{Client, Trust};
pub use context::Versions;
pub use error::{alert, is_handshake_refusal};
pub use identity::{Identity, RSA_BITS_MIN};
pub use name::ServerName;
pub use refusals::RefusalLog;
pub use roots::Roots;
pub use server::{ClientCheck, Server, ServerOptions};
pub use stream::Stream;

/// Lists of application protocols, as ALPN encodes them.
pub mod alpn {
    pub const NONE: &[u8] = b"";
    pub const HTTP1: &[u8] = b"\x08http/1.1";
    pub const HTTP2_AND_1: &[u8] = b"\x02h2\x08http/1.1";
}
