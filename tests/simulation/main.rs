//! Whole nodes in virtual time: alerts in, notifications out, and everything in between that can go wrong, from one
//! seed. Checkers hold what the receivers heard against what was true.
//!
//! ```text
//! cargo test --profile quick --test simulation -- no_fault --nocapture
//! ```
//!
//! A life is one generated test case. The mirror is a differential test against a model of Alertmanager. The twin is a
//! comparative test, in which an independent oracle says whether Carillon or the model did worse.
//!
//! | variable | meaning |
//! |---|---|
//! | `CARILLON_SEEDS` | how many seeds; default: one for each class, of 5 minutes in a debug build |
//! | `CARILLON_SEED` | the first one; alone it replays one run and prints its course |
//! | `CARILLON_MINUTES` | virtual minutes of each run, 10 |
//! | `CARILLON_CLASS` | only this class of faults; otherwise the seed decides |
//! | `CARILLON_SHRINK` | in the twin, the mirror and `calls`: how many failing seeds of each harm are shrunk, 1 |
//! | `CARILLON_KEEP` | in the twin: a file that gets the shrunk lives, in the form of `twin/found.jsonl` |
//! | `CARILLON_DEPTH` | in the class `mirror-short`: the number of steps, 4 |
//! | `CARILLON_RETENTIONS` | in the class `long`: the length of a life, 20 |
//! | `CARILLON_ACCEPT` | `1`: the findings of this run become the known ones |
//! | `CARILLON_RECORD` | a directory that gets all messages, to compare two builds |
//! | `CARILLON_BUILD` | another build of this test, such as an earlier commit's, plays and judges the runs |
//! | `CARILLON_NODES` | `alertmanagers`: all nodes are models of Alertmanager, and a migration replaces it by itself |
//! | `CARILLON_LOG` | with one seed: the log of the nodes, a filter like `debug` or `carillon::cluster=trace` |
//!
//! The nodes are those of the product (`app::Node`) on a simulated machine: clock, network, disk and receivers.

mod alertmanager;
mod baseline;
mod budgets;
mod chance;
mod child;
mod diff;
mod faults;
mod flushes;
mod frozen;
mod history;
mod idle;
mod judge;
mod knowledge;
mod late_requests;
mod long;
mod losses;
mod mirror;
mod node;
mod on_call;
mod pager;
mod paths;
mod process;
mod receiver;
mod record;
mod routing;
mod run;
mod scenario;
mod senders;
mod shadow;
#[path = "../support/skip.rs"]
mod skip;
mod stories;
mod table;
mod topologies;
mod twin;
mod without;

use std::time::Duration;

use scenario::{CLASSES, Class, NAMED_CLASSES, Scenario, Together};
use table::{Line, Table};
use without::Without;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Default seeds: each class once.
const SEEDS: std::ops::Range<u64> = 0..CLASSES.len() as u64;
const MINUTES: u64 = 10;
const MINUTES_MIN: u64 = 5;
const ONE: &str = "CARILLON_SIMULATE_ONE";
/// Prefix of the lines with the kinds of a child's violations.
const HARM: &str = "HARM ";

fn number(name: &str) -> Option<u64> {
    let text = std::env::var_os(name)?;
    let number = text.to_str().and_then(|text| text.parse().ok());
    assert!(number.is_some(), "{name} is no number: {}", text.display());
    assert!(number != Some(0) || !["CARILLON_SEEDS", "CARILLON_DEPTH"].contains(&name), "{name}=0 would test nothing");
    number
}

fn class_of(seed: u64) -> Class {
    let wanted = std::env::var("CARILLON_CLASS").ok();
    let named = wanted.map(|name| {
        *CLASSES
            .iter()
            .chain(NAMED_CLASSES)
            .find(|class| class.name == name)
            .unwrap_or_else(|| panic!("there is no class {name}"))
    });
    named.unwrap_or(CLASSES[usize::try_from(seed % CLASSES.len() as u64).unwrap_or(0)])
}

/// What a child is to run.
fn scenario(seed: u64, together: Together) -> Scenario {
    Scenario::drawn(seed, class_of(seed), together, number("CARILLON_MINUTES").unwrap_or(MINUTES).max(MINUTES_MIN))
}

