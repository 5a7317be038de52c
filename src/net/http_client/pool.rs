//! The connection pool of one client.
//!
//! An HTTP/1 connection serves one request at a time and returns to the pool when the response has been read; an HTTP/2
//! connection is shared. Idle connections are closed after five minutes, or oldest first when there are too many.
//! Clients can also share a limit on their idle connections. At that limit, a connection is closed instead of kept.
//! docs/developing/dependencies.md says why this is not hyper-util's pool.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use http::{Request, Response};
use hyper::{
    body::Incoming,
    client::conn::{TrySendError, http1, http2},
};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use parking_lot::{Mutex, MutexGuard};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::Instant,
};

use super::{
    body::Outgoing,
    connect::Connection,
    error::{ErrorKind, Failure},
    lenient_heads::LenientHeads,
    proxy::{ProxyKind, ProxyServer},
    target::Target,
    unanswered::Unanswered,
};
use crate::base::clock::Clock;

const IDLE_TIME_MAX: Duration = Duration::from_mins(5);
/// The maximum number of idle connections of one client, over all hosts.
const IDLE_COUNT_MAX: usize = 64;
const REAP_EVERY: Duration = Duration::from_mins(1);
/// The idle time after which an HTTP/2 connection is pinged, as in Go.
const HTTP2_PING_AFTER: Duration = Duration::from_mins(1);
const HTTP2_PONG_WITHIN: Duration = Duration::from_secs(15);
/// The maximum number of headers in a response. This limit and `HEAD_BYTES_MAX` are generous because gateways add many
/// headers, and an unreadable response makes a delivered notification be sent again.
const HEADERS_MAX: usize = 1000;
const HEAD_BYTES_MAX: usize = 1 << 20;
/// The most that an HTTP/2 connection takes of a request's body ahead of writing it.
const HTTP2_UNWRITTEN_MAX: usize = 128 << 10;

/// Identifies the pooled connections that a request can use: those with the same scheme, host, port, proxy and TLS
/// configuration. Plain HTTP requests through the same HTTP proxy share connections, whatever their host.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Key {
    https: bool,
    host: String,
    port: u16,
    via: Option<Arc<ProxyServer>>,
    /// The version number of the TLS configuration that the connection was opened with, or 0 without TLS. The number
    /// rises when a certificate file changes, so that older connections are not reused.
    tls_generation: u64,
}

impl Key {
    pub(super) fn new(target: &Target, via: Option<&Arc<ProxyServer>>, tls_generation: u64) -> Self {
        // To an HTTP proxy, plain requests for all hosts go over the same connections.
        let carrier = via.filter(|proxy| !target.https && proxy.kind != ProxyKind::Socks5);
        let (host, port) = carrier.map_or((&target.host, target.port), |proxy| (&proxy.host, proxy.port));
        Key { https: target.https, host: host.clone(), port, via: via.cloned(), tls_generation }
    }
}

/// The sending half of an HTTP connection.
pub(super) enum Sender {
    Http1(http1::SendRequest<Outgoing>),
    Http2(http2::SendRequest<Outgoing>),
}

impl Sender {
    /// Makes an open byte stream into an HTTP connection, driven by a task of its own.
    pub(super) async fn open(connection: Connection) -> Result<Self, Failure> {
        let connection_failure = |error: hyper::Error| Failure::new(ErrorKind::Connect, error.to_string());

        // The driver's error is ignored: a request in flight reports it, and on an idle connection it is harmless.
        if connection.http2 {
            let mut builder = http2::Builder::new(TokioExecutor::new());
            builder.timer(TokioTimer::new());
            builder.keep_alive_interval(HTTP2_PING_AFTER).keep_alive_timeout(HTTP2_PONG_WITHIN);
            builder.keep_alive_while_idle(true);
            builder.max_header_list_size(HEAD_BYTES_MAX as u32).max_send_buf_size(HTTP2_UNWRITTEN_MAX);

            let (sender, driver) = builder.handshake(TokioIo::new(connection.io)).await.map_err(connection_failure)?;
            tokio::spawn(async move { drop(driver.await) });
            return Ok(Sender::Http2(sender));
        }

        let mut builder = http1::Builder::new();
        builder.title_case_headers(true).max_headers(HEADERS_MAX).max_buf_size(HEAD_BYTES_MAX);
        builder.allow_obsolete_multiline_headers_in_responses(true).allow_spaces_after_header_name_in_responses(true);
        builder.ignore_invalid_headers_in_responses(true);

        let (sender, driver) =
            builder.handshake(TokioIo::new(LenientHeads(connection.io))).await.map_err(connection_failure)?;
        tokio::spawn(async move { drop(driver.await) });
        Ok(Sender::Http1(sender))
    }

    pub(super) fn is_http2(&self) -> bool {
        matches!(self, Sender::Http2(_))
    }

    pub(super) async fn ready(&mut self) -> Result<(), hyper::Error> {
        match self {
            Sender::Http1(sender) => sender.ready().await,
            Sender::Http2(sender) => sender.ready().await,
        }
    }

    /// Sends `request` and waits for the response head. If the error hands the request back, nothing of it was written.
    #[allow(clippy::result_large_err, reason = "hyper's own type; taken apart by the only caller")]
    pub(super) async fn try_send(
        &mut self,
        request: Request<Outgoing>,
    ) -> Result<Response<Incoming>, TrySendError<Request<Outgoing>>> {
        match self {
            Sender::Http1(sender) => sender.try_send_request(request).await,
            Sender::Http2(sender) => sender.try_send_request(request).await,
        }
    }

