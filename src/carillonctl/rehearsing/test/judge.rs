//! Runs one test in virtual time, and describes where the outcome differs from the expectations.

use std::{
    collections::{BTreeSet, HashMap},
    ops::ControlFlow,
};

use super::{
    file::{self, Test},
    results::Verdict,
    timeline::{self, Got, Line, LineKind},
};
use crate::{
    alert::{Labels, label_set},
    app::rehearsal::{self, Event, Firing, RehearsalError, Script, ScriptedSilence},
    base::clock::delta,
    carillonctl::{
        context::Context,
        error::CtlError,
        parse,
        rehearsing::{
            rendered::Renderer,
            unsendable,
            wording::{length, name_of, offset},
        },
        table::Table,
        terminal::wrapped,
    },
    config::Loaded,
    integrations::Reason,
    net::settings::values::PromDuration,
    pipeline::Router,
};

const NOTIFICATIONS_MAX: usize = 20_000;
/// The maximum number of lines shown of a failed test's timeline. Of a longer timeline, only the lines around the
/// differences are shown.
const LINES_MAX: usize = 40;

/// The outcome of running a test: the notifications, and the reasons why alerts were muted.
pub struct Played {
    pub got: Vec<Got>,
    reasons: BTreeSet<Line>,
}

/// The errors in a test's definition, each as a YAML path within the test and a message.
pub type Mistakes = Vec<(String, String)>;

pub async fn judge(test: &Test, loaded: &Loaded, context: &Context) -> Result<Verdict, Mistakes> {
    let mut mistakes = test.unknown_names(&loaded.config);
    if !test.expects_anything() {
        mistakes.extend(of_whole_test("the test expects nothing; --print writes its expected_notifications"));
    }
    if !mistakes.is_empty() {
        return Err(mistakes);
    }

    let mut text = routing(test, loaded);
    if let Some(expected) = &test.expected_notifications {
        let Played { mut got, reasons } = play(test, loaded, context)?;
        text += &render(test, &mut got, loaded, context).await.map_err(of_whole_test)?;

        let mut lines = timeline::compare(test.start(), expected, &got);
        if lines.iter().any(|line| line.kind != LineKind::Agrees) {
            lines.extend(reasons);
            lines.sort();
            text += &table(&lines);
        }
    } else {
        let first = unsendable::first_messages(loaded, script(test).firings, context).map_err(of_whole_test)?;
        let mut got: Vec<Got> = first.into_iter().map(|sent| Got { sent, rendered: None }).collect();
        text += &render(test, &mut got, loaded, context).await.map_err(of_whole_test)?;
    }

    Ok(if text.is_empty() { Verdict::Passed } else { Verdict::Failed(text) })
}

/// Wraps the error `what` as a mistake in a test's definition that concerns the whole test, and so has no YAML path.
fn of_whole_test(what: impl ToString) -> Mistakes {
    vec![(String::new(), what.to_string())]
}

fn script(test: &Test) -> Script {
    let start = test.start();
    let end = test.start() + delta(test.duration());
    // Offsets far beyond the test's end are capped. They have no effect, and could overflow a `Time`.
    let at =
        |offset: PromDuration| start + delta(offset.0.min(test.duration() * 2 + std::time::Duration::from_secs(2)));

    let firing = |alert: &file::Alert| Firing {
        labels: parse::labels(&alert.labels),
        annotations: Labels::from_pairs(&alert.annotations),
        from: at(alert.from),
        until: alert.until.map(at),
    };
    let silence = |silence: &file::Silence| ScriptedSilence {
        matchers: silence.matchers.0.clone(),
        comment: silence.comment.clone(),
        from: at(silence.from),
        until: silence.until.map(at),
    };

    let firings = test.alerts.iter().map(firing).collect();
    let silences = test.silences.iter().map(silence).collect();
    Script { start, end, firings, silences, silences_hold_ends: !test.silences_send_resolved, time_limit: None }
}

