//! Alertmanager's notification log and silences. The newer record replaces the older as a whole, and unknown fields
//! are kept.

use std::collections::BTreeMap;

use carillon::{
    app::shadow::source::{ListedMatcher, ListedSilence},
    base::storage::{
        MemoryDisk, SmallFiles,
        timestamp::{from_time, to_time},
    },
    cluster::memberlist::wire::{FullState, Part},
};
use prost::Message;
use prost_types::Timestamp;

use crate::{
    process::{Wall, time_of, wall_of},
    routing::{self, Labels},
};

const LOG: &str = "nfl";
const SILENCES: &str = "sil";
const FILES: [(&str, &str); 2] = [(LOG, "nflog"), (SILENCES, "silences")];
/// No record has expired by then.
const LONG_AGO: Wall = -(1 << 40);
/// By their numbers in a silence.
const OPERATORS: [&str; 3] = ["=", "=~", "!="];

/// Either kind of record, with its content still encoded.
#[derive(Message)]
struct Envelope {
    #[prost(bytes = "vec", tag = "1")]
    content: Vec<u8>,
    #[prost(message, optional, tag = "2")]
    expires_at: Option<Timestamp>,
}

#[derive(Message)]
pub struct Entry {
    #[prost(string, tag = "1")]
    group_key: String,
    #[prost(message, required, tag = "2")]
    receiver: Receiver,
    #[prost(message, optional, tag = "5")]
    timestamp: Option<Timestamp>,
    #[prost(uint64, repeated, tag = "6")]
    pub firing: Vec<u64>,
    #[prost(uint64, repeated, tag = "7")]
    pub resolved: Vec<u64>,
}

#[derive(Message)]
struct Receiver {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(string, tag = "2")]
    integration: String,
    #[prost(uint64, tag = "3")]
    index: u64,
}

#[derive(Message)]
struct Silence {
    #[prost(string, tag = "1")]
    id: String,
    #[prost(message, repeated, tag = "2")]
    matchers: Vec<Matcher>,
    #[prost(message, optional, tag = "3")]
    starts_at: Option<Timestamp>,
    #[prost(message, optional, tag = "4")]
    ends_at: Option<Timestamp>,
    #[prost(message, optional, tag = "5")]
    updated_at: Option<Timestamp>,
}

#[derive(Message)]
struct Matcher {
    #[prost(uint32, tag = "1")]
    operator: u32,
    #[prost(string, tag = "2")]
    name: String,
    #[prost(string, tag = "3")]
    value: String,
}

/// A record decoded, and as it was received.
struct Record<T> {
    decoded: T,
    bytes: Vec<u8>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct EntryKey {
    group_key: String,
    receiver: String,
    index: u64,
}

#[derive(Default)]
pub struct Records {
    log: BTreeMap<EntryKey, Record<Entry>>,
    silences: BTreeMap<String, Record<Silence>>,
}

impl Records {
    pub fn load(disk: &MemoryDisk) -> Self {
        let mut records = Records::default();
        for (key, file) in FILES {
            let data = disk.read(file).expect("the disk works").unwrap_or_default();
            records.merge(&Part { key: key.to_owned(), data: data.into() }, LONG_AGO);
        }
        records
    }

    pub fn save(&self, disk: &MemoryDisk) {
        for (part, (_, file)) in self.all().parts.iter().zip(FILES) {
            disk.replace(file, &mut |out| out.write_all(&part.data)).expect("the disk works");
        }
    }

    pub fn all(&self) -> FullState {
        let log = Part::new(LOG, self.log.values().map(|record| &record.bytes));
        let silences = Part::new(SILENCES, self.silences.values().map(|record| &record.bytes));
        FullState { parts: vec![log, silences] }
    }

    /// Returns whether any record was new. Panics on anything that Alertmanager would log as an error.
    pub fn merge(&mut self, part: &Part, now: Wall) -> bool {
        let mut has_changed = false;
        for bytes in part.records() {
            let bytes = bytes.expect("a whole record");
            let envelope = Envelope::decode(bytes).expect("a record");
            if is_before(envelope.expires_at, stamp(now)) {
                continue;
            }

            if part.key == LOG {
                has_changed |= self.merge_entry(&envelope, bytes);
            } else {
                assert_eq!(part.key, SILENCES);
                has_changed |= self.merge_silence(&envelope, bytes);
            }
        }
        has_changed
    }

    fn merge_entry(&mut self, envelope: &Envelope, bytes: &[u8]) -> bool {
        let entry = Entry::decode(&*envelope.content).expect("a log entry");
        let is_newer = self.entry(&entry).is_none_or(|old| is_before(old.timestamp, entry.timestamp));
        if is_newer {
            self.log.insert(entry.key(), Record { decoded: entry, bytes: bytes.to_vec() });
        }
        is_newer
    }

