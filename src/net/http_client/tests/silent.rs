//! Receivers and proxies that never respond.

use std::{net::SocketAddr, time::Duration};

use tokio::net::{TcpListener, TcpSocket, TcpStream};

use super::support::{options, plain, post, through};
use crate::net::{
    http_client::{Client, ErrorKind, HttpError, Request},
    settings::HttpConfig,
};

/// An address that drops connection attempts while this value exists.
pub(crate) struct Blackhole {
    pub address: SocketAddr,
    _queue: (TcpListener, TcpStream),
}

impl Blackhole {
    pub(crate) async fn new() -> Self {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let listener = socket.listen(0).unwrap();
        let address = listener.local_addr().unwrap();

        // Fills the accept queue.
        let only = TcpStream::connect(address).await.unwrap();
        Blackhole { address, _queue: (listener, only) }
    }
}

/// Starts a server that accepts one connection, pauses Tokio's clock, and never responds.
pub(crate) async fn silent_server() -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        let _first = listener.accept().await.unwrap();
        tokio::time::pause();
        std::future::pending::<()>().await;
    });
    address
}

/// Sends `request`, which must fail unsent. Returns the error, and the number of seconds until it came.
async fn failure(config: HttpConfig, request: Request) -> (HttpError, u64) {
    let options = options();
    let client = Client::new(&config, "test", &options).unwrap();

    let began = options.clock.monotonic();
    let error = client.send(request).await.unwrap_err();
    assert!(!error.sent, "{error}");
    (error, options.clock.monotonic().duration_since(began).as_secs())
}

#[tokio::test]
async fn a_receiver_whose_packets_vanish_is_given_up_after_five_seconds() {
    let receiver = Blackhole::new().await;
    tokio::time::pause();

    let (error, seconds) = failure(plain(), post(format!("http://{}/secret", receiver.address))).await;
    assert_eq!((error.kind, seconds), (ErrorKind::Connect, 5));
    let to = receiver.address;
    let text = format!("Post \"<redacted>\": not connected to {to} within 5 s: no answer from 127.0.0.1");
    assert_eq!(error.message, text);
}

#[tokio::test]
async fn a_request_timeout_below_the_connect_limit_ends_connecting() {
    let receiver = Blackhole::new().await;
    tokio::time::pause();
    let request = post(format!("http://{}/", receiver.address));
    let (error, seconds) = failure(plain(), Request { timeout: Some(Duration::from_secs(2)), ..request }).await;
    assert_eq!((error.kind, seconds), (ErrorKind::Timeout, 2));
}

#[tokio::test]
async fn a_receiver_that_is_silent_in_the_tls_handshake_is_given_up() {
    let receiver = silent_server().await;
    let (error, seconds) = failure(plain(), post(format!("https://{receiver}/"))).await;
    assert_eq!((error.kind, seconds), (ErrorKind::Tls, 5));
    let text = format!("not connected to {receiver} within 5 s: no answer to the TLS handshake");
    assert!(error.message.ends_with(&text), "{error}");
}

#[tokio::test]
async fn the_timeout_error_names_a_proxy_that_does_not_answer() {
    for scheme in ["http", "socks5"] {
        let proxy = silent_server().await;
        let config = HttpConfig { proxy: through(&format!("{scheme}://{proxy}")), ..plain() };

        let (error, seconds) = failure(config, post("https://hooks.example.org/".to_owned())).await;
        assert_eq!((error.kind, seconds), (ErrorKind::Proxy, 5));
        let way = format!("hooks.example.org:443 through the proxy {proxy}");
        let text = format!("not connected to {way} within 5 s: no answer from the proxy");
        assert!(error.message.ends_with(&text), "{error}");

        tokio::time::resume();
    }
}
