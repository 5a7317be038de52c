//! Plays a life (generated test case) on one program, in virtual time.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use carillon::{base::storage::MemoryDisk, cluster::sim::SimNet};
use chrono::TimeDelta;

use super::{
    destinations::{Delivery, Destinations},
    hosts::{Around, Confirmed, Program, Station},
    life::{DAY, Disk, Life, Sender, Target, What},
    senders::Reports,
};
use crate::{
    alertmanager::Differences,
    chance::Rng,
    scenario::{Ms, SECOND},
};

/// The time step; about the network's latency.
const STEP: Ms = 20;
const LATENCY: (Duration, Duration) = (Duration::from_millis(10), Duration::from_millis(20));
const LAG: (Duration, Duration) = (Duration::from_millis(20), Duration::from_millis(150));
/// How long people, scripts and service managers wait before they try again.
const RETRY: Ms = 2 * SECOND;

#[derive(Clone, Copy)]
enum Act {
    Begin(usize),
    End(usize),
    Backup(usize),
    /// The host has one more, or one less, reason to be down.
    Down {
        host: usize,
        is_kill: bool,
    },
    Up(usize),
    Freeze(usize),
    Thaw(usize),
    /// The problem, and the index of its posting.
    Post(usize, usize),
    /// The same for the steady model, at the moment when a node of another run took it.
    Accept(usize, usize),
}

/// What the people of one run have seen.
pub struct Heard {
    /// In the order of arrival.
    pub deliveries: Vec<Delivery>,
    /// For each silence that was confirmed: its event, and from when to when it held.
    pub silences: Vec<(usize, Ms, Ms)>,
    /// The hosts that refused to start, and why.
    pub refusals: BTreeMap<usize, String>,
    /// When some host first took each post, by problem and index.
    pub accepted: BTreeMap<(usize, usize), Ms>,
}

/// What keeps a host from running, and what waits for it.
#[derive(Default)]
struct Control {
    downs: usize,
    freezes: usize,
    /// The disk that the next start has.
    new_disk: Option<MemoryDisk>,
    has_new_file: bool,
    /// Posts in its socket.
    backlog: Vec<(usize, usize)>,
}

pub struct Run<'a> {
    around: Around,
    reports: &'a [Reports],
    stations: Vec<Station>,
    controls: Vec<Control>,
    acts: BTreeMap<(Ms, usize), Act>,
    acts_made: usize,
    pub now: Ms,
    rng: Rng,
    backups: BTreeMap<usize, MemoryDisk>,
    /// By event: the confirmation, and when it was expired.
    silences: BTreeMap<usize, (Confirmed, Option<Ms>)>,
    refusals: BTreeMap<usize, String>,
    accepted: BTreeMap<(usize, usize), Ms>,
}

impl<'a> Run<'a> {
    /// `luck` seeds all that is left to chance.
    pub fn new(life: &Arc<Life>, reports: &'a [Reports], program: Program, luck: u64) -> Self {
        let rng = Rng::new(life.seed, 30 + luck);
        let net = SimNet::new(rng.clone().next());
        let mut run = Run {
            around: Around { life: Arc::clone(life), program, net, destinations: Destinations::new(life) },
            reports,
            stations: (0..life.hosts.len()).map(|host| Station::new(life, host)).collect(),
            controls: life.hosts.iter().map(|_| Control { downs: 1, ..Control::default() }).collect(),
            acts: BTreeMap::new(),
            acts_made: 0,
            now: 0,
            rng,
            backups: BTreeMap::new(),
            silences: BTreeMap::new(),
            refusals: BTreeMap::new(),
            accepted: BTreeMap::new(),
        };
        for host in (0..life.hosts.len()).filter(|host| life.hosts[*host].starts_at_once) {
            run.at(300 * (host as u64 + 1), Act::Up(host));
        }
        (0..life.events.len()).for_each(|event| run.plan(life, event));
        for (problem, reports) in reports.iter().enumerate() {
            if let Some(first) = reports.postings.first() {
                run.at(first.at, Act::Post(problem, 0));
            }
        }
        run.set_network();
        run
    }

