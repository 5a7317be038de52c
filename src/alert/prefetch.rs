//! Prefetching for loops over many alerts. Alerts are scattered over the heap, so nearly each one is a cache miss.
//! Touching a batch first lets the CPU overlap these misses.
//!
//! With 100,000 alerts, it saves 73% of the CPU time of a filtered list, 47% of the whole list and 15% of a repeated
//! post (the loads `query` and `ingest-refresh` of tests/bench, median of seven pairs).

use std::{hint::black_box, iter::from_fn, vec::IntoIter};

use super::Entry;

/// The number of alerts that are prefetched together: enough to hide memory latency, and few enough to stay in the
/// cache.
pub const PREFETCH_BATCH: usize = 32;

/// Iterates over a list, and passes each batch of items to a prefetching callback before yielding them.
#[derive(Clone, Debug)]
pub struct Lookahead<T> {
    items: IntoIter<T>,
    shown: usize,
}

impl<T> Lookahead<T> {
    #[must_use]
    pub fn new(items: Vec<T>) -> Self {
        Lookahead { items: items.into_iter(), shown: 0 }
    }

    /// Returns the next item. At the start of a batch, it first calls `look` with the whole batch.
    pub fn next(&mut self, look: impl FnOnce(&[T])) -> Option<T> {
        if self.shown == 0 {
            let all = self.items.as_slice();
            let few = all.get(..PREFETCH_BATCH).unwrap_or(all);
            look(few);
            self.shown = few.len();
        }

        self.shown = self.shown.saturating_sub(1);
        self.items.next()
    }

    /// Returns an iterator over all items that calls `look` with each batch before yielding it.
    pub fn prefetching(mut self, mut look: impl FnMut(&[T])) -> impl Iterator<Item = T> {
        from_fn(move || self.next(&mut look))
    }
}

/// Loads the alerts' entries into the CPU cache, but not the labels and annotations that they point to.
pub fn prefetch<'a>(entries: impl Iterator<Item = &'a Entry>) {
    let touch = |entry: &Entry| entry.fingerprint.0 ^ u64::from(entry.alert.is_locked());
    black_box(entries.fold(0, |sum, entry| sum ^ touch(entry)));
}

/// Loads the alerts' label values into the CPU cache. Call [`prefetch`] first, because the entries have to be read to
/// find the labels.
pub fn prefetch_labels<'a>(entries: impl Iterator<Item = &'a Entry>) {
    black_box(entries.fold(0, |sum, entry| sum ^ entry.labels.touch()));
}

/// Loads the alerts' annotations into the CPU cache. Call [`prefetch`] first, because the entries have to be read to
/// find the annotations.
pub fn prefetch_annotations<'a>(entries: impl Iterator<Item = &'a Entry>) {
    // Locking is a memory barrier, so all locks are taken before the reads. Contended entries are skipped.
    let locked: Vec<_> = entries.filter_map(|entry| entry.alert.try_lock()).collect();
    black_box(locked.iter().fold(0, |sum, alert| sum ^ alert.annotations.touch()));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_items_come_in_order_and_each_was_shown_before() {
        for count in [0, 1, PREFETCH_BATCH, PREFETCH_BATCH + 1, 3 * PREFETCH_BATCH - 1] {
            let mut shown = Vec::new();
            let items: Vec<usize> = (0..count).collect();
            let ahead = Lookahead::new(items.clone()).prefetching(|few| shown.extend_from_slice(few));
            assert_eq!(ahead.collect::<Vec<_>>(), items);
            assert_eq!(shown, items);
        }
    }
}
