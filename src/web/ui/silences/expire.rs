//! Expires one or several silences, after a confirmation that names the receivers that will be notified.

use std::{
    collections::{BTreeSet, HashSet},
    sync::Arc,
};

use askama::Template;
use chrono::TimeDelta;
use http::StatusCode;

use super::{
    last_silenced::LastSilenced,
    view::{Effects, SilenceView},
};
use crate::{
    pipeline::dispatch::Dispatcher,
    state::silence::{ExpireError, Silence, SilenceId, Silences, State, Window},
    web::{
        api::Answer,
        ui::{
            address::escaped,
            changes::{
                done::{self, Change},
                saving, sight, successor,
            },
            context::Context,
            html::{self, Html, Shown, bdi, count, html, listing, number},
            layout::{Layout, Tab},
            response::{render, see_other},
            severities::SeverityCounts,
            shared::{acknowledgements::is_of_colleague, forecast::Forecast, former, naming::alert_summary},
            snapshot::ShownAlert,
        },
    },
};

/// The maximum number of silences that one request expires.
const AT_ONCE_MAX: usize = 500;
/// The time within which a form may arrive a second time. A silence that ended earlier was ended by something else.
const REPEATED_WITHIN: TimeDelta = TimeDelta::minutes(1);

#[derive(Template)]
#[template(path = "expire.html")]
struct ExpirePage {
    layout: Layout,
    title: String,
    effect: Html,
    /// The alerts that the silences cover.
    alerts: Html,
    /// The URL that ends a series which would go on, because only its running window is chosen.
    end_series: Option<String>,
    /// The other people whose acknowledgements would end.
    colleagues: Html,
    button: &'static str,
    silences: Vec<SilenceView>,
    /// The fields `id` and `was` of each silence.
    fields: Vec<(String, String)>,
    action: String,
    keep: String,
    back: String,
    error: Option<Html>,
}

type Chosen = Vec<(Arc<Silence>, State)>;

fn to_expire(silences: &Silences, ids: &[&str]) -> Chosen {
    let found = ids.iter().take(AT_ONCE_MAX).filter_map(|id| silences.get(id));
    found.filter(|(_, state)| *state != State::Expired).collect()
}

fn refuse_replaced(cx: &Context<'_>, silences: &Silences, ids: &[&str]) -> Option<Answer> {
    let ids = ids.get(..AT_ONCE_MAX).unwrap_or(ids);
    successor::refusal(cx, silences, ids).or_else(|| successor::refusal_of_plan(cx, silences, ids))
}

/// Renders the confirmation page for expiring `ids`. With `single`, cancelling leads to the silence instead of the
/// list.
pub fn page(cx: &Context<'_>, silences: &Silences, dispatcher: &Dispatcher, ids: &[&str], single: bool) -> Answer {
    confirmation(cx, silences, dispatcher, ids, single, None)
}

fn confirmation(
    cx: &Context<'_>,
    silences: &Silences,
    dispatcher: &Dispatcher,
    ids: &[&str],
    single: bool,
    error: Option<Html>,
) -> Answer {
    let Context { request, snapshot, .. } = *cx;
    if let Some(refusal) = refuse_replaced(cx, silences, ids) {
        return refusal;
    }
    let chosen = to_expire(silences, ids);
    if chosen.is_empty() {
        return cx.not_found("There is nothing to end: no silence was chosen, or it is over already.");
    }

    let effects = Effects::of(snapshot);
    // This page does not show when a silence last suppressed an alert.
    let history = LastSilenced::default();
    let views: Vec<SilenceView> = chosen
        .iter()
        .map(|(silence, state)| SilenceView::of(request, snapshot, silences, silence, *state, &effects, &history))
        .collect();

    let hands_back = chosen.iter().all(|(silence, _)| silence.acknowledgement().is_some());
    let button = match chosen.len() {
        _ if hands_back => "Hand back",
        1 => "End silence",
        _ => "End silences",
    };
    let title = match &*views {
        _ if hands_back => format!("End {}?", count(views.len(), "acknowledgement", "acknowledgements")),
        [one] if one.skip.is_some() => format!("Stop repeating “{}”?", one.plain),
        [one] => format!("End the silence “{}”?", one.plain),
        _ => format!("End {} silences?", number(views.len())),
    };
    let status = if error.is_some() { StatusCode::FORBIDDEN } else { StatusCode::OK };
    let path = if single {
        format!("silences/{}/expire", escaped(ids.first().unwrap_or(&"")))
    } else {
        "silences/expire".to_owned()
    };

    let page = ExpirePage {
        layout: cx.layout(Tab::Silences, title.clone()),
        effect: effect_of_expiry(cx, dispatcher, &chosen),
        alerts: covered_alerts(cx, &chosen),
        end_series: continued_series(silences, &chosen)
            .map(|next| request.to(&format!("silences/{}/expire", escaped(next.as_str()))).build()),
        colleagues: listing(colleagues(cx, &chosen).into_iter().map(bdi)),
        button,
        fields: chosen.iter().map(|(silence, _)| (silence.id.to_string(), former::times(silence))).collect(),
        silences: views,
        action: request.to(&path).build(),
        keep: match ids {
            [id] if single => request.back_or(&format!("silences/{}", escaped(id))),
            _ => request.back_or("silences"),
        },
        back: request.back_field(),
        title,
        error,
    };
    render(status, &page)
}

