//! The severities of alerts. Each value of the label `severity` is shown and counted under its own name. Its [`Level`]
//! decides only its icon and its sort order.

use std::{borrow::Cow, collections::BTreeMap};

use super::html::{Html, Icon, Shown, cut, html, named_icon, number, shown_text};
use crate::alert::{Labels, severity::Level};

/// The maximum number of characters that a row or a count shows of a severity.
const WORD_MAX: usize = 24;
/// The maximum number of severities that are counted separately. The label may have a different value on every alert.
const NAMED_MAX: usize = 8;

/// The value of an alert's label `severity`. The most severe sorts first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Severity {
    level: Level,
    /// The label's value, or empty if the alert lacks the label.
    value: Cow<'static, str>,
}

/// How many alerts have each severity.
#[derive(Default)]
pub struct SeverityCounts(BTreeMap<Severity, usize>);

impl Severity {
    pub fn of(labels: &Labels) -> Self {
        let value = labels.get("severity").unwrap_or_default();
        let level = Level::of(value);

        // This runs for each alert, and most need no allocation.
        let value = if value == level.name() { Cow::Borrowed(level.name()) } else { Cow::Owned(value.to_owned()) };
        Severity { level, value }
    }

    pub fn level(&self) -> Level {
        self.level
    }

    /// Returns the index of the level in [`Level::ALL`]. 0 is the most severe.
    pub fn rank(&self) -> u8 {
        self.level as u8
    }

    pub fn is_critical(&self) -> bool {
        self.level == Level::Critical
    }

    /// Returns the label's value, which is empty if the alert lacks the label.
    pub fn value(&self) -> &str {
        &self.value
    }

    pub fn word(&self) -> &str {
        if self.value.is_empty() { "no severity" } else { &self.value }
    }

    /// Returns the severity as it is written after a count, as in `3 critical` or `3 without severity`.
    pub fn counted_word(&self) -> String {
        if self.value.is_empty() { "without severity".to_owned() } else { shown_text(&cut(&self.value, WORD_MAX)) }
    }

    /// Returns the severity's icon, with a name for screen readers.
    pub fn mark(&self) -> Html {
        let Icon(id, class) = level_icon(self.level);
        named_icon(id, class, &shown_text(self.word()))
    }

    /// Returns the name to show beside the icon. It is empty for `critical`, `warning`, `info` and a missing label,
    /// where the icon is enough.
    pub fn tag(&self) -> Html {
        if matches!(self.value(), "" | "critical" | "warning" | "info") {
            return Html::default();
        }
        html!("<bdi class=\"sev\">{}</bdi> ", Shown(&cut(&self.value, WORD_MAX)))
    }
}

impl SeverityCounts {
    pub fn add(&mut self, severity: &Severity) {
        if let Some(count) = self.0.get_mut(severity) {
            *count += 1;
        } else {
            self.0.insert(severity.clone(), 1);
        }
    }

    pub fn total(&self) -> usize {
        self.0.values().sum()
    }

    /// Whether none of the counted alerts has the label `severity`.
    pub fn are_unlabelled(&self) -> bool {
        self.0.keys().all(|severity| severity.value.is_empty())
    }

    /// Returns up to [`NAMED_MAX`] severities with their counts, the most severe first.
    pub fn named(&self) -> impl Iterator<Item = (&Severity, usize)> {
        self.0.iter().take(NAMED_MAX).map(|(severity, count)| (severity, *count))
    }

    /// Returns a text that counts the alerts that [`Self::named`] leaves out, or `None` if there are none.
    pub fn rest(&self) -> Option<String> {
        let rest: usize = self.0.values().skip(NAMED_MAX).sum();
        (rest > 0).then(|| format!("{} of other severities", number(rest)))
    }

    /// Returns the counts of the severities above warning, as in `1 critical, 24 high`. Empty if there are none.
    pub fn serious(&self) -> String {
        self.serious_as(|count, word| format!("{count} {word}"))
    }

    /// Like [`Self::serious`], but `phrase` formats each count and its severity.
    pub fn serious_as(&self, phrase: impl Fn(&str, &str) -> String) -> String {
        let serious = self.0.iter().take_while(|(severity, _)| severity.level.is_serious());
        Vec::from_iter(serious.map(|(severity, count)| phrase(&number(*count), severity.value()))).join(", ")
    }
}

impl<'s> FromIterator<&'s Severity> for SeverityCounts {
    fn from_iter<I: IntoIterator<Item = &'s Severity>>(severities: I) -> Self {
        let mut counts = SeverityCounts::default();
        for severity in severities {
            counts.add(severity);
        }
        counts
    }
}

pub fn level_icon(level: Level) -> Icon {
    match level {
        Level::Critical => Icon("crit", "f crit"),
        Level::High => Icon("crit", "high"),
        Level::Warning => Icon("warn", "f warn"),
        Level::Other => Icon("none", "dim"),
        Level::Info => Icon("info", "f info"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counts(values: &[&str]) -> SeverityCounts {
        let severity = |value: &&str| Severity::of(&Labels::from_pairs([("severity", *value)]));
        Vec::from_iter(values.iter().map(severity)).iter().collect()
    }

    #[test]
    fn each_severity_is_counted_separately_and_the_most_severe_comes_first() {
        let counts = counts(&["warning", "high", "P1", "critical", "high", "P0", "odd"]);
        assert_eq!(counts.serious(), "1 P0, 1 critical, 1 P1, 2 high");
        assert_eq!((counts.total(), counts.named().count(), counts.rest()), (7, 6, None));
    }

    #[test]
    fn severities_beyond_the_limit_share_one_count() {
        let counts = counts(&["a", "b", "c", "d", "e", "f", "g", "h", "i", "i", "critical"]);
        assert_eq!(counts.named().next().unwrap().0.word(), "critical");
        assert_eq!(counts.rest().unwrap(), "3 of other severities");
    }
}
