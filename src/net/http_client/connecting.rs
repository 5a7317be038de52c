//! Lets the owner of a request see that it has not written its message yet, and keep it from doing so.
//!
//! All that comes before the message's first byte is connecting: the lookup, TCP, a proxy, TLS, a mail server's
//! dialogue, and requests for a token.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use tokio::sync::{Mutex, Notify, OwnedMutexGuard};

tokio::task_local! {
    static WATCHED: Connecting;
}

/// The owner's view of one request.
#[derive(Clone, Debug, Default)]
pub(crate) struct Connecting(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    is_patient: bool,
    preparations: AtomicUsize,
    /// A [`Hold`] keeps it locked.
    gate: Arc<Mutex<()>>,
    at_gate: Notify,
}

/// The request writes no message until this is dropped.
pub(crate) struct Hold {
    _gate: OwnedMutexGuard<()>,
}

/// The current request is connecting for as long as this exists. What it sends meanwhile is not the message.
pub(crate) struct Preparation(Option<Connecting>);

impl Connecting {
    /// A patient owner has its own remedy for a slow connection, so the connection gets more time.
    pub fn new(is_patient: bool) -> Self {
        Connecting(Arc::new(Shared { is_patient, ..Shared::default() }))
    }

    pub fn watch<F: Future>(&self, request: F) -> impl Future<Output = F::Output> {
        WATCHED.scope(self.clone(), request)
    }

    pub fn is_waiting(&self) -> bool {
        self.0.preparations.load(Ordering::Relaxed) > 0
    }

    /// `None` if the request is not connecting, or is held already.
    pub fn hold(&self) -> Option<Hold> {
        let gate = self.0.gate.clone().try_lock_owned().ok()?;
        self.is_waiting().then_some(Hold { _gate: gate })
    }

    /// Returns when only a [`Hold`] keeps the request from writing.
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

    /// Runs requests that only prepare the message, such as one for a token.
    pub async fn of<T>(requests: impl Future<Output = T>) -> T {
        let _preparation = Preparation::begin();
        requests.await
    }

    /// Returns when the caller may write. Inside another preparation that is at once.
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
