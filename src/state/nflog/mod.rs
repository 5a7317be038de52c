//! The notification log: what each receiver was notified of. Kept in memory, on disk and on every node.
//!
//! An entry belongs to one group and one integration, and has a *history* for each alert: its last "firing" and its
//! last "resolved" notification. An alert is *open* while the receiver may believe that it fires.
//!
//! `entry` and `history` define entries and their merge, `retention` and `past` which histories they drop, and `wire`
//! their protobuf form. `removal` drops whole entries. This file holds the entries, and passes each change to the disk
//! and the peers.

mod alertmanager;
mod clock_repair;
mod entry;
mod history;
mod key;
mod marker;
mod notified;
mod past;
mod removal;
mod retention;
mod wire;

use std::{collections::HashMap, io, sync::Arc, time::Duration};

use parking_lot::{Mutex, MutexGuard};
use prost::Message;
use wire::{MeshEntry, Read};
use xxhash_rust::xxh64::xxh64;

use super::outbox::{Kind, Outbox};
use crate::base::{
    clock::{Clock, Time},
    metrics::Metrics,
    storage::{
        Changes, DATABASE, Durable, OpenError, Record, Store, Table, Value,
        snapshot::{self, SnapshotError, Stored},
    },
};

pub use alertmanager::{LOWEST_FIRING_NUMBER, ListedBatch};
pub use entry::{Delivered, End, LogEntry};
pub use history::{Fired, History, LastStatus, LatestEnd, Resolved};
pub use key::{AlertHash, LogKey, NodeHash};
pub use past::PAST_KEPT;

pub use crate::integrations::{ReceiverData, ReceiverValue};

/// Decodes `record`, a notification log entry from a peer. Returns the entry's key, the time of its last notification,
/// and the hashes of its firing alerts. `None` if `record` is invalid.
#[must_use]
pub fn last_notification(record: &[u8]) -> Option<(LogKey, Time, Vec<u64>)> {
    let message = MeshEntry::decode(record).ok()?;
    let (key, read) = wire::read(message).ok()?;

    match read {
        Read::Alertmanager(batch) => Some((key, batch.timestamp, batch.firing)),
        Read::Ours(entry) => Some((key, entry.notified_at, entry.listed().0)),
    }
}

/// The name of the snapshot file, which Alertmanager reads and writes too.
const SNAPSHOT: &str = "nflog";

/// The maximum number of alerts in one record for peers. A larger entry is sent in several parts, each of at most 4
/// MiB.
const PART_ALERTS_MAX: usize = 20_000;
/// An entry with at most this many alerts is encoded when it is queued for the disk.
const ENCODED_AT_ONCE_MAX: usize = 32;
/// The fewest bytes that one alert takes in an encoded entry.
const ENCODED_HISTORY_BYTES_MIN: usize = 12;
/// The estimated number of bytes that an entry takes in memory, apart from its group key and its alerts.
const ENTRY_BYTES: usize = 600;
/// The estimated number of bytes that each alert of an entry takes in memory.
const HISTORY_BYTES: usize = 64;

/// What the notification log needs to know of its node: how long to keep entries, and the node's identity.
#[derive(Clone, Copy, Debug)]
pub struct NflogConfig {
    /// The longest time for which a log entry is kept after its last update (`--data.retention`). "Resolved"
    /// notifications are remembered for this long too.
    pub retention: Duration,
    /// The hash of this node's name, which is logged with each notification that it sends.
    pub node_hash: NodeHash,
}

/// Why the log cannot be loaded. Fatal, as in Alertmanager: starting empty would repeat every notification.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    #[error(transparent)]
    Store(#[from] OpenError),
    #[error("cannot read {path}: {source}")]
    Read { path: String, source: io::Error },
}

/// A summary of what all receivers have been told about one alert, computed from the whole notification log.
#[derive(Clone, Debug, Default)]
pub struct Logged {
    /// Whether at least one receiver may believe that the alert is firing, judging by the notifications that it was
    /// sent.
    pub is_open: bool,
    /// The newest "resolved" notification that was sent for the alert, or `None` if there is none. A "resolved" does
    /// not count if the same integration may have been sent "firing" afterwards.
    pub end: Option<Box<Resolved>>,
}

