//! Each firing is listed once, with its start and its end. None is invented.

use super::{
    Harm, Verdict,
    lines::{Line, Pairing, pair, unfolded},
};
use crate::history::{
    firings::Firing,
    span::Span,
    truth::{TOLERANCE, Truth},
};

pub fn check(truth: &Truth<'_>, lines: &[Line<'_>], verdict: &mut Verdict<'_>) {
    let of_kinds =
        |kinds: &[&str]| unfolded(lines.iter().filter(|line| kinds.contains(&line.kind) && !line.alerts.is_empty()));
    let since = truth.period.from;

    let is_start = |firing: &Firing, line: &Line<'_>| {
        let is_in_time = match line.kind {
            "firing" => firing.start <= since + TOLERANCE && line.is_at(Span::at(since)),
            _ => firing.start >= since - TOLERANCE && line.is_at(Span::at(firing.start)),
        };
        is_in_time && line.alerts.contains(&firing.alert)
    };
    let starts = pair(&truth.firings, |firing| truth.has_start(firing), &of_kinds(&["firing", "fired"]), is_start);
    blame(truth, starts, [Harm::FiringLost, Harm::FiringInvented], verdict);

    let is_end = |firing: &Firing, line: &Line<'_>| line.is_at(firing.end) && line.alerts.contains(&firing.alert);
    let ends = pair(&truth.firings, |firing| truth.has_end(firing), &of_kinds(&["resolved"]), is_end);
    blame(truth, ends, [Harm::EndLost, Harm::EndInvented], verdict);
}

fn blame(
    truth: &Truth<'_>,
    found: Pairing<'_, Firing, Line<'_>>,
    [lost, invented]: [Harm; 2],
    verdict: &mut Verdict<'_>,
) {
    for firing in found.lost.into_iter().filter(|firing| !truth.is_unknowable(firing.alert)) {
        verdict.lacks(lost, firing);
    }
    for line in found.invented.into_iter().filter(|line| !line.alerts.iter().any(|it| truth.is_unknowable(*it))) {
        verdict.wrong(invented, line);
    }
}
