//! Chooses the few labels by which an alert can be told from the others of a short list.

use super::naming::identifying;
use crate::{
    alert::Labels,
    web::ui::html::{Html, cut, join, label},
};

const LABELS_MAX: usize = 3;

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
