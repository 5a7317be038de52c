//! Sums up an [`Account`]: who was notified of what, how often, and at night.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    fmt,
    str::FromStr,
    sync::Arc,
};

use chrono::{NaiveTime, TimeDelta};
use serde::{Deserialize, Serialize};

use super::{Account, FLAPPING_FROM, Failure, Gap, NeverDelivered, Notified, Past};
use crate::{
    alert::{Fingerprint, Labels},
    base::{clock::Time, time_zones::Tz},
    history::{
        decision_log::{Slot, Why},
        shadow::Comparison,
    },
    state::silence::Silence,
};

/// A firing that is over within this time was hardly worth a page.
const SHORT: TimeDelta = TimeDelta::minutes(10);

/// How to count.
#[derive(Clone, Debug)]
pub struct Terms {
    /// The labels whose values are the subjects, separated by commas.
    pub by: String,
    pub night: Night,
    pub zone: Tz,
}

/// `22:00-07:00`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Night(NaiveTime, NaiveTime);

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Report {
    /// The period that the figures are of.
    pub from: Time,
    pub until: Time,
    pub time_zone: String,
    pub night: String,
    /// What is missing. Empty if the figures are whole.
    pub gaps: Vec<String>,
    /// Acknowledgements before this time are no longer kept.
    pub acknowledgements_from: Option<Time>,
    /// Notifications of heartbeats that no figure counts.
    pub heartbeats_left_out: usize,
    pub total: Row,
    /// For each integration.
    pub receivers: Vec<Row>,
    pub by: String,
    /// For each value of the label `by` and each receiver, the most firing first. A notification with two values counts
    /// for both, and one that went to several integrations once.
    pub subjects: Vec<Row>,
    /// Only on a shadow.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shadow: Option<Comparison>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Row {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub receiver: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub integration: String,
    /// Notifications with a firing alert. `at_night` and `repeats` are among them.
    pub firing: usize,
    pub at_night: usize,
    pub repeats: usize,
    /// Notifications with only resolved alerts.
    pub resolved: usize,
    pub failed_attempts: u64,
    /// Failures that no retry made up for.
    pub undelivered: usize,
    /// Firings that were given up, each once.
    pub never_delivered: usize,
    /// The firings that were notified, and those of them that were over within 10 minutes.
    pub firings: usize,
    pub short_firings: usize,
    /// Alerts that were notified of three firings within a day, and the most firings of one alert.
    pub flapping: usize,
    pub most_firings: usize,
    pub acknowledged: usize,
    /// The median, from the first notification of a firing.
    pub seconds_to_acknowledge: Option<i64>,
}

impl Default for Terms {
    fn default() -> Self {
        let hour = |hour| NaiveTime::from_hms_opt(hour, 0, 0).unwrap_or_default();
        Terms { by: "alertname".to_owned(), night: Night(hour(22), hour(7)), zone: Tz::UTC }
    }
}

impl Terms {
    /// Each text may be absent.
    ///
    /// # Errors
    /// The name of what is wrong, and why.
    pub fn read(by: Option<&str>, night: Option<&str>, zone: Option<&str>) -> Result<Self, (&'static str, String)> {
        let default = Terms::default();
        let named =
            |zone: &str| zone.parse().map_err(|_| ("time zone", format!("{zone:?} is no name like Europe/Berlin")));

        Ok(Terms {
            by: by.map_or(default.by, str::to_owned),
            night: night.map_or(Ok(default.night), str::parse).map_err(|why| ("night", why))?,
            zone: zone.map_or(Ok(default.zone), named)?,
        })
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.by.split(',').map(str::trim)
    }

    /// The subject that an alert counts for: its values, separated by commas. Empty if it has none of the labels.
    #[must_use]
    pub fn value(&self, alert: &Labels) -> String {
        let values: Vec<&str> = self.names().map(|name| alert.get(name).unwrap_or_default()).collect();
        if values.iter().all(|value| value.is_empty()) { String::new() } else { values.join(",") }
    }