/// The notification log, which records what each integration was sent for each group. Only loading and maintenance
/// block on the disk.
pub struct Nflog {
    entries: Shards,
    marker: Mutex<marker::Marker>,
    evicted_until: Mutex<removal::EvictedUntil>,
    config: NflogConfig,
    store: Store,
    outbox: Outbox,
    clock: Clock,
    metrics: Arc<Metrics>,
}

impl Nflog {
    /// Loads the log from the database, and merges the snapshot file into it, because Alertmanager may have run since.
    ///
    /// # Errors
    /// The database or the snapshot file cannot be read.
    pub fn open(
        config: NflogConfig,
        store: Store,
        outbox: Outbox,
        clock: Clock,
        metrics: Arc<Metrics>,
    ) -> Result<Arc<Self>, LoadError> {
        let log = Arc::new(Nflog {
            entries: Shards::default(),
            marker: Mutex::default(),
            evicted_until: Mutex::default(),
            config,
            store,
            outbox,
            clock,
            metrics,
        });

        let stored = log.load_store()?;
        log.load_snapshot(&stored)?;

        let source = Arc::downgrade(&log);
        let all_changes = move || source.upgrade().map_or_else(Vec::new, |log| log.all_changes());
        log.store.set_source(Table::Log, Box::new(all_changes));
        Ok(log)
    }

    fn load_store(&self) -> Result<Stored, LoadError> {
        let mut names = SharedNames::default();
        let mut stored = Stored::default();

        self.store.load_each(Table::Log, &mut |_, bytes| {
            let message = MeshEntry::decode(bytes).map_err(|error| SnapshotError::Decode(error.to_string()));
            let report = |error: &SnapshotError| self.store.report_damage(DATABASE, format!("a log entry ({error})"));
            let Ok((key, read)) = message.and_then(wire::read).inspect_err(report) else { return Ok(()) };

            let entry = to_entry(read, None);
            if marker::is_marker(&key) {
                self.marker.lock().at = Some(entry.notified_at);
                return Ok(());
            }

            self.update_digest(&key, &entry);
            self.entries.lock_shard(&key).insert(names.share(key), Arc::new(entry));
            stored.add(bytes);
            Ok(())
        })?;

        Ok(stored)
    }

    fn load_snapshot(&self, stored: &Stored) -> Result<(), LoadError> {
        let path = self.store.disk().path_of(SNAPSHOT);
        let file = self.store.disk().read(SNAPSHOT);
        let Some(bytes) = file.map_err(|source| LoadError::Read { path, source })? else { return Ok(()) };

        let file = self.store.salvage(SNAPSHOT, &bytes, stored, wire::read);
        self.look_for_marker(&bytes, &file)?;

        let mut names = SharedNames::default();
        let mut changes = Vec::new();
        for (key, read) in file.records {
            if marker::resembles_marker(&key) {
                continue;
            }

            let mut entries = self.entries.lock_shard(&key);
            let before = entries.get(&key);
            let mut joined = to_entry(read, before.map(Arc::as_ref));
            if let Some(before) = before {
                joined.join(before);
                if joined == **before {
                    continue;
                }
            }

            let joined = Arc::new(joined);
            changes.push(change(&key, &joined));
            self.update_digest(&key, &joined);
            entries.insert(names.share(key), joined);
        }

        if !changes.is_empty() {
            self.store.write_unwatched(Table::Log, changes);
        }
        Ok(())
    }

    /// Updates the hash of `entry` in the digest, the summary that nodes compare to find differences. Call it while the
    /// entry's shard is locked, so that updates keep their order.
    fn update_digest(&self, key: &LogKey, entry: &LogEntry) {
        self.outbox.update_digest(Kind::Log, || (wire::store_key(key), entry.core_hash()), entry.compared_until());
    }

