//! A deterministic in-memory network for tokio's virtual time, with latency, loss, one-way cuts, blocked UDP, hosts
//! that die or hang, and DNS.
//!
//! Streams never lose bytes. By default each loss delays them by a fixed time, which lets tests assert bounds on
//! delivery; [`SimNet::set_back_off`] makes them stall as TCP does.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use futures_util::future::BoxFuture;
use parking_lot::{Mutex, MutexGuard};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex, split},
    sync::mpsc,
    time::sleep,
};

use super::network::{Datagrams, Listener, Network, Stream};
use crate::base::random::Random;

const STREAM_BUFFER_BYTES: usize = 64 << 10;
const DATAGRAMS_QUEUED_MAX: usize = 4096;
/// The interval at which a simulated connection that is blocked, as by a partition, checks whether it can go on.
const RETRY: Duration = Duration::from_millis(50);
/// The interval at which an idle stream checks that the processes at both ends are alive.
const LIVENESS_CHECK: Duration = Duration::from_secs(1);
/// Linux's first TCP retransmission timeout for data. `RETRANSMIT_SYN` is its first timeout for a SYN, and
/// `RETRANSMIT_MAX` its maximum timeout.
const RETRANSMIT: Duration = Duration::from_millis(200);
const RETRANSMIT_SYN: Duration = Duration::from_secs(1);
const RETRANSMIT_MAX: Duration = Duration::from_secs(120);
const SEGMENT_BYTES: usize = 1448;

/// A handle to the simulated network of all hosts. Clones refer to the same network.
#[derive(Clone)]
pub struct SimNet(Arc<Mutex<World>>);

/// An accepted stream and its remote address.
type Accepted = (Box<dyn Stream>, SocketAddr);

struct World {
    random: Random,
    latency_min: Duration,
    latency_max: Duration,
    loss: f64,
    backs_off: bool,
    udp_blocked: bool,
    /// The (source, destination) pairs between which all traffic is dropped.
    cut: BTreeSet<(IpAddr, IpAddr)>,
    /// The (source, destination) pairs between which UDP is dropped.
    udp_cut: BTreeSet<(IpAddr, IpAddr)>,
    /// The hosts that answer nothing, and do not even refuse connections.
    unplugged: BTreeSet<IpAddr>,
    /// The number of times that each host's process was killed. Sockets that were opened before the last kill are
    /// broken.
    epochs: BTreeMap<IpAddr, u64>,
    names: BTreeMap<String, Vec<IpAddr>>,
    is_dns_down: bool,
    udp: BTreeMap<SocketAddr, mpsc::Sender<(SocketAddr, Vec<u8>)>>,
    tcp: BTreeMap<SocketAddr, mpsc::Sender<Accepted>>,
    ports: u16,
    datagrams: u64,
    datagram_bytes: u64,
    stream_bytes: u64,
}

/// The amount of traffic that all simulated hosts have sent so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    pub datagrams: u64,
    pub datagram_bytes: u64,
    pub stream_bytes: u64,
}

impl SimNet {
    #[must_use]
    pub fn new(seed: u64) -> Self {
        SimNet(Arc::new(Mutex::new(World {
            random: Random::seeded(seed),
            latency_min: Duration::from_millis(1),
            latency_max: Duration::from_millis(3),
            loss: 0.0,
            backs_off: false,
            udp_blocked: false,
            cut: BTreeSet::new(),
            udp_cut: BTreeSet::new(),
            unplugged: BTreeSet::new(),
            epochs: BTreeMap::new(),
            names: BTreeMap::new(),
            is_dns_down: false,
            udp: BTreeMap::new(),
            tcp: BTreeMap::new(),
            ports: 40_000,
            datagrams: 0,
            datagram_bytes: 0,
            stream_bytes: 0,
        })))
    }

