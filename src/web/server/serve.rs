//! Accepts connections, does their TLS handshakes, serves them, and ends them at shutdown.
//!
//! HTTP/1.1 always, HTTP/2 over TLS only. Each connection is a task, so a panic in a handler ends that connection only.
//! There are limits for the number of connections, the time for a TLS handshake, and the time and size of a request's
//! head. The time for the head includes idle time between requests, so it is longer than any client's keep-alive.

use std::{convert::Infallible, future::ready, io, net::SocketAddr, sync::Arc, time::Duration};

use futures_util::future::Either;
use http_body_util::BodyExt as _;
use hyper::{
    Request, Version,
    body::{Body as _, Incoming},
    header,
    server::conn::{http1, http2},
    service::{Service as _, service_fn},
};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use tokio::{
    io::{AsyncRead, AsyncWrite, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
    sync::{OwnedSemaphorePermit, Semaphore, watch},
    task::JoinSet,
};

use super::{
    client_stream::ClientStream,
    failed_posts::{FailedPosts, is_post_of_alerts},
    repoll::Repoll,
    service::Service,
};
use crate::{base::metrics::Metrics, net::web_file::Acceptor};

/// The maximum number of open connections over all listeners. Further clients wait to be accepted.
pub const CONNECTIONS_MAX: usize = 4096;

/// Returns the connection limit for a process that may have `open_files_max` files open. It is at most half of that
/// number, because storage, peers and receivers need file descriptors too.
pub(super) fn connections_max(open_files_max: Option<u64>) -> usize {
    let half = open_files_max.map_or(usize::MAX, |max| usize::try_from(max / 2).unwrap_or(usize::MAX));
    half.clamp(1, CONNECTIONS_MAX)
}

const HANDSHAKE_TIME: Duration = Duration::from_secs(10);
/// The time limit from the end of one request to the end of the next request's head. It must exceed the 5 minutes for
/// which Prometheus keeps idle connections.
const HEAD_TIME: Duration = Duration::from_secs(15 * 60);
const SKIPPED_BYTES_MAX: usize = 256 << 10;
const SKIP_TIME: Duration = Duration::from_millis(500);
const HEAD_BYTES_MAX: usize = 512 << 10;
/// The maximum number of headers in a request. hyper's default of 100 is too low behind proxies that add many.
const HEADERS_MAX: usize = 1000;
const HTTP2_STREAMS_MAX: u32 = 250;
const HTTP2_HEADERS_BYTES_MAX: u32 = 64 << 10;
/// The TCP user timeout: a connection is closed if its client acknowledges no data for this time. Otherwise it would
/// count towards the connection limit for ever.
#[cfg(target_os = "linux")]
const STALL_TIME: Duration = Duration::from_secs(60);
/// The pause after a failed accept. It avoids a busy loop when file descriptors have run out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// The state that all listeners and connections share.
pub(super) struct Server {
    pub service: Arc<Service>,
    pub failed_posts: Arc<FailedPosts>,
    /// The TLS configuration, or `None` for plain HTTP.
    pub tls: Option<Acceptor>,
    pub metrics: Arc<Metrics>,
    pub permits: Arc<Semaphore>,
}

impl Server {
    /// Accepts and serves connections on `listener` until `stop` becomes true. Open connections then get the grace
    /// period `drain` to finish.
    pub async fn run(self: Arc<Self>, listener: TcpListener, mut stop: watch::Receiver<bool>, drain: Duration) {
        let mut connections = JoinSet::new();
        loop {
            let accepted = tokio::select! {
                biased;
                () = stopped(&mut stop) => break,
                accepted = self.accept(&listener) => accepted,
            };
            match accepted {
                Ok((stream, from, permit)) => {
                    let task = Arc::clone(&self).connection(stream, from, permit, stop.clone());
                    connections.spawn(task);
                }
                Err(error) => {
                    tracing::warn!(err = %error, "Failed to accept connection");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }

            while let Some(ended) = connections.try_join_next() {
                report(&ended);
            }
        }

        drop(listener);
        let finished = async {
            while let Some(ended) = connections.join_next().await {
                report(&ended);
            }
        };
        if tokio::time::timeout(drain, finished).await.is_err() {
            tracing::warn!(connections = connections.len(), "Closing connections that did not finish in time");
            connections.shutdown().await;
        }
    }

    /// Accepts the next connection. It first waits for a permit, so that connections beyond the limit stay in the
    /// kernel's backlog.
    async fn accept(&self, listener: &TcpListener) -> io::Result<(TcpStream, SocketAddr, OwnedSemaphorePermit)> {
        let permit = match Arc::clone(&self.permits).try_acquire_owned() {
            Ok(permit) => permit,
            Err(_) => {
                self.metrics.http_limit_reached_total.with_label_values(&["connections"]).inc();
                Arc::clone(&self.permits).acquire_owned().await.map_err(io::Error::other)?
            }
        };

        let (stream, from) = listener.accept().await?;
        Ok((stream, crate::base::sockets::unmapped(from), permit))
    }

    async fn connection(
        self: Arc<Self>,
        stream: TcpStream,
        from: SocketAddr,
        _permit: OwnedSemaphorePermit,
        stop: watch::Receiver<bool>,
    ) {
        // Avoids delays of small responses. Failures are ignored, because the connection works without it.
        let _ = stream.set_nodelay(true);
        #[cfg(target_os = "linux")]
        let _ = socket2::SockRef::from(&stream).set_tcp_user_timeout(Some(STALL_TIME));

        let Some(acceptor) = &self.tls else { return self.http1(stream, from, stop).await };
        let config = match acceptor.current() {
            Ok(config) => config,
            Err(error) => return tracing::error!(%from, err = %error, "Loading TLS configuration failed"),
        };

        let handshake = async { config.accept(refuse_plain_http(stream).await?).await };
        match tokio::time::timeout(HANDSHAKE_TIME, handshake).await {
            Ok(Ok(stream)) if stream.is_http2() => self.http2(stream, from, stop).await,
            Ok(Ok(stream)) => self.http1(stream, from, stop).await,
            Ok(Err(error)) => acceptor.refusals.log("web", from.ip(), &error),
            Err(_) => tracing::debug!(%from, "TLS handshake timed out"),
        }
    }

    async fn http1<S>(&self, stream: S, from: SocketAddr, mut stop: watch::Receiver<bool>)
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let service = self.hyper_service(from);
        let connection = http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(HEAD_TIME)
            .max_buf_size(HEAD_BYTES_MAX)
            .max_headers(HEADERS_MAX)
            // A client may close its sending side after the request, and wait for the response.
            .half_close(true)
            .title_case_headers(true)
            .serve_connection(TokioIo::new(ClientStream::new(stream)), service);

        let mut connection = Repoll::new(connection);
        let ended = tokio::select! {
            ended = &mut connection => ended,
            () = stopped(&mut stop) => {
                std::pin::Pin::new(connection.inner()).graceful_shutdown();
                connection.await
            }
        };

        if let Err(error) = &ended
            && error.is_parse()
        {
            self.failed_posts.note_unreadable(from.ip(), error);
        }
        log_end(from, ended);
    }

    async fn http2<S>(&self, stream: S, from: SocketAddr, mut stop: watch::Receiver<bool>)
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let (request_seen, mut requests) = watch::channel(());
        let service = self.hyper_service(from);
        let service = service_fn(move |request| {
            request_seen.send_replace(());
            service.call(request)
        });

        let connection = http2::Builder::new(TokioExecutor::new())
            .timer(TokioTimer::new())
            .max_concurrent_streams(HTTP2_STREAMS_MAX)
            .max_header_list_size(HTTP2_HEADERS_BYTES_MAX)
            .keep_alive_interval(HEAD_TIME)
            .serve_connection(TokioIo::new(stream), service);

        let mut connection = std::pin::pin!(connection);
        let ended = tokio::select! {
            ended = &mut connection => ended,
            () = stopped_or_idle(&mut stop, &mut requests) => {
                // Requests in flight are still answered.
                connection.as_mut().graceful_shutdown();
                connection.await
            }
        };
        log_end(from, ended);
    }

    fn hyper_service(
        &self,
        from: SocketAddr,
    ) -> impl hyper::service::Service<
        Request<Incoming>,
        Response = crate::web::api::Answer,
        Error = Infallible,
        Future: Future<Output = Result<crate::web::api::Answer, Infallible>> + Send + 'static,
    > + Send
    + 'static {
        let service = Arc::clone(&self.service);
        let failed_posts = Arc::clone(&self.failed_posts);
        service_fn(move |mut request: Request<Incoming>| {
            if request.body().is_end_stream()
                && let Some(answer) = service.answer_without_waiting(&request)
            {
                return Either::Left(ready(Ok(answer)));
            }

            service.set_remote_address(&mut request, from.ip());
            let service = Arc::clone(&service);
            let failed_posts = Arc::clone(&failed_posts);
            // Boxed, because the future is large and moved several times before it runs.
            Either::Right(Box::pin(async move {
                let (head, mut body) = request.into_parts();
                let is_http1 = head.version < Version::HTTP_2;
                let waits = head.headers.contains_key(header::EXPECT);
                let posted_to = is_post_of_alerts(&head.method, head.uri.path()).then(|| head.uri.clone());

                let mut answer = service.answer(Request::from_parts(head, &mut body)).await;
                if let Some(uri) = posted_to {
                    failed_posts.note_answer(from.ip(), uri.path(), answer.status());
                }

                // hyper closes a connection whose request body is unread. Without `Connection: close`, a proxy would
                // send its next request on that connection.
                if is_http1 && !body.is_end_stream() && (waits || !skip(&mut body).await) {
                    answer.headers_mut().insert(header::CONNECTION, header::HeaderValue::from_static("close"));
                }
                Ok(answer)
            }))
        })
    }
}

