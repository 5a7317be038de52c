//! The query string of the list of alerts: parses it and builds links to variations of the list.

use std::cmp::Ordering;

use crate::{
    alert::{
        Fingerprint,
        matcher::{MatchOp, ParseMode},
    },
    web::ui::{
        address::UrlBuilder, html::matcher_text, request::PageRequest, shared::filter::Filter, snapshot::AlertState,
    },
};

/// The label by which [`View::Custom`] groups until the user chooses others.
const GROUP_BY: &str = "alertname";

/// How the list is laid out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum View {
    /// Grouped by the routes' group labels, with each alert listed once.
    Groups,
    /// The routing groups as the dispatcher has them. An alert can be in several.
    Routes,
    /// One table without groups.
    Flat,
    /// Grouped by labels of the user's choice.
    Custom,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sort {
    Severity,
    Since,
    Name,
}

/// Filter, layout and page of the list.
#[derive(Debug)]
pub struct ListQuery {
    pub filter: Filter,
    pub view: View,
    pub sort: Sort,
    /// The label names by which [`View::Custom`] groups. If empty, all alerts form one group.
    pub group_by: Vec<String>,
    /// The ids of the groups that the URL asks to expand.
    pub open: Vec<Fingerprint>,
    pub after: Option<SortKey>,
    /// The alert that has to be on the page, because the user has asked to see it.
    pub show: Option<Fingerprint>,
    /// Whether the list is shown as a wall screen, which replaces itself on every change.
    pub is_wall: bool,
    /// The id of the silence that the user has just created, if the page shows the confirmation of that. Requests for
    /// live updates repeat the id in the parameter `created`.
    pub created: Option<String>,
}

/// The key by which the alerts or groups of a list are sorted. The key of a page's last item also serves as the cursor
/// for the next page.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SortKey {
    rank: u8,
    /// The start time of the alert or group in milliseconds, negated so that the newest sorts first.
    age: i64,
    name: String,
    id: u64,
}

impl View {
    /// Returns the value of the parameter `view`, or `None` for the default view.
    fn id(self) -> Option<&'static str> {
        match self {
            View::Groups => None,
            View::Routes => Some("routes"),
            View::Flat => Some("flat"),
            View::Custom => Some("custom"),
        }
    }
}

impl Sort {
    /// Returns the value of the parameter `sort`, or `None` for the default order.
    fn id(self) -> Option<&'static str> {
        match self {
            Sort::Severity => None,
            Sort::Since => Some("since"),
            Sort::Name => Some("name"),
        }
    }
}

impl SortKey {
    /// Builds the key of an alert or group for the order `sort`. `since` is its start, in milliseconds since 1970.
    pub fn new(sort: Sort, rank: u8, since: i64, name: &str, id: Fingerprint) -> Self {
        let (rank, age, name) = match sort {
            Sort::Severity => (rank, -since, String::new()),
            Sort::Since => (0, -since, String::new()),
            Sort::Name => (0, 0, name.to_owned()),
        };
        SortKey { rank, age, name, id: id.0 }
    }

    pub fn parse(text: &str) -> Option<Self> {
        let mut parts = text.splitn(4, '.');
        let mut next = || parts.next();

        let rank = next()?.parse().ok()?;
        let age = next()?.parse().ok()?;
        let id = u64::from_str_radix(next()?, 16).ok()?;
        Some(SortKey { rank, age, id, name: next()?.to_owned() })
    }

    pub fn text(&self) -> String {
        format!("{}.{}.{:x}.{}", self.rank, self.age, self.id, self.name)
    }
}

/// Reduces `items` to the first `count` after the cursor `after`, in order. Returns whether more items follow.
pub fn page_of<T>(items: &mut Vec<(SortKey, T)>, after: Option<&SortKey>, count: usize) -> bool {
    if let Some(after) = after {
        items.retain(|(key, _)| key > after);
    }

    let order = |a: &(SortKey, T), b: &(SortKey, T)| -> Ordering { a.0.cmp(&b.0) };
    let more = items.len() > count;
    if more {
        items.select_nth_unstable_by(count, order);
        items.truncate(count);
    }
    items.sort_unstable_by(order);
    more
}

/// Parses the id of an alert or a group.
pub fn parse_id(text: &str) -> Option<Fingerprint> {
    u64::from_str_radix(text, 16).ok().map(Fingerprint)
}

impl ListQuery {
    pub fn read(request: &PageRequest, mode: ParseMode) -> Self {
        let parameters = &request.query;
        let filter =
            Filter::parse(parameters.all("filter"), parameters.text("receiver"), parameters.all("state"), mode);

        let view = match parameters.text("view") {
            Some("routes") => View::Routes,
            Some("flat") => View::Flat,
            Some("custom") => View::Custom,
            _ => View::Groups,
        };
        let sort = match parameters.text("sort") {
            Some("since") => Sort::Since,
            Some("name") => Sort::Name,
            _ => Sort::Severity,
        };

        // As in Alertmanager's pages, the default is `alertname` and an empty value means no grouping.
        let names = parameters.last("group").unwrap_or(GROUP_BY).split(',').map(str::trim);
        let confirmed = if parameters.text("done") == Some("created") { parameters.text("id") } else { None };

        ListQuery {
            filter,
            view,
            sort,
            group_by: names.filter(|name| !name.is_empty()).map(str::to_owned).collect(),
            open: parameters.all("open").filter_map(parse_id).collect(),
            show: parameters.text("show").and_then(parse_id),
            after: parameters.text("after").and_then(SortKey::parse),
            is_wall: parameters.text("wall") == Some("1"),
            created: confirmed.or(parameters.text("created")).map(str::to_owned),
        }
    }

