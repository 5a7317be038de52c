//! The hand-over of a shift as text: what was notified, what is open, and what changes next.

use std::{collections::BTreeMap, fmt::Write as _, sync::Arc};

use chrono::TimeDelta;

use crate::{
    alert::{has_heartbeat_name, matcher::Matcher, own::is_drill_alert},
    base::clock::Time,
    config::Config,
    history::merged::{
        FLAPPING_FROM, Failure, MergedHistory,
        report::{Report, ReportOptions, Row},
    },
    pipeline::on_call::EXPECTED_LABEL,
    state::silence::{Silence, State},
    web::ui::{
        context::Context,
        html::{count, cut, shown_text},
        shared::{distinct::Names, filter::Filter, held, silence_text::note_of},
        snapshot::{AlertState, Group, ShownAlert, Snapshot, failing::plain_error},
    },
};

pub const SHIFT: TimeDelta = TimeDelta::hours(12);
/// The usual maximum number of lines in a section.
const LINES_MAX: usize = 10;
/// The maximum number of lines for alerts that fire, and for those that were never delivered. It is high because the
/// next shift has to take them over, and any severity may have paged. Firing alerts above warning are listed beyond it.
const ALERT_LINES_MAX: usize = 50;

/// An integration whose last attempt has failed.
pub struct LastFailure {
    pub receiver: Arc<str>,
    pub at: Time,
    error: String,
}

impl LastFailure {
    /// Returns the configured integrations whose last attempt in `history` failed. `history` must still include the
    /// notifications of heartbeats, the alerts that always fire.
    pub fn all(config: &Config, history: &MergedHistory) -> Vec<LastFailure> {
        let configured = |failure: &Failure| {
            let kind = failure.target.integration_in(config)?.kind;
            let error = format!("{kind}: {}", plain_error(&failure.error));
            Some(LastFailure { receiver: Arc::clone(&failure.target.receiver), at: failure.last, error })
        };
        history.last_failures().into_iter().filter_map(configured).collect()
    }
}

pub fn text(
    cx: &Context<'_>,
    filter: &Filter,
    report: &Report,
    options: &ReportOptions,
    silences: &[Arc<Silence>],
    failures: &[LastFailure],
) -> String {
    let mut out =
        format!("Shift from {} to {} ({})\n", options.time(report.from), options.time(report.until), report.time_zone);
    for gap in &report.gaps {
        let _ = writeln!(out, "{}", shown_text(gap));
    }

    let held = held::matching(cx, filter);
    if !held.is_empty() {
        let _ = writeln!(out, "{}", held::text(cx, &held).text());
    }

    let alerts = alerts_for_people(cx.snapshot, filter);
    let failures = failures.iter().filter(|failure| failure.at >= report.from);
    failing_receivers(&mut out, cx.snapshot, filter, failures, options);
    never_delivered(&mut out, report);
    for untold in &report.untold.untold_sections {
        section(&mut out, &untold.heading(), untold.texts(ALERT_LINES_MAX), usize::MAX);
    }
    firing_alerts(&mut out, cx.snapshot, &alerts, options);
    coming_silences(&mut out, cx, filter, &alerts, options, silences);
    notifications(&mut out, report);

    out.trim_end().to_owned()
}

/// Writes the section of failing receivers. A receiver is listed even if nothing is pending for it any more, because
/// its next notification would probably fail too.
fn failing_receivers<'f>(
    out: &mut String,
    snapshot: &Snapshot,
    filter: &Filter,
    last_failures: impl Iterator<Item = &'f LastFailure>,
    options: &ReportOptions,
) {
    let mut lines = BTreeMap::new();
    for LastFailure { receiver, at, error } in last_failures {
        lines.insert(&**receiver, format!("{receiver}: {} (last attempt, {})", cut(error, 120), options.time(*at)));
    }
    for group in snapshot.groups.iter().filter(|group| filter.matches_group(group)) {
        let Some(failure) = &group.failure else { continue };
        let mut alerts = group.members.iter().filter_map(|index| snapshot.alerts.get(*index));
        if !filter.items.is_empty() && !alerts.any(|alert| filter.matches(alert)) {
            continue;
        }

        let name = &*group.info.receiver.name;
        lines.insert(name, format!("{name}: {}", cut(failure.error.as_deref().unwrap_or("no answer"), 120)));
    }

    let failing: Vec<String> = lines.into_values().collect();
    if !failing.is_empty() {
        section(out, "Receivers that fail", failing, LINES_MAX);
    }
}

