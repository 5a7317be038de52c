//! Tests that a peer that is gone is remembered for exactly `--cluster.reconnect-timeout`, however often the other
//! nodes are replaced.

use std::time::Duration;

use chrono::TimeDelta;
use tokio::time::sleep;

use super::{
    super::{ClusterConfig, MemberState},
    lab::{Lab, TestNode, all_see, config, ip, until, with_seeds},
};

const SECOND: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(60);
const SEED: &[&str] = &["10.0.0.1:9094"];
const PAIR: &[&str] = &["10.0.0.1:9094", "10.0.0.2:9094"];
const ALL: &[&str] = &["10.0.0.1:9094", "10.0.0.2:9094", "10.0.0.3:9094"];

async fn start(lab: &mut Lab, host: u8, peers: &[&str]) -> TestNode {
    let config = ClusterConfig { reconnect_timeout: TIMEOUT, ..config(&format!("n{host}"), ip(host), peers) };
    lab.try_start(config, TimeDelta::zero(), None).await.unwrap()
}

async fn three(lab: &mut Lab, peers: &[&str]) -> [TestNode; 3] {
    let nodes = [start(lab, 1, peers).await, start(lab, 2, peers).await, start(lab, 3, peers).await];
    until("all see all", 10 * SECOND, || all_see(&nodes.each_ref())).await;
    sleep(10 * SECOND).await;
    nodes
}

/// Restarts n1 and n2 in turn, within about 20 s. Afterwards, no running process has seen the earlier events itself.
async fn roll(lab: &mut Lab, pair: [TestNode; 2], peers: &[&str]) -> [TestNode; 2] {
    let [first, second] = pair;
    [restart(lab, first, 1, peers).await, restart(lab, second, 2, peers).await]
}

async fn restart(lab: &mut Lab, node: TestNode, host: u8, peers: &[&str]) -> TestNode {
    sleep(5 * SECOND).await;
    node.cluster.leave().await;
    lab.kill(node);

    let node = start(lab, host, peers).await;
    sleep(5 * SECOND).await;
    node
}

#[test]
#[ignore = "long tier"]
fn a_dead_peer_times_out_while_the_others_are_replaced() {
    with_seeds(0..10, |mut lab| async move {
        let [first, second, third] = three(&mut lab, PAIR).await;
        lab.kill(third);

        let mut pair = [first, second];
        for failed in [1, 1, 0, 0] {
            pair = roll(&mut lab, pair, PAIR).await;
            sleep(3 * SECOND).await;
            assert_eq!(pair.each_ref().map(|node| node.metrics.failed_peers.get()), [failed; 2]);
        }
    });
}

#[test]
#[ignore = "long tier"]
fn a_peer_that_has_left_times_out_while_the_others_are_replaced() {
    with_seeds(0..10, |mut lab| async move {
        let [first, second, third] = three(&mut lab, ALL).await;
        third.cluster.leave().await;
        lab.kill(third);

        let mut pair = [first, second];
        for is_known in [true, true, false, false] {
            pair = roll(&mut lab, pair, ALL).await;
            sleep(3 * SECOND).await;
            assert_eq!(pair.each_ref().map(|node| node.cluster.view().memberless[0].left.is_some()), [is_known; 2]);
        }
    });
}

#[test]
#[ignore = "long tier"]
fn a_rollout_during_a_partition_does_not_forget_the_other_side() {
    with_seeds(0..10, |mut lab| async move {
        let [first, second, third] = three(&mut lab, PAIR).await;
        lab.net.partition(&[&[ip(1), ip(2)], &[ip(3)]]);

        let [first, second] = roll(&mut lab, [first, second], PAIR).await;
        for node in [&first, &second] {
            assert_eq!(node.member("n3").map(|member| member.state), Some(MemberState::Down));
        }

        lab.net.heal();
        until("all see all again", 5 * SECOND, || all_see(&[&first, &second, &third])).await;
    });
}

#[test]
#[ignore = "long tier"]
fn a_partition_that_outlasts_the_timeout_heals() {
    with_seeds(0..10, |mut lab| async move {
        let nodes = three(&mut lab, SEED).await;
        lab.net.partition(&[&[ip(1), ip(2)], &[ip(3)]]);
        sleep(2 * TIMEOUT).await;
        assert_eq!(nodes.each_ref().map(|node| node.cluster.members().len()), [2, 2, 1]);

        lab.net.heal();
        until("all see all again", 20 * SECOND, || all_see(&nodes.each_ref())).await;
    });
}

#[test]
#[ignore = "long tier"]
fn a_seed_that_returns_is_found_before_and_after_the_timeout() {
    for away in [TIMEOUT / 2, 2 * TIMEOUT] {
        with_seeds(0..10, |mut lab| async move {
            let [seed, second, third] = three(&mut lab, SEED).await;
            lab.kill(seed);
            sleep(away).await;
            assert_eq!(second.member("n1").is_some(), away < TIMEOUT);

            let seed = start(&mut lab, 1, &[]).await;
            until("the seed is found", 20 * SECOND, || all_see(&[&seed, &second, &third])).await;
        });
    }
}

/// The dead node's clock was ahead, so its generation is higher. Its successor therefore takes it for a second live
/// node with the same name.
#[test]
#[ignore = "long tier"]
fn the_address_of_a_dead_namesake_is_not_dialed_for_ever() {
    with_seeds(0..10, |mut lab| async move {
        let seed = start(&mut lab, 1, &[]).await;
        let namesake = lab.try_start(config("n3", ip(2), SEED), TimeDelta::minutes(1), None).await.unwrap();
        sleep(5 * SECOND).await;
        lab.kill(namesake);
        let heir = start(&mut lab, 2, SEED).await;
        sleep(5 * SECOND).await;

        lab.forget_generations();
        let successor = start(&mut lab, 3, SEED).await;
        sleep(3 * TIMEOUT).await;
        assert!(all_see(&[&seed, &heir, &successor]));

        let exchanges = successor.metrics.exchanges_total.get();
        sleep(TIMEOUT).await;
        assert_eq!(successor.metrics.exchanges_total.get(), exchanges);
    });
}
