//! The queue of the messages that wait to be written to one stream. It is bounded in messages and in bytes.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use bytes::Bytes;
use tokio::sync::mpsc::{self, error::TrySendError};

use crate::cluster::wire::UDP_MESSAGE_BYTES_MAX;

/// The maximum number of queued messages. A batch of deltas is one message.
const MESSAGES_MAX: usize = 64;
/// Batches of deltas may fill a queue's bytes divided by this number. They can wait, unlike questions and answers.
pub const BATCHES_SHARE: usize = 4;

/// The sending end of a stream's queue. Clones share the queue.
#[derive(Clone, Debug)]
pub struct Link {
    messages: mpsc::Sender<Bytes>,
    bytes: Arc<AtomicUsize>,
    bytes_max: usize,
}

/// The end of the queue from which the stream's task takes what it writes.
pub(super) struct Queue {
    messages: mpsc::Receiver<Bytes>,
    bytes: Arc<AtomicUsize>,
}

pub(super) fn bounded(bytes_max: usize) -> (Link, Queue) {
    let (sender, receiver) = mpsc::channel(MESSAGES_MAX);
    let bytes = Arc::<AtomicUsize>::default();
    (Link { messages: sender, bytes: Arc::clone(&bytes), bytes_max }, Queue { messages: receiver, bytes })
}

impl Link {
    /// Queues `message`, unless the queue is full or closed. The limit of bytes does not apply to a small message, such
    /// as a claim or an acknowledgement.
    pub fn try_send(&self, message: Bytes) -> Result<(), TrySendError<()>> {
        let place = self.messages.try_reserve()?;
        if message.len() > UDP_MESSAGE_BYTES_MAX && self.bytes.load(Ordering::Relaxed) >= self.bytes_max {
            return Err(TrySendError::Full(()));
        }

        self.bytes.fetch_add(message.len(), Ordering::Relaxed);
        place.send(message);
        Ok(())
    }

    /// Returns how many more bytes of batches should be queued.
    pub fn room_for_batches(&self) -> usize {
        (self.bytes_max / BATCHES_SHARE).saturating_sub(self.bytes.load(Ordering::Relaxed))
    }

    pub fn is_closed(&self) -> bool {
        self.messages.is_closed()
    }

    pub fn is_empty(&self) -> bool {
        self.messages.capacity() == self.messages.max_capacity()
    }
}

impl Queue {
    pub async fn recv(&mut self) -> Option<Bytes> {
        let message = self.messages.recv().await?;
        self.bytes.fetch_sub(message.len(), Ordering::Relaxed);
        Some(message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_queue_that_is_full_of_bytes_takes_only_small_messages() {
        let large = Bytes::from(vec![0; 6000]);
        let (link, mut queue) = bounded(10_000);
        assert_eq!(link.room_for_batches(), 2500);

        let is_queued = [(); 3].map(|()| link.try_send(large.clone()).is_ok());
        assert_eq!((is_queued, link.room_for_batches()), ([true, true, false], 0));
        assert!(link.try_send(Bytes::from_static(b"claim")).is_ok());

        queue.recv().await;
        assert!(link.try_send(large).is_ok());
    }
}
