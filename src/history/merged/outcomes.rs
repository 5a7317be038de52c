//! The outcome of the firings of a period: who first accepted them, and why nobody was told of the others. Pure.

use std::collections::{BTreeMap, HashMap};

use serde::{Deserialize, Serialize};

use super::{
    AlertTimeline, Firing, Gap, MergedHistory,
    fates::Hindrance,
    words::{Words, alertname, destination, some_of, word},
};
use crate::{
    alert::{Fingerprint, Labels, own::is_undelivered_alarm, severity::Level},
    base::clock::Time,
    history::decision_log::Muted,
    state::silence::Silence,
};

/// The maximum number of entries in each list of an answer.
const LISTED_MAX: usize = 500;

/// The firings of one alert name.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct NameSummary {
    pub alertname: String,
    /// The highest severity among them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub severity: Option<String>,
    pub firings: usize,
    pub first_fired_at: Time,
    /// When a receiver first accepted one of them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub notified_at: Option<Time>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub receiver: Option<String>,
    /// Whether one of them is older than the decisions that were read, so that its message may be missing.
    #[serde(skip)]
    pub lacks_messages: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub acknowledged_by: Option<String>,
}

/// The firings that nobody was told of, the most severe first.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Untold {
    pub untold: Vec<UntoldFiring>,
    pub untold_count: usize,
    /// For how many of them the record may lack the message.
    pub not_known_count: usize,
    /// A sentence for the firings of each name and cause.
    pub untold_lines: Vec<String>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct UntoldFiring {
    pub fingerprint: String,
    pub labels: BTreeMap<String, String>,
    pub starts_at: Time,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ends_at: Option<Time>,
    pub cause: String,
    pub text: String,
    /// The id of the silence that is the cause.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub silence: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub author: Option<String>,
}

#[derive(Clone, Copy)]
enum Cause<'h> {
    Hindered(Time, &'h Hindrance),
    NoIntegration,
    EndedBeforeFlush,
    NotKnown,
}

impl Cause<'_> {
    fn is_not_known(self) -> bool {
        matches!(self, Cause::NotKnown | Cause::Hindered(_, Hindrance::Interrupted))
    }
}

struct Found<'h> {
    alert: Fingerprint,
    timeline: &'h AlertTimeline,
    firing: &'h Firing,
    cause: Cause<'h>,
}

