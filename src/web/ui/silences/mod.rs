//! The list of silences, and the page of one silence with its alerts.

pub(super) mod acknowledge;
pub(super) mod done;
pub(super) mod expire;
pub(super) mod forecast;
pub(super) mod last_silenced;
mod linked;
pub(super) mod reschedule;
pub(super) mod saving;
pub(super) mod undo;

use std::collections::HashMap;

use askama::Template;
use http::StatusCode;

use self::{forecast::Forecast, last_silenced::LastSilenced};
use super::{
    alerts::{
        filter::contains,
        list_query::ListQuery,
        rows::{RowView, RowWriter, matchers},
        title::Title,
    },
    context::Context,
    html::{self, Html, Icon, Linked, Plain, Shown, count, cut, number, shown_text},
    layout::{Layout, Tab},
    request::{Address, PageRequest, escaped},
    response::render,
    snapshot::{ShownAlert, Snapshot},
    times::LocalTime,
};
use crate::{
    base::clock::Time,
    history::decision_log::Reader,
    pipeline::dispatch::Dispatcher,
    state::silence::{self, Act, Silence, SilenceId, Silences, State},
    web::api::Answer,
};

/// Silences of a page.
const PAGE: usize = 100;
/// Schedules below the active silences. The list of pending silences has all.
const REPEATED_MAX: usize = 20;
/// Alerts that are listed under one silence.
const ALERTS_MAX: usize = 50;
/// A silence that has alerts and ends within this time gets a warning.
const SOON: chrono::TimeDelta = chrono::TimeDelta::minutes(15);

/// For `silence.html`.
pub struct SilenceView {
    pub id: String,
    pub href: String,
    /// Without tags, for the names of buttons.
    pub plain: String,
    pub matchers: Vec<Html>,
    pub effect: Html,
    /// On the list, if it ends soon: who is notified then.
    pub forecast: Html,
    pub comment: Html,
    pub author: Html,
    /// When it was last changed, and by whom if that was not its creation.
    pub made: Html,
    pub time: Html,
    /// Percent of its time that is left.
    pub left: Option<(i64, bool)>,
    pub edit: Option<String>,
    pub extend: Option<String>,
    pub expire: Option<String>,
    pub hand_back: Option<String>,
    pub skip: Option<String>,
    pub recreate: Option<String>,
    /// Shown on its own page, without checkbox and link.
    pub is_alone: bool,
}

