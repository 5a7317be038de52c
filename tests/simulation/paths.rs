//! The history of the network, and the earliest time at which information could reach each node.
//!
//! The run records each change of the network. The judges then ask what a node could have known at best, from a peer,
//! over other nodes, or from its own disk after a restart.

use std::collections::{BTreeMap, BTreeSet};

use crate::scenario::Ms;

/// How long two nodes may need to find each other once datagrams pass.
pub const MARGIN: Ms = 1_000;
/// How long a change needs to reach the disk.
const WRITTEN: Ms = 150;

/// memberlist has a connection for each exchange: two trips to open it, one for the request and one for the answer.
const MEMBERLIST_TRIPS: Ms = 4;
/// How long memberlist needs to agree on a change of members.
const MEMBERLIST_SETTLES: Ms = 6_000;

/// A set of nodes, with one bit for each.
pub type Nodes = u32;

/// One run of a node's program: the node, and which run it is.
pub type Process = (usize, u64);

/// The network at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Network {
    /// The run of each node's program; `None` while it is dead.
    pub lives: Vec<Option<u64>>,
    /// Nodes that are stopped.
    pub stopped: Nodes,
    /// For each node those that it can exchange packets with, if both run.
    pub open: Vec<Nodes>,
    /// How long news takes from one node to the next, losses included.
    pub travel: Ms,
    /// How long two nodes may need to find each other again.
    pub finding: Ms,
    pub is_lossy: bool,
}

impl Network {
    fn runs(&self, (node, life): Process) -> bool {
        self.lives[node] == Some(life) && self.stopped & (1 << node) == 0
    }

    fn is_up(&self, node: usize) -> bool {
        self.lives[node].is_some_and(|life| self.runs((node, life)))
    }

    fn links(&self, a: Process, b: Process) -> bool {
        self.runs(a) && self.runs(b) && self.open[a.0] & (1 << b.0) != 0
    }

    /// The running nodes that it can exchange packets with.
    fn neighbours(&self, node: usize) -> Nodes {
        let up = (0..self.lives.len()).filter(|other| self.is_up(*other));
        self.open[node] & up.fold(0, |all, other| all | 1 << other)
    }

    /// Nodes that it can talk with, over others too; nobody while it does not run.
    fn circle(&self, node: usize) -> Nodes {
        let mut found: Nodes = if self.is_up(node) { 1 << node } else { 0 };
        for _ in 0..self.lives.len() {
            let members = (0..self.lives.len()).filter(|member| found & (1 << member) != 0);
            found = members.fold(found, |all, member| all | self.neighbours(member));
        }
        found
    }
}

/// A time in which the network does not change.
struct Span<'a> {
    begin: Ms,
    end: Ms,
    network: &'a Network,
}

/// The course of the network.
#[derive(Debug, Default)]
pub struct Paths {
    /// From each moment on.
    epochs: Vec<(Ms, Network)>,
    /// The processes that run Alertmanager. They may be the source or the destination of information, but do not pass
    /// it on reliably, nor keep it over a restart.
    pub alertmanagers: BTreeSet<Process>,
}

impl Paths {
    pub fn change(&mut self, at: Ms, network: Network) {
        if self.epochs.last().is_none_or(|(_, last)| *last != network) {
            self.epochs.push((at, network));
        }
    }

