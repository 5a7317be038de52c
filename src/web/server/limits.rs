//! The concurrency limit for GET requests, and the rate limit for all requests.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use prometheus::{IntCounter, IntGauge};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::Instant,
};

use crate::base::metrics::Metrics;

/// Limits the GET requests in flight, over all connections.
#[derive(Debug)]
pub(super) struct GetLimit {
    permits: Arc<Semaphore>,
    max: usize,
    in_flight: IntGauge,
    refused: IntCounter,
}

/// Counts as one GET request in flight until it is dropped.
pub(super) struct GetPermit {
    in_flight: IntGauge,
    _permit: OwnedSemaphorePermit,
}

impl Drop for GetPermit {
    fn drop(&mut self) {
        self.in_flight.dec();
    }
}

impl GetLimit {
    /// Creates a limit of `max` concurrent requests. 0 means the number of CPUs, but at least 8.
    pub fn new(max: usize, metrics: &Metrics) -> Self {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        let max = if max == 0 { processors.max(8) } else { max.min(Semaphore::MAX_PERMITS) };
        GetLimit {
            permits: Arc::new(Semaphore::new(max)),
            max,
            in_flight: metrics.http_requests_in_flight.with_label_values(&["get"]),
            refused: metrics.http_concurrency_limit_exceeded_total.with_label_values(&["get"]),
        }
    }

    /// Takes a permit for one GET request. If the limit is reached, returns the error text for the client.
    pub fn enter(&self) -> Result<GetPermit, String> {
        let Ok(permit) = Arc::clone(&self.permits).try_acquire_owned() else {
            self.refused.inc();
            return Err(format!("Limit of concurrent GET requests reached ({}), try again later.\n", self.max));
        };

        self.in_flight.inc();
        Ok(GetPermit { in_flight: self.in_flight.clone(), _permit: permit })
    }
}

/// A token bucket: gains one token each `interval`, and holds at most `burst`.
#[derive(Debug)]
pub(super) struct RateLimit {
    interval: Duration,
    burst: f64,
    level: Mutex<Level>,
}

/// The state of the rate limiter's token bucket: how many tokens it held, and when that was computed.
#[derive(Debug)]
struct Level {
    tokens: f64,
    at: Instant,
}

impl RateLimit {
    pub fn new(interval: Duration, burst: u32, now: Instant) -> Self {
        let burst = f64::from(burst);
        RateLimit { interval, burst, level: Mutex::new(Level { tokens: burst, at: now }) }
    }

    /// Takes a token from the bucket, and returns `false` if there is none.
    pub fn admit(&self, now: Instant) -> bool {
        let mut level = self.level.lock();
        let gained = now.saturating_duration_since(level.at).as_secs_f64() / self.interval.as_secs_f64();
        level.tokens = (level.tokens + gained).min(self.burst);
        level.at = now.max(level.at);

        let admitted = level.tokens >= 1.0;
        if admitted {
            level.tokens -= 1.0;
        }
        admitted
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::clock::Clock;

    #[test]
    fn tokens_come_back_with_time_up_to_the_burst() {
        let start = Clock::system().monotonic();
        let at = |ms| start + Duration::from_millis(ms);
        let limit = RateLimit::new(Duration::from_millis(100), 2, start);

        assert_eq!([0, 1, 2].map(|ms| limit.admit(at(ms))), [true, true, false]);
        assert_eq!([150, 160].map(|ms| limit.admit(at(ms))), [true, false]);
        assert_eq!([10_000; 3].map(|ms| limit.admit(at(ms))), [true, true, false]);
    }
}
