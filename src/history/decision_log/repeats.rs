//! Counts the repetitions of a decision, so that they need not be logged one by one.
//!
//! A *run* is a series of equal decisions. The dispatcher holds a [`Run`] for each group and integration, where a
//! repetition costs one comparison and two atomic writes. [`Runs`] has the counts of all runs, so that readers see them
//! and the writer can add them to the log from time to time.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicI64, AtomicU64, Ordering},
    },
};

use chrono::TimeDelta;
use parking_lot::Mutex;

use super::silence_activity::{ActivityIndex, Silenced};
use crate::base::clock::Time;

/// How long repetitions of a decision are only counted before the decision is logged in full again. Otherwise a
/// decision that keeps repeating would be only in the oldest file, and be lost with it.
pub const RUN_MAX: TimeDelta = TimeDelta::hours(6);
/// How often the number of repetitions of a decision is written to the log. A `kill -9` loses the repetitions since the
/// last write.
pub const WRITE_INTERVAL: TimeDelta = TimeDelta::hours(1);
/// With this many unwritten times of failed attempts, they are written at the next clean-up.
const TIMES_MAX: usize = 32;
/// The maximum number of decisions whose repetitions are counted at the same time. Their counters take about 10 MB. At
/// the limit, a decision that would need a new counter is not logged.
const RUNS_MAX: usize = 100_000;

/// A hash of the inputs of a decision. Decisions with the same signature count as equal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Signature(u64);

impl Default for Signature {
    fn default() -> Self {
        Self::new()
    }
}

impl Signature {
    #[must_use]
    pub fn new() -> Self {
        Signature(0x51_7c_c1_b7_27_22_0a_95)
    }

    /// Returns the signature with `value` mixed in. The order of the values matters.
    #[must_use]
    #[inline]
    pub fn with(self, value: u64) -> Self {
        Signature((self.0 ^ value).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(29))
    }

    #[must_use]
    pub fn with_text(self, text: &str) -> Self {
        self.with(xxhash_rust::xxh64::xxh64(text.as_bytes(), 0))
    }
}

/// Tracks a run, a series of equal decisions, so that the dispatcher logs only the first and counts the rest. Dropping
/// it ends the run.
#[derive(Debug, Default)]
pub struct Run {
    current: Option<(Signature, Arc<Counter>)>,
    /// The send time of the last notification that was recorded in the decision log, in microseconds since 1970. It
    /// keeps one notification from being recorded twice.
    notified_at: i64,
}

/// Counts the repetitions of one decision. The dispatcher's [`Run`] shares it with [`Runs`].
#[derive(Debug)]
struct Counter {
    id: u64,
    /// The silences that muted alerts in the repeated decision. Each repetition means that they muted the alerts again.
    silenced: Box<[Silenced]>,
    /// When the repeated decision was first made, in microseconds since 1970 like the other times in this struct.
    began: i64,
    count: AtomicU64,
    last: AtomicI64,
    /// The number of repetitions that was last written to the log for this decision. If the current count is higher,
    /// the log needs an update.
    written: AtomicU64,
    written_at: AtomicI64,
    /// For a failed attempt, the times of the repetitions that are not written yet. See [`Repeat::after`].
    times: Option<Box<Mutex<Vec<u32>>>>,
}

/// A decision that was logged, and may be repeated.
pub struct First {
    pub id: u64,
    pub at: Time,
    /// The silences that muted alerts in the decision.
    pub silenced: Vec<Silenced>,
    pub is_failure: bool,
}

/// How often the decision `id` was made in a row, and when it was last made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Repeat {
    pub id: u64,
    pub count: u64,
    pub last: Time,
    /// For a failed attempt, the times of the repetitions since the previous entry, in milliseconds after the decision.
    /// With them, a period gets exactly its own attempts.
    pub after: Vec<u32>,
}

impl Repeat {
    /// Adds `other`, another entry about the same decision.
    pub fn add(&mut self, other: Repeat) {
        self.count = self.count.max(other.count);
        self.last = self.last.max(other.last);
        self.after.extend(other.after);
    }
}

impl Run {
    /// Remembers `notified_at`, the send time of a notification, and returns whether it differs from the time
    /// remembered before. The caller uses this to log each notification only once.
    pub fn is_new(&mut self, notified_at: Time) -> bool {
        let micros = notified_at.timestamp_micros();
        std::mem::replace(&mut self.notified_at, micros) != micros
    }

