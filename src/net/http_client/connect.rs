//! Opens a connection: TCP, proxy tunnel, TLS handshake.
//!
//! The result is a byte stream to the server (or to a forwarding proxy) and the negotiated HTTP version. No request has
//! been written yet, so after a failure here the message is certainly unsent. All steps share one time limit.

use std::{
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use http::{HeaderName, HeaderValue};
use parking_lot::Mutex;
use prometheus::IntCounter;
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufWriter, ReadBuf},
    net::TcpStream,
};

use super::{
    DialMetrics,
    dial::{DialFailure, Dialer},
    error::{ErrorKind, Failure, io_text},
    proxy::{ProxyKind, ProxyServer},
    socks,
    target::{Target, join_host_port},
    time_limits::{Progress, Step},
    tls::{CurrentTls, TlsSetup},
    unanswered::Unanswered,
};
use crate::net::tls::{self, ServerName, alpn};

/// The maximum size of a proxy's response to CONNECT.
const PROXY_ANSWER_BYTES_MAX: usize = 16 << 10;
/// An HTTP/1 request of up to this size is written as one TLS record.
const GATHERED_BYTES: usize = 4 << 10;

/// A byte stream over TCP, TLS, or TLS within TLS.
pub(super) trait Io: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Io for T {}

pub(super) struct Connection {
    pub io: Box<dyn Io>,
    pub http2: bool,
    pub unanswered: Arc<Unanswered>,
}

/// Opens the connections of one client.
#[derive(Clone, Debug)]
pub(super) struct Connector {
    pub dialer: Dialer,
    pub dials: Dials,
    pub user_agent: HeaderValue,
    /// The headers of `proxy_connect_header`, which are sent with each CONNECT request.
    pub tunnel_headers: Vec<(HeaderName, HeaderValue)>,
    pub tls: Arc<TlsSetup>,
}

impl Connector {
    /// Opens a connection to `target`, through `proxy` if there is one, within the connect time limit. `tls` is
    /// required if the target or the proxy uses HTTPS.
    pub(super) async fn connect(
        &self,
        target: &Target,
        proxy: Option<&Arc<ProxyServer>>,
        tls: Option<&CurrentTls>,
    ) -> Result<Connection, Failure> {
        let to = destination(target, proxy.map(AsRef::as_ref));
        let connector = self.clone();
        let target = target.clone();
        let proxy = proxy.cloned();
        let tls = tls.cloned();
        let open = |progress| async move { connector.open(&target, proxy.as_deref(), tls.as_ref(), &progress).await };

        self.dialer.limits.run(&to, open).await.unwrap_or_else(|late| {
            let (kind, reason) = match late.step {
                Step::Lookup => (ErrorKind::Resolve, Some(DialFailure::Resolution)),
                Step::Tcp(_) => (ErrorKind::Connect, Some(DialFailure::Timeout)),
                Step::Proxy => (ErrorKind::Proxy, None),
                Step::Handshake => (ErrorKind::Tls, None),
            };
            if let Some(reason) = reason {
                self.dials.failed(reason).inc();
            }
            Err(Failure::new(kind, late.text))
        })
    }

    async fn open(
        &self,
        target: &Target,
        proxy: Option<&ProxyServer>,
        tls: Option<&CurrentTls>,
        progress: &Progress,
    ) -> Result<Connection, Failure> {
        let tcp = match proxy {
            None => self.dial(&target.host, target.port, progress).await?,
            Some(proxy) => self.dial(&proxy.host, proxy.port, progress).await.map_err(as_proxy_failure)?,
        };
        let unanswered = Arc::new(Unanswered::new(Arc::downgrade(&tcp.stream)));

        let io: Box<dyn Io> = match proxy {
            None => Box::new(tcp),
            Some(proxy) => self.connect_via_proxy(Box::new(tcp), proxy, target, tls, progress).await?,
        };
        if !target.https {
            return Ok(Connection { io, http2: false, unanswered });
        }

        let stream = handshake(&required(tls)?.config, &self.tls.name_for(&target.host)?, io, progress).await?;
        if stream.is_http2() {
            return Ok(Connection { io: Box::new(stream), http2: true, unanswered });
        }

        // TLS has no vectored writes, and `BufWriter` adds them. Without them hyper would copy each body into a buffer
        // that never shrinks, even while the connection is idle.
        Ok(Connection { io: Box::new(BufWriter::with_capacity(GATHERED_BYTES, stream)), http2: false, unanswered })
    }

