//! Limits the memory of the messages in flight to their shares of the [`MemoryPlan`]. Pure, apart from [`Size::of`].
//!
//! A message is built when its attempt begins, and stays in memory until the receiver has answered. So an alert storm
//! takes its own size again for each slow integration. A notification whose message finds no memory waits here, without
//! a message, a task or a slot of the `AttemptLimiter`.
//!
//! Until its request begins, a message counts by the size of its alerts. From then on it counts with the bytes that it
//! really holds. The last message may overdraw the pool, so that none is too large to get its turn.
//!
//! Four rules keep a storm from delaying other messages:
//!
//! * A small message never waits. The limit on concurrent attempts bounds those.
//! * An integration gets more of the *pool* only while it holds less than [`HELD_PER_FREE`] times what is free. Slow
//!   integrations therefore leave a part free, and give way as another integration needs more.
//! * If the pool is full nevertheless, an idle integration's message may use a *reserve*. A kind of integration gets
//!   only half of that, because many addresses wait for one slow mail server.
//! * The first large message of each kind of integration always gets memory.

use std::collections::{HashMap, VecDeque};

use crate::{
    alert::own::UNDELIVERED_ALERT,
    base::memory_plan::MemoryPlan,
    pipeline::{grouping::target::Target, notify::limiter::IntegrationKey},
};

const HELD_PER_FREE: usize = 3;
/// The default mail is about this many times as large as its alerts. Other messages are no larger than their alerts.
const MAIL_BYTES_PER_ALERT_BYTE: usize = 3;

/// What is known of the size of a message that is not built yet.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Size {
    pub alert_bytes: usize,
    /// What the message counts with until it is measured.
    pub expected_bytes: usize,
    pub may_wait: bool,
}

impl Size {
    pub fn of(target: &Target, plan: MemoryPlan) -> Self {
        let state = target.group.lock();
        let entries = || state.members.iter().map(|member| &member.entry);
        let alert_bytes = entries().map(|entry| entry.weight()).sum::<usize>();

        // A mail is shortened to the longest text.
        let mail_bytes = (alert_bytes * MAIL_BYTES_PER_ALERT_BYTE).min(alert_bytes + plan.message_text());
        let expected_bytes = if &*target.key.integration == "email" { mail_bytes } else { alert_bytes };

        // A fallback's message never waits. There are few of its alerts, and they are short.
        let is_fallback = || entries().all(|entry| entry.name() == UNDELIVERED_ALERT);
        let may_wait = expected_bytes >= MemoryPlan::SMALL_MESSAGE && !is_fallback();
        Size { alert_bytes, expected_bytes, may_wait }
    }
}

/// The bytes that large messages may take at present.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    pub pool: usize,
    pub reserve: usize,
}

/// The memory of one large message in flight. It has to be given back with [`MessageMemory::release`].
#[derive(Debug)]
pub(crate) struct Grant {
    integration: IntegrationKey,
    bytes: usize,
    lane: Lane,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Lane {
    Pool,
    Reserve,
}

impl Grant {
    pub fn integration(&self) -> &IntegrationKey {
        &self.integration
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }
}

/// The bytes that large messages take in each lane.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Used {
    pool: usize,
    reserve: usize,
}

impl Used {
    fn total(self) -> usize {
        self.pool + self.reserve
    }

    fn in_lane(&mut self, lane: Lane) -> &mut usize {
        match lane {
            Lane::Pool => &mut self.pool,
            Lane::Reserve => &mut self.reserve,
        }
    }
}

/// Counts the memory of the large messages in flight, and queues those that find none. `J` identifies a notification.
#[derive(Debug)]
pub(crate) struct MessageMemory<J> {
    used: Used,
    used_by_kind: HashMap<&'static str, Used>,
    /// The bytes of each integration that has a large message in flight.
    held: HashMap<IntegrationKey, usize>,
    /// The waiting notifications of each integration that has some, oldest first, each with its bytes.
    queues: HashMap<IntegrationKey, VecDeque<(J, usize)>>,
    /// The keys of `queues`, in the order in which they are served.
    rotation: VecDeque<IntegrationKey>,
}

impl<J> Default for MessageMemory<J> {
    fn default() -> Self {
        MessageMemory {
            used: Used::default(),
            used_by_kind: HashMap::new(),
            held: HashMap::new(),
            queues: HashMap::new(),
            rotation: VecDeque::new(),
        }
    }
}

impl<J> MessageMemory<J> {
    /// Grants `bytes` for a message to `integration`. Returns `None` if it has to wait: see [`Self::queue`].
    pub fn try_grant(&mut self, integration: &IntegrationKey, bytes: usize, limits: Limits) -> Option<Grant> {
        if self.queues.contains_key(integration) {
            return None;
        }

        let lane = self.lane(integration, bytes, limits)?;
        Some(self.grant(integration.clone(), bytes, lane))
    }

