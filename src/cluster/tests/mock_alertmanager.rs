//! A mock Alertmanager: a memberlist member that keeps silences and answers requests, but neither probes nor gossips.

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
    sync::Arc,
};

use parking_lot::Mutex;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    time::Instant,
};

use super::lab::{PORT, Records, ip};
use crate::cluster::{
    memberlist::{
        MemberTable, Output,
        wire::{FullState, Message, Part, StreamMessage, WireError},
    },
    network::Stream,
    sim::SimNet,
};

pub struct Alertmanager {
    table: Mutex<MemberTable>,
    pub records: Mutex<BTreeSet<Vec<u8>>>,
    /// The source address of each push-pull that only read the state and sent none.
    pub readers: Mutex<Vec<IpAddr>>,
}

impl Alertmanager {
    pub async fn start(net: &SimNet, name: &str, host: u8) -> Arc<Self> {
        let network = net.host(ip(host));
        let address = SocketAddr::new(ip(host), PORT);
        let udp = network.bind(address).await.unwrap();
        let mut listener = network.listen(address).await.unwrap();

        let table = Mutex::new(MemberTable::new(name, address, 1, b"", Instant::now()));
        let handle = Arc::new(Alertmanager { table, records: Mutex::default(), readers: Mutex::default() });

        let this = Arc::clone(&handle);
        let mut buffer = [0; 1400];
        tokio::spawn(async move {
            loop {
                tokio::select! {
                    biased;
                    Ok((stream, from)) = listener.accept() => drop(tokio::spawn(Arc::clone(&this).serve(stream, from))),
                    Ok((length, from)) = udp.receive(&mut buffer) => {
                        for message in Message::decode(&buffer[..length], "").unwrap_or_default() {
                            this.table.lock().on_message(message, from, Instant::now());
                        }
                    }
                }

                for output in this.table.lock().take_output() {
                    if let Output::Send(to, message) = output {
                        udp.send(to, &message.encode("")).unwrap();
                    }
                }
            }
        });

        handle
    }

    async fn serve(self: Arc<Self>, mut stream: Box<dyn Stream>, from: SocketAddr) -> Option<()> {
        let mut bytes = Vec::new();
        while StreamMessage::decode(&bytes, "") == Err(WireError::Incomplete) {
            let length = stream.read_buf(&mut bytes).await.ok()?;
            if length == 0 {
                return None;
            }
        }

        let answer = self.answer(StreamMessage::decode(&bytes, "").ok()?, from)?;
        stream.write_all(&answer.encode("")).await.ok()
    }

    fn answer(&self, request: StreamMessage, from: SocketAddr) -> Option<StreamMessage> {
        let mut table = self.table.lock();
        let mut records = self.records.lock();
        let now = Instant::now();

        let (parts, answer) = match request {
            StreamMessage::PushPull { join, nodes, state } => {
                if nodes.is_empty() {
                    self.readers.lock().push(from.ip());
                }
                table.on_nodes(nodes, now);
                let own = FullState { parts: vec![Part::new("sil", &*records)] };
                (state.parts, Some(StreamMessage::PushPull { join, nodes: table.nodes(now), state: own }))
            }
            StreamMessage::User(part) => (vec![part], None),
            StreamMessage::Ping(ping) => (vec![], table.on_ping(&ping, now).map(StreamMessage::Ack)),
            _ => return None,
        };

        records.extend(parts.iter().flat_map(Part::records).map(|record| record.unwrap().to_vec()));
        answer
    }

    /// Announces this Alertmanager to the running node at `to`, as a third member's gossip would.
    pub async fn announce(&self, net: &SimNet, to: SocketAddr) {
        let own = self.table.lock().own().clone();
        let udp = net.host(ip(99)).bind(SocketAddr::new(ip(99), PORT)).await.unwrap();
        udp.send(to, &Message::Alive(own).encode("")).unwrap();
    }

    pub fn put(&self, key: &str) {
        self.records.lock().insert(Records::encode(key, 1, b"").to_vec());
    }

    pub fn members(&self) -> usize {
        self.table.lock().members().count()
    }
}
