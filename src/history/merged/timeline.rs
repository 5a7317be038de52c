//! One timeline for all alerts of a [`MergedHistory`]: what happened in a period, oldest first.
//!
//! `entries` lists the single events, this file folds them into lines, and `wording` puts a line into words.

mod entries;
mod wording;

use std::{collections::BTreeMap, fmt::Write as _};

use chrono::TimeDelta;
use serde::Serialize;

use self::{entries::Entry, wording::Wording};
use super::{Gap, MergedHistory};
use crate::{
    alert::Labels,
    base::{blocking, clock::Time, time_zones::Tz},
    go::text::format_api_time,
    history::decision_log::{Query, Reader},
    state::silence::Silences,
};

/// More events than this in one minute become one line if they are alike, such as firings of one `alertname`.
const ALIKE_MAX: usize = 5;
/// More lines than this in one minute become one line if they are of the same [`Kind`].
const OF_A_KIND_MAX: usize = 20;
/// How long after the period the logs are read, because a firing or an end is recorded only at the next flush.
const RECORDED_WITHIN: TimeDelta = TimeDelta::minutes(15);

pub struct TimelineOptions {
    pub zone: Tz,
    /// Whether notifications about heartbeats and drills are listed.
    pub has_heartbeats: bool,
    /// No further minute is added once the timeline has this many lines. The newest minutes come first.
    pub lines_max: usize,
    pub is_shadow: bool,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Timeline {
    pub from: Time,
    pub until: Time,
    pub time_zone: &'static str,
    /// A sentence for each way in which the timeline is incomplete.
    pub gaps: Vec<String>,
    pub heartbeats_left_out: usize,
    /// Whether the notifications are those that a shadow would have sent.
    pub shadow: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub left_out: Option<LeftOut>,
    pub events: Vec<Line>,
    #[serde(skip)]
    zone: Tz,
}

/// The oldest events, which did not fit into the timeline.
#[derive(Debug, Serialize)]
pub struct LeftOut {
    /// The end of a period that has these events and no others.
    pub until: Time,
    pub counts: BTreeMap<Kind, usize>,
}

/// One event, or several of one minute.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Line {
    pub at: Time,
    pub kind: Kind,
    /// The number of events that the line stands for.
    pub count: usize,
    pub text: String,
    /// The first alerts of the events.
    pub alerts: Vec<Listed>,
    pub alert_count: usize,
    /// The receiver, if all events have the same. So are the next three fields.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub receiver: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub integration: Option<String>,
    /// The node that sent the notification.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub silence: Option<SilenceStep>,
}

#[derive(Debug, Serialize)]
pub struct Listed {
    pub fingerprint: String,
    pub labels: Labels,
}

/// What happened to a silence, and how the silence was afterwards.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct SilenceStep {
    pub id: String,
    pub change: &'static str,
    pub matchers: String,
    pub starts_at: Time,
    pub ends_at: Time,
    pub created_by: String,
    pub comment: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub login: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// The alert was firing already when the period began.
    Firing,
    Fired,
    Resolved,
    Notified,
    Failed,
    /// The alert ended before it could be delivered.
    Undelivered,
    Muted,
    Silence,
}

impl Kind {
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Kind::Firing => "firing",
            Kind::Fired => "fired",
            Kind::Resolved => "resolved",
            Kind::Notified => "notified",
            Kind::Failed => "failed",
            Kind::Undelivered => "undelivered",
            Kind::Muted => "muted",
            Kind::Silence => "silence",
        }
    }
}

impl Timeline {
    /// Reads the timeline of the alerts, receivers and period that `query` selects, from all nodes that answer.
    pub async fn read(
        reader: &Reader,
        silences: &Silences,
        query: &Query,
        options: &TimelineOptions,
        now: Time,
    ) -> Self {
        let until = query.until.map_or(now, |until| until.min(now));
        let since = query.since.unwrap_or(Time::UNIX_EPOCH);
        let wider = Query {
            since: Some(since),
            until: Some(until + RECORDED_WITHIN),
            silences: true,
            is_exhaustive: true,
            ..query.clone()
        };

        let mut history = MergedHistory::read(reader, &wider, now).await;
        blocking::run(|| {
            history.add_stored_silences(silences.all());
            Timeline::of(history, since, until, options)
        })
    }

