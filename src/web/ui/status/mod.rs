//! The Status page: deliveries by receiver, this node's state, flags and configuration.

mod receivers;
pub(super) mod send_test;

use askama::Template;
use http::StatusCode;
use prometheus::core::Collector as _;

use self::receivers::Table;
use super::{
    context::Context,
    html::{self, Html, Shown, html, join, number, push_html, tag},
    layout::{Layout, Tab},
    node_names::node_name,
    response::{plain, render},
    shared::{
        paging::Paging,
        search::{gaps, name_missing_nodes},
    },
    times::Moment,
};
use crate::{
    base::{
        clock::Time,
        metrics::{BuildInfo, Metrics},
    },
    config::{Loaded, server_flags::ShownFlag},
    history::{
        decision_log::{Query, RECENT, Reader},
        merged::{Depth, MergedHistory},
    },
    integrations::Degradation,
    pipeline::{
        dispatch::Dispatcher,
        on_call::{ExpectedState, expected_alerts},
    },
    state::{alert_store::Alerts, silence::Silences},
    web::api::{Answer, TestLog},
};

/// The maximum number of configuration lines that the page shows. A link leads to the whole text.
const CONFIG_LINES_MAX: usize = 3_000;

/// The parts of this node that the Status page reads.
#[derive(Clone, Copy)]
pub struct NodeInfo<'a> {
    pub build: BuildInfo,
    pub flags: &'a [ShownFlag],
    pub loaded: &'a Loaded,
    pub metrics: &'a Metrics,
    pub alerts: &'a Alerts,
    pub silences: &'a Silences,
    pub dispatcher: &'a Dispatcher,
    pub test_log: &'a TestLog,
    /// Why the last reload failed, if the visitor may reload.
    pub reload_error: Option<&'a str>,
}

