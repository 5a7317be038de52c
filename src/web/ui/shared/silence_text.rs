//! Short descriptions of a silence and of its matchers.

use crate::{
    alert::matcher::{MatchOp, Matcher},
    state::silence::{self, Silence, limits_label_names},
    web::ui::html::{Html, Shown, cut, html, matcher_of},
};

/// Returns the note that the author of an acknowledgement wrote, or `None` if there is none or only the default.
pub fn note_of(silence: &Silence) -> Option<&str> {
    silence.acknowledgement().filter(|note| !matches!(*note, "" | "acknowledged"))
}

/// Describes `silence` in a few words: its comment and its author.
pub fn silence_summary(silence: &Silence) -> Html {
    if silence.acknowledgement().is_some() {
        let name = if silence.created_by.is_empty() { "somebody" } else { &silence.created_by };
        let note = note_of(silence).map(|note| html!(" (“{}”)", Shown(&cut(note, 60))));
        return html!("<bdi>{}</bdi>{}", Shown(&cut(name, 40)), note);
    }

    let comment = silence.free_text();
    let what = if comment.is_empty() { html!("no comment") } else { html!("“{}”", Shown(&cut(comment, 60))) };
    if silence.created_by.is_empty() { what } else { html!("{} ({})", what, Shown(&cut(&silence.created_by, 40))) }
}

/// Renders a matcher like a label, with a long value cut short. Of a long list of alternatives, two are shown.
pub fn short_matcher(name: &str, op: MatchOp, value: &str) -> Html {
    let alternatives = value.matches('|').count() + 1;
    if op.is_regex() && alternatives > 2 && value.len() > 60 {
        let first: Vec<&str> = value.split('|').take(2).collect();
        return matcher_of(name, op, &format!("{} or {} more", cut(&first.join("|"), 100), alternatives - 2));
    }
    matcher_of(name, op, &cut(value, 120))
}

/// The matchers of a silence, each formatted by `render`.
pub fn matchers(silence: &Silence, render: fn(&str, MatchOp, &str) -> Html) -> Vec<Html> {
    let sets = silence.matcher_sets.iter().flat_map(|set| set.iter());
    let names = sets.clone().map(Matcher::name);
    sets.map(|m| {
        if limits_label_names(m.name(), m.op(), m.value()) {
            no_further_labels(m.value(), names.clone())
        } else {
            render(m.name(), m.op(), m.value())
        }
    })
    .collect()
}

/// Renders the special matcher that restricts which label names an alert may have. See [`silence::no_further_labels`].
pub fn no_further_labels<'a>(value: &str, shown: impl Iterator<Item = &'a str>) -> Html {
    html!("<span class=\"l\"><i>{}</i></span>", Shown(&silence::no_further_labels(value, shown)))
}
