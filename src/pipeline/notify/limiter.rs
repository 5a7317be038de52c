//! Limits how many attempts to send notifications run at once, and spaces out the retries of groups without unmuted
//! firing alerts. A *job* is one group's notification to one integration. Pure.
//!
//! Each integration of each receiver runs a few dozen attempts at once, so that a burst reuses its connections. That
//! limit is soft: a job that has been queued for two seconds starts regardless, so groups that hang or fail delay no
//! other. The only hard limit is the total, which follows from the number of file descriptors.

use std::{
    collections::{HashMap, HashSet, VecDeque},
    hash::Hash,
    sync::Arc,
};

use tokio::time::Instant;

use crate::base::{
    durations::{PROBE_GAP, SLOT_WAIT_MAX},
    shrink::shrink,
};

/// The number of notifications that one integration sends at once. The limit is soft: a notification that has been
/// queued too long starts anyway.
const RUNNING_PER_INTEGRATION: usize = 64;
/// The maximum number of concurrent attempts of all integrations, if there are enough file descriptors.
const RUNNING_MAX: usize = 4096;
/// The number of extra attempts to send that may run when the total limit on concurrent attempts is reached. Only
/// notifications that have been queued past their deadline may use them.
const RESERVE: usize = 64;

/// Identifies one integration of one receiver.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct IntegrationKey {
    pub receiver: Arc<str>,
    pub kind: &'static str,
    pub index: usize,
}

#[derive(Debug)]
struct IntegrationState<J> {
    /// The notifications that wait to start, each with the time at which it was queued. Queue 0 has first attempts, and
    /// queue 1 retries.
    queues: [VecDeque<(J, Instant)>; 2],
    /// For each of `queues`, whether the integration is in its rotation. It is while the queue has a notification.
    is_in_rotation: [bool; 2],
    running: usize,
    /// The notifications whose last attempt failed. When another notification to this integration succeeds, those
    /// without the flag are retried early, and their flag is set. If one fails again then, its message is at fault and
    /// not the receiver.
    failing: HashMap<J, bool>,
    /// The notifications that keep failing and whose groups have no unmuted firing alert. They are retried in turns, to
    /// test whether the receiver is back: see [`AttemptLimiter::share_probe`].
    probing: HashSet<J>,
    /// The retry time that was last assigned to a failed notification of a group without unmuted firing alerts. Such
    /// retries are spaced out: the next one comes at least [`PROBE_GAP`] later.
    last_probe: Option<Instant>,
}

/// Limits how many attempts to send notifications run at once, for each integration and in total, and queues the rest.
/// `J` is the caller's identifier of a notification, which is called a job here.
#[derive(Debug)]
pub struct AttemptLimiter<J> {
    states: HashMap<IntegrationKey, IntegrationState<J>>,
    /// The integrations that have queued notifications, each once, in the round-robin order in which they are served.
    /// First attempts and retries have a rotation each, so that the kind without room costs no search.
    rotations: [VecDeque<IntegrationKey>; 2],
    /// The notifications that are queued and have not been started yet, of all integrations.
    waiting: HashSet<J>,
    running: usize,
    running_max: usize,
}

impl<J> Default for IntegrationState<J> {
    fn default() -> Self {
        IntegrationState {
            queues: Default::default(),
            is_in_rotation: [false; 2],
            running: 0,
            failing: HashMap::new(),
            probing: HashSet::new(),
            last_probe: None,
        }
    }
}

impl<J: Eq + Hash> IntegrationState<J> {
    fn is_idle(&self) -> bool {
        self.running == 0 && !self.is_in_rotation.contains(&true) && self.failing.is_empty()
    }

    /// Drops from the front of the queues the jobs that are not `waiting`, because they have started out of turn.
    fn skip_started(&mut self, waiting: &HashSet<J>) {
        for queue in &mut self.queues {
            while queue.pop_front_if(|(job, _)| !waiting.contains(job)).is_some() {}
        }
    }
}

