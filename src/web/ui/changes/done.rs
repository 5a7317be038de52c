//! The confirmation at the top of the page that follows a change of silences, with its Undo button.
//!
//! The page's URL describes the change, so the server keeps no state, and any node can show and undo it.

use std::{collections::BTreeSet, sync::Arc};

use crate::{
    pipeline::dispatch::Dispatcher,
    state::silence::{self, Silence, SilenceId, Silences, State, Window},
    web::ui::{
        address::{UrlBuilder, escaped},
        context::Context,
        html::{Html, Shown, bdi, count, cut, html, listing},
        layout::Done,
        node_names::node_name,
        request::PageRequest,
        shared::{
            acknowledgements::AT_ONCE_MAX,
            forecast::Forecast,
            former::{self, SILENCES_MAX},
            naming::alert_summary,
        },
        snapshot::{AlertState, ShownAlert},
    },
};

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Change {
    Created,
    Edited,
    Extended,
    Skipped,
    Expired,
    Restored,
    TakenOver,
    /// Nothing was created, because the alerts were acknowledged before.
    AlreadyAcknowledged,
    /// Nothing was created, because an equal silence exists.
    AlreadySilenced,
}

/// Each kind of change with its value of the parameter `done`.
const CHANGES: [(Change, &str); 9] = [
    (Change::TakenOver, "taken"),
    (Change::Created, "created"),
    (Change::Edited, "changed"),
    (Change::Extended, "extended"),
    (Change::Skipped, "skipped"),
    (Change::Expired, "expired"),
    (Change::Restored, "restored"),
    (Change::AlreadyAcknowledged, "already"),
    (Change::AlreadySilenced, "exists"),
];

/// Returns the URL of the page that confirms `change` of the silences `ids`. That is the page that the user came from,
/// or else the silence's page or the list of silences.
pub fn confirmation_url(request: &PageRequest, change: Change, ids: &[SilenceId]) -> UrlBuilder {
    confirmation_url_with(request, change, ids, None, ids.iter().map(|id| ("id", id.to_string())))
}

/// Returns the URL of the page that confirms a change of silences: the page that the user came from, or else the Why
/// page of `alert`. A user who acknowledges from a notification thus lands on the page with the runbook.
pub fn confirmation_url_at_alert(
    request: &PageRequest,
    change: Change,
    ids: &[SilenceId],
    alert: &ShownAlert,
) -> UrlBuilder {
    confirmation_url_with(request, change, ids, Some(alert), ids.iter().map(|id| ("id", id.to_string())))
}

/// Like [`confirmation_url`], for a change that Undo reverses. The URL records `former`, the times of the
/// silences before the change.
pub fn undoable_confirmation_url(request: &PageRequest, change: Change, former: &[(SilenceId, Window)]) -> UrlBuilder {
    let ids: Vec<SilenceId> = former.iter().map(|(id, _)| id.clone()).collect();
    confirmation_url_with(request, change, &ids, None, former.iter().map(|(id, old)| ("was", former::format(id, *old))))
}

