//! The values of `--cluster.peer` and the addresses that they resolve to. Every DNS record of a host name is a peer. No
//! I/O.

use std::{
    collections::{BTreeSet, VecDeque},
    io,
    net::SocketAddr,
};

use super::{ClusterError, HostLookup, ResolvedAddress};
use crate::base::host_port::{HostPort, is_no_such_host};

/// The maximum number of addresses that are taken from the DNS answer for one host name.
const ADDRESSES_MAX: usize = 256;
const VANISHED_MAX: usize = 4 * ADDRESSES_MAX;

#[derive(Debug, Default)]
pub(super) struct Discovery {
    peers: Vec<Configured>,
    /// The addresses that DNS has stopped returning, oldest first.
    vanished: VecDeque<SocketAddr>,
    /// The addresses that `--cluster.peer` resolved to before the last restart, on this node or on a peer, oldest
    /// first. They serve to recognize peers that were removed. An address is dropped once a live member is seen there.
    former: VecDeque<SocketAddr>,
}

#[derive(Debug)]
struct Configured {
    host: String,
    port: u16,
    addresses: BTreeSet<SocketAddr>,
    /// Whether the host name has ever resolved to an address. Always true for an IP address.
    resolved: bool,
    status: LookupStatus,
}

/// The result of the last DNS lookup of a configured peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LookupStatus {
    NotAName,
    Pending,
    Addresses,
    NoSuchHost,
    /// The lookup failed for a reason other than an unknown name. The addresses of the previous lookup are kept.
    Failed,
}

impl LookupStatus {
    fn is_error(self) -> bool {
        matches!(self, LookupStatus::NoSuchHost | LookupStatus::Failed)
    }
}

impl Discovery {
    pub fn new(peers: &[String]) -> Result<Self, ClusterError> {
        let mut discovery = Discovery::default();
        for peer in peers {
            let parsed: HostPort = peer.parse().map_err(|source| ClusterError::Peer { peer: peer.clone(), source })?;
            let fixed = parsed.ip().map(|ip| SocketAddr::new(ip, parsed.port));
            discovery.peers.push(Configured {
                host: parsed.host,
                port: parsed.port,
                addresses: fixed.into_iter().collect(),
                resolved: fixed.is_some(),
                status: if fixed.is_some() { LookupStatus::NotAName } else { LookupStatus::Pending },
            });
        }

        Ok(discovery)
    }

    pub fn is_empty(&self) -> bool {
        self.peers.is_empty()
    }

    /// Returns the configured peers that are host names and need a DNS lookup, as (index, host, port).
    pub fn names(&self) -> impl Iterator<Item = (usize, &str, u16)> {
        let names = self.peers.iter().enumerate().filter(|(_, peer)| peer.status != LookupStatus::NotAName);
        names.map(|(index, peer)| (index, peer.host.as_str(), peer.port))
    }

    /// Returns the status of the latest lookup of each host name.
    pub fn host_lookups(&self) -> impl Iterator<Item = HostLookup> {
        self.names().filter_map(|(index, ..)| self.peers.get(index)).map(|peer| HostLookup {
            host: peer.host.clone(),
            addresses: peer.addresses.len(),
            is_failing: peer.status.is_error(),
        })
    }

    /// Returns each address that came from DNS, with the host name that resolved to it.
    pub fn resolved(&self) -> impl Iterator<Item = (&str, SocketAddr)> {
        let names = self.peers.iter().filter(|peer| peer.status != LookupStatus::NotAName);
        names.flat_map(|peer| peer.addresses.iter().map(|address| (peer.host.as_str(), *address)))
    }

    /// Assigns the addresses saved by the previous run (`before`) to the `--cluster.peer` host name at `index`, to use
    /// until DNS answers. Does nothing if a lookup of that name has already finished.
    pub fn fall_back(&mut self, index: usize, before: &[ResolvedAddress]) {
        let Some(peer) = self.peers.get_mut(index).filter(|peer| peer.status == LookupStatus::Pending) else { return };
        let own = before.iter().filter(|previous| previous.host == peer.host && previous.address.port() == peer.port);
        peer.addresses = own.map(|previous| previous.address).take(ADDRESSES_MAX).collect();
        peer.resolved = !peer.addresses.is_empty();
    }

    /// Stores the result of looking up the host name at `index`. A name that does not exist loses its addresses, while
    /// any other failure keeps them. Returns true if this is the first of consecutive errors.
    pub fn on_lookup(&mut self, index: usize, result: &io::Result<Vec<SocketAddr>>) -> bool {
        let Some(peer) = self.peers.get_mut(index) else { return false };

        let is_first_error = result.is_err() && !peer.status.is_error();
        peer.status = match result {
            Ok(_) => LookupStatus::Addresses,
            Err(error) if is_no_such_host(error) => LookupStatus::NoSuchHost,
            Err(_) => LookupStatus::Failed,
        };
        if peer.status == LookupStatus::Failed {
            return is_first_error;
        }

        let addresses = result.as_deref().unwrap_or_default();
        peer.resolved |= !addresses.is_empty();
        let addresses: BTreeSet<_> = addresses.iter().copied().map(canonical).take(ADDRESSES_MAX).collect();
        let before = std::mem::replace(&mut peer.addresses, addresses);
        self.note_vanished(before);

        is_first_error
    }

    /// Remembers the addresses that have vanished from DNS: those in `before`, the previous result of a lookup, that no
    /// `--cluster.peer` resolves to any more.
    fn note_vanished(&mut self, before: BTreeSet<SocketAddr>) {
        self.vanished.extend(before);
        let listed = self.addresses();
        self.vanished.retain(|address| !listed.contains(address));

        while self.vanished.len() > VANISHED_MAX {
            self.vanished.pop_front();
        }
    }

