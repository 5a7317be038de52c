//! The Status page: deliveries by receiver, this node's state, flags and configuration.

pub(super) mod send_test;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use askama::Template;
use http::StatusCode;
use prometheus::core::Collector as _;

use super::{
    context::Context,
    html::{self, Html, Shown, bdi, cut, html, join, number, push_html, tag},
    layout::{Layout, Tab},
    response::render,
    shared::search::gaps,
    snapshot::failing::plain_error,
    times::{LocalTime, Moment, took},
};
use crate::{
    base::{
        clock::Time,
        metrics::{BuildInfo, Metrics},
    },
    config::{Config, server_flags::ShownFlag},
    history::{
        account::{Account, Target},
        decision_log::{Query, RECENT, Reader},
    },
    integrations::Degradation,
    pipeline::{
        dispatch::Dispatcher,
        on_call::{ExpectedState, expected_alerts},
    },
    state::{alert_store::Alerts, silence::Silences},
    web::api::Answer,
};

/// Half hours in a day.
const SLOTS: usize = 48;

/// The sources of what the page shows about this node.
#[derive(Clone, Copy)]
pub struct NodeInfo<'a> {
    pub build: BuildInfo,
    pub flags: &'a [ShownFlag],
    /// With secrets masked.
    pub config_text: &'a str,
    pub metrics: &'a Metrics,
    pub alerts: &'a Alerts,
    pub silences: &'a Silences,
    pub dispatcher: &'a Dispatcher,
}

struct Row {
    receiver: String,
    /// The receiver's first row has its anchor and its test button.
    is_first: bool,
    integration: Html,
    outcome: Html,
    spark: Html,
    sent: String,
    slowest: String,
    last: Html,
    /// Failing ones first, then those that send most.
    order: (bool, std::cmp::Reverse<usize>, String),
}