    fn world(&self) -> MutexGuard<'_, World> {
        self.0.lock()
    }

    /// Returns the network interface for a new process on the host `ip`, and kills the host's previous process.
    #[must_use]
    pub fn host(&self, ip: IpAddr) -> Arc<dyn Network> {
        self.kill(ip);

        let mut world = self.world();
        world.unplugged.remove(&ip);
        let epoch = world.epochs.get(&ip).copied().unwrap_or(0);
        Arc::new(Host { net: self.clone(), ip, epoch })
    }

    pub fn set_latency(&self, min: Duration, max: Duration) {
        let mut world = self.world();
        world.latency_min = min;
        world.latency_max = max;
    }

    /// Sets the probability that a datagram or a TCP segment is lost.
    pub fn set_loss(&self, loss: f64) {
        self.world().loss = loss;
    }

    /// Makes streams stall as TCP does: each segment and each SYN can be lost, and the retransmission timeout doubles
    /// with every loss, also during a cut. Fast retransmit and congestion control are not modelled.
    pub fn set_back_off(&self, on: bool) {
        self.world().backs_off = on;
    }

    /// Simulates TCP retransmission: waits until all `segments` have arrived, and doubles `timeout` after each round
    /// with a loss. Later bytes of the stream wait too.
    async fn retransmit(&self, from: IpAddr, to: IpAddr, mut segments: usize, mut timeout: Duration) {
        loop {
            segments = self.world().count_lost(from, to, segments);
            if segments == 0 {
                return;
            }

            sleep(timeout).await;
            timeout = (2 * timeout).min(RETRANSMIT_MAX);
        }
    }

    pub fn block_udp(&self, blocked: bool) {
        self.world().udp_blocked = blocked;
    }

    /// Drops all traffic from `from` to `to`.
    pub fn cut_one_way(&self, from: IpAddr, to: IpAddr) {
        self.world().cut.insert((from, to));
    }

    /// Drops all datagrams from `from` to `to`.
    pub fn cut_udp_one_way(&self, from: IpAddr, to: IpAddr) {
        self.world().udp_cut.insert((from, to));
    }

    pub fn cut(&self, a: IpAddr, b: IpAddr) {
        self.cut_one_way(a, b);
        self.cut_one_way(b, a);
    }

    /// Drops all traffic between hosts in different `groups`.
    pub fn partition(&self, groups: &[&[IpAddr]]) {
        for (i, group) in groups.iter().enumerate() {
            for a in *group {
                for b in groups.iter().skip(i + 1).flat_map(|other| other.iter()) {
                    self.cut(*a, *b);
                }
            }
        }
    }

    /// Removes all cuts and partitions.
    pub fn heal(&self) {
        let mut world = self.world();
        world.cut.clear();
        world.udp_cut.clear();
    }

    /// Kills the process on `ip`. Its ports refuse connections, and its streams break.
    pub fn kill(&self, ip: IpAddr) {
        let mut world = self.world();
        *world.epochs.entry(ip).or_default() += 1;
        world.udp.retain(|address, _| address.ip() != ip);
        world.tcp.retain(|address, _| address.ip() != ip);
    }

    /// Disconnects the host `ip` as if the machine had died or hung. It neither answers nor refuses connections.
    pub fn unplug(&self, ip: IpAddr) {
        self.world().unplugged.insert(ip);
    }

    /// Reconnects a host that [`SimNet::unplug`] has disconnected.
    pub fn plug_in(&self, ip: IpAddr) {
        self.world().unplugged.remove(&ip);
    }

    pub fn set_name(&self, name: &str, addresses: &[IpAddr]) {
        self.world().names.insert(name.to_owned(), addresses.to_vec());
    }

    pub fn remove_name(&self, name: &str) {
        self.world().names.remove(name);
    }

    pub fn set_dns_down(&self, is_down: bool) {
        self.world().is_dns_down = is_down;
    }

    #[must_use]
    pub fn traffic(&self) -> Traffic {
        let world = self.world();
        Traffic { datagrams: world.datagrams, datagram_bytes: world.datagram_bytes, stream_bytes: world.stream_bytes }
    }
}

impl World {
    fn latency(&self) -> Duration {
        self.latency_min + (self.latency_max.saturating_sub(self.latency_min)).mul_f64(self.random.unit_f64())
    }

    fn passes(&self, from: IpAddr, to: IpAddr) -> bool {
        !self.cut.contains(&(from, to)) && !self.unplugged.contains(&from) && !self.unplugged.contains(&to)
    }

    fn passes_both_ways(&self, a: IpAddr, b: IpAddr) -> bool {
        self.passes(a, b) && self.passes(b, a)
    }

    /// Draws at random how many of `segments` TCP segments from `from` to `to` are lost. While traffic between the two
    /// is blocked, all are lost.
    fn count_lost(&self, from: IpAddr, to: IpAddr, segments: usize) -> usize {
        if !self.passes(from, to) {
            return segments;
        }

        let mut lost = 0;
        for _ in 0..segments {
            lost += usize::from(self.lost());
        }
        lost
    }

