//! Plays a life. The model goes first and gives each step a time that is apart from its flushes; Carillon gets the same times.

use std::{sync::Arc, time::Duration};

use carillon::cluster::sim::SimNet;

use super::life::{ALERTS, GROUP_INTERVAL, GROUP_WAIT, Life, QUIET_FROM, Setting, Step};
use crate::{
    alertmanager::Differences,
    chance::Rng,
    process::Wall,
    routing::Matcher,
    scenario::{Ms, SECOND},
    twin::{
        self,
        destinations::{Delivery, Destinations},
        hosts::{Around, Confirmed, Program, Station},
        life::{Advertised, DAY, Ends, HOUR, Host, MINUTE, Problem, Resolves, Sender, Starts, Target},
        senders::Posting,
    },
};

/// Steps, and Prometheus's posts, are a multiple of this apart.
const BEAT: Ms = 5 * SECOND;
/// The cluster has settled by then. No beat falls on a whole minute, where time intervals begin and end.
const FIRST_BEAT: Ms = 22_500;
const POST_LIFE: Ms = 4 * BEAT;
/// Within this time after a flush, each node has had its turn.
pub const TURNS: Ms = 15 * SECOND;
/// Within this time, a failed request is tried again.
pub const RETRIES: Ms = 40 * SECOND;

pub struct Timeline {
    pub steps: Vec<(Ms, Step)>,
    /// When a receiver came back whose requests were being retried.
    pub returns: Vec<Ms>,
    end: Ms,
}

/// What the sender and the operator know of one alert.
#[derive(Default)]
struct Source {
    fires_since: Option<Wall>,
    /// When its last firing was over.
    over_at: Wall,
    /// The start and end in its last resolution.
    resolution: (Wall, Wall),
    silence: Confirmed,
    silenced_at: Ms,
}

struct Stage<'a> {
    life: &'a Life,
    around: Around,
    stations: Vec<Station>,
    sources: [Source; ALERTS.len()],
    has_rule: bool,
    rng: Rng,
    now: Ms,
}

/// The times of the steps, and the messages of the specification.
pub fn lead(life: &Life) -> (Timeline, Vec<Delivery>) {
    let (mut stage, mut steps) = (Stage::new(life, Program::Specified(Differences::ALL)), Vec::new());
    let mut returns = Vec::new();
    // At the end the receiver works again, and two flushes show what was left.
    let ending = [Step::Answer(0, 200), Step::Answer(1, 200), Step::Flush, Step::Flush];
    for step in life.steps.iter().copied().chain(ending) {
        match step {
            Step::Flush => {
                let next = stage.flush_times().into_iter().filter(|at| *at > stage.now).min();
                stage.wait(next.map_or(GROUP_INTERVAL, |next| next - stage.now + TURNS));
            }
            Step::Answer(index, status) if stage.around.destinations.status_of(index) == status => {}
            // Two groups may leave no gap that is long enough. The life ends there.
            _ if !stage.wait_for_gap(step) => break,
            _ => {
                let needs = stage.time_for(step);
                returns.extend((matches!(step, Step::Answer(_, 200)) && needs == RETRIES).then_some(stage.now));
                steps.push((stage.now, step));
                stage.take(step);
                stage.wait(needs);
            }
        }
    }
    stage.wait_for_gap(Step::Flush);
    (Timeline { steps, returns, end: stage.now }, stage.around.destinations.deliveries.lock().clone())
}

