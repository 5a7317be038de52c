//! Notices that a silence has changed while its editor was open, and brings the form up to date.
//!
//! The form carries a *version*: a hash of each of its parts as they were first shown. So any node can tell which parts
//! the user has edited, and which have changed in the silence.

use chrono::TimeDelta;
use xxhash_rust::xxh64::xxh64;

use super::{editor_form::Form, subject::Subject};
use crate::{
    state::silence::{Draft, Silence},
    web::ui::{
        address::escaped,
        changes::{lines::Lines, saving},
        html::{Html, html},
        request::PageRequest,
    },
};

/// A part of the form that is either kept as typed, or taken from the silence.
#[derive(Clone, Copy, PartialEq)]
enum FormPart {
    Matchers,
    Start,
    End,
    Repeat,
    Comment,
    Author,
    Annotations,
}

const PARTS: [FormPart; 7] = [
    FormPart::Matchers,
    FormPart::Start,
    FormPart::End,
    FormPart::Repeat,
    FormPart::Comment,
    FormPart::Author,
    FormPart::Annotations,
];

impl FormPart {
    fn hash(self, form: &Form) -> String {
        match self {
            FormPart::Matchers => hash_of_matchers(&form.lines),
            FormPart::Start => hash([&*form.starts]),
            FormPart::End => hash([&*form.length, &*form.typed, &*form.ends]),
            FormPart::Repeat => hash([&*format!("{:?}", form.repeat)]),
            FormPart::Comment => hash([&*form.comment]),
            FormPart::Author => hash([&*form.author]),
            FormPart::Annotations => hash(form.annotations.iter().flat_map(|(name, value)| [&**name, &**value])),
        }
    }

    fn copy(self, from: &Form, to: &mut Form) {
        match self {
            FormPart::Matchers => to.lines.clone_from(&from.lines),
            FormPart::Start => to.starts.clone_from(&from.starts),
            FormPart::End => to.ends.clone_from(&from.ends),
            FormPart::Repeat => to.repeat = from.repeat,
            FormPart::Comment => to.comment.clone_from(&from.comment),
            FormPart::Author => to.author.clone_from(&from.author),
            FormPart::Annotations => to.annotations.clone_from(&from.annotations),
        }
    }
}

pub fn hash_of_matchers(lines: &Lines) -> String {
    hash(lines.chosen().flat_map(|line| [&*line.name, line.op_text(), &*line.value]))
}

/// Hashes `texts` without the characters that browsers do not send back as they got them.
fn hash<'t>(texts: impl IntoIterator<Item = &'t str>) -> String {
    let add = |hash, text: &str| xxh64(text.replace(['\r', '\n', '\0', '\u{fffd}'], "").as_bytes(), hash);
    format!("{:x}", texts.into_iter().fold(0, add))
}

/// Returns the version of a `form` that was just filled in from a silence.
pub fn version(form: &Form) -> String {
    PARTS.map(|part| part.hash(form)).join(".")
}

/// Gives the parts of `form` that the user has not edited the silence's present values. Returns a message for the user
/// if the silence has changed or ended since the form was filled in.
pub fn catch_up(request: &PageRequest, subject: &Subject, form: &mut Form) -> Option<Html> {
    let version = std::mem::take(&mut form.version);
    if version.is_empty() {
        return None;
    }

    let source = subject.source()?;
    let href = request.to(&format!("silences/{}", escaped(source.id.as_str()))).build();
    if subject.silence().is_none() {
        return Some(html!(
            "<b>Not saved: <a href=\"{}\">the silence</a> has ended or was replaced meanwhile,</b> {}. Your input is \
             kept. Saving it creates a new silence.",
            href,
            request.time.clock(source.ends_at)
        ));
    }

    let present = Form::of(request, subject, source);
    let mut has_changed = false;
    for (part, shown) in PARTS.into_iter().zip(version.split('.')) {
        if part.hash(&present) == shown {
            continue;
        }

        // An acknowledgement moves its own end.
        has_changed |= part != FormPart::End || source.acknowledgement().is_none();
        if part.hash(form) == shown {
            part.copy(&present, form);
        }
    }
    form.version = self::version(&present);

    has_changed.then(|| {
        html!(
            "<b>Not saved: <a href=\"{}\">the silence</a> has changed meanwhile.</b> It ends {}. Your input is kept, \
             and the other fields show its new values. Check them, and save again.",
            href,
            request.time.short(source.ends_at)
        )
    })
}

/// Whether `silence` already is as `draft` would leave it, as when a form arrives a second time. A duration counts from
/// the arrival, so the ends may differ a little.
pub fn is_saved(draft: &Draft, silence: &Silence) -> bool {
    let stored = saving::draft_of(silence);
    let is_same_end = draft.ends_at.is_some_and(|end| (end - silence.ends_at).abs() < TimeDelta::minutes(1));

    is_same_end
        && draft.starts_at == stored.starts_at
        && draft.matchers == stored.matchers
        && draft.comment == stored.comment
        && draft.annotations == stored.annotations
        && (draft.created_by == stored.created_by
            || silence.last_update().is_some_and(|last| *last.by == *draft.created_by))
}
