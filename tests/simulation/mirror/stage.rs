//! One program with its senders, operator and receivers. It takes the steps of a life, and lets time pass.

use std::{sync::Arc, time::Duration};

use carillon::{base::storage::MemoryDisk, cluster::sim::SimNet};

use super::life::{ALERTS, Edition, Fault, Life, NodeState, Setting, Step};
use crate::{
    alertmanager::{Alertmanager, Difference, Differences},
    chance::Rng,
    process::Wall,
    routing::Matcher,
    scenario::{Ms, SECOND},
    twin::{
        self,
        destinations::Destinations,
        hosts::{Around, Confirmed, Program, Station},
        life::{Advertised, DAY, Ends, HOUR, Host, MINUTE, Problem, Resolves, Sender, Starts, Target},
        senders::Posting,
    },
};

/// Steps, and Prometheus's posts, are a multiple of this apart.
pub const BEAT: Ms = 5 * SECOND;
/// The cluster has settled by then. No beat falls on a whole minute, where time intervals begin and end.
pub const FIRST_BEAT: Ms = 22_500;

#[derive(Clone, Copy, PartialEq)]
pub enum Player {
    Carillon,
    /// One Alertmanager that never goes down, and that gets the posts which some node accepts. It forgets all when all disks are lost.
    Steady(Differences),
    /// One Alertmanager that is down or paused whenever all nodes are.
    Restarted(Differences),
}

/// What the sender and the operator know of one alert.
#[derive(Default)]
pub struct Source {
    fires_since: Option<Wall>,
    /// The number of its last firing.
    firing: usize,
    posted_at: Ms,
    /// When its last firing was over.
    over_at: Wall,
    resolution: Option<Posting>,
    silence: Confirmed,
    pub silenced_at: Ms,
}

pub struct Stage<'a> {
    life: &'a Life,
    player: Player,
    pub around: Around,
    stations: Vec<Station>,
    /// The states of the life's nodes, also where a model stands for them. A node that starts is up from the next beat on.
    pub nodes: Vec<NodeState>,
    starting: Vec<usize>,
    /// The posts that wait, for this beat or in the socket of a paused node: station, alert and post.
    backlog: Vec<(usize, usize, Posting)>,
    pub sources: [Source; ALERTS.len()],
    sender_is_back_at: Ms,
    /// The node that the load balancer chose last.
    chosen: usize,
    /// The step that goes on in the middle of the next beat.
    midway: Option<Step>,
    has_rule: bool,
    edition: Edition,
    rng: Rng,
    pub now: Ms,
}

/// The hosts, the file and the alerts, as the twin's stations take them.
fn site(life: &Life, nodes: usize) -> twin::life::Life {
    let host = |address| Host {
        address,
        file: 0,
        serves: Some(0),
        peers: (nodes > 1).then(|| (0..nodes).collect()),
        is_named: true,
        advertises: Advertised::Own,
        starts_at_once: true,
    };
    let problem = |name: &str| Problem {
        name: name.to_owned(),
        team: life.team_of(name).to_owned(),
        severity: "warning".to_owned(),
        instances: 1,
        site: 0,
        sender: if life.has_link() {
            Sender::Prometheus { evaluates: BEAT, resends: BEAT, pending: 0, replicas: 1 }
        } else {
            Sender::Script { repeats: None, starts: Starts::Truly, ends: Ends::Unsaid, resolves: Resolves::Now }
        },
        target: Target::All,
        spans: Vec::new(),
    };
    twin::life::Life {
        seed: 0,
        gc_interval: HOUR / 2,
        files: vec![life.file(true)],
        hosts: (0..nodes).map(host).collect(),
        problems: ALERTS.map(problem).into(),
        events: Vec::new(),
        has_planted_fault: life.has(Setting::PlantedFault),
    }
}

/// How often Prometheus posts, and how far ahead its ends lie.
pub fn rhythm(life: &Life) -> (Ms, Ms) {
    if life.has(Setting::RarePosts) { (4 * BEAT, 14 * BEAT) } else { (BEAT, 4 * BEAT) }
}

