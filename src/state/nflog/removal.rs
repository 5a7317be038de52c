//! Removes entries from the log: those that have expired, and the oldest when memory is short. Also bounds what all
//! entries together remember of alerts that are gone.

use std::{cmp::Reverse, collections::HashSet, sync::Arc};

use super::{AlertHash, History, LogEntry, LogKey, Nflog, SharedNames, bytes_of, change, past, wire};
use crate::{
    base::{
        clock::Time,
        storage::{Table, Value},
    },
    state::outbox::Kind,
};

/// The bytes that the history of an ended alert takes, with its allocation and its place in the entry. Unlike firing
/// alerts, those that end at different times share no history.
pub(super) const PAST_BYTES: usize = size_of::<History>() + 40;

/// Cut-off times that keep peers from sending back the log entries that this node evicted for lack of memory. An entry
/// is refused if its last notification is no newer than the cut-off. Entries with and without firing alerts have
/// separate cut-offs, so that evicting resolved entries does not shut out an old firing one.
#[derive(Debug, Default)]
pub(super) struct EvictedUntil {
    closed: Option<Time>,
    open: Option<Time>,
}

impl EvictedUntil {
    pub fn covers(&self, entry: &LogEntry) -> bool {
        let until = if has_open_firing(entry) { self.open } else { self.closed };
        until.is_some_and(|until| entry.last_noted() <= until)
    }

    fn add(&mut self, entry: &LogEntry) {
        let until = if has_open_firing(entry) { &mut self.open } else { &mut self.closed };
        *until = (*until).max(Some(entry.last_noted()));
    }
}

fn has_open_firing(entry: &LogEntry) -> bool {
    entry.histories().any(|(_, history)| history.open_firing().is_some())
}

impl Nflog {
    /// Evicts log entries whose alerts are all gone, until such entries take at most `bytes_max`. `alive` says whether
    /// an alert is still in the alert store. Entries that list no alert as firing are evicted first, and older ones
    /// before newer.
    pub fn evict(&self, bytes_max: usize, alive: &dyn Fn(AlertHash) -> bool) {
        let mut past = self.all();
        past.retain(|(_, entry)| !entry.histories().any(|(alert, _)| alive(alert)));
        past.sort_by_cached_key(|(key, entry)| (Reverse((has_open_firing(entry), entry.last_noted())), key.clone()));

        let mut bytes = 0;
        let mut fitting = 0;
        for (key, entry) in &past {
            bytes += bytes_of(key, entry);
            if bytes > bytes_max {
                break;
            }
            fitting += 1;
        }

        let dropped = past.split_off(fitting);
        let leaves_holes = dropped.len() > past.len() / 8;
        for (key, entry) in dropped {
            if self.replace(&key, &entry, None) {
                self.evicted_until.lock().add(&entry);
                self.metrics.limit_reached_total.with_label_values(&["nflog"]).inc();
            }
        }

        if leaves_holes {
            let mut names = SharedNames::default();
            for (key, _) in &past {
                self.entries.reallocate(key, &mut names);
            }
        }
        self.entries.shrink();
    }

    /// Keeps the histories of alerts that are gone within `bytes_max`. The limit of each entry does not suffice if the
    /// alerts of many groups come and go. `stored` returns the alerts of the alert store, and is seldom called.
    pub fn limit_past(&self, bytes_max: usize, stored: impl FnOnce() -> HashSet<AlertHash>) {
        let total_max = bytes_max / PAST_BYTES;
        let outside_core =
            |entry: &Arc<LogEntry>| entry.histories().filter(|(_, history)| !entry.is_core(history)).count();
        if self.entries.parts().map(|part| part.values().map(outside_core).sum::<usize>()).sum::<usize>() <= total_max {
            return;
        }

        let stored = stored();
        let entries = self.all();
        let gone: Vec<_> =
            entries.iter().map(|(_, entry)| entry.gone_alerts(&|alert| stored.contains(&alert))).collect();
        let counts: Vec<usize> = gone.iter().map(Vec::len).collect();
        if counts.iter().sum::<usize>() <= total_max {
            return;
        }

        // Half of the room is freed, so that the entries are not written again at each call.
        let kept = past::kept_of_each(&counts, total_max / 2);
        for ((key, entry), gone) in entries.into_iter().zip(gone).filter(|(_, gone)| gone.len() > kept) {
            if self.replace(&key, &entry, Some(entry.without(&gone.into_iter().skip(kept).collect()))) {
                self.metrics.limit_reached_total.with_label_values(&["nflog"]).inc();
            }
        }
    }

    /// Removes expired log entries that still list firing alerts but no longer belong to a group, for example because
    /// their route was removed. The callback `unused` is given candidate keys, and returns those without a group.
    pub fn remove_unused(&self, now: Time, unused: impl FnOnce(HashSet<LogKey>) -> HashSet<LogKey>) {
        let mut expired = self.all();
        expired.retain(|(_, entry)| entry.expires_at <= now && entry.is_open());
        if expired.is_empty() {
            return;
        }

        let unused = unused(expired.iter().map(|(key, _)| key.clone()).collect());
        for (key, entry) in expired.iter().filter(|(key, _)| unused.contains(key)) {
            self.replace(key, entry, None);
        }
    }

    pub(super) fn collect_garbage(&self, now: Time, alive: &dyn Fn(AlertHash) -> bool) {
        for (key, before) in self.all() {
            let after = before.kept(now, self.config.retention, alive);
            if after.as_ref() != Some(&*before) {
                self.replace(&key, &before, after);
            }
        }

        self.entries.shrink();
    }

    /// Replaces the log entry `before` with `after`, or removes it if `after` is `None`. Memory, the disk and the
    /// hashes compared with peers are all updated. Does nothing and returns `false` if the stored entry is no longer
    /// `before`.
    fn replace(&self, key: &LogKey, before: &Arc<LogEntry>, after: Option<LogEntry>) -> bool {
        let mut entries = self.entries.lock_shard(key);
        if !entries.get(key).is_some_and(|current| Arc::ptr_eq(current, before)) {
            return false;
        }

        let stored = if let Some(after) = after {
            let after = Arc::new(after);
            let stored = change(key, &after);
            self.update_digest(key, &after);
            entries.insert(key.clone(), after);
            stored
        } else {
            let name = wire::store_key(key);
            self.outbox.remove_from_digest(Kind::Log, &name);
            entries.remove(key);
            (name, Value::Deleted)
        };

        // Queued under the lock, so that a later notification is written later.
        self.store.write_unwatched(Table::Log, vec![stored]);
        true
    }
}
