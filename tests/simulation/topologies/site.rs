//! The machines of a life: their addresses, disks, flags and processes, and DNS.

use std::{borrow::Cow, collections::BTreeMap, net::IpAddr, sync::Arc};

use carillon::{
    alert::{Posted, fingerprint_of, matcher::MatchOp},
    app::{self, Machine},
    base::{clock::Clock, storage::MemoryDisk},
    cluster::{View, sim::SimNet},
    pipeline::notify::{Notification, Notifier, NotifyFuture, Receipt},
    state::silence::{Draft, MatcherText},
};
use parking_lot::Mutex;

use super::life::{Naming, Peers, Setup, Stranger};
use crate::{
    process::{Process, address_of, wall},
    scenario::{Ms, SECOND},
};

const CONFIGURATION: &str = "
route: {receiver: hook, group_by: [alertname], group_wait: 0s, group_interval: 1h, repeat_interval: 4d}
receivers: [{name: hook, webhook_configs: [{url: 'http://hook/'}]}]
";
const ONE_NAME: &str = "am";
/// Alerts and silences outlast every life.
const LASTING: Ms = 3 * 86_400 * SECOND;

/// The name of the alert in each message so far.
#[derive(Clone, Default)]
pub struct Inbox(pub Arc<Mutex<Vec<String>>>);

impl Notifier for Inbox {
    fn notify<'a>(&'a self, notification: &'a Notification) -> NotifyFuture<'a> {
        let names = notification.alerts.iter().filter_map(|alert| alert.labels.get("alertname"));
        self.0.lock().extend(names.map(str::to_owned));
        Box::pin(async { Ok(Receipt::default()) })
    }
}

pub struct Host {
    pub ip: IpAddr,
    pub disk: MemoryDisk,
    pub process: Option<Process>,
    /// Whether DNS has its address.
    pub is_listed: bool,
    /// Its flags, apart from the address.
    flags: String,
}

impl Host {
    pub fn member(setup: &Setup, node: usize) -> Self {
        let mut flags = format!(
            "--cluster.reconnect-interval={}ms --cluster.reconnect-timeout={}ms",
            setup.reconnect_interval, setup.reconnect_timeout
        );
        flags.extend(peers_of(setup, node).iter().map(|peer| format!(" --cluster.peer={peer}:9094")));
        if setup.has_fixed_names {
            flags += &format!(" --cluster.peer-name={}", host_name(node));
        }

        let is_listed = setup.lag().is_none();
        Host { ip: address_of(node).ip(), disk: MemoryDisk::new(), process: None, is_listed, flags }
    }

    /// Returns a node of another installation, at the address `ip` that `node` had.
    pub fn stranger(kind: Stranger, node: usize, ip: IpAddr) -> Self {
        let flags = match kind {
            Stranger::WithoutPeers => String::new(),
            Stranger::WithPeers => "--cluster.peer=10.9.9.9:9094".to_owned(),
            Stranger::Namesake => format!("--cluster.peer=10.9.9.9:9094 --cluster.peer-name={}", host_name(node)),
        };
        Host { ip, disk: MemoryDisk::new(), process: None, is_listed: false, flags }
    }

    pub fn start(&mut self, net: &SimNet, inbox: &Inbox, seed: u64, now: Ms) {
        let process = Process::new(now);
        let clock = process.inside(|| Clock::simulated(wall(now)));
        let inbox = inbox.clone();
        let machine = Machine {
            network: net.host(self.ip),
            notifiers: Arc::new(move |_, _, _| Ok(Arc::new(inbox.clone()))),
            ..Machine::in_memory(clock, seed, self.disk.clone(), || CONFIGURATION.to_owned())
        };

        let flags = format!("--cluster.listen-address={}:9094 {}", self.ip, self.flags);
        process.run_carillon(flags.trim_end(), machine);
        self.process = Some(process);
    }

    /// Returns the node if it takes requests.
    fn node(&self) -> Option<(&Process, Arc<app::Node>)> {
        let process = self.process.as_ref()?;
        assert_eq!(process.start_error(), None);
        Some((process, process.carillon()?))
    }

    pub fn view(&self) -> Option<Arc<View>> {
        self.node()?.1.opened.coordinator.as_ref()?.view()
    }

    /// Returns the number of state exchanges that its process has begun and completed.
    pub fn exchanges(&self) -> Option<u64> {
        let (process, node) = self.node()?;
        let metrics = String::from_utf8(process.inside(|| node.api.intake.metrics.scrape()).ok()?).ok()?;
        metrics.lines().find_map(|line| line.strip_prefix("alertmanager_cluster_exchanges_total ")?.parse().ok())
    }

    pub fn post(&self, name: &str) {
        let Some((process, node)) = self.node() else { return };
        let post = Posted {
            fingerprint: fingerprint_of([("alertname", name)].into_iter()),
            labels: vec![("alertname".into(), Cow::Owned(name.to_owned()))],
            annotations: Vec::new(),
            generator_url: "http://prometheus/graph".into(),
            starts_at: wall(0),
            ends_at: wall(LASTING),
            timeout: false,
            start_given: true,
            zones: Default::default(),
        };

        process.inside(|| {
            node.api.alerts.note_post();
            node.api.intake.accept(&[post], node.api.clock.now())
        });
    }

    pub fn silence(&self, name: &str) {
        let (process, node) = self.node().expect("a witness runs");
        let draft = Draft {
            id: None,
            matchers: vec![MatcherText { op: MatchOp::Equal, name: "alertname".to_owned(), value: name.to_owned() }],
            starts_at: None,
            ends_at: Some(wall(LASTING)),
            created_by: "somebody".to_owned(),
            comment: "maintenance".to_owned(),
            annotations: BTreeMap::new(),
        };

        process.spawn(async move {
            node.api.silences.set(draft, &Default::default()).await.expect("a valid silence");
        });
    }
}

fn host_name(node: usize) -> String {
    format!("am-{node}")
}

fn peers_of(setup: &Setup, node: usize) -> Vec<String> {
    let is_named = |peer: &usize| match setup.peers {
        Peers::All | Peers::OneName => true,
        Peers::Others => *peer != node,
        Peers::Star => *peer == 0 && node != 0,
        Peers::StarWithItself => *peer == 0,
    };
    let text =
        |peer| if setup.naming == Naming::Addresses { address_of(peer).ip().to_string() } else { host_name(peer) };

    if setup.peers == Peers::OneName {
        return vec![ONE_NAME.to_owned()];
    }
    (0..setup.nodes).filter(is_named).map(text).collect()
}

/// Makes DNS answer with the addresses of those `hosts` that are listed.
pub fn update_dns(net: &SimNet, hosts: &[Host]) {
    let set = |name: &str, hosts: &[Host]| {
        let listed: Vec<IpAddr> = hosts.iter().filter(|host| host.is_listed).map(|host| host.ip).collect();
        if listed.is_empty() { net.remove_name(name) } else { net.set_name(name, &listed) }
    };

    set(ONE_NAME, hosts);
    for node in 0..hosts.len() {
        set(&host_name(node), &hosts[node..=node]);
    }
}
