//! Generates the long life (a soak test case) of a seed. All quarters draw the same numbers, and so have the same load
//! under new names: what differs between them is the nodes' age.
//!
//! Pods and jobs come and go. Other alerts return, outlast a retention, or fire throughout: silenced, inhibited, or
//! with a `repeat_interval` of a year. Reloads remove a route while its alerts fire. The three nodes restart, and are
//! replaced with empty disks and new names. Each has its maintenance at other times.

use std::{collections::BTreeMap, ops::Range};

use super::life::{Life, NODES, PAGE, QUARTERS, Restart, Round, Scale, Span, TICKET};
use crate::{
    chance::Rng,
    twin::life::{DAY, MINUTE, Problem, Sender, Target},
};

/// The first has the most pods, often more than a log entry remembers.
const TEAMS: [(&str, &str); 6] = [("a", PAGE), ("a", PAGE), ("a", PAGE), ("a", PAGE), ("b", PAGE), ("c", TICKET)];

struct Drawing {
    life: Life,
    rng: Rng,
    quarter: Range<Round>,
    /// After the last quarter all nodes are replaced. Then all alerts end, and then all silences.
    alerts_end: Round,
    silences_end: Round,
}

impl Life {
    pub fn drawn(seed: u64, scale: Scale) -> Self {
        assert!(scale.quarter() > scale.retention(), "the tables have to fill within the first quarter");

        let mut drawing = Drawing::new(seed, scale);
        // A node that never stops shows what leaks. Without one, all that is known has to be handed on.
        let first_mortal = usize::from(drawing.rng.chance(50));

        drawing.lasting_alerts();
        let recurring: Vec<usize> = (0..4).map(|_| drawing.problem_anywhere("Again")).collect();

        for quarter in 0..QUARTERS {
            drawing.rng = Rng::new(seed, 61);
            drawing.quarter = quarter * scale.quarter()..(quarter + 1) * scale.quarter();

            drawing.pods();
            drawing.long_alerts();
            recurring.iter().for_each(|problem| drawing.recurrences(*problem));
            drawing.reloads();
            drawing.restarts(first_mortal..NODES);
        }

        drawing.rollout(QUARTERS * scale.quarter(), 0..NODES);
        drawing.life
    }
}

impl Drawing {
    fn new(seed: u64, scale: Scale) -> Self {
        let mut rng = Rng::new(seed, 60);
        let alerts_end = QUARTERS * scale.quarter() + NODES as Round + 1;
        let silences_end = alerts_end + 2;

        let life = Life {
            seed,
            scale,
            has_dns: rng.chance(50),
            problems: Vec::new(),
            firings: Vec::new(),
            silences: Vec::new(),
            reloads: Vec::new(),
            restarts: BTreeMap::new(),
            end: silences_end + 2,
        };
        Drawing { life, rng, quarter: 0..0, alerts_end, silences_end }
    }

    /// They fire throughout. Some are silenced throughout, from before or after their first message.
    fn lasting_alerts(&mut self) {
        for _ in 0..self.rng.between(4, 7) {
            let problem = self.problem_anywhere("Always");
            self.fire(problem, 0..Round::MAX);

            if self.rng.chance(50) {
                let from = self.rng.between(0, 3);
                self.silence(problem, from..Round::MAX);
            }
        }
    }

    /// Short firings of alerts that never return: pods in lasting groups, and jobs in groups of their own.
    fn pods(&mut self) {
        let count = match self.life.scale {
            Scale::Shortened(retentions) => self.rng.between(2 * retentions, 16 * retentions),
            Scale::Defaults => self.rng.between(800, 1600),
        };

        for _ in 0..count {
            let problem = if self.rng.chance(85) { self.problem_in_team("Pod") } else { self.problem_apart("Job") };
            let from = self.any_round();
            let until = from + self.rng.between(1, 4);
            self.fire(problem, from..until);

            if self.rng.chance(8) {
                let muted_from = self.rng.between(from, until);
                let muted_until = muted_from + self.rng.between(1, 4);
                self.silence(problem, muted_from..muted_until);
            }
        }
    }

