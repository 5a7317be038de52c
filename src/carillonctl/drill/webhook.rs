//! The drill's webhook: reads notifications, and finds out which node has sent each.

use std::{collections::BTreeMap, convert::Infallible, net::IpAddr, time::Duration};

use http::{Method, Request, Response, StatusCode};
use http_body_util::{BodyExt as _, Limited};
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use serde::Deserialize;
use tokio::{net::TcpListener, sync::mpsc};
use url::Url;

use super::{
    record::{Message, Node, Sender, State},
    run::{NUMBER_LABEL, RUN_LABEL},
};

const BODY_BYTES_MAX: usize = 16 << 20;
/// The maximum number of received requests that wait for the drill's main loop.
const QUEUE_MAX: usize = 256;
/// The pause after `accept` has failed, as when no file descriptor is left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// A POST request that the webhook has received completely.
pub struct Delivery {
    pub from: IpAddr,
    /// The parsed body. `None` if the body is not a webhook notification.
    pub notification: Option<Notification>,
}

#[derive(Debug, Deserialize)]
pub struct Notification {
    alerts: Vec<Listed>,
    #[serde(default, rename = "externalURL")]
    external_url: String,
    #[serde(default, rename = "truncatedAlerts")]
    pub truncated: u64,
}

#[derive(Debug, Deserialize)]
struct Listed {
    status: String,
    labels: BTreeMap<String, String>,
}

impl Notification {
    /// Extracts the test alerts of the drill with this `id` from a webhook notification, or returns `None` if it has
    /// none. Also guesses which of `nodes` sent it, using `from`, the request's source address.
    pub fn message(&self, id: &str, from: IpAddr, nodes: &[Node], at: Duration) -> Option<Message> {
        let read = |alert: &Listed| {
            if alert.labels.get(RUN_LABEL)? != id {
                return None;
            }
            let number = alert.labels.get(NUMBER_LABEL)?.parse().ok()?;
            Some((number, if alert.status == "resolved" { State::Resolved } else { State::Firing }))
        };
        let listed: Vec<(u32, State)> = self.alerts.iter().filter_map(read).collect();
        if listed.is_empty() {
            return None;
        }

        let lists_others = listed.len() < self.alerts.len();
        Some(Message { at, sender: sender(nodes, from, &self.external_url), listed, lists_others })
    }
}

/// Guesses which of `nodes` sent a notification, since the notification does not name its node. The evidence is the
/// source address `from`, and `external_url`, the node's `--web.external-url`, which all nodes may share.
pub fn sender(nodes: &[Node], from: IpAddr, external_url: &str) -> Sender {
    let external = Url::parse(external_url).ok();
    let host = external.as_ref().and_then(Url::host_str);
    let port = external.as_ref().and_then(Url::port_or_known_default);

    let url_of = |node: &Node| Url::parse(&node.url).ok();
    let is_at_source = |node: &Node| node.addresses.contains(&from) || from.is_loopback();
    let has_port = |node: &Node| url_of(node).is_some_and(|url| url.port_or_known_default() == port);
    let has_host = |node: &Node| url_of(node).is_some_and(|url| url.host_str() == host);
    let has_name =
        |node: &Node| host.is_some_and(|host| host == node.name || host.starts_with(&format!("{}.", node.name)));

    let the_only = |fits: &dyn Fn(&Node) -> bool| {
        let mut found = nodes.iter().enumerate().filter(|(_, node)| fits(node));
        let (first, _) = found.next()?;
        found.next().is_none().then_some(first)
    };
    let index = the_only(&is_at_source)
        .or_else(|| the_only(&|node| has_host(node) && has_port(node)))
        .or_else(|| the_only(&has_name))
        .or_else(|| the_only(&|node| is_at_source(node) && has_port(node)));

    index.map_or_else(|| Sender::Unknown(format!("{external_url} at {from}")), Sender::Node)
}

/// Serves the webhook on `listener` until the runtime ends. Returns the channel on which the requests arrive.
pub fn serve(listener: TcpListener) -> mpsc::Receiver<Delivery> {
    let (deliveries, received) = mpsc::channel(QUEUE_MAX);

    tokio::spawn(async move {
        loop {
            let Ok((stream, peer)) = listener.accept().await else {
                tokio::time::sleep(ACCEPT_PAUSE).await;
                continue;
            };

            let deliveries = deliveries.clone();
            let service = service_fn(move |request| answer(request, peer.ip().to_canonical(), deliveries.clone()));
            // A connection fails when its node is killed, which is what the drill is for.
            tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
        }
    });
    received
}

/// Handles one request to the webhook. Notifications of earlier drills are accepted too, so that the nodes stop
/// retrying them.
async fn answer(
    request: Request<Incoming>,
    from: IpAddr,
    deliveries: mpsc::Sender<Delivery>,
) -> Result<Response<String>, Infallible> {
    let mut response = Response::new(String::new());
    if request.method() != Method::POST {
        return Ok(response);
    }

    let Ok(body) = Limited::new(request.into_body(), BODY_BYTES_MAX).collect().await else {
        *response.status_mut() = StatusCode::BAD_REQUEST;
        return Ok(response);
    };

    let notification = serde_json::from_slice(&body.to_bytes()).ok();
    // Sending fails only once the drill is over, when nobody reads the channel any more.
    let _ = deliveries.send(Delivery { from, notification }).await;
    Ok(response)
}
