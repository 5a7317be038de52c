//! Takes over the alerts of the last Alertmanager that leaves a mixed cluster (docs/developing/mixed-cluster.md).
//!
//! Alertmanagers do not share alerts with their peers, and pods can be replaced faster than Prometheus resends its
//! alerts. This node therefore keeps a copy of an Alertmanager's list of alerts. It uses the copy only when no
//! Alertmanager is left to notify those alerts.

use std::{collections::HashMap, net::SocketAddr, sync::Arc, time::Duration};

use bytes::Bytes;
use tokio::{task::JoinSet, time::Instant};

use super::{BUILD, Node};
use crate::{
    base::clock::{Clock, Time},
    cluster::Member,
    config, integrations,
    net::{
        http_client::{Client, Request},
        settings::HttpConfig,
    },
    pipeline::coordination::Coordinator,
    web::api::Api,
};

/// The time between two checks of the cluster's members.
const STEP: Duration = Duration::from_millis(500);
/// A node copies an Alertmanager's alerts repeatedly, and pauses in between for its own uptime divided by this number.
/// The pause may grow because Prometheus's resends soon give a new node all alerts anyway.
const AGE_PER_PAUSE: u32 = 20;
const PAUSE_MAX: Duration = Duration::from_secs(60);
/// The minimum pause between two requests for an Alertmanager's alerts, as a multiple of the time that the last one
/// took. [`PAUSE_MAX`] still applies.
const PAUSE_FACTOR: u32 = 9;
/// The timeout for an Alertmanager's status and metrics. It is short, because the address of a pod that has just ended
/// does not answer at all.
const STATUS_LIMIT: Duration = Duration::from_secs(1);
const LIST_LIMIT: Duration = Duration::from_secs(5);
/// When the last Alertmanager leaves the cluster, this node imports its latest copy of an Alertmanager's alerts, unless
/// the copy is older than this. In an older copy, too many alerts may have ended.
const COPY_AGE_MAX: Duration = Duration::from_secs(120);

/// Where to look for the API of the Alertmanagers in the cluster: at this node's own port and route prefix. This node
/// has replaced an Alertmanager with the same flags, so the others probably use them too.
pub(super) struct ApiLocation {
    pub port: u16,
    pub route_prefix: String,
}

/// An Alertmanager's response to `GET /api/v2/alerts`.
struct List {
    from: String,
    body: Bytes,
    read_at: Time,
    expires: Instant,
}

struct Handover {
    clock: Clock,
    api: Arc<Api>,
    coordinator: Coordinator,
    client: Client,
    api_location: ApiLocation,
    /// For each Alertmanager's name, whether it was ever seen with the same configuration file as this node.
    same_file: HashMap<String, bool>,
}

/// Starts the task that copies the Alertmanagers' alerts and takes them over. Dropping the result stops the task.
pub(super) fn start(node: &Node, api_location: ApiLocation) -> JoinSet<()> {
    let mut task = JoinSet::new();
    let Some(coordinator) = node.opened.coordinator.clone() else { return task };

    let env = &node.opened.env;
    let api = Arc::clone(&node.api);
    let options = integrations::client_options(BUILD.version, &env.clock, &env.machine.random, &env.metrics);
    task.spawn(async move {
        // Most nodes never meet an Alertmanager, and end this task once the cluster has settled.
        while let Some(view) = coordinator.view().filter(|view| view.alertmanagers.is_empty()) {
            if view.settled {
                return;
            }
            tokio::time::sleep(STEP / 5).await;
        }

        let http = HttpConfig { follow_redirects: false, ..config::default_http_config() };
        match Client::new(&http, "handover", &options) {
            Ok(client) => {
                let same_file = HashMap::new();
                Handover { clock: options.clock, api, coordinator, client, api_location, same_file }.run().await;
            }
            Err(error) => tracing::warn!(component = "cluster", %error, "cannot read Alertmanagers' alerts"),
        }
    });
    task
}

impl Handover {
    async fn run(mut self) {
        let copy = self.copy_until_none_is_left().await;
        self.take_over(copy);
    }

    /// Reads the Alertmanagers' alerts repeatedly until no Alertmanager is alive. Returns the last copy, if there is
    /// one.
    async fn copy_until_none_is_left(&mut self) -> Option<List> {
        let began = self.clock.monotonic();
        let mut copy = None::<List>;
        let mut read_at = began;
        let mut peer_index = 0;

        while let Some(view) = self.coordinator.view().filter(|view| view.live_alertmanagers().next().is_some()) {
            self.same_file.retain(|name, _| view.alertmanagers.iter().any(|one| one.name == *name));

            // Only configured peers are read. Any other may belong to a different installation, and merely have got a
            // former peer's address.
            let peers: Vec<_> =
                view.live_alertmanagers().filter(|one| view.configured.contains(&one.address)).collect();
            if let Some(peer) = peers.get(peer_index % peers.len().max(1))
                && read_at <= self.clock.monotonic()
            {
                let checked = self.check(peer).await;
                let asked_at = self.clock.monotonic();
                let list = match checked {
                    Ok(()) => self.read(peer).await,
                    Err(error) => Err(error),
                };

                match list {
                    Ok(list) => copy = Some(list),
                    Err(error) => {
                        tracing::debug!(component = "cluster", peer = peer.name, error, "cannot read its alerts");
                        peer_index += 1;
                        // The copy may have been read before this peer was known to have another file.
                        if self.same_file.get(&peer.name) == Some(&false) {
                            copy = copy.filter(|list| list.from != peer.name);
                        }
                    }
                }

                let now = self.clock.monotonic();
                let pause = ((now - began) / AGE_PER_PAUSE).max((now - asked_at) * PAUSE_FACTOR);
                read_at = now + pause.min(PAUSE_MAX);
            }
            tokio::time::sleep(STEP).await;
        }
        copy
    }

