//! Updates for an open list of alerts: counts, the state of each group and alert on the page, and new ones.
//!
//! The script requests them on an event from [`super::stream`], or else polls, and sends the ids that it shows. The
//! response is empty if nothing has changed. New alerts get no row before the reader asks, so the head of a group with
//! rows describes only those rows, and its buttons cover only them. The other pages request only the header.

use std::collections::HashSet;

use askama::Template;
use http::{Response, StatusCode};
use xxhash_rust::xxh64::xxh64;

use super::{heartbeats, overview::Overview};
use crate::{
    alert::Fingerprint,
    base::clock::Time,
    pipeline::dispatch::Dispatcher,
    web::{
        api::{Answer, Body},
        ui::{
            context::Context,
            html::{self, Html},
            layout::{Layout, Tab},
            list::{
                actions,
                grouping::{self, GroupPage, ListGroup, Member},
                list_query::{ListQuery, SortKey, View},
                rows::{self, Line, beyond_rows},
                texts::RowText,
                title::{self, LabelChooser},
                writer::RowWriter,
            },
            request::PageRequest,
            response::{add_page_headers, html_answer, plain, render},
            shared::annotation_text::annotations,
            times::Moment,
        },
    },
};

/// The maximum number of alert or group ids that a browser can list in one query parameter when it asks for a live
/// update. That is more than a page shows, and few enough for the URL limits of proxies.
const NAMED_MAX: usize = 400;
/// The maximum number of alerts for which live updates refresh the counts per label value above the list. A longer list
/// keeps the counts that it was loaded with, because recounting would double the cost of an update.
const FACETS_ALERTS_MAX: usize = 2_000;

#[derive(Template)]
#[template(path = "live.html")]
struct LiveFragment {
    overview: Overview,
    /// Whether this update omits the alert counts per label value, so that the browser keeps the counts that it shows.
    keeps_facets: bool,
    /// Whether no alert has reached this node, as after a restart without its data. The browser then drops its rows,
    /// because striking them out would say that they have resolved.
    has_had_no_alert: bool,
    layout: Layout,
    list: LiveList,
}

#[derive(Template)]
#[template(path = "live_header.html")]
struct LiveHeader {
    layout: Layout,
}

#[derive(Default)]
struct LiveList {
    groups: Vec<LiveGroup>,
    /// The rows of the table view. Empty in other views.
    rows: Vec<LiveAlert>,
    /// The count below the list, such as `50 of 70 groups`.
    size: String,
    more_suppressed: String,
}

struct LiveGroup {
    id: String,
    /// Whether the group is on the requested page. False if it has moved to another page, or has only moved up from the
    /// next one, and so is not new.
    is_listed: bool,
    /// The new content of the group's header line. `None` if the browser does not show the group, or shows none of the
    /// alerts that the header would summarize.
    head: Option<LiveHead>,
    /// Whether the group's header line summarizes only the alerts that have a row in the browser, rather than all
    /// alerts of the group.
    is_of_rows: bool,
    /// Updates for the group's alerts that the browser already shows. That includes alerts that it still shows under
    /// another group.
    alerts: Vec<LiveAlert>,
    /// The number of all alerts in the group.
    size: usize,
}

struct LiveHead {
    line: Line,
    is_firing: bool,
    since: Moment,
    /// The text of the link at the bottom of a group. It counts the group's alerts that have no row on the page.
    beyond: String,
    actions: Html,
    why: String,
}

