//! Tests of nodes in a cluster with a mock Alertmanager, which only answers. `tests/server/migration.rs` and
//! `tests/mixed` use real Alertmanagers.

use std::{net::SocketAddr, time::Duration};

use chrono::TimeDelta;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    time::sleep,
};

use super::{
    lab::{KIND, PORT, Records, TestNode, all_see, config, ip, until, with_seeds},
    mock_alertmanager::Alertmanager,
};
use crate::cluster::{
    ClusterConfig, ReadReason, SecretKey,
    memberlist::wire::{FullState, Message, Part, Report, StreamMessage},
};

const SECOND: Duration = Duration::from_secs(1);

fn alertmanagers(node: &TestNode) -> usize {
    node.cluster.view().live_alertmanagers().count()
}

#[test]
fn a_node_joins_shares_records_reads_and_leaves_with_or_without_udp() {
    with_seeds(0..4, |mut lab| async move {
        lab.net.block_udp(lab.seed % 2 == 1);
        lab.kinds = vec![KIND, KIND + 1];
        let theirs = Alertmanager::start(&lab.net, "a", 1).await;
        theirs.put("before");

        let node = lab.start("b", 2, &["10.0.0.1:9094"]).await;
        assert!(node.cluster.is_settled() && node.state.version("before").is_some());
        assert_eq!((node.cluster.position(), node.metrics.members.get(), theirs.members()), (1, 2, 1));

        sleep(30 * SECOND).await;
        node.put_of(KIND + 1, "not for Alertmanager");
        node.put("ours", 1, 5000);
        theirs.put("not gossiped");
        until("it answers", 3 * SECOND, || theirs.records.lock().len() == 3).await;

        node.cluster.read_alertmanagers(ReadReason::Routine).await;
        assert!(node.state.version("not gossiped").is_some());

        node.cluster.leave().await;
        assert_eq!((theirs.members(), theirs.records.lock().len(), node.metrics.peers_left_total.get()), (0, 3, 0));
    });
}

#[test]
fn nodes_find_each_other_through_an_alertmanager_and_an_alertmanager_through_each_other() {
    with_seeds(0..3, |mut lab| async move {
        let theirs = Alertmanager::start(&lab.net, "a", 1).await;
        let b = lab.start("b", 2, &["10.0.0.1:9094"]).await;
        sleep(SECOND).await;
        let c = lab.start("c", 3, &["10.0.0.1:9094"]).await;
        let d = lab.start("d", 4, &["10.0.0.2:9094"]).await;
        until("one cluster", 3 * SECOND, || all_see(&[&b, &c, &d]) && theirs.members() == 3).await;

        lab.net.kill(ip(1));
        until("it is down", 7 * SECOND, || [&b, &c, &d].map(alertmanagers) == [0; 3]).await;
        until("it is forgotten", 60 * SECOND, || d.cluster.view().alertmanagers.is_empty()).await;
    });
}

#[test]
fn gossip_that_reaches_one_node_is_forwarded_to_its_peers() {
    with_seeds(0..3, |mut lab| async move {
        Alertmanager::start(&lab.net, "a", 1).await;
        let b = lab.start("b", 2, &["10.0.0.1:9094"]).await;
        let c = lab.start("c", 3, &["10.0.0.2:9094"]).await;
        sleep(40 * SECOND).await;

        let udp = lab.net.host(ip(9)).bind(SocketAddr::new(ip(9), PORT)).await.unwrap();
        let gossip = Message::User(Part::new("sil", [Records::encode("k", 1, b"")]));
        udp.send(b.cluster.address(), &gossip.encode("")).unwrap();
        until("the peer has it", SECOND / 5, || c.state.version("k").is_some()).await;
    });
}

#[test]
fn records_made_during_a_partition_arrive_after_it() {
    with_seeds(0..3, |mut lab| async move {
        let theirs = Alertmanager::start(&lab.net, "a", 1).await;
        let node = lab.start("b", 2, &["10.0.0.1:9094"]).await;

        lab.net.cut(ip(1), ip(2));
        sleep(20 * SECOND).await;
        node.put("ours", 1, 10);
        theirs.put("theirs");

        lab.net.heal();
        until("both have both", 5 * SECOND, || theirs.records.lock().len() == 2 && node.state.len() == 2).await;
    });
}

