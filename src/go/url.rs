//! URLs by the rules of Go's `net/url`: kept as they were written, apart from necessary percent-encoding.
//!
//! The `url` crate follows browsers: it adds slashes, resolves `..` and drops default ports, which would change the
//! configuration dump and some requests. [`Parts`] splits a URL; [`Url`] also validates and encodes it.

use std::{borrow::Cow, fmt};

use hex::FromHex as _;
use percent_encoding::{percent_decode_str, percent_encode_byte};

use crate::go::text::quote;

/// The components of a URL as they were written, without their delimiters: neither validated nor decoded.
#[derive(Clone, Copy, Default)]
pub struct Parts<'a> {
    /// The scheme, which is empty in a relative reference.
    pub scheme: &'a str,
    /// The user, and the password if there is one.
    pub user: Option<(&'a str, Option<&'a str>)>,
    /// The host with its port. `None` if the URL has no `//`.
    pub host: Option<&'a str>,
    pub path: &'a str,
    pub query: Option<&'a str>,
    pub fragment: Option<&'a str>,
}

impl<'a> Parts<'a> {
    /// Splits `text` into the components of a URL. It accepts any text, and does not allocate.
    #[must_use]
    pub fn split(text: &'a str) -> Self {
        let (text, fragment) = cut(text, '#');
        let (scheme, rest) = split_scheme(text);
        let (path, query) = cut(rest, '?');
        let parts = Parts { scheme, path, query, fragment, ..Parts::default() };

        let Some(rest) = path.strip_prefix("//") else { return parts };
        if scheme.is_empty() && rest.starts_with('/') {
            return parts;
        }

        let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        match authority.rsplit_once('@') {
            Some((user, host)) => Parts { user: Some(cut(user, ':')), host: Some(host), path, ..parts },
            None => Parts { host: Some(authority), path, ..parts },
        }
    }

    /// Whether no slash follows the scheme, as in `mailto:x`.
    fn is_opaque(&self) -> bool {
        !self.scheme.is_empty() && self.host.is_none() && !self.path.starts_with('/')
    }

    /// Checks the components as Go's `url.Parse` does, which validates neither the query nor an opaque URL.
    fn validate(&self) -> Result<(), UrlError> {
        if self.is_opaque() {
            return Ok(());
        }

        if self.path.starts_with(':') {
            return Err(UrlError::MissingScheme);
        }
        if cut(self.path, '/').0.contains(':') {
            return Err(UrlError::ColonInFirstSegment);
        }

        if let Some((user, password)) = self.user {
            validate_user(user, password.unwrap_or_default())?;
        }
        validate_host(self.host.unwrap_or_default())?;
        validate_escapes(self.path)?;
        validate_escapes(self.fragment.unwrap_or_default())
    }
}

/// Joins the components again, the password included.
impl fmt::Display for Parts<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.scheme.is_empty() {
            write!(f, "{}:", self.scheme)?;
        }
        match (self.user, self.host) {
            (Some((user, Some(password))), Some(host)) => write!(f, "//{user}:{password}@{host}")?,
            (Some((user, None)), Some(host)) => write!(f, "//{user}@{host}")?,
            (None, Some(host)) => write!(f, "//{host}")?,
            (_, None) => {}
        }

        f.write_str(self.path)?;
        if let Some(query) = self.query {
            write!(f, "?{query}")?;
        }
        if let Some(fragment) = self.fragment {
            write!(f, "#{fragment}")?;
        }
        Ok(())
    }
}

/// A valid URL, with each component encoded as Go prints it.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Url {
    scheme: String,
    user: Option<(String, Option<String>)>,
    /// The host with its port, still percent-encoded. `None` if the URL has no `//`.
    host: Option<String>,
    path: String,
    query: Option<String>,
    fragment: String,
}

/// Why a text is not a valid URL. The message quotes at most the faulty part, because the URL may be a secret.
/// [`UrlError::with_text`] gives a message with the URL.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UrlError {
    #[error("net/url: invalid control character in URL")]
    ControlCharacter,
    #[error("missing protocol scheme")]
    MissingScheme,
    #[error("first path segment in URL cannot contain colon")]
    ColonInFirstSegment,
    #[error("net/url: invalid userinfo")]
    UserInfo,
    #[error("invalid URL escape {}", quote(.0))]
    Escape(String),
    #[error("invalid character {} in host name", quote(.0))]
    Host(String),
    #[error("invalid port {} after host", quote(.0))]
    Port(String),
    #[error("missing ']' in host")]
    Bracket,
    #[error("invalid IP-literal")]
    IpLiteral,
    #[error("unsupported scheme {} for URL", quote(.0))]
    Scheme(String),
    #[error("missing host for URL")]
    MissingHost,
}

