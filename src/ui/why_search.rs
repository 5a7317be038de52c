//! Why: searches the decision logs of all nodes.

use askama::Template;
use chrono::TimeDelta;
use http::StatusCode;

use super::{
    context::Context,
    decision_text::{self, Event},
    html::{self, Html, Shown},
    layout::{Layout, Tab},
    receivers::Receivers,
    response::render,
    rows::alert_summary,
    snapshot::ShownAlert,
    times::Moment,
};
use crate::{
    alert::matcher::{MatchOp, Matcher, ParseMode, parse_matcher, parse_matchers},
    api::Answer,
    decision_log::{Cursor, Outcome, Pattern, Query, Reader},
};

#[derive(Template)]
#[template(path = "why_search.html")]
struct SearchPage {
    layout: Layout,
    filter: String,
    receivers: Receivers,
    outcomes: Vec<(&'static str, &'static str, bool)>,
    spans: Vec<(&'static str, &'static str, bool)>,
    errors: Vec<String>,
    alerts: Vec<(String, Html, Html)>,
    events: Vec<Event>,
    events_note: Html,
    next: Option<String>,
    off: bool,
    since: Moment,
}

/// The decisions of all nodes, newest first; and the alerts that match the filter now.
pub async fn page(cx: &Context<'_>, decisions: &Reader) -> Answer {
    let Context { request, snapshot, .. } = *cx;
    let mut errors = Vec::new();
    let mut query = Query { limit: 50, ..Query::default() };
    let text = request.query.text("filter").unwrap_or_default().trim().to_owned();
    if !text.is_empty() {
        match read_matchers(&text, cx.mode) {
            Ok(matchers) => query.matchers = matchers,
            Err(error) => errors.push(error),
        }
    }
    let receiver = request.query.text("receiver").unwrap_or_default().to_owned();
    if !receiver.is_empty() {
        match Pattern::new(&receiver) {
            Ok(pattern) => query.receiver = Some(pattern),
            Err(error) => errors.push(error.to_string()),
        }
    }
    let outcome = request.query.text("outcome").unwrap_or_default();
    query.outcomes = match (outcome, outcome.parse::<Outcome>()) {
        ("all", _) => Vec::new(),
        (_, Ok(outcome)) => vec![outcome],
        // Idle flushes are most of the log.
        (_, Err(_)) => Outcome::ALL.into_iter().filter(|outcome| *outcome != Outcome::NotDue).collect(),
    };
    let span = request.query.text("since").unwrap_or("24h");
    let hours = match span {
        "1h" => 1,
        "168h" => 168,
        _ => 24,
    };
    let since = request.time.now - TimeDelta::hours(hours);
    query.since = Some(since);
    query.cursor = request.query.text("after").and_then(|text| text.parse::<Cursor>().ok());
    let is_filtered = !query.matchers.is_empty();
    let matching: Vec<&ShownAlert> = if is_filtered && query.cursor.is_none() {
        snapshot
            .alerts
            .iter()
            .filter(|alert| query.matchers.iter().all(|matcher| matcher.matches(alert.labels())))
            .take(20)
            .collect()
    } else {
        Vec::new()
    };
    let alerts = matching.iter().map(|alert| {
        let href = request.to(&format!("why/{}", alert.entry.fingerprint())).done();
        (href, alert.severity.mark(), Html(Shown(&alert_summary(alert.labels())).to_string()))
    });
    let found = decisions.everywhere(&query).await;
    let outcomes = [
        ("", "What happened (without idle checks)"),
        ("all", "Any outcome"),
        ("told", "notified"),
        ("failed", "failed"),
        ("quiet", "silenced, inhibited or muted"),
        ("left", "postponed, or sent by another node"),
        ("not_due", "not due"),
        ("noted", "recorded only"),
        ("stopped", "interrupted by a restart"),
    ];
    let spans = [("1h", "Last hour"), ("24h", "Last 24 h"), ("168h", "Last week")];
    let next = found.next.as_ref().map(|next| {
        let to = [("filter", text.as_str()), ("receiver", receiver.as_str()), ("outcome", outcome), ("since", span)];
        let to = to
            .into_iter()
            .filter(|(_, value)| !value.is_empty())
            .fold(request.to("why"), |to, (name, value)| to.with(name, value));
        to.with("after", &next.to_string()).done()
    });
    let page = SearchPage {
        layout: cx.layout(Tab::Why, "Why"),
        alerts: alerts.collect(),
        events: decision_text::events(request, &found, None),
        events_note: decision_text::sources_note(cx, &found),
        next,
        filter: text,
        receivers: Receivers::of(cx.config, request, &receiver),
        outcomes: outcomes.map(|(value, word)| (value, word, value == outcome)).into(),
        spans: spans.map(|(value, word)| (value, word, value == span)).into(),
        errors,
        since: request.time.short(since),
        off: !decisions.is_on(),
    };
    render(StatusCode::OK, &page)
}

/// One matcher, several in braces, or a word, which is the name of an alert.
fn read_matchers(text: &str, mode: ParseMode) -> Result<Vec<Matcher>, String> {
    if text.starts_with('{') {
        return parse_matchers(mode, text).map_err(|error| error.to_string());
    }
    if text.contains(['=', '~']) {
        return parse_matcher(mode, text).map(|one| vec![one]).or_else(|error| {
            // Several without braces.
            parse_matchers(mode, &format!("{{{text}}}")).map_err(|_| error.to_string())
        });
    }
    let pattern = format!("(?i).*{}.*", super::lines::quoted(text));
    let matcher = Matcher::new(MatchOp::Regex, "alertname", pattern.as_str());
    matcher.map(|one| vec![one]).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_word_is_part_of_an_alert_name() {
        let matchers = read_matchers("host", ParseMode::Fallback).unwrap();
        assert!(matchers[0].matches_value("HostDown") && !matchers[0].matches_value("x"));
        assert_eq!(read_matchers("a=\"b\", c=~\"d\"", ParseMode::Fallback).unwrap().len(), 2);
        assert!(read_matchers("a=~\"(\"", ParseMode::Fallback).is_err());
    }
}
