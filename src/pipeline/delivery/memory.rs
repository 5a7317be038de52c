//! Limits the memory of the messages in flight, in proportion to the budget for alerts. Pure, apart from [`cost`].
//!
//! A message is built when its attempt begins, and stays in memory until the receiver has answered. So an alert storm
//! takes its own size again for each slow integration. A notification whose message finds no memory waits here, without
//! a message, a task or a slot of the `AttemptLimiter`.
//!
//! Three rules keep a storm from delaying other messages:
//!
//! * A small message never waits. The limit on concurrent attempts bounds those.
//! * An integration gets more of the *pool* only while it holds less than [`HELD_PER_FREE`] times what is free. Slow
//!   integrations therefore leave a part free, and give way as another integration needs more.
//! * If the pool is full nevertheless, an idle integration's message may use a *reserve*. A kind of integration
//!   that has large messages in flight gets only half of that, because many addresses wait for one slow mail server.

use std::collections::{HashMap, VecDeque};

use crate::{
    alert::own::UNDELIVERED_ALERT,
    pipeline::{grouping::target::Target, notify::limiter::IntegrationKey},
};

/// A message below this many bytes is small. One attempt may run for each this many bytes of the budget.
const SMALL_BYTES: usize = 64 << 10;
/// The bytes of markup that the default mail has for each alert. Other messages are no larger than their alerts.
const MAIL_BYTES_PER_ALERT: usize = 2 << 10;
const HELD_PER_FREE: usize = 3;

/// The budget for alerts, and how much of it they use, in bytes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AlertMemory {
    pub limit: usize,
    pub used: usize,
}

impl AlertMemory {
    /// Returns the size of the pool: half of the budget if the alerts fill that, and up to three times as much if they
    /// leave room.
    fn pool(self) -> usize {
        let unused = self.limit.saturating_sub(self.used);
        (self.limit / 2).saturating_add(unused.saturating_add(unused / 2).min(self.limit))
    }

    fn reserve(self) -> usize {
        self.limit / 4
    }

    fn is_giant(self, bytes: usize) -> bool {
        bytes > self.limit / 2
    }
}

/// Estimates the bytes that the message for `target` takes while it is sent. Returns `None` for a small message.
/// `budget` is the memory for alerts.
pub(crate) fn cost(target: &Target, budget: usize) -> Option<usize> {
    let state = target.group.lock();
    let entries = || state.members.iter().map(|member| &member.entry);
    let markup = if &*target.key.integration == "email" { entries().count() * MAIL_BYTES_PER_ALERT } else { 0 };
    // A mail is shortened long before it reaches an eighth of the budget.
    let bytes = entries().map(|entry| entry.weight()).sum::<usize>() + markup.min(budget / 8);

    // A fallback's message never waits. There are few of its alerts, and they are short.
    let is_fallback = || entries().all(|entry| entry.name() == UNDELIVERED_ALERT);
    (bytes >= SMALL_BYTES && !is_fallback()).then_some(bytes)
}

/// The memory of one message in flight. It has to be given back with [`MessageMemory::release`].
#[derive(Debug)]
pub(crate) struct Grant {
    integration: IntegrationKey,
    bytes: usize,
    lane: Lane,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Lane {
    Pool,
    /// In the pool, and larger than half of the budget. The last message may overdraw the pool, so that no message is
    /// too large to get its turn. To bound that excess, a second one of this size starts only if it fits.
    Giant,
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

/// Counts the memory of the large messages in flight, and queues those that find none. `J` identifies a notification.
#[derive(Debug)]
pub(crate) struct MessageMemory<J> {
    pool_used: usize,
    /// The bytes of the reserve that each kind of integration uses.
    reserve_used: HashMap<&'static str, usize>,
    has_giant: bool,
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
            pool_used: 0,
            reserve_used: HashMap::new(),
            has_giant: false,
            held: HashMap::new(),
            queues: HashMap::new(),
            rotation: VecDeque::new(),
        }
    }
}

