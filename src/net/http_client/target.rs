//! Parses the URL of an outgoing request. Its path and query are sent as they are, even with invalid escapes, because
//! webhook URLs are rendered from templates (tests/alertmanager/receivers.md).

use std::fmt;

use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, utf8_percent_encode};

use super::error::{ErrorKind, Failure};
use crate::{
    base::host_port::HostPort,
    go::{
        self,
        url::{Parts, UrlError},
    },
};

/// The parsed URL of a request.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Target {
    pub https: bool,
    /// The host in lower case. An IPv6 address has no brackets.
    pub host: String,
    pub port: u16,
    /// The value of the `Host` header: the host, and the port if the URL has one.
    pub authority: String,
    /// The path and query for the request line. It always starts with `/`.
    pub path_and_query: String,
    /// User and password from the URL.
    pub user_info: Option<(String, String)>,
}

/// Shows only host and port, because paths and queries may contain tokens.
impl fmt::Debug for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Target").field("host", &self.host).field("port", &self.port).finish_non_exhaustive()
    }
}

impl Target {
    /// Returns whether `other` has the same scheme, host and port.
    pub(super) fn is_same_server(&self, other: &Target) -> bool {
        (self.https, &self.host, self.port) == (other.https, &other.host, other.port)
    }

    /// Splits `url` into the scheme, host, port, path and credentials that a request needs.
    ///
    /// # Errors
    /// It is not an absolute `http` or `https` URL. The error's text does not repeat the URL.
    pub(super) fn parse(url: &str) -> Result<Target, Failure> {
        if go::url::has_control_character(url) {
            return Err(bad(&UrlError::ControlCharacter.to_string()));
        }

        let Parts { scheme, user, host: Some(host), path, query, .. } = Parts::split(url) else {
            return Err(bad("unsupported protocol scheme \"\""));
        };
        let https = match scheme {
            s if s.eq_ignore_ascii_case("http") => false,
            s if s.eq_ignore_ascii_case("https") => true,
            s => return Err(bad(&format!("unsupported protocol scheme {s:?}"))),
        };

        let (host, port) = split_host_port(host)?;
        if host.is_empty() {
            return Err(bad("no Host in request URL"));
        }
        let ascii_host = ascii_host(host)?;
        let bracketed = if ascii_host.contains(':') { format!("[{ascii_host}]") } else { ascii_host.clone() };

        Ok(Target {
            https,
            port: port.unwrap_or(if https { 443 } else { 80 }),
            authority: port.map_or_else(|| bracketed.clone(), |port| format!("{bracketed}:{port}")),
            host: ascii_host,
            path_and_query: escape_path_and_query(path, query),
            user_info: user.map(|(user, password)| (decode(user), decode(password.unwrap_or_default()))),
        })
    }
}

/// Returns whether `url` is one that the client can send a request to.
pub(crate) fn is_valid_url(url: &str) -> bool {
    Target::parse(url).is_ok()
}

/// Returns `host:port`, with an IPv6 address in brackets, as CONNECT and proxies expect it.
pub(super) fn join_host_port(host: &str, port: u16) -> String {
    HostPort { host: host.to_owned(), port }.to_string()
}

fn bad(text: &str) -> Failure {
    Failure::new(ErrorKind::Url, text)
}