    /// Returns the entry of `key`. The metrics count that as a query, and a miss as a query error, as in Alertmanager.
    #[must_use]
    pub fn entry(&self, key: &LogKey) -> Option<Arc<LogEntry>> {
        let began = self.clock.monotonic();
        let found = self.peek(key);

        self.metrics.nflog_queries_total.inc();
        if found.is_none() {
            self.metrics.nflog_query_errors_total.inc();
        }
        self.metrics.nflog_query_duration_seconds.observe(self.clock.monotonic().duration_since(began).as_secs_f64());

        found
    }

    /// Like [`Nflog::entry`], but not counted in metrics.
    #[must_use]
    pub fn peek(&self, key: &LogKey) -> Option<Arc<LogEntry>> {
        let mut entries = self.entries.lock_shard(key);
        let entry = entries.get(key)?;
        let now = self.clock.now();
        if !entry.is_from_the_future(now) {
            return Some(Arc::clone(entry));
        }

        let entry = entry.dated_back(now);
        Some(self.put(&mut entries, key, entry).0)
    }

    /// Logs a delivered notification, and returns the new entry. The entry is visible at once, and is on disk when the
    /// returned future resolves.
    pub fn record(&self, key: &LogKey, delivered: &Delivered) -> (Arc<LogEntry>, Durable) {
        let mut entries = self.entries.lock_shard(key);
        let entry =
            LogEntry::after(entries.get(key).map(Arc::as_ref), delivered, self.config.node_hash, self.config.retention);
        self.put(&mut entries, key, entry)
    }

    /// Records in the log entry of `key` that the alerts in `ends` have ended, without logging a notification. Only
    /// alerts that were last notified as firing are recorded. If one of them fires again, that counts as a new firing.
    pub fn note_ends(&self, key: &LogKey, ends: &[End]) {
        let Some(entry) = self.peek(key) else { return };
        let notes: Vec<_> = ends.iter().filter_map(|end| entry.note_of(*end)).collect();
        if !notes.is_empty() {
            self.note(key, &notes);
        }
    }

    /// Keeps the entry of `key` for `--data.retention` from now on.
    pub fn renew(&self, key: &LogKey) {
        self.note(key, &[]);
    }

    fn note(&self, key: &LogKey, notes: &[(AlertHash, LatestEnd)]) {
        let mut entries = self.entries.lock_shard(key);
        let before = entries.get(key).map(Arc::as_ref);
        let entry = LogEntry::noted(before, notes, self.clock.now(), self.config.retention);

        if before != Some(&entry) {
            drop(self.put(&mut entries, key, entry));
        }
    }

    /// Keeps the log entry of `key` small by dropping what it records about alerts that have left the group. Only the
    /// most recent of those alerts are kept. `is_member` says whether an alert is still in the group. Returns the
    /// entry, or `None` if there is none.
    ///
    /// This is not replicated, since every node does it for itself. It reaches the disk with the entry's next change.
    pub fn forget_past(&self, key: &LogKey, now: Time, is_member: impl Fn(AlertHash) -> bool) -> Option<Arc<LogEntry>> {
        let mut entries = self.entries.lock_shard(key);
        let entry = entries.get_mut(key)?;
        if let Some(smaller) = entry.without_past(now, is_member) {
            self.update_digest(key, &smaller);
            *entry = Arc::new(smaller);
        }
        Some(Arc::clone(entry))
    }

    /// Stores a changed entry, and queues it for disk and peers.
    fn put(&self, entries: &mut Shard, key: &LogKey, entry: LogEntry) -> (Arc<LogEntry>, Durable) {
        let entry = Arc::new(entry);
        let (store_key, value) = change(key, &entry);

        if !Nflog::is_one_record(&entry) {
            for (number, part) in entry.parts(PART_ALERTS_MAX).enumerate() {
                let name = [&store_key, &number.to_be_bytes()[..]].concat();
                self.outbox.push(Kind::Log, &name, || Nflog::encode(key, &part));
            }
        } else if let Value::Bytes(bytes) = &value {
            self.outbox.push(Kind::Log, &store_key, || bytes.to_vec());
        } else {
            self.outbox.push(Kind::Log, &store_key, || Nflog::encode(key, &entry));
        }

        self.update_digest(key, &entry);
        entries.insert(key.clone(), Arc::clone(&entry));
        // Queued under the lock, so that the disk sees changes in the order in which memory did.
        let durable = self.store.write(Table::Log, vec![(store_key, value)]);
        (entry, durable)
    }

