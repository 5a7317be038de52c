//! One program with its senders, operator and receivers. It takes the steps of a life (generated test case), and lets
//! time pass.

use std::{sync::Arc, time::Duration};

use carillon::{
    base::storage::{MemoryDisk, SmallFiles as _},
    cluster::sim::SimNet,
};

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
    /// One Alertmanager that never goes down, and that gets the posts which some node accepts. It forgets all when all
    /// disks are lost.
    Steady(Differences),
    /// One Alertmanager that is down or paused whenever all nodes are.
    Restarted(Differences),
}

impl Player {
    fn program(self, life: &Life) -> Program {
        let (Player::Steady(mut switches) | Player::Restarted(mut switches)) = self else {
            return Program::Carillon;
        };

        if life.has(Setting::SilencesHoldEnds) {
            switches = switches.without(Difference::EndsPassSilences);
        }
        Program::Specified(switches)
    }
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

/// A post that waits, for this beat or in the socket of a paused node.
struct WaitingPost {
    station: usize,
    alert: usize,
    posting: Posting,
}

pub struct Stage<'a> {
    life: &'a Life,
    player: Player,
    pub around: Around,
    stations: Vec<Station>,
    /// The states of the life's nodes, also where a model stands for them.
    pub nodes: Vec<NodeState>,
    /// These nodes are up from the next beat on.
    starting: Vec<usize>,
    backlog: Vec<WaitingPost>,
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
pub struct Rhythm {
    pub posts_every: Ms,
    pub ends_after: Ms,
}

pub fn rhythm(life: &Life) -> Rhythm {
    if life.has(Setting::RarePosts) {
        Rhythm { posts_every: 4 * BEAT, ends_after: 14 * BEAT }
    } else {
        Rhythm { posts_every: BEAT, ends_after: 4 * BEAT }
    }
}

fn start_station(life: &Life, around: &Around, index: usize, rng: &mut Rng) -> Station {
    let mut station = Station::new(&around.life, index);
    // A flush of a cluster lasts longer than that of one node, by the waits for the positions.
    station.peer_timeout = 2 * SECOND;
    station.keeps_decisions = life.has(Setting::Decisions);
    station.silences_send_resolved = !life.has(Setting::SilencesHoldEnds);

    station.start(around, 0, rng);
    station
}

impl<'a> Stage<'a> {
    pub fn new(life: &'a Life, player: Player) -> Self {
        let nodes = if player == Player::Carillon { life.nodes() } else { 1 };
        let program = player.program(life);
        let site = Arc::new(site(life, nodes));
        let mut rng = Rng::new(life.steps.len() as u64, 41);

        let around =
            Around { destinations: Destinations::new(&site), life: site, program, net: SimNet::new(rng.next()) };
        around.net.set_latency(Duration::from_millis(10), Duration::from_millis(20));
        let stations = (0..nodes).map(|index| start_station(life, &around, index, &mut rng)).collect();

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
            let api = process.carillon().expect("it runs").api.clone();
            let (sender, answer) = std::sync::mpsc::channel();
            process.spawn(async move { _ = sender.send(crate::process::page(api, uri).await) });
            answer
        });

