//! Finds and replaces a secret in an error response that has escaped it for HTML or JSON. Servers differ in which
//! characters they escape and how, so each character is matched both literally and in each of its escaped forms.

const HTML: [(&str, char); 5] = [("&amp;", '&'), ("&lt;", '<'), ("&gt;", '>'), ("&quot;", '"'), ("&apos;", '\'')];
const JSON: [(&str, char); 5] = [(r"\/", '/'), (r#"\""#, '"'), (r"\\", '\\'), (r"\n", '\n'), (r"\t", '\t')];

/// A function that decodes the escape sequence at the start of a text. It returns the character and the rest of the
/// text.
type Unescape = fn(&str) -> Option<(char, &str)>;

/// Replaces each literal or escaped occurrence of `wanted` in `page` with `replacement`.
pub fn replace(page: &str, wanted: &str, replacement: &str) -> String {
    let mut replaced = String::with_capacity(page.len());
    let mut rest = page;
    while let Some((before, after)) = split_once(rest, wanted) {
        replaced.push_str(before);
        replaced.push_str(replacement);
        rest = after;
    }
    replaced + rest
}

/// Returns what precedes and what follows the first literal or escaped occurrence of `wanted` in `text`.
fn split_once<'t>(text: &'t str, wanted: &str) -> Option<(&'t str, &'t str)> {
    let first_byte = wanted.bytes().next()?;

    memchr::memchr3_iter(first_byte, b'&', b'\\', text.as_bytes()).find_map(|start| {
        let (before, rest) = text.split_at_checked(start)?;
        let after = strip(rest, wanted, html).or_else(|| strip(rest, wanted, json))?;
        Some((before, after))
    })
}

/// If `text` begins with `wanted`, returns what follows it. Each character of `wanted` may appear literally or as an
/// escape sequence that `unescape` decodes.
fn strip<'t>(text: &'t str, wanted: &str, unescape: Unescape) -> Option<&'t str> {
    wanted.chars().try_fold(text, |text, wanted| {
        if text.starts_with(['&', '\\'])
            && let Some((found, rest)) = unescape(text)
            && found == wanted
        {
            return Some(rest);
        }
        text.strip_prefix(wanted)
    })
}

fn html(text: &str) -> Option<(char, &str)> {
    let Some(reference) = text.strip_prefix("&#") else { return one_of(&HTML, text) };

    let after_digits = reference.trim_start_matches(|c: char| c.is_ascii_alphanumeric());
    let number = reference.strip_suffix(after_digits)?;
    let code = number.strip_prefix(['x', 'X']).map_or_else(|| number.parse(), |digits| u32::from_str_radix(digits, 16));
    Some((char::from_u32(code.ok()?)?, after_digits.strip_prefix(';')?))
}

fn json(text: &str) -> Option<(char, &str)> {
    let Some((first, rest)) = utf16_unit(text) else { return one_of(&JSON, text) };
    if let Some(found) = char::from_u32(first.into()) {
        return Some((found, rest));
    }

    let (second, rest) = utf16_unit(rest)?;
    Some((char::decode_utf16([first, second]).next()?.ok()?, rest))
}

fn utf16_unit(text: &str) -> Option<(u16, &str)> {
    let (digits, rest) = text.strip_prefix(r"\u")?.split_at_checked(4)?;
    Some((u16::from_str_radix(digits, 16).ok()?, rest))
}

fn one_of<'t>(escapes: &[(&str, char)], text: &'t str) -> Option<(char, &'t str)> {
    escapes.iter().find_map(|(escape, found)| Some((*found, text.strip_prefix(escape)?)))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_text_is_found_however_it_is_escaped() {
        for form in [
            "/send?a=1&amp;key=it&#x27;s&lt;",
            "/send?a=1&amp;key=it&#039;s&lt;",
            "&#x2F;send?a&#x3D;1&#38;key&#X3d;it&apos;s&#60;",
            r"\/send?a=1\u0026key=it's\u003c",
        ] {
            assert_eq!(replace(&format!("é {form} &amp; {form}"), "/send?a=1&key=it's<", "X"), "é X &amp; X");
        }
    }

    #[test]
    fn quotes_and_backslashes_are_found_in_json() {
        assert_eq!(replace(r#"{"password": "a\"b\\c"}"#, r#"a"b\c"#, "X"), r#"{"password": "X"}"#);
        assert_eq!(replace(r#"a\"\ud83d\udd25"#, "a\"🔥", "X"), "X");
        assert_eq!(replace(r"a\\b&amp;c", r"a\\b&c", "X"), "X", "in HTML, a backslash is no escape");
    }

    /// Like [`replace`], but tries every escape at every character.
    fn replace_plainly(page: &str, wanted: &str) -> String {
        let strip = |unescape: Unescape| {
            wanted.chars().try_fold(page, |text, wanted| match unescape(text) {
                Some((found, rest)) if found == wanted => Some(rest),
                _ => text.strip_prefix(wanted),
            })
        };

        let mut chars = page.chars();
        match (strip(html).or_else(|| strip(json)), chars.next()) {
            (Some(after), _) => format!("X{}", replace_plainly(after, wanted)),
            (None, Some(first)) => format!("{first}{}", replace_plainly(chars.as_str(), wanted)),
            (None, None) => String::new(),
        }
    }

    /// A few characters, each also in its escaped forms, and broken escapes. `é` and `è` share their first byte.
    const PIECES: &str = concat!(
        r"(a|&#97;|\\u0061|é|è|&#xe9;|\\u00e9|🔥|\\ud83d\\udd25|/|\\/|&|&amp;|\\u0026|\\|\\\\|&#92;",
        r"|&#|;|\\u|\\ud83d){0,40}"
    );

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(2_000))]

        #[test]
        fn skipping_finds_what_a_search_at_every_character_finds(page in PIECES, wanted in r"[aé🔥/&\\;]{1,3}") {
            prop_assert_eq!(replace(&page, &wanted, "X"), replace_plainly(&page, &wanted));
        }
    }

    proptest! {
        #[test]
        fn a_page_without_the_text_stays_as_it_is(page in r"(&#|&|x|;|\\u|\\|d800|9|é|amp){0,12}") {
            prop_assert_eq!(replace(&page, "secret", "X"), page);
        }
    }
}
