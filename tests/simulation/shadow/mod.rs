//! The shadow's verdict (docs/developing/testing.md). With Alertmanager's file it must not blame Carillon, and with a
//! damaged one it must list each lost or delayed page. Neither may be reached by comparing little.
//!
//! With the same file, no notification may count as missed or late. With a damaged one, the headline must say that the
//! files differ, and undamaged notifications must not be blamed. With either, each notification that is lost or delayed
//! outside an outage must be listed. Beside a cluster, each stale repeat in the report must be one. Without restarts
//! and stalls, none may be listed as a firing that the shadow did not follow.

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
/// A cluster flushes in several phases, and so notifies more of the short firings, which cannot be compared.
const COMPARED_IN_CLUSTER_MIN: usize = 80;
/// The same for the harmed pages of a damaged file, which must count as different.
const BLAMED_MIN: usize = 80;
/// The share of fewer pages is partly chance, and may be lower by `1 / sqrt(pages)`.
const PAGES_MIN: usize = 2000;

struct Played {
    seed: u64,
    is_calm: bool,
    is_cluster: bool,
    compared: usize,
    uncompared: usize,
    stale_repeats: usize,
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
        is_cluster: !life.peers.is_empty(),
        compared: outcome.report.sum(|tally| tally.both + tally.different()),
        uncompared: outcome.report.sum(Tally::uncompared),
        stale_repeats: outcome.report.sum(|tally| tally.stale_repeats),
        judgement: judge(&life, &outcome),
    }
}

fn tell(life: &Life, outcome: &Outcome) {
    println!("{}\n{:?}, the shadow starts at {}", life.config.text(), life.damage, life.shadow_from);
    println!("peers: {:?}", life.peers);
    println!("{:?}\nAlertmanager: {:?}\nshadow: {:?}", life.silences, life.alertmanager, life.shadow);

    for (index, firing) in life.firings.iter().enumerate() {
        println!("{index}: {firing:?}");
        for (program, mentions) in [("Alertmanager", &outcome.theirs), ("Carillon", &outcome.ours)] {
            let own = mentions.iter().filter(|it| it.firing == index);
            let texts =
                own.map(|it| format!(" {}{}{}{}", it.receiver, it.index, if it.fires { '+' } else { '-' }, it.at));
            println!("    {program}:{}", texts.collect::<String>());
        }
    }
    println!("{}", serde_json::json!(outcome.report));
}

/// Prints a share. Returns whether it is high enough.
fn share(what: &str, part: usize, all: usize, percent_min: usize) -> bool {
    println!("    {what}: {part} of {all} ({:.1} %)", 100.0 * part as f64 / all.max(1) as f64);
    let chance = if all < PAGES_MIN { all.isqrt() } else { 0 };
    100 * (part + chance) >= percent_min * all
}

fn has_compared_enough(lives: &[&Played], is_damaged: bool, percent_min: usize) -> bool {
    let sum = |of: fn(&Played) -> usize| lives.iter().copied().map(of).sum::<usize>();
    let mut is_enough = share("compared", sum(|it| it.compared), sum(|it| it.compared + it.uncompared), percent_min);

    if is_damaged {
        let what = "harmed notifications that count as different";
        is_enough &= share(what, sum(|it| it.judgement.blamed), sum(|it| it.judgement.harmed), BLAMED_MIN);
    }
    is_enough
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
    println!("  Alertmanager's stale repeats: {}", lives.iter().map(|life| life.stale_repeats).sum::<usize>());

    let mut is_enough = true;
    for is_cluster in [false, true] {
        for is_calm in [true, false] {
            let of_kind: Vec<&Played> =
                lives.iter().filter(|it| it.is_cluster == is_cluster && it.is_calm == is_calm).collect();
            let original = if is_cluster { "a cluster" } else { "one Alertmanager" };
            println!("  {original}, {} restarts and stalls", if is_calm { "without" } else { "with" });

            let compared_min = if is_cluster { COMPARED_IN_CLUSTER_MIN } else { COMPARED_MIN };
            is_enough &= has_compared_enough(&of_kind, is_damaged, compared_min) || !is_calm;
        }
    }

    assert!(failed.is_empty(), "CARILLON_SEED replays one life");
    assert!(is_enough && lives.iter().any(|life| life.compared > 0), "too little was compared");
}

#[test]
#[ignore = "a sweep of random cases: see .ci/simulations"]
fn the_verdict_blames_no_page_with_the_same_file() {
    sweep(false);
}

#[test]
#[ignore = "a sweep of random cases: see .ci/simulations"]
fn the_verdict_lists_each_page_that_a_damaged_file_loses_or_delays() {
    sweep(true);
}
