//! What the nodes of a cluster say about a receiver that fails, although only one of them may have tried it.

use std::{collections::BTreeSet, process::Command, time::Duration};

use serde_json::{Value, json};

use crate::support::{
    cluster::{LocalCluster, Node},
    hook::Hook,
    wait_for,
};

const LIMIT: Duration = Duration::from_secs(30);

fn page(node: &Node, path: &str) -> String {
    node.request("GET", path, None).unwrap().text()
}

/// Returns the answer of `carillonctl why`, or `None` while the node does not know the alert.
fn why(node: &Node) -> Option<Value> {
    let output = Command::new(env!("CARGO_BIN_EXE_carillonctl"))
        .env_clear()
        .arg(format!("--alertmanager.url=http://{}", node.web))
        .args(["why", "-o", "json", "HostDown"])
        .output()
        .unwrap();
    serde_json::from_slice::<Value>(&output.stdout).ok()?.get(0).cloned()
}

/// Returns the verdict and the line about the failure, without its number of tries, which grows between two requests.
fn failure(node: &Node) -> Option<(String, String)> {
    let answer = why(node)?;
    let (_, since) = answer["texts"][0].as_str()?.split_once(" since ")?;
    let line = since.split(" The next try").next()?;
    Some((answer["verdict"].as_str()?.to_owned(), line.to_owned()))
}

#[test]
fn three_nodes_give_the_same_answer_about_a_failing_receiver() {
    // Only one node retries after 503, and no node does after 401.
    for status in [503, 401] {
        let pager = Hook::start();
        pager.answer(status);
        let config = format!(
            "route: {{receiver: pager, group_wait: 0s, group_interval: 10s}}
receivers: [{{name: pager, webhook_configs: [{{url: '{}'}}]}}]",
            pager.url()
        );
        let cluster = LocalCluster::new(3, &config, &[]);
        cluster.start();
        assert!(cluster.nodes[1].post_alerts(&json!([{"labels": {"alertname": "HostDown"}}])));

        let error = format!("webhook: answered {status}");
        let (verdict, line) = wait_for("the same answer", LIMIT, || {
            let mut answers: BTreeSet<_> = cluster.nodes.iter().map(failure).collect::<Option<_>>()?;
            answers.pop_first().filter(|_| answers.is_empty())
        });
        assert_eq!(verdict, "Not delivered to pager.");
        assert!(line.contains(&format!("Last error: {error}")), "{line}");

        for node in &cluster.nodes {
            assert!(page(node, "/silences").contains("<b>1 receiver fails</b>"), "{}", node.name);
            wait_for("the error above the list", LIMIT, || page(node, "/alerts").contains(&error).then_some(()));

            let steps = why(node).unwrap()["steps"].to_string();
            assert_eq!(steps.contains("has it only from a peer"), node.name != "n1", "{steps}");
        }

        pager.answer(200);
        for node in &cluster.nodes {
            wait_for("the delivery", LIMIT, || why(node)?["verdict"].as_str()?.starts_with("Notified").then_some(()));
            assert!(!page(node, "/silences").contains("receiver fails"), "{}", node.name);
        }
    }
}
