//! Turns the entries of the nodes' decision logs into lines of text for the Why page. An entry says what a node did
//! about a notification, such as sending it or leaving it to a peer.

use crate::{
    alert::{Fingerprint, Labels},
    base::clock::{Time, delta},
    config::Config,
    history::{
        decision_log::{Alert, Answered, Decision, Muted, Outcome, Page, Phase, Slot, Status, Why},
        merged::MergedHistory,
    },
    state::silence::Silence,
    web::ui::{
        address::escaped,
        context::Context,
        html::{Html, Icon, Shown, bdi, count, cut, html, join, number},
        node_names::node_name,
        shared::{naming::inhibition_source, receivers::integration_name, silence_text::silence_summary},
        snapshot::failing::plain_error,
        times::{Moment, took},
    },
};

/// The phrase that tells the user why an alert was cut from a notification. It names both possible limits, because the
/// decision log does not say which one applied.
pub const CUT_BY: &str = "max_alerts or the limit of its size";

/// One line of a list of events or decisions, for `event.html`.
pub struct Line {
    pub at: Moment,
    /// The time of the last repetition, if the event was repeated.
    pub last: Option<Moment>,
    /// The node that made the decision. `None` if the list does not distinguish nodes.
    pub node: Option<Html>,
    pub icon: Icon,
    pub text: Html,
    pub small: Html,
}

/// Consecutive decision log entries about one delivery that have the same result, such as repeated failures. They are
/// shown as one line.
struct Run<'d> {
    newest: &'d Decision,
    first_at: Time,
    count: u64,
}

/// Returns up to `limit` lines that describe what the nodes decided about one alert, whose fingerprint is `about`.
/// `found` is the result of a query of the decision logs, and `history` has the silences of that time.
pub fn events(cx: &Context<'_>, history: &MergedHistory, about: Fingerprint, found: &Page, limit: usize) -> Vec<Line> {
    let time = &cx.request.time;
    let cluster = cx.cluster();
    let several = found.nodes.len() > 1;
    let event = |run: Run<'_>| {
        let (icon, text, mut small) = words(cx, history, run.newest, about, several);
        if run.count > 1 {
            let times = number(usize::try_from(run.count).unwrap_or(usize::MAX));
            small.insert(0, html!("{} times", times));
        }

        Line {
            at: time.clock(run.first_at),
            last: (run.count > 1).then(|| time.clock(run.newest.last)),
            node: several.then(|| node_name(&cluster, &run.newest.node)),
            icon,
            text,
            small: join(small, "; "),
        }
    };

    runs(found.decisions.iter(), about, limit).into_iter().map(event).collect()
}

/// Merges the failed or deferred `decisions` of one delivery that have the same result, so that retries do not each
/// take a line. Results are compared for the alert whose fingerprint is `about`. Returns up to `limit` merged entries.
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
            run.first_at = decision.at;
            run.count = run.count.saturating_add(decision.count);
        } else if runs.len() < limit {
            runs.push(Run { newest: decision, first_at: decision.at, count: decision.count });
        } else {
            break;
        }
    }
    runs
}

/// Returns the outcome of `decision` for one of its alerts. It can differ from the group's, because a notification
/// leaves out suppressed alerts, and resolved ones that the receiver does not need.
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

/// Renders the name of `receiver`, followed by that of `integration` if one is given.
pub fn addressed(config: &Config, receiver: &str, integration: Option<&Slot>) -> Html {
    match integration {
        Some(slot) => html!("{} {}", bdi(receiver), slot_name(config, receiver, slot)),
        None => bdi(receiver),
    }
}

pub fn slot_name(config: &Config, receiver: &str, slot: &Slot) -> Html {
    Html::of(Shown(&integration_name(config, receiver, &slot.to_string())))
}

fn totals(decision: &Decision) -> Html {
    let totals = decision.totals;
    let parts = [(totals.firing, "firing"), (totals.resolved, "resolved"), (totals.muted, "suppressed")];
    let parts: Vec<Html> =
        parts.into_iter().filter(|(n, _)| *n > 0).map(|(n, word)| html!("{} {}", number(n as usize), word)).collect();
    join(parts, ", ")
}

