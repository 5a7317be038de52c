//! The matchers for selected alerts. By default a silence matches those alerts and no others; the user can widen it.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    context::Context,
    filter::Filter,
    html::{count, cut, shown_text},
    lines::{Line, Lines, alternatives},
    snapshot::{ShownAlert, Snapshot},
};
use crate::{
    alert::Fingerprint,
    silence::{self, LABEL_NAMES},
};

/// Selected alerts that are read from a URL or a form.
pub const SELECTED_MAX: usize = 200;
/// Labels that name a workload.
const SERVICE_LABELS: [&str; 5] = ["deployment", "statefulset", "daemonset", "service", "app"];
/// Labels that differ between the replicas of a workload.
pub const REPLICA_LABELS: [&str; 6] = ["pod", "pod_ip", "uid", "container_id", "instance", "node"];
/// Labels that stay ticked for "everything named …".
const NAME_LABELS: [&str; 3] = ["alertname", "cluster", "namespace"];

/// A choice of how much a silence covers.
pub struct Scope {
    /// With the number of alerts.
    pub text: String,
    /// The editor with this choice.
    pub href: String,
    /// The indices of its lines, separated by spaces, for the script. `None` if the choice needs another form.
    pub ticks: Option<String>,
    pub is_chosen: bool,
}

/// The valid fingerprints among `texts`, each once.
pub fn fingerprints<'t>(texts: impl Iterator<Item = &'t str>) -> Vec<Fingerprint> {
    let all: BTreeSet<u64> = texts.take(SELECTED_MAX).filter_map(|text| u64::from_str_radix(text, 16).ok()).collect();
    all.into_iter().map(Fingerprint).collect()
}

/// Lines for all labels of `selected`, which has no duplicates. `None` if they would also match a combination of values
/// that was not selected; each alert then needs a silence of its own.
pub fn exact_lines(snapshot: &Snapshot, selected: &[&ShownAlert]) -> Option<Lines> {
    let names: BTreeSet<&str> = selected.iter().flat_map(|alert| alert.labels().names()).collect();
    let values: BTreeMap<&str, BTreeSet<&str>> =
        names.into_iter().map(|name| (name, selected.iter().map(|alert| value(alert, name)).collect())).collect();
    let combinations = values.values().try_fold(1usize, |product, values| product.checked_mul(values.len()))?;
    // A silence needs a matcher that an alert without the label fails.
    if combinations != selected.len() || values.values().all(|values| values.contains("")) {
        return None;
    }
    let only_names = alternatives(true, LABEL_NAMES, &Vec::from_iter([""].into_iter().chain(values.keys().copied())));
    // Alertmanagers and earlier releases in the cluster ignore that line. For them, known further labels must be absent.
    let similar =
        snapshot.alerts.iter().filter(|alert| values.iter().all(|(name, values)| values.contains(value(alert, name))));
    let absent: BTreeSet<&str> =
        similar.filter_map(|alert| alert.labels().names().find(|name| !values.contains_key(name))).collect();
    let present = values.into_iter().map(|(name, values)| alternatives(true, name, &Vec::from_iter(values)));
    let absent = absent.into_iter().map(|name| alternatives(true, name, &[""]));
    Some(Lines(present.chain(absent).chain([only_names]).collect()))
}

/// The matchers of `filter`, narrowed to the names, severities and common labels of its alerts, `selected`. They also
/// match a pod that replaces one of several. `None` without alerts.
pub fn shared_lines(selected: &[&ShownAlert], filter: &Filter) -> Option<Lines> {
    const ALWAYS: [&str; 2] = ["alertname", "severity"];
    let names = selected.first()?.labels().names().chain(ALWAYS);
    let mut values: BTreeMap<&str, BTreeSet<&str>> =
        names.map(|name| (name, selected.iter().map(|alert| value(alert, name)).collect())).collect();
    values.retain(|name, values| values.len() == 1 || ALWAYS.contains(name));
    // The other matchers follow from the values.
    let needed: Vec<_> = filter.matchers().filter(|matcher| !values.contains_key(matcher.name())).cloned().collect();
    let shared = values.into_iter().map(|(name, values)| alternatives(true, name, &Vec::from_iter(values)));
    Some(Lines(shared.chain(Lines::of_matchers(&needed).0).collect()))
}

/// The choices for one alert, narrowest first. Ticks `lines`, its exact lines, as the URL's `scope` asks.
pub fn scopes(cx: &Context<'_>, alert: &ShownAlert, lines: &mut Lines) -> Vec<Scope> {
    let request = cx.request;
    let labels = alert.labels();
    let ticks = |keeps: fn(&str) -> bool| -> Vec<bool> {
        lines.0.iter().map(|line| !line.value.is_empty() && !line.limits_label_names() && keeps(&line.name)).collect()
    };
    let mut choices = vec![("alert", "Only this alert".to_owned(), vec![true; lines.0.len()])];
    if let Some(service) = SERVICE_LABELS.iter().find_map(|name| labels.get(name)) {
        choices.push((
            "service",
            format!("This alert for all of {}", cut(service, 40)),
            ticks(|name| !REPLICA_LABELS.contains(&name)),
        ));
    }
    if let Some(name) = labels.get("alertname") {
        let within = labels.get("namespace").or_else(|| labels.get("cluster"));
        let within = within.map(|value| format!(" in {}", cut(value, 40))).unwrap_or_default();
        choices.push((
            "name",
            format!("Everything named {}{within}", cut(name, 40)),
            ticks(|name| NAME_LABELS.contains(&name)),
        ));
    }
    choices.dedup_by(|a, b| a.2 == b.2);

    let chosen = choices.iter().position(|(id, ..)| request.query.text("scope") == Some(id)).unwrap_or(0);
    let editor = request
        .to("silences/new")
        .with("from", &alert.entry.fingerprint().to_string())
        .with("back", &request.back_field());
    let mut scopes = Vec::new();
    for (index, (id, text, ticks)) in choices.iter().enumerate() {
        if index == chosen {
            lines.0.iter_mut().zip(ticks).for_each(|(line, on)| line.on = *on);
        }
        let ticked: Vec<(usize, &Line)> = lines.0.iter().enumerate().filter(|(at, _)| ticks[*at]).collect();
        let matching = matched(cx, ticked.iter().map(|(_, line)| *line));
        scopes.push(Scope {
            text: format!("{} ({})", shown_text(text), count(matching, "alert", "alerts")),
            href: editor.clone().with("scope", id).done(),
            ticks: Some(ticked.iter().map(|(at, _)| at.to_string()).collect::<Vec<_>>().join(" ")),
            is_chosen: index == chosen,
        });
    }
    scopes
}

/// The number of alerts that match all of `lines`.
pub fn matched<'l>(cx: &Context<'_>, lines: impl Iterator<Item = &'l Line>) -> usize {
    let matchers: Vec<_> = lines.filter_map(|line| line.compile(cx.mode).ok()).collect();
    let matches = |alert: &&ShownAlert| matchers.iter().all(|matcher| silence::matches(matcher, alert.labels()));
    cx.snapshot.alerts.iter().filter(matches).count()
}

/// Matchers treat an absent label as empty.
pub fn value<'a>(alert: &'a ShownAlert, name: &str) -> &'a str {
    alert.labels().get(name).unwrap_or_default()
}
