//! Opens listening sockets as Go does: a wildcard address of either family accepts both IPv4 and IPv6, or IPv4 alone on
//! a machine without IPv6.

use std::{
    io,
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
};

use socket2::{Domain, Socket, Type};
use tokio::net::{TcpListener, UdpSocket};

/// The maximum number of connections that may wait to be accepted.
const BACKLOG: i32 = 4096;

/// Whether a socket that is bound to `0.0.0.0` accepts IPv6 too, or only IPv4.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wildcard {
    BothFamilies,
    OwnFamily,
}

pub fn tcp(at: SocketAddr, wildcard: Wildcard) -> io::Result<TcpListener> {
    let socket = bound(at, Type::STREAM, wildcard)?;
    socket.listen(BACKLOG)?;
    TcpListener::from_std(socket.into())
}

pub fn udp(at: SocketAddr) -> io::Result<UdpSocket> {
    UdpSocket::from_std(bound(at, Type::DGRAM, Wildcard::BothFamilies)?.into())
}

/// Checks that a socket can be bound to the IP address of `at`. The port is not tried, since a running server may be
/// using it.
pub fn check(mut at: SocketAddr) -> io::Result<()> {
    at.set_port(0);
    bound(at, Type::STREAM, Wildcard::BothFamilies).map(drop)
}

/// Converts an IPv4-mapped address such as `::ffff:10.0.0.1` to plain IPv4. A dual-stack socket reports IPv4 sources in
/// the mapped form.
pub fn unmapped(mut address: SocketAddr) -> SocketAddr {
    address.set_ip(address.ip().to_canonical());
    address
}

/// Converts an IPv4 address to the IPv4-mapped form that a dual-stack socket needs. An IPv6 address is unchanged.
pub fn mapped(address: SocketAddr) -> SocketAddr {
    match address {
        SocketAddr::V4(v4) => SocketAddr::from((v4.ip().to_ipv6_mapped(), v4.port())),
        SocketAddr::V6(_) => address,
    }
}

fn bound(at: SocketAddr, kind: Type, wildcard: Wildcard) -> io::Result<Socket> {
    if !at.ip().is_unspecified() || (at.is_ipv4() && wildcard == Wildcard::OwnFamily) {
        return bound_exactly(at, kind);
    }

    match bound_exactly(SocketAddr::from((Ipv6Addr::UNSPECIFIED, at.port())), kind) {
        Err(error) if error.kind() != io::ErrorKind::AddrInUse => {
            bound_exactly(SocketAddr::from((Ipv4Addr::UNSPECIFIED, at.port())), kind)
        }
        both => both,
    }
}

fn bound_exactly(at: SocketAddr, kind: Type) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(at), kind, None)?;
    if at.is_ipv6() {
        // The system's default may be either (net.ipv6.bindv6only).
        socket.set_only_v6(false)?;
    }

    // Reusing the address lets a restart bind without waiting for connections in TIME_WAIT. With UDP, it would let two
    // servers share the port.
    socket.set_reuse_address(kind == Type::STREAM)?;
    socket.set_nonblocking(true)?;
    socket.bind(&at.into())?;
    Ok(socket)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_ipv4_address_is_mapped_and_back_and_an_ipv6_one_keeps_its_zone() {
        for text in ["10.0.0.1:9094", "[fd00::1]:9094", "[fe80::1%2]:9094"] {
            let address: SocketAddr = text.parse().unwrap();
            assert!(mapped(address).is_ipv6());
            assert_eq!(unmapped(mapped(address)), address);
        }
    }

    #[tokio::test]
    async fn a_port_is_not_shared_but_its_address_can_be_checked() {
        let any = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        let listener = tcp(any, Wildcard::BothFamilies).unwrap();
        let datagrams = udp(any).unwrap();
        let taken = listener.local_addr().unwrap();

        assert_eq!(tcp(taken, Wildcard::BothFamilies).unwrap_err().kind(), io::ErrorKind::AddrInUse);
        assert_eq!(udp(datagrams.local_addr().unwrap()).unwrap_err().kind(), io::ErrorKind::AddrInUse);
        check(taken).unwrap();
    }
}
