//! Why: searches the decision logs of all nodes, with the same filter as the list of alerts.

use std::collections::HashSet;

use askama::Template;
use chrono::TimeDelta;
use http::StatusCode;

use super::{
    decision_text::{self, Event},
    why_results::{Finding, findings},
};
use crate::{
    alert::{Fingerprint, Labels},
    base::clock::Time,
    history::decision_log::{Cursor, Decision, LIMIT_MAX, Outcome, Page, Pattern, Query, Reader},
    web::{
        api::Answer,
        ui::{
            alerts::{filter::Filter, receivers::Receivers},
            context::Context,
            distinct,
            html::{self, Html, Shown, count, cut},
            layout::{Layout, Tab},
            request::{Address, PageRequest},
            response::render,
            severities::Severity,
        },
    },
};

/// Results on a page.
const ROWS: usize = 30;
/// Decisions shown in an opened result. The alert's own page has all.
const EVENTS_MAX: usize = 5;
/// Firing alerts without a result that are listed.
const FIRING_MAX: usize = 10;
/// Pages of the log that are summed up at once.
const PAGES_MAX: usize = 4;
/// Values of `since`: value, text, hours.
const SPANS: [(&str, &str, i64); 4] =
    [("1h", "Last hour", 1), ("12h", "Last 12 h", 12), ("24h", "Last 24 h", 24), ("168h", "Last week", 168)];
const MAIN_OUTCOMES: [Outcome; 3] = [Outcome::Notified, Outcome::Muted, Outcome::Failed];

#[derive(Template)]
#[template(path = "why_search.html")]
struct SearchPage<'r> {
    layout: Layout,
    /// The filter's items, each with the URL that removes it.
    chips: Vec<(&'r str, String)>,
    receivers: Receivers,
    outcomes: Vec<(&'static str, &'static str, bool)>,
    spans: Vec<(&'static str, &'static str, bool)>,
    from: &'r str,
    to: &'r str,
    errors: Vec<String>,
    period: Html,
    /// The number of alerts with each main outcome, and the URL that shows only those.
    totals: Vec<(String, String)>,
    rows: Vec<Row>,
    /// Alerts that match now and have no result.
    firing: Vec<Subject>,
    sources: Html,
    has_unlisted_alerts: bool,
    /// URL and text.
    next: Option<(String, String)>,
    is_off: bool,
}

struct Subject {
    href: String,
    mark: Html,
    name: Html,
    labels: Html,
}

struct Row {
    alert: Subject,
    receiver: Html,
    outcomes: Vec<Html>,
    events: Vec<Event>,
}

