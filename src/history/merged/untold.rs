//! Lists what receivers did not get in a period: first the losses, and then what was held back. It only words outcomes.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
};

use serde::{Deserialize, Serialize};

use super::{
    AlertTimeline, Fallback, Firing, JoinedOutcome, MergedHistory,
    words::{Words, error, level, some_of, word},
};
use crate::{
    alert::{Fingerprint, FingerprintMap, own::is_undelivered_alarm},
    base::clock::Time,
    go::text::format_prometheus_duration,
    history::decision_log::{Muted, Slot, Standing},
};

/// The maximum number of entries, and of lines in a section.
const LISTED_MAX: usize = 500;
/// The maximum number of firings that a line names when it is opened.
const OPENED_MAX: usize = 50;

/// The firings that a receiver did not get. Each [`Rank`] has the most severe first.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Untold {
    pub untold: Vec<UntoldFiring>,
    pub untold_count: usize,
    /// For how many of them no outcome is recorded.
    pub not_known_count: usize,
    /// The lines of all sections.
    pub untold_lines: Vec<String>,
    pub untold_sections: Vec<Section>,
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
    #[serde(skip_serializing_if = "Option::is_none")]
    pub receiver: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub integration: Option<String>,
    /// The id of the silence that is the cause.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub silence: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub author: Option<String>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Section {
    pub title: String,
    pub is_loss: bool,
    /// The number of entries, which the lines' counts add up to unless there are too many lines.
    pub count: usize,
    pub lines: Vec<UntoldLine>,
}

/// The entries with one cause: one failing integration, silence, inhibition rule or time interval.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct UntoldLine {
    pub text: String,
    pub count: usize,
    /// The first of the firings, each as its alert, the alert's name and its start.
    #[serde(skip)]
    pub firings: Vec<(Fingerprint, String, Time)>,
    /// The receiver, if all entries have the same.
    #[serde(skip)]
    pub receiver: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Loss,
    /// The route or a timer kept it back, which somebody may not have intended.
    Route,
    Mute,
    NotKnown,
}

