//! Several nodes beside an Alertmanager.

use super::*;
use crate::{
    alert::Fingerprint, cluster::tests::mock_alertmanager::Alertmanager, pipeline::notify::peer::Question,
    state::nflog::LogKey,
};

/// Starts three nodes, and an Alertmanager with a silence that it has not gossiped.
async fn mixed_cluster() -> (World, Arc<Alertmanager>) {
    let elsewhere = World::new([0; 3]).await;
    elsewhere.silence(0, "Disk").await;

    let world = World::new([0; 3]).await;
    let theirs = Alertmanager::start(&world.net, "z", 4).await;
    theirs.announce(&world.net, SocketAddr::new(ip(1), PORT)).await;
    world.pass(10.0).await;

    theirs.records.lock().insert(Silences::encode(&elsewhere.node(0).silences.all()[0]));
    (world, theirs)
}

/// Makes `node` ask its peers, as it does before a notification. Returns the number of silences that it has afterwards.
async fn ask(node: &Node) -> usize {
    let key = LogKey { group_key: "{}:{}".into(), receiver: "team".into(), integration: "webhook".into(), index: 0 };
    let question =
        Question { key, route: 0, group: Fingerprint(0), prior_entry: None, alerts: vec![], limit: secs(10.0) };
    node.coordinator.peer().ask(question).await;
    node.silences.all().len()
}

#[tokio::test(start_paused = true)]
async fn the_first_node_reads_the_alertmanagers_state_for_the_notifying_node() {
    let (world, theirs) = mixed_cluster().await;
    assert_eq!(ask(world.node(2)).await, 1);
    assert_eq!(*theirs.readers.lock(), [ip(0)]);
}

#[tokio::test(start_paused = true)]
async fn a_node_reads_for_itself_if_the_first_cannot() {
    let (world, theirs) = mixed_cluster().await;
    world.net.cut(ip(0), ip(3));
    assert_eq!(ask(world.node(2)).await, 1);
    assert_eq!(*theirs.readers.lock(), [ip(2)]);
}
