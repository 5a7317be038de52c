//! One timeline for all alerts of a [`MergedHistory`]: what happened in a period, oldest first.
//!
//! It begins with a summary of the firings. This file folds the events into lines, `wording` puts a line into
//! words, and `rows` sorts the events for the page's picture.

mod rows;
mod silence_wording;
mod wording;

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    fmt::Write as _,
};

use serde::Serialize;

use self::wording::Wording;
pub use self::{rows::NameRow, silence_wording::changes};
use super::{
    Depth, Event, Gap, MergedHistory, What,
    summary::{self, NameSummary},
    untold::Untold,
    words::{self, word},
};
use crate::{
    alert::Labels,
    base::{blocking, clock::Time, time_zones::Tz},
    go::text::format_api_time,
    history::decision_log::{Muted, Query, Reader},
    state::silence::Silences,
};

/// More events than this in one minute become one line if they are alike, such as firings of one `alertname`.
const ALIKE_MAX: usize = 5;
/// More lines than this in one minute become one line if they are of the same [`Kind`].
const OF_A_KIND_MAX: usize = 20;
/// The maximum numbers of alert names, and of lines in each section of what receivers did not get, in the text and on
/// the page.
const NAMES_MAX: usize = 50;
pub const UNTOLD_MAX: usize = 20;

pub struct TimelineOptions {
    pub zone: Tz,
    /// Whether notifications about heartbeats and drills are listed.
    pub has_heartbeats: bool,
    /// No further minute is added once the timeline has this many lines. The newest minutes come first.
    pub lines_max: usize,
    pub is_shadow: bool,
    /// Whether the timeline gets the rows of a picture, and its lines name more of their alerts.
    pub is_page: bool,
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
    pub summary: Vec<NameSummary>,
    /// The number of all alert names that fired.
    pub summary_count: usize,
    #[serde(flatten)]
    pub untold: Untold,
    pub events: Vec<Line>,
    /// A row for each of the first names of `summary`. Only the page has them.
    #[serde(skip)]
    pub rows: Vec<NameRow>,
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

/// One event, several of one minute, or the mutes of one silence.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Line {
    pub at: Time,
    pub kind: Kind,
    /// The number of events that the line stands for.
    pub count: usize,
    /// Whether the events are ends that no post brought about.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub expired: bool,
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
    /// Until when the attempts failed or the alerts were muted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last: Option<Time>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub attempts: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub muted_by: Option<MutedBy>,
    /// The receivers of mutes, if there are several.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub receivers: Vec<String>,
}

#[derive(Debug, PartialEq, Serialize)]
pub struct MutedBy {
    pub kind: &'static str,
    /// The ids of the silences, the fingerprint of the inhibiting alert, or the names of the time intervals.
    pub names: Vec<String>,
}

#[derive(Debug, Serialize)]
pub struct Listed {
    pub fingerprint: String,
    pub labels: Labels,
    /// The alert's name with the labels that tell it from the others. Only a page's line about several has it.
    #[serde(skip)]
    pub name: String,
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
    Reloaded,
}

impl Kind {
    fn of(event: &Event<'_>) -> Self {
        match event.what {
            What::AlreadyFiring(..) => Kind::Firing,
            What::Fired(..) => Kind::Fired,
            What::Resolved(..) => Kind::Resolved,
            What::Notified(_) | What::Fallback(_) => Kind::Notified,
            What::Failed(..) => Kind::Failed,
            What::NeverDelivered(_) => Kind::Undelivered,
            What::Muted(..) => Kind::Muted,
            What::Silence(_) => Kind::Silence,
            What::Reloaded(_) => Kind::Reloaded,
        }
    }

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
            Kind::Reloaded => "reloaded",
        }
    }
}

impl Line {
    /// Returns what people are told of the line's kind. For programs, an expiry is of the kind `resolved`.
    #[must_use]
    pub fn word(&self) -> &'static str {
        if self.expired { "expired" } else { self.kind.as_str() }
    }
}

impl Timeline {
    /// Reads the timeline of the alerts, receivers and period that `query` selects, from all nodes that answer.
    /// `addresses` has those of the cluster's members by name.
    pub async fn read(
        reader: &Reader,
        silences: &Silences,
        addresses: &BTreeMap<String, String>,
        query: &Query,
        options: &TimelineOptions,
        now: Time,
    ) -> Self {
        let mut history = MergedHistory::read(reader, query, Depth::Outcomes, now).await;
        history.name_nodes(addresses);
        // A reload explains nothing if a filter has found nothing.
        if history.alerts.is_empty() && query.is_filtered() {
            history.reloads.clear();
        }

        blocking::run(|| {
            history.add_stored_silences(silences.all());
            Timeline::of(history, query.since.unwrap_or(Time::UNIX_EPOCH), options)
        })
    }

