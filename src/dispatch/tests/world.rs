//! A node's dispatch in virtual time: real store, log, silences and inhibitor; receivers that record their
//! requests and answer from a script.

use std::{
    borrow::Cow,
    collections::{BTreeMap, HashMap, VecDeque},
    sync::{Arc, Mutex},
    time::Duration,
};

use futures_util::future::BoxFuture;
use tokio::time::Instant;

use super::fixtures;
use crate::{
    alert::{Alert, Labels, Posted, fingerprint_of, matcher::Matchers, sort_pairs},
    alert_store::{Alerts, AlertsConfig},
    clock::{Clock, Time, delta},
    config::model::{InhibitRule, Receiver, Route},
    dispatch::{Dispatcher, DispatcherParts, GroupView, Plan, Selection},
    inhibit::Inhibitor,
    metrics::{BuildInfo, Metrics, MetricsOptions},
    nflog::Nflog,
    notify::{FailureReason, Integration, Notification, Notifier, NotifyError, NotifyFuture, Peer, Progress, Receipt},
    outbox::Outbox,
    random::Random,
    replication::{AlertKeeper, Pauses},
    silence::Silences,
    storage::Store,
    timeinterval::TimeInterval,
    trace::Tracer,
};

/// What a receiver does with the next request; when the script is over, it takes everything at once.
#[derive(Clone, Debug)]
pub enum Answer {
    Accept,
    AcceptAfter(f64),
    /// Has the message at once, and says so later.
    ConfirmAfter(f64),
    Status(u16),
    /// Answers 503 after this many seconds.
    FailAfter(f64),
    RetryAfter(u64),
    Hang,
    Panic,
}

/// A request that reached a receiver.
#[derive(Clone, Debug, PartialEq)]
pub struct Received {
    /// Seconds since the start of the world, when the request began.
    pub at: f64,
    pub reason: &'static str,
    pub firing: Vec<String>,
    pub resolved: Vec<String>,
    pub accepted: bool,
    pub alerts: Vec<Alert>,
}

pub struct Hook {
    began: Instant,
    clock: Clock,
    script: Mutex<VecDeque<Answer>>,
    /// Answers 503 until then, and always to messages of these alerts.
    refuses: Mutex<(f64, Vec<String>)>,
    admits_from: Mutex<Option<Instant>>,
    requests: Mutex<Vec<Received>>,
    in_flight: Mutex<(usize, usize)>,
}

impl Hook {
    pub fn script(&self, answers: impl IntoIterator<Item = Answer>) {
        *self.script.lock().unwrap() = answers.into_iter().collect();
    }

    /// Makes it a paced integration that has no room before this second.
    pub fn admit_from(&self, seconds: f64) {
        *self.admits_from.lock().unwrap() = Some(self.began + Duration::from_secs_f64(seconds));
    }

    /// Answers 503 until this second.
    pub fn refuse_until(&self, seconds: f64) {
        self.refuses.lock().unwrap().0 = seconds;
    }

    /// Answers 503 to messages that have one of these.
    pub fn refuse(&self, names: &[&str]) {
        self.refuses.lock().unwrap().1 = names.iter().map(|name| (*name).to_owned()).collect();
    }

    fn refuses(&self, received: &Received) -> bool {
        let (until, names) = &*self.refuses.lock().unwrap();
        received.at < *until || received.firing.iter().any(|name| names.contains(name))
    }

    pub fn requests(&self) -> Vec<Received> {
        self.requests.lock().unwrap().clone()
    }

    /// Most requests at one moment.
    pub fn most_at_once(&self) -> usize {
        self.in_flight.lock().unwrap().1
    }

    /// `2.0 first notification: a b / c` for each request that was accepted.
    pub fn accepted(&self) -> Vec<String> {
        self.requests().iter().filter(|received| received.accepted).map(Received::line).collect()
    }
}

impl Received {
    pub fn line(&self) -> String {
        let resolved = if self.resolved.is_empty() { String::new() } else { format!(" / {}", self.resolved.join(" ")) };
        format!("{:.1} {}: {}{resolved}", self.at, self.reason, self.firing.join(" "))
    }
}

impl Notifier for Hook {
    fn is_paced(&self) -> bool {
        self.admits_from.lock().unwrap().is_some()
    }

    fn admit<'a>(&'a self, _: &'a Notification, _: usize) -> BoxFuture<'a, Result<(), Instant>> {
        let later = self.admits_from.lock().unwrap().filter(|from| *from > self.clock.monotonic());
        Box::pin(async move { later.map_or(Ok(()), Err) })
    }

