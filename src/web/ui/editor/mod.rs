//! The silence editor: the page, and saving it. The fields are in `editor_form`, their effect in `preview`.
//!
//! The form works without the script. After an error it is shown again with everything that was typed. That also
//! happens if the silence has changed meanwhile (`conflict`).

mod conflict;
mod duration;
mod editor_form;
mod preview;
mod repeat;
mod subject;
pub(super) mod undo;
mod untouched;

use std::sync::Arc;

use askama::Template;
use http::StatusCode;

use self::{
    editor_form::{Form, Length},
    preview::Preview,
    repeat::Repeat,
    subject::Subject,
};
use super::{
    address::escaped,
    changes::{
        done::{self, Change},
        lines::Lines,
        saving::{self, refusal, stale_form},
        selection,
        twins::{self, Fixed},
    },
    context::Context,
    html::{self, Html, html, push_html},
    layout::{Layout, Tab},
    response::{kept_for_back, render, see_other},
    snapshot::ShownAlert,
};
use crate::{
    alert::Fingerprint,
    pipeline::dispatch::Dispatcher,
    state::silence::{Draft, SetError, Silence, SilenceId, Silences},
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
    /// For the running window of a series, the URL of the editor of that series.
    series: Option<String>,
    starts_fixed: Option<Html>,
    login: Option<String>,
    action: String,
    back: String,
    preview_at: String,
    preview: Preview,
    /// Identifies the matchers and the alerts of the preview. See [`unseen_effect`].
    previewed: String,
    errors: Vec<Html>,
    needs_confirmation: bool,
    button: &'static str,
    is_new: bool,
    /// The name that the browser remembers. Empty if there is none, or if the login gives the name.
    own_name: String,
    matchers: Html,
    /// The matchers of each of the form's scopes, which the script puts in the place of the form's.
    scope_matchers: Vec<Html>,
}

/// The part of the form that says what is silenced.
#[derive(Template)]
#[template(path = "editor_lines.html")]
struct Matchers<'f> {
    lines: &'f Lines,
    /// The selected alerts with their labels, if every one of them is to get a silence of its own.
    each: Vec<(Fingerprint, Vec<Html>)>,
    is_new: bool,
}

#[derive(Template)]
#[template(path = "preview.html")]
struct PreviewFragment {
    preview: Preview,
}

