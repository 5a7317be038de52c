//! Parses query strings and form bodies, and builds URLs.

use std::fmt::Write as _;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// The characters that are percent-encoded: all except common ones that are harmless in a query.
const KEPT: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~').remove(b',').remove(b':').remove(b'/');

/// The decoded name-value pairs of a query or a form, in their original order.
#[derive(Clone, Debug, Default)]
pub struct Pairs(Vec<(String, String)>);

impl Pairs {
    /// Parses a query string or the body of a form.
    #[must_use]
    pub fn parse(text: &[u8]) -> Self {
        Pairs(url::form_urlencoded::parse(text).into_owned().collect())
    }

    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    pub fn all<'p>(&'p self, name: &'p str) -> impl Iterator<Item = &'p str> {
        self.0.iter().filter(move |(n, _)| n == name).map(|(_, value)| value.as_str())
    }

    /// Returns the last value of `name`, even if it is empty.
    #[must_use]
    pub fn last(&self, name: &str) -> Option<&str> {
        self.0.iter().rev().find(|(n, _)| n == name).map(|(_, value)| value.as_str())
    }

    /// Returns the last value of `name`, or `None` if that value is missing or empty.
    #[must_use]
    pub fn text(&self, name: &str) -> Option<&str> {
        self.last(name).filter(|value| !value.is_empty())
    }

    #[must_use]
    pub fn has(&self, name: &str) -> bool {
        self.0.iter().any(|(n, _)| n == name)
    }
}

/// Builds a URL by appending query parameters to a path.
#[derive(Clone, Debug)]
pub struct UrlBuilder {
    text: String,
    has_query: bool,
}

impl UrlBuilder {
    #[must_use]
    pub fn new(path: impl Into<String>) -> Self {
        UrlBuilder { text: path.into(), has_query: false }
    }

    #[must_use]
    pub fn with(mut self, name: &str, value: &str) -> Self {
        self.text.push(if self.has_query { '&' } else { '?' });
        self.has_query = true;
        let _ = write!(self.text, "{name}={}", escaped(value));
        self
    }

    #[must_use]
    pub fn build(self) -> String {
        self.text
    }
}

/// Percent-encodes a value for a URL.
#[must_use]
pub fn escaped(value: &str) -> String {
    utf8_percent_encode(value, KEPT).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pairs_keep_their_order_and_repetitions() {
        let pairs = Pairs::parse(b"filter=a%3D%22b%22&x=1&filter=c+d&e=");
        assert_eq!(pairs.all("filter").collect::<Vec<_>>(), ["a=\"b\"", "c d"]);
        assert_eq!((pairs.last("e"), pairs.text("e"), pairs.has("e"), pairs.has("f")), (Some(""), None, true, false));
    }

    #[test]
    fn query_values_round_trip() {
        let url = UrlBuilder::new("./alerts").with("filter", "a=~\"b&c#?+%\u{202e} d\"").with("x", "").build();
        let (_, query) = url.split_once('?').unwrap();
        assert_eq!(Pairs::parse(query.as_bytes()).text("filter"), Some("a=~\"b&c#?+%\u{202e} d\""));
        assert!(url.bytes().all(|byte| byte.is_ascii_graphic() && !matches!(byte, b'"' | b'<' | b'>' | b'\'')));
    }
}
