//! The text of a row, taken from the alert's annotations. It depends on that alert alone, so it is stable while other
//! alerts come and go.

use std::ops::Range;

use crate::{
    alert::Labels,
    web::ui::{
        html::{Html, Prose, cut, push_html},
        shared::{
            annotation_text::{SUMMARY_MAX, split_annotations, summary},
            naming::is_subject,
        },
    },
};

/// A label that names the affected object, such as a pod, is left out of a row if its value already occurs within this
/// many bytes at the start of the row's text. A later occurrence is too hard to spot.
const IN_SIGHT: usize = 100;
/// The maximum number of characters of a text that has highlighted values. The style sheet never truncates such a text,
/// so it has to be short.
const UNCUT_MAX: usize = 200;
/// The minimum length in bytes of a value that is searched in a text. A shorter value may occur by chance.
const VALUE_MIN: usize = 4;

/// The text of a row: the alert's summary. If that is short and does not name the affected object, the description
/// follows it.
#[derive(Default)]
pub struct RowText {
    text: String,
    /// The sorted byte ranges of the text that are highlighted, because they name the affected object, such as a pod.
    subjects: Vec<Range<usize>>,
}

impl RowText {
    pub fn of(labels: &Labels, annotations: &Labels) -> Self {
        let summary = RowText::new(labels, &summary(annotations));
        if summary.names_subject() || summary.text.chars().count() > UNCUT_MAX {
            return summary;
        }

        match description(annotations).map(|text| RowText::new(labels, text)) {
            Some(description) if description.text.starts_with(&summary.text) => description,
            Some(description) if !summary.text.contains(&description.text) => summary.followed_by(description),
            _ => summary,
        }
    }

    fn followed_by(mut self, next: RowText) -> Self {
        self.text += if self.text.ends_with(['.', '!', '?', ':']) { " " } else { " – " };

        let offset = self.text.len();
        self.subjects.extend(next.subjects.iter().map(|range| range.start + offset..range.end + offset));
        self.text += &next.text;
        self
    }

    fn new(labels: &Labels, text: &str) -> Self {
        let text = cut(text, SUMMARY_MAX);
        let values = labels.iter().filter(|pair| is_subject(labels, *pair));
        let mut subjects: Vec<_> = values.filter_map(|(_, value)| find_word(&text, value)).collect();

        subjects.retain(|range| range.end <= IN_SIGHT);
        subjects.sort_by_key(|range| (range.start, std::cmp::Reverse(range.end)));
        subjects.dedup_by(|next, kept| next.start < kept.end);

        let text = if subjects.is_empty() { text } else { cut(&text, UNCUT_MAX) };
        RowText { text, subjects }
    }

    pub fn is_empty(&self) -> bool {
        self.text.is_empty()
    }

    pub fn names_subject(&self) -> bool {
        !self.subjects.is_empty()
    }

    /// Returns the label values that are highlighted in the text. The labels beside the text need not repeat them.
    pub fn stressed(&self) -> impl Iterator<Item = &str> {
        self.subjects.iter().filter_map(|range| self.text.get(range.clone()))
    }

    pub fn stresses(&self, value: &str) -> bool {
        self.stressed().any(|stressed| stressed == value)
    }

    /// Whether the row's text is sure to show the label value `value` to the reader. Always false for a text without
    /// highlighted values, because the browser may truncate such a text.
    pub fn says(&self, value: &str) -> bool {
        self.names_subject() && find_word(&self.text, value).is_some()
    }

    pub fn html(&self) -> Html {
        let part = |range: Range<usize>| Prose(self.text.get(range).unwrap_or_default());

        let mut html = Html::default();
        let mut done = 0;
        for place in &self.subjects {
            push_html!(html, "{}<b>{}</b>", part(done..place.start), part(place.clone()));
            done = place.end;
        }
        html.push(part(done..self.text.len()));
        html
    }

    /// Returns what the expanded row shows: the annotations that become buttons, and those that the collapsed row does
    /// not show in full.
    pub fn body(&self, annotations: &Labels) -> (Vec<(&'static str, String)>, Labels) {
        let (links, others) = split_annotations(annotations);
        let summary = summary(annotations);

        let is_kept = |name: &str| {
            let value = annotations.get(name).unwrap_or_default().trim();
            if others.get(name).is_none() {
                return value == summary && !self.text.starts_with(value);
            }

            // The collapsed row shows neither links nor line breaks.
            let is_plain = !value.contains("://") && !value.contains('\n');
            !(is_plain && description(annotations) == Some(value) && self.text.ends_with(value))
        };
        (links, annotations.restricted(is_kept))
    }
}

/// Returns the annotation `description`, or else `message`. Many public rules end it with a dump of `$labels`, which is
/// cut off here and left to the expanded row.
fn description(annotations: &Labels) -> Option<&str> {
    let texts = ["description", "message"].into_iter().filter_map(|name| annotations.get(name));
    let text = texts.map(str::trim).find(|text| !text.is_empty())?;

    let prose = text.split("LABELS = map[").next()?.trim_end();
    (!prose.is_empty()).then_some(prose)
}

/// Returns the first occurrence of `value` in `text` that is not part of a longer name or number, as `db-1` is part of
/// `db-12` and `db-1.example`.
fn find_word(text: &str, value: &str) -> Option<Range<usize>> {
    if value.len() < VALUE_MIN {
        return None;
    }

    let is_whole = |range: &Range<usize>| {
        let before = text.get(..range.start).unwrap_or_default().chars().rev();
        let after = text.get(range.end..).unwrap_or_default().chars();
        let is_in_longer_path = value.starts_with('/') && continues_path(text, range.end);
        !continues(before) && !continues(after) && !is_in_longer_path
    };
    text.match_indices(value).map(|(start, _)| start..start + value.len()).find(is_whole)
}

/// Whether a match in a text is only part of a longer word. `beside` yields the characters on one side of the match,
/// the nearest first.
fn continues(mut beside: impl Iterator<Item = char>) -> bool {
    match beside.next() {
        Some('-' | '_' | '.' | ':') => beside.next().is_some_and(char::is_alphanumeric),
        next => next.is_some_and(char::is_alphanumeric),
    }
}

fn continues_path(text: &str, end: usize) -> bool {
    text.get(end..).is_some_and(|rest| rest.starts_with('/'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_value_is_found() {
        for text in ["db-1 is down", "On db-1.", "pod shop/db-1: full", "db-12 and (db-1)", "ü db-1 ü"] {
            assert!(find_word(text, "db-1").is_some(), "{text}");
        }
        for text in ["db-12", "db-1.example", "old-db-1", "db-1:9100", "üdb-1", ""] {
            assert_eq!(find_word(text, "db-1"), None, "{text}");
        }
        assert_eq!([find_word("/var/log is full", "/var"), find_word("1 of 3", "1")], [None, None]);
    }

    #[test]
    fn a_value_late_in_the_text_is_not_highlighted() {
        let labels = Labels::from_pairs([("pod", "<db-1>")]);
        let early = RowText::new(&labels, "<db-1> is down");
        let late = RowText::new(&labels, &format!("{}<db-1>", "word ".repeat(20)));

        assert_eq!(early.html().to_string(), "<b>&lt;db-1&gt;</b> is down");
        assert!(early.stresses("<db-1>") && !late.stresses("<db-1>"));
    }
}
