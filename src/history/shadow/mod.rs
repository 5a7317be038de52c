//! What a shadow has seen (docs/developing/shadow-comparison.md): each firing, and when Alertmanager and Carillon first notified it.
//!
//! The `record` is a file of JSON lines for each hour, or several in a storm. For a report, `coverage` finds the gaps,
//! `verdict` judges each firing, and `tallying` sums that up as a `comparison`.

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
        Cause, Counts, Deliberate, Fallback, Likeness, Line, Notices, Reading, SeenFiring, Sent, TIMER_MARGIN, Timing,
        Unseen,
    },
};
use super::{
    account::report::Terms,
    decision_log::{DecisionsConfig, Query},
};
use crate::base::{
    blocking,
    clock::{Time, delta},
    storage::Disk,
};

const DIRECTORY: &str = "firings";
/// The file with the URL that the record is about.
const SOURCE: &str = "source";
/// A file is read whole, so the next one is begun at this size.
const FILE_BYTES: u64 = 1 << 20;
const READING_PREFIX: &[u8] = b"{\"reading\"";

/// What every page says of a shadow now.
#[derive(Clone, Default)]
pub struct Standing {
    /// Why nothing is being compared.
    pub trouble: Option<String>,
    /// Alertmanager's alerts cannot be read.
    pub is_out_of_date: bool,
    /// The shadow logs in to Alertmanager, but asks nobody for a login itself.
    pub lacks_login: bool,
}

pub struct ShadowLog {
    /// Alertmanager's URL, without a password.
    pub of: String,
    pub standing: Mutex<Standing>,
    pub disk: Arc<dyn Disk>,
    pub limits: DecisionsConfig,
}

/// What the names of an hour's files begin with.
fn hour_of(at: Time) -> String {
    at.format("%Y-%m-%dT%H").to_string()
}

/// The file for the next lines, given the sorted `files`.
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
    /// Whether a shadow on this disk has read the Alertmanager at `url`. 0.4.0 has not noted which one it read.
    #[must_use]
    pub fn has_read(disk: &dyn Disk, url: &str) -> bool {
        match disk.read(SOURCE) {
            Ok(Some(noted)) => noted == url.as_bytes(),
            _ => disk.list(DIRECTORY).is_ok_and(|files| !files.is_empty()),
        }
    }

    /// For [`ShadowLog::has_read`].
    ///
    /// # Errors
    /// The disk refuses.
    pub fn note_source(&self) -> io::Result<()> {
        self.disk.replace(SOURCE, &mut |out| out.write_all(self.of.as_bytes())).map(drop)
    }

    /// Appends the lines, and removes the files that are beyond the limits.
    ///
    /// # Errors
    /// The disk refuses.
    pub fn write(&self, lines: &[Line], now: Time) -> io::Result<()> {
        let mut bytes = Vec::new();
        for line in lines {
            // The break comes first, so that a line that a crash has cut off spoils no other.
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

    /// Names and sizes, oldest first.
    fn files(&self) -> io::Result<Vec<(String, u64)>> {
        let mut files = self.disk.list(DIRECTORY)?;
        files.sort_unstable();
        Ok(files)
    }

    /// Compares the firings that match the query and began in its period.
    #[must_use]
    pub fn compare(&self, query: &Query, terms: &Terms, now: Time) -> Comparison {
        let comparison = blocking::run(|| self.compare_files(query, terms, now));
        Comparison { of: self.of.clone(), trouble: self.standing.lock().trouble.clone(), ..comparison }
    }

    fn compare_files(&self, query: &Query, terms: &Terms, now: Time) -> Comparison {
        let since = query.since.unwrap_or_default();
        let first = hour_of(since.checked_sub_signed(TimeDelta::hours(1)).unwrap_or_default());
        let files = self.files();
        let is_damaged = Cell::new(files.is_err());
        let names = files.iter().flatten().map(|(name, _)| name).filter(|name| **name >= first);

        let readings = names.clone().flat_map(|name| self.read_lines(name, true, &is_damaged));
        let readings = readings.filter_map(|line| if let Line::Reading(reading) = line { Some(reading) } else { None });
        let coverage = Coverage::new(readings, since, query.until.unwrap_or(now), now);

        let others = names.flat_map(|name| self.read_lines(name, false, &is_damaged));
        let mut comparison = tallying::compare(others.rev(), &coverage, query, terms, now);
        if is_damaged.get() {
            comparison.gaps.push("A part of the shadow's record cannot be read.".to_owned());
        }
        comparison
    }

    /// The readings of a file, or its other lines. Sets `is_damaged` if some cannot be read.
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
