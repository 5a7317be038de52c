//! Runs a search over this node's files, page by page, with one file in memory at a time.

use std::sync::Arc;

use chrono::TimeDelta;
use tokio::sync::OwnedSemaphorePermit;

use super::{
    Decisions, Findings, Inner,
    files::{File, Share},
    present::Present,
    query::{Query, Search, Selected},
    reader::Reach,
    record::Record,
    repeats::RUN_MAX,
};
use crate::base::{allocator, clock::Time};

const LARGE_FILE_BYTES: u64 = 1 << 20;

pub(super) struct Scan {
    inner: Arc<Inner>,
    search: Search,
    present: Option<Present>,
    /// The files that have not been read yet: share by share, newest first.
    files: std::vec::IntoIter<File>,
    /// The file that was just read. The unread files of its share end where it begins.
    last: Option<File>,
    /// A matching record that did not fit on the previous page.
    left_over: Option<Record>,
    oldest: Option<Time>,
    reach: Reach,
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
        let below = below.unwrap_or(u64::MAX);
        let shown_from = inner.clock.now() - inner.age_max;
        query.since = query.since.max(Some(shown_from));
        if let Some(beyond) = &mut query.beyond {
            beyond.since = beyond.since.max(shown_from);
        }

        // The alerts are taken first, so that a firing that ends meanwhile is found in the files.
        let present = Present::of(&inner, &query, below);
        inner.write();

        let shares = shares_of(&query).filter(|share| share.first_id() < below);
        let log = inner.log.lock();
        let files = Vec::from_iter(shares.flat_map(|share| log.files(share))).into_iter();
        let begins = |file: &File| file.began().max(shown_from);
        let oldest = log.oldest(Share::Decisions).map(begins);
        let reach = Reach {
            firings: log.oldest(Share::Firings).map(begins),
            silences: log.oldest(Share::Silences).filter(|file| !file.is_first()).map(begins),
            outcomes: log.oldest(Share::Outcomes).map(begins),
            damaged: None,
        };
        drop(log);

        let open = inner.runs.lock().all().collect();
        let search = Search::new(query, below, open);
        Scan { inner, search, present, files, last: None, left_over: None, oldest, reach, _permit: permit }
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
        let mut records = Vec::new();
        let mut bytes = 0;
        while let Some(record) = self.left_over.take().or_else(|| self.next_match()) {
            bytes += record.size();
            let is_full = records.len() >= self.search.query.page_size() || bytes > bytes_max;
            if is_full && !records.is_empty() {
                self.left_over = Some(record);
                break;
            }
            records.push(record);
        }

        let newest = self.inner.queue(Share::Decisions).lock().newest;
        let reach = Reach { damaged: self.damage(), ..self.reach };
        Findings { records, more: self.left_over.is_some(), oldest: self.oldest, newest, reach }
    }

    /// Returns from when to when the searched files are known to be damaged.
    fn damage(&self) -> Option<(Time, Time)> {
        let query = &self.search.query;
        let since = query.since.into_iter().chain(query.beyond.as_ref().map(|beyond| beyond.since)).min();

        let log = self.inner.log.lock();
        let all = shares_of(query).flat_map(|share| log.damage(share, self.inner.clock.now()));
        all.filter(|(_, until)| since <= Some(*until)).reduce(|one, other| (one.0.min(other.0), one.1.max(other.1)))
    }

    fn next_match(&mut self) -> Option<Record> {
        if let Some(record) = self.present.as_mut().and_then(|present| present.next(&self.inner, &self.search.query)) {
            return Some(record);
        }

        loop {
            if let Some(record) = self.search.next() {
                return Some(record);
            }

            let file = self.files.find(|file| !is_too_old(file, self.last.as_ref(), &self.search.query))?;
            // The log is locked for one file at a time, so that a long search does not block the writer.
            let records = self.inner.log.lock().read_below(&file, self.search.below);
            let records = records.unwrap_or_default();

            if file.bytes > LARGE_FILE_BYTES && !records.batches.is_empty() {
                // The allocator would otherwise keep the memory of several files that were read before this one.
                allocator::purge();
            }
            self.search.open(records);
            self.last = Some(file);
        }
    }
}

/// Returns the shares that `query` searches, that with the highest ids first.
fn shares_of(query: &Query) -> impl Iterator<Item = Share> + use<> {
    let own = match query.records {
        Selected::Decisions => Share::Decisions,
        Selected::Firings => Share::Firings,
        Selected::Outcomes => Share::Outcomes,
    };
    (query.silences && own == Share::Decisions).then_some(Share::Silences).into_iter().chain([own])
}

/// Whether `file` has nothing for `query`, because the newer file `last` begins before its period.
fn is_too_old(file: &File, last: Option<&File>, query: &Query) -> bool {
    // A file's decisions may have been repeated for up to `RUN_MAX` after the file's end.
    let repeated_for =
        if matches!(file.share, Share::Decisions | Share::Silences) { RUN_MAX } else { TimeDelta::zero() };
    let beyond = query.beyond.as_ref().filter(|_| file.share != Share::Silences).map(|beyond| beyond.since);
    let since = query.since.into_iter().chain(beyond).min();

    last.is_some_and(|last| last.share == file.share && since.is_some_and(|since| since - last.began() > repeated_for))
}