impl<'a> Stage<'a> {
    pub fn new(life: &'a Life, player: Player) -> Self {
        let (nodes, program) = match player {
            Player::Carillon => (life.nodes(), Program::Carillon),
            Player::Steady(switches) | Player::Restarted(switches) if life.has(Setting::EndsPassSilences) => {
                (1, Program::Specified(switches.with(Difference::EndsPassSilences)))
            }
            Player::Steady(switches) | Player::Restarted(switches) => (1, Program::Specified(switches)),
        };
        let (site, mut rng) = (Arc::new(site(life, nodes)), Rng::new(life.steps.len() as u64, 41));
        let around =
            Around { destinations: Destinations::new(&site), life: site, program, net: SimNet::new(rng.next()) };
        around.net.set_latency(Duration::from_millis(10), Duration::from_millis(20));
        let start = |index| {
            let mut station = Station::new(&around.life, index);
            // A flush of a cluster lasts longer than that of one node, by the waits for the positions.
            station.peer_timeout = 2 * SECOND;
            station.keeps_decisions = life.has(Setting::Decisions);
            station.silences_send_resolved = life.has(Setting::EndsPassSilences);
            station.start(&around, 0, &mut rng);
            station
        };
        let stations = (0..nodes).map(start).collect();
        let mut stage = Stage {
            life,
            player,
            around,
            stations,
            nodes: vec![NodeState::Up; life.nodes()],
            starting: Vec::new(),
            backlog: Vec::new(),
            sources: Default::default(),
            sender_is_back_at: 0,
            chosen: 0,
            midway: None,
            has_rule: true,
            edition: Edition::First,
            rng,
            now: 0,
        };
        stage.run(FIRST_BEAT);
        stage
    }

    /// Runs `work` on the model, unless that is paused.
    pub fn in_model<T>(&self, work: impl FnOnce(&Alertmanager) -> T) -> Option<T> {
        let process = self.stations[0].process.as_ref()?;
        process.alertmanager().map(|model| process.inside(|| work(model)))
    }

    /// The pages of the last node at this moment. One beat passes.
    pub fn pages<const N: usize>(&mut self, uris: [String; N]) -> [String; N] {
        let process = self.stations.last().and_then(|station| station.process.as_ref()).expect("it runs");
        let answers = uris.map(|uri| {
            let (api, (sender, answer)) =
                (process.carillon().expect("it runs").api.clone(), std::sync::mpsc::channel());
            process.spawn(async move { _ = sender.send(crate::process::page(api, uri).await) });
            answer
        });
        self.wait(BEAT);
        answers.map(|answer| answer.try_recv().expect("an answer"))
    }

    fn run(&mut self, time: Ms) {
        let mut unposted = self.stations_in(NodeState::Up);
        let step = if self.stations.len() > 1 { 20 } else { BEAT / 2 };
        for _ in 0..time / step {
            let later = if self.life.has(Setting::UnevenPosts) { unposted.len().saturating_sub(1) } else { 0 };
            unposted.drain(later..).for_each(|node| self.send_posts(node));
            *self.around.destinations.now.lock() = self.now;
            self.now += step;
            for node in 0..self.stations.len() {
                let Some(process) = self.stations[node].process.as_ref().filter(|process| !process.stopped) else {
                    continue;
                };
                tracing::error_span!("host", node, at = self.now).in_scope(|| process.run_until(self.now));
                if process.has_left() {
                    self.hit(node, Fault::Kill);
                }
            }
        }
    }