/// Run in a process of its own by the other tests.
#[test]
#[ignore = "one seed, for the other tests"]
fn one_seed() {
    let Ok(wanted) = std::env::var(ONE) else { return };
    let (seed, together) = wanted.split_once(' ').expect("seed and kind");
    let scenario = scenario(seed.parse().expect("a number"), Together::named(together).expect("a kind"));
    let panics = child::prepare();
    let outcome = run::run(&scenario);
    let mut verdict = outcome.verdict;
    let panics = panics();
    if panics > 0 {
        verdict.violation(0, format!("PANIC: {panics} times"));
    }
    verdict.violations.sort();
    let is_alone = std::env::var("CARILLON_TRACE").is_ok();
    if is_alone || !verdict.violations.is_empty() {
        println!(
            "{} nodes, group_wait {} group_interval {} repeat {} post {} ms, skew {:?}, calm from {}",
            scenario.nodes,
            scenario.group_wait,
            scenario.group_interval,
            scenario.repeat_interval,
            scenario.post_interval,
            scenario.skew,
            scenario.calm_from
        );
        let from = if is_alone { 0 } else { verdict.violations[0].0.saturating_sub(120_000) };
        let until = if is_alone { u64::MAX } else { verdict.violations[0].0 + 1_000 };
        let shown = outcome.trace.iter().filter(|(at, _)| (from..until).contains(at));
        let lines: Vec<String> = shown.map(|(at, line)| format!("{:8}.{:03} {line}", at / 1000, at % 1000)).collect();
        lines[lines.len().saturating_sub(if is_alone { usize::MAX } else { 80 })..]
            .iter()
            .for_each(|line| println!("{line}"));
        verdict.violations.iter().for_each(|(at, text)| println!("{:8}.{:03} {text}", at / 1000, at % 1000));
    }
    let harms = verdict.violations.iter().filter_map(|(_, text)| text.split([' ', ':']).next());
    harms.collect::<std::collections::BTreeSet<_>>().iter().for_each(|harm| println!("{HARM}{harm}"));
    let line = Line::of(&scenario, &verdict, outcome.mark, processor_time());
    println!("{}{}", child::RESULT, line.write());
}

/// CPU time of this process; zero outside Linux.
fn processor_time() -> Duration {
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    let fields = stat.rsplit(") ").next().unwrap_or_default().split(' ');
    // In user and in system mode, in hundredths of a second.
    let ticks: u64 = fields.skip(11).take(2).filter_map(|ticks| ticks.parse::<u64>().ok()).sum();
    Duration::from_millis(10 * ticks)
}

struct Child {
    seed: u64,
    line: Option<Line>,
    output: String,
}

fn simulate(seed: u64, together: Together, minutes: u64, trace: bool) -> Child {
    simulate_class(seed, together, None, minutes, trace)
}

fn simulate_class(seed: u64, together: Together, class: Option<&str>, minutes: u64, trace: bool) -> Child {
    let mut variables = vec![(ONE, format!("{seed} {}", together.name())), ("CARILLON_MINUTES", minutes.to_string())];
    variables.extend(class.map(|class| ("CARILLON_CLASS", class.to_owned())));
    variables.extend(trace.then(|| ("CARILLON_TRACE", "1".to_owned())));
    let (result, output) = child::run("one_seed", &variables);
    Child { seed, line: result.and_then(|text| Line::read(&text)), output }
}

/// Runs seeds on all processors. Returns the table, and what the failed ones said.
fn simulate_all(seeds: std::ops::Range<u64>, together: Together, minutes: u64) -> (Table, Vec<Child>) {
    let is_alone = seeds.end - seeds.start == 1;
    let mut children = child::on_all_processors(seeds.collect(), |seed| simulate(seed, together, minutes, is_alone));
    let mut table = Table::default();
    children.iter().filter_map(|child| child.line.as_ref()).for_each(|line| table.add(line));
    children.retain(|child| is_alone || child.line.as_ref().is_none_or(|line| line.violations > 0));
    (table, children)
}

