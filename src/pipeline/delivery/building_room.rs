//! Lets only a few large messages be built at a time. A long template hands its worker to another thread, so without
//! this each message of a storm would get a thread, and lie there half built until a processor is free.

use std::{collections::HashMap, sync::Arc};

use parking_lot::Mutex;
use tokio::sync::{Semaphore, SemaphorePermit};

use crate::base::memory_plan::MemoryPlan;

/// While a message is built, it takes up to this many times the memory of its alerts.
const BYTES_PER_ALERT_BYTE: usize = 10;
/// The room is counted in parts, because the budget can change.
const PARTS: u32 = 1024;
/// A huge message leaves some room, so that others need not wait for it.
const PARTS_PER_MESSAGE_MAX: u32 = PARTS / 4 * 3;

pub(crate) struct BuildingRoom {
    parts: Semaphore,
    /// The queue of each kind of integration. Only the first of each waits for the room, so a page does not wait for all
    /// mails of a storm.
    queues: Mutex<HashMap<&'static str, Arc<Semaphore>>>,
}

impl Default for BuildingRoom {
    fn default() -> Self {
        BuildingRoom { parts: Semaphore::new(PARTS as usize), queues: Mutex::default() }
    }
}

impl BuildingRoom {
    /// Waits for the room to build a message of this `kind` about alerts that take `alert_bytes`. The room is held until
    /// the result is dropped.
    pub async fn enter(&self, kind: &'static str, alert_bytes: usize, plan: MemoryPlan) -> Option<SemaphorePermit<'_>> {
        let part_bytes = (plan.building() / PARTS as usize).max(1);
        let parts = alert_bytes.saturating_mul(BYTES_PER_ALERT_BYTE).div_ceil(part_bytes);
        let parts = u32::try_from(parts).unwrap_or(u32::MAX).min(PARTS_PER_MESSAGE_MAX);

        let queue = Arc::clone(self.queues.lock().entry(kind).or_insert_with(|| Arc::new(Semaphore::new(1))));
        let _first_of_kind = queue.acquire().await;
        self.parts.acquire_many(parts).await.ok()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures_util::{FutureExt as _, future::join_all};

    use super::*;

    const PLAN: MemoryPlan = MemoryPlan::within(256 << 20);

    #[tokio::test]
    async fn a_few_messages_are_built_at_once_and_one_beside_a_huge_one() {
        let room = BuildingRoom::default();
        let enter = |kib: usize| room.enter("email", kib << 10, PLAN).now_or_never();

        let few: Vec<_> = std::iter::from_fn(|| enter(200)).collect();
        assert_eq!(few.len(), 4);
        drop(few);

        let huge = enter(60_000);
        assert!(huge.is_some() && enter(100).is_some() && enter(60_000).is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn a_page_does_not_wait_for_all_mails() {
        let room = BuildingRoom::default();
        let order = Mutex::new(Vec::new());
        let build = async |kind| {
            let _room = room.enter(kind, 1 << 20, PLAN).await;
            order.lock().push(kind);
            tokio::time::sleep(Duration::from_secs(1)).await;
        };

        join_all(["email"; 20].into_iter().chain(["pagerduty"]).map(build)).await;
        assert_eq!(order.lock().iter().position(|kind| *kind == "pagerduty"), Some(2));
    }
}