    /// Builds the timeline of `history`, which was asked for from `since` on.
    #[must_use]
    pub fn of(mut history: MergedHistory, since: Time, options: &TimelineOptions) -> Self {
        let (zone, until) = (options.zone, history.until);
        let from = since.max(history.from).min(until);
        // A sender may date a firing back to before the first record.
        let earliest = if history.gaps.contains(&Gap::TooLarge) { from } else { since };
        let heartbeats_left_out = if options.has_heartbeats { 0 } else { history.leave_out_heartbeats() };

        let all = history.events(earliest);
        let (events, left_out) = newest_lines(&bundled(&all), &Wording::new(&history, options), options.lines_max);
        let (summary, summary_count) = summary::by_name(&history, earliest);
        let rows = if options.is_page { rows::of(&history, &all, &summary) } else { Vec::new() };

        let text = |gap: &Gap| match gap {
            // The history begins no later than it ends, so its start may not be that of the record.
            Gap::Short if history.from >= until => "The record begins only after this period.".to_owned(),
            _ => gap.text(history.from, |at| words::time(zone, at)),
        };
        let mut gaps = Vec::from_iter(history.gaps.iter().map(text));
        // Each node lists itself first.
        gaps.sort_unstable();
        gaps.extend(left_out.as_ref().map(|left_out| left_out.text(zone)));

        Timeline {
            from,
            until,
            time_zone: zone.name(),
            gaps,
            heartbeats_left_out,
            shadow: options.is_shadow,
            left_out,
            summary,
            summary_count,
            untold: Untold::of(&history, earliest, |at| words::time(zone, at)),
            events,
            rows,
            zone,
        }
    }

    /// The heads of the columns of [`Self::summary_rows`].
    pub const SUMMARY_HEADS: [&str; 7] =
        ["Alert", "Severity", "Firings", "First fired", "First sent", "Last ended", "Acknowledged"];

    /// Returns the cells of the summary's first rows.
    #[must_use]
    pub fn summary_rows(&self) -> Vec<[String; 7]> {
        self.summary.iter().take(NAMES_MAX).map(|name| self.summary_row(name)).collect()
    }

    fn summary_row(&self, name: &NameSummary) -> [String; 7] {
        let time = |at: Time| {
            let [began, at] = [name.first_fired_at, at].map(|at| self.zone.wall_clock(at));
            at.format(if began.date() == at.date() { "%H:%M:%S" } else { "%Y-%m-%d %H:%M:%S" }).to_string()
        };

        let sent = match name.notified_at.zip(name.receiver.as_deref()) {
            Some((at, receiver)) => format!("{} to {}", time(at), word(receiver)),
            None if name.lacks_messages => "not known".to_owned(),
            None if name.was_open => "before it fired again".to_owned(),
            None => "-".to_owned(),
        };
        let ended = match (name.still_firing, name.last_ended_at) {
            (0, Some(at)) => time(at),
            (0, None) => "not known".to_owned(),
            (1, _) => "still fires".to_owned(),
            (count, _) => format!("{count} still fire"),
        };
        let acknowledged = name.acknowledged_at.zip(name.acknowledged_by.as_deref());

        [
            if name.alertname.is_empty() { "(no name)".to_owned() } else { word(&name.alertname) },
            name.severity.as_deref().map_or_else(|| "-".to_owned(), word),
            name.firings.to_string(),
            self.time(name.first_fired_at),
            sent,
            ended,
            acknowledged.map_or_else(|| "-".to_owned(), |(at, by)| format!("{} by {}", time(at), word(by))),
        ]
    }

    /// Returns the sentence about the alert names that have no row, if there are any.
    #[must_use]
    pub fn more_names(&self) -> Option<String> {
        (self.summary_count > NAMES_MAX).then(|| format!("and {} more alert names", self.summary_count - NAMES_MAX))
    }

