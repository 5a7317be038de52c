//! Tracks the sequence numbers of deltas (changed records): which were sent ([`Log`]), acknowledged ([`Acked`]) and
//! received ([`Received`]). No I/O.
//!
//! Each process numbers its own deltas, and is called their *origin*.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use bytes::Bytes;
use tokio::time::Instant;

use super::{
    Kind,
    codec::Blob,
    wire::{Ack, Delta},
};

/// The time after which a changed record (delta) that a peer has not acknowledged is sent again over TCP.
pub(super) const RESEND_AFTER: Duration = Duration::from_secs(1);
/// The time after which a TCP batch of changed records (deltas) is sent again if the peer has not acknowledged it.
const BATCH_TIMEOUT: Duration = Duration::from_secs(3);
pub(super) const BATCH_BYTES_MAX: usize = 256 << 10;
const LOG_DELTAS_MAX: usize = 20_000;
const ACK_WORDS_MAX: usize = 16;
/// The maximum number of sequence numbers that are remembered per peer for changed records that were received or
/// acknowledged out of order.
const WINDOW_MAX: usize = 8192;
const ORIGINS_MAX: usize = 1024;

/// The deltas (changed records) of this node that some live peer has not acknowledged yet.
#[derive(Debug)]
pub(super) struct Log {
    origin: u64,
    newest: u64,
    pending: BTreeMap<u64, (Delta, Instant)>,
    /// Finds the sequence number of a record's unacknowledged change, by the record's kind and the hash of its key.
    by_key: BTreeMap<(Kind, u64), u64>,
    bytes: usize,
    bytes_max: usize,
}

impl Log {
    pub fn new(origin: u64, bytes_max: usize) -> Self {
        Log { origin, newest: 0, pending: BTreeMap::new(), by_key: BTreeMap::new(), bytes: 0, bytes_max }
    }

    /// Stores a changed record as a numbered *delta* that awaits the peers' acknowledgements, replacing an older delta
    /// for the same key. Returns the delta, and whether the log overflowed and evicted its oldest deltas.
    pub fn add(&mut self, kind: Kind, key: u64, version: u64, record: Bytes, now: Instant) -> (Delta, bool) {
        self.newest += 1;
        let delta = Delta { origin: self.origin, number: self.newest, kind, key, version, record: Blob(record) };

        if let Some(older) = self.by_key.insert((kind, key), delta.number) {
            self.remove(older);
        }
        self.bytes += delta.record.0.len();
        self.pending.insert(delta.number, (delta.clone(), now));

        let mut dropped = false;
        while self.pending.len() > LOG_DELTAS_MAX || self.bytes > self.bytes_max {
            let Some(oldest) = self.pending.keys().next().copied() else { break };
            self.remove(oldest);
            dropped = true;
        }

        (delta, dropped)
    }

    fn remove(&mut self, number: u64) {
        let Some((delta, _)) = self.pending.remove(&number) else { return };
        self.bytes = self.bytes.saturating_sub(delta.record.0.len());
        if self.by_key.get(&(delta.kind, delta.key)) == Some(&number) {
            self.by_key.remove(&(delta.kind, delta.key));
        }
    }

    pub fn newest(&self) -> u64 {
        self.newest
    }

    pub fn is_empty(&self) -> bool {
        self.pending.is_empty()
    }

    /// Returns how many of this node's changed records one peer has yet to acknowledge. `acked` holds that peer's
    /// acknowledgements.
    pub fn lag(&self, acked: &Acked) -> usize {
        self.pending.values().filter(|(delta, _)| acked.lacks(delta)).count()
    }

    /// Drops the changed records that every live peer has acknowledged. `members` yields each live peer's
    /// acknowledgements.
    pub fn prune<'a>(&mut self, members: impl Iterator<Item = &'a Acked> + Clone) {
        let is_done = |delta: &Delta| !members.clone().any(|acked| acked.lacks(delta));
        let done: Vec<u64> =
            self.pending.iter().filter(|(_, (delta, _))| is_done(delta)).map(|(number, _)| *number).collect();
        for number in done {
            self.remove(number);
        }
    }

    /// Returns the lowest sequence number that one peer has not acknowledged, and the next batch of changed records for
    /// it, or `None` if there is nothing to send. `acked` holds the peer's acknowledgements, and notes the batch as
    /// sent.
    ///
    /// Records that are in flight are left out. Unless `all` is set, so are those whose acknowledgement is not overdue.
    pub fn batch(&self, acked: &mut Acked, all: bool, now: Instant) -> Option<(u64, Vec<Delta>)> {
        if acked.sent_at.is_some_and(|at| now.saturating_duration_since(at) > BATCH_TIMEOUT) {
            acked.forget_sent();
        }

        let sent = acked.sent_upto;
        let due = |at: Instant| all || now.saturating_duration_since(at) >= RESEND_AFTER;
        let mut lacking = self.pending.iter().filter(|(_, (delta, _))| acked.lacks(delta)).peekable();
        let low = lacking.peek().map(|(number, _)| **number)?;

        let mut bytes = 0;
        let mut deltas = Vec::new();
        for (_, (delta, at)) in lacking.filter(|(number, _)| **number > sent) {
            if !due(*at) || bytes > BATCH_BYTES_MAX {
                break;
            }
            bytes += delta.record.0.len() + 32;
            deltas.push(delta.clone());
        }

        acked.sent_upto = deltas.last()?.number;
        acked.sent_at = Some(now);
        Some((low, deltas))
    }
}

