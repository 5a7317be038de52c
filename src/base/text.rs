//! Shortening texts for pages, records and errors.
//!
//! A message to a receiver has rules of its own, in `integrations`, and so has a terminal, whose limit is in columns.

/// Truncates `text` to `chars_max` characters, and adds an ellipsis if anything was cut.
#[must_use]
pub fn cut(text: &str, chars_max: usize) -> String {
    match text.char_indices().nth(chars_max) {
        Some((at, _)) => format!("{}…", &text[..at]),
        None => text.to_owned(),
    }
}

/// Truncates a `text` of more than `bytes_max` bytes, and adds an ellipsis.
///
/// A character that the limit would split is kept, so that a second cut changes nothing. The result can therefore
/// exceed `bytes_max` by six bytes.
#[must_use]
pub fn cut_bytes(text: &str, bytes_max: usize) -> String {
    if text.len() <= bytes_max {
        return text.to_owned();
    }
    format!("{}…", &text[..text.ceil_char_boundary(bytes_max)])
}

/// Returns the longest beginning of `text` that has at most `bytes_max` bytes. Nothing marks the cut.
#[must_use]
pub fn prefix(text: &str, bytes_max: usize) -> &str {
    &text[..text.floor_char_boundary(bytes_max)]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_text_with_too_many_characters_gets_an_ellipsis() {
        assert_eq!([cut("äbcdef", 3), cut("äbc", 3)], ["äbc…", "äbc"]);
    }

    #[test]
    fn a_second_cut_by_bytes_changes_nothing() {
        assert_eq!([cut_bytes("aäbc", 2), cut_bytes("aä", 3)], ["aä…", "aä"]);

        for bytes_max in 0..12 {
            let once = cut_bytes("aä€🔔b", bytes_max);
            assert_eq!(cut_bytes(&once, bytes_max), once);
        }
    }

    #[test]
    fn a_prefix_splits_no_character() {
        assert_eq!([prefix("aäb", 2), prefix("aäb", 3), prefix("aäb", 9)], ["a", "aä", "aäb"]);
    }
}
