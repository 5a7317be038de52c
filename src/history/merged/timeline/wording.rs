//! Puts the events of one line of a timeline into words. Users' texts are quoted, so that none can break a line.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use super::{
    Line, Listed, SilenceStep,
    entries::{Entry, Step, What},
};
use crate::{
    alert::{Fingerprint, Labels, distinct::Distinguisher},
    base::{clock::Time, time_zones::Tz},
    go::text::{format_prometheus_duration, quote},
    history::{
        decision_log::{Muted, Why},
        merged::{MergedHistory, Notified},
    },
};

/// The maximum number of alerts, or of other names, that the text of a line spells out.
const NAMED_MAX: usize = 3;
/// The maximum number of alerts whose labels a line has.
const LISTED_MAX: usize = 10;
const VALUE_CHARS_MAX: usize = 80;
const ERROR_CHARS_MAX: usize = 200;
const ID_CHARS: usize = 8;

pub struct Wording<'h> {
    history: &'h MergedHistory,
    zone: Tz,
    names: Distinguisher<'h>,
}

pub fn time(zone: Tz, at: Time) -> String {
    zone.wall_clock(at).format("%Y-%m-%d %H:%M:%S").to_string()
}

impl<'h> Wording<'h> {
    pub fn new(history: &'h MergedHistory, zone: Tz) -> Self {
        let mut labels = Vec::from_iter(history.alerts.values().map(|timeline| &timeline.labels));
        labels.sort_unstable();
        Wording { history, zone, names: Distinguisher::among(&labels) }
    }

    /// Returns what makes entries of one kind alike: their topic and, for messages, the names of the alerts and which of
    /// them fire.
    pub fn likeness(&self, entry: &Entry<'_>) -> String {
        let names = |alerts: &[Fingerprint]| {
            BTreeSet::from_iter(alerts.iter().filter_map(|alert| self.labels(*alert)?.get("alertname")))
        };
        let topic = self.topic(entry);

        match &entry.what {
            What::Notified(sent) => format!("{topic} {:?} {:?}", names(&sent.firing), names(&sent.resolved)),
            What::Failed(_) | What::Undelivered(_) => format!("{topic} {:?}", names(&entry.alerts())),
            _ => topic,
        }
    }

    /// Returns the `alertname`, the destination, the cause of a mute, or what was done to a silence.
    fn topic(&self, entry: &Entry<'_>) -> String {
        match &entry.what {
            What::AlreadyFiring(alert, _) | What::Fired(alert) | What::Resolved(alert, _) => {
                self.labels(*alert).map(alertname).unwrap_or_default()
            }
            What::Notified(_) | What::Failed(_) | What::Undelivered(_) => {
                entry.target().map(|to| format!("{} ({})", word(&to.receiver), to.integration)).unwrap_or_default()
            }
            What::Muted(_, mute) => format!("{}, {}", word(&mute.receiver), self.cause(&mute.by, entry.at)),
            What::Silence(step) => format!("{}{}, author {}", step.change, login(step), word(&step.version.author())),
        }
    }

    /// Builds the line of `entries`, which are of one kind. Returns `None` if there are none.
    pub fn line(&self, entries: &[&Entry<'_>]) -> Option<Line> {
        let first = entries.first()?;
        let alerts = self.sorted(entries.iter().flat_map(|entry| entry.alerts()));
        let listed = alerts.iter().take(LISTED_MAX);
        let receiver = |entry: &Entry<'_>| match entry.what {
            What::Muted(_, mute) => Some(mute.receiver.to_string()),
            _ => Some(entry.target()?.receiver.to_string()),
        };

        let mut text = self.text(first, entries, &self.alerts(&alerts));
        let last = entries.last()?.at;
        if last.timestamp() > first.at.timestamp() {
            text += &format!("; up to {}", self.zone.wall_clock(last).format("%H:%M:%S"));
        }

        Some(Line {
            at: first.at,
            kind: first.kind(),
            count: entries.len(),
            text,
            alerts: listed
                .map(|(labels, id)| Listed { fingerprint: id.to_string(), labels: Labels::clone(labels) })
                .collect(),
            alert_count: alerts.len(),
            receiver: common(entries, receiver),
            integration: common(entries, |entry| Some(entry.target()?.integration.to_string())),
            node: common(entries, |entry| Some(entry.sent()?.node.to_string())),
            silence: match &first.what {
                What::Silence(step) if entries.len() == 1 => Some(silence_step(step)),
                _ => None,
            },
        })
    }

