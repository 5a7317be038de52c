//! Large messages that wait for room in their integration's share.

use std::collections::BTreeSet;

use super::world::{Answer, Setup, World};
use crate::alert::own::UNDELIVERED_ALERT;

const GROUPS: usize = 30;

/// Posts one alert of 100 kB for each of `names`, to the receiver `to`.
fn post_large(world: &World, names: impl IntoIterator<Item = String>, to: &str) {
    for name in names {
        let mut posted = world.posted(&[("alertname", &name), ("to", to)], None, None);
        posted.annotations = vec![("text".into(), "x".repeat(100_000).into())];
        world.put(&[posted]);
    }
}

/// Returns a world at second 2, in which a storm fills most of the budget. Its receiver has four webhooks, of which the
/// first three take 10 s for each message.
async fn storm() -> World {
    let world = World::new(Setup {
        group_by: vec!["alertname"],
        hooks: vec![true; 4],
        others: vec!["db"],
        ..Setup::new(1.0, 300.0, 3600.0)
    });
    world.alerts.set_memory_max(7 << 19);
    for index in 0..3 {
        world.hook(index).script(vec![Answer::AcceptAfter(10.0); GROUPS]);
    }

    post_large(&world, (0..GROUPS).map(|group| format!("storm{group}")), "all");
    world.at(2.0).await;
    world
}

fn told(world: &World, index: usize) -> BTreeSet<String> {
    world.hook(index).requests().into_iter().filter(|request| request.accepted).flat_map(|sent| sent.firing).collect()
}

#[tokio::test(start_paused = true)]
async fn a_storm_to_slow_integrations_is_sent_in_turns_and_each_message_once() {
    let world = storm().await;
    world.at(120.0).await;

    for index in 0..3 {
        assert_eq!((told(&world, index).len(), world.hook(index).requests().len()), (GROUPS, GROUPS));
    }
    // A third of half the budget has room for three messages.
    assert_eq!([0, 1, 2].map(|index| world.hook(index).most_at_once()), [3; 3]);
    assert!(world.metric("notifications_in_flight_limit_reached_total") > 0);
    assert_eq!(world.metric("notifications_in_flight"), 0);
}

#[tokio::test(start_paused = true)]
async fn a_full_share_delays_no_other_integration_and_no_alarm() {
    let world = storm().await;
    assert_eq!(told(&world, 3).len(), GROUPS);

    post_large(&world, ["large".to_owned()], "db");
    post_large(&world, [UNDELIVERED_ALERT.to_owned()], "all");
    world.at(3.5).await;

    assert_eq!(world.hook_of("db", 0).accepted(), ["3.0 first notification: large"]);
    let at_once = world.hook(0).requests().into_iter().filter(|request| request.at > 2.0).flat_map(|sent| sent.firing);
    assert_eq!(at_once.filter(|name| name == UNDELIVERED_ALERT).count(), 1);
}

#[tokio::test(start_paused = true)]
async fn an_alert_that_resolves_while_it_waits_for_memory_is_notified() {
    let world = storm().await;
    let now = world.clock.now();
    for group in 0..GROUPS {
        let name = format!("storm{group}");
        let mut posted = world.posted(&[("alertname", &name), ("to", "all")], Some(world.start), Some(now));
        posted.annotations = vec![("text".into(), "x".repeat(100_000).into())];
        world.put(&[posted]);
    }

    world.at(120.0).await;
    assert_eq!(told(&world, 0).len(), GROUPS);
}

#[tokio::test(start_paused = true)]
async fn a_reload_that_removes_an_integration_frees_the_memory_for_the_others() {
    let mut world = storm().await;
    let begun = world.hook(2).requests().len();
    world.reload(Setup { hooks: vec![true; 2], ..world.setup.clone() });
    world.at(120.0).await;

    assert_eq!([0, 1].map(|index| told(&world, index).len()), [GROUPS; 2]);
    assert_eq!(world.hook(2).requests().len(), begun);
    assert_eq!(world.metric("notifications_in_flight"), 0);
}

#[tokio::test(start_paused = true)]
async fn a_group_is_charged_for_each_of_its_integrations_also_after_a_reload() {
    let mut world = World::new(Setup { group_by: vec!["alertname"], ..Setup::new(1.0, 5.0, 3600.0) });
    world.fire(&["a", "b"]);
    assert_eq!(world.dispatcher.groups_bytes(), 2 * (2 << 10));

    world.reload(Setup { hooks: vec![true; 5], ..world.setup.clone() });
    assert_eq!(world.dispatcher.groups_bytes(), 2 * (6 << 10));

    world.at(2.0).await;
    world.resolve(&["a", "b"]);
    world.at(20.0).await;
    assert_eq!(world.dispatcher.groups_bytes(), 0);
}

#[tokio::test(start_paused = true)]
async fn the_fallback_hears_of_a_message_that_has_waited_a_minute_for_memory() {
    let world = World::new(Setup { group_by: vec!["alertname"], has_fallback: true, ..Setup::new(1.0, 300.0, 3600.0) });
    world.alerts.set_memory_max(1 << 19);
    world.hook(0).script(vec![Answer::ConfirmAfter(500.0); 9]);
    post_large(&world, ["a", "b", "c"].map(str::to_owned), "all");
    world.at(10.0).await;
    post_large(&world, ["late".to_owned()], "all");

    let alarm = || {
        let mut alarms = world.hook_of("fallback", 0).requests().into_iter().flat_map(|request| request.alerts);
        alarms.find(|alarm| alarm.labels.get("alert") == Some("late"))
    };
    world.at(110.0).await;
    assert!(alarm().is_none());

    world.at(131.0).await;
    assert!(world.hook(0).requests().iter().all(|request| request.firing != ["late"]));
    let texts = format!("{:?}", alarm().unwrap().annotations);
    assert!(texts.contains("wait behind others"), "{texts}");
}
