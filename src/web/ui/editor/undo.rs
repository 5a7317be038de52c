//! Undoes an expiry by creating copies of the silences, and undoes Extend or Skip by restoring the former times.
//!
//! A copy that cannot be saved is shown in the editor.

use super::not_restored;
use crate::{
    pipeline::dispatch::Dispatcher,
    state::silence::{Draft, SilenceId, Silences, User},
    web::{
        api::Answer,
        ui::{
            changes::{
                done::{self, Change},
                reschedule, saving, successor,
            },
            context::Context,
            response::see_other,
            shared::former::{self, SILENCES_MAX},
        },
    },
};

/// Handles the Undo form.
pub async fn restore(cx: &Context<'_>, silences: &Silences, dispatcher: &Dispatcher) -> Answer {
    let request = cx.request;
    if let Some((id, times)) = request.form.text("times").and_then(former::parse) {
        return reschedule::set_times(cx, silences, id, Change::Edited, |_, _| Some(times)).await;
    }

    let wanted: Vec<_> = request
        .form
        .all("was")
        .take(SILENCES_MAX)
        .filter_map(|text| former::expired(silences, request, text))
        .collect();
    if let Err(error) = wanted.iter().try_for_each(|(old, _)| request.user.may_change(old)) {
        return saving::refused(cx, saving::refusal(&error.into()));
    }

    // The key does not depend on the page, so Undo in a second tab makes no second copy either.
    let key = |id: &SilenceId| format!("restored {id}");
    let not_yet_restored = wanted.iter().map(|(old, _)| &old.id).filter(|id| silences.created_for(&key(id)).is_none());
    if let Some(refusal) = successor::refusal(cx, silences, &Vec::from_iter(not_yet_restored.map(SilenceId::as_str))) {
        return refusal;
    }

    // A copy keeps its author, and names this user only as the one who changed it.
    let mut created = Vec::new();
    let user = User { is_author: false, ..request.user.clone() };
    for (old, times) in &wanted {
        let copy = Draft {
            id: None,
            starts_at: (times.starts_at > request.time.now).then_some(times.starts_at),
            ends_at: Some(times.ends_at),
            ..saving::draft_of(old)
        };
        match saving::set(silences, copy, &user, &key(&old.id)).await {
            Ok(ids) => created.extend(ids),
            Err(error) => return not_restored(cx, dispatcher, old, &error),
        }
    }

    see_other(&done::confirmation_url(request, Change::Restored, &created).build())
}