    pub fn wait(&mut self, time: Ms) {
        for _ in 0..time / BEAT {
            for alert in 0..ALERTS.len() {
                if self.life.has(Setting::Prometheus) && self.sources[alert].posted_at + rhythm(self.life).0 <= self.now
                {
                    self.post_firing(alert);
                }
            }
            self.run(BEAT / 2);
            let stalled = match self.midway.take() {
                Some(Step::Flap(alert)) => {
                    self.take(Step::Fire(alert));
                    0..0
                }
                Some(_) if self.player == Player::Carillon => 0..self.stations.len(),
                _ => 0..0,
            };
            stalled.clone().for_each(|node| self.hit(node, Fault::Pause));
            self.run(BEAT / 2);
            stalled.for_each(|node| self.hit(node, Fault::Resume));
            self.starting.drain(..).for_each(|node| self.nodes[node] = NodeState::Up);
        }
    }

    /// The stations that stand for the nodes in this state.
    fn stations_in(&self, state: NodeState) -> Vec<usize> {
        let nodes = (0..self.nodes.len()).filter(|node| self.nodes[*node] == state);
        if self.player == Player::Carillon { nodes.collect() } else { nodes.take(1).map(|_| 0).collect() }
    }

    pub fn take(&mut self, step: Step) {
        let (now, up) = (self.now.cast_signed(), self.stations_in(NodeState::Up));
        match step {
            Step::Fire(alert) | Step::FireOld(alert) => {
                let (old, source) = (now - (self.life.group_wait() + BEAT).cast_signed(), &mut self.sources[alert]);
                let is_old = step == Step::FireOld(alert) && old > source.over_at;
                let start = if self.life.has(Setting::FixedStart) {
                    0
                } else if is_old {
                    old
                } else {
                    now
                };
                (source.fires_since, source.firing) = (Some(start), source.firing + 1);
                self.post_firing(alert);
            }
            Step::Resolve(alert) | Step::Flap(alert) => {
                // A sender's clock has moved on when its post arrives.
                let resolution = self.posting(alert, Some(now - 200));
                let source = &mut self.sources[alert];
                (source.resolution, source.fires_since, source.over_at) = (resolution, None, now);
                self.take(Step::RepeatEnd(alert));
                self.midway = Some(step).filter(|step| *step == Step::Flap(alert));
            }
            Step::RepeatEnd(alert) => {
                self.post(alert, self.sources[alert].resolution.filter(|end| self.now - end.at < 15 * MINUTE))
            }
            Step::Expire(alert) => {
                let end = now + rhythm(self.life).1.cast_signed();
                self.post(alert, self.posting(alert, Some(end)).filter(|_| !self.life.has(Setting::FarEnds)));
                (self.sources[alert].fires_since, self.sources[alert].over_at) = (None, end);
            }
            Step::RestartSender(seconds) => {
                self.sender_is_back_at = self.now + seconds * SECOND;
                self.sources.iter_mut().for_each(|source| source.resolution = None);
            }
            Step::Silence(alert) => {
                let (matcher, source) = (Matcher::equal("alertname", ALERTS[alert]), &mut self.sources[alert]);
                source.silenced_at = self.now;
                self.stations[self.rng.pick(&up)].silence(&matcher, (self.now, DAY), &source.silence);
            }
            Step::EndSilence(alert) => {
                let (id, _) = self.sources[alert].silence.lock().take().expect("the silence was accepted");
                let (node, may_be_lost) =
                    (self.rng.pick(&up), self.life.steps.contains(&Step::Node(Fault::StartEmpty, None)));
                assert!(self.stations[node].expire(&id) || may_be_lost, "the silence has not reached node {node}");
            }
            Step::Reload | Step::ReloadRule => {
                self.has_rule ^= step == Step::ReloadRule;
                self.stations
                    .iter()
                    .for_each(|station| station.write_file(&self.edition.of(self.life.file(self.has_rule))));
                up.into_iter().for_each(|node| self.stations[node].reload());
            }
            Step::Edit(edition) => {
                self.edition = edition;
                self.take(Step::Reload);
            }
            Step::Answer(index, status) => self.around.destinations.set_status(index, status),
            Step::Takes(index, pace) => self.around.destinations.set_pace(index, pace),
            Step::Node(Fault::Stall, _) => self.midway = Some(step),
            Step::Node(fault, which) => self.fail(fault, which),
            Step::Flush | Step::Approach | Step::Wait => {}
        }
    }

