//! Shares out the memory for reading the past, so that any number of requests take no more than a few.

use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// An account of the past may take three eighths of the alerts' budget, within these bounds.
const ACCOUNT_BYTES_MIN: usize = 8 << 20;
pub const ACCOUNT_BYTES_MAX: usize = 128 << 20;
/// Answers of the API that are being made, or are large and being sent.
const DOWNLOADS_MAX: usize = 2;
const LARGE_BYTES: usize = 256 << 10;

/// Clones share it.
#[derive(Clone)]
pub struct Room {
    budget: Arc<dyn Fn() -> usize + Send + Sync>,
    turns: Arc<Semaphore>,
    downloads: Arc<Semaphore>,
}

/// The right to have an account in memory, which one request has at a time.
#[derive(Debug)]
pub struct Turn {
    pub bytes_max: usize,
    _permit: Option<OwnedSemaphorePermit>,
}

/// The right to make an answer that may be large.
pub struct Download {
    body: Vec<u8>,
    _permit: Option<OwnedSemaphorePermit>,
}

impl Room {
    /// `budget` returns the bytes for alerts, which follow a container's limit.
    pub fn within(budget: impl Fn() -> usize + Send + Sync + 'static) -> Self {
        Room {
            budget: Arc::new(budget),
            turns: Arc::new(Semaphore::new(1)),
            downloads: Arc::new(Semaphore::new(DOWNLOADS_MAX)),
        }
    }

    pub async fn turn(&self) -> Turn {
        let permit = Arc::clone(&self.turns).acquire_owned().await.ok();
        let bytes_max = ((self.budget)() / 8 * 3).clamp(ACCOUNT_BYTES_MIN, ACCOUNT_BYTES_MAX);
        Turn { bytes_max, _permit: permit }
    }

    /// Take it before a turn, so that a slow client holds up no page.
    pub async fn download(&self) -> Download {
        Download { body: Vec::new(), _permit: Arc::clone(&self.downloads).acquire_owned().await.ok() }
    }
}

impl Download {
    /// A large body keeps the right until its last byte has been sent.
    #[must_use]
    pub fn of(self, body: Vec<u8>) -> Bytes {
        if body.len() < LARGE_BYTES { body.into() } else { Bytes::from_owner(Download { body, ..self }) }
    }
}

impl AsRef<[u8]> for Download {
    fn as_ref(&self) -> &[u8] {
        &self.body
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn an_account_gets_its_share_of_the_budget() {
        for (budget, mebibytes) in [(1 << 20, 8), (64 << 20, 24), (usize::MAX, 128)] {
            assert_eq!(Room::within(move || budget).turn().await.bytes_max, mebibytes << 20);
        }
    }

    #[tokio::test]
    async fn only_large_unsent_answers_hold_up_the_next_and_none_holds_up_a_page() {
        let room = Room::within(|| 0);
        let answer = |bytes| room.download().now_or_never().unwrap().of(vec![0; bytes]);
        let unsent = [1, 1, 1, LARGE_BYTES, LARGE_BYTES].map(answer);
        assert!(room.download().now_or_never().is_none() && room.turn().now_or_never().is_some());

        drop(unsent);
        assert!(room.download().now_or_never().is_some());
    }
}
