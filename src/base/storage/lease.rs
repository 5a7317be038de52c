//! Keeps a second process out of a data directory that has no locks, such as NFS without its lock service.
//!
//! The owner rewrites a small lease file every second. A new process that sees the file change knows that the owner is
//! alive. No clocks are compared, since the two may run on different machines.

use std::{
    fs::{self, File, TryLockError},
    io::{self, ErrorKind, Write as _},
    ops::Bound,
    path::{Path, PathBuf},
    sync::mpsc::{self, RecvTimeoutError, Sender},
    thread::{self, JoinHandle},
    time::Duration,
};

use redb::{StorageBackend as _, backends::FileBackend};

use crate::base::random::Random;

const RENEWAL: Duration = Duration::from_secs(1);
/// The owner of the data directory rewrites a lease file every second. After this many missed rewrites, the owner is
/// assumed to have crashed, and another process may take the directory.
const MISSED_RENEWALS_MAX: u32 = 4;
/// The time that the logging thread gets to write its last line before the process exits.
const LAST_LOG_LINE_WAIT: Duration = Duration::from_millis(50);

/// Ownership of a data directory, shown by a file that a thread keeps rewriting. Dropping it removes the file.
#[derive(Debug)]
pub(super) struct Lease {
    stop: Sender<()>,
    thread: Option<JoinHandle<()>>,
}

impl Lease {
    /// Takes the lease file at `path`, and starts a thread that renews it. Returns `None` if another process holds the
    /// lease. After a crash, this blocks for a few seconds until the old lease is stale.
    pub fn take(path: PathBuf) -> io::Result<Option<Self>> {
        if let Ok(seen) = fs::read(&path) {
            for _ in 0..MISSED_RENEWALS_MAX {
                thread::sleep(RENEWAL);
                if !fs::read(&path).is_ok_and(|now| now == seen) {
                    return Ok(None);
                }
            }
            fs::remove_file(&path)?;
        }

        let owner = format!("{:016x}", Random::system().next_u64());
        let written = match File::create_new(&path) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => return Ok(None),
            file => file?.write_all(owner.as_bytes()),
        };
        if let Err(error) = written {
            // On a full disk, each further attempt would wait for this file as after a crash.
            let _ = fs::remove_file(&path);
            return Err(error);
        }

        let (stop, stopped) = mpsc::channel();
        let keep = move || {
            let mut count = 0;
            while stopped.recv_timeout(RENEWAL) == Err(RecvTimeoutError::Timeout) {
                renew(&path, &owner, count);
                count += 1;
            }
            if !is_taken(&path, &owner) {
                let _ = fs::remove_file(&path);
            }
        };

        let thread = thread::Builder::new().name("lease".to_owned()).spawn(keep)?;
        Ok(Some(Lease { stop, thread: Some(thread) }))
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        let _ = self.stop.send(());
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

/// Whether the volume of the regular file `file` supports both whole-file and byte-range locks. The database takes only
/// the second kind. A lock that another process holds also counts as support.
pub(super) fn can_lock(file: File) -> bool {
    if matches!(file.try_lock_shared(), Err(TryLockError::Error(_))) {
        return false;
    }

    FileBackend::new(file).try_lock_shared_range(Bound::Included(0), Bound::Excluded(1)).is_ok()
}

fn is_taken(path: &Path, owner: &str) -> bool {
    fs::read(path).is_ok_and(|text| !text.is_empty() && !text.starts_with(owner.as_bytes()))
}

fn renew(path: &Path, owner: &str, count: u64) {
    if is_taken(path, owner) {
        tracing::error!(component = "store", file = %path.display(), "another process has taken the data directory over; exiting");
        thread::sleep(LAST_LOG_LINE_WAIT);
        // A clean shutdown would write to the files of the other process.
        std::process::exit(1);
    }

    // The file is reopened each time, because NFS shows a change to others only on close. Errors are ignored here,
    // because the store reports a failing disk.
    let file = File::options().write(true).create(true).truncate(false).open(path);
    let _ = file.and_then(|mut file| file.write_all(format!("{owner} {count}\n").as_bytes()));
}
