//! Finds silences by the terms of a filter.

use std::sync::Arc;

use crate::{
    alert::matcher::{MatchOp, Matcher},
    state::silence::{EVERY_PREFIX, Silence, State},
    web::ui::{
        html::{Html, Shown, html},
        shared::filter::{Filter, Item, contains},
    },
};

/// Keeps the silences in `all` that match every term of `filter`. Each term is also searched as plain text, because a
/// comment may quote anything.
pub fn retain(all: &mut Vec<(Arc<Silence>, State)>, filter: &Filter) {
    for (term, item) in &filter.items {
        let text = term.to_lowercase();
        all.retain(|(silence, _)| fits(silence, item) || has_text(silence, &text));
    }
}

/// Returns a hint for each term that looks like a matcher but cannot be parsed.
pub fn hints(filter: &Filter) -> Vec<Html> {
    let doubtful = filter.bad().filter(|(term, _)| term.contains(['=', '~']));
    doubtful
        .map(|(term, _)| html!("<code>{}</code> cannot be read as a matcher, and is looked for as text.", Shown(term)))
        .collect()
}

fn fits(silence: &Silence, item: &Item) -> bool {
    match item {
        Item::Matcher(wanted) => silence.matcher_sets.iter().flatten().any(|own| agrees(own, wanted)),
        Item::Words(words) => words.iter().all(|word| has_text(silence, word)),
        Item::Bad(_) => false,
    }
}

/// Whether the silence's matcher `own` fits the search term `wanted`: the two are equal, or one accepts a value that
/// the other names.
fn agrees(own: &Matcher, wanted: &Matcher) -> bool {
    if own.name() != wanted.name() {
        return false;
    }

    let covers_value =
        wanted.op() == MatchOp::Equal && own.op().is_equal() && own.once(|own| own.matches_value(wanted.value()));
    let names_value = own.literals().is_some_and(|values| values.iter().any(|value| wanted.matches_value(value)));
    own == wanted || covers_value || names_value
}

/// Whether `text` occurs in the comment, author, id, annotations or matchers of `silence`.
fn has_text(silence: &Silence, text: &str) -> bool {
    let mut matchers = silence.matcher_sets.iter().flatten();
    // No page shows this prefix.
    let comment = silence.comment.strip_prefix(EVERY_PREFIX).unwrap_or(&silence.comment);
    contains(comment, text)
        || contains(&silence.created_by, text)
        || contains(silence.id.as_str(), text)
        || silence.annotations.iter().any(|(name, value)| contains(name, text) || contains(value, text))
        || matchers.any(|matcher| contains(&matcher.to_string(), text))
}
