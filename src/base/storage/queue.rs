//! The bounded queue of changes that wait to be written, with at most one change per key. No I/O.
//!
//! Changes to silences and log entries are *urgent*. Changes to alerts are written *later*.

use std::collections::{BTreeMap, HashMap, hash_map::Entry};

use tokio::sync::oneshot;

use super::{
    Changes, Table, Value, WriteError,
    journal::{Journaled, Unwritten},
};
use crate::base::shrink::shrink;

/// The maximum size of the write queue in bytes, which is reached only while the disk fails. Further changes are
/// dropped, and their table is rewritten from memory when the disk works again.
const BYTES_MAX: usize = 64 << 20;
/// The estimated memory that a queued change takes in addition to its key and value.
const RECORD_OVERHEAD: usize = 96;
/// The maximum number of alerts in one transaction. This limits how long the write of a silence has to wait behind
/// alerts.
const LATER_BATCH_MAX: usize = 4_096;

pub(super) type Waiter = oneshot::Sender<Result<(), WriteError>>;

/// The changes of one transaction.
#[derive(Default)]
pub(super) struct Batch {
    /// The changed records, sorted by table and key.
    pub changes: Vec<(Table, Box<[u8]>, Value)>,
    /// The tables that have to be rewritten entirely from memory, for example because changes to them were dropped from
    /// a full queue.
    pub stale: Vec<Table>,
    pub waiters: Vec<Waiter>,
    /// The changes to silences and log entries that are not in the journal yet.
    pub unwritten: Unwritten,
    pub journaled: Journaled,
}

#[derive(Default)]
pub(super) struct Queue {
    urgent: HashMap<(Table, Box<[u8]>), Value>,
    /// The changes to alerts. They are sorted by key, so that a partial batch changes few pages of the database.
    later: BTreeMap<Box<[u8]>, Value>,
    bytes: usize,
    stale: Vec<Table>,
    waiters: Vec<Waiter>,
    /// The reply channels of the callers that wait until the whole queue is on disk, including the changes to alerts,
    /// which are normally delayed.
    flushers: Vec<Waiter>,
}

impl Queue {
    pub fn has_urgent(&self) -> bool {
        !self.urgent.is_empty() || !self.waiters.is_empty()
    }

    pub fn has_later(&self) -> bool {
        !self.later.is_empty() || !self.flushers.is_empty() || !self.stale.is_empty()
    }

    pub fn is_empty(&self) -> bool {
        !self.has_urgent() && !self.has_later()
    }

    pub fn len(&self) -> usize {
        self.urgent.len() + self.later.len()
    }

    /// Queues `changes`. A later change of a key replaces an earlier one. Returns the number of changes that were
    /// dropped because the queue is full, in which case `table` is marked to be rewritten from memory.
    pub fn put(&mut self, table: Table, changes: Changes) -> usize {
        let mut refused = 0;
        for (key, value) in changes {
            if self.bytes > BYTES_MAX {
                refused += 1;
                self.mark_stale(table);
            } else {
                self.insert(table, key, value);
            }
        }
        refused
    }

    fn insert(&mut self, table: Table, key: Box<[u8]>, value: Value) {
        self.bytes += size(&key, &value);
        let key_len = key.len();
        let old = if table == Table::Alerts {
            self.later.insert(key, value)
        } else {
            self.urgent.insert((table, key), value)
        };

        if let Some(old) = old {
            self.bytes = self.bytes.saturating_sub(key_len + value_size(&old) + RECORD_OVERHEAD);
        }
    }

    pub fn mark_stale(&mut self, table: Table) {
        if !self.stale.contains(&table) {
            self.stale.push(table);
        }
    }

    pub fn wait(&mut self, waiter: Waiter) {
        self.waiters.push(waiter);
    }

    pub fn wait_for_all(&mut self, waiter: Waiter) {
        self.flushers.push(waiter);
    }

    /// Takes the reply channels of all callers that wait for their writes, so that a failure can be reported to them.
    pub fn take_waiters(&mut self) -> Vec<Waiter> {
        let mut waiters = std::mem::take(&mut self.waiters);
        waiters.append(&mut self.flushers);
        waiters
    }

    /// Removes the changes for the next transaction from the queue. It always takes all silences and log entries. If
    /// `later` is true, it also takes alerts: at most [`LATER_BATCH_MAX`], or all if a caller waits for the whole
    /// queue.
    pub fn take(&mut self, later: bool) -> Batch {
        let mut batch = Batch { waiters: std::mem::take(&mut self.waiters), ..Batch::default() };
        batch.changes.extend(self.urgent.drain().map(|((table, key), value)| (table, key, value)));
        shrink!(self.urgent);
        if later {
            self.take_later(&mut batch);
        }

        let taken: usize = batch.changes.iter().map(|(_, key, value)| size(key, value)).sum();
        let all_taken = self.urgent.is_empty() && self.later.is_empty();
        self.bytes = if all_taken { 0 } else { self.bytes.saturating_sub(taken) };

        batch.changes.sort_unstable_by(|a, b| (a.0, &a.1).cmp(&(b.0, &b.1)));
        batch
    }

