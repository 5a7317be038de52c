//! Queries for decisions, and the search in the decoded files of one node. Does no I/O.

use std::collections::HashMap;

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

/// A search through the files of one node, newest first.
#[derive(Debug)]
pub struct Search<'q> {
    query: &'q Query,
    /// Only decisions with smaller numbers match.
    below: u64,
    limit: usize,
    bytes_left: usize,
    repeats: HashMap<u64, Repeat>,
    pub found: Vec<Decision>,
    /// More decisions match than the limits allow.
    pub more: bool,
}

impl<'q> Search<'q> {
    /// `open` are the counts that may not be in the files yet.
    pub fn new(query: &'q Query, below: u64, bytes_max: usize, open: impl Iterator<Item = Repeat>) -> Self {
        let repeats = open.map(|repeat| (repeat.id, repeat)).collect();
        let limit = query.page_size();
        Search { query, below, limit, bytes_left: bytes_max, repeats, found: Vec::new(), more: false }
    }

    /// Searches the next older file.
    pub fn search_file(&mut self, records: &mut Records) {
        for repeat in &records.repeats {
            let known = self.repeats.entry(repeat.id).or_insert(*repeat);
            if repeat.count > known.count {
                *known = *repeat;
            }
        }

        let mut decisions = std::mem::take(&mut records.decisions);
        for (node, message) in decisions.iter_mut().rev().filter(|(_, message)| message.id < self.below) {
            if let Some(repeat) = self.repeats.get(&message.id) {
                message.repeat(*repeat);
            }
            if !self.query.wants(message, records) {
                continue;
            }

            let Some(decision) = records.decision(node, message) else { continue };
            let bytes = weight(&decision);
            let is_full = self.found.len() >= self.limit || (bytes > self.bytes_left && !self.found.is_empty());
            if is_full {
                self.more = true;
                return;
            }

            self.bytes_left = self.bytes_left.saturating_sub(bytes);
            self.found.push(decision);
        }
    }

    #[must_use]
    pub fn is_over(&self) -> bool {
        self.more
    }
}

/// Approximate size of an encoded decision in bytes.
fn weight(decision: &Decision) -> usize {
    let labels = |labels: &Labels| labels.iter().map(|(name, value)| name.len() + value.len() + 2).sum::<usize>();
    let alerts: usize = decision.alerts.iter().map(|alert| 24 + alert.labels.as_ref().map_or(0, labels)).sum();
    200 + decision.group.key.len() + labels(&decision.group.labels) + alerts
}
