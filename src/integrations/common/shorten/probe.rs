//! Tells which lines of a rendered text are about a particular alert, and which are the template's fixed text. It does
//! so by rendering the template again with altered alerts.
//!
//! Merely reversing the order of the alerts would not show that, because a list of one alert, or a sorted list, stays
//! the same.

use std::cell::OnceCell;

use super::{
    Shortener, affordable_bytes,
    ending::without_mentions,
    names::{Names, words},
};
use crate::{alert::Alert, integrations::Notification};

pub(super) struct Probe<'a> {
    shortener: &'a Shortener<'a>,
    names: &'a Names<'a>,
    /// The rendered message that is being examined. It is compared with the same template's output for altered alerts.
    text: &'a str,
    /// The words of the template's output when the alerts' identifying values are masked ([`Names::disguised`]). A line
    /// that also occurs here is not about a particular alert. Computed on first use.
    disguised: OnceCell<String>,
}

impl<'a> Probe<'a> {
    pub fn new(shortener: &'a Shortener<'a>, names: &'a Names<'a>, text: &'a str) -> Self {
        Probe { shortener, names, text, disguised: OnceCell::new() }
    }

    /// Returns how many of `parts` belong to a rendered message's footer, which follows its list of alerts. `parts` are
    /// the message's last lines, words or JSON items, the last one first.
    pub fn count_after_alerts(&self, parts: &[&str]) -> usize {
        // Most endings have no word of any alert, and need no further rendering.
        if self.names.closest_to(&without_mentions(&parts.join(" "))).is_empty() {
            return parts.len();
        }

        for (index, part) in parts.iter().enumerate() {
            let named = self.alerts_named_by(part);
            if !named.is_empty() {
                return index - self.count_belonging_to(&named, &parts[..index]);
            }
        }
        parts.len()
    }

    /// Returns the alerts that `part`, a line, word or JSON item of a rendered message, is most likely about: those
    /// whose distinguishing label and annotation values share the most words with it. Returns none if the template
    /// still writes `part` after those values are replaced by dummies. That rules out chance matches, such as a count
    /// that equals a label value.
    fn alerts_named_by(&self, part: &str) -> Vec<&'a Alert> {
        let disguised = self.disguised.get_or_init(|| self.words_for(self.names.disguised()).unwrap_or_default());
        if disguised.contains(&words(part)) {
            return Vec::new();
        }
        self.names.closest_to(&without_mentions(part))
    }

    /// Counts the lines that continue the last entry in a rendered list of alerts, to tell them from the footer. That
    /// entry is about the alerts `named`, and `parts` are the lines after it, the last one first. The template is
    /// rendered again with `named` listed twice: lines of the entry then repeat, but footer lines do not.
    fn count_belonging_to(&self, named: &[&Alert], parts: &[&str]) -> usize {
        let alerts = self.shortener.notification.alerts.iter().chain(named.iter().copied());
        let Some(twice) = self.words_for(alerts.cloned().collect()) else { return parts.len() };
        let once = words(self.text);

        let belongs = |part: &String| part == " " || twice.matches(part).count() > once.matches(part).count();
        parts.iter().rev().map(|part| words(part)).take_while(belongs).count()
    }

    fn words_for(&self, alerts: Vec<Alert>) -> Option<String> {
        let Shortener { notification, data, render, .. } = *self.shortener;
        let mut altered = Notification { alerts, fingerprints: Vec::new(), ..notification.clone() }.template_data();
        altered.common_labels.clone_from(&data.common_labels);
        altered.common_annotations.clone_from(&data.common_annotations);
        altered.at_mobiles.clone_from(&data.at_mobiles);

        let rendered = render(&altered.with_new_first(), affordable_bytes(notification))?;
        rendered.is_whole.then(|| words(&rendered.text))
    }
}
