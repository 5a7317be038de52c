//! Keeps the stored value of a field that the user did not edit.
//!
//! Browsers do not send back what they got: they drop line breaks from inputs, rewrite them in text areas, and replace
//! NUL. A field counts as untouched if it differs from the stored value only in those ways.

use std::collections::BTreeMap;

use crate::web::ui::html::{Html, Shown, cut, html};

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

/// Returns the annotations to save, given those that the browser has `sent`. A name or value that the user did not edit
/// keeps its exact text from `stored`. The error is a message for the user about one that would be lost.
pub fn annotations(
    sent: &[(String, String)],
    stored: Option<&BTreeMap<String, String>>,
) -> Result<BTreeMap<String, String>, Html> {
    let mut all = BTreeMap::new();
    for (name, value) in sent {
        let is_known = |stored: &String| is_same_line(name, stored) && !all.contains_key(stored);
        let (name, value) = match stored.into_iter().flatten().find(|(stored, _)| is_known(stored)) {
            Some((name, stored)) => (name.clone(), line(value, Some(stored))),
            None if !name.trim().is_empty() => (line(name, None), line(value, None)),
            None if value.trim().is_empty() => continue,
            None => {
                let value = cut(value, 40);
                return Err(html!(
                    "<b>The annotation “{}” has no name.</b> To remove it, empty it too.",
                    Shown(&value)
                ));
            }
        };

        if all.contains_key(&name) {
            return Err(html!("<b>Two annotations have the name “{}”.</b> Rename one.", Shown(&cut(&name, 40))));
        }
        all.insert(name, value);
    }
    Ok(all)
}

fn is_same_line(sent: &str, stored: &str) -> bool {
    sent == stored || sent == stored.replace(['\r', '\n'], "").replace('\0', "\u{fffd}")
}
