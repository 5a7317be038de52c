//! Detects *pauses*: times in which this process did not run because it was stopped or starved of CPU, or its machine
//! was suspended.
//!
//! A task records a heartbeat regularly, and a gap between two heartbeats is a pause. Every method checks the clock for
//! such a gap first, so that a task which runs right after a pause learns of it even before the next heartbeat.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::{sync::Notify, time::Instant};

use super::{
    clock::{Clock, Time, delta},
    durations::{HEARTBEAT, PAUSE_BACKLOG, PAUSE_LOSES_POSTS, PAUSE_MIN, PAUSE_MISSES_FLUSHES},
};

/// Detects and remembers the times in which this process did not run. Clones share their state.
#[derive(Clone, Debug)]
pub struct Pauses {
    clock: Clock,
    state: Arc<Mutex<State>>,
    woken: Arc<Notify>,
}

#[derive(Debug, Default)]
struct State {
    /// The monotonic time and the wall time at which the process last noted that it was running (a heartbeat), or
    /// `None` before the first time.
    beat: Option<(Instant, Time)>,
    /// When the last pause, a time in which the process did not run, began and ended. `None` if there has been none.
    last: Option<(Instant, Instant)>,
    /// Whether the last pause of the process began soon after the previous one had ended, as when it is starved of CPU.
    is_repeated: bool,
    /// The wall time since which posts of alerts may have been lost because the process was paused. `None` if there was
    /// no such pause, or [`Pauses::take_missed_posts`] has reported it.
    missed_since: Option<Time>,
}

impl Pauses {
    #[must_use]
    pub fn new(clock: &Clock) -> Self {
        Pauses { clock: clock.clone(), state: Arc::default(), woken: Arc::default() }
    }

    /// Notes that the process is running now (a heartbeat). After the first call it must be called at least every
    /// [`HEARTBEAT`], or the gap may count as a pause of the process.
    pub fn beat(&self) {
        self.with_checked_state(|state, now| state.beat = Some(now));
    }

    /// Notes at least every [`HEARTBEAT`] that the process is running, for as long as the future is polled. Gaps then
    /// reveal pauses.
    pub async fn keep_beating(self) {
        loop {
            self.beat();
            tokio::time::sleep_until(self.clock.slot_before(self.clock.monotonic() + HEARTBEAT)).await;
        }
    }

    /// Returns when the last pause of the process ended, or `None` if there has been none.
    #[must_use]
    pub fn woke_at(&self) -> Option<Instant> {
        self.with_checked_state(|state, _| state.last.map(|(_, woke_at)| woke_at))
    }

    /// Returns when the last pause ended, or `None` unless it was longer than [`PAUSE_MISSES_FLUSHES`].
    #[must_use]
    pub fn long_pause_ended_at(&self) -> Option<Instant> {
        self.with_checked_state(|state, _| {
            state.last.filter(|(from, to)| *to - *from > PAUSE_MISSES_FLUSHES).map(|(_, to)| to)
        })
    }

    /// Waits until a pause of the process has ended. Only one task may wait at a time.
    pub async fn woken(&self) {
        self.woken.notified().await;
    }

    /// Whether the process is currently being paused again and again. The next pause may then begin at any moment, so
    /// callers should not wait for anything.
    #[must_use]
    pub fn is_starved(&self) -> bool {
        self.with_checked_state(|state, (now, _)| {
            state.is_repeated && state.last.is_some_and(|(_, woke_at)| now < woke_at + PAUSE_BACKLOG)
        })
    }

    /// Returns the earliest time at which a message can have been sent, given the time `handled` at which this process
    /// read it. Normally that is `handled` itself. Shortly after a pause of the process it is the start of the pause,
    /// because the message may have waited in a socket.
    #[must_use]
    pub fn earliest_sent(&self, handled: Instant) -> Instant {
        let last = self.with_checked_state(|state, _| state.last);
        last.filter(|(from, to)| *from < handled && handled < *to + PAUSE_BACKLOG).map_or(handled, |(from, _)| from)
    }

