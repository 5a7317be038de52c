//! Stores and evaluates what a shadow has seen: each firing, and when Alertmanager and Carillon first notified it.
//!
//! A *shadow* is a node that reads an Alertmanager and only pretends to notify (docs/developing/shadow-comparison.md).
//! Its `record` is a file of JSON lines for each hour, or several files during an alert storm. For a report, `coverage`
//! finds the *gaps* in which the shadow could not compare, `verdict` judges each firing, and `tallying` sums up the
//! verdicts in a `comparison`.

mod comparison;
mod coverage;
mod record;
mod tallying;
mod verdict;

use std::{cell::Cell, io, sync::Arc};

use chrono::TimeDelta;
use parking_lot::Mutex;

use self::coverage::Coverage;
pub use self::{
    comparison::{Comparison, Difference, Tally},
    record::{
        Cause, ConfigMatch, Counts, Deliberate, Fallback, Line, Notices, Reading, SeenFiring, Sent, TIMER_MARGIN,
        Timing, Unseen,
    },
};
use super::{
    decision_log::{DecisionsConfig, Query},
    merged::report::ReportOptions,
};
use crate::base::{
    blocking,
    clock::{Time, delta},
    storage::Disk,
};

const DIRECTORY: &str = "firings";
/// The name of the file that holds the URL of the Alertmanager that the shadow reads.
const SOURCE: &str = "source";
/// The size in bytes at which the next file is begun. It is small, because a file is read into memory whole.
const FILE_BYTES: u64 = 1 << 20;
const READING_PREFIX: &[u8] = b"{\"reading\"";

/// The current state of a shadow, which every page of the web UI shows in a banner.
#[derive(Clone, Default)]
pub struct ShadowStatus {
    /// Why notifications are not being compared, or `None` if they are.
    pub trouble: Option<String>,
    /// Whether Alertmanager's alerts cannot be read, so that the shadow's copy is out of date.
    pub is_out_of_date: bool,
    /// Whether the shadow uses credentials for Alertmanager, but requires no login from its own users.
    pub lacks_login: bool,
}

/// A shadow's record of firings on disk, and its current status.
pub struct ShadowLog {
    /// Alertmanager's URL, without a password.
    pub of: String,
    pub status: Mutex<ShadowStatus>,
    pub disk: Arc<dyn Disk>,
    pub limits: DecisionsConfig,
}

/// Returns the prefix of the names of the files for the hour that contains `at`.
fn hour_of(at: Time) -> String {
    at.format("%Y-%m-%dT%H").to_string()
}

/// Returns the name of the file to append to at the time `now`. `files` has the existing names and sizes, sorted.
fn current_file(files: &[(String, u64)], now: Time) -> String {
    let hour = hour_of(now);
    let Some((name, size)) = files.iter().rfind(|(name, _)| name.starts_with(&hour)) else {
        return format!("{hour}.jsonl");
    };
    if *size < FILE_BYTES {
        return name.clone();
    }

    let part: u32 = name.split(['_', '.']).nth(1).and_then(|digits| digits.parse().ok()).unwrap_or(0);
    format!("{hour}_{:06}.jsonl", part.saturating_add(1))
}

impl ShadowLog {
    /// Whether a shadow with its data on `disk` has read the Alertmanager at `url` before. Release 0.4.0 did not store
    /// the URL, so any record without a URL counts.
    #[must_use]
    pub fn has_read(disk: &dyn Disk, url: &str) -> bool {
        match disk.read(SOURCE) {
            Ok(Some(noted)) => noted == url.as_bytes(),
            _ => disk.list(DIRECTORY).is_ok_and(|files| !files.is_empty()),
        }
    }

    /// Stores Alertmanager's URL on the disk, for [`ShadowLog::has_read`].
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn note_source(&self) -> io::Result<()> {
        self.disk.replace(SOURCE, &mut |out| out.write_all(self.of.as_bytes())).map(drop)
    }

