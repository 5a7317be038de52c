//! The labels in the head of a group, and those that distinguish its alerts in their rows.

use std::collections::HashMap;

use super::{
    grouping::{ListGroup, Member, ROWS_MAX},
    texts::RowText,
};
use crate::{
    alert::Labels,
    base::clock::Time,
    web::ui::shared::naming::{HOSTS, SCOPES, affected, identifying, is_subject, is_technical},
};

/// The usual maximum number of labels in a collapsed row.
const ROW_LABELS: usize = 3;
/// The maximum number of shared labels in the head of a group.
const HEAD_LABELS: usize = 4;

/// Chooses which labels to show in a row or a group's head, by comparing it with the other rows.
#[derive(Default)]
pub struct LabelChooser<'s> {
    /// Names of labels that are not shown.
    hidden: Vec<&'s str>,
    /// The number of rows that have each name-value pair.
    counts: HashMap<(&'s str, &'s str), usize>,
    rows: Vec<&'s Labels>,
    /// The labels of the first alert of each group in the list. They are compared to find the labels that set one
    /// group's header apart. Used only when choosing labels for group headers.
    firsts: Vec<&'s Labels>,
}

impl<'s> LabelChooser<'s> {
    /// Creates a chooser of the labels to show in each of `rows`. It prefers rare labels, which tell the rows apart.
    pub fn among(rows: &[Member<'s>]) -> Self {
        LabelChooser::of_labels(rows.iter().map(|member| member.alert.labels()).collect())
    }

    /// Creates a chooser of the labels to show in the header lines of `groups`, so that the groups can be told apart.
    pub fn among_groups(groups: impl Iterator<Item = &'s ListGroup<'s>>) -> Self {
        let (rows, firsts) =
            groups.filter_map(|group| Some((&group.labels, group.members.first()?.alert.labels()))).unzip();
        LabelChooser { firsts, ..LabelChooser::of_labels(rows) }
    }

    /// Also sets the heads apart from those of groups that are gone. `firsts` has the labels of their first alerts.
    pub fn beside(mut self, firsts: impl Iterator<Item = &'s Labels>) -> Self {
        self.firsts.extend(firsts);
        self
    }

    pub fn of_labels(rows: Vec<&'s Labels>) -> Self {
        let mut counts = HashMap::new();
        for pair in rows.iter().flat_map(|labels| labels.iter()) {
            *counts.entry(pair).or_default() += 1;
        }
        LabelChooser { hidden: Vec::new(), counts, rows, firsts: Vec::new() }
    }

    /// Returns the group labels to show in the header line of `group`, and the number left out.
    pub fn of_group<'l>(
        &self,
        group: &'l ListGroup<'_>,
        text: &RowText,
        width: usize,
    ) -> (Vec<(&'l str, &'l str)>, usize) {
        let pairs: Vec<_> = group.labels.iter().filter(|(name, _)| *name != "alertname").collect();
        if pairs.len() > ROW_LABELS { self.fitting(&group.labels, text, width) } else { (pairs, 0) }
    }