pub async fn page(cx: &Context<'_>, decisions: &Reader) -> Answer {
    let request = cx.request;
    let field = |name: &str| request.query.text(name).unwrap_or_default();
    let filter = Filter::parse(request.query.all("filter"), request.query.text("receiver"), [].into_iter(), cx.mode);
    let mut errors: Vec<String> = filter.bad().map(|(text, error)| format!("{text}: {error}")).collect();
    let outcome = field("outcome").parse::<Outcome>().ok();
    let (span, _, hours) = SPANS.into_iter().find(|(value, ..)| *value == field("since")).unwrap_or(SPANS[2]);
    let (since, until) = period(request, hours, &mut errors);
    let query = Query { since: Some(since), until, cursor: cursor(request), ..log_query(&filter, outcome) };
    let found = if errors.is_empty() { decisions.pages(&query, PAGES_MAX).await } else { Page::default() };

    let mut all = findings(&found.decisions, &query);
    all.retain(|finding| outcome.is_none_or(|outcome| finding.newest(outcome).is_some()));
    let skip = field("skip").parse::<usize>().unwrap_or(0).min(all.len());
    let shown: Vec<&Finding<'_>> = all.iter().skip(skip).take(ROWS).collect();
    let listed: Vec<&Labels> = shown.iter().map(|finding| finding.labels).collect();
    let is_plain_search = errors.is_empty() && outcome.is_none() && until.is_none() && query.cursor.is_none();
    let page = SearchPage {
        layout: cx.layout(Tab::Why, "Why"),
        chips: (request.query.all("filter").filter(|text| !text.trim().is_empty()))
            .map(|text| (text, search(request, |pair| pair != ("filter", text)).done()))
            .collect(),
        receivers: Receivers::of(cx.config, request, field("receiver")),
        outcomes: Outcome::ALL.map(|each| (each.as_str(), decision_text::name(each), Some(each) == outcome)).into(),
        spans: SPANS.map(|(value, text, _)| (value, text, value == span)).into(),
        from: field("from"),
        to: field("to"),
        period: period_text(request, &query, &found),
        totals: totals(request, &all, outcome),
        rows: shown.iter().map(|finding| row(cx, finding, &listed, outcome, &found)).collect(),
        firing: if is_plain_search && !filter.items.is_empty() { firing(cx, &filter, &all) } else { Vec::new() },
        sources: decision_text::sources_note(cx, &found),
        has_unlisted_alerts: found.decisions.iter().any(|decision| decision.omitted() > 0),
        next: next(request, &found, skip + shown.len(), all.len()),
        is_off: !decisions.is_on(),
        errors,
    };
    render(StatusCode::OK, &page)
}

fn cursor(request: &PageRequest) -> Option<Cursor> {
    request.query.text("after")?.parse().ok()
}

fn log_query(filter: &Filter, outcome: Option<Outcome>) -> Query {
    Query {
        matchers: filter.matchers().cloned().collect(),
        words: filter.words().into_iter().map(str::to_owned).collect(),
        receiver: filter.receiver.as_ref().and_then(|(text, _)| Pattern::new(text).ok()),
        // An alert can be suppressed in a decision of any outcome.
        outcomes: outcome.filter(|outcome| *outcome != Outcome::Muted).into_iter().collect(),
        limit: LIMIT_MAX,
        ..Query::default()
    }
}

/// The fields `from` and `to`. Without `from` the period is `hours` long.
fn period(request: &PageRequest, hours: i64, errors: &mut Vec<String>) -> (Time, Option<Time>) {
    let mut read = |name: &str| {
        let at = request.time.read_field(request.query.text(name)?);
        if at.is_none() {
            errors.push(format!("“{name}” is no time. It is written like 2026-11-22 05:58."));
        }
        at
    };
    // The minute of `to` is included.
    let (from, to) = (read("from"), read("to").map(|to| to + TimeDelta::milliseconds(59_999)));
    if from.zip(to).is_some_and(|(from, to)| from > to) {
        errors.push("“from” is later than “to”.".to_owned());
    }
    (from.unwrap_or(to.unwrap_or(request.time.now) - TimeDelta::hours(hours)), to)
}

/// The time that the results cover, which is less than was asked for if there are too many decisions.
fn period_text(request: &PageRequest, query: &Query, found: &Page) -> Html {
    let time = &request.time;
    let oldest = found.next.as_ref().and(found.decisions.last()).map(|decision| decision.at);
    let newest = query.cursor.as_ref().and(found.decisions.first()).map(|decision| decision.at);
    let since = time.short(oldest.max(query.since).unwrap_or(time.now));
    Html(match newest.or(query.until) {
        Some(until) => format!("From {since} to {}", time.short(until)),
        None => format!("Since {since}"),
    })
}

/// The first page of this search, with the parameters that `keeps` accepts.
fn search(request: &PageRequest, keeps: impl Fn((&str, &str)) -> bool) -> Address {
    const PARAMETERS: [&str; 6] = ["filter", "receiver", "outcome", "since", "from", "to"];
    let pairs = request.query.iter().filter(|pair| PARAMETERS.contains(&pair.0) && !pair.1.is_empty() && keeps(*pair));
    pairs.fold(request.to("why"), |to, (name, value)| to.with(name, value))
}

