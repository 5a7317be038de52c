//! Rolling upgrades. Another release is imitated by a network that adds or removes fields and kinds of messages.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use chrono::TimeDelta;
use futures_util::future::BoxFuture;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, duplex, split},
    time::sleep,
};

use super::{
    super::{
        Kind, Network, Urgency,
        network::{Datagrams, Listener, Stream},
        wire::{Hello, Message},
    },
    lab::{KIND, Lab, TestNode, all_see, config, ip, until, with_seeds},
};

const SECOND: Duration = Duration::from_secs(1);
/// A record kind that only the newer release knows.
const LATER_KIND: Kind = 9;
const PREFACE_BYTES: usize = 29;
/// The number of bytes that precede the message in a datagram.
const PACKET_BYTES: usize = 28;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Release {
    /// A release that speaks this protocol version and the next, with more fields and more kinds of messages.
    Newer,
    /// A release that lacks the last field of `Hello`.
    Older,
}

impl Release {
    /// Returns the messages that this release would send in place of the current release's `message`.
    fn rewrite(self, message: &[u8]) -> Vec<Vec<u8>> {
        let kind = message.first().copied().unwrap_or(0);
        match (self, kind) {
            // SWIM packets cannot change, and `Done` has no fields.
            (_, 1 | 2) => vec![message.to_vec()],
            (Release::Newer, _) => vec![b"\xC8something else".to_vec(), [message, b"more fields"].concat()],
            (Release::Older, 11) => {
                let Ok(Message::Hello(hello)) = Message::decode(&message.to_vec().into()) else { panic!("a Hello") };
                let message = Message::Hello(Box::new(Hello { dropped: Vec::new(), ..*hello })).encode();
                // The empty list takes one byte.
                vec![message[..message.len() - 1].to_vec()]
            }
            (Release::Older, _) => vec![message.to_vec()],
        }
    }

    fn version_max(self) -> u8 {
        if self == Release::Newer { 2 } else { 1 }
    }
}

/// A network that makes its node look like one of `release`, by rewriting the node's messages.
struct OtherReleaseNetwork {
    net: Arc<dyn Network>,
    release: Release,
}

impl Network for OtherReleaseNetwork {
    fn bind(&self, at: SocketAddr) -> BoxFuture<'_, io::Result<Box<dyn Datagrams>>> {
        Box::pin(async move {
            let socket = self.net.bind(at).await?;
            Ok(Box::new(OtherReleaseUdp { socket, release: self.release }) as Box<dyn Datagrams>)
        })
    }

    fn listen(&self, at: SocketAddr) -> BoxFuture<'_, io::Result<Box<dyn Listener>>> {
        Box::pin(async move {
            let listener = self.net.listen(at).await?;
            Ok(Box::new(OtherReleaseListener { listener, release: self.release }) as Box<dyn Listener>)
        })
    }

    fn connect(&self, to: SocketAddr) -> BoxFuture<'_, io::Result<Box<dyn Stream>>> {
        Box::pin(async move { Ok(translated(self.net.connect(to).await?, self.release)) })
    }

    fn lookup<'a>(&'a self, host: &'a str, port: u16) -> BoxFuture<'a, io::Result<Vec<SocketAddr>>> {
        self.net.lookup(host, port)
    }

    fn own_addresses(&self) -> Vec<IpAddr> {
        self.net.own_addresses()
    }
}

struct OtherReleaseUdp {
    socket: Box<dyn Datagrams>,
    release: Release,
}

impl Datagrams for OtherReleaseUdp {
    fn send(&self, to: SocketAddr, bytes: &[u8]) -> io::Result<()> {
        let (head, message) = bytes.split_at(PACKET_BYTES);
        for message in self.release.rewrite(message) {
            self.socket.send(to, &[head, &message].concat())?;
        }
        Ok(())
    }

    fn receive<'a>(&'a self, buffer: &'a mut [u8]) -> BoxFuture<'a, io::Result<(usize, SocketAddr)>> {
        self.socket.receive(buffer)
    }

    fn local(&self) -> io::Result<SocketAddr> {
        self.socket.local()
    }
}

struct OtherReleaseListener {
    listener: Box<dyn Listener>,
    release: Release,
}

impl Listener for OtherReleaseListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(Box<dyn Stream>, SocketAddr)>> {
        Box::pin(async move {
            let (stream, from) = self.listener.accept().await?;
            Ok((translated(stream, self.release), from))
        })
    }

    fn local(&self) -> io::Result<SocketAddr> {
        self.listener.local()
    }
}

/// Wraps a stream so that the remote end sees the other release's messages.
fn translated(stream: Box<dyn Stream>, release: Release) -> Box<dyn Stream> {
    let (near, far) = duplex(64 << 10);
    let (mut from_node, mut to_node) = split(far);
    let (mut from_peer, mut to_peer) = split(stream);

    let outwards = async move {
        let mut preface = [0; PREFACE_BYTES];
        from_node.read_exact(&mut preface).await?;
        preface[3] = release.version_max();
        to_peer.write_all(&preface).await?;
        loop {
            for message in release.rewrite(&frame(&mut from_node).await?) {
                write_frame(&mut to_peer, &message).await?;
            }
        }
    };

    let inwards = async move {
        let mut preface = [0; PREFACE_BYTES];
        from_peer.read_exact(&mut preface).await?;
        to_node.write_all(&preface).await?;
        loop {
            write_frame(&mut to_node, &frame(&mut from_peer).await?).await?;
        }
    };

    tokio::spawn(async move {
        let _: io::Result<()> = tokio::select! { biased; ended = outwards => ended, ended = inwards => ended };
    });
    Box::new(near)
}

