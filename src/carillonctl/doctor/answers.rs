//! What the nodes of a cluster answer when the doctor asks them.

use serde::{Deserialize, Serialize};

use crate::carillonctl::error::ServerError;

pub const CARILLON: &str = "carillon";
pub const ALERTMANAGER: &str = "alertmanager";

/// The answer from one URL.
#[derive(Debug)]
pub struct Asked {
    pub url: String,
    pub answer: Result<Node, Failure>,
}

/// Why a node gave no status.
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
pub struct Node {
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
    /// What its configuration files have to no effect.
    pub ignored_parts: Vec<String>,
    /// The secret files that it cannot use; `None` if it is not known to check them.
    pub unusable_files: Option<Vec<String>>,
    /// The labels of the integrations whose notifications fail now.
    pub failing: Vec<String>,
    /// The labels of the deliveries since its start that were not as configured.
    pub degraded: Vec<String>,
    /// With `--receiver`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub deliveries: Vec<Delivery>,
    /// All members that it knows, itself included.
    pub members: Vec<Member>,
}

/// A test notification through one integration.
#[derive(Clone, Debug, Serialize)]
pub struct Delivery {
    /// `webhook[0]`; empty if the test could not be run.
    pub integration: String,
    pub error: Option<String>,
    /// Why it was delivered, but not as configured.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fault: Option<String>,
}

/// A node as another one sees it.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Member {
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
