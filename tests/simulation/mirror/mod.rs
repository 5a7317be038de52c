//! The mirror, a differential test of Carillon against its specification (docs/developing/testing.md). In the classes
//! `mirror` and `mirror-short` some node stays up, and the messages equal those of one model of Alertmanager with all
//! its switches on. In `mirror-down` all nodes go down, and the messages lie between those of that model and those of
//! one that restarts.

mod between;
pub mod calls;
mod causes;
pub mod compare;
mod draw;
mod ends;
mod life;
mod play;
mod silenced_ends;
mod slow;
mod stage;
mod why;

use std::ops::Range;

use serde::{Serialize, de::DeserializeOwned};

use self::{
    compare::{Mismatch, compare},
    life::{Life, Setting},
    stage::Player,
};
use crate::{
    alertmanager::{Difference, Differences, ROWS},
    baseline::{self, Baseline, Findings},
    child,
    twin::shrink::shrink,
};

const LIVES: &str = "CARILLON_MIRROR_LIVES";
/// A short life takes less time than the start of a process.
const LIVES_PER_PROCESS: usize = if cfg!(debug_assertions) { 4 } else { 20 };

#[test]
#[ignore = "some lives, for the other tests"]
fn some_lives() {
    play_lives_of_parent(|life| compare(life, Player::Carillon, Differences::ALL));
}

fn mismatches(lives: &[Life]) -> Vec<Option<Mismatch>> {
    in_child("mirror::some_lives", lives)
}

/// In a child process: plays the lives that [`in_child`] has passed, and prints what `judge` says of each.
fn play_lives_of_parent<T: Serialize + Send + 'static>(judge: fn(&Life) -> T) {
    let Ok(lives) = std::env::var(LIVES) else { return };
    let (panics, lives) = (child::prepare(), serde_json::from_str::<Vec<Life>>(&lives).expect("lives"));
    // A new thread has new hash seeds, so that the lives before do not decide the course of this one.
    let play = |life: Life| std::thread::spawn(move || judge(&life)).join().expect("no panic");
    let results: Vec<T> = lives.into_iter().map(play).collect();
    assert_eq!(panics(), 0, "a task has panicked");
    println!("{}{}", child::RESULT, serde_json::to_string(&results).expect("plain data"));
}

/// Runs `test` in a child process, and returns its result for each life.
fn in_child<T: DeserializeOwned>(test: &str, lives: &[Life]) -> Vec<T> {
    let (result, output) = child::run(test, &[(LIVES, serde_json::to_string(lives).expect("plain data"))]);
    if std::env::var("CARILLON_LOG").is_ok() {
        println!("{output}");
    }
    serde_json::from_str(&result.unwrap_or_else(|| panic!("{output}\nin one of {lives:?}"))).expect("a result")
}

/// The lives are numbered from `first`.
fn findings(first: u64, lives: &[Life]) -> Findings {
    let all = child::on_all_processors(lives.chunks(LIVES_PER_PROCESS).collect(), mismatches);
    let mut found = Findings::new();
    for (number, mismatch) in (first..).zip(all.into_iter().flatten()) {
        if let Some(mismatch) = mismatch {
            found.entry(mismatch.kind).or_default().insert(number);
        }
    }
    found
}

/// Plays the lives, and prints the smallest form of `shrinks` lives for each kind of difference.
fn check(suite: &str, first: u64, lives: &[Life], shrinks: usize) {
    let found = findings(first, lives);
    let mismatch_of = |life: &Life| mismatches(std::slice::from_ref(life)).remove(0);
    print_smallest(suite, &found, |number| &lives[(number - first) as usize], mismatch_of, shrinks);

    println!("{suite}: {} of {} lives differ", found.values().flatten().count(), lives.len());
    found.iter().for_each(|(kind, numbers)| println!("{:7} {kind}", numbers.len()));
    baseline::check(suite, &(first..first + lives.len() as u64), &found);
}

/// For each kind of finding, shrinks `shrinks` lives for as long as `mismatch_of` finds that kind, and prints them.
fn print_smallest<'a>(
    suite: &str,
    found: &Findings,
    life_of: impl Fn(u64) -> &'a Life + Sync,
    mismatch_of: impl Fn(&Life) -> Option<Mismatch> + Sync,
    shrinks: usize,
) {
    let known = Baseline::of(suite);
    let examples = found.iter().flat_map(|(kind, numbers)| {
        let mut numbers: Vec<u64> = numbers.iter().copied().collect();
        numbers.sort_by_key(|number| (known.knows(kind, *number), life_of(*number).has(Setting::ThreeNodes)));
        numbers.into_iter().take(shrinks).map(move |number| (kind, number))
    });
    let tell = |(kind, number): (&String, u64)| {
        let shown = |life: &Life| mismatch_of(life).filter(|found| found.kind == *kind);
        let smallest = shrink(life_of(number).clone(), Life::cuts, |life| shown(life).is_some());
        format!("Life {number}, shrunk for: {kind}\n{}", shown(&smallest).map(|found| found.story).unwrap_or_default())
    };
    child::on_all_processors(examples.collect(), tell).iter().for_each(|story| println!("{story}"));
}

