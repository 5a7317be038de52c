//! Updates for an open list of alerts: counts, the state of each group and alert on the page, and new ones.
//!
//! The script requests them on an event from [`super::stream`], or else polls, and sends the ids that it shows. The
//! response is empty if nothing has changed.

use std::collections::HashSet;

use askama::Template;
use http::{Response, StatusCode};
use xxhash_rust::xxh64::xxh64;

use super::{
    alerts::{Counts, Totals, page_groups, page_rows, regrouped},
    context::Context,
    html::{self, Html, number},
    list_query::{ListQuery, View},
    request::PageRequest,
    response::{add_page_headers, html_answer, plain},
    rows::{Members, ROWS_MAX, RowWriter},
    snapshot::ShownAlert,
};
use crate::{
    alert::Fingerprint,
    api::{Answer, Body},
    dispatch::Dispatcher,
};

/// Ids read from one request: more than a page shows, and few enough for the URL limits of proxies.
const NAMED_MAX: usize = 400;

#[derive(Template)]
#[template(path = "live.html")]
struct LiveFragment {
    sum: Totals,
    firing: String,
    groups: Vec<LiveGroup>,
    /// Of the table.
    rows: Vec<LiveAlert>,
}

struct LiveGroup {
    id: String,
    /// False if the group still exists but has moved to another page.
    is_listed: bool,
    meta: Html,
    alerts: Vec<LiveAlert>,
    /// Alerts that came since its rows were sent.
    new: usize,
}

struct LiveAlert {
    id: String,
    is_listed: bool,
    mark: Html,
    /// Why the alert is suppressed; in the table, also its delivery state.
    by: Option<Html>,
}

/// The groups and alerts that the browser shows.
struct Shown {
    groups: HashSet<Fingerprint>,
    alerts: HashSet<Fingerprint>,
}

impl Shown {
    fn read(request: &PageRequest) -> Self {
        let ids = |name: &str| {
            let text = request.query.text(name).unwrap_or_default();
            let ids = text.split('.').take(NAMED_MAX).filter_map(|id| u64::from_str_radix(id, 16).ok());
            ids.map(Fingerprint).collect()
        };
        Shown { groups: ids("groups"), alerts: ids("alerts") }
    }
}

pub fn fragment(cx: &Context<'_>, dispatcher: &Dispatcher) -> Answer {
    let Context { request, snapshot, .. } = *cx;
    let query = ListQuery::read(request, cx.mode);
    let custom = (query.view == View::Custom).then(|| regrouped(snapshot, &query.group_by));
    let regrouped_snapshot = custom.as_ref().unwrap_or(snapshot);
    let writer = RowWriter {
        dispatcher,
        config: cx.config,
        request,
        query: &query,
        snapshot: regrouped_snapshot,
        nodes: cx.node_names(),
    };
    let sum = Counts::of(regrouped_snapshot, &query).sum(request, &query);
    let shown = Shown::read(request);
    let (groups, rows) = if query.view == View::Flat {
        (Vec::new(), table(&writer, &shown))
    } else {
        (groups(&writer, &shown), Vec::new())
    };
    let fragment = LiveFragment { sum, firing: number(snapshot.firing()), groups, rows };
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

/// The groups of the page, and those that have moved off it.
fn groups(writer: &RowWriter<'_>, shown: &Shown) -> Vec<LiveGroup> {
    let listed = page_groups(writer);
    let listed: Vec<Members<'_>> =
        listed.active.into_iter().chain(listed.suppressed).map(|(_, members)| members).collect();
    let on_page: HashSet<Fingerprint> = listed.iter().map(|members| members.group.id).collect();
    let snapshot = writer.snapshot;
    let off_page =
        snapshot.groups.iter().filter(|group| shown.groups.contains(&group.id) && !on_page.contains(&group.id));
    let off_page = off_page.filter_map(|group| Members::of(writer.query, snapshot, group));
    let mut all: Vec<LiveGroup> = listed.iter().map(|members| group(writer, shown, members, true)).collect();
    all.extend(off_page.map(|members| group(writer, shown, &members, false)));
    all
}

fn group(writer: &RowWriter<'_>, shown: &Shown, members: &Members<'_>, is_listed: bool) -> LiveGroup {
    let is_shown = |id| shown.alerts.contains(&id);
    let on_page = members.alerts.iter().filter(|alert| is_shown(alert.entry.fingerprint()));
    let current = |alert: &&ShownAlert| {
        let (mark, by) = writer.state_of(alert, members.group, members.group.state(alert));
        LiveAlert { id: alert.entry.fingerprint().to_string(), is_listed: true, mark, by }
    };
    let alerts: Vec<LiveAlert> = on_page.map(current).collect();
    // New alerts can be counted only if the browser has all rows of the group.
    let is_open = !alerts.is_empty() && members.alerts.len() <= ROWS_MAX;
    LiveGroup {
        id: members.group.id.to_string(),
        is_listed,
        meta: writer.meta(members),
        new: if is_open { members.alerts.len() - alerts.len() } else { 0 },
        alerts,
    }
}

/// The rows of the page, and those that have moved off it.
fn table(writer: &RowWriter<'_>, shown: &Shown) -> Vec<LiveAlert> {
    let (query, snapshot) = (writer.query, writer.snapshot);
    let listed: Vec<usize> = page_rows(writer).items.into_iter().map(|(_, at)| at).collect();
    let of = |at: &usize, is_listed| {
        let alert = snapshot.alerts.get(*at)?;
        let group = snapshot.groups.get(alert.group)?;
        let ((mark, _), by) = (writer.state_of(alert, group, alert.state()), Some(writer.status_cell(alert, group)));
        Some(LiveAlert { id: alert.entry.fingerprint().to_string(), is_listed, mark, by })
    };
    let on_page: HashSet<Fingerprint> =
        listed.iter().filter_map(|at| snapshot.alerts.get(*at)).map(|alert| alert.entry.fingerprint()).collect();
    let off_page = snapshot.alerts.iter().enumerate().filter(|(_, alert)| {
        let id = alert.entry.fingerprint();
        shown.alerts.contains(&id) && !on_page.contains(&id)
    });
    let off_page =
        off_page.filter(|(_, alert)| query.filter.matches(alert) && query.filter.wants(alert, !alert.is_unmuted));
    let off_page: Vec<usize> = off_page.map(|(at, _)| at).collect();
    listed.iter().filter_map(|at| of(at, true)).chain(off_page.iter().filter_map(|at| of(at, false))).collect()
}
