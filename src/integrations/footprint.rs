//! Builds a large message in its turn, and keeps no template data while it waits for its receiver.
//!
//! The pipeline runs the request of a large message [`in_turns`]. The request needs its turn until it [`sends`], and
//! again when it [`builds`] another message. For any other request these calls do nothing.
//!
//! A request computes only while it is polled, so it has the turn for one poll at a time. Whatever it waits for, such
//! as a secret file or a token, it holds neither the turn nor its template data meanwhile.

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

struct Footprint {
    /// Whether the next poll needs the turn.
    is_building: bool,
    scratch: Vec<Weak<dyn Clear>>,
}

/// A lazily built value that a large message's request drops whenever it waits. It is built again when needed.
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

/// Runs `request`. While it builds, each poll holds the lock `turn`, and is followed by a call of `on_built`.
pub async fn in_turns<F: Future>(request: F, turn: &tokio::sync::Mutex<()>, on_built: impl Fn()) -> F::Output {
    let footprint = Arc::new(Mutex::new(Footprint { is_building: true, scratch: Vec::new() }));
    let mut request = pin!(FOOTPRINT.scope(Arc::clone(&footprint), request));

    loop {
        let is_building = footprint.lock().is_building;
        let turn = if is_building { Some(turn.lock().await) } else { None };
        if let Poll::Ready(outcome) = poll_fn(|cx| Poll::Ready(request.as_mut().poll(cx))).await {
            return outcome;
        }

        for cell in footprint.lock().scratch.drain(..).filter_map(|cell| cell.upgrade()) {
            cell.clear();
        }
        if is_building {
            on_built();
        }
        drop(turn);

        until_woken().await;
    }
}

/// Waits for the turn to build a message. The request needs its turn until it [`sends`].
pub(super) async fn builds() {
    let takes_turns = update(|footprint| footprint.is_building = true);
    if takes_turns {
        tokio::task::yield_now().await;
    }
}

/// Notes that the request now waits for its receiver.
pub(super) fn sends() {
    update(|footprint| footprint.is_building = false);
}

/// Changes this task's footprint. Returns whether the task builds in turns.
fn update(change: impl FnOnce(&mut Footprint)) -> bool {
    FOOTPRINT.try_with(|footprint| change(&mut footprint.lock())).is_ok()
}

/// Returns at the task's next poll. The request has already said what is to wake the task.
async fn until_woken() {
    let mut is_woken = false;
    poll_fn(|_| if mem::replace(&mut is_woken, true) { Poll::Ready(()) } else { Poll::Pending }).await;
}

#[cfg(test)]
mod tests {
    use std::{cell::Cell, time::Duration};

    use futures_util::FutureExt as _;
    use tokio::time::sleep;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn a_request_has_the_turn_only_while_it_computes_its_message() {
        let turn = tokio::sync::Mutex::new(());
        let is_taken = || turn.try_lock().is_err();
        let request = async {
            let mut held = vec![is_taken()];
            // A slow secret file.
            sleep(2 * SECOND).await;
            held.push(is_taken());
            sends();
            sleep(SECOND).await;
            held.push(is_taken());
            builds().await;
            held.push(is_taken());
            held
        };
        let meanwhile = async {
            sleep(SECOND).await;
            is_taken()
        };

        let (held, is_taken_meanwhile) = tokio::join!(in_turns(request, &turn, || {}), meanwhile);
        assert_eq!((held, is_taken_meanwhile), (vec![true, true, false, true], false));
    }

    #[tokio::test(start_paused = true)]
    async fn template_data_is_dropped_whenever_the_request_waits() {
        let built = Cell::new(0);
        let scratch = Scratch::default();
        let request = async {
            for _ in 0..2 {
                builds().await;
                for _ in 0..2 {
                    scratch.get_or_init(|| built.set(built.get() + 1));
                }
                sends();
                sleep(SECOND).await;
                assert!(scratch.0.lock().is_none());
            }
        };

        in_turns(request, &tokio::sync::Mutex::new(()), || {}).await;
        assert_eq!(built.get(), 2);
    }

    #[test]
    fn a_small_request_neither_waits_nor_builds_twice() {
        let scratch = Scratch::default();
        assert_eq!(builds().now_or_never(), Some(()));
        scratch.get_or_init(|| 1);
        sends();
        assert_eq!(*scratch.get_or_init(|| 2), 1);
    }
}
