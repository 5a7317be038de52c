//! Silences and log entries of one node soon reach the others: three real nodes on loopback. `tests/bench` measures how soon.

use std::{thread, time::Duration};

use serde_json::{Value, json};

use crate::support::{
    cluster::{LocalCluster, Node},
    hook::Hook,
    wait_for,
};

const QUIET: &str = "route: {receiver: nobody}\nreceivers: [{name: nobody}]\n";

fn silence(name: &str) -> Value {
    let at = |hours: i64| (chrono::Utc::now() + chrono::TimeDelta::hours(hours)).to_rfc3339();
    json!({
        "matchers": [{"name": "instance", "value": name, "isRegex": false, "isEqual": true}],
        "startsAt": at(-1), "endsAt": at(1), "createdBy": "spread", "comment": "how fast is it?",
    })
}

fn is_active(node: &Node, id: &str) -> bool {
    node.get(&format!("/api/v2/silence/{id}")).is_some_and(|silence| silence["status"]["state"] == "active")
}

/// Sum of a metric's samples over nodes.
fn sum(nodes: &[Node], series: &str) -> f64 {
    nodes.iter().map(|node| node.metric(series).unwrap_or(0.0)).sum()
}

/// Posts `count` silences to node 0, one after the other, each until it is active on the other nodes.
fn one_by_one(cluster: &LocalCluster, count: usize) {
    for number in 0..count {
        let id = cluster.nodes[0].post_silence(&silence(&format!("one {number}"))).expect("it is taken");
        wait_for("the silence is active on the others", Duration::from_secs(10), || {
            cluster.nodes[1..].iter().all(|node| is_active(node, &id)).then_some(())
        });
    }
}

/// Posts them from eight connections.
fn all_at_once(cluster: &LocalCluster, count: usize) {
    let before = sum(&cluster.nodes, "alertmanager_silences{state=\"active\"}");
    thread::scope(|scope| {
        for part in 0..8 {
            let node = &cluster.nodes[0];
            scope.spawn(move || {
                for number in (part..count).step_by(8) {
                    node.post_silence(&silence(&format!("many {number}"))).expect("it is taken");
                }
            });
        }
    });
    let wanted = before + f64::from(u32::try_from(3 * count).expect("a few thousand"));
    wait_for("all silences are on all nodes", Duration::from_secs(60), || {
        (sum(&cluster.nodes, "alertmanager_silences{state=\"active\"}") >= wanted).then_some(())
    });
}

#[test]
fn silences_of_one_node_are_soon_active_on_the_others() {
    let cluster = LocalCluster::new(3, QUIET, &[]);
    cluster.start();
    one_by_one(&cluster, 10);
    all_at_once(&cluster, 200);
}

#[test]
fn every_node_soon_has_every_log_entry() {
    const GROUPS: u32 = 50;
    let hook = Hook::start();
    let config = format!(
        "route: {{receiver: hook, group_by: [g], group_wait: 2s, group_interval: 5m}}\n\
         receivers: [{{name: hook, webhook_configs: [{{url: '{}'}}]}}]\n",
        hook.url()
    );
    let cluster = LocalCluster::new(3, &config, &[]);
    cluster.start();
    let alerts: Value = (0..GROUPS).map(|g| json!({"labels": {"alertname": "spread", "g": g.to_string()}})).collect();
    cluster.nodes.iter().for_each(|node| assert!(node.post_alerts(&alerts)));
    wait_for("all entries are in all logs", Duration::from_secs(60), || {
        let entries = sum(&cluster.nodes, "alertmanager_nflog_gossip_messages_propagated_total");
        (entries >= f64::from(2 * GROUPS)).then_some(())
    });
    assert_eq!(hook.notifications().len(), GROUPS as usize, "each once");
}
