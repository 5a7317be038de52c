//! Three whole nodes and one receiver, on a simulated network in virtual time.

mod ageing;
mod alertmanagers;
mod faults;
mod queries;
mod rollouts;
mod traffic;
mod turns;
mod upgrade;
mod why;

use std::{
    borrow::Cow,
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::{Arc, Mutex},
    time::Duration,
};

use tokio::time::Instant;

use super::Coordinator;
use crate::{
    alert::{Posted, fingerprint_of, sort_pairs},
    app::{self, Machine},
    base::{
        clock::{Clock, Time, delta},
        storage::MemoryDisk,
    },
    cluster::sim::SimNet,
    config::server_flags::Options,
    history::decision_log::Reader,
    integrations::{IsReplaced, Remainder},
    net::http_client::Preparation,
    pipeline::notify::{FailureReason, Notification, Notifier, NotifyError, NotifyFuture, Progress, Receipt},
    state::{
        alert_store::Alerts,
        silence::{Draft, MatcherText, Silences},
    },
};

const CONFIG: &str = "
route: {receiver: team, group_by: [alertname], group_wait: 10s, group_interval: 30s, repeat_interval: 4h}
receivers: [{name: team, webhook_configs: [{url: 'http://127.0.0.1/'}]}]
";
/// The time at which each test starts, in Unix seconds.
const START: i64 = 1_800_000_000;
const PORT: u16 = 9094;
const SERVICE: &str = "am";

/// How the mock receiver answers requests.
#[derive(Clone, Copy, Debug)]
enum Behaviour {
    Take,
    TakeAfter(f64),
    /// Accepts the message, and leaves a remainder that is to be sent later.
    TakePart,
    Refuse,
    RefuseAfter(f64),
    RefuseForGood,
    RefuseLogin,
    /// The node with this index cannot connect, and fails at once.
    ClosedFor(usize),
    /// The number of seconds that each node needs to connect, by the node's index.
    ConnectAfter([f64; 3]),
}

/// The receiver that all nodes notify.
struct Pager {
    began: Instant,
    clock: Clock,
    behaviour: Mutex<Behaviour>,
    received: Mutex<Vec<String>>,
    attempts: Mutex<usize>,
    /// For each remainder that was started, whether a later notification has replaced it.
    remainders: Arc<Mutex<Vec<IsReplaced>>>,
}

/// The mock integration through which one node sends to the [`Pager`].
struct PagerClient {
    node: usize,
    pager: Arc<Pager>,
}

impl Notifier for PagerClient {
    fn notify<'a>(&'a self, n: &'a Notification) -> NotifyFuture<'a> {
        let names = |resolved: bool| {
            let names = n.alerts.iter().filter(|alert| alert.resolved_at(n.now) == resolved);
            names.map(|alert| alert.name().to_owned()).collect::<Vec<_>>().join(" ")
        };
        let at = self.pager.clock.monotonic().duration_since(self.pager.began).as_secs_f64();
        let line = format!("{at:.0} n{}: {}/{}", self.node, names(false), names(true));

        let behaviour = *self.pager.behaviour.lock().unwrap();
        *self.pager.attempts.lock().unwrap() += 1;

        Box::pin(async move {
            if let Behaviour::TakeAfter(seconds) | Behaviour::RefuseAfter(seconds) = behaviour {
                tokio::time::sleep(secs(seconds)).await;
            }
            if let Behaviour::ConnectAfter(seconds) = behaviour {
                let preparation = Preparation::begin();
                tokio::time::sleep(secs(seconds[self.node])).await;
                preparation.finish().await;
                self.pager.received.lock().unwrap().push(line);
                tokio::time::sleep(secs(0.3)).await;
                return Ok(Receipt::default());
            }

            let failure = match behaviour {
                Behaviour::ClosedFor(node) if node == self.node => Some((Progress::NotSent, true)),
                Behaviour::Refuse | Behaviour::RefuseAfter(_) => Some((Progress::Refused, true)),
                Behaviour::RefuseForGood => Some((Progress::Refused, false)),
                Behaviour::RefuseLogin => Some((Progress::LoginRefused, false)),
                _ => None,
            };
            if let Some((progress, retry)) = failure {
                return Err(NotifyError {
                    message: "503".to_owned(),
                    retry,
                    reason: FailureReason::ServerError,
                    progress,
                    retry_after: None,
                    counts_at_once: false,
                    may_be_content: false,
                    is_template_error: false,
                });
            }

            self.pager.received.lock().unwrap().push(line);
            let started = Arc::clone(&self.pager.remainders);
            let remainder = Remainder::new(move |is_replaced| started.lock().unwrap().push(is_replaced));
            Ok(Receipt {
                receiver_data: None,
                remainder: matches!(behaviour, Behaviour::TakePart).then_some(remainder),
            })
        })
    }
}

