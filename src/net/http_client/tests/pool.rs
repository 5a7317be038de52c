//! What becomes of idle HTTP/1 connections when a request fails.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::timeout;

use super::support::{Answer, Server, client, plain, post};
use crate::net::http_client::{Client, ErrorKind, Request};

const IDLE: usize = 4;
const SHORT_TIMEOUT: Duration = Duration::from_millis(100);

/// Starts a server, and gives `client` [`IDLE`] idle connections to it.
async fn connected(client: &Client) -> Server {
    let server = Server::start(|seen| match seen.uri.as_str() {
        "/silent" => Answer { delay: Duration::from_hours(1), ..Answer::ok() },
        "/closed" => Answer { hangs_up: true, ..Answer::ok() },
        "/busy" => Answer::status(503),
        _ => Answer::ok(),
    })
    .await;

    for response in join_all((0..IDLE).map(|_| client.send(post(server.url("/"))))).await {
        response.unwrap();
    }
    assert_eq!(server.connections(), IDLE);
    server
}

async fn next_request_dials(client: &Client, server: &Server) -> bool {
    let before = server.connections();
    client.send(post(server.url("/"))).await.unwrap();
    server.connections() > before
}

#[tokio::test]
async fn a_timeout_drops_the_idle_connections_of_its_destination_only() {
    let client = client(&plain());
    let server = connected(&client).await;
    let other = connected(&client).await;

    let request = Request { timeout: Some(SHORT_TIMEOUT), ..post(server.url("/silent")) };
    assert_eq!(client.send(request).await.unwrap_err().kind, ErrorKind::Timeout);

    assert!(next_request_dials(&client, &server).await);
    assert!(!next_request_dials(&client, &other).await);
}

#[tokio::test]
async fn a_cancelled_request_drops_the_idle_connections() {
    let client = client(&plain());
    let server = connected(&client).await;

    timeout(SHORT_TIMEOUT, client.send(post(server.url("/silent")))).await.unwrap_err();
    assert!(next_request_dials(&client, &server).await);
}

#[tokio::test]
async fn a_connection_that_breaks_drops_the_idle_ones() {
    let client = client(&plain());
    let server = connected(&client).await;

    assert_eq!(client.send(post(server.url("/closed"))).await.unwrap_err().kind, ErrorKind::Exchange);
    assert!(next_request_dials(&client, &server).await);
}

#[tokio::test]
async fn an_error_status_keeps_the_idle_connections() {
    let client = client(&plain());
    let server = connected(&client).await;

    assert_eq!(client.send(post(server.url("/busy"))).await.unwrap().status, 503);
    assert!(!next_request_dials(&client, &server).await);
}
