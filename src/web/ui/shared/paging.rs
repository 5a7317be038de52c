//! Pagination and search for lists that grow with the configuration. A *part* is one page of such a list.

use std::ops::Range;

use askama::Template;

use crate::web::ui::{
    address::escaped,
    html::{self, Html},
    request::PageRequest,
};

/// The maximum number of items in one part of a list.
pub const ITEMS_MAX: usize = 200;

/// Paginates one list of a page.
pub struct Paging<'a> {
    pub request: &'a PageRequest,
    /// The path of the page that shows the list.
    pub path: &'a str,
    /// The id of the list's HTML element. It is also the name of the query parameter with the number of the part.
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
    /// Reduces `list` to the requested part, and returns the links to the previous and next parts. The result is empty
    /// if the list has only one part.
    pub fn cut<T>(&self, list: &mut Vec<T>) -> Html {
        self.cut_around(list, 0)
    }

    /// Like [`Self::cut`], but keeps the part with the item at `index` if no part was requested.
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

    /// Renders the search form. It is left out if nothing is searched and all `total` items fit into one part.
    pub fn form(&self, paging: &Paging<'_>, label: &str, total: usize) -> Html {
        if total <= ITEMS_MAX && self.text.is_empty() {
            return Html::default();
        }
        Html::render(&Form { action: paging.request.to(paging.path).build(), label, text: self.text })
    }
}