/// Checks `expected_receivers` and `expected_inhibited` of each alert, and returns a line for each mismatch.
fn routing(test: &Test, loaded: &Loaded) -> String {
    let firings = script(test).firings;
    let router = Router::new(&loaded.config.route);
    let mut text = String::new();
    let mut inhibitors = HashMap::new();

    for (alert, Firing { labels, from, .. }) in test.alerts.iter().zip(&firings) {
        if alert.expected_receivers.is_none() && alert.expected_inhibited.is_none() {
            continue;
        }

        let firing = || firings.iter().filter(|other| other.fires_at(*from)).map(|other| &other.labels);
        inhibitors.retain(|at, _| *at == from);
        let inhibitor = inhibitors.entry(from).or_insert_with(|| rehearsal::inhibitor(&loaded.config, firing(), *from));
        let inhibited = inhibitor.inhibited_by(labels, *from);

        let name = label_set(labels);
        match (inhibited, alert.expected_inhibited.unwrap_or(false)) {
            (None, true) => text += &format!("    {name} is not inhibited\n"),
            (Some((source, rule)), false) => {
                let source = firing().find(|other| other.fingerprint() == source).map(label_set).unwrap_or_default();
                text += &format!("    {name} is inhibited by {source} (inhibit_rules[{rule}])\n");
            }
            _ => {}
        }

        let receivers: Vec<&str> = router.routes_of(labels).map(|route| &*route.receiver).collect();
        if let Some(expected) = &alert.expected_receivers
            && *expected != receivers
        {
            text += &format!("    {name} goes to [{}], not to [{}]\n", receivers.join(", "), expected.join(", "));
        }
    }

    text
}

pub fn play(test: &Test, loaded: &Loaded, context: &Context) -> Result<Played, Mistakes> {
    let script = Script { time_limit: context.time_left(), ..script(test) };

    let mut played = Played { got: Vec::new(), reasons: BTreeSet::new() };
    let rehearsed = rehearsal::rehearse(loaded, context.mode, &script, |event| {
        match event {
            Event::Sent(sent) => played.got.push(Got { sent: *sent, rendered: None }),
            Event::Decided(decision) => played.reasons.extend(timeline::reasons(test.start(), &decision)),
        }
        if played.got.len() > NOTIFICATIONS_MAX { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });

    match rehearsed {
        Err(RehearsalError::Silence { index, reason }) => Err(vec![(format!("silences[{index}]"), reason)]),
        Err(error) => Err(of_whole_test(error)),
        Ok(()) if played.got.len() > NOTIFICATIONS_MAX => {
            Err(vec![("duration".to_owned(), format!("more than {NOTIFICATIONS_MAX} notifications are sent"))])
        }
        Ok(()) => Ok(played),
    }
}

/// Renders the messages of the notifications that a test run has sent (`all`). If the test checks a receiver's texts
/// with `contains`, they are stored in its notifications. Returns a line for each distinct rendering error, ignoring
/// repeated notifications.
async fn render(test: &Test, all: &mut [Got], loaded: &Loaded, context: &Context) -> Result<String, CtlError> {
    let about_text = || test.expected_notifications.iter().flatten().filter(|each| !each.contains.0.is_empty());
    let renderer = Renderer::of(loaded)?;

    let mut known = BTreeSet::new();
    let mut text = String::new();
    for Got { sent, rendered } in all {
        if context.time_left().is_some_and(|left| left.is_zero()) {
            return Err(RehearsalError::Timeout.into());
        }

        if about_text().any(|expected| expected.receiver == *sent.notification.receiver) {
            *rendered = Some(renderer.render(sent).await);
        }

        let target = format!("{} {}", sent.notification.receiver, name_of(&sent.integration));
        if sent.notification.reason != Reason::RepeatIntervalElapsed
            && let Some(error) = renderer.failure(sent).await
            && known.insert((target.clone(), error.clone()))
        {
            let at = length(offset(test.start(), sent.notification.now));
            text += "    ";
            text += &wrapped(&format!("the message to {target} at {at} cannot be built: {error}"), "      ");
        }
    }

    Ok(text)
}

fn table(lines: &[Line]) -> String {
    let differs = |line: &Line| matches!(line.kind, LineKind::Missing | LineKind::Unexpected);
    let is_near = |index: usize| lines.iter().take(index + 3).skip(index.saturating_sub(2)).any(differs);
    let shown = lines.iter().enumerate().filter(|(index, _)| lines.len() <= LINES_MAX || is_near(*index));

    let mut table = Table::default();
    let mut left_out = lines.len();
    for (_, line) in shown.take(LINES_MAX) {
        let sign = match line.kind {
            LineKind::Missing => '-',
            LineKind::Unexpected => '+',
            LineKind::Agrees | LineKind::Reason => ' ',
        };
        table.open_row(&[&format!("  {sign} {}", line.when), &line.receiver, &line.alerts, &line.remark]);
        left_out -= 1;
    }

    let mut text = table.fitted();
    if left_out > 0 {
        text += &format!("    and {left_out} more lines\n");
    }
    text
}
