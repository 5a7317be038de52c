//! A minimal HTTP client with which the demo calls the API of its nodes on the loopback interface.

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

/// The timeout of a request. Without it, a node that the user has paused would keep the others from getting alerts.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Returns the number of cluster members that the node at `port` sees, or `None` if it is not ready or does not answer.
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

/// Sends a request to the node at `port`, and returns the response's body. Any status but 200 is an error.
async fn request(port: u16, method: &str, path: &str, body: &str) -> io::Result<String> {
    let answer = timeout(TIMEOUT, exchange(port, method, path, body)).await??;

    match answer.split_once("\r\n\r\n") {
        Some((head, body)) if head.starts_with("HTTP/1.1 200") => Ok(body.to_owned()),
        _ => Err(io::Error::other(answer.lines().next().unwrap_or("no answer"))),
    }
}

/// Sends one request on a new connection, and returns the whole response, including its headers.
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
