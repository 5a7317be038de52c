//! Truncates, quotes and hashes text as Alertmanager does (tests/alertmanager/receivers.md).

use sha2::{Digest as _, Sha256};

const MARK: &str = "…";

/// Returns the SHA-256 of `group_key` in lower-case hex, which identifies the group to a vendor.
#[must_use]
pub fn key_hash(group_key: &str) -> String {
    hex::encode(Sha256::digest(group_key.as_bytes()))
}

/// Truncates `text` to `limit` code points, of which the last is `…` unless `limit` is three or less. Also returns
/// whether anything was cut.
#[must_use]
pub fn truncate_runes(text: &str, limit: usize) -> (String, bool) {
    let Some((end, _)) = text.char_indices().nth(limit) else {
        return (text.to_owned(), false);
    };
    if limit <= 3 {
        return (text.get(..end).unwrap_or(text).to_owned(), true);
    }

    let end = text.char_indices().nth(limit - 1).map_or(end, |(at, _)| at);
    (text.get(..end).unwrap_or(text).to_owned() + MARK, true)
}

/// Truncates `text` to at most `limit` bytes at a character boundary. The result ends with `…` unless `limit` is less
/// than the three bytes of that character. Also returns whether anything was cut.
#[must_use]
pub fn truncate_bytes(text: &str, limit: usize) -> (String, bool) {
    if text.len() <= limit {
        return (text.to_owned(), false);
    }

    let (budget, mark) = match limit.checked_sub(MARK.len()) {
        Some(budget) => (budget, MARK),
        None => (limit, ""),
    };
    let end = text.floor_char_boundary(budget);
    (text.get(..end).unwrap_or("").to_owned() + mark, true)
}

/// Escapes the metacharacters of regular expressions, like Go's `regexp.QuoteMeta`. As in Alertmanager, templates and
/// webhooks get the receiver's name escaped in this way.
#[must_use]
pub fn quote_meta(text: &str) -> std::borrow::Cow<'_, str> {
    let special = |c: char| r"\.+*?()|[]{}^$".contains(c);
    if !text.contains(special) {
        return text.into();
    }

    let mut out = String::with_capacity(text.len() + 4);
    for c in text.chars() {
        if special(c) {
            out.push('\\');
        }
        out.push(c);
    }
    out.into()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_text_over_its_rune_limit_ends_with_an_ellipsis() {
        assert_eq!(truncate_runes("äbcde", 5), ("äbcde".to_owned(), false));
        assert_eq!(truncate_runes("äbcdef", 5), ("äbcd…".to_owned(), true));
        assert_eq!(truncate_runes("äbcdef", 3), ("äbc".to_owned(), true));
        assert_eq!(truncate_runes("ä", 0), (String::new(), true));
    }

    #[test]
    fn bytes_are_cut_between_characters() {
        assert_eq!(truncate_bytes("abcdef", 6), ("abcdef".to_owned(), false));
        assert_eq!(truncate_bytes("abcdefg", 6), ("abc…".to_owned(), true));
        assert_eq!(truncate_bytes("aäüöx", 6), ("aä…".to_owned(), true));
        assert_eq!(truncate_bytes("äöü", 2), ("ä".to_owned(), true));
    }

    #[test]
    fn a_group_is_named_by_the_hash_of_its_key() {
        assert_eq!(key_hash(""), "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855");
    }

    #[test]
    fn receiver_names_are_quoted_for_regular_expressions() {
        assert_eq!(quote_meta("team"), "team");
        assert_eq!(quote_meta("all.it (eu)*"), r"all\.it \(eu\)\*");
    }

    proptest! {
        #[test]
        fn no_truncated_text_exceeds_its_limit(text: String, limit in 0usize..50) {
            prop_assert!(truncate_runes(&text, limit).0.chars().count() <= limit);
            prop_assert!(truncate_bytes(&text, limit).0.len() <= limit);
        }
    }
}
