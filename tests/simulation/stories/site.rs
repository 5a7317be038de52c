//! Simulated nodes with any configuration, a Prometheus and receivers, driven by a script. Times are in seconds since
//! Saturday, 20 March 2027, 12:00 UTC.

use std::{
    collections::BTreeMap,
    io,
    sync::{Arc, mpsc},
    time::Duration,
};

use bytes::Bytes;
use carillon::{
    alert::Alert,
    base::clock::Time,
    cluster::sim::SimNet,
    go::text::{format_api_time, parse_time},
    pipeline::{
        notify::{FailureReason, Notification, Notifier, NotifyError, NotifyFuture, Progress, Receipt},
        on_call::{self, ExpectedState},
    },
};
use chrono::TimeDelta;
use http_body_util::{BodyExt as _, Full};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tracing::subscriber::DefaultGuard;

use crate::{
    chance::Rng,
    node::{Node, NotifierOf, Surrounding},
    process::wall,
    receiver::Receiver,
    scenario::{CLASSES, Ms, SECOND, Scenario, Together},
};

pub const MINUTE: u64 = 60;
pub const HOUR: u64 = 60 * MINUTE;
pub const DAY: u64 = 24 * HOUR;
const STEP: Ms = 100;
/// The nodes run for this long before second 0, to form their cluster.
const WARM_UP: Ms = 30 * SECOND;
/// How many seconds a notification may be later than a test says.
const SLACK: u64 = 3;

/// An alert that fires from the start is flushed at second 30 of each minute.
pub const PLAIN: &str = "
route: {receiver: on-call, group_by: [alertname], group_wait: 30s, group_interval: 1m, repeat_interval: 48h}
inhibit_rules: [{source_matchers: [alertname=Outage], target_matchers: [alertname=Disk]}]
receivers: [{name: on-call, webhook_configs: [{url: 'http://127.0.0.1/'}]}]
";

pub fn moment(second: u64) -> Time {
    parse_time("2027-03-20T12:00:00Z").unwrap() + TimeDelta::seconds(second.cast_signed())
}

/// A second as the API writes it.
pub fn time(second: u64) -> String {
    format_api_time(moment(second))
}

/// The second of a time in a response.
pub fn second(time: &Value) -> u64 {
    (parse_time(time.as_str().unwrap()).unwrap() - moment(0)).num_seconds().cast_unsigned()
}

/// The labels of `NAME/INSTANCE`.
pub fn labels(alert: &str) -> Value {
    let (name, instance) = alert.split_once('/').unwrap();
    json!({"alertname": name, "instance": instance, "severity": if name == "Watchdog" { "none" } else { "critical" }})
}

/// A notification that a receiver accepted.
#[derive(Clone)]
pub struct Sent {
    receiver: Arc<str>,
    pub at: u64,
    /// Like `Disk/a, Disk/b resolved`.
    pub text: String,
    pub reason: &'static str,
    pub alerts: Vec<Alert>,
}

#[derive(Clone, Copy)]
pub enum Failure {
    Status401 = 401,
    Status500 = 500,
    Hang,
}

#[derive(Default)]
struct Receivers {
    sent: Mutex<Vec<Sent>>,
    failing: Mutex<BTreeMap<&'static str, Failure>>,
}

impl Notifier for Receivers {
    fn notify<'a>(&'a self, n: &'a Notification) -> NotifyFuture<'a> {
        let failure = self.failing.lock().get(&*n.receiver).copied();
        let result = match failure {
            Some(Failure::Hang) => return Box::pin(std::future::pending()),
            Some(failure) => Err(NotifyError {
                message: format!("unexpected status code {}", failure as u16),
                retry: matches!(failure, Failure::Status500),
                reason: FailureReason::from_status(failure as u16),
                progress: Progress::Refused,
                retry_after: None,
                counts_at_once: false,
                may_be_content: false,
                is_template_error: false,
            }),
            None => {
                self.sent.lock().push(Sent::of(n));
                Ok(Receipt::default())
            }
        };
        Box::pin(std::future::ready(result))
    }
}