    /// Merges a peer's encoded entry. Returns its key, or `None` if nothing changed.
    ///
    /// # Errors
    /// `bytes` is not a valid log entry.
    pub fn merge(&self, bytes: &[u8]) -> Result<Option<LogKey>, SnapshotError> {
        let message = MeshEntry::decode(bytes).map_err(|error| SnapshotError::Decode(error.to_string()))?;
        let (key, read) = wire::read(message)?;

        let mut entries = self.entries.lock_shard(&key);
        let before = entries.get(&key);
        // Unlike its snapshot file, a running Alertmanager's entry is taken to say only what it lists. An Alertmanager
        // that has just started notifies before it has all alerts of a group, and its "firing" may be stale rather than
        // a new firing.
        let mut joined = to_entry(read, None);

        // Peers drop old histories at other times, and must not bring back those that this node has dropped.
        let now = self.clock.now();
        joined.drop_old_from_peer(now, self.config.retention, before.map(Arc::as_ref));

        // An entry from a clock that is far ahead would win over all later notifications. Ignoring it causes a
        // duplicate at worst.
        if joined.is_from_the_future(now) {
            return Ok(None);
        }
        let was_evicted = || self.evicted_until.lock().covers(&joined);
        if before.is_none() && (joined.expires_at <= now || was_evicted()) {
            return Ok(None);
        }

        if let Some(before) = before {
            let theirs = joined.clone();
            joined.join(before);
            joined.drop_surplus_from_peer(before, &theirs, now);
            if joined == **before {
                return Ok(None);
            }
        }

        let joined = Arc::new(joined);
        let stored = change(&key, &joined);
        self.metrics.nflog_gossip_messages_propagated_total.inc();
        self.update_digest(&key, &joined);
        entries.insert(key.clone(), joined);
        self.store.write_unwatched(Table::Log, vec![stored]);

        Ok(Some(key))
    }

    /// Encodes `entry` as one record for the peers.
    #[must_use]
    pub fn encode(key: &LogKey, entry: &LogEntry) -> Vec<u8> {
        wire::message(key, entry).encode_to_vec()
    }

    /// Whether `entry` is small enough to be sent to peers as one record.
    #[must_use]
    pub fn is_one_record(entry: &LogEntry) -> bool {
        entry.histories().len() <= PART_ALERTS_MAX
    }

    /// Encodes `entry` for the peers: as one record, or as several if it has too many alerts.
    #[must_use]
    pub fn encode_in_parts(key: &LogKey, entry: &LogEntry) -> Vec<Vec<u8>> {
        if Nflog::is_one_record(entry) {
            return vec![Nflog::encode(key, entry)];
        }
        entry.parts(PART_ALERTS_MAX).map(|part| Nflog::encode(key, &part)).collect()
    }

    /// Shrinks the encoded log entry `record` by dropping the histories of alerts that were notified as resolved long
    /// before the entry's last notification. The fields that Alertmanager reads stay complete. `None` if there is
    /// nothing to drop, or if `record` is invalid.
    #[must_use]
    pub fn without_old_resolutions(record: &[u8]) -> Option<Vec<u8>> {
        Some(MeshEntry::decode(record).ok()?.without_old_resolutions()?.encode_to_vec())
    }

    /// Returns the bytes that identify the entry of `key` in replication.
    #[must_use]
    pub fn record_key(key: &LogKey) -> Box<[u8]> {
        wire::store_key(key)
    }