impl Untold {
    /// Finds the firings from `from` on that no receiver has accepted. `time` formats a time in the user's time zone.
    pub fn of(history: &MergedHistory, from: Time, time: impl Fn(Time) -> String) -> Self {
        let mut all = Vec::new();
        for (&alert, timeline) in history.alerts_for_people() {
            for (index, firing) in history.firings_from(timeline, from) {
                all.extend(cause(history, timeline, index).map(|cause| Found { alert, timeline, firing, cause }));
            }
        }
        if all.is_empty() {
            return Untold::default();
        }
        all.sort_by_cached_key(|it| (level(&it.timeline.labels), it.firing.start, &it.timeline.labels));

        let words = Words::of(history);
        let mut groups: Vec<(String, Vec<&Found<'_>>)> = Vec::new();
        let mut known = HashMap::new();
        for found in &all {
            let (labels, text) = (&found.timeline.labels, found.text(&words));
            let index = *known.entry((labels.get("alertname"), level(labels), text.clone())).or_insert(groups.len());
            if index == groups.len() {
                groups.push((text, Vec::new()));
            }
            groups[index].1.push(found);
        }

        let line = |(text, same): &(String, Vec<&Found<'_>>)| {
            let (labels, start) = (&same[0].timeline.labels, time(same[0].firing.start));
            let severity = labels.get("severity").map(|value| format!(" ({})", word(value))).unwrap_or_default();
            let is_one_alert = same.iter().all(|it| it.alert == same[0].alert);
            let name = if is_one_alert { words.name(labels) } else { alertname(labels) };
            match same.len() {
                1 => format!("{name}{severity}, at {start}: {text}"),
                count => format!("{count}× {name}{severity}, first at {start}: {text}"),
            }
        };
        Untold {
            untold: all.iter().take(LISTED_MAX).map(|found| found.listed(&words)).collect(),
            untold_count: all.len(),
            not_known_count: all.iter().filter(|found| found.cause.is_not_known()).count(),
            untold_lines: groups.iter().take(LISTED_MAX).map(line).collect(),
        }
    }

    #[must_use]
    pub fn title(&self) -> String {
        let firings = |count: usize| format!("{count} firing{}", if count == 1 { "" } else { "s" });
        match (self.untold_count.saturating_sub(self.not_known_count), self.not_known_count) {
            (sure, 0) => format!("Nobody was told of {}", firings(sure)),
            (0, open) => format!("Whether anybody was told of {} is not known", firings(open)),
            (sure, open) => format!("Nobody was told of {}, and of {open} more it is not known", firings(sure)),
        }
    }

    /// Returns the first `most` lines, and one that says if there are more.
    #[must_use]
    pub fn lines(&self, most: usize) -> Vec<String> {
        let mut lines = Vec::from_iter(self.untold_lines.iter().take(most).cloned());
        let at_least = if self.untold_lines.len() == LISTED_MAX { "at least " } else { "" };
        if self.untold_lines.len() > most {
            lines.push(format!("and {at_least}{} more; a filter shows them", self.untold_lines.len() - most));
        }
        lines
    }
}

/// Returns why nobody was told of the firing with this `index`. Returns `None` if somebody was, or if it only waits for
/// its first flush, or if it is a fallback's alarm whose `group_wait` has absorbed a short failure.
fn cause<'h>(history: &MergedHistory, timeline: &'h AlertTimeline, index: usize) -> Option<Cause<'h>> {
    let (firing, fate) = (timeline.firings.get(index)?, timeline.fates.get(index)?);
    let hindered = fate.hindrance.as_ref().map(|(at, hindrance)| Cause::Hindered(*at, hindrance));
    let not_known = (!firing.is_running).then_some(Cause::NotKnown);
    let read_from = history.read_from_for(firing);

    if fate.told().is_some() {
        return None;
    }
    if firing.reaches_nobody && !matches!(hindered, Some(Cause::Hindered(_, Hindrance::Failed(_) | Hindrance::Cut(_))))
    {
        return Some(Cause::NoIntegration);
    }
    if firing.learned < read_from {
        // A gap says so if the firing is only inferred, or was over when the record began.
        return not_known.filter(|_| !fate.was_open && firing.is_recorded && firing.until(read_from) >= read_from);
    }

    let is_in = |group: &Labels| group.iter().all(|(name, value)| timeline.labels.get(name) == Some(value));
    let cause = match hindered {
        Some(Cause::Hindered(_, Hindrance::Failed(_) | Hindrance::Cut(_))) => hindered,
        // The receiver still has an earlier firing.
        _ if fate.was_open => cut_before(timeline, index),
        Some(Cause::Hindered(_, Hindrance::Interrupted)) => not_known,
        Some(Cause::Hindered(_, Hindrance::BackOff(_))) if firing.is_running => None,
        Some(_) => hindered,
        None if is_undelivered_alarm(&timeline.labels) => None,
        None if firing.end.is_some() && history.has_all_of(firing) && !history.large_groups.iter().any(is_in) => {
            Some(Cause::EndedBeforeFlush)
        }
        None => not_known,
    }?;

    // The decisions after the period are read only for the recorded firings.
    let may_be_sent_later = match cause {
        Cause::Hindered(_, Hindrance::Failed(_) | Hindrance::BackOff(_)) => true,
        Cause::Hindered(..) => firing.end.is_none(),
        _ => false,
    };
    Some(if may_be_sent_later && history.is_past && !firing.is_recorded { Cause::NotKnown } else { cause })
}

/// Returns the cut of the firing before, which only the sending node knows of. The others take that firing for sent.
fn cut_before(timeline: &AlertTimeline, index: usize) -> Option<Cause<'_>> {
    let before = timeline.fates.get(index.checked_sub(1)?).filter(|fate| fate.told().is_none())?;
    let (at, cut) = before.hindrance.as_ref().filter(|(_, it)| matches!(it, Hindrance::Cut(_)))?;
    Some(Cause::Hindered(*at, cut))
}

impl Found<'_> {
    fn text(&self, words: &Words<'_>) -> String {
        match self.cause {
            Cause::Hindered(at, Hindrance::Muted(by)) => words.muted_by(by, at.max(words.history.from)),
            Cause::Hindered(_, Hindrance::Failed(to)) => format!("the delivery to {} failed", destination(to)),
            Cause::Hindered(_, Hindrance::BackOff(to)) => {
                format!("it waited for the back-off or rate limit of {}", destination(to))
            }
            Cause::Hindered(_, Hindrance::Cut(to)) => {
                format!("max_alerts or a size limit cut it from the message to {}", destination(to))
            }
            Cause::NoIntegration => {
                let mut receivers = Vec::from_iter(self.timeline.receivers.iter().map(|(receiver, _)| word(receiver)));
                receivers.sort_unstable();
                format!("its route ends at {}, which has no integration", some_of(receivers.into_iter(), ", "))
            }
            Cause::EndedBeforeFlush => "it ended before a flush sent it".to_owned(),
            Cause::NotKnown | Cause::Hindered(_, Hindrance::Interrupted) => {
                "not known, because the record is incomplete and may lack its message".to_owned()
            }
        }
    }

    fn listed(&self, words: &Words<'_>) -> UntoldFiring {
        let mut silence = None;
        let cause = match self.cause {
            Cause::Hindered(at, Hindrance::Muted(by)) => match &**by {
                Muted::Silences(ids) => {
                    silence = ids.first().map(|id| (id, words.history.silence_at(id, at.max(words.history.from))));
                    "silence"
                }
                Muted::Inhibited { .. } => "inhibition",
                Muted::MuteIntervals(_) | Muted::OutsideActiveIntervals(_) => "time interval",
            },
            Cause::Hindered(_, Hindrance::Failed(_) | Hindrance::BackOff(_)) => "failing receiver",
            Cause::Hindered(_, Hindrance::Cut(_)) => "max_alerts",
            Cause::NoIntegration => "no integration",
            Cause::EndedBeforeFlush => "ended before flush",
            Cause::NotKnown | Cause::Hindered(_, Hindrance::Interrupted) => "not known",
        };

        UntoldFiring {
            fingerprint: self.alert.to_string(),
            labels: self.timeline.labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
            starts_at: self.firing.start,
            ends_at: self.firing.end,
            cause: cause.to_owned(),
            text: self.text(words),
            silence: silence.map(|(id, _)| id.to_string()),
            author: silence.and_then(|(_, version)| Some(version?.author())),
        }
    }
}

