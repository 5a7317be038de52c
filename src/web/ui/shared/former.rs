//! The times that silences had before a change, as `was=ID.START.END` in seconds since 1970.
//!
//! The URL of the confirmation carries them for Undo. The buttons Extend, Skip and End carry them too, so that a second
//! click is recognized, and gets the answer to the first.

use std::sync::Arc;

use chrono::Datelike as _;

use crate::{
    base::clock::Time,
    state::silence::{Silence, SilenceId, Silences, State, Window},
    web::ui::request::PageRequest,
};

/// The maximum number of silences that the URL of a confirmation lists. An expiry of more silences has no Undo.
pub const SILENCES_MAX: usize = 50;

/// Formats the id and times of the silence `old` as a value of the parameter `was`.
pub fn times(old: &Silence) -> String {
    format(&old.id, window(old))
}

pub fn format(id: &SilenceId, times: Window) -> String {
    format!("{id}.{}.{}", times.starts_at.timestamp(), times.ends_at.timestamp())
}

pub fn window(silence: &Silence) -> Window {
    Window { starts_at: silence.starts_at, ends_at: silence.ends_at }
}

/// Returns the times that the silence `id` had when the clicked button was rendered.
pub fn shown(request: &PageRequest, id: &str) -> Option<Window> {
    let texts = request.form.all("was").chain(request.query.all("was"));
    texts.filter_map(parse).find(|(other, _)| *other == id).map(|(_, times)| times)
}

/// Returns the silence ids in the request's `was` parameters.
pub fn ids(request: &PageRequest) -> impl Iterator<Item = &str> {
    request.query.all("was").filter_map(|text| Some(parse(text)?.0))
}

pub fn parse(text: &str) -> Option<(&str, Window)> {
    let mut parts = text.rsplitn(3, '.');
    let mut time = || Time::from_timestamp(parts.next()?.parse().ok()?, 0).filter(|at| at.year() <= 9999);

    let ends_at = time()?;
    let starts_at = time()?;
    Some((parts.next()?, Window { starts_at, ends_at }))
}

/// Parses `text`, a URL parameter of the form `ID.START.END`, into an expired silence and the times that it had before.
/// Returns `None` if Undo cannot restore the silence: it is not expired, cannot be edited, or would have ended by now.
pub fn expired(silences: &Silences, request: &PageRequest, text: &str) -> Option<(Arc<Silence>, Window)> {
    let (id, times) = parse(text).filter(|(_, times)| times.ends_at > request.time.now)?;
    let (silence, state) = silences.get(id)?;
    (state == State::Expired && silence.matchers().is_some()).then_some((silence, times))
}
