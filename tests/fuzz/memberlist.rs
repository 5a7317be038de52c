//! Alertmanager's packets and streams, recorded from 0.33.1 and mutated. What is read goes to the member table, and all
//! that the table sends in return must be readable.

use std::{net::SocketAddr, sync::LazyLock, time::Duration};

use carillon::{
    base::clock::Clock,
    cluster::memberlist::{
        META, MemberTable, Output,
        wire::{FullState, Message, Part, StreamMessage},
    },
};
use tokio::time::Instant;

use crate::{
    harness::{Case, Target},
    rng::Rng,
};

pub struct Memberlist {
    member_table: MemberTable,
    now: Instant,
}

/// The recordings, and uncompressed stream messages.
static EXAMPLES: LazyLock<Vec<Vec<u8>>> = LazyLock::new(|| {
    let lines = crate::corpus!("memberlist.txt").iter();
    let mut all: Vec<_> = lines.map(|line| hex::decode(line.split_once(' ').unwrap().1).unwrap()).collect();
    let mut streams: Vec<_> = all.iter().filter_map(|bytes| StreamMessage::decode(bytes, "").ok()).collect();
    streams.extend([StreamMessage::User(Part::new("sil", ["a", "bc"])), StreamMessage::Error("no".into())]);
    all.extend(streams.iter().map(|message| message.encode("")));
    all
});

fn address(host: u8) -> SocketAddr {
    ([127, 0, 0, host], 17094).into()
}

fn mutate(rng: &mut Rng, bytes: &mut Vec<u8>) {
    let at = rng.below(bytes.len());
    match rng.below(9) {
        _ if bytes.is_empty() => bytes.push(rng.next() as u8),
        0 | 1 => bytes[at] ^= 1 << rng.below(8),
        // MessagePack's type bytes.
        2 => bytes[at] = rng.between(0x80, 0xDF) as u8,
        3 => bytes.truncate(at),
        4 => _ = bytes.remove(at),
        5 => drop(bytes.splice(at..at, (rng.number() as u32).to_be_bytes())),
        6 => *bytes = [&[7, 2], &(bytes.len() as u16).to_be_bytes().repeat(2)[..], &bytes.repeat(2)].concat(),
        7 => {
            let packed = weezl::encode::Encoder::new(weezl::BitOrder::Lsb, 8).encode(bytes).unwrap();
            *bytes = [b"\x09\x81\xa3Buf\xda", &(packed.len() as u16).to_be_bytes()[..], &packed].concat();
        }
        _ => bytes[at] = rng.next() as u8,
    }
}

fn check_records(part: &Part) {
    assert!(part.records().count() <= part.data.len());
}

impl Memberlist {
    fn read_packet(&mut self, bytes: &[u8], label: &str) -> bool {
        let Ok(messages) = Message::decode(bytes, label) else { return false };
        messages.into_iter().for_each(|message| self.member_table.on_message(message, address(11), self.now));
        true
    }

    fn read_stream(&mut self, bytes: &[u8], label: &str) -> bool {
        let Ok(message) = StreamMessage::decode(bytes, label) else { return false };
        assert_eq!(StreamMessage::decode(&message.encode(label), label).as_ref(), Ok(&message));
        match message {
            StreamMessage::PushPull { join, nodes, state } => {
                state.parts.iter().for_each(check_records);
                self.member_table.on_nodes(nodes, self.now);
                let answer = StreamMessage::PushPull {
                    join,
                    nodes: self.member_table.nodes(self.now),
                    state: FullState::default(),
                };
                assert_eq!(StreamMessage::decode(&answer.encode(""), ""), Ok(answer));
            }
            StreamMessage::User(part) => check_records(&part),
            StreamMessage::Ping(ping) => drop(self.member_table.on_ping(&ping, self.now)),
            StreamMessage::Ack(ack) => self.member_table.on_stream_ack(ack, self.now),
            StreamMessage::Error(_) => {}
        }
        true
    }
}

impl Target for Memberlist {
    const NAME: &'static str = "memberlist";

    fn new() -> Self {
        let now = Clock::system().monotonic();
        Memberlist { member_table: MemberTable::new("am-b", address(12), 1, META, now), now }
    }

    fn make(rng: &mut Rng) -> Case {
        let mut bytes = EXAMPLES[rng.below(EXAMPLES.len())].clone();
        (0..rng.between(1, 3)).for_each(|_| mutate(rng, &mut bytes));
        Case { kind: "packet and stream", bytes }
    }

    fn run(&mut self, case: &Case) -> bool {
        let label = if case.bytes.starts_with(b"\xf4\x04") { "blue" } else { "" };
        let is_read = self.read_packet(&case.bytes, label) | self.read_stream(&case.bytes, label);
        self.now += Duration::from_millis(20);
        self.member_table.advance(self.now);
        for output in self.member_table.take_output() {
            match output {
                Output::Send(_, message) => assert_eq!(Message::decode(&message.encode(""), ""), Ok(vec![message])),
                Output::Records(part) => check_records(&part),
                Output::PingOverTcp(..) | Output::PushPull(_) | Output::LimitReached => {}
            }
        }
        is_read
    }
}
