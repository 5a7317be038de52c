//! Decides when an attempt may begin, so that no receiver delays another, and all together stay within the node's
//! memory and file descriptors. A *job* is one group's notification to one integration. Pure.
//!
//! Each integration has a *lane*, which is *busy* while it runs or queues a job. A lane may hold its *share*: the bytes
//! for messages and a number of attempts, each divided by the number of busy lanes. It may always run one attempt.
//!
//! A lane never looks at what another holds, so a receiver that hangs cannot make it wait. A share that shrinks takes
//! nothing back, but the k-th oldest busy lane has never had more than a k-th. So k lanes together hold at most
//! 1 + 1/2 + … + 1/k times what one may hold alone, which is 3.6 times for 20 lanes, and 5.9 times for 200.
//!
//! A message of more than half a share is *oversize*. No division could give each integration room for one, so those of
//! one kind of integration take turns in a common lane, whose attempts are divided only among such lanes.

use std::{
    collections::{HashMap, VecDeque},
    sync::Arc,
};

use tokio::time::Instant;

use crate::base::{durations::SLOT_WAIT_MAX, memory_plan::MemoryPlan};

/// The number of attempts that a lane runs at once, so that a burst reuses its connections. It no longer applies once
/// the lane has had a queue for [`SLOT_WAIT_MAX`], so that groups which hang delay no other group.
const RUNNING_USUAL: usize = 64;
/// The number of attempts of a lane that is the only busy one, if there are enough file descriptors.
const RUNNING_MAX: usize = 4096;
/// The memory of an attempt apart from its message: its task, and the buffers of its connection.
const REQUEST_BYTES: usize = 32 << 10;
/// What TLS adds to that. It was measured as 43 KiB with one small certificate, and servers send several.
const TLS_BYTES: usize = 56 << 10;
/// A message of at most this many bytes is never oversize.
const OVERSIZE_MIN: usize = 96 << 10;
/// An oversize lane runs this many times fewer attempts than another, since few of its messages fit anyway.
const OVERSIZE_PARTS: usize = 4;

/// Identifies one integration of one receiver.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct IntegrationKey {
    pub receiver: Arc<str>,
    pub kind: &'static str,
    pub index: usize,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum LaneKey {
    Own(IntegrationKey),
    /// The integration's messages as a fallback, which must not wait behind a storm to the same integration.
    Alarms(IntegrationKey),
    /// The oversize messages of all integrations of this kind.
    Oversize(&'static str),
}

/// What a job needs in order to begin.
#[derive(Clone, Copy, Debug)]
pub struct Demand<'a, J> {
    pub job: &'a J,
    pub integration: &'a IntegrationKey,
    /// The most that the message holds while it waits for its receiver.
    pub message_bytes: usize,
    pub uses_tls: bool,
    pub is_alarm: bool,
    pub is_retry: bool,
}

/// The room of one running attempt. It has to be given back with [`AttemptLimiter::leave`].
#[derive(Debug)]
pub struct AttemptSlot {
    pub lane: LaneKey,
    bytes: usize,
}

/// What has become of a job that wants to begin.
#[derive(Debug)]
pub enum Entered {
    Running(AttemptSlot),
    /// The job waits in this lane.
    Queued(LaneKey),
}

/// Limits the attempts of each lane, and queues the rest. `J` is the caller's identifier of a job.
#[derive(Debug)]
pub struct AttemptLimiter<J> {
    busy: HashMap<LaneKey, Lane<J>>,
    running: usize,
    /// The number of attempts of a lane that is the only busy one.
    running_alone: usize,
    open_files_max: Option<u64>,
}

#[derive(Debug)]
struct Lane<J> {
    running: usize,
    bytes: usize,
    /// The integrations that wait, in the order of their turns. Only an oversize lane has several.
    queues: VecDeque<WaitingJobs<J>>,
    has_queue_since: Option<Instant>,
    /// The time that [`AttemptLimiter::plan_look`] has last returned.
    look_at: Option<Instant>,
}

/// The waiting jobs of one integration, each with the bytes of its slot. There is at least one.
#[derive(Debug)]
struct WaitingJobs<J> {
    integration: IntegrationKey,
    first_attempts: VecDeque<(J, usize)>,
    retries: VecDeque<(J, usize)>,
}

/// The most that one lane may hold at present.
#[derive(Clone, Copy, Debug)]
struct Share {
    attempts: usize,
    bytes: usize,
}

impl LaneKey {
    fn is_oversize(&self) -> bool {
        matches!(self, LaneKey::Oversize(_))
    }
}

