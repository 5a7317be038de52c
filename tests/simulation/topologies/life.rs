//! The flags and the outages of one life (generated test case).

use crate::{
    chance::Rng,
    scenario::{Ms, SECOND},
};

const MINUTE: Ms = 60 * SECOND;
const RECONNECT_TIMEOUT_DEFAULT: Ms = 360 * MINUTE;
/// An outage ends near one of the cluster's timers: at once, or when a peer is suspected, is down, is no longer asked
/// for by name, is dialed by Alertmanager's interval, is looked up, is announced to, has vanished, or has timed out in
/// an exchange.
const SHORT_TIMERS: [Ms; 9] =
    [0, SECOND, 2 * SECOND, 5 * SECOND, 10 * SECOND, 15 * SECOND, 30 * SECOND, MINUTE, 2 * MINUTE];
/// From then on, a node does not adopt a departure that it has not seen.
const DEPARTURE_OLD: Ms = 15 * MINUTE;
/// The nodes have this long to meet, and to show that they then rest.
const QUIET: Ms = 45 * SECOND;
/// Nodes that can reach each other are one cluster within this time.
pub const JOINED: Ms = 5 * SECOND;

/// What `--cluster.peer` names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Peers {
    All,
    Others,
    /// The first node names nobody, and the others name the first.
    Star,
    /// All nodes name the first, and so does the first.
    StarWithItself,
    /// One host name has the addresses of all nodes.
    OneName,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Naming {
    Addresses,
    Hosts,
    /// As in Docker, DNS lists a node only while it runs, and for `lag` after that.
    VanishingHosts {
        lag: Ms,
    },
}

#[derive(Clone, Debug)]
pub struct Setup {
    pub nodes: usize,
    pub peers: Peers,
    pub naming: Naming,
    /// Whether the nodes have `--cluster.peer-name`.
    pub has_fixed_names: bool,
    pub reconnect_interval: Ms,
    pub reconnect_timeout: Ms,
    /// Whether lost segments and SYNs are repeated with TCP's growing delays.
    pub backs_off: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    Stop,
    Kill,
    /// The machine dies, so its address does not even refuse connections.
    PowerOff,
}

/// A node of another installation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stranger {
    WithoutPeers,
    WithPeers,
    /// It has the `--cluster.peer-name` of the node whose address it takes.
    Namesake,
}

/// Two alerts that show whether `subject` knows, after its outage, what `witness` has done meanwhile.
#[derive(Clone, Copy, Debug)]
pub struct Probe {
    pub id: usize,
    pub subject: usize,
    pub witness: usize,
}

#[derive(Clone, Copy, Debug)]
pub enum Act {
    Start {
        node: usize,
        is_empty: bool,
        moves: bool,
    },
    End(usize, End),
    Freeze(usize),
    Thaw(usize),
    /// Drops what the nodes below `border` send to the others, and unless `is_one_way`, the answers too.
    Cut {
        border: usize,
        is_one_way: bool,
    },
    Heal,
    /// The stranger takes the address of this node, which has ended.
    Intrude(usize, Stranger),
    /// The witness silences one alert, and is sent the other.
    Prepare(Probe),
    /// Both nodes are sent both alerts.
    Post(Probe),
}

pub struct Life {
    pub seed: u64,
    pub setup: Setup,
    pub acts: Vec<(Ms, Act)>,
    pub end: Ms,
}

