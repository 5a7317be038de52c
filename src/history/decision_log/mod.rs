//! The decision log: keeps what the dispatcher decided and why, to answer "why was this alert (not) notified?".
//!
//! The dispatcher adds one [`Decision`] for each flush of a group after which nothing was sent, and for each attempt to
//! send ([`Decisions::record`], [`Decisions::note`]). Both calls take a short lock and write to memory. Equal decisions
//! in a row form a *run* ([`Run`]), of which only the first is logged and the rest are counted. A task writes the
//! decisions to numbered files in the storage path, which are limited in total size and in age. A [`Reader`] returns
//! pages of the decisions that match a [`Query`], from this node or from all nodes. The log also keeps the changes of
//! silences (`silence_changes`), for the queries that ask for them.
//!
//! This module handles names, label sets and times, and knows nothing of the dispatcher, the cluster or HTTP. No
//! notification depends on it: a full queue, a full disk or a damaged file only loses decisions, and a metric or a log
//! message reports the loss.

mod dictionary;
mod files;
mod frame;
mod label_bytes;
mod log;
mod merge;
mod model;
mod peer_query;
mod query;
mod read_limiter;
mod reader;
mod recent;
mod repeats;
mod scan;
mod silence_activity;
mod silence_changes;
mod wire;

#[cfg(test)]
mod tests;

use std::{
    collections::HashMap,
    fmt,
    sync::{Arc, OnceLock, Weak},
    time::Duration,
};

use chrono::TimeDelta;
use parking_lot::Mutex;
use tokio::sync::{Notify, Semaphore};

use self::{
    files::Bounds,
    log::Log,
    recent::RecentFirings,
    repeats::{Repeat, Runs},
    scan::Scan,
    silence_activity::{ActivityIndex, Silenced},
    wire::Dictionary,
};
pub use self::{
    files::DIRECTORY,
    merge::{Cursor, NoCursor},
    model::{
        ALERTS_MAX, Alert, Attempt, Claim, Decision, Group, Logged, Muted, Outcome, Phase, Slot, Status, Totals,
        UnknownOutcome, Why,
    },
    query::{LIMIT_DEFAULT, LIMIT_MAX, Pattern, Query},
    read_limiter::{DownloadPermit, HistoryPermit, ReadLimiter},
    reader::{Answered, AskPeers, NodeAnswer, Page, PeerAnswer, Questions, Reader, Subject},
    recent::{FIRINGS_MAX, RECENT},
    repeats::{Run, Signature},
    silence_activity::{Activity, NodeActivity, SilenceActivity},
};
use crate::{
    alert::Fingerprint,
    base::{
        clock::{Clock, Time, delta},
        metrics::Metrics,
        storage::{Disk, WriterMode},
        tasks::vital,
    },
};

/// How long the writer waits after a decision is queued, so that it can write several decisions together.
const WRITE_DELAY: Duration = Duration::from_secs(1);
/// The size of the queue in bytes above which the writer does not wait for [`WRITE_DELAY`].
const BATCH_BYTES: usize = 256 << 10;
/// The size in bytes of unwritten decisions that indicates a burst. At this size, the queue's buffer grows to
/// [`SPARE_MAX`] bytes in one step.
const BURST_BYTES: usize = 16 << 10;
/// The size in bytes of the buffer that is reserved for a burst of decisions, and kept for reuse.
const SPARE_MAX: usize = 1 << 20;
/// The maximum size of the queue in bytes. Further decisions are dropped.
const QUEUE_BYTES_MAX: usize = 8 << 20;
/// The size in bytes above which a new block is begun. A block is the checksummed unit of a log file, so damage loses
/// whole blocks.
const BLOCK_BYTES: usize = 128 << 10;
/// The time between two clean-ups, which remove old log files and the counters of decisions that no longer repeat.
const CLEAN_UP_INTERVAL: Duration = Duration::from_secs(600);
/// The log keeps a counter for each decision that may repeat. With more counters than this, unused ones are removed
/// more often, every [`BUSY_CLEAN_UP_INTERVAL`]. After an alert storm, they would otherwise keep the allocator from
/// releasing memory.
const MANY_RUNS: usize = 1024;
const BUSY_CLEAN_UP_INTERVAL: Duration = Duration::from_secs(15);
/// The maximum number of concurrent searches. Each search holds a whole file in memory.
const SEARCHES_MAX: usize = 2;
/// The maximum size in bytes of the decisions that one search returns.
const ANSWER_BYTES_MAX: usize = 2 << 20;

