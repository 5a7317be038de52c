//! Acknowledges the alerts that a person saw: a few in one click, others from a page that lists them.
//!
//! Forms name each alert, so one that fires after the page was loaded is not covered. Only the choice "and later ones
//! like them" goes beyond the list.

use std::collections::{BTreeMap, BTreeSet};

use askama::Template;
use http::StatusCode;

use super::{
    done::{self, Change},
    saving,
};
use crate::{
    pipeline::on_call::{Expectations, has_heartbeat_name},
    state::silence::{Draft, Silences},
    web::{
        api::Answer,
        ui::{
            alerts::{filter::Filter, rows::alert_summary},
            context::Context,
            editor::{group_scopes::GroupScopes, lines::Lines, selection},
            html::{self, Html, Shown, count, cut, listing},
            layout::{Layout, Tab},
            request::{PageRequest, Pairs},
            response::{render, see_other},
            snapshot::ShownAlert,
        },
    },
};

/// More alerts than this are acknowledged only after a question.
pub const AT_ONCE_MAX: usize = 10;
/// Each alert may need a silence of its own.
const NAMED_MAX: usize = 500;
const LISTED_MAX: usize = 50;

#[derive(Template)]
#[template(path = "acknowledge.html")]
struct AcknowledgePage {
    layout: Layout,
    subject: String,
    warnings: Vec<Html>,
    /// The link to each alert, its summary, and who is on it already.
    alerts: Vec<(String, String, Option<String>)>,
    unlisted: usize,
    /// The form's hidden fields. Empty if the user may not acknowledge these alerts.
    fields: Vec<(String, String)>,
    /// The matchers of "and later ones like them", and how many other alerts they match now.
    later: Vec<Html>,
    others: usize,
    is_later: bool,
    needs_later: bool,
    needs_name: bool,
    action: String,
    cancel: String,
}

/// The page behind the link in a message, and the question before a wide acknowledgement. Changes nothing.
pub fn page(cx: &Context<'_>) -> Answer {
    let selected = selected(cx, &cx.request.query);
    if selected.is_empty() {
        return cx.not_found("Nothing to acknowledge: these alerts no longer fire.");
    }
    question(cx, &cx.request.query, &selected)
}

pub async fn submit(cx: &Context<'_>, silences: &Silences) -> Answer {
    let Context { request, snapshot, .. } = *cx;
    let target = if request.form.has("from") || request.form.has("filter") { &request.form } else { &request.query };
    let mut selected = selected(cx, target);
    let Some(first) = selected.first() else {
        let text = "<b>Nothing to acknowledge:</b> the alert no longer fires.";
        return saving::refused(cx, (StatusCode::CONFLICT, Html(text.to_owned())));
    };
    let is_later = request.form.has("later");
    if let Some(existing) = snapshot.acknowledgement(first)
        && !is_later
        && selected.iter().all(|alert| alert.is_acknowledged)
    {
        let ids = std::slice::from_ref(&existing.id);
        return see_other(&done::address(request, Change::AlreadyAcknowledged, ids).done());
    }
    selected.retain(|alert| is_later || !alert.is_acknowledged);
    if let Err(error) = selection::check_rights(&request.user, &selected) {
        return saving::refused(cx, saving::refusal(&error.into()));
    }
    let is_sure = request.form.has("sure") || (selected.len() <= AT_ONCE_MAX && warnings(cx, &selected).is_empty());
    let Some(author) = author(request).filter(|_| is_sure && (is_later || selected.len() <= NAMED_MAX)) else {
        return question(cx, target, &selected);
    };
    let all = if is_later { vec![selection::later_lines(cx, &selected)] } else { exact(cx, &selected) };
    let note = request.form.text("note").unwrap_or_default();
    let mut ids = Vec::new();
    for lines in &all {
        let draft = Draft::acknowledgement(lines.matchers(), author.to_owned(), note, request.time.now);
        match silences.set(draft, &request.user).await {
            Ok(id) => ids.push(id),
            Err(error) => {
                let (status, mut words) = saving::refusal(&error);
                if !ids.is_empty() {
                    words.0 += &format!(" Saved: {} of {} silences.", ids.len(), all.len());
                }
                return saving::refused(cx, (status, words));
            }
        }
    }
    let mut answer = see_other(&done::address(request, Change::Created, &ids).done());
    saving::remember_author(request, author, &mut answer);
    answer
}

