//! A database file whose writes are buffered until the next sync.
//!
//! redb writes single pages in no particular order, and each write costs the file system more than copying the page
//! does. Sorting and joining them leaves a few long writes.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, IoSlice},
    ops::Bound,
    os::unix::fs::FileExt,
};

use parking_lot::{Mutex, MutexGuard};
use redb::{BackendError, StorageBackend, backends::FileBackend};

use super::disk::FailedSync;

/// The maximum number of buffered bytes. A write that exceeds it flushes the buffer first.
const BUFFER_BYTES_MAX: usize = 1 << 20;
/// The maximum number of buffered writes that are joined into one system call.
const PARTS_MAX: usize = 256;

#[derive(Debug)]
pub(super) struct WriteBuffer {
    /// redb's own backend for the file, which handles locks, reads and syncs.
    file: FileBackend,
    writes: File,
    buffered: Mutex<Buffered>,
}

/// The writes that are not in the file yet. They do not overlap.
#[derive(Debug, Default)]
struct Buffered {
    /// The buffered writes by their offset in the file, each as its start in `bytes` and its length.
    parts: BTreeMap<u64, (usize, usize)>,
    bytes: Vec<u8>,
}

impl WriteBuffer {
    pub fn new(file: File) -> io::Result<Self> {
        let writes = file.try_clone()?;
        let file = FileBackend::new(file).map_err(io::Error::other)?;
        Ok(WriteBuffer { file, writes, buffered: Mutex::default() })
    }

    fn buffered(&self) -> MutexGuard<'_, Buffered> {
        self.buffered.lock()
    }

    fn write_out(&self, buffered: &mut Buffered) -> io::Result<()> {
        let result = buffered.write_to(&self.writes);
        // After a failure the database is reopened, and these writes are useless.
        buffered.parts.clear();
        buffered.bytes.clear();
        result
    }
}

impl Buffered {
    fn add(&mut self, offset: u64, data: &[u8]) {
        self.parts.insert(offset, (self.bytes.len(), data.len()));
        self.bytes.extend_from_slice(data);
    }

    fn overlaps(&self, offset: u64, length: usize) -> bool {
        let end = offset.saturating_add(length as u64);
        let last_before = self.parts.range(..end).next_back();
        last_before.is_some_and(|(start, (_, length))| offset < start.saturating_add(*length as u64))
    }

    fn write_to(&self, file: &File) -> io::Result<()> {
        let mut run: Vec<IoSlice<'_>> = Vec::with_capacity(PARTS_MAX);
        let mut start = 0;
        let mut end = 0;

        for (offset, (at, length)) in &self.parts {
            if *offset != end || run.len() == PARTS_MAX {
                write_run(file, &run, start)?;
                run.clear();
                start = *offset;
            }
            end = offset + *length as u64;
            run.push(IoSlice::new(self.bytes.get(*at..at + length).unwrap_or_default()));
        }

        write_run(file, &run, start)
    }
}

/// Writes the buffers in `run` one after the other to `file` at the offset `start`, usually in one system call.
fn write_run(file: &File, run: &[IoSlice<'_>], start: u64) -> io::Result<()> {
    if run.is_empty() {
        return Ok(());
    }

    let mut written = rustix::io::pwritev(file, run, start)?;
    let mut offset = start;
    // The system may have written less than asked; usually nothing is left here.
    for part in run {
        let done = written.min(part.len());
        file.write_all_at(part.get(done..).unwrap_or_default(), offset + done as u64)?;
        written -= done;
        offset += part.len() as u64;
    }
    Ok(())
}

impl StorageBackend for WriteBuffer {
    fn len(&self) -> io::Result<u64> {
        self.file.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        let mut buffered = self.buffered();
        if buffered.overlaps(offset, out.len()) {
            self.write_out(&mut buffered)?;
        }
        drop(buffered);
        self.file.read(offset, out)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.write_out(&mut self.buffered())?;
        self.file.set_len(len)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.write_out(&mut self.buffered())?;
        self.file.sync_data().map_err(FailedSync::mark)
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        let mut buffered = self.buffered();
        if buffered.bytes.len() + data.len() > BUFFER_BYTES_MAX || buffered.overlaps(offset, data.len()) {
            self.write_out(&mut buffered)?;
        }
        buffered.add(offset, data);
        Ok(())
    }

    fn close(&self) -> io::Result<()> {
        let written = self.write_out(&mut self.buffered());
        self.file.close()?;
        written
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

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[derive(Clone, Debug)]
    enum Step {
        Write(u64, Vec<u8>),
        Read(u64, usize),
        Sync,
        Length(u64),
    }

    fn a_step() -> impl Strategy<Value = Step> {
        prop_oneof![
            6 => (0..60_u64, proptest::collection::vec(any::<u8>(), 1..5)).prop_map(|(at, data)| Step::Write(at, data)),
            2 => (0..60_u64, 1..5_usize).prop_map(|(at, length)| Step::Read(at, length)),
            1 => Just(Step::Sync),
            1 => (64..80_u64).prop_map(Step::Length),
        ]
    }

    proptest! {
        #[test]
        fn what_was_written_is_read_before_and_after_a_sync(steps in proptest::collection::vec(a_step(), 1..40)) {
            let directory = tempfile::tempdir().unwrap();
            let path = directory.path().join("file");
            let file = File::options().read(true).write(true).create_new(true).open(&path).unwrap();
            let buffer = WriteBuffer::new(file).unwrap();
            buffer.set_len(64).unwrap();
            let mut model = vec![0; 64];

            for step in steps {
                match step {
                    Step::Write(at, data) => {
                        buffer.write(at, &data).unwrap();
                        model[usize::try_from(at).unwrap()..][..data.len()].copy_from_slice(&data);
                    }
                    Step::Read(at, length) => {
                        let mut read = vec![0; length];
                        buffer.read(at, &mut read).unwrap();
                        prop_assert_eq!(&read, &model[usize::try_from(at).unwrap()..][..length]);
                    }
                    Step::Sync => {
                        buffer.sync_data().unwrap();
                        prop_assert_eq!(&std::fs::read(&path).unwrap(), &model);
                    }
                    Step::Length(length) => {
                        buffer.set_len(length).unwrap();
                        model.resize(usize::try_from(length).unwrap(), 0);
                    }
                }
            }

            buffer.close().unwrap();
            prop_assert_eq!(std::fs::read(&path).unwrap(), model);
        }
    }
}
