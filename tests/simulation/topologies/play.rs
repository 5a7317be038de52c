//! Plays a life, prints its course, and shows the judge what the nodes see.

use std::{collections::VecDeque, net::IpAddr, time::Duration};

use carillon::{base::storage::MemoryDisk, cluster::sim::SimNet};

use super::{
    judge::{Judge, loud_alert, silenced_alert},
    life::{Act, End, Life, Stranger},
    site::{Host, Inbox, update_dns},
};
use crate::{
    chance::Rng,
    process::{Process, address_of},
    scenario::Ms,
};

const STEP: Ms = 10;
/// How often the judge looks at the nodes.
const LOOK: Ms = 200;
const LATENCY: (Duration, Duration) = (Duration::from_millis(10), Duration::from_millis(20));

struct Play<'a> {
    life: &'a Life,
    now: Ms,
    rng: Rng,
    net: SimNet,
    inbox: Inbox,
    hosts: Vec<Host>,
    /// When each node last ended, and the address that it had. `None` before its first end.
    ended: Vec<Option<(Ms, IpAddr)>>,
    stranger: Option<Host>,
    /// The first node of the second side of a partition, or 0.
    border: usize,
    addresses_used: usize,
    judge: Judge,
}

pub fn play(life: &Life) -> Judge {
    let nodes = life.setup.nodes;
    let mut play = Play {
        life,
        now: 0,
        rng: Rng::new(life.seed, 2),
        net: SimNet::new(life.seed),
        inbox: Inbox::default(),
        hosts: (0..nodes).map(|node| Host::member(&life.setup, node)).collect(),
        ended: vec![None; nodes],
        stranger: None,
        border: 0,
        addresses_used: nodes,
        judge: Judge::new(life.setup.clone()),
    };
    play.net.set_latency(LATENCY.0, LATENCY.1);
    play.net.set_back_off(life.setup.backs_off);
    update_dns(&play.net, &play.hosts);

    let mut acts = VecDeque::from(life.acts.clone());
    while play.now < life.end {
        while let Some((_, act)) = acts.pop_front_if(|(at, act)| *at <= play.now && !play.has_to_wait(*act)) {
            play.act(act);
        }
        play.step();
    }

    play.judge.check_messages(&play.inbox.0.lock(), play.now);
    play.judge
}

impl Play<'_> {
    /// Whether `act` needs the place of a node that has not finished its clean stop.
    fn has_to_wait(&self, act: Act) -> bool {
        let (Act::Start { node, .. } | Act::Intrude(node, _)) = act else { return false };
        self.hosts[node].process.as_ref().is_some_and(|process| !process.listens() && process.has_started())
    }

    fn step(&mut self) {
        self.now += STEP;
        for (node, host) in self.hosts.iter().chain(&self.stranger).enumerate() {
            if let Some(process) = host.process.as_ref().filter(|process| !process.stopped) {
                let _span = tracing::error_span!("node", node, at = self.now).entered();
                process.run_until(self.now);
            }
        }

        for node in 0..self.hosts.len() {
            if self.hosts[node].process.as_ref().is_some_and(Process::has_left) {
                self.on_ended(node);
            }
            self.unlist_if_due(node);
        }

        if self.now.is_multiple_of(LOOK) {
            self.judge.look(&self.hosts, self.border, self.stranger.as_ref(), self.now);
        }
    }

    fn act(&mut self, act: Act) {
        if !matches!(act, Act::Post(_)) {
            println!("{:8}.{:03} {act:?}", self.now / 1000, self.now % 1000);
        }
        self.judge.on_change(self.now);

        match act {
            Act::Start { node, is_empty, moves } => self.start(node, is_empty, moves),
            Act::End(node, end) => self.end(node, end),
            Act::Freeze(node) => self.hosts[node].process.as_mut().expect("it runs").stopped = true,
            Act::Thaw(node) => self.hosts[node].process.as_mut().expect("it is frozen").go_on(self.now),
            Act::Cut { border, is_one_way } => self.cut(border, is_one_way),
            Act::Heal => {
                self.border = 0;
                self.net.heal();
            }
            Act::Intrude(node, kind) => self.intrude(node, kind),
            Act::Prepare(probe) => {
                self.hosts[probe.witness].silence(&silenced_alert(probe));
                self.hosts[probe.witness].post(&loud_alert(probe));
                self.judge.on_probe(probe);
            }
            Act::Post(probe) if self.judge.may_stay_apart(probe.subject, probe.witness) => {}
            Act::Post(probe) => {
                for node in [probe.subject, probe.witness] {
                    self.hosts[node].post(&silenced_alert(probe));
                    self.hosts[node].post(&loud_alert(probe));
                }
            }
        }
    }

    fn start(&mut self, node: usize, is_empty: bool, moves: bool) {
        // A partition is a cut between addresses.
        let moves = moves && self.border == 0;
        let host = &mut self.hosts[node];
        if is_empty {
            host.disk = MemoryDisk::new();
        }
        if moves {
            host.ip = address_of(self.addresses_used).ip();
            self.addresses_used += 1;
        }

        host.is_listed = true;
        host.start(&self.net, &self.inbox, self.rng.next(), self.now);
        update_dns(&self.net, &self.hosts);

        let away_since = self.ended[node].filter(|_| !is_empty && !moves).map(|(at, _)| at);
        self.judge.on_start(node, away_since, self.now);
    }

    fn end(&mut self, node: usize, end: End) {
        let host = &mut self.hosts[node];
        if end == End::Stop {
            return host.process.as_mut().expect("it runs").leave();
        }

        if end == End::PowerOff {
            self.net.unplug(host.ip);
        }
        host.disk.lose_power(|| end == End::Kill || self.rng.chance(50));
        self.on_ended(node);
    }

    fn on_ended(&mut self, node: usize) {
        let host = &mut self.hosts[node];
        self.net.kill(host.ip);
        host.process = None;
        self.ended[node] = Some((self.now, host.ip));
    }

    fn unlist_if_due(&mut self, node: usize) {
        let host = &mut self.hosts[node];
        let is_due = self.ended[node].zip(self.life.setup.lag()).is_some_and(|((at, _), lag)| at + lag <= self.now);
        if is_due && host.is_listed && host.process.is_none() {
            host.is_listed = false;
            update_dns(&self.net, &self.hosts);
        }
    }

    fn cut(&mut self, border: usize, is_one_way: bool) {
        self.border = border;
        let (near, far) = self.hosts.split_at(border);
        for (from, to) in near.iter().flat_map(|from| far.iter().map(move |to| (from.ip, to.ip))) {
            if is_one_way { self.net.cut_one_way(from, to) } else { self.net.cut(from, to) }
        }
    }

    fn intrude(&mut self, node: usize, kind: Stranger) {
        let (_, ip) = self.ended[node].expect("the node has ended");
        let mut stranger = Host::stranger(kind, node, ip);
        stranger.start(&self.net, &Inbox::default(), self.rng.next(), self.now);
        self.stranger = Some(stranger);

        let is_in_dns = self.hosts[node].is_listed && self.hosts[node].ip == ip;
        self.judge.on_stranger(node, kind, is_in_dns);
    }
}
