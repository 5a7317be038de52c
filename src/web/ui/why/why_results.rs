//! Sums up decisions for the Why search: one result for each alert and receiver. Pure.

use std::{cmp::Reverse, collections::HashMap};

use crate::{
    alert::{Fingerprint, Labels},
    history::decision_log::{Alert, Decision, Outcome, Query},
    web::ui::severities::Severity,
};

/// What happened to one alert for one receiver.
pub struct Finding<'d> {
    pub fingerprint: Fingerprint,
    pub labels: &'d Labels,
    pub receiver: &'d str,
    /// Newest first, each with its outcome for this alert.
    pub decisions: Vec<(Outcome, &'d Decision)>,
}

impl<'d> Finding<'d> {
    pub fn newest(&self, outcome: Outcome) -> Option<&'d Decision> {
        self.decisions.iter().find(|(known, _)| *known == outcome).map(|(_, decision)| *decision)
    }
}

/// The findings for the alerts that `query` asks for, most severe first and then newest first.
pub fn findings<'d>(decisions: &'d [Decision], query: &Query) -> Vec<Finding<'d>> {
    let mut findings: HashMap<(Fingerprint, &str), Finding<'d>> = HashMap::new();
    for decision in decisions {
        for alert in &decision.alerts {
            let labels = alert.labels.as_ref().unwrap_or(&decision.group.labels);
            // A decision lists its whole group.
            if !query.matches(labels) {
                continue;
            }
            let (fingerprint, receiver) = (alert.fingerprint, &*decision.receiver);
            let new = || Finding { fingerprint, labels, receiver, decisions: Vec::new() };
            let finding = findings.entry((fingerprint, receiver)).or_insert_with(new);
            finding.decisions.push((outcome_for(decision, alert), decision));
        }
    }
    let mut findings: Vec<_> = findings.into_values().collect();
    // By the first decision, so that retries do not reorder the pages.
    findings.sort_by_cached_key(|finding| {
        let minute = finding.decisions.last().map(|(_, first)| first.at.timestamp() / 60);
        let name = finding.labels.get("alertname");
        (Severity::of(finding.labels).rank(), Reverse(minute), name, finding.fingerprint, finding.receiver)
    });
    findings
}

/// A notification of the group leaves out its suppressed alerts, and resolved ones that the receiver does not need.
pub fn outcome_for(decision: &Decision, alert: &Alert) -> Outcome {
    match decision.outcome {
        _ if alert.muted.is_some() && !alert.notified => Outcome::Muted,
        Outcome::Notified | Outcome::Failed if !alert.notified => Outcome::NotDue,
        outcome => outcome,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::web::ui::testing::decision;

    #[test]
    fn a_silenced_alert_does_not_count_as_notified_with_its_group() {
        let labels = Labels::from_pairs([("alertname", "A"), ("service", "Payments-API")]);
        let silenced = decision(Outcome::Muted, 0, 0).alerts.remove(0);
        let mut notified = decision(Outcome::Notified, 5, 5);
        notified.alerts.push(Alert { fingerprint: labels.fingerprint(), labels: Some(labels), ..silenced });
        let decisions = [notified, decision(Outcome::Failed, 6, 6)];
        let outcomes = |word: &str| -> Vec<Vec<Outcome>> {
            let found = findings(&decisions, &Query { words: vec![word.to_owned()], ..Query::default() });
            found.iter().map(|finding| finding.decisions.iter().map(|(outcome, _)| *outcome).collect()).collect()
        };
        assert_eq!(outcomes("payments"), [[Outcome::Muted]]);
        assert_eq!(outcomes("a"), [vec![Outcome::Muted], vec![Outcome::Notified, Outcome::Failed]]);
    }
}
