//! The Why page of one alert: whether it was notified, how far it got in the pipeline, and what happened to it.
//!
//! The history comes from the decision logs of all nodes that answer. The current state (alert, groups, suppression,
//! notification log) is this node's.

mod checks;
mod decision_text;
mod dropped;
mod ended;
mod explanation;
mod incidents;
mod outcomes;
mod steps;
mod story;
mod verdict;
pub(super) mod why_search;

use std::sync::Arc;

use askama::Template;
use chrono::TimeDelta;
use http::StatusCode;
use serde_json::json;

use self::{
    checks::Checks,
    decision_text::Line,
    explanation::{Explanation, GROUPS_MAX},
    outcomes::{Record, WordedOutcome},
    steps::Step,
    story::Picture,
    verdict::Verdict,
};
use super::{
    address::escaped,
    context::Context,
    html::{self, Breakable, Html, LabelLink, Prose, Shown, count, cut, html, is_web_url},
    layout::{Layout, Tab},
    response::{json, render},
    shared::{
        acknowledgements::is_taken,
        annotation_text::{annotations, split_annotations, summary},
        former,
        naming::main_labels,
        search::{gaps, name_missing_nodes},
    },
    snapshot::{AlertState, Group, ShownAlert},
    times::{LocalTime, Moment},
};
use crate::{
    alert::{Alert, Fingerprint, Labels, matcher::MatchOp},
    base::clock::Time,
    config::Route,
    go::text::{format_api_time, parse_time},
    history::{
        decision_log::{Cursor, HistoryPermit, Query, Reader},
        merged::{Depth, Firing, MergedHistory},
    },
    pipeline::dispatch::{Dispatcher, IntegrationStatus},
    state::alert_store::Alerts,
    web::api::Answer,
};

/// The maximum number of decision log entries that the Why page lists at once. Older ones are on further pages.
const DECISIONS_MAX: usize = 100;
const EVENTS_MAX: usize = 50;
/// The maximum number of an alert's events that the Why page lists when the URL requests a whole period with the
/// parameter `since`.
const PERIOD_EVENTS_MAX: usize = 5_000;

