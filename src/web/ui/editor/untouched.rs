//! Keeps the stored value of a field that the user did not edit.
//!
//! Browsers do not send back what they got: they drop line breaks from inputs, rewrite them in text areas, and replace
//! NUL. A field counts as untouched if it differs from the stored value only in those ways.

use std::collections::BTreeMap;

/// Returns the value to save for an `<input>`. If the user did not edit the field, that is the old value `stored`.
/// Otherwise it is `sent`, the value from the browser, trimmed.
pub fn line(sent: &str, stored: Option<&str>) -> String {
    stored.filter(|stored| is_same_line(sent, stored)).unwrap_or_else(|| sent.trim()).to_owned()
}

/// Returns the value to save for a `<textarea>`. If the user did not edit the field, that is the old value `stored`.
/// Otherwise it is `sent`, the value from the browser, normalized.
pub fn text(sent: &str, stored: Option<&str>) -> String {
    let normal = |text: &str| text.trim().replace("\r\n", "\n").replace('\r', "\n").replace('\0', "\u{fffd}");
    stored.filter(|stored| normal(stored) == normal(sent)).map_or_else(|| normal(sent), str::to_owned)
}

/// Returns the name-value pairs to save, given those that the browser has `sent`. A name or value that the user did not
/// edit keeps its exact text from `stored`. A new pair without a name is dropped.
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
