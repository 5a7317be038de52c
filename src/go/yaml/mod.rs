//! YAML as Alertmanager's parser reads it: scalars of version 1.1, in a tree of nodes that remember their line, style
//! and tag.
//!
//! [`Tree`] holds the first document of a text. [`decode`] reads typed structures from it, strictly, and [`copy`]
//! writes its nodes into another text. [`emit`] writes a [`emit::Doc`] as text. The input comes from operators, so it
//! is huge or deeply nested only by accident. Even then, nothing here may overflow the stack or expand aliases without
//! bound.

pub mod copy;
pub mod decode;
mod deserialize;
pub mod emit;
mod fault;
mod kinds;
pub mod scalar;
pub mod structure;
mod tree;
mod wrong_key;

pub use deserialize::from_str;
pub use fault::{FAULTS_MAX, Fault, FaultKind};
pub use tree::{Kind, NodeId, SyntaxError, Tag, Tree};
pub use wrong_key::WrongKey;

use decode::{Context, Decode, Decoder};
use emit::Doc;

/// A free-form YAML value (webhook `payload`, PagerDuty `details`, Jira `fields`).
/// Map entries whose key is not a string have been dropped, as Alertmanager drops them at rendering.
#[derive(Clone, Debug, PartialEq)]
pub enum Payload {
    Null,
    Bool(bool),
    Int(i64),
    UInt(u64),
    Float(f64),
    /// A string. If it comes from a template, it has already been rendered.
    Text(String),
    List(Vec<Payload>),
    Map(Vec<(String, Payload)>),
}

/// Parses `text` as YAML of any structure, as Alertmanager parses a rendered string of a webhook's payload. Returns
/// `None` if it is not YAML. Map entries whose key is not a string are dropped. If a key is repeated, all its entries
/// are kept.
#[must_use]
pub fn value(text: &str) -> Option<Payload> {
    let doc = document(text).or_else(|| document(&escaped_json(text)?))?;
    Some(payload(&doc))
}

/// Escapes the characters in the JSON `text` that JSON allows in strings but YAML does not. Returns `None` if `text` is
/// not JSON.
fn escaped_json(text: &str) -> Option<String> {
    serde_json::from_str::<serde::de::IgnoredAny>(text).ok()?;

    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '\u{7f}'..='\u{9f}' | '\u{fffe}' | '\u{ffff}' => escaped += &format!("\\u{:04x}", u32::from(c)),
            _ => escaped.push(c),
        }
    }
    Some(escaped)
}

/// Splits `text` into its non-empty YAML documents, each with the number of lines before it. A line that begins with
/// `---` or `...` separates documents wherever it stands.
#[must_use]
pub fn documents(text: &str) -> Vec<(usize, &str)> {
    let mut found = Vec::new();

    // These describe the document that is being read.
    let mut start = 0;
    let mut lines_before = 0;
    let mut has_content = false;

    let mut offset = 0;
    let mut lines_read = 0;
    for line in text.split_inclusive(['\n', '\r']) {
        let after_marker = strip_document_marker(line);
        if after_marker.is_some() {
            if has_content {
                found.push((lines_before, &text[start..offset]));
            }

            // `---` is a part of the next document, and `...` is not.
            start = if line.starts_with("...") { offset + "...".len() } else { offset };
            lines_before = lines_read;
            has_content = false;
        }
        has_content |= is_content(after_marker.unwrap_or(line));

        offset += line.len();
        let is_within_crlf = line.ends_with('\r') && text[offset..].starts_with('\n');
        if !is_within_crlf {
            lines_read += 1;
        }
    }

    if has_content {
        found.push((lines_before, &text[start..]));
    }
    found
}

/// Returns the rest of `line` after a leading `---` or `...`, or `None` unless it begins with that marker as a word of
/// its own.
fn strip_document_marker(line: &str) -> Option<&str> {
    let rest = line.strip_prefix("---").or_else(|| line.strip_prefix("..."))?;
    let stands_alone = rest.chars().next().is_none_or(char::is_whitespace);
    stands_alone.then_some(rest)
}

/// Whether the line has more than spaces, and a comment or a directive.
fn is_content(line: &str) -> bool {
    let text = line.trim_start();
    !text.is_empty() && !text.starts_with(['#', '%'])
}

/// Parses the first document of `text` as a free-form value, keeping keys of any type. Returns `None` if it is not
/// YAML.
#[must_use]
pub fn document(text: &str) -> Option<Doc> {
    let tree = Tree::parse(text).ok()?;
    let Some(root) = tree.root() else { return Some(Doc::Null) };

    let mut decoder = Decoder::new(&tree, Context::default());
    let mut doc = Doc::Null;
    matches!(doc.decode(&mut decoder, root), Ok(true)).then_some(doc)
}

/// Converts `doc` into a [`Payload`] for sending. Map entries whose key is not a string are dropped.
#[must_use]
pub fn payload(doc: &Doc) -> Payload {
    match doc {
        Doc::Null => Payload::Null,
        Doc::Bool(value) => Payload::Bool(*value),
        Doc::Int(value) => Payload::Int(*value),
        Doc::UInt(value) => Payload::UInt(*value),
        Doc::Float(value) => Payload::Float(*value),
        Doc::Text(value) => Payload::Text(value.clone()),
        Doc::List(items) | Doc::FlowList(items) => Payload::List(items.iter().map(payload).collect()),
        Doc::Map(entries) => Payload::Map(
            entries
                .iter()
                .filter_map(|(key, value)| match key {
                    Doc::Text(key) => Some((key.clone(), payload(value))),
                    _ => None,
                })
                .collect(),
        ),
    }
}
