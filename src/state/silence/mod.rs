//! Silences: creating, editing, expiring and listing them, and matching them with alerts.
//!
//! `model` has the rules for one silence, `table` the collection (with `index` and `ended`), and `wire` the protobuf
//! form. This file is the shared handle: it loads, lists, matches and merges silences, and collects garbage. `editing`
//! has the changes that this node makes. The module depends on labels and matchers, not on groups or HTTP.
//!
//! An *acknowledgement* is a silence whose comment begins with `ACK!`, and which is extended while a matching alert
//! fires. A *recurring* silence begins with `EVERY!` and a schedule. `renewal` and `schedule` have the rules for both,
//! and `rights` those for who may change what. `versions` prepares changes for the history.

mod editing;
mod ended;
mod index;
mod label_names;
mod model;
mod renewal;
mod rights;
mod schedule;
mod table;
mod versions;
mod wire;

use std::{
    collections::HashSet,
    io,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicI64, Ordering},
    },
    time::Duration,
};

use chrono::TimeDelta;
use parking_lot::{Mutex, MutexGuard};
use table::{QueryCost, SilenceTable};
use wire::MeshSilence;

use super::outbox::{Kind, Outbox};
use crate::{
    alert::{
        Fingerprint, Labels,
        matcher::{Matcher, MatcherError, ParseMode},
        own::is_drill_alert,
    },
    base::{
        clock::{Clock, Time, delta},
        metrics::Metrics,
        random::Random,
        storage::{
            Changes, DATABASE, OpenError, Store, Table, Value, WriteError,
            snapshot::{self, SnapshotError, Stored},
        },
    },
};

pub use ended::END_KEPT_FOR;
pub use label_names::{LABEL_NAMES, limits_label_names, matches, no_further_labels};
pub use model::{Act, Draft, InvalidSilence, MatcherSets, MatcherText, Silence, SilenceId, State, Update, mutes};
pub use renewal::{ACK_MAX, ACK_PREFIX};
pub use rights::{Forbidden, Rights, User};
pub use schedule::{Days, EVERY_PREFIX, Schedule, ScheduleError, Window};
pub use table::Counts;
pub use versions::{Recorder, Revision, Version, candidates, matching};

/// The name of the snapshot file, which Alertmanager reads and writes too.
const SNAPSHOT: &str = "silences";

/// The command-line settings for silences: their retention, their limits, and optional behaviour.
#[derive(Clone, Copy, Debug)]
pub struct SilencesConfig {
    /// `--data.retention`: how long an ended silence stays visible.
    pub retention: Duration,
    /// The maximum number of silences, expired ones included (`--silences.max-silences`). 0 means no limit.
    pub count_max: usize,
    /// The maximum size of a silence, measured as in Alertmanager (`--silences.max-silence-size-bytes`). 0 means no
    /// limit.
    pub size_bytes_max: usize,
    /// Whether a comment that begins with `ACK!` makes a silence renew itself. `--silences.disable-acknowledgements`
    /// turns that off.
    pub acknowledgements: bool,
    /// Whether a receiver that was notified of an alert gets its resolution despite a silence
    /// (`--silences.send-resolved`).
    pub send_resolved: bool,
    /// Whether every change to a silence is logged at INFO (`--log.silences`). Otherwise only changes by identified
    /// users are logged.
    pub log_changes: bool,
    /// The matcher parse mode, which decides which label names are valid.
    pub mode: ParseMode,
}

/// Why the silences cannot be loaded. Fatal, as in Alertmanager: starting without them would notify silenced alerts.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    #[error(transparent)]
    Store(#[from] OpenError),
    #[error("cannot read {path}: {source}")]
    Read { path: String, source: io::Error },
}

