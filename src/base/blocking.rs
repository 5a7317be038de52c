//! Keeps long computations, such as large templates and expensive regular expressions, from stalling the other tasks of
//! the runtime. The same goes for waiting on a lock that such a computation holds.
//!
//! The means is a *hand-over*: tokio's `block_in_place` moves the worker thread's other tasks to another thread.

use std::{cell::Cell, sync::LazyLock, time::Duration};

use parking_lot::{Condvar, Mutex, MutexGuard, RwLock, RwLockReadGuard};
use tokio::{
    runtime::{Handle, RuntimeFlavor},
    task,
    time::Instant,
};

use super::clock::Clock;

/// How long a worker thread waits for a lock before another thread takes over its tasks.
const LOCK_WAIT: Duration = Duration::from_millis(20);
/// The cost below which `run_metered` treats a computation as too short to delay other tasks by itself, and only counts
/// it with [`count_short`]. The unit is a step, which is some nanoseconds of work.
const STEPS_FREE: u64 = 10_000;
/// How much estimated work a worker thread does in `run_metered` before it hands its other tokio tasks to another
/// thread. The unit is a step of some nanoseconds, so this is at most about 20 ms.
const STEPS_BUDGET: u64 = 2_000_000;
/// The clock is read after this many short computations.
const SHORT_PER_LOOK: u32 = 256;
/// How long one task may keep a worker thread busy with short computations.
const BUSY_MAX: Duration = Duration::from_millis(20);
/// The time that another thread gets to take over. Without it, this thread would take its tasks back first.
const TAKE_OVER_TIME: Duration = Duration::from_micros(500);

/// Limits the long computations to one per processor at a time. More would slow down each other and the other tasks.
static PERMITS: LazyLock<Permits> =
    LazyLock::new(|| Permits::new(std::thread::available_parallelism().map_or(1, usize::from)));

thread_local! {
    /// Whether this thread is already running a long computation, and so holds one of the `PERMITS` that limit their
    /// number. A nested computation must not wait for a second permit.
    static HAS_PERMIT: Cell<bool> = const { Cell::new(false) };
    /// The estimated cost of the computations that `run_metered` has run on this thread, in steps of some nanoseconds.
    /// It is reset whenever `run_metered` hands the thread's other tokio tasks to another thread.
    static STEPS: Cell<u64> = const { Cell::new(0) };
    /// The number of short computations on this thread.
    static SHORT: Cell<u32> = const { Cell::new(0) };
    /// The task that was last seen doing short computations on this thread, and since when it has kept the thread busy.
    static BUSY: Cell<Option<(task::Id, Instant)>> = const { Cell::new(None) };
}

struct Permits {
    free: Mutex<usize>,
    returned: Condvar,
}

/// The permission to run one long computation. Dropping it frees the permit.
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

/// Runs the long computation `work` on this thread. In a multi-threaded runtime, another thread takes over this
/// worker's other tasks. In a single-threaded one, they wait.
///
/// The call first waits for a free processor, so use it only if `work` is certain to take long.
pub fn run<T>(work: impl FnOnce() -> T) -> T {
    // A nested call that waited for a second permit could deadlock.
    if !is_worker() || HAS_PERMIT.get() {
        return work();
    }

    task::block_in_place(|| {
        let _permit = PERMITS.take();
        work()
    })
}

/// Runs `work`, which may or may not be slow, without stalling other tasks for long. `steps` is an upper bound of its
/// cost, in steps of some nanoseconds each. The real cost is usually far lower.
///
/// Each time a thread's `steps` add up to `STEPS_BUDGET`, its other tasks are offered to another thread. If `work` is
/// slow, that thread takes them, and the rest of the caller's loop delays no other task.
pub fn run_metered<T>(steps: u64, work: impl FnOnce() -> T) -> T {
    if steps < STEPS_FREE {
        count_short();
        return work();
    }

    let total = STEPS.take().saturating_add(steps);
    if total >= STEPS_BUDGET {
        return hand_over(work);
    }

    STEPS.set(total);
    work()
}

/// Counts a computation that is short, but may be repeated millions of times, such as comparing a label with a matcher.
/// Once a task has been at those for [`BUSY_MAX`], another thread takes over the worker's other tasks. One busy worker
/// can otherwise leave all sockets and timers unpolled.
#[inline]
pub fn count_short() {
    let count = SHORT.get().wrapping_add(1);
    SHORT.set(count);
    if count.is_multiple_of(SHORT_PER_LOOK) {
        hand_over_if_busy();
    }
}

#[cold]
fn hand_over_if_busy() {
    let Some(task) = task::try_id() else { return };
    let now = Clock::system().monotonic();

    let since = BUSY.get().filter(|(busy, _)| *busy == task).map_or(now, |(_, since)| since);
    if now - since < BUSY_MAX {
        return BUSY.set(Some((task, since)));
    }

    BUSY.set(None);
    if is_worker() {
        task::block_in_place(|| std::thread::sleep(TAKE_OVER_TIME));
    }
}

/// Notes that no task keeps this thread busy. The runtime calls this on each worker thread that is about to become idle.
pub fn note_idle() {
    BUSY.set(None);
}

/// Locks a mutex that may be held during a long computation. If the wait gets long, another thread takes over this
/// worker's other tasks.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.try_lock_for(LOCK_WAIT).unwrap_or_else(|| hand_over(|| mutex.lock()))
}

/// Takes the read lock of `lock`, which may be write-locked during a long computation. If the wait gets long, another
/// thread takes over this worker's other tasks.
pub fn read<T>(lock: &RwLock<T>) -> RwLockReadGuard<'_, T> {
    lock.try_read_for(LOCK_WAIT).unwrap_or_else(|| hand_over(|| lock.read()))
}

/// Runs `work` while another thread takes over this worker's other tasks. Unlike [`run`], it does not wait for a free
/// processor, because the caller may hold locks. The runtime's thread pool bounds the number of threads.
fn hand_over<T>(work: impl FnOnce() -> T) -> T {
    if is_worker() { task::block_in_place(work) } else { work() }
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

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn other_tasks_run_during_many_short_computations() {
        let (end, ended) = mpsc::channel::<()>();
        let many = tokio::spawn(async move {
            tokio::spawn(async move { end.send(()) });
            // The loop ends only when the other task runs.
            while run_metered(1, || ended.try_recv().is_err()) {}
        });
        many.await.unwrap();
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
