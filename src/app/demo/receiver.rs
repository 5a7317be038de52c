//! A minimal webhook server to which the demo's nodes send their notifications, so that the demo can print them.

use std::{fmt, io, net::Ipv4Addr};

use serde_json::Value;
use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
    net::{TcpListener, TcpStream},
    sync::mpsc,
};

use super::error::{DemoError, failed};

const BODY_BYTES_MAX: u64 = 1 << 20;

/// A notification that the receiver got.
pub(super) struct Received {
    node: String,
    status: String,
    alert: String,
}

impl fmt::Display for Received {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} says: {} is {}", self.node, self.alert, self.status)
    }
}

/// Starts a webhook receiver on a free port. Returns a channel with the notifications that it gets, and the port.
pub(super) async fn start() -> Result<(mpsc::Receiver<Received>, u16), DemoError> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.map_err(failed("the receiver"))?;
    let port = listener.local_addr().map_err(failed("the receiver"))?.port();

    let (sender, received) = mpsc::channel(64);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let sender = sender.clone();
            tokio::spawn(async move {
                // Errors are ignored, since a node that is killed may leave an incomplete request.
                let _ = serve(stream, sender).await;
            });
        }
    });
    Ok((received, port))
}

async fn serve(stream: TcpStream, received: mpsc::Sender<Received>) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    while let Some(length) = read_head(&mut stream).await? {
        let mut body = Vec::new();
        (&mut stream).take(length).read_to_end(&mut body).await?;
        if let Some(message) = read(&body) {
            let _ = received.send(message).await;
        }
        stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n").await?;
    }
    Ok(())
}

/// Reads the headers of a request, and returns the length of its body. Returns `None` if the connection was closed.
async fn read_head(stream: &mut BufReader<TcpStream>) -> io::Result<Option<u64>> {
    let mut length = 0;
    loop {
        let mut line = String::new();
        if stream.read_line(&mut line).await? == 0 {
            return Ok(None);
        }

        let line = line.trim().to_ascii_lowercase();
        if let Some(value) = line.strip_prefix("content-length:") {
            length = value.trim().parse().unwrap_or(0).min(BODY_BYTES_MAX);
        }
        if line.is_empty() {
            return Ok(Some(length));
        }
    }
}

fn read(body: &[u8]) -> Option<Received> {
    let message: Value = serde_json::from_slice(body).ok()?;
    let text = |value: Option<&Value>| value.and_then(Value::as_str).map(str::to_owned);
    Some(Received {
        node: text(message.get("externalURL"))?,
        status: text(message.get("status"))?,
        alert: text(message.pointer("/groupLabels/alertname"))?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_webhook_body_yields_its_node_status_and_alert() {
        let body = br#"{"externalURL":"http://x","status":"firing","groupLabels":{"alertname":"a"}}"#;
        let received = read(body).unwrap();
        assert_eq!((received.node, received.status, received.alert), ("http://x".into(), "firing".into(), "a".into()));
        assert!(read(b"{}").is_none());
    }
}
