//! The long life, a soak test in virtual time (docs/developing/testing.md): three nodes, and one without peers, outlive
//! their retention many times. Their messages equal those of the specification, nothing grows, and at rest their
//! digests agree.
//!
//! The class `long` shortens the retention and the maintenance interval, and probes rarely. `long-days` has no flag but
//! `--cluster.peer`. In both, the model's log never expires.

mod census;
mod draw;
mod growth;
mod life;
mod messages;
mod play;
mod rest;
mod site;

use std::{ops::Range, time::Duration};

pub use self::life::Scale;
use self::{life::Life, site::Cast};
use crate::{
    baseline::{self, Findings},
    child,
};

const LIFE: &str = "CARILLON_LONG_LIFE";
/// So many of the failing lives are printed.
const SHOWN_MAX: usize = 3;

struct Harm {
    kind: String,
    story: String,
}

#[test]
#[ignore = "one long life, for the other tests"]
fn one_life() {
    let Ok(wanted) = std::env::var(LIFE) else { return };
    let (seed, scale, cast) = serde_json::from_str(&wanted).expect("seed, scale and cast");
    let panics = child::prepare();

    let life = Life::drawn(seed, scale);
    let specified = play::play(&life, Cast::Specification).deliveries;
    let course = play::play(&life, cast);
    assert_eq!(panics(), 0, "a task has panicked");

    crate::record::print(&course.deliveries);
    println!("\n{}", life.summary());
    println!("{cast:?}: {} messages, {} specified", course.deliveries.len(), specified.len());
    println!("{}", course.growth.table());

    let mut harms = Vec::from_iter(messages::harm(&life, cast, &specified, &course.deliveries));
    harms.extend(course.growth.harms());
    harms.extend(course.rests.harms());
    harms.iter().for_each(|Harm { kind, story }| println!("{kind}\n{story}"));

    let kinds: Vec<_> = harms.iter().map(|harm| &harm.kind).collect();
    println!("{}{}", child::RESULT, serde_json::to_string(&kinds).expect("plain data"));
}

/// The kinds of harm in a life, and all that it printed.
fn live(seed: u64, scale: Scale, cast: Cast) -> (Vec<String>, String) {
    let limit = match scale {
        Scale::Shortened(retentions) => Duration::from_mins(retentions),
        Scale::Defaults => Duration::from_hours(3),
    };
    let wanted = serde_json::to_string(&(seed, scale, cast)).expect("plain data");

    let (result, output) = child::run_within(limit, "long::one_life", &[(LIFE, wanted)]);
    let kinds = result.map(|text| serde_json::from_str(&text).expect("a result"));
    (kinds.unwrap_or_else(|| vec!["a crash".to_owned()]), output)
}

pub fn run(suite: &str, seeds: Range<u64>, scale: Scale) {
    let jobs: Vec<_> = seeds.clone().flat_map(|seed| [(seed, Cast::Three), (seed, Cast::Alone)]).collect();
    let lives = child::on_all_processors(jobs.clone(), |(seed, cast)| live(seed, scale, cast));
    let is_replay = seeds.end - seeds.start == 1;

    let mut found = Findings::new();
    let mut failed = 0;
    for ((seed, cast), (kinds, output)) in jobs.into_iter().zip(&lives) {
        let has_failed = !kinds.is_empty();
        failed += usize::from(has_failed);
        if is_replay || (has_failed && failed <= SHOWN_MAX) {
            println!("{output}\nCARILLON_CLASS={suite} CARILLON_SEED={seed}\n");
        }

        for kind in kinds {
            found.entry(format!("{kind} ({cast:?})")).or_default().insert(seed);
        }
    }

    println!("{suite}: {failed} of {} lives fail", lives.len());
    baseline::check(suite, &seeds, &found);
}
