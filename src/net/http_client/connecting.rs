//! Lets the sender of a notification see that its request is still connecting, and pause the request before it writes
//! the notification. A node that connects slowly can thus let a peer send instead, without causing a duplicate.
//!
//! *Connecting* is everything before the message's first byte: the DNS lookup, TCP, a proxy, TLS, the SMTP dialogue,
//! and requests for a token. The request marks those steps with a [`Preparation`]. The caller observes them through
//! [`Connecting`], and pauses the request with a [`Hold`]. It also learns whether the request uses TLS.

use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicUsize, Ordering},
};

use tokio::sync::{Mutex, Notify, OwnedMutexGuard};

tokio::task_local! {
    static WATCHED: Connecting;
}

/// A handle with which the sender of a notification sees whether its request is still connecting, and can pause the
/// request before it writes the notification.
#[derive(Clone, Debug, Default)]
pub(crate) struct Connecting(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    is_patient: bool,
    tls_use: Arc<TlsUse>,
    preparations: AtomicUsize,
    /// A lock that the HTTP or SMTP request must acquire before it writes the notification. The code that started the
    /// request can pause it by keeping this locked.
    gate: Arc<Mutex<()>>,
    at_gate: Notify,
}

/// Whether the requests of one integration have used TLS. Its settings do not always tell, because a URL may be a
/// template or in a file.
#[derive(Debug, Default)]
pub(crate) struct TlsUse {
    with: AtomicBool,
    without: AtomicBool,
}

/// A guard that pauses a request once it has connected: the request does not write its notification until the guard is
/// dropped.
pub(crate) struct Hold {
    _gate: OwnedMutexGuard<()>,
}

/// A guard that marks the current task's request as still connecting. While it exists, only preliminary traffic is
/// sent, such as a TLS handshake or a token request, and not the notification itself.
pub(crate) struct Preparation(Option<Connecting>);

impl Connecting {
    /// Creates a handle that shows whether one request to a receiver is still connecting. With `is_patient`, the
    /// request gets a longer connect timeout. Set it if a cluster peer may send the notification while this node still
    /// connects. The request records in `tls_use` how it connects.
    pub fn new(is_patient: bool, tls_use: Arc<TlsUse>) -> Self {
        Connecting(Arc::new(Shared { is_patient, tls_use, ..Shared::default() }))
    }

    pub fn watch<F: Future>(&self, request: F) -> impl Future<Output = F::Output> {
        WATCHED.scope(self.clone(), request)
    }

    pub fn is_waiting(&self) -> bool {
        self.0.preparations.load(Ordering::Relaxed) > 0
    }

    /// Keeps the request from writing its notification until the returned guard is dropped. Returns `None` if the
    /// request is not connecting at the moment, or is already paused.
    pub fn hold(&self) -> Option<Hold> {
        let gate = self.0.gate.clone().try_lock_owned().ok()?;
        self.is_waiting().then_some(Hold { _gate: gate })
    }

    /// Waits until a paused request has finished connecting, so that it would write its notification as soon as the
    /// caller drops its [`Hold`].
    pub async fn ready(&self) {
        self.0.at_gate.notified().await;
    }
}

pub(super) fn is_patient() -> bool {
    WATCHED.try_with(|request| request.0.is_patient).unwrap_or(false)
}

impl TlsUse {
    /// Records whether the current task's request is about to use TLS.
    pub fn note(uses_tls: bool) {
        let _ = WATCHED.try_with(|request| {
            let TlsUse { with, without } = &*request.0.tls_use;
            let seen = if uses_tls { with } else { without };
            seen.store(true, Ordering::Relaxed);
        });
    }

    /// Whether the next request has to be expected to use TLS, which is so unless all so far went without.
    pub fn is_expected(&self) -> bool {
        self.with.load(Ordering::Relaxed) || !self.without.load(Ordering::Relaxed)
    }
}

impl Preparation {
    pub fn begin() -> Self {
        let request = WATCHED.try_with(Connecting::clone).ok();
        if let Some(request) = &request {
            request.0.preparations.fetch_add(1, Ordering::Relaxed);
        }
        Preparation(request)
    }

    /// Runs `requests`, which only prepare a notification, for example by fetching a token. Meanwhile the current
    /// task's notification request is reported as still connecting.
    pub async fn of<T>(requests: impl Future<Output = T>) -> T {
        let _preparation = Preparation::begin();
        requests.await
    }

    /// Reports that one step before sending a notification, such as a TLS handshake, is done. If the sender has paused
    /// the request with a [`Hold`], waits until that is dropped. Returns at once if the step is part of a larger one
    /// that is still running, such as fetching a token.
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
    use crate::net::{
        http_client::tests::support::{Answer, Authority, Server, client, plain, post, server_config},
        settings::HttpConfig,
    };

    #[tokio::test]
    async fn tls_is_expected_unless_all_requests_so_far_went_without() {
        let authority = Authority::new();
        let tls = server_config(&authority.identity("127.0.0.1"), None);
        let encrypted = Server::with_tls(Some(tls), |_| Answer::ok()).await.https_url("/");
        let open = Server::start(|_| Answer::ok()).await.url("/");
        let client = client(&HttpConfig { tls: authority.tls(), ..plain() });

        let tls_use = Arc::<TlsUse>::default();
        let mut expected = vec![tls_use.is_expected()];
        for url in [&open, &encrypted, &open] {
            Connecting::new(false, Arc::clone(&tls_use)).watch(client.send(post(url.clone()))).await.unwrap();
            expected.push(tls_use.is_expected());
        }
        assert_eq!(expected, [true, false, true, true]);
    }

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
