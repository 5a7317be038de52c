//! The silence editor: the page, and saving its form. The matchers are in `lines`, their effect in `preview`.
//!
//! The form works without the script. After an error it is shown again with everything that was typed.

use std::sync::Arc;

use askama::Template;
use chrono::TimeDelta;
use http::{HeaderValue, StatusCode, header};

use super::{
    AUTHOR_COOKIE,
    context::Context,
    html::{self, Html, Shown},
    layout::{Layout, Tab},
    lines::{Line, Lines},
    preview::{Preview, Times},
    request::{PageRequest, Pairs, escaped},
    response::{render, see_other},
    rows::alert_summary,
    selection::{self, Scope},
    snapshot::{ShownAlert, Snapshot},
    times::LocalTime,
};
use crate::{
    alert::{Fingerprint, text::parse_prometheus_duration},
    api::Answer,
    clock::{Time, delta},
    dispatch::Dispatcher,
    silence::{Draft, SetError, Silence, SilenceId, Silences, State},
};

/// Durations in the field `d`: value, text, minutes.
const LENGTHS: [(&str, &str, i64); 4] =
    [("30m", "30 min", 30), ("1h", "1 h", 60), ("2h", "2 h", 120), ("8h", "8 h", 480)];
const LENGTH: &str = "2h";
/// The longest duration that is filled in.
const SILENCE_MAX: TimeDelta = TimeDelta::days(3650);

/// The fields of the form.
pub struct Form {
    pub lines: Lines,
    /// Instead of `lines`: selected alerts that get one silence each.
    pub each: Vec<Fingerprint>,
    pub scopes: Vec<Scope>,
    /// Where the defaults come from.
    pub lead: Html,
    /// One of [`LENGTHS`], `morning`, `monday`, or `x` for the time in `ends`.
    pub length: String,
    pub starts: String,
    pub ends: String,
    pub comment: String,
    pub author: String,
    pub annotations: Vec<(String, String)>,
    /// The user confirmed a silence that matches everything.
    pub sure: bool,
}

/// What the page is about.
enum Subject {
    New,
    /// Of a silence that is active or pending.
    Edit(Arc<Silence>, State),
    /// A copy of an expired silence.
    Again(Arc<Silence>),
}

#[derive(Template)]
#[template(path = "editor.html")]
struct EditorPage {
    layout: Layout,
    title: &'static str,
    form: Form,
    lengths: Vec<(String, String, bool)>,
    starts_fixed: Option<Html>,
    login: Option<String>,
    action: String,
    here: String,
    preview_at: String,
    preview: Preview,
    errors: Vec<Html>,
    needs_confirmation: bool,
    button: &'static str,
    is_new: bool,
    /// The labels of the alerts in [`Form::each`].
    selected: Vec<Vec<Html>>,
}

#[derive(Template)]
#[template(path = "preview.html")]
struct PreviewFragment {
    preview: Preview,
}

/// The error for a form that fails the CSRF check.
pub fn stale_form() -> Html {
    Html("<b>Nothing was changed.</b> This form was not opened on this server, or by another browser, or a long time ago. Look it over and send it once more.".to_owned())
}

impl Form {
    /// Parses a submitted form.
    fn read(pairs: &Pairs, request: &PageRequest) -> Self {
        let text = |name: &str| pairs.last(name).unwrap_or_default().to_owned();
        let annotations =
            pairs.all("an").zip(pairs.all("av")).map(|(name, value)| (name.trim().to_owned(), value.to_owned()));
        Form {
            lines: Lines::read(pairs),
            each: selection::fingerprints(pairs.all("each")),
            scopes: Vec::new(),
            lead: Html::default(),
            length: pairs.text("d").unwrap_or(LENGTH).to_owned(),
            starts: text("sa"),
            ends: text("ea"),
            comment: text("comment"),
            author: request.visitor.login.clone().unwrap_or_else(|| text("author")),
            annotations: annotations.filter(|(name, value)| !name.is_empty() || !value.is_empty()).collect(),
            sure: pairs.has("sure"),
        }
    }

