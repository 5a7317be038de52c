//! The lives of a seed.

use super::life::{Fault, Life, NodeState, Setting, Step};
use crate::{chance::Rng, twin::destinations::Pace};

impl Life {
    /// No node fails in it.
    pub fn calm(seed: u64) -> Self {
        use Setting::{ChatTakesEnds, InhibitorInGroup, LoadBalancer, Prometheus, QuietHours, Repeats, ThreeNodes};
        let mut rng = Rng::new(seed, 40);
        let chances = [(Prometheus, 50), (ChatTakesEnds, 30), (Repeats, 25), (QuietHours, 15), (InhibitorInGroup, 30)];
        let nodes = rng.pick(&[&[][..], &[], &[ThreeNodes], &[ThreeNodes, LoadBalancer]]);
        let others = chances.into_iter().filter(|(_, percent)| rng.chance(*percent)).map(|(setting, _)| setting);
        let mut life = Life { settings: others.chain(nodes.iter().copied()).collect(), steps: Vec::new() };
        // One node is far cheaper than three.
        let length = 8 + rng.below(if nodes.is_empty() { 40 } else { 14 });
        let (alerts, has_outages) = (rng.pick(&[2, 3, 3, 4, 5]), rng.chance(50));
        while life.steps.len() < length {
            let alert = rng.below(alerts);
            life = life.then([match rng.below(34) {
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
            }]);
        }
        life
    }

    /// Nodes fail in it, but one always stays up. Where no receiver answers with errors, one may be slow or hang.
    pub fn drawn(seed: u64) -> Self {
        let mut life = Life::with_failing_nodes(seed).perhaps_with_passing_ends(seed);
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

    fn perhaps_with_passing_ends(mut self, seed: u64) -> Self {
        if Rng::new(seed, 45).chance(25) {
            self.settings.insert(Setting::EndsPassSilences);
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
        let (calm, mut rng) = (Life::calm(seed), Rng::new(seed, 42));
        let (mut life, percent) = (calm.with_other_sender(&mut rng), rng.pick(&[0, 25, 25, 50]));
        for step in calm.steps {
            if life.nodes() > 1 && rng.chance(6) {
                life = life.then(rng.chance(50).then_some(Step::Flush)).then(rolling_restart(&mut rng));
            }
            if rng.chance(5) {
                life = life.then([Step::Node(Fault::Stall, None), Step::Flap(rng.below(2))]);
            }
            while life.nodes() > 1 && rng.chance(percent) {
                // The first node is the one that sends.
                let node = rng.pick(&[0, 0, 1, 2]);
                let fault = Step::Node(next_fault(life.state_of(node), 30, &mut rng), Some(node));
                life = life.then(rng.chance(40).then_some(Step::Approach)).then([fault]);
            }
            life = life.then([step]);
        }
        life
    }

    /// All nodes go down in it, at least once. Most of these lives have one node.
    pub fn drawn_down(seed: u64) -> Self {
        let (mut calm, mut rng) = (Life::calm(seed), Rng::new(seed, 43));
        if rng.chance(80) {
            calm.settings.retain(|setting| !matches!(setting, Setting::ThreeNodes | Setting::LoadBalancer));
        }
        let (mut life, surely) = (calm.with_other_sender(&mut rng), 2 + rng.below(calm.steps.len() - 2));
        for (place, step) in calm.steps.into_iter().enumerate() {
            let is_up = life.state_of(0) == NodeState::Up;
            if is_up && (place == surely || rng.chance(10)) {
                let fault = Step::Node(next_fault(NodeState::Up, 0, &mut rng), None);
                life = life
                    .then(rng.chance(40).then_some(Step::Approach))
                    .then([fault])
                    .then(rng.chance(50).then_some(Step::Wait));
            }
            if life.state_of(0) != NodeState::Up && rng.chance(50) {
                let (fault, silent) = (next_fault(life.state_of(0), 8, &mut rng), rng.pick(&[0, 30, 180]));
                life = life.then(rng.chance(40).then_some(Step::RestartSender(silent))).then([Step::Node(fault, None)]);
            }
            life = life.then([step]);
        }
        life.perhaps_with_passing_ends(seed)
    }

    /// A life without steps, which has these settings and perhaps more.
    fn with_other_sender(&self, rng: &mut Rng) -> Life {
        let mut chances = if self.has(Setting::Prometheus) {
            vec![(Setting::NoLink, 20), (Setting::RarePosts, 50), (Setting::FarEnds, 10)]
        } else {
            vec![(Setting::FixedStart, 25), (Setting::FarEnds, 25)]
        };
        chances.extend(self.has(Setting::LoadBalancer).then_some((Setting::Sticky, 60)));
        let posts_to_all = self.nodes() > 1 && !self.has(Setting::LoadBalancer);
        chances.extend(posts_to_all.then_some((Setting::UnevenPosts, 70)));
        let more = chances.into_iter().filter(|(_, percent)| rng.chance(*percent)).map(|(setting, _)| setting);
        Life { settings: more.chain(self.settings.iter().copied()).collect(), steps: Vec::new() }
    }
}

/// All nodes restart, one after the other. That fits between two flushes.
fn rolling_restart(rng: &mut Rng) -> Vec<Step> {
    let (order, start) = (rng.pick(&[[0, 1, 2], [0, 2, 1], [2, 1, 0]]), next_fault(NodeState::Down, 30, rng));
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