fn question(cx: &Context<'_>, target: &Pairs, selected: &[&ShownAlert]) -> Answer {
    let Context { request, snapshot, .. } = *cx;
    let (mut warnings, mut fields) = (warnings(cx, selected), Vec::new());
    let own: Vec<&ShownAlert> =
        selected.iter().copied().filter(|alert| request.user.rights.cover(alert.labels())).collect();
    if own.len() < selected.len() && request.may_write() {
        let text = request.user.refusal("The others are left out.").to_string();
        warnings.push(Html(format!("{}", Shown(&text))));
    }
    let needs_later = own.len() > NAMED_MAX;
    let mut action = request.to("silences/acknowledge");
    if needs_later {
        warnings.push(Html(format!(
            "<b>More than {NAMED_MAX} alerts</b> can be acknowledged only with later ones like them. Or go back and filter the list."
        )));
        let kept = target.iter().filter(|(name, _)| !matches!(*name, "token" | "back"));
        action = kept.fold(action, |to, (name, value)| to.with(name, value));
    } else {
        fields.extend(own.iter().map(|alert| ("from".to_owned(), alert.entry.fingerprint().to_string())));
    }
    fields.extend((!own.is_empty()).then(|| ("sure".to_owned(), "1".to_owned())));
    let shown = if own.is_empty() { selected } else { &own };
    let listed = shown.iter().take(LISTED_MAX).map(|alert| {
        let href = request.to(&format!("why/{}", alert.entry.fingerprint())).done();
        let author = snapshot.acknowledgement(alert).map(|silence| cut(&silence.created_by, 40));
        (href, alert_summary(alert.labels()), author)
    });
    let later = selection::later_lines(cx, shown);
    let page = AcknowledgePage {
        layout: cx.layout(Tab::Alerts, "Acknowledge"),
        subject: count(shown.len(), "alert", "alerts"),
        warnings,
        alerts: listed.collect(),
        unlisted: shown.len().saturating_sub(LISTED_MAX),
        fields,
        others: selection::matched(cx, later.chosen()).saturating_sub(shown.len()),
        later: later.chosen().map(|line| line.shown(&later)).collect(),
        is_later: target.has("later"),
        needs_later,
        needs_name: author(request).is_none(),
        action: action.with("back", &request.back_field()).done(),
        cancel: request.back_or("alerts"),
    };
    render(StatusCode::OK, &page)
}

fn author(request: &PageRequest) -> Option<&str> {
    let typed = request.form.text("author").map(str::trim).filter(|name| !name.is_empty());
    request.user.name.as_deref().or(typed).or(request.author.as_deref())
}

/// The alerts with the fingerprints in `from`, of the list's group `from=g-ID`, or else those that `filter` matches. The
/// most severe come first.
fn selected<'s>(cx: &Context<'s>, target: &Pairs) -> Vec<&'s ShownAlert> {
    let mut selected: Vec<&ShownAlert> = if let Some(group) = GroupScopes::of(cx) {
        group.alerts
    } else if target.has("from") {
        let ids: BTreeSet<u64> = target.all("from").filter_map(|text| u64::from_str_radix(text, 16).ok()).collect();
        ids.into_iter().filter_map(|id| cx.snapshot.find(crate::alert::Fingerprint(id))).collect()
    } else {
        let filter = Filter::parse(target.all("filter"), None, std::iter::empty(), cx.mode);
        let is_valid = !filter.items.is_empty() && filter.matchers().count() == filter.items.len();
        cx.snapshot.alerts.iter().filter(|alert| is_valid && filter.matches(alert)).collect()
    };
    selected.sort_by_key(|alert| (alert.severity.rank(), alert.labels()));
    selected
}

/// The reasons to ask first, other than the number of alerts.
fn warnings(cx: &Context<'_>, selected: &[&ShownAlert]) -> Vec<Html> {
    let named =
        |names: BTreeSet<&str>| listing(names.into_iter().map(|name| format!("<bdi>{}</bdi>", Shown(&cut(name, 40)))));
    let receiver =
        |alert: &ShownAlert| cx.snapshot.groups_of(alert).first().map_or("", |group| &*group.info.receiver.name);
    let mut warnings = Vec::new();
    let team = |alert: &&ShownAlert| alert.labels().get("team").unwrap_or_else(|| receiver(alert)).to_owned();
    let teams: BTreeSet<String> = selected.iter().map(team).collect();
    if teams.len() > 1 {
        let teams = named(teams.iter().map(String::as_str).collect());
        warnings.push(Html(format!("<b>These are the alerts of several teams:</b> {teams}.")));
    }
    let expected = Expectations::of(&cx.config.route);
    let is_heartbeat = |alert: &&&ShownAlert| {
        has_heartbeat_name(alert.name())
            || has_heartbeat_name(receiver(alert))
            || expected.names().any(|name| name == alert.name())
    };
    let heartbeats: BTreeSet<&str> = selected.iter().filter(is_heartbeat).map(|alert| alert.name()).collect();
    if !heartbeats.is_empty() {
        warnings.push(Html(format!(
            "<b>{} is a heartbeat:</b> it is meant to fire always. Acknowledging stops its notifications for 24 h, and a \
             dead man’s switch that waits for them will page.",
            named(heartbeats)
        )));
    }
    warnings
}

/// The lines of silences that together match these alerts and no others. Alerts that differ only in the label with the
/// most values share one.
fn exact(cx: &Context<'_>, selected: &[&ShownAlert]) -> Vec<Lines> {
    if let Some(lines) = selection::allowed_exact_lines(cx, selected) {
        return vec![lines];
    }
    let names: BTreeSet<&str> = selected.iter().flat_map(|alert| alert.labels().names()).collect();
    let values =
        |name: &&str| selected.iter().map(|alert| selection::value(alert, name)).collect::<BTreeSet<_>>().len();
    let varying = names.into_iter().max_by_key(values);
    let mut kinds: BTreeMap<Vec<(&str, &str)>, Vec<&ShownAlert>> = BTreeMap::new();
    for alert in selected {
        kinds
            .entry(alert.labels().iter().filter(|(name, _)| Some(*name) != varying).collect())
            .or_default()
            .push(alert);
    }
    let each = |alerts: &[&ShownAlert]| {
        alerts.iter().filter_map(|alert| selection::allowed_exact_lines(cx, &[alert])).collect()
    };
    kinds
        .values()
        .flat_map(|alerts| selection::allowed_exact_lines(cx, alerts).map_or_else(|| each(alerts), |lines| vec![lines]))
        .collect()
}
