//! The Alerts page: firing alerts, their notifications, and suppressed alerts with the reason.
//!
//! A page has 50 groups or rows (`grouping`); the counts (`overview`) cover all pages. Suppressed
//! groups are folded at the bottom.

mod empty_lists;
mod failing;
mod full;
pub(super) mod live;
mod overview;
pub(super) mod stream;
pub(super) mod suggest;
mod wall;

use askama::Template;
use http::StatusCode;

use self::overview::Overview;
use super::{
    context::Context,
    html::{self, Html, count, cut_link, number, shown_text},
    layout::{Layout, Tab},
    list::{
        grouping::{self, GroupPage, Member},
        list_query::{ListQuery, Sort, SortKey, View},
        rows::{GroupView, RowView},
        title::Title,
        writer::RowWriter,
    },
    response::{plain, render},
    severities::Severity,
    shared::{held, receivers::Receivers},
    snapshot::AlertState,
};
use crate::{alert::Fingerprint, base::clock::Time, pipeline::dispatch::Dispatcher, web::api::Answer};

/// With up to this many alerts, all groups are open.
const SHORT_LIST_MAX: usize = 50;
/// A longer list opens only groups in which all alerts are critical, and only this many rows, so that the first screen
/// shows many groups.
const CRITICAL_ROWS_MAX: usize = 10;
/// The width of the table's column for labels, in characters. The first label is shown even if it is wider.
const TABLE_LABELS_WIDTH: usize = 31;

#[derive(Template)]
#[template(path = "alerts.html")]
struct AlertsPage<'a> {
    layout: Layout,
    overview: Overview,
    bar: Bar,
    notes: Vec<Html>,
    list: List,
    next: Option<String>,
    first: Option<String>,
    /// The URL of this list, without page and wall-screen mode.
    view_url: String,
    /// `--web.external-url`, if it was given.
    external_url: Option<&'a str>,
    live: String,
    is_wall: bool,
    wall_toggle: String,
}

