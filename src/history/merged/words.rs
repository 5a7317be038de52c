//! Puts names, times and the causes of mutes into plain text. Users' texts are quoted, so that none can break a line.

use std::{collections::BTreeSet, sync::Arc};

use super::{MergedHistory, Target};
use crate::{
    alert::{Labels, distinct::Distinguisher},
    base::{clock::Time, text::cut, time_zones::Tz},
    go::text::quote,
    history::decision_log::Muted,
};

/// The maximum number of alerts, or of other names, that a line spells out.
pub const NAMED_MAX: usize = 3;
const VALUE_CHARS_MAX: usize = 80;
const ID_CHARS: usize = 8;

/// Words what needs the whole history: the labels that tell an alert from the others, and who made a silence.
pub struct Words<'h> {
    pub history: &'h MergedHistory,
    names: Distinguisher<'h>,
}

impl<'h> Words<'h> {
    pub fn of(history: &'h MergedHistory) -> Self {
        let mut labels = Vec::from_iter(history.alerts.values().map(|timeline| &timeline.labels));
        labels.sort_unstable();
        Words { history, names: Distinguisher::among(&labels) }
    }

    pub fn name(&self, labels: &Labels) -> String {
        let pairs = self.names.labels_with_severity(labels).into_iter();
        pairs.fold(alertname(labels), |text, (name, value)| format!("{text} {}={}", word(name), word(value)))
    }

    /// Says what muted an alert at the time `at`.
    pub fn muted_by(&self, by: &Muted, at: Time) -> String {
        let names = |names: &[Arc<str>]| some_of(names.iter().map(|name| word(name)), ", ");
        let silence = |id: &str| match self.history.silence_at(id, at) {
            Some(version) => format!("{} ({})", short_id(id), signature(&version.author(), &version.comment())),
            None => short_id(id),
        };

        match by {
            Muted::Silences(ids) => format!("silenced by {}", some_of(ids.iter().map(|id| silence(id)), ", ")),
            Muted::Inhibited { labels: Some(labels), .. } => format!("inhibited by {}", self.name(labels)),
            Muted::Inhibited { source, .. } => format!("inhibited by the alert {source}"),
            Muted::MuteIntervals(intervals) => format!("in the time interval {}", names(intervals)),
            Muted::OutsideActiveIntervals(intervals) => format!("outside the time interval {}", names(intervals)),
        }
    }
}

pub fn time(zone: Tz, at: Time) -> String {
    zone.wall_clock(at).format("%Y-%m-%d %H:%M:%S").to_string()
}

pub fn destination(to: &Target) -> String {
    format!("{} ({})", word(&to.receiver), to.integration)
}

/// Joins the first few distinct `texts`, and counts the other ones.
pub fn some_of(texts: impl Iterator<Item = String>, separator: &str) -> String {
    let mut seen = BTreeSet::new();
    let distinct = Vec::from_iter(texts.filter(|text| seen.insert(text.clone())));

    match distinct.split_at_checked(NAMED_MAX) {
        Some((named, more)) if !more.is_empty() => format!("{} and {} more", named.join(separator), more.len()),
        _ => distinct.join(separator),
    }
}

pub fn signature(author: &str, comment: &str) -> String {
    format!("author {}, {}", word(author), quote(comment))
}

pub fn alertname(labels: &Labels) -> String {
    labels.get("alertname").map_or_else(|| "(no name)".to_owned(), word)
}

pub fn short_id(id: &str) -> String {
    word(&id.chars().take(ID_CHARS).collect::<String>())
}

/// Returns `text` as it is if it reads as one word, and otherwise in quotes.
pub fn word(text: &str) -> String {
    let text = cut(text, VALUE_CHARS_MAX);
    let is_plain = !text.is_empty() && text.chars().all(|c| c.is_alphanumeric() || "-_.:/@…".contains(c));
    if is_plain { text } else { quote(&text) }
}
