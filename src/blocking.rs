//! Runs long computations, such as large templates, without stopping the other tasks of the runtime. What is computed
//! is not known here.

use std::{cell::Cell, sync::LazyLock};

use parking_lot::{Condvar, Mutex};
use tokio::runtime::{Handle, RuntimeFlavor};

/// At most one computation per processor: more would slow down each other and the other tasks.
static PERMITS: LazyLock<Permits> =
    LazyLock::new(|| Permits::new(std::thread::available_parallelism().map_or(1, usize::from)));

thread_local! {
    /// This thread holds a permit.
    static HAS_PERMIT: Cell<bool> = const { Cell::new(false) };
}

struct Permits {
    free: Mutex<usize>,
    returned: Condvar,
}

/// Returned when dropped.
struct Permit<'p>(&'p Permits);

impl Permits {
    fn new(free: usize) -> Self {
        Permits { free: Mutex::new(free), returned: Condvar::new() }
    }

    fn take(&self) -> Permit<'_> {
        let mut free = self.free.lock();
        self.returned.wait_while(&mut free, |free| *free == 0);
        *free -= 1;
        HAS_PERMIT.set(true);
        Permit(self)
    }
}

impl Drop for Permit<'_> {
    fn drop(&mut self) {
        HAS_PERMIT.set(false);
        *self.0.free.lock() += 1;
        self.0.returned.notify_one();
    }
}

/// Runs `work`. In a multi-threaded runtime another thread takes over this worker's other tasks; in a single-threaded
/// one they wait.
pub fn run<T>(work: impl FnOnce() -> T) -> T {
    let is_worker = Handle::try_current().is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread);
    // A nested call that waited for a second permit could deadlock.
    if !is_worker || HAS_PERMIT.get() {
        return work();
    }
    tokio::task::block_in_place(|| {
        let _permit = PERMITS.take();
        work()
    })
}

#[cfg(test)]
mod tests {
    use std::sync::{atomic::AtomicUsize, atomic::Ordering::Relaxed, mpsc};

    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn other_tasks_run_during_a_long_computation() {
        let (end, ended) = mpsc::channel::<()>();
        let long = tokio::spawn(async move { run(|| run(|| ended.recv())) });
        // The computation ends only when another task runs.
        tokio::spawn(async move { end.send(()) }).await.unwrap().unwrap();
        long.await.unwrap().unwrap();
    }

    #[test]
    fn there_are_never_more_computations_than_permits() {
        let (permits, busy) = (Permits::new(2), AtomicUsize::new(0));
        let calculate = || {
            for _ in 0..200 {
                let _permit = permits.take();
                assert!(busy.fetch_add(1, Relaxed) < 2);
                std::thread::yield_now();
                busy.fetch_sub(1, Relaxed);
            }
        };
        std::thread::scope(|scope| (0..5).for_each(|_| _ = scope.spawn(calculate)));
    }
}
