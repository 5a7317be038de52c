//! Parses query strings as Go and go-openapi do (tests/alertmanager/api.md).

use std::borrow::Cow;

use crate::go::url::query_unescape;

/// The pairs of a query string in their order. Pairs that Go rejects (with a `;` or an invalid escape) are left out.
pub(super) struct Query<'a>(Vec<(Cow<'a, str>, Cow<'a, str>)>);

impl<'a> Query<'a> {
    pub fn parse(text: &'a str) -> Self {
        let pairs = text.split('&').filter(|pair| !pair.is_empty() && !pair.contains(';'));
        let decoded = pairs.filter_map(|pair| {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            Some((query_unescape(name).ok()?, query_unescape(value).ok()?))
        });
        Query(decoded.collect())
    }

    /// Returns all values of the parameter `name`, in order.
    pub fn all<'q>(&'q self, name: &'q str) -> impl Iterator<Item = &'q str> {
        self.0.iter().filter(move |(n, _)| n == name).map(|(_, value)| value.as_ref())
    }

    /// Returns the last value of the parameter `name`, or `None` if the parameter is missing or that value is empty.
    pub fn last(&self, name: &str) -> Option<&str> {
        self.0.iter().rev().find(|(n, _)| n == name).map(|(_, value)| value.as_ref()).filter(|value| !value.is_empty())
    }

    /// Reads the parameter `name` as a boolean, as go-openapi does: one of several words means true, and any other
    /// value false. Returns `default` if the parameter is missing or empty.
    pub fn flag(&self, name: &str, default: bool) -> bool {
        const TRUE: [&str; 10] = ["true", "1", "yes", "ok", "y", "on", "selected", "checked", "t", "enabled"];
        self.last(name).map_or(default, |value| TRUE.iter().any(|word| value.eq_ignore_ascii_case(word)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_decoded_and_repeated_ones_kept() {
        let query = Query::parse("filter=a%3D%22b%22&x=1&filter=c+d&&e");
        assert_eq!(query.all("filter").collect::<Vec<_>>(), ["a=\"b\"", "c d"]);
        assert_eq!((query.all("e").count(), query.last("e")), (1, None));
    }

    #[test]
    fn pairs_with_invalid_escapes_or_semicolons_are_left_out() {
        let query = Query::parse("filter=%zz&filter=a;b&filter=%4&filter=ok");
        assert_eq!(query.all("filter").collect::<Vec<_>>(), ["ok"]);
    }

    #[test]
    fn the_last_value_of_a_boolean_counts_and_unknown_words_are_false() {
        assert!(Query::parse("active=no&active=YES").flag("active", false));
        assert!(!Query::parse("active=maybe").flag("active", true));
        assert!(Query::parse("active=").flag("active", true));
        assert!(!Query::parse("").flag("active", false));
    }
}
