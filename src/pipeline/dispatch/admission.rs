//! Lets an attempt begin only when there is memory for its message. `delivery::memory` has the rules.

use std::sync::Arc;

use parking_lot::Mutex;
use prometheus::IntCounter;

use crate::{
    base::allocator,
    pipeline::{
        delivery::{
            attempt::Attempt,
            memory::{self, AlertMemory, Grant, MessageMemory},
            queue::Deliveries,
        },
        parts::DispatcherParts,
    },
    state::{alert_store::Alerts, nflog::LogKey},
};

/// After a message of at least this many bytes, a node with many alerts returns its free memory to the system. The
/// allocator would seldom reuse it for the next message.
const PURGE_AFTER_BYTES: usize = 1 << 20;

/// An attempt that may run. It has a grant unless its message is small.
pub(super) struct Admitted {
    pub attempt: Attempt,
    pub grant: Option<Grant>,
}

pub(super) struct MemoryGate {
    alerts: Arc<Alerts>,
    deliveries: Arc<Deliveries>,
    memory: Mutex<MessageMemory<LogKey>>,
    waits: IntCounter,
}

impl MemoryGate {
    pub fn new(parts: &DispatcherParts, deliveries: Arc<Deliveries>) -> Self {
        MemoryGate {
            alerts: parts.alerts.clone(),
            deliveries,
            memory: Mutex::default(),
            waits: parts.metrics.limit_reached_total.with_label_values(&["messages"]),
        }
    }

    /// Admits `attempt`, or returns `None` and frees its slot if its notification has to wait for memory.
    pub fn admit(&self, attempt: Attempt) -> Option<Admitted> {
        let Some(bytes) = memory::cost(&attempt.target, self.alerts.memory_max()) else {
            return Some(Admitted { attempt, grant: None });
        };
        let integration = &attempt.target.integration.integration_key;
        let budget = self.budget();

        let mut memory = self.memory.lock();
        if let Some(grant) = memory.try_grant(integration, bytes, budget) {
            return Some(Admitted { attempt, grant: Some(grant) });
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

            let budget = self.budget();
            let (key, grant) = self.memory.lock().next(budget)?;
            let Some(attempt) = self.deliveries.restart(grant.integration(), &key) else {
                self.memory.lock().release(&grant);
                continue;
            };

            let bytes = memory::cost(&attempt.target, budget.limit).unwrap_or(0);
            return Some(Admitted { attempt, grant: Some(self.memory.lock().resize(grant, bytes)) });
        }
    }

    /// Gives back the memory of a message that was dropped.
    pub fn release(&self, grant: &Grant) {
        if grant.bytes() >= PURGE_AFTER_BYTES && self.alerts.memory_used() >= self.alerts.memory_max() / 8 {
            allocator::purge();
        }
        self.memory.lock().release(grant);
    }

    fn budget(&self) -> AlertMemory {
        AlertMemory { limit: self.alerts.memory_max(), used: self.alerts.memory_used() }
    }
}
