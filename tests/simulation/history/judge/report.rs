//! The Report counts what the receivers got in the period.

use serde_json::Value;

use super::{Harm, Verdict, lines::list};
use crate::history::{
    alerts::{FALLBACK, Filter, RECEIVERS},
    receivers::Request,
    span::Span,
    truth::{Belongs, Truth},
};

const COLUMNS: [&str; 4] = ["firing", "resolved", "failedAttempts", "repeats"];

pub fn check(truth: &Truth<'_>, verdict: &mut Verdict<'_>) {
    let body = &truth.answer.body;
    for column in COLUMNS {
        let number = |row: &Value| row[column].as_u64().unwrap_or(0) as usize;
        check_figure(truth, None, column, number(&body["total"]), verdict);

        for receiver in RECEIVERS {
            let rows = list(&body["receivers"]).iter().filter(|row| row["receiver"] == receiver);
            check_figure(truth, Some(receiver), column, rows.map(number).sum(), verdict);
        }
    }
}

fn check_figure(truth: &Truth<'_>, receiver: Option<&str>, column: &str, said: usize, verdict: &mut Verdict<'_>) {
    let requests = truth.requests.iter().filter(|request| receiver.is_none_or(|receiver| request.receiver == receiver));
    let counted = Vec::from_iter(requests.map(|it| truth.has_request(it).min(counts_in(truth, it, column))));
    let [least, most] = [Belongs::Yes, Belongs::Maybe].map(|wanted| counted.iter().filter(|it| **it >= wanted).count());

    let harm = if column == "repeats" { Harm::WrongRepeats } else { Harm::ReportDiffers };
    let what = (receiver.unwrap_or("total"), column, said, least..=most);
    if said > most {
        verdict.wrong(harm, what);
    } else if said < least {
        verdict.lacks(harm, what);
    }
}

fn counts_in(truth: &Truth<'_>, request: &Request, column: &str) -> Belongs {
    let shown = truth.shown_in(request);
    let is_alarm = request.receiver == FALLBACK;
    let fires = is_alarm || request.mentions.iter().any(|mention| mention.fires && shown.contains(&mention.alert));

    let counts = match column {
        "failedAttempts" => return if request.is_accepted() { Belongs::No } else { Belongs::Yes },
        _ if !request.is_accepted() => Belongs::No,
        "repeats" if fires || truth.may_lack => is_repeat(truth, request),
        // Only the node that sent a message knows exactly what it had.
        "firing" | "resolved" if truth.may_lack => Belongs::Maybe,
        "firing" if fires => Belongs::Yes,
        "resolved" if !fires && !shown.is_empty() => Belongs::Yes,
        _ => Belongs::No,
    };
    // Under a filter, an alarm may count for the alerts that it lists, or only for itself.
    if is_alarm && !matches!(truth.question.filter, Filter::All) { counts.min(Belongs::Maybe) } else { counts }
}

/// Whether `repeat_interval` caused the message, and not the end of a silence.
fn is_repeat(truth: &Truth<'_>, request: &Request) -> Belongs {
    let is_of_group = |other: &Request| request.mentions.iter().any(|it| other.is_for(request.receiver, it.alert));
    let before = truth.requests.iter().rfind(|it| it.is_accepted() && it.at < request.at && is_of_group(it));
    // The interval counts from the flush of the message before, which retries may have delayed.
    let waited = Span::new(before.map_or(0, |it| it.at) - truth.flush_within(), request.at);

    let has_silence_ended = truth.course.silences.iter().any(|silence| {
        waited.has(silence.during.until) && request.mentions.iter().any(|it| silence.filter.matches(it.alert))
    });
    match request.says_repeat {
        true if !has_silence_ended => Belongs::Yes,
        true if waited.length() >= truth.course.life.repeat_interval => Belongs::Maybe,
        _ => Belongs::No,
    }
}
