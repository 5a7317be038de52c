//! Why has the true firings and notifications of its alert, and the mutes of its timeline.

use serde_json::Value;

use super::{
    Harm, Verdict, firings,
    lines::{Line, list, text},
    mutes::{has_kind, lasts, muted},
    notifications,
};
use crate::history::{
    alerts::{Alert, FALLBACK, Filter, RECEIVERS},
    span::{self, Ms},
    truth::{TOLERANCE, Truth},
};

/// How the text of an event begins, and the kind of a timeline's line that says the same.
const KINDS: [(&str, &str); 7] = [
    ("Fired", "fired"),
    ("Resolved", "resolved"),
    ("Expired", "resolved"),
    ("Delivered to", "notified"),
    ("Not sent to", "muted"),
    ("Silenced", "silence"),
    ("Acknowledged", "silence"),
];

fn line_of(event: &Value, alert: Alert) -> Option<Line<'_>> {
    let text = text(&event["text"]);
    let receivers = Vec::from_iter(RECEIVERS.into_iter().filter(|receiver| text.contains(receiver)));
    let kind = KINDS.into_iter().find(|(words, _)| text.starts_with(words)).map(|(_, kind)| kind);
    let kind = kind.or(receivers.contains(&FALLBACK).then_some("notified"))?;
    let at = span::read(&event["timestamp"])?;
    Some(Line { kind, at, count: 1, alerts: vec![alert], receivers, text, json: event })
}

/// `whole` is the timeline of the same alert.
pub fn check(truth: &Truth<'_>, whole: &[Line<'_>], verdict: &mut Verdict<'_>) {
    let Filter::One(alert) = truth.question.filter else { return };
    let body = &truth.answer.body;
    // The page of an unknown alert is no JSON, so its gaps cannot be read.
    verdict.may_lack |= body.is_null() && truth.fault.is_some();

    let lines = Vec::from_iter(list(&body["events"]).iter().filter_map(|event| line_of(event, alert)));
    firings::check(truth, &lines, verdict);
    notifications::check(truth, &lines, verdict);

    // The timeline was asked a moment earlier.
    let is_settled = |at: Ms| at < truth.now - 3 * TOLERANCE;
    for line in muted(whole).filter(|line| is_settled(line.at)) {
        // Why tells a silence from when it covered the alert, not from the first flush.
        let is_same = |own: &Line<'_>| match own.kind {
            "silence" => has_kind(line, "silence") && own.at <= line.at + TOLERANCE,
            kind => kind == "muted" && (own.at - line.at).abs() <= 10 * TOLERANCE,
        };
        if !lines.iter().any(is_same) {
            verdict.lacks(Harm::MuteLost, line);
        }
    }
    for own in muted(&lines).filter(|own| is_settled(own.at)) {
        if !muted(whole).any(|line| lasts(line).widened(TOLERANCE).has(own.at)) {
            verdict.lacks(Harm::MuteInvented, own);
        }
    }

    for finding in &mut verdict.findings {
        finding.text = finding.to_string();
        finding.harm = Harm::WhyDiffers;
    }
}
