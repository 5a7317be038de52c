//! Short descriptions of a silence and of its matchers.

use super::filter::quoted;
use crate::{
    alert::matcher::Matcher,
    state::silence::{Silence, limits_label_names},
    web::ui::html::{Html, Shown, cut, html, matcher},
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

/// The matchers of a silence, formatted like labels.
pub fn matchers(silence: &Silence) -> Vec<Html> {
    let sets = silence.matcher_sets.iter().flat_map(|set| set.iter());
    let names = sets.clone().map(Matcher::name);
    sets.map(|m| {
        if limits_label_names(m.name(), m.op(), m.value()) {
            no_further_labels(m.value(), names.clone())
        } else {
            matcher(m)
        }
    })
    .collect()
}

/// Renders the special matcher that restricts which label names an alert may have, as the words "no further labels".
/// `value` is the matcher's regex of allowed names. An allowed name is spelled out as an exception unless it is in
/// `shown`, the label names of the silence's other matchers.
pub fn no_further_labels<'a>(value: &str, shown: impl Iterator<Item = &'a str>) -> Html {
    let rest = shown.fold(format!("{value}|"), |rest, name| rest.replace(&format!("|{}|", quoted(name)), "|"));
    let rest = rest.trim_matches('|').replace('|', ", ");
    let except = if rest.is_empty() { "" } else { " except " };
    html!("<span class=\"l\"><i>no further labels{}{}</i></span>", except, Shown(&rest))
}
