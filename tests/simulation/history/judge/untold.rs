//! Each firing that nobody was told of is named with a true cause, the most severe first.

use serde_json::Value;

use super::{
    Harm, Verdict,
    lines::{pair, text},
};
use crate::history::{
    alerts::{Alert, NOBODY, SEVERITIES},
    firings::Firing,
    receivers::Request,
    span::{self, MINUTE, Span},
    truth::{Belongs, TOLERANCE, TURNS, Truth},
};

const NOT_KNOWN: &str = "not known";

fn alert_of(entry: &Value) -> Option<Alert> {
    Alert::with_labels(&entry["labels"])
}

pub fn check(truth: &Truth<'_>, verdict: &mut Verdict<'_>) {
    for firing in truth.firings.iter().filter(|firing| belongs(truth, firing) == Belongs::Yes) {
        if causes(truth, firing).is_empty() {
            verdict.wrong(Harm::NoTrueCause, firing);
        }
    }

    let body = &truth.answer.body;
    let Some(entries) = body["untold"].as_array() else { return verdict.wrong(Harm::NoOutcome, "untold") };
    if body["untoldCount"] != entries.len() {
        verdict.wrong(Harm::UntoldLost, ("untoldCount", &body["untoldCount"]));
    }
    let rank = |alert: Alert| SEVERITIES.iter().position(|severity| *severity == alert.severity());
    if !entries.iter().filter_map(alert_of).is_sorted_by_key(rank) {
        verdict.wrong(Harm::UntoldOutOfOrder, Vec::from_iter(entries.iter().filter_map(alert_of)));
    }

    let listed = Vec::from_iter(entries.iter().filter(|it| alert_of(it).is_some_and(|it| !truth.is_unknowable(it))));
    let found = pair(&truth.firings, |it| belongs(truth, it), &listed, |firing, entry| is_it(truth, firing, entry));
    found.lost.into_iter().for_each(|firing| verdict.lacks(Harm::UntoldLost, (firing, causes(truth, firing))));
    found.invented.into_iter().for_each(|entry| verdict.wrong(Harm::UntoldInvented, format_args!("{entry}")));

    for (firing, entry) in found.pairs {
        let causes = causes(truth, firing);
        let cause = text(&entry["cause"]);
        if !causes.contains(&cause) || (cause == "silence" && !names_its_silence(truth, firing, entry)) {
            verdict.wrong(Harm::WrongCause, format_args!("{entry}, true are {causes:?}"));
        }
    }
}

fn belongs(truth: &Truth<'_>, firing: &Firing) -> Belongs {
    let in_period = truth.has_start(firing);
    if in_period == Belongs::No || truth.is_unknowable(firing.alert) {
        return Belongs::No;
    }

    let tellings = truth.tellings(firing);
    let is_told = tellings.iter().any(|telling| telling.is_sure);
    let is_settled = truth.has_ended(firing) == Belongs::Yes
        || firing.alert.receivers().iter().all(|receiver| is_held_back(truth, firing, receiver));
    if is_told && !truth.may_lack {
        Belongs::No
    } else if tellings.is_empty() && is_settled {
        in_period
    } else {
        Belongs::Maybe
    }
}

/// Whether a running firing has surely had its chance with this receiver, and the obstacle is still there.
fn is_held_back(truth: &Truth<'_>, firing: &Firing, receiver: &str) -> bool {
    let recent = Span::new(truth.now - truth.flush_within() - TURNS, truth.now);
    let has_waited = firing.held_without_break().has_all_of(recent) && !truth.is_touched_by_fault(firing);
    let is_muted = || truth.covers(firing.alert, receiver).iter().any(|cover| cover.sure.has_all_of(recent));
    let was_tried = truth
        .requests
        .iter()
        .any(|it| it.receiver == receiver && recent.widened(-TOLERANCE).has(it.at) && truth.was_in(firing, it));
    has_waited && (receiver == NOBODY || is_muted() || was_tried)
}

fn is_it(truth: &Truth<'_>, firing: &Firing, entry: &Value) -> bool {
    let has_end = match span::read(&entry["endsAt"]) {
        Some(end) => truth.has_ended(firing) > Belongs::No && firing.end.widened(TOLERANCE).has(end),
        None => truth.has_ended(firing) < Belongs::Yes || truth.may_lack,
    };
    alert_of(entry) == Some(firing.alert)
        && span::read(&entry["startsAt"]).is_some_and(|start| (start - firing.start).abs() <= TOLERANCE)
        && has_end
}

fn was_covered(truth: &Truth<'_>, firing: &Firing, cover: Span) -> bool {
    !firing.was_never_held() && cover.widened(TOLERANCE).meets(truth.so_far(firing.held))
}

fn names_its_silence(truth: &Truth<'_>, firing: &Firing, entry: &Value) -> bool {
    truth.course.silences.iter().any(|silence| {
        entry["silence"] == *silence.id
            && entry["author"] == silence.author
            && silence.filter.matches(firing.alert)
            && was_covered(truth, firing, silence.during)
    })
}

/// The causes that may have kept the firing from one of its receivers.
fn causes(truth: &Truth<'_>, firing: &Firing) -> Vec<&'static str> {
    let is_touched = truth.is_touched_by_fault(firing);
    let mut all = Vec::from_iter((is_touched || truth.may_lack).then_some(NOT_KNOWN));

    for &receiver in firing.alert.receivers() {
        let covers = truth.covers(firing.alert, receiver).into_iter();
        all.extend(covers.filter(|cover| was_covered(truth, firing, cover.possible)).map(|cover| cover.kind));

        let standstill = truth.standstill().filter(|span| span.meets(firing.held));
        let was_flushed = firing.held_without_break().longest_hole(standstill.into_iter()) > truth.flush_within()
            || !truth.known_flushes(firing, receiver).is_empty();
        let requests = || truth.requests.iter().filter(|request| request.is_for(receiver, firing.alert));

        // A firing can end while its group waits for the next retry.
        let retries = Span::new(firing.held.from - MINUTE, firing.held.until + truth.flush_within());
        let has_failed = requests().any(|it| !it.is_accepted() && (retries.has(it.at) || truth.was_in(firing, it)));

        // A cut alert counts as notified, so it is not sent again if it fires anew before a flush has seen its end.
        let is_cut = |request: &Request| request.mention(firing.alert).is_some_and(|it| it.is_cut && it.fires);
        let was_cut = requests().any(|it| is_cut(it) && truth.was_in(firing, it))
            || requests().rfind(|it| it.at <= firing.held.from).is_some_and(is_cut);

        let others = [
            ("no integration", receiver == NOBODY),
            ("ended before flush", truth.has_ended(firing) > Belongs::No && !was_flushed),
            (
                "failing receiver",
                has_failed && (!firing.was_never_held() || requests().any(|it| truth.was_in(firing, it))),
            ),
            ("max_alerts", was_cut),
        ];
        all.extend(others.into_iter().filter(|(_, is_true)| *is_true).map(|(cause, _)| cause));
    }
    all
}
