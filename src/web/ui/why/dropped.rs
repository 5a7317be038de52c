//! Names the limit that may have dropped an alert that has left no other trace.

use crate::{
    base::clock::Time,
    state::alert_store::{Alerts, DropCause},
    web::ui::{html::shown_text, times::LocalTime},
};

/// Returns a sentence for each alert name of which the store has dropped alerts because of a limit. The predicate
/// `wanted` gets the name and the time of its last drop, and decides whether to report it.
pub fn texts(alerts: &Alerts, time: &LocalTime, wanted: impl Fn(&str, Time) -> bool) -> Vec<String> {
    let dropped = alerts.dropped().0.into_iter().filter(|(name, (at, _))| wanted(name, *at));
    let text = |(name, (at, cause)): (Box<str>, _)| {
        let flag = match cause {
            DropCause::NameLimit => "--alerts.per-alertname-limit",
            DropCause::MemoryLimit => "--alerts.max-memory",
        };
        format!(
            "This node has dropped alerts named {}, last at {}, because the limit {flag} was reached. \
             Nobody is notified of those.",
            shown_text(&name),
            time.clock(at).text()
        )
    };

    dropped.map(text).collect()
}
