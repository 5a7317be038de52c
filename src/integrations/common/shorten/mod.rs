//! Shortens a rendered text that is too long for its service, without making what it says false.
//!
//! A template may count the alerts or look for the worst one, so it is rendered with all of them, and only its output
//! is cut. The result keeps the beginning, the *ending* (whatever the template writes after its list of alerts), and a
//! *note* with the total number of alerts. If the result would show no firing alert, resolved alerts are dropped from
//! the list, or else the note names some firing ones.

mod document;
mod ending;
mod names;
mod probe;
mod syntax;

pub use document::is_document;
pub use syntax::Syntax;

use self::{
    document::Cut,
    ending::{CountAfterAlerts, Ending},
    names::Names,
    probe::Probe,
    syntax::lines_from_end,
};
use super::{
    limit::{largest, largest_of_few, without_long_links},
    sender::FIELD_BYTES_MAX,
};
use crate::{
    base::{blocking, memory_plan::MemoryPlan},
    integrations::Notification,
    template::{Data, Rendered},
};

/// The maximum number of resolved alerts that stay in an overlong text when resolved alerts are dropped to make room
/// for firing ones.
const RESOLVED_KEPT_MAX: usize = 3;
const NAMES_IN_NOTE_MAX: usize = 5;

/// Shortens the output of one template until it fits the service's limit.
pub struct Shortener<'a> {
    pub notification: &'a Notification,
    pub data: &'a Data,
    /// Renders the template with the given data, and stops after the given number of bytes. Returns `None` if the
    /// template fails.
    pub render: &'a dyn Fn(&Data, usize) -> Option<Rendered>,
    pub fits: &'a dyn Fn(&str) -> bool,
    /// An estimate of the most bytes of an overlong text that can fit the service's limit. The search for the longest
    /// version that fits tries no larger size.
    pub bytes_max: usize,
    pub syntax: Syntax,
    pub alerts_url: &'a str,
}

/// Returns the maximum size in bytes of a rendered text, derived from the memory limit `--alerts.max-memory`.
#[must_use]
pub fn affordable_bytes(notification: &Notification) -> usize {
    MemoryPlan { alerts: notification.memory_budget }.message_text()
}