impl Setup {
    fn drawn(rng: &mut Rng) -> Self {
        let peers = rng.pick(&[Peers::All, Peers::Others, Peers::Star, Peers::StarWithItself, Peers::OneName]);
        let vanishing = Naming::VanishingHosts { lag: rng.pick(&[0, 0, SECOND, 3 * SECOND]) };
        let namings = [Naming::Addresses, Naming::Hosts, vanishing, vanishing];
        let reconnect_timeout = rng.pick(&[2 * MINUTE, 2 * MINUTE, 20 * MINUTE]);

        Setup {
            nodes: rng.pick(&[2, 2, 3, 3, 3, 4, 5]),
            peers,
            naming: rng.pick(&namings[usize::from(peers == Peers::OneName)..]),
            has_fixed_names: rng.chance(50),
            reconnect_interval: rng.pick(&[10 * SECOND, 10 * SECOND, SECOND, MINUTE]),
            reconnect_timeout: if rng.chance(60) { RECONNECT_TIMEOUT_DEFAULT } else { reconnect_timeout },
            backs_off: rng.chance(50),
        }
    }

    pub fn is_star(&self) -> bool {
        matches!(self.peers, Peers::Star | Peers::StarWithItself)
    }

    /// Returns how long DNS lists a node that has ended, or `None` if it does so for good.
    pub fn lag(&self) -> Option<Ms> {
        match self.naming {
            Naming::VanishingHosts { lag } => Some(lag),
            Naming::Addresses | Naming::Hosts => None,
        }
    }
}

impl Life {
    pub fn drawn(seed: u64) -> Self {
        let mut rng = Rng::new(seed, 1);
        let mut plan = Plan { setup: Setup::drawn(&mut rng), rng, acts: Vec::new(), has_stranger: false };

        // A node looks names up faster in its first minute.
        let mut now = plan.start_all(0, false) + plan.rng.between(15 * SECOND, 90 * SECOND);
        for _ in 0..plan.rng.between(1, 2) {
            now = plan.outage(now) + QUIET;
        }

        plan.acts.sort_by_key(|(at, _)| *at);
        Life { seed, setup: plan.setup, acts: plan.acts, end: now }
    }
}

struct Plan {
    setup: Setup,
    rng: Rng,
    acts: Vec<(Ms, Act)>,
    has_stranger: bool,
}

impl Plan {
    /// Starts the nodes in any order. Returns when the last has started.
    fn start_all(&mut self, from: Ms, may_move: bool) -> Ms {
        let spread = self.rng.pick(&[SECOND, 20 * SECOND]);
        for node in 0..self.setup.nodes {
            let at = from + self.rng.between(0, spread);
            let moves = may_move && self.moves();
            self.acts.push((at, Act::Start { node, is_empty: false, moves }));
        }
        from + spread
    }

    fn length(&mut self) -> Ms {
        let timeout = self.setup.reconnect_timeout;
        let timer = match self.rng.between(0, 9) {
            0 => DEPARTURE_OLD,
            // Six hours take long to play.
            1 if timeout < RECONNECT_TIMEOUT_DEFAULT || self.rng.chance(4) => timeout,
            _ => self.rng.pick(&SHORT_TIMERS),
        };

        let margin = (timer / 2).clamp(100, 10 * SECOND);
        self.rng.between(timer.saturating_sub(margin / 2), timer + margin)
    }

    fn moves(&mut self) -> bool {
        self.setup.lag().is_some() && self.rng.chance(30)
    }

    fn end(&mut self) -> End {
        self.rng.pick(&[End::Stop, End::Stop, End::Kill, End::PowerOff])
    }

    /// Returns a node that is none of `taken`.
    fn other(&mut self, taken: &[usize]) -> Option<usize> {
        let free: Vec<usize> = (0..self.setup.nodes).filter(|node| !taken.contains(node)).collect();
        (!free.is_empty()).then(|| self.rng.pick(&free))
    }

    /// Plans one outage, and returns when all is repaired.
    fn outage(&mut self, from: Ms) -> Ms {
        let until = from + self.length();
        // The first node matters most.
        let node = if self.rng.chance(40) { 0 } else { self.rng.below(self.setup.nodes) };

        match self.rng.between(0, 9) {
            0..=3 => self.restart_with_stranger(node, from, until),
            4 | 5 => return self.restart_during_another(node, from, until),
            6 | 7 => return self.partition(from, until),
            8 => {
                self.acts.extend([(from, Act::Freeze(node)), (until, Act::Thaw(node))]);
                self.probe(node, &[], from, until);
            }
            _ => {
                let end = self.end();
                self.acts.extend((0..self.setup.nodes).map(|node| (from, Act::End(node, end))));
                return self.start_all(until, true);
            }
        }
        until
    }