impl<J: Clone + Eq + Hash> AttemptLimiter<J> {
    /// Creates a limiter that lets attempts use a third of `open_files_max`, the process's limit on file descriptors.
    /// It takes no more because the web server may use half.
    #[must_use]
    pub fn new(open_files_max: Option<u64>) -> Self {
        let third = open_files_max.map_or(usize::MAX, |max| usize::try_from(max / 3).unwrap_or(usize::MAX));
        AttemptLimiter {
            states: HashMap::new(),
            rotations: Default::default(),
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

    /// Returns two flags: whether a first attempt to send may start, and whether a retry may. Only the total limit on
    /// concurrent attempts is checked. Retries start only below half of it, to leave room for first attempts.
    fn room(&self) -> [bool; 2] {
        [self.running < self.running_max, self.running < self.running_max / 2]
    }

    /// Counts an attempt for the notification `job` as running and returns `true`, if the limits let it start at once.
    /// Otherwise queues it and returns `false`.
    pub fn enter(&mut self, integration_key: &IntegrationKey, job: &J, now: Instant) -> bool {
        let room = self.room();
        let state = self.states.entry(integration_key.clone()).or_default();
        let queue = usize::from(state.failing.contains_key(job));

        let is_next = state.queues[..=queue].iter().all(VecDeque::is_empty);
        if is_next && room[queue] && state.running < RUNNING_PER_INTEGRATION {
            state.running += 1;
            self.running += 1;
            return true;
        }

        if !state.is_in_rotation[queue] {
            state.is_in_rotation[queue] = true;
            self.rotations[queue].push_back(integration_key.clone());
        }
        state.queues[queue].push_back((job.clone(), now));
        self.waiting.insert(job.clone());
        false
    }

    /// Lets the queued notification `job` start at once, ahead of the queue. It may exceed the total limit on
    /// concurrent attempts by up to `RESERVE`, or by more if its integration has no running attempt. Returns `false` if
    /// `job` is not queued or may not start.
    pub fn force(&mut self, integration_key: &IntegrationKey, job: &J) -> bool {
        let state = self.states.entry(integration_key.clone()).or_default();
        let has_room = self.running < self.running_max + RESERVE || state.running == 0;
        if !has_room || !self.waiting.remove(job) {
            return false;
        }

        state.skip_started(&self.waiting);
        state.running += 1;
        self.running += 1;
        true
    }

    /// Whether the total limit lets a first attempt start.
    #[must_use]
    pub fn has_room(&self) -> bool {
        self.room()[0]
    }

    /// Counts an attempt as running that has had its turn already, and has left to wait for memory.
    pub fn reenter(&mut self, integration_key: &IntegrationKey) {
        self.states.entry(integration_key.clone()).or_default().running += 1;
        self.running += 1;
    }

    /// Records that one of the integration's attempts has ended, so that it no longer counts against the limits.
    pub fn leave(&mut self, integration_key: &IntegrationKey) {
        if let Some(state) = self.states.get_mut(integration_key) {
            state.running = state.running.saturating_sub(1);
            self.running = self.running.saturating_sub(1);
            if state.is_idle() {
                self.states.remove(integration_key);
            }
        }
    }

    /// Dequeues the next notification that the limits allow to start at `now`, counts it as running, and returns it
    /// with its integration. `None` if none may start.
    pub fn start_next(&mut self, now: Instant) -> Option<(IntegrationKey, J)> {
        let room = self.room();
        (0..room.len()).filter(|queue| room[*queue]).find_map(|queue| self.start_from(queue, now))
    }

    /// Starts a notification from the queue with the index `queue` of the next integration that has one ready.
    fn start_from(&mut self, queue: usize, now: Instant) -> Option<(IntegrationKey, J)> {
        for _ in 0..self.rotations[queue].len() {
            let integration_key = self.rotations[queue].pop_front()?;
            let Some(state) = self.states.get_mut(&integration_key) else { continue };

            let has_slot = state.running < RUNNING_PER_INTEGRATION;
            let next = state.queues[queue].pop_front_if(|(_, since)| has_slot || *since + SLOT_WAIT_MAX <= now);
            if let Some((job, _)) = &next {
                self.waiting.remove(job);
                state.skip_started(&self.waiting);
                state.running += 1;
                self.running += 1;
            }

            state.is_in_rotation[queue] = !state.queues[queue].is_empty();
            if state.is_in_rotation[queue] {
                self.rotations[queue].push_back(integration_key.clone());
            } else if state.is_idle() {
                self.states.remove(&integration_key);
            }

            if let Some((job, _)) = next {
                return Some((integration_key, job));
            }
        }
        None
    }

    /// Records that the notification `job` has failed and will be retried. Its next attempt queues behind first
    /// attempts.
    pub fn failed(&mut self, integration_key: &IntegrationKey, job: &J) {
        self.states.entry(integration_key.clone()).or_default().failing.entry(job.clone()).or_insert(false);
    }

    /// Returns the earliest retry time for a failed notification whose group has no unmuted firing alert, so that an
    /// integration's retries of this kind are at least [`PROBE_GAP`] apart. `None` if there is no other such retry.
    ///
    /// A receiver that is down for days thus gets few requests, however many notifications wait. After the first
    /// success, all are retried at once.
    pub fn probe_turn(&self, integration_key: &IntegrationKey) -> Option<Instant> {
        let state = self.states.get(integration_key).filter(|state| !state.probing.is_empty())?;
        Some(state.last_probe? + PROBE_GAP)
    }

    /// Records that `job` has taken a turn for its retry at `at`: see [`Self::probe_turn`].
    pub fn share_probe(&mut self, integration_key: &IntegrationKey, job: &J, at: Instant) {
        let state = self.states.entry(integration_key.clone()).or_default();
        state.probing.insert(job.clone());
        state.last_probe = Some(at);
    }

    /// Stops spacing out the retries of the notification `job`, for example because its group fires again. Returns
    /// whether [`Self::share_probe`] had been spacing them out.
    pub fn stop_sharing(&mut self, integration_key: &IntegrationKey, job: &J) -> bool {
        self.states.get_mut(integration_key).is_some_and(|state| state.probing.remove(job))
    }

    /// Records that the notification `job` was delivered, which shows that the receiver works. Returns the
    /// integration's failed notifications that should therefore be retried at once.
    pub fn succeeded(&mut self, integration_key: &IntegrationKey, job: &J) -> Vec<J> {
        let Some(state) = self.states.get_mut(integration_key).filter(|state| !state.failing.is_empty()) else {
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

    /// Forgets that the notification `job` has failed, because it will not be retried.
    pub fn forget(&mut self, integration_key: &IntegrationKey, job: &J) {
        if let Some(state) = self.states.get_mut(integration_key) {
            state.failing.remove(job);
            state.probing.remove(job);
            if state.is_idle() {
                self.states.remove(integration_key);
            }
        }
    }

    /// Frees the unused capacity of the queues and tables, which grow during an alert storm.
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

    /// Forgets which notifications have failed, so that their next attempts count as first attempts. It is called after
    /// a reload.
    pub fn reset(&mut self) {
        for state in self.states.values_mut() {
            state.failing.clear();
            state.probing.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{cell::Cell, hash::Hasher};

    use super::*;

    fn integration_key(name: &str) -> IntegrationKey {
        IntegrationKey { receiver: name.into(), kind: "webhook", index: 0 }
    }

    fn now() -> Instant {
        crate::base::clock::Clock::system().monotonic()
    }

    /// Submits `jobs` to the integration of the receiver `name`, and returns how many of them start at once.
    fn enter(limiter: &mut AttemptLimiter<usize>, name: &str, jobs: std::ops::Range<usize>, at: Instant) -> usize {
        jobs.filter(|job| limiter.enter(&integration_key(name), job, at)).count()
    }

    fn started(limiter: &mut AttemptLimiter<usize>, at: Instant) -> Vec<usize> {
        std::iter::from_fn(|| limiter.start_next(at)).map(|(_, job)| job).collect()
    }

    #[test]
    fn a_busy_integration_delays_no_other_and_its_own_jobs_only_briefly() {
        let mut limiter = AttemptLimiter::new(None);
        let at = now();
        assert_eq!((enter(&mut limiter, "a", 0..67, at), enter(&mut limiter, "b", 100..101, at)), (64, 1));

        limiter.leave(&integration_key("a"));
        assert_eq!(started(&mut limiter, at), [64]);
        assert_eq!(started(&mut limiter, at + SLOT_WAIT_MAX), [65, 66]);
    }

    #[test]
    fn at_the_limit_of_descriptors_integrations_take_turns_and_retries_wait() {
        let mut limiter = AttemptLimiter::new(Some(12));
        let at = now();
        limiter.failed(&integration_key("a"), &9);
        assert_eq!(enter(&mut limiter, "a", 0..4, at), 4);
        assert_eq!(enter(&mut limiter, "a", 9..12, at) + enter(&mut limiter, "b", 20..22, at), 0);
        assert!(started(&mut limiter, at + SLOT_WAIT_MAX).is_empty());

        for _ in 0..4 {
            limiter.leave(&integration_key("a"));
        }
        assert_eq!(started(&mut limiter, at), [10, 20, 11, 21]);

        for name in ["a", "b", "b"] {
            limiter.leave(&integration_key(name));
        }
        assert_eq!(started(&mut limiter, at), [9]);
    }

    #[test]
    fn forced_jobs_use_the_reserve_and_start_only_once() {
        let mut limiter = AttemptLimiter::new(Some(0));
        let at = now();
        assert_eq!(enter(&mut limiter, "a", 0..100, at), 0);
        assert_eq!((0..100).filter(|job| limiter.force(&integration_key("a"), job)).count(), RESERVE);

        limiter.leave(&integration_key("a"));
        assert!(!limiter.force(&integration_key("a"), &0) && limiter.force(&integration_key("a"), &99));
    }

    #[test]
    fn a_success_wakes_the_failed_jobs_once_and_an_idle_integration_is_forgotten() {
        let mut limiter = AttemptLimiter::new(None);
        let a = integration_key("a");
        limiter.failed(&a, &1);
        assert_eq!((limiter.succeeded(&a, &2), limiter.succeeded(&a, &3)), (vec![1], vec![]));

        limiter.forget(&a, &1);
        assert!(limiter.states.is_empty());
    }

    #[test]
    fn a_forced_job_leaves_nothing_behind() {
        let mut limiter = AttemptLimiter::new(Some(3));
        let a = integration_key("a");
        let at = now();
        assert_eq!(enter(&mut limiter, "a", 0..4, at), 1);
        assert!(limiter.force(&a, &3) && limiter.force(&a, &1));

        for _ in 0..3 {
            limiter.leave(&a);
        }
        assert_eq!(started(&mut limiter, at), [2]);

        limiter.leave(&a);
        assert!(limiter.states.is_empty() && limiter.waiting.is_empty());
    }

    thread_local!(static LOOKUPS: Cell<usize> = const { Cell::new(0) });

    /// A job that counts how often it is looked up.
    #[derive(Clone, PartialEq, Eq)]
    struct Counted(usize);

    impl Hash for Counted {
        fn hash<H: Hasher>(&self, hasher: &mut H) {
            LOOKUPS.set(LOOKUPS.get() + 1);
            self.0.hash(hasher);
        }
    }

    #[test]
    fn starting_a_job_does_not_visit_the_integrations_that_have_no_room() {
        let mut limiter = AttemptLimiter::new(Some(12));
        let at = now();
        for job in 0..2000 {
            let key = integration_key(&job.to_string());
            if job % 2 == 1 {
                limiter.failed(&key, &Counted(job));
            }
            limiter.enter(&key, &Counted(job), at);
        }

        let waiting_retries = limiter.rotations[1].clone();
        let mut last = integration_key("0");
        LOOKUPS.set(0);
        for _ in 0..500 {
            limiter.leave(&last);
            last = limiter.start_next(at).unwrap().0;
            assert!(limiter.start_next(at).is_none());
        }
        assert_eq!((LOOKUPS.get(), &limiter.rotations[1]), (500, &waiting_retries));
    }
}
