//! Updates for an open list of alerts: the counts around it, and its groups and rows as the page's templates render
//! them now.
//!
//! The script requests them on an event from [`super::stream`], or else polls. Each parameter `shown` names something
//! that it shows: a row of the table by its id, or a group as `ID.CONTENT.ROW.ROW…` (see [`Content`]). What does not
//! fit into one URL follows in further requests, with `rest`. The response is empty if nothing has changed.
//!
//! New alerts get no row before the reader asks, so the head of a group with rows describes those rows, and its
//! one-click buttons cover only them. The other pages request only the header.

use std::sync::Arc;

use askama::Template;
use http::StatusCode;
use xxhash_rust::xxh64::xxh64;

use super::{heartbeats, overview::Overview, ticks};
use crate::{
    alert::{Entry, Fingerprint, FingerprintMap},
    base::clock::Time,
    pipeline::dispatch::Dispatcher,
    web::{
        api::Answer,
        ui::{
            context::Context,
            html::{self, Html},
            layout::{Layout, Tab},
            list::{
                content::{Content, Turnover},
                grouping::{self, GroupPage, ListGroup, Member, ROWS_MAX},
                list_query::{ListQuery, SortKey, View, parse_id},
                rows::{GroupView, RowView},
                title::LabelChooser,
                writer::RowWriter,
            },
            request::PageRequest,
            response::{html_answer, plain, render},
        },
    },
};

/// The maximum number of parameters `shown` that are read. That is more than a page has groups or rows.
const SHOWN_MAX: usize = 100;
/// The maximum number of alerts for which live updates refresh the counts per label value above the list. A longer list
/// keeps the counts that it was loaded with, because recounting would double the cost of an update.
const FACETS_ALERTS_MAX: usize = 2_000;

#[derive(Template)]
#[template(path = "live.html")]
struct Surroundings {
    overview: Overview,
    /// Whether this update omits the alert counts per label value, so that the browser keeps the counts that it shows.
    keeps_facets: bool,
    /// Whether no alert has reached this node, as after a restart without its data. The browser then drops its rows,
    /// because striking them out would say that they have resolved.
    has_had_no_alert: bool,
    layout: Layout,
    page: Page,
    /// The change on all pages together, if the list has several. The parameter `all` has their [`Content`].
    all_pages: Option<Turnover>,
}

#[derive(Template)]
#[template(path = "live_header.html")]
struct LiveHeader {
    layout: Layout,
}

