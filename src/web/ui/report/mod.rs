//! The Report page: who was notified of what in a period, as figures, a chart and lists, and the last shift as text.
//! The Timeline page shares its tab, its filter and its period.

mod chart;
mod picture;
mod shift;
pub(super) mod timeline;
mod untold;

use std::{cmp::Reverse, collections::HashMap};

use askama::Template;
use chrono::TimeDelta;
use http::StatusCode;

use self::{
    chart::Chart,
    shift::{LastFailure, SHIFT},
};
use super::{
    address::UrlBuilder,
    context::Context,
    html::{self, Html, Shown, count, cut, html, matcher_text, number, shown_text},
    layout::{Layout, Tab},
    response::{plain, render},
    severities::Severity,
    shared::{
        distinct::Names,
        naming::alert_summary,
        paging::{ITEMS_MAX, Paging},
        receivers::integration_name,
        search::{Choice, Search},
    },
    times::{Moment, span},
};
use crate::{
    alert::{Labels, matcher::MatchOp},
    base::clock::Time,
    go::text::format_api_time,
    history::{
        decision_log::Query,
        merged::{
            Depth, FLAPPING_FROM, MergedHistory, Notified,
            report::{Report, ReportOptions, Row, idle_receivers},
        },
        shadow::{Comparison, Difference, Tally},
    },
    state::silence::Silences,
    web::api::Answer,
};

const SUBJECTS_MAX: usize = 20;
const UNTOLD_MAX: usize = 10;
const NOTIFICATIONS_MAX: usize = 50;
/// The labels by which the table "What notified most" can count. A label is offered only if an alert has it.
const BY: [&str; 8] = ["alertname", "team", "severity", "service", "cluster", "namespace", "job", "instance"];

#[derive(Template)]
#[template(path = "report.html")]
struct ReportPage<'r> {
    layout: Layout,
    search: Search<'r>,
    choice: Choice,
    gaps: Vec<String>,
    views: Html,
    period: String,
    report: &'r Report,
    /// The key figures, each as value, description, and value in the previous period.
    figures: Vec<(String, String, Option<String>)>,
    /// URL and text of the link that toggles whether the report includes heartbeats, the alerts that always fire.
    heartbeats: Option<(String, String)>,
    untold: Html,
    chart: Chart,
    shadow: Option<&'r Comparison>,
    report_options: &'r ReportOptions,
    subjects: Vec<Subject<'r>>,
    receivers: Part<&'r Row>,
    tallies: Part<&'r Tally>,
    pages_title: &'static str,
    pages: Vec<NotificationRow>,
    has_more_pages: bool,
    /// The hand-over text for the next on-call shift. `None` if the report's period has an explicit end, and so may
    /// lack the last hours.
    shift: Option<String>,
    /// The URL of this report in the API, without the parameter `format`.
    export: String,
}

/// One page of a table of receivers.
struct Part<T> {
    rows: Vec<T>,
    paging: Html,
}

impl<'r, T> Part<&'r T> {
    /// Takes the requested page of `all`. If there are several pages, the rows for which `has_fault` is true come
    /// first.
    fn of(all: &'r [T], paging: &Paging<'_>, has_fault: fn(&T) -> bool) -> Self {
        let mut rows = Vec::from_iter(all);
        if rows.len() > ITEMS_MAX {
            rows.sort_by_key(|row| !has_fault(row));
        }

        let paging = paging.cut(&mut rows);
        Part { rows, paging }
    }
}

struct Subject<'r> {
    row: &'r Row,
    name: Html,
    href: String,
    /// The lengths of the row's two bars: all its notifications, and those sent at night. Both are percentages of the
    /// largest notification count in the table.
    shares: (usize, usize),
}

/// A row in the list of notifications that had firing alerts.
struct NotificationRow {
    at: Moment,
    mark: Html,
    name: Html,
    labels: Html,
    href: String,
    receiver: Html,
    remark: String,
}

