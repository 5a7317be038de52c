//! This machine's addresses, in the order in which Alertmanager (go-sockaddr) considers them.

use std::{
    io,
    net::{IpAddr, UdpSocket},
};

use if_addrs::IfAddr;

/// The name prefixes of the bridges that container and virtual machine managers create. Such a bridge has the same
/// address on every machine, so it is a poor choice to advertise.
const LOCAL_BRIDGES: [&str; 5] = ["docker", "podman", "virbr", "lxcbr", "lxdbr"];

/// An IP address that is assigned to a network interface.
struct Assigned {
    interface: String,
    ip: IpAddr,
    prefix: u8,
    has_carrier: bool,
}

/// Returns the addresses of the interfaces that are up, the most suitable one for advertising first.
pub fn addresses() -> Vec<IpAddr> {
    match assigned() {
        Ok(assigned) => ranked(assigned, &std::fs::read_to_string("/proc/net/route").unwrap_or_default()),
        Err(error) => {
            tracing::warn!(component = "cluster", err = %error,
                "the network interfaces cannot be listed; under systemd, add AF_NETLINK to RestrictAddressFamilies");
            sources_of_routes()
        }
    }
}

fn assigned() -> io::Result<Vec<Assigned>> {
    let one = |found: if_addrs::Interface| Assigned {
        // `eth0:1` is a label of an address of `eth0`.
        interface: found.name.split(':').next().unwrap_or_default().to_owned(),
        ip: found.ip(),
        prefix: match &found.addr {
            IfAddr::V4(address) => address.prefixlen,
            IfAddr::V6(address) => address.prefixlen,
        },
        has_carrier: found.is_oper_up(),
    };

    Ok(if_addrs::get_if_addrs()?.into_iter().map(one).collect())
}

/// Drops the addresses of interfaces that are off, and sorts the rest by preference. The interface of the IPv4 default
/// route comes first, then IPv4 before IPv6, then the larger network. Unlike in Alertmanager, local bridges come last.
/// `routes` is the text of `/proc/net/route`.
fn ranked(mut assigned: Vec<Assigned>, routes: &str) -> Vec<IpAddr> {
    let routes: Vec<Vec<&str>> = routes.lines().skip(1).map(|line| line.split_whitespace().collect()).collect();
    let default = routes.iter().find_map(|route| match route[..] {
        [interface, "00000000", _, _, _, _, _, "00000000", ..] => Some(interface),
        _ => None,
    });

    // An interface that is switched off loses its routes and IPv6 addresses. One that waits for a carrier keeps them.
    let has_route = |interface: &str| routes.iter().any(|route| route.first() == Some(&interface));
    assigned.retain(|own| own.has_carrier || own.ip.is_ipv6() || has_route(&own.interface));

    assigned.sort_by_key(|own| {
        (Some(&*own.interface) != default, is_local_bridge(&own.interface), own.ip.is_ipv6(), own.prefix)
    });
    assigned.into_iter().map(|own| own.ip).collect()
}

fn is_local_bridge(interface: &str) -> bool {
    let is_docker_network = |id: &str| id.len() == 12 && id.bytes().all(|byte| byte.is_ascii_hexdigit());
    LOCAL_BRIDGES.iter().any(|stem| interface.starts_with(stem))
        || interface.strip_prefix("br-").is_some_and(is_docker_network)
}

/// Finds the machine's addresses without netlink, by asking the kernel for the source address of a few routes. It
/// connects UDP sockets for that, which sends nothing.
fn sources_of_routes() -> Vec<IpAddr> {
    let towards = |own: &str, other: &str| -> io::Result<IpAddr> {
        let socket = UdpSocket::bind(own)?;
        socket.connect(other)?;
        Ok(socket.local_addr()?.ip())
    };

    [("0.0.0.0:0", "192.0.2.1:9"), ("0.0.0.0:0", "10.0.0.1:9"), ("[::]:0", "[2001:db8::1]:9")]
        .iter()
        .filter_map(|(own, other)| towards(own, other).ok())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROUTES: &str = "Iface\tDestination\tGateway\tFlags\tRefCnt\tUse\tMetric\tMask\tMTU\tWindow\tIRTT\n\
                          tun0\t00000000\t0100080A\t0003\t0\t0\t0\t00000080\t0\t0\t0\n\
                          eth1\t00000000\t0101A8C0\t0003\t0\t0\t100\t00000000\t0\t0\t0\n\
                          eth2\t0000020A\t00000000\t0001\t0\t0\t0\t00FFFFFF\t0\t0\t0\n";

    fn order(assigned: &[(&str, &str, u8, bool)], routes: &str) -> Vec<String> {
        let one = |&(interface, ip, prefix, has_carrier): &(&str, &str, u8, bool)| Assigned {
            interface: interface.to_owned(),
            ip: ip.parse().unwrap(),
            prefix,
            has_carrier,
        };

        ranked(assigned.iter().map(one).collect(), routes).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn the_default_route_comes_first_then_ipv4_then_the_larger_network() {
        let assigned = [
            ("eth0", "fd00::1", 8, true),
            ("tun0", "10.8.0.2", 24, true),
            ("eth0", "10.0.0.2", 16, true),
            ("eth1", "fd01::1", 64, true),
            ("eth1", "192.168.1.2", 24, true),
        ];

        assert_eq!(order(&assigned, ROUTES), ["192.168.1.2", "fd01::1", "10.0.0.2", "10.8.0.2", "fd00::1"]);
        assert_eq!(order(&assigned, ""), ["10.0.0.2", "10.8.0.2", "192.168.1.2", "fd00::1", "fd01::1"]);
    }

    #[test]
    fn local_bridges_come_last_and_an_interface_that_is_off_does_not_count() {
        let assigned = [
            ("docker0", "172.17.0.1", 16, true),
            ("br-0123456789ab", "172.18.0.1", 16, true),
            ("br-mgmt", "10.1.0.2", 32, true),
            ("eth2", "10.2.0.2", 24, false),
            ("eth3", "10.3.0.2", 8, false),
        ];

        assert_eq!(order(&assigned, ROUTES), ["10.2.0.2", "10.1.0.2", "172.17.0.1", "172.18.0.1"]);
    }
}
