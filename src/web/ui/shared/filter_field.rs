//! The filter's input: its terms as chips that can be edited or removed, and a text field for a further term.

use super::filter::Filter;
use crate::web::ui::{address::UrlBuilder, context::Context, html::shown_text};

/// The maximum number of chips, the small boxes that each show one term of the filter. Further terms share the last
/// chip. The limit keeps the page small, since each chip's links contain all other terms.
const CHIPS_MAX: usize = 32;

/// The chips and the text field of a filter, for `chips.html`.
pub struct FilterField {
    pub chips: Vec<Chip>,
    /// The term that is being edited.
    pub draft: String,
}

pub struct Chip {
    pub shown: String,
    /// The URL of the page without the term.
    pub remove: String,
    /// The URL of the page with the term moved into the text field.
    pub edit: String,
}

impl FilterField {
    /// Builds the chips of `filter`. `page` is the page's URL with all parameters except the filter's terms.
    pub fn new(cx: &Context<'_>, filter: &Filter, page: &UrlBuilder) -> Self {
        let terms: Vec<&str> = filter.items.iter().map(|(term, _)| term.as_str()).collect();
        let chips = (0..terms.len().min(CHIPS_MAX)).map(|index| {
            let end = if index + 1 == CHIPS_MAX { terms.len() } else { index + 1 };
            let text = terms[index..end].join(" ");
            let without = with_terms(page, terms[..index].iter().chain(&terms[end..]).copied());
            Chip {
                shown: shown_text(&text),
                remove: without.clone().build(),
                edit: without.with("edit", &text).build(),
            }
        });

        let draft = cx.request.query.text("edit").unwrap_or_default().to_owned();
        FilterField { chips: chips.collect(), draft }
    }
}

pub fn with_terms<'t>(page: &UrlBuilder, terms: impl Iterator<Item = &'t str>) -> UrlBuilder {
    terms.fold(page.clone(), |to, term| to.with("filter", term))
}
