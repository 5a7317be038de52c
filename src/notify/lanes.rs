//! Limits concurrent attempts and queues the rest fairly. Pure.
//!
//! Each integration of each receiver is a lane: a FIFO queue with its own limit, so that a slow receiver fills only its
//! lane. Under the limit for all lanes they are served round-robin. An idle lane may always start one job, however many
//! other receivers hang.
//!
//! A lane is down when two of its jobs have failed since the last success. Then the jobs probe it one at a time, and
//! the first success releases all. Untried jobs go first, because a refusal may be specific to one message.

use std::{
    collections::{HashMap, VecDeque, hash_map},
    hash::Hash,
    sync::Arc,
    time::Duration,
};

use tokio::time::Instant;

/// Concurrent attempts over all lanes. An idle lane may start one beyond it.
const RUNNING_MAX: usize = 256;
/// Concurrent attempts for one integration.
const RUNNING_PER_LANE_MAX: usize = 64;
/// While a lane is down, the wait between a failure and an untried job.
const PAUSE: Duration = Duration::from_secs(1);
/// The shortest wait before a failed job probes. The wait is a third of the outage so far, which approximates the
/// back-off.
const PAUSE_MIN: Duration = Duration::from_millis(500);
/// A probe that is unanswered for this long no longer delays the next one.
const UNANSWERED: Duration = Duration::from_secs(10);

/// Which integration of which receiver.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Lane {
    pub receiver: Arc<str>,
    pub kind: &'static str,
    pub index: usize,
}

#[derive(Debug)]
struct LaneState<J> {
    /// Queued jobs that have not failed.
    new: VecDeque<J>,
    retries: VecDeque<J>,
    running: usize,
    in_rotation: bool,
    /// Jobs whose last attempt failed, and whether another job's success has already triggered their retry. If they
    /// fail after that, the message is at fault and not the receiver.
    failing: HashMap<J, bool>,
    /// The first that failed since the last success.
    first: Option<J>,
    outage: Option<Outage>,
}

#[derive(Clone, Copy, Debug)]
struct Outage {
    since: Instant,
    /// When the last attempt began.
    tried_at: Instant,
    /// The earliest start of a job that has failed.
    next_at: Instant,
    /// The earliest start of an untried job.
    new_at: Instant,
}

/// Jobs that run or wait. `J` is whatever the caller needs to start one.
#[derive(Debug)]
pub struct Lanes<J> {
    states: HashMap<Lane, LaneState<J>>,
    /// Lanes with queued jobs, each once, in round-robin order.
    rotation: VecDeque<Lane>,
    running: usize,
    running_max: usize,
    per_lane_max: usize,
}

impl<J> Default for Lanes<J> {
    fn default() -> Self {
        Self::with_limits(RUNNING_MAX, RUNNING_PER_LANE_MAX)
    }
}

impl<J> Default for LaneState<J> {
    fn default() -> Self {
        LaneState {
            new: VecDeque::new(),
            retries: VecDeque::new(),
            running: 0,
            in_rotation: false,
            failing: HashMap::new(),
            first: None,
            outage: None,
        }
    }
}

impl<J> LaneState<J> {
    fn has_waiting(&self) -> bool {
        !self.new.is_empty() || !self.retries.is_empty()
    }

    /// When the next waiting job may start, as far as an outage is concerned; `None`: at once, or there is none.
    fn waits_until(&self) -> Option<Instant> {
        let outage = self.outage.filter(|_| self.has_waiting())?;
        let due = if self.new.is_empty() { outage.next_at } else { outage.new_at.min(outage.next_at) };
        let answered = if self.running == 0 { due } else { outage.tried_at + UNANSWERED };
        Some(due.max(answered))
    }

    fn is_idle(&self) -> bool {
        self.running == 0 && !self.has_waiting() && self.failing.is_empty()
    }
}

impl<J> Lanes<J> {
    #[must_use]
    pub fn with_limits(running_max: usize, per_lane_max: usize) -> Self {
        Lanes {
            states: HashMap::new(),
            rotation: VecDeque::new(),
            running: 0,
            running_max,
            per_lane_max: per_lane_max.max(1),
        }
    }

    /// The number of running attempts.
    #[must_use]
    pub fn running(&self) -> usize {
        self.running
    }
}

impl<J: Clone + Eq + Hash> Lanes<J> {
    /// Returns `job` if it may start at once; otherwise queues it.
    pub fn enter(&mut self, lane: &Lane, job: J) -> Option<J> {
        let state = match self.states.entry(lane.clone()) {
            hash_map::Entry::Occupied(known) => known.into_mut(),
            hash_map::Entry::Vacant(free) => free.insert(LaneState::default()),
        };
        let allowed = state.running < self.per_lane_max && (self.running < self.running_max || state.running == 0);
        if allowed && !state.has_waiting() && state.outage.is_none() {
            state.running += 1;
            self.running += 1;
            return Some(job);
        }
        if state.failing.contains_key(&job) {
            state.retries.push_back(job);
        } else {
            state.new.push_back(job);
        }
        if !state.in_rotation {
            state.in_rotation = true;
            self.rotation.push_back(lane.clone());
        }
        None
    }

