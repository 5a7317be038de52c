//! The store's writer: takes changes from the queue, makes them durable, reports the result to the waiting callers, and
//! retries after a failure.

use std::{sync::Arc, time::Duration};

use parking_lot::{Condvar, Mutex, MutexGuard};
use tokio::sync::Notify;

use super::{
    Changes, Disk, Durable, OpenError, Source, Table, Take, WriteError, WriterMode,
    damage::Reports,
    engine::{Engine, EngineError, Sources},
    journal::{Journal, Unwritten},
    queue::{Batch, Queue, Waiter},
    replies::{Replies, reply},
};
use crate::base::{
    clock::Clock,
    metrics::Metrics,
    tasks::{Vital, vital},
};

/// How long changes to alerts are delayed, so that several share one transaction.
const ALERTS_DELAY: Duration = Duration::from_millis(100);
/// The maximum number of changed alerts that are written to the journal in one batch, where they take a page or two. A
/// batch with more goes into the database instead.
const JOURNALED_ALERTS_MAX: usize = 32;
/// How long the journal's sync is delayed after a log entry, so that several entries share one sync. The entries are
/// already written by then, and survive the end of the process. After a loss of power, the notifications of the last
/// moments may be sent again.
const LOG_DELAY: Duration = Duration::from_millis(10);
/// The first wait between two attempts while the disk fails. The wait doubles up to `RETRY_MAX`.
const RETRY_MIN: Duration = Duration::from_secs(1);
const RETRY_MAX: Duration = Duration::from_secs(5);

pub(super) struct Shared {
    state: Mutex<State>,
    /// Wakes the writer's thread.
    wake: Condvar,
    /// Tells the timer task to start the delay after which the alerts are written, or a failed write is retried.
    start_timer: Notify,
    /// Tells the timer task to stop delaying, so that queued alerts are written, or a failed write is retried, at once.
    skip_delay: Notify,
    /// The write-ahead journal. It is closed while writes to the disk fail.
    journal: Mutex<Journal>,
    engine: Mutex<Engine>,
    sources: Mutex<Sources>,
    disk: Arc<dyn Disk>,
    pub reports: Arc<Reports>,
    metrics: Arc<Metrics>,
    mode: WriterMode,
    /// Passes results from the writer's thread to the waiting tasks. With `None`, as in task mode, the writer wakes
    /// them directly.
    replies: Option<Replies>,
}

#[derive(Default)]
struct State {
    queue: Queue,
    unwritten: Unwritten,
    /// Whether the delay before the next write has passed. Queued alerts are delayed so that they share a transaction,
    /// and a failed write is delayed before its retry.
    due: bool,
    /// Whether a caller waits for a silence to reach the disk, or has called [`super::Store::flush`]. The writer must
    /// then sync at once, and not wait for more notification log entries.
    is_awaited: bool,
    /// Whether the writer is currently delaying the journal's sync, to collect more notification log entries.
    is_batching: bool,
    /// Why the last commit failed, or `None` if it succeeded.
    degraded: Option<Arc<str>>,
    failures: u32,
    /// Whether the last batch written to disk had no alerts. Alerts may then go into the next batch, so that a steady
    /// stream of silences and log entries cannot delay them for ever.
    urgent_last: bool,
    /// Whether [`super::Store::shrink`] has asked for the database file to be compacted.
    wants_shrinking: bool,
    stopped: bool,
}

impl State {
    fn is_ready(&self) -> bool {
        let is_degraded = self.degraded.is_some();
        let has_urgent_work = self.queue.has_urgent() && !is_degraded;
        let has_work = is_degraded || !self.queue.is_empty() || self.wants_shrinking;
        has_urgent_work || (self.due && has_work)
    }

    /// Takes the next batch of changes from the queue. Where possible it takes only silences and log entries, which
    /// need just a sync of the journal and no database commit. Such batches alternate with batches that include alerts,
    /// so that neither kind waits for ever.
    fn take(&mut self) -> Batch {
        let later = self.due && (self.urgent_last || !self.queue.has_urgent() || self.degraded.is_some());
        self.urgent_last = !later;
        self.is_awaited = false;

        let batch = Batch { unwritten: std::mem::take(&mut self.unwritten), ..self.queue.take(later) };
        self.due = self.due && self.queue.has_later();
        batch
    }