    fn lost(&self) -> bool {
        self.loss > 0.0 && self.random.unit_f64() < self.loss
    }

    fn epoch(&self, ip: IpAddr) -> u64 {
        self.epochs.get(&ip).copied().unwrap_or(0)
    }
}

struct Host {
    net: SimNet,
    ip: IpAddr,
    epoch: u64,
}

impl Host {
    fn is_gone(&self) -> bool {
        self.net.world().epoch(self.ip) != self.epoch
    }

    fn at(&self, wanted: SocketAddr) -> SocketAddr {
        let mut world = self.net.world();
        world.ports = world.ports.checked_add(1).unwrap_or(40_000);
        SocketAddr::new(self.ip, if wanted.port() == 0 { world.ports } else { wanted.port() })
    }
}

impl Network for Host {
    fn bind(&self, at: SocketAddr) -> BoxFuture<'_, io::Result<Box<dyn Datagrams>>> {
        let at = self.at(at);
        let (sender, receiver) = mpsc::channel(DATAGRAMS_QUEUED_MAX);
        self.net.world().udp.insert(at, sender);

        let socket =
            SimUdp { net: self.net.clone(), at, epoch: self.epoch, receiver: tokio::sync::Mutex::new(receiver) };
        Box::pin(async move { Ok(Box::new(socket) as Box<dyn Datagrams>) })
    }

    fn listen(&self, at: SocketAddr) -> BoxFuture<'_, io::Result<Box<dyn Listener>>> {
        let at = self.at(at);
        let (sender, receiver) = mpsc::channel(64);
        self.net.world().tcp.insert(at, sender);
        Box::pin(async move { Ok(Box::new(SimListener { at, receiver }) as Box<dyn Listener>) })
    }

    fn connect(&self, to: SocketAddr) -> BoxFuture<'_, io::Result<Box<dyn Stream>>> {
        let from = self.at(SocketAddr::new(self.ip, 0));
        let to = seen_from(self.ip, to);

        Box::pin(async move {
            let trip = {
                let world = self.net.world();
                world.latency() + world.latency()
            };
            sleep(trip).await;
            if self.net.world().backs_off {
                self.net.retransmit(from.ip(), to.ip(), 1, RETRANSMIT_SYN).await;
                self.net.retransmit(to.ip(), from.ip(), 1, RETRANSMIT_SYN).await;
            }

            // Blocks until the cut heals or the caller times out.
            while !self.net.world().passes_both_ways(from.ip(), to.ip()) {
                sleep(RETRY).await;
            }
            if self.is_gone() {
                return Err(io::ErrorKind::ConnectionAborted.into());
            }

            let (listener, epochs) = {
                let world = self.net.world();
                (world.tcp.get(&to).cloned(), [(from.ip(), self.epoch), (to.ip(), world.epoch(to.ip()))])
            };
            let Some(listener) = listener else { return Err(io::ErrorKind::ConnectionRefused.into()) };

            let (near, near_wire) = duplex(STREAM_BUFFER_BYTES);
            let (far, far_wire) = duplex(STREAM_BUFFER_BYTES);
            pump(self.net.clone(), near_wire, far_wire, epochs);
            listener.try_send((Box::new(far), from)).map_err(|_| io::ErrorKind::ConnectionRefused)?;
            Ok(Box::new(near) as Box<dyn Stream>)
        })
    }

    fn lookup<'a>(&'a self, host: &'a str, port: u16) -> BoxFuture<'a, io::Result<Vec<SocketAddr>>> {
        let host = host.trim_end_matches('.');
        let found = match host.parse() {
            Ok(ip) => Some(vec![ip]),
            Err(_) => self.net.world().names.get(host).cloned(),
        };

        Box::pin(async move {
            if self.net.world().is_dns_down {
                return Err(io::Error::other("Temporary failure in name resolution"));
            }
            let found = found.ok_or_else(|| io::Error::other("Name or service not known"))?;
            Ok(found.into_iter().map(|ip| SocketAddr::new(ip, port)).collect())
        })
    }

    fn own_addresses(&self) -> Vec<IpAddr> {
        vec![self.ip]
    }
}

/// Returns the real destination when `host` sends to `to`. Loopback addresses and `0.0.0.0` lead to `host` itself.
fn seen_from(host: IpAddr, to: SocketAddr) -> SocketAddr {
    if to.ip().is_loopback() || to.ip().is_unspecified() { SocketAddr::new(host, to.port()) } else { to }
}

