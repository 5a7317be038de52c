//! The test fixture: one whole node in virtual time, with mock receivers that record their requests and answer from a
//! script.

use std::{
    borrow::Cow,
    collections::{HashMap, VecDeque},
    sync::{Arc, Mutex},
    time::Duration,
};

use futures_util::{FutureExt as _, future::BoxFuture};
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::{
    alert::{Alert, Labels, Posted, fingerprint_of, sort_pairs},
    app::{Machine, Node},
    base::{
        clock::{Clock, Time, delta},
        metrics::Metrics,
        storage::{MemoryDisk, SmallFiles as _},
    },
    config::server_flags::Options,
    net::trace::Tracer,
    pipeline::{
        dispatch::{Dispatcher, GroupView, Selection},
        notify::{FailureReason, Notification, Notifier, NotifyError, NotifyFuture, Peer, Progress, Receipt},
    },
    state::{alert_store::Alerts, nflog::Nflog, silence::Silences},
};

/// How a mock receiver answers one request. Once its script is used up, it accepts every request at once.
#[derive(Clone, Debug)]
pub enum Answer {
    Accept,
    AcceptAfter(f64),
    /// Receives the whole message at once, and confirms it after this many seconds.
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
    /// When the request began, in seconds since the start of the test.
    pub at: f64,
    pub reason: &'static str,
    pub firing: Vec<String>,
    pub resolved: Vec<String>,
    pub accepted: bool,
    pub is_new_incident: bool,
    pub alerts: Vec<Alert>,
    pub known: Vec<bool>,
}

/// A mock integration that records its requests and answers them from a script.
pub struct Hook {
    began: Instant,
    clock: Clock,
    script: Mutex<VecDeque<Answer>>,
    /// The second until which all requests get a 503, and the names of the alerts whose firing always gets one.
    refuses: Mutex<(f64, Vec<String>)>,
    admits_from: Mutex<Option<Instant>>,
    requests: Mutex<Vec<Received>>,
    in_flight: Mutex<(usize, usize)>,
}

impl Hook {
    pub fn script(&self, answers: impl IntoIterator<Item = Answer>) {
        *self.script.lock().unwrap() = answers.into_iter().collect();
    }

    /// Gives the integration a rate limit that allows no request before second `seconds`.
    pub fn admit_from(&self, seconds: f64) {
        *self.admits_from.lock().unwrap() = Some(self.began + Duration::from_secs_f64(seconds));
    }

    /// Answers 503 until this second.
    pub fn refuse_until(&self, seconds: f64) {
        self.refuses.lock().unwrap().0 = seconds;
    }

    /// Answers 503 to every notification in which one of the alerts `names` is firing.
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

    /// Returns the highest number of requests that were in flight at the same time.
    pub fn most_at_once(&self) -> usize {
        self.in_flight.lock().unwrap().1
    }

    /// Returns a line for each accepted request, such as `2.0 first notification: a b / c`. It has the second, the
    /// reason, the firing alerts, and the resolved ones after the slash.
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

    fn admit<'a>(&'a self, _: &'a Notification, _: usize, _: bool) -> BoxFuture<'a, Result<(), Instant>> {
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
            is_new_incident: n.is_new_incident,
            alerts: n.alerts.clone(),
            known: n.known.clone(),
        };

        let refuses = self.refuses(&received);
        let index = {
            let mut all = self.requests.lock().unwrap();
            all.push(received);
            all.len() - 1
        };

        let answer = self.script.lock().unwrap().pop_front().unwrap_or(Answer::Accept);
        let answer = if refuses { Answer::Status(503) } else { answer };
        if matches!(answer, Answer::ConfirmAfter(_)) {
            n.body_sent.set();
        }

