//! The server name that a client asks for, and how it is matched against a certificate.
//!
//! OpenSSL's own comparison refuses wildcards that Go accepts, such as `*.internal` and `*.my_team.example.org`.

use std::{fmt, net::IpAddr};

use openssl::x509::GeneralNameRef;

/// The longest name that SNI can carry.
const HOST_BYTES_MAX: usize = 255;

/// An entry of `subjectAltName`.
#[derive(Debug)]
pub(super) enum AlternativeName<'d> {
    Host(&'d str),
    Address(IpAddr),
    MailOrUri(&'d str),
}

impl<'d> AlternativeName<'d> {
    /// Converts one entry of a certificate's `subjectAltName` from OpenSSL's type. Returns `None` unless it is a
    /// readable host name, IP address, e-mail address or URI.
    pub fn of(name: &'d GeneralNameRef) -> Option<Self> {
        if let Some(bytes) = name.ipaddress() {
            let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
            return v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok().map(AlternativeName::Address);
        }

        name.dnsname().map(AlternativeName::Host).or(name.email().or(name.uri()).map(AlternativeName::MailOrUri))
    }
}

impl fmt::Display for AlternativeName<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            AlternativeName::Host(text) | AlternativeName::MailOrUri(text) => text.fmt(f),
            AlternativeName::Address(address) => address.fmt(f),
        }
    }
}

/// The host name or IP address that a server's certificate must be valid for.
#[derive(Clone, Debug)]
pub struct ServerName(Kind);

#[derive(Clone, Debug)]
enum Kind {
    Host(String),
    Address(IpAddr),
}

impl ServerName {
    /// Parses `text` as an IP address or a host name. `None` if it is empty, too long or has control characters.
    #[must_use]
    pub fn new(text: &str) -> Option<Self> {
        let bare = text.strip_circumfix('[', ']').unwrap_or(text);
        let without_zone = bare.split('%').next().unwrap_or(bare);
        if let Ok(address) = without_zone.parse::<IpAddr>() {
            return Some(address.into());
        }

        let host = text.trim_end_matches('.');
        let can_be_sent = (1..=HOST_BYTES_MAX).contains(&host.len()) && !host.contains(char::is_control);
        can_be_sent.then(|| ServerName(Kind::Host(host.to_owned())))
    }

    /// Returns the host name to send by SNI, or `None` for an IP address, which SNI cannot carry.
    pub(super) fn host(&self) -> Option<&str> {
        match &self.0 {
            Kind::Host(host) => Some(host),
            Kind::Address(_) => None,
        }
    }

    pub(super) fn matches(&self, name: &AlternativeName<'_>) -> bool {
        match (&self.0, name) {
            (Kind::Address(own), AlternativeName::Address(other)) => *own == other.to_canonical(),
            (Kind::Host(host), AlternativeName::Host(pattern)) => {
                host.eq_ignore_ascii_case(pattern) || matches_wildcard(host, pattern)
            }
            _ => false,
        }
    }
}

impl From<IpAddr> for ServerName {
    fn from(address: IpAddr) -> Self {
        ServerName(Kind::Address(address.to_canonical()))
    }
}

impl fmt::Display for ServerName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Kind::Host(host) => host.fmt(f),
            Kind::Address(address) => address.fmt(f),
        }
    }
}

/// Returns whether `host` matches the wildcard `pattern`. The star stands for exactly the first label, and `host` must
/// be well-formed.
fn matches_wildcard(host: &str, pattern: &str) -> bool {
    let is_label = |label: &str| {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_';
        !label.is_empty() && !label.starts_with('-') && label.bytes().all(is_allowed)
    };

    let domains = pattern.strip_prefix("*.").zip(host.split_once('.'));
    domains.is_some_and(|(wanted, (_, domain))| wanted.eq_ignore_ascii_case(domain)) && host.split('.').all(is_label)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_star_stands_for_one_whole_label() {
        for (host, pattern, matches) in [
            ("A.example.org.", "a.EXAMPLE.org", true),
            ("a.example.org", "*.example.org", true),
            ("a_b.my_team", "*.my_team", true),
            ("example.org", "*.example.org", false),
            ("a.b.example.org", "*.example.org", false),
            (".example.org", "*.example.org", false),
            ("ab.example.org", "a*.example.org", false),
            ("a.b.org", "a.*.org", false),
            ("a", "*", false),
            ("a.example.org", "a.example.org\0.example.net", false),
            ("10.0.0.1", "10.0.0.1", false),
            ("10.0.0.1", "*.0.0.1", false),
        ] {
            let name = ServerName::new(host).unwrap();
            assert_eq!(name.matches(&AlternativeName::Host(pattern)), matches, "{host} {pattern}");
        }
    }

    #[test]
    fn addresses_are_compared_as_numbers_and_not_sent() {
        for (text, address) in [("[::1]", "0::1"), ("fe80::1%eth0", "fe80::1"), ("10.0.0.1", "::ffff:10.0.0.1")] {
            let name = ServerName::new(text).unwrap();
            assert!(name.matches(&AlternativeName::Address(address.parse().unwrap())) && name.host().is_none());
        }
    }

    #[test]
    fn a_name_that_sni_cannot_carry_is_rejected() {
        for text in ["", ".", "a\0b", &"a".repeat(256)] {
            assert!(ServerName::new(text).is_none(), "{text:?}");
        }
    }
}
