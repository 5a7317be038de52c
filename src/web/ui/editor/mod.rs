//! The silence editor: the page, and saving it. The fields are in `editor_form`, their effect in `preview`.
//!
//! The form works without the script. After an error it is shown again with everything that was typed.

mod duration;
mod editor_form;
mod preview;
mod repeat;
pub(super) mod undo;
mod untouched;

use std::sync::Arc;

use askama::Template;
use http::StatusCode;

use self::{
    editor_form::{Form, Length, Subject},
    preview::Preview,
    repeat::Repeat,
};
use super::{
    changes::{
        done::{self, Change},
        saving::{self, refusal, stale_form},
        selection,
    },
    context::Context,
    html::{self, Html, html, push_html},
    layout::{Layout, Tab},
    response::{render, see_other},
    snapshot::ShownAlert,
};
use crate::{
    alert::Fingerprint,
    pipeline::dispatch::Dispatcher,
    state::silence::{Draft, SetError, Silence, SilenceId, Silences, State},
    web::api::Answer,
};

#[derive(Template)]
#[template(path = "editor.html")]
struct EditorPage {
    layout: Layout,
    title: &'static str,
    form: Form,
    lengths: Vec<Length>,
    repeats: Vec<(&'static str, String, bool)>,
    starts_fixed: Option<Html>,
    login: Option<String>,
    action: String,
    back: String,
    preview_at: String,
    preview: Preview,
    errors: Vec<Html>,
    needs_confirmation: bool,
    button: &'static str,
    is_new: bool,
    /// The labels of each selected alert, if every one of them is to get a silence of its own.
    selected: Vec<Vec<Html>>,
}

#[derive(Template)]
#[template(path = "preview.html")]
struct PreviewFragment {
    preview: Preview,
}

fn subject(silences: &Silences, id: Option<&str>) -> Option<Subject> {
    let Some(id) = id else { return Some(Subject::New) };
    let id = percent_encoding::percent_decode_str(id).decode_utf8_lossy();
    let (silence, state) = silences.get(&id)?;
    silence.matchers()?;

    Some(if state == State::Expired { Subject::Again(silence) } else { Subject::Edit(silence, state) })
}

/// Renders the editor for a new silence, or for the silence `id`.
pub fn page(cx: &Context<'_>, silences: &Silences, dispatcher: &Dispatcher, id: Option<&str>) -> Answer {
    let request = cx.request;
    let Some(subject) = subject(silences, id) else {
        return cx.not_found("There is no silence of this id that can be edited.");
    };
    if !request.may_write() {
        let text = html!("You may read. To silence, sign in with a login that may.");
        return saving::refused(cx, (StatusCode::FORBIDDEN, text));
    }

    // Without JavaScript, Preview requests this page again with the form's fields in the URL.
    let form = match &subject {
        _ if request.query.has("n") || request.query.has("each") => Form::read(&request.query, request),
        Subject::New => {
            let mut form = Form::from_query(cx);
            selection::limit_to_rights(cx, &mut form.lines);
            form
        }
        Subject::Edit(silence, state) => Form::of(request, silence, *state),
        Subject::Again(silence) => Form::of(request, silence, State::Expired),
    };
    form_page(cx, dispatcher, &subject, form, Vec::new(), StatusCode::OK)
}

fn form_page(
    cx: &Context<'_>,
    dispatcher: &Dispatcher,
    subject: &Subject,
    mut form: Form,
    mut errors: Vec<Html>,
    status: StatusCode,
) -> Answer {
    let request = cx.request;
    let time = &request.time;
    let preview = form.preview(cx, dispatcher, subject);
    errors.extend(form.lines.errors());

    let (title, button) = subject.words();
    if !preview.end_field.is_empty() {
        form.ends.clone_from(&preview.end_field);
    }
    if let Some(old) = subject.silence()
        && request.user.name.is_some()
    {
        form.author = old.created_by.to_string();
    }
    let starts_fixed =
        subject.silence().filter(|old| old.starts_at <= time.now).map(|old| Html::of(time.clock(old.starts_at)));

    let page = EditorPage {
        layout: cx.layout(Tab::Silences, title),
        title,
        lengths: form.lengths(time),
        repeats: form.repeat.choices(subject.schedule()),
        starts_fixed,
        login: request.user.name.clone(),
        action: request.to(&subject.path()).build(),
        back: request.back_field(),
        preview_at: {
            let to = request.to("ui/preview").with("up", &request.root.matches("..").count().to_string());
            subject.source().map_or(to.clone(), |old| to.with("own", old.id.as_str())).build()
        },
        needs_confirmation: preview.is_wide,
        preview,
        errors,
        button: if form.each.len() > 1 { "Create silences" } else { button },
        selected: form.selected(cx.snapshot).into_iter().map(labels).collect(),
        is_new: !matches!(subject, Subject::Edit(..)),
        form,
    };
    render(status, &page)
}

/// Responds with only the preview, which the script requests as the form changes.
pub fn preview(cx: &Context<'_>, silences: &Silences, dispatcher: &Dispatcher) -> Answer {
    let request = cx.request;
    let mut form = Form::read(&request.query, request);
    let subject = subject(silences, request.query.text("own")).unwrap_or(Subject::New);
    let preview = form.preview(cx, dispatcher, &subject);
    render(StatusCode::OK, &PreviewFragment { preview })
}

/// Saves the posted form, or shows it again with its errors. `trusted` says whether the form passed the CSRF check.
pub async fn save(
    cx: &Context<'_>,
    silences: &Silences,
    dispatcher: &Dispatcher,
    id: Option<&str>,
    trusted: bool,
) -> Answer {
    let request = cx.request;

    let Some(subject) = subject(silences, id) else {
        return cx.not_found("There is no silence of this id that can be edited; it may have been removed meanwhile.");
    };
    let mut form = Form::read(&request.form, request);
    if !trusted {
        return form_page(cx, dispatcher, &subject, form, vec![stale_form()], StatusCode::FORBIDDEN);
    }

    let draft = match form.draft(cx, dispatcher, &subject) {
        Ok(draft) => draft,
        Err(errors) => {
            return form_page(cx, dispatcher, &subject, form, errors, StatusCode::UNPROCESSABLE_ENTITY);
        }
    };

    let selected = form.each.len();
    let author = draft.created_by.clone();
    let saved = if form.each.is_empty() {
        saving::set(silences, draft, &request.user).await
    } else {
        save_each(cx, silences, &draft, &mut form.each).await
    };

    match saved {
        Ok(ids) => {
            let change = if subject.silence().is_some() { Change::Edited } else { Change::Created };
            let mut answer = see_other(&done::confirmation_url(request, change, &ids).build());
            // Editing a colleague's silence must not make that colleague the author of the next one.
            if subject.source().is_none_or(|old| *old.created_by != author) {
                saving::remember_author(request, &author, &mut answer);
            }
            answer
        }
        Err(error) => {
            let (status, mut words) = refusal(&error);
            if form.each.len() < selected {
                push_html!(words, " Saved: {} of {}. The form has the rest.", selected - form.each.len(), selected);
            }
            form_page(cx, dispatcher, &subject, form, vec![words], status)
        }
    }
}

/// Saves a separate silence for each of `alerts`. Each is a copy of `draft` that matches only its alert. After an
/// error, `alerts` keeps only the alerts that got no silence.
async fn save_each(
    cx: &Context<'_>,
    silences: &Silences,
    draft: &Draft,
    alerts: &mut Vec<Fingerprint>,
) -> Result<Vec<SilenceId>, SetError> {
    let selected: Vec<&ShownAlert> = alerts.iter().filter_map(|id| cx.snapshot.find(*id)).collect();
    selection::check_rights(&cx.request.user, &selected)?;

    let mut created = Vec::new();
    while let Some(id) = alerts.last() {
        let lines = cx.snapshot.find(*id).and_then(|alert| selection::allowed_exact_lines(cx, &[alert]));
        let draft = Draft { id: None, matchers: lines.unwrap_or_default().matchers(), ..draft.clone() };
        created.extend(saving::set(silences, draft, &cx.request.user).await?);
        alerts.pop();
    }
    Ok(created)
}

/// Renders the editor for the expired silence `old`, with the `error` that kept Undo from recreating it.
pub fn not_restored(cx: &Context<'_>, dispatcher: &Dispatcher, old: &Arc<Silence>, error: &SetError) -> Answer {
    let request = cx.request;
    let (status, words) = refusal(error);
    let form = Form::of(request, old, State::Expired);
    form_page(cx, dispatcher, &Subject::Again(Arc::clone(old)), form, vec![words], status)
}

fn labels(alert: &ShownAlert) -> Vec<Html> {
    alert.labels().iter().map(|(name, value)| Html::of(html::label(name, &html::cut(value, 120)))).collect()
}