fn decode(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

/// Splits `text` into the host, without brackets, and the port if there is one.
fn split_host_port(text: &str) -> Result<(&str, Option<u16>), Failure> {
    // The message leaves the port out: in a malformed URL it may be part of a password.
    let invalid_port = || bad("invalid port after host");
    match go::url::split_port(text) {
        Ok((host, "")) => Ok((host, None)),
        Ok((host, port)) => Ok((host, Some(port.parse().map_err(|_| invalid_port())?))),
        Err(UrlError::Port(_)) => Err(invalid_port()),
        Err(error) => Err(bad(&error.to_string())),
    }
}

fn ascii_host(host: &str) -> Result<String, Failure> {
    // The configuration holds international names percent-encoded.
    if !percent_decode_str(host).all(|b| b.is_ascii()) {
        return url::Host::parse(host).map(|host| host.to_string()).map_err(|_| bad("invalid URL host"));
    }

    if !host.bytes().all(|b| b.is_ascii_alphanumeric() || b"-._~:!$&'()*+,;=%".contains(&b)) {
        return Err(bad("invalid character in host name"));
    }
    Ok(host.to_ascii_lowercase())
}

/// Joins `path` and `query`, and percent-encodes only what a request line cannot carry. Dot segments and doubled
/// slashes stay.
pub(crate) fn escape_path_and_query(path: &str, query: Option<&str>) -> String {
    const ESCAPED: &AsciiSet =
        &CONTROLS.add(b' ').add(b'"').add(b'<').add(b'>').add(b'\\').add(b'^').add(b'`').add(b'{').add(b'|').add(b'}');

    let path = utf8_percent_encode(if path.is_empty() { "/" } else { path }, ESCAPED);
    match query {
        Some(query) => format!("{path}?{}", utf8_percent_encode(query, ESCAPED)),
        None => path.collect(),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn parse(url: &str) -> Target {
        Target::parse(url).unwrap()
    }

    #[test]
    fn a_url_keeps_its_path_and_query_as_written() {
        let target = parse("https://u:p%40w@Hooks.Example.org:8443/a/../b//c?x=%2F&y=a+b#frag");
        assert_eq!(target.path_and_query, "/a/../b//c?x=%2F&y=a+b");
        assert_eq!((target.host.as_str(), target.port, target.https), ("hooks.example.org", 8443, true));
        assert_eq!(target.user_info, Some(("u".to_owned(), "p@w".to_owned())));
        assert_eq!(target.authority, "hooks.example.org:8443");
    }

    #[test]
    fn a_missing_path_becomes_a_slash() {
        assert_eq!(parse("http://h?x=1").path_and_query, "/?x=1");
        assert_eq!(parse("http://h").path_and_query, "/");
    }

    #[test]
    fn what_a_request_line_cannot_hold_is_escaped() {
        assert_eq!(parse("http://h/a b/ü?q=<x>").path_and_query, "/a%20b/%C3%BC?q=%3Cx%3E");
    }

    #[test]
    fn an_ipv6_host_keeps_its_brackets_in_the_host_header() {
        let target = parse("http://[::1]:9/x");
        assert_eq!((target.host.as_str(), target.authority.as_str()), ("::1", "[::1]:9"));
        assert_eq!(join_host_port("::1", 80), "[::1]:80");
    }

    #[test]
    fn a_name_outside_ascii_becomes_punycode() {
        assert_eq!(parse("http://bücher.example/").authority, "xn--bcher-kva.example");
        let configured = go::url::Url::parse_http("http://bücher.example/").unwrap().to_string();
        assert_eq!(parse(&configured).authority, "xn--bcher-kva.example");
    }

    #[test]
    fn unusable_urls_are_refused_without_repeating_them() {
        for (url, text) in [
            ("hooks.example.org/secret", "unsupported protocol scheme \"\""),
            ("ftp://h/secret", "unsupported protocol scheme \"ftp\""),
            ("http:///secret", "no Host in request URL"),
            ("http://h:99999/secret", "invalid port after host"),
            ("http://h:x/secret", "invalid port after host"),
            ("http://a b/secret", "invalid character in host name"),
            ("http://h/\nsecret", "net/url: invalid control character in URL"),
        ] {
            assert_eq!(Target::parse(url).unwrap_err().text, text, "{url}");
        }
    }

    proptest! {
        #[test]
        fn whatever_is_accepted_can_be_sent(scheme in "https?", rest: String) {
            if let Ok(target) = Target::parse(&format!("{scheme}://{rest}")) {
                prop_assert!(http::uri::PathAndQuery::try_from(target.path_and_query.as_str()).is_ok());
                prop_assert!(http::HeaderValue::from_bytes(target.authority.as_bytes()).is_ok());
                prop_assert!(target.path_and_query.starts_with('/'));
            }
        }
    }
}
