//! Sums up the stored observations of Alertmanager's and Carillon's notifications into a [`Comparison`]: counts for
//! each receiver, and lists of the differences. Does no I/O.
//!
//! The lines are processed one at a time and not kept, because an alert storm leaves very many of them.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use super::{
    comparison::{Comparison, Difference, Tally},
    coverage::Coverage,
    record::{Cause, Counts, Deliberate, Fallback, Line, Notices, SeenFiring, Sent, Unseen},
    verdict::{Case, Inconclusive, Verdict},
};
use crate::{
    alert::{Fingerprint, Labels},
    base::clock::Time,
    history::{decision_log::Query, merged::report::ReportOptions},
};

/// The maximum length of each list of alert firings in the report that compares Carillon with Alertmanager.
const LISTED_MAX: usize = 1000;
const STALE_REPEAT: &str = "the alert had ended, and Alertmanager had already notified this firing";

/// The sort key that puts the most serious differences from Alertmanager first, beginning with notifications that
/// Carillon missed. Among the alerts that could not be compared, those that only Alertmanager notified come first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    verdict: Verdict,
    by_carillon: bool,
    by_alertmanager: Reverse<bool>,
}

impl Rank {
    fn new(verdict: Verdict, theirs: Option<Time>, ours: Option<Time>) -> Self {
        let verdict =
            if matches!(verdict, Verdict::Uncompared(_)) { Verdict::Uncompared(Inconclusive::Gap) } else { verdict };
        Rank { verdict, by_carillon: ours.is_some(), by_alertmanager: Reverse(theirs.is_some()) }
    }
}

/// A list of differences between Carillon's and Alertmanager's notifications, limited to [`LISTED_MAX`] entries. It
/// keeps the most serious ones, and among equally serious ones the newest.
#[derive(Default)]
struct List {
    kept: BTreeMap<(Rank, Reverse<Time>, usize), Difference>,
    offered: usize,
}

impl List {
    fn offer(&mut self, verdict: Verdict, at: Time, one: Difference) {
        self.offered += 1;
        self.kept.insert((Rank::new(verdict, one.alertmanager, one.carillon), Reverse(at), self.offered), one);
        if self.kept.len() > LISTED_MAX {
            self.kept.pop_last();
        }
    }

    fn left_out(&self) -> usize {
        self.offered - self.kept.len()
    }
}

#[derive(Default)]
struct Sums {
    tallies: BTreeMap<String, Tally>,
    /// The receivers that either program has notified.
    notified: BTreeSet<String>,
    differences: List,
    uncompared: List,
    stale_repeats: List,
    fallbacks: BTreeMap<(String, String), Fallback>,
    rough: Option<BTreeMap<String, Sent>>,
}

/// Compares Carillon's notifications with Alertmanager's, for the alert firings that match `query` and began in the
/// period of `coverage`. `lines` are the stored observations. They must come newest first, because only the last line
/// about a firing counts. `configured` names the receivers that can be notified.
pub(super) fn compare(
    lines: impl Iterator<Item = Line>,
    coverage: &Coverage,
    query: &Query,
    configured: &BTreeSet<&str>,
    options: &ReportOptions,
    now: Time,
) -> Comparison {
    let is_wanted = |receiver: &str| query.receiver.as_ref().is_none_or(|wanted| wanted.is_match(receiver));
    let mut sums = Sums::default();
    let mut judged = BTreeSet::new();

    for line in lines {
        match line {
            Line::Firing(mut firing) if coverage.contains(firing.from) => {
                let labels = Labels::from_pairs(&firing.labels);
                if query.matches(&labels) && judged.insert((firing.from, labels.fingerprint())) {
                    firing.receivers.retain(|name, _| is_wanted(name));
                    sums.add_firing(&firing, labels.fingerprint(), coverage, now);
                }
            }
            Line::Unseen(one) if coverage.contains(one.at) && is_wanted(&one.receiver) => sums.add_unseen(one),
            Line::Fallback(one) if coverage.contains(one.at) && is_wanted(&one.receiver) => sums.add_fallback(one),
            Line::Counts(counts) if coverage.contains(counts.at) => sums.add_counts(counts),
            _ => {}
        }
    }

    let has_verdict = sums.tallies.values().any(|tally| tally.both + tally.different() > 0);
    let compared = coverage.has_compared || has_verdict;
    let never_notified = configured.iter().filter(|name| is_wanted(name) && !sums.notified.contains(**name));
    let never_notified = if compared { never_notified.map(ToString::to_string).collect() } else { Vec::new() };
    Comparison {
        compared,
        never_notified,
        configurations: coverage.configurations_text(options),
        receivers: sums.tallies.into_iter().map(|(receiver, tally)| Tally { receiver, ..tally }).collect(),
        unlisted: sums.differences.left_out() + sums.uncompared.left_out() + sums.stale_repeats.left_out(),
        differences: sums.differences.kept.into_values().collect(),
        uncompared: sums.uncompared.kept.into_values().collect(),
        stale_repeats: sums.stale_repeats.kept.into_values().collect(),
        fallbacks: sums.fallbacks.into_values().collect(),
        rough: sums.rough,
        gaps: coverage.gap_texts(options),
        ..Comparison::default()
    }
}

