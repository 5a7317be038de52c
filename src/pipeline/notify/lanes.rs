//! Limits concurrent attempts, and spaces the retries of groups that can wait. Pure.
//!
//! Each integration of each receiver is a lane, which runs a few dozen attempts at once so that a burst reuses its
//! connections. That is an economy and no right of way: a job that has waited for [`LANE_WAIT_MAX`] starts beside the
//! others, so groups that hang or fail delay no other. The only hard limit is that of the file descriptors.

use std::{
    collections::{HashMap, HashSet, VecDeque},
    hash::Hash,
    sync::Arc,
};

use tokio::time::Instant;

use crate::base::{
    durations::{LANE_WAIT_MAX, PROBE_GAP},
    shrink::shrink,
};

/// Concurrent attempts for one integration, while none has to wait for long.
const RUNNING_PER_LANE: usize = 64;
/// Concurrent attempts in all, if the descriptors allow it.
const RUNNING_MAX: usize = 4096;
/// Further attempts that only the floor may start.
const RESERVE: usize = 64;

/// Which integration of which receiver.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Lane {
    pub receiver: Arc<str>,
    pub kind: &'static str,
    pub index: usize,
}

#[derive(Debug)]
struct LaneState<J> {
    /// The waiting jobs with their arrival: first attempts, then retries.
    queues: [VecDeque<(J, Instant)>; 2],
    running: usize,
    /// Jobs whose last attempt failed, and whether another job's success has already triggered their retry. If they
    /// fail after that, the message is at fault and not the receiver.
    failing: HashMap<J, bool>,
    /// Those of them that share probes, and the last turn that was given out.
    probing: HashSet<J>,
    last_probe: Option<Instant>,
}

/// Jobs that run or wait. `J` is whatever the caller needs to start one.
#[derive(Debug)]
pub struct Lanes<J> {
    states: HashMap<Lane, LaneState<J>>,
    /// Lanes with waiting jobs, each once, in round-robin order.
    rotation: VecDeque<Lane>,
    /// The jobs in the queues that still wait.
    waiting: HashSet<J>,
    running: usize,
    running_max: usize,
}

impl<J> Default for LaneState<J> {
    fn default() -> Self {
        LaneState {
            queues: Default::default(),
            running: 0,
            failing: HashMap::new(),
            probing: HashSet::new(),
            last_probe: None,
        }
    }
}

impl<J> LaneState<J> {
    fn has_queue(&self) -> bool {
        self.queues.iter().any(|queue| !queue.is_empty())
    }

    fn is_idle(&self) -> bool {
        self.running == 0 && !self.has_queue() && self.failing.is_empty()
    }
}

impl<J: Clone + Eq + Hash> Lanes<J> {
    /// Attempts get a third of the descriptors: the web server may take half.
    #[must_use]
    pub fn new(open_files_max: Option<u64>) -> Self {
        let third = open_files_max.map_or(usize::MAX, |max| usize::try_from(max / 3).unwrap_or(usize::MAX));
        Lanes {
            states: HashMap::new(),
            rotation: VecDeque::new(),
            waiting: HashSet::new(),
            running: 0,
            running_max: third.min(RUNNING_MAX),
        }
    }

    /// The number of running attempts.
    #[must_use]
    pub fn running(&self) -> usize {
        self.running
    }

    /// Whether there is room for a first attempt, and for a retry. Retries leave half of all slots to first attempts.
    fn room(&self) -> [bool; 2] {
        [self.running < self.running_max, self.running < self.running_max / 2]
    }

    /// Returns whether `job` may start at once; otherwise queues it.
    pub fn enter(&mut self, lane: &Lane, job: &J, now: Instant) -> bool {
        let room = self.room();
        let state = self.states.entry(lane.clone()).or_default();
        let queue = usize::from(state.failing.contains_key(job));

        let is_next = state.queues[..=queue].iter().all(VecDeque::is_empty);
        if is_next && room[queue] && state.running < RUNNING_PER_LANE {
            state.running += 1;
            self.running += 1;
            return true;
        }

        if !state.has_queue() {
            self.rotation.push_back(lane.clone());
        }
        state.queues[queue].push_back((job.clone(), now));
        self.waiting.insert(job.clone());
        false
    }

    /// Starts a waiting job out of turn. Returns `false` if even the reserve is used up; an idle lane may always run
    /// one.
    pub fn force(&mut self, lane: &Lane, job: &J) -> bool {
        let state = self.states.entry(lane.clone()).or_default();
        let has_room = self.running < self.running_max + RESERVE || state.running == 0;
        if !has_room || !self.waiting.remove(job) {
            return false;
        }

        state.running += 1;
        self.running += 1;
        true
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
        let room = self.room();
        for _ in 0..self.rotation.len() {
            let lane = self.rotation.pop_front()?;
            let Some(state) = self.states.get_mut(&lane) else { continue };

            let has_slot = state.running < RUNNING_PER_LANE;
            let mut job = None;
            for (queue, has_room) in state.queues.iter_mut().zip(room) {
                // A job that was started out of turn is still in its queue.
                while queue.pop_front_if(|(job, _)| !self.waiting.contains(job)).is_some() {}
                if job.is_none() && has_room {
                    job = queue.pop_front_if(|(_, since)| has_slot || *since + LANE_WAIT_MAX <= now);
                }
            }

            if state.has_queue() {
                self.rotation.push_back(lane.clone());
            }
            if let Some((job, _)) = job {
                self.waiting.remove(&job);
                state.running += 1;
                self.running += 1;
                return Some((lane, job));
            }
        }
        None
    }

