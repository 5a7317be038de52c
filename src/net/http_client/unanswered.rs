//! Keeps a request that was given up from arriving later, when it may no longer be true.
//!
//! After an ordinary close, the kernel goes on sending what was written, for minutes if the network is away. So a
//! connection ends with a reset for as long as one of its requests has no answer.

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

/// Once a request is given up, its connection ends if the server has taken no bytes for so long.
#[cfg(target_os = "linux")]
const STALL_MAX: Duration = Duration::from_secs(1);

/// Sets whether closing the stream discards what has not arrived yet. That also holds if the process is killed.
pub(crate) fn set_reset_on_close(stream: &TcpStream, resets: bool) {
    // This fails only on a connection that has ended.
    let _ = SockRef::from(stream).set_linger(resets.then_some(Duration::ZERO));
}

/// Counts the requests of one connection that have no answer. All users of the connection share it.
pub(super) struct Unanswered {
    stream: Weak<Mutex<TcpStream>>,
    /// A request that was given up counts for ever.
    count: Mutex<usize>,
    has_given_up: AtomicBool,
}

impl Unanswered {
    pub(super) fn new(stream: Weak<Mutex<TcpStream>>) -> Self {
        Unanswered { stream, count: Mutex::new(0), has_given_up: AtomicBool::new(false) }
    }

    /// Call before a request is written.
    pub(super) fn begin(&self) -> Awaited<'_> {
        let mut count = self.count.lock();
        *count += 1;
        if *count == 1 {
            self.with_stream(|stream| set_reset_on_close(stream, true));
        }
        Awaited { unanswered: self, is_answered: false }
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

        // Other HTTP/2 requests keep the connection if the server is only slow. The kernel can tell, by its
        // acknowledgements.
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

/// One request. Dropping this before the answer gives the request up.
pub(super) struct Awaited<'a> {
    unanswered: &'a Unanswered,
    pub is_answered: bool,
}

impl Drop for Awaited<'_> {
    fn drop(&mut self) {
        if self.is_answered {
            self.unanswered.note_answer();
        } else {
            self.unanswered.give_up();
        }
    }
}
