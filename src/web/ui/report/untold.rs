//! The cards of Timeline and Report that say what receivers did not get, and the lines that open their alerts.

use askama::Template;

use crate::{
    base::clock::Time,
    history::merged::untold::{Untold, UntoldLine},
    web::ui::{
        address::UrlBuilder,
        context::Context,
        html::{self, Html, Shown, html, number},
        shared::search::Search,
    },
};

/// The length in characters up to which a word stays on one line. It fits the narrowest column of a phone.
const WHOLE_CHARS_MAX: usize = 26;

#[derive(Template)]
#[template(path = "untold.html")]
struct Cards {
    cards: Vec<Card>,
}

struct Card {
    heading: String,
    is_loss: bool,
    lines: Vec<Html>,
    rest: Option<String>,
}

/// A line that opens the list of its alerts.
#[derive(Template)]
#[template(path = "counted.html")]
pub struct Counted {
    pub text: Html,
    /// The URL of each alert's Why page, and its text.
    pub alerts: Vec<(String, Html)>,
    /// How many the list leaves out, and the URL of a search that has them.
    pub more: Option<(usize, String)>,
}

/// Renders a card for each section of `untold`, with at most `lines_max` lines.
pub fn cards(cx: &Context<'_>, search: &Search<'_>, untold: &Untold, lines_max: usize) -> Html {
    let cards = untold.untold_sections.iter().map(|section| Card {
        heading: section.heading(),
        is_loss: section.is_loss,
        lines: section.lines.iter().take(lines_max).map(|it| line(cx, search, it, section.is_loss)).collect(),
        rest: section.rest(lines_max),
    });
    Html::render(&Cards { cards: cards.collect() })
}

fn line(cx: &Context<'_>, search: &Search<'_>, line: &UntoldLine, is_loss: bool) -> Html {
    let alerts = line.firings.iter().map(|(alert, name, start)| {
        let text = html!("{} <span class=\"two\">from {}</span>", whole_words(name), cx.request.time.clock(*start));
        (why(cx, &alert.to_string(), *start), text)
    });

    let all = || {
        let to = |to: UrlBuilder, receiver: &String| to.with("receiver", &regex::escape(receiver));
        let dropped: &[&str] = if line.receiver.is_some() { &["by", "receiver"] } else { &["by"] };
        let search = line.receiver.iter().fold(search.elsewhere("why", dropped), to);
        if is_loss { search.with("outcome", "failed") } else { search }.build()
    };
    let more = (line.count > line.firings.len()).then(|| (line.count - line.firings.len(), all()));
    Html::render(&Counted { text: whole_words(&line.text), alerts: alerts.collect(), more })
}

/// Returns the URL of the Why page of `alert`, for its firing at the time `at`.
pub fn why(cx: &Context<'_>, alert: &str, at: Time) -> String {
    cx.request.to(&format!("why/{alert}")).with("at", &at.timestamp_micros().to_string()).build()
}

/// Renders `text` so that a browser breaks no date and no short label at a hyphen or a slash.
pub fn whole_words(text: &str) -> Html {
    let word = |word: &str| {
        if word.contains(['-', '/']) && word.chars().count() <= WHOLE_CHARS_MAX {
            html!("<span class=\"whole\">{}</span>", Shown(word))
        } else {
            Html::of(Shown(word))
        }
    };
    html::join(text.split(' ').map(word), " ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_and_short_labels_stay_whole_and_texts_stay_text() {
        let html = whole_words("at 2027-01-02 <b> pod=db-1").to_string();
        assert_eq!(html, r#"at <span class="whole">2027-01-02</span> &lt;b&gt; <span class="whole">pod=db-1</span>"#);
        assert!(!whole_words(&"long-".repeat(10)).to_string().contains("span"));
    }
}
