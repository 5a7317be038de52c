//! Queries for decisions, and the search in the files of one node. Does no I/O.

use std::{collections::HashMap, sync::Arc};

use super::{
    model::{Decision, Outcome},
    repeats::Repeat,
    wire::{DecisionMessage, Records},
};
use crate::{
    alert::{Fingerprint, Labels, matcher::Matcher},
    base::clock::Time,
    go::re2::{Anchored, RegexError},
};

/// Decisions on a page by default.
pub const LIMIT_DEFAULT: usize = 50;
/// For a page that people or scripts ask for.
pub const LIMIT_MAX: usize = 500;
/// For a page of [`super::Reader::all`]. Its bytes are limited too.
pub const LIMIT_BULK: usize = 50_000;

/// Which decisions to return; by default all, newest first.
#[derive(Clone, Debug, Default)]
pub struct Query {
    /// At least one alert of the decision has to match all of them. If not all alerts are listed, the labels of the
    /// group may match instead, as far as it has them.
    pub matchers: Vec<Matcher>,
    /// In lower case. The same alert has to have each in a name or value of its labels. Peers of the first release
    /// ignore them, so check what is returned with [`Query::matches`].
    pub words: Vec<String>,
    pub fingerprint: Option<Fingerprint>,
    /// The labels of the alert with `fingerprint`. If not all alerts are listed, they tell whether it belongs to the
    /// group.
    pub labels: Option<Labels>,
    pub receiver: Option<Pattern>,
    /// Any outcome if empty.
    pub outcomes: Vec<Outcome>,
    /// The last repetition is not earlier than this.
    pub since: Option<Time>,
    /// The decision is not later than this.
    pub until: Option<Time>,
    /// Decisions on a page. 0 means [`LIMIT_DEFAULT`]; the maximum is [`LIMIT_BULK`].
    pub limit: usize,
    pub cursor: Option<super::merge::Cursor>,
}

/// A regular expression for receivers that keeps its text.
#[derive(Clone, Debug)]
pub struct Pattern {
    text: String,
    test: Anchored,
}

impl Pattern {
    /// # Errors
    /// The text is no regular expression.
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

    /// Whether an alert with these labels matches the matchers and the words.
    #[must_use]
    pub fn matches(&self, labels: &Labels) -> bool {
        self.matchers.iter().all(|matcher| matcher.matches(labels))
            && self.words.iter().all(|word| labels.iter().any(|(name, value)| has(value, word) || has(name, word)))
    }

    /// Whether the decision matches. `records` is the file that contains it.
    #[must_use]
    pub fn wants(&self, message: &DecisionMessage, records: &Records) -> bool {
        message.outcome().is_some_and(|outcome| self.outcomes.is_empty() || self.outcomes.contains(&outcome))
            && self.since.is_none_or(|since| message.last() >= since)
            && self.until.is_none_or(|until| message.at() <= until)
            && self.receiver.as_ref().is_none_or(|receiver| receiver.is_match(&records.group(message).0))
            && self.wants_alerts(message, records)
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

    /// Whether a group of which not all alerts are listed may contain a matching one.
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

/// Whether `text` contains the lower-case `word`, in any case.
fn has(text: &str, word: &str) -> bool {
    if !text.is_ascii() {
        return text.to_lowercase().contains(word);
    }
    word.is_empty() || text.as_bytes().windows(word.len()).any(|part| part.eq_ignore_ascii_case(word.as_bytes()))
}

/// A search through the files of one node, newest first. It yields the matches of the file that is open.
#[derive(Debug, Default)]
pub struct Search {
    pub query: Query,
    /// Only decisions with smaller numbers match.
    pub below: u64,
    repeats: HashMap<u64, Repeat>,
    file: Records,
    /// The rest of the block that is being searched, and its node.
    messages: Vec<DecisionMessage>,
    node: Arc<str>,
}

impl Search {
    /// `open` are the counts that may not be in the files yet.
    pub fn new(query: Query, below: u64, open: Vec<Repeat>) -> Self {
        let repeats = open.into_iter().filter(|repeat| repeat.id < below).map(|repeat| (repeat.id, repeat)).collect();
        Search { query, below, repeats, ..Search::default() }
    }

    /// Goes on with the next older file.
    pub fn open(&mut self, mut file: Records) {
        for repeat in std::mem::take(&mut file.repeats).into_iter().filter(|repeat| repeat.id < self.below) {
            let known = self.repeats.entry(repeat.id).or_insert(repeat);
            if repeat.count > known.count {
                *known = repeat;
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
    type Item = Decision;

    fn next(&mut self) -> Option<Decision> {
        while let Some(mut message) = self.next_message() {
            if let Some(repeat) = self.repeats.remove(&message.id) {
                message.repeat(repeat);
            }

            if message.id < self.below
                && self.query.wants(&message, &self.file)
                && let Some(decision) = self.file.decision(&self.node, &message)
            {
                return Some(decision);
            }
        }

        // Freed before the next file is read.
        self.file = Records::default();
        None
    }
}
