//! `cluster doctor`: shows how the nodes of a cluster see each other, and the problems that follow from it.
//!
//! This file requests the status and the metrics of each node, and with `--receiver` a test notification. `examine`
//! finds the problems without any I/O, and `show` prints them. An Alertmanager can be asked too, but reports only names
//! and addresses of its peers.

mod examine;
mod show;

use std::{collections::BTreeMap, io::Write};

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{
    Context,
    args::{DoctorArgs, Output},
    error::CtlError,
    model::TestAttempt,
    server::Server,
    terminal::Paint,
};
use crate::{base::clock::Clock, web::access};

const CARILLON: &str = "carillon";
const ALERTMANAGER: &str = "alertmanager";

/// The answer from one URL.
#[derive(Debug)]
pub(super) struct Asked {
    pub url: String,
    pub answer: Result<Node, String>,
}

/// What a node reports about itself.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Node {
    pub name: String,
    /// `carillon` or `alertmanager`.
    pub program: &'static str,
    /// `ready`, `settling`, `disabled`.
    pub status: String,
    pub version: String,
    pub revision: String,
    /// Of the configuration file; `None` if the metrics cannot be read.
    pub config_hash: Option<String>,
    pub store_degraded: bool,
    /// The last reload was refused.
    pub reload_failed: bool,
    /// A recent post of alerts was refused for lack of rights.
    pub turns_alerts_away: bool,
    /// With `--receiver`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub deliveries: Vec<Delivery>,
    /// All members that it knows, itself included.
    pub members: Vec<Member>,
}

/// A test notification through one integration.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Delivery {
    /// `webhook[0]`; empty if the test could not be run.
    pub integration: String,
    pub error: Option<String>,
}

/// A node as another one sees it.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Member {
    pub name: String,
    pub address: String,
    /// Empty for an Alertmanager, which reports only name and address.
    pub state: String,
    /// Empty unless a Carillon node reports it.
    pub program: String,
    pub version: String,
    #[serde(rename = "self")]
    pub is_self: bool,
    pub position: Option<u64>,
    pub last_exchange_seconds: Option<f64>,
    pub round_trip_seconds: Option<f64>,
    pub clock_offset_milliseconds: Option<i64>,
    pub unacknowledged_deltas: Option<u64>,
    /// Whether its packets arrive.
    pub udp: Option<bool>,
    /// Whether connections to it succeed.
    pub tcp: Option<bool>,
}

/// # Errors
/// No URL is given, or problems were found (and printed).
pub async fn run(args: &DoctorArgs, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    let urls = if args.urls.is_empty() { context.globals.url.clone().into_iter().collect() } else { args.urls.clone() };
    if urls.is_empty() {
        return Err(CtlError::NoUrl);
    }
    let servers = urls.iter().map(|url| Server::at(url, &context.globals)).collect::<Result<Vec<_>, _>>()?;
    let asked = join_all(servers.iter().map(|server| ask(server, args.receiver.as_deref()))).await;
    let problems = examine::problems(&asked);
    match context.globals.output {
        Output::Json => show::json(&asked, &problems, out)?,
        form => show::text(&asked, &problems, form == Output::Extended, Paint::of_output(), out)?,
    }
    if problems.is_empty() { Ok(()) } else { Err(CtlError::AlreadyPrinted) }
}

async fn ask(server: &Server, receiver: Option<&str>) -> Asked {
    let url = server.shown().to_owned();
    let mut answer = match server.status().await {
        Ok(status) => Ok(node(&status.value, server.metrics().await.unwrap_or_default())),
        Err(error) => Err(error.to_string()),
    };
    if let (Ok(node), Some(receiver)) = (&mut answer, receiver) {
        node.deliveries = deliver(server, receiver, &node.name).await;
    }
    Asked { url, answer }
}

/// Sends a test that names the node, and resolves it.
async fn deliver(server: &Server, receiver: &str, node: &str) -> Vec<Delivery> {
    let node = if node.is_empty() { server.shown() } else { node };
    let test = async |resolved: bool| {
        let summary = format!("Test of the receiver {receiver:?} from the node {node}: nothing is wrong");
        let order = json!({ "labels": { "node": node }, "annotations": { "summary": summary }, "resolved": resolved });
        server.test_receiver(receiver, &order).await.map(|report| report.value.attempts)
    };
    let not_run = |why: &str| vec![Delivery { integration: String::new(), error: Some(why.to_owned()) }];
    let mut attempts = match test(false).await {
        Ok(attempts) if attempts.is_empty() => return not_run("the receiver has no integration"),
        Ok(attempts) => attempts,
        Err(error) => return not_run(error.to_string().lines().next().unwrap_or_default()),
    };
    let mut errors = BTreeMap::new();
    let mut note = |attempts: &mut Vec<TestAttempt>| {
        let last: BTreeMap<_, _> =
            attempts.drain(..).map(|each| (format!("{}[{}]", each.integration, each.index), each)).collect();
        for (integration, attempt) in last {
            let known: &mut Option<String> = errors.entry(integration).or_default();
            *known = known.take().or((attempt.outcome == "failed").then_some(attempt.message));
        }
    };
    let was_sent = attempts.iter().any(|attempt| attempt.outcome == "sent");
    note(&mut attempts);
    if was_sent {
        match test(true).await {
            Ok(mut attempts) => note(&mut attempts),
            Err(error) => return not_run(&format!("the test was sent, but not resolved: {error}")),
        }
    }
    errors.into_iter().map(|(integration, error)| Delivery { integration, error }).collect()
}

fn node(status: &super::model::Status, metrics: BTreeMap<String, String>) -> Node {
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Cluster {
        name: String,
        status: String,
        peers: Vec<Member>,
        members: Vec<Member>,
    }
    let cluster: Cluster = serde_json::from_str(status.cluster.get()).unwrap_or_default();
    let mut members = if cluster.members.is_empty() { cluster.peers } else { cluster.members };
    for member in &mut members {
        member.is_self |= member.name == cluster.name;
    }
    Node {
        name: cluster.name,
        program: if status.version.revision.starts_with("carillon-") { CARILLON } else { ALERTMANAGER },
        status: cluster.status,
        version: status.version.version.clone(),
        revision: status.version.revision.clone(),
        config_hash: metrics.get("alertmanager_config_hash").map(String::as_str).map(whole),
        store_degraded: metrics.get("alertmanager_store_degraded").is_some_and(|value| value == "1"),
        turns_alerts_away: metrics
            .get("alertmanager_alert_posts_forbidden_timestamp_seconds")
            .and_then(|at| at.parse().ok())
            .is_some_and(|at| access::turns_alerts_away(at, Clock::system().now().timestamp())),
        reload_failed: metrics.get("alertmanager_config_last_reload_successful").is_some_and(|value| value == "0"),
        deliveries: Vec::new(),
        members,
    }
}

/// Writes a number out that Go shows with an exponent.
fn whole(number: &str) -> String {
    number.parse::<f64>().map_or_else(|_| number.to_owned(), |number| format!("{number:.0}"))
}