/// Which of this node's changed records one peer has acknowledged, by their sequence numbers.
#[derive(Clone, Debug, Default)]
pub(super) struct Acked {
    upto: u64,
    beyond: BTreeSet<u64>,
    /// The highest sequence number among the changed records that were sent to the peer over TCP, or 0 to allow
    /// resending.
    sent_upto: u64,
    sent_at: Option<Instant>,
    /// The kinds of records that the peer must not get. They are not sent, and need no acknowledgement.
    pub withheld: Vec<Kind>,
}

impl Acked {
    fn lacks(&self, delta: &Delta) -> bool {
        !self.has(delta.number) && !self.withheld.contains(&delta.kind)
    }

    fn has(&self, number: u64) -> bool {
        number <= self.upto || self.beyond.contains(&number)
    }

    /// Records that the peer has acknowledged all of this node's changed records up to the sequence number `upto`.
    pub fn raise(&mut self, upto: u64) {
        self.upto = self.upto.max(upto);
        let upto = self.upto;
        self.beyond.retain(|number| *number > upto);
    }

    pub fn acknowledge(&mut self, ack: &Ack) {
        self.raise(ack.upto);
        for (word, bits) in ack.bits.iter().take(ACK_WORDS_MAX).enumerate() {
            let base = ack.upto.saturating_add(1 + 64 * word as u64);
            for bit in (0..64).filter(|bit| bits & (1 << bit) != 0) {
                self.beyond.insert(base.saturating_add(bit));
            }
        }
        // A late acknowledgement may have added numbers that `upto` covers already.
        self.raise(0);

        // This bounds the memory that false acknowledgements can take.
        while self.beyond.len() > WINDOW_MAX {
            self.beyond.pop_first();
        }
    }

    /// Forgets which changed records are in flight to the peer over TCP, so that they can be sent again.
    pub fn forget_sent(&mut self) {
        self.sent_upto = 0;
        self.sent_at = None;
    }
}

/// The sequence numbers of the changed records (deltas) that this node has received, for each process that made
/// changes.
#[derive(Debug, Default)]
pub(super) struct Received {
    origins: BTreeMap<u64, Window>,
    uses: u64,
}

#[derive(Debug, Default)]
struct Window {
    upto: u64,
    beyond: BTreeSet<u64>,
    used: u64,
}

impl Received {
    fn window(&mut self, origin: u64) -> &mut Window {
        self.uses += 1;
        if !self.origins.contains_key(&origin) && self.origins.len() >= ORIGINS_MAX {
            let oldest = self.origins.iter().min_by_key(|(_, window)| window.used).map(|(origin, _)| *origin);
            if let Some(oldest) = oldest {
                self.origins.remove(&oldest);
            }
        }

        let window = self.origins.entry(origin).or_default();
        window.used = self.uses;
        window
    }

    /// Marks the changed record with the sequence number `number` from the process `origin` as received. Returns
    /// whether it is new.
    pub fn insert(&mut self, origin: u64, number: u64) -> bool {
        let window = self.window(origin);
        if number <= window.upto || !window.beyond.insert(number) {
            return false;
        }
        window.advance();

        // Stop waiting for the oldest missing number. Anti-entropy will bring its record.
        if window.beyond.len() > WINDOW_MAX
            && let Some(lowest) = window.beyond.first().copied()
        {
            window.upto = lowest;
            window.advance();
        }

        true
    }

    /// Marks all changed records from the process `origin` as received, up to the sequence number `upto`.
    pub fn raise(&mut self, origin: u64, upto: u64) {
        let window = self.window(origin);
        if upto > window.upto {
            window.upto = upto;
            window.beyond = window.beyond.split_off(&upto.saturating_add(1));
            window.advance();
        }
    }

