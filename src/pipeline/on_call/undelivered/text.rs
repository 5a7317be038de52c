//! Writes the texts of a `NotificationUndelivered` alert (an *alarm*), which `alert::alarm_text` reads. Pure.
//!
//! The description has a line for each undelivered alert, which ends with that alert's fingerprint. So any node can
//! read from the alarm which alerts it is about, even after a restart. The labels and the wording are therefore a
//! stored format, of which `tests/stored/alarms-0c946763` has a recording.

pub use crate::alert::alarm_text::{ALERT_LABEL, has_unlisted, is_mixed, listed};
use crate::{
    alert::{
        Alert, Fingerprint, Labels,
        alarm_text::{DESCRIPTION, LISTED_MAX, fingerprint_in, lines},
        label_set,
    },
    pipeline::{delivery::failed_first_attempts::FailedFirstAttempt, routing::watches::Watched},
};

const NAME_CHARS_MAX: usize = 100;
const LABELS_CHARS_MAX: usize = 600;
const TEXT_CHARS_MAX: usize = 300;

/// Returns the label `alert` of a `NotificationUndelivered` that reports `alerts`, which default templates show in the
/// title. It is the first alert's name, followed by "and N more" if the names differ.
pub fn title(alerts: &[&FailedFirstAttempt]) -> String {
    let name = alerts.first().map_or("", |first| first.entry.name());
    let shown = if name.is_empty() { "unnamed".to_owned() } else { one_line(name, NAME_CHARS_MAX) };

    if alerts.iter().all(|other| other.entry.name() == name) {
        shown
    } else {
        format!("{shown} and {} more", alerts.len() - 1)
    }
}

pub fn annotations(watched: &Watched, alerts: &[&FailedFirstAttempt]) -> Labels {
    let mut lines: Vec<String> = alerts.iter().take(LISTED_MAX).map(|one| line(&one.entry.alert())).collect();
    if alerts.len() > LISTED_MAX {
        lines.push(count_line(alerts.len() - LISTED_MAX));
    }

    let cause = one_line(alerts.first().map_or("", |first| &first.error), TEXT_CHARS_MAX);
    let summary = format!("{} could not be delivered to {}", title(alerts), watched.receiver);
    // Default templates sort annotations by name, so `cause` comes first and survives if the text is truncated.
    Labels::from_sorted(&[("cause", cause), (DESCRIPTION, lines.join("\n")), ("summary", summary)])
}

fn count_line(unlisted: usize) -> String {
    format!("and at least {unlisted} more")
}

fn line(alert: &Alert) -> String {
    let name = one_line(alert.name(), NAME_CHARS_MAX);
    let labels = one_line(&label_set(&alert.labels.restricted(|name| name != "alertname")), LABELS_CHARS_MAX);
    let text = ["summary", DESCRIPTION, "message"].iter().find_map(|name| alert.annotations.get(name));
    let text = text.map(|text| format!(": {}", one_line(text, TEXT_CHARS_MAX))).unwrap_or_default();
    format!("{name}{text} {labels} [{}]", alert.fingerprint())
}

fn one_line(text: &str, chars_max: usize) -> String {
    let mut chars = text.trim().chars().map(|c| if c.is_control() { ' ' } else { c });
    let mut line: String = chars.by_ref().take(chars_max).collect();
    if chars.next().is_some() {
        line.push('…');
    }
    line
}

/// Returns the `annotations` of a `NotificationUndelivered` alert with `unlisted` as the count of further alerts; `None`
/// unless that raises the count. It is never lowered, because another node may know of more.
pub fn with_higher_count(annotations: &Labels, unlisted: usize) -> Option<Labels> {
    let (list, last) = annotations.get(DESCRIPTION)?.rsplit_once('\n')?;
    let count: usize = last.strip_circumfix("and at least ", " more")?.parse().ok()?;
    if unlisted <= count {
        return None;
    }

    let description = format!("{list}\n{}", count_line(unlisted));
    Some(Labels::from_pairs(annotations.iter().chain([(DESCRIPTION, &*description)])))
}

/// Returns the `annotations` of a `NotificationUndelivered` alert without the description's lines about `alerts`.
pub fn without(annotations: &Labels, alerts: &[Fingerprint]) -> Labels {
    let is_kept = |line: &&str| fingerprint_in(line).is_none_or(|alert| !alerts.contains(&alert));
    let description = lines(annotations).filter(is_kept).collect::<Vec<_>>().join("\n");
    Labels::from_pairs(annotations.iter().chain([(DESCRIPTION, &*description)]))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use proptest::prelude::*;

    use super::*;
    use crate::{
        alert::{Entry, Interner, accept},
        base::clock::Time,
        pipeline::on_call::alarm_post::post,
    };

    fn failure(number: usize, text: &str) -> FailedFirstAttempt {
        let at = Time::UNIX_EPOCH;
        let labels = Labels::from_pairs([("alertname", text), (text, text), ("number", &number.to_string())]);
        let posted = post(&labels, &Labels::from_pairs([("summary", text)]), "", at, at);
        let entry = Arc::new(Entry::new(accept(&posted, 1, at, &mut Interner::default())));
        FailedFirstAttempt { entry, due_at: at, failed_at: at, error: text.into() }
    }

    #[test]
    fn no_name_is_read_as_a_title_of_several_names() {
        let watched = Watched { receiver: "pager".into(), kind: "webhook".into() };
        let is_read_as_mixed = |names: [&str; 2]| {
            let alerts = [&failure(0, names[0]), &failure(1, names[1])];
            is_mixed(&title(&alerts), &annotations(&watched, &alerts))
        };

        for name in ["Disk", "Disk at 90% or more", "Disk and 1 more", " more", "", &"more ".repeat(40)] {
            assert!(!is_read_as_mixed([name, name]), "{name:?}");
            assert!(is_read_as_mixed([name, "Load"]), "{name:?}");
        }
    }

    #[test]
    fn the_count_of_further_alerts_only_rises() {
        let watched = Watched { receiver: "pager".into(), kind: "webhook".into() };
        let alerts: Vec<_> = (0..15).map(|number| failure(number, "Disk")).collect();
        let of_first = |count| annotations(&watched, &alerts.iter().take(count).collect::<Vec<_>>());

        assert_eq!(with_higher_count(&of_first(12), 5), Some(of_first(15)));
        assert_eq!(with_higher_count(&of_first(12), 2), None);
        assert_eq!(with_higher_count(&of_first(10), 5), None);
    }

    proptest! {
        #[test]
        fn the_alerts_are_read_back_whatever_their_texts_are(
            texts in prop::collection::vec(r"(\n|\r|\[0a\]|\]|é|x{400}| ){1,6}", 1..14),
        ) {
            let alerts: Vec<FailedFirstAttempt> = texts.iter().enumerate().map(|(number, text)| failure(number, text)).collect();
            let watched = Watched { receiver: "pager".into(), kind: "webhook".into() };
            let written = annotations(&watched, &alerts.iter().collect::<Vec<_>>());

            let first: Vec<_> = alerts.iter().take(LISTED_MAX).map(|one| one.entry.fingerprint()).collect();
            prop_assert_eq!(&listed(&written).collect::<Vec<_>>(), &first);
            prop_assert!(written.size() < 12_000);

            let shorter = without(&written, &first[..1]);
            prop_assert_eq!(&listed(&shorter).collect::<Vec<_>>(), &first[1..]);
            prop_assert_eq!(has_unlisted(&shorter), alerts.len() > LISTED_MAX);
        }
    }
}
