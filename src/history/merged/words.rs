//! Puts names, times and the causes of mutes into plain text. Users' texts are quoted, so that none can break a line.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, HashSet},
    sync::Arc,
};

use super::MergedHistory;
use crate::{
    alert::{Fingerprint, Labels, distinct::Distinguisher, severity::Level},
    base::{clock::Time, text::cut, time_zones::Tz},
    go::text::quote,
    history::decision_log::{Muted, Slot},
};

/// The maximum number of alerts, or of other names, that a line spells out.
const NAMED_MAX: usize = 3;
const VALUE_CHARS_MAX: usize = 80;
const ERROR_CHARS_MAX: usize = 200;
/// The number of characters that are shown of a silence's id, and of a node's generated name.
const ID_CHARS: usize = 8;

/// Words what needs the whole history: the labels that tell an alert from the others, and who made a silence.
pub struct Words<'h> {
    pub history: &'h MergedHistory,
    names: Distinguisher<'h>,
    /// The receivers and kinds of which the history has several integrations.
    indexed: HashSet<(&'h str, &'h str)>,
}

impl<'h> Words<'h> {
    pub fn of(history: &'h MergedHistory) -> Self {
        let mut labels = Vec::from_iter(history.alerts.values().map(|timeline| &timeline.labels));
        labels.sort_unstable();

        let targets =
            history.notifications.iter().map(|it| &it.target).chain(history.failures.iter().map(|it| &it.target));
        let records = history.alerts.values().flat_map(|timeline| &timeline.outcomes).map(|it| &it.record);
        let slots = targets
            .map(|to| (&*to.receiver, &to.integration))
            .chain(records.filter_map(|it| Some((&*it.receiver, it.integration.as_ref()?))));
        let indexed =
            slots.filter(|(_, slot)| slot.index > 0).map(|(receiver, slot)| (receiver, &*slot.kind)).collect();

        Words { history, names: Distinguisher::among(&labels), indexed }
    }

    pub fn name(&self, labels: &Labels) -> String {
        let pairs = self.names.labels_with_severity(labels).into_iter();
        pairs.fold(alertname(labels), |text, (name, value)| format!("{text} {}={}", word(name), word(value)))
    }

    /// Names a few `alerts`, and counts many by their `alertname`, the most severe first. An alert may occur several
    /// times. `noun` says what is counted.
    pub fn counted(&self, alerts: &[&Labels], noun: &str) -> String {
        let mut few: Vec<(&Labels, usize)> = Vec::new();
        for labels in alerts {
            match few.iter().position(|(known, _)| known == labels) {
                Some(index) => few[index].1 += 1,
                None if few.len() < NAMED_MAX => few.push((labels, 1)),
                None => return format!("{} {noun} ({})", alerts.len(), by_name(alerts)),
            }
        }

        let named = |(labels, count): (&Labels, usize)| match count {
            1 => self.name(labels),
            _ => format!("{count}× {}", self.name(labels)),
        };
        Vec::from_iter(few.into_iter().map(named)).join(", ")
    }

    /// Names an integration, with its index only if that tells it from another one.
    pub fn destination(&self, receiver: &str, slot: &Slot) -> String {
        if slot.index > 0 || self.indexed.contains(&(receiver, &*slot.kind)) {
            format!("{} ({slot})", word(receiver))
        } else {
            format!("{} ({})", word(receiver), slot.kind)
        }
    }

    /// Names the silence `id` as it was at the time `at`.
    pub fn silence(&self, id: &str, at: Time) -> String {
        match self.history.silence_at(id, at) {
            Some(version) => format!("{} ({})", short_id(id), signature(&version.author(), &version.comment())),
            None => short_id(id),
        }
    }

    /// Names an alert that inhibits.
    pub fn source(&self, alert: Fingerprint, labels: Option<&Labels>) -> String {
        labels.map_or_else(|| format!("the alert {alert}"), |labels| self.name(labels))
    }

    /// Says what muted an alert at the time `at`.
    pub fn muted_by(&self, by: &Muted, at: Time) -> String {
        let names = |names: &[Arc<str>]| some_of(names.iter().map(|name| quote(&cut(name, VALUE_CHARS_MAX))), ", ");
        match by {
            Muted::Silences(ids) => format!("silenced by {}", some_of(ids.iter().map(|id| self.silence(id, at)), ", ")),
            Muted::Inhibited { source, labels, .. } => {
                format!("inhibited by {}", self.source(*source, labels.as_ref()))
            }
            Muted::MuteIntervals(intervals) => format!("muted by the time interval {}", names(intervals)),
            Muted::OutsideActiveIntervals(intervals) => {
                format!("outside the active time interval {}", names(intervals))
            }
        }
    }
}

/// Counts `alerts` under their first few names, and the rest together, so that the numbers add up.
fn by_name(alerts: &[&Labels]) -> String {
    let mut counts: BTreeMap<Option<&str>, (Level, usize)> = BTreeMap::new();
    for labels in alerts {
        let (highest, count) = counts.entry(labels.get("alertname")).or_insert((Level::Info, 0));
        *highest = level(labels).min(*highest);
        *count += 1;
    }
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, (level, count))| (*level, Reverse(*count)));

    let named = counts.iter().take(NAMED_MAX).map(|(name, (_, count))| format!("{count} {}", name_word(*name)));
    let named = Vec::from_iter(named).join(", ");
    match counts.iter().skip(NAMED_MAX).map(|(_, (_, count))| count).sum() {
        0 => named,
        1_usize => format!("{named} and 1 other"),
        others => format!("{named} and {others} others"),
    }
}

pub fn level(labels: &Labels) -> Level {
    Level::of(labels.get("severity").unwrap_or_default())
}

pub fn error(text: &str) -> String {
    quote(&cut(text.trim(), ERROR_CHARS_MAX))
}

/// Returns what people know the node `name` by. A generated name (a ULID or UUID) means nothing to them, so it becomes
/// the node's `address` and the name's end. Its beginning is a timestamp, which does not tell nodes apart.
#[must_use]
pub fn node_text(name: &str, address: Option<&str>) -> String {
    let is_ulid = name.len() == 26 && name.bytes().all(|c| c.is_ascii_digit() || c.is_ascii_uppercase());
    let is_generated = is_ulid || uuid::Uuid::try_parse(name).is_ok();

    match address {
        Some(address) if is_generated => format!("{address} (…{})", &name[name.len() - ID_CHARS..]),
        _ => name.to_owned(),
    }
}

pub fn time(zone: Tz, at: Time) -> String {
    zone.wall_clock(at).format("%Y-%m-%d %H:%M:%S").to_string()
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
    name_word(labels.get("alertname"))
}

fn name_word(name: Option<&str>) -> String {
    name.map_or_else(|| "(no name)".to_owned(), word)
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
