//! Queries for decisions, and the search in the files of one node. Does no I/O.

use std::{
    collections::{HashMap, hash_map::Entry},
    sync::Arc,
};

use super::{
    model::Outcome,
    record::Record,
    repeats::Repeat,
    wire::{DecisionMessage, Records},
};
use crate::{
    alert::{Fingerprint, Labels, matcher::Matcher},
    base::clock::Time,
    go::re2::{Anchored, RegexError},
};

/// The default number of decisions on a page.
pub const LIMIT_DEFAULT: usize = 50;
/// The maximum number of decisions on a page that a user or a script requests.
pub const LIMIT_MAX: usize = 500;
/// The maximum number of decisions on a page when [`super::Reader::all`] reads a whole period in bulk. Such a page is
/// also limited in bytes.
pub const LIMIT_BULK: usize = 50_000;

/// A filter that selects decisions. The default selects all of them, newest first.
#[derive(Clone, Debug, Default)]
pub struct Query {
    /// Selects decisions in which at least one alert satisfies all of these matchers. The log lists only some alerts of
    /// a large group, so a decision about such a group is also selected unless the group's labels rule out a match.
    pub matchers: Vec<Matcher>,
    /// Lower-case search words. A decision is selected only if one alert has them all in its label names or values, and
    /// also satisfies `matchers`.
    pub words: Vec<String>,
    pub fingerprint: Option<Fingerprint>,
    /// When the query asks for one alert by fingerprint, that alert's labels. The log lists only some alerts of a large
    /// group, and the labels tell whether the alert could be among the unlisted ones.
    pub labels: Option<Labels>,
    pub receiver: Option<Pattern>,
    /// The outcomes to select. An empty list selects all outcomes.
    pub outcomes: Vec<Outcome>,
    /// Selects only decisions that were made or repeated at or after this time.
    pub since: Option<Time>,
    /// Selects only decisions that were first made at or before this time.
    pub until: Option<Time>,
    /// The maximum number of decisions on a page. 0 means [`LIMIT_DEFAULT`], and values are capped at [`LIMIT_BULK`].
    pub limit: usize,
    pub cursor: Option<super::merge::Cursor>,
    /// Also selects all records of silences from `since` on. No other condition applies to them, not even `until`,
    /// because a later record may be the only one of a version that applied earlier.
    pub silences: bool,
    /// Makes [`super::Reader::all`] ask the peers for all their decisions, so that every node reads the same.
    pub is_exhaustive: bool,
    pub records: Selected,
    /// Also selects each message to a fallback from `since` on, whose own labels are not those of the alerts that it
    /// reports.
    pub fallbacks: bool,
    pub beyond: Option<Beyond>,
}

/// The kind of records that a query selects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Selected {
    #[default]
    Decisions,
    /// The firings that may lie in the period, and the breaks, departures and reloads.
    Firings,
    /// The outcomes of the alerts in [`Query::beyond`]. A record that is also about other alerts is selected whole.
    Outcomes,
}

/// Widens the period of a query for some alerts, to all the time from `since` on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Beyond {
    pub since: Time,
    /// Sorted. An empty list stands for all alerts that the query selects.
    pub alerts: Vec<Fingerprint>,
}

impl Beyond {
    const ALERTS_MAX: usize = 4_000;

    /// Takes each alert with the time from which it is wanted. Returns `None` if there is none.
    pub fn of(wanted: impl Iterator<Item = (Fingerprint, Time)>) -> Option<Self> {
        let (mut alerts, times): (Vec<_>, Vec<_>) = wanted.unzip();
        alerts.sort_unstable();
        alerts.dedup();
        if alerts.len() > Self::ALERTS_MAX {
            alerts = Vec::new();
        }
        Some(Beyond { since: times.into_iter().min()?, alerts })
    }

    pub(super) fn has(&self, alert: Fingerprint) -> bool {
        self.alerts.is_empty() || self.alerts.binary_search(&alert).is_ok()
    }
}

/// An anchored regular expression for receiver names, with its source text.
#[derive(Clone, Debug)]
pub struct Pattern {
    text: String,
    test: Anchored,
}

impl Pattern {
    /// Compiles the regular expression `text`.
    ///
    /// # Errors
    /// Fails if `text` is not a valid regular expression.
    pub fn new(text: &str) -> Result<Self, RegexError> {
        Ok(Pattern { text: text.to_owned(), test: Anchored::new(text)? })
    }

    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }

    #[must_use]
    pub fn is_match(&self, receiver: &str) -> bool {
        self.test.is_match(receiver)
    }
}

impl Query {
    #[must_use]
    pub fn page_size(&self) -> usize {
        if self.limit == 0 { LIMIT_DEFAULT } else { self.limit.min(LIMIT_BULK) }
    }

    #[must_use]
    pub fn is_filtered(&self) -> bool {
        !self.matchers.is_empty() || !self.words.is_empty() || self.receiver.is_some()
    }

    /// Whether an alert with `labels` satisfies the query's matchers and words.
    #[must_use]
    pub fn matches(&self, labels: &Labels) -> bool {
        self.matchers.iter().all(|matcher| matcher.matches(labels))
            && self.words.iter().all(|word| labels.iter().any(|(name, value)| has(value, word) || has(name, word)))
    }