        Box::pin(async move {
            {
                let mut in_flight = self.in_flight.lock().unwrap();
                in_flight.0 += 1;
                in_flight.1 = in_flight.1.max(in_flight.0);
            }

            let result = self.answer(answer).await;
            self.in_flight.lock().unwrap().0 -= 1;
            self.requests.lock().unwrap()[index].accepted = result.is_ok();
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
        may_be_content: false,
        is_template_error: false,
    }
}

/// The configuration and flags of a [`World`]. Times are in seconds.
#[derive(Clone)]
pub struct Setup {
    pub wait: f64,
    pub interval: f64,
    pub repeat: f64,
    pub group_by: Vec<&'static str>,
    pub resolve_timeout: f64,
    pub start_delay: f64,
    pub silences_send_resolved: bool,
    /// The `send_resolved` of each webhook of the receiver `team`.
    pub hooks: Vec<bool>,
    pub inhibit: Vec<Value>,
    /// Whether all alerts take a child route of the root. The route is muted between the two times of day in `mute`, if
    /// that is set.
    pub has_interval: bool,
    pub mute: Option<(&'static str, &'static str)>,
    /// The names of further receivers. Each gets a child route with `continue` and the matcher `to=~".*NAME.*"`.
    pub others: Vec<&'static str>,
    /// Whether the receiver `fallback` is told what `team` does not get.
    pub has_fallback: bool,
    pub tracer: Tracer,
    pub peer: Peer,
    pub open_files_max: Option<u64>,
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
            silences_send_resolved: false,
            hooks: vec![true],
            inhibit: vec![],
            has_interval: false,
            mute: None,
            others: vec![],
            has_fallback: false,
            tracer: Tracer::off(),
            peer: Peer::alone(),
            open_files_max: None,
        }
    }

    /// Returns the text of the configuration file.
    fn text(&self) -> String {
        let ms = |seconds: f64| format!("{:.0}ms", seconds * 1000.0);
        let receiver = |name: &str, hooks: &[bool]| {
            let hook = |send_resolved| json!({"url": "http://127.0.0.1/", "send_resolved": send_resolved});
            json!({"name": name, "webhook_configs": hooks.iter().map(hook).collect::<Vec<_>>()})
        };
        let others = self.others.iter().filter(|name| **name != "team").map(|name| receiver(name, &[true]));

        let child =
            |name: &&str| json!({"receiver": name, "matchers": [format!("to=~\".*{name}.*\"")], "continue": true});
        let mut routes: Vec<Value> = self.others.iter().map(child).collect();
        let mut receivers: Vec<Value> = others.chain([receiver("team", &self.hooks)]).collect();
        if self.has_fallback {
            let matchers = ["alertname=NotificationUndelivered"];
            routes
                .push(json!({"receiver": "fallback", "matchers": matchers, "group_by": ["..."], "group_wait": "45s"}));
            receivers.push(receiver("fallback", &[false]));
        }
        // The root route cannot have time intervals.
        if self.has_interval {
            let intervals = if self.mute.is_some() { vec!["mute"] } else { vec![] };
            routes.push(json!({"mute_time_intervals": intervals}));
        }

        let (start, end) = self.mute.unwrap_or(("00:00", "24:00"));
        let file = json!({
            "route": {
                "receiver": "team", "group_by": self.group_by, "routes": routes,
                "group_wait": ms(self.wait), "group_interval": ms(self.interval), "repeat_interval": ms(self.repeat),
            },
            "receivers": receivers,
            "inhibit_rules": self.inhibit,
            "time_intervals": [{"name": "mute", "time_intervals": [{"times": [{"start_time": start, "end_time": end}]}]}],
        });
        file.to_string()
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
    pub dispatcher: Dispatcher,
    node: Node,
    outside: Outside,
}

/// The part of a [`World`] that a restart keeps.
#[derive(Clone)]
struct Outside {
    clock: Clock,
    began: Instant,
    start: Time,
    disk: MemoryDisk,
    file: Arc<Mutex<String>>,
    hooks: Arc<Mutex<HashMap<String, Arc<Hook>>>>,
}

impl Outside {
    fn hook(&self, receiver: &str, index: usize) -> Arc<Hook> {
        let hook = || {
            Arc::new(Hook {
                began: self.began,
                clock: self.clock.clone(),
                script: Mutex::default(),
                refuses: Mutex::default(),
                admits_from: Mutex::default(),
                requests: Mutex::default(),
                in_flight: Mutex::default(),
            })
        };
        self.hooks.lock().unwrap().entry(format!("{receiver}/{index}")).or_insert_with(hook).clone()
    }
}

/// Runs `work`, which must complete without waiting. A start and a reload do, as there is no cluster and no event
/// recorder.
fn at_once<T>(work: impl Future<Output = T>) -> T {
    tokio::task::unconstrained(work).now_or_never().unwrap()
}

impl World {
    pub fn new(setup: Setup) -> Self {
        let clock = Clock::simulated(Time::from_timestamp(1_800_000_000, 0).unwrap());
        let outside = Outside {
            began: clock.monotonic(),
            start: clock.now(),
            clock,
            disk: MemoryDisk::new(),
            file: Arc::default(),
            hooks: Arc::default(),
        };
        Self::boot(setup, outside, &[])
    }

