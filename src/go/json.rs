//! JSON strings, numbers, objects and arrays, byte for byte as Go's `encoding/json` writes them.
//!
//! Unlike `serde_json`, Go escapes U+2028 and U+2029, and by default `<`, `>` and `&`. It writes `1.0` as `1`.

use std::{borrow::Cow, fmt::Write as _};

use serde_json::value::RawValue;

/// The characters that Go escapes although JSON does not require it.
const HTML_UNSAFE: [char; 5] = ['<', '>', '&', '\u{2028}', '\u{2029}'];

/// A buffer that JSON is appended to.
pub trait Buffer {
    /// Appends `text` unchanged.
    fn put(&mut self, text: &str);
    /// Returns all that has been appended.
    fn written(&self) -> &[u8];
}

impl Buffer for String {
    #[inline]
    fn put(&mut self, text: &str) {
        self.push_str(text);
    }

    #[inline]
    fn written(&self) -> &[u8] {
        self.as_bytes()
    }
}

impl Buffer for Vec<u8> {
    #[inline]
    fn put(&mut self, text: &str) {
        self.extend_from_slice(text.as_bytes());
    }

    #[inline]
    fn written(&self) -> &[u8] {
        self
    }
}

/// Begins the next field or element of the open object or array: writes a comma, unless it is the first.
#[inline]
pub fn separate(out: &mut impl Buffer) {
    if !matches!(out.written().last(), Some(b'{' | b'[')) {
        out.put(",");
    }
}

/// Begins the field `name` of the open object. `quote` writes a string, as [`push_text`] does.
#[inline]
pub fn push_key<B: Buffer>(out: &mut B, name: &str, quote: impl Fn(&mut B, &str)) {
    separate(out);
    quote(out, name);
    out.put(":");
}

/// Writes an object, and returns the result of `fields`, which begins each field with [`push_key`].
pub fn push_object<B: Buffer, T>(out: &mut B, fields: impl FnOnce(&mut B) -> T) -> T {
    out.put("{");
    let result = fields(out);
    out.put("}");
    result
}

/// Writes an object of strings, in the order of `pairs`. `quote` writes a string.
pub fn push_pairs<'p, B: Buffer>(
    out: &mut B,
    pairs: impl Iterator<Item = (&'p str, &'p str)>,
    quote: impl Fn(&mut B, &str),
) {
    push_object(out, |out| {
        for (name, value) in pairs {
            push_key(out, name, &quote);
            quote(out, value);
        }
    });
}

/// Writes an array. `push` writes each of `items`.
pub fn push_array<B: Buffer, T>(out: &mut B, items: impl IntoIterator<Item = T>, mut push: impl FnMut(&mut B, T)) {
    out.put("[");
    for item in items {
        separate(out);
        push(out, item);
    }
    out.put("]");
}

/// Writes a JSON string with Go's default escapes.
pub fn push_text(out: &mut impl Buffer, text: &str) {
    out.put("\"");
    push_inner(out, text);
    out.put("\"");
}

/// Writes a JSON string with `<`, `>` and `&` unescaped, as Go does after `SetEscapeHTML(false)`.
pub fn push_text_keeping_html(out: &mut impl Buffer, text: &str) {
    out.put("\"");
    push_escaping(out, text, false);
    out.put("\"");
}

/// Writes `text` with Go's default JSON escapes, like [`push_text`] but without the surrounding quotes.
pub fn push_inner(out: &mut impl Buffer, text: &str) {
    if is_plain(text.as_bytes()) {
        out.put(text);
    } else {
        push_escaping(out, text, true);
    }
}

/// Returns `true` if `text` certainly needs no JSON escapes. Long texts are checked in blocks, which the compiler
/// vectorizes.
#[must_use]
pub fn is_plain(text: &[u8]) -> bool {
    let Some(last) = text.last_chunk() else { return !text.iter().any(|byte| SPECIAL[usize::from(*byte)]) };

    let mut found = [0; 16];
    for block in text.as_chunks().0 {
        mark_special(block, &mut found);
    }

    // The last block may overlap the one before.
    mark_special(last, &mut found);
    found == [0; 16]
}

