//! Finds the silence that a form would only repeat, as when it is saved again after Back. Undo would end just one of
//! two such twins. The API creates them, as Alertmanager's does.

use std::sync::Arc;

use chrono::TimeDelta;

use super::saving;
use crate::{
    base::clock::Time,
    state::silence::{Draft, MatcherText, Schedule, Silence, Silences, State, Window},
};

/// A silence that begins at once repeats one that began less than this long ago.
const RECENT: TimeDelta = TimeDelta::minutes(5);
/// Times that differ by less count as equal, because saving takes time.
const SLACK: TimeDelta = TimeDelta::seconds(10);

/// What the user has chosen of a silence's times. The rest follows from the moment of saving.
#[derive(Clone, Copy)]
pub enum Fixed {
    StartAndEnd,
    End,
    Length,
}

impl Fixed {
    /// Whether the same choice may have given the window `other` earlier, and gives `wanted` now.
    fn gives(self, wanted: Window, other: Window) -> bool {
        let is_recent = (-SLACK..RECENT).contains(&(wanted.starts_at - other.starts_at));
        let has_same_end = is_same(wanted.ends_at, other.ends_at);
        let difference = (wanted.ends_at - wanted.starts_at) - (other.ends_at - other.starts_at);
        match self {
            Fixed::StartAndEnd => is_same(wanted.starts_at, other.starts_at) && has_same_end,
            Fixed::End => is_recent && has_same_end,
            Fixed::Length => is_recent && difference.abs() < SLACK,
        }
    }
}

/// Returns an active or pending silence with the matchers, author, comment, annotations and times of `draft`, other
/// than the one that `draft` edits.
pub fn find(silences: &Silences, draft: &Draft, fixed: Fixed, now: Time) -> Option<Arc<Silence>> {
    let is_twin = |other: &Arc<Silence>| {
        other.state(now) != State::Expired
            && draft.id.as_deref() != Some(other.id.as_str())
            && *other.created_by == draft.created_by
            && other.annotations == draft.annotations
            && draft.ends_at.is_some_and(|end| (end - other.ends_at).abs() < RECENT)
            && has_same_items(&draft.matchers, &saving::draft_of(other).matchers)
            && has_comment_and_times(silences, other, draft, fixed, now)
    };
    silences.all().into_iter().find(is_twin)
}

fn has_comment_and_times(silences: &Silences, other: &Silence, draft: &Draft, fixed: Fixed, now: Time) -> bool {
    let Ok(Some((schedule, text))) = Schedule::parse(&draft.comment) else {
        let starts_at = draft.starts_at.map_or(now, |start| start.max(now));
        let wanted = Window { starts_at, ends_at: draft.ends_at.unwrap_or(now) };
        let whole = Window { starts_at: other.starts_at, ends_at: other.ends_at };
        let rest = Window { starts_at: other.starts_at.max(now), ..whole };
        return *other.comment == draft.comment
            && (Fixed::StartAndEnd.gives(wanted, rest) || fixed.gives(wanted, whole));
    };

    // A series has its times in its comment. Once a window has begun, the next one has the schedule.
    let next = saving::next_window(silences, other).and_then(|id| silences.find(id.as_str()));
    let Some((its, its_text)) = next.as_deref().unwrap_or(other).schedule() else { return false };

    let from = other.ends_at + RECENT;
    let windows = schedule.window_at(from).zip(its.window_at(from));
    its_text == text && schedule.days() == its.days() && windows.is_some_and(|(wanted, its)| fixed.gives(wanted, its))
}

fn has_same_items(a: &[MatcherText], b: &[MatcherText]) -> bool {
    a.iter().all(|matcher| b.contains(matcher)) && b.iter().all(|matcher| a.contains(matcher))
}

fn is_same(a: Time, b: Time) -> bool {
    (a - b).abs() < SLACK
}
