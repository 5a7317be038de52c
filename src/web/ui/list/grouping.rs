//! Selects the alerts of a list, groups and sorts them, and cuts out the requested page.
//!
//! Routes with `continue` put an alert into several routing groups. Only [`View::Routes`] lists it in each of them.

use std::cmp::Reverse;

use super::list_query::{ListQuery, Sort, SortKey, View, page_of};
use crate::{
    alert::{Fingerprint, FingerprintMap, Labels, fingerprint_of, severity::Level},
    web::ui::{
        html::{count, number},
        severities::SeverityCounts,
        shared::filter::Filter,
        snapshot::{AlertState, Group, ShownAlert, Snapshot},
    },
};

/// The number of groups on a page, or of rows in the table view.
const PAGE: usize = 50;
/// The maximum number of suppressed groups at the bottom of the first page.
const FOLDED_MAX: usize = 20;
/// The maximum number of rows that are rendered for one group.
pub const ROWS_MAX: usize = 50;

/// An alert in a list, with the aggregation group for which it is listed. An alert can be in several such groups.
#[derive(Clone, Copy)]
pub struct Member<'s> {
    pub alert: &'s ShownAlert,
    pub group: &'s Group,
}

impl Member<'_> {
    pub fn id(&self) -> Fingerprint {
        self.alert.entry.fingerprint()
    }

    pub fn state(&self) -> AlertState {
        if self.alert.is_acknowledged { AlertState::Acknowledged } else { self.group.state(self.alert) }
    }

    pub fn is_active(&self) -> bool {
        self.state() == AlertState::Active
    }

    /// Whether the alert is critical, and neither acknowledged nor suppressed.
    pub fn is_urgent(&self) -> bool {
        self.alert.severity.is_critical() && self.is_active()
    }

    /// Whether the alert is an active heartbeat, which fires because all is well.
    pub fn is_heartbeat(&self) -> bool {
        self.alert.is_heartbeat && self.is_active()
    }

    /// Whether the alert counts as firing: it is active or acknowledged.
    pub fn is_firing(&self) -> bool {
        self.state() <= AlertState::Acknowledged
    }

    pub fn is_wanted(&self, filter: &Filter) -> bool {
        filter.wants(self.alert, self.group.is_muted())
    }

    /// Whether the headline counts the alert: it is in one of the states of `filter`, or fires if `filter` has none.
    pub fn is_counted(&self, filter: &Filter) -> bool {
        if filter.states.is_empty() { self.is_firing() } else { self.is_wanted(filter) }
    }

    /// Returns the key by which the table view is sorted. Suppressed alerts rank below all severities.
    pub fn sort_key(&self, query: &ListQuery) -> SortKey {
        let is_last = !self.is_firing() && query.filter.states.is_empty();
        let rank = urgency(self.alert.severity.rank(), self.state()) + if is_last { 20 } else { 0 };
        SortKey::new(query.sort, rank, self.since(), self.alert.name(), self.id())
    }

    /// Whether the user has just acknowledged this alert, and the page shows the confirmation of that. The alert is
    /// then shown first in its group.
    pub fn is_just_acknowledged(&self, query: &ListQuery) -> bool {
        self.alert.is_acknowledged
            && self.alert.silenced_by.iter().any(|id| query.created.as_deref() == Some(id.as_str()))
    }

    /// Returns the sort key: by state, then by severity, then the newest first.
    fn order(&self) -> (AlertState, u8, Reverse<i64>) {
        (self.state(), self.alert.severity.rank(), Reverse(self.since()))
    }

    /// Returns the alert's start, in milliseconds since 1970.
    pub fn since(&self) -> i64 {
        self.alert.starts_at.timestamp_millis()
    }
}

/// Returns the alerts that match `filter`, in any state. An alert in several aggregation groups appears once, with the
/// first of them in route order. Unmuted groups are preferred, and then those whose receiver has an integration.
pub fn matching<'s>(filter: &Filter, snapshot: &'s Snapshot) -> Vec<Member<'s>> {
    let groups: Vec<Option<&Group>> =
        snapshot.groups.iter().map(|group| filter.matches_group(group).then_some(group)).collect();
    let member = |alert: &'s ShownAlert| {
        let groups = alert.group_indices().filter_map(|index| *groups.get(index)?);
        let group = groups.min_by_key(|group| (group.is_muted(), !group.has_integrations(), group.info.route_index))?;
        Some(Member { alert, group })
    };

    snapshot.alerts.iter().filter(|alert| filter.matches(alert)).filter_map(member).collect()
}

/// A group of the list. It has at least one member.
#[derive(Clone)]
pub struct ListGroup<'s> {
    pub id: Fingerprint,
    pub labels: Labels,
    pub members: Vec<Member<'s>>,
}

