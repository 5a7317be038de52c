//! Names an alert by the labels that identify the affected object, such as a pod or a host.

use std::net::SocketAddr;

use crate::{alert::Labels, config::InhibitRule, web::ui::html::cut};

/// The maximum number of labels in the name of an inhibiting alert.
const SOURCE_LABELS_MAX: usize = 3;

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
fn is_internal(name: &str) -> bool {
    name.starts_with("__") && name.ends_with("__")
}

/// Whether `instance` is only the IP address and port of a Kubernetes pod or node that another label names.
fn is_address_of_pod_or_node(labels: &Labels, instance: &str) -> bool {
    let has = |name: &str| labels.get(name).is_some_and(|value| !is_technical(labels, (name, value)));
    has("namespace") && (has("pod") || has("node")) && instance.parse::<SocketAddr>().is_ok()
}

/// Returns the labels that every display name of the alert includes: the affected object and its host.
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

/// Names the inhibiting alert `source` so that it cannot be mistaken for `target`, the alert that it inhibits. Other
/// alerts play no part, so the name is stable while they come and go.
pub fn inhibition_source(source: &Labels, target: &Labels, rule: Option<&InhibitRule>) -> String {
    let is_namesake = source.get("alertname") == target.get("alertname");
    let is_compared = |name: &str| rule.is_some_and(|rule| rule.equal.iter().any(|equal| equal == name));
    let mut pairs = identifying(source);

    // A NodeDown that inhibits the alerts of one node is identified by that node alone.
    if !is_namesake && pairs.first().is_some_and(|pair| is_subject(source, *pair) && is_compared(pair.0)) {
        return name_with(source, leading(&pairs));
    }

    if is_namesake && let Some(severity) = source.get("severity") {
        pairs.insert(0, ("severity", severity));
    }
    pairs.retain(|(name, value)| target.get(name) != Some(*value) || (!is_namesake && is_compared(name)));
    if pairs.iter().any(|pair| !is_technical(source, *pair)) {
        pairs.retain(|pair| !is_technical(source, *pair));
    }
    pairs.truncate(SOURCE_LABELS_MAX);

    // A source may differ only by the labels that it lacks.
    if is_namesake && pairs.is_empty() {
        let lacking: Vec<&str> = target.names().filter(|name| source.get(name).is_none()).collect();
        if !lacking.is_empty() {
            return format!("{} without {}", name_with(source, &[]), cut(&lacking.join(", "), 60));
        }
    }
    name_with(source, &pairs)
}

/// Whether the label usually names the affected object.
pub fn is_subject(labels: &Labels, pair: (&str, &str)) -> bool {
    IDENTIFYING.contains(&pair.0) && !is_technical(labels, pair)
}

/// Returns the labels that best identify an alert: those that name the affected object and its host, or else the best
/// single other label.
pub fn main_labels(labels: &Labels) -> Vec<(&str, &str)> {
    let mut pairs = affected(labels);
    if pairs.is_empty() {
        pairs.extend(identifying(labels).first());
    }
    pairs
}

/// Returns a short name for an alert: its `alertname`, followed by the labels that best identify it, such as its pod.
pub fn alert_summary(labels: &Labels) -> String {
    name_with(labels, &main_labels(labels))
}

/// Returns the first label of `pairs`. If that is `mountpoint`, which means little alone, the second is included too.
fn leading<'p, 'l>(pairs: &'p [(&'l str, &'l str)]) -> &'p [(&'l str, &'l str)] {
    // A mount point says nothing without its host.
    let shown = 1 + usize::from(pairs.first().is_some_and(|(label, _)| *label == "mountpoint"));
    &pairs[..shown.min(pairs.len())]
}

/// Returns the `alertname` in `labels`, followed by `pairs` as `name=value`.
pub fn name_with(labels: &Labels, pairs: &[(&str, &str)]) -> String {
    let name = labels.get("alertname").unwrap_or("an alert");
    pairs.iter().fold(cut(name, 60), |text, (label, value)| format!("{text} {label}={}", cut(value, 60)))
}