/// Settings of the decision log.
#[derive(Clone, Copy, Debug)]
pub struct DecisionsConfig {
    /// The maximum total size of the files in bytes (`--decisions.max-size`). 0 switches the log off.
    pub bytes_max: u64,
    /// How long decisions are kept (`--decisions.max-age`). Zero switches the log off.
    pub age_max: Duration,
}

/// A handle for writing to the decision log. Clones write to the same log.
#[derive(Clone)]
pub struct Decisions(Option<Arc<Inner>>);

struct Inner {
    clock: Clock,
    metrics: Arc<Metrics>,
    node: Arc<str>,
    mode: WriterMode,
    /// The maximum age of the decisions that searches return.
    age_max: TimeDelta,
    queue: Mutex<Queue>,
    runs: Mutex<Runs>,
    /// When each silence last muted alerts. Code that also locks `runs` must lock `runs` first.
    activity: Mutex<ActivityIndex>,
    recent: Mutex<RecentFirings>,
    log: Mutex<Log>,
    wake: Arc<Wake>,
    searches: Arc<Semaphore>,
    sink: OnceLock<DecisionSink>,
}

/// A callback that receives decisions in place of the log's files. [`Decisions::divert`] installs it.
pub type DecisionSink = Box<dyn Fn(Box<Decision>) + Send + Sync>;

/// The signals that wake the writer task.
#[derive(Debug, Default)]
struct Wake {
    /// Signals that something was queued. The writer then waits for [`WRITE_DELAY`].
    queued: Notify,
    /// Signals that the writer should skip the rest of [`WRITE_DELAY`].
    write_now: Notify,
}

/// The encoded decisions that wait to be written. Decisions are encoded as soon as they are queued, because keeping
/// their labels alive would cost more.
#[derive(Debug, Default)]
struct Queue {
    blocks: Vec<u8>,
    /// An empty, already allocated buffer. It takes the next decisions when the writer task takes the filled buffer
    /// away.
    spare: Vec<u8>,
    /// The offset in the queue's buffer of the block that decisions are still being appended to. `None` if all blocks
    /// are complete.
    open: Option<usize>,
    dictionary: Dictionary,
    /// Whether the queued decisions must start a new log file, rather than be appended to the current one.
    begins_file: bool,
    /// The time of the oldest queued decision, which becomes the start time of a new file. For the first file of a new
    /// log, it is the time at which the log was opened.
    began: Option<Time>,
    /// The id of the newest decision.
    id: u64,
    newest: Option<Time>,
    cleaned_up: Option<Time>,
}

impl Queue {
    /// Returns the buffer to which the next decision is appended, and the dictionary that encodes it. First begins a
    /// new block, the checksummed unit of a file, if the current one is full or there is none.
    fn block(&mut self, node: &str) -> (&mut Vec<u8>, &mut Dictionary) {
        if self.open.is_some_and(|head| self.blocks.len() - head > BLOCK_BYTES) {
            self.close_block();
        }
        if self.open.is_none() {
            self.open = Some(frame::begin(&mut self.blocks));
            self.dictionary.begin(&mut self.blocks, node);
        }

        if self.blocks.len() > BURST_BYTES {
            // Reserve once for the whole burst, since each reallocation copies the buffer.
            self.blocks.reserve_exact(SPARE_MAX.saturating_sub(self.blocks.len()));
        }
        (&mut self.blocks, &mut self.dictionary)
    }

    fn close_block(&mut self) {
        if let Some(head) = self.open.take() {
            frame::end(&mut self.blocks, head);
        }
    }
}

impl fmt::Debug for Decisions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0.is_some() { "Decisions" } else { "Decisions(off)" })
    }
}

impl Decisions {
    /// Returns a log that is switched off, and drops all decisions.
    #[must_use]
    pub fn off() -> Self {
        Decisions(None)
    }