#[derive(Template)]
#[template(path = "silences.html")]
struct SilencesPage {
    layout: Layout,
    states: Vec<(String, String, &'static str, bool)>,
    state: &'static str,
    chips: Vec<(String, String)>,
    kept: Vec<(&'static str, String)>,
    sorts: Vec<(&'static str, &'static str, bool)>,
    /// Schedules, shown below the active silences.
    repeated: Vec<SilenceView>,
    silences: Vec<SilenceView>,
    foot: String,
    next: Option<String>,
    may_write: bool,
    new: String,
}

#[derive(Template)]
#[template(path = "silence_page.html")]
struct SilencePage {
    layout: Layout,
    silence: SilenceView,
    facts: Vec<(&'static str, Html)>,
    rows: Vec<RowView>,
    alerts: String,
    /// Who is notified after its end.
    forecast: Html,
    more: Option<(String, String)>,
}

/// The number of alerts of each silence, and of critical ones among them.
pub struct Effects(HashMap<SilenceId, (usize, usize)>);

impl Effects {
    pub fn of(snapshot: &Snapshot) -> Self {
        let mut effects: HashMap<SilenceId, (usize, usize)> = HashMap::new();
        for alert in &snapshot.alerts {
            for id in &alert.silenced_by {
                let effect = effects.entry(id.clone()).or_default();
                effect.0 += 1;
                effect.1 += usize::from(alert.severity.rank() == 0);
            }
        }
        Effects(effects)
    }

    pub fn get(&self, id: &SilenceId) -> (usize, usize) {
        self.0.get(id).copied().unwrap_or_default()
    }
}

/// The alerts that a silence matches, whether it is active or not.
pub fn matching<'s>(snapshot: &'s Snapshot, silence: &Silence) -> Vec<&'s ShownAlert> {
    snapshot.alerts.iter().filter(|alert| silence.matches(alert.labels())).collect()
}

impl SilenceView {
    pub fn of(
        request: &PageRequest,
        snapshot: &Snapshot,
        silence: &Silence,
        state: State,
        effects: &Effects,
        history: &LastSilenced,
    ) -> Self {
        let path = format!("silences/{}", escaped(silence.id.as_str()));
        let may_change = request.user.may_change(silence).is_ok();
        let to = |act: &str| may_change.then(|| request.to(&format!("{path}{act}")).done());
        let is_over = state == State::Expired;
        // The editor cannot show several matcher sets.
        let editable = silence.matchers().is_some();
        let is_acknowledged = state == State::Active && silence.acknowledgement().is_some();
        let schedule = silence.schedule().filter(|_| state == State::Pending);
        // `timing` explains the first words of these comments.
        let note = silence.acknowledgement().filter(|_| is_acknowledged).or(schedule.map(|(_, text)| text));
        let comment = note.unwrap_or_else(|| silence.free_text());
        SilenceView {
            id: silence.id.as_str().to_owned(),
            href: request.to(&path).done(),
            plain: shown_text(&cut(if comment.is_empty() { silence.id.as_str() } else { comment }, 60)),
            matchers: matchers(silence),
            effect: effect(request, snapshot, silence, state, effects, history),
            forecast: Html::default(),
            comment: if comment.is_empty() {
                Html("<span class=\"dim\">no comment</span>".into())
            } else {
                Html::of(Linked(comment))
            },
            author: if silence.created_by.is_empty() {
                Html("<span class=\"dim\">nobody</span>".into())
            } else {
                Html(format!("<bdi>{}</bdi>", Shown(&silence.created_by)))
            },
            made: Html(last_change(silence).unwrap_or_default() + &request.time.short(silence.updated_at).to_string()),
            time: timing(&request.time, silence, state),
            left: (state == State::Active && !is_acknowledged).then(|| left(&request.time, silence)),
            edit: to("/edit").filter(|_| editable && !is_over),
            extend: to("/extend").filter(|_| editable && state == State::Active && !is_acknowledged),
            hand_back: to("/expire").filter(|_| is_acknowledged),
            skip: to("/skip").filter(|_| editable && schedule.is_some()),
            expire: to("/expire").filter(|_| !is_over),
            recreate: to("/edit").filter(|_| editable && is_over),
            is_alone: false,
        }
    }
}

/// The words before the time of a change that a user with a name made after the creation.
fn last_change(silence: &Silence) -> Option<String> {
    let update = silence.last_update().filter(|update| update.act != Act::Created)?;
    Some(format!("{} by <bdi>{}</bdi> at ", update.act.as_str(), Shown(&update.by)))
}

fn ends_soon(request: &PageRequest, silence: &Silence) -> bool {
    forecast::latest_end(silence) - request.time.now <= SOON
}

fn silenced<'s>(snapshot: &'s Snapshot, silence: &Silence) -> Vec<&'s ShownAlert> {
    snapshot.alerts.iter().filter(|alert| alert.silenced_by.contains(&silence.id)).collect()
}

fn left(time: &LocalTime, silence: &Silence) -> (i64, bool) {
    let whole = (silence.ends_at - silence.starts_at).num_milliseconds().max(1);
    let rest = (silence.ends_at - time.now).num_milliseconds().clamp(0, whole);
    (rest.saturating_mul(100) / whole, silence.ends_at - time.now <= SOON)
}

