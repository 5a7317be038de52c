//! Shows a list that grows with the configuration one part at a time.

use std::ops::Range;

use askama::Template;

use crate::web::ui::{
    address::escaped,
    html::{self, Html},
    request::PageRequest,
};

/// Items of one part.
pub const ITEMS_MAX: usize = 200;

/// One list of a page.
pub struct Paging<'a> {
    pub request: &'a PageRequest,
    /// The page.
    pub path: &'a str,
    /// The id of the list's element, and the parameter that has the number of the part.
    pub id: &'a str,
    /// What the list has, in the plural.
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
    /// Keeps the part that was asked for, and returns the links to its neighbours: nothing if the list is whole.
    pub fn cut<T>(&self, list: &mut Vec<T>) -> Html {
        self.cut_around(list, 0)
    }

    /// If no part was asked for, keeps the one with the item at `index`.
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
        let mut address = self.request.to(self.path);
        for (name, value) in self.request.query.iter().filter(|(name, _)| *name != self.id) {
            address = address.with(&escaped(name), value);
        }
        format!("{}#{}", address.with(self.id, &part.to_string()).done(), self.id)
    }
}

/// The text by which a list is narrowed.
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

    /// Nothing if all of the `total` items are shown anyway.
    pub fn form(&self, paging: &Paging<'_>, label: &str, total: usize) -> Html {
        if total <= ITEMS_MAX && self.text.is_empty() {
            return Html::default();
        }
        Html::render(&Form { action: paging.request.to(paging.path).done(), label, text: self.text })
    }
}