impl Shortener<'_> {
    /// Shortens `all`, a template's output for all alerts, to the receiving service's size limit. Newly firing alerts
    /// are listed first, so that they are not cut off. A remark such as "12 alerts in all" is appended; returns `None`
    /// if not even that fits.
    #[must_use]
    pub fn shorten(&self, all: &Rendered) -> Option<String> {
        if self.notification.has_new_first() {
            return self.shorten_in_order(all);
        }

        let data = &self.data.with_new_first();
        let reordered = (self.render)(data, affordable_bytes(self.notification));
        self.shorten_rendered(data, reordered.as_ref().unwrap_or(all))
    }

    /// Like [`Shortener::shorten`], but keeps the order of the alerts.
    #[must_use]
    pub fn shorten_in_order(&self, all: &Rendered) -> Option<String> {
        let bytes = affordable_bytes(self.notification);
        let can_afford_more = !all.is_whole && all.text.len() < bytes;
        let longer = if can_afford_more { (self.render)(self.data, bytes) } else { None };
        self.shorten_rendered(self.data, longer.as_ref().unwrap_or(all))
    }

    fn shorten_rendered(&self, data: &Data, all: &Rendered) -> Option<String> {
        blocking::run_metered(all.text.len() as u64, || {
            let names = Names::of(self.notification);
            if !all.is_whole {
                return self.without_ending(&all.text, &names);
            }

            // Whatever changes when the alerts are reversed belongs to the list of alerts, and not to the ending.
            let reversed = (self.render)(&data.reversed(), affordable_bytes(self.notification));
            let reversed = reversed.map(|rendered| rendered.text).unwrap_or_default();
            self.cut(&all.text, &reversed, &names).or_else(|| self.without_ending(&all.text, &names))
        })
    }

    /// Returns as many lines from the start of `text` as fit the service's limit, followed by a remark with the total
    /// number of alerts. Returns `None` if not even that remark fits.
    #[must_use]
    pub fn beginning(&self, text: &str) -> Option<String> {
        blocking::run_metered(text.len() as u64, || self.beginning_before(text, "", &self.total()))
    }

    /// Renders the template for only as many alerts as fit the service's limit, and returns the text and the number of
    /// alerts in it. `all` is the output for all alerts, with the new ones first. Returns `None` if the shorter text is
    /// not a prefix of `all`, as happens when the template prints a count of the alerts.
    #[must_use]
    pub fn first_alerts(&self, all: &str) -> Option<(String, usize)> {
        let alerts = self.notification.alerts.len();
        largest_of_few(alerts.saturating_sub(1), |count| {
            let listing = (self.render)(&self.data.with_first(count), FIELD_BYTES_MAX)?;
            let text = listing.text.trim_end();
            if !listing.is_whole || !all.starts_with(text) {
                return None;
            }

            let note = self.syntax.note(&format!("… and {} more", alerts - count), self.alerts_url);
            self.if_it_fits([text, &note].concat())
        })
    }

    /// Returns the longest beginning of `text` that fits the service's limit, with `…` but no remark about omitted
    /// alerts. Returns `None` if the first tag or link alone is too long.
    #[must_use]
    pub fn truncated(&self, text: &str) -> Option<String> {
        let attempt = |bytes| self.if_it_fits(self.syntax.before(text, bytes));
        let (truncated, _) = largest(text.len().min(self.bytes_max), attempt)?;
        (truncated != "…").then_some(truncated)
    }

    fn cut(&self, text: &str, reversed: &str, names: &Names<'_>) -> Option<String> {
        let probe = Probe::new(self, names, text);
        let count_after_alerts = |parts: &[&str]| probe.count_after_alerts(parts);
        if is_document(text) {
            return self.naming_firing(names, |total| self.pruned_document(text, reversed, &count_after_alerts, total));
        }

        let is_short = |ending: &str| (self.fits)(&ending.repeat(3));
        let ending = ending::find(self.syntax, text, reversed, &count_after_alerts, is_short);
        let write = |total: &str| self.beginning_before(&text[..ending.start], &ending.text, total);
        let shortened = write(&self.total())?;
        if !names.lacks_firing(&shortened) {
            return Some(shortened);
        }

        self.with_fewer_resolved(text, &ending, names).or_else(|| write(&self.total_with_names(names)))
    }

    fn without_ending(&self, text: &str, names: &Names<'_>) -> Option<String> {
        let document = self.naming_firing(names, |total| self.document_of_fewer(total));
        document.or_else(|| self.naming_firing(names, |total| self.beginning_before(text, "", total)))
    }

    /// Builds a shortened message by calling `write` with a closing remark such as "12 alerts in all". If there are
    /// firing alerts but the message clearly shows none, calls it again with a remark that also names some of them.
    fn naming_firing(&self, names: &Names<'_>, write: impl Fn(&str) -> Option<String>) -> Option<String> {
        let shortened = write(&self.total())?;
        if !names.lacks_firing(&shortened) {
            return Some(shortened);
        }
        write(&self.total_with_names(names)).or(Some(shortened))
    }

    /// Shortens the message `text` by rendering its template again with fewer resolved alerts. This helps if the
    /// template lists resolved alerts first, so that truncation would cut off the firing ones. Returns `None` if that
    /// changes other lines of the message, such as a count of alerts.
    fn with_fewer_resolved(&self, text: &str, ending: &Ending, names: &Names<'_>) -> Option<String> {
        let firing = self.firing();
        let most = (firing + RESOLVED_KEPT_MAX).min(self.notification.alerts.len().saturating_sub(1));

        (firing..=most).rev().find_map(|count| {
            let fewer = (self.render)(&self.data.with_first(count), affordable_bytes(self.notification))?;
            let lists = fewer.text.trim_end().strip_suffix(text[ending.start..].trim_end())?;
            if !fewer.is_whole || !has_lines_of(text, lists) {
                return None;
            }

            let shortened = self.beginning_before(lists, &ending.text, &self.total())?;
            let displaces_firing = count > firing && !shortened.starts_with(lists.trim_end());
            (!displaces_firing && !names.lacks_firing(&shortened)).then_some(shortened)
        })
    }

    /// Builds a shortened message from three pieces: as much of the start of `text` as fits, the template's footer
    /// `ending`, and a remark with the alert count `total` and a link. Returns `None` if nothing fits.
    fn beginning_before(&self, text: &str, ending: &str, total: &str) -> Option<String> {
        let with_short_links = (self.syntax == Syntax::InlineHtml).then(|| without_long_links(text, self.fits));
        let text = with_short_links.as_deref().unwrap_or(text);

        let gap = if ending.is_empty() { String::new() } else { format!("{0}…{0}", self.syntax.line_break()) };
        let note = self.syntax.note(&format!("… {total}. See more"), self.alerts_url);
        let attempt = |bytes| {
            let beginning = self.syntax.lines_within(text, bytes);
            self.if_it_fits([&beginning, &gap, ending, &note].concat())
        };

        // A binary search would build a mail of several megabytes twenty times.
        let most = text.len().min(self.bytes_max);
        if most > FIELD_BYTES_MAX / 2 {
            return shrinking(most - most / 50).find_map(attempt);
        }
        largest(most, attempt).map(|(text, _)| text)
    }

    fn pruned_document(
        &self,
        text: &str,
        reversed: &str,
        count_after_alerts: CountAfterAlerts<'_>,
        total: &str,
    ) -> Option<String> {
        let note = format!("Shortened: {total}. See more: {}", self.alerts_url);
        shrinking(text.len().min(self.bytes_max)).find_map(|bytes| {
            let pruned = document::pruned(text, reversed, Cut { bytes, count_after_alerts });
            self.if_it_fits(document::with_note(&pruned, &note))
        })
    }

    /// Shortens a JSON message by rendering its template with fewer alerts. This is the fallback if the full output
    /// cannot be cut. A remark such as "covers only 5 of 12" is added, because any counts in the message are now too
    /// low. `total` is the text for the full count.
    fn document_of_fewer(&self, total: &str) -> Option<String> {
        let attempt = |count| {
            let rendered = (self.render)(&self.data.with_first(count), FIELD_BYTES_MAX)?;
            if !rendered.is_whole || !is_document(&rendered.text) {
                return None;
            }

            let note = format!("This message covers only {count} of {total}. See more: {}", self.alerts_url);
            self.if_it_fits(document::with_note(&rendered.text, &note))
        };

        largest_of_few(self.notification.alerts.len().saturating_sub(1), attempt).map(|(text, _)| text)
    }

    fn if_it_fits(&self, text: String) -> Option<String> {
        (self.fits)(&text).then_some(text)
    }

    fn total(&self) -> String {
        match (self.notification.alerts.len(), self.firing()) {
            (1, _) => "1 alert".to_owned(),
            (alerts, firing) if firing == alerts => format!("{alerts} alerts in all"),
            (alerts, firing) => format!("{alerts} alerts in all, {firing} firing"),
        }
    }

    fn total_with_names(&self, names: &Names<'_>) -> String {
        let mut listed = Vec::from_iter(names.of_firing().take(NAMES_IN_NOTE_MAX));
        while listed.len() > 1 && !(self.fits)(&listed.concat().repeat(5)) {
            listed.pop();
        }

        let more = if listed.len() < self.firing() { " and others" } else { "" };
        format!("{}. Firing: {}{more}", self.total(), listed.join(", "))
    }

    fn firing(&self) -> usize {
        self.notification.alerts.iter().filter(|alert| !alert.resolved_at(self.notification.now)).count()
    }
}

/// Whether `text` has all lines of `part`, in the same order.
fn has_lines_of(text: &str, part: &str) -> bool {
    let mut lines = lines_from_end(text);
    lines_from_end(part).all(|wanted| lines.any(|line| line.trim() == wanted.trim()))
}

/// Returns a sequence of sizes that starts at `bytes` and shrinks by an eighth at each step, down to 64.
fn shrinking(bytes: usize) -> impl Iterator<Item = usize> {
    std::iter::successors(Some(bytes), |bytes| Some(bytes - bytes / 8)).take_while(|bytes| *bytes >= 64)
}