fn never_delivered(out: &mut String, report: &Report) {
    if report.total.never_delivered == 0 {
        return;
    }

    let line = |row: &Row| {
        format!("{}× {} to {}", row.never_delivered, cut(row.value.as_deref().unwrap_or_default(), 80), row.receiver)
    };
    let mut lines: Vec<String> = report.subjects.iter().filter(|row| row.never_delivered > 0).map(line).collect();
    if report.subjects_left_out > 0 {
        lines.push("any among the rows that did not fit".to_owned());
    }

    let title = format!("{} never delivered", count(report.total.never_delivered, "firing", "firings"));
    section(out, &title, lines, ALERT_LINES_MAX);
}

/// Returns the alerts that match `filter` and notify a person, the most severe first. That excludes always-firing
/// heartbeats and the test alerts of `carillonctl cluster drill`.
fn alerts_for_people<'s>(snapshot: &'s Snapshot, filter: &Filter) -> Vec<&'s ShownAlert> {
    let is_wanted = |alert: &&ShownAlert| {
        let is_for_people = |group: &&Group| group.has_integrations() && !has_heartbeat_name(&group.info.receiver.name);
        filter.matches(alert)
            && !has_heartbeat_name(alert.name())
            && !is_drill_alert(alert.labels())
            && snapshot.groups_of(alert).into_iter().filter(is_for_people).any(|group| filter.matches_group(group))
    };

    let mut alerts: Vec<&ShownAlert> = snapshot.alerts.iter().filter(is_wanted).collect();
    alerts.sort_by_key(|alert| (alert.severity.rank(), alert.starts_at, alert.entry.fingerprint()));
    alerts
}

fn firing_alerts(out: &mut String, snapshot: &Snapshot, alerts: &[&ShownAlert], options: &ReportOptions) {
    let mut open = BTreeMap::new();
    let mut taken = BTreeMap::new();
    let mut muted = BTreeMap::new();
    let mut silenced = BTreeMap::new();
    for &alert in alerts {
        let kind = (&alert.severity, alert.name(), alert.labels().get(EXPECTED_LABEL));
        match snapshot.acknowledgement(alert) {
            Some(silence) => taken.entry((kind, &silence.created_by)).or_insert((alert, silence, 0)).2 += 1,
            None if alert.state() == AlertState::Active => open.entry(kind).or_insert((alert, 0)).1 += 1,
            None if alert.state() == AlertState::Muted => muted.entry(kind).or_insert((alert, 0)).1 += 1,
            None if alert.state() == AlertState::Silenced && alert.severity.level().is_serious() => {
                silenced.entry(kind).or_insert((alert, 0)).1 += 1;
            }
            None => {}
        }
    }

    let names = Names::among(&alerts.iter().map(|alert| alert.labels()).collect::<Vec<_>>());
    let named = |alert: &ShownAlert, count: usize| {
        let name = names.of(alert.labels());
        if count > 1 { format!("{name} and {} more", count - 1) } else { name }
    };
    let open_max = open.keys().filter(|(severity, ..)| severity.level().is_serious()).count().max(ALERT_LINES_MAX);
    let taken_max =
        taken.keys().filter(|((severity, ..), _)| severity.level().is_serious()).count().max(ALERT_LINES_MAX);

    let line = |(alert, n): (&ShownAlert, usize)| {
        format!("{} ({}), since {}", named(alert, n), alert.severity.word(), options.time(alert.starts_at))
    };
    section(out, "Firing, and nobody is on it", open.into_values().map(line).collect(), open_max);
    if !muted.is_empty() {
        section(out, "Muted by time", muted.into_values().map(line).collect(), ALERT_LINES_MAX);
    }
    if !silenced.is_empty() {
        let line = |(alert, n): (&ShownAlert, usize)| {
            let silences = alert.silenced_by.iter().filter_map(|id| snapshot.silences.get(id));
            let last = silences.max_by_key(|silence| silence.ends_at);
            let by =
                last.map(|it| format!("; silenced by {} until {}", cut(&it.created_by, 40), options.time(it.ends_at)));
            line((alert, n)) + &by.unwrap_or_default()
        };
        section(out, "Firing under a silence", silenced.into_values().map(line).collect(), ALERT_LINES_MAX);
    }

    let taken = taken.into_values().map(|(alert, silence, n)| {
        let note = note_of(silence).map(|note| format!(" ({})", cut(note, 120))).unwrap_or_default();
        format!("{}: {} since {}{note}", named(alert, n), cut(&silence.created_by, 40), options.time(silence.starts_at))
    });
    section(out, "Somebody is on it", taken.collect(), taken_max);
}

