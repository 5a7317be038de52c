//! Finds the silence that has taken the place of an ended one, so that a button on an old page says so.
//!
//! No silence names its predecessor. But an edit that needs a new id ends the old silence and creates the new one at
//! the same instant, and a copy by Undo or a take-over is newer and covers the same. A pending silence loses
//! that instant when it is changed again. Its author and start are then only a hint, which End alone mentions.

use std::sync::Arc;

use chrono::TimeDelta;
use http::StatusCode;

use super::saving;
use crate::{
    base::clock::Time,
    state::silence::{Silence, Silences, State},
    web::{
        api::Answer,
        ui::{
            address::escaped,
            context::Context,
            html::{bdi, html},
            shared::former,
        },
    },
};

/// The times of one edit differ by less. An automatic renewal adds a nanosecond.
const INSTANT: TimeDelta = TimeDelta::microseconds(1);
/// The number of successive edits that are followed.
const EDITS_MAX: usize = 20;

/// Returns the active or pending silence that edits, or Undo, have made of `old`. `None` if `old` has not been ended.
pub fn replacement(cx: &Context<'_>, silences: &Silences, old: &Arc<Silence>) -> Option<Arc<Silence>> {
    if !old.was_ended() {
        return None;
    }

    let all = silences.all();
    let mut current = old;
    for _ in 0..EDITS_MAX {
        let is_live = |other: &Silence| other.state(cx.request.time.now) != State::Expired;
        let is_edit = |other: &&Arc<Silence>| {
            let is_same_instant = |at: Time| (at - current.ends_at).abs() < INSTANT;
            // A silence that was ended at that instant is no result of the edit.
            let is_made_then = is_same_instant(other.starts_at) || is_same_instant(other.updated_at);
            is_made_then && !is_same_instant(other.ends_at)
        };
        let is_copy = |other: &&Arc<Silence>| {
            let is_equal = other.matcher_sets == current.matcher_sets && other.comment == current.comment;
            is_equal && is_live(other) && other.updated_at >= current.updated_at
        };

        current =
            all.iter().filter(is_edit).min_by_key(|other| other.starts_at).or_else(|| all.iter().find(is_copy))?;
        if is_live(current) {
            return Some(Arc::clone(current));
        }
        if !current.was_ended() {
            break;
        }
    }
    None
}

/// Returns a later acknowledgement of an alert that the ended acknowledgement `old` covered.
fn takeover<'s>(cx: &Context<'s>, old: &Silence) -> Option<&'s Silence> {
    old.acknowledgement()?;

    let snapshot = cx.snapshot;
    let covered = snapshot.alerts.iter().filter(|alert| old.matches(alert.labels()));
    let mut acknowledgements = covered.filter_map(|alert| snapshot.acknowledgement(alert));
    acknowledgements.find(|other| other.id != old.id && other.starts_at >= old.starts_at)
}

/// Returns the page that refuses to change the silences `ids`, if one of them has ended and has a successor that is not
/// among them.
pub fn refusal(cx: &Context<'_>, silences: &Silences, ids: &[&str]) -> Option<Answer> {
    let explain = |old: Arc<Silence>| {
        let replacement = replacement(cx, silences, &old);
        let next = replacement.as_deref().or_else(|| takeover(cx, &old))?;
        if ids.contains(&next.id.as_str()) {
            return None;
        }

        Some(if next.acknowledgement().is_some() && next.created_by != old.created_by {
            html!("<a href=\"{}\">{} has taken over</a> meanwhile.", href(cx, next), bdi(&next.created_by))
        } else {
            let until = cx.request.time.short(next.ends_at);
            html!(
                "the silence was replaced meanwhile. <a href=\"{}\">The new one</a> lasts until {}.",
                href(cx, next),
                until
            )
        })
    };

    let ended = ids.iter().filter_map(|id| silences.get(id)).filter(|(_, state)| *state == State::Expired);
    let reason = ended.map(|(old, _)| old).find_map(explain)?;
    Some(saving::refused(cx, (StatusCode::CONFLICT, html!("<b>Nothing was changed:</b> {}", reason))))
}

/// Returns the page that refuses to end the silences `ids`, if one of them has ended before its planned start, and a
/// later silence has its author and that start. Otherwise End would confirm, while the replacement stays.
pub fn refusal_of_plan(cx: &Context<'_>, silences: &Silences, ids: &[&str]) -> Option<Answer> {
    let heir_of = |old: Arc<Silence>| {
        let plan = former::shown(cx.request, old.id.as_str()).filter(|shown| shown.starts_at > old.ends_at)?;
        silences.all().into_iter().find(|other| {
            other.starts_at.timestamp() == plan.starts_at.timestamp()
                && other.created_by == old.created_by
                && other.updated_at >= old.updated_at
                && other.state(cx.request.time.now) != State::Expired
                && !ids.contains(&other.id.as_str())
        })
    };

    let ended = ids.iter().filter_map(|id| silences.get(id)).filter(|(_, state)| *state == State::Expired);
    let heir = ended.map(|(old, _)| old).find_map(heir_of)?;
    let text = html!(
        "<b>Nothing was changed:</b> the silence has ended or was replaced meanwhile. <a href=\"{}\">This one</a> has \
         the same author and start.",
        href(cx, &heir)
    );
    Some(saving::refused(cx, (StatusCode::CONFLICT, text)))
}

fn href(cx: &Context<'_>, silence: &Silence) -> String {
    cx.request.to(&format!("silences/{}", escaped(silence.id.as_str()))).build()
}
