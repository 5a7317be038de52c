//! Acknowledges the alerts that a user has seen: a few with one click, others from a confirmation page that lists them.
//!
//! Forms name each alert, so an alert that fires after the page was loaded is not covered. Only the choice "and later
//! ones like them" goes beyond the listed alerts.

use std::collections::{BTreeMap, BTreeSet};

use askama::Template;
use http::StatusCode;

use super::linked::Linked;
use crate::{
    alert::Answered,
    state::silence::{Draft, SilenceId, Silences},
    web::{
        api::Answer,
        ui::{
            address::Pairs,
            changes::{
                done::{self, Change},
                group_scopes::GroupScopes,
                heartbeats,
                lines::Lines,
                saving, selection, sight,
            },
            context::Context,
            html::{self, Html, Shown, bdi, count, cut, html, label, listing, push_html},
            layout::{Layout, Tab, reached},
            list::{texts::RowText, title::LabelChooser},
            request::PageRequest,
            response::{render, see_other},
            shared::{
                acknowledgements::{AT_ONCE_MAX, author, is_taken},
                held, link_filter,
            },
            snapshot::{ShownAlert, Snapshot},
        },
    },
};

/// The maximum number of alerts that are acknowledged individually. Each may need a silence of its own.
const NAMED_MAX: usize = 500;
const LISTED_MAX: usize = 50;

#[derive(Template)]
#[template(path = "acknowledge.html")]
struct AcknowledgePage {
    layout: Layout,
    subject: String,
    warnings: Vec<Html>,
    alerts: Vec<Listed>,
    unlisted: usize,
    may_acknowledge: bool,
    are_ticked: bool,
    /// The number of listed alerts that somebody else has acknowledged.
    taken: usize,
    /// The matchers that apply if the user chooses to also acknowledge similar alerts that fire later.
    later: Vec<Html>,
    others: usize,
    /// A phrase such as `on any pod`, which names the labels that are ignored if similar later alerts are acknowledged
    /// too.
    dropped: Option<String>,
    is_later: bool,
    needs_later: bool,
    needs_name: bool,
    note: String,
    action: String,
    cancel: String,
}

struct Listed {
    id: String,
    /// The alert's severity, name and distinguishing labels.
    title: Html,
    receivers: String,
    /// The author of the alert's current acknowledgement, if it has one.
    author: Option<String>,
}

/// Renders the page that asks the user to confirm an acknowledgement; it changes nothing itself. The link in a
/// notification leads here, and so does a button that would acknowledge too much for one click.
pub fn page(cx: &Context<'_>) -> Answer {
    let Some(Linked { alerts: selected, is_uncertain }) = selected(cx, &cx.request.query) else {
        return cx.not_found("This link is cut off or damaged. Look for the alerts on the Alerts page.");
    };
    if selected.is_empty() {
        return in_doubt(cx, &cx.request.query)
            .unwrap_or_else(|| cx.not_found("Nothing to acknowledge: these alerts no longer fire."));
    }

    confirmation_page(cx, &cx.request.query, &selected, is_uncertain)
}

pub async fn submit(cx: &Context<'_>, silences: &Silences) -> Answer {
    let Context { request, snapshot, .. } = *cx;
    let target = if request.form.has("from") || request.form.has("filter") { &request.form } else { &request.query };
    if !["from", "filter", "by"].into_iter().any(|name| target.has(name)) {
        let text = html!("<b>No alert is ticked.</b> Go back, and tick those that you are on.");
        return saving::refused(cx, (StatusCode::CONFLICT, text));
    }

    let mut selected = selected(cx, target).map(|linked| linked.alerts).unwrap_or_default();
    let Some(&first) = selected.first() else {
        let text = html!("<b>Nothing to acknowledge:</b> the alert no longer fires.");
        return in_doubt(cx, target).unwrap_or_else(|| saving::refused(cx, (StatusCode::CONFLICT, text)));
    };

    let is_later = request.form.has("later");
    let takes_over = request.form.has("take") || request.query.has("take");
    let is_open =
        |alert: &&ShownAlert| is_later || !alert.is_acknowledged || (takes_over && is_taken(request, snapshot, alert));
    if let Some(existing) = snapshot.acknowledgement(first)
        && !selected.iter().any(is_open)
    {
        let ids = std::slice::from_ref(&existing.id);
        return see_other(&done::confirmation_url_at_alert(request, Change::AlreadyAcknowledged, ids, first).build());
    }

    selected.retain(is_open);
    if let Err(error) = selection::check_rights(&request.user, &selected) {
        return saving::refused(cx, saving::refusal(&error.into()));
    }

    let is_plain = !takes_over && !sight::wants_confirmation(request) && selected.len() <= AT_ONCE_MAX;
    let is_sure = request.form.has("sure") || (is_plain && warnings(cx, &selected).is_empty());
    let fits = is_later || selected.len() <= NAMED_MAX;
    let author = match author(request) {
        Some(author) if is_sure && fits => author,
        _ => return confirmation_page(cx, target, &selected, false),
    };

    let all = if is_later { vec![selection::later_lines(cx, &selected)] } else { exact(cx, &selected) };
    let ids = match save_all(request, silences, &all, author).await {
        Ok(ids) => ids,
        Err(refusal) => return saving::refused(cx, refusal),
    };

    if takes_over {
        end_replaced(cx, silences, &selected).await;
    }

    let change = if takes_over { Change::TakenOver } else { Change::Created };
    let mut answer = see_other(&done::confirmation_url_at_alert(request, change, &ids, first).build());
    saving::remember_author(request, author, &mut answer);
    answer
}