    async fn connect_via_proxy(
        &self,
        mut io: Box<dyn Io>,
        proxy: &ProxyServer,
        target: &Target,
        tls: Option<&CurrentTls>,
        progress: &Progress,
    ) -> Result<Box<dyn Io>, Failure> {
        if proxy.kind == ProxyKind::Https {
            let config = tls::Client { alpn: alpn::NONE, ..required(tls)?.config.as_ref().clone() };
            let name = self.tls.name_for(&proxy.host)?;
            let secured = handshake(&config, &name, io, progress).await;
            io = Box::new(secured.map_err(as_proxy_failure)?);
        }

        *progress.lock() = Step::Proxy;
        let opened = match proxy.kind {
            ProxyKind::Socks5 => socks::connect(&mut io, proxy.user_info.as_ref(), &target.host, target.port).await,
            _ if target.https => self.tunnel(&mut io, proxy, target).await,
            // A plain request goes to the proxy as it is.
            _ => Ok(()),
        };
        opened.map(|()| io).map_err(|text| Failure::new(ErrorKind::Proxy, text))
    }

    async fn dial(&self, host: &str, port: u16, progress: &Progress) -> Result<Counted, Failure> {
        self.dials.attempted.inc();
        match self.dialer.dial(host, port, progress).await {
            Ok(stream) => {
                self.dials.established.inc();
                Ok(Counted { stream: Arc::new(Mutex::new(stream)), closed: self.dials.closed.clone() })
            }
            Err((reason, text)) => {
                self.dials.failed(reason).inc();
                let kind = if reason == DialFailure::Resolution { ErrorKind::Resolve } else { ErrorKind::Connect };
                Err(Failure::new(kind, text))
            }
        }
    }

    /// Sends a CONNECT request over `io`, an open connection to an HTTP proxy, so that the proxy tunnels it to
    /// `target`.
    async fn tunnel(&self, io: &mut Box<dyn Io>, proxy: &ProxyServer, target: &Target) -> Result<(), String> {
        let connection_failure = |error: io::Error| format!("proxyconnect tcp: {}", io_text(&error));
        io.write_all(&self.tunnel_request(proxy, target)).await.map_err(connection_failure)?;
        io.flush().await.map_err(connection_failure)?;

        let answer = read_head(io).await.map_err(connection_failure)?;
        let line = answer.split(|b| *b == b'\r' || *b == b'\n').next().unwrap_or_default();
        let line = String::from_utf8_lossy(line);
        match line.split_once(' ') {
            Some((version, rest)) if version.starts_with("HTTP/1.") => {
                if rest.starts_with('2') {
                    return Ok(());
                }
                let reason = rest.split_once(' ').map_or(rest, |(_, reason)| reason);
                Err(if reason.is_empty() { format!("proxy answered {rest}") } else { reason.to_owned() })
            }
            _ => Err("proxyconnect tcp: malformed HTTP response".to_owned()),
        }
    }

