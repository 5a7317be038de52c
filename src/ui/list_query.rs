//! The query string of the list of alerts: parses it and builds links to variations of the list.

use std::cmp::Ordering;

use super::{
    filter::Filter,
    html::matcher_text,
    request::{Address, PageRequest},
    snapshot::AlertState,
};
use crate::alert::{
    Fingerprint,
    matcher::{MatchOp, ParseMode},
};

/// How the list is laid out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum View {
    /// As routed.
    Groups,
    /// One table.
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
    /// Label names of [`View::Custom`]; none: no grouping.
    pub group_by: Vec<String>,
    /// Groups to be opened.
    pub open: Vec<Fingerprint>,
    pub after: Option<SortKey>,
}

/// A position in a sorted list. The last key of a page is the cursor of the next.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SortKey {
    rank: u8,
    /// Newest first.
    age: i64,
    name: String,
    id: u64,
}

impl SortKey {
    /// `since` in milliseconds.
    pub fn new(sort: Sort, rank: u8, since: i64, name: &str, id: Fingerprint) -> Self {
        let (rank, age, name) = match sort {
            Sort::Severity => (rank, -since, String::new()),
            Sort::Since => (0, -since, String::new()),
            Sort::Name => (0, 0, name.to_owned()),
        };
        SortKey { rank, age, name, id: id.0 }
    }

    fn parse(text: &str) -> Option<Self> {
        let mut parts = text.splitn(4, '.');
        let mut next = || parts.next();
        let (rank, age, id) = (next()?.parse().ok()?, next()?.parse().ok()?, u64::from_str_radix(next()?, 16).ok()?);
        Some(SortKey { rank, age, id, name: next()?.to_owned() })
    }

    pub fn text(&self) -> String {
        format!("{}.{}.{:x}.{}", self.rank, self.age, self.id, self.name)
    }
}

/// The first `count` of `items` that come after `after`, in order, and whether there are more.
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

impl ListQuery {
    pub fn read(request: &PageRequest, mode: ParseMode) -> Self {
        let parameters = &request.query;
        let filter =
            Filter::parse(parameters.all("filter"), parameters.text("receiver"), parameters.all("state"), mode);
        let view = match parameters.text("view") {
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
        let names = parameters.last("group").unwrap_or("alertname").split(',').map(str::trim);
        ListQuery {
            filter,
            view,
            sort,
            group_by: names.filter(|name| !name.is_empty()).map(str::to_owned).collect(),
            open: parameters.all("open").filter_map(|id| u64::from_str_radix(id, 16).ok()).map(Fingerprint).collect(),
            after: parameters.text("after").and_then(SortKey::parse),
        }
    }

    /// The list with these filters and states in place of its own; the first page.
    fn address(&self, request: &PageRequest, path: &str, filters: &[&str], states: &[AlertState]) -> Address {
        let mut address = request.to(path);
        for filter in filters {
            address = address.with("filter", filter);
        }
        if let Some((receiver, _)) = &self.filter.receiver {
            address = address.with("receiver", receiver);
        }
        for state in states {
            address = address.with("state", state.id());
        }
        match self.view {
            View::Groups => {}
            View::Flat => address = address.with("view", "flat"),
            View::Custom => address = address.with("view", "custom").with("group", &self.group_by.join(",")),
        }
        match self.sort {
            Sort::Severity => address,
            Sort::Since => address.with("sort", "since"),
            Sort::Name => address.with("sort", "name"),
        }
    }

    fn filters(&self) -> Vec<&str> {
        self.filter.items.iter().map(|(text, _)| text.as_str()).collect()
    }

    /// The first page of this list.
    pub fn here(&self, request: &PageRequest) -> Address {
        self.address(request, "alerts", &self.filters(), &self.filter.states)
    }

    /// The URL of a fragment with the same query.
    pub fn fragment(&self, request: &PageRequest, path: &str) -> Address {
        self.address(request, path, &self.filters(), &self.filter.states)
    }

    /// The list with `text` as its last filter, without a duplicate.
    pub fn with_filter(&self, request: &PageRequest, text: &str) -> String {
        let mut filters = self.filters();
        filters.retain(|filter| *filter != text);
        filters.push(text);
        self.address(request, "alerts", &filters, &self.filter.states).done()
    }

    pub fn with_label(&self, request: &PageRequest, name: &str, value: &str) -> String {
        self.with_filter(request, &matcher_text(MatchOp::Equal, name, value))
    }

    /// The list without its filter number `index`.
    pub fn without_filter(&self, request: &PageRequest, index: usize) -> String {
        let mut filters = self.filters();
        if index < filters.len() {
            filters.remove(index);
        }
        self.address(request, "alerts", &filters, &self.filter.states).done()
    }

    /// The list in these states.
    pub fn in_states(&self, request: &PageRequest, states: &[AlertState]) -> String {
        self.address(request, "alerts", &self.filters(), states).done()
    }

    pub fn in_view(&self, request: &PageRequest, view: View) -> String {
        ListQuery {
            filter: Filter::default(),
            group_by: self.group_by.clone(),
            open: vec![],
            after: None,
            view,
            sort: self.sort,
        }
        .like(self, request)
    }

    pub fn sorted(&self, request: &PageRequest, sort: Sort) -> String {
        ListQuery {
            filter: Filter::default(),
            group_by: self.group_by.clone(),
            open: vec![],
            after: None,
            view: self.view,
            sort,
        }
        .like(self, request)
    }

    /// This layout with the filter of `other`.
    fn like(mut self, other: &ListQuery, request: &PageRequest) -> String {
        self.filter.receiver = other.filter.receiver.as_ref().map(|(text, pattern)| (text.clone(), pattern.clone()));
        self.address(request, "alerts", &other.filters(), &other.filter.states).done()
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
        let (mut visited, mut after) = (Vec::new(), None);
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
