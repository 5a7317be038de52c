//! The decision log: keeps what the dispatcher decided and why, to answer "why was this alert (not) notified?".
//!
//! The dispatcher adds one [`Decision`] for each flush of a group after which nothing was sent, and for each attempt to
//! send ([`Decisions::record`], [`Decisions::note`]). Both calls take a short lock and write to memory. Equal decisions
//! in a row form a *run* ([`Run`]), of which only the first is logged and the rest are counted. A task writes the
//! decisions to numbered files in the storage path, which are limited in total size and in age. A [`Reader`] returns
//! pages of the decisions that match a [`Query`], from this node or from all nodes. The log also keeps [`Fact`]s: the
//! changes of silences (`silence_changes`), the starts and ends of firings (`firings`), and what each integration got of
//! them (`outcomes`), each in a bounded share of its size. docs/developing/history.md has the rules.
//!
//! This module handles names, label sets and times, and knows nothing of the dispatcher, the cluster or HTTP. No
//! notification depends on it: a full queue, a full disk or a damaged file only loses decisions, and a metric or a log
//! message reports the loss.

mod files;
mod firings;
mod frame;
mod log;
mod merge;
mod model;
mod outcomes;
mod peer_query;
mod present;
mod query;
mod queue;
mod read_limiter;
mod reader;
mod recent;
mod record;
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
    sync::{
        Arc, OnceLock, Weak,
        atomic::{AtomicBool, AtomicUsize},
    },
    time::Duration,
};

use chrono::TimeDelta;
use parking_lot::Mutex;
use tokio::sync::{Notify, Semaphore};

pub use self::{
    files::DIRECTORY,
    firings::RoutesOf,
    merge::{Cursor, NoCursor},
    model::{
        ALERTS_MAX, Alert, Attempt, Claim, Counted, Decision, Group, Logged, Muted, Outcome, Phase, Reported, Slot,
        Status, Totals, UnknownOutcome, Why,
    },
    outcomes::OutcomesOf,
    query::{Beyond, LIMIT_DEFAULT, LIMIT_MAX, Pattern, Query, Selected},
    read_limiter::{DownloadPermit, HistoryPermit, ReadLimiter},
    reader::{Answered, AskPeers, NodeAnswer, Page, PeerAnswer, Questions, Reach, Reader, Subject},
    recent::{FIRINGS_MAX, RECENT},
    record::{
        Break, BreakCause, Fact, FiringName, FiringOutcome, Record, Scope, SharedOutcome, SilenceRecord, Stamp,
        Standing, Timer,
    },
    repeats::{Run, Signature},
    silence_activity::{Activity, NodeActivity, SilenceActivity},
};
use self::{
    files::{Bounds, Share},
    log::Log,
    queue::{BATCH_BYTES, Queue},
    recent::RecentFirings,
    repeats::{First, Repeat, Runs},
    scan::Scan,
    silence_activity::ActivityIndex,
    wire::Dictionary,
};
use crate::{
    alert::Fingerprint,
    base::{
        clock::{Clock, Time, delta},
        metrics::Metrics,
        storage::{Disk, WriterMode},
        tasks::vital,
    },
    state::alert_store::{Alerts, FiringNote},
};

