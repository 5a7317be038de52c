//! The data that a shadow node (`--shadow.of`) reads from the Alertmanager that it compares itself with, and the trait
//! for reading it.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures_util::future::BoxFuture;
use serde::Deserialize;

use super::error::{LogError, ShadowError};
pub use super::rough::Counters;
use crate::{
    alert::Labels,
    base::clock::Time,
    cluster::memberlist::wire::FullState,
    state::nflog::{self, LogKey},
};

/// An Alertmanager that a shadow can read: a real one, or the simulation's model of one.
pub trait Source: Send {
    fn read(&mut self) -> BoxFuture<'_, Result<State, ShadowError>>;
}

/// What one poll of an Alertmanager has found: its configuration, alerts, silences and notification log.
#[derive(Clone)]
pub struct State {
    /// When the Alertmanager process started. A change shows that it has restarted.
    pub started_at: Time,
    /// Whether Alertmanager's cluster has other members.
    pub has_peers: bool,
    /// The text of the configuration in Alertmanager's status. Empty if it is not known.
    pub config: Arc<str>,
    pub alerts: Vec<ListedAlert>,
    pub silences: Vec<ListedSilence>,
    pub log: Result<Log, LogError>,
    /// The notification counters from Alertmanager's metrics. They are read only if its notification log could not be.
    pub counters: Option<Counters>,
    /// The total time that Alertmanager took to answer the requests of this poll.
    pub took: Duration,
}

pub type Log = BTreeMap<LogKey, Logged>;

/// An entry of Alertmanager's notification log: the last notification of one group to one integration.
#[derive(Clone)]
pub struct Logged {
    pub at: Time,
    /// The hashes of the notification's firing alerts, sorted.
    pub(super) firing: Vec<u64>,
}

#[derive(Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ListedAlert {
    #[serde(deserialize_with = "labels")]
    pub labels: Labels,
    #[serde(default, deserialize_with = "labels")]
    pub annotations: Labels,
    #[serde(default, rename = "generatorURL")]
    pub generator_url: String,
    pub starts_at: Time,
    pub ends_at: Time,
    pub status: ListedStatus,
}

#[derive(Clone, Deserialize)]
pub struct ListedStatus {
    pub state: String,
}

#[derive(Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ListedSilence {
    pub id: String,
    pub matchers: Vec<ListedMatcher>,
    pub starts_at: Time,
    pub ends_at: Time,
    pub updated_at: Time,
    pub created_by: String,
    pub comment: String,
    pub annotations: Option<BTreeMap<String, String>>,
}

#[derive(Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ListedMatcher {
    pub name: String,
    pub value: String,
    pub is_regex: bool,
    pub is_equal: Option<bool>,
}

fn labels<'d, D: serde::Deserializer<'d>>(from: D) -> Result<Labels, D::Error> {
    Ok(Labels::from_pairs(Option::<BTreeMap<String, String>>::deserialize(from)?.unwrap_or_default()))
}

impl ListedAlert {
    pub(super) fn is_active(&self) -> bool {
        self.status.state != "suppressed"
    }
}

impl Logged {
    pub(super) fn has(&self, alert: u64) -> bool {
        self.firing.binary_search(&alert).is_ok()
    }
}

/// Extracts the notification log from the `state` that a cluster member sent in a push/pull.
#[must_use]
pub fn log_of(state: &FullState) -> Log {
    let parts = state.parts.iter().filter(|part| part.key == "nfl");
    let records = parts.flat_map(|part| part.records().map_while(Result::ok));

    let mut log = Log::new();
    for (key, at, mut firing) in records.filter_map(nflog::last_notification) {
        firing.sort_unstable();
        log.insert(key, Logged { at, firing });
    }
    log
}