impl<'s> ListGroup<'s> {
    /// Returns the first [`ROWS_MAX`] members, which are those that get a row.
    pub fn rows(&self) -> impl Iterator<Item = Member<'s>> {
        self.members.iter().copied().take(ROWS_MAX)
    }

    /// Sorts the group's alerts as far as needed: only the first [`ROWS_MAX`], which get a row, end up in order.
    pub fn sort(&mut self) {
        let key = |member: &Member<'_>| (member.order(), member.id());
        if self.members.len() > ROWS_MAX {
            self.members.select_nth_unstable_by_key(ROWS_MAX, key);
        }
        if let Some(first) = self.members.chunks_mut(ROWS_MAX).next() {
            first.sort_unstable_by_key(|member| (member.order(), member.alert.labels()));
        }
    }

    /// Whether the group belongs to [`GroupPage::main`].
    fn is_main(&self, query: &ListQuery) -> bool {
        !query.filter.states.is_empty() || self.members.iter().any(Member::is_firing)
    }

    pub fn sort_key(&self, sort: Sort) -> SortKey {
        let (state, rank, Reverse(newest)) =
            self.members.iter().map(Member::order).min().unwrap_or((AlertState::Active, 0, Reverse(0)));
        SortKey::new(sort, urgency(rank, state), newest, self.labels.get("alertname").unwrap_or_default(), self.id)
    }
}

/// Returns a sort rank, lowest for the most urgent, from an alert's severity `rank` and its `state`. For severities
/// above warning, acknowledged alerts sort after the unacknowledged ones of the same severity.
fn urgency(rank: u8, state: AlertState) -> u8 {
    2 * rank + u8::from(rank <= Level::High as u8 && state == AlertState::Acknowledged)
}

/// Groups the alerts for all pages of the list, in no order. `matching` is the result of the function [`matching`].
pub fn groups<'s>(query: &ListQuery, snapshot: &'s Snapshot, matching: &[Member<'s>]) -> Vec<ListGroup<'s>> {
    if query.view == View::Routes {
        return snapshot.groups.iter().filter_map(|group| routing_group(&query.filter, snapshot, group)).collect();
    }

    let is_custom = query.view == View::Custom;
    let is_chosen = |name: &str| query.group_by.iter().any(|chosen| chosen == name);

    let mut groups = FingerprintMap::default();
    for member in matching.iter().filter(|member| member.is_wanted(&query.filter)) {
        let own = member.alert.labels();
        let routed = &member.group.info.labels;
        let id = if is_custom {
            fingerprint_of(own.iter().filter(|(name, _)| is_chosen(name)))
        } else {
            member.group.merged_id
        };

        let group = groups.entry(id).or_insert_with(|| {
            let labels = if is_custom { own.restricted(is_chosen) } else { routed.clone() };
            ListGroup { id, labels, members: Vec::new() }
        });
        group.members.push(*member);
    }
    groups.into_values().collect()
}

fn routing_group<'s>(filter: &Filter, snapshot: &'s Snapshot, group: &'s Group) -> Option<ListGroup<'s>> {
    if !filter.matches_group(group) {
        return None;
    }

    let alerts = group.members.iter().filter_map(|at| snapshot.alerts.get(*at)).filter(|alert| filter.matches(alert));
    let members: Vec<_> =
        alerts.map(|alert| Member { alert, group }).filter(|member| member.is_wanted(filter)).collect();
    (!members.is_empty()).then(|| ListGroup { id: group.id, labels: group.info.labels.clone(), members })
}

/// The part of a sorted list that is on the requested page.
pub struct Section<T> {
    pub items: Vec<T>,
    /// The number of items on all pages.
    pub total: usize,
    /// The sort key of this page's last item, after which the next page begins. `None` on the last page.
    pub next: Option<SortKey>,
}

impl<T> Section<T> {
    fn of(mut items: Vec<(SortKey, T)>, after: Option<&SortKey>, limit: usize) -> Self {
        let total = items.len();
        let has_more = page_of(&mut items, after, limit);
        let next = if has_more { items.last().map(|(key, _)| key.clone()) } else { None };
        Section { items: items.into_iter().map(|(_, item)| item).collect(), total, next }
    }

    /// Formats the number of items as `3 groups`, or as `50 of 70 groups` if there are several pages.
    pub fn size(&self, one: &str, many: &str) -> String {
        let total = count(self.total, one, many);
        if self.items.len() == self.total { total } else { format!("{} of {total}", number(self.items.len())) }
    }
}

/// The groups of the requested page, with their members in order.
pub struct GroupPage<'s> {
    /// The groups with active or acknowledged alerts, or all groups if the filter selects states.
    pub main: Section<ListGroup<'s>>,
    /// The groups in which all alerts are suppressed. Only the first page has them.
    pub suppressed: Section<ListGroup<'s>>,
}

