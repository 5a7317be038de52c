//! Detects that Alertmanager has run on the data directory.
//!
//! The database and the snapshot file both get a *marker*: a log entry that has expired already. Alertmanager
//! garbage-collects it before it writes the file, and does not touch the database. Earlier releases of Carillon remove
//! it from both.
//!
//! A truncated file may have lost the marker too, and that must not cause records to be dropped from the database. So
//! the marker is the first record, and if truncation could still explain its absence, other evidence of a run is
//! required.

use prost::Message as _;

use super::{
    LoadError, LogEntry, LogKey, Nflog, ReceiverData, SNAPSHOT,
    wire::{self, MeshEntry, Read},
};
use crate::base::{
    clock::Time,
    storage::{Table, Value, snapshot::Salvaged},
};

/// A flag value for the dummy log entry with which Carillon marks the snapshot files that it writes. Stored as that
/// entry's `log_count`, it says that the entry comes first in the file. Release 0.4.0 wrote the entry last, with the
/// value 1.
const FIRST_IN_FILE: u64 = 2;

/// The group key of the marker, a dummy log entry that shows that Carillon wrote the snapshot file. No real group has
/// this key, since group keys begin with a brace.
const GROUP_KEY: &str = "carillon";

pub(super) fn is_marker(key: &LogKey) -> bool {
    &*key.group_key == GROUP_KEY
}

/// Whether `key` looks like the key of the dummy log entry with which Carillon marks the snapshot files that it writes.
/// Slight damage is tolerated: the file has no checksums, and one wrong byte must not look as if Alertmanager had
/// removed the entry.
pub(super) fn resembles_marker(key: &LogKey) -> bool {
    is_marker(key) || (&*key.receiver, &*key.integration) == ("marker", "none")
}