/// Sets `found[i]` if `block[i]` may need a JSON escape, and leaves the other flags unchanged. One flag per position is
/// faster than reducing every block to a single flag.
#[inline]
#[allow(clippy::needless_range_loop, reason = "indexes two arrays")]
fn mark_special(block: &[u8; 16], found: &mut [u8; 16]) {
    for at in 0..16 {
        found[at] |= u8::from(is_special(block[at]));
    }
}

/// Whether a character that starts with this byte may need an escape. U+2028 and U+2029 start with 0xE2.
#[inline]
const fn is_special(b: u8) -> bool {
    (b < 0x20) | (b == b'"') | (b == b'\\') | (b == b'<') | (b == b'>') | (b == b'&') | (b == 0xE2)
}

/// Says for each byte whether a character that starts with it may need a JSON escape. For single bytes this is faster
/// than calling [`is_special`].
const SPECIAL: [bool; 256] = {
    let mut table = [false; 256];
    let mut byte = 0;
    while byte < u8::MAX {
        table[byte as usize] = is_special(byte);
        byte += 1;
    }
    table
};

fn push_escaping(out: &mut impl Buffer, text: &str, escape_html: bool) {
    let mut rest = text;
    while let Some(at) = rest.bytes().position(|byte| SPECIAL[usize::from(byte)]) {
        let (plain, special) = rest.split_at(at);
        out.put(plain);

        let mut chars = special.chars();
        if let Some(c) = chars.next() {
            push_char(out, c, escape_html);
        }
        rest = chars.as_str();
    }
    out.put(rest);
}

fn push_char(out: &mut impl Buffer, c: char, escape_html: bool) {
    match c {
        '"' => out.put("\\\""),
        '\\' => out.put("\\\\"),
        '\n' => out.put("\\n"),
        '\r' => out.put("\\r"),
        '\t' => out.put("\\t"),
        '\u{8}' => out.put("\\b"),
        '\u{c}' => out.put("\\f"),
        '<' if escape_html => out.put("\\u003c"),
        '>' if escape_html => out.put("\\u003e"),
        '&' if escape_html => out.put("\\u0026"),
        '\u{2028}' => out.put("\\u2028"),
        '\u{2029}' => out.put("\\u2029"),
        '\0'..='\x1f' => {
            out.put(if c < '\x10' { "\\u000" } else { "\\u001" });
            let digit = char::from_digit(u32::from(c) % 16, 16).unwrap_or('0');
            out.put(digit.encode_utf8(&mut [0; 4]));
        }
        other => out.put(other.encode_utf8(&mut [0; 4])),
    }
}

/// Escapes `<`, `>`, `&`, U+2028 and U+2029 in the serialised `json`, as Go's `HTMLEscape` does. The JSON value stays
/// the same, since these characters can only occur inside strings.
#[must_use]
pub fn escape_html(json: &str) -> Cow<'_, str> {
    if !json.contains(HTML_UNSAFE) {
        return Cow::Borrowed(json);
    }

    let mut out = String::with_capacity(json.len() + json.len() / 8);
    for c in json.chars() {
        if HTML_UNSAFE.contains(&c) {
            push_char(&mut out, c, true);
        } else {
            out.push(c);
        }
    }
    Cow::Owned(out)
}

/// Appends the finished `json` without white space and with the default escapes, as Go writes a `RawMessage`.
///
/// # Errors
/// `json` is not valid. The message has the position and the cause.
pub fn push_embedded(out: &mut String, json: &str) -> Result<(), String> {
    let valid: &RawValue = serde_json::from_str(json).map_err(|error| error.to_string())?;

    let mut in_text = false;
    let mut escaped = false;
    for c in valid.get().chars() {
        match c {
            ' ' | '\t' | '\n' | '\r' if !in_text => {}
            _ if HTML_UNSAFE.contains(&c) => push_char(out, c, true),
            other => out.push(other),
        }

        in_text ^= c == '"' && !escaped;
        escaped = in_text && c == '\\' && !escaped;
    }
    Ok(())
}

