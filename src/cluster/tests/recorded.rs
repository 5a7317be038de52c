//! Tests against the traffic of the previous release, recorded by `tests/stored/record-traffic`. If a message decodes
//! and encodes to the same bytes, each release can read what the other writes.

use std::collections::BTreeSet;

use base64::{Engine, engine::general_purpose::STANDARD};
use bytes::Bytes;

use super::super::{
    SecretKey,
    codec::SwimCodec,
    streams::{frames::AssociatedData, keyring::Keyring},
    wire::{BODY_HEAD_BYTES, Message, PACKET_HEAD_BYTES, cluster_id, identity_hash},
};
use crate::base::random::Random;

pub struct Recording {
    plain: &'static str,
    sealed: &'static str,
    /// The configuration of the recorded nodes.
    pub config: &'static str,
}

pub const RELEASE_0_10_0: Recording = Recording {
    plain: include_str!("../../../tests/stored/traffic-0.10.0/plain.txt"),
    sealed: include_str!("../../../tests/stored/traffic-0.10.0/sealed.txt"),
    config: include_str!("../../../tests/stored/traffic-0.10.0/config.json"),
};

/// One recorded datagram, preface or frame.
pub struct Sent {
    pub section: &'static str,
    pub channel: &'static str,
    pub sender: &'static str,
    pub is_preface: bool,
    pub bytes: Bytes,
}

impl Sent {
    /// Returns the encoded message in an unencrypted datagram or frame, or `None` for a preface.
    pub fn message(&self) -> Option<Bytes> {
        let start = if self.channel == "udp" { PACKET_HEAD_BYTES + BODY_HEAD_BYTES - 1 } else { 0 };
        (!self.is_preface).then(|| self.bytes.slice(start..))
    }
}

fn parse(recording: &'static str) -> Vec<Sent> {
    let mut open = BTreeSet::new();
    let line = |line: &'static str| {
        let [section, channel, sender, bytes] = line.split(' ').collect::<Vec<_>>()[..] else { panic!("{line}") };
        let is_preface = channel != "udp" && open.insert((channel, sender));
        Sent { section, channel, sender, is_preface, bytes: STANDARD.decode(bytes).unwrap().into() }
    };

    recording.lines().map(line).collect()
}

impl Recording {
    pub fn traffic(&self) -> Vec<Sent> {
        parse(self.plain)
    }

    fn messages(&self) -> impl Iterator<Item = (Bytes, Message)> {
        let messages = self.traffic().into_iter().filter_map(|sent| sent.message());
        messages.map(|bytes| (bytes.clone(), Message::decode(&bytes).unwrap()))
    }

    /// Returns when the recording was made, in Unix seconds.
    pub fn time(&self) -> i64 {
        let wall = |(_, message)| if let Message::Hello(hello) = message { Some(hello.wall) } else { None };
        self.messages().find_map(wall).unwrap() / 1_000_000_000
    }
}

#[test]
fn released_messages_are_read_and_written_unchanged() {
    let mut kinds = BTreeSet::new();
    let mut identities = BTreeSet::new();
    for (bytes, message) in RELEASE_0_10_0.messages() {
        // This kind asked a peer to cut its backoff short, and there is no backoff any more.
        let is_ignored = matches!(message, Message::Unknown(16));
        assert!(is_ignored || message.encode() == bytes, "{message:?}");

        kinds.insert(bytes[0]);
        match message {
            Message::Hello(hello) => identities.extend([identity_hash(&hello.identity)]),
            Message::Swim(packet) => identities.extend([identity_hash(&SwimCodec::header(&packet).unwrap().src)]),
            Message::Heartbeat(heartbeat) => assert!(identities.contains(&heartbeat.from)),
            _ => {}
        }
    }

    assert_eq!(kinds, (1..=17).filter(|kind| *kind != 12).collect(), "all kinds but Refused were recorded");
}

#[test]
fn released_sealed_datagrams_and_frames_are_opened() {
    let keyring = Keyring::new(vec![SecretKey::new(b"0123456789abcdef").unwrap()], Random::seeded(1));
    let traffic = parse(RELEASE_0_10_0.sealed);
    let sent = |channel, sender| -> Vec<&[u8]> {
        traffic
            .iter()
            .filter(|sent| (sent.channel, sent.sender) == (channel, sender))
            .map(|sent| &sent.bytes[..])
            .collect()
    };

    let (head, body) = sent("udp", "a")[0].split_at(PACKET_HEAD_BYTES);
    assert!(head.ends_with(&cluster_id("")) && keyring.open(head, body).is_some());

    let client = sent("0", "client-a");
    let server = sent("0", "server-b");
    for (frames, from_client) in [(&client, true), (&server, false)] {
        let mut associated_data =
            AssociatedData::new(client[0].try_into().unwrap(), server[0].try_into().unwrap(), from_client);
        assert!(
            frames.len() > 2 && frames[1..].iter().all(|frame| keyring.open(associated_data.next(), frame).is_some())
        );
    }
}