    /// They fire for about a retention or two. Some are silenced for most of it or beyond, and an outage inhibits all.
    fn long_alerts(&mut self) {
        let scale = self.life.scale;
        let longest = (2 * scale.retention()).min(scale.quarter());
        // Carillon gives up an end that has been muted for five days, which the specification does not know.
        let muted_end_max = (scale.retention() * 3 / 2).min(scale.rounds(2 * DAY));

        for _ in 0..self.rng.between(3, 6) {
            let problem = self.problem_anywhere("Long");
            let from = self.any_round();
            let until = from + self.rng.between(scale.retention() * 4 / 5, longest);
            self.fire(problem, from..until);

            if self.rng.chance(60) {
                let muted_from = from + self.rng.between(0, 3);
                let muted_until = self.rng.between(until - scale.retention() / 3, until + muted_end_max);
                self.silence(problem, muted_from..muted_until);
            }
        }

        let outage = self.problem_apart("Outage");
        let from = self.any_round();
        let until = from + self.rng.between(1, muted_end_max);
        self.fire(outage, from..until);
    }

    /// The alert returns while all, some or none of the nodes remember its last firing.
    fn recurrences(&mut self, problem: usize) {
        let retention = self.life.scale.retention();
        let mut from = self.quarter.start + self.rng.between(0, retention);

        loop {
            let until = from + self.rng.between(1, 4);
            if until >= self.quarter.end {
                return;
            }

            self.fire(problem, from..until);
            from = until + self.rng.between(1, 3 * retention);
        }
    }

    fn reloads(&mut self) {
        for _ in 0..self.rng.between(2, 5) {
            let round = self.any_round();
            if !self.life.reloads.contains(&round) {
                self.life.reloads.push(round);
            }
        }
    }

    fn restarts(&mut self, nodes: Range<usize>) {
        for _ in 0..self.rng.between(1, 4) {
            let round = self.any_round();
            let node = nodes.start + self.rng.below(nodes.len());
            let restart = Restart { node, is_kill: self.rng.chance(50), is_replaced: self.rng.chance(60) };
            self.life.restarts.insert(round, restart);
        }

        let from = self.any_round().min(self.quarter.end - NODES as Round);
        self.rollout(from, nodes);
    }

    fn rollout(&mut self, from: Round, nodes: Range<usize>) {
        for (round, node) in (from..).zip(nodes) {
            self.life.restarts.insert(round, Restart { node, is_kill: self.rng.chance(25), is_replaced: true });
        }
    }

    fn any_round(&mut self) -> Round {
        self.rng.between(self.quarter.start, self.quarter.end - 1)
    }

    fn fire(&mut self, problem: usize, rounds: Range<Round>) {
        self.life.firings.push(Span { problem, rounds: rounds.start..rounds.end.min(self.alerts_end) });
    }

    fn silence(&mut self, problem: usize, rounds: Range<Round>) {
        self.life.silences.push(Span { problem, rounds: rounds.start..rounds.end.min(self.silences_end) });
    }

    fn problem_anywhere(&mut self, kind: &str) -> usize {
        if self.rng.chance(50) { self.problem_in_team(kind) } else { self.problem_apart(kind) }
    }

    fn problem_in_team(&mut self, kind: &str) -> usize {
        let (team, severity) = self.rng.pick(&TEAMS);
        self.problem(kind, team, severity)
    }

    fn problem_apart(&mut self, kind: &str) -> usize {
        let severity = self.rng.pick(&[PAGE, TICKET]);
        self.problem(kind, &format!("t{:05}", self.life.problems.len()), severity)
    }

    /// Numbers have one width, so that later names take no more bytes.
    fn problem(&mut self, kind: &str, team: &str, severity: &str) -> usize {
        let number = self.life.problems.len();
        self.life.problems.push(Problem {
            name: format!("{kind}{number:05}"),
            team: team.to_owned(),
            severity: severity.to_owned(),
            instances: 1,
            site: 0,
            sender: Sender::Prometheus { evaluates: MINUTE, resends: MINUTE, pending: 0, replicas: 1 },
            target: Target::All,
            spans: Vec::new(),
        });
        number
    }
}
