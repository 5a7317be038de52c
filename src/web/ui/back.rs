//! The page to return to after a change: a list with its filter, or the Why page of an alert.
//!
//! The page is taken from the `Referer`, so that links need not repeat the filter, and forms pass it on in the field
//! `back`. Both sources are untrusted, so the URL is rebuilt from known paths and never leads to another site.

use http::{HeaderMap, header};

use super::{
    address::{Pairs, UrlBuilder, escaped},
    csrf::is_own_page,
};

/// The query parameters that are removed from the URL of the page to which the user returns after a change. They would
/// show the confirmation of an earlier change again, or reopen a filter term for editing.
const DROPPED: [&str; 5] = ["done", "id", "count", "was", "edit"];

/// The page to return to, as a path and a query.
#[derive(Clone, Debug)]
pub struct Back {
    path: String,
    query: Pairs,
}

impl Back {
    /// Determines the page to return to after a change. `field` is the value of the parameter `back`; only if it is
    /// absent is the `Referer` used. Returns `None` for a `Referer` of another site, or for a page that users are not
    /// sent back to.
    pub fn of(field: Option<&str>, headers: &HeaderMap, external_origin: &str) -> Option<Self> {
        if let Some(field) = field {
            return Self::parse(field);
        }

        let referer = url::Url::parse(headers.get(header::REFERER)?.to_str().ok()?).ok()?;
        if !is_own_page(&referer.origin().ascii_serialization(), headers, external_origin) {
            return None;
        }
        Self::parse(&referer[url::Position::BeforePath..url::Position::AfterQuery])
    }

    /// Parses the URL of a page. Only the end of the path is read, because a proxy may have added a prefix.
    fn parse(url: &str) -> Option<Self> {
        let (path, query) = url.split_once('?').unwrap_or((url, ""));
        let mut segments = path.rsplit('/');
        let path = match (segments.next()?, segments.next()) {
            ("alerts", _) | ("", Some(_)) => "alerts".to_owned(),
            ("silences", _) => "silences".to_owned(),
            (id, Some("why")) => format!("why/{:016x}", u64::from_str_radix(id, 16).ok()?),
            _ => return None,
        };

        Some(Back { path, query: Pairs::parse(query.as_bytes()) })
    }

    /// Returns the relative URL of the page. `root` is the relative path to the start page.
    pub fn url(&self, root: &str) -> UrlBuilder {
        let kept = self.query.iter().filter(|(name, _)| !DROPPED.contains(name));
        kept.fold(UrlBuilder::new(format!("{root}{}", self.path)), |to, (name, value)| to.with(&escaped(name), value))
    }
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::*, test_runner::RngSeed};

    use super::*;

    #[test]
    fn only_lists_and_why_pages_of_this_server_are_returned_to() {
        for (referer, expected) in [
            ("http://am.example/x/alerts?filter=a%3Db&done=created&id=1", Some("alerts?filter=a%3Db")),
            ("https://outside.example/x/", Some("alerts")),
            ("http://am.example/why/00000000000000ab", Some("why/00000000000000ab")),
            ("http://am.example/silences/new", None),
            ("http://prometheus.example/alerts", None),
        ] {
            let headers = [(header::HOST, "am.example"), (header::REFERER, referer)];
            let headers = HeaderMap::from_iter(headers.map(|(name, value)| (name, value.parse().unwrap())));
            let back = Back::of(None, &headers, "https://outside.example");
            assert_eq!(back.map(|back| back.url("").build()).as_deref(), expected, "{referer}");
            assert!(Back::of(Some(""), &headers, "").is_none());
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn any_field_stays_on_this_server(field in r"(?s)(//|https://|\.\./)?[^?]{0,9}/(alerts|silences|why/a|)\?.{0,20}") {
            let url = Back::parse(&field).unwrap().url("").build();
            let path = url.split('?').next().unwrap();
            prop_assert!(["alerts", "silences", "why/000000000000000a"].contains(&path));
            prop_assert!(url.bytes().all(|byte| byte.is_ascii_graphic()));
        }
    }
}
