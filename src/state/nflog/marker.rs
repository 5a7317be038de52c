//! Notices that Alertmanager has run on the data directory.
//!
//! The store and the snapshot file both get a log entry that has expired already. Alertmanager collects it before it
//! writes the file, and does not know the store. Earlier releases of Carillon collect it from both.

use super::{LogEntry, LogKey, Nflog, ReceiverData, wire};
use crate::base::{
    clock::Time,
    storage::{Table, Value},
};

/// No group has this key, since those begin with a brace.
const GROUP_KEY: &str = "carillon";

pub(super) fn is_marker(key: &LogKey) -> bool {
    &*key.group_key == GROUP_KEY
}

/// A snapshot has no checksums, and one wrong byte must not look like a run of Alertmanager.
pub(super) fn resembles_marker(key: &LogKey) -> bool {
    is_marker(key) || (&*key.receiver, &*key.integration) == ("marker", "none")
}

pub(super) fn record(at: Time) -> (LogKey, LogEntry) {
    let key = LogKey { group_key: GROUP_KEY.into(), receiver: "marker".into(), integration: "none".into(), index: 0 };
    (key, LogEntry::new(1, at, Time::UNIX_EPOCH + chrono::TimeDelta::days(1), (ReceiverData::new(), at), []))
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Marker {
    /// When this program last wrote the file of silences.
    pub at: Option<Time>,
    /// The snapshot file had no marker at the start.
    pub is_missing: bool,
}

impl Nflog {
    /// The file of silences has all that there were at `at`. The next snapshot of the log says so.
    pub fn mark_snapshots(&self, at: Time) {
        *self.marker.lock() = Marker { at: Some(at), is_missing: false };
    }

    /// If another program has replaced the snapshot files: when this one had last written them.
    #[must_use]
    pub fn replaced_snapshots(&self) -> Option<Time> {
        let marker = *self.marker.lock();
        if marker.is_missing { marker.at } else { None }
    }

    /// The store has followed the other program's files, and the next start must not do that again.
    pub fn forget_marker(&self) {
        if let Some(at) = std::mem::take(&mut *self.marker.lock()).at {
            self.store.write_unwatched(Table::Log, vec![(wire::store_key(&record(at).0), Value::Deleted)]);
        }
    }
}