pub async fn page(cx: &Context<'_>, silences: &Silences) -> Answer {
    let request = cx.request;
    let is_shift = cx.request.query.text("format") == Some("shift");
    let mut search = Search::read(cx, "report", if is_shift { "12h" } else { "168h" });
    let now = request.time.now;

    let report_options = ReportOptions::read(request.query.text("by"), request.query.text("night"), None)
        .unwrap_or_else(|(name, why)| {
            search.errors.push(format!("{name}: {why}"));
            ReportOptions::default()
        });
    let report_options = ReportOptions { zone: request.time.zone, ..report_options };

    let (mut history, last_failures) = history_with_last_failures(cx, &search).await;
    let all = silences.all();
    history.add_stored_silences(all.clone());
    let idle_receivers = idle_receivers(&history, cx.config, &search.query);
    let has_heartbeats = request.query.text("heartbeats") == Some("true");
    let leave_out = |history: &mut MergedHistory| if has_heartbeats { 0 } else { history.leave_out_heartbeats() };
    let left_out = leave_out(&mut history);

    let report_from = |from: Time, report_options: &ReportOptions| {
        Report::of(&history, from, report_options, &all, silences.kept_from(now)).with_untold(&history, report_options)
    };
    let shift = |from: Time| {
        shift::text(
            cx,
            &search.filter,
            &report_from(from, &ReportOptions { by: BY[0].to_owned(), ..report_options.clone() }),
            &report_options,
            &all,
            &last_failures,
        )
    };
    if is_shift {
        return if search.errors.is_empty() {
            plain(StatusCode::OK, &shift(search.since))
        } else {
            plain(StatusCode::BAD_REQUEST, &search.errors.join("\n"))
        };
    }

    let mut report = Report { idle_receivers, ..report_from(search.since, &report_options) };
    let shift = search.query.until.is_none().then(|| shift(search.since.max(now - SHIFT)));
    let chart = Chart::of(&history, &search, &request.time, &report_options);

    let heartbeats = heartbeats_link(&search, has_heartbeats, left_out, "Count");

    let is_short = history.until - search.since <= TimeDelta::hours(25);
    let (pages, has_more_pages) = notification_rows(cx, &history, |at| is_short || report_options.is_night(at));
    let has = |name: &&str| {
        *name == BY[0]
            || *name == report_options.by
            || history.alerts.values().any(|timeline| timeline.labels.get(name).is_some())
    };
    let custom = (!BY.contains(&report_options.by.as_str())).then_some(report_options.by.as_str());
    let names = BY.into_iter().chain(custom).filter(has);
    let options = names.map(|name| (name.to_owned(), format!("By {name}"), name == report_options.by)).collect();

    let before = previous_period(cx, &search, history).await.map(|mut before| {
        leave_out(&mut before);
        // Only the totals of the previous period are shown, so do not count by a label.
        let report_options = ReportOptions { by: String::new(), ..report_options.clone() };
        Report::of(&before, before.from, &report_options, &all, silences.kept_from(now))
    });

    let mut shadow = cx.shadow().map(|log| log.compare(&search.query, cx.config, &report_options, now));
    shorten_integrations(cx, &mut report, shadow.as_mut());
    report.receivers.sort_by_key(|row| Reverse(row.firing));
    let tallies = shadow.as_ref().map_or(&[][..], |shadow| shadow.receivers.as_slice());
    let paging = |id, items| Paging { request: cx.request, path: "report", id, items };

    let page = ReportPage {
        layout: cx.layout(Tab::Report, "Report"),
        choice: Choice { name: "by", title: "Count by", options },
        gaps: report.gaps.clone(),
        views: views(&search),
        period: format!("{} to {}", report_options.time(report.from), report_options.time(report.until)),
        figures: figures(&report, before.as_ref(), &report_options),
        heartbeats,
        untold: untold::cards(cx, &search, &report.untold, UNTOLD_MAX),
        shadow: shadow.as_ref(),
        receivers: Part::of(&report.receivers, &paging("who", "integrations"), |row| {
            row.undelivered > 0 || row.never_delivered > 0 || row.failed_attempts > 0
        }),
        tallies: Part::of(tallies, &paging("compared", "receivers"), |tally| {
            tally.only_alertmanager + tally.only_carillon + tally.apart > 0
        }),
        report_options: &report_options,
        chart,
        subjects: subjects(&search, &report),
        pages_title: if is_short { "Notifications" } else { "At night" },
        pages,
        has_more_pages,
        shift,
        export: export(cx, &search, &report) + if has_heartbeats { "" } else { "&heartbeats=false" },
        report: &report,
        search,
    };
    render(StatusCode::OK, &page)
}

