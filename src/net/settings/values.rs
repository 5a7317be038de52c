//! The value types of the configuration file that are more than plain text: durations, URLs, addresses, secrets,
//! regular expressions and lists of matchers. Each type is decoded from YAML, validated, and written to the *dump*, the
//! text of the configuration that `GET /status` shows.

use std::{collections::BTreeMap, time::Duration};

use chrono::TimeDelta;

use super::{Secret, SecretSource};
use crate::{
    alert::matcher::{self, Matcher},
    go::{
        re2,
        text::{self, DurationError},
        url::{Url, UrlError, names_secret},
        yaml::{
            FaultKind, NodeId,
            decode::{Decode, Decoder, Dump, Stop, View},
            emit::Doc,
            scalar::Scalar,
        },
    },
};

/// The placeholder for a secret when the configuration is printed, as by `GET /status`. It is also accepted as input,
/// so that the printed configuration can be loaded.
pub const MASK: &str = "<secret>";

/// A type that is parsed from the text of a YAML scalar. A null gives the default value, without validation.
trait FromText: Sized {
    fn from_text(text: &str) -> Result<Self, Stop>;
}

impl From<DurationError> for Stop {
    fn from(error: DurationError) -> Self {
        let kind = match error {
            DurationError::GoInvalid(_) | DurationError::OutOfRange => FaultKind::Other,
            _ => FaultKind::Duration,
        };
        Stop::new(kind, error.to_string())
    }
}

impl From<matcher::MatcherError> for Stop {
    fn from(error: matcher::MatcherError) -> Self {
        let kind = match error {
            matcher::MatcherError::BadFormat(_) | matcher::MatcherError::UnescapedQuote(_) => FaultKind::Matcher,
            matcher::MatcherError::Regex(_) => FaultKind::Regex,
            _ => FaultKind::Other,
        };
        Stop::new(kind, error.to_string())
    }
}

fn decode_text<T: FromText + Default>(into: &mut T, decoder: &mut Decoder<'_>, id: NodeId) -> Result<bool, Stop> {
    if decoder.is_null(id) {
        *into = T::default();
        return Ok(true);
    }

    let mut text = String::new();
    if !text.decode(decoder, id)? {
        return Ok(false);
    }

    *into = T::from_text(&text).map_err(|stop| decoder.at(stop, id))?;
    Ok(true)
}

macro_rules! decode_from_text {
    ($($type:ty),*) => {$(
        impl Decode for $type {
            fn decode(&mut self, decoder: &mut Decoder<'_>, id: NodeId) -> Result<bool, Stop> {
                decode_text(self, decoder, id)
            }
        }
    )*};
}

decode_from_text!(PromDuration, PushoverDuration, HttpUrl, SecretUrl, ProxyUrl, HostPort, Pattern);

/// A duration in Prometheus' notation: `1d12h`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PromDuration(pub Duration);

impl FromText for PromDuration {
    fn from_text(text: &str) -> Result<Self, Stop> {
        text::parse_prometheus_duration(text).map(PromDuration).map_err(Stop::from)
    }
}

impl Dump for PromDuration {
    fn dump(&self) -> Doc {
        Doc::Text(text::format_prometheus_duration(self.0))
    }

    fn is_zero(&self) -> bool {
        self.0.is_zero()
    }
}

/// A duration in Go's notation, such as `1m30s`, stored as nanoseconds. It may be negative.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct GoDuration(pub i64);

impl GoDuration {
    #[must_use]
    pub fn whole_seconds(self) -> i64 {
        self.0 / 1_000_000_000
    }

    /// Returns the duration if it is above zero, and otherwise `None`, which for a timeout means that none is set.
    #[must_use]
    pub fn positive(self) -> Option<Duration> {
        u64::try_from(self.0).ok().filter(|nanos| *nanos > 0).map(Duration::from_nanos)
    }
}

fn from_delta(delta: TimeDelta) -> GoDuration {
    GoDuration(delta.num_nanoseconds().unwrap_or(i64::MAX))
}

fn show(duration: GoDuration) -> Doc {
    Doc::Text(text::format_go_duration(TimeDelta::nanoseconds(duration.0)))
}

impl Decode for GoDuration {
    /// Decodes a text such as `1m30s`, or a plain number of nanoseconds.
    fn decode(&mut self, decoder: &mut Decoder<'_>, id: NodeId) -> Result<bool, Stop> {
        let from_text = decoder.enter(id, |decoder, view, line| {
            let View::Scalar { text, scalar: Scalar::Text } = view else { return Ok(None) };
            let parsed = text::parse_go_duration(text).ok().map(from_delta);
            if parsed.is_none() {
                decoder.mismatch_shown(&view, line, "time.Duration");
            }
            Ok(Some(parsed))
        })?;

        match from_text {
            Some(Some(duration)) => *self = duration,
            Some(None) => return Ok(false),
            None => return self.0.decode(decoder, id),
        }
        Ok(true)
    }
}

