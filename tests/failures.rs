//! Three real nodes while one is killed, the receiver fails, and one is paused: each group is notified once when it fires
//! and once when it has ended. `tests/chaos` has many more such failures, and takes longer.

#![allow(clippy::disallowed_methods, reason = "the real program runs in real time")]

mod support;

use std::{collections::BTreeMap, time::Duration};

use chrono::{DateTime, TimeDelta, Utc};
use serde_json::{Value, json};
use support::{cluster::LocalCluster, hook::Hook, pass, wait_for};

const GROUP_WAIT: Duration = Duration::from_secs(1);
const GROUP_INTERVAL: Duration = Duration::from_secs(3);

struct Cluster {
    local: LocalCluster,
    hook: Hook,
    starts_at: DateTime<Utc>,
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
        Cluster { local, hook, starts_at: Utc::now() }
    }

    /// Posts two alerts of each group to all nodes, as Prometheus does.
    fn post(&self, groups: &[String], ends_at: DateTime<Utc>) {
        let alert = |group: &String, n: &str| json!({"labels": {"alertname": group, "n": n}, "startsAt": self.starts_at, "endsAt": ends_at});
        let alerts: Value = groups.iter().flat_map(|group| [alert(group, "1"), alert(group, "2")]).collect();
        assert!(self.local.nodes.iter().all(|node| node.post_alerts(&alerts)));
    }

    fn fire(&self, name: &str) -> Vec<String> {
        let groups: Vec<String> = (0..5).map(|i| format!("{name}{i}")).collect();
        self.post(&groups, Utc::now() + TimeDelta::hours(1));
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
    fn first(&self) -> &support::cluster::Node {
        let is_first = |node: &&support::cluster::Node| node.metric("alertmanager_peer_position") == Some(0.0);
        self.local.nodes.iter().find(is_first).expect("a node has position 0")
    }
}

#[test]
fn a_kill_an_outage_and_a_pause_lose_and_repeat_nothing() {
    let cluster = Cluster::start();

    let killed = cluster.fire("killed");
    let first = cluster.first();
    pass(GROUP_WAIT - Duration::from_millis(200));
    first.kill();
    cluster.wait_notified(&killed, "firing");
    first.start();
    cluster.local.wait_formed();

    cluster.hook.answer(503);
    let outage = cluster.fire("outage");
    pass(Duration::from_secs(2));
    cluster.hook.answer(200);
    cluster.wait_notified(&outage, "firing");

    let paused = cluster.fire("paused");
    let first = cluster.first();
    first.signal("STOP");
    cluster.wait_notified(&paused, "firing");
    first.signal("CONT");
    cluster.local.wait_formed();

    let all = [killed, outage, paused].concat();
    cluster.post(&all, Utc::now());
    cluster.wait_notified(&all, "resolved");
    pass(2 * GROUP_INTERVAL);
    let once: BTreeMap<String, u32> = all.into_iter().map(|group| (group, 1)).collect();
    assert_eq!(cluster.notified("firing"), once);
    assert_eq!(cluster.notified("resolved"), once);
}