/// Renders the switch between Report and Timeline, which keeps the filter and the period.
fn views(search: &Search<'_>) -> Html {
    let link = |path: &str, text: &str| {
        let href = search.elsewhere(path, &[]).build();
        let current = (path == search.path).then(|| html!(" aria-current=\"true\""));
        html!("<a href=\"{}\"{}>{}</a>", href, current, text)
    };

    let links = html!("{}{}", link("report", "Report"), link("timeline", "Timeline"));
    html!("<span class=\"seg\" role=\"group\" aria-label=\"View\">{}</span>", links)
}

/// Returns URL and text of the link that includes the heartbeats or leaves them out, unless there are none.
fn heartbeats_link(search: &Search<'_>, has_heartbeats: bool, left_out: usize, verb: &str) -> Option<(String, String)> {
    let toggled = search.without(search.path, &["heartbeats"]);
    if has_heartbeats {
        return Some((toggled.build(), "Leave out heartbeats and drills".to_owned()));
    }

    let text = format!("{verb} heartbeats and drills too ({})", number(left_out));
    (left_out > 0).then(|| (toggled.with("heartbeats", "true").build(), text))
}

/// Drops the `[0]` from integration names that need no index. The API and the exports keep every index.
fn shorten_integrations(cx: &Context<'_>, report: &mut Report, shadow: Option<&mut Comparison>) {
    let shorten = |receiver: &str, name: &mut String| *name = integration_name(cx.config, receiver, name);
    for row in &mut report.receivers {
        shorten(&row.receiver, &mut row.integration);
    }

    let Some(shadow) = shadow else { return };
    for difference in shadow.differences.iter_mut().chain(&mut shadow.uncompared).chain(&mut shadow.stale_repeats) {
        shorten(&difference.receiver, &mut difference.integration);
    }
    for fallback in &mut shadow.fallbacks {
        shorten(&fallback.receiver, &mut fallback.integration);
    }
}

fn name_of(difference: &Difference) -> String {
    shown_text(&alert_summary(&Labels::from_pairs(&difference.labels)))
}

fn idle(report: &Report) -> Html {
    let more = report.idle_receivers.len().saturating_sub(ITEMS_MAX);
    let names = report.idle_receivers.iter().take(ITEMS_MAX).map(|name| html::bdi(name));
    html::join(names.chain((more > 0).then(|| html!("and {} more", number(more)))), ", ")
}

fn wait(row: &Row) -> String {
    row.seconds_to_acknowledge.map_or_else(|| "–".to_owned(), |seconds| span(TimeDelta::seconds(seconds)))
}

/// Returns the notification history that `search` selects, and the integrations whose last attempt in it failed. Those
/// are checked against the unfiltered history, because an alert outside the filter may have reached the receiver since.
async fn history_with_last_failures(cx: &Context<'_>, search: &Search<'_>) -> (MergedHistory, Vec<LastFailure>) {
    let history = search.history(cx, Depth::Outcomes).await;
    let mut failures = LastFailure::all(cx.config, &history);
    let selects_alerts = !search.query.matchers.is_empty() || !search.query.words.is_empty();
    let since = failures.iter().map(|failure| failure.at).min().filter(|_| selects_alerts);
    if since.is_none() {
        return (history, failures);
    }

    let of_all = history
        .replace(cx.decisions(), &Query { since, ..Query::default() }, Depth::Messages, cx.request.time.now)
        .await;
    let still_failing = LastFailure::all(cx.config, &of_all);
    failures.retain(|failure| still_failing.iter().any(|other| other.receiver == failure.receiver));

    // Only one merged history can be in memory at a time.
    drop(of_all);
    (search.history(cx, Depth::Outcomes).await, failures)
}

