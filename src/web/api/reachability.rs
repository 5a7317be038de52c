//! `GET /carillon/reachability`: which nodes reach which others, as reported by each node.

use std::{sync::Arc, time::Duration};

use futures_util::future::BoxFuture;
use serde::Serialize;

use super::{answer::Answer, serialized};

/// One node's report on which of its peers it can reach.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReachabilityReport {
    pub node: String,
    /// The peers as `node` sees them. `None` if `node` did not answer.
    pub sees: Option<Vec<SeenPeer>>,
    /// The hash of the node's configuration, or `None` if it sent none. Only the web UI shows it.
    pub config_hash: Option<u64>,
    /// The receivers whose destination files, such as a `url_file`, have another content on `node` than on this node.
    /// `None` if they could not be compared.
    pub other_destinations: Option<Vec<String>>,
}

/// The state of a peer as seen by the node that reports it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SeenPeer {
    pub name: String,
    /// The peer's membership state: `alive`, `suspect` or `down`.
    pub state: &'static str,
    pub udp: Option<bool>,
    pub tcp: Option<bool>,
    /// The round-trip time of the peer's last answer over UDP.
    pub udp_took: Option<Duration>,
    /// The round-trip time of the peer's last answer over TCP.
    pub tcp_took: Option<Duration>,
    /// Whether the reporting node is known to withhold its alerts, because its `--cluster.peer` does not lead to the
    /// peer.
    pub is_unlisted: bool,
}

/// A function that collects the reachability reports of all known nodes, including this one.
pub type ReachabilitySource = Arc<dyn Fn() -> BoxFuture<'static, Vec<ReachabilityReport>> + Send + Sync>;

#[derive(Serialize)]
struct NodesView<'a> {
    nodes: Vec<NodeView<'a>>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct NodeView<'a> {
    name: &'a str,
    state: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    sees: Option<Vec<PeerView<'a>>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    other_destinations: Option<&'a [String]>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct PeerView<'a> {
    name: &'a str,
    state: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    udp: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tcp: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    udp_seconds: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tcp_seconds: Option<f64>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    unlisted: bool,
}

impl<'a> NodeView<'a> {
    fn of(report: &'a ReachabilityReport) -> Self {
        NodeView {
            name: &report.node,
            state: if report.sees.is_some() { "answered" } else { "no answer" },
            sees: report.sees.as_ref().map(|peers| peers.iter().map(PeerView::of).collect()),
            other_destinations: report.other_destinations.as_deref(),
        }
    }
}

impl<'a> PeerView<'a> {
    fn of(peer: &'a SeenPeer) -> Self {
        PeerView {
            name: &peer.name,
            state: peer.state,
            udp: peer.udp,
            tcp: peer.tcp,
            udp_seconds: peer.udp_took.as_ref().map(Duration::as_secs_f64),
            tcp_seconds: peer.tcp_took.as_ref().map(Duration::as_secs_f64),
            unlisted: peer.is_unlisted,
        }
    }
}

pub(super) fn get(nodes: &[ReachabilityReport]) -> Answer {
    serialized::answer(&NodesView { nodes: nodes.iter().map(NodeView::of).collect() })
}

#[cfg(test)]
mod tests {
    use super::{
        super::testing::{api, request, text},
        *,
    };

    const CONFIG: &str = "{route: {receiver: x}, receivers: [{name: x}]}";

    #[tokio::test]
    async fn each_node_reports_which_others_it_reaches() {
        let api = api(CONFIG);
        let path = "/carillon/reachability";
        let get = || async { text(api.handle(path, path, request("GET", path, "")).await).await };
        assert_eq!(get().await, (200, "{\"nodes\":[]}\n".to_owned()), "without a cluster");

        let peer = |name: &str, state, udp: Option<bool>, tcp| SeenPeer {
            name: name.to_owned(),
            state,
            udp,
            tcp,
            udp_took: (udp == Some(true)).then_some(Duration::from_micros(417)),
            tcp_took: None,
            is_unlisted: false,
        };
        api.set_reachability_source(Arc::new(move || {
            let sees = vec![peer("b\"", "alive", Some(true), None), peer("c", "down", Some(false), Some(false))];
            let all = [("a", Some(sees)), ("b\"", None)];
            let all = all.map(|(node, sees)| ReachabilityReport {
                node: node.to_owned(),
                sees,
                ..ReachabilityReport::default()
            });
            Box::pin(async move { all.to_vec() })
        }));

        let expected = concat!(
            r#"{"nodes":[{"name":"a","state":"answered","sees":[{"name":"b\"","state":"alive","udp":true,"udpSeconds":0.000417},"#,
            r#"{"name":"c","state":"down","udp":false,"tcp":false}]},{"name":"b\"","state":"no answer"}]}"#,
            "\n"
        );
        assert_eq!(get().await, (200, expected.to_owned()));
    }
}
