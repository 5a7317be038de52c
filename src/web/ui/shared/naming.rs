//! Names an alert by the labels that identify the affected object, such as a pod or a host.

pub use crate::alert::naming::{HOSTS, SCOPES, affected, identifying, is_subject, is_technical, main_labels};
use crate::{alert::Labels, config::InhibitRule, web::ui::html::cut};

/// The maximum number of labels in the name of an inhibiting alert.
const SOURCE_LABELS_MAX: usize = 3;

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