/// Replaces `history` with that of the preceding period of the same length. Returns `None` if the logs do not cover
/// both periods completely.
async fn previous_period(cx: &Context<'_>, search: &Search<'_>, history: MergedHistory) -> Option<MergedHistory> {
    if history.from != search.since {
        return None;
    }

    let since = search.since.checked_sub_signed(history.until - search.since)?;
    let query = Query { since: Some(since), until: Some(search.since), ..search.query.clone() };
    let now = history.until;
    let before = history.replace(cx.decisions(), &query, Depth::Firings, now).await;
    (before.from == since).then_some(before)
}

fn figures(
    report: &Report,
    before: Option<&Report>,
    report_options: &ReportOptions,
) -> Vec<(String, String, Option<String>)> {
    let total = &report.total;
    let figure = |of: fn(&Row) -> usize, words: String| {
        (number(of(total)), words, before.map(|before| number(of(&before.total))))
    };

    let since =
        report.acknowledgements_from.map(|from| format!(" since {}", report_options.time(from))).unwrap_or_default();
    let acknowledged = match total.acknowledged {
        0 => format!("nothing was acknowledged{since}"),
        n => format!("median time to acknowledge, for {}{since}", count(n, "firing", "firings")),
    };
    let noun = |n: usize, one: &str| format!("{one}{}", if n == 1 { "" } else { "s" });

    let mut figures = vec![
        figure(
            |row| row.firing,
            format!("{}, of {}", noun(total.firing, "notification"), count(total.firings, "firing", "firings")),
        ),
        figure(|row| row.at_night, format!("at night, {}", report.night.replace('-', " to "))),
        figure(|row| row.repeats, noun(total.repeats, "repeat")),
        figure(
            |row| row.flapping,
            format!(
                "flapping {}; {} resolved within 10 min",
                noun(total.flapping, "alert"),
                count(total.short_firings, "firing", "firings")
            ),
        ),
        (
            wait(total),
            acknowledged,
            before
                .filter(|it| it.acknowledgements_from.is_none() && it.total.acknowledged > 0)
                .map(|it| wait(&it.total)),
        ),
    ];

    if total.undelivered > 0 {
        figures.push(figure(|row| row.undelivered, "not delivered".to_owned()));
    }
    if total.never_delivered > 0 {
        let firings = if total.never_delivered == 1 { "firing" } else { "firings" };
        figures.push(figure(|row| row.never_delivered, format!("{firings} never delivered")));
    }
    figures
}

fn subjects<'r>(search: &Search<'_>, report: &'r Report) -> Vec<Subject<'r>> {
    let most = report.subjects.first().map_or(0, |row| row.firing).max(1);
    let subject = |row: &'r Row| {
        let value = row.value.as_deref().unwrap_or_default();
        let name = if value.is_empty() {
            html!("<span class=\"dim\">none</span>")
        } else {
            Html::of(html::Breakable(&cut(value, 80)))
        };

        let names = || report.by.split(',').map(str::trim);
        let values = value.splitn(names().count(), ',').chain(std::iter::repeat(""));
        let to = names().zip(values).fold(search.without("why", &["by", "night", "receiver"]), |to, (name, value)| {
            to.with("filter", &matcher_text(MatchOp::Equal, name, value))
        });
        let span = search.spans.iter().find(|(.., is_current)| *is_current).map_or("", |(value, ..)| value);
        let href = to.with("receiver", &regex::escape(&row.receiver)).with("since", span).build();

        Subject { row, name, href, shares: (row.firing * 100 / most, row.at_night * 100 / most) }
    };
    report.subjects.iter().take(SUBJECTS_MAX).map(subject).collect()
}

