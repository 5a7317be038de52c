//! The warnings of `cluster doctor`, about checks that could not be made and about failing posts and deliveries, and
//! its remarks on what may be intended.
//!
//! They are not faults of the cluster, and do not change the exit status. Scripts wait for that status between
//! restarts, and a receiver's outage must not stop them.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    answers::{ALERTMANAGER, Node, NodeResponse},
    examine::{list, named},
};

/// Returns the warnings of `cluster doctor`. They are about posts without a login, integrations that fail or send
/// degraded messages, checks that a node does not support, and a single node without a cluster. `asked` has each node's
/// response.
pub(super) fn warnings(asked: &[NodeResponse]) -> Vec<String> {
    let mut warnings = Vec::new();
    for NodeResponse { url, answer } in asked {
        let Ok(node) = answer else { continue };
        let name = named(url, node);

        if asked.len() == 1 && node.status == "disabled" {
            warnings.push(format!("{name} runs without a cluster, so no other node takes over if it fails"));
        }

        if node.config_hash.is_none() {
            warnings.push(format!(
                "The metrics of {name} cannot be read, so its files, disk and deliveries were not checked"
            ));
        } else if node.program == ALERTMANAGER {
            warnings.push(format!(
                "{name} is an Alertmanager, so its connections, secret files, disk and deliveries were not checked"
            ));
        }

        warnings.extend(uncompared_destinations(name, node));

        if node.has_unauthorized_post {
            warnings.push(format!(
                "In the last 10 minutes, {name} has refused posts of alerts with 401. Give their sender a login, which \
                 in Prometheus is basic_auth. The node's log names the sender"
            ));
        }

        if !node.failing.is_empty() {
            warnings.push(format!(
                "Notifications fail on {name}: {}. Status in its web UI says why",
                node.failing.join(", ")
            ));
        }
        if !node.degraded.is_empty() {
            let which = node.degraded.join(", ");
            warnings.push(format!("Since its start, {name} has not always delivered as configured: {which}"));
        }

        for delivery in &node.deliveries {
            if let Some(fault) = &delivery.fault {
                warnings
                    .push(format!("The test from {name} to {} was not as configured: {fault}", delivery.integration));
            }
        }
    }
    warnings
}

/// Returns a warning if `node` has destination files, and a peer that answers has not told it the hashes of its own.
fn uncompared_destinations(name: &str, node: &Node) -> Option<String> {
    let uncompared = node.reports.iter().filter(|report| report.sees.is_some() && report.other_destinations.is_none());
    let peers: BTreeSet<&str> = uncompared.map(|report| report.name.as_str()).collect();
    (!peers.is_empty())
        .then(|| format!("{name} could not compare its destination files with those of {}", list(&peers)))
}

/// Returns a remark if destination files differ between nodes, as they are meant to between two sites.
pub(super) fn remarks(asked: &[NodeResponse]) -> Vec<String> {
    let mut receivers_by_pair: BTreeMap<[&str; 2], BTreeSet<&str>> = BTreeMap::new();
    for node in asked.iter().filter_map(|asked| asked.answer.as_ref().ok()) {
        for report in &node.reports {
            let mut pair = [node.name.as_str(), report.name.as_str()];
            pair.sort_unstable();
            for receiver in report.other_destinations.iter().flatten() {
                receivers_by_pair.entry(pair).or_default().insert(receiver);
            }
        }
    }

    let mut pairs_by_receivers: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (pair, receivers) in receivers_by_pair {
        pairs_by_receivers.entry(list(&receivers)).or_default().push(pair.join(" and "));
    }

    let remark = |(receivers, pairs): (String, Vec<String>)| {
        format!(
            "The destination files of {receivers} differ between {}. An alert that is routed there is not taken over \
             between these nodes, for any of its receivers. For two sites that is intended. Otherwise give every node \
             the same URL or key file",
            pairs.join(", and between ")
        )
    };
    pairs_by_receivers.into_iter().map(remark).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn asked(name: &str, reports: Value) -> NodeResponse {
        let reports = serde_json::from_value(reports).unwrap();
        let node = Node { name: name.to_owned(), config_hash: Some("1".to_owned()), reports, ..Node::default() };
        NodeResponse { url: format!("http://{name}"), answer: Ok(node) }
    }

    #[test]
    fn differing_destination_files_are_one_remark_however_many_nodes_report_them() {
        let differs = |name: &str| json!({"name": name, "sees": [], "otherDestinations": ["pager"]});
        let all = [asked("a", json!([differs("c")])), asked("c", json!([differs("a"), differs("b")]))];

        let [remark] = &remarks(&all)[..] else { panic!("one remark") };
        assert!(remark.contains("of pager differ between a and c, and between b and c."), "{remark}");
    }

    #[test]
    fn destination_files_that_were_not_compared_count_neither_as_equal_nor_as_different() {
        let own = json!({"name": "a", "sees": [], "otherDestinations": []});
        let all = [asked("a", json!([own, {"name": "slow", "sees": []}, {"name": "down"}]))];

        assert_eq!(warnings(&all), ["a could not compare its destination files with those of slow"]);
        assert_eq!(remarks(&all), [""; 0]);
    }
}