    /// Queues the notification `job`, whose message takes `bytes`, until [`Self::next`] returns it.
    pub fn queue(&mut self, integration: &IntegrationKey, job: J, bytes: usize) {
        let queue = self.queues.entry(integration.clone()).or_default();
        if queue.is_empty() {
            self.rotation.push_back(integration.clone());
        }
        queue.push_back((job, bytes));
    }

    pub fn has_waiting(&self) -> bool {
        !self.rotation.is_empty()
    }

    /// Takes the next notification for which there is memory from the queues. The kind of integration that holds the
    /// least goes first, and its integrations take turns.
    pub fn next(&mut self, limits: Limits) -> Option<(J, Grant)> {
        let ready = self.rotation.iter().enumerate().filter_map(|(index, integration)| {
            let (_, bytes) = self.queues.get(integration)?.front()?;
            let lane = self.lane(integration, *bytes, limits)?;
            Some((self.used_by_kind_of(integration).total(), index, lane))
        });
        let (_, index, lane) = ready.min_by_key(|(used_by_kind, ..)| *used_by_kind)?;
        let integration = self.rotation.remove(index)?;

        let queue = self.queues.get_mut(&integration)?;
        let (job, bytes) = queue.pop_front()?;
        if queue.is_empty() {
            self.queues.remove(&integration);
        } else {
            self.rotation.push_back(integration.clone());
        }
        Some((job, self.grant(integration, bytes, lane)))
    }

    /// Changes `grant` to `bytes` without a wait.
    pub fn resize(&mut self, grant: &mut Grant, bytes: usize) {
        self.release(grant);
        *grant = self.grant(grant.integration.clone(), bytes, grant.lane);
    }

    pub fn release(&mut self, grant: &Grant) {
        *self.used.in_lane(grant.lane) -= grant.bytes;
        *self.used_by_kind.entry(grant.integration.kind).or_default().in_lane(grant.lane) -= grant.bytes;

        if let Some(held) = self.held.get_mut(&grant.integration) {
            *held -= grant.bytes;
            if *held == 0 {
                self.held.remove(&grant.integration);
            }
        }
    }

    fn used_by_kind_of(&self, integration: &IntegrationKey) -> Used {
        self.used_by_kind.get(integration.kind).copied().unwrap_or_default()
    }

    /// Returns where a message of `bytes` to `integration` gets its memory; `None` if it gets none now.
    fn lane(&self, integration: &IntegrationKey, bytes: usize, limits: Limits) -> Option<Lane> {
        let held = self.held.get(integration).copied().unwrap_or(0);
        let free = limits.pool.saturating_sub(self.used.pool);
        if held < free.saturating_mul(HELD_PER_FREE) {
            return Some(Lane::Pool);
        }

        let of_kind = self.used_by_kind_of(integration);
        let fits_reserve = self.used.reserve + bytes <= limits.reserve && of_kind.reserve + bytes <= limits.reserve / 2;
        (of_kind.total() == 0 || (held == 0 && fits_reserve)).then_some(Lane::Reserve)
    }