    fn boot(setup: Setup, outside: Outside, posts: &[Posted<'_>]) -> Self {
        *outside.file.lock().unwrap() = setup.text();

        let Outside { clock, began, start, disk, file, .. } = outside.clone();
        let hooks = outside.clone();
        let peer = setup.peer.clone();
        let machine = Machine {
            tracer: setup.tracer.clone(),
            open_files_max: setup.open_files_max,
            notifiers: Arc::new(move |receiver, config, _| Ok(hooks.hook(receiver, config.index))),
            peer: Arc::new(move |_| peer.clone()),
            ..Machine::in_memory(clock.clone(), 1, disk, move || file.lock().unwrap().clone())
        };

        let flags = format!(
            "--cluster.listen-address= --data.retention=240h --dispatch.start-delay={}s --silences.send-resolved={}",
            setup.start_delay, setup.silences_send_resolved
        );
        let node = Node::open(Options::of_line(&flags).unwrap(), machine, "http://am").unwrap();
        node.api.alerts.put(posts, clock.now());
        let node = at_once(node.start()).unwrap();

        let api = &node.api;
        World {
            clock,
            began,
            start,
            setup,
            metrics: api.metrics.clone(),
            alerts: api.alerts.clone(),
            nflog: node.opened.state.nflog.clone(),
            silences: api.silences.clone(),
            dispatcher: api.dispatcher.clone(),
            node,
            outside,
        }
    }

    /// Restarts the node on the same disk.
    pub async fn restarted(self) -> Self {
        self.restarted_and_posted(&[]).await
    }

    /// Restarts the node on the same disk, and puts `posts` into the store before the dispatcher builds its groups.
    pub async fn restarted_and_posted(self, posts: &[Posted<'static>]) -> Self {
        self.stop().await;
        Self::boot(self.setup, self.outside, posts)
    }

    /// Restarts the node with only the notification log and the silences on its disk, as Alertmanager would leave it.
    pub async fn restarted_without_alerts(self) -> Self {
        self.stop().await;

        let disk = MemoryDisk::new();
        for file in ["nflog", "silences"] {
            disk.set_file(file, self.outside.disk.read(file).unwrap().unwrap());
        }
        Self::boot(self.setup, Outside { disk, ..self.outside }, &[])
    }

    /// Restarts the node without clustering, on a disk that looks as if a cluster's node had written it.
    pub async fn restarted_outside_its_cluster(self) -> Self {
        self.outside.disk.set_file("carillon.node", b"name n0\ngeneration 1\n".to_vec());
        self.restarted().await
    }

    async fn stop(&self) {
        self.dispatcher.shutdown(Duration::ZERO).await;
        self.node.stop().await;
    }

    pub fn reload(&mut self, setup: Setup) {
        *self.outside.file.lock().unwrap() = setup.text();
        self.setup = setup;
        at_once(self.node.reload()).unwrap();
    }

    /// Lets virtual time pass until `seconds` after the start of the test.
    pub async fn at(&self, seconds: f64) {
        tokio::time::sleep_until(self.began + Duration::from_secs_f64(seconds)).await;
    }

    /// Lets `hours` pass quickly. The node runs for one second of each hour, and is paused for the rest.
    pub async fn hop(&self, hours: usize) {
        for _ in 0..hours {
            tokio::time::advance(Duration::from_secs(3599)).await;
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    }

    pub fn time(&self, seconds: f64) -> Time {
        self.start + delta(Duration::from_secs_f64(seconds))
    }

    /// Returns the webhook at `index` of the receiver `team`.
    pub fn hook(&self, index: usize) -> Arc<Hook> {
        self.hook_of("team", index)
    }

    pub fn hook_of(&self, receiver: &str, index: usize) -> Arc<Hook> {
        self.outside.hook(receiver, index)
    }

    /// Posts alerts that fire from now on without a known end.
    pub fn fire(&self, names: &[&str]) {
        let posts: Vec<_> = names.iter().map(|name| self.posted(&[("alertname", name)], None, None)).collect();
        self.put(&posts);
    }

    /// Posts the alerts `names` as resolved now.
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
            zones: Default::default(),
        }
    }

    pub fn put(&self, posts: &[Posted<'_>]) {
        self.alerts.note_post();
        self.node.api.intake.accept(posts, self.clock.now());
    }

    pub fn put_from_peer(&self, record: &crate::alert::Alert) {
        let now = self.clock.now();
        let origin = crate::pipeline::intake::Origin::Peer;
        self.node.api.intake.changed(&[self.alerts.insert(record, now).unwrap()], origin, now);
    }

    pub fn metric(&self, line_start: &str) -> u64 {
        let text = String::from_utf8(self.metrics.scrape().unwrap()).unwrap();
        let line = text.lines().find(|line| line.starts_with(&format!("alertmanager_{line_start} ")));
        line.and_then(|line| line.rsplit(' ').next()?.parse().ok()).unwrap_or(0)
    }

    /// Returns the webhooks' counters of notifications, requests, failed requests, and notifications that failed with
    /// `reason`.
    pub fn counts(&self, reason: &str) -> [u64; 4] {
        [
            self.metric("notifications_total{integration=\"webhook\"}"),
            self.metric("notification_requests_total{integration=\"webhook\"}"),
            self.metric("notification_requests_failed_total{integration=\"webhook\"}"),
            self.metric(&format!("notifications_failed_total{{integration=\"webhook\",reason=\"{reason}\"}}")),
        ]
    }

    /// Returns all groups as the API shows them.
    pub fn shown(&self) -> Vec<GroupView> {
        self.dispatcher.groups(|_, _| Selection::<fn(&Labels) -> bool>::All)
    }

    pub fn groups(&self) -> u64 {
        self.metric("dispatcher_aggregation_groups")
    }
}
