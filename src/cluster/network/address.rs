//! Chooses the addresses to listen on and to advertise to peers (docs/reference/server.md). No I/O.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use crate::cluster::{ClusterConfig, ClusterError};

const EVERYWHERE: IpAddr = IpAddr::V4(Ipv4Addr::UNSPECIFIED);

/// The address that a node listens on and the one that it advertises. A port of 0 stands for the port that the system
/// will assign.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Addresses {
    pub listen: SocketAddr,
    pub advertised: SocketAddr,
}

/// Chooses the listen address and the advertised address. If the host in `--cluster.listen-address` is a name, `named`
/// holds its addresses. `own` holds the machine's addresses, best first.
pub fn choose(config: &ClusterConfig, named: &[IpAddr], own: &[IpAddr]) -> Result<Addresses, ClusterError> {
    let port = config.listen.port;
    let listen = config.listen.ip().or_else(|| of_name(config, named, own)).unwrap_or(EVERYWHERE);
    let advertised = match config.advertise {
        Some(flag) if flag.port() != 0 && port != 0 => flag,
        Some(flag) => SocketAddr::new(flag.ip(), port),
        None if listen.is_unspecified() => SocketAddr::new(discovered(config, own)?, port),
        None => SocketAddr::new(listen, port),
    };

    Ok(Addresses { listen: SocketAddr::new(listen, port), advertised })
}

/// Chooses the IP address to listen on when `--cluster.listen-address` has a host name, or `None` for all addresses.
/// `named` holds the addresses of that name, and `own` those of this machine.
///
/// Alertmanager does not resolve the name, and listens everywhere. So the name's address is used only if it belongs to
/// this machine and is also the one that is advertised.
fn of_name(config: &ClusterConfig, named: &[IpAddr], own: &[IpAddr]) -> Option<IpAddr> {
    // Debian's /etc/hosts gives the machine's name the address 127.0.1.1.
    let is_meant = |ip: &IpAddr| if ip.is_loopback() { config.listen.host == "localhost" } else { own.contains(ip) };
    let is_advertised = |ip: &IpAddr| config.advertise.is_none_or(|flag| flag.ip() == *ip);
    named.iter().copied().filter(|ip| is_meant(ip) && is_advertised(ip)).min_by_key(IpAddr::is_ipv6)
}

/// Picks the address to advertise from the machine's addresses `own`: a private one, or a public one if that is
/// allowed.
fn discovered(config: &ClusterConfig, own: &[IpAddr]) -> Result<IpAddr, ClusterError> {
    let mut usable = own.iter().copied().filter(|ip| is_forwardable(*ip));
    let private = usable.clone().find(|ip| is_private(*ip));
    let public = || if config.allow_public_address { usable.next() } else { None };

    match private.or_else(public) {
        Some(ip) => Ok(ip),
        None if config.peers.is_empty() => Ok(Ipv4Addr::LOCALHOST.into()),
        // Alertmanager refuses to start only with this spelling. With the others it advertises the wildcard.
        None if config.listen.host == "0.0.0.0" => Err(ClusterError::NoAddress),
        None => Ok(config.listen.ip().unwrap_or(EVERYWHERE)),
    }
}

/// Whether routers forward packets for `ip` (RFC 6890).
fn is_forwardable(ip: IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => {
            !(ip.is_link_local()
                || ip.is_documentation()
                || matches!(ip.octets(), [0 | 127 | 240.., ..] | [192, 0, 0, _]))
        }
        IpAddr::V6(ip) => {
            let is_reserved = matches!(ip.segments(), [0, ..] | [0x2001, 0xdb8 | 0x10..=0x1f, ..]);
            !(is_reserved || ip.is_unicast_link_local())
        }
    }
}

/// Whether Alertmanager counts `ip` as private. That goes for the forwardable special-purpose blocks of RFC 6890, and
/// for all of 2001::/16.
fn is_private(ip: IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => {
            ip.is_private() || matches!(ip.octets(), [100, 64..=127, ..] | [198, 18 | 19, ..] | [192, 88, 99, _])
        }
        IpAddr::V6(ip) => {
            ip.is_unique_local()
                || matches!(
                    ip.segments(),
                    [0x2001 | 0x2002, ..] | [0x64, 0xff9b, 0, 0, 0, 0, ..] | [0x100, 0, 0, 0, ..]
                )
        }
    }
}

