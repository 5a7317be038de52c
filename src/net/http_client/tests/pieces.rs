//! A body that is made in pieces has to arrive exactly as a whole one does, and to be made no faster than it is read.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use http::Version;
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

use super::{
    proxies::connect_proxy,
    support::{Answer, Authority, Seen, Server, client, plain, server_config, through},
};
use crate::net::{
    http_client::{Body, Request},
    settings::HttpConfig,
};

/// Returns over 1 MiB in pieces of many sizes, which is more than any buffer or window on the way.
fn pieces() -> impl Iterator<Item = Bytes> {
    (1..60).map(|number: usize| Bytes::from(format!("{number},").repeat(number * number * 7)))
}

/// Sends the body whole and then twice in pieces, as for a retry, and compares what `server` gets.
async fn assert_arrives_alike(config: &HttpConfig, url: &str, server: &Server, version: Version) {
    let client = client(config);
    let in_pieces = Body::in_pieces(pieces);
    let whole = Vec::from_iter(pieces()).concat();

    let mut arrived: Vec<Seen> = Vec::new();
    for body in [whole.clone().into(), in_pieces.clone(), in_pieces] {
        assert_eq!(client.send(Request::post_json(url.to_owned(), body)).await.unwrap().status, 200);
        arrived.push(server.last());
    }

    for seen in &arrived {
        assert!(seen.body.as_bytes() == whole, "{url}");
        assert_eq!(seen.header("content-length"), Some(&*whole.len().to_string()));
        assert_eq!((&seen.headers, seen.version, &*seen.method), (&arrived[0].headers, version, "POST"));
    }
}

#[tokio::test]
async fn pieces_arrive_alike_over_plain_http_and_through_a_proxy() {
    let server = Server::start(|_| Answer::ok()).await;
    assert_arrives_alike(&plain(), &server.url("/"), &server, Version::HTTP_11).await;

    let proxied = HttpConfig { proxy: through(&server.url("")), ..plain() };
    assert_arrives_alike(&proxied, "http://hooks.example.org/", &server, Version::HTTP_11).await;
}

#[tokio::test]
async fn pieces_arrive_alike_over_tls_and_http2_also_in_a_tunnel() {
    let authority = Authority::new();
    let server = Server::with_tls(Some(server_config(&authority.identity("127.0.0.1"), None)), |_| Answer::ok()).await;
    let (proxy, _requests) = connect_proxy("HTTP/1.1 200 OK\r\n\r\n", Some(server.address)).await;

    for (enable_http2, version) in [(false, Version::HTTP_11), (true, Version::HTTP_2)] {
        let direct = HttpConfig { tls: authority.tls(), enable_http2, ..plain() };
        assert_arrives_alike(&direct, &server.https_url("/"), &server, version).await;

        let tunnelled = HttpConfig { proxy: through(&format!("http://{proxy}")), ..direct };
        assert_arrives_alike(&tunnelled, &server.https_url("/"), &server, version).await;
    }
}

#[tokio::test]
async fn pieces_are_made_again_after_a_redirect_that_keeps_the_body() {
    let server = Server::start(|seen| match seen.uri[1..].parse() {
        Ok(status) => Answer::status(status).header("location", "/moved"),
        Err(_) => Answer::ok(),
    })
    .await;

    for status in ["/301", "/307", "/308"] {
        assert_arrives_alike(&plain(), &server.url(status), &server, Version::HTTP_11).await;
    }

    client(&plain()).send(Request::post_json(server.url("/303"), Body::in_pieces(pieces))).await.unwrap();
    assert_eq!((&*server.last().method, &*server.last().body), ("GET", ""));
}

/// A piece that counts itself while it exists.
struct Counted(Arc<AtomicUsize>);

impl AsRef<[u8]> for Counted {
    fn as_ref(&self) -> &[u8] {
        &[b'x'; 32 << 10]
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::SeqCst);
    }
}

#[tokio::test]
async fn a_server_that_reads_nothing_over_tls_keeps_a_few_pieces_in_memory_and_none_is_copied() {
    let authority = Authority::new();
    let acceptor = TlsAcceptor::from(server_config(&authority.identity("127.0.0.1"), None));

    for enable_http2 in [false, true] {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("https://{}/", listener.local_addr().unwrap());
        let alive = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&alive);
        let piece = move |_| {
            counter.fetch_add(1, Ordering::SeqCst);
            Bytes::from_owner(Counted(Arc::clone(&counter)))
        };

        let client = client(&HttpConfig { tls: authority.tls(), enable_http2, ..plain() });
        let request = client.send(Request::post_json(url, Body::in_pieces(move || (0..4000).map(piece.clone()))));
        let deaf_server = async {
            let _stream = acceptor.accept(listener.accept().await.unwrap().0).await.unwrap();
            while alive.load(Ordering::SeqCst) == 0 {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
            alive.load(Ordering::SeqCst)
        };

        tokio::select! {
            outcome = request => panic!("{outcome:?}"),
            kept = tokio::time::timeout(Duration::from_secs(20), deaf_server) => assert!(kept.unwrap() <= 17),
        }
    }
}
