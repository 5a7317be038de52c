//! Undoes an expiry by creating copies of the silences, and Extend or Skip by setting the former times.
//!
//! The URL of the confirmation has the former times: `was=ID.START.END`, in seconds since 1970.

use std::sync::Arc;

use chrono::Datelike as _;

use super::{
    done::{self, Change},
    reschedule, saving,
};
use crate::{
    base::clock::Time,
    pipeline::dispatch::Dispatcher,
    state::silence::{Draft, Silence, Silences, State, User, Window},
    web::{
        api::Answer,
        ui::{context::Context, editor, request::PageRequest, response::see_other},
    },
};

/// Silences that the URL of a confirmation lists. With more, an expiry has no Undo.
pub const SILENCES_MAX: usize = 50;

/// The value of `was` for a silence before the change.
pub fn former_times(old: &Silence) -> String {
    format!("{}.{}.{}", old.id, old.starts_at.timestamp(), old.ends_at.timestamp())
}

/// The ids in the URL's `was`.
pub fn ids(request: &PageRequest) -> impl Iterator<Item = &str> {
    request.query.all("was").filter_map(|text| Some(parse(text)?.0))
}

/// The fields of the Undo form; empty if nothing can be undone.
pub fn fields(silences: &Silences, request: &PageRequest, change: Change) -> Vec<(&'static str, String)> {
    let texts = request.query.all("was").take(SILENCES_MAX);
    if change != Change::Expired {
        return texts.map(|text| ("times", text.to_owned())).collect();
    }
    texts.filter(|text| expired(silences, request, text).is_some()).map(|text| ("was", text.to_owned())).collect()
}

/// Handles the Undo form.
pub async fn restore(cx: &Context<'_>, silences: &Silences, dispatcher: &Dispatcher) -> Answer {
    let request = cx.request;
    if let Some((id, times)) = request.form.text("times").and_then(parse) {
        return reschedule::set_times(cx, silences, id, Change::Edited, |_| Some(times)).await;
    }
    let wanted: Vec<_> =
        request.form.all("was").take(SILENCES_MAX).filter_map(|text| expired(silences, request, text)).collect();
    if let Err(error) = wanted.iter().try_for_each(|(old, _)| request.user.may_change(old)) {
        return saving::refused(cx, saving::refusal(&error.into()));
    }
    // A copy keeps its author, and names this user only as the one who changed it.
    let mut created = Vec::new();
    let user = User { is_author: false, ..request.user.clone() };
    for (old, times) in &wanted {
        let copy = Draft {
            id: None,
            starts_at: Some(times.starts_at).filter(|start| *start > request.time.now),
            ends_at: Some(times.ends_at),
            ..saving::draft_of(old)
        };
        match saving::set(silences, copy, &user).await {
            Ok(ids) => created.extend(ids),
            Err(error) => return editor::not_restored(cx, dispatcher, old, &error),
        }
    }
    see_other(&done::address(request, Change::Restored, &created).done())
}

fn parse(text: &str) -> Option<(&str, Window)> {
    let mut parts = text.rsplitn(3, '.');
    let mut time = || Time::from_timestamp(parts.next()?.parse().ok()?, 0).filter(|at| at.year() <= 9999);
    let ends_at = time()?;
    let starts_at = time()?;
    Some((parts.next()?, Window { starts_at, ends_at }))
}

/// An expired silence that would still last, and its former times.
fn expired(silences: &Silences, request: &PageRequest, text: &str) -> Option<(Arc<Silence>, Window)> {
    let (id, times) = parse(text).filter(|(_, times)| times.ends_at > request.time.now)?;
    let (silence, state) = silences.get(id)?;
    (state == State::Expired && silence.matchers().is_some()).then_some((silence, times))
}
