//! The warnings of `cluster doctor`: checks that could not be made, and failing deliveries.
//!
//! They are not faults of the cluster, and do not change the exit status. Scripts wait for that status between
//! restarts, and a receiver's outage must not stop them.

use super::{
    answers::{ALERTMANAGER, NodeResponse},
    examine::named,
};

/// Returns the warnings of `cluster doctor`. They are about integrations that fail or send degraded messages, checks
/// that a node does not support, and a single node without a cluster. `asked` has each node's response.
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
