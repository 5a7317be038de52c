//! The Alerts page: firing alerts, their notifications, and suppressed alerts with the reason.
//!
//! Alerts are grouped by route or by labels that the user chooses, or shown as one table. A page has 50 groups or rows;
//! the counts cover all pages. Suppressed groups are folded at the bottom.

use askama::Template;
use http::StatusCode;

use super::{
    context::Context,
    empty_lists,
    html::{self, Html, Icon, Shown, count, cut_link, number, shown_text, tinted},
    layout::{Layout, Tab},
    list_query::{ListQuery, Sort, SortKey, View, page_of},
    receivers::Receivers,
    request::PageRequest,
    response::{plain, render},
    rows::{GroupView, Members, RowView, RowWriter},
    severities::SEVERITY_FILTERS,
    snapshot::{AlertState, Snapshot},
    title::Title,
};
use crate::{
    alert::{Fingerprint, Labels},
    api::Answer,
    clock::Time,
    dispatch::Dispatcher,
};

/// Groups of a page, and rows of the table.
const PAGE: usize = 50;
/// Rows that are opened from the start.
const OPEN_ROWS: usize = 50;
/// Suppressed groups at the bottom of the page.
const SUPPRESSED_GROUPS: usize = 20;

/// The counts above the list.
pub struct Totals {
    pub title: String,
    /// Link, icon, number, word.
    pub severities: Vec<(String, Html, String, &'static str)>,
    pub suppressed: Vec<(String, Html, String, &'static str)>,
    pub suppressed_total: usize,
}

/// The filter bar.
pub struct Bar {
    /// Each filter, and the URL of the list without it.
    pub chips: Vec<(String, String)>,
    pub receivers: Receivers,
    /// Hidden fields of the form.
    pub kept: Vec<(&'static str, String)>,
    pub views: Vec<(&'static str, String, bool)>,
    pub silence: Option<String>,
    /// Where suggestions come from.
    pub suggest: String,
    pub custom: Option<String>,
}

#[derive(Template)]
#[template(path = "alerts.html")]
struct AlertsPage {
    layout: Layout,
    sum: Totals,
    bar: Bar,
    notes: Vec<Html>,
    verdict: Option<Html>,
    groups: Vec<GroupView>,
    suppressed: Vec<GroupView>,
    suppressed_more: Option<(String, String)>,
    flat: Option<FlatView>,
    foot: String,
    next: Option<String>,
    first: Option<String>,
    live: String,
    may_write: bool,
}

/// The table.
pub struct FlatView {
    pub rows: Vec<FlatRow>,
    pub by_name: (String, bool),
    pub by_since: (String, bool),
}

pub struct FlatRow {
    pub row: RowView,
    pub name: Html,
    pub number: usize,
    pub delivery: Html,
    pub more: usize,
}

#[derive(Template)]
#[template(path = "group_rows.html")]
struct RowsFragment {
    rows: Vec<RowView>,
    more: Option<(String, String)>,
}

pub fn page(cx: &Context<'_>, dispatcher: &Dispatcher, last_received_at: Option<Time>) -> Answer {
    let Context { request, snapshot, .. } = *cx;
    let query = ListQuery::read(request, cx.mode);
    let custom = (query.view == View::Custom).then(|| regrouped(snapshot, &query.group_by));
    let shown = custom.as_ref().unwrap_or(snapshot);
    let writer =
        RowWriter { dispatcher, config: cx.config, request, query: &query, snapshot: shown, nodes: cx.node_names() };
    let mut notes = empty_lists::mistakes(&query);
    notes.extend(empty_lists::catching_up(&cx.cluster(), &request.time, cx.started_at));
    let counted = Counts::of(shown, &query);
    let mut page = AlertsPage {
        sum: counted.sum(request, &query),
        bar: filter_bar(cx, &query),
        layout: cx.layout(Tab::Alerts, format!("{} firing", number(counted.active()))),
        verdict: None,
        groups: Vec::new(),
        suppressed: Vec::new(),
        suppressed_more: None,
        flat: None,
        foot: String::new(),
        next: None,
        first: query.after.is_some().then(|| query.here(request).done()),
        live: match &query.after {
            Some(after) => query.fragment(request, "ui/live").with("after", &after.text()).done(),
            None => query.fragment(request, "ui/live").done(),
        },
        may_write: request.may_write(),
        notes: Vec::new(),
    };
    if query.view == View::Flat {
        fill_table(&mut page, &writer);
    } else {
        fill_groups(&mut page, &writer, &counted, &mut notes);
    }
    if counted.shown == 0 {
        match empty_lists::nothing(last_received_at, &writer) {
            empty_lists::Nothing::Verdict(html) => page.verdict = Some(html),
            empty_lists::Nothing::Note(html) => notes.push(html),
        }
    } else if counted.active() == 0 && query.filter.is_empty() && query.view != View::Flat {
        page.verdict = Some(empty_lists::all_suppressed(&writer, counted.suppressed.iter().sum()));
    }
    page.notes = notes;
    render(StatusCode::OK, &page)
}

/// The rows of one group, for the script.
pub fn group_rows(cx: &Context<'_>, dispatcher: &Dispatcher) -> Answer {
    let Context { request, snapshot, .. } = *cx;
    let query = ListQuery::read(request, cx.mode);
    let custom = (query.view == View::Custom).then(|| regrouped(snapshot, &query.group_by));
    let shown = custom.as_ref().unwrap_or(snapshot);
    let writer =
        RowWriter { dispatcher, config: cx.config, request, query: &query, snapshot: shown, nodes: Vec::new() };
    let id = request.query.text("g").and_then(|id| u64::from_str_radix(id, 16).ok()).map(Fingerprint);
    let members = id.and_then(|id| shown.group(id)).and_then(|group| Members::of(&query, shown, group));
    match members {
        Some(members) => {
            let view = writer.group(members, true);
            render(StatusCode::OK, &RowsFragment { rows: view.rows, more: view.more })
        }
        None => plain(StatusCode::NOT_FOUND, "The group is gone."),
    }
}

fn filter_bar(cx: &Context<'_>, query: &ListQuery) -> Bar {
    let request = cx.request;
    let receiver = query.filter.receiver.as_ref().map(|(text, _)| text.clone()).unwrap_or_default();
    let chips = query.filter.items.iter().enumerate();
    let chips = chips.map(|(index, (text, _))| (shown_text(text), query.without_filter(request, index))).collect();
    let mut kept: Vec<(&'static str, String)> =
        query.filter.items.iter().map(|(text, _)| ("filter", text.clone())).collect();
    kept.extend(query.filter.states.iter().map(|state| ("state", state.id().to_owned())));
    match query.view {
        View::Groups => {}
        View::Flat => kept.push(("view", "flat".into())),
        View::Custom => kept.extend([("view", "custom".to_owned())]),
    }
    match query.sort {
        Sort::Severity => {}
        Sort::Since => kept.push(("sort", "since".into())),
        Sort::Name => kept.push(("sort", "name".into())),
    }
    let views = [("Groups", View::Groups), ("Flat", View::Flat), ("Custom", View::Custom)];
    let silence = (request.may_write() && query.filter.matchers().next().is_some()).then(|| {
        let matchers = query.filter.matchers();
        matchers.fold(request.to("silences/new"), |to, matcher| to.with("filter", &matcher.to_string())).done()
    });
    Bar {
        chips,
        receivers: Receivers::of(cx.config, request, &receiver),
        kept,
        views: views.into_iter().map(|(word, view)| (word, query.in_view(request, view), query.view == view)).collect(),
        silence,
        suggest: query.fragment(request, "ui/suggest").done(),
        custom: (query.view == View::Custom).then(|| query.group_by.join(",")),
    }
}

/// Counts of the alerts that match the filter, over all pages.
pub struct Counts {
    by_severity: [usize; 4],
    /// Silenced, inhibited, muted by time; each alert once.
    suppressed: [usize; 3],
    /// Alerts in the requested states.
    pub shown: usize,
}

impl Counts {
    pub fn of(snapshot: &Snapshot, query: &ListQuery) -> Self {
        let mut counted = Counts { by_severity: [0; 4], suppressed: [0; 3], shown: 0 };
        let receiver_matches: Vec<bool> =
            snapshot.groups.iter().map(|group| query.filter.matches_group(group)).collect();
        let mut by_receiver = vec![false; snapshot.alerts.len()];
        if query.filter.receiver.is_some() {
            for (group, _) in snapshot.groups.iter().zip(&receiver_matches).filter(|(_, matches)| **matches) {
                group.members.iter().for_each(|at| by_receiver[*at] = true);
            }
        }
        for (at, alert) in snapshot.alerts.iter().enumerate() {
            if (query.filter.receiver.is_some() && !by_receiver[at]) || !query.filter.matches(alert) {
                continue;
            }
            counted.shown += usize::from(query.filter.wants(alert, !alert.is_unmuted));
            match alert.state() {
                AlertState::Active => counted.by_severity[usize::from(alert.severity.rank())] += 1,
                AlertState::Silenced => counted.suppressed[0] += 1,
                AlertState::Inhibited => counted.suppressed[1] += 1,
                AlertState::Muted => counted.suppressed[2] += 1,
            }
        }
        counted
    }

    pub fn active(&self) -> usize {
        self.by_severity.iter().sum()
    }

    pub fn sum(&self, request: &PageRequest, query: &ListQuery) -> Totals {
        let marks =
            [tinted("crit", "f crit"), tinted("warn", "f warn"), tinted("info", "f info"), tinted("none", "dim")];
        let words = ["critical", "warning", "info", "other"];
        // Where no alert has a severity, "1 other" beside "1 firing" would read as two.
        let has_severities = self.by_severity[..3].iter().any(|n| *n > 0);
        let severities = self
            .by_severity
            .iter()
            .zip(marks)
            .zip(words)
            .zip(SEVERITY_FILTERS)
            .filter(|(((n, _), _), _)| **n > 0 && has_severities);
        let severities = severities
            .map(|(((n, mark), word), filter)| (query.with_filter(request, filter), Html::of(mark), number(*n), word))
            .collect();
        let states = [AlertState::Silenced, AlertState::Inhibited, AlertState::Muted];
        let suppressed = self.suppressed.iter().zip(states).filter(|(n, _)| **n > 0);
        let suppressed = suppressed
            .map(|(n, state)| {
                (query.in_states(request, &[state]), Html::of(Icon(state.id(), "suppressed")), number(*n), state.word())
            })
            .collect();
        let title = match *query.filter.states {
            [] | [AlertState::Active] => format!("{} firing", number(self.active())),
            [state] => format!("{} {}", number(self.shown), state.word()),
            _ => count(self.shown, "alert", "alerts"),
        };
        Totals { title, severities, suppressed, suppressed_total: self.suppressed.iter().sum() }
    }
}

/// The groups of a page.
pub struct Listed<'s> {
    pub active: KeyedGroups<'s>,
    pub suppressed: KeyedGroups<'s>,
    /// Of all pages.
    active_total: usize,
    suppressed_total: usize,
    has_more: bool,
}

/// The groups of the requested page. Only the first page has suppressed groups.
pub fn page_groups<'s>(writer: &RowWriter<'s>) -> Listed<'s> {
    let query = writer.query;
    let (mut active, mut suppressed) = chosen(query, writer.snapshot);
    let (active_total, suppressed_total) = (active.len(), suppressed.len());
    let has_more = page_of(&mut active, query.after.as_ref(), PAGE);
    page_of(&mut suppressed, None, if query.after.is_some() { 0 } else { SUPPRESSED_GROUPS });
    Listed { active, suppressed, active_total, suppressed_total, has_more }
}

fn fill_groups(page: &mut AlertsPage, writer: &RowWriter<'_>, counted: &Counts, notes: &mut Vec<Html>) {
    let (query, request) = (writer.query, writer.request);
    let listed = page_groups(writer);
    let total = listed.active_total;
    if listed.has_more && query.after.is_none() {
        notes.push(empty_lists::too_many(writer, counted.active(), total, listed.active.len()));
    }
    let last = listed.active.last().filter(|_| listed.has_more);
    page.next = last.map(|(key, _)| query.here(request).with("after", &key.text()).done());
    let shown = listed.active.len();
    let mut room = OPEN_ROWS;
    for (_, members) in listed.active {
        let wanted = query.open.contains(&members.group.id);
        let open = wanted || members.alerts.len() <= room || (room == OPEN_ROWS && total == 1);
        // After the first closed group, only requested groups are opened, so that the open ones stay together.
        room = if open { room.saturating_sub(members.alerts.len()) } else { 0 };
        page.groups.push(writer.group(members, open));
    }
    page.suppressed_more =
        (!listed.suppressed.is_empty() && listed.suppressed_total > listed.suppressed.len()).then(|| {
            let states = [AlertState::Silenced, AlertState::Inhibited, AlertState::Muted];
            let words = format!("{} more suppressed groups", number(listed.suppressed_total - listed.suppressed.len()));
            (query.in_states(request, &states), words)
        });
    for (_, members) in listed.suppressed {
        let open = query.open.contains(&members.group.id);
        page.suppressed.push(writer.group(members, open));
    }
    let order = match query.sort {
        Sort::Severity => "most severe first, then newest",
        Sort::Since => "newest first",
        Sort::Name => "by name",
    };
    page.foot = format!("{} of {}, {order}.", number(shown), count(total, "group", "groups"));
}

pub type KeyedGroups<'s> = Vec<(SortKey, Members<'s>)>;

/// The matching groups: those with active alerts, and the others. With a state filter, all are in the first list.
pub fn chosen<'s>(query: &'s ListQuery, snapshot: &'s Snapshot) -> (KeyedGroups<'s>, KeyedGroups<'s>) {
    let (mut active, mut suppressed) = (Vec::new(), Vec::new());
    for group in &snapshot.groups {
        let Some(members) = Members::of(query, snapshot, group) else { continue };
        let name = group.name().unwrap_or_default();
        let key = SortKey::new(query.sort, members.worst.rank(), members.newest, name, group.id);
        let list = if members.active > 0 || !query.filter.states.is_empty() { &mut active } else { &mut suppressed };
        list.push((key, members));
    }
    (active, suppressed)
}

