//! The search of the Why tab. It finds alerts in the merged history, with the same filter as the list of alerts.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, HashSet},
    sync::Arc,
};

use askama::Template;
use http::StatusCode;

use super::{
    decision_text::{self, Line},
    dropped, story,
};
use crate::{
    alert::{Entry, Fingerprint, Labels},
    base::clock::Time,
    config::Config,
    go::text::parse_time,
    history::{
        decision_log::{Muted, Outcome, Query, Standing, Status},
        merged::{Depth, JoinedOutcome, MergedHistory},
    },
    state::alert_store::Alerts,
    web::{
        api::Answer,
        ui::{
            context::Context,
            html::{self, Html, Shown, count, cut, html, tag},
            layout::{Layout, Tab},
            request::PageRequest,
            response::{json, render},
            severities::Severity,
            shared::{
                distinct::Names,
                search::{Choice, Search, gaps, name_missing_nodes},
            },
        },
    },
};

/// The number of results on a page.
const ROWS: usize = 30;
/// The maximum number of events shown in an expanded result. The alert's own page has all of them.
const EVENTS_MAX: usize = 5;
/// The maximum number of alerts that the search lists although it did not find them in the decision logs, such as
/// alerts that match by an annotation.
const FIRING_MAX: usize = 10;
const OUTCOMES: [(Outcome, &str); 3] =
    [(Outcome::Notified, "notified"), (Outcome::Muted, "suppressed"), (Outcome::Failed, "not delivered")];

#[derive(Template)]
#[template(path = "why_search.html")]
struct SearchPage<'r> {
    layout: Layout,
    search: Search<'r>,
    choice: Choice,
    gaps: Vec<String>,
    period: Html,
    /// The number of alerts with each outcome, and the URL that shows only those.
    totals: Vec<(String, String)>,
    rows: Vec<Row>,
    /// The alerts in the store that match the search, but that it did not find in the decision logs.
    firing: Vec<Subject>,
    /// The URL and text of the link to the next page.
    next: Option<(String, String)>,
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
    events: Vec<Line>,
}

