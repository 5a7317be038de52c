//! One run: the nodes, the network and the receiver, moved together through virtual time in small steps.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use carillon::{
    alert::{Posted, fingerprint_of, matcher::MatchOp, sort_pairs},
    cluster::sim::SimNet,
    state::silence::{Draft, MatcherText},
};

use crate::{
    alertmanager::Post,
    chance::Rng,
    faults::{self, Act},
    judge::{self, Verdict},
    node::{Node, Surrounding},
    on_call::{self, WATCHDOG},
    paths::{MARGIN, Network, Nodes},
    process::{AHEAD_MAX, wall},
    receiver::{Condition, Receiver, Request},
    routing::Matcher,
    scenario::{Fault, Ms, SECOND, Scenario, Together},
    senders::{self, Accepted, Facts, PostedAlert, Silenced, Truth},
};

/// The time step; shorter than the network's latency.
const STEP: Ms = 10;
const LATENCY: (Duration, Duration) = (Duration::from_millis(10), Duration::from_millis(20));
const LAG: (Duration, Duration) = (Duration::from_millis(20), Duration::from_millis(150));
/// The interval of reconnection when UDP is blocked.
const RECONNECT: Ms = 10 * SECOND;
/// What a lost segment of a stream costs, and how many of one message are lost at most, as good as always.
const RETRANSMIT: Ms = 200;
const LOSSES_MAX: Ms = 5;
/// A sender's request timeout.
const SENDER_TIMEOUT: Ms = 10 * SECOND;
/// Kills of a node that is sending, in one run.
const SENDER_KILLS_MAX: usize = 3;
/// The cuts of unplugged nodes are numbered from here, above those of the plan.
const UNPLUGGED: usize = 1_000_000;

pub struct Run {
    around: Arc<Surrounding>,
    truth: Truth,
    receiver: Receiver,
    net: SimNet,
    nodes: Vec<Node>,
    now: Ms,
    rng: Rng,
    acts: BTreeMap<(Ms, u64), Act>,
    acts_made: u64,
    cuts: BTreeMap<usize, Vec<(usize, usize)>>,
    is_lossy: bool,
    is_udp_blocked: bool,
    latency: (Duration, Duration),
    /// Posts that a stopped node has in its socket.
    held: Vec<(Ms, usize, Vec<PostedAlert>)>,
    /// When each node's sender is free again.
    sender_free: Vec<Ms>,
    sender_kills: usize,
    calm: bool,
    pub trace: Vec<(Ms, String)>,
}

/// What came of a run.
pub struct Outcome {
    pub verdict: Verdict,
    pub trace: Vec<(Ms, String)>,
    /// The messages that the receiver took, in their order.
    pub taken: Vec<Request>,
    /// A hash of the run's events.
    pub mark: u64,
}

pub fn run(scenario: &Scenario) -> Outcome {
    play(scenario, Truth::drawn(scenario), faults::plan(scenario))
}

/// A run with these alerts and these faults.
pub fn play(scenario: &Scenario, truth: Truth, plan: Vec<(Ms, Act)>) -> Outcome {
    let receiver = Receiver::new(scenario.seed);
    let net = SimNet::new(scenario.seed);
    let nodes = (0..scenario.nodes).map(|i| Node::new(i, scenario.skew[i])).collect();
    let mut run = Run {
        around: Arc::new(Surrounding::new(scenario, &receiver, &net)),
        truth,
        receiver,
        net,
        nodes,
        now: 0,
        rng: Rng::new(scenario.seed, 5),
        acts: BTreeMap::new(),
        acts_made: 0,
        cuts: BTreeMap::new(),
        is_lossy: false,
        is_udp_blocked: false,
        latency: LATENCY,
        held: Vec::new(),
        sender_free: vec![0; scenario.nodes],
        sender_kills: 0,
        calm: false,
        trace: Vec::new(),
    };
    run.prepare(plan);
    while run.now < scenario.end {
        run.step();
    }
    crate::record::print(&run.receiver.state().requests);
    run.finish()
}

impl Run {
    fn scenario(&self) -> &Scenario {
        &self.around.scenario
    }

    fn note(&mut self, text: String) {
        self.trace.push((self.now, text));
    }

