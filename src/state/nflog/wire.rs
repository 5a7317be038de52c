//! Encodes notification log entries as protobuf. The same bytes are used in the database, in the snapshot file and
//! between nodes.
//!
//! Fields 1 to 8 are Alertmanager's (tests/alertmanager/cluster.md), and are derived from Carillon's own fields, which
//! are numbered from 1001 (docs/developing/cluster-protocol.md). An entry without Carillon's fields was written by
//! Alertmanager.

use std::{collections::BTreeMap, sync::Arc};

use chrono::TimeDelta;
use prost_types::Timestamp;

use super::{
    AlertHash, Fired, History, LastStatus, LatestEnd, ListedBatch, LogEntry, LogKey, NodeHash, ReceiverData,
    ReceiverValue, Resolved, entry::clamp,
};
use crate::base::{
    clock::Time,
    storage::{
        snapshot::{RECORD_BYTES_MAX, SnapshotError},
        timestamp::{from_time, to_time},
    },
};

/// When a log entry is shrunk, an alert is dropped from it if its "resolved" was sent more than this long before the
/// entry's last notification. With the default `resolve_timeout`, any stale firing copy of that alert has expired by
/// then.
const RECENT_RESOLUTION: TimeDelta = TimeDelta::minutes(5);

/// When a log entry's lists of alerts are truncated to fit Alertmanager's record size limit, this many bytes are left
/// free for its other fields.
const SPARE_BYTES: usize = 64 << 10;
/// The maximum number of bytes of an alert's hash as a varint.
const HASH_BYTES_MAX: usize = 10;

