//! `GET /carillon/reachability`: which nodes reach which others, as reported by each node.

use std::{sync::Arc, time::Duration};

use futures_util::future::BoxFuture;
use http::StatusCode;

use super::{
    answer::{Answer, Body, json_body},
    json::{push_array, push_string},
};

/// One node's report about the others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReachabilityReport {
    pub node: String,
    /// The other nodes. `None`: this node did not answer.
    pub sees: Option<Vec<SeenPeer>>,
    /// Of its configuration, if it said. For the web interface only.
    pub config_hash: Option<u64>,
}

/// The state of a peer as seen by the node that reports it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SeenPeer {
    pub name: String,
    /// As in [`super::MemberStatus`].
    pub state: &'static str,
    pub udp: Option<bool>,
    pub tcp: Option<bool>,
    /// How long the last answer over UDP took.
    pub udp_took: Option<Duration>,
    /// How long the last answer over TCP took.
    pub tcp_took: Option<Duration>,
}

/// Asks all known nodes for their reports, this one included.
pub type ReachabilitySource = Arc<dyn Fn() -> BoxFuture<'static, Vec<ReachabilityReport>> + Send + Sync>;

impl ReachabilityReport {
    fn push(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(b"{\"name\":");
        push_string(out, &self.node);
        out.extend_from_slice(b",\"state\":");
        push_string(out, if self.sees.is_some() { "answered" } else { "no answer" });
        if let Some(sees) = &self.sees {
            out.extend_from_slice(b",\"sees\":");
            push_array(out, sees, |out, peer| peer.push(out));
        }
        out.push(b'}');
    }
}

impl SeenPeer {
    fn push(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(b"{\"name\":");
        push_string(out, &self.name);
        out.extend_from_slice(b",\"state\":");
        push_string(out, self.state);
        for (key, works) in [("udp", self.udp), ("tcp", self.tcp)] {
            if let Some(works) = works {
                out.extend_from_slice(format!(",\"{key}\":{works}").as_bytes());
            }
        }
        for (key, took) in [("udpSeconds", self.udp_took), ("tcpSeconds", self.tcp_took)] {
            if let Some(took) = took {
                out.extend_from_slice(format!(",\"{key}\":{:.6}", took.as_secs_f64()).as_bytes());
            }
        }
        out.push(b'}');
    }
}

pub(super) fn get(nodes: &[ReachabilityReport]) -> Answer {
    let mut out = b"{\"nodes\":".to_vec();
    push_array(&mut out, nodes, |out, report| report.push(out));
    out.extend_from_slice(b"}\n");
    json_body(StatusCode::OK, Body::whole(out))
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
            udp_took: udp.filter(|works| *works).map(|_| Duration::from_micros(417)),
            tcp_took: None,
        };
        api.set_reachability_source(Arc::new(move || {
            let sees = vec![peer("b\"", "alive", Some(true), None), peer("c", "down", Some(false), Some(false))];
            let all = [("a", Some(sees)), ("b\"", None)];
            let all = all.map(|(node, sees)| ReachabilityReport { node: node.to_owned(), sees, config_hash: None });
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