#[test]
fn no_fault_makes_three_nodes_break_a_promise() {
    let (first, count) = match (number("CARILLON_SEED"), number("CARILLON_SEEDS")) {
        (None, None) => (SEEDS.start, SEEDS.end - SEEDS.start),
        (first, count) => (first.unwrap_or(0), count.unwrap_or(1)),
    };
    let (class, shrinks) = (std::env::var("CARILLON_CLASS").ok(), number("CARILLON_SHRINK").unwrap_or(1) as usize);
    match class.as_deref() {
        Some("twin") => return twin::run(first..first + count, shrinks),
        Some("frozen") => return frozen::run(first..first + count),
        Some("topologies") => return topologies::run(first..first + count),
        Some("mirror") => return mirror::run(first..first + count, shrinks),
        Some("mirror-outage") => return mirror::run_outage(first..first + count, shrinks),
        Some("calls") => return mirror::calls::run(first..first + count, shrinks),
        Some("mirror-down") => return mirror::run_down(first..first + count, shrinks),
        Some(suite @ "long") => {
            let scale = long::Scale::Shortened(number("CARILLON_RETENTIONS").unwrap_or(20));
            return long::run(suite, first..first + count, scale);
        }
        Some(suite @ "long-days") => return long::run(suite, first..first + count, long::Scale::Defaults),
        Some("mirror-short") => return mirror::run_short(number("CARILLON_DEPTH").unwrap_or(4), shrinks),
        _ => {}
    }
    // A debug build is too slow for so many long runs. A seed that is asked for always has the same length.
    let is_brief = cfg!(debug_assertions) && number("CARILLON_SEED").or(number("CARILLON_SEEDS")).is_none();
    let minutes = number("CARILLON_MINUTES").unwrap_or(if is_brief { MINUTES_MIN } else { MINUTES });
    let together = std::env::var("CARILLON_NODES").map_or(Some(Together::Cluster), |name| Together::named(&name));
    let (table, failed) = simulate_all(first..first + count, together.expect("a kind of nodes"), minutes);
    let shown = if count == 1 { 1 } else { 3 };
    for child in failed.iter().take(shown) {
        println!(
            "{}\nCARILLON_MINUTES={minutes} CARILLON_SEED={} ({})\n",
            child.output,
            child.seed,
            class_of(child.seed).name
        );
    }
    println!("{}", table.text());
    // Another length, or other nodes, make another life of the same seed.
    let is_usual = minutes == MINUTES && together == Some(Together::Cluster);
    let suite = if is_usual { class.as_deref().unwrap_or("faults") } else { "unusual" };
    baseline::check(suite, &(first..first + count), &findings(&failed));
    assert_eq!(table.overruns(), Vec::<String>::new());
}

fn findings(children: &[Child]) -> baseline::Findings {
    let mut found = baseline::Findings::new();
    for child in children {
        let harms = child.output.lines().filter_map(|line| line.strip_prefix(HARM));
        for harm in harms.chain(child.line.is_none().then_some("CRASH")) {
            found.entry(format!("{harm} in {}", class_of(child.seed).name)).or_default().insert(child.seed);
        }
    }
    found
}

#[test]
#[ignore = "tests a judge or the model: see .ci/simulations"]
fn the_judge_fails_nodes_that_do_not_communicate() {
    let (table, failed) = simulate_all(0..2, Together::Not, MINUTES_MIN);
    assert!(!baseline::Baseline::of("faults").news(&(0..2), &findings(&failed)).is_empty());
    let sums = simulate_some(Together::Not, "steady", 0..1);
    assert!(sums.duplicates > sums.needed, "duplicates {} of {} needed", sums.duplicates, sums.needed);
    assert!(table.sums().falses > 0, "of a load-balanced sender's alerts nodes alone say that they are over");
}

/// Runs seeds of one class with a rule taken away.
fn simulate_without(rule: Without, class: &'static str, seeds: std::ops::Range<u64>) -> Line {
    simulate_some(Together::Without(rule), class, seeds)
}

