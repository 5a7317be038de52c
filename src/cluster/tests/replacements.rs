//! Tests that a peer that is down is forgotten early if it is removed from `--cluster.peer`, and only then.

use std::time::Duration;

use chrono::TimeDelta;
use tokio::time::sleep;

use super::{
    super::{ClusterConfig, MemberState},
    lab::{Lab, TestNode, all_see, config, ip, until, with_seeds},
};

const SECOND: Duration = Duration::from_secs(1);
const PAIR: &[&str] = &["10.0.0.1:9094", "10.0.0.2:9094"];
const OLD: &[&str] = &["10.0.0.1:9094", "10.0.0.2:9094", "10.0.0.3:9094"];
const NEW: &[&str] = &["10.0.0.1:9094", "10.0.0.2:9094", "10.0.0.4:9094"];
const OLD_NAMES: &[&str] = &["am-1:9094", "am-2:9094", "am-3:9094"];
const NEW_NAMES: &[&str] = &["am-1:9094", "am-2:9094", "am-4:9094"];

async fn three(lab: &mut Lab, peers: &[&str]) -> [TestNode; 3] {
    for host in 1..=4 {
        lab.net.set_name(&format!("am-{host}"), &[ip(host)]);
    }

    let nodes = [lab.start("n1", 1, peers).await, lab.start("n2", 2, peers).await, lab.start("n3", 3, peers).await];
    until("all see all", 10 * SECOND, || all_see(&nodes.each_ref())).await;
    sleep(10 * SECOND).await;
    nodes
}

/// Restarts `node` with the new flags `peers`. The node keeps the addresses that it has saved.
async fn restart(lab: &mut Lab, node: TestNode, peers: &[&str]) -> TestNode {
    sleep(10 * SECOND).await;
    let previous_addresses = node.cluster.view().resolved_addresses.clone();
    let config = ClusterConfig { previous_addresses, ..config(&node.name, node.ip, peers) };
    node.cluster.leave().await;
    lab.kill(node);

    lab.try_start(config, TimeDelta::zero(), None).await.unwrap()
}

fn misses_the_third(node: &TestNode) -> bool {
    node.member("n3").is_some_and(|member| member.state == MemberState::Down) && node.metrics.failed_peers.get() == 1
}

#[test]
fn a_replaced_machine_is_forgotten_by_all_when_the_flags_no_longer_lead_to_it() {
    for (old, new) in [(OLD, NEW), (OLD_NAMES, NEW_NAMES), (OLD, NEW_NAMES)] {
        with_seeds(0..2, |mut lab| async move {
            let [first, second, third] = three(&mut lab, old).await;
            lab.kill(third);
            sleep(120 * SECOND).await;

            // The successor hears of the dead node from its peers. It is never restarted, and its own flags have never
            // listed the dead node.
            let successor = lab.start("n4", 4, new).await;
            sleep(5 * SECOND).await;
            assert!(misses_the_third(&successor));

            let nodes = [restart(&mut lab, first, new).await, restart(&mut lab, second, new).await, successor];
            sleep(10 * SECOND).await;
            assert!(all_see(&nodes.each_ref()));
            assert_eq!(nodes.each_ref().map(|node| node.cluster.members().len()), [3; 3]);
            assert_eq!(nodes.each_ref().map(|node| node.metrics.failed_peers.get()), [0; 3]);
        });
    }
}

#[test]
fn a_rollout_keeps_the_other_side_of_a_partition_unless_it_takes_that_out_of_the_flags() {
    for (old, new) in [(OLD, OLD), (PAIR, PAIR), (OLD, OLD_NAMES), (OLD_NAMES, OLD)] {
        with_seeds(0..1, |mut lab| async move {
            let [first, second, third] = three(&mut lab, old).await;
            lab.net.partition(&[&[ip(1), ip(2)], &[ip(3)]]);

            let first = restart(&mut lab, first, new).await;
            let second = restart(&mut lab, second, new).await;
            sleep(120 * SECOND).await;
            assert!(misses_the_third(&first) && misses_the_third(&second), "{old:?} to {new:?}");

            lab.net.heal();
            until("all see all again", 5 * SECOND, || all_see(&[&first, &second, &third])).await;
        });
    }
}

#[test]
fn a_node_whose_flags_still_lead_to_the_other_side_keeps_it() {
    with_seeds(0..2, |mut lab| async move {
        let [first, second, third] = three(&mut lab, OLD).await;
        lab.net.partition(&[&[ip(1), ip(2)], &[ip(3)]]);

        let first = restart(&mut lab, first, PAIR).await;
        sleep(120 * SECOND).await;
        assert!(first.member("n3").is_none() && misses_the_third(&second));

        lab.net.heal();
        until("all see all again", 5 * SECOND, || all_see(&[&first, &second, &third])).await;
    });
}

#[test]
fn a_member_that_has_lived_on_without_a_flag_is_kept_in_a_later_partition() {
    with_seeds(0..2, |mut lab| async move {
        let [first, second, _third] = three(&mut lab, OLD).await;
        let first = restart(&mut lab, first, PAIR).await;
        let second = restart(&mut lab, second, PAIR).await;
        sleep(10 * SECOND).await;

        lab.net.partition(&[&[ip(1), ip(2)], &[ip(3)]]);
        sleep(120 * SECOND).await;
        assert!(misses_the_third(&first) && misses_the_third(&second));
    });
}