/// Why a silence was not created or edited. The API returns these messages (tests/alertmanager/api.md), with status 400
/// unless the variant names another.
#[derive(Clone, Debug, thiserror::Error)]
pub enum SetError {
    #[error("Failed to create silence: start time must be before end time")]
    StartNotBeforeEnd,
    #[error("Failed to create silence: end time can't be in the past")]
    EndInPast,
    #[error("invalid silence: {0}")]
    Invalid(InvalidSilence),
    /// The silence to edit does not exist. The API answers with status 404.
    #[error("silence not found")]
    NotFound,
    /// The user's rights do not allow the change. The API answers with status 403.
    #[error(transparent)]
    Forbidden(#[from] Forbidden),
    #[error("exceeded maximum number of silences: {count} (limit: {limit})")]
    TooMany { count: usize, limit: usize },
    #[error("silence exceeded maximum size: {size} bytes (limit: {limit} bytes)")]
    TooLarge { size: usize, limit: usize },
    /// The change is in effect, but not on disk yet. The API answers with status 500.
    #[error(transparent)]
    NotDurable(#[from] NotDurable),
}

/// The error for a change that is in effect on this node, but could not be written to disk yet. The write is retried,
/// and a crash before it succeeds undoes the change.
#[derive(Clone, Debug, thiserror::Error)]
#[error("silence {id} is in effect, but could not be written to disk yet: {source}")]
pub struct NotDurable {
    pub id: SilenceId,
    pub source: WriteError,
}

/// Why a silence was not expired.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ExpireError {
    #[error("silence not found")]
    NotFound,
    #[error(transparent)]
    Forbidden(#[from] Forbidden),
    #[error(transparent)]
    NotDurable(#[from] NotDurable),
}

/// Selects the silences to list. The default selects all.
#[derive(Clone, Debug)]
pub struct Query {
    /// The matchers that a listed silence must all have, with the same name, operator and value.
    pub filters: Vec<Matcher>,
    pub active: bool,
    pub pending: bool,
    pub expired: bool,
}

impl Default for Query {
    fn default() -> Self {
        Query { filters: Vec::new(), active: true, pending: true, expired: true }
    }
}

/// How far back in time a query of the silences may be, compared with the previous query, and still pass as merely out
/// of order. Beyond this the node reads the clock to see whether it was set back. The tolerance saves a clock read for
/// each alert of each flush.
const REORDERING_MAX: TimeDelta = TimeDelta::seconds(1);

/// The kind of a change to a silence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SilenceChange {
    Created,
    Updated,
}

/// A callback for each silence that is created or edited on this node.
pub type Watcher = Box<dyn Fn(SilenceChange, &Silence) + Send + Sync>;

/// The store of all silences on this node. [`Silences::set`] and [`Silences::expire`] wait for the disk, and queries
/// never do.
pub struct Silences {
    table: Mutex<SilenceTable>,
    /// A shortcut that lets [`Silences::lifted`], the search for recently ended silences, return without taking a lock.
    /// Before this Unix time in milliseconds, the search is sure to find nothing. 0 if no such time is known.
    none_ends_until: Arc<AtomicI64>,
    watcher: OnceLock<Watcher>,
    recorder: OnceLock<Recorder>,
    config: SilencesConfig,
    store: Store,
    outbox: Outbox,
    clock: Clock,
    random: Random,
    metrics: Arc<Metrics>,
}

/// The services that [`Silences`] uses.
pub struct Dependencies {
    pub store: Store,
    pub outbox: Outbox,
    pub clock: Clock,
    pub random: Random,
    pub metrics: Arc<Metrics>,
}

impl Silences {
    /// Loads the silences from the database, and merges the snapshot file into them, because Alertmanager may have run
    /// since.
    ///
    /// # Errors
    /// The database or the snapshot file cannot be read.
    pub fn open(config: SilencesConfig, dependencies: Dependencies) -> Result<Arc<Self>, LoadError> {
        let Dependencies { store, outbox, clock, random, metrics } = dependencies;
        let table = SilenceTable::default();
        let silences = Arc::new(Silences {
            none_ends_until: table.none_ends_until(),
            table: Mutex::new(table),
            watcher: OnceLock::new(),
            recorder: OnceLock::new(),
            config,
            store,
            outbox,
            clock,
            random,
            metrics,
        });

        let stored = silences.load_store()?;
        silences.load_snapshot(&stored)?;
        silences.note_sizes(&silences.table());

        let source = Arc::downgrade(&silences);
        let all_changes = move || source.upgrade().map_or_else(Vec::new, |silences| silences.all_changes());
        silences.store.set_source(Table::Silences, Box::new(all_changes));
        Ok(silences)
    }

    fn load_store(&self) -> Result<Stored, LoadError> {
        let mut stored = Stored::default();
        let (mut table, now) = self.table_at(self.clock.now());
        for (_, bytes) in self.store.load(Table::Silences)? {
            let report = |error: &SnapshotError| self.store.report_damage(DATABASE, format!("a silence ({error})"));
            let Ok(silence) = wire::decode(&bytes).inspect_err(report) else { continue };

            self.note_broken(&silence, "load_snapshot");
            self.update_digest(&silence);
            table.put(self.adopted(silence), now);
            stored.add(&bytes);
        }

        Ok(stored)
    }

    fn load_snapshot(&self, stored: &Stored) -> Result<(), LoadError> {
        let path = self.store.disk().path_of(SNAPSHOT);
        let file = self.store.disk().read(SNAPSHOT);
        let Some(bytes) = file.map_err(|source| LoadError::Read { path, source })? else { return Ok(()) };

        let mut changes = Vec::new();
        let (mut table, now) = self.table_at(self.clock.now());
        for silence in self.store.salvage(SNAPSHOT, &bytes, stored, wire::read).records {
            if table.get(silence.id.as_str()).is_none_or(|mine| is_newer(&silence, mine)) {
                self.note_broken(&silence, "load_snapshot");
                changes.push(change(&silence));
                self.update_digest(&silence);
                table.put(self.adopted(silence), now);
            }
        }
        drop(table);

        if !changes.is_empty() {
            self.store.write_unwatched(Table::Silences, changes);
        }
        Ok(())
    }

    /// Brings the silences in line with a snapshot file that another program, such as Alertmanager, has written.
    /// Silences that the file lacks are removed, unless they changed after `written_at`, when Carillon last wrote the
    /// file. Returns the removed ids.
    pub fn follow_snapshot(&self, written_at: Time) -> Vec<SilenceId> {
        let Some(listed) = self.snapshot_ids() else { return Vec::new() };

        let is_gone = |silence: &Silence| silence.updated_at <= written_at && !listed.contains(&silence.id);
        // Give the silences an expiry in the past, so that they leave the digest that is compared with peers.
        for silence in self.all().iter().filter(|silence| is_gone(silence)) {
            self.update_digest(&Silence { expires_at: Time::UNIX_EPOCH, ..Silence::clone(silence) });
        }

        let mut table = self.table();
        let gone = table.remove_if(is_gone);
        self.note_sizes(&table);
        self.store.write_unwatched(Table::Silences, gone.iter().map(|id| (key(id), Value::Deleted)).collect());
        gone
    }

    /// Returns the ids of the silences in the snapshot file, or `None` unless the whole file can be read.
    fn snapshot_ids(&self) -> Option<HashSet<SilenceId>> {
        let bytes = self.store.disk().read(SNAPSHOT).ok().flatten()?;
        let messages = snapshot::decode::<MeshSilence>(&bytes).ok()?;
        messages.into_iter().map(|message| Some(wire::read(message).ok()?.id)).collect()
    }

    /// Prepares `silence` for storing, by copying into it this node's setting of whether a comment that begins with
    /// `ACK!` makes a silence renew itself.
    fn adopted(&self, silence: Silence) -> Arc<Silence> {
        Arc::new(Silence { may_acknowledge: self.config.acknowledgements, ..silence })
    }

    /// Whether acknowledgements are enabled, so that a silence whose comment begins with [`ACK_PREFIX`] renews itself.
    #[must_use]
    pub fn may_acknowledge(&self) -> bool {
        self.config.acknowledgements
    }

    fn note_broken(&self, silence: &Silence, stage: &str) {
        if !silence.is_usable() {
            self.metrics.silences_matcher_compile_errors_total.with_label_values(&[stage]).inc();
            tracing::error!(id = %silence.id, "a silence has matchers that cannot be used; it is kept, but silences nothing");
        }
    }

    fn table(&self) -> MutexGuard<'_, SilenceTable> {
        // The wait may be long, because the lock is held while silences are matched.
        crate::base::blocking::lock(&self.table)
    }

    /// Locks the table of silences, and returns it with the time to use for a query, normally `now`. Concurrent queries
    /// can arrive out of order, so a `now` before the previous query's time is not trusted. That previous time is used
    /// if the gap is small, and the clock is read again otherwise.
    #[inline]
    fn table_at(&self, now: Time) -> (MutexGuard<'_, SilenceTable>, Time) {
        let table = self.table();
        let now = match table.advanced_to().filter(|advanced_to| now < *advanced_to) {
            None => now,
            Some(advanced_to) if advanced_to - now < REORDERING_MAX => advanced_to,
            Some(_) => self.clock.now(),
        };
        (table, now)
    }

    fn note_sizes(&self, table: &SilenceTable) {
        let size = |count: usize| i64::try_from(count).unwrap_or(i64::MAX);
        self.metrics.silences_state_size.set(size(table.len()));
        self.metrics.silences_matcher_index_size.set(size(table.indexed()));
        self.metrics.silences_version_index_size.set(size(table.len()));
    }

    /// Updates the hash of `silence` in the digest, the summary that nodes compare to find differences. Call it while
    /// the table is locked, so that the latest version wins.
    fn update_digest(&self, silence: &Silence) {
        let updated = silence.updated_at.timestamp_nanos_opt().unwrap_or_default();
        self.outbox.update_digest(Kind::Silence, || (silence.id.as_str(), updated.cast_unsigned()), silence.expires_at);
    }

    /// Registers the callback for silences that are created or edited on this node.
    pub fn set_watcher(&self, watcher: Watcher) {
        // Only the first watcher is kept.
        let _ = self.watcher.set(watcher);
    }

    /// Registers the callback for the history, which also gets the changes from peers. Only the first one is kept.
    pub fn set_recorder(&self, recorder: Recorder) {
        let _ = self.recorder.set(recorder);
    }

    /// Returns the silence with `id` in any state, even one that the API hides.
    #[must_use]
    pub fn find(&self, id: &str) -> Option<Arc<Silence>> {
        self.table().get(id).cloned()
    }

    /// Returns the silence with `id` and its state, for the API. `None` if it is unknown, has invalid matchers, or is
    /// past its retention and only kept so that an older version cannot come back.
    #[must_use]
    pub fn get(&self, id: &str) -> Option<(Arc<Silence>, State)> {
        self.metrics.silences_queries_total.inc();

        let now = self.clock.now();
        let table = self.table();
        let silence = table.get(id)?;
        if !silence.is_usable() || silence.is_tombstone(self.config.retention, now) {
            return None;
        }

        Some((Arc::clone(silence), silence.state(now)))
    }

    /// Returns the silences that `query` selects, in the API's order.
    #[must_use]
    pub fn query(&self, query: &Query) -> Vec<(Arc<Silence>, State)> {
        let began = self.clock.monotonic();
        let now = self.clock.now();
        let list = model::list(self.all(), now, |silence, state| {
            let wanted = match state {
                State::Active => query.active,
                State::Pending => query.pending,
                State::Expired => query.expired && !silence.is_tombstone(self.config.retention, now),
            };
            wanted && silence.has_all(&query.filters)
        });

        self.metrics.silences_queries_total.inc();
        let took = self.clock.monotonic().duration_since(began);
        self.metrics.silences_query_duration_seconds.observe(took.as_secs_f64());
        list
    }

    /// Returns the ids of the active silences that match an alert. The matches are cached until the alert is no longer
    /// queried, or until [`Silences::forget`].
    #[must_use]
    pub fn silenced_by(&self, alert: Fingerprint, labels: &Labels, now: Time) -> Vec<SilenceId> {
        self.silencing(alert, labels, now).0
    }

    /// Returns the ids of the active silences that match an alert, and since when the alert has been acknowledged. An
    /// acknowledgement is a silence whose comment begins with `ACK!`. The time is the earliest start of the silences,
    /// or `None` unless all of them are acknowledgements.
    #[must_use]
    pub fn silencing(&self, alert: Fingerprint, labels: &Labels, now: Time) -> (Vec<SilenceId>, Option<Time>) {
        let mut cost = QueryCost::default();
        let (mut table, now) = self.table_at(now);
        let found = table.silenced_by(alert, labels, now, &mut cost);
        drop(table);

        if cost != QueryCost::default() {
            self.metrics.silences_query_silences_scanned_total.inc_by(cost.scanned);
            self.metrics.silences_query_silences_skipped_total.inc_by(cost.skipped);
        }
        if found.is_empty() {
            return (Vec::new(), None);
        }

        let mut ids: Vec<SilenceId> = found.iter().map(|silence| silence.id.clone()).collect();
        ids.sort_unstable();

        // `None` sorts first, so one ordinary silence makes the minimum `None`.
        let start = |silence: &Arc<Silence>| silence.acknowledgement().map(|_| silence.starts_at);
        (ids, found.iter().map(start).min().flatten())
    }

    /// Whether a receiver that was notified of the alert with `labels` gets its resolution despite a silence
    /// (`--silences.send-resolved`). That never holds for the alerts of a drill, which silences them when its webhook
    /// closes.
    #[must_use]
    pub fn lets_end_pass(&self, labels: &Labels) -> bool {
        self.config.send_resolved && !is_drill_alert(labels)
    }

    /// The silences that match these labels and are pending, active, or ended within [`END_KEPT_FOR`].
    #[must_use]
    pub fn matching(&self, labels: &Labels) -> Vec<Arc<Silence>> {
        self.table().matching(labels)
    }

    /// Returns how many silences [`Silences::matching`] has to compare with `labels`. That is far cheaper to find out.
    #[must_use]
    pub fn candidate_count(&self, labels: &Labels) -> usize {
        self.table().candidate_count(labels)
    }

    /// Whether any silence may have ended recently. It is a cheap check without a lock: if it returns `false`, there is
    /// no need to call [`Silences::lifted`] for any alert.
    #[must_use]
    pub fn may_be_lifted(&self, now: Time) -> bool {
        now.timestamp_millis() >= self.none_ends_until.load(Ordering::Relaxed)
    }

    /// Returns the id of a recently ended silence that is a reason to notify the alert with `labels` again, or `None`
    /// if there is none. The silence must have lasted at least `least`, and have ended after `notified`, the time of
    /// the alert's last "firing" notification. Of several, the one that ended last is returned.
    ///
    /// A silence counts for an hour after its end, or until it is removed. Another silence may still be active: see
    /// [`Silences::silenced_by`].
    #[must_use]
    pub fn lifted(&self, labels: &Labels, notified: Time, least: Duration, now: Time) -> Option<SilenceId> {
        if !self.may_be_lifted(now) {
            return None;
        }

        let (mut table, now) = self.table_at(now);
        table.lifted(labels, notified, delta(least), now).map(|silence| silence.id.clone())
    }

    /// Prefetches the remembered lists of matching silences for `alerts` into the CPU cache, to speed up the queries
    /// that follow.
    pub fn prefetch(&self, alerts: impl Iterator<Item = Fingerprint>) {
        self.table().prefetch(alerts);
    }

    /// Forgets which silences match `alert`. Call it when the alert has left the alert store.
    pub fn forget(&self, alert: Fingerprint) {
        self.table().forget(alert);
    }

    /// Returns the number of silences in each state, without scanning them.
    #[must_use]
    pub fn counts(&self, now: Time) -> Counts {
        let (mut table, now) = self.table_at(now);
        table.counts(now)
    }

    /// Merges an encoded silence from a peer. Of two versions of a silence, the newer wins. Returns whether anything
    /// changed.
    ///
    /// # Errors
    /// `bytes` is not a valid silence.
    pub fn merge(&self, bytes: &[u8]) -> Result<bool, SnapshotError> {
        Ok(self.merge_record(wire::decode(bytes)?))
    }

    fn merge_record(&self, silence: Silence) -> bool {
        let (mut table, now) = self.table_at(self.clock.now());
        if !is_news(&silence, &table, now) {
            return false;
        }

        self.note_broken(&silence, "index");
        self.metrics.silences_gossip_messages_propagated_total.inc();

        let old = table.get(silence.id.as_str());
        let void = old.map(|old| renewal::void_successors(old, &silence, table.all(), self.config.retention, now));
        drop(self.commit(&mut table, vec![silence], now));
        self.commit_renewed(&mut table, void.unwrap_or_default(), now);
        true
    }

    /// Merges a silence that was read from the API of another server.
    ///
    /// # Errors
    /// One of the silence's matchers is invalid.
    pub fn merge_listed(&self, listed: Draft, updated_at: Time) -> Result<(), MatcherError> {
        let matchers = listed.matchers.into_iter().map(|text| Matcher::new(text.op, text.name, text.value));
        let ends_at = listed.ends_at.unwrap_or_default();
        let silence = Silence {
            id: listed.id.unwrap_or_default().into(),
            matcher_sets: Arc::from([matchers.collect::<Result<Box<[_]>, _>>()?]),
            starts_at: listed.starts_at.unwrap_or_default(),
            ends_at,
            updated_at,
            expires_at: model::end_of_life(ends_at, self.config.retention),
            created_by: listed.created_by.into(),
            comment: listed.comment.into(),
            annotations: listed.annotations,
            update: None,
            preserved: None,
            may_acknowledge: self.config.acknowledgements,
        };

        self.merge_record(silence);
        Ok(())
    }

    /// Encodes `silence` for the peers.
    #[must_use]
    pub fn encode(silence: &Silence) -> Vec<u8> {
        wire::encode(silence)
    }

    /// Returns the start of the retention period. Silences that ended before it may have been garbage-collected.
    #[must_use]
    pub fn kept_from(&self, now: Time) -> Time {
        now.checked_sub_signed(crate::base::clock::delta(self.config.retention)).unwrap_or(Time::MIN_UTC)
    }

    /// Every silence, in no particular order.
    #[must_use]
    pub fn all(&self) -> Vec<Arc<Silence>> {
        self.table().all().cloned().collect()
    }

    fn all_changes(&self) -> Changes {
        self.all().iter().map(|silence| change(silence)).collect()
    }

    /// Removes silences past their retention and writes the snapshot file. Blocks on the disk.
    ///
    /// # Errors
    /// The snapshot file cannot be written. The old file then stays.
    pub fn maintain(&self, now: Time) -> io::Result<()> {
        self.metrics.silences_maintenance_total.inc();

        let began = self.clock.monotonic();
        self.collect_garbage(now);
        self.metrics.silences_gc_duration_seconds.observe(self.clock.monotonic().duration_since(began));

        let written = self.write_snapshot();
        if written.is_err() {
            self.metrics.silences_maintenance_errors_total.inc();
        }
        written
    }

    fn collect_garbage(&self, now: Time) {
        let (mut table, now) = self.table_at(now);
        if let Some(record) = self.recorder.get() {
            for silence in table.all().filter(|silence| silence.expires_at <= now && silence.is_usable()) {
                record(Revision::Removed(silence));
            }
        }

        let gone = table.collect_garbage(now);
        self.note_sizes(&table);

        if !gone.is_empty() {
            let changes = gone.iter().map(|id| (key(id), Value::Deleted)).collect();
            self.store.write_unwatched(Table::Silences, changes);
        }
    }

    fn write_snapshot(&self) -> io::Result<()> {
        let began = self.clock.monotonic();
        let silences = self.all();

        let mut buffer = Vec::new();
        let size = self.store.disk().replace(SNAPSHOT, &mut |out| {
            for silence in &silences {
                snapshot::encode(&wire::message(silence), &mut buffer, out)?;
            }
            Ok(())
        })?;

        self.metrics.silences_snapshot_size_bytes.set(i64::try_from(size).unwrap_or(i64::MAX));
        self.metrics.silences_snapshot_duration_seconds.observe(self.clock.monotonic().duration_since(began));
        Ok(())
    }
}

/// Whether `silence` is to be added to `table`, or to replace the version there.
fn is_news(silence: &Silence, table: &SilenceTable, now: Time) -> bool {
    match table.get(silence.id.as_str()) {
        Some(mine) => is_newer(silence, mine),
        // Peers collect garbage at other times, and must not bring back a removed silence.
        None => silence.expires_at >= now,
    }
}

/// Whether `theirs` replaces `mine` when two versions of a silence are merged. The later `updated_at` wins. On a tie,
/// the version that records who changed it wins, because another program may have dropped that field. After that the
/// content decides, so that all nodes agree.
fn is_newer(theirs: &Silence, mine: &Silence) -> bool {
    let by_time = theirs.updated_at.cmp(&mine.updated_at);
    let by_user = theirs.update.is_some().cmp(&mine.update.is_some());
    let by_content = || {
        if theirs == mine { std::cmp::Ordering::Equal } else { wire::encode(theirs).cmp(&wire::encode(mine)) }
    };

    by_time.then(by_user).then_with(by_content).is_gt()
}

fn key(id: &SilenceId) -> Box<[u8]> {
    id.as_str().as_bytes().into()
}

fn change(silence: &Silence) -> (Box<[u8]>, Value) {
    (key(&silence.id), Value::Bytes(wire::encode(silence).into()))
}

#[cfg(test)]
mod tests;