impl<J> Demand<'_, J> {
    fn slot_bytes(&self) -> usize {
        self.message_bytes + REQUEST_BYTES + if self.uses_tls { TLS_BYTES } else { 0 }
    }
}

impl<J: Clone> AttemptLimiter<J> {
    /// Creates a limiter for a process that may have `open_files_max` files open, with this many `integrations`.
    #[must_use]
    pub fn new(open_files_max: Option<u64>, integrations: usize) -> Self {
        let running_alone = running_alone(open_files_max, integrations);
        AttemptLimiter { busy: HashMap::new(), running: 0, running_alone, open_files_max }
    }

    /// Sizes the shares for a new configuration.
    pub fn set_integrations(&mut self, integrations: usize) {
        self.running_alone = running_alone(self.open_files_max, integrations);
    }

    /// The number of running attempts.
    #[must_use]
    pub fn running(&self) -> usize {
        self.running
    }

    /// Lets a job begin if nothing waits in its lane and there is room, and otherwise queues it.
    pub fn enter(&mut self, demand: &Demand<'_, J>, plan: MemoryPlan, now: Instant) -> Entered {
        let key = self.lane_for(demand, plan);
        let share = self.share(&key, plan, demand.is_retry);
        let bytes = demand.slot_bytes();

        let lane = self.busy.entry(key.clone()).or_default();
        if lane.queues.is_empty() && lane.has_room(bytes, lane.usual(share, now)) {
            return Entered::Running(self.occupy(key, bytes));
        }

        lane.waiting_with(demand, now).push_back((demand.job.clone(), bytes));
        Entered::Queued(key)
    }

    /// Takes the next job from the queues of the lane `key`, if there is room for the size with which it was queued.
    pub fn start_next(&mut self, key: &LaneKey, plan: MemoryPlan, now: Instant) -> Option<(J, AttemptSlot)> {
        let (bytes, is_retry) = self.busy.get(key)?.next()?;
        let share = self.share(key, plan, is_retry);

        let lane = self.busy.get_mut(key)?;
        if !lane.has_room(bytes, lane.usual(share, now)) {
            return None;
        }
        let job = lane.take_next()?;
        Some((job, self.occupy(key.clone(), bytes)))
    }

    /// Adapts the `slot` that [`Self::start_next`] has returned to what its job needs after the wait. If the group
    /// has grown and fits no longer, it is the next of its integration.
    pub fn confirm(&mut self, slot: AttemptSlot, demand: &Demand<'_, J>, plan: MemoryPlan, now: Instant) -> Entered {
        let bytes = demand.slot_bytes();
        if bytes <= slot.bytes
            && let Some(lane) = self.busy.get_mut(&slot.lane)
        {
            lane.bytes -= slot.bytes - bytes;
            return Entered::Running(AttemptSlot { bytes, ..slot });
        }

        self.leave(&slot);
        let key = self.lane_for(demand, plan);
        if key != slot.lane {
            return self.enter(demand, plan, now);
        }

        let share = self.share(&key, plan, demand.is_retry);
        let lane = self.busy.entry(key.clone()).or_default();
        if lane.has_room(bytes, share) {
            return Entered::Running(self.occupy(key, bytes));
        }

        lane.waiting_with(demand, now).push_front((demand.job.clone(), bytes));
        Entered::Queued(key)
    }

    /// Gives back the room of an attempt. The caller then has to call [`Self::start_next`] for its lane.
    pub fn leave(&mut self, slot: &AttemptSlot) {
        let Some(lane) = self.busy.get_mut(&slot.lane) else { return };
        lane.running -= 1;
        lane.bytes -= slot.bytes;
        self.running -= 1;

        if lane.running == 0 && lane.queues.is_empty() {
            self.busy.remove(&slot.lane);
        }
    }

    /// Returns when the caller has to call [`Self::start_next`] for the lane `key` even if none of its attempts ends,
    /// and then this method again. By then [`RUNNING_USUAL`] no longer applies, and the share may have grown. `None` if
    /// nothing waits there, or such a time is still ahead.
    pub fn plan_look(&mut self, key: &LaneKey, now: Instant) -> Option<Instant> {
        let lane = self.busy.get_mut(key)?;
        let late_at = lane.has_queue_since? + SLOT_WAIT_MAX;
        if lane.look_at.is_some_and(|at| at > now) {
            return None;
        }

        lane.look_at = Some(if late_at > now { late_at } else { now + SLOT_WAIT_MAX });
        lane.look_at
    }