    fn at(&mut self, at: Ms, act: Act) {
        self.acts_made += 1;
        self.acts.insert((at, self.acts_made), act);
    }

    fn prepare(&mut self, plan: Vec<(Ms, Act)>) {
        let scenario = self.scenario().clone();
        for i in 0..scenario.nodes {
            let at = self.rng.between(0, 2 * SECOND);
            self.at(at, Act::Start(i));
            self.nodes[i].starts_alertmanager =
                scenario.together == Together::Alertmanagers || scenario.class.migration && !scenario.is_rollback();
        }
        for (at, act) in plan {
            self.at(at, act);
        }
        let changes = senders::changes(&self.truth.facts());
        let ticks = (0..).map(|i| i * scenario.post_interval).take_while(|at| *at < scenario.end);
        for at in changes.into_iter().chain(ticks) {
            self.at(at, Act::Post);
        }
        self.network_changed();
    }

    fn step(&mut self) {
        self.now += STEP;
        while let Some(entry) = self.acts.first_entry() {
            if entry.key().0 > self.now {
                break;
            }
            let act = entry.remove();
            self.act(act);
        }
        self.receiver.state().advance(self.now);
        for node in &self.nodes {
            if let Some(life) = node.life.as_ref().filter(|life| !life.stopped) {
                let _span = tracing::error_span!("node", name = %node.name, at = self.now).entered();
                life.run_until(self.now);
            }
        }
        let begun = std::mem::take(&mut self.receiver.state().begun);
        for id in begun {
            self.aim_at_sender(id);
        }

        if !self.is_well() {
            self.truth.facts().note_fault(self.now..self.now + STEP);
        }
    }

    fn is_well(&self) -> bool {
        let is_network_well = self.cuts.is_empty() && !self.is_lossy && !self.is_udp_blocked && self.latency == LATENCY;
        is_network_well && self.nodes.iter().all(Node::is_running) && self.receiver.state().conditions.is_empty()
    }

    fn aim_at_sender(&mut self, id: usize) {
        let aims = self.scenario().class.faults.contains(&Fault::KillSender) && !self.calm;
        if !aims || self.now < 10 * SECOND || self.sender_kills >= SENDER_KILLS_MAX || !self.rng.chance(20) {
            return;
        }
        self.sender_kills += 1;
        let (node, sent) = {
            let state = self.receiver.state();
            (state.requests[id].node, state.requests[id].sent)
        };
        let (kill, back) = (self.rng.between(0, 90), self.rng.between(SECOND, 40 * SECOND));
        self.at(sent + kill, Act::Kill(node));
        self.at(sent + kill + back, Act::Start(node));
    }

    fn act(&mut self, act: Act) {
        match act {
            Act::Post | Act::Deliver { .. } | Act::Left(..) => {}
            _ => self.note(format!("{act:?}")),
        }
        match act {
            Act::Start(node) => self.start(node),
            Act::Kill(node) => self.kill(node),
            Act::Stop(node) => self.stop(node),
            Act::GoOn(node) => self.go_on(node),
            Act::Restart(node, after) => {
                if self.nodes[node].is_running() {
                    self.nodes[node].leave();
                    self.at(self.now + STEP, Act::Left(node, after));
                }
            }
            Act::Replace(node) => {
                self.nodes[node].starts_alertmanager ^= self.around.scenario.together != Together::Alertmanagers
            }
            Act::Left(node, after) => self.left(node, after),
            Act::Cut(id, pairs) => {
                self.cuts.insert(id, pairs);
                self.network_changed();
            }
            Act::Mend(id) => {
                self.cuts.remove(&id);
                self.network_changed();
            }
            Act::Unplug(node, lasts) => self.unplug(node, lasts),
            Act::Loss(on) => {
                self.is_lossy = on;
                self.network_changed();
            }
            Act::BlockUdp(on) => {
                self.is_udp_blocked = on;
                self.network_changed();
            }
            Act::Lag(on) => {
                self.latency = if on { LAG } else { LATENCY };
                self.network_changed();
            }
            Act::Reload(node) => {
                if let Some((life, _)) = self.nodes[node].life.as_ref().zip(self.nodes[node].program()) {
                    life.reload_carillon();
                }
            }
            Act::Silence { alert, node, lasts, comment } => self.silence(alert, node, lasts, comment),
            Act::Unsilence(node) => self.unsilence(node),
            Act::Fall(condition) => drop(self.receiver.state().conditions.insert(condition)),
            Act::Recover(condition) => self.receiver.state().recover(condition),
            Act::Calm => self.calm_down(),
            Act::Post => self.post(),
            Act::Deliver { node, posted, again } => self.deliver(node, posted, again),
        }
    }

