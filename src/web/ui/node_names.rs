//! The display names of nodes.

use super::html::{Html, bdi};
use crate::web::api::ClusterStatus;

/// The number of trailing characters that are shown of a generated node name. Its beginning is a timestamp, so the end
/// tells nodes apart.
const ENDING: usize = 8;

/// Returns the display name of the node `name`. A generated name (a ULID or UUID) means nothing to people, so it
/// becomes the node's address and the end of the name, if the address is known.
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
