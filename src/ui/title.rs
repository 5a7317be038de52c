//! The title of a group, and the labels that distinguish its alerts in their rows.
//!
//! The title is the alert name, even if the route does not group by it. If there are several names, each row begins
//! with its own.

use std::collections::{HashMap, HashSet};

use super::{
    grouping::{ListGroup, Member, ROWS_MAX},
    html::{Breakable, Html, number, shown_text},
};
use crate::alert::Labels;

/// Labels that usually name the affected thing, best first.
const IDENTIFYING: [&str; 12] = [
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
    "instance",
    "container",
];
/// Labels that mean little to a reader, even if they are unique.
const TECHNICAL: [&str; 7] =
    ["job", "prometheus", "prometheus_replica", "endpoint", "metrics_path", "uid", "container_id"];

/// Chooses the labels of rows.
pub struct Title<'s> {
    /// Names of labels that are not shown.
    hidden: Vec<&'s str>,
    /// How many of the rows have each label.
    counts: HashMap<(&'s str, &'s str), usize>,
    rows: usize,
}

impl<'s> Title<'s> {
    /// Shows all labels except `names`.
    pub fn without(names: &[&'s str]) -> Self {
        Title { hidden: names.to_vec(), counts: HashMap::new(), rows: 0 }
    }

    /// Prefers the labels that few of `rows` share.
    pub fn among(rows: &[Member<'s>]) -> Self {
        let mut counts = HashMap::new();
        for pair in rows.iter().flat_map(|member| member.alert.labels().iter()) {
            *counts.entry(pair).or_default() += 1;
        }
        Title { hidden: Vec::new(), counts, rows: rows.len() }
    }

    /// Also leaves out what the head of the group shows.
    pub fn of(group: &'s ListGroup<'s>) -> Self {
        let mut title = Title::among(group.members.get(..ROWS_MAX).unwrap_or(&group.members));
        title.hidden.extend(group.labels.names());
        if name_count(group) == 1 {
            title.hidden.push("alertname");
        }
        title
    }

    /// The alert's name, if its row has to show it.
    pub fn name<'l>(&self, labels: &'l Labels) -> Option<&'l str> {
        labels.get("alertname").filter(|_| !self.hidden.contains(&"alertname"))
    }

    /// The labels of a row, the most telling first.
    pub fn labels<'l>(&self, labels: &'l Labels) -> Vec<(&'l str, &'l str)> {
        let shared_by = |pair: (&str, &str)| self.counts.get(&pair).copied().unwrap_or(0);
        let differs = |pair: &(&str, &str)| shared_by(*pair) < self.rows;
        let mut pairs = identifying(labels);
        pairs.retain(|(name, _)| !self.hidden.contains(name));
        if pairs.iter().any(differs) {
            pairs.retain(differs);
            pairs.sort_by_key(|pair| (TECHNICAL.contains(&pair.0), shared_by(*pair)));
        } else if let Some(severity) = labels.get("severity").map(|value| ("severity", value)).filter(differs) {
            pairs.insert(0, severity);
        }
        pairs
    }
}

/// All labels but `alertname` and `severity`, those that name the affected thing first.
pub fn identifying(labels: &Labels) -> Vec<(&str, &str)> {
    let mut pairs: Vec<_> = labels.iter().filter(|(name, _)| !matches!(*name, "alertname" | "severity")).collect();
    pairs.sort_by_key(|(name, _)| {
        (TECHNICAL.contains(name), IDENTIFYING.iter().position(|other| other == name).unwrap_or(IDENTIFYING.len()))
    });
    pairs
}

/// The group's title, with and without tags.
pub fn group_name(group: &ListGroup<'_>) -> (Html, String) {
    let name = group.members.first().map(|member| member.alert.name()).unwrap_or_default();
    if name.is_empty() {
        return (Html("<span class=\"dim\">no alertname</span>".to_owned()), "without alertname".to_owned());
    }
    let (html, text) = (format!("<bdi>{}</bdi>", Breakable(name)), shown_text(name));
    match name_count(group) {
        1 => (Html(html), text),
        names => {
            let more = format!("and {} more", number(names - 1));
            (Html(format!("{html} <span class=\"dim\">{more}</span>")), format!("{text} {more}"))
        }
    }
}

fn name_count(group: &ListGroup<'_>) -> usize {
    if group.labels.get("alertname").is_some() {
        return 1;
    }
    group.members.iter().map(|member| member.alert.name()).collect::<HashSet<_>>().len()
}