    fn fail(&mut self, fault: Fault, which: Option<usize>) {
        let nodes = which.map_or(0..self.nodes.len(), |node| node..node + 1);
        match fault.states() {
            (NodeState::Down, _) => self.starting.extend(nodes.clone()),
            (_, state) => self.nodes[nodes.clone()].fill(state),
        }
        match (self.player, which, fault) {
            (Player::Carillon, ..) => nodes.for_each(|node| self.hit(node, fault)),
            (Player::Restarted(_), None, Fault::Stop | Fault::Kill) => _ = self.in_model(Alertmanager::go_down),
            (Player::Restarted(_), None, Fault::Start) => {
                // The model's own clock may have run ahead, while a new process begins exactly now.
                _ = self.in_model(|model| model.come_up(!self.life.has_link(), self.now.cast_signed()))
            }
            (Player::Restarted(_), None, _) | (_, None, Fault::StartEmpty) => self.hit(0, fault),
            _ => {}
        }
    }

    /// The node gets the posts of one moment in one request, as from Prometheus.
    fn send_posts(&mut self, node: usize) {
        let posts: Vec<_> = self.backlog.extract_if(.., |(to, ..)| *to == node).collect();
        for request in posts.chunk_by(|(.., one), (.., next)| next.at == one.at) {
            self.stations[node]
                .post(request.iter().map(|(_, alert, posting)| (&self.around.life.problems[*alert], *posting)));
        }
    }

    fn hit(&mut self, node: usize, fault: Fault) {
        let station = &mut self.stations[node];
        match (fault, &mut station.process) {
            (Fault::Stop, Some(process)) => process.leave(),
            (Fault::Pause, Some(process)) => process.stopped = true,
            // The clock of a process that runs is always a little ahead.
            (Fault::Resume, Some(process)) => process.go_on(self.now + 1),
            (Fault::Kill, Some(_)) => {
                self.around.net.kill(station.address().ip());
                station.disk.lose_power(|| self.rng.chance(50));
                station.process = None;
            }
            (Fault::Start, None) => station.start(&self.around, self.now, &mut self.rng),
            (Fault::StartEmpty, _) => {
                station.disk = MemoryDisk::new();
                station.start(&self.around, self.now, &mut self.rng);
            }
            _ => panic!("{fault:?} cannot happen to node {node} now"),
        }
    }

    /// `None` if the alert does not fire.
    fn posting(&self, alert: usize, ends_at: Option<Wall>) -> Option<Posting> {
        let source = &self.sources[alert];
        let start = source.fires_since?.max(self.sender_is_back_at.cast_signed());
        Some(Posting { at: self.now, firing: source.firing, starts_at: Some(start), ends_at })
    }

    fn post_firing(&mut self, alert: usize) {
        let short = self.life.has(Setting::Prometheus).then(|| rhythm(self.life).1);
        let life = self.life.has(Setting::FarEnds).then_some(DAY).or(short);
        self.sources[alert].posted_at = self.now;
        self.post(alert, self.posting(alert, life.map(|life| (self.now + life).cast_signed())));
    }

    /// A post is lost if no node listens.
    fn post(&mut self, alert: usize, posting: Option<Posting>) {
        let Some(posting) = posting.filter(|_| self.now >= self.sender_is_back_at) else { return };
        let (mut up, mut paused) = (self.stations_in(NodeState::Up), self.stations_in(NodeState::Paused));
        if self.life.has(Setting::LoadBalancer) || self.player != Player::Carillon {
            paused.truncate(usize::from(up.is_empty()));
            if !(up.is_empty() || (self.life.has(Setting::Sticky) && up.contains(&self.chosen))) {
                self.chosen = self.rng.pick(&up);
            }
            up.retain(|node| *node == self.chosen);
        }
        self.backlog
            .extend(up.into_iter().chain(paused).map(|node| (node, alert, Posting { at: self.now, ..posting })));
    }
}
