//! Alertmanager's HTTP API, version 2, and Carillon's additions below `/carillon` (tests/alertmanager/api.md).
//!
//! This module turns a request whose path is below `/api/v2` into a response, an [`Answer`]. Handlers reach the other
//! modules through [`Handles`]. Sockets, TLS, authentication, the route prefix and request limits belong to
//! `web::server`. The JSON of Alertmanager's routes is read and written by hand, because requests may contain hundreds
//! of thousands of alerts. Carillon's own routes derive `Serialize`.
//!
//! After a 200, a silence is on disk; if it cannot be written, the response is a 500. Alerts are accepted in memory and
//! written in the background, because notifications do not depend on the disk and Prometheus resends alerts. While the
//! disk cannot be written, the response to posted alerts has a `Warning` header.

mod alerts;
mod answer;
mod body;
mod decisions;
mod filter;
mod groups;
mod ingest;
mod json;
mod list;
mod query;
mod reachability;
mod receiver_test;
mod receivers;
mod report;
mod serialized;
mod silences;
mod slow_clocks;
mod status;
mod timeline;

#[cfg(test)]
pub(crate) mod testing;
#[cfg(test)]
mod tests;

use std::sync::{Arc, OnceLock};

use arc_swap::{ArcSwap, ArcSwapOption};
use bytes::Bytes;
use http::{HeaderValue, Method, Request, header, request::Parts};
use hyper::body::Body as HttpBody;
use percent_encoding::percent_decode_str;

use self::{
    answer::Fault,
    body::{BodyBudget, ReadBody, media},
    ingest::Ingest,
    query::Query,
    status::StatusText,
};
use super::access::{Need, Visitor};
use crate::{
    alert::matcher::ParseMode,
    base::{
        clock::{Clock, Time},
        metrics::{BuildInfo, Metrics},
    },
    config::Loaded,
    history::{decision_log::Reader, event_recorder::Events, shadow::ShadowLog},
    net::trace::{self, Tracer},
    pipeline::{dispatch::Dispatcher, intake::Intake},
    state::{alert_store::Alerts, silence::Silences},
};

pub use answer::{Answer, Body};
pub use body::BODY_TIME;
pub use reachability::{ReachabilityReport, ReachabilitySource, SeenPeer};
pub use receiver_test::{
    ReceiverTests, TEST_TIME_MAX, TestAttempt, TestError, TestLog, TestOutcome, TestReceiver, TestReport, TestRequest,
    run_test,
};
pub use status::{ClusterSetup, ClusterStatus, MemberStatus, PeerName, PeerStatus};

/// The parts of the node that the API's handlers use.
#[derive(Clone)]
pub struct Handles {
    pub clock: Clock,
    pub started_at: Time,
    pub build: BuildInfo,
    pub mode: ParseMode,
    pub metrics: Arc<Metrics>,
    /// The current configuration, which a reload replaces.
    pub config: Arc<ArcSwap<Loaded>>,
    /// Why the last reload failed, if it did. The text quotes nothing from the configuration.
    pub reload_error: Arc<ArcSwapOption<String>>,
    pub alerts: Arc<Alerts>,
    pub silences: Arc<Silences>,
    pub dispatcher: Dispatcher,
    pub intake: Intake,
    /// The maximum size of a request body, from `--web.max-request-size`.
    pub body_bytes_max: usize,
    pub decisions: Reader,
    /// The log that compares this node's notifications with those of the Alertmanager named by `--shadow.of`. `None`
    /// without that flag.
    pub shadow: Option<Arc<ShadowLog>>,
    pub events: Events,
    pub tracer: Tracer,
    /// Returns the current state of the cluster. Called for each `GET /status`.
    pub cluster: Arc<dyn Fn() -> ClusterStatus + Send + Sync>,
}

/// The API v2. It routes each request to its handler, and each resource has its handlers in a file of its own.
pub struct Api {
    handles: Handles,
    budget: BodyBudget,
    ingest: Ingest,
    status_text: StatusText,
    receiver_tests: OnceLock<ReceiverTests>,
    pub test_log: TestLog,
    reachability: OnceLock<ReachabilitySource>,
}

impl std::ops::Deref for Api {
    type Target = Handles;

    fn deref(&self) -> &Handles {
        &self.handles
    }
}

