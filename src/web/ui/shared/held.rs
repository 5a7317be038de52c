//! Lists the held alerts: those that have expired on this node but may still fire, because the node may have missed a
//! post. No page calls them resolved.

use super::{filter::Filter, naming::alert_summary};
use crate::{
    alert::Entry,
    web::ui::{
        context::Context,
        html::{Html, Icon, Shown, count, html, listing},
        severities::Severity,
    },
};

/// Returns the alerts that have expired on this node but may still fire, because the node may have missed a post. Only
/// those that the matchers of `filter` accept are returned, the most severe first.
pub fn matching<'s>(cx: &Context<'s>, filter: &Filter) -> Vec<&'s Entry> {
    let mut held = cx.held();
    held.retain(|entry| filter.matchers().all(|matcher| matcher.matches(entry.labels())));
    held.sort_by_cached_key(|entry| Severity::of(entry.labels()).rank());
    held
}

pub fn text(cx: &Context<'_>, held: &[&Entry]) -> Html {
    let link = |entry: &&Entry| {
        let href = cx.request.to(&format!("why/{}", entry.fingerprint())).build();
        html!("<a href=\"{}\">{}</a>", href, Shown(&alert_summary(entry.labels())))
    };

    html!(
        "<b>{} may still fire:</b> {}. This node has had no recent post, but it may have missed one.",
        count(held.len(), "alert", "alerts"),
        listing(held.iter().map(link))
    )
}

/// Renders a warning that lists `held`, the alerts that have expired on this node but may still fire. Empty if there
/// are none.
pub fn headline(cx: &Context<'_>, held: &[&Entry]) -> Html {
    if held.is_empty() {
        return Html::default();
    }
    html!("<div class=\"note w\">{}<div>{}</div></div>", Icon("wait", ""), text(cx, held))
}
