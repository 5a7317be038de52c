//! Formats entries of the decision log, one line each.

use std::fmt::Write as _;

use super::{
    context::Context,
    html::{Html, Icon, Plain, Shown, count, cut, number},
    request::PageRequest,
    rows::alert_summary,
    times::{Moment, took},
};
use crate::{
    alert::Fingerprint,
    clock::delta,
    decision_log::{Answered, Decision, Muted, Outcome, Page, Phase, Why},
};

/// For `event.html`.
pub struct Event {
    pub at: Moment,
    pub node: Html,
    pub icon: Icon,
    pub text: Html,
    pub small: Html,
}

/// `about` is the alert that the page explains. Without one, each line names its group.
pub fn events(request: &PageRequest, found: &Page, about: Option<Fingerprint>) -> Vec<Event> {
    let several = found.nodes.len() > 1;
    found.decisions.iter().map(|decision| event(request, decision, about, several)).collect()
}

fn event(request: &PageRequest, decision: &Decision, about: Option<Fingerprint>, several: bool) -> Event {
    let (icon, text, mut small) = words(request, decision, about, several);
    if decision.count > 1 {
        small.insert(
            0,
            format!(
                "{} times, last at {}",
                number(usize::try_from(decision.count).unwrap_or(usize::MAX)),
                request.time.clock(decision.last)
            ),
        );
    }
    let subject = if about.is_some() { String::new() } else { subject(request, decision) };
    Event {
        at: request.time.clock(decision.at),
        node: Html(format!("<bdi>{}</bdi>", Shown(&decision.node))),
        icon,
        text: Html(format!("{text}{subject}")),
        small: Html(small.join("; ")),
    }
}

/// The decision's group, linked to the Why page of its first alert.
fn subject(request: &PageRequest, decision: &Decision) -> String {
    let labels = &decision.group.labels;
    let name = labels.get("alertname").map(|name| cut(name, 60));
    let rest: Vec<String> =
        labels.iter().filter(|(name, _)| *name != "alertname").map(|(_, value)| cut(value, 40)).collect();
    let words = [name.unwrap_or_default(), rest.join(" ")].join(" ");
    let words = if words.trim().is_empty() { "all alerts".to_owned() } else { words };
    match decision.alerts.first() {
        Some(alert) => {
            let href = request.to(&format!("why/{}", alert.fingerprint)).done();
            format!(" · <a href=\"{}\"><bdi>{}</bdi></a>", Plain(&href), Shown(words.trim()))
        }
        None => format!(" · <bdi>{}</bdi>", Shown(words.trim())),
    }
}

fn target(decision: &Decision) -> String {
    match &decision.integration {
        Some(slot) => format!("<bdi>{}</bdi> {}/{}", Shown(&decision.receiver), Shown(&slot.kind), slot.index),
        None => format!("<bdi>{}</bdi>", Shown(&decision.receiver)),
    }
}

fn totals(decision: &Decision) -> String {
    let totals = decision.totals;
    let parts = [(totals.firing, "firing"), (totals.resolved, "resolved"), (totals.muted, "suppressed")];
    let parts: Vec<String> =
        parts.into_iter().filter(|(n, _)| *n > 0).map(|(n, word)| format!("{} {word}", number(n as usize))).collect();
    parts.join(", ")
}

fn words(
    request: &PageRequest,
    decision: &Decision,
    about: Option<Fingerprint>,
    several: bool,
) -> (Icon, String, Vec<String>) {
    let (time, to) = (&request.time, target(decision));
    let until = |words: &str| decision.until.map(|at| format!("{words} {}", time.clock(at)));
    let took = decision.attempt.as_ref().map(|attempt| took(attempt.took));
    let attempt = decision.attempt.as_ref().map(|attempt| format!("attempt {}", attempt.number));
    let ended = decision.silence_ended.as_ref().map(|id| format!("the silence {} has ended", silence(request, id)));
    let reason = ended.unwrap_or_else(|| Shown(decision.why.as_str()).to_string());
    let mut small: Vec<String> = Vec::new();
    let (icon, text) = match decision.outcome {
        Outcome::Notified => {
            small.extend(attempt);
            small.extend([reason, totals(decision)]);
            let fault = decision.attempt.as_ref().and_then(|attempt| attempt.error.as_deref());
            small.extend(fault.map(|fault| format!("a fallback text was sent: {}", Shown(&cut(fault, 200)))));
            let icon = if fault.is_some() { Icon("ok", "warn") } else { Icon("ok", "good") };
            (icon, format!("<b>Delivered to {to}</b>{}", took.map(|took| format!(" in {took}")).unwrap_or_default()))
        }
        Outcome::LoggedOnly => {
            small.extend([reason, "send_resolved is off".to_owned()]);
            (Icon("ok", "dim"), format!("Recorded as resolved for {to}, nothing sent"))
        }
        Outcome::Failed => {
            let error = decision.attempt.as_ref().and_then(|attempt| attempt.error.as_deref()).unwrap_or("no answer");
            small.extend(attempt);
            small.extend(took.map(|took| format!("after {took}")));
            small.extend(until("next at"));
            if decision.attempt.as_ref().is_some_and(|attempt| attempt.handed_over && several) {
                small.push("the next node may try at once".to_owned());
            }
            (Icon("fail", "crit"), format!("<b>Not delivered to {to}</b>: {}", Shown(&cut(error, 200))))
        }
        Outcome::Muted => {
            small.push(totals(decision));
            let alert = about
                .and_then(|about| decision.alerts.iter().find(|alert| alert.fingerprint == about))
                .or_else(|| decision.alerts.first());
            let (icon, by) = alert
                .and_then(|alert| alert.muted.as_deref())
                .map_or(("silenced", String::new()), |muted| muted_by(request, muted));
            (Icon(icon, "suppressed"), format!("Not sent to {to}{by}"))
        }
        Outcome::Deferred => deferred(request, decision, &to, &mut small),
        Outcome::NotDue => {
            small.extend(until("not due before"));
            let words = if decision.why == Why::NoLongerDue { "no longer due" } else { "nothing new" };
            (Icon("wait", "dim"), format!("Checked {to}: {words}"))
        }
        Outcome::Stopped => (Icon("fail", "warn"), format!("Sending to {to} was interrupted by a restart")),
    };
    if let Some(log) = &decision.log {
        small.push(format!("recorded at {}", time.clock(log.at)));
    }
    if decision.omitted() > 0 {
        small.push(format!("{} not listed", count(decision.omitted(), "alert is", "alerts are")));
    }
    small.retain(|text| !text.is_empty());
    (icon, text, small)
}

