//! Tests against the traffic of released commits, recorded by `tests/stored/record-traffic`. If a message decodes and
//! encodes to the same bytes, each release can read what the other writes.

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
}

/// The traffic of commit ebb53bc.
pub const FIRST: Recording = Recording {
    plain: include_str!("../../../tests/stored/traffic-1/plain.txt"),
    sealed: include_str!("../../../tests/stored/traffic-1/sealed.txt"),
};
/// The traffic of commit 88cf9f5.
pub const SECOND: Recording = Recording {
    plain: include_str!("../../../tests/stored/traffic-88cf9f5/plain.txt"),
    sealed: include_str!("../../../tests/stored/traffic-88cf9f5/sealed.txt"),
};
/// The traffic of commit f27c0ab.
pub const THIRD: Recording = Recording {
    plain: include_str!("../../../tests/stored/traffic-f27c0ab/plain.txt"),
    sealed: include_str!("../../../tests/stored/traffic-f27c0ab/sealed.txt"),
};
/// The traffic of commit 8547c87.
pub const FOURTH: Recording = Recording {
    plain: include_str!("../../../tests/stored/traffic-8547c87/plain.txt"),
    sealed: include_str!("../../../tests/stored/traffic-8547c87/sealed.txt"),
};
/// The traffic of commit 36bad68.
pub const FIFTH: Recording = Recording {
    plain: include_str!("../../../tests/stored/traffic-36bad68/plain.txt"),
    sealed: include_str!("../../../tests/stored/traffic-36bad68/sealed.txt"),
};
/// The traffic of release 0.5.0.
pub const SIXTH: Recording = Recording {
    plain: include_str!("../../../tests/stored/traffic-0.5.0/plain.txt"),
    sealed: include_str!("../../../tests/stored/traffic-0.5.0/sealed.txt"),
};
/// The traffic of commit b6f6bc94.
pub const SEVENTH: Recording = Recording {
    plain: include_str!("../../../tests/stored/traffic-b6f6bc94/plain.txt"),
    sealed: include_str!("../../../tests/stored/traffic-b6f6bc94/sealed.txt"),
};
/// The traffic of release 0.6.0.
pub const EIGHTH: Recording = Recording {
    plain: include_str!("../../../tests/stored/traffic-0.6.0/plain.txt"),
    sealed: include_str!("../../../tests/stored/traffic-0.6.0/sealed.txt"),
};
/// The traffic of commit 733f1b0f.
pub const NINTH: Recording = Recording {
    plain: include_str!("../../../tests/stored/traffic-733f1b0f/plain.txt"),
    sealed: include_str!("../../../tests/stored/traffic-733f1b0f/sealed.txt"),
};
/// The traffic of commit 0c946763.
pub const TENTH: Recording = Recording {
    plain: include_str!("../../../tests/stored/traffic-0c946763/plain.txt"),
    sealed: include_str!("../../../tests/stored/traffic-0c946763/sealed.txt"),
};
pub const ALL: [Recording; 10] = [FIRST, SECOND, THIRD, FOURTH, FIFTH, SIXTH, SEVENTH, EIGHTH, NINTH, TENTH];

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
    for recording in ALL {
        read_and_write(&recording);
    }
}

#[test]
fn released_sealed_datagrams_and_frames_are_opened() {
    for recording in ALL {
        open_sealed(&recording);
    }
}

fn read_and_write(recording: &Recording) {
    let mut kinds = BTreeSet::new();
    let mut identities = BTreeSet::new();
    for (bytes, message) in recording.messages() {
        // Hellos have had an addressee since f27c0ab, the ages of departures since 0.5.0, and dropped addresses
        // since 0.6.0.
        let appended: &[u8] = match message {
            Message::Hello(_) if [FIRST.plain, SECOND.plain].contains(&recording.plain) => &[0, 0, 0],
            Message::Hello(_) if [THIRD.plain, FOURTH.plain, FIFTH.plain].contains(&recording.plain) => &[0, 0],
            Message::Hello(_) if [SIXTH.plain, SEVENTH.plain].contains(&recording.plain) => &[0],
            _ => &[],
        };
        assert_eq!(message.encode(), [&bytes, appended].concat(), "{message:?}");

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

fn open_sealed(recording: &Recording) {
    let keyring = Keyring::new(vec![SecretKey::new(b"0123456789abcdef").unwrap()], Random::seeded(1));
    let traffic = parse(recording.sealed);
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
