//! Draws random lives (test cases) from a seed. Each kind begins as the calm life of that seed, and adds its faults
//! with random numbers of its own. A step that makes no sense at its place is left out.
//!
//! A life has up to five alerts in two groups. Prometheus or a script posts them, to all nodes or through a load
//! balancer. `life` has the settings and the steps.

use super::life::{Fault, Life, NodeState, Setting, Step};
use crate::{chance::Rng, twin::destinations::Pace};

impl Life {
    /// No node fails in it.
    pub fn calm(seed: u64) -> Self {
        use Setting::{ChatTakesEnds, InhibitorInGroup, LoadBalancer, Prometheus, QuietHours, Repeats, ThreeNodes};
        let mut rng = Rng::new(seed, 40);

        let nodes = rng.pick(&[&[][..], &[], &[ThreeNodes], &[ThreeNodes, LoadBalancer]]);
        let chances = [(Prometheus, 50), (ChatTakesEnds, 30), (Repeats, 25), (QuietHours, 15), (InhibitorInGroup, 30)];
        let mut life = Life::with_some_of(&chances, &mut rng);
        life.settings.extend(nodes);

        // One node is far cheaper than three.
        let length = 8 + rng.below(if nodes.is_empty() { 40 } else { 14 });
        let alerts = rng.pick(&[2, 3, 3, 4, 5]);
        let has_outages = rng.chance(50);
        while life.steps.len() < length {
            life = life.then([calm_step(alerts, has_outages, &mut rng)]);
        }
        life
    }

    /// Nodes fail in it, but one always stays up. Where no receiver answers with errors, one may be slow or hang.
    pub fn drawn(seed: u64) -> Self {
        let mut life = Life::with_failing_nodes(seed).perhaps_with_holding_silences(seed);
        let mut rng = Rng::new(seed, 44);

        let has_errors = life.steps.iter().any(|step| matches!(step, Step::Answer(..)));
        if has_errors && rng.chance(25) {
            life.settings.insert(Setting::LongWait);
        }
        if has_errors || rng.chance(50) {
            return life;
        }
        life.with_slow_receiver(&mut rng)
    }

    /// Receivers are often down in it, and the inhibitor is in the group of the alert that it inhibits. No node fails.
    pub fn drawn_outage(seed: u64) -> Self {
        let mut rng = Rng::new(seed, 46);
        let mut life = Life::calm(seed).with_other_sender(&mut rng);
        life.settings.insert(Setting::InhibitorInGroup);

        let length = 8 + rng.below(14);
        while life.steps.len() < length {
            life = life.then([outage_step(&mut rng)]);
        }
        life.perhaps_with_holding_silences(seed)
    }

    /// Every fourth life has outages. The others are those of [`Life::drawn`], without slow receivers.
    pub fn drawn_for_calls(seed: u64) -> Self {
        if seed.is_multiple_of(4) {
            return Life::drawn_outage(seed);
        }

        let mut life = Life::drawn(seed);
        life.steps.retain(|step| !matches!(step, Step::Takes(..)));
        life
    }

    fn perhaps_with_holding_silences(mut self, seed: u64) -> Self {
        if !Rng::new(seed, 45).chance(75) {
            self.settings.insert(Setting::SilencesHoldEnds);
        }
        self
    }

    fn with_slow_receiver(self, rng: &mut Rng) -> Self {
        let integrations = rng.pick(&[&[0][..], &[0], &[1], &[1], &[1], &[0, 1]]);
        let paces =
            [Pace::Hangs, Pace::Hangs, Pace::Hangs, Pace::Slow(12), Pace::Slow(47), Pace::Slow(143), Pace::Quick];

        let mut life = Life { settings: self.settings, steps: Vec::new() };
        for step in self.steps {
            let percent = if life.has_slow_receiver() { 10 } else { 30 };
            if rng.chance(percent) {
                life = life.then([Step::Takes(rng.pick(integrations), rng.pick(&paces))]);
            }
            life = life.then([step]);
        }
        life
    }

    fn with_failing_nodes(seed: u64) -> Self {
        let calm = Life::calm(seed);
        let mut rng = Rng::new(seed, 42);
        let mut life = calm.with_other_sender(&mut rng);
        let percent = rng.pick(&[0, 25, 25, 50]);

        for step in calm.steps {
            if life.nodes() > 1 && rng.chance(6) {
                life = life.perhaps(50, Step::Flush, &mut rng);
                life = life.then(rolling_restart(&mut rng));
            }
            if rng.chance(5) {
                life = life.then([Step::Node(Fault::Stall, None), Step::Flap(rng.below(2))]);
            }

            while life.nodes() > 1 && rng.chance(percent) {
                // The first node is the one that sends.
                let node = rng.pick(&[0, 0, 1, 2]);
                let fault = Step::Node(next_fault(life.state_of(node), 30, &mut rng), Some(node));
                life = life.perhaps(40, Step::Approach, &mut rng);
                life = life.then([fault]);
            }

            life = life.then([step]);
        }
        life
    }

