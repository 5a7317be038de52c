//! Finds the silence that a form would only repeat, as when it is saved again after Back. Undo would end just one of
//! two such twins. The API creates them, as Alertmanager's does.

use std::sync::Arc;

use chrono::TimeDelta;

use super::saving;
use crate::{
    base::clock::Time,
    state::silence::{Draft, MatcherText, Schedule, Silence, Silences, State},
};

/// Times that differ by less count as equal, because a duration counts from the moment of saving.
const TOLERANCE: TimeDelta = TimeDelta::minutes(5);

/// Returns an active or pending silence with the matchers, author, comment and times of `draft`, other than the one
/// that `draft` edits.
pub fn find(silences: &Silences, draft: &Draft, now: Time) -> Option<Arc<Silence>> {
    let is_twin = |other: &Arc<Silence>| {
        other.state(now) != State::Expired
            && draft.id.as_deref() != Some(other.id.as_str())
            && *other.created_by == draft.created_by
            && draft.ends_at.is_some_and(|end| is_near(end, other.ends_at))
            && has_same_items(&draft.matchers, &saving::draft_of(other).matchers)
            && has_comment_and_start(silences, other, draft, now)
    };
    silences.all().into_iter().find(is_twin)
}

fn has_comment_and_start(silences: &Silences, other: &Silence, draft: &Draft, now: Time) -> bool {
    let Ok(Some((schedule, text))) = Schedule::parse(&draft.comment) else {
        let start = draft.starts_at.map_or(now, |start| start.max(now));
        return *other.comment == draft.comment && is_near(start, other.starts_at);
    };

    // A series has its times in its comment. Once a window has begun, the next one has the schedule.
    let next = saving::next_window(silences, other).and_then(|id| silences.find(id.as_str()));
    let series = next.as_deref().unwrap_or(other).schedule();
    series.is_some_and(|(its, its_text)| its_text == text && repeat_alike(&schedule, &its, other.ends_at + TOLERANCE))
}

/// Whether two schedules have the same days, and the same next window after `from`.
fn repeat_alike(a: &Schedule, b: &Schedule, from: Time) -> bool {
    let windows = a.window_at(from).zip(b.window_at(from));
    a.days() == b.days()
        && windows.is_some_and(|(a, b)| is_near(a.starts_at, b.starts_at) && is_near(a.ends_at, b.ends_at))
}

fn has_same_items(a: &[MatcherText], b: &[MatcherText]) -> bool {
    a.iter().all(|matcher| b.contains(matcher)) && b.iter().all(|matcher| a.contains(matcher))
}

fn is_near(a: Time, b: Time) -> bool {
    (a - b).abs() < TOLERANCE
}