fn timing(time: &LocalTime, silence: &Silence, state: State) -> Html {
    if let (State::Pending, Some((schedule, _))) = (state, silence.schedule()) {
        let wait = time.until(silence.starts_at);
        let start = time.short(silence.starts_at);
        return Html(format!("<b>{}</b><br>next in {wait}, {start}", Shown(&schedule.describe())));
    }
    Html(match state {
        State::Active if silence.acknowledgement().is_some() => format!(
            "<b><bdi>{}</bdi> is on it</b> since {}<br>until resolved, {} at the latest",
            Shown(&cut(&silence.created_by, 40)),
            time.short(silence.starts_at),
            time.short(forecast::latest_end(silence))
        ),
        State::Active => format!("ends in <b>{}</b>, {}", time.until(silence.ends_at), time.short(silence.ends_at)),
        State::Pending => format!(
            "starts in <b>{}</b>, {}; ends {}",
            time.until(silence.starts_at),
            time.short(silence.starts_at),
            time.short(silence.ends_at)
        ),
        State::Expired => format!("ended <b>{}</b> ago, {}", time.ago(silence.ends_at), time.short(silence.ends_at)),
    })
}

/// How many alerts the silence matches now.
fn effect(
    request: &PageRequest,
    snapshot: &Snapshot,
    silence: &Silence,
    state: State,
    effects: &Effects,
    history: &LastSilenced,
) -> Html {
    let list = |n: usize, words: String| {
        let to = alerts_address(request, silence);
        let all = ["active", "silenced", "inhibited", "muted"];
        let to = all.iter().fold(to, |to, state| to.with("state", state)).done();
        // The list's filter cannot exclude further labels.
        let is_exact = silence.matcher_sets.iter().flatten().any(|matcher| matcher.name() == silence::LABEL_NAMES);
        let to = if is_exact { request.to(&format!("silences/{}", escaped(silence.id.as_str()))).done() } else { to };
        if n == 0 || silence.matchers().is_none() { words } else { format!("<a href=\"{}\">{words}</a>", Plain(&to)) }
    };
    let critical =
        |n: usize| if n == 0 { String::new() } else { format!(", <b class=\"crit\">{} critical</b>", number(n)) };
    match state {
        State::Active => {
            let (n, worst) = effects.get(&silence.id);
            if n == 0 {
                let before = history.remark(&request.time, silence, state);
                return Html(format!("<span class=\"warn\">{} silences nothing now</span>{before}", Icon("warn", "f")));
            }
            let words = list(n, format!("silences <b>{}</b> now", number(n)));
            let soon = if ends_soon(request, silence) {
                format!("; <span class=\"warn\">{} ends soon</span>", Icon("wait", ""))
            } else {
                String::new()
            };
            Html(format!("<span class=\"suppressed\">{} {words}</span>{}{soon}", Icon("silenced", ""), critical(worst)))
        }
        State::Pending => {
            let n = matching(snapshot, silence).len();
            Html(list(n, format!("would silence <b>{}</b> now", number(n))))
        }
        State::Expired => Html(history.remark(&request.time, silence, state)),
    }
}

/// The list of alerts, filtered by the silence's matchers on label values.
fn alerts_address(request: &PageRequest, silence: &Silence) -> Address {
    let matchers = silence.matchers().unwrap_or_default().iter();
    let filters = matchers.filter(|m| !silence::limits_label_names(m.name(), m.op(), m.value()));
    filters.fold(request.to("alerts"), |to, matcher| to.with("filter", &matcher.to_string()))
}

fn wanted_state(request: &PageRequest) -> State {
    match request.query.text("state") {
        Some("pending") => State::Pending,
        Some("expired") => State::Expired,
        _ => State::Active,
    }
}

/// Searches comment, author, id and matchers.
fn has_text(silence: &Silence, text: &str) -> bool {
    let mut matchers = silence.matcher_sets.iter().flat_map(|set| set.iter());
    contains(&silence.comment, text)
        || contains(&silence.created_by, text)
        || contains(silence.id.as_str(), text)
        || matchers.any(|matcher| contains(&matcher.to_string(), text))
}

