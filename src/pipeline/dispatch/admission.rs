//! Lets an attempt begin only when there is memory for its message. `delivery::memory` has the rules.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use parking_lot::Mutex;
use prometheus::IntCounter;

use crate::{
    base::allocator,
    integrations::footprint,
    pipeline::{
        delivery::{
            attempt::Attempt,
            building_room::BuildingRoom,
            memory::{Grant, Limits, MessageMemory, Size},
            queue::Deliveries,
        },
        parts::DispatcherParts,
    },
    state::{alert_store::Alerts, nflog::LogKey},
};

/// After a message of at least this many bytes, a node with many alerts returns its free memory to the system. The
/// allocator would seldom reuse it for the next message.
const PURGE_AFTER_BYTES: usize = 1 << 20;
/// Measuring lowers no charge below this. A request also holds what is not measured, such as the buffers of its TLS
/// connection, and a thousand short ones would otherwise outgrow the pool.
const MEASURED_BYTES_MIN: usize = 128 << 10;

/// An attempt that may run. Its `charge` has to be given back with [`MemoryGate::release`].
pub(super) struct Admitted {
    pub attempt: Attempt,
    pub charge: Charge,
}

/// The memory with which a message in flight counts.
pub(super) enum Charge {
    Small { bytes: usize },
    Large(LargeMessage),
}

pub(super) struct LargeMessage {
    grant: Grant,
    alert_bytes: usize,
}

pub(super) struct MemoryGate {
    alerts: Arc<Alerts>,
    deliveries: Arc<Deliveries>,
    memory: Mutex<MessageMemory<LogKey>>,
    /// The bytes of the small messages in flight. They never wait, but leave less of the pool to large ones.
    small_bytes: AtomicUsize,
    room: BuildingRoom,
    waits: IntCounter,
}

impl MemoryGate {
    pub fn new(parts: &DispatcherParts, deliveries: Arc<Deliveries>) -> Self {
        MemoryGate {
            alerts: parts.alerts.clone(),
            deliveries,
            memory: Mutex::default(),
            small_bytes: AtomicUsize::new(0),
            room: BuildingRoom::default(),
            waits: parts.metrics.limit_reached_total.with_label_values(&["messages"]),
        }
    }

    /// Admits `attempt`, or returns `None` and frees its slot if its notification has to wait for memory.
    pub fn admit(&self, attempt: Attempt) -> Option<Admitted> {
        let Size { alert_bytes, expected_bytes: bytes, may_wait } =
            Size::of(&attempt.target, self.alerts.memory_plan());
        if !may_wait {
            self.small_bytes.fetch_add(bytes, Ordering::Relaxed);
            return Some(Admitted { attempt, charge: Charge::Small { bytes } });
        }
        let integration = &attempt.target.integration.integration_key;
        let limits = self.limits();

        let mut memory = self.memory.lock();
        if let Some(grant) = memory.try_grant(integration, bytes, limits) {
            return Some(Admitted { attempt, charge: Charge::Large(LargeMessage { grant, alert_bytes }) });
        }

        // Under the lock, so that `next` cannot restart the notification before it was set aside.
        self.deliveries.set_aside(&attempt.target);
        memory.queue(integration, attempt.target.key.clone(), bytes);
        self.waits.inc();
        None
    }

    /// Returns a new attempt for the next waiting notification for which there are memory and a slot.
    pub fn next(&self) -> Option<Admitted> {
        loop {
            let has_waiting = self.memory.lock().has_waiting();
            if !has_waiting || !self.deliveries.has_free_slot() {
                return None;
            }

            let limits = self.limits();
            let (key, mut grant) = self.memory.lock().next(limits)?;
            let Some(attempt) = self.deliveries.restart(grant.integration(), &key) else {
                self.memory.lock().release(&grant);
                continue;
            };

            // The group may have changed while it was queued.
            let Size { alert_bytes, expected_bytes, .. } = Size::of(&attempt.target, self.alerts.memory_plan());
            self.memory.lock().resize(&mut grant, expected_bytes);
            return Some(Admitted { attempt, charge: Charge::Large(LargeMessage { grant, alert_bytes }) });
        }
    }

    /// Runs the `attempt` of a large `message`, which is built in the room for that, and then charged the bytes that it
    /// really holds. `on_measured` is called after that, because other messages may fit now.
    pub async fn measure(&self, message: &mut LargeMessage, attempt: impl Future<Output = ()>, on_measured: impl Fn()) {
        let LargeMessage { grant, alert_bytes } = message;
        let kind = grant.integration().kind;

        let enter_room = || self.room.enter(kind, *alert_bytes, self.alerts.memory_plan());
        let least = grant.bytes().min(MEASURED_BYTES_MIN);
        let charge = |bytes: usize| {
            self.purge_after(grant);
            self.memory.lock().resize(grant, bytes.max(least));
            on_measured();
        };
        footprint::measure(attempt, enter_room, charge).await;
    }

    /// Gives back the memory of a message that was dropped.
    pub fn release(&self, charge: &Charge) {
        match charge {
            Charge::Small { bytes } => _ = self.small_bytes.fetch_sub(*bytes, Ordering::Relaxed),
            Charge::Large(LargeMessage { grant, .. }) => {
                self.purge_after(grant);
                self.memory.lock().release(grant);
            }
        }
    }

    fn purge_after(&self, grant: &Grant) {
        if grant.bytes() >= PURGE_AFTER_BYTES && self.alerts.memory_used() >= self.alerts.memory_max() / 8 {
            allocator::purge();
        }
    }

    fn limits(&self) -> Limits {
        let plan = self.alerts.memory_plan();
        let pool = plan.large_messages(self.alerts.memory_used(), self.small_bytes.load(Ordering::Relaxed));
        Limits { pool, reserve: plan.message_reserve() }
    }
}