/// What last happened to one alert for one receiver.
struct Finding<'a> {
    fingerprint: Fingerprint,
    labels: &'a Labels,
    receiver: &'a str,
    started: Time,
    checked: Time,
    notified: Option<(Time, Status)>,
    muted: Option<(Time, &'a Muted)>,
    /// The time of the last failure, and its description.
    failed: Option<(Time, &'static str)>,
    /// Why no message was due, if neither a mute nor a failure is the cause.
    unsent: Option<(Time, &'static str)>,
}

impl<'a> Finding<'a> {
    /// Adds the `outcome` of a firing that lasted `until` this time.
    fn add(&mut self, outcome: &'a JoinedOutcome, is_running: bool, until: Time) {
        let at = outcome.record.at;
        match outcome.standing() {
            Standing::Sent | Standing::Logged => {
                let first = outcome.message().map(|message| (message.at, Status::Firing));
                self.notified = self.notified.into_iter().chain(first).max_by_key(|(at, _)| *at);
            }
            Standing::Muted(by) => {
                self.muted = self.muted.into_iter().chain([(at, &**by)]).max_by_key(|(at, _)| *at);
            }
            standing @ (Standing::Due | Standing::Failed(_) | Standing::Cut) => {
                let words = match standing {
                    Standing::Cut => "cut from the message",
                    _ if is_running => "not delivered",
                    _ => "never delivered",
                };
                self.failed = self.failed.max(Some((outcome.lost_from.unwrap_or(at), words)));
            }
            Standing::NoIntegration => self.unsent = Some((until, "has no integration; last seen")),
            Standing::Unflushed(_) => self.unsent = Some((until, "ended before its message")),
            Standing::Open => self.unsent = Some((until, "still had it as firing; last seen")),
            Standing::Unknown => {}
        }
    }

    fn has(&self, outcome: Outcome) -> bool {
        match outcome {
            Outcome::Notified => self.notified.is_some(),
            Outcome::Muted => self.muted.is_some(),
            _ => self.failed.is_some(),
        }
    }
}

pub async fn page(cx: &Context<'_>, alerts: &Alerts) -> Answer {
    let request = cx.request;
    let mut search = Search::read(cx, "why", "24h");
    search.query.silences = true;
    let field = |name: &str| request.query.text(name).unwrap_or_default();
    let only =
        field("outcome").parse::<Outcome>().ok().filter(|only| OUTCOMES.iter().any(|(outcome, _)| outcome == only));

    let dropped = dropped::texts(alerts, &request.time, |name, at| {
        let mut of_name = search.filter.matchers().filter(|matcher| matcher.name() == "alertname");
        at >= search.since && of_name.all(|matcher| matcher.matches_value(name))
    });

    // `carillonctl why` asks here for the resolved and dropped alerts, which neither the API nor a decision has.
    if field("format") == "json" {
        let since = parse_time(field("since")).ok();
        let mut history = MergedHistory::read(
            cx.decisions(),
            &Query { since, ..search.query.clone() },
            Depth::Firings,
            request.time.now,
        )
        .await;
        name_missing_nodes(cx, &mut history);

        let recorded = history.alerts.iter().map(|(alert, timeline)| (*alert, timeline.labels.clone()));
        let stored =
            ended(alerts, &search, request.time.now).map(|entry| (entry.fingerprint(), entry.labels().clone()));
        let ended: BTreeMap<String, Labels> =
            stored.chain(recorded).take(ROWS).map(|(alert, labels)| (alert.to_string(), labels)).collect();
        return json(&serde_json::json!({ "ended": ended, "dropped": dropped, "gaps": gaps(&request.time, &history) }));
    }

    let mut history = search.history(cx, Depth::Outcomes).await;
    history.add_stored_silences(cx.stored_silences());
    let mut all = findings(cx.config, &history);
    all.retain(|finding| only.is_none_or(|outcome| finding.has(outcome)));
    all.sort_by_cached_key(|finding| {
        // Somebody who chooses a period is looking for a certain time, so sort by the time of notification.
        let moment = search.query.until.map(|_| Reverse(finding.notified.map(|(at, _)| at)));
        let name = finding.labels.get("alertname");
        (
            moment,
            Severity::of(finding.labels).rank(),
            Reverse(finding.started.timestamp() / 60),
            name,
            finding.fingerprint,
            finding.receiver,
        )
    });

    let skip = field("skip").parse::<usize>().unwrap_or(0).min(all.len());
    let shown: Vec<&Finding<'_>> = all.iter().skip(skip).take(ROWS).collect();
    let names = Names::among(&Vec::from_iter(shown.iter().map(|finding| finding.labels)));

    let is_plain_search =
        search.errors.is_empty() && only.is_none() && search.query.until.is_none() && !search.filter.items.is_empty();
    let time = &request.time;
    let end = skip + shown.len();
    let options = OUTCOMES.map(|(outcome, name)| (outcome.as_str().to_owned(), name.to_owned(), Some(outcome) == only));
    let any = (String::new(), "Any outcome".to_owned(), false);

    let page = SearchPage {
        layout: cx.layout(Tab::Why, "Why"),
        choice: Choice { name: "outcome", title: "Outcome", options: std::iter::once(any).chain(options).collect() },
        gaps: [dropped, gaps(time, &history)].concat(),
        period: match search.query.until {
            Some(until) => html!("From {} to {}", time.short(history.from), time.short(until)),
            None => html!("Since {}", time.short(history.from)),
        },
        totals: totals(cx, &search, &all, only),
        rows: shown.iter().map(|finding| row(cx, finding, &names, &history)).collect(),
        firing: if is_plain_search { unrecorded(cx, alerts, &search, &all) } else { Vec::new() },
        next: (end < all.len()).then(|| {
            (
                search.without("why", &[]).with("skip", &end.to_string()).build(),
                format!("Next page ({} more)", html::number(all.len() - end)),
            )
        }),
        search,
    };
    render(StatusCode::OK, &page)
}

fn findings<'a>(config: &Config, history: &'a MergedHistory) -> Vec<Finding<'a>> {
    let mut all = Vec::with_capacity(history.alerts.values().map(|timeline| timeline.receivers.len()).sum());
    for (&fingerprint, timeline) in &history.alerts {
        for (receiver, checked) in &timeline.receivers {
            let mutes = timeline.mutes.iter().filter(|mute| mute.receiver == *receiver);
            let finding = Finding {
                fingerprint,
                labels: &timeline.labels,
                receiver,
                started: timeline.firings.last().map_or(*checked, |firing| firing.start),
                checked: (*checked).min(history.until),
                notified: None,
                muted: mutes.map(|mute| (mute.last.min(history.until), &*mute.by)).max_by_key(|(last, _)| *last),
                failed: None,
                unsent: None,
            };
            all.push(finding);
        }
    }
    all.sort_unstable_by_key(|finding| (finding.fingerprint, finding.receiver));

    for (&alert, timeline) in &history.alerts {
        for firing in history.firings_from(timeline, history.from) {
            for outcome in history.outcomes_of(timeline, firing) {
                let Some(finding) = find(&mut all, alert, &outcome.record.receiver) else { continue };
                finding.add(outcome, firing.is_running, firing.until(history.until).min(history.until));
            }
        }
    }

    // An outcome is about a firing's first message. The events have the repeats and the "resolved".
    for notified in &history.notifications {
        for (alerts, status) in [(&notified.firing, Status::Firing), (&notified.resolved, Status::Resolved)] {
            for alert in alerts.iter().filter(|alert| !notified.has_cut(**alert)) {
                let Some(finding) = find(&mut all, *alert, &notified.target.receiver) else { continue };
                finding.notified =
                    finding.notified.into_iter().chain([(notified.at, status)]).max_by_key(|(at, _)| *at);
            }
        }
    }
    for failure in history.failures.iter().filter(|failure| failure.delivered_at.is_none()) {
        for alert in failure.delivered_before.iter().filter(|alert| failure.resolved.binary_search(alert).is_ok()) {
            let Some(finding) = find(&mut all, *alert, &failure.target.receiver) else { continue };
            finding.failed =
                finding.failed.max(story::loss(config, failure, *alert).map(|words| (failure.last, words)));
        }
    }

    all
}

