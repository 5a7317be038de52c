//! One silence as the pages show it: its matchers, its effect, its times and its buttons.

use std::collections::{BTreeMap, HashMap};

use super::last_silenced::LastSilenced;
use crate::{
    alert::{Labels, matcher::Matcher},
    state::silence::{self, Act, Silence, SilenceId, Silences, State},
    web::ui::{
        address::{UrlBuilder, escaped},
        changes::saving,
        html::{Html, Icon, Linked, Shown, bdi, cut, html, matcher_of, number, shown_text},
        request::PageRequest,
        severities::SeverityCounts,
        shared::{
            forecast, former,
            naming::{affected, is_technical},
            silence_text::{matchers, short_matcher},
        },
        snapshot::{ShownAlert, Snapshot},
        times::LocalTime,
    },
};

/// A silence that matches alerts and ends within this time gets a warning.
const SOON: chrono::TimeDelta = chrono::TimeDelta::minutes(15);

/// One silence of a list, for `silence.html`.
pub struct SilenceView {
    pub id: String,
    pub href: String,
    /// The comment, or else the id, as short plain text for titles and the accessible names of buttons.
    pub plain: String,
    pub matchers: Vec<Html>,
    /// The silence's less important matchers, which the list hides until the user expands them.
    pub folded: Vec<Html>,
    pub effect: Html,
    /// The forecast of who is notified after the silence ends. It is set only in the list, for a silence that ends
    /// soon.
    pub forecast: Html,
    pub comment: Html,
    pub author: Html,
    /// When the silence was last changed, and by whom unless that change was its creation.
    pub made: Html,
    pub time: Html,
    /// For an active silence: the percentage of its duration that is left, and whether it ends soon.
    pub left: Option<(i64, bool)>,
    pub edit: Option<String>,
    pub extend: Option<String>,
    pub expire: Option<String>,
    pub hand_back: Option<String>,
    pub skip: Option<String>,
    pub recreate: Option<String>,
    /// Whether the silence is shown on its own page, where it has no checkbox and no link.
    pub is_alone: bool,
}

/// For each active silence, the number of current alerts that it matches, by severity.
pub struct Effects(HashMap<SilenceId, SeverityCounts>);

impl Effects {
    pub fn of(snapshot: &Snapshot) -> Self {
        let mut effects: HashMap<SilenceId, SeverityCounts> = HashMap::new();
        for alert in &snapshot.alerts {
            for id in &alert.silenced_by {
                effects.entry(id.clone()).or_default().add(&alert.severity);
            }
        }
        Effects(effects)
    }

    /// Returns the number of alerts that the silence `id` matches, and a text that counts those above warning.
    pub fn get(&self, id: &SilenceId) -> (usize, String) {
        self.0.get(id).map(|counts| (counts.total(), counts.serious())).unwrap_or_default()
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
        silences: &Silences,
        silence: &Silence,
        state: State,
        effects: &Effects,
        history: &LastSilenced,
    ) -> Self {
        let path = format!("silences/{}", escaped(silence.id.as_str()));
        let may_change = request.user.may_change(silence).is_ok();
        let url = |act: &str, applies: bool| (may_change && applies).then(|| request.to(&format!("{path}{act}")));
        let link = |act, applies| url(act, applies).map(UrlBuilder::build);
        let button = |act, applies| url(act, applies).map(|to| to.with("was", &former::times(silence)).build());

        let is_over = state == State::Expired;
        // The editor cannot show several matcher sets.
        let editable = silence.matchers().is_some();
        let is_acknowledged = state == State::Active && silence.acknowledgement().is_some();
        let schedule = if state == State::Pending { silence.schedule() } else { None };

        // Drop the prefix that marks an acknowledgement or a schedule, because `timing` describes it.
        let note = if is_acknowledged { silence.acknowledgement() } else { silence.schedule().map(|(_, text)| text) };
        let comment = note.unwrap_or_else(|| silence.free_text());

        let (matchers, folded) = split_matchers(silence);

        SilenceView {
            id: silence.id.as_str().to_owned(),
            href: request.to(&path).build(),
            plain: shown_text(&cut(if comment.is_empty() { silence.id.as_str() } else { comment }, 60)),
            matchers,
            folded,
            effect: effect(request, snapshot, silence, state, effects, history),
            forecast: Html::default(),
            comment: if comment.is_empty() {
                html!("<span class=\"dim\">no comment</span>")
            } else {
                Html::of(Linked(comment))
            },
            author: if silence.created_by.is_empty() {
                html!("<span class=\"dim\">nobody</span>")
            } else {
                bdi(&silence.created_by)
            },
            made: html!("{}{}", last_change(silence), request.time.short(silence.updated_at)),
            time: timing(&request.time, silences, silence, state),
            left: (state == State::Active && !is_acknowledged).then(|| left(&request.time, silence)),
            edit: link("/edit", editable && !is_over),
            extend: button("/extend", editable && state == State::Active && !is_acknowledged),
            hand_back: button("/expire", is_acknowledged),
            skip: button("/skip", editable && schedule.is_some()),
            expire: link("/expire", !is_over),
            recreate: link("/edit", editable && is_over),
            is_alone: false,
        }
    }

