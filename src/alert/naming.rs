//! Knows which labels identify the affected object, such as a pod or a host, and which mean little to a reader.

use std::net::SocketAddr;

use super::Labels;

/// The labels that usually name the affected object, the best first.
const IDENTIFYING: [&str; 15] = [
    "expected",
    "horizontalpodautoscaler",
    "persistentvolumeclaim",
    "pod",
    "deployment",
    "statefulset",
    "daemonset",
    "job_name",
    "mountpoint",
    "service",
    "node",
    "host",
    "hostname",
    "instance",
    "container",
];
/// The names of the labels that identify a machine.
pub const HOSTS: [&str; 4] = ["node", "host", "hostname", "instance"];
/// The labels that give an alert's location or owner, but not the affected object.
pub const SCOPES: [&str; 8] = ["cluster", "datacenter", "dc", "env", "environment", "region", "team", "zone"];
/// Labels that mean little to a reader, even if they are unique.
const TECHNICAL: [&str; 8] =
    ["job", "prometheus", "prometheus_replica", "endpoint", "metrics_path", "uid", "container_id", "fstype"];

/// Returns all labels except `alertname` and `severity`, beginning with those that name the affected object.
#[must_use]
pub fn identifying(labels: &Labels) -> Vec<(&str, &str)> {
    let mut pairs: Vec<_> = labels.iter().filter(|(name, _)| !matches!(*name, "alertname" | "severity")).collect();

    // NodeDown is about its `node`, even if it also has the `pod` of an exporter.
    let alertname = labels.get("alertname").unwrap_or_default().to_ascii_lowercase();
    pairs.sort_by_cached_key(|(name, value)| {
        let rank = IDENTIFYING.iter().position(|other| other == name);
        let is_named = rank.is_some() && !matches!(*name, "container" | "service") && alertname.contains(name);
        let means_little = !is_named && is_technical(labels, (name, value));
        (is_internal(name), means_little, !is_named, rank.unwrap_or(IDENTIFYING.len()))
    });
    pairs
}

/// Whether the label means little to a reader, or names the exporter rather than the affected object.
#[must_use]
pub fn is_technical(labels: &Labels, (name, value): (&str, &str)) -> bool {
    const OF_OBJECTS: &str = "kube-state-metrics";
    let is_of_objects = || labels.get("job") == Some(OF_OBJECTS);
    match name {
        "instance" => is_of_objects() || is_address_of_pod_or_node(labels, value),
        "condition" | "status" => is_of_objects() && value == "true",
        "service" if labels.get("job") == Some("kubelet") => true,
        "pod" | "container" | "service" => {
            value.contains(OF_OBJECTS) || (value.contains("exporter") && !is_of_objects())
        }
        _ => TECHNICAL.contains(&name) || is_internal(name),
    }
}

/// Whether `name` stands between double underscores, as the ids do that Grafana adds to its alerts.
#[must_use]
pub fn is_internal(name: &str) -> bool {
    name.starts_with("__") && name.ends_with("__")
}

/// Whether `instance` is only the IP address and port of a Kubernetes pod or node that another label names.
fn is_address_of_pod_or_node(labels: &Labels, instance: &str) -> bool {
    let has = |name: &str| labels.get(name).is_some_and(|value| !is_technical(labels, (name, value)));
    has("namespace") && (has("pod") || has("node")) && instance.parse::<SocketAddr>().is_ok()
}

/// Returns the labels that every display name of the alert includes: the affected object and its host.
#[must_use]
pub fn affected(labels: &Labels) -> Vec<(&str, &str)> {
    let mut chosen: Vec<(&str, &str)> = Vec::new();
    for (name, value) in identifying(labels).into_iter().filter(|pair| is_subject(labels, *pair)) {
        let is_first_thing = chosen.iter().all(|(other, _)| HOSTS.contains(other));
        if (HOSTS.contains(&name) || is_first_thing) && chosen.iter().all(|(_, other)| *other != value) {
            chosen.push((name, value));
        }
    }
    chosen
}

/// Whether the label usually names the affected object.
#[must_use]
pub fn is_subject(labels: &Labels, pair: (&str, &str)) -> bool {
    IDENTIFYING.contains(&pair.0) && !is_technical(labels, pair)
}

/// Returns the labels that best identify an alert: those that name the affected object and its host, or else the best
/// single other label.
#[must_use]
pub fn main_labels(labels: &Labels) -> Vec<(&str, &str)> {
    let mut pairs = affected(labels);
    if pairs.is_empty() {
        pairs.extend(identifying(labels).first());
    }
    pairs
}
