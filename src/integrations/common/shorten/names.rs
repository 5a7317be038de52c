//! Recognises the alerts of a group in a rendered text, by the label and annotation values in which they differ.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use super::ending::without_mentions;
use crate::{
    alert::{Alert, Labels},
    integrations::Notification,
};

/// The labels that give an alert's urgency. They are ignored when checking which alerts a text shows, because a
/// template's headings and mentions often depend on them too.
const SEVERITY_LABELS: [&str; 2] = ["priority", "severity"];
/// The maximum number of firing alerts to look for when checking that a shortened text still shows one.
const SOUGHT_ALERTS_MAX: usize = 50;
/// The maximum number of bytes to search when checking that a shortened text still shows a firing alert.
const SEARCHED_BYTES_MAX: usize = 256 << 10;
const NAME_LABELS_MAX: usize = 3;
const NAME_RUNES_MAX: usize = 80;

/// Tells which alerts a rendered message mentions. It holds the labels and annotations whose values differ between the
/// notification's alerts, such as `instance`, and searches the message for those values.
pub(super) struct Names<'a> {
    notification: &'a Notification,
    labels: Vec<Field<'a>>,
    annotations: Vec<Field<'a>>,
}

struct Field<'a> {
    name: &'a str,
    /// The number of distinct values that the label or annotation has among the alerts.
    variety: usize,
}

impl<'a> Names<'a> {
    pub fn of(notification: &'a Notification) -> Self {
        let alerts = &notification.alerts;
        Names {
            notification,
            labels: differing(alerts.iter().map(|alert| &alert.labels)),
            annotations: differing(alerts.iter().map(|alert| &alert.annotations)),
        }
    }

    /// Whether the notification has firing alerts, but `text` does not clearly identify any of them.
    pub fn lacks_firing(&self, text: &str) -> bool {
        let Some(most_varied) = self.labels.first() else { return false };
        if self.firing().next().is_none() {
            return false;
        }

        let searched = &text[..text.floor_char_boundary(SEARCHED_BYTES_MAX)];
        let text = words(&without_mentions(searched));
        let resolved = self.notification.alerts.iter().filter(|alert| alert.resolved_at(self.notification.now));
        let of_resolved: String = resolved.flat_map(|alert| self.values(alert, 0)).map(words).collect();

        let sought = self.firing().take(SOUGHT_ALERTS_MAX);
        let mut names = sought.flat_map(|alert| self.values(alert, most_varied.variety)).map(words);
        !names.any(|name| {
            let may_be_count = name.trim().chars().all(char::is_numeric);
            !may_be_count && text.contains(&name) && !of_resolved.contains(&name)
        })
    }

    /// Returns a short name for each firing alert, without characters that could begin a tag or a mention.
    pub fn of_firing(&self) -> impl Iterator<Item = String> {
        self.firing().map(|alert| {
            let values = self.labels.iter().filter_map(|field| alert.labels.get(field.name));
            let mut values = Vec::from_iter(values.take(NAME_LABELS_MAX));
            if values.is_empty() {
                values.extend(alert.labels.get("alertname"));
            }

            let harmless = |c: char| if c.is_alphanumeric() || "-_.:/".contains(c) { c } else { ' ' };
            values.join(" ").chars().take(NAME_RUNES_MAX).map(harmless).collect()
        })
    }

    /// Returns the alerts that `text` is most likely about: those with the most words in common with it. Only label and
    /// annotation values that differ between the alerts count. The result is empty if no alert shares a word.
    pub fn closest_to(&self, text: &str) -> Vec<&'a Alert> {
        let text = words(text);
        let sought: BTreeSet<&str> = text.split_whitespace().collect();
        if sought.is_empty() {
            return Vec::new();
        }

        let mut closest = Vec::new();
        let mut most = 1;
        for alert in &self.notification.alerts {
            let own: String = self.values(alert, 0).map(words).collect();
            let shared = own.split_whitespace().filter(|word| sought.contains(word)).count();
            if shared > most {
                most = shared;
                closest.clear();
            }
            if shared == most {
                closest.push(alert);
            }
        }
        closest
    }

    /// Returns copies of the alerts with dummy values in the labels and annotations that tell them apart: letters
    /// become `x`, and digits `9`. Rendering a template with the copies shows which lines depend on a particular alert.
    pub fn disguised(&self) -> Vec<Alert> {
        let disguise = |alert: &Alert| Alert {
            labels: disguised(&alert.labels, &self.labels),
            annotations: disguised(&alert.annotations, &self.annotations),
            ..alert.clone()
        };
        self.notification.alerts.iter().map(disguise).collect()
    }

    fn firing(&self) -> impl Iterator<Item = &'a Alert> {
        self.notification.ranked().map(|(_, alert)| alert).filter(|alert| !alert.resolved_at(self.notification.now))
    }

    fn values(&self, alert: &'a Alert, variety_min: usize) -> impl Iterator<Item = &'a str> {
        let labels = self.labels.iter().map(|field| (field, &alert.labels));
        let annotations = self.annotations.iter().map(|field| (field, &alert.annotations));
        let varied = labels.chain(annotations).filter(move |(field, _)| field.variety >= variety_min);
        varied.filter_map(|(field, set)| set.get(field.name))
    }
}

/// Returns the labels whose value is not the same in all `sets`, except the severity labels. Those with the most
/// distinct values come first.
fn differing<'a>(sets: impl ExactSizeIterator<Item = &'a Labels>) -> Vec<Field<'a>> {
    let count = sets.len();
    let mut by_name = BTreeMap::<&str, Vec<&str>>::new();
    for (name, value) in sets.flat_map(Labels::iter) {
        by_name.entry(name).or_default().push(value);
    }

    let mut fields = Vec::new();
    for (name, values) in by_name {
        let is_sometimes_absent = values.len() < count;
        let variety = BTreeSet::from_iter(values).len() + usize::from(is_sometimes_absent);
        if variety > 1 && !SEVERITY_LABELS.contains(&name) {
            fields.push(Field { name, variety });
        }
    }

    fields.sort_by_key(|field| Reverse(field.variety));
    fields
}

/// Returns `set` with the letters and digits in the values of `fields` masked. A value keeps its shape, so a template
/// can still split it or parse it as a number.
fn disguised(set: &Labels, fields: &[Field<'_>]) -> Labels {
    Labels::from_pairs(set.iter().map(|(name, value)| {
        if fields.iter().any(|field| field.name == name) {
            (name, value.replace(char::is_alphabetic, "x").replace(char::is_numeric, "9"))
        } else {
            (name, value.to_owned())
        }
    }))
}

/// Returns the words of `text` in lower case, each between spaces. In this form, a value can be found whatever markup
/// surrounds it.
pub(super) fn words(text: &str) -> String {
    // In JSON a line break is `\n`, whose letter would become part of the next word.
    let text = text.replace("\\n", " ").to_lowercase();

    let mut out = String::from(" ");
    for word in text.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty()) {
        out.push_str(word);
        out.push(' ');
    }
    out
}