    /// Opens the decision log on `disk`. Must be called inside a tokio runtime.
    ///
    /// With [`WriterMode::Task`], which simulations use, there is no writer task and each decision is written at once.
    #[must_use]
    pub fn open(
        config: DecisionsConfig,
        node: &str,
        disk: &Arc<dyn Disk>,
        clock: &Clock,
        metrics: &Arc<Metrics>,
        mode: WriterMode,
    ) -> Self {
        let age_max = delta(config.age_max);
        if config.bytes_max == 0 || age_max.is_zero() {
            return Decisions::off();
        }

        let bounds = Bounds { bytes: config.bytes_max, age: age_max };
        let mut log = Log::open(Arc::clone(disk), Arc::clone(metrics), bounds);
        log.expire(clock.now());
        let (id, newest) = log.newest().map_or((0, None), |(id, at)| (id, Some(at)));
        // The first file of a new log is dated now, since the log is complete even before its first decision.
        let began = log.oldest().is_none().then(|| clock.now());

        let inner = Arc::new(Inner {
            clock: clock.clone(),
            metrics: Arc::clone(metrics),
            node: node.into(),
            mode,
            age_max,
            queue: Mutex::new(Queue { id, newest, began, begins_file: began.is_some(), ..Queue::default() }),
            runs: Mutex::default(),
            activity: Mutex::new(ActivityIndex::since(clock.now())),
            recent: Mutex::default(),
            log: Mutex::new(log),
            wake: Arc::default(),
            searches: Arc::new(Semaphore::new(SEARCHES_MAX)),
            sink: OnceLock::new(),
        });

        match mode {
            WriterMode::Task => inner.read_indexes(),
            WriterMode::Thread => {
                tokio::spawn(vital("decision log", write_in_batches(Arc::downgrade(&inner), Arc::clone(&inner.wake))));
                tokio::spawn(Arc::clone(&inner).run_blocking(Inner::read_indexes));
            }
        }
        Decisions(Some(inner))
    }

    #[must_use]
    pub fn is_on(&self) -> bool {
        self.0.is_some()
    }

    /// Passes all further decisions to `sink` instead of writing them to the files. Only the first call has an effect.
    pub fn divert(&self, sink: DecisionSink) {
        if let Some(inner) = &self.0 {
            let _ = inner.sink.set(sink);
        }
    }

    /// Returns this node's name, or `None` if the log is off.
    #[must_use]
    pub fn node(&self) -> Option<&str> {
        self.0.as_deref().map(|inner| &*inner.node)
    }

    /// Logs the decision that the closure `make` builds, even if it equals the previous decision. Resets `run`, the
    /// caller's counter of repeated decisions. `make` is not called if the log is off.
    pub fn record(&self, run: &mut Run, make: impl FnOnce() -> Box<Decision>) {
        if let Some(inner) = &self.0 {
            run.end();
            inner.push(make());
        }
    }

    /// Logs the decision that the closure `make` builds, or only counts it if it repeats the previous decision.
    /// `signature` is a hash of the decision's inputs, and `run` remembers the previous hash. If they are equal, `make`
    /// is not called.
    #[inline]
    pub fn note(&self, run: &mut Run, signature: Signature, now: Time, make: impl FnOnce() -> Box<Decision>) {
        let Some(inner) = &self.0 else { return };
        if run.repeats(signature, now) {
            return;
        }

        run.end();
        if inner.runs.lock().is_full() {
            inner.metrics.limit_reached_total.with_label_values(&["decision_runs"]).inc();
        } else if let Some((id, silenced)) = inner.push(make()) {
            inner.runs.lock().begin(run, signature, id, silenced, now);
        }
    }

    /// Writes all queued decisions, and the counts of repeated decisions. Call this before the program ends.
    pub async fn close(&self) {
        let Some(inner) = self.0.clone() else { return };
        let rest = inner.runs.lock().take_all_unwritten(inner.clock.now());
        inner.push_repeats(&rest);
        inner.run_blocking(|inner| inner.write()).await;
    }

    /// Returns when each of the silences `ids` last muted alerts on this node, or `None` if the log is off.
    fn silence_activity(&self, ids: &[Arc<str>]) -> Option<NodeActivity> {
        let inner = self.0.as_ref()?;
        let runs = inner.runs.lock();
        let mut activity = inner.activity.lock();
        runs.add_activity(&mut activity);
        Some(activity.known(ids))
    }

    /// Returns the recent periods in which `alert` fired, as start and end times, oldest first. A period is included if
    /// it ended within [`RECENT`] and a flush on this node saw it.
    fn recent_firings(&self, alert: Fingerprint) -> Vec<(Time, Time)> {
        self.0.as_ref().map(|inner| inner.recent.lock().of(alert, inner.clock.now())).unwrap_or_default()
    }

