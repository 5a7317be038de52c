//! Stores when Alertmanager and Carillon first notified each firing of an alert, and compares the two for a report.
//! This runs on a *shadow*: a node that follows a running Alertmanager and only pretends to notify
//! (docs/developing/shadow-comparison.md).
//!
//! The data is stored as JSON lines (`record`), in one file per hour, or in several during an alert storm. `coverage`
//! finds the periods in which no comparison was possible, `verdict` judges each firing, and `tallying` sums up the
//! verdicts for the report (`comparison`).

mod comparison;
mod coverage;
mod record;
mod tallying;
mod verdict;

use std::{cell::Cell, collections::BTreeSet, io, sync::Arc};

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
use crate::{
    base::{
        blocking,
        clock::{Time, delta},
        storage::Disk,
    },
    config::Config,
};

const DIRECTORY: &str = "firings";
/// The name of the file that remembers the URL of the Alertmanager with which this node compares itself.
const SOURCE: &str = "source";
/// The size in bytes at which a file of comparison data is full, and the next one is begun. It is small, because each
/// file is read into memory whole.
const FILE_BYTES: u64 = 1 << 20;
const READING_PREFIX: &[u8] = b"{\"reading\"";

/// The current problems of a shadow, a node that follows a running Alertmanager and only pretends to notify. Every page
/// of the web UI shows them in a banner.
#[derive(Clone, Default)]
pub struct ShadowStatus {
    /// Why Carillon's notifications cannot be compared with Alertmanager's at present. `None` while the comparison
    /// works.
    pub trouble: Option<String>,
    /// Whether this node cannot read the alerts of the Alertmanager that it follows, so that its copy is out of date.
    pub is_out_of_date: bool,
    /// Whether this node logs in to the Alertmanager that it follows, but shows that Alertmanager's data to its own
    /// users without a login.
    pub lacks_login: bool,
}

/// The on-disk log of a shadow, a node that follows a running Alertmanager and only pretends to notify. It stores when
/// each of the two notified each alert, for the report that compares them. It also holds the shadow's status.
pub struct ShadowLog {
    /// The URL of the Alertmanager with which this node compares itself (`--shadow.of`), without a password.
    pub of: String,
    pub status: Mutex<ShadowStatus>,
    pub disk: Arc<dyn Disk>,
    pub limits: DecisionsConfig,
}

/// Formats the date and hour of `at`, as in `2025-12-26T09`. The names of that hour's data files begin with this text.
fn hour_of(at: Time) -> String {
    at.format("%Y-%m-%dT%H").to_string()
}

/// Returns the name of the data file to append to: the last file of the current hour, or a new one if that is full or
/// missing. `files` has the names and sizes of the existing files, sorted.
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
    /// Whether the data on `disk` comes from an earlier comparison with the Alertmanager at `url`. Release 0.4.0 did
    /// not store the URL, so comparison data without a URL matches any `url`.
    #[must_use]
    pub fn has_read(disk: &dyn Disk, url: &str) -> bool {
        match disk.read(SOURCE) {
            Ok(Some(noted)) => noted == url.as_bytes(),
            _ => disk.list(DIRECTORY).is_ok_and(|files| !files.is_empty()),
        }
    }

    /// Stores the URL of the Alertmanager that this node follows, so that [`ShadowLog::has_read`] recognizes it after a
    /// restart.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn note_source(&self) -> io::Result<()> {
        self.disk.replace(SOURCE, &mut |out| out.write_all(self.of.as_bytes())).map(drop)
    }

    /// Appends `lines` to the current hour's file of comparison data. Then removes the oldest files if the data exceeds
    /// its size or age limit.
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

    /// Returns the names and sizes of the files with comparison data, oldest first.
    fn files(&self) -> io::Result<Vec<(String, u64)>> {
        let mut files = self.disk.list(DIRECTORY)?;
        files.sort_unstable();
        Ok(files)
    }

    /// Reads the stored data and compares Carillon's notifications with Alertmanager's. It covers the alert firings
    /// that match `query` and began in the query's period. `config` says which receivers could have been notified.
    #[must_use]
    pub fn compare(&self, query: &Query, config: &Config, options: &ReportOptions, now: Time) -> Comparison {
        let has_integration = |name: &&str| config.receiver(name).is_some_and(|it| !it.integrations.is_empty());
        let receivers: BTreeSet<&str> = config.route.used_receivers().into_iter().filter(has_integration).collect();

        let comparison = blocking::run(|| self.compare_files(query, &receivers, options, now));
        Comparison { of: self.of.clone(), trouble: self.status.lock().trouble.clone(), ..comparison }
    }

    fn compare_files(
        &self,
        query: &Query,
        receivers: &BTreeSet<&str>,
        options: &ReportOptions,
        now: Time,
    ) -> Comparison {
        let since = query.since.unwrap_or_default();
        let first = hour_of(since.checked_sub_signed(TimeDelta::hours(1)).unwrap_or_default());
        let files = self.files();
        let is_damaged = Cell::new(files.is_err());
        let names = files.iter().flatten().map(|(name, _)| name).filter(|name| **name >= first);

        let readings = names.clone().flat_map(|name| self.read_lines(name, true, &is_damaged));
        let readings = readings.filter_map(|line| if let Line::Reading(reading) = line { Some(reading) } else { None });
        let coverage = Coverage::new(readings, since, query.until.unwrap_or(now), now);

        let others = names.flat_map(|name| self.read_lines(name, false, &is_damaged));
        let mut comparison = tallying::compare(others.rev(), &coverage, query, receivers, options, now);
        if is_damaged.get() {
            comparison.gaps.push("A part of the shadow's record cannot be read.".to_owned());
        }
        comparison
    }

    /// Parses the file `name`, which holds JSON lines for the comparison with Alertmanager. If `wants_readings` is
    /// true, returns only the lines on how polls of Alertmanager went ([`Reading`]). If it is false, returns all other
    /// lines. Sets `is_damaged` if the file or a wanted line is unreadable.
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
