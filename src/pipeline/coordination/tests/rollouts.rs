//! Pods without disks are replaced, while a DNS cache still has the addresses of the old pods.

use std::net::IpAddr;

use chrono::TimeDelta;

use super::{SERVICE, START, World, ip, secs};
use crate::{
    base::{clock::Time, durations::ALERTMANAGER_SETTLES, storage::MemoryDisk},
    history::decision_log::{Query, Why},
};

const ALL: [usize; 3] = [0, 1, 2];

impl World {
    /// Starts a cluster that has notified the alert `old` and suppressed the alert `silenced`. DNS keeps the nodes'
    /// current addresses until `renew_dns` is called again.
    async fn before_rollout() -> Self {
        let world = World::new([0; 3]).await;
        world.silence(0, "silenced").await;
        world.pass(1.0).await;
        world.repeat(&["old", "silenced"]);
        world.pass(5.0).await;

        assert_eq!(world.messages(), ["old/"]);
        world.renew_dns(&ALL);
        world
    }

    fn renew_dns(&self, listed: &[usize]) {
        let addresses: Vec<IpAddr> = listed.iter().map(|index| self.address(*index)).collect();
        self.net.set_name(SERVICE, &addresses);
    }

    /// Starts an empty pod at a new address.
    async fn create(&mut self, index: usize) {
        let used = (0..250).find(|host| ip(*host) == self.address(index)).unwrap();
        self.pods[index] = Some(ip(used + 10));
        self.disks[index] = MemoryDisk::new();
        self.restart(index).await;
    }

    async fn replace(&mut self, indexes: &[usize]) {
        for index in indexes {
            self.end(*index, secs(5.0)).await;
            self.create(*index).await;
            self.pass(3.0).await;
        }
    }

    /// Deletes all pods, and creates a new first pod. Returns the second at which that pod began to start.
    async fn only_one_is_left(&mut self) -> f64 {
        for index in ALL {
            self.end(index, secs(5.0)).await;
        }

        let began = self.elapsed();
        self.create(0).await;
        began
    }

    /// Posts the alerts `names` to all nodes, with a start from long before the test.
    fn repeat(&self, names: &[&str]) {
        let start = Time::from_timestamp(START - 600, 0).unwrap();
        for name in names {
            self.post(&ALL, name, start, self.clock.now() + TimeDelta::minutes(4));
        }
    }

    /// Posts the end of an alert of [`World::repeat`] to all nodes.
    fn end_old(&self, name: &str) {
        self.post(&ALL, name, Time::from_timestamp(START - 600, 0).unwrap(), self.clock.now());
    }

    /// Waits for one more message, and returns it with the seconds since `began`.
    async fn next_message(&self, began: f64) -> (String, f64) {
        let known = self.messages().len();
        while self.messages().len() == known {
            assert!(self.elapsed() < began + 60.0, "{:?}", self.received());
            self.pass(0.1).await;
        }
        (self.messages().remove(known), self.elapsed() - began)
    }
}

