//! Alertmanager on the network: lossy gossip over UDP, and exchanges of the whole state over TCP.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use carillon::cluster::{
    Datagrams, Stream,
    memberlist::{
        Output,
        wire::{Message, Part, Report, StreamMessage, WireError},
    },
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    time::{sleep, sleep_until, timeout},
};

use super::{Alertmanager, Cluster, State};
use crate::{process::Wall, scenario::Ms};

pub const GOSSIP_INTERVAL: Duration = Duration::from_millis(200);
/// The tick while there is nothing to gossip. It only saves the simulation time.
const IDLE_INTERVAL: Duration = Duration::from_secs(1);
const SETTLE_POLL: Duration = Duration::from_secs(2);
const SETTLE_POLLS_MAX: usize = 30;
const GOSSIP_BYTES_MAX: usize = 700;
/// How often a record is sent in all, not to each member.
const TRANSMISSIONS: usize = 3;
const RECONNECT_INTERVAL: Duration = Duration::from_secs(10);
const RECONNECTS_PER_EXCHANGE: u64 = 6;
const STREAM_TIMEOUT: Duration = Duration::from_secs(10);

pub struct Broadcast {
    part: Part,
    transmissions: usize,
}

impl State {
    /// Merges records, and gossips them if they are new and small.
    pub fn merge(&mut self, part: &Part, now: Wall) {
        if self.records.merge(part, now) && part.data.len() <= GOSSIP_BYTES_MAX {
            self.gossip.push(Broadcast { part: part.clone(), transmissions: 0 });
        }
    }
}

impl Alertmanager {
    pub(super) async fn run_member(self: Arc<Self>) {
        let Cluster { address, network, .. } = self.cluster();
        let socket = network.bind(*address).await.expect("a free port");
        let mut listener = network.listen(*address).await.expect("a free port");

        tokio::spawn(Arc::clone(&self).exchange_regularly());
        tokio::spawn(Arc::clone(&self).settle());

        let mut planned = self.setup.clock.monotonic();
        let mut buffer = vec![0; 64 << 10];
        loop {
            tokio::select! {
                biased;
                () = sleep_until(planned) => {
                    let now = self.setup.clock.monotonic();
                    // memberlist counts failed probes, so a pause costs it no members.
                    self.state.lock().members.postpone(now - planned);
                    self.state.lock().members.advance(now);
                    self.gossip(&*socket);
                    planned = now + IDLE_INTERVAL;
                }
                Ok((length, from)) = socket.receive(&mut buffer) => {
                    for message in Message::decode(&buffer[..length], "").unwrap_or_default() {
                        self.state.lock().members.on_message(message, from, self.setup.clock.monotonic());
                    }
                }
                Ok((stream, _)) = listener.accept() => {
                    tokio::spawn(timeout(STREAM_TIMEOUT, Arc::clone(&self).answer(stream)));
                }
                () = self.wake.notified() => {}
            }

            self.carry_out_outputs(&*socket);

            let state = self.state.lock();
            if state.is_leaving || !state.gossip.is_empty() {
                planned = planned.min(self.setup.clock.monotonic() + GOSSIP_INTERVAL);
            }
        }
    }

    /// Does what the table of members asks for.
    fn carry_out_outputs(self: &Arc<Self>, socket: &dyn Datagrams) {
        let outputs = self.state.lock().members.take_output();
        for output in outputs {
            match output {
                Output::Send(_, Message::Alive(_)) if self.state.lock().is_leaving => {}
                Output::Send(to, message) => send(socket, to, &message),
                Output::PingOverTcp(to, ping) => self.call(to, StreamMessage::Ping(ping)),
                Output::PushPull(to) => self.call(to, self.push_pull()),
                Output::Records(part) => self.state.lock().merge(&part, self.now()),
                Output::LimitReached => panic!("too many members"),
            }
        }
    }

    fn cluster(&self) -> &Cluster {
        self.setup.cluster.as_ref().expect("only members get here")
    }

    /// Ready when the number of members has been the same at four polls.
    async fn settle(self: Arc<Self>) {
        let mut last_count = 0;
        let mut unchanged_polls = 0;
        for _ in 0..SETTLE_POLLS_MAX {
            sleep(SETTLE_POLL).await;
            if unchanged_polls >= 3 {
                break;
            }

            let count = self.live().len() + 1;
            unchanged_polls = if count == last_count { unchanged_polls + 1 } else { 0 };
            last_count = count;
        }

        self.is_settled.send_replace(true);
    }