    fn tunnel_request(&self, proxy: &ProxyServer, target: &Target) -> Vec<u8> {
        let to = join_host_port(&target.host, target.port);
        let mut request = format!("CONNECT {to} HTTP/1.1\r\nHost: {to}\r\n").into_bytes();
        let mut header = |name: &str, value: &HeaderValue| {
            for part in [name.as_bytes(), b": ", value.as_bytes(), b"\r\n"] {
                request.extend_from_slice(part);
            }
        };

        let is_set = |name: &str| self.tunnel_headers.iter().any(|(set, _)| set == name);
        if !is_set("user-agent") {
            header("User-Agent", &self.user_agent);
        }
        for (name, value) in &self.tunnel_headers {
            let url_login_wins = proxy.authorization.is_some() && name == "proxy-authorization";
            if !url_login_wins {
                header(name.as_str(), value);
            }
        }
        if let Some(value) = &proxy.authorization {
            header("Proxy-Authorization", value);
        }

        request.extend_from_slice(b"\r\n");
        request
    }
}

fn as_proxy_failure(failure: Failure) -> Failure {
    Failure { text: format!("proxyconnect tcp: {}", failure.text), ..failure }
}

fn required(tls: Option<&CurrentTls>) -> Result<&CurrentTls, Failure> {
    tls.ok_or_else(|| Failure::new(ErrorKind::Tls, "tls: not configured"))
}

/// Describes where a connection goes, for error messages: `host:port`, followed by the proxy if one is used.
fn destination(target: &Target, proxy: Option<&ProxyServer>) -> String {
    let to = join_host_port(&target.host, target.port);
    match proxy {
        None => to,
        Some(proxy) => format!("{to} through the proxy {}", join_host_port(&proxy.host, proxy.port)),
    }
}

async fn handshake(
    config: &tls::Client,
    name: &ServerName,
    io: Box<dyn Io>,
    progress: &Progress,
) -> Result<tls::Stream<Box<dyn Io>>, Failure> {
    *progress.lock() = Step::Handshake;
    config.connect(name, io).await.map_err(|error| Failure::new(ErrorKind::Tls, io_text(&error)))
}

/// Reads the head of the proxy's response, up to the empty line and no further, since later bytes belong to the tunnel.
async fn read_head(io: &mut Box<dyn Io>) -> io::Result<Vec<u8>> {
    let mut head = Vec::with_capacity(256);
    while !head.ends_with(b"\r\n\r\n") && !head.ends_with(b"\n\n") {
        if head.len() >= PROXY_ANSWER_BYTES_MAX {
            return Err(io::Error::other("the proxy's answer is too long"));
        }
        head.push(io.read_u8().await?);
    }
    Ok(head)
}

/// One HTTP client's counters of attempted, established, closed and failed connections ([`DialMetrics`]). All are
/// exported from the start, even while they are zero.
#[derive(Clone, Debug)]
pub(super) struct Dials {
    attempted: IntCounter,
    established: IntCounter,
    closed: IntCounter,
    failed: [(DialFailure, IntCounter); 4],
}

impl Dials {
    pub(super) fn new(metrics: &DialMetrics, name: &str) -> Self {
        Dials {
            attempted: metrics.attempted.with_label_values(&[name]),
            established: metrics.established.with_label_values(&[name]),
            closed: metrics.closed.with_label_values(&[name]),
            failed: DialFailure::ALL.map(|reason| (reason, metrics.failed.with_label_values(&[name, reason.as_str()]))),
        }
    }

    fn failed(&self, reason: DialFailure) -> &IntCounter {
        let found = self.failed.iter().find(|(known, _)| *known == reason);
        // `ALL` names every reason; the last is the catch-all.
        &found.unwrap_or(&self.failed[3]).1
    }
}

/// A TCP stream that increments the metric of closed connections when it is dropped.
struct Counted {
    stream: Arc<Mutex<TcpStream>>,
    closed: IntCounter,
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.closed.inc();
    }
}

impl AsyncRead for Counted {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.stream.lock()).poll_read(cx, buf)
    }
}

impl AsyncWrite for Counted {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut *self.stream.lock()).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut *self.stream.lock()).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.lock().is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.stream.lock()).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.stream.lock()).poll_shutdown(cx)
    }
}
