//! The shadow's part of a report, and its wording.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::record::{Fallback, Sent};
use crate::{base::clock::Time, go::text::format_go_duration, history::account::report::Terms};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Comparison {
    pub of: String,
    /// Alertmanager's notification log could be read at some time of the period.
    pub compared: bool,
    /// Why nothing is being compared now.
    pub trouble: Option<String>,
    /// A sentence, if the two configurations were not the same.
    pub configurations: Option<String>,
    pub receivers: Vec<Tally>,
    /// The worst kind first, then the newest.
    pub differences: Vec<Difference>,
    /// Alertmanager's notifications that were not compared. Those that Carillon has not sent come first.
    pub uncompared: Vec<Difference>,
    /// The firings that Alertmanager has notified again after their end.
    pub stale_repeats: Vec<Difference>,
    /// For how many the lists had no room.
    pub unlisted: usize,
    pub fallbacks: Vec<Fallback>,
    /// The notifications of each kind of integration, in the time without a notification log.
    pub rough: Option<BTreeMap<String, Sent>>,
    pub gaps: Vec<String>,
}

/// Numbers of firings.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Tally {
    pub receiver: String,
    pub both: usize,
    pub only_alertmanager: usize,
    pub only_carillon: usize,
    /// Both have notified it, but one only after the flush that was due.
    pub apart: usize,
    /// Those of `apart` in which that one is Carillon.
    pub late: usize,
    /// The firing, or the pause before it, was so short that the phase of a flush has decided.
    pub short: usize,
    /// The shadow has not seen all of it, or the other program's flush is still to come.
    pub undecided: usize,
    /// Those of the different ones that a deliberate difference explains.
    pub deliberate: usize,
    /// Alertmanager has notified it again after its end. It is in one of the columns as well.
    pub stale_repeats: usize,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Difference {
    pub fingerprint: String,
    pub labels: BTreeMap<String, String>,
    /// Names firings that the shadow has not seen, in place of the fingerprint and the labels.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unseen: Option<String>,
    pub receiver: String,
    pub integration: String,
    pub alertmanager: Option<Time>,
    pub carillon: Option<Time>,
    pub reason: Option<String>,
}

impl Tally {
    pub const HEADS: [&str; 5] = ["Same", "Missed", "Late", "Extra", "Not compared"];

    /// In the order of [`Tally::HEADS`].
    #[must_use]
    pub fn counts(&self) -> [usize; 5] {
        [self.both, self.only_alertmanager, self.late, self.extra(), self.uncompared()]
    }

    /// Carillon has notified it, and Alertmanager has not, or only after the flush that was due.
    fn extra(&self) -> usize {
        self.only_carillon + self.apart.saturating_sub(self.late)
    }

    #[must_use]
    pub fn different(&self) -> usize {
        self.only_alertmanager + self.only_carillon + self.apart
    }

    #[must_use]
    pub fn uncompared(&self) -> usize {
        self.short + self.undecided
    }
}

impl Difference {
    #[must_use]
    pub fn text(&self, terms: &Terms) -> String {
        let who = match (self.alertmanager, self.carillon) {
            (Some(theirs), Some(ours)) => {
                let apart = format_go_duration(chrono::TimeDelta::seconds((ours - theirs).num_seconds().abs()));
                let order = if ours < theirs { "earlier" } else { "later" };
                format!(
                    "by Alertmanager at {}, by Carillon at {}, {apart} {order}",
                    terms.time(theirs),
                    terms.time(ours)
                )
            }
            (Some(theirs), None) => format!("only by Alertmanager, at {}", terms.time(theirs)),
            (None, ours) => format!("only by Carillon, at {}", terms.time(ours.unwrap_or_default())),
        };

        let reason = self.reason.as_deref().unwrap_or("the reason is not known");
        format!("{} {}: {who}; {reason}", self.receiver, self.integration)
    }
}

impl Comparison {
    #[must_use]
    pub fn sum(&self, column: fn(&Tally) -> usize) -> usize {
        self.receivers.iter().map(column).sum()
    }

    /// The answer to "would Carillon have missed a notification?"
    #[must_use]
    pub fn headline(&self) -> String {
        let mut sentences =
            if self.compared { self.results() } else { vec!["Nothing was compared in this period.".to_owned()] };
        sentences.extend(self.configurations.clone());
        sentences.join(" ")
    }

    fn results(&self) -> Vec<String> {
        let same = self.sum(|it| it.both);
        let missed = self.sum(|it| it.only_alertmanager);
        let late = self.sum(|it| it.late);
        let extra = self.sum(Tally::extra);
        let uncompared = self.sum(Tally::uncompared);
        let mut sentences = vec![format!(
            "Carillon's notifications beside Alertmanager's: {same} the same, {missed} missed, {late} late, \
             {extra} extra, {uncompared} not compared."
        )];

        if same + missed + self.sum(|it| it.apart) == 0 {
            sentences.push("Alertmanager has sent none that could be compared.".to_owned());
        }

        let deliberate = self.sum(|it| it.deliberate);
        if deliberate > 0 {
            let different = self.sum(Tally::different);
            sentences.push(format!("Deliberate differences: {deliberate} of the {different} missed, late or extra."));
        }

        let repeats = self.sum(|it| it.stale_repeats);
        if repeats > 0 {
            sentences.push(format!("Alertmanager repeated {repeats} of its own after the alert had ended."));
        }
        sentences
    }

    /// The lists that are not empty, with their titles.
    #[must_use]
    pub fn lists(&self) -> Vec<(&'static str, &[Difference])> {
        let all = [
            ("Missed, late or extra", self.differences.as_slice()),
            ("Alertmanager's notifications that were not compared", self.uncompared.as_slice()),
            ("Alertmanager's stale repeats", self.stale_repeats.as_slice()),
        ];
        all.into_iter().filter(|(_, list)| !list.is_empty()).collect()
    }

    /// What a reader has to know beside the numbers.
    #[must_use]
    pub fn remarks(&self, terms: &Terms) -> Vec<String> {
        let mut remarks = Vec::from_iter(self.rough.as_ref().map(rough_text));
        for Fallback { at, fault, receiver, integration, count } in &self.fallbacks {
            remarks.push(format!(
                "Messages to {receiver} {integration} that would have had a fallback text: {count}. \
                 The last was at {}: {fault}",
                terms.time(*at)
            ));
        }

        if self.unlisted > 0 {
            remarks.push(format!("Not listed: {} more. Choose a shorter period, or one receiver.", self.unlisted));
        }
        remarks
    }
}

fn rough_text(by_kind: &BTreeMap<String, Sent>) -> String {
    let rows: Vec<String> = by_kind
        .iter()
        .map(|(kind, sent)| format!("{kind} {} by Alertmanager, {} by Carillon", sent.alertmanager, sent.carillon))
        .collect();
    let numbers = if rows.is_empty() { "none by either program".to_owned() } else { rows.join("; ") };

    format!(
        "A rough comparison of all notifications in the time without the log, from the metrics of the one node at the \
         URL: {numbers}. Equal numbers need not mean the same notifications."
    )
}
