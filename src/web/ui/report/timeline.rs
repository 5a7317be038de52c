//! The Timeline page: what happened to the matching alerts in a period, oldest first.

use askama::Template;
use chrono::TimeDelta;
use http::StatusCode;

use super::{
    heartbeats_link, picture, selection,
    untold::{self, Counted, whole_words},
    views,
};
use crate::{
    history::merged::{
        MergedHistory,
        timeline::{Kind, Line, Timeline, TimelineOptions, UNTOLD_MAX},
    },
    state::silence::Silences,
    web::{
        api::Answer,
        ui::{
            address::escaped,
            context::Context,
            html::{self, Html, Icon, html},
            layout::{Layout, Tab},
            response::render,
            shared::search::{Choice, Search},
        },
    },
};

const LINES_MAX: usize = 500;

#[derive(Template)]
#[template(path = "timeline.html")]
struct TimelinePage<'r> {
    layout: Layout,
    search: Search<'r>,
    choice: Choice,
    gaps: Vec<String>,
    views: Html,
    period: String,
    /// URL and text of the link that toggles whether the notifications of heartbeats are listed.
    heartbeats: Option<(String, String)>,
    /// The URL of this timeline in the API, without the parameter `format`.
    export: String,
    /// The URL of the events that did not fit on the page.
    earlier: Option<String>,
    timeline: &'r Timeline,
    picture: Html,
    untold: Html,
    /// The cells of the summary, each with the head of its column, which a phone shows beside it.
    summary: Vec<Vec<(&'static str, Html)>>,
    /// The rows of each day, under its date.
    days: Vec<(String, Vec<Row>)>,
}

struct Row {
    time: String,
    icon: Icon,
    kind: &'static str,
    text: Html,
    /// URL and text of the link to the row's alert or silence.
    link: Option<(String, &'static str)>,
}

pub async fn page(cx: &Context<'_>, silences: &Silences) -> Answer {
    let time = &cx.request.time;
    let search = Search::read(cx, "timeline", "24h");
    let has_heartbeats = cx.request.query.text("heartbeats") == Some("true");
    let options = TimelineOptions {
        zone: time.zone,
        has_heartbeats,
        lines_max: LINES_MAX,
        is_shadow: cx.shadow().is_some(),
        is_page: true,
    };

    let timeline = if search.errors.is_empty() {
        Timeline::read(cx.decisions(), silences, &cx.cluster().addresses(), &search.query, &options, time.now).await
    } else {
        Timeline::of(MergedHistory::empty(time.now), time.now, &options)
    };

    let of_days = timeline.events.chunk_by(|a, b| time.local(a.at).date() == time.local(b.at).date());
    let day = |lines: &[Line]| {
        let date = time.local(lines.first()?.at).format("%a %-d %b %Y").to_string();
        Some((date, Vec::from_iter(lines.iter().map(|line| row(cx, &search, line)))))
    };
    let export = selection(cx, "api/v2/carillon/timeline", &search, timeline.until);
    // `between` takes the first moment after the period.
    let earlier = timeline.left_out.as_ref().map(|left_out| left_out.until + TimeDelta::milliseconds(1));

    let page = TimelinePage {
        layout: cx.layout(Tab::Report, "Timeline"),
        choice: Choice { name: "", title: "", options: Vec::new() },
        gaps: timeline.gaps.clone(),
        views: views(&search),
        period: format!("{} to {}", time.short(timeline.from).text(), time.short(timeline.until).text()),
        heartbeats: heartbeats_link(&search, has_heartbeats, timeline.heartbeats_left_out, "Show"),
        export: export.with("heartbeats", &has_heartbeats.to_string()).build(),
        earlier: earlier.map(|until| search.between("timeline", search.since, until).build()),
        timeline: &timeline,
        picture: picture::of(cx, &search, &timeline),
        untold: untold::cards(cx, &search, &timeline.untold, UNTOLD_MAX),
        summary: timeline.summary_rows().iter().map(summary_cells).collect(),
        days: of_days.filter_map(day).collect(),
        search,
    };
    render(StatusCode::OK, &page)
}

fn summary_cells(row: &[String; 7]) -> Vec<(&'static str, Html)> {
    let [name, others @ ..] = row;
    let cells = [Html::of(html::Breakable(name))].into_iter().chain(others.iter().map(|cell| whole_words(cell)));
    Timeline::SUMMARY_HEADS.into_iter().zip(cells).collect()
}

fn row(cx: &Context<'_>, search: &Search<'_>, line: &Line) -> Row {
    let icon = match line.kind {
        Kind::Resolved if line.expired => Icon("wait", "dim"),
        Kind::Reloaded => Icon("route", "dim"),
        Kind::Firing | Kind::Fired => Icon("bell", "crit"),
        Kind::Resolved => Icon("ok", "good"),
        Kind::Notified => Icon("in", "info"),
        Kind::Failed | Kind::Undelivered => Icon("fail", "crit"),
        Kind::Muted => Icon("muted", "suppressed"),
        Kind::Silence => Icon("silenced", "suppressed"),
    };

    let to = |path: String| cx.request.to(&path).build();
    let link = match (&line.silence, line.alerts.as_slice()) {
        (Some(step), _) if cx.silence(&step.id).is_some() => {
            Some((to(format!("silences/{}", escaped(&step.id))), "Open"))
        }
        (_, [alert]) => Some((untold::why(cx, &alert.fingerprint, line.at), "Why")),
        _ => None,
    };

    let time = cx.request.time.local(line.at).format("%H:%M:%S").to_string();
    let kind = if line.kind == Kind::Notified { cx.or_shadow("notified", "would notify") } else { line.word() };
    Row { time, icon, kind, text: text(cx, search, line), link }
}

/// Renders the text of `line`. A line about several alerts opens their list.
fn text(cx: &Context<'_>, search: &Search<'_>, line: &Line) -> Html {
    let text = whole_words(&line.text);
    if line.alerts.len() < 2 {
        return html!("<bdi>{}</bdi>", text);
    }

    let alerts = line.alerts.iter().map(|it| (untold::why(cx, &it.fingerprint, line.at), whole_words(&it.name)));
    let all = || search.between("why", line.at, line.last.unwrap_or(line.at) + TimeDelta::minutes(1)).build();
    let more = (line.alert_count > line.alerts.len()).then(|| (line.alert_count - line.alerts.len(), all()));
    Html::render(&Counted { text, alerts: alerts.collect(), more })
}
