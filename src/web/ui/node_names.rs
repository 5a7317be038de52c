//! The display names of nodes.

use super::html::{Html, bdi};
use crate::{history::merged, web::api::ClusterStatus};

pub fn node_text(cluster: &ClusterStatus, name: &str) -> String {
    let member = cluster.members.iter().find(|member| member.name == name);
    merged::node_text(name, member.map(|member| member.address.as_str()))
}

pub fn node_name(cluster: &ClusterStatus, name: &str) -> Html {
    bdi(&node_text(cluster, name))
}