    fn merge_silence(&mut self, envelope: &Envelope, bytes: &[u8]) -> bool {
        let silence = Silence::decode(&*envelope.content).expect("a silence");
        let old = self.silences.get(&silence.id);
        let is_newer = old.is_none_or(|old| is_before(old.decoded.updated_at, silence.updated_at));
        if is_newer {
            self.silences.insert(silence.id.clone(), Record { decoded: silence, bytes: bytes.to_vec() });
        }
        is_newer
    }

    /// Drops the records that have expired.
    pub fn collect(&mut self, now: Wall) {
        let is_kept = |bytes: &[u8]| is_before(stamp(now), Envelope::decode(bytes).expect("a record").expires_at);
        self.log.retain(|_, record| is_kept(&record.bytes));
        self.silences.retain(|_, record| is_kept(&record.bytes));
    }

    /// The entry that `next` would replace.
    pub fn entry(&self, next: &Entry) -> Option<&Entry> {
        self.log.get(&next.key()).map(|record| &record.decoded)
    }

    pub fn listed_silences(&self) -> Vec<ListedSilence> {
        self.silences.values().map(|record| record.decoded.listed()).collect()
    }

    pub fn has_silence(&self, id: &str) -> bool {
        self.silences.contains_key(id)
    }

    /// The matchers and the start of a silence.
    pub fn terms_of(&self, id: &str) -> (Vec<routing::Matcher>, Wall) {
        let silence = &self.silences[id].decoded;
        (silence.matchers(), silence.span().0)
    }

    /// The start and the end of each silence that matches.
    pub fn silences_of(&self, labels: &Labels) -> impl Iterator<Item = (Wall, Wall)> {
        let all = self.silences.values().map(|record| &record.decoded);
        all.filter(|silence| routing::all_match(&silence.matchers(), labels)).map(Silence::span)
    }

    pub fn is_silenced(&self, labels: &Labels, now: Wall) -> bool {
        self.silences_of(labels).any(|(from, until)| (from..until).contains(&now))
    }
}

impl Silence {
    fn listed(&self) -> ListedSilence {
        let listed = |routing::Matcher(name, operator, value)| ListedMatcher {
            name,
            value,
            is_regex: operator == "=~",
            is_equal: Some(operator != "!="),
        };

        ListedSilence {
            id: self.id.clone(),
            matchers: self.matchers().into_iter().map(listed).collect(),
            starts_at: to_time(self.starts_at.as_ref()),
            ends_at: to_time(self.ends_at.as_ref()),
            updated_at: to_time(self.updated_at.as_ref()),
            created_by: "somebody".to_owned(),
            comment: "a reason".to_owned(),
            annotations: None,
        }
    }

    fn matchers(&self) -> Vec<routing::Matcher> {
        let matcher = |matcher: &Matcher| {
            let operator = OPERATORS[matcher.operator as usize].to_owned();
            routing::Matcher(matcher.name.clone(), operator, matcher.value.clone())
        };
        self.matchers.iter().map(matcher).collect()
    }

    fn span(&self) -> (Wall, Wall) {
        (wall_of(to_time(self.starts_at.as_ref())), wall_of(to_time(self.ends_at.as_ref())))
    }
}

impl Entry {
    pub fn new(group_key: &str, receiver: &str, index: usize) -> Self {
        let receiver = Receiver { name: receiver.into(), integration: "webhook".into(), index: index as u64 };
        Entry { group_key: group_key.into(), receiver, ..Entry::default() }
    }

    fn key(&self) -> EntryKey {
        EntryKey { group_key: self.group_key.clone(), receiver: self.receiver.name.clone(), index: self.receiver.index }
    }

    pub fn is_older_than(&self, at: Wall) -> bool {
        is_before(self.timestamp, stamp(at))
    }

    pub fn logged(self, now: Wall, expires: Wall) -> Part {
        part(LOG, &Entry { timestamp: stamp(now), ..self }, expires)
    }
}

pub fn silence(id: &str, matchers: &[routing::Matcher], (from, until): (Wall, Wall), now: Wall, expires: Wall) -> Part {
    let matcher = |routing::Matcher(name, operator, value): &routing::Matcher| {
        let operator = (0..).zip(OPERATORS).find(|(_, known)| known == operator).expect("an operator").0;
        Matcher { operator, name: name.clone(), value: value.clone() }
    };

    let silence = Silence {
        id: id.into(),
        matchers: matchers.iter().map(matcher).collect(),
        starts_at: stamp(from),
        ends_at: stamp(until),
        updated_at: stamp(now),
    };
    part(SILENCES, &silence, expires)
}

fn part(key: &str, content: &impl Message, expires: Wall) -> Part {
    Part::new(key, [Envelope { content: content.encode_to_vec(), expires_at: stamp(expires) }.encode_to_vec()])
}

fn stamp(at: Wall) -> Option<Timestamp> {
    Some(from_time(time_of(at)))
}

fn is_before(one: Option<Timestamp>, other: Option<Timestamp>) -> bool {
    to_time(one.as_ref()) < to_time(other.as_ref())
}