/// A path that the API serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Endpoint<'p> {
    Status,
    Receivers,
    Alerts,
    Groups,
    Silences,
    Decisions,
    Report,
    Timeline,
    Reachability,
    /// `/carillon/receivers/{name}/test`, with the receiver's name still percent-encoded.
    ReceiverTest(&'p str),
    /// `/silence/{silenceID}`, with the id still percent-encoded.
    Silence(&'p str),
}

impl<'p> Endpoint<'p> {
    /// Returns the endpoint of `path`, or `None` for an unknown path. `path` is the part after `/api/v2`, still
    /// percent-encoded. One trailing slash is ignored.
    fn of(path: &'p str) -> Option<Self> {
        match path.trim_suffix('/') {
            "/status" => Some(Endpoint::Status),
            "/receivers" => Some(Endpoint::Receivers),
            "/alerts" => Some(Endpoint::Alerts),
            "/alerts/groups" => Some(Endpoint::Groups),
            "/silences" => Some(Endpoint::Silences),
            "/carillon/decisions" => Some(Endpoint::Decisions),
            "/carillon/report" => Some(Endpoint::Report),
            "/carillon/timeline" => Some(Endpoint::Timeline),
            "/carillon/reachability" => Some(Endpoint::Reachability),
            path => {
                let of_receiver = path.strip_circumfix("/carillon/receivers/", "/test");
                if let Some(name) = of_receiver {
                    return (!name.is_empty() && !name.contains('/')).then_some(Endpoint::ReceiverTest(name));
                }

                let id = path.strip_prefix("/silence/")?;
                (!id.is_empty() && !id.contains('/')).then_some(Endpoint::Silence(id))
            }
        }
    }

    /// Returns the value of the `handler` label in the request metrics.
    fn label(self) -> &'static str {
        match self {
            Endpoint::Status => "/api/v2/status",
            Endpoint::Receivers => "/api/v2/receivers",
            Endpoint::Alerts => "/api/v2/alerts",
            Endpoint::Groups => "/api/v2/alerts/groups",
            Endpoint::Silences => "/api/v2/silences",
            Endpoint::Decisions => "/api/v2/carillon/decisions",
            Endpoint::Report => "/api/v2/carillon/report",
            Endpoint::Timeline => "/api/v2/carillon/timeline",
            Endpoint::Reachability => "/api/v2/carillon/reachability",
            Endpoint::ReceiverTest(_) => "/api/v2/carillon/receivers/{name}/test",
            Endpoint::Silence(_) => "/api/v2/silence/{silenceID}",
        }
    }

    /// Returns the name of the request's tracing span, as in Alertmanager.
    fn handler(self, method: &Method) -> &'static str {
        match (self, method) {
            (Endpoint::Status, _) => "api.getStatusHandler",
            (Endpoint::Receivers, _) => "api.getReceiversHandler",
            (Endpoint::Alerts, &Method::POST) => "api.postAlertsHandler",
            (Endpoint::Alerts, _) => "api.getAlertsHandler",
            (Endpoint::Groups, _) => "api.getAlertGroupsHandler",
            (Endpoint::Silences, &Method::POST) => "api.postSilencesHandler",
            (Endpoint::Silences, _) => "api.getSilencesHandler",
            (Endpoint::Silence(_), &Method::DELETE) => "api.deleteSilenceHandler",
            (Endpoint::Silence(_), _) => "api.getSilenceHandler",
            (Endpoint::Decisions, _) => "api.getDecisionsHandler",
            (Endpoint::Report, _) => "api.getReportHandler",
            (Endpoint::Timeline, _) => "api.getTimelineHandler",
            (Endpoint::Reachability, _) => "api.getReachabilityHandler",
            (Endpoint::ReceiverTest(_), _) => "api.postReceiverTestHandler",
        }
    }

    fn methods(self) -> &'static [Method] {
        match self {
            Endpoint::Alerts | Endpoint::Silences => &[Method::GET, Method::POST],
            Endpoint::Silence(_) => &[Method::DELETE, Method::GET],
            Endpoint::ReceiverTest(_) => &[Method::POST],
            _ => &[Method::GET],
        }
    }
}