fn secs(seconds: f64) -> Duration {
    Duration::from_secs_f64(seconds)
}

struct Node {
    clock: Clock,
    alerts: Arc<Alerts>,
    silences: Arc<Silences>,
    coordinator: Coordinator,
    reader: Reader,
    whole: app::Node,
}

struct World {
    net: SimNet,
    clock: Clock,
    began: Instant,
    pager: Arc<Pager>,
    nodes: Vec<Option<Node>>,
    disks: Vec<MemoryDisk>,
    skews: Vec<i64>,
    names: [&'static str; 3],
    config: &'static str,
    /// Extra command-line flags for the nodes that are started from now on.
    flags: &'static str,
    /// The pod address of each node that runs as a pod. Such a node finds its peers by the DNS name [`SERVICE`].
    pods: [Option<IpAddr>; 3],
}

fn ip(node: usize) -> IpAddr {
    IpAddr::V4(Ipv4Addr::new(10, 0, 0, u8::try_from(node + 1).unwrap()))
}

impl World {
    /// Starts a cluster of three nodes, with a `group_wait` of 10 s, a `group_interval` of 30 s and a group for each
    /// alert name. `skews` has the offset of each node's clock in seconds.
    async fn new(skews: [i64; 3]) -> Self {
        Self::named(["n0", "n1", "n2"], CONFIG, skews).await
    }