#[tokio::test(start_paused = true)]
async fn the_last_pod_of_a_quick_rollout_repeats_no_page_and_sends_nothing_that_is_silenced() {
    for is_denied in [false, true] {
        let mut world = World::before_rollout().await;
        world.replace(&[2, 1]).await;
        if is_denied {
            world.net.remove_name(SERVICE);
        }
        world.replace(&[0]).await;
        world.repeat(&["old", "silenced"]);
        world.pass(26.0).await;

        let last = world.node(0);
        assert_eq!(last.coordinator.view().unwrap().live().count(), 1);
        let decided = last.reader.local(&Query::default()).await.decisions;
        assert!(!decided.is_empty() && decided.iter().all(|decision| decision.why == Why::PeersUnreachable));

        world.renew_dns(&ALL);
        world.pass(120.0).await;
        assert_eq!(world.messages(), ["old/"]);
        assert_eq!(last.whole.api.metrics.alerts_undelivered_total.get(), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn two_empty_pods_that_meet_first_still_wait_for_the_one_with_the_state() {
    let mut world = World::before_rollout().await;
    world.replace(&[2, 1, 0, 2]).await;
    world.repeat(&["old", "silenced"]);
    world.pass(10.0).await;

    let [first, second, third] = ALL.map(|index| world.address(index));
    world.net.partition(&[&[first, third], &[second]]);
    world.renew_dns(&ALL);
    world.pass(3.0).await;
    assert_eq!(world.node(0).coordinator.view().unwrap().live().count(), 2);

    world.net.heal();
    world.pass(120.0).await;
    assert_eq!(world.messages(), ["old/"]);
}

#[tokio::test(start_paused = true)]
async fn a_rollout_that_loses_all_state_pages_once_when_its_pods_meet() {
    let mut world = World::before_rollout().await;
    world.replace(&[2, 1, 0, 2, 1]).await;
    world.repeat(&["old"]);
    world.pass(10.0).await;

    world.renew_dns(&ALL);
    let (message, after) = world.next_message(world.elapsed()).await;
    assert!(message == "old/" && after < 4.0, "{message} after {after}");

    world.pass(120.0).await;
    assert_eq!(world.messages(), ["old/", "old/"]);
}

#[tokio::test(start_paused = true)]
async fn a_pod_whose_peers_are_gone_pages_a_new_alert_as_early_as_alertmanager_and_an_old_one_after_the_search() {
    let mut world = World::before_rollout().await;
    let began = world.only_one_is_left().await;
    world.repeat(&["missed"]);
    world.fire(&[0], "new");
    let flush = world.elapsed() - began + 10.0;

    let (message, after) = world.next_message(began).await;
    assert!(message == "new/" && after < flush + 0.2, "{message} after {after}");
    let (message, after) = world.next_message(began).await;
    assert!(message == "missed/" && (35.0..35.5).contains(&after), "{message} after {after}");

    assert_eq!(world.why_says(0, "missed", "had not found its peers").await.len(), 1);
    assert_eq!(world.why_says(0, "new", "had not found its peers").await.len(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_new_alert_does_not_wait_for_an_old_one_in_its_group() {
    let mut world = World::before_rollout().await;
    world.config = "
route: {receiver: team, group_wait: 1s}
receivers: [{name: team, webhook_configs: [{url: 'http://127.0.0.1/'}]}]
";
    let began = world.only_one_is_left().await;
    world.repeat(&["old"]);
    world.fire(&[0], "new");

    let (message, after) = world.next_message(began).await;
    assert!(message.contains("new") && secs(after) < ALERTMANAGER_SETTLES, "{message} after {after}");
}

#[tokio::test(start_paused = true)]
async fn an_old_alert_that_ends_during_the_search_is_still_notified() {
    let mut world = World::before_rollout().await;
    world.only_one_is_left().await;
    world.repeat(&["missed"]);
    world.pass(15.0).await;

    world.resolve(&[0], "missed");
    world.pass(90.0).await;
    assert_eq!(world.messages(), ["old/", "missed/", "/missed"]);
}

#[tokio::test(start_paused = true)]
async fn the_settle_timeout_bounds_the_search() {
    let mut world = World::before_rollout().await;
    world.flags = " --cluster.settle-timeout=15s";
    let began = world.only_one_is_left().await;
    world.repeat(&["missed"]);

    let (_, after) = world.next_message(began).await;
    assert!((15.0..15.5).contains(&after), "{after}");
}

#[tokio::test(start_paused = true)]
async fn a_second_start_on_a_directory_does_not_wait_for_the_peer_search() {
    let mut world = World::before_rollout().await;
    world.only_one_is_left().await;
    world.kill(0).await;

    let began = world.elapsed();
    world.restart(0).await;
    world.repeat(&["missed"]);
    let (_, after) = world.next_message(began).await;
    assert!(secs(after) < ALERTMANAGER_SETTLES, "{after}");
}

#[tokio::test(start_paused = true)]
async fn an_empty_node_with_only_peer_addresses_does_not_wait_for_the_peer_search() {
    let mut world = World::before_rollout().await;
    for index in ALL {
        world.kill(index).await;
    }

    let began = world.elapsed();
    world.disks[0] = MemoryDisk::new();
    world.restart(0).await;
    world.repeat(&["missed"]);
    let (_, after) = world.next_message(began).await;
    assert!(secs(after) < ALERTMANAGER_SETTLES, "{after}");
}

/// Returns a cluster that has notified `a` and `b` in one group. Its first pod is new, and has a changed configuration,
/// so it got neither alert from its peers. The end of `a` has just been posted to all nodes.
async fn with_new_pod_that_lacks_an_alert() -> World {
    const OLD: &str = "
route: {receiver: team, group_wait: 10s, group_interval: 30s, repeat_interval: 4h}
receivers: [{name: team, webhook_configs: [{url: 'http://127.0.0.1/'}]}]
";
    const NEW: &str = "
route: {receiver: team, group_wait: 10s, group_interval: 30s, repeat_interval: 3h}
receivers: [{name: team, webhook_configs: [{url: 'http://127.0.0.1/'}]}]
";

    let mut world = World::named(["n0", "n1", "n2"], OLD, [0; 3]).await;
    world.repeat(&["a", "b"]);
    world.pass(3.0).await;
    world.renew_dns(&ALL);

    world.config = NEW;
    world.replace(&[0]).await;
    world.end_old("a");
    world.pass(8.0).await;
    world
}

#[tokio::test(start_paused = true)]
async fn a_new_pod_does_not_close_the_incident_of_an_alert_that_it_lacks_and_says_so() {
    let world = with_new_pod_that_lacks_an_alert().await;
    let before = world.messages();
    assert!(before.iter().all(|message| !message.starts_with('/')), "{before:?}");
    assert_eq!(world.why_says(0, "a", "does not close the incident before").await.len(), 1);
    assert_eq!(world.why_says(0, "a", "not recorded").await, [""; 0]);

    world.repeat(&["b"]);
    world.pass(150.0).await;
    assert_eq!(world.messages()[before.len()..], ["b/a"]);
    assert_eq!(world.why_says(0, "a", "does not close the incident").await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_new_pod_closes_the_incident_once_it_has_the_other_end_or_after_two_minutes() {
    for (has_other_end, waits, within) in [(true, 0.0, 35.0), (false, 100.0, 50.0)] {
        let mut world = with_new_pod_that_lacks_an_alert().await;
        world.kill(1).await;
        world.kill(2).await;
        let before = world.messages().len();
        if has_other_end {
            world.end_old("b");
        }

        world.pass(waits).await;
        assert_eq!(world.messages().len(), before);
        world.pass(within).await;
        let closing = &world.messages()[before..];
        assert!(matches!(closing, [message] if message.starts_with('/')), "{closing:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_old_end_of_an_alert_that_fires_again_elsewhere_does_not_close_the_incident() {
    const OLD: &str = "
route: {receiver: team, group_wait: 2s, group_interval: 6s, repeat_interval: 4h}
receivers: [{name: team, webhook_configs: [{url: 'http://127.0.0.1/'}]}]
";
    const NEW: &str = "
route: {receiver: team, group_wait: 2s, group_interval: 6s, repeat_interval: 3h}
receivers: [{name: team, webhook_configs: [{url: 'http://127.0.0.1/'}]}]
";

    let mut world = World::named(["n0", "n1", "n2"], OLD, [0; 3]).await;
    let post = |world: &World, node, name, start, lasts| {
        let end = world.clock.now() + TimeDelta::seconds(lasts);
        world.post_with_link(&[node], name, start, end, "http://prometheus/graph");
    };
    let start = world.clock.now();
    post(&world, 0, "a", start, 240);
    post(&world, 0, "b", start, 240);
    world.pass(5.0).await;
    post(&world, 1, "b", start, 0);
    world.pass(8.0).await;

    world.config = NEW;
    world.end(0, secs(5.0)).await;
    world.restart(0).await;
    world.pass(1.0).await;
    post(&world, 0, "a", start, 240);
    post(&world, 1, "b", world.clock.now(), 240);
    world.pass(16.0).await;
    assert_eq!(world.messages().len(), 3, "{:?}", world.messages());

    post(&world, 0, "a", start, 0);
    world.pass(30.0).await;
    assert!(world.messages().iter().all(|message| !message.starts_with('/')), "{:?}", world.messages());
}