fn deferred(request: &PageRequest, decision: &Decision, to: &str, small: &mut Vec<String>) -> (Icon, String) {
    let holder = decision.claim.as_ref().map(|claim| format!("<bdi>{}</bdi>", Shown(&claim.holder)));
    let holder = holder.unwrap_or_else(|| "another node".to_owned());
    if let Some(claim) = decision.claim.as_ref().filter(|claim| claim.phase != Phase::Notified) {
        small.push(format!("it is {}", Shown(claim.phase.as_str())));
    }
    if !decision.order.is_empty() {
        let names: Vec<String> = decision.order.iter().map(|name| Shown(name).to_string()).collect();
        small.push(format!("the order is {}", names.join(", ")));
    }
    small.extend(decision.until.map(|at| format!("checks again at {}", request.time.clock(at))));
    match decision.why {
        Why::NotifiedElsewhere => (Icon("ok", "dim"), format!("Did not send to {to}: sent by {holder}")),
        Why::Claimed => (Icon("wait", "info"), format!("<b>Left to {holder}</b>, which holds the claim on {to}")),
        Why::EarlierPosition => (Icon("wait", "info"), format!("Waits for its turn to notify {to}")),
        Why::BackOff => (Icon("wait", "warn"), format!("Waits for the back-off or rate limit of {to}")),
        Why::PeersUnreachable => (
            Icon("wait", "warn"),
            format!("Not sent to {to} as resolved yet: nodes that may have newer alerts are unreachable"),
        ),
        _ => (Icon("wait", "info"), format!("Postponed: {to}")),
    }
}

fn muted_by(request: &PageRequest, muted: &Muted) -> (&'static str, String) {
    match muted {
        Muted::Silences(ids) => {
            let links: Vec<String> = ids.iter().take(3).map(|id| silence(request, id)).collect();
            ("silenced", format!(": silenced by {}", links.join(", ")))
        }
        Muted::Inhibited { source, labels, rule } => {
            let name = labels.as_ref().map_or_else(|| "an alert".to_owned(), alert_summary);
            let href = request.to(&format!("why/{source}")).done();
            (
                "inhibited",
                format!(
                    ": inhibited by <a href=\"{}\"><bdi>{}</bdi></a>, rule {}",
                    Plain(&href),
                    Shown(&name),
                    rule + 1
                ),
            )
        }
        Muted::MuteIntervals(names) => ("muted", format!(": muted by {}", named(names))),
        Muted::OutsideActiveIntervals(names) => ("muted", format!(": outside of {}", named(names))),
    }
}

/// A link to the silence.
fn silence(request: &PageRequest, id: &str) -> String {
    let href = request.to(&format!("silences/{}", super::request::escaped(id))).done();
    format!("<a href=\"{}\">{}</a>", Plain(&href), Shown(&cut(id, 8)))
}

fn named(names: &[std::sync::Arc<str>]) -> String {
    names.iter().map(|name| Shown(name).to_string()).collect::<Vec<_>>().join(", ")
}

/// Which nodes' decision logs were read, and which are missing.
pub fn sources_note(cx: &Context<'_>, found: &Page) -> Html {
    let request = cx.request;
    let of = |state: Answered| {
        let names = found.nodes.iter().filter(|node| node.state == state);
        names.map(|node| format!("<bdi>{}</bdi>", Shown(&node.node))).collect::<Vec<_>>().join(", ")
    };
    let mut out = String::from("newest first");
    if found.nodes.len() > 1 {
        let _ = write!(out, "; from {}", of(Answered::Yes));
    }
    let answered = found.nodes.iter().filter(|node| node.state == Answered::Yes);
    if let Some(oldest) = answered.filter_map(|node| node.oldest).max() {
        let _ = write!(out, "; the record begins {}", request.time.short(oldest));
    }
    for silent in found.nodes.iter().filter(|node| node.state == Answered::No) {
        let _ = write!(out, "; <b class=\"warn\"><bdi>{}</bdi> did not answer</b>", Shown(&silent.node));
        // Its notifications up to the last exchange are known to the other nodes.
        let members = cx.cluster().members.into_iter();
        if let Some(ago) = members.filter(|member| member.name == *silent.node).find_map(|member| member.last_exchange)
        {
            let _ = write!(out, ", last contact at {}", request.time.clock(request.time.now - delta(ago)));
        }
    }
    let off = of(Answered::Off);
    if !off.is_empty() {
        let _ = write!(out, "; {off} keeps no record");
    }
    Html(out)
}
