//! The alerts and the freezes of one life (generated test case).

use std::ops::Range;

use crate::{
    chance::Rng,
    faults::Act,
    run::{self, Outcome},
    scenario::{CLASSES, Class, Fault, Ms, SECOND, Scenario, Together},
    senders::{AlertLife, Firing, Truth},
};

const NODES: usize = 3;
pub const GROUP_WAIT: Ms = 5 * SECOND;
/// It is longer than the wait of the third Alertmanager, so that the model can be compared.
const GROUP_INTERVAL: Ms = 40 * SECOND;
/// Alerts begin and nodes freeze in this time.
const TROUBLE: Range<Ms> = 20 * SECOND..200 * SECOND;
/// The last alert has had a flush to spare for its "resolved" by then.
const MINUTES: u64 = 6;

/// A node notices every freeze of this length.
const FREEZE_MIN: Ms = 1200;
const RUN_MIN: Ms = 100;
/// Each life has one longest freeze, and one longest run between two freezes. The seeds take all pairs in turn, so that
/// ranges of seeds are alike.
const FREEZE_MAX: [Ms; 4] = [2 * SECOND, 4 * SECOND, 8 * SECOND, 12 * SECOND];
const RUN_MAX: [Ms; 4] = [RUN_MIN, 500, 2 * SECOND, 8 * SECOND];

pub struct Freeze {
    pub node: usize,
    pub span: Range<Ms>,
}

pub struct Life {
    pub seed: u64,
    pub together: Together,
    /// Each alert fires once, and has a group of its own.
    pub alerts: Vec<Range<Ms>>,
    pub freezes: Vec<Freeze>,
}

/// How many nodes freeze in the life of this seed.
pub fn frozen_nodes(seed: u64) -> usize {
    1 + seed as usize % NODES
}

impl Life {
    pub fn drawn(seed: u64, together: Together) -> Self {
        Life { seed, together, alerts: draw_alerts(seed), freezes: draw_freezes(seed) }
    }

    pub fn play(&self) -> Outcome {
        let truth = Truth::default();
        truth.facts().alerts = self.alerts.iter().enumerate().map(|(group, span)| alert(group, span)).collect();

        let stops = self.freezes.iter().map(|freeze| (freeze.span.start, Act::Stop(freeze.node)));
        let wakings = self.freezes.iter().map(|freeze| (freeze.span.end, Act::GoOn(freeze.node)));
        run::play(&self.scenario(), truth, stops.chain(wakings).collect())
    }

    fn scenario(&self) -> Scenario {
        let class = Class { name: "frozen", faults: &[Fault::Pause], ..CLASSES[0] };
        Scenario {
            nodes: NODES,
            skew: vec![0; NODES],
            groups: self.alerts.len(),
            alerts_per_group: 1,
            integrations: 1,
            group_wait: GROUP_WAIT,
            group_interval: GROUP_INTERVAL,
            repeat_interval: 3600 * SECOND,
            post_interval: 60 * SECOND,
            calm_from: TROUBLE.end,
            ..Scenario::drawn(self.seed, class, self.together, MINUTES)
        }
    }
}

fn alert(group: usize, span: &Range<Ms>) -> AlertLife {
    let firing = Firing { starts: span.start, ends: span.end, is_explicit: true, accepted: vec![], ended: vec![] };
    AlertLife { group, firings: vec![firing] }
}

/// Each alert outlasts its second flush, so no freeze excuses a missing page.
fn draw_alerts(seed: u64) -> Vec<Range<Ms>> {
    let mut rng = Rng::new(seed, 3);
    let mut alerts = Vec::new();
    let mut starts = TROUBLE.start;
    while starts < TROUBLE.end {
        alerts.push(starts..starts + rng.between(60 * SECOND, 80 * SECOND));
        starts += rng.between(SECOND, 5 * SECOND);
    }
    alerts
}

/// The nodes freeze out of step.
fn draw_freezes(seed: u64) -> Vec<Freeze> {
    let pair = seed as usize / NODES;
    let freeze_max = FREEZE_MAX[pair % FREEZE_MAX.len()];
    let run_max = RUN_MAX[pair / FREEZE_MAX.len() % RUN_MAX.len()];

    let mut rng = Rng::new(seed, 4);
    let first = rng.below(NODES);
    let mut freezes = Vec::new();
    for node in (0..NODES).cycle().skip(first).take(frozen_nodes(seed)) {
        let mut from = TROUBLE.start + rng.between(0, freeze_max);
        while from < TROUBLE.end {
            let until = from + rng.between(FREEZE_MIN, freeze_max);
            freezes.push(Freeze { node, span: from..until });
            from = until + rng.between(RUN_MIN, run_max);
        }
    }
    freezes
}
