//! Lets large messages be built one at a time. A long template hands its worker to another thread, so without this each
//! message of a storm would get a thread, and lie there half built until a processor is free.
//!
//! A message waits only for others of about its size, and only while those compute. Mails take far longer to build than
//! other messages, so they take their turns apart.

use tokio::sync::Mutex;

use crate::{
    base::{allocator, memory_plan::MemoryPlan},
    integrations::footprint,
};

/// The number of classes of size. Each is four times as large as the one before.
const CLASSES: usize = 6;
/// After a message of this class or a larger one, the free memory is returned to the system. The allocator would seldom
/// reuse it for the next message.
const PURGED_FROM_CLASS: usize = 2;

#[derive(Default)]
pub(super) struct BuildingRoom {
    mails: [Mutex<()>; CLASSES],
    others: [Mutex<()>; CLASSES],
}

impl BuildingRoom {
    /// Runs `request`, which builds and sends a message of about `bytes`. A large one is built in its turn.
    pub async fn run<F: Future>(&self, request: F, is_mail: bool, bytes: usize, plan: MemoryPlan) -> F::Output {
        let Some(class) = (bytes / plan.large_message()).checked_ilog(4) else { return request.await };
        let class = (class as usize).min(CLASSES - 1);

        let turns = if is_mail { &self.mails } else { &self.others };
        let on_built = || {
            if class >= PURGED_FROM_CLASS {
                allocator::purge();
            }
        };

        // The box keeps the task of a small message small.
        Box::pin(footprint::in_turns(request, &turns[class], on_built)).await
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn a_message_waits_only_while_a_large_one_of_its_sort_and_size_is_built() {
        let room = BuildingRoom::default();
        let plan = MemoryPlan { alerts: 64 << 20 };
        let is_built = |is_mail, kib: usize| room.run(async {}, is_mail, kib << 10, plan).now_or_never().is_some();

        let _building = (room.mails[0].lock().await, room.mails[CLASSES - 1].lock().await);
        assert_eq!([63, 64, 255, 256, 900_000].map(|kib| is_built(true, kib)), [true, false, false, true, false]);
        assert!(is_built(false, 64));
    }
}