#[derive(Clone, PartialEq, prost::Message)]
pub struct MeshEntry {
    #[prost(message, optional, tag = "1")]
    entry: Option<EntryMessage>,
    #[prost(message, optional, tag = "2")]
    expires_at: Option<Timestamp>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct EntryMessage {
    #[prost(bytes = "vec", tag = "1")]
    group_key: Vec<u8>,
    #[prost(message, optional, tag = "2")]
    receiver: Option<ReceiverMessage>,
    #[prost(message, optional, tag = "5")]
    timestamp: Option<Timestamp>,
    #[prost(uint64, repeated, tag = "6")]
    firing_alerts: Vec<u64>,
    #[prost(uint64, repeated, tag = "7")]
    resolved_alerts: Vec<u64>,
    #[prost(btree_map = "string, message", tag = "8")]
    receiver_data: BTreeMap<String, DataMessage>,
    #[prost(uint64, tag = "1001")]
    log_count: u64,
    #[prost(message, optional, tag = "1002")]
    notified_at: Option<Timestamp>,
    #[prost(message, repeated, tag = "1003")]
    history: Vec<HistoryMessage>,
    #[prost(message, optional, tag = "1004")]
    receiver_data_at: Option<Timestamp>,
    #[prost(message, optional, tag = "1005")]
    due_at: Option<Timestamp>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct ReceiverMessage {
    #[prost(string, tag = "1")]
    group_name: String,
    #[prost(string, tag = "2")]
    integration: String,
    #[prost(uint32, tag = "3")]
    idx: u32,
}

#[derive(Clone, PartialEq, prost::Message)]
struct DataMessage {
    #[prost(oneof = "DataValue", tags = "1, 2, 3")]
    value: Option<DataValue>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
enum DataValue {
    #[prost(string, tag = "1")]
    Text(String),
    #[prost(int64, tag = "2")]
    Int(i64),
    #[prost(double, tag = "3")]
    Double(f64),
}

/// The protobuf form of [`Fired`]. Times are plain nanoseconds since 1970, because a large group's entry has thousands
/// of them.
#[derive(Clone, Copy, PartialEq, prost::Message)]
struct FiredMessage {
    #[prost(uint64, tag = "1")]
    period: u64,
    #[prost(sfixed64, tag = "2")]
    sent: i64,
    #[prost(sfixed64, tag = "3")]
    done: i64,
    #[prost(fixed64, tag = "4")]
    writer: u64,
    #[prost(sfixed64, optional, tag = "5")]
    saw: Option<i64>,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
struct ResolvedMessage {
    #[prost(uint64, tag = "1")]
    period: u64,
    #[prost(sfixed64, tag = "2")]
    sent: i64,
    #[prost(sfixed64, tag = "3")]
    done: i64,
    #[prost(fixed64, tag = "4")]
    writer: u64,
    #[prost(sfixed64, optional, tag = "5")]
    saw: Option<i64>,
    #[prost(bool, tag = "6")]
    explicit: bool,
    #[prost(message, optional, tag = "7")]
    ends_at: Option<Timestamp>,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
struct KnownMessage {
    #[prost(uint64, tag = "1")]
    period: u64,
    #[prost(bool, tag = "2")]
    explicit: bool,
    #[prost(message, optional, tag = "3")]
    ends_at: Option<Timestamp>,
}

/// The protobuf form of one alert's notification [`History`]. The fields about the alert's end, `resolved` and `known`,
/// are boxed, because most alerts are firing and have neither.
#[derive(Clone, PartialEq, prost::Message)]
struct HistoryMessage {
    #[prost(fixed64, tag = "1")]
    hash: u64,
    #[prost(message, optional, tag = "2")]
    fired: Option<FiredMessage>,
    #[prost(message, optional, boxed, tag = "3")]
    resolved: Option<Box<ResolvedMessage>>,
    #[prost(message, optional, boxed, tag = "4")]
    known: Option<Box<KnownMessage>>,
    #[prost(sfixed64, optional, tag = "5")]
    missed: Option<i64>,
}

/// A decoded log entry, in Carillon's or in Alertmanager's form.
#[derive(Clone, Debug)]
pub enum Read {
    Ours(LogEntry),
    /// An entry that Alertmanager wrote. [`LogEntry::from_alertmanager`] converts it.
    Alertmanager(ListedBatch),
}

/// Returns the database key of an entry. Its parts are separated by 0xFF, which never occurs in UTF-8.
#[must_use]
pub fn store_key(key: &LogKey) -> Box<[u8]> {
    let mut bytes = Vec::with_capacity(key.group_key.len() + key.receiver.len() + key.integration.len() + 7);
    for part in [&key.group_key, &key.receiver, &key.integration] {
        bytes.extend_from_slice(part.as_bytes());
        bytes.push(0xFF);
    }
    bytes.extend_from_slice(&key.index.to_be_bytes());
    bytes.into()
}

/// Converts `entry` to its protobuf message.
#[must_use]
pub fn message(key: &LogKey, entry: &LogEntry) -> MeshEntry {
    let (firing_alerts, resolved_alerts) = entry.listed();
    MeshEntry {
        entry: Some(EntryMessage {
            group_key: key.group_key.as_bytes().to_vec(),
            receiver: Some(ReceiverMessage {
                group_name: key.receiver.as_ref().to_owned(),
                integration: key.integration.as_ref().to_owned(),
                idx: key.index,
            }),
            timestamp: Some(from_time(entry.notified_at)),
            firing_alerts,
            resolved_alerts,
            receiver_data: entry
                .receiver_data
                .iter()
                .map(|(name, value)| (name.clone(), data_message(value)))
                .collect(),
            log_count: entry.log_count,
            notified_at: Some(from_time(entry.notified_at)),
            history: entry.histories().map(|(hash, history)| history_message(hash, history)).collect(),
            receiver_data_at: Some(from_time(entry.receiver_data_at)),
            due_at: Some(from_time(entry.due_at)),
        }),
        expires_at: Some(from_time(entry.expires_at)),
    }
}

/// Converts a protobuf message to a key and an entry.
///
/// # Errors
/// The message has no entry or no receiver.
pub fn read(message: MeshEntry) -> Result<(LogKey, Read), SnapshotError> {
    let entry = message.entry.ok_or(SnapshotError::InvalidState)?;
    let receiver = entry.receiver.ok_or(SnapshotError::InvalidState)?;
    let key = LogKey {
        group_key: String::from_utf8_lossy(&entry.group_key).into(),
        receiver: receiver.group_name.into(),
        integration: Arc::from(receiver.integration),
        index: receiver.idx,
    };

    let expires_at = to_time(message.expires_at.as_ref());
    let receiver_data: ReceiverData =
        entry.receiver_data.into_iter().filter_map(|(name, data)| Some((name, receiver_value(data)?))).collect();

    let Some(notified_at) = entry.notified_at else {
        let batch = ListedBatch {
            timestamp: to_time(entry.timestamp.as_ref()),
            expires_at,
            firing: entry.firing_alerts,
            resolved: entry.resolved_alerts,
            receiver_data,
        };
        return Ok((key, Read::Alertmanager(batch)));
    };

    let receiver_data_at = entry.receiver_data_at.as_ref().map_or(Time::MIN_UTC, |at| to_time(Some(at)));
    let history = entry.history.iter().map(read_history);
    let mut ours = LogEntry::new(
        entry.log_count,
        to_time(Some(&notified_at)),
        expires_at,
        (receiver_data, receiver_data_at),
        history,
    );
    if let Some(due_at) = &entry.due_at {
        ours.due_at = to_time(Some(due_at));
    }

    Ok((key, Read::Ours(ours)))
}

fn data_message(value: &ReceiverValue) -> DataMessage {
    let value = match value {
        ReceiverValue::Text(text) => DataValue::Text(text.clone()),
        ReceiverValue::Int(int) => DataValue::Int(*int),
        ReceiverValue::Double(double) => DataValue::Double(*double),
    };
    DataMessage { value: Some(value) }
}

fn receiver_value(data: DataMessage) -> Option<ReceiverValue> {
    Some(match data.value? {
        DataValue::Text(text) => ReceiverValue::Text(text),
        DataValue::Int(int) => ReceiverValue::Int(int),
        // NaN is not equal to itself, so every merge would report a change.
        DataValue::Double(double) if double.is_nan() => return None,
        DataValue::Double(double) => ReceiverValue::Double(double),
    })
}

fn nanos(at: Time) -> i64 {
    // After `clamp` the time always fits.
    clamp(at).timestamp_nanos_opt().unwrap_or(0)
}

fn time(nanos: i64) -> Time {
    Time::from_timestamp_nanos(nanos)
}

fn history_message(hash: AlertHash, history: &History) -> HistoryMessage {
    HistoryMessage {
        hash: hash.0,
        fired: history.fired.map(|status| FiredMessage {
            period: status.firing_number,
            sent: nanos(status.requested_at),
            done: nanos(status.answered_at),
            writer: status.node_hash.0,
            saw: status.saw.map(nanos),
        }),
        resolved: history.resolved.as_ref().map(|status| {
            Box::new(ResolvedMessage {
                period: status.firing_number,
                sent: nanos(status.requested_at),
                done: nanos(status.answered_at),
                writer: status.node_hash.0,
                saw: status.saw.map(nanos),
                explicit: status.explicit,
                ends_at: Some(from_time(status.ends_at)),
            })
        }),
        known: history.latest_end.as_ref().map(|latest_end| {
            Box::new(KnownMessage {
                period: latest_end.firing_number,
                explicit: latest_end.explicit,
                ends_at: Some(from_time(latest_end.ends_at)),
            })
        }),
        missed: history.missed.map(nanos),
    }
}

fn read_history(message: &HistoryMessage) -> (AlertHash, History) {
    let fired = message.fired.map(|status| Fired {
        answered_at: time(status.done),
        firing_number: status.period,
        node_hash: NodeHash(status.writer),
        requested_at: time(status.sent),
        saw: status.saw.map(time),
    });
    let resolved = message.resolved.as_deref().map(|status| Resolved {
        answered_at: time(status.done),
        firing_number: status.period,
        node_hash: NodeHash(status.writer),
        explicit: status.explicit,
        ends_at: to_time(status.ends_at.as_ref()),
        requested_at: time(status.sent),
        saw: status.saw.map(time),
    });
    let latest_end = message.known.as_deref().map(|latest_end| LatestEnd {
        firing_number: latest_end.period,
        explicit: latest_end.explicit,
        ends_at: to_time(latest_end.ends_at.as_ref()),
    });

    (AlertHash(message.hash), History { fired, resolved, latest_end, missed: message.missed.map(time) })
}

impl MeshEntry {
    /// Shrinks an entry that exceeds Alertmanager's record size limit, so that Alertmanager can start on the snapshot
    /// file. The database still has the whole entry.
    pub fn fitting_snapshot(mut self) -> Self {
        let is_too_large = prost::Message::encoded_len(&self) > RECORD_BYTES_MAX;
        if is_too_large && let Some(entry) = &mut self.entry {
            entry.history.clear();
            let room = RECORD_BYTES_MAX.saturating_sub(entry.group_key.len() + SPARE_BYTES) / HASH_BYTES_MAX;
            entry.firing_alerts.truncate(room);
            entry.resolved_alerts.truncate(room - entry.firing_alerts.len());
        }
        self
    }

    /// Shrinks the log entry by dropping the histories of alerts that were notified as resolved long before its last
    /// notification. Returns `None` if there is nothing to drop.
    pub fn without_old_resolutions(mut self) -> Option<Self> {
        let entry = self.entry.as_mut()?;
        let horizon = to_time(entry.notified_at.as_ref()).checked_sub_signed(RECENT_RESOLUTION)?;
        let is_old = |history: History| match history.last_status() {
            LastStatus::Resolved(end) => end.answered_at < horizon && history.missed < Some(end.answered_at),
            LastStatus::None | LastStatus::Fired(_) | LastStatus::Unsure => false,
        };

        let before = entry.history.len();
        entry.history.retain(|history| !is_old(read_history(history).1));
        (entry.history.len() < before).then_some(self)
    }

    /// Removes the field that identifies the entry as Carillon's, so that it is read as Alertmanager's.
    #[cfg(test)]
    pub fn unmarked(self) -> Self {
        MeshEntry { entry: self.entry.map(|entry| EntryMessage { notified_at: None, ..entry }), ..self }
    }
}