    /// Whether the decision with `signature` repeats the previous one, in which case the repetition is counted. Returns
    /// `false` once it has repeated for [`RUN_MAX`], so that the caller logs it in full again.
    #[inline]
    pub(super) fn repeats(&self, signature: Signature, now: Time) -> bool {
        let Some((before, counter)) = &self.current else { return false };
        let at = now.timestamp_micros();
        if *before != signature || at - counter.began >= RUN_MAX.num_microseconds().unwrap_or(i64::MAX) {
            return false;
        }

        counter.count.fetch_add(1, Ordering::Relaxed);
        counter.last.store(at, Ordering::Relaxed);
        if let Some(times) = &counter.times {
            times.lock().push(u32::try_from((at - counter.began) / 1000).unwrap_or(0));
        }
        true
    }

    /// Stops counting repetitions of the previous decision, because a different decision follows.
    pub fn end(&mut self) {
        self.current = None;
    }
}

impl Counter {
    fn add_to(&self, activity: &mut ActivityIndex) {
        activity.note(&self.silenced, self.repeat().last);
    }

    fn repeat(&self) -> Repeat {
        let last = Time::from_timestamp_micros(self.last.load(Ordering::Relaxed)).unwrap_or(Time::UNIX_EPOCH);
        let after = self.times.as_ref().map(|times| times.lock().clone()).unwrap_or_default();
        Repeat { id: self.id, count: self.count.load(Ordering::Relaxed), last, after }
    }

    /// Returns how often the decision was made, if that count has grown since it was last written to the log. Marks the
    /// count as written.
    fn take_unwritten(&self, now: Time) -> Option<Repeat> {
        let repeat = self.repeat();
        let before = self.written.swap(repeat.count, Ordering::Relaxed);
        self.written_at.store(now.timestamp_micros(), Ordering::Relaxed);
        if let Some(times) = &self.times {
            times.lock().drain(..repeat.after.len());
        }
        (repeat.count > before || !repeat.after.is_empty()).then_some(repeat)
    }

    fn is_due(&self, now: Time) -> bool {
        let written_at = self.written_at.load(Ordering::Relaxed);
        now.timestamp_micros() - written_at >= WRITE_INTERVAL.num_microseconds().unwrap_or(i64::MAX)
            || self.times.as_ref().is_some_and(|times| times.lock().len() >= TIMES_MAX)
    }
}

/// Counts in memory how often logged decisions are repeated, so that repetitions need not be logged in full. Each
/// counter is keyed by the id of the decision that is being repeated.
#[derive(Debug, Default)]
pub struct Runs {
    counters: BTreeMap<u64, Arc<Counter>>,
    /// The ids of those repeating decisions in which silences mute alerts. Their counters show when these silences last
    /// had an effect.
    silenced: BTreeSet<u64>,
}

impl Runs {
    #[must_use]
    pub fn count(&self) -> usize {
        self.counters.len()
    }

    #[must_use]
    pub fn is_full(&self) -> bool {
        self.counters.len() >= RUNS_MAX
    }

    /// Starts to count repetitions of the decision that was just logged as `first`. The new counter is shared with the
    /// caller through `run`.
    pub fn begin(&mut self, run: &mut Run, signature: Signature, first: First) {
        let First { id, at, silenced, is_failure } = first;
        let at = at.timestamp_micros();
        if !silenced.is_empty() {
            self.silenced.insert(id);
        }

        let counter = Arc::new(Counter {
            id,
            silenced: silenced.into(),
            began: at,
            count: AtomicU64::new(1),
            last: AtomicI64::new(at),
            written: AtomicU64::new(1),
            written_at: AtomicI64::new(at),
            times: is_failure.then(Box::default),
        });

        self.counters.insert(id, Arc::clone(&counter));
        run.current = Some((signature, counter));
    }

