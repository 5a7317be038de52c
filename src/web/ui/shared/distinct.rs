//! Chooses the few labels that distinguish an alert from the other alerts of a list.

use std::collections::HashMap;

use super::naming::{SCOPES, affected, identifying, is_subject, is_technical, name_with};
use crate::{
    alert::Labels,
    web::ui::html::{Html, cut, join, label},
};

/// The maximum number of characters shown of a label's value. The names of Kubernetes objects and of hosts fit.
pub const VALUE_MAX: usize = 256;
/// The maximum number of alerts that [`Names`] samples to estimate how common a label is.
const SAMPLE: usize = 500;
/// The maximum number of alerts with the same `alertname` that [`Names`] compares.
const NAMESAKES_MAX: usize = 50;

/// Builds short, distinct display names for the alerts of a list of any length.
pub struct Names<'l> {
    sampled: usize,
    counts: HashMap<(&'l str, &'l str), usize>,
    namesakes: HashMap<Option<&'l str>, Vec<&'l Labels>>,
}

impl<'l> Names<'l> {
    pub fn among(listed: &[&'l Labels]) -> Self {
        let sample: Vec<&Labels> = listed.iter().copied().step_by(listed.len().div_ceil(SAMPLE).max(1)).collect();
        let mut counts = HashMap::new();
        for pair in sample.iter().copied().flat_map(Labels::iter) {
            *counts.entry(pair).or_default() += 1;
        }

        let mut namesakes: HashMap<_, Vec<_>> = HashMap::new();
        for &labels in listed {
            let known = namesakes.entry(labels.get("alertname")).or_default();
            if known.len() < NAMESAKES_MAX {
                known.push(labels);
            }
        }
        Names { sampled: sample.len(), counts, namesakes }
    }

    /// Returns the display name of `alert`: its `alertname`, the affected object, and any other distinguishing labels.
    pub fn of(&self, alert: &'l Labels) -> String {
        name_with(alert, &self.labels_of(alert))
    }

    /// Returns the labels that identify `alert` among the listed alerts: the affected object, and any others needed to
    /// tell it from alerts with the same name.
    pub fn labels_of(&self, alert: &'l Labels) -> Vec<(&'l str, &'l str)> {
        let count = |pair: &(&'l str, &'l str)| self.counts.get(pair).copied().unwrap_or(0);
        let (mut candidates, mut others): (Vec<_>, Vec<_>) =
            identifying(alert).into_iter().partition(|pair| is_subject(alert, *pair));
        others.sort_by_key(|pair| (is_technical(alert, *pair), count(pair), SCOPES.contains(&pair.0)));
        candidates.append(&mut others);

        let mut chosen = affected(alert);
        if chosen.is_empty() {
            chosen.extend(candidates.first());
        }

        let mut alike = self.alike(alert, &chosen);
        for pair in &candidates {
            let before = alike.len();
            alike.retain(|other| other.get(pair.0) == Some(pair.1));

            let all_share_chosen = chosen.iter().all(|pair| count(pair) == self.sampled);
            let tells_apart = alike.len() < before || (all_share_chosen && count(pair) < self.sampled);
            if tells_apart && !chosen.contains(pair) {
                chosen.push(*pair);
            }
        }
        chosen
    }

    /// Renders the labels that identify `alert` among the listed alerts. The severity is added if only that
    /// distinguishes it from another alert.
    pub fn html(&self, alert: &'l Labels) -> Html {
        let mut pairs = self.labels_of(alert);
        let severity = alert.get("severity");
        if self.alike(alert, &pairs).iter().any(|other| other.get("severity") != severity) {
            pairs.extend(severity.map(|value| ("severity", value)));
        }

        join(pairs.iter().map(|(name, value)| Html::of(label(name, &cut(value, VALUE_MAX)))), " ")
    }

    /// Returns the listed alerts that have the `alertname` of `alert` and all labels in `pairs`.
    fn alike(&self, alert: &'l Labels, pairs: &[(&str, &str)]) -> Vec<&'l Labels> {
        let namesakes = self.namesakes.get(&alert.get("alertname")).into_iter().flatten().copied();
        namesakes.filter(|other| pairs.iter().all(|(name, value)| other.get(name) == Some(*value))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_the_affected_object_and_the_distinguishing_labels() {
        for (list, expected) in [
            ("alertname=A cluster=c domain=x", "A domain=x"),
            ("alertname=A area=c url=x;alertname=B area=c", "A url=x"),
            ("alertname=A instance=i url=x;alertname=B instance=i", "A instance=i url=x"),
            ("alertname=A cluster=c pod=p;alertname=A cluster=d pod=p;alertname=B", "A pod=p cluster=c"),
            ("alertname=A pod=p uid=1;alertname=A pod=q uid=2", "A pod=p"),
            ("alertname=A instance=i mountpoint=/", "A mountpoint=/ instance=i"),
            ("alertname=HostDiskFull host=h mountpoint=/", "HostDiskFull host=h mountpoint=/"),
            ("alertname=A instance=10.0.0.1:80 service=s", "A service=s instance=10.0.0.1:80"),
            ("alertname=A instance=10.0.0.1:80 namespace=n pod=p", "A pod=p"),
            ("alertname=A disk=x pod=1;alertname=A disk=y pod=1;alertname=A disk=x pod=2", "A pod=1 disk=x"),
            ("alertname=A __uid__=1 rule=x;alertname=A __uid__=2 rule=y", "A rule=x"),
            ("alertname=A __uid__=1 job=j", "A job=j"),
            ("alertname=A __uid__=1 rule=x;alertname=A __uid__=2 rule=x", "A rule=x __uid__=1"),
            ("alertname=A", "A"),
        ] {
            let read = |text: &'static str| text.split(' ').filter_map(|pair| pair.split_once('=')).collect::<Labels>();
            let all: Vec<Labels> = list.split(';').map(read).collect();
            assert_eq!(Names::among(&Vec::from_iter(&all)).of(&all[0]), expected);
        }
    }
}
