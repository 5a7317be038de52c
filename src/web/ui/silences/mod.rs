//! The list of silences, and the page of one silence with its alerts.

pub(super) mod acknowledge;
pub(super) mod expire;
mod last_silenced;
mod linked;
mod search;
mod view;

use askama::Template;
use http::StatusCode;

use self::{
    last_silenced::LastSilenced,
    view::{Effects, SilenceView, alerts_url, ends_soon, last_change, matching, silenced},
};
use super::{
    context::Context,
    html::{self, Html, Linked, Shown, count, html, number},
    layout::{Layout, Tab},
    list::{list_query::ListQuery, rows::RowView, title::LabelChooser, writer::RowWriter},
    request::PageRequest,
    response::render,
    shared::{
        filter::Filter,
        filter_field::{FilterField, with_terms},
        forecast::{self, Forecast},
    },
    snapshot::ShownAlert,
};
use crate::{
    base::clock::Time,
    history::decision_log::Reader,
    pipeline::dispatch::Dispatcher,
    state::silence::{self, Silence, Silences, State},
    web::api::Answer,
};

/// The number of silences on a page.
const PAGE: usize = 100;
/// The maximum number of repeated silences shown below the active ones. The list of pending silences has all of them.
const REPEATED_MAX: usize = 20;
/// The maximum number of alerts listed on the page of a silence.
const ALERTS_MAX: usize = 50;

