//! A minimal HTTP client with which the demo calls the API of its nodes on the loopback interface.

use std::{
    io,
    net::{Ipv4Addr, SocketAddr},
    time::Duration,
};

use bytes::Bytes;
use http::{Method, Request, StatusCode, header};
use http_body_util::BodyExt as _;
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use serde_json::Value;
use tokio::{net::TcpStream, time::timeout};

/// The timeout of a request. Without it, a node that the user has paused would keep the others from getting alerts.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Returns the number of cluster members that the node at `port` sees, or `None` if it is not ready or does not answer.
pub(super) async fn members(port: u16) -> Option<usize> {
    let body = timeout(TIMEOUT, request(port, Method::GET, "/api/v2/status", String::new())).await.ok()?.ok()?;
    let status: Value = serde_json::from_slice(&body).ok()?;
    let cluster = status.get("cluster")?;
    if cluster.get("status")?.as_str()? != "ready" {
        return None;
    }

    Some(cluster.get("peers").and_then(Value::as_array).map_or(0, Vec::len))
}

pub(super) async fn post(port: u16, path: &str, body: &Value) -> io::Result<()> {
    timeout(TIMEOUT, request(port, Method::POST, path, body.to_string())).await?.map(drop)
}

/// Sends a request to the node at `port` on a new connection, and returns the response's body. Any status but 200 is an
/// error.
async fn request(port: u16, method: Method, path: &str, body: String) -> io::Result<Bytes> {
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let stream = TokioIo::new(TcpStream::connect(address).await?);
    let (mut sender, connection) = http1::handshake(stream).await.map_err(io::Error::other)?;
    tokio::spawn(connection);

    let head = Request::builder().method(method).uri(path).header(header::HOST, address.to_string());
    let request = head.header(header::CONTENT_TYPE, "application/json").body(body).map_err(io::Error::other)?;
    let response = sender.send_request(request).await.map_err(io::Error::other)?;
    if response.status() != StatusCode::OK {
        return Err(io::Error::other(response.status().to_string()));
    }

    Ok(response.into_body().collect().await.map_err(io::Error::other)?.to_bytes())
}
