//! Runs a search over this node's files, page by page, with one file in memory at a time.

use std::sync::Arc;

use tokio::sync::OwnedSemaphorePermit;

use super::{
    Decisions, Findings, Inner,
    files::File,
    model::Decision,
    query::{Query, Search},
    repeats::RUN_MAX,
};
use crate::base::{allocator, clock::Time};

const LARGE_FILE_BYTES: u64 = 1 << 20;

pub(super) struct Scan {
    inner: Arc<Inner>,
    search: Search,
    /// The files that have not been read yet, newest first.
    files: std::vec::IntoIter<File>,
    /// An upper bound on the times in the files that are still unread. Files are read newest first, so this is the
    /// start time of the file that was just read. `None` before the first file is read.
    ended: Option<Time>,
    /// A matching decision that did not fit on the previous page.
    left_over: Option<Decision>,
    oldest: Option<Time>,
    /// The permit for one concurrent search. It moves with the scan to the blocking thread, whose work continues even
    /// if the client has disconnected.
    _permit: OwnedSemaphorePermit,
}

impl Scan {
    /// Starts a search of `log` for decisions that match `query` and have an id less than `below`. Returns `None` if
    /// the log is off or the program is shutting down.
    pub async fn begin(log: &Decisions, query: Query, below: Option<u64>) -> Option<Self> {
        let inner = log.0.clone()?;
        let permit = Arc::clone(&inner.searches).acquire_owned().await.ok()?;
        Arc::clone(&inner).run_blocking(move |_| Some(Self::new(inner, query, below, permit))).await
    }

    fn new(inner: Arc<Inner>, mut query: Query, below: Option<u64>, permit: OwnedSemaphorePermit) -> Self {
        inner.write();

        let shown_from = inner.clock.now() - inner.age_max;
        query.since = query.since.max(Some(shown_from));
        let open = inner.runs.lock().all().collect();
        let search = Search::new(query, below.unwrap_or(u64::MAX), open);

        let log = inner.log.lock();
        let files = log.files().into_iter();
        let oldest = log.oldest().map(|oldest| oldest.max(shown_from));
        drop(log);

        Scan { inner, search, files, ended: None, left_over: None, oldest, _permit: permit }
    }

    /// Skips the decisions from before `since` in the rest of the search.
    pub fn narrow(&mut self, since: Time) {
        self.search.query.since = self.search.query.since.max(Some(since));
    }

    /// Returns the next page of about `bytes_max` bytes at most, and the scan to continue with. Returns `None` if the
    /// program is shutting down.
    pub async fn next_page(mut self, bytes_max: usize) -> Option<(Findings, Self)> {
        Arc::clone(&self.inner).run_blocking(move |_| Some((self.fill_page(bytes_max), self))).await
    }

    fn fill_page(&mut self, bytes_max: usize) -> Findings {
        let mut decisions = Vec::new();
        let mut bytes = 0;
        while let Some(decision) = self.left_over.take().or_else(|| self.next_match()) {
            bytes += decision.size();
            let is_full = decisions.len() >= self.search.query.page_size() || bytes > bytes_max;
            if is_full && !decisions.is_empty() {
                self.left_over = Some(decision);
                break;
            }
            decisions.push(decision);
        }

        let newest = self.inner.queue.lock().newest;
        Findings { decisions, more: self.left_over.is_some(), oldest: self.oldest, newest }
    }

    fn next_match(&mut self) -> Option<Decision> {
        loop {
            if let Some(decision) = self.search.next() {
                return Some(decision);
            }

            // A file's decisions may have been repeated for up to `RUN_MAX` after the file's end.
            let is_too_old = self.ended.is_some_and(|ended| Some(ended + RUN_MAX) < self.search.query.since);
            if is_too_old || self.search.below == 0 {
                return None;
            }

            let file = self.files.next()?;
            self.ended = Some(file.began());
            // The log is locked for one file at a time, so that a long search does not block the writer.
            let records = self.inner.log.lock().read_below(&file, self.search.below);
            let records = records.unwrap_or_default();

            if file.bytes > LARGE_FILE_BYTES && !records.batches.is_empty() {
                // The allocator would otherwise keep the memory of several files that were read before this one.
                allocator::purge();
            }
            self.search.open(records);
        }
    }
}