impl Sent {
    pub fn of(n: &Notification) -> Sent {
        let text = |alert: &Alert| {
            let instance = ["instance", "from_site", "alert"].iter().find_map(|name| alert.labels.get(name)).unwrap();
            format!("{}/{instance}{}", alert.name(), if alert.resolved_at(n.now) { " resolved" } else { "" })
        };
        Sent {
            receiver: Arc::clone(&n.receiver),
            at: (n.now - moment(0)).num_seconds().cast_unsigned(),
            text: n.alerts.iter().map(text).collect::<Vec<_>>().join(", "),
            reason: n.reason.as_str(),
            alerts: n.alerts.clone(),
        }
    }
}

#[derive(Default)]
struct Log(Mutex<Vec<u8>>);

impl io::Write for &Log {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

pub struct Site {
    nodes: Vec<Node>,
    around: Arc<Surrounding>,
    receivers: Arc<Receivers>,
    now: Ms,
    /// What Prometheus posts at each full minute, with 4 minutes of life, and since when.
    firing: BTreeMap<&'static str, u64>,
    /// The nodes that Prometheus reaches.
    pub targets: Vec<usize>,
    log: Arc<Log>,
    _logging: DefaultGuard,
}

impl Site {
    /// Nodes with the default timers.
    pub fn new(nodes: usize, config: &str) -> Site {
        Site::warmed_up(nodes, config, false, 1, None)
    }

    /// Nodes that idle cheaply, for a long story in which no node or link fails.
    pub fn calm(nodes: usize, config: &str) -> Site {
        Site::warmed_up(nodes, config, true, 1, None)
    }

    /// Nodes with the default timers, whose integrations all send to `notifier`.
    pub fn with_notifier(nodes: usize, config: &str, seed: u64, notifier: NotifierOf) -> Site {
        Site::warmed_up(nodes, config, false, seed, Some(notifier))
    }

    pub fn warmed_up(nodes: usize, config: &str, is_calm: bool, seed: u64, notifier: Option<NotifierOf>) -> Site {
        let together = if nodes == 1 { Together::Not } else { Together::Cluster };
        let scenario =
            Scenario { nodes, seed, gc_interval: 30 * SECOND, ..Scenario::drawn(1, CLASSES[0], together, 10) };
        let receivers = Arc::<Receivers>::default();
        let shared = Arc::clone(&receivers);
        let around = Surrounding {
            file: Mutex::new(config.to_owned()),
            notifier: Some(notifier.unwrap_or_else(|| Box::new(move |_, _| shared.clone()))),
            is_calm,
            ..Surrounding::new(&scenario, &Receiver::new(1), &SimNet::new(seed))
        };

        let log = Arc::<Log>::default();
        let logger = tracing_subscriber::fmt().with_max_level(tracing::Level::WARN).with_writer(Arc::clone(&log));
        let mut site = Site {
            nodes: (0..nodes).map(|index| Node::new(index, (moment(0) - wall(WARM_UP)).num_milliseconds())).collect(),
            around: Arc::new(around),
            receivers,
            now: 0,
            firing: BTreeMap::new(),
            targets: (0..nodes).collect(),
            log,
            _logging: tracing::subscriber::set_default(logger.finish()),
        };

        site.start();
        while site.now < WARM_UP {
            site.step();
        }
        site
    }

    /// [`PLAIN`], one minute after `Disk/a` began to fire. It was notified at 30.
    pub fn notified(nodes: usize) -> Site {
        let mut site = Site::new(nodes, PLAIN);
        site.fire("Disk/a");
        site.until(MINUTE);
        site
    }

    // Time.

    pub fn now(&self) -> u64 {
        (self.now - WARM_UP) / SECOND
    }

    pub fn now_in_millis(&self) -> Ms {
        self.now - WARM_UP
    }

    fn step(&mut self) {
        self.now += STEP;
        let lives = self.nodes.iter().filter_map(|node| node.life.as_ref());
        lives.filter(|life| !life.stopped).for_each(|life| life.run_until(self.now));
    }

    pub fn until(&mut self, second: u64) {
        while self.now() < second {
            self.step();
            if (self.now - WARM_UP).is_multiple_of(MINUTE * SECOND) {
                self.firing.clone().into_keys().for_each(|alert| self.fire(alert));
            }
        }
    }