    /// Appends `lines` to the record, and removes the oldest files if they exceed the size or age limit.
    ///
    /// # Errors
    /// Fails if a file cannot be listed, written or removed.
    pub fn write(&self, lines: &[Line], now: Time) -> io::Result<()> {
        let mut bytes = Vec::new();
        for line in lines {
            // The newline comes first, so that a line that a crash has truncated does not corrupt the next one.
            bytes.push(b'\n');
            serde_json::to_writer(&mut bytes, line)?;
        }

        let files = self.files()?;
        self.disk.append(&format!("{DIRECTORY}/{}", current_file(&files, now)), &bytes)?;

        let oldest = hour_of(now.checked_sub_signed(delta(self.limits.age_max)).unwrap_or_default());
        let mut total = bytes.len() as u64;
        for (name, size) in files.into_iter().rev() {
            total += size;
            if total > self.limits.bytes_max || name < oldest {
                self.disk.remove(&format!("{DIRECTORY}/{name}"))?;
            }
        }
        Ok(())
    }

    /// Returns the names and sizes of the record's files, oldest first.
    fn files(&self) -> io::Result<Vec<(String, u64)>> {
        let mut files = self.disk.list(DIRECTORY)?;
        files.sort_unstable();
        Ok(files)
    }

    /// Compares both programs' notifications of the firings that match `query` and began in its period.
    #[must_use]
    pub fn compare(&self, query: &Query, options: &ReportOptions, now: Time) -> Comparison {
        let comparison = blocking::run(|| self.compare_files(query, options, now));
        Comparison { of: self.of.clone(), trouble: self.status.lock().trouble.clone(), ..comparison }
    }

    fn compare_files(&self, query: &Query, options: &ReportOptions, now: Time) -> Comparison {
        let since = query.since.unwrap_or_default();
        let first = hour_of(since.checked_sub_signed(TimeDelta::hours(1)).unwrap_or_default());
        let files = self.files();
        let is_damaged = Cell::new(files.is_err());
        let names = files.iter().flatten().map(|(name, _)| name).filter(|name| **name >= first);

        let readings = names.clone().flat_map(|name| self.read_lines(name, true, &is_damaged));
        let readings = readings.filter_map(|line| if let Line::Reading(reading) = line { Some(reading) } else { None });
        let coverage = Coverage::new(readings, since, query.until.unwrap_or(now), now);

        let others = names.flat_map(|name| self.read_lines(name, false, &is_damaged));
        let mut comparison = tallying::compare(others.rev(), &coverage, query, options, now);
        if is_damaged.get() {
            comparison.gaps.push("A part of the shadow's record cannot be read.".to_owned());
        }
        comparison
    }

    /// Returns the [`Reading`] lines of the file `name` if `wants_readings`, and otherwise its other lines. Sets
    /// `is_damaged` if the file or one of these lines cannot be read.
    fn read_lines(&self, name: &str, wants_readings: bool, is_damaged: &Cell<bool>) -> Vec<Line> {
        let Ok(file) = self.disk.read(&format!("{DIRECTORY}/{name}")) else {
            is_damaged.set(true);
            return Vec::new();
        };
        let bytes = file.unwrap_or_default();

        let is_wanted = |text: &&[u8]| !text.is_empty() && text.starts_with(READING_PREFIX) == wants_readings;
        let mut lines = Vec::new();
        for text in bytes.split(|byte| *byte == b'\n').filter(is_wanted) {
            match serde_json::from_slice(text) {
                Ok(line) => lines.push(line),
                Err(_) => is_damaged.set(true),
            }
        }
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_files_of_a_busy_hour_sort_in_the_order_of_their_lines() {
        let now = Time::default();
        let mut files = Vec::new();
        for _ in 0..12 {
            files.push((current_file(&files, now), FILE_BYTES));
        }

        let next_hour = now + TimeDelta::hours(1);
        files.push((current_file(&files, next_hour), 1));
        assert!(files.is_sorted_by(|one, next| one.0 < next.0), "{files:?}");
        assert_eq!(current_file(&files, next_hour), "1970-01-01T01.jsonl");
    }
}
