//! Warns before a silence stops the notifications of a heartbeat, an alert that always fires to prove that alerting
//! works.

use std::collections::BTreeSet;

use crate::{
    pipeline::on_call::Expectations,
    web::ui::{
        context::Context,
        html::{Html, bdi, cut, html, listing},
        snapshot::ShownAlert,
    },
};

/// Returns a warning if `alerts`, which are about to be silenced, include heartbeats (alerts that should always fire).
/// The warning names the heartbeats, and uses `change`, such as "This silence", as its grammatical subject.
pub fn warning(cx: &Context<'_>, alerts: &[&ShownAlert], change: &str) -> Option<Html> {
    let expected = Expectations::of(&cx.config.route);
    let is_heartbeat = |alert: &&&ShownAlert| {
        let groups = alert.group_indices().filter_map(|index| cx.snapshot.groups.get(index));
        let first = groups.min_by_key(|group| group.info.route_index);
        expected.is_heartbeat(alert.name(), first.map(|group| &*group.info.receiver.name))
    };

    let names: BTreeSet<&str> = alerts.iter().filter(is_heartbeat).map(|alert| alert.name()).collect();
    let (are, they_are, their) = match names.len() {
        0 => return None,
        1 => ("is a heartbeat", "it is", "its"),
        _ => ("are heartbeats", "they are", "their"),
    };

    let names = listing(names.into_iter().map(|name| bdi(&cut(name, 40))));
    let what = html!("<b>{} {}:</b> {} meant to fire always.", names, are, they_are);
    Some(html!(
        "{} {} stops {} notifications, and a dead man’s switch that waits for them will raise the alarm.",
        what,
        change,
        their
    ))
}
