//! Clusters that have run for longer than `--data.retention`.

use super::*;
use crate::state::outbox::Kind;

const ONE_GROUP: &str = "
route: {receiver: team, group_wait: 1s, group_interval: 10s, repeat_interval: 1y}
receivers: [{name: team, webhook_configs: [{url: 'http://127.0.0.1/'}]}]
";
const ALL: [usize; 3] = [0, 1, 2];

impl World {
    /// Starts a cluster with a retention of 100 s, whose nodes run their maintenance at different times.
    async fn short_lived() -> Self {
        World::with_flags(" --data.retention=100s --data.maintenance-interval=45s --alerts.gc-interval=45s").await
    }

    async fn with_flags(flags: &'static str) -> Self {
        let mut world = World::named(["n0", "n1", "n2"], ONE_GROUP, [0; 3]).await;
        world.flags = flags;
        world.replace_all().await;
        world
    }

    async fn replace_all(&mut self) {
        for index in ALL {
            self.end(index, secs(1.0)).await;
            self.disks[index] = MemoryDisk::new();
            self.restart(index).await;
            self.pass(15.0).await;
        }
    }

    /// Posts an alert that fires for a day.
    async fn open(&self, name: &str) {
        let now = self.clock.now();
        self.post(&ALL, name, now, now + delta(secs(86_400.0)));
        self.pass(12.0).await;
    }

    fn exchanges(&self) -> Vec<String> {
        let line = |node: &Node| {
            let text = String::from_utf8(node.whole.api.intake.metrics.scrape().unwrap()).unwrap();
            text.lines().find(|line| line.starts_with("alertmanager_cluster_exchanges_total")).unwrap().to_owned()
        };
        self.alive().map(line).collect()
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "long tier"]
async fn new_nodes_resolve_an_incident_that_is_older_than_the_retention() {
    let mut world = World::short_lived().await;
    world.open("A").await;
    world.pass(350.0).await;

    world.replace_all().await;
    world.resolve(&ALL, "A");
    world.pass(30.0).await;
    assert_eq!(world.messages(), ["A/", "/A"]);
}

#[tokio::test(start_paused = true)]
#[ignore = "long tier"]
async fn new_nodes_resolve_an_alert_that_was_silenced_for_longer_than_the_retention() {
    let mut world = World::short_lived().await;
    world.open("A").await;
    world.silence(0, "A").await;
    world.open("B").await;
    world.resolve(&ALL, "B");
    world.pass(3300.0).await;

    world.replace_all().await;
    world.resolve(&ALL, "A");
    world.pass(400.0).await;
    assert_eq!(world.messages(), ["A/", "B/", "/B", "/A"]);
}

#[tokio::test(start_paused = true)]
#[ignore = "long tier"]
async fn new_nodes_resolve_an_alert_that_has_ended_under_a_silence_long_before_they_came() {
    for is_explicit in [true, false] {
        let mut world = World::with_flags(
            " --data.retention=100s --data.maintenance-interval=45s --alerts.gc-interval=45s --no-silences.send-resolved",
        ).await;
        world.fire(&ALL, "A");
        world.pass(30.0).await;
        world.silence(0, "A").await;
        if is_explicit {
            world.resolve(&ALL, "A");
        }
        world.pass(2000.0).await;

        world.replace_all().await;
        assert_eq!(world.messages(), ["A/"]);
        world.pass(1700.0).await;
        assert_eq!(world.messages(), ["A/", "/A"], "explicit: {is_explicit}");
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "long tier"]
async fn pruning_the_log_at_different_times_causes_no_state_exchange() {
    let world = World::short_lived().await;
    world.open("Standing").await;
    for pod in ["P1", "P2", "P3", "P4", "P5"] {
        world.fire(&ALL, pod);
        world.pass(12.0).await;
        world.resolve(&ALL, pod);
    }
    world.pass(20.0).await;

    let before = world.exchanges();
    world.pass(300.0).await;
    assert_eq!(world.exchanges(), before);
    assert!(world.alive().all(|node| node.whole.opened.state.nflog.all()[0].1.histories().len() == 1));

    world.pass(700.0).await;
    assert!(world.alive().all(|node| node.alerts.snapshot().len() == 1), "ends go once they are no longer shared");
}

#[tokio::test(start_paused = true)]
async fn the_entry_of_a_removed_route_ends_although_its_alert_fires() {
    let mut world = World::short_lived().await;
    world.open("A").await;

    world.config = CONFIG;
    for index in ALL {
        world.end(index, secs(1.0)).await;
        world.restart(index).await;
    }
    world.open("A").await;
    world.pass(200.0).await;

    for node in world.alive() {
        let entries = node.whole.opened.state.nflog.all();
        let groups: Vec<&str> = entries.iter().map(|(key, _)| &*key.group_key).collect();
        assert_eq!(groups, [r#"{}:{alertname="A"}"#]);
    }
}

#[tokio::test(start_paused = true)]
async fn an_incident_stays_open_while_all_nodes_are_down_for_longer_than_the_retention() {
    let mut world = World::short_lived().await;
    world.open("A").await;
    for index in ALL {
        world.end(index, secs(1.0)).await;
    }
    world.pass(300.0).await;

    // Stopping the node runs the maintenance before any flush has renewed the log entry.
    world.restart(0).await;
    world.end(0, secs(1.0)).await;
    world.restart(0).await;
    world.pass(100.0).await;

    world.resolve(&[0], "A");
    world.pass(60.0).await;
    assert_eq!(world.messages(), ["A/", "/A"]);
}

#[tokio::test(start_paused = true)]
#[ignore = "long tier"]
async fn a_node_without_peers_frees_the_keys_of_its_digests() {
    let mut world = World::short_lived().await;
    world.end(1, secs(1.0)).await;
    world.end(2, secs(1.0)).await;
    world.open("A").await;
    world.silence(0, "Other").await;

    // Computing a digest for a time in the past expires no key, so the check itself frees nothing.
    let held = world.node(0).whole.api.intake.persister.outbox().digests().unwrap();
    let are_empty = || [Kind::Log, Kind::Silence].map(|kind| held.digest(kind, Time::UNIX_EPOCH).is_empty());
    assert_eq!(are_empty(), [false, false]);

    world.resolve(&[0], "A");
    world.pass(4000.0).await;
    assert_eq!(are_empty(), [true, true]);
}