    fn take_over(&self, copy: Option<List>) {
        match copy.filter(|list| self.clock.monotonic() < list.expires) {
            Some(list) => {
                let alerts = self.api.take_unknown_alerts(&String::from_utf8_lossy(&list.body), list.read_at);
                tracing::info!(component = "cluster", alerts, "took over the alerts that only Alertmanagers had");
            }
            None => tracing::info!(
                component = "cluster",
                "the Alertmanagers' alerts could not be read; those that only they had are missing until posted again"
            ),
        }
    }

    /// Checks that the alerts of the Alertmanager `peer` may be copied. Fails if it is known to have a different
    /// configuration file, since its alerts may be another team's. A peer that once had this node's file stays
    /// accepted, because a change does not reach all nodes at once.
    async fn check(&mut self, peer: &Member) -> Result<(), String> {
        self.check_name(peer).await?;
        if self.same_file.get(&peer.name) == Some(&true) {
            return Ok(());
        }

        let metrics = self.get(peer, "metrics", STATUS_LIMIT).await.unwrap_or_default();
        if let Some(is_same) = has_same_file(&String::from_utf8_lossy(&metrics), &self.api.config.load_full()) {
            let is_first = self.same_file.insert(peer.name.clone(), is_same).is_none();
            if is_first && !is_same {
                tracing::warn!(
                    component = "cluster",
                    peer = peer.name,
                    "this Alertmanager has another configuration file, so its alerts will not be taken over. It skips what \
                     this node has notified, so test receivers here swallow real notifications; for a trial, use \
                     --shadow.of"
                );
            }
        }

        if self.same_file.get(&peer.name) == Some(&false) { Err("it has another file".to_owned()) } else { Ok(()) }
    }

    /// Checks that the API at the address of `peer` belongs to that peer, since several servers may share a machine.
    async fn check_name(&self, peer: &Member) -> Result<(), String> {
        let body = self.get(peer, "api/v2/status", STATUS_LIMIT).await?;
        let status: serde_json::Value = serde_json::from_slice(&body).map_err(|error| error.to_string())?;
        let is_member = status["cluster"]["name"] == *peer.name;
        if is_member { Ok(()) } else { Err("another server has this node's web port there".to_owned()) }
    }

    async fn read(&self, peer: &Member) -> Result<List, String> {
        let read_at = self.clock.now();
        let expires = self.clock.monotonic() + COPY_AGE_MAX;
        let body = self.get(peer, "api/v2/alerts", LIST_LIMIT).await?;
        Ok(List { from: peer.name.clone(), body, read_at, expires })
    }

    async fn get(&self, peer: &Member, resource: &str, limit: Duration) -> Result<Bytes, String> {
        let address = SocketAddr::new(peer.address.ip(), self.api_location.port);
        let url = format!("http://{address}{}/{resource}", self.api_location.route_prefix);
        let request = Request { timeout: Some(limit), ..Request::get(url) };

        let response = self.client.fetch(request, self.api.body_bytes_max).await.map_err(|error| error.to_string())?;
        match (response.status, response.body_complete) {
            (200, true) => Ok(response.body),
            (200, false) => Err("the answer broke off, or is longer than --web.max-request-size".to_owned()),
            (status, _) => Err(format!("status {status}")),
        }
    }
}

/// Whether the configuration hash in an Alertmanager's `metrics` equals that of `own`. Alertmanager's status cannot be
/// used for this, because it masks the addresses of receivers.
///
/// Returns `None` if the metrics have no hash, or if this node expands environment variables, which Alertmanager
/// cannot.
fn has_same_file(metrics: &str, own: &config::Loaded) -> Option<bool> {
    let value = metrics.lines().find_map(|line| line.strip_prefix("alertmanager_config_hash "))?;
    let hash = value.trim().parse::<f64>().ok().filter(|hash| *hash > 0.0)?;
    if !own.expansion.is_empty() {
        return None;
    }

    Some(format!("{hash:.0}") == own.main_hash.to_string())
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    const METRICS: &str = "# TYPE alertmanager_config_hash gauge\nalertmanager_config_hash 2.81474976710655e+14\n";

    fn own(receiver: &str, hash: u64) -> config::Loaded {
        let environment: config::environment::Environment = |_| Some("team".to_owned());
        let options = config::LoadOptions { environment: Some(environment), ..config::LoadOptions::default() };
        let text = format!("route: {{receiver: '{receiver}'}}\nreceivers: [{{name: team}}]");
        config::Loaded { main_hash: hash, ..config::parse(&text, Path::new(""), &options).unwrap() }
    }

    #[test]
    fn files_are_compared_by_the_hash_as_go_writes_it() {
        assert_eq!(has_same_file(METRICS, &own("team", 281_474_976_710_655)), Some(true));
        assert_eq!(has_same_file(METRICS, &own("team", 281_474_976_710_654)), Some(false));
    }

    #[test]
    fn a_missing_hash_or_expanded_variables_make_the_comparison_unknown() {
        for metrics in ["", "alertmanager_config_hash 0", "alertmanager_config_hash NaN"] {
            assert_eq!(has_same_file(metrics, &own("team", 7)), None, "{metrics}");
        }
        assert_eq!(has_same_file(METRICS, &own("$(TEAM)", 7)), None);
    }
}