    fn restart(&mut self, node: usize, from: Ms, until: Ms, must_move: bool) {
        let end = self.end();
        let start = Act::Start { node, is_empty: self.rng.chance(30), moves: must_move || self.moves() };
        self.acts.extend([(from, Act::End(node, end)), (until, start)]);
    }

    fn restart_with_stranger(&mut self, node: usize, from: Ms, until: Ms) {
        let intrusion = self.intrusion(node);
        self.restart(node, from, until, intrusion.is_some());
        self.probe(node, &[], from, until);

        if let Some((after, stranger)) = intrusion {
            self.has_stranger = true;
            self.acts.push((from + after, Act::Intrude(node, stranger)));
        }
    }

    /// Draws whether a stranger takes the address of `node`, and how long after that node's end. Flags that lead to the
    /// stranger make it a peer, so DNS has to drop the address.
    fn intrusion(&mut self, node: usize) -> Option<(Ms, Stranger)> {
        let lag = self.setup.lag()?;
        if self.has_stranger || self.rng.chance(40) {
            return None;
        }

        let is_in_flags = node == 0 || !self.setup.is_star();
        match self.rng.pick(&[Stranger::WithoutPeers, Stranger::WithPeers, Stranger::Namesake]) {
            // Only DNS tells a namesake from the node itself with an empty disk, so the peers must have asked since.
            Stranger::Namesake if self.setup.has_fixed_names && is_in_flags => {
                Some((lag + self.rng.between(17 * SECOND, 25 * SECOND), Stranger::Namesake))
            }
            Stranger::Namesake => None,
            stranger => Some((self.rng.between(100, 8 * SECOND), stranger)),
        }
    }

    fn restart_during_another(&mut self, node: usize, from: Ms, until: Ms) -> Ms {
        let second = self.other(&[node]).expect("two nodes");
        let ends = self.rng.between(from + JOINED, until.max(from + JOINED));
        let returns = ends + self.length();
        let until = until.max(returns + 4 * JOINED);

        self.restart(node, from, until, false);
        self.restart(second, ends, returns, false);
        self.probe(second, &[node], ends, returns);
        until
    }

    fn partition(&mut self, from: Ms, until: Ms) -> Ms {
        let border = 1 + self.rng.below(self.setup.nodes - 1);
        self.acts.extend([(from, Act::Cut { border, is_one_way: self.rng.chance(25) }), (until, Act::Heal)]);

        if until > from + 4 * JOINED && self.rng.chance(30) {
            let node = self.rng.below(self.setup.nodes);
            let ends = self.rng.between(from + JOINED, until - 3 * JOINED);
            let returns = ends + self.rng.between(0, JOINED);
            self.restart(node, ends, returns, false);
        } else if until > from + JOINED {
            // An alert that is on its way when the cut begins arrives at the repair, and then each side notifies it.
            let same_side: Vec<usize> = (0..border).collect();
            self.probe(0, &same_side, from + JOINED, until + JOINED);
        }
        until
    }

    /// Plans a probe of `subject`, which misses what happens between `from` and `until`. The witness is not `absent`.
    fn probe(&mut self, subject: usize, absent: &[usize], from: Ms, until: Ms) {
        let Some(witness) = self.other(&[absent, &[subject]].concat()) else { return };
        let probe = Probe { id: self.acts.len(), subject, witness };

        // The silence is saved before the first post.
        self.acts.push((from, Act::Prepare(probe)));
        let first = until.max(from + 200);
        self.acts.extend((0..20).map(|post| (first + post * 500, Act::Post(probe))));
    }
}
