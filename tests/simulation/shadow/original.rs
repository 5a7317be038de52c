//! Plays a life (generated test case) on one or several models of Alertmanager. A shadow does not change it, so it is
//! played first, and recorded.

use std::{collections::BTreeMap, sync::Arc};

use carillon::{
    app::shadow::source::State,
    base::{clock::Clock, storage::MemoryDisk},
    cluster::sim::SimNet,
};
use futures_util::future::{BoxFuture, join_all};
use parking_lot::Mutex;
use tokio::{runtime::Runtime, time::sleep};

use super::life::{Incident, Kind, Life, MINUTE, PEER_TIMEOUT, TICK};
use crate::{
    alertmanager::{Alertmanager, Cluster, Luck, Message, Post, Refusal, Setup, Timers},
    chance::Rng,
    process::{address_of, wall, wall_of},
    receiver::duration,
    routing::Config,
    scenario::{Ms, SECOND},
};

const POST_INTERVAL: Ms = 20 * SECOND;

/// One alert in one message.
#[derive(Clone, Debug)]
pub struct Mention {
    pub at: Ms,
    /// The place in [`Life::firings`].
    pub firing: usize,
    pub fires: bool,
    pub group: Arc<str>,
    pub receiver: String,
    pub index: usize,
}

pub type Mentions = Arc<Mutex<Vec<Mention>>>;

/// What a reader gets at one tick.
pub enum Answer {
    State(State),
    Refused,
    Hangs,
}

/// The virtual time of one process. Dropping it is `kill -9`.
pub struct Host {
    pub runtime: Runtime,
    pub clock: Clock,
}

pub fn now(clock: &Clock) -> Ms {
    wall_of(clock.now()).cast_unsigned()
}

impl Host {
    pub fn new(at: Ms) -> Self {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
        let clock = runtime.block_on(async { Clock::simulated(wall(at)) });
        Host { runtime, clock }
    }

    pub fn run_until(&self, at: Ms) {
        self.runtime.block_on(async { sleep(duration(at.saturating_sub(now(&self.clock)))).await });
    }

    pub fn stall_until(&self, at: Ms) {
        self.runtime.block_on(async { tokio::time::advance(duration(at.saturating_sub(now(&self.clock)))).await });
    }
}

enum Step<'a> {
    Return,
    Post(Post),
    Silence(usize),
    EndSilence(usize),
    Incident(&'a Incident),
    Look,
}

/// The posts of a Prometheus, which repeats an end until the alert fires again.
fn posts(life: &Life) -> Vec<(Ms, Step<'_>)> {
    let mut steps = Vec::new();
    for (note, firing) in life.firings.iter().enumerate() {
        let post = |ends_at: Ms| {
            let starts_at = Some(firing.span.start.cast_signed());
            Step::Post(Post {
                labels: Arc::clone(&firing.labels),
                note,
                starts_at,
                ends_at: Some(ends_at.cast_signed()),
            })
        };
        steps.extend(firing.span.clone().step_by(POST_INTERVAL as usize).map(|at| (at, post(at + 4 * POST_INTERVAL))));

        let next = life.firings[note + 1..].iter().find(|next| next.labels == firing.labels);
        let over = firing.span.end..next.map_or(life.length, |next| next.span.start);
        steps.extend(over.step_by(POST_INTERVAL as usize).take(3).map(|at| (at, post(firing.span.end))));
    }
    steps
}

fn steps(life: &Life) -> Vec<(Ms, Step<'_>)> {
    let mut steps = Vec::new();
    for incident in &life.alertmanager {
        steps.extend([(incident.span.start, Step::Incident(incident)), (incident.span.end, Step::Return)]);
    }
    for (position, silence) in life.silences.iter().enumerate() {
        steps.push((silence.span.start.saturating_sub(SECOND), Step::Silence(position)));
        if silence.is_ended {
            steps.push((silence.span.end - SECOND, Step::EndSilence(position)));
        }
    }
    steps.extend(posts(life));
    steps.extend((0..=life.length).step_by(TICK as usize).map(|at| (at, Step::Look)));

    steps.retain(|(at, _)| *at <= life.length);
    steps.sort_by_key(|(at, _)| *at);
    steps
}

struct Original<'a> {
    life: &'a Life,
    config: Arc<Config>,
    text: Arc<str>,
    disks: Vec<MemoryDisk>,
    mentions: Mentions,
    silence_ids: BTreeMap<usize, String>,
    started_at: Ms,
    outage: Option<&'a Kind>,
    answers: Vec<Answer>,
}

