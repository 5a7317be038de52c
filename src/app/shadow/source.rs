//! Reads an Alertmanager: its API by GET, and its notification log by a push/pull that lists no member and has no
//! state.

use std::{collections::BTreeMap, net::SocketAddr, sync::Arc, time::Duration};

use serde::{Deserialize, de::DeserializeOwned};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
    time::{Instant, timeout},
};

use super::error::{LogError, RequestError, ShadowError};
use crate::{
    alert::Labels,
    app::{BUILD, Machine},
    base::clock::{Clock, Time},
    cluster::memberlist::wire::{FullState, STREAM_BYTES_MAX, StreamMessage},
    config::{self, server_flags::ShadowOptions},
    net::http_client::{Client, ClientOptions, DialMetrics, ProxyEnvironment, Request},
    state::nflog::{self, LogKey},
};

const STATUS_LIMIT: Duration = Duration::from_secs(10);
const LIST_LIMIT: Duration = Duration::from_secs(60);
const STATUS_BYTES_MAX: usize = 64 << 20;
const CONNECT_LIMIT: Duration = Duration::from_secs(1);
/// The time before a cluster port that has failed is tried again. Alertmanager logs each refused stream.
const LOG_RETRY: Duration = Duration::from_secs(30);
const PEERS_TRIED_MAX: usize = 3;

/// For each group and integration, the time and the firing alerts of the last notification.
pub type Log = Vec<(LogKey, Time, Vec<u64>)>;

/// Alertmanager at one moment.
pub struct State {
    /// It tells one process from the next.
    pub started_at: Time,
    pub alerts: Vec<ListedAlert>,
    pub silences: Vec<ListedSilence>,
    pub log: Result<Log, LogError>,
    /// The time that Alertmanager spent on its answers.
    pub took: Duration,
}

#[derive(Deserialize)]
pub struct Status {
    uptime: Time,
    cluster: Cluster,
}

#[derive(Deserialize)]
struct Cluster {
    peers: Option<Vec<Peer>>,
}

#[derive(Deserialize)]
struct Peer {
    address: String,
}

#[derive(Deserialize)]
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

#[derive(Deserialize)]
pub struct ListedStatus {
    pub state: String,
}

#[derive(Deserialize)]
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

#[derive(Deserialize)]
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

pub struct Source {
    flags: ShadowOptions,
    client: Client,
    clock: Clock,
    /// The last failure of all cluster ports, and when to try again.
    log_failure: Option<(LogError, Instant)>,
}

impl Source {
    pub fn new(flags: &ShadowOptions, machine: &Machine) -> Result<Self, ShadowError> {
        let http = match &flags.http_config_file {
            Some(path) => config::load_http_config(path).map_err(|error| ShadowError::HttpConfig(error.into()))?,
            None => config::default_http_config(),
        };
        let options = ClientOptions {
            user_agent: format!("{} (shadow)", BUILD.revision),
            clock: machine.clock.clone(),
            random: machine.random.clone(),
            dials: DialMetrics::unregistered()?,
            proxy_environment: ProxyEnvironment::from_process(),
            dry_run: None,
        };

        let client = Client::new(&http, "shadow", &options).map_err(|error| ShadowError::HttpConfig(error.into()))?;
        Ok(Source { flags: flags.clone(), client, clock: machine.clock.clone(), log_failure: None })
    }

    pub async fn status(&self) -> Result<Status, ShadowError> {
        self.get("status", STATUS_LIMIT, STATUS_BYTES_MAX, &mut Duration::default()).await
    }

    /// The log comes before the alerts, so that it names no alert that is newer than the list.
    pub async fn read(&mut self, bytes_max: usize) -> Result<State, ShadowError> {
        let status = self.status().await?;
        let mut took = Duration::ZERO;
        let log = self.log(&status, &mut took).await;
        let silences = self.get("silences", LIST_LIMIT, bytes_max, &mut took).await?;
        let alerts = self.get("alerts", LIST_LIMIT, bytes_max, &mut took).await?;

        // The lists may be those of a process that has started meanwhile.
        let after: Status = self.get("status", STATUS_LIMIT, STATUS_BYTES_MAX, &mut took).await?;
        Ok(State { started_at: status.uptime.max(after.uptime), alerts, silences, log, took })
    }

    async fn get<T: DeserializeOwned>(
        &self,
        resource: &'static str,
        limit: Duration,
        bytes_max: usize,
        took: &mut Duration,
    ) -> Result<T, ShadowError> {
        let ShadowOptions { url, shown_url, .. } = &self.flags;
        let failed = |source| ShadowError::Request { shown_url: shown_url.clone(), resource, source };
        let without_password = |text: String| text.replace(url, shown_url);

        let request = Request { timeout: Some(limit), ..Request::get(format!("{url}/api/v2/{resource}")) };
        let began = self.clock.monotonic();
        let response = self.client.fetch(request, bytes_max).await;
        let response =
            response.map_err(|error| failed(RequestError::NoAnswer { reason: without_password(error.to_string()) }))?;
        *took += self.clock.monotonic() - began;

        let answer = match response.status {
            200 if !response.body_complete => Err(RequestError::Incomplete),
            200 => serde_json::from_slice(&response.body)
                .map_err(|error| RequestError::OtherProgram { reason: without_password(error.to_string()) }),
            status @ (401 | 403) => Err(RequestError::Denied { status }),
            404 => Err(RequestError::NotFound),
            status => Err(RequestError::OtherStatus { status }),
        };
        answer.map_err(failed)
    }

    /// Reads the log from the first member that answers, since each has all of it.
    async fn log(&mut self, status: &Status, took: &mut Duration) -> Result<Log, LogError> {
        if let Some((error, retry_at)) = &self.log_failure
            && self.clock.monotonic() < *retry_at
        {
            return Err(error.clone());
        }

        let mut peers: Vec<SocketAddr> =
            status.cluster.peers.iter().flatten().filter_map(|peer| peer.address.parse().ok()).collect();
        peers.sort_unstable();

        let mut failure = LogError::NoClusterPort;
        for peer in peers.into_iter().take(PEERS_TRIED_MAX) {
            let began = self.clock.monotonic();
            match timeout(STATUS_LIMIT, self.pull(peer)).await.unwrap_or_else(|late| Err(late.into())) {
                Ok(log) => {
                    *took += self.clock.monotonic() - began;
                    return Ok(log);
                }
                Err(error) => failure = LogError::Pull { peer, source: Arc::new(error) },
            }
        }

        self.log_failure = Some((failure.clone(), self.clock.monotonic() + LOG_RETRY));
        Err(failure)
    }

    async fn pull(&self, peer: SocketAddr) -> std::io::Result<Log> {
        let mut stream = timeout(CONNECT_LIMIT, TcpStream::connect(peer)).await??;
        let request = StreamMessage::PushPull { join: false, nodes: Vec::new(), state: FullState::default() };
        stream.write_all(&request.encode(&self.flags.label)).await?;

        let mut answer = Vec::new();
        // A refusal may come as a reset, and what has arrived decides.
        let _ = stream.take(STREAM_BYTES_MAX as u64).read_to_end(&mut answer).await;
        let Ok(StreamMessage::PushPull { state, .. }) = StreamMessage::decode(&answer, "") else {
            return Err(std::io::Error::other("it sends no state; it may have another --cluster.label, or TLS"));
        };

        let records =
            state.parts.iter().filter(|part| part.key == "nfl").flat_map(|part| part.records().map_while(Result::ok));
        Ok(records.filter_map(nflog::last_notification).collect())
    }
}