    /// Like [`Self::of_group`], but a group with a single alert also shows labels that identify that alert, unless the
    /// row's `text` already mentions them.
    pub fn of_head<'l>(
        &self,
        group: &'l ListGroup<'_>,
        text: &RowText,
        width: usize,
    ) -> (Vec<(&'l str, &'l str)>, usize) {
        let (mut pairs, more) = self.of_group(group, text, width);
        let [only] = group.members.as_slice() else { return (pairs, more) };

        let labels = only.alert.labels();
        let mut own = identifying(labels);
        own.retain(|pair| !pairs.contains(pair));

        let mut added = affected(labels);
        if added.is_empty() {
            added.extend(own.iter().find(|(name, _)| group.labels.get(name).is_none()));
        }

        let is_telling = |pair: &&(&str, &str)| {
            let differs = self.firsts.iter().any(|other| other.get(pair.0) != Some(pair.1));
            let is_new = !added.contains(pair) && !text.says(pair.1) && group.labels.get(pair.0).is_none();
            differs && is_new && !is_technical(labels, **pair) && !SCOPES.contains(&pair.0)
        };
        // A host alone may be just the exporter. Two more labels, such as a topic and its partition, may then be needed
        // to name the object.
        let has_only_hosts = added.iter().all(|(name, _)| HOSTS.contains(name));
        let further = Vec::from_iter(own.iter().filter(is_telling).take(1 + usize::from(has_only_hosts)));

        added.extend(further);
        added.retain(|pair| own.contains(pair) && !text.says(pair.1));
        let more = own.len() - added.len();
        pairs.append(&mut added);
        (pairs, more)
    }

    /// Returns extra labels for the header of `group`: those that all its alerts share but no row shows, such as a
    /// Kafka topic. Labels that are rare in other groups come first. They must fit into `width` characters, except the
    /// first.
    pub fn shared_by<'l>(&self, group: &ListGroup<'l>, width: usize) -> Vec<(&'l str, &'l str)> {
        let [first, others @ ..] = group.members.as_slice() else { return Vec::new() };
        let labels = first.alert.labels();
        let in_rows = affected(labels);

        let mut pairs = identifying(labels);
        pairs.retain(|pair| {
            let is_shown = in_rows.contains(pair) || group.labels.get(pair.0).is_some();
            let is_telling = !is_shown && !is_technical(labels, *pair) && !SCOPES.contains(&pair.0);
            is_telling && others.iter().all(|other| other.alert.labels().get(pair.0) == Some(pair.1))
        });
        pairs.sort_by_key(|(name, value)| self.firsts.iter().filter(|other| other.get(name) == Some(value)).count());

        let mut count = 0;
        let mut used = 0;
        pairs.retain(|(name, value)| {
            count += 1;
            used += name.len() + value.len() + 2;
            count == 1 || (count <= HEAD_LABELS && used <= width)
        });
        pairs
    }

    /// Makes the chooser leave out the labels in `names`.
    pub fn hiding(mut self, names: impl IntoIterator<Item = &'s str>) -> Self {
        self.hidden.extend(names);
        self
    }

    /// Creates a chooser for the rows of `group`. It leaves out the group labels, which the head shows.
    pub fn of(group: &'s ListGroup<'s>) -> Self {
        LabelChooser::among(group.members.get(..ROWS_MAX).unwrap_or(&group.members)).hiding(group.labels.names())
    }

    /// Returns the `alertname` in `labels` for an alert's row, or `None` if it is hidden, as when the group's header
    /// shows it.
    pub fn name<'l>(&self, labels: &'l Labels) -> Option<&'l str> {
        if self.hidden.contains(&"alertname") { None } else { labels.get("alertname") }
    }

    /// Returns the labels that fit into `width` characters beside `text`, and the number left out. The affected object,
    /// its host, and the labels that distinguish the row are returned even if they do not fit.
    pub fn fitting<'l>(&self, labels: &'l Labels, text: &RowText, width: usize) -> (Vec<(&'l str, &'l str)>, usize) {
        let mut alike = self.rows.clone();
        alike.retain(|other| other.get("alertname") == labels.get("alertname"));
        let has_other_job = alike.iter().any(|other| other.get("job") != labels.get("job"));

        let affected = affected(labels);
        let mut pairs = self.labels(labels, &affected);
        for (name, value) in pairs.extract_if(.., |pair| is_subject(labels, *pair) && text.stresses(pair.1)) {
            alike.retain(|other| other.get(name) == Some(value));
        }

        let mut count = 0;
        let mut used = 0;
        pairs.retain(|&(name, value)| {
            let before = alike.len();
            alike.retain(|other| other.get(name) == Some(value));
            let is_needed = alike.len() < before || (affected.contains(&(name, value)) && !text.says(value));

            let means_little = is_technical(labels, (name, value)) && !(name == "job" && has_other_job);
            if !is_needed && (text.says(value) || (means_little && text.names_subject())) {
                return false;
            }

            // A shared host uses up no width, so that an exporter's host does not push out the objects that it
            // monitors.
            let is_shared_host = is_needed && alike.len() == before && HOSTS.contains(&name);
            if is_shared_host {
                return true;
            }

            count += 1;
            used += name.len() + value.len() + 2;
            is_needed || count == 1 || (count <= ROW_LABELS && used <= width)
        });

        let is_shown = |name: &str| {
            matches!(name, "alertname" | "severity")
                || self.hidden.contains(&name)
                || pairs.iter().any(|pair| pair.0 == name)
        };
        let more = labels.names().filter(|name| !is_shown(name)).count();
        (pairs, more)
    }

    /// Returns the candidate labels of a row, the most informative first.
    fn labels<'l>(&self, labels: &'l Labels, affected: &[(&str, &str)]) -> Vec<(&'l str, &'l str)> {
        let shared_by = |pair: (&str, &str)| self.counts.get(&pair).copied().unwrap_or(0);
        let differs = |pair: &(&str, &str)| shared_by(*pair) < self.rows.len();

        let mut pairs = identifying(labels);
        pairs.retain(|(name, _)| !self.hidden.contains(name));
        if pairs.iter().any(differs) {
            pairs.retain(|pair| differs(pair) || affected.contains(pair));
            let rank = |pair: (&str, &str)| (is_technical(labels, pair), shared_by(pair));
            pairs.sort_by_key(|pair| (!affected.contains(pair)).then(|| rank(*pair)));
        } else if let Some(severity) = labels.get("severity").map(|value| ("severity", value)).filter(differs) {
            pairs.insert(0, severity);
        }
        pairs
    }
}

/// Whether `member` has the same severity, state and alert name as `first`, the most urgent alert of its group. The
/// icon and age in the group's header stand only for such alerts.
pub fn is_like(first: Member<'_>, member: &Member<'_>) -> bool {
    member.alert.severity == first.alert.severity
        && member.state() == first.state()
        && member.alert.name() == first.alert.name()
}

/// Returns the earliest start time among the `members` that have the same severity, state and alert name as `first`.
pub fn since(first: Member<'_>, members: &[Member<'_>]) -> Time {
    members.iter().fold(first.alert.starts_at, |since, member| {
        if member.alert.starts_at < since && is_like(first, member) { member.alert.starts_at } else { since }
    })
}
