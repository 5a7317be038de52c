//! Builds the JSON responses that use serde rather than hand-written JSON. Strings and times are formatted as in the
//! rest of the API, that is, as Go formats them.

use std::io::{self, Write};

use bytes::Bytes;
use http::StatusCode;
use serde::{Serialize, Serializer, ser::Error as _};
use serde_json::ser::Formatter;

use super::{
    answer::{Answer, Body, Fault, json_body},
    json::quoted_time,
};
use crate::base::clock::Time;

/// A time that is serialized in UTC, truncated to milliseconds.
pub(super) struct ApiTime(pub Time);

impl Serialize for ApiTime {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let [_, unquoted @ .., _] = quoted_time(self.0);
        serializer.serialize_str(std::str::from_utf8(&unquoted).map_err(S::Error::custom)?)
    }
}

/// Returns a 200 response with `value` as JSON, followed by a newline.
pub(super) fn answer(value: &impl Serialize) -> Answer {
    answer_in(value, Bytes::from)
}

/// Returns a 200 response with `value` as JSON. The callback `keep` wraps the serialized JSON in `Bytes`, which lets
/// the caller hold a semaphore permit until the body has been sent.
pub(super) fn answer_in(value: &impl Serialize, keep: impl FnOnce(Vec<u8>) -> Bytes) -> Answer {
    let mut out = Vec::new();
    if let Err(error) = value.serialize(&mut serde_json::Serializer::with_formatter(&mut out, ApiFormat)) {
        return Fault::new(500, error.to_string()).answer();
    }

    out.push(b'\n');
    json_body(StatusCode::OK, Body::whole(keep(out)))
}

struct ApiFormat;

impl Formatter for ApiFormat {
    /// Writes a float with six decimals. Every float in this API is a number of seconds, so that shows microseconds.
    fn write_f64<W: ?Sized + Write>(&mut self, out: &mut W, seconds: f64) -> io::Result<()> {
        write!(out, "{seconds:.6}")
    }

    /// Escapes U+2028 and U+2029, the line and paragraph separators, as Go does.
    fn write_string_fragment<W: ?Sized + Write>(&mut self, out: &mut W, text: &str) -> io::Result<()> {
        if text.is_ascii() || !text.contains(['\u{2028}', '\u{2029}']) {
            return out.write_all(text.as_bytes());
        }

        let escaped = text.replace('\u{2028}', "\\u2028").replace('\u{2029}', "\\u2029");
        out.write_all(escaped.as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::web::api::{json::push_string, testing::text};

    #[tokio::test]
    async fn strings_are_escaped_as_on_the_other_routes() {
        let all: String = ('\0'..'\u{2100}').collect();
        let mut expected = Vec::new();
        push_string(&mut expected, &all);
        expected.push(b'\n');

        assert_eq!(text(answer(&all)).await, (200, String::from_utf8(expected).unwrap()));
    }
}
