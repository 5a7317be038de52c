//! The times that silences had before a change, for Undo.
//!
//! The URL of the confirmation has them: `was=ID.START.END`, in seconds since 1970.

use std::sync::Arc;

use chrono::Datelike as _;

use crate::{
    base::clock::Time,
    state::silence::{Silence, Silences, State, Window},
    web::ui::request::PageRequest,
};

/// Silences that the URL of a confirmation lists. With more, an expiry has no Undo.
pub const SILENCES_MAX: usize = 50;

/// The value of `was` for a silence before the change.
pub fn times(old: &Silence) -> String {
    format!("{}.{}.{}", old.id, old.starts_at.timestamp(), old.ends_at.timestamp())
}

/// The ids in the URL's `was`.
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

/// An expired silence that would still last, and its former times.
pub fn expired(silences: &Silences, request: &PageRequest, text: &str) -> Option<(Arc<Silence>, Window)> {
    let (id, times) = parse(text).filter(|(_, times)| times.ends_at > request.time.now)?;
    let (silence, state) = silences.get(id)?;
    (state == State::Expired && silence.matchers().is_some()).then_some((silence, times))
}
