//! The labels in the head of a group, and those that distinguish its alerts in their rows.

use std::collections::HashMap;

use super::{
    grouping::{ListGroup, Member, ROWS_MAX},
    texts::RowText,
};
use crate::{
    alert::Labels,
    base::clock::Time,
    web::ui::shared::naming::{identifying, is_subject, is_technical},
};

/// Labels in a closed row.
const ROW_LABELS: usize = 3;

/// Chooses the labels of rows.
pub struct Title<'s> {
    /// Names of labels that are not shown.
    hidden: Vec<&'s str>,
    /// How many of the rows have each label.
    counts: HashMap<(&'s str, &'s str), usize>,
    rows: Vec<&'s Labels>,
}

impl<'s> Title<'s> {
    /// Shows all labels except `names`.
    pub fn without(names: &[&'s str]) -> Self {
        Title { hidden: names.to_vec(), counts: HashMap::new(), rows: Vec::new() }
    }

    /// Prefers the labels that few of `rows` share.
    pub fn among(rows: &[Member<'s>]) -> Self {
        Title::of_labels(rows.iter().map(|member| member.alert.labels()).collect())
    }

    /// For the heads of these groups.
    pub fn among_groups(groups: impl Iterator<Item = &'s ListGroup<'s>>) -> Self {
        Title::of_labels(groups.map(|group| &group.labels).collect())
    }

    pub fn of_labels(rows: Vec<&'s Labels>) -> Self {
        let mut counts = HashMap::new();
        for pair in rows.iter().flat_map(|labels| labels.iter()) {
            *counts.entry(pair).or_default() += 1;
        }
        Title { hidden: Vec::new(), counts, rows }
    }

    /// The labels of a group's head, and how many more it has. A group of one also names the affected thing, unless
    /// its `text` does.
    pub fn of_head<'l>(
        &self,
        group: &'l ListGroup<'_>,
        text: &RowText,
        width: usize,
    ) -> (Vec<(&'l str, &'l str)>, usize) {
        let mut pairs: Vec<_> = group.labels.iter().filter(|(name, _)| *name != "alertname").collect();
        if pairs.len() > ROW_LABELS {
            return self.fitting(&group.labels, text, width);
        }

        let mut own = if let [only] = group.members.as_slice() { identifying(only.alert.labels()) } else { Vec::new() };
        own.retain(|pair| !pairs.contains(pair));
        let subject = own.first().filter(|(_, value)| !text.stresses(value));
        pairs.extend(subject);
        (pairs, own.len() - usize::from(subject.is_some()))
    }

    /// Also leaves out what the head of the group shows.
    pub fn of(group: &'s ListGroup<'s>) -> Self {
        let mut title = Title::among(group.members.get(..ROWS_MAX).unwrap_or(&group.members));
        title.hidden.extend(group.labels.names());
        title
    }

    /// The alert's name, if its row has to show it.
    pub fn name<'l>(&self, labels: &'l Labels) -> Option<&'l str> {
        if self.hidden.contains(&"alertname") { None } else { labels.get("alertname") }
    }

    /// The labels that fit into `width` characters beside `text`, and how many more the alert has. Those that tell it
    /// from the other rows are shown even if they do not fit.
    pub fn fitting<'l>(&self, labels: &'l Labels, text: &RowText, width: usize) -> (Vec<(&'l str, &'l str)>, usize) {
        let mut alike = self.rows.clone();
        alike.retain(|other| other.get("alertname") == labels.get("alertname"));

        let (stressed, mut pairs): (Vec<_>, Vec<_>) =
            self.labels(labels).into_iter().partition(|(_, value)| text.stresses(value));
        alike.retain(|other| stressed.iter().all(|(name, value)| other.get(name) == Some(value)));

        let mut used = 0;
        let fit = pairs
            .iter()
            .take_while(|(name, value)| {
                used += name.len() + value.len() + 2;
                used <= width
            })
            .count();

        // Beside a text that names the affected thing, only a label by which all rows compare adds to it, such as `cluster`.
        let is_idle = |pair: (&str, &str)| {
            let compares = || self.rows.iter().all(|row| row.get(pair.0).is_some());
            text.names_subject()
                && (text.has(pair.1) || is_subject(labels, pair) || is_technical(labels, pair) || !compares())
        };
        let mut index = 0;
        pairs.retain(|&(name, value)| {
            let before = alike.len();
            alike.retain(|other| other.get(name) == Some(value));
            index += 1;
            (index <= fit.clamp(1, ROW_LABELS) && !is_idle((name, value))) || alike.len() < before
        });

        let is_shown = |name: &str| {
            matches!(name, "alertname" | "severity")
                || self.hidden.contains(&name)
                || pairs.iter().any(|pair| pair.0 == name)
        };
        let more = labels.names().filter(|name| !is_shown(name)).count();
        (pairs, more)
    }

    /// The labels of a row, the most telling first.
    fn labels<'l>(&self, labels: &'l Labels) -> Vec<(&'l str, &'l str)> {
        let shared_by = |pair: (&str, &str)| self.counts.get(&pair).copied().unwrap_or(0);
        let differs = |pair: &(&str, &str)| shared_by(*pair) < self.rows.len();

        let mut pairs = identifying(labels);
        pairs.retain(|(name, _)| !self.hidden.contains(name));
        if pairs.iter().any(differs) {
            pairs.retain(differs);
            pairs.sort_by_key(|pair| (is_technical(labels, *pair), shared_by(*pair)));
        } else if let Some(severity) = labels.get("severity").map(|value| ("severity", value)).filter(differs) {
            pairs.insert(0, severity);
        }
        pairs
    }
}

/// Whether the mark and the age in the head of a group, which are those of `first`, stand for this member too.
pub fn is_like(first: Member<'_>, member: &Member<'_>) -> bool {
    member.alert.severity == first.alert.severity
        && member.state() == first.state()
        && member.alert.name() == first.alert.name()
}

/// The earliest start among the members that are like `first`.
pub fn since(first: Member<'_>, members: &[Member<'_>]) -> Time {
    members.iter().fold(first.alert.starts_at, |since, member| {
        if member.alert.starts_at < since && is_like(first, member) { member.alert.starts_at } else { since }
    })
}
