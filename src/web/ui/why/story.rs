//! The history of one alert: a line of text for each event, and a timeline of its last 24 hours.

use std::collections::BTreeMap;

use chrono::TimeDelta;

use super::{
    decision_text::{self, Line, muted_by, past_silence, version},
    outcomes::WordedOutcome,
};
use crate::{
    alert::Fingerprint,
    base::clock::Time,
    config::Config,
    history::{
        decision_log::{RECENT, Status, Why},
        merged::{
            AlertTimeline, Event, FLAPPING_FROM, Failure, Firing, MergedHistory, Notified, Step, Target, Turn, What,
            timeline::changes,
        },
    },
    web::ui::{
        context::Context,
        html::{Html, Icon, Shown, bdi, count, cut, html, join, listing},
        node_names::node_name,
        shared::strip,
        snapshot::failing::plain_error,
        times::{length, span},
    },
};

/// Notifications to the integrations of one receiver within this time are shown as one line.
const ONE_FLUSH: TimeDelta = TimeDelta::seconds(10);

/// The timeline of an alert's last 24 hours, for `history.html`.
pub struct Picture {
    pub summary: String,
    /// One layer for each kind of mark, as CSS class, name in the legend, and SVG path data.
    pub layers: Vec<(&'static str, &'static str, String)>,
}

/// Returns up to `limit` lines for the events of `alert`, newest first, and the time of the next older event if there
/// is one. With a `receiver`, the events of other receivers are left out.
pub fn lines(
    cx: &Context<'_>,
    history: &MergedHistory,
    alert: Fingerprint,
    outcomes: &[WordedOutcome],
    receiver: Option<&str>,
    limit: usize,
) -> (Vec<Line>, Option<Time>) {
    let Some(timeline) = history.alerts.get(&alert) else { return (Vec::new(), None) };

    // Matching an expired silence means compiling it, so skip those that ended before the alert's history begins.
    let starts = timeline.firings.iter().map(|firing| firing.start).chain(timeline.mutes.iter().map(|mute| mute.from));
    let since = starts.min().unwrap_or(history.until);
    let latest = history.silences.latest();
    let silences =
        Vec::from_iter(latest.filter(|it| it.silence.ends_at >= since && it.silence.matches_once(&timeline.labels)));

    let mut events = history.events_of(alert, &silences);
    events.retain(|event| {
        // The delivery tells of the attempts with the last error.
        let is_retried =
            matches!(event.what, What::Failed(all, part) if all.delivered_at.is_some() && part.error == all.error);
        event.at <= history.until
            && !is_retried
            && receiver.zip(event.receiver()).is_none_or(|(wanted, its)| wanted == its)
    });

    let is_cluster = cx.node_names().len() > 1;
    let mut folded: Vec<Vec<&Event<'_>>> = Vec::new();
    for event in events.iter().rev() {
        let is_close = |index: &usize| folded[*index].iter().all(|other| other.at - event.at < ONE_FLUSH);
        let mut close = (0..folded.len()).rev().take_while(is_close);
        let same = close.find(|index| folded[*index].iter().all(|other| is_one(event, other, history, alert)));

        match same {
            Some(index) => folded[index].push(event),
            None if folded.len() == limit => {
                return (
                    folded.iter().map(|same| line(cx, history, alert, timeline, same, outcomes, is_cluster)).collect(),
                    Some(event.at),
                );
            }
            None => folded.push(vec![event]),
        }
    }

    (folded.iter().map(|same| line(cx, history, alert, timeline, same, outcomes, is_cluster)).collect(), None)
}

/// Returns the status that `alert` had in the message `sent`.
pub fn status(sent: &Notified, alert: Fingerprint) -> Status {
    if sent.firing.contains(&alert) { Status::Firing } else { Status::Resolved }
}

/// Returns the failed attempts to send `alert` that the message `sent` has made up for.
fn retried<'h>(history: &'h MergedHistory, sent: &Notified, alert: Fingerprint) -> Option<&'h Failure> {
    let is_it =
        |it: &&Failure| it.delivered_at == Some(sent.at) && it.target == sent.target && it.alerts.contains(&alert);
    history.failures.iter().find(is_it)
}

