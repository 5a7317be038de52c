//! Each mute that held an alert back at a flush is listed, and no other. No line spans a delivery or an end.

use super::{
    Harm, Verdict,
    lines::{Line, list, text},
};
use crate::history::{
    alerts::{Alert, NOBODY, RECEIVERS},
    firings::Firing,
    span::{MINUTE, Ms, Span},
    truth::{Cover, TOLERANCE, TURNS, Truth},
};

pub fn muted<'a, 'j>(lines: &'a [Line<'j>]) -> impl Iterator<Item = &'a Line<'j>> {
    lines.iter().filter(|line| line.kind == "muted" && !line.alerts.is_empty())
}

/// As far as the line says.
pub fn lasts(line: &Line<'_>) -> Span {
    Span::new(line.at, line.last().unwrap_or(line.begins().until))
}

/// Whether the line gives a cause of this kind, which without `mutedBy` is only in its text.
pub fn has_kind(line: &Line<'_>, kind: &str) -> bool {
    let words = match kind {
        "silence" => "silenced by",
        "inhibition" => "inhibited by",
        _ => "time interval",
    };
    line.json.get("mutedBy").map_or(line.text.contains(words), |by| by["kind"] == kind)
}

fn names<'a>(line: &Line<'a>) -> impl Iterator<Item = &'a str> + use<'a> {
    list(&line.json["mutedBy"]["names"]).iter().map(text)
}

fn is_cause(line: &Line<'_>, cover: &Cover) -> bool {
    has_kind(line, cover.kind) && (line.json.get("mutedBy").is_none() || names(line).any(|name| name == cover.name))
}

pub fn check(truth: &Truth<'_>, lines: &[Line<'_>], verdict: &mut Verdict<'_>) {
    for line in muted(lines) {
        if line.count == 1 && (line.last().is_none() || line.json.get("mutedBy").is_none()) {
            verdict.wrong(Harm::FieldAbsent, line);
        }
        if line.alerts.iter().any(|alert| truth.is_unknowable(*alert)) {
            continue;
        }

        if !is_true(truth, line) {
            verdict.wrong(Harm::MuteInvented, line);
        } else if let [alert] = line.alerts[..] {
            check_span(truth, line, alert, verdict);
        }
    }

    let asked_for = truth.firings.iter().filter(|firing| truth.question.filter.matches(firing.alert));
    for firing in asked_for.filter(|firing| !truth.is_unknowable(firing.alert)) {
        for receiver in truth.receivers(firing.alert).into_iter().filter(|receiver| *receiver != NOBODY) {
            check_listed(truth, lines, firing, receiver, verdict);
        }
    }
}

/// The covers that the line gives as its cause, of the receivers that it names.
fn causes(truth: &Truth<'_>, line: &Line<'_>, alert: Alert) -> Vec<Cover> {
    let receivers = truth.receivers(alert).into_iter().filter(|receiver| line.may_be_for(receiver));
    receivers.flat_map(|receiver| truth.covers(alert, receiver)).filter(|cover| is_cause(line, cover)).collect()
}

/// The time in which the flush of one end of a line may lie. At an edge of the period, it may lie beyond. A retry
/// leaves out what its flush found muted.
fn flush_of(truth: &Truth<'_>, line: &Line<'_>, at: Span) -> Span {
    let is_clipped = at.from <= truth.period.from + TOLERANCE
        || truth.question.until.is_some_and(|until| (at.until - until).abs() <= TOLERANCE);
    let receivers = RECEIVERS.into_iter().filter(|receiver| line.may_be_for(receiver));
    let is_after_hang = receivers.flat_map(|receiver| truth.hangs(receiver)).any(|span| span.meets(at));
    let is_retry = is_after_hang
        || truth.requests.iter().any(|retry| {
            let before = Span::new(retry.at - 2 * MINUTE, retry.at - 1);
            at.widened(TOLERANCE).has(retry.at)
                && truth
                    .requests
                    .iter()
                    .any(|it| it.receiver == retry.receiver && !it.is_accepted() && before.has(it.at))
        });
    Span::new(at.from - if is_clipped || is_retry { truth.flush_within() } else { TURNS }, at.until + TURNS)
}