/// Returns the permission that an API request requires. Returns `None` if `path` is unknown, or if `method` is a write
/// and the endpoint can only be read.
#[must_use]
pub fn need(method: &Method, path: &str) -> Option<Need> {
    Some(match Endpoint::of(path)? {
        _ if method.is_safe() => Need::Read,
        Endpoint::Alerts => Need::PostAlerts,
        Endpoint::Silences | Endpoint::Silence(_) => Need::Silence,
        Endpoint::ReceiverTest(_) => Need::Operate,
        Endpoint::Status
        | Endpoint::Receivers
        | Endpoint::Groups
        | Endpoint::Decisions
        | Endpoint::Report
        | Endpoint::Timeline
        | Endpoint::Reachability => {
            return None;
        }
    })
}

/// Returns a 403 response with `text` as a JSON string.
#[must_use]
pub fn forbidden(text: &str) -> Answer {
    answer::refused(http::StatusCode::FORBIDDEN, text)
}

/// Returns the value of the `handler` label in the request metrics for `path`. Unknown paths share one value, so that
/// clients cannot create series.
#[must_use]
pub fn handler_label(path: &str) -> &'static str {
    Endpoint::of(path).map_or("/api/v2/{unknown}", Endpoint::label)
}

impl Api {
    #[must_use]
    pub fn new(handles: Handles) -> Arc<Self> {
        let budget = BodyBudget::new(handles.body_bytes_max, &handles.metrics);
        let ingest = Ingest::new(&handles);
        Arc::new(Api {
            handles,
            budget,
            ingest,
            status_text: StatusText::default(),
            receiver_tests: OnceLock::new(),
            test_log: TestLog::default(),
            reachability: OnceLock::new(),
        })
    }

    /// Enables the endpoint that sends a test notification through a receiver. `tests` has the function that sends it.
    /// Later calls have no effect.
    pub fn enable_receiver_tests(&self, tests: ReceiverTests) {
        let run = self.test_log.recording(tests.run, self.clock.clone());
        let _ = self.receiver_tests.set(ReceiverTests { open: tests.open, run });
    }

    /// Returns the function that sends a test notification. `None` if receiver tests are not enabled, or if they need a
    /// login and `is_authenticated` is false.
    pub fn receiver_tester(&self, is_authenticated: bool) -> Option<&TestReceiver> {
        self.receiver_tests.get().filter(|tests| tests.open || is_authenticated).map(|tests| &tests.run)
    }

    /// Sets the function that asks each node which peers it can reach, for `GET /carillon/reachability`. Later calls
    /// have no effect.
    pub fn set_reachability_source(&self, source: ReachabilitySource) {
        let _ = self.reachability.set(source);
    }

    /// Asks each node which peers it can reach, and returns the reports that arrive within a second. Empty without a
    /// cluster.
    pub async fn reachability_reports(&self) -> Vec<ReachabilityReport> {
        match self.reachability.get() {
            Some(ask) => ask().await,
            None => Vec::new(),
        }
    }

    /// Returns when alerts were last posted to this node, or `None` if none were since its start.
    pub fn last_received_at(&self) -> Option<Time> {
        self.ingest.last_received_at()
    }

    /// Imports the alerts in `list`, another server's response to `GET /alerts`, as if they had been posted at
    /// `read_at`. Alerts that this node already has are skipped. Returns the number of imported alerts.
    pub fn take_unknown_alerts(&self, list: &str, read_at: Time) -> usize {
        self.ingest.take_unknown(list, read_at)
    }

    /// Answers a request. `path` is the part after `/api/v2`, `full_path` the whole path, for error texts.
    pub async fn handle<B>(&self, path: &str, full_path: &str, request: Request<B>) -> Answer
    where
        B: HttpBody<Data = Bytes>,
    {
        let (parts, body) = request.into_parts();
        let endpoint = if self.tracer.is_on() { Endpoint::of(path) } else { None };
        let span = endpoint.map_or_else(Default::default, |endpoint| trace::child(endpoint.handler(&parts.method)));

        let answer = span.enter(self.answer(path, full_path, &parts, body)).await;
        let mut answer = answer.unwrap_or_else(|fault| {
            span.fail(&fault.message);
            fault.answer()
        });

        answer.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
        answer.headers_mut().insert(header::VARY, HeaderValue::from_static("Origin"));
        answer
    }