    fn new(request: &PageRequest, lines: Lines) -> Self {
        let mut form = Form {
            lines,
            each: Vec::new(),
            scopes: Vec::new(),
            lead: Html::default(),
            length: LENGTH.to_owned(),
            starts: String::new(),
            ends: request.time.field(request.time.now + TimeDelta::minutes(120)),
            comment: request.query.text("comment").unwrap_or_default().to_owned(),
            author: request.visitor.login.clone().or_else(|| request.author.clone()).unwrap_or_default(),
            annotations: Vec::new(),
            sure: false,
        };
        if let Some(length) = request.query.text("for").and_then(|text| parse_prometheus_duration(text).ok()) {
            form.set_end(&request.time, request.time.now + delta(length).min(SILENCE_MAX));
            if let Some((value, ..)) =
                LENGTHS.iter().find(|(.., minutes)| delta(length) == TimeDelta::minutes(*minutes))
            {
                form.length = (*value).to_owned();
            }
        }
        form
    }

    /// A new form for the alerts, the group or the filter in the URL.
    fn from_query(cx: &Context<'_>) -> Self {
        let Context { request, snapshot, mode, .. } = *cx;
        let mut form = Form::new(request, Lines::default());
        let ids = selection::fingerprints(request.query.all("from").chain(request.query.all("pick")));
        let selected: Vec<&ShownAlert> = ids.iter().filter_map(|id| snapshot.find(*id)).collect();
        match (&*selected, selection::exact_lines(snapshot, &selected)) {
            ([], _) => (form.lines, form.lead) = Lines::from_query(&request.query, snapshot, mode),
            ([alert], Some(lines)) => {
                form.lines = lines;
                form.scopes = selection::scopes(snapshot, request, alert, &mut form.lines);
                let name = alert_summary(alert.labels());
                form.lead = Html(format!("From <b><bdi>{}</bdi></b>. Untick a line to silence more.", Shown(&name)));
            }
            (_, Some(lines)) => {
                form.lines = lines;
                form.lead =
                    Html(format!("Only the {} selected alerts. Untick a line to silence more.", selected.len()));
            }
            (_, None) => form.each = selected.iter().map(|alert| alert.entry.fingerprint()).collect(),
        }
        form
    }

