//! Queries that one node answers for the whole cluster.

use super::{
    super::{
        Reachability, SeenMember,
        message::{self, PeerRequest},
    },
    *,
};
use crate::{
    cluster::{MemberState, codec::Blob},
    history::decision_log::SilenceActivity,
};

const ALL: [usize; 3] = [0, 1, 2];

/// Returns how the node `from` sees the node `to`, or `None` if `from` did not answer.
fn seen<'o>(reachability: &'o [Reachability], from: &str, to: &str) -> Option<&'o SeenMember> {
    let report = reachability.iter().find(|report| report.node == from).unwrap();
    report.sees.as_ref()?.iter().find(|seen| seen.name == to)
}

#[tokio::test(start_paused = true)]
async fn every_node_that_is_up_reports_which_peers_it_reaches() {
    let mut world = World::new([0; 3]).await;
    world.pass(60.0).await;
    let reachability = world.node(2).coordinator.reachability().await;
    let names: Vec<&str> = reachability.iter().map(|report| report.node.as_str()).collect();
    assert_eq!(names, ["n0", "n1", "n2"]);
    for (from, to) in [("n0", "n1"), ("n0", "n2"), ("n1", "n0"), ("n1", "n2"), ("n2", "n0"), ("n2", "n1")] {
        let seen = seen(&reachability, from, to).unwrap();
        assert_eq!((seen.state, seen.udp, seen.tcp), (MemberState::Alive, Some(true), Some(true)), "{from} {to}");
    }

    // A fault between two others is seen from the third.
    world.net.cut_udp_one_way(ip(0), ip(1));
    world.pass(60.0).await;
    let reachability = world.node(2).coordinator.reachability().await;
    assert_eq!(seen(&reachability, "n1", "n0").unwrap().udp, Some(false));
    assert_eq!(seen(&reachability, "n2", "n0").unwrap().udp, Some(true));
    world.net.heal();

    world.kill(0).await;
    world.pass(10.0).await;
    let began = world.clock.monotonic();
    let reachability = world.node(2).coordinator.reachability().await;
    assert!(world.clock.monotonic() - began < secs(0.1), "who is out of seen is not waited for");
    let silent =
        Reachability { node: "n0".to_owned(), sees: None, config_hash: None, other_destinations: Some(Vec::new()) };
    assert_eq!(reachability[0], silent);
    assert_eq!(seen(&reachability, "n1", "n0").unwrap().state, MemberState::Down);
}

#[tokio::test(start_paused = true)]
async fn a_node_that_hangs_is_waited_for_a_second_at_most() {
    let world = World::new([0; 3]).await;
    world.pass(60.0).await;
    world.node(0).coordinator.stall(secs(5.0));

    let began = world.clock.monotonic();
    let reachability = world.node(2).coordinator.reachability().await;
    assert!(world.clock.monotonic() - began < secs(1.1));
    assert_eq!(reachability[0].sees, None);
    assert!(seen(&reachability, "n1", "n0").is_some());
}

#[test]
fn a_release_that_does_not_know_a_question_has_no_answer_to_it() {
    /// [`PeerRequest`] as it was before `Reachability` and the later variants were added.
    #[derive(Debug, serde::Serialize, serde::Deserialize)]
    enum Earlier {
        Asks,
        Expiring,
        Forwarded,
        Decisions(Blob),
    }

    let blob = || Blob(vec![1, 2].into());
    for question in [PeerRequest::Reachability, PeerRequest::SilenceActivity(blob())] {
        assert!(message::decode::<Earlier>(&message::encode(&question)).is_none());
    }

    let known = message::decode::<Earlier>(&message::encode(&PeerRequest::Decisions(blob())));
    assert!(matches!(known, Some(Earlier::Decisions(found)) if found == blob()));
    let indexes = [Earlier::Asks, Earlier::Expiring, Earlier::Forwarded].map(|kind| message::encode(&kind)[1]);
    assert_eq!(indexes, [0, 1, 2]);
}

fn seconds_ago(world: &World, found: &SilenceActivity, id: &str) -> Option<(i64, u32)> {
    found.get(id).map(|last| ((world.clock.now() - last.at).num_seconds(), last.alerts))
}

#[tokio::test(start_paused = true)]
#[ignore = "long tier"]
async fn silence_activity_is_collected_from_all_nodes() {
    let mut world = World::new([0; 3]).await;
    world.silence(2, "a").await;
    world.pass(1.0).await;

    let id: Arc<str> = {
        let all = world.node(2).silences.query(&crate::state::silence::Query::default());
        all[0].0.id.as_str().into()
    };
    let ids = [id.clone(), "none".into()];
    assert_eq!(world.node(1).reader.silence_activity(&ids).await.get(&id), None, "nothing was there to keep quiet");

    // The alert fires for a minute. It is flushed at 10 and 40 s, and once more when it has expired.
    world.fire(&ALL, "a");
    world.pass(45.0).await;
    let found = world.node(1).reader.silence_activity(&ids).await;
    assert_eq!((seconds_ago(&world, &found, &id), found.get("none")), (Some((5, 1)), None));
    assert!(found.unanswered.is_empty() && found.since.is_some());

    // A node that joins later gets the activity from its peers.
    world.kill(2).await;
    world.disks[2] = MemoryDisk::new();
    world.pass(600.0).await;
    world.restart(2).await;
    world.pass(5.0).await;
    let found = world.node(2).reader.silence_activity(&ids).await;
    let (ago, alerts) = seconds_ago(&world, &found, &id).unwrap();
    assert!((500..650).contains(&ago) && alerts == 1, "{ago}");
    assert_eq!(
        seconds_ago(&world, &world.node(2).reader.silence_activity(&ids[..1]).await, &id).map(|(_, n)| n),
        Some(1)
    );

    // Peers that did not answer are listed.
    world.kill(0).await;
    world.pass(10.0).await;
    let found = world.node(2).reader.silence_activity(&ids).await;
    assert_eq!(found.unanswered.iter().map(|name| &**name).collect::<Vec<_>>(), ["n0"]);
    assert!(found.get(&id).is_some());
}
