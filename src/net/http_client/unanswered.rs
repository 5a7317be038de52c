//! Keeps a request that the client has given up on from reaching the server later, when its notification may be out of
//! date.
//!
//! After an ordinary close, the kernel goes on sending what was written, for minutes during a network outage. So while
//! any of its requests is unanswered, a connection is set to close with a TCP reset.

use std::{
    net::Shutdown,
    sync::{
        Weak,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use socket2::SockRef;
use tokio::net::TcpStream;

/// The `TCP_USER_TIMEOUT` that is set once the client has given up on a request. The kernel then drops the connection
/// if sent data stays unacknowledged for this long, so that the request cannot arrive late.
#[cfg(target_os = "linux")]
const STALL_MAX: Duration = Duration::from_secs(1);

/// Sets whether closing `stream` resets the connection, which discards the data that has not arrived yet. The setting
/// also applies if the process is killed.
pub(crate) fn set_reset_on_close(stream: &TcpStream, resets: bool) {
    // This fails only on a connection that has ended.
    let _ = SockRef::from(stream).set_linger(resets.then_some(Duration::ZERO));
}

/// Counts the requests on one connection that have no response yet. While there are any, closing the connection resets
/// it, so that they cannot arrive late. All users of the connection share the counter.
pub(super) struct Unanswered {
    stream: Weak<Mutex<TcpStream>>,
    /// The number of requests on this connection that have no response. A request that the client has given up on stays
    /// counted for good.
    count: Mutex<usize>,
    has_given_up: AtomicBool,
}

impl Unanswered {
    pub(super) fn new(stream: Weak<Mutex<TcpStream>>) -> Self {
        Unanswered { stream, count: Mutex::new(0), has_given_up: AtomicBool::new(false) }
    }

    /// Counts a request as unanswered on this connection. Call it before writing the request. When the response
    /// arrives, set `is_answered` on the returned guard and drop it. Otherwise the request stays counted for good.
    pub(super) fn begin(&self) -> PendingRequest<'_> {
        let mut count = self.count.lock();
        *count += 1;
        if *count == 1 {
            self.with_stream(|stream| set_reset_on_close(stream, true));
        }
        PendingRequest { unanswered: self, is_answered: false }
    }

    pub(super) fn has_given_up(&self) -> bool {
        self.has_given_up.load(Ordering::Relaxed)
    }

    fn note_answer(&self) {
        let mut count = self.count.lock();
        *count -= 1;
        if *count == 0 {
            self.with_stream(|stream| set_reset_on_close(stream, false));
        }
    }

    fn give_up(&self) {
        self.has_given_up.store(true, Ordering::Relaxed);

        // If the server is only slow, other HTTP/2 requests may keep using the connection. The kernel tells slow from
        // unreachable by the TCP acknowledgements.
        #[cfg(target_os = "linux")]
        self.with_stream(|stream| drop(SockRef::from(stream).set_tcp_user_timeout(Some(STALL_MAX))));
    }

    fn with_stream(&self, work: impl FnOnce(&TcpStream)) {
        if let Some(stream) = self.stream.upgrade() {
            work(&stream.lock());
        }
    }
}

impl Drop for Unanswered {
    fn drop(&mut self) {
        // The connection's task would otherwise write the rest of the request before it closes the stream.
        if self.has_given_up() {
            self.with_stream(|stream| drop(SockRef::from(stream).shutdown(Shutdown::Both)));
        }
    }
}

/// A guard for one request that awaits its response. If it is dropped before `is_answered` is set, the request counts
/// as abandoned, and closing its connection sends a TCP reset so that it cannot arrive late.
pub(super) struct PendingRequest<'a> {
    unanswered: &'a Unanswered,
    pub is_answered: bool,
}

impl Drop for PendingRequest<'_> {
    fn drop(&mut self) {
        if self.is_answered {
            self.unanswered.note_answer();
        } else {
            self.unanswered.give_up();
        }
    }
}