    fn notify<'a>(&'a self, n: &'a Notification) -> NotifyFuture<'a> {
        let names = |resolved: bool| {
            n.alerts.iter().filter(|a| a.resolved_at(n.now) == resolved).map(|a| a.name().to_owned()).collect()
        };
        let received = Received {
            at: self.clock.monotonic().duration_since(self.began).as_secs_f64(),
            reason: n.reason.as_str(),
            firing: names(false),
            resolved: names(true),
            accepted: false,
            alerts: n.alerts.clone(),
        };
        let refuses = self.refuses(&received);
        let place = {
            let mut all = self.requests.lock().unwrap();
            all.push(received);
            all.len() - 1
        };
        let answer = self.script.lock().unwrap().pop_front().unwrap_or(Answer::Accept);
        let answer = if refuses { Answer::Status(503) } else { answer };
        if matches!(answer, Answer::ConfirmAfter(_)) {
            n.handed_over.set();
        }
        Box::pin(async move {
            {
                let mut in_flight = self.in_flight.lock().unwrap();
                in_flight.0 += 1;
                in_flight.1 = in_flight.1.max(in_flight.0);
            }
            let result = self.answer(answer).await;
            self.in_flight.lock().unwrap().0 -= 1;
            self.requests.lock().unwrap()[place].accepted = result.is_ok();
            result
        })
    }
}

impl Hook {
    async fn answer(&self, answer: Answer) -> Result<Receipt, NotifyError> {
        match answer {
            Answer::Accept => Ok(Receipt::default()),
            Answer::AcceptAfter(seconds) | Answer::ConfirmAfter(seconds) => {
                tokio::time::sleep(Duration::from_secs_f64(seconds)).await;
                Ok(Receipt::default())
            }
            Answer::Status(status) => Err(refused(status, None)),
            Answer::FailAfter(seconds) => {
                tokio::time::sleep(Duration::from_secs_f64(seconds)).await;
                Err(refused(503, None))
            }
            Answer::RetryAfter(seconds) => Err(refused(503, Some(Duration::from_secs(seconds)))),
            Answer::Hang => std::future::pending().await,
            Answer::Panic => panic!("as the script says"),
        }
    }
}

fn refused(status: u16, retry_after: Option<Duration>) -> NotifyError {
    NotifyError {
        message: format!("unexpected status code {status}"),
        retry: status >= 500,
        reason: FailureReason::from_status(status),
        progress: Progress::Refused,
        retry_after,
        counts_at_once: false,
    }
}

/// Settings of a world. Times in seconds.
#[derive(Clone)]
pub struct Setup {
    pub wait: f64,
    pub interval: f64,
    pub repeat: f64,
    pub group_by: Vec<&'static str>,
    pub resolve_timeout: f64,
    pub start_delay: f64,
    /// Receiver `team` has one webhook for each: its `send_resolved`.
    pub hooks: Vec<bool>,
    pub inhibit: Vec<InhibitRule>,
    pub mute: Option<TimeInterval>,
    /// Further receivers, each below the root with `continue` and the matcher `to=~".*NAME.*"`.
    pub others: Vec<&'static str>,
    pub tracer: Tracer,
    pub peer: Peer,
}

impl Setup {
    pub fn new(wait: f64, interval: f64, repeat: f64) -> Self {
        Setup {
            wait,
            interval,
            repeat,
            group_by: vec![],
            resolve_timeout: 3600.0,
            start_delay: 0.0,
            hooks: vec![true],
            inhibit: vec![],
            mute: None,
            others: vec![],
            tracer: Tracer::off(),
            peer: Peer::alone(),
        }
    }

    fn route(&self) -> Arc<Route> {
        let seconds = Duration::from_secs_f64;
        let mut root = Route {
            receiver: "team".into(),
            group_by: self.group_by.iter().map(|s| (*s).to_owned()).collect(),
            group_by_all: false,
            matchers: Matchers::default(),
            continue_: false,
            group_wait: seconds(self.wait),
            group_interval: seconds(self.interval),
            repeat_interval: seconds(self.repeat),
            mute_time_intervals: if self.mute.is_some() { vec!["mute".to_owned()] } else { vec![] },
            active_time_intervals: vec![],
            labels: BTreeMap::new(),
            routes: vec![],
            key: "{}".into(),
            id: "{}".into(),
        };
        let child = |(index, name): (usize, &&'static str)| {
            let matchers = fixtures::matchers(&format!("to=~\".*{name}.*\""));
            let key = format!("{{}}/{matchers}");
            Arc::new(Route {
                receiver: (*name).into(),
                matchers,
                continue_: true,
                routes: vec![],
                id: format!("{key}/{index}").into(),
                key: key.into(),
                ..root.clone()
            })
        };
        root.routes = self.others.iter().enumerate().map(child).collect();
        Arc::new(root)
    }
}