impl<J> MessageMemory<J> {
    /// Grants `bytes` for a message to `integration`. Returns `None` if it has to wait: see [`Self::queue`].
    pub fn try_grant(&mut self, integration: &IntegrationKey, bytes: usize, budget: AlertMemory) -> Option<Grant> {
        if self.queues.contains_key(integration) {
            return None;
        }

        let lane = self.lane(integration, bytes, budget)?;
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

    /// Takes the next notification for which there is memory from the queues. The integrations take turns.
    pub fn next(&mut self, budget: AlertMemory) -> Option<(J, Grant)> {
        if self.free(budget) == 0 && self.free_reserve(budget) < SMALL_BYTES {
            return None;
        }

        let (index, lane) = self.rotation.iter().enumerate().find_map(|(index, integration)| {
            let (_, bytes) = self.queues.get(integration)?.front()?;
            Some((index, self.lane(integration, *bytes, budget)?))
        })?;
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

    /// Changes `grant` to `bytes` without a wait, because its group has changed while it was queued.
    pub fn resize(&mut self, grant: Grant, bytes: usize) -> Grant {
        self.release(&grant);
        self.grant(grant.integration, bytes, grant.lane)
    }

    pub fn release(&mut self, grant: &Grant) {
        *self.used_mut(grant.lane, grant.integration.kind) -= grant.bytes;
        self.has_giant &= grant.lane != Lane::Giant;

        if let Some(held) = self.held.get_mut(&grant.integration) {
            *held -= grant.bytes;
            if *held == 0 {
                self.held.remove(&grant.integration);
            }
        }
    }

    fn free(&self, budget: AlertMemory) -> usize {
        budget.pool().saturating_sub(self.pool_used)
    }

    fn free_reserve(&self, budget: AlertMemory) -> usize {
        budget.reserve().saturating_sub(self.reserve_used.values().sum())
    }

    /// Returns where a message of `bytes` to `integration` gets its memory; `None` if it gets none now.
    fn lane(&self, integration: &IntegrationKey, bytes: usize, budget: AlertMemory) -> Option<Lane> {
        let in_reserve = || self.may_use_reserve(integration, bytes, budget).then_some(Lane::Reserve);
        self.lane_in_pool(integration, bytes, budget).or_else(in_reserve)
    }

    fn may_use_reserve(&self, integration: &IntegrationKey, bytes: usize, budget: AlertMemory) -> bool {
        if self.held.contains_key(integration) || bytes > self.free_reserve(budget) {
            return false;
        }

        let of_kind = self.reserve_used.get(integration.kind).copied().unwrap_or(0);
        of_kind + bytes <= budget.reserve() / 2 || self.held.keys().all(|other| other.kind != integration.kind)
    }

    /// Returns how a message of `bytes` to `integration` counts in the pool; `None` if it gets no memory there now.
    fn lane_in_pool(&self, integration: &IntegrationKey, bytes: usize, budget: AlertMemory) -> Option<Lane> {
        let held = self.held.get(integration).copied().unwrap_or(0);
        if held >= self.free(budget).saturating_mul(HELD_PER_FREE) {
            return None;
        }

        match (budget.is_giant(bytes), self.has_giant) {
            (false, _) => Some(Lane::Pool),
            (true, false) => Some(Lane::Giant),
            (true, true) => (bytes <= self.free(budget)).then_some(Lane::Pool),
        }
    }

    fn grant(&mut self, integration: IntegrationKey, bytes: usize, lane: Lane) -> Grant {
        *self.used_mut(lane, integration.kind) += bytes;
        self.has_giant |= lane == Lane::Giant;
        *self.held.entry(integration.clone()).or_default() += bytes;
        Grant { integration, bytes, lane }
    }

    fn used_mut(&mut self, lane: Lane, kind: &'static str) -> &mut usize {
        if lane == Lane::Reserve { self.reserve_used.entry(kind).or_default() } else { &mut self.pool_used }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const MIB: usize = 1 << 20;
    /// A full budget, whose pool has 32 MiB and whose reserve 16.
    const FULL: AlertMemory = AlertMemory { limit: 64 * MIB, used: 64 * MIB };

    fn key(index: usize) -> IntegrationKey {
        IntegrationKey { receiver: "team".into(), kind: "email", index }
    }

    /// Offers `count` messages of `bytes` to each of the first `integrations`, and returns those that may start.
    fn storm(memory: &mut MessageMemory<usize>, integrations: usize, count: usize, bytes: usize) -> Vec<Grant> {
        let mut grants = Vec::new();
        for job in 0..count * integrations {
            let integration = key(job % integrations);
            match memory.try_grant(&integration, bytes, FULL) {
                Some(grant) => grants.push(grant),
                None => memory.queue(&integration, job, bytes),
            }
        }
        grants
    }

    #[test]
    fn the_pool_grows_with_the_room_that_alerts_leave() {
        let pool = |used| AlertMemory { used: used * MIB, ..FULL }.pool() / MIB;
        assert_eq!([72, 64, 32, 0].map(pool), [32, 32, 80, 96]);
        assert_eq!(AlertMemory { limit: usize::MAX, used: MIB }.pool(), usize::MAX);
    }

    #[test]
    fn slow_integrations_leave_room_for_several_messages_of_another() {
        let mut memory = MessageMemory::default();
        assert_eq!(storm(&mut memory, 3, 200, MIB / 2).len(), 58);

        let others = std::iter::from_fn(|| memory.try_grant(&key(9), MIB / 8, FULL));
        assert_eq!(others.count(), 18);
    }

    #[test]
    fn an_idle_integration_sends_although_the_pool_is_full() {
        let mut memory = MessageMemory::default();
        assert_eq!(storm(&mut memory, 24, 10, MIB).len(), 32);

        assert!(memory.try_grant(&key(99), 2 * MIB, FULL).is_some());
        assert!(memory.try_grant(&key(99), 2 * MIB, FULL).is_none());
    }

    #[test]
    fn a_pager_sends_although_the_mails_to_many_addresses_wait() {
        for (mail, page, started) in [(1, 8, 32 + 8), (7, 8, 5 + 1), (13, 16, 3)] {
            let mut memory = MessageMemory::default();
            assert_eq!(storm(&mut memory, 100, 2, mail * MIB).len(), started);

            let pager = IntegrationKey { kind: "pagerduty", ..key(0) };
            assert!(memory.try_grant(&pager, page * MIB, FULL).is_some(), "beside mails of {mail} MiB");
        }
    }

    #[test]
    fn an_integrations_queued_message_follows_its_first_while_a_storm_overdraws_the_pool() {
        let mut memory = MessageMemory::default();
        assert_eq!(storm(&mut memory, 1, 1, 64 * MIB).len(), 1);

        let first = memory.try_grant(&key(99), MIB, FULL).unwrap();
        memory.queue(&key(99), 7, MIB);
        assert!(memory.next(FULL).is_none());
        memory.release(&first);
        assert_eq!(memory.next(FULL).unwrap().0, 7);
    }

    #[test]
    fn a_second_message_of_over_half_the_budget_starts_if_it_fits() {
        let budget = AlertMemory { used: 28 * MIB, ..FULL };
        let mut memory = MessageMemory::<()>::default();
        let started = [0, 1, 2].map(|index| memory.try_grant(&key(index), 36 * MIB, budget).is_some());
        assert_eq!(started, [true, true, false]);
    }

    #[test]
    fn messages_about_most_of_the_budget_go_one_at_a_time() {
        let budget = AlertMemory { used: 40 * MIB, ..FULL };
        let mut memory = MessageMemory::default();
        let first = memory.try_grant(&key(0), 40 * MIB, budget).unwrap();
        assert!(memory.try_grant(&key(1), 40 * MIB, budget).is_none());

        memory.queue(&key(1), "second", 40 * MIB);
        assert!(memory.next(budget).is_none());
        memory.release(&first);
        assert_eq!(memory.next(budget).unwrap().0, "second");
    }

    #[test]
    fn a_group_that_has_grown_in_the_queue_counts_with_its_new_size() {
        let mut memory = MessageMemory::<()>::default();
        let grant = memory.try_grant(&key(0), MIB, FULL).unwrap();
        let grant = memory.resize(grant, 30 * MIB);
        assert!(memory.try_grant(&key(0), MIB, FULL).is_none());

        memory.release(&grant);
        assert_eq!((memory.pool_used, memory.held.len()), (0, 0));
    }

    proptest! {
        #[test]
        fn every_message_gets_its_turn_within_the_bound(
            messages in prop::collection::vec((0..30_usize, SMALL_BYTES..70 * MIB, 0..8_u32), 1..200),
        ) {
            let mut memory = MessageMemory::default();
            let mut running = VecDeque::new();
            let mut largest = 0;
            for (job, (integration, bytes, halvings)) in messages.iter().enumerate() {
                let bytes = bytes >> halvings;
                largest = largest.max(bytes);
                match memory.try_grant(&key(*integration), bytes, FULL) {
                    Some(grant) => running.push_back((job, grant)),
                    None => memory.queue(&key(*integration), job, bytes),
                }
            }

            let mut sent = Vec::new();
            while let Some((job, grant)) = running.pop_front() {
                let in_flight = grant.bytes + running.iter().map(|(_, grant)| grant.bytes).sum::<usize>();
                prop_assert!(in_flight <= FULL.pool() + FULL.reserve() + largest);

                sent.push(job);
                memory.release(&grant);
                running.extend(std::iter::from_fn(|| memory.next(FULL)));
            }

            sent.sort_unstable();
            prop_assert_eq!(sent, Vec::from_iter(0..messages.len()));
            prop_assert!(memory.held.is_empty() && memory.queues.is_empty() && !memory.has_giant);
        }
    }
}