    // Nodes.

    fn start(&mut self, node: usize) {
        if self.nodes[node].life.is_none() {
            self.nodes[node].start(&self.around, self.now);
            if self.nodes[node].starts_alertmanager {
                self.truth.facts().paths.alertmanagers.insert((node, self.nodes[node].lives));
                self.note(format!("{} is an Alertmanager", self.nodes[node].name));
            }
            self.network_changed();
        }
    }

    fn kill(&mut self, node: usize) {
        if self.nodes[node].life.is_none() {
            return;
        }
        self.net.kill(self.nodes[node].ip);
        self.receiver.state().killing = true;
        self.nodes[node].kill(&mut self.rng);
        self.receiver.state().killing = false;
        self.held.retain(|(_, held, _)| *held != node);
        self.network_changed();
    }

    fn stop(&mut self, node: usize) {
        if self.nodes[node].is_running() {
            if let Some(life) = &mut self.nodes[node].life {
                life.stopped = true;
            }
            self.network_changed();
        }
    }

    fn go_on(&mut self, node: usize) {
        let now = self.now;
        let Some(life) = self.nodes[node].life.as_mut().filter(|life| life.stopped) else { return };
        life.go_on(now);
        self.network_changed();
        let (due, held) = std::mem::take(&mut self.held).into_iter().partition(|(_, of, _)| *of == node);
        self.held = held;
        let mut due: Vec<(Ms, usize, Vec<PostedAlert>)> = due;
        // Each came over a connection of its own, and they are taken up in any order.
        while !due.is_empty() {
            let (_, node, posted) = due.swap_remove(self.rng.below(due.len()));
            self.ingest(node, &posted);
        }
    }

    fn left(&mut self, node: usize, after: Ms) {
        if self.nodes[node].has_left() {
            self.net.kill(self.nodes[node].ip);
            self.nodes[node].life = None;
            self.network_changed();
            self.note(format!("n{node} has left"));
            self.at(self.now + after, Act::Start(node));
        } else if self.nodes[node].life.is_some() {
            self.at(self.now + STEP, Act::Left(node, after));
        }
    }

    // The network.

    fn unplug(&mut self, node: usize, lasts: Ms) {
        let cut = UNPLUGGED + node;
        let peers = (0..self.nodes.len()).filter(|peer| *peer != node);
        self.act(Act::Cut(cut, peers.flat_map(|peer| [(node, peer), (peer, node)]).collect()));
        self.act(Act::Fall(Condition::Offline(node)));

        // A connection goes on with its next retransmission, so the peers may be heard first.
        let retransmission = self.rng.between(0, 2 * SECOND);
        self.at(self.now + lasts, Act::Mend(cut));
        self.at(self.now + lasts + retransmission, Act::Recover(Condition::Offline(node)));
    }

    fn network_changed(&mut self) {
        self.net.heal();
        for (from, to) in self.cuts.values().flatten() {
            self.net.cut_one_way(self.nodes[*from].ip, self.nodes[*to].ip);
        }
        self.net.set_loss(if self.is_lossy { 0.2 } else { 0.0 });
        self.net.block_udp(self.is_udp_blocked);
        self.net.set_latency(self.latency.0, self.latency.1);
        let network = self.network();
        self.truth.facts().paths.change(self.now, network);
    }