    pub fn ack(&mut self, origin: u64, from: &str) -> Ack {
        let window = self.window(origin);
        let mut bits = vec![0u64; ACK_WORDS_MAX];
        for number in &window.beyond {
            let index = number - window.upto - 1;
            if let Some(word) = usize::try_from(index / 64).ok().and_then(|word| bits.get_mut(word)) {
                *word |= 1 << (index % 64);
            }
        }

        let used = bits.iter().rposition(|word| *word != 0).map_or(0, |last| last + 1);
        bits.truncate(used);
        Ack { from: from.to_owned(), origin, upto: window.upto, bits }
    }
}

impl Window {
    fn advance(&mut self) {
        // A peer can send `u64::MAX`.
        while let Some(next) = self.upto.checked_add(1)
            && self.beyond.remove(&next)
        {
            self.upto = next;
        }

        let upto = self.upto;
        if self.beyond.first().is_some_and(|first| *first <= upto) {
            self.beyond.retain(|number| *number > upto);
        }
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "tests need a moment to start from")]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn log_of(count: u64, now: Instant) -> Log {
        let mut log = Log::new(1, 1 << 20);
        for key in 0..count {
            log.add(0, key, 1, Bytes::from_static(b"record"), now);
        }
        log
    }

    #[test]
    fn an_unacknowledged_delta_is_resent_after_a_second_but_not_while_in_flight() {
        let now = Instant::now();
        let mut log = log_of(3, now);
        let mut acked = Acked::default();
        assert!(log.batch(&mut acked, false, now).is_none());

        acked.acknowledge(&Ack { from: String::new(), origin: 1, upto: 1, bits: vec![0b10] });
        let (low, deltas) = log.batch(&mut acked, false, now + RESEND_AFTER).unwrap();
        assert_eq!((low, deltas.len(), deltas[0].number), (2, 1, 2));
        assert!(log.batch(&mut acked, false, now + RESEND_AFTER).is_none());
        assert!(log.batch(&mut acked, false, now + Duration::from_secs(9)).is_some());

        acked.raise(3);
        log.prune([&acked].into_iter());
        assert!(log.is_empty());
    }

    #[test]
    fn a_newer_version_takes_the_place_of_the_older() {
        let now = Instant::now();
        let mut log = log_of(2, now);
        let mut acked = Acked::default();
        log.add(0, 0, 2, Bytes::from_static(b"newer"), now);

        let (low, deltas) = log.batch(&mut acked, true, now).unwrap();
        let numbers: Vec<_> = deltas.iter().map(|delta| delta.number).collect();
        assert_eq!((low, numbers), (2, vec![2, 3]));
    }

    #[test]
    fn a_full_log_of_deltas_does_not_grow() {
        let log = log_of(LOG_DELTAS_MAX as u64 + 50, Instant::now());
        assert_eq!(log.pending.len(), LOG_DELTAS_MAX);
        assert_eq!(log.by_key.len(), LOG_DELTAS_MAX);
    }

    #[test]
    fn a_log_of_large_deltas_drops_the_oldest_at_its_limit_of_bytes() {
        let mut log = Log::new(1, 2500);
        let dropped = [1, 2, 3].map(|key| log.add(0, key, 1, vec![0; 1000].into(), Instant::now()).1);
        assert_eq!(dropped, [false, false, true]);
        assert_eq!((log.bytes, Vec::from_iter(log.pending.into_keys())), (2000, vec![2, 3]));
    }

    #[test]
    fn the_highest_sequence_number_does_not_overflow() {
        let mut received = Received::default();
        assert!(received.insert(1, u64::MAX));
        received.raise(1, u64::MAX - 1);
        received.raise(1, u64::MAX);
        assert!(!received.insert(1, u64::MAX));
        assert_eq!(received.ack(1, "a").upto, u64::MAX);
    }

    proptest! {
        #[test]
        fn an_acknowledgement_lists_exactly_what_was_received(numbers in prop::collection::vec(1u64..1000, 0..200), low in 0u64..500) {
            let mut received = Received::default();
            let mut acked = Acked::default();
            let mut seen = BTreeSet::new();
            for number in &numbers {
                prop_assert_eq!(received.insert(7, *number), seen.insert(*number));
            }

            received.raise(7, low);
            acked.acknowledge(&received.ack(7, "a"));
            for number in 1..1000 {
                prop_assert_eq!(acked.has(number), number <= low || seen.contains(&number));
            }
        }
    }
}
