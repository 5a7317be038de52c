//! Polls a future again at once if it woke itself while it was polled.
//!
//! While hyper polls a connection, it passes the request's body from its reader to the handler, and each step wakes the
//! connection's own task. Tokio treats that as a request to yield: it queues the task again and wakes another worker
//! for it. Avoiding that halves the CPU time of a post of one alert (the load `http` of tests/bench, median of seven
//! pairs).

use std::{
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, Wake, Waker},
};

use futures_util::task::AtomicWaker;

/// How often in a row a future that keeps waking itself is polled at once, before its task yields to others.
const POLLS_MAX: usize = 8;

/// A wrapper that polls its future again at once if the future woke itself during a poll. This saves the cost of having
/// tokio schedule the task again.
pub(super) struct Repoll<F> {
    future: F,
    state: Arc<SelfWaker>,
    waker: Waker,
}

/// The waker that the wrapped future gets. A wake-up during a poll only sets a flag, and does not reach the runtime.
#[derive(Default)]
struct SelfWaker {
    /// The runtime's waker, for wake-ups while the future is not being polled.
    task: AtomicWaker,
    polling: AtomicBool,
    woken: AtomicBool,
}

impl Wake for SelfWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        // `woken` is set before `polling` is read, and `poll` does it the other way round, so no wake-up is lost.
        self.woken.store(true, Ordering::SeqCst);
        if !self.polling.load(Ordering::SeqCst) {
            self.task.wake();
        }
    }
}

impl<F> Repoll<F> {
    pub fn new(future: F) -> Self {
        let state = Arc::new(SelfWaker::default());
        Repoll { future, waker: Arc::clone(&state).into(), state }
    }

    pub fn inner(&mut self) -> &mut F {
        &mut self.future
    }
}

impl<F: Future + Unpin> Future for Repoll<F> {
    type Output = F::Output;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<F::Output> {
        let this = self.get_mut();
        this.state.task.register(cx.waker());

        for _ in 0..POLLS_MAX {
            this.state.polling.store(true, Ordering::SeqCst);
            this.state.woken.store(false, Ordering::SeqCst);
            let polled = Pin::new(&mut this.future).poll(&mut Context::from_waker(&this.waker));
            this.state.polling.store(false, Ordering::SeqCst);
            if polled.is_ready() || !this.state.woken.load(Ordering::SeqCst) {
                return polled;
            }
        }

        cx.waker().wake_by_ref();
        Poll::Pending
    }
}

#[cfg(test)]
mod tests {
    use std::{future::poll_fn, sync::atomic::AtomicUsize, time::Duration};

    use super::*;

    #[derive(Default)]
    struct Count(AtomicUsize);

    impl Wake for Count {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::SeqCst);
        }
    }

    /// Polls a `Repoll` once, around a future that wakes itself `wakes` times. Returns how often the inner future was
    /// polled, and how often the task was woken.
    fn poll_once(wakes: usize) -> (usize, usize) {
        let count = Arc::new(Count::default());
        let mut polls = 0;
        let mut future = Repoll::new(poll_fn(|cx: &mut Context<'_>| {
            polls += 1;
            if polls <= wakes {
                cx.waker().wake_by_ref();
            }
            Poll::<()>::Pending
        }));

        let waker = Arc::clone(&count).into();
        assert!(Pin::new(&mut future).poll(&mut Context::from_waker(&waker)).is_pending());
        drop(future);
        (polls, count.0.load(Ordering::SeqCst))
    }

    #[test]
    fn a_future_that_wakes_itself_is_polled_again_without_the_runtime() {
        assert_eq!(poll_once(0), (1, 0));
        assert_eq!(poll_once(3), (4, 0));
    }

    #[test]
    fn a_future_that_always_wakes_itself_yields() {
        assert_eq!(poll_once(usize::MAX), (POLLS_MAX, 1));
    }

    #[tokio::test]
    async fn wake_ups_from_other_tasks_arrive() {
        let (sender, mut receiver) = tokio::sync::oneshot::channel();
        let future = Repoll::new(poll_fn(move |cx| Pin::new(&mut receiver).poll(cx)));

        tokio::spawn(async move {
            tokio::time::sleep(Duration::from_millis(5)).await;
            sender.send(7).unwrap();
        });
        assert_eq!(future.await, Ok(7));
    }
}
