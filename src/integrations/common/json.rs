//! Writes JSON as Go's encoder does, directly into one buffer: with the fields in the order of writing, HTML-safe
//! escapes and a final newline (tests/alertmanager/receivers.md).
//!
//! ```ignore
//! let mut out = String::new();
//! let mut object = json::object(&mut out);
//! object.text("summary", summary);
//! object.text_unless_empty("class", class);
//! let mut links = object.array("links");
//! links.object().text("href", href);
//! drop(links);
//! object.end();
//! ```
//!
//! Dropping an object or array writes its closing bracket.

use std::fmt::Write as _;

use crate::{
    alert::Labels,
    go::{json, yaml::Payload},
};

pub use crate::go::json::{is_plain, push_embedded, push_float, push_inner, push_text};

/// Writes `{` to `out`, and returns a writer for the fields of that JSON object.
#[must_use]
pub fn object(out: &mut String) -> Object<'_> {
    out.push('{');
    Object { out }
}

/// Writes `[` to `out`, and returns a writer for the elements of that JSON array.
#[must_use]
pub fn array(out: &mut String) -> Array<'_> {
    out.push('[');
    Array { out }
}

/// Returns a request body with the output of `write`, followed by the newline that Go's encoder appends.
pub fn body(capacity: usize, write: impl FnOnce(&mut String)) -> String {
    let mut out = String::with_capacity(capacity);
    write(&mut out);
    out.push('\n');
    out
}

/// Like [`body`], for a `write` that can fail.
///
/// # Errors
/// Returns the error of `write`.
pub fn try_body<E>(capacity: usize, write: impl FnOnce(&mut String) -> Result<(), E>) -> Result<String, E> {
    let mut written = Ok(());
    let body = body(capacity, |out| written = write(out));
    written.map(|()| body)
}

/// A writer for the fields of one JSON object. To write a value for whose type it has no method, use [`Object::key`].
pub struct Object<'a> {
    out: &'a mut String,
}

impl Object<'_> {
    /// Writes the key `name`, and returns the buffer. The caller must then write exactly one value to it.
    pub fn key(&mut self, name: &str) -> &mut String {
        json::push_key(self.out, name, push_text);
        self.out
    }

    pub fn text(&mut self, name: &str, value: &str) {
        push_text(self.key(name), value);
    }

    /// Writes a string field unless `value` is empty, like Go's `omitempty`.
    pub fn text_unless_empty(&mut self, name: &str, value: &str) {
        if !value.is_empty() {
            self.text(name, value);
        }
    }

    pub fn integer(&mut self, name: &str, value: impl Into<i128>) {
        let value = value.into();
        // Writing to a String cannot fail.
        let _ = write!(self.key(name), "{value}");
    }

    pub fn boolean(&mut self, name: &str, value: bool) {
        self.key(name).push_str(if value { "true" } else { "false" });
    }

    pub fn null(&mut self, name: &str) {
        self.key(name).push_str("null");
    }

    pub fn labels(&mut self, name: &str, labels: &Labels) {
        push_pairs(self.key(name), labels.iter());
    }

    pub fn object(&mut self, name: &str) -> Object<'_> {
        object(self.key(name))
    }

    pub fn array(&mut self, name: &str) -> Array<'_> {
        array(self.key(name))
    }

    /// Closes the object. It does the same as dropping, but is more explicit.
    pub fn end(self) {}
}

impl Drop for Object<'_> {
    fn drop(&mut self) {
        self.out.push('}');
    }
}

/// A JSON array that is being written.
pub struct Array<'a> {
    out: &'a mut String,
}

impl Array<'_> {
    /// Starts the next element, and returns the buffer. The caller must then write exactly one value to it.
    pub fn element(&mut self) -> &mut String {
        json::separate(self.out);
        self.out
    }

    pub fn text(&mut self, value: &str) {
        push_text(self.element(), value);
    }

    pub fn object(&mut self) -> Object<'_> {
        object(self.element())
    }

    /// Closes the array. It does the same as dropping.
    pub fn end(self) {}
}

impl Drop for Array<'_> {
    fn drop(&mut self) {
        self.out.push(']');
    }
}

/// Writes `pairs` to `out` as a JSON object of strings, in the given order.
pub fn push_pairs<'p>(out: &mut String, pairs: impl Iterator<Item = (&'p str, &'p str)>) {
    json::push_pairs(out, pairs, push_text);
}

/// Writes `value` to `out` as JSON. The keys of maps are sorted, and the last entry of a repeated key wins.
///
/// # Errors
/// `value` contains NaN or an infinity, which JSON cannot represent.
pub fn push_payload(out: &mut String, value: &Payload) -> Result<(), String> {
    let written = match value {
        Payload::Null => out.write_str("null"),
        Payload::Bool(value) => write!(out, "{value}"),
        Payload::Int(value) => write!(out, "{value}"),
        Payload::UInt(value) => write!(out, "{value}"),
        Payload::Float(value) => return push_float(out, *value),
        Payload::Text(text) => {
            push_text(out, text);
            return Ok(());
        }
        Payload::List(items) => {
            let mut list = array(out);
            for item in items {
                push_payload(list.element(), item)?;
            }
            return Ok(());
        }
        Payload::Map(entries) => {
            let sorted: std::collections::BTreeMap<&str, &Payload> =
                entries.iter().map(|(key, value)| (key.as_str(), value)).collect();
            let mut map = object(out);
            for (key, value) in sorted {
                push_payload(map.key(key), value)?;
            }
            return Ok(());
        }
    };

    // Writing to a String cannot fail.
    let _ = written;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_keep_their_order_and_scopes_close_themselves() {
        let mut out = String::new();
        let mut root = object(&mut out);
        root.text("b", "1");
        root.text_unless_empty("gone", "");

        let mut list = root.array("a");
        list.text("x");
        list.object().integer("n", 3);
        list.end();

        root.object("empty").end();
        root.boolean("yes", true);
        root.null("none");
        root.end();

        assert_eq!(out, r#"{"b":"1","a":["x",{"n":3}],"empty":{},"yes":true,"none":null}"#);
    }

    #[test]
    fn a_payload_has_sorted_keys_and_the_last_of_a_repeated_one() {
        let map = Payload::Map(vec![
            ("b".into(), Payload::Int(1)),
            ("a".into(), Payload::List(vec![Payload::Null, Payload::Float(1.5)])),
            ("b".into(), Payload::Bool(true)),
        ]);

        let mut out = String::new();
        push_payload(&mut out, &map).unwrap();
        assert_eq!(out, r#"{"a":[null,1.5],"b":true}"#);
    }
}
