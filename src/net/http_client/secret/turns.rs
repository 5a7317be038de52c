//! Reads one file with few threads. If it hangs, as on a lost network volume, a storm would otherwise take all threads
//! of the blocking pool, which other receivers need for their files and for DNS.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use tokio::{
    sync::Semaphore,
    task::{JoinError, spawn_blocking},
    time::timeout,
};

const READS_AT_ONCE: usize = 2;
/// A read that hangs gives up its turn after this time, because the file may have been replaced by one that works. Its
/// thread is lost, so the time doubles with each round of such reads.
const TURN: Duration = Duration::from_secs(2);
const DOUBLINGS_MAX: usize = 10;

static FILES: Mutex<BTreeMap<PathBuf, Arc<Reads>>> = Mutex::new(BTreeMap::new());

struct Reads {
    turns: Semaphore,
    /// The number of reads that have outlasted their turn, and still hang.
    overdue: AtomicUsize,
}

/// Runs `work`, which reads `file` if there is one, on the blocking pool.
///
/// # Errors
/// The runtime stops.
pub async fn in_turn<T: Send + 'static>(
    file: Option<&Path>,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, JoinError> {
    let Some(file) = file else { return spawn_blocking(work).await };
    let unread = || Arc::new(Reads { turns: Semaphore::new(READS_AT_ONCE), overdue: AtomicUsize::new(0) });
    let reads = Arc::clone(FILES.lock().entry(file.to_owned()).or_insert_with(unread));

    // A task of its own gives the turn back, even if the caller gives up.
    if let Ok(turn) = reads.turns.acquire().await {
        turn.forget();
    }
    let reading = tokio::spawn(async move {
        let doublings = (reads.overdue.load(Ordering::Relaxed) / READS_AT_ONCE).min(DOUBLINGS_MAX);
        let mut reading = spawn_blocking(work);
        if let Ok(outcome) = timeout(TURN * (1 << doublings), &mut reading).await {
            reads.turns.add_permits(1);
            return outcome;
        }

        reads.overdue.fetch_add(1, Ordering::Relaxed);
        reads.turns.add_permits(1);
        let outcome = reading.await;
        reads.overdue.fetch_sub(1, Ordering::Relaxed);
        outcome
    });
    reading.await.flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_hangs_leaves_threads_for_other_files() {
        static VOLUME: parking_lot::RwLock<()> = parking_lot::RwLock::new(());

        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_time().max_blocking_threads(READS_AT_ONCE + 1).build().unwrap();
        let lost = VOLUME.write();
        let storm: Vec<_> =
            (0..20).map(|_| runtime.spawn(in_turn(Some(Path::new("/hangs")), || drop(VOLUME.read())))).collect();

        let other = runtime.block_on(async {
            tokio::time::sleep(Duration::from_millis(1)).await;
            timeout(Duration::from_secs(10), in_turn(Some(Path::new("/works")), || "secret")).await
        });
        drop(lost);

        assert_eq!(other.unwrap().unwrap(), "secret");
        assert!(storm.into_iter().all(|read| runtime.block_on(read).unwrap().is_ok()));
    }
}
