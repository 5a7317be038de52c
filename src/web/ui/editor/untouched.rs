//! Keeps the stored value of a field that the user did not edit.
//!
//! Browsers do not send back what they got: they drop line breaks from inputs, rewrite them in text areas, and replace
//! NUL. A field counts as untouched if it differs from the stored value only in those ways.

use std::collections::BTreeMap;

/// Returns the value to save for an `<input>`: `stored` if the field is untouched, or else the trimmed `sent`.
pub fn line(sent: &str, stored: Option<&str>) -> String {
    stored.filter(|stored| is_same_line(sent, stored)).unwrap_or_else(|| sent.trim()).to_owned()
}

/// Returns the value to save for a `<textarea>`: `stored` if the field is untouched, or else the normalized `sent`.
pub fn text(sent: &str, stored: Option<&str>) -> String {
    let normal = |text: &str| text.trim().replace("\r\n", "\n").replace('\r', "\n").replace('\0', "\u{fffd}");
    stored.filter(|stored| normal(stored) == normal(sent)).map_or_else(|| normal(sent), str::to_owned)
}

/// Returns the values to save for pairs of name and value inputs, keeping the `stored` ones where untouched. A new pair
/// without a name is dropped.
pub fn pairs(sent: &[(String, String)], stored: Option<&BTreeMap<String, String>>) -> BTreeMap<String, String> {
    let pair = |(name, value): &(String, String)| {
        let known = stored.into_iter().flatten().find(|(stored, _)| is_same_line(name, stored));
        match known {
            Some((name, stored)) => Some((name.clone(), line(value, Some(stored)))),
            None if name.trim().is_empty() => None,
            None => Some((line(name, None), line(value, None))),
        }
    };

    sent.iter().filter_map(pair).collect()
}

fn is_same_line(sent: &str, stored: &str) -> bool {
    sent == stored || sent == stored.replace(['\r', '\n'], "").replace('\0', "\u{fffd}")
}