    /// Builds the timeline of the part of `history` from `since` to `until`.
    #[must_use]
    pub fn of(mut history: MergedHistory, since: Time, until: Time, options: &TimelineOptions) -> Self {
        let from = since.max(history.from).min(until);
        // A sender may date a firing back to before the first record.
        let earliest = if history.gaps.contains(&Gap::TooLarge) { from } else { since };
        history.notifications.retain(|sent| sent.at <= until);
        let heartbeats_left_out = if options.has_heartbeats { 0 } else { history.leave_out_heartbeats() };

        let entries = entries::all(&history, earliest, until);
        let wording = Wording::new(&history, options.zone);
        let (events, left_out) = newest_lines(&entries, &wording, options.lines_max);

        let begins = wording::time(options.zone, history.from);
        let text = |gap: &Gap| match gap {
            // The history begins no later than it ends, so its start may not be that of the record.
            Gap::Short if history.from > until => "The record begins only after this period.".to_owned(),
            _ => gap.text(&begins),
        };
        let mut gaps = Vec::from_iter(history.gaps.iter().map(text));
        // Each node lists itself first.
        gaps.sort_unstable();
        if history.silences.is_cut {
            gaps.push("There are too many changes of silences for one answer, so some are missing.".to_owned());
        }
        gaps.extend(left_out.as_ref().map(|left_out| left_out.text(options.zone)));

        Timeline {
            from,
            until,
            time_zone: options.zone.name(),
            gaps,
            heartbeats_left_out,
            shadow: options.is_shadow,
            left_out,
            events,
            zone: options.zone,
        }
    }

    /// Formats `at` in the timeline's zone, with its date and to the second.
    #[must_use]
    pub fn time(&self, at: Time) -> String {
        wording::time(self.zone, at)
    }

    /// Returns the timeline as plain text, with one line for each of its lines.
    #[must_use]
    pub fn text(&self) -> String {
        let mut out = format!("{} to {} ({})\n", self.time(self.from), self.time(self.until), self.time_zone);
        if self.shadow {
            out += "This is a shadow. It has sent nothing: these are the notifications that it would have sent.\n";
        }
        for gap in &self.gaps {
            let _ = writeln!(out, "Incomplete: {gap}");
        }
        if self.heartbeats_left_out > 0 {
            let _ = writeln!(out, "Notifications of heartbeats and drills are left out: {}.", self.heartbeats_left_out);
        }

        out += if self.events.is_empty() { "\nNothing is recorded.\n" } else { "\n" };
        let width = self.events.iter().map(|line| line.kind.as_str().len()).max().unwrap_or(0);
        for line in &self.events {
            let _ = writeln!(out, "{}  {:width$}  {}", self.time(line.at), line.kind.as_str(), line.text);
        }
        out
    }
}

impl LeftOut {
    fn text(&self, zone: Tz) -> String {
        let counts = Vec::from_iter(self.counts.iter().map(|(kind, count)| format!("{count} {}", kind.as_str())));
        format!(
            "The events up to {} are left out ({}). Narrow the filter, or choose the end {}.",
            wording::time(zone, self.until),
            counts.join(", "),
            format_api_time(self.until)
        )
    }
}

/// Folds the newest minutes of `entries` into about `lines_max` lines, and counts the older entries.
fn newest_lines(entries: &[Entry<'_>], wording: &Wording<'_>, lines_max: usize) -> (Vec<Line>, Option<LeftOut>) {
    let minute = |entry: &Entry<'_>| entry.at.timestamp().div_euclid(60);
    let mut lines = Vec::new();
    let mut left_out = None;

    for of_minute in entries.chunk_by(|a, b| minute(a) == minute(b)).rev() {
        if lines.len() < lines_max {
            lines.extend(folded(of_minute, wording).iter().rev().filter_map(|same| wording.line(same)));
            continue;
        }

        for entry in of_minute {
            let end = || Time::from_timestamp(minute(entry) * 60 + 59, 999_000_000).unwrap_or(entry.at);
            let left_out = left_out.get_or_insert_with(|| LeftOut { until: end(), counts: BTreeMap::new() });
            *left_out.counts.entry(entry.kind()).or_default() += 1;
        }
    }

    lines.reverse();
    (lines, left_out)
}

/// Divides the `entries` of one minute into lines, in the order of their first entries. Folding alike entries first
/// leaves a line of its own to the one alert that caused a storm.
fn folded<'e, 'h>(entries: &'e [Entry<'h>], wording: &Wording<'_>) -> Vec<Vec<&'e Entry<'h>>> {
    let mut kinds: BTreeMap<Kind, BTreeMap<String, Vec<usize>>> = BTreeMap::new();
    for (index, entry) in entries.iter().enumerate() {
        kinds.entry(entry.kind()).or_default().entry(wording.likeness(entry)).or_default().push(index);
    }

    let mut lines: Vec<Vec<usize>> = Vec::new();
    for topics in kinds.into_values() {
        let mut of_kind = Vec::new();
        for alike in topics.into_values() {
            if alike.len() > ALIKE_MAX {
                of_kind.push(alike);
            } else {
                of_kind.extend(alike.into_iter().map(|index| vec![index]));
            }
        }

        if of_kind.len() > OF_A_KIND_MAX {
            let mut all = of_kind.concat();
            all.sort_unstable();
            lines.push(all);
        } else {
            lines.append(&mut of_kind);
        }
    }

    lines.sort_unstable();
    lines.iter().map(|line| line.iter().map(|index| &entries[*index]).collect()).collect()
}