    fn is_closed(&self) -> bool {
        match self {
            Sender::Http1(sender) => sender.is_closed(),
            Sender::Http2(sender) => sender.is_closed(),
        }
    }
}

/// A connection that is checked out for one request.
pub(super) struct Lease {
    pub key: Key,
    pub sender: Sender,
    pub unanswered: Arc<Unanswered>,
    /// Whether the connection came from the pool, in which case it may have died unnoticed since its last use.
    pub reused: bool,
}

/// A guard for a request that awaits its response. If it is dropped before `answered` is set, the pool discards its
/// connections to that server (`key`), since they may be dead too.
pub(super) struct InFlight<'a> {
    pub pool: &'a Pool,
    pub key: &'a Key,
    pub answered: bool,
}

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        if !self.answered {
            self.pool.forget(self.key);
        }
    }
}

struct Idle {
    key: Key,
    sender: Sender,
    unanswered: Arc<Unanswered>,
    since: Instant,
    _place: Option<OwnedSemaphorePermit>,
}

impl Idle {
    fn is_usable(&self, now: Instant) -> bool {
        let is_recent = now.saturating_duration_since(self.since) < IDLE_TIME_MAX;
        is_recent && !self.sender.is_closed() && !self.unanswered.has_given_up()
    }
}

#[derive(Default)]
struct State {
    /// The pooled connections. HTTP/1 connections are here only while idle, the longest idle first. An HTTP/2
    /// connection is shared between requests, so it stays here while in use. There is at most one of those per
    /// destination.
    idle: Vec<Idle>,
    reaping: bool,
}

pub(super) struct Pool {
    clock: Clock,
    /// Limits the idle connections of all pools that share it.
    places: Option<Arc<Semaphore>>,
    state: Mutex<State>,
}

impl Pool {
    pub(super) fn new(clock: Clock, places: Option<Arc<Semaphore>>) -> Arc<Self> {
        Arc::new(Pool { clock, places, state: Mutex::default() })
    }

    /// Returns the most recently used pooled connection to the server that `key` identifies, skipping those that are
    /// known to be closed.
    pub(super) fn checkout(&self, key: &Key) -> Option<Lease> {
        let now = self.clock.monotonic();
        let mut state = self.lock();

        loop {
            let index = state.idle.iter().rposition(|idle| idle.key == *key)?;
            let found = state.idle.get_mut(index)?;
            let fresh = found.is_usable(now);
            match &found.sender {
                Sender::Http2(sender) if fresh => {
                    let sender = Sender::Http2(sender.clone());
                    let unanswered = Arc::clone(&found.unanswered);
                    found.since = now;
                    return Some(Lease { key: key.clone(), sender, unanswered, reused: true });
                }
                _ => {
                    let Idle { key, sender, unanswered, .. } = state.idle.remove(index);
                    if fresh {
                        return Some(Lease { key, sender, unanswered, reused: true });
                    }
                }
            }
        }
    }

    /// Puts a connection into the pool: an HTTP/1 connection whose response has been read, or a new HTTP/2 connection.
    pub(super) fn give_back(self: &Arc<Self>, lease: Lease) {
        let Lease { key, sender, unanswered, reused } = lease;
        if sender.is_closed() || unanswered.has_given_up() || (sender.is_http2() && reused) {
            return;
        }

        let mut state = self.lock();
        if sender.is_http2() {
            state.idle.retain(|idle| idle.key != key);
        }
        if state.idle.len() >= IDLE_COUNT_MAX {
            state.idle.remove(0);
        }
        let places = self.places.clone().filter(|_| !sender.is_http2());
        let Ok(place) = places.map(Semaphore::try_acquire_owned).transpose() else { return };
        state.idle.push(Idle { key, sender, unanswered, since: self.clock.monotonic(), _place: place });

        if !state.reaping {
            state.reaping = true;
            tokio::spawn(reap(Arc::downgrade(self)));
        }
    }

    /// Makes a new HTTP/2 connection available to other requests.
    pub(super) fn share(self: &Arc<Self>, lease: &Lease) {
        if let Sender::Http2(sender) = &lease.sender {
            let sender = Sender::Http2(sender.clone());
            let unanswered = Arc::clone(&lease.unanswered);
            self.give_back(Lease { key: lease.key.clone(), sender, unanswered, reused: false });
        }
    }

    /// Discards the pooled connections to the server that `key` identifies. Requests in flight keep their connections.
    ///
    /// If one connection has died unnoticed, as in a firewall's failover, the others are probably dead too. Each of
    /// them would cost a failed attempt.
    fn forget(&self, key: &Key) {
        self.lock().idle.retain(|idle| idle.key != *key);
    }

    /// Closes the idle TLS connections that were opened before a certificate file changed. `tls_generation` is the
    /// version number of the current TLS configuration.
    pub(super) fn forget_before(&self, tls_generation: u64) {
        self.lock().idle.retain(|idle| idle.key.tls_generation == 0 || idle.key.tls_generation >= tls_generation);
    }

    /// Removes closed and expired connections. Returns whether any are left.
    fn sweep(&self) -> bool {
        let now = self.clock.monotonic();
        let mut state = self.lock();
        state.idle.retain(|idle| idle.is_usable(now));
        state.reaping = !state.idle.is_empty();
        state.reaping
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

/// Periodically removes closed and expired connections from `pool`. Ends when the pool is empty or dropped.
async fn reap(pool: Weak<Pool>) {
    loop {
        tokio::time::sleep(REAP_EVERY).await;
        match pool.upgrade() {
            Some(pool) if pool.sweep() => {}
            _ => return,
        }
    }
}
