//! For each firing and receiver, Why gives the time of the first message or a true reason.

use serde_json::Value;

use super::{
    Harm, Verdict,
    lines::{list, text},
    untold::{causes, has_times, is_sure_loss},
};
use crate::history::{
    alerts::Filter,
    firings::Firing,
    span,
    truth::{TOLERANCE, Truth},
};

const STILL_OPEN: &str = "still open";
/// The words of a reason, and the cause that they stand for.
const CAUSES: [(&str, &str); 11] = [
    ("silenced by", "silence"),
    ("acknowledged by", "silence"),
    ("inhibited by", "inhibition"),
    ("muted by", "time interval"),
    ("has no integration", "no integration"),
    ("before its group was flushed", "ended before flush"),
    ("already over", "ended before flush"),
    ("cut from the message", "max_alerts"),
    ("delivery failed", "failing receiver"),
    ("did not get through", "failing receiver"),
    ("still had it", STILL_OPEN),
];

pub fn check(truth: &Truth<'_>, verdict: &mut Verdict<'_>) {
    let Filter::One(alert) = truth.question.filter else { return };
    let body = &truth.answer.body;
    if body.is_null() || truth.is_unknowable(alert) {
        return;
    }

    let outcomes = list(&body["firings"]);
    for outcome in outcomes.iter().filter(|entry| entry["receiver"].is_string()) {
        let mut firings = truth.firings_of(alert).filter(|firing| has_times(truth, firing, outcome));
        if !firings.any(|firing| is_true(truth, firing, outcome)) {
            verdict.wrong(Harm::WrongReason, format_args!("{outcome}"));
        }
    }

    for firing in truth.firings_of(alert) {
        let tellings = truth.tellings(firing);
        for receiver in truth.receivers(alert) {
            let is_told = tellings.iter().any(|it| it.is_sure && it.receiver == receiver);
            let is_it = |outcome: &Value| outcome["receiver"] == receiver && has_times(truth, firing, outcome);
            if (is_told || is_sure_loss(truth, firing, receiver)) && !outcomes.iter().any(is_it) {
                verdict.lacks(Harm::WrongReason, ("no outcome", firing, receiver));
            }
        }
    }
}

fn is_true(truth: &Truth<'_>, firing: &Firing, outcome: &Value) -> bool {
    let receiver = text(&outcome["receiver"]);
    let mut tellings = truth.tellings(firing);
    tellings.retain(|telling| telling.receiver == receiver);
    let first = tellings.iter().filter(|telling| telling.is_sure).map(|telling| telling.at).min();

    if let Some(said) = span::read(&outcome["notifiedAt"]) {
        let is_first = truth.may_lack || first.is_none_or(|first| said <= first + TOLERANCE);
        return is_first && tellings.iter().any(|telling| (telling.at - said).abs() <= TOLERANCE);
    }

    let reason = text(&outcome["reason"]);
    match CAUSES.into_iter().find(|(words, _)| reason.contains(words)).map(|(_, cause)| cause) {
        Some(STILL_OPEN) => !tellings.is_empty() && (first.is_none() || truth.may_lack),
        Some(cause) => first.is_none() && causes(truth, firing, receiver).contains(&cause),
        None => false,
    }
}