pub struct World {
    pub clock: Clock,
    pub began: Instant,
    pub start: Time,
    pub setup: Setup,
    pub metrics: Arc<Metrics>,
    pub alerts: Arc<Alerts>,
    pub nflog: Arc<Nflog>,
    pub silences: Arc<Silences>,
    pub inhibitor: Arc<Inhibitor>,
    pub dispatcher: Dispatcher,
    pub pauses: Pauses,
    hooks: Arc<Mutex<HashMap<String, Arc<Hook>>>>,
}

/// The part of a [`World`] that a restart keeps.
struct Surviving {
    clock: Clock,
    began: Instant,
    start: Time,
    metrics: Arc<Metrics>,
    nflog: Arc<Nflog>,
    silences: Arc<Silences>,
    hooks: Arc<Mutex<HashMap<String, Arc<Hook>>>>,
}

impl World {
    pub fn new(setup: Setup) -> Self {
        let clock = Clock::simulated(Time::from_timestamp(1_800_000_000, 0).unwrap());
        let build = BuildInfo {
            version: "",
            revision: "",
            branch: "",
            build_user: "",
            build_date: "",
            go_version: "",
            goos: "",
            goarch: "",
            tags: "",
        };
        let metrics = Metrics::new(MetricsOptions::default(), build, &clock);
        let (began, start) = (clock.monotonic(), clock.now());
        let alerts = Arc::new(Alerts::new(config()));
        let store = Store::in_memory(metrics.clone()).unwrap();
        let nflog = fixtures::nflog(&store, &metrics, &clock);
        let silences = fixtures::silences(&store, &metrics, &clock);
        Self::assemble(
            setup,
            alerts,
            Surviving { clock, began, start, metrics, nflog, silences, hooks: Arc::default() },
        )
    }

    fn assemble(setup: Setup, alerts: Arc<Alerts>, surviving: Surviving) -> Self {
        let Surviving { clock, began, start, metrics, nflog, silences, hooks } = surviving;
        let inhibitor = Arc::new(Inhibitor::new(&setup.inhibit));
        let plan = plan(&setup, &inhibitor, &hooks, &clock, began);
        let keeper = AlertKeeper::new(Store::in_memory(metrics.clone()).unwrap(), Outbox::none(), &alerts);
        let pauses = Pauses::new(&clock, &alerts, &nflog, &keeper);
        let parts = DispatcherParts {
            clock: clock.clone(),
            random: Random::seeded(1),
            metrics: metrics.clone(),
            nflog: nflog.clone(),
            silences: silences.clone(),
            peer: setup.peer.clone(),
            pauses: pauses.clone(),
            decisions: crate::decision_log::Decisions::off(),
            events: crate::event_recorder::Events::off(),
            tracer: setup.tracer.clone(),
            external_url: "http://am".into(),
            start_at: clock.monotonic() + Duration::from_secs_f64(setup.start_delay),
        };
        let dispatcher = Dispatcher::new(parts, &plan);
        dispatcher.start(&|| alerts.snapshot());
        World { clock, began, start, setup, metrics, alerts, nflog, silences, inhibitor, dispatcher, pauses, hooks }
    }

    /// A new process over the same disk: alerts, log and silences are kept, everything else is not.
    pub async fn restarted(self) -> Self {
        self.restarted_and_posted(&[]).await
    }

