//! Digests for anti-entropy. Records are assigned to buckets by the hash of their key, and a bucket holds the sum of
//! its records' hashes. Only records in buckets that differ are sent.
//!
//! Adjacent buckets can be added up, so digests of different sizes are comparable.

use std::{
    cmp::Reverse,
    collections::{BinaryHeap, HashMap},
};

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh64::xxh64;

use crate::base::shrink::shrink;

const BUCKETS_MAX: usize = 4096;
/// How many outdated entries the queue of times for rehashing records may hold before it is rebuilt. This is in
/// addition to one entry per record.
const STALE_RECHECKS_MAX: usize = 1024;

/// A compact summary of all records of one kind. By comparing their digests, two nodes find the records that differ.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Digest {
    count: u64,
    /// For each bucket, the sum of the hashes of the records whose keys fall into it. The number of buckets is a power
    /// of two, or zero.
    sums: Vec<u64>,
}

/// How much of each record a digest covers. Only digests of the same scope are comparable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// The digest leaves out data that each node garbage-collects on its own schedule, so it is equal on all nodes once
    /// they are in sync. It is cheap to compute, and serves the periodic comparisons of state.
    Core,
    /// The digest covers the data that a peer would store, and not discard, on receiving it. It serves full state
    /// exchanges, and computing it may take a pass over all records.
    Kept,
}

/// The short form of a digest, which nodes send periodically to check that their states match: the number of records
/// and the sum of all their hashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Root {
    count: u64,
    sum: u64,
}

impl Digest {
    /// Computes the digest of `records`, given as pairs of key and encoded record.
    pub fn of<'a>(records: impl IntoIterator<Item = (&'a [u8], &'a [u8])>) -> Self {
        Self::of_hashes(records.into_iter().map(|(key, record)| (Self::hash(key), Self::hash(record))))
    }

    /// Computes the digest of `records`, given as pairs of key hash and record hash. The hashes must come from
    /// [`Digest::hash`] or an equally good function.
    pub fn of_hashes(records: impl IntoIterator<Item = (u64, u64)>) -> Self {
        let records: Vec<_> = records.into_iter().collect();
        let mut sums = vec![0u64; buckets_for(records.len())];
        for (key, record) in &records {
            let at = bucket(*key, sums.len());
            if let Some(sum) = sums.get_mut(at) {
                *sum = sum.wrapping_add(item(*key, *record));
            }
        }

        Digest { count: records.len() as u64, sums }
    }

    #[must_use]
    pub fn hash(bytes: &[u8]) -> u64 {
        xxh64(bytes, 0)
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Returns a single hash of all records in the digest.
    #[must_use]
    pub fn number(&self) -> u64 {
        let Root { count, sum } = self.root();
        item(count, sum)
    }

    /// Compares this digest with a peer's digest `theirs`. Returns a function that takes the hash of a record's key,
    /// and says whether that record may differ and so must be sent to the peer.
    pub fn differs_from(&self, theirs: &Digest) -> impl Fn(u64) -> bool + use<> {
        let buckets = self.sums.len().min(theirs.sums.len());
        let own = fold(&self.sums, buckets);
        let theirs = fold(&theirs.sums, buckets);

        let differs: Vec<bool> = own.iter().zip(&theirs).map(|(a, b)| a != b).collect();
        move |key| differs.get(bucket(key, differs.len())).copied().unwrap_or(true)
    }

    pub(super) fn root(&self) -> Root {
        Root { count: self.count, sum: self.sums.iter().fold(0, |all, sum| all.wrapping_add(*sum)) }
    }

    /// Whether the digest has a valid number of hash buckets. A digest from a peer must pass this check before it is
    /// used.
    pub(super) fn is_valid(&self) -> bool {
        self.sums.is_empty() || (self.sums.len().is_power_of_two() && self.sums.len() <= BUCKETS_MAX)
    }
}

/// A digest that is updated incrementally, record by record. A record's hash may change through time alone, for example
/// when it expires, so each record can have a time at which it must be rechecked.
#[derive(Debug, Default)]
pub struct Tally {
    /// For each bucket, the sum of the hashes of the records whose keys fall into it. It is empty until the first
    /// record is added.
    sums: Vec<u64>,
    counted: usize,
    items: HashMap<u64, Item>,
    rechecks: BinaryHeap<Reverse<(i64, u64)>>,
}

