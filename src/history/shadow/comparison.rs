//! The section of a report that shows where Carillon would have notified differently from Alertmanager, with its texts
//! for users. Only a shadow has it: a node that follows a running Alertmanager and only pretends to notify.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::record::{Fallback, Sent};
use crate::{base::clock::Time, go::text::format_go_duration, history::merged::report::ReportOptions};

/// The maximum number of receivers that a remark names.
const NAMED_MAX: usize = 100;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Comparison {
    pub of: String,
    /// Whether Carillon's notifications could be compared with Alertmanager's during at least a part of the report's
    /// period.
    pub compared: bool,
    /// Why Carillon's notifications cannot be compared with Alertmanager's at present. `None` while the comparison
    /// works.
    pub trouble: Option<String>,
    /// A warning for users that Carillon's configuration differed from Alertmanager's, or that this could not be
    /// checked. `None` if there is nothing to warn of.
    pub configurations: Option<String>,
    pub receivers: Vec<Tally>,
    /// The configured receivers for which neither program was seen to notify a firing. Empty if nothing was compared.
    pub never_notified: Vec<String>,
    /// The alert firings that only one of Alertmanager and Carillon notified, or that one of them notified late. Those
    /// that Carillon missed come first. Among differences of the same kind, the newest comes first.
    pub differences: Vec<Difference>,
    /// Alertmanager's notifications for which it cannot be decided whether Carillon behaved the same, for example
    /// because the alert fired too briefly. Those without a notification by Carillon come first.
    pub uncompared: Vec<Difference>,
    /// The cases in which Alertmanager repeated a "firing" notification although the alert had already ended.
    pub stale_repeats: Vec<Difference>,
    /// How many more alerts the comparison with Alertmanager would list if its lists (`differences`, `uncompared` and
    /// `stale_repeats`) had no maximum length.
    pub unlisted: usize,
    pub fallbacks: Vec<Fallback>,
    /// How many notifications Alertmanager and Carillon each sent, by type of integration. These totals replace the
    /// exact comparison while Alertmanager's notification log cannot be read. `None` if no totals were recorded.
    pub rough: Option<BTreeMap<String, Sent>>,
    pub gaps: Vec<String>,
}

/// One receiver's row in the comparison of Carillon with Alertmanager. It counts how many alert firings both programs
/// notified alike, how many they notified differently, and how many could not be compared.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Tally {
    pub receiver: String,
    pub both: usize,
    pub only_alertmanager: usize,
    pub only_carillon: usize,
    /// The number of alert firings that Alertmanager and Carillon both notified, but one of them late: after the flush
    /// that should have sent the notification.
    pub apart: usize,
    /// The number of alert firings that Carillon notified late, compared with Alertmanager. They are a subset of the
    /// field `apart`, which counts lateness of either program.
    pub late: usize,
    /// The number of alert firings that were not compared because they were very short, or began very soon after the
    /// previous firing. Whether such a firing is notified depends on when the flushes happen to fall.
    pub short: usize,
    /// The number of alert firings that were not compared because this node did not observe them completely, or because
    /// Alertmanager or Carillon may still notify them at its next flush.
    pub undecided: usize,
    /// The number of alert firings that Carillon notified differently from Alertmanager on purpose, for a reason that
    /// docs/differences.md lists.
    pub deliberate: usize,
    /// The number of alert firings for which Alertmanager repeated its "firing" notification after the alert had ended.
    /// These firings are also counted in the other fields, according to their first notification.
    pub stale_repeats: usize,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Difference {
    pub fingerprint: String,
    pub labels: BTreeMap<String, String>,
    /// A text for users about alerts that Alertmanager notified but that this node never saw, giving their number and
    /// group. Such an entry has no fingerprint or labels. `None` in an ordinary entry, which is about one known alert.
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

    /// Returns how many of the receiver's alert firings belong in each column of the comparison table, in the order of
    /// [`Tally::HEADS`]: same, missed, late, extra and not compared.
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

    /// Returns the lists of alert firings that the report shows, each with its title: the differences from
    /// Alertmanager, the notifications that were not compared, and Alertmanager's repeats for ended alerts. Empty lists
    /// are left out.
    #[must_use]
    pub fn lists(&self) -> Vec<(&'static str, &[Difference])> {
        let all = [
            ("Missed, late or extra", self.differences.as_slice()),
            ("Alertmanager's notifications that were not compared", self.uncompared.as_slice()),
            ("Alertmanager's stale repeats", self.stale_repeats.as_slice()),
        ];
        all.into_iter().filter(|(_, list)| !list.is_empty()).collect()
    }

    /// Returns the footnotes of the report that compares Carillon with Alertmanager. They name the receivers that
    /// were never notified and the templates that failed, and say how many alerts were not listed. If Alertmanager's
    /// notification log was unreadable for a time, they also give both programs' total notifications in that time.
    #[must_use]
    pub fn remarks(&self, options: &ReportOptions) -> Vec<String> {
        let mut remarks = Vec::from_iter(self.rough.as_ref().map(rough_text));
        remarks.extend(never_notified_text(&self.never_notified));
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

fn never_notified_text(receivers: &[String]) -> Option<String> {
    let (named, others) = receivers.split_at(receivers.len().min(NAMED_MAX));
    let more = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
    (!named.is_empty()).then(|| format!("Never seen notified, so not compared: {}{more}.", named.join(", ")))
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
