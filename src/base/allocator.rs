//! Has the allocator return freed memory to the system.
//!
//! mimalloc keeps freed memory for a second, and longer on an idle thread. It seldom reuses that memory for another
//! size or another thread, so a node with a small limit can be killed for memory that it no longer needs.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

/// Returns the process's free memory at once, except for what other threads still own.
pub fn purge() {
    // The call for this is `unsafe`, but mimalloc does the same before it refuses a request. No address space is this
    // large.
    let mut refused = Vec::<u8>::new();
    let _ = refused.try_reserve_exact(usize::MAX / 4);
    std::hint::black_box(refused);
}

/// Runs [`purge`] on each worker thread of the runtime, in the background.
pub(crate) fn purge_all_workers() {
    let workers = tokio::runtime::Handle::current().metrics().num_workers();
    let arrived = Arc::new(AtomicUsize::new(0));
    for _ in 0..2 * workers {
        let arrived = Arc::clone(&arrived);
        tokio::spawn(async move {
            arrived.fetch_add(1, Ordering::Relaxed);
            purge();
            // Each worker has to take one of these tasks, and on a busy machine the others are slow to wake.
            for _ in (0..100).take_while(|_| arrived.load(Ordering::Relaxed) < workers) {
                std::thread::sleep(Duration::from_millis(1));
            }
        });
    }
}
