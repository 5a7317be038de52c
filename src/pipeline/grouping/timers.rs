//! The timers of all groups and deliveries, in heaps. A timer is never cancelled. Instead, its owner ignores it if it
//! is stale when it expires.
//!
//! The timer of a retry expires only while no other is due. The retries of a storm can take all of the processor, and
//! would otherwise delay each flush by their backlog.

use std::{cmp::Reverse, collections::BinaryHeap, sync::Arc};

use parking_lot::Mutex;
use tokio::{sync::Notify, time::Instant};

use super::group::Group;
use crate::{base::shrink::shrink, pipeline::notify::limiter::LaneKey, state::nflog::LogKey};

#[derive(Default)]
pub(crate) struct Timers {
    state: Mutex<TimerState>,
    /// Wakes the task in [`Timers::sleep`] when an earlier timer is set, or when the timers are interrupted or stopped.
    changed: Notify,
}

#[derive(Default)]
struct TimerState {
    queue: Queue<Timer>,
    retries: Queue<Timer>,
    stopped: bool,
}

pub(crate) enum Timer {
    Flush(Arc<Group>),
    /// Resumes a delivery whose backoff, or whose wait for the peers, is over.
    Resume(Box<LogKey>),
    /// Starts the queued attempts of this lane for which there is room by now.
    QueuedAttempts(Box<LaneKey>),
}

/// What the timer task does next.
pub(crate) enum Next {
    /// Handle this expired timer. The instant is the one that the timer was set for.
    Expired(Instant, Timer),
    /// Sleep until the earliest timer expires. `None` means that no timer is set.
    Sleep(Option<Instant>),
    Stopped,
}

impl Timers {
    pub fn set(&self, at: Instant, timer: Timer) {
        let is_earliest = self.state.lock().queue.push(at, timer);
        if is_earliest {
            self.changed.notify_one();
        }
    }

    /// Like [`Timers::set`], for a delivery that has failed.
    pub fn set_for_retry(&self, at: Instant, timer: Timer) {
        let is_earliest = self.state.lock().retries.push(at, timer);
        if is_earliest {
            self.changed.notify_one();
        }
    }

    /// Wakes the task that waits in [`Timers::sleep`]. It does not take the timers' lock.
    pub fn interrupt(&self) {
        self.changed.notify_one();
    }

    /// Stops all timers for good: [`Timers::next`] returns [`Next::Stopped`] from now on.
    pub fn stop(&self) {
        self.state.lock().stopped = true;
        self.changed.notify_one();
    }

    pub fn next(&self, now: Instant) -> Next {
        let mut state = self.state.lock();
        if state.stopped {
            return Next::Stopped;
        }

        match state.queue.pop_due(now).or_else(|| state.retries.pop_due(now)) {
            Some((at, timer)) => Next::Expired(at, timer),
            None => Next::Sleep(state.queue.next_at().into_iter().chain(state.retries.next_at()).min()),
        }
    }

    /// Sleeps until `until`, or without a limit if that is `None`. Returns early when an earlier timer is set, or when
    /// the timers are interrupted or stopped.
    pub async fn sleep(&self, until: Option<Instant>) {
        let elapsed = async {
            match until {
                Some(until) => tokio::time::sleep_until(until).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            () = elapsed => {}
            () = self.changed.notified() => {}
        }
    }
}

/// A min-heap by time; equal times keep their order of insertion.
#[derive(Debug)]
struct Queue<T> {
    heap: BinaryHeap<Reverse<Timed<T>>>,
    arrivals: u64,
}

#[derive(Debug)]
struct Timed<T> {
    at: Instant,
    arrival: u64,
    what: T,
}

impl<T> Default for Queue<T> {
    fn default() -> Self {
        Queue { heap: BinaryHeap::new(), arrivals: 0 }
    }
}

impl<T> Queue<T> {
    /// Adds `what` with the time `at`. Returns whether it is now the earliest item.
    fn push(&mut self, at: Instant, what: T) -> bool {
        let first = self.next_at().is_none_or(|next| at < next);
        self.arrivals += 1;
        self.heap.push(Reverse(Timed { at, arrival: self.arrivals, what }));
        first
    }

    /// Removes and returns the earliest item, unless its time is after `now`.
    fn pop_due(&mut self, now: Instant) -> Option<(Instant, T)> {
        if self.next_at()? > now {
            return None;
        }

        shrink!(self.heap);
        self.heap.pop().map(|Reverse(slot)| (slot.at, slot.what))
    }

    fn next_at(&self) -> Option<Instant> {
        self.heap.peek().map(|Reverse(slot)| slot.at)
    }
}

impl<T> PartialEq for Timed<T> {
    fn eq(&self, other: &Self) -> bool {
        (self.at, self.arrival) == (other.at, other.arrival)
    }
}

impl<T> Eq for Timed<T> {}

impl<T> PartialOrd for Timed<T> {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl<T> Ord for Timed<T> {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        (self.at, self.arrival).cmp(&(other.at, other.arrival))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn due_items_are_popped_by_time_then_in_order_of_insertion() {
        let start = crate::base::clock::Clock::system().monotonic();
        let at = |ms| start + Duration::from_millis(ms);
        let mut queue = Queue::default();
        let firsts: Vec<bool> = [(5, "c"), (3, "a"), (3, "b"), (9, "d")].map(|(ms, x)| queue.push(at(ms), x)).into();
        assert_eq!(firsts, [true, true, false, false]);

        let due: Vec<_> = std::iter::from_fn(|| queue.pop_due(at(5))).map(|(_, x)| x).collect();
        assert_eq!((due, queue.next_at()), (vec!["a", "b", "c"], Some(at(9))));
    }

    #[test]
    fn an_overdue_retry_gives_way_to_any_other_timer_that_is_due() {
        let start = crate::base::clock::Clock::system().monotonic();
        let at = |seconds| start + Duration::from_secs(seconds);
        let timer = || Timer::QueuedAttempts(Box::new(LaneKey::Oversize("email")));
        let timers = Timers::default();
        timers.set_for_retry(at(1), timer());
        timers.set(at(5), timer());
        timers.set(at(9), timer());

        let next = |now| match timers.next(at(now)) {
            Next::Expired(at, _) => Ok(at),
            Next::Sleep(until) => Err(until),
            Next::Stopped => unreachable!(),
        };
        assert_eq!([0, 6, 6, 6].map(next), [Err(Some(at(1))), Ok(at(5)), Ok(at(1)), Err(Some(at(9)))]);
    }

    #[test]
    fn the_timers_of_a_storm_leave_no_memory_behind() {
        let now = crate::base::clock::Clock::system().monotonic();
        let mut queue = Queue::default();
        for timer in 0..10_000 {
            queue.push(now, timer);
        }

        assert!(std::iter::from_fn(|| queue.pop_due(now)).map(|(_, timer)| timer).eq(0..10_000));
        assert!(queue.heap.capacity() <= 1_024);
    }
}