        self.wait(BEAT);
        answers.map(|answer| answer.try_recv().expect("an answer"))
    }

    /// Sends the waiting posts, and lets the processes run in turns.
    fn run(&mut self, time: Ms) {
        let mut unposted = self.stations_in(NodeState::Up);
        let turn = if self.stations.len() > 1 { 20 } else { BEAT / 2 };

        for _ in 0..time / turn {
            let postponed = if self.life.has(Setting::UnevenPosts) { unposted.len().saturating_sub(1) } else { 0 };
            for node in unposted.drain(postponed..) {
                self.send_posts(node);
            }

            *self.around.destinations.now.lock() = self.now;
            self.now += turn;
            for node in 0..self.stations.len() {
                self.run_node(node);
            }
        }
    }

    fn run_node(&mut self, node: usize) {
        let Some(process) = self.stations[node].process.as_ref().filter(|process| !process.stopped) else {
            return;
        };

        tracing::error_span!("host", node, at = self.now).in_scope(|| process.run_until(self.now));
        if process.has_left() {
            self.hit(node, Fault::Kill);
        }
    }

    pub fn wait(&mut self, time: Ms) {
        for _ in 0..time / BEAT {
            self.pass_beat();
        }
    }

    fn pass_beat(&mut self) {
        if self.life.has(Setting::Prometheus) {
            self.repeat_posts();
        }
        self.run(BEAT / 2);

        match self.midway.take() {
            Some(Step::Flap(alert)) => {
                self.take(Step::Fire(alert));
                self.run(BEAT / 2);
            }
            Some(Step::Node(Fault::Stall, _)) if self.player == Player::Carillon => self.stall(BEAT / 2),
            _ => self.run(BEAT / 2),
        }

        for node in self.starting.drain(..) {
            self.nodes[node] = NodeState::Up;
        }
    }

    fn repeat_posts(&mut self) {
        for alert in 0..ALERTS.len() {
            if self.sources[alert].posted_at + rhythm(self.life).posts_every <= self.now {
                self.post_firing(alert);
            }
        }
    }

    fn stall(&mut self, time: Ms) {
        for node in 0..self.stations.len() {
            self.hit(node, Fault::Pause);
        }
        self.run(time);
        for node in 0..self.stations.len() {
            self.hit(node, Fault::Resume);
        }
    }

    /// The stations that stand for the nodes in this state.
    fn stations_in(&self, state: NodeState) -> Vec<usize> {
        let nodes = (0..self.nodes.len()).filter(|node| self.nodes[*node] == state);
        if self.player == Player::Carillon { nodes.collect() } else { nodes.take(1).map(|_| 0).collect() }
    }

    pub fn take(&mut self, step: Step) {
        match step {
            Step::Fire(alert) => self.fire(alert, self.now.cast_signed()),
            Step::FireOld(alert) => self.fire(alert, self.old_start(alert)),
            Step::Resolve(alert) => {
                self.resolve(alert);
                self.midway = None;
            }
            Step::Flap(alert) => {
                self.resolve(alert);
                self.midway = Some(step);
            }
            Step::RepeatEnd(alert) => self.post_resolution(alert),
            Step::Expire(alert) => self.leave_to_expire(alert),
            Step::RestartSender(seconds) => self.restart_sender(seconds * SECOND),
            Step::Silence(alert) => self.silence(alert),
            Step::EndSilence(alert) => self.end_silence(alert),
            Step::Reload => self.reload(),
            Step::ReloadRule => {
                self.has_rule = !self.has_rule;
                self.reload();
            }
            Step::Edit(edition) => {
                self.edition = edition;
                self.reload();
            }
            Step::Answer(index, status) => self.around.destinations.set_status(index, status),
            Step::Takes(index, pace) => self.around.destinations.set_pace(index, pace),
            Step::Node(Fault::Stall, _) => self.midway = Some(step),
            Step::Node(fault, which) => self.fail(fault, which),
            Step::Flush | Step::Approach | Step::Wait => {}
        }
    }

    fn silence(&mut self, alert: usize) {
        let node = self.pick_station();
        let matcher = Matcher::equal("alertname", ALERTS[alert]);

        let source = &mut self.sources[alert];
        source.silenced_at = self.now;
        self.stations[node].silence(&matcher, (self.now, self.now + DAY), &source.silence);
    }

    fn end_silence(&mut self, alert: usize) {
        let (id, _) = self.sources[alert].silence.lock().take().expect("the silence was accepted");
        let node = self.pick_station();
        let was_known = self.stations[node].expire(&id);

        let may_be_lost = self.life.steps.contains(&Step::Node(Fault::StartEmpty, None));
        assert!(was_known || may_be_lost, "the silence has not reached node {node}");
    }

    /// The operator turns to any station that is up.
    fn pick_station(&mut self) -> usize {
        let up = self.stations_in(NodeState::Up);
        self.rng.pick(&up)
    }

    fn reload(&mut self) {
        for station in &self.stations {
            station.write_file(&self.edition.of(self.life.file(self.has_rule)));
        }
        for node in self.stations_in(NodeState::Up) {
            self.stations[node].reload();
        }
    }

    /// A fault of one node, or of all for `None`. A model feels only those of all nodes.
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

    /// Restarts the only node with nothing but the notification log and the silences, as Alertmanager leaves them.
    pub fn restart_without_alerts(&mut self) {
        self.hit(0, Fault::Stop);
        self.wait(2 * BEAT);

        let station = &mut self.stations[0];
        let old = std::mem::replace(&mut station.disk, MemoryDisk::new());
        for file in ["nflog", "silences"] {
            station.disk.set_file(file, old.read(file).expect("it is in memory").expect("a stop writes it"));
        }
        self.hit(0, Fault::Start);
        self.wait(BEAT);
    }

    /// Does to the station's process what the fault says.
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
}

