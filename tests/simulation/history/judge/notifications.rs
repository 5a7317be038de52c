//! The notifications are those that the receivers accepted in the period, with the alerts that they had.

use super::{
    Harm, Verdict,
    lines::{Line, pair, unfolded},
};
use crate::history::{
    alerts::FALLBACK,
    receivers::Request,
    span::Span,
    truth::{Belongs, Truth},
};

pub fn check(truth: &Truth<'_>, lines: &[Line<'_>], verdict: &mut Verdict<'_>) {
    let belongs = |request: &Request| if request.is_accepted() { truth.has_request(request) } else { Belongs::No };
    let fits = |request: &Request, line: &Line<'_>| {
        let is_of_group = line.alerts.is_empty() || line.alerts.iter().any(|it| request.is_for(request.receiver, *it));
        line.is_at(Span::at(request.at)) && line.may_be_for(request.receiver) && is_of_group
    };
    let found = pair(truth.requests, belongs, &unfolded(lines.iter().filter(|line| line.kind == "notified")), fits);

    found.lost.into_iter().for_each(|request| verdict.lacks(Harm::NotificationLost, request));
    found.invented.into_iter().for_each(|line| verdict.wrong(Harm::NotificationInvented, line));
    for (request, line) in found.pairs {
        // Only the node that sent a message knows exactly what it had.
        // Two messages within a second may have been paired crosswise.
        let is_told = |it: &Request| it.is_accepted() && fits(it, line) && line.alerts == truth.shown_in(it);
        let is_listed =
            |it: &Line<'_>| it.kind == "notified" && fits(request, it) && it.alerts == truth.shown_in(request);
        let is_right = truth.requests.iter().any(is_told) && lines.iter().any(is_listed);
        if line.count == 1 && request.receiver != FALLBACK && !is_right {
            verdict.lacks(Harm::WrongAlerts, (line, request));
        }
    }
}