fn confirmation_url_with(
    request: &PageRequest,
    change: Change,
    ids: &[SilenceId],
    alert: Option<&ShownAlert>,
    parameters: impl Iterator<Item = (&'static str, String)>,
) -> UrlBuilder {
    let to = match (&request.back, alert, ids) {
        (Some(back), ..) => back.url(request.root),
        (None, Some(alert), _) => request.to(&format!("why/{}", alert.entry.fingerprint())),
        (None, None, [id]) => request.to(&format!("silences/{}", escaped(id.as_str()))),
        (None, None, _) => request.to("silences").with("sort", "new"),
    };

    let to = to.with("done", CHANGES.iter().find(|(known, _)| *known == change).map_or("", |(_, name)| name));
    if (1..=SILENCES_MAX).contains(&ids.len()) {
        return parameters.fold(to, |to, (name, value)| to.with(name, &value));
    }

    let to = to.with("count", &ids.len().to_string());
    match ids {
        [first, .., last] if matches!(change, Change::Created | Change::TakenOver) => {
            to.with("id", first.as_str()).with("id", last.as_str())
        }
        _ => to,
    }
}

/// Returns the silences that were just changed, as the URL of the confirmation page identifies them. If many were
/// created at once, the URL has only the first id, the last id and a count. The rest are found by author and time.
fn named(request: &PageRequest, silences: &Silences) -> Vec<(Arc<Silence>, State)> {
    let ids = request.query.all("id").chain(former::ids(request)).take(SILENCES_MAX);
    let found: Vec<_> = ids.filter_map(|id| silences.get(id)).collect();

    let Some(count) = request.query.text("count") else { return found };
    let [(first, _), (last, _)] = &*found else { return Vec::new() };

    let mut batch = silences.query(&silence::Query::default());
    batch.retain(|(silence, _)| {
        silence.created_by == first.created_by && (first.updated_at..=last.updated_at).contains(&silence.updated_at)
    });

    // If the count differs, the range includes an unrelated silence, which Undo must not end.
    if count.parse() == Ok(batch.len()) { batch } else { Vec::new() }
}

/// Builds the confirmation of the change in the URL. Returns `None` if the URL names no change, or if the silences are
/// no longer as the change left them.
pub fn confirmation(cx: &Context<'_>, silences: &Silences, dispatcher: &Dispatcher) -> Option<Done> {
    let request = cx.request;
    let (change, _) = CHANGES.into_iter().find(|(_, name)| request.query.text("done") == Some(name))?;
    let changed: Vec<Arc<Silence>> = named(request, silences)
        .into_iter()
        .filter(|(_, state)| (*state == State::Expired) == (change == Change::Expired))
        .map(|(silence, _)| silence)
        .collect();

    let text = match changed.first() {
        None => counted(change, request.query.text("count")?.parse().ok()?),
        Some(_) if change == Change::Expired => expired(cx, dispatcher, &changed),
        Some(first) => saved(cx, change, first, &changed),
    };

    let (undo_path, undo_fields) = match change {
        _ if !request.may_write() => ("", Vec::new()),
        Change::Created | Change::Restored => {
            let fields = |silence: &Arc<Silence>| [("id", silence.id.to_string()), ("was", former::times(silence))];
            ("silences/expire", changed.iter().flat_map(fields).collect())
        }
        _ => ("silences/restore", undo_fields(silences, request, change, &changed)),
    };

    Some(Done { text: html!("{}{}", text, unreachable_nodes(cx)), undo_path, undo_fields })
}

/// The fields of the Undo form; empty if nothing can be undone.
fn undo_fields(
    silences: &Silences,
    request: &PageRequest,
    change: Change,
    changed: &[Arc<Silence>],
) -> Vec<(&'static str, String)> {
    let texts = request.query.all("was").take(SILENCES_MAX);
    if change != Change::Expired {
        let fields =
            |(text, silence): (&str, &Arc<Silence>)| [("times", text.to_owned()), ("was", former::times(silence))];
        return texts.zip(changed).flat_map(fields).collect();
    }

    let restorable = texts.filter(|text| former::expired(silences, request, text).is_some());
    restorable.map(|text| ("was", text.to_owned())).collect()
}

fn counted(change: Change, n: usize) -> Html {
    let silences = count(n, "silence", "silences");
    match change {
        Change::Expired if n == 0 => html!("<b>The silence had already ended.</b>"),
        Change::Restored if n == 0 => html!("<b>Nothing to undo:</b> the silence would have ended by now."),
        Change::Expired => html!("<b>{} ended.</b>", silences),
        Change::Restored => html!("<b>{} made again,</b> until the same time as before.", silences),
        Change::AlreadySilenced => html!("<b>These {} exist already.</b> No further ones were made.", silences),
        _ => html!("<b>{} created,</b> one for each alert.", silences),
    }
}

fn saved(cx: &Context<'_>, change: Change, first: &Silence, all: &[Arc<Silence>]) -> Html {
    let time = &cx.request.time;
    let from = time.short(first.starts_at);
    let until = time.short(first.ends_at);

    let is_silenced = |alert: &&ShownAlert| all.iter().any(|silence| alert.silenced_by.contains(&silence.id));
    let silenced: Vec<_> = cx.snapshot.alerts.iter().filter(is_silenced).collect();
    let alerts = count(silenced.len(), "alert", "alerts");

    let schedule = all.iter().find_map(|silence| silence.schedule()).map(|(schedule, _)| schedule.describe());
    let href = cx.request.to(&format!("silences/{}", escaped(first.id.as_str()))).build();
    let silence = html!("<a href=\"{}\">Silence</a>", href);
    let author = bdi(&first.created_by);
    let verb = if change == Change::Edited { "changed" } else { "created" };

    let text = match change {
        Change::AlreadyAcknowledged => html!("<b>{} is already on it,</b> since {}.", author, from),
        Change::AlreadySilenced => {
            html!(
                "<b><a href=\"{}\">This silence</a> exists already,</b> until {}. No second one was made.",
                href,
                until
            )
        }
        Change::Extended => html!("<b>{} extended</b> until {}.", silence, until),
        Change::Skipped => html!("<b>{} skipped once;</b> it next begins {}.", silence, from),
        _ if first.state(time.now) == State::Pending && all.len() == 1 => {
            html!("<b>{} {};</b> it begins {}.", silence, verb, from)
        }
        _ if all.iter().all(|silence| silence.acknowledgement().is_some()) => {
            let list = cx.request.to("alerts").with("state", "acknowledged").build();
            let later = later_ones(cx, first, &silenced);
            html!(
                "<b>{} acknowledged by {}:</b> no reminders until resolved, for up to 24 h. {} <a \
                 href=\"{}\">Show acknowledged</a>",
                alerts,
                author,
                later,
                list
            )
        }
        _ if all.len() > 1 + usize::from(schedule.is_some()) => match change {
            Change::Created => {
                // A repeated silence is saved together with its next window, so count distinct matcher sets.
                let mut distinct: Vec<_> = all.iter().map(|silence| &silence.matcher_sets).collect();
                distinct.sort_unstable();
                distinct.dedup();
                html!("{} They last until {}.", counted(change, distinct.len()), until)
            }
            _ => counted(change, all.len()),
        },
        _ => html!("<b>{} {}; silences {}</b> until {}.", silence, verb, alerts, until),
    };

    let repeats = schedule.map(|schedule| html!(" Repeats {}.", Shown(&schedule)));
    html!("{}{}{}", subject(cx, &silenced), text, repeats)
}

/// Returns a sentence that says whether the acknowledgement `silence` also covers similar alerts that fire later. If it
/// does not, the sentence may link to a form that acknowledges those too.
fn later_ones(cx: &Context<'_>, silence: &Silence, alerts: &[&ShownAlert]) -> Html {
    if silence.matcher_sets.iter().flatten().all(|matcher| matcher.name() != silence::LABEL_NAMES) {
        return html!("Later ones like them are covered too.");
    }
    if !(1..=AT_ONCE_MAX).contains(&alerts.len()) {
        return html!("New alerts still notify.");
    }

    let to = cx.request.to("silences/acknowledge").with("later", "1");
    let to = alerts.iter().fold(to, |to, alert| to.with("from", &alert.entry.fingerprint().to_string()));
    html!("New alerts still notify. <a href=\"{}\">Acknowledge similar ones too</a>", to.build())
}

fn expired(cx: &Context<'_>, dispatcher: &Dispatcher, all: &[Arc<Silence>]) -> Html {
    let headline = match all {
        _ if all.iter().all(|silence| silence.acknowledgement().is_some()) => html!("<b>Handed back.</b>"),
        [one] if one.schedule().is_some() => html!("<b>The silence no longer repeats.</b>"),
        [_] => html!("<b>Silence ended.</b>"),
        _ => counted(Change::Expired, all.len()),
    };

    // A silence that was expired before it began has equal start and end.
    let begun = || all.iter().filter(|silence| silence.starts_at < silence.ends_at);
    let alerts: Vec<_> =
        cx.snapshot.alerts.iter().filter(|alert| begun().any(|old| old.matches(alert.labels()))).collect();
    let (active, suppressed): (Vec<_>, Vec<_>) = alerts.iter().partition(|alert| alert.state() == AlertState::Active);

    let forecast = Forecast::new(cx, dispatcher).text_after_end(&active, &suppressed);
    html!("{}{} {}", subject(cx, &alerts), headline, forecast)
}

/// Returns a line that names the `alerts` affected by a change, because their rows may have moved.
fn subject(cx: &Context<'_>, alerts: &[&ShownAlert]) -> Html {
    if let [alert] = alerts {
        let href = cx.request.to(&format!("why/{}", alert.entry.fingerprint())).build();
        return html!("<p><a href=\"{}\">{}</a></p>", href, Shown(&alert_summary(alert.labels())));
    }

    let names: BTreeSet<&str> = alerts.iter().map(|alert| alert.name()).filter(|name| !name.is_empty()).collect();
    html!("<p>{}</p>", listing(names.into_iter().map(|name| bdi(&cut(name, 60)))))
}

/// Names the nodes that are down and so have not received the change.
fn unreachable_nodes(cx: &Context<'_>) -> Html {
    let down = cx.cluster().members.into_iter().filter(|member| member.state == "down");
    let names = listing(down.map(|member| node_name(&cx.cluster(), &member.name)));
    if names.is_empty() { names } else { html!(" Not known yet on {}: unreachable.", names) }
}
