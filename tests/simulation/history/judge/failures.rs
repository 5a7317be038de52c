//! The failed attempts are those that the receivers refused in the period, with the right error.

use serde_json::json;

use super::{
    Harm, Verdict,
    lines::{Line, text},
};
use crate::history::{
    alerts::RECEIVERS,
    receivers::{Request, error_text},
    span::{self, Span},
    truth::{Belongs, HANG_MAX, TOLERANCE, Truth},
};

/// A line that stands for one series of attempts.
struct Series<'a> {
    line: &'a Line<'a>,
    during: Span,
    attempts: usize,
    error: &'a str,
}

impl<'a> Series<'a> {
    /// Without the fields, it reads a text like `…; 8 attempts up to 2027-03-20 12:01:00: "…"`.
    fn of(line: &'a Line<'a>) -> Self {
        let in_text = line.text.split_once(" attempts up to ").and_then(|(before, after)| {
            let last = span::read(&json!(format!("{}Z", after.get(..19)?.replace(' ', "T"))))?;
            Some((before.rsplit(' ').next()?.parse().ok()?, last))
        });
        let (attempts, last) = in_text.unwrap_or((1, line.at));

        Series {
            line,
            during: Span::new(line.at, line.last().unwrap_or(last).max(line.at)),
            attempts: line.json["attempts"].as_u64().unwrap_or(attempts) as usize,
            error: line.json.get("error").map_or(line.text, text),
        }
    }

    fn has_error_of(&self, request: &Request) -> bool {
        request.refusal.is_some_and(|status| self.error.contains(&error_text(status)))
    }
}

pub fn check(truth: &Truth<'_>, lines: &[Line<'_>], verdict: &mut Verdict<'_>) {
    for receiver in RECEIVERS {
        let failed = lines.iter().filter(|line| line.kind == "failed" && line.may_be_for(receiver));
        let (single, folded): (Vec<_>, Vec<_>) = failed.partition(|line| line.count == 1);
        let all = Vec::from_iter(single.into_iter().map(Series::of));
        // The receiver does not learn when a node gives up a request that hangs.
        let hanging = truth.requests.iter().filter(|it| it.receiver == receiver && it.hangs());
        let hangs = Vec::from_iter(hanging.map(|it| Span::new(it.at, it.at + HANG_MAX).widened(TOLERANCE)));
        let answered = all.iter().filter(|series| !hangs.iter().any(|span| span.meets(series.during)));
        answered.for_each(|series| check_series(truth, receiver, series, verdict));

        let refused = || truth.requests.iter().filter(|it| it.receiver == receiver && !it.is_accepted());
        let [least, most] =
            [Belongs::Yes, Belongs::Maybe].map(|wanted| refused().filter(|it| truth.has_request(it) >= wanted).count());
        let listed: usize = all.iter().map(|series| series.attempts).sum();
        if listed > most {
            verdict.wrong(Harm::WrongAttempts, (receiver, listed, least..=most));
        } else if listed < least && folded.is_empty() {
            verdict.lacks(Harm::WrongAttempts, (receiver, listed, least..=most));
        }
    }
}

fn check_series(truth: &Truth<'_>, receiver: &str, series: &Series<'_>, verdict: &mut Verdict<'_>) {
    let Series { line, during, attempts, .. } = *series;
    if ["attempts", "error", "last"].iter().any(|field| line.json.get(field).is_none()) {
        verdict.wrong(Harm::FieldAbsent, line);
    }

    let of_group = || truth.requests.iter().filter(|it| line.alerts.iter().any(|alert| it.is_for(receiver, *alert)));
    let refused = |span: Span| {
        let is_listed = move |it: &&Request| span.has(it.at) && truth.has_request(it) > Belongs::No;
        of_group().filter(|it| !it.is_accepted()).filter(is_listed)
    };
    let (outer, inner) = (during.widened(TOLERANCE), during.widened(-TOLERANCE));

    let is_attempt = |at| refused(Span::at(at).widened(TOLERANCE)).next().is_some();
    if !is_attempt(during.from) || !is_attempt(during.until) || attempts > refused(outer).count() {
        verdict.wrong(Harm::WrongAttempts, line);
    } else if attempts < refused(inner).count() {
        verdict.lacks(Harm::WrongAttempts, line);
    }

    // A line cannot end at what only a missing log knows, so those cases count as a lack.
    let mut demand = |harm, is_right: &dyn Fn(&Request) -> bool| {
        if refused(outer).next().is_some() && !refused(outer).any(is_right) {
            verdict.wrong(harm, line);
        } else if !refused(inner).all(is_right) {
            verdict.lacks(harm, line);
        }
    };
    demand(Harm::WrongError, &|request| series.has_error_of(request));
    demand(Harm::WrongAlerts, &|request| line.alerts == truth.shown_in(request));

    if of_group().any(|it| it.is_accepted() && inner.has(it.at) && !truth.shown_in(it).is_empty()) {
        verdict.lacks(Harm::SpansDelivery, line);
    }
}