    fn take_later(&mut self, batch: &mut Batch) {
        batch.stale.append(&mut self.stale);

        let mut taken = std::mem::take(&mut self.later);
        if self.flushers.is_empty()
            && let Some(first_left) = taken.keys().nth(LATER_BATCH_MAX).cloned()
        {
            self.later = taken.split_off(&first_left);
        } else {
            batch.waiters.append(&mut self.flushers);
        }

        batch.changes.extend(taken.into_iter().map(|(key, value)| (Table::Alerts, key, value)));
    }

    /// Puts back a batch that could not be written. If a key has changed again meanwhile, the newer change is kept.
    pub fn put_back(&mut self, batch: Batch) {
        for table in batch.stale {
            self.mark_stale(table);
        }

        for (table, key, value) in batch.changes {
            let is_newer_queued = if table == Table::Alerts {
                self.later.contains_key(&key)
            } else {
                matches!(self.urgent.entry((table, key.clone())), Entry::Occupied(_))
            };
            if !is_newer_queued {
                self.insert(table, key, value);
            }
        }
    }
}

pub(super) fn value_size(value: &Value) -> usize {
    match value {
        Value::Bytes(bytes) => bytes.len(),
        Value::Record(_) | Value::Deleted => 0,
    }
}

pub(super) fn size(key: &[u8], value: &Value) -> usize {
    key.len() + value_size(value) + RECORD_OVERHEAD
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(n: u32) -> Box<[u8]> {
        Box::from(n.to_be_bytes())
    }

    fn bytes(text: &str) -> Value {
        Value::Bytes(text.as_bytes().into())
    }

    fn texts(batch: &Batch) -> Vec<(Table, u32, String)> {
        let text = |value: &Value| match value {
            Value::Bytes(bytes) => String::from_utf8_lossy(bytes).into_owned(),
            other => format!("{other:?}"),
        };
        batch.changes.iter().map(|(t, k, v)| (*t, u32::from_be_bytes(k[..].try_into().unwrap()), text(v))).collect()
    }

    #[test]
    fn the_last_change_of_a_key_is_the_one_that_is_written() {
        let mut queue = Queue::default();
        queue.put(Table::Log, vec![(key(2), bytes("a")), (key(1), bytes("b")), (key(2), Value::Deleted)]);
        let want = vec![(Table::Log, 1, "b".to_owned()), (Table::Log, 2, "deleted".to_owned())];
        assert_eq!(texts(&queue.take(false)), want);
        assert_eq!((queue.bytes, queue.is_empty()), (0, true));
    }

    #[test]
    fn alerts_are_taken_only_when_asked_for() {
        let mut queue = Queue::default();
        queue.put(Table::Alerts, vec![(key(1), bytes("a"))]);
        assert!(queue.take(false).changes.is_empty() && queue.has_later());
        assert_eq!(queue.take(true).changes.len(), 1);
    }

    #[test]
    fn many_alerts_are_taken_in_parts_unless_a_flush_is_waited_for() {
        let mut queue = Queue::default();
        queue.put(Table::Alerts, (0..10_000).map(|n| (key(n), bytes("a"))).collect());
        assert_eq!(queue.take(true).changes.len(), LATER_BATCH_MAX);

        queue.wait_for_all(oneshot::channel().0);
        assert_eq!(queue.take(true).changes.len(), 10_000 - LATER_BATCH_MAX);
        assert_eq!(queue.bytes, 0);
    }

    #[test]
    fn a_failed_batch_does_not_replace_newer_changes() {
        let mut queue = Queue::default();
        queue.put(Table::Log, vec![(key(1), bytes("old")), (key(2), bytes("old"))]);
        let failed = queue.take(true);
        queue.put(Table::Log, vec![(key(2), bytes("new"))]);
        queue.put_back(failed);

        let want = vec![(Table::Log, 1, "old".to_owned()), (Table::Log, 2, "new".to_owned())];
        assert_eq!(texts(&queue.take(true)), want);
        assert_eq!(queue.bytes, 0);
    }

    #[test]
    fn a_full_queue_drops_changes_and_has_the_table_rewritten() {
        let mut queue = Queue::default();
        let big = || Value::Bytes(vec![0; 40 << 20].into());
        assert_eq!(queue.put(Table::Log, vec![(key(1), big()), (key(2), big()), (key(3), big())]), 1);
        let batch = queue.take(true);
        assert_eq!((batch.changes.len(), batch.stale), (2, vec![Table::Log]));
    }
}
