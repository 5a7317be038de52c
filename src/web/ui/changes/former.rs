//! The times that silences had before a change, which Undo needs.
//!
//! The URL of the confirmation carries them as `was=ID.START.END`, in seconds since 1970.

use std::sync::Arc;

use chrono::Datelike as _;

use crate::{
    base::clock::Time,
    state::silence::{Silence, Silences, State, Window},
    web::ui::request::PageRequest,
};

/// The maximum number of silences that the URL of a confirmation lists. An expiry of more silences has no Undo.
pub const SILENCES_MAX: usize = 50;

/// Formats the id and times of the silence `old` as a value of the parameter `was`.
pub fn times(old: &Silence) -> String {
    format!("{}.{}.{}", old.id, old.starts_at.timestamp(), old.ends_at.timestamp())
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