impl UrlError {
    /// Returns the error message together with the invalid `text`, for URLs that are not secret. User and password are
    /// left out.
    #[must_use]
    pub fn with_text(&self, text: &str) -> String {
        if matches!(self, UrlError::Scheme(_) | UrlError::MissingHost) {
            return self.to_string();
        }

        let shown = match text.rsplit_once('@') {
            Some((before, after)) => {
                let scheme = before.split_once("//").map_or("", |(scheme, _)| scheme);
                format!("{scheme}//<secret>@{after}")
            }
            None => text.to_owned(),
        };
        format!("parse {}: {self}", quote(&shown))
    }
}

impl Url {
    /// Parses an absolute URL or a relative reference.
    ///
    /// # Errors
    /// The text is not a URL.
    pub fn parse(text: &str) -> Result<Url, UrlError> {
        if has_control_character(text) {
            return Err(UrlError::ControlCharacter);
        }

        let parts = Parts::split(text);
        parts.validate()?;

        let scheme = parts.scheme.to_ascii_lowercase();
        let query = parts.query.map(str::to_owned);
        if parts.is_opaque() {
            return Ok(Url { scheme, path: parts.path.to_owned(), query, ..Url::default() });
        }

        let credential = |text| normalize(text, Component::User);
        Ok(Url {
            scheme,
            user: parts.user.map(|(user, password)| (credential(user), password.map(credential))),
            host: parts.host.map(|host| normalize(host, Component::Host)),
            path: normalize(parts.path, Component::Path),
            query,
            fragment: normalize(parts.fragment.unwrap_or_default(), Component::Fragment),
        })
    }

    /// Parses an absolute `http` or `https` URL with a host.
    ///
    /// # Errors
    /// `text` is not a valid URL, has another scheme, or has no host.
    pub fn parse_http(text: &str) -> Result<Url, UrlError> {
        let url = Url::parse(text)?;
        if url.scheme != "http" && url.scheme != "https" {
            return Err(UrlError::Scheme(url.scheme));
        }
        if url.host.as_deref().is_none_or(str::is_empty) {
            return Err(UrlError::MissingHost);
        }

        Ok(url)
    }

    /// Returns the URL's components, still percent-encoded.
    #[must_use]
    pub fn parts(&self) -> Parts<'_> {
        Parts {
            scheme: &self.scheme,
            user: self.user.as_ref().map(|(user, password)| (user.as_str(), password.as_deref())),
            host: self.host.as_deref(),
            path: &self.path,
            query: self.query.as_deref(),
            fragment: if self.fragment.is_empty() { None } else { Some(&self.fragment) },
        }
    }

    /// Appends a slash to the path unless it ends with one.
    pub fn end_with_slash(&mut self) {
        if !self.path.ends_with('/') {
            self.path.push('/');
        }
    }

    /// Returns the URL as text, with the password shown as `xxxxx`.
    #[must_use]
    pub fn redacted(&self) -> String {
        let mut url = self.clone();
        if let Some((_, Some(password))) = &mut url.user {
            "xxxxx".clone_into(password);
        }
        url.to_string()
    }

    /// Like [`Url::redacted`], but also hides the values of query parameters whose names suggest a secret.
    #[must_use]
    pub fn masked(&self) -> String {
        let masked = |pair: &str| match pair.split_once('=') {
            Some((name, value)) if !value.is_empty() && names_secret(name) => format!("{name}=xxxxx"),
            _ => pair.to_owned(),
        };

        let query = self.query.as_ref().map(|query| query.split('&').map(masked).collect::<Vec<_>>().join("&"));
        Url { query, ..self.clone() }.redacted()
    }
}

/// Whether a query parameter called `name` is likely to hold a secret, such as a token or a password.
#[must_use]
pub fn names_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let parts = ["assertion", "credential", "key", "passw", "pwd", "secret", "sig", "token"];
    parts.iter().any(|part| name.contains(part)) || name == "pass" || name == "auth"
}