    /// Like [`Site::until`] for hours or days: the nodes are suspended until two minutes before `second`.
    pub fn skip_to(&mut self, second: u64) {
        self.until(self.now() + 2);
        self.suspend_until(second - 2 * MINUTE);
        self.until(second);
    }

    /// Like [`Site::skip_to`], but every three minutes the nodes run long enough for a post and a sweep.
    pub fn hop_to(&mut self, second: u64) {
        for minute in (self.now() / MINUTE + 2..second / MINUTE).step_by(3) {
            self.suspend_until(minute * MINUTE - 1);
            self.until(minute * MINUTE + 2);
        }
        self.until(second);
    }

    fn suspend_until(&mut self, second: u64) {
        self.now = WARM_UP + second * SECOND;
        self.nodes.iter_mut().filter_map(|node| node.life.as_mut()).for_each(|life| life.go_on(self.now));
    }

    // Nodes and network.

    /// Starts the nodes that are down.
    pub fn start(&mut self) {
        self.nodes.iter_mut().filter(|node| node.life.is_none()).for_each(|node| node.start(&self.around, self.now));
        self.step();
    }

    fn assert_may_fail(&self) {
        assert!(!self.around.is_calm, "a story with faults needs the default timers of Site::new");
    }

    pub fn kill(&mut self, node: usize) {
        self.assert_may_fail();
        self.around.net.kill(self.nodes[node].ip);
        self.nodes[node].kill(&mut Rng::new(1, 1));
    }

    /// Stops a node cleanly, and waits until it is gone.
    pub fn shut_down(&mut self, node: usize) {
        self.nodes[node].leave();
        let deadline = self.now() + 30;
        while !self.nodes[node].has_left() {
            assert!(self.now() < deadline, "node {node} does not stop");
            self.step();
        }
        self.kill(node);
    }

    /// Stops a node, as SIGSTOP does. Prometheus does not reach it.
    pub fn pause(&mut self, node: usize) {
        self.assert_may_fail();
        self.nodes[node].life.as_mut().unwrap().stopped = true;
        self.targets.retain(|target| *target != node);
    }

    pub fn resume(&mut self, node: usize) {
        self.nodes[node].life.as_mut().unwrap().go_on(self.now);
        self.targets.push(node);
    }

    /// Slows the network, and runs until the question of the flush at `second` is on its way.
    pub fn until_flushed_at(&mut self, second: u64) {
        let latency = Duration::from_millis(3 * STEP);
        self.around.net.set_latency(latency, latency);
        self.until(second);
        self.step();
    }

    /// Like [`Site::until_flushed_at`], but until the answers are on their way.
    pub fn until_asking_after(&mut self, second: u64) {
        self.until_flushed_at(second);
        (0..3).for_each(|_| self.step());
    }

    pub fn kill_all(&mut self) {
        (0..self.nodes.len()).for_each(|node| self.kill(node));
    }

    pub fn restart_all(&mut self) {
        self.kill_all();
        self.start();
    }

    /// Kills a node for good if it has peers. A single node is started again.
    pub fn lose(&mut self, node: usize) {
        self.kill(node);
        if self.nodes.len() == 1 {
            self.start();
        }
    }

    /// Stops all nodes cleanly, and starts the model of Alertmanager on their data directories.
    pub fn hand_over_to_alertmanager(&mut self) {
        self.nodes.iter_mut().for_each(Node::leave);
        self.until(self.now() + 30);
        assert!(self.nodes.iter().all(Node::has_left));
        self.nodes.iter_mut().for_each(|node| node.starts_alertmanager = true);
        self.restart_all();
    }

    /// How many Alertmanagers silence the alerts named `Disk`.
    pub fn silencing_alertmanagers(&self) -> usize {
        let labels = [("alertname".to_owned(), "Disk".to_owned())].into();
        let silences =
            |node: &&Node| node.life.as_ref().unwrap().inside(|| node.alertmanager().unwrap().is_silenced(&labels));
        self.nodes.iter().filter(silences).count()
    }