/// The messages of another program.
pub fn follow(life: &Life, timeline: &Timeline, program: Program) -> Vec<Delivery> {
    let mut stage = Stage::new(life, program);
    for (at, step) in &timeline.steps {
        stage.wait(at - stage.now);
        stage.take(*step);
    }
    stage.wait(timeline.end - stage.now);
    stage.around.destinations.deliveries.lock().clone()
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
        sender: Sender::Script { repeats: None, starts: Starts::Truly, ends: Ends::Unsaid, resolves: Resolves::Now },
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

impl<'a> Stage<'a> {
    fn new(life: &'a Life, program: Program) -> Self {
        let nodes = if program == Program::Carillon && life.has(Setting::ThreeNodes) { 3 } else { 1 };
        let (site, mut rng) = (Arc::new(site(life, nodes)), Rng::new(life.steps.len() as u64, 41));
        let around =
            Around { destinations: Destinations::new(&site), life: site, program, net: SimNet::new(rng.next()) };
        around.net.set_latency(Duration::from_millis(10), Duration::from_millis(20));
        let start = |index| {
            let mut station = Station::new(&around.life, index);
            // A flush of a cluster lasts longer than that of one node, by the waits for the positions.
            station.peer_timeout = 2 * SECOND;
            station.start(&around, 0, &mut rng);
            station
        };
        let stations = (0..nodes).map(start).collect();
        let mut stage = Stage { life, around, stations, sources: Default::default(), has_rule: true, rng, now: 0 };
        stage.run(FIRST_BEAT);
        stage
    }

    fn run(&mut self, time: Ms) {
        let step = if self.stations.len() > 1 { 20 } else { BEAT / 2 };
        for _ in 0..time / step {
            *self.around.destinations.now.lock() = self.now;
            self.now += step;
            self.stations.iter().flat_map(|station| &station.process).for_each(|process| process.run_until(self.now));
        }
    }

    fn wait(&mut self, time: Ms) {
        for _ in 0..time / BEAT {
            if self.life.has(Setting::Prometheus) {
                (0..ALERTS.len()).for_each(|alert| self.post_firing(alert));
            }
            self.run(BEAT);
        }
    }

    /// The beats of the last and the next flush of the model's groups.
    fn flush_times(&self) -> Vec<Ms> {
        let model = self.stations[0].process.as_ref().and_then(|process| process.alertmanager());
        let beat = |at: Wall| FIRST_BEAT + (at.cast_unsigned() - FIRST_BEAT) / BEAT * BEAT;
        model.expect("the model leads").flush_times().into_iter().map(beat).collect()
    }

    /// How long it takes until everybody has seen the step.
    fn time_for(&self, step: Step) -> Ms {
        let is_retried = (0..2).any(|index| matches!(self.around.destinations.status_of(index), 429 | 503));
        let expires = if matches!(step, Step::Expire(_)) { POST_LIFE } else { 0 };
        expires + if is_retried { RETRIES } else { BEAT }
    }

    fn wait_for_gap(&mut self, step: Step) -> bool {
        for _ in 0..2 * GROUP_INTERVAL / BEAT {
            let is_near = |flush: &Ms| self.now < flush + TURNS && *flush < self.now + self.time_for(step);
            // A silence of exactly `group_interval` is on the edge of getting a reminder.
            let is_on_edge =
                matches!(step, Step::EndSilence(alert) if self.sources[alert].silenced_at + GROUP_INTERVAL == self.now);
            let meets_quiet_hours = self.life.has(Setting::QuietHours) && is_near(&QUIET_FROM);
            if !meets_quiet_hours && !is_on_edge && !self.flush_times().iter().any(is_near) {
                return true;
            }
            self.wait(BEAT);
        }
        false
    }

    fn take(&mut self, step: Step) {
        let (now, anywhere) = (self.now.cast_signed(), self.rng.below(self.stations.len()));
        match step {
            Step::Fire(alert) | Step::FireOld(alert) => {
                let old = now - (GROUP_WAIT + BEAT).cast_signed();
                let is_old = step == Step::FireOld(alert) && old > self.sources[alert].over_at;
                self.sources[alert].fires_since = Some(if is_old { old } else { now });
                self.post_firing(alert);
            }
            Step::Resolve(alert) => {
                let source = &mut self.sources[alert];
                // A sender's clock has moved on when its post arrives.
                source.resolution = (source.fires_since.take().expect("it fires"), now - 200);
                source.over_at = now;
                self.take(Step::RepeatEnd(alert));
            }
            Step::RepeatEnd(alert) => {
                let (start, end) = self.sources[alert].resolution;
                if now - end < 15 * MINUTE.cast_signed() {
                    self.post(alert, start, Some(end));
                }
            }
            Step::Expire(alert) => {
                let start = self.sources[alert].fires_since.take().expect("it fires");
                self.sources[alert].over_at = now + POST_LIFE.cast_signed();
                self.post(alert, start, Some(self.sources[alert].over_at));
            }
            Step::Silence(alert) => {
                let (matcher, source) = (Matcher::equal("alertname", ALERTS[alert]), &mut self.sources[alert]);
                source.silenced_at = self.now;
                self.stations[anywhere].silence(&matcher, (self.now, DAY), &source.silence);
            }
            Step::EndSilence(alert) => {
                let (id, _) = self.sources[alert].silence.lock().take().expect("the silence was accepted");
                assert!(self.stations[anywhere].expire(&id), "the silence has not reached node {anywhere}");
            }
            Step::Reload | Step::ReloadRule => {
                self.has_rule ^= step == Step::ReloadRule;
                for station in &self.stations {
                    station.write_file(&self.life.file(self.has_rule));
                    station.reload();
                }
            }
            Step::Answer(index, status) => self.around.destinations.set_status(index, status),
            Step::Flush => {}
        }
    }

    fn post_firing(&mut self, alert: usize) {
        if let Some(start) = self.sources[alert].fires_since {
            self.post(alert, start, self.life.has(Setting::Prometheus).then(|| (self.now + POST_LIFE).cast_signed()));
        }
    }

    fn post(&mut self, alert: usize, start: Wall, ends_at: Option<Wall>) {
        let one = self.rng.below(self.stations.len());
        let targets = if self.life.has(Setting::LoadBalancer) { &self.stations[one..=one] } else { &self.stations[..] };
        let posting = Posting { at: self.now, firing: 0, starts_at: Some(start), ends_at };
        targets.iter().for_each(|station| station.post(&self.around.life.problems[alert], posting));
    }
}