struct LiveAlert {
    id: String,
    is_listed: bool,
    is_firing: bool,
    is_urgent: bool,
    since: Moment,
    text: Html,
    annotations: Vec<(Html, Html)>,
    /// Text and URL of the runbook, the dashboard and the source.
    links: Vec<(&'static str, String)>,
    /// Why the alert is suppressed. In the table view, an active alert has its delivery state here.
    by: Html,
    actions: Html,
}

impl LiveAlert {
    fn runbook(&self) -> Option<&str> {
        rows::runbook(&self.links)
    }
}

/// The groups and alerts that the browser shows.
struct Shown {
    groups: HashSet<Fingerprint>,
    /// The ids of the groups whose rows the browser has listed completely in its request for a live update.
    with_rows: HashSet<Fingerprint>,
    alerts: HashSet<Fingerprint>,
    /// The key of the last group or row when the page was loaded, if there was a next page.
    until: Option<SortKey>,
    /// The same as `until`, for the section of suppressed groups.
    suppressed_until: Option<SortKey>,
}

impl Shown {
    fn read(request: &PageRequest) -> Self {
        let ids = |name: &str| {
            let text = request.query.text(name).unwrap_or_default();
            let ids = text.split('.').take(NAMED_MAX).filter_map(|id| u64::from_str_radix(id, 16).ok());
            ids.map(Fingerprint).collect()
        };
        let key = |name: &str| request.query.text(name).and_then(SortKey::parse);

        Shown {
            groups: ids("groups"),
            with_rows: ids("rows"),
            alerts: ids("alerts"),
            until: key("until"),
            suppressed_until: key("suppressed_until"),
        }
    }
}

/// Whether `key` is in the part of the list that ends at `until`, or has no end.
fn is_within(key: &SortKey, until: Option<&SortKey>) -> bool {
    until.is_none_or(|until| key <= until)
}

pub fn fragment(cx: &Context<'_>, dispatcher: &Dispatcher, last_received_at: Option<Time>) -> Answer {
    let Context { request, snapshot, .. } = *cx;
    if request.query.has("header") {
        return render(StatusCode::OK, &LiveHeader { layout: cx.layout(Tab::None, "") });
    }

    let query = ListQuery::read(request, cx.mode);
    let writer = RowWriter::new(cx, dispatcher, &query);
    let layout = cx.layout(Tab::Alerts, "");
    let mut matching = grouping::matching(&query.filter, snapshot);
    heartbeats::take(&query, &mut matching);
    let shown = Shown::read(request);

    let keeps_facets = matching.len() > FACETS_ALERTS_MAX;
    let fragment = LiveFragment {
        overview: Overview::of(cx, &layout, &query, &matching, !keeps_facets),
        keeps_facets,
        has_had_no_alert: last_received_at.is_none() && snapshot.alerts.is_empty(),
        layout,
        list: match query.view {
            View::Flat => table(&writer, &shown, &matching),
            _ => groups(&writer, &shown, &matching),
        },
    };
    let Ok(text) = fragment.render() else { return plain(StatusCode::INTERNAL_SERVER_ERROR, "Not written.") };

    let version = format!("{:016x}", xxh64(text.as_bytes(), 0));
    if request.query.text("have") == Some(&version) {
        let mut answer = Response::new(Body::empty());
        *answer.status_mut() = StatusCode::NO_CONTENT;
        add_page_headers(answer.headers_mut());
        return answer;
    }

    html_answer(StatusCode::OK, format!("<div data-version=\"{version}\">{text}</div>"))
}

/// Builds the live update of a grouped list. It covers the groups of the requested page, and groups that the browser
/// still shows although they now belong on another page.
fn groups<'s>(writer: &RowWriter<'s>, shown: &Shown, matching: &[Member<'s>]) -> LiveList {
    let all = grouping::groups(writer.query, writer.snapshot, matching);
    let mut off_page: Vec<_> = all.iter().filter(|group| shown.groups.contains(&group.id)).cloned().collect();
    let page = GroupPage::of(writer.query, all);
    off_page.retain(|group| page.iter().all(|listed| listed.id != group.id));
    for moved in &mut off_page {
        moved.sort();
    }

    let head_chooser = LabelChooser::among_groups(page.iter());
    let sections = [(&page.main, &shown.until), (&page.suppressed, &shown.suppressed_until)];
    let listed = sections.into_iter().flat_map(|(section, until)| section.items.iter().map(move |item| (item, until)));
    let listed = listed.map(|(listed, until)| {
        group(writer, shown, listed, &head_chooser, is_within(&listed.sort_key(writer.query.sort), until.as_ref()))
    });
    LiveList {
        groups: listed.chain(off_page.iter().map(|moved| group(writer, shown, moved, &head_chooser, false))).collect(),
        size: page.main.size("group", "groups"),
        more_suppressed: page.more_suppressed(),
        ..LiveList::default()
    }
}

fn group(
    writer: &RowWriter<'_>,
    shown: &Shown,
    group: &ListGroup<'_>,
    head_chooser: &LabelChooser<'_>,
    is_listed: bool,
) -> LiveGroup {
    let members = group.members.iter().copied().filter(|member| shown.alerts.contains(&member.id())).collect();
    let mut rows = ListGroup { id: group.id, labels: group.labels.clone(), members };
    rows.sort();

    let is_of_rows = shown.with_rows.contains(&group.id);
    let described = if is_of_rows { &rows } else { group };
    let first = if shown.groups.contains(&group.id) { described.members.first() } else { None };
    let head = first.map(|first| LiveHead {
        line: writer.head(described, *first, head_chooser),
        is_firing: first.is_firing(),
        since: writer.request.time.short(title::since(*first, &described.members)),
        beyond: beyond_rows(group.members.len() - rows.members.len()),
        actions: actions::of_group(writer, described, is_of_rows).unwrap_or_default(),
        why: writer.why(first.alert),
    });

    LiveGroup {
        id: group.id.to_string(),
        is_listed,
        head,
        is_of_rows,
        alerts: rows.members.iter().map(|member| alert(writer, *member, true)).collect(),
        size: group.members.len(),
    }
}

/// Builds the live update of the table view. It covers the alerts of the requested page, and alerts that the browser
/// still shows although they now belong on another page.
fn table(writer: &RowWriter<'_>, shown: &Shown, matching: &[Member<'_>]) -> LiveList {
    let page = grouping::table(writer.query, matching);
    let listed = &page.items;
    let off_page = matching.iter().filter(|member| {
        shown.alerts.contains(&member.id())
            && member.is_wanted(&writer.query.filter)
            && listed.iter().all(|other| other.id() != member.id())
    });

    let is_listed = |member: &Member<'_>| is_within(&member.sort_key(writer.query), shown.until.as_ref());
    let rows = listed.iter().map(|member| alert(writer, *member, is_listed(member)));
    LiveList {
        rows: rows.chain(off_page.map(|member| alert(writer, *member, false))).collect(),
        size: page.size("alert", "alerts"),
        ..LiveList::default()
    }
}

fn alert(writer: &RowWriter<'_>, member: Member<'_>, is_listed: bool) -> LiveAlert {
    let content = member.alert.entry.alert();
    let text = RowText::of(member.alert.labels(), &content.annotations);
    let is_flat = writer.query.view == View::Flat;
    let (links, others) = if is_flat { Default::default() } else { rows::body(&text, &content) };

    LiveAlert {
        id: member.id().to_string(),
        is_firing: member.is_firing(),
        is_urgent: member.is_urgent(),
        since: writer.request.time.short(member.alert.starts_at),
        text: text.html(),
        annotations: annotations(&others),
        links,
        is_listed,
        by: if is_flat { writer.status_cell(member) } else { Html::of(writer.reason(member)) },
        actions: actions::of_alert(writer, member).unwrap_or_default(),
    }
}
