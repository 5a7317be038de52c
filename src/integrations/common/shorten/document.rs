//! Shortens a rendered text that is a JSON document, in such a way that it stays valid JSON.
//!
//! Values are handled as slices of the text, because a parsed tree would take many times as much memory.

use std::collections::BTreeMap;

use serde_json::{Value, value::RawValue};

use super::{
    Syntax,
    ending::{self, CountAfterAlerts, PARTS_MAX},
};

/// The maximum nesting depth at which the arrays and strings of an oversized JSON document are shortened. Deeper values
/// are left unchanged.
const DEPTH_MAX: usize = 32;

/// Whether the text is a JSON object or array.
#[must_use]
pub fn is_document(text: &str) -> bool {
    text.trim_start().starts_with(['{', '[']) && serde_json::from_str::<&RawValue>(text).is_ok()
}

/// The settings for shortening a message that is an oversized JSON document. They say how many bytes of each array and
/// string to keep, and how to recognise a footer after the list of alerts.
#[derive(Clone, Copy)]
pub(super) struct Cut<'a> {
    /// The approximate number of bytes to keep of each array and string.
    pub bytes: usize,
    pub count_after_alerts: CountAfterAlerts<'a>,
}

/// Shortens the long arrays and strings in `text`, a JSON document rendered from a template. A footer after the list of
/// alerts is kept. It is found by comparing `text` with `reversed`, the same template's output for the alerts in
/// reverse order.
pub(super) fn pruned(text: &str, reversed: &str, cut: Cut<'_>) -> String {
    prune(text.trim(), reversed, cut, 0)
}

fn prune(value: &str, reversed: &str, cut: Cut<'_>, depth: usize) -> String {
    if value.len() <= cut.bytes || depth > DEPTH_MAX {
        return value.to_owned();
    }

    let pruned = match value.chars().next() {
        Some('{') => prune_object(value, reversed, cut, depth),
        Some('[') => prune_array(value, reversed, cut, depth),
        _ => prune_string(value, reversed, cut),
    };
    pruned.unwrap_or_else(|| value.to_owned())
}

fn prune_object(value: &str, reversed: &str, cut: Cut<'_>, depth: usize) -> Option<String> {
    let members: BTreeMap<String, &RawValue> = serde_json::from_str(value).ok()?;
    let others: BTreeMap<String, &RawValue> = serde_json::from_str(reversed).unwrap_or_default();

    let mut as_written = Vec::from_iter(members);
    as_written.sort_by_key(|(_, member)| member.get().as_ptr());

    let mut kept = Vec::new();
    for (name, member) in as_written {
        let other = others.get(&name).map_or("", |other| other.get());
        kept.push(format!("{}:{}", Value::from(name), prune(member.get(), other, cut, depth + 1)));
    }
    Some(format!("{{{}}}", kept.join(",")))
}

/// Shortens the JSON array `value` by dropping items from the end of its list of alerts. Items after that list, such as
/// a footer, are kept. `reversed` is the same array, rendered with the alerts in reverse order.
fn prune_array(value: &str, reversed: &str, cut: Cut<'_>, depth: usize) -> Option<String> {
    let items: Vec<&RawValue> = serde_json::from_str(value).ok()?;
    let others: Vec<&RawValue> = serde_json::from_str(reversed).unwrap_or_default();

    let bytes = cut.bytes;
    let list_end = list_end(&items, &others, cut);
    let mut used: usize = items[list_end..].iter().map(|item| item.get().len() + 1).sum();
    let mut kept = Vec::new();
    for (index, item) in items[..list_end].iter().enumerate() {
        let item = item.get();
        // An item that is too large by itself may hold the whole list, so it is cut and not dropped.
        let is_kept = kept.is_empty() || used + item.len() <= bytes || (item.len() > bytes && used < bytes / 2);
        if !is_kept {
            break;
        }

        let other = others.get(index).map_or("", |other| other.get());
        kept.push(prune(item, other, cut, depth + 1));
        used += item.len() + 1;
    }

    kept.extend(items[list_end..].iter().map(|item| item.get().to_owned()));
    Some(format!("[{}]", kept.join(",")))
}

/// Returns the index at which the footer begins in `items`, a rendered JSON array that lists alerts. The footer is kept
/// when the array is shortened. It is found by comparison with `others`, the same array rendered with the alerts in
/// reverse order.
fn list_end(items: &[&RawValue], others: &[&RawValue], cut: Cut<'_>) -> usize {
    let pairs = items.iter().rev().zip(others.iter().rev()).take(PARTS_MAX);
    let shared = pairs.take_while(|(item, other)| item.get() == other.get());
    let shared = Vec::from_iter(shared.map(|(item, _)| item.get()));

    let mut used = 0;
    let mut end = items.len();
    for (index, item) in items.iter().enumerate().rev().take((cut.count_after_alerts)(&shared)) {
        used += item.get().len() + 1;
        if used > cut.bytes / 3 {
            break;
        }

        // An item that also occurs earlier is repeated for each alert, so it belongs to the last alert.
        if items[..index].iter().all(|earlier| earlier.get() != item.get()) {
            end = index;
        }
    }
    end
}

