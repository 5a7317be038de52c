//! The batch of requests that a drill sends to one node each second, called a visit. It first checks the node's
//! configuration, because after a restart or a reload the test alerts might be routed to real people.

use std::{net::IpAddr, time::Duration};

use serde_json::Value;

use super::{
    record::{SILENCED, Silence, State, Timers, VALIDITY},
    run::{NUMBER_LABEL, RUN_LABEL, Run},
    safety::{self, Refusal},
    script::SilenceAction,
};
use crate::{
    base::host_port::HostPort,
    carillonctl::{
        configuration::loading,
        context::Context,
        error::ServerError,
        model::{Status, StatusConfig},
        server::{AlertFilter, Server},
    },
    go::text::format_api_time,
};

pub const ALERTMANAGER: &str = "Alertmanager";

/// The time limit for one batch of the drill's requests to a node, unless `--timeout` is given. It equals Prometheus's
/// timeout for posting alerts.
const TIME_MAX: Duration = Duration::from_secs(10);

/// The drill's HTTP client for one node. It remembers whether the node's last seen configuration was safe for the test
/// alerts.
pub struct NodeClient {
    /// The node's index in `Record::nodes`.
    pub index: usize,
    server: Server,
    /// The configuration last read from the node, with the timers of the test alerts' route, or the reason why posting
    /// these alerts is unsafe.
    checked: Option<(StatusConfig, Result<Timers, Refusal>)>,
    has_our_alerts: bool,
}

/// What the drill's next batch of requests to one node is to do: post test alerts, and query or change the drill's
/// silence.
#[derive(Default)]
pub struct VisitPlan {
    /// The test alerts to post, each as its `number` label, its state and its JSON.
    pub alerts: Vec<(u32, State, Value)>,
    /// The id of the drill's silence, if the node is to be asked whether it has that silence.
    pub silence: Option<String>,
    pub silence_action: Option<SilenceAction>,
}

pub struct Visit {
    pub client: NodeClient,
    pub began: Duration,
    pub had_silence_action: bool,
    pub answer: Result<Answer, ServerError>,
}

pub struct Answer {
    pub identity: Identity,
    pub check: Result<Timers, Refusal>,
    /// The result of posting the alerts. `None` if nothing was posted.
    pub post: Option<Result<Accepted, ServerError>>,
    /// Whether the node has the drill's silence. `None` if it was not asked, or the request failed.
    pub has_silence: Option<bool>,
    /// The number of a test alert that the node has unexpectedly muted, by an inhibition or by a silence other than the
    /// drill's. `None` if none was found.
    pub muted: Option<u32>,
    /// The result of asking this node to create, renew or expire the drill's silence. `None` if it was not asked to.
    pub silence_action: Option<Result<Silence, ServerError>>,
}

pub struct Accepted {
    pub at: Duration,
    pub alerts: Vec<(u32, State)>,
}

/// The identity of a node and its cluster members, taken from its status.
pub struct Identity {
    pub name: String,
    pub program: &'static str,
    pub process: String,
    /// The IP address that the node advertises to its peers.
    pub address: Option<IpAddr>,
    /// The name and the address of each member of the node's cluster.
    pub peers: Vec<(String, String)>,
}

impl Identity {
    fn of(status: &Status) -> Self {
        let cluster = status.cluster().unwrap_or_default();
        let own = cluster.peers.iter().find(|peer| peer.name == cluster.name);
        let address = own.and_then(|peer| peer.address.parse::<HostPort>().ok()?.ip());

        Identity {
            name: cluster.name,
            program: if status.version.is_carillon() { "Carillon" } else { ALERTMANAGER },
            process: status.uptime.clone(),
            address,
            peers: cluster.peers.into_iter().map(|peer| (peer.name, peer.address)).collect(),
        }
    }
}

impl NodeClient {
    pub fn new(index: usize, server: Server) -> Self {
        NodeClient { index, server, checked: None, has_our_alerts: false }
    }

