//! Which node tries next after a failure. Where a fast retry would do harm, the nodes take turns one peer timeout
//! (15 s) apart. Otherwise the next node tries at once.

use super::*;

const ALL: [usize; 3] = [0, 1, 2];
const NEVER: f64 = 1e6;
const RARE_FLUSHES: &str = "
route: {receiver: team, group_by: [alertname], group_wait: 10s, group_interval: 5m}
receivers: [{name: team, webhook_configs: [{url: 'http://127.0.0.1/'}]}]
";
const FREQUENT_FLUSHES: &str = "
route: {receiver: team, group_by: [alertname], group_wait: 10s, group_interval: 5s}
receivers: [{name: team, webhook_configs: [{url: 'http://127.0.0.1/'}]}]
";

/// Starts a cluster, posts an alert to `nodes`, and runs until the alert's first flush.
async fn at_flush(config: &'static str, nodes: &[usize], behaviour: Behaviour) -> World {
    let world = World::named(["n0", "n1", "n2"], config, [0; 3]).await;
    world.set(behaviour);
    world.fire(nodes, "a");
    world.pass(10.0).await;
    world
}

/// Asserts that the alert is notified within `seconds`, and only once.
async fn assert_one_page_within(world: &World, seconds: f64, case: &str) {
    world.pass(seconds).await;
    assert_eq!(world.messages(), ["a/"], "{case}");

    world.pass(60.0).await;
    assert_eq!(world.messages(), ["a/"], "{case}, later");
}

