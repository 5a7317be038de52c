//! The part of a report that compares a shadow's notifications with Alertmanager's, and the texts that present it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::record::{Fallback, Sent};
use crate::{base::clock::Time, go::text::format_go_duration, history::merged::report::ReportOptions};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Comparison {
    pub of: String,
    /// Whether notifications could be compared during at least a part of the period.
    pub compared: bool,
    /// Why notifications are not being compared at present, or `None` if they are.
    pub trouble: Option<String>,
    /// A sentence for users if the two configurations differed or could not be compared.
    pub configurations: Option<String>,
    pub receivers: Vec<Tally>,
    /// The firings that the two programs notified differently, sorted by the worst verdict and then by the newest.
    pub differences: Vec<Difference>,
    /// Alertmanager's notifications that were not compared. Those that Carillon has not sent come first.
    pub uncompared: Vec<Difference>,
    /// The firings that Alertmanager notified again after they had ended.
    pub stale_repeats: Vec<Difference>,
    /// The number of entries that were left out of the three lists because of their length limit.
    pub unlisted: usize,
    pub fallbacks: Vec<Fallback>,
    /// The numbers of notifications by type of integration, for the time in which Alertmanager's notification log could
    /// not be read. `None` if no such numbers were recorded.
    pub rough: Option<BTreeMap<String, Sent>>,
    pub gaps: Vec<String>,
}

/// The numbers of one receiver's firings, by how the notifications of the two programs compare.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Tally {
    pub receiver: String,
    pub both: usize,
    pub only_alertmanager: usize,
    pub only_carillon: usize,
    /// The number of firings that both programs notified, but one of them only after the flush at which it was due.
    pub apart: usize,
    /// The number of firings in `apart` for which Carillon was the later program.
    pub late: usize,
    /// The number of firings that were so short, or followed so short a pause, that the timing of flushes decided
    /// whether they were notified.
    pub short: usize,
    /// The number of firings that the shadow did not see completely, or for which one program's flush is still to come.
    pub undecided: usize,
    /// The number of differently notified firings that a deliberate difference from Alertmanager explains.
    pub deliberate: usize,
    /// The number of firings that Alertmanager notified again after their end. Each is also in one of the other counts.
    pub stale_repeats: usize,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Difference {
    pub fingerprint: String,
    pub labels: BTreeMap<String, String>,
    /// A description of firings that the shadow did not see. If it is set, the fingerprint and the labels are empty.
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

    /// Returns the numbers for the report's columns, in the order of [`Tally::HEADS`].
    #[must_use]
    pub fn counts(&self) -> [usize; 5] {
        [self.both, self.only_alertmanager, self.late, self.extra(), self.uncompared()]
    }

    /// Returns the number of firings that Carillon notified, and that Alertmanager notified too late or not at all.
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
    pub fn text(&self, options: &ReportOptions) -> String {
        let who = match (self.alertmanager, self.carillon) {
            (Some(theirs), Some(ours)) => {
                let apart = format_go_duration(chrono::TimeDelta::seconds((ours - theirs).num_seconds().abs()));
                let order = if ours < theirs { "earlier" } else { "later" };
                format!(
                    "by Alertmanager at {}, by Carillon at {}, {apart} {order}",
                    options.time(theirs),
                    options.time(ours)
                )
            }
            (Some(theirs), None) => format!("only by Alertmanager, at {}", options.time(theirs)),
            (None, ours) => format!("only by Carillon, at {}", options.time(ours.unwrap_or_default())),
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

    /// Returns the report's summary, which answers "would Carillon have missed a notification?"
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

    /// Returns the title and the entries of each list of firings that is not empty.
    #[must_use]
    pub fn lists(&self) -> Vec<(&'static str, &[Difference])> {
        let all = [
            ("Missed, late or extra", self.differences.as_slice()),
            ("Alertmanager's notifications that were not compared", self.uncompared.as_slice()),
            ("Alertmanager's stale repeats", self.stale_repeats.as_slice()),
        ];
        all.into_iter().filter(|(_, list)| !list.is_empty()).collect()
    }

    /// Returns the notes that the report shows beside the numbers: rough counts, failed templates, and omitted entries.
    #[must_use]
    pub fn remarks(&self, options: &ReportOptions) -> Vec<String> {
        let mut remarks = Vec::from_iter(self.rough.as_ref().map(rough_text));
        for Fallback { at, fault, receiver, integration, count } in &self.fallbacks {
            remarks.push(format!(
                "Messages to {receiver} {integration} that would have had a fallback text: {count}. \
                 The last was at {}: {fault}",
                options.time(*at)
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