    pub fn addresses(&self) -> BTreeSet<SocketAddr> {
        self.peers.iter().flat_map(|peer| peer.addresses.iter().copied()).collect()
    }

    pub fn note_former(&mut self, addresses: impl Iterator<Item = SocketAddr>) {
        for address in addresses.take(VANISHED_MAX) {
            if !self.former.contains(&address) {
                self.former.push_back(address);
            }
        }

        while self.former.len() > VANISHED_MAX {
            self.former.pop_front();
        }
    }

    /// Stops treating an address as removed from `--cluster.peer` if a live member is there. That member still runs, so
    /// if it becomes unreachable later, it may only be behind a partition.
    pub fn forget_former(&mut self, has_live_member: impl Fn(SocketAddr) -> bool) {
        self.former.retain(|address| !has_live_member(*address));
    }

    /// Whether `address` was removed from `--cluster.peer`, or from DNS, across a restart.
    pub fn is_dropped(&self, address: SocketAddr) -> bool {
        let is_listed = || self.peers.iter().any(|peer| peer.addresses.contains(&address));
        self.former.contains(&address) && self.is_answered() && !is_listed()
    }

    /// Whether `address` has vanished from the configured peers: `--cluster.peer` once resolved to it, on this node or
    /// on a peer, but does not on this node now.
    pub fn has_vanished(&self, address: SocketAddr) -> bool {
        self.vanished.contains(&address) || self.is_dropped(address)
    }

    /// Whether `address` is written in `--cluster.peer` as an IP address.
    pub fn is_fixed(&self, address: SocketAddr) -> bool {
        self.peers.iter().any(|peer| peer.status == LookupStatus::NotAName && peer.addresses.contains(&address))
    }

    /// Whether `address` is written in `--cluster.peer`, or was returned by the latest lookup of a host name.
    pub fn is_confirmed(&self, address: SocketAddr) -> bool {
        let is_current = |peer: &&Configured| matches!(peer.status, LookupStatus::NotAName | LookupStatus::Addresses);
        self.peers.iter().filter(is_current).any(|peer| peer.addresses.contains(&address))
    }

    /// Whether the latest lookup of every host name got an answer. "No such host" counts as an answer.
    pub fn is_answered(&self) -> bool {
        self.peers.iter().all(|peer| !matches!(peer.status, LookupStatus::Pending | LookupStatus::Failed))
    }

    /// Whether every host name has resolved to an address at least once.
    pub fn is_resolved(&self) -> bool {
        self.peers.iter().all(|peer| peer.resolved)
    }
}

/// Converts an IPv4-mapped address such as `::ffff:10.0.0.1` to plain IPv4.
fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn addresses(texts: &[&str]) -> Vec<SocketAddr> {
        texts.iter().map(|text| text.parse().unwrap()).collect()
    }

    #[test]
    fn every_dns_record_is_a_peer_until_dns_stops_returning_it() {
        let peers = ["10.0.0.9:1".to_owned(), "am-headless.ns.svc.:9094".to_owned()];
        let mut discovery = Discovery::new(&peers).unwrap();
        assert!(!discovery.is_resolved());
        assert_eq!(discovery.names().collect::<Vec<_>>(), [(1, "am-headless.ns.svc.", 9094)]);

        discovery.on_lookup(1, &Ok(addresses(&["10.0.0.1:9094", "10.0.0.2:9094"])));
        assert_eq!(discovery.addresses().len(), 3);

        discovery.on_lookup(1, &Err(io::ErrorKind::Other.into()));
        assert_eq!(discovery.addresses().len(), 3);
        let host_lookups: Vec<_> =
            discovery.host_lookups().map(|name| (name.host, name.addresses, name.is_failing)).collect();
        assert_eq!(host_lookups, [("am-headless.ns.svc.".to_owned(), 2, true)]);

        discovery.on_lookup(1, &Ok(addresses(&["10.0.0.2:9094", "10.0.0.3:9094"])));
        assert!(discovery.has_vanished(addresses(&["10.0.0.1:9094"])[0]));
        assert!(!discovery.has_vanished(addresses(&["10.0.0.9:1"])[0]));
    }

    #[test]
    fn the_address_that_vanished_first_is_forgotten_first() {
        let mut discovery = Discovery::new(&["am:9094".to_owned()]).unwrap();
        let address = |number: u32| SocketAddr::from((number.to_be_bytes(), 9094));
        for number in (0..=1100).rev() {
            discovery.on_lookup(0, &Ok(vec![address(number)]));
        }

        assert!(discovery.has_vanished(address(1)));
        assert!(!discovery.has_vanished(address(1100)));
    }

    #[test]
    fn a_former_address_has_vanished_only_once_no_name_can_lead_to_it() {
        let mut discovery = Discovery::new(&["am:9094".to_owned()]).unwrap();
        let former = addresses(&["10.0.0.1:9094", "10.0.0.2:9094"]);
        let vanished = |discovery: &Discovery| [former[0], former[1]].map(|address| discovery.has_vanished(address));
        discovery.note_former(former.iter().copied());
        assert_eq!(vanished(&discovery), [false, false]);

        discovery.on_lookup(0, &Err(io::ErrorKind::Other.into()));
        assert_eq!(vanished(&discovery), [false, false]);

        discovery.on_lookup(0, &Ok(vec![former[0]]));
        assert_eq!(vanished(&discovery), [false, true]);
    }

    #[test]
    fn a_peer_without_a_port_is_an_error() {
        assert!(matches!(Discovery::new(&["a".to_owned()]), Err(ClusterError::Peer { .. })));
    }
}
