//! Sprig's functions that replace in, truncate and split strings. The size of a result is checked before it is built.

use crate::template::engine::{
    exec::Environment,
    limits::{PIECES_MAX, TEXT_BYTES_MAX},
    value::{ListKind, Value},
};

pub fn replace(text: &str, old: &str, new: &str) -> Result<String, String> {
    let count = text.matches(old).count();
    let bytes_kept = text.len() - count * old.len();
    let bytes_added = count.saturating_mul(new.len());
    if bytes_kept.saturating_add(bytes_added) > TEXT_BYTES_MAX {
        return Err(format!("text longer than {TEXT_BYTES_MAX} bytes"));
    }

    Ok(text.replace(old, new))
}

/// Implements `trunc`: keeps the first `bytes` bytes of `text`, or the last ones if `bytes` is negative. A character
/// that would be split is left out.
pub fn truncate(text: &str, bytes: i64) -> &str {
    let length = usize::try_from(bytes.unsigned_abs()).unwrap_or(usize::MAX);
    if bytes >= 0 {
        return &text[..text.floor_char_boundary(length)];
    }

    let start = text.len().saturating_sub(length);
    &text[text.ceil_char_boundary(start)..]
}

pub fn split(text: &str, separator: &str, environment: &mut Environment<'_>) -> Result<Value, String> {
    // An empty separator splits between characters. Unlike Go, Rust also finds it at both ends.
    let pieces = text.split(separator).filter(|piece| !separator.is_empty() || !piece.is_empty());

    let count = pieces.clone().take(PIECES_MAX + 1).count();
    if count > PIECES_MAX {
        return Err(format!("more than {PIECES_MAX} pieces"));
    }
    environment.spend(0, text.len() + count * size_of::<Value>())?;

    Ok(Value::strings(ListKind::Strings, pieces))
}
