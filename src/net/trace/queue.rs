//! The bounded queue in which finished spans wait until the exporter sends them to the collector in batches.

use std::{collections::VecDeque, mem, time::Duration};

use parking_lot::{Mutex, MutexGuard};
use prometheus::IntCounter;
use tokio::{
    sync::Notify,
    time::{Instant, timeout_at},
};

use super::wire::Span;
use crate::base::clock::Clock;

/// The maximum number of spans in the queue.
pub(crate) const QUEUE_MAX: usize = 8192;
/// The maximum number of spans in one export request.
pub(crate) const BATCH_MAX: usize = 512;
/// The maximum time that a span waits for its batch to fill.
const DELAY_MAX: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(crate) struct Queue {
    state: Mutex<State>,
    /// Counts the spans that were dropped.
    lost: Option<IntCounter>,
    /// Wakes the exporter when the first span arrives, when a batch is full, and when the queue is closed.
    wake: Notify,
}

#[derive(Default)]
struct State {
    spans: VecDeque<Span>,
    closed: bool,
    /// The number of spans dropped since the last [`Queue::take_dropped`].
    dropped: u64,
}

impl Queue {
    /// Creates a queue that counts its dropped spans in `lost`.
    pub fn counting(lost: IntCounter) -> Self {
        Queue { lost: Some(lost), ..Queue::default() }
    }

    /// Adds `span`. A full queue evicts its oldest span, and a closed queue drops the new one. Returns `false` if a
    /// span was lost.
    pub fn push(&self, span: Span) -> bool {
        let mut state = self.lock();
        let is_kept = state.spans.len() < QUEUE_MAX && !state.closed;
        if !is_kept {
            state.dropped += 1;
            if let Some(lost) = &self.lost {
                lost.inc();
            }
            if state.closed {
                return false;
            }
            state.spans.pop_front();
        }

        state.spans.push_back(span);
        let wakes = matches!(state.spans.len(), 1 | BATCH_MAX);
        drop(state);

        if wakes {
            self.wake.notify_one();
        }
        is_kept
    }

    pub fn take(&self, max: usize) -> Vec<Span> {
        let mut state = self.lock();
        let count = max.min(state.spans.len());
        state.spans.drain(..count).collect()
    }

    pub fn len(&self) -> usize {
        self.lock().spans.len()
    }

    /// Returns the number of spans dropped since the last call.
    pub fn take_dropped(&self) -> u64 {
        mem::take(&mut self.lock().dropped)
    }

    /// Closes the queue, so that it rejects further spans, and wakes the exporter.
    pub fn close(&self) {
        self.lock().closed = true;
        self.wake.notify_one();
    }

    /// Waits until it is time to export: a full batch of spans is queued, or a span has waited for [`DELAY_MAX`].
    /// Returns `false` if the queue is closed.
    pub async fn until_due(&self, clock: &Clock) -> bool {
        let mut deadline: Option<Instant> = None;
        loop {
            let (waiting, closed) = {
                let state = self.lock();
                (state.spans.len(), state.closed)
            };
            if closed || waiting >= BATCH_MAX {
                return !closed;
            }

            if waiting > 0 && deadline.is_none() {
                deadline = Some(clock.monotonic() + DELAY_MAX);
            }
            match deadline {
                None => self.wake.notified().await,
                Some(deadline) if timeout_at(deadline, self.wake.notified()).await.is_err() => return true,
                Some(_) => {}
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn span(name: &str) -> Span {
        Span { name: name.to_owned(), ..Span::default() }
    }

    #[tokio::test(start_paused = true)]
    async fn a_partial_batch_is_due_after_the_delay() {
        let queue = Queue::default();
        let clock = Clock::system();
        let began = clock.monotonic();

        queue.push(span("a"));
        assert!(queue.until_due(&clock).await);
        assert_eq!(began.elapsed(), DELAY_MAX);

        for _ in 0..BATCH_MAX {
            queue.push(span("b"));
        }
        assert!(queue.until_due(&clock).await);
        assert_eq!(began.elapsed(), DELAY_MAX, "a whole batch goes at once");
    }

    #[tokio::test]
    async fn a_full_queue_drops_the_oldest_span() {
        let queue = Queue::default();
        assert!(queue.push(span("old")));
        for _ in 1..QUEUE_MAX {
            assert!(queue.push(span("x")));
        }

        assert!(!queue.push(span("new")));
        assert_eq!((queue.len(), queue.take_dropped(), queue.take_dropped()), (QUEUE_MAX, 1, 0));
        let all = queue.take(usize::MAX);
        assert_eq!((all[0].name.as_str(), all[QUEUE_MAX - 1].name.as_str()), ("x", "new"));
    }

    #[tokio::test]
    async fn a_closed_queue_is_due_at_once_and_takes_nothing() {
        let queue = Queue::default();
        let clock = Clock::system();
        queue.push(span("a"));
        queue.close();

        assert!(!queue.until_due(&clock).await);
        assert!(!queue.push(span("b")));
        assert_eq!(queue.take(9).len(), 1);
    }
}