    fn text(&self, first: &Entry<'_>, entries: &[&Entry<'_>], alerts: &str) -> String {
        let topic = || some_of(entries.iter().map(|entry| self.topic(entry)), "; ");
        let count = entries.len();

        match &first.what {
            What::AlreadyFiring(_, firing) if count == 1 => {
                format!("{alerts}, since {}", time(self.zone, firing.start))
            }
            What::Resolved(_, firing) if count == 1 => {
                let length = (firing.end.unwrap_or(first.at) - firing.start).num_seconds().max(0).unsigned_abs();
                format!("{alerts}, after {}", format_prometheus_duration(std::time::Duration::from_secs(length)))
            }
            What::AlreadyFiring(..) | What::Fired(_) | What::Resolved(..) => alerts.to_owned(),
            What::Notified(sent) if count == 1 => format!("{}: {}", topic(), self.notification(sent)),
            What::Notified(_) => {
                let all = Vec::from_iter(entries.iter().filter_map(|entry| entry.sent()));
                format!("{count} notifications to {}: {}", topic(), self.statuses(&all).join("; "))
            }
            What::Failed(failure) if count == 1 && failure.attempts > 1 => {
                let last = time(self.zone, failure.last);
                format!("{}: {alerts}; {} attempts up to {last}: {}", topic(), failure.attempts, error(&failure.error))
            }
            What::Failed(failure) if count == 1 => format!("{}: {alerts}; {}", topic(), error(&failure.error)),
            What::Failed(failure) => {
                format!("{count} notifications to {}: {alerts}; the first with {}", topic(), error(&failure.error))
            }
            What::Undelivered(_) => format!("{}: {alerts}; it ended before the receiver accepted it", topic()),
            What::Muted(..) => format!("{alerts}; for {}", topic()),
            What::Silence(step) if count == 1 => self.step(step),
            What::Silence(_) => format!("{count} changes: {}", topic()),
        }
    }

    /// Names the firing and the resolved alerts of `all` notifications.
    fn statuses(&self, all: &[&Notified]) -> Vec<String> {
        let (mut firing, mut resolved) = (Vec::new(), Vec::new());
        for sent in all {
            firing.extend(sent.firing.iter().copied().filter(|alert| !sent.has_cut(*alert)));
            resolved.extend(sent.resolved.iter().copied().filter(|alert| !sent.has_cut(*alert)));
        }

        let mut parts = Vec::new();
        for (status, alerts) in [("firing", firing), ("resolved", resolved)] {
            let alerts = self.sorted(alerts.into_iter());
            if !alerts.is_empty() {
                parts.push(format!("{status} {}", self.alerts(&alerts)));
            }
        }
        parts
    }

    fn notification(&self, sent: &Notified) -> String {
        let mut parts = self.statuses(&[sent]);
        if !sent.cut.is_empty() {
            parts.push(format!("cut from the message: {}", self.alerts(&self.sorted(sent.cut.iter().copied()))));
        }
        if let Some(id) = &sent.silence_ended {
            parts.push(format!("because the silence {} has ended", short_id(id)));
        } else if sent.why == Why::RepeatIntervalElapsed {
            parts.push("a repeat".to_owned());
        }
        parts.extend(sent.degradation.as_deref().map(|fault| format!("not sent as configured: {}", error(fault))));
        parts.join("; ")
    }

    fn cause(&self, by: &Muted, at: Time) -> String {
        let names = |names: &[std::sync::Arc<str>]| some_of(names.iter().map(|name| word(name)), ", ");
        let silence = |id: &str| match self.history.silences.at(id, at) {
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

    fn step(&self, step: &Step<'_>) -> String {
        let Step { change, version, .. } = step;
        let mut text = format!("{} {change}{}", short_id(version.silence.id.as_str()), login(step));
        if let Some((count, last)) = step.repeated {
            text += &format!(" {count} times up to {}", time(self.zone, last));
        }
        text += &format!(": {}", one_line(&version.matchers()));

        if step.is_by_hand && version.silence.starts_at.timestamp() > version.silence.updated_at.timestamp() {
            text += &format!(" from {}", time(self.zone, version.silence.starts_at));
        }
        // An acknowledgement moves its own end.
        if matches!(*change, "made" | "began" | "edited" | "extended") {
            text += &format!(" until {}", time(self.zone, step.ends_at));
        }
        format!("{text}; {}", signature(&version.author(), &version.comment()))
    }

    fn labels(&self, alert: Fingerprint) -> Option<&'h Labels> {
        self.history.alerts.get(&alert).map(|timeline| &timeline.labels)
    }

    /// Returns each of `alerts` once, in the order of their labels.
    fn sorted(&self, alerts: impl Iterator<Item = Fingerprint>) -> Vec<(&'h Labels, Fingerprint)> {
        let distinct: BTreeSet<Fingerprint> = alerts.collect();
        let mut all = Vec::from_iter(distinct.into_iter().filter_map(|alert| Some((self.labels(alert)?, alert))));
        all.sort_unstable();
        all
    }

    /// Names a few `alerts`, and counts many by their `alertname`.
    fn alerts(&self, alerts: &[(&Labels, Fingerprint)]) -> String {
        if alerts.len() <= NAMED_MAX {
            return Vec::from_iter(alerts.iter().map(|(labels, _)| self.name(labels))).join(", ");
        }

        let mut counts: BTreeMap<String, usize> = BTreeMap::new();
        for (labels, _) in alerts {
            *counts.entry(alertname(labels)).or_default() += 1;
        }
        let mut counts = Vec::from_iter(counts);
        counts.sort_by_key(|(_, count)| Reverse(*count));

        let names = counts.iter().map(|(name, count)| format!("{count} {name}"));
        format!("{} alerts ({})", alerts.len(), some_of(names, ", "))
    }

    fn name(&self, labels: &Labels) -> String {
        let pairs = self.names.labels_with_severity(labels).into_iter();
        pairs.fold(alertname(labels), |text, (name, value)| format!("{text} {}={}", word(name), word(value)))
    }
}