    /// Returns the first page of this node's decisions that match `query` and have an id less than `below`. Returns
    /// `None` if the log is off.
    async fn search(&self, query: Query, below: Option<u64>) -> Option<Findings> {
        let scan = Scan::begin(self, query, below).await?;
        let (found, _) = scan.next_page(ANSWER_BYTES_MAX).await?;
        Some(found)
    }
}

/// One page of search results from one node.
#[derive(Debug, Default)]
struct Findings {
    decisions: Vec<Decision>,
    more: bool,
    oldest: Option<Time>,
    newest: Option<Time>,
}

impl Findings {
    /// Drops the decisions that do not fit into `bytes_max`, and leaves them for the next page. Keeps at least one.
    fn shorten(&mut self, bytes_max: usize) {
        let mut bytes = 0;
        let fitting = self.decisions.iter().take_while(|decision| {
            bytes += decision.size();
            bytes <= bytes_max
        });
        let kept = fitting.count().max(1);

        self.more |= kept < self.decisions.len();
        self.decisions.truncate(kept);
    }
}

impl Inner {
    /// Queues `decision`. Returns its id and the silences that muted its alerts, or `None` if the queue is full.
    fn push(&self, mut decision: Box<Decision>) -> Option<(u64, Vec<Silenced>)> {
        let now = self.clock.now();
        decision.at = now;
        decision.last = now;

        let mut queue = self.queue.lock();
        // A flood of silences leaves room for the notifications.
        let bytes_max = if decision.silence.is_some() { QUEUE_BYTES_MAX / 2 } else { QUEUE_BYTES_MAX };
        if queue.blocks.len() > bytes_max {
            drop(queue);
            self.metrics.limit_reached_total.with_label_values(&["decisions"]).inc();
            return None;
        }

        queue.id += 1;
        if decision.silence.is_none() {
            queue.newest = Some(now);
        }
        queue.began.get_or_insert(now);
        let id = queue.id;
        decision.id = id;

        if let Some(sink) = self.sink.get() {
            drop(queue);
            sink(decision);
            // Nothing was queued, but the writer still has to remove the runs that have ended.
            self.after_push(0);
            return Some((id, Vec::new()));
        }

        let (block, dictionary) = queue.block(&self.node);
        dictionary.write_decision(block, &decision);
        let bytes = queue.blocks.len();
        drop(queue);

        self.metrics.decisions_recorded_total.inc();
        self.after_push(bytes);

        let ended =
            decision.alerts.iter().filter_map(|alert| Some((alert.fingerprint, alert.starts_at?, alert.ends_at?)));
        self.note_ended(ended, now);

        let silenced = silence_activity::silenced_in(&decision);
        if !silenced.is_empty() {
            self.activity.lock().note(&silenced, now);
        }
        Some((id, silenced))
    }

    fn note_ended(&self, firings: impl Iterator<Item = (Fingerprint, Time, Time)>, now: Time) {
        for (alert, start, end) in firings.filter(|(_, start, end)| start < end && now - *end < RECENT) {
            if !self.recent.lock().add(alert, start, end) {
                self.metrics.limit_reached_total.with_label_values(&["recent_firings"]).inc();
            }
        }
    }

    /// Rebuilds the in-memory indexes from the files, newest file first: when each silence last muted alerts, and which
    /// firings ended recently.
    fn read_indexes(&self) {
        let files = self.log.lock().files();
        let mut repeats = HashMap::new();
        let mut since = None;

        for file in files {
            // The log is locked for one file at a time, so that the writer is not blocked for long.
            let Some(records) = self.log.lock().read(&file) else { continue };
            self.activity.lock().read(&records, &mut repeats);
            let now = self.clock.now();
            for message in records.messages() {
                self.note_ended(message.ended(), now);
            }
            since = Some(file.began());
        }

        self.activity.lock().reaches_back(since);
    }

    fn push_repeats(&self, repeats: &[Repeat]) {
        if repeats.is_empty() {
            return;
        }

        let mut queue = self.queue.lock();
        for repeat in repeats {
            Dictionary::write_repeat(queue.block(&self.node).0, *repeat);
        }
        let bytes = queue.blocks.len();
        drop(queue);

        self.after_push(bytes);
    }

    fn after_push(&self, bytes: usize) {
        if self.mode == WriterMode::Task {
            self.write();
            return;
        }

        self.wake.queued.notify_one();
        if bytes > BATCH_BYTES {
            self.wake.write_now.notify_one();
        }
    }

