//! Opens the listening sockets: those of `--web.listen-address`, or those that systemd passes on.

use std::{
    io,
    net::{Ipv4Addr, SocketAddr},
};

use tokio::net::TcpListener;

use crate::base::{
    host_port::{HostPort, HostPortError},
    sockets::{self, Wildcard},
};

/// A socket to listen on could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum ListenError {
    #[error("listen tcp: {0}")]
    Address(#[from] HostPortError),
    #[error("listen {0}: sockets of virtual machines (vsock) are not supported; use a TCP address")]
    Vsock(String),
    #[error("listen tcp: lookup {host}: {source}")]
    Lookup { host: String, source: io::Error },
    #[error("listen tcp {address}: {source}")]
    Bind { address: String, source: io::Error },
    #[error(
        "no socket activation file descriptors found: start this with a systemd socket unit, or without --web.systemd-socket"
    )]
    NoSystemdSockets,
    #[error("socket activation file descriptor {index}: {source}")]
    SystemdSocket { index: usize, source: io::Error },
    #[error("no --web.listen-address is given")]
    Nothing,
}

/// Opens a listening socket for each `host:port` address in `texts`, in the same order.
pub(super) async fn open(texts: &[String]) -> Result<Vec<TcpListener>, ListenError> {
    let addresses = resolve_all(texts).await?;

    let mut listeners = Vec::new();
    for (text, at) in texts.iter().zip(&addresses) {
        // A dual-stack socket would occupy the port that another flag wants for an IPv6 address.
        let is_shared = at.port() != 0 && addresses.iter().any(|other| other.is_ipv6() && other.port() == at.port());
        let wildcard = if is_shared { Wildcard::OwnFamily } else { Wildcard::BothFamilies };
        let listener =
            sockets::tcp(*at, wildcard).map_err(|source| ListenError::Bind { address: text.clone(), source })?;
        listeners.push(listener);
    }
    Ok(listeners)
}

/// Resolves and checks the addresses in `texts` as [`open`] does, but without occupying their ports.
pub(super) async fn rehearse(texts: &[String]) -> Result<(), ListenError> {
    for (text, at) in texts.iter().zip(resolve_all(texts).await?) {
        sockets::check(at).map_err(|source| ListenError::Bind { address: text.clone(), source })?;
    }
    Ok(())
}

async fn resolve_all(texts: &[String]) -> Result<Vec<SocketAddr>, ListenError> {
    let mut addresses = Vec::with_capacity(texts.len());
    for text in texts {
        addresses.push(resolve(text).await?);
    }
    if addresses.is_empty() { Err(ListenError::Nothing) } else { Ok(addresses) }
}

/// Resolves the listen address `text`. For a host name, the first IPv4 address is used, or else the first address.
async fn resolve(text: &str) -> Result<SocketAddr, ListenError> {
    if text.starts_with("vsock://") {
        return Err(ListenError::Vsock(text.to_owned()));
    }

    let address = parse(text, || std::fs::read_to_string("/etc/services").unwrap_or_default())?;
    if address.host.is_empty() {
        return Ok(SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), address.port));
    }
    if let Some(ip) = address.ip() {
        return Ok(SocketAddr::new(ip, address.port));
    }

    let to_error = |source| ListenError::Lookup { host: address.host.clone(), source };
    let found = tokio::net::lookup_host((address.host.as_str(), address.port)).await.map_err(to_error)?;
    found
        .min_by_key(SocketAddr::is_ipv6)
        .ok_or_else(|| to_error(io::Error::new(io::ErrorKind::NotFound, "no such host")))
}