/// Returns a phrase that says which news of `alert` the receiver missed because the delivery `failure` failed: that it
/// fires, or that it has resolved. Returns `None` if the receiver already knew of the alert and needed no "resolved"
/// notification.
pub fn loss(config: &Config, failure: &Failure, alert: Fingerprint) -> Option<&'static str> {
    if !failure.delivered_before.contains(&alert) {
        return Some("not delivered");
    }

    // A failure also lists resolved alerts that an integration without `send_resolved` would only have logged.
    let sends_resolved = failure.target.integration_in(config).is_some_and(|integration| integration.send_resolved);
    (sends_resolved && failure.resolved.contains(&alert)).then_some("“resolved” not delivered")
}

/// Whether two events that are close in time are shown as one line.
fn is_one(a: &Event<'_>, b: &Event<'_>, history: &MergedHistory, alert: Fingerprint) -> bool {
    match (&a.what, &b.what) {
        (What::Notified(a), What::Notified(b)) => {
            (&a.target.receiver, status(a, alert), &a.degradation, &a.node)
                == (&b.target.receiver, status(b, alert), &b.degradation, &b.node)
                && a.cut == b.cut
                && a.is_shortened == b.is_shortened
                && a.target.integration != b.target.integration
                && retried(history, a, alert).or(retried(history, b, alert)).is_none()
        }
        (What::Muted(_, a), What::Muted(_, b)) => a.by == b.by && a.receiver != b.receiver,
        _ => false,
    }
}

pub fn target(cx: &Context<'_>, target: &Target) -> Html {
    decision_text::addressed(cx.config, &target.receiver, Some(&target.integration))
}

fn error(text: &str) -> Html {
    Html::of(Shown(&cut(&plain_error(text), 200)))
}

fn attempts(number: u64) -> Html {
    Html::of(count(usize::try_from(number).unwrap_or(usize::MAX), "failed attempt", "failed attempts"))
}

/// Returns the icon and the text of something that happened to a silence, and adds its details to `small`.
fn silence_line(cx: &Context<'_>, step: &Step<'_>, small: &mut Vec<Html>) -> (Icon, Html) {
    let time = &cx.request.time;
    let by = &*step.version.silence;
    let silence = version(cx, by);
    let user = step.login().map(|login| html!(" by {}", bdi(login)));
    if user.is_none() && step.turn.is_by_hand() {
        small.push(html!("by whom is not known"));
    }

    let ended = |what: &str| (Icon("bell", "warn"), html!("<b>{}</b>{}: {}", what, user, silence));
    match step.turn {
        Turn::Made | Turn::Acknowledged | Turn::Began => {
            let other_login = by.last_update().filter(|update| update.by != by.created_by);
            small.extend(other_login.map(|update| html!("{} by {}", update.act.as_str(), bdi(&update.by))));
            match by.acknowledgement() {
                Some(_) => (Icon("acknowledged", "suppressed"), html!("<b>Acknowledged</b>: {}", silence)),
                None => (Icon("silenced", "suppressed"), html!("<b>Silenced</b> by {}", silence)),
            }
        }
        Turn::Edited | Turn::Extended => {
            small.extend((step.count > 1).then(|| html!("{} times", step.count)));
            small.push(html!("until {}", time.short(step.ends_at)));
            small.extend(changes(step, time.zone).iter().map(|change| Html::of(Shown(change))));
            (Icon("silenced", "suppressed"), html!("<b>Silence {}</b>{}: {}", step.turn.as_str(), user, silence))
        }
        Turn::TakenOver => ended("Taken over"),
        Turn::HandedBack => ended("Handed back"),
        Turn::RanOut if by.acknowledgement().is_some() => ended("Acknowledgement ended"),
        Turn::Ended | Turn::RanOut => ended("Silence ended"),
    }
}