#[derive(Template)]
#[template(path = "status.html")]
struct StatusPage {
    layout: Layout,
    rows: Vec<Row>,
    may_test: bool,
    /// Name, labels and state.
    expected: Vec<(String, Vec<Html>, Html)>,
    since: Html,
    note: Option<Html>,
    facts: Vec<(&'static str, Html)>,
    flags: Vec<ShownFlag>,
    defaults: Vec<ShownFlag>,
    config: Html,
}

#[derive(Template)]
#[template(path = "held_ends.html")]
struct HeldEnds {
    until: Moment,
    peers: Html,
}

#[derive(Template)]
#[template(path = "spark.html")]
struct Spark {
    /// The left edge and the height of each bar.
    bars: Vec<(usize, usize)>,
    points: String,
}

/// What one integration did.
struct Attempts {
    sent: [usize; SLOTS],
    failed: [usize; SLOTS],
    took: Vec<std::time::Duration>,
    /// The newest attempt.
    last: Option<(Time, Option<String>)>,
}

impl Default for Attempts {
    fn default() -> Self {
        Attempts { sent: [0; SLOTS], failed: [0; SLOTS], took: Vec::new(), last: None }
    }
}

pub async fn page(cx: &Context<'_>, decisions: &Reader, node: NodeInfo<'_>, may_test: bool) -> Answer {
    let request = cx.request;
    let now = request.time.now;
    let account = Account::read(decisions, &Query { since: Some(now - RECENT), ..Query::default() }, now).await;
    let attempts = attempts(&account, now);
    let gaps = gaps(&request.time, &account);
    let (defaults, flags): (Vec<ShownFlag>, Vec<ShownFlag>) =
        node.flags.iter().cloned().partition(|flag| flag.is_default);

    let page = StatusPage {
        layout: cx.layout(Tab::Status, "Status"),
        rows: rows(cx.config, &attempts, &request.time),
        may_test,
        expected: expected(cx, node.alerts),
        since: if account.from <= now - RECENT {
            html!("last 24 h")
        } else {
            html!("since {}", request.time.short(account.from))
        },
        note: (!gaps.is_empty()).then(|| Html::of(html::Prose(&gaps.join(" ")))),
        flags,
        defaults,
        config: config_lines(node.config_text),
        facts: node_facts(cx, node),
    };
    render(StatusCode::OK, &page)
}

/// The expected alerts, those that do not arrive first.
fn expected(cx: &Context<'_>, alerts: &Alerts) -> Vec<(String, Vec<Html>, Html)> {
    let time = &cx.request.time;
    let mut expected = expected_alerts(cx.config, alerts, time.now);
    expected.sort_by_key(|alert| matches!(alert.state, ExpectedState::Received { .. }));

    let rows = expected.into_iter().map(|alert| {
        let state = match alert.state {
            ExpectedState::Received { at } => tag("good", "ok", html!("received {} ago", time.ago(at))),
            ExpectedState::Missing { since } => tag("crit", "fail", html!("missing since {}", time.short(since))),
            ExpectedState::NeverReceived => tag("warn", "warn", "never received, so not watched yet"),
        };
        let labels = alert.labels.iter().map(|(name, value)| Html::of(html::label(name, value))).collect();
        (alert.name, labels, state)
    });
    rows.collect()
}

/// Whether the configuration is that of the file.
fn configuration(metrics: &Metrics, time: &LocalTime) -> Html {
    let loaded = Time::from_timestamp(seconds(metrics.config_last_reload_success_timestamp_seconds.get()), 0);
    let loaded = loaded.filter(|at| at.timestamp() > 0).map(|at| html!(" {}", time.clock(at))).unwrap_or_default();

    if metrics.config_last_reload_successful.get() == 1 {
        html!("{}{}", tag("good", "ok", "loaded"), loaded)
    } else {
        html!(
            "{} the last reload failed; what was loaded{} goes on. The log says why.",
            tag("crit", "fail", "not as in the file"),
            loaded
        )
    }
}

fn disk(metrics: &Metrics) -> Html {
    if metrics.store_degraded.get() == 0 {
        html!(
            "{} {} commits, {} writes wait",
            tag("good", "ok", "durable"),
            metrics.store_commits_total.get(),
            metrics.store_queue_length.get()
        )
    } else {
        html!(
            "{} {} writes failed; silences made now are in effect, but would not survive a restart",
            tag("crit", "fail", "refuses writes"),
            metrics.store_write_errors_total.get()
        )
    }
}

fn node_facts(cx: &Context<'_>, node: NodeInfo<'_>) -> Vec<(&'static str, Html)> {
    let Context { request, snapshot, .. } = *cx;
    let metrics = node.metrics;
    let time = &request.time;

    let counts = node.silences.counts(snapshot.now);
    let limits: u64 = ["rate", "connections", "body_size", "bodies_size"]
        .iter()
        .map(|limit| metrics.http_limit_reached_total.with_label_values(&[limit]).get())
        .sum();
    let build = node.build;

    let held = node.dispatcher.held_ends(snapshot.now).map(|held| {
        let peers = join(held.peers.iter().map(|peer| bdi(peer)), ", ");
        ("ends", Html::render(&HeldEnds { until: time.clock(held.until), peers }))
    });

    let mut facts = vec![
        (
            "version",
            html!(
                "Carillon {} (build date {}), compatible with Alertmanager {}",
                env!("CARILLON_VERSION"),
                Shown(build.build_date),
                Shown(build.version)
            ),
        ),
        ("up since", html!("{}, {}", time.clock(cx.started_at), time.ago(cx.started_at))),
        ("configuration", configuration(metrics, time)),
        ("disk", disk(metrics)),
        (
            "alerts",
            html!(
                "{} in {} groups, {} of them firing",
                number(snapshot.alerts.len()),
                number(snapshot.groups.len()),
                number(snapshot.firing())
            ),
        ),
        (
            "silences",
            html!(
                "{} active, {} pending, {} expired",
                number(counts.active),
                number(counts.pending),
                number(counts.expired)
            ),
        ),
        ("under way", html!("{} notifications being sent", metrics.notifications_in_flight.get())),
        (
            "limits",
            if limits == 0 {
                html!("none reached")
            } else {
                html!("requests were refused {} times; see <code>alertmanager_http_limit_reached_total</code>", limits)
            },
        ),
    ];

    facts.extend(held);
    facts.extend(degraded(metrics));
    facts
}

/// The deliveries that count as successes, although somebody got less than was configured.
fn degraded(metrics: &Metrics) -> Option<(&'static str, Html)> {
    let families = metrics.notifications_degraded_total.collect();
    let describe = |kind: Degradation| {
        let series = families.iter().flat_map(|family| family.get_metric());
        let of_kind = series.filter(|one| {
            one.get_label().iter().any(|label| (label.name(), label.value()) == ("reason", kind.as_str()))
        });
        let count: f64 = of_kind.map(|one| one.get_counter().get_value()).sum();

        let words = match kind {
            Degradation::Recipient => "with a rejected recipient",
            Degradation::Template => "with a fallback text",
            Degradation::Plainer => "in a plainer form",
            Degradation::Shortened => "with fewer alerts",
        };
        (count > 0.0).then(|| format!("{count} {words}"))
    };

    let counts = Degradation::ALL.into_iter().filter_map(describe).collect::<Vec<_>>().join(", ");
    let text = html!("{} {}. The log says why.", tag("warn", "warn", "not as configured"), counts);
    (!counts.is_empty()).then_some(("deliveries", text))
}

#[allow(clippy::cast_possible_truncation, reason = "seconds since 1970")]
fn seconds(timestamp: f64) -> i64 {
    timestamp as i64
}

type Key = (Arc<str>, String);

/// The half hour that contains `at`. Times outside of the day get the first or the last one.
fn slot_of(now: Time, at: Time) -> usize {
    (SLOTS - 1).saturating_sub(usize::try_from((now - at).num_minutes() / 30).unwrap_or(0))
}

fn attempts(account: &Account, now: Time) -> BTreeMap<Key, Attempts> {
    let key = |target: &Target| {
        (target.receiver.clone(), format!("{}[{}]", target.integration.kind, target.integration.index))
    };

    let mut all: BTreeMap<Key, Attempts> = BTreeMap::new();
    for notified in &account.notifications {
        let entry = all.entry(key(&notified.target)).or_default();
        entry.sent[slot_of(now, notified.at)] += 1;
        entry.took.extend(notified.took);
        entry.last = Some((notified.at, None));
    }

    for failure in &account.failures {
        let entry = all.entry(key(&failure.target)).or_default();
        // The attempts are spread over their time.
        let covered = entry.failed.get_mut(slot_of(now, failure.from)..=slot_of(now, failure.last)).unwrap_or_default();
        let count = u32::try_from(failure.attempts).unwrap_or(u32::MAX) as usize;
        let parts = covered.len();
        for (index, slot) in covered.iter_mut().enumerate() {
            *slot += (count + index) / parts;
        }

        if entry.last.as_ref().is_none_or(|(at, _)| failure.last > *at) {
            entry.last = Some((failure.last, Some(failure.error.to_string())));
        }
    }
    all
}

/// One for each integration of each receiver, also of those that sent nothing.
fn rows(config: &Config, attempts: &BTreeMap<Key, Attempts>, time: &LocalTime) -> Vec<Row> {
    let nothing = Attempts::default();
    let mut rows = Vec::new();
    for receiver in &config.receivers {
        for integration in &receiver.integrations {
            let name = format!("{}[{}]", integration.kind, integration.index);
            let attempts = attempts.get(&(receiver.name.clone(), name.clone())).unwrap_or(&nothing);
            rows.push(row(&receiver.name, &name, attempts, time));
        }
    }

    rows.sort_by(|a, b| a.order.cmp(&b.order));
    let mut seen = BTreeSet::new();
    for row in &mut rows {
        row.is_first = seen.insert(row.receiver.clone());
    }
    rows
}

fn row(receiver: &str, name: &str, attempts: &Attempts, time: &LocalTime) -> Row {
    let sent: usize = attempts.sent.iter().sum();
    let failed: usize = attempts.failed.iter().sum();
    let fails = attempts.last.as_ref().is_some_and(|(_, error)| error.is_some());
    let outcome = match (sent, failed, fails) {
        (0, 0, _) => html!("<span class=\"dim\">nothing sent</span>"),
        (_, _, true) => tag("crit", "fail", format!("failing, {} failed", number(failed))),
        (_, 0, _) => tag("good", "ok", "all delivered"),
        _ => tag("warn", "half", format!("works, {} failed before", number(failed))),
    };

    let mut times = attempts.took.clone();
    times.sort_unstable();
    let slowest = times.get((times.len() * 95 / 100).min(times.len().saturating_sub(1))).map(|time| took(*time));

    let last = attempts.last.as_ref().map_or_else(Html::default, |(at, error)| {
        let words =
            error.as_ref().map_or_else(|| html!("delivered"), |error| Html::of(Shown(&cut(&plain_error(error), 120))));
        html!("{} {}", time.short(*at), words)
    });

    Row {
        receiver: receiver.to_owned(),
        is_first: false,
        integration: Html::of(Shown(name)),
        outcome,
        spark: spark(attempts),
        sent: number(sent),
        slowest: slowest.unwrap_or_default(),
        last,
        order: (!fails, std::cmp::Reverse(sent), receiver.to_owned()),
    }
}

/// A line for what was sent, bars for what failed.
fn spark(attempts: &Attempts) -> Html {
    let most = attempts.sent.iter().chain(&attempts.failed).copied().max().unwrap_or(0);
    if most == 0 {
        return Html::default();
    }

    let height = |n: usize| n * 20 / most;
    let failed = attempts.failed.iter().enumerate().filter(|(_, n)| **n > 0);
    let bars = failed.map(|(index, n)| (index * 5, height(*n).max(2))).collect();
    let points: Vec<String> =
        attempts.sent.iter().enumerate().map(|(index, n)| format!("{},{}", index * 5 + 2, 22 - height(*n))).collect();

    Html::render(&Spark { bars, points: points.join(" ") })
}

/// Each line in an element of its own, so that the style sheet can number them.
fn config_lines(original: &str) -> Html {
    const MASK: &str = "<secret>";
    let marked = html!("<b class=\"sec\">{}</b>", MASK);

    let mut out = Html::default();
    for line in original.lines() {
        push_html!(out, "<span>{}</span>", join(line.split(MASK).map(Shown), &marked));
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        history::{
            account::Collector,
            decision_log::{Attempt, Decision, Outcome, Slot},
        },
        web::ui::testing::{decision, noon},
    };

    #[test]
    fn repeated_failures_count_until_their_last_repetition() {
        let took = std::time::Duration::ZERO;
        let error = Some("refused".to_owned());
        let failures = Decision {
            count: 7,
            integration: Some(Slot { kind: "email".into(), index: 0 }),
            attempt: Some(Attempt {
                number: 11,
                sent: noon(),
                took,
                error: error.clone(),
                kind: None,
                handed_over: false,
            }),
            ..decision(Outcome::Failed, 70, 2)
        };

        let mut collector = Collector::new(&Query::default(), noon());
        collector.add(&failures);
        let all = attempts(&collector.finish(&[]), noon());

        let attempts = all.values().next().unwrap();
        assert_eq!(attempts.failed[SLOTS - 4..], [0, 2, 2, 3]);
        assert_eq!(attempts.last, Some((failures.last, error)));
    }
}