    /// A job of this lane has ended.
    pub fn leave(&mut self, lane: &Lane) {
        if let Some(state) = self.states.get_mut(lane) {
            state.running = state.running.saturating_sub(1);
            self.running = self.running.saturating_sub(1);
            if state.is_idle() {
                self.states.remove(lane);
            }
        }
    }

    /// The next waiting job that may start now, and its lane; it counts as running from here on.
    pub fn start_next(&mut self, now: Instant) -> Option<(Lane, J)> {
        for _ in 0..self.rotation.len() {
            let lane = self.rotation.pop_front()?;
            let Some(state) = self.states.get_mut(&lane) else { continue };
            let allowed = state.running < self.per_lane_max && (self.running < self.running_max || state.running == 0);
            let is_time = state.waits_until().is_none_or(|until| until <= now);
            let job =
                if allowed && is_time { state.new.pop_front().or_else(|| state.retries.pop_front()) } else { None };
            if job.is_some() {
                state.running += 1;
                self.running += 1;
                if let Some(outage) = &mut state.outage {
                    outage.tried_at = now;
                }
            }
            state.in_rotation = state.has_waiting();
            if state.in_rotation {
                self.rotation.push_back(lane.clone());
            }
            if let Some(job) = job {
                return Some((lane, job));
            }
        }
        None
    }

    /// The earliest time at which a lane that is down and has queued jobs may probe.
    #[must_use]
    pub fn next_try(&self) -> Option<Instant> {
        self.rotation.iter().filter_map(|lane| self.states.get(lane)?.waits_until()).min()
    }

    /// Records a retryable failure. A lane that is down waits at most `longest` between probes.
    pub fn failed(&mut self, lane: &Lane, job: &J, now: Instant, longest: Duration) {
        let state = self.states.entry(lane.clone()).or_default();
        state.failing.entry(job.clone()).or_insert(false);
        let is_another = state.first.get_or_insert_with(|| job.clone()) != job;
        if !is_another && state.outage.is_none() {
            return;
        }
        let before = state.outage.unwrap_or(Outage { since: now, tried_at: now, next_at: now, new_at: now });
        let pause = (now.saturating_duration_since(before.since) / 3).max(PAUSE_MIN).min(longest);
        state.outage = Some(Outage { next_at: now + pause, new_at: now + PAUSE, ..before });
    }

    /// Records a success. Returns the jobs that failed before and should be retried at once.
    pub fn succeeded(&mut self, lane: &Lane, job: &J) -> Vec<J> {
        let Some(state) = self.states.get_mut(lane) else { return Vec::new() };
        (state.first, state.outage) = (None, None);
        if state.failing.is_empty() {
            return Vec::new();
        }
        state.failing.remove(job);
        let woken = state.failing.iter_mut().filter(|(_, was_retried)| !**was_retried);
        let woken = woken.map(|(job, was_retried)| {
            *was_retried = true;
            job.clone()
        });
        woken.collect()
    }

    /// Forgets the failure of a job that will not be retried.
    pub fn forget(&mut self, lane: &Lane, job: &J) {
        if let Some(state) = self.states.get_mut(lane) {
            state.failing.remove(job);
            if state.is_idle() {
                self.states.remove(lane);
            }
        }
    }

    /// Whether the lane is in an outage.
    #[must_use]
    pub fn is_down(&self, lane: &Lane) -> bool {
        self.states.get(lane).is_some_and(|state| state.outage.is_some())
    }