impl Dump for GoDuration {
    fn dump(&self) -> Doc {
        show(*self)
    }

    fn is_zero(&self) -> bool {
        self.0 == 0
    }
}

/// A duration in a Pushover receiver's settings, in Go's notation such as `1m30s`. Unlike in [`GoDuration`], a number
/// without a unit is an error.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PushoverDuration(pub GoDuration);

impl PushoverDuration {
    #[must_use]
    pub fn seconds(seconds: i64) -> Self {
        PushoverDuration(GoDuration(seconds.saturating_mul(1_000_000_000)))
    }
}

impl FromText for PushoverDuration {
    fn from_text(text: &str) -> Result<Self, Stop> {
        text::parse_go_duration(text).map(|delta| PushoverDuration(from_delta(delta))).map_err(Stop::from)
    }
}

impl Dump for PushoverDuration {
    fn dump(&self) -> Doc {
        show(self.0)
    }

    fn is_zero(&self) -> bool {
        self.0.0 == 0
    }
}

/// An `http` or `https` URL that is not secret as a whole. When the configuration is printed, only its password and
/// secret query parameters are hidden.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HttpUrl(pub Url);

impl HttpUrl {
    /// Parses `text`, a URL that is built into the program, such as an integration's default API URL. Returns `None` if
    /// it is not a valid `http` or `https` URL.
    #[must_use]
    pub fn known(text: &str) -> Option<Self> {
        Url::parse_http(text).ok().map(HttpUrl)
    }

    /// Returns `url` as text with nothing masked, or an empty string for `None`.
    #[must_use]
    pub fn text(url: Option<&Self>) -> String {
        url.map(|url| url.0.to_string()).unwrap_or_default()
    }
}

impl FromText for HttpUrl {
    fn from_text(text: &str) -> Result<Self, Stop> {
        Url::parse_http(text).map(HttpUrl).map_err(|error| Stop::new(url_fault(&error), error.with_text(text)))
    }
}

impl Dump for HttpUrl {
    fn dump(&self) -> Doc {
        Doc::Text(self.0.masked())
    }

    fn unmasked(&self) -> Doc {
        Doc::Text(self.0.to_string())
    }

    fn is_zero(&self) -> bool {
        self.0 == Url::default()
    }
}

/// A URL that is secret as a whole. The placeholder [`MASK`] is accepted as input, and gives an empty URL.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SecretUrl(pub Url);

impl SecretUrl {
    /// Whether this URL was given as [`MASK`], so that it may stand for any URL.
    #[must_use]
    pub fn is_masked(&self) -> bool {
        self.0 == Url::default()
    }

    /// Returns the source of a secret URL: `inline` if it is set, otherwise the file at `file`.
    #[must_use]
    pub fn source(inline: Option<&Self>, file: &str) -> SecretSource {
        match inline {
            Some(url) => SecretSource::Inline(Secret(url.0.to_string().into())),
            None => SecretSource::File(file.into()),
        }
    }
}

impl FromText for SecretUrl {
    fn from_text(text: &str) -> Result<Self, Stop> {
        if text == MASK {
            return Ok(SecretUrl(Url::default()));
        }
        Url::parse_http(text).map(SecretUrl).map_err(|error| Stop::new(url_fault(&error), secret_url_error(&error)))
    }
}

fn url_fault(error: &UrlError) -> FaultKind {
    match error {
        UrlError::Scheme(_) => FaultKind::UrlScheme,
        _ => FaultKind::Other,
    }
}

/// Returns a message for `error` that contains no part of the URL.
#[must_use]
pub fn secret_url_error(error: &UrlError) -> String {
    match error {
        UrlError::Scheme(scheme) if !scheme.is_empty() => "unsupported scheme for URL".to_owned(),
        UrlError::Scheme(_) | UrlError::MissingHost => error.to_string(),
        UrlError::Escape(_) => format!("parse \"{MASK}\": invalid URL escape"),
        UrlError::Host(_) => format!("parse \"{MASK}\": invalid character in host name"),
        UrlError::Port(_) => format!("parse \"{MASK}\": invalid port after host"),
        UrlError::IpLiteral => format!("parse \"{MASK}\": {error} (brackets are for IPv6 addresses)"),
        other => format!("parse \"{MASK}\": {other}"),
    }
}

impl Dump for SecretUrl {
    fn dump(&self) -> Doc {
        Doc::from(MASK)
    }

