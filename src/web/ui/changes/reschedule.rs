//! The buttons that change only the times of a silence: Extend and Skip.

use chrono::{Datelike as _, TimeDelta};
use http::StatusCode;

use super::{
    done::{self, Change},
    saving, sight, successor,
};
use crate::{
    state::silence::{Draft, Silence, Silences, State, Window},
    web::{
        api::Answer,
        ui::{address::escaped, context::Context, html::html, response::see_other, shared::former},
    },
};

/// The time that the button "Extend 2 h" adds.
const EXTENSION: TimeDelta = TimeDelta::hours(2);

pub async fn extend(cx: &Context<'_>, silences: &Silences, id: &str) -> Answer {
    if let Some(refusal) = successor::refusal(cx, silences, &[id]) {
        return refusal;
    }
    if sight::reaches_unseen(cx, &[id]) {
        let editor = cx.request.to(&format!("silences/{}/edit", escaped(id)));
        return see_other(&editor.with("extend", "2h").with("back", &cx.request.back_field()).build());
    }

    let later = |_: &Silence, old: Window| {
        let ends_at = old.ends_at.checked_add_signed(EXTENSION).filter(|end| end.year() <= 9999)?;
        Some(Window { ends_at, ..old })
    };
    set_times(cx, silences, id, Change::Extended, later).await
}

/// Handles the Skip button: moves the pending, repeating silence `id` to the following occurrence in its schedule.
pub async fn skip(cx: &Context<'_>, silences: &Silences, id: &str) -> Answer {
    let following = |silence: &Silence, old: Window| {
        if silence.state(cx.request.time.now) != State::Pending {
            return None;
        }

        let (schedule, _) = silence.schedule()?;
        schedule.window_after(old.ends_at)
    };
    set_times(cx, silences, id, Change::Skipped, following).await
}

/// Changes the start and end of the silence `id`, and redirects to the confirmation. `times` computes the new times
/// from the old ones, or returns `None` if the change does not apply to the silence.
pub async fn set_times(
    cx: &Context<'_>,
    silences: &Silences,
    id: &str,
    change: Change,
    times: impl Fn(&Silence, Window) -> Option<Window>,
) -> Answer {
    let request = cx.request;
    let Some((old, State::Active | State::Pending)) = silences.get(id) else {
        return successor::refusal(cx, silences, &[id]).unwrap_or_else(|| changed_meanwhile(cx));
    };
    let current = former::window(&old);
    let shown = former::shown(request, id).unwrap_or(current);
    let confirmation =
        || see_other(&done::undoable_confirmation_url(request, change, &[(old.id.clone(), shown)]).build());

    if !is_same(shown, current) {
        let is_done = times(&old, shown).is_some_and(|wanted| is_same(wanted, current));
        return if is_done { confirmation() } else { changed_meanwhile(cx) };
    }

    let Some(times) = times(&old, current) else { return changed_meanwhile(cx) };
    let draft = Draft { starts_at: Some(times.starts_at), ends_at: Some(times.ends_at), ..saving::draft_of(&old) };
    match silences.set_once(draft, &request.user, &format!("{} {id}", request.form_key())).await {
        Ok(id) if id == old.id => confirmation(),
        Ok(id) => see_other(&done::confirmation_url(request, change, &[id]).build()),
        Err(error) => saving::refused(cx, saving::refusal(&error)),
    }
}

/// Compares to the second, as buttons carry the times.
fn is_same(a: Window, b: Window) -> bool {
    a.starts_at.timestamp() == b.starts_at.timestamp() && a.ends_at.timestamp() == b.ends_at.timestamp()
}

fn changed_meanwhile(cx: &Context<'_>) -> Answer {
    let text = html!("<b>Nothing was changed:</b> the silence has begun, ended or changed since the page was loaded.");
    saving::refused(cx, (StatusCode::CONFLICT, text))
}
