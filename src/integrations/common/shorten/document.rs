//! Shortens a text that is JSON, so that a program can still read it.
//!
//! Values are handled as slices of the text: a tree of them would take many times its memory.

use std::collections::BTreeMap;

use serde_json::{Value, value::RawValue};

use super::{Syntax, ending};

/// Deeper values are left as they are.
const DEPTH_MAX: usize = 32;

/// Whether the text is a JSON object or array.
#[must_use]
pub fn is_document(text: &str) -> bool {
    text.trim_start().starts_with(['{', '[']) && serde_json::from_str::<&RawValue>(text).is_ok()
}

/// The document with each array and string cut to about `bytes`. `reversed` lists the same alerts in reverse.
pub(super) fn pruned(text: &str, reversed: &str, bytes: usize) -> String {
    prune(text.trim(), reversed, bytes, 0)
}

fn prune(value: &str, reversed: &str, bytes: usize, depth: usize) -> String {
    if value.len() <= bytes || depth > DEPTH_MAX {
        return value.to_owned();
    }

    let pruned = match value.chars().next() {
        Some('{') => prune_object(value, reversed, bytes, depth),
        Some('[') => prune_array(value, reversed, bytes, depth),
        _ => prune_string(value, reversed, bytes),
    };
    pruned.unwrap_or_else(|| value.to_owned())
}

fn prune_object(value: &str, reversed: &str, bytes: usize, depth: usize) -> Option<String> {
    let members: BTreeMap<String, &RawValue> = serde_json::from_str(value).ok()?;
    let others: BTreeMap<String, &RawValue> = serde_json::from_str(reversed).unwrap_or_default();

    let mut as_written = Vec::from_iter(members);
    as_written.sort_by_key(|(_, member)| member.get().as_ptr());

    let mut kept = Vec::new();
    for (name, member) in as_written {
        let other = others.get(&name).map_or("", |other| other.get());
        kept.push(format!("{}:{}", Value::from(name), prune(member.get(), other, bytes, depth + 1)));
    }
    Some(format!("{{{}}}", kept.join(",")))
}

/// Keeps the first items, and those that follow the list of alerts.
fn prune_array(value: &str, reversed: &str, bytes: usize, depth: usize) -> Option<String> {
    let items: Vec<&RawValue> = serde_json::from_str(value).ok()?;
    let others: Vec<&RawValue> = serde_json::from_str(reversed).unwrap_or_default();

    let mut used = 0;
    let mut list_end = items.len();
    for (item, other) in items.iter().rev().zip(others.iter().rev()) {
        if item.get() != other.get() || used + item.get().len() > bytes / 3 {
            break;
        }
        used += item.get().len() + 1;
        list_end -= 1;
    }

    let mut kept = Vec::new();
    for (index, item) in items[..list_end].iter().enumerate() {
        let item = item.get();
        // An item that is too large by itself may hold the whole list, so it is cut and not dropped.
        let is_kept = kept.is_empty() || used + item.len() <= bytes || (item.len() > bytes && used < bytes / 2);
        if !is_kept {
            break;
        }

        let other = others.get(index).map_or("", |other| other.get());
        kept.push(prune(item, other, bytes, depth + 1));
        used += item.len() + 1;
    }

    kept.extend(items[list_end..].iter().map(|item| item.get().to_owned()));
    Some(format!("[{}]", kept.join(",")))
}

fn prune_string(value: &str, reversed: &str, bytes: usize) -> Option<String> {
    let text: String = serde_json::from_str(value).ok()?;
    let reversed: String = serde_json::from_str(reversed).unwrap_or_default();

    let start = ending::start(&text, &reversed, |ending| ending.len() <= bytes / 3);
    let ending = start.map(|start| Syntax::Markdown.after(&text, start)).unwrap_or_default();
    let beginning = Syntax::Markdown.lines_within(&text[..start.unwrap_or(text.len())], bytes);
    Some(Value::from(format!("{beginning}\n…\n{ending}").trim_end()).to_string())
}

/// Adds the note to the first `text`, which cards and Jira's documents show. Without one it becomes the member
/// `truncated`.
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

/// The offset after the closing quote of the first string that has the name `text`.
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

    #[test]
    fn only_the_list_of_a_document_loses_items() {
        let text = r#"{"n": 4.0, "body": ["head", ["alert a", "alert b", "alert c", "alert d"], "@ops"]}"#;
        let reversed = r#"{"n": 4.0, "body": ["head", ["alert d", "alert c", "alert b", "alert a"], "@ops"]}"#;
        assert_eq!(pruned(text, reversed, 30), r#"{"n":4.0,"body":["head",["alert a","alert b","alert c"],"@ops"]}"#);
    }

    #[test]
    fn the_note_goes_where_a_reader_sees_it() {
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
        fn a_document_stays_one(value in values(), other in values(), bytes in 0..80usize) {
            let text = format!("[{value:#}]");
            for reversed in [&text, &format!("[{other}]")] {
                let shortened = with_note(&pruned(&text, reversed, bytes), "the \"note\"");
                prop_assert!(is_document(&shortened) && shortened.contains("note"), "{shortened}");
            }
        }
    }
}
