//! Formats what each node decided, one line each.

use super::story::Line;
use crate::{
    alert::Fingerprint,
    base::clock::{Time, delta},
    history::decision_log::{Alert, Answered, Decision, Muted, Outcome, Page, Phase, Why},
    web::ui::{
        alerts::{rows::silence_summary, title},
        context::Context,
        html::{Html, Icon, Plain, Shown, count, cut, number},
        request::PageRequest,
        status::failing::plain_error,
        times::took,
    },
};

/// Equal attempts in a row.
struct Run<'d> {
    newest: &'d Decision,
    first_at: Time,
    count: u64,
}

/// Up to `limit` lines for `decisions`, which come from `found` newest first, as they concern the alert `about`.
pub fn events<'d>(
    cx: &Context<'_>,
    decisions: impl Iterator<Item = &'d Decision>,
    about: Fingerprint,
    found: &Page,
    limit: usize,
) -> Vec<Line> {
    let time = &cx.request.time;
    let several = found.nodes.len() > 1;
    let event = |run: Run<'_>| {
        let (icon, text, mut small) = words(cx, run.newest, about, several);
        if run.count > 1 {
            let times = number(usize::try_from(run.count).unwrap_or(usize::MAX));
            small.insert(0, format!("{times} times"));
        }
        Line {
            at: time.clock(run.first_at),
            last: (run.count > 1).then(|| time.clock(run.newest.last)),
            node: several.then(|| Html::of(Shown(&run.newest.node))),
            icon,
            text: Html(text),
            small: Html(small.join("; ")),
        }
    };
    runs(decisions, about, limit).into_iter().map(event).collect()
}

/// Folds the retries of a delivery, and the waits between them.
fn runs<'d>(decisions: impl Iterator<Item = &'d Decision>, about: Fingerprint, limit: usize) -> Vec<Run<'d>> {
    let delivery =
        |decision: &'d Decision| (&decision.node, &decision.group.key, &decision.receiver, &decision.integration);
    let result = |decision: &'d Decision| (decision.outcome, decision.why, error(decision), listed(decision, about));
    let mut runs: Vec<Run<'d>> = Vec::new();
    for decision in decisions {
        let same = runs
            .iter_mut()
            .rev()
            .filter(|run| delivery(run.newest) == delivery(decision))
            .take_while(|run| matches!(run.newest.outcome, Outcome::Failed | Outcome::Deferred))
            .find(|run| result(run.newest) == result(decision));
        if let Some(run) = same {
            (run.first_at, run.count) = (decision.at, run.count.saturating_add(decision.count));
        } else if runs.len() < limit {
            runs.push(Run { newest: decision, first_at: decision.at, count: decision.count });
        } else {
            break;
        }
    }
    runs
}

/// A notification of the group leaves out its suppressed alerts, and resolved ones that the receiver does not need.
fn outcome_for(decision: &Decision, alert: &Alert) -> Outcome {
    match decision.outcome {
        _ if alert.muted.is_some() && !alert.notified => Outcome::Muted,
        Outcome::Notified | Outcome::Failed if !alert.notified => Outcome::NotDue,
        outcome => outcome,
    }
}

fn listed(decision: &Decision, about: Fingerprint) -> Option<&Alert> {
    decision.alerts.iter().find(|alert| alert.fingerprint == about)
}

fn error(decision: &Decision) -> Option<&str> {
    decision.attempt.as_ref()?.error.as_deref()
}