    async fn named(names: [&'static str; 3], config: &'static str, skews: [i64; 3]) -> Self {
        let clock = Clock::simulated(Time::from_timestamp(START, 0).unwrap());
        let began = clock.monotonic();
        let pager = Arc::new(Pager {
            began,
            clock: clock.clone(),
            behaviour: Mutex::new(Behaviour::Take),
            received: Mutex::default(),
            attempts: Mutex::default(),
            remainders: Arc::default(),
        });

        let mut world = World {
            net: SimNet::new(7),
            clock,
            began,
            pager,
            nodes: Vec::new(),
            disks: (0..3).map(|_| MemoryDisk::new()).collect(),
            skews: skews.to_vec(),
            names,
            config,
            flags: "",
            pods: [None; 3],
        };

        world.nodes = futures_util::future::join_all((0..3).map(|node| world.boot(node))).await;
        world.pass(10.0).await;
        for node in world.alive() {
            assert!(node.coordinator.is_settled() && node.coordinator.view().unwrap().live().count() == 3);
        }
        world
    }

    async fn boot(&self, index: usize) -> Option<Node> {
        let clock = Clock::simulated(self.clock.now() + chrono::TimeDelta::seconds(self.skews[index]));
        let pager = self.pager.clone();
        let config = self.config;
        let machine = Machine {
            network: self.net.host(self.address(index)),
            notifiers: Arc::new(move |_, _, _| Ok(Arc::new(PagerClient { node: index, pager: pager.clone() }))),
            ..Machine::in_memory(clock, index as u64 + 1, self.disks[index].clone(), move || config.to_owned())
        };

        let peers = (0..3).filter(|other| *other != index).map(|other| format!(" --cluster.peer={}:{PORT}", ip(other)));
        let peers =
            if self.pods[index].is_some() { format!(" --cluster.peer={SERVICE}:{PORT}") } else { peers.collect() };
        let flags = format!(
            "--cluster.peer-name={} --cluster.listen-address={}:{PORT}{peers}{}",
            self.names[index],
            self.address(index),
            self.flags
        );
        let whole = app::Node::open(Options::of_line(&flags).unwrap(), machine, "http://am").unwrap();
        let whole = whole.start().await.unwrap();

        let api = &whole.api;
        Some(Node {
            clock: api.clock.clone(),
            alerts: api.alerts.clone(),
            silences: api.silences.clone(),
            coordinator: whole.opened.coordinator.clone().unwrap(),
            reader: api.decisions.clone(),
            whole,
        })
    }

    fn address(&self, index: usize) -> IpAddr {
        self.pods[index].unwrap_or(ip(index))
    }

    fn alive(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter().flatten()
    }

    fn node(&self, index: usize) -> &Node {
        self.nodes[index].as_ref().unwrap()
    }

    /// Kills the node at `index`, as `kill -9` would.
    async fn kill(&mut self, index: usize) {
        let node = self.nodes[index].take().unwrap();
        node.coordinator.stop();
        self.net.kill(self.address(index));
        node.whole.api.dispatcher.shutdown(Duration::ZERO).await;
        node.whole.opened.close().await;
    }

    async fn restart(&mut self, index: usize) {
        self.nodes[index] = self.boot(index).await;
    }

    /// Stops the node at `index` as SIGTERM would, giving its running attempts `grace` to finish.
    async fn end(&mut self, index: usize, grace: Duration) {
        let node = self.nodes[index].take().unwrap();
        node.whole.api.dispatcher.shutdown(grace).await;
        node.whole.stop().await;
        self.net.kill(self.address(index));
    }

    async fn pass(&self, seconds: f64) {
        tokio::time::sleep(secs(seconds)).await;
    }

    /// Creates a silence of one hour for the alert `name`, on the node at `index`.
    async fn silence(&self, index: usize, name: &str) {
        let draft = Draft {
            id: None,
            matchers: vec![MatcherText {
                op: crate::alert::matcher::MatchOp::Equal,
                name: "alertname".to_owned(),
                value: name.to_owned(),
            }],
            starts_at: None,
            ends_at: Some(self.clock.now() + delta(secs(3600.0))),
            created_by: String::new(),
            comment: String::new(),
            annotations: BTreeMap::default(),
        };
        self.node(index).silences.set(draft, &Default::default()).await.unwrap();
    }

    /// Posts the alert `name` to the nodes at `indexes`. It fires for a minute unless it is posted again.
    fn fire(&self, indexes: &[usize], name: &str) {
        let now = self.clock.now();
        self.post(indexes, name, now, now + delta(secs(60.0)));
    }

    fn resolve(&self, indexes: &[usize], name: &str) {
        let now = self.clock.now();
        self.post(indexes, name, now - delta(secs(20.0)), now);
    }

    fn post(&self, indexes: &[usize], name: &str, starts_at: Time, ends_at: Time) {
        self.post_with_link(indexes, name, starts_at, ends_at, "");
    }

    fn post_with_link(&self, indexes: &[usize], name: &str, starts_at: Time, ends_at: Time, link: &str) {
        let mut labels: Vec<(Cow<'_, str>, Cow<'_, str>)> = vec![("alertname".into(), name.into())];
        sort_pairs(&mut labels);
        let posted = Posted {
            fingerprint: fingerprint_of(labels.iter().map(|(name, value)| (&**name, &**value))),
            labels,
            annotations: vec![],
            generator_url: link.into(),
            starts_at,
            ends_at,
            timeout: false,
            start_given: true,
            zones: Default::default(),
        };

        for index in indexes {
            let Some(node) = &self.nodes[*index] else { continue };
            node.alerts.note_post();
            node.whole.api.intake.accept(std::slice::from_ref(&posted), node.clock.now());
        }
    }

    fn set(&self, behaviour: Behaviour) {
        *self.pager.behaviour.lock().unwrap() = behaviour;
    }

    fn received(&self) -> Vec<String> {
        self.pager.received.lock().unwrap().clone()
    }

    /// The notifications as `firing/resolved`, without time and node.
    fn messages(&self) -> Vec<String> {
        self.received()
            .iter()
            .filter_map(|line| line.split_once(": ").map(|(_, messages)| messages.to_owned()))
            .collect()
    }

    fn elapsed(&self) -> f64 {
        self.clock.monotonic().duration_since(self.began).as_secs_f64()
    }
}
