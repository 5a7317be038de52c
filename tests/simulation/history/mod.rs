//! What Timeline, Report and Why tell afterwards (docs/developing/testing.md). The truth is what the senders posted,
//! what people did and what the receivers got. Answers are read as untyped JSON, so that any release can be judged.

mod alerts;
mod firings;
mod judge;
mod life;
mod play;
mod receivers;
mod senders;
mod span;
mod truth;

use std::collections::BTreeMap;

use self::{
    judge::{Finding, Harm},
    life::Life,
};
use crate::{baseline, child, number};

const SEEDS: u64 = 4;

fn findings_of(life: Life, seed: u64, is_told: bool) -> Vec<Finding> {
    let course = play::play(life, seed);
    if is_told {
        course.print();
    }

    let mut all = Vec::new();
    for round in &course.rounds {
        let findings = judge::judge(&course, round);
        if is_told && !findings.is_empty() {
            round.answers().for_each(|answer| println!("\n{answer}\n{}", answer.body));
            findings.iter().for_each(|finding| println!("  {finding}"));
        }
        all.extend(findings);
    }
    all
}

#[test]
fn lives_with_a_rare_coincidence_are_told_truly() {
    let lives = [
        (845, "a peer takes a post in the instant of the question"),
        (4312, "an alarm's list changes during the fallback's request"),
        (4637, "an alert ends between two failed attempts that are only counted"),
        (4817, "a node that has just started does not know the name of the sending peer"),
        (6899, "a muted alert ends during the retries"),
    ];
    for (seed, what) in lives {
        let findings = std::thread::spawn(move || findings_of(Life::drawn(seed), seed, false)).join().unwrap();
        assert!(findings.is_empty(), "the life {seed} without its twists, where {what}: {}", findings[0]);
    }
}

#[test]
fn each_answer_about_the_past_is_true_and_whole() {
    let first = number("CARILLON_SEED");
    let count = number("CARILLON_SEEDS").unwrap_or(if first.is_some() { 1 } else { SEEDS });
    let seeds = first.unwrap_or(0)..first.unwrap_or(0) + count;

    let lives = child::on_all_processors(seeds.clone().collect(), |seed| {
        // A new thread starts with the same hash keys each time, so that the seed replays.
        let played = std::thread::spawn(move || findings_of(Life::drawn(seed).twisted(seed), seed, count == 1)).join();
        played.unwrap_or_else(|_| vec![Finding { harm: Harm::Panic, text: String::new() }])
    });

    let mut by_harm: BTreeMap<Harm, Vec<(u64, &Finding)>> = BTreeMap::new();
    for (seed, findings) in seeds.clone().zip(&lives) {
        findings.iter().for_each(|finding| by_harm.entry(finding.harm).or_default().push((seed, finding)));
    }

    println!("history: {} of the lives {seeds:?} fail", lives.iter().filter(|found| !found.is_empty()).count());
    let mut found = baseline::Findings::new();
    for (harm, all) in by_harm {
        let harmed = found.entry(format!("{harm:?}")).or_default();
        harmed.extend(all.iter().map(|(seed, _)| seed));

        let (seed, example) = all[0];
        println!("{harm:?}: {} in {} lives\n    CARILLON_SEED={seed} {}", all.len(), harmed.len(), example.text);
    }
    baseline::check("history", &seeds, &found);
}