/// The rows of a page of the table: indices of alerts.
pub struct ListedRows {
    pub items: Vec<(SortKey, usize)>,
    total: usize,
    has_more: bool,
}

/// The rows of the requested page.
pub fn page_rows(writer: &RowWriter<'_>) -> ListedRows {
    let (query, snapshot) = (writer.query, writer.snapshot);
    let matches: Vec<bool> = snapshot.groups.iter().map(|group| query.filter.matches_group(group)).collect();
    let is_wanted = |index: usize| matches.get(index) == Some(&true);
    let mut taken = vec![false; snapshot.alerts.len()];
    let mut items: Vec<(SortKey, usize)> = Vec::new();
    for (_, group) in snapshot.groups.iter().enumerate().filter(|(index, _)| is_wanted(*index)) {
        for at in &group.members {
            // An alert of several groups is one row.
            let (Some(alert), Some(taken)) = (snapshot.alerts.get(*at), taken.get_mut(*at)) else { continue };
            if *taken || !query.filter.matches(alert) || !query.filter.wants(alert, !alert.is_unmuted) {
                continue;
            }
            *taken = true;
            let suppressed = alert.state() != AlertState::Active && query.filter.states.is_empty();
            let rank = alert.severity.rank() + if suppressed { 10 } else { 0 };
            let since = alert.starts_at.timestamp_millis();
            items.push((SortKey::new(query.sort, rank, since, alert.name(), alert.entry.fingerprint()), *at));
        }
    }
    let total = items.len();
    let has_more = page_of(&mut items, query.after.as_ref(), PAGE);
    ListedRows { items, total, has_more }
}