fn prune_string(value: &str, reversed: &str, cut: Cut<'_>) -> Option<String> {
    let text: String = serde_json::from_str(value).ok()?;
    let reversed: String = serde_json::from_str(reversed).unwrap_or_default();

    let is_short = |ending: &str| ending.len() <= cut.bytes / 3;
    let ending = ending::find(Syntax::Markdown, &text, &reversed, cut.count_after_alerts, is_short);
    let beginning = Syntax::Markdown.lines_within(&text[..ending.start], cut.bytes);
    Some(Value::from(format!("{beginning}\n…\n{}", ending.text).trim_end()).to_string())
}

/// Adds `note`, a remark that the message was shortened, to the JSON `document`. It is appended to the first string
/// under a key `text`, which chat cards and Jira display. Without such a string, it is added under the key `truncated`.
pub(super) fn with_note(document: &str, note: &str) -> String {
    let document = document.trim();
    if let Some(end) = first_text_end(document) {
        let addition = Value::from(format!(" — {note} ")).to_string();
        return [&document[..end - 1], &addition[1..], &document[end..]].concat();
    }

    let inside_arrays = document.trim_start_matches(|c: char| c == '[' || c.is_whitespace());
    let note = Value::from(note);
    let (addition, rest) = match inside_arrays.strip_prefix('{') {
        Some(members) => (format!("\"truncated\":{note}"), members),
        None => (note.to_string(), inside_arrays),
    };

    let comma = if rest.trim_start().starts_with(['}', ']']) { "" } else { "," };
    [&document[..document.len() - rest.len()], &addition, comma, rest].concat()
}

/// Finds the first string under a key `text` in the JSON `document`, skipping Teams mentions. Returns the offset after
/// its closing quote.
fn first_text_end(document: &str) -> Option<usize> {
    document.match_indices("\"text\"").find_map(|(at, name)| {
        let value = document[at + name.len()..].trim_start().strip_prefix(':')?;
        let mut strings = serde_json::Deserializer::from_str(value).into_iter::<String>();
        let text = strings.next()?.ok()?;

        // Teams finds a mention by its exact text.
        let is_mention = text.starts_with("<at>") && text.ends_with("</at>");
        (!is_mention).then(|| document.len() - value.len() + strings.byte_offset())
    })
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::*, test_runner::RngSeed};

    use super::*;

    fn pruned(text: &str, reversed: &str, bytes: usize) -> String {
        super::pruned(text, reversed, Cut { bytes, count_after_alerts: &|parts| parts.len() })
    }

    #[test]
    fn only_the_list_of_a_document_loses_items() {
        let text = r#"{"n": 4.0, "body": ["head", ["alert a", "alert b", "alert c", "alert d"], "@ops"]}"#;
        let reversed = r#"{"n": 4.0, "body": ["head", ["alert d", "alert c", "alert b", "alert a"], "@ops"]}"#;
        assert_eq!(pruned(text, reversed, 30), r#"{"n":4.0,"body":["head",["alert a","alert b","alert c"],"@ops"]}"#);
    }

    #[test]
    fn the_note_is_appended_to_the_first_text_or_becomes_a_member() {
        assert_eq!(with_note(r#"{"type": "text", "text": "a"}"#, "n"), r#"{"type": "text", "text": "a — n "}"#);
        assert_eq!(with_note(r#"[{"a": 1}]"#, "n"), r#"[{"truncated":"n","a": 1}]"#);
    }

    fn values() -> impl Strategy<Value = Value> {
        let word = "text|([a磁\"\\\\\n {\\[:]|text){0,12}";
        let leaves = prop_oneof![word.prop_map(Value::from), any::<i32>().prop_map(Value::from)];
        leaves.prop_recursive(4, 40, 5, move |inner| {
            let arrays = prop::collection::vec(inner.clone(), 0..5).prop_map(Value::from);
            let objects = prop::collection::vec((word, inner), 0..5).prop_map(Value::from_iter);
            prop_oneof![arrays, objects]
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn a_pruned_document_is_still_valid_json(value in values(), other in values(), bytes in 0..80usize) {
            let text = format!("[{value:#}]");
            for reversed in [&text, &format!("[{other}]")] {
                let shortened = with_note(&pruned(&text, reversed, bytes), "the \"note\"");
                prop_assert!(is_document(&shortened) && shortened.contains("note"), "{shortened}");
            }
        }
    }
}
