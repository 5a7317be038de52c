//! Tests whether secret and certificate files can be read, as sending a notification would read them. It never consumes
//! a pipe's content, and gives up on a hanging mount.

use std::{
    collections::HashMap,
    fs, io,
    os::unix::fs::FileTypeExt as _,
    path::{Path, PathBuf},
    sync::{Arc, mpsc},
    thread::{self, JoinHandle},
    time::Duration,
};

use parking_lot::Mutex;
use xxhash_rust::xxh64::xxh64;

use crate::net::{
    http_client::{is_valid_url, read_pem_file, read_secret_now},
    settings::SecretSource,
};

/// How long reading one file may take before the file counts as hanging.
const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// The maximum number of threads that may be blocked on hanging files.
const HANGING_MAX: usize = 16;

static HANGING: Hanging = Hanging(Mutex::new(Vec::new()));

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Target {
    pub path: PathBuf,
    pub content: Content,
}

/// The kind of content that a secret or certificate file should have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Content {
    Text,
    /// A PEM certificate or key. Unlike the other kinds, the file need not be valid UTF-8.
    Pem,
    Url,
}

/// What is wrong with a secret file. The messages contain neither its path nor its content.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Fault {
    #[error("{0}")]
    Unreadable(String),
    #[error("is a directory")]
    Directory,
    #[error("is empty")]
    Empty,
    #[error("holds no valid http or https URL")]
    NoUrl { is_template: bool },
    #[error("was empty at the last load, and is read only at a reload")]
    LoadedEmpty,
    #[error("reading it hangs")]
    Hangs,
    #[error("not checked, because other files hang or no thread can be started; further files not checked: {0}")]
    NotChecked(usize),
}

impl From<io::Error> for Fault {
    fn from(error: io::Error) -> Self {
        Fault::Unreadable(error.to_string())
    }
}

/// The threads that got stuck reading a secret file, each with that file's path. A blocked read cannot be cancelled, so
/// they are tracked to avoid starting more.
#[derive(Default)]
struct Hanging(Mutex<Vec<(PathBuf, JoinHandle<()>)>>);

/// The hash of the content of each file that could be read and is not empty.
pub(super) type ContentHashes = HashMap<PathBuf, u64>;

/// Tries to read the secret and certificate files `targets`. Returns those that are unusable, each with its problem,
/// and the hashes of what was read.
pub(super) fn read(targets: &[Target]) -> (HashMap<Target, Fault>, ContentHashes) {
    let hashes = Arc::<Mutex<ContentHashes>>::default();
    let noted = Arc::clone(&hashes);
    let faults = HANGING.faults(targets, READ_TIMEOUT, move |target| try_to_read(target, &noted));

    let hashes = std::mem::take(&mut *hashes.lock());
    (faults, hashes)
}

/// Whether a thread of an earlier check is still blocked on the file at `path`.
#[must_use]
pub fn is_hanging(path: &Path) -> bool {
    HANGING.has(path)
}

impl Hanging {
    fn has(&self, path: &Path) -> bool {
        self.0.lock().iter().any(|(known, thread)| known == path && !thread.is_finished())
    }

    fn is_full(&self) -> bool {
        let mut threads = self.0.lock();
        threads.retain(|(_, thread)| !thread.is_finished());
        threads.len() >= HANGING_MAX
    }

    /// Calls `read` on another thread for each file in `targets`, and returns the problems found. If one file takes
    /// longer than `timeout`, the remaining files are not checked. Later calls skip that file while it still hangs, so
    /// that the rest get checked then.
    fn faults(
        &self,
        targets: &[Target],
        timeout: Duration,
        read: impl Fn(&Target) -> Result<(), Fault> + Send + 'static,
    ) -> HashMap<Target, Fault> {
        let (hanging, open): (Vec<_>, Vec<_>) = targets.iter().cloned().partition(|target| self.has(&target.path));
        let mut faults: HashMap<_, _> = hanging.into_iter().map(|target| (target, Fault::Hangs)).collect();
        let mut left = open.iter().cloned();

        if let Some((reader, results)) = self.start(open.clone(), read) {
            for target in left.by_ref() {
                let Ok(result) = results.recv_timeout(timeout) else {
                    self.0.lock().push((target.path.clone(), reader));
                    faults.insert(target, Fault::Hangs);
                    break;
                };
                faults.extend(result.err().map(|fault| (target, fault)));
            }
        }

        if let Some(first) = left.next() {
            faults.insert(first, Fault::NotChecked(left.len()));
        }
        faults
    }