    pub fn isolate_first(&self) {
        self.assert_may_fail();
        self.nodes[1..].iter().for_each(|peer| self.around.net.cut(self.nodes[0].ip, peer.ip));
    }

    pub fn cut(&self, one: usize, other: usize) {
        self.assert_may_fail();
        self.around.net.cut(self.nodes[one].ip, self.nodes[other].ip);
    }

    pub fn heal(&self) {
        self.around.net.heal();
    }

    pub fn reload(&mut self, config: &str) {
        self.reload_first(self.nodes.len(), config);
    }

    pub fn reload_first(&mut self, nodes: usize, config: &str) {
        config.clone_into(&mut self.around.file.lock());
        for life in self.nodes[..nodes].iter().filter_map(|node| node.life.as_ref()).filter(|life| !life.stopped) {
            life.reload_carillon();
            life.run_until(self.now);
        }
    }

    pub fn running(&self) -> Vec<usize> {
        self.nodes.iter().filter(|node| node.program().is_some()).map(|node| node.index).collect()
    }

    /// What the first node's Status page lists.
    pub fn expected_states(&self) -> Vec<ExpectedState> {
        let api = self.nodes[0].program().unwrap().api.clone();
        let list = on_call::expected_alerts(&api.config.load().config, &api.alerts, moment(self.now()));
        list.iter().map(|expected| expected.state).collect()
    }

    /// How often the nodes have logged a warning with this text.
    pub fn warnings(&self, text: &str) -> usize {
        let log = self.log.0.lock();
        String::from_utf8_lossy(&log).lines().filter(|line| line.contains("WARN") && line.contains(text)).count()
    }

    // Requests.

    /// Returns status and body. `uri` is below `/api/v2`; `Null` stands for no body.
    pub fn request(&mut self, node: usize, method: &str, uri: &str, body: &Value) -> (u16, Value) {
        let body = Full::new(if body.is_null() { Bytes::new() } else { body.to_string().into() });
        let request = http::Request::builder().method(method).uri(uri).header("content-type", "application/json");
        let (request, api) = (request.body(body).unwrap(), self.nodes[node].program().unwrap().api.clone());
        self.wait_for(node, async move {
            let path = request.uri().path().to_owned();
            let (parts, body) = api.handle(&path, &path, request).await.into_parts();
            (
                parts.status.as_u16(),
                serde_json::from_slice(&body.collect().await.unwrap().to_bytes()).unwrap_or_default(),
            )
        })
    }

    pub fn scrape(&self, node: usize) -> String {
        let (life, program) = (self.nodes[node].life.as_ref().unwrap(), self.nodes[node].program().unwrap());
        String::from_utf8(life.inside(|| program.api.metrics.scrape()).unwrap()).unwrap()
    }

    /// The HTML of a web page.
    pub fn page(&mut self, node: usize, uri: &str) -> String {
        let api = self.nodes[node].program().unwrap().api.clone();
        self.wait_for(node, crate::process::page(api, uri.to_owned()))
    }

    fn wait_for<T: Send + 'static>(&mut self, node: usize, task: impl Future<Output = T> + Send + 'static) -> T {
        let (sender, response) = mpsc::channel();
        let life = self.nodes[node].life.as_ref().unwrap();
        life.spawn(async move { sender.send(task.await).unwrap() });
        life.run_until(self.now);
        for _ in 0..100 {
            match response.try_recv() {
                Ok(response) => return response,
                Err(_) => self.step(),
            }
        }
        panic!("no response from node {node}");
    }

    /// A request that must succeed.
    pub fn ok(&mut self, node: usize, method: &str, uri: &str, body: &Value) -> Value {
        let (status, response) = self.request(node, method, uri, body);
        assert_eq!(status, 200, "{method} {uri}: {response}");
        response
    }

    pub fn get(&mut self, node: usize, uri: &str) -> Vec<Value> {
        self.ok(node, "GET", uri, &Value::Null).as_array().unwrap().clone()
    }

    /// Posts to all targets that run.
    pub fn post_alerts(&mut self, alerts: &Value) {
        for node in self.running() {
            if self.targets.contains(&node) {
                self.ok(node, "POST", "/alerts", alerts);
            }
        }
    }

