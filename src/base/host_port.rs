//! Parses `host:port` as Go does: any host may be in brackets, even an IPv4 address. This module also looks up the
//! machine's host name.

use std::{fmt, io, net::IpAddr, str::FromStr};

/// A host and a port. The host is a name, an IP address, or empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostPort {
    pub host: String,
    pub port: u16,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HostPortError {
    #[error("address {0}: missing port in address")]
    MissingPort(String),
    #[error("address {0}: too many colons in address")]
    TooManyColons(String),
    #[error("address {0}: missing ']' in address")]
    MissingBracket(String),
    #[error("address {0}: {1:?} is not a port")]
    BadPort(String, String),
}

impl HostPort {
    /// Returns the host as an IP address, or `None` if it is a name or empty. As in Go, `::ffff:10.0.0.1` becomes
    /// 10.0.0.1.
    #[must_use]
    pub fn ip(&self) -> Option<IpAddr> {
        self.host.parse().ok().as_ref().map(IpAddr::to_canonical)
    }
}

/// Whether a lookup failed because the name has no address, and not because DNS is down. Only the error text of the C
/// library (glibc, musl or BSD) shows the difference.
#[must_use]
pub fn is_no_such_host(error: &io::Error) -> bool {
    let texts = [
        "Name or service not known",
        "No address associated",
        "Name does not resolve",
        "Name has no usable address",
        "nodename nor servname",
    ];

    let text = error.to_string();
    texts.iter().any(|known| text.contains(known))
}

impl FromStr for HostPort {
    type Err = HostPortError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (host, port) = if let Some(inner) = text.strip_prefix('[') {
            let (host, rest) = inner.split_once(']').ok_or_else(|| HostPortError::MissingBracket(text.to_owned()))?;
            (host, rest.strip_prefix(':').ok_or_else(|| HostPortError::MissingPort(text.to_owned()))?)
        } else {
            let (host, port) = text.rsplit_once(':').ok_or_else(|| HostPortError::MissingPort(text.to_owned()))?;
            if host.contains(':') {
                return Err(HostPortError::TooManyColons(text.to_owned()));
            }
            (host, port)
        };

        let number = port.parse().map_err(|_| HostPortError::BadPort(text.to_owned(), port.to_owned()))?;
        Ok(HostPort { host: host.to_owned(), port: number })
    }
}

impl fmt::Display for HostPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

/// Returns this machine's host name, or `None` if the system does not provide one.
#[must_use]
pub fn hostname() -> Option<String> {
    let name = rustix::system::uname().nodename().to_string_lossy().into_owned();
    let name = name.trim();
    if name.is_empty() { None } else { Some(name.to_owned()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_and_ports_are_split_as_go_does() {
        for (text, host, port) in
            [(":9093", "", 9093), ("a.b.:1", "a.b.", 1), ("[::1]:2", "::1", 2), ("[10.1.2.3]:3", "10.1.2.3", 3)]
        {
            assert_eq!(text.parse(), Ok(HostPort { host: host.into(), port }));
        }
        for text in ["a", "::1:2", "[::1]", "[::1:2", "a:", "a:b", "a:99999"] {
            assert!(text.parse::<HostPort>().is_err(), "{text}");
        }
    }
}