    fn selected<'s>(&self, snapshot: &'s Snapshot) -> Vec<&'s ShownAlert> {
        self.each.iter().filter_map(|id| snapshot.find(*id)).collect()
    }

    /// Removes selected alerts that no longer fire, and returns a message if there are any.
    fn drop_resolved(&mut self, snapshot: &Snapshot) -> Option<Html> {
        let before = self.each.len();
        self.each.retain(|id| snapshot.find(*id).is_some());
        if self.each.len() == before {
            return None;
        }
        if self.each.is_empty() {
            self.lines = Lines::blank();
        }
        let resolved = html::count(before - self.each.len(), "selected alert has", "selected alerts have");
        Some(Html(format!("<b>{resolved} resolved</b> and will not be silenced. Check the form and send it again.")))
    }

    /// Also records each line's effect or error.
    fn preview(&mut self, cx: &Context<'_>, dispatcher: &Dispatcher, times: Times, own: Option<&SilenceId>) -> Preview {
        if self.each.is_empty() {
            Preview::of(cx, dispatcher, &mut self.lines, times, own)
        } else {
            Preview::of_each(cx, dispatcher, self.selected(cx.snapshot), times)
        }
    }

    /// The form of an existing silence. The query parameter `extend` moves its end.
    fn of(request: &PageRequest, silence: &Silence, state: State) -> Self {
        let time = &request.time;
        let mut form = Form {
            comment: silence.comment.to_string(),
            author: request.visitor.login.clone().unwrap_or_else(|| silence.created_by.to_string()),
            annotations: silence.annotations.iter().map(|(name, value)| (name.clone(), value.clone())).collect(),
            ..Form::new(request, Lines::of_matchers(silence.matchers().unwrap_or_default()))
        };
        let extended = request.query.text("extend").and_then(|text| parse_prometheus_duration(text).ok());
        match (state, extended) {
            (State::Expired, _) => form.set_end(
                time,
                time.now + (silence.ends_at - silence.starts_at).clamp(TimeDelta::minutes(1), SILENCE_MAX),
            ),
            (_, Some(by)) => form.set_end(time, silence.ends_at + delta(by).min(SILENCE_MAX)),
            (_, None) => form.set_end(time, silence.ends_at),
        }
        if state == State::Pending {
            form.starts = time.field(silence.starts_at);
        }
        form
    }

    fn set_end(&mut self, time: &LocalTime, at: Time) {
        self.length = "x".to_owned();
        self.ends = time.field(at);
    }

    /// `None`: now.
    fn start(&self, time: &LocalTime, subject: Option<&Silence>) -> Result<Option<Time>, Html> {
        match subject {
            Some(old) if old.starts_at <= time.now || self.starts == time.field(old.starts_at) => {
                Ok(Some(old.starts_at))
            }
            _ if self.starts.trim().is_empty() => Ok(None),
            _ => match time.read_field(&self.starts) {
                Some(at) => Ok(Some(at).filter(|at| *at > time.now)),
                None => Err(Html("The start is no time; leave it empty for now.".to_owned())),
            },
        }
    }

    fn end(&self, time: &LocalTime, start: Option<Time>, subject: Option<&Silence>) -> Result<Time, Html> {
        if let Some((.., minutes)) = LENGTHS.iter().find(|(value, ..)| *value == self.length) {
            return Ok(start.unwrap_or(time.now).max(time.now) + TimeDelta::minutes(*minutes));
        }
        match self.length.as_str() {
            "morning" => return Ok(time.next(8, None)),
            "monday" => return Ok(time.next(8, Some(chrono::Weekday::Mon))),
            _ => {}
        }
        // A field has no seconds: an end that was not touched stays as it is.
        if let Some(old) = subject.filter(|old| self.ends == time.field(old.ends_at)) {
            return Ok(old.ends_at);
        }
        time.read_field(&self.ends)
            .ok_or_else(|| Html("The end is no time. It is written like 2026-11-22 05:58.".to_owned()))
    }

    fn times(&self, time: &LocalTime, subject: Option<&Silence>) -> Times {
        let start = self.start(time, subject).ok().flatten();
        Times { start, end: self.end(time, start, subject).ok() }
    }
}

impl Subject {
    fn silence(&self) -> Option<&Silence> {
        match self {
            Subject::Edit(silence, _) => Some(silence),
            Subject::New | Subject::Again(_) => None,
        }
    }

    fn path(&self) -> String {
        match self {
            Subject::New => "silences/new".to_owned(),
            Subject::Edit(silence, _) | Subject::Again(silence) => {
                format!("silences/{}/edit", escaped(silence.id.as_str()))
            }
        }
    }

    fn words(&self) -> (&'static str, &'static str) {
        match self {
            Subject::New => ("New silence", "Create silence"),
            Subject::Edit(..) => ("Edit silence", "Change silence"),
            Subject::Again(_) => ("Silence again", "Create silence"),
        }
    }
}

fn subject(silences: &Silences, id: Option<&str>) -> Option<Subject> {
    let Some(id) = id else { return Some(Subject::New) };
    let id = percent_encoding::percent_decode_str(id).decode_utf8_lossy();
    let (silence, state) = silences.get(&id)?;
    silence.matchers()?;
    Some(if state == State::Expired { Subject::Again(silence) } else { Subject::Edit(silence, state) })
}

