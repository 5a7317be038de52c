//! The class `twin`, a comparative test: a seed makes one life (test case), which runs on Carillon and on the model of
//! Alertmanager. A judge that knows neither says where Carillon is worse (docs/developing/testing.md).
//!
//! | part | job |
//! |---|---|
//! | `life`, `draw` | a life as data, and from a seed |
//! | `senders` | what is posted, and what is meant by it |
//! | `hosts`, `destinations`, `play` | one run on one program |
//! | `truth`, `account`, `incidents`, `judge`, `trades` | what was true, what people were told, what is worse, what is accepted |
//! | `compare` | both runs and the verdict |
//! | `shrink`, `story` | the smallest life that still fails, in words |

mod account;
mod compare;
pub mod destinations;
mod draw;
pub mod hosts;
mod incidents;
mod judge;
mod known;
pub mod life;
mod play;
pub mod senders;
pub mod shrink;
mod story;
mod trades;
mod truth;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write as _,
    ops::Range,
};

use self::{
    compare::Verdict,
    judge::{Finding, Harm},
    life::Life,
};
use crate::{
    baseline::{self, Baseline, Findings},
    child,
};

const LIFE: &str = "CARILLON_TWIN_LIFE";

#[test]
#[ignore = "one life, for the other tests"]
fn one_life() {
    let Ok(life) = std::env::var(LIFE) else { return };
    let panics = child::prepare();
    let verdict = compare::compare(serde_json::from_str(&life).expect("a life"));
    assert_eq!(panics(), 0, "a task has panicked");
    println!("{}{}", child::RESULT, serde_json::to_string(&verdict).expect("plain data"));
}

/// Runs the life in a process of its own, so that nothing else decides its course.
fn verdict_of(life: &Life) -> Verdict {
    let (result, output) = child::run("twin::one_life", &[(LIFE, serde_json::to_string(life).expect("plain data"))]);
    if std::env::var("CARILLON_LOG").is_ok() {
        output.lines().filter(|line| !line.contains(child::RESULT)).for_each(|line| println!("{line}"));
    }
    result.and_then(|text| serde_json::from_str(&text).ok()).unwrap_or_else(|| {
        let (url, about) = Default::default();
        let findings = vec![Finding { harm: Harm::Crash, url, alert: (0, 0), about, at: 0, trade: None }];
        Verdict { findings, story: output, ..Verdict::default() }
    })
}

fn shrunk(seed: u64, harm: Harm) -> Life {
    shrink::shrink(draw::life(seed), shrink::cuts, |life| verdict_of(life).faults().any(|finding| finding.harm == harm))
}

/// Runs the seeds, prints what was found, and fails on a new harm. Of each harm, `shrinks` seeds are shrunk.
pub fn run(seeds: Range<u64>, shrinks: usize) {
    let verdicts = child::on_all_processors(seeds.clone().collect(), |seed| (seed, verdict_of(&draw::life(seed))));
    let mut failed: BTreeMap<Harm, BTreeSet<u64>> = BTreeMap::new();
    for (seed, verdict) in &verdicts {
        verdict.faults().for_each(|finding| _ = failed.entry(finding.harm).or_default().insert(*seed));
    }
    if let [(_, verdict)] = &verdicts[..] {
        println!("{}\n", verdict.story);
    }
    let known = Baseline::of("twin");
    let examples = failed.iter().flat_map(|(harm, seeds)| {
        let mut seeds: Vec<u64> = seeds.iter().copied().collect();
        seeds.sort_by_key(|seed| known.knows(harm.text(), *seed));
        seeds.into_iter().take(shrinks).map(|seed| (*harm, seed))
    });
    let mut kinds: BTreeMap<(Harm, String), Vec<u64>> = BTreeMap::new();
    for (harm, seed, life) in
        child::on_all_processors(examples.collect(), |(harm, seed)| (harm, seed, shrunk(seed, harm)))
    {
        println!("CARILLON_SEED={seed}, shrunk for: {}\n{}\n", harm.text(), verdict_of(&life).story);
        known::keep(harm, &life);
        kinds.entry((harm, story::ingredients(&life))).or_default().push(seed);
    }
    println!("{}", tables(&verdicts, &failed, &kinds));
    let count = failed.values().flatten().collect::<BTreeSet<_>>().len();
    println!("Carillon is worse in {count} of {} lives.", verdicts.len());
    baseline::check("twin", &seeds, &findings(&verdicts));
}

fn findings(verdicts: &[(u64, Verdict)]) -> Findings {
    let mut found = Findings::new();
    for (seed, verdict) in verdicts {
        verdict.faults().for_each(|finding| _ = found.entry(finding.harm.text().to_owned()).or_default().insert(*seed));
    }
    found
}

#[test]
#[ignore = "tests a judge or the model: see .ci/simulations"]
fn a_planted_fault_turns_the_twin_red() {
    let is_red = |has_planted_fault| {
        let play = |seed| (seed, verdict_of(&Life { has_planted_fault, ..draw::life(seed) }));
        !Baseline::of("twin").news(&(1..3), &findings(&[1, 2].map(play))).is_empty()
    };
    assert_eq!([false, true].map(is_red), [false, true]);
}

fn tables(
    verdicts: &[(u64, Verdict)],
    failed: &BTreeMap<Harm, BTreeSet<u64>>,
    kinds: &BTreeMap<(Harm, String), Vec<u64>>,
) -> String {
    let list = |seeds: &mut dyn Iterator<Item = &u64>| seeds.take(12).map(u64::to_string).collect::<Vec<_>>().join(" ");
    let lives = |has: &dyn Fn(&Verdict) -> bool| verdicts.iter().filter(|(_, verdict)| has(verdict)).count();
    let notified: usize = verdicts.iter().map(|(_, verdict)| verdict.notified).sum();
    let mut text = format!("{} lives, in which Carillon notified {notified} firings\n\n", verdicts.len());
    text += "| harm | lives where Carillon is worse | first seeds | lives where one run of the model is worse |\n|---|---|---|---|\n";
    let harms = verdicts.iter().flat_map(|(_, verdict)| &verdict.model_worse).chain(failed.keys());
    for harm in harms.collect::<BTreeSet<_>>() {
        let (seeds, theirs) =
            (failed.get(harm).cloned().unwrap_or_default(), lives(&|verdict| verdict.model_worse.contains(harm)));
        let _ = writeln!(text, "| {} | {} | {} | {theirs} |", harm.text(), seeds.len(), list(&mut seeds.iter()));
    }
    if !kinds.is_empty() {
        text += "\n| kind | what the shrunk life needs | seeds |\n|---|---|---|\n";
        for ((harm, needs), seeds) in kinds {
            let _ = writeln!(text, "| {} | {needs} | {} |", harm.text(), list(&mut seeds.iter()));
        }
    }
    text += "\n| accepted trade | bound | what it buys | lives |\n|---|---|---|---|\n";
    let trades = verdicts.iter().flat_map(|(_, verdict)| &verdict.findings).filter_map(|finding| finding.trade);
    for trade in trades.collect::<BTreeSet<_>>() {
        let count = lives(&|verdict| verdict.findings.iter().any(|finding| finding.trade == Some(trade)));
        let _ = writeln!(text, "| {} | {count} |", trade.row().join(" | "));
    }
    text
}
