//! Calls the API of a node on loopback.

use std::{
    io,
    net::{Ipv4Addr, SocketAddr},
    time::Duration,
};

use serde_json::Value;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::timeout,
};

/// A node that the user has paused must not keep the alerts from the others.
const TIMEOUT: Duration = Duration::from_secs(10);

/// How many members the node sees, once it is ready.
pub(super) async fn members(port: u16) -> Option<usize> {
    let body = request(port, "GET", "/api/v2/status", "").await.ok()?;
    let status: Value = serde_json::from_str(&body).ok()?;
    let cluster = status.get("cluster")?;
    if cluster.get("status")?.as_str()? != "ready" {
        return None;
    }

    Some(cluster.get("peers").and_then(Value::as_array).map_or(0, Vec::len))
}

pub(super) async fn post(port: u16, path: &str, body: &Value) -> io::Result<()> {
    request(port, "POST", path, &body.to_string()).await.map(drop)
}

/// The body of a successful answer.
async fn request(port: u16, method: &str, path: &str, body: &str) -> io::Result<String> {
    let answer = timeout(TIMEOUT, exchange(port, method, path, body)).await??;

    match answer.split_once("\r\n\r\n") {
        Some((head, body)) if head.starts_with("HTTP/1.1 200") => Ok(body.to_owned()),
        _ => Err(io::Error::other(answer.lines().next().unwrap_or("no answer"))),
    }
}

/// Sends one request on a connection of its own, and returns the whole answer.
async fn exchange(port: u16, method: &str, path: &str, body: &str) -> io::Result<String> {
    let mut stream = TcpStream::connect(SocketAddr::from((Ipv4Addr::LOCALHOST, port))).await?;
    let head = format!(
        "{method} {path} HTTP/1.1\r\nHost: 127.0.0.1:{port}\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\
         Connection: close\r\n\r\n",
        body.len()
    );
    stream.write_all(head.as_bytes()).await?;
    stream.write_all(body.as_bytes()).await?;

    let mut answer = String::new();
    stream.read_to_string(&mut answer).await?;
    Ok(answer)
}
