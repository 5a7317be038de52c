//! Scripted lives for the rules for ends that no random life meets: one takes a day, and one a node that has its
//! notification log but no alerts.

use super::{
    life::{Edition, Fault, Life, Step},
    stage::{BEAT, Player, Stage},
};
use crate::{
    alertmanager::{Difference, Differences},
    scenario::{Ms, SECOND},
    twin::{
        destinations::Delivery,
        life::{HOUR, MINUTE},
    },
};

const A: usize = 0;
const B: usize = 1;

/// The minute of each message to the pager, and whether each of its alerts fires.
type Pages = Vec<(Ms, Vec<(usize, bool)>)>;

/// Lets the player notify A and B, and then plays the script.
fn pages(player: Player, script: fn(&mut Stage<'_>)) -> Pages {
    let life = Life::default();
    let mut stage = Stage::new(&life, player);
    take(&mut stage, &[Step::Fire(A), Step::Fire(B)], MINUTE);
    script(&mut stage);

    let deliveries = stage.around.destinations.deliveries.lock();
    let to_pager = deliveries.iter().filter(|one| !one.url.ends_with('1'));
    let page = |one: &Delivery| {
        let mut alerts: Vec<_> = one.alerts.iter().map(|said| (said.alert.0, said.fires)).collect();
        alerts.sort_unstable();
        (one.sent / MINUTE, alerts)
    };
    to_pager.map(page).collect()
}

fn take(stage: &mut Stage<'_>, steps: &[Step], then_wait: Ms) {
    for step in steps {
        stage.take(*step);
        stage.wait(BEAT);
    }
    stage.wait(then_wait);
}

/// Checks that Carillon does what the specification does, and what the model without `switch` does not.
fn assert_needs(switch: Difference, script: fn(&mut Stage<'_>)) {
    let ours = pages(Player::Carillon, script);
    assert_eq!(ours, pages(Player::Restarted(Differences::ALL), script));
    assert_ne!(ours, pages(Player::Restarted(Differences::ALL.without(switch)), script));
}

#[test]
#[ignore = "tests a judge or the model: see .ci/simulations"]
fn a_silenced_end_is_due_after_a_day() {
    assert_needs(Difference::SilencedEndIsDue, |stage| {
        take(stage, &[Step::Silence(A), Step::Resolve(B)], 2 * MINUTE);
        take(stage, &[Step::Resolve(A)], 12 * HOUR);
        // A silence lasts for a day.
        take(stage, &[Step::Silence(A)], 13 * HOUR);
    });
}

#[test]
fn a_node_that_lacks_a_notified_alert_after_its_start_waits_for_it() {
    assert_needs(Difference::WaitsForLackingAlert, |stage| {
        stage.restart_without_alerts();
        take(stage, &[Step::Resolve(A)], 5 * MINUTE);
    });
}

#[test]
fn an_alert_that_has_moved_to_another_route_is_not_lacking() {
    let script = |stage: &mut Stage<'_>| {
        take(stage, &[Step::Edit(Edition::WithoutB), Step::Node(Fault::Stop, None)], BEAT);
        take(stage, &[Step::Node(Fault::Start, None), Step::Resolve(A)], 110 * SECOND);
    };

    for player in [Player::Carillon, Player::Restarted(Differences::ALL)] {
        let pages = pages(player, script);
        assert_eq!(pages.last().map(|(_, alerts)| &alerts[..]), Some(&[(A, false)][..]), "{pages:?}");
    }
}
