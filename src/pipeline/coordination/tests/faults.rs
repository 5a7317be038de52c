//! Which notifications arrive under faults.

use super::*;
use crate::history::decision_log::{Answered, Outcome, Page, Phase, Query, Why};

const ALL: [usize; 3] = [0, 1, 2];

#[tokio::test(start_paused = true)]
async fn three_nodes_that_got_the_same_alert_notify_firing_and_resolved_once() {
    let world = World::new([0; 3]).await;
    world.fire(&ALL, "a");
    world.pass(60.0).await;
    world.resolve(&ALL, "a");
    world.pass(120.0).await;

    assert_eq!(world.messages(), ["a/", "/a"]);
    assert!(world.received().iter().all(|line| line.contains(" n0:")), "{:?}", world.received());
    for node in world.alive() {
        assert_eq!(node.whole.opened.state.nflog.all()[0].1.log_count, 2);
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "long tier"]
async fn many_groups_due_at_once_are_notified_once_each() {
    let world = World::new([0; 3]).await;
    let names: Vec<String> = (0..500).map(|number| format!("a{number}")).collect();
    for name in &names {
        world.fire(&ALL, name);
    }
    let before = world.net.traffic().datagrams;
    world.pass(20.0).await;

    let mut messages = world.messages();
    messages.sort();
    messages.dedup();
    assert_eq!((messages.len(), world.received().len()), (500, 500));

    let datagrams = world.net.traffic().datagrams - before;
    assert!(datagrams < 10_000, "{datagrams} datagrams");
}

#[tokio::test(start_paused = true)]
async fn a_slow_receiver_is_notified_once() {
    let world = World::new([0; 3]).await;
    world.set(Behaviour::TakeAfter(40.0));
    world.fire(&ALL, "a");
    for _ in 0..10 {
        world.pass(15.0).await;
        world.fire(&ALL, "a");
    }

    assert_eq!((world.messages(), *world.pager.attempts.lock().unwrap()), (vec!["a/".to_owned()], 1));
}

#[tokio::test(start_paused = true)]
async fn a_receiver_that_refuses_is_tried_by_one_node_only_and_notified_once() {
    let world = World::new([0; 3]).await;
    world.set(Behaviour::Refuse);
    world.fire(&ALL, "a");
    world.pass(40.0).await;

    world.set(Behaviour::Take);
    world.fire(&ALL, "a");
    world.pass(50.0).await;
    assert_eq!(world.messages(), ["a/"]);

    // In 30 s, three Alertmanagers are refused about 17 times, and then each delivers a copy.
    assert!(*world.pager.attempts.lock().unwrap() <= 20);
}

#[tokio::test(start_paused = true)]
#[ignore = "long tier"]
async fn when_a_receiver_is_back_no_group_waits_for_the_back_off_of_a_peer() {
    let world = World::new([0; 3]).await;
    world.set(Behaviour::Refuse);
    for step in 0..10 {
        for number in 0..20 {
            world.fire(&ALL, &format!("a{number}"));
        }
        if step == 6 {
            world.set(Behaviour::Take);
        }
        world.pass(10.0).await;
    }

    let received = world.received();
    let seconds: Vec<u32> = received.iter().map(|line| line.split(' ').next().unwrap().parse().unwrap()).collect();
    assert!(seconds.len() == 20 && seconds[19] - seconds[0] <= 1, "{received:?}");
}

#[tokio::test(start_paused = true)]
async fn when_the_first_node_is_killed_before_its_turn_the_next_notifies_within_five_seconds() {
    let mut world = World::new([0; 3]).await;
    world.fire(&ALL, "a");
    let due = world.elapsed() + 10.0;
    world.pass(9.9).await;
    world.kill(0).await;
    world.pass(15.0).await;

    let received = world.received();
    assert_eq!(world.messages(), ["a/"]);
    let at: f64 = received[0].split(' ').next().unwrap().parse().unwrap();
    assert!(at <= due + 5.0, "{received:?}, due {due}");

    world.restart(0).await;
    world.fire(&ALL, "a");
    world.pass(60.0).await;
    assert_eq!(world.messages(), ["a/"], "and not again after the restart");
}

#[tokio::test(start_paused = true)]
async fn when_the_sending_node_is_killed_another_node_notifies_again() {
    let mut world = World::new([0; 3]).await;
    world.set(Behaviour::TakeAfter(20.0));
    world.fire(&ALL, "a");
    world.pass(12.0).await;

    world.kill(0).await;
    world.pass(30.0).await;
    world.fire(&[1, 2], "a");
    world.pass(30.0).await;
    assert_eq!(world.messages(), ["a/"]);
    assert_eq!(*world.pager.attempts.lock().unwrap(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_node_that_is_stopped_hands_over_what_it_is_sending() {
    let mut world = World::new([0; 3]).await;
    world.set(Behaviour::TakeAfter(30.0));
    world.fire(&ALL, "a");
    world.pass(12.0).await;

    world.set(Behaviour::Take);
    world.end(0, secs(1.0)).await;
    world.pass(3.0).await;
    assert_eq!(world.messages(), ["a/"], "at once, not when the claim has fallen");
}

#[tokio::test(start_paused = true)]
async fn in_a_split_each_side_notifies_and_after_it_nothing_is_notified_again() {
    let world = World::new([0; 3]).await;
    world.net.partition(&[&[ip(0)], &[ip(1), ip(2)]]);
    world.pass(20.0).await;

    world.fire(&ALL, "a");
    for _ in 0..3 {
        world.pass(20.0).await;
        world.fire(&ALL, "a");
    }
    assert_eq!(world.messages(), ["a/", "a/"]);

    world.net.heal();
    for _ in 0..8 {
        world.pass(20.0).await;
        world.fire(&ALL, "a");
    }
    assert!(world.messages().len() <= 3, "{:?}", world.received());

    let before = world.messages().len();
    world.resolve(&ALL, "a");
    world.pass(60.0).await;
    assert_eq!(world.messages()[before..], ["/a"]);
}

#[tokio::test(start_paused = true)]
#[ignore = "long tier"]
async fn an_alert_that_is_posted_to_one_node_at_a_time_goes_on_firing_until_nobody_posts_it() {
    let world = World::new([0; 3]).await;
    // Some nodes get a refresh only every 160 s, and a post expires after a minute.
    for round in 0..12 {
        world.fire(&[[0, 1, 1, 2][round % 4]], "a");
        world.pass(40.0).await;
    }
    assert_eq!(world.messages(), ["a/"]);

    world.pass(120.0).await;
    assert_eq!(world.messages(), ["a/", "/a"]);
}

#[tokio::test(start_paused = true)]
async fn a_dead_peer_delays_no_resolution_on_nodes_that_got_the_post() {
    let mut world = World::new([0; 3]).await;
    world.kill(2).await;
    world.fire(&[0, 1], "a");
    world.pass(120.0).await;
    assert_eq!(world.messages(), ["a/", "/a"]);
}

#[tokio::test(start_paused = true)]
#[ignore = "long tier"]
async fn an_expired_alert_is_not_resolved_while_the_peer_that_got_its_posts_is_unreachable() {
    let world = World::new([0; 3]).await;
    world.fire(&[0], "a");
    world.pass(15.0).await;

    world.net.partition(&[&[ip(0)], &[ip(1), ip(2)]]);
    for _ in 0..10 {
        world.pass(40.0).await;
        world.fire(&[0], "a");
    }
    assert!(world.messages().iter().all(|messages| messages == "a/"), "{:?}", world.received());
}

#[tokio::test(start_paused = true)]
async fn a_silence_created_on_one_node_applies_on_all_within_50_ms() {
    let world = World::new([0; 3]).await;
    world.silence(2, "a").await;
    world.pass(0.05).await;
    for node in world.alive() {
        assert_eq!(node.silences.counts(node.clock.now()).active, 1);
    }

    world.fire(&ALL, "a");
    world.pass(60.0).await;
    assert!(world.messages().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_clock_two_minutes_ahead_changes_nothing() {
    let world = World::new([120, 0, 0]).await;
    assert!((world.node(0).clock.now() - world.clock.now()).num_milliseconds().abs() < 100);

    for _ in 0..6 {
        world.fire(&ALL, "a");
        world.pass(30.0).await;
    }

    world.resolve(&ALL, "a");
    world.pass(60.0).await;
    assert_eq!(world.messages(), ["a/", "/a"]);
}

#[tokio::test(start_paused = true)]
#[ignore = "long tier"]
async fn an_end_that_was_notified_while_a_node_was_down_is_not_undone_by_its_return() {
    let mut world = World::new([0; 3]).await;
    world.fire(&ALL, "a");
    world.pass(15.0).await;
    world.end(2, secs(1.0)).await;
    world.pass(180.0).await;
    assert_eq!(world.messages(), ["a/", "/a"]);

    world.restart(2).await;
    world.pass(300.0).await;
    assert_eq!(world.messages(), ["a/", "/a"]);
}

/// Formats each decision of `page` as `node outcome: why`, newest first.
fn decided(page: &Page) -> Vec<String> {
    page.decisions.iter().map(|d| format!("{} {}: {}", d.node, d.outcome.as_str(), d.why.as_str())).collect()
}

#[tokio::test(start_paused = true)]
async fn every_node_knows_what_all_of_them_decided_and_who_does_not_answer() {
    let mut world = World::new([0; 3]).await;
    world.fire(&ALL, "a");
    world.pass(20.0).await;

    let page = world.node(2).reader.everywhere(&Query::default()).await;
    let lines = decided(&page);
    assert_eq!(lines.iter().filter(|line| line.contains("notified: first notification")).count(), 1, "{lines:?}");
    for node in ["n1", "n2"] {
        for why in ["turn of another node", "notified by another node"] {
            assert!(lines.contains(&format!("{node} deferred: {why}")), "{node} {why}: {lines:?}");
        }
    }

    let elsewhere = page.decisions.iter().find(|d| d.why == Why::NotifiedElsewhere).unwrap();
    assert_eq!(elsewhere.claim.as_ref().map(|claim| (&*claim.holder, claim.phase)), Some(("n0", Phase::Notified)));
    let first = page.decisions.iter().find(|d| d.why == Why::EarlierPosition && &*d.node == "n2").unwrap();
    assert_eq!(first.order.iter().map(|name| &**name).collect::<Vec<_>>(), ["n0", "n1", "n2"]);
    assert!(page.nodes.iter().all(|node| node.state == Answered::Yes) && page.nodes.len() == 3);
    assert_eq!(decided(&world.node(1).reader.everywhere(&Query::default()).await), lines, "all show the same");

    world.kill(0).await;
    world.pass(10.0).await;
    let began = world.clock.monotonic();
    let page = world.node(1).reader.everywhere(&Query::default()).await;
    let states: Vec<(&str, Answered)> = page.nodes.iter().map(|node| (&*node.node, node.state)).collect();
    assert_eq!(states, [("n1", Answered::Yes), ("n0", Answered::No), ("n2", Answered::Yes)]);
    assert!(world.clock.monotonic() - began < secs(2.5));
    assert!(page.decisions.iter().all(|decision| decision.outcome != Outcome::Notified));
}

#[tokio::test(start_paused = true)]
async fn while_one_node_sends_the_decision_logs_of_the_others_name_its_claim() {
    let world = World::new([0; 3]).await;
    world.set(Behaviour::TakeAfter(20.0));
    world.fire(&ALL, "a");
    world.pass(25.0).await;

    let page = world.node(1).reader.local(&Query::default()).await;
    let claimed = page.decisions.iter().find(|d| d.why == Why::Claimed).unwrap_or_else(|| panic!("{page:?}"));
    assert_eq!(claimed.claim.as_ref().map(|claim| (&*claim.holder, claim.phase)), Some(("n0", Phase::Sending)));
    assert!(claimed.until.is_some_and(|until| until > claimed.at));
}

#[tokio::test(start_paused = true)]
async fn a_node_that_came_back_replicates_posts_that_only_it_gets() {
    let mut world = World::new([0; 3]).await;
    world.fire(&ALL, "a");
    world.pass(15.0).await;

    world.kill(0).await;
    world.pass(30.0).await;
    world.fire(&[1, 2], "a");
    world.pass(30.0).await;

    // The alert has expired on the restarted node's disk, and the peers' copies expire soon too.
    world.restart(0).await;
    for _ in 0..12 {
        world.pass(15.0).await;
        world.fire(&[0], "a");
    }
    assert_eq!(world.messages(), ["a/"]);
}

#[tokio::test(start_paused = true)]
#[ignore = "long tier"]
async fn two_nodes_that_see_each_other_through_a_third_only_notify_once() {
    // The second post comes within the second for which one node waits for the other's answer, or just after it.
    for millis in [0, 300, 970, 1030, 1100] {
        let world = World::new([0; 3]).await;
        world.set(Behaviour::TakeAfter(5.0));
        world.net.cut(ip(0), ip(1));
        world.pass(10.0).await;

        let now = world.clock.now();
        let starts_at = now - delta(secs(20.0));
        let ends_at = now + delta(secs(60.0));
        // Due immediately on any node that has it.
        world.post(&[1], "a", starts_at, ends_at);
        world.pass(f64::from(millis) / 1000.0).await;
        world.post(&[0], "a", starts_at, ends_at);
        world.pass(25.0).await;
        assert_eq!(world.messages(), ["a/"], "posted to the other {millis} ms later: {:?}", world.received());
    }
}
