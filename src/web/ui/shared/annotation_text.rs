//! How annotations are shown: as a summary, as buttons, or as text with links.

use crate::{
    alert::{Labels, naming::is_internal},
    web::ui::html::{Html, Linked, Shown, cut, html, sole_url},
};

/// The maximum number of characters of the summary in a collapsed row.
pub const SUMMARY_MAX: usize = 400;
/// The buttons for links, each as a word and the button's text. An annotation becomes a button if its value is a URL
/// and its name contains the word.
const LINK_BUTTONS: [(&str, &str); 3] = [("runbook", "Runbook"), ("playbook", "Playbook"), ("dashboard", "Dashboard")];

/// Splits `annotations` into those that become buttons, as text and URL, and the rest. The rest includes the summary
/// only if that has links or is too long for a row.
pub fn split_annotations(annotations: &Labels) -> (Vec<(&'static str, String)>, Labels) {
    let summary = cut(&summary(annotations), SUMMARY_MAX);
    let mut links = Vec::new();
    let mut others = Vec::new();
    for (name, value) in annotations.iter() {
        let button = LINK_BUTTONS.into_iter().find(|(word, _)| name.to_ascii_lowercase().contains(word));
        let button = button.filter(|(_, text)| links.iter().all(|(used, _)| used != text));

        match button.zip(sole_url(value)) {
            Some(((_, text), url)) => links.push((text, url.to_owned())),
            _ if value.trim() == summary && !value.contains("://") => {}
            _ => others.push((name, value)),
        }
    }

    (links, Labels::from_pairs(others))
}

/// The annotation that best summarizes an alert.
pub fn summary(annotations: &Labels) -> String {
    let named = ["summary", "message", "description", "title"].into_iter().find_map(|name| annotations.get(name));
    let text = named
        .or_else(|| annotations.iter().find(|(name, _)| !is_internal(name)).map(|(_, value)| value))
        .unwrap_or_default();
    text.trim().to_owned()
}

/// Renders the name and value of each annotation, with URLs as links.
pub fn annotations(annotations: &Labels) -> Vec<(Html, Html)> {
    let value = |text: &str| {
        let links = Html::of(Linked(text));
        let scheme = text.split_once(':').is_some_and(|(scheme, _)| {
            matches!(scheme.trim().to_ascii_lowercase().as_str(), "javascript" | "data" | "vbscript" | "file")
        });
        if scheme {
            html!("<span class=\"m\">{}</span> <span class=\"dim s\">not a web link, shown as text</span>", links)
        } else {
            links
        }
    };

    annotations.iter().map(|(name, text)| (Html::of(Shown(name)), value(text))).collect()
}