/// Expires the silences `ids`, or shows the confirmation page if that is needed first. `trusted` says whether the form
/// passed the CSRF check.
pub async fn submit(
    cx: &Context<'_>,
    silences: &Silences,
    dispatcher: &Dispatcher,
    ids: &[&str],
    single: bool,
    trusted: bool,
) -> Answer {
    let request = cx.request;

    if !trusted {
        return confirmation(cx, silences, dispatcher, ids, single, Some(saving::stale_form()));
    }

    if let Some(refusal) = refuse_replaced(cx, silences, ids) {
        return refusal;
    }
    let chosen = to_expire(silences, ids);
    if let Err(error) = chosen.iter().try_for_each(|(silence, _)| request.user.may_change(silence)) {
        return saving::refused(cx, saving::refusal(&error.into()));
    }

    let needs_confirmation = !colleagues(cx, &chosen).is_empty() || sight::reaches_unseen(cx, ids);
    if needs_confirmation && !request.form.has("sure") {
        return confirmation(cx, silences, dispatcher, ids, single, None);
    }

    let former = former_times(cx, silences, ids);
    for (silence, _) in &chosen {
        match silences.expire(silence.id.as_str(), &request.user).await {
            Err(ExpireError::Forbidden(error)) => return saving::refused(cx, saving::refusal(&error.into())),
            Ok(()) | Err(ExpireError::NotFound) => {}
            Err(ExpireError::NotDurable(error)) => {
                tracing::error!(component = "ui", err = %error, "The end of a silence could not be made durable");

                let words = html!(
                    "<b>Not kept.</b> {}. The end is in effect on this node; a restart may undo it.",
                    Shown(&error.to_string())
                );
                return saving::refused(cx, (StatusCode::INTERNAL_SERVER_ERROR, words));
            }
        }
    }

    see_other(&done::undoable_confirmation_url(request, Change::Expired, &former).build())
}

/// Returns the times that the silences `ids` have before they are ended, for Undo. If the form arrives a second time,
/// the silences have lost them, and they are taken from the form.
fn former_times(cx: &Context<'_>, silences: &Silences, ids: &[&str]) -> Vec<(SilenceId, Window)> {
    let of = |id: &&str| {
        let (silence, state) = silences.get(id)?;
        let times = if state == State::Expired {
            let now = cx.request.time.now;
            former::shown(cx.request, id)
                .filter(|shown| shown.ends_at > now && now - silence.ends_at < REPEATED_WITHIN)?
        } else {
            former::window(&silence)
        };
        Some((silence.id.clone(), times))
    };
    ids.iter().take(AT_ONCE_MAX).filter_map(of).collect()
}

/// Returns the next window of a series whose running window is among the `chosen` silences, unless it is chosen too.
fn continued_series(silences: &Silences, chosen: &Chosen) -> Option<SilenceId> {
    let mut next_windows = chosen.iter().filter_map(|(silence, _)| saving::next_window(silences, silence));
    next_windows.find(|next| chosen.iter().all(|(silence, _)| silence.id != *next))
}

fn colleagues<'c>(cx: &Context<'_>, chosen: &'c Chosen) -> BTreeSet<&'c str> {
    let theirs = chosen.iter().filter(|(silence, _)| is_of_colleague(cx.request, silence));
    theirs.map(|(silence, _)| &*silence.created_by).collect()
}

/// Lists the alerts that the `chosen` silences cover, the most severe first.
fn covered_alerts(cx: &Context<'_>, chosen: &Chosen) -> Html {
    let is_covered = |alert: &&ShownAlert| chosen.iter().any(|(silence, _)| alert.silenced_by.contains(&silence.id));
    let mut alerts: Vec<&ShownAlert> = cx.snapshot.alerts.iter().filter(is_covered).collect();
    alerts.sort_by_key(|alert| (alert.severity.rank(), alert.labels()));

    listing(alerts.iter().map(|alert| alert_summary(alert.labels())).map(|summary| bdi(&summary)))
}

/// Describes which alerts become active when the `chosen` silences expire, and when their receivers are notified.
fn effect_of_expiry(cx: &Context<'_>, dispatcher: &Dispatcher, chosen: &Chosen) -> Html {
    let ids: HashSet<_> = chosen.iter().map(|(silence, _)| &silence.id).collect();
    let silenced = cx.snapshot.alerts.iter().filter(|alert| alert.silenced_by.iter().any(|id| ids.contains(id)));

    // Another silence, an inhibition or a time interval may still suppress the alert.
    let becomes_active = |alert: &&ShownAlert| {
        alert.silenced_by.iter().all(|id| ids.contains(id)) && alert.inhibited_by.is_none() && alert.is_unmuted
    };
    let (active, suppressed): (Vec<_>, Vec<_>) = silenced.partition(becomes_active);

    let forecast = Forecast::new(cx, dispatcher).ending(ids.iter().copied()).text_after_end(&active, &suppressed);
    if active.is_empty() {
        return html!("No alert becomes active now. {}", forecast);
    }

    let severities: SeverityCounts = active.iter().map(|alert| &alert.severity).collect();
    let serious = severities.serious_as(|count, word| format!("{count} of them {word}"));
    let worst = match active.as_slice() {
        _ if serious.is_empty() => String::new(),
        [only] => format!("; it is {}", only.severity.word()),
        _ => format!(", {serious}"),
    };
    html!("{} active{}. {}", count(active.len(), "alert becomes", "alerts become"), worst, forecast)
}
