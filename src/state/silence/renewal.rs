//! Silences that renew themselves. Pure.
//!
//! An *acknowledgement* has a comment that begins with `ACK!`, and is extended while a matching alert fires. A
//! *recurring* silence begins with `EVERY!` and a schedule, and creates its successor when it starts.
//!
//! Every node renews them, without an election. A renewed record depends only on the record that it comes from, and is
//! one nanosecond newer. So all nodes write the same bytes, and a person's change wins even if it arrives late.
//! `--silences.max-silences` does not stop a series.
//!
//! Each record ends by itself, so nobody stays silenced if renewals stop, as after a rollback to Alertmanager.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use chrono::TimeDelta;
use sha2::{Digest as _, Sha256};

use super::{
    index::Index,
    model::{Draft, MatcherText, Silence, SilenceId, State, fits},
    schedule::{EVERY_PREFIX, Schedule, ScheduleError},
};
use crate::{alert::Labels, base::clock::Time};

/// The comment prefix that makes a silence an acknowledgement, which is extended while a matching alert fires. The
/// tools karma and kthxbye use the same prefix.
pub const ACK_PREFIX: &str = "ACK!";
/// A silence whose comment begins with `ACK!` is extended while a matching alert fires, but only until this long after
/// its start.
pub const ACK_MAX: TimeDelta = TimeDelta::hours(24);
/// A silence whose comment begins with `ACK!` is extended by this much at a time, whenever it has less than this left
/// and a matching alert fires.
const ACK_STEP: TimeDelta = TimeDelta::minutes(5);

impl Silence {
    /// Returns the rest of the comment if it begins with `ACK!`. That prefix makes the silence an acknowledgement,
    /// which is extended while a matching alert fires. `None` for any other silence, and if acknowledgements are
    /// disabled.
    #[must_use]
    pub fn acknowledgement(&self) -> Option<&str> {
        if !self.may_acknowledge {
            return None;
        }
        self.comment.strip_prefix(ACK_PREFIX).map(str::trim)
    }

    /// Returns the `EVERY!` schedule in the comment and the text after it, or `None` if the silence is not recurring.
    #[must_use]
    pub fn schedule(&self) -> Option<(Schedule, &str)> {
        Schedule::parse(&self.comment).ok().flatten()
    }

    /// Returns the part of the silence's comment that a person wrote, without a leading schedule. When a recurring
    /// silence starts, its comment loses the prefix `EVERY!` but keeps the schedule. For `tuesday 02:00-04:00
    /// Europe/Berlin backup`, this returns `backup`. A comment that still begins with `EVERY!` is returned whole.
    #[must_use]
    pub fn free_text(&self) -> &str {
        let comment = self.comment.trim();
        let recurring = format!("{EVERY_PREFIX} {comment}");
        let Ok(Some((_, text))) = Schedule::parse(&recurring) else { return comment };

        let start = comment.len().checked_sub(text.len());
        start.and_then(|start| comment.get(start..)).unwrap_or(comment)
    }

    /// Returns the schedule that a window of a recurring silence keeps in its comment once it has begun.
    #[must_use]
    pub fn former_schedule(&self) -> Option<Schedule> {
        Some(Schedule::parse(&format!("{EVERY_PREFIX} {}", self.comment)).ok()??.0)
    }

    pub(super) fn is_renewable(&self) -> bool {
        (self.acknowledgement().is_some() || self.comment.starts_with(EVERY_PREFIX)) && self.is_usable()
    }

    /// Returns a copy of the silence that is changed by `edit`, for an automatic renewal. Its `updated_at` is one
    /// nanosecond later rather than the current time, so that every node computes the same result.
    fn derived(&self, retention: Duration, edit: impl FnOnce(&mut Silence)) -> Silence {
        self.touched(self.updated_at, retention, edit)
    }
}

impl Draft {
    /// Returns the draft of a new acknowledgement: a short silence that is extended while an alert that fits `matchers`
    /// fires.
    #[must_use]
    pub fn acknowledgement(matchers: Vec<MatcherText>, created_by: String, note: &str, now: Time) -> Draft {
        let note = match note.trim() {
            "" => "acknowledged",
            note => note,
        };

        Draft {
            id: None,
            matchers,
            starts_at: None,
            ends_at: Some(now + ACK_STEP * 2),
            created_by,
            comment: format!("{ACK_PREFIX} {note}"),
            annotations: BTreeMap::new(),
        }
    }
}

/// If the comment of `draft` has a recurring schedule (`EVERY! …`), sets the draft's start and end to the schedule's
/// current or next window. Returns whether it did. The times are left alone if `old`, the silence being edited, already
/// has the same schedule.
pub(super) fn apply_schedule(draft: &mut Draft, old: Option<&Silence>, now: Time) -> Result<bool, ScheduleError> {
    let Some((schedule, _)) = Schedule::parse(&draft.comment)? else { return Ok(false) };

    let known = old.filter(|old| old.state(now) != State::Expired).and_then(Silence::schedule);
    // An exported recurring silence that was expired by hand has such times. Importing it must fail, as for any expired
    // silence.
    let was_ended = draft.starts_at == draft.ends_at && draft.ends_at.is_some_and(|end| end < now);
    if was_ended || known.is_some_and(|(known, _)| known == schedule) {
        return Ok(false);
    }

    let window = schedule.window_at(now);
    draft.starts_at = window.map(|window| window.starts_at);
    draft.ends_at = window.map(|window| window.ends_at);
    Ok(true)
}