/// Returns `stream` unless the client speaks plain HTTP to the TLS port. Such a client gets a 400, as from Go, so that
/// it can log the reason. The first byte decides, because no TLS record begins with a letter.
async fn refuse_plain_http(mut stream: TcpStream) -> io::Result<TcpStream> {
    let mut first = [0];
    stream.peek(&mut first).await?;
    if !first[0].is_ascii_uppercase() {
        return Ok(stream);
    }

    stream.write_all(b"HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n").await?;
    stream.shutdown().await?;
    // Closing with unread data would reset the connection, and the answer could be lost.
    let _ = tokio::time::timeout(SKIP_TIME, tokio::io::copy(&mut stream, &mut tokio::io::sink())).await;
    Err(io::Error::new(io::ErrorKind::InvalidData, "client sent an HTTP request to an HTTPS server"))
}

/// Reads and discards the rest of a request `body` that the handler left unread. Returns `false` if it is too long or
/// too slow.
async fn skip(body: &mut Incoming) -> bool {
    let read = async {
        let mut left = SKIPPED_BYTES_MAX;
        while let Some(frame) = body.frame().await {
            left = left.checked_sub(frame.ok()?.data_ref().map_or(0, bytes::Bytes::len))?;
        }
        Some(())
    };
    tokio::time::timeout(SKIP_TIME, read).await == Ok(Some(()))
}

