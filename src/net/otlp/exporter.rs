//! The task that sends spans to the collector in batches. A batch is dropped after a few attempts, so that an outage of
//! the collector costs bounded memory and log output.

use std::{mem, sync::Arc, time::Duration};

use tokio::{
    task::JoinHandle,
    time::{Instant, sleep, timeout},
};

use super::{
    TraceMetrics,
    collector::{Collector, ExportError},
};
use crate::{
    base::{clock::Clock, random::Random},
    net::trace::{
        BATCH_MAX, Queue,
        wire::{self, Resource, Scope, Span},
    },
};

const ATTEMPTS_MAX: u32 = 5;
/// The average wait before the first retry of a failed span export. It doubles for each further retry.
const BACKOFF: Duration = Duration::from_secs(1);
/// The longest wait between retries of a span export. It also caps the collector's `Retry-After`.
const BACKOFF_MAX: Duration = Duration::from_secs(30);
/// Minimum time between two warnings about lost spans.
const WARNING_INTERVAL: Duration = Duration::from_mins(1);

pub(super) struct Exporter {
    pub collector: Collector,
    pub queue: Arc<Queue>,
    pub resource: Resource,
    pub scope: Scope,
    pub clock: Clock,
    pub random: Random,
    pub metrics: TraceMetrics,
    pub warnings: LossWarnings,
}

/// Rate-limits the warnings about lost spans.
#[derive(Default)]
pub(super) struct LossWarnings {
    warned_at: Option<Instant>,
    lost: u64,
}

impl Exporter {
    /// Exports batches of spans until the queue is closed and empty.
    pub async fn run(mut self) {
        loop {
            let is_open = self.queue.until_due(&self.clock).await;
            loop {
                let batch = self.queue.take(BATCH_MAX);
                if batch.is_empty() {
                    break;
                }

                self.deliver(batch).await;
                self.warn_of_overflow();
                if is_open && self.queue.len() < BATCH_MAX {
                    break;
                }
            }

            if !is_open {
                return;
            }
        }
    }

    async fn deliver(&mut self, batch: Vec<Span>) {
        let count = batch.len() as u64;
        let message = wire::request(&self.resource, &self.scope, batch);

        let mut backoff = BACKOFF;
        for attempt in 1..=ATTEMPTS_MAX {
            let error = match self.attempt(&message).await {
                Ok(rejected) => {
                    self.metrics.exported.inc_by(count.saturating_sub(rejected));
                    return;
                }
                Err(error) => error,
            };
            if !error.retry || attempt == ATTEMPTS_MAX {
                self.count_lost(count, &error.why);
                return;
            }

            tracing::debug!(component = "tracing", attempt, err = error.why, "span export failed, retrying");
            // Jitter keeps the nodes from retrying together.
            let jittered = backoff.mul_f64(0.5 + self.random.unit_f64());
            sleep(error.after.map_or(jittered, |after| after.max(jittered)).min(BACKOFF_MAX)).await;
            backoff *= 2;
        }
    }

    /// Sends the encoded batch `message` once. Returns the number of spans that the collector rejected.
    async fn attempt(&mut self, message: &[u8]) -> Result<u64, ExportError> {
        let limit = self.collector.timeout;
        let late = |_| ExportError { why: format!("no answer within {limit:?}"), retry: true, after: None };
        let Some(partial) = timeout(limit, self.collector.send(message)).await.map_err(late)?? else { return Ok(0) };

        let rejected = u64::try_from(partial.rejected_spans).unwrap_or_default();
        self.count_lost(rejected, &format!("partial success: {}", partial.error_message));
        Ok(rejected)
    }

    fn count_lost(&mut self, count: u64, why: &str) {
        self.metrics.lost.with_label_values(&["collector"]).inc_by(count);
        self.warn(count, why);
    }

    fn warn_of_overflow(&mut self) {
        let dropped = self.queue.take_dropped();
        if dropped > 0 {
            self.warn(dropped, "export queue is full");
        }
    }

    fn warn(&mut self, count: u64, why: &str) {
        if let Some(spans) = self.warnings.add(count, self.clock.monotonic()) {
            tracing::warn!(component = "tracing", spans, err = why, "spans were lost");
        }
    }
}

impl LossWarnings {
    /// Adds `count` to the number of lost spans. If it is time for another warning, returns the number lost since the
    /// last one, and resets it.
    fn add(&mut self, count: u64, now: Instant) -> Option<u64> {
        self.lost += count;
        if self.warned_at.is_some_and(|warned_at| now.saturating_duration_since(warned_at) < WARNING_INTERVAL) {
            return None;
        }

        self.warned_at = Some(now);
        Some(mem::take(&mut self.lost))
    }
}

/// The queue and the task of a running exporter.
pub(super) struct Running {
    pub queue: Arc<Queue>,
    pub task: JoinHandle<()>,
}

impl Running {
    /// Stops the exporter: closes its queue, and waits up to `limit` for the remaining spans to be sent.
    pub async fn close(mut self, limit: Duration) {
        self.queue.close();
        if timeout(limit, &mut self.task).await.is_err() {
            self.task.abort();
            let waiting = self.queue.len();
            tracing::warn!(component = "tracing", waiting, "span export timed out, dropping queued spans");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn losses_are_logged_at_once_and_then_once_a_minute() {
        let mut warnings = LossWarnings::default();
        let began = Clock::system().monotonic();
        assert_eq!(warnings.add(2, began), Some(2));
        assert_eq!(warnings.add(3, began + WARNING_INTERVAL / 2), None);
        assert_eq!(warnings.add(4, began + WARNING_INTERVAL), Some(7));
    }
}
