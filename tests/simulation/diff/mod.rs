//! Holds `carillonctl diff` against rehearsals of the pipeline, for random edits of random configurations. It judges
//! `--exit-code`, and the manual's recipe for CI.
//!
//! `CARILLON_SEEDS` sets their number and `CARILLON_SEED` the first. Alerts start and end on whole hours, as time
//! intervals do, so that a delay which is allowed cannot turn into a loss.

mod harm;
mod maker;
mod slips;

use std::{collections::BTreeMap, path::Path};

use carillon::{
    base::clock::{Clock, Time},
    carillonctl::{self, Action, CtlError, read_command_line},
    config::{self, LoadOptions, Loaded},
};
use chrono::{DurationRound as _, TimeDelta};
use serde_json::Value;

use self::{
    harm::{Harm, harm, harm_in_a_group, harm_to_a_lone_alert, lost_page},
    maker::{CHAT, Maker, split_chat, with_copies},
    slips::{SLIPS, Slip},
};
use crate::child;

fn load(config: &Value) -> Option<Loaded> {
    config::parse(&config.to_string(), Path::new(""), &LoadOptions::default()).ok()
}

/// The `--fail-on` of the manual's recipe for CI.
fn recipe() -> &'static str {
    let (_, section) = include_str!("../../../docs/test-a-configuration.md").split_once("## In CI").unwrap();
    section.split_whitespace().find(|word| word.starts_with("--fail-on=")).unwrap()
}

fn passes(flag: &str, old: &Value, new: &Value) -> bool {
    let folder = tempfile::tempdir().unwrap();
    let files = [("old", old), ("new", new)].map(|(name, config)| {
        std::fs::write(folder.path().join(name), config.to_string()).unwrap();
        folder.path().join(name).display().to_string()
    });
    let line = ["diff", flag].map(str::to_owned).into_iter().chain(files);
    let Ok(Action::Run(cli)) = read_command_line(line, || Ok(BTreeMap::new())) else {
        panic!("the command line is wrong")
    };
    match carillonctl::run(*cli, &mut Vec::new()) {
        Ok(()) => true,
        Err(CtlError::GoElsewhere(_) | CtlError::ComeLater(_) | CtlError::FailOn(_)) => false,
        Err(other) => panic!("{other}\n{old}\n{new}"),
    }
}

/// What `diff` said about one seed's edit, its slip and their harmless counterparts.
struct Verdict {
    harm: Harm,
    has_passed: bool,
    must_fail_recipe: bool,
    has_passed_recipe: bool,
    slip: Slip,
    must_fail_slip: bool,
    has_passed_slip: bool,
    wrong: Vec<String>,
}

fn verdict_of(seed: u64, start: Time) -> Verdict {
    let mut maker = Maker::new(seed, start);
    let old = maker.config();
    assert!(load(&old).is_some(), "{old}");

    let mut new = old.clone();
    while new == old || load(&new).is_none() {
        new = old.clone();
        maker.mutate(&mut new);
    }
    let mut same = old.clone();
    maker.reword("", &mut same);

    // Another place in the file must neither fail by itself nor hide the other edit.
    let name = maker.chance.pick(&["pager", CHAT, "nobody", "unused"]);
    let is_split = maker.chance.chance(30);
    let moved = |config: &Value| -> Value {
        let mut config = config.clone();
        if is_split {
            split_chat(&mut config);
        }
        config.to_string().replace(&format!("{name:?}"), "\"new-name\"").parse().unwrap()
    };

    let mut wrong = Vec::new();
    for (flag, harmless) in [("--exit-code", moved(&same)), (recipe(), moved(&with_copies(&same)))] {
        if !passes(flag, &old, &harmless) {
            wrong.push(format!("seed {seed}: a false alarm of {flag}\n{old}\n{harmless}"));
        }
    }

    let files = [&load(&old).unwrap(), &load(&new).unwrap()];
    let lives = [4, 10, 40].map(|alerts| maker.life(alerts));
    let new = moved(&new);

    let (harm, example) = lives.iter().map(|life| harm(files[0], files[1], life)).max().unwrap();
    let has_passed = passes("--exit-code", &old, &new);
    if has_passed && harm == Harm::LostOrLate {
        wrong.push(format!("seed {seed}: missed {example}\n{old}\n{new}"));
    }

    let harm_to_a_page = harm_to_a_lone_alert(files, &lives[2])
        .or_else(|| harm_in_a_group(files, &lives[2]))
        .or_else(|| lost_page(files, &lives[2]));
    let has_passed_recipe = passes(recipe(), &old, &new);
    if has_passed_recipe && let Some(example) = &harm_to_a_page {
        wrong.push(format!("seed {seed}: the recipe missed {example}\n{old}\n{new}"));
    }

    let prone = maker.prone_to_slips(&old);
    let [before, harmless] = maker.harmless_edits(&prone);
    let harmless = moved(&harmless);
    if !passes(recipe(), &before, &harmless) {
        wrong.push(format!("seed {seed}: a false alarm for rules or webhooks\n{before}\n{harmless}"));
    }

    let slip = SLIPS[usize::try_from(seed).unwrap() % SLIPS.len()];
    let slipped = maker.slipped(&prone, slip);
    let lost = lost_page([&load(&prone).unwrap(), &load(&slipped).unwrap()], &lives[2]);
    let slipped = moved(&slipped);
    let has_passed_slip = passes(recipe(), &prone, &slipped);
    if has_passed_slip && let Some(example) = &lost {
        wrong.push(format!("seed {seed}: the recipe missed {slip:?}: {example}\n{prone}\n{slipped}"));
    }

    Verdict {
        harm,
        has_passed,
        must_fail_recipe: harm_to_a_page.is_some(),
        has_passed_recipe,
        slip,
        must_fail_slip: lost.is_some(),
        has_passed_slip,
        wrong,
    }
}

#[test]
#[ignore = "a sweep of random cases: see .ci/simulations"]
fn diff_fails_for_every_harmful_edit_and_passes_every_rewording() {
    let number = |name, default: u64| std::env::var(name).map_or(default, |text| text.parse().unwrap());
    let start = Clock::system().now().duration_trunc(TimeDelta::days(1)).unwrap() + TimeDelta::days(2);
    let first = number("CARILLON_SEED", 0);
    let seeds = first..first + number("CARILLON_SEEDS", 6);

    let result = |has_passed| if has_passed { "passed" } else { "failed" };
    let mut counts = BTreeMap::new();
    let mut slip_counts = BTreeMap::new();
    let mut recipe_counts = BTreeMap::new();
    let mut wrong = Vec::new();
    for verdict in child::on_all_processors(seeds.collect(), |seed| verdict_of(seed, start)) {
        *counts.entry((verdict.harm, result(verdict.has_passed))).or_insert(0) += 1;
        let harm = if verdict.must_fail_recipe { Harm::LostOrLate } else { Harm::None };
        *recipe_counts.entry((harm, result(verdict.has_passed_recipe))).or_insert(0) += 1;
        let harm = if verdict.must_fail_slip { Harm::LostOrLate } else { Harm::None };
        *slip_counts.entry((harm, result(verdict.has_passed_slip), verdict.slip)).or_insert(0) += 1;
        wrong.extend(verdict.wrong);
    }

    println!("--exit-code: {counts:?}\n{}: {recipe_counts:?}\nslips: {slip_counts:?}", recipe());
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(counts.contains_key(&(Harm::LostOrLate, "failed")));
    assert!(recipe_counts.contains_key(&(Harm::LostOrLate, "failed")));
    assert!(slip_counts.keys().any(|(harm, ..)| *harm == Harm::LostOrLate));
}
