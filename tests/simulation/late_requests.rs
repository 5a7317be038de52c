//! A scripted run in which a node that is off the network closes an incident, after a peer has paged a new alert.

use crate::{
    faults::Act,
    run,
    scenario::{CLASSES, Class, Fault, Ms, SECOND, Scenario, Together},
    senders::{AlertLife, Firing, Truth},
};

fn alert(starts: Ms, ends: Ms) -> AlertLife {
    AlertLife { group: 0, firings: vec![Firing { starts, ends, is_explicit: true, accepted: vec![], ended: vec![] }] }
}

/// The group is flushed at 11 and 31, and its first alert ends at 16. The first node is off the network from 20 to 42.
/// Returns the status of each message, in the order of their arrival.
fn statuses_if_the_second_alert_begins_at(second: u64) -> Vec<&'static str> {
    let class = Class { faults: &[Fault::Offline], ..CLASSES[0] };
    let scenario = Scenario {
        nodes: 3,
        skew: vec![0; 3],
        integrations: 1,
        group_wait: SECOND,
        group_interval: 20 * SECOND,
        repeat_interval: 3600 * SECOND,
        ..Scenario::drawn(1, class, Together::Cluster, 2)
    };
    let truth = Truth::default();
    truth.facts().alerts = vec![alert(10 * SECOND, 16 * SECOND), alert(second * SECOND, Ms::MAX)];

    let outcome = run::play(&scenario, truth, vec![(20 * SECOND, Act::Unplug(0, 22 * SECOND))]);
    assert!(outcome.verdict.violations.is_empty(), "{:?} in {:#?}", outcome.verdict.violations, outcome.trace);
    outcome.taken.iter().map(|message| if message.closes_incident() { "resolved" } else { "firing" }).collect()
}

#[test]
fn a_page_of_the_same_flush_is_sent_once_more_after_a_late_resolved() {
    assert_eq!(statuses_if_the_second_alert_begins_at(24), ["firing", "firing", "resolved", "firing"]);
}

#[test]
fn a_page_of_the_next_incident_is_sent_once_more_after_a_late_resolved() {
    assert_eq!(statuses_if_the_second_alert_begins_at(36), ["firing", "resolved", "firing", "resolved", "firing"]);
}