    /// Returns the entries that are replicated to peers, which are those that have not expired.
    #[must_use]
    pub fn shared(&self, now: Time) -> Vec<(LogKey, Arc<LogEntry>)> {
        let mut entries = self.all();
        entries.retain(|(_, entry)| entry.expires_at > now);
        entries
    }

    /// Returns the hash by which two nodes decide, in a full state exchange, whether their copies of `entry` differ.
    /// Old alert histories that a peer would discard are left out of it.
    #[must_use]
    pub fn exchange_hash(&self, entry: &LogEntry, now: Time) -> u64 {
        entry.exchange_hash(now, self.config.retention)
    }

    /// Every entry, in no particular order.
    #[must_use]
    pub fn all(&self) -> Vec<(LogKey, Arc<LogEntry>)> {
        let cloned = |(key, entry): (&LogKey, &Arc<LogEntry>)| (key.clone(), Arc::clone(entry));
        self.entries.parts().flat_map(|part| part.iter().map(cloned).collect::<Vec<_>>()).collect()
    }

    /// Number of entries.
    #[must_use]
    pub fn len(&self) -> usize {
        self.entries.parts().map(|part| part.len()).sum()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Summarises the whole log for each alert: whether some receiver may believe that the alert fires, and the alert's
    /// newest "resolved" notification.
    #[must_use]
    pub fn by_alert(&self) -> HashMap<AlertHash, Logged> {
        let mut alerts: HashMap<AlertHash, Logged> = HashMap::new();
        for (_, entry) in self.all() {
            for (hash, history) in entry.histories() {
                let logged = alerts.entry(hash).or_default();
                match history.last_status() {
                    LastStatus::Fired(_) | LastStatus::Unsure => logged.is_open = true,
                    LastStatus::Resolved(end) => {
                        let is_older = |other: &Resolved| {
                            (other.firing_number, other.answered_at) < (end.firing_number, end.answered_at)
                        };
                        if logged.end.as_deref().is_none_or(is_older) {
                            logged.end = Some(Box::new(*end));
                        }
                    }
                    LastStatus::None => {}
                }
            }
        }

        alerts
    }

    /// Returns the estimated number of bytes that the entries take in memory.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.entries.parts().map(|part| part.iter().map(|(key, entry)| bytes_of(key, entry)).sum::<usize>()).sum()
    }

    /// Removes expired entries and writes the snapshot file. Blocks on the disk. `alive` says whether an alert is still
    /// in the alert store.
    ///
    /// # Errors
    /// The snapshot file cannot be written. The old file then stays.
    pub fn maintain(&self, now: Time, alive: &dyn Fn(AlertHash) -> bool) -> io::Result<()> {
        self.metrics.nflog_maintenance_total.inc();

        let began = self.clock.monotonic();
        self.collect_garbage(now, alive);
        self.metrics.nflog_gc_duration_seconds.observe(self.clock.monotonic().duration_since(began));

        let written = self.write_snapshot();
        if written.is_err() {
            self.metrics.nflog_maintenance_errors_total.inc();
        }
        written
    }

    fn write_snapshot(&self) -> io::Result<()> {
        let began = self.clock.monotonic();
        let mut entries = self.all();
        let marker = self.marker.lock().at.map(marker::record);
        if let Some((key, entry)) = marker.clone() {
            // The marker goes first, so that a file that is truncated between two records still has it.
            entries.insert(0, (key, Arc::new(entry)));
        }

        let mut buffer = Vec::new();
        let size = self.store.disk().replace(SNAPSHOT, &mut |out| {
            for (key, entry) in &entries {
                snapshot::encode(&wire::message(key, entry).fitting_snapshot(), &mut buffer, out)?;
            }
            Ok(())
        })?;

        if let Some((key, entry)) = marker {
            self.store.write_unwatched(Table::Log, vec![change(&key, &Arc::new(entry))]);
        }

        self.metrics.nflog_snapshot_size_bytes.set(i64::try_from(size).unwrap_or(i64::MAX));
        self.metrics.nflog_snapshot_duration_seconds.observe(self.clock.monotonic().duration_since(began));
        Ok(())
    }