/// Saves one acknowledgement silence for each set of matchers in `all`, and returns their ids. Stops at the first that
/// cannot be saved.
async fn save_all(
    request: &PageRequest,
    silences: &Silences,
    all: &[Lines],
    author: &str,
) -> Result<Vec<SilenceId>, (StatusCode, Html)> {
    let note = request.form.text("note").unwrap_or_default();

    let form_key = request.form_key();
    let mut ids = Vec::new();
    for lines in all {
        let draft = Draft::acknowledgement(lines.matchers(), author.to_owned(), note, request.time.now);
        let key = format!("{form_key} {:?}", draft.matchers);
        match silences.set_once(draft, &request.user, &key).await {
            Ok(id) => ids.push(id),
            Err(error) => {
                let (status, mut words) = saving::refusal(&error);
                if !ids.is_empty() {
                    push_html!(words, " Saved: {} of {} silences.", ids.len(), all.len());
                }
                return Err((status, words));
            }
        }
    }
    Ok(ids)
}

/// Expires the earlier acknowledgements of `taken`, the alerts that the user has taken over from somebody else. An
/// acknowledgement that also covers other alerts stays.
async fn end_replaced(cx: &Context<'_>, silences: &Silences, taken: &[&ShownAlert]) {
    let mut counts = BTreeMap::new();
    for old in
        taken.iter().flat_map(|alert| cx.snapshot.silences_of(alert)).filter(|old| old.acknowledgement().is_some())
    {
        *counts.entry(&old.id).or_insert(0) += 1;
    }

    for (id, count) in counts {
        if cx.snapshot.silenced_counts.get(id) == Some(&count) {
            // An acknowledgement that this user may not end stays. The pages show only the newest one.
            let _ = silences.expire(id.as_str(), &cx.request.user).await;
        }
    }
}

/// Returns an error page if the alerts to acknowledge do not fire on this node, but may in fact still fire. That
/// happens if the node may have missed their latest post, or is cut off from its cluster. `target` holds the request
/// parameters that select the alerts.
fn in_doubt(cx: &Context<'_>, target: &Pairs) -> Option<Answer> {
    let matchers = link_filter::matchers(cx, target).ok()?;
    let mut held = cx.held();
    held.retain(|entry| matchers.iter().all(|matcher| matcher.matches(entry.labels())));
    held.retain(|entry| !target.has("from") || target.all("from").any(|id| id == entry.fingerprint().to_string()));

    let text = if !held.is_empty() {
        held::text(cx, &held)
    } else if reached(&cx.cluster()) == Answered::Few {
        html!("This node cannot tell whether these alerts fire.")
    } else {
        return None;
    };
    Some(saving::refused(cx, (StatusCode::CONFLICT, html!("{} Try again later, or on another node.", text))))
}

