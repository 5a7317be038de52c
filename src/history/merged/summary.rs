//! Sums up the firings of each alert name in a period.

use std::collections::BTreeMap;

use serde::Serialize;

use super::{AlertTimeline, Firing, MergedHistory, words::level};
use crate::{
    alert::{Fingerprint, FingerprintMap, severity::Level},
    base::clock::Time,
    history::decision_log::Standing,
    state::silence::Silence,
};

/// The maximum number of names in an answer.
const NAMES_MAX: usize = 500;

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
    /// Whether one of them may have been accepted at an unknown time.
    #[serde(skip)]
    pub lacks_messages: bool,
    /// Whether a receiver had one of them from a message about an earlier firing.
    #[serde(skip)]
    pub was_open: bool,
    /// When the last of them ended. `None` if one still fires, or if an end is not known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_ended_at: Option<Time>,
    pub still_firing: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub acknowledged_by: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub acknowledged_at: Option<Time>,
}

type Named<'h> = (Fingerprint, &'h AlertTimeline, &'h Firing);

/// Returns a summary for each alert name that fired from `from` on, the most severe first, and the number of all names.
pub fn by_name(history: &MergedHistory, from: Time) -> (Vec<NameSummary>, usize) {
    let mut names: BTreeMap<&str, Vec<Named<'_>>> = BTreeMap::new();
    for (&alert, timeline) in history.alerts_for_people() {
        for firing in history.firings_from(timeline, from) {
            let name = timeline.labels.get("alertname").unwrap_or_default();
            names.entry(name).or_default().push((alert, timeline, firing));
        }
    }

    let mut ranked = Vec::from_iter(names);
    ranked.sort_by_cached_key(|(_, all)| {
        (all.iter().map(|(_, timeline, _)| level(&timeline.labels)).min(), all.iter().map(|(.., it)| it.start).min())
    });

    let acknowledgements = history.acknowledgements(history.silences.latest().map(|version| &*version.silence));
    let summaries = ranked.iter().take(NAMES_MAX).map(|(name, all)| summary(history, name, all, &acknowledgements));
    (summaries.collect(), ranked.len())
}

fn summary(
    history: &MergedHistory,
    name: &str,
    firings: &[Named<'_>],
    acknowledgements: &FingerprintMap<Vec<&Silence>>,
) -> NameSummary {
    let outcomes = || firings.iter().flat_map(|(_, timeline, firing)| history.outcomes_of(timeline, firing));
    let first = outcomes().filter_map(|it| Some((it.message()?.at, &it.record.receiver))).min();
    let lacks_messages = firings.iter().any(|(_, timeline, firing)| {
        first.is_none_or(|(at, _)| firing.start <= at) && may_lack_first_message(history, timeline, firing)
    });
    let first = first.filter(|_| !lacks_messages);

    let covering = firings.iter().filter_map(|(alert, _, firing)| {
        acknowledgements.get(alert)?.iter().find(|silence| firing.meets(silence, Time::MAX_UTC))
    });
    let acknowledgement = covering.min_by_key(|silence| (silence.starts_at, &silence.id));
    let author = |silence: &&Silence| Some(history.silence_at(silence.id.as_str(), silence.starts_at)?.author());

    let severities = firings.iter().filter_map(|(_, timeline, _)| timeline.labels.get("severity"));
    let ends: Option<Vec<Time>> = firings.iter().map(|(.., firing)| firing.end).collect();
    NameSummary {
        alertname: name.to_owned(),
        severity: severities.min_by_key(|value| (Level::of(value), *value)).map(str::to_owned),
        firings: firings.len(),
        first_fired_at: firings.iter().map(|(.., firing)| firing.start).min().unwrap_or_default(),
        notified_at: first.map(|(at, _)| at),
        receiver: first.map(|(_, receiver)| receiver.to_string()),
        lacks_messages,
        was_open: outcomes().any(|it| *it.standing() == Standing::Open),
        last_ended_at: ends.and_then(|ends| ends.into_iter().max()),
        still_firing: firings.iter().filter(|(.., firing)| firing.is_running).count(),
        acknowledged_by: acknowledgement.and_then(author),
        acknowledged_at: acknowledgement.map(|silence| silence.starts_at),
    }
}

fn may_lack_first_message(history: &MergedHistory, timeline: &AlertTimeline, firing: &Firing) -> bool {
    let mut outcomes = history.outcomes_of(timeline, firing);
    if outcomes.clone().any(|it| it.is_undated()) {
        return true;
    }
    if !history.has_start_of(firing) {
        return outcomes.all(|it| it.message().is_none());
    }

    let awaits_outcome = firing.is_running || history.is_under_way(timeline, firing);
    outcomes.next().is_none() && !awaits_outcome && !history.was_posted_as_over(firing)
}