    fn unmasked(&self) -> Doc {
        Doc::Text(self.0.to_string())
    }

    fn is_zero(&self) -> bool {
        self.0 == Url::default()
    }
}

/// The value of `proxy_url`. It may have any scheme, or be empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProxyUrl(pub Url);

impl FromText for ProxyUrl {
    fn from_text(text: &str) -> Result<Self, Stop> {
        Url::parse(text).map(ProxyUrl).map_err(|error| Stop::new(url_fault(&error), error.with_text(text)))
    }
}

impl Dump for ProxyUrl {
    fn dump(&self) -> Doc {
        Doc::Text(self.0.redacted())
    }

    fn unmasked(&self) -> Doc {
        Doc::Text(self.0.to_string())
    }

    fn is_zero(&self) -> bool {
        self.0 == Url::default()
    }
}

/// A URL that is kept exactly as it was written, without validation. Secrets in it are masked when the configuration is
/// printed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UrlText(pub String);

impl Decode for UrlText {
    fn decode(&mut self, decoder: &mut Decoder<'_>, id: NodeId) -> Result<bool, Stop> {
        self.0.decode(decoder, id)
    }
}

impl Dump for UrlText {
    fn dump(&self) -> Doc {
        // Without a secret it is shown as it was written.
        Doc::Text(match Url::parse(&self.0) {
            Ok(url) if url.masked() != url.to_string() => url.masked(),
            _ => self.0.clone(),
        })
    }

    fn unmasked(&self) -> Doc {
        self.0.dump()
    }

    fn is_zero(&self) -> bool {
        self.0.is_empty()
    }
}

/// Request parameters by name. When the configuration is printed, a value is masked if its name suggests a secret.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Parameters(pub BTreeMap<String, String>);

impl Decode for Parameters {
    fn decode(&mut self, decoder: &mut Decoder<'_>, id: NodeId) -> Result<bool, Stop> {
        self.0.decode(decoder, id)
    }
}

impl Dump for Parameters {
    fn dump(&self) -> Doc {
        let masked = |(name, value): (&String, &String)| {
            let value = if names_secret(name) { MASK.to_owned() } else { value.clone() };
            (name.clone(), value)
        };
        self.0.iter().map(masked).collect::<BTreeMap<_, _>>().dump()
    }

    fn unmasked(&self) -> Doc {
        self.0.dump()
    }

    fn is_zero(&self) -> bool {
        self.0.is_empty()
    }
}

/// A secret string in the configuration. When the configuration is printed, [`MASK`] appears in its place.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SecretText(pub Secret);

impl SecretText {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.0.is_empty()
    }

    /// Returns the source of a secret: this value if it is set, otherwise the file at `file`. `None` if both are empty.
    #[must_use]
    pub fn or_file(&self, file: &str) -> Option<SecretSource> {
        (!self.is_empty() || !file.is_empty()).then(|| self.source(file))
    }

    /// Like [`Self::or_file`], for callers that have already checked that the value or `file` is set.
    #[must_use]
    pub fn source(&self, file: &str) -> SecretSource {
        if self.is_empty() && !file.is_empty() {
            SecretSource::File(file.into())
        } else {
            SecretSource::Inline(self.0.clone())
        }
    }
}

impl From<&str> for SecretText {
    fn from(text: &str) -> Self {
        SecretText(Secret(text.into()))
    }
}

impl Decode for SecretText {
    fn decode(&mut self, decoder: &mut Decoder<'_>, id: NodeId) -> Result<bool, Stop> {
        let mut text = String::new();
        let read = text.decode(decoder, id)?;
        self.0 = Secret(text.into());
        Ok(read)
    }
}

impl Dump for SecretText {
    fn dump(&self) -> Doc {
        if self.is_empty() { Doc::Null } else { Doc::from(MASK) }
    }

    fn unmasked(&self) -> Doc {
        Doc::from(&*self.0.0)
    }

    fn is_zero(&self) -> bool {
        self.is_empty()
    }
}

/// An address of the form `host:port`. Both parts are empty if it is not set.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HostPort {
    pub host: String,
    pub port: String,
}

