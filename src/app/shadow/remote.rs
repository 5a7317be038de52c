//! The [`Source`] that reads a real Alertmanager over the network. It sends only GET requests to the API.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use serde::{Deserialize, de::DeserializeOwned};

use super::{
    cluster_port::{ClusterPort, Peer},
    error::{RequestError, ShadowError},
    rough::Counters,
    source::{Source, State},
};
use crate::{
    app::{BUILD, Machine},
    base::clock::{Clock, Time},
    config::{self, server_flags::ShadowOptions},
    go::url::Parts,
    net::http_client::{Client, ClientOptions, DialMetrics, ProxyEnvironment, Request},
};

/// A path of Alertmanager's HTTP server, and the timeout for a request to it.
type Resource = (&'static str, Duration);

const STATUS: Resource = ("api/v2/status", Duration::from_secs(10));
const SILENCES: Resource = ("api/v2/silences", Duration::from_secs(60));
const ALERTS: Resource = ("api/v2/alerts", Duration::from_secs(60));
const METRICS: Resource = ("metrics", Duration::from_secs(2));
/// Alertmanager's configuration is parsed only if it is no longer than a response's size limit divided by this number.
/// Parsing takes many times the text's length in memory.
const CONFIG_SHARE: usize = 8;

#[derive(Deserialize)]
struct Status {
    uptime: Time,
    cluster: Cluster,
    config: Option<ShownConfig>,
}

#[derive(Deserialize)]
struct Cluster {
    peers: Option<Vec<Peer>>,
}

#[derive(Deserialize)]
struct ShownConfig {
    #[serde(default)]
    original: Arc<str>,
}

pub struct Remote {
    flags: ShadowOptions,
    client: Client,
    clock: Clock,
    cluster_port: ClusterPort,
    /// The maximum size of each response in bytes.
    bytes_max: usize,
    pub has_credentials: bool,
}

impl Remote {
    pub fn new(flags: &ShadowOptions, machine: &Machine, bytes_max: usize) -> Result<Self, ShadowError> {
        let http = match &flags.http_config_file {
            Some(path) => config::load_http_config(path).map_err(|error| ShadowError::HttpConfig(error.into()))?,
            None => config::default_http_config(),
        };
        let has_credentials = Parts::split(&flags.url).user.is_some()
            || http.basic_auth.is_some()
            || http.authorization.is_some()
            || http.oauth2.is_some()
            || http.tls.cert.is_some()
            || !http.headers.is_empty();

        let options = ClientOptions {
            user_agent: format!("{} (shadow)", BUILD.revision),
            clock: machine.clock.clone(),
            random: machine.random.clone(),
            dials: DialMetrics::unregistered()?,
            proxy_environment: ProxyEnvironment::from_process(),
            idle_places: None,
            dry_run: None,
        };
        Ok(Remote {
            flags: flags.clone(),
            client: Client::new(&http, "shadow", &options).map_err(|error| ShadowError::HttpConfig(error.into()))?,
            clock: machine.clock.clone(),
            cluster_port: ClusterPort::new(flags, machine.clock.clone()),
            bytes_max,
            has_credentials,
        })
    }

    /// Checks that an Alertmanager answers at the URL, by requesting its status.
    pub async fn check(&self) -> Result<(), ShadowError> {
        self.json::<Status>(STATUS, &mut Duration::default()).await.map(drop)
    }

    /// Reads Alertmanager's whole state. The notification log is read before the alerts, so that it names no alert that
    /// is newer than the list of alerts.
    async fn read_all(&mut self) -> Result<State, ShadowError> {
        let status: Status = self.json(STATUS, &mut Duration::default()).await?;
        let peers = status.cluster.peers.unwrap_or_default();

        let mut took = Duration::ZERO;
        let log = self.cluster_port.read(&peers, status.uptime, self.bytes_max, &mut took).await;
        let silences = self.json(SILENCES, &mut took).await?;
        let alerts = self.json(ALERTS, &mut took).await?;
        let counters = if log.is_err() { self.counters(&mut took).await } else { None };

        // Read the status again, since the lists may come from a process that has started meanwhile.
        let after: Status = self.json(STATUS, &mut took).await?;
        let started_at = status.uptime.max(after.uptime);
        let config = after.config.map(|it| it.original).filter(|text| text.len() <= self.bytes_max / CONFIG_SHARE);
        let has_peers = peers.len() > 1;
        Ok(State { started_at, has_peers, config: config.unwrap_or_default(), alerts, silences, log, counters, took })
    }

    /// Reads the notification counters from Alertmanager's metrics. Returns `None` on failure, since a proxy may hide
    /// them.
    async fn counters(&self, took: &mut Duration) -> Option<Counters> {
        let body = self.get(METRICS, took).await.ok()?;
        Counters::parse(&String::from_utf8_lossy(&body))
    }

    async fn json<T: DeserializeOwned>(&self, resource: Resource, took: &mut Duration) -> Result<T, ShadowError> {
        let failed =
            |source| ShadowError::Request { shown_url: self.flags.shown_url.clone(), path: resource.0, source };

        let body = self.get(resource, took).await.map_err(failed)?;
        serde_json::from_slice(&body)
            .map_err(|error| failed(RequestError::OtherProgram { reason: self.without_password(&error) }))
    }

    async fn get(&self, (path, limit): Resource, took: &mut Duration) -> Result<Bytes, RequestError> {
        let request = Request { timeout: Some(limit), ..Request::get(format!("{}/{path}", self.flags.url)) };
        let began = self.clock.monotonic();
        let response = self.client.fetch(request, self.bytes_max).await;
        let response = response.map_err(|error| RequestError::NoAnswer { reason: self.without_password(&error) })?;
        *took += self.clock.monotonic() - began;

        match response.status {
            200 if response.body_complete => Ok(response.body),
            200 if response.body.len() >= self.bytes_max => Err(RequestError::TooLong { bytes_max: self.bytes_max }),
            200 => Err(RequestError::BrokeOff),
            status @ (401 | 403) => Err(RequestError::Denied { status }),
            404 => Err(RequestError::NotFound),
            status => Err(RequestError::OtherStatus { status }),
        }
    }

    fn without_password(&self, error: &impl ToString) -> String {
        error.to_string().replace(&self.flags.url, &self.flags.shown_url)
    }
}

impl Source for Remote {
    fn read(&mut self) -> BoxFuture<'_, Result<State, ShadowError>> {
        Box::pin(self.read_all())
    }
}