    /// Writes all queued blocks to the disk, after a clean-up if one is due.
    fn write(&self) {
        let now = self.clock.now();
        if self.is_clean_up_due(now) {
            self.clean_up(now);
        }

        // The log is locked before the blocks are taken, so that they are written in their order.
        let mut log = self.log.lock();
        let (blocks, begins) = self.take(&log, now);
        if blocks.is_empty() {
            return;
        }

        if !log.append(&blocks, begins, now) {
            // Later decisions may refer to labels in the lost blocks, so labels are written again, into a new file.
            let mut queue = self.queue.lock();
            queue.dictionary.clear();
            queue.begins_file = true;
        }
        self.reuse(blocks);
    }

    /// Does the periodic housekeeping. Queues the counts of repeated decisions for writing, and removes the counters of
    /// decisions that no longer repeat, outdated entries of the in-memory indexes, and old files.
    fn clean_up(&self, now: Time) {
        let repeats = {
            let mut runs = self.runs.lock();
            let mut activity = self.activity.lock();
            activity.forget_before(now - self.age_max);
            runs.sweep(now, &mut activity)
        };

        let mut queue = self.queue.lock();
        for repeat in repeats {
            Dictionary::write_repeat(queue.block(&self.node).0, repeat);
        }
        drop(queue);

        self.recent.lock().forget_old(now);
        self.log.lock().expire(now);
    }

    /// Keeps the already written buffer `blocks` for reuse if it held many decisions, since more are likely to follow.
    /// Otherwise frees it.
    fn reuse(&self, mut blocks: Vec<u8>) {
        if blocks.len() > BATCH_BYTES / 8 {
            blocks.clear();
            blocks.shrink_to(SPARE_MAX);
            self.queue.lock().spare = blocks;
        }
    }

    /// Takes the encoded decisions out of the queue, for writing to the disk. If they must go into a new file, also
    /// returns that file's start time.
    fn take(&self, log: &Log, now: Time) -> (Vec<u8>, Option<Time>) {
        let mut queue = self.queue.lock();
        queue.close_block();
        let spare = std::mem::take(&mut queue.spare);
        let blocks = std::mem::replace(&mut queue.blocks, spare);
        if blocks.is_empty() {
            return (blocks, None);
        }

        let began = queue.began.take().unwrap_or(now);
        queue.dictionary.forget_ended_groups();
        let begins = queue.begins_file.then_some(began);
        queue.begins_file = begins.is_none() && log.is_full_with(blocks.len(), now);
        if queue.begins_file {
            queue.dictionary.clear();
        }
        (blocks, begins)
    }

    fn clean_up_interval(&self) -> Duration {
        if self.runs.lock().count() > MANY_RUNS { BUSY_CLEAN_UP_INTERVAL } else { CLEAN_UP_INTERVAL }
    }

    fn is_clean_up_due(&self, now: Time) -> bool {
        let interval = delta(self.clean_up_interval());
        let mut queue = self.queue.lock();

        let is_due = queue.cleaned_up.is_none_or(|at| now - at >= interval || now < at);
        if is_due {
            queue.cleaned_up = Some(now);
        }
        is_due
    }

    /// Runs `work` on a thread for blocking calls, or on the calling thread with [`WriterMode::Task`].
    async fn run_blocking<T: Send + Default + 'static>(
        self: Arc<Self>,
        work: impl FnOnce(&Inner) -> T + Send + 'static,
    ) -> T {
        match self.mode {
            WriterMode::Task => work(&self),
            // An error means that the runtime is shutting down.
            WriterMode::Thread => tokio::task::spawn_blocking(move || work(&self)).await.unwrap_or_default(),
        }
    }
}

/// The task that writes queued decisions to the disk. It ends when the last [`Decisions`] handle is dropped.
async fn write_in_batches(inner: Weak<Inner>, wake: Arc<Wake>) {
    loop {
        // Old files are removed even if there are no decisions.
        let interval = inner.upgrade().map_or(CLEAN_UP_INTERVAL, |inner| inner.clean_up_interval());
        let _ = tokio::time::timeout(interval, wake.queued.notified()).await;
        let _ = tokio::time::timeout(WRITE_DELAY, wake.write_now.notified()).await;

        let Some(inner) = inner.upgrade() else { return };
        inner.run_blocking(Inner::write).await;
    }
}

impl Drop for Inner {
    fn drop(&mut self) {
        self.wake.queued.notify_one();
        self.wake.write_now.notify_one();
    }
}