#[derive(Clone, Copy, Debug)]
struct Item {
    /// The hash of the record's content, or `None` if the record currently does not count towards the digest.
    record: Option<u64>,
    recheck_at: i64,
}

impl Tally {
    /// Sets the content hash `record` of the record whose key hashes to `key`. With `None`, the record is remembered
    /// but does not count towards the digest. `recheck_at` is when the hash must be computed again, in milliseconds on
    /// the clock that is passed to [`Tally::take_due`].
    pub fn put(&mut self, key: u64, record: Option<u64>, recheck_at: i64) {
        let before = self.items.insert(key, Item { record, recheck_at });
        self.count(key, before.and_then(|item| item.record), record);

        let has_new_time = before.is_none_or(|item| item.recheck_at != recheck_at);
        if has_new_time && recheck_at != i64::MAX {
            self.rechecks.push(Reverse((recheck_at, key)));
            self.sweep();
        }
    }

    pub fn remove(&mut self, key: u64) {
        if let Some(item) = self.items.remove(&key) {
            self.count(key, item.record, None);
            shrink!(self.items);
            self.sweep();
        }
    }

    /// Returns the keys of the records whose hash must be computed again by `now`, for example because they have
    /// expired. Each key is returned once, and the caller must update or remove it.
    pub fn take_due(&mut self, now: i64) -> Vec<u64> {
        let mut due = Vec::new();
        while let Some(Reverse((at, key))) = self.rechecks.peek().copied()
            && at <= now
        {
            self.rechecks.pop();
            if let Some(item) = self.items.get_mut(&key).filter(|item| item.recheck_at == at) {
                item.recheck_at = i64::MAX;
                due.push(key);
            }
        }

        shrink!(self.rechecks);
        due
    }

    /// Returns the current digest. Keys that were put without a record hash are left out.
    #[must_use]
    pub fn digest(&self) -> Digest {
        Digest { count: self.counted as u64, sums: fold(&self.sums, buckets_for(self.counted)) }
    }

    /// Returns the keys of the records that are in the digest.
    pub fn keys(&self) -> impl Iterator<Item = u64> {
        self.items.iter().filter(|(_, item)| item.record.is_some()).map(|(key, _)| *key)
    }

    /// Returns the number of tracked keys, including those that are left out of the digest.
    #[must_use]
    pub fn len(&self) -> usize {
        self.items.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.items.is_empty()
    }

    fn count(&mut self, key: u64, before: Option<u64>, after: Option<u64>) {
        if self.sums.is_empty() {
            self.sums = vec![0; BUCKETS_MAX];
        }

        let Some(sum) = self.sums.get_mut(bucket(key, BUCKETS_MAX)) else { return };
        if let Some(record) = before {
            *sum = sum.wrapping_sub(item(key, record));
            self.counted -= 1;
        }
        if let Some(record) = after {
            *sum = sum.wrapping_add(item(key, record));
            self.counted += 1;
        }
    }

    /// Removes the outdated entries from `rechecks`, the queue that says when each record's hash must be computed
    /// again. An entry is outdated if its record was removed or got a new time. Does nothing while there are few of
    /// them.
    fn sweep(&mut self) {
        if self.rechecks.len() > 2 * self.items.len() + STALE_RECHECKS_MAX {
            let timed = self.items.iter().filter(|(_, item)| item.recheck_at != i64::MAX);
            self.rechecks = timed.map(|(key, item)| Reverse((item.recheck_at, *key))).collect();
        }
    }
}

/// Returns the number of buckets for a digest of `records` records. With about four records per bucket, one differing
/// record causes few others to be sent with it.
fn buckets_for(records: usize) -> usize {
    if records == 0 { 0 } else { (records / 4).next_power_of_two().clamp(16, BUCKETS_MAX) }
}

fn item(key: u64, record: u64) -> u64 {
    let mut both = [0u8; 16];
    both[..8].copy_from_slice(&key.to_le_bytes());
    both[8..].copy_from_slice(&record.to_le_bytes());
    xxh64(&both, 1)
}