    /// The network as it is now, for the judge.
    fn network(&self) -> Network {
        let cut: BTreeSet<(usize, usize)> = self.cuts.values().flatten().copied().collect();
        let bits = |is_in: &dyn Fn(usize) -> bool| {
            (0..self.nodes.len()).filter(|node| is_in(*node)).fold(0, |all: Nodes, node| all | 1 << node)
        };
        let open = |a: usize| bits(&|b| !cut.contains(&(a, b)) && !cut.contains(&(b, a)));
        Network {
            lives: self.nodes.iter().map(|node| node.life.as_ref().map(|_| node.lives)).collect(),
            stopped: bits(&|node| self.nodes[node].life.as_ref().is_some_and(|life| life.stopped)),
            open: (0..self.nodes.len()).map(open).collect(),
            travel: self.travel(),
            is_lossy: self.is_lossy,
            finding: if self.is_udp_blocked { RECONNECT + MARGIN } else { MARGIN },
        }
    }

    /// How long news takes from one node to the next: a datagram, or a connection and a stream. It leaves by the sender's
    /// clock, which may be ahead.
    fn travel(&self) -> Ms {
        let latency = u64::try_from(self.latency.1.as_millis()).unwrap_or(Ms::MAX);
        let trips = if self.is_udp_blocked || self.is_lossy { 3 } else { 1 };
        let losses = if self.is_lossy { LOSSES_MAX * RETRANSMIT } else { 0 };
        trips * (latency + AHEAD_MAX) + losses + 2 * STEP
    }

    fn calm_down(&mut self) {
        self.calm = true;
        self.cuts.clear();
        (self.is_lossy, self.is_udp_blocked, self.latency) = (false, false, LATENCY);
        let conditions: Vec<Condition> = self.receiver.state().conditions.iter().copied().collect();
        for condition in conditions {
            self.receiver.state().recover(condition);
        }
        for node in 0..self.nodes.len() {
            self.go_on(node);
            self.start(node);
        }
        // Cancels pending faults, but not their repairs.
        let is_over = |act: &Act| matches!(act, Act::Post | Act::Deliver { .. } | Act::Left(..) | Act::Start(_));
        self.acts.retain(|_, act| is_over(act));
        self.network_changed();
    }

    // Senders.

    fn post(&mut self) {
        if self.scenario().class.on_call {
            self.post_watchdog();
        }
        let posted = senders::post(&self.truth.facts(), &self.around.scenario, self.now);
        if posted.is_empty() {
            return;
        }
        let nodes = self.nodes.len();
        let jitter: Vec<Ms> = (0..nodes).map(|_| self.rng.between(1, 200)).collect();
        if self.scenario().class.load_balanced {
            let free = self.sender_free.iter().copied().max().unwrap_or(0);
            let at = free.max(self.now + jitter[0]);
            self.sender_free[0] = at;
            let node = self.rng.below(nodes);
            self.at(at, Act::Deliver { node, posted, again: true });
        } else {
            for (node, jitter) in jitter.into_iter().enumerate() {
                let at = self.sender_free[node].max(self.now + jitter);
                self.sender_free[node] = at;
                self.at(at, Act::Deliver { node, posted: posted.clone(), again: false });
            }
        }
    }

    fn deliver(&mut self, node: usize, posted: Vec<PostedAlert>, again: bool) {
        if self.receiver.state().conditions.contains(&Condition::Offline(node)) {
            return;
        }
        if self.nodes[node].program().is_some() || self.nodes[node].alertmanager().is_some() {
            return self.ingest(node, &posted);
        }
        let is_stopped = self.nodes[node].life.as_ref().is_some_and(|life| life.stopped);
        if is_stopped {
            self.held.push((self.now, node, posted));
            if again {
                // The sender waits, and then gives its next post to another.
                self.sender_free[0] = self.now + SENDER_TIMEOUT;
                self.at(self.now + SENDER_TIMEOUT, Act::Post);
            }
        } else if again {
            // The balancer tries another node while the sender waits: its next post comes after this one.
            let listens = |node: &Node| {
                let is_stopped = node.life.as_ref().is_some_and(|life| life.stopped);
                is_stopped || node.program().is_some()
            };
            let alive: Vec<usize> = (0..self.nodes.len()).filter(|node| listens(&self.nodes[*node])).collect();
            match alive.len() {
                0 => self.at(self.now + 200, Act::Deliver { node, posted, again }),
                count => {
                    let other = alive[self.rng.below(count)];
                    self.deliver(other, posted, again);
                }
            }
        }
    }