/// Spawns a task that carries bytes both ways between the two ends of a stream.
fn pump(net: SimNet, near: DuplexStream, far: DuplexStream, epochs: [(IpAddr, u64); 2]) {
    let [(near_ip, _), (far_ip, _)] = epochs;
    let (mut near_read, mut near_write) = split(near);
    let (mut far_read, mut far_write) = split(far);

    let forth = {
        let net = net.clone();
        async move { one_way(&net, (near_ip, far_ip), epochs, &mut near_read, &mut far_write).await }
    };
    let back = async move { one_way(&net, (far_ip, near_ip), epochs, &mut far_read, &mut near_write).await };

    // The stream ends when either direction does.
    tokio::spawn(async move {
        tokio::select! { biased; () = forth => {}, () = back => {} }
    });
}

async fn one_way(
    net: &SimNet,
    (from, to): (IpAddr, IpAddr),
    epochs: [(IpAddr, u64); 2],
    read: &mut (impl AsyncReadExt + Unpin),
    write: &mut (impl AsyncWriteExt + Unpin),
) {
    let mut buffer = vec![0; 16 << 10];
    let dead = || epochs.iter().any(|(ip, epoch)| net.world().epoch(*ip) != *epoch);

    loop {
        // The timeout lets an idle stream break soon after the process at one end has died.
        let read = tokio::time::timeout(LIVENESS_CHECK, read.read(&mut buffer)).await;
        if dead() && net.world().passes(from, to) {
            return;
        }
        let length = match read {
            Err(_) => continue,
            Ok(Ok(length)) if length > 0 => length,
            Ok(_) => return,
        };

        let mut delay = net.world().latency();
        if net.world().backs_off {
            net.retransmit(from, to, length.div_ceil(SEGMENT_BYTES), RETRANSMIT).await;
        } else {
            while net.world().lost() {
                delay += RETRANSMIT;
            }
        }

        sleep(delay).await;
        while !net.world().passes(from, to) {
            sleep(RETRY).await;
        }

        net.world().stream_bytes += length as u64;
        if dead() || write.write_all(&buffer[..length]).await.is_err() {
            return;
        }
    }
}

struct SimListener {
    at: SocketAddr,
    receiver: mpsc::Receiver<Accepted>,
}

impl Listener for SimListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(Box<dyn Stream>, SocketAddr)>> {
        Box::pin(async move {
            match self.receiver.recv().await {
                Some(accepted) => Ok(accepted),
                // The host was killed.
                None => std::future::pending().await,
            }
        })
    }

    fn local(&self) -> io::Result<SocketAddr> {
        Ok(self.at)
    }
}

struct SimUdp {
    net: SimNet,
    at: SocketAddr,
    epoch: u64,
    receiver: tokio::sync::Mutex<mpsc::Receiver<(SocketAddr, Vec<u8>)>>,
}

impl Datagrams for SimUdp {
    fn send(&self, to: SocketAddr, bytes: &[u8]) -> io::Result<()> {
        let mut world = self.net.world();
        if world.epoch(self.at.ip()) != self.epoch {
            return Ok(());
        }

        world.datagrams += 1;
        world.datagram_bytes += bytes.len() as u64;

        let to = seen_from(self.at.ip(), to);
        let from = self.at;
        let is_blocked = world.udp_blocked || world.udp_cut.contains(&(from.ip(), to.ip()));
        if world.lost() || is_blocked || !world.passes(from.ip(), to.ip()) {
            return Ok(());
        }

        let delay = world.latency();
        let net = self.net.clone();
        let bytes = bytes.to_vec();
        tokio::spawn(async move {
            sleep(delay).await;
            let world = net.world();
            if world.passes(from.ip(), to.ip())
                && let Some(receiver) = world.udp.get(&to)
            {
                // A full queue drops the datagram, as a socket's buffer does.
                let _ = receiver.try_send((from, bytes));
            }
        });

        Ok(())
    }

    fn receive<'a>(&'a self, buffer: &'a mut [u8]) -> BoxFuture<'a, io::Result<(usize, SocketAddr)>> {
        Box::pin(async move {
            match self.receiver.lock().await.recv().await {
                Some((from, bytes)) => {
                    let length = bytes.len().min(buffer.len());
                    buffer[..length].copy_from_slice(&bytes[..length]);
                    Ok((length, from))
                }
                None => std::future::pending().await,
            }
        })
    }

    fn local(&self) -> io::Result<SocketAddr> {
        Ok(self.at)
    }
}