fn find<'f, 'a>(sorted: &'f mut [Finding<'a>], alert: Fingerprint, receiver: &str) -> Option<&'f mut Finding<'a>> {
    let index = sorted.binary_search_by(|finding| (finding.fingerprint, finding.receiver).cmp(&(alert, receiver)));
    sorted.get_mut(index.ok()?)
}

fn totals(cx: &Context<'_>, search: &Search<'_>, all: &[Finding<'_>], only: Option<Outcome>) -> Vec<(String, String)> {
    let total = |(outcome, name): (Outcome, &str)| {
        let alerts: HashSet<Fingerprint> =
            all.iter().filter(|finding| finding.has(outcome)).map(|finding| finding.fingerprint).collect();
        let name = if outcome == Outcome::Notified { decision_text::notified(cx, Status::Firing) } else { name };
        let href = search.without("why", &["outcome"]).with("outcome", outcome.as_str()).build();
        (!alerts.is_empty() || outcome == Outcome::Notified)
            .then(|| (format!("{} {name}", count(alerts.len(), "alert", "alerts")), href))
    };

    OUTCOMES.into_iter().filter(|(outcome, _)| only.is_none_or(|only| only == *outcome)).filter_map(total).collect()
}

fn row<'l>(cx: &Context<'_>, finding: &Finding<'l>, names: &Names<'l>, history: &MergedHistory) -> Row {
    let notified = finding.notified.map(|(at, status)| (at, "ok", "good", decision_text::notified(cx, status)));
    let muted = finding.muted.map(|(at, by)| match by {
        Muted::Silences(ids) if decision_text::are_acknowledgements(history, ids, at) => {
            (at, "acknowledged", "suppressed", "acknowledged")
        }
        Muted::Silences(_) => (at, "silenced", "suppressed", "silenced"),
        Muted::Inhibited { .. } => (at, "inhibited", "suppressed", "inhibited"),
        _ => (at, "muted", "suppressed", "muted by time"),
    });

    let mut outcomes: Vec<_> = [notified, muted, finding.failed.map(|(at, words)| (at, "fail", "crit", words))]
        .into_iter()
        .flatten()
        .collect();
    outcomes.sort_unstable();
    if outcomes.is_empty() {
        let (at, words) = finding.unsent.unwrap_or((finding.checked, "no message recorded; last seen"));
        outcomes.push((at, "wait", "dim", words));
    }

    let tagged = |(at, icon, class, text)| tag(class, icon, html!("{} {}", text, cx.request.time.short(at)));
    Row {
        alert: subject(cx.request, finding.fingerprint, finding.labels, names),
        receiver: Html::of(Shown(finding.receiver)),
        outcomes: outcomes.into_iter().map(tagged).collect(),
        events: story::lines(cx, history, finding.fingerprint, &[], Some(finding.receiver), EVENTS_MAX).0,
    }
}

/// Returns the alerts that match `search` but are not among `findings`, the results from the decision logs. Such an
/// alert matches by an annotation, which those logs lack, or only its end was posted.
fn unrecorded(cx: &Context<'_>, store: &Alerts, search: &Search<'_>, findings: &[Finding<'_>]) -> Vec<Subject> {
    let filter = &search.filter;
    let mut seen: HashSet<Fingerprint> = findings.iter().map(|finding| finding.fingerprint).collect();
    let members =
        cx.snapshot.groups.iter().filter(|group| filter.matches_group(group)).flat_map(|group| &group.members);
    let matching = members.filter_map(|index| cx.snapshot.alerts.get(*index)).filter(|alert| filter.matches(alert));
    let ended = filter.receiver.is_none().then(|| ended(store, search, cx.snapshot.now));

    let all = matching.map(|alert| Arc::clone(&alert.entry)).chain(ended.into_iter().flatten());
    let alerts: Vec<_> = all.filter(|alert| seen.insert(alert.fingerprint())).take(FIRING_MAX).collect();

    let names = Names::among(&Vec::from_iter(alerts.iter().map(|alert| alert.labels())));
    alerts.iter().map(|alert| subject(cx.request, alert.fingerprint(), alert.labels(), &names)).collect()
}

/// Returns the matching alerts that are resolved and not yet garbage-collected.
fn ended(store: &Alerts, search: &Search<'_>, now: Time) -> impl Iterator<Item = Arc<Entry>> {
    store.snapshot().into_iter().filter(move |entry| entry.resolved_at(now) && search.query.matches(entry.labels()))
}

fn subject<'l>(request: &PageRequest, fingerprint: Fingerprint, labels: &'l Labels, names: &Names<'l>) -> Subject {
    Subject {
        href: request.to(&format!("why/{fingerprint}")).build(),
        mark: Severity::of(labels).mark(),
        name: Html::of(html::Breakable(&cut(labels.get("alertname").unwrap_or("no name"), 60))),
        labels: names.html(labels),
    }
}