    #[must_use]
    pub fn is_night(&self, at: Time) -> bool {
        let Night(from, until) = self.night;
        let time = self.zone.wall_clock(at).time();
        if from <= until { from <= time && time < until } else { from <= time || time < until }
    }

    /// `Sat 26 Dec 09:00`.
    #[must_use]
    pub fn time(&self, at: Time) -> String {
        self.zone.wall_clock(at).format("%a %-d %b %H:%M").to_string()
    }
}

impl FromStr for Night {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let time = |text: &str| NaiveTime::parse_from_str(&text.trim().replace("24:00", "00:00"), "%H:%M").ok();
        let night = text.split_once('-').and_then(|(from, until)| Some(Night(time(from)?, time(until)?)));
        night.ok_or_else(|| format!("{text:?} is no range like 22:00-07:00"))
    }
}

impl fmt::Display for Night {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.0.format("%H:%M"), self.1.format("%H:%M"))
    }
}

/// A row while it is counted.
#[derive(Default)]
struct Tally {
    row: Row,
    /// The first notification of each firing, by alert and start.
    firings: HashMap<(Fingerprint, Time), Time>,
    never_delivered: HashSet<(Fingerprint, Time)>,
}

impl Tally {
    fn count<'a>(
        &mut self,
        notified: &Notified,
        is_firing: bool,
        is_night: bool,
        alerts: impl Iterator<Item = (Fingerprint, &'a Past)>,
    ) {
        let row = &mut self.row;
        if is_firing {
            row.firing += 1;
            row.at_night += usize::from(is_night);
            row.repeats += usize::from(notified.why == Why::RepeatIntervalElapsed);
        } else {
            row.resolved += 1;
        }

        for (alert, firing) in alerts.filter_map(|(alert, past)| Some((alert, past.firing_at(notified.at)?))) {
            self.firings.entry((alert, firing.start)).or_insert(notified.at);
        }
    }

    /// `acknowledgements` are sorted by start.
    fn row(self, account: &Account, acknowledgements: &[&Silence]) -> Row {
        let mut row = self.row;
        let mut by_alert = HashMap::<Fingerprint, Vec<Time>>::new();
        let mut waits = Vec::new();

        for (&(alert, start), &notified_at) in &self.firings {
            by_alert.entry(alert).or_default().push(start);
            let Some(past) = account.alerts.get(&alert) else { continue };
            let Some(firing) = past.firing_at(start) else { continue };
            row.short_firings += usize::from(firing.end.is_some_and(|end| end - start <= SHORT));

            let later = &acknowledgements[acknowledgements.partition_point(|each| each.starts_at < notified_at)..];
            let end =
                firing.end.unwrap_or(if past.firings.last() == Some(firing) { account.until } else { firing.seen });
            let first = later.iter().take_while(|each| each.starts_at <= end).find(|each| each.matches(&past.labels));
            if let Some(first) = first {
                waits.push((first.starts_at - notified_at).num_seconds());
            }
        }

        waits.sort_unstable();
        for starts in by_alert.values_mut() {
            starts.sort_unstable();
        }
        let flaps = |starts: &&Vec<Time>| {
            starts.windows(FLAPPING_FROM).any(|some| some[FLAPPING_FROM - 1] - some[0] < TimeDelta::days(1))
        };

        Row {
            firings: self.firings.len(),
            never_delivered: self.never_delivered.len(),
            flapping: by_alert.values().filter(flaps).count(),
            most_firings: by_alert.values().map(Vec::len).max().unwrap_or_default(),
            acknowledged: waits.len(),
            seconds_to_acknowledge: waits.get(waits.len() / 2).copied(),
            ..row
        }
    }
}

/// The subject that each alert counts for.
struct Values(HashMap<Fingerprint, String>);

impl Values {
    fn of(&self, alert: Fingerprint) -> &str {
        self.0.get(&alert).map_or("", String::as_str)
    }

