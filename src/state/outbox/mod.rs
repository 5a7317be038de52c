//! The outbox: a bounded queue of local changes that wait to be sent to the peers. It also keeps the digests, the
//! hashes that nodes compare to find the silences, log entries and alerts in which they differ.

mod digests;

use std::{collections::VecDeque, sync::Arc};

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

use self::digests::Digests;
use super::alert_store::copies_fire_until;
use crate::{
    alert::{Alert, Entry, Fingerprint},
    base::{
        clock::{Time, delta},
        durations::HOLD,
        shrink::shrink,
    },
};

/// Returns until when `alert` is still sent to peers after its end. That lasts as long as a peer may be delaying the
/// alert's "resolved" notification, or may have an outdated copy that still fires.
pub(crate) fn shared_until(alert: &Alert) -> Time {
    let end = alert.ends_at.and_then(|end| end.checked_add_signed(delta(HOLD)));
    end.unwrap_or(Time::MAX_UTC).max(copies_fire_until(alert).unwrap_or(Time::MIN_UTC))
}

/// The kinds of replicated records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    Silence,
    Log,
    Alert,
}

/// A local change that has to be sent to the peers.
#[derive(Clone, Debug)]
pub enum Delta {
    /// A silence or a log entry, encoded.
    Record { kind: Kind, key: Box<[u8]>, bytes: Vec<u8> },
    /// An alert. It is encoded only when it is sent, so the peers get its latest state.
    Alert(Arc<Entry>),
}

/// The queue of local changes that have not been sent to the peers yet. When it is full, it drops the oldest. Clones
/// share the queue.
#[derive(Clone, Default)]
pub struct Outbox(Option<Arc<Queue>>);

#[derive(Default)]
struct Queue {
    waiting: Mutex<Waiting>,
    filled: Notify,
    limit: usize,
    digests: Digests,
}

#[derive(Default)]
struct Waiting {
    deltas: VecDeque<Delta>,
    dropped: bool,
}

impl Outbox {
    /// Returns an outbox that discards everything, for a node without clustering.
    #[must_use]
    pub fn none() -> Self {
        Outbox(None)
    }

    /// Returns an outbox that keeps at most `limit` changes.
    #[must_use]
    pub fn bounded(limit: usize) -> Self {
        Outbox(Some(Arc::new(Queue { limit: limit.max(1), ..Queue::default() })))
    }

    /// Queues a changed silence or log entry under `key`. Without clustering, `encode` is not called.
    pub fn push(&self, kind: Kind, key: &[u8], encode: impl FnOnce() -> Vec<u8>) {
        if let Some(queue) = &self.0 {
            queue.add(Delta::Record { kind, key: key.into(), bytes: encode() });
        }
    }

    /// Adds an alert that changed.
    pub fn push_alert(&self, entry: &Arc<Entry>) {
        if let Some(queue) = &self.0 {
            queue.add(Delta::Alert(Arc::clone(entry)));
        }
    }

    /// Updates the hash of a changed silence or log entry in the digest, the summary that nodes compare to find
    /// differences. `state` returns the item's key and a hash of its content. The item leaves the digest at `until`.
    pub fn update_digest<K: AsRef<[u8]>>(&self, kind: Kind, state: impl FnOnce() -> (K, u64), until: Time) {
        if let Some(queue) = &self.0 {
            let (key, content) = state();
            queue.digests.set(kind, key.as_ref(), content, until);
        }
    }

    /// Removes the silence or log entry `key` from the digest, the summary that nodes compare to find differences.
    pub fn remove_from_digest(&self, kind: Kind, key: &[u8]) {
        if let Some(digests) = self.digests() {
            digests.remove(kind, key);
        }
    }

    /// Removes expired silences and log entries from the digests, the hashes that are compared with peers. Each
    /// comparison does that too, but a node without peers never compares.
    pub fn expire(&self, now: Time) {
        if let Some(digests) = self.digests() {
            digests.expire(now);
        }
    }

    /// Notes that `alert` was changed, merged or removed, so that its hash is updated before this node next compares
    /// its alerts with a peer's.
    pub fn note(&self, alert: Fingerprint) {
        if let Some(queue) = &self.0 {
            queue.digests.note(alert);
        }
    }

    /// Returns the hashes of silences, log entries and alerts that this node compares with its peers. `None` without
    /// clustering.
    pub(crate) fn digests(&self) -> Option<&Digests> {
        self.0.as_ref().map(|queue| &queue.digests)
    }

    /// Takes up to `max` changes from the queue, oldest first. The flag says whether the queue has overflowed and lost
    /// changes since the last call.
    #[must_use]
    pub fn drain(&self, max: usize) -> (Vec<Delta>, bool) {
        let Some(queue) = &self.0 else { return (Vec::new(), false) };

        let mut waiting = queue.lock();
        let count = max.min(waiting.deltas.len());
        let deltas = waiting.deltas.drain(..count).collect();
        shrink!(waiting.deltas);
        (deltas, std::mem::take(&mut waiting.dropped))
    }

    /// Waits until a change is queued. Returns at once if one was queued since the previous wait.
    pub async fn filled(&self) {
        match &self.0 {
            Some(queue) => queue.filled.notified().await,
            None => std::future::pending().await,
        }
    }
}

impl Queue {
    fn add(&self, delta: Delta) {
        let mut waiting = self.lock();
        if waiting.deltas.len() >= self.limit {
            waiting.deltas.pop_front();
            waiting.dropped = true;
        }
        waiting.deltas.push_back(delta);
        drop(waiting);

        self.filled.notify_one();
    }

    fn lock(&self) -> MutexGuard<'_, Waiting> {
        self.waiting.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outbox_that_nobody_drains_does_not_even_encode() {
        Outbox::none().push(Kind::Log, b"", || unreachable!("nobody will send it"));
    }

    #[test]
    fn a_full_outbox_drops_the_oldest_and_says_so_once() {
        let outbox = Outbox::bounded(2);
        for n in 1..=3 {
            outbox.push(Kind::Log, b"key", || vec![n]);
        }

        let (deltas, dropped) = outbox.drain(10);
        let first_byte = |delta: &Delta| match delta {
            Delta::Record { bytes, .. } => bytes[0],
            Delta::Alert(_) => 0,
        };
        assert_eq!((deltas.iter().map(first_byte).collect::<Vec<_>>(), dropped), (vec![2, 3], true));

        let (deltas, dropped) = outbox.drain(10);
        assert!(deltas.is_empty() && !dropped);
    }
}