    /// Returns the view for the page of `silence`, which has all its matchers in full.
    pub fn alone(self, silence: &Silence) -> Self {
        SilenceView { matchers: matchers(silence, matcher_of), folded: Vec::new(), is_alone: true, ..self }
    }
}

/// Splits the matchers of `silence` into visible and collapsed ones. A silence made for selected alerts has a matcher
/// for each of their labels. If several of those labels mean little to a reader, their matchers are collapsed.
fn split_matchers(silence: &Silence) -> (Vec<Html>, Vec<Html>) {
    let own = silence.matchers().unwrap_or_default();
    let labels = Labels::from_pairs(BTreeMap::from_iter(own.iter().map(|matcher| (matcher.name(), matcher.value()))));
    let is_folded = |matcher: &Matcher| is_technical(&labels, (matcher.name(), matcher.value()));

    let is_exact = own.iter().any(|matcher| matcher.name() == silence::LABEL_NAMES);
    if !is_exact || affected(&labels).is_empty() || own.iter().filter(|matcher| is_folded(matcher)).count() < 2 {
        return (matchers(silence, short_matcher), Vec::new());
    }

    let mut shown = Vec::new();
    let mut folded = Vec::new();
    for (matcher, html) in own.iter().zip(matchers(silence, short_matcher)) {
        if is_folded(matcher) || matcher.name() == silence::LABEL_NAMES { folded.push(html) } else { shown.push(html) }
    }
    (shown, folded)
}

/// Returns the words before the time of the last change, such as "edited by ann at". Returns `None` unless a named user
/// has changed the silence after its creation.
pub fn last_change(silence: &Silence) -> Option<Html> {
    let update = silence.last_update().filter(|update| update.act != Act::Created)?;
    Some(html!("{} by <bdi>{}</bdi> at ", update.act.as_str(), Shown(&update.by)))
}

pub fn ends_soon(request: &PageRequest, silence: &Silence) -> bool {
    forecast::latest_end(silence) - request.time.now <= SOON
}

pub fn silenced<'s>(snapshot: &'s Snapshot, silence: &Silence) -> Vec<&'s ShownAlert> {
    snapshot.alerts.iter().filter(|alert| alert.silenced_by.contains(&silence.id)).collect()
}

fn left(time: &LocalTime, silence: &Silence) -> (i64, bool) {
    let whole = (silence.ends_at - silence.starts_at).num_milliseconds().max(1);
    let rest = (silence.ends_at - time.now).num_milliseconds().clamp(0, whole);
    (rest.saturating_mul(100) / whole, silence.ends_at - time.now <= SOON)
}