impl<'s> GroupPage<'s> {
    pub fn of(query: &ListQuery, groups: Vec<ListGroup<'s>>) -> Self {
        let keyed = groups.into_iter().map(|group| (group.sort_key(query.sort), group));
        let (main, suppressed) = keyed.partition(|(_, group)| group.is_main(query));

        let folded = if query.after.is_some() { 0 } else { FOLDED_MAX };
        let mut page = GroupPage {
            main: Section::of(main, query.after.as_ref(), PAGE),
            suppressed: Section::of(suppressed, None, folded),
        };

        for group in page.main.items.iter_mut().chain(&mut page.suppressed.items) {
            group.sort();
        }
        page
    }

    /// Returns a text that counts the suppressed groups that are not shown, such as `3 more groups`.
    pub fn more_suppressed(&self) -> String {
        count(self.suppressed.total - self.suppressed.items.len(), "more group", "more groups")
    }

    pub fn iter(&self) -> impl Iterator<Item = &ListGroup<'s>> {
        self.main.items.iter().chain(&self.suppressed.items)
    }
}

/// The alerts on all pages of the list.
pub fn on_all_pages<'s>(query: &ListQuery, matching: &[Member<'s>]) -> Vec<Member<'s>> {
    matching.iter().filter(|member| member.is_wanted(&query.filter)).copied().collect()
}

/// The rows of the requested page of the table.
pub fn table<'s>(query: &ListQuery, matching: &[Member<'s>]) -> Section<Member<'s>> {
    let wanted = matching.iter().filter(|member| member.is_wanted(&query.filter));
    Section::of(wanted.map(|member| (member.sort_key(query), *member)).collect(), query.after.as_ref(), PAGE)
}

/// Turns `query` to the page that has the alert [`ListQuery::show`], and opens its group. Does nothing if the list has
/// no such alert.
pub fn turn_to_shown<'s>(query: &mut ListQuery, snapshot: &'s Snapshot, matching: &[Member<'s>]) {
    let Some(id) = query.show else { return };

    if query.view == View::Flat {
        let wanted = || matching.iter().filter(|member| member.is_wanted(&query.filter));
        let Some(shown) = wanted().find(|member| member.id() == id) else { return };
        query.after = page_cursor(wanted().map(|member| member.sort_key(query)), &shown.sort_key(query));
        return;
    }

    let groups = groups(query, snapshot, matching);
    let with_alert = groups.iter().filter(|group| group.members.iter().any(|member| member.id() == id));
    let Some(shown) = with_alert.min_by_key(|group| (!group.is_main(query), group.sort_key(query.sort))) else {
        return;
    };

    let keys = groups.iter().filter(|group| group.is_main(query)).map(|group| group.sort_key(query.sort));
    query.after = if shown.is_main(query) { page_cursor(keys, &shown.sort_key(query.sort)) } else { None };
    if shown.members.len() > 1 {
        query.open.push(shown.id);
    }
}

/// Returns the cursor of the page that has `key`, one of `keys`. `None` for the first page.
fn page_cursor(keys: impl Iterator<Item = SortKey>, key: &SortKey) -> Option<SortKey> {
    let mut earlier: Vec<_> = keys.filter(|other| other < key).collect();
    let last = (earlier.len() / PAGE * PAGE).checked_sub(1)?;
    Some(earlier.select_nth_unstable(last).1.clone())
}

/// Counts the active alerts by severity, and the suppressed ones by state.
#[derive(Default)]
pub struct Counts {
    pub by_severity: SeverityCounts,
    /// The number of alerts in each suppressed state, in the order of [`AlertState::SUPPRESSED`].
    by_state: [usize; 4],
}

impl Counts {
    pub fn of<'m, 's: 'm>(members: impl IntoIterator<Item = &'m Member<'s>>) -> Self {
        let mut counts = Counts::default();
        for member in members {
            let state = member.state();
            match AlertState::SUPPRESSED.iter().position(|other| *other == state) {
                Some(index) => counts.by_state[index] += 1,
                None => counts.by_severity.add(&member.alert.severity),
            }
        }
        counts
    }

    /// Returns each suppressed state that has alerts, with their number.
    pub fn states(&self) -> impl Iterator<Item = (AlertState, usize)> {
        AlertState::SUPPRESSED.into_iter().zip(self.by_state).filter(|(_, n)| *n > 0)
    }
}
