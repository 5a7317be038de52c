//! Pagination and search for lists that grow with the configuration. A *part* is one page of such a list.

use std::ops::Range;

use askama::Template;

use crate::web::ui::{
    address::escaped,
    html::{self, Html},
    request::PageRequest,
};

/// The maximum number of items on one page of a paginated list.
pub const ITEMS_MAX: usize = 200;

/// Splits a long list, such as the routes or the receivers, into numbered pages, and builds the links between them.
pub struct Paging<'a> {
    pub request: &'a PageRequest,
    /// The path of the page that shows the list.
    pub path: &'a str,
    /// The id of the list's HTML element. It is also the name of the query parameter that holds the list's page number.
    pub id: &'a str,
    /// The plural noun for the list's items, such as `routes`.
    pub items: &'a str,
}

#[derive(Template)]
#[template(path = "paging.html")]
struct Links<'a> {
    items: &'a str,
    shown: Range<usize>,
    total: usize,
    previous: Option<String>,
    next: Option<String>,
}

impl Paging<'_> {
    /// Reduces `list` to the items of the requested page, and returns the links to the previous and next pages. The
    /// result is empty if all items fit on one page.
    pub fn cut<T>(&self, list: &mut Vec<T>) -> Html {
        self.cut_around(list, 0)
    }

    /// Reduces `list` to one page and returns the paging links, like [`Self::cut`]. If the request names no page, the
    /// one with the item at `index` is chosen.
    pub fn cut_around<T>(&self, list: &mut Vec<T>, index: usize) -> Html {
        let total = list.len();
        if total <= ITEMS_MAX {
            return Html::default();
        }

        let last = total.div_ceil(ITEMS_MAX);
        let asked = self.request.query.text(self.id).and_then(|text| text.parse::<usize>().ok());
        let part = asked.unwrap_or(index / ITEMS_MAX + 1).clamp(1, last);

        let shown = (part - 1) * ITEMS_MAX..total.min(part * ITEMS_MAX);
        list.truncate(shown.end);
        list.drain(..shown.start);

        let previous = (part > 1).then(|| self.href(part - 1));
        let next = (part < last).then(|| self.href(part + 1));
        Html::render(&Links { items: self.items, shown, total, previous, next })
    }

    fn href(&self, part: usize) -> String {
        let mut url = self.request.to(self.path);
        for (name, value) in self.request.query.iter().filter(|(name, _)| *name != self.id) {
            url = url.with(&escaped(name), value);
        }
        format!("{}#{}", url.with(self.id, &part.to_string()).build(), self.id)
    }
}

/// The search text in the parameter `find`, which narrows a list.
pub struct Find<'a> {
    pub text: &'a str,
    lowercase: String,
}

#[derive(Template)]
#[template(path = "find.html")]
struct Form<'a> {
    action: String,
    label: &'a str,
    text: &'a str,
}

impl<'a> Find<'a> {
    pub fn of(request: &'a PageRequest) -> Self {
        let text = request.query.text("find").unwrap_or_default().trim();
        Find { text, lowercase: text.to_lowercase() }
    }

    pub fn matches(&self, name: &str) -> bool {
        self.text.is_empty() || name.to_lowercase().contains(&self.lowercase)
    }

    /// Renders the search form above a list. Empty if there is no search text and all `total` items fit on one page.
    pub fn form(&self, paging: &Paging<'_>, label: &str, total: usize) -> Html {
        if total <= ITEMS_MAX && self.text.is_empty() {
            return Html::default();
        }
        Html::render(&Form { action: paging.request.to(paging.path).build(), label, text: self.text })
    }
}
