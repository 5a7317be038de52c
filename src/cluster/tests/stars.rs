//! Tests of nodes whose flags do not lead to all others, and so have to be found. The simulation's class `topologies`
//! draws many more such cases.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use chrono::TimeDelta;
use futures_util::future::BoxFuture;
use tokio::time::sleep;

use super::{
    super::{Datagrams, Network, Stream, network::Listener},
    lab::{Lab, PORT, TestNode, all_see, config, ip, until, with_seeds},
};

const SECOND: Duration = Duration::from_secs(1);
/// How long a node without `--cluster.peer` waits before it notifies.
const SEED_WAIT: Duration = Duration::from_secs(2);

async fn stop(lab: &Lab, node: TestNode) {
    node.cluster.leave().await;
    lab.kill(node);
}

#[test]
fn a_first_node_is_found_within_its_wait_also_if_its_name_had_vanished() {
    for (peer, away) in [("10.0.0.1:9094", 18), ("first:9094", 5), ("first:9094", 70)] {
        with_seeds(0..2, move |mut lab| async move {
            lab.net.set_name("first", &[ip(1)]);
            let first = lab.start("a", 1, &[]).await;
            let second = lab.start("b", 2, &[peer]).await;
            sleep(65 * SECOND).await;

            stop(&lab, first).await;
            lab.net.remove_name("first");
            sleep(away * SECOND).await;

            lab.net.set_name("first", &[ip(1)]);
            let first = lab.start("a", 1, &[]).await;
            until("it is found", SEED_WAIT, || all_see(&[&first, &second])).await;
        });
    }
}

#[test]
fn a_killed_first_node_that_is_replaced_at_once_is_found_within_its_wait() {
    with_seeds(0..5, |mut lab| async move {
        lab.net.set_name("first", &[ip(1)]);
        let first = lab.start("a", 1, &[]).await;
        let second = lab.start("b", 2, &["first:9094"]).await;
        sleep(20 * SECOND).await;

        lab.kill(first);
        let heir = lab.start("c", 1, &[]).await;
        until("it is found", SEED_WAIT, || heir.live().contains(&second.name)).await;
    });
}

#[test]
fn a_node_that_restarts_while_the_first_is_dead_is_found_by_name() {
    for (name, is_found) in [("c", true), ("stranger", false)] {
        with_seeds(0..2, move |mut lab| async move {
            let first = lab.start("a", 1, &[]).await;
            let second = lab.start("b", 2, &["10.0.0.1:9094"]).await;
            let third = lab.start("c", 3, &["10.0.0.1:9094"]).await;
            sleep(5 * SECOND).await;

            lab.kill(first);
            sleep(15 * SECOND).await;
            stop(&lab, third).await;
            sleep(5 * SECOND).await;

            let again = lab.start(name, 3, &["10.0.0.1:9094"]).await;
            sleep(3 * SECOND).await;
            assert_eq!(all_see(&[&second, &again]), is_found);
        });
    }
}

#[test]
fn a_pair_by_host_names_is_one_cluster_again_and_rests_after_a_long_partition() {
    with_seeds(0..1, |mut lab| async move {
        lab.net.set_name("am", &[ip(1), ip(2)]);
        let nodes = [lab.start("a", 1, &["am:9094"]).await, lab.start("b", 2, &["am:9094"]).await];
        sleep(5 * SECOND).await;

        lab.net.cut(ip(1), ip(2));
        sleep(930 * SECOND).await;
        lab.net.heal();
        until("both see both", 3 * SECOND, || all_see(&nodes.each_ref())).await;

        sleep(60 * SECOND).await;
        assert!(nodes.iter().all(|node| node.metrics.exchanges_total.get() < 10));
    });
}

/// A host's network, in which the address 10.0.0.100 leads to the hosts `turns`, one after the other.
struct Balanced {
    host: Arc<dyn Network>,
    turns: Vec<u8>,
    connections: AtomicUsize,
}

impl Network for Balanced {
    fn bind(&self, at: SocketAddr) -> BoxFuture<'_, io::Result<Box<dyn Datagrams>>> {
        self.host.bind(at)
    }

    fn listen(&self, at: SocketAddr) -> BoxFuture<'_, io::Result<Box<dyn Listener>>> {
        self.host.listen(at)
    }

    fn connect(&self, to: SocketAddr) -> BoxFuture<'_, io::Result<Box<dyn Stream>>> {
        if to.ip() != ip(100) {
            return self.host.connect(to);
        }

        let turn = self.connections.fetch_add(1, Ordering::Relaxed) % self.turns.len();
        self.host.connect(SocketAddr::new(ip(self.turns[turn]), PORT))
    }

    fn lookup<'a>(&'a self, host: &'a str, port: u16) -> BoxFuture<'a, io::Result<Vec<SocketAddr>>> {
        self.host.lookup(host, port)
    }

    fn own_addresses(&self) -> Vec<IpAddr> {
        self.host.own_addresses()
    }
}

#[test]
fn a_node_that_meets_itself_at_a_virtual_address_dials_it_again_until_it_has_a_peer() {
    with_seeds(0..2, |mut lab| async move {
        let first = lab.start("a", 1, &[]).await;
        let host = lab.net.host(ip(2));
        let network = Arc::new(Balanced { host, turns: vec![2, 2, 1], connections: AtomicUsize::new(0) });
        let flags = config("b", ip(2), &["10.0.0.100:9094"]);
        let second = lab.try_start(flags, TimeDelta::zero(), Some(network.clone())).await.unwrap();
        until("both see both", 4 * SECOND, || all_see(&[&first, &second])).await;

        sleep(30 * SECOND).await;
        assert_eq!(network.connections.load(Ordering::Relaxed), 3);
    });
}