    fn ingest(&mut self, node: usize, posted: &[PostedAlert]) {
        let Some(life) = &self.nodes[node].life else { return };
        let posts: Vec<Posted<'static>> = posted.iter().map(|posted| to_post(posted, &self.truth.facts())).collect();
        if let Some(program) = self.nodes[node].program() {
            life.inside(|| program.api.alerts.note_post());
            life.inside(|| program.api.intake.accept(&posts, program.api.clock.now()));
        } else if let Some(alertmanager) = self.nodes[node].alertmanager() {
            for (posted, post) in posted.iter().zip(&posts) {
                let labels = post.labels.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect();
                let (starts_at, ends_at) = (Some(posted.starts_at.cast_signed()), Some(posted.ends_at.cast_signed()));
                life.inside(|| {
                    alertmanager.post(&Post {
                        labels: Arc::new(labels),
                        note: posted.firing_number,
                        starts_at,
                        ends_at,
                    })
                });
            }
        } else {
            return;
        }
        let (at, lives) = (self.now, self.nodes[node].lives);
        let mut facts = self.truth.facts();
        let mut news = Vec::new();
        for posted in posted {
            let accepted = Accepted { at, node, life: lives, ends_at: posted.ends_at };
            let firing = &mut facts.alerts[posted.alert].firings[posted.firing_number];
            let list = if posted.is_end { &mut firing.ended } else { &mut firing.accepted };
            if list.is_empty() {
                let what = if posted.is_end { "is over" } else { "fires" };
                news.push(format!("a{}.{} {what} (posted to n{node})", posted.alert, posted.firing_number));
            }
            list.push(accepted);
        }
        drop(facts);
        news.into_iter().for_each(|news| self.note(news));
    }

    fn post_watchdog(&mut self) {
        let mut facts = self.truth.facts();
        if facts.on_call.outages.iter().any(|outage| outage.contains(&self.now)) {
            return;
        }
        let returns = facts.on_call.outages.iter().map(|outage| outage.end);
        let starts_at = returns.filter(|at| *at <= self.now).max().unwrap_or(0);
        let ends_at = self.now + self.scenario().life();
        let post =
            [to_post(&PostedAlert { alert: WATCHDOG, firing_number: 0, starts_at, ends_at, is_end: false }, &facts)];
        for node in &self.nodes {
            if let Some((life, program)) = node.life.as_ref().zip(node.program()) {
                life.inside(|| program.api.intake.accept(&post, program.api.clock.now()));
                facts.on_call.posts.push((self.now, (node.index, node.lives)));
            }
        }
    }

    // Silences.

    fn silence(&mut self, alert: usize, node: usize, lasts: Ms, comment: &str) {
        let node = &self.nodes[node];
        let Some(life) = &node.life else { return };
        let (truth, receiver, now) = (self.truth.clone(), self.receiver.clone(), self.now);
        let until = (now + lasts).min(if comment == "ACK!" { Ms::MAX } else { self.scenario().calm_from });
        let (process, is_ack) = ((node.index, node.lives), comment == "ACK!");
        let created = move |id: String| {
            let acknowledged = receiver.state().now.max(now);
            let requests_before = receiver.state().requests.len();
            let silence = Silenced { id, alert, process, acknowledged, requests_before, until, is_ack, planned: until };
            truth.facts().silences.push(silence);
        };
        if let Some(alertmanager) = node.alertmanager() {
            let (matchers, span) =
                ([Matcher::equal("number", &alert.to_string())], (now.cast_signed(), until.cast_signed()));
            created(life.inside(|| alertmanager.silence(None, &matchers, span)));
        } else if let Some(program) = node.program() {
            let draft = Draft {
                id: None,
                matchers: vec![MatcherText { op: MatchOp::Equal, name: "number".to_owned(), value: alert.to_string() }],
                starts_at: None,
                ends_at: Some(wall(until)),
                created_by: "somebody".to_owned(),
                comment: format!("{comment} {alert}"),
                annotations: BTreeMap::new(),
            };
            life.spawn(async move {
                if let Ok(id) = program.api.silences.set(draft, &Default::default()).await {
                    created(id.to_string());
                }
            });
        } else {
            return;
        }
        self.truth.facts().quiet.push((alert, now, until));
    }

