//! redb's backend for the database's file, with two changes: a failed sync is marked as such, and a volume without
//! file locks is accepted.

use std::{fs::File, ops::Bound};

use redb::{BackendError, StorageBackend, backends::FileBackend};

use super::disk::FailedSync;

#[derive(Debug)]
pub(super) struct DatabaseFile {
    file: FileBackend,
}

impl DatabaseFile {
    pub fn new(file: File) -> Self {
        DatabaseFile { file: FileBackend::new(file) }
    }
}

impl StorageBackend for DatabaseFile {
    fn len(&self) -> Result<u64, BackendError> {
        self.file.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.file.read(offset, out)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.file.set_len(len)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.file.sync_data().map_err(|error| FailedSync::mark(error.into()).into())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        self.file.write(offset, data)
    }

    fn close(&self) -> Result<(), BackendError> {
        self.file.close()
    }

    fn try_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        without_locks(self.file.try_lock_range(start, end), true)
    }

    fn try_lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        without_locks(self.file.try_lock_shared_range(start, end), true)
    }

    fn lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        without_locks(self.file.lock_range(start, end), ())
    }

    fn lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        without_locks(self.file.lock_shared_range(start, end), ())
    }

    fn unlock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        without_locks(self.file.unlock_range(start, end), ())
    }

    fn query_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        without_locks(self.file.query_lock_range(start, end), false)
    }
}

/// Treats a file lock operation as successful if the volume does not support locks, such as NFS without its lock
/// service. `locking` is the operation's result, and `free` is the value to return in that case. Alertmanager takes no
/// locks, so it runs on such volumes too.
fn without_locks<T>(locking: Result<T, BackendError>, free: T) -> Result<T, BackendError> {
    use rustix::io::Errno;
    static WARNING: std::sync::Once = std::sync::Once::new();

    match locking {
        Err(BackendError::Io(error))
            if matches!(
                Errno::from_io_error(&error),
                Some(Errno::NOLCK | Errno::NOSYS | Errno::NOTSUP | Errno::INVAL)
            ) =>
        {
            WARNING.call_once(|| tracing::warn!(component = "store", err = %error, "the data directory has no file locks: make sure that only one process uses it"));
            Ok(free)
        }
        other => other,
    }
}