    /// Whether the decision `message` matches the query. `records` is the file that contains the decision.
    #[must_use]
    pub fn wants(&self, message: &DecisionMessage, records: &Records) -> bool {
        let is_late_enough = self.since.is_none_or(|since| since <= message.last());
        if message.is_of_silence() {
            return self.silences && is_late_enough;
        }

        let beyond = self.beyond.as_ref().filter(|beyond| beyond.since <= message.last());
        let is_beyond = || beyond.is_some_and(|it| message.has_more() || message.alerts().any(|alert| it.has(alert)));
        match self.records {
            Selected::Decisions => {}
            Selected::Outcomes => return is_beyond(),
            // A reload may change the receivers of a firing, so only the reader can filter by them.
            Selected::Firings if message.is_of_firing() => {
                let is_in_period = is_late_enough && self.until.is_none_or(|until| message.may_fire_by(until));
                return (is_in_period || is_beyond()) && self.wants_alerts(message, records);
            }
            Selected::Firings if message.is_departure() || message.is_reload() => return is_late_enough,
            // A restart before the period decides what the flushes after it prove about a firing.
            Selected::Firings => return is_late_enough || beyond.is_some(),
        }

        let is_in_period = is_late_enough && self.until.is_none_or(|until| message.at() <= until);
        let is_fallback = self.fallbacks && message.has_reports() && (is_late_enough || beyond.is_some());
        message.outcome().is_some_and(|outcome| self.outcomes.is_empty() || self.outcomes.contains(&outcome))
            && (is_in_period || is_fallback || is_beyond())
            && self.receiver.as_ref().is_none_or(|receiver| receiver.is_match(&records.group(message).0))
            && (is_fallback || self.wants_alerts(message, records))
    }

    #[must_use]
    pub fn wants_receiver(&self, receiver: &str) -> bool {
        self.receiver.as_ref().is_none_or(|wanted| wanted.is_match(receiver))
    }

    fn wants_alerts(&self, message: &DecisionMessage, records: &Records) -> bool {
        let any_labels = self.matchers.is_empty() && self.words.is_empty();
        if self.fingerprint.is_none() && any_labels {
            return true;
        }

        let fits = |fingerprint: Fingerprint| {
            self.fingerprint.is_none_or(|wanted| wanted == fingerprint)
                && (any_labels || self.fits_set(fingerprint, records))
        };
        if message.alerts().any(fits) {
            return true;
        }

        message.has_more() && self.may_be_in(&records.group(message).1.labels)
    }

    fn fits_set(&self, fingerprint: Fingerprint, records: &Records) -> bool {
        let Some(set) = records.set(fingerprint) else { return false };
        self.matchers.iter().all(|matcher| matcher.matches_value(set.get(matcher.name())))
            && self.words.iter().all(|word| set.texts().any(|text| has(text, word)))
    }

    /// Whether an aggregation group with the labels `group` could contain an alert that matches the query. It is used
    /// for large groups, of which the log lists only some alerts.
    fn may_be_in(&self, group: &Labels) -> bool {
        let fits = |matcher: &Matcher| group.get(matcher.name()).is_none_or(|value| matcher.matches_value(value));
        let is_there = match (&self.fingerprint, &self.labels) {
            (None, _) => self.words.is_empty(),
            (Some(_), None) => false,
            (Some(_), Some(labels)) => group.iter().all(|(name, value)| labels.get(name).unwrap_or("") == value),
        };

        is_there && self.matchers.iter().all(fits)
    }
}

/// Whether `text` contains `word`, ignoring case. `word` must be in lower case.
fn has(text: &str, word: &str) -> bool {
    if !text.is_ascii() {
        return text.to_lowercase().contains(word);
    }
    word.is_empty() || text.as_bytes().windows(word.len()).any(|part| part.eq_ignore_ascii_case(word.as_bytes()))
}

/// A search through one node's files, newest first. As an iterator, it yields the matching decisions of the file that
/// was last passed to [`Search::open`].
#[derive(Debug, Default)]
pub struct Search {
    pub query: Query,
    /// An upper bound on decision ids: only decisions with a smaller id match.
    pub below: u64,
    repeats: HashMap<u64, Repeat>,
    file: Records,
    /// The decisions of the current block of the file that have not been checked against the query yet.
    messages: Vec<DecisionMessage>,
    node: Arc<str>,
}

impl Search {
    /// Starts a search for decisions that match `query` and have an id less than `below`. The parameter `open` says how
    /// often recent decisions were repeated, since the files may not have these counts yet.
    pub fn new(query: Query, below: u64, open: Vec<Repeat>) -> Self {
        let repeats = open.into_iter().filter(|repeat| repeat.id < below).map(|repeat| (repeat.id, repeat)).collect();
        Search { query, below, repeats, ..Search::default() }
    }

    /// Continues the search with `file`, which must be the next older file.
    pub fn open(&mut self, mut file: Records) {
        for repeat in std::mem::take(&mut file.repeats).into_iter().filter(|repeat| repeat.id < self.below) {
            match self.repeats.entry(repeat.id) {
                Entry::Occupied(known) => known.into_mut().add(repeat),
                Entry::Vacant(vacant) => {
                    vacant.insert(repeat);
                }
            }
        }

        file.batches.retain(|batch| batch.first < self.below);
        self.file = file;
    }

    fn next_message(&mut self) -> Option<DecisionMessage> {
        while self.messages.is_empty() {
            let batch = self.file.batches.pop()?;
            self.messages = batch.messages().unwrap_or_default();
            self.node = batch.node;
        }
        self.messages.pop()
    }
}

impl Iterator for Search {
    type Item = Record;

    fn next(&mut self) -> Option<Record> {
        while let Some(mut message) = self.next_message() {
            if let Some(repeat) = self.repeats.remove(&message.id) {
                message.repeat(repeat);
            }

            if message.id < self.below
                && self.query.wants(&message, &self.file)
                && let Some(record) = self.file.record(&self.node, &message)
            {
                return Some(record);
            }
        }

        // Free this file's memory before the next file is read.
        self.file = Records::default();
        None
    }
}
