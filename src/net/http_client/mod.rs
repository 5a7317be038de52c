//! The HTTP client of all integrations, built from one `http_config` block.
//!
//! A [`Client`] authenticates, follows redirects, uses proxies, reuses connections and handles TLS as Alertmanager does
//! (tests/alertmanager/http-client.md). A request ends with a [`Response`] of any status, or with an [`HttpError`],
//! which says whether the server may have received it. Error texts never contain a URL or a secret.
//!
//! This module knows nothing of alerts or notifications.
//!
//! [`Client::send`] follows the redirects. For each hop (one request of a redirect chain), `auth` adds headers, `proxy`
//! selects the proxy, `tls` provides the current certificates, and `pool` provides an open connection or `connect`
//! opens one.

mod auth;
mod body;
mod channel;
mod client;
mod connect;
mod connecting;
mod dial;
mod dry_run;
mod error;
mod hop;
mod lenient_heads;
mod oauth2;
mod pool;
mod proxy;
mod secret;
mod socks;
mod target;
mod time_limits;
mod tls;
mod unanswered;

#[cfg(test)]
pub(crate) mod tests;

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use http::{HeaderMap, HeaderValue, Method, header::CONTENT_TYPE};
use prometheus::{IntCounterVec, Opts};
use tokio::sync::Semaphore;

use crate::base::{clock::Clock, random::Random};

pub use body::Body;
pub use channel::Channel;
pub use client::Client;
pub(crate) use connecting::{Connecting, Hold, Preparation, TlsUse};
pub(crate) use dial::Dialer;
pub use dry_run::DryRun;
pub use error::{ErrorKind, HttpConfigError, HttpError};
pub(crate) use oauth2::TokenSource;
pub use proxy::ProxyEnvironment;
pub use secret::{SecretError, read_any_text_file, read_pem_file, read_secret, read_secret_now, read_text_file};
pub(crate) use target::{escape_path_and_query, is_valid_url};
pub(crate) use time_limits::{DoublingTimeout, Step};
pub use tls::{client_config, read_client_config};
pub(crate) use unanswered::set_reset_on_close;

/// The settings and dependencies that all HTTP clients of a process share.
#[derive(Clone, Debug)]
pub struct ClientOptions {
    /// The default `User-Agent`, e.g. `Alertmanager/0.33.1`.
    pub user_agent: String,
    pub clock: Clock,
    pub random: Random,
    pub dials: DialMetrics,
    /// The process's proxy variables, for clients with `proxy_from_environment`.
    pub proxy_environment: ProxyEnvironment,
    /// If set, each idle HTTP/1 connection holds one of these permits, and a connection that gets none is closed.
    pub idle_places: Option<Arc<Semaphore>>,
    /// If set, clients describe each request instead of sending it.
    pub dry_run: Option<DryRun>,
}

/// A request to send. Redirects may turn it into several HTTP requests.
#[derive(Clone, Debug)]
pub struct Request {
    pub method: Method,
    /// An absolute `http` or `https` URL. Only characters that are invalid in a request line are escaped.
    pub url: String,
    /// The request's headers. A `User-Agent` or `Authorization` here takes precedence over the client's own, except
    /// over an `OAuth2` token.
    pub headers: HeaderMap,
    pub body: Body,
    /// The time limit for the whole request, including redirects and the response body. `None` sets no overall limit.
    pub timeout: Option<Duration>,
    /// Whether to read the body of a 2xx response. Other bodies are always read, for the error text.
    pub body_wanted: bool,
}

impl Request {
    /// Creates a `POST` with the JSON `body`. The body of a successful response is ignored.
    #[must_use]
    pub fn post_json(url: String, body: impl Into<Body>) -> Self {
        let mut headers = HeaderMap::with_capacity(4);
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        Request { method: Method::POST, url, headers, body: body.into(), timeout: None, body_wanted: false }
    }

    /// Creates a `GET` whose response body is read.
    #[must_use]
    pub fn get(url: String) -> Self {
        Request {
            method: Method::GET,
            url,
            headers: HeaderMap::new(),
            body: Body::default(),
            timeout: None,
            body_wanted: true,
        }
    }
}

/// The final response, after redirects.
#[derive(Clone, Debug)]
pub struct Response {
    pub status: u16,
    pub headers: HeaderMap,
    /// The first 64 KiB of the body, or as much as [`Client::fetch`] was asked to keep. Empty if the body was not
    /// wanted.
    pub body: Bytes,
    /// Whether `body` is the whole body. It is not if the body was too long, broke off, or was not waited for.
    pub body_complete: bool,
    /// The sensitive header values of the request, for redacting a response that repeats them.
    pub sent_secrets: Vec<HeaderValue>,
    /// Set if a redirect dropped the request's body and then led to another server or to a login page. The value is the
    /// host that responded. The notification then counts as not delivered.
    pub lost_at: Option<String>,
}

/// The counters `net_conntrack_dialer_conn_*_total` of outgoing connections. All have the label `dialer_name`, and
/// `failed` also has `reason`.
#[derive(Clone, Debug)]
pub struct DialMetrics {
    pub attempted: IntCounterVec,
    pub established: IntCounterVec,
    pub closed: IntCounterVec,
    pub failed: IntCounterVec,
}

impl DialMetrics {
    /// Creates counters that are in no registry, for tools and tests.
    ///
    /// # Errors
    /// Never in practice, because the metric names are constant and valid.
    pub fn unregistered() -> Result<Self, prometheus::Error> {
        let vec = |name: &str, labels: &[&str]| IntCounterVec::new(Opts::new(name, "Outgoing connections."), labels);
        Ok(DialMetrics {
            attempted: vec("attempted", &["dialer_name"])?,
            established: vec("established", &["dialer_name"])?,
            closed: vec("closed", &["dialer_name"])?,
            failed: vec("failed", &["dialer_name", "reason"])?,
        })
    }
}
