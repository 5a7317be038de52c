//! Most messages here are the specification's, some with one fault added, so that no timing of the product moves them.

use super::{Verdict, causes, demand::Played, judge, run, verdict_on};
use crate::{
    alertmanager::Differences,
    mirror::{
        life::{
            Fault::Pause,
            Life,
            Setting::{self, InhibitorInGroup, LoadBalancer, ThreeNodes},
            Step::{self, Answer, Expire, Fire, Flush, Node, Reload, Resolve, Silence, Wait},
        },
        play,
        stage::Player,
    },
    scenario::SECOND,
    twin::destinations::Delivery,
};

fn life(settings: &[Setting], steps: &[Step]) -> Life {
    Life { settings: settings.iter().copied().collect(), steps: steps.to_vec() }
}

/// A warning is retried, and the critical alert joins its group and inhibits it.
fn escalation() -> Life {
    life(&[InhibitorInGroup], &[Answer(0, 503), Fire(0), Fire(2), Answer(0, 200)])
}

/// One of two alerts is silenced and the other ends. Then a third one fires.
fn repair() -> Life {
    life(&[], &[Fire(0), Fire(1), Flush, Silence(1), Resolve(0), Flush, Fire(3)])
}

fn verdict_with(life: &Life, damage: impl FnOnce(&mut Vec<Delivery>)) -> Verdict {
    let (timeline, specified) = play::lead(life, Differences::ALL);
    let model = play::watch(life, &timeline, Player::Steady(Differences::NONE));

    let mut ours = specified[0].deliveries.clone();
    damage(&mut ours);
    judge(&Played { life, timeline: &timeline, model: &model, specified: &specified[0], ours: &ours })
}

fn fault_with(life: &Life, damage: impl FnOnce(&mut Vec<Delivery>)) -> Option<String> {
    verdict_with(life, damage).fault.map(|fault| fault.kind)
}

fn delay_by(seconds: u64) -> impl FnOnce(&mut Vec<Delivery>) {
    move |ours| ours.iter_mut().for_each(|message| message.sent += seconds * SECOND)
}

fn drop_ends(ours: &mut Vec<Delivery>) {
    ours.retain(|message| message.alerts.iter().any(|said| said.fires));
}

#[test]
fn carillon_calls_after_an_escalation_a_repair_and_in_some_random_lives() {
    for life in [escalation(), repair()] {
        let verdict = verdict_on(&life, Player::Carillon);
        assert!(verdict.calls > 0 && verdict.causes.is_empty(), "{life:?}");
        assert_eq!(verdict.fault.map(|fault| fault.story), None);
    }
    run(0..4, 0);
}

#[test]
fn a_call_that_is_over_40_s_late_or_missing_is_found() {
    let page = life(&[], &[Fire(0)]);
    assert_eq!(fault_with(&page, delay_by(39)), None);

    for (life, seconds) in [(&page, 41), (&escalation(), 120)] {
        assert_eq!(fault_with(life, delay_by(seconds)).as_deref(), Some("a call is late or missing"));
        assert_eq!(fault_with(life, Vec::clear).as_deref(), Some("a call is late or missing"));
    }
}

#[test]
fn a_firing_in_an_incident_that_was_never_closed_is_no_call() {
    assert_eq!(fault_with(&repair(), |_| ()), None);
    assert_eq!(fault_with(&repair(), drop_ends).as_deref(), Some("an open incident swallows a call"));
}

#[test]
fn a_reload_excuses_a_late_call_only_until_the_next_flush() {
    let life = life(&[], &[Silence(0), Fire(0), Flush, Wait, Wait, Reload, Wait, Wait, Fire(1)]);
    assert_eq!(verdict_with(&life, |_| ()).causes, [causes::RELOAD]);
    assert_eq!(fault_with(&life, delay_by(20)).as_deref(), Some("a call is late or missing"));
}

#[test]
fn an_unsent_end_is_excused_only_if_it_may_be_held() {
    let life = |end| {
        life(&[ThreeNodes, LoadBalancer], &[Fire(0), Flush, Node(Pause, Some(2)), end, Flush, Flush, Fire(1), Flush])
    };
    assert_eq!(verdict_with(&life(Expire(0)), drop_ends).causes, [causes::HELD_END]);
    assert!(fault_with(&life(Resolve(0)), drop_ends).is_some());
}