/// Finds the `silences` whose comment begins with `ACK!`, which end soon, and which match a firing alert. Returns
/// copies of them with a later end. `firing` supplies the labels of the firing alerts, and is called only if such a
/// silence ends soon.
pub(super) fn extensions(
    silences: &[Arc<Silence>],
    firing: impl FnOnce() -> Vec<Labels>,
    retention: Duration,
    now: Time,
) -> Vec<Silence> {
    let extended: Vec<Silence> = silences.iter().filter_map(|silence| extension(silence, retention, now)).collect();
    if extended.is_empty() {
        return extended;
    }

    let mut index = Index::default();
    for (slot, silence) in (1..).zip(&extended) {
        index.insert(slot, silence);
    }

    let mut matched = BTreeSet::new();
    for labels in firing() {
        index.candidates(&labels, 0, |slot, sets| {
            if !matched.contains(&slot) && fits(sets, &labels) {
                matched.insert(slot);
            }
        });
    }

    (1..).zip(extended).filter(|(slot, _)| matched.contains(slot)).map(|(_, silence)| silence).collect()
}

fn extension(silence: &Silence, retention: Duration, now: Time) -> Option<Silence> {
    let is_due = silence.acknowledgement().is_some() && silence.silences_at(now) && silence.ends_at - now < ACK_STEP;
    if !is_due {
        return None;
    }

    let ends_at = (silence.ends_at + ACK_STEP).min(silence.starts_at.checked_add_signed(ACK_MAX)?);
    (ends_at > silence.ends_at).then(|| silence.derived(retention, |extended| extended.ends_at = ends_at))
}

/// The result of continuing a recurring silence: the occurrence that has just started, and a new silence for the next
/// occurrence.
pub(super) struct Recurrence {
    /// The silence that has started, with `EVERY!` removed from its comment.
    pub current: Silence,
    /// The silence for the next occurrence of a recurring silence. `None` if the current occurrence is past its
    /// retention. The recurrence stops then, because a user may have cancelled it with a change that has since been
    /// garbage-collected.
    pub next: Option<Silence>,
}

/// Splits a recurring silence that has started into the current silence and the next one. Returns `None` if `silence`
/// has no schedule, is still pending, or was expired while it was pending.
pub(super) fn recurrence(silence: &Silence, retention: Duration, now: Time) -> Option<Recurrence> {
    if !silence.has_begun(now) || silence.starts_at >= silence.ends_at {
        return None;
    }

    let (schedule, _) = silence.schedule()?;
    let comment = silence.comment.strip_prefix(EVERY_PREFIX)?.trim_start();
    let following = schedule.window_after(silence.ends_at)?;
    let window = if following.ends_at > now { following } else { schedule.window_at(now)? };

    let next = silence.derived(retention, |next| {
        next.id = next_id(silence, window.starts_at);
        next.starts_at = window.starts_at;
        next.ends_at = window.ends_at;
    });
    let current = silence.derived(retention, |current| current.comment = comment.into());
    Some(Recurrence { current, next: (silence.expires_at > now).then_some(next) })
}

/// Cancels the later occurrences of a recurring silence when an edit of it arrives late. This node has already created
/// them from its own version `old`, so they lack the edit in `changed`. Returns expired copies of them.
pub(super) fn void_successors<'a>(
    old: &Silence,
    changed: &Silence,
    all: impl Iterator<Item = &'a Arc<Silence>>,
    retention: Duration,
    now: Time,
) -> Vec<Silence> {
    let was_continued = changed.schedule().is_some() && !old.is_renewable() && old.former_schedule().is_some();
    if !was_continued {
        return Vec::new();
    }

    // Each successor is one nanosecond newer than the silence that it was generated from.
    let is_derived = |silence: &&Arc<Silence>| {
        let age = silence.updated_at - old.updated_at;
        silence.id != old.id
            && silence.matcher_sets == old.matcher_sets
            && age >= TimeDelta::zero()
            && age < TimeDelta::microseconds(10)
    };

    all.filter(is_derived)
        .filter(|silence| silence.state(now) != State::Expired)
        .map(|silence| silence.expired(now, retention))
        .collect()
}

/// Returns the id for the next occurrence of the recurring `silence`, which starts at `starts_at`. The id is a hash of
/// that start and the silence's content, so that nodes agree even if one has missed an occurrence. All releases must
/// compute the same id.
fn next_id(silence: &Silence, starts_at: Time) -> SilenceId {
    let mut hash = Sha256::new_with_prefix(starts_at.timestamp().to_be_bytes());
    let matchers = silence.matcher_sets.iter().flatten();
    let texts = matchers.flat_map(|matcher| [matcher.name(), matcher.op().as_str(), matcher.value()]);
    for text in texts.chain([&*silence.created_by, &*silence.comment]) {
        hash.update(text);
        hash.update([0xff]);
    }

    let hash: [u8; 32] = hash.finalize().into();
    let id_at = |from: usize| {
        let bytes = std::array::from_fn(|i| hash[from + i]);
        SilenceId::from(uuid::Builder::from_random_bytes(bytes).into_uuid().to_string())
    };

    // A silence that was moved to before its own window would get its own id again, so use the other half of the hash.
    let id = id_at(0);
    if id == silence.id { id_at(16) } else { id }
}
