//! One HTTP/2 connection with access to trailers, for gRPC. With TLS the server must select HTTP/2 by ALPN; without TLS
//! it is assumed to support it.

use std::fmt;

use bytes::Bytes;
use http::{HeaderMap, Method, Request, Response, Uri, Version, header::USER_AGENT};
use hyper::body::Incoming;
use tokio::sync::Mutex;

use super::{
    Body, ClientOptions,
    client::connection_failure,
    connect::{Connector, Dials},
    dial::Dialer,
    error::{ErrorKind, Failure, HttpConfigError, HttpError},
    pool::Sender,
    proxy::{Proxies, ProxyKind},
    target::Target,
    tls::TlsSetup,
};
use crate::net::settings::{ProxyConfig, TlsConfig};

/// An HTTP/2 connection that is opened on first use and reopened when necessary.
pub struct Channel {
    target: Target,
    proxies: Proxies,
    connector: Connector,
    open: Mutex<Option<OpenConnection>>,
}

struct OpenConnection {
    sender: Sender,
    /// The version number of the TLS configuration that this connection was opened with, or 0 without TLS. The number
    /// rises when a certificate file changes, and the connection is then replaced.
    tls_generation: u64,
}

impl fmt::Debug for Channel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Channel").field("target", &self.target).finish_non_exhaustive()
    }
}

impl Channel {
    /// Creates a channel to `authority`, which is `host:port`, without connecting yet.
    ///
    /// # Errors
    /// A certificate, key, proxy or address cannot be used.
    pub fn new(
        encrypted: bool,
        authority: &str,
        tls: &TlsConfig,
        proxy: &ProxyConfig,
        options: &ClientOptions,
    ) -> Result<Self, HttpConfigError> {
        let scheme = if encrypted { "https" } else { "http" };
        let target = Target::parse(&format!("{scheme}://{authority}"));
        let user_agent = http::HeaderValue::from_bytes(options.user_agent.as_bytes());

        Ok(Channel {
            target: target.map_err(|failure| HttpConfigError::Address(failure.text))?,
            proxies: Proxies::new(proxy, &options.proxy_environment)?,
            connector: Connector {
                dialer: Dialer::new(options.clock.clone()),
                dials: Dials::new(&options.dials, "tracing"),
                user_agent: user_agent.map_err(|_| HttpConfigError::HeaderValue(USER_AGENT.to_string()))?,
                tunnel_headers: Vec::new(),
                tls: TlsSetup::of_client(tls, true, options)?,
            },
            open: Mutex::default(),
        })
    }

    /// Sends a request and waits for the response head.
    ///
    /// # Errors
    /// No response arrived. See [`ErrorKind`].
    pub async fn post(&self, path: &str, headers: HeaderMap, body: Bytes) -> Result<Response<Incoming>, HttpError> {
        let mut sent = false;
        let response = self.exchange(path, headers, body, &mut sent).await;
        response.map_err(|failure| HttpError::new(&Method::POST, failure, sent))
    }

    async fn exchange(
        &self,
        path: &str,
        mut headers: HeaderMap,
        body: Bytes,
        sent: &mut bool,
    ) -> Result<Response<Incoming>, Failure> {
        headers.entry(USER_AGENT).or_insert_with(|| self.connector.user_agent.clone());
        let scheme = if self.target.https { "https" } else { "http" };
        let uri = Uri::builder().scheme(scheme).authority(self.target.authority.as_str()).path_and_query(path);

        let mut request = Request::new(Body::from(body).pieces());
        *request.method_mut() = Method::POST;
        *request.uri_mut() = uri.build().map_err(|_| Failure::new(ErrorKind::Url, "invalid URL"))?;
        *request.version_mut() = Version::HTTP_2;
        *request.headers_mut() = headers;

        let mut open = self.open.lock().await;
        let connection = self.connected(&mut open).await?;
        *sent = true;
        let response = connection.sender.try_send(request).await;
        response.map_err(|error| {
            *open = None;
            connection_failure(&error.into_error())
        })
    }

    /// Returns the connection in `open` if it is alive and uses the current certificates. Otherwise replaces it with a
    /// new one.
    async fn connected<'k>(&self, open: &'k mut Option<OpenConnection>) -> Result<&'k mut OpenConnection, Failure> {
        let tls = if self.target.https { Some(self.connector.tls.current().await?) } else { None };
        let tls_generation = tls.as_ref().map_or(0, |now| now.generation);
        let usable = match open.as_mut() {
            Some(old) if old.tls_generation == tls_generation => old.sender.ready().await.is_ok(),
            _ => false,
        };

        if !usable {
            *open = None;
            // HTTP proxies do not forward cleartext HTTP/2.
            let via = self.proxies.route(&self.target)?;
            let via = via.filter(|proxy| self.target.https || proxy.kind == ProxyKind::Socks5);
            let mut connection = self.connector.connect(&self.target, via, tls.as_ref()).await?;
            if self.target.https && !connection.http2 {
                return Err(Failure::new(ErrorKind::Tls, "the server does not speak HTTP/2"));
            }

            connection.http2 = true;
            *open = Some(OpenConnection { sender: Sender::open(connection).await?, tls_generation });
        }

        open.as_mut().ok_or_else(|| Failure::new(ErrorKind::Connect, "the connection is closed"))
    }
}