    fn write_summary(&self, out: &mut String) {
        if self.summary.is_empty() {
            return;
        }

        for section in &self.untold.untold_sections {
            let _ = writeln!(out, "{}:\n- {}", section.heading(), section.texts(UNTOLD_MAX).join("\n- "));
        }

        let mut rows = self.summary_rows();
        rows.insert(0, Self::SUMMARY_HEADS.map(str::to_owned));
        let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0);
        let widths: [usize; 7] = std::array::from_fn(width);
        for row in &rows {
            let cells = Vec::from_iter(row.iter().zip(widths).map(|(cell, width)| format!("{cell:width$}")));
            let _ = writeln!(out, "  {}", cells.join("  ").trim_end());
        }
        if let Some(more) = self.more_names() {
            let _ = writeln!(out, "  {more}");
        }
    }

    /// Formats `at` in the timeline's zone, with its date and to the second.
    #[must_use]
    pub fn time(&self, at: Time) -> String {
        words::time(self.zone, at)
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
        self.write_summary(&mut out);

        out += if self.events.is_empty() { "\nNothing is recorded.\n" } else { "\n" };
        let width = self.events.iter().map(|line| line.word().len()).max().unwrap_or(0);
        for line in &self.events {
            let _ = writeln!(out, "{}  {:width$}  {}", self.time(line.at), line.word(), line.text);
        }
        out
    }
}

impl LeftOut {
    fn text(&self, zone: Tz) -> String {
        let counts = Vec::from_iter(self.counts.iter().map(|(kind, count)| format!("{count} {}", kind.as_str())));
        format!(
            "The events up to {} are left out ({}). Narrow the filter, or choose the end {}.",
            words::time(zone, self.until),
            counts.join(", "),
            format_api_time(self.until)
        )
    }
}

/// Events that always share a line.
type Bundle<'e, 'h> = Vec<&'e Event<'h>>;

/// Puts each of `events` into a bundle of its own, except that the mutes by the same silences share one. A new bundle
/// begins when they mute an alert a second time, so that no line hides a delivery or an end in between.
fn bundled<'e, 'h>(events: &'e [Event<'h>]) -> Vec<Bundle<'e, 'h>> {
    let mut bundles: Vec<Bundle<'e, 'h>> = Vec::with_capacity(events.len());
    let mut open = HashMap::new();
    for event in events {
        if let What::Muted(alert, mute) = event.what
            && let Muted::Silences(ids) = &*mute.by
        {
            let (index, firings, muted) =
                open.entry(ids).or_insert_with(|| (bundles.len(), HashMap::new(), HashSet::new()));
            if *firings.entry(alert).or_insert(mute.firing) != mute.firing || !muted.insert((alert, &mute.receiver)) {
                *index = bundles.len();
                (*firings, *muted) = (HashMap::from([(alert, mute.firing)]), HashSet::from([(alert, &mute.receiver)]));
            }
            if let Some(bundle) = bundles.get_mut(*index) {
                bundle.push(event);
                continue;
            }
        }
        bundles.push(vec![event]);
    }
    bundles
}

/// Folds the newest minutes of `bundles` into about `lines_max` lines, and counts the older events.
fn newest_lines(bundles: &[Bundle<'_, '_>], wording: &Wording<'_>, lines_max: usize) -> (Vec<Line>, Option<LeftOut>) {
    let minute = |bundle: &Bundle<'_, '_>| bundle[0].at.timestamp().div_euclid(60);
    let mut lines = Vec::new();
    let mut left_out = None;

    for of_minute in bundles.chunk_by(|a, b| minute(a) == minute(b)).rev() {
        if lines.len() < lines_max {
            lines.extend(folded(of_minute, wording).iter().rev().filter_map(|same| wording.line(same)));
            continue;
        }

        for bundle in of_minute {
            let end = || Time::from_timestamp(minute(bundle) * 60 + 59, 999_000_000).unwrap_or(bundle[0].at);
            let left_out = left_out.get_or_insert_with(|| LeftOut { until: end(), counts: BTreeMap::new() });
            *left_out.counts.entry(Kind::of(bundle[0])).or_default() += bundle.len();
        }
    }

    lines.reverse();
    (lines, left_out)
}

/// Divides the `bundles` of one minute into lines, in the order of their first events. Folding alike events first
/// leaves a line of its own to the one alert that caused a storm.
fn folded<'e, 'h>(bundles: &[Bundle<'e, 'h>], wording: &Wording<'_>) -> Vec<Bundle<'e, 'h>> {
    let mut kinds: BTreeMap<Kind, BTreeMap<String, Vec<usize>>> = BTreeMap::new();
    for (index, bundle) in bundles.iter().enumerate() {
        kinds.entry(Kind::of(bundle[0])).or_default().entry(wording.likeness(bundle[0])).or_default().push(index);
    }

    let mut lines: Vec<Vec<usize>> = Vec::new();
    for (kind, topics) in kinds {
        let mut of_kind = Vec::new();
        for alike in topics.into_values() {
            if alike.len() > ALIKE_MAX || kind == Kind::Reloaded {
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
    lines.iter().map(|line| line.iter().flat_map(|index| &bundles[*index]).copied().collect()).collect()
}
