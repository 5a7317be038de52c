//! The database file: opens, reads and commits it, reopens it after a failure, and rebuilds it when it is damaged.

use std::{
    collections::BTreeMap,
    io,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Arc,
};

use redb::{
    Builder, CompactionMode, Database, DatabaseError, ReadableDatabase, ReadableTable, StorageError, TableDefinition,
    TableError, WriteTransaction,
};

use super::{
    DATABASE, Disk, JOURNAL, OpenError, Overlay, Source, Table, Take, Value,
    damage::Reports,
    disk::FailedSync,
    journal::{self, Position},
    queue::Batch,
};

/// The size of redb's page cache. It is small, because once the records are loaded at the start, pages are read only in
/// order to commit changes.
const CACHE_BYTES: usize = 1 << 20;

/// The size up to which the database file is never compacted. A larger file is compacted if it exceeds this size plus
/// [`FREE_FACTOR`] times the size of its records.
const SIZE_MIN: u64 = 8 << 20;
const FREE_FACTOR: u64 = 4;

pub(super) type Sources = BTreeMap<Table, Source>;
type Definition = TableDefinition<'static, &'static [u8], &'static [u8]>;

fn definition(table: Table) -> Definition {
    TableDefinition::new(match table {
        Table::Silences => "silences",
        Table::Log => "nflog",
        Table::Alerts => "alerts",
    })
}

/// The redb table that records how much of the write-ahead journal is already in the database. It stores the sequence
/// number of the last such journal entry (frame).
const META: TableDefinition<'static, &'static str, u64> = TableDefinition::new("meta");
const APPLIED: &str = "journal";

