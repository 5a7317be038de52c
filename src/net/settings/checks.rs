//! Validation checks that many blocks of the configuration share, with Alertmanager's messages.

use super::values::SecretText;
use crate::go::yaml::{FaultKind, decode::Stop};

/// Fails if more than one of `keys` is set. Each entry is a key's name and whether it is set.
pub fn at_most_one(keys: &[(&str, bool)]) -> Result<(), Stop> {
    if keys.iter().filter(|(_, given)| *given).count() <= 1 {
        return Ok(());
    }
    Err(Stop::new(FaultKind::Conflict, format!("at most one of {} must be configured", listed(keys))))
}

/// Fails unless exactly one of the two `keys` is set. Each entry is a key's name and whether it is set.
pub fn exactly_one(keys: [(&str, bool); 2]) -> Result<(), Stop> {
    if keys.iter().any(|(_, given)| *given) {
        return at_most_one(&keys);
    }

    let [(first, _), (second, _)] = keys;
    Err(Stop::because(format!("one of {first} or {second} must be configured")))
}

/// Fails if a secret is set both inline, under `key`, and as a file, under `key` + `_file`.
pub fn inline_or_file(key: &str, inline: &SecretText, file: &str) -> Result<(), Stop> {
    at_most_one(&[(key, !inline.is_empty()), (&format!("{key}_file"), !file.is_empty())])
}

/// Joins the names of `keys` for a message, as in `a, b & c`.
fn listed(keys: &[(&str, bool)]) -> String {
    let names: Vec<&str> = keys.iter().map(|(name, _)| *name).collect();
    match names.split_last() {
        Some((last, rest)) if !rest.is_empty() => format!("{} & {last}", rest.join(", ")),
        _ => names.concat(),
    }
}

/// Checks a requirement, such as that a setting is present or valid: fails with the message `reason` if `given` is
/// false.
pub fn required(given: bool, reason: &str) -> Result<(), Stop> {
    required_as(FaultKind::Other, given, reason)
}

/// Fails with the message `reason` unless `given` is true, which says that a requirement on the settings is met. The
/// error is tagged with the category `kind`, so that callers can tell it from other configuration errors.
pub fn required_as(kind: FaultKind, given: bool, reason: &str) -> Result<(), Stop> {
    if given { Ok(()) } else { Err(Stop::new(kind, reason)) }
}