    fn start(
        &self,
        targets: Vec<Target>,
        read: impl Fn(&Target) -> Result<(), Fault> + Send + 'static,
    ) -> Option<(JoinHandle<()>, Results)> {
        if targets.is_empty() || self.is_full() {
            return None;
        }

        let (sender, results) = mpsc::channel();
        let read_all = move || {
            for target in &targets {
                if sender.send(read(target)).is_err() {
                    break;
                }
            }
        };
        let reader = thread::Builder::new().name("secret-files".to_owned()).spawn(read_all).ok()?;
        Some((reader, results))
    }
}

type Results = mpsc::Receiver<Result<(), Fault>>;

fn try_to_read(Target { path, content }: &Target, hashes: &Mutex<ContentHashes>) -> Result<(), Fault> {
    let kind = fs::metadata(path)?.file_type();
    if kind.is_dir() {
        return Err(Fault::Directory);
    }
    if kind.is_socket() {
        return Err(Fault::Unreadable("is a socket".to_owned()));
    }

    // Opening a pipe would wake its writer, and reading it would take the secret away.
    if !kind.is_file() && !is_null_device(path) {
        return Ok(rustix::fs::access(path, rustix::fs::Access::READ_OK).map_err(io::Error::from)?);
    }

    let text = match content {
        Content::Pem => read_pem_file(path),
        Content::Text | Content::Url => read_secret_now(&SecretSource::File(path.clone())),
    };
    // The reason may begin with the path, which may hold the value of a variable.
    let text =
        text.map_err(|error| Fault::Unreadable(error.reason.rsplit(": ").next().unwrap_or_default().to_owned()))?;
    if text.trim().is_empty() {
        return Err(Fault::Empty);
    }

    hashes.lock().insert(path.clone(), xxh64(text.trim().as_bytes(), 0));
    if *content == Content::Url && !is_valid_url(&text) {
        return Err(Fault::NoUrl { is_template: text.contains("{{") });
    }
    Ok(())
}

fn is_null_device(path: &Path) -> bool {
    fs::canonicalize(path).is_ok_and(|real| real == Path::new("/dev/null"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_hangs_takes_one_thread_and_hides_no_other_fault() {
        let targets = ["hangs", "good", "empty"].map(|name| Target { path: name.into(), content: Content::Text });
        let mount = Arc::new(Mutex::new(()));
        let hanging = Hanging::default();
        let check = |timeout| {
            let mount = Arc::clone(&mount);
            let read = move |target: &Target| {
                if target.path.ends_with("hangs") {
                    drop(mount.lock());
                }
                if target.path.ends_with("empty") { Err(Fault::Empty) } else { Ok(()) }
            };
            let mut faults = hanging.faults(&targets, timeout, read);
            targets.each_ref().map(|target| faults.remove(target))
        };
        let ample = Duration::from_secs(60);

        let outage = mount.lock();
        assert_eq!(check(Duration::from_millis(10)), [Some(Fault::Hangs), Some(Fault::NotChecked(1)), None]);
        assert_eq!(check(ample), [Some(Fault::Hangs), None, Some(Fault::Empty)]);
        assert_eq!(hanging.0.lock().len(), 1);

        drop(outage);
        while hanging.has(&targets[0].path) {
            thread::yield_now();
        }
        assert_eq!(check(ample), [None, None, Some(Fault::Empty)]);
    }
}