#[derive(Template)]
#[template(path = "why.html")]
struct WhyPage {
    layout: Layout,
    name: Html,
    identity: Html,
    labels: Vec<Html>,
    /// The verdict for an earlier firing, if the URL asks for one.
    earlier: Option<Verdict>,
    verdict: Verdict,
    actions: Vec<Action>,
    /// The alert's start, severity and summary. `None` if it does not fire.
    state: Option<Html>,
    history: Option<Picture>,
    source: Option<String>,
    /// Text and URL of the runbook and the dashboard.
    links: Vec<(&'static str, String)>,
    steps: Vec<Step>,
    events: Vec<Line>,
    older: Option<String>,
    since: Moment,
    gaps: Vec<String>,
    /// The decisions of each node, one per line.
    decisions: Vec<Line>,
    decisions_note: Html,
    shows_decisions: bool,
    more: Option<String>,
    annotations: Vec<(Html, Html)>,
}

/// A button beside the summary at the top of the Why page. The first button is highlighted.
struct Action {
    text: String,
    href: String,
    /// The name and value of the field that the button posts. `None` for a link.
    field: Option<(&'static str, String)>,
}

/// Renders the Why page of the alert with the fingerprint `id`. It also works for a garbage-collected alert, as long as
/// a decision log has it.
pub async fn page(
    cx: &Context<'_>,
    alerts: &Alerts,
    decisions: &Reader,
    dispatcher: &Dispatcher,
    id: &str,
    may_test: bool,
) -> Answer {
    let Context { request, snapshot, .. } = *cx;
    let time = &request.time;
    let Some(fingerprint) = parse_fingerprint(id) else {
        return cx.not_found("This is no fingerprint of an alert: it has 16 digits and letters from a to f.");
    };

    let alert = alerts.get(fingerprint).map(|entry| entry.alert());
    let log_query = decisions_query(cx, fingerprint, alert.as_ref());
    let whole = Query { cursor: None, ..log_query.clone() };
    let permit = decisions.limiter().history_permit().await;
    let (found, (mut history, checks)) =
        tokio::join!(decisions.everywhere(&log_query), read_history(decisions, permit, &whole, time.now));

    let is_held = cx.held().iter().any(|entry| entry.fingerprint() == fingerprint);
    if let Some(alert) = &alert {
        outcomes::add_present(&mut history, alert, alert.resolved_at(time.now) && !is_held);
    }
    history.add_stored_silences(cx.stored_silences());
    name_missing_nodes(cx, &mut history);

    let before = request.query.text("before").and_then(|text| text.parse().ok()).and_then(Time::from_timestamp_micros);
    history.until = before.unwrap_or(history.until);

    let Some(timeline) = history.alerts.get(&fingerprint) else {
        return unknown_alert(cx, alerts, &history);
    };
    let labels = alert.as_ref().map_or(&timeline.labels, |alert| &alert.labels).clone();

    let shown = snapshot.find(fingerprint);
    let groups = shown.map(|shown| groups_with_statuses(cx, dispatcher, shown)).unwrap_or_default();

    let paths = route_paths(dispatcher, &cx.config.route, &labels);
    let routes: Vec<_> = paths.iter().filter_map(|path| path.last().cloned()).collect();
    let record = Record { cx, history: &history, timeline, checks: &checks };
    let outcomes = record.outcomes();

    let vanished = timeline.firings.last().filter(|last| last.end.is_none() && alert.is_none());
    let dropped = dropped::texts(alerts, time, |name, at| {
        labels.get("alertname") == Some(name) && vanished.is_some_and(|last| last.last_seen <= at)
    });

    let explanation = Explanation {
        cx,
        request,
        dispatcher,
        has_peers: cx.node_names().len() > 1,
        labels: &labels,
        routes: &routes,
        record: &record,
        outcomes: &outcomes,
        is_held,
        dropped,
        fingerprint,
        alert,
        shown,
        groups,
        history: &history,
        found: &found,
    };

    let page = WhyPage::of(&explanation, &paths, decisions, &log_query, may_test);
    if request.query.text("format") == Some("json") {
        json(&page.as_text(&labels, record.newest_firings(), &outcomes))
    } else {
        render(StatusCode::OK, &page)
    }
}

fn parse_fingerprint(id: &str) -> Option<Fingerprint> {
    let number = u64::from_str_radix(id, 16).ok()?;
    (id.len() == 16).then_some(Fingerprint(number))
}

/// Builds the query for the requested page of the alert's decisions.
fn decisions_query(cx: &Context<'_>, fingerprint: Fingerprint, alert: Option<&Alert>) -> Query {
    Query {
        fingerprint: Some(fingerprint),
        labels: alert.map(|alert| alert.labels.clone()),
        limit: DECISIONS_MAX,
        cursor: cx.request.query.text("after").and_then(|text| text.parse::<Cursor>().ok()),
        ..Query::default()
    }
}

/// Renders the 404 page for an alert without a trace. It names the possible causes: limits that have dropped alerts,
/// and gaps in the logs.
fn unknown_alert(cx: &Context<'_>, alerts: &Alerts, history: &MergedHistory) -> Answer {
    let time = &cx.request.time;
    let text = "This node has no alert of this fingerprint, and has found no decision about one.".to_owned();
    let texts = [vec![text], dropped::texts(alerts, time, |_, _| true), gaps(time, history)];

    cx.not_found(&texts.concat().join(" "))
}

/// Reads the decision logs of all nodes once, and returns both the history of one alert and what each recorded flush or
/// attempt found about it. `query` must name that alert's fingerprint.
async fn read_history(decisions: &Reader, permit: HistoryPermit, query: &Query, now: Time) -> (MergedHistory, Checks) {
    let mut checks = Checks::default();
    let history = MergedHistory::read_with(decisions, permit, query, Depth::Outcomes, now, |decision, collector| {
        if let Some(alert) = decision.alerts.iter().find(|alert| Some(alert.fingerprint) == query.fingerprint) {
            checks.add(decision, alert, collector.start_of(decision, alert));
        }
    })
    .await;

    (history, checks)
}

fn state(time: &LocalTime, shown: &ShownAlert) -> Html {
    let text = cut(&summary(&shown.entry.lock().annotations), 400);
    let mark = shown.severity.mark();
    let severity = Shown(shown.severity.word());
    let since = time.short(shown.starts_at);

    html!("{} <b>Firing since {}</b>, {}. {}", mark, since, severity, Prose(&text))
}

/// Returns the alert's events in the requested period, and the time of the next older event if some were left out.
fn requested_events(explanation: &Explanation<'_>) -> (Vec<Line>, Option<Time>) {
    let Explanation { cx, history, fingerprint, outcomes, .. } = *explanation;
    let since = cx.request.query.text("since").and_then(|text| parse_time(text).ok());
    let limit = if since.is_some() { PERIOD_EVENTS_MAX } else { EVENTS_MAX };

    let (mut events, older) = story::lines(cx, history, fingerprint, outcomes, None, limit);
    events.retain(|line| Some(line.last.as_ref().unwrap_or(&line.at).at()) >= since);
    (events, older.filter(|at| Some(*at) >= since))
}

/// Renders the labels that best identify an alert, such as its pod, for display beside its name.
fn identity(labels: &Labels) -> Html {
    let shown = main_labels(labels).into_iter().map(|(name, value)| Html::of(html::label(name, &cut(value, 60))));

    html::join(shown, " ")
}

/// Renders a label as a link to the list of all alerts that have it.
fn label_link(cx: &Context<'_>, name: &str, value: &str) -> Html {
    let filter = html::matcher_text(MatchOp::Equal, name, value);
    let href = cx.request.to("alerts").with("filter", &filter).build();

    Html::of(LabelLink { name, value, href: &href })
}

impl WhyPage {
    fn of(
        explanation: &Explanation<'_>,
        paths: &[Vec<Arc<Route>>],
        decisions: &Reader,
        log_query: &Query,
        may_test: bool,
    ) -> Self {
        let Explanation { cx, request, fingerprint, labels, shown, history: merged, found, .. } = *explanation;
        let time = &request.time;
        let alert = explanation.alert.as_ref();
        let name = labels.get("alertname").unwrap_or("an alert");

        let firing_since = shown.map(|shown| shown.starts_at);
        let history = decisions.is_on().then(|| Picture::of(cx, merged, fingerprint, firing_since));
        let (events, older) = requested_events(explanation);

        let mut verdict = shown.map_or_else(|| explanation.ended(), |shown| explanation.verdict(shown));
        explanation.add_remarks(&mut verdict);

        let at = request.query.text("at").and_then(|text| text.parse().ok()).and_then(Time::from_timestamp_micros);
        let asked_for =
            at.and_then(|at| explanation.record.timeline.firing_at(at.checked_add_signed(TimeDelta::microseconds(1))?));
        let earlier = asked_for.filter(|firing| Some(*firing) != explanation.last_firing());

        let here = || request.to(&format!("why/{fingerprint}"));
        WhyPage {
            layout: cx.layout(Tab::Why, format!("Why: {}", html::shown_text(&cut(name, 60)))),
            name: html!("<bdi>{}</bdi>", Breakable(name)),
            identity: identity(labels),
            labels: labels.iter().map(|(name, value)| label_link(cx, name, value)).collect(),
            actions: explanation.actions(may_test),
            state: shown.map(|shown| state(time, shown)),
            history,
            source: alert.map(|alert| alert.generator_url.to_string()).filter(|url| is_web_url(url)),
            links: alert.map(|alert| split_annotations(&alert.annotations).0).unwrap_or_default(),
            steps: explanation.steps(labels, paths),
            events,
            older: older.map(|at| here().with("before", &at.timestamp_micros().to_string()).build()),
            since: time.short(merged.from),
            gaps: gaps(time, merged),
            decisions: decision_text::events(cx, merged, fingerprint, found, DECISIONS_MAX),
            decisions_note: decision_text::sources_note(cx, found),
            shows_decisions: log_query.cursor.is_some(),
            more: found.next.as_ref().map(|next| here().with("after", &next.to_string()).build()),
            annotations: alert.map(|alert| annotations(&alert.annotations)).unwrap_or_default(),
            earlier: earlier.map(|firing| explanation.earlier_firing(firing)),
            verdict,
        }
    }

