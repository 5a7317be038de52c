//! The class `frozen` (docs/developing/testing.md): one, two or all three nodes freeze again and again.
//!
//! The judge excuses what a node could not know, and a node that has just woken knows nothing. So this class also
//! counts every duplicate and measures the delay of every page, and holds both against budgets.

mod budgets;
mod figures;
mod life;
mod waking;

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use serde::{Deserialize, Serialize};

use self::{figures::Figures, life::Life};
use crate::{
    baseline::{self, Findings},
    child,
    scenario::Together,
};

const SEED: &str = "CARILLON_FROZEN_LIFE";

/// What the process of one life reports.
#[derive(Serialize, Deserialize)]
struct Report {
    figures: Figures,
    harms: BTreeSet<String>,
}

fn together() -> Together {
    let name = std::env::var("CARILLON_NODES");
    name.map_or(Together::Cluster, |name| Together::named(&name).expect("a kind of nodes"))
}

#[test]
#[ignore = "one life with freezes, for the other tests"]
fn one_life() {
    let Ok(seed) = std::env::var(SEED) else { return };
    let panics = child::prepare();

    let life = Life::drawn(seed.parse().expect("a seed"), together());
    let outcome = life.play();
    assert_eq!(panics(), 0, "a task has panicked");

    let mut violations = outcome.verdict.violations;
    violations.extend(figures::losses(&life, &outcome.taken));
    for (at, line) in outcome.trace.iter().chain(&violations) {
        println!("{:8}.{:03} {line}", at / 1000, at % 1000);
    }

    let harms = violations.iter().filter_map(|(_, text)| text.split([' ', ':']).next());
    let report = Report { figures: Figures::of(&life, &outcome.taken), harms: harms.map(str::to_owned).collect() };
    println!("{}{}", child::RESULT, serde_json::to_string(&report).expect("plain data"));
}

fn live(seed: u64, is_replay: bool) -> Report {
    let (result, output) = child::run("frozen::one_life", &[(SEED, seed.to_string())]);
    let result = result.unwrap_or_else(|| panic!("{output}\nCARILLON_CLASS=frozen CARILLON_SEED={seed}"));
    if is_replay {
        println!("{output}");
    }
    serde_json::from_str(&result).expect("a report")
}

pub fn run(seeds: Range<u64>) {
    let is_replay = seeds.end - seeds.start == 1;
    let reports = child::on_all_processors(seeds.clone().collect(), |seed| live(seed, is_replay));

    let mut rows = BTreeMap::<usize, Figures>::new();
    let mut found = Findings::new();
    for (seed, report) in seeds.clone().zip(reports) {
        rows.entry(life::frozen_nodes(seed)).or_default().add(report.figures);
        for harm in report.harms {
            found.entry(harm).or_default().insert(seed);
        }
    }
    println!("\nCARILLON_CLASS=frozen, seeds {seeds:?}\n{}", figures::table(&rows));

    // Other nodes are played only for their figures.
    if together() == Together::Cluster {
        baseline::check("frozen", &seeds, &found);
        budgets::check(&rows);
    }
}