    /// Returns whether to compact the database file now, and if so clears the request. Compaction waits until the
    /// queued deletions of alerts are written.
    fn take_shrinking(&mut self) -> bool {
        !self.queue.has_later() && std::mem::take(&mut self.wants_shrinking)
    }

    /// Returns the delay before alerts are written or, after a failure, the backoff before the next attempt.
    fn delay(&self) -> Duration {
        match self.failures {
            0 => ALERTS_DELAY,
            failures => RETRY_MIN.saturating_mul(1 << (failures - 1).min(8)).min(RETRY_MAX),
        }
    }
}

impl Shared {
    pub fn start(disk: Arc<dyn Disk>, metrics: Arc<Metrics>, mode: WriterMode) -> Result<Arc<Self>, OpenError> {
        let reports = Arc::<Reports>::default();
        let (engine, failure) = Engine::open(Arc::clone(&disk), Arc::clone(&reports))?;
        let journal = Journal::at(engine.position());
        let shared = Arc::new(Shared {
            state: Mutex::default(),
            journal: Mutex::new(journal),
            wake: Condvar::new(),
            start_timer: Notify::new(),
            skip_delay: Notify::new(),
            engine: Mutex::new(engine),
            sources: Mutex::default(),
            disk,
            reports,
            metrics,
            mode,
            // Without `Replies`, the thread wakes the waiters itself, at a higher cost.
            replies: if mode == WriterMode::Thread { Replies::start().ok() } else { None },
        });

        match failure {
            Some(reason) => shared.degrade(&mut shared.state.lock(), &reason),
            // The journal is opened now, so that the first notification does not wait for it.
            None => shared.journal.lock().open(&*shared.disk),
        }
        shared.spawn()?;
        Ok(shared)
    }

    fn spawn(self: &Arc<Self>) -> Result<(), OpenError> {
        tokio::spawn(vital("store timer", Arc::clone(self).run_timer()));

        if self.mode == WriterMode::Thread {
            let shared = Arc::clone(self);
            let spawned = std::thread::Builder::new().name("store".to_owned()).spawn(move || shared.run());
            spawned.map_err(|error| OpenError::Unusable {
                path: self.disk.path_of(super::DATABASE),
                reason: format!("cannot start the writer's thread: {error}"),
            })?;
        }
        Ok(())
    }

    /// Runs the writer's thread: waits for work and commits it, until the store is stopped.
    fn run(&self) {
        let _vital = Vital("store");
        loop {
            let mut state = self.state.lock();
            while !state.is_ready() {
                if state.stopped {
                    return;
                }
                self.wake.wait(&mut state);
            }

            let mut state = self.batch_log_entries(state);
            let batch = state.take();
            drop(state);
            self.commit(batch);
        }
    }

    /// Waits up to `LOG_DELAY` for more log entries, so that they share one sync. Each entry is still written to the
    /// journal at once.
    fn batch_log_entries<'s>(&'s self, mut state: MutexGuard<'s, State>) -> MutexGuard<'s, State> {
        let clock = Clock::system();
        let until = clock.monotonic() + LOG_DELAY;
        state.is_batching = true;

        while !state.is_awaited && !state.stopped {
            let left = until.saturating_duration_since(clock.monotonic());
            if left.is_zero() {
                break;
            }
            if state.unwritten.len() == 0 {
                self.wake.wait_for(&mut state, left);
                continue;
            }

            let unwritten = std::mem::take(&mut state.unwritten);
            drop(state);
            self.journal.lock().write(unwritten);
            state = self.state.lock();
        }

        state.is_batching = false;
        state
    }

    /// Runs the task that times the delay before alerts are written or a failed write is retried. In
    /// [`WriterMode::Task`], which has no writer thread, it also does the writing.
    async fn run_timer(self: Arc<Self>) {
        loop {
            self.start_timer.notified().await;
            let delay = self.state.lock().delay();
            tokio::select! {
                biased;
                () = self.skip_delay.notified() => {}
                () = tokio::time::sleep(delay) => {}
            }

            let mut state = self.state.lock();
            state.due = true;
            if state.stopped {
                return;
            }
            drop(state);
            self.write_ready();
        }
    }

    /// Wakes the writer's thread. In [`WriterMode::Task`], which has no such thread, it writes the changes that are
    /// ready.
    fn write_ready(&self) {
        if self.mode == WriterMode::Thread {
            self.wake.notify_one();
            return;
        }

        loop {
            let mut state = self.state.lock();
            if !state.is_ready() {
                return;
            }

            let batch = state.take();
            drop(state);
            self.commit(batch);
        }
    }

