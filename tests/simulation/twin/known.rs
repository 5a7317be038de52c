//! Shrunk lives (minimised test cases) in which the twin (the comparative test) has found Carillon worse.
//! `CARILLON_KEEP=FILE` writes them. Each must fail until it is marked with `is_mended`, and never after.

use std::io::Write as _;

use serde::{Deserialize, Serialize};

use super::{judge::Harm, life::Life, story, verdict_of};
use crate::child;

const FOUND: &str = include_str!("found.jsonl");

#[derive(Serialize, Deserialize)]
struct Found {
    harm: Harm,
    /// Until it is, the harm is expected.
    is_mended: bool,
    life: Life,
}

pub fn keep(harm: Harm, life: &Life) {
    let Ok(path) = std::env::var("CARILLON_KEEP") else { return };
    let line = serde_json::to_string(&Found { harm, is_mended: false, life: life.clone() }).expect("plain data");
    let mut file = std::fs::File::options().create(true).append(true).open(path).expect("a file");
    writeln!(file, "{line}").expect("a file");
}

#[test]
fn a_recorded_finding_reproduces_unless_it_is_marked_as_mended() {
    let found: Vec<Found> = FOUND.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert!(!found.is_empty());
    let surprises = child::on_all_processors(found, |Found { harm, is_mended, life }| {
        let verdict = verdict_of(&life);
        let is_worse = verdict.faults().any(|finding| is_mended || finding.harm == harm);
        let (seed, needs, state) =
            (life.seed, story::ingredients(&life), if is_mended { "is back" } else { "is gone" });
        (is_worse == is_mended).then(|| format!("seed {seed}: {} ({needs}) {state}\n{}", harm.text(), verdict.story))
    });
    let surprises: Vec<String> = surprises.into_iter().flatten().collect();
    assert!(surprises.is_empty(), "{}", surprises.join("\n\n"));
}
