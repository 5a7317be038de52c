//! Lets the caller of a request see that the request is still connecting, and pause it before it writes its message,
//! the notification itself. The delivery uses this to let a peer send while this node connects slowly.
//!
//! *Connecting* is everything before the message's first byte: the DNS lookup, TCP, a proxy, TLS, the SMTP dialogue,
//! and requests for a token. The request marks those steps with a [`Preparation`]. The caller observes them through
//! [`Connecting`], and pauses the request with a [`Hold`].

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use tokio::sync::{Mutex, Notify, OwnedMutexGuard};

tokio::task_local! {
    static WATCHED: Connecting;
}

/// A handle with which a caller sees whether its request is still connecting, and can pause it before it sends.
#[derive(Clone, Debug, Default)]
pub(crate) struct Connecting(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    is_patient: bool,
    preparations: AtomicUsize,
    /// The lock that the request must pass before it writes its message. A [`Hold`] keeps it locked.
    gate: Arc<Mutex<()>>,
    at_gate: Notify,
}

/// A guard that keeps a request from writing its message until the guard is dropped.
pub(crate) struct Hold {
    _gate: OwnedMutexGuard<()>,
}

/// A guard that marks the current task's request as still connecting. What the request sends meanwhile is not the
/// notification itself.
pub(crate) struct Preparation(Option<Connecting>);

impl Connecting {
    /// Creates the handle for one request. With `is_patient`, connecting gets more time, because the caller has its own
    /// remedy for a slow connection: it lets a peer send.
    pub fn new(is_patient: bool) -> Self {
        Connecting(Arc::new(Shared { is_patient, ..Shared::default() }))
    }

    pub fn watch<F: Future>(&self, request: F) -> impl Future<Output = F::Output> {
        WATCHED.scope(self.clone(), request)
    }

    pub fn is_waiting(&self) -> bool {
        self.0.preparations.load(Ordering::Relaxed) > 0
    }

    /// Keeps the request from writing its message until the returned guard is dropped. `None` if the request is not
    /// connecting, or is already held.
    pub fn hold(&self) -> Option<Hold> {
        let gate = self.0.gate.clone().try_lock_owned().ok()?;
        self.is_waiting().then_some(Hold { _gate: gate })
    }

    /// Waits until the request has connected, and only a [`Hold`] keeps it from writing.
    pub async fn ready(&self) {
        self.0.at_gate.notified().await;
    }
}

pub(super) fn is_patient() -> bool {
    WATCHED.try_with(|request| request.0.is_patient).unwrap_or(false)
}

impl Preparation {
    pub fn begin() -> Self {
        let request = WATCHED.try_with(Connecting::clone).ok();
        if let Some(request) = &request {
            request.0.preparations.fetch_add(1, Ordering::Relaxed);
        }
        Preparation(request)
    }

    /// Runs `requests` that only prepare the notification, such as fetching a token, and counts them as connecting.
    pub async fn of<T>(requests: impl Future<Output = T>) -> T {
        let _preparation = Preparation::begin();
        requests.await
    }

    /// Ends the preparation, and waits until no [`Hold`] keeps the request from writing. Inside another preparation it
    /// returns at once.
    pub async fn finish(self) {
        let Some(request) = self.0.clone() else { return };
        drop(self);

        if !request.is_waiting() && request.0.gate.try_lock().is_err() {
            request.0.at_gate.notify_one();
            drop(request.0.gate.lock().await);
        }
    }
}

impl Drop for Preparation {
    fn drop(&mut self) {
        if let Some(request) = &self.0 {
            request.0.preparations.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::{sleep, timeout};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_hold_stops_the_message_and_not_the_request_for_its_token() {
        let second = Duration::from_secs(1);
        let connecting = Connecting::default();
        let mut request = Box::pin(connecting.watch(async {
            let message = Preparation::begin();
            let token = Preparation::begin();
            sleep(2 * second).await;
            token.finish().await;
            message.finish().await;
        }));
        assert!(connecting.hold().is_none(), "it has not begun");

        assert!(timeout(second, &mut request).await.is_err());
        let hold = connecting.hold().unwrap();
        assert!(timeout(60 * second, &mut request).await.is_err());
        assert!(!connecting.is_waiting());
        timeout(second, connecting.ready()).await.unwrap();

        drop(hold);
        timeout(second, request).await.unwrap();
    }
}