    pub fn post_alert(&mut self, alert: &str, start: u64, end: u64) {
        self.post_alerts(&json!([{
            "labels": labels(alert), "startsAt": time(start), "endsAt": time(end), "generatorURL": "http://prometheus/",
        }]));
    }

    pub fn fire(&mut self, alert: &'static str) {
        let now = self.now();
        let start = *self.firing.entry(alert).or_insert(now);
        self.post_alert(alert, start, now + 4 * MINUTE);
    }

    pub fn resolve(&mut self, alert: &str) {
        let start = self.firing.remove(alert).unwrap();
        self.post_alert(alert, start, self.now());
    }

    pub fn stop_sending(&mut self, alert: &str) {
        self.firing.remove(alert).unwrap();
    }

    /// A silence of the alerts named `Disk`, from now until `end`.
    pub fn draft(&self, comment: &str, end: u64) -> Value {
        json!({
            "matchers": [{"name": "alertname", "value": "Disk", "isRegex": false}], "annotations": {"ticket": "7"},
            "startsAt": time(self.now()), "endsAt": time(end), "createdBy": "minh", "comment": comment,
        })
    }

    /// Posts to the first node, and returns the id.
    pub fn post_silence(&mut self, silence: &Value) -> Value {
        self.ok(0, "POST", "/silences", silence)["silenceID"].clone()
    }

    pub fn silence(&mut self, comment: &str, end: u64) -> Value {
        self.post_silence(&self.draft(comment, end))
    }

    pub fn expire(&mut self, id: &Value) {
        self.ok(0, "DELETE", &format!("/silence/{}", id.as_str().unwrap()), &Value::Null);
    }

    /// The silences, two seconds from now. Asserts that they have these states, and that all nodes have the same.
    #[track_caller]
    pub fn silences<const N: usize>(&mut self, states: [&str; N]) -> [Value; N] {
        self.until(self.now() + 2);
        let mut lists: Vec<_> = self.running().into_iter().map(|node| self.get(node, "/silences")).collect();
        lists.dedup();
        assert_eq!(lists.len(), 1, "the nodes differ: {lists:#?}");
        let found: Vec<_> = lists[0].iter().map(|silence| silence["status"]["state"].as_str().unwrap()).collect();
        assert_eq!(found, states, "{:#?}", lists[0]);
        lists.remove(0).try_into().unwrap()
    }

    /// Asserts that on all nodes this silence, and no other, mutes the alert named `Disk`.
    #[track_caller]
    pub fn assert_silenced_by(&mut self, id: &Value) {
        for node in self.running() {
            let alerts = self.get(node, "/alerts?filter=alertname%3DDisk");
            assert_eq!(alerts[0]["status"]["silencedBy"], json!([id]), "node {node} at {}", self.now());
        }
    }

    // Receivers.

    pub fn fail(&self, receiver: &'static str, failure: Failure) {
        self.receivers.failing.lock().insert(receiver, failure);
    }

    pub fn recover(&self, receiver: &str) {
        self.receivers.failing.lock().remove(receiver);
    }

    pub fn sent(&self, receiver: &str) -> Vec<Sent> {
        self.receivers.sent.lock().iter().filter(|sent| &*sent.receiver == receiver).cloned().collect()
    }

    /// Asserts all notifications to `on-call` so far, with their times.
    #[track_caller]
    pub fn assert_sent(&self, expected: &[(u64, &str)]) {
        self.assert_sent_to("on-call", 0, expected);
    }

    /// The same for any receiver. Each may be up to `delay` seconds later.
    #[track_caller]
    pub fn assert_sent_to(&self, receiver: &str, delay: u64, expected: &[(u64, &str)]) {
        let sent: Vec<_> = self.sent(receiver).into_iter().map(|sent| (sent.at, sent.text)).collect();
        let mut pairs = sent.iter().zip(expected);
        let all_match = pairs.all(|(sent, &(at, text))| sent.1 == text && (at..=at + delay + SLACK).contains(&sent.0));
        assert!(all_match && sent.len() == expected.len(), "{receiver} got {sent:?}, not {expected:?}");
    }
}
