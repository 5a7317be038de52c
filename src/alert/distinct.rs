//! Chooses the few labels that distinguish an alert from the other alerts of a list, in the web UI and on a terminal.

use std::collections::HashMap;

use super::{
    Labels,
    naming::{SCOPES, affected, identifying, is_subject, is_technical},
};

/// The maximum number of alerts that [`Distinguisher`] samples to estimate how common a label is.
const SAMPLE: usize = 500;
/// The maximum number of alerts with the same `alertname` that [`Distinguisher::among`] compares.
const NAMESAKES_MAX: usize = 50;

/// Chooses the labels for short, distinct names of the alerts of a list of any length.
pub struct Distinguisher<'l> {
    sampled: usize,
    counts: HashMap<(&'l str, &'l str), usize>,
    namesakes: HashMap<Option<&'l str>, Vec<&'l Labels>>,
}

impl<'l> Distinguisher<'l> {
    #[must_use]
    pub fn among(listed: &[&'l Labels]) -> Self {
        Distinguisher::comparing(listed, NAMESAKES_MAX)
    }

    /// Like [`Distinguisher::among`], but compares an alert with up to `namesakes_max` alerts of the same name.
    #[must_use]
    pub fn comparing(listed: &[&'l Labels], namesakes_max: usize) -> Self {
        let sample: Vec<&Labels> = listed.iter().copied().step_by(listed.len().div_ceil(SAMPLE).max(1)).collect();
        let mut counts = HashMap::new();
        for pair in sample.iter().copied().flat_map(Labels::iter) {
            *counts.entry(pair).or_default() += 1;
        }

        let mut namesakes: HashMap<_, Vec<_>> = HashMap::new();
        for &labels in listed {
            let known = namesakes.entry(labels.get("alertname")).or_default();
            if known.len() < namesakes_max {
                known.push(labels);
            }
        }
        Distinguisher { sampled: sample.len(), counts, namesakes }
    }

    /// Returns the labels that identify `alert` among the listed alerts: the affected object, and any others needed to
    /// tell it from alerts with the same name.
    #[must_use]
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

    /// Like [`Distinguisher::labels_of`], but adds the severity if only that distinguishes `alert` from another one.
    #[must_use]
    pub fn labels_with_severity(&self, alert: &'l Labels) -> Vec<(&'l str, &'l str)> {
        let mut pairs = self.labels_of(alert);
        let severity = alert.get("severity");
        if self.alike(alert, &pairs).iter().any(|other| other.get("severity") != severity) {
            pairs.extend(severity.map(|value| ("severity", value)));
        }
        pairs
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
            let chosen = Distinguisher::among(&Vec::from_iter(&all)).labels_of(&all[0]);
            let shown = chosen.iter().fold(all[0].get("alertname").unwrap().to_owned(), |text, (name, value)| {
                format!("{text} {name}={value}")
            });
            assert_eq!(shown, expected);
        }
    }
}
