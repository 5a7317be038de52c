//! Tests of the client against servers and proxies that run in this process, on loopback.

mod auth;
pub(crate) mod given_up;
mod http2;
mod pieces;
mod pool;
mod proxies;
mod redirects;
mod requests;
pub(crate) mod silent;
pub(crate) mod support;
mod tls;