fn words(
    cx: &Context<'_>,
    history: &MergedHistory,
    decision: &Decision,
    about: Fingerprint,
    several: bool,
) -> (Icon, Html, Vec<Html>) {
    let request = cx.request;
    let alert = listed(decision, about);
    let time = &request.time;
    let to = addressed(cx.config, &decision.receiver, decision.integration.as_ref());

    let until =
        |words: &str| decision.until.filter(|at| *at > time.now).map(|at| html!("{} {}", words, time.clock(at)));
    let took = decision.attempt.as_ref().map(|attempt| took(attempt.took));
    let attempt = decision
        .attempt
        .as_ref()
        .filter(|attempt| attempt.number > 1)
        .map(|attempt| html!("attempt {}", attempt.number));
    let ended = decision.silence_ended.as_ref().map(|id| past_silence(cx, history, id, decision.at));
    let ended = ended.map(|silence| html!("the silence {} has ended", silence));
    let reason = ended.unwrap_or_else(|| Html::of(Shown(decision.why.as_str())));

    let mut small: Vec<Html> = Vec::new();
    let (icon, text) = match alert.map_or(decision.outcome, |alert| outcome_for(decision, alert)) {
        Outcome::Notified if decision.cut.contains(&about) => (Icon("warn", "f warn"), cut_from(cx, &to)),
        Outcome::Notified => {
            small.extend(attempt);
            small.extend([reason, totals(decision)]);
            if decision.attempt.as_ref().is_some_and(|attempt| attempt.is_shortened()) {
                small.push(html!("shortened text"));
            }

            let degradation = error(decision);
            small.extend(
                degradation.map(|degradation| html!("not sent as configured: {}", Shown(&cut(degradation, 200)))),
            );
            let icon = if degradation.is_some() { Icon("ok", "warn") } else { Icon("ok", "good") };
            (
                icon,
                html!(
                    "<b>{} to {}</b>{}",
                    delivered(cx),
                    to,
                    took.map(|took| html!(" in {}", took)).unwrap_or_default()
                ),
            )
        }
        Outcome::LoggedOnly => {
            small.extend([reason, html!("send_resolved is off")]);
            (Icon("ok", "dim"), html!("Recorded as resolved for {}, nothing sent", to))
        }
        Outcome::Failed => {
            let error = error(decision).unwrap_or("no answer");
            small.extend(took.map(|took| html!("after {}", took)));
            if decision.count == 1 {
                small.extend(until("next try at"));
            }
            if decision.attempt.as_ref().is_some_and(|attempt| attempt.handed_over && several) {
                small.push(html!("the next node may try"));
            }
            (Icon("fail", "crit"), html!("<b>Failed to send to {}</b>: {}", to, Shown(&cut(&plain_error(error), 200))))
        }
        Outcome::Muted => {
            small.push(totals(decision));
            let labels = alert.and_then(|alert| alert.labels.as_ref()).unwrap_or(&decision.group.labels);
            let (icon, by) = alert
                .and_then(|alert| alert.muted.as_deref())
                .map_or(("silenced", Html::default()), |muted| muted_by(cx, history, labels, muted, decision.at));
            (Icon(icon, "suppressed"), html!("Not sent to {}{}", to, by))
        }
        Outcome::Deferred => deferred(cx, decision, &to, &mut small),
        Outcome::NotDue if decision.why == Why::NeverDelivered => {
            (Icon("fail", "crit"), html!("<b>Gave up</b>: never delivered to {}", to))
        }
        Outcome::NotDue => {
            if decision.outcome == Outcome::NotDue {
                small.extend(until("not due before"));
            }
            let words = match decision.why {
                _ if decision.outcome != Outcome::NotDue => "the message was without this alert",
                Why::NoLongerDue => "no longer due",
                _ => "nothing new",
            };
            (Icon("wait", "dim"), html!("Flush for {}: {}", to, words))
        }
        Outcome::Stopped => (Icon("fail", "warn"), html!("Sending to {} was interrupted by a restart", to)),
    };

    if decision.omitted() > 0 {
        small.push(html!("{} not listed", count(decision.omitted(), "alert is", "alerts are")));
    }
    small.retain(|text| !text.is_empty());
    (icon, text, small)
}