    /// Records a retryable failure.
    pub fn failed(&mut self, lane: &Lane, job: &J) {
        self.states.entry(lane.clone()).or_default().failing.entry(job.clone()).or_insert(false);
    }

    /// The turn of a failed job that can wait, from `at` on. However many there are, a receiver that is dead for days
    /// gets few requests, and the first that succeeds releases all.
    pub fn share_probe(&mut self, lane: &Lane, job: &J, at: Instant) -> Instant {
        let state = self.states.entry(lane.clone()).or_default();
        let turn = match state.last_probe {
            Some(last) if !state.probing.is_empty() => at.max(last + PROBE_GAP),
            _ => at,
        };

        state.probing.insert(job.clone());
        state.last_probe = Some(turn);
        turn
    }

    /// Returns whether the job shared probes.
    pub fn stop_sharing(&mut self, lane: &Lane, job: &J) -> bool {
        self.states.get_mut(lane).is_some_and(|state| state.probing.remove(job))
    }

    /// Records a success. Returns the jobs that failed before and should be retried at once.
    pub fn succeeded(&mut self, lane: &Lane, job: &J) -> Vec<J> {
        let Some(state) = self.states.get_mut(lane).filter(|state| !state.failing.is_empty()) else {
            return Vec::new();
        };

        state.failing.remove(job);
        let is_probe = state.probing.remove(job);

        let mut woken = Vec::new();
        for (job, was_retried) in &mut state.failing {
            if !*was_retried || (is_probe && state.probing.contains(job)) {
                *was_retried = true;
                state.probing.remove(job);
                woken.push(job.clone());
            }
        }

        if !woken.is_empty() {
            state.last_probe = None;
        }
        woken
    }

    /// Forgets the failure of a job that will not be retried.
    pub fn forget(&mut self, lane: &Lane, job: &J) {
        if let Some(state) = self.states.get_mut(lane) {
            state.failing.remove(job);
            state.probing.remove(job);
            if state.is_idle() {
                self.states.remove(lane);
            }
        }
    }

    /// Frees the capacity that an alert storm has left behind.
    pub fn shrink(&mut self) {
        shrink!(self.waiting);
        for state in self.states.values_mut() {
            for queue in &mut state.queues {
                shrink!(*queue);
            }
            shrink!(state.failing);
            shrink!(state.probing);
        }
    }

    /// Forgets all failures.
    pub fn reset(&mut self) {
        for state in self.states.values_mut() {
            state.failing.clear();
            state.probing.clear();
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
        crate::base::clock::Clock::system().monotonic()
    }

    /// How many of the jobs start at once.
    fn enter(lanes: &mut Lanes<usize>, name: &str, jobs: std::ops::Range<usize>, at: Instant) -> usize {
        jobs.filter(|job| lanes.enter(&lane(name), job, at)).count()
    }

    fn started(lanes: &mut Lanes<usize>, at: Instant) -> Vec<usize> {
        std::iter::from_fn(|| lanes.start_next(at)).map(|(_, job)| job).collect()
    }

    #[test]
    fn a_full_lane_stops_no_other_and_its_own_jobs_only_briefly() {
        let mut lanes = Lanes::new(None);
        let at = now();
        assert_eq!((enter(&mut lanes, "a", 0..67, at), enter(&mut lanes, "b", 100..101, at)), (64, 1));

        lanes.leave(&lane("a"));
        assert_eq!(started(&mut lanes, at), [64]);
        assert_eq!(started(&mut lanes, at + LANE_WAIT_MAX), [65, 66]);
    }

    #[test]
    fn at_the_limit_of_descriptors_lanes_take_turns_and_retries_wait() {
        let mut lanes = Lanes::new(Some(12));
        let at = now();
        lanes.failed(&lane("a"), &9);
        assert_eq!(enter(&mut lanes, "a", 0..4, at), 4);
        assert_eq!(enter(&mut lanes, "a", 9..12, at) + enter(&mut lanes, "b", 20..22, at), 0);
        assert!(started(&mut lanes, at + LANE_WAIT_MAX).is_empty());

        for _ in 0..4 {
            lanes.leave(&lane("a"));
        }
        assert_eq!(started(&mut lanes, at), [10, 20, 11, 21]);

        for name in ["a", "b", "b"] {
            lanes.leave(&lane(name));
        }
        assert_eq!(started(&mut lanes, at), [9]);
    }

    #[test]
    fn the_floor_has_a_reserve_and_starts_a_job_once() {
        let mut lanes = Lanes::new(Some(0));
        let at = now();
        assert_eq!(enter(&mut lanes, "a", 0..100, at), 0);
        assert_eq!((0..100).filter(|job| lanes.force(&lane("a"), job)).count(), RESERVE);

        lanes.leave(&lane("a"));
        assert!(!lanes.force(&lane("a"), &0) && lanes.force(&lane("a"), &99));
    }

    #[test]
    fn a_success_wakes_the_failed_jobs_once_and_an_unused_lane_is_forgotten() {
        let mut lanes = Lanes::new(None);
        let a = lane("a");
        lanes.failed(&a, &1);
        assert_eq!((lanes.succeeded(&a, &2), lanes.succeeded(&a, &3)), (vec![1], vec![]));

        lanes.forget(&a, &1);
        assert!(lanes.states.is_empty());
    }
}