    /// Returns the time since which posts of alerts may have been lost in a long pause. Each such pause is reported
    /// once, and later calls return `None`.
    ///
    /// A forward jump of the wall clock counts as a pause too. The monotonic clock stands still while the machine is
    /// suspended, but alerts expire all the same.
    #[must_use]
    pub fn take_missed_posts(&self) -> Option<Time> {
        self.with_checked_state(|state, _| state.missed_since.take())
    }

    fn with_checked_state<T>(&self, read: impl FnOnce(&mut State, (Instant, Time)) -> T) -> T {
        let mut state = self.state.lock();
        let now = self.clock.monotonic();
        let wall_now = self.clock.now();

        if let Some((at, wall)) = state.beat {
            let gap = now.saturating_duration_since(at);
            if gap > PAUSE_MIN {
                state.is_repeated = state.last.is_some_and(|(_, woke_at)| at < woke_at + PAUSE_BACKLOG);
                state.last = Some((at, now));
                state.beat = Some((now, wall_now));
                self.woken.notify_one();
            }

            if gap > PAUSE_LOSES_POSTS || wall_now - wall > delta(PAUSE_LOSES_POSTS) {
                state.missed_since.get_or_insert(wall);
                state.beat = Some((now, wall_now));
            }
        }

        read(&mut state, (now, wall_now))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use chrono::TimeDelta;

    use super::*;
    use crate::base::clock::Correction;

    fn longest_wait(pauses: &Pauses) -> Duration {
        let now = pauses.clock.monotonic();
        now - pauses.earliest_sent(now)
    }

    fn pauses() -> (Pauses, Correction) {
        let correction = Correction::default();
        (Pauses::new(&Clock::simulated(Time::UNIX_EPOCH).corrected(correction.clone())), correction)
    }

    async fn pass(seconds: u64) {
        tokio::time::advance(Duration::from_secs(seconds)).await;
    }

    #[tokio::test(start_paused = true)]
    async fn shortly_after_a_pause_a_message_may_have_been_sent_at_its_start() {
        let (pauses, _) = pauses();
        pass(60).await;
        assert_eq!((longest_wait(&pauses), pauses.take_missed_posts()), (Duration::ZERO, None), "nobody beats");

        pauses.beat();
        pass(1).await;
        assert_eq!(pauses.woke_at(), None);

        pass(29).await;
        for second in 30..35 {
            assert_eq!(longest_wait(&pauses).as_secs(), second);
            pass(1).await;
            pauses.beat();
        }
        assert_eq!(longest_wait(&pauses), Duration::ZERO);
    }

    #[tokio::test(start_paused = true)]
    async fn heartbeats_keep_to_the_slots_of_the_timers_and_reveal_only_a_pause() {
        let (pauses, _) = pauses();
        let began = pauses.clock.monotonic();
        tokio::time::sleep(Duration::from_millis(100)).await;
        tokio::spawn(pauses.clone().keep_beating());

        let mut beats = Vec::new();
        for _ in 0..8 {
            tokio::time::sleep(Duration::from_millis(500)).await;
            beats.extend(pauses.state.lock().beat.map(|(at, _)| (at - began).as_millis()));
        }
        beats.dedup();
        // Each is a millisecond before a multiple of 64.
        assert_eq!(beats, [100, 831, 1535, 2239, 2943, 3647]);
        assert_eq!(pauses.woke_at(), None);

        pass(1).await;
        assert_eq!(pauses.woke_at(), Some(pauses.clock.monotonic()));
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_long_pause_loses_posts_and_it_is_reported_once() {
        let (pauses, _) = pauses();
        pauses.beat();
        pass(8).await;
        assert!(pauses.woke_at().is_some() && pauses.take_missed_posts().is_none());

        pass(42).await;
        assert_eq!(pauses.take_missed_posts(), Some(Time::UNIX_EPOCH + TimeDelta::seconds(8)));
        assert_eq!(pauses.take_missed_posts(), None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_forward_jump_of_the_wall_clock_counts_as_lost_posts_but_not_as_a_delay() {
        let (pauses, correction) = pauses();
        pauses.beat();
        correction.set(TimeDelta::seconds(600));
        assert_eq!((pauses.take_missed_posts(), longest_wait(&pauses)), (Some(Time::UNIX_EPOCH), Duration::ZERO));

        correction.set(TimeDelta::zero());
        assert_eq!(pauses.take_missed_posts(), None);
    }
}