fn next(request: &PageRequest, found: &Page, end: usize, total: usize) -> Option<(String, String)> {
    let same = search(request, |_| true);
    if end < total {
        let to = request.query.all("after").fold(same, |to, after| to.with("after", after));
        return Some((to.with("skip", &end.to_string()).done(), format!("Next ({} more)", html::number(total - end))));
    }
    Some((same.with("after", &found.next.as_ref()?.to_string()).done(), "Older".to_owned()))
}

fn totals(request: &PageRequest, all: &[Finding<'_>], only: Option<Outcome>) -> Vec<(String, String)> {
    let total = |outcome: Outcome| {
        let with_outcome = all.iter().filter(|finding| finding.newest(outcome).is_some());
        let alerts: HashSet<Fingerprint> = with_outcome.map(|finding| finding.fingerprint).collect();
        let text = format!("{} {}", count(alerts.len(), "alert", "alerts"), decision_text::name(outcome));
        let href = search(request, |(name, _)| name != "outcome").with("outcome", outcome.as_str()).done();
        (!alerts.is_empty() || outcome == Outcome::Notified).then_some((text, href))
    };
    only.map_or(MAIN_OUTCOMES.to_vec(), |only| vec![only]).into_iter().filter_map(total).collect()
}

fn row(cx: &Context<'_>, finding: &Finding<'_>, listed: &[&Labels], only: Option<Outcome>, found: &Page) -> Row {
    let mut main: Vec<(Outcome, &Decision)> =
        MAIN_OUTCOMES.into_iter().filter_map(|outcome| Some((outcome, finding.newest(outcome)?))).collect();
    main.sort_by_key(|(_, decision)| decision.last);
    // Idle checks are shown only if nothing else happened.
    let shows_idle = main.is_empty() || only == Some(Outcome::NotDue);
    if main.is_empty() {
        main.extend(finding.decisions.first());
    }
    let decisions = finding.decisions.iter().filter(|(outcome, _)| shows_idle || *outcome != Outcome::NotDue);
    let about = finding.fingerprint;
    Row {
        alert: subject(cx.request, about, finding.labels, listed),
        receiver: Html::of(Shown(finding.receiver)),
        outcomes: main.iter().map(|(outcome, decision)| decision_text::brief(cx, *outcome, decision, about)).collect(),
        events: decision_text::events(cx, decisions.map(|(_, decision)| *decision), about, found, EVENTS_MAX),
    }
}

/// Alerts that still wait for their first flush, have no integration, or match by an annotation, which the log lacks.
fn firing(cx: &Context<'_>, filter: &Filter, findings: &[Finding<'_>]) -> Vec<Subject> {
    let mut seen: HashSet<Fingerprint> = findings.iter().map(|finding| finding.fingerprint).collect();
    let members =
        cx.snapshot.groups.iter().filter(|group| filter.matches_group(group)).flat_map(|group| &group.members);
    let matching = members.filter_map(|index| cx.snapshot.alerts.get(*index)).filter(|alert| filter.matches(alert));
    let alerts: Vec<_> = matching.filter(|alert| seen.insert(alert.entry.fingerprint())).take(FIRING_MAX).collect();
    let listed: Vec<&Labels> = alerts.iter().map(|alert| alert.labels()).collect();
    alerts.iter().map(|alert| subject(cx.request, alert.entry.fingerprint(), alert.labels(), &listed)).collect()
}

fn subject(request: &PageRequest, fingerprint: Fingerprint, labels: &Labels, listed: &[&Labels]) -> Subject {
    Subject {
        href: request.to(&format!("why/{fingerprint}")).done(),
        mark: Severity::of(labels).mark(),
        name: Html(html::Breakable(&cut(labels.get("alertname").unwrap_or("no name"), 60)).to_string()),
        labels: distinct::labels(labels, listed),
    }
}