/// Returns the index of the bucket for `key`. It uses the top bits of the hash, so that adjacent buckets can be added
/// up into a smaller digest.
#[allow(clippy::cast_possible_truncation, reason = "shifted down to fewer bits than the number of buckets has")]
fn bucket(key: u64, buckets: usize) -> usize {
    match buckets.checked_ilog2() {
        None | Some(0) => 0,
        // Keys may be weak hashes; mixing costs little.
        Some(bits) => (key.wrapping_mul(0x9E37_79B9_7F4A_7C15) >> (64 - bits)) as usize,
    }
}

fn fold(sums: &[u64], buckets: usize) -> Vec<u64> {
    if buckets == 0 {
        return Vec::new();
    }
    let width = (sums.len() / buckets).max(1);
    sums.chunks(width).map(|chunk| chunk.iter().fold(0u64, |all, sum| all.wrapping_add(*sum))).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Generates updates as (key, record hash, recheck time). A record hash of 0 removes the key.
    fn changes() -> impl Strategy<Value = Vec<(u64, u64, i64)>> {
        prop::collection::vec((0u64..40, 0u64..4, 0i64..9), 0..300)
    }

    proptest! {
        #[test]
        fn an_incrementally_updated_digest_equals_one_computed_from_scratch(changes in changes()) {
            let mut tally = Tally::default();
            let mut truth = HashMap::new();
            for (key, record, recheck_at) in changes {
                if record == 0 {
                    tally.remove(key);
                    truth.remove(&key);
                } else {
                    tally.put(key, (record > 1).then_some(record), recheck_at);
                    truth.insert(key, (record, recheck_at));
                }
            }

            let counted = || truth.iter().filter(|(_, (record, _))| *record > 1).map(|(key, (record, _))| (*key, *record));
            prop_assert_eq!(tally.digest(), Digest::of_hashes(counted()));

            let mut due = tally.take_due(4);
            due.sort_unstable();
            let mut expected: Vec<u64> = truth.iter().filter(|(_, (_, at))| *at <= 4).map(|(key, _)| *key).collect();
            expected.sort_unstable();
            prop_assert_eq!(due, expected);
            prop_assert!(tally.take_due(4).is_empty());
        }
    }

    #[test]
    fn a_record_that_changes_for_ever_takes_no_more_memory() {
        let mut tally = Tally::default();
        for moment in 0..100_000 {
            tally.put(7, Some(moment), i64::try_from(moment).unwrap());
        }

        assert!(tally.rechecks.len() <= STALE_RECHECKS_MAX + 2);
        assert_eq!(tally.take_due(i64::MAX - 1), [7]);
    }

    fn digest(range: std::ops::Range<u64>, changed: Option<u64>) -> Digest {
        Digest::of_hashes(range.map(|key| (key, if changed == Some(key) { 1 } else { key })))
    }

    #[test]
    fn equal_states_have_equal_roots_and_nothing_to_send() {
        let a = digest(0..1000, None);
        let b = digest(0..1000, None);
        assert_eq!(a.root(), b.root());
        assert!(!(0..1000).any(a.differs_from(&b)));
    }

    #[test]
    fn a_changed_record_is_sent_with_few_others() {
        let a = digest(0..10_000, Some(77));
        let b = digest(0..10_000, None);
        let differs = a.differs_from(&b);
        assert!(differs(77) && (0..10_000).filter(|key| differs(*key)).count() < 100);
    }

    #[test]
    fn digests_of_different_sizes_are_folded() {
        let few = digest(0..100, None);
        let many = digest(0..10_000, None);
        let lacks = many.differs_from(&few);
        assert!((100..10_000).all(lacks));
        assert!((0..10_000).all(many.differs_from(&Digest::default())));
    }

    #[test]
    fn removed_records_leave_no_memory_behind() {
        let mut tally = Tally::default();
        for key in 0..50_000 {
            tally.put(key, Some(key), 7);
        }
        for key in 1..50_000 {
            tally.remove(key);
        }

        assert!(tally.items.capacity() < 5_000 && tally.rechecks.capacity() < 5_000);
        assert_eq!(tally.take_due(7), [0]);
    }
}