fn line(
    cx: &Context<'_>,
    history: &MergedHistory,
    alert: Fingerprint,
    timeline: &AlertTimeline,
    same: &[&Event<'_>],
    outcomes: &[WordedOutcome],
    is_cluster: bool,
) -> Line {
    let time = &cx.request.time;
    let event = same[0];
    let mut small = Vec::new();

    let (icon, text) = match event.what {
        What::Fired(_, firing) | What::AlreadyFiring(_, firing) => {
            small.extend(reasons(cx, outcomes, firing));
            (Icon("bell", "crit"), if firing.is_exact { html!("<b>Fired</b>") } else { html!("<b>Seen firing</b>") })
        }
        What::Resolved(_, firing) if firing.has_expired => {
            small.push(html!("its endsAt passed"));
            (Icon("wait", "dim"), html!("<b>Expired</b> after {}", length(event.at - firing.start)))
        }
        What::Reloaded(node) => (Icon("route", "dim"), html!("<b>Reloaded</b> on {}", bdi(node))),
        What::Resolved(_, firing) => {
            (Icon("ok", "good"), html!("<b>Resolved</b> after {}", length(event.at - firing.start)))
        }
        What::Silence(ref step) => silence_line(cx, step, &mut small),
        What::Muted(_, mute) => {
            let (icon, by) = muted_by(cx, history, &timeline.labels, &mute.by, mute.from);
            let receivers = same.iter().rev().filter_map(|event| event.receiver()).map(bdi);
            (Icon(icon, "suppressed"), html!("Not sent to {}{}", listing(receivers), by))
        }
        What::Failed(failure, part) => {
            small.push(attempts(part.count));
            let words = if part.resolved.contains(&alert) {
                "“Resolved” not delivered"
            } else if failure.delivered_before.contains(&alert) {
                "Later message not delivered"
            } else {
                "Not delivered"
            };
            (Icon("fail", "crit"), html!("<b>{} to {}</b>: {}", words, target(cx, &failure.target), error(&part.error)))
        }
        What::Fallback(sent) => {
            small.push(html!("it is the fallback, and got NotificationUndelivered"));
            (Icon("in", "info"), html!("<b>Reported to {}</b>", target(cx, &sent.target)))
        }
        What::NeverDelivered(lost) => {
            small.push(html!("it ended before the receiver accepted it"));
            (Icon("fail", "crit"), html!("<b>The firing was never delivered to {}</b>", target(cx, &lost.target)))
        }
        What::Notified(notified) => {
            let integrations = same.iter().rev().filter_map(|event| match event.what {
                What::Notified(Notified { target, .. }) => {
                    Some(decision_text::slot_name(cx.config, &target.receiver, &target.integration))
                }
                _ => None,
            });
            small = delivery_remarks(cx, history, notified, retried(history, notified, alert), is_cluster);

            if notified.cut.contains(&alert) {
                let to = html!("{} ({})", bdi(&notified.target.receiver), listing(integrations));
                (Icon("warn", "f warn"), decision_text::cut_from(cx, &to))
            } else {
                let how = if status(notified, alert) == Status::Resolved { " as resolved" } else { "" };
                let icon = Icon("in", if notified.degradation.is_some() { "warn" } else { "info" });
                let to = bdi(&notified.target.receiver);
                (icon, html!("<b>{} to {}</b>{} ({})", decision_text::delivered(cx), to, how, listing(integrations)))
            }
        }
    };

    let last = Some(event.last).filter(|last| *last - event.at >= TimeDelta::seconds(1)).map(|last| time.clock(last));
    Line { at: time.clock(event.at), last, node: None, icon, text, small: join(small, "; ") }
}

/// Returns the details shown under a delivery. `retried` has the failed attempts that preceded it.
fn delivery_remarks(
    cx: &Context<'_>,
    history: &MergedHistory,
    notified: &Notified,
    retried: Option<&Failure>,
    is_cluster: bool,
) -> Vec<Html> {
    let mut remarks = Vec::from_iter(reason(cx, history, notified));
    if is_cluster {
        remarks.push(html!("sent by {}", node_name(&cx.cluster(), &notified.node)));
    }

    if let Some(run) = retried {
        remarks.push(html!(
            "{} late, after {}: {}",
            span(notified.at - run.from),
            attempts(run.attempts),
            error(&run.error)
        ));
    }
    if notified.is_shortened {
        remarks.push(html!("shortened text"));
    }
    if let Some(degradation) = &notified.degradation {
        remarks.push(html!("not sent as configured: {}", Shown(&cut(degradation, 200))));
    }
    remarks
}

/// Returns a sentence for each reason why integrations were not notified of `firing`, with their names.
pub fn reasons(cx: &Context<'_>, outcomes: &[WordedOutcome], firing: &Firing) -> Vec<Html> {
    let mut by_reason: BTreeMap<&Html, Vec<Html>> = BTreeMap::new();
    for WordedOutcome { to, result, .. } in outcomes.iter().filter(|outcome| outcome.firing == *firing) {
        if let Err(reason) = result {
            by_reason.entry(reason).or_default().push(to.name(cx.config));
        }
    }

    by_reason
        .into_iter()
        .map(|(reason, names)| html!("No notification to {} is recorded: {}", listing(names.into_iter()), reason))
        .collect()
}

fn reason(cx: &Context<'_>, history: &MergedHistory, notified: &Notified) -> Option<Html> {
    let reason = match &notified.silence_ended {
        Some(id) => html!("the silence {} has ended", past_silence(cx, history, id, notified.at)),
        None if notified.why == Why::NotifiedElsewhere => return None,
        None => Html::of(notified.why.as_str()),
    };

    match notified.firing.len() + notified.resolved.len() - 1 {
        0 => Some(reason),
        others => Some(html!("{}; with {}", reason, count(others, "other alert", "other alerts"))),
    }
}

impl Picture {
    pub const WIDTH: i64 = 960;

    /// Builds the timeline of `alert`. `firing_since` is its start if it fires now.
    pub fn of(cx: &Context<'_>, history: &MergedHistory, alert: Fingerprint, firing_since: Option<Time>) -> Self {
        let time = &cx.request.time;
        let now = time.now;
        let timeline = history.alerts.get(&alert);
        let firings =
            timeline.iter().flat_map(|timeline| &timeline.firings).map(|firing| (firing.start, firing.until(now)));
        let firings = Vec::from_iter(firings.filter(|(_, end)| now - *end < RECENT));

        let sent = history.notifications.iter().filter(|sent| now - sent.at < RECENT && sent.firing.contains(&alert));
        let sent: Vec<_> = sent.filter(|sent| !sent.cut.contains(&alert)).map(|sent| (sent.at, sent.at)).collect();
        let mutes = timeline.iter().flat_map(|timeline| &timeline.mutes).map(|mute| (mute.from, mute.last));
        let lost = |run: &&Failure| run.delivered_at.is_none() && loss(cx.config, run, alert).is_some();
        let failed = history.failures.iter().filter(lost).map(|run| (run.from, run.last));

        let fired = match firings.len() {
            0 => "Not seen firing".to_owned(),
            1 => "Fired once".to_owned(),
            n if n < FLAPPING_FROM => format!("Fired {n} times"),
            n => format!("Flapping: fired {n} times"),
        };
        let since = firing_since.map_or(history.from, |since| since.min(history.from)).max(now - RECENT);
        let summary = format!(
            "{fired} since {}; {} {}.",
            time.short(since).text(),
            count(sent.len(), "notification", "notifications"),
            cx.or_shadow("recorded", "would have been sent")
        );

        let bars = |spans: Vec<(Time, Time)>, height| strip::bars(now, spans, Self::WIDTH, 3, height);
        let layers = [
            (
                "h-unknown",
                "no record",
                bars(Vec::from_iter((history.from > now - RECENT).then_some((now - RECENT, history.from))), (0, 30)),
            ),
            ("h-firing", "firing", bars(firings, (14, 30))),
            ("h-suppressed", "suppressed", bars(mutes.collect(), (6, 12))),
            ("h-notified", decision_text::notified(cx, Status::Firing), bars(sent, (0, 12))),
            ("h-failed", "not delivered", bars(failed.collect(), (0, 4))),
        ];
        Picture { summary, layers: layers.into_iter().filter(|(.., path)| !path.is_empty()).collect() }
    }
}
