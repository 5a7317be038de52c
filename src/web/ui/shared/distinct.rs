//! Chooses the few labels by which an alert can be told from the others of a list.

use std::collections::HashMap;

use super::naming::{identifying, is_subject, is_technical, leading, name_with};
use crate::{
    alert::Labels,
    web::ui::html::{Html, cut, join, label},
};

const LABELS_MAX: usize = 3;
/// Alerts from which [`Names`] learns how common a label is.
const SAMPLE: usize = 500;
/// Alerts of one name that [`Names`] compares.
const NAMESAKES_MAX: usize = 50;
/// Labels that say where an alert is or whose, but not what it is about.
const SCOPES: [&str; 8] = ["cluster", "datacenter", "dc", "env", "environment", "region", "team", "zone"];

/// Names the alerts of a list of any length, as text.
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

    /// The alert's name, the affected thing, and what else tells it from the others.
    pub fn of(&self, alert: &'l Labels) -> String {
        name_with(alert, &self.labels_of(alert))
    }

    /// The labels in [`Names::of`].
    pub fn labels_of(&self, alert: &'l Labels) -> Vec<(&'l str, &'l str)> {
        let count = |pair: &(&'l str, &'l str)| self.counts.get(pair).copied().unwrap_or(0);
        let (mut candidates, mut others): (Vec<_>, Vec<_>) =
            identifying(alert).into_iter().partition(|pair| is_subject(alert, *pair));
        others.sort_by_key(|pair| (is_technical(alert, *pair), count(pair), SCOPES.contains(&pair.0)));
        candidates.append(&mut others);
        let mut chosen = leading(&candidates).to_vec();

        let mut alike = self.namesakes.get(&alert.get("alertname")).cloned().unwrap_or_default();
        for pair in &candidates {
            let before = alike.len();
            alike.retain(|other| other.get(pair.0) == Some(pair.1));

            let all_share_chosen = chosen.iter().all(|pair| count(pair) == self.sampled);
            let tells_apart = alike.len() < before || (all_share_chosen && count(pair) < self.sampled);
            if tells_apart && chosen.len() < LABELS_MAX && !chosen.contains(pair) {
                chosen.push(*pair);
            }
        }
        chosen
    }
}

/// At least one label besides the name, if the alert has one. `listed` may include the alert itself.
pub fn labels(alert: &Labels, listed: &[&Labels]) -> Html {
    join(choose(alert, listed).iter().map(|(name, value)| Html::of(label(name, &cut(value, 60)))), " ")
}

fn choose<'l>(alert: &'l Labels, listed: &[&Labels]) -> Vec<(&'l str, &'l str)> {
    let mut alike = listed.to_vec();
    alike.retain(|other| *other != alert && other.get("alertname") == alert.get("alertname"));

    let mut candidates = identifying(alert);
    candidates.extend(alert.get("severity").map(|value| ("severity", value)));

    let mut chosen = Vec::new();
    while chosen.len() < LABELS_MAX {
        let remaining = |name: &str, value: &str| alike.iter().filter(|other| other.get(name) == Some(value)).count();
        let best = (candidates.iter().copied())
            .filter(|(name, value)| chosen.is_empty() || remaining(name, value) < alike.len())
            .min_by_key(|(name, value)| remaining(name, value));
        let Some((name, value)) = best else { break };

        alike.retain(|other| other.get(name) == Some(value));
        chosen.push((name, value));
    }
    chosen
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_the_affected_thing_and_what_others_do_not_share() {
        for (list, expected) in [
            ("alertname=A cluster=c domain=x", "A domain=x"),
            ("alertname=A area=c url=x;alertname=B area=c", "A url=x"),
            ("alertname=A instance=i url=x;alertname=B instance=i", "A instance=i url=x"),
            ("alertname=A cluster=c pod=p;alertname=A cluster=d pod=p;alertname=B", "A pod=p cluster=c"),
            ("alertname=A pod=p uid=1;alertname=A pod=q uid=2", "A pod=p"),
            ("alertname=A instance=i mountpoint=/", "A mountpoint=/ instance=i"),
            ("alertname=A", "A"),
        ] {
            let read = |text: &'static str| text.split(' ').filter_map(|pair| pair.split_once('=')).collect::<Labels>();
            let all: Vec<Labels> = list.split(';').map(read).collect();
            assert_eq!(Names::among(&Vec::from_iter(&all)).of(&all[0]), expected);
        }
    }

    #[test]
    fn labels_are_added_until_the_alert_differs_from_all_others() {
        let alert =
            |pod, disk| Labels::from_pairs([("alertname", "A"), ("cluster", "c"), ("disk", disk), ("pod", pod)]);
        let a = alert("1", "x");
        let b = alert("1", "y");
        let c = alert("2", "x");

        assert_eq!(choose(&a, &[&a]), [("pod", "1")]);
        assert_eq!(choose(&a, &[&a, &b]), [("disk", "x")]);
        assert_eq!(choose(&a, &[&a, &b, &c]), [("pod", "1"), ("disk", "x")]);
    }
}