fn timing(time: &LocalTime, silences: &Silences, silence: &Silence, state: State) -> Html {
    if let (State::Pending, Some((schedule, _))) = (state, silence.schedule()) {
        let wait = time.until(silence.starts_at);
        let start = time.short(silence.starts_at);
        return html!("<b>{}</b><br>next in {}, {}", Shown(&schedule.describe()), wait, start);
    }

    match state {
        State::Active if silence.acknowledgement().is_some() => html!(
            "<b><bdi>{}</bdi> is on it</b> since {}<br>until resolved, {} at the latest",
            Shown(&cut(&silence.created_by, 40)),
            time.short(silence.starts_at),
            time.short(forecast::latest_end(silence))
        ),
        State::Active => {
            // A plain silence's comment can read like a schedule, but only a series has a next window.
            let running = || saving::next_window(silences, silence).and(silence.former_schedule());
            let schedule = silence.schedule().map(|(schedule, _)| schedule).or_else(running);
            let series = schedule.map(|it| html!("a window of the series <b>{}</b><br>", Shown(&it.describe())));
            html!("{}ends in <b>{}</b>, {}", series, time.until(silence.ends_at), time.short(silence.ends_at))
        }
        State::Pending => html!(
            "starts in <b>{}</b>, {}; ends {}",
            time.until(silence.starts_at),
            time.short(silence.starts_at),
            time.short(silence.ends_at)
        ),
        State::Expired => html!("ended <b>{}</b> ago, {}", time.ago(silence.ends_at), time.short(silence.ends_at)),
    }
}

/// Describes how many alerts the silence matches now, or when it last suppressed one.
fn effect(
    request: &PageRequest,
    snapshot: &Snapshot,
    silence: &Silence,
    state: State,
    effects: &Effects,
    history: &LastSilenced,
) -> Html {
    let list = |n: usize, words: Html| {
        let to = alerts_url(request, silence);
        let all = ["active", "silenced", "inhibited", "muted"];
        let to = all.iter().fold(to, |to, state| to.with("state", state)).build();

        // The list's filter cannot exclude further labels, so an exact silence links to its own page.
        let is_exact = silence.matcher_sets.iter().flatten().any(|matcher| matcher.name() == silence::LABEL_NAMES);
        let to = if is_exact { request.to(&format!("silences/{}", escaped(silence.id.as_str()))).build() } else { to };
        if n == 0 || silence.matchers().is_none() { words } else { html!("<a href=\"{}\">{}</a>", to, words) }
    };
    let serious = |words: String| (!words.is_empty()).then(|| html!(", <b class=\"crit\">{}</b>", words));

    match state {
        State::Active => {
            let (n, worst) = effects.get(&silence.id);
            if n == 0 {
                let before = history.remark(&request.time, silence, state);
                return html!("<span class=\"warn\">{} silences nothing now</span>{}", Icon("warn", "f"), before);
            }

            let words = list(n, html!("silences <b>{}</b> now", number(n)));
            let soon = if ends_soon(request, silence) {
                html!("; <span class=\"warn\">{} ends soon</span>", Icon("wait", ""))
            } else {
                Html::default()
            };
            html!("<span class=\"suppressed\">{} {}</span>{}{}", Icon("silenced", ""), words, serious(worst), soon)
        }
        State::Pending => {
            let n = matching(snapshot, silence).len();
            list(n, html!("would silence <b>{}</b> now", number(n)))
        }
        State::Expired => history.remark(&request.time, silence, state),
    }
}

/// Returns the URL of the list of alerts, filtered by the silence's matchers on label values.
pub fn alerts_url(request: &PageRequest, silence: &Silence) -> UrlBuilder {
    let matchers = silence.matchers().unwrap_or_default().iter();
    let filters = matchers.filter(|m| !silence::limits_label_names(m.name(), m.op(), m.value()));
    filters.fold(request.to("alerts"), |to, matcher| to.with("filter", &matcher.to_string()))
}
