//! Computes the figures in a report's rows, such as the numbers of notifications, failures and flapping alerts.
//!
//! A *subject* is a combination of values of the labels that the report is grouped by. The subjects are counted in
//! batches, because a row takes much more memory while it is being counted than afterwards.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    sync::Arc,
};

use chrono::TimeDelta;
use xxhash_rust::xxh64::xxh64;

use super::{ReportOptions, Row};
use crate::{
    alert::{Fingerprint, FingerprintMap},
    base::clock::Time,
    history::{
        decision_log::Slot,
        merged::{FLAPPING_FROM, Failure, MergedHistory, NeverDelivered, Notified},
    },
    state::silence::Silence,
};

/// The maximum duration of a firing that counts as short, and so was hardly worth a notification.
const SHORT: TimeDelta = TimeDelta::minutes(10);
const SUBJECTS_AT_ONCE: usize = 2048;
/// Limits the memory of a report's rows per label value (such as one row per `alertname`) to one eighth of what the
/// alert history may use. Their JSON or CSV takes as much again.
const ROWS_SHARE: usize = 8;
/// The estimated memory in bytes of one row of a report, without the label values that name the row.
const ROW_BYTES: usize = 300;

pub(super) struct Counter<'a> {
    history: &'a MergedHistory,
    options: &'a ReportOptions,
    /// The notifications and failures to count, by receiver and integration.
    events: BTreeMap<&'a str, BTreeMap<&'a Slot, Vec<Event<'a>>>>,
    /// The silences with which users acknowledged alerts (their comment starts with `ACK!`), by alert, oldest first.
    acknowledgements: FingerprintMap<Vec<&'a Silence>>,
}

