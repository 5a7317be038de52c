//! How a peer is reached. Its advertised address comes first, but may be wrong: `0.0.0.0`, or a container's own. No
//! I/O.

use std::net::SocketAddr;

use bytes::Bytes;
use tokio::sync::mpsc;

#[derive(Debug)]
pub(super) struct Route {
    advertised: SocketAddr,
    /// The advertised address is this node's too.
    leads_here: bool,
    /// Another address at which the peer has answered.
    alias: Option<SocketAddr>,
    /// The advertised address failed last.
    prefers_alias: bool,
    /// Without any address: where its datagrams come from, and the stream that it has opened.
    source: Option<SocketAddr>,
    stream: Option<mpsc::Sender<Bytes>>,
}

impl Route {
    pub fn new(advertised: SocketAddr, leads_here: bool) -> Self {
        Route { advertised, leads_here, alias: None, prefers_alias: false, source: None, stream: None }
    }

    /// The address to dial.
    pub fn address(&self) -> Option<SocketAddr> {
        let advertised = if self.leads_here { None } else { Some(self.advertised) };
        if self.prefers_alias { self.alias.or(advertised) } else { advertised.or(self.alias) }
    }

    pub fn datagrams(&self) -> Option<SocketAddr> {
        self.address().or(self.source)
    }

    pub fn stream(&self) -> Option<mpsc::Sender<Bytes>> {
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

    /// The other address is tried next.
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

    pub fn on_message(&mut self, stream: &mpsc::Sender<Bytes>) {
        if self.address().is_none() {
            self.stream = Some(stream.clone());
        }
    }
}