    fn unsilence(&mut self, node: usize) {
        let Some((life, program)) = self.nodes[node].life.as_ref().zip(self.nodes[node].program()) else { return };
        let (truth, now) = (self.truth.clone(), self.now);
        let mut facts = self.truth.facts();
        let Some(silence) = facts.silences.iter_mut().find(|silence| silence.until > now) else { return };
        silence.until = now;
        let id = silence.id.clone();
        facts.on_call.expiries.push((id.clone(), now, false));
        drop(facts);
        life.spawn(async move {
            // It may not be known there.
            if program.api.silences.expire(&id, &Default::default()).await.is_ok() {
                truth.facts().on_call.expiries.push((id, now, true));
            }
        });
    }

    /// What is wrong with the silences that the nodes hold at the end.
    fn check_silences(&self, facts: &mut Facts) -> Vec<String> {
        let mut faults = Vec::new();
        for silence in &facts.silences {
            let lacks = |node: &&Node| {
                node.program().is_some_and(|program| program.api.silences.find(&silence.id).is_none())
                    || node.alertmanager().is_some_and(|alertmanager| !alertmanager.has_silence(&silence.id))
            };
            let lacking: Vec<&Node> = self.nodes.iter().filter(lacks).collect();
            if lacking.len() < self.nodes.len() || !facts.paths.may_lose(silence.process, silence.acknowledged) {
                faults.extend(
                    lacking.iter().map(|node| format!("silence of a{} is not known to {}", silence.alert, node.name)),
                );
            }
        }
        if self.scenario().class.on_call {
            let held: Vec<_> =
                self.nodes.iter().filter_map(Node::program).map(|program| program.api.silences.all()).collect();
            faults.extend(on_call::check_silences(self.scenario(), facts, &held));
        }
        faults
    }

    fn finish(mut self) -> Outcome {
        let mut facts = self.truth.facts();
        let faults = self.check_silences(&mut facts);
        let state = self.receiver.state();
        let mut verdict = judge::judge(&self.around.scenario, &facts, &state.requests);
        verdict.lost += faults.len() as u64;
        faults.into_iter().for_each(|fault| verdict.violation(self.now, fault));
        if self.around.scenario.class.on_call {
            self.trace.extend(
                facts.quiet.iter().map(|(alert, from, to)| (*to, format!("silence of a{alert} from {from} ends"))),
            );
            self.trace
                .extend(facts.on_call.outages.iter().map(|outage| (outage.start, format!("no Watchdog {outage:?}"))));
        }
        let mut trace = self.trace.clone();
        for (id, request) in state.requests.iter().enumerate() {
            trace.extend(judge::lines(id, request));
        }
        trace.sort_by_key(|(at, _)| *at);
        let mark = trace.iter().fold(0u64, |mark, (at, line)| {
            line.bytes().fold(mark ^ at, |mark, byte| (mark ^ u64::from(byte)).wrapping_mul(0x0100_0000_01B3))
        });
        let taken = judge::taken(&state.requests).into_iter().map(|id| state.requests[id].clone()).collect();
        Outcome { verdict, trace, taken, mark }
    }
}

fn to_post(posted: &PostedAlert, facts: &Facts) -> Posted<'static> {
    let (name, group) = match posted.alert {
        WATCHDOG => ("Watchdog".to_owned(), WATCHDOG),
        alert => (format!("a{alert}"), facts.alerts[alert].group),
    };
    let text = |n: usize| Cow::<'static, str>::Owned(n.to_string());
    let mut labels: Vec<(Cow<'static, str>, Cow<'static, str>)> =
        vec![("alertname".into(), name.into()), ("group".into(), text(group)), ("number".into(), text(posted.alert))];
    sort_pairs(&mut labels);
    Posted {
        fingerprint: fingerprint_of(labels.iter().map(|(name, value)| (&**name, &**value))),
        labels,
        annotations: vec![("period".into(), text(posted.firing_number))],
        // Every third alert comes from a script.
        generator_url: if posted.alert % 3 == 2 { "" } else { "http://prometheus/graph" }.into(),
        starts_at: wall(posted.starts_at),
        ends_at: wall(posted.ends_at),
        timeout: false,
        start_given: true,
        zones: Default::default(),
    }
}