fn simulate_some(together: Together, class: &'static str, seeds: std::ops::Range<u64>) -> Line {
    let mut table = Table::default();
    for seed in seeds {
        let child = simulate_class(seed, together, Some(class), MINUTES_MIN, false);
        table.add(&child.line.unwrap_or_else(|| panic!("{}", child.output)));
    }
    table.sums()
}

#[test]
#[ignore = "tests a judge or the model: see .ci/simulations"]
fn nodes_that_only_wait_for_their_turn_repeat_each_other_and_say_what_is_not_true_any_more() {
    let sums = simulate_without(Without::Questions, "slow", 14..17);
    assert!(sums.duplicates > sums.needed / 10, "duplicates {} of {} needed", sums.duplicates, sums.needed);
    assert!(sums.stale > 0, "a slow firing message overtaken by the end");
}

#[test]
#[ignore = "tests a judge or the model: see .ci/simulations"]
fn disabling_a_cluster_rule_causes_more_wrong_messages() {
    type Figure = fn(&Line) -> u64;
    let cases: [(Without, &str, std::ops::Range<u64>, Figure); 4] = [
        (Without::Asking, "slow", 0..1, |line| line.duplicates),
        (Without::Claims, "slow", 0..1, |line| line.duplicates),
        (Without::Doubt, "lb+split", 0..2, |line| line.falses + line.untrue),
        (Without::Correction, "skew", 0..2, |line| line.falses),
    ];
    for (rule, class, seeds, figure) in cases {
        let [with, without] = [Together::Cluster, Together::Without(rule)]
            .map(|nodes| figure(&simulate_some(nodes, class, seeds.clone())));
        assert!(without > with, "in {class}, {without} are wrong without {}, and {with} with it", rule.name());
    }
}

#[test]
#[ignore = "tests a judge or the model: see .ci/simulations"]
fn nodes_that_do_not_heed_each_others_failures_try_a_receiver_that_is_out_more_often() {
    let [with, without] = [Together::Cluster, Together::Without(Without::Failures)]
        .map(|together| simulate_some(together, "refuse", 0..2));
    assert!(with.attempts < 10 * with.needed, "{} attempts for {} messages", with.attempts, with.needed);
    let least = with.attempts + with.attempts / 3;
    assert!(without.attempts > least, "{} attempts without the rule, {} with it", without.attempts, with.attempts);
}

#[test]
fn a_migration_has_fewer_faults_than_a_rolling_restart_of_alertmanager() {
    let [mixed, plain] =
        [Together::Cluster, Together::Alertmanagers].map(|nodes| simulate_some(nodes, "migration", 0..4));
    assert_eq!(mixed.violations, 0, "CARILLON_CLASS=migration CARILLON_MINUTES=5 CARILLON_SEEDS=4");
    assert!(mixed.needed > 0 && mixed.unknown + mixed.by_alertmanager < plain.by_alertmanager, "{mixed:?} {plain:?}");
}

#[test]
fn a_firing_is_notified_although_the_log_entry_of_the_resolution_before_it_died_with_its_node() {
    let child = simulate_class(11264, Together::Cluster, Some("migration"), MINUTES, false);
    assert!(child.line.is_some_and(|line| line.needed > 0 && line.violations == 0), "{}", child.output);
}

#[test]
fn a_firing_that_a_slow_clock_notified_behind_a_partition_is_resolved() {
    let child = simulate_class(200_396, Together::Cluster, Some("mixed+lb+skew"), MINUTES, false);
    assert!(child.line.is_some_and(|line| line.needed > 0 && line.violations == 0), "{}", child.output);
}

#[test]
fn acknowledgements_and_expected_alerts_survive_kills() {
    let child = simulate_class(0, Together::Cluster, Some("on-call"), MINUTES, false);
    assert!(child.line.is_some_and(|line| line.needed > 0 && line.violations == 0), "{}", child.output);
}

#[test]
fn two_runs_with_the_same_seed_are_identical() {
    let marks = |seed| [0, 0].map(|_| simulate(seed, Together::Cluster, MINUTES_MIN, false).line.map(|line| line.mark));
    let [first, again] = marks(2);
    assert!(first.is_some() && first == again, "{first:?} and {again:?}");
}
