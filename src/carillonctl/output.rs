//! Prints JSON for scripts: the server's response in one line, escaped as amtool does.

use std::io::Write;

use serde_json::value::RawValue;

use super::{error::CtlError, model::Item};
use crate::go::json::escape_html;

/// Prints the original JSON of `items` as an array in one line.
///
/// # Errors
/// The output cannot be written.
pub fn json_list<T>(items: &[Item<T>], out: &mut dyn Write) -> Result<(), CtlError> {
    out.write_all(b"[")?;
    for (index, item) in items.iter().enumerate() {
        if index > 0 {
            out.write_all(b",")?;
        }
        out.write_all(escape_html(item.raw.get()).as_bytes())?;
    }
    Ok(out.write_all(b"]\n")?)
}

/// Prints `raw` and a newline, with `<`, `>` and `&` escaped as in Go's JSON.
///
/// # Errors
/// The output cannot be written.
pub fn json(raw: &RawValue, out: &mut dyn Write) -> Result<(), CtlError> {
    Ok(writeln!(out, "{}", escape_html(raw.get()))?)
}

/// Returns `text` as a JSON string, quoted and escaped as Go does.
pub fn json_text(text: &str) -> String {
    escape_html(&serde_json::Value::from(text).to_string()).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_escaped_as_go_escapes_them() {
        assert_eq!(json_text("<a> & \"b\"\u{2028}"), r#""\u003ca\u003e \u0026 \"b\"\u2028""#);
    }
}