/// Returns table rows for the newest notifications whose time `wanted` accepts, and whether more were left out. The
/// integrations of one receiver share a row.
fn notification_rows(
    cx: &Context<'_>,
    history: &MergedHistory,
    wanted: impl Fn(Time) -> bool,
) -> (Vec<NotificationRow>, bool) {
    let mut listed: HashMap<(&str, &str), &Notified> = HashMap::new();
    let mut rows = history.notifications.iter().rev().filter(|sent| wanted(sent.at)).filter_map(|sent| {
        let firing: Vec<_> = sent.firing.iter().filter(|alert| !sent.has_cut(**alert)).collect();
        let timelines = firing.iter().filter_map(|&alert| Some((*alert, history.alerts.get(alert)?)));
        // The likely cause is an alert whose silence has ended, or else the one that joined last.
        let ended = sent.silence_ended.as_ref().and_then(|id| cx.silence(id));
        let (alert, timeline) = timelines.max_by_key(|(_, timeline)| {
            (
                ended.as_ref().is_some_and(|silence| silence.matches(&timeline.labels)),
                timeline.firing_at(sent.at).map(|firing| firing.start),
            )
        })?;

        let later = listed.insert((&sent.target.receiver, &sent.target.group_key), sent);
        let is_listed = later.is_some_and(|later| {
            later.target.integration != sent.target.integration && later.at - sent.at < TimeDelta::seconds(10)
        });
        if is_listed {
            return None;
        }

        let others = (firing.len() > 1).then(|| format!("and {} more", number(firing.len() - 1)));
        let repeat = sent.is_repeat().then(|| "repeat".to_owned());
        let shortened = sent.is_shortened.then(|| "shortened text".to_owned());
        let before = cx.request.to(&format!("why/{alert}"));
        let is_old = timeline.firings.iter().filter(|firing| firing.start > sent.at).count() > FLAPPING_FROM;
        let until = (sent.at + TimeDelta::hours(1)).timestamp_micros().to_string();

        let row = NotificationRow {
            at: cx.request.time.short(sent.at),
            mark: Severity::of(&timeline.labels).mark(),
            name: Html::of(html::Breakable(&cut(timeline.labels.get("alertname").unwrap_or("no name"), 60))),
            labels: Html::default(),
            href: if is_old { before.with("before", &until) } else { before }.build(),
            receiver: Html::of(Shown(&sent.target.receiver)),
            remark: others.into_iter().chain(repeat).chain(shortened).collect::<Vec<_>>().join(", "),
        };
        Some((row, &timeline.labels))
    });

    let (shown, alerts): (Vec<NotificationRow>, Vec<&Labels>) = rows.by_ref().take(NOTIFICATIONS_MAX).unzip();
    let names = Names::among(&alerts);
    let named = shown.into_iter().zip(alerts).map(|(row, alert)| NotificationRow { labels: names.html(alert), ..row });
    (named.collect(), rows.next().is_some())
}

fn export(cx: &Context<'_>, search: &Search<'_>, report: &Report) -> String {
    let to = selection(cx, "api/v2/carillon/report", search, report.until);
    to.with("by", &report.by).with("night", &report.night).build()
}

/// Returns the URL of the API's `path` for the alerts, receivers and period of `search`.
fn selection(cx: &Context<'_>, path: &str, search: &Search<'_>, until: Time) -> UrlBuilder {
    let mut to = cx.request.to(path).with("since", &format_api_time(search.since));
    to = search.query.matchers.iter().fold(to, |to, matcher| to.with("filter", &matcher.to_string()));
    to = search.query.words.iter().fold(to, |to, word| to.with("word", word));
    to = search.query.receiver.iter().fold(to, |to, receiver| to.with("receiver", receiver.text()));

    to.with("until", &format_api_time(until)).with("tz", cx.request.time.zone.name())
}
