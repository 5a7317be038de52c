//! The buttons that change only the times of a silence: Extend and Skip.

use chrono::{Datelike as _, TimeDelta};
use http::StatusCode;

use super::{
    done::{self, Change},
    saving, sight,
};
use crate::{
    state::silence::{Draft, Silence, Silences, State, Window},
    web::{
        api::Answer,
        ui::{address::escaped, context::Context, html::html, response::see_other},
    },
};

/// The time that the button "Extend 2 h" adds.
const EXTENSION: TimeDelta = TimeDelta::hours(2);

pub async fn extend(cx: &Context<'_>, silences: &Silences, id: &str) -> Answer {
    if sight::reaches_unseen(cx, &[id]) {
        let editor = cx.request.to(&format!("silences/{}/edit", escaped(id)));
        return see_other(&editor.with("extend", "2h").with("back", &cx.request.back_field()).build());
    }

    let later = |old: &Silence| {
        Some(Window {
            starts_at: old.starts_at,
            ends_at: old.ends_at.checked_add_signed(EXTENSION).filter(|end| end.year() <= 9999)?,
        })
    };
    set_times(cx, silences, id, Change::Extended, later).await
}

/// Handles the Skip button: moves the pending, repeating silence `id` to the following occurrence in its schedule.
pub async fn skip(cx: &Context<'_>, silences: &Silences, id: &str) -> Answer {
    let following = |old: &Silence| {
        if old.state(cx.request.time.now) != State::Pending {
            return None;
        }

        let (schedule, _) = old.schedule()?;
        schedule.window_after(old.ends_at)
    };
    set_times(cx, silences, id, Change::Skipped, following).await
}

/// Changes the start and end of the silence `id`, and redirects to the confirmation. `times` computes the new times, or
/// returns `None` if the change does not apply to the silence.
pub async fn set_times(
    cx: &Context<'_>,
    silences: &Silences,
    id: &str,
    change: Change,
    times: impl FnOnce(&Silence) -> Option<Window>,
) -> Answer {
    let current = silences.get(id).filter(|(_, state)| *state != State::Expired);
    let Some((times, old)) = current.and_then(|(old, _)| Some((times(&old)?, old))) else {
        let text =
            html!("<b>Nothing was changed:</b> the silence has begun, ended or changed since the page was loaded.");
        return saving::refused(cx, (StatusCode::CONFLICT, text));
    };

    let draft = Draft { starts_at: Some(times.starts_at), ends_at: Some(times.ends_at), ..saving::draft_of(&old) };
    match silences.set(draft, &cx.request.user).await {
        Ok(id) if id == old.id => see_other(&done::undoable_confirmation_url(cx.request, change, &[old]).build()),
        Ok(id) => see_other(&done::confirmation_url(cx.request, change, &[id]).build()),
        Err(error) => saving::refused(cx, saving::refusal(&error)),
    }
}