fn silence_step(step: &Step<'_>) -> SilenceStep {
    let version = step.version;
    SilenceStep {
        id: version.silence.id.to_string(),
        change: step.change,
        matchers: version.matchers(),
        starts_at: version.silence.starts_at,
        ends_at: step.ends_at,
        created_by: version.author(),
        comment: version.comment(),
        login: step.login().map(str::to_owned),
    }
}

/// Returns what `of` gives for `entries`, if that is the same for all of them.
fn common(entries: &[&Entry<'_>], of: impl Fn(&Entry<'_>) -> Option<String>) -> Option<String> {
    let first = of(entries.first()?)?;
    entries.iter().all(|entry| of(entry).as_ref() == Some(&first)).then_some(first)
}

/// Joins the first few distinct `texts`, and counts the other ones.
fn some_of(texts: impl Iterator<Item = String>, separator: &str) -> String {
    let mut seen = BTreeSet::new();
    let distinct = Vec::from_iter(texts.filter(|text| seen.insert(text.clone())));

    match distinct.split_at_checked(NAMED_MAX) {
        Some((named, more)) if !more.is_empty() => format!("{} and {} more", named.join(separator), more.len()),
        _ => distinct.join(separator),
    }
}

fn login(step: &Step<'_>) -> String {
    step.login().map(|login| format!(" by {}", word(login))).unwrap_or_default()
}

fn signature(author: &str, comment: &str) -> String {
    format!("author {}, {}", word(author), quote(comment))
}

fn alertname(labels: &Labels) -> String {
    labels.get("alertname").map_or_else(|| "(no name)".to_owned(), word)
}

fn short_id(id: &str) -> String {
    word(&id.chars().take(ID_CHARS).collect::<String>())
}

/// Returns `text` as it is if it reads as one word, and otherwise in quotes.
fn word(text: &str) -> String {
    let text = cut(text, VALUE_CHARS_MAX);
    let is_plain = !text.is_empty() && text.chars().all(|c| c.is_alphanumeric() || "-_.:/@…".contains(c));
    if is_plain { text } else { quote(&text) }
}

fn error(text: &str) -> String {
    quote(&cut(text.trim(), ERROR_CHARS_MAX))
}

fn one_line(text: &str) -> String {
    text.replace(char::is_control, " ")
}

fn cut(text: &str, chars_max: usize) -> String {
    text.char_indices().nth(chars_max).map_or_else(|| text.to_owned(), |(end, _)| format!("{}…", &text[..end]))
}