#[test]
fn a_killed_peer_that_an_alertmanager_has_replaced_does_not_count_as_failed() {
    with_seeds(0..4, |mut lab| async move {
        let mut nodes = lab.cluster(2).await;
        sleep(5 * SECOND).await;

        lab.kill(nodes.remove(1));
        Alertmanager::start(&lab.net, if lab.seed % 2 == 0 { "b" } else { "other" }, 2).await;

        let node = &nodes[0];
        until("it is replaced", 5 * SECOND, || alertmanagers(node) == 1 && node.member("b").is_none()).await;
        assert_eq!((node.metrics.failed_peers.get(), node.cluster.view().memberless.len()), (0, 0));
    });
}

#[test]
fn a_killed_alertmanager_whose_address_a_peer_has_taken_is_counted_for_a_while() {
    with_seeds(0..3, |mut lab| async move {
        Alertmanager::start(&lab.net, "a", 1).await;
        let b = lab.start("b", 2, &["10.0.0.1:9094"]).await;
        sleep(5 * SECOND).await;
        assert!(b.cluster.view().replaced.is_empty());

        lab.net.kill(ip(1));
        let _c = lab.start("c", 1, &["10.0.0.2:9094"]).await;
        until("it is replaced", 3 * SECOND, || b.cluster.view().replaced == ["a"]).await;
        assert!(b.cluster.view().alertmanagers.is_empty());
        until("nobody counts it", 35 * SECOND, || b.cluster.view().replaced.is_empty()).await;
    });
}

#[test]
fn an_alertmanager_that_has_left_is_counted_for_a_moment() {
    with_seeds(0..3, |mut lab| async move {
        Alertmanager::start(&lab.net, "a", 1).await;
        let b = lab.start("b", 2, &["10.0.0.1:9094"]).await;
        sleep(5 * SECOND).await;

        lab.net.kill(ip(1));
        let udp = lab.net.host(ip(9)).bind(SocketAddr::new(ip(9), PORT)).await.unwrap();
        let leave = Message::Dead(Report { node: "a".into(), incarnation: 1, from: "a".into() });
        udp.send(b.cluster.address(), &leave.encode("")).unwrap();
        until("it has left", SECOND / 5, || b.cluster.view().alertmanagers.is_empty()).await;

        sleep(SECOND).await;
        assert_eq!(b.cluster.view().replaced, ["a"]);
        until("nobody counts it", 7 * SECOND, || b.cluster.view().replaced.is_empty()).await;
    });
}

#[test]
fn a_sealed_node_shares_nothing_with_an_alertmanager() {
    with_seeds(0..1, |mut lab| async move {
        let theirs = Alertmanager::start(&lab.net, "a", 1).await;
        let keys = vec![SecretKey::new(b"0123456789abcdef").unwrap()];
        let sealed = ClusterConfig { keys, ..config("b", ip(2), &["10.0.0.1:9094"]) };
        let node = lab.try_start(sealed, TimeDelta::zero(), None).await.unwrap();

        let other = lab.net.host(ip(3));
        let part = Part::new("sil", [Records::encode("k", 1, b"")]);
        let udp = other.bind(SocketAddr::new(ip(3), PORT)).await.unwrap();
        udp.send(node.cluster.address(), &Message::User(part.clone()).encode("")).unwrap();

        let mut stream = other.connect(node.cluster.address()).await.unwrap();
        let request = StreamMessage::PushPull { join: true, nodes: vec![], state: FullState { parts: vec![part] } };
        stream.write_all(&request.encode("")).await.unwrap();
        assert!(stream.read_u8().await.is_err());

        sleep(10 * SECOND).await;
        assert_eq!((alertmanagers(&node), theirs.members(), node.state.len()), (0, 0, 0));
        assert_eq!(node.metrics.strangers_total.with_label_values(&["foreign"]).get(), 2);
    });
}