    /// The same; these posts come before groups are made.
    pub async fn restarted_and_posted(self, posts: &[Posted<'static>]) -> Self {
        let alerts = Arc::new(Alerts::new(config()));
        alerts.restore(self.alerts.snapshot().iter().map(|entry| entry.alert()), self.clock.now());
        alerts.put(posts, self.clock.now());
        self.restarted_with(alerts).await
    }

    /// A new process over a disk that Alertmanager wrote: it keeps no alerts.
    pub async fn restarted_without_alerts(self) -> Self {
        self.restarted_with(Arc::new(Alerts::new(config()))).await
    }

    async fn restarted_with(self, alerts: Arc<Alerts>) -> Self {
        self.dispatcher.shutdown(Duration::ZERO).await;
        let World { setup, clock, began, start, metrics, nflog, silences, hooks, .. } = self;
        Self::assemble(setup, alerts, Surviving { clock, began, start, metrics, nflog, silences, hooks })
    }

    pub fn reload(&mut self, setup: Setup) {
        self.setup = setup;
        self.inhibitor = Arc::new(Inhibitor::new(&self.setup.inhibit));
        let plan = plan(&self.setup, &self.inhibitor, &self.hooks, &self.clock, self.began);
        self.dispatcher.reload(&plan, &|| self.alerts.snapshot());
    }

    /// Lets time pass until this second of the world.
    pub async fn at(&self, seconds: f64) {
        tokio::time::sleep_until(self.began + Duration::from_secs_f64(seconds)).await;
    }

    pub fn time(&self, seconds: f64) -> Time {
        self.start + delta(Duration::from_secs_f64(seconds))
    }

    /// The hook at this place of receiver `team`.
    pub fn hook(&self, place: usize) -> Arc<Hook> {
        self.hook_of("team", place)
    }

    pub fn hook_of(&self, receiver: &str, place: usize) -> Arc<Hook> {
        self.hooks.lock().unwrap()[&format!("{receiver}/{place}")].clone()
    }

    /// Posts alerts that fire from now on without a known end.
    pub fn fire(&self, names: &[&str]) {
        let posts: Vec<_> = names.iter().map(|name| self.posted(&[("alertname", name)], None, None)).collect();
        self.put(&posts);
    }

    /// Posts that these ended now.
    pub fn resolve(&self, names: &[&str]) {
        let now = self.clock.now();
        let posts: Vec<_> = names
            .iter()
            .map(|name| self.posted(&[("alertname", name)], Some(now - delta(Duration::from_millis(1))), Some(now)))
            .collect();
        self.put(&posts);
    }

    pub fn posted<'a>(&self, labels: &[(&'a str, &'a str)], starts: Option<Time>, ends: Option<Time>) -> Posted<'a> {
        let mut labels: Vec<(Cow<'a, str>, Cow<'a, str>)> =
            labels.iter().map(|(n, v)| (Cow::Borrowed(*n), Cow::Borrowed(*v))).collect();
        sort_pairs(&mut labels);
        let now = self.clock.now();
        Posted {
            fingerprint: fingerprint_of(labels.iter().map(|(n, v)| (&**n, &**v))),
            labels,
            annotations: vec![],
            generator_url: Cow::Borrowed(""),
            starts_at: starts.or(ends).unwrap_or(now),
            ends_at: ends.unwrap_or(now + delta(Duration::from_secs_f64(self.setup.resolve_timeout))),
            timeout: ends.is_none(),
            start_given: starts.is_some(),
        }
    }

    pub fn put(&self, posts: &[Posted<'_>]) {
        let outcome = self.alerts.put(posts, self.clock.now());
        self.dispatcher.observe(&outcome.changes);
    }

    pub fn metric(&self, line_start: &str) -> u64 {
        let text = String::from_utf8(self.metrics.scrape().unwrap()).unwrap();
        let line = text.lines().find(|line| line.starts_with(&format!("alertmanager_{line_start} ")));
        line.and_then(|line| line.rsplit(' ').next()?.parse().ok()).unwrap_or(0)
    }

    /// `total requests failed_requests failed_notifications{reason}` of webhooks.
    pub fn counts(&self, reason: &str) -> [u64; 4] {
        [
            self.metric("notifications_total{integration=\"webhook\"}"),
            self.metric("notification_requests_total{integration=\"webhook\"}"),
            self.metric("notification_requests_failed_total{integration=\"webhook\"}"),
            self.metric(&format!("notifications_failed_total{{integration=\"webhook\",reason=\"{reason}\"}}")),
        ]
    }

    /// As the API shows them.
    pub fn shown(&self) -> Vec<GroupView> {
        self.dispatcher.groups(|_, _| Selection::<fn(&Labels) -> bool>::All)
    }

    pub fn groups(&self) -> u64 {
        self.metric("dispatcher_aggregation_groups")
    }
}

fn plan(
    setup: &Setup,
    inhibitor: &Arc<Inhibitor>,
    hooks: &Mutex<HashMap<String, Arc<Hook>>>,
    clock: &Clock,
    began: Instant,
) -> Plan {
    let mut integrations = HashMap::new();
    let mut receivers = Vec::new();
    let team = std::iter::once(("team", setup.hooks.as_slice()));
    for (name, webhooks) in team.chain(setup.others.iter().map(|name| (*name, &[true][..]))) {
        let made = webhooks.iter().enumerate().map(|(index, send_resolved)| {
            let hook = || {
                Arc::new(Hook {
                    began,
                    clock: clock.clone(),
                    script: Mutex::default(),
                    refuses: Mutex::default(),
                    admits_from: Mutex::default(),
                    requests: Mutex::default(),
                    in_flight: Mutex::default(),
                })
            };
            let hook = hooks.lock().unwrap().entry(format!("{name}/{index}")).or_insert_with(hook).clone();
            Integration { kind: "webhook", index, send_resolved: *send_resolved, notifier: hook }
        });
        integrations.insert(Arc::from(name), made.collect());
        let labels = [("name", name)].into_iter().collect();
        receivers.push(Arc::new(Receiver { name: name.into(), labels, integrations: vec![] }));
    }
    let time_intervals = setup.mute.iter().map(|interval| ("mute".to_owned(), Arc::new(interval.clone()))).collect();
    Plan {
        route: setup.route(),
        receivers,
        time_intervals,
        inhibitor: inhibitor.clone(),
        templates: fixtures::templates(),
        integrations,
    }
}

fn config() -> AlertsConfig {
    AlertsConfig { per_alertname_limit: 0, retention: fixtures::RETENTION }
}
