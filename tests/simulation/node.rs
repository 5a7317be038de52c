//! A node of a scenario. Disk and name survive its processes.

use std::{net::IpAddr, sync::Arc, time::Duration};

use carillon::{
    app::{self, Machine},
    base::{clock::Clock, storage::MemoryDisk},
    cluster::sim::SimNet,
    pipeline::{
        coordination::Coordinator,
        notify::{Notifier, Peer},
    },
};
use chrono::TimeDelta;
use parking_lot::Mutex;

use crate::{
    alertmanager::{self, Alertmanager, Luck, Message, Refusal, Timers},
    chance::Rng,
    process::{Process, address_of, time_of, wall},
    receiver::{Hook, Receiver, Request, Status},
    scenario::{Ms, Scenario, Together},
    without::{Lacking, Without},
};

pub const PEER_TIMEOUT: Duration = Duration::from_secs(15);
/// More than a step of the stories, so that an idle node sleeps through the next.
const CALM_AHEAD_MAX: Ms = 120;

/// The notifier of a node's integrations of one kind.
pub type NotifierOf = Box<dyn Fn(usize, &'static str) -> Arc<dyn Notifier> + Send + Sync>;

/// What all nodes have in common.
pub struct Surrounding {
    pub scenario: Scenario,
    pub receiver: Receiver,
    pub net: SimNet,
    /// Carillon's configuration file.
    pub file: Mutex<String>,
    /// If set, it takes the place of `receiver`, for all integrations.
    pub notifier: Option<NotifierOf>,
    /// No node or link will fail, so the nodes need not spend their idle time probing each other.
    pub is_calm: bool,
}

impl Surrounding {
    pub fn new(scenario: &Scenario, receiver: &Receiver, net: &SimNet) -> Self {
        let file = Mutex::new(scenario.configuration());
        Surrounding {
            scenario: scenario.clone(),
            receiver: receiver.clone(),
            net: net.clone(),
            file,
            notifier: None,
            is_calm: false,
        }
    }
}

pub struct Node {
    pub index: usize,
    pub ip: IpAddr,
    pub name: String,
    generated_name: Option<String>,
    disk: MemoryDisk,
    skew: TimeDelta,
    pub lives: u64,
    pub life: Option<Process>,
    /// Which program the next start runs.
    pub starts_alertmanager: bool,
}

impl Node {
    pub fn new(index: usize, skew: i64) -> Self {
        Node {
            index,
            ip: address_of(index).ip(),
            name: format!("n{index}"),
            generated_name: None,
            disk: MemoryDisk::new(),
            skew: TimeDelta::milliseconds(skew),
            lives: 0,
            life: None,
            starts_alertmanager: false,
        }
    }

    pub fn start(&mut self, around: &Arc<Surrounding>, now: Ms) {
        self.lives += 1;
        let mut process = Process::new(now);
        let clock = process.inside(|| Clock::simulated(wall(now) + self.skew));
        if around.scenario.has_random_names() {
            // Alertmanager has a new ULID at each start. Carillon keeps its first one.
            let new = format!("01{now:08}n{}", self.index);
            self.name = if self.starts_alertmanager { new } else { self.generated_name.get_or_insert(new).clone() };
        }
        if self.starts_alertmanager {
            process.run_alertmanager(self.alertmanager_setup(around, clock), alertmanager::Differences::NONE);
        } else {
            let mut flags = self.flags(&around.scenario);
            if around.is_calm {
                flags += " --cluster.probe-interval=20s";
                process.ahead_max = CALM_AHEAD_MAX;
            }
            process.run_carillon(&flags, self.machine(around, clock, &process, now));
        }
        self.life = Some(process);
    }

    fn peers(&self, scenario: &Scenario) -> impl Iterator<Item = std::net::SocketAddr> {
        (0..scenario.nodes).filter(|other| *other != self.index).map(address_of)
    }

    fn flags(&self, scenario: &Scenario) -> String {
        let listen =
            if scenario.together == Together::Not { String::new() } else { address_of(self.index).to_string() };
        let peers: String = self.peers(scenario).map(|peer| format!(" --cluster.peer={peer}")).collect();
        format!(
            "--cluster.listen-address={listen} --cluster.peer-name={} --cluster.peer-timeout={}ms \
             --alerts.gc-interval={}ms{peers}",
            self.name,
            scenario.peer_timeout(),
            scenario.gc_interval
        )
    }

    fn machine(&self, around: &Arc<Surrounding>, clock: Clock, process: &Process, born: Ms) -> Machine {
        let (node, life, base, together) = (self.index, self.lives, process.base, around.scenario.together);
        let seed = around.scenario.seed.wrapping_mul(31).wrapping_add(life * 8 + node as u64);
        let (outside, files) = (Arc::clone(around), Arc::clone(around));
        Machine {
            corrects_clock: together != Together::Without(Without::Correction),
            network: around.net.host(self.ip),
            notifiers: Arc::new(move |_, config, context| {
                let (receiver, clock) = (outside.receiver.clone(), context.clock.clone());
                let hook = Hook { receiver, node, life, integration: config.index, clock, base, born };
                Ok(match &outside.notifier {
                    Some(notifier) => notifier(node, config.kind),
                    None => Arc::new(hook),
                })
            }),
            peer: Arc::new(move |coordinator| coordinator.map_or_else(Peer::alone, |found| peer(found, together))),
            ..Machine::in_memory(clock, seed, self.disk.clone(), move || files.file.lock().clone())
        }
    }

    fn alertmanager_setup(&self, around: &Arc<Surrounding>, clock: Clock) -> alertmanager::Setup {
        let (scenario, receiver, node, life) = (&around.scenario, around.receiver.clone(), self.index, self.lives);
        let send = move |message: Message| {
            let status = |(alert, firing): &(alertmanager::Alert, bool)| Status {
                alert: alert.labels["number"].parse().expect("a number"),
                period: alert.note.try_into().expect("few"),
                firing: *firing,
            };
            let request = Request {
                node,
                life,
                integration: message.index,
                reason: message.reason,
                statuses: message.alerts.iter().map(status).collect(),
                sent: receiver.state().now,
                decided: time_of(message.flushed_at),
                taken: None,
                ended: None,
            };
            let receiver = receiver.clone();
            Box::pin(
                async move { receiver.send(request).await.map(drop).map_err(|error| Refusal { retry: error.retry }) },
            ) as _
        };
        let address = address_of(node);
        alertmanager::Setup {
            config: Arc::new(scenario.routing()),
            cluster: Some(alertmanager::Cluster {
                name: self.name.clone(),
                address,
                advertised: address,
                peers: self.peers(scenario).collect(),
                peer_timeout: scenario.peer_timeout(),
                network: around.net.host(self.ip),
            }),
            timers: Timers::default(),
            luck: Luck::Usual,
            rng: Rng::new(scenario.seed, 100 + 8 * life + node as u64),
            clock,
            disk: self.disk.clone(),
            send: Arc::new(send),
        }
    }

    /// `kill -9`, and what was not synced may be lost.
    pub fn kill(&mut self, rng: &mut Rng) {
        self.disk.lose_power(|| rng.chance(50));
        self.life = None;
    }

    pub fn is_running(&self) -> bool {
        self.life.as_ref().is_some_and(|life| !life.stopped)
    }

    /// Carillon, if it takes requests now.
    pub fn program(&self) -> Option<Arc<app::Node>> {
        let life = self.life.as_ref()?;
        assert_eq!(life.start_error(), None);
        life.carillon()
    }

    /// The Alertmanager, if one takes requests now.
    pub fn alertmanager(&self) -> Option<&Arc<Alertmanager>> {
        self.life.as_ref()?.alertmanager()
    }

    /// Begins a clean stop.
    pub fn leave(&mut self) {
        self.life.iter_mut().for_each(Process::leave);
    }

    /// A clean stop that has ended: the process is gone.
    pub fn has_left(&self) -> bool {
        self.life.as_ref().is_some_and(Process::has_left)
    }
}

fn peer(coordinator: &Coordinator, together: Together) -> Peer {
    match together {
        Together::Without(rule) => Peer::among(Arc::new(Lacking::new(coordinator, rule, PEER_TIMEOUT))),
        Together::Cluster | Together::Alertmanagers | Together::Not => coordinator.peer(),
    }
}
