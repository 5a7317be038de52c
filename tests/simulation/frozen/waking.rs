//! A scripted life (test case) in which the first node freezes while its question waits for a slow peer. Another node
//! then sends.

use super::{
    figures::{self, Figures},
    life::{Freeze, GROUP_WAIT, Life},
};
use crate::scenario::{Ms, SECOND, Together};

const STARTS: Ms = 30 * SECOND;
const DUE: Ms = STARTS + GROUP_WAIT;

fn assert_one_page_in_time(earlier: Option<Freeze>) {
    let slow_peer = Freeze { node: 1, span: DUE - 300..DUE + SECOND };
    let during_question = Freeze { node: 0, span: DUE + 750..DUE + 8750 };
    let life = Life {
        seed: 1,
        together: Together::Cluster,
        alerts: vec![STARTS..STARTS + 60 * SECOND; 5],
        freezes: earlier.into_iter().chain([slow_peer, during_question]).collect(),
    };

    let outcome = life.play();
    let figures = Figures::of(&life, &outcome.taken);
    let story = format!("seed {}: {:#?}", life.seed, outcome.trace);
    assert_eq!(outcome.verdict.violations, [], "{story}");
    assert_eq!(figures::losses(&life, &outcome.taken), [], "{story}");
    assert_eq!(figures.duplicates, 0, "{story}");
    assert!(figures.delay(100) < 15 * SECOND, "{story}");
}

#[test]
fn a_node_that_wakes_asks_before_it_sends() {
    assert_one_page_in_time(None);
}

#[test]
fn a_node_that_wakes_from_its_second_freeze_asks_before_it_sends() {
    assert_one_page_in_time(Some(Freeze { node: 0, span: DUE - 4 * SECOND..DUE - 2200 }));
}