impl fmt::Display for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.parts().fmt(f)
    }
}

impl fmt::Debug for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Url(…)")
    }
}

/// Returns whether `text` is a valid `generatorURL`, which means that Go's `ParseRequestURI` accepts the part before
/// the fragment. That part must be an absolute URL, an opaque one (`mailto:x`), an absolute path or `*`.
///
/// This runs for every posted alert, so it does not allocate for valid texts.
#[must_use]
pub fn is_request_uri(text: &str) -> bool {
    if has_control_character(text) {
        return false;
    }

    let (text, _fragment) = cut(text, '#');
    if text.starts_with('/') {
        return validate_escapes(cut(text, '?').0).is_ok();
    }

    let parts = Parts::split(text);
    text == "*" || (!parts.scheme.is_empty() && parts.validate().is_ok())
}

/// Whether the text has an ASCII control character, which no URL may have.
#[must_use]
pub fn has_control_character(text: &str) -> bool {
    // Without an early exit the loop is vectorized.
    text.bytes().fold(false, |found, byte| found | byte.is_ascii_control())
}

/// Splits [`Parts::host`] into the host without brackets and the digits of the port, which may be empty.
///
/// # Errors
/// A bracket is not closed, or the port is not a number.
pub fn split_port(host: &str) -> Result<(&str, &str), UrlError> {
    let (name, rest) = match host.strip_prefix('[') {
        Some(inner) => inner.rsplit_once(']').ok_or(UrlError::Bracket)?,
        None => host.split_at(host.rfind(':').unwrap_or(host.len())),
    };

    match rest.strip_prefix(':') {
        Some(port) if port.bytes().all(|byte| byte.is_ascii_digit()) => Ok((name, port)),
        None if rest.is_empty() => Ok((name, "")),
        _ => Err(UrlError::Port(rest.to_owned())),
    }
}

/// Checks that each `%` in `text` is followed by two hexadecimal digits.
///
/// # Errors
/// An escape is invalid. The error quotes the first such escape.
pub fn validate_escapes(text: &str) -> Result<(), UrlError> {
    text.match_indices('%').try_for_each(|(at, _)| validate_escape(&text.as_bytes()[at..], |_| true))
}

/// Decodes a part of a query string, as Go's `QueryUnescape` does. Invalid UTF-8 becomes U+FFFD.
///
/// # Errors
/// An escape is invalid. The error quotes the first such escape.
pub fn query_unescape(text: &str) -> Result<Cow<'_, str>, UrlError> {
    if !text.contains(['%', '+']) {
        return Ok(Cow::Borrowed(text));
    }

    validate_escapes(text)?;
    Ok(Cow::Owned(percent_decode_str(&text.replace('+', " ")).decode_utf8_lossy().into_owned()))
}

/// Encodes `text` for a query string, as Go's `QueryEscape` does.
#[must_use]
pub fn query_escape(text: &str) -> String {
    escape(text.bytes(), Component::QueryValue)
}

/// Go's `PathEscape`: encodes one segment of a path.
#[must_use]
pub fn escape_segment(text: &str) -> String {
    escape(text.bytes(), Component::Segment)
}

/// Encodes a whole path; slashes stay.
#[must_use]
pub fn escape_path(text: &str) -> String {
    escape(text.bytes(), Component::Path)
}

fn cut(text: &str, delimiter: char) -> (&str, Option<&str>) {
    text.split_once(delimiter).map_or((text, None), |(before, after)| (before, Some(after)))
}

fn split_scheme(text: &str) -> (&str, &str) {
    for (at, byte) in text.bytes().enumerate() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' => {}
            b'0'..=b'9' | b'+' | b'-' | b'.' if at > 0 => {}
            b':' if at > 0 => return (&text[..at], &text[at + 1..]),
            _ => break,
        }
    }
    ("", text)
}

fn validate_user(user: &str, password: &str) -> Result<(), UrlError> {
    let valid = |byte: u8| byte.is_ascii_alphanumeric() || b"-._:~!$&'()*+,;=%@".contains(&byte);
    if !user.bytes().chain(password.bytes()).all(valid) {
        return Err(UrlError::UserInfo);
    }

    validate_escapes(user)?;
    validate_escapes(password)
}

