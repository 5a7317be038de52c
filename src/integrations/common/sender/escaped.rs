//! Finds a text in an error page that has escaped it for HTML or JSON. Servers differ in which characters they escape,
//! and how, so each character may stand in any of its forms.

const SHORT: [(&str, char); 10] = [
    ("&amp;", '&'),
    ("&lt;", '<'),
    ("&gt;", '>'),
    ("&quot;", '"'),
    ("&apos;", '\''),
    (r"\/", '/'),
    (r#"\""#, '"'),
    (r"\\", '\\'),
    (r"\n", '\n'),
    (r"\t", '\t'),
];

/// Replaces each occurrence of `wanted`, which must not be empty.
pub fn replace(page: &str, wanted: &str, replacement: &str) -> String {
    let mut replaced = String::with_capacity(page.len());
    let mut rest = page;
    while let Some(first) = rest.chars().next() {
        if let Some(after) = wanted.chars().try_fold(rest, strip_char) {
            replaced.push_str(replacement);
            rest = after;
        } else {
            replaced.push(first);
            rest = rest.strip_prefix(first).unwrap_or_default();
        }
    }
    replaced
}

/// What follows if `text` begins with `wanted` in any form.
fn strip_char(text: &str, wanted: char) -> Option<&str> {
    match first_escape(text) {
        Some((found, rest)) if found == wanted => Some(rest),
        _ => text.strip_prefix(wanted),
    }
}

/// The character for which the escape at the start of `text` stands, and what follows that escape.
fn first_escape(text: &str) -> Option<(char, &str)> {
    let coded = |digits: &str, radix| char::from_u32(u32::from_str_radix(digits, radix).ok()?);

    if let Some(reference) = text.strip_prefix("&#") {
        let after_digits = reference.trim_start_matches(|c: char| c.is_ascii_alphanumeric());
        let number = reference.strip_suffix(after_digits)?;
        let found = number.strip_prefix(['x', 'X']).map_or_else(|| coded(number, 10), |digits| coded(digits, 16))?;
        return Some((found, after_digits.strip_prefix(';')?));
    }
    if let Some(number) = text.strip_prefix("\\u") {
        let (digits, rest) = number.split_at_checked(4)?;
        return Some((coded(digits, 16)?, rest));
    }
    SHORT.iter().find_map(|(name, found)| Some((*found, text.strip_prefix(name)?)))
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
    }

    proptest! {
        #[test]
        fn a_page_without_the_text_stays_as_it_is(page in r"(&#|&|x|;|\\u|\\|d800|9|é|amp){0,12}") {
            prop_assert_eq!(replace(&page, "secret", "X"), page);
        }
    }
}
