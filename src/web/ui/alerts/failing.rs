//! The headline that names the receivers to which deliveries fail. No filter hides it.

use askama::Template;

use crate::web::ui::{
    address::escaped,
    html::{self, Html, count},
    request::PageRequest,
    snapshot::failing::FailingReceiver,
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
