//! The Alerts page: firing alerts, their notifications, and suppressed alerts with the reason.
//!
//! A page has 50 groups or rows (`grouping`); the counts (`overview`) cover all pages. Suppressed
//! groups are folded at the bottom.

mod doubt;
mod empty_lists;
mod failing;
mod full;
mod heartbeats;
pub(super) mod live;
mod overview;
pub(super) mod stream;
pub(super) mod suggest;
mod ticks;
mod wall;

use askama::Template;
use http::StatusCode;

use self::overview::Overview;
use super::{
    context::Context,
    html::{self, Html, bdi, listing},
    layout::{Layout, Tab},
    list::{
        content::Content,
        folding,
        grouping::{self, GroupPage, Member},
        list_query::{ListQuery, Sort, SortKey, View, parse_id},
        rows::{GroupView, RowView},
        title::LabelChooser,
        writer::RowWriter,
    },
    response::{plain, render},
    shared::{filter::Filter, filter_field::FilterField, held, receivers::Receivers},
    snapshot::AlertState,
};
use crate::{base::clock::Time, pipeline::dispatch::Dispatcher, web::api::Answer};

/// The maximum number of alerts for which all groups start open.
const SHORT_LIST_MAX: usize = 50;
/// The maximum total number of rows in the groups that start expanded in a long list of alerts. Only groups of critical
/// alerts do so. The limit leaves room for many groups on the first screen.
const CRITICAL_ROWS_MAX: usize = 10;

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
    /// The URL of this list's first page, without wall-screen mode.
    view_url: String,
    /// `--web.external-url`, if it was given.
    external_url: Option<&'a str>,
    live: String,
    is_wall: bool,
    /// Whether the list is short and its only firing alerts are heartbeats, which always fire. The page's script then
    /// keeps refreshing the notes above the list, because a heartbeat may expire.
    has_only_heartbeats: bool,
    /// The filter as text, for the wall screen, which has no filter bar.
    wall_filter: String,
    /// The names of the active heartbeats (alerts that fire while all is well), which the wall screen lists separately.
    heartbeats: Html,
    wall_toggle: String,
}

