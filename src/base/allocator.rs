//! Makes the allocator return freed memory to the operating system.
//!
//! mimalloc keeps freed memory for a second, and longer on an idle thread. It seldom reuses that memory for another
//! size or another thread, so a node with a small limit can be killed for memory that it no longer needs.

use std::{
    cell::Cell,
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

/// How long an idle thread of the runtime's pool lives. A worker that has handed over its tasks becomes such a thread.
/// No purge reaches it there, so the memory that it still owns is returned only when it ends. With tokio's default of
/// 10 s, the decision log's writes keep several such threads alive throughout an alert storm.
pub const IDLE_THREAD_LIFE: Duration = Duration::from_secs(1);

/// The number of times that all worker threads have been asked to purge their free memory.
static REQUESTS: AtomicU64 = AtomicU64::new(0);

thread_local! {
    /// How many requests to return free memory to the operating system this thread has already seen. If the global
    /// counter [`REQUESTS`] is higher, the thread has to return its memory again.
    static ANSWERED: Cell<u64> = const { Cell::new(0) };
}

/// Makes mimalloc keep freed memory for one second. Its default is four times as long, which raises a storm's peak.
pub fn configure() {
    mimalloc::option_set(mimalloc::sys::mi_option_arena_purge_mult, 1);
}

/// Returns the process's free memory to the operating system at once, except for memory that other threads still own.
pub fn purge() {
    mimalloc::collect(true);
}

/// Asks each worker thread of the runtime to call [`purge`]. A worker that stays asleep purges after it has next run a
/// task.
pub(crate) fn purge_all_workers() {
    REQUESTS.fetch_add(1, Ordering::Relaxed);

    // These tasks wake idle workers, and reach those that are too busy to become idle.
    let workers = tokio::runtime::Handle::current().metrics().num_workers();
    for _ in 0..2 * workers {
        tokio::spawn(async { purge_if_asked() });
    }
}

/// Calls [`purge`] if a purge was requested since this thread's last one. The runtime calls this on each worker thread
/// that is about to become idle.
pub fn purge_if_asked() {
    let requests = REQUESTS.load(Ordering::Relaxed);
    if ANSWERED.replace(requests) != requests {
        purge();
    }
}