fn is_true(truth: &Truth<'_>, line: &Line<'_>) -> bool {
    let was_muted = |alert: Alert, at: Span| {
        truth.question.filter.matches(alert)
            && truth.firings_of(alert).any(|firing| firing.held.widened(TURNS).meets(at))
            && causes(truth, line, alert).iter().any(|cover| cover.possible.meets(flush_of(truth, line, at)))
    };
    let is_cover = |name: &str| {
        let mut covers = line.alerts.iter().flat_map(|alert| causes(truth, line, *alert));
        covers.any(|cover| cover.name == name && cover.possible.meets(flush_of(truth, line, lasts(line))))
    };

    truth.period.widened(TOLERANCE).has_all_of(Span::new(line.at, line.last().unwrap_or(line.at)))
        && line.alerts.iter().all(|alert| was_muted(*alert, line.begins()))
        && line.alerts.iter().any(|alert| was_muted(*alert, Span::at(line.at)))
        && line.last().is_none_or(|last| line.alerts.iter().any(|alert| was_muted(*alert, Span::at(last))))
        && line
            .receivers
            .iter()
            .all(|receiver| line.alerts.iter().any(|alert| truth.receivers(*alert).contains(receiver)))
        && names(line).all(is_cover)
}

fn deliveries(truth: &Truth<'_>, alert: Alert, receiver: &str) -> Vec<Ms> {
    let accepted = truth.requests.iter().filter(|it| it.receiver == receiver && it.is_accepted());
    accepted.filter(|it| it.mention(alert).is_some_and(|mention| !mention.is_cut)).map(|it| it.at).collect()
}

fn check_span(truth: &Truth<'_>, line: &Line<'_>, alert: Alert, verdict: &mut Verdict<'_>) {
    let Some(last) = line.last().filter(|last| *last > line.begins().until) else { return };
    // One of the line's mutes has lasted for all of this time.
    let during = Span::new(line.begins().until, last);

    if !truth.firings_of(alert).any(|firing| firing.held.widened(TURNS).has_all_of(during)) {
        verdict.wrong(Harm::SpansEnd, line);
    }

    let mut receivers = truth.receivers(alert).into_iter().filter(|receiver| line.may_be_for(receiver));
    let inner = during.widened(-TOLERANCE);
    if receivers.all(|receiver| deliveries(truth, alert, receiver).into_iter().any(|at| inner.has(at))) {
        verdict.lacks(Harm::SpansDelivery, line);
    }

    let covered = causes(truth, line, alert).into_iter().map(|cover| cover.possible).chain(truth.standstill());
    if during.longest_hole(covered) > truth.flush_within() {
        verdict.wrong(Harm::MuteInvented, line);
    }
}

/// Of two causes at one flush, a line may give either.
fn check_listed(truth: &Truth<'_>, lines: &[Line<'_>], firing: &Firing, receiver: &str, verdict: &mut Verdict<'_>) {
    let own = muted(lines).filter(|line| line.alerts.contains(&firing.alert) && line.may_be_for(receiver));
    let listed = Vec::from_iter(own.filter(|line| line.is_at(firing.held.widened(TURNS))).map(|line| {
        // A line that does not say how long it lasts gets the benefit of the doubt.
        let next_delivery = || deliveries(truth, firing.alert, receiver).into_iter().find(|at| *at > line.at + TURNS);
        Span::new(line.at, line.last().or_else(next_delivery).unwrap_or(firing.held.until))
    }));
    let flushes = truth.known_flushes(firing, receiver);

    for cover in truth.covers(firing.alert, receiver) {
        let muted = cover.sure.within(firing.held_without_break()).within(truth.sure_period()).widened(-TURNS);
        let is_lost = |flush: &Ms| muted.has(*flush) && !listed.iter().any(|span| span.widened(TURNS).has(*flush));

        let hole = muted.longest_hole(listed.iter().copied().chain(truth.standstill()).chain(truth.hangs(receiver)));
        if hole > truth.flush_within() || flushes.iter().any(is_lost) {
            verdict.lacks(Harm::MuteLost, (firing.alert, receiver, cover.kind, muted));
        }
    }
}

/// Compares the mutes of a period with those of the `whole` timeline. The truth alone decides all other lines.
pub fn check_part(truth: &Truth<'_>, whole: &[Line<'_>], verdict: &mut Verdict<'_>) {
    let part = Line::all_of(&truth.answer.body);
    let inner = truth.sure_period().widened(-TOLERANCE);
    let is_in = |line: &Line<'_>, at: Ms, others: &[Line<'_>]| {
        let is_same = |other: &Line<'_>| {
            lasts(other).widened(TOLERANCE).has(at)
                && (line.count > 1 || line.receivers.iter().all(|receiver| other.may_be_for(receiver)))
        };
        !inner.has(at) || muted(others).any(is_same)
    };

    for (lines, others) in [(whole, &part[..]), (&part[..], whole)] {
        for line in muted(lines) {
            let spans_period = lasts(line).has_all_of(truth.period.widened(2 * TOLERANCE));
            let has_both_ends = [line.at].into_iter().chain(line.last()).all(|at| is_in(line, at, others));
            if !has_both_ends || (line.count == 1 && spans_period && muted(others).next().is_none()) {
                verdict.lacks(Harm::PartDiffers, line);
            }
        }
    }
}