    fn grant(&mut self, integration: IntegrationKey, bytes: usize, lane: Lane) -> Grant {
        *self.used.in_lane(lane) += bytes;
        *self.used_by_kind.entry(integration.kind).or_default().in_lane(lane) += bytes;
        *self.held.entry(integration.clone()).or_default() += bytes;
        Grant { integration, bytes, lane }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const MIB: usize = 1 << 20;
    const LIMITS: Limits = Limits { pool: 32 * MIB, reserve: 16 * MIB };
    const KINDS: [&str; 3] = ["email", "webhook", "pagerduty"];

    fn key(index: usize) -> IntegrationKey {
        IntegrationKey { receiver: "team".into(), kind: "email", index }
    }

    fn pager() -> IntegrationKey {
        IntegrationKey { kind: "pagerduty", ..key(0) }
    }

    /// Offers `count` messages of `bytes` to each of the first `integrations`, and returns those that may start.
    fn storm(memory: &mut MessageMemory<usize>, integrations: usize, count: usize, bytes: usize) -> Vec<Grant> {
        let mut grants = Vec::new();
        for job in 0..count * integrations {
            let integration = key(job % integrations);
            match memory.try_grant(&integration, bytes, LIMITS) {
                Some(grant) => grants.push(grant),
                None => memory.queue(&integration, job, bytes),
            }
        }
        grants
    }

    #[test]
    fn slow_integrations_leave_room_for_several_messages_of_another() {
        let mut memory = MessageMemory::default();
        assert_eq!(storm(&mut memory, 3, 200, MIB / 2).len(), 58);

        let others = std::iter::from_fn(|| memory.try_grant(&key(9), MIB / 8, LIMITS));
        assert_eq!(others.count(), 18);
    }

    #[test]
    fn an_idle_integration_sends_although_the_pool_is_full() {
        let mut memory = MessageMemory::default();
        assert_eq!(storm(&mut memory, 24, 10, MIB).len(), 32);

        assert!(memory.try_grant(&key(99), 2 * MIB, LIMITS).is_some());
        assert!(memory.try_grant(&key(99), 2 * MIB, LIMITS).is_none());
    }

    #[test]
    fn the_first_message_of_a_kind_is_sent_however_large_it_is() {
        for (mail, started) in [(1, 32 + 8), (7, 5 + 1), (13, 3)] {
            let mut memory = MessageMemory::default();
            assert_eq!(storm(&mut memory, 100, 2, mail * MIB).len(), started);

            assert!(memory.try_grant(&pager(), 60 * MIB, LIMITS).is_some(), "beside mails of {mail} MiB");
            assert!(memory.try_grant(&pager(), MIB, LIMITS).is_none());
        }
    }

    #[test]
    fn the_kind_that_holds_the_least_gets_freed_memory_first() {
        let mut memory = MessageMemory::default();
        let mails = storm(&mut memory, 100, 2, MIB);
        assert!(memory.try_grant(&pager(), MIB / 8, LIMITS).is_some());
        memory.queue(&pager(), 777, MIB / 8);

        memory.release(&mails[0]);
        assert_eq!(memory.next(LIMITS).unwrap().0, 777);
    }

    #[test]
    fn an_integrations_queued_message_follows_its_first_while_a_storm_overdraws_the_pool() {
        let mut memory = MessageMemory::default();
        assert_eq!(storm(&mut memory, 1, 1, 64 * MIB).len(), 1);

        let first = memory.try_grant(&key(99), MIB, LIMITS).unwrap();
        memory.queue(&key(99), 7, MIB);
        assert!(memory.next(LIMITS).is_none());
        memory.release(&first);
        assert_eq!(memory.next(LIMITS).unwrap().0, 7);
    }

    #[test]
    fn a_message_counts_with_its_measured_size_from_then_on() {
        let mut memory = MessageMemory::default();
        let mut first = memory.try_grant(&key(0), 40 * MIB, LIMITS).unwrap();
        memory.queue(&key(1), "second", 40 * MIB);
        assert!(memory.next(LIMITS).is_none());

        memory.resize(&mut first, MIB);
        let (_, mut second) = memory.next(LIMITS).unwrap();
        memory.resize(&mut second, MIB);
        memory.resize(&mut first, 30 * MIB);
        assert!(memory.try_grant(&key(0), MIB, LIMITS).is_none());

        memory.release(&first);
        memory.release(&second);
        assert_eq!((memory.used, memory.held.len()), (Used::default(), 0));
    }

    proptest! {
        #[test]
        fn every_message_gets_its_turn_within_the_bound(
            messages in prop::collection::vec((0..30_usize, MemoryPlan::SMALL_MESSAGE..70 * MIB, 0..8_u32), 1..200),
            kinds in 1..=KINDS.len(),
        ) {
            let mut memory = MessageMemory::default();
            let mut running = VecDeque::new();
            let mut largest = 0;
            for (job, (index, bytes, halvings)) in messages.iter().enumerate() {
                let integration = IntegrationKey { kind: KINDS[index % kinds], ..key(*index) };
                let bytes = bytes >> halvings;
                largest = largest.max(bytes);
                match memory.try_grant(&integration, bytes, LIMITS) {
                    Some(grant) => running.push_back((job, grant)),
                    None => memory.queue(&integration, job, bytes),
                }
            }

            let mut sent = Vec::new();
            while let Some((job, grant)) = running.pop_front() {
                // One message overdraws the pool, and the first of each other kind may exceed the reserve.
                let in_flight = grant.bytes + running.iter().map(|(_, grant)| grant.bytes).sum::<usize>();
                prop_assert!(in_flight <= LIMITS.pool + LIMITS.reserve + kinds * largest);

                sent.push(job);
                memory.release(&grant);
                running.extend(std::iter::from_fn(|| memory.next(LIMITS)));
            }

            sent.sort_unstable();
            prop_assert_eq!(sent, Vec::from_iter(0..messages.len()));
            prop_assert!(memory.held.is_empty() && memory.queues.is_empty() && memory.used == Used::default());
        }
    }
}
