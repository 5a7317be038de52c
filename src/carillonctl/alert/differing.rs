//! Finds the labels that distinguish the alerts of a list. The choice depends only on how often each label occurs, not
//! on what the label means.

use std::collections::{BTreeMap, HashMap};

use crate::carillonctl::model::Alert;

/// A label's name and value.
pub type Label<'a> = (&'a str, &'a str);

/// The labels that have columns of their own in the table of alerts, and so are left out of its column of labels.
const IN_COLUMNS: [&str; 2] = ["alertname", "severity"];
/// The minimum number of labels to show for an alert. If fewer labels distinguish it from the other listed alerts, its
/// rarest labels are added.
const LABELS_MIN: usize = 2;

/// Counts how often each label occurs, in the whole list and among the alerts of each alertname.
#[derive(Default)]
pub struct Differences<'a> {
    all: Counts<'a>,
    by_name: HashMap<&'a str, Counts<'a>>,
}

#[derive(Default)]
struct Counts<'a> {
    alerts: usize,
    /// For each label name, the number of alerts with each of its values.
    values: BTreeMap<&'a str, HashMap<&'a str, usize>>,
}

impl<'a> Differences<'a> {
    pub fn among(alerts: &[&'a Alert]) -> Self {
        let mut differences = Differences::default();
        for &alert in alerts {
            differences.all.add(alert);
            differences.by_name.entry(alert.label("alertname")).or_default().add(alert);
        }
        differences
    }

    /// Returns the labels to show for `alert`: those that differ among the alerts with its alertname, and those that no
    /// alert with another alertname has. If `alert` is the only one in the list, returns all its labels.
    pub fn of(&self, alert: &'a Alert) -> Vec<Label<'a>> {
        let namesakes = self.by_name.get(alert.label("alertname"));
        let Some(namesakes) = namesakes.filter(|_| self.all.alerts > 1) else { return labels(alert).collect() };

        let varying = labels(alert).filter(|label| !self.all.all_have(*label));
        let (mut others, mut shown): (Vec<_>, Vec<_>) = varying.partition(|label| namesakes.all_have(*label));

        // Labels with fewer distinct values come first, such as a namespace before its pods.
        shown.sort_by_key(|(name, _)| namesakes.values.get(name).map(HashMap::len));

        // Equally rare labels are added together, since any choice among them would be arbitrary.
        others.sort_by_key(|label| self.all.count(*label));
        for equally_rare in others.chunk_by(|a, b| self.all.count(*a) == self.all.count(*b)) {
            let is_of_this_name = equally_rare.iter().all(|label| self.all.count(*label) == namesakes.alerts);
            if is_of_this_name || shown.len() < LABELS_MIN {
                shown.extend_from_slice(equally_rare);
            }
        }
        shown
    }

    /// Returns the labels that all alerts have in common, or nothing if the list has only one alert.
    pub fn shared(&self) -> Vec<Label<'a>> {
        let all = self.all.values.iter().flat_map(|(name, values)| values.keys().map(|value| (*name, *value)));
        all.filter(|label| self.all.alerts > 1 && self.all.all_have(*label)).collect()
    }
}

impl<'a> Counts<'a> {
    fn add(&mut self, alert: &'a Alert) {
        self.alerts += 1;
        for (name, value) in labels(alert) {
            *self.values.entry(name).or_default().entry(value).or_default() += 1;
        }
    }

    fn count(&self, (name, value): Label<'_>) -> usize {
        self.values.get(name).and_then(|values| values.get(value)).copied().unwrap_or(0)
    }

    fn all_have(&self, label: Label<'_>) -> bool {
        self.count(label) == self.alerts
    }
}

/// Returns the labels of `alert` except `alertname` and `severity`, which have columns of their own.
pub fn labels(alert: &Alert) -> impl Iterator<Item = Label<'_>> {
    let all = alert.labels.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    all.filter(|(name, _)| !IN_COLUMNS.contains(name))
}