/// Renders the editor for a new silence, or for the silence `id`.
pub fn page(cx: &Context<'_>, silences: &Silences, dispatcher: &Dispatcher, id: Option<&str>) -> Answer {
    let request = cx.request;
    let Some(subject) = Subject::find(silences, id, request.time.now) else {
        return cx.not_found("There is no silence of this id that can be edited.");
    };
    if !request.may_write() {
        let text = html!("You may read. To silence, sign in with a login that may.");
        return saving::refused(cx, (StatusCode::FORBIDDEN, text));
    }

    // The script asks for this after Back from a saved edit, which may have given the silence a new id.
    if request.query.has("saved")
        && let Some(replacement) = subject.replacement(cx, silences)
    {
        return see_other(&request.to(&replacement.path()).with("back", &request.back_field()).build());
    }

    // Without JavaScript, Preview requests this page again with the form's fields in the URL.
    let form = match &subject {
        _ if request.query.has("n") || request.query.has("each") => Form::read(&request.query, request),
        Subject::New => Form::from_query(cx),
        Subject::Edit(silence) | Subject::Running(silence, _) => {
            let mut form = Form::of(request, &subject, silence);
            form.version = conflict::version(&form);
            form.extend(request, silence);
            form
        }
        Subject::Again(silence) => Form::of(request, &subject, silence),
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

    let is_new = subject.silence().is_none();
    let matchers = |lines: &Lines, each: &[Fingerprint]| {
        let each = each.iter().map(|id| (*id, cx.snapshot.find(*id).map(labels).unwrap_or_default())).collect();
        Html::render(&Matchers { lines, each, is_new })
    };

    let page = EditorPage {
        layout: cx.layout(Tab::Silences, title),
        title,
        lengths: Form::lengths(time),
        repeats: form.repeat.choices(subject.schedule()),
        series: subject.series_path().map(|path| request.to(&path).with("back", &request.back_field()).build()),
        starts_fixed,
        login: request.user.name.clone(),
        action: request.to(&subject.path()).build(),
        back: request.back_field(),
        preview_at: {
            let to = request.to("ui/preview").with("up", &request.root.matches("..").count().to_string());
            subject.source().map_or(to.clone(), |old| to.with("own", old.id.as_str())).build()
        },
        needs_confirmation: preview.too_wide.is_some(),
        previewed: format!("{}.{}", conflict::hash_of_matchers(&form.lines), preview.matched),
        preview,
        errors,
        button: if form.each.len() > 1 { "Create silences" } else { button },
        is_new,
        own_name: if request.user.name.is_none() { request.author.clone().unwrap_or_default() } else { String::new() },
        matchers: matchers(&form.lines, &form.each),
        scope_matchers: form.scopes.iter().map(|scope| matchers(&scope.coverage.lines, &scope.coverage.each)).collect(),
        form,
    };

    // Only a form without the script has this field. The script has a draft of its own for Back.
    let answer = render(status, &page);
    if request.form.has("shown_end") { kept_for_back(answer) } else { answer }
}

/// Responds with only the preview, which the script requests as the form changes.
pub fn preview(cx: &Context<'_>, silences: &Silences, dispatcher: &Dispatcher) -> Answer {
    let request = cx.request;
    let mut form = Form::read(&request.query, request);
    let subject = Subject::find(silences, request.query.text("own"), request.time.now).unwrap_or(Subject::New);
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

    let Some(mut subject) = Subject::find(silences, id, request.time.now) else {
        return cx.not_found("There is no silence of this id that can be edited; it may have been removed meanwhile.");
    };
    let mut form = Form::read(&request.form, request);
    if !trusted {
        return form_page(cx, dispatcher, &subject, form, vec![stale_form()], StatusCode::FORBIDDEN);
    }

    // The script writes the end that follows from a duration into its field, perhaps between two clicks.
    let key = if form.has_exact_end() { request.form_key() } else { request.form_key_without(&["ea"]) };

    // The silence that this form has made on its first arrival is no conflict.
    if let Some(id) = silences.created_for(&key) {
        let change = if form.version.is_empty() { Change::Created } else { Change::Edited };
        return confirmation(cx, &subject, &form, change, &saving::with_next(silences, id));
    }

    // An edit follows its silence to a new id. Otherwise saving again would leave both.
    if !form.version.is_empty() {
        subject = subject.replacement(cx, silences).unwrap_or(subject);
    }

    // Compare before catching up, which would replace a value that the user has set back to its former text.
    let saved_before = (subject.silence())
        .filter(|stored| form.draft(cx, dispatcher, &subject).is_ok_and(|sent| conflict::is_saved(&sent, stored)));
    if let Some(conflict) = conflict::catch_up(request, &subject, &mut form) {
        return match saved_before {
            Some(stored) => confirmation(cx, &subject, &form, Change::Edited, std::slice::from_ref(&stored.id)),
            None => form_page(cx, dispatcher, &subject, form, vec![conflict], StatusCode::CONFLICT),
        };
    }

    let draft = match form.draft(cx, dispatcher, &subject) {
        Ok(draft) => draft,
        Err(errors) => {
            return form_page(cx, dispatcher, &subject, form, errors, StatusCode::UNPROCESSABLE_ENTITY);
        }
    };
    if let Some(notice) = unseen_effect(cx, dispatcher, &subject, &mut form) {
        return form_page(cx, dispatcher, &subject, form, vec![notice], StatusCode::CONFLICT);
    }

    let selected = form.each.len();
    let fixed = form.fixed(&request.time, &subject);
    let saved = if !form.each.is_empty() {
        save_each(cx, silences, &draft, fixed, &mut form.each, &key).await
    } else if let Some(twin) = twins::find(silences, &draft, fixed, request.time.now) {
        if subject.silence().is_some() {
            return form_page(cx, dispatcher, &subject, form, vec![equals_another(cx, &twin)], StatusCode::CONFLICT);
        }
        Ok((Change::AlreadySilenced, vec![twin.id.clone()]))
    } else {
        let change = if subject.silence().is_some() { Change::Edited } else { Change::Created };
        saving::set(silences, draft, &request.user, &key).await.map(|ids| (change, ids))
    };

    match saved {
        Ok((change, ids)) => confirmation(cx, &subject, &form, change, &ids),
        Err(error) => {
            let (status, mut words) = refusal(&error);
            if form.each.len() < selected {
                push_html!(words, " Saved: {} of {}. The form has the rest.", selected - form.each.len(), selected);
            }
            form_page(cx, dispatcher, &subject, form, vec![words], status)
        }
    }
}

/// The message for an edit that would make its silence equal to `twin`.
fn equals_another(cx: &Context<'_>, twin: &Silence) -> Html {
    html!(
        "<b>Not saved: <a href=\"{}\">an equal silence</a> exists already,</b> until {}. End this one instead.",
        cx.request.to(&format!("silences/{}", escaped(twin.id.as_str()))).build(),
        cx.request.time.short(twin.ends_at)
    )
}

/// Redirects to the page that confirms `change`, and remembers the user's name.
fn confirmation(cx: &Context<'_>, subject: &Subject, form: &Form, change: Change, ids: &[SilenceId]) -> Answer {
    let mut answer = see_other(&done::confirmation_url(cx.request, change, ids).build());

    // A silence that is edited or saved for a colleague must not make that colleague the author of the next one.
    let former = subject.silence().map(|old| &*old.created_by);
    let author = untouched::line(&form.author, former);
    let is_first_name = cx.request.author.is_none() && former != Some(&*author);
    if is_first_name || form.is_own_name {
        saving::remember_author(cx.request, &author, &mut answer);
    }
    answer
}

/// Returns a message if the form's lines were changed after its preview was made, and now match other alerts. Only a
/// form without the script sends the field `previewed`, because the script keeps the preview current.
fn unseen_effect(cx: &Context<'_>, dispatcher: &Dispatcher, subject: &Subject, form: &mut Form) -> Option<Html> {
    let (matchers, alerts) = cx.request.form.text("previewed")?.split_once('.')?;
    if matchers == conflict::hash_of_matchers(&form.lines) {
        return None;
    }

    let preview = form.preview(cx, dispatcher, subject);
    (preview.matched != 0 && alerts != preview.matched.to_string()).then(|| {
        html!(
            "<b>Not saved yet: these lines match other alerts than the preview showed.</b> {}. If that is meant, save \
             again.",
            preview.headline
        )
    })
}

/// Saves a separate silence for each of `alerts`. Each is a copy of `draft` that matches only its alert. After an
/// error, `alerts` keeps only the alerts that got no silence. Returns the new silences, or if all existed, those.
async fn save_each(
    cx: &Context<'_>,
    silences: &Silences,
    draft: &Draft,
    fixed: Fixed,
    alerts: &mut Vec<Fingerprint>,
    key: &str,
) -> Result<(Change, Vec<SilenceId>), SetError> {
    let selected: Vec<&ShownAlert> = alerts.iter().filter_map(|id| cx.snapshot.find(*id)).collect();
    selection::check_rights(&cx.request.user, &selected)?;

    let mut created = Vec::new();
    let mut existing = Vec::new();
    while let Some(id) = alerts.last() {
        let lines = cx.snapshot.find(*id).and_then(|alert| selection::allowed_exact_lines(cx, &[alert]));
        let draft = Draft { id: None, matchers: lines.unwrap_or_default().matchers(), ..draft.clone() };
        let key = format!("{key} {id}");
        match twins::find(silences, &draft, fixed, cx.request.time.now) {
            Some(twin) if silences.created_for(&key).is_none() => existing.push(twin.id.clone()),
            _ => created.extend(saving::set(silences, draft, &cx.request.user, &key).await?),
        }
        alerts.pop();
    }
    Ok(if created.is_empty() { (Change::AlreadySilenced, existing) } else { (Change::Created, created) })
}

/// Renders the editor for the expired silence `old`, with the `error` that kept Undo from recreating it.
pub fn not_restored(cx: &Context<'_>, dispatcher: &Dispatcher, old: &Arc<Silence>, error: &SetError) -> Answer {
    let request = cx.request;
    let (status, words) = refusal(error);
    let subject = Subject::Again(Arc::clone(old));
    let form = Form::of(request, &subject, old);
    form_page(cx, dispatcher, &subject, form, vec![words], status)
}

fn labels(alert: &ShownAlert) -> Vec<Html> {
    alert.labels().iter().map(|(name, value)| Html::of(html::label(name, &html::cut(value, 120)))).collect()
}
