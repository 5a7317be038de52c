//! Each loss is named with its receiver, and so is each firing that no receiver got. Every cause is true for its
//! receiver. Losses come first, and the most severe first among them.

use serde_json::Value;

use super::{
    Harm, Verdict,
    lines::{list, text},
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

/// The causes in their order. Those of one rank may be mixed.
const RANKS: [&[&str]; 4] = [
    &["failing receiver", "max_alerts"],
    &["no integration", "ended before flush"],
    &["silence", "inhibition", "time interval"],
    &[NOT_KNOWN],
];

fn rank(entry: &Value) -> Option<usize> {
    RANKS.iter().position(|causes| causes.contains(&text(&entry["cause"])))
}

pub fn check(truth: &Truth<'_>, verdict: &mut Verdict<'_>) {
    let body = &truth.answer.body;
    let Some(entries) = body["untold"].as_array() else { return verdict.wrong(Harm::NoOutcome, "untold") };
    let lines = list(&body["untoldSections"]).iter().flat_map(|section| list(&section["lines"]));
    let counted: u64 = lines.filter_map(|line| line["count"].as_u64()).sum();
    if body["untoldCount"] != entries.len() || body["untoldCount"] != counted {
        verdict.wrong(Harm::UntoldLost, ("untoldCount", &body["untoldCount"], counted));
    }

    let severity = |alert: Alert| SEVERITIES.iter().position(|severity| *severity == alert.severity());
    let order = Vec::from_iter(entries.iter().filter_map(|entry| Some((rank(entry), severity(alert_of(entry)?)))));
    if !order.is_sorted() {
        verdict.wrong(Harm::UntoldOutOfOrder, order);
    }

    for (index, entry) in entries.iter().enumerate() {
        let is_same = |other: &Value| ["labels", "startsAt", "receiver"].iter().all(|key| other[key] == entry[key]);
        if entries[..index].iter().any(is_same) {
            verdict.wrong(Harm::UntoldInvented, format_args!("twice: {entry}"));
        } else if alert_of(entry).is_some_and(|alert| !truth.is_unknowable(alert)) {
            check_entry(truth, entry, verdict);
        }
    }
    for firing in truth.firings.iter().filter(|firing| !truth.is_unknowable(firing.alert)) {
        check_listed(truth, firing, entries, verdict);
    }
}

fn check_entry(truth: &Truth<'_>, entry: &Value, verdict: &mut Verdict<'_>) {
    let is_meant = |firing: &&Firing| truth.has_start(firing) > Belongs::No && is_it(truth, firing, entry);
    let Some(firing) = truth.firings.iter().find(is_meant) else {
        return verdict.wrong(Harm::UntoldInvented, format_args!("{entry}"));
    };

    let (cause, receiver) = (text(&entry["cause"]), entry["receiver"].as_str());
    let told = Vec::from_iter(truth.tellings(firing).into_iter().filter(|it| it.is_sure).map(|it| it.receiver));
    if receiver.is_some_and(|receiver| told.contains(&receiver)) {
        return verdict.wrong(Harm::UntoldInvented, format_args!("its receiver was told: {entry}"));
    }
    if rank(entry) != Some(0) && !told.is_empty() {
        verdict.lacks(Harm::UntoldInvented, format_args!("another receiver was told: {entry}"));
    }

    let mut receivers = truth.receivers(firing.alert);
    receivers.retain(|one| receiver.is_none_or(|receiver| receiver == *one));
    let causes = Vec::from_iter(receivers.into_iter().flat_map(|receiver| causes(truth, firing, receiver)));
    let needs_receiver = cause != NOT_KNOWN && !firing.was_never_held();
    if !causes.contains(&cause)
        || (needs_receiver && receiver.is_none())
        || (cause == "silence" && !names_its_silence(truth, firing, entry))
    {
        verdict.wrong(Harm::WrongCause, format_args!("{entry}, true are {causes:?}"));
    }
}

fn check_listed(truth: &Truth<'_>, firing: &Firing, entries: &[Value], verdict: &mut Verdict<'_>) {
    let own = Vec::from_iter(entries.iter().filter(|entry| is_it(truth, firing, entry)));
    let receivers = truth.receivers(firing.alert);

    if belongs(truth, firing) == Belongs::Yes {
        let causes = Vec::from_iter(receivers.iter().flat_map(|receiver| causes(truth, firing, receiver)));
        if causes.is_empty() {
            verdict.wrong(Harm::NoTrueCause, firing);
        }
        if own.is_empty() {
            verdict.lacks(Harm::UntoldLost, (firing, causes));
        }
    }

    for receiver in receivers.into_iter().filter(|_| truth.has_start(firing) == Belongs::Yes) {
        let is_listed = own.iter().any(|entry| entry["receiver"] == receiver && rank(entry) == Some(0));
        if is_sure_loss(truth, firing, receiver) && !is_listed {
            verdict.lacks(Harm::UntoldLost, ("a loss", firing, receiver));
        }
    }
}

/// Whether a request with the firing has failed, hung or cut it, and the receiver has not got it otherwise.
pub fn is_sure_loss(truth: &Truth<'_>, firing: &Firing, receiver: &str) -> bool {
    let is_lost_in = |request: &Request| {
        let is_cut = request.mention(firing.alert).is_some_and(|mention| mention.is_cut);
        let known_at = request.at + if request.hangs() { 3 * TURNS } else { TOLERANCE };
        // A reload leaves it open how a request on its way has ended.
        let is_moved = request.hangs() && truth.course.life.moved.is_some();
        (is_cut || !request.is_accepted()) && known_at < truth.now && !is_moved && truth.was_in(firing, request)
    };

    let is_alone_and_touched = truth.course.life.nodes == 1 && truth.is_touched_by_fault(firing);
    truth.requests.iter().any(|request| request.receiver == receiver && is_lost_in(request))
        && truth.tellings(firing).iter().all(|telling| telling.receiver != receiver)
        && !is_alone_and_touched
}

fn belongs(truth: &Truth<'_>, firing: &Firing) -> Belongs {
    let in_period = truth.has_start(firing);
    if in_period == Belongs::No {
        return Belongs::No;
    }

    let tellings = truth.tellings(firing);
    let is_told = tellings.iter().any(|telling| telling.is_sure);
    let routed_now = |receiver: &&str| truth.course.life.routed(firing.alert, receiver).has(truth.now);
    let receivers = Vec::from_iter(truth.receivers(firing.alert).into_iter().filter(routed_now));
    // A message that is only due is not listed for its first 10 s.
    let is_young = |it: &Request| it.hangs() && truth.now - it.at < 3 * TURNS && truth.was_in(firing, it);
    let is_settled = (truth.has_ended(firing) == Belongs::Yes && !truth.requests.iter().any(is_young))
        || (!receivers.is_empty() && receivers.iter().all(|receiver| is_held_back(truth, firing, receiver)));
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
    let routed = truth.course.life.routed(firing.alert, receiver);
    let has_waited =
        firing.held_without_break().within(routed).has_all_of(recent) && !truth.is_touched_by_fault(firing);
    let is_muted = || truth.covers(firing.alert, receiver).iter().any(|cover| cover.sure.has_all_of(recent));
    let was_tried = truth
        .requests
        .iter()
        .any(|it| it.receiver == receiver && recent.widened(-TOLERANCE).has(it.at) && truth.was_in(firing, it));
    has_waited && (receiver == NOBODY || is_muted() || was_tried)
}

fn is_it(truth: &Truth<'_>, firing: &Firing, entry: &Value) -> bool {
    alert_of(entry) == Some(firing.alert) && has_times(truth, firing, entry)
}

pub fn has_times(truth: &Truth<'_>, firing: &Firing, entry: &Value) -> bool {
    let has_end = match span::read(&entry["endsAt"]) {
        Some(end) => truth.has_ended(firing) > Belongs::No && firing.end.widened(TOLERANCE).has(end),
        None => truth.has_ended(firing) < Belongs::Yes || truth.may_lack,
    };
    span::read(&entry["startsAt"]).is_some_and(|start| (start - firing.start).abs() <= TOLERANCE) && has_end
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

/// The causes that may have kept the firing from `receiver`.
pub fn causes(truth: &Truth<'_>, firing: &Firing, receiver: &str) -> Vec<&'static str> {
    let life = &truth.course.life;
    let routed = life.routed(firing.alert, receiver);
    // A receiver that a reload has taken the firing from before its first message has no outcome.
    let has_left = truth.question.receiver.is_some() && routed.until < firing.held.until + TURNS;
    let mut all =
        Vec::from_iter((truth.is_touched_by_fault(firing) || truth.may_lack || has_left).then_some(NOT_KNOWN));
    if !routed.widened(TURNS).meets(firing.held) {
        return all;
    }

    let covers = truth.covers(firing.alert, receiver).into_iter();
    all.extend(covers.filter(|cover| was_covered(truth, firing, cover.possible)).map(|cover| cover.kind));

    let standstill = truth.standstill().filter(|span| span.meets(firing.held));
    let held = firing.held_without_break().within(routed);
    let was_flushed = held.longest_hole(standstill.into_iter()) > truth.flush_within()
        || !truth.known_flushes(firing, receiver).is_empty();
    let requests = || truth.requests.iter().filter(|request| request.is_for(receiver, firing.alert));

    // A firing can end while its group waits for the next retry, or for a request that hangs.
    let retries = Span::new(firing.held.from - MINUTE, firing.held.until + truth.flush_within());
    let is_crowded = life.crowded == Some(firing.alert.name);
    let of_group = truth.requests.iter().filter(|it| it.receiver == receiver && !it.is_accepted());
    let mut of_group = of_group.filter(|it| is_crowded || it.is_for(receiver, firing.alert));
    let hangs = truth.hangs(receiver).into_iter().any(|span| span.meets(firing.held));
    let has_failed = of_group
        .any(|it| retries.has(it.at) || truth.was_in(firing, it) || (hangs && it.hangs() && it.at <= retries.until));

    // A cut alert counts as notified, so it is not sent again if it fires anew before a flush has seen its end.
    let is_cut = |request: &Request| request.mention(firing.alert).is_some_and(|it| it.is_cut && it.fires);
    let was_cut = requests().any(|it| is_cut(it) && truth.was_in(firing, it))
        || requests().rfind(|it| it.at <= firing.held.from && it.mention(firing.alert).is_some()).is_some_and(is_cut);

    let others = [
        ("no integration", receiver == NOBODY),
        ("ended before flush", truth.has_ended(firing) > Belongs::No && !was_flushed),
        ("failing receiver", has_failed && (!firing.was_never_held() || requests().any(|it| truth.was_in(firing, it)))),
        ("max_alerts", was_cut),
    ];
    all.extend(others.into_iter().filter(|(_, is_true)| *is_true).map(|(cause, _)| cause));
    all
}