pub fn run_outage(seeds: Range<u64>, shrinks: usize) {
    check("mirror-outage", seeds.start, &seeds.map(Life::drawn_outage).collect::<Vec<_>>(), shrinks);
}

pub fn run(seeds: Range<u64>, shrinks: usize) {
    check("mirror", seeds.start, &seeds.map(Life::drawn).collect::<Vec<_>>(), shrinks);
}

pub fn run_down(seeds: Range<u64>, shrinks: usize) {
    check("mirror-down", seeds.start, &seeds.map(Life::drawn_down).collect::<Vec<_>>(), shrinks);
}

/// Three nodes cost as much as two more steps on one.
pub fn run_short(depth: u64, shrinks: usize) {
    use Setting::{LoadBalancer, Prometheus, ThreeNodes};
    let less = depth.saturating_sub(2);
    check("mirror-short", 0, &Life::all_short(&[], depth), shrinks);
    check("mirror-short-three", 0, &Life::all_short(&[ThreeNodes], less), shrinks);
    check("mirror-short-balanced", 0, &Life::all_short(&[ThreeNodes, LoadBalancer, Prometheus], less), shrinks);
}

#[test]
fn some_random_lives_and_the_shortest_equal_the_specification() {
    let lives = if cfg!(debug_assertions) { 8 } else { 30 };
    run(0..lives, 0);
    run_down(0..30, 0);
    run_outage(0..4, 0);
    run_short(2, 0);
}

/// In each, an ended alert stayed in its group too long, a firing stayed due for too long, or a repeat came late.
#[test]
fn lives_that_once_differed_equal_the_specification() {
    let lives = [10133, 10644, 20189, 20592, 20769, 21405, 21565, 31011].map(Life::calm);
    assert_eq!(findings(0, &lives), Findings::new());
}

#[test]
fn lives_that_differ_for_a_known_cause_are_no_findings() {
    let lives = [Life::drawn(202_701_011_645), Life::drawn_down(202_701_011_002), Life::drawn_down(950_612)];
    assert_eq!(findings(0, &lives), Findings::new());
}

/// A line of `found.jsonl`.
#[derive(serde::Deserialize)]
struct Found {
    about: String,
    /// The life differs without this switch.
    needs: Option<Difference>,
    life: Life,
}

#[test]
fn shrunk_lives_meet_the_specification_and_need_their_switches() {
    let text =
        std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/simulation/mirror/found.jsonl")).unwrap();
    for Found { about, needs, life } in text.lines().map(|line| serde_json::from_str(line).unwrap()) {
        let story = |switches| compare(&life, Player::Carillon, switches).map(|found| found.story);
        // That switch would excuse the lives about failing receivers.
        let switches = if needs.is_some() { Differences::ALL } else { Differences::ALL.without(Difference::OwnTimes) };
        assert_eq!(story(switches), None, "{about}");
        assert!(needs.is_none_or(|switch| story(switches.without(switch)).is_some()), "{about}");
    }
}

#[test]
#[ignore = "tests a judge or the model: see .ci/simulations"]
fn a_planted_fault_turns_the_mirror_red() {
    let lives = Life::all_short(&[Setting::PlantedFault], 2);
    let known = Baseline::of("mirror-short");
    let all = 0..lives.len() as u64;

    // One red life is enough, so those after it are not played.
    let mut batches = all.clone().step_by(LIVES_PER_PROCESS).zip(lives.chunks(LIVES_PER_PROCESS));
    assert!(batches.any(|(first, batch)| !known.news(&all, &findings(first, batch)).is_empty()));
}

#[test]
#[ignore = "tests a judge or the model: see .ci/simulations"]
fn the_random_lives_need_each_switch() {
    for (switch, _) in ROWS {
        let without = Player::Steady(Differences::ALL.without(switch));
        assert!((0..2000).any(|seed| compare(&Life::calm(seed), without, Differences::ALL).is_some()), "{switch:?}");
    }
    assert!(
        (0..20).all(|seed| compare(&Life::drawn(seed), Player::Steady(Differences::ALL), Differences::ALL).is_none())
    );
}