    pub async fn visit(mut self, plan: VisitPlan, run: &Run, context: &Context) -> Visit {
        let limit = if context.is_given("timeout") { context.globals.timeout } else { TIME_MAX };
        self.server.reset_deadline(limit);

        let began = run.now();
        let had_silence_action = plan.silence_action.is_some();
        let answer = self.ask(plan, run, context).await;
        Visit { client: self, began, had_silence_action, answer }
    }

    async fn ask(&mut self, plan: VisitPlan, run: &Run, context: &Context) -> Result<Answer, ServerError> {
        let status = self.server.status().await?.value;
        let identity = Identity::of(&status);
        let check = self.check(status.config, run, context);

        // Even an unsafe node gets the ends. An end notifies nobody who was not notified of the firing, and it keeps a
        // pending firing from being sent.
        let may_post = |state: State| check.is_ok() || (state == State::Resolved && self.has_our_alerts);
        let alerts: Vec<_> = plan.alerts.into_iter().filter(|(_, state, _)| may_post(*state)).collect();
        let post = if alerts.is_empty() { None } else { Some(self.post(alerts, run).await) };

        let has_silence = match &plan.silence {
            Some(id) => self.has_silence(id, run).await,
            None => None,
        };
        let muted = if self.has_our_alerts { self.muted(run).await } else { None };
        let silence_action = match plan.silence_action {
            Some(silence_action) => Some(self.perform(silence_action, run).await),
            None => None,
        };

        Ok(Answer { identity, check, post, has_silence, muted, silence_action })
    }

    fn check(&mut self, config: StatusConfig, run: &Run, context: &Context) -> Result<Timers, Refusal> {
        if let Some((checked, result)) = &self.checked
            && *checked == config
        {
            return result.clone();
        }

        let loaded = loading::of_status(&config, context).map_err(|error| Refusal::Unreadable(error.to_string()));
        let result = loaded.and_then(|loaded| safety::check(&loaded.config, run));
        self.checked = Some((config, result.clone()));
        result
    }

    async fn post(&mut self, alerts: Vec<(u32, State, Value)>, run: &Run) -> Result<Accepted, ServerError> {
        let (alerts, body): (Vec<_>, Vec<_>) =
            alerts.into_iter().map(|(number, state, json)| ((number, state), json)).unzip();

        // A post whose response is lost may have been accepted all the same.
        self.has_our_alerts = true;
        self.server.post_alerts(&Value::Array(body)).await?;
        Ok(Accepted { at: run.now(), alerts })
    }

    async fn has_silence(&self, id: &str, run: &Run) -> Option<bool> {
        match self.server.silence(id).await {
            Ok(silence) => Some(silence.value.ends_at.0 > run.time(run.now())),
            Err(ServerError::Refused { status: 404, .. }) => Some(false),
            Err(_) => None,
        }
    }

    async fn muted(&self, run: &Run) -> Option<u32> {
        let matchers = vec![format!("{RUN_LABEL}=\"{}\"", run.id), format!("{NUMBER_LABEL}!=\"{SILENCED}\"")];
        let filter = AlertFilter { silenced: true, inhibited: true, matchers, ..AlertFilter::default() };

        let alerts = self.server.alerts(&filter).await.ok()?;
        let alert = alerts.iter().find(|alert| alert.value.status.state == "suppressed")?;
        alert.value.labels.get(NUMBER_LABEL)?.parse().ok()
    }

    async fn perform(&self, silence_action: SilenceAction, run: &Run) -> Result<Silence, ServerError> {
        let now = run.now();
        let mut body = run.silence(now + VALIDITY);

        match silence_action {
            SilenceAction::Make => {}
            SilenceAction::Renew(id) => {
                // The node has moved `startsAt` to the time of creation, and posting another start would create a new
                // silence.
                let starts_at = self.server.silence(&id).await?.value.starts_at.0;
                body["startsAt"] = format_api_time(starts_at.to_utc()).into();
                body["id"] = id.into();
            }
            SilenceAction::Expire(id) => {
                self.server.expire(&id).await?;
                return Ok(Silence { id, made: now, until: now });
            }
        }

        let id = self.server.post_silence(&body).await?;
        Ok(Silence { id, made: run.now(), until: now + VALIDITY })
    }
}