    /// The steady model: for each site one Alertmanager with our switches, which no fault of a machine or a path hits. It gets
    /// the posts that a host of `heard` has taken.
    pub fn steady(life: &Life, reports: &'a [Reports], heard: &Heard) -> Self {
        let first_beside =
            |host: usize| life.hosts.iter().position(|other| other.serves == life.hosts[host].serves).unwrap_or(host);
        let mut calm = life.clone();
        for (index, host) in calm.hosts.iter_mut().enumerate() {
            (host.peers, host.starts_at_once) = (None, host.serves.is_some() && first_beside(index) == index);
        }
        for event in &mut calm.events {
            match &mut event.what {
                What::Reload { host, .. } => *host = first_beside(*host),
                What::Silence { .. } | What::Outage { host: None, .. } => {}
                // Events are known by their place in the list. A slow network does nothing to a single node.
                other => *other = What::Lag,
            }
        }
        let mut run = Run::new(&Arc::new(calm), reports, Program::Specified(Differences::ALL), 0);
        run.acts.retain(|_, act| !matches!(act, Act::Post(..)));
        heard.accepted.iter().for_each(|((problem, posting), at)| run.at(*at, Act::Accept(*problem, *posting)));
        run
    }

    fn at(&mut self, at: Ms, act: Act) {
        self.acts_made += 1;
        self.acts.insert((at, self.acts_made), act);
    }

    fn during(&mut self, (from, to): (Ms, Ms), begin: Act, end: Act) {
        self.at(from, begin);
        self.at(to, end);
    }

    fn plan(&mut self, life: &Life, index: usize) {
        let (span, hosts) = ((life.events[index].at, life.events[index].end()), 0..life.hosts.len());
        self.during(span, Act::Begin(index), Act::End(index));
        let rounds = |first: Ms, every: Ms| (first..span.1).step_by(usize::try_from(every).expect("short"));
        match life.events[index].what {
            What::Restart { host, is_kill, disk } => {
                self.during(span, Act::Down { host, is_kill }, Act::Up(host));
                if let Disk::Restored(made) = disk {
                    self.at(made.min(span.0 - 1), Act::Backup(index));
                }
            }
            What::Remove { host, is_kill } => self.at(span.0, Act::Down { host, is_kill }),
            What::Add { host, .. } => self.at(span.0, Act::Up(host)),
            What::Reboot { is_kill, .. } => {
                hosts.for_each(|host| self.during(span, Act::Down { host, is_kill }, Act::Up(host)))
            }
            What::RestartLoop { host, up } => rounds(span.0, up + RETRY)
                .for_each(|at| self.during((at, at + RETRY), Act::Down { host, is_kill: true }, Act::Up(host))),
            What::Pause { host } => self.during(span, Act::Freeze(host), Act::Thaw(host)),
            What::Starve { stands, runs } => {
                for host in hosts {
                    // Each in a rhythm of its own.
                    let stands = stands + 70 * host as u64;
                    rounds(span.0, stands + runs)
                        .for_each(|at| self.during((at, span.1.min(at + stands)), Act::Freeze(host), Act::Thaw(host)));
                }
            }
            _ => {}
        }
    }

    pub fn until(&mut self, until: Ms) {
        while self.now < until {
            self.now += STEP;
            if self.stations.iter().all(|station| station.process.is_none()) {
                self.now =
                    self.acts.first_key_value().map_or(until, |((at, _), _)| *at).clamp(self.now, until.max(self.now));
            }
            *self.around.destinations.now.lock() = self.now;
            while let Some(entry) = self.acts.first_entry().filter(|entry| entry.key().0 <= self.now) {
                let act = entry.remove();
                self.act(act);
            }
            (0..self.stations.len()).for_each(|host| self.step(host));
        }
    }