    fn commit(&self, mut batch: Batch) {
        let waiters = std::mem::take(&mut batch.waiters);
        match self.make_durable(&mut batch) {
            Ok(()) => {
                self.note_success();
                self.answer(waiters, Ok(()));
                if self.state.lock().take_shrinking() {
                    self.engine.lock().shrink();
                }
            }
            Err(error) => self.fail(&error, batch, waiters),
        }
    }

    /// Makes `batch` durable: syncs the journal if that is enough, and commits to the database otherwise.
    fn make_durable(&self, batch: &mut Batch) -> Result<(), EngineError> {
        let is_small = self.write_journal(batch);
        self.engine.lock().check_files()?;

        let is_on_disk = batch.changes.is_empty() && batch.stale.is_empty() && !self.is_degraded();
        if is_on_disk {
            return Ok(());
        }

        if is_small && self.sync_journal(batch) {
            self.engine.lock().note_journaled(std::mem::take(batch));
            return Ok(());
        }

        batch.journaled.number = self.journal.lock().number_commit();
        self.engine.lock().commit(batch, &self.sources.lock())?;
        self.journal.lock().note_applied(&*self.disk, batch.journaled.number);
        Ok(())
    }

    /// Appends the batch's silences and log entries to the journal, and its alerts too if there are few. Returns
    /// whether the batch is small enough for the journal alone.
    fn write_journal(&self, batch: &mut Batch) -> bool {
        let mut journal = self.journal.lock();
        journal.write(std::mem::take(&mut batch.unwritten));

        let alerts = || batch.changes.iter().filter(|(table, ..)| !table.is_urgent());
        let is_small = batch.stale.is_empty() && alerts().count() <= JOURNALED_ALERTS_MAX;
        if is_small {
            let mut few = Unwritten::default();
            few.add(Table::Alerts, &alerts().map(|(_, key, value)| (key.clone(), value.clone())).collect());
            journal.write(few);
        }

        batch.journaled = journal.take();
        is_small
    }

    /// Syncs the journal, and returns whether that made all of `batch` durable. A failed sync closes the journal.
    fn sync_journal(&self, batch: &Batch) -> bool {
        let Some(file) = &batch.journaled.file else { return false };
        let is_synced = file.sync_data().is_ok();
        if !is_synced {
            self.journal.lock().close();
        }
        is_synced
    }

    fn note_success(&self) {
        self.metrics.store_commits_total.inc();
        let mut state = self.state.lock();
        self.update_queue_gauge(&state);
        state.failures = 0;

        if state.degraded.take().is_some() {
            self.metrics.store_degraded.set(0);
            tracing::info!("the durable store can be written again; all changes are on disk");
        }
    }

    fn fail(&self, error: &EngineError, batch: Batch, mut waiters: Vec<Waiter>) {
        self.metrics.store_write_errors_total.inc();
        let reason = error.to_string();

        let mut state = self.state.lock();
        state.queue.put_back(batch);
        waiters.append(&mut state.queue.take_waiters());
        self.update_queue_gauge(&state);
        self.degrade(&mut state, &reason);
        drop(state);

        let answer =
            if matches!(error, EngineError::Closed) { WriteError::Closed } else { WriteError::Disk(reason.into()) };
        self.answer(waiters, Err(answer));
    }

    fn answer(&self, waiters: Vec<Waiter>, result: Result<(), WriteError>) {
        match &self.replies {
            _ if waiters.is_empty() => {}
            Some(replies) => replies.send(waiters, result),
            None => reply(waiters, &result),
        }
    }

    fn degrade(&self, state: &mut State, reason: &str) {
        state.due = false;
        self.journal.lock().close();
        state.failures = state.failures.saturating_add(1);

        if state.degraded.is_none() {
            let file = self.disk.path_of(super::DATABASE);
            tracing::error!(
                file,
                error = reason,
                "cannot write the durable store; notifications continue, and changes stay in memory until it can be written: unless the file is damaged, check free space and permissions"
            );
        }

        state.degraded = Some(reason.into());
        self.metrics.store_degraded.set(1);
        self.start_timer.notify_one();
    }