    /// Forgets all failures and outages.
    pub fn reset(&mut self) {
        for state in self.states.values_mut() {
            (state.first, state.outage) = (None, None);
            state.failing.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lane(name: &str) -> Lane {
        Lane { receiver: name.into(), kind: "webhook", index: 0 }
    }

    fn now() -> Instant {
        crate::clock::Clock::system().monotonic()
    }

    fn seconds(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    /// Jobs of the lane `a` that start at this moment.
    fn started(lanes: &mut Lanes<i32>, at: Instant) -> Vec<i32> {
        std::iter::from_fn(|| lanes.start_next(at)).map(|(_, job)| job).collect()
    }

    fn fail(lanes: &mut Lanes<i32>, job: i32, at: Instant) {
        lanes.failed(&lane("a"), &job, at, seconds(30));
        lanes.leave(&lane("a"));
    }

    #[test]
    fn while_a_receiver_is_down_its_jobs_probe_it_one_at_a_time() {
        let (mut lanes, start) = (Lanes::default(), now());
        for job in [1, 2, 3] {
            assert_eq!(lanes.enter(&lane("a"), job), Some(job));
        }
        for job in [1, 2, 3] {
            fail(&mut lanes, job, start);
        }
        for job in [1, 2, 3] {
            assert_eq!(lanes.enter(&lane("a"), job), None);
        }
        assert_eq!(lanes.next_try(), Some(start + PAUSE_MIN));
        assert!(started(&mut lanes, start + PAUSE_MIN / 2).is_empty());
        assert_eq!(started(&mut lanes, start + seconds(9)), [1]);
        fail(&mut lanes, 1, start + seconds(9));
        assert_eq!(lanes.enter(&lane("a"), 1), None);
        assert!(started(&mut lanes, start + seconds(11)).is_empty());
        assert_eq!(started(&mut lanes, start + seconds(12)), [2]);
        assert_eq!(lanes.succeeded(&lane("a"), &2).len(), 2);
        lanes.leave(&lane("a"));
        assert_eq!(started(&mut lanes, start + seconds(12)), [3, 1], "the first success lets all go on");
    }

    #[test]
    fn what_was_never_tried_does_not_wait_for_what_is_refused() {
        let (mut lanes, start) = (Lanes::default(), now());
        for job in [1, 2] {
            lanes.enter(&lane("a"), job);
        }
        for job in [1, 2] {
            fail(&mut lanes, job, start);
        }
        assert_eq!(lanes.enter(&lane("a"), 1), None);
        assert_eq!(started(&mut lanes, start + seconds(60)), [1]);
        fail(&mut lanes, 1, start + seconds(60));
        let start = start + seconds(60);
        for job in [1, 2, 9] {
            assert_eq!(lanes.enter(&lane("a"), job), None);
        }
        assert_eq!(started(&mut lanes, start + PAUSE), [9]);
        assert_eq!(lanes.succeeded(&lane("a"), &9).len(), 2);
        assert_eq!(started(&mut lanes, start + PAUSE), [1, 2]);
        for job in [1, 2] {
            fail(&mut lanes, job, start + PAUSE);
        }
        assert!(lanes.succeeded(&lane("a"), &9).is_empty(), "the receiver takes others, and refuses these");
    }

    #[test]
    fn an_attempt_that_is_never_answered_does_not_hold_up_the_next() {
        let (mut lanes, start) = (Lanes::default(), now());
        for job in [1, 2] {
            lanes.enter(&lane("a"), job);
        }
        for job in [1, 2] {
            fail(&mut lanes, job, start);
        }
        for job in [1, 2] {
            lanes.enter(&lane("a"), job);
        }
        assert_eq!(started(&mut lanes, start + seconds(1)), [1]);
        assert!(started(&mut lanes, start + seconds(10)).is_empty());
        assert_eq!(started(&mut lanes, start + seconds(11)), [2]);
    }

    #[test]
    fn a_full_lane_does_not_stop_another() {
        let mut lanes = Lanes::with_limits(100, 2);
        let slow: Vec<_> = (0..5).filter_map(|job| lanes.enter(&lane("slow"), job)).collect();
        assert_eq!(slow, [0, 1]);
        assert_eq!(lanes.enter(&lane("good"), 10), Some(10));
        assert_eq!(lanes.running(), 3);
    }

    #[test]
    fn with_everything_taken_each_idle_lane_may_still_run_one() {
        let mut lanes = Lanes::with_limits(2, 2);
        assert_eq!((lanes.enter(&lane("a"), 1), lanes.enter(&lane("a"), 2)), (Some(1), Some(2)));
        assert_eq!((lanes.enter(&lane("b"), 3), lanes.enter(&lane("b"), 4)), (Some(3), None));
        assert_eq!(lanes.start_next(now()), None);
        lanes.leave(&lane("b"));
        assert_eq!(lanes.start_next(now()), Some((lane("b"), 4)));
    }

    #[test]
    fn lanes_take_turns_and_each_is_served_in_order() {
        let mut lanes = Lanes::with_limits(2, 2);
        for (name, job) in [("a", 1), ("a", 2), ("a", 3), ("a", 4), ("b", 5), ("b", 6)] {
            lanes.enter(&lane(name), job);
        }
        // a runs 1 and 2, b runs 5.
        let mut order = Vec::new();
        for done in ["a", "b", "a", "a", "a"] {
            lanes.leave(&lane(done));
            order.extend(std::iter::from_fn(|| lanes.start_next(now())).map(|(_, job)| job));
        }
        assert_eq!(order.len(), 3);
        assert!(order.iter().position(|j| *j == 3) < order.iter().position(|j| *j == 4));
        assert!(order.contains(&6));
    }

    #[test]
    fn a_lane_that_nobody_uses_is_forgotten() {
        let mut lanes = Lanes::with_limits(2, 2);
        lanes.enter(&lane("a"), 1);
        lanes.leave(&lane("a"));
        assert!(lanes.states.is_empty() && lanes.running() == 0);
    }
}