    /// Returns the page's content as JSON with plain texts, for `carillonctl why`.
    fn as_text(&self, labels: &Labels, firings: &[Firing], outcomes: &[WordedOutcome]) -> serde_json::Value {
        let text = |html: &Html| html.text().trim().to_owned();
        let texts = |all: &[Html]| all.iter().map(text).collect::<Vec<_>>();

        let step = |step: &Step| json!({ "title": step.title, "texts": texts(&step.texts) });
        let event = |line: &Line| {
            json!({
                "at": line.at.text(),
                "timestamp": format_api_time(line.at.at()),
                "text": text(&line.text),
                "detail": text(&line.small),
            })
        };
        let outcome = |outcome: &WordedOutcome| {
            json!({
                "startsAt": format_api_time(outcome.firing.start),
                "endsAt": outcome.firing.end.map(format_api_time),
                "receiver": &*outcome.to.receiver,
                "integration": outcome.to.slot(),
                "notifiedAt": outcome.result.as_ref().ok().copied().map(format_api_time),
                "reason": outcome.result.as_ref().err().map(text),
            })
        };
        let entries = |firing: &Firing| {
            let mut all = Vec::from_iter(outcomes.iter().filter(|it| it.firing == *firing).map(outcome));
            if all.is_empty() && !firing.is_running {
                let (start, end) = (format_api_time(firing.start), firing.end.map(format_api_time));
                all.push(json!({ "startsAt": start, "endsAt": end, "reason": "no outcome is recorded" }));
            }
            all
        };

        json!({
            "labels": labels,
            "shadow": self.layout.shadow.is_some(),
            "firings": firings.iter().flat_map(entries).collect::<Vec<_>>(),
            "state": self.state.as_ref().map(text),
            "verdict": text(&self.verdict.title),
            "texts": texts(&self.verdict.texts),
            "steps": self.steps.iter().map(step).collect::<Vec<_>>(),
            "events": self.events.iter().map(event).collect::<Vec<_>>(),
            "gaps": self.gaps,
        })
    }
}

/// Returns up to [`GROUPS_MAX`] groups of `shown`, each with the status of its integrations.
fn groups_with_statuses<'s>(
    cx: &Context<'s>,
    dispatcher: &Dispatcher,
    shown: &ShownAlert,
) -> Vec<(&'s Group, Vec<IntegrationStatus>)> {
    let snapshot = cx.snapshot;
    let groups = snapshot.groups_of(shown).into_iter().take(GROUPS_MAX);

    groups.map(|group| (group, statuses(dispatcher, group, shown, snapshot.now))).collect()
}

/// The state of each integration for the alert's current firing.
fn statuses(dispatcher: &Dispatcher, group: &Group, alert: &ShownAlert, now: Time) -> Vec<IntegrationStatus> {
    let mut statuses = dispatcher.integration_statuses_for(&group.info, Some(alert.labels()));
    for (status, log) in statuses.iter_mut().zip(dispatcher.log_entries(&group.info)) {
        // Without `send_resolved`, the last notification may be of an earlier firing.
        if status.notified_firing().is_some() && alert.notified_at(log.entry.as_deref(), now).is_none() {
            status.fired = None;
        }
    }
    statuses
}

/// Returns the path from the root to each route that an alert with `labels` is routed to.
fn route_paths(dispatcher: &Dispatcher, root: &Arc<Route>, labels: &Labels) -> Vec<Vec<Arc<Route>>> {
    let ends = dispatcher.routes_of(labels);

    ends.iter().filter_map(|end| path_to(root, *end)).collect()
}

/// Returns the path from `root` to the route with the depth-first index `wanted`, including both.
fn path_to(root: &Arc<Route>, wanted: usize) -> Option<Vec<Arc<Route>>> {
    fn walk(route: &Arc<Route>, next: &mut usize, wanted: usize, path: &mut Vec<Arc<Route>>) -> bool {
        let index = *next;
        *next += 1;
        path.push(route.clone());
        if index == wanted || route.routes.iter().any(|child| walk(child, next, wanted, path)) {
            return true;
        }
        path.pop();
        false
    }

    let mut next = 0;
    let mut path = Vec::new();
    walk(root, &mut next, wanted, &mut path).then_some(path)
}

impl Explanation<'_> {
    fn actions(&self, may_test: bool) -> Vec<Action> {
        let Some(shown) = self.shown else { return Vec::new() };
        let link =
            |text: &str, path: &str| Action { text: text.to_owned(), href: self.request.to(path).build(), field: None };
        let post = |text: &str, path: &str, name, value: &str| Action {
            field: Some((name, value.to_owned())),
            ..link(text, path)
        };

        let mut actions = Vec::new();
        let failing = self.groups.iter().find(|(group, _)| group.failure.is_some());
        if let Some((group, _)) = failing
            && shown.state() == AlertState::Active
        {
            let receiver = &*group.info.receiver.name;
            actions.push(link("Show the receiver", &format!("status?at={0}#r-{0}", escaped(receiver))));
            if may_test {
                actions.push(link("Send a test", &format!("status/test?receiver={}", escaped(receiver))));
            }
        }

        if !self.request.user.rights.cover(shown.labels()) {
            return actions;
        }
        if is_taken(self.request, self.cx.snapshot, shown) {
            actions.push(post("Take over", "silences/acknowledge?take=1", "from", &self.fingerprint.to_string()));
        }

        let editor = link("Silence this alert", &format!("silences/new?from={}", self.fingerprint));
        let silences = shown.silenced_by.iter().filter_map(|id| self.cx.snapshot.silences.get(id));
        let last_silence = silences.max_by_key(|each| each.ends_at).map(Arc::as_ref);
        match (self.cx.snapshot.acknowledgement(shown), last_silence) {
            (Some(silence), _) | (None, Some(silence)) if self.request.user.may_change(silence).is_err() => {
                actions.push(editor);
            }
            (Some(silence), _) => {
                let expire =
                    format!("silences/expire?rows={}&was={}", self.fingerprint, escaped(&former::times(silence)));
                actions.extend([post("Hand back", &expire, "id", silence.id.as_str()), editor]);
            }
            (None, Some(silence)) => {
                let id = silence.id.as_str();
                let was = escaped(&former::times(silence));
                let extend = format!("silences/{}/extend?was={was}", escaped(id));
                // If other alerts would become active too, the confirmation page says so first.
                let end = match self.cx.snapshot.silenced_counts.get(&silence.id) {
                    Some(1) => post("End silence", &format!("silences/expire?was={was}"), "id", id),
                    n => link(
                        &format!("End silence ({})", count(n.copied().unwrap_or_default(), "alert", "alerts")),
                        &format!("silences/{}/expire", escaped(id)),
                    ),
                };
                actions.extend([post("Extend 2 h", &extend, "id", id), end]);
            }
            (None, None) => {
                if self.cx.snapshot.may_acknowledge {
                    actions.push(post("Acknowledge", "silences/acknowledge", "from", &self.fingerprint.to_string()));
                }
                actions.push(editor);
            }
        }
        actions
    }
}
