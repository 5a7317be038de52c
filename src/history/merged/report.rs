//! Computes a report from a [`MergedHistory`]: which receivers were notified of what, how often, and how often at
//! night.

mod counting;

use std::{collections::HashSet, fmt, str::FromStr, sync::Arc};

use chrono::NaiveTime;
use serde::{Deserialize, Serialize};

use self::counting::Counter;
use super::{Gap, MergedHistory, untold::Untold};
use crate::{
    alert::Labels,
    base::{clock::Time, time_zones::Tz},
    config::Config,
    history::{decision_log::Query, shadow::Comparison},
    state::silence::Silence,
};

/// The options of a report: which labels it is grouped by, and which hours of which time zone count as night.
#[derive(Clone, Debug)]
pub struct ReportOptions {
    /// The names of the labels that the report is grouped by, separated by commas, such as `alertname,team`.
    pub by: String,
    pub night: Night,
    pub zone: Tz,
}

/// The hours of the day that count as night, such as `22:00-07:00`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Night(NaiveTime, NaiveTime);

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Report {
    /// The start of the period that the report covers.
    pub from: Time,
    pub until: Time,
    pub time_zone: String,
    pub night: String,
    /// A sentence for each way in which the figures are incomplete. Empty if they are complete.
    pub gaps: Vec<String>,
    /// The report cannot tell whether alerts were acknowledged before this time, because older silences have been
    /// deleted. An acknowledgement is a silence whose comment starts with `ACK!`. `None` if the report's whole period
    /// is covered.
    pub acknowledgements_from: Option<Time>,
    /// The number of "firing" notifications that the report's other figures leave out. They are those about heartbeat
    /// alerts, which always fire, and about the test alerts of `carillonctl cluster drill`. 0 if the report includes
    /// them.
    pub heartbeats_left_out: usize,
    pub total: Row,
    /// The report's statistics for each integration of each receiver, one row each.
    pub receivers: Vec<Row>,
    /// The receivers, or single integrations of them, that have accepted no message. Empty if alerts are filtered.
    pub idle_receivers: Vec<String>,
    #[serde(flatten)]
    pub untold: Untold,
    pub by: String,
    /// The statistics by label value: in a report by `alertname`, one row per receiver and alert name. Rows with the
    /// most firing notifications come first. A notification about several alert names counts in each of their rows. One
    /// that went to several integrations counts once.
    pub subjects: Vec<Row>,
    /// The number of per-label-value rows (`subjects`) that were dropped to save memory. The rows with the fewest
    /// firing notifications are dropped, and a sentence in `gaps` tells the user.
    #[serde(skip)]
    pub subjects_left_out: usize,
    /// The comparison of this node's notifications with those of the Alertmanager that `--shadow.of` names. `None`
    /// without that flag.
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
    /// The number of notifications that had at least one firing alert, including repeats and those sent at night.
    pub firing: usize,
    pub at_night: usize,
    pub repeats: usize,
    /// The number of notifications with only resolved alerts.
    pub resolved: usize,
    pub failed_attempts: u64,
    /// How often sending failed for good: the number of series of failed attempts that no successful retry followed.
    pub undelivered: usize,
    /// How often an alert ended before its "firing" notification could be delivered. Each firing counts once, however
    /// many integrations missed it.
    pub never_delivered: usize,
    /// The number of distinct alert firings that were notified. A firing, the time from an alert's start to its end,
    /// counts once however often it was notified.
    pub firings: usize,
    /// The number of notified alert firings that ended within 10 minutes of their start.
    pub short_firings: usize,
    /// The number of flapping alerts: those that started to fire, and were notified, at least three times within one
    /// day.
    pub flapping: usize,
    /// The highest number of times that any one alert started to fire and was notified.
    pub most_firings: usize,
    pub acknowledged: usize,
    /// The median time from the first notification of an alert's firing until someone acknowledged it with an `ACK!`
    /// silence. `None` if no alert was acknowledged.
    pub seconds_to_acknowledge: Option<i64>,
}

impl Default for ReportOptions {
    fn default() -> Self {
        let hour = |hour| NaiveTime::from_hms_opt(hour, 0, 0).unwrap_or_default();
        ReportOptions { by: "alertname".to_owned(), night: Night(hour(22), hour(7)), zone: Tz::UTC }
    }
}

impl ReportOptions {
    /// Parses the options from their texts. An option that is `None` gets its default.
    ///
    /// # Errors
    /// Returns the name of the invalid option, and the reason.
    pub fn read(by: Option<&str>, night: Option<&str>, zone: Option<&str>) -> Result<Self, (&'static str, String)> {
        let default = ReportOptions::default();
        let named =
            |zone: &str| zone.parse().map_err(|_| ("time zone", format!("{zone:?} is no name like Europe/Berlin")));

        Ok(ReportOptions {
            by: by.map_or(default.by, str::to_owned),
            night: night.map_or(Ok(default.night), str::parse).map_err(|why| ("night", why))?,
            zone: zone.map_or(Ok(default.zone), named)?,
        })
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.by.split(',').map(str::trim)
    }

    /// Returns the text under which the report groups `alert`: its values of the labels in `by`, separated by commas.
    /// The text is empty if the alert has none of these labels.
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