    /// Does the periodic clean-up of the counters of repeated decisions. Removes the counters that are no longer used,
    /// and adds their silences to `activity`, the index of when each silence last muted alerts.
    ///
    /// Returns the counts that must now be written to the log, sorted by id. A count that has grown is returned if its
    /// counter was removed, or if it was last written at least [`WRITE_INTERVAL`] ago.
    pub fn sweep(&mut self, now: Time, activity: &mut ActivityIndex) -> Vec<Repeat> {
        let mut rest = Vec::new();
        let silenced = &mut self.silenced;
        self.counters.retain(|id, counter| {
            // The dispatcher has dropped its handle.
            let has_ended = Arc::strong_count(counter) == 1;
            if has_ended && silenced.remove(id) {
                counter.add_to(activity);
            }

            if has_ended || counter.is_due(now) {
                rest.extend(counter.take_unwritten(now));
            }
            !has_ended
        });
        rest
    }

    /// Returns the repetition counts that have grown since they were last written to the log, and marks them as
    /// written.
    pub fn take_all_unwritten(&mut self, now: Time) -> Vec<Repeat> {
        self.counters.values().filter_map(|counter| counter.take_unwritten(now)).collect()
    }

    /// Returns the in-memory count of each decision that was repeated at least once.
    pub fn all(&self) -> impl Iterator<Item = Repeat> + '_ {
        self.counters.values().map(|counter| counter.repeat()).filter(|repeat| repeat.count > 1)
    }

    /// Updates `activity`, the index of when each silence last muted alerts, with the repetitions that are counted in
    /// memory. Repetitions do not update that index themselves.
    pub fn add_activity(&self, activity: &mut ActivityIndex) {
        for counter in self.silenced.iter().filter_map(|id| self.counters.get(id)) {
            counter.add_to(activity);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(minutes: i64) -> Time {
        Time::from_timestamp(1_800_000_000 + 60 * minutes, 0).unwrap()
    }

    fn signature(value: u64) -> Signature {
        Signature::new().with(value)
    }

    fn begun(runs: &mut Runs, id: u64) -> Run {
        let mut run = Run::default();
        assert!(!run.repeats(signature(1), at(0)));
        runs.begin(&mut run, signature(1), First { id, at: at(0), silenced: Vec::new(), is_failure: false });
        run
    }

    #[test]
    fn repetitions_are_counted_and_written_once_an_hour() {
        let mut runs = Runs::default();
        let run = begun(&mut runs, 7);
        assert!(run.repeats(signature(1), at(5)));
        assert_eq!(runs.sweep(at(30), &mut ActivityIndex::default()), []);

        assert!(run.repeats(signature(1), at(60)));
        assert_eq!(
            runs.sweep(at(60), &mut ActivityIndex::default()),
            [Repeat { id: 7, count: 3, last: at(60), after: vec![] }]
        );
        assert_eq!(runs.sweep(at(180), &mut ActivityIndex::default()), [], "nothing new");

        assert!(run.repeats(signature(1), at(181)));
        assert_eq!(runs.all().collect::<Vec<_>>(), [Repeat { id: 7, count: 4, last: at(181), after: vec![] }]);
    }

    #[test]
    fn an_ended_run_is_written_and_removed() {
        let mut runs = Runs::default();
        let mut run = begun(&mut runs, 7);
        let alone = begun(&mut runs, 8);
        assert!(run.repeats(signature(1), at(5)) && !run.repeats(signature(2), at(6)));

        run.end();
        drop(alone);
        assert_eq!(runs.all().count(), 1, "readers see it until then");
        assert_eq!(
            runs.sweep(at(7), &mut ActivityIndex::default()),
            [Repeat { id: 7, count: 2, last: at(5), after: vec![] }]
        );
        assert!(runs.counters.is_empty() && !run.repeats(signature(1), at(8)));
    }

    #[test]
    fn a_run_ends_after_some_hours() {
        let mut runs = Runs::default();
        let run = begun(&mut runs, 1);
        let hours = RUN_MAX.num_minutes();
        assert!(run.repeats(signature(1), at(hours - 1)) && !run.repeats(signature(1), at(hours)));
    }

    #[test]
    fn a_clean_stop_writes_all_counts() {
        let mut runs = Runs::default();
        let first = begun(&mut runs, 1);
        let second = begun(&mut runs, 2);
        assert!(first.repeats(signature(1), at(1)) && second.repeats(signature(1), at(2)));

        let ids: Vec<u64> = runs.take_all_unwritten(at(3)).iter().map(|repeat| repeat.id).collect();
        assert_eq!((ids, runs.take_all_unwritten(at(4)).len()), (vec![1, 2], 0));
    }
}
