//! The types for what `cluster doctor` learns from each node.

use serde::{Deserialize, Serialize};

use crate::carillonctl::{error::ServerError, model::StatusConfig};

pub const CARILLON: &str = "carillon";
pub const ALERTMANAGER: &str = "alertmanager";

/// The URL of a node, and its report or the reason why there is none.
#[derive(Debug)]
pub struct NodeResponse {
    pub url: String,
    pub answer: Result<Node, Failure>,
}

/// Why the request for a node's status failed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Failure {
    #[error("{0}")]
    NeedsLogin(String),
    #[error("{0}")]
    Other(String),
}

impl From<ServerError> for Failure {
    fn from(error: ServerError) -> Self {
        match error {
            ServerError::Refused { status: 401 | 403, .. } => Failure::NeedsLogin(error.to_string()),
            _ => Failure::Other(error.to_string()),
        }
    }
}

/// What a node reports about itself.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
#[allow(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct Node {
    pub name: String,
    /// The program that the node runs: `carillon` or `alertmanager`.
    pub program: &'static str,
    /// The node's cluster status: `ready`, `settling` or `disabled`.
    pub status: String,
    pub version: String,
    pub revision: String,
    /// The hash of the node's configuration. `None` if its metrics cannot be read.
    pub config_hash: Option<String>,
    /// The configuration that the node shows.
    #[serde(skip)]
    pub config: Option<StatusConfig>,
    /// Whether the node demands a secret or TLS from its peers. `None` if it does not say.
    #[serde(skip)]
    pub is_encrypted: Option<bool>,
    /// Whether the node has answered although the request certainly had no login.
    #[serde(skip)]
    pub needs_no_login: bool,
    pub store_degraded: bool,
    /// Whether the last reload of the configuration failed.
    pub reload_failed: bool,
    /// Whether the node has recently rejected a post of alerts because the sender lacked permission.
    pub turns_alerts_away: bool,
    /// Whether the node has recently answered a post of alerts with 401.
    #[serde(skip)]
    pub has_unauthorized_post: bool,
    /// The parts of the configuration files that the node ignores.
    pub ignored_parts: Vec<String>,
    /// The secret files that the node cannot use.
    pub unusable_files: Vec<String>,
    /// The integrations whose notifications are failing now, each as the label set of its series in the node's metrics.
    pub failing: Vec<String>,
    /// The integrations that have sent a degraded message since the node's start, such as one with a substitute for a
    /// failed template. Each is given as the label set of its series in the node's metrics.
    pub degraded: Vec<String>,
    /// The result, for each integration, of the test notification that `cluster doctor --receiver` had this node send.
    /// Empty without that flag.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub deliveries: Vec<Delivery>,
    /// All cluster members that the node knows, including itself.
    pub members: Vec<Member>,
    /// The addresses and host names of the node's `--cluster.peer` that lead to no member.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unreached_peers: Vec<String>,
    /// What the node has learned by asking all members, including itself. Empty for an Alertmanager.
    #[serde(skip)]
    pub reports: Vec<Report>,
}

/// One member's entry in `/api/v2/carillon/reachability`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Report {
    pub name: String,
    /// The peers of this member. `None` if it did not answer.
    pub sees: Option<Vec<SeenPeer>>,
    /// The receivers whose destination files differ between this member and the queried node. `None` if they were not
    /// compared.
    pub other_destinations: Option<Vec<String>>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct SeenPeer {
    pub name: String,
    /// Whether the reporting member withholds its alerts, because its `--cluster.peer` does not lead to this peer.
    pub unlisted: bool,
}

/// The result of a test notification through one integration.
#[derive(Clone, Debug, Serialize)]
pub struct Delivery {
    /// The integration's name, such as `webhook[0]`. Empty if the test could not be run.
    pub integration: String,
    pub error: Option<String>,
    /// How the message was degraded, if it was delivered but not as configured.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fault: Option<String>,
}

/// A cluster member, as the queried node sees it.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Member {
    pub name: String,
    pub address: String,
    /// The member's state, such as `alive`, `suspect` or `down`. Empty if the queried node is an Alertmanager, which
    /// reports only names and addresses.
    pub state: String,
    /// `carillon` or `alertmanager`. Empty if the queried node is an Alertmanager.
    pub program: String,
    pub version: String,
    #[serde(rename = "self")]
    pub is_self: bool,
    pub position: Option<u64>,
    pub last_exchange_seconds: Option<f64>,
    pub round_trip_seconds: Option<f64>,
    pub clock_offset_milliseconds: Option<i64>,
    pub unacknowledged_deltas: Option<u64>,
    /// Whether the queried node receives UDP packets from this member. `None` if unknown.
    pub udp: Option<bool>,
    /// Whether the queried node can connect to this member by TCP. `None` if unknown.
    pub tcp: Option<bool>,
}