    /// The query parameters of the list's first page.
    pub fn parameters(&self) -> Vec<(&'static str, String)> {
        let mut all: Vec<_> = self.filters().map(|text| ("filter", text.to_owned())).collect();
        all.extend(self.filter.receiver.iter().map(|(text, _)| ("receiver", text.clone())));
        all.extend(self.filter.states.iter().map(|state| ("state", state.id().to_owned())));

        all.extend(self.view.id().map(|id| ("view", id.to_owned())));
        // Other views carry the chosen labels too, for the way back.
        if self.view == View::Custom || self.group_by != [GROUP_BY] {
            all.push(("group", self.group_by.join(",")));
        }
        all.extend(self.sort.id().map(|id| ("sort", id.to_owned())));
        if self.is_wall {
            all.push(("wall", "1".to_owned()));
        }
        all
    }

    fn filters(&self) -> impl Iterator<Item = &str> {
        self.filter.items.iter().map(|(text, _)| text.as_str())
    }

    /// Returns the URL of this list's first page, with the parameter `name` set to `values`.
    fn replacing<'v>(&self, request: &PageRequest, name: &str, values: impl IntoIterator<Item = &'v str>) -> String {
        let others = self.parameters().into_iter().filter(|(other, _)| *other != name);
        let url = others.fold(request.to("alerts"), |to, (other, value)| to.with(other, &value));
        values.into_iter().fold(url, |to, value| to.with(name, value)).build()
    }

    /// Returns the URL of this list's first page.
    pub fn here(&self, request: &PageRequest) -> UrlBuilder {
        self.fragment(request, "alerts")
    }

    /// Returns the URL of `path` with this list's query parameters.
    pub fn fragment(&self, request: &PageRequest, path: &str) -> UrlBuilder {
        self.parameters().iter().fold(request.to(path), |to, (name, value)| to.with(name, value))
    }

    /// Returns the URL of this list with `text` as the last term of its filter, without a duplicate.
    pub fn with_filter(&self, request: &PageRequest, text: &str) -> String {
        self.replacing(request, "filter", self.filters().filter(|filter| *filter != text).chain([text]))
    }

    /// Returns the URL of this list with `terms` in place of its filter's terms.
    pub fn with_terms(&self, request: &PageRequest, terms: &[String]) -> String {
        self.replacing(request, "filter", terms.iter().map(String::as_str))
    }

    pub fn with_label(&self, request: &PageRequest, name: &str, value: &str) -> String {
        self.with_filter(request, &matcher_text(MatchOp::Equal, name, value))
    }

    /// Returns the URL of this list without the filter's term at `index`.
    pub fn without_filter(&self, request: &PageRequest, index: usize) -> String {
        self.replacing(request, "filter", self.filters().take(index).chain(self.filters().skip(index + 1)))
    }

    pub fn in_states(&self, request: &PageRequest, states: &[AlertState]) -> String {
        self.replacing(request, "state", states.iter().map(|state| state.id()))
    }

    pub fn in_view(&self, request: &PageRequest, view: View) -> String {
        self.replacing(request, "view", view.id())
    }

    pub fn sorted(&self, request: &PageRequest, sort: Sort) -> String {
        self.replacing(request, "sort", sort.id())
    }

    pub fn on_wall(&self, request: &PageRequest, is_wall: bool) -> String {
        self.replacing(request, "wall", is_wall.then_some("1"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(rank: u8, since: i64, id: u64) -> SortKey {
        SortKey::new(Sort::Severity, rank, since, "", Fingerprint(id))
    }

    #[test]
    fn sort_keys_round_trip() {
        for key in [key(1, 1_700_000_000_000, u64::MAX), SortKey::new(Sort::Name, 0, 5, "a.b.c", Fingerprint(1))] {
            assert_eq!(SortKey::parse(&key.text()), Some(key));
        }
        for text in ["", "x", "1.2", "1.2.zz.", "999.1.1."] {
            assert_eq!(SortKey::parse(text), None, "{text}");
        }
    }

    #[test]
    fn pages_follow_each_other_without_gap_or_overlap() {
        let all =
            || -> Vec<(SortKey, u64)> { (0..25).map(|n| (key((n % 3) as u8, 100 - (n / 3) as i64, n), n)).collect() };

        let mut visited = Vec::new();
        let mut after = None;
        loop {
            let mut items = all();
            let more = page_of(&mut items, after.as_ref(), 10);
            visited.extend(items.iter().map(|(_, n)| *n));
            after = items.last().map(|(key, _)| key.clone());
            if !more {
                break;
            }
        }

        let mut sorted = all();
        sorted.sort();
        assert_eq!(visited, sorted.iter().map(|(_, n)| *n).collect::<Vec<_>>());
    }
}