/// Whether peers on other machines cannot reach this node, because it advertises a loopback or wildcard address. False
/// if all `peers` are on loopback themselves.
pub fn peers_cannot_reach(advertised: SocketAddr, peers: &[SocketAddr]) -> bool {
    let own = advertised.ip();
    (own.is_loopback() || own.is_unspecified()) && peers.iter().any(|peer| !peer.ip().is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config(listen: &str, advertise: &str) -> ClusterConfig {
        let advertise = advertise.parse().ok();
        let peers = vec!["peer:1".to_owned()];
        ClusterConfig { advertise, peers, ..ClusterConfig::new("a", listen.parse().unwrap()) }
    }

    /// Returns the listen address and the advertised address as text, or "refused".
    fn chosen(config: &ClusterConfig, named: &str, own: &str) -> String {
        let ips = |text: &str| text.split_whitespace().map(|ip| ip.parse().unwrap()).collect::<Vec<_>>();
        let chosen = choose(config, &ips(named), &ips(own));
        chosen.map_or_else(|_| "refused".to_owned(), |chosen| format!("{} {}", chosen.listen, chosen.advertised))
    }

    #[test]
    fn the_advertised_address_is_the_flag_or_else_the_listen_address_or_else_a_private_one() {
        for (listen, advertise, own, expected) in [
            ("0.0.0.0:1", "1.2.3.4:5", "10.0.0.1", "0.0.0.0:1 1.2.3.4:5"),
            ("0.0.0.0:1", "1.2.3.4:0", "10.0.0.1", "0.0.0.0:1 1.2.3.4:1"),
            ("0.0.0.0:0", "1.2.3.4:5", "10.0.0.1", "0.0.0.0:0 1.2.3.4:0"),
            ("127.0.0.1:1", "", "10.0.0.1", "127.0.0.1:1 127.0.0.1:1"),
            ("[::ffff:10.0.0.2]:1", "", "10.0.0.1", "10.0.0.2:1 10.0.0.2:1"),
            ("0.0.0.0:1", "", "127.0.0.1 169.254.0.1 8.8.8.8 100.64.0.1", "0.0.0.0:1 100.64.0.1:1"),
            ("[::]:1", "", "::1 fe80::1 2001:db8::1 2a00::1 fd00::1", "[::]:1 [fd00::1]:1"),
            (":1", "", "2001:470::1", "0.0.0.0:1 [2001:470::1]:1"),
        ] {
            assert_eq!(chosen(&config(listen, advertise), "", own), expected, "{listen} {advertise}");
        }
    }

    #[test]
    fn a_public_address_is_found_only_when_allowed() {
        let usual = config("0.0.0.0:1", "");
        let own = "127.0.0.1 198.51.100.7 8.8.8.8";
        assert_eq!(chosen(&usual, "", own), "refused");
        assert_eq!(chosen(&config(":1", ""), "", own), "0.0.0.0:1 0.0.0.0:1");

        let alone = ClusterConfig { peers: Vec::new(), ..config("0.0.0.0:1", "") };
        assert_eq!(chosen(&alone, "", own), "0.0.0.0:1 127.0.0.1:1");

        let allowed = ClusterConfig { allow_public_address: true, ..usual };
        assert_eq!(chosen(&allowed, "", own), "0.0.0.0:1 8.8.8.8:1");
        assert_eq!(chosen(&allowed, "", "127.0.0.1"), "refused");
    }

    #[test]
    fn a_listen_host_name_is_used_only_if_it_resolves_to_an_own_advertised_address() {
        for (listen, advertise, named, expected) in [
            ("am:1", "", "fd00::1 10.0.0.2", "10.0.0.2:1 10.0.0.2:1"),
            ("am:1", "10.0.0.1:1", "10.0.0.2", "0.0.0.0:1 10.0.0.1:1"),
            ("am:1", "", "127.0.1.1", "0.0.0.0:1 10.0.0.1:1"),
            ("am:1", "", "8.8.8.8", "0.0.0.0:1 10.0.0.1:1"),
            ("localhost:1", "", "::1 127.0.0.1", "127.0.0.1:1 127.0.0.1:1"),
            ("localhost:1", "10.0.0.1:1", "127.0.0.1", "0.0.0.0:1 10.0.0.1:1"),
            ("[fd00::1,10.0.0.1]:1", "", "", "0.0.0.0:1 10.0.0.1:1"),
        ] {
            let chosen = chosen(&config(listen, advertise), named, "10.0.0.1 10.0.0.2 fd00::1");
            assert_eq!(chosen, expected, "{listen} {advertise} {named}");
        }
    }
}