    fn lane_for(&self, demand: &Demand<'_, J>, plan: MemoryPlan) -> LaneKey {
        let integration = demand.integration.clone();
        let own = if demand.is_alarm { LaneKey::Alarms(integration) } else { LaneKey::Own(integration) };

        let bytes = demand.message_bytes;
        let is_oversize = !demand.is_alarm && bytes > OVERSIZE_MIN && bytes > self.share(&own, plan, false).bytes / 2;
        if is_oversize { LaneKey::Oversize(demand.integration.kind) } else { own }
    }

    fn share(&self, key: &LaneKey, plan: MemoryPlan, is_retry: bool) -> Share {
        let is_new = usize::from(!self.busy.contains_key(key));
        if key.is_oversize() {
            let lanes = self.busy.keys().filter(|key| key.is_oversize()).count() + is_new;
            return Share { attempts: self.running_alone / OVERSIZE_PARTS / lanes, bytes: plan.messages() };
        }

        // A retry may hang for ten minutes, also after its receiver has recovered, so half is kept for first attempts.
        let parts = (self.busy.len() + is_new) * if is_retry { 2 } else { 1 };
        Share { attempts: self.running_alone / parts, bytes: plan.messages() / parts }
    }

    fn occupy(&mut self, key: LaneKey, bytes: usize) -> AttemptSlot {
        if let Some(lane) = self.busy.get_mut(&key) {
            lane.running += 1;
            lane.bytes += bytes;
            self.running += 1;
        }
        AttemptSlot { lane: key, bytes }
    }
}

/// Returns how many attempts a lane may run while it is the only busy one. All lanes together then take at most a
/// quarter of the file descriptors, besides one each. Clients may take half, and peers and the disk need some too.
fn running_alone(open_files_max: Option<u64>, integrations: usize) -> usize {
    let Some(open_files_max) = open_files_max else { return RUNNING_MAX };

    // An integration has two lanes of its own, and can keep an oversize one busy.
    let series = |lanes: usize| (1..=lanes.max(1)).map(|lane| 1.0 / lane as f64).sum::<f64>();
    let together = series(2 * integrations) + series(integrations) / OVERSIZE_PARTS as f64;
    ((open_files_max as f64 / 4.0 / together) as usize).min(RUNNING_MAX)
}

impl<J> Default for Lane<J> {
    fn default() -> Self {
        Lane { running: 0, bytes: 0, queues: VecDeque::new(), has_queue_since: None, look_at: None }
    }
}

impl<J> Lane<J> {
    fn has_room(&self, bytes: usize, share: Share) -> bool {
        self.running == 0 || (self.running < share.attempts && self.bytes + bytes <= share.bytes)
    }

    /// Lowers `share` to [`RUNNING_USUAL`] attempts, unless the lane has had a queue for too long.
    fn usual(&self, share: Share, now: Instant) -> Share {
        let is_late = self.has_queue_since.is_some_and(|since| since + SLOT_WAIT_MAX <= now);
        if is_late { share } else { Share { attempts: share.attempts.min(RUNNING_USUAL), ..share } }
    }

    /// Returns the jobs among which `demand` waits. The caller has to add it.
    fn waiting_with(&mut self, demand: &Demand<'_, J>, now: Instant) -> &mut VecDeque<(J, usize)> {
        self.has_queue_since.get_or_insert(now);

        let known = self.queues.iter().position(|queue| queue.integration == *demand.integration);
        let index = known.unwrap_or_else(|| {
            let integration = demand.integration.clone();
            self.queues.push_back(WaitingJobs {
                integration,
                first_attempts: VecDeque::new(),
                retries: VecDeque::new(),
            });
            self.queues.len() - 1
        });

        let queue = &mut self.queues[index];
        if demand.is_retry { &mut queue.retries } else { &mut queue.first_attempts }
    }

    /// Returns the bytes of the job whose turn it is, and whether that is a retry.
    fn next(&self) -> Option<(usize, bool)> {
        let queue = self.queues.front()?;
        let (_, bytes) = queue.first_attempts.front().or(queue.retries.front())?;
        Some((*bytes, queue.first_attempts.is_empty()))
    }

    /// Removes the [`Self::next`] job, and gives the turn to the next integration.
    fn take_next(&mut self) -> Option<J> {
        let mut queue = self.queues.pop_front()?;
        let (job, _) = queue.first_attempts.pop_front().or_else(|| queue.retries.pop_front())?;

        if !queue.first_attempts.is_empty() || !queue.retries.is_empty() {
            self.queues.push_back(queue);
        }
        if self.queues.is_empty() {
            self.has_queue_since = None;
        }
        Some(job)
    }
}

#[cfg(test)]
mod tests;