#[derive(Template)]
#[template(path = "silences.html")]
struct SilencesPage {
    layout: Layout,
    states: Vec<(String, String, &'static str, bool)>,
    state: &'static str,
    /// The other states in which silences match the filter, each as a URL and a text such as `2 expired silences`.
    elsewhere: Vec<(String, String)>,
    field: FilterField,
    hints: Vec<Html>,
    kept: Vec<(&'static str, String)>,
    sorts: Vec<(&'static str, &'static str, bool)>,
    /// The pending repeated silences, shown below the active ones.
    repeated: Vec<SilenceView>,
    silences: Vec<SilenceView>,
    foot: String,
    previous: Option<String>,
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
    /// The forecast of who is notified after the silence ends.
    forecast: Html,
    more: Option<(String, String)>,
}

fn wanted_state(request: &PageRequest) -> State {
    match request.query.text("state") {
        Some("pending") => State::Pending,
        Some("expired") => State::Expired,
        _ => State::Active,
    }
}

pub async fn list_page(cx: &Context<'_>, silences: &Silences, decisions: &Reader, dispatcher: &Dispatcher) -> Answer {
    let Context { request, snapshot, .. } = *cx;
    let state = wanted_state(request);
    let filter = Filter::parse(request.query.all("filter"), None, [].into_iter(), cx.mode);
    let terms = || filter.items.iter().map(|(term, _)| term.as_str());
    let sort = request.query.text("sort").unwrap_or_default();
    let unfiltered = |state: State| {
        let to = request.to("silences").with("state", state.as_str());
        if sort.is_empty() { to } else { to.with("sort", sort) }
    };
    let url_for = |state: State| with_terms(&unfiltered(state), terms());

    let effects = Effects::of(snapshot);
    let mut all = silences.query(&silence::Query::default());
    search::retain(&mut all, &filter);

    let of = |wanted: State| all.iter().filter(|(_, state)| *state == wanted).count();
    let states = [(State::Active, "active"), (State::Pending, "pending"), (State::Expired, "expired")];
    let elsewhere = (states.iter())
        .filter(|(each, _)| *each != state && of(*each) > 0)
        .map(|(each, word)| {
            (url_for(*each).build(), count(of(*each), &format!("{word} silence"), &format!("{word} silences")))
        })
        .collect();
    let states = states.map(|(each, word)| (url_for(each).build(), number(of(each)), word, each == state)).into();

    let repeated = (all.iter())
        .filter(|(silence, each)| state == State::Active && *each == State::Pending && silence.schedule().is_some())
        .take(REPEATED_MAX)
        .map(|(silence, each)| {
            SilenceView::of(request, snapshot, silences, silence, *each, &effects, &LastSilenced::default())
        })
        .collect();

    all.retain(|(_, each)| *each == state);
    match sort {
        "new" => all.sort_by_key(|(silence, _)| std::cmp::Reverse(silence.updated_at)),
        "most" => all.sort_by_cached_key(|(silence, _)| std::cmp::Reverse(effects.get(&silence.id).0)),
        _ => {}
    }

    let total = all.len();
    let skip = request.query.text("skip").and_then(|skip| skip.parse::<usize>().ok()).unwrap_or(0);
    let on_page: Vec<_> = all.iter().skip(skip).take(PAGE).collect();

    // The last activity is shown only for silences that match no alert now.
    let idle = on_page.iter().map(|(silence, _)| &**silence).filter(|silence| effects.get(&silence.id).0 == 0);
    let history =
        if state == State::Pending { LastSilenced::default() } else { LastSilenced::query(decisions, idle).await };

    let forecast = Forecast::new(cx, dispatcher);
    let shown: Vec<SilenceView> = on_page
        .iter()
        .map(|(silence, state)| {
            let mut view = SilenceView::of(request, snapshot, silences, silence, *state, &effects, &history);
            if effects.get(&silence.id).0 > 0 && ends_soon(request, silence) {
                view.forecast = forecast.text(&silenced(snapshot, silence), forecast::latest_end(silence));
            }
            view
        })
        .collect();

    let mut kept: Vec<(&'static str, String)> = terms().map(|term| ("filter", term.to_owned())).collect();
    kept.push(("state", state.as_str().to_owned()));

    let end = skip + shown.len();
    let page_from = |skip: usize| url_for(state).with("skip", &skip.to_string()).build();
    let page = SilencesPage {
        layout: cx.layout(Tab::Silences, "Silences"),
        states,
        state: state.as_str(),
        elsewhere,
        field: FilterField::new(cx, &filter, &unfiltered(state)),
        hints: search::hints(&filter),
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
        previous: (skip > 0).then(|| page_from(skip.saturating_sub(PAGE))),
        next: (end < total).then(|| page_from(end)),
        silences: shown,
        may_write: request.may_write(),
        new: request.to("silences/new").build(),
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
    let view = SilenceView::of(request, snapshot, silences, &silence, state, &effects, &history).alone(&silence);

    let mut alerts: Vec<&ShownAlert> = match state {
        State::Active => silenced(snapshot, &silence),
        State::Pending => matching(snapshot, &silence),
        State::Expired => Vec::new(),
    };
    alerts.sort_by_key(|alert| alert.severity.rank());

    let query = ListQuery::read(request, cx.mode);
    let writer = RowWriter::new(cx, dispatcher, &query);
    let listed = alerts.iter().take(ALERTS_MAX).map(|alert| alert.labels());
    let chooser = LabelChooser::of_labels(listed.collect()).hiding(common_labels(&alerts));
    let rows = alerts.iter().take(ALERTS_MAX).filter_map(|alert| {
        let group = snapshot.groups.get(alert.group)?;
        let mut row = writer.row(alert, group, alert.state(), &chooser);
        if alert.silenced_by == [silence.id.clone()] {
            // Do not repeat the page's own silence in each row.
            row.line.status = Html::default();
            row.by_linked = None;
            row.actions = None;
        }
        Some(row)
    });

    let list = alerts_url(request, &silence);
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
                list.with("state", "silenced").with("view", "flat").build(),
                format!("and {} more, as a table", number(alerts.len() - ALERTS_MAX)),
            )
        }),
        silence: view,
    };
    render(StatusCode::OK, &page)
}

/// Returns the names of the labels that do not help to tell the rows of `alerts` apart.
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
        ("state", Html::of(state.as_str())),
        ("starts", moment(silence.starts_at)),
        ("ends", moment(silence.ends_at)),
        ("changed", html!("{}{}", last_change(silence), moment(silence.updated_at))),
    ];

    facts.extend(history.description(&request.time, silence, state).map(|words| ("last held back", words)));
    facts.push(("id", html!("<span class=\"m\">{}</span>", Shown(silence.id.as_str()))));
    for (name, value) in &silence.annotations {
        facts.push(("annotation", html!("<span class=\"m\">{}</span>: {}", Shown(name), Linked(value))));
    }
    facts
}
