//! When a node's program has something to do next, so that it need not run every few milliseconds to find out that it has not.
//!
//! A runtime in virtual time that has nothing left to run sets its clock to its next timer. It says so before the tasks that
//! wait for that timer run, and they can be left for later.

use std::{
    future::poll_fn,
    pin::pin,
    sync::{Mutex, PoisonError},
    task::{Poll, Waker},
    time::Duration,
};

use tokio::time::{Instant, sleep_until};

/// The task that waits for the runtime to be idle up to a given time.
#[derive(Default)]
pub struct Idle(Mutex<Option<(Instant, Waker)>>);

#[allow(clippy::disallowed_methods, reason = "the clock of the runtime that asks")]
fn now() -> Instant {
    Instant::now()
}

impl Idle {
    /// The runtime has waited for a timer, and goes on.
    pub fn look(&self) {
        let mut waiting = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, waker)) = waiting.take_if(|(until, _)| now() > *until) {
            waker.wake();
        }
    }

    /// Runs everything that is due until `until`. Returns the moment of the next timer, which the clock shows by then; it is
    /// at most `ahead_max` after `until`.
    pub async fn after(&self, until: Instant, ahead_max: Duration) -> Instant {
        let mut limit = pin!(sleep_until(until + ahead_max));
        let mut is_first = true;
        let next_timer = poll_fn(|context| {
            let _ = limit.as_mut().poll(context);
            let mut waiting = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            // The clock may be ahead since the last time: what was woken meanwhile has to run first.
            if waiting.is_none() && !std::mem::take(&mut is_first) {
                return Poll::Ready(now());
            }
            *waiting = Some((until, context.waker().clone()));
            Poll::Pending
        });
        next_timer.await
    }
}
