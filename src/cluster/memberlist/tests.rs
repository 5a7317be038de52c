//! Tests the wire format against bytes recorded from Alertmanager 0.33.1, and the rules of the member table.

use std::{net::SocketAddr, time::Duration};

use proptest::{collection::vec, prelude::*, test_runner::RngSeed};
use tokio::time::Instant;

use super::{
    META, MemberTable, Output,
    msgpack::{Fields, MapWriter},
    wire::{Ack, FullState, Message, Node, NodeState, Part, Ping, Report, StreamMessage, VERSIONS, WireError},
};

const SECOND: Duration = Duration::from_secs(1);

fn recorded(name: &str) -> Vec<u8> {
    let mut lines = include_str!("../../../tests/fuzz/corpus/memberlist.txt").lines();
    hex::decode(lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')).unwrap()).unwrap()
}

fn address(host: u8) -> SocketAddr {
    ([127, 0, 0, host], 17094).into()
}

fn node(name: &str, host: u8) -> Node {
    Node { name: name.into(), address: address(host), incarnation: 1, meta: vec![], versions: VERSIONS }
}

fn ping(seq: u32, node: &str) -> Ping {
    Ping { seq, node: node.into(), source_node: "am-a".into(), source: Some(address(11)) }
}

fn ack(seq: u32, payload: &[u8]) -> Message {
    Message::Ack(Ack { seq, payload: payload.into() })
}

fn report(node: &str, incarnation: u32, from: &str) -> Report {
    Report { node: node.into(), incarnation, from: from.into() }
}

fn compressed(plain: &[u8]) -> Vec<u8> {
    let mut out = vec![9];
    MapWriter::new(&mut out).bytes("Buf", weezl::encode::Encoder::new(weezl::BitOrder::Lsb, 8).encode(plain).unwrap());
    out
}

#[test]
fn recorded_packets_are_read_and_written_back() {
    let suspect = Message::Suspect(report("am-b", 1, "am-a"));
    let user = Message::User(Part::new("nfl", [&recorded("user")[9..]]));

    for (name, messages) in [
        ("ping", vec![Message::Ping(ping(1, "py"))]),
        ("indirect-ping", vec![Message::IndirectPing { ping: ping(12, "am-b"), target: address(12), nack: true }]),
        ("ack", vec![ack(1, b"")]),
        ("nack", vec![Message::Nack { seq: 77 }]),
        ("dead", vec![Message::Dead(report("am-b", 1, "am-a"))]),
        ("checksum", vec![Message::Alive(node("py", 21))]),
        ("compressed", vec![ack(5, b"")]),
        ("compound", vec![Message::Ping(ping(1, "py")), suspect.clone()]),
    ] {
        assert_eq!(Message::decode(&recorded(name), "").as_ref(), Ok(&messages), "{name}");
        assert_eq!(Message::decode(&messages[0].encode("x"), "x").unwrap(), messages[..1], "{name}");
    }

    assert_eq!(
        [&suspect, &user, &ack(1, b"")].map(|message| message.encode("")),
        ["suspect", "user", "ack"].map(recorded)
    );
    assert_eq!(Message::decode(&recorded("label"), "blue"), Ok(vec![ack(11, b""), user]));
    assert_eq!(Message::decode(&recorded("label"), ""), Err(WireError::Label));
}

#[test]
fn a_push_pull_is_incomplete_until_its_last_byte() {
    let message = StreamMessage::decode(&recorded("push-pull"), "").unwrap();
    let StreamMessage::PushPull { join: true, nodes, state } = &message else { panic!("{message:?}") };
    assert_eq!((nodes.len(), &nodes[0], state.parts.len()), (2, &(node("am-b", 12), NodeState::Alive), 2));

    for (bytes, label) in [(recorded("push-pull"), ""), (message.encode("blue"), "blue")] {
        assert!((0..bytes.len()).all(|end| StreamMessage::decode(&bytes[..end], label) == Err(WireError::Incomplete)));
    }
}

#[test]
fn decompression_and_nesting_are_bounded() {
    let user = |size| Message::User(Part::new("sil", [vec![0; size]]));
    assert_eq!(Message::decode(&compressed(&user(60_000).encode("")), ""), Ok(vec![user(60_000)]));
    assert_eq!(Message::decode(&compressed(&user(70_000).encode("")), ""), Err(WireError::TooLarge));

    let nested = (0..4).fold(recorded("ack"), |inner, _| compressed(&inner));
    assert_eq!(Message::decode(&nested, ""), Err(WireError::Malformed));
    assert_eq!(Message::decode(&[&b"\x02\x81\xa1x"[..], &[0x91; 1000]].concat(), ""), Err(WireError::TooLarge));
    assert_eq!(StreamMessage::decode(&compressed(b""), ""), Err(WireError::Malformed));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn nothing_that_crashes_alertmanager_is_written(
        announced in vec(("me|[a-z]{1,40}", any::<u32>(), vec(any::<u8>(), 0..9)), 0..12),
        records in vec(vec(any::<u8>(), 0..300), 0..3),
    ) {
        let (mut table, now) = table();
        let part = Part::new("sil", records);
        let mut written = vec![Message::User(part.clone()).encode(""), StreamMessage::User(part.clone()).encode("")];

        for (name, incarnation, versions) in announced {
            let mut alive = vec![4];
            let mut map = MapWriter::new(&mut alive);
            map.bytes("Addr", [127, 0, 0, 9]).number("Port", 1u8).bytes("Node", name);
            map.number("Incarnation", incarnation).bytes("Vsn", versions);
            for message in Message::decode(&alive, "").unwrap() {
                table.on_message(message, address(9), now);
            }
            written.extend(answer_pings(&mut table, b"", now).iter().map(|message| message.encode("")));
        }

        written.extend(table.members().map(|member| Message::Alive(member.node.clone()).encode("")));
        let state = FullState { parts: vec![part] };
        written.push(StreamMessage::PushPull { join: false, nodes: table.nodes(now), state }.encode(""));

        for bytes in written {
            let mut rest = &bytes[1..];
            prop_assert!(![7, 9, 12].contains(&bytes[0]), "compressed, or able to hold a compressed message");
            let members: usize = match bytes[0] {
                4 => 1,
                6 => Fields::read(&mut rest).unwrap().number("Nodes").unwrap(),
                _ => 0,
            };
            for _ in 0..members {
                prop_assert_eq!(Fields::read(&mut rest).unwrap().bytes("Vsn").unwrap().len(), 6);
            }
        }
    }
}

/// Returns the table of the node `me`, with the live Alertmanagers `am-a` and `am-b`, and the current time.
fn table() -> (MemberTable, Instant) {
    let now = Instant::now();
    let mut table = MemberTable::new("me", address(1), 100, META, now);
    assert_eq!(table.deadline(), None);

    table.on_nodes(vec![(node("am-a", 11), NodeState::Alive), (node("am-b", 12), NodeState::Alive)], now);
    table.advance(now);
    answer_pings(&mut table, b"", now);
    (table, now)
}

/// Acks each ping that `table` has sent with `payload`. Returns all messages that it has sent.
fn answer_pings(table: &mut MemberTable, payload: &[u8], now: Instant) -> Vec<Message> {
    let mut sent = Vec::new();
    for output in table.take_output() {
        let Output::Send(to, message) = output else { continue };
        if let Message::Ping(ping) = &message {
            table.on_message(ack(ping.seq, payload), to, now);
        }
        sent.push(message);
    }

    sent
}

fn live(table: &MemberTable, now: Instant) -> Vec<&str> {
    table.live(now).map(|member| member.node.name.as_str()).collect()
}

#[test]
fn only_pings_for_this_name_are_answered_and_an_unknown_sender_is_joined() {
    let (mut table, now) = table();
    for ping in [ping(1, "predecessor"), ping(2, "me"), Ping { source_node: "new".into(), ..ping(3, "predecessor") }] {
        table.on_message(Message::Ping(ping), address(99), now);
    }
    assert_eq!(table.take_output(), [Output::Send(address(11), ack(2, META)), Output::PushPull(address(11))]);
}

#[test]
fn an_indirect_ping_gets_the_ack_or_a_nack() {
    let (mut table, now) = table();
    let indirect = |seq| Message::IndirectPing { ping: ping(seq, "am-b"), target: address(12), nack: true };

    table.on_message(indirect(70), address(11), now);
    answer_pings(&mut table, b"", now);
    assert_eq!(table.take_output(), [Output::Send(address(11), ack(70, b""))]);

    table.on_message(indirect(71), address(11), now);
    table.advance(table.deadline().unwrap());
    assert_eq!(table.take_output()[1..], [Output::Send(address(11), Message::Nack { seq: 71 })]);
}

#[test]
fn new_and_old_reports_about_this_node_are_refuted_at_a_limited_rate() {
    let (mut table, now) = table();
    let alive = Message::Alive(Node { incarnation: 101, ..table.own().clone() });
    for (incarnation, at, packets) in [(100, now, 2), (100, now, 0), (7, now + SECOND, 2)] {
        table.on_message(Message::Dead(report("me", incarnation, "am-a")), address(11), at);
        assert_eq!(answer_pings(&mut table, b"", at), vec![alive.clone(); packets]);
    }
}

#[test]
fn a_member_that_pings_is_pinged_every_third_second() {
    let (mut table, start) = table();
    let pings = [1, 2, 3, 4].map(|second| {
        let now = start + second * SECOND;
        table.on_ping(&ping(second, "me"), now - SECOND / 2);
        table.advance(now);
        answer_pings(&mut table, b"", now).len()
    });

    assert_eq!(pings, [1, 1, 2, 1]);
}

#[test]
fn a_silent_member_is_tried_over_tcp_then_down_then_forgotten() {
    let (mut table, now) = table();
    table.on_message(Message::Suspect(report("am-b", 1, "am-a")), address(11), now);
    table.on_ping(&ping(1, "me"), now + 2 * SECOND);
    table.advance(now + 3 * SECOND);

    let output = table.take_output();
    assert_eq!(output.iter().filter(|output| matches!(output, Output::PingOverTcp(..))).count(), 1);
    assert!(output.contains(&Output::Send(address(11), Message::Suspect(report("am-b", 1, "me")))));
    assert_eq!((live(&table, now + 4 * SECOND).len(), live(&table, now + 5 * SECOND)), (2, vec!["am-a"]));

    table.advance(now + 62 * SECOND);
    assert_eq!(table.deadline(), None);
}

#[test]
fn an_announcement_with_an_old_incarnation_is_accepted_only_if_the_announced_program_answers() {
    let carillon = Message::Alive(Node { incarnation: 500, meta: META.into(), ..node("am-b", 12) });
    for replaced in [Message::Dead(report("am-b", 1, "am-b")), carillon] {
        let (mut table, now) = table();
        table.on_message(replaced, address(12), now);

        for (payload, expected) in [(META, 1), (&b""[..], 2)] {
            table.on_message(Message::Alive(node("am-b", 12)), address(11), now);
            answer_pings(&mut table, payload, now);
            assert_eq!(live(&table, now).len(), expected);
        }
    }
}

#[test]
fn the_table_is_bounded() {
    let (mut table, now) = table();
    table.on_nodes((0..300).map(|n| (node(&n.to_string(), 9), NodeState::Alive)).collect(), now);
    assert!(table.members().count() == 256 && table.take_output().contains(&Output::LimitReached));
}
