//! What a shadow has seen (docs/migrate.md): each firing, and when Alertmanager and Carillon first notified it.
//!
//! The record is a file of JSON lines for each hour. A firing is written again whenever it changes, and its last line
//! counts.

mod comparison;

use std::{collections::BTreeMap, io, sync::Arc};

use chrono::TimeDelta;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

pub use self::comparison::{Comparison, Difference, Tally};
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

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Line {
    Reading(Reading),
    Firing(SeenFiring),
}

/// It holds until the next one.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Reading {
    pub at: Time,
    /// The shadow has just started.
    pub is_first: bool,
    /// Why the alerts or the notification log could not be read.
    pub trouble: Option<String>,
}

/// Firings of one alert that are less than a flush apart count as one, since either program may miss the end between
/// them.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct SeenFiring {
    pub labels: BTreeMap<String, String>,
    /// When the shadow first saw it.
    pub from: Time,
    pub until: Option<Time>,
    /// Since when Alertmanager lists it as not suppressed.
    pub active_since: Option<Time>,
    /// The longest earlier time of that kind.
    pub active_seconds: i64,
    pub receivers: BTreeMap<String, Notices>,
}

/// What one receiver got of one firing.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Notices {
    /// The longest wait for a flush, with the pause between two readings.
    pub flush_seconds: i64,
    /// The first notification of each integration.
    pub alertmanager: BTreeMap<String, Time>,
    pub carillon: BTreeMap<String, Time>,
}

pub struct ShadowLog {
    /// Alertmanager's URL, without a password.
    pub of: String,
    /// Why its alerts cannot be read now.
    pub unreachable: Mutex<Option<String>>,
    pub disk: Arc<dyn Disk>,
    pub limits: DecisionsConfig,
}

fn file_of(at: Time) -> String {
    at.format("%Y-%m-%dT%H.jsonl").to_string()
}

impl ShadowLog {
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
        self.disk.append(&format!("{DIRECTORY}/{}", file_of(now)), &bytes)?;

        let oldest = file_of(now.checked_sub_signed(delta(self.limits.age_max)).unwrap_or_default());
        let mut total = 0;
        for (name, size) in self.files()?.into_iter().rev() {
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
        let first =
            file_of(query.since.and_then(|since| since.checked_sub_signed(TimeDelta::hours(1))).unwrap_or_default());

        blocking::run(|| {
            let mut is_damaged = false;
            let files = self.files().unwrap_or_default().into_iter().filter(|(name, _)| *name >= first);
            let lines = files.flat_map(|(name, _)| self.read_lines(&name, &mut is_damaged));

            let mut comparison = Comparison { of: self.of.clone(), ..Comparison::new(lines, query, terms, now) };
            if is_damaged {
                comparison.gaps.push("A part of the shadow's record cannot be read.".to_owned());
            }
            comparison
        })
    }

    /// The lines of a file that can be read. Sets `is_damaged` if there are others.
    fn read_lines(&self, name: &str, is_damaged: &mut bool) -> Vec<Line> {
        let Ok(file) = self.disk.read(&format!("{DIRECTORY}/{name}")) else {
            *is_damaged = true;
            return Vec::new();
        };
        let bytes = file.unwrap_or_default();

        let mut lines = Vec::new();
        for text in bytes.split(|byte| *byte == b'\n').filter(|text| !text.is_empty()) {
            match serde_json::from_slice(text) {
                Ok(line) => lines.push(line),
                Err(_) => *is_damaged = true,
            }
        }
        lines
    }
}
