//! The pending work for one live Alertmanager: records to send to it, and reads of its state. No I/O.

use std::{collections::BTreeMap, time::Duration};

use bytes::Bytes;
use tokio::{sync::mpsc, time::Instant};

use crate::cluster::{
    ReadReason,
    memberlist::{records::Record, wire::Part},
};

const QUEUE_BYTES_MAX: usize = 8 << 20;
/// How long to wait after a push-pull or a read of an Alertmanager's state before the next one, as a multiple of the
/// time that it took. Other limits cap this wait.
pub(super) const PAUSE_FACTOR: u32 = 9;
/// The cap on the wait that `PAUSE_FACTOR` imposes after a read of an Alertmanager's state, per byte of that state. If
/// a small state was slow to read, the network delayed it. Gossip is then being lost too, so the next read must not
/// wait long.
const PAUSE_PER_BYTE_MAX: Duration = Duration::from_micros(5);
const PAUSE_AFTER_FAILURE_MAX: Duration = Duration::from_secs(5);
/// The rate limit for reading one Alertmanager's state as a mere precaution before notifying (`ReadReason::Routine`).
/// This rate costs the Alertmanager about half a second of CPU time an hour.
const ROUTINE_BYTES_PER_SECOND: f64 = 2048.0;
/// The burst size of the rate limit on `ReadReason::Routine` reads of an Alertmanager's state. A burst may read as many
/// bytes as `ROUTINE_BYTES_PER_SECOND` allows in this time.
const ROUTINE_BURST: Duration = Duration::from_secs(512);

/// Lets a caller wait for reads of the Alertmanagers' state. Each read holds a clone of this sender, and the caller's
/// receiver closes when the last read has ended.
pub(in crate::cluster) type ReadGuard = mpsc::Sender<()>;

pub(super) struct Link {
    queue: BTreeMap<&'static str, Vec<Bytes>>,
    queued_bytes: usize,
    send_at: Option<Instant>,
    /// The number of records in the batch that is being sent to the Alertmanager, or 0 if there is none.
    sending: usize,
    /// When the running read of the Alertmanager's state began, or `None` if none is running. Dropping the guards wakes
    /// the callers that wait for that read.
    reading: Option<(Instant, Vec<ReadGuard>)>,
    read_at: Instant,
    /// The state of the rate limiter for reading the Alertmanager's state. A read moves this time forward in proportion
    /// to its bytes. While it is more than `ROUTINE_BURST` ahead, `ReadReason::Routine` reads are skipped, and other
    /// reads do not move it.
    budget_at: Instant,
    pub exchanged_at: Option<Instant>,
    pub tcp_works: Option<bool>,
}

/// The outcome of a request to read an Alertmanager's state: a new read starts, the running read is shared, or the
/// request is skipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Read {
    Start,
    Shared,
    Skipped,
}

impl Link {
    pub fn new(now: Instant) -> Self {
        Link {
            queue: BTreeMap::new(),
            queued_bytes: 0,
            send_at: None,
            sending: 0,
            reading: None,
            read_at: now,
            budget_at: now,
            exchanged_at: None,
            tcp_works: None,
        }
    }

    /// Queues a record to be sent no later than `at`. Returns false if the queue is full.
    pub fn push(&mut self, (key, record): &Record, at: Instant) -> bool {
        let fits = self.queued_bytes + record.len() <= QUEUE_BYTES_MAX;
        if fits {
            self.queued_bytes += record.len();
            self.queue.entry(*key).or_default().push(record.clone());
            self.send_at = Some(self.send_at.map_or(at, |before| before.min(at)));
        }
        fits
    }

    /// Returns the number of records that are queued or in flight.
    pub fn lag(&self) -> usize {
        self.sending + self.queue.values().map(Vec::len).sum::<usize>()
    }

    /// Returns when the next batch is due, or `None` if nothing is queued or a batch is in flight. Only one batch is in
    /// flight at a time, so that a burst needs few connections.
    pub fn deadline(&self) -> Option<Instant> {
        if self.sending == 0 { self.send_at } else { None }
    }

