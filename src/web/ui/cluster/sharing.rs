//! The notes of the Cluster page on nodes that reach each other and still do not share all alerts. It has no side
//! effects.

use std::collections::BTreeSet;

use crate::web::{
    api::{ClusterStatus, ReachabilityReport},
    ui::{
        html::{Html, bdi, html, listing},
        node_names::node_name,
    },
};

/// Returns each node that withholds its alerts, paired with the peer that does not get them.
fn unlisted_pairs(reports: &[ReachabilityReport]) -> impl Iterator<Item = (&str, &str)> {
    reports.iter().flat_map(|report| {
        let unlisted = report.sees.iter().flatten().filter(|peer| peer.is_unlisted);
        unlisted.map(|peer| (report.node.as_str(), peer.name.as_str()))
    })
}

fn has_other_destinations(report: &ReachabilityReport) -> bool {
    report.other_destinations.as_ref().is_some_and(|receivers| !receivers.is_empty())
}

/// Whether this node and `peer` are known not to share all their alerts.
pub fn is_limited(cluster: &ClusterStatus, reports: &[ReachabilityReport], peer: &str) -> bool {
    let own = cluster.name.as_deref().unwrap_or_default();
    unlisted_pairs(reports).any(|pair| pair == (own, peer) || pair == (peer, own))
        || reports.iter().any(|report| report.node == peer && has_other_destinations(report))
}

pub fn unlisted_note(cluster: &ClusterStatus, reports: &[ReachabilityReport]) -> Option<Html> {
    unlisted_pairs(reports).next()?;

    let pairs = unlisted_pairs(reports)
        .map(|(from, to)| html!("{} gets no alerts from {}", node_name(cluster, to), node_name(cluster, from)));
    Some(html!(
        "<b>{}.</b> A node with logins and without a cluster secret shares alerts only with the peers that its \
         <code>--cluster.peer</code> leads to. Name every peer there on each node, or set \
         <code>--cluster.secret-file</code>.",
        listing(pairs)
    ))
}

/// Returns a remark if destination files differ. That is no fault, since each site may have its own.
pub fn destinations_note(cluster: &ClusterStatus, reports: &[ReachabilityReport]) -> Option<Html> {
    let others: Vec<_> = reports.iter().filter(|report| has_other_destinations(report)).collect();
    if others.is_empty() {
        return None;
    }

    let receivers: BTreeSet<&String> =
        others.iter().filter_map(|it| it.other_destinations.as_ref()).flatten().collect();
    Some(html!(
        "<b>The destination files of {} differ from those on {}.</b> An alert that is routed there is not taken over \
         between these nodes, for any of its receivers. For two sites that is intended. Otherwise give every node the \
         same URL or key file.",
        listing(receivers.into_iter().map(|receiver| bdi(receiver))),
        listing(others.iter().map(|report| node_name(cluster, &report.node)))
    ))
}

/// Returns a remark on the peers that answer, but have not told their destination files in time.
pub fn uncompared_note(cluster: &ClusterStatus, reports: &[ReachabilityReport]) -> Option<Html> {
    let uncompared = reports.iter().filter(|report| report.sees.is_some() && report.other_destinations.is_none());
    let names: Vec<Html> = uncompared.map(|report| node_name(cluster, &report.node)).collect();
    (!names.is_empty())
        .then(|| html!("Whether the destination files are the same on {} is not known.", listing(names.into_iter())))
}
