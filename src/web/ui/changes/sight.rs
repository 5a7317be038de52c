//! Ensures that a single click changes only alerts whose rows the user can see. Any other click leads to a confirmation
//! page.

use crate::web::ui::{context::Context, request::PageRequest, snapshot::ShownAlert};

/// Whether the form has the field `ask`, which requests the confirmation page. Only the browser knows what is on the
/// screen, so a button sends `ask` unless the script has found all its rows visible.
pub fn wants_confirmation(request: &PageRequest) -> bool {
    request.form.has("ask")
}

/// Whether changing the silences `silence_ids` may affect an alert that the user does not see on the page. The query
/// parameter `rows` lists the alerts that the clicked button was rendered for; the silences may match more by now.
pub fn reaches_unseen(cx: &Context<'_>, silence_ids: &[&str]) -> bool {
    if wants_confirmation(cx.request) {
        return true;
    }
    let Some(rows) = cx.request.query.text("rows") else { return false };

    let is_covered = |alert: &&ShownAlert| alert.silenced_by.iter().any(|id| silence_ids.contains(&id.as_str()));
    cx.snapshot.alerts.iter().filter(is_covered).any(|alert| !rows.contains(&alert.entry.fingerprint().to_string()))
}