/// Waits until `stop` is true or its sender is dropped.
pub(super) async fn stopped(stop: &mut watch::Receiver<bool>) {
    let _ = stop.wait_for(|stop| *stop).await;
}

/// Waits until the server stops, or until an HTTP/2 connection has had no request for [`HEAD_TIME`].
async fn stopped_or_idle(stop: &mut watch::Receiver<bool>, requests: &mut watch::Receiver<()>) {
    let idle = async { while let Ok(Ok(())) = tokio::time::timeout(HEAD_TIME, requests.changed()).await {} };
    tokio::select! {
        () = stopped(stop) => {}
        () = idle => {}
    }
}

/// Logs the error that ended a connection, if any. The level is `debug`, because clients may close connections at any
/// time.
fn log_end(from: SocketAddr, ended: Result<(), hyper::Error>) {
    if let Err(error) = ended {
        tracing::debug!(%from, err = %error, "Connection ended");
    }
}

/// Logs a panic that ended a connection. The panic hook has logged its message.
fn report(ended: &Result<(), tokio::task::JoinError>) {
    if let Err(error) = ended
        && error.is_panic()
    {
        tracing::error!(err = %error, "Connection closed because a request handler panicked");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_connection_is_idle_after_a_time_without_requests() {
        let (_keep, mut stop) = watch::channel(false);
        let (request_seen, mut requests) = watch::channel(());
        let began = crate::base::clock::Clock::system().monotonic();

        let client = async {
            for _ in 0..3 {
                tokio::time::sleep(HEAD_TIME / 2).await;
                request_seen.send_replace(());
            }
            std::future::pending::<()>().await;
        };

        tokio::select! {
            () = client => {}
            () = stopped_or_idle(&mut stop, &mut requests) => {}
        }
        assert_eq!(began.elapsed(), HEAD_TIME * 5 / 2);
    }

    #[test]
    fn connections_use_at_most_half_of_the_files_that_may_be_open() {
        assert_eq!(connections_max(Some(1024)), 512);
        assert_eq!(connections_max(Some(65_536)), CONNECTIONS_MAX);
        assert_eq!(connections_max(None), CONNECTIONS_MAX);
        assert_eq!(connections_max(Some(0)), 1);
    }
}