/// What entries share a line.
#[derive(PartialEq, Eq, Hash)]
enum Topic<'h> {
    Loss { receiver: &'h str, integration: Option<&'h Slot>, is_cut: bool },
    NoIntegration(&'h str),
    Timer(&'static str),
    PostedAsOver,
    Silence(Option<&'h str>),
    Rule(u32),
    Intervals(&'h [Arc<str>]),
    NotKnown,
}

struct Entry<'h> {
    alert: Fingerprint,
    timeline: &'h AlertTimeline,
    firing: &'h Firing,
    outcome: Option<&'h JoinedOutcome>,
    is_posted_as_over: bool,
}

struct Wording<'w, 'h> {
    words: &'w Words<'h>,
    /// The messages to a fallback, by the alerts that they report.
    fallbacks: FingerprintMap<Vec<&'h Fallback>>,
    time: &'w dyn Fn(Time) -> String,
}

impl Untold {
    /// Lists the firings from `from` on that a receiver did not get. `time` formats a time in the user's time zone.
    pub fn of(history: &MergedHistory, from: Time, time: impl Fn(Time) -> String) -> Self {
        let mut all = Vec::new();
        for (&alert, timeline) in history.alerts_for_people() {
            for firing in history.firings_from(timeline, from) {
                add_entries(&mut all, history, alert, timeline, firing);
            }
        }
        if all.is_empty() {
            return Untold::default();
        }
        all.sort_by_cached_key(|it| (it.rank(), level(&it.timeline.labels), it.firing.start, &it.timeline.labels));

        let words = Words::of(history);
        let wording = Wording::new(&words, &time);
        let is_same = |a: &Entry<'_>, b: &Entry<'_>| a.rank().title() == b.rank().title();
        let sections = Vec::from_iter(all.chunk_by(is_same).map(|entries| wording.section(entries)));
        let lines = sections.iter().flat_map(|section| &section.lines);
        Untold {
            untold: all.iter().take(LISTED_MAX).map(|entry| wording.listed(entry)).collect(),
            untold_count: all.len(),
            not_known_count: all.iter().filter(|entry| entry.rank() == Rank::NotKnown).count(),
            untold_lines: lines.map(|line| line.text.clone()).collect(),
            untold_sections: sections,
        }
    }
}

impl Section {
    #[must_use]
    pub fn heading(&self) -> String {
        format!("{} ({})", self.title, self.count)
    }

    /// Returns the sentence about what the first `shown` lines leave out, if anything.
    #[must_use]
    pub fn rest(&self, shown: usize) -> Option<String> {
        let listed: usize = self.lines.iter().take(shown).map(|line| line.count).sum();
        (listed < self.count)
            .then(|| format!("and {} more with other causes; a filter shows them", self.count - listed))
    }

    /// Returns the texts of the first `most` lines, and one for the rest.
    #[must_use]
    pub fn texts(&self, most: usize) -> Vec<String> {
        self.lines.iter().take(most).map(|line| line.text.clone()).chain(self.rest(most)).collect()
    }
}

impl Rank {
    fn title(self) -> &'static str {
        match self {
            Rank::Loss => "Not delivered",
            Rank::Route | Rank::Mute => "Held back",
            Rank::NotKnown => "Outcome not recorded",
        }
    }
}

/// Adds each loss of `firing`. Without one, and unless an integration has it, adds what held it back.
fn add_entries<'h>(
    all: &mut Vec<Entry<'h>>,
    history: &MergedHistory,
    alert: Fingerprint,
    timeline: &'h AlertTimeline,
    firing: &'h Firing,
) {
    let outcomes = history.outcomes_of(timeline, firing);
    let entry = |outcome| Entry { alert, timeline, firing, outcome, is_posted_as_over: false };
    if outcomes.clone().any(|it| it.standing().is_loss() || it.standing().has_it()) {
        return all.extend(outcomes.filter(|it| it.standing().is_loss()).map(Some).map(entry));
    }

    let outcome = outcomes.max_by_key(|it| it.record.weight());
    let is_unflushed = outcome.is_some_and(|it| matches!(it.standing(), Standing::Unflushed(_)));
    let is_pending = outcome.is_none() && (firing.is_running || history.is_under_way(timeline, firing));
    // A fallback's `group_wait` is meant to absorb short failures.
    if is_pending || (is_unflushed && is_undelivered_alarm(&timeline.labels)) {
        return;
    }

    let is_posted_as_over = (is_unflushed || outcome.is_none()) && history.was_posted_as_over(firing);
    all.push(Entry { is_posted_as_over, ..entry(outcome) });
}

impl<'h> Entry<'h> {
    fn standing(&self) -> Option<&'h Standing> {
        self.outcome.map(JoinedOutcome::standing)
    }

    fn receiver(&self) -> Option<&'h str> {
        self.outcome.map(|it| &*it.record.receiver)
    }

    fn muted(&self) -> Option<&'h Muted> {
        if let Some(Standing::Muted(by)) = self.standing() { Some(by) } else { None }
    }

    fn topic(&self) -> Topic<'h> {
        let Some(outcome) = self.outcome.filter(|_| !self.is_posted_as_over) else {
            return if self.is_posted_as_over { Topic::PostedAsOver } else { Topic::NotKnown };
        };

        let receiver = &*outcome.record.receiver;
        match outcome.standing() {
            Standing::Muted(by) => match &**by {
                Muted::Silences(ids) => Topic::Silence(ids.first().map(|id| &**id)),
                Muted::Inhibited { rule, .. } => Topic::Rule(*rule),
                Muted::MuteIntervals(names) | Muted::OutsideActiveIntervals(names) => Topic::Intervals(names),
            },
            Standing::NoIntegration => Topic::NoIntegration(receiver),
            Standing::Unflushed(timer) => Topic::Timer(timer.setting().0),
            standing => {
                let integration = outcome.record.integration.as_ref();
                Topic::Loss { receiver, integration, is_cut: *standing == Standing::Cut }
            }
        }
    }

    fn rank(&self) -> Rank {
        match self.topic() {
            Topic::Loss { .. } => Rank::Loss,
            Topic::NoIntegration(_) | Topic::Timer(_) | Topic::PostedAsOver => Rank::Route,
            Topic::Silence(_) | Topic::Rule(_) | Topic::Intervals(_) => Rank::Mute,
            Topic::NotKnown => Rank::NotKnown,
        }
    }

    fn cause(&self) -> &'static str {
        match self.topic() {
            Topic::Loss { is_cut: false, .. } => "failing receiver",
            Topic::Loss { is_cut: true, .. } => "max_alerts",
            Topic::NoIntegration(_) => "no integration",
            Topic::Timer(_) | Topic::PostedAsOver => "ended before flush",
            Topic::Silence(_) => "silence",
            Topic::Rule(_) => "inhibition",
            Topic::Intervals(_) => "time interval",
            Topic::NotKnown => "not known",
        }
    }
}