/// The receiver and integration, as HTML.
fn target(decision: &Decision) -> String {
    match &decision.integration {
        Some(slot) => format!("<bdi>{}</bdi> {}[{}]", Shown(&decision.receiver), Shown(&slot.kind), slot.index),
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

fn words(cx: &Context<'_>, decision: &Decision, about: Fingerprint, several: bool) -> (Icon, String, Vec<String>) {
    let request = cx.request;
    let alert = listed(decision, about);
    let time = &request.time;
    let to = target(decision);
    let until =
        |words: &str| decision.until.filter(|at| *at > time.now).map(|at| format!("{words} {}", time.clock(at)));
    let took = decision.attempt.as_ref().map(|attempt| took(attempt.took));
    let attempt = decision
        .attempt
        .as_ref()
        .filter(|attempt| attempt.number > 1)
        .map(|attempt| format!("attempt {}", attempt.number));
    let ended = decision.silence_ended.as_ref().map(|id| format!("the silence {} has ended", silence(cx, id)));
    let reason = ended.unwrap_or_else(|| Shown(decision.why.as_str()).to_string());
    let mut small: Vec<String> = Vec::new();
    let (icon, text) = match alert.map_or(decision.outcome, |alert| outcome_for(decision, alert)) {
        Outcome::Notified => {
            small.extend(attempt);
            small.extend([reason, totals(decision)]);
            let fault = error(decision);
            small.extend(fault.map(|fault| format!("not sent as configured: {}", Shown(&cut(fault, 200)))));
            let icon = if fault.is_some() { Icon("ok", "warn") } else { Icon("ok", "good") };
            (icon, format!("<b>Delivered to {to}</b>{}", took.map(|took| format!(" in {took}")).unwrap_or_default()))
        }
        Outcome::LoggedOnly => {
            small.extend([reason, "send_resolved is off".to_owned()]);
            (Icon("ok", "dim"), format!("Recorded as resolved for {to}, nothing sent"))
        }
        Outcome::Failed => {
            let error = error(decision).unwrap_or("no answer");
            small.extend(took.map(|took| format!("after {took}")));
            small.extend(until("next try at").filter(|_| decision.count == 1));
            if decision.attempt.as_ref().is_some_and(|attempt| attempt.handed_over && several) {
                small.push("the next node may try".to_owned());
            }
            (Icon("fail", "crit"), format!("<b>Not delivered to {to}</b>: {}", Shown(&cut(&plain_error(error), 200))))
        }
        Outcome::Muted => {
            small.push(totals(decision));
            let (icon, by) = alert
                .and_then(|alert| alert.muted.as_deref())
                .map_or(("silenced", String::new()), |muted| muted_by(cx, muted));
            (Icon(icon, "suppressed"), format!("Not sent to {to}{by}"))
        }
        Outcome::Deferred => deferred(request, decision, &to, &mut small),
        Outcome::NotDue if decision.why == Why::NeverDelivered => {
            (Icon("fail", "crit"), format!("<b>Gave up</b>: never delivered to {to}"))
        }
        Outcome::NotDue => {
            small.extend(until("not due before").filter(|_| decision.outcome == Outcome::NotDue));
            let words = if decision.why == Why::NoLongerDue { "no longer due" } else { "nothing new" };
            (Icon("wait", "dim"), format!("Checked {to}: {words}"))
        }
        Outcome::Stopped => (Icon("fail", "warn"), format!("Sending to {to} was interrupted by a restart")),
    };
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
    small.extend(
        decision
            .until
            .filter(|at| *at > request.time.now)
            .map(|at| format!("checks again at {}", request.time.clock(at))),
    );
    match decision.why {
        Why::NotifiedElsewhere => (Icon("ok", "dim"), format!("Did not send to {to}: sent by {holder}")),
        Why::Claimed => (Icon("wait", "info"), format!("<b>Left to {holder}</b>, which is sending to {to}")),
        Why::EarlierPosition => (Icon("wait", "info"), format!("Waits for its turn to notify {to}")),
        Why::BackOff => (Icon("wait", "warn"), format!("Waits for the back-off or rate limit of {to}")),
        Why::PeersUnreachable => (
            Icon("wait", "warn"),
            format!("Not sent to {to} as resolved yet: nodes that may have newer alerts are unreachable"),
        ),
        _ => (Icon("wait", "info"), format!("Postponed: {to}")),
    }
}

pub fn are_acknowledgements(cx: &Context<'_>, ids: &[std::sync::Arc<str>]) -> bool {
    ids.iter().all(|id| cx.silence(id).is_some_and(|it| it.acknowledgement().is_some()))
}

pub fn muted_by(cx: &Context<'_>, muted: &Muted) -> (&'static str, String) {
    match muted {
        Muted::Silences(ids) => {
            let links: Vec<String> = ids.iter().take(3).map(|id| silence(cx, id)).collect();
            let word = if are_acknowledgements(cx, ids) { "acknowledged" } else { "silenced" };
            (word, format!(": {word} by {}", links.join(", ")))
        }
        Muted::Inhibited { source, labels, rule } => {
            let href = cx.request.to(&format!("why/{source}")).done();
            // The log has only the rule's position, which a reload may have given to another rule.
            let current = cx.config.inhibit_rules.get(*rule as usize).filter(|current| {
                let is_source = |labels| current.source.iter().all(|matcher| matcher.matches(labels));
                labels.as_ref().is_some_and(is_source)
            });
            let name = labels
                .as_ref()
                .map_or_else(|| "an alert".to_owned(), |labels| title::inhibition_source(labels, current));
            let rule = current
                .filter(|rule| !rule.name.is_empty())
                .map_or_else(|| (u64::from(*rule) + 1).to_string(), |rule| Shown(&rule.name).to_string());
            (
                "inhibited",
                format!(": inhibited by <a href=\"{}\"><bdi>{}</bdi></a>, rule {}", Plain(&href), Shown(&name), rule),
            )
        }
        Muted::MuteIntervals(names) => ("muted", format!(": muted by {}", named(names))),
        Muted::OutsideActiveIntervals(names) => ("muted", format!(": outside of {}", named(names))),
    }
}

/// A link with the silence's comment and author, or its id if it is no longer retained.
pub fn silence(cx: &Context<'_>, id: &str) -> String {
    let Some(silence) = cx.silence(id) else { return format!("{} (deleted since)", Shown(&cut(id, 8))) };
    let href = cx.request.to(&format!("silences/{}", crate::web::ui::request::escaped(id))).done();
    format!("<a href=\"{}\">{}</a>", Plain(&href), silence_summary(&silence))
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
    let mut parts = Vec::new();
    if found.nodes.len() > 1 {
        parts.push(format!("from {}", of(Answered::Yes)));
    }
    let answered = found.nodes.iter().filter(|node| node.state == Answered::Yes);
    if let Some(oldest) = answered.filter_map(|node| node.oldest).max() {
        parts.push(format!("the record begins {}", request.time.short(oldest)));
    }
    for silent in found.nodes.iter().filter(|node| node.state == Answered::No) {
        // Its notifications up to the last exchange are known to the other nodes.
        let members = cx.cluster().members.into_iter();
        let ago = members.filter(|member| member.name == *silent.node).find_map(|member| member.last_exchange);
        let contact = ago.map(|ago| format!(", last contact at {}", request.time.clock(request.time.now - delta(ago))));
        let name = Shown(&silent.node);
        parts.push(format!("<b class=\"warn\"><bdi>{name}</bdi> did not answer</b>{}", contact.unwrap_or_default()));
    }
    let off = of(Answered::Off);
    if !off.is_empty() {
        parts.push(format!("{off} keeps no record"));
    }
    Html(parts.join("; "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::web::ui::testing::decision;

    #[test]
    fn retries_are_folded_but_not_across_a_delivery() {
        use Outcome::{Deferred, Failed, Notified};
        let all = [Failed, Deferred, Failed, Failed, Notified, Notified, Failed].map(|each| decision(each, 0, 0));
        let runs = runs(all.iter(), all[0].alerts[0].fingerprint, 10);
        let counts: Vec<_> = runs.iter().map(|run| (run.newest.outcome, run.count)).collect();
        assert_eq!(counts, [(Failed, 3), (Deferred, 1), (Notified, 1), (Notified, 1), (Failed, 1)]);
    }
}
