//! Tests with advertised addresses that are wrong, and with addresses that pass from one node to another.

use std::{net::SocketAddr, time::Duration};

use bytes::Bytes;
use chrono::TimeDelta;
use tokio::time::sleep;

use super::{
    super::ClusterConfig,
    lab::{Lab, TestNode, all_see, config, ip, until, with_seeds},
};

const SECOND: Duration = Duration::from_secs(1);

async fn start(lab: &mut Lab, config: ClusterConfig) -> TestNode {
    lab.try_start(config, TimeDelta::zero(), None).await.unwrap()
}

fn advertising(address: &str, config: ClusterConfig) -> ClusterConfig {
    ClusterConfig { advertise: Some(address.parse::<SocketAddr>().unwrap()), ..config }
}

/// Asserts for a minute that no node is declared down, and that each node's records and questions reach all others.
async fn assert_working(nodes: &[&TestNode]) {
    for round in 0..6 {
        for node in nodes {
            node.put(&format!("{} {round}", node.name), 1, 30_000);
            let others = nodes.iter().map(|other| other.name.clone());
            let mut answers = node.cluster.call(others, Bytes::new(), SECOND);
            for _ in 1..nodes.len() {
                assert!(answers.next().await.is_some(), "{} gets no answer in round {round}", node.name);
            }
        }

        let all = nodes.len() * (round + 1);
        until("all hold all", SECOND, || nodes.iter().all(|node| node.state.len() == all)).await;

        for _ in 0..100 {
            sleep(SECOND / 10).await;
            assert!(all_see(nodes));
        }
    }
}

#[test]
#[ignore = "long tier"]
fn nodes_that_advertise_one_address_use_the_configured_ones() {
    for address in ["0.0.0.0:9094", "127.0.0.1:9094"] {
        with_seeds(0..3, |mut lab| async move {
            let nodes = lab.cluster_with(3, |config| advertising(address, config)).await;
            sleep(2 * SECOND).await;
            assert_working(&nodes.iter().collect::<Vec<_>>()).await;
        });
    }
}

#[test]
#[ignore = "long tier"]
fn a_peer_without_a_usable_address_is_reached_over_its_own_connections() {
    for (own, is_udp_blocked) in [("10.0.0.1:9094", false), ("127.0.0.1:9094", false), ("127.0.0.1:9094", true)] {
        with_seeds(0..3, |mut lab| async move {
            lab.net.block_udp(is_udp_blocked);
            let a = start(&mut lab, advertising(own, config("a", ip(1), &[]))).await;
            let b = start(&mut lab, advertising("127.0.0.1:9094", config("b", ip(2), &["10.0.0.1:9094"]))).await;

            sleep(10 * SECOND).await;
            assert_working(&[&a, &b]).await;
        });
    }
}

#[test]
fn an_unreachable_advertised_address_falls_back_to_the_configured_one() {
    with_seeds(0..3, |mut lab| async move {
        let peers = ["10.0.0.1:9094", "10.0.0.2:9094"];
        let a = start(&mut lab, advertising("10.0.0.101:9094", config("a", ip(1), &peers))).await;
        let b = start(&mut lab, advertising("10.0.0.102:9094", config("b", ip(2), &peers))).await;
        lab.net.unplug(ip(101));
        lab.net.unplug(ip(102));

        sleep(10 * SECOND).await;
        assert_working(&[&a, &b]).await;
    });
}

#[test]
fn a_new_node_at_a_dead_ones_address_replaces_it() {
    for down_for in [0, 8] {
        with_seeds(0..3, |mut lab| async move {
            let mut nodes = lab.cluster(3).await;
            sleep(10 * SECOND).await;

            lab.kill(nodes.remove(0));
            sleep(down_for * SECOND).await;
            nodes.push(lab.start("new", 1, &["10.0.0.1:9094", "10.0.0.2:9094", "10.0.0.3:9094"]).await);
            sleep(5 * SECOND).await;

            for node in &nodes {
                assert_eq!((node.cluster.members().len(), node.metrics.failed_peers.get()), (3, 0), "{}", node.name);
            }
        });
    }
}

#[derive(Clone, Copy, Debug)]
enum Dns {
    Updated,
    Cached,
    NoSuchHost,
    Down,
}