/// The form of a new silence, or of the silence `id`.
pub fn page(cx: &Context<'_>, silences: &Silences, dispatcher: &Dispatcher, id: Option<&str>) -> Answer {
    let request = cx.request;
    let Some(subject) = subject(silences, id) else {
        return cx.not_found("There is no silence of this id that can be edited.");
    };
    if !request.may_write() {
        return cx.not_found("You may read. To silence, sign in with a login that may.");
    }
    // Without a script the preview is the same page with the form in its URL.
    let form = match &subject {
        _ if request.query.has("n") || request.query.has("each") => Form::read(&request.query, request),
        Subject::New => Form::from_query(cx),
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
    let times = form.times(time, subject.silence());
    let own = subject.silence().map(|silence| &silence.id);
    let preview = form.preview(cx, dispatcher, times, own);
    errors.extend(form.lines.errors());
    let (title, button) = subject.words();
    let lengths = LENGTHS.iter().map(|(value, word, _)| ((*value).to_owned(), (*word).to_owned()));
    let morning = ("morning".to_owned(), format!("until {}", time.short(time.next(8, None)).text()));
    let monday = ("monday".to_owned(), format!("until {}", monday_text(time)));
    let exact = ("x".to_owned(), "exact".to_owned());
    let known = LENGTHS.iter().any(|(value, ..)| *value == form.length)
        || ["morning", "monday", "x"].contains(&form.length.as_str());
    if !known {
        form.length = LENGTH.to_owned();
    }
    if form.length != "x"
        && let Some(end) = times.end
    {
        form.ends = time.field(end);
    }
    let lengths = lengths.chain([morning, monday, exact]).map(|(value, word)| {
        let checked = value == form.length;
        (value, word, checked)
    });
    let starts_fixed =
        subject.silence().filter(|old| old.starts_at <= time.now).map(|old| Html::of(time.clock(old.starts_at)));
    let page = EditorPage {
        layout: cx.layout(Tab::Silences, title),
        title,
        lengths: lengths.collect(),
        starts_fixed,
        login: request.visitor.login.clone(),
        action: request.to(&subject.path()).done(),
        here: request.to(&subject.path()).done(),
        preview_at: {
            let to = request.to("ui/preview").with("up", &request.root.matches("..").count().to_string());
            subject.silence().map_or(to.clone(), |old| to.with("own", old.id.as_str())).done()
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

/// The preview alone, for the script.
pub fn preview(cx: &Context<'_>, silences: &Silences, dispatcher: &Dispatcher) -> Answer {
    let request = cx.request;
    let mut form = Form::read(&request.query, request);
    let own = request.query.text("own").and_then(|id| silences.get(id)).map(|(silence, _)| silence);
    let times = form.times(&request.time, own.as_deref());
    let preview = form.preview(cx, dispatcher, times, own.as_ref().map(|silence| &silence.id));
    render(StatusCode::OK, &PreviewFragment { preview })
}

/// Saves the posted form. `trusted`: it passed the CSRF check.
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
    let draft = match draft(cx, dispatcher, &subject, &mut form) {
        Ok(draft) => draft,
        Err(errors) => {
            return form_page(cx, dispatcher, &subject, form, errors, StatusCode::UNPROCESSABLE_ENTITY);
        }
    };
    let selected = form.each.len();
    let author = draft.created_by.clone();
    let saved = if form.each.is_empty() {
        let done = if matches!(subject, Subject::Edit(..)) { "changed" } else { "created" };
        silences.set(draft).await.map(|id| request.to(&format!("silences/{}", escaped(id.as_str()))).with("done", done))
    } else {
        let list = request.to("silences").with("sort", "new").with("created", &form.each.len().to_string());
        save_each(cx.snapshot, silences, &draft, &mut form.each).await.map(|()| list)
    };
    match saved {
        Ok(next) => {
            let mut answer = see_other(&next.done());
            let cookie =
                format!("{AUTHOR_COOKIE}={}; Path=/; Max-Age=31536000; HttpOnly; SameSite=Lax", escaped(&author));
            if request.visitor.login.is_none()
                && let Ok(value) = HeaderValue::from_str(&cookie)
            {
                answer.headers_mut().append(header::SET_COOKIE, value);
            }
            answer
        }
        Err(error) => {
            let (status, mut words) = refusal(&error);
            if form.each.len() < selected {
                words.0 += &format!(" Saved: {} of {selected}. The form has the rest.", selected - form.each.len());
            }
            form_page(cx, dispatcher, &subject, form, vec![words], status)
        }
    }
}

/// Creates a copy of `draft` for each alert. After an error, `alerts` has those that were not saved.
async fn save_each(
    snapshot: &Snapshot,
    silences: &Silences,
    draft: &Draft,
    alerts: &mut Vec<Fingerprint>,
) -> Result<(), SetError> {
    while let Some(id) = alerts.last() {
        let lines = snapshot.find(*id).and_then(|alert| selection::exact_lines(snapshot, &[alert])).unwrap_or_default();
        let matchers = lines.chosen().map(Line::text).collect();
        silences.set(Draft { id: None, matchers, ..draft.clone() }).await?;
        alerts.pop();
    }
    Ok(())
}

/// The form of an expired silence that could not be recreated, with the error.
pub fn not_restored(cx: &Context<'_>, dispatcher: &Dispatcher, old: &Arc<Silence>, error: &SetError) -> Answer {
    let request = cx.request;
    let (status, words) = refusal(error);
    let form = Form::of(request, old, State::Expired);
    form_page(cx, dispatcher, &Subject::Again(Arc::clone(old)), form, vec![words], status)
}

/// Validates the form. Returns all errors at once.
fn draft(cx: &Context<'_>, dispatcher: &Dispatcher, subject: &Subject, form: &mut Form) -> Result<Draft, Vec<Html>> {
    let request = cx.request;
    let time = &request.time;
    let old = subject.silence();
    let mut errors = Vec::from_iter(form.drop_resolved(cx.snapshot));
    let start = form.start(time, old).map_err(|error| errors.push(error)).unwrap_or_default();
    let end = form.end(time, start, old).map_err(|error| errors.push(error)).ok();
    if let Some(end) = end {
        if end <= time.now {
            errors.push(Html(format!("<b>It would end in the past</b>, {}.", time.clock(end))));
        } else if start.is_some_and(|start| start >= end) {
            errors.push(Html("<b>It would end before it begins.</b>".to_owned()));
        }
    }
    if form.comment.trim().is_empty() {
        errors.push(Html("<b>A comment is missing.</b> Say why, and where to read more.".to_owned()));
    }
    if form.author.trim().is_empty() {
        errors.push(Html("<b>An author is missing.</b> Who is to be asked about this?".to_owned()));
    }
    let preview = form.preview(cx, dispatcher, Times { start, end }, old.map(|old| &old.id));
    errors.extend(preview.blocks.iter().cloned());
    if errors.is_empty() && form.lines.errors().next().is_none() && preview.is_wide && !form.sure {
        errors.push(Html("<b>This silences everything.</b> If that is meant, say so below.".to_owned()));
    }
    if !errors.is_empty() || form.lines.errors().next().is_some() {
        return Err(errors);
    }
    let annotations = form.annotations.iter().filter(|(name, _)| !name.is_empty());
    Ok(Draft {
        id: old.map(|old| old.id.as_str().to_owned()),
        matchers: form.lines.chosen().map(Line::text).collect(),
        starts_at: start,
        ends_at: end,
        created_by: form.author.trim().to_owned(),
        comment: form.comment.trim().to_owned(),
        annotations: annotations.cloned().collect(),
    })
}

fn labels(alert: &ShownAlert) -> Vec<Html> {
    alert.labels().iter().map(|(name, value)| Html::of(html::label(name, &html::cut(value, 120)))).collect()
}

fn monday_text(time: &LocalTime) -> String {
    let at = time.next(8, Some(chrono::Weekday::Mon));
    format!("Mon {}", time.local(at).format("%H:%M"))
}

/// The status and message for a failed save.
fn refusal(error: &SetError) -> (StatusCode, Html) {
    let text = error.to_string();
    match error {
        SetError::NotDurable(_) => (
            StatusCode::INTERNAL_SERVER_ERROR,
            Html(format!(
                "<b>Not kept: {}.</b> It would not survive a restart of this node. Try again, or make it on another node.",
                Shown(&text)
            )),
        ),
        SetError::NotFound => (StatusCode::NOT_FOUND, Html("<b>The silence is gone.</b>".to_owned())),
        _ => (StatusCode::UNPROCESSABLE_ENTITY, Html(format!("<b>Not saved.</b> {}", Shown(&text)))),
    }
}