    fn spans(&self) -> impl Iterator<Item = Span<'_>> {
        let ends = self.epochs.iter().skip(1).map(|(at, _)| *at).chain([Ms::MAX]);
        self.epochs.iter().zip(ends).map(|((begin, network), end)| Span { begin: *begin, end, network })
    }

    fn network_at(&self, at: Ms) -> Option<&Network> {
        self.spans().take_while(|span| span.begin <= at).last().map(|span| span.network)
    }

    /// All processes of the run.
    pub fn processes(&self) -> BTreeSet<Process> {
        let lives = self.epochs.iter().flat_map(|(_, network)| network.lives.iter().enumerate());
        lives.filter_map(|(node, life)| Some((node, (*life)?))).collect()
    }

    pub fn is_alertmanager(&self, process: Process) -> bool {
        self.alertmanagers.contains(&process)
    }

    /// Whether an Alertmanager has taken the place of this process by `at`.
    pub fn is_replaced(&self, (node, life): Process, at: Ms) -> bool {
        let mut later = self.alertmanagers.iter().filter(|other| other.0 == node && other.1 > life);
        later.any(|other| self.runs(*other).first().is_some_and(|(from, _)| *from <= at))
    }

    /// The Carillon processes that an Alertmanager's gossip is certain to reach. It is sent three times in all, also to
    /// members that have just died.
    pub fn gossiped(&self, from: Process, at: Ms) -> Vec<Process> {
        let steady = self.spans().find(|span| span.begin + MEMBERLIST_SETTLES <= at && at + MARGIN <= span.end);
        let Some(Span { network, .. }) = steady else { return Vec::new() };

        let gets = |to: &Process| !network.is_lossy && network.links(from, *to);
        self.processes().into_iter().filter(|to| !self.is_alertmanager(*to)).filter(gets).collect()
    }

    /// Whether `to` can read just before `by` what an Alertmanager has held since `since`.
    pub fn can_read(&self, from: Process, since: Ms, to: Process, by: Ms) -> bool {
        let exchange = self.network_at(by).map_or(0, |network| MEMBERLIST_TRIPS * network.travel);
        let began = by.saturating_sub(exchange);
        self.hears(from, since.max(began), to).is_some_and(|at| at <= by)
    }

    /// Whether a record that `from` made at `since` may vanish with a process: Alertmanager gossips without
    /// confirmation, and reads only the snapshot files.
    pub fn may_lose(&self, from: Process, since: Ms) -> bool {
        let survives = |process: &Process| self.runs(*process).last().is_some_and(|(_, until)| *until == Ms::MAX);
        if self.is_alertmanager(from) && !survives(&from) {
            return true;
        }

        self.is_replaced(from, Ms::MAX) && !self.arrivals(from, since).keys().any(survives)
    }

    /// The spans in which this process runs.
    pub fn runs(&self, process: Process) -> Vec<(Ms, Ms)> {
        let mut runs: Vec<(Ms, Ms)> = Vec::new();
        for Span { begin, end, .. } in self.spans().filter(|span| span.network.runs(process)) {
            match runs.last_mut() {
                Some((_, last)) if *last == begin => *last = end,
                _ => runs.push((begin, end)),
            }
        }
        runs
    }

    /// When a node that was stopped went on, or one that was down was started.
    pub fn wakes(&self) -> impl Iterator<Item = Ms> {
        let woke = |before: &Network, after: &Network| {
            (0..before.lives.len()).any(|node| !before.is_up(node) && after.is_up(node))
        };

        let pairs = self.spans().zip(self.spans().skip(1));
        pairs.filter(move |(before, after)| woke(before.network, after.network)).map(|(_, after)| after.begin)
    }

    /// Nodes that `node` could ask before `at`: they had found each other, and news has come through since.
    pub fn in_reach(&self, node: usize, at: Ms) -> Nodes {
        let needed = self.network_at(at).map_or(MARGIN, |network| network.finding + network.travel);
        let since = at.saturating_sub(needed);

        let lately = self.spans().filter(|span| span.end >= since && span.begin <= at);
        lately.fold(Nodes::MAX, |all, span| all & span.network.circle(node))
    }

    /// Whether `to` can know at `by` what `from` has known since `since`.
    pub fn reaches(&self, from: Process, since: Ms, to: Process, by: Ms) -> bool {
        since <= by && (from == to || self.arrivals(from, since).get(&to).is_some_and(|at| *at <= by))
    }

    /// When each process can know at the earliest what `from` has known since `since`, by Dijkstra's algorithm.
    fn arrivals(&self, from: Process, since: Ms) -> BTreeMap<Process, Ms> {
        let mut waiting = BTreeMap::from([(from, since)]);
        let mut arrived = BTreeMap::new();

        while let Some((&process, &at)) = waiting.iter().min_by_key(|(_, at)| **at) {
            waiting.remove(&process);
            arrived.insert(process, at);
            if process != from && self.is_alertmanager(process) {
                continue;
            }

            for (next, at) in self.next(process, at) {
                if !arrived.contains_key(&next) {
                    let known = waiting.entry(next).or_insert(at);
                    *known = at.min(*known);
                }
            }
        }
        arrived
    }

    /// The processes that `from` can inform directly, each with the time of arrival.
    fn next(&self, from: Process, since: Ms) -> Vec<(Process, Ms)> {
        let at = |to: Process| if to.0 == from.0 { self.recalls(from, since, to) } else { self.hears(from, since, to) };
        self.processes().into_iter().filter(|to| *to != from).filter_map(|to| Some((to, at(to)?))).collect()
    }

    /// A node that starts again reads what it had written.
    fn recalls(&self, from: Process, since: Ms, to: Process) -> Option<Ms> {
        let died = self.spans().filter(|span| span.network.lives[from.0] == Some(from.1)).last()?.end;
        let born = self.spans().find(|span| span.network.lives[to.0] == Some(to.1))?.begin;

        let are_carillon = !self.is_alertmanager(from) && !self.is_alertmanager(to);
        let is_later_run = to.1 > from.1;
        (are_carillon && is_later_run && since + WRITTEN <= died).then_some(born)
    }

    /// Arrival at another node, over the first path that stays open long enough.
    fn hears(&self, from: Process, since: Ms, to: Process) -> Option<Ms> {
        let trips = if self.is_alertmanager(from) || self.is_alertmanager(to) { MEMBERLIST_TRIPS } else { 1 };
        let mut connected_at = None;
        let mut arrival = None;

        for Span { begin, end, network } in self.spans() {
            if !network.links(from, to) {
                connected_at = None;
                arrival = None;
                continue;
            }

            let connected = *connected_at.get_or_insert(if begin == 0 { 0 } else { begin + network.finding });
            let ready = since.max(connected);
            if arrival.is_none() && ready < end {
                arrival = Some(ready.max(begin) + trips * network.travel);
            }

            if arrival.is_some_and(|at| at <= end) {
                return arrival;
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TRAVEL: Ms = 50;

    /// Nodes that run, of three, and pairs between which nothing passes.
    fn network(lives: [Option<u64>; 3], cut: &[(usize, usize)]) -> Network {
        let is_cut = |a: usize, b: usize| cut.contains(&(a, b)) || cut.contains(&(b, a));
        let open = |a: usize| (0..3).filter(|b| !is_cut(a, *b)).fold(0, |all, b| all | 1 << b);
        Network {
            lives: lives.into(),
            stopped: 0,
            open: (0..3).map(open).collect(),
            travel: TRAVEL,
            finding: MARGIN,
            is_lossy: false,
        }
    }

    fn course(epochs: Vec<(Ms, Network)>) -> Paths {
        let mut paths = Paths::default();
        epochs.into_iter().for_each(|(at, network)| paths.change(at, network));
        paths
    }

    const ALL: [Option<u64>; 3] = [Some(1); 3];
    const APART: &[(usize, usize)] = &[(0, 1), (0, 2)];

    #[test]
    fn state_reaches_a_peer_only_after_the_latency_of_a_packet() {
        let paths = course(vec![(0, network(ALL, &[]))]);
        assert!(!paths.reaches((0, 1), 5000, (1, 1), 5049));
        assert!(paths.reaches((0, 1), 5000, (1, 1), 5050));
        assert!(paths.reaches((0, 1), 5000, (0, 1), 5000), "it knows itself");
        assert!(!paths.reaches((0, 1), 5000, (0, 1), 4999));
    }

    #[test]
    fn a_path_that_is_cut_too_early_carries_nothing() {
        let paths = |cut| course(vec![(0, network(ALL, &[])), (cut, network(ALL, APART))]);
        assert!(!paths(5049).reaches((0, 1), 5000, (1, 1), 60_000));
        assert!(paths(5050).reaches((0, 1), 5000, (1, 1), 5050));
    }

    #[test]
    fn after_a_heal_state_arrives_only_once_the_nodes_have_reconnected() {
        let paths = course(vec![(0, network(ALL, APART)), (9000, network(ALL, &[]))]);
        assert!(!paths.reaches((0, 1), 5000, (1, 1), 9000 + MARGIN + TRAVEL - 1));
        assert!(paths.reaches((0, 1), 5000, (1, 1), 9000 + MARGIN + TRAVEL));
    }

    #[test]
    fn a_third_node_relays_state_around_a_cut_link() {
        let paths = course(vec![(0, network(ALL, &[(0, 1)]))]);
        assert!(!paths.reaches((0, 1), 5000, (1, 1), 5099));
        assert!(paths.reaches((0, 1), 5000, (1, 1), 5100));
        assert_eq!(paths.in_reach(0, 5000), 0b111);
    }

    #[test]
    fn a_change_elsewhere_does_not_disturb_a_path() {
        let paths = course(vec![(0, network(ALL, &[])), (5020, network([Some(1), Some(1), None], &[]))]);
        assert!(paths.reaches((0, 1), 5000, (1, 1), 5050));
        assert_eq!(paths.in_reach(0, 5500), 0b011);
    }

    #[test]
    fn unsent_and_unwritten_state_dies_with_its_node() {
        let paths = |dies| {
            let dead = network([None, Some(1), Some(1)], &[]);
            course(vec![(0, network(ALL, &[])), (dies, dead), (9000, network([Some(2), Some(1), Some(1)], &[]))])
        };
        assert!(!paths(5049).reaches((0, 1), 5000, (1, 1), 60_000));
        assert!(!paths(5049).reaches((0, 1), 5000, (0, 2), 60_000));
        assert!(paths(5000 + WRITTEN).reaches((0, 1), 5000, (0, 2), 9000));
        assert!(paths(5050).reaches((0, 1), 5000, (0, 2), 9000 + MARGIN + TRAVEL), "from a peer");
    }

    #[test]
    fn a_paused_node_neither_receives_nor_sends() {
        let stopped = Network { stopped: 0b010, ..network(ALL, &[]) };
        let paths = course(vec![(0, network(ALL, &[])), (5000, stopped), (9000, network(ALL, &[]))]);
        for (from, to) in [(0, 1), (1, 0)] {
            assert!(!paths.reaches((from, 1), 4990, (to, 1), 9000 + MARGIN));
            assert!(paths.reaches((from, 1), 4990, (to, 1), 9000 + MARGIN + TRAVEL));
        }
        assert_eq!(paths.in_reach(0, 5000), 0b101);
    }
}
