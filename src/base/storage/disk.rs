//! The interface to the disk, and its implementation on a directory: the database, the journal, and small files that
//! are replaced as a whole.

use std::{
    fs::{self, File, TryLockError},
    io::{self, BufWriter, ErrorKind, Seek, SeekFrom, Write},
    os::unix::fs::{FileExt as _, MetadataExt as _},
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::{Mutex, MutexGuard};
use redb::{Builder, Database, DatabaseError, StorageBackend, backends::FileBackend};

use super::{
    OpenError,
    file_times::FileTimes,
    journal::{JOURNAL_BYTES, PAGE},
    lease::{self, Lease},
    overlay::Overlay,
    write_buffer::WriteBuffer,
};

/// The database file inside the storage path.
pub const DATABASE: &str = "carillon.redb";

/// The journal beside it.
pub const JOURNAL: &str = "carillon.journal";

const LEASE: &str = "carillon.lease";
/// Exists for a moment at the first start, when there is no other file to try a lock on.
const LOCK_TRIAL: &str = "carillon.lock.tmp";
/// A new database is created under this name and renamed, so that a crash leaves no incomplete [`DATABASE`].
const NEW_DATABASE: &str = "carillon.redb.new";

/// Writes the content of a file that is being replaced.
pub type Fill<'a> = &'a mut dyn FnMut(&mut dyn Write) -> io::Result<()>;

/// Small files that are replaced as a whole.
pub trait SmallFiles: Send + Sync + 'static {
    /// The content of a small file, `None` if there is none.
    ///
    /// # Errors
    /// When it cannot be read.
    fn read(&self, name: &str) -> io::Result<Option<Vec<u8>>>;

    /// Replaces a small file atomically: after a crash the old or the new content is there. Returns its size in bytes.
    ///
    /// # Errors
    /// When it cannot be written; the old file stays.
    fn replace(&self, name: &str, fill: Fill<'_>) -> io::Result<u64>;

    /// The path of a file, for messages.
    fn path_of(&self, name: &str) -> String;
}

/// Where the store keeps its files: a [`Directory`], or in tests and simulations a [`super::MemoryDisk`] that can fail.
pub trait Disk: SmallFiles {
    /// Opens the database, or creates an empty one. A crash meanwhile leaves no incomplete file.
    ///
    /// # Errors
    /// Those of the database.
    fn open_database(&self, builder: &Builder) -> Result<Database, DatabaseError>;

    /// The database file without the need to write to it, `None` if there is none or it is empty.
    ///
    /// # Errors
    /// When it cannot be read.
    fn database_overlay(&self) -> io::Result<Option<Overlay>>;

    /// The length of the database file in bytes; 0 if that cannot be told.
    fn database_size(&self) -> u64;

    /// Creates an empty database beside the existing one.
    ///
    /// # Errors
    /// Those of the database.
    fn new_database(&self, builder: &Builder) -> Result<Database, DatabaseError>;

    /// Replaces the database by the one from [`Disk::new_database`], which may be open. With `keep_old` the old one is
    /// kept under another name, which is returned.
    ///
    /// # Errors
    /// When a file cannot be renamed. The old database is then in its place, or already under its other name.
    fn replace_database(&self, keep_old: bool) -> io::Result<Option<String>>;

    /// Opens the journal for writing, and extends it to its full size if it is missing or shorter.
    ///
    /// # Errors
    /// When it cannot be opened or extended.
    fn open_journal(&self) -> io::Result<Box<dyn StorageBackend>>;

    /// The bytes of the journal, `None` if there is none.
    ///
    /// # Errors
    /// When it cannot be read.
    fn journal_bytes(&self) -> io::Result<Option<Vec<u8>>>;

    /// Appends to a file, and creates it and its directory if missing. Nothing is synced.
    ///
    /// # Errors
    /// When it cannot be written. A part of `bytes` may be in the file then.
    fn append(&self, name: &str, bytes: &[u8]) -> io::Result<()>;

    /// Removes a file. That it does not exist is no error.
    ///
    /// # Errors
    /// When it cannot be removed.
    fn remove(&self, name: &str) -> io::Result<()>;

    /// Names and sizes in bytes of the files in a directory of the storage path; none if there is no such directory.
    ///
    /// # Errors
    /// When it cannot be read.
    fn list(&self, directory: &str) -> io::Result<Vec<(String, u64)>>;

    /// `None` if there is no such file, or the file system does not record when it was created.
    fn times(&self, _name: &str) -> Option<FileTimes> {
        None
    }

    /// Unlocks the storage path for other processes. Nothing may be written afterwards.
    fn release(&self) {}
}

/// A failed sync. What was written can still be read, but may never reach the disk: the system marks the pages as
/// clean, and the next sync succeeds.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct FailedSync(io::Error);

impl FailedSync {
    /// Marks the error of a sync.
    pub fn mark(error: io::Error) -> io::Error {
        io::Error::new(error.kind(), FailedSync(error))
    }

    pub fn is_in(error: &io::Error) -> bool {
        error.get_ref().is_some_and(|inner| inner.is::<FailedSync>())
    }
}

/// A directory of the file system.
#[derive(Clone, Debug)]
pub struct Directory {
    path: PathBuf,
    /// Keeps other processes out until the server stops. The database's own lock is held only while the database is
    /// open.
    lock: Arc<Mutex<Option<Exclusion>>>,
}

/// The locked directory, and a lease where locks do not keep everybody out.
type Exclusion = (File, Option<Lease>);

impl Directory {
    /// Uses `path`, and creates it with its parents if missing. If the disk does not allow that for now, opening the
    /// database tries it again.
    ///
    /// # Errors
    /// When `path` cannot be a directory, for example because there is a file of that name.
    pub fn create(path: &Path) -> Result<Self, OpenError> {
        Self::after(fs::create_dir_all(path), path)
    }

    /// Fails where [`Directory::create`] would, but creates nothing.
    pub(super) fn uncreated(path: &Path) -> Result<Self, OpenError> {
        let is_in_the_way = |part: &Path| part.symlink_metadata().is_ok() && !part.is_dir();
        let outcome = if path.ancestors().any(is_in_the_way) {
            Err(ErrorKind::NotADirectory.into())
        } else {
            path.metadata().map(drop)
        };
        Self::after(outcome, path)
    }

    fn after(creating: io::Result<()>, path: &Path) -> Result<Self, OpenError> {
        match creating {
            Err(source) if !may_recover(&source) => Err(OpenError::Create { path: path.display().to_string(), source }),
            _ => Ok(Directory { path: path.to_owned(), lock: Arc::default() }),
        }
    }

    /// Creates the directory if missing, and locks it.
    fn acquire(&self) -> Result<(), DatabaseError> {
        let mut lock = self.lock();
        if lock.is_some() {
            return Ok(());
        }

        fs::create_dir_all(&self.path)?;
        let directory = File::open(&self.path)?;
        let needs_lease = match directory.try_lock() {
            // Another machine may lack the locks that this one has, and hold the lease.
            Ok(()) => self.file(LEASE).exists() || !self.has_file_locks()?,
            Err(TryLockError::WouldBlock) => return Err(DatabaseError::DatabaseAlreadyOpen),
            Err(TryLockError::Error(_)) => true,
        };
        let lease = if needs_lease {
            Some(Lease::take(self.file(LEASE))?.ok_or(DatabaseError::DatabaseAlreadyOpen)?)
        } else {
            None
        };

        *lock = Some((directory, lease));
        Ok(())
    }

    /// The lock on the directory does not tell: on NFS and FUSE the kernel grants it by itself, for this machine only.
    fn has_file_locks(&self) -> io::Result<bool> {
        // An existing file needs no room on the disk.
        if let Ok(journal) = File::open(self.file(JOURNAL)) {
            return Ok(lease::can_lock(journal));
        }

        let trial = self.as_owner(LOCK_TRIAL, open_or_create)?;
        let has_locks = lease::can_lock(trial);
        self.remove(LOCK_TRIAL)?;
        Ok(has_locks)
    }

    fn lock(&self) -> MutexGuard<'_, Option<Exclusion>> {
        self.lock.lock()
    }

    fn file(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }

    /// Runs `change`. If it is denied because the file or its folder belongs to an earlier user id, replaces that by a
    /// copy and runs it again. Alertmanager replaces its files anyway, so it needs only a writable directory.
    fn as_owner<T>(&self, name: &str, change: impl Fn(&Path) -> io::Result<T>) -> io::Result<T> {
        let path = self.file(name);
        let is_denied =
            |outcome: &io::Result<T>| outcome.as_ref().is_err_and(|error| error.kind() == ErrorKind::PermissionDenied);

        let mut outcome = change(&path);
        if is_denied(&outcome)
            && other_owner(&path).is_some()
            && self.replace(name, &mut |out| io::copy(&mut File::open(&path)?, out).map(drop)).is_ok()
        {
            outcome = change(&path);
        }

        if is_denied(&outcome)
            && let Some((folder, _)) = name.split_once('/')
            && let Some(owner) = other_owner(&self.file(folder))
        {
            self.copy_folder(folder, owner)?;
            outcome = change(&path);
        }
        outcome
    }

    fn copy_folder(&self, folder: &str, owner: u32) -> io::Result<()> {
        let new = self.file(&format!("{folder}.tmp"));
        let old = self.file(&format!("{folder}.of-user-{owner}"));

        optional(fs::remove_dir_all(&new))?;
        self.create_folder(&new)?;
        for (name, _) in self.list(folder)? {
            fs::copy(self.file(folder).join(&name), new.join(name))?;
        }

        fs::rename(self.file(folder), &old)?;
        tracing::warn!(component = "store", folder = %old.display(), "copied a folder of another user; that user may delete it");
        fs::rename(new, self.file(folder))
    }

    /// A folder gets the permissions of the data directory, so that the next user id can replace its files.
    fn create_folder(&self, folder: &Path) -> io::Result<()> {
        fs::create_dir_all(folder)?;
        let mode = self.path.metadata()?.mode() | 0o700;
        // Some volumes have no permissions.
        let _ = fs::set_permissions(folder, std::os::unix::fs::PermissionsExt::from_mode(mode));
        Ok(())
    }

    /// A rename is durable only when its directory is synced. Some file systems cannot do that; it is no error there.
    fn sync_names(&self) {
        if let Ok(directory) = File::open(&self.path) {
            let _ = directory.sync_all();
        }
    }
}

