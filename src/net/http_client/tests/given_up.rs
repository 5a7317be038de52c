//! Tests of requests that are abandoned before their response. A server that does not read simulates a network outage:
//! in both cases the request waits in the client's socket buffer.

use std::{io::ErrorKind, time::Duration};

use bytes::Bytes;
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpSocket, TcpStream},
    runtime,
    task::JoinHandle,
    time::timeout,
};
use tokio_rustls::{TlsAcceptor, server::TlsStream};

use super::support::{Authority, client, plain, server_config};
use crate::net::{
    http_client::{Client, HttpError, Request},
    settings::HttpConfig,
};

/// A body size that exceeds the receive buffer of `narrow_listener`, but fits into the HTTP/2 flow-control window.
const LARGE: usize = 20_000;
const LIMIT: Duration = Duration::from_secs(20);

type Attempt = JoinHandle<Result<u16, HttpError>>;

/// Returns a listener whose connections buffer only about 2 kB of unread data.
pub(crate) fn narrow_listener() -> TcpListener {
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_recv_buffer_size(2048).unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    socket.listen(8).unwrap()
}

/// Reads `stream` to its end. Returns the bytes that still arrive, and the error that ends it, if any.
pub(crate) async fn rest_of(mut stream: impl AsyncRead + Unpin) -> (Vec<u8>, Option<ErrorKind>) {
    let mut rest = Vec::new();
    let end = timeout(LIMIT, stream.read_to_end(&mut rest)).await.unwrap();
    (rest, end.err().map(|error| error.kind()))
}

fn begin(client: &Client, scheme: &str, listener: &TcpListener, bytes: usize) -> Attempt {
    let url = format!("{scheme}://{}/", listener.local_addr().unwrap());
    let request = Request::post_json(url, "x".repeat(bytes));
    let client = client.clone();
    tokio::spawn(async move { client.send(request).await.map(|response| response.status) })
}

async fn give_up(attempt: Attempt) {
    attempt.abort();
    attempt.await.unwrap_err();
    run_connections().await;
}

async fn run_connections() {
    for _ in 0..10 {
        tokio::task::yield_now().await;
    }
}

/// Accepts a connection and reads the first byte of its request.
async fn accept(listener: &TcpListener) -> TcpStream {
    let (mut stream, _) = listener.accept().await.unwrap();
    stream.read_u8().await.unwrap();
    stream
}

#[tokio::test]
async fn a_request_that_was_given_up_does_not_arrive_later() {
    // The second size does not fit into the client's socket buffer either.
    for bytes in [LARGE, 8 << 20] {
        let listener = narrow_listener();
        let client = client(&plain());
        let attempt = begin(&client, "http", &listener, bytes);
        let stream = accept(&listener).await;
        give_up(attempt).await;

        let (rest, end) = rest_of(stream).await;
        assert!(rest.len() < LARGE, "{} of {bytes}", rest.len());
        assert_eq!(end, Some(ErrorKind::ConnectionReset));
    }
}

#[tokio::test]
async fn a_slow_receiver_keeps_a_request_that_has_arrived() {
    let listener = narrow_listener();
    let attempt = begin(&client(&plain()), "http", &listener, 3);
    let stream = accept(&listener).await;
    give_up(attempt).await;

    let (rest, end) = rest_of(stream).await;
    assert!(rest.ends_with(b"\r\n\r\nxxx"));
    assert_eq!(end, None);
}

#[test]
fn a_stop_resets_only_a_connection_that_waits_for_an_answer() {
    for (bytes, is_answered) in [(LARGE, false), (3, true)] {
        let process = runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let (mut stream, _client) = process.block_on(async {
            let listener = narrow_listener();
            let client = client(&plain());
            let attempt = begin(&client, "http", &listener, bytes);
            let mut stream = accept(&listener).await;
            if is_answered {
                stream.write_all(b"HTTP/1.1 204 No Content\r\n\r\n").await.unwrap();
                assert_eq!(attempt.await.unwrap(), Ok(204));
            }
            (stream.into_std().unwrap(), client)
        });
        drop(process);

        stream.set_nonblocking(false).unwrap();
        assert_eq!(std::io::copy(&mut stream, &mut std::io::sink()).is_ok(), is_answered);
    }
}

/// An HTTP/2 server that has read a first request and not answered it. It reads only while it is polled.
struct Shared {
    client: Client,
    listener: TcpListener,
    server: h2::server::Connection<TlsStream<TcpStream>, Bytes>,
    first: Attempt,
    answer: h2::server::SendResponse<Bytes>,
}

async fn shared() -> Shared {
    let authority = Authority::new();
    let listener = narrow_listener();
    let client = client(&HttpConfig { tls: authority.tls(), ..plain() });
    let first = begin(&client, "https", &listener, 0);

    let acceptor = TlsAcceptor::from(server_config(&authority.identity("127.0.0.1"), None));
    let stream = acceptor.accept(listener.accept().await.unwrap().0).await.unwrap();
    let mut server = h2::server::handshake(stream).await.unwrap();
    let (_, answer) = server.accept().await.unwrap().unwrap();
    Shared { client, listener, server, first, answer }
}

#[tokio::test]
async fn another_request_to_a_slow_http2_server_gets_its_answer_and_then_the_connection_ends() {
    let Shared { client, listener, mut server, first, mut answer } = shared().await;
    let second = begin(&client, "https", &listener, 3);
    let _unanswered = server.accept().await.unwrap().unwrap();
    give_up(second).await;

    answer.send_response(http::Response::new(()), true).unwrap();
    let next = timeout(LIMIT, server.accept()).await.unwrap();
    assert!(!matches!(next, Some(Ok(_))));
    assert_eq!(first.await.unwrap(), Ok(200));
}

#[cfg(target_os = "linux")]
#[tokio::test]
#[ignore = "long tier"]
async fn another_request_does_not_keep_a_stalled_http2_connection_open() {
    let Shared { client, listener, server: _server, first, answer: _answer } = shared().await;
    let second = begin(&client, "https", &listener, LARGE);
    run_connections().await;
    give_up(second).await;

    let error = timeout(LIMIT, first).await.unwrap().unwrap().unwrap_err();
    assert!(error.sent, "{error}");
}
