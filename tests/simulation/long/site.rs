//! The machines of a long life (soak test case), and what senders and operators do to them.

use std::{sync::Arc, time::Duration};

use carillon::{base::storage::MemoryDisk, cluster::sim::SimNet};

use super::life::{Life, NODES, Restart, Routes};
use crate::{
    alertmanager::{Differences, Timers},
    chance::Rng,
    process::address_of,
    routing::Matcher,
    scenario::{Ms, SECOND},
    twin::{
        self,
        destinations::Destinations,
        hosts::{Around, Confirmed, Program, Station},
        life::{Advertised, Host, MINUTE, NEVER},
        senders::Posting,
    },
};

const HOST_NAME: &str = "cluster.test";

#[derive(Clone, Copy, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub enum Cast {
    /// The mirror's steady model, with a retention that never ends.
    Specification,
    /// Clustering is on, as by default, and there is no peer. The node never stops.
    Alone,
    Three,
}

impl Cast {
    /// The routes of each station. The model keeps its timers only through a reload that changes no route at all, so
    /// the route that changes has a model of its own.
    fn routes(self) -> &'static [Routes] {
        match self {
            Cast::Specification => &[Routes::Lasting, Routes::OfProject],
            Cast::Alone => &[Routes::All],
            Cast::Three => &[Routes::All; NODES],
        }
    }

    fn flags(self, life: &Life) -> String {
        let peers = match self {
            Cast::Specification | Cast::Alone => String::new(),
            Cast::Three if life.has_dns => format!(" --cluster.peer={HOST_NAME}:9094"),
            Cast::Three => (0..NODES).map(|node| format!(" --cluster.peer={}", address_of(node))).collect(),
        };
        format!("{}{peers}", life.scale.flags())
    }
}

pub struct Site<'a> {
    life: &'a Life,
    cast: Cast,
    pub around: Around,
    pub stations: Vec<Station>,
    project: usize,
    free_address: usize,
    rng: Rng,
    pub now: Ms,
}

/// The hosts, the files and the alerts, as the twin's stations take them.
fn plan(life: &Life, cast: Cast) -> twin::life::Life {
    let host = |index| Host {
        address: index,
        file: index,
        serves: Some(0),
        peers: None,
        is_named: false,
        advertises: Advertised::Own,
        starts_at_once: true,
    };

    twin::life::Life {
        seed: life.seed,
        gc_interval: Timers::default().gc_interval,
        files: cast.routes().iter().map(|routes| life.file(*routes, 0)).collect(),
        hosts: (0..cast.routes().len()).map(host).collect(),
        problems: life.problems.clone(),
        events: Vec::new(),
        has_planted_fault: false,
    }
}

impl<'a> Site<'a> {
    /// The nodes start a minute apart, so that each has its maintenance at other times.
    pub fn started(life: &'a Life, cast: Cast) -> Self {
        let mut rng = Rng::new(life.seed, 62);
        let net = SimNet::new(rng.next());
        net.set_latency(Duration::from_millis(10), Duration::from_millis(20));

        let plan = Arc::new(plan(life, cast));
        let program =
            if cast == Cast::Specification { Program::Specified(Differences::ALL) } else { Program::Carillon };
        let around = Around { destinations: Destinations::new(&plan), life: plan, program, net };
        let mut site = Site { life, cast, around, stations: Vec::new(), project: 0, free_address: NODES, rng, now: 0 };

        for node in 0..cast.routes().len() {
            let mut station = Station::new(&site.around.life, node);
            station.command_line = Some(cast.flags(life));
            station.model_timers = Timers { retention: NEVER, maintenance_interval: NEVER, ..Timers::default() };
            site.stations.push(station);

            site.start(node);
            site.run_until(site.now + MINUTE);
        }
        site
    }

    pub fn run_until(&mut self, until: Ms) {
        let step = if self.cast == Cast::Three { 50 } else { SECOND };

        while self.now < until {
            *self.around.destinations.now.lock() = self.now;
            self.now += step;

            for node in 0..self.stations.len() {
                let Some(process) = &self.stations[node].process else { continue };
                tracing::error_span!("host", node, at = self.now).in_scope(|| process.run_until(self.now));
                if process.has_left() {
                    self.kill(node);
                }
            }
        }
    }

    pub fn post(&self, posts: &[(usize, Posting)]) {
        for station in &self.stations {
            assert_eq!(station.process.as_ref().and_then(|process| process.start_error()), None);
            station.post(posts.iter().map(|(problem, posting)| (&self.life.problems[*problem], *posting)));
        }
    }

    pub fn silence(&mut self, problem: usize, until: Ms) {
        let matcher = Matcher::equal("alertname", &self.life.problems[problem].name);
        let asked = match self.cast {
            Cast::Specification | Cast::Alone => &self.stations[..],
            Cast::Three => std::slice::from_ref(&self.stations[self.rng.below(NODES)]),
        };

        for station in asked {
            station.silence(&matcher, (self.now, until), &Confirmed::default());
        }
    }

    pub fn reload(&mut self) {
        self.project += 1;
        for (station, routes) in self.stations.iter().zip(self.cast.routes()) {
            station.write_file(&self.life.file(*routes, self.project));
            station.reload();
        }
    }

    pub fn take_down(&mut self, restart: Restart) {
        if restart.is_kill {
            self.kill(restart.node);
        } else {
            self.stations[restart.node].process.as_mut().expect("it runs").leave();
        }
    }

    pub fn bring_up(&mut self, restart: Restart) {
        let station = &mut self.stations[restart.node];
        assert!(station.process.is_none(), "node {} has not stopped at {} ms", restart.node, self.now);

        // The name goes with the disk.
        if restart.is_replaced {
            station.disk = MemoryDisk::new();
        }
        if restart.is_replaced && self.life.has_dns {
            station.host.address = self.free_address;
            self.free_address += 1;
        }

        self.start(restart.node);
    }

    fn start(&mut self, node: usize) {
        let addresses: Vec<_> = self.stations.iter().map(|station| station.address().ip()).collect();
        self.around.net.set_name(HOST_NAME, &addresses);
        self.stations[node].start(&self.around, self.now, &mut self.rng);
    }

    fn kill(&mut self, node: usize) {
        let station = &mut self.stations[node];
        self.around.net.kill(station.address().ip());
        station.disk.lose_power(|| self.rng.chance(50));
        station.process = None;
    }
}