    pub fn take_batch(&mut self, now: Instant) -> Option<Vec<Part>> {
        if self.deadline()? > now {
            return None;
        }

        self.sending = self.lag();
        self.queued_bytes = 0;
        self.send_at = None;

        let queue = std::mem::take(&mut self.queue);
        Some(queue.into_iter().map(|(key, records)| Part::new(key, records)).collect())
    }

    pub fn on_sent(&mut self, succeeded: bool) {
        self.sending = 0;
        self.tcp_works = Some(succeeded);
    }

    /// Decides whether a request to read the Alertmanager's state starts a read, shares the running one, or is skipped.
    /// Reads are rate-limited, because an Alertmanager can only send its whole state.
    pub fn read(&mut self, reason: ReadReason, guard: &ReadGuard, now: Instant) -> Read {
        if reason == ReadReason::Routine && self.budget_at > now + ROUTINE_BURST {
            return Read::Skipped;
        }

        match &mut self.reading {
            // Once somebody has given up on this read, the Alertmanager is too slow to wait for.
            Some((_, guards)) if guards.iter().any(ReadGuard::is_closed) => Read::Skipped,
            Some((_, guards)) => {
                guards.push(guard.clone());
                Read::Shared
            }
            None if now < self.read_at => Read::Skipped,
            None => {
                self.reading = Some((now, vec![guard.clone()]));
                Read::Start
            }
        }
    }

    /// Records that the read of the Alertmanager's state has ended, and computes when the next one may start. `bytes`
    /// is the size of the state, or `None` if the read failed.
    pub fn on_read(&mut self, bytes: Option<usize>, now: Instant) {
        let Some((began, _)) = self.reading.take() else { return };

        let pause_max = bytes.map_or(PAUSE_AFTER_FAILURE_MAX, |bytes| PAUSE_PER_BYTE_MAX.mul_f64(bytes as f64));
        self.read_at = now + (now.saturating_duration_since(began) * PAUSE_FACTOR).min(pause_max);
        self.tcp_works = Some(bytes.is_some());

        if self.budget_at <= now + ROUTINE_BURST {
            let cost = Duration::from_secs_f64(bytes.unwrap_or(0) as f64 / ROUTINE_BYTES_PER_SECOND);
            self.budget_at = self.budget_at.max(now) + cost;
        }
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "tests need a moment to start from")]
mod tests {
    use super::*;

    #[test]
    fn reads_are_shared_and_rate_limited_by_time_and_size() {
        let start = Instant::now();
        let (guard, _waiting) = mpsc::channel(1);
        let mut link = Link::new(start);
        let at = |ms| start + Duration::from_millis(ms);

        assert_eq!(link.read(ReadReason::Routine, &guard, at(0)), Read::Start);
        assert_eq!(link.read(ReadReason::Routine, &guard, at(50)), Read::Shared);

        link.on_read(Some(2 << 20), at(100));
        assert_eq!(guard.strong_count(), 1);
        assert_eq!(link.read(ReadReason::Takeover, &guard, at(999)), Read::Skipped);
        assert_eq!(link.read(ReadReason::Routine, &guard, at(1000)), Read::Skipped);
        assert_eq!(link.read(ReadReason::Takeover, &guard, at(1000)), Read::Start);

        link.on_read(Some(2 << 20), at(1100));
        assert_eq!(link.read(ReadReason::Routine, &guard, at(512_000)), Read::Skipped);
        assert_eq!(link.read(ReadReason::Routine, &guard, at(513_000)), Read::Start);

        link.on_read(Some(1000), at(514_000));
        assert_eq!(link.read(ReadReason::Takeover, &guard, at(514_006)), Read::Start);
    }

    #[test]
    fn the_queue_is_bounded_and_one_batch_is_in_flight() {
        let now = Instant::now();
        let mut link = Link::new(now);
        let record = ("sil", Bytes::from(vec![0; 3 << 20]));

        assert_eq!([(); 3].map(|()| link.push(&record, now)), [true, true, false]);
        assert_eq!(link.take_batch(now).unwrap()[0].records().count(), 2);
        assert!(link.push(&record, now) && link.take_batch(now).is_none() && link.lag() == 3);

        link.on_sent(true);
        assert!(link.take_batch(now).is_some());
    }
}
