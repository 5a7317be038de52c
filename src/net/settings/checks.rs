//! Checks that many blocks share, with Alertmanager's messages.

use super::values::SecretText;
use crate::go::yaml::{FaultKind, decode::Stop};

/// Refuses if more than one of the named keys is given.
pub fn at_most_one(keys: &[(&str, bool)]) -> Result<(), Stop> {
    if keys.iter().filter(|(_, given)| *given).count() <= 1 {
        return Ok(());
    }
    Err(Stop::new(FaultKind::Conflict, format!("at most one of {} must be configured", listed(keys))))
}

/// Refuses unless exactly one of two keys is given.
pub fn exactly_one(keys: [(&str, bool); 2]) -> Result<(), Stop> {
    if keys.iter().any(|(_, given)| *given) {
        return at_most_one(&keys);
    }

    let [(first, _), (second, _)] = keys;
    Err(Stop::because(format!("one of {first} or {second} must be configured")))
}

/// Refuses if a secret is given both under `key` and under `key` + `_file`.
pub fn inline_or_file(key: &str, inline: &SecretText, file: &str) -> Result<(), Stop> {
    at_most_one(&[(key, !inline.is_empty()), (&format!("{key}_file"), !file.is_empty())])
}

/// `a, b & c`
fn listed(keys: &[(&str, bool)]) -> String {
    let names: Vec<&str> = keys.iter().map(|(name, _)| *name).collect();
    match names.split_last() {
        Some((last, rest)) if !rest.is_empty() => format!("{} & {last}", rest.join(", ")),
        _ => names.concat(),
    }
}

/// Refuses if a text that must be there is empty.
pub fn required(given: bool, reason: &str) -> Result<(), Stop> {
    required_as(FaultKind::Other, given, reason)
}

/// As [`required`], for a fault that has a kind of its own.
pub fn required_as(kind: FaultKind, given: bool, reason: &str) -> Result<(), Stop> {
    if given { Ok(()) } else { Err(Stop::new(kind, reason)) }
}