    fn distinct<'a>(&self, alerts: impl Iterator<Item = &'a Fingerprint>) -> BTreeSet<&str> {
        alerts.map(|alert| self.of(*alert)).collect()
    }
}

/// All rows of a report while they are counted.
#[derive(Default)]
struct Tallies<'a> {
    total: Tally,
    receivers: BTreeMap<(&'a str, &'a Slot), Tally>,
    /// By value, receiver and integration.
    subjects: HashMap<(&'a str, &'a str, &'a Slot), Tally>,
}

impl<'a> Tallies<'a> {
    fn count_notification(&mut self, notified: &'a Notified, is_night: bool, account: &Account, values: &'a Values) {
        let receiver = &*notified.target.receiver;
        let slot = &notified.target.integration;
        let firing: Vec<(Fingerprint, &Past)> =
            notified.firing.iter().filter_map(|alert| Some((*alert, account.alerts.get(alert)?))).collect();

        for tally in [&mut self.total, self.receivers.entry((receiver, slot)).or_default()] {
            tally.count(notified, notified.is_firing, is_night, firing.iter().copied());
        }

        for subject in values.distinct(notified.firing.iter().chain(&notified.resolved)) {
            let own = || firing.iter().copied().filter(|(alert, _)| values.of(*alert) == subject);
            let tally = self.subjects.entry((subject, receiver, slot)).or_default();
            tally.count(notified, own().next().is_some(), is_night, own());
        }
    }

    fn count_failure(&mut self, failure: &'a Failure, values: &'a Values) {
        let receiver = &*failure.target.receiver;
        let slot = &failure.target.integration;
        let count = |tally: &mut Tally| {
            tally.row.failed_attempts = tally.row.failed_attempts.saturating_add(failure.attempts);
            tally.row.undelivered += usize::from(failure.delivered_at.is_none());
        };

        count(&mut self.total);
        count(self.receivers.entry((receiver, slot)).or_default());
        for subject in values.distinct(failure.alerts.iter()) {
            count(self.subjects.entry((subject, receiver, slot)).or_default());
        }
    }

    /// The subject only gets a row here, because its figure spans all integrations of the receiver.
    fn count_never_delivered(&mut self, lost: &'a NeverDelivered, subject: &'a str) {
        let receiver = &*lost.target.receiver;
        let slot = &lost.target.integration;
        let firing = (lost.alert, lost.start);

        self.total.never_delivered.insert(firing);
        self.receivers.entry((receiver, slot)).or_default().never_delivered.insert(firing);
        self.subjects.entry((subject, receiver, slot)).or_default();
    }
}

