//! A minimal webhook server to which the demo's nodes send their notifications, so that the demo can print them.

use std::{fmt, io, net::Ipv4Addr};

use http::{Request, Response};
use http_body_util::{BodyExt as _, Limited};
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use serde_json::Value;
use tokio::{net::TcpListener, sync::mpsc};

use super::error::{DemoError, failed};

const BODY_BYTES_MAX: usize = 1 << 20;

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
            let service = service_fn(move |request| answer(request, sender.clone()));
            // Errors are ignored, since a node that is killed may leave an incomplete request.
            tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
        }
    });
    Ok((received, port))
}

async fn answer(request: Request<Incoming>, received: mpsc::Sender<Received>) -> io::Result<Response<String>> {
    let body = Limited::new(request.into_body(), BODY_BYTES_MAX).collect().await.map_err(io::Error::other)?;
    if let Some(message) = read(&body.to_bytes()) {
        let _ = received.send(message).await;
    }
    Ok(Response::default())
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