async fn frame(from: &mut (impl AsyncReadExt + Unpin)) -> io::Result<Vec<u8>> {
    let length = from.read_u32_le().await?;
    let mut message = vec![0; usize::try_from(length).unwrap()];
    from.read_exact(&mut message).await?;
    Ok(message)
}

async fn write_frame(to: &mut (impl AsyncWriteExt + Unpin), message: &[u8]) -> io::Result<()> {
    to.write_all(&u32::try_from(message.len()).unwrap().to_le_bytes()).await?;
    to.write_all(message).await?;
    to.flush().await
}

/// Starts three nodes. The first `ours` nodes run the current release, and the rest imitate `release`.
async fn cluster(lab: &mut Lab, release: Release, ours: u8) -> Vec<TestNode> {
    let peers = ["10.0.0.1:9094", "10.0.0.2:9094", "10.0.0.3:9094"];
    let mut nodes = Vec::new();
    for (host, name) in [(1, "a"), (2, "b"), (3, "c")] {
        let is_ours = host <= ours;
        lab.kinds = if is_ours || release == Release::Older { vec![KIND] } else { vec![KIND, LATER_KIND] };
        let net = lab.net.host(ip(host));
        let net = if is_ours { net } else { Arc::new(OtherReleaseNetwork { net, release }) };
        nodes.push(lab.try_start(config(name, ip(host), &peers), TimeDelta::zero(), Some(net)).await.unwrap());
    }

    until("all see all", 5 * SECOND, || all_see(&nodes.iter().collect::<Vec<_>>())).await;
    until("all are settled", 10 * SECOND, || nodes.iter().all(|node| node.cluster.is_settled())).await;
    sleep(2 * SECOND).await;
    nodes
}

/// Asserts that small, large and many records reach all nodes without errors.
async fn works_as_one(lab: &Lab, nodes: &[TestNode], ours: u8) {
    for node in nodes {
        node.put(&format!("small of {}", node.name), 1, 300);
        node.put(&format!("large of {}", node.name), 1, 50_000);
        node.put_with(&format!("urgent of {}", node.name), 1, 300, Urgency::AtOnce);
        for i in 0..100 {
            node.put(&format!("{i} of {}", node.name), 1, 100);
        }
    }

    let holds = |node: &TestNode| nodes.iter().all(|of| node.state.version(&format!("99 of {}", of.name)).is_some());
    let is_whole = |node: &TestNode| holds(node) && node.state.len() >= 309;
    until("all hold all", 2 * SECOND, || nodes.iter().all(is_whole)).await;

    // In this time, each node compares its state with every other node, and probes it.
    sleep(30 * SECOND).await;
    assert!(all_see(&nodes.iter().collect::<Vec<_>>()), "seed {}", lab.seed);
    for node in nodes {
        assert!(node.downs.lock().unwrap().is_empty(), "{} saw {:?}", node.name, node.downs);
        assert!(node.cluster.members().iter().all(|member| member.lag == 0 && member.settled));
        if node.ip <= ip(ours) {
            assert_eq!(
                (
                    node.metrics.malformed_total.get(),
                    node.metrics.strangers_total.with_label_values(&["version"]).get()
                ),
                (0, 0)
            );
        }
    }

    let mut answers = nodes[0].cluster.call(["b".to_owned(), "c".to_owned()], "?".into(), SECOND);
    let mut count = 0;
    while answers.next().await.is_some() {
        count += 1;
    }
    assert_eq!(count, 2);
}

/// Lets the last node leave, and waits until the others have noticed.
async fn last_node_leaves(nodes: &[TestNode]) {
    let leaving = nodes[2].cluster.clone();
    tokio::spawn(async move { leaving.leave().await });
    until("c has left", SECOND, || nodes[0].member("c").is_none() && nodes[1].member("c").is_none()).await;
}

#[test]
fn a_newer_node_among_ours_is_a_member_like_any_other() {
    with_seeds(0..5, |mut lab| async move {
        let nodes = cluster(&mut lab, Release::Newer, 2).await;
        nodes[2].put_of(LATER_KIND, "later");
        works_as_one(&lab, &nodes, 2).await;
        assert!(nodes[..2].iter().all(|node| node.state.version_of(LATER_KIND, "later").is_none()));
        last_node_leaves(&nodes).await;
    });
}

#[test]
fn unknown_records_are_forwarded_between_newer_nodes() {
    with_seeds(0..5, |mut lab| async move {
        let nodes = cluster(&mut lab, Release::Newer, 1).await;
        works_as_one(&lab, &nodes, 1).await;

        lab.net.cut(ip(2), ip(3));
        nodes[1].put_of(LATER_KIND, "later");
        until("it is carried", SECOND, || nodes[2].state.version_of(LATER_KIND, "later").is_some()).await;
        lab.net.heal();

        // The newer nodes also exchange such a record among themselves if it is not broadcast.
        nodes[2].state.put_of(LATER_KIND, "unsaid", 1, &[1; 10]);
        until("it is exchanged", 60 * SECOND, || nodes[1].state.version_of(LATER_KIND, "unsaid").is_some()).await;
        assert_eq!(nodes[0].metrics.malformed_total.get(), 0);
    });
}

#[test]
fn a_node_whose_hello_lacks_a_trailing_field_is_a_member_like_any_other() {
    with_seeds(0..2, |mut lab| async move {
        let nodes = cluster(&mut lab, Release::Older, 2).await;
        works_as_one(&lab, &nodes, 2).await;
        last_node_leaves(&nodes).await;
    });
}