    /// Formats `at` in the report's time zone, as in `Sat 26 Dec 09:00`.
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

impl Report {
    /// Computes the report for the part of `history` that begins at `from`.
    ///
    /// `silences` are all stored silences. They show which alerts were acknowledged with an `ACK!` silence. Silences
    /// that ended before `kept_from` are no longer stored.
    #[must_use]
    pub fn of(
        history: &MergedHistory,
        from: Time,
        options: &ReportOptions,
        silences: &[Arc<Silence>],
        kept_from: Time,
    ) -> Self {
        let counter = Counter::new(history, from, options, silences);
        let (subjects, subjects_left_out) = counter.subjects();

        let gaps = history.gaps.iter().filter(|gap| match gap {
            Gap::Short => history.from > from,
            // What was dropped from before the period may have been the outcome of a firing in it.
            Gap::TooLarge => history.from >= from,
            _ => !gap.is_of_silences(),
        });
        let mut gaps: Vec<String> = gaps.map(|gap| gap.text(history.from, |at| options.time(at))).collect();
        if subjects_left_out > 0 {
            let all = subjects.len() + subjects_left_out;
            gaps.push(format!(
                "Only the {} busiest of {all} rows fit into one answer. The totals count all.",
                subjects.len()
            ));
        }

        Report {
            from: from.max(history.from),
            until: history.until,
            time_zone: options.zone.name().to_owned(),
            night: options.night.to_string(),
            gaps,
            acknowledgements_from: (kept_from > from.max(history.from)).then_some(kept_from),
            heartbeats_left_out: 0,
            shadow: None,
            total: counter.total(),
            receivers: counter.receivers(),
            idle_receivers: Vec::new(),
            untold: Untold::default(),
            by: options.by.clone(),
            subjects,
            subjects_left_out,
        }
    }

    /// Adds the firings that a receiver did not get. `history` must have been read with their outcomes.
    #[must_use]
    pub fn with_untold(self, history: &MergedHistory, options: &ReportOptions) -> Self {
        Report { untold: Untold::of(history, self.from, |at| options.time(at)), ..self }
    }

    /// Returns the report as one CSV table. The rows per integration come first, followed by the rows per label value,
    /// such as per `alertname`. The first column has the label names, and is empty in the rows per integration.
    #[must_use]
    pub fn csv(&self) -> String {
        let head = "by,value,receiver,integration,firing,at_night,repeats,resolved,failed_attempts,undelivered,firings,\
                    short_firings,flapping,acknowledged,seconds_to_acknowledge,from,until,gaps,never_delivered\r\n";
        // All texts are quoted, because some spreadsheets also split at semicolons and tabs.
        let mut writer = csv::WriterBuilder::new()
            .quote_style(csv::QuoteStyle::NonNumeric)
            .terminator(csv::Terminator::CRLF)
            .has_headers(false)
            .from_writer(Vec::from(head));

        let rows =
            self.receivers.iter().map(|row| ("", row)).chain(self.subjects.iter().map(|row| (self.by.as_str(), row)));
        let period = [self.from, self.until].map(|at| at.format("%Y-%m-%dT%H:%M:%SZ").to_string());
        let gaps = without_formula(&self.gaps.join(" "));

        for (by, row) in rows {
            let texts =
                [by, row.value.as_deref().unwrap_or_default(), &row.receiver, &row.integration].map(without_formula);
            let sent = (row.firing, row.at_night, row.repeats, row.resolved, row.failed_attempts, row.undelivered);
            let firings = (row.firings, row.short_firings, row.flapping, row.acknowledged, row.seconds_to_acknowledge);

            // Writing texts and numbers to a Vec cannot fail.
            let _ = writer.serialize((texts, sent, firings, &period, &gaps, row.never_delivered));
        }

        String::from_utf8(writer.into_inner().unwrap_or_default()).unwrap_or_default()
    }
}

/// Returns the receivers of `config` that have accepted nothing in `history`, whose keys are the least proven. If only some
/// integrations of a receiver are idle, those are named. `history` must still have the heartbeats.
#[must_use]
pub fn idle_receivers(history: &MergedHistory, config: &Config, query: &Query) -> Vec<String> {
    let lacks_messages = history.from >= history.until || history.gaps.contains(&Gap::TooLarge);
    if lacks_messages || !query.matchers.is_empty() || !query.words.is_empty() {
        return Vec::new();
    }

    let targets = history.notifications.iter().map(|sent| &sent.target);
    let used: HashSet<_> =
        targets.map(|to| (&*to.receiver, &*to.integration.kind, to.integration.index as usize)).collect();
    let is_wanted = |name: &str| query.receiver.as_ref().is_none_or(|wanted| wanted.is_match(name));

    let mut names = Vec::new();
    for receiver in config.receivers.iter().filter(|receiver| is_wanted(&receiver.name)) {
        let all = &receiver.integrations;
        let idle = Vec::from_iter(all.iter().filter(|one| !used.contains(&(&*receiver.name, one.kind, one.index))));
        if !idle.is_empty() && idle.len() == all.len() {
            names.push(receiver.name.to_string());
        } else {
            names.extend(idle.iter().map(|one| format!("{} ({}[{}])", receiver.name, one.kind, one.index)));
        }
    }
    names
}

/// Returns `text` with an apostrophe in front if it begins like a formula. A spreadsheet would otherwise evaluate the
/// cell, even though it is quoted.
fn without_formula(text: &str) -> String {
    let is_formula = text.trim_start().starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠'])
        || text.starts_with(['\t', '\r', '\n']);
    if is_formula { format!("'{text}") } else { text.to_owned() }
}
