//! Keeps long computations (large templates, expensive regular expressions), and waits for the locks that they hold,
//! from stopping the other tasks of the runtime.

use std::{cell::Cell, sync::LazyLock, time::Duration};

use parking_lot::{Condvar, Mutex, MutexGuard, RwLock, RwLockReadGuard};
use tokio::runtime::{Handle, RuntimeFlavor};

/// How long a worker waits for a lock before another thread takes over its tasks.
const LOCK_WAIT: Duration = Duration::from_millis(20);
/// Work of fewer steps is not counted.
const STEPS_FREE: u64 = 10_000;
/// Steps between two hand-overs: about 20 ms if all of them are really taken.
const STEPS_BUDGET: u64 = 2_000_000;

/// At most one computation per processor: more would slow down each other and the other tasks.
static PERMITS: LazyLock<Permits> =
    LazyLock::new(|| Permits::new(std::thread::available_parallelism().map_or(1, usize::from)));

thread_local! {
    /// This thread holds a permit.
    static HAS_PERMIT: Cell<bool> = const { Cell::new(false) };
    /// Steps that this thread has counted since its last hand-over.
    static STEPS: Cell<u64> = const { Cell::new(0) };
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
/// one they wait. Waits for a free processor, so `work` should be certain to take long.
pub fn run<T>(work: impl FnOnce() -> T) -> T {
    // A nested call that waited for a second permit could deadlock.
    if !is_worker() || HAS_PERMIT.get() {
        return work();
    }

    tokio::task::block_in_place(|| {
        let _permit = PERMITS.take();
        work()
    })
}

/// Runs `work`, which takes at most `steps` steps of some nanoseconds each, and usually far fewer.
///
/// Each time the steps add up to a budget, the worker's other tasks are offered to another thread. If `work` is slow,
/// that thread takes them, and the rest of the caller's loop delays no other task.
pub fn run_metered<T>(steps: u64, work: impl FnOnce() -> T) -> T {
    if steps < STEPS_FREE {
        return work();
    }

    let total = STEPS.take().saturating_add(steps);
    if total >= STEPS_BUDGET {
        return hand_over(work);
    }

    STEPS.set(total);
    work()
}

/// Locks a mutex that may be held during a long computation.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.try_lock_for(LOCK_WAIT).unwrap_or_else(|| hand_over(|| mutex.lock()))
}

/// Read-locks what may be write-locked during a long computation.
pub fn read<T>(lock: &RwLock<T>) -> RwLockReadGuard<'_, T> {
    lock.try_read_for(LOCK_WAIT).unwrap_or_else(|| hand_over(|| lock.read()))
}

/// Takes no permit, because callers may hold locks. The runtime's pool bounds the number of threads.
fn hand_over<T>(work: impl FnOnce() -> T) -> T {
    if is_worker() { tokio::task::block_in_place(work) } else { work() }
}

fn is_worker() -> bool {
    Handle::try_current().is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread)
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
        let permits = Permits::new(2);
        let busy = AtomicUsize::new(0);
        let calculate = || {
            for _ in 0..200 {
                let _permit = permits.take();
                assert!(busy.fetch_add(1, Relaxed) < 2);
                std::thread::yield_now();
                busy.fetch_sub(1, Relaxed);
            }
        };

        std::thread::scope(|scope| {
            for _ in 0..5 {
                scope.spawn(calculate);
            }
        });
    }
}