    /// The peer timeout for each live member whose name sorts before this one's.
    pub(super) fn wait(&self) -> Ms {
        let members = &self.state.lock().members;
        let before = members.live(self.setup.clock.monotonic()).filter(|member| member.node.name < members.own().name);
        self.setup.cluster.as_ref().map_or(0, |cluster| before.count() as u64 * cluster.peer_timeout)
    }

    fn live(&self) -> Vec<SocketAddr> {
        self.state.lock().members.live(self.setup.clock.monotonic()).map(|member| member.node.address).collect()
    }

    fn gossip(&self, socket: &dyn Datagrams) {
        let mut live = self.live();
        let state = &mut *self.state.lock();
        if live.is_empty() {
            // Whoever joins later gets the whole state.
            state.gossip.clear();
        }

        while !live.is_empty() {
            let to = live.swap_remove(state.rng.below(live.len()));
            state.gossip.retain_mut(|broadcast| {
                send(socket, to, &Message::User(broadcast.part.clone()));
                broadcast.transmissions += 1;
                broadcast.transmissions < TRANSMISSIONS
            });
            if state.is_leaving {
                let own = state.members.own();
                let report = Report { node: own.name.clone(), incarnation: own.incarnation, from: own.name.clone() };
                send(socket, to, &Message::Dead(report));
            }
        }
    }

    async fn exchange_regularly(self: Arc<Self>) {
        for round in 1..=u64::MAX {
            let live = self.live();
            for peer in &self.cluster().peers {
                if !live.contains(peer) {
                    self.call(*peer, self.push_pull());
                }
            }

            if round % RECONNECTS_PER_EXCHANGE == 0 && !live.is_empty() {
                let peer = self.state.lock().rng.pick(&live);
                self.call(peer, self.push_pull());
            }

            sleep(RECONNECT_INTERVAL).await;
        }
    }

    fn push_pull(&self) -> StreamMessage {
        let state = self.state.lock();
        let nodes = if state.is_leaving { Vec::new() } else { state.members.nodes(self.setup.clock.monotonic()) };
        StreamMessage::PushPull { join: false, nodes, state: state.records.all() }
    }

    fn call(self: &Arc<Self>, to: SocketAddr, message: StreamMessage) {
        let this = Arc::clone(self);
        tokio::spawn(timeout(STREAM_TIMEOUT, async move {
            let mut stream = this.cluster().network.connect(to).await.ok()?;
            stream.write_all(&message.encode("")).await.ok()?;
            this.apply(read(&mut stream).await?);
            Some(())
        }));
    }

    async fn answer(self: Arc<Self>, mut stream: Box<dyn Stream>) -> Option<()> {
        let message = read(&mut stream).await?;
        let answer = match &message {
            StreamMessage::PushPull { .. } => Some(self.push_pull()),
            StreamMessage::Ping(ping) => {
                self.state.lock().members.on_ping(ping, self.setup.clock.monotonic()).map(StreamMessage::Ack)
            }
            _ => None,
        };

        self.apply(message);
        stream.write_all(&answer?.encode("")).await.ok()
    }

    fn apply(&self, message: StreamMessage) {
        let mut state = self.state.lock();
        match message {
            StreamMessage::PushPull { nodes, state: records, .. } => {
                state.members.on_nodes(nodes, self.setup.clock.monotonic());
                records.parts.iter().for_each(|part| state.merge(part, self.now()));
            }
            StreamMessage::User(part) => state.merge(&part, self.now()),
            StreamMessage::Ack(ack) => state.members.on_stream_ack(ack, self.setup.clock.monotonic()),
            StreamMessage::Ping(_) | StreamMessage::Error(_) => {}
        }
        self.wake.notify_one();
    }
}

fn send(socket: &dyn Datagrams, to: SocketAddr, message: &Message) {
    socket.send(to, &message.encode("")).expect("the simulated network loses packets silently");
}

/// `None` for a closed stream, and for Carillon's own protocol.
async fn read(stream: &mut Box<dyn Stream>) -> Option<StreamMessage> {
    let mut bytes = Vec::with_capacity(4096);
    while stream.read_buf(&mut bytes).await.ok()? > 0 {
        match StreamMessage::decode(&bytes, "") {
            Err(WireError::Incomplete) => {}
            result => return result.ok(),
        }
    }
    None
}