pub async fn list_page(cx: &Context<'_>, silences: &Silences, decisions: &Reader, dispatcher: &Dispatcher) -> Answer {
    let Context { request, snapshot, .. } = *cx;
    let state = wanted_state(request);
    let texts: Vec<String> =
        request.query.all("filter").map(str::trim).filter(|text| !text.is_empty()).map(str::to_owned).collect();
    let sort = request.query.text("sort").unwrap_or_default();
    let address = |state: State, texts: &[String]| {
        let to = request.to("silences").with("state", state.as_str());
        let to = texts.iter().fold(to, |to, text| to.with("filter", text));
        if sort.is_empty() { to } else { to.with("sort", sort) }
    };
    let effects = Effects::of(snapshot);
    let words: Vec<String> = texts.iter().map(|text| text.to_lowercase()).collect();
    let mut all = silences.query(&silence::Query::default());
    all.retain(|(silence, _)| words.iter().all(|word| has_text(silence, word)));
    let of = |wanted: State| all.iter().filter(|(_, state)| *state == wanted).count();
    let states = [(State::Active, "active"), (State::Pending, "pending"), (State::Expired, "expired")];
    let states =
        states.map(|(each, word)| (address(each, &texts).done(), number(of(each)), word, each == state)).into();
    let repeated = (all.iter())
        .filter(|(silence, each)| state == State::Active && *each == State::Pending && silence.schedule().is_some())
        .take(REPEATED_MAX)
        .map(|(silence, each)| SilenceView::of(request, snapshot, silence, *each, &effects, &LastSilenced::default()))
        .collect();
    all.retain(|(_, each)| *each == state);
    match sort {
        "new" => all.sort_by_key(|(silence, _)| std::cmp::Reverse(silence.updated_at)),
        "most" => all.sort_by_key(|(silence, _)| std::cmp::Reverse(effects.get(&silence.id).0)),
        _ => {}
    }
    let total = all.len();
    let skip = request.query.text("skip").and_then(|skip| skip.parse::<usize>().ok()).unwrap_or(0);
    let on_page: Vec<_> = all.iter().skip(skip).take(PAGE).collect();
    // The history is shown only for silences without alerts.
    let idle = on_page.iter().map(|(silence, _)| &**silence).filter(|silence| effects.get(&silence.id).0 == 0);
    let history =
        if state == State::Pending { LastSilenced::default() } else { LastSilenced::query(decisions, idle).await };
    let forecast = Forecast::new(cx, dispatcher);
    let shown: Vec<SilenceView> = on_page
        .iter()
        .map(|(silence, state)| {
            let mut view = SilenceView::of(request, snapshot, silence, *state, &effects, &history);
            if effects.get(&silence.id).0 > 0 && ends_soon(request, silence) {
                view.forecast = forecast.text(&silenced(snapshot, silence), forecast::latest_end(silence));
            }
            view
        })
        .collect();
    let chips = texts.iter().enumerate().map(|(index, text)| {
        let mut rest = texts.clone();
        rest.remove(index);
        (shown_text(text), address(state, &rest).done())
    });
    let mut kept: Vec<(&'static str, String)> = texts.iter().map(|text| ("filter", text.clone())).collect();
    kept.push(("state", state.as_str().to_owned()));
    let end = skip + shown.len();
    let page = SilencesPage {
        layout: cx.layout(Tab::Silences, "Silences"),
        states,
        state: state.as_str(),
        chips: chips.collect(),
        kept,
        sorts: [("", "Ending soonest"), ("new", "Newest"), ("most", "Silences most")]
            .map(|(value, word)| (value, word, value == sort))
            .into(),
        repeated,
        foot: format!(
            "{} of {}.",
            number(shown.len()),
            count(total, &format!("{} silence", state.as_str()), &format!("{} silences", state.as_str()))
        ),
        next: (end < total).then(|| address(state, &texts).with("skip", &end.to_string()).done()),
        silences: shown,
        may_write: request.may_write(),
        new: request.to("silences/new").done(),
    };
    render(StatusCode::OK, &page)
}

pub async fn detail_page(
    cx: &Context<'_>,
    silences: &Silences,
    decisions: &Reader,
    dispatcher: &Dispatcher,
    id: &str,
) -> Answer {
    let Context { request, snapshot, .. } = *cx;
    let id = percent_encoding::percent_decode_str(id).decode_utf8_lossy();
    let Some((silence, state)) = silences.get(&id) else {
        return cx.not_found("There is no silence of this id; it may be past the retention of this server.");
    };
    let effects = Effects::of(snapshot);
    let history = LastSilenced::query(decisions, std::iter::once(&*silence)).await;
    let mut view = SilenceView::of(request, snapshot, &silence, state, &effects, &history);
    view.is_alone = true;
    let mut alerts: Vec<&ShownAlert> = match state {
        State::Active => silenced(snapshot, &silence),
        State::Pending => matching(snapshot, &silence),
        State::Expired => Vec::new(),
    };
    alerts.sort_by_key(|alert| alert.severity.rank());
    let query = ListQuery::read(request, cx.mode);
    let writer = RowWriter::new(cx, dispatcher, &query);
    let title = Title::without(&common_labels(&alerts));
    let rows = alerts.iter().take(ALERTS_MAX).filter_map(|alert| {
        let group = snapshot.groups.get(alert.group)?;
        let mut row = writer.row(alert, group, alert.state(), &title);
        if alert.silenced_by == [silence.id.clone()] {
            // Do not repeat the page's own silence in each row.
            (row.line.status, row.by_linked, row.actions) = (Html::default(), None, None);
        }
        Some(row)
    });
    let list = alerts_address(request, &silence);
    let words = match state {
        State::Active => format!("Silences {} now", count(alerts.len(), "alert", "alerts")),
        State::Pending => format!("Would silence {} now", count(alerts.len(), "alert", "alerts")),
        State::Expired => "Silences nothing any more".to_owned(),
    };
    let page = SilencePage {
        forecast: Forecast::new(cx, dispatcher).text(&alerts, forecast::latest_end(&silence)),
        layout: cx.layout(Tab::Silences, format!("Silence: {}", view.plain)),
        facts: facts(request, &silence, state, &history),
        rows: rows.collect(),
        alerts: words,
        more: (alerts.len() > ALERTS_MAX).then(|| {
            (
                list.with("state", "silenced").with("view", "flat").done(),
                format!("and {} more, as a table", number(alerts.len() - ALERTS_MAX)),
            )
        }),
        silence: view,
    };
    render(StatusCode::OK, &page)
}

/// The labels that do not help to tell the rows apart.
fn common_labels<'s>(alerts: &[&'s ShownAlert]) -> Vec<&'s str> {
    let mut common = vec!["severity"];
    if let [first, _, ..] = *alerts {
        let is_shared = |name: &str| alerts.iter().all(|alert| alert.labels().get(name) == first.labels().get(name));
        common.extend(first.labels().names().filter(|name| *name != "alertname" && is_shared(name)));
    }
    common
}

fn facts(request: &PageRequest, silence: &Silence, state: State, history: &LastSilenced) -> Vec<(&'static str, Html)> {
    let moment = |at: Time| Html::of(request.time.clock(at));
    let mut facts = vec![
        ("state", Html(state.as_str().to_owned())),
        ("starts", moment(silence.starts_at)),
        ("ends", moment(silence.ends_at)),
        ("changed", Html(last_change(silence).unwrap_or_default() + &moment(silence.updated_at).0)),
    ];
    facts.extend(history.fact(&request.time, silence, state).map(|words| ("last held back", words)));
    facts.push(("id", Html(format!("<span class=\"m\">{}</span>", Shown(silence.id.as_str())))));
    for (name, value) in &silence.annotations {
        facts.push(("annotation", Html(format!("<span class=\"m\">{}</span>: {}", Shown(name), Linked(value)))));
    }
    facts
}