    /// Runs the host's process, or starts it, as a service manager would.
    fn step(&mut self, host: usize) {
        let address = self.stations[host].address();
        let Some(process) = &mut self.stations[host].process else {
            let is_taken = |other: &Station| other.process.is_some() && other.address() == address;
            if self.controls[host].downs == 0 && !self.stations.iter().any(is_taken) {
                let station = &mut self.stations[host];
                station.disk = self.controls[host].new_disk.take().unwrap_or_else(|| station.disk.clone());
                station.start(&self.around, self.now, &mut self.rng);
                self.controls[host].has_new_file = false;
            }
            return;
        };
        // A process that is told to stop is not left frozen.
        match (process.stopped, self.controls[host].freezes > 0 && self.controls[host].downs == 0) {
            (_, true) => return process.stopped = true,
            (true, false) => process.go_on(self.now),
            (false, false) => {}
        }
        if self.stations[host].answers() {
            for (problem, posting) in std::mem::take(&mut self.controls[host].backlog) {
                self.accepted.entry((problem, posting)).or_insert(self.now);
                self.stations[host]
                    .post([(&self.around.life.problems[problem], self.reports[problem].postings[posting])]);
            }
            if std::mem::take(&mut self.controls[host].has_new_file) {
                self.stations[host].reload();
            }
        }
        let process = self.stations[host].process.as_ref().expect("it runs");
        let _span = tracing::error_span!("host", host, at = self.now).entered();
        process.run_until(self.now);
        if let Some(error) = process.start_error() {
            self.refusals.insert(host, error.clone());
            self.act(Act::Down { host, is_kill: true });
        } else if process.has_left() {
            self.end_process(host);
        }
    }

    fn end_process(&mut self, host: usize) {
        self.around.net.kill(self.stations[host].address().ip());
        self.stations[host].disk.lose_power(|| self.rng.chance(50));
        self.stations[host].process = None;
        self.controls[host].backlog.clear();
    }

    fn act(&mut self, act: Act) {
        match act {
            Act::Begin(event) => self.begin(event),
            Act::End(event) => self.end(event),
            Act::Backup(event) => {
                if let What::Restart { host, .. } = self.around.life.events[event].what {
                    self.backups.insert(event, self.snapshot_of(host));
                }
            }
            Act::Down { host, is_kill } => {
                self.controls[host].downs += 1;
                match &mut self.stations[host].process {
                    Some(process) if !is_kill && process.has_started() => process.leave(),
                    Some(_) => self.end_process(host),
                    None => {}
                }
            }
            Act::Up(host) => self.controls[host].downs -= 1,
            Act::Freeze(host) => self.controls[host].freezes += 1,
            Act::Thaw(host) => self.controls[host].freezes -= 1,
            Act::Post(problem, posting) => self.post(problem, posting),
            Act::Accept(problem, posting) => {
                let site = Some(self.around.life.problems[problem].site);
                let host =
                    self.stations.iter().position(|station| station.host.serves == site).expect("a host took it");
                self.controls[host].backlog.push((problem, posting));
            }
        }
    }

    fn snapshot_of(&self, host: usize) -> MemoryDisk {
        let disk = self.stations[host].disk.copy();
        disk.lose_power(|| true);
        disk
    }

    fn begin(&mut self, index: usize) {
        let life = Arc::clone(&self.around.life);
        match &life.events[index].what {
            What::Restart { host, disk: Disk::Empty, .. } => self.controls[*host].new_disk = Some(MemoryDisk::new()),
            What::Restart { host, .. } if self.backups.contains_key(&index) => {
                self.controls[*host].new_disk = self.backups.remove(&index)
            }
            What::Add { host, copy_of: Some(other) } => self.controls[*host].new_disk = Some(self.snapshot_of(*other)),
            What::Clock { host, by, .. } => self.move_clock(*host, *by),
            What::Reload { host, file } => {
                self.stations[*host].write_file(&life.files[*file]);
                self.controls[*host].has_new_file = true;
            }
            What::Silence { host, matcher, is_expired_by_hand } if self.now + SECOND < life.events[index].end() => {
                let until = life.events[index].end() + if *is_expired_by_hand { DAY } else { 0 };
                let (confirmed, _) = self.silences.entry(index).or_default();
                if confirmed.lock().is_none() {
                    if let Some(station) = Self::beside(&self.stations, *host).next() {
                        station.silence(matcher, (self.now, until), confirmed);
                    }
                    self.at(self.now + RETRY, Act::Begin(index));
                }
            }
            _ => self.set_network(),
        }
    }