#[derive(Template)]
#[template(path = "status.html")]
struct StatusPage {
    layout: Layout,
    unusable_files: Vec<String>,
    unusable_paging: Html,
    ignored_parts: Vec<String>,
    ignored_paging: Html,
    table: Table,
    may_test: bool,
    /// The alerts that the configuration expects to keep arriving, each as name, labels, and whether it does arrive.
    expected: Vec<(String, Vec<Html>, Html)>,
    expected_paging: Html,
    since: Html,
    note: Option<Html>,
    facts: Vec<(&'static str, Html)>,
    flags: Vec<ShownFlag>,
    defaults: Vec<ShownFlag>,
    config: Html,
    config_lines_left_out: usize,
}

#[derive(Template)]
#[template(path = "held_ends.html")]
struct HeldEnds {
    until: Moment,
    peers: Html,
}

pub async fn page(cx: &Context<'_>, decisions: &Reader, node: NodeInfo<'_>, may_test: bool) -> Answer {
    let request = cx.request;
    if request.query.has("config") {
        return plain(StatusCode::OK, node.loaded.original.strip_suffix('\n').unwrap_or(&node.loaded.original));
    }

    let now = request.time.now;
    let mut history =
        MergedHistory::read(decisions, &Query { since: Some(now - RECENT), ..Query::default() }, Depth::Messages, now)
            .await;
    name_missing_nodes(cx, &mut history);
    let gaps = gaps(&request.time, &history);
    let (defaults, flags): (Vec<ShownFlag>, Vec<ShownFlag>) =
        node.flags.iter().cloned().partition(|flag| flag.is_default);

    let paging = |id, items| Paging { request, path: "status", id, items };
    let mut unusable_files = node.loaded.secret_files.unusable().to_vec();
    let unusable_paging = paging("unusable", "unusable files").cut(&mut unusable_files);
    let mut ignored_parts = node.loaded.ignored_parts.clone();
    let ignored_paging = paging("ignored", "ignored parts").cut(&mut ignored_parts);
    let mut expected = expected(cx, node.alerts);
    let expected_paging = paging("expected", "expected alerts").cut(&mut expected);

    let page = StatusPage {
        layout: cx.layout(Tab::Status, "Status"),
        unusable_files,
        unusable_paging,
        ignored_parts,
        ignored_paging,
        table: receivers::table(cx, &history, node.test_log),
        may_test,
        expected,
        expected_paging,
        since: if history.from <= now - RECENT {
            html!("last 24 h")
        } else {
            html!("since {}", request.time.short(history.from))
        },
        note: (!gaps.is_empty()).then(|| Html::of(html::Prose(&gaps.join(" ")))),
        flags,
        defaults,
        config: config_lines(&node.loaded.original),
        config_lines_left_out: node.loaded.original.lines().skip(CONFIG_LINES_MAX).count(),
        facts: node_facts(cx, node),
    };
    render(StatusCode::OK, &page)
}

/// Returns a row for each alert that the configuration expects to keep arriving: its name, its labels, and whether it
/// does arrive. The missing ones come first.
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

/// Describes whether the running configuration is that of the file, and when it was loaded.
fn configuration(cx: &Context<'_>, metrics: &Metrics, reload_error: Option<&str>) -> Html {
    let time = &cx.request.time;
    let loaded = Time::from_timestamp(seconds(metrics.config_last_reload_success_timestamp_seconds.get()), 0);
    let loaded = loaded.filter(|at| at.timestamp() > 0).map(|at| time.clock(at));

    if metrics.config_last_reload_successful.get() == 1 {
        let is_whole = metrics.config_ignored_parts.get() == 0;
        let state = if is_whole { tag("good", "ok", "loaded") } else { tag("crit", "fail", "loaded only in part") };
        html!("{}{}", state, loaded.map(|at| html!(" {}", at)))
    } else {
        html!(
            "{} The configuration{} is still in use.{}",
            tag("crit", "fail", "reload failed"),
            loaded.map(|at| html!(" of {}", at)),
            reload_error.map_or_else(
                || html!(" The log says why."),
                |error| html!(" The log has the whole error.<br><code>{}</code>", html::Prose(&html::cut(error, 1000)))
            )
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
    let build = node.build;

    let held = node.dispatcher.held_ends(snapshot.now).map(|held| {
        let peers = join(held.peers.iter().map(|peer| node_name(&cx.cluster(), peer)), ", ");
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
        ("configuration", configuration(cx, metrics, node.reload_error)),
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
        ("limits", limits(metrics)),
    ];

    facts.extend(held);
    facts.extend(degraded(metrics));
    facts
}

/// Describes which of this node's limits have made it refuse requests or drop alerts, according to its metrics.
fn limits(metrics: &Metrics) -> Html {
    let families = [
        metrics.http_limit_reached_total.collect(),
        metrics.http_concurrency_limit_exceeded_total.collect(),
        metrics.alerts_limited_total.collect(),
        metrics.alerts_refused_total.collect(),
        metrics.alerts_evicted_total.collect(),
        metrics.dispatcher_aggregation_group_limit_reached_total.collect(),
    ];

    let mut reached = Vec::new();
    for family in families.iter().flatten() {
        let count: f64 = family.get_metric().iter().map(|one| one.get_counter().get_value()).sum();
        if count > 0.0 {
            reached.push(html!("<code>{}</code> is {}", Shown(family.name()), count.to_string()));
        }
    }

    if reached.is_empty() {
        return html!("none reached since the start");
    }
    html!("{} {}", tag("warn", "warn", "reached since the start"), join(reached, ", "))
}

/// Returns a row that counts the degraded deliveries, or `None` if there were none. They count as successes, although
/// the receiver got less than was configured.
fn degraded(metrics: &Metrics) -> Option<(&'static str, Html)> {
    let families = metrics.notifications_degraded_total.collect();
    let describe = |kind: Degradation| {
        let series = families.iter().flat_map(|family| family.get_metric());
        let of_kind = series.filter(|one| {
            one.get_label().iter().any(|label| (label.name(), label.value()) == ("reason", kind.as_str()))
        });
        let count: f64 = of_kind.map(|one| one.get_counter().get_value()).sum();

        let words = match kind {
            Degradation::Recipient | Degradation::Deferred => "with a rejected recipient",
            Degradation::Template => "with a fallback text",
            Degradation::Plainer => "in a plainer form",
            Degradation::Shortened => "with fewer alerts",
            Degradation::Update => "without an update",
        };
        (count > 0.0).then(|| format!("{count} {words}"))
    };

    let counts = Degradation::ALL.into_iter().filter_map(describe).collect::<Vec<_>>().join(", ");
    let text = html!("{} {} since the start. The log says why.", tag("warn", "warn", "not as configured"), counts);
    (!counts.is_empty()).then_some(("deliveries", text))
}

#[allow(clippy::cast_possible_truncation, reason = "seconds since 1970")]
fn seconds(timestamp: f64) -> i64 {
    timestamp as i64
}

/// Renders the configuration with each line in an element of its own, so that the style sheet can number the lines.
fn config_lines(original: &str) -> Html {
    const MASK: &str = "<secret>";
    let marked = html!("<b class=\"sec\">{}</b>", MASK);

    let mut out = Html::default();
    for line in original.lines().take(CONFIG_LINES_MAX) {
        push_html!(out, "<span>{}</span>", join(line.split(MASK).map(Shown), &marked));
    }
    out
}