pub fn delivered(cx: &Context<'_>) -> &'static str {
    cx.or_shadow("Delivered", "Would have been sent")
}

pub fn notified(cx: &Context<'_>, status: Status) -> &'static str {
    match status {
        Status::Firing => cx.or_shadow("notified", "would have been notified"),
        Status::Resolved => cx.or_shadow("notified as resolved", "would have been notified as resolved"),
    }
}

pub fn cut_from(cx: &Context<'_>, to: &Html) -> Html {
    html!("<b>{} from the message to {}</b>, by {}", cx.or_shadow("Cut", "Would have been cut"), to, CUT_BY)
}

fn deferred(cx: &Context<'_>, decision: &Decision, to: &Html, small: &mut Vec<Html>) -> (Icon, Html) {
    let request = cx.request;
    let cluster = cx.cluster();
    let holder = decision.claim.as_ref().map(|claim| node_name(&cluster, &claim.holder));
    let holder = holder.unwrap_or_else(|| html!("another node"));

    let doing = decision.claim.as_ref().and_then(|claim| match claim.phase {
        Phase::Asking => Some("is about to send"),
        Phase::Sending => Some("is sending"),
        Phase::Failing => Some("has failed to send"),
        Phase::Notified => None,
    });
    if decision.why != Why::Claimed {
        small.extend(doing.map(|doing| html!("{} {}", holder, doing)));
    }
    if !decision.order.is_empty() {
        let names: Vec<Html> = decision.order.iter().map(|name| node_name(&cluster, name)).collect();
        small.push(html!("the order is {}", join(names, ", ")));
    }
    if let Some(at) = decision.until
        && at > request.time.now
    {
        small.push(html!("checks again at {}", request.time.clock(at)));
    }

    match decision.why {
        Why::NotifiedElsewhere => (Icon("ok", "dim"), html!("Did not send to {}: sent by {}", to, holder)),
        Why::Claimed => {
            let node = node_name(&cluster, &decision.node);
            let doing = doing.unwrap_or("is sending");
            (Icon("wait", "info"), html!("<b>{} left it to {}</b>, which {} to {}", node, holder, doing, to))
        }
        Why::EarlierPosition => (Icon("wait", "info"), html!("Waits for its turn to notify {}", to)),
        Why::Muted => (Icon("wait", "info"), html!("Retries to {} are paused: what was due is muted", to)),
        Why::BackOff => (Icon("wait", "warn"), html!("Waits for the back-off or rate limit of {}", to)),
        Why::PeersUnreachable if decision.until.is_none() => (
            Icon("wait", "warn"),
            html!("Not sent to {} yet: this new node looks for peers, which may have sent or silenced it", to),
        ),
        Why::PeersUnreachable => (
            Icon("wait", "warn"),
            html!("Not sent to {} as resolved yet: nodes that may have newer alerts are unreachable", to),
        ),
        _ => (Icon("wait", "info"), html!("Postponed: {}", to)),
    }
}

/// Whether all silences `ids` were acknowledgements at the time `at`.
pub fn are_acknowledgements(history: &MergedHistory, ids: &[std::sync::Arc<str>], at: Time) -> bool {
    ids.iter().all(|id| history.silences.at(id, at).is_some_and(|it| it.silence.acknowledgement().is_some()))
}

/// Returns the icon's name and a description of what suppressed the alert `target` at the time `at`.
pub fn muted_by(
    cx: &Context<'_>,
    history: &MergedHistory,
    target: &Labels,
    muted: &Muted,
    at: Time,
) -> (&'static str, Html) {
    match muted {
        Muted::Silences(ids) => {
            let links: Vec<Html> = ids.iter().take(3).map(|id| past_silence(cx, history, id, at)).collect();
            let word = if are_acknowledgements(history, ids, at) { "acknowledged" } else { "silenced" };
            (word, html!(": {} by {}", word, join(links, ", ")))
        }
        Muted::Inhibited { source, labels, rule } => {
            let href = cx.request.to(&format!("why/{source}")).build();
            // The log has only the rule's index, which may belong to another rule after a reload.
            let current = cx.config.inhibit_rules.get(*rule as usize).filter(|current| {
                let is_source = |labels| current.source.iter().all(|matcher| matcher.matches(labels));
                cx.loaded_at() <= at && labels.as_ref().is_some_and(is_source)
            });

            let name = labels
                .as_ref()
                .map_or_else(|| "an alert".to_owned(), |labels| inhibition_source(labels, target, current));
            let rule = current
                .filter(|rule| !rule.name.is_empty())
                .map_or_else(|| Html::of(u64::from(*rule) + 1), |rule| Html::of(Shown(&rule.name)));
            let then = if current.is_some() { "" } else { " at that time" };
            ("inhibited", html!(": inhibited by <a href=\"{}\">{}</a>, rule {}{}", href, bdi(&name), rule, then))
        }
        Muted::MuteIntervals(names) => ("muted", html!(": muted by {}", named(names))),
        Muted::OutsideActiveIntervals(names) => ("muted", html!(": outside of {}", named(names))),
    }
}

/// A link with the silence's comment and author, or its id if it is no longer retained.
pub fn silence(cx: &Context<'_>, id: &str) -> Html {
    cx.silence(id).map_or_else(|| html!("{} (deleted since)", Shown(&cut(id, 8))), |silence| version(cx, &silence))
}

/// Like [`silence`], but with the comment and author that the silence had at the time `at`, if they are recorded.
pub fn past_silence(cx: &Context<'_>, history: &MergedHistory, id: &str, at: Time) -> Html {
    history.silences.at(id, at).map_or_else(|| silence(cx, id), |past| version(cx, &past.silence))
}

/// The comment and author of one version of a silence, as a link while the silence is retained.
pub fn version(cx: &Context<'_>, silence: &Silence) -> Html {
    let id = silence.id.as_str();
    if cx.silence(id).is_none() {
        return silence_summary(silence);
    }

    let href = cx.request.to(&format!("silences/{}", escaped(id))).build();
    html!("<a href=\"{}\">{}</a>", href, silence_summary(silence))
}

fn named(names: &[std::sync::Arc<str>]) -> Html {
    join(names.iter().map(|name| Shown(name)), ", ")
}

/// Describes which nodes' decision logs were read, and which are missing.
pub fn sources_note(cx: &Context<'_>, found: &Page) -> Html {
    let request = cx.request;
    let cluster = cx.cluster();
    let of = |state: Answered| {
        let names = found.nodes.iter().filter(|node| node.state == state);
        join(names.map(|node| node_name(&cluster, &node.node)), ", ")
    };

    let mut parts = Vec::new();
    if found.nodes.len() > 1 {
        parts.push(html!("from {}", of(Answered::Yes)));
    }

    let answered = found.nodes.iter().filter(|node| node.state == Answered::Yes);
    if let Some(oldest) = answered.filter_map(|node| node.oldest).max() {
        parts.push(html!("the record begins {}", request.time.short(oldest)));
    }

    for silent in found.nodes.iter().filter(|node| node.state == Answered::No) {
        // The other nodes know the silent node's notifications up to their last exchange with it.
        let members = cluster.members.iter();
        let ago = members.filter(|member| member.name == *silent.node).find_map(|member| member.last_exchange);
        let contact = ago.map(|ago| html!(", last contact at {}", request.time.clock(request.time.now - delta(ago))));
        let name = node_name(&cluster, &silent.node);
        parts.push(html!("<b class=\"warn\">{} did not answer</b>{}", name, contact));
    }

    let off = of(Answered::Off);
    if !off.is_empty() {
        parts.push(html!("{} keeps no record", off));
    }
    join(parts, "; ")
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