impl Sums {
    /// Adds one period in which an alert fired to the comparison of Carillon with Alertmanager, and lists it if they
    /// notified differently, or if Alertmanager's notification could not be compared. It counts once per receiver, with
    /// the worst result among that receiver's integrations. In a tie, the integration that Alertmanager notified first
    /// is listed.
    fn add_firing(&mut self, firing: &SeenFiring, fingerprint: Fingerprint, coverage: &Coverage, now: Time) {
        for (receiver, notices) in &firing.receivers {
            let named = |integration: &str| Difference {
                fingerprint: fingerprint.to_string(),
                labels: firing.labels.clone(),
                receiver: receiver.clone(),
                integration: integration.to_owned(),
                ..Difference::default()
            };
            self.add_stale_repeat(notices, named);
            if !notices.alertmanager.is_empty() || !notices.carillon.is_empty() {
                self.notified.insert(receiver.clone());
            }

            let integrations = notices.alertmanager.keys().chain(notices.carillon.keys());
            let worst = integrations
                .map(|integration| Case { firing, notices, integration, gaps: &coverage.gaps, now })
                .filter_map(|case| Some((case.verdict()?, case)))
                .min_by_key(|(verdict, case)| (Rank::new(*verdict, case.theirs(), case.ours()), case.theirs()));
            let Some((verdict, case)) = worst else { continue };
            let deliberate = case.deliberate(verdict);
            self.count(receiver, verdict, 1);
            self.tally(receiver).deliberate += usize::from(deliberate.is_some());

            let (list, reason) = match verdict {
                Verdict::Same => continue,
                Verdict::Uncompared(_) if case.theirs().is_none() => continue,
                Verdict::Uncompared(inconclusive) => (&mut self.uncompared, Some(inconclusive.text())),
                _ => (&mut self.differences, deliberate.map(Deliberate::text).or(case.cause().map(Cause::text))),
            };
            let one = Difference {
                alertmanager: case.theirs(),
                carillon: case.ours(),
                reason: reason.map(str::to_owned),
                ..named(case.integration)
            };
            list.offer(verdict, firing.from, one);
        }
    }

    /// Counts and lists an alert for which Alertmanager repeated its "firing" notification after the alert had ended.
    /// It counts once per receiver. `named` builds the list entry from an integration's name.
    fn add_stale_repeat(&mut self, notices: &Notices, named: impl Fn(&str) -> Difference) {
        let Some((integration, &at)) = notices.stale_repeats.first_key_value() else { return };
        let one = Difference { alertmanager: Some(at), reason: Some(STALE_REPEAT.to_owned()), ..named(integration) };

        self.tally(&one.receiver).stale_repeats += 1;
        self.stale_repeats.offer(Verdict::Same, at, one);
    }

    fn add_unseen(&mut self, Unseen { at, group, receiver, integration, count }: Unseen) {
        let verdict = Verdict::Uncompared(Inconclusive::Unseen);
        self.count(&receiver, verdict, count);
        self.notified.insert(receiver.clone());

        let one = Difference {
            unseen: Some(format!("{count} of the group {group}")),
            receiver,
            integration,
            alertmanager: Some(at),
            reason: Some(Inconclusive::Unseen.text().to_owned()),
            ..Difference::default()
        };
        self.uncompared.offer(verdict, at, one);
    }

