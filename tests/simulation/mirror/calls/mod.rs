//! The class `calls`: whoever Alertmanager calls, Carillon calls (docs/developing/testing.md). The model has all its
//! switches off here, so this judge does not change with the product.

mod causes;
mod demand;
mod tests;

use std::{collections::BTreeMap, ops::Range};

use serde::{Deserialize, Serialize};

use self::demand::{MissedCall, Played};
use super::{
    LIVES_PER_PROCESS, Mismatch,
    compare::{Message, story},
    in_child,
    life::{ALERTS, Life},
    play, play_lives_of_parent, print_smallest,
    stage::Player,
};
use crate::{
    alertmanager::Differences,
    baseline::{self, Findings},
    child,
    scenario::SECOND,
    twin::destinations::Delivery,
};

/// What the judge says of one life.
#[derive(Default, Serialize, Deserialize)]
struct Verdict {
    /// The number of the model's calls.
    calls: usize,
    /// The cause of each missed call that has a known one.
    causes: Vec<String>,
    /// The first missed call without a known cause.
    fault: Option<Mismatch>,
}

#[test]
#[ignore = "some lives, for the other tests"]
fn some_lives() {
    play_lives_of_parent(|life| verdict_on(life, Player::Carillon));
}

fn verdicts(lives: &[Life]) -> Vec<Verdict> {
    in_child("mirror::calls::some_lives", lives)
}

/// The steps have the times that they have in the mirror.
fn verdict_on(life: &Life, player: Player) -> Verdict {
    let (timeline, specified) = play::lead(life, Differences::ALL);
    let model = play::watch(life, &timeline, Player::Steady(Differences::NONE));
    let ours = play::follow(life, &timeline, player);
    judge(&Played { life, timeline: &timeline, model: &model, specified: &specified[0], ours: &ours })
}

fn judge(played: &Played<'_>) -> Verdict {
    let mut verdict = Verdict { calls: played.calls(), ..Verdict::default() };

    let missed = played.missed_calls();
    for same_call in missed.chunk_by(|one, next| (one.pager, one.at) == (next.pager, next.at)) {
        if let Some(call) = same_call.iter().find(|call| played.cause_of(call).is_none()) {
            verdict.fault.get_or_insert_with(|| fault(played, call));
        } else {
            verdict.causes.extend(played.cause_of(&same_call[0]).map(str::to_owned));
        }
    }
    verdict
}

fn fault(played: &Played<'_>, call: &MissedCall) -> Mismatch {
    let kind = if call.open_since.is_some() { "an open incident swallows a call" } else { "a call is late or missing" };
    let about = format!("It is the call for {} at {} s.", ALERTS[call.alert], call.at / SECOND);

    let to_pager = |messages: &[Delivery]| {
        messages.iter().filter(|message| played.pager_of(message) == call.pager).map(Message::of).collect()
    };
    let lists = [("Alertmanager", to_pager(&played.model.deliveries)), ("CARILLON", to_pager(played.ours))];
    Mismatch { kind: kind.to_owned(), story: format!("{about}\n{}", story(played.life, played.timeline, lists)) }
}

/// Plays the lives, counts the known causes, and prints the smallest form of `shrinks` lives for each kind of fault.
pub fn run(seeds: Range<u64>, shrinks: usize) {
    let lives: Vec<Life> = seeds.clone().map(Life::drawn_for_calls).collect();
    let all = child::on_all_processors(lives.chunks(LIVES_PER_PROCESS).collect(), verdicts);

    let mut calls = 0;
    let mut causes = BTreeMap::<String, usize>::new();
    let mut found = Findings::new();
    for (seed, verdict) in seeds.clone().zip(all.into_iter().flatten()) {
        calls += verdict.calls;
        for cause in verdict.causes {
            *causes.entry(cause).or_default() += 1;
        }
        if let Some(fault) = verdict.fault {
            found.entry(fault.kind).or_default().insert(seed);
        }
    }

    let fault_of = |life: &Life| verdicts(std::slice::from_ref(life)).remove(0).fault;
    print_smallest("calls", &found, |seed| &lives[(seed - seeds.start) as usize], fault_of, shrinks);

    println!("calls: Alertmanager makes {calls} calls in {} lives. Missed for a known cause:", lives.len());
    causes.iter().for_each(|(cause, count)| println!("{count:7} {cause}"));
    println!("Lives with a missed call that has none:");
    found.iter().for_each(|(kind, seeds)| println!("{:7} {kind}", seeds.len()));
    baseline::check("calls", &seeds, &found);
}
