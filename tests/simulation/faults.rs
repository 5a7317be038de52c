//! The schedule of faults, drawn from the seed before the run.

use crate::{
    chance::Rng,
    receiver::Condition,
    scenario::{Fault, Ms, SECOND, Scenario},
    senders::PostedAlert,
};

/// Something that happens to the nodes and their surroundings.
#[derive(Clone, Debug)]
pub enum Act {
    Start(usize),
    Kill(usize),
    Stop(usize),
    GoOn(usize),
    /// A clean stop, and a start this long after.
    Restart(usize, Ms),
    /// The next start of this node runs the other program.
    Replace(usize),
    /// Nothing passes from the first to the second of each pair.
    Cut(usize, Vec<(usize, usize)>),
    Mend(usize),
    /// The node is off the network for this long.
    Unplug(usize, Ms),
    Loss(bool),
    BlockUdp(bool),
    Lag(bool),
    Reload(usize),
    Silence {
        alert: usize,
        node: usize,
        lasts: Ms,
        comment: &'static str,
    },
    /// Somebody ends the oldest silence at this node.
    Unsilence(usize),
    Fall(Condition),
    Recover(Condition),
    /// All troubles are over.
    Calm,
    /// Senders post their alerts.
    Post,
    Deliver {
        node: usize,
        posted: Vec<PostedAlert>,
        again: bool,
    },
    /// Polls whether a stopping node has exited, and starts it after this delay.
    Left(usize, Ms),
}

pub struct Plan<'a> {
    scenario: &'a Scenario,
    rng: Rng,
    acts: Vec<(Ms, Act)>,
    cuts: usize,
}

/// All scheduled events, unsorted.
pub fn plan(scenario: &Scenario) -> Vec<(Ms, Act)> {
    let mut plan = Plan { scenario, rng: Rng::new(scenario.seed, 4), acts: Vec::new(), cuts: 0 };
    for fault in scenario.class.faults {
        plan.add(*fault);
    }
    if scenario.class.migration {
        plan.migrate();
    }
    plan.acts.push((scenario.calm_from, Act::Calm));
    plan.acts
}

