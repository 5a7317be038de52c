//! Replaces small files on a background thread, so that callers do not wait for the disk.
//!
//! A write that fails is tried again until it works. If a file is replaced several times meanwhile, only the last
//! content is written.

use std::{collections::BTreeMap, io, sync::Arc, time::Duration};

use parking_lot::{Condvar, Mutex, MutexGuard};

use super::disk::{Fill, SmallFiles};

/// The time between two attempts to write while the disk fails.
const RETRY: Duration = Duration::from_secs(5);

/// Writes small files on a background thread, and retries if the disk fails. The thread ends when this handle is
/// dropped.
pub struct Background {
    disk: Arc<dyn SmallFiles>,
    files: Arc<Files>,
}

#[derive(Default)]
struct Files {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    /// The contents that wait to be written, by file name.
    wanted: BTreeMap<String, Vec<u8>>,
    is_writing: bool,
    is_closed: bool,
}

impl Files {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    fn run(&self, disk: &dyn SmallFiles) {
        let mut is_refused = false;
        let mut state = self.state();
        loop {
            let wanted = std::mem::take(&mut state.wanted);
            state.is_writing = true;
            drop(state);

            let refused = write(disk, wanted, &mut is_refused);

            state = self.state();
            state.is_writing = false;
            let is_done = refused.is_empty() && state.wanted.is_empty();
            for (name, content) in refused {
                // Content that was queued during the write is newer, and wins.
                state.wanted.entry(name).or_insert(content);
            }
            self.changed.notify_all();

            if state.is_closed {
                return;
            }
            let is_idle = |state: &mut State| !state.is_closed && state.wanted.is_empty();
            if is_done {
                self.changed.wait_while(&mut state, is_idle);
            } else if is_refused {
                self.changed.wait_for(&mut state, RETRY);
            }
        }
    }
}

/// Writes `files`, and returns those that could not be written. `is_refused` tracks whether the last write failed, so
/// that only the first of consecutive failures is logged.
fn write(disk: &dyn SmallFiles, files: BTreeMap<String, Vec<u8>>, is_refused: &mut bool) -> BTreeMap<String, Vec<u8>> {
    let mut refused = BTreeMap::new();
    for (name, content) in files {
        match disk.replace(&name, &mut |out| out.write_all(&content)) {
            Ok(_) => *is_refused = false,
            Err(error) => {
                if !std::mem::replace(is_refused, true) {
                    tracing::warn!(path = disk.path_of(&name), err = %error,
                        "cannot write file, retrying; its new content is lost if the server stops before that works");
                }
                refused.insert(name, content);
            }
        }
    }
    refused
}

impl Background {
    /// Starts the thread that writes to `disk`.
    ///
    /// # Errors
    /// Fails if the thread cannot be started.
    pub fn start(disk: Arc<dyn SmallFiles>) -> io::Result<Self> {
        let files = Arc::<Files>::default();
        let of_thread = Arc::clone(&files);
        let its_disk = Arc::clone(&disk);

        std::thread::Builder::new().name("files".to_owned()).spawn(move || {
            let _vital = crate::base::tasks::Vital("files");
            of_thread.run(&*its_disk);
        })?;
        Ok(Background { disk, files })
    }

    /// Blocks until all queued files are written, but for at most `limit`.
    pub fn finish(&self, limit: Duration) {
        let is_busy = |state: &mut State| state.is_writing || !state.wanted.is_empty();
        self.files.changed.wait_while_for(&mut self.files.state(), is_busy, limit);
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        self.files.state().is_closed = true;
        self.files.changed.notify_all();
    }
}

impl SmallFiles for Background {
    fn replace(&self, name: &str, fill: Fill<'_>) -> io::Result<u64> {
        let mut content = Vec::new();
        fill(&mut content)?;
        let size = content.len() as u64;
        self.files.state().wanted.insert(name.to_owned(), content);
        self.files.changed.notify_all();
        Ok(size)
    }

    fn read(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        let wanted = self.files.state().wanted.get(name).cloned();
        if wanted.is_some() { Ok(wanted) } else { self.disk.read(name) }
    }

    fn path_of(&self, name: &str) -> String {
        self.disk.path_of(name)
    }
}

#[cfg(test)]
mod tests {
    use super::{super::MemoryDisk, *};

    fn put(disk: &Background, text: &str) {
        disk.replace("name", &mut |out| out.write_all(text.as_bytes())).unwrap();
    }

    #[test]
    fn the_last_content_is_written_even_if_the_disk_failed_at_first() {
        let real = MemoryDisk::new();
        real.fail(Some(io::ErrorKind::StorageFull), 0);
        let disk = Background::start(Arc::new(real.clone())).unwrap();
        put(&disk, "old");
        put(&disk, "older than the next");
        assert_eq!(disk.read("name").unwrap().unwrap_or_default().len(), 19);

        disk.finish(Duration::from_millis(20));
        assert_eq!(real.read("name").unwrap(), None);

        real.fail(None, 0);
        put(&disk, "new");
        disk.finish(Duration::from_secs(20));
        assert_eq!(real.read("name").unwrap().as_deref(), Some(&b"new"[..]));
    }
}