impl FromText for HostPort {
    fn from_text(text: &str) -> Result<Self, Stop> {
        if text.is_empty() {
            return Ok(HostPort::default());
        }

        let refused = |reason: &str| Stop::because(format!("address {text}: {reason}"));
        let missing_port = || Stop { kind: FaultKind::MissingPort, ..refused("missing port in address") };
        let colon = text.rfind(':').ok_or_else(missing_port)?;
        let host = &text[..colon];
        let port = &text[colon + 1..];

        let host = match host.strip_prefix('[') {
            Some(inner) => match inner.find(']') {
                Some(end) if end + 1 == inner.len() => &inner[..end],
                // The bracket closes after the last colon, so that colon is part of the host, and there is no port.
                None if text.ends_with(']') => return Err(missing_port()),
                None => return Err(refused("missing ']' in address")),
                Some(_) => return Err(refused("too many colons in address")),
            },
            None if host.contains(':') => return Err(refused("too many colons in address")),
            None => host,
        };

        if host.contains(['[', ']']) || port.contains(['[', ']']) {
            return Err(refused("unexpected bracket in address"));
        }
        if port.is_empty() {
            return Err(Stop::because(format!("address {}: port cannot be empty", text::quote(text))));
        }

        Ok(HostPort { host: host.to_owned(), port: port.to_owned() })
    }
}

impl Dump for HostPort {
    fn dump(&self) -> Doc {
        Doc::Text(if self.host.contains(':') {
            format!("[{}]:{}", self.host, self.port)
        } else if self.is_zero() {
            String::new()
        } else {
            format!("{}:{}", self.host, self.port)
        })
    }

    fn is_zero(&self) -> bool {
        self.host.is_empty() && self.port.is_empty()
    }
}

/// A validated regular expression of the old `match_re` style. `None` if its key has no value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pattern(pub Option<String>);

impl Pattern {
    /// Returns the regular expression `text` anchored at both ends, so that it must match a whole value. The anchored
    /// form is also what appears in route and group keys.
    #[must_use]
    pub fn anchored(text: &str) -> String {
        format!("^(?:{text})$")
    }
}

impl FromText for Pattern {
    fn from_text(text: &str) -> Result<Self, Stop> {
        re2::Anchored::without_budget(text).map_err(|error| Stop::new(FaultKind::Regex, error.to_string()))?;
        Ok(Pattern(Some(text.to_owned())))
    }
}

impl Dump for Pattern {
    fn dump(&self) -> Doc {
        self.0.dump()
    }

    fn is_zero(&self) -> bool {
        self.0.is_none()
    }
}

/// The sorted matchers that are parsed from a YAML list of strings, such as a route's `matchers`.
#[derive(Clone, Debug, Default)]
pub struct MatcherList(pub Vec<Matcher>);

impl Decode for MatcherList {
    fn decode(&mut self, decoder: &mut Decoder<'_>, id: NodeId) -> Result<bool, Stop> {
        let mut lines: Vec<String> = Vec::new();
        if !lines.decode(decoder, id)? {
            return Ok(false);
        }

        self.0.clear();
        for (index, line) in lines.iter().enumerate() {
            let parsed = match matcher::parse_with_notice(decoder.context.option(), line) {
                Ok(parsed) => parsed,
                Err(error) => {
                    decoder.fail(decoder.at(error.into(), id).at_key(format!("[{index}]")));
                    continue;
                }
            };
            if let Some(notice) = parsed.notice {
                decoder.warnings.push(notice.to_string());
            }
            self.0.extend(parsed.matchers);
        }

        self.0 = matcher::Matchers::new(std::mem::take(&mut self.0)).to_vec();
        Ok(true)
    }
}

impl Dump for MatcherList {
    fn dump(&self) -> Doc {
        Doc::List(self.0.iter().map(|matcher| Doc::Text(matcher.to_string())).collect())
    }

    fn is_zero(&self) -> bool {
        self.0.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_split_at_the_last_colon() {
        for (text, host, port) in [
            ("a:25", "a", "25"),
            (":25", "", "25"),
            ("[::1]:25", "::1", "25"),
            ("foo:smtp", "foo", "smtp"),
            ("", "", ""),
        ] {
            assert_eq!(HostPort::from_text(text), Ok(HostPort { host: host.into(), port: port.into() }), "{text}");
        }
    }

    #[test]
    fn addresses_without_a_port_are_refused() {
        for (text, reason) in [
            ("foo", "missing port in address"),
            ("[::1]", "missing port in address"),
            ("::1:25", "too many colons in address"),
            ("foo:", "port cannot be empty"),
            ("[a:25", "missing ']' in address"),
        ] {
            let stop = HostPort::from_text(text).unwrap_err();
            assert!(stop.reason.ends_with(reason), "{text}: {}", stop.reason);
        }
    }

    #[test]
    fn the_error_for_an_invalid_secret_url_does_not_quote_it() {
        for text in ["http://hooks/tok%zz", "http://tok en/", "http://x:tok", "tok\n"] {
            let stop = SecretUrl::from_text(text).unwrap_err();
            assert!(!stop.reason.contains("tok"), "{}", stop.reason);
        }
    }
}
