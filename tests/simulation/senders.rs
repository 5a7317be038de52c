//! The ground truth: when each alert fires, which nodes received its posts, and which silences exist.

use std::{
    ops::Range,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use crate::{
    chance::Rng,
    on_call::OnCall,
    paths::{Paths, Process},
    scenario::{Ms, SECOND, Scenario},
};

/// A node took in a post.
#[derive(Clone, Copy, Debug)]
pub struct Accepted {
    pub at: Ms,
    pub node: usize,
    pub life: u64,
    pub ends_at: Ms,
}

impl Accepted {
    pub fn process(&self) -> Process {
        (self.node, self.life)
    }
}

/// One firing of an alert.
#[derive(Clone, Debug)]
pub struct Firing {
    pub starts: Ms,
    /// `Ms::MAX`: it fires to the end of the run.
    pub ends: Ms,
    /// The sender says so; otherwise it falls silent.
    pub is_explicit: bool,
    pub accepted: Vec<Accepted>,
    /// The accepted posts of its end.
    pub ended: Vec<Accepted>,
}

#[derive(Clone, Debug)]
pub struct AlertLife {
    pub group: usize,
    pub firings: Vec<Firing>,
}

/// A silence that somebody got a 200 for.
#[derive(Clone, Debug)]
pub struct Silenced {
    pub id: String,
    pub alert: usize,
    /// Who acknowledged it.
    pub process: Process,
    pub acknowledged: Ms,
    /// How many requests had begun by then. This orders the events of one time step.
    pub requests_before: usize,
    /// Its end, or the moment at which somebody began to end it.
    pub until: Ms,
    /// Its comment begins with `ACK!`.
    pub is_ack: bool,
    /// The end that it was created with.
    pub planned: Ms,
}

#[derive(Debug, Default)]
pub struct Facts {
    pub alerts: Vec<AlertLife>,
    pub silences: Vec<Silenced>,
    /// Spans in which an alert may have been silenced, acknowledged or not.
    pub quiet: Vec<(usize, Ms, Ms)>,
    /// Spans in which something was wrong with a node, the network or the receiver.
    pub faulty: Vec<Range<Ms>>,
    pub paths: Paths,
    pub on_call: OnCall,
}

#[derive(Clone, Debug, Default)]
pub struct Truth(Arc<Mutex<Facts>>);

impl Truth {
    pub fn facts(&self) -> MutexGuard<'_, Facts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn drawn(scenario: &Scenario) -> Self {
        let rng = &mut Rng::new(scenario.seed, 3);
        let count = scenario.groups * scenario.alerts_per_group;
        let mut alerts: Vec<_> =
            (0..count).map(|i| AlertLife { group: i % scenario.groups, firings: vec![] }).collect();

        if scenario.class.successive {
            (0..scenario.groups).for_each(|group| draw_succession(scenario, group, &mut alerts, rng));
        } else {
            alerts.iter_mut().for_each(|alert| alert.firings = firings(scenario, rng));
        }
        Truth(Arc::new(Mutex::new(Facts { alerts, on_call: OnCall::drawn(scenario), ..Facts::default() })))
    }
}

/// The group's alerts fire in turn, each within a `group_interval` after the end of the one before.
fn draw_succession(scenario: &Scenario, group: usize, alerts: &mut [AlertLife], rng: &mut Rng) {
    let mut starts = rng.between(500, 60 * SECOND);
    for alert in (group..alerts.len()).step_by(scenario.groups).cycle() {
        if starts >= scenario.calm_from {
            return;
        }

        let ends = starts + rng.between(15 * SECOND, 180 * SECOND);
        alerts[alert].firings.push(Firing { starts, ends, is_explicit: true, accepted: vec![], ended: vec![] });
        starts = ends + rng.between(5 * SECOND, scenario.group_interval);
    }
}

fn firings(scenario: &Scenario, rng: &mut Rng) -> Vec<Firing> {
    let mut firings = Vec::new();
    let mut at = rng.between(500, 60 * SECOND);
    while at < scenario.calm_from {
        let lasts =
            if rng.chance(20) { rng.between(SECOND, 15 * SECOND) } else { rng.between(15 * SECOND, 120 * SECOND) };
        let is_explicit = rng.chance(85);
        firings.push(Firing { starts: at, ends: at + lasts, is_explicit, accepted: vec![], ended: vec![] });
        let silent = if is_explicit { 0 } else { scenario.life() + 35 * SECOND };
        at += lasts + silent + rng.between(5 * SECOND, 90 * SECOND);
    }
    if let Some(last) = firings.last_mut()
        && rng.chance(50)
    {
        last.ends = Ms::MAX;
    }
    firings
}

impl Facts {
    pub fn note_fault(&mut self, span: Range<Ms>) {
        match self.faulty.last_mut() {
            Some(last) if last.end == span.start => last.end = span.end,
            _ => self.faulty.push(span),
        }
    }

    /// Returns the firing of `alert` that is active at `at`, with its number.
    pub fn firing_at(&self, alert: usize, at: Ms) -> Option<(usize, &Firing)> {
        self.alerts[alert].firings.iter().enumerate().find(|(_, p)| p.starts <= at && at < p.ends)
    }
}

/// What a sender says of one alert in one post.
#[derive(Clone, Copy, Debug)]
pub struct PostedAlert {
    pub alert: usize,
    pub firing_number: usize,
    pub starts_at: Ms,
    pub ends_at: Ms,
    pub is_end: bool,
}

/// How long an end is repeated.
const REPEATED: Ms = 90 * SECOND;

/// The alerts to post at `now`.
pub fn post(facts: &Facts, scenario: &Scenario, now: Ms) -> Vec<PostedAlert> {
    let mut all = Vec::new();
    for (alert, life) in facts.alerts.iter().enumerate() {
        let newest = life.firings.iter().enumerate().rev().find(|(_, firing)| firing.starts <= now);
        let Some((number, firing)) = newest else { continue };
        let posted =
            |ends_at, is_end| PostedAlert { alert, firing_number: number, starts_at: firing.starts, ends_at, is_end };
        if now < firing.ends {
            all.push(posted(now + scenario.life(), false));
        } else if firing.is_explicit && now < firing.ends + REPEATED {
            all.push(posted(firing.ends, true));
        }
    }
    all
}

/// The times at which an alert starts or ends.
pub fn changes(facts: &Facts) -> Vec<Ms> {
    let of = |p: &Firing| [Some(p.starts), Some(p.ends).filter(|end| p.is_explicit && *end < Ms::MAX)];
    let mut all: Vec<Ms> = facts.alerts.iter().flat_map(|a| a.firings.iter().flat_map(of).flatten()).collect();
    all.sort_unstable();
    all
}