    async fn answer<B>(&self, path: &str, full_path: &str, parts: &Parts, body: B) -> Result<Answer, Fault>
    where
        B: HttpBody<Data = Bytes>,
    {
        let endpoint = Endpoint::of(path).ok_or_else(|| Fault::new(404, format!("path {full_path} was not found")))?;
        if !endpoint.methods().contains(&parts.method) {
            return Ok(not_allowed(&parts.method, endpoint.methods()));
        }
        if body.is_end_stream() {
            media::check_accept(&parts.headers)?;
        } else {
            media::check_content_type(&parts.headers)?;
        }

        let query = parts.uri.query().unwrap_or_default();
        let query = || Query::parse(query);
        let Handles { clock, mode, config, alerts, silences, decisions, .. } = &self.handles;
        let nobody = Visitor::default();
        let user = &parts.extensions.get::<Visitor>().unwrap_or(&nobody).user;

        let answer = match (endpoint, &parts.method) {
            (Endpoint::Status, _) => Ok(status::get(&self.handles, &self.status_text)),
            (Endpoint::Receivers, _) => receivers::get(Arc::clone(&config.load().config), *mode, &query()),
            (Endpoint::Groups, _) => groups::get(&self.handles, &query()),
            (Endpoint::Alerts, &Method::POST) => {
                let body = self.budget.read(body).await?;
                let resolve_timeout = config.load().config.global.resolve_timeout;
                Ok(self.ingest.post(&body, resolve_timeout)?)
            }
            (Endpoint::Alerts, _) => alerts::get(&self.handles, &query()).await,
            (Endpoint::Silences, &Method::POST) => {
                let body = self.budget.read(body).await?;
                Ok(silences::post(silences, user, &body).await?)
            }
            (Endpoint::Silences, _) => silences::get_all(silences, *mode, &query()),
            (Endpoint::Decisions, _) => decisions::get(decisions, alerts, *mode, clock.now(), &query()).await,
            (Endpoint::Report, _) => report::get(&self.handles, &query()).await,
            (Endpoint::Timeline, _) => timeline::get(&self.handles, &query()).await,
            (Endpoint::Reachability, _) => Ok(reachability::get(&self.reachability_reports().await)),
            (Endpoint::ReceiverTest(name), _) => {
                let tests = self.receiver_tests.get();
                let body = self.budget.read(body).await?;
                Ok(receiver_test::post(tests, name, parts, user, &body).await?)
            }
            (Endpoint::Silence(id), &Method::DELETE) => Ok(silences::delete(silences, user, &silence_id(id)?).await),
            (Endpoint::Silence(id), _) => Ok(silences::get(silences, &silence_id(id)?)),
        };
        Ok(answer.unwrap_or_else(|bad| bad.answer()))
    }
}

/// Parses the silence id from a path, a UUID with or without hyphens, and returns it in lower case with hyphens.
fn silence_id(escaped: &str) -> Result<String, Fault> {
    let id = percent_decode_str(escaped).decode_utf8_lossy();
    let is_braced_or_urn = id.starts_with(['{', 'u']);
    if !is_braced_or_urn && let Ok(uuid) = uuid::Uuid::try_parse(&id) {
        return Ok(uuid.to_string());
    }

    let quoted = crate::go::text::quote(&id);
    Err(Fault::new(601, format!("silenceID in path must be of type uuid: {quoted}")))
}

fn not_allowed(method: &Method, allowed: &[Method]) -> Answer {
    let allowed = allowed.iter().map(Method::as_str).collect::<Vec<_>>().join(",");
    let mut answer = Fault::new(405, format!("method {method} is not allowed, but [{allowed}] are")).answer();
    if let Ok(value) = HeaderValue::from_bytes(allowed.as_bytes()) {
        answer.headers_mut().insert(header::ALLOW, value);
    }
    answer
}

/// Returns `body` as text. Invalid UTF-8 is replaced by U+FFFD, as in Go.
fn body_text(body: &ReadBody) -> std::borrow::Cow<'_, str> {
    // `from_utf8` is tried first, because it is several times as fast as `from_utf8_lossy`.
    std::str::from_utf8(&body.bytes).map_or_else(|_| String::from_utf8_lossy(&body.bytes), Into::into)
}
