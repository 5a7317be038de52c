//! Measures the memory that a large message holds while it waits for its receiver, and keeps its building within a
//! limited room.
//!
//! The pipeline runs the attempt of a large message in [`measure`]. The attempt says when it [`builds`], and what it
//! then [`sends`]. For any other attempt these calls do nothing.
//!
//! An attempt computes only while it is polled, so it holds the room for one poll at a time. Whatever it waits for,
//! such as a secret file or a token, it holds neither the room nor its template data meanwhile.

use std::{
    future::poll_fn,
    mem,
    pin::pin,
    sync::{Arc, Weak},
    task::Poll,
};

use parking_lot::Mutex;

tokio::task_local! {
    static FOOTPRINT: Arc<Mutex<Footprint>>;
}

#[derive(Default)]
struct Footprint {
    /// Whether the next poll needs the room.
    is_building: bool,
    /// The bytes that stay beside each request, such as the list of the group's alerts.
    kept: usize,
    /// The bytes of the request that has begun in this poll.
    request: Option<usize>,
    scratch: Vec<Weak<dyn Clear>>,
}

/// A lazily built value that a measured attempt drops whenever it waits. It is built again if it is needed again.
pub(super) struct Scratch<T>(Arc<Mutex<Option<Arc<T>>>>);

trait Clear: Send + Sync {
    fn clear(&self);
}

impl<T: Send + Sync> Clear for Mutex<Option<Arc<T>>> {
    fn clear(&self) {
        *self.lock() = None;
    }
}

impl<T> Default for Scratch<T> {
    fn default() -> Self {
        Scratch(Arc::default())
    }
}

impl<T: Send + Sync + 'static> Scratch<T> {
    pub fn of(value: T) -> Self {
        Scratch(Arc::new(Mutex::new(Some(Arc::new(value)))))
    }

    pub fn get_or_init(&self, build: impl FnOnce() -> T) -> Arc<T> {
        let build = || {
            let cell = Arc::downgrade(&self.0);
            update(|footprint| footprint.scratch.push(cell));
            Arc::new(build())
        };
        Arc::clone(self.0.lock().get_or_insert_with(build))
    }
}

/// Runs `attempt`. While it builds, each poll waits for `enter_room`, and holds what that returns. Whenever a request
/// has begun, `charge` gets the bytes that the attempt holds from then on.
pub async fn measure<T, Entering: Future>(
    attempt: impl Future<Output = T>,
    enter_room: impl Fn() -> Entering,
    mut charge: impl FnMut(usize),
) -> T {
    let footprint = Arc::<Mutex<Footprint>>::default();
    let mut attempt = pin!(FOOTPRINT.scope(Arc::clone(&footprint), attempt));

    loop {
        let is_building = footprint.lock().is_building;
        let room = if is_building { Some(enter_room().await) } else { None };
        if let Poll::Ready(outcome) = poll_fn(|cx| Poll::Ready(attempt.as_mut().poll(cx))).await {
            return outcome;
        }

        let held = footprint.lock().end_poll();
        drop(room);
        if let Some(bytes) = held {
            charge(bytes);
        }

        until_woken().await;
    }
}

/// Notes that the attempt keeps `bytes` until it ends.
pub fn keeps(bytes: usize) {
    update(|footprint| footprint.kept += bytes);
}

/// Waits for the room to build a message in. The attempt needs that room until it [`sends`].
pub async fn builds() {
    let is_measured = update(|footprint| footprint.is_building = true);
    if is_measured {
        tokio::task::yield_now().await;
    }
}

/// Notes that the attempt has built a request of `bytes`, and now waits for its receiver.
pub(super) fn sends(bytes: usize) {
    update(|footprint| {
        footprint.is_building = false;
        footprint.request = Some(bytes);
    });
}

impl Footprint {
    /// Drops the template data. If a request has begun, returns the bytes that the attempt holds.
    fn end_poll(&mut self) -> Option<usize> {
        for cell in self.scratch.drain(..).filter_map(|cell| cell.upgrade()) {
            cell.clear();
        }
        self.request.take().map(|bytes| self.kept + bytes)
    }
}

/// Changes this task's footprint. Returns whether the task is measured.
fn update(change: impl FnOnce(&mut Footprint)) -> bool {
    FOOTPRINT.try_with(|footprint| change(&mut footprint.lock())).is_ok()
}

/// Returns at the task's next poll. The attempt has already said what is to wake the task.
async fn until_woken() {
    let mut is_woken = false;
    poll_fn(|_| if mem::replace(&mut is_woken, true) { Poll::Ready(()) } else { Poll::Pending }).await;
}

#[cfg(test)]
mod tests {
    use std::{cell::Cell, time::Duration};

    use futures_util::FutureExt as _;
    use tokio::{sync::Semaphore, time::sleep};

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn an_attempt_holds_the_room_only_while_it_computes_its_message() {
        let room = Semaphore::new(1);
        let attempt = async {
            let mut held = vec![room.available_permits() == 0];
            builds().await;
            held.push(room.available_permits() == 0);
            // A slow secret file.
            sleep(2 * SECOND).await;
            held.push(room.available_permits() == 0);
            sends(1);
            sleep(SECOND).await;
            held.push(room.available_permits() == 0);
            held
        };
        let meanwhile = async {
            sleep(SECOND).await;
            room.available_permits()
        };

        let (held, free_meanwhile) = tokio::join!(measure(attempt, || room.acquire(), |_| {}), meanwhile);
        assert_eq!(held, [false, true, true, false]);
        assert_eq!(free_meanwhile, 1);
    }

    #[tokio::test(start_paused = true)]
    async fn each_request_is_charged_with_what_is_kept_and_its_template_data_is_dropped() {
        let built = Cell::new(0);
        let scratch = Scratch::default();
        let attempt = async {
            keeps(100);
            for bytes in [20, 3] {
                builds().await;
                for _ in 0..2 {
                    scratch.get_or_init(|| built.set(built.get() + 1));
                }
                sends(bytes);
                sleep(SECOND).await;
                assert!(scratch.0.lock().is_none());
            }
        };

        let mut charges = Vec::new();
        measure(attempt, || async {}, |bytes| charges.push(bytes)).await;
        assert_eq!((charges, built.get()), (vec![120, 103], 2));
    }

    #[test]
    fn an_attempt_that_is_not_measured_neither_waits_nor_builds_twice() {
        let scratch = Scratch::default();
        assert_eq!(builds().now_or_never(), Some(()));
        scratch.get_or_init(|| 1);
        sends(1);
        assert_eq!(*scratch.get_or_init(|| 2), 1);
    }
}