impl<'w, 'h> Wording<'w, 'h> {
    fn new(words: &'w Words<'h>, time: &'w dyn Fn(Time) -> String) -> Self {
        let mut fallbacks = FingerprintMap::<Vec<_>>::default();
        for fallback in &words.history.fallbacks {
            fallback.alerts.iter().for_each(|alert| fallbacks.entry(*alert).or_default().push(fallback));
        }
        Wording { words, fallbacks, time }
    }

    fn section(&self, entries: &[Entry<'h>]) -> Section {
        let mut lines: Vec<Vec<&Entry<'h>>> = Vec::new();
        let mut known = HashMap::new();
        for entry in entries {
            let index = *known.entry(entry.topic()).or_insert(lines.len());
            if index == lines.len() {
                lines.push(Vec::new());
            }
            lines[index].push(entry);
        }

        let rank = entries[0].rank();
        Section {
            title: rank.title().to_owned(),
            is_loss: rank == Rank::Loss,
            count: entries.len(),
            lines: lines.iter().take(LISTED_MAX).map(|same| self.line(same)).collect(),
        }
    }

    /// Words `same`, which are entries of one topic.
    fn line(&self, same: &[&Entry<'h>]) -> UntoldLine {
        let began = same.iter().map(|it| it.outcome.and_then(|it| it.lost_from).unwrap_or(it.firing.start)).min();
        let from = (self.time)(began.unwrap_or_default());
        let ended = same.iter().map(|it| it.firing.until(Time::MAX_UTC)).max().max(began).unwrap_or_default();
        let period = match (ended != Time::MAX_UTC).then(|| (self.time)(ended)) {
            None => format!("since {from}"),
            Some(until) if until == from => format!("at {from}"),
            Some(until) => {
                // Both times begin with their day.
                let day = from.rsplit_once(' ').map_or("", |(day, _)| day);
                format!("from {from} to {}", until.strip_prefix(day).unwrap_or(&until).trim_start())
            }
        };

        let labels = Vec::from_iter(same.iter().map(|it| &it.timeline.labels));
        let opened = |it: &&Entry<'h>| (it.alert, self.words.name(&it.timeline.labels), it.firing.start);
        let receiver = same[0].receiver().filter(|first| same.iter().all(|it| it.receiver() == Some(first)));
        UntoldLine {
            text: format!("{}; {period}: {}", self.reason(same), self.words.counted(&labels, "firings")),
            count: same.len(),
            firings: same.iter().take(OPENED_MAX).map(opened).collect(),
            receiver: receiver.map(str::to_owned),
        }
    }

    fn reason(&self, same: &[&Entry<'h>]) -> String {
        let first = same[0];
        let receivers = || {
            let mut all = Vec::from_iter(same.iter().filter_map(|it| it.receiver()));
            all.sort_unstable();
            all.dedup();
            some_of(all.into_iter().map(word), ", ")
        };

        match first.topic() {
            Topic::Loss { receiver, integration, is_cut } => {
                let to = integration.map_or_else(|| word(receiver), |slot| self.words.destination(receiver, slot));
                let heaviest = same.iter().filter_map(|it| it.outcome).max_by_key(|it| it.record.weight());
                let what = match heaviest.map(JoinedOutcome::standing) {
                    _ if is_cut => format!("cut from the message to {to} by max_alerts or a size limit"),
                    Some(Standing::Failed(text)) => format!("the delivery to {to} failed with {}", error(text)),
                    _ => format!("a message to {to} was due, and did not get through"),
                };
                what + &self.fallback_remark(same)
            }
            Topic::NoIntegration(receiver) => format!("routed to {}, which has no integration", word(receiver)),
            Topic::Timer(key) => {
                let length = |it: &&Entry<'h>| match it.standing() {
                    Some(Standing::Unflushed(timer)) => Some(timer.setting().1),
                    _ => None,
                };
                let lengths = BTreeSet::from_iter(same.iter().filter_map(length));
                let lengths = some_of(lengths.into_iter().map(format_prometheus_duration), ", ");
                format!("ended within {key} ({lengths}), before a message to {}", receivers())
            }
            Topic::PostedAsOver => "already over when first posted".to_owned(),
            Topic::Rule(rule) => {
                let sources = same.iter().filter_map(|it| it.muted()).filter_map(|by| match by {
                    Muted::Inhibited { source, labels, .. } => Some((*source, labels.as_ref())),
                    _ => None,
                });
                let sources =
                    BTreeMap::from_iter(sources).into_iter().map(|(id, labels)| self.words.source(id, labels));
                format!("inhibited by {} (rule {}), for {}", some_of(sources, ", "), u64::from(rule) + 1, receivers())
            }
            Topic::Silence(id) => {
                let silence = self.words.silence(id.unwrap_or_default(), self.muted_at(first));
                format!("silenced by {silence}, for {}", receivers())
            }
            Topic::Intervals(_) => {
                let by = first.muted().map(|by| self.words.muted_by(by, self.muted_at(first)));
                format!("{}, for {}", by.unwrap_or_default(), receivers())
            }
            Topic::NotKnown => "no outcome is recorded".to_owned(),
        }
    }

    fn muted_at(&self, entry: &Entry<'_>) -> Time {
        entry.outcome.map_or(entry.firing.start, |it| it.record.at).max(self.words.history.from)
    }

    fn fallback_remark(&self, same: &[&Entry<'h>]) -> String {
        let told = |entry: &&Entry<'h>| {
            let is_of_firing = |it: &&&Fallback| entry.timeline.firing_at(it.at) == Some(entry.firing);
            self.fallbacks.get(&entry.alert)?.iter().find(is_of_firing).map(|it| &*it.target.receiver)
        };

        let told = Vec::from_iter(same.iter().filter_map(told));
        match told.first() {
            None => String::new(),
            Some(to) if told.len() == same.len() => format!("; the fallback {} was told", word(to)),
            Some(to) => format!("; the fallback {} was told of at least {}", word(to), told.len()),
        }
    }

    fn listed(&self, entry: &Entry<'h>) -> UntoldFiring {
        let silence = if let Topic::Silence(id) = entry.topic() { id } else { None };
        let version = silence.and_then(|id| self.words.history.silence_at(id, self.muted_at(entry)));

        UntoldFiring {
            fingerprint: entry.alert.to_string(),
            labels: entry.timeline.labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
            starts_at: entry.firing.start,
            ends_at: entry.firing.end,
            cause: entry.cause().to_owned(),
            text: self.reason(&[entry]),
            receiver: entry.receiver().map(str::to_owned),
            integration: entry
                .outcome
                .filter(|it| it.standing().is_loss())
                .and_then(|it| it.record.integration.as_ref().map(ToString::to_string)),
            silence: silence.map(str::to_owned),
            author: version.map(|version| version.author()),
        }
    }
}