/// The sender.
impl Stage<'_> {
    fn fire(&mut self, alert: usize, start: Wall) {
        let source = &mut self.sources[alert];
        source.fires_since = Some(if self.life.has(Setting::FixedStart) { 0 } else { start });
        source.firing += 1;

        self.post_firing(alert);
    }

    /// A start that is longer ago than `group_wait`, unless that would reach into the last firing.
    fn old_start(&self, alert: usize) -> Wall {
        let now = self.now.cast_signed();
        let old = now - (self.life.group_wait() + BEAT).cast_signed();
        if old > self.sources[alert].over_at { old } else { now }
    }

    fn resolve(&mut self, alert: usize) {
        let now = self.now.cast_signed();
        // A sender's clock has moved on when its post arrives.
        let resolution = self.posting(alert, Some(now - 200));

        let source = &mut self.sources[alert];
        source.resolution = resolution;
        source.fires_since = None;
        source.over_at = now;

        self.post_resolution(alert);
    }

    fn post_resolution(&mut self, alert: usize) {
        let recent = self.sources[alert].resolution.filter(|end| self.now - end.at < 15 * MINUTE);
        self.post(alert, recent);
    }

    fn leave_to_expire(&mut self, alert: usize) {
        let end = (self.now + rhythm(self.life).ends_after).cast_signed();
        if !self.life.has(Setting::FarEnds) {
            self.post(alert, self.posting(alert, Some(end)));
        }

        let source = &mut self.sources[alert];
        source.fires_since = None;
        source.over_at = end;
    }

    fn restart_sender(&mut self, silent_for: Ms) {
        self.sender_is_back_at = self.now + silent_for;
        for source in &mut self.sources {
            source.resolution = None;
        }
    }

    /// `None` if the alert does not fire.
    fn posting(&self, alert: usize, ends_at: Option<Wall>) -> Option<Posting> {
        let source = &self.sources[alert];
        let start = source.fires_since?.max(self.sender_is_back_at.cast_signed());
        Some(Posting { at: self.now, firing: source.firing, starts_at: Some(start), ends_at })
    }

    fn post_firing(&mut self, alert: usize) {
        let ends_after = if self.life.has(Setting::FarEnds) {
            Some(DAY)
        } else if self.life.has(Setting::Prometheus) {
            Some(rhythm(self.life).ends_after)
        } else {
            None
        };
        let ends_at = ends_after.map(|time| (self.now + time).cast_signed());

        self.sources[alert].posted_at = self.now;
        self.post(alert, self.posting(alert, ends_at));
    }

    /// A post is lost if no node listens.
    fn post(&mut self, alert: usize, posting: Option<Posting>) {
        let Some(posting) = posting else { return };
        if self.now < self.sender_is_back_at {
            return;
        }

        let posting = Posting { at: self.now, ..posting };
        for station in self.choose_targets() {
            self.backlog.push(WaitingPost { station, alert, posting });
        }
    }

    /// The stations that get the next post. A load balancer takes a paused one only if none is up.
    fn choose_targets(&mut self) -> Vec<usize> {
        let up = self.stations_in(NodeState::Up);
        let paused = self.stations_in(NodeState::Paused);
        if self.player == Player::Carillon && !self.life.has(Setting::LoadBalancer) {
            return [up, paused].concat();
        }
        if up.is_empty() {
            return paused.into_iter().take(1).collect();
        }

        let sticks = self.life.has(Setting::Sticky) && up.contains(&self.chosen);
        if !sticks {
            self.chosen = self.rng.pick(&up);
        }
        vec![self.chosen]
    }

    /// The node gets the posts of one moment in one request, as from Prometheus.
    fn send_posts(&mut self, node: usize) {
        let posts: Vec<_> = self.backlog.extract_if(.., |post| post.station == node).collect();
        for request in posts.chunk_by(|one, next| one.posting.at == next.posting.at) {
            let alerts = request.iter().map(|post| (&self.around.life.problems[post.alert], post.posting));
            self.stations[node].post(alerts);
        }
    }
}