/// The data of the bar above the list of alerts: the filter's input, the choice of receiver, and links to the views.
struct Bar {
    field: FilterField,
    receivers: Receivers,
    /// The list's current query parameters as hidden form fields, so that submitting the filter bar preserves them.
    /// Those that have an input of their own are left out.
    kept: Vec<(&'static str, String)>,
    /// The links to the views, each as name, URL and whether it is the current view.
    views: Vec<(&'static str, String, bool)>,
    silence: Option<String>,
    /// Why the filter cannot be turned into a silence, if it cannot.
    no_silence: Option<&'static str>,
    suggest: String,
    /// The comma-separated names of the labels by which the user has chosen to group. `None` in all other views.
    custom: Option<String>,
}

#[derive(Default)]
struct List {
    groups: Vec<GroupView>,
    suppressed: Option<Suppressed>,
    table: Option<Table>,
    wall: wall::Wall,
    /// The footer: the number of groups or rows, and a description of their order.
    foot: Option<(String, &'static str)>,
    next: Option<SortKey>,
}

/// The section of groups without active or acknowledged alerts.
struct Suppressed {
    groups: Vec<GroupView>,
    /// The URL and text of the link to the suppressed groups that do not fit on the page.
    more: Option<(String, String)>,
}

struct Table {
    rows: Vec<RowView>,
    sort: Sort,
    by_name: String,
    by_since: String,
}

#[derive(Template)]
#[template(path = "group.html")]
struct GroupFragment {
    group: GroupView,
}

pub fn page(
    cx: &Context<'_>,
    dispatcher: &Dispatcher,
    last_received_at: Option<Time>,
    external_url: Option<&str>,
) -> Answer {
    let Context { request, snapshot, .. } = *cx;
    let mut query = ListQuery::read(request, cx.mode);
    let mut matching = grouping::matching(&query.filter, snapshot);
    let heartbeats = heartbeats::take(&query, &mut matching);
    grouping::turn_to_shown(&mut query, snapshot, &matching);
    let writer = RowWriter::new(cx, dispatcher, &query);
    let layout = cx.layout(Tab::Alerts, "");

    let mut notes = empty_lists::mistakes(&query);
    notes.extend(empty_lists::catching_up(&cx.cluster(), &request.time, cx.started_at));
    notes.extend(empty_lists::unknown_labels(&query, &matching));

    let list = match query.view {
        _ if query.is_wall => List { wall: wall::tiles(cx, &query, &matching), ..List::default() },
        View::Flat => table(&writer, &matching),
        _ => groups(&writer, &matching),
    };

    let quoting_hint = if matching.is_empty() { empty_lists::quoting_hint(&writer) } else { None };
    let may_need_quotes = quoting_hint.is_some();
    notes.extend(quoting_hint);

    if let Some(warning) = empty_lists::heartbeats_ran_out(&writer, &layout, &matching) {
        notes.push(warning);
    } else if held::matching(cx, &query.filter).is_empty() {
        let is_empty = list.groups.is_empty() && !matching.iter().any(|member| member.is_wanted(&query.filter));
        let is_all_suppressed = (query.filter.is_empty() || query.is_wall) && !matching.iter().any(Member::is_firing);

        if matching.is_empty() && !heartbeats.is_empty() && !may_need_quotes {
            notes.push(empty_lists::all_clear(&writer, &layout, snapshot.last_update));
        } else if is_empty && query.is_wall && !query.filter.is_empty() && !may_need_quotes {
            notes.push(empty_lists::filtered_wall(&writer, &layout, last_received_at));
        } else if is_empty {
            notes.push(empty_lists::nothing(
                last_received_at,
                &writer,
                &layout,
                external_url.unwrap_or(&request.base_url),
            ));
        } else if is_all_suppressed && list.table.is_none() {
            notes.push(empty_lists::all_suppressed(&writer, &layout, &matching));
        }
    }

    let overview = Overview::of(cx, &layout, &query, &matching, true);
    let bounds = [("after", &query.after), ("until", &list.next)];
    let bounds = bounds.into_iter().filter_map(|(name, key)| Some((name, key.as_ref()?.text())));
    let live = query.fragment(request, "ui/live").with("loaded", &snapshot.now.timestamp_millis().to_string());
    let live = bounds.fold(live, |to, (name, key)| to.with(name, &key));
    let mut live = query.created.iter().fold(live, |to, id| to.with("created", id));
    if list.next.is_some() || query.after.is_some() {
        live = live.with("all", &Content::of(&grouping::on_all_pages(&query, &matching), false).to_string());
    }

    let page = AlertsPage {
        layout: Layout { title: format!("{}{}", overview.title, overview.scope), ..layout },
        overview,
        bar: filter_bar(cx, &query),
        notes,
        next: list.next.as_ref().map(|key| query.here(request).with("after", &key.text()).build()),
        list,
        first: query.after.is_some().then(|| query.here(request).build()),
        view_url: query.on_wall(request, false),
        external_url,
        live: live.build(),
        is_wall: query.is_wall,
        has_only_heartbeats: matching.len() <= SHORT_LIST_MAX
            && empty_lists::is_quiet(&query, &matching)
            && matching.iter().any(Member::is_heartbeat),
        wall_filter: wall::filter_text(&query.filter),
        heartbeats: listing(heartbeats.into_iter().map(bdi)),
        wall_toggle: query.on_wall(request, !query.is_wall),
    };
    render(StatusCode::OK, &page)
}

/// Responds with one group and its rows, which the script fetches when the group is opened.
pub fn group_rows(cx: &Context<'_>, dispatcher: &Dispatcher) -> Answer {
    let Context { request, snapshot, .. } = *cx;
    let query = ListQuery::read(request, cx.mode);
    let id = request.query.text("g").and_then(parse_id);

    let groups = grouping::groups(&query, snapshot, &grouping::matching(&query.filter, snapshot));
    let Some(mut group) = groups.into_iter().find(|group| Some(group.id) == id) else {
        return plain(StatusCode::NOT_FOUND, "The group is gone.");
    };

    group.sort();
    let writer = RowWriter::new(cx, dispatcher, &query);
    let group = writer.open_group(&group, folding::FEW, &LabelChooser::of(&group));
    render(StatusCode::OK, &GroupFragment { group })
}

fn filter_bar(cx: &Context<'_>, query: &ListQuery) -> Bar {
    let request = cx.request;
    let filter = &query.filter;
    let others = query.parameters().into_iter().filter(|(name, _)| *name != "filter");
    let without_terms = others.fold(request.to("alerts"), |to, (name, value)| to.with(name, &value));

    let mut kept = query.parameters();
    kept.retain(|(name, _)| *name != "receiver" && (*name != "group" || query.view != View::Custom));
    let views = [("Groups", View::Groups), ("By route", View::Routes), ("Flat", View::Flat), ("Custom", View::Custom)];

    let offers_silence = request.may_write() && !filter.items.is_empty();
    let no_silence = if offers_silence { lost_in_silence(filter) } else { None };
    let silence = filter.matchers().fold(request.to("silences/new"), |to, m| to.with("filter", &m.to_string()));

    Bar {
        field: FilterField::new(cx, filter, &without_terms),
        receivers: Receivers::of(cx.config, request, filter.receiver.as_ref().map_or("", |(text, _)| text)),
        kept,
        views: views.into_iter().map(|(name, view)| (name, query.in_view(request, view), query.view == view)).collect(),
        silence: (offers_silence && no_silence.is_none()).then(|| silence.build()),
        no_silence,
        suggest: query.fragment(request, "ui/suggest").build(),
        custom: (query.view == View::Custom).then(|| query.group_by.join(",")),
    }
}

/// Returns why `filter` cannot be turned into a silence, or `None` if it can. A silence cannot select by word, receiver
/// or state, so it would match more than the list shows.
fn lost_in_silence(filter: &Filter) -> Option<&'static str> {
    let all_states = [AlertState::Active, AlertState::Silenced, AlertState::Inhibited, AlertState::Muted];
    let hides_states = !filter.states.is_empty() && !all_states.iter().all(|state| filter.states.contains(state));

    if filter.matchers().count() < filter.items.len() {
        Some("A silence needs matchers, not words.")
    } else if filter.receiver.is_some() {
        Some("A silence holds for all receivers.")
    } else if hides_states {
        Some("A silence holds for alerts in any state.")
    } else {
        None
    }
}

/// Returns for each group in `page.main` whether it is expanded when the page loads.
fn open_groups(query: &ListQuery, page: &GroupPage<'_>) -> Vec<bool> {
    let alerts: usize = page.main.items.iter().map(|group| group.members.len()).sum();
    let is_short = (alerts <= SHORT_LIST_MAX && page.main.next.is_none()) || page.main.total == 1;

    let mut are_open = Vec::new();
    let mut rows_left = CRITICAL_ROWS_MAX;
    for group in &page.main.items {
        let is_critical = |member: &Member<'_>| member.alert.severity.is_critical();
        let fits = (2..=rows_left).contains(&group.members.len()) && group.members.iter().all(is_critical);
        if fits {
            rows_left -= group.members.len();
        }

        // Somebody who has just acknowledged a single alert of this group had the group open, so it stays open on the
        // page that confirms the acknowledgement.
        let is_confirmed = query.created.is_some()
            && group.members.iter().filter(|member| member.is_just_acknowledged(query)).count() == 1;
        let opens = group.members.len() > 1 && (is_short || fits || is_confirmed);
        are_open.push(opens || query.open.contains(&group.id));
    }
    are_open
}

fn groups<'s>(writer: &RowWriter<'s>, matching: &[Member<'s>]) -> List {
    let query = writer.query;
    let snapshot = writer.snapshot;
    let page = GroupPage::of(query, grouping::groups(query, snapshot, matching));
    let mut list = List::default();
    let head_chooser = LabelChooser::among_groups(page.iter());

    let are_open = open_groups(query, &page);
    let plan = folding::plan(query, &page.main.items, &are_open);
    for ((group, is_open), few) in page.main.items.iter().zip(are_open).zip(plan) {
        list.groups.push(writer.group(group, is_open, few, &head_chooser));
    }

    let section = &page.suppressed;
    list.suppressed = (!section.items.is_empty()).then(|| Suppressed {
        groups: section
            .items
            .iter()
            .map(|group| writer.group(group, query.open.contains(&group.id), folding::FEW, &head_chooser))
            .collect(),
        more: section.next.is_some().then(|| {
            let states = [AlertState::Silenced, AlertState::Inhibited, AlertState::Muted];
            (query.in_states(writer.request, &states), page.more_suppressed())
        }),
    });

    let order = match query.sort {
        Sort::Severity => ", most severe first, then newest",
        Sort::Since => ", newest first",
        Sort::Name => ", by name",
    };
    list.foot = (page.main.total > 0).then(|| (page.main.size("group", "groups"), order));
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

    let chooser = LabelChooser::among(&page.items);
    let table = Table {
        rows: page.items.iter().map(|member| writer.table_row(*member, &chooser)).collect(),
        sort: query.sort,
        by_name: query.sorted(request, Sort::Name),
        by_since: query.sorted(request, Sort::Since),
    };
    let foot = Some((page.size("alert", "alerts"), ""));
    List { table: Some(table), foot, next: page.next, ..List::default() }
}