fn confirmation_page(cx: &Context<'_>, target: &Pairs, selected: &[&ShownAlert], is_uncertain: bool) -> Answer {
    let Context { request, snapshot, .. } = *cx;
    let own: Vec<&ShownAlert> =
        selected.iter().copied().filter(|alert| request.user.rights.cover(alert.labels())).collect();

    let mut warnings = warnings(cx, &own);
    if is_uncertain && !own.is_empty() {
        warnings.push(html!(
            "<b>These alerts fire, but they may belong to other messages.</b> Tick those that you are on."
        ));
    }
    if own.len() < selected.len() {
        let advice = if own.is_empty() { "None of these is such an alert." } else { "The others are left out." };
        let text = if request.may_write() {
            request.user.refusal(advice).to_string()
        } else {
            "You may only read, so you cannot acknowledge. Ask somebody who may silence these alerts.".to_owned()
        };
        warnings.push(Html::of(Shown(&text)));
    }

    let needs_name = author(request).is_none();
    if needs_name && request.form.has("author") {
        warnings.push(html!("<b>Your name is missing.</b>"));
    }

    let needs_later = own.len() > NAMED_MAX;
    let mut action = request.to("silences/acknowledge");
    if needs_later {
        warnings.push(html!(
            "<b>More than {} alerts</b> can be acknowledged only with later ones like them. Or go back and \
             filter the list.",
            NAMED_MAX
        ));
        let kept = target.iter().filter(|(name, _)| !matches!(*name, "token" | "back"));
        action = kept.fold(action, |to, (name, value)| to.with(name, value));
        action = action.with("filter", "{}");
    }

    let shown = if own.is_empty() { selected } else { &own };
    let first = || shown.iter().take(if shown.len() > NAMED_MAX { LISTED_MAX } else { NAMED_MAX });
    let chooser = LabelChooser::of_labels(first().map(|alert| alert.labels()).collect());

    let later = selection::later_lines(cx, shown);
    let page = AcknowledgePage {
        layout: cx.layout(Tab::Alerts, "Acknowledge"),
        subject: count(shown.len(), "alert", "alerts"),
        warnings,
        alerts: first().map(|alert| listed(snapshot, alert, &chooser)).collect(),
        unlisted: shown.len() - first().len(),
        may_acknowledge: !own.is_empty(),
        are_ticked: !is_uncertain,
        taken: first().filter(|alert| is_taken(request, snapshot, alert)).count(),
        others: selection::matched(cx, later.chosen()).saturating_sub(shown.len()),
        later: later.chosen().map(|line| line.shown(&later)).collect(),
        dropped: selection::on_any(&later, shown),
        is_later: target.has("later"),
        needs_later,
        needs_name,
        note: request.form.text("note").unwrap_or_default().to_owned(),
        action: action.with("back", &request.back_field()).build(),
        cancel: request.back_or("alerts"),
    };
    render(StatusCode::OK, &page)
}

fn listed(snapshot: &Snapshot, alert: &ShownAlert, among: &LabelChooser<'_>) -> Listed {
    let mut title = html!("{} {}<b>{}</b>", alert.severity.mark(), alert.severity.tag(), bdi(alert.name()));
    let (labels, _) = among.fitting(alert.labels(), &RowText::default(), 60);
    for (name, value) in labels {
        push_html!(title, " {}", label(name, &cut(value, 256)));
    }

    let groups = snapshot.groups_of(alert).into_iter().filter(|group| group.has_integrations());
    Listed {
        id: alert.entry.fingerprint().to_string(),
        title,
        receivers: groups.map(|group| &*group.info.receiver.name).collect::<Vec<_>>().join(", "),
        author: snapshot.acknowledgement(alert).map(|silence| cut(&silence.created_by, 40)),
    }
}

/// Returns the alerts to acknowledge, the most severe first: those of the list's group `from=g-ID`, those with the
/// fingerprints in `from`, or else those of a notification's link. Returns `None` if that link is invalid.
fn selected<'s>(cx: &Context<'s>, target: &Pairs) -> Option<Linked<'s>> {
    let named = |alerts| Linked { alerts, is_uncertain: false };
    let mut selected = if let Some(group) = GroupScopes::of(cx) {
        named(group.alerts)
    } else if target.has("from") {
        let ids: BTreeSet<u64> = target.all("from").filter_map(|text| u64::from_str_radix(text, 16).ok()).collect();
        named(ids.into_iter().filter_map(|id| cx.snapshot.find(crate::alert::Fingerprint(id))).collect())
    } else {
        Linked::of(cx, target)?
    };

    selected.alerts.sort_by_key(|alert| (alert.severity.rank(), alert.labels()));
    Some(selected)
}

/// Returns warnings about acknowledging the `selected` alerts, such as that they belong to several teams. With any
/// warning the user has to confirm, however few the alerts are.
fn warnings(cx: &Context<'_>, selected: &[&ShownAlert]) -> Vec<Html> {
    let named = |names: BTreeSet<&str>| listing(names.into_iter().map(|name| bdi(&cut(name, 40))));

    let mut warnings = Vec::new();
    let teams: BTreeSet<&str> = selected.iter().filter_map(|alert| alert.labels().get("team")).collect();
    let groups = selected
        .iter()
        .filter_map(|alert| cx.snapshot.groups_of(alert).into_iter().find(|group| group.has_integrations()));
    let receivers: BTreeSet<&str> = groups.map(|group| &*group.info.receiver.name).collect();

    if teams.len() > 1 {
        warnings.push(html!("<b>These are the alerts of several teams:</b> {}.", named(teams)));
    } else if receivers.len() > 1 && selected.iter().any(|alert| alert.labels().get("team").is_none()) {
        warnings.push(html!("<b>These alerts go to different receivers:</b> {}.", named(receivers)));
    }

    warnings.extend(heartbeats::warning(cx, selected, "For up to 24 h, acknowledging"));
    warnings
}

/// Returns the matchers of one or more silences that together match exactly the `selected` alerts. To need fewer
/// silences, it picks the label with the most distinct values, such as `pod`. Alerts that differ only in that label
/// share a silence.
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
