//! What the pages call a node.

use super::html::{Html, bdi};
use crate::web::api::ClusterStatus;

/// The end of a generated name tells nodes apart, while its beginning is a time.
const ENDING: usize = 8;

/// A name that was generated says nothing to people, so the node's address leads, if this node knows it.
pub fn node_text(cluster: &ClusterStatus, name: &str) -> String {
    let is_ulid = name.len() == 26 && name.bytes().all(|c| c.is_ascii_digit() || c.is_ascii_uppercase());
    let is_generated = is_ulid || uuid::Uuid::try_parse(name).is_ok();

    match cluster.members.iter().find(|member| member.name == name) {
        Some(member) if is_generated => format!("{} (…{})", member.address, &name[name.len() - ENDING..]),
        _ => name.to_owned(),
    }
}

pub fn node_name(cluster: &ClusterStatus, name: &str) -> Html {
    bdi(&node_text(cluster, name))
}