/// The filter bar.
struct Bar {
    /// Each filter, and the URL of the list without it.
    chips: Vec<(String, String)>,
    receivers: Receivers,
    /// Hidden fields of the form.
    kept: Vec<(&'static str, String)>,
    /// Name, URL, and whether it is the current one.
    views: Vec<(&'static str, String, bool)>,
    silence: Option<String>,
    /// Why the filter cannot become a silence.
    no_silence: Option<&'static str>,
    suggest: String,
    /// The labels of the custom grouping.
    custom: Option<String>,
}

#[derive(Default)]
struct List {
    groups: Vec<GroupView>,
    suppressed: Option<Suppressed>,
    table: Option<Table>,
    /// With the number of those that are left out.
    tiles: (Vec<wall::Tile>, usize),
    foot: String,
    next: Option<SortKey>,
}

/// The section of groups without active or acknowledged alerts.
struct Suppressed {
    groups: Vec<GroupView>,
    /// URL and text of the link to the groups that were left out.
    more: Option<(String, String)>,
}

struct Table {
    /// Each row with its cell for notifications.
    rows: Vec<(RowView, Html)>,
    sort: Sort,
    by_name: String,
    by_since: String,
}

#[derive(Template)]
#[template(path = "group_rows.html")]
struct RowsFragment {
    group: GroupView,
}

pub fn page(
    cx: &Context<'_>,
    dispatcher: &Dispatcher,
    last_received_at: Option<Time>,
    external_url: Option<&str>,
) -> Answer {
    let Context { request, snapshot, .. } = *cx;
    let query = ListQuery::read(request, cx.mode);
    let writer = RowWriter::new(cx, dispatcher, &query);
    let matching = grouping::matching(&query.filter, snapshot);

    let mut notes = empty_lists::mistakes(&query);
    notes.extend(empty_lists::catching_up(&cx.cluster(), &request.time, cx.started_at));
    notes.extend(empty_lists::unknown_labels(&query, &matching));

    let list = match query.view {
        _ if query.is_wall => List { tiles: wall::tiles(&matching, snapshot.now), ..List::default() },
        View::Flat => table(&writer, &matching),
        _ => groups(&writer, &matching),
    };

    let is_sure = held::matching(cx, &query.filter).is_empty();
    if is_sure && list.groups.is_empty() && !matching.iter().any(|member| member.is_wanted(&query.filter)) {
        notes.push(empty_lists::nothing(last_received_at, &writer, external_url.unwrap_or(&request.base_url)));
    } else if is_sure && snapshot.firing() == 0 && query.filter.is_empty() && query.view != View::Flat {
        notes.push(empty_lists::all_suppressed(&writer, matching.len()));
    }

    let overview = Overview::of(cx, &query, &matching, true);
    let live = query.after.iter().fold(query.fragment(request, "ui/live"), |to, key| to.with("after", &key.text()));
    let live = query.created.iter().fold(live, |to, id| to.with("created", id));

    let page = AlertsPage {
        layout: cx.layout(Tab::Alerts, overview.title.clone()),
        overview,
        bar: filter_bar(cx, &query),
        notes,
        next: list.next.as_ref().map(|key| query.here(request).with("after", &key.text()).done()),
        list,
        first: query.after.is_some().then(|| query.here(request).done()),
        view_url: query.on_wall(request, false),
        external_url,
        live: live.done(),
        is_wall: query.is_wall,
        wall_toggle: query.on_wall(request, !query.is_wall),
    };
    render(StatusCode::OK, &page)
}

/// The rows of one group, for the script.
pub fn group_rows(cx: &Context<'_>, dispatcher: &Dispatcher) -> Answer {
    let Context { request, snapshot, .. } = *cx;
    let query = ListQuery::read(request, cx.mode);
    let id = request.query.text("g").and_then(|id| u64::from_str_radix(id, 16).ok()).map(Fingerprint);

    let groups = grouping::groups(&query, snapshot, &grouping::matching(&query.filter, snapshot));
    let Some(mut group) = groups.into_iter().find(|group| Some(group.id) == id) else {
        return plain(StatusCode::NOT_FOUND, "The group is gone.");
    };

    group.sort();
    let group = RowWriter::new(cx, dispatcher, &query).group(&group, true, &Title::of(&group));
    render(StatusCode::OK, &RowsFragment { group })
}

fn filter_bar(cx: &Context<'_>, query: &ListQuery) -> Bar {
    let request = cx.request;
    let filter = &query.filter;
    let chips = filter.items.iter().enumerate();
    let chips = chips.map(|(index, (text, _))| (shown_text(text), query.without_filter(request, index)));

    let mut kept = query.parameters();
    kept.retain(|(name, _)| !matches!(*name, "receiver" | "group"));
    let views = [("Groups", View::Groups), ("By route", View::Routes), ("Flat", View::Flat), ("Custom", View::Custom)];

    let offers_silence = request.may_write() && !filter.items.is_empty();
    // A silence with only the other items would match more than the list shows.
    let has_text = filter.matchers().count() < filter.items.len();
    let silence = filter.matchers().fold(request.to("silences/new"), |to, m| to.with("filter", &m.to_string()));

    Bar {
        chips: chips.collect(),
        receivers: Receivers::of(cx.config, request, filter.receiver.as_ref().map_or("", |(text, _)| text)),
        kept,
        views: views.into_iter().map(|(name, view)| (name, query.in_view(request, view), query.view == view)).collect(),
        silence: (offers_silence && !has_text).then(|| silence.done()),
        no_silence: (offers_silence && has_text).then_some("A silence needs matchers, not words."),
        suggest: query.fragment(request, "ui/suggest").done(),
        custom: (query.view == View::Custom).then(|| query.group_by.join(",")),
    }
}

fn groups<'s>(writer: &RowWriter<'s>, matching: &[Member<'s>]) -> List {
    let query = writer.query;
    let snapshot = writer.snapshot;
    let page = GroupPage::of(query, grouping::groups(query, snapshot, matching));
    let mut list = List::default();
    let heads = Title::among_groups(page.iter());

    let alerts: usize = page.main.items.iter().map(|group| group.members.len()).sum();
    let is_short = (alerts <= SHORT_LIST_MAX && page.main.next.is_none()) || page.main.total == 1;
    let mut room = CRITICAL_ROWS_MAX;
    for group in &page.main.items {
        let is_critical = |member: &Member<'_>| member.alert.severity == Severity::Critical;
        let fits = (2..=room).contains(&group.members.len()) && group.members.iter().all(is_critical);
        if fits {
            room -= group.members.len();
        }

        // Acknowledging one of its rows does not close a group.
        let is_confirmed = query.created.is_some()
            && group.members.iter().filter(|member| member.is_just_acknowledged(query)).count() == 1;
        let opens = group.members.len() > 1 && (is_short || fits || is_confirmed);
        list.groups.push(writer.group(group, opens || query.open.contains(&group.id), &heads));
    }

    let section = &page.suppressed;
    list.suppressed = (!section.items.is_empty()).then(|| Suppressed {
        groups: section.items.iter().map(|group| writer.group(group, query.open.contains(&group.id), &heads)).collect(),
        more: section.next.is_some().then(|| {
            let more = count(section.total - section.items.len(), "more group", "more groups");
            (query.in_states(writer.request, &[AlertState::Silenced, AlertState::Inhibited, AlertState::Muted]), more)
        }),
    });

    let order = match query.sort {
        Sort::Severity => "most severe first, then newest",
        Sort::Since => "newest first",
        Sort::Name => "by name",
    };
    if page.main.total > 0 {
        list.foot = format!("{} of {}, {order}.", number(list.groups.len()), count(page.main.total, "group", "groups"));
    }
    list.next = page.main.next;
    list
}

fn table(writer: &RowWriter<'_>, matching: &[Member<'_>]) -> List {
    let query = writer.query;
    let request = writer.request;
    let page = grouping::table(query, matching);
    if page.items.is_empty() {
        return List::default();
    }

    let title = Title::among(&page.items);
    let rows = page.items.iter().map(|member| {
        let mut row = writer.row(member.alert, member.group, member.state(), &title);
        let (labels, more) = title.fitting(member.alert.labels(), TABLE_LABELS_WIDTH);
        row.line.more_labels = more;
        row.line.labels =
            labels.iter().map(|(name, value)| cut_link(name, value, &query.with_label(request, name, value))).collect();
        (row, writer.status_cell(*member))
    });

    let table = Table {
        rows: rows.collect(),
        sort: query.sort,
        by_name: query.sorted(request, Sort::Name),
        by_since: query.sorted(request, Sort::Since),
    };
    let foot = format!("{} of {}.", number(page.items.len()), count(page.total, "alert", "alerts"));
    List { table: Some(table), foot, next: page.next, ..List::default() }
}