    /// All nodes go down in it, at least once. Most of these lives have one node.
    pub fn drawn_down(seed: u64) -> Self {
        let mut calm = Life::calm(seed);
        let mut rng = Rng::new(seed, 43);
        if rng.chance(80) {
            calm.settings.retain(|setting| !matches!(setting, Setting::ThreeNodes | Setting::LoadBalancer));
        }

        let mut life = calm.with_other_sender(&mut rng);
        let surely_down_at = 2 + rng.below(calm.steps.len() - 2);
        for (index, step) in calm.steps.into_iter().enumerate() {
            let is_up = life.state_of(0) == NodeState::Up;
            if is_up && (index == surely_down_at || rng.chance(10)) {
                let fault = next_fault(NodeState::Up, 0, &mut rng);
                life = life.perhaps(40, Step::Approach, &mut rng);
                life = life.then([Step::Node(fault, None)]);
                life = life.perhaps(50, Step::Wait, &mut rng);
            }

            if life.state_of(0) != NodeState::Up && rng.chance(50) {
                let comeback = next_fault(life.state_of(0), 8, &mut rng);
                let silent_seconds = rng.pick(&[0, 30, 180]);
                life = life.perhaps(40, Step::RestartSender(silent_seconds), &mut rng);
                life = life.then([Step::Node(comeback, None)]);
            }

            life = life.then([step]);
        }
        life.perhaps_with_holding_silences(seed)
    }

    /// A life without steps, which has these settings and perhaps more.
    fn with_other_sender(&self, rng: &mut Rng) -> Life {
        let mut chances = if self.has(Setting::Prometheus) {
            vec![(Setting::NoLink, 20), (Setting::RarePosts, 50), (Setting::FarEnds, 10)]
        } else {
            vec![(Setting::FixedStart, 25), (Setting::FarEnds, 25)]
        };
        if self.has(Setting::LoadBalancer) {
            chances.push((Setting::Sticky, 60));
        } else if self.nodes() > 1 {
            chances.push((Setting::UnevenPosts, 70));
        }

        let mut life = Life::with_some_of(&chances, rng);
        life.settings.extend(&self.settings);
        life
    }

    /// A life without steps, which has each setting with its chance in percent.
    fn with_some_of(chances: &[(Setting, u64)], rng: &mut Rng) -> Life {
        let mut life = Life::default();
        for &(setting, percent) in chances {
            if rng.chance(percent) {
                life.settings.insert(setting);
            }
        }
        life
    }

    fn perhaps(self, percent: u64, step: Step, rng: &mut Rng) -> Life {
        if rng.chance(percent) { self.then([step]) } else { self }
    }
}

fn calm_step(alerts: usize, has_outages: bool, rng: &mut Rng) -> Step {
    let alert = rng.below(alerts);
    match rng.below(34) {
        0..=8 => Step::Fire(alert),
        9 => Step::FireOld(alert),
        10..=15 => Step::Resolve(alert),
        16 | 17 => Step::Expire(alert),
        18 | 19 => Step::RepeatEnd(alert),
        20 => Step::Silence(alert),
        21..=24 => Step::EndSilence(alert),
        25 => rng.pick(&[Step::Reload, Step::Reload, Step::ReloadRule]),
        26..=29 if has_outages => Step::Answer(rng.below(2), rng.pick(&[200, 200, 200, 400, 400, 503, 429])),
        _ => Step::Flush,
    }
}

fn outage_step(rng: &mut Rng) -> Step {
    let alert = rng.pick(&[0, 0, 1, 2, 2, 3]);
    match rng.below(20) {
        0..=5 => Step::Fire(alert),
        6..=9 => Step::Resolve(alert),
        10 | 11 => Step::Silence(alert),
        12 => Step::EndSilence(alert),
        13 => Step::Answer(0, rng.pick(&[503, 503, 429])),
        14..=16 => Step::Answer(0, 200),
        17 => Step::Answer(0, 503),
        _ => Step::Flush,
    }
}

/// All nodes restart, one after the other. That fits between two flushes.
fn rolling_restart(rng: &mut Rng) -> Vec<Step> {
    let order = rng.pick(&[[0, 1, 2], [0, 2, 1], [2, 1, 0]]);
    let start = next_fault(NodeState::Down, 30, rng);
    order.into_iter().flat_map(|node| [Fault::Stop, start].map(|fault| Step::Node(fault, Some(node)))).collect()
}

fn next_fault(state: NodeState, empty_percent: u64, rng: &mut Rng) -> Fault {
    match state {
        NodeState::Up => rng.pick(&[Fault::Stop, Fault::Stop, Fault::Kill, Fault::Kill, Fault::Kill, Fault::Pause]),
        NodeState::Paused => Fault::Resume,
        NodeState::Down if rng.chance(empty_percent) => Fault::StartEmpty,
        NodeState::Down => Fault::Start,
    }
}