/// How long the writer waits after a decision is queued, so that it can write several decisions together.
const WRITE_DELAY: Duration = Duration::from_secs(1);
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
    /// The size of a queue above which it is written at once. A batch that exceeds its share would be dropped.
    batch_bytes: usize,
    /// The maximum age of the decisions that searches return.
    age_max: TimeDelta,
    opened_at: Time,
    /// The queue of each share, in the order of [`Share::ALL`].
    queues: [Mutex<Queue>; 4],
    cleaned_up: Mutex<Option<Time>>,
    /// The time in which records were dropped, until the log has a record of that.
    lost: Mutex<Option<Break>>,
    alerts: OnceLock<Arc<Alerts>>,
    routes: Mutex<Option<RoutesOf>>,
    present_outcomes: OnceLock<OutcomesOf>,
    /// Held while the alert store's notes are taken and queued, which keeps them in their order.
    noting: Mutex<()>,
    /// How many alerts have changed since the notes were last taken.
    changes: AtomicUsize,
    /// The time before this run, until the log has a record of it.
    start: Mutex<Option<Break>>,
    is_closed: AtomicBool,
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
        let now = clock.now();
        log.expire(now);

        let inner = Arc::new(Inner {
            clock: clock.clone(),
            metrics: Arc::clone(metrics),
            node: node.into(),
            mode,
            batch_bytes: (config.bytes_max / 64).min(BATCH_BYTES as u64) as usize,
            age_max,
            opened_at: now,
            queues: Share::ALL.map(|share| Mutex::new(Queue::open(share, &mut log, now))),
            cleaned_up: Mutex::default(),
            lost: Mutex::default(),
            alerts: OnceLock::new(),
            routes: Mutex::default(),
            present_outcomes: OnceLock::new(),
            noting: Mutex::default(),
            changes: AtomicUsize::new(0),
            start: Mutex::default(),
            is_closed: AtomicBool::new(false),
            runs: Mutex::default(),
            activity: Mutex::new(ActivityIndex::since(now)),
            recent: Mutex::default(),
            log: Mutex::new(log),
            wake: Arc::default(),
            searches: Arc::new(Semaphore::new(SEARCHES_MAX)),
            sink: OnceLock::new(),
        });

        match mode {
            WriterMode::Task => inner.read_activity(),
            WriterMode::Thread => {
                tokio::spawn(vital("decision log", write_in_batches(Arc::downgrade(&inner), Arc::clone(&inner.wake))));
                tokio::spawn(Arc::clone(&inner).run_blocking(Inner::read_activity));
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
        if let Some(inner) = &self.0 {
            inner.note(run, signature, now, || inner.push(make()));
        }
    }

    /// Frees what is kept for groups that have ended, without waiting for the next clean-up. It is little, but after an
    /// alert storm it lies all over the memory that the allocator could otherwise release.
    pub fn forget_ended_groups(&self) {
        let Some(inner) = &self.0 else { return };
        let has_queued = inner.sweep_runs(inner.clock.now());
        inner.queue(Share::Decisions).lock().forget_ended_groups();
        if has_queued {
            inner.after_push(0);
        }
    }

    /// Writes all queued decisions, and the counts of repeated decisions. Call this before the program ends.
    pub async fn close(&self) {
        let Some(inner) = self.0.clone() else { return };
        let rest = inner.runs.lock().take_all_unwritten(inner.clock.now());
        inner.push_repeats(&rest);
        let finish = |inner: &Inner| {
            inner.close_firings();
            inner.write();
        };
        inner.run_blocking(finish).await;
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
    /// it ended within [`RECENT`].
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
    records: Vec<Record>,
    more: bool,
    oldest: Option<Time>,
    newest: Option<Time>,
    reach: Reach,
}

impl Findings {
    /// Drops the records that do not fit into `bytes_max`, and leaves them for the next page. Keeps at least one.
    fn shorten(&mut self, bytes_max: usize) {
        let mut bytes = 0;
        let fitting = self.records.iter().take_while(|record| {
            bytes += record.size();
            bytes <= bytes_max
        });
        let kept = fitting.count().max(1);

        self.more |= kept < self.records.len();
        self.records.truncate(kept);
    }
}

impl Inner {
    fn queue(&self, share: Share) -> &Mutex<Queue> {
        &self.queues[share as usize]
    }

    /// Counts a repetition in `run` if it has `signature`, and otherwise calls `push` to queue a record.
    #[inline]
    fn note(&self, run: &mut Run, signature: Signature, now: Time, push: impl FnOnce() -> Option<First>) {
        if run.repeats(signature, now) {
            return;
        }

        run.end();
        if self.runs.lock().is_full() {
            self.note_loss("decision_runs", now);
        } else if let Some(first) = push() {
            self.runs.lock().begin(run, signature, first);
        }
    }

    /// Queues `fact`, and returns its id and the size of the queue. Returns `None` if the queue is full.
    fn queue_fact(&self, share: Share, at: Time, fact: &Fact) -> Option<(u64, usize)> {
        let mut queue = self.queue(share).lock();
        let id = queue.next_id(at)?;
        let (block, dictionary) = queue.block(&self.node);
        dictionary.write_fact(block, id, at, fact);
        Some((id, queue.bytes()))
    }

    /// Queues `fact` for the writer, and returns its id. Returns `None` if the queue is full.
    fn push_fact(&self, share: Share, at: Time, fact: &Fact) -> Option<u64> {
        let Some((id, bytes)) = self.queue_fact(share, at, fact) else {
            self.note_loss("decisions", at);
            return None;
        };
        self.after_push(bytes);
        Some(id)
    }

    /// Queues `decision`. Returns `None` if the queue is full.
    fn push(&self, mut decision: Box<Decision>) -> Option<First> {
        let now = self.clock.now();
        let mut queue = self.queue(Share::Decisions).lock();
        let Some(id) = queue.next_id(now) else {
            self.note_loss("decisions", now);
            return None;
        };

        decision.id = id;
        decision.at = now;
        decision.last = now;
        let first = First { id, at: now, silenced: Vec::new(), is_failure: decision.outcome == Outcome::Failed };

        if let Some(sink) = self.sink.get() {
            drop(queue);
            sink(decision);
            // Nothing was queued, but the writer still has to remove the runs that have ended.
            self.after_push(0);
            return Some(first);
        }

        let (block, dictionary) = queue.block(&self.node);
        dictionary.write_decision(block, &decision);
        let bytes = queue.bytes();
        drop(queue);

        self.metrics.decisions_recorded_total.inc();
        self.after_push(bytes);

        let silenced = silence_activity::silenced_in(&decision);
        if !silenced.is_empty() {
            self.activity.lock().note(&silenced, now);
        }
        Some(First { silenced, ..first })
    }

    fn note_ended(&self, notes: &[FiringNote], now: Time) {
        let ended = notes.iter().filter_map(|note| Some((note.fingerprint, note.start, note.stage.end()?)));
        for (alert, start, end) in ended.filter(|(_, start, end)| start < end && now - *end < RECENT) {
            if !self.recent.lock().add(alert, start, end) {
                self.metrics.limit_reached_total.with_label_values(&["recent_firings"]).inc();
            }
        }
    }

    /// Rebuilds from the files, newest file first, the index of when each silence last muted alerts.
    fn read_activity(&self) {
        let files = self.log.lock().files(Share::Decisions);
        let mut repeats = HashMap::new();
        for file in &files {
            // The log is locked for one file at a time, so that the writer is not blocked for long.
            let Some(records) = self.log.lock().read(file) else { continue };
            self.activity.lock().read(&records, &mut repeats);
        }
        self.activity.lock().reaches_back(files.last().map(files::File::began));
    }

    fn push_repeats(&self, repeats: &[Repeat]) {
        for repeat in repeats {
            Dictionary::write_repeat(self.queue(Share::of_id(repeat.id)).lock().block(&self.node).0, repeat);
        }
    }

    fn after_push(&self, bytes: usize) {
        if self.mode == WriterMode::Task {
            self.write();
            return;
        }

        self.wake.queued.notify_one();
        if bytes > self.batch_bytes {
            self.wake.write_now.notify_one();
        }
    }

    /// Writes the alert store's notes and all queued blocks to the disk, after a clean-up if one is due.
    fn write(&self) {
        self.record_firings(|_| Vec::new());

        let now = self.clock.now();
        let mut loss = None;
        if self.is_clean_up_due(now) {
            self.clean_up(now);
            loss = self.push_loss();
        }
        self.write_queues(loss);
    }

    /// Writes all queued blocks to the disk. `loss` is a loss whose record is among them.
    fn write_queues(&self, mut loss: Option<Break>) {
        let now = self.clock.now();
        // The log is locked before the blocks are taken, so that they are written in their order.
        let mut log = self.log.lock();
        for share in Share::ALL {
            let Some(taken) = self.queue(share).lock().take(&log, now) else { continue };
            if !log.append(share, &taken, now) {
                // Later records may refer to labels in the lost blocks, so labels are written again, into a new file.
                self.queue(share).lock().begin_file();
                self.remember_loss(taken.began, now);
                loss = None;
            }
            self.queue(share).lock().reuse(taken.blocks);
        }
        self.lost.lock().take_if(|lost| Some(*lost) == loss);
    }

    /// Removes the counters of decisions that no longer repeat, and queues the counts that are due. Returns whether it
    /// has queued any.
    fn sweep_runs(&self, now: Time) -> bool {
        let repeats = self.runs.lock().sweep(now, &mut self.activity.lock());
        self.push_repeats(&repeats);
        !repeats.is_empty()
    }

    /// Does the periodic housekeeping. Sweeps the counters of repeated decisions, and removes outdated entries of the
    /// in-memory indexes and old files.
    fn clean_up(&self, now: Time) {
        self.activity.lock().forget_before(now - self.age_max);
        self.sweep_runs(now);
        self.recent.lock().forget_old(now);
        self.log.lock().expire(now);
    }

    fn clean_up_interval(&self) -> Duration {
        if self.runs.lock().count() > MANY_RUNS { BUSY_CLEAN_UP_INTERVAL } else { CLEAN_UP_INTERVAL }
    }

    fn is_clean_up_due(&self, now: Time) -> bool {
        let interval = delta(self.clean_up_interval());
        let mut cleaned_up = self.cleaned_up.lock();

        let is_due = cleaned_up.is_none_or(|at| now - at >= interval || now < at);
        if is_due {
            *cleaned_up = Some(now);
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