    fn all_changes(&self) -> Changes {
        self.all().iter().map(|(key, entry)| change(key, entry)).collect()
    }
}

/// The in-memory map of all notification log entries. It is split into separately locked shards, because thousands of
/// groups may be notified at once.
#[derive(Default)]
struct Shards([Mutex<Shard>; 32]);

type Shard = HashMap<LogKey, Arc<LogEntry>>;

impl Shards {
    /// Locks the shard that holds `key`.
    fn lock_shard(&self, key: &LogKey) -> MutexGuard<'_, Shard> {
        let index = xxh64(key.group_key.as_bytes(), 0) as usize % self.0.len();
        Self::lock(&self.0[index])
    }

    /// Locks each shard in turn.
    fn parts(&self) -> impl Iterator<Item = MutexGuard<'_, Shard>> {
        self.0.iter().map(Self::lock)
    }

    /// Moves the entry of `key` to fresh allocations. The few entries that survive an alert storm are scattered over
    /// the heap, and each keeps a page from being freed.
    fn reallocate(&self, key: &LogKey, names: &mut SharedNames) {
        let mut entries = self.lock_shard(key);
        if let Some(entry) = entries.remove(key) {
            let key = names.share(LogKey { group_key: Arc::from(&*key.group_key), ..key.clone() });
            entries.insert(key, Arc::new(entry.unshared()));
        }
    }

    /// Frees the unused capacity that an alert storm has left in the shards.
    fn shrink(&self) {
        for mut part in self.parts().filter(|part| part.capacity() > 4 * part.len().max(16)) {
            part.shrink_to_fit();
        }
    }

    fn lock(part: &Mutex<Shard>) -> MutexGuard<'_, Shard> {
        part.lock()
    }
}

fn bytes_of(key: &LogKey, entry: &LogEntry) -> usize {
    ENTRY_BYTES + key.group_key.len() + entry.histories().len() * HISTORY_BYTES
}

fn to_entry(read: Read, before: Option<&LogEntry>) -> LogEntry {
    match read {
        Read::Ours(entry) => entry,
        Read::Alertmanager(batch) => LogEntry::from_alertmanager(&batch, before),
    }
}

/// Returns the write that stores `entry`. A large entry is encoded only when it is written. Its encoding is several
/// times its size in memory, and an alert storm can queue one for each group and integration faster than a disk writes.
fn change(key: &LogKey, entry: &Arc<LogEntry>) -> (Box<[u8]>, Value) {
    let value = if entry.histories().len() <= ENCODED_AT_ONCE_MAX {
        Value::Bytes(Nflog::encode(key, entry).into())
    } else {
        Value::Record(Arc::new(Unencoded { key: key.clone(), entry: Arc::clone(entry) }))
    };
    (wire::store_key(key), value)
}

/// A log entry in the store's queue, which shares its memory with the log.
struct Unencoded {
    key: LogKey,
    entry: Arc<LogEntry>,
}

impl Record for Unencoded {
    fn encode(&self, out: &mut Vec<u8>) {
        // A `Vec` always has room.
        let _ = wire::message(&self.key, &self.entry).encode(out);
    }

    fn bytes_min(&self) -> usize {
        self.entry.histories().len() * ENCODED_HISTORY_BYTES_MIN
    }
}

/// Interns the names of receivers and integrations, which repeat in thousands of log keys.
#[derive(Default)]
struct SharedNames(HashMap<Arc<str>, Arc<str>>);

impl SharedNames {
    fn share(&mut self, key: LogKey) -> LogKey {
        LogKey { receiver: self.one(key.receiver), integration: self.one(key.integration), ..key }
    }

    fn one(&mut self, name: Arc<str>) -> Arc<str> {
        Arc::clone(self.0.entry(Arc::clone(&name)).or_insert(name))
    }
}

#[cfg(test)]
mod tests;