    fn end(&mut self, index: usize) {
        match self.around.life.events[index].what {
            What::Clock { host, by, .. } => self.move_clock(host, -by),
            What::Silence { host, is_expired_by_hand: true, .. } => {
                let Some((confirmed, expired)) = self.silences.get_mut(&index) else { return };
                let Some((id, _)) = confirmed.lock().clone() else { return };
                if Self::beside(&self.stations, host).any(|station| station.expire(&id)) {
                    *expired = Some(self.now);
                } else {
                    self.at(
                        self.now + RETRY.max((self.now - self.around.life.events[index].end()) / 1000),
                        Act::End(index),
                    );
                }
            }
            _ => self.set_network(),
        }
    }

    /// The hosts of this one's site that answer, itself first.
    fn beside(stations: &[Station], host: usize) -> impl Iterator<Item = &Station> {
        let all = stations[host..].iter().chain(&stations[..host]);
        all.filter(move |station| station.answers() && station.host.serves == stations[host].host.serves)
    }

    fn move_clock(&self, host: usize, by: i64) {
        let error = &self.stations[host].clock_error;
        error.set(error.get() + TimeDelta::milliseconds(by));
    }

    fn set_network(&self) {
        let events = self.around.life.events.iter().filter(|event| (event.at..event.end()).contains(&self.now));
        let (net, now): (_, Vec<&What>) = (&self.around.net, events.map(|event| &event.what).collect());
        net.heal();
        for what in &now {
            let What::Cut { host, from, is_one_way } = what else { continue };
            let ip = |host: usize| self.stations[host].address().ip();
            for other in (0..self.stations.len())
                .filter(|other| ip(*other) != ip(*host) && from.is_none_or(|from| from == *other))
            {
                net.cut_one_way(ip(*host), ip(other));
                if !is_one_way {
                    net.cut_one_way(ip(other), ip(*host));
                }
            }
        }
        net.set_loss(if now.contains(&&What::Loss) { 0.2 } else { 0.0 });
        net.block_udp(now.contains(&&What::UdpBlocked));
        let (least, most) = if now.contains(&&What::Lag) { LAG } else { LATENCY };
        net.set_latency(least, most);
    }

    fn post(&mut self, index: usize, number: usize) {
        let (problem, postings) = (&self.around.life.problems[index], &self.reports[index].postings);
        let listens =
            |host: &usize| self.stations[*host].listens() && self.stations[*host].host.serves == Some(problem.site);
        let mut hosts: Vec<usize> = (0..self.stations.len()).filter(listens).collect();
        let next = postings.get(number + 1).map(|next| next.at);
        let tries_again =
            matches!(problem.sender, Sender::Script { .. }) && next.is_none_or(|next| self.now + RETRY < next);
        if hosts.is_empty() && tries_again {
            return self.at(self.now + RETRY, Act::Post(index, number));
        }
        if problem.target == Target::Any && !hosts.is_empty() {
            // By the post's own dice, so that both programs get it at the same host.
            hosts = vec![Rng::new(self.around.life.seed, postings[number].at).pick(&hosts)];
        }
        hosts.truncate(if problem.target == Target::All { hosts.len() } else { 1 });
        hosts.into_iter().for_each(|host| self.controls[host].backlog.push((index, number)));
        if let Some(next) = next {
            self.at(next, Act::Post(index, number + 1));
        }
    }

    pub fn heard(&self) -> Heard {
        let mut deliveries = self.around.destinations.deliveries.lock().clone();
        deliveries.sort_by_key(|delivery| delivery.at);
        let silence = |(index, (confirmed, expired)): (&usize, &(Confirmed, Option<Ms>))| {
            let event = &self.around.life.events[*index];
            let is_by_hand = matches!(event.what, What::Silence { is_expired_by_hand: true, .. });
            let planned = event.end() + if is_by_hand { DAY } else { 0 };
            Some((*index, confirmed.lock().as_ref()?.1, expired.unwrap_or(planned)))
        };
        Heard {
            deliveries,
            silences: self.silences.iter().filter_map(silence).collect(),
            refusals: self.refusals.clone(),
            accepted: self.accepted.clone(),
        }
    }
}