    fn update_queue_gauge(&self, state: &State) {
        self.metrics.store_queue_length.set(i64::try_from(state.queue.len()).unwrap_or(i64::MAX));
    }

    pub fn write(&self, table: Table, changes: Changes) -> Durable {
        let mut state = self.state.lock();
        if let Err(error) = self.enqueue(&mut state, table, changes) {
            return Durable::ready(Err(error));
        }

        let (waiter, durable) = Durable::pending();
        if let Some(reason) = &state.degraded {
            if table != Table::Silences {
                return Durable::ready(Err(WriteError::Disk(Arc::clone(reason))));
            }
            // An operator is waiting for the silence, and the disk may work again by now, so retry at once.
            state.queue.wait(waiter);
            self.write_now(state);
            return durable;
        }

        if table.is_urgent() {
            state.queue.wait(waiter);
        } else {
            state.queue.wait_for_all(waiter);
        }
        self.wake_writer(table, state);
        durable
    }

    pub fn write_unwatched(&self, table: Table, changes: Changes) {
        let mut state = self.state.lock();
        if self.enqueue(&mut state, table, changes).is_ok() && state.degraded.is_none() {
            self.wake_writer(table, state);
        }
    }

    fn enqueue(&self, state: &mut State, table: Table, changes: Changes) -> Result<(), WriteError> {
        if state.stopped {
            return Err(WriteError::Closed);
        }

        if table.is_urgent() {
            state.unwritten.add(table, &changes);
            if self.mode == WriterMode::Task {
                // In task mode the disk is in memory, so that this does not block.
                self.journal.lock().write(std::mem::take(&mut state.unwritten));
            }
        }

        let refused = state.queue.put(table, changes);
        self.update_queue_gauge(state);
        if refused > 0 {
            self.metrics.store_queue_full_total.inc_by(refused as u64);
            return Err(WriteError::QueueFull);
        }
        Ok(())
    }

    fn wake_writer(&self, table: Table, mut state: MutexGuard<'_, State>) {
        state.is_awaited |= table == Table::Silences;
        // The writer was woken for the first of these entries, and writes the others too.
        let is_awake = state.is_batching && !state.is_awaited && state.unwritten.len() > 1;
        drop(state);

        match (table.is_urgent(), self.mode) {
            (true, WriterMode::Thread) if is_awake => {}
            (true, WriterMode::Thread) => {
                self.wake.notify_one();
            }
            (true, WriterMode::Task) => {
                self.skip_delay.notify_one();
                self.start_timer.notify_one();
            }
            (false, _) => self.start_timer.notify_one(),
        }
    }

    pub fn flush(&self) -> Durable {
        let (waiter, durable) = Durable::pending();
        let mut state = self.state.lock();
        if state.stopped {
            return Durable::ready(Err(WriteError::Closed));
        }

        state.queue.wait_for_all(waiter);
        self.write_now(state);
        durable
    }

    /// Makes the writer write everything that is queued, without any delay.
    fn write_now(&self, mut state: MutexGuard<'_, State>) {
        state.due = true;
        state.is_awaited = true;
        drop(state);

        match self.mode {
            WriterMode::Thread => {
                self.wake.notify_one();
            }
            WriterMode::Task => {
                self.skip_delay.notify_one();
                self.start_timer.notify_one();
            }
        }
    }

    pub fn load(&self, table: Table, take: Take<'_>) -> Result<(), OpenError> {
        self.engine.lock().load(table, take)
    }

    pub fn shrink(&self) {
        self.state.lock().wants_shrinking = true;
        self.start_timer.notify_one();
    }

    pub fn set_source(&self, table: Table, source: Source) {
        self.sources.lock().insert(table, source);
    }

    pub fn is_degraded(&self) -> bool {
        self.state.lock().degraded.is_some()
    }

    pub fn disk(&self) -> &Arc<dyn Disk> {
        &self.disk
    }

    /// Stops the writer and drops what is queued. Waiters get [`WriteError::Closed`].
    pub fn stop(&self) {
        let mut state = self.state.lock();
        state.stopped = true;
        state.queue = Queue::default();
        drop(state);

        self.wake.notify_all();
        self.skip_delay.notify_one();
        self.start_timer.notify_one();
    }

    /// Stops the writer and closes the database.
    pub fn close(&self) {
        self.stop();
        self.engine.lock().close();
        self.sources.lock().clear();
    }
}
