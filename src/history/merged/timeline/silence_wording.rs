//! Puts what happened to a silence into words.

use crate::{
    base::{clock::Time, time_zones::Tz},
    go::text::{is_printable, quote},
    history::merged::{
        Step, Turn,
        words::{short_id, signature, time, word},
    },
};

/// Returns what was done and by whom, which is what makes steps alike.
pub fn topic(step: &Step<'_>) -> String {
    let author = if names_author(step) { format!(", author {}", word(&step.version.author())) } else { String::new() };
    format!("{}{author}", deed(step))
}

/// Words `step`, which was last repeated at `last`.
pub fn line(step: &Step<'_>, last: Time, zone: Tz) -> String {
    let Step { turn, version, .. } = *step;
    let mut text = format!("{} {}", short_id(version.silence.id.as_str()), deed(step));
    if step.count > 1 {
        text += &format!(" {} times up to {}", step.count, time(zone, last));
    }
    text += &format!(": {}", escaped(&version.matchers_in_words()));

    if turn.is_by_hand() && version.silence.starts_at.timestamp() > version.silence.updated_at.timestamp() {
        text += &format!(" from {}", time(zone, version.silence.starts_at));
    }
    // An acknowledgement moves its own end.
    if !turn.is_end() && turn != Turn::Acknowledged {
        text += &format!(" until {}", time(zone, step.ends_at));
    }

    let about =
        if names_author(step) { signature(&version.author(), &version.comment()) } else { quote(&version.comment()) };
    [text, about].into_iter().chain(changes(step, zone)).collect::<Vec<_>>().join("; ")
}

/// Returns a phrase for each thing that `step` has changed.
#[must_use]
pub fn changes(step: &Step<'_>, zone: Tz) -> Vec<String> {
    let Some(before) = step.before else { return Vec::new() };
    if step.turn == Turn::Made {
        let id = short_id(before.silence.id.as_str());
        return vec![format!("it replaces {id}, which had {}", escaped(&before.matchers_in_words()))];
    }

    let after = step.version;
    let parts = [
        ("start", time(zone, before.silence.starts_at), time(zone, after.silence.starts_at)),
        ("end", time(zone, before.silence.ends_at), time(zone, after.silence.ends_at)),
        ("comment", quote(&before.comment()), quote(&after.comment())),
        ("author", word(&before.author()), word(&after.author())),
    ];
    let changed = parts.into_iter().filter(|(_, old, new)| old != new);
    changed.map(|(name, old, new)| format!("{name} changed from {old} to {new}")).collect()
}

fn deed(step: &Step<'_>) -> String {
    match step.login() {
        Some(login) => format!("{} by {}", step.turn.as_str(), word(login)),
        None if names_author(step) => step.turn.as_str().to_owned(),
        None => format!("{} (by whom is not known)", step.turn.as_str()),
    }
}

/// Without a login, the author would be read as the one who has changed the silence.
fn names_author(step: &Step<'_>) -> bool {
    step.login().is_some() || step.turn.is_start() || !step.turn.is_by_hand()
}

/// Escapes what could break the line or turn its direction.
fn escaped(text: &str) -> String {
    let escape = |c: char| if is_printable(c) { c.to_string() } else { quote(&c.to_string()).replace('"', "") };
    text.chars().map(escape).collect()
}