/// Writes `value` as Go writes a `float64` in JSON.
///
/// # Errors
/// `value` is infinite or NaN, which JSON cannot express. The message is Go's.
pub fn push_float(out: &mut String, value: f64) -> Result<(), String> {
    if !value.is_finite() {
        let name = match value {
            f64::INFINITY => "+Inf",
            f64::NEG_INFINITY => "-Inf",
            _ => "NaN",
        };
        return Err(format!("json: unsupported value: {name}"));
    }

    let size = value.abs();
    let written = if size != 0.0 && !(1e-6..1e21).contains(&size) {
        let text = format!("{value:e}");
        // Go keeps the sign of the exponent: 1e21 is 1e+21.
        match text.split_once('e') {
            Some((digits, exponent)) if !exponent.starts_with('-') => write!(out, "{digits}e+{exponent}"),
            _ => out.write_str(&text),
        }
    } else {
        write!(out, "{value}")
    };

    // Writing to a String cannot fail.
    let _ = written;
    Ok(())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn float(value: f64) -> String {
        let mut out = String::new();
        push_float(&mut out, value).unwrap();
        out
    }

    #[test]
    fn a_special_byte_is_found_at_any_position() {
        for byte in (0..=0x7F).chain([0xE2]) {
            for length in 1..50 {
                for at in [0, length / 3, length / 2, length - 1] {
                    let mut bytes = vec![b'x'; length];
                    bytes[at] = byte;
                    assert_eq!(is_plain(&bytes), !SPECIAL[usize::from(byte)], "{byte:#x} at {at} of {length}");
                }
            }
        }
    }

    #[test]
    fn floats_are_written_as_go_does() {
        let cases = [
            (1.0, "1"),
            (0.5, "0.5"),
            (-0.0, "-0"),
            (1e20, "100000000000000000000"),
            (1e21, "1e+21"),
            (1.5e-7, "1.5e-7"),
            (0.000_001, "0.000001"),
            (-2.5e30, "-2.5e+30"),
        ];
        for (value, expected) in cases {
            assert_eq!(float(value), expected);
        }

        assert_eq!(push_float(&mut String::new(), f64::NEG_INFINITY).unwrap_err(), "json: unsupported value: -Inf");
    }

    #[test]
    fn embedded_json_is_compacted_and_escaped() {
        let mut out = String::new();
        push_embedded(&mut out, " { \"a b\" : [1.50, \"<\\\\\", \"x \\\" y&\"],\n \"c\": null }\n").unwrap();
        assert_eq!(out, r#"{"a b":[1.50,"\u003c\\","x \" y\u0026"],"c":null}"#);

        for wrong in ["", "plain", "{\"a\":}", "[1] 2"] {
            assert!(push_embedded(&mut String::new(), wrong).is_err(), "{wrong}");
        }
    }

    fn written(text: &str, push: fn(&mut Vec<u8>, &str)) -> String {
        let mut out = Vec::new();
        push(&mut out, text);
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn html_is_escaped_only_by_push_text() {
        assert_eq!(
            written("a<b>&\u{2028}\u{2029}é\u{20ac}", push_text),
            "\"a\\u003cb\\u003e\\u0026\\u2028\\u2029é\u{20ac}\""
        );
        assert_eq!(written("a<b>&\u{2028}", push_text_keeping_html), "\"a<b>&\\u2028\"");
    }

    #[test]
    fn control_characters_are_escaped_as_go_does() {
        assert_eq!(
            written("\"\\\n\r\t\u{8}\u{c}\u{1}\u{1f}\u{7f}", push_text_keeping_html),
            "\"\\\"\\\\\\n\\r\\t\\b\\f\\u0001\\u001f\u{7f}\""
        );
    }

    proptest! {
        #[test]
        fn strings_are_read_back_unchanged(text in any::<String>()) {
            for push in [push_text_keeping_html as fn(&mut Vec<u8>, &str), push_text] {
                prop_assert_eq!(&serde_json::from_str::<String>(&written(&text, push)).unwrap(), &text);
            }
        }
    }
}
