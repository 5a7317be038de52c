//! The class `topologies` (docs/developing/testing.md): clusters with anybody's flags, through outages of any length.
//!
//! The other classes give each node the addresses of all others, and their faults last a minute or two.

mod judge;
mod life;
mod play;
mod site;

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use serde::{Deserialize, Serialize};

use self::life::Life;
use crate::{
    baseline::{self, Findings},
    child,
    scenario::Ms,
};

const SEED: &str = "CARILLON_TOPOLOGY_LIFE";

/// What the process of one life reports.
#[derive(Serialize, Deserialize)]
struct Report {
    peers: String,
    harms: BTreeSet<String>,
    /// The longest time for which two nodes were apart, although they could have found each other.
    apart_max: Ms,
}

#[test]
#[ignore = "one life with drawn flags, for the other tests"]
fn one_life() {
    let Ok(seed) = std::env::var(SEED) else { return };
    let panics = child::prepare();

    let life = Life::drawn(seed.parse().expect("a seed"));
    println!("{:?}", life.setup);
    let judge = play::play(&life);
    assert_eq!(panics(), 0, "a task has panicked");

    let report = Report { peers: format!("{:?}", life.setup.peers), harms: judge.harms, apart_max: judge.apart_max };
    println!("{}{}", child::RESULT, serde_json::to_string(&report).expect("plain data"));
}

fn live(seed: u64, is_replay: bool) -> Report {
    let (result, output) = child::run("topologies::one_life", &[(SEED, seed.to_string())]);
    let result = result.unwrap_or_else(|| panic!("{output}\nCARILLON_CLASS=topologies CARILLON_SEED={seed}"));
    if is_replay {
        println!("{output}");
    }
    serde_json::from_str(&result).expect("a report")
}

pub fn run(seeds: Range<u64>) {
    let is_replay = seeds.end - seeds.start == 1;
    let reports = child::on_all_processors(seeds.clone().collect(), |seed| live(seed, is_replay));

    let mut found = Findings::new();
    let mut rows = BTreeMap::<&str, Vec<&Report>>::new();
    for (seed, report) in seeds.clone().zip(&reports) {
        rows.entry(&report.peers).or_default().push(report);
        for harm in &report.harms {
            found.entry(harm.clone()).or_default().insert(seed);
        }
    }

    println!("\nCARILLON_CLASS=topologies, seeds {seeds:?}");
    for (peers, reports) in rows {
        let harmed = reports.iter().filter(|report| !report.harms.is_empty()).count();
        let apart_max = reports.iter().map(|report| report.apart_max).max().unwrap_or(0);
        println!("{peers:14} {:5} lives, {harmed:4} with a harm, apart for at most {apart_max} ms", reports.len());
    }
    baseline::check("topologies", &seeds, &found);
}

#[test]
fn nodes_with_any_flags_are_one_cluster_soon_after_an_outage() {
    run(0..10);
}
