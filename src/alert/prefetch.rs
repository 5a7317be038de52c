//! Going through many alerts. They lie in memory wherever there was room when they came, so a reader waits for
//! memory at nearly each. Memory answers many questions at once as fast as one: [`Lookahead`] lets a reader ask
//! for the next few together, [`prefetch`] and its like do it for alerts.

use std::{hint::black_box, iter::from_fn, vec::IntoIter};

use super::Entry;

/// So many at once: enough to hide the waiting, few enough to be near still when their turn comes.
pub const PREFETCH_BATCH: usize = 32;

/// The items of a list, each of which can be looked at a little before its turn.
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

    /// The next item. Every so often `look` is shown it and those that follow.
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

    /// All items, each shown to `look` before.
    pub fn prefetching(mut self, mut look: impl FnMut(&[T])) -> impl Iterator<Item = T> {
        from_fn(move || self.next(&mut look))
    }
}

/// Has the memory of these alerts fetched, without their texts.
pub fn prefetch<'a>(entries: impl Iterator<Item = &'a Entry>) {
    let touch = |entry: &Entry| entry.fingerprint.0 ^ u64::from(entry.alert.is_locked());
    black_box(entries.fold(0, |sum, entry| sum ^ touch(entry)));
}

/// Has the labels of these alerts fetched, which should be near themselves.
pub fn prefetch_labels<'a>(entries: impl Iterator<Item = &'a Entry>) {
    black_box(entries.fold(0, |sum, entry| sum ^ entry.labels.touch()));
}

/// Has the annotations of these alerts fetched, which should be near themselves.
pub fn prefetch_annotations<'a>(entries: impl Iterator<Item = &'a Entry>) {
    // Taking a lock waits for memory; reading behind many that are held does not. No holder is waited for.
    let held: Vec<_> = entries.filter_map(|entry| entry.alert.try_lock()).collect();
    black_box(held.iter().fold(0, |sum, alert| sum ^ alert.annotations.touch()));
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
