//! What the editor works on: a new silence, an existing one, or a copy.

use std::sync::Arc;

use crate::{
    base::clock::Time,
    state::silence::{Schedule, Silence, SilenceId, Silences, State},
    web::ui::{
        address::escaped,
        changes::{saving, successor},
        context::Context,
    },
};

pub enum Subject {
    New,
    /// An existing silence that is active or pending.
    Edit(Arc<Silence>),
    /// The running window of a series, and the id of the pending silence that continues the series.
    Running(Arc<Silence>, SilenceId),
    /// A copy of an expired silence.
    Again(Arc<Silence>),
}

impl Subject {
    /// Looks up the percent-encoded `id`. Returns `None` if there is no such silence, or the editor cannot show it.
    pub fn find(silences: &Silences, id: Option<&str>, now: Time) -> Option<Self> {
        let Some(id) = id else { return Some(Subject::New) };
        let id = percent_encoding::percent_decode_str(id).decode_utf8_lossy();

        // A window that has just begun is split from its series only by the next renewal. Edited before that, it would
        // continue both with its old and with its new matchers.
        if silences.get(&id).is_some_and(|(silence, state)| state == State::Active && silence.schedule().is_some()) {
            silences.renew(now, Vec::new);
        }
        Self::of(silences, silences.get(&id)?.0, now)
    }

    /// Returns `None` if the editor cannot show `silence`.
    pub fn of(silences: &Silences, silence: Arc<Silence>, now: Time) -> Option<Self> {
        silence.matchers()?;

        if silence.state(now) == State::Expired {
            return Some(Subject::Again(silence));
        }
        Some(match saving::next_window(silences, &silence) {
            Some(next) => Subject::Running(silence, next),
            None => Subject::Edit(silence),
        })
    }

    /// For a silence that an edit has replaced, returns the one that has its place now.
    pub fn replacement(&self, cx: &Context<'_>, silences: &Silences) -> Option<Self> {
        let Subject::Again(old) = self else { return None };
        Self::of(silences, successor::replacement(cx, silences, old)?, cx.request.time.now)
    }

    /// The silence that the form was filled in from.
    pub fn source(&self) -> Option<&Silence> {
        match self {
            Subject::Edit(silence) | Subject::Running(silence, _) | Subject::Again(silence) => Some(silence),
            Subject::New => None,
        }
    }

    /// Returns the existing silence that saving changes, or `None` if saving creates a new one.
    pub fn silence(&self) -> Option<&Silence> {
        match self {
            Subject::Edit(silence) | Subject::Running(silence, _) => Some(silence),
            Subject::New | Subject::Again(_) => None,
        }
    }

    pub fn schedule(&self) -> Option<Schedule> {
        Some(self.source()?.schedule()?.0)
    }

    /// Returns the source's comment without its schedule.
    pub fn comment(&self) -> Option<&str> {
        let silence = self.source()?;
        let is_window = !matches!(self, Subject::Edit(..)) && silence.former_schedule().is_some();
        if is_window {
            return Some(silence.free_text());
        }
        Some(silence.schedule().map_or(&*silence.comment, |(_, text)| text))
    }

    pub fn path(&self) -> String {
        self.source().map_or_else(|| "silences/new".to_owned(), |silence| editor_path(&silence.id))
    }

    /// For a running window, returns the path of the editor of its series.
    pub fn series_path(&self) -> Option<String> {
        match self {
            Subject::Running(_, next) => Some(editor_path(next)),
            _ => None,
        }
    }

    pub fn words(&self) -> (&'static str, &'static str) {
        match self {
            Subject::New => ("New silence", "Create silence"),
            Subject::Edit(..) | Subject::Running(..) => ("Edit silence", "Change silence"),
            Subject::Again(_) => ("Silence again", "Create silence"),
        }
    }
}

fn editor_path(id: &SilenceId) -> String {
    format!("silences/{}/edit", escaped(id.as_str()))
}
