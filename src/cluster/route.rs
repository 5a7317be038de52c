//! Chooses the address or stream by which a peer is reached. The advertised address is tried first, but it may be
//! wrong, such as `0.0.0.0` or an address inside a container. No I/O.

use std::net::SocketAddr;

use super::streams::queue::Link;

#[derive(Debug)]
pub(super) struct Route {
    advertised: SocketAddr,
    /// Whether the peer's advertised address leads to this node instead of the peer.
    leads_here: bool,
    /// An address, other than its advertised one, at which the peer has answered.
    alias: Option<SocketAddr>,
    /// Whether to dial the peer's second address (`alias`) first, because the last failure was at its advertised
    /// address.
    prefers_alias: bool,
    /// The source address of the peer's datagrams. If the peer has no usable address, datagrams are sent there, and
    /// other messages go into `stream`, which the peer opened.
    source: Option<SocketAddr>,
    stream: Option<Link>,
}

impl Route {
    pub fn new(advertised: SocketAddr, leads_here: bool) -> Self {
        Route { advertised, leads_here, alias: None, prefers_alias: false, source: None, stream: None }
    }

    /// Returns the address to dial, or `None` if the advertised address leads to this node and no other is known.
    pub fn address(&self) -> Option<SocketAddr> {
        let advertised = if self.leads_here { None } else { Some(self.advertised) };
        if self.prefers_alias { self.alias.or(advertised) } else { advertised.or(self.alias) }
    }

    pub fn datagrams(&self) -> Option<SocketAddr> {
        self.address().or(self.source)
    }

    pub fn stream(&self) -> Option<Link> {
        self.stream.clone().filter(|stream| !stream.is_closed())
    }

    pub fn leads_here(&self) -> bool {
        self.leads_here
    }

    pub fn on_reached(&mut self, dialed: SocketAddr) {
        if dialed == self.advertised {
            self.prefers_alias = false;
        } else {
            self.alias = Some(dialed);
        }
    }

    /// Records that `dialed` did not answer, so that the peer's other address is tried next.
    pub fn on_failed(&mut self, dialed: SocketAddr) {
        self.prefers_alias = dialed == self.advertised;
    }

    pub fn on_reached_self(&mut self, dialed: SocketAddr) {
        self.leads_here |= dialed == self.advertised;
        self.alias.take_if(|alias| *alias == dialed);
    }

    pub fn on_datagram(&mut self, source: SocketAddr) {
        self.source = Some(source);
    }

    pub fn on_message(&mut self, stream: &Link) {
        if self.address().is_none() {
            self.stream = Some(stream.clone());
        }
    }
}