#[tokio::test(start_paused = true)]
#[ignore = "long tier"]
async fn three_nodes_outlast_a_short_refusal_whichever_got_the_post() {
    for nodes in [&ALL[..], &[0], &[1], &[2], &[1, 2]] {
        for seconds in [12.0, 27.0] {
            let world = at_flush(RARE_FLUSHES, nodes, Behaviour::RefuseForGood).await;
            world.pass(seconds).await;
            world.set(Behaviour::Take);
            assert_one_page_within(&world, 6.0, &format!("{nodes:?}, {seconds} s")).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_permanent_refusal_after_retries_leaves_a_later_node_to_deliver() {
    let world = at_flush(RARE_FLUSHES, &ALL, Behaviour::Refuse).await;
    world.pass(4.0).await;
    world.set(Behaviour::RefuseForGood);
    world.pass(23.0).await;
    world.set(Behaviour::Take);
    assert_one_page_within(&world, 15.0, "503, then 404").await;
}

#[tokio::test(start_paused = true)]
#[ignore = "long tier"]
async fn a_refused_firing_that_is_over_counts_as_lost_only_when_the_last_node_has_tried() {
    for (refused_for, messages, lost) in [(25.0, &["a/", "/a"][..], 0), (40.0, &[], 3)] {
        let world = at_flush(FREQUENT_FLUSHES, &ALL, Behaviour::RefuseForGood).await;
        world.pass(1.0).await;
        world.resolve(&ALL, "a");
        world.pass(refused_for).await;
        world.set(Behaviour::Take);
        world.pass(90.0).await;

        let undelivered = |node: &Node| node.whole.api.metrics.alerts_undelivered_total.get();
        assert_eq!(world.messages(), messages);
        assert_eq!(world.alive().map(undelivered).sum::<u64>(), lost);
    }
}

#[tokio::test(start_paused = true)]
async fn a_refused_connection_hands_over_at_once() {
    let world = at_flush(RARE_FLUSHES, &ALL, Behaviour::ClosedFor(0)).await;
    assert_one_page_within(&world, 0.5, "closed").await;
}

#[tokio::test(start_paused = true)]
async fn peers_take_over_after_a_minute_from_the_only_node_that_got_the_post_and_cannot_connect() {
    for node in [0, 2] {
        let world = World::named(["n0", "n1", "n2"], RARE_FLUSHES, [0; 3]).await;
        world.set(Behaviour::ClosedFor(node));
        let now = world.clock.now();
        world.post(&[node], "a", now, now + delta(secs(600.0)));

        world.pass(69.0).await;
        assert_eq!(world.messages(), [""; 0], "n{node}");
        assert_one_page_within(&world, 8.0, &format!("n{node}")).await;
    }
}

#[tokio::test(start_paused = true)]
async fn nobody_waits_for_the_turn_of_a_node_that_has_died() {
    for behaviour in [Behaviour::RefuseForGood, Behaviour::ConnectAfter([NEVER; 3])] {
        let mut world = at_flush(RARE_FLUSHES, &ALL, behaviour).await;
        world.pass(3.0).await;
        world.set(Behaviour::Take);
        world.kill(0).await;
        assert_one_page_within(&world, 5.0, &format!("{behaviour:?}")).await;
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "long tier"]
async fn one_slow_connection_gives_one_page_whenever_it_completes() {
    for seconds in [0.99, 1.01, 5.0, 14.99, 15.0, 15.005, 15.1, 15.4, 16.0, NEVER] {
        let world = at_flush(RARE_FLUSHES, &ALL, Behaviour::ConnectAfter([seconds, 0.0, 0.0])).await;
        assert_one_page_within(&world, seconds.min(15.0) + 0.5, &format!("{seconds} s")).await;
        assert!(seconds > 14.0 || *world.pager.attempts.lock().unwrap() == 1, "a peer has not waited for its turn");
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "long tier"]
async fn when_all_nodes_connect_slowly_the_first_that_has_a_connection_sends() {
    let cases =
        [([6.0; 3], 6.0), ([17.0; 3], 17.0), ([40.0; 3], 40.0), ([35.0, 20.0, 5.0], 35.0), ([NEVER, NEVER, 0.0], 30.0)];
    for (seconds, first) in cases {
        let world = at_flush(RARE_FLUSHES, &ALL, Behaviour::ConnectAfter(seconds)).await;
        assert_one_page_within(&world, first + 0.5, &format!("{seconds:?}")).await;
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "long tier"]
async fn three_nodes_page_soon_after_an_outage_with_no_more_requests_than_three_alertmanagers() {
    for (seconds, paged_within, requests_max) in [(15.0, 5.0, 15), (100.0, 10.5, 33), (280.0, 10.5, 45)] {
        let world = at_flush(RARE_FLUSHES, &ALL, Behaviour::Refuse).await;
        world.pass(seconds).await;
        let requests = *world.pager.attempts.lock().unwrap();
        assert!(requests <= requests_max, "{requests} requests in {seconds} s");

        world.set(Behaviour::Take);
        world.pass(paged_within).await;
        assert_eq!(world.messages(), ["a/"], "{seconds} s");
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "long tier"]
async fn a_refused_login_gets_three_spaced_attempts_in_a_flush_from_one_node_two_or_three() {
    for nodes in 1..=3 {
        let mut world = World::named(["n0", "n1", "n2"], RARE_FLUSHES, [0; 3]).await;
        for absent in nodes..3 {
            world.end(absent, Duration::ZERO).await;
        }
        world.set(Behaviour::RefuseLogin);
        let now = world.clock.now();
        world.post(&ALL, "a", now, now + delta(secs(3600.0)));

        // The flushes are 10 s and 310 s after the post.
        for (seconds, attempts) in [(20.0, 1), (15.0, 2), (15.0, 3), (250.0, 3), (60.0, 6)] {
            world.pass(seconds).await;
            assert_eq!(*world.pager.attempts.lock().unwrap(), attempts, "{nodes} nodes at {}", world.elapsed());
        }
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "long tier"]
async fn a_first_request_that_hangs_is_taken_over_early_only_where_the_service_merges_copies() {
    const PAGERDUTY: &str = "
route: {receiver: team, group_wait: 10s}
receivers: [{name: team, pagerduty_configs: [{routing_key: k, url: 'http://127.0.0.1/'}]}]
";

    for (config, taken_over_at) in [(PAGERDUTY, 15.0), (RARE_FLUSHES, 60.0)] {
        let world = at_flush(config, &ALL, Behaviour::TakeAfter(NEVER)).await;
        world.pass(1.0).await;
        world.set(Behaviour::Take);
        world.pass(taken_over_at - 2.0).await;

        assert!(world.messages().is_empty(), "{config}");
        assert_one_page_within(&world, 3.0, config).await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_remainder_of_a_message_is_replaced_when_another_node_sends_the_next_one() {
    let world = at_flush(FREQUENT_FLUSHES, &ALL, Behaviour::TakePart).await;
    let are_replaced = || world.pager.remainders.lock().unwrap().iter().map(|test| test()).collect::<Vec<_>>();
    world.pass(20.0).await;
    assert_eq!(are_replaced(), [false]);

    world.set(Behaviour::ClosedFor(0));
    world.resolve(&ALL, "a");
    world.pass(10.0).await;
    assert_eq!((world.messages(), are_replaced()), (vec!["a/".to_owned(), "/a".to_owned()], vec![true]));
}

#[tokio::test(start_paused = true)]
async fn an_end_that_is_only_logged_replaces_no_remainder() {
    const WITHOUT_ENDS: &str = "
route: {receiver: team, group_by: [alertname], group_wait: 10s, group_interval: 5s}
receivers: [{name: team, webhook_configs: [{url: 'http://127.0.0.1/', send_resolved: false}]}]
";

    let world = at_flush(WITHOUT_ENDS, &ALL, Behaviour::TakePart).await;
    let are_replaced = || world.pager.remainders.lock().unwrap().iter().map(|test| test()).collect::<Vec<_>>();
    world.pass(1.0).await;
    world.resolve(&ALL, "a");
    world.pass(20.0).await;
    assert_eq!(are_replaced(), [false]);

    world.fire(&ALL, "a");
    world.pass(12.0).await;
    world.resolve(&ALL, "a");
    world.pass(20.0).await;
    assert_eq!(are_replaced(), [true, false]);
}

#[tokio::test(start_paused = true)]
async fn a_first_attempt_respects_a_silence_that_comes_in_a_peers_answer() {
    let world = World::named(["n0", "n1", "n2"], RARE_FLUSHES, [0; 3]).await;
    let silences = || world.node(0).silences.counts(world.clock.now()).active;
    world.fire(&ALL, "a");
    world.pass(9.7).await;

    // The first node misses the gossip, and so flushes without the silence.
    world.net.partition(&[&[ip(0)], &[ip(1), ip(2)]]);
    world.silence(2, "a").await;
    world.pass(0.29).await;
    world.net.heal();
    world.pass(0.0099).await;
    assert_eq!(silences(), 0);

    world.pass(0.05).await;
    assert_eq!(silences(), 1);
    world.pass(60.0).await;
    assert_eq!(*world.pager.attempts.lock().unwrap(), 0);
}

#[tokio::test(start_paused = true)]
async fn after_a_peer_has_failed_a_silence_holds_back_no_first_attempt() {
    let mut world = at_flush(RARE_FLUSHES, &ALL, Behaviour::Refuse).await;
    world.pass(0.1).await;
    assert_eq!(*world.pager.attempts.lock().unwrap(), 1);

    world.silence(1, "a").await;
    world.kill(0).await;
    world.set(Behaviour::Take);
    assert_one_page_within(&world, 20.0, "the first node is dead").await;
}
