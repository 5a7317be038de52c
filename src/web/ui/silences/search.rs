//! Finds silences by the terms of a filter.

use std::sync::Arc;

use crate::{
    alert::matcher::{MatchOp, Matcher},
    state::silence::{Silence, State},
    web::ui::{
        html::{Html, Shown, html},
        shared::filter::{Filter, Item, contains},
    },
};

/// Keeps the silences that each term fits. Every term also counts as text, because a comment may quote anything.
pub fn retain(all: &mut Vec<(Arc<Silence>, State)>, filter: &Filter) {
    for (term, item) in &filter.items {
        let text = term.to_lowercase();
        all.retain(|(silence, _)| fits(silence, item) || has_text(silence, &text));
    }
}

/// Names the terms that look like matchers and are none.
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

/// Whether a silence's matcher is the wanted one, or selects a value that is wanted.
fn agrees(own: &Matcher, wanted: &Matcher) -> bool {
    if own.name() != wanted.name() {
        return false;
    }

    let covers_value =
        wanted.op() == MatchOp::Equal && own.op().is_equal() && own.once(|own| own.matches_value(wanted.value()));
    let names_value = own.literals().is_some_and(|values| values.iter().any(|value| wanted.matches_value(value)));
    own == wanted || covers_value || names_value
}

/// Searches comment, author, id and matchers.
fn has_text(silence: &Silence, text: &str) -> bool {
    let mut matchers = silence.matcher_sets.iter().flatten();
    contains(&silence.comment, text)
        || contains(&silence.created_by, text)
        || contains(silence.id.as_str(), text)
        || matchers.any(|matcher| contains(&matcher.to_string(), text))
}
