//! One click acts only on rows that are in sight. Any other click leads to a page that asks.

use crate::web::ui::{context::Context, request::PageRequest, snapshot::ShownAlert};

/// Only the browser knows what is on the screen. A button sends `ask` unless the script has found all its rows there.
pub fn wants_question(request: &PageRequest) -> bool {
    request.form.has("ask")
}

/// Whether a change of these silences may reach an alert that the reader does not see. A button of the list names its
/// alerts in `rows`, since more may have come under the silence after the page was made.
pub fn reaches_unseen(cx: &Context<'_>, silence_ids: &[&str]) -> bool {
    if wants_question(cx.request) {
        return true;
    }
    let Some(rows) = cx.request.query.text("rows") else { return false };

    let is_covered = |alert: &&ShownAlert| alert.silenced_by.iter().any(|id| silence_ids.contains(&id.as_str()));
    cx.snapshot.alerts.iter().filter(is_covered).any(|alert| !rows.contains(&alert.entry.fingerprint().to_string()))
}