impl Report {
    /// Of the account's period from `from` on. `silences` are all that are kept, which they are since `kept_from`.
    #[must_use]
    pub fn of(account: &Account, from: Time, terms: &Terms, silences: &[Arc<Silence>], kept_from: Time) -> Self {
        let mut tallies = Tallies::default();
        let values = Values(account.alerts.iter().map(|(alert, past)| (*alert, terms.value(&past.labels))).collect());
        for notified in account.notifications.iter().filter(|notified| notified.at >= from) {
            tallies.count_notification(notified, terms.is_night(notified.at), account, &values);
        }
        for failure in account.failures.iter().filter(|failure| failure.last >= from) {
            tallies.count_failure(failure, &values);
        }

        let mut lost_by_subject: HashMap<(&str, &str), HashSet<_>> = HashMap::new();
        for lost in account.never_delivered.iter().filter(|lost| lost.at >= from) {
            let subject = values.of(lost.alert);
            tallies.count_never_delivered(lost, subject);
            lost_by_subject.entry((subject, &lost.target.receiver)).or_default().insert((lost.alert, lost.start));
        }

        let mut acknowledgements: Vec<&Silence> =
            silences.iter().map(Arc::as_ref).filter(|each| each.acknowledgement().is_some()).collect();
        acknowledgements.sort_by_key(|each| each.starts_at);

        let Tallies { total, receivers, subjects } = tallies;
        let row = |tally: Tally, receiver: &str| Row {
            receiver: receiver.to_owned(),
            ..tally.row(account, &acknowledgements)
        };
        let receivers = receivers
            .into_iter()
            .map(|((receiver, slot), tally)| Row { integration: slot.to_string(), ..row(tally, receiver) });
        let subjects = subjects.into_iter().map(|((value, receiver, _), tally)| Row {
            value: Some(value.to_owned()),
            never_delivered: lost_by_subject.get(&(value, receiver)).map_or(0, HashSet::len),
            ..row(tally, receiver)
        });

        let is_cut = |gap: &&Gap| matches!(gap, Gap::Short | Gap::TooLarge);
        let gaps = account.gaps.iter().filter(|gap| !is_cut(gap) || account.from > from);
        Report {
            from: from.max(account.from),
            until: account.until,
            time_zone: terms.zone.name().to_owned(),
            night: terms.night.to_string(),
            gaps: gaps.map(|gap| gap.text(&terms.time(account.from))).collect(),
            acknowledgements_from: (kept_from > from.max(account.from)).then_some(kept_from),
            heartbeats_left_out: 0,
            shadow: None,
            total: row(total, ""),
            receivers: receivers.collect(),
            by: terms.by.clone(),
            subjects: busiest(subjects.collect()),
        }
    }

    /// All rows in one table. The first column says which table a row is of.
    #[must_use]
    pub fn csv(&self) -> String {
        let mut out = String::from(
            "by,value,receiver,integration,firing,at_night,repeats,resolved,failed_attempts,undelivered,firings,short_firings,\
             flapping,acknowledged,seconds_to_acknowledge,from,until,gaps,never_delivered\r\n",
        );

        let rows =
            self.receivers.iter().map(|row| ("", row)).chain(self.subjects.iter().map(|row| (self.by.as_str(), row)));
        let time = |at: Time| at.format("%Y-%m-%dT%H:%M:%SZ");
        let from = time(self.from);
        let until = time(self.until);

        for (by, row) in rows {
            let texts =
                [by, row.value.as_deref().unwrap_or_default(), &row.receiver, &row.integration].map(cell).join(",");
            let Row {
                firing,
                at_night,
                repeats,
                resolved,
                failed_attempts,
                undelivered,
                firings,
                short_firings,
                flapping,
                acknowledged,
                ..
            } = row;
            let wait = row.seconds_to_acknowledge.map(|seconds| seconds.to_string()).unwrap_or_default();

            out +=
                &format!("{texts},{firing},{at_night},{repeats},{resolved},{failed_attempts},{undelivered},{firings},");
            out += &format!(
                "{short_firings},{flapping},{acknowledged},{wait},{from},{until},{},{}\r\n",
                cell(&self.gaps.join(" ")),
                row.never_delivered
            );
        }

        out
    }
}

/// For each value and receiver, the row of the integration that got most, with the failures of all.
fn busiest(mut rows: Vec<Row>) -> Vec<Row> {
    rows.sort_by_cached_key(|row| {
        (row.value.clone(), row.receiver.clone(), Reverse((row.firing, row.resolved, row.at_night)))
    });

    rows.dedup_by(|other, kept| {
        let is_same = other.value == kept.value && other.receiver == kept.receiver;
        if is_same {
            kept.failed_attempts = kept.failed_attempts.saturating_add(other.failed_attempts);
            kept.undelivered += other.undelivered;
        }
        is_same
    });

    rows.sort_by_key(|row| Reverse((row.firing, row.at_night)));
    rows
}

/// A spreadsheet runs a cell that begins like a formula, even a quoted one, but not after an apostrophe.
fn cell(text: &str) -> String {
    let is_formula = text.trim_start().starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠'])
        || text.starts_with(['\t', '\r', '\n']);
    format!("\"{}{}\"", if is_formula { "'" } else { "" }, text.replace('"', "\"\""))
}