/// Returns the answer of each tick, and what the receivers got.
pub fn play(life: &Life) -> (Vec<Answer>, Vec<Mention>) {
    let mut original = Original {
        life,
        config: Arc::new(life.config.clone()),
        text: life.config.text().into(),
        disks: (0..=life.peers.len()).map(|_| MemoryDisk::new()).collect(),
        mentions: Mentions::default(),
        silence_ids: BTreeMap::new(),
        started_at: 0,
        outage: None,
        answers: Vec::new(),
    };
    let (mut host, mut members) = original.start(0);

    for (at, step) in steps(life) {
        match (step, original.outage) {
            (step, None) => {
                host.run_until(at);
                host.runtime.block_on(original.take(step, &members));
            }
            (Step::Return, Some(kind)) => {
                original.outage = None;
                if *kind == Kind::Stall {
                    host.stall_until(at);
                } else {
                    (host, members) = original.start(at);
                }
            }
            (Step::Look, Some(Kind::Stall)) => original.answers.push(Answer::Hangs),
            (Step::Look, Some(_)) => original.answers.push(Answer::Refused),
            (_, Some(_)) => {}
        }
    }

    let mentions = original.mentions.lock().clone();
    (original.answers, mentions)
}

impl<'a> Original<'a> {
    fn start(&mut self, at: Ms) -> (Host, Vec<Arc<Alertmanager>>) {
        self.started_at = at;
        let host = Host::new(at);
        let net = SimNet::new(self.life.seed);
        let members = (0..self.disks.len()).map(|position| self.start_member(position, &host, &net)).collect();
        (host, members)
    }

    /// `None` for a single Alertmanager.
    fn cluster(&self, position: usize, net: &SimNet) -> Option<Cluster> {
        let address = address_of(position);
        (!self.life.peers.is_empty()).then(|| Cluster {
            name: format!("am-{position}"),
            address,
            advertised: address,
            peers: (0..self.disks.len()).filter(|other| *other != position).map(address_of).collect(),
            peer_timeout: PEER_TIMEOUT,
            network: net.host(address.ip()),
        })
    }

    fn start_member(&self, position: usize, host: &Host, net: &SimNet) -> Arc<Alertmanager> {
        let mut rng = Rng::new(self.life.seed, 100 + self.started_at + position as u64);

        let latency = rng.between(1, 300);
        let clock = host.clock.clone();
        let mentions = Arc::clone(&self.mentions);
        let send = move |message: Message| -> BoxFuture<'static, Result<(), Refusal>> {
            let clock = clock.clone();
            let mentions = Arc::clone(&mentions);
            Box::pin(async move {
                sleep(duration(latency)).await;
                mentions.lock().extend(message.alerts.iter().map(|(alert, fires)| Mention {
                    at: now(&clock),
                    firing: alert.note,
                    fires: *fires,
                    group: Arc::clone(&message.group_key),
                    receiver: message.receiver.clone(),
                    index: message.index,
                }));
                Ok(())
            })
        };

        let mut config = Arc::clone(&self.config);
        if self.life.forgets_sources {
            Arc::make_mut(&mut config).inhibit.clear();
        }
        let luck = match position {
            0 => Luck::Drifting(20),
            _ => Luck::Shifted { lag: self.life.peers[position - 1], percent: 0 },
        };

        let setup = Setup {
            config,
            cluster: self.cluster(position, net),
            timers: Timers { maintenance_interval: 2 * MINUTE, ..Timers::default() },
            luck,
            rng,
            clock: host.clock.clone(),
            disk: self.disks[position].clone(),
            send: Arc::new(send),
        };
        host.runtime.block_on(async { Alertmanager::start(setup) })
    }

    fn look(&self, model: &Alertmanager) -> State {
        let mut state = model.listing(wall(self.started_at), &self.text);
        if self.life.has_acknowledgements {
            state.silences.iter_mut().for_each(|silence| silence.comment.insert_str(0, "ACK! "));
        }
        state
    }

    async fn take(&mut self, step: Step<'a>, members: &[Arc<Alertmanager>]) {
        let model = &members[0];
        match step {
            Step::Return => {}
            Step::Look => self.answers.push(Answer::State(self.look(model))),
            Step::Post(post) => members.iter().for_each(|member| member.post(&post)),
            Step::Silence(position) => {
                let silence = &self.life.silences[position];
                let until = silence.span.end + if silence.is_ended { 60 * MINUTE } else { 0 };
                let id =
                    model.silence(None, std::slice::from_ref(&silence.matcher), (model.now(), until.cast_signed()));
                self.silence_ids.insert(position, id);
            }
            Step::EndSilence(position) => {
                if let Some(id) = self.silence_ids.get(&position).filter(|id| model.has_silence(id)) {
                    model.expire(id);
                }
            }
            Step::Incident(Incident { kind: Kind::Reload(file), .. }) => {
                if let Some(file) = file {
                    self.config = Arc::clone(file);
                    self.text = file.text().into();
                }
                members.iter().for_each(|member| member.reload(Arc::clone(&self.config)));
            }
            Step::Incident(Incident { kind, .. }) => {
                self.outage = Some(kind);
                if *kind == Kind::Stop {
                    join_all(members.iter().cloned().map(Alertmanager::finish)).await;
                }
            }
        }
    }
}