fn fill_table(page: &mut AlertsPage, writer: &RowWriter<'_>) {
    let (query, snapshot, request) = (writer.query, writer.snapshot, writer.request);
    let ListedRows { items, total, has_more } = page_rows(writer);
    page.next = items.last().filter(|_| has_more).map(|(key, _)| query.here(request).with("after", &key.text()).done());
    page.foot = format!("{} of {}.", number(items.len()), count(total, "alert", "alerts"));
    let rows: Vec<_> = items.iter().filter_map(|(_, at)| snapshot.alerts.get(*at)).collect();
    let title = Title::without(&["alertname", "severity"]);
    let mut view = FlatView {
        rows: Vec::new(),
        by_name: (query.sorted(request, Sort::Name), query.sort == Sort::Name),
        by_since: (query.sorted(request, Sort::Since), query.sort == Sort::Since),
    };
    for (index, alert) in rows.iter().enumerate() {
        let Some(group) = snapshot.groups.get(alert.group) else { continue };
        let mut row = writer.row(alert, group, alert.state(), &title);
        let rare =
            |name: &str, value: &str| rows.iter().filter(|other| other.labels().get(name) == Some(value)).count();
        let mut pairs: Vec<(usize, &str, &str)> = alert
            .labels()
            .iter()
            .filter(|(name, _)| !matches!(*name, "alertname" | "severity"))
            .map(|(name, value)| (rare(name, value), name, value))
            .collect();
        // Rare labels first, because they identify the alert.
        pairs.sort_unstable();
        let more = pairs.len().saturating_sub(4);
        row.labels = pairs
            .iter()
            .take(4)
            .map(|(_, name, value)| cut_link(name, value, &query.with_label(request, name, value)))
            .collect();
        let name =
            Html(format!("<bdi>{}</bdi>", Shown(if alert.name().is_empty() { "no name" } else { alert.name() })));
        view.rows.push(FlatRow { row, name, number: index + 1, delivery: writer.status_cell(alert, group), more });
    }
    page.flat = Some(view);
}

/// The same alerts in groups of the user's choice.
pub fn regrouped(snapshot: &Snapshot, by: &[String]) -> Snapshot {
    snapshot.regrouped(|labels: &Labels| labels.restricted(|name| by.iter().any(|by| by == name)))
}

impl FlatView {
    fn aria(sorted: &bool, word: &'static str) -> &'static str {
        if *sorted { word } else { "none" }
    }
}