#[derive(Clone, Copy)]
enum Event<'a> {
    Sent { notified: &'a Notified, is_night: bool },
    Failed(&'a Failure),
    Lost(&'a NeverDelivered),
}

/// A row that is being counted, with the data that its final figures are computed from.
#[derive(Default)]
struct Tally {
    row: Row,
    /// When each firing of an alert was first notified. The key is the alert's fingerprint and the time at which it
    /// began to fire.
    firings: HashMap<(Fingerprint, Time), Time>,
    never_delivered: HashSet<(Fingerprint, Time)>,
}

/// Numbers the label values that a report is grouped by. In a report by `alertname,team`, for example, each distinct
/// pair of alert name and team gets a number. Alerts that have none of these labels get 0.
struct Subjects {
    by_alert: FingerprintMap<usize>,
    /// One example alert for each label value that the report is grouped by, such as each `alertname`. The report takes
    /// a row's name from the example's labels. Index 0 stands for alerts without such labels, and is `None`.
    examples: Vec<Option<Fingerprint>>,
    /// The total length in bytes of all distinct grouping label values, for estimating the memory of the report's rows.
    bytes: usize,
}

impl Subjects {
    fn new(history: &MergedHistory, options: &ReportOptions) -> Self {
        let mut subjects = Subjects { by_alert: FingerprintMap::default(), examples: vec![None], bytes: 0 };
        subjects.by_alert.reserve(history.alerts.len());

        let mut by_hash = HashMap::from([(xxh64(b"", 0), 0)]);
        for (alert, timeline) in &history.alerts {
            let value = options.value(&timeline.labels);
            let number = by_hash.entry(xxh64(value.as_bytes(), 0)).or_insert_with(|| {
                subjects.bytes += value.len();
                subjects.examples.push(Some(*alert));
                subjects.examples.len() - 1
            });
            subjects.by_alert.insert(*alert, *number);
        }
        subjects
    }

    fn of(&self, alert: Fingerprint) -> usize {
        self.by_alert.get(&alert).copied().unwrap_or(0)
    }
}

impl<'a> Event<'a> {
    fn alerts(self) -> impl Iterator<Item = Fingerprint> {
        let lists: [&'a [Fingerprint]; 2] = match self {
            Event::Sent { notified, .. } => [&notified.firing, &notified.resolved],
            Event::Failed(failure) => [&failure.alerts, &[]],
            Event::Lost(lost) => [std::slice::from_ref(&lost.alert), &[]],
        };
        let is_cut = move |alert| matches!(self, Event::Sent { notified, .. } if notified.has_cut(alert));
        lists.into_iter().flatten().copied().filter(move |alert| !is_cut(*alert))
    }
}

impl<'a> Counter<'a> {
    pub fn new(
        history: &'a MergedHistory,
        from: Time,
        options: &'a ReportOptions,
        silences: &'a [Arc<Silence>],
    ) -> Self {
        // After filtering, a notification may have only alerts that were cut from its message. It is not counted.
        let has_alerts = |sent: &&Notified| sent.is_firing || sent.resolved.iter().any(|alert| !sent.has_cut(*alert));
        let sent = history.notifications.iter().filter(|notified| notified.at >= from).filter(has_alerts);
        let sent =
            sent.map(|notified| (&notified.target, Event::Sent { notified, is_night: options.is_night(notified.at) }));
        let failed = history.failures.iter().filter(|failure| failure.last >= from);
        let failed = failed.map(|failure| (&failure.target, Event::Failed(failure)));
        let lost = history.never_delivered.iter().filter(|lost| lost.at >= from);
        let lost = lost.map(|lost| (&lost.target, Event::Lost(lost)));

        let mut events: BTreeMap<_, BTreeMap<_, Vec<_>>> = BTreeMap::new();
        for (target, event) in sent.chain(failed).chain(lost) {
            events.entry(&*target.receiver).or_default().entry(&target.integration).or_default().push(event);
        }

        let acknowledgements = history.acknowledgements(silences.iter().map(Arc::as_ref));
        Counter { history, options, events, acknowledgements }
    }

    pub fn total(&self) -> Row {
        self.row_of(self.events.values().flat_map(BTreeMap::values).flatten().copied())
    }

    /// Returns the report's rows of notification statistics, one for each integration of each receiver.
    pub fn receivers(&self) -> Vec<Row> {
        let mut rows = Vec::new();
        for (&receiver, integrations) in &self.events {
            for (slot, events) in integrations {
                let row = self.row_of(events.iter().copied());
                rows.push(Row { receiver: receiver.to_owned(), integration: slot.to_string(), ..row });
            }
        }
        rows
    }

    /// Returns the report's rows by label value: in a report by `alertname`, one row per receiver and alert name. Rows
    /// with the most firing notifications come first. Also returns how many rows were left out to save memory.
    pub fn subjects(&self) -> (Vec<Row>, usize) {
        let subjects = Subjects::new(self.history, self.options);
        let row_bytes = ROW_BYTES + subjects.bytes / subjects.examples.len();
        let rows_max =
            self.history.permit.as_ref().map_or(usize::MAX, |permit| permit.bytes_max / ROWS_SHARE / row_bytes);

        let mut rows = Vec::new();
        let mut count = 0;
        for (&receiver, integrations) in &self.events {
            for part in 0..subjects.examples.len().div_ceil(SUBJECTS_AT_ONCE) {
                for (subject, tally) in self.busiest(integrations, &subjects, part) {
                    let example = subjects.examples[subject].and_then(|alert| self.history.alerts.get(&alert));
                    let value = example.map(|timeline| self.options.value(&timeline.labels)).unwrap_or_default();
                    rows.push(Row { value: Some(value), receiver: receiver.to_owned(), ..self.finish(tally) });
                    count += 1;

                    if rows.len() > rows_max.saturating_add(rows_max / 4) {
                        keep_first(&mut rows, rows_max);
                    }
                }
            }
        }

        keep_first(&mut rows, rows_max);
        let left_out = count - rows.len();
        (rows, left_out)
    }

    /// Counts one receiver's notifications per label value, such as per `alertname`. Each value gets the counts of the
    /// integration that sent it most often (the first in a tie), and the failures of all `integrations`.
    ///
    /// To save memory, one call handles only [`SUBJECTS_AT_ONCE`] values. `part` is the index of that chunk of values.
    fn busiest(
        &self,
        integrations: &BTreeMap<&Slot, Vec<Event<'a>>>,
        subjects: &Subjects,
        part: usize,
    ) -> BTreeMap<usize, Tally> {
        let mut busiest = BTreeMap::<usize, Tally>::new();
        for events in integrations.values() {
            let mut tallies = BTreeMap::<usize, Tally>::new();
            for event in events {
                let all = event.alerts().map(|alert| subjects.of(alert));
                let counted: BTreeSet<usize> = all.filter(|subject| subject / SUBJECTS_AT_ONCE == part).collect();
                for subject in counted {
                    self.count(tallies.entry(subject).or_default(), *event, Some((subjects, subject)));
                }
            }

            for (subject, tally) in tallies {
                busiest.entry(subject).or_default().keep_busier(tally);
            }
        }
        busiest
    }

    fn row_of(&self, events: impl Iterator<Item = Event<'a>>) -> Row {
        let mut tally = Tally::default();
        for event in events {
            self.count(&mut tally, event, None);
        }
        self.finish(tally)
    }

    /// Adds `event`, a notification or a failure, to the counts in `tally`, which become one row of a report. If the
    /// row is about one label value, such as one `alertname`, `only` identifies that value and other alerts are
    /// ignored.
    fn count(&self, tally: &mut Tally, event: Event<'_>, only: Option<(&Subjects, usize)>) {
        match event {
            Event::Sent { notified, is_night } => {
                let is_own = |alert: &&Fingerprint| only.is_none_or(|(all, subject)| all.of(**alert) == subject);
                let mut is_firing = only.is_none() && notified.is_firing;
                for alert in notified.firing.iter().filter(is_own).filter(|alert| !notified.has_cut(**alert)) {
                    is_firing = true;
                    let firing = self.history.alerts.get(alert).and_then(|timeline| timeline.firing_at(notified.at));
                    let Some(firing) = firing else { continue };

                    let first = tally.firings.entry((*alert, firing.start)).or_insert(notified.at);
                    *first = notified.at.min(*first);
                }

                if is_firing {
                    tally.row.firing += 1;
                    tally.row.at_night += usize::from(is_night);
                    tally.row.repeats += usize::from(notified.is_repeat());
                } else {
                    tally.row.resolved += 1;
                }
            }
            Event::Failed(failure) => tally.add_failures(failure.attempts, usize::from(failure.delivered_at.is_none())),
            Event::Lost(lost) => {
                tally.never_delivered.insert((lost.alert, lost.start));
            }
        }
    }

    fn finish(&self, tally: Tally) -> Row {
        let mut row = Row { firings: tally.firings.len(), never_delivered: tally.never_delivered.len(), ..tally.row };

        let mut waits = Vec::new();
        for (&(alert, start), &notified_at) in &tally.firings {
            let Some(timeline) = self.history.alerts.get(&alert) else { continue };
            let Some(firing) = timeline.firing_at(start) else { continue };
            row.short_firings += usize::from(firing.end.is_some_and(|end| end - start <= SHORT));

            let all = self.acknowledgements.get(&alert).map(Vec::as_slice).unwrap_or_default();
            let end = firing.until(self.history.until).min(self.history.until);
            let first = all.get(all.partition_point(|each| each.starts_at < notified_at));
            if let Some(first) = first.filter(|first| first.starts_at <= end) {
                waits.push((first.starts_at - notified_at).num_seconds());
            }
        }
        waits.sort_unstable();

        let mut starts: Vec<(Fingerprint, Time)> = tally.firings.into_keys().collect();
        starts.sort_unstable();
        for of_alert in starts.chunk_by(|a, b| a.0 == b.0) {
            let mut spans = of_alert.windows(FLAPPING_FROM).map(|some| some[FLAPPING_FROM - 1].1 - some[0].1);
            row.flapping += usize::from(spans.any(|span| span < TimeDelta::days(1)));
            row.most_firings = row.most_firings.max(of_alert.len());
        }

        Row { acknowledged: waits.len(), seconds_to_acknowledge: waits.get(waits.len() / 2).copied(), ..row }
    }
}

impl Tally {
    fn add_failures(&mut self, attempts: u64, undelivered: usize) {
        self.row.failed_attempts = self.row.failed_attempts.saturating_add(attempts);
        self.row.undelivered += undelivered;
    }

    /// Combines the counts of two integrations of a receiver into one report row. Keeps the counts of the integration
    /// with more notifications, but adds up the failures of both.
    fn keep_busier(&mut self, mut other: Tally) {
        let load = |row: &Row| (row.firing, row.resolved, row.at_night);
        if load(&other.row) > load(&self.row) {
            std::mem::swap(self, &mut other);
        }

        self.add_failures(other.row.failed_attempts, other.row.undelivered);
        self.never_delivered.extend(other.never_delivered);
    }
}

/// Sorts `rows` with the most firing notifications first, and keeps the first `count` of them.
fn keep_first(rows: &mut Vec<Row>, count: usize) {
    fn order(row: &Row) -> impl Ord {
        (Reverse((row.firing, row.at_night)), &row.value, &row.receiver)
    }

    rows.sort_unstable_by(|a, b| order(a).cmp(&order(b)));
    rows.truncate(count);
}
