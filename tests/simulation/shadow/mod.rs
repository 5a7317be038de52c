//! The shadow's verdict (docs/developing/testing.md). With Alertmanager's file it must not blame Carillon, and with a
//! damaged one it must list each lost or delayed page. Neither may be reached by comparing little.

mod cases;
mod judge;
mod life;
mod original;
mod trial;

use carillon::history::shadow::Tally;

use self::{
    judge::{Judgement, judge},
    life::Life,
    trial::Outcome,
};
use crate::{child, number};

/// Without restarts and stalls, so many percent of the pages must be compared.
const COMPARED_MIN: usize = 90;
/// The same for the harmed pages of a damaged file, which must count as different.
const BLAMED_MIN: usize = 80;
/// The share of fewer pages is partly chance, and may be lower by `1 / sqrt(pages)`.
const PAGES_MIN: usize = 2000;

struct Played {
    seed: u64,
    is_calm: bool,
    compared: usize,
    uncompared: usize,
    judgement: Judgement,
}

fn play(seed: u64, is_damaged: bool, is_told: bool) -> Played {
    let life = Life::drawn(seed, is_damaged);
    let outcome = trial::play(&life, "");
    if is_told {
        tell(&life, &outcome);
    }

    Played {
        seed,
        is_calm: life.is_calm(),
        compared: outcome.report.sum(|tally| tally.both + tally.different()),
        uncompared: outcome.report.sum(Tally::uncompared),
        judgement: judge(&life, &outcome),
    }
}

fn tell(life: &Life, outcome: &Outcome) {
    println!("{}\n{:?}, the shadow starts at {}", life.config.text(), life.damage, life.shadow_from);
    println!("{:?}\nAlertmanager: {:?}\nshadow: {:?}", life.silences, life.alertmanager, life.shadow);

    for (place, firing) in life.firings.iter().enumerate() {
        println!("{place}: {firing:?}");
        for (program, mentions) in [("Alertmanager", &outcome.theirs), ("Carillon", &outcome.ours)] {
            let own = mentions.iter().filter(|it| it.firing == place);
            let texts =
                own.map(|it| format!(" {}{}{}{}", it.receiver, it.index, if it.fires { '+' } else { '-' }, it.at));
            println!("    {program}:{}", texts.collect::<String>());
        }
    }
    println!("{}", serde_json::json!(outcome.report));
}

/// Prints a share. Returns whether it is high enough.
fn share(what: &str, part: usize, all: usize, percent_min: usize) -> bool {
    println!("  {what}: {part} of {all} ({:.1} %)", 100.0 * part as f64 / all.max(1) as f64);
    let chance = if all < PAGES_MIN { all.isqrt() } else { 0 };
    100 * (part + chance) >= percent_min * all
}

fn sweep(is_damaged: bool) {
    let first = number("CARILLON_SEED");
    let count = number("CARILLON_SEEDS").unwrap_or(if first.is_some() { 1 } else { 90 });
    let seeds: Vec<u64> = (first.unwrap_or(0)..).take(count as usize).collect();
    // A new thread has new hash seeds, so that the lives before do not decide the course of this one.
    let lives = child::on_all_processors(seeds, |seed| {
        let played = std::thread::spawn(move || play(seed, is_damaged, count == 1)).join();
        played.unwrap_or_else(|_| panic!("CARILLON_SEED={seed}"))
    });

    let failed: Vec<&Played> = lives.iter().filter(|life| !life.judgement.faults.is_empty()).collect();
    for life in &failed {
        println!("CARILLON_SEED={}: {}", life.seed, life.judgement.faults.join("\n    "));
    }
    let file = if is_damaged { "a damaged" } else { "the same" };
    println!("shadow with {file} file: {} of {count} lives fail", failed.len());

    let mut is_enough = true;
    for (is_calm, kind) in [(true, "without"), (false, "with")] {
        let sum = |of: fn(&Played) -> usize| lives.iter().filter(|life| life.is_calm == is_calm).map(of).sum::<usize>();
        let what = format!("{kind} restarts and stalls, pages compared");
        is_enough &=
            share(&what, sum(|it| it.compared), sum(|it| it.compared + it.uncompared), COMPARED_MIN) || !is_calm;

        if is_damaged {
            let what = format!("{kind} restarts and stalls, harmed pages that count as different");
            is_enough &=
                share(&what, sum(|it| it.judgement.blamed), sum(|it| it.judgement.harmed), BLAMED_MIN) || !is_calm;
        }
    }

    assert!(failed.is_empty(), "CARILLON_SEED replays one life");
    assert!(is_enough && lives.iter().any(|life| life.compared > 0), "too little was compared");
}

#[test]
fn the_verdict_blames_no_page_with_the_same_file() {
    sweep(false);
}

#[test]
fn the_verdict_lists_each_page_that_a_damaged_file_loses_or_delays() {
    sweep(true);
}
