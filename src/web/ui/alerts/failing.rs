//! The headlines that name the receivers to which deliveries fail, or wait after a restart. No filter hides them.

use askama::Template;

use crate::web::ui::{
    address::escaped,
    html::{self, Html, Icon, bdi, count, html, listing},
    request::PageRequest,
    snapshot::{failing::FailingReceiver, restored::Waiting},
};

/// The maximum number of receivers that the headline names.
const NAMED_MAX: usize = 4;

#[derive(Template)]
#[template(path = "failing.html")]
struct Headline<'a> {
    root: &'a str,
    title: String,
    /// The failing receivers that the headline lists, each with its URL on the Status page, the number of affected
    /// alerts as text, and its error.
    named: Vec<(&'a FailingReceiver, String, String, String)>,
    more: usize,
}

/// Renders the warning about the `failing` receivers at the top of the Alerts page. Empty if all receivers work.
pub fn headline(request: &PageRequest, failing: &[FailingReceiver]) -> Html {
    let Some(first) = failing.first() else { return Html::default() };
    let receivers = count(failing.len(), "receiver", "receivers");
    let title = format!("Not delivered to {receivers} since {}", request.time.short(first.since).text());

    let named = failing.iter().take(NAMED_MAX).map(|receiver| {
        let href = format!("{0}status?at={1}#r-{1}", request.root, escaped(&receiver.name));
        (receiver, href, count(receiver.alerts, "alert", "alerts"), html::cut(&receiver.error, 200))
    });
    let more = failing.len().saturating_sub(NAMED_MAX);
    Html::render(&Headline { root: request.root, title, named: named.collect(), more })
}

/// Renders the note about the alerts that are `waiting` after a restart. Empty if there are none.
pub fn waiting_headline(waiting: &Waiting) -> Html {
    if waiting.alerts.is_empty() {
        return Html::default();
    }

    html!(
        "<div class=\"note\">{}<div><b>{} waiting after a restart,</b> and not yet sent to {}. \
         This node waits for the sender to post again.</div></div>",
        Icon("wait", ""),
        count(waiting.alerts.len(), "alert is", "alerts are"),
        listing(waiting.receivers.iter().map(|name| bdi(name)))
    )
}