/// Returns a summary for each alert name that fired from `from` on, the most severe first, and the number of all names.
pub fn by_name(history: &MergedHistory, from: Time) -> (Vec<NameSummary>, usize) {
    let mut names: BTreeMap<&str, Vec<&AlertTimeline>> = BTreeMap::new();
    for (_, timeline) in history.alerts_for_people() {
        if history.firings_from(timeline, from).next().is_some() {
            names.entry(timeline.labels.get("alertname").unwrap_or_default()).or_default().push(timeline);
        }
    }

    let mut ranked = Vec::from_iter(names);
    ranked.sort_by_cached_key(|(_, alerts)| {
        let starts = alerts.iter().flat_map(|timeline| history.firings_from(timeline, from)).map(|(_, it)| it.start);
        (alerts.iter().map(|timeline| level(&timeline.labels)).min(), starts.min())
    });

    let silences = history.silences.latest().map(|version| &*version.silence);
    let mut acknowledgements = Vec::from_iter(silences.filter(|silence| silence.acknowledgement().is_some()));
    acknowledgements.sort_by_key(|silence| silence.starts_at);

    let summaries =
        ranked.iter().take(LISTED_MAX).map(|(name, all)| summary(history, from, name, all, &acknowledgements));
    (summaries.collect(), ranked.len())
}

fn summary(
    history: &MergedHistory,
    from: Time,
    name: &str,
    alerts: &[&AlertTimeline],
    acknowledgements: &[&Silence],
) -> NameSummary {
    let firings =
        || alerts.iter().flat_map(|&it| history.firings_from(it, from).map(move |(index, firing)| (it, index, firing)));
    let told = firings().filter_map(|(timeline, index, _)| timeline.fates.get(index)?.told());
    let told = told.min_by_key(|(at, to)| (*at, &to.receiver));

    // The test of the name spares most acknowledgements the comparison with each firing.
    let may_match = |silence: &&&Silence| {
        silence.matchers().unwrap_or_default().iter().all(|it| it.name() != "alertname" || it.matches_value(name))
    };
    let covers = |silence: &&&Silence| {
        firings().any(|(it, _, firing)| firing.meets(silence, Time::MAX_UTC) && silence.matches_once(&it.labels))
    };
    let acknowledgement = acknowledgements.iter().filter(may_match).find(covers);
    let author = |silence: &&Silence| Some(history.silence_at(silence.id.as_str(), silence.starts_at)?.author());

    let severities = alerts.iter().filter_map(|timeline| timeline.labels.get("severity"));
    NameSummary {
        alertname: name.to_owned(),
        severity: severities.min_by_key(|value| (Level::of(value), *value)).map(str::to_owned),
        firings: firings().count(),
        first_fired_at: firings().map(|(.., firing)| firing.start).min().unwrap_or(from),
        notified_at: told.map(|(at, _)| *at),
        receiver: told.map(|(_, to)| to.receiver.to_string()),
        lacks_messages: firings().any(|(.., it)| !it.reaches_nobody && it.learned < history.read_from_for(it)),
        acknowledged_by: acknowledgement.and_then(author),
    }
}

fn level(labels: &Labels) -> Level {
    Level::of(labels.get("severity").unwrap_or_default())
}

impl MergedHistory {
    /// Returns from when on the decisions about `firing` were read. Without its record, that is the period's start.
    fn read_from_for(&self, firing: &Firing) -> Time {
        if firing.is_recorded { self.read_from } else { self.from }
    }

    fn alerts_for_people(&self) -> impl Iterator<Item = (&Fingerprint, &AlertTimeline)> {
        self.alerts.iter().filter(|(_, timeline)| !(self.is_without_heartbeats && timeline.is_heartbeat()))
    }

    /// Returns the firings in `timeline` that overlap the period from `from` on, each with its index.
    fn firings_from<'h>(
        &'h self,
        timeline: &'h AlertTimeline,
        from: Time,
    ) -> impl Iterator<Item = (usize, &'h Firing)> {
        let from = if self.gaps.contains(&Gap::TooLarge) { from.max(self.from) } else { from };
        timeline
            .firings
            .iter()
            .enumerate()
            .filter(move |(_, it)| it.start <= self.until && from <= it.until(self.until))
    }
}
