//! What all pages that save silences share: storing one, error messages, and remembering the author.

use askama::Template;
use http::{HeaderValue, StatusCode, header};

use super::lines::Lines;
use crate::{
    state::silence::{self, Draft, Schedule, SetError, Silence, SilenceId, Silences, User},
    web::{
        api::Answer,
        ui::{
            address::escaped,
            context::Context,
            cookies::AUTHOR_COOKIE,
            html::{self, Html, Shown, html},
            layout::{Layout, Tab},
            request::PageRequest,
            response::render,
        },
    },
};

#[derive(Template)]
#[template(path = "refused.html")]
struct RefusedPage {
    layout: Layout,
    error: Html,
    back: String,
}

#[derive(Template)]
#[template(path = "stale_form.html")]
struct StaleForm;

/// A draft that would leave the silence as it is.
pub fn draft_of(silence: &Silence) -> Draft {
    Draft {
        id: Some(silence.id.to_string()),
        matchers: Lines::of_matchers(silence.matchers().unwrap_or_default()).matchers(),
        starts_at: Some(silence.starts_at),
        ends_at: Some(silence.ends_at),
        created_by: silence.created_by.to_string(),
        comment: silence.comment.to_string(),
        annotations: silence.annotations.clone(),
    }
}

/// Saves `draft` as a silence, and returns its id, or for a series [its ids](with_next). A request with the same `key`
/// creates no second silence, on whichever node it arrives.
pub async fn set(silences: &Silences, draft: Draft, user: &User, key: &str) -> Result<Vec<SilenceId>, SetError> {
    let is_series = matches!(Schedule::parse(&draft.comment), Ok(Some(_)));
    let id = silences.set_once(draft, user, key).await?;
    Ok(if is_series { with_next(silences, id) } else { vec![id] })
}

/// Returns `id`, and if that silence is the running window of a series, also the id of the next window. Undo has to
/// expire both.
pub fn with_next(silences: &Silences, id: SilenceId) -> Vec<SilenceId> {
    let next = silences.get(id.as_str()).and_then(|(saved, _)| next_window(silences, &saved));
    std::iter::once(id).chain(next).collect()
}

/// Returns the id of the pending silence that continues the series of which `window` is a part.
pub fn next_window(silences: &Silences, window: &Silence) -> Option<SilenceId> {
    let schedule = window.former_schedule()?;
    let pending = silences.query(&silence::Query { active: false, expired: false, ..silence::Query::default() });

    let (next, _) = pending.into_iter().find(|(other, _)| {
        other.matcher_sets == window.matcher_sets && other.schedule().is_some_and(|(other, _)| other == schedule)
    })?;
    Some(next.id.clone())
}

/// Sets the cookie from which later silences and acknowledgements take their author.
pub fn remember_author(request: &PageRequest, author: &str, answer: &mut Answer) {
    let cookie = format!("{AUTHOR_COOKIE}={}; Path=/; Max-Age=31536000; HttpOnly; SameSite=Lax", escaped(author));
    if request.user.name.is_none()
        && let Ok(value) = HeaderValue::from_bytes(cookie.as_bytes())
    {
        answer.headers_mut().append(header::SET_COOKIE, value);
    }
}

/// The error for a form that fails the CSRF check.
pub fn stale_form() -> Html {
    Html::render(&StaleForm)
}

/// The status and message for a failed save.
pub fn refusal(error: &SetError) -> (StatusCode, Html) {
    let text = error.to_string();
    match error {
        SetError::NotDurable(_) => (
            StatusCode::INTERNAL_SERVER_ERROR,
            html!(
                "<b>Not kept: {}.</b> It would not survive a restart of this node. Try again, or make it on \
                 another node.",
                Shown(&text)
            ),
        ),
        SetError::Forbidden(_) => (StatusCode::FORBIDDEN, html!("<b>Nothing was changed.</b> {}", Shown(&text))),
        SetError::NotFound => (StatusCode::NOT_FOUND, html!("<b>The silence is gone.</b>")),
        _ => (StatusCode::UNPROCESSABLE_ENTITY, html!("<b>Not saved.</b> {}", Shown(&text))),
    }
}

/// Renders the error page for a failed button click, where there is no form to show again.
pub fn refused(cx: &Context<'_>, (status, error): (StatusCode, Html)) -> Answer {
    render(status, &RefusedPage { layout: cx.layout(Tab::None, "Not done"), error, back: cx.request.back_or("alerts") })
}