/// Builds the marker: an expired log entry that says that Carillon wrote the snapshot files at `at`.
pub(super) fn record(at: Time) -> (LogKey, LogEntry) {
    let key = LogKey { group_key: GROUP_KEY.into(), receiver: "marker".into(), integration: "none".into(), index: 0 };
    (
        key,
        LogEntry::new(FIRST_IN_FILE, at, Time::UNIX_EPOCH + chrono::TimeDelta::days(1), (ReceiverData::new(), at), []),
    )
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Marker {
    /// When Carillon last wrote the snapshot file of silences. `None` if no such time is recorded.
    pub at: Option<Time>,
    /// Whether the snapshot file lacked Carillon's dummy entry (the marker) at startup, because another program has
    /// rewritten the file.
    is_missing: bool,
}

impl Nflog {
    /// Checks whether Alertmanager has rewritten the snapshot file of the notification log, and records the result in
    /// `is_missing`. Carillon puts a dummy entry into that file, and Alertmanager drops it. `bytes` is the file's
    /// content, and `file` holds the file's records that are not in the database.
    pub(super) fn look_for_marker(&self, bytes: &[u8], file: &Salvaged<(LogKey, Read)>) -> Result<(), LoadError> {
        let Some(marked_at) = self.marker.lock().at else { return Ok(()) };
        // A damaged file may have lost its marker, which says nothing about who wrote it.
        if !file.is_whole || file.records.iter().any(|(key, _)| resembles_marker(key)) {
            return Ok(());
        }

        let may_be_cut = bytes.is_empty() || !self.was_marker_first()?;
        let has_notified = file
            .records
            .iter()
            .any(|(_, read)| matches!(read, Read::Alertmanager(batch) if batch.timestamp > marked_at));
        if may_be_cut && !has_notified && !self.are_snapshots_new_files(marked_at) {
            tracing::warn!(
                component = "store",
                file = self.store.disk().path_of(SNAPSHOT),
                "a snapshot file is empty or lacks records, and nothing shows that Alertmanager wrote it; all stored alerts \
                 and silences are kept. If Alertmanager has run here, look for silences that it had ended"
            );
            return Ok(());
        }

        self.marker.lock().is_missing = true;
        Ok(())
    }

    fn was_marker_first(&self) -> Result<bool, LoadError> {
        let marker_key = wire::store_key(&record(Time::UNIX_EPOCH).0);
        let mut was_first = false;

        self.store.load_each(Table::Log, &mut |key, bytes| {
            if *key == *marker_key
                && let Ok(message) = MeshEntry::decode(bytes)
                && let Ok((_, Read::Ours(entry))) = wire::read(message)
            {
                was_first = entry.log_count == FIRST_IN_FILE;
            }
            Ok(())
        })?;
        Ok(was_first)
    }

    /// Whether the snapshot files of silences and of the log were both created after the last write to the database.
    /// That suggests that Alertmanager replaced them, since a file that is merely truncated keeps its creation time.
    /// Always `false` in a copied data directory, where all files are new.
    fn are_snapshots_new_files(&self, marked_at: Time) -> bool {
        let Some(store) = self.store.times_at_start() else { return false };

        let is_copy = store.created > marked_at;
        let is_new = |name: &str| self.store.disk().times(name).is_some_and(|file| file.created > store.changed);
        !is_copy && is_new(SNAPSHOT) && is_new("silences")
    }

    /// Records that Carillon wrote the snapshot file of silences at `at`. The log's next snapshot stores that time in a
    /// dummy entry, whose absence later reveals that Alertmanager has rewritten the files.
    pub fn mark_snapshots(&self, at: Time) {
        *self.marker.lock() = Marker { at: Some(at), is_missing: false };
    }

    /// If another program, such as Alertmanager, has replaced the snapshot files, returns when Carillon last wrote
    /// them. `None` otherwise.
    #[must_use]
    pub fn replaced_snapshots(&self) -> Option<Time> {
        let marker = *self.marker.lock();
        if marker.is_missing { marker.at } else { None }
    }

    /// Deletes the database's note of when Carillon last wrote the snapshot files. Call it after adopting the snapshot
    /// files of another program, so that the next start does not adopt them again.
    pub fn forget_marker(&self) {
        if let Some(at) = std::mem::take(&mut *self.marker.lock()).at {
            self.store.write_unwatched(Table::Log, vec![(wire::store_key(&record(at).0), Value::Deleted)]);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, path::Path, sync::Arc, time::Duration};

    use chrono::TimeDelta;

    use super::*;
    use crate::{
        base::{
            clock::Clock,
            storage::{
                DATABASE, Directory, Disk, JOURNAL, MemoryDisk, SmallFiles, Store, WriterMode, snapshot,
                testing::metrics,
            },
        },
        state::{
            nflog::{NflogConfig, NodeHash, change},
            outbox::Outbox,
        },
    };

    const MARKED_AT: Time = Time::from_timestamp_nanos(1_000_000_000_000);

    fn open(disk: impl Disk) -> Arc<Nflog> {
        let store = Store::on(Arc::new(disk), metrics(), WriterMode::Task).unwrap();
        let config = NflogConfig { retention: Duration::from_hours(120), node_hash: NodeHash(1) };
        Nflog::open(config, store, Outbox::none(), Clock::simulated(MARKED_AT), metrics()).unwrap()
    }

    fn entry(index: u32, at: Time) -> MeshEntry {
        let key = LogKey { group_key: "{}:{}".into(), receiver: "r".into(), integration: "webhook".into(), index };
        wire::message(&key, &LogEntry::new(1, at, at + TimeDelta::hours(1), (ReceiverData::new(), at), []))
    }

    fn file_of(records: &[MeshEntry]) -> Vec<u8> {
        records.iter().flat_map(MeshEntry::encode_length_delimited_to_vec).collect()
    }

    /// Returns a disk after a clean shutdown, and the records of its snapshot file.
    async fn stopped() -> (MemoryDisk, Vec<MeshEntry>) {
        let disk = MemoryDisk::new();
        disk.set_file(SNAPSHOT, file_of(&[entry(0, MARKED_AT), entry(1, MARKED_AT)]));

        let log = open(disk.clone());
        log.mark_snapshots(MARKED_AT);
        log.write_snapshot().unwrap();
        log.store.close().await.unwrap();

        let records = snapshot::decode(&disk.read(SNAPSHOT).unwrap().unwrap()).unwrap();
        (disk, records)
    }

    /// Like `stopped`, but with the marker as the last record, where release 0.4.0 writes it.
    async fn stopped_with_the_marker_last() -> (MemoryDisk, Vec<MeshEntry>) {
        let (disk, mut records) = stopped().await;
        let (key, mut marker) = record(MARKED_AT);
        marker.log_count = 1;

        let log = open(disk.clone());
        log.store.write_unwatched(Table::Log, vec![change(&key, &marker.clone().into())]);
        log.store.close().await.unwrap();

        records.remove(0);
        records.push(wire::message(&key, &marker));
        (disk, records)
    }

    fn is_followed(disk: &MemoryDisk, file: &[u8]) -> bool {
        let disk = disk.copy();
        disk.set_file(SNAPSHOT, file.to_vec());
        open(disk).replaced_snapshots().is_some()
    }

    #[tokio::test]
    async fn a_file_that_is_cut_anywhere_is_no_run_of_alertmanager() {
        for (disk, records) in [stopped().await, stopped_with_the_marker_last().await] {
            assert_eq!(records.len(), 3);
            let log = open(disk.clone());
            let stored = log.load_store().unwrap();
            let file = file_of(&records);

            for length in 0..=file.len() {
                disk.set_file(SNAPSHOT, file[..length].to_vec());
                log.load_snapshot(&stored).unwrap();
                assert_eq!(log.replaced_snapshots(), None, "cut at {length}");
            }
        }
    }

    #[tokio::test]
    async fn a_snapshot_that_lacks_only_the_marker_counts_as_a_run_of_alertmanager() {
        let (disk, records) = stopped().await;
        assert!(is_followed(&disk, &file_of(&records[1..])));
    }

    #[tokio::test]
    async fn where_the_marker_was_last_a_later_notification_shows_the_run() {
        let (disk, _) = stopped_with_the_marker_last().await;
        let notified = |minutes| file_of(&[entry(7, MARKED_AT + TimeDelta::minutes(minutes)).unmarked()]);

        assert!(is_followed(&disk, &notified(1)));
        assert!(!is_followed(&disk, &notified(-1)));
    }

    /// Sleeps until the file system's clock has advanced, which it does in steps of some milliseconds.
    fn let_time_pass() {
        std::thread::sleep(Duration::from_millis(30));
    }

    async fn is_followed_in(path: &Path) -> bool {
        let log = open(Directory::create(path).unwrap());
        log.store.close().await.unwrap();
        let_time_pass();
        log.replaced_snapshots().is_some()
    }

    #[tokio::test]
    async fn empty_files_are_followed_if_both_were_replaced_but_not_if_they_were_cut_or_copied() {
        let folder = tempfile::tempdir().unwrap();
        let directory = Directory::create(folder.path()).unwrap();
        let replace_by_empty = |name: &str| directory.replace(name, &mut |_| Ok(())).unwrap();

        let log = open(Directory::create(folder.path()).unwrap());
        replace_by_empty("silences");
        log.mark_snapshots(Clock::system().now());
        log.write_snapshot().unwrap();
        log.store.close().await.unwrap();
        let_time_pass();

        for name in [SNAPSHOT, "silences"] {
            fs::write(folder.path().join(name), []).unwrap();
        }
        assert!(!is_followed_in(folder.path()).await, "cut");

        let copy = tempfile::tempdir().unwrap();
        for name in [DATABASE, JOURNAL, SNAPSHOT, "silences"] {
            fs::copy(folder.path().join(name), copy.path().join(name)).unwrap();
            let_time_pass();
        }
        assert!(!is_followed_in(copy.path()).await, "copied");

        replace_by_empty(SNAPSHOT);
        assert!(!is_followed_in(folder.path()).await, "only one is replaced");

        replace_by_empty(SNAPSHOT);
        replace_by_empty("silences");
        let can_be_told = directory.times(SNAPSHOT).is_some();
        assert_eq!(is_followed_in(folder.path()).await, can_be_told);
    }
}