/// Parses a listen address. As in Go, the port may be the name of a service, or empty for any free port. `services`
/// returns the content of `/etc/services`.
fn parse(text: &str, services: impl FnOnce() -> String) -> Result<HostPort, HostPortError> {
    let text = if text.is_empty() { ":" } else { text };
    let parsed = text.parse();
    let Err(HostPortError::BadPort(_, name)) = &parsed else { return parsed };

    let port = match name.as_str() {
        "" => Some(0),
        "http" => Some(80),
        "https" => Some(443),
        name => services().lines().find_map(|line| port_of_service(line, name)),
    };
    match (text.strip_suffix(name.as_str()), port) {
        (Some(host), Some(port)) => format!("{host}{port}").parse(),
        _ => parsed,
    }
}

/// Returns the TCP port in a `line` of `/etc/services` if the line is about the service `wanted`. Its format is
/// `name port/protocol aliases # comment`.
fn port_of_service(line: &str, wanted: &str) -> Option<u16> {
    let mut words = line.split('#').next()?.split_whitespace();
    let name = words.next()?;
    let port = words.next()?.strip_suffix("/tcp")?;

    let is_wanted = words.chain([name]).any(|name| name.eq_ignore_ascii_case(wanted));
    if is_wanted { port.parse().ok() } else { None }
}

/// Returns the listening sockets that systemd opened for this process (`LISTEN_FDS`).
pub(super) fn from_systemd() -> Result<Vec<TcpListener>, ListenError> {
    let mut handed = listenfd::ListenFd::from_env();
    let mut listeners = Vec::new();
    for index in 0..handed.len() {
        let to_error = |source| ListenError::SystemdSocket { index, source };
        if let Some(listener) = handed.take_tcp_listener(index).map_err(to_error)? {
            listener.set_nonblocking(true).map_err(to_error)?;
            listeners.push(TcpListener::from_std(listener).map_err(to_error)?);
        }
    }

    if listeners.is_empty() { Err(ListenError::NoSystemdSockets) } else { Ok(listeners) }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpStream;

    use super::*;

    async fn opened(address: &str) -> Result<SocketAddr, String> {
        let listeners = open(&[address.to_owned()]).await.map_err(|error| error.to_string())?;
        Ok(listeners[0].local_addr().unwrap())
    }

    fn has_ipv6() -> bool {
        std::net::TcpListener::bind("[::1]:0").is_ok()
    }

    #[tokio::test]
    async fn a_wildcard_accepts_ipv4_and_ipv6() {
        for wildcard in [":0", "0.0.0.0:0", "[::]:0", "[::ffff:0.0.0.0]:0", ":", ""] {
            let listeners = open(&[wildcard.to_owned()]).await.unwrap();
            let port = listeners[0].local_addr().unwrap().port();
            assert!(TcpStream::connect(("127.0.0.1", port)).await.is_ok(), "{wildcard}");
            assert_eq!(TcpStream::connect(("::1", port)).await.is_ok(), has_ipv6(), "{wildcard}");
        }
    }

    #[test]
    fn a_port_may_be_the_name_of_a_service() {
        let services = || "# am 1/tcp\nam 2/udp\nalerts\t9093/tcp am # old\n".to_owned();
        for (text, port) in [(":http", Some(80)), ("[::1]:am", Some(9093)), ("a:alerts", Some(9093)), (":old", None)] {
            assert_eq!(parse(text, services).ok().map(|address| address.port), port, "{text}");
        }
    }

    #[tokio::test]
    async fn an_ipv4_address_may_be_in_brackets() {
        assert_eq!(opened("[127.0.0.1]:0").await.unwrap().ip(), Ipv4Addr::LOCALHOST);
        assert!(opened("localhost:0").await.is_ok());
    }

    #[tokio::test]
    async fn errors_name_the_address() {
        assert!(opened("vsock://:9093").await.unwrap_err().contains("vsock"));
        assert_eq!(opened("9093").await.unwrap_err(), "listen tcp: address 9093: missing port in address");

        let held = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = held.local_addr().unwrap().port();
        assert!(opened(&format!("127.0.0.1:{port}")).await.unwrap_err().contains("in use"));
    }
}
