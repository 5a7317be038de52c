//! Limits how many requests read the history at once, so that their memory is bounded however many requests arrive.

use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::base::memory_plan::MemoryPlan;

/// The maximum number of API responses with history data that are in memory at once. A response counts while it is
/// being built, and a large one also while it is being sent.
const DOWNLOADS_MAX: usize = 2;
const LARGE_BYTES: usize = 256 << 10;

/// The semaphores that limit concurrent readers of the history. Clones share the semaphores.
#[derive(Clone)]
pub struct ReadLimiter {
    budget: Arc<dyn Fn() -> usize + Send + Sync>,
    histories: Arc<Semaphore>,
    downloads: Arc<Semaphore>,
}

/// A permit to hold a merged history of up to `bytes_max` bytes in memory. Only one request has this permit at a time.
#[derive(Debug)]
pub struct HistoryPermit {
    pub bytes_max: usize,
    _permit: Option<OwnedSemaphorePermit>,
}

/// A permit to build an API response that may be large.
pub struct DownloadPermit {
    body: Vec<u8>,
    _permit: Option<OwnedSemaphorePermit>,
}

impl ReadLimiter {
    /// Creates the limiter for requests that read the alert history. The callback `budget` returns how many bytes the
    /// node may use for alerts, and one request's history may take a fraction of that. It is a callback because a
    /// container's memory limit can change.
    pub fn within(budget: impl Fn() -> usize + Send + Sync + 'static) -> Self {
        ReadLimiter {
            budget: Arc::new(budget),
            histories: Arc::new(Semaphore::new(1)),
            downloads: Arc::new(Semaphore::new(DOWNLOADS_MAX)),
        }
    }

    pub async fn history_permit(&self) -> HistoryPermit {
        let permit = Arc::clone(&self.histories).acquire_owned().await.ok();
        let bytes_max = MemoryPlan { alerts: (self.budget)() }.history();
        HistoryPermit { bytes_max, _permit: permit }
    }

    /// Waits for a permit to build a large API response. Take this permit before the [`HistoryPermit`], which the web
    /// UI's pages need too. Otherwise a slow API client could block those pages.
    pub async fn download_permit(&self) -> DownloadPermit {
        DownloadPermit { body: Vec::new(), _permit: Arc::clone(&self.downloads).acquire_owned().await.ok() }
    }
}

impl DownloadPermit {
    /// Turns `body` into the bytes of the response. A large body keeps the permit until its last byte has been sent.
    #[must_use]
    pub fn of(self, body: Vec<u8>) -> Bytes {
        if body.len() < LARGE_BYTES { body.into() } else { Bytes::from_owner(DownloadPermit { body, ..self }) }
    }
}

impl AsRef<[u8]> for DownloadPermit {
    fn as_ref(&self) -> &[u8] {
        &self.body
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn a_history_gets_three_eighths_of_the_budget_within_its_bounds() {
        for (budget, mebibytes) in [(1 << 20, 8), (64 << 20, 24), (usize::MAX, 128)] {
            assert_eq!(ReadLimiter::within(move || budget).history_permit().await.bytes_max, mebibytes << 20);
        }
    }

    #[tokio::test]
    async fn only_large_unsent_responses_block_the_next_download_and_none_blocks_a_history() {
        let limiter = ReadLimiter::within(|| 0);
        let answer = |bytes| limiter.download_permit().now_or_never().unwrap().of(vec![0; bytes]);
        let unsent = [1, 1, 1, LARGE_BYTES, LARGE_BYTES].map(answer);
        assert!(
            limiter.download_permit().now_or_never().is_none() && limiter.history_permit().now_or_never().is_some()
        );

        drop(unsent);
        assert!(limiter.download_permit().now_or_never().is_some());
    }
}
