//! Three real nodes while one is killed, the receiver fails, and one is paused: each group is notified once when it fires
//! and once when it has ended. `tests/chaos` has many more such failures, and takes longer.

use std::{collections::BTreeMap, time::Duration};

use chrono::{DateTime, TimeDelta, Utc};
use serde_json::{Value, json};

use crate::support::{cluster::LocalCluster, hook::Hook, pass, wait_for};

const GROUP_WAIT: Duration = Duration::from_secs(1);
const GROUP_INTERVAL: Duration = Duration::from_secs(3);

struct Cluster {
    local: LocalCluster,
    hook: Hook,
}

impl Cluster {
    fn start() -> Cluster {
        let hook = Hook::start();
        let config = format!(
            "
route: {{receiver: hook, group_by: [alertname], group_wait: {}s, group_interval: {}s}}
receivers: [{{name: hook, webhook_configs: [{{url: '{}'}}]}}]
",
            GROUP_WAIT.as_secs(),
            GROUP_INTERVAL.as_secs(),
            hook.url()
        );
        let local = LocalCluster::new(3, &config, &[]);
        local.start();
        Cluster { local, hook }
    }

    /// Posts two alerts of each group to all nodes, as Prometheus does.
    fn post(&self, groups: &[String], starts_at: DateTime<Utc>, ends_at: DateTime<Utc>) {
        let alert = |group: &String, n: &str| json!({"labels": {"alertname": group, "n": n}, "startsAt": starts_at, "endsAt": ends_at});
        let alerts: Value = groups.iter().flat_map(|group| [alert(group, "1"), alert(group, "2")]).collect();
        assert!(self.local.nodes.iter().all(|node| node.post_alerts(&alerts)));
    }

    fn fire(&self, name: &str, starts_at: DateTime<Utc>) -> Vec<String> {
        let groups: Vec<String> = (0..5).map(|i| format!("{name}{i}")).collect();
        self.post(&groups, starts_at, Utc::now() + TimeDelta::hours(1));
        groups
    }

    /// How often the receiver was notified of each group in this state.
    fn notified(&self, status: &str) -> BTreeMap<String, u32> {
        let mut counts = BTreeMap::new();
        for notification in self.hook.notifications().iter().filter(|notification| notification.status() == status) {
            let group = notification.json["groupLabels"]["alertname"].as_str().unwrap();
            *counts.entry(group.to_owned()).or_default() += 1;
        }
        counts
    }

    fn wait_notified(&self, groups: &[String], status: &str) {
        wait_for("each group is notified", Duration::from_secs(40), || {
            let notified = self.notified(status);
            groups.iter().all(|group| notified.contains_key(group)).then_some(())
        });
    }

    /// The node that notifies first.
    fn first(&self) -> &crate::support::cluster::Node {
        let is_first = |node: &&crate::support::cluster::Node| node.metric("alertmanager_peer_position") == Some(0.0);
        self.local.nodes.iter().find(is_first).expect("a node has position 0")
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("firing: {:?}\nresolved: {:?}", self.notified("firing"), self.notified("resolved"));
            self.local.nodes.iter().for_each(|node| eprintln!("--- {}\n{}", node.name, node.log()));
        }
    }
}

#[test]
fn a_kill_an_outage_and_a_pause_lose_and_repeat_nothing() {
    let cluster = Cluster::start();

    let first = cluster.first();
    let began = Utc::now();
    let killed = cluster.fire("killed", began);
    pass(GROUP_WAIT - Duration::from_millis(200));
    first.kill();
    cluster.wait_notified(&killed, "firing");
    first.start();
    cluster.local.wait_formed();

    cluster.hook.answer(503);
    let outage = cluster.fire("outage", began);
    pass(Duration::from_secs(2));
    cluster.hook.answer(200);
    cluster.wait_notified(&outage, "firing");

    // Alerts older than group_wait are flushed at once, and a node that is paused while it sends causes a duplicate.
    let first = cluster.first();
    let paused_began = Utc::now();
    let paused = cluster.fire("paused", paused_began);
    first.signal("STOP");
    cluster.wait_notified(&paused, "firing");
    first.signal("CONT");
    cluster.local.wait_formed();

    let earlier = [killed, outage].concat();
    cluster.post(&earlier, began, Utc::now());
    cluster.post(&paused, paused_began, Utc::now());
    let all = [earlier, paused].concat();
    cluster.wait_notified(&all, "resolved");
    pass(2 * GROUP_INTERVAL);
    let once: BTreeMap<String, u32> = all.into_iter().map(|group| (group, 1)).collect();
    assert_eq!(cluster.notified("firing"), once);
    assert_eq!(cluster.notified("resolved"), once);
}