/// Whether an operator can solve this while the server runs, by making room or changing permissions.
fn may_recover(error: &io::Error) -> bool {
    use ErrorKind::{AlreadyExists, InvalidFilename, InvalidInput, NotADirectory};
    !matches!(error.kind(), AlreadyExists | NotADirectory | InvalidFilename | InvalidInput)
}

fn other_owner(path: &Path) -> Option<u32> {
    let owner = path.metadata().ok()?.uid();
    if owner == rustix::process::geteuid().as_raw() { None } else { Some(owner) }
}

fn optional<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Ok(value) => Ok(Some(value)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

impl SmallFiles for Directory {
    fn read(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        optional(fs::read(self.file(name)))
    }

    fn replace(&self, name: &str, fill: Fill<'_>) -> io::Result<u64> {
        // No other process writes here, so the temporary name need not be random, and what a crash leaves behind is
        // overwritten.
        let temporary = self.file(&format!("{name}.tmp"));
        let written = write_synced(&temporary, fill);
        match written.and_then(|size| fs::rename(&temporary, self.file(name)).map(|()| size)) {
            Ok(size) => {
                self.sync_names();
                Ok(size)
            }
            Err(error) => {
                let _ = fs::remove_file(&temporary);
                Err(error)
            }
        }
    }

    fn path_of(&self, name: &str) -> String {
        self.file(name).display().to_string()
    }
}

impl Disk for Directory {
    fn open_database(&self, builder: &Builder) -> Result<Database, DatabaseError> {
        self.acquire()?;

        let path = self.file(DATABASE);
        if !path.try_exists()? {
            drop(self.new_database(builder)?);
            fs::rename(self.file(NEW_DATABASE), &path)?;
            self.sync_names();
        }

        let file = self.as_owner(DATABASE, |path| File::options().read(true).write(true).open(path))?;
        if file.metadata()?.len() == 0 {
            // `create_with_backend` would turn an empty file into a new database instead of reporting it.
            return builder.open(&path);
        }
        builder.create_with_backend(WriteBuffer::new(file)?)
    }

    fn database_overlay(&self) -> io::Result<Option<Overlay>> {
        let path = self.file(DATABASE);
        // An empty file holds no data, also if it cannot be read.
        if is_empty(&path) {
            return Ok(None);
        }

        let Some(file) = optional(File::open(&path))? else { return Ok(None) };
        Ok(Some(Overlay::new(file.metadata()?.len(), move |offset, out| file.read_exact_at(out, offset))))
    }

    fn database_size(&self) -> u64 {
        fs::metadata(self.file(DATABASE)).map_or(0, |about| about.len())
    }

    fn new_database(&self, builder: &Builder) -> Result<Database, DatabaseError> {
        let path = self.file(NEW_DATABASE);
        optional(fs::remove_file(&path))?;
        builder.create_with_backend(WriteBuffer::new(File::create_new(&path)?)?)?.close()?;

        let file = File::options().read(true).write(true).open(&path)?;
        builder.create_with_backend(WriteBuffer::new(file)?)
    }

    fn replace_database(&self, keep_old: bool) -> io::Result<Option<String>> {
        let path = self.file(DATABASE);
        let aside = super::damage::aside(DATABASE, |name| self.file(name).exists());
        let kept = if keep_old { optional(fs::rename(&path, self.file(&aside)))? } else { None };

        fs::rename(self.file(NEW_DATABASE), path)?;
        self.sync_names();
        Ok(kept.map(|()| self.path_of(&aside)))
    }

    fn open_journal(&self) -> io::Result<Box<dyn StorageBackend>> {
        let mut file = self.as_owner(JOURNAL, open_or_create)?;

        let length = usize::try_from(file.metadata()?.len()).unwrap_or(usize::MAX);
        if length < JOURNAL_BYTES {
            // Written, not just extended: then later writes change no metadata, and succeed on a full disk.
            file.seek(SeekFrom::End(0))?;
            // One large write would be cached as one large page, which each small write then dirties as a whole.
            for start in (length..JOURNAL_BYTES).step_by(PAGE.len()) {
                file.write_all(&PAGE[..PAGE.len().min(JOURNAL_BYTES - start)])?;
            }
            file.sync_all()?;
            self.sync_names();
        }

        Ok(Box::new(FileBackend::new(file).map_err(io::Error::other)?))
    }

    fn journal_bytes(&self) -> io::Result<Option<Vec<u8>>> {
        optional(fs::read(self.file(JOURNAL)))
    }

    fn append(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        let path = self.file(name);
        let open = || self.as_owner(name, |path| File::options().append(true).create(true).open(path));

        let mut file = match open() {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                if let Some(folder) = path.parent() {
                    self.create_folder(folder)?;
                }
                open()?
            }
            other => other?,
        };
        file.write_all(bytes)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        optional(self.as_owner(name, |path| fs::remove_file(path))).map(drop)
    }

    fn list(&self, directory: &str) -> io::Result<Vec<(String, u64)>> {
        let mut found = Vec::new();
        for entry in optional(fs::read_dir(self.file(directory)))?.into_iter().flatten() {
            let entry = entry?;
            let about = entry.metadata()?;
            if about.is_file() {
                found.push((entry.file_name().to_string_lossy().into_owned(), about.len()));
            }
        }
        Ok(found)
    }

    fn times(&self, name: &str) -> Option<FileTimes> {
        FileTimes::of(&self.file(name))
    }

    fn release(&self) {
        *self.lock() = None;
    }
}

fn open_or_create(path: &Path) -> io::Result<File> {
    File::options().read(true).write(true).create(true).truncate(false).open(path)
}

fn is_empty(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|about| about.len() == 0)
}

fn write_synced(path: &Path, fill: Fill<'_>) -> io::Result<u64> {
    if other_owner(path).is_some() {
        fs::remove_file(path)?;
    }

    let mut out = BufWriter::new(File::create(path)?);
    fill(&mut out)?;

    let file = out.into_inner().map_err(io::IntoInnerError::into_error)?;
    file.sync_all()?;
    Ok(file.metadata()?.len())
}