fn validate_host(host: &str) -> Result<(), UrlError> {
    let in_brackets = host.starts_with('[');
    if !in_brackets && host.contains('[') {
        return Err(UrlError::IpLiteral);
    }

    let (name, _) = split_port(host)?;
    if in_brackets {
        let address = name.split_once("%25").map_or(name, |(address, _zone)| address);
        if !address.contains('%') && address.parse::<std::net::Ipv6Addr>().is_err() {
            return Err(UrlError::IpLiteral);
        }
    }

    // ASCII may be escaped only in the zone of an IPv6 address.
    let zone = if in_brackets { host.find("%25") } else { None };
    for (at, byte) in host.bytes().enumerate() {
        if byte == b'%' {
            let in_zone = zone.is_some_and(|zone| at > zone);
            let fits_zone = |value| in_zone && (value == b' ' || Component::Host.allows(value));
            validate_escape(&host.as_bytes()[at..], |value| !value.is_ascii() || value == b'%' || fits_zone(value))?;
        } else if byte.is_ascii() && !Component::Host.allows(byte) {
            return Err(UrlError::Host(char::from(byte).to_string()));
        }
    }

    Ok(())
}

/// Checks that `text` starts with a valid percent escape such as `%2F`, and that `allowed` accepts the byte it encodes.
fn validate_escape(text: &[u8], allowed: impl Fn(u8) -> bool) -> Result<(), UrlError> {
    let escape = text.get(..3).unwrap_or(text);
    match escape.get(1..).map(<[u8; 1]>::from_hex) {
        Some(Ok([value])) if allowed(value) => Ok(()),
        _ => Err(UrlError::Escape(String::from_utf8_lossy(escape).into_owned())),
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Component {
    User,
    Host,
    Path,
    Segment,
    QueryValue,
    Fragment,
}

impl Component {
    /// Whether `byte` may appear without percent-encoding in this component of a URL.
    fn allows(self, byte: u8) -> bool {
        let reserved = match self {
            Component::User => "$&+,;=",
            Component::Host => "!$&'()*+,;=:[]<>\"",
            Component::Path => "$&+,/:;=@",
            Component::Segment => "$&+:=@",
            Component::QueryValue => "",
            Component::Fragment => "$&+,/:;=?@!()*",
        };
        byte.is_ascii_alphanumeric() || b"-_.~".contains(&byte) || reserved.as_bytes().contains(&byte)
    }
}

/// Percent-decodes `text`, a valid component of a URL, and encodes it again as Go does. A path or fragment that is
/// already properly encoded stays as it was written.
fn normalize(text: &str, component: Component) -> String {
    let is_encoded = text.bytes().all(|byte| component.allows(byte) || b"%!'()*[]".contains(&byte));
    if is_encoded && matches!(component, Component::Path | Component::Fragment) {
        return text.to_owned();
    }
    escape(percent_decode_str(text), component)
}

fn escape(bytes: impl Iterator<Item = u8>, component: Component) -> String {
    let mut out = String::with_capacity(bytes.size_hint().0 + 8);
    for byte in bytes {
        match byte {
            b' ' if component == Component::QueryValue => out.push('+'),
            _ if component.allows(byte) => out.push(char::from(byte)),
            _ => out.push_str(percent_encode_byte(byte)),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn printed(text: &str) -> String {
        match Url::parse_http(text) {
            Ok(url) => url.to_string(),
            Err(error) => format!("! {error}"),
        }
    }

    #[test]
    fn urls_are_kept_as_written() {
        for text in [
            "http://x",
            "http://x/",
            "https://X.example.org:443/a/../b?c=d e#f",
            "http://u:p@x:80/%2f(a)[b]",
            "http://[::1]:9093/",
            "http://[::1%25eth0]/",
            "http://x:",
        ] {
            assert_eq!(printed(text), text);
        }
    }

    #[test]
    fn invalid_characters_are_encoded() {
        assert_eq!(printed("HTTP://x/se cret"), "http://x/se%20cret");
        assert_eq!(printed("http://x/é"), "http://x/%C3%A9");
        assert_eq!(printed("http://münchen/"), "http://m%C3%BCnchen/");
        assert_eq!(printed("http://x/#a b"), "http://x/#a%20b");
    }

    #[test]
    fn invalid_urls_are_refused_with_the_messages_of_go() {
        for (text, error) in [
            ("", "! unsupported scheme \"\" for URL"),
            ("/path/only", "! unsupported scheme \"\" for URL"),
            ("ftp://x", "! unsupported scheme \"ftp\" for URL"),
            ("http:x", "! missing host for URL"),
            ("http://", "! missing host for URL"),
            (":x", "! missing protocol scheme"),
            ("http://x/%zz", "! invalid URL escape \"%zz\""),
            ("http://x y/", "! invalid character \" \" in host name"),
            ("http://[foo]/", "! invalid IP-literal"),
            ("http://a[::1]/", "! invalid IP-literal"),
            ("http://[::1]x/", "! invalid port \"x\" after host"),
            ("http://[::1%eth0]/", "! invalid URL escape \"%et\""),
            ("http://x:a/", "! invalid port \":a\" after host"),
            ("http://x/\n", "! net/url: invalid control character in URL"),
            ("a b:c", "! first path segment in URL cannot contain colon"),
        ] {
            assert_eq!(printed(text), error, "{text}");
        }
    }

    #[test]
    fn a_password_is_hidden() {
        assert_eq!(Url::parse("http://u:p@x:1/").unwrap().redacted(), "http://u:xxxxx@x:1/");

        let url = Url::parse("http://u:p@x/a?team=a&access_token=t&empty=&key=").unwrap();
        assert_eq!(url.masked(), "http://u:xxxxx@x/a?team=a&access_token=xxxxx&empty=&key=");
        assert_eq!(
            UrlError::Host(" ".into()).with_text("http://u:p@x y"),
            "parse \"http://<secret>@x y\": invalid character \" \" in host name"
        );
    }

    #[test]
    fn request_uris_that_alertmanager_accepts() {
        for text in [
            "/foo",
            "//",
            "*",
            "http:",
            "mailto:x",
            "http://x",
            "http://x/a b",
            "http://x:1/",
            "http://[::1]:9/",
            "http://[fe80::1%25eth0]/",
            "http://u:p@x/?a=%zz",
            "http://x/%20",
            "http://%C3%BC/",
            "http://ü/",
            "a+b.c-d:e",
            "http://x/#a",
            "http://x#a",
            "http://x/#%zz",
            "http://a%25b/",
            "http://[::1%25e%20x]/",
            "http://prom:9090/graph?g0.expr=up%3D1",
        ] {
            assert!(is_request_uri(text), "{text}");
        }
    }

    #[test]
    fn request_uris_that_alertmanager_refuses() {
        for text in [
            "",
            "foo",
            "not a url",
            "http://a b/c",
            "http://x/%zz",
            "http://[::1",
            "http://x:abc/",
            ":foo",
            "1http:x",
            "http://x/\u{1}",
            "http://x%20/",
            "http://a^b/",
            "http://u ser@x/",
            "http://x/%2",
            "http://[foo]/",
            "http://a[b/",
            "http://[::1%25%2f]/",
        ] {
            assert!(!is_request_uri(text), "{text}");
        }
    }

    #[test]
    fn each_component_has_its_own_escapes() {
        assert_eq!(escape_segment("rk firing/ü?&:"), "rk%20firing%2F%C3%BC%3F&:");
        assert_eq!(escape_path("rk firing/ü?&:"), "rk%20firing/%C3%BC%3F&:");
        assert_eq!(query_escape("rk firing/ü?&:"), "rk+firing%2F%C3%BC%3F%26%3A");
    }

    proptest! {
        #[test]
        fn splitting_loses_nothing(text in "(a:)?(//)?[a:/?#@é]{0,12}") {
            prop_assert_eq!(Parts::split(&text).to_string(), text);
        }

        #[test]
        fn query_values_are_read_back(text: String) {
            prop_assert_eq!(query_unescape(&query_escape(&text)).map(Cow::into_owned), Ok(text));
        }

        #[test]
        fn printing_is_stable(text in "(http://)?[ -~é]{0,20}") {
            if let Ok(url) = Url::parse(&text) {
                let printed = url.to_string();
                let again = Url::parse(&printed);
                prop_assert_eq!(again.map(|url| url.to_string()), Ok(printed));
            }
        }
    }
}
