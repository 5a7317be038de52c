//! `cluster doctor`: shows how the nodes of a cluster see each other, and the problems that follow from it.
//!
//! This file requests the status and the metrics of each node, and changes nothing. `examine` finds the problems
//! without any I/O, and `show` prints them. An Alertmanager can be asked too, but reports only names and addresses of
//! its peers.

mod examine;
mod show;

use std::{collections::BTreeMap, io::Write};

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};

use super::{
    Context,
    args::{DoctorArgs, Output},
    error::CtlError,
    server::Server,
    terminal::Paint,
};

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
    /// All members that it knows, itself included.
    pub members: Vec<Member>,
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
    let asked = join_all(servers.iter().map(ask)).await;
    let problems = examine::problems(&asked);
    match context.globals.output {
        Output::Json => show::json(&asked, &problems, out)?,
        form => show::text(&asked, &problems, form == Output::Extended, Paint::of_output(), out)?,
    }
    if problems.is_empty() { Ok(()) } else { Err(CtlError::AlreadyPrinted) }
}

async fn ask(server: &Server) -> Asked {
    let url = server.shown().to_owned();
    let answer = match server.status().await {
        Ok(status) => Ok(node(&status.value, server.metrics().await.unwrap_or_default())),
        Err(error) => Err(error.to_string()),
    };
    Asked { url, answer }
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
        members,
    }
}

/// Writes a number out that Go shows with an exponent.
fn whole(number: &str) -> String {
    number.parse::<f64>().map_or_else(|_| number.to_owned(), |number| format!("{number:.0}"))
}