/// Why a commit failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum EngineError {
    #[error(transparent)]
    Redb(#[from] redb::Error),
    #[error("{0}")]
    Io(#[from] io::Error),
    #[error("the database failed unexpectedly")]
    Panicked,
    #[error("the store is closed")]
    Closed,
}

impl EngineError {
    /// Whether the error means that the database file has to be rebuilt, because retrying on the same file would not
    /// help.
    fn is_damage(&self) -> bool {
        matches!(self, EngineError::Panicked | EngineError::Redb(redb::Error::Corrupted(_))) || self.is_failed_sync()
    }

    /// Whether the error is a failed sync. The file may then lack the last changes, but is otherwise intact.
    fn is_failed_sync(&self) -> bool {
        matches!(self, EngineError::Redb(redb::Error::Io(error)) if FailedSync::is_in(error))
    }
}

macro_rules! from_redb {
    ($($error:ty),*) => {
        $(impl From<$error> for EngineError {
            fn from(error: $error) -> Self {
                EngineError::Redb(error.into())
            }
        })*
    };
}
from_redb!(DatabaseError, StorageError, TableError, redb::TransactionError, redb::CommitError, redb::CompactionError);

pub(super) struct Engine {
    disk: Arc<dyn Disk>,
    /// The open database, or `None` from a failure until it is reopened.
    database: Option<Database>,
    /// Why the database file has to be rebuilt, or `None` if it is intact.
    damage: Option<Damage>,
    /// A read-only view of a database file that is damaged or cannot be opened for writing. Records are loaded from it
    /// instead.
    copy: Option<Database>,
    /// Where the next entry of the write-ahead journal goes, as found by reading the journal at startup.
    position: Position,
    /// The sequence number of the last write-ahead journal frame whose changes the database contains.
    applied: u64,
    /// The changes that are durable in the journal, but not in the database yet.
    unapplied: BTreeMap<(Table, Box<[u8]>), Value>,
    /// The sequence number of the last write-ahead journal entry (frame) whose changes were added to `unapplied`.
    last_frame: u64,
    closed: bool,
    reports: Arc<Reports>,
}

struct Damage {
    reason: String,
    /// Whether the damaged database file is kept under another name for inspection when it is rebuilt.
    keep: bool,
}

impl Damage {
    fn of(reason: String) -> Self {
        Damage { reason, keep: true }
    }
}

fn builder() -> Builder {
    let mut builder = Builder::new();
    builder.set_cache_size(CACHE_BYTES);
    builder
}

/// The reason why the database could not be opened.
enum Failure {
    Locked,
    Damaged(String),
    /// The storage path is misconfigured, so retrying does not help.
    Unusable(String),
    /// The disk is full, read-only or broken, or permissions are missing. Trying again may help.
    Disk(String),
}

fn classify(error: &DatabaseError) -> Failure {
    match error {
        DatabaseError::DatabaseAlreadyOpen => Failure::Locked,
        DatabaseError::RepairAborted | DatabaseError::UpgradeRequired(_) => Failure::Damaged(error.to_string()),
        DatabaseError::Storage(StorageError::Corrupted(reason)) => Failure::Damaged(reason.clone()),
        DatabaseError::Storage(StorageError::Io(error)) => match error.kind() {
            // This is how redb reports a wrong header and a file that ends too early.
            io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof => Failure::Damaged(error.to_string()),
            io::ErrorKind::IsADirectory | io::ErrorKind::NotADirectory => Failure::Unusable(error.to_string()),
            _ => Failure::Disk(error.to_string()),
        },
        other => Failure::Disk(other.to_string()),
    }
}

impl Engine {
    /// Opens the database and reads the journal. Returns the engine and, if the database cannot be written for now, the
    /// reason.
    pub fn open(disk: Arc<dyn Disk>, reports: Arc<Reports>) -> Result<(Self, Option<String>), OpenError> {
        let path = disk.path_of(DATABASE);
        let mut engine = Engine {
            disk,
            database: None,
            damage: None,
            copy: None,
            position: Position::default(),
            applied: 0,
            unapplied: BTreeMap::new(),
            last_frame: 0,
            closed: false,
            reports,
        };

        let failure = match catch_panic(|| checked(engine.disk.open_database(&builder())?)) {
            Ok(database) => {
                engine.database = Some(database);
                engine.read_journal()?;
                let reason = engine.damage.as_ref().map(|damage| damage.reason.clone());
                return Ok((engine, reason));
            }
            Err(EngineError::Redb(error)) => classify(&DatabaseError::from_any(error)),
            Err(error) => Failure::Damaged(error.to_string()),
        };

        match failure {
            Failure::Locked => Err(OpenError::Locked { path }),
            Failure::Damaged(reason) => engine.open_damaged(path, reason),
            Failure::Unusable(reason) => Err(OpenError::Unusable { path, reason }),
            Failure::Disk(reason) => engine.open_copy(path, reason),
        }
    }

    fn open_copy(mut self, path: String, reason: String) -> Result<(Self, Option<String>), OpenError> {
        let file = self.disk.database_overlay().map_err(|source| OpenError::Read { path: path.clone(), source })?;
        let Some(file) = file else {
            // A first start: no data can be lost, and the server can notify without a file.
            self.read_journal()?;
            return Ok((self, Some(reason)));
        };

        match catch_panic(|| Ok(builder().create_with_backend(file)?)) {
            Ok(copy) => self.copy = Some(copy),
            // The disk's error is the one to report, since it kept the file from being repaired.
            Err(_) => return Err(OpenError::Unusable { path, reason }),
        }

        self.read_journal()?;
        Ok((self, Some(reason)))
    }

    /// Opens a damaged database read-only, so that its readable part can be loaded. Marks it to be rebuilt as soon as
    /// all tables are in memory.
    fn open_damaged(mut self, path: String, reason: String) -> Result<(Self, Option<String>), OpenError> {
        let file = self.disk.database_overlay().map_err(|source| OpenError::Read { path: path.clone(), source })?;
        let file = file.unwrap_or_else(|| Overlay::of_bytes(Vec::new()));
        self.copy = catch_panic(|| Ok(builder().create_with_backend(file)?)).ok();
        if let Some(copy) = &mut self.copy {
            // This check is expected to fail, and after that redb does not write to the copy any more. A write, even on
            // close, could abort the process.
            let _ = catch_panic(|| Ok(copy.check_integrity()?));
        }

        let extent = if self.copy.is_some() { "some" } else { "all" };
        self.reports.add(path, format!("{extent} of its silences, log entries and alerts ({reason})"));
        self.damage = Some(Damage::of(reason.clone()));
        self.read_journal()?;
        Ok((self, Some(reason)))
    }

    fn read_journal(&mut self) -> Result<(), OpenError> {
        let path = || self.disk.path_of(JOURNAL);
        let bytes = self.disk.journal_bytes().map_err(|source| OpenError::Read { path: path(), source })?;
        self.applied = match self.database.as_ref().or(self.copy.as_ref()) {
            Some(database) => catch_panic(|| read_applied(database))
                .or_else(|error| self.report_loss("its place in the journal", &error).map(|()| 0))?,
            None => 0,
        };

        let contents = journal::read(bytes.as_deref().unwrap_or_default(), self.applied);
        if contents.is_database_behind && self.damage.is_none() {
            // If a page of the last commit is damaged, redb takes that commit for unfinished, and silently goes back to
            // the one before. The file is rebuilt, so that what the journal has restored is on disk again.
            let reason = "it lacks its last commit";
            self.reports.add(
                self.disk.path_of(DATABASE),
                format!("those of its last changes that the journal does not have ({reason})"),
            );
            self.damage = Some(Damage::of(reason.to_owned()));
        }
        if contents.lost > 0 {
            self.reports
                .add(path(), format!("{} of the last writes of silences, log entries or alerts", contents.lost));
        } else if let Some(length) = bytes.map(|bytes| bytes.len()).filter(|length| *length < journal::JOURNAL_BYTES) {
            self.reports.add(path(), format!("any writes after byte {length}, where it is cut off"));
        }

        self.position = contents.position;
        self.last_frame = contents.position.number;
        self.unapplied = contents.changes.into_iter().map(|(table, key, value)| ((table, key), value)).collect();
        Ok(())
    }

    /// Passes each record of `table` to `take`, in the order of the keys. Changes that are only in the journal are
    /// included.
    pub fn load(&self, table: Table, take: Take<'_>) -> Result<(), OpenError> {
        let newer = self.unapplied.iter().filter(|((of, _), _)| *of == table);
        let mut newer = newer.map(|((_, key), value)| (&**key, value)).peekable();
        let mut take_merged = |key: &[u8], stored: &[u8]| {
            while let Some((other, value)) = newer.next_if(|(other, _)| *other <= key) {
                take_value(other, value, take)?;
                if other == key {
                    return Ok(());
                }
            }
            take(key, stored)
        };

        if let Some(database) = self.database.as_ref().or(self.copy.as_ref()) {
            catch_panic(|| read_each(database, table, &mut take_merged))
                .unwrap_or_else(|error| self.report_loss(&format!("the rest of the table {table:?}"), &error))?;
        }
        newer.try_for_each(|(key, value)| take_value(key, value, take))
    }

    /// Handles `error` from reading `part` of the database at the start. If the file is known to be damaged, the loss
    /// is reported and the start goes on. Otherwise the disk is at fault, and an error is returned.
    fn report_loss(&self, part: &str, error: &EngineError) -> Result<(), OpenError> {
        let path = self.disk.path_of(DATABASE);
        if self.damage.is_none() {
            return Err(OpenError::Unusable { path, reason: error.to_string() });
        }
        self.reports.add(path, format!("{part} ({error})"));
        Ok(())
    }

    /// Compacts the database file if it is much larger than its records (see [`SIZE_MIN`]). By itself, redb frees only
    /// space at the end of the file.
    pub fn shrink(&mut self) {
        let size = self.disk.database_size();
        let Some(database) = &mut self.database else { return };
        if size <= SIZE_MIN || self.damage.is_some() {
            return;
        }

        let compacted = catch_panic(|| {
            let transaction = database.begin_write()?;
            let stats = transaction.stats()?;
            transaction.abort()?;
            if size > SIZE_MIN + FREE_FACTOR * (stats.stored_bytes() + stats.metadata_bytes()) {
                database.compact(CompactionMode::Balanced)?;
            }
            Ok(())
        });

        if let Err(error) = compacted {
            tracing::warn!(%error, "cannot compact the database file");
            // The next commit reopens the database.
            discard(self.database.take());
        }
    }

    /// Fails if the database or the journal was deleted or replaced. The next commit then rebuilds the database.
    pub fn check_files(&mut self) -> Result<(), EngineError> {
        if !self.closed
            && let Err(error) = self.disk.check_files()
        {
            discard(self.database.take());
            self.damage = Some(Damage::of(error.to_string()));
            return Err(error.into());
        }
        Ok(())
    }

    /// Returns where the next entry of the write-ahead journal goes, as found by reading the journal at startup.
    pub fn position(&self) -> Position {
        self.position
    }

    /// Remembers the changes of `batch`, which are durable in the journal. The next commit writes them to the database.
    pub fn note_journaled(&mut self, batch: Batch) {
        self.unapplied.extend(batch.changes.into_iter().map(|(table, key, value)| ((table, key), value)));
        self.last_frame = batch.journaled.number;
    }

    /// Writes a batch, and all changes that are only in the journal, to the database. After a failure the file is
    /// closed, and the next attempt reopens it.
    pub fn commit(&mut self, batch: &mut Batch, sources: &Sources) -> Result<(), EngineError> {
        if self.closed {
            return Err(EngineError::Closed);
        }

        let result = self.reopen().and_then(|()| match &self.damage {
            None => self.apply(batch, batch.journaled.number, sources),
            Some(_) => self.rebuild(batch, sources),
        });

        match &result {
            Ok(()) => {
                self.unapplied.clear();
                self.applied = batch.journaled.number;
            }
            Err(error) => {
                // Closing it may fail or panic too, which changes nothing.
                discard(self.database.take());
                if error.is_damage() {
                    let keep = !error.is_failed_sync() || self.damage.as_ref().is_some_and(|damage| damage.keep);
                    self.damage = Some(Damage { reason: error.to_string(), keep });
                }
            }
        }
        result
    }

    /// Writes `batch` to the database in one transaction, together with the earlier changes that are so far only in the
    /// write-ahead journal. Also stores `number`, the sequence number of the last journal entry that the database then
    /// contains.
    fn apply(&self, batch: &Batch, number: u64, sources: &Sources) -> Result<(), EngineError> {
        let database = self.database.as_ref().ok_or(EngineError::Closed)?;
        catch_panic(|| {
            let transaction = database.begin_write()?;
            write_changes(&transaction, self.unapplied.iter().map(|((table, key), value)| (*table, &**key, value)))?;
            write_changes(&transaction, batch.changes.iter().map(|(table, key, value)| (*table, &**key, value)))?;
            // The stale tables are rewritten last, because their content in memory is newer than the queued changes.
            write_stale(&transaction, &batch.stale, sources)?;

            if number != self.applied {
                transaction.open_table(META)?.insert(APPLIED, number)?;
            }
            transaction.commit()?;
            Ok(())
        })
    }

    fn reopen(&mut self) -> Result<(), EngineError> {
        if self.database.is_some() || self.damage.is_some() {
            return Ok(());
        }

        match catch_panic(|| Ok(self.disk.open_database(&builder())?)) {
            Ok(database) => {
                self.database = Some(database);
                self.copy = None;
            }
            Err(EngineError::Redb(error)) => match classify(&DatabaseError::from_any(error)) {
                Failure::Damaged(reason) => self.damage = Some(Damage::of(reason)),
                Failure::Locked => return Err(DatabaseError::DatabaseAlreadyOpen.into()),
                Failure::Unusable(reason) | Failure::Disk(reason) => return Err(io::Error::other(reason).into()),
            },
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Replaces a damaged database file with a new one, and fills that with all records that the server has in memory.
    fn rebuild(&mut self, batch: &mut Batch, sources: &Sources) -> Result<(), EngineError> {
        let Some(Damage { reason, keep }) = &self.damage else { return Ok(()) };
        // During the start not everything is in memory yet, and the rest would be lost.
        if sources.len() < Table::ALL.len() {
            return Err(io::Error::other(reason.clone()).into());
        }

        self.database = Some(catch_panic(|| Ok(self.disk.new_database(&builder())?))?);
        batch.stale = Table::ALL.to_vec();
        self.applied = 0;
        self.apply(batch, batch.journaled.number, sources)?;

        match self.disk.replace_database(*keep)? {
            Some(file) => tracing::error!(
                file,
                error = reason,
                "database file was damaged: renamed it and wrote a new one from memory"
            ),
            None => tracing::error!(error = reason, "database file was damaged: wrote a new one from memory"),
        }
        self.damage = None;
        self.copy = None;
        Ok(())
    }

    pub fn close(&mut self) {
        if !self.unapplied.is_empty() && self.apply(&Batch::default(), self.last_frame, &Sources::new()).is_ok() {
            self.unapplied.clear();
        }

        self.closed = true;
        self.copy = None;
        discard(self.database.take());
        self.disk.release();
    }
}

/// Converts redb's general `Error` back to the specific error type, so that `classify` can tell why the database did
/// not open. redb itself converts only in the other direction.
trait FromAny {
    fn from_any(error: redb::Error) -> Self;
}

impl FromAny for DatabaseError {
    fn from_any(error: redb::Error) -> Self {
        match error {
            redb::Error::DatabaseAlreadyOpen => DatabaseError::DatabaseAlreadyOpen,
            redb::Error::RepairAborted => DatabaseError::RepairAborted,
            redb::Error::UpgradeRequired(version) => DatabaseError::UpgradeRequired(version),
            redb::Error::Corrupted(reason) => StorageError::Corrupted(reason).into(),
            redb::Error::Io(error) => StorageError::Io(error).into(),
            other => StorageError::Io(io::Error::other(other.to_string())).into(),
        }
    }
}

/// Runs `work`, and turns a panic into an error. A damaged file can make redb panic, and the writer has to keep
/// running.
fn catch_panic<T>(work: impl FnOnce() -> Result<T, EngineError>) -> Result<T, EngineError> {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or(Err(EngineError::Panicked))
}

fn discard(database: Option<Database>) {
    let _ = catch_panic(|| {
        drop(database);
        Ok(())
    });
}

/// Verifies every page of `database` against its checksum, and returns the database. Without this check, a corrupt page
/// would go unnoticed, or abort the process when it is read.
fn checked(mut database: Database) -> Result<Database, EngineError> {
    if !database.check_integrity()? {
        tracing::error!(
            "database file was damaged and has been repaired: the last changes before the stop may be missing"
        );
    }
    Ok(database)
}

fn take_value(key: &[u8], value: &Value, take: Take<'_>) -> Result<(), OpenError> {
    match value {
        Value::Bytes(bytes) => take(key, bytes),
        Value::Record(record) => {
            let mut bytes = Vec::new();
            record.encode(&mut bytes);
            take(key, &bytes)
        }
        Value::Deleted => Ok(()),
    }
}

fn read_applied(database: &Database) -> Result<u64, EngineError> {
    match database.begin_read()?.open_table(META) {
        Ok(table) => Ok(table.get(APPLIED)?.map_or(0, |number| number.value())),
        Err(TableError::TableDoesNotExist(_)) => Ok(0),
        Err(error) => Err(error.into()),
    }
}

/// Passes each record of `table` to `take`. The outer error comes from the database, and the inner one from `take`.
fn read_each(database: &Database, table: Table, take: Take<'_>) -> Result<Result<(), OpenError>, EngineError> {
    let table = match database.begin_read()?.open_table(definition(table)) {
        Ok(table) => table,
        Err(TableError::TableDoesNotExist(_)) => return Ok(Ok(())),
        Err(error) => return Err(error.into()),
    };

    for record in table.iter()? {
        let (key, value) = record?;
        if let Err(error) = take(key.value(), value.value()) {
            return Ok(Err(error));
        }
    }
    Ok(Ok(()))
}

fn write_stale(transaction: &WriteTransaction, stale: &[Table], sources: &Sources) -> Result<(), EngineError> {
    for (table, source) in stale.iter().filter_map(|table| Some((*table, sources.get(table)?))) {
        transaction.delete_table(definition(table))?;
        let records = source();
        write_changes(transaction, records.iter().map(|(key, value)| (table, &**key, value)))?;
    }
    Ok(())
}

/// Applies `changes` in `transaction`. They must be sorted by table, so that each table is opened only once.
fn write_changes<'a>(
    transaction: &WriteTransaction,
    changes: impl Iterator<Item = (Table, &'a [u8], &'a Value)>,
) -> Result<(), EngineError> {
    let mut changes = changes.peekable();
    let mut buffer = Vec::new();

    while let Some((table, ..)) = changes.peek() {
        let table = *table;
        let mut records = transaction.open_table(definition(table))?;
        while let Some((_, key, value)) = changes.next_if(|(of, ..)| *of == table) {
            match value {
                Value::Bytes(bytes) => drop(records.insert(key, &**bytes)?),
                Value::Record(record) => {
                    buffer.clear();
                    record.encode(&mut buffer);
                    drop(records.insert(key, &*buffer)?);
                }
                Value::Deleted => drop(records.remove(key)?),
            }
        }
    }
    Ok(())
}