impl Plan<'_> {
    /// Replaces the nodes in any order. One Carillon node at least runs at the end, and answers for the final state.
    fn migrate(&mut self) {
        let Plan { scenario, rng, acts, .. } = self;
        let mut nodes: Vec<usize> = (0..scenario.nodes).collect();
        let count = nodes.len() - usize::from(scenario.is_rollback() || rng.chance(30));
        let step = (scenario.calm_from - 30 * SECOND) / count as u64;
        for turn in 0..count as u64 {
            let (node, down) = (nodes.swap_remove(rng.below(nodes.len())), rng.between(SECOND / 2, 5 * SECOND));
            let at = 15 * SECOND + turn * step + rng.between(0, step / 2);
            acts.extend([(at, Act::Replace(node)), (at, Act::GoOn(node))]);
            if scenario.class.faults.contains(&Fault::Kill) && rng.chance(30) {
                acts.extend([(at, Act::Kill(node)), (at + down, Act::Start(node))]);
            } else {
                acts.push((at, Act::Restart(node, down)));
            }
        }
    }

    fn add(&mut self, fault: Fault) {
        // With many kinds of faults, each is rarer.
        let pace = 40 * SECOND * (1 + self.scenario.class.faults.len() as u64 / 3);
        let mut at = 15 * SECOND + self.rng.between(0, pace);
        while at + 5 * SECOND < self.scenario.calm_from {
            let lasts = self.one(fault, at);
            at += lasts + self.rng.between(pace / 4, pace * 2);
        }
    }

    /// Returns how long it lasts.
    fn one(&mut self, fault: Fault, at: Ms) -> Ms {
        let nodes = self.scenario.nodes;
        let rng = &mut self.rng;
        let node = rng.below(nodes);
        let other = (node + 1 + rng.below(nodes - 1)) % nodes;
        let short = rng.between(SECOND, 40 * SECOND);
        let long = rng.between(5 * SECOND, 120 * SECOND);
        let pair = |from: Act, to: Act, lasts: Ms| (vec![(0, from), (lasts, to)], lasts);
        let (acts, lasts) = match fault {
            Fault::Kill => pair(Act::Kill(node), Act::Start(node), short),
            // Done when something is sent.
            Fault::KillSender => (vec![], long),
            Fault::KillAll => {
                let kill = (0..nodes).map(|i| (0, Act::Kill(i)));
                let start = (0..nodes).map(|i| (short / 2 + rng.between(0, 3 * SECOND), Act::Start(i)));
                (kill.chain(start).collect(), short + 30 * SECOND)
            }
            Fault::Pause => pair(Act::Stop(node), Act::GoOn(node), short),
            Fault::Rolling => {
                let restart = |i: usize| (i as u64 * 20 * SECOND, Act::Restart(i, rng.between(SECOND / 2, 5 * SECOND)));
                ((0..nodes).map(restart).collect(), 20 * SECOND * nodes as u64)
            }
            Fault::Split => {
                let mut side: Vec<bool> = (0..nodes).map(|_| rng.chance(50)).collect();
                (side[node], side[other]) = (true, false);
                let pairs = pairs(nodes).filter(|(a, b)| side[*a] != side[*b]).collect();
                self.cuts += 1;
                pair(Act::Cut(self.cuts, pairs), Act::Mend(self.cuts), long)
            }
            Fault::Bridge => {
                self.cuts += 1;
                pair(Act::Cut(self.cuts, vec![(node, other), (other, node)]), Act::Mend(self.cuts), long)
            }
            Fault::OneWay => {
                self.cuts += 1;
                pair(Act::Cut(self.cuts, vec![(node, other)]), Act::Mend(self.cuts), long)
            }
            Fault::Offline => (vec![(0, Act::Unplug(node, short))], short),
            Fault::Loss => pair(Act::Loss(true), Act::Loss(false), long),
            Fault::UdpBlocked => pair(Act::BlockUdp(true), Act::BlockUdp(false), long),
            Fault::Lag => pair(Act::Lag(true), Act::Lag(false), long),
            Fault::Reload => ((0..nodes).map(|i| (rng.between(0, 2 * SECOND), Act::Reload(i))).collect(), short),
            Fault::Silence | Fault::Acknowledge => {
                let alert = rng.below(self.scenario.groups * self.scenario.alerts_per_group);
                let (lasts, comment) = match fault {
                    Fault::Silence => (long.min(self.scenario.calm_from - at), "maintenance"),
                    _ => (long + crate::on_call::DOWNTIME, "ACK!"),
                };
                let mut acts = vec![(0, Act::Silence { alert, node, lasts, comment })];
                if rng.chance(50) {
                    acts.push((rng.between(SECOND, long.max(lasts)), Act::Unsilence(other)));
                }
                (acts, short)
            }
            Fault::Slow => pair(Act::Fall(Condition::Slow), Act::Recover(Condition::Slow), long),
            Fault::Refuse => pair(Act::Fall(Condition::Refuse), Act::Recover(Condition::Refuse), long),
            Fault::Hang => pair(Act::Fall(Condition::Hang), Act::Recover(Condition::Hang), long),
            Fault::Ambiguous => pair(Act::Fall(Condition::Ambiguous), Act::Recover(Condition::Ambiguous), long),
            Fault::NoConnection => {
                pair(Act::Fall(Condition::NoConnection(node)), Act::Recover(Condition::NoConnection(node)), long)
            }
            Fault::NodeHang => {
                pair(Act::Fall(Condition::NodeHang(node)), Act::Recover(Condition::NodeHang(node)), long)
            }
            Fault::Denied | Fault::BadGateway | Fault::Swallowed => {
                let condition = match fault {
                    Fault::Denied => Condition::Denied(node),
                    Fault::BadGateway => Condition::BadGateway(node),
                    _ => Condition::Swallowed(node),
                };
                // Lasts until an operator would fix it.
                pair(Act::Fall(condition), Act::Recover(condition), rng.between(60 * SECOND, 240 * SECOND))
            }
        };
        self.acts.extend(acts.into_iter().map(|(after, act)| (at + after, act)));
        lasts
    }
}

fn pairs(nodes: usize) -> impl Iterator<Item = (usize, usize)> {
    (0..nodes).flat_map(move |a| (0..nodes).map(move |b| (a, b))).filter(|(a, b)| a != b)
}