/// What the browser shows, each with its parameter `shown`, and with `None` if it is gone.
#[derive(Default, Template)]
#[template(path = "live_rows.html")]
struct Rows<'r> {
    groups: Vec<(&'r str, Option<GroupView>, Turnover)>,
    rows: Vec<(&'r str, Option<RowView>)>,
}

/// The page of the list that the browser would get by a reload.
struct Page {
    /// Its groups or rows, except the suppressed groups at the bottom, and what has only moved up from the next page.
    listed: Vec<Listed>,
    /// The count below the list, such as `50 of 70 groups`.
    size: String,
    more_suppressed: String,
}

/// A group or row that belongs on the page.
struct Listed {
    id: Fingerprint,
    first_alert: Fingerprint,
    /// Whether it has begun to fire since the page was loaded. Otherwise another page or state had it before.
    is_new: bool,
}

impl Listed {
    fn of(request: &PageRequest, id: Fingerprint, members: &[Member<'_>]) -> Option<Self> {
        let loaded_at = request.query.text("loaded").and_then(|millis| millis.parse().ok()).unwrap_or(0);
        let has_begun = |member: &Member<'_>| member.alert.entry.lock().accepted_at.timestamp_millis() >= loaded_at;
        let firing = || members.iter().filter(|member| member.is_firing());

        let is_new = firing().next().is_some() && firing().all(has_begun);
        Some(Listed { id, first_alert: members.first()?.id(), is_new })
    }
}

pub fn fragment(cx: &Context<'_>, dispatcher: &Dispatcher, last_received_at: Option<Time>) -> Answer {
    let Context { request, snapshot, .. } = *cx;
    if request.query.has("header") {
        return render(StatusCode::OK, &LiveHeader { layout: cx.layout(Tab::None, "") });
    }
    if request.query.has("ticked") {
        return ticks::fragment(cx);
    }

    // A list that was opened before an upgrade names its rows otherwise, and would strike them all out.
    if ["groups", "alerts"].into_iter().any(|name| request.query.text(name).is_some()) {
        return plain(StatusCode::GONE, "Reload the page.");
    }

    let query = ListQuery::read(request, cx.mode);
    let writer = RowWriter { shows_ages: false, ..RowWriter::new(cx, dispatcher, &query) };
    let mut matching = grouping::matching(&query.filter, snapshot);
    heartbeats::take(&query, &mut matching);

    let (rows, page) = if query.view == View::Flat { table(&writer, &matching) } else { groups(&writer, &matching) };
    let mut update = Html::render(&rows);
    if !request.query.has("rest") {
        let layout = cx.layout(Tab::Alerts, "");
        let keeps_facets = matching.len() > FACETS_ALERTS_MAX;
        let overview = Overview::of(cx, &layout, &query, &matching, !keeps_facets);
        let has_had_no_alert = last_received_at.is_none() && snapshot.alerts.is_empty();
        let all_pages = request.query.text("all").and_then(Content::parse).map(|content| {
            let alerts = grouping::on_all_pages(&query, &matching);
            content.turnover(&alerts, &alerts, 0)
        });
        update.push(Html::render(&Surroundings { overview, keeps_facets, has_had_no_alert, layout, page, all_pages }));
    }

    let text = update.to_string();
    let version = format!("{:016x}", xxh64(text.as_bytes(), 0));
    if request.query.text("have") == Some(&version) {
        return html_answer(StatusCode::NO_CONTENT, String::new());
    }

    html_answer(StatusCode::OK, format!("<div data-version=\"{version}\">{text}</div>"))
}

/// Whether `key` was within the page when that was loaded. The parameter `until` has the key at which the page ended,
/// if there was a next one.
fn is_within(request: &PageRequest, key: &SortKey) -> bool {
    request.query.text("until").and_then(SortKey::parse).is_none_or(|until| *key <= until)
}

fn groups<'s>(writer: &RowWriter<'s>, matching: &[Member<'s>]) -> (Rows<'s>, Page) {
    let RowWriter { request, query, .. } = *writer;
    let all = grouping::groups(query, writer.snapshot, matching);
    let parameters = || request.query.all("shown").take(SHOWN_MAX);
    let ids: Vec<_> = parameters().filter_map(|text| parse_id(text.split('.').next()?)).collect();
    let shown: Vec<_> = all.iter().filter(|group| ids.contains(&group.id)).cloned().collect();

    let page = GroupPage::of(query, all);
    let first_rows = parameters().filter_map(|text| parse_id(text.split('.').nth(2)?));
    let mut gone = stored(writer, &Vec::from_iter(first_rows));
    gone.retain(|alert| !shown.iter().flat_map(|group| &group.members).any(|one| one.id() == alert.fingerprint()));
    let head_chooser = LabelChooser::among_groups(shown.iter()).beside(gone.iter().map(|alert| alert.labels()));
    let groups = parameters().filter_map(|text| group(writer, text, &shown, &head_chooser)).collect();

    let within = page.main.items.iter().filter(|group| is_within(request, &group.sort_key(query.sort)));
    let listed = within.filter_map(|group| Listed::of(request, group.id, &group.members)).collect();
    let page = Page { listed, size: page.main.size("group", "groups"), more_suppressed: page.more_suppressed() };
    (Rows { groups, ..Rows::default() }, page)
}

/// Builds the group that `parameter` describes, from its present alerts in `groups`. `None` if that cannot be parsed.
fn group<'r>(
    writer: &RowWriter<'_>,
    parameter: &'r str,
    groups: &[ListGroup<'_>],
    head_chooser: &LabelChooser<'_>,
) -> Option<(&'r str, Option<GroupView>, Turnover)> {
    let mut parts = parameter.split('.');
    let id = parse_id(parts.next()?)?;
    let content = Content::parse(parts.next()?)?;
    let ids: Vec<_> = parts.take(ROWS_MAX).filter_map(parse_id).collect();
    let Some(mut group) = groups.iter().find(|group| group.id == id).cloned() else {
        return Some((parameter, None, content.turnover(&[], &[], ids.len())));
    };

    group.sort();
    let (rows, others): (Vec<Member<'_>>, Vec<_>) = group.members.iter().partition(|member| ids.contains(&member.id()));
    let turnover = content.turnover(&group.members, &others, ids.len());

    // The head stands for alerts without a row only if it did so before, and even then a row leads it.
    let is_long = content.size > ids.len();
    let beyond = if is_long { others.as_slice() } else { &[] };
    group.members.clone_from(&rows);
    group.sort();
    group.members.extend(beyond);
    if group.members.is_empty() {
        return Some((parameter, None, turnover));
    }

    let mut view = writer.head(&group, content, ids.len(), head_chooser);
    view.line.is_firing |= beyond.iter().any(Member::is_firing);
    view.line.is_critical |= beyond.iter().any(Member::is_urgent);
    if !content.is_one && !ids.is_empty() {
        view.is_open = true;
        view.rows = writer.rows(&rows, &chooser(&stored(writer, &ids)).hiding(group.labels.names()));
        view.more = is_long.then(|| writer.link_to_table(&group, beyond.len()));
    }
    Some((parameter, Some(view), turnover))
}

fn table<'s>(writer: &RowWriter<'s>, matching: &[Member<'s>]) -> (Rows<'s>, Page) {
    let RowWriter { request, query, .. } = *writer;
    let parameters = request.query.all("shown").take(SHOWN_MAX);
    let (parameters, ids): (Vec<_>, Vec<_>) = parameters.filter_map(|text| Some((text, parse_id(text)?))).unzip();

    let present = matching.iter().filter(|member| ids.contains(&member.id()) && member.is_wanted(&query.filter));
    let present: FingerprintMap<_> = present.map(|member| (member.id(), *member)).collect();
    let alerts = stored(writer, &ids);
    let chooser = chooser(&alerts);
    let rows = ids.iter().map(|id| present.get(id).map(|member| writer.table_row(*member, &chooser)));
    let rows = parameters.into_iter().zip(rows).collect();

    let page = grouping::table(query, matching);
    let within = page.items.iter().filter(|member| is_within(request, &member.sort_key(query)));
    let listed = within.filter_map(|member| Listed::of(request, member.id(), &[*member])).collect();
    let page = Page { listed, size: page.size("alert", "alerts"), more_suppressed: String::new() };
    (Rows { rows, ..Rows::default() }, page)
}

/// Returns the alerts of the rows `ids`, among which labels are chosen. Resolved ones count too, so that a row keeps
/// its labels while its neighbours resolve.
fn stored(writer: &RowWriter<'_>, ids: &[Fingerprint]) -> Vec<Arc<Entry>> {
    ids.iter().filter_map(|id| writer.cx.stored_alert(*id)).collect()
}

fn chooser(alerts: &[Arc<Entry>]) -> LabelChooser<'_> {
    LabelChooser::of_labels(alerts.iter().map(|alert| alert.labels()).collect())
}