fn coming_silences(
    out: &mut String,
    cx: &Context<'_>,
    filter: &Filter,
    alerts: &[&ShownAlert],
    options: &ReportOptions,
    silences: &[Arc<Silence>],
) {
    let now = cx.request.time.now;
    let mut changes = Vec::new();
    for silence in silences.iter().filter(|silence| silence.is_usable() && silence.acknowledgement().is_none()) {
        let (at, verb) = if silence.state(now) == State::Pending {
            (silence.starts_at, "begins")
        } else {
            (silence.ends_at, "ends")
        };

        let changes_soon = silence.state(now) != State::Expired && at - now <= SHIFT;
        if changes_soon && concerns(cx, silence, filter, alerts) {
            let matchers: Vec<String> = silence.matcher_sets.iter().flatten().map(ToString::to_string).collect();
            let matchers = cut(&matchers.join(" "), 120);
            let comment = cut(silence.schedule().map_or(silence.free_text(), |(_, text)| text), 80);
            let author = cut(&silence.created_by, 40);
            changes.push((at, format!("{} {verb}: {matchers} ({author}: {comment})", options.time(at))));
        }
    }

    changes.sort();
    section(out, "Silences in the next 12 hours", changes.into_iter().map(|(_, line)| line).collect(), LINES_MAX);
}

fn notifications(out: &mut String, report: &Report) {
    let line = |row: &Row| {
        let flapping = if row.most_firings >= FLAPPING_FROM {
            format!(", flapping {}×", row.most_firings)
        } else {
            String::new()
        };
        format!("{}× {} to {}{flapping}", row.firing, cut(row.value.as_deref().unwrap_or_default(), 80), row.receiver)
    };

    let total = &report.total;
    let title = format!("{}, {} at night", count(total.firing, "notification", "notifications"), total.at_night);
    section(out, &title, report.subjects.iter().filter(|row| row.firing > 0).map(line).collect(), LINES_MAX);
}

/// Whether `silence` is relevant to a shift hand-over that is restricted by `filter`. That is judged by the alerts that
/// the silence matches now, or else by the label values in its matchers.
fn concerns(cx: &Context<'_>, silence: &Silence, filter: &Filter, alerts: &[&ShownAlert]) -> bool {
    if !filter.is_empty() && cx.snapshot.silences.contains_key(&silence.id) {
        return alerts.iter().any(|alert| alert.silenced_by.contains(&silence.id));
    }

    let excludes = |own: &Matcher, wanted: &Matcher| {
        own.name() == wanted.name()
            && own.literals().is_some_and(|values| !values.iter().any(|value| wanted.matches_value(value)))
    };
    silence.matcher_sets.iter().any(|set| !set.iter().any(|own| filter.matchers().any(|wanted| excludes(own, wanted))))
}

fn section(out: &mut String, title: &str, lines: Vec<String>, most: usize) {
    let _ = writeln!(out, "\n{title}:{}", if lines.is_empty() { " none" } else { "" });
    for line in lines.iter().take(most) {
        let _ = writeln!(out, "- {}", shown_text(line));
    }
    if lines.len() > most {
        let _ = writeln!(out, "- and {} more", lines.len() - most);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn firings_that_were_never_delivered_are_listed_if_there_are_any() {
        let row = |name: &str, firing, never_delivered| Row {
            value: Some(name.to_owned()),
            receiver: "pager".into(),
            firing,
            never_delivered,
            ..Row::default()
        };
        let listed = |total, subjects| {
            let mut out = String::new();
            never_delivered(&mut out, &Report { total, subjects, ..Report::default() });
            out
        };

        assert_eq!(listed(row("", 4, 0), vec![row("Sent", 4, 0)]), "");
        assert_eq!(
            listed(row("", 5, 3), vec![row("Sent", 4, 0), row("Both", 1, 2), row("Lost", 0, 1)]),
            "\n3 firings never delivered:\n- 2× Both to pager\n- 1× Lost to pager\n"
        );
    }
}
