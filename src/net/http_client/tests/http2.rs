//! Tests with HTTP/2 servers that reject requests, processed or not, or that answer in unusual ways.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    net::TcpListener,
};
use tokio_rustls::TlsAcceptor;

use super::support::{Authority, client, plain, post, server_config};
use crate::net::{
    http_client::{HttpError, client::RESENDS_MAX},
    settings::HttpConfig,
};

const DATA: u8 = 0;
const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;
const SETTINGS: u8 = 4;
const GOAWAY: u8 = 7;

#[derive(Clone, Copy, Debug)]
enum Reply {
    Ok,
    LargeHead,
    /// Follows the body with an empty DATA frame that does not end the stream.
    EmptyFrame,
    /// Sends a GOAWAY that names an earlier stream as the last, so the request counts as unprocessed.
    Retire,
    Refuse,
    /// Sends a GOAWAY that names this stream as the last, and then closes without a response.
    AcceptAndClose,
    InternalError,
}

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).unwrap().to_be_bytes();
    [&length[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
}

async fn serve(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    mut next: impl FnMut() -> Reply,
) -> std::io::Result<()> {
    stream.read_exact(&mut [0; 24]).await?;
    stream.write_all(&frame(SETTINGS, 0, 0, &[])).await?;

    loop {
        let head = stream.read_u32().await?;
        let _flags = stream.read_u8().await?;
        let id = stream.read_u32().await?;
        stream.read_exact(&mut vec![0; (head >> 8) as usize]).await?;
        if head.to_be_bytes()[3] != HEADERS {
            continue;
        }

        let reply = next();
        let go_away = |last: u32| frame(GOAWAY, 0, 0, &[last.to_be_bytes(), [0; 4]].concat());
        let bytes = match reply {
            // END_STREAM and END_HEADERS; `:status: 200` is entry 8 of the static table.
            Reply::Ok => frame(HEADERS, 5, id, &[0x88]),
            // Entry 16 is a header that counts as 60 bytes.
            Reply::LargeHead => frame(HEADERS, 5, id, &[&[0x88][..], &[0x90; 500]].concat()),
            Reply::EmptyFrame => [
                frame(HEADERS, 4, id, &[0x88]),
                frame(DATA, 0, id, b"ok"),
                frame(DATA, 0, id, &[]),
                frame(DATA, 1, id, &[]),
            ]
            .concat(),
            Reply::Retire => go_away(id.saturating_sub(2)),
            Reply::Refuse => frame(RST_STREAM, 0, id, &[0, 0, 0, 7]),
            Reply::AcceptAndClose => go_away(id),
            Reply::InternalError => frame(RST_STREAM, 0, id, &[0, 0, 0, 2]),
        };

        stream.write_all(&bytes).await?;
        if matches!(reply, Reply::AcceptAndClose) {
            stream.shutdown().await?;
        }
    }
}

/// Posts once to a server that gives `replies` in order and then repeats the last. Returns the result, and the number
/// of requests that the server saw.
async fn outcome(replies: &'static [Reply]) -> (Result<u16, HttpError>, usize) {
    let authority = Authority::new();
    let seen = Arc::new(AtomicUsize::new(0));
    let acceptor = TlsAcceptor::from(server_config(&authority.identity("127.0.0.1"), None));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("https://{}/", listener.local_addr().unwrap());

    let count = Arc::clone(&seen);
    tokio::spawn(async move {
        loop {
            let stream = acceptor.accept(listener.accept().await.unwrap().0).await.unwrap();
            let count = Arc::clone(&count);
            tokio::spawn(serve(stream, move || replies[count.fetch_add(1, Ordering::SeqCst).min(replies.len() - 1)]));
        }
    });

    let response = client(&HttpConfig { tls: authority.tls(), ..plain() }).send(post(url)).await;
    (response.map(|response| response.status), seen.load(Ordering::SeqCst))
}

#[tokio::test]
async fn a_request_that_the_server_has_not_processed_is_sent_again() {
    assert_eq!(outcome(&[Reply::Retire, Reply::Refuse, Reply::Retire, Reply::Ok]).await, (Ok(200), 4));
}

#[tokio::test]
async fn a_stream_that_is_always_refused_is_reported_as_not_sent() {
    let (result, seen) = outcome(&[Reply::Refuse]).await;
    let error = result.unwrap_err();
    assert_eq!((&*error.message, error.sent), ("Post \"<redacted>\": http2: REFUSED_STREAM", false));
    assert_eq!(seen, 1 + RESENDS_MAX);
}

#[tokio::test]
async fn a_request_that_the_server_may_have_processed_is_not_sent_again() {
    for replies in [&[Reply::AcceptAndClose, Reply::Ok], &[Reply::InternalError, Reply::Ok]] {
        let (result, seen) = outcome(replies).await;
        assert_eq!((result.unwrap_err().sent, seen), (true, 1), "{replies:?}");
    }
}

#[tokio::test]
async fn a_response_head_of_30_kb_is_accepted() {
    assert_eq!(outcome(&[Reply::LargeHead]).await, (Ok(200), 1));
}

#[tokio::test]
async fn empty_data_frames_in_each_answer_do_not_end_the_connection() {
    let authority = Authority::new();
    let acceptor = TlsAcceptor::from(server_config(&authority.identity("127.0.0.1"), None));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("https://{}/", listener.local_addr().unwrap());

    // Only one connection is accepted.
    tokio::spawn(async move {
        let (socket, _) = listener.accept().await.unwrap();
        drop(listener);
        socket.set_nodelay(true).unwrap();
        serve(acceptor.accept(socket).await.unwrap(), || Reply::EmptyFrame).await
    });

    // Some releases of the crate h2 take the 101st empty frame for a flood.
    let client = client(&HttpConfig { tls: authority.tls(), ..plain() });
    for number in 1..=150 {
        let response = client.send(post(url.clone())).await;
        assert_eq!(response.map(|response| response.status), Ok(200), "request {number}");
    }
}