#[test]
#[ignore = "long tier"]
fn a_node_of_another_installation_at_a_peers_old_address_is_not_joined() {
    for (dns, leaves) in
        [Dns::Updated, Dns::Cached, Dns::NoSuchHost, Dns::Down].map(|dns| [(dns, true), (dns, false)]).concat()
    {
        with_seeds(0..3, |mut lab| async move {
            lab.net.set_name("shop-0", &[ip(1)]);
            lab.net.set_name("shop-1", &[ip(2)]);
            let shop = lab.start("shop-0", 1, &["shop-0:9094", "shop-1:9094"]).await;
            let gone = lab.start("shop-1", 2, &["shop-0:9094", "shop-1:9094"]).await;
            let bank = lab.start("bank-0", 11, &[]).await;
            sleep(70 * SECOND).await;

            if leaves {
                gone.cluster.leave().await;
            }
            lab.kill(gone);
            match dns {
                Dns::Updated => lab.net.set_name("shop-1", &[ip(3)]),
                Dns::Cached => {}
                Dns::NoSuchHost => lab.net.remove_name("shop-1"),
                Dns::Down => lab.net.set_dns_down(true),
            }

            let neighbour = lab.start("bank-1", 2, &["10.0.0.11:9094"]).await;
            sleep(35 * SECOND).await;
            if matches!(dns, Dns::Cached) {
                lab.net.set_name("shop-1", &[ip(3)]);
            }

            sleep(120 * SECOND).await;
            assert!(all_see(&[&shop]) && all_see(&[&bank, &neighbour]), "{dns:?}, leaves: {leaves}");
        });
    }
}

#[test]
#[ignore = "long tier"]
fn a_successor_that_does_not_dial_back_is_joined_while_its_name_resolves() {
    // A successor without peers is joined soon. One with peers of its own is joined only once DNS can no longer be out
    // of date.
    for (peers, limit) in [(&[][..], 10), (&["first:9094"], 10), (&["10.0.0.9:9094"], 75)] {
        with_seeds(0..3, |mut lab| async move {
            lab.net.set_name("first", &[ip(1)]);
            let first = lab.start("old", 1, &[]).await;
            let b = lab.start("b", 2, &["first:9094"]).await;
            sleep(20 * SECOND).await;

            first.cluster.leave().await;
            lab.kill(first);
            let first = lab.start("new", 1, peers).await;
            until("both see both", limit * SECOND, || all_see(&[&first, &b])).await;
        });
    }
}

#[test]
#[ignore = "long tier"]
fn a_node_that_starts_while_dns_is_down_joins_only_its_own_peers() {
    with_seeds(0..3, |mut lab| async move {
        lab.net.set_name("am", &[ip(1), ip(2), ip(3)]);
        let a = lab.start("a", 1, &["am:9094"]).await;
        let b = lab.start("b", 2, &["am:9094"]).await;
        let c = lab.start("c", 3, &["am:9094"]).await;
        sleep(20 * SECOND).await;

        let previous_addresses = c.cluster.view().resolved_addresses.clone();
        lab.net.set_dns_down(true);
        lab.kill(b);
        lab.kill(c);
        let outsider = lab.start("stranger", 2, &[]).await;

        // This node runs on a copy of c's data directory, at another address and with other flags.
        let copy =
            ClusterConfig { previous_addresses: previous_addresses.clone(), ..config("copy", ip(8), &["other:9094"]) };
        let copy = start(&mut lab, copy).await;

        let c = start(&mut lab, ClusterConfig { previous_addresses, ..config("c", ip(9), &["am:9094"]) }).await;
        until("it is back", SECOND, || c.live().contains("a")).await;
        until("settled", 6 * SECOND, || c.cluster.is_settled()).await;

        sleep(120 * SECOND).await;
        assert!(all_see(&[&a, &c]) && all_see(&[&outsider]) && all_see(&[&copy]));
    });
}

#[test]
fn nodes_that_have_settled_on_stale_addresses_meet_as_soon_as_dns_knows_them() {
    with_seeds(0..3, |mut lab| async move {
        lab.net.set_name("am", &[ip(8), ip(9)]);
        let a = lab.start("a", 1, &["am:9094"]).await;
        let b = lab.start("b", 2, &["am:9094"]).await;
        sleep(10 * SECOND).await;
        assert!(a.cluster.is_settled() && b.cluster.is_settled());

        lab.net.set_name("am", &[ip(1), ip(2)]);
        until("both see both", 2 * SECOND, || all_see(&[&a, &b])).await;
    });
}

#[test]
fn peers_are_expected_only_while_the_flags_may_lead_to_one() {
    let cases = [(&[][..], false), (&["self:9094", "gone:9094"], false), (&["10.0.0.2:9094"], true)];
    for (peers, expected) in cases {
        with_seeds(0..1, |mut lab| async move {
            lab.net.set_name("self", &[ip(1)]);
            let a = lab.start("a", 1, peers).await;
            sleep(2 * SECOND).await;
            assert_eq!(a.cluster.view().expects_peers, expected, "{peers:?}");

            lab.net.set_dns_down(true);
            sleep(2 * SECOND).await;
            assert_eq!(a.cluster.view().expects_peers, !peers.is_empty(), "{peers:?}");
        });
    }
}