    fn add_fallback(&mut self, one: Fallback) {
        let count = one.count;
        let key = (one.receiver.clone(), one.integration.clone());
        self.fallbacks.entry(key).and_modify(|newest| newest.count += count).or_insert(one);
    }

    fn add_counts(&mut self, counts: Counts) {
        let rough = self.rough.get_or_insert_default();
        for (kind, sent) in counts.by_kind {
            let sum = rough.entry(kind).or_default();
            sum.alertmanager = sum.alertmanager.saturating_add(sent.alertmanager);
            sum.carillon = sum.carillon.saturating_add(sent.carillon);
        }
    }

    fn tally(&mut self, receiver: &str) -> &mut Tally {
        self.tallies.entry(receiver.to_owned()).or_default()
    }

    fn count(&mut self, receiver: &str, verdict: Verdict, firings: usize) {
        let tally = self.tally(receiver);
        if verdict == Verdict::Late {
            tally.late += firings;
        }

        let column = match verdict {
            Verdict::Same => &mut tally.both,
            Verdict::Missed => &mut tally.only_alertmanager,
            Verdict::OnlyCarillon => &mut tally.only_carillon,
            Verdict::Late | Verdict::Early => &mut tally.apart,
            Verdict::Uncompared(Inconclusive::ShortFiring | Inconclusive::ShortPause) => &mut tally.short,
            Verdict::Uncompared(_) => &mut tally.undecided,
        };
        *column += firings;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: i64) -> Time {
        Time::from_timestamp(second, 0).unwrap()
    }

    /// Returns the listed difference for a receiver with two integrations, which Alertmanager notified at the seconds
    /// in `theirs` and Carillon at those in `ours`.
    fn listed(theirs: [i64; 2], ours: &[i64]) -> Difference {
        let side = |seconds: &[i64]| (0..).zip(seconds).map(|(n, it)| (format!("webhook[{n}]"), at(*it))).collect();
        let notices =
            Notices { flush_seconds: 30, alertmanager: side(&theirs), carillon: side(ours), ..Notices::default() };
        let firing = SeenFiring {
            from: at(100),
            active_since: Some(at(100)),
            receivers: [("pager".to_owned(), notices)].into(),
            ..SeenFiring::default()
        };

        let coverage = Coverage::new(std::iter::empty(), at(0), at(1000), at(1000));
        let mut sums = Sums::default();
        sums.add_firing(&firing, Labels::from_pairs(&firing.labels).fingerprint(), &coverage, at(1000));
        sums.differences.kept.into_values().next().unwrap()
    }

    #[test]
    fn of_equal_verdicts_alertmanagers_first_notification_is_listed() {
        for theirs in [[110, 170], [170, 110]] {
            assert_eq!(listed(theirs, &[]).alertmanager, Some(at(110)));
            assert_eq!(listed(theirs, &[300, 300]).alertmanager, Some(at(110)));
        }
    }

    #[test]
    fn receivers_that_neither_program_notified_are_named_if_anything_was_compared() {
        let notified = BTreeMap::from([("webhook[0]".to_owned(), at(110))]);
        let receivers = [
            ("chat", Notices { alertmanager: notified.clone(), carillon: notified, ..Notices::default() }),
            ("muted", Notices::default()),
        ];
        let receivers = receivers.map(|(name, notices)| (name.to_owned(), notices)).into();
        let firing = SeenFiring { from: at(100), active_since: Some(at(100)), receivers, ..SeenFiring::default() };

        let options = ReportOptions::default();
        let remarks = |lines: Vec<Line>| {
            let coverage = Coverage::new(std::iter::empty(), at(0), at(1000), at(1000));
            let configured = ["chat", "muted", "pager"].into();
            compare(lines.into_iter(), &coverage, &Query::default(), &configured, &options, at(1000)).remarks(&options)
        };
        assert_eq!(remarks(vec![Line::Firing(firing)]), ["Never seen notified, so not compared: muted, pager."]);
        assert_eq!(remarks(Vec::new()), [""; 0]);
    }

    #[test]
    fn a_worse_verdict_is_listed_although_its_notification_came_later() {
        let missed = listed([110, 170], &[300]);
        assert_eq!((missed.alertmanager, missed.carillon), (Some(at(170)), None));
    }
}
